// The search box. It ranks the sections of search.json in the browser, so it needs no server and no other host.
const root = new URL(".", import.meta.url);
const form = document.querySelector("form[role=search]");
const input = form.querySelector("input");
const results = form.querySelector("#results");
const RESULTS_MAX = 12;
const RESULTS_PER_PAGE_MAX = 3;
const STOP_WORDS = new Set(
    `a an and are be by can do does for from get has have how i in into is it me my need of on one or our should
    that the this to we what when where which why with`.split(/\s+/),
);
// Words that readers use for the same thing.
const SYNONYMS = [
    ["node", "broker"],
    ["record", "message", "event"],
    ["limit", "maximum", "largest"],
    ["enable", "turn on", "turn it on", "set up"],
    ["tls", "ssl"],
    ["license", "licence"],
    ["stalled", "stuck"],
    ["dead letter", "dlq"],
    ["config", "setting"],
    ["replay", "rewind", "reprocess", "reread", "re-read"],
    ["find", "search", "look up", "lookup"],
    ["add", "increase", "expand"],
    ["delete", "remove", "erase"],
    ["change", "alter", "modify"],
    ["rotate", "renew"],
    ["lost", "gone", "missing"],
    ["failed", "dead", "died", "broken", "crashed"],
    ["replace", "swap"],
    ["keep", "kept", "retain"],
    ["accidentally", "by mistake"],
    ["duplicate", "deduplication", "twice"],
];
const PHRASES = SYNONYMS.flat().filter((words) => words.includes(" "));
const WORD = new RegExp(`(?:${PHRASES.join("|")})\\b|\\w+(?:[.-]\\w+)*`, "g");
let index;

// "deleting", "deleted" and "deletion" all become "delet", and "skipped" becomes "skip".
const stem = (word) =>
    word.replace(/(?<=\w{3})(ies|ied|ing|ed|es|e|(?<=\w{3}t)ions?|(?<!s)s|(?<![aeou])y)$/, "").replace(/([gnpt])\1$/, "$1");
const DOUBLED = "(?:[gnpt](?<=gg|nn|pp|tt))?";
const ENDINGS = `(?:${DOUBLED}(?:ing|ed|er)s?|ies|ied|es|ions?|ments?|ly|[esy])?(?![a-z0-9])`;
const escaped = (text) => text.replace(/[^\w ]/g, "\\$&");
const count = (text, pattern) => text.match(pattern)?.length ?? 0;

async function load() {
    const pages = await (await fetch(new URL("search.json", root))).json();
    return Object.entries(pages).flatMap(([page, sections]) =>
        sections.map(([anchor, heading, text], position) => ({
            page,
            url: position === 0 ? page : `${page}#${anchor}`,
            title: sections[0][1],
            heading,
            text,
            // A task is best answered by a guide. Names are found anyway, because few sections have them.
            weight: /^(c|findings|alerts|reference)\/|releases|benchmarks/.test(page) ? 0.6 : 1,
        })),
    );
}

// Each pattern matches the forms of a word of the query, and of its synonyms. Names like log.max.bytes stay whole.
// A word that the manual lacks may be half typed, so it matches the words that begin with it.
function patternsOf(query, sections) {
    const words = query.toLowerCase().replace(/['’]\w+/g, "").match(WORD) ?? [];
    const terms = words.filter((word) => !STOP_WORDS.has(word));
    return (terms.length ? terms : words).map((word) => {
        const term = stem(word);
        const same = SYNONYMS.map((group) => group.map(stem)).find((group) => group.includes(term)) ?? [term];
        const forms = new RegExp(`(?<![a-z0-9])(?:${[word, ...same].map(escaped).join("|")})${ENDINGS}`, "gi");
        const isKnown = sections.some(({ heading, text }) => count(heading, forms) || count(text, forms));
        return isKnown ? forms : new RegExp(`(?<![a-z0-9])${escaped(word)}`, "gi");
    });
}

// BM25, in which headings count more than text. Sections that lack a term count less, the more so if it is rare.
function rank(sections, query, patterns) {
    const meanLength = sections.reduce((sum, section) => sum + section.text.length, 0) / sections.length;
    const hits = sections.map((section) => ({ section, score: 0, matched: 0 }));
    let wanted = 0;
    for (const pattern of patterns) {
        const found = hits
            .map((hit) => [hit, ...["text", "heading", "title"].map((field) => count(hit.section[field], pattern))])
            .filter(([, ...counts]) => counts.some(Boolean));
        const rarity = Math.log(1 + sections.length / found.length);
        wanted += found.length ? rarity : 0;
        for (const [hit, inText, inHeading, inTitle] of found) {
            const saturation = 1.2 * (0.5 + (0.5 * hit.section.text.length) / meanLength);
            hit.score += rarity * (inText / (inText + saturation) + (inHeading ? 1.2 : 0) + (inTitle ? 0.4 : 0));
            hit.matched += rarity;
        }
    }
    const phrase = query.trim().toLowerCase();
    for (const hit of hits) {
        const heading = hit.section.heading.toLowerCase();
        const exact = [phrase, `cairn ${phrase}`].includes(heading) || hit.section.url.endsWith(`/${phrase}.html`);
        hit.score *= (exact ? 2 : hit.section.weight) * (hit.matched / wanted);
    }
    const shown = {};
    return hits
        .filter((hit) => hit.score > 0)
        .sort((a, b) => b.score - a.score)
        .map((hit) => hit.section)
        .filter(({ page }) => (shown[page] = (shown[page] ?? 0) + 1) <= RESULTS_PER_PAGE_MAX)
        .slice(0, RESULTS_MAX);
}

function element(name, ...children) {
    const made = document.createElement(name);
    made.append(...children);
    return made;
}

function result({ url, title, heading, text }, patterns) {
    const any = new RegExp(`((?:${patterns.map((pattern) => pattern.source).join("|")})\\w*)`, "i");
    const begin = text.lastIndexOf(" ", Math.max(0, text.search(any) - 40)) + 1;
    const pieces = text.slice(begin, begin + 200).split(any);
    const excerpt = element("span", ...pieces.map((piece, i) => (i % 2 ? element("mark", piece) : piece)));
    const link = element("a", element("b", heading === title ? title : `${title} › ${heading}`), excerpt);
    link.href = new URL(url, root);
    return element("li", link);
}

async function search() {
    const query = input.value;
    let patterns = [];
    let found = [];
    let status;
    try {
        const sections = await (index ??= load());
        patterns = patternsOf(query, sections);
        found = rank(sections, query, patterns);
        status = found.length ? "" : `Nothing matches "${query}".`;
    } catch {
        index = undefined;
        status = "The search index could not be loaded. Try again.";
    }
    if (query === input.value) {
        results.querySelector("p").textContent = status;
        results.querySelector("ol").replaceChildren(...found.map((section) => result(section, patterns)));
        results.hidden = !/\w/.test(query);
    }
}

input.addEventListener("input", search);
input.addEventListener("focus", search);
form.addEventListener("submit", async (event) => {
    event.preventDefault();
    await search();
    results.querySelector("a")?.click();
});
form.addEventListener("keydown", (event) => {
    const stops = [input, ...results.querySelectorAll("a")];
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step) {
        event.preventDefault();
        stops[stops.indexOf(document.activeElement) + step]?.focus();
    }
});
document.addEventListener("click", (event) => (results.hidden ||= event.target !== input));
document.addEventListener("keydown", (event) => {
    if (event.key === "Escape") {
        results.hidden = true;
    } else if (event.key === "/" && event.target !== input) {
        event.preventDefault();
        input.focus();
    }
});
