"""Scheduled delivery. Each operation gets a new schedule topic and target, in which real clients schedule, reschedule
and cancel records. These stay pending during the rest of the round. checkers/timers.py then judges what has arrived."""

import dataclasses
import json
import time

from cluster import KAFKA

from .admin import Admin
from .clients import Client

KEYS = 12  # of each client
ABORT_SHARE = 0.3
ROLES = ("idempotent", "transactional")  # the retry of another producer may schedule a delivered record again


def now_ms() -> int:
    return time.time_ns() // 10**6 + 1


class Scheduler(Client):
    """A producer that only writes to one schedule topic."""

    def __init__(self, like: Client, topic: str) -> None:
        super().__init__(like.clients, like.library, like.role, f"{like.name}-{topic}")
        self.topic, self.keys = topic, [f"{self.name}-{i}" for i in range(KEYS)]
        self.clients.by_name[self.name] = self
        self.tell("start", self.role, self.clients.cluster.bootstrap(KAFKA), topic)

    def write(self, dues: dict[str, int | None], abort: bool) -> None:
        numbers = {key: next(self.clients.values) for key in dues}
        self.acked = {}
        records = [f"{self.topic},{key},{numbers[key]},{due or 'cancel'}" for key, due in dues.items()]
        self.tell("send", "abort" if abort else "commit", *records)
        self.clients.wait(f"{self.name} replies", lambda: not self.replies.empty())
        acked = {} if self.replies.get() or abort else self.acked
        for key, number in numbers.items():
            outcome = "ok" if number in acked else "fail" if abort else "info"
            self.record(outcome, "timer", number, topic=self.topic, key=key, due=dues[key], acked=now_ms())
            if outcome == "info":  # it may still overtake a later record
                self.keys.remove(key)


@dataclasses.dataclass
class Timers:
    side: Admin  # the cluster that delivers
    name: str
    target: str
    last_due_ms: int = 0

    @classmethod
    def create(cls, admin: Admin) -> "Timers":
        number = next(admin.numbers)
        timers = cls(admin, f"timers-{number}", f"due-{number}")
        once = ["--once-by=header:id"] if admin.rng.random() < 0.3 else []
        compaction = ("--config=segment.ms=1000", "--config=min.cleanable.dirty.ratio=0.1")
        admin.run("topic", "create", timers.target, "--partitions", admin.rng.randint(1, 3), "--if-missing", *once)
        partitions = ("--partitions", admin.rng.randint(1, 3))
        admin.run(
            "schedule", "create", timers.name, "--target", timers.target, "--if-missing", *partitions, *compaction
        )
        admin.timers.append(timers)
        return timers

    def write(self, within_s: int) -> None:
        """Every client schedules all its keys, and then twice changes some of them."""
        clients, rng = self.side.clients, self.side.rng
        writers = [Scheduler(client, self.name) for client in clients.producers if client.role in ROLES]
        for turn in range(3):
            for writer in writers:
                keys = rng.sample(writer.keys, len(writer.keys) // (3 if turn else 1))
                dues = {key: now_ms() + rng.randrange(within_s * 1000) for key in keys}
                self.last_due_ms = max([self.last_due_ms, *dues.values()])
                dues.update({key: None for key in keys if turn and rng.random() < 0.5})
                if dues:
                    writer.write(dues, turn > 0 and writer.role == "transactional" and rng.random() < ABORT_SHARE)
        clients.stop(writers)

    def sleep_until_due(self, share: float = 1) -> None:
        time.sleep(max(0, self.last_due_ms - now_ms()) / 1000 * share)

    def arrivals(self, side: Admin) -> list[list[int]]:
        results = []
        words = ("consume", "--topic", self.target, "--json")
        side.wait(
            f"{self.target} can be read", lambda: results.append(side.attempt(*words)) or not results[-1].returncode
        )
        records = [json.loads(line) for line in results[-1].stdout.splitlines()]
        due = [next(h["value"] for h in record["headers"] if h["key"] == "scheduled_for") for record in records]
        return [[int(r["value"]), r["timestamp_ms"], int(ms)] for r, ms in zip(records, due, strict=True)]

    def is_drained(self) -> bool:
        status = self.side.query("schedule", "describe", self.name)
        return status["pending"] == 0 and not any(p["moving"] or p["wait_name"] for p in status["partitions"])

    def delete(self, side: Admin, names: list[str], *options: str) -> None:
        for name in names:
            side.run("topic", "delete", name, *options, done=lambda _, name=name: side.id_of(name) is None)

    def settle(self) -> None:
        """Records what has arrived in the end, and removes the topics."""
        self.sleep_until_due()
        self.side.wait(f"{self.name} has delivered everything", self.is_drained)
        self.side.record("arrived", self.arrivals(self.side), topic=self.name, final=True)
        self.delete(self.side, [self.name, self.target], "--purge")


def schedule(admin: Admin) -> None:
    """lets clients schedule, reschedule and cancel records, which come due during the next operations"""
    Timers.create(admin).write(30)


def schedule_undelete(admin: Admin) -> None:
    """deletes a schedule topic, its target or both while records come due, and undeletes them"""
    timers = Timers.create(admin)
    timers.write(10)
    names = admin.rng.sample([timers.name, timers.target], admin.rng.randint(1, 2))
    timers.delete(admin, names)
    timers.sleep_until_due(0.5)
    for name in admin.rng.sample(names, len(names)):
        admin.run("topic", "undelete", name, done=lambda _, name=name: admin.id_of(name) is not None)


def schedule_promote(admin: Admin) -> None:
    """mirrors a schedule topic and its target while records come due, then pauses, promotes and resumes them"""
    admin.pair.follow()
    standby, timers = admin.pair.second, Timers.create(admin)
    source = ("--from", admin.cluster.bootstrap(KAFKA), "--topics", f"{timers.name},{timers.target}")
    standby.run("mirror", "create", timers.name, *source, done=lambda error: "already exists" in error)
    standby.wait("the standby has both topics", lambda: standby.id_of(timers.name) and standby.id_of(timers.target))
    timers.write(30)
    # The standby gets no more tombstones, so its records become overdue.
    standby.run("mirror", "pause", timers.name)
    timers.sleep_until_due(0.3)
    copied = timers.arrivals(standby)
    admin.record("arrived", copied, topic=timers.name, final=False, primary=timers.arrivals(admin))
    admin.run("schedule", "pause", timers.name)
    standby.run("mirror", "resume", timers.name)
    admin.pair.promote_mirror(standby, timers.name)
    standby.run("schedule", "resume", timers.name)
    standby.run("mirror", "delete", timers.name, done=lambda error: "no mirror" in error or "does not exist" in error)
    timers.delete(admin, [timers.name, timers.target], "--purge")
    timers.side = standby
