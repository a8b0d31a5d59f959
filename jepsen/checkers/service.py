"""What a client may rely on besides the records: end offsets, committed offsets, and that writes succeed."""
from bisect import bisect_left

from .facts import found, sends

SECOND = 1000000000
GAP_MAX = 2 * SECOND


class Highest:
    """The highest number that was known at each time."""

    def __init__(self):
        self.times, self.best = [], []

    def add(self, time, number, op):
        """Times must not fall from call to call."""
        if not self.best or number > self.best[-1][0]:
            self.times.append(time)
            self.best.append((number, op))

    def before(self, time):
        """(number, operation) known before @time, or None."""
        i = bisect_left(self.times, time)
        return self.best[i - 1] if i else None


def _acknowledged(facts):
    """{key: Highest}"""
    acknowledged = {}
    for op in facts.done:
        if op.type == "ok":
            for key, offset, _ in sends(op):
                if offset is not None:
                    acknowledged.setdefault(key, Highest()).add(op.time, offset, op)
    return acknowledged


def send_back(facts):
    """After an acknowledgement at offset n, another client begins a send, which gets an offset below n."""
    acknowledged = _acknowledged(facts)
    for op in facts.done:
        for key, offset, _ in sends(op) if op.type == "ok" else ():
            known = offset is not None and acknowledged[key].before(facts.begin[op.index].time)
            if known and offset < known[0] and known[1].process != op.process:
                yield found("key %s: a send got offset %s, after offset %s was acknowledged" % (key, offset, known[0]),
                            known[1], op, key=key)


def stale_end(facts):
    """After an acknowledgement at offset n, a client is told an end offset at or below n."""
    acknowledged = _acknowledged(facts)
    for op in facts.done:
        if op.f == "end-offsets" and op.type == "ok":
            for key, end in op.value.items():
                known = key in acknowledged and acknowledged[key].before(facts.begin[op.index].time)
                if known and end <= known[0]:
                    yield found("key %s: the end offset is %s, after offset %s was acknowledged" % (key, end, known[0]),
                                known[1], op, key=key)


def _committed(facts):
    """Yields (group, key, offset, op) for all offsets that were certainly committed, also those that a transaction
    committed (:offsets {key offset})."""
    for op in facts.done:
        if op.type == "ok" and op.f in ("commit", "committed", "txn"):
            for key, offset in (op.more.get("offsets", {}) if op.f == "txn" else op.value).items():
                yield op.more.get("group"), key, offset, op


def _same_place(facts, key, low, high):
    """Both offsets lie in one gap between two records. Some clients commit the offset before a marker, some the one after it."""
    offsets = facts.logs[key].values if key in facts.logs else ()
    return low - 1 in offsets and high <= min((offset for offset in offsets if offset >= low), default=low + 1)


def offset_back(facts):
    """A committed offset that falls. Offset -1 means that the group has none."""
    highest = {}
    for group, key, offset, op in _committed(facts):
        known = highest.setdefault((group, key), Highest())
        before = known.before(facts.begin[op.index].time)
        if before and offset < before[0] and not _same_place(facts, key, offset, before[0]):
            yield found("group %s, key %s: offset %s is committed after offset %s" % (group, key, offset, before[0]),
                        before[1], op, key=key)
        known.add(op.time, offset, op)


def offset_ahead(facts):
    """A group's offset has passed a record, although nobody has tried to commit that, except in aborted transactions."""
    tried, positions = {}, {}
    for op in sorted(facts.done, key=lambda op: facts.begin[op.index].time):
        offsets = list(op.value.items()) if op.f == "commit" else []
        if op.type != "fail":
            own = positions.setdefault(op.process, {})
            own.update({key: records[-1][0] + 1 for key, records in facts.polls.get(op.index, {}).items()})
            if op.f == "txn":  # libcairn commits its own positions
                offsets = [*op.more.get("offsets", {}).items(), *own.items()]
        for key, offset in offsets:
            tried.setdefault((op.more.get("group"), key), Highest()).add(facts.begin[op.index].time, offset, op)
    for op in facts.done:
        for key, offset in op.value.items() if op.f == "committed" and op.type == "ok" else ():
            most, witness = tried.get((op.more.get("group"), key), Highest()).before(op.time) or (0, None)
            if offset > most and key in facts.logs and any(most <= at < offset and facts.deletable_at(key, at) > op.time
                                                           for at in facts.logs[key].values):
                yield found("group %s, key %s: offset %s is committed, but nobody has tried more than %s" %
                            (op.more.get("group"), key, offset, most), witness, op, key=key)


def group_skip(facts):
    """A record below the committed offset that no member of the group polled, except in transactions that were aborted."""
    committed, seen = {}, {}
    for group, key, offset, op in _committed(facts):
        if offset > committed.get((group, key), (0, None))[0]:
            committed[group, key] = offset, op
    for op in facts.done:
        if "group" in op.more and op.type != "fail":
            for key, records in facts.polls.get(op.index, {}).items():
                seen.setdefault((op.more["group"], key), set()).update(offset for offset, _ in records)
    for (group, key), (end, op) in committed.items():
        polled = seen.get((group, key), ())
        for offset in facts.logs[key].values if key in facts.logs else ():
            if offset < end and offset not in polled and facts.deletable_at(key, offset) > op.time:
                yield found("group %s, key %s: offset %s was never polled by a member, but offset %s is committed" %
                            (group, key, offset, end), op, key=key)


def group_twice(facts):
    """Two transactions of a group were committed, and both polled the same record and committed its offset."""
    polled = {}
    for op in facts.done:
        if op.f == "txn" and op.type == "ok" and op.more.get("offsets"):
            moved = {key for event in op.more.get("rebalance_log") or () for key in event.get("keys", ())}
            for key, records in facts.polls.get(op.index, {}).items():
                for offset in {offset for offset, _ in records} if key in op.more["offsets"] and key not in moved else ():
                    before = polled.setdefault((op.more.get("group"), key, offset), op)
                    if before is not op:
                        yield found("group %s, key %s: two transactions polled offset %s, and both were committed" %
                                    (op.more.get("group"), key, offset), before, op, key=key)


def healthy_times(history):
    """[(begin, end)] in which a majority was up and connected, as :nemesis operations :healthy say."""
    times, since, last = [], None, 0
    for op in history:
        last = op.time
        if op.process == "nemesis" and op.f == "healthy":
            if op.value and since is None:
                since = op.time
            elif not op.value and since is not None:
                times.append((since, op.time))
                since = None
    if since is not None:
        times.append((since, last))
    return times


def unavailable(facts):
    """A majority is connected, and no write succeeds for 2 s."""
    good = sorted(op.time for op in facts.done if op.type == "ok" and any(True for _ in sends(op)))
    for begin, end in healthy_times(facts.history):
        points = [begin, *good[bisect_left(good, begin):bisect_left(good, end)], end]
        for a, b in zip(points, points[1:]):
            if b - a > GAP_MAX:
                yield found("no write succeeded for %.1f s from second %.1f on, although a majority was connected" %
                            ((b - a) / SECOND, a / SECOND))
