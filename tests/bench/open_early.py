#!/usr/bin/env python3
"""Measures the time from the start of a restore to the first acknowledged write, on three nodes with directories as
buckets. The target: with --open-early, 100 times as much tiered history at most doubles it.

  tests/bench/open_early.py                  30 and 3,000 segments
  tests/bench/open_early.py --segments 2     only a trial
"""

import argparse
import statistics
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, wait_until

FACTOR = 100
PARTITIONS = 3
SEGMENT_KIB = 32
LIMIT_S = 1800
TIERED = (
    f"-c remote.storage.enable=true -c retention.ms=-1 -c local.retention.bytes=0 -c segment.bytes={SEGMENT_KIB}000"
)


def back_up(build_dir: Path, folder: Path, segments: int) -> int:
    """Returns how many segments the backup has. The history is older than the topic's last full copy."""
    with Cluster.started(build_dir) as cluster:
        cairn = Cairn(cluster, timeout="300s")
        cairn.until(f"config set bucket.url={folder.as_uri()} backup.pause.max.ms=5000")
        cairn.run(f"topic create history -p {PARTITIONS} {TIERED} -c backup.enable=false")
        cairn.run(f"bench produce --topic history --size 1k --records {segments * SEGMENT_KIB} --batch-size 16000")

        def is_uploaded() -> bool:
            partitions = cairn.json("topic describe history")["partitions"]
            return all(p["tiered"] and p["tiered"]["upload_lag_bytes"] <= SEGMENT_KIB << 10 for p in partitions)

        wait_until("the history is uploaded", is_uploaded, LIMIT_S, 0.5)
        cairn.run("topic alter history -c backup.enable=true")
        cairn.until("backup now")
    return len(list(folder.rglob("seg-*")))


def restore(build_dir: Path, folder: Path, option: str) -> tuple[float, float]:
    """The seconds until the first write, and until all segments are copied."""
    with tempfile.TemporaryDirectory(dir=folder.parent) as own, Cluster.started(build_dir) as cluster:
        cairn = Cairn(cluster, timeout="300s")
        cairn.until(f"config set bucket.url=file://{own} backup.pause.max.ms=5000")
        begin = time.monotonic()
        cairn.run(f"restore --from {folder.as_uri()} {option}")
        cairn.run("restore finish")
        cairn.until("produce history", stdin="first\n")
        written_s = time.monotonic() - begin
        cairn.run("restore status --wait")
        return written_s, time.monotonic() - begin


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=Path, default=Path(__file__).resolve().parents[2] / "build" / "release")
    parser.add_argument("--segments", type=int, default=30, help="of the short history")
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()
    medians = []
    with tempfile.TemporaryDirectory(prefix="cairn-open-early-") as name:
        for wanted in (args.segments, FACTOR * args.segments):
            folder = Path(name) / str(wanted)
            segments = back_up(args.build_dir.resolve(), folder, wanted)
            early = [restore(args.build_dir.resolve(), folder, "--open-early") for _ in range(args.rounds)]
            medians.append(statistics.median(written_s for written_s, _ in early))
            waiting_s, _ = restore(args.build_dir.resolve(), folder, "")
            print(
                f"{segments} segments: first write after {medians[-1]:.2f} s, all copied after "
                f"{statistics.median(copied_s for _, copied_s in early):.2f} s; {waiting_s:.2f} s without --open-early",
                flush=True,
            )
    ratio = medians[1] / medians[0]
    print(f"{FACTOR} times the history takes {ratio:.2f} times as long. Target: 2: {'met' if ratio <= 2 else 'MISSED'}")
    return 0 if ratio <= 2 else 1


if __name__ == "__main__":
    sys.exit(main())
