#!/usr/bin/env python3
"""Measures backups of three nodes to a directory against their targets. All parts take about four minutes.

latency   produce p99 with and without backups, in turns
loss      the greatest age of the newest complete point, under load and with the default settings
restore   the rate of a restore against the disk's, and the nodes' peak memory; it uses the backup of the part loss
puts      PUTs a minute for many partitions that each get one record per point

  tests/bench/backup.py
  tests/bench/backup.py --parts latency restore --bucket-dir /dev/shm --rounds 3 --loss-interval 15    90 seconds
  tests/bench/backup.py --parts puts --partitions 1000
  tests/bench/backup.py --rate 100 --rounds 1 --turn-seconds 2 --loss-interval 2 --partitions 10    only a trial
"""

import argparse
import contextlib
import itertools
import json
import mmap
import os
import re
import statistics
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "integration"))

from cluster import Cluster, check, wait_until
from meters import cpu_seconds

PARTS = ("latency", "loss", "restore", "puts")
NODES = 3
MIB = 1 << 20
LIMIT_S = 900
DEFAULT_INTERVAL_S = 60
FULL_INTERVAL_MINUTES = 7 * 24 * 60
PARTITIONS_PER_TOPIC = 1000
CONFIG = {"log.max.bytes": "64G", "log.file.bytes": "64M", "log.reserve.bytes": "256M"}


class Cairn:
    """Runs commands against one cluster."""

    def __init__(self, args, cluster):
        self.program, self.cluster = args.build_dir / "client" / "cairn", cluster

    def words(self, line):
        return [self.program, *line.split(), "--bootstrap", self.cluster.bootstrap(), "--timeout", "120s"]

    def attempt(self, line, stdin=""):
        return subprocess.run(self.words(line), input=stdin, capture_output=True, text=True, check=False)

    def run(self, line, stdin=""):
        done = self.attempt(line, stdin)
        check(done.returncode == 0, f"cairn {line} ended with {done.returncode}: {done.stderr}")
        return done.stdout

    def status(self):
        return json.loads(
            wait_until("the backup's status", lambda: self.attempt("backup status --json").stdout, LIMIT_S)
        )

    def take_point(self):
        wait_until("a complete point", lambda: self.attempt("backup now").returncode == 0, LIMIT_S, 1)

    def start_backups(self, bucket, interval_s):
        self.run(f"config set bucket.url=file://{bucket} backup.interval.ms={round(interval_s * 1000)}")
        self.take_point()


@contextlib.contextmanager
def new_cluster(args, config=None):
    with Cluster(str(args.build_dir / "node" / "cairnd"), NODES, args.shards, {**CONFIG, **(config or {})}) as cluster:
        cluster.start()
        cluster.wait_formed(limit_s=LIMIT_S)
        cairn = Cairn(args, cluster)
        for setting in args.config:
            cairn.run(f"config set {setting}")
        yield cairn


def report(figure, target, met):
    print(f"{figure}\n    target: {target}: {'met' if met else 'MISSED'}", flush=True)


def produce(args, topic, seconds):
    return f"bench produce --topic {topic} --size 1k --rate {args.rate} --seconds {round(seconds * 1000)}ms --json"


def latency(args, folder):
    """Each turn has two points. So backups work for the same share of the time as with the default interval."""
    p99_ms = {False: [], True: []}
    with new_cluster(args) as cairn:

        def turn(name, with_backups):
            if with_backups:
                cairn.start_backups(folder / name, args.turn_seconds / 2)
            cairn.cluster.create_topic(name, limit_s=LIMIT_S)
            result = json.loads(cairn.run(produce(args, name, args.turn_seconds)))
            if with_backups:
                check(any((folder / name).glob("*/packs/*")), "nothing was uploaded during the turn")
                cairn.run("config set bucket.url=")
            cairn.run(f"topic delete {name} --purge --yes")
            return result["latency_us"]["p99"] / 1000

        turn("warm-up", False)
        for i in range(args.rounds):
            for with_backups in (False, True) if i % 2 == 0 else (True, False):
                p99_ms[with_backups].append(turn(f"turn-{i}-{with_backups}", with_backups))
            print(f"p99 without backups {p99_ms[False][-1]:.2f} ms, with them {p99_ms[True][-1]:.2f} ms", flush=True)
    ratio = statistics.median(on / off for off, on in zip(p99_ms[False], p99_ms[True], strict=True))
    report(f"latency: at {args.rate} records/s, backups change p99 by {ratio - 1:+.0%}", "at most +25%", ratio <= 1.25)


def loss(args, bucket):
    """The age is greatest just before the next point is complete, so the load runs until one has a whole interval."""
    with new_cluster(args) as cairn:
        cairn.cluster.create_topic("load", limit_s=LIMIT_S)
        cairn.start_backups(bucket, args.loss_interval)
        first = newest = cairn.status()["newest_complete"]
        with subprocess.Popen(cairn.words(produce(args, "load", LIMIT_S)), stdout=subprocess.DEVNULL) as load:
            try:
                oldest_s = 0.0
                while newest["time_ms"] - first["time_ms"] < 900 * args.loss_interval:
                    time.sleep(0.25)
                    check(load.poll() is None, "the load has ended before the next point")
                    status = cairn.status()
                    oldest_s = max(oldest_s, (status["now_ms"] - newest["time_ms"]) / 1000)
                    newest = status["newest_complete"]
            finally:
                load.kill()
    most_s = 1.5 * args.loss_interval
    figure = (
        f"loss: with a point every {args.loss_interval:g} s, the newest complete one was up to {oldest_s:.1f} s old"
    )
    report(figure, f"at most {most_s:g} s", oldest_s <= most_s)


def disk_rate(folder, size):
    """Bytes a second of large, direct, sequential writes into a new file, with one sync at the end."""
    block = mmap.mmap(-1, 8 * MIB)
    block.write(os.urandom(len(block)))
    blocks = size // len(block) + 1
    fd = os.open(folder / "disk", os.O_WRONLY | os.O_CREAT | os.O_DIRECT)
    try:
        begin = time.monotonic()
        os.posix_fallocate(fd, 0, blocks * len(block))
        for _ in range(blocks):
            os.write(fd, block)
        os.fdatasync(fd)
        return blocks * len(block) / (time.monotonic() - begin)
    finally:
        os.close(fd)
        (folder / "disk").unlink()


def peak_memory(node):
    return 1024 * int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1])


def disk_read_bytes(node):
    return int(re.search(r"read_bytes: (\d+)", Path(f"/proc/{node.process.pid}/io").read_text())[1])


def restore(args, bucket):
    """The nodes share one disk, so the writes of all replicas count."""
    with new_cluster(args, {"memory.max.bytes": args.memory_mib * MIB}) as cairn:
        begin = time.monotonic()
        status = json.loads(cairn.run(f"restore --from file://{bucket} --json"))
        seconds = time.monotonic() - begin
        cpu_s = cpu_seconds(node.process.pid for node in cairn.cluster.nodes.values())
        read = sum(map(disk_read_bytes, cairn.cluster.nodes.values()))
        peak = max(map(peak_memory, cairn.cluster.nodes.values())) / MIB
    written = sum(topic["bytes"] * topic["replicas"] for topic in status["topics"])
    with tempfile.TemporaryDirectory(prefix="cairn-bench-") as name:
        rate, disk = written / seconds, disk_rate(Path(name), written)
    print(f"they read {read / written:.2f} bytes from the disk for each byte that they restored")
    print(f"the nodes used {cpu_s / written * 1e9:.1f} s of CPU for each GB that they wrote")
    figure = f"restore: {written / 1e6:.0f} MB of replicas in {seconds:.1f} s, {rate / 1e6:.0f} MB/s"
    report(f"{figure}, {rate / disk:.0%} of the disk's {disk / 1e6:.0f} MB/s", "at least 70%", rate >= 0.7 * disk)
    report(f"restore: a node's peak RSS was {peak:.0f} MiB", f"at most {args.memory_mib} MiB", peak <= args.memory_mib)


def murmur2(key):
    """Kafka's hash of a key whose length is a multiple of 4."""
    m, mask = 0x5BD1E995, 0xFFFFFFFF
    h = 0x9747B28C ^ len(key)
    for (word,) in struct.iter_unpack("<I", key):
        k = word * m & mask
        h = (h * m ^ (k ^ k >> 24) * m) & mask
    h = (h ^ h >> 13) * m & mask
    return (h ^ h >> 15) & 0x7FFFFFFF


def record_for_each(partitions):
    """As lines with keys, because records without keys stay in one partition until their batch is full."""
    lines = {}
    keys = (f"{number:08}" for number in itertools.count())
    while len(lines) < partitions:
        key = next(keys)
        lines[murmur2(key.encode()) % partitions] = f"{key}={'x' * 100}\n"
    return "".join(lines.values())


def puts(args, bucket):
    """The default is one point a minute. Here each point is asked for as soon as every partition has a new record."""
    with new_cluster(args) as cairn:
        cairn.start_backups(bucket, 3600)
        begins = range(0, args.partitions, PARTITIONS_PER_TOPIC)
        topics = {f"slow-{i}": min(PARTITIONS_PER_TOPIC, args.partitions - i) for i in begins}
        for topic, partitions in topics.items():
            cairn.run(f"topic create {topic} --partitions {partitions}")
        cairn.take_point()
        counts = []
        for _ in range(args.points):
            before = set(bucket.rglob("*"))
            for topic, partitions in topics.items():
                cairn.run(f"produce {topic} -K =", record_for_each(partitions))
            cairn.take_point()
            objects = [path for path in set(bucket.rglob("*")) - before if path.is_file()]
            counts.append(len(objects))
            kinds = {kind: sum(path.parent.name == kind for path in objects) for kind in ("points", "packs")}
            status = cairn.status()
            print(f"{len(objects)} new objects, {kinds}; the pause was {status['pause_last_ms']} ms", flush=True)
        written = set(cairn.run("consume slow-0 --format %p\\n").split())
        check(len(written) == topics["slow-0"], f"only {len(written)} partitions of a topic got records")
        print(f"the nodes count {sum(node['puts'] for node in status['nodes'])} PUTs since their start")
    # Each partition is also copied in full once in backup.full.interval.ms, spread over the second half of that time.
    copies = args.partitions / (FULL_INTERVAL_MINUTES / 2)
    figure = (
        f"puts: {args.partitions} partitions need {max(counts)} PUTs a minute, and up to {copies:.1f} for full copies"
    )
    report(figure, "under 20", max(counts) + copies < 20)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)

    def option(name, default, text, **more):
        parser.add_argument(name, default=default, help=f"{text} (default %(default)s)", **more)

    option("--build-dir", "build/release", "where the programs are", type=lambda text: Path(text).resolve())
    option("--parts", PARTS, "what to measure", nargs="+", choices=PARTS)
    option("--shards", 1, "of each node", type=int)
    option("--rate", 20000, "latency and loss: records of 1 KiB a second", type=int)
    option("--rounds", 4, "latency: pairs of turns", type=int)
    option("--turn-seconds", 8, "latency: of each turn", type=float)
    option("--loss-interval", DEFAULT_INTERVAL_S, "loss: seconds between points", type=float)
    option("--memory-mib", 256, "restore: memory.max.bytes of each node", type=int)
    option("--partitions", 10000, "puts: how many", type=int)
    option("--points", 3, "puts: how many to count", type=int)
    option("--config", [], "a cluster config; may be repeated", action="append", metavar="NAME=VALUE")
    option("--bucket-dir", None, "where the buckets are, best on another file system than the nodes")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="cairn-bench-", dir=args.bucket_dir) as name:
        folder = Path(name)
        if "latency" in args.parts:
            latency(args, folder)
        if "loss" in args.parts or "restore" in args.parts:
            loss(args, folder / "loss")
        if "restore" in args.parts:
            restore(args, folder / "loss")
        if "puts" in args.parts:
            puts(args, folder / "puts")


if __name__ == "__main__":
    main()
