"""A payment service on libcairn's worker (tests/integration/examples/worker_service.c), and its customers."""

import contextlib
import itertools
import os
import random
import signal
import subprocess
import threading
from pathlib import Path

from cluster import CLIENT, Cluster

from client import Client, ClientError

PROGRAM = "tests/integration/examples/worker_service"
TOPIC, RESULTS, GROUP = "payments", "receipts", "paying"  # as in the program
COPIES = 2
CONCURRENCY = 8
LIFE_S = 8  # on average, until one of the copies is stopped or killed
STOP_LIMIT_S = 40  # the program waits 30 s for its jobs
CUSTOMERS = 20  # of each producer
PAYMENTS_PER_SEND = 5
SEND_INTERVAL_S = 0.25
BY_KEY = -1


class Customers:
    """One producer, which chooses partitions by key. After an unknown outcome it is killed, and another one begins."""

    def __init__(self, cluster: Cluster, build: str, kind: str, first: int, numbers: itertools.count) -> None:
        self.cluster, self.build, self.kind, self.numbers = cluster, build, kind, numbers
        self.names = itertools.cycle(range(first, first + CUSTOMERS))

    def pay(self, client: Client) -> bool:
        """Returns whether all payments were acknowledged."""
        payments = [(next(self.names), next(self.numbers)) for _ in range(PAYMENTS_PER_SEND)]
        try:
            results = client.send([(TOPIC, BY_KEY, f"{customer}:{number}") for customer, number in payments])
        except ClientError:
            results = [("info", None)] * len(payments)
        for (customer, number), (outcome, _) in zip(payments, results, strict=True):
            self.cluster.recorder.add(self.kind, outcome, "pay", number, customer=customer)
        return all(outcome == "ok" for outcome, _ in results)

    def run(self, over: threading.Event) -> None:
        while not over.is_set():
            client = Client(self.kind, self.cluster, self.build)
            while not over.wait(SEND_INTERVAL_S) and self.pay(client):
                pass
            client.crash()


class Service:
    """Its copies append to one file, so the ledger has the true order of the charges."""

    def __init__(self, cluster: Cluster, build: str, rng: random.Random, kills: bool) -> None:
        self.cluster, self.program, self.rng, self.kills = cluster, Path(build, PROGRAM), rng, kills
        self.ledger = Path(cluster.folder.path, "ledger")
        self.ledger.write_text("")
        self.position = 0  # in the ledger, after the charges that the history has
        self.reading = threading.Lock()
        self.managing = threading.Lock()
        self.copies: list[subprocess.Popen] = []

    def read_ledger(self) -> None:
        with self.reading, self.ledger.open("rb") as ledger:
            ledger.seek(self.position)
            for line in ledger.read().split(b"\n")[:-1]:
                self.position += len(line) + 1
                self.cluster.recorder.add("service", "ok", "charge", int(line.partition(b":")[2]))

    def follow_ledger(self, over: threading.Event) -> None:
        while not over.wait(0.1):
            self.read_ledger()

    def start_copy(self) -> None:
        login = [os.environ.get(name, "") for name in ("CAIRN_JEPSEN_USER", "CAIRN_JEPSEN_PASSWORD")]
        command = [self.program, self.cluster.bootstrap(CLIENT), *login, "concurrency", str(CONCURRENCY)]
        with self.ledger.open("a") as ledger, self.ledger.with_name("clients.log").open("a") as log:
            self.copies.append(subprocess.Popen(command, stdout=ledger, stderr=log, cwd=self.ledger.parent))

    def end_copy(self, copy: subprocess.Popen, number: int) -> None:
        since = self.cluster.recorder.now()
        copy.send_signal(number)
        try:
            copy.wait(STOP_LIMIT_S)
        except subprocess.TimeoutExpired:
            self.cluster.unexpected[f"a worker did not stop within {STOP_LIMIT_S} s"] += 1
            copy.kill()
            copy.wait()
        self.copies.remove(copy)
        self.read_ledger()
        if copy.returncode not in (0, 1, -signal.SIGTERM, -signal.SIGKILL):
            self.cluster.unexpected[f"a worker ended with {copy.returncode}"] += 1
        if copy.returncode != 0:
            self.cluster.recorder.add("service", "info", "death", copy.returncode, since=since)

    def end_all(self) -> None:
        for copy in list(self.copies):
            self.end_copy(copy, signal.SIGTERM)

    @contextlib.contextmanager
    def stopped(self):
        with self.managing:
            self.end_all()
            yield

    def keep_running(self, over: threading.Event) -> None:
        """A copy that starts while the cluster is away ends by itself."""
        while not over.wait(0.5):
            with self.managing:
                for copy in [copy for copy in self.copies if copy.poll() is not None]:
                    self.end_copy(copy, signal.SIGKILL)
                while len(self.copies) < COPIES:
                    self.start_copy()

    def disturb(self, over: threading.Event) -> None:
        while not over.wait(self.rng.expovariate(1 / LIFE_S)):
            with self.managing:
                if self.copies:
                    number = signal.SIGKILL if self.kills and self.rng.random() < 0.5 else signal.SIGTERM
                    self.end_copy(self.rng.choice(self.copies), number)
