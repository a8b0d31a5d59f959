"""What a history says about the log of each key. All checkers start from this.

A key is one partition. Its log maps offsets to values. It is built from all polls, those of failed operations included,
because consumers may only ever get committed records; and from sends that certainly happened: those of :ok operations,
and those of :info operations if somebody polled one of their values ("proven"). Gaps between offsets are normal
(transaction markers stand there), so positions are counted without them.
"""
import math
from collections import defaultdict

from .cleanup import deletable_from

WRITES = ("send", "txn")
READS = ("poll", "txn")


def sends(op):
    """(key, offset or None, value) of each send, in order."""
    if op.f not in WRITES or not op.value:
        return
    for step in op.value:
        if step[0] == "send":
            pair = step[2]
            if isinstance(pair, (list, tuple)):
                yield step[1], pair[0], pair[1]
            else:
                yield step[1], None, pair


def polls(op):
    """{key: [(offset, value), ...]}, all polls of the operation joined."""
    found = {}
    if op.f in READS and op.value:
        for step in op.value:
            if step[0] == "poll" and len(step) > 1:
                for key, records in step[1].items():
                    if records:
                        found.setdefault(key, []).extend(records)
    return found


class Log:
    """The log of one key."""

    def __init__(self):
        self.values = {}   # offset -> [value, ...], more than one if clients were told different things
        self.offsets = {}  # value -> [offset, ...], more than one if it is there twice
        self.position = {}  # offset -> how many known records stand before it
        self.order = []     # the offsets, by position

    def add(self, offset, value):
        at = self.values.setdefault(offset, [])
        if value not in at:
            at.append(value)
            self.offsets.setdefault(value, []).append(offset)

    def finish(self):
        for offsets in self.offsets.values():
            offsets.sort()
        self.order = sorted(self.values)
        self.position = {offset: i for i, offset in enumerate(self.order)}


class Facts:
    def __init__(self, history):
        self.history = history
        self.done = []       # completions of clients, in order
        self.begin = {}      # index of a completion -> its :invoke
        self.polls = {}      # index of a completion -> polls(op), if there are any
        self.writer = {}     # (key, value) -> completion that sent it
        self.polled = {}     # (key, value) -> first completion that polled it
        self.logs = defaultdict(Log)
        self._pair()
        for op in self.done:
            for key, records in self.polls.get(op.index, {}).items():
                for offset, value in records:
                    self.polled.setdefault((key, value), op)
                    self.logs[key].add(offset, value)
        for op in self.done:
            proven = self.happened(op)
            for key, offset, value in sends(op):
                self.writer[key, value] = op
                if proven and offset is not None:
                    self.logs[key].add(offset, value)
        for log in self.logs.values():
            log.finish()
        self.cleanup = next((op.value for op in history if op.f == "cleanup"), {})
        self.deletable = deletable_from(self, self.cleanup) if self.cleanup else {}

    def deletable_at(self, key, offset):
        """The time from which retention or compaction may have deleted the record at this offset."""
        return self.deletable.get(key, {}).get(self.logs[key].values[offset][0], math.inf)

    def must_stay(self, key, value):
        """True if neither retention nor compaction may have deleted this value until the end of the history."""
        return self.deletable.get(key, {}).get(value, math.inf) > self.history[-1].time

    def _pair(self):
        """Finds the :invoke of each completion. An :invoke without a completion counts as :info at the end."""
        open_ops = {}
        for op in self.history:
            if not isinstance(op.process, int):
                continue
            if op.type == "invoke":
                open_ops[op.process] = op
                continue
            self.begin[op.index] = open_ops.pop(op.process, op)
            self.done.append(op)
        for op in open_ops.values():
            self.begin[op.index] = op
            self.done.append(op)
        for op in self.done:
            found = polls(op)
            if found:
                self.polls[op.index] = found

    def happened(self, op):
        """True if the sends of this operation certainly happened."""
        if op.type == "ok":
            return True
        return op.type != "fail" and any((key, value) in self.polled for key, _, value in sends(op))


def found(text, *ops, **more):
    """An anomaly: a sentence for people, and the operations that show it."""
    return {"text": text, "ops": [op.index for op in ops if op is not None], **more}
