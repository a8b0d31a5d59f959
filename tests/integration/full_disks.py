#!/usr/bin/env python3
"""Disks that are filled to the last byte: full_disks.py BUILD_DIR

Each node has a small tmpfs in a mount namespace of this test. Where namespaces are not allowed, the test is skipped.
"""
import errno
import os
import subprocess
import sys

from cluster import Cluster, check, say, wait_until
from disks import LIMIT_S, Writer
from run import Environment

DISK = "256m"
RESTARTS = 4  # more than a node has prepared files
UNSHARE = ["unshare", "--map-root-user", "--mount"]


def stranger(node):
    return os.path.join(os.path.dirname(node.data_dir), "stranger")


def fill(node):
    """Another program takes every byte that is free."""
    with open(stranger(node), "ab", buffering=0) as f:
        try:
            while True:
                f.write(bytes(1 << 20))
        except OSError as e:
            check(e.errno == errno.ENOSPC, str(e))


def is_full(cluster, node):
    cluster.check_running()
    return any(s["log_bytes"] > s["log_bytes_max"] for s in cluster.status(node)["shards"])


def restart(cluster, nodes):
    for node in nodes:
        node.kill()
        fill(node)
        node.start()
    cluster.wait_formed(3, LIMIT_S)


def refused(cairn, topic, data):
    done = subprocess.run(cairn.words("--timeout 1s produce -t " + topic), input=data, capture_output=True, text=True)
    return done.returncode != 0 and "is full" in done.stderr


def by_a_stranger(cluster, cairn, values):
    nodes = list(cluster.nodes.values())
    for n, node in enumerate(nodes, 1):
        fill(node)
        wait_until("node %d is full" % n, lambda: is_full(cluster, node), LIMIT_S, 0.1)
        for _ in range(RESTARTS if n == 1 else 1):
            restart(cluster, nodes[:n])
        if n == 1:
            values.append("one-is-full")
            cairn.write("t", values[-1])
        else:
            wait_until("records are refused", lambda: refused(cairn, "ballast", "x\n"), LIMIT_S)
        cairn.expect("t", *values)
        say("%d of 3 are full, and have restarted" % n)
    for n, node in enumerate(nodes, 1):
        os.unlink(stranger(node))
        if n > 1:
            values.append("%d-have-room" % n)
            cairn.write("t", values[-1])


def by_records(cluster, cairn, values):
    """Records fill the disks, and the stranger takes the reserve. A topic can still be deleted."""
    wait_until("the disks are full", lambda: refused(cairn, "ballast", ("x" * 9999 + "\n") * 2000), LIMIT_S)
    restart(cluster, cluster.nodes.values())
    say("all are full of records, and have restarted")
    cluster.delete_topic("ballast", LIMIT_S)
    for node in cluster.nodes.values():
        os.unlink(stranger(node))
    values.append("deleted")
    cairn.write("t", values[-1])


def main():
    if sys.argv[-1] != "--inside":
        if subprocess.run(UNSHARE + ["mount", "-t", "tmpfs", "none", "/tmp"], capture_output=True).returncode != 0:
            print("skipped: no tmpfs can be mounted in a namespace here")
            return 77
        os.execvp(UNSHARE[0], UNSHARE + [sys.executable] + sys.argv + ["--inside"])
    env = Environment(os.path.abspath(sys.argv[1]), 0)
    with Cluster(env.cairnd, config={"log.reserve.bytes": "128M"}) as cluster:
        disks = [node.data_dir for node in cluster.nodes.values()]
        try:
            for node in cluster.nodes.values():
                os.mkdir(node.data_dir)
                subprocess.run(["mount", "-t", "tmpfs", "-o", "size=" + DISK, "none", node.data_dir], check=True)
                node.data_dir += "/data"
            cluster.start()
            cluster.wait_formed(3)
            cairn = Writer(env, cluster)
            values = ["first"]
            for topic in ("t", "ballast"):
                cluster.create_topic(topic, 1)
            cairn.write("t", *values)
            by_a_stranger(cluster, cairn, values)
            by_records(cluster, cairn, values)
            cairn.expect("t", *values)
        finally:
            subprocess.run(["umount", "--lazy"] + disks)
    return 0


if __name__ == "__main__":
    sys.exit(main())
