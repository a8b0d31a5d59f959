"""Says what the slowest records of a workload have waited for, from the events that slow_events.c has recorded.

A record counts for the disks if, for a third of its time or more, two nodes were in a slow sync: a quorum cannot hide
that. Otherwise it counts for the nodes if an event loop was in a slow turn for that long. What remains is the client's,
or a wait for a CPU core."""

import collections

UNITS = {
    "tail_disks": "of the slowest 1 %: two disks, %",
    "tail_nodes": "of the slowest 1 %: an event loop, %",
    "tail_other": "of the slowest 1 %: the client or the CPU, %",
}
SHARE_MIN = 1 / 3


def read_events(path):
    """{kind: [(pid, begin, end)]}. The file is emptied for the next workload."""
    events = collections.defaultdict(list)
    with open(path, "r+") as f:
        for kind, *numbers in map(str.split, f):
            events[kind].append(tuple(map(int, numbers)))
        f.truncate(0)
    return events


def periods(events, nodes_min):
    """The (begin, end) in which at least @nodes_min processes were in one of @events."""
    steps = sorted(step for pid, begin, end in events for step in ((begin, 1, pid), (end, -1, pid)))
    active = collections.Counter()
    found = []
    last = 0
    for at, change, pid in steps:
        if len(+active) >= nodes_min:
            found.append((last, at))
        active[pid] += change
        last = at
    return found


def covers(found, begin, end):
    overlap = sum(max(0, min(end, until) - max(begin, since)) for since, until in found)
    return overlap >= SHARE_MIN * (end - begin)


def attribute(slowest, events):
    """@slowest has the (begin, end) of records. Returns a percentage for each key of UNITS."""
    disks, loops = periods(events["sync"], 2), periods(events["turn"], 1)
    counts = dict.fromkeys(UNITS, 0)
    for begin, end in slowest:
        if covers(disks, begin, end):
            counts["tail_disks"] += 1
        elif covers(loops, begin, end):
            counts["tail_nodes"] += 1
        else:
            counts["tail_other"] += 1
    return {key: 100 * count / len(slowest) for key, count in counts.items()}
