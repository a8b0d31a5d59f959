#!/usr/bin/env python3
"""Each checker of the workload "sick" finds the fault that it is for, and none objects to a correct run."""

import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "jepsen"))

from checkers import sick
from history import Op

S = sick.SECOND
NAMED = ["link_slow", "Node 3 does not receive what node 1 sends"]


def anomalies(acks=range(0, 70, 10), findings=(NAMED,), checked=(20, 45), unread=()):
    """Node 3 has a fault from second 10 to 60. Partition 0 acknowledges at the seconds @acks, and 1 all the time."""
    history = [
        Op("nemesis", "invoke", "sick", "mtu", 10 * S, node=3, codes=["link_slow"], limit_s=15),
        Op("nemesis", "info", "sick", "mtu", 60 * S),
        *(Op("operator", "info", "check", findings, second * S, asked=second * S) for second in checked),
    ]
    for partition, seconds in (0, acks), (1, range(70)):
        for second in seconds:
            history.append(Op("java", "ok", "acked", second, second * S, partition=partition, offset=second))
            if second not in unread:
                history.append(Op("reader", "ok", "poll", second, 80 * S, at=["sick", partition, second]))
    return {name for name, bad in sick.check(history).items() if bad}


class Checkers(unittest.TestCase):
    def test_a_correct_run(self):
        self.assertEqual(anomalies(), set())

    def test_one_partition_waits(self):
        self.assertEqual(anomalies(acks=(0, 30, 40, 50)), {"partition-unavailable"})
        self.assertEqual(anomalies(acks=(0, 65)), {"partition-unavailable"})

    def test_the_node_is_not_named(self):
        self.assertEqual(anomalies(findings=[["at_risk", "Node 3 is behind"]]), {"unnamed"})
        self.assertEqual(anomalies(checked=(20,)), {"unnamed"})

    def test_another_node_is_named(self):
        self.assertEqual(anomalies(findings=[NAMED, ["disk_slow", "The disk of node 1 is slow"]]), {"blamed-wrongly"})

    def test_advice_for_a_running_node(self):
        for fix, count in ("start node 2", 1), ("cairn node decommission 2", 1), ("repair the network", 0):
            self.assertEqual(len(sick.check([Op("operator", "info", "advice", [fix], S)])["wrong-advice"]), count)

    def test_drains(self):
        def count(outcome, **changes):
            facts = {"dry_runs": [1, 1, 3], "drained": False, "moved": False, "must_succeed": False} | changes
            return len(sick.check([Op("operator", outcome, "drain", 3, S, **facts)])["wrong-drain"])

        self.assertEqual([count("fail"), count("ok", drained=True, moved=True, must_succeed=True)], [0, 0])
        for change in {"dry_runs": [0, 1, 1]}, {"drained": True}, {"moved": True}, {"must_succeed": True}:
            self.assertEqual(count("fail", **change), 1)

    def test_a_record_is_lost(self):
        self.assertEqual(anomalies(unread=(33,)), {"lost-write"})


if __name__ == "__main__":
    unittest.main()
