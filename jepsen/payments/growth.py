"""Doubles the partitions of the payments with --keep-order, again and again, each time while the workers are behind."""

import threading

from waiting import wait_until

from .command import FAILURES, LIMIT_S, Command
from .service import GROUP, TOPIC, Service

PARTITIONS_MAX = 32
PAUSE_S = 10  # between a hold and the next one
BACKLOG_S = 4  # each customer then has several payments waiting in an old partition
PRODUCER_WAIT_S = 30  # a producer that a fault has killed never asks for the new count
LEADERS_S = 12  # after this further time, the hold waits only for the workers


class Growth:
    def __init__(self, cairn: Command, service: Service) -> None:
        self.cairn, self.service = cairn, service
        self.has_held_records = False

    def partitions(self) -> int:
        return len(self.cairn.query(f"topic describe {TOPIC}")["partitions"])

    def is_released(self) -> bool:
        hold = self.cairn.query(f"topic describe {TOPIC}")["hold"]
        self.cairn.record("hold", hold)
        self.has_held_records |= bool(hold and hold["held_records"])
        return hold is None

    def double(self) -> None:
        count = 2 * self.partitions()
        options = f"--partitions {count} --keep-order --group {GROUP} --producer-wait {PRODUCER_WAIT_S}s"

        def has_grown() -> bool:
            self.cairn.attempt(f"topic alter {TOPIC} {options}")  # an attempt that fails may have had its effect
            return self.partitions() == count

        wait_until(f"the topic has {count} partitions", has_grown, LIMIT_S, 1, FAILURES)
        self.cairn.record("partitions", count)

    def run(self, over: threading.Event) -> None:
        while not over.wait(PAUSE_S) and self.partitions() < PARTITIONS_MAX:
            with self.service.stopped():
                if over.wait(BACKLOG_S):
                    return
                self.double()
                over.wait(PRODUCER_WAIT_S + LEADERS_S)
                self.is_released()
            while not self.is_released() and not over.wait(1):
                pass
        wait_until("the hold ends", self.is_released, LIMIT_S, 1, errors=(), fail=None)
