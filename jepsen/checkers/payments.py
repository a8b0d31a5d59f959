"""The checkers of the workloads "worker", "grow" and "heal". They read these operations, and the faults:

pay        a payment's number, :customer; acknowledged (:ok), refused (:fail) or unknown (:info). A customer's payments
           have rising numbers, and each is sent after the one before has ended.
charge     a line of the ledger: the handler was called for this payment
death      a worker has ended without confirming its acknowledgements; :since is when it was told to
receipts   the payments in the topic of the results, at the end
hold       what "cairn topic describe" says about held partitions, or nil
fill       the percentage of live data in the fullest log; 100 if a log refuses records
healed     how many replicas the dead node still has
old-data   [[partition, offset, size], ...] of the topic that fills the disks, before and after the healing
"""

import collections
import math

from .facts import found
from .service import SECOND

REPEATS_MAX = 64  # for one fault: the jobs that two workers may have begun without durable acknowledgements
RECOVERY = 10 * SECOND  # after a fault, until all connections work again
FILL_MAX_PERCENT = 92  # copy.max.fill.percent, and what producers add


class History:
    def __init__(self, ops: list) -> None:
        self.ops = ops
        self.events = collections.defaultdict(list)
        for op in ops:
            self.events[op.f].append(op)
        self.payments = {op.value: op for op in self.events["pay"]}
        self.acked = {number: op for number, op in self.payments.items() if op.type == "ok"}
        self.charged = {op.value: op for op in self.events["charge"]}
        self.receipts = collections.Counter(number for op in self.events["receipts"][-1:] for number in op.value)


def lost_payment(history: History):
    """An acknowledged payment was never charged."""
    for number, op in history.acked.items():
        if number not in history.charged:
            yield found(f"payment {number} was acknowledged, and never charged", op)


def false_charge(history: History):
    """A payment was charged that nobody sent, or that was refused."""
    for number, op in history.charged.items():
        payment = history.payments.get(number)
        if payment is None or payment.type == "fail":
            yield found(f"payment {number} was charged, but never written", payment, op)


def wrong_receipts(history: History):
    """A charged payment has no receipt or several, or one that was not charged has a receipt."""
    for number in sorted(history.charged.keys() | history.receipts.keys()):
        expected = int(number in history.charged)
        if history.receipts[number] != expected:
            text = f"payment {number} has {history.receipts[number]} receipts instead of {expected}"
            yield found(text, history.charged.get(number))


def charge_order(history: History):
    """A payment is charged, or charged again, after a later one of the same customer."""
    newest = {}
    for op in history.events["charge"]:
        if op.value in history.acked:
            customer = history.acked[op.value].more["customer"]
            before = newest.setdefault(customer, op)
            if op.value < before.value:
                yield found(f"customer {customer}: payment {op.value} is charged after {before.value}", before, op)
            else:
                newest[customer] = op


def disturbances(history: History) -> list[list]:
    """[begin, end] of all that may repeat jobs. An orderly stop of one node at a time may not, nor may a move."""
    times, fault = [], None
    for op in history.ops:
        if op.f == "death":
            times.append([op.more["since"], op.time])
        elif op.process == "nemesis" and op.type == "invoke":
            fault = [op.time, math.inf]
            if op.f not in ("restart", "member") and not (op.f == "stop" and len(op.value) == 1):
                times.append(fault)
        elif op.process == "nemesis" and op.f == "end":
            fault[1] = op.time + RECOVERY
    return times


def charged_again(history: History):
    """A payment is charged again without a fault or a worker's death in between, or one of them repeats too many."""
    times, repeats, last = disturbances(history), collections.Counter(), {}
    for op in history.events["charge"]:
        before = last.get(op.value)
        last[op.value] = op
        if before is None:
            continue
        causes = [i for i, (begin, end) in enumerate(times) if begin <= op.time and before.time <= end]
        cause = next((i for i in causes if repeats[i] < REPEATS_MAX), None)
        if cause is not None:
            repeats[cause] += 1
        elif causes:
            yield found(f"payment {op.value} is charged again, after {REPEATS_MAX} others for that fault", before, op)
        else:
            yield found(f"payment {op.value} is charged again, and no fault explains that", before, op)


def still_held(history: History):
    """New partitions stay held, although the faults have ended and the workers run."""
    for op in history.events["hold"][-1:]:
        if op.value is not None:
            yield found(f"the new partitions are still held: {op.value}", op)


def overfilled(history: History):
    """Self-healing leaves no room for producers."""
    fullest = max(history.events["fill"], key=lambda op: op.value, default=None)
    if fullest is not None and fullest.value > FILL_MAX_PERCENT:
        yield found(f"a log is {fullest.value} % full", fullest)


def not_healed(history: History):
    """The dead node keeps replicas, although a new node has room for them."""
    for op in history.events["healed"]:
        if op.value:
            yield found(f"the dead node still has {op.value} replicas", op)


def old_data_differs(history: History):
    """The records that filled the disks are not the same after the healing."""
    for before, after in zip(history.events["old-data"], history.events["old-data"][1:], strict=False):
        if sorted(before.value) != sorted(after.value):
            text = f"the {len(after.value)} records after the healing differ from the {len(before.value)} before it"
            yield found(text, before, after)


CHECKERS = {
    checker.__name__.replace("_", "-"): checker
    for checker in (
        lost_payment,
        false_charge,
        wrong_receipts,
        charge_order,
        charged_again,
        still_held,
        overfilled,
        not_healed,
        old_data_differs,
    )
}


def check(history: History) -> dict:
    return {name: list(checker(history)) for name, checker in CHECKERS.items()}
