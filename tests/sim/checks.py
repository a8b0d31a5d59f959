#!/usr/bin/env python3
"""Adds up how often each ORACLE_CHECK has run, from the output of "cairn-sim --checks".

As a test: checks.py CAIRN_SIM FILE... fails if a check has not run, or an oracle has judged no case, in any of the
batches that "run --save-counts" has written these files for."""

import collections
import json
import sys
from pathlib import Path

import mixes

Check = collections.namedtuple("Check", "count applies features rarity name")


def listed_in(output):
    for line in output.splitlines():
        if line.startswith("check\t"):
            count, applies, *texts = line.split("\t")[1:]
            yield Check(int(count), applies == "1", *texts)


def of_program(program):
    found = list(listed_in(mixes.output_of(program, "--checks")))
    if not found or len({check.name for check in found}) < len(found):
        sys.exit("cairn-sim --checks lists no check, or two with the same message in one file")
    for check in found:
        if not check.features.split(",")[0]:
            sys.exit(f"no row of features.def names the file of the check {check.name}")
    return found


def main(program, *paths):
    total = collections.Counter()
    for path in map(Path, paths):
        if not path.exists():
            sys.exit(f"{path} is missing: run the test sim_{path.stem} first")
        total.update(json.loads(path.read_text()))
    names = [check.name for check in of_program(program)] + [name for name in total if name.endswith("_judged")]
    for name in sorted(names, key=total.__getitem__):
        print(f"{total[name]:12} {name}")
    sys.exit("\n".join(f"never ran: {name}" for name in names if not total[name]) or None)


if __name__ == "__main__":
    main(*sys.argv[1:])
