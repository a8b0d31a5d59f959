// Takes a link to an earlier release's manual to the section's present place. Servers never see the anchor.
const root = new URL(".", import.meta.url);
const forward = document.querySelector("a#moved");
const from = new URLSearchParams(location.search).get("from");
const anchor = location.hash;

if (forward) {
    location.replace(forward.href + anchor);
} else if (from || (anchor && !document.getElementById(anchor.slice(1)))) {
    const moves = await (await fetch(new URL("redirects.json", root))).json();
    const page = from ?? (location.pathname.slice(root.pathname.length).replace(/\.html$/, "") || "index");
    const target = [page + anchor, page].filter((place) => Object.hasOwn(moves, place))[0];
    if (target?.includes("#") || (target && !document.getElementById(anchor.slice(1)))) {
        location.replace(new URL(moves[target], root));
    } else {
        history.replaceState(null, "", location.pathname + anchor);
    }
}
