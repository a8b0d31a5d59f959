#!/usr/bin/env python3
"""cairn topic alter --keep-order with real producers. Needs pip, and for some libraries npm, Maven and a JDK, or Go.

Two producers of a library share 100 keys while their topic doubles twice, and a node is killed during the second hold.
A classic group that lags, a fast group (KIP-848) and a worker must each get every producer's records of a key in order.
With --give-up-order, the same steps must reorder keys."""

import contextlib
import functools
import importlib
import itertools
import os
import shutil
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / folder) for folder in (".", "integration")]

import clients
import libraries
from cairntest import Cairn, check, say, wait_until
from exactly_once import FRANZ_GO, LIMIT_S, main
from offsets_topic import SARAMA

PROGRAMS = Path(__file__).resolve().parent / "programs/keep_order"
KAFKA_GO = "github.com/segmentio/kafka-go@v0.4.51"
KAFKA_PYTHON = "kafka-python==3.0.13"
KEYS = 100
RECORDS_PER_S = 50  # of each producer
GIVE_UP = "--give-up-order"
SWITCH_LIMIT_S = 120  # less than the clients' own refresh, so it takes the disconnect


class Background(contextlib.AbstractContextManager):
    """Calls step() in a thread until the end of a `with`."""

    def __enter__(self):
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()
        return self

    def run(self):
        while not self.stopping.is_set():
            self.step()

    def __exit__(self, *_):
        self.stopping.set()
        self.thread.join()


class Feeder(Background):
    """Gives two producers the lines "KEY PRODUCER SERIAL"."""

    def __init__(self, producers):
        self.producers = producers
        self.sent = 0

    def step(self):
        for number, producer in enumerate(self.producers):
            producer.stdin.write(f"key-{self.sent % KEYS} {number} {self.sent}\n")
            producer.stdin.flush()
        self.sent += 1
        time.sleep(1 / RECORDS_PER_S)


class Group(Background):
    """A consumer that leaves the partitions below `paused_below` unread. Unless it `refreshes`, it must be woken."""

    def __init__(self, cluster, name, protocol, refreshes):
        config = {"bootstrap.servers": cluster.kafka_bootstrap(), "group.id": name, "group.protocol": protocol}
        config |= {"auto.offset.reset": "earliest", "auto.commit.interval.ms": 200, "log_level": 0}
        if refreshes:
            config["topic.metadata.refresh.interval.ms"] = 1000
        self.consumer = importlib.import_module("confluent_kafka").Consumer(config)
        self.consumer.subscribe(["orders"], on_assign=self.assign if protocol == "classic" else lambda *_: None)
        self.paused_below = self.applied = 0
        self.lines = []
        self.partitions = set()  # from which it has got records

    def assign(self, consumer, partitions):
        consumer.assign(partitions)
        consumer.pause([p for p in partitions if p.partition < self.applied])

    def step(self):
        if self.applied != (wanted := self.paused_below):
            self.consumer.resume(self.consumer.assignment())
            self.consumer.pause([p for p in self.consumer.assignment() if p.partition < wanted])
            self.applied = wanted
        message = self.consumer.poll(0.1)
        if message is not None and not message.error():
            self.lines.append(message.value().decode())
            self.partitions.add(message.partition())

    def __exit__(self, *_):
        super().__exit__()
        self.consumer.close()


def reordered_keys(lines):
    """A retry or a rebalance may repeat a record, so only its first delivery counts."""
    newest, keys = {}, set()
    for line in dict.fromkeys(lines):
        key, producer, serial = line.split()
        if int(serial) < newest.get((key, producer), -1):
            keys.add(key)
        newest[key, producer] = max(int(serial), newest.get((key, producer), -1))
    return keys


class Scene:
    def __init__(self, cluster, stack, folder, command, environment, *, holds=True):
        self.cluster = cluster
        self.cairn = Cairn(cluster, bootstrap=cluster.bootstrap())
        self.count = 2
        self.cairn.run(f"topic create orders --partitions {self.count}")
        self.cairn.run("config alter group.charging.share.auto.offset.reset=earliest")
        self.cairn.run("group retries charging on --order key")
        self.output = Path(folder, "worker.txt")
        worker = Path(cluster.cairnd).parents[1] / "tests/integration/examples/header_worker"
        output = stack.enter_context(self.output.open("w"))
        self.start(stack, [worker], {"CAIRN_EXAMPLE_NODE": cluster.bootstrap()}, stdout=output)
        self.producers = [self.start(stack, command, environment, stdin=subprocess.PIPE) for _ in range(2)]
        self.slow = stack.enter_context(Group(cluster, "slow", "classic", not holds))
        self.fast = stack.enter_context(Group(cluster, "fast", "consumer", not holds))
        self.feeder = stack.enter_context(Feeder(self.producers))

    @staticmethod
    def start(stack, command, environment, **pipes):
        process = stack.enter_context(subprocess.Popen(command, env=os.environ | environment, text=True, **pipes))
        stack.callback(process.kill)
        return process

    def received(self):
        return {"slow": self.slow.lines, "fast": self.fast.lines, "worker": self.output.read_text().split("\n")[:-1]}

    def await_records(self, names, count):
        def have_arrived():
            return all(len(set(self.received()[name])) >= 2 * count for name in names)

        wait_until(f"{names} have {count} records of each producer", have_arrived, LIMIT_S, 0.2)

    def await_commits(self):
        """The command refuses groups without them."""
        self.cairn.until(f"topic alter orders --partitions {2 * self.count} --keep-order --dry-run", limit_s=LIMIT_S)

    def hold(self):
        return self.cairn.json("topic describe orders")["hold"]

    def double(self, flags, kills):
        self.await_records(["slow", "fast", "worker"], self.feeder.sent + 1)
        if flags != GIVE_UP:
            self.await_commits()
        self.slow.paused_below = self.count
        wait_until("the slow group pauses", lambda: self.slow.applied == self.count, LIMIT_S)
        self.await_records(["fast"], self.feeder.sent + KEYS)
        self.count *= 2
        say(self.cairn.run(f"topic alter orders --partitions {self.count} {flags}"))
        if kills:
            node = self.cluster.nodes[self.cairn.json("topic describe orders")["partitions"][0]["leader"]]
            node.kill()
        if flags != GIVE_UP:
            wait_until("the producers switch", lambda: self.hold()["held_records"] > 0, SWITCH_LIMIT_S, 0.5)
            self.cairn.until("topic describe orders", says='Waiting for group "slow" to finish', limit_s=LIMIT_S)
            check(max(self.fast.partitions) < self.count // 2, "a held partition has served records")
        elif kills:  # that makes the producers refresh their metadata
            wait_until("it reads a new partition", lambda: max(self.slow.partitions) >= self.count // 2, LIMIT_S)
        self.slow.paused_below = 0
        wait_until("the hold ends", lambda: self.hold() is None, LIMIT_S, 0.5)
        if kills:
            node.start()

    def finish(self):
        self.feeder.__exit__()
        for producer in self.producers:
            producer.stdin.close()
            check(producer.wait(LIMIT_S) == 0, "a producer has failed")
        self.await_records(["slow", "fast", "worker"], self.feeder.sent)
        return {name: len(reordered_keys(lines)) for name, lines in self.received().items()}


def run(prepare, flags, cluster, folder):
    clients.Confluent2().prepare()
    sys.path.append(clients.Confluent2.home)
    with contextlib.ExitStack() as stack:
        scene = Scene(cluster, stack, folder, *prepare(cluster, folder), holds=flags != GIVE_UP)
        scene.double(flags, kills=False)
        scene.double(flags, kills=True)
        reordered = scene.finish()
    say(f"reordered keys: {reordered}")
    check(any(reordered.values()) == (flags == GIVE_UP), f"with {flags}, the reordered keys are {reordered}")


def frozen_node(cluster, folder):
    """A node misses the addition, and then wakes up. Debian's librdkafka would go back to a smaller count."""
    clients.Confluent2().prepare()
    sys.path.append(clients.Confluent2.home)
    producer = ["/usr/bin/python3", PROGRAMS / "producer.py", "librdkafka", cluster.kafka_bootstrap()]
    with contextlib.ExitStack() as stack:
        scene = Scene(cluster, stack, folder, producer, {})
        scene.await_records(["slow", "fast", "worker"], KEYS)
        node = cluster.nodes[scene.cairn.json("topic describe orders")["partitions"][0]["leader"]]
        scene.cairn.bootstrap = ",".join(other.address for other in cluster.nodes.values() if other is not node)
        node.stop()
        scene.cairn.until(f"topic alter orders --partitions 4 {VARIANTS['']} -g slow -g fast -g charging")
        wait_until("the producers switch", lambda: scene.hold()["held_records"] > KEYS, SWITCH_LIMIT_S, 0.5)
        node.cont()
        wait_until("the hold ends", lambda: scene.hold() is None, LIMIT_S, 0.5)
        reordered = scene.finish()
    check(not any(reordered.values()), f"keys were reordered: {reordered}")


def refuses_compacted_topic(cluster, cairn):
    module = importlib.import_module("confluent_kafka.admin")
    admin = module.AdminClient({"bootstrap.servers": cluster.kafka_bootstrap(), "log_level": 0})
    cairn.run("topic create table --partitions 1 --config cleanup.policy=compact")
    admin.create_partitions([module.NewPartitions("table", 2)])["table"].result(LIMIT_S)
    cairn.run("produce table --fixed-key k", stdin="v\n")
    error = admin.create_partitions([module.NewPartitions("table", 3)])["table"].exception(LIMIT_S).args[0]
    check(error.name() == "POLICY_VIOLATION" and "--give-up-order" in error.str(), str(error))


def commands(cluster, _folder):
    """What the command refuses, previews and describes. The producer passes for Sarama: it stays connected."""
    clients.Confluent2().prepare()
    sys.path.append(clients.Confluent2.home)
    cairn = Cairn(cluster, bootstrap=cluster.bootstrap())
    cairn.run("topic create orders --partitions 2")
    cairn.run("topic alter orders --keep-order", 2, "needs --partitions")
    cairn.run("topic alter orders --partitions 4 --group billing", 2, "need --keep-order")
    cairn.run("topic alter orders --partitions 4 --release", 2, "cannot be combined")
    cairn.run("topic alter orders --partitions 5 --keep-order", 1, "such as 4 or 6")
    cairn.run("topic alter orders --partitions 4 --keep-order --give-up-order", 2, "cannot be combined")
    cairn.run("produce orders", stdin="no key\n")
    cairn.run("topic alter orders --partitions 4 --dry-run", says="could be altered")
    cairn.run("produce orders --fixed-key k", stdin="a key\n")
    cairn.run("topic alter orders --partitions 4 --config retention.ms=-1", 1, "--keep-order or --give-up-order")
    check("retention.ms" not in cairn.json("topic describe orders")["configs"], "a refused command has set a config")
    cairn.run("topic alter orders --partitions 4 --give-up-order --dry-run", says="--keep-order prevents that")
    refuses_compacted_topic(cluster, cairn)
    add = "topic alter orders --partitions 4 --keep-order"
    cairn.run(f"{add} --dry-run", says="late for EVERY reader")

    config = {"bootstrap.servers": cluster.kafka_bootstrap(), "client.id": "sarama", "log_level": 0, "acks": 0}
    producer = importlib.import_module("confluent_kafka").Producer(config)
    producer.produce("orders", "old")
    check(producer.flush(LIMIT_S) == 0, "the record was not delivered")
    cairn.until(f"{add} --dry-run", says="may wait up to 11 min")
    check(cairn.json(add)["producer_wait_ms"] == 11 * 60 * 1000, "the default wait is too short for Sarama")

    cairn.until("produce orders --partition 3", stdin="new\n")
    cairn.until("topic describe orders", says="held, with 1 record. Waiting for the producers to switch")
    cairn.run("topic delete orders")
    cairn.until("topic undelete orders")
    cairn.until("topic alter orders --release --dry-run", says="could be released")
    cairn.until("cluster check", says="are held, waiting for the producers")
    cairn.run("topic alter orders --release", says="Released")
    check(cairn.run("consume orders --partition 3") == "new\n", "the held record does not arrive")
    cairn.run("topic alter orders --release", says="has no held partitions")


# ---- the libraries: each returns the producer's command and environment ----


def librdkafka(kind, cluster, _folder):
    command = [sys.executable, PROGRAMS / "producer.py", kind, cluster.kafka_bootstrap()]
    return command, clients.Confluent2().environment()


def libcairn(cluster, _folder):
    """cairn produce takes the key out of the line, so it gets it twice."""
    produce = " ".join(Cairn(cluster, timeout="300s").words("produce orders --key-delimiter :", cluster.bootstrap()))
    return ["sh", "-c", f"sed -u 's/^[^ ]*/&:&/' | {produce}"], {}


def debians_kafka_python(cluster, _folder):
    return ["/usr/bin/python3", PROGRAMS / "producer.py", "kafka-python", cluster.kafka_bootstrap()], {}


def kafka_python(cluster, _folder):
    command = [sys.executable, PROGRAMS / "producer.py", "kafka-python", cluster.kafka_bootstrap()]
    return command, {"PYTHONPATH": libraries.python_packages(KAFKA_PYTHON)}


def kafkajs(cluster, _folder):
    clients.KafkaJs().prepare()
    return ["node", PROGRAMS / "producer.js", cluster.kafka_bootstrap()], clients.KafkaJs().environment()


def in_java(cluster, folder):
    client = clients.Java("4.4.0")
    client.prepare()
    path = f"{folder}:{client.jars}/*"
    subprocess.run(["javac", "-cp", path, "-d", folder, PROGRAMS / "Producer.java"], check=True)
    return ["java", "-Xmx192m", "-XX:TieredStopAtLevel=1", "-cp", path, "Producer", cluster.kafka_bootstrap()], {}


def in_go(library, cluster, folder):
    shutil.copy(PROGRAMS / "producer.go", folder)
    modules = " ".join("-require=" + module for module in (FRANZ_GO, SARAMA, KAFKA_GO))
    for step in "mod init producer", f"mod edit {modules}", "build -mod=mod":
        subprocess.run(["go", *step.split()], cwd=folder, check=True)
    return [Path(folder, "producer"), library, cluster.kafka_bootstrap()], {}


LIBRARIES = {
    **{kind: functools.partial(librdkafka, kind) for kind in ("librdkafka", "transactions")},
    "libcairn": libcairn,
    "kafka-python": kafka_python,
    "kafka-python-debian": debians_kafka_python,
    "kafkajs": kafkajs,
    "java": in_java,
    **{name: functools.partial(in_go, name) for name in ("franz-go", "sarama", "kafka-go")},
}
# After the loss of a node, only the producer wait may be left.
VARIANTS = {"": "--keep-order --producer-wait 20s", "-without-flag": GIVE_UP}

if __name__ == "__main__":
    TESTS = {
        name + suffix: functools.partial(run, LIBRARIES[name], VARIANTS[suffix])
        for name, suffix in itertools.product(LIBRARIES, VARIANTS)
    }
    sys.exit(main(__doc__, {"commands": commands, "frozen-node": frozen_node, **TESTS}))
