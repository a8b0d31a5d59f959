"""Checkers for topics whose records are deleted while they are read. cleanup.py says which deletions are allowed."""

import bisect
import itertools

from .facts import found


def jumps(facts):
    """Yields (operation, key, offset before, offset) wherever a client that chooses its partitions has polled a record,
    but not the known one before it. The offset before is None if the client began at the start of the partition."""
    last, subscribed = {}, set()
    for op in facts.done if facts.cleanup else ():
        mine = last.setdefault(op.process, {})
        if op.f == "subscribe":
            subscribed.add(op.process)
        elif op.f == "assign":
            last[op.process] = {key: mine[key] for key in op.value if key in mine}
        elif op.process not in subscribed:
            for key, records in facts.polls.get(op.index, {}).items():
                position, before = facts.logs[key].position, mine.get(key)
                for offset, _ in records:
                    if position[offset] > position.get(before, -1) + 1:
                        yield op, key, before, offset
                    before = offset
                if op.type == "ok":
                    mine[key] = before


def deleted_early(facts):
    """A client reads a partition from its start, and does not get a record that the topic must still have."""
    latest = {}  # key -> for each position, from when on all records up to it may be gone
    for op, key, before, offset in jumps(facts):
        log = facts.logs[key]
        if key not in latest:
            latest[key] = list(itertools.accumulate((facts.deletable_at(key, at) for at in log.order), max))
        if before is None and latest[key][log.position[offset] - 1] > op.time:
            missing = log.order[bisect.bisect_right(latest[key], op.time)]
            yield found(f"key {key}: it begins at offset {offset}, but must still have offset {missing}", op, key=key)


def undeleted(facts):
    """A client polls a record, although retention had taken the log start past it before that client began."""
    starts, began = {}, {}  # key -> [(time, log start, operation)], both rising
    for op, key, _, offset in jumps(facts) if "keys" not in facts.cleanup else ():
        log, known = facts.logs[key], starts.setdefault(key, [])
        start = log.order[log.position[offset] - 1] + 1
        if not known or start > known[-1][1]:
            known.append((op.time, start, op))
    for op in facts.done:
        since = began.setdefault(op.process, facts.begin[op.index].time)
        for key, records in facts.polls.get(op.index, {}).items():
            earlier = bisect.bisect_left(starts.get(key, []), (since,))
            if earlier and records[0][0] < starts[key][earlier - 1][1]:
                _, start, witness = starts[key][earlier - 1]
                text = f"key {key}: offset {records[0][0]} is there, after all below {start} were gone"
                yield found(text, witness, op, key=key)


def overtaken(facts) -> int:
    """How often records were deleted ahead of a client that was reading. A run without that proves little."""
    return sum(before is not None and not op.more.get("final") for op, _, before, _ in jumps(facts))
