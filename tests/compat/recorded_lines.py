"""Reads and writes interface.txt, which has the recorded lines of all releases.

Its first line lists the releases, oldest first. Each step is followed by its lines, which are indented. A line ends
with the releases in which it came and went: "+A -C" means that A and B have it, but not C or any later release."""

from pathlib import Path

FILE = Path(__file__).resolve().parent / "interface.txt"
NOTICE = "# Recorded by tests/compat/run record. Do not edit: a conflict belongs into the release's conflicts.txt."

Steps = dict[str, set[str]]


def read(path: Path = FILE) -> dict[str, Steps]:
    """The lines of each release, by the step that gives them."""
    _notice, names, *rows = path.read_text().splitlines()
    releases: dict[str, Steps] = {name: {} for name in names.split()}
    step = ""
    for row in rows:
        if not row.startswith("\t"):
            step = row
            continue
        _, line, marks = row.split("\t")
        changes = {mark[1:]: mark[0] == "+" for mark in marks.split()}
        if not changes or not changes.keys() <= releases.keys():
            raise ValueError(f"{path}: {line!r} must name releases from the list at the top, not {marks!r}")
        present = False
        for name, steps in releases.items():
            present = changes.get(name, present)
            if present:
                steps.setdefault(step, set()).add(line)
    return releases


def marks_of(releases: dict[str, Steps], step: str, line: str) -> str:
    marks, present = [], False
    for name, steps in releases.items():
        if (line in steps.get(step, ())) != present:
            present = not present
            marks.append(("+" if present else "-") + name)
    return " ".join(marks)


def write(releases: dict[str, Steps], path: Path = FILE) -> None:
    everything: Steps = {}
    for steps in releases.values():
        for step, lines in steps.items():
            everything.setdefault(step, set()).update(lines)
    rows = [NOTICE, " ".join(releases)]
    for step, lines in everything.items():
        if lines:
            rows.append(step)
            rows.extend(f"\t{line}\t{marks_of(releases, step, line)}" for line in sorted(lines))
    path.write_text("\n".join(rows) + "\n")


def record(release: str, steps: Steps, path: Path = FILE) -> None:
    """Adds a release as the newest one, or replaces its lines. Other releases keep theirs."""
    write(read(path) | {release: steps}, path)
