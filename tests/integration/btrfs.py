#!/usr/bin/env python3
"""A node on a full Btrfs, and on two subvolumes: btrfs.py BUILD_DIR

The file system is on a loop device, mounted in a namespace of this test. Without the privileges, the kernel's support
or mkfs.btrfs, the test is skipped.
"""

import errno
import os
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import UNCOMPRESSED, Cairn, Cluster, check, wait_until

LIMIT_S = 60
MIB = 1 << 20
SKIPPED = 77
RECORDS = "".join(f"record {i}\n" for i in range(1000))


def mount_btrfs(mount_point):
    image = mount_point.with_suffix(".img")
    mount_point.mkdir()
    with open(image, "wb") as f:
        f.truncate(500 * MIB)
    subprocess.run(["mkfs.btrfs", "-q", image], check=True, capture_output=True)
    return subprocess.run(["mount", "-o", "loop", image, mount_point], check=False).returncode == 0


def fill(mount_point):
    for step in (64 * MIB, MIB, 4096):
        with open(mount_point / f"ballast-{step}", "ab") as f:
            try:
                for _ in range(10000):
                    os.posix_fallocate(f.fileno(), os.fstat(f.fileno()).st_size, step)
            except OSError as e:
                check(e.errno == errno.ENOSPC, str(e))


def log_files(log):
    """The name of each by its inode, which Btrfs never gives out again."""
    return {entry.inode(): entry.name for entry in os.scandir(log) if entry.name.startswith(("wal-", "ready-"))}


def replaces_older_files(cluster, cairn, log):
    """Copies of the log's files are copied on write, like those that release 0.4.0 has made."""
    node = cluster.nodes[1]
    cluster.create_topic("old", 1, 1, LIMIT_S)
    cairn.run("produce -t old", stdin=("x" * 9999 + "\n") * 2000)
    node.kill()
    for name in log_files(log).values():
        shutil.copyfile(log / name, log / "copy")
        (log / "copy").rename(log / name)
    older = log_files(log)

    def left():
        found = {inode: name for inode, name in log_files(log).items() if inode in older}
        check(all(name == older[inode] and name.startswith("wal-") for inode, name in found.items()), f"reuses {found}")
        return len(found)

    node.start()
    cluster.wait_formed(limit_s=LIMIT_S)
    before = left()
    cairn.run("topic delete --purge old")
    wait_until("an older file is deleted", lambda: left() < before, LIMIT_S)


def survives_a_full_disk(cluster, mount_point):
    node = cluster.nodes[1]
    node.data_dir = str(mount_point / "data")
    cluster.start()
    cluster.wait_formed(limit_s=LIMIT_S)
    cluster.create_topic("t", 1, 1, LIMIT_S)
    cairn = Cairn(cluster)
    cairn.run("produce -t t", stdin=RECORDS)
    log = Path(node.data_dir, "shard-0")
    wait_until("the spare file", lambda: list(log.glob("ready-*")), LIMIT_S)
    for path in [*log.glob("wal-*"), min(log.glob("ready-*"))]:
        wait_until(f"{path} is allocated", lambda p=path: p.stat().st_size == 8 * MIB, LIMIT_S)
        attributes = subprocess.run(["lsattr", path], check=True, capture_output=True, text=True).stdout.split()[0]
        check("C" in attributes, f"{path} is copied on write")
    check("log_dir_copy_on_write" not in node.log(), "a warning although copy-on-write is off")

    for i in range(2):  # the second start writes into a file that was filled with zeros
        fill(mount_point)
        cairn.run(f"topic alter t --config retention.ms={10**12 + i}")
        node.kill()
        node.start()
        cluster.wait_formed(limit_s=LIMIT_S)
    cairn.until("consume -t t", says="record 999")
    for ballast in mount_point.glob("ballast-*"):
        ballast.unlink()
    replaces_older_files(cluster, cairn, log)
    cluster.check_running()


def subvolumes_share_their_space(cairnd, mount_point):
    check(mount_btrfs(mount_point), "a second Btrfs cannot be mounted")
    dirs = [mount_point / name for name in ("a", "b")]
    for path in dirs:
        subprocess.run(["btrfs", "-q", "subvolume", "create", path], check=True)
    config = {"log.file.bytes": "8M", "log.reserve.bytes": "32M", "log.max.bytes": "auto"}
    with Cluster(cairnd, nodes=1, shards=2, config=config) as cluster:
        node = cluster.nodes[1]
        node.data_dir = str(dirs[0])
        node.config["log.dirs"] = ",".join(map(str, dirs))
        node.start()
        cluster.wait_formed(limit_s=LIMIT_S)
        wait_until("the limits are logged", lambda: "node_limits" in node.log(), LIMIT_S)
        check(f"log_max_bytes={474 * MIB}" in node.log(), "auto is not 95 % of the file system")


def main():
    if sys.argv[-1] != "--inside":
        probe = subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False)
        if probe.returncode != 0 or shutil.which("mkfs.btrfs") is None:
            print("skipped: this needs a mount namespace and mkfs.btrfs")
            return SKIPPED
        os.execvp("unshare", ["unshare", "--mount", sys.executable, *sys.argv, "--inside"])
    cairnd = str(Path(sys.argv[1], "node", "cairnd").absolute())
    config = {**UNCOMPRESSED, "log.file.bytes": "8M", "log.reserve.bytes": "32M"}
    with Cluster(cairnd, nodes=1, config=config) as cluster:
        mount_point = Path(cluster.dir, "disk")
        if not mount_btrfs(mount_point):
            print("skipped: Btrfs cannot be mounted here")
            return SKIPPED
        try:
            survives_a_full_disk(cluster, mount_point)
            subvolumes_share_their_space(cairnd, Path(cluster.dir, "subvolumes"))
        finally:
            subprocess.run(["umount", "--lazy", *filter(Path.is_mount, Path(cluster.dir).iterdir())], check=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
