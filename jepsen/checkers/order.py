"""The order in which one client polls and sends, compared with the log."""
from .facts import found, sends


def _polled_pairs(facts, within):
    """Yields (key, op before, record before, op, record) for neighbours in what one process polled of one key.
    @within: those of one operation, else those of two."""
    if within:
        for op in facts.done:
            moved = {key for event in op.more.get("rebalance_log") or () for key in event.get("keys", ())}
            for key, records in facts.polls.get(op.index, {}).items():
                if key not in moved:
                    for before, after in zip(records, records[1:]):
                        yield key, op, before, op, after
        return
    last = {}           # process -> {key: (op, its last record)}
    subscribed = set()  # their partitions move at any time
    for op in facts.done:
        mine = last.setdefault(op.process, {})
        if op.f == "subscribe":
            subscribed.add(op.process)
            mine.clear()
        elif op.f == "assign" and op.type in ("ok", "info"):
            subscribed.discard(op.process)
            last[op.process] = {key: mine[key] for key in op.value if key in mine}
        elif op.process not in subscribed:
            for key, records in facts.polls.get(op.index, {}).items():
                if key in mine:
                    yield (key, *mine[key], op, records[0])
                if op.type == "ok":
                    mine[key] = op, records[-1]


def _poll_order(within, skips, what):
    """A checker for polled neighbours that are too far apart (@skips), or not in order."""
    def check(facts):
        for key, op_before, before, op, after in _polled_pairs(facts, within):
            position, order = facts.logs[key].position, facts.logs[key].order
            step = position[after[0]] - position[before[0]]
            if skips and step > 1 and any(facts.deletable_at(key, order[i]) > op.time
                                          for i in range(position[before[0]] + 1, position[after[0]])):
                yield found("key %s: after offset %s came offset %s; %d records between them were skipped" %
                            (key, before[0], after[0], step - 1), op_before, op, key=key)
            elif not skips and step < 1:
                yield found("key %s: after offset %s came offset %s" % (key, before[0], after[0]), op_before, op, key=key)
    check.__doc__ = what
    return check


int_poll_skip = _poll_order(True, True, "One operation polls two records of a key, but not those between them.")
int_nonmonotonic_poll = _poll_order(True, False, "One operation polls the records of a key in another order, or twice.")
poll_skip = _poll_order(False, True, "A client's next poll of a key leaves out records.")
nonmonotonic_poll = _poll_order(False, False, "A client's next poll of a key goes back.")


def _send_order(within, what):
    """A checker for sends of one process to one key that stand in the log in another order."""
    def check(facts):
        last = {}  # (process, key) -> (op, value, offset)
        for op in facts.done:
            if op.type == "fail":
                continue
            for key, _, value in sends(op):
                offsets = facts.logs[key].offsets.get(value) if key in facts.logs else None
                if not offsets:
                    continue  # nobody knows where it stands
                before = last.get((op.process, key))
                if before and (before[0] is op) == within and offsets[0] <= before[2]:
                    yield found("key %s: value %s was sent after value %s, but stands at offset %s, before offset %s" %
                                (key, value, before[1], offsets[0], before[2]), before[0], op, key=key)
                last[op.process, key] = op, value, offsets[0]
    check.__doc__ = what
    return check


int_nonmonotonic_send = _send_order(True, "The sends of one operation to a key stand in the log in another order.")
nonmonotonic_send = _send_order(False, "A client's later send to a key stands before an earlier one.")
