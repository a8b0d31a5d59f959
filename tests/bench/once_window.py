#!/usr/bin/python3
"""Measures a large window of once.by on one node: its size, a start, and produce latency beside a topic without.
once_fill makes the index. 600 million values need 15 GB of disk."""
import argparse
import glob
import itertools
import os
import re
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "interop"))

from once import ONCE, Payer, RottingCluster, Shop, check, say, scrape  # noqa: E402

TURN_S = 0.5


def uncache(node):
    """Returns the bytes that the node's log takes on disk."""
    paths = glob.glob(os.path.join(node.data_dir, "shard-0", "*"))
    for path in paths:
        with open(path) as f:
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    return sum(os.stat(path).st_blocks * 512 for path in paths)


def compare(cluster, numbers, records, per_s, seconds):
    """The two topics take turns, so that both meet the same noise. One batch is under way at a time."""
    payer = Payer(cluster, batch_num_messages=records, linger_ms=100, socket_nagle_disable=True)
    times = {"plain": [], "pay": []}
    for topic in times:
        payer.pay(topic, [next(numbers)])
    for topic in itertools.islice(itertools.cycle(times), int(seconds / TURN_S)):
        for _ in range(int(per_s * TURN_S)):
            due = time.perf_counter() + 1 / per_s
            payer.send(topic, itertools.islice(numbers, records - 1))
            begin = time.perf_counter()
            payer.pay(topic, [next(numbers)])
            times[topic].append(time.perf_counter() - begin)
            time.sleep(max(0, due - time.perf_counter()))
    for percent in (50, 99):
        plain, once = (1000 * sorted(t)[len(t) * percent // 100] for t in times.values())
        say("%d batches/s of %d: p%d %.3f ms, without %.3f ms: %.2f times" % (per_s, records, percent, once, plain, once / plain))


def fill(args, cluster):
    """Returns the number of files, and the memory of the node without them."""
    shop, node = Shop(args, cluster), cluster.nodes[1]
    shop.run("topic create plain -p 1")
    shop.run("topic create pay -p 1 --window 7d" + ONCE)
    Payer(cluster).pay("pay", [0])
    memory = node.rss()
    node.term()
    files = int(subprocess.check_output([os.path.join(args.build_dir, "tests/bench/once_fill"), node.data_dir, args.values]))
    return files, memory


def measure(args, cluster, files, memory):
    node = cluster.nodes[1]
    disk = uncache(node)
    begin = time.monotonic()
    shop = Shop(args, cluster)
    payer = Payer(cluster, enable_idempotence=False)
    for i in range(files):
        payer.pay("pay", [0], headers=[("payment-id", "known-%d" % i)])
    say("%.1f s from the start until a repeat was found in each of %d files" % (time.monotonic() - begin, files))
    window = shop.window("pay")
    check(window["dropped"] == files, "values of the files were written again: %s" % window)
    numbers = itertools.count(1)
    for records, per_s in ((1, 1000), (10, 500), (100, 200)):
        compare(cluster, numbers, records, per_s, args.seconds)
    check(shop.window("pay")["dropped"] == files, "new values were dropped")
    say(re.search(r"^cairn_once_reads_total.*", scrape(node), re.M)[0] + " for %d values" % (next(numbers) // 2))
    for what, size in (("data directory", disk), ("filters", window["memory_bytes"]), ("growth of RSS", node.rss() - memory)):
        say("%s: %.3f GB, %.2f bytes for each of %d values" % (what, size / 1e9, size / window["values"], window["values"]))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build-dir", type=os.path.abspath, default="build/release")
    parser.add_argument("--values", default="600000000")
    parser.add_argument("--seconds", type=int, default=16, help="for each size of batches")
    args = parser.parse_args()
    config = {"log.max.bytes": "64G", "log.file.bytes": "64M", "http.listen": "127.0.0.1:0"}
    with RottingCluster(os.path.join(args.build_dir, "node", "cairnd"), nodes=1, config=config) as cluster:
        measure(args, cluster, *fill(args, cluster))


if __name__ == "__main__":
    main()
