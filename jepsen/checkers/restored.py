"""Judges a cluster that was restored from a backup, by the history of the original cluster."""

from dataclasses import dataclass

from .facts import found, sends


@dataclass
class Restored:
    """What a restored cluster has. The times are those of the history."""

    logs: dict  # key -> {offset: value}, as read_committed consumers get it
    offsets: dict  # (group, key) -> committed offset, or -1
    after: int  # the point was chosen after this time, ...
    before: int  # ... and before this one

    def __post_init__(self):
        self.records = {(key, value) for key, log in self.logs.items() for value in log.values()}

    def has(self, op):
        """For each record that the operation sent, whether it is there."""
        return [(key, value) in self.records for key, _, value in sends(op)]


def offsets_differ(facts, restored):
    """A record that the original did not have at this offset."""
    for key, log in restored.logs.items():
        for offset, value in log.items():
            if value not in facts.logs[key].values.get(offset, ()):
                yield found(f"key {key}: the original does not have {value} at offset {offset}")


def hole(facts, restored):
    """A record is missing before the end of its partition, and not because its transaction was still open."""
    for key, log in restored.logs.items():
        end = max(log, default=0)
        for offset, values in facts.logs[key].values.items():
            writer = facts.writer.get((key, values[0]))
            if offset < end and offset not in log and (writer is None or writer.f != "txn"):
                yield found(f"key {key}: offset {offset} is missing, but {end} is there", writer)


def torn(facts, restored):
    """A transaction is there in part."""
    for op in facts.done:
        if op.f == "txn" and len(set(restored.has(op))) > 1:
            yield found("only a part of a transaction is there", op)


def bank(facts, restored):
    """The sum of all accounts is not 0."""
    amounts = {value: amount for op in facts.done for value, amount in op.more.get("amounts", {}).items()}
    total = sum(amounts.get(value, 0) for log in restored.logs.values() for value in log.values())
    if total != 0:
        yield found(f"the accounts add up to {total}")


def wrong_time(facts, restored):
    """A write that was acknowledged before the point is missing, or one that began after it is there."""
    for op in facts.done:
        if op.type == "ok" and op.time < restored.after and not all(restored.has(op)):
            yield found("a write was acknowledged before the point, and is missing", op)
        if facts.begin[op.index].time > restored.before and any(restored.has(op)):
            yield found("a write began after the point, and is there", op)


def input_skipped(facts, restored):
    """A group's offset has passed a record, but the record or the output of its transaction is missing."""
    processed = {}
    for op in facts.done:
        if "group" in op.more and all(restored.has(op)):
            for key, records in facts.polls.get(op.index, {}).items():
                processed.setdefault((op.more["group"], key), set()).update(offset for offset, _ in records)
    for (group, key), end in restored.offsets.items():
        done = processed.get((group, key), set()) & restored.logs[key].keys()
        skipped = [offset for offset in facts.logs[key].values if offset < end and offset not in done]
        if skipped:
            yield found(f"group {group}, key {key}: it continues at {end}, and so skips offset {min(skipped)}")


def output_doubled(facts, restored):
    """The output of a transaction is there, but its group would get the input again."""
    for op in facts.done:
        if op.f != "txn" or not any(restored.has(op)):
            continue
        moved = {key for event in op.more.get("rebalance_log", ()) for key in event["keys"]}
        for key, records in facts.polls.get(op.index, {}).items():
            if key in op.more.get("offsets", {}) and key not in moved:
                group, last = op.more["group"], records[-1][0]
                if restored.offsets.get((group, key), -1) <= last:
                    yield found(f"group {group}, key {key}: it would process offset {last} again", op)


CHECKERS = {
    "offsets-differ": offsets_differ,
    "hole": hole,
    "torn": torn,
    "bank": bank,
    "wrong-time": wrong_time,
    "input-skipped": input_skipped,
    "output-doubled": output_doubled,
}


def check(facts, restored):
    """{name: anomalies}, of the checkers that found something."""
    verdict = {name: list(checker(facts, restored)) for name, checker in CHECKERS.items()}
    return {name: anomalies for name, anomalies in verdict.items() if anomalies}
