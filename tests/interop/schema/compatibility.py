#!/usr/bin/env python3
"""Searches for incompatible schemas that Cairn accepts: compatibility.py VERDICTS_PROGRAM [COUNT [SEED]] [--format F]

It generates COUNT pairs of schemas for each format. Where Cairn calls a pair compatible, an independent library writes
or validates values with the old schema, and must accept them and read them unchanged with the new one."""

import argparse
import os
import random
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path += [os.path.join(HERE, ".."), os.path.join(HERE, "../../integration")]

import libraries  # noqa: E402

sys.path.insert(0, libraries.python_packages("jsonschema==4.26.*", "fastavro==1.16.*", "protobuf==7.37.*"))

import judge_avro  # noqa: E402
import judge_json  # noqa: E402
import judge_protobuf  # noqa: E402

FORMATS = {"json": judge_json, "avro": judge_avro, "protobuf": judge_protobuf}
SHOWN_MAX = 5


def search(program, name, count):
    """Returns the number of faults. A format's module has pairs(), text() and find_fault()."""
    judge = FORMATS[name]

    def verdicts(pairs):
        lines = "".join(f"{judge.text(old)}\t{judge.text(new)}\n" for old, new in pairs)
        return zip(
            pairs,
            subprocess.check_output([program, name.upper(), "-"], input=lines, text=True).splitlines(),
            strict=True,
        )

    pairs = [(old, new) for old, new in judge.pairs(count) if old != new]
    judged = list(verdicts(pairs))
    accepted = [pair for pair, verdict in judged if verdict[0] == "1"]
    faults = [(pair, "the comparison exceeds its limits") for pair, verdict in judged if verdict[0] == "!"]
    faults += [(pair, fault) for pair in accepted if (fault := judge.find_fault(*pair))]
    if name == "json":  # every keyword must be comparable with itself
        same = [(new, new | {"description": "the same"}) for _, new in pairs]
        faults += [
            (pair, "a description is refused: " + verdict) for pair, verdict in verdicts(same) if verdict[0] != "1"
        ]

    for (old, new), fault in sorted(faults, key=lambda found: len(str(found)))[:SHOWN_MAX]:
        print(f"{fault}\n  old: {judge.text(old)}\n  new: {judge.text(new)}")
    print(f"{name}: {len(pairs)} pairs, {len(accepted)} compatible, {len(faults)} faults")
    assert len(accepted) > len(pairs) / 5, "too few pairs are compatible for the search to mean anything"
    return len(faults)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("count", type=int, nargs="?", default=1000)
    parser.add_argument("seed", type=int, nargs="?", default=1)
    parser.add_argument("--format", choices=FORMATS, action="append")
    args = parser.parse_args()

    n_faults = 0
    for name in args.format or FORMATS:
        random.seed(args.seed)
        n_faults += search(args.program, name, args.count)
    return n_faults > 0


if __name__ == "__main__":
    sys.exit(main())
