#!/usr/bin/env python3
"""The checkers of the workloads "worker", "grow" and "heal" on histories made by hand."""

import collections
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "jepsen"))

from checkers import payments
from history import Op, read_op, write_op

SECOND = 1000000000


def paid(*numbers, outcome="ok", customer=0):
    return [Op("cairn", outcome, "pay", number, customer=customer) for number in numbers]


def paid_by_many(count):
    return [op for number in range(count) for op in paid(number, customer=number)]


def charged(*numbers):
    return [Op("service", "ok", "charge", number) for number in numbers]


def seen(f, *values):
    return [Op("operator", "info", f, value) for value in values]


def receipts(*numbers):
    return seen("receipts", list(numbers))


def fault(name, *nodes):
    return [Op("nemesis", "invoke", name, list(nodes)), Op("nemesis", "info", "end", name)]


def death():
    return [Op("service", "info", "death", -9)]


def pause(seconds):
    return seen("nothing", *[None] * seconds)


MANY = range(payments.REPEATS_MAX + 1)
HOLD = {"held_records": 3}
OLD = [[0, 0, 100], [0, 1, 100]]

# name: (the checkers that must find something, the parts of the history)
CASES = {
    "all is well": ("", paid(1, 2), paid(3, customer=1), charged(3, 1, 2), receipts(1, 2, 3)),
    "unknown outcomes": ("", paid(1, 2, outcome="info"), paid(3), charged(3, 1), receipts(1, 3)),
    "a worker dies": ("", paid(1, 2), charged(1), death(), charged(1, 2), receipts(1, 2)),
    "a node dies": ("", paid(1), charged(1), fault("kill", "n1"), pause(30), charged(1), receipts(1)),
    "a hold ends": ("", seen("hold", HOLD, None)),
    "healing succeeds": ("", seen("fill", 80, 90), seen("healed", 0), seen("old-data", OLD, OLD[::-1])),
    "the last payment is lost": ("lost-payment", paid(1, 2), charged(1), receipts(1)),
    "a payment is skipped": ("lost-payment", paid(1, 2), charged(2), receipts(2)),
    "nobody has paid": ("false-charge", charged(1), receipts(1)),
    "a refused payment": ("false-charge", paid(1, outcome="fail"), charged(1), receipts(1)),
    "no receipt": ("wrong-receipts", paid(1), charged(1), receipts()),
    "two receipts": ("wrong-receipts", paid(1), charged(1), death(), charged(1), receipts(1, 1)),
    "a receipt without a charge": ("wrong-receipts", paid(1, outcome="info"), receipts(1)),
    "a payment overtakes another": ("charge-order", paid(1, 2), charged(2, 1), receipts(1, 2)),
    "an older payment is repeated": ("charge-order", paid(1, 2), charged(1, 2), death(), charged(1), receipts(1, 2)),
    "a repeat without a cause": ("charged-again", paid(1), charged(1, 1), receipts(1)),
    "a restart repeats": ("charged-again", paid(1), charged(1), fault("restart"), charged(1), receipts(1)),
    "a stop repeats": ("charged-again", paid(1), charged(1), fault("stop", "n1"), charged(1), receipts(1)),
    "the fault is long over": ("charged-again", fault("kill", "n1"), pause(30), paid(1), charged(1, 1), receipts(1)),
    "the death comes later": ("charged-again", paid(1), charged(1, 1), death(), receipts(1)),
    "too many": ("charged-again", paid_by_many(len(MANY)), charged(*MANY), death(), charged(*MANY), receipts(*MANY)),
    "a hold never ends": ("still-held", seen("hold", HOLD, HOLD)),
    "the second hold never ends": ("still-held", seen("hold", HOLD, None, HOLD)),
    "a log fills up": ("overfilled", seen("fill", 80, 100)),
    "a log was full for a while": ("overfilled", seen("fill", 80, 99, 80)),
    "one replica stays": ("not-healed", seen("healed", 1)),
    "all replicas stay": ("not-healed", seen("fill", 80, 80), seen("healed", 45)),
    "an old record is gone": ("old-data-differs", seen("old-data", OLD, OLD[:1])),
    "an old record has changed": ("old-data-differs", seen("old-data", OLD, [OLD[0], [0, 1, 99]])),
}


def history(parts):
    """One operation a second, as they are read from a file."""
    ops = [op for part in parts for op in part]
    for index, op in enumerate(ops):
        op.index, op.time = index, index * SECOND
        if op.f == "death":
            op.more["since"] = op.time
    return payments.History([read_op(write_op(op)) for op in ops])


class Checkers(unittest.TestCase):
    def test_by_hand(self):
        for name, (expected, *parts) in CASES.items():
            with self.subTest(name):
                verdict = payments.check(history(parts))
                self.assertEqual(expected.split(), [checker for checker, bad in verdict.items() if bad])

    def test_each_checker_has_two_wrong_histories(self):
        counts = collections.Counter(expected for expected, *_ in CASES.values())
        self.assertEqual([], [name for name in payments.CHECKERS if counts[name] < 2])


if __name__ == "__main__":
    unittest.main()
