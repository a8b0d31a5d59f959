"""Finds the unit tests and the files to lint that the uncommitted changes can affect, for tests/run --affected.

    affected.py BUILD_DIR

The objects in BUILD_DIR must be up to date, because ninja learns their headers by compiling them. This writes
BUILD_DIR/affected, a directory for ctest that adds the test lint_affected, and a pattern with the chosen tests' names.
"""

import collections
import os
import re
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).with_name("lint")))

import tidy
from results import ctest_tests, quoted
from stages import git

COMPILED = (".c", ".cc", ".h", ".def")
LINT_SETTINGS = ("tests/lint/", ".clang-")


def dependents(build):
    """Maps each file to those that the build makes from it, and each path in a macro to the macro's objects."""
    users = collections.defaultdict(set)

    def ninja(*tool):
        return subprocess.check_output(["ninja", "-C", build, "-t", *tool], text=True)

    def path(name):
        return os.path.normpath(os.path.join(build, name))

    graph = ninja("graph", "all")
    files = {node: path(name) for node, name in re.findall(r'(?m)^"(\w+)" \[label="(.*)"\]$', graph)}
    for used, user in re.findall(r'(?m)^"(\w+)" -> "(\w+)"', graph):  # A rule with several files is a node too.
        users[files.get(used, used)].add(files.get(user, user))
    for target, headers in re.findall(r"(?m)^(.+): #deps.*\n((?: .*\n)*)", ninja("deps")):
        for header in headers.splitlines():
            users[path(header.strip())].add(path(target))
    for entry in tidy.compile_commands(build).values():
        for named in re.findall(r'-D\w+="?\\"(/.*?)\\"', entry["command"]):
            users[named].add(path(entry["command"].partition(" -o ")[2].split()[0]))
    return users


def reachable(files, users):
    found, todo = set(), list(files)
    while todo:
        if (file := todo.pop()) not in found:
            found.add(file)
            todo += users.get(file, ())
    return found


def choose(root, build):
    """Returns the names of the tests, and the files to lint, which are None for all."""
    listed = git("diff", "-z", "--name-only", "--no-renames", "HEAD"), git("ls-files", "-z", "-o", "--exclude-standard")
    changed = set("\0".join(listed).split("\0")) - {""}
    folders = {folder for name in changed if not name.endswith(COMPILED) for folder in (root / name).parents}
    affected = reachable(map(str, folders | {root / name for name in changed}), dependents(build))
    is_reconfigured = any(Path(name).name.startswith("CMake") for name in changed)
    is_everything = is_reconfigured or any(name.endswith(COMPILED) and not (root / name).exists() for name in changed)

    tests = []
    for name, words in ctest_tests(build, "-L", "^unit$", "-LE", "^full$"):
        is_script = not words[0].startswith(f"{build}/")  # The build does not know what a script reads.
        if is_script or is_everything or affected.intersection(words):
            tests.append(name)

    if is_everything or any(name.startswith(LINT_SETTINGS) for name in changed):
        return tests, None
    sources = [name for name in git("ls-files", "*.c", "*.cc", "*.h").splitlines() if (root / name).is_file()]
    changed.update(name for name in sources if affected.intersection(map(str, tidy.inputs_of(name, root, build))))
    return tests, sorted(name for name in changed if (root / name).is_file())


def main(build):
    root = Path.cwd()
    tests, files = choose(root, build)
    (build / "affected").mkdir(exist_ok=True)
    with open(build / "affected/CTestTestfile.cmake", "w") as f:
        print(f"subdirs({quoted(build)})", file=f)
        if files != []:
            lint = [sys.executable, "-B", root / "tests/lint/run", "--build-dir", build]
            print(f"add_test({quoted('lint_affected', *lint, *(root / name for name in files or []))})", file=f)
            print("set_tests_properties(lint_affected PROPERTIES LABELS lint TIMEOUT 900 COST 2000)", file=f)
    (build / "affected/pattern").write_text(f"^({'|'.join(['lint_affected', *tests])})$")


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
