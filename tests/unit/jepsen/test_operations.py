#!/usr/bin/env python3
"""Each checker of the workload "operations" finds what it is for, and accepts only the exceptions that it documents."""

import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "jepsen"))

from checkers import operations
from history import Op, read_op, write_op


class Case(unittest.TestCase):
    """Builds a history in which each event takes a second. The topic "t" has the id "old"."""

    def setUp(self):
        self.ops, self.seconds = [], 0
        self.topic("old")

    def add(self, process, f, value=None, type="info", **more):
        self.seconds += 1
        self.ops.append(Op(process, type, f, value, self.seconds * operations.SECOND, len(self.ops), **more))

    def topic(self, id, name="t", origin="", compacted=False):
        begin = self.seconds * operations.SECOND
        self.add("operator", "topic", id, name=name, begin=begin, origin=origin, compacted=compacted)

    def send(self, value, offset, partition=0, topic="t"):
        self.add(
            "p", "send", value, "ok", at=[topic, partition, offset], key="k", sent=self.seconds * operations.SECOND
        )

    def send_without_offset(self, value, outcome, key="k"):
        self.add("p", "send", value, outcome, at=["t"], key=key, sent=self.seconds * operations.SECOND)

    def poll(self, value, offset, partition=0, group="g"):
        self.add(group, "poll", value, "ok", at=["t", partition, offset])

    def expect(self, *names):
        """The history goes through its file format, as it does for jepsen/check."""
        verdict = operations.check(operations.History([read_op(write_op(op)) for op in self.ops]))
        self.assertEqual([name for name, found in verdict.items() if found], list(names), verdict)


class Undelivered(Case):
    """The values 10 and 11 are at the offsets 0 and 1. The group has got only the second."""

    def setUp(self):
        super().setUp()
        self.send(10, 0)
        self.send(11, 1)
        self.poll(11, 1)

    def snapshot(self, log=(10, 11), id="old", committed=2, lost=0, start=0, held=False, final=False, groups=("g",)):
        records = [[0, value - 10, value] for value in log]
        topic = {"id": id, "name": "t", "groups": groups, "held": held, "starts": [start], "records": records}
        self.add("operator", "snapshot", {"offsets": [["g", id, 0, committed, lost]], "topics": [topic]}, final=final)

    def skip(self, offsets, group=None, id="old", partition=0):
        self.add("operator", "skip", id, group=group, partition=partition, offsets=offsets)

    def test_everything_delivered(self):
        self.poll(10, 0)
        self.snapshot(final=True)
        self.expect()

    def test_commit_beyond_an_unread_record(self):
        self.snapshot()
        self.expect("undelivered")

    def test_lag_counts_only_at_the_end(self):
        self.snapshot(committed=0)
        self.expect()
        self.snapshot(committed=0, final=True)
        self.expect("undelivered")

    def test_each_group_counts(self):
        self.poll(10, 0)
        self.snapshot(final=True, groups=("g", "other"))
        self.expect("undelivered")

    def test_unacknowledged_record_is_not_owed(self):
        self.poll(10, 0)
        self.send_without_offset(12, "info")
        self.snapshot(log=(10, 11, 12), final=True)
        self.expect()

    def test_record_vanishes_from_the_log(self):
        self.snapshot(log=[11], lost=1)
        self.expect("undelivered")

    def test_retention_needs_the_lost_count(self):
        self.snapshot(log=[11], start=1)
        self.expect("undelivered")
        self.snapshot(log=[11], start=1, lost=1)
        self.expect()

    def test_lost_count_too_low(self):
        self.send(12, 2)
        self.snapshot(log=[], start=3, committed=3, lost=1)
        self.expect("undelivered")

    def test_lost_count_does_not_excuse_a_record_in_the_log(self):
        self.snapshot(lost=5)
        self.expect("undelivered")

    def test_held_topic_may_lose_nothing(self):
        self.snapshot(log=[11], start=1, lost=1, held=True)
        self.expect("undelivered")

    def test_skip_excuses_only_what_it_names(self):
        self.skip([0, 1], group="other")
        self.skip([0, 1], id="new")
        self.skip([0, 1], partition=1)
        self.skip([0, 0])
        self.skip([1, 2])
        self.snapshot()
        self.expect("undelivered")
        self.skip([0, 1], group="g")
        self.expect()

    def test_compaction_needs_a_later_record_of_the_key(self):
        self.ops[0].more["compacted"] = True
        self.snapshot(log=[11])
        self.expect()
        self.ops[2].more["key"] = "other"
        self.expect("undelivered")
        self.send_without_offset(12, "fail")
        self.send_without_offset(13, "info", key="other")
        self.expect("undelivered")
        self.send_without_offset(14, "info")
        self.expect()

    def test_deletion_excuses_until_the_undelete(self):
        self.add("operator", "deleted", "old")
        self.topic("new")
        self.snapshot(log=[], id="new", final=True)
        self.expect()
        self.add("operator", "deleted", "new")
        self.topic("old", origin="old")
        self.snapshot()
        self.expect("undelivered")

    def test_deletion_does_not_excuse_records_of_the_successor(self):
        self.add("operator", "deleted", "old")
        self.topic("new")
        self.seconds += 5
        self.send(12, 0)
        self.snapshot(log=[], id="new", final=True)
        self.expect("undelivered")

    def test_restored_topic_inherits_records_and_skips(self):
        self.add("operator", "deleted", "old")
        self.topic("restored", origin="old")
        self.snapshot(id="restored")
        self.expect("undelivered")
        self.skip([0, 1])
        self.expect()


class NoProgress(Case):
    def begin(self, role="kip848"):
        self.add("p", "start", ["t"], role="idempotent")
        self.add("g", "start", ["t"], role=role)
        self.send(1, 0)
        self.add("operator", "quiet", 30)

    def end(self, *partitions):
        self.add("operator", "assigned", {"g": [["t", partition] for partition in partitions]})

    def test_progress(self):
        self.begin()
        self.send(2, 1)
        self.poll(2, 1)
        self.end()
        self.expect()

    def test_stuck_producer(self):
        self.begin()
        self.end()
        self.expect("no-progress")

    def test_old_records_are_no_progress(self):
        self.begin()
        self.send(2, 1)
        self.poll(1, 0)
        self.end()
        self.expect("no-progress")

    def test_too_late(self):
        self.begin()
        self.send(2, 1)
        self.seconds += 30
        self.poll(2, 1)
        self.end()
        self.expect("no-progress")

    def ignore_second_partition(self, role, added):
        self.begin(role)
        if added:
            self.add("operator", "partition", 1, name="t")
        self.send(2, 1)
        self.send(3, 0, partition=1)
        self.poll(2, 1)
        self.end(0)

    def test_classic_consumer_need_not_know_a_new_partition(self):
        self.ignore_second_partition("classic", added=True)
        self.expect()
        self.end(0, 1)
        self.expect("no-progress")

    def test_classic_consumer_must_keep_its_old_partitions(self):
        self.ignore_second_partition("classic", added=False)
        self.expect("no-progress")

    def test_coordinator_must_assign_a_new_partition(self):
        self.ignore_second_partition("kip848", added=True)
        self.expect("no-progress")


class TightLoop(Case):
    def sample(self, counts, node=1):
        for count in counts:
            self.add("operator", "refusals", [["OffsetCommit", "STALE_MEMBER_EPOCH", count]], node=node)

    def test_loop(self):
        self.sample(range(0, 5000, 1000))
        self.expect("tight-loop")

    def test_retries_with_backoff(self):
        self.sample(range(0, 5000, 50))
        self.expect()

    def test_counts_of_other_nodes_and_of_a_restarted_node(self):
        self.sample([0, 0, 0, 0])
        self.sample([9000, 9000, 9000, 9000, 0, 10], node=2)
        self.expect()


class Unhealthy(Case):
    DRAINED = {
        "code": "node_drained",
        "severity": "warning",
        "text": "Node 1 is drained",
        "fix": "cairn node undrain 1",
    }

    def fix(self, status, healthy):
        self.add("operator", "check", [self.DRAINED], healthy=False)
        self.add("operator", "fix", self.DRAINED["fix"], code="node_drained", status=status, stderr="")
        self.add("operator", "check", [] if healthy else [self.DRAINED], healthy=healthy)

    def test_fix_works(self):
        self.fix(0, healthy=True)
        self.expect()

    def test_finding_stays(self):
        self.fix(0, healthy=False)
        self.expect("unhealthy")

    def test_fix_is_no_valid_command(self):
        self.fix(2, healthy=True)
        self.expect("unhealthy")

    def test_check_fails_without_findings(self):
        self.add("operator", "check", [], healthy=False)
        self.expect("unhealthy")


class OffsetsTopic(Case):
    def sample(self, *pairs):
        self.add("m", "start", [], role="monitor")
        self.add("operator", "quiet", 30)
        for pair in pairs:
            known, fetched = ([] if offset is None else [["g", "t", 0, offset]] for offset in pair)
            self.add("m", "offsets", {"topic": known, "fetched": fetched}, "ok")

    def test_monitor_catches_up(self):
        self.sample((None, 5), (5, 5))
        self.expect()

    def test_group_keeps_committing(self):
        self.sample((3, 5), (7, 9))
        self.expect()

    def test_missing_offset(self):
        self.sample((None, 5), (None, 5))
        self.expect("offsets-topic")

    def test_missing_tombstone(self):
        self.sample((5, None), (5, None))
        self.expect("offsets-topic")

    def test_stale_offset(self):
        self.sample((3, 5), (3, 9))
        self.expect("offsets-topic")

    def test_agreement_in_an_earlier_round_does_not_count(self):
        self.sample((5, 5))
        self.sample((None, 5))
        self.expect("offsets-topic")

    def test_no_sample(self):
        self.sample()
        self.expect("offsets-topic")


class MirrorDiffers(Case):
    ENTRIES = {"record_0_0": "a", "record_0_1": "b", "schema_1": "ledger-1", "offset_0": 2, "config": "7"}

    def setUp(self):
        super().setUp()
        self.add("operator", "ledger", self.ENTRIES, at_risk=False)

    def copy(self, changes):
        seen = {key: value for key, value in (self.ENTRIES | changes).items() if value is not None}
        self.add("operator", "copy", seen, when="then")

    def found(self):
        return len(list(operations.mirror_differs(operations.History(self.ops))))

    def test_each_entry_counts(self):
        self.copy({})
        self.assertEqual(self.found(), 0)
        for key in self.ENTRIES:
            self.copy({key: None})
            self.copy({key: "other"})
        self.assertEqual(self.found(), 2 * len(self.ENTRIES))

    def test_only_deleted_records_may_be_missing(self):
        self.add("operator", "trimmed", 1, partition=0)
        self.copy({"record_0_0": None})
        self.assertEqual(self.found(), 0)
        self.copy({"record_0_1": None})
        self.assertEqual(self.found(), 1)

    def test_diverged_records_are_saved_and_removed(self):
        self.add("operator", "ledger", {"record_0_2": "c", "record_0_3": "d"}, at_risk=True)
        self.copy({})
        self.assertEqual(self.found(), 0)
        self.add("operator", "saved", ["c"])
        self.copy({"record_0_2": "c"})
        self.assertEqual(self.found(), 2)

    def test_schema_id_used_twice(self):
        self.add("operator", "ledger", {"schema_2": "ledger-2"}, at_risk=True)
        self.add("operator", "ledger", {"schema_2": "ledger-3"}, at_risk=False)
        self.assertEqual(self.found(), 1)


class Misdelivered(Case):
    """The record 1 is due at 1000."""

    def setUp(self):
        super().setUp()
        self.timer(1, 1000)

    def timer(self, number, due, acked=0, outcome="ok"):
        self.add("p", "timer", number, outcome, topic="s", key="k", due=due, acked=acked)

    def judge(self, arrivals, wrong, final=True, **more):
        self.add("operator", "arrived", arrivals, topic="s", final=final, **more)
        self.expect(*["misdelivered"] * wrong)
        self.ops.pop()

    def test_once_and_not_early(self):
        self.judge([[1, 1000, 1000]], False)
        self.judge([], False, final=False)
        for arrivals in [], [[1, 1000, 1000]] * 2, [[1, 999, 1000]], [[1, 1000, 900]], [[1, 1000, 1000], [9, 1, 1]]:
            self.judge(arrivals, True)

    def test_timely_cancellation_wins_unless_clocks_were_wrong(self):
        self.timer(2, None, acked=999)
        self.judge([], False)
        self.judge([[1, 1000, 1000]], True)
        self.add("nemesis", "clock")
        self.judge([[1, 1000, 1000]], False)

    def test_late_reschedule_may_lose_but_arrives(self):
        self.timer(2, 2000, acked=1000)
        self.judge([[1, 1000, 1000], [2, 2000, 2000]], False)
        self.judge([[2, 2000, 2000]], False)
        self.judge([[1, 1000, 1000]], True)

    def test_aborted_records_have_no_effect(self):
        self.timer(2, 2000, outcome="fail")
        self.judge([[1, 1000, 1000]], False)
        self.judge([[1, 1000, 1000], [2, 2000, 2000]], True)
        self.judge([], True)

    def test_standby_has_only_copies(self):
        self.judge([[1, 1000, 1000]], False, primary=[[1, 1000, 1000]])
        self.judge([[1, 1001, 1000]], True, primary=[[1, 1000, 1000]])


class LongPause(Case):
    def measure(self, what, pause_s):
        begin = self.seconds * operations.SECOND
        self.seconds += pause_s - 1
        self.add("p", "send", len(self.ops), "ok", at=["t", 0, len(self.ops)], key="k", sent=begin)
        self.add("operator", "measured", what, begin=begin)

    def test_as_long_as_a_restart(self):
        self.measure("rolling restart", 5)
        self.measure("empty-disk", 5)
        self.expect()

    def test_longer(self):
        self.measure("rolling restart", 5)
        self.measure("empty-disk", 6)
        self.expect("long-pause")

    def test_as_long_as_a_failover(self):
        self.measure("rolling restart", 1)
        self.measure("empty-disk", 2)
        self.expect()

    def test_with_a_fault(self):
        self.measure("rolling restart", 1)
        self.add("nemesis", "kill", ["n1"], "invoke")
        self.measure("empty-disk", 6)
        self.expect()


if __name__ == "__main__":
    unittest.main()
