"""The list of files that the linters skip because they are older than the linters.

A line has a file's path and, if the file has moved, a tab and its path at the base commit. The first line names that
commit. The list can only shrink: git's history shows whether an entry was ever added."""

import os
import subprocess
from pathlib import Path

LIST = "tests/lint/exempt.tsv"
UPDATE = "run tests/lint/run --update-exempt"


def git(root: Path, *words: str) -> str:
    return subprocess.run(["git", "-C", str(root), *words], check=True, capture_output=True, text=True).stdout


def parse(text: str) -> dict[str, str]:
    """Maps each exempt path to its original path."""
    rows = [line.split("\t") for line in text.splitlines()[1:]]
    return {row[0]: row[-1] for row in rows}


def read(root: Path) -> dict[str, str]:
    return parse((root / LIST).read_text())


def heading(root: Path) -> str:
    return (root / LIST).read_text().partition("\n")[0]


def problems(root: Path) -> list[str]:
    listed, base = read(root), heading(root).split()[-1]
    found = [f"{path} no longer exists: {UPDATE}" for path in listed if not (root / path).is_file()]
    if len(set(listed.values())) < len(listed):
        found.append("two entries have the same original file")
    try:
        allowed = set(git(root, "ls-tree", "-r", "--name-only", base).splitlines())
    except subprocess.CalledProcessError, FileNotFoundError:
        problem = f"the list cannot be compared with commit {base}, which this copy of the source lacks"
        print(f"{LIST}: {problem}")
        return [*found, problem] if os.environ.get("CI") else found
    for commit in git(root, "log", "--format=%H", "--", LIST).split():
        allowed &= set(parse(git(root, "show", f"{commit}:{LIST}")).values())
    return found + [f"{path} was added, but the list can only shrink" for path in listed if listed[path] not in allowed]


def update(root: Path) -> None:
    """Follows the moves that git sees since the list's last commit. Moves must be staged or committed."""
    since = git(root, "log", "-1", "--format=%H", "--", LIST).strip()
    changes = git(root, "diff", "--name-status", "--find-renames", "-l0", "--diff-filter=R", since)
    moved = dict(line.split("\t")[1:] for line in changes.splitlines())
    entries = {moved.get(path, path): original for path, original in read(root).items()}
    lines = [
        path if path == original else f"{path}\t{original}"
        for path, original in sorted(entries.items())
        if (root / path).is_file()
    ]
    (root / LIST).write_text("\n".join([heading(root), *lines]) + "\n")
