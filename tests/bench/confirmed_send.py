#!/usr/bin/env python3
"""The rate of threads that share a producer and each wait for their record, with libcairn and with librdkafka
(confirmed_send.c).

The libraries take turns against three nodes, and each figure is the median of the rounds. Both linger for 5 ms by
default. They are also compared without lingering."""

import argparse
import statistics
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cluster

TOPIC = "payments"


def compare(args, cluster, linger_ms):
    bootstraps = {"libcairn": cluster.bootstrap(), "librdkafka": cluster.kafka_bootstrap()}
    rates = {library: [] for library in bootstraps}
    for turn in range(args.rounds):
        for library in sorted(rates, reverse=turn % 2 == 1):
            work = [library, bootstraps[library], TOPIC, args.threads, args.seconds, linger_ms]
            output = subprocess.check_output([args.build_dir / "tests/bench/confirmed_send", *map(str, work)])
            rates[library].append(int(output))
    ours, theirs = (statistics.median(rates[library]) for library in bootstraps)
    print(
        f"{args.threads} threads, linger {linger_ms} ms: libcairn {ours:.0f} records/s, "
        f"librdkafka {theirs:.0f} records/s, ratio {ours / theirs:.2f}",
        flush=True,
    )


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build_dir", type=Path)
    parser.add_argument("--threads", type=int, default=64)
    parser.add_argument("--partitions", type=int, default=6)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()
    with Cluster.started(str(args.build_dir.absolute())) as cluster:
        cluster.create_topic(TOPIC, args.partitions)
        cluster.wait_leaders(TOPIC)
        for linger_ms in 5, 0:
            compare(args, cluster, linger_ms)


if __name__ == "__main__":
    main()
