#!/usr/bin/env python3
"""Measures the life of the log. Each work starts its own nodes.

    storage.py through --gib 100     so much goes through a log of 2 GiB: refusals, and bytes written per byte produced
    storage.py scattered             a group reads an old topic of 1,000 partitions from disk, before and after it is sorted
    storage.py replay                produce p99 with and without four readers of old records, by turns
    storage.py table                 1,000,000 keys are written 100 times: the size of the compacted topic
    storage.py erase                 the produce latency on three nodes during a round of erasure
    storage.py streams               the same for the changelog of a Kafka Streams application (needs Maven and a JDK)
    storage.py copy --gib 5          a node loses its replicas, which are copied again under load (--partitions 1000)
    storage.py steady --minutes 10   the produce rate of each minute, beside retention, compaction, scrub and a cold reader
"""
import argparse
import concurrent.futures
import contextlib
import glob
import json
import os
import random
import signal
import statistics
import subprocess
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, "..", "integration"))
sys.path.append(os.path.join(HERE, "..", "interop"))

from cluster import Cluster, free_ports, wait_until  # noqa: E402
from many import metrics  # noqa: E402

MIB = 1 << 20


class Bench:
    def __init__(self, args, cluster):
        self.program = os.path.join(args.build, "client", "cairn")
        self.cluster = cluster

    def start(self, line, **options):
        return subprocess.Popen([self.program, *line.split(), "--bootstrap", self.cluster.bootstrap(), "--timeout", "120s",
                                 "--json"], stdout=subprocess.PIPE, **options)

    def run(self, line):
        return result(self.start(line))

    def topic(self, name, partitions, *configs):
        self.run("topic create %s --partitions %d --replication %d %s" % (
            name, partitions, len(self.cluster.nodes), " ".join("--config " + c for c in configs)))

    def bytes_of(self, topic):
        return sum(p["bytes"] for p in self.run("topic describe " + topic)["partitions"])

    def metric(self, name, nodes=None):
        return sum(metrics(node)["cairn_" + name] for node in nodes or self.cluster.running())

    def drop_caches(self):
        for path in glob.glob(self.cluster.dir + "/*/shard-*/*.log"):
            with contextlib.suppress(FileNotFoundError), open(path) as f:
                os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def read_cold(self, topic):
        self.drop_caches()
        return self.run("bench consume --topic %s --seconds 600s" % topic)

    def p99_ms(self, rate, seconds=5):
        return self.run("bench produce --topic load --rate %d --seconds %ds" % (rate, seconds))["latency_us"]["p99"] / 1000

    def write_table(self, lines):
        result(self.start("produce --topic table --key-delimiter :", stdin=subprocess.PIPE), lines)


def result(process, stdin=None):
    out = process.communicate(stdin)[0]
    if process.returncode != 0:
        sys.exit("storage.py: %s has failed: %s" % (" ".join(process.args), out[-500:]))
    return json.loads(out or "null")


@contextlib.contextmanager
def nodes(args, n, config=None):
    config = {"log.file.bytes": "64M", "log.max.bytes": "16G", "log.reserve.bytes": "128M", "cache.bytes": "64M", **(config or {})}
    with Cluster(os.path.join(args.build, "node", "cairnd"), nodes=n, config=config) as cluster:
        for node, port in zip(cluster.nodes.values(), free_ports(n)):
            node.config["http.listen"] = "127.0.0.1:%d" % port
        cluster.start()
        cluster.wait_formed()
        yield Bench(args, cluster)


@contextlib.contextmanager
def beside(*works, pause_s=0):
    """Each work runs again and again."""
    stop = threading.Event()

    def repeat(work):
        while not stop.wait(pause_s):
            work()
    with concurrent.futures.ThreadPoolExecutor(len(works)) as pool:
        running = [pool.submit(repeat, work) for work in works]
        try:
            yield
        finally:
            stop.set()
    for work in running:
        work.result()  # without it, the figures would mean nothing


def table_lines(keys):
    return b"".join(b"key-%07d:the value of it\n" % k for k in random.Random(1).sample(range(keys), keys))


def through(args):
    by_time = "retention.ms=%d" % (600 * 1024 * 1000 // args.rate)
    by_bytes = "retention.bytes=%d" % (40 * MIB)
    config = {"log.max.bytes": "2G", "log.file.bytes": args.file_bytes, "retention.check.interval.ms": "1000"}
    with nodes(args, 1, config) as b:
        for what, config, shares in (("by time", by_time, [1]), ("by bytes, unequal rates", by_bytes, [0.7, 0.2, 0.08, 0.02])):
            before, carried = b.metric("log_flushed_bytes_total"), b.metric("log_carried_bytes_total")
            for i in range(len(shares)):
                b.topic("t%d" % i, 6, config)
            # Short rounds keep the shares, also on a machine that is too slow for the rate.
            rounds = max(1, int(args.gib * 4)) if len(shares) > 1 else 1
            begin, done = time.monotonic(), []
            for _ in range(rounds):
                done += map(result, [b.start("bench produce --topic t%d --rate %d --records %d" % (
                    i, args.rate * share, args.gib / 2 * MIB * share / rounds)) for i, share in enumerate(shares)])
            produced = sum(d["bytes"] for d in done)
            print("%s: %.1f GiB at %.0f MB/s, %d batches refused, %.3f bytes written per byte, %.3f of them by the cleaner" % (
                what, produced / 1024 / MIB, produced / 1e6 / (time.monotonic() - begin),
                b.metric("log_full_refusals_total"), (b.metric("log_flushed_bytes_total") - before) / produced,
                (b.metric("log_carried_bytes_total") - carried) / produced), flush=True)
            b.cluster.delete_topic("t0", purge=True)


def device_reads(path):
    device = os.stat(path).st_dev
    with open("/sys/dev/block/%d:%d/stat" % (os.major(device), os.minor(device))) as f:
        return int(f.read().split()[0])


def scattered(args):
    with nodes(args, 1) as b:
        def read(what):
            calls, reads = b.metric("log_reads_total"), device_reads(b.cluster.dir)
            b.drop_caches()
            with subprocess.Popen([b.program, "consume", "-b", b.cluster.bootstrap(), "-t", "old", "-g", what.replace(" ", "-"),
                                   "-n", "%d" % (args.gib * MIB), "-F", "\\n"], stdout=subprocess.PIPE) as member:
                records = len(member.stdout.read(1))
                begin = time.monotonic()
                records += len(member.stdout.read())
            mb = records * 1024 / 1e6
            print("%s: %.0f MB at %.0f MB/s, per MB %.1f calls of pread and %.1f reads of the device" % (
                what, mb, mb / (time.monotonic() - begin), (b.metric("log_reads_total") - calls) / mb,
                (device_reads(b.cluster.dir) - reads) / mb))
        b.topic("old", 1000)
        produced = b.run("bench produce --topic old --batch-size 16384 --records %d" % (args.gib * MIB))["bytes"]
        written = b.metric("log_flushed_bytes_total")
        read("as written")
        b.cluster.nodes[1].term()
        b.cluster.nodes[1].start(["--log.sort.after.ms=1000"])
        b.cluster.wait_formed()
        wait_until("it is sorted", lambda: b.metric("log_files_sorted_total") >= produced // (64 * MIB), 900, 1)
        read("sorted")
        print("%.2f bytes written per byte" % ((written + b.metric("log_flushed_bytes_total")) / produced))


def replay(args):
    with nodes(args, 3, args.replay_bytes and {"log.replay.bytes.per.second": args.replay_bytes}) as b:
        b.topic("load", 6, "retention.bytes=%d" % (16 * MIB))
        for i in range(4):
            b.topic("old%d" % i, 6)
            b.run("bench produce --topic old%d --records %d" % (i, args.gib / 4 * MIB))
        b.run("bench produce --topic load --records 400000")  # they leave the cache, and files are being recycled
        others = [b.start("bench produce --topic load --rate 500 --seconds 600s")]  # the tail never rests
        time.sleep(1)
        b.drop_caches()
        readers = [b.start("bench consume --topic old%d --seconds 600s" % i) for i in range(4)]

        def turn(sign):
            for i, reader in enumerate(readers):
                if reader.poll() is not None or b.metric("fetched_bytes_total") - began[i] > args.gib * 800 * MIB:
                    reader.kill()  # before it runs out of records
                    b.drop_caches()
                    began[i] = b.metric("fetched_bytes_total")
                    readers[i] = b.start("bench consume --topic old%d --seconds 600s" % i)
                readers[i].send_signal(sign)
            time.sleep(0.1)
            begin, read = time.monotonic(), b.metric("fetched_bytes_total")
            return b.p99_ms(args.rate, 1), (b.metric("fetched_bytes_total") - read) / 1e6 / (time.monotonic() - begin)
        began = [0] * len(readers)
        try:
            shared, rates, alone, _ = zip(*(turn(signal.SIGCONT) + turn(signal.SIGSTOP) for _ in range(args.rounds)))
        finally:
            for process in readers + others:
                process.kill()
        for what, figures in (("produce p99 alone, ms", alone), ("beside four readers, ms", shared), ("they read, MB/s", rates)):
            print("%s: median %.1f of %s" % (what, statistics.median(figures), " ".join("%.1f" % f for f in figures)))
        print("%.2f times; without producers, one reader gets %.0f MB/s" % (
            statistics.median(shared) / statistics.median(alone), b.read_cold("old0")["mb_per_second"]))


def update_table(b, topic, times, update):
    """@update() writes each key once. Returns a text about the size of @topic, which is looked at all the time."""
    update()
    time.sleep(2)  # for a producer that lingers
    sizes = [b.bytes_of(topic)]
    begin = time.monotonic()
    with beside(lambda: sizes.append(b.bytes_of(topic)), pause_s=0.1):
        for _ in range(times - 1):
            update()
    return "%.1f million records/s, %d passes; live: %.1f MB; the topic had at most %.2f times that" % (
        (times - 1) / (time.monotonic() - begin), b.metric("compactions_total"), sizes[0] / 1e6, max(sizes) / sizes[0])


def table(args):
    lines = table_lines(1000000)
    with nodes(args, 1) as b:
        b.topic("table", 4, "cleanup.policy=compact")
        text = update_table(b, "table", args.updates, lambda: b.write_table(lines))
        print("%s; %.0f MB were written; a restore reads %.2f records per key" % (
            text, b.metric("log_flushed_bytes_total") / 1e6, b.read_cold("table")["records"] / 1e6))


def erase(args):
    with nodes(args, 3) as b:
        b.topic("load", 6, "retention.bytes=%d" % (16 * MIB))
        b.topic("old", 2)
        b.run("bench produce --topic old --records %d" % (args.gib * MIB))
        b.p99_ms(args.rate, 2)
        for _ in range(args.rounds):
            alone = b.p99_ms(args.rate, 3)
            b.run("erase key old nobody --yes --skip-scan")
            with b.start("erase now --wait") as waiting:
                during = [b.p99_ms(args.rate, 3)]
                while waiting.poll() is None:
                    during.append(b.p99_ms(args.rate, 3))
            print("produce p99 alone: %.1f ms; during the round: %s" % (alone, " ".join("%.1f" % f for f in during)), flush=True)


def streams(args):
    from exactly_once import PROGRAMS, Java  # late, because its folder has a run.py too
    with nodes(args, 1) as b:
        def update():
            result(b.start("produce --topic updates --key-delimiter :", stdin=subprocess.PIPE),
                   b"".join(b"%d:%d\n" % (k, k) for k in range(0, 1000000, 1000)))
            for _ in range(1000):
                said(b"updated")

        def said(word):
            return next(line for line in program.process.stdout if line.startswith(word))
        b.topic("updates", 4)
        with Java("-Xmx1g", "-XX:TieredStopAtLevel=4", os.path.join(PROGRAMS, "Table.java"), b.cluster.kafka_bootstrap(),
                  b.cluster.dir + "/state", stdout=subprocess.PIPE) as program:
            print(update_table(b, "table-store-changelog", args.updates, update), flush=True)
            program.kill()
            program.start()
            print("a restore reads %.2f records per key" % (int(said(b"restored").split()[1]) / 1e6))


def disk_read_bytes(node):
    with open("/proc/%d/io" % node.process.pid) as f:
        return int(dict(line.split() for line in f)["read_bytes:"])


def copy(args):
    with nodes(args, 3, {"log.scrub.interval.ms": "0"}) as b:
        def load(runs):
            if not args.idle:
                runs.append(b.run("bench produce --topic load --seconds 2s" + (" --rate %d" % args.rate if args.rate else "")))

        def counts():
            return [b.metric(name + "_bytes_total", sources) for name in ("copy_sent", "copy_relayed", "log_read")] + [
                max(map(disk_read_bytes, sources))]
        *sources, victim = b.cluster.nodes.values()
        b.topic("old", args.partitions)
        b.topic("load", 6, "retention.bytes=%d" % (16 * MIB))
        print("written at %.0f MB/s" % b.run("bench produce --topic old --records %d" % (args.gib * MIB))["mb_per_second"])
        size = b.bytes_of("old")
        before, during, after = [], [], []
        for _ in range(2):
            load(before)
        victim.kill()
        os.unlink(sorted(glob.glob(victim.data_dir + "/shard-0/wal-*.log"))[1])  # that damages all its replicas
        b.drop_caches()
        counts_before = counts()
        victim.start()
        wait_until("the copy begins", lambda: counts()[0] > counts_before[0], 120, 0.2)
        begin = time.monotonic()
        with beside(lambda: load(during), pause_s=0.01):
            wait_until("all is copied", lambda: counts()[0] - counts_before[0] > size / 2 and
                       b.metric("moves_left_bytes", sources) < size / 100 and
                       b.metric("log_live_bytes", [victim]) >= size, 1800, 0.5)
            took = time.monotonic() - begin
        sent, relayed, asked, fetched = (now - then for now, then in zip(counts(), counts_before))
        print("replaced at %.0f MB/s; with the load that it missed, %.0f MB/s were sent, %.0f %% by followers" % (
            size / 1e6 / took, sent / 1e6 / took, 100 * relayed / sent))
        print("the sources read %.2f bytes per byte sent; the disk of one read its files %.2f times" % (asked / sent, fetched / size))
        for _ in range(2):
            load(after)
        for when, runs in ("before", before), ("meanwhile", during), ("after", after):
            if runs:
                print("producers %s: %.0f MB/s, p99 in ms: %s" % (when, sum(r["mb_per_second"] for r in runs) / len(runs),
                                                                  [round(r["latency_us"]["p99"] / 1000) for r in runs]))
        victim.kill()
        os.unlink(victim.log_path)  # the damage is no failure


def steady(args):
    lines = table_lines(200000)
    with nodes(args, 3, {"log.max.bytes": "4G", "log.scrub.interval.ms": "300000"}) as b:
        b.topic("old", 6)
        b.topic("load", 6, "retention.bytes=%d" % (128 * MIB))
        b.topic("table", 1, "cleanup.policy=compact")
        b.run("bench produce --topic old --records %d" % (256 * 1024))
        with beside(lambda: b.read_cold("old"), lambda: b.write_table(lines), pause_s=3):
            for minute in range(args.minutes):
                rate = b.run("bench produce --topic load --seconds 60s")["mb_per_second"]
                print("minute %d: %.0f MB/s; so far %d passes, %d MB carried, %d batches refused" % (
                    minute + 1, rate, b.metric("compactions_total"), b.metric("log_carried_bytes_total") / 1e6,
                    b.metric("log_full_refusals_total")), flush=True)


def main():
    works = {work.__name__: work for work in (through, scattered, replay, table, erase, streams, copy, steady)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("work", choices=works)
    parser.add_argument("--gib", type=float, default=1)
    parser.add_argument("--rate", type=int, help="records a second (through: 200,000; copy: all it can; else 20,000)")
    parser.add_argument("--partitions", type=int, default=1)
    parser.add_argument("--idle", action="store_true", help="copy: without producers")
    parser.add_argument("--file-bytes", default="8M", help="through: log.file.bytes; 1/256 of the log, like the defaults")
    parser.add_argument("--rounds", type=int, default=11, help="replay, erase: turns with and without the other work")
    parser.add_argument("--replay-bytes", help="replay: log.replay.bytes.per.second")
    parser.add_argument("--updates", type=int, default=100, help="table, streams: of each key")
    parser.add_argument("--minutes", type=int, default=10)
    parser.add_argument("--build", default=os.path.join(HERE, "..", "..", "build", "release"))
    args = parser.parse_args()
    args.build = os.path.abspath(args.build)
    args.rate = args.rate or {"through": 200000, "copy": 0}.get(args.work, 20000)
    works[args.work](args)


if __name__ == "__main__":
    main()
