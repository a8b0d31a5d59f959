#!/usr/bin/env python3
"""What run and campaign know about mixes: the pairs of features, and the failures that are known.

As a test: mixes.py pairs|known CAIRN_SIM"""

import itertools
import re
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent


def output_of(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True).stdout


def features_in(output):
    found = re.search(r"\bfeatures (\S+)", output)
    return set(found[1].split(",")) if found else set()


def pairs(program):
    """For each pair "a+b", the first seed whose mix has it and that mix; or "excluded" and the reason."""
    return dict(line.split(" ", 1) for line in output_of(program, "--pairs").splitlines())


def must_meet(program):
    """The pairs that must share a partition."""
    return [pair for pair, text in pairs(program).items() if re.match(r"seed \d+ features", text)]


def shared_partitions(output):
    """For each pair of a run that has passed, the number of partitions on which both features were active."""
    return {pair: int(n) for pair, n in re.findall(r"(\w+\+\w+)=(\d+)", output)}


def known_failures():
    lines = (HERE / "known_failures.txt").read_text().splitlines()
    return [line.split(maxsplit=2) for line in lines if line and not line.startswith("#")]


def fails_with(output, message):
    return re.search(rf"^FAIL seed=\d+ t= *\S+ {message}$", output, re.MULTILINE) is not None


def is_known(output):
    """The run has all features of a known failure, and ends with its message."""
    has = features_in(output)
    return any(set(names.split(",")) <= has and fails_with(output, message) for _, names, message in known_failures())


def check_pairs(program):
    rows = re.findall(r"^FEATURE\((\w+)", (HERE / "fleet/features.def").read_text(), re.MULTILINE)
    listed = pairs(program)
    for a, b in itertools.combinations(rows, 2):
        text = listed.get(f"{a}+{b}", "")
        runs = {a, b} <= features_in(text) and len(features_in(text)) <= 4
        if not runs and not re.fullmatch(r"excluded \S.*", text):
            yield f"{a} and {b} are neither in a mix of at most four features, nor excluded with a reason"
    if len(rows) < 2:
        yield "features.def has no pair"


def check_known(program):
    for seed, names, message in known_failures():
        output = output_of(program, "--seed", seed, "--features", names)
        if not fails_with(output, message) or not is_known(output):
            yield f"--seed {seed} --features {names} should fail with: {message}\nIt prints: {output[-600:]}"


if __name__ == "__main__":
    problems = list({"pairs": check_pairs, "known": check_known}[sys.argv[1]](sys.argv[2]))
    sys.exit("\n".join(problems) or None)
