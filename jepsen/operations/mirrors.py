"""Operations on a mirror between the cluster and a second one, which change roles as primary and standby.

The clients stay on their own topics. The operator writes records, schemas, a config and group offsets for the topic
"ledger" to the primary, and records each in the history. checkers/ledger.py compares them with what the other side has.
"""

import contextlib
import itertools
import json
import os
import time

from checkers import ledger
from cluster import CLIENT, KAFKA, Cluster
from network import CUT, address
from waiting import Deadline

from .admin import COMMAND_LIMIT_S, Admin, CommandFailed
from .observe import HTTP, LEDGER_GROUP
from .offset_fetch import fetch_offsets

MIRROR = TOPIC = GROUP = LEDGER_GROUP
CONFIG = "segment.bytes"
PARTITIONS = 2
RECORDS = 5  # for each partition, at a time


def read_records(side: Admin) -> dict:
    results = []
    words = ("consume", "--topic", TOPIC, "--format", "record_%p_%o=%v\\n")
    side.wait(f"{TOPIC} can be read", lambda: results.append(side.attempt(*words)) or results[-1].returncode == 0)
    return dict(line.split("=") for line in results[-1].stdout.splitlines())


def read_all(side: Admin) -> dict:
    """In the terms of the ledger."""
    offsets = []
    side.wait(
        "the offsets can be read",
        lambda: offsets.append(fetch_offsets(side.cluster, GROUP)) or None not in offsets[-1:],
    )
    seen = {f"offset_{partition}": offset for _, _, partition, offset in offsets[-1]}
    seen["config"] = side.query("topic", "describe", TOPIC)["configs"].get(CONFIG)
    for subject in side.query("schema", "list"):
        if subject["subject"].startswith(TOPIC):
            seen[f"schema_{subject['id']}"] = subject["subject"]
    return seen | read_records(side)


class Pair:
    def __init__(self, admin: Admin, second: Cluster) -> None:
        self.first = self.primary = admin
        self.second = self.standby = Admin(second, admin.clients, admin.rng)
        self.promoted = False  # the primary is the former standby, and the other cluster does not follow it yet
        self.started = False
        self.numbers = itertools.count(1)

    def write(self, at_risk: bool = False) -> None:
        """@at_risk: the standby cannot get it."""
        side, number = self.primary, next(self.numbers)
        values = [f"{number}.{i}" for i in range(PARTITIONS * RECORDS)]
        for p in range(PARTITIONS):
            side.run(
                "produce",
                "--topic",
                TOPIC,
                "--partition",
                p,
                "--input=text",
                input="\n".join(values[p::PARTITIONS]) + "\n",
            )
        entries = {key: value for key, value in read_records(side).items() if value in values}
        if set(entries.values()) != set(values):
            raise CommandFailed(f"the primary lacks acknowledged records of {TOPIC}")
        subject, schema = f"{TOPIC}-{number}", {"type": "fixed", "name": f"Entry{number}", "size": 1}
        registered = side.run("schema", "register", subject, "--file", "/dev/stdin", input=json.dumps(schema))
        entries[f"schema_{registered['id']}"] = subject
        entries["config"] = str((1 << 24) + number)
        side.run("topic", "alter", TOPIC, f"--config={CONFIG}={entries['config']}")
        for p in side.run("group", "reset-offsets", GROUP, "--topic", TOPIC, "--to-latest", "--execute")["offsets"]:
            entries[f"offset_{p['partition']}"] = p["new"]
        side.record("ledger", entries, at_risk=at_risk)

    def compare(self, side: Admin, when: str, limit_s: float = 0) -> None:
        """Records what @side has, as soon as it agrees with the ledger or the time is over."""
        deadline = Deadline(limit_s)
        while True:
            late = deadline.passed()
            seen = read_all(side) if side.id_of(TOPIC) else {}
            if late or not any(ledger.differences(side.cluster.recorder.ops, seen)):
                side.record("copy", seen, when=when)
                return
            time.sleep(1)

    def connection(self) -> list[str]:
        nodes = self.primary.cluster.nodes
        registry = f"http://{address(nodes[0].number)}:{HTTP}"
        return ["--from", self.primary.cluster.bootstrap(KAFKA), "--registry", registry]

    def follow(self) -> None:
        """Afterwards the standby has everything."""
        if not self.started:
            self.started = True
            self.second.cluster.start(COMMAND_LIMIT_S)
            self.primary.run("topic", "create", TOPIC, "--partitions", PARTITIONS, done=lambda e: "already exists" in e)
            words = ("mirror", "create", MIRROR, "--topics", TOPIC, "--groups", GROUP, *self.connection())
            self.standby.run(*words, done=lambda error: "already exists" in error)
        elif self.promoted:
            self.reverse()
        self.standby.run("mirror", "update", MIRROR, *self.connection())  # the primary's nodes may have changed
        self.write()
        self.compare(self.standby, "while it follows", COMMAND_LIMIT_S)

    def promote_mirror(self, standby: Admin, name: str, *options: str) -> None:
        """A planned promotion needs ten quiet seconds. If the faults leave none, they are suspended."""
        words = ("mirror", "promote", name, *options)
        if standby.attempt(*words, "--wait", "25s").returncode != 0:
            with self.first.cluster.machines:
                standby.run(*words, "--wait", "60s")

    def promote(self, *options: str) -> None:
        self.promote_mirror(self.standby, MIRROR, *options)
        self.primary, self.standby, self.promoted = self.standby, self.primary, True
        self.compare(self.primary, "after the promotion")
        self.write()

    def reverse(self) -> None:
        old, new = self.standby, self.primary.cluster
        path = os.path.join(new.folder.path, f"diverged-{next(self.numbers)}.jsonl")
        words = ("mirror", "reverse", MIRROR, "--yes", "--source", new.bootstrap(CLIENT), *self.connection())
        saved = []

        def is_reversed() -> bool:
            result = old.attempt(*words, "--save", path)
            old.record("command", "cairn " + " ".join(words), status=result.returncode, stderr=result.stderr.strip())
            return result.returncode == 0

        old.wait("the mirror is reversed", is_reversed)
        with contextlib.suppress(FileNotFoundError), open(path) as lines:
            saved.extend(json.loads(line)["value"] for line in lines)
        old.record("saved", saved)
        self.promoted = False

    def settle(self) -> None:
        """The first cluster ends as the primary, so that its findings are about the other operations."""
        if self.started:
            self.follow()
        if self.primary is not self.first:
            self.promote()
            self.follow()


def mirror_pause(admin: Admin) -> None:
    """pauses a mirror to a second cluster while its primary changes, and sometimes deletes records"""
    pair = admin.pair
    pair.follow()
    pair.standby.run("mirror", "pause", MIRROR)
    pair.write()
    if admin.rng.random() < 0.5:
        for p in pair.primary.run("topic", "delete-records", TOPIC, "--all")["partitions"]:
            admin.record("trimmed", p["log_start"], partition=p["partition"])
        pair.write()
    pair.standby.run("mirror", "resume", MIRROR)
    pair.compare(pair.standby, "after a pause", COMMAND_LIMIT_S)


def mirror_promote(admin: Admin) -> None:
    """promotes the standby right after its primary has changed"""
    admin.pair.follow()
    admin.pair.write()
    admin.pair.promote()


def mirror_force(admin: Admin) -> None:
    """cuts the standby off while its primary changes, and forces the promotion"""
    pair, second = admin.pair, admin.pair.second.cluster
    pair.follow()
    there = [(a, b) for a in admin.cluster.numbers for b in second.numbers]
    second.set_links(dict.fromkeys(there + [(b, a) for a, b in there], CUT))
    try:
        pair.write(at_risk=True)
        pair.promote("--force", "--yes")
    finally:
        second.set_links({})


def mirror_reverse(admin: Admin) -> None:
    """makes the old primary follow the promoted cluster, after a promotion if there was none"""
    if not admin.pair.promoted:
        mirror_promote(admin)
    admin.pair.follow()
