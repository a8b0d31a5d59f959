#!/usr/bin/env python3
"""Fails if ctest runs no test for a test script, a scenario of a script, or a file test_*.c or fuzz_*.c.

    check_registered.py BUILD_DIR

BUILD_DIR must be build/release, with the examples: other builds leave some tests out. Nothing needs to be built.
A script's scenarios are the names in its table (TABLES). A command that names none of them runs them all."""

import ast
import collections
import fnmatch
import json
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tests"))

from results import ctest_tests  # noqa: E402

TABLES = ("TESTS", "SCENARIOS", "PARTS", "STEPS")  # in upper or lower case
LISTING = ("tests/integration/run.py", "tests/interop/run.py")  # they collect scenarios, and print them with --list
NOT_REGISTERED = {
    "tests/run tests/run-in-container tests/results.py tests/stages.py tests/affected.py": "they run ctest",
    "tests/sim/agree tests/sim/mutants/run tests/fuzz/run": "registered in the builds with ASan, mutants or libFuzzer",
    "tests/sim/campaign tests/repeat jepsen/campaign jepsen/mutants": "long campaigns, run by hand",
    "tests/bench/* tests/console/figures.py": "measurements, run by hand",
    "tests/console/screenshot.py jepsen/check": "tools, run by hand",
    "tests/interop/record/* tests/interop/schema/avro_*.py tests/interop/schema/*pairs.py": (
        "tools that record expected results or compare with other implementations, run by hand"
    ),
    "*/programs/* jepsen/native/kafka_client.py tests/integration/flood.py tests/interop/box.py": "clients of tests",
    "tests/integration/upgrade.py": "started by tests/compat/run",
    "tests/differential/cases_*.py": "tests/differential/run.py loads every file with such a name",
    "tests/kubernetes/chart.py tests/kubernetes/scenarios.py tests/kubernetes/machine": "started by their run script",
    "tests/packages/laptop tests/packages/engines": "started by their run script",
    "tests/packages/containers.py tests/packages/tarball.py tests/packages/elsewhere tests/packages/installed*.py": (
        "started by their run script"
    ),
}


def names_in(table):
    if isinstance(table, ast.DictComp):
        return names_in(table.generators[0].iter)
    if isinstance(table, ast.Call) and isinstance(getattr(table.func, "value", None), ast.Constant):
        return set(table.func.value.value.split())  # "one two".split()
    items = table.keys if isinstance(table, ast.Dict) else getattr(table, "elts", [])
    return {ast.unparse(item).strip("'") for item in items}


def scenario_tables(name, tree):
    if name in LISTING:
        listed = subprocess.check_output([sys.executable, "-B", ROOT / name, "--list"], text=True)
        return [set(part.split()) for part in re.split(r"\w+:", listed)]
    assignments = [node for node in ast.walk(tree) if isinstance(node, ast.Assign)]
    return [names_in(node.value) for node in assignments if ast.unparse(node.targets[0]).upper() in TABLES]


def never_run(table, commands):
    missing = set(table)
    for words in commands:
        named = table & {word.rpartition("=")[2] for word in words}
        missing -= table - named if "--without" in words else named or table
    return sorted(missing)


def check_scripts(files, commands):
    texts = {
        name: path.read_text(errors="replace") for name, path in files.items() if path.suffix in ("", ".py", ".sh")
    }
    uses = collections.Counter(word for text in texts.values() for word in re.findall(r"\w+", text))
    imported = set(re.findall(r"\w+", " ".join(re.findall(r"^ *(?:from|import) .*", "\n".join(texts.values()), re.M))))
    exempt = set()
    for pattern in " ".join(NOT_REGISTERED).split():
        matches = fnmatch.filter(texts, pattern)
        exempt.update(matches)
        if not matches:
            yield f"{pattern}: no such file; remove it from NOT_REGISTERED"
    for name in sorted(texts.keys() - exempt):
        text, path = texts[name], files[name]
        own = [words for words in commands if any(word.endswith("/" + name) for word in words)]
        is_script = text.startswith("#!") or "__main__" in text
        is_python = path.suffix == ".py" or re.match("#!.*python", text)
        is_module = path.stem in {"__init__", *imported} or (path.parent.name == "integration" and "\nTESTS" in text)
        if not own and (is_script or (is_python and not is_module)):
            yield f"{name}: no test runs it"
        if not is_python:
            continue
        tree = ast.parse(text)
        for table in scenario_tables(name, tree) if own else []:
            yield from (f"{name}: no test runs the scenario {scenario}" for scenario in never_run(table, own))
        for node in tree.body:
            if isinstance(node, ast.FunctionDef) and not node.decorator_list and uses[node.name] == 1:
                yield f"{name}: {node.name}() is in no table, and nothing calls it"


def check_programs(files, commands, build):
    programs = {Path(word).name for words in commands for word in words}
    tested = {
        Path(entry["file"]).parts[-3:]
        for entry in json.loads((build / "compile_commands.json").read_text())
        if programs.intersection(re.findall(r"CMakeFiles/([^/]+)\.dir/", entry["command"]))
    }
    for name, path in files.items():
        if re.fullmatch(r"(test|fuzz)_.*\.c", path.name) and path.parts[-3:] not in tested:
            yield f"{name}: it is part of no program that a test runs"


def main(build):
    commands = [words for _, words in ctest_tests(build)]
    paths = [path for top in ("tests", "jepsen") for path in sorted((ROOT / top).rglob("*")) if path.is_file()]
    files = {str(path.relative_to(ROOT)): path for path in paths if "node_modules" not in path.parts}
    problems = [*check_scripts(files, commands), *check_programs(files, commands, build)]
    print("\n".join(problems) or f"{len(commands)} tests run all scripts, scenarios and test programs")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])) if len(sys.argv) == 2 else __doc__)
