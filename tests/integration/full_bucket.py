#!/usr/bin/env python3
"""full_bucket.py BUILD_DIR: a backup fills its file system, with a topic that is purged, then with one that stays.

The bucket is a small tmpfs in a mount namespace of this test. Where namespaces are not allowed, the test is skipped.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

from cluster import check, wait_until
from full_disks import UNSHARE
from locksmith import Locksmith

LIMIT_S = 180
MEGABYTE = ("x" * 99_999 + "\n") * 10
SHORT_TIMES = "backup.retention.ms=1000 backup.delete.delay.ms=500 backup.interval.ms=500 backup.pause.max.ms=5000"


def status(smith):
    return json.loads(smith.attempt("backup status --json")[1] or "{}")


def fill(smith, topic):
    smith.run(f"topic create {topic} --partitions 1")

    def is_full():
        smith.run(f"produce --topic {topic}", stdin=MEGABYTE)
        return smith.attempt("backup now")[0] != 0 and status(smith).get("bucket_full")

    wait_until("the bucket is full", is_full, LIMIT_S, 0)
    wait_until("no point is left to expire", lambda: status(smith).get("cannot_free_space"), LIMIT_S, 0.2)
    check(smith.attempt("backup status")[0] == 1, "the status of a full bucket is a success")
    check("cairn backup reset" in smith.attempt("cluster check")[1], "the finding does not name the way out")


def await_free_space(smith, mount):
    def is_mostly_free():
        usage = os.statvfs(mount)
        return usage.f_bavail > usage.f_blocks * 0.75

    wait_until("the space is freed", is_mostly_free, LIMIT_S, 0.2)
    smith.until("backup now", "Took restore point")


def run(smith, mount):
    url = f"file://{mount}/bucket"
    smith.set(f"bucket.url={url} {SHORT_TIMES}")
    smith.run("topic create small --partitions 1")
    smith.run("produce --topic small", stdin="kept\n")

    fill(smith, "purged")
    smith.run("topic delete purged --purge")
    await_free_space(smith, mount)

    smith.set("backup.reserve.max.bytes=0")
    fill(smith, "large")
    check(smith.attempt("backup reset")[0] != 0, "the points were given up without a confirmation")
    smith.run("backup reset --yes", says="are being deleted")
    smith.run("topic alter large --config backup.enable=false")
    await_free_space(smith, mount)
    smith.run(f"restore --from {url} --topic small --as copy")
    smith.run("consume --topic copy --count 1", says="kept")


def main():
    if sys.argv[-1] != "--inside":
        if subprocess.run([*UNSHARE, "mount", "-t", "tmpfs", "none", "/tmp"], check=False).returncode != 0:
            print("skipped: no tmpfs can be mounted in a namespace here")
            return 77
        os.execvp(UNSHARE[0], [*UNSHARE, sys.executable, *sys.argv, "--inside"])
    with Locksmith.of_new_cluster(str(Path(sys.argv[1]).resolve()), 1) as smith:
        mount = Path(smith.cluster.dir, "mount")
        mount.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=12m", "none", mount], check=True)
        try:
            run(smith, mount)
        finally:
            subprocess.run(["umount", "--lazy", mount], check=False)
    return 0


if __name__ == "__main__":
    sys.exit(main())
