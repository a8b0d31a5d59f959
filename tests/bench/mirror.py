#!/usr/bin/env python3
"""Measures a mirror: its rate beside MirrorMaker 2's, its lag under load, and the nodes' memory with many partitions.

    tests/bench/mirror.py                  everything
    tests/bench/mirror.py rate --megabytes 30 --rounds 1 --warm-ups 0 --seconds 3
    tests/bench/mirror.py memory --partitions 10000 --memory-mb 1024

rate: In turns, the mirror and MirrorMaker 2 copy the same topic from one Kafka broker into the same three Cairn nodes.
A rate counts from the first copied records to the last, so the time to start is left out. Then a producer writes to
Kafka at a share of the mirror's rate. The lag is how long ago Kafka's end offsets were where Cairn's are now.

memory: Three nodes mirror a Cairn node, which gets records in all partitions. The figure is their peak resident memory.
"""

import argparse
import bisect
import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import socket
import statistics
import struct
import subprocess
import sys
import time
import urllib.request

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "integration"), str(TESTS / "mirror")]

import versus  # noqa: E402
from cluster import Cluster, check, free_ports, say, wait_until  # noqa: E402
from kafka_source import KafkaSource  # noqa: E402
from meters import cpu_seconds, idle_percent  # noqa: E402

PARTITIONS = 6  # of the topics that measure rate and lag
PER_TOPIC = 250  # partitions of the topics that measure memory
RECORD_BYTES = 1024
BATCH_BYTES = 131072
LIMIT_S = 900
SAMPLE_EVERY_S = 0.05


def cairn(args, cluster, *words):
    command = [args.build_dir / "client/cairn", "-b", cluster.bootstrap(), *words, "--json", "--timeout", "120s"]
    return json.loads(subprocess.run(list(map(str, command)), check=True, stdout=subprocess.PIPE, text=True).stdout)


def start_cairn(stack, args, nodes, config):
    config = {"log.max.bytes": "32G", **config}
    cluster = stack.enter_context(Cluster(str(args.build_dir / "node/cairnd"), nodes=nodes, config=config))
    cluster.start()
    cluster.wait_formed(limit_s=LIMIT_S)
    return cluster


def pids_of(cluster):
    return [node.process.pid for node in cluster.running()]


class Ends:
    """The end offsets of a topic. It asks every broker (ListOffsets 1), because a client library would use more CPU."""

    def __init__(self, stack, bootstrap, topic):
        self.streams = []
        for address in bootstrap.split(","):
            host, port = address.split(":")
            connection = stack.enter_context(socket.create_connection((host, int(port)), LIMIT_S))
            self.streams.append(stack.enter_context(connection.makefile("rwb")))
        body = struct.pack(">hhihiih", 2, 1, 0, -1, -1, 1, len(topic)) + topic.encode() + struct.pack(">i", PARTITIONS)
        body += b"".join(struct.pack(">iq", partition, -1) for partition in range(PARTITIONS))
        self.request = struct.pack(">i", len(body)) + body
        self.ends = [0] * PARTITIONS

    def read(self):
        layout = struct.Struct(">ihqq")
        for stream in self.streams:
            stream.write(self.request)
            stream.flush()
            response = stream.read(struct.unpack(">i", stream.read(4))[0])
            for partition, error, _, offset in layout.iter_unpack(response[-PARTITIONS * layout.size :]):
                if error == 0:
                    self.ends[partition] = offset
        return list(self.ends)


# ---- rate and lag ----


class Mirror:
    name = "Cairn's mirror"

    def __init__(self, args, source, cluster):
        self.args, self.source, self.cluster = args, source, cluster
        self.pids = pids_of(cluster)

    @contextlib.contextmanager
    def copying(self, topic):
        """Yields the name of the copy."""
        cairn(self.args, self.cluster, "mirror", "create", topic, "--from", self.source.bootstrap, "--topics", topic)
        yield topic
        cairn(self.args, self.cluster, "mirror", "promote", topic, "--force", "--yes")
        cairn(self.args, self.cluster, "mirror", "delete", topic)
        self.cluster.delete_topic(topic, LIMIT_S, purge=True)


class MirrorMaker:
    """One worker with the JVM settings of Kafka's scripts. It stays warm, because each copy is only a new connector."""

    name = "MirrorMaker 2"

    def __init__(self, stack, source, cluster):
        self.source, self.cluster = source, cluster
        self.url = "http://127.0.0.1:%d" % free_ports(1)[0]
        self.copies = 0
        converter = "org.apache.kafka.connect.converters.ByteArrayConverter"
        settings = {
            "bootstrap.servers": cluster.kafka_bootstrap(),
            "listeners": self.url,
            "key.converter": converter,
            "value.converter": converter,
            "plugin.discovery": "service_load",
            "offset.storage.file.filename": source.dir / "connect.offsets",
            "producer.batch.size": 4 * BATCH_BYTES,  # the default of 16 KiB would be an easy opponent
        }
        path = source.dir / "connect.properties"
        path.write_text("".join("%s=%s\n" % item for item in settings.items()))
        java = ["java", "-cp", versus.class_path("mirrormaker"), *versus.JVM]
        quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"
        worker = versus.start(stack, [*java, quiet, "org.apache.kafka.connect.cli.ConnectStandalone", path])
        self.pids = [worker.pid, *pids_of(cluster)]

    def call(self, method, path, body=None):
        data = json.dumps(body).encode() if body else None
        request = urllib.request.Request(self.url + path, data, {"Content-Type": "application/json"}, method=method)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=LIMIT_S):
            return True

    @contextlib.contextmanager
    def copying(self, topic):
        """Yields the name of the copy."""
        self.copies += 1
        alias = "copy%d" % self.copies
        copy = "%s.%s" % (alias, topic)
        self.cluster.create_topic(copy, PARTITIONS, limit_s=LIMIT_S)
        connector = {
            "connector.class": "org.apache.kafka.connect.mirror.MirrorSourceConnector",
            "tasks.max": min(PARTITIONS, os.cpu_count()),
            "topics": topic,
            "source.cluster.alias": alias,
            "source.cluster.bootstrap.servers": self.source.bootstrap,
            "target.cluster.bootstrap.servers": self.cluster.kafka_bootstrap(),
            "offset-syncs.topic.replication.factor": 1,
            "sync.topic.acls.enabled": "false",
            "sync.topic.configs.enabled": "false",
        }
        wait_until("MirrorMaker 2 is up", lambda: self.call("GET", "/connectors"), LIMIT_S, 0.5)
        self.call("PUT", "/connectors/%s/config" % alias, connector)
        yield copy
        self.call("DELETE", "/connectors/" + alias)
        self.cluster.delete_topic(copy, LIMIT_S, purge=True)


def ask(client, source, verb, topic, *words):
    """Runs a command of kafka/Load.java."""
    print(verb, source.bootstrap, topic, *words, file=client.stdin, flush=True)
    line = client.stdout.readline()
    check(line, "the client failed at '%s'; its message is above" % verb)
    return json.loads(line)


def copy_once(copier, topic, records):
    """Returns MB/s, and the CPU seconds per GB of the copier and the three nodes."""
    os.sync()
    with copier.copying(topic) as copy, contextlib.ExitStack() as stack:
        ends = Ends(stack, copier.cluster.kafka_bootstrap(), copy)
        first = wait_until("%s begins" % copier.name, lambda: sum(ends.read()), LIMIT_S, SAMPLE_EVERY_S)
        check(first < records, "the copy was too short to measure: raise --megabytes")
        begin, cpu = time.monotonic(), cpu_seconds(copier.pids)
        wait_until("%s finishes" % copier.name, lambda: sum(ends.read()) >= records, LIMIT_S, SAMPLE_EVERY_S)
        megabytes = (records - first) * RECORD_BYTES / 1e6
        return megabytes / (time.monotonic() - begin), (cpu_seconds(copier.pids) - cpu) / megabytes * 1000


def compare_rates(args, copiers, records):
    """Returns the median rate of the first copier."""
    results = {copier: [] for copier in copiers}
    for number in range(-args.warm_ups, args.rounds):
        for copier in reversed(copiers) if number % 2 else copiers:
            result = copy_once(copier, "history", records)
            say("%s%s: %.1f MB/s, CPU %.1f s/GB" % (copier.name, " warms up" if number < 0 else "", *result))
            if number >= 0:
                results[copier].append(result)
    medians = [list(map(statistics.median, zip(*results[copier], strict=True))) for copier in copiers]
    for copier, median in zip(copiers, medians, strict=True):
        print("%s: %.1f MB/s, CPU %.1f s/GB with the three nodes" % (copier.name, *median))
    print("ratio of the rates: %.2f (target: at least 2)" % (medians[0][0] / medians[1][0]), flush=True)
    return medians[0][0]


def lag_at(now, ours, history):
    """The age of the oldest record that is not copied. @history: [(time, the source's ends)]."""
    lag = 0.0
    for partition, end in enumerate(ours):
        first = bisect.bisect_right([ends[partition] for _, ends in history], end)
        if first < len(history):
            lag = max(lag, now - history[first][0])
    return lag


def measure_lag(args, mirror, client, mb_per_second):
    source, history, lags = mirror.source, [], []
    with mirror.copying("live") as copy, contextlib.ExitStack() as stack:
        theirs, ours = Ends(stack, source.bootstrap, "live"), Ends(stack, mirror.cluster.kafka_bootstrap(), copy)
        wait_until("the mirror follows", lambda: ours.read() == theirs.read(), LIMIT_S, SAMPLE_EVERY_S)
        threads = stack.enter_context(concurrent.futures.ThreadPoolExecutor())
        per_second = max(1, int(mb_per_second * 1e6 / RECORD_BYTES))
        feed = threads.submit(ask, client, source, "feed", "live", args.seconds, per_second)
        while not feed.done():
            ends = theirs.read()
            history.append((time.monotonic(), ends))
            time.sleep(SAMPLE_EVERY_S)
            lags.append(lag_at(time.monotonic(), ours.read(), history))
    reached = feed.result()["mb_per_second"]
    text = "lag at %.1f MB/s: median %.2f s, highest %.2f s (target: under 1 s)"
    print(text % (reached, statistics.median(lags), max(lags)), flush=True)
    if reached < 0.95 * mb_per_second:
        print("The producer did not reach %.1f MB/s, so this is the lag at a lower rate." % mb_per_second)


def rate(args):
    properties = {"auto.create.topics.enable": "true", "num.partitions": PARTITIONS}
    with contextlib.ExitStack() as stack:
        source = stack.enter_context(KafkaSource(properties=properties))
        cluster = start_cairn(stack, args, 3, {})
        client = versus.start_client(stack)
        ask(client, source, "fill", "history", args.megabytes, BATCH_BYTES)
        records = sum(Ends(stack, source.bootstrap, "history").read())
        say("Kafka has %d records" % records)
        mirror = Mirror(args, source, cluster)
        ask(client, source, "fill", "live", 1, BATCH_BYTES)
        with contextlib.ExitStack() as worker:
            mb_per_second = compare_rates(args, [mirror, MirrorMaker(worker, source, cluster)], records)
        measure_lag(args, mirror, client, mb_per_second * args.percent / 100)


# ---- memory ----


def peak_mib(pid):
    return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path("/proc/%d/status" % pid).read_text())[1]) / 1024


def memory(args):
    def follows():
        cluster.check_running()
        status = cairn(args, cluster, "mirror", "status", "many")
        return (status["state"], status["partition_count"], status["lag_records"]) == ("following", args.partitions, 0)

    def fill():
        for topic, partitions in topics.items():
            cairn(args, source, "bench", "produce", topic, "--records", partitions * args.records, "--batch-size", 2048)

    def tell(when):
        peaks = "  ".join("%.0f" % peak_mib(pid) for pid in pids_of(cluster))
        print("peak memory %s: %s MiB (target: within %d)" % (when, peaks, args.memory_mb), flush=True)

    topics = {"many-%d" % i: min(PER_TOPIC, args.partitions - i) for i in range(0, args.partitions, PER_TOPIC)}
    with contextlib.ExitStack() as stack:
        source = start_cairn(stack, args, 1, {})
        for topic, partitions in topics.items():
            source.create_topic(topic, partitions, 1, LIMIT_S)
        fill()
        say("the source has %d partitions" % args.partitions)
        cluster = start_cairn(stack, args, args.nodes, {"memory.max.bytes": "%dM" % args.memory_mb})
        cairn(args, cluster, "mirror", "create", "many", "--from", source.kafka_bootstrap())
        wait_until("the first copy is finished", follows, LIMIT_S, 3)
        say("the first copy is finished")
        tell("after the first copy")
        fill()
        time.sleep(2)  # until the mirror has seen the last ends
        wait_until("the mirror has caught up", follows, LIMIT_S, 3)
        tell("after new records in all partitions")
        print("at rest: %.1f %% of a core a node" % idle_percent(pids_of(cluster), 10))
        cairn(args, cluster, "mirror", "promote", "many", "--force", "--yes", "--wait", "%ds" % LIMIT_S)
        tell("after the promotion")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", nargs="?", choices=("rate", "memory"), help="run only this part")
    parser.add_argument("--build-dir", type=pathlib.Path, default=TESTS.parent / "build/release")
    for name, default, text in (
        ("--megabytes", 1000, "the size of the topic that is copied"),
        ("--rounds", 3, "copies by each that count"),
        ("--warm-ups", 1, "copies by each before those"),
        ("--seconds", 15, "how long the lag is measured"),
        ("--percent", 80, "at this share of the mirror's rate"),
        ("--partitions", 10000, "for the memory"),
        ("--records", 50, "of 1 KiB for each of these partitions, before the first copy and again after it"),
        ("--nodes", 3, "that mirror them; a single one also leads them all"),
        ("--memory-mb", 1024, "memory.max.bytes of these nodes"),
    ):
        parser.add_argument(name, type=int, default=default, metavar="N", help=text + " (%(default)s)")
    args = parser.parse_args()
    args.build_dir = args.build_dir.resolve()
    for part in rate, memory:
        if args.part in (None, part.__name__):
            part(args)


if __name__ == "__main__":
    main()
