#!/usr/bin/env python3
"""The CPU time and peak memory of a client process with libcairn and with librdkafka (client_cpu.c).

The libraries take turns against three nodes, and each figure is the median of the rounds. The topics have 64
partitions and one replica, because only the client is measured."""

import argparse
import os
import statistics
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cluster, check
from meters import thread_seconds

RECORDS_OF_SIZE = {100: 2_000_000, 1024: 500_000}
SLOW_RECORDS = 100_000  # enough to replace the prefetched records several times
SLOW_PAUSE_US = 10_000


class Bench:
    def __init__(self, args, cluster):
        self.args, self.cluster = args, cluster
        self.builds = {"libcairn": args.build_dir, "librdkafka": args.build_dir}
        if args.old:
            self.builds["old libcairn"] = args.old

    def node_seconds(self):
        return sum(sum(thread_seconds(node.process.pid).values()) for node in self.cluster.nodes.values())

    def run(self, library, action, *work):
        bootstrap = self.cluster.kafka_bootstrap() if library == "librdkafka" else self.cluster.bootstrap()
        command = [
            self.args.build_dir / "tests/bench/client_cpu",
            library.split()[-1],
            action,
            bootstrap,
            *map(str, work),
        ]
        env = os.environ | {"LD_LIBRARY_PATH": str(self.builds[library] / "client")}
        before = self.node_seconds()
        with subprocess.Popen(command, env=env, stdout=subprocess.PIPE) as process:
            _, status, usage = os.wait4(process.pid, 0)
            check(status == 0, f"{library} has failed to {action}")
            figures = {"CPU s": usage.ru_utime + usage.ru_stime, "MiB": usage.ru_maxrss / 1024}
            figures["CPU s of the nodes"] = self.node_seconds() - before
            if action == "consume":
                figures["s elapsed"] = float(process.stdout.read())
        return figures

    def produce(self, library, topic, size):
        self.cluster.create_topic(topic, 64, replication=1)
        self.cluster.wait_leaders(topic)
        return self.run(library, "produce", topic, RECORDS_OF_SIZE[size], size, 0)

    def produce_and_delete(self, library, size):
        topic = "written-" + os.urandom(4).hex()
        figures = self.produce(library, topic, size)
        self.cluster.delete_topic(topic, purge=True)
        return figures

    def compare(self, title, measure, *work):
        if self.args.only not in title:
            return
        results = {library: [] for library in self.builds}
        for turn in range(self.args.rounds):
            for library in sorted(results, reverse=turn % 2 == 1):
                results[library].append(measure(library, *work))
        for library, rounds in results.items():
            figures = ", ".join(f"{statistics.median(r[unit] for r in rounds):.2f} {unit}" for unit in rounds[0])
            print(f"{title}, {library}: {figures}", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build_dir", type=Path)
    parser.add_argument("--old", type=Path, help="another build directory, whose libcairn takes turns too")
    parser.add_argument("--only", default="", help="run the workloads whose title has this text")
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()
    with Cluster.started(str(args.build_dir.absolute())) as cluster:
        bench = Bench(args, cluster)
        for size, count in RECORDS_OF_SIZE.items():
            bench.produce("libcairn", f"read-{size}", size)
            bench.compare(f"consume {count} x {size} B", bench.run, "consume", f"read-{size}", count, size, 0)
        bench.compare("consume slowly", bench.run, "consume", "read-1024", SLOW_RECORDS, 1024, SLOW_PAUSE_US)
        for size, count in RECORDS_OF_SIZE.items():
            bench.compare(f"produce {count} x {size} B", bench.produce_and_delete, size)


if __name__ == "__main__":
    main()
