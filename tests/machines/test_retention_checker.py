#!/usr/bin/env python3
"""The checker of the power cuts finds each wrong history, and excuses only what retention permits."""

from retention_checker import judge


def records(begin, end):
    return {offset: b"%01000d" % offset for offset in range(begin, end)}


# Ten records were acknowledged. Each row has what was read, the log's start and end, the retention, and the verdict.
CASES = {
    "everything": (records(0, 10), (0, 10), None, []),
    "also a record without an acknowledgement": (records(0, 11), (0, 11), None, []),
    "retention before the reading": (records(6, 10), (6, 10), 4000, []),
    "retention during the reading": (records(0, 2) | records(6, 10), (6, 10), 4000, []),
    "a gap that ends after the log start": (records(0, 2) | records(6, 10), (5, 10), 4000, ["lost"]),
    "the last record is gone": (records(0, 9), (0, 9), 4000, ["lost"]),
    "an unacknowledged record cannot be read": (records(0, 10), (0, 11), None, ["lost"]),
    "an empty log": ({}, (0, 0), 4000, ["lost"]),
    "the log start hides a loss": (records(7, 10), (7, 10), 4000, ["deleted"]),
    "the log start hides everything": (records(0, 10), (10, 10), 4000, ["deleted"]),
    "a topic without retention": (records(1, 10), (1, 10), None, ["deleted"]),
    "another value": (records(0, 10) | {3: b"other"}, (0, 10), None, ["changed"]),
    "a value twice": (records(0, 10) | {10: b"%01000d" % 9}, (0, 11), None, ["duplicate"]),
    "no answer": (records(0, 4), None, None, ["no-answer"]),
}

for case, (*history, expected) in CASES.items():
    verdict = [name for name, _ in judge(records(0, 10), *history)]
    assert verdict == expected, f"{case}: {verdict} instead of {expected}"
