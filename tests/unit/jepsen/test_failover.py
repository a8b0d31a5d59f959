#!/usr/bin/env python3
"""Each checker of a failover finds the fault that it is for, and none objects to a correct failover."""

import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "jepsen"))

from checkers import Facts, failover
from history import Op

SECOND = 10**9
INPUT, OUTPUT = 0, 1


def history():
    """A transaction reads offset 0 of the input and writes offset 0 of the output. A later record is not copied."""
    steps = [["poll", {INPUT: [[0, 10]]}], ["send", OUTPUT, [0, 20]]]
    return [
        Op(1, "invoke", "txn", steps, 1 * SECOND, 0, group="g"),
        Op(1, "ok", "txn", steps, 2 * SECOND, 1, group="g", offsets={INPUT: 1}),
        Op(2, "invoke", "send", [["send", INPUT, 12]], 3 * SECOND, 2),
        Op(2, "ok", "send", [["send", INPUT, [2, 12]]], 4 * SECOND, 3),
    ]


def sample(second, key, end, lag_s, state="following"):
    return failover.Sample(second * SECOND, second * SECOND, key, end, end, lag_s, True, state, "")


def correct():
    """Offset 1 of the output is a marker, and the promotion has aborted the transaction at offset 2."""
    return failover.Outcome(
        samples=[sample(0, OUTPUT, 0, 0), sample(60, INPUT, 2, 57)],
        missing={INPUT: (2, 1)},
        aborted={OUTPUT: [2]},
        ends={INPUT: 2, OUTPUT: 3},
        records={INPUT: {0: (10, 5), 1: (11, 5)}, OUTPUT: {0: (20, 5), 2: (21, 5)}},
        committed={INPUT: {0: (10, 5), 1: (11, 5), 2: (30, 9)}, OUTPUT: {0: (20, 5)}},
        offsets={"g": {INPUT: 1, OUTPUT: -1}},
        written=[(INPUT, 2, 30)],
        source_ends={INPUT: 3, OUTPUT: 4},
        source_records={INPUT: {0: (10, 5), 1: (11, 5), 2: (12, 5)}, OUTPUT: {0: (20, 5), 2: (21, 5)}},
        source_committed={INPUT: {0: (10, 5), 1: (11, 5), 2: (12, 5)}, OUTPUT: {0: (20, 5), 2: (21, 5)}},
        source_offsets={"g": {INPUT: 1, OUTPUT: -1}},
    )


def abort_the_output(o):
    o.aborted[OUTPUT] = [0, 2]
    del o.committed[OUTPUT][0]


FAULTS = [
    ("standby-differs", lambda o: o.records[INPUT].pop(1)),
    ("standby-differs", lambda o: o.records[INPUT].update({1: (11, 6)})),
    ("standby-differs", lambda o: o.records[INPUT].update({2: (12, 5)})),
    ("standby-isolation", lambda o: o.aborted.clear()),
    ("standby-isolation", lambda o: o.source_committed[OUTPUT].pop(0)),
    ("standby-report", lambda o: o.missing.update({INPUT: (2, 2)})),
    ("standby-report", lambda o: o.missing.update({INPUT: (1, None)})),
    ("standby-report", lambda o: o.samples.append(sample(61, INPUT, 3, 0))),
    ("standby-report", lambda o: o.last_samples.append(sample(61, OUTPUT, 3, 20))),
    ("standby-lag", lambda o: o.samples.append(sample(61, INPUT, 2, 1))),
    ("standby-stopped", lambda o: o.samples.append(sample(61, INPUT, 2, None, "stopped"))),
    ("standby-offset-ahead", lambda o: o.offsets["g"].update({INPUT: 2})),
    ("standby-offset-ahead", lambda o: [each["g"].update({INPUT: 3}) for each in (o.offsets, o.source_offsets)]),
    ("standby-output-lost", abort_the_output),
    ("standby-write-lost", lambda o: o.committed[INPUT].pop(2)),
    ("standby-write-lost", lambda o: o.committed[INPUT].update({3: (30, 9)})),
]


def objections(outcome):
    return [name for name, bad in failover.check(Facts(history()), outcome).items() if bad]


class Failover(unittest.TestCase):
    def test_correct(self):
        self.assertEqual([], objections(correct()))

    def test_faults(self):
        self.assertEqual(set(failover.CHECKERS), {name for name, _ in FAULTS})
        for number, (name, damage) in enumerate(FAULTS):
            with self.subTest(number):
                outcome = correct()
                damage(outcome)
                self.assertEqual([name], objections(outcome))


if __name__ == "__main__":
    unittest.main()
