#!/usr/bin/env python3
"""Measures what I/O threads take off the main thread, and what they cost: CPU time per GB with TLS, and the latency of
single records. Clusters of three nodes take turns: one without I/O threads, one on which every connection moves at
once, and one with the default threshold, which stays quiet.

    tests/bench/io_threads.py                        against the same build with io.threads = 0
    tests/bench/io_threads.py --old OTHER/cairnd     against another program, which gets no io.* keys
"""

import argparse
import contextlib
import json
import pathlib
import statistics
import sys
from collections.abc import Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "integration"))

from cluster import Cluster
from locksmith import Locksmith

RECORD_BYTES = 1024
PARTITIONS = 6
READS = 4  # of each topic, because one takes only a fraction of a second
# The cache holds a whole topic, so that consumers do not read from disk.
CONFIG = {
    "memory.max.bytes": "2G",
    "cache.bytes": "1G",
    "log.max.bytes": "8G",
    "log.file.bytes": "64M",
    "log.reserve.bytes": "256M",
}

Figures = dict[str, float]


@contextlib.contextmanager
def encrypted_cluster(cairnd: str, cairn: str, config: dict[str, object]) -> Iterator[Locksmith]:
    with Cluster(cairnd, 3, config={**CONFIG, **config}) as cluster:
        cluster.start()
        cluster.wait_formed()
        smith = Locksmith("", cluster)
        smith.program = cairn
        smith.encrypt()
        yield smith


def cpu_seconds(smith: Locksmith) -> tuple[float, float]:
    """Of the main threads of all nodes, and of all their threads."""
    main = total = 0.0
    for node in smith.cluster.nodes.values():
        for task in pathlib.Path(f"/proc/{node.process.pid}/task").iterdir():
            seconds = int((task / "schedstat").read_text().split()[0]) / 1e9
            total += seconds
            main += seconds if task.name == str(node.process.pid) else 0
    return main, total


def cost(smith: Locksmith, idle: Locksmith, load: str, commands: list[str]) -> Figures:
    """What the idle cluster uses meanwhile is subtracted: timers and pings cost per second, not per GB."""
    before = cpu_seconds(smith), cpu_seconds(idle)
    records = sum(json.loads(smith.run(f"bench {command} --json", "tls"))["records"] for command in commands)
    after = cpu_seconds(smith), cpu_seconds(idle)
    gb = records * RECORD_BYTES / 1e9
    return {
        f"{load}: {threads}, s/GB": ((after[0][i] - before[0][i]) - (after[1][i] - before[1][i])) / gb
        for i, threads in enumerate(("main thread", "all threads"))
    }


def throughput_costs(smith: Locksmith, idle: Locksmith, turn: int, megabytes: int) -> Figures:
    figures: Figures = {}
    for load, batch_bytes, share in (("produce, 1 MB batches", 1000000, 1), ("produce, 16 KiB batches", 16384, 2)):
        topic = f"turn-{turn}-{batch_bytes}"
        options = f"--topic {topic} --records {megabytes * 1000000 // RECORD_BYTES // share}"
        smith.run(f"topic create {topic} --partitions {PARTITIONS} --replication 3", "tls")
        batches = f"--size {RECORD_BYTES} --batch-size {batch_bytes} --linger 50"
        figures |= cost(smith, idle, load, [f"produce {options} {batches}"])
        if share == 1:
            figures |= cost(smith, idle, "consume", [f"consume {options}"] * READS)
        smith.run(f"topic delete {topic} --yes", "tls")
    return figures


def latency_us(smith: Locksmith) -> float:
    answer = json.loads(smith.run("bench latency --topic single --partitions 1 --seconds 1 --json", "tls"))
    return float(answer["latency_us"]["p50"])


def print_table(pairs: dict[str, list[tuple[float, float]]]) -> None:
    print(f"{'':48}{'old':>9}{'new':>9}{'new/old':>9}   range of the rounds")
    for name, values in pairs.items():
        ratios = [new / old for old, new in values]
        old, new = (statistics.median(column) for column in zip(*values, strict=True))
        print(f"{name:48}{old:9.3f}{new:9.3f}{statistics.median(ratios):9.2f}   {min(ratios):.2f} to {max(ratios):.2f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=pathlib.Path, default=pathlib.Path("build/release"))
    parser.add_argument("--old", type=pathlib.Path, metavar="CAIRND", help="the program to compare with")
    parser.add_argument("--threads", type=int, default=2, help="I/O threads of each node (default 2)")
    parser.add_argument("--rounds", type=int, default=3, help="of the CPU measurements (default 3)")
    parser.add_argument("--latency-rounds", type=int, default=15, help="of one second each (default 15)")
    parser.add_argument("--megabytes", type=int, default=400, help="produced in 1 MB batches per round (default 400)")
    args = parser.parse_args()
    cairnd, cairn = (str((args.build_dir / name).resolve()) for name in ("node/cairnd", "client/cairn"))
    old_cairnd = str(args.old.resolve()) if args.old else cairnd
    threads: dict[str, object] = {"io.threads": args.threads}
    pairs: dict[str, list[tuple[float, float]]] = {}

    with (
        encrypted_cluster(old_cairnd, cairn, {} if args.old else {"io.threads": 0}) as old,
        encrypted_cluster(cairnd, cairn, {**threads, "io.threshold.bytes.per.second": 0}) as moved,
        encrypted_cluster(cairnd, cairn, threads) as quiet,
    ):
        for turn in range(args.latency_rounds):
            order = [old, moved, quiet][turn % 3 :] + [old, moved, quiet][: turn % 3]
            p50 = {smith: latency_us(smith) for smith in order}
            pairs.setdefault("single record, quiet node: p50, us", []).append((p50[old], p50[quiet]))
            pairs.setdefault("single record, all moved: p50, us", []).append((p50[old], p50[moved]))
        # Turn 0 is not counted: in it the nodes touch their memory and create their log files.
        for turn in range(args.rounds + 1 if args.rounds > 0 else 0):
            order = [old, moved] if turn % 2 == 0 else [moved, old]
            costs = {smith: throughput_costs(smith, quiet, turn, args.megabytes) for smith in order}
            for name in costs[old] if turn > 0 else ():
                pairs.setdefault(name, []).append((costs[old][name], costs[moved][name]))
    print_table(pairs)


if __name__ == "__main__":
    main()
