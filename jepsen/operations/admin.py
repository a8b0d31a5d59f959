"""The operator: runs the cairn command, repeats it while faults get in its way, and records what it was told."""

import contextlib
import dataclasses
import itertools
import json
import os
import random
import re
import subprocess
import time

from cluster import CLIENT, Cluster
from waiting import Deadline, wait_until

from .clients import Client, Clients
from .topics import Topic

COMMAND_LIMIT_S = 150
STORE_BYTES = 1 << 30
IDLE_GROUP = "idle"  # has offsets but never a member, so no later commit corrects __consumer_offsets


class CommandFailed(Exception):
    pass


class Admin:
    def __init__(self, cluster: Cluster, clients: Clients, rng: random.Random) -> None:
        self.cluster, self.clients, self.rng = cluster, clients, rng
        self.topics: dict[str, Topic] = {}  # those that the clients use
        self.copies: dict[str, Topic] = {}  # undeleted or restored under other names
        self.output = ""  # of the last command, except for queries
        self.pair = None  # see mirrors.py
        self.kafka_tools: list[str] = []  # the command that runs their classes; see disks.py
        self.timers = []  # of this round; see timers.py
        self.numbers = itertools.count(1)
        self.store = os.path.join(cluster.folder.disks, "store")  # the bucket's file system
        self.bucket = "file://" + os.path.join(self.store, "bucket")

    def mount_store(self) -> None:
        os.mkdir(self.store)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={STORE_BYTES}", "none", self.store], check=True)

    def unmount_store(self) -> None:
        subprocess.run(["umount", "--lazy", self.store], check=True)

    def resize_store(self, size: int) -> bool:
        """Returns False if it holds more than that."""
        remount = ["mount", "-o", f"remount,size={size}", self.store]
        return subprocess.run(remount, capture_output=True, check=False).returncode == 0

    def record(self, f: str, value: object = None, type: str = "info", **more: object) -> None:
        self.cluster.recorder.add("operator", type, f, value, **more)

    # ---- commands ----

    def attempt(self, *words: object, input: str = "") -> subprocess.CompletedProcess:
        command = [self.cluster.cairn, *map(str, words), "-b", self.cluster.bootstrap(CLIENT)]
        try:
            return subprocess.run(command, input=input, capture_output=True, text=True, timeout=COMMAND_LIMIT_S)
        except subprocess.TimeoutExpired as error:
            raise CommandFailed(f"cairn {' '.join(command[1:-2])} hangs") from error

    def run(self, *words: object, done=None, input: str = "", recorded: bool = True):
        """Repeats a command until it succeeds, and returns its JSON. An attempt that failed may have had its effect:
        @done(its error message) says so, and the result is then None."""
        deadline, line = Deadline(COMMAND_LIMIT_S), "cairn " + " ".join(map(str, words))
        while True:
            result = self.attempt(*words, "--json", input=input)
            if recorded:
                self.output = result.stdout + result.stderr
                self.record("command", line, status=result.returncode, stderr=result.stderr.strip())
            if result.returncode == 0:
                return json.loads(result.stdout or "null")
            if done is not None and done(result.stderr):
                return None
            if result.returncode == 2 or deadline.passed():
                raise CommandFailed(f"{line} keeps failing: {result.stderr.strip()}")
            time.sleep(0.5)

    def query(self, *words: object, **options):
        return self.run(*words, recorded=False, **options)

    def wait(self, what: str, condition) -> None:
        wait_until(what, condition, COMMAND_LIMIT_S, 0.3, errors=(), fail=CommandFailed)

    def alter(self, topic: Topic, configs: dict[str, object]) -> None:
        self.run("topic", "alter", topic.name, "--yes", *(f"--config={key}={value}" for key, value in configs.items()))

    # ---- groups ----

    def readers(self, topic: Topic) -> list[Client]:
        return [client for client in self.clients.consumers if client.role != "share" or "queue" in topic.features]

    def subscription(self, client: Client, topics: dict[str, Topic]) -> list[str]:
        return [name for name, topic in topics.items() if client in self.readers(topic)]

    def named_in(self, text: str) -> list[Client]:
        """The consumers whose group or library a command has named."""
        words = re.findall(r"[\w-]+", text)
        return [client for client in self.clients.consumers if client.name in words or client.library in words]

    def group(self, name: str) -> dict:
        missing = {"members": [], "offsets": []}
        return self.query("group", "describe", name, done=lambda error: "does not exist" in error) or missing

    @contextlib.contextmanager
    def stopped(self, consumers: list[Client]):
        """A fault can keep a member from leaving. Its successor would then wait for the session timeout."""
        with self.clients.stopped(consumers):
            for client in consumers:
                self.wait(f"group {client.name} is empty", lambda name=client.name: not self.group(name)["members"])
            yield

    # ---- topics ----

    def any_topic(self, without: str = "") -> Topic | None:
        topics = [topic for topic in self.topics.values() if without not in topic.features]
        return self.rng.choice(topics) if topics else None

    def id_of(self, name: str) -> str | None:
        return next((topic["id"] for topic in self.query("topic", "list") if topic["name"] == name), None)

    def is_deleted(self, topic: Topic) -> bool:
        return any(deleted["id"] == topic.id for deleted in self.query("topic", "list", "--deleted")["topics"])

    def copy_of(self, topic: Topic) -> Topic:
        return dataclasses.replace(topic, name=f"{topic.name}-{next(self.numbers)}", features=set(topic.features))

    def introduce(self, topic: Topic, *words: object, done=None) -> None:
        """Runs a command that makes @topic appear. Consumers that it names are restarted, or stopped if it refuses."""
        begin, origin = self.cluster.recorder.now(), topic.id

        def is_settled(error: str) -> bool:
            return (
                bool(self.named_in(error)) or self.id_of(topic.name) is not None or (done is not None and done(error))
            )

        self.run(*words, done=is_settled)
        named = self.named_in(self.output)
        if named:
            self.record("restart", [client.name for client in named])
            with self.stopped(named):
                if self.id_of(topic.name) is None:
                    self.introduce(topic, *words, done=done)
        topic.id = self.id_of(topic.name) or ""
        if topic.id:
            (self.topics if topic.name in self.topics else self.copies)[topic.name] = topic
            compacted = "compaction" in topic.features
            self.record("topic", topic.id, name=topic.name, begin=begin, origin=origin, compacted=compacted)

    def create(self, topic: Topic) -> None:
        self.topics[topic.name] = topic
        configs = topic.configs([client.name for client in self.readers(topic)])
        options = [f"--config={key}={value}" for key, value in configs.items()]
        self.introduce(topic, "topic", "create", topic.name, "--partitions", topic.partitions, *options)
        self.run("group", "reset-offsets", IDLE_GROUP, "--topic", topic.name, "--to-latest", "--execute")

    def delete(self, topic: Topic, *options: str) -> None:
        self.run("topic", "delete", topic.name, *options, done=lambda _: self.id_of(topic.name) is None)
        self.record("deleted", topic.id)

    def undelete(self, topic: Topic, name: str) -> bool:
        """Returns False if a full disk has purged the topic."""
        back = dataclasses.replace(topic, name=name)
        options = ["--as", name] if name != topic.name else []
        words = ("topic", "undelete", topic.name, "--id", topic.id, *options)
        self.introduce(back, *words, done=lambda _: not self.is_deleted(topic))
        return bool(back.id)
