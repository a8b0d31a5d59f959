#!/usr/bin/python3
"""Measures scheduled delivery on three nodes with many pending records: memory, lateness, a burst, a failover, and what
it costs other topics. Ten million records of 100 bytes need about 20 GB of disk."""

import argparse
import contextlib
import random
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import confluent_kafka as kafka

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, check, say, wait_until

LIMIT_S = 900
CHUNK = 1000000
RATE = 1000
LEAD_S = 5  # from writing a steady stream until its first record is due
DAY_MS = 86400000


def now_ms():
    return int(time.time() * 1000)


class Bench:
    def __init__(self, args, cluster):
        self.args = args
        self.cluster = cluster
        self.cairn = Cairn(cluster, timeout=f"{LIMIT_S}s")
        self.client = {"bootstrap.servers": cluster.kafka_bootstrap(), "log_level": 0}
        self.value = "v" * args.bytes
        for topic in ("plain", "target"):
            self.cairn.run(f"topic create {topic} -p {args.partitions}")

    def produce(self, topic, prefix, n, due_ms):
        """Returns the records per second."""
        with tempfile.TemporaryFile("w+") as lines:
            lines.writelines(f"{prefix}-{i}:{self.value}\n" for i in range(n))
            lines.seek(0)
            command = self.cairn.words(f"produce {topic} -K : --header deliver_at={due_ms}")
            begin = time.monotonic()
            subprocess.run(command, stdin=lines, env=self.cairn.environment, check=True)
            return n / (time.monotonic() - begin)

    def plain_rate(self):
        return max(self.produce("plain", "burst", self.args.burst, now_ms()) for _ in range(3))

    def consumer(self):
        return contextlib.closing(kafka.Consumer({**self.client, "group.id": "bench", "fetch.wait.max.ms": 50}))

    def ends(self, consumer):
        partitions = [kafka.TopicPartition("target", p, kafka.OFFSET_END) for p in range(self.args.partitions)]
        return consumer.offsets_for_times(partitions, LIMIT_S)

    def rss(self):
        """Each node's lowest within some seconds, because a pass of compaction borrows up to 50 MB."""
        samples = []
        for _ in range(5 * self.args.seconds):
            samples.append([node.rss() for node in self.cluster.running()])
            time.sleep(0.2)
        return sum(map(min, zip(*samples, strict=True)))

    def fill_topic(self, topic, configs):
        """Returns the nodes' RSS afterwards."""
        self.cairn.run(f"topic create {topic} -p {self.args.partitions} {configs}")
        for first in range(0, self.args.pending, CHUNK):
            self.produce(topic, f"idle-{first}", min(CHUNK, self.args.pending - first), now_ms() + DAY_MS)
        return self.rss()

    def fill(self):
        """An ordinary compacted topic comes first. It fills the caches and pools, which any topic would."""
        before = self.fill_topic("table", "-c cleanup.policy=compact")
        after = self.fill_topic("timers", "-c schedule.target=target -c schedule.max.pending=100000000")
        say(f"memory: {(after - before) / self.args.pending:.1f} bytes of RSS for each pending record")
        say(f"the nodes have {before / 1e6:.0f} MB without the schedule topic, and {after / 1e6:.0f} MB with it")

    def steady(self, name, fault=None):
        """Returns the sorted lateness in ms. The records are due in random order, so they are scattered in the log."""
        n = RATE * self.args.seconds
        producer = kafka.Producer({**self.client, "partitioner": "murmur2", "enable.idempotence": True})
        late = {}
        with self.consumer() as consumer:
            consumer.assign(self.ends(consumer))
            begin_ms = now_ms() + 1000 * LEAD_S
            for i in random.sample(range(n), n):
                due = str(begin_ms + i * 1000 // RATE)
                producer.produce("timers", self.value, f"{name}-{i}", headers={"deliver_at": due})
            check(producer.flush(LIMIT_S) == 0, "records get no acknowledgement")
            while len(late) < n:
                record = consumer.poll(LIMIT_S)
                check(record is not None, f"only {len(late)} of {n} records have arrived")
                if record.error() is None:
                    check(record.key() not in late, f"{record.key()} has arrived twice")
                    late[record.key()] = now_ms() - int(dict(record.headers())["scheduled_for"])
                if fault is not None and len(late) == RATE:
                    fault()
                    fault = None
        check(min(late.values()) >= 0, "a record has arrived early")
        return sorted(late.values())

    def burst(self):
        """Returns the records per second. The pause makes all of them due at once."""
        with self.consumer() as consumer:
            end = sum(p.offset for p in self.ends(consumer)) + self.args.burst
            self.cairn.run("topic alter timers -c schedule.paused=true")
            self.produce("timers", "burst", self.args.burst, now_ms())
            begin = time.monotonic()
            self.cairn.run("topic alter timers -c schedule.paused=false")
            wait_until("the burst", lambda: sum(p.offset for p in self.ends(consumer)) == end, LIMIT_S, 0.02)
            return self.args.burst / (time.monotonic() - begin)

    def run(self):
        alone = self.plain_rate()
        self.fill()
        late = self.steady("steady")
        say(f"lateness at {RATE}/s: p50 {late[len(late) // 2]} ms, p99 {late[len(late) * 99 // 100]} ms")
        beside = self.plain_rate()
        say(f"plain produce: {alone:.0f} records/s without a schedule topic, {beside:.0f} beside it")
        rate = self.burst()
        say(f"burst of {self.args.burst}: {rate:.0f} records/s, {rate / max(alone, beside):.2f} of plain produce")
        victim = self.cluster.leader("timers", 0)[0]
        say(f"a node is killed: the latest record is {self.steady('failover', victim.kill)[-1]} ms late")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build-dir", type=lambda path: Path(path).resolve(), default="build/release")
    parser.add_argument("--pending", type=int, default=10000000)
    parser.add_argument("--burst", type=int, default=1000000)
    parser.add_argument("--partitions", type=int, default=16)
    parser.add_argument("--bytes", type=int, default=100, help="of each value")
    parser.add_argument("--seconds", type=int, default=20, help="of each steady stream; at least 2")
    args = parser.parse_args()
    config = {"log.max.bytes": "32G", "memory.max.bytes": "1G", "cache.bytes": "32M"}
    with Cluster.started(args.build_dir, config=config) as cluster:
        Bench(args, cluster).run()


if __name__ == "__main__":
    main()
