// Takes a link to an earlier release's manual to the section's present place. Servers never see the anchor.
const root = new URL(".", import.meta.url);
const forward = document.querySelector("a#moved");
const from = new URLSearchParams(location.search).get("from");
const anchor = location.hash;
const section = document.getElementById(anchor.slice(1));
const note = section?.matches(".moved") ? section.querySelector("a") : null;

if (forward) {
    location.replace(forward.href + anchor);
} else if (note && !from) {
    location.replace(note.href);
} else if (from) {
    const moves = await (await fetch(new URL("redirects.json", root))).json();
    if (anchor && Object.hasOwn(moves, from + anchor)) {
        location.replace(new URL(moves[from + anchor], root));
    } else if (note) {
        location.replace(note.href);
    } else if (!section && Object.hasOwn(moves, from)) {
        location.replace(new URL(moves[from], root));
    } else {
        history.replaceState(null, "", location.pathname + anchor);
    }
}
