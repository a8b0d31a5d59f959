// The search box. It ranks the sections of search.json in the browser, so it needs no server and no other host.
const root = new URL(".", import.meta.url);
const form = document.querySelector("form[role=search]");
const input = form.querySelector("input");
const results = form.querySelector("#results");
const RESULTS_MAX = 12;
const RESULTS_PER_PAGE_MAX = 3;
const STOP_WORDS = new Set("a an and are can do does for from how i in is it my of on the to what when why with".split(" "));
// Words that readers use for the same thing.
const SYNONYMS = [
    ["node", "broker"],
    ["record", "message"],
    ["limit", "maximum", "largest"],
    ["enable", "turn on", "turn it on", "set up"],
    ["tls", "ssl"],
    ["stalled", "stuck"],
    ["dead letter", "dlq"],
    ["config", "setting"],
];
let index;

// "deleting", "deleted" and "deletes" all become "delet".
const stem = (word) => word.replace(/(?<=\w{3})(ies|ied|ing|ed|es|e|(?<!s)s|y)$/, "");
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

// Each pattern matches the words that begin with a term of the query. Names like log.max.bytes stay whole.
function patternsOf(query) {
    const words = query.toLowerCase().match(/\w+([.-]\w+)*/g) ?? [];
    const terms = words.filter((word) => !STOP_WORDS.has(word));
    return (terms.length ? terms : words).map(stem).map((term) => {
        const same = SYNONYMS.map((group) => group.map(stem)).find((group) => group.includes(term)) ?? [term];
        return new RegExp(`(?<![a-z0-9])(?:${same.map(escaped).join("|")})`, "gi");
    });
}

// BM25, in which headings count more than text. Sections that lack a term count less.
function rank(sections, query, patterns) {
    const meanLength = sections.reduce((sum, section) => sum + section.text.length, 0) / sections.length;
    const hits = sections.map((section) => ({ section, score: 0, terms: 0 }));
    for (const pattern of patterns) {
        const found = hits
            .map((hit) => [hit, ...["text", "heading", "title"].map((field) => count(hit.section[field], pattern))])
            .filter(([, ...counts]) => counts.some(Boolean));
        const rarity = Math.log(1 + sections.length / found.length);
        for (const [hit, inText, inHeading, inTitle] of found) {
            const saturation = 1.2 * (0.5 + (0.5 * hit.section.text.length) / meanLength);
            hit.score += rarity * (inText / (inText + saturation) + (inHeading ? 0.8 : 0) + (inTitle ? 0.8 : 0));
            hit.terms += 1;
        }
    }
    const phrase = query.trim().toLowerCase();
    for (const hit of hits) {
        const heading = hit.section.heading.toLowerCase();
        const exact = [phrase, `cairn ${phrase}`].includes(heading) || hit.section.url.endsWith(`/${phrase}.html`);
        hit.score *= (exact ? 2 : hit.section.weight) * (hit.terms / patterns.length) ** 1.5;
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
    const patterns = patternsOf(query);
    let found = [];
    let status;
    try {
        found = rank(await (index ??= load()), query, patterns);
        status = found.length ? "" : `Nothing matches "${query}".`;
    } catch {
        index = undefined;
        status = "The search index could not be loaded. Try again.";
    }
    if (query === input.value) {
        results.querySelector("p").textContent = status;
        results.querySelector("ol").replaceChildren(...found.map((section) => result(section, patterns)));
        results.hidden = patterns.length === 0;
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
