#!/usr/bin/env python3
"""Limits how many source files, those of tests included, are compiled again after a change of a busy header.

check_rebuilds.py ROOT
"""

import collections
import pathlib
import re
import sys

from check_layering import TOPS

LIMITS = {
    "raft/wal/wal.h": 250,
    "raft/wal/wal_recovery.h": 350,
    "raft/wal/wal_account.h": 350,
    "raft/wal/wal_tuning.h": 350,
    "node/fsm/cluster_features.def": 200,
}
OWN_INCLUDE = re.compile(r'^[ \t]*#[ \t]*include[ \t]*"([^"]+)"', re.MULTILINE)
COMPILED = (".c", ".cc")


def includers_of(sources):
    """{file: the files that include it directly}"""
    includers = collections.defaultdict(set)
    for path, text in sources.items():
        for name in OWN_INCLUDE.findall(text):
            beside = f"{path.rpartition('/')[0]}/{name}"
            includers[beside if beside in sources else name].add(path)
    return includers


def rebuilt_by(changed, includers):
    reached, todo = {changed}, [changed]
    while todo:
        new = includers[todo.pop()] - reached
        reached |= new
        todo += new
    return {path for path in reached if path.endswith(COMPILED)}


def widest_chain(changed, includers):
    """The headers through which the change reaches most files."""
    chain = [changed]
    while headers := [path for path in includers[chain[-1]] if not path.endswith(COMPILED) and path not in chain]:
        chain.append(max(sorted(headers), key=lambda path: len(rebuilt_by(path, includers))))
    return " <- ".join(f"{path} ({len(rebuilt_by(path, includers))})" for path in chain)


def problems(sources, limits):
    includers = includers_of(sources)
    for changed, limit in limits.items():
        count = len(rebuilt_by(changed, includers))
        if count == 0:
            yield f"no source file includes {changed}"
        elif count > limit:
            yield (
                f"a change of {changed} rebuilds {count} files, and the limit is {limit}. "
                f"Use a forward declaration or a smaller header in {widest_chain(changed, includers)}"
            )


def self_check():
    sources = {"a/x.h": "", "a/y.h": '#include "x.h"', "b/1.c": '#include "a/y.h"', "b/2.c": '#include "a/x.h"'}
    assert not list(problems(sources, {"a/x.h": 2, "a/y.h": 1}))
    assert "a/x.h (2) <- a/y.h (1)" in next(problems(sources, {"a/x.h": 1}))
    assert "no source file" in next(problems(sources, {"a/gone.h": 1}))


def main():
    self_check()
    root = pathlib.Path(sys.argv[1])
    sources = {
        path.relative_to(root).as_posix(): path.read_text(encoding="utf-8", errors="replace")
        for top in (*TOPS, "tests", "jepsen")
        for path in (root / top).rglob("*")
        if path.suffix in (*COMPILED, ".h", ".def") and "node_modules" not in path.parts
    }
    includers = includers_of(sources)
    counts = [f"{changed}: {len(rebuilt_by(changed, includers))} files" for changed in LIMITS]
    wrong = list(problems(sources, LIMITS))
    print(*counts, *wrong, sep="\n")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
