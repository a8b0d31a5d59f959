#!/usr/bin/env python3
"""Consumers with client.rack and read_committed, while their follower dies, pauses, is cut off and is moved away.

Nodes 1 and 2 lead all partitions. The consumers are in the rack of nodes 3 and 4, and node 4 has the third replica."""

import argparse
import os
import shutil
import sys
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "integration"))

from clients import HERE, WAIT_LIMIT_S, Client, Confluent2, Java, Program, _run
from cluster import Cluster, check, free_ports, say, wait_until
from libraries import CACHE
from operating import Operator
from relay import Relay

PROGRAMS = os.path.join(HERE, "programs", "zones")
FRANZ_GO = "github.com/twmb/franz-go/pkg/kgo@v1.22.6"
TOPIC = "zones"
PARTITIONS = 6  # that the command "transfer" writes to
RACKS = {1: "a", 2: "b", 3: "c", 4: "c"}
TIMEOUT_MS = 5000  # of the consumers' requests: only this tells them that a node is paused


class Librdkafka(Confluent2):
    name = "librdkafka"

    def command(self):
        return [sys.executable, os.path.join(PROGRAMS, "consumer.py")]


class JavaConsumer(Java):
    def command(self):
        return [*super().command()[:-1], os.path.join(PROGRAMS, "RackConsumer.java")]


class FranzGo(Client):
    name = "franz-go"
    home = os.path.join(CACHE, "zones-go")

    def prepare(self):
        shutil.rmtree(self.home, ignore_errors=True)
        os.makedirs(self.home)
        shutil.copy(os.path.join(PROGRAMS, "consumer.go"), self.home)
        for step in "mod init consumer", "get " + FRANZ_GO, "build -mod=mod consumer.go":
            problem = _run(["go", *step.split()], cwd=self.home)
            check(problem is None, f"go {step}: {problem}")

    def command(self):
        return [os.path.join(self.home, "consumer")]


CLIENTS = {client.name: client for client in (Librdkafka(), JavaConsumer("3.9.1"), JavaConsumer("4.4.0"), FranzGo())}


class Scene:
    def __init__(self, args, cluster):
        self.cluster = cluster
        self.operator = Operator(args, cluster)
        self.relay = Relay(cluster.nodes[4].peer_port)
        self.bootstrap = ",".join(cluster.nodes[i].kafka_address for i in (1, 2))
        self.consumers = []
        for node, port in zip(cluster.nodes.values(), free_ports(len(RACKS)), strict=True):
            node.config = {"node.rack": RACKS[node.id], "http.listen": f"127.0.0.1:{port}"}
        cluster.nodes[4].config["peer.advertised"] = self.relay.address

    def place(self, *followers):
        for p in range(PARTITIONS):
            nodes = ",".join(map(str, (1 + p % 2, 2 - p % 2, *followers)))
            self.operator.run(f"partition move {TOPIC}/{p} --to {nodes}")
        self.operator.run("rebalance status --wait")

    def fetched_bytes(self, node):
        url = f"http://{self.cluster.nodes[node].config['http.listen']}/metrics"
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=30) as answer:
            lines = answer.read().decode().splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith("cairn_fetched_bytes_total"))

    def all_read_on(self, producer):
        """Waits until each consumer has, in each partition, a record of a transaction that begins after this call."""
        first = 2 + max((n for line in producer.lines for n in (line.get("commit"), line.get("abort")) if n), default=0)
        for consumer in self.consumers:
            consumer.wait(
                f"new records in all partitions, from transaction {first} on",
                lambda c: len({r["p"] for r in c.of("o") if int(r["v"].split(":")[0]) >= first}) == PARTITIONS,
            )

    def served_by(self, producer, *nodes):
        """Waits until these nodes, and no others, serve all consumers. A node in their rack must lead nothing."""

        def holds():
            running = [node.id for node in self.cluster.running()]
            before = {node: self.fetched_bytes(node) for node in running}
            self.all_read_on(producer)
            serving = {node for node in running if self.fetched_bytes(node) > before[node]}
            leaders = {p["leader"] for p in self.cluster.metadata(TOPIC)["topic"]["partitions"]}
            return serving == set(nodes) and leaders == {1, 2}

        # Each failed redirect doubles the time for which the leader keeps a consumer.
        wait_until(f"nodes {nodes} serve the consumers", holds, 4 * WAIT_LIMIT_S)


def killed(scene):
    scene.cluster.nodes[4].kill()
    yield 1, 2
    scene.cluster.nodes[4].start()
    yield (4,)


def paused(scene):
    scene.cluster.nodes[4].stop()
    yield 1, 2
    scene.cluster.nodes[4].cont()
    yield (4,)


def cut_off(scene):
    scene.relay.open.clear()
    yield 1, 2
    scene.relay.open.set()
    yield (4,)


def moved(scene):
    scene.place(3)
    yield (3,)
    scene.place()
    yield 1, 2
    scene.place(4)
    yield (4,)


def leader_restarted(scene):
    scene.cluster.nodes[1].kill()
    scene.cluster.nodes[1].start()
    yield (4,)


def switched_off(scene):
    scene.operator.run("config set follower.fetch.enable=false")
    yield 1, 2
    scene.operator.run("config set follower.fetch.enable=true")
    yield (4,)


# Each yields the nodes that must serve the consumers after its last step.
FAULTS = {f.__name__: f for f in (killed, paused, cut_off, moved, leader_restarted, switched_off)}


def records(lines):
    """In the order in which they came, for each partition."""
    return sorted(((r["p"], r["o"], r["v"]) for r in lines if "o" in r), key=lambda record: record[0])


def compare(scene, writer, producer):
    """Each consumer has exactly what a read_committed consumer of the leaders gets."""
    aborted = {line["abort"] for line in producer.of("abort")}
    expected = records(writer.call("read", bootstrap=scene.bootstrap, topic=TOPIC, group="check"))
    written = {int(value.split(":")[0]) for _, _, value in expected}
    check(aborted and not aborted & written, "transactions were aborted, and the leaders hide them")
    check({line["commit"] for line in producer.of("commit")} <= written, "the leaders have each committed transaction")
    for consumer in scene.consumers:
        consumer.wait("it has read everything", lambda c: len(c.of("o")) >= len(expected))
        check(records(consumer.end()) == expected, f"{consumer.client.name} has skipped, repeated or invented records")
    say(f"each consumer has the same {len(expected)} records; {len(aborted)} transactions were aborted")


def run(args, scene, writer):
    scene.cluster.start()
    scene.cluster.wait_formed(len(RACKS), WAIT_LIMIT_S)
    scene.cluster.create_topic(TOPIC, PARTITIONS, 3, WAIT_LIMIT_S)
    scene.place(4)
    producer = writer.start("transfer", bootstrap=scene.bootstrap, topic=TOPIC, id="z", first=1, count=10**6, rate=10)
    for name in args.client or CLIENTS:
        options = {"bootstrap": scene.bootstrap, "topic": TOPIC, "rack": RACKS[4], "timeout_ms": TIMEOUT_MS}
        scene.consumers.append(CLIENTS[name].start("consume", **options))
    producer.wait("it aborts a transaction", lambda p: p.of("abort"))
    scene.served_by(producer, 4)
    say("the follower serves")
    for name in args.fault or FAULTS:
        for nodes in FAULTS[name](scene):
            scene.served_by(producer, *nodes)
            say(f"{name}: served by {', '.join(map(str, nodes))}")
    producer.end()
    compare(scene, writer, producer)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build-dir", default="build/release", type=os.path.abspath)
    parser.add_argument("--client", action="append", choices=CLIENTS, help="default: all")
    parser.add_argument("--fault", action="append", choices=FAULTS, help="default: all")
    args = parser.parse_args()
    writer = Confluent2()
    for client in (writer, *(CLIENTS[name] for name in args.client or CLIENTS)):
        client.prepare()
    with Cluster(os.path.join(args.build_dir, "node", "cairnd"), nodes=len(RACKS), seeds=3) as cluster:
        try:
            run(args, Scene(args, cluster), writer)
        finally:
            Program.kill_all()
    say("ok")


if __name__ == "__main__":
    main()
