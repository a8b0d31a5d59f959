#!/usr/bin/env python3
"""A topic is deleted, created again and undeleted under running clients, on three real nodes.

Every consumer must receive every record that is within its reach, every producer must go on, and readers of
__consumer_offsets must agree with OffsetFetch after each step."""

import argparse
import importlib
import pathlib
import signal
import struct
import subprocess
import sys
import threading
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent), str(HERE.parent / "integration")]

from cairntest import Cairn, Cluster, TestFailure, check, fail, say, wait_until
from clients import Confluent2, Java

LIMIT_S = 120
TOPIC = "orders"
OFFSETS = "__consumer_offsets"
EARLIEST = "auto.offset.reset=earliest"
COOPERATIVE_JAVA = "org.apache.kafka.clients.consumer.CooperativeStickyAssignor"


class Program:
    """A running client, and the lines that it has printed."""

    def __init__(self, cluster, name, command, environment=None):
        self.name = name
        self.lines = set()
        self.process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1, env=environment
        )
        cluster.checkers.append(self.process)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        for line in self.process.stdout:
            self.lines.add(line.strip())

    def wait_for(self, values):
        def complete():
            check(self.process.poll() is None, f"{self.name} has ended")
            return self.lines.issuperset(values)

        try:
            wait_until(self.name, complete, LIMIT_S, 0.1)
        except TestFailure as e:
            errors = [line for line in self.lines.copy() if line.startswith("error")]
            raise TestFailure(f"{e}: it lacks {[v for v in values if v not in self.lines]}; {errors}") from None


class Monitor:
    """Follows __consumer_offsets from its beginning."""

    def __init__(self, kafka, config):
        self.commits = {}
        self.consumer = kafka.Consumer({**config, "group.id": "monitor", "enable.auto.commit": False})
        partitions = self.consumer.list_topics(OFFSETS, LIMIT_S).topics[OFFSETS].partitions
        self.consumer.assign([kafka.TopicPartition(OFFSETS, p, kafka.OFFSET_BEGINNING) for p in partitions])

    def follow(self):
        for record in self.consumer.consume(1000, 0.2):
            if record.error() or not record.key().startswith(b"\0\1"):
                continue
            key = record.key()
            end = 4 + struct.unpack_from(">h", key, 2)[0]
            name = (key[4:end].decode(), key[end + 2 : -4].decode())
            if record.value() is None:
                self.commits.pop(name, None)
            else:
                self.commits[name] = struct.unpack_from(">q", record.value(), 2)[0]
        return self.commits


class Scenario:
    def __init__(self, cluster, java):
        self.cluster = cluster
        self.cairn = Cairn(cluster)
        self.java = java
        self.kafka = importlib.import_module("confluent_kafka")
        self.config = {"bootstrap.servers": cluster.kafka_bootstrap(), "log_level": 0}
        self.admin = importlib.import_module("confluent_kafka.admin").AdminClient(self.config)
        self.consumers = []
        self.producers = []
        self.groups = ["standalone"]  # those with committed offsets
        self.monitor = None

    def start(self, client, name, role, *settings):
        arguments = [self.cluster.kafka_bootstrap(), TOPIC, role, *settings]
        if client == "java":
            command = [*self.java.command()[:-1], "Lifecycle"]
        else:
            command = [sys.executable, HERE / "programs/lifecycle/client.py"]
        name = f"{client}-{name}"
        if role != "producer":
            arguments.append(f"group.id={name}")
        if role == "share":
            self.cairn.run(f"config set group.{name}.share.auto.offset.reset=earliest")
        if role == "consumer":
            self.groups.append(name)
            arguments.append("auto.commit.interval.ms=500")
        environment = {**self.cairn.environment, **Confluent2().environment()}
        program = Program(self.cluster, name, [*command, *arguments], environment)
        (self.producers if role == "producer" else self.consumers).append(program)

    def start_clients(self):
        for client in ["rdkafka", "java"] if self.java else ["rdkafka"]:
            cooperative = COOPERATIVE_JAVA if client == "java" else "cooperative-sticky"
            self.start(client, "classic", "consumer", EARLIEST)
            self.start(client, "cooperative", "consumer", EARLIEST, f"partition.assignment.strategy={cooperative}")
            self.start(client, "848", "consumer", EARLIEST, "group.protocol=consumer")
            self.start(client, "share", "share")
            self.start(client, "idempotent", "producer", "enable.idempotence=true")
        for protocol in ("classic", "consumer"):
            group = f"libcairn-{protocol}"
            line = f"consume {TOPIC} --follow --from earliest --group {group} -X group_protocol={protocol}"
            self.consumers.append(Program(self.cluster, group, self.cairn.words(line), self.cairn.environment))
            self.groups.append(group)

    def write(self, prefix, count):
        """Each running producer writes `count` records. Returns their values."""
        written = []
        for producer in self.producers:
            values = [f"{prefix}-{producer.name}-{i}" for i in range(count)]
            producer.process.stdin.write("".join(value + "\n" for value in values))
            producer.wait_for(values)
            written += values
        return written

    def committed(self):
        commits = {}
        for group in self.groups:
            request = [self.kafka.ConsumerGroupTopicPartitions(group)]
            found = self.admin.list_consumer_group_offsets(request)[group].result().topic_partitions
            commits.update({(group, p.topic): p.offset for p in found if p.offset >= 0})
        return commits

    def expect(self, step, values, end):
        """All consumers receive `values`, and the members commit `end`."""
        for consumer in self.consumers:
            consumer.wait_for(values)
        wanted = {(group, TOPIC): end for group in self.groups[1:]}
        wait_until(f"the commits {step}", lambda: wanted.items() <= self.committed().items(), LIMIT_S, 0.2)
        self.compare(step)

    def compare(self, step):
        self.monitor = self.monitor or Monitor(self.kafka, self.config)
        late = Monitor(self.kafka, self.config)
        for name, monitor in (("running", self.monitor), ("new", late)):
            what = f"a {name} reader of {OFFSETS} agrees with OffsetFetch {step}"
            wait_until(what, lambda monitor=monitor: monitor.follow() == self.committed(), LIMIT_S)
        late.consumer.close()
        say(f"ok {step}")

    def signal_consumers(self, number):
        for consumer in self.consumers:
            consumer.process.send_signal(number)
        if number == signal.SIGSTOP:
            time.sleep(1)  # their last fetches end, so that they really miss the next records

    def create(self):
        self.cairn.run(f"topic create {TOPIC} --partitions 1 --replicas 3")

    def run(self):
        self.create()
        for _ in range(2):  # the next topic of this name has lower leader epochs
            node, _ = self.cluster.leader(TOPIC, 0)
            node.term()
            node.start()
            self.cluster.wait_formed(limit_s=LIMIT_S)
        self.start_clients()
        first = self.write("first", 10)
        self.cairn.run(f"group reset-offsets standalone --topic {TOPIC} --to-offset 3 --execute")
        self.expect("at the start", first, len(first))

        # The consumers' positions are valid offsets in the new topic, so no error tells them that they are wrong.
        self.signal_consumers(signal.SIGSTOP)
        unread = self.write("unread", 40)
        self.cairn.run(f"topic delete {TOPIC}")
        self.create()
        second = self.write("second", 25)
        self.signal_consumers(signal.SIGCONT)
        self.expect("after the topic was created again", second, len(second))

        self.cairn.run(f"topic undelete {TOPIC} --replace", says='group "standalone": partition 0 at 3')
        third = self.write("third", 5)
        self.expect("after the undelete", unread + third, len(first + unread + third))

        for program in self.consumers + self.producers:
            program.process.kill()
        for deleted in self.cairn.json("topic list --deleted")["topics"]:  # clients may have created more than one
            self.cairn.run(f"topic purge {TOPIC} --id {deleted['id']}")
        self.compare("after the replaced topics were purged")
        for line in (
            f"topic delete {TOPIC}",
            f"topic undelete {TOPIC}",
            f"topic delete {TOPIC}; topic undelete {TOPIC} --as renamed",
            f"topic delete renamed; topic undelete renamed --as x; topic delete x; topic undelete x --as {TOPIC}",
            f"group reset-offsets standalone --topic {TOPIC} --to-offset 5 --execute",
            f"topic delete {TOPIC}; group delete standalone; topic undelete {TOPIC}",
            f"topic delete {TOPIC}; topic purge {TOPIC}",
        ):
            for command in line.split("; "):
                self.cairn.run(command)
            self.compare(f'after "{line}"')
        self.monitor.consumer.close()


def prepare_java(version):
    java = Java(version)
    java.prepare()
    source = HERE / "programs/lifecycle/Lifecycle.java"
    subprocess.run(["javac", "-cp", f"{java.jars}/*", "-d", f"{java.home}/classes", source], check=True)
    return java


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build-dir", required=True)
    parser.add_argument("--java", metavar="VERSION", help="also run this version of the Java client")
    arguments = parser.parse_args()
    try:
        Confluent2().prepare()
        sys.path.insert(0, Confluent2.home)
        java = prepare_java(arguments.java) if arguments.java else None
        with Cluster.started(arguments.build_dir, nodes=3) as cluster:
            Scenario(cluster, java).run()
    except TestFailure as e:
        fail(str(e))


if __name__ == "__main__":
    main()
