"""Writes payments in transactions, and aborts every fifth. The proof relies on its journal, which has one line for
each transaction, with the payments and the outcome. Version 2 of the schema adds the field "method"."""

import argparse
import itertools
import json
import os
import random
import signal
import threading
import time
from collections.abc import Callable
from typing import Any

from confluent_kafka import KafkaException, Producer  # type: ignore

TOPIC = "payments.charged"
DAY_MS = 86_400_000
TIMEOUT_S = 60
FIELDS: list[dict[str, Any]] = [
    {"field": "id", "type": "string"},
    {"field": "customer", "type": "string"},
    {"field": "cents", "type": "int64"},
    {"field": "charged_at", "type": "int64", "name": "org.apache.kafka.connect.data.Timestamp"},
]
METHOD = {"field": "method", "type": "string", "optional": True}  # optional, because the older rows have none


def invent(dice: random.Random, name: str, version: int) -> dict[str, Any]:
    payment = {
        "id": name,
        "customer": f"c{dice.randrange(100)}",
        "cents": dice.randrange(100, 20_000),
        "charged_at": int(time.time() * 1000) - dice.randrange(3) * DAY_MS,
    }
    return payment | {"method": dice.choice(["card", "transfer"])} if version == 2 else payment


def send(producer: Any, payments: list[dict[str, Any]], version: int) -> dict[int, int]:
    """Returns the offset after the last of these payments in each partition."""
    schema = {"type": "struct", "name": "Payment", "fields": [*FIELDS, METHOD] if version == 2 else FIELDS}
    ends: dict[int, int] = {}

    def delivered(error: Any, record: Any) -> None:
        if error is None and record.offset() is not None:
            ends[record.partition()] = record.offset() + 1

    for payment in payments:
        value = json.dumps({"schema": schema, "payload": payment})
        producer.produce(TOPIC, value, payment["customer"], on_delivery=delivered)
    producer.flush()  # an abort would otherwise drop the records before they reach the log
    return ends


def retry(call: Callable[[int], None]) -> None:
    """After a retriable error the outcome is unknown. Only repeating the call can tell it."""
    while True:
        try:
            return call(TIMEOUT_S)
        except KafkaException as exception:
            if not exception.args[0].retriable():
                raise


def finish(producer: Any, commit: bool) -> bool:
    """Returns whether the transaction is committed."""
    if commit:
        try:
            retry(producer.commit_transaction)
            return True
        except KafkaException as exception:
            if not exception.args[0].txn_requires_abort():
                raise
    retry(producer.abort_transaction)
    return False


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--version", type=int, choices=[1, 2], required=True)
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--journal", type=argparse.FileType("a", bufsize=1), required=True)
    arguments = parser.parse_args()
    dice, stop = random.Random(arguments.seed), threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stop.set())
    producer = Producer({"bootstrap.servers": os.environ["CAIRN_KAFKA"], "transactional.id": "payments"})
    retry(producer.init_transactions)  # aborts what the previous producer left open
    for number in itertools.count():
        payments = [invent(dice, f"v{arguments.version}-{number}-{i}", arguments.version) for i in range(20)]
        producer.begin_transaction()
        ends = send(producer, payments, arguments.version)
        last = stop.is_set()  # the last transaction stays open, as after a crash
        committed = not last and finish(producer, number % 5 != 1)
        line = {"committed": committed, "payments": payments, "ends": ends}
        arguments.journal.write(json.dumps(line) + "\n")
        if last:
            return
        time.sleep(0.2)


if __name__ == "__main__":
    main()
