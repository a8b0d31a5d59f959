#!/usr/bin/env python3
"""What records cost on disk, in one Cairn node and one Kafka broker. The producers have librdkafka's defaults.

size    The bytes that are stored and written for each byte of keys and values. Cairn, Kafka, and a Kafka topic with
        compression.type=zstd get the same records at the same time, and must return them unchanged.
cpu     The node's CPU time for a bulk load, with and without log.compression.
replay  The rate at which Kafka's Java client reads old JSON records from a cloud volume. It needs root.
load    A producer's p99 beside 10 MB/s of JSON, and the peak rate of JSON, on the local disk and on a cloud volume.
        It needs root, and --old for a comparison.
"""

import argparse
import collections
import contextlib
import functools
import signal
import statistics
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / folder) for folder in (".", "integration", "interop")]

from clients import Confluent2

Confluent2().prepare()
sys.path.insert(0, Confluent2.home)

import meters
import payloads
import versus
from cairntest import Cairn, Cluster, check, wait_until
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from monitoring import scrape

PARTITIONS = 12
CAIRN_VOLUME = 1.1 / 0.8 / 0.95  # for each stored byte: late deletion, the first warning, and log.max.bytes=auto
KAFKA_VOLUME = 1 / 0.8  # its disk is as full as Cairn's log at the warning
ENTRY_BYTES = 104  # that the log adds to a batch
PAGE_BYTES = 12  # of the saved index for each batch. It grows in steps that are too large for a short run to measure
NODE = {"http.listen": "127.0.0.1:0", "log.max.bytes": "6G"}
DEFAULT_FILES = {"log.file.bytes": "64M"}
CLOUD = ("ext4", 1000, False)
PIECE_BYTES = 100_000  # that a producer of `load` gets at a time

Load = collections.namedtuple("Load", "generate count rate codec", defaults=(0, "none"))
LOADS = {
    "JSON, bulk": Load(payloads.json_payments, 150_000),
    "JSON, 5,000 records/s": Load(payloads.json_payments, 150_000, rate=5000),
    "JSON, 500 records/s": Load(payloads.json_payments, 60_000, rate=500),
    "Avro": Load(payloads.avro_payments, 150_000),
    "Protobuf": Load(payloads.protobuf_payments, 150_000),
    "Log lines": Load(payloads.log_lines, 150_000),
    "JSON that the producer compresses with lz4": Load(payloads.json_payments, 150_000, codec="lz4"),
    "The same with zstd": Load(payloads.json_payments, 150_000, codec="zstd"),
    "Random bytes": Load(payloads.random_bytes, 100_000),
}


@functools.cache
def generated(generate, count):
    return generate(count)


def create(servers, topic, config=None):
    admin = AdminClient({"bootstrap.servers": servers, "log_level": 0})
    admin.list_topics(timeout=300)  # Kafka may still be starting
    admin.create_topics([NewTopic(topic, PARTITIONS, 1, config=config or {})])[topic].result(60)


def produce(targets, records, rate=0, codec="none"):
    """Each of @targets, which are pairs of servers and a topic, gets a producer of its own."""
    errors = []
    reports = {"delivery.report.only.error": True, "on_delivery": lambda error, _: errors.append(error)}
    producers = [
        (Producer({"bootstrap.servers": servers, "compression.type": codec, "log_level": 0, **reports}), topic)
        for servers, topic in targets
    ]
    for producer, topic in producers:
        producer.list_topics(topic, timeout=60)
    begin = time.monotonic()
    for number, (key, value) in enumerate(records):
        if rate and (ahead := begin + number / rate - time.monotonic()) > 0:
            time.sleep(ahead)
        for producer, topic in producers:
            while len(producer) >= 90_000:  # its queue holds 100,000
                producer.poll(0.01)
            producer.produce(topic, value, key)
    check(all(producer.flush(300) == 0 for producer, _ in producers) and not errors, f"unacknowledged: {errors[:1]}")


def check_records(servers, topic, records):
    settings = {"bootstrap.servers": servers, "group.id": "disk", "enable.auto.commit": False, "check.crcs": True}
    found = []
    with contextlib.closing(Consumer(settings | {"fetch.queue.backoff.ms": 10})) as consumer:
        consumer.assign([TopicPartition(topic, partition, 0) for partition in range(PARTITIONS)])

        def has_all():
            found.extend((message.key(), message.value()) for message in consumer.consume(50_000, 0.2))
            return len(found) >= len(records)

        wait_until(f"{topic} returns all records", has_all, 300)
    check(collections.Counter(found) == collections.Counter(records), f"{topic} has returned other bytes")


def payload_bytes(records):
    return sum(len(key or b"") + len(value) for key, value in records)


def counters(node):
    """The node's metrics without prefix and labels, the size of its tables of contents, and its written bytes."""
    found = collections.Counter()
    for line in scrape(node).splitlines():
        if line.startswith(("cairn_log_", "cairn_produced_")):
            found[line.split()[0].partition("{")[0].removeprefix("cairn_")] += float(line.split()[-1])
    for path in Path(node.data_dir).rglob("toc-*"):
        with contextlib.suppress(FileNotFoundError):
            found["toc"] += path.stat().st_blocks * 512
    found["written"] = meters.disk_bytes([node.process.pid], "write_bytes")
    return found


def after_packing(node):
    """Waits until the log's size no longer changes, and returns the counters."""
    seen = collections.deque(maxlen=8)

    def is_quiet():
        seen.append(counters(node))
        is_steady = len(seen) == seen.maxlen and abs(seen[0]["log_bytes"] - seen[-1]["log_bytes"]) < 100_000
        return is_steady and seen[-1]["log_packable_bytes"] == 0

    wait_until("the node has packed its files", is_quiet, 600, 0.5)
    return seen[-1]


def restart(cluster, topic):
    """This closes the node's last file, and empties its caches."""
    cluster.nodes[1].term()
    cluster.nodes[1].start()
    cluster.wait_leaders(topic, 120)


def written_per_byte(before, after, records):
    """Without the padding of syncs; that padding; and the zeros among the former."""
    grown = after - before
    appended = grown["produced_bytes_total"] + ENTRY_BYTES * grown["produced_batches_total"]
    moved = grown["log_carried_bytes_total"] + grown["log_coalesced_bytes_total"]
    padding = grown["log_flushed_bytes_total"] - appended - moved
    sizes = (grown["written"] - padding, padding, grown["log_zeroed_bytes_total"])
    return [size / payload_bytes(records) for size in sizes]


def measure_size(cluster, kafka, topic, load):
    """Returns a row of the table. Writes count in the second half of the load, when files are being recycled."""
    node = cluster.nodes[1]
    records = generated(load.generate, load.count)
    targets = [(node.kafka_address, topic), (kafka.servers, topic), (kafka.servers, "zstd-" + topic)]
    for target, config in zip(targets, ({}, {}, {"compression.type": "zstd"}), strict=True):
        create(*target, config)
    halves = records[: len(records) // 2], records[len(records) // 2 :]
    seen = []
    for half in halves:
        produce(targets, half, load.rate, load.codec)
        seen.append(after_packing(node))
    restart(cluster, topic)
    end = after_packing(node)
    for target in targets:
        check_records(*target, records)

    batches = seen[1]["produced_batches_total"]
    stored = end["log_bytes"] - end["log_dead_bytes"] + end["toc"] + PAGE_BYTES * batches
    plain, zstd = (
        sum(map(versus.used_bytes, Path(kafka.data_dirs[0]).glob(name + "-*"))) for name in (topic, "zstd-" + topic)
    )
    payload = payload_bytes(records)
    figures = [size / payload for size in (stored, plain, zstd)]
    figures += [stored * CAIRN_VOLUME / (size * KAFKA_VOLUME) for size in (plain, zstd)]
    figures += written_per_byte(*seen, halves[1])
    return [f"{payload / len(records):.0f}", f"{len(records) / batches:.1f}", *(f"{figure:.3f}" for figure in figures)]


def start_kafka(stack, cloud=None):
    return versus.start_kafka(stack, ["java", "-cp", versus.class_path()], None, count=1, cloud=cloud)[0]


def size(args, stack):
    kafka = start_kafka(stack)
    print("| Records | Bytes each | In a batch | Stored: Cairn | Kafka | Kafka with zstd ", end="")
    print("| Volume against Kafka's | Against Kafka's with zstd | Written, without padding | Padding | Zeros |")
    for number, (name, load) in enumerate(LOADS.items()):
        with Cluster.started(args.build_dir, 1, config=NODE | {"log.file.bytes": "8M"}) as cluster:
            print("|", " | ".join([name, *measure_size(cluster, kafka, f"load{number}", load)]), "|", flush=True)


def cpu_seconds_per_gb(build_dir, config, records):
    with Cluster.started(build_dir, 1, config=NODE | DEFAULT_FILES | config) as cluster:
        node = cluster.nodes[1]
        create(node.kafka_address, "cpu")
        before = meters.cpu_seconds([node.process.pid])
        produce([(node.kafka_address, "cpu")], records)
        after_packing(node)
        return (meters.cpu_seconds([node.process.pid]) - before) / payload_bytes(records) * 1e9


def cpu(args, _stack):
    builds = {"default": (args.build_dir, {}), "log.compression=false": (args.build_dir, {"log.compression": "false"})}
    if args.old:
        builds["old"] = (args.old, {})
    for name, repeats in (("JSON, bulk", 6), ("Random bytes", 10)):  # they repeat far beyond the reach of compression
        records = generated(LOADS[name].generate, LOADS[name].count) * repeats
        rounds = [[cpu_seconds_per_gb(*build, records) for build in builds.values()] for _ in range(args.rounds)]
        for build, costs in zip(builds, zip(*rounds, strict=True), strict=True):
            spread = f"{min(costs):.2f} to {max(costs):.2f}"
            print(f"{name}, {build}: {statistics.median(costs):.2f} CPU s/GB ({spread})", flush=True)


def start_on_volume(stack, build_dir, cloud):
    """Returns the cluster of one node, the folder of its volume, and its data directories."""
    directory, data_dirs, environment = versus.storage(stack, cloud, 1)
    cluster = stack.enter_context(Cluster(str(build_dir / "node/cairnd"), 1, config=NODE | DEFAULT_FILES))
    cluster.environment = environment
    Path(cluster.nodes[1].data_dir).symlink_to(data_dirs[0])
    cluster.start()
    cluster.wait_formed()
    return cluster, directory, data_dirs


def feed(cairn, lines, seconds, bytes_per_second=None):
    """Returns the MB/s that were acknowledged."""
    with cairn.start("produce payments", stdin=subprocess.PIPE, stderr=subprocess.DEVNULL) as producer:
        begin, sent = time.monotonic(), 0
        while time.monotonic() < begin + seconds:
            at = sent % (len(lines) - PIECE_BYTES)
            sent += producer.stdin.buffer.write(lines[at : at + PIECE_BYTES])
            if bytes_per_second:
                time.sleep(max(0, begin + sent / bytes_per_second - time.monotonic()))
    check(producer.returncode == 0, "the producer has failed")
    return sent / (time.monotonic() - begin) / 1e6


def measure_load(program, build_dir, cloud, lines):
    """The p99 in ms, and the peak rate. The first seconds close a file, so that there is one to pack."""
    with contextlib.ExitStack() as stack:
        cairn = Cairn(start_on_volume(stack, build_dir, cloud)[0], program)
        cairn.run(f"topic create payments --partitions {PARTITIONS}")
        feed(cairn, lines, 4, 20e6)
        beside = threading.Thread(target=feed, args=(cairn, lines, 16, 10e6))
        beside.start()
        latency = cairn.json("bench produce --size 300 --rate 500 --linger 0 --seconds 15s")["latency_us"]
        beside.join()
        return latency["p99"] / 1000, feed(cairn, lines, 6)


def steady_load(args, _stack):
    lines = b"".join(value + b"\n" for _, value in generated(payloads.json_payments, 150_000))
    builds = {"default": args.build_dir} | ({"old": args.old} if args.old else {})
    program = args.build_dir / "client/cairn"
    for disk, cloud in ("this disk", None), ("cloud volume", CLOUD):
        rounds = [[measure_load(program, build, cloud, lines) for build in builds.values()] for _ in range(args.rounds)]
        for name, results in zip(builds, zip(*rounds, strict=True), strict=True):
            p99, rate = (" ".join(f"{x:.1f}" for x in sorted(figures)) for figures in zip(*results, strict=True))
            print(f"{disk}, {name}: p99 {p99} ms; peak {rate} MB/s", flush=True)


def replay(args, stack):
    kafka = start_kafka(stack, CLOUD)
    cluster, directory, data_dirs = start_on_volume(stack, args.build_dir, CLOUD)
    node = cluster.nodes[1]
    targets = [(node.kafka_address, "history"), (kafka.servers, "history")]
    for target in targets:
        create(*target)
    produce(targets, generated(payloads.json_payments, 150_000) * 10)
    after_packing(node)

    match = versus.Match(stack, {})
    match.client = versus.start_client(stack)
    results = collections.defaultdict(list)
    for _ in range(1 + args.rounds):  # the first warms up Kafka and the client
        restart(cluster, "history")
        cairn = versus.Side("Cairn", node.kafka_address, None, [node.process.pid], directory, data_dirs, "", [])
        for side in (cairn, kafka):
            results[side.name].append(match.perform(side._replace(topic="history"), versus.WORKS["consume"], 60))
    for name, (_, *rounds) in results.items():
        medians = (f"{statistics.median(r[key] for r in rounds):.2f} {unit}" for key, unit in versus.READS.items())
        print(f"Replay from {name}:", "; ".join(medians), flush=True)


def main():
    parts = {"size": size, "cpu": cpu, "replay": replay, "load": steady_load}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build_dir", type=lambda text: Path(text).resolve())
    parser.add_argument("--parts", nargs="+", choices=list(parts), default=list(parts))
    parser.add_argument("--old", type=lambda text: Path(text).resolve(), help="for cpu and load: also this build")
    parser.add_argument("--rounds", type=int, default=3, help="of cpu, replay and load")
    args = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that volumes and cgroups are removed
    for part in args.parts:
        with contextlib.ExitStack() as stack:
            parts[part](args, stack)


if __name__ == "__main__":
    main()
