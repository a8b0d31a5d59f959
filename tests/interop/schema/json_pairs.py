#!/usr/bin/env python3
"""Makes pairs of JSON Schemas, and compares our verdicts with Karapace's. README.md says how to run it.

  json_pairs.py VERDICTS_PROGRAM COUNT SEED > json_verdicts.tsv

Values decide who is right: a witness is a value that the old schema accepts and the new one refuses. The run fails if
there is one for a pair that we call compatible. The known exception is counted apart: a value that fits several
alternatives of a oneOf, in a pair that Karapace calls compatible too."""
import collections
import copy
import json
import random
import subprocess
import sys

from jsonschema import Draft7Validator
from karapace.core.compatibility.jsonschema.checks import compatibility

TYPES = ["string", "integer", "number", "array", "object", "boolean"]
SCALARS = [None, True, False, *range(-2, 13), -0.5, 0.5, 1.5, 2.5, 3.5, 9.5, *(c * n for c in "ab" for n in range(6))]
pick = random.choice


def keywords(kind, depth):
    """Each keyword of a type, with a value."""
    small = lambda: random.randint(1, 3)  # noqa: E731
    if kind == "string":
        return {"minLength": small(), "maxLength": small() + 2, "pattern": pick(["^a", "^b"]),
                "enum": random.sample(["aaa", "bbb", "aaaa"], small())}
    if kind in ("integer", "number"):
        return {pick(["minimum", "exclusiveMinimum"]): small(), pick(["maximum", "exclusiveMaximum"]): small() + 7,
                "multipleOf": pick([2, 3, 4])}
    if kind == "array":
        return {"items": make(depth + 1), "minItems": small(), "maxItems": small() + 2, "uniqueItems": pick([True, False])}
    if kind == "object":
        return {"properties": {name: make(depth + 1) for name in random.sample("xyz", small())}, "required": [pick("xyz")],
                "additionalProperties": pick([False, False, True, make(2)]), "maxProperties": small()}
    return {}


def make(depth=0):
    if depth < 2 and random.random() < 0.15:
        return {pick(["anyOf", "oneOf"]): [make(2), make(2)]}
    kind = pick(TYPES + ["object"] * 3 if depth < 1 else TYPES if depth < 2 else TYPES[:3])
    return {"type": kind, **{k: v for k, v in keywords(kind, depth).items() if random.random() < (0.9 if k == "properties" else 0.4)}}


def change(schema):
    """One edit, as people make them."""
    branches = schema.get("anyOf") or schema.get("oneOf") or []
    inner = branches + list(schema.get("properties", {}).values()) + ([schema["items"]] if "items" in schema else [])
    if inner and random.random() < 0.4:
        change(pick(inner))
    elif branches:
        branches.append(make(2))
    elif "properties" in schema and random.random() < 0.4:
        schema["properties"][pick("xyzw")] = make(2)
    else:
        key, value = pick([("type", pick(TYPES)), *keywords(schema["type"], 1).items()])
        schema[key] = value


def sample(schema):
    """A value that has a good chance to be valid."""
    if not isinstance(schema, dict):
        return pick(SCALARS + [[], {}])
    if "type" not in schema:
        return sample(pick(schema.get("anyOf") or schema["oneOf"]))
    if schema["type"] == "array":
        return [sample(schema.get("items")) for _ in range(random.randint(0, 6))]
    if schema["type"] == "object":
        return {name: sample(schema.get("properties", {}).get(name, schema.get("additionalProperties")))
                for name in random.sample("xyzwv", random.randint(0, 4)) + schema.get("required", [])}
    return next(filter(Draft7Validator(schema).is_valid, random.sample(SCALARS, len(SCALARS))), None)


def main(program, count, seed):
    random.seed(int(seed))
    pairs = {}
    while len(pairs) < int(count):
        old = make()
        new = copy.deepcopy(old)
        change(new)
        pair = random.sample([old, new], 2)
        if old != new:
            pairs["\t".join(json.dumps(s, separators=(",", ":")) for s in pair)] = pair
    verdicts = subprocess.check_output([program, "JSON", "-"], input="\n".join(pairs) + "\n", text=True).splitlines()
    tally = collections.Counter()
    for (text, pair), verdict in zip(pairs.items(), verdicts):
        old, new = map(Draft7Validator, pair)
        ours, theirs = verdict[0], "1" if compatibility(new, old).compatibility.name == "compatible" else "0"
        values = (sample(pair[0]) for _ in range(0 if ours == theirs == "0" else 150))
        refused = [v for v in values if old.is_valid(v) and not new.is_valid(v)]
        lenient = Draft7Validator(json.loads(json.dumps(pair[1]).replace("oneOf", "anyOf")))
        kind = "none" if not refused else "overlap" if theirs == "1" and all(map(lenient.is_valid, refused)) else "found"
        witness = " witness=" + json.dumps(refused[0]) if refused else ""
        print("%s\t%s\tkarapace=%s%s" % (ours, text, theirs, witness))
        tally[ours, theirs, kind] += 1
    print("(ours, Karapace's, witness):", sorted(tally.items()), file=sys.stderr)
    return any(ours == "1" and kind == "found" for ours, _, kind in tally)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
