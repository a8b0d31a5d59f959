#!/usr/bin/env python3
"""No Python test has a time limit of its own, which would also count the time spent waiting for a core.

Such a limit is a loop that compares a clock, or one that sleeps between a fixed number of attempts.
"""

import ast
import re
import sys
from fnmatch import fnmatch
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CLOCK = re.compile(r"time\.(monotonic|time|perf_counter)(_ns)?\(\)")
EXEMPT = {  # FILE:FUNCTION
    "tests/cairntest/waiting.py:*": "the helper itself",
    "tests/bench/* tests/sim/run:* tests/sim/campaign:*": "measurements and reports of progress",
    "*/programs/* tests/interop/record/*": "clients and servers, which run without this folder",
    "jepsen/sick.py:watch jepsen/workload.py:live jepsen/operations/__init__.py:run": "they run for a fixed time",
    "*/limits.py:deaf_readers */small_container.py:overload */keycloak.py:across_expiries": "the same",
    "jepsen/run:watch": "the same",
    "jepsen/operations/observe.py:repair */handshakes.py:storm": "the interval between two attempts",
}


def is_limit(loop):
    nodes, text = list(ast.walk(loop)), ast.unparse(loop)
    compares_clock = any(isinstance(node, ast.Compare) and CLOCK.search(ast.unparse(node)) for node in nodes)
    if isinstance(loop, ast.While):
        return compares_clock
    leaves = any(isinstance(node, (ast.Break, ast.Return)) for node in nodes)
    return leaves and "sleep(" in text and (compares_clock or ast.unparse(loop.iter).startswith("range("))


def limits(node, function=""):
    for child in ast.iter_child_nodes(node):
        if isinstance(child, (ast.While, ast.For)) and is_limit(child):
            yield function, child.lineno
        else:
            yield from limits(child, child.name if isinstance(child, ast.FunctionDef) else function)


def main():
    for text in "while time.monotonic() < end: pass", "for _ in range(9):\n if done(): break\n time.sleep(1)":
        assert list(limits(ast.parse(text))), text
    patterns, wrong = " ".join(EXEMPT).split(), []
    for path in sorted(path for top in ("tests", "jepsen") for path in (ROOT / top).rglob("*") if path.is_file()):
        if path.suffix == ".py" or (not path.suffix and re.match(rb"#!.*python", path.read_bytes())):
            for function, line in limits(ast.parse(path.read_bytes())):
                if not any(fnmatch(f"{path.relative_to(ROOT)}:{function}", pattern) for pattern in patterns):
                    wrong.append(f"{path.relative_to(ROOT)}:{line}: use wait_until() or Deadline of tests/cairntest")
    print(*wrong, f"{len(wrong)} loops have a time limit of their own", sep="\n")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
