#!/usr/bin/env python3
"""Tries our verdicts on pairs of Avro schemas with values: pairs.py 5000 7 | avro_values.py VERDICTS_PROGRAM

If a pair is compatible, fastavro must read with the new schema all that was written with the old one. If not, some value
must fail. Pairs for which this does not hold are printed."""
import collections
import io
import json
import random
import subprocess
import sys

import fastavro

PLAIN = {"null": b"", "boolean": b"\1", "int": b"\2", "long": b"\2", "float": bytes(4), "double": bytes(8), "bytes": b"\2x",
         "string": b"\2x"}
DEPTH_MAX = 30


def write(schema, names, depth=0):
    """A random record. It is made as bytes, so that each branch of each union is reached."""
    if depth > DEPTH_MAX:
        raise RecursionError
    if isinstance(schema, list):
        branch = random.randrange(len(schema))
        return bytes([2 * branch]) + write(schema[branch], names, depth + 1)
    if isinstance(schema, str):
        return PLAIN[schema] if schema in PLAIN else write(names[schema], names, depth)
    kind = schema["type"]
    if kind == "record":
        return b"".join(write(field["type"], names, depth + 1) for field in schema["fields"])
    if kind in ("array", "map"):
        head, items = (b"\2", schema["items"]) if kind == "array" else (b"\2\2k", schema["values"])
        return (head + write(items, names, depth + 1) if random.random() < 0.7 else b"") + b"\0"
    if kind == "enum":
        return bytes([2 * random.randrange(len(schema["symbols"]))])
    return bytes(schema["size"]) if kind == "fixed" else write(kind, names, depth)


def with_fitting_branch_first(field):
    """Since Avro 1.12 a default may fit any branch of a union. fastavro accepts that, but converts it for the first one."""
    union = field.get("type")
    if not isinstance(union, list) or "default" not in field:
        return field
    names = {type(None): ["null"], bool: ["boolean"], int: ["int", "long", "float", "double"], float: ["float", "double"],
             str: ["string", "bytes"]}.get(type(field["default"]), [])
    return field | {"type": sorted(union, key=lambda branch: branch not in names)}  # moves no definition behind its use


def outcome(pair, tries):
    names = {}
    old, new = (json.loads(text, object_hook=lambda o: {k: v for k, v in o.items() if k != "logicalType"}) for text in pair)
    try:
        parsed = fastavro.parse_schema(old, names)
        fastavro.parse_schema(new)
    except Exception:
        return "fastavro refuses a schema", ""
    new = json.loads(json.dumps(new), object_hook=with_fitting_branch_first)
    records = set()
    for _ in range(tries):
        try:
            records.add(write(parsed, names))
        except (RecursionError, ValueError):  # no end, or an empty union
            pass
    for record in sorted(records):
        try:
            fastavro.schemaless_reader(io.BytesIO(record), old, new)
        except Exception as e:
            return "a value fails", repr(e)
    return "all values are read" if records else "the old schema has no value", ""


def main(program):
    random.seed(1)
    pairs = sys.stdin.read()
    tally = collections.Counter()
    verdicts = subprocess.check_output([program, "AVRO", "-"], input=pairs, text=True).splitlines()
    for pair, verdict in zip(pairs.splitlines(), verdicts):
        if verdict[0] != "-":
            found, why = outcome(pair.split("\t"), 20 if verdict[0] == "1" else 200)
            tally["compatible" if verdict[0] == "1" else "incompatible", found] += 1
            if (verdict[0], found) in (("1", "a value fails"), ("0", "all values are read")):
                print(verdict, why, pair, sep="\t")
    for (verdict, found), n in sorted(tally.items()):
        print("%6d %s: %s" % (n, verdict, found), file=sys.stderr)


if __name__ == "__main__":
    main(*sys.argv[1:])
