"""Judges a standby after the loss of its source and a forced promotion. Each checker is a pure function of the source's
history and of what standby.py has collected."""

from collections import namedtuple
from dataclasses import dataclass, field

from .facts import found, sends

SECOND = 1e9
# A mirror counts an answer as new when it arrives, and reports no lag until the source has been silent for a while.
LAG_TOLERANCE_S = 15
SILENT_S = 1  # from this lag on, the source does not answer any more

# What `cairn mirror status` said of one partition. @asked and @answered are times of the history.
Sample = namedtuple("Sample", "asked answered key end source_end lag_s first_copy_done state reason")


@dataclass
class Outcome:
    """Records are {key: {offset: (value, timestamp)}}, and offsets are {group: {key: offset or -1}}."""

    lost_at: int = 0  # the time of the history at which the source was lost
    samples: list = field(default_factory=list)
    last_samples: list = field(default_factory=list)  # those after the loss, directly before the promotion
    missing: dict = field(default_factory=dict)  # as the promotion reported: key -> (first offset, count or None)
    aborted: dict = field(default_factory=dict)  # likewise: key -> the first offsets of aborted transactions
    ends: dict = field(default_factory=dict)  # where the copied records end
    records: dict = field(default_factory=dict)  # with uncommitted ones, before any producer wrote to the standby
    committed: dict = field(default_factory=dict)  # after they did
    offsets: dict = field(default_factory=dict)
    written: list = field(default_factory=list)  # to the standby: (key, offset, value)
    source_ends: dict = field(default_factory=dict)
    source_records: dict = field(default_factory=dict)
    source_committed: dict = field(default_factory=dict)
    source_offsets: dict = field(default_factory=dict)


def _below(records, end):
    return {offset: record for offset, record in records.items() if offset < end}


def differs(facts, o):
    """The standby has not exactly the source's records up to the reported end."""
    for key, end in o.ends.items():
        ours, theirs = o.records[key], _below(o.source_records[key], end)
        for offset in sorted(ours.keys() | theirs.keys()):
            if ours.get(offset) != theirs.get(offset):
                pair = ours.get(offset), theirs.get(offset)
                yield found("key %s, offset %s: the standby has %s, the source %s" % (key, offset, *pair), key=key)


def isolation(facts, o):
    """A copied record is committed on one side only, and no transaction that the promotion reported explains it."""
    for key, end in o.ends.items():
        ours, theirs = _below(o.committed[key], end), _below(o.source_committed[key], end)
        for offset in sorted(ours.keys() - theirs.keys()):
            yield found("key %s, offset %s: only the standby has committed it" % (key, offset), key=key)
        for offset in sorted(_below(theirs, min(o.aborted.get(key, [end]))).keys() - ours.keys()):
            yield found("key %s, offset %s: only the source has committed it" % (key, offset), key=key)


def report(facts, o):
    """The promotion reports another loss than there is, or a record is gone that the status counted as copied."""
    for key, (first, count) in o.missing.items():
        if first != o.ends[key] or first + (count or 0) > o.source_ends[key]:
            ends = o.ends[key], o.source_ends[key]
            text = "key %s: %s records from offset %s on are reported missing, but the ends are %s and %s"
            yield found(text % (key, count, first, *ends), key=key)
    for key, end in o.ends.items():
        if key not in o.missing and any(s.key == key and (s.lag_s or 0) > SILENT_S for s in o.last_samples):
            yield found("key %s lags, but the promotion does not report a loss from offset %s on" % (key, end), key=key)
    for s in o.samples:
        if s.end > o.ends.get(s.key, 0):
            yield found("key %s: the status had the end %s, the promotion %s" % (s.key, s.end, o.ends.get(s.key)))


def lag(facts, o):
    """The standby lacks an acknowledged record that is older than the lag which it reports."""
    acknowledged = {}
    for op in facts.done:
        for key, offset, _ in sends(op) if op.type == "ok" else ():
            if offset is not None:
                acknowledged.setdefault(key, []).append((offset, op))
    for s in o.samples:
        if s.first_copy_done and s.lag_s is not None:
            op = next((op for offset, op in acknowledged.get(s.key, ()) if offset >= s.end), None)
            age_s = (s.asked - op.time) / SECOND if op else 0
            if age_s > s.lag_s + LAG_TOLERANCE_S:
                text = "key %s: the lag is reported as %.1f s, but a record of %.1f s ago is missing"
                yield found(text % (s.key, s.lag_s, age_s), op, key=s.key)


def stopped(facts, o):
    """A partition stopped, although a Cairn source never truncates."""
    for key, reason in sorted({(s.key, s.reason) for s in o.samples if s.state == "stopped"}):
        yield found("key %s stopped: %s" % (key, reason), key=key)


def offset_ahead(facts, o):
    """A group would skip a record: one that it has not read at the source, or one that the standby gets later."""
    for group, offsets in o.offsets.items():
        for key, offset in offsets.items():
            theirs = o.source_offsets[group][key]
            if offset > o.ends[key] or any(theirs <= at < offset for at in o.source_committed[key]):
                text = "group %s, key %s: the offset is %s, the source's %s, and the copied records end at %s"
                yield found(text % (group, key, offset, theirs, o.ends[key]), key=key)


def output_lost(facts, o):
    """A group's offset has passed the input of a transaction, and the standby lacks its output."""
    following = {}  # since when; offsets do not wait for a partition's first copy
    for s in o.samples:
        if s.first_copy_done:
            following.setdefault(s.key, s.answered)
    for op in facts.done:
        if op.f != "txn" or op.type != "ok" or not op.more.get("offsets") or op.more.get("rebalance_log"):
            continue
        offsets = o.offsets[op.more["group"]]
        if any(records[0][0] < offsets.get(key, -1) for key, records in facts.polls.get(op.index, {}).items()):
            for key, offset, value in sends(op):
                if following.get(key, op.time) < facts.begin[op.index].time and offset not in o.committed[key]:
                    yield found("key %s: value %s is missing, but its input counts as read" % (key, value), op, key=key)


def write_lost(facts, o):
    """A record that the promoted standby acknowledged is not there exactly once, after the copied ones."""
    for key, offset, value in o.written:
        at = [at for at, (other, _) in o.committed[key].items() if other == value]
        if at != [offset] or offset < o.ends[key]:
            yield found("key %s: value %s got offset %s, and is at %s" % (key, value, offset, at), key=key)


CHECKERS = {
    "standby-differs": differs,
    "standby-isolation": isolation,
    "standby-report": report,
    "standby-lag": lag,
    "standby-stopped": stopped,
    "standby-offset-ahead": offset_ahead,
    "standby-output-lost": output_lost,
    "standby-write-lost": write_lost,
}


def check(facts, outcome):
    return {name: list(checker(facts, outcome)) for name, checker in CHECKERS.items()}


def numbers(facts, o):
    before = [op for op in facts.done if op.type == "ok" and op.time < o.lost_at]
    lost = sum(offset >= o.ends.get(key, 0) for op in before for key, offset, _ in sends(op) if offset is not None)
    return [
        ("records on the standby", sum(map(len, o.records.values()))),
        ("acknowledged records lost with the source", lost),
        ("records reported missing", sum(count or 0 for _, count in o.missing.values())),
        ("transactions aborted by the promotion", sum(map(len, o.aborted.values()))),
        ("group offsets on the standby", sum(offset >= 0 for each in o.offsets.values() for offset in each.values())),
        ("samples of the mirror's status", len(o.samples)),
    ]
