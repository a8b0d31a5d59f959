#!/usr/bin/env python3
"""Refuses cycles between the folders of a module. A folder depends on another if it includes one of its headers, or
names a function or a table that is defined there, whichever header declares it.

    check_cycles.py ROOT
"""

import collections
import graphlib
import itertools
import pathlib
import re
import sys

from check_layering import INCLUDE, TOPS, room_of, without_comments, without_strings

# The folders of raft/group are parts of one protocol, and call each other.
TANGLED = ("raft/group/",)
# A table lists the features of its module, and the core loops over it. Only these files may point back.
TABLES = (
    "client/cli/main.c",
    "node/shard/tables.c",
    "node/service/service_features.def",
    "node/service/task/jobs.def",
    "node/service/task/peer_calls.def",
)

FUNCTION = re.compile(r"^(?!static\b|typedef\b)(?:\w[^;(){}=\n]*?[ *])?(\w+)\([^;{}]*\)\s*\{", re.MULTILINE)
CONSTANT = re.compile(r"^const [^;(){}=\n]*?(\w+)(?:\[\w*\])? =", re.MULTILINE)
NAME = re.compile(r"(?<![\w.])(?<!->)(?<!struct )(?<!enum )[a-z]\w*_\w+")


def folder_of(path):
    return path.rpartition("/")[0]


def dependencies(sources):
    """{folder: {folder of the same module that it uses: an example}}"""
    code = {path: without_comments(text) for path, text in sources.items() if not path.startswith(TANGLED)}
    bare = {path: without_strings(text) for path, text in code.items() if path not in TABLES}
    home = {
        (room_of(path), name): path
        for path, text in bare.items()
        if not path.endswith(".h")
        for name in FUNCTION.findall(text) + CONSTANT.findall(text)
    }
    edges = collections.defaultdict(dict)
    for path, text in bare.items():
        room = room_of(path)
        used = {f"includes {m[1]}": m[1].strip('"') for m in INCLUDE.finditer(code[path])}
        for name in sorted(set(NAME.findall(text))):
            if (room, name) in home and not re.search(rf"^static [^(=]*\b{name}\b", text, re.MULTILINE):
                used[f"names {name}"] = home[room, name]
        for how, target in used.items():
            if target in sources and room_of(target) == room and folder_of(target) != folder_of(path):
                edges[folder_of(path)].setdefault(folder_of(target), []).append(f"{path} {how}")
    return edges


def cycles(sources):
    """Each cycle as text. It shows every use behind the weakest link, which is usually the one to remove."""
    edges = dependencies(sources)
    while True:
        try:
            graphlib.TopologicalSorter(edges).prepare()
        except graphlib.CycleError as error:
            cycle = error.args[1][::-1]
        else:
            return
        user, used = min(itertools.pairwise(cycle), key=lambda link: len(edges[link[0]][link[1]]))
        yield "\n    ".join([" -> ".join(cycle), *edges[user].pop(used)])


def self_check():
    core = {"node/shard/shard.h": "", "node/shard/shard.c": "void shard_wake(void)\n{\n}"}
    feature = {"node/shard/a/a.h": "", "node/shard/a/a.c": "void a_tick(void)\n{\n    shard_wake();\n}"}
    for source, expected in (
        ("/* a_tick() */ int x = y->a_tick;", 0),
        ('#include "node/shard/a/a.h"', 1),
        ("void f(void) { a_tick(); }", 1),
        ("static void a_tick(void)\n{\n}", 0),
    ):
        found = list(cycles({**core, **feature, "node/shard/other.c": source}))
        assert len(found) == expected, (source, found)


def main():
    self_check()
    root = pathlib.Path(sys.argv[1])
    sources = {
        path.relative_to(root).as_posix(): path.read_text(encoding="utf-8")
        for top in TOPS
        for path in sorted((root / top).rglob("*"))
        if path.suffix in (".c", ".cc", ".h", ".def")
    }
    found = list(cycles(sources))
    print(*found, f"layering: {len(sources)} files, {len(found)} cycles between folders", sep="\n")
    return 1 if found or not sources else 0


if __name__ == "__main__":
    sys.exit(main())
