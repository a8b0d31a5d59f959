#!/usr/bin/env python3
"""Measures what it costs three nodes to serve old records: CPU time per GB, and the consumers' rate.

    reading.py build/release/node/cairnd OTHER/cairnd --batch-size 16384 --partitions 6

The topic is written once. The programs then take turns on the same data: each reads it three times, beginning
with an empty page cache, and then with five consumers at once, after a restart. List the oldest program last,
because it writes the data.
"""

import argparse
import collections
import concurrent.futures
import contextlib
import glob
import json
import os
import statistics
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, "..", "integration"))

from cluster import Cluster, check  # noqa: E402
from meters import FROM_DISK_MIN, disk_read_bytes  # noqa: E402

TOGETHER = 5
COLUMNS = ("CPU s/GB", "of it, main thread", "bytes from disk per byte", "MB/s")


def cairn(args, cluster, line):
    command = [args.cairn, *line.split(), "--bootstrap", cluster.bootstrap(), "--timeout", "120s", "--json"]
    return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)


def first_number(path):
    with open(path) as f:
        return int(f.read().split()[0])


def counters(cluster):
    """Of all nodes: nanoseconds on a CPU, those of the main threads, and bytes read from the disk."""
    total = main = disk = 0
    for node in cluster.running():
        pid = node.process.pid
        total += sum(map(first_number, glob.glob(f"/proc/{pid}/task/*/schedstat")))
        main += first_number(f"/proc/{pid}/task/{pid}/schedstat")
        disk += disk_read_bytes([pid])
    return total, main, disk


def drop_page_cache(cluster):
    for path in glob.glob(cluster.dir + "/*/shard-*/*.log"):
        with contextlib.suppress(FileNotFoundError), open(path) as f:
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def restart(cluster, cairnd):
    for node in cluster.running():
        node.kill()
    cluster.cairnd = os.path.abspath(cairnd)
    cluster.start()
    cluster.wait_formed()
    cluster.wait_leaders("old")


def consume(args, cluster, consumers=1):
    """Each consumer reads the whole topic. Returns a value for each of COLUMNS."""
    line = f"bench consume --topic old --seconds 600s {args.consume}"
    before = counters(cluster)
    with concurrent.futures.ThreadPoolExecutor(consumers) as pool:
        results = list(pool.map(lambda _: cairn(args, cluster, line), range(consumers)))
    for result in results:
        check(result["records"] == args.mib * 1024, f"a consumer got {result['records']} records")
    served = sum(result["bytes"] for result in results)
    costs = [(now - then) / served for now, then in zip(counters(cluster), before, strict=True)]
    return [*costs, consumers * min(result["mb_per_second"] for result in results)]


def measure(args, cluster):
    rows = collections.defaultdict(list)
    for number in range(args.rounds):
        for cairnd in args.cairnd[:: -1 if number % 2 else 1]:
            restart(cluster, cairnd)
            drop_page_cache(cluster)
            for read in ("first", "second", "third"):
                rows[read, cairnd].append(consume(args, cluster))
            from_disk = rows["first", cairnd][-1][COLUMNS.index("bytes from disk per byte")]
            check(from_disk >= FROM_DISK_MIN, f"only {from_disk:.0%} of the first read came from the disk")
            restart(cluster, cairnd)
            drop_page_cache(cluster)
            rows["together", cairnd].append(consume(args, cluster, TOGETHER))
    return rows


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cairnd", nargs="+", help="the programs to compare")
    parser.add_argument("--cairn", default=os.path.join(HERE, "..", "..", "build", "release", "client", "cairn"))
    parser.add_argument("--mib", type=int, default=1024, help="the size of the topic")
    parser.add_argument("--batch-size", type=int, default=16384)
    parser.add_argument("--partitions", type=int, default=6)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--consume", default="", help="more arguments for cairn bench consume")
    args = parser.parse_args()
    config = {"log.file.bytes": "64M", "log.max.bytes": f"{2 * args.mib + 1024}M", "log.scrub.interval.ms": "0"}
    with Cluster(os.path.abspath(args.cairnd[-1]), config=config) as cluster:
        cluster.start()
        cluster.wait_formed()
        cluster.create_topic("old", args.partitions)
        cairn(args, cluster, f"bench produce --topic old --batch-size {args.batch_size} --records {args.mib * 1024}")
        rows = measure(args, cluster)
    print("| read | program | " + " | ".join(COLUMNS) + " |\n" + "|---" * (2 + len(COLUMNS)) + "|")
    for (read, cairnd), rounds in sorted(rows.items()):
        medians = (f"{statistics.median(values):.2f}" for values in zip(*rounds, strict=True))
        print(f"| {read} | {cairnd} | " + " | ".join(medians) + " |")


if __name__ == "__main__":
    main()
