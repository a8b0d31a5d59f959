"""Scheduled records arrive once, never early, and not after an abort or a timely cancellation. The events are:

process   f        value
a client  timer    a number that no other event has; :topic, :key, :due (nil: a tombstone), :acked. It is :ok if
                   acknowledged and :fail if aborted. One client writes a key, and stops after an unknown outcome.
operator  arrived  [[number timestamp scheduled_for] ...] in the target of the schedule topic :topic. With :final,
                   nothing is pending any more. With :primary, a standby has them, and its primary has those.

Times are milliseconds since 1970.
"""

import collections


def check_key(writes: list, arrivals: dict, final: bool, clocks_are_right: bool):
    """Yields (text, op). @writes are in their order."""
    effective = [op for op in writes if op.type != "fail"]
    for op in writes:
        key, due, found = op.more["key"], op.more["due"], arrivals.get(op.value, [])
        later = [other for other in effective if other.index > op.index]
        if len(found) > 1:
            yield f"{key} arrived {len(found)} times", op
        if found and op.type == "fail":
            yield f"{key} arrived although its transaction was aborted", op
        for timestamp, scheduled_for in found:
            if scheduled_for != due or timestamp < due:
                yield f"{key} was due at {due}, but arrived at {timestamp} with scheduled_for={scheduled_for}", op
        if found and clocks_are_right and any(other.type == "ok" and other.more["acked"] < due for other in later):
            yield f"{key} arrived although it was cancelled or rescheduled in time", op
        if final and not found and not later and op.type == "ok" and due is not None:
            yield f"{key} did not arrive", op


def check(timers: list, snapshots: list, clocks_are_right: bool):
    """Yields (text, op). If most clocks are ahead, a cancellation may be too late by the cluster's time."""
    for snapshot in snapshots:
        topic, arrivals, keys = snapshot.more["topic"], collections.defaultdict(list), collections.defaultdict(list)
        for number, *times in snapshot.value:
            arrivals[number].append(times)
        for op in timers:
            if op.more["topic"] == topic:
                keys[op.more["key"]].append(op)
        known = {op.value for writes in keys.values() for op in writes if op.more["due"] is not None}
        if unknown := arrivals.keys() - known:
            yield f"{topic} delivered what nobody scheduled: {sorted(unknown)}", snapshot
        if "primary" in snapshot.more and any(row not in snapshot.more["primary"] for row in snapshot.value):
            yield f"the standby of {topic} has delivered records by itself", snapshot
        for writes in keys.values() if not unknown else ():
            for text, op in check_key(writes, arrivals, snapshot.more["final"], clocks_are_right):
                yield f"{topic}: {text}", op
