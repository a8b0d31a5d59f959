#!/usr/bin/env python3
"""Each checker of a restored cluster finds the fault that it is for, and none objects to a correct restore."""

import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "jepsen"))

from checkers import Facts, restored
from history import Op

INPUT, DEBIT, CREDIT = 0, 1, 2
BEFORE = {INPUT: {0: 10, 1: 11}, DEBIT: {}, CREDIT: {}}
AFTER = {INPUT: {0: 10, 1: 11}, DEBIT: {0: 20}, CREDIT: {0: 21}}


def history():
    """Two records are sent. From time 30 to 40, a transaction consumes the first one and makes a transfer."""
    records = [["send", INPUT, [0, 10]], ["send", INPUT, [1, 11]]]
    steps = [["poll", {INPUT: [[0, 10]]}], ["send", DEBIT, [0, 20]], ["send", CREDIT, [0, 21]]]
    return [
        Op(1, "invoke", "send", records, 10, 0),
        Op(1, "ok", "send", records, 20, 1),
        Op(2, "invoke", "txn", steps, 30, 2, group="g"),
        Op(2, "ok", "txn", steps, 40, 3, group="g", offsets={INPUT: 1}, amounts={20: -5, 21: 5}),
    ]


def anomalies(logs, offset, after=0, before=50):
    return set(restored.check(Facts(history()), restored.Restored(logs, {("g", INPUT): offset}, after, before)))


class Checkers(unittest.TestCase):
    def test_correct_restores(self):
        self.assertEqual(anomalies(BEFORE, -1, after=35), set())
        self.assertEqual(anomalies(AFTER, 1, before=35), set())

    def test_records_at_other_offsets(self):
        self.assertEqual(anomalies({**AFTER, DEBIT: {1: 20}}, 1), {"offsets-differ"})

    def test_missing_record(self):
        self.assertEqual(anomalies({**BEFORE, INPUT: {1: 11}}, -1), {"hole"})

    def test_half_a_transfer(self):
        self.assertEqual(anomalies({**AFTER, CREDIT: {}}, 1), {"torn", "bank", "input-skipped"})

    def test_too_old_and_too_new(self):
        self.assertEqual(anomalies(BEFORE, -1, after=45), {"wrong-time"})
        self.assertEqual(anomalies(AFTER, 1, before=25), {"wrong-time"})

    def test_offset_without_output(self):
        self.assertEqual(anomalies(BEFORE, 1), {"input-skipped"})

    def test_output_without_offset(self):
        self.assertEqual(anomalies(AFTER, -1), {"output-doubled"})
        self.assertEqual(anomalies(AFTER, 0), {"output-doubled"})


if __name__ == "__main__":
    unittest.main()
