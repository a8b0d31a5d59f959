#!/usr/bin/env python3
"""Measures the CPU time that encryption adds to a backup and to a read of tiered records. One node works with a
directory as its bucket, with and without a key in turns. That is the hardest case, because there is no TLS or HTTP to
share the cost with."""

import argparse
import json
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, wait_until
from meters import cpu_seconds

LIMIT_S = 900
TARGET = 0.15
CONFIG = {"log.max.bytes": "64G", "log.file.bytes": "64M", "log.reserve.bytes": "256M", "bucket.cache.bytes": "64M"}


def measure(args, folder, is_encrypted):
    """The node's CPU seconds per GiB for each kind of work."""
    with Cluster.started(args.build_dir, 1, config={**CONFIG, "bucket.keys.file": folder / "keys"}) as cluster:
        cairn = Cairn(cluster, timeout="600s")
        pids = [cluster.nodes[1].process.pid]

        def cost(line):
            before = cpu_seconds(pids)
            cairn.until(line, limit_s=LIMIT_S)
            return (cpu_seconds(pids) - before) * 1024 / args.mib

        def is_remote():
            tiered = json.loads(cairn.run("topic describe records --json"))["partitions"][0]["tiered"]
            return tiered and tiered["upload_lag_bytes"] < 32 << 20 and tiered["remote_end"] == tiered["local_start"]

        if is_encrypted:
            cairn.run("config alter bucket.key=bench")
        cairn.run(f"config alter bucket.url=file://{cluster.dir}/bucket backup.interval.ms=3600000")
        cairn.run("topic create records --partitions 1")
        cairn.until("backup now")
        cairn.run(f"bench produce --topic records --size 1k --records {args.mib * 1024} --batch-size 1000000")
        backup = cost("backup now")
        cairn.run("topic alter records -c remote.storage.enable=true -c local.retention.bytes=1")
        wait_until("the records have left the disk", is_remote, LIMIT_S, 1)
        return {"backup": backup, "tiered read": cost(f"bench consume records --records {args.mib * 1024}")}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build-dir", default="build/release", type=lambda text: Path(text).resolve())
    parser.add_argument("--mib", default=1024, type=int, help="the size of the topic (default %(default)s)")
    parser.add_argument("--rounds", default=5, type=int, help="pairs of turns (default %(default)s)")
    args = parser.parse_args()
    turns = {False: [], True: []}
    with tempfile.TemporaryDirectory(prefix="cairn-bench-") as name:
        key = subprocess.check_output([args.build_dir / "node" / "cairnd", "key", "new", "bench"])
        Path(name, "keys").write_bytes(key)
        for is_encrypted in [False, True] * args.rounds:
            turns[is_encrypted].append(measure(args, Path(name), is_encrypted))
            costs = ", ".join(f"{work} {seconds:.2f}" for work, seconds in turns[is_encrypted][-1].items())
            print(f"{'encrypted' if is_encrypted else 'plaintext'}: {costs} CPU seconds per GiB", flush=True)
    for work in turns[False][0]:
        plain, encrypted = (statistics.median(turn[work] for turn in turns[kind]) for kind in (False, True))
        added = encrypted / plain - 1
        print(f"{work}: {plain:.2f} CPU seconds per GiB in plaintext, {encrypted:.2f} encrypted ({added:+.0%})")
        print(f"    target: at most {TARGET:+.0%}: {'met' if added <= TARGET else 'MISSED'}")


if __name__ == "__main__":
    main()
