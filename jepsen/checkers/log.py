"""What stands in the logs: nothing changes, nothing is there twice, nothing is missing, nothing is there that must not be."""
from .facts import found, sends


def inconsistent_offsets(facts):
    """Two values at one offset."""
    for key, log in facts.logs.items():
        for offset, values in log.values.items():
            if len(values) > 1:
                yield found("key %s, offset %s holds %s" % (key, offset, " and ".join(map(str, values))),
                            *(facts.polled.get((key, v)) or facts.writer.get((key, v)) for v in values), key=key)


def duplicate(facts):
    """One value at two offsets."""
    for key, log in facts.logs.items():
        for value, offsets in log.offsets.items():
            if len(offsets) > 1:
                yield found("key %s, value %s stands at offsets %s" % (key, value, ", ".join(map(str, offsets))),
                            facts.writer.get((key, value)), facts.polled.get((key, value)), key=key)


def lost_write(facts):
    """A value that was certainly written and that nobody polled, although a later one of its key was polled, or another
    one at its offset."""
    for key, log in facts.logs.items():
        # A value that is there twice counts at its first place here, and at its last one below: only what is surely
        # too late is lost.
        seen = [(log.position[offsets[0]], value) for value, offsets in log.offsets.items()
                if (key, value) in facts.polled]
        if not seen:
            continue
        last, witness = max(seen)
        for value, offsets in log.offsets.items():
            if (key, value) not in facts.polled and log.position[offsets[-1]] <= last and facts.must_stay(key, value):
                yield found("key %s, offset %s: value %s was written, and nobody polled it, but value %s further on" %
                            (key, offsets[-1], value, witness),
                            facts.writer[key, value], facts.polled[key, witness], key=key)


def unseen(facts):
    """An acknowledged value that nobody polled, not even at the end, when every partition is read from its start."""
    for (key, value), op in facts.writer.items():
        if op.type == "ok" and (key, value) not in facts.polled and facts.must_stay(key, value):
            yield found("key %s: value %s was acknowledged, and nobody ever polled it" % (key, value), op, key=key)


def vanished(facts):
    """A value that was polled once, and that the last reads (:final true) did not find any more."""
    last = [op for op in facts.done if op.more.get("final")]
    found_last = {(key, value) for op in last for key, records in facts.polls.get(op.index, {}).items() for _, value in records}
    for (key, value), reader in facts.polled.items() if last else ():
        if (key, value) not in found_last and facts.must_stay(key, value):
            yield found("key %s: value %s was polled, but is gone at the end" % (key, value), reader, last[-1], key=key)


def aborted_read(facts):
    """G1a: a polled value whose send certainly did not happen."""
    for (key, value), reader in facts.polled.items():
        writer = facts.writer.get((key, value))
        if writer is not None and writer.type == "fail":
            yield found("key %s: value %s was polled, although its send failed" % (key, value), writer, reader, key=key)


def unwritten(facts):
    """A polled value that no client ever sent."""
    for (key, value), reader in facts.polled.items():
        if (key, value) not in facts.writer:
            yield found("key %s: value %s was polled, and no client sent it" % (key, value), reader, key=key)


def precommitted_read(facts):
    """A transaction polls its own value. Consumers must not see it before the commit."""
    for op in facts.done:
        if op.index in facts.polls and op.f == "txn":
            read = {(key, value) for key, records in facts.polls[op.index].items() for _, value in records}
            own = [(key, value) for key, _, value in sends(op) if (key, value) in read]
            if own:
                yield found("a transaction polled its own value %s of key %s" % (own[0][1], own[0][0]), op, key=own[0][0])


def torn(facts):
    """A transaction that is there in part. The history must end with a read of every partition."""
    for op in facts.done:
        if op.f != "txn" or op.type == "fail":
            continue
        sent = [(key, value) for key, _, value in sends(op)]
        missing = [kv for kv in sent if kv not in facts.polled and facts.must_stay(*kv)]
        there = next((kv for kv in sent if kv in facts.polled), None)
        if missing and there:
            yield found("value %s of key %s is there, but not value %s of key %s of the same transaction" %
                        (there[1], there[0], missing[0][1], missing[0][0]), op, facts.polled[there], key=missing[0][0])


def bank(facts):
    """Transfers move amounts between keys (:amounts {value amount}), so that all records together sum up to 0."""
    amounts = {}
    for op in facts.done:
        amounts.update(op.more.get("amounts") or {})
    total = sum(amounts.get(value, 0) for _, value in facts.polled)
    if total:
        halves = [op for op in facts.done if op.more.get("amounts") and
                  sum(op.more["amounts"].get(v, 0) for k, _, v in sends(op) if (k, v) in facts.polled)]
        yield found("the sum of all accounts is %d, not 0" % total, *halves[:5])
