#!/usr/bin/env python3
"""The time of `cairn apply --check` against that of listing the same topics and ACLs, on one node.

The CPU time is that of the command and the node together. Each figure is the median of several rounds, in turns.
"""

import argparse
import resource
import statistics
import sys
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster
from meters import thread_seconds

WAYS = {"list": ["topic list", "acl list"], "check": ["apply all.yaml --check --prune"], "export": ["export"]}


def declaration(count):
    topics = (f"- name: topic-{i}\n  partitions: 1\n  configs:\n    retention.ms: 86400000\n" for i in range(count))
    acls = (f"- {{user: user-{i % 100}, resource: topic, name: topic-{i}, operations: [read]}}\n" for i in range(count))
    return "".join(["topics:\n", *topics, "acls:\n", *acls])


def measure(cairn, lines):
    """Returns the elapsed time and the CPU time, in milliseconds."""

    def clocks():
        children = resource.getrusage(resource.RUSAGE_CHILDREN)
        node = sum(thread_seconds(cairn.cluster.nodes[1].process.pid).values())
        return time.monotonic(), children.ru_utime + children.ru_stime + node

    before = clocks()
    for line in lines:
        cairn.run(line)
    return [1000 * (end - begin) for begin, end in zip(before, clocks(), strict=True)]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build-dir", default="build/release")
    parser.add_argument("--counts", type=int, nargs="+", default=[2500, 5000, 10000], help="ascending")
    parser.add_argument("--rounds", type=int, default=7)
    args = parser.parse_args()
    with Cluster.started(str(Path(args.build_dir).resolve()), 1) as cluster:
        cairn = Cairn(cluster)
        for count in args.counts:
            Path(cluster.dir, "all.yaml").write_text(declaration(count))
            elapsed_ms, _ = measure(cairn, ["apply all.yaml"])
            print(f"{count} topics and {count} ACLs; creating the new ones took {elapsed_ms / 1000:.1f} s")
            rounds = [{way: measure(cairn, lines) for way, lines in WAYS.items()} for _ in range(args.rounds)]
            medians = {way: [statistics.median(r[way][i] for r in rounds) for i in range(2)] for way in WAYS}
            for way, (elapsed_ms, cpu_ms) in medians.items():
                ratios = (
                    f"{elapsed_ms / medians['list'][0]:.2f} and {cpu_ms / medians['list'][1]:.2f} times the listing"
                )
                print(f"  {way:7}{elapsed_ms:6.0f} ms, {cpu_ms:6.0f} ms of CPU: {ratios}", flush=True)


if __name__ == "__main__":
    main()
