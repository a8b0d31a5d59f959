#!/usr/bin/env python3
"""Measures reads of tiered records against their targets: three nodes, and MinIO behind a proxy that adds 50 ms to each
GET. It takes about three minutes, and needs rdkafka_bench and micromamba.

one       the time to the first record of a cold partition, and the rate of one reader
many      50 cold partitions with one reader: whether all advance, the nodes' memory, and produce p99 beside them
"""

import argparse
import contextlib
import json
import os
import re
import socket
import statistics
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parent.parent / name) for name in ("integration", "s3")]

# isort: split
from backup import LIMIT_S, MIB, new_cluster, produce, report
from cluster import check, wait_until
from s3_servers import BUCKET, MinIO

COLD_PARTITIONS = 50
SETTLE_S = 25  # after a restart, until leaderships have gone back and the scrub has ended


class SlowGets:
    """A TCP proxy. It relies on the client not to pipeline requests, so that each begins a read."""

    def __init__(self, port, delay_s):
        self.port, self.delay_s = port, delay_s
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.endpoint = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            ends = self.listener.accept()[0], socket.create_connection(("127.0.0.1", self.port))
            for end in ends:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for direction in self.requests, self.responses:
                threading.Thread(target=direction, args=ends, daemon=True).start()

    def requests(self, client, server):
        with contextlib.suppress(OSError):
            while data := client.recv(MIB):
                if data.startswith(b"GET /"):
                    time.sleep(self.delay_s)
                server.sendall(data)
            server.shutdown(socket.SHUT_WR)

    def responses(self, client, server):
        """Without a copy, because the proxy shares the cores with the nodes."""
        out, into = os.pipe()
        with contextlib.suppress(OSError), client, server:
            while left := os.splice(server.fileno(), into, MIB):
                while left:
                    left -= os.splice(out, client.fileno(), left)
        os.close(out)
        os.close(into)


def fill(cairn, topic, partitions, mib):
    """Afterwards all but the last segment of each partition is only in the bucket."""
    configs = "-c remote.storage.enable=true -c local.retention.bytes=1 -c backup.enable=false"
    cairn.run(f"topic create {topic} --partitions {partitions} {configs}")
    cairn.run(f"bench produce --topic {topic} --size 1k --records {mib * partitions * 1024} --batch-size 1000000")

    def is_remote():
        described = json.loads(cairn.run(f"topic describe {topic} --json"))["partitions"]
        return all(p["tiered"] and 0 < p["tiered"]["remote_end"] == p["tiered"]["local_start"] for p in described)

    wait_until("the records have left the disks", is_remote, LIMIT_S, 1)


def restart(cairn):
    """Empties the caches."""
    cairn.cluster.power_cut()
    cairn.cluster.restart_all()
    cairn.cluster.wait_formed(limit_s=LIMIT_S)
    for topic in json.loads(cairn.run("topic list --json")):
        cairn.cluster.wait_leaders(topic["name"], LIMIT_S)


def one(args, cairn):
    fill(cairn, "one", 1, args.one_mib)
    restart(cairn)
    seconds = []
    for i in range(1, 6):  # each in another segment
        begin = time.monotonic()
        check(cairn.run(f"consume one --from {i * 128 * 1024} --count 1 --format %o"), "no record came")
        seconds.append(time.monotonic() - begin)
    figure = f"one: the first record came after {min(seconds):.2f} to {max(seconds):.2f} s, with the client's start"
    report(figure, "within 0.5 s", max(seconds) <= 0.5)
    rdkafka = [args.build_dir / "tests/bench/rdkafka_bench", "consume", cairn.cluster.kafka_bootstrap(), "one", "5"]
    clients = {
        "libcairn": lambda: cairn.run("bench consume one --seconds 5 --json"),
        "librdkafka": lambda: subprocess.run([*rdkafka, "0", "0"], capture_output=True, check=True).stdout,
    }
    for name, read in clients.items():
        restart(cairn)
        rate = json.loads(read())["mb_per_second"]
        report(f"one: {name} read {rate:.0f} MB/s", "at least 100 MB/s", rate >= 100)


def memory_mib(node, field):
    return int(re.search(field + r":\s*(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1]) / 1024


@contextlib.contextmanager
def cold_reader(args, cairn, offset=0):
    """Reads "many" from @offset at --read-mb a second. Yields how many records each partition has delivered."""
    counts = [0] * COLD_PARTITIONS

    def count(lines):
        begin = time.monotonic()
        for number, line in enumerate(lines):
            counts[int(line.split()[0])] += 1
            if number % 256 == 0:
                time.sleep(max(0, begin + number * 1024 / (args.read_mb * 1e6) - time.monotonic()))

    # The padding fills the pipe, so that this script's pace is the consumer's.
    command = [*cairn.words(f"consume many --from {offset}"), "--format", "%p" + " " * 64 + "\\n"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as reader:
        thread = threading.Thread(target=count, args=(reader.stdout,))
        thread.start()
        try:
            yield counts
        finally:
            reader.kill()
            thread.join()


def many(args, cairn):
    fill(cairn, "many", COLD_PARTITIONS, args.many_mib)
    cairn.run("topic create live --partitions 6 -c backup.enable=false")
    restart(cairn)
    nodes = cairn.cluster.nodes.values()
    before = [memory_mib(node, "VmHWM") for node in nodes]
    with cold_reader(args, cairn) as counts:
        begin = time.monotonic()
        wait_until("all partitions advance", lambda: min(counts) > 0, LIMIT_S)
        seconds = time.monotonic() - begin
        wait_until("all partitions pass half", lambda: min(counts) > args.many_mib * 512, LIMIT_S)
    report(f"many: all {COLD_PARTITIONS} partitions had delivered after {seconds:.1f} s", "all advance", True)
    grown = max(memory_mib(node, "VmHWM") - was for node, was in zip(nodes, before, strict=True))
    report(f"many: a node's peak RSS grew by {grown:.0f} MiB", f"at most {args.cache_mib} MiB", grown <= args.cache_mib)

    def p99_ms():
        return json.loads(cairn.run(produce(args, "live", args.turn_seconds)))["latency_us"]["p99"] / 1000

    restart(cairn)
    cairn.run(produce(args, "live", SETTLE_S))
    ratios = []
    for i in range(args.rounds):
        alone = p99_ms()
        with cold_reader(args, cairn, i * args.many_mib * 768 // args.rounds):  # what no cache has yet
            beside = p99_ms()
        print(f"p99 alone {alone:.2f} ms, beside the reader {beside:.2f} ms", flush=True)
        ratios.append(beside / alone)
    ratio = statistics.median(ratios)
    report(f"many: reading {args.read_mb} MB/s changes produce p99 by {ratio - 1:+.0%}", "under +10%", ratio < 1.1)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)

    def option(name, default, text, **more):
        parser.add_argument(name, default=default, help=f"{text} (default %(default)s)", **more)

    parts = {"one": one, "many": many}
    option("--build-dir", "build/release", "where the programs are", type=lambda text: Path(text).resolve())
    option("--parts", list(parts), "what to measure", nargs="+", choices=parts)
    option("--get-ms", 50, "the delay of each GET", type=int)
    option("--cache-mib", 256, "bucket.cache.bytes", type=int)
    option("--one-mib", 1536, "one: the size of the partition", type=int)
    option("--many-mib", 40, "many: the size of each partition", type=int)
    option("--read-mb", 50, "many: MB a second that the reader takes", type=int)
    option("--rate", 5000, "many: records of 1 KiB that are produced a second", type=int)
    option("--rounds", 3, "many: pairs of turns", type=int)
    option("--turn-seconds", 5, "many: of each turn", type=float)
    args = parser.parse_args()
    with MinIO() as server:
        proxy = SlowGets(server.ports[0], args.get_ms / 1000)
        args.shards, args.config = 1, [f"bucket.url=s3://{BUCKET}/bench bucket.endpoint={proxy.endpoint}"]
        config = {"bucket.credentials.file": server.credentials, "bucket.cache.bytes": args.cache_mib * MIB}
        with new_cluster(args, config) as cairn:
            for part in args.parts:
                parts[part](args, cairn)


if __name__ == "__main__":
    main()
