"""Judges a history of the workloads "sick" and "reach": one running node at a time has a lasting fault (I5, I17)."""

import itertools
import re
from collections.abc import Iterator

from history import Op

from .facts import found

SECOND = 1_000_000_000
NAMING_S = 30
NO_ANSWER = 3  # the exit status of cairn
CODES = ("link_slow", "disk_hangs", "disk_slow", "metadata_behind", "node_flapping", "listener_unreachable")
FOR_STOPPED_NODES = re.compile(r"\bstart |decommission|node replace|partition recover")


def faults(history: list[Op]) -> list[tuple[Op, Op]]:
    """The operations that begin and end each fault."""
    ops = [op for op in history if op.process == "nemesis" and op.f == "sick"]
    return list(zip(ops[::2], ops[1::2], strict=False))


def longest_waits(history: list[Op], begin: Op, end: Op) -> dict[tuple[str, int], float]:
    """For each producer and partition, the most seconds without an acknowledgement while the fault lasted."""
    times: dict[tuple[str, int], list[int]] = {}
    for op in history:
        if op.f == "acked":
            during = times.setdefault((op.process, op.more["partition"]), [])
            during += [op.time] if begin.time < op.time < end.time else []
    return {
        key: max(b - a for a, b in itertools.pairwise([begin.time, *during, end.time])) / SECOND
        for key, during in times.items()
    }


def partition_unavailable(history: list[Op]) -> Iterator[dict]:
    """A producer gets no acknowledgement from a partition for longer than the fault allows."""
    for begin, end in faults(history):
        for (producer, partition), seconds in longest_waits(history, begin, end).items():
            if seconds > begin.more["limit_s"]:
                yield found(f"{begin.value}: {producer} has waited {seconds:.0f} s for partition {partition}", begin)


def suspect(text: str) -> int:
    named = re.search(r"node (\d+)", text, re.I)
    return int(named[1]) if named else 0


def checks(history: list[Op], begin: Op, end: Op) -> list[Op]:
    return [op for op in history if op.f == "check" and begin.time < op.time < end.time]


def unnamed(history: list[Op]) -> Iterator[dict]:
    """From 30 s after a fault began, the health check does not name its node with a finding that fits."""
    for begin, end in faults(history):
        codes, node = begin.more["codes"], begin.more["node"]
        late = [op for op in checks(history, begin, end) if op.more["asked"] > begin.time + NAMING_S * SECOND]
        named = [any(code in codes and suspect(text) == node for code, text in op.value) for op in late]
        if codes and not (named and all(named)):
            yield found(f"{begin.value}: {sum(named)} of {len(named)} checks name node {node}", begin)


def blamed_wrongly(history: list[Op]) -> Iterator[dict]:
    """During a fault, a finding about links, disks or metadata names another node first."""
    for begin, end in faults(history):
        for op in checks(history, begin, end):
            for code, text in op.value:
                if code in CODES and suspect(text) != begin.more["node"]:
                    yield found(f"{begin.value} of node {begin.more['node']}: {text}", begin, op)


def wrong_advice(history: list[Op]) -> Iterator[dict]:
    """While all nodes run, the health check advises to start, replace or remove one."""
    for op in history:
        if op.f == "advice":
            yield from (found(fix, op) for fix in op.value if FOR_STOPPED_NODES.search(fix))


def wrong_drain(history: list[Op]) -> Iterator[dict]:
    """A drain fails without need or leaves traces, or its dry run depends on the node that is asked."""
    for op in history:
        if op.f != "drain":
            continue
        if len(set(op.more["dry_runs"]) - {NO_ANSWER}) > 1:
            yield found(f"the dry runs for node {op.value} exit with {op.more['dry_runs']}", op)
        if op.type == "fail" and op.more["must_succeed"]:
            yield found(f"the drain of node {op.value} fails, although the cluster can spare it", op)
        elif op.type == "fail" and (op.more["drained"] or op.more["moved"]):
            yield found(f"the drain of node {op.value} fails, but has moved leaderships or left it drained", op)


def lost_write(history: list[Op]) -> Iterator[dict]:
    """The consumer has not read an acknowledged record at its offset."""
    read = {(*op.more["at"][1:], op.value) for op in history if op.f == "poll"}
    for op in history:
        if op.f == "acked" and (op.more["partition"], op.more["offset"], op.value) not in read:
            yield found(
                f"value {op.value} is not at offset {op.more['offset']} of partition {op.more['partition']}", op
            )


CHECKERS = {
    "partition-unavailable": partition_unavailable,
    "unnamed": unnamed,
    "blamed-wrongly": blamed_wrongly,
    "wrong-advice": wrong_advice,
    "wrong-drain": wrong_drain,
    "lost-write": lost_write,
}


def check(history: list[Op]) -> dict[str, list[dict]]:
    return {name: list(checker(history)) for name, checker in CHECKERS.items()}
