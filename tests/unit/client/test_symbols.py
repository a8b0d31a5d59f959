#!/usr/bin/env python3
"""libcairn can be loaded with dlopen, exports exactly the functions of its headers, and keeps released version nodes.

test_symbols.py LIBRARY INCLUDE_DIR
"""

import ctypes
import hashlib
import pathlib
import re
import subprocess
import sys

MAP = "client/src/libcairn.map"
# The SHA-256 of each released node's sorted names, one a line. A release adds its node here.
RELEASED = {
    "CAIRN_0.1": "5f963c4b78add7fa8270be7573bf59fc060d78918bc8868a2d7b162ee6b06aea",
    "CAIRN_0.2": "51a63a8814bb92fceee08ccb764e92a7796a790e691f79fa1c75cc536da07ab2",
}


def problems(library, include_dir):
    ctypes.CDLL(library)  # fails if any thread-local variable has the model "initial-exec"
    listing = subprocess.check_output(["nm", "--dynamic", "--defined-only", library], text=True)
    node_of = dict(re.findall(r" [^A] (\w+)(?:@@(\S+))?$", listing, re.M))
    headers = "".join(path.read_text() for path in pathlib.Path(include_dir).rglob("*.h"))
    declared = set(re.findall(r"^CAIRN_API\s[^(;]*\b(cairn_\w+)\(", headers, re.M))
    for name in sorted(declared):
        if not node_of.get(name):
            yield f"{name} is declared but not exported with a version: add it to the last node of {MAP}"
    for name in sorted(node_of.keys() - declared):
        yield f"{name} is exported, but no public header declares it"
    for node, digest in RELEASED.items():
        names = "".join(name + "\n" for name in sorted(node_of) if node_of[name] == node)
        if hashlib.sha256(names.encode()).hexdigest() != digest:
            yield f"the released node {node} has changed: remove nothing, and add only to the last node of {MAP}"


if __name__ == "__main__":
    sys.exit("\n".join(problems(*sys.argv[1:])) or 0)
