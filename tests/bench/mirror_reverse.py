#!/usr/bin/env python3
"""Compares the time of `cairn mirror reverse` after a planned switchover with that of the mirror's first copy.

Both times count from the start of the command until all partitions follow without lag. The target is a tenth.
"""

import argparse
import sys
import time
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path.append(str(TESTS))

from cairntest import Cairn, Cluster, say, wait_until  # noqa: E402

LIMIT_S = 900
RECORD_BYTES = 1000


def follows(standby: Cairn, name: str) -> bool:
    partitions = [p for t in standby.json(f"mirror status {name}")["topics"] for p in t["partitions"]]
    return bool(partitions) and all(p["state"] == "following" and p["lag_records"] == 0 for p in partitions)


def measure(standby: Cairn, name: str, line: str) -> tuple[float, float]:
    """Returns the seconds until the command ends, and until the mirror has caught up."""
    begin = time.monotonic()
    standby.run(line)
    command_s = time.monotonic() - begin
    wait_until(f"mirror {name} follows", lambda: follows(standby, name), LIMIT_S, 0.02)
    return command_s, time.monotonic() - begin


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=Path, default=TESTS.parent / "build/release")
    parser.add_argument("--megabytes", type=int, default=1000, help="the size of the topic (%(default)s)")
    parser.add_argument("--nodes", type=int, default=3, help="of each cluster (%(default)s)")
    args = parser.parse_args()
    config = {"log.max.bytes": "32G", "topic.default.replication": args.nodes}
    with (
        Cluster.started(args.build_dir.resolve(), nodes=args.nodes, config=config) as one,
        Cluster.started(args.build_dir.resolve(), nodes=args.nodes, config=config) as other,
    ):
        east, west = Cairn(one), Cairn(other)
        east.run("topic create bench --partitions 6")
        records = args.megabytes * 1_000_000 // RECORD_BYTES
        east.run(f"bench produce --topic bench --size {RECORD_BYTES} --records {records}")
        _, copy_s = measure(west, "east", f"mirror create east --from {one.kafka_bootstrap()}")
        west.run("mirror promote east")
        line = f"mirror reverse west --source {other.bootstrap()} --from {other.kafka_bootstrap()}"
        command_s, reverse_s = measure(east, "west", line)
    say(f"first copy {copy_s:.2f} s; reversal {reverse_s:.2f} s ({reverse_s / copy_s:.1%}), command {command_s:.2f} s")


if __name__ == "__main__":
    main()
