"""From when on the cluster may have deleted a record, by retention or compaction.

The history names the policy of all its topics in an operation with :f :cleanup. Without one, nothing may be deleted.

    {:records N}  retention by size keeps at least the last N offsets
    {:ms N}       retention by time keeps a record for this long, unless a clock is wrong
    {:keys N}     compaction; record_key() gives each value its key

Only what the clients did excuses a deletion. The cluster's own log start does not.
"""

import bisect
import collections
import math

UNIQUE_EVERY = 4  # these values have keys of their own, so compaction must keep them
MILLISECOND = 1000000


def record_key(value: int, keys: int) -> int:
    return keys + value if value % UNIQUE_EVERY == 0 else value // UNIQUE_EVERY % keys


def by_size(sent: list, records: int) -> dict:
    """A partition ends below the offset of every send that has not begun yet."""
    placed = sorted((offset, begin) for offset, _, begin in sent if offset is not None)
    latest_begin, last = [], -math.inf
    for _, begin in placed:
        last = max(last, begin)
        latest_begin.append(last)
    times = {}
    for offset, value, _ in sent:
        if offset is not None and placed[-1][0] >= offset + records:
            times[value] = latest_begin[bisect.bisect_left(placed, (offset + records + 1,)) - 1]
    return times


def by_time(sent: list, ms: int, wrong_clocks: list) -> dict:
    """A wrong clock may give a record an old timestamp, or take it for older than it is."""
    ends = [end for _, end in wrong_clocks]
    times = {}
    for _, value, begin in sent:
        fault = bisect.bisect_left(ends, begin)
        times[value] = min(begin + ms * MILLISECOND, wrong_clocks[fault][0] if fault < len(ends) else math.inf)
    return times


def by_key(sent: list, keys: int) -> dict:
    """A later record with the same key must be known. The first to replace it may have had an unknown outcome."""
    unplaced = collections.defaultdict(lambda: math.inf)
    for offset, value, begin in sent:
        if offset is None:
            unplaced[record_key(value, keys)] = min(begin, unplaced[record_key(value, keys)])
    times, replaced = {}, {}
    for _, value, begin in sorted((each for each in sent if each[0] is not None), reverse=True):
        key = record_key(value, keys)
        if key in replaced:
            times[value] = replaced[key]
        replaced[key] = min(begin, replaced.get(key, unplaced[key]))
    return times


def wrong_clocks(history: list) -> list:
    """[(begin, end)] of the faults of wall clocks."""
    times = []
    for op in history:
        if op.process == "nemesis" and op.f == "clock" and op.type == "invoke":
            times.append((op.time, math.inf))
        elif op.process == "nemesis" and op.f == "end" and op.value == "clock":
            times[-1] = (times[-1][0], op.time)
    return times


def deletable_from(facts, policy: dict) -> dict:
    """{key: {value: time}}. A value that is not there must stay."""
    sent = collections.defaultdict(list)  # key -> [(offset or None, value, when its send began)]
    for (key, value), op in facts.writer.items():
        if op.type != "fail":
            offset = facts.logs[key].offsets.get(value, [None])[0] if key in facts.logs else None
            sent[key].append((offset, value, facts.begin[op.index].time))
    if "records" in policy:
        return {key: by_size(each, policy["records"]) for key, each in sent.items()}
    if "ms" in policy:
        faults = wrong_clocks(facts.history)
        return {key: by_time(each, policy["ms"], faults) for key, each in sent.items()}
    return {key: by_key(each, policy["keys"]) for key, each in sent.items()}
