#!/usr/bin/env python3
"""tiering.py BUILD_DIR [GIB [minio|azurite]]: pushes 20 GiB through nodes with logs of 1 GiB into a bucket, while nodes
are killed and the server goes down. The Java client and librdkafka read all of it back. A new cluster restores it.
After retention, the bucket has no segment that is not referenced. It needs free disk space of about 2.5 times the data.
"""

import concurrent.futures
import contextlib
import importlib
import itertools
import json
import random
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent / name) for name in ("integration", "interop", "mirror")]

# isort: split
from backup import BUILD, Cairn, url_of
from clients import Confluent2
from cluster import Cluster, Deadline, check, say, wait_until
from kafka_source import java
from s3_servers import BUCKET, SERVERS, MinIO

Confluent2().prepare()
sys.path.insert(0, Confluent2.home)
kafka = importlib.import_module("confluent_kafka")

TOPIC = "history"
PARTITIONS = 6
SIZE = 32 << 10
GIB = 1 << 30
RECORDS = int(float(sys.argv[2] if len(sys.argv) > 2 else 20) * GIB) // SIZE // PARTITIONS  # of each partition
POOL = random.Random(1).randbytes(4 << 20)
LIMIT_S = 900
QUICK_DELETION = "backup.retention.ms=10000 backup.delete.delay.ms=2000"


def value_of(partition, offset):
    """ReadHistory.java computes the same."""
    begin = (offset * PARTITIONS + partition) % (len(POOL) - SIZE)
    return POOL[begin : begin + SIZE]


@contextlib.contextmanager
def new_cluster(server, shards):
    config = {"bucket.credentials.file": server.credentials, "log.max.bytes": "1G"}
    with Cluster(str(BUILD / "node" / "cairnd"), shards=shards, config=config) as cluster:
        cluster.start()
        cluster.wait_formed(limit_s=LIMIT_S)
        cairn = Cairn(cluster)
        often = "backup.interval.ms=5000 backup.pause.max.ms=5000"
        cairn.until(f"config set bucket.url={url_of(server)} {server.config} {often}")
        yield cairn


def describe(cairn):
    def all_leaders_answer():
        partitions = json.loads(cairn.until(f"topic describe {TOPIC} --json"))["partitions"]
        return partitions if all(p["tiered"] for p in partitions) else None

    return wait_until("all partitions are described", all_leaders_answer, LIMIT_S, 0.5)


class Writer:
    """An idempotent producer on its own thread, so record N of a partition must get offset N."""

    def __init__(self, cluster, threads):
        self.acknowledged, self.stopped = 0, False
        config = {"enable.idempotence": True, "message.timeout.ms": 0, "log_level": 2}
        self.producer = kafka.Producer({"bootstrap.servers": cluster.kafka_bootstrap(), **config})
        self.writing = threads.submit(self.run)

    def delivered(self, error, _):
        check(error is None, f"a record was not delivered: {error}")
        self.acknowledged += 1

    def drain(self, in_flight):
        while len(self.producer) > in_flight:
            check(not self.stopped, "the test has ended")
            self.producer.poll(0.05)

    def run(self):
        for offset, partition in itertools.product(range(RECORDS), range(PARTITIONS)):
            self.drain(1000)
            self.producer.produce(TOPIC, value_of(partition, offset), partition=partition, on_delivery=self.delivered)
        self.drain(0)

    def wait_until(self, what, condition, interval_s):
        """Ends at once with the producer's error, if it has one."""
        wait_until(what, lambda: (self.writing.done() and self.writing.result()) or condition(), LIMIT_S, interval_s)

    def wait_for(self, share):
        self.wait_until(f"{share:.0%} are written", lambda: self.acknowledged >= share * RECORDS * PARTITIONS, 0.05)
        say(f"{self.acknowledged * SIZE / GIB:.1f} GiB are acknowledged")


def kill_leader(cairn, partition):
    node, _ = cairn.cluster.leader(TOPIC, partition, limit_s=LIMIT_S)
    node.kill()
    cairn.cluster.leader(TOPIC, partition, not_node=node, limit_s=LIMIT_S)
    return node


def long_outage(cairn, server, writer):
    """Lasts until the tiered topic is refused. The other topic must still be accepted then."""
    server.stop()

    def is_refused():
        check(not writer.writing.done(), "all records were written before a log was nearly full; use more data")
        return "tier_records_refused" in (cairn.findings() or ())

    writer.wait_until("the topic is refused", is_refused, 0.5)
    cairn.write("orders", ((i, "x" * 1000) for i in range(10000)))
    kill_leader(cairn, 0).start()
    cairn.write("orders", [("last", "after a change of leader")])
    say("without the bucket, only the tiered topic is refused")
    server.start()


def write_under_faults(cairn, server):
    with concurrent.futures.ThreadPoolExecutor() as threads:
        writer = Writer(cairn.cluster, threads)
        try:
            writer.wait_for(0.05)
            kill_leader(cairn, 0).start()
            writer.wait_for(0.15)
            long_outage(cairn, server, writer)
            writer.wait_for(0.4)
            away = kill_leader(cairn, 1)  # for so long that it needs snapshots afterwards
            writer.wait_for(0.55)
            away.start()
            writer.wait_for(0.65)
            server.stop()
            cairn.cluster.power_cut()
            cairn.cluster.restart_all()
            server.start()
            writer.wait_for(0.8)
            cairn.until(f"topic alter {TOPIC} --config backup.enable=true")
            writer.wait_for(0.9)
            kill_leader(cairn, 2).start()
            writer.wait_for(1)
        finally:
            writer.stopped = True


def read_with_librdkafka(cairn, starts=(0,) * PARTITIONS, halfway=lambda: None):
    config = {"group.id": "reader", "auto.offset.reset": "error", "enable.auto.commit": False, "log_level": 2}
    consumer = kafka.Consumer(
        {"bootstrap.servers": cairn.cluster.kafka_bootstrap(), "fetch.queue.backoff.ms": 10, **config}
    )
    offsets = list(starts)
    consumer.assign([kafka.TopicPartition(TOPIC, i, offset) for i, offset in enumerate(offsets)])
    deadline = Deadline(LIMIT_S)
    with contextlib.closing(consumer):
        while min(offsets) < RECORDS:
            check(not deadline.passed(), f"librdkafka is stuck at {offsets}")
            for message in consumer.consume(100, 0.2):
                check(message.error() is None, f"librdkafka reports {message.error()}")
                partition, offset = message.partition(), message.offset()
                check(offset == offsets[partition], f"partition {partition} goes from {offsets[partition]} to {offset}")
                check(message.value() == value_of(partition, offset), f"record {partition}:{offset} has changed")
                offsets[partition] += 1
                deadline = Deadline(LIMIT_S)
                if (partition, offset) == (0, RECORDS // 2):
                    halfway()
    say(f"librdkafka has read {(sum(offsets) - sum(starts)) * SIZE / GIB:.1f} GiB")


def read_with_java(cairn, server):
    """It begins while the bucket is down."""
    pool = Path(cairn.cluster.dir) / "pool"
    pool.write_bytes(POOL)
    arguments = [cairn.cluster.kafka_bootstrap(), TOPIC, pool, *map(str, (PARTITIONS, RECORDS, SIZE))]
    failures = read_failures(cairn)
    server.stop()
    with subprocess.Popen([*java(), "-XX:TieredStopAtLevel=4", HERE / "ReadHistory.java", *arguments]) as reader:
        try:
            wait_until("a read fails", lambda: reader.poll() is not None or read_failures(cairn) > failures, LIMIT_S, 1)
            server.start()
            check(reader.wait(4 * LIMIT_S) == 0, "the Java client has failed; its message is above")
        finally:
            reader.kill()
    say("the Java client has read everything")


def read_failures(cairn):
    return sum(node.log().count("tier_read_failed") for node in cairn.cluster.nodes.values())


def cluster_id(cairn):
    return json.loads(cairn.until("cluster status --json"))["cluster_id"]


def segments_in_bucket(server, cairn):
    """For each group that has segments, their first offsets and ends. MinIO keeps an object as a directory."""
    folder, found = f"prod/{cluster_id(cairn)}/groups", {}
    if isinstance(server, MinIO):
        paths = [path.parent for path in (server.data / BUCKET / folder).glob("*/seg-*/xl.meta")]
    else:
        paths = [Path(key) for key in server.keys(BUCKET, folder) if "/seg-" in key]
    for path in paths:
        _, first, last, _ = path.name.split("-")
        found.setdefault(path.parent.name, []).append((int(first), int(last) + 1))
    return [sorted(segments) for segments in found.values()]


def only_referenced_segments_remain(server, cairn):
    """A partition's segments then begin with the one that has its log start, and have neither gaps nor overlaps."""

    def is_exact():
        wanted = sorted((p["log_start"], p["tiered"]["remote_end"]) for p in describe(cairn))
        found = sorted(segments_in_bucket(server, cairn), key=lambda segments: segments[-1][1])
        return len(found) == PARTITIONS and all(
            any(
                segments[0][0] <= start < segments[0][1]
                and segments[-1][1] == end
                and all(a[1] == b[0] for a, b in itertools.pairwise(segments))
                for segments in found
            )
            for start, end in wanted
        )

    wait_until("only the segments of the partitions remain", is_exact, LIMIT_S, 2)


def expire(server, cairn):
    cairn.until(f"config set {QUICK_DELETION} --yes")
    only_referenced_segments_remain(server, cairn)
    say("the kills and outages have left no unreferenced segment")
    cairn.run(f"topic alter {TOPIC} --config retention.bytes={RECORDS * SIZE // 2} --yes")
    wait_until("retention deletes", lambda: all(p["log_start"] > 0 for p in describe(cairn)), LIMIT_S, 1)
    only_referenced_segments_remain(server, cairn)
    say("retention has left no unreferenced segment")
    read_with_librdkafka(cairn, [p["log_start"] for p in describe(cairn)])
    cairn.run(f"topic delete {TOPIC} --purge --yes")
    wait_until("no segment remains", lambda: not segments_in_bucket(server, cairn), LIMIT_S, 2)
    say("the purged topic has left no segment")


def main():
    with SERVERS[sys.argv[3] if len(sys.argv) > 3 else "minio"]() as server, new_cluster(server, shards=1) as source:
        source.until(f"config set {QUICK_DELETION} --yes")
        source.run("topic create orders --partitions 3")
        # Backups of the topic begin later, or their packs would need as much space again.
        tiered = "-c remote.storage.enable=true -c retention.ms=-1 -c backup.enable=false"
        source.run(f"topic create {TOPIC} --partitions {PARTITIONS} {tiered}")
        write_under_faults(source, server)
        remote = sum(p["tiered"]["remote_bytes"] for p in describe(source))
        check(remote >= RECORDS * PARTITIONS * SIZE - GIB, f"only {remote} bytes are in the bucket")

        read_with_java(source, server)

        def faults():
            server.stop()
            kill_leader(source, 0).start()
            server.start()

        read_with_librdkafka(source, halfway=faults)

        source.until("config set backup.retention.ms=86400000")
        point = json.loads(source.until("backup now --json"))["point"]
        with new_cluster(server, shards=1) as restored:
            restored.run(f"restore --from {url_of(server)} --cluster {cluster_id(source)} --point {point} --no-wait")
            restored.until("restore status --wait")
            restored.run("restore finish")
            say("a new cluster has restored the backup")
            expire(server, source)
            read_with_librdkafka(restored)


if __name__ == "__main__":
    main()
