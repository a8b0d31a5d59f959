#!/usr/bin/env python3
"""Creates 100,000 partitions of three replicas and uses them: records, Kafka's metadata, the loss of a node, a restart
and a backup. The nodes need about 6 GiB of memory together. tests/bench/partitions.py shares the helpers.

  tests/integration/many_partitions.py BUILD_DIR [TOPICS]      each topic has 10,000 partitions
"""

import json
import socket
import struct
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import native
from cluster import Cluster, check, say, wait_until

LIMIT_S = 900
CONFIG = {"log.max.bytes": "8G", "memory.max.bytes": "2G"}
KAFKA_METADATA = 3
NODES = 8
PER_TOPIC = 10000
RECORDS = 20000  # of each topic; their keys reach most of its partitions


def status(node):
    with node.client(LIMIT_S) as client:
        return client.status()


def leaderships(node):
    return sum(shard["leading"] for shard in status(node)["shards"])


def create_topics(cluster, names, partitions, replicas):
    """From eight clients at once, like an operator's script."""

    def create(name):
        try:
            with cluster.running()[0].client(LIMIT_S) as client:
                client.create_topic(name, partitions, replicas, timeout_ms=300000)
        except native.NativeError as error:
            if error.name != "TOPIC_EXISTS":
                raise
        return True

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda name: wait_until(f"topic {name} is created", lambda: create(name), LIMIT_S), names))


def wait_led(cluster, partitions, interval_s=1):
    """Every running node knows of so many partitions, and of a leader for each."""
    for node in cluster.running():

        def led(node=node):
            cluster.check_running()
            now = status(node)
            return now["partitions"] == partitions and now["without_leader"] == 0

        wait_until(f"node {node.id} knows a leader for each of {partitions} partitions", led, LIMIT_S, interval_s)


def kafka_metadata(node):
    """The response to a Metadata request of version 1 for all topics."""
    request = struct.pack(">hhihi", KAFKA_METADATA, 1, 0, -1, -1)
    with socket.create_connection(("127.0.0.1", node.kafka_port), LIMIT_S) as connection:
        connection.sendall(struct.pack(">i", len(request)) + request)
        with connection.makefile("rb") as stream:
            (size,) = struct.unpack(">i", stream.read(4))
            return stream.read(size)


def kafka_leaders(node):
    """The leader of each partition, topic by topic."""
    data, at = kafka_metadata(node), 4

    def take(layout):
        nonlocal at
        values = struct.unpack_from(">" + layout, data, at)
        at += struct.calcsize(">" + layout)
        return values

    def text():
        return take(f"{max(0, take('h')[0])}s")[0].decode()

    def array(item):
        return [item() for _ in range(take("i")[0])]

    def partition():
        _, _, leader = take("hii")
        array(lambda: take("i"))
        array(lambda: take("i"))
        return leader

    def topic():
        _, name, _ = take("h"), text(), take("b")
        return name, array(partition)

    array(lambda: (take("i"), text(), take("i"), text()))
    take("i")
    return dict(array(topic))


def check_kafka_metadata(cluster, topics):
    living = {node.id for node in cluster.running()}

    def complete():
        leaders = kafka_leaders(cluster.running()[0])
        return all(len(leaders[name]) == PER_TOPIC and set(leaders[name]) <= living for name in topics)

    wait_until("Kafka's metadata has a living leader for each partition", complete, LIMIT_S, 1)


def main():
    build = Path(sys.argv[1]).resolve()
    topics = [f"t-{i}" for i in range(int(sys.argv[2]) if len(sys.argv) > 2 else 10)]
    records = [f"{i}={i}" for i in range(RECORDS)]
    with Cluster(
        str(build / "node" / "cairnd"), NODES, config={**CONFIG, "raft.failure.detection.ms": 3000}
    ) as cluster:

        def attempt(line, stdin=""):
            words = [build / "client" / "cairn", *line.split(), "-b", cluster.bootstrap(), "--timeout", f"{LIMIT_S}s"]
            return subprocess.run(words, input=stdin, capture_output=True, text=True, check=False)

        def cairn(line, stdin=""):
            done = attempt(line, stdin)
            check(done.returncode == 0, f"cairn {line} ended with {done.returncode}: {done.stderr}")
            return done.stdout

        cluster.start()
        cluster.wait_formed(limit_s=LIMIT_S)
        for name in topics:
            create_topics(cluster, [name], PER_TOPIC, 3)
            say(f"{name} is created")
        wait_led(cluster, len(topics) * PER_TOPIC)
        check_kafka_metadata(cluster, topics)
        say("all partitions have a leader")
        for name in topics:
            cairn(f"produce {name} -K =", "\n".join(records))
        say("the records are written")

        cluster.nodes[1].kill()
        check_kafka_metadata(cluster, topics)
        for name in topics:
            check(sorted(cairn(f"consume {name} -F %k=%v\\n").split()) == sorted(records), f"{name} has other records")
        say("they can be read without node 1")

        cluster.nodes[1].start()
        wait_led(cluster, len(topics) * PER_TOPIC)
        check(len(json.loads(cairn("topic list --json"))) == len(topics), "a topic is not listed")
        cairn(f"config set bucket.url=file://{cluster.dir}/bucket backup.pause.max.ms=5000")  # for a busy machine
        wait_until("a complete restore point", lambda: attempt("backup now").returncode == 0, LIMIT_S, 5)
        say("the backup is complete")
        wait_until("the cluster is healthy", lambda: attempt("cluster check").returncode == 0, LIMIT_S, 5)


if __name__ == "__main__":
    main()
