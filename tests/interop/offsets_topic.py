#!/usr/bin/env python3
"""Other people's clients follow __consumer_offsets on three real nodes. Needs Maven, a JDK and Go.

  offsets    kafka-console-consumer with Kafka's OffsetsMessageFormatter
  members    the same with GroupMetadataMessageFormatter, in a group of the consumer protocol (KIP-848)
  franz-go   the client of kminion
  sarama     the client of Burrow

Except in `members`, groups commit and are deleted while each node is killed once, and then all together."""

import concurrent.futures
import contextlib
import json
import pathlib
import shutil
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))

from cluster import check, wait_until
from exactly_once import FRANZ_GO, HERE, cairn, main
from reassign import fetch

LIMIT_S = 120
SARAMA = "github.com/IBM/sarama@v1.63.0"
FORMATTERS = "org.apache.kafka.tools.consumer."


def must(cluster, line, text=""):
    done = cairn(cluster, *line.split(), "--timeout=60", text=text)
    check(done.returncode == 0, f"cairn {line}: {done.stderr}")


def objects_in(text):
    """Kafka's formatters print no line breaks, and the last object may be incomplete."""
    with contextlib.suppress(json.JSONDecodeError):
        while True:
            text = text.lstrip()
            value, end = json.JSONDecoder().raw_decode(text)
            yield value
            text = text[end:]


@contextlib.contextmanager
def running(command, folder):
    """Yields a function that returns the JSON objects that @command has printed so far."""
    path = pathlib.Path(folder, "output")

    def printed():
        check(process.poll() is None, "the reader has ended")
        return list(objects_in(path.read_text()))

    with path.open("w") as out, subprocess.Popen(command, stdout=out, cwd=folder) as process:
        try:
            yield printed
        finally:
            process.kill()


def commits_in(lines):
    commits = {}
    for line in lines:
        if "key" in line:
            key = line["key"]["data"]
            commits[key["group"], key["topic"]] = line["value"] and line["value"]["data"]["offset"]
    return {key: offset for key, offset in commits.items() if offset is not None}


class Groups:
    """Consumes topics of one partition, and knows what has been committed."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.ends = {}
        self.commits = {}

    def consume(self, topic, groups):
        if topic not in self.ends:
            must(self.cluster, f"topic create {topic} --partitions 1 --replicas 3")
        must(self.cluster, f"produce --topic {topic}", "a\nb\n")
        self.ends[topic] = self.ends.get(topic, 0) + 2
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda group: must(self.cluster, f"consume --topic {topic} --group {group}"), groups))
        self.commits.update({(group, topic): self.ends[topic] for group in groups})

    def delete(self, command, name):
        must(self.cluster, f"{command} {name}")
        self.ends.pop(name, None)
        self.commits = {key: offset for key, offset in self.commits.items() if name not in key}


def follow(cluster, folder, command, *, says_ready):
    groups = Groups(cluster)
    names = [f"g{i}" for i in range(6)]
    groups.consume("orders", names)
    groups.consume("visits", names[:2])
    with running(command, folder) as printed:

        def agree(when):
            wait_until(f"the reader has all commits {when}", lambda: commits_in(printed()) == groups.commits, LIMIT_S)

        agree("from before it started")
        wait_until("the reader is ready", lambda: not says_ready or {"ready": True} in printed(), LIMIT_S)
        for node in cluster.nodes.values():
            groups.delete("group delete", names.pop())
            node.kill()
            groups.consume("orders", names)
            node.start()
            cluster.wait_formed(3)
            agree("after a failover")
        groups.delete("topic delete --purge", "visits")
        cluster.power_cut()
        cluster.restart_all()
        groups.consume("visits", names[:1])
        agree("after a restart")


def console_consumer(cluster, formatter, *options):
    java = ["java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", fetch("4.4.0") + "/*"]
    source = ["--bootstrap-server", cluster.kafka_bootstrap(), "--topic", "__consumer_offsets", "--from-beginning"]
    return [*java, FORMATTERS + "ConsoleConsumer", *source, "--formatter", FORMATTERS + formatter, *options]


def offsets(cluster, folder):
    follow(cluster, folder, console_consumer(cluster, "OffsetsMessageFormatter"), says_ready=False)


def members(cluster, folder):
    must(cluster, "topic create orders")
    kcat = ["kcat", "-q", "-b", cluster.kafka_bootstrap(), "-X", "client.id=till", "-G", "shop", "orders"]
    options = "--group", "watcher", "--command-property", "group.protocol=consumer"
    command = console_consumer(cluster, "GroupMetadataMessageFormatter", *options)

    def last_value():
        return ([{}] + [line["value"] for line in printed() if line["key"]["data"]["group"] == "shop"])[-1]

    def assigned():
        return [m["clientId"] for m in last_value().get("data", {}).get("members", []) if m["assignment"]]

    with running(command, folder) as printed:
        with subprocess.Popen(kcat) as member:
            try:
                wait_until("the member has an assignment", lambda: assigned() == ["till"], LIMIT_S)
            finally:
                member.terminate()
        wait_until("the group is empty", lambda: last_value()["data"]["members"] == [], LIMIT_S)
        must(cluster, "group delete shop")
        wait_until("the group has a tombstone", lambda: last_value() is None, LIMIT_S)


def in_go(client):
    def test(cluster, folder):
        shutil.copy(pathlib.Path(HERE, "programs/offsets/monitor.go"), folder)
        for step in "mod init monitor", f"mod edit -require={FRANZ_GO} -require={SARAMA}", "build -mod=mod":
            subprocess.run(["go", *step.split()], cwd=folder, check=True)
        follow(cluster, folder, ["./monitor", client, cluster.kafka_bootstrap()], says_ready=True)

    return test


if __name__ == "__main__":
    TESTS = {"offsets": offsets, "members": members, "franz-go": in_go("franz-go"), "sarama": in_go("sarama")}
    sys.exit(main(__doc__, TESTS))
