"""The clients that keep running. Each library has one process (programs/), which hosts its clients and obeys lines:

    NAME start ROLE SERVERS TOPIC,...             a consumer's group and a transactional id are called NAME too
    NAME send commit|abort TOPIC,KEY,VALUE ...    prints "NAME acked VALUE PARTITION OFFSET" for each,
                                                  and then "NAME done [ERROR]". A fourth field is the header deliver_at,
                                                  or "cancel" for a tombstone (not with kafkajs)
    NAME offsets                                  a monitor prints "NAME done [[GROUP, TOPIC, PARTITION, OFFSET], ...]"
    NAME stop                                     prints "NAME stopped"

A consumer prints "NAME got TOPIC PARTITION OFFSET VALUE", and any client may print "NAME error TEXT".
"""

import contextlib
import itertools
import json
import os
import queue
import random
import subprocess
import sys
import threading

from cluster import KAFKA, Cluster
from waiting import wait_until

ROLES = {
    "librdkafka": ("classic", "kip848", "share", "idempotent", "transactional"),
    "java": ("classic", "kip848", "share", "idempotent", "transactional"),
    "franz-go": ("classic", "idempotent"),
    "kafkajs": ("classic", "plain"),
}
PRODUCERS = ("idempotent", "transactional", "plain")
AVRO_PREFIX = "\0\0\0\0\1\x10"  # schema 1, and a string of 8 bytes
KEYS = 40
SEND_INTERVAL_S = 0.5
ABORT_SHARE = REPEAT_SHARE = 0.1
REPLY_LIMIT_S = 120


class ClientFailed(Exception):
    pass


def install(libraries: list[str], folder: str) -> dict[str, list[str]]:
    """Returns the command of each library's program. Needs the network, so it runs outside the sandbox."""
    script = os.path.join(os.path.dirname(__file__), "programs", "install.py")
    done = subprocess.run([sys.executable, "-B", script, folder, *libraries], stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        sys.exit("jepsen: the clients cannot be installed; --client chooses among them")
    return json.loads(done.stdout.splitlines()[-1])


class Client:
    def __init__(self, clients: "Clients", library: str, role: str, name: str) -> None:
        self.clients, self.library, self.role, self.name = clients, library, role, name
        self.process = clients.processes[library]
        self.replies: queue.Queue[str] = queue.Queue()
        self.stopped = threading.Event()
        self.acked: dict[int, tuple[int, int]] = {}
        self.topics: list[str] = []

    def record(self, type: str, f: str, value: object = None, **more: object) -> None:
        self.clients.cluster.recorder.add(self.name, type, f, value, **more)

    def tell(self, *words: str) -> None:
        with self.clients.lock, contextlib.suppress(BrokenPipeError):  # check_alive() reports it
            self.process.stdin.write(" ".join((self.name, *words)) + "\n")
            self.process.stdin.flush()

    def start(self, topics: list[str]) -> None:
        self.topics = topics
        self.stopped.clear()
        self.record("info", "start", topics, role=self.role)
        self.tell("start", self.role, self.clients.cluster.bootstrap(KAFKA), ",".join(topics) or "-")

    def hear(self, kind: str, text: str) -> None:
        if kind == "got":
            topic, partition, offset, value = text.split(" ")
            self.record("ok", "poll", int(value.removeprefix(AVRO_PREFIX)), at=[topic, int(partition), int(offset)])
        elif kind == "acked":
            value, partition, offset = text.split(" ")
            self.acked[int(value.removeprefix(AVRO_PREFIX))] = (int(partition), int(offset))
        elif kind == "done":
            self.replies.put(text)
        elif kind == "stopped":
            self.stopped.set()
        else:
            self.record("info", "error", text)

    def send(self, records: list[tuple[str, str, int]], abort: bool = False) -> list[tuple[str, str, int]]:
        """Sends (topic, key, value) and waits as long as the client does. Returns the acknowledged records."""
        sent = self.clients.cluster.recorder.now()
        self.acked = {}
        self.tell("send", "abort" if abort else "commit", *(f"{t},{k},{AVRO_PREFIX}{v:08}" for t, k, v in records))
        error = self.replies.get()
        if error:
            self.record("info", "error", error)
        acked = {} if error or abort else self.acked
        for topic, key, value in records:
            outcome = "ok" if value in acked else "fail" if abort else "info"
            self.record(outcome, "send", value, at=[topic, *acked.get(value, ())], key=key, sent=sent)
        return [record for record in records if record[2] in acked]

    def known_offsets(self) -> list[list]:
        """What a monitor has read from __consumer_offsets."""
        self.tell("offsets")
        self.clients.wait(f"{self.name} replies", lambda: not self.replies.empty())
        return json.loads(self.replies.get())


class Clients:
    def __init__(self, cluster: Cluster, commands: dict[str, list[str]], seed: int) -> None:
        self.cluster, self.rng = cluster, random.Random(seed)
        self.lock, self.over = threading.Lock(), threading.Event()
        self.values = itertools.count(1)
        self.threads: list[threading.Thread] = []
        with open(os.path.join(cluster.folder.path, "clients.log"), "w") as log:
            options = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": log, "text": True}
            self.processes = {library: subprocess.Popen(command, **options) for library, command in commands.items()}
        own = [Client(self, library, role, f"{library}-{role}") for library in commands for role in ROLES[library]]
        self.producers = [client for client in own if client.role in PRODUCERS]
        self.consumers = [client for client in own if client.role not in PRODUCERS]
        # The first monitor runs throughout. The second starts again whenever a topic has just been deleted.
        self.monitors = [Client(self, "librdkafka", "monitor", name) for name in ("old-monitor", "new-monitor")]
        self.loader = Client(self, "librdkafka", "idempotent", "loader")
        self.by_name = {client.name: client for client in (*own, *self.monitors, self.loader)}
        for process in self.processes.values():
            threading.Thread(target=self._read, args=(process,), daemon=True).start()

    def _read(self, process: subprocess.Popen) -> None:
        for line in process.stdout:
            name, kind, text = (line.rstrip("\n") + " ").split(" ", 2)
            self.by_name[name].hear(kind, text[:-1])

    def check_alive(self) -> None:
        for library, process in self.processes.items():
            if process.poll() is not None:
                raise ClientFailed(f"the process of {library} has ended with {process.returncode}; see clients.log")

    def wait(self, what: str, condition) -> None:
        wait_until(what, lambda: condition() or self.check_alive(), REPLY_LIMIT_S, 0.05, errors=(), fail=ClientFailed)

    def start_producers(self, topics: list[str], deduplicates) -> None:
        """@deduplicates(topic) says whether a topic has once.by now. Such topics get some records twice."""
        for client in self.producers:
            client.start(topics)
            self.threads.append(threading.Thread(target=self._produce, args=(client, deduplicates), daemon=True))
            self.threads[-1].start()

    def _new_record(self, topic: str) -> tuple[str, str, int]:
        return topic, f"k{self.rng.randrange(KEYS)}", next(self.values)

    def _produce(self, client: Client, deduplicates) -> None:
        acked: list[tuple[str, str, int]] = []
        while not self.over.wait(self.rng.uniform(0, 2 * SEND_INTERVAL_S)):
            abort = client.role == "transactional" and self.rng.random() < ABORT_SHARE
            repeats = {r[0]: r for r in acked if deduplicates(r[0]) and self.rng.random() < REPEAT_SHARE and not abort}
            acked = client.send([repeats.get(topic) or self._new_record(topic) for topic in client.topics], abort)

    def load(self, topic: str, count: int) -> None:
        """A new producer writes many records at once."""
        self.loader.start([topic])
        records = [self._new_record(topic) for _ in range(count)]
        sender = threading.Thread(target=self.loader.send, args=(records,), daemon=True)
        sender.start()
        self.wait(f"{count} records are written to {topic}", lambda: not sender.is_alive())
        self.stop([self.loader])

    def stop(self, clients: list[Client]) -> None:
        for client in clients:
            client.tell("stop")
        for client in clients:
            self.wait(f"{client.name} closes", client.stopped.is_set)

    @contextlib.contextmanager
    def stopped(self, clients: list[Client]):
        self.stop(clients)
        yield
        for client in clients:
            client.start(client.topics)

    def stop_producers(self) -> None:
        self.over.set()
        self.wait("the producers finish", lambda: not any(thread.is_alive() for thread in self.threads))

    def close(self) -> None:
        self.over.set()
        for process in self.processes.values():
            process.kill()
            process.wait()
