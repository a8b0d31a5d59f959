"""The addresses in a release's manual, to which others may have linked. tests/docs/check_manual.py checks them."""

import re

from release import Build, Release


def record(release: Release, build: Build) -> None:
    site = build.folder / "node/manual"
    lines = ["Recorded by tests/compat/run record: each page below /docs, followed by its anchors."]
    for path in sorted(site.rglob("*.html")):
        text = path.read_text()
        if 'id="moved"' not in text and path.stem != "404":
            anchors = re.findall(r'<h[1-6] id="([^"]+)"', text)
            lines.append(" #".join([str(path.relative_to(site).with_suffix("")), *anchors]))
    (release.folder / "manual.txt").write_text("".join(line + "\n" for line in lines))
