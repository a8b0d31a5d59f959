#!/usr/bin/env python3
"""Nodes with several disks (log.dirs): log_dirs.py BUILD_DIR SCENARIO

Each disk is an ext4 file system on a loop device, mounted in a namespace of this test. Without the privileges for that,
the test is skipped.
"""

import errno
import fcntl
import os
import re
import shutil
import struct
import subprocess
import sys
import urllib.request
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import stored
from cluster import PORTS, Cluster, Node, check, free_ports, say, wait_until
from disks import LIMIT_S, Writer
from run import Environment
from wire import Kafka

MIB = 1 << 20
SIZES_MIB = (192, 160, 400)
RESERVE_MIB = 40  # more than a log has allocated ahead, so a full disk stops it at once
PARTITIONS = 6
CONFIG = {
    "log.file.bytes": "8M",
    "log.reserve.bytes": f"{RESERVE_MIB}M",
    "log.max.bytes": "auto",
    "http.listen": "127.0.0.1:0",
}
EXT4_IOC_SHUTDOWN = 0x8004587D
EXT4_GOING_FLAGS_NOLOGFLUSH = 2


class Disk:
    def __init__(self, mount_point, mib):
        self.mount_point = Path(mount_point)
        self.mount_point.mkdir()
        self.image = self.mount_point.with_suffix(".img")
        self.mib = mib
        self.mounted = False
        self.format()
        self.mount()

    def format(self):
        with open(self.image, "wb") as image:
            image.truncate(self.mib * MIB)
        subprocess.run(["mkfs.ext4", "-q", "-F", "-m", "0", "-b", "4096", self.image], check=True)

    def mount(self, options="rw"):
        subprocess.run(["mount", "-o", f"loop,{options}", self.image, self.mount_point], check=True)
        self.mounted = True

    def unmount(self, *flags):
        if self.mounted:
            subprocess.run(["umount", *flags, self.mount_point], check=True)
        self.mounted = False

    def fill(self, step=MIB):
        """Another program takes every free byte."""
        with open(self.mount_point / "ballast", "ab") as f:
            try:
                while True:
                    os.posix_fallocate(f.fileno(), os.fstat(f.fileno()).st_size, step)
            except OSError as e:
                check(e.errno == errno.ENOSPC, str(e))

    def fail(self):
        """From now on, every write to this file system fails with EIO."""
        fd = os.open(self.mount_point, os.O_RDONLY)
        fcntl.ioctl(fd, EXT4_IOC_SHUTDOWN, struct.pack("I", EXT4_GOING_FLAGS_NOLOGFLUSH))
        os.close(fd)

    def log(self):
        (path,) = self.mount_point.glob("shard-*")
        return path


class DiskCluster(Cluster):
    """Node 1 has three disks, and lists their mount points. Its data.dir is elsewhere."""

    def __init__(self, env, nodes):
        super().__init__(env.cairnd, nodes=nodes, shards=len(SIZES_MIB), config=CONFIG)
        self.disks = []
        for i, mib in enumerate(SIZES_MIB):
            self.disks.append(Disk(f"{self.dir}/disk{i}", mib))
        self.node = self.nodes[1]
        self.list_disks(self.disks)
        for node in list(self.nodes.values())[1:]:
            node.config["log.max.bytes"] = "1G"

    def list_disks(self, disks):
        self.node.config["log.dirs"] = ",".join(str(disk.mount_point) for disk in disks)

    def check_logs(self):
        for node in self.nodes.values():
            check(not any(word in node.log() for word in ("Assertion", "Sanitizer", "CORRUPT")), node.log()[-600:])

    def close(self):
        for disk in self.disks:
            disk.unmount("--lazy")
        super().close()

    def files(self):
        """Everything that node 1 could have written."""
        tops = [Path(self.node.data_dir), *(disk.mount_point for disk in self.disks)]
        return {path: path.stat().st_mtime_ns for top in tops for path in top.rglob("*")}

    def refuses(self, *texts):
        """Returns the error."""
        before = self.files()
        for extra in (["--check-config"], []):
            done = subprocess.run(
                self.node.command(extra), capture_output=True, text=True, timeout=LIMIT_S, check=False
            )
            check(done.returncode == 2 and all(text in done.stderr for text in texts), f"not {texts}: {done}")
        check(self.files() == before, f"the refused start has written something: {done.stderr}")
        return done.stderr

    def prepares(self, directory, status, says):
        program, *flags = self.node.command()
        command = [program, "prepare-disk", directory, *flags]
        done = subprocess.run(command, capture_output=True, text=True, timeout=LIMIT_S, check=False)
        check(done.returncode == status and says in done.stdout + done.stderr, str(done))


class Records:
    """The topic "t", with the values that were acknowledged."""

    def __init__(self, env, cluster, replicas):
        cluster.start()
        cluster.wait_formed(limit_s=LIMIT_S)
        cluster.create_topic("t", PARTITIONS, replicas, LIMIT_S)
        self.cairn = Writer(env, cluster)
        self.values = []
        self.write_all("first")

    def produce(self, partition, value, timeout_s=LIMIT_S):
        words = self.cairn.words(f"--timeout {timeout_s}s produce -t t -p {partition}")
        return subprocess.run(words, input=value + "\n", capture_output=True, text=True, check=False)

    def write(self, partition, value):
        done = self.produce(partition, value)
        check(done.returncode == 0, done.stderr)
        self.values.append(value)

    def write_all(self, word):
        for partition in range(PARTITIONS):
            self.write(partition, f"<{word}-{partition}>")

    def verify(self):
        found = [value for value in self.cairn.run(f"--timeout {LIMIT_S}s consume -t t").split() if value != "probe"]
        check(sorted(found) == sorted(self.values), f"{found} instead of {self.values}")


def partitions_on(disk):
    partitions = {f"<first-{number}>": number for number in range(PARTITIONS)}
    return sorted(partitions[text] for text in stored.search(disk.log(), *partitions))


def fsck(cluster, status, *flags):
    done = subprocess.run(
        [cluster.cairnd, "fsck", cluster.node.data_dir, *flags], capture_output=True, text=True, check=False
    )
    check(done.returncode == status, str(done))
    return done.stdout


def succeeds(cairn, line):
    return subprocess.run(cairn.words(line), capture_output=True, check=False).returncode == 0


def described_to_kafka(node):
    """The partitions in each directory, according to DescribeLogDirs."""
    dirs = {}
    with Kafka(node) as client:
        answer = client.ask("describe_log_dirs", topics=None)
    for name, value in answer:
        if name == "log_dir":
            partitions = dirs.setdefault(value.decode(), [])
        elif name == "partition_index":
            partitions.append(value)
    check(not answer.errors() and min(answer.all("partition_size")) > 0, str(answer))
    check(answer.all("total_bytes")[2] > SIZES_MIB[0] * MIB > answer.all("total_bytes")[0] > 0, str(answer))
    return dirs


def spread_and_reported(cluster, records):
    spread = [partitions_on(disk) for disk in cluster.disks]
    check(sorted(p for some in spread for p in some) == list(range(PARTITIONS)), str(spread))
    check(all(len(some) == 2 for some in spread), str(spread))
    described = described_to_kafka(cluster.node)
    check(described == {str(disk.mount_point): partitions_on(disk) for disk in cluster.disks}, str(described))

    dirs = records.cairn.json("cluster status")["nodes"][0]["log_dirs"]
    text = records.cairn.run("cluster status")
    address = dict(line.split() for line in Path(cluster.node.data_dir, "addresses").read_text().splitlines())["http"]
    with urllib.request.urlopen(f"http://{address}/metrics", timeout=LIMIT_S) as answer:
        metrics = answer.read().decode()
    for shard, (disk, reported) in enumerate(zip(cluster.disks, dirs, strict=True)):
        fs = os.statvfs(disk.mount_point)
        limit = fs.f_blocks * fs.f_frsize * 95 // 100 // MIB * MIB - RESERVE_MIB * MIB
        check(reported["path"] == str(disk.mount_point) and reported["path"] in text, f"{dirs}\n{text}")
        check(limit // 2 < reported["log_bytes_max"] <= limit, f"{reported}; auto allows {limit}")
        check(f'cairn_log_dir_info{{shard="{shard}",dir="{disk.mount_point}"}} 1' in metrics, "no cairn_log_dir_info")
    check(dirs[2]["log_bytes_max"] > SIZES_MIB[0] * MIB, f"the large disk is not used: {dirs}")


def logs_are_locked(cluster):
    """A copy of data.dir leads to the same logs."""
    copy = Path(cluster.dir, "copy")
    copy.mkdir()
    shutil.copy(Path(cluster.node.data_dir, "identity"), copy)
    clone = Node(cluster, 1, *free_ports(PORTS))
    clone.data_dir = str(copy)
    clone.config = {**cluster.node.config, "peer.advertised": cluster.node.peer_address}
    for command in (clone.command(), [cluster.cairnd, "fsck", copy]):
        done = subprocess.run(command, capture_output=True, text=True, timeout=LIMIT_S, check=False)
        check(done.returncode == 2 and re.search("disk0.*(is in use|is running)", done.stderr), str(done))


def recovered_in_parallel(cluster):
    """The first recovery hangs in opening a FIFO, and the others go on. Then the node is killed in that state."""
    cluster.node.kill()
    first, *others = cluster.disks
    witness = first.log() / "witness"
    saved = witness.read_bytes() if witness.exists() else None
    witness.unlink(missing_ok=True)
    os.mkfifo(witness)
    newest = {disk: max(disk.log().glob("wal-*.log")) for disk in others}
    cluster.node.start()
    wait_until(
        "the other logs are recovered", lambda: all(max(d.log().glob("wal-*.log")) > newest[d] for d in others), LIMIT_S
    )
    cluster.node.kill()
    witness.unlink()
    if saved is not None:
        witness.write_bytes(saved)


def refused_while_missing(cluster):
    first, second, third = cluster.disks
    second.unmount()
    cluster.refuses(f"it was in {second.mount_point}. Mount that disk")
    cluster.prepares(first.mount_point, 2, "No log is missing")  # the unmounted disk is not given up
    check("the log is missing" in fsck(cluster, 3), "fsck does not say what is missing")
    second.mount("ro")
    done = subprocess.run(cluster.node.command(), capture_output=True, text=True, timeout=LIMIT_S, check=False)
    check(done.returncode == 2 and f"{second.mount_point}: cannot be written: Read-only" in done.stderr, str(done))
    for disk in cluster.disks:
        disk.unmount()
    cluster.refuses(f"it was in {first.mount_point}.")
    for disk in cluster.disks:
        disk.mount()
    cluster.list_disks([first, second])
    advice = cluster.refuses(f"it was in {third.mount_point}.", "list its directory in log.dirs", "move its shard-*")
    check("node replace" not in advice, advice)
    cluster.prepares(first.mount_point, 2, f"is still in {third.mount_point}")

    cluster.list_disks([])
    check(cluster.refuses(f"it was in {first.mount_point}.").endswith("on a new disk\n"), "the message is cut off")

    say("two disks change places")
    first.unmount()
    third.unmount()
    first.mount_point, third.mount_point = third.mount_point, first.mount_point
    first.mount()
    third.mount()
    cluster.list_disks([second, third, first])
    check("No damage" in fsck(cluster, 0, "--log.dirs=" + cluster.node.config["log.dirs"]), "fsck found damage")


def one_disk_is_full(cluster, records):
    full = cluster.disks[1]
    stopped = partitions_on(full)

    def is_reported():
        full.fill()
        findings = records.cairn.json(f"--timeout {LIMIT_S}s cluster check", None)["findings"]
        found = [f for f in findings if f["code"] in ("disk_full", "log_full")]
        check(all(str(full.mount_point) in f["text"] for f in found), str(found))
        return len(found) == 2

    def is_refused():
        full.fill()
        return "is full" in records.produce(stopped[0], "probe", 1).stderr

    wait_until("the check names the full disk", is_reported, LIMIT_S, 0.1)
    wait_until("its partition refuses records", is_refused, LIMIT_S)
    for partition in set(range(PARTITIONS)) - set(stopped):
        records.write(partition, f"<beside-{partition}>")
    (full.mount_point / "ballast").unlink()
    records.write_all("freed")


def one_node(env):
    with DiskCluster(env, 1) as cluster:
        records = Records(env, cluster, 1)
        spread_and_reported(cluster, records)
        logs_are_locked(cluster)
        recovered_in_parallel(cluster)
        refused_while_missing(cluster)
        cluster.node.start()
        cluster.wait_formed(1, LIMIT_S)
        records.verify()
        one_disk_is_full(cluster, records)
        records.verify()


def identity_on_a_disk(env):
    """data.dir is one of the disks, which can be missing like the others. If it is not set, the node finds it."""
    with DiskCluster(env, 1) as cluster:
        node, first = cluster.node, cluster.disks[0]
        command = node.command
        node.command = lambda extra=(): [word for word in command(extra) if not word.startswith("--shards=")]
        node.data_dir = str(first.mount_point)
        records = Records(env, cluster, 1)
        node.kill()
        first.unmount()
        cluster.refuses(f"but {first.mount_point} has no identity file")
        for disk in cluster.disks:
            disk.unmount()
        cluster.refuses("all directories are on one file system")
        for disk in cluster.disks:
            disk.mount()
        node.command = lambda extra=(): [w for w in command(extra) if not w.startswith(("--shards=", "--data.dir="))]
        cluster.list_disks(cluster.disks[::-1])
        node.start()
        cluster.wait_formed(1, LIMIT_S)
        records.verify()


def full_data_dir(env):
    """data.dir is on a disk without logs, which another program fills. The node keeps working, and can restart."""
    with DiskCluster(env, 1) as cluster:
        node, (system, _, large) = cluster.node, cluster.disks
        node.data_dir = str(system.mount_point / "cairn")
        cluster.list_disks([large])
        records = Records(env, cluster, 1)
        for restart in range(2):
            system.fill(4096)
            records.write_all(f"full-{restart}")
            node.kill()
            system.fill(4096)
            node.start()
            cluster.wait_formed(1, LIMIT_S)
        records.verify()


def failed_disk(env):
    """The steps of the manual. The other two disks keep their replicas."""
    with DiskCluster(env, 3) as cluster:
        records = Records(env, cluster, 3)
        node, cairn = cluster.node, records.cairn
        for disk in cluster.disks[1::-1]:  # the second time, the log with the metadata is lost
            wait_until("node 1 has the records", lambda disk=disk: len(partitions_on(disk)) == 2, LIMIT_S, 0.2)
            disk.fail()
            records.write_all(f"failed-{disk.image.stem}")
            check(node.wait_exit(LIMIT_S) == 70, "a failed write must end the node (I7)")
            check("write or sync failed: input/output error (IO): " in node.log(), node.log()[-600:])
            disk.unmount()
            disk.format()
            disk.mount()
            advice = cluster.refuses('run "cairn node replace 1"')
            target, log = re.search(r'"cairnd prepare-disk (\S+)" to create (\S+) on a new disk', advice).groups()
            cluster.prepares(target, 0, f"Created {log}")
            node.start()
            check(node.wait_exit(LIMIT_S) == 2, "the cluster accepts an empty log without cairn node replace")
            wait_until("the replacement is allowed", lambda: succeeds(cairn, "node replace 1 --yes"), LIMIT_S, 0.2)
            node.start()
            cluster.wait_formed(3, LIMIT_S)
            cairn.run(f"--timeout {LIMIT_S}s node undrain 1 --wait")
            wait_until("the new disk has the records", lambda disk=disk: len(partitions_on(disk)) == 2, LIMIT_S, 0.2)
            wait_until("the cluster is healthy", lambda: "is healthy" in cairn.run("cluster check", None), LIMIT_S, 0.3)
        cluster.nodes[2].kill()
        records.write_all("with-node-1")
        records.verify()


def main():
    if sys.argv[-1] != "--inside":
        trial = subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False)
        if trial.returncode != 0 or not os.access("/dev/loop-control", os.W_OK):
            print("skipped: no privileges for loop devices and mount namespaces")
            return 77
        os.execvp("unshare", ["unshare", "--mount", sys.executable, "-B", *sys.argv, "--inside"])
    scenarios = {scenario.__name__: scenario for scenario in (one_node, identity_on_a_disk, full_data_dir, failed_disk)}
    scenarios[sys.argv[2]](Environment(os.path.abspath(sys.argv[1]), 0))
    return 0


if __name__ == "__main__":
    sys.exit(main())
