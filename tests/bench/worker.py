#!/usr/bin/env python3
"""The rate of libcairn's worker with slow jobs on one partition of three nodes, and the time that it needs to stop."""

import argparse
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build_dir")
    for name, default in ("concurrency", 1000), ("job-ms", 200), ("keys", 10000), ("seconds", 15), ("rounds", 3):
        parser.add_argument(f"--{name}", type=int, default=default)
    args = parser.parse_args()
    ideal = args.concurrency * 1000 // args.job_ms
    print(f"ideal: {ideal} jobs/s", flush=True)
    with Cluster.started(args.build_dir, nodes=3) as cluster:
        cairn = Cairn(cluster)
        cluster.create_topic("payments", 1)
        records = "".join(f"{n % args.keys}:{n:0100}\n" for n in range(ideal * (args.seconds + 3)))
        cairn.run("produce payments --key-delimiter :", stdin=records)
        for group in (f"round-{n}" for n in range(args.rounds)):
            cairn.run(f"config alter group.{group}.share.auto.offset.reset=earliest")
            cairn.run(f"group retries {group} on --order key")
            command = [Path(args.build_dir, "tests/bench/worker_bench"), cluster.bootstrap(), group, "payments"]
            command += map(str, (args.concurrency, args.job_ms, args.seconds))
            subprocess.run(command, check=True, timeout=args.seconds + 120)


if __name__ == "__main__":
    main()
