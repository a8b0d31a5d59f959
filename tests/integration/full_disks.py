#!/usr/bin/env python3
"""Disks that are filled to the last byte: full_disks.py BUILD_DIR

Each node has a small tmpfs in a mount namespace of this test. Where namespaces are not allowed, the test is skipped.
"""
import contextlib
import errno
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from cluster import UNCOMPRESSED, Cluster, check, say, wait_until
from disks import LIMIT_S, Writer
from run import Environment

DISK = "256m"
INODES = 1000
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


def restart(cluster, nodes):
    for node in nodes:
        node.kill()
        fill(node)
        node.start()
    cluster.wait_formed(3, LIMIT_S)


def refused(cairn, topic, data):
    done = subprocess.run(cairn.words("--timeout 1s produce -t " + topic), input=data, capture_output=True, text=True)
    return done.returncode != 0 and "is full" in done.stderr


def disk_findings(cairn):
    findings = cairn.json("--timeout %ds cluster check" % LIMIT_S, None)["findings"]
    return [(f["severity"], f["code"], f["text"]) for f in findings if f["code"].startswith("disk_f")]


def expect_finding(cairn, severity, code, words):
    found = disk_findings(cairn)
    check([f[:2] for f in found] == [(severity, code)] and "node 1 " + words in found[0][2], str(found))


def expect_cause_first(cluster, cairn, refill, words):
    """The file system is named before the log, and nothing tells the operator to delete records."""
    def is_explained():
        refill()
        findings = cairn.json("--timeout %ds cluster check" % LIMIT_S, None)["findings"]
        fixes = [f["fix"] for f in findings if f["code"] == "log_full"]
        status = cairn.run("cluster status", None)
        if not fixes or "The log of node 1 is full" not in status:
            return False
        check(findings[0]["code"] == "disk_full" and fixes[0].startswith("free up"), str(findings))
        check("retention" not in status, status)
        return 0 <= status.find("file system of node 1 " + words) < status.find("The log of node 1 is full")
    wait_until("node 1 refuses records, and says why", is_explained, LIMIT_S, 0.1)


def the_check_names_the_file_system(cluster, cairn):
    """It does so at once, whatever room the log's own files still have."""
    node = cluster.nodes[1]
    disk = os.path.dirname(node.data_dir)
    fill(node)
    expect_finding(cairn, "error", "disk_full", "is full")
    expect_cause_first(cluster, cairn, lambda: fill(node), "is full")
    os.unlink(stranger(node))
    wait_until("node 1 has room again", lambda: not node.is_full(), LIMIT_S, 0.1)

    os.mkdir(stranger(node))
    for n in range(INODES - 100):
        os.mkdir(os.path.join(stranger(node), str(n)))
    expect_finding(cairn, "warning", "disk_filling", "is low on inodes")

    def take_inodes():  # the node frees an inode whenever it replaces a small file
        with contextlib.suppress(OSError):
            while os.statvfs(disk).f_favail > 0:
                tempfile.mkdtemp(dir=stranger(node))
    with open(os.path.join(stranger(node), "file"), "wb") as f:
        expect_cause_first(cluster, cairn, take_inodes, "has no free inodes")
        f.write(bytes(max(0, shutil.disk_usage(disk).free - (127 << 20))))  # less than the reserve, which is not the cause
    os.rmdir(os.path.join(stranger(node), "0"))
    expect_finding(cairn, "error", "disk_full", "has no free inodes")
    shutil.rmtree(stranger(node))
    wait_until("node 1 has room again", lambda: not node.is_full(), LIMIT_S, 0.1)
    check(not any("inodes" in f[2] for f in disk_findings(cairn)), "the finding stays")


def fsck_knows_whether_a_node_starts(cluster):
    """The log loses its unused files, and then the unused end of its last file."""
    node = cluster.nodes[1]
    for trims in (False, True):
        node.term()
        for path in pathlib.Path(node.data_dir).glob("shard-*/*-*.log"):
            used = len(path.read_bytes().rstrip(b"\0"))
            if path.name.startswith("ready") or (path.name.startswith("wal") and used == 0):
                path.unlink()
            elif path.name.startswith("wal") and trims:
                os.truncate(path, -(-used // 4096) * 4096)
        fill(node)
        findings = node.fsck(3 if trims else 0)["findings"]
        node.start()
        if not trims:
            cluster.wait_formed(3, LIMIT_S)
    check(node.wait_exit(LIMIT_S) != 0 and "the file system is full" in node.log(), "fsck is wrong: the node starts")
    fill(node)
    needed = int(re.fullmatch(r"a start needs at least (\d+) KiB of free space", findings[0]["text"])[1]) << 10
    os.truncate(stranger(node), os.path.getsize(stranger(node)) - needed)
    node.fsck(0)
    node.start()
    cluster.wait_formed(3, LIMIT_S)
    os.unlink(stranger(node))
    wait_until("node 1 has room again", lambda: not node.is_full(), LIMIT_S, 0.1)


def by_a_stranger(cluster, cairn, values):
    nodes = list(cluster.nodes.values())
    for n, node in enumerate(nodes, 1):
        fill(node)
        wait_until("node %d is full" % n, node.is_full, LIMIT_S, 0.1)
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
    with Cluster(env.cairnd, config={**UNCOMPRESSED, "log.reserve.bytes": "128M"}) as cluster:
        disks = [node.data_dir for node in cluster.nodes.values()]
        try:
            for node in cluster.nodes.values():
                os.mkdir(node.data_dir)
                subprocess.run(["mount", "-t", "tmpfs", "-o", "size=%s,nr_inodes=%d" % (DISK, INODES), "none",
                                node.data_dir], check=True)
                node.data_dir += "/data"
            cluster.start()
            cluster.wait_formed(3)
            cairn = Writer(env, cluster)
            values = ["first"]
            for topic in ("t", "ballast"):
                cluster.create_topic(topic, 1)
            cairn.write("t", *values)
            fsck_knows_whether_a_node_starts(cluster)
            the_check_names_the_file_system(cluster, cairn)
            by_a_stranger(cluster, cairn, values)
            by_records(cluster, cairn, values)
            cairn.expect("t", *values)
        finally:
            subprocess.run(["umount", "--lazy"] + disks)
    return 0


if __name__ == "__main__":
    sys.exit(main())
