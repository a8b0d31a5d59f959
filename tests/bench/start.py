#!/usr/bin/env python3
"""Measures how long a node takes from its start until all its partitions take records, after a kill -9.

    tests/bench/start.py                      2 GiB in 1,000 partitions
    tests/bench/start.py --gib 10 --batch 1100
                                              10 GiB, one record of 1 KiB in each batch: the most that a start has to know
    tests/bench/start.py --gib 1024 --sparse  1 TiB, in files that are mostly holes (sparse_log.c): needs 9 GiB of disk
    tests/bench/start.py --cairnd PATH        another build of the node

It also says how much memory the node has when it is idle again.
"""
import argparse
import os
import resource
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "integration"))

from cluster import Cluster  # noqa: E402

TOPIC = "start"
RECORD = 1024


def produce(cairn, cluster, records, partitions, *options):
    return subprocess.run([cairn, "bench", "produce", "--bootstrap", cluster.bootstrap(), "--topic", TOPIC, "--partitions",
                           str(partitions), "--replication", "1", "--records", str(records), "--size", str(RECORD), *options],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def restart(cairn, cluster, node, partitions):
    if node.alive():
        node.kill()
    begin = time.monotonic()
    node.start()
    while produce(cairn, cluster, 4 * partitions, partitions, "--timeout", "1s").returncode != 0:
        if time.monotonic() - begin > 600:
            sys.exit("start.py: the node does not serve; see %s" % node.log_path)
    return time.monotonic() - begin


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--gib", type=float, default=2)
    parser.add_argument("--partitions", type=int, default=1000)
    parser.add_argument("--batch", type=int, default=262144, help="bytes of a batch, at most")
    parser.add_argument("--sparse", action="store_true")
    parser.add_argument("--starts", type=int, default=3)
    parser.add_argument("--build", default=os.path.join(HERE, "..", "..", "build", "release"))
    parser.add_argument("--cairnd")
    args = parser.parse_args()
    cairn = os.path.join(args.build, "client", "cairn")
    records = 1 if args.sparse else int(args.gib * (1 << 30) / RECORD)
    config = {"log.max.bytes": "%dM" % (args.gib * 2048 + 4096), "log.file.bytes": "64M", "topic.default.replication": "1"}
    if args.sparse:
        config["log.scrub.interval.ms"] = "0"  # it would find the holes
    with Cluster(args.cairnd or os.path.join(args.build, "node", "cairnd"), nodes=1, config=config) as cluster:
        node = cluster.nodes[1]
        cluster.start()
        cluster.wait_formed()
        done = produce(cairn, cluster, records, args.partitions, "--batch-size", str(args.batch))
        print(done.stdout.strip(), flush=True)
        if args.sparse:
            cluster.wait_leaders(TOPIC)
            node.term()
            resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
            subprocess.run([os.path.join(args.build, "tests", "bench", "sparse_log"), node.data_dir, "%d" % args.gib,
                            str(args.batch)], check=True)
            os.sync()
        for _ in range(args.starts):
            took = restart(cairn, cluster, node, args.partitions)
            time.sleep(3)
            print("all partitions take records %.2f s after the start; %d MiB resident" % (took, node.rss() >> 20), flush=True)


if __name__ == "__main__":
    main()
