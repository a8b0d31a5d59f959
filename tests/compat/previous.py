"""A release's own integration tests and the commands of its manual, run from git against a build's programs.

The release's CMake files name the tests. Its exceptions.txt lists the failures that are no breaks."""

import filecmp
import hashlib
import os
import re
import shutil
import subprocess
import time
from collections import defaultdict
from pathlib import Path
from typing import NamedTuple

import interface
import results
from cairntest import check
from release import HERE, ROOT, Build, Release

LABELS = "^(integration|docs)$"
LOAD_TEST_S = 1200  # Tests with such a time limit, or that need the whole machine, measure capacity.
MANUAL, WHOLE = "manual", "-"
FIRST = "first: "  # The rest of such a text is code that runs before the statement.
EXPECTED = f"__import__('runpy').run_path({str(HERE / 'expected.py')!r})"
# How tests and pages name a version, where they do so, and where it is defined.
VERSIONS = (
    ('"version {}"', "tests/**/*.py", "node/fsm/**/*.h", r"#define METADATA_COMMAND_VERSION (\d+)"),
    ("libcairn/{}/", "deploy/site/**/*.md", "CMakeLists.txt", r"project\(cairn VERSION (\S+)"),
)


class Entry(NamedTuple):
    number: int
    tests: str  # a regular expression
    place: str  # FILE:LINE of a statement, MANUAL or WHOLE
    text: str

    def names(self, tests):
        return {name for name in tests if re.fullmatch(self.tests, name)}

    def __str__(self):
        return f"{self.tests} {self.place} {self.text}".strip()


def parse(lines: list[str]) -> list[Entry]:
    """Each entry is followed by its reason."""
    entries = []
    for number, (line, reason) in enumerate(zip(lines[::2], [*lines[1::2], ""], strict=False)):
        entry = Entry(number, *[*line.split(maxsplit=2), "", ""][:3])
        kinds = "internal" if entry.place == WHOLE else "internal|corrected"
        check(re.match(rf"\s+({kinds}): \S", reason), f"exceptions.txt: no reason ({kinds}) follows {entry}")
        check(bool(entry.text) != (entry.place == WHOLE), f"exceptions.txt: a text belongs with a place: {entry}")
        entries.append(entry)
    return entries


def follow_release_notes(source: Path, release: Release) -> None:
    """Changes the exported tests as users have to change their scripts."""
    command = ["git", "apply", "--allow-empty", f"--directory={source.relative_to(ROOT)}"]
    subprocess.run([*command, release.folder / "tests.patch"], cwd=ROOT, check=True)


def renumber(source: Path) -> None:
    """Makes the exported tests expect today's version numbers."""
    for form, files, definition, pattern in VERSIONS:
        texts = ("".join(path.read_text() for path in root.glob(definition)) for root in (source, ROOT))
        old, new = (form.format(re.search(pattern, text)[1]) for text in texts)
        for path in source.glob(files):
            if old in path.read_text():
                path.write_text(path.read_text().replace(old, new))
    harness = source / "tests/cairntest/cluster.py"  # Its newest_version() reads a header.
    header = repr(str(ROOT / "node/fsm/cluster_features.h"))
    text = re.sub(r'"\.\./\.\./node/fsm/\S+\.h"', lambda _: header, harness.read_text())
    check(header in text, f"{harness} does not read the newest cluster version from a header")
    harness.write_text(text)


def hide_new_commands(source: Path, release: Release) -> None:
    """These tests try each command that the program or the API lists, but know only those of their release."""
    lines = interface.read(release, "interface.txt")["programs"]
    names = sorted(line.removeprefix("command ") for line in lines if line.startswith("command "))
    path, loop = source / "tests/integration/command.py", 'for c in table["commands"] if '
    path.write_text(path.read_text().replace(loop, f'{loop}c["name"] in {names} and '))
    path, loop = source / "tests/console/api.py", 'for command in re.findall("cairn (.*)"'
    known = "|".join(names)
    path.write_text(path.read_text().replace(loop, f'for command in re.findall("cairn ((?:{known}) .*)"'))


def exempt(source: Path, entries: list[Entry]) -> None:
    """Edits the exported tests. Their line numbers stay the same."""
    places = defaultdict(dict)
    for entry in entries:
        places[entry.place][entry.number] = entry.text
    places.pop(WHOLE, None)
    for place, texts in places.items():
        if place == MANUAL:
            path = source / "tests/docs/run_site.py"
            path.write_text(path.read_text().replace("= differs(", f"= {EXPECTED}['lines'](differs, {texts})("))
            continue
        name, number = place.split(":")
        lines = (source / name).read_text().split("\n")
        indent, statement = re.fullmatch(r"(\s*)(.*)", lines[int(number) - 1]).groups()
        errors = {}
        for key, text in texts.items():
            if text.startswith(FIRST):
                statement = f"{EXPECTED}['note']({key}); {text.removeprefix(FIRST)}; {statement}"
            else:
                errors[key] = text
        lines[int(number) - 1] = f"{indent}with {EXPECTED}['failure']({errors}): {statement}"
        (source / name).write_text("\n".join(lines))


def install(build: Build, folder: Path) -> list[Path]:
    """Copies the build's programs to where the release's tests look for them, and returns the copies."""
    copies = []
    for original in map(Path, (build.cairnd, build.cairn, build.library, build.library.with_suffix(""))):
        copies.append(folder / original.relative_to(build.folder))
        if copies[-1].exists() and filecmp.cmp(original, copies[-1], shallow=False):
            continue  # The nodes of another run would warn that their program was replaced.
        shutil.copy(original, copies[-1].with_name("new")).replace(copies[-1])
    return copies


def registered(folder: Path) -> list[str]:
    names = []
    for name, test in results.select(folder, ["-L", LABELS]).items():
        properties = {item["name"]: item["value"] for item in test["properties"]}
        if not properties.get("RUN_SERIAL") and properties.get("TIMEOUT", 0) < LOAD_TEST_S:
            names.append(name)
    return names


def needless(entries: list[Entry], tests: list[str], passed: set[str], used: Path) -> list[Entry]:
    """The entries that name no test, or whose tests have all passed without them."""
    unused = [entry for entry in entries if not (used / str(entry.number)).exists()]
    return [entry for entry in unused if entry.names(tests) <= passed]


def verify(release: Release, build: Build, pattern: str) -> None:
    """Continues an earlier run that had the same programs, exceptions and pattern."""
    entries = parse(release.lines("exceptions.txt"))
    source = ROOT / "build/previous" / release.commit
    folder = release.make(source, ["tests/integration/all"], "-DCAIRN_EXAMPLES=OFF")
    follow_release_notes(source, release)
    renumber(source)
    hide_new_commands(source, release)
    exempt(source, entries)
    inputs = b"".join(path.read_bytes() for path in install(build, folder)) + repr((entries, pattern)).encode()
    inputs += (release.folder / "tests.patch").read_bytes()
    state = hashlib.sha256(inputs).hexdigest()[:16]
    output = source / "results" / state
    used = output / "used"
    used.mkdir(parents=True, exist_ok=True)

    tests = registered(folder)
    omitted = {name for entry in entries if entry.place == WHOLE for name in entry.names(tests)}
    chosen = [name for name in tests if name not in omitted and re.search(pattern, name)]
    check(chosen, f"release {release.commit} has no test that matches {pattern}")
    os.environ.update(CAIRN_EXCEPTIONS_USED=str(used), AWS_EC2_METADATA_DISABLED="true")
    cores = os.environ.get("CAIRN_JOBS") or os.cpu_count()
    began = time.monotonic()
    status = results.run(output, "previous", state, folder, cores, "-R", f"^({'|'.join(chosen)})$")
    results.summary(output, state, f"previous:{status}:{time.monotonic() - began:.0f}")

    verdicts = {name: result["verdict"] for name, result in results.recorded(output, "previous").items()}
    passed = {name for name in chosen if verdicts[name] == "passed"}
    problems = [f"{name} failed: see {output}/previous/{name}.log" for name in chosen if verdicts[name] == "failed"]
    problems += [f"exceptions.txt does not need: {entry}" for entry in needless(entries, tests, passed, used)]
    check(not problems, "\n" + "\n".join(problems))
