"""One of four nodes dies for good, while the logs are 80 % full. The other three cannot take all its replicas, so
self-healing must stop short of filling them. Then an empty node joins, and must get the rest."""

import contextlib
import importlib
import sys
import threading
from pathlib import Path

from cluster import Cluster
from waiting import wait_until

from .command import FAILURES, LIMIT_S, Command, TestFailure

NODES = 4
FILL_PERCENT = 80
CONFIG = {"log.max.bytes": "192M", "log.reserve.bytes": "32M", "log.file.bytes": "8M"}
HEAL_AFTER_MS = 10000  # longer than a fault lasts
DEATH_AFTER_S = 5
TOPIC = "t"  # the one that node_loss.py fills


class Healing:
    def __init__(self, cluster: Cluster, cairn: Command, rng) -> None:
        sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/interop"))
        self.drill = importlib.import_module("node_loss")  # only now, because it needs confluent-kafka
        self.cluster, self.cairn = cluster, cairn
        self.victim = rng.choice(cluster.nodes)

    def fill(self) -> None:
        self.cairn.until(f"topic create {TOPIC} --partitions {self.drill.PARTITIONS} --replication 3")
        wait_until("all sizes are known", lambda: len(self.drill.fills(self.cairn)) == NODES, LIMIT_S, 1, FAILURES)
        self.drill.fill(self.cairn, self.cairn, FILL_PERCENT)
        self.cairn.until(f"topic alter {TOPIC} --config retention.bytes=")
        self.cairn.until(f"config alter heal.after.ms={HEAL_AFTER_MS}")
        self.cairn.record("filled", max(self.drill.fills(self.cairn).values()))
        self.read_old_data()

    def read_old_data(self) -> None:
        lines = self.cairn.until(f"consume {TOPIC} --format '%p %o %s\\n'", limit_s=LIMIT_S).splitlines()
        self.cairn.record("old-data", [[int(word) for word in line.split()] for line in lines])

    def kill(self) -> None:
        """No fault starts the node again, and no other node gets its address."""
        cluster, victim = self.cluster, self.victim
        with cluster.machines:
            cluster.recorder.add("nemesis", "invoke", "loss", [victim.name])
            cluster.nodes = [node for node in cluster.nodes if node is not victim]
            cluster.numbers = [number for number in cluster.numbers if number != victim.number]
            victim.close()
            cluster.recorder.add("nemesis", "info", "end", "loss")

    def replicas_left(self) -> int:
        return sum(self.victim.id in partition["replicas"] for partition in self.cairn.query("partition list"))

    def fullest_percent(self) -> int:
        """Not as a plan counts it, because that includes the copies that wait for room."""
        logs = [node for node in self.cairn.json("cluster status", None)["nodes"] if node["log_bytes_max"]]
        if any(log["log_full"] for log in logs):
            return 100
        return max(100 * (log["log_bytes"] - log["log_dead_bytes"]) // log["log_bytes_max"] for log in logs)

    def waits_for_room(self) -> bool:
        """A move that began while another node was away may have a target without room."""
        finding = self.drill.findings(self.cairn).get("node_not_emptied", {})
        states = {move["state"] for move in self.cairn.json("rebalance describe", None)["moves"]}
        return " MB for " in finding.get("text", "") and states <= {"no_room"}

    def watch(self, what: str, condition, over: threading.Event) -> None:
        """Faults may keep the cluster from healing, so the limit counts from their end."""

        def is_reached() -> bool:
            self.cairn.record("fill", self.fullest_percent())
            return condition()

        def is_reached_or_over() -> bool:
            return over.is_set() or is_reached()

        wait_until(what, is_reached_or_over, float("inf"), 2, FAILURES)
        if over.is_set():
            wait_until(what, is_reached, LIMIT_S, 2, FAILURES)

    def run(self, over: threading.Event) -> None:
        over.wait(DEATH_AFTER_S)
        self.kill()
        self.watch("the check says that the other nodes lack room", self.waits_for_room, over)
        self.cairn.record("left", self.replicas_left())
        with self.cluster.machines:
            self.cluster.join()
        with contextlib.suppress(TestFailure):  # the checker reports it
            self.watch("the dead node has no replica", lambda: self.replicas_left() == 0, over)
        self.cairn.record("healed", self.replicas_left())
