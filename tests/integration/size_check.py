#!/usr/bin/env python3
"""--check-config compares log.max.bytes and log.dirs with the disks: size_check.py BUILD_DIR"""

import random
import shutil
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import UNCOMPRESSED, Cairn, Cluster, check, wait_until

LIMIT_S = 60
CONFIG = {**UNCOMPRESSED, "log.file.bytes": "8M", "log.reserve.bytes": "32M", "log.max.bytes": "1G"}
LINES = (random.Random(1).randbytes(50000).hex() + "\n") * 100  # 10 MB


def warnings(node, limit):
    done = node.run(0, f"--log.max.bytes={limit}", "--check-config")
    check(done.stdout == "ok\n", done.stderr)
    return [line for line in done.stderr.splitlines() if "log.max.bytes is below" in line]


def warns_of_the_directory_that_holds_too_much(cairnd, names, enough, too_little):
    """Without the reserves, `too_little` leaves 64 MiB for each directory, and `enough` 192 MiB."""
    with Cluster(cairnd, nodes=1, shards=2, config=CONFIG) as cluster:
        node = cluster.nodes[1]
        dirs = [Path(cluster.dir, name) for name in names]
        for path in dirs:
            path.mkdir()
        if dirs:
            node.config["log.dirs"] = ",".join(map(str, dirs))
        check(not warnings(node, too_little), "a warning for a new node")
        cluster.start()
        cluster.wait_formed(limit_s=LIMIT_S)
        cluster.create_topic("t", 1, 1, LIMIT_S)
        check(not warnings(node, too_little), "a warning for an empty node")
        for _ in range(8):
            Cairn(cluster).run("produce -t t", stdin=LINES)
        fullest = max(dirs, key=lambda d: len(list(d.glob("*/wal-*"))), default=node.data_dir)
        check(warnings(node, too_little), "no warning while the node runs")
        node.kill()
        found = warnings(node, too_little)
        check(len(found) == 1 and f"{fullest} has about" in found[0] and "is 64 MiB" in found[0], str(found))
        check(not warnings(node, enough), "a warning although the logs fit")


def warns_of_a_nested_directory(cairnd):
    with Cluster(cairnd, nodes=1, shards=3, config=CONFIG) as cluster:
        node = cluster.nodes[1]
        dirs = [Path(cluster.dir, name) for name in ("a", "ab", "a/b")]
        for path in dirs:
            path.mkdir()
        node.config["log.dirs"] = ",".join(map(str, dirs))
        done = node.run(0, "--check-config")
        check(done.stderr.count("is inside") == 1, done.stderr)
        check(f"{dirs[2]} is inside {dirs[0]}," in done.stderr, done.stderr)


def warns_of_a_disk_that_is_not_mounted(cairnd):
    with (
        tempfile.TemporaryDirectory(dir="/dev/shm") as disks,
        tempfile.TemporaryDirectory(dir="/var/tmp") as system,
        Cluster(cairnd, nodes=1, shards=2, config=CONFIG) as cluster,
    ):
        node = cluster.nodes[1]
        first, second = Path(disks, "a"), Path(disks, "b")

        def restart_with(directory, warned):
            node.config["log.dirs"] = f"{first},{directory}"
            text = f"{directory} is on the system's file system"
            check((text in node.run(0, "--check-config").stderr) == warned, "--check-config")
            before = node.log().count("log_dir_on_system_disk")
            node.start()
            cluster.wait_formed(limit_s=LIMIT_S)
            found = Cairn(cluster).attempt("cluster check").stdout
            check((f"{directory} of node 1 is on the system's" in " ".join(found.split())) == warned, found)
            wait_until("the log", lambda: node.log().count("log_dir_on_system_disk") - before == warned, LIMIT_S)
            node.kill()

        first.mkdir()
        second.mkdir()
        restart_with(system, warned=True)
        restart_with(system, warned=True)
        folder = next(Path(system).glob("shard-*"))
        (folder / "own-disk").unlink()
        restart_with(system, warned=False)
        shutil.move(folder, second)
        restart_with(second, warned=False)
        shutil.move(second / folder.name, system)
        restart_with(system, warned=True)


def notes_data_in_memory(cairnd, parent, severities):
    with tempfile.TemporaryDirectory(dir=parent) as data, Cluster(cairnd, nodes=1, config=CONFIG) as cluster:
        node = cluster.nodes[1]
        node.data_dir = data
        node.start()
        cluster.wait_formed(limit_s=LIMIT_S)
        found = [f for f in Cairn(cluster).json("cluster check", None)["findings"] if f["code"] == "data_in_memory"]
        check([f["severity"] for f in found] == severities and all(data in f["text"] for f in found), str(found))
        wait_until("the log", lambda: node.log().count("data_in_memory") == len(severities), LIMIT_S)


def main():
    cairnd = str(Path(sys.argv[1], "node", "cairnd").absolute())
    warns_of_the_directory_that_holds_too_much(cairnd, [], enough="256M", too_little="128M")
    warns_of_the_directory_that_holds_too_much(cairnd, ["a", "b"], enough="448M", too_little="192M")
    warns_of_a_nested_directory(cairnd)
    warns_of_a_disk_that_is_not_mounted(cairnd)
    notes_data_in_memory(cairnd, "/dev/shm", ["note"])
    notes_data_in_memory(cairnd, "/var/tmp", [])


if __name__ == "__main__":
    main()
