"""The page of limits: limits.txt, with the values of the constants that it names.

{NAME} is a number, {NAME bytes} a size and {NAME ms} a duration. NAME may be an expression without blanks. A constant
that several files define with different values is written as file.c:NAME.
"""

import re
from collections import defaultdict
from pathlib import Path

from generate.source import ROOT

DEFINITION = re.compile(r"^(?:#define|const(?:expr)?(?: \w+)?) ([A-Z_0-9]+) +(?:= )?([^;\n]*?)(?:;.*|/\*.*)?$", re.M)
UNITS = {
    "bytes": {"GiB": 2**30, "MiB": 2**20, "KiB": 2**10, "bytes": 1},
    "ms": {"years": 365 * 86400000, "days": 86400000, "hours": 3600000, "minutes": 60000, "seconds": 1000, "ms": 1},
}


def read_constants():
    """Maps NAME and file.c:NAME to the expressions that define it."""
    constants = defaultdict(set, INT32_MAX={str(2**31 - 1)})
    for folder in ("proto", "raft", "node", "client/src", "client/cli"):
        for path in (ROOT / folder).rglob("*"):
            if path.suffix in (".c", ".cc", ".h", ".js"):
                for name, expression in DEFINITION.findall(path.read_text()):
                    constants[name].add(expression.strip())
                    constants[f"{path.name}:{name}"].add(expression.strip())
    return constants


def evaluate(expression, constants):
    def constant(match):
        values = {evaluate(definition, constants) for definition in constants[match[0]]}
        assert len(values) == 1, f"limits.txt: {match[0]} has {len(values)} definitions"
        return str(values.pop())

    expression = re.sub(r"U?INT64_C|(?<=\d)[uUlL]+\b", "", expression)
    expression = re.sub(r"(\w+\.\w+:)?\b[A-Z][A-Z_0-9]+\b", constant, expression)
    return eval(expression.replace("/", "//"), {"__builtins__": {}})


def with_unit(value, unit):
    if not unit:
        return f"{value:,}"
    name, size = next((name, size) for name, size in UNITS[unit].items() if value % size == 0)
    return f"{value // size:,} {name.removesuffix('s') if value == size else name}"


def page():
    constants = read_constants()
    text = Path(__file__).with_suffix(".txt").read_text().strip()
    yield re.sub(r"\{(\S+?)(?: (bytes|ms))?\}", lambda m: with_unit(evaluate(m[1], constants), m[2]), text)
