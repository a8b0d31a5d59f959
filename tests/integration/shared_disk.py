#!/usr/bin/env python3
"""Nodes with several shards on one disk: shared_disk.py BUILD_DIR

The small disk is a tmpfs in a mount namespace of this test. Where namespaces are not allowed, the test is skipped.
"""

import os
import random
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import UNCOMPRESSED, Cairn, Cluster, check, wait_until

UNSHARE = ["unshare", "--map-root-user", "--mount"]
LIMIT_S = 60
MIB = 1 << 20
SHARDS = 4
SMALL_FILES = {**UNCOMPRESSED, "log.file.bytes": "8M", "log.reserve.bytes": "8M"}
LINES = (random.Random(1).randbytes(50000).hex() + "\n") * 100  # 10 MB


def findings(cairn, code):
    return [f for f in cairn.json("cluster check", None)["findings"] if f["code"] == code]


def start(cluster, partitions):
    cluster.start()
    cluster.wait_formed(limit_s=LIMIT_S)
    cluster.create_topic("t", partitions, 1, LIMIT_S)
    return Cairn(cluster)


def fill(disk, leave_bytes):
    """Raises OSError, and takes nothing, if the node prepares its next files at the same moment."""
    with open(disk / "other", "wb") as file:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(disk).free - leave_bytes)
    return True


def free_space_counts_once(cairnd):
    """log.max.bytes is more than the disk."""
    with Cluster(cairnd, nodes=1, shards=SHARDS, config={**SMALL_FILES, "log.max.bytes": "800M"}) as cluster:
        node = cluster.nodes[1]
        disk = Path(node.data_dir)
        disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=400m", "none", disk], check=True)
        try:
            node.data_dir += "/data"
            cairn = start(cluster, SHARDS)
            for partition in list(range(SHARDS)) * 4:
                cairn.run(f"produce -t t -p {partition}", stdin=LINES)

            def limit_bytes():
                return sum(shard["log_bytes_max"] for shard in cluster.status(node)["shards"])

            wait_until("the limits add up to the disk", lambda: 250 * MIB < limit_bytes() <= 400 * MIB, LIMIT_S, 0.1)
            check(not findings(cairn, "log_filling"), "a warning at half of the disk")
            wait_until("the disk is filled", lambda: fill(disk, 25 * MIB), LIMIT_S)
            (finding,) = wait_until("the warning", lambda: findings(cairn, "log_filling"), LIMIT_S, 0.1)
            check(finding["fix"].startswith("free up"), str(finding))
        finally:
            subprocess.run(["umount", "--lazy", disk], check=True)


def refuses(cairn, line, data):
    done = cairn.attempt(line, data)
    return done.returncode != 0 and "the log of node 1 is full" in done.stderr


def one_partition_can_use_all_space(cairnd):
    limit = (256 - SHARDS * 8) * MIB
    with Cluster(cairnd, nodes=1, shards=SHARDS, config={**SMALL_FILES, "log.max.bytes": "256M"}) as cluster:
        cairn = start(cluster, 1)
        cluster.create_topic("other", SHARDS, 1, LIMIT_S)
        for _ in range(20):
            cairn.run("produce -t t", stdin=LINES)
        shards = cluster.status()["shards"]
        check(sum(shard["log_bytes_max"] for shard in shards) == limit, str(shards))
        check(200e6 < sum(shard["log_bytes"] for shard in shards) < limit, str(shards))
        for partition in range(SHARDS):
            cairn.run(f"produce -t other -p {partition}", stdin="x\n")
        (finding,) = findings(cairn, "log_filling")
        check(finding["text"].startswith("The log of node 1 is 8") and "are t (" in finding["text"], str(finding))

        wait_until("a refusal", lambda: refuses(cairn, "produce -t t --timeout 5s", LINES), LIMIT_S)
        for partition in range(SHARDS):
            line = f"produce -t other -p {partition} --timeout 1s"
            wait_until("all shards refuse", lambda line=line: refuses(cairn, line, "x" * 500000 + "\n"), LIMIT_S)
        (finding,) = wait_until("the finding", lambda: findings(cairn, "log_full"), LIMIT_S, 0.1)
        check(finding["text"].startswith("The log of node 1 is full"), str(finding))
        cairn.until("cluster describe", status=None, says="The log of node 1 is full")

        cluster.delete_topic("t", LIMIT_S)  # it stays restorable until its space is needed
        for partition in range(SHARDS):
            cairn.until(f"produce -t other -p {partition} --timeout 1s", stdin="x\n")
            for _ in range(4):
                cairn.run(f"produce -t other -p {partition}", stdin=LINES)


def a_partition_must_fit_into_one_directory(cairnd):
    with Cluster(cairnd, nodes=1, shards=SHARDS, config={**SMALL_FILES, "log.max.bytes": "1G"}) as cluster:
        cairn = start(cluster, 1)
        for _ in range(7):
            cairn.run("produce -t t", stdin=LINES)
        dirs = [Path(cluster.dir, f"disk{i}") for i in range(SHARDS)]
        for path in dirs:
            path.mkdir()
        shared, divided = cluster.add_node(), cluster.add_node()
        shared.config = {**SMALL_FILES, "log.max.bytes": "256M"}
        divided.config = {**shared.config, "log.dirs": ",".join(map(str, dirs))}
        shared.start()
        divided.start()
        cluster.wait_formed(limit_s=LIMIT_S)
        line = "node decommission 1 --dry-run"
        cairn.until(line, says="but a log directory of node 3 is limited to")
        said = cairn.attempt(line).stderr
        check("of node 3" in said and "of node 2" not in said, said)


def all_logs_of_a_lost_disk_are_named(cairnd):
    with Cluster(cairnd, nodes=1, shards=SHARDS, config=SMALL_FILES) as cluster:
        node = cluster.nodes[1]
        kept, lost = Path(cluster.dir, "kept"), Path(cluster.dir, "lost")
        kept.mkdir()
        lost.mkdir()
        node.config["log.dirs"] = f"{kept},{lost}"
        start(cluster, 1)
        node.kill()
        logs = list(lost.iterdir())
        for log in logs:
            shutil.rmtree(log)
        said = subprocess.run(node.command(["--check-config"]), capture_output=True, text=True, check=False).stderr
        check(len(logs) == 2 and all(log.name in said for log in logs), said)


def main():
    if sys.argv[-1] != "--inside":
        probe = subprocess.run([*UNSHARE, "mount", "-t", "tmpfs", "none", "/tmp"], capture_output=True, check=False)
        if probe.returncode != 0:
            print("skipped: no tmpfs can be mounted in a namespace here")
            return 77
        os.execvp(UNSHARE[0], [*UNSHARE, sys.executable, *sys.argv, "--inside"])
    cairnd = str(Path(sys.argv[1], "node", "cairnd").absolute())
    free_space_counts_once(cairnd)
    one_partition_can_use_all_space(cairnd)
    a_partition_must_fit_into_one_directory(cairnd)
    all_logs_of_a_lost_disk_are_named(cairnd)
    return 0


if __name__ == "__main__":
    sys.exit(main())
