"""The checkers of the workload "operations". Each is a pure function over a History, which has these events:

process   f          value
a client  start      its topics; :role
          send       a number that no other record has; :at [topic partition offset], :key, :sent (the time).
                     It is :ok if acknowledged and :fail if aborted. Otherwise, :at has only the topic.
          poll       that number; :at
          offsets    [[group topic partition offset] ...] from __consumer_offsets (:topic) and OffsetFetch (:fetched)
operator  topic      the id of a topic that has appeared; :name, :begin (the time), :origin (an id), :compacted
          deleted    an id
          partition  the number of an added partition; :name
          skip       an id; a command said that :group (nil: all) will not get the :offsets of :partition
          quiet      a limit in seconds: the operations and faults have ended
          assigned   {group [[topic partition] ...]} of the classic groups
          snapshot   {:offsets [[group id partition committed lost] ...], :topics [...]}; :final
          refusals   [[api code count] ...] of :node, since its start
          measured   "rolling restart", or an operation on disks, which has lasted since :begin
          check      the findings of "cairn cluster check"; :healthy
"""

import collections
import dataclasses
import math

from . import ledger, timers

SECOND = 10**9
STARTUP_S = 240
DELETION_SPREADS = 2 * SECOND  # a leader may acknowledge records until it learns that the topic is deleted
LOOP_PER_SECOND = 100  # a client that backs off waits 100 ms or more before a retry
LOOP_S = 3
FAILOVER = 2 * SECOND  # a rolling restart may take so long too (I5), also if the measured one did not
CONSUMERS = ("classic", "kip848", "share")
UNSUPERVISED = ("loader", "old-monitor", "new-monitor")


@dataclasses.dataclass
class Life:
    """A time in which a topic id had a name."""

    id: str
    name: str
    begin: int
    end: float = math.inf


class History:
    def __init__(self, ops: list) -> None:
        self.events = collections.defaultdict(list)
        for op in list(ops):
            self.events[op.f].append(op)
        self.acked = {}  # the first acknowledgement of each value
        for op in self.events["send"]:
            if op.type == "ok":
                self.acked.setdefault(op.value, op)
        self.lives = []
        for op in sorted(self.events["topic"] + self.events["deleted"], key=lambda op: op.index):
            for life in self.lives:
                if life.id == op.value and life.end == math.inf:
                    life.end = op.time
            if op.f == "topic":
                self.lives.append(Life(op.value, op.more["name"], op.more["begin"]))

    def last(self, f: str):
        return self.events[f][-1] if self.events[f] else None

    def written_to(self, send) -> set[str]:
        """The ids of the topics that may have got a record: more than one if its topic was being replaced."""
        name, sent = send.more["at"][0], send.more["sent"]
        return {
            life.id
            for life in self.lives
            if life.name == name and life.begin <= send.time and sent <= life.end + DELETION_SPREADS
        }


def anomaly(text: str, *ops) -> dict:
    return {"text": text, "ops": [op.index for op in ops]}


# ---- 1. every acknowledged record reaches every group ----


class Delivery:
    """What explains a missing record at the time of a snapshot."""

    def __init__(self, history: History, snapshot) -> None:
        self.history = history
        self.origin = {op.value: op.more["origin"] for op in history.events["topic"] if op.more["origin"] != op.value}
        self.compacted = {op.value for op in history.events["topic"] if op.more["compacted"]}
        self.committed = {(group, id, p): offset for group, id, p, offset, _ in snapshot.value["offsets"]}
        self.lost = collections.Counter()
        for op in history.events["snapshot"]:
            for group, id, p, _, lost in op.value["offsets"]:
                self.lost[group, id, p] = max(self.lost[group, id, p], lost)

    def lineage(self, id: str) -> list[str]:
        """A topic and those that it was restored from."""
        return [id] + self.lineage(self.origin[id]) if self.origin.get(id) else [id]

    def skipped(self, group: str, id: str, partition: int, offset: int) -> bool:
        return any(
            op.value in self.lineage(id)
            and op.more["group"] in (None, group)
            and op.more["partition"] == partition
            and op.more["offsets"][0] <= offset < op.more["offsets"][1]
            for op in self.history.events["skip"]
        )

    def records(self, topic: dict):
        """Yields (acknowledgement, partition, offset, is in the log) for what the groups of @topic are owed."""
        in_log = {value: (partition, offset) for partition, offset, value in topic["records"]}
        replaced = self.replaced(topic) if topic["id"] in self.compacted else set()
        for value, send in self.history.acked.items():
            if value in in_log:
                yield send, *in_log[value], True
            elif self.history.written_to(send) == {topic["id"]} and value not in replaced:
                yield send, *send.more["at"][1:], False

    def replaced(self, topic: dict) -> set[int]:
        """The values that compaction may remove, because a later record with their key was possibly committed."""
        newest, unknown = {}, {}
        sends = [op for op in self.history.events["send"] if topic["id"] in self.history.written_to(op)]
        for op in sends:
            if op.type == "ok":
                _, partition, offset = op.more["at"]
                newest[partition, op.more["key"]] = max(offset, newest.get((partition, op.more["key"]), 0))
            elif op.type == "info":
                unknown[op.more["key"]] = op.time
        return {
            op.value
            for op in sends
            if op.type == "ok"
            and (
                op.more["at"][2] < newest[op.more["at"][1], op.more["key"]]
                or op.more["sent"] < unknown.get(op.more["key"], 0)
            )
        }

    def missing(self, topic: dict, group: str, records: list, received: set, final: bool):
        """Before the final snapshot, a group is owed only the records below its committed offset."""
        removed = collections.defaultdict(list)
        for send, partition, offset, in_log in records:
            due = final or offset < self.committed.get((group, topic["id"], partition), 0)
            if (group, send.value) in received or not due or self.skipped(group, topic["id"], partition, offset):
                continue
            if in_log or topic["held"] or offset >= topic["starts"][partition]:
                yield send, partition, offset
            else:
                removed[partition].append((send, partition, offset))
        for partition, each in removed.items():
            if len(each) > sum(self.lost[group, id, partition] for id in self.lineage(topic["id"])):
                yield from each


def undelivered(history: History):
    """A group did not get an acknowledged record, and neither a command nor the LOST count said so."""
    snapshot = history.last("snapshot")
    if snapshot is None:
        return
    delivery = Delivery(history, snapshot)
    received = {(op.process, op.value) for op in history.events["poll"]}
    for topic in snapshot.value["topics"]:
        records = list(delivery.records(topic))
        for group in topic["groups"]:
            missing = list(delivery.missing(topic, group, records, received, snapshot.more["final"]))
            if missing:
                send, partition, offset = min(missing, key=lambda each: each[1:])
                where = f"offset {offset} of {topic['name']}/{partition}"
                yield anomaly(f"group {group} did not get {len(missing)} records, the first at {where}", send, snapshot)


# ---- 2. every client makes progress ----


def is_unknown_to(history: History, start, assigned, topic: str, partition: int) -> bool:
    """A classic consumer looks for new topics and partitions only every five minutes, with Kafka too."""
    if start.more["role"] != "classic" or [topic, partition] in assigned.value[start.process]:
        return False
    added = [op for op in history.events["partition"] if op.value == partition]
    return any(op.more["name"] == topic and op.time > start.time for op in history.events["topic"] + added)


def no_progress(history: History):
    """Within the limit after the last operation, a producer has not written to one of its topics, or a consumer has not
    got a new record from one of its partitions. The operator has restarted those that a command named."""
    assigned = history.last("assigned")
    if assigned is None:
        return
    quiet = [op for op in history.events["quiet"] if op.index < assigned.index][-1]
    deadline = quiet.time + quiet.value * SECOND
    sends = [op for op in history.acked.values() if op.more["sent"] >= quiet.time and op.time <= deadline]
    new = {op.value for op in sends}
    written = {(op.process, op.more["at"][0]) for op in sends}
    partitions = sorted({tuple(op.more["at"][:2]) for op in sends if op.index < assigned.index})
    read = {
        (op.process, *op.more["at"][:2]) for op in history.events["poll"] if op.value in new and op.time <= deadline
    }
    starts = {op.process: op for op in history.events["start"] if op.index < assigned.index}
    for name, start in starts.items():
        if name in UNSUPERVISED:
            continue
        if start.more["role"] in CONSUMERS:
            stuck = [
                f"{topic}/{p}"
                for topic, p in partitions
                if topic in start.value
                and (name, topic, p) not in read
                and not is_unknown_to(history, start, assigned, topic, p)
            ]
        else:
            stuck = [topic for topic in start.value if (name, topic) not in written]
        if stuck:
            errors = [op.value for op in history.events["error"] if op.process == name and op.time > start.time]
            cause = f"; its last error: {errors[-1]}" if errors else ""
            yield anomaly(f"{name} made no progress in {', '.join(stuck)} for {quiet.value} s{cause}", quiet)


# ---- 3. no client repeats a refused request in a tight loop ----


def refusal_rates(history: History) -> dict:
    """The highest rate that lasted LOOP_S, and its samples, for each (node, API, error)."""
    samples, highest = collections.defaultdict(list), {}
    for op in history.events["refusals"]:
        earlier = samples[op.more["node"]]
        before = next((other for other in reversed(earlier) if op.time - other.time >= LOOP_S * SECOND), None)
        earlier.append(op)
        if before is None:
            continue
        counts = {(api, code): count for api, code, count in before.value}
        for api, code, count in op.value:
            rate = (count - counts.get((api, code), 0)) * SECOND / (op.time - before.time)
            key = (op.more["node"], api, code)
            if rate > highest.get(key, (0,))[0]:
                highest[key] = (rate, before, op)
    return highest


def tight_loop(history: History):
    """A node answers one kind of request with the same error faster than clients that back off can send it."""
    for (node, api, code), (rate, *ops) in refusal_rates(history).items():
        if rate > LOOP_PER_SECOND:
            yield anomaly(f"node {node} answered {rate:.0f} {api} requests a second with {code}", *ops)


# ---- 4. the fixes of the findings work ----


def unhealthy(history: History):
    """The cluster is not healthy after the fix of each finding was run, or a fix is not a valid command."""
    for fix in history.events["fix"]:
        if fix.more["status"] == 2:
            yield anomaly(f'the fix "{fix.value}" of {fix.more["code"]} is rejected: {fix.more["stderr"]}', fix)
    check = history.last("check")
    if check is not None and not check.more["healthy"]:
        left = [f'{f["code"]} stays after "{f["fix"]}": {f["text"]}' for f in check.value if f["severity"] != "note"]
        for text in left or ["cairn cluster check fails"]:
            yield anomaly(text, check)


# ---- 5. __consumer_offsets agrees with OffsetFetch ----


def agrees(known: int | None, before: int | None, after: int | None) -> bool:
    """Groups keep committing, so a monitor's offset may lie between two responses to OffsetFetch."""
    return known == after or (None not in (known, before, after) and before <= known <= after)


def offsets_topic(history: History):
    """An offset in __consumer_offsets never agreed with OffsetFetch during the last quiet period."""
    quiet = history.last("quiet")
    for monitor in sorted({op.process for op in history.events["start"] if op.more["role"] == "monitor"}):
        samples = [op for op in history.events["offsets"] if op.process == monitor and op.index > quiet.index]
        if not samples:
            yield anomaly(f"{monitor} cannot fetch the offsets", quiet)
            continue
        known = [{tuple(row[:3]): row[3] for row in op.value["topic"]} for op in samples]
        fetched = [{tuple(row[:3]): row[3] for row in op.value["fetched"]} for op in samples]
        for key in sorted(known[-1].keys() | fetched[-1].keys()):
            views = zip(known, [{}, *fetched[:-1]], fetched, strict=True)
            if not any(agrees(*(offsets.get(key) for offsets in view)) for view in views):
                group, topic, partition = key
                text = f"{monitor} has {known[-1].get(key)} for group {group} in {topic}/{partition}"
                yield anomaly(f"{text}, but OffsetFetch returns {fetched[-1].get(key)}", samples[-1])


# ---- 6. a mirror carries everything ----


def mirror_differs(history: History):
    """See ledger.py."""
    ops = [op for f in ("ledger", "trimmed", "copy", "saved") for op in history.events[f]]
    for text, op in ledger.check(sorted(ops, key=lambda op: op.index)):
        yield anomaly(text, op)


# ---- 7. scheduled records arrive once and on time ----


def misdelivered(history: History):
    """See timers.py."""
    clocks_are_right = not history.events["clock"]
    for text, op in timers.check(history.events["timer"], history.events["arrived"], clocks_are_right):
        yield anomaly(text, op)


# ---- 8. work on disks pauses producers no longer than a rolling restart ----


def pauses(history: History) -> list:
    """The longest send during each measured time. Faults cause pauses of their own, so a run with any has none."""
    if any(op.process == "nemesis" and op.type == "invoke" for ops in history.events.values() for op in ops):
        return []
    sends = [op for op in history.events["send"] if op.process not in UNSUPERVISED]
    found = []
    for op in history.events["measured"]:
        during = [s for s in sends if s.time >= op.more["begin"] and s.more["sent"] < op.time]
        found.append((max((s.time - s.more["sent"] for s in during), default=0), op))
    return found


def long_pause(history: History):
    """A producer waited longer during an operation on disks than during the rolling restart before it."""
    found = pauses(history)
    restart = max((pause for pause, op in found if op.value == "rolling restart"), default=0)
    for pause, op in found:
        if pause > max(restart, FAILOVER):
            text = f"a producer waited {pause / SECOND:.1f} s during {op.value}"
            yield anomaly(f"{text}, and {restart / SECOND:.1f} s during a rolling restart", op)


CHECKERS = {
    "undelivered": undelivered,
    "no-progress": no_progress,
    "tight-loop": tight_loop,
    "unhealthy": unhealthy,
    "offsets-topic": offsets_topic,
    "mirror-differs": mirror_differs,
    "misdelivered": misdelivered,
    "long-pause": long_pause,
}


def check(history: History) -> dict:
    return {name: list(checker(history)) for name, checker in CHECKERS.items()}


def numbers(history: History) -> dict:
    rates = {key: rate for key, (rate, *_) in refusal_rates(history).items()}
    worst = max(rates, key=rates.get, default=None)
    return {
        "operations": sum(op.type == "ok" for op in history.events["operation"]),
        "faults": sum(op.process == "nemesis" and op.type == "invoke" for ops in history.events.values() for op in ops),
        "records acknowledged": len(history.acked),
        "records delivered": len(history.events["poll"]),
        "copies compared": len(history.events["copy"]),
        "scheduled records arrived": sum(len(op.value) for op in history.events["arrived"] if op.more["final"]),
        "longest pauses": ", ".join(f"{op.value} {pause / SECOND:.1f} s" for pause, op in pauses(history)) or "none",
        "fixes run": ", ".join(sorted({op.more["code"] for op in history.events["fix"]})) or "none",
        "highest rate of refusals": f"{rates[worst]:.0f}/s ({worst[1]}, {worst[2]})" if worst else "none",
    }
