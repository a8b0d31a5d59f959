"""Numbers from a history, for the report and for people. They decide nothing; the checkers do."""
from collections import Counter

from checkers.service import SECOND, healthy_times


def percentile(numbers, p):
    """@numbers must be sorted. None if there are none."""
    return numbers[min(len(numbers) - 1, int(len(numbers) * p / 100))] if numbers else None


def faults(history):
    """[(begin, end, name, nodes, what it did)]"""
    found, last = [], history[-1].time if history else 0
    for op in history:
        if op.process != "nemesis" or op.f == "healthy":
            continue
        if op.type == "invoke":
            found.append([op.time, last, op.f, op.value, op.f])
        elif op.f == "end":
            found[-1][1] = op.time
        else:
            found[-1][4] = op.more.get("what", op.f)
    return [tuple(f) for f in found]


def latencies(facts):
    """{f: [(second of the run, seconds that it took)]} of operations that ended with :ok."""
    found = {}
    for op in facts.done:
        if op.type == "ok":
            begin = facts.begin[op.index].time
            found.setdefault(op.f, []).append((op.time / SECOND, (op.time - begin) / SECOND))
    return found


def rates(facts):
    """{type: Counter of operations by second}"""
    found = {"ok": Counter(), "info": Counter(), "fail": Counter()}
    for op in facts.done:
        if op.type in found:
            found[op.type][op.time // SECOND] += 1
    return found


def unread(facts):
    """[(second, how many acknowledged records nobody had polled then)]"""
    changes = Counter()
    for (key, value), op in facts.writer.items():
        if op.type == "ok":
            polled = facts.polled.get((key, value))
            changes[op.time // SECOND] += 1
            if polled is not None:
                changes[max(op.time, polled.time) // SECOND] -= 1
    total, series = 0, []
    for second in range(max(changes, default=-1) + 1):
        total += changes[second]
        series.append((second, total))
    return series


DEATHS = ("kill", "power", "stop", "pause", "restart", "eio", "flip")  # faults that take a node away, and its leaders


def waits(facts, probe, names=None):
    """Sorted seconds, one for each fault that left a majority connected: the longest that a write waited from then on, until
    the next fault. Times without a majority do not count. @probe: the writes of the probe, each of which goes to all
    partitions; else those of the other clients. @names: only these faults."""
    writes = [(facts.begin[op.index].time, op.time) for op in facts.done
              if op.f == "send" and op.more.get("probe", False) == probe]
    healthy, struck, found = healthy_times(facts.history), faults(facts.history), []
    for i, (begin, end, name, *_) in enumerate(struck):
        until = next((b for a, b in healthy if a <= begin and end <= b), None)
        if until is not None and (names is None or name in names):
            until = min([until] + [later[0] for later in struck[i + 1:]])
            found.append(max((min(b, until) - max(a, begin) for a, b in writes), default=0) / SECOND)
    return sorted(seconds for seconds in found if seconds > 0)
