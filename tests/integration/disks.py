"""Disks that rot, and nodes that are lost for good."""
import glob
import os
import shutil
import struct
import subprocess

from cairntest import stored
from cluster import SCALE, UNCOMPRESSED, Cluster, check, wait_until
from operating import Operator

LIMIT_S = 90
RECORD_HEADERS = 40 + 64 + 61  # bytes before a batch's first record: of the shard log, the entry and the batch


class RottingCluster(Cluster):
    """Its logs may tell of corrupt data. Packs are not compressed, so that places() finds a record in them."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.config |= UNCOMPRESSED

    def check_logs(self):
        for node in self.nodes.values():
            check(not any(word in node.log() for word in ("Assertion", "Sanitizer", "fatal")), node.log()[-600:])


class Writer(Operator):
    """Also writes and reads partition 0 of topics. Each call of write() makes at least one flush of its own."""

    def write(self, topic, *values):
        done = subprocess.run(self.words("--timeout %ds produce -t %s -p 0" % (LIMIT_S, topic)), capture_output=True,
                              text=True, input="".join(v + "\n" for v in values), timeout=200 * SCALE)
        check(done.returncode == 0, "produce: " + done.stderr)

    def expect(self, topic, *values):
        found = self.run("--timeout %ds consume -t %s -p 0" % (LIMIT_S, topic)).split()
        check(found == list(values), "%s has %s, not %s" % (topic, found[:9], values[:9]))


class Local(Operator):
    """Works on a node's machine. A node that has started without a majority obeys nobody else."""

    def __init__(self, env, node):
        super().__init__(env, node.cluster)
        self.socket = "unix:" + os.path.join(node.data_dir, "admin.sock")

    def words(self, line):
        return [self.program, "--bootstrap", self.socket, "--timeout", "%ds" % LIMIT_S, *line.split()]


def places(node, text):
    """Where @text stands in the node's log files and packs."""
    for path in map(str, stored.log_files(node.data_dir)):
        try:
            with open(path, "rb") as f:
                data = f.read(1 << 20)
        except FileNotFoundError:
            continue  # the node has just dropped it
        at = data.find(text.encode())
        flush = data.rfind(b"CNWFSH01", 0, max(at, 0))
        if flush >= 0:  # a recycled file still has bytes of its earlier use
            sequence, length = struct.unpack_from("<24xQ32xQ", data, flush)
            if sequence == int(path[-20:-4], 16) and at < flush + length:
                yield path, at


def flip(path, at):
    with open(path, "r+b") as f:
        os.pwrite(f.fileno(), bytes([os.pread(f.fileno(), 1, at)[0] ^ 0x10]), at)
        os.fsync(f.fileno())


def rot(node, text, shift=0):
    for path, at in wait_until("node %d has %s" % (node.id, text), lambda: list(places(node, text)), LIMIT_S, 0.1):
        flip(path, at + shift)


def wait_logged(node, event, times=1):
    wait_until("node %d logs %s" % (node.id, event), lambda: node.log().count(event) >= times, LIMIT_S, 0.1)


def wait_three(cairn, node):
    wait_until("t has three replicas", lambda: not cairn.json("--timeout 60s partition list --moving"), LIMIT_S, 0.2)
    wait_until("three vote", lambda: len(cairn.cluster.status(node)["metadata_voters"]) == 3, LIMIT_S)


def lost_majority(env):
    """Two nodes of three are lost with records that the third lacks. They return after the recovery, and do no harm."""
    with Cluster.started(env.build_dir, config=UNCOMPRESSED) as cluster:
        cairn = Writer(env, cluster)
        one, two, three = cluster.nodes.values()
        cluster.create_topic("t", 1)
        cairn.write("t", "kept-0", "kept-1")
        cairn.run("partition recover t/0 --accept-data-loss --yes", 0, "Nothing to recover")
        cairn.run("partition recover t/7", 1, "no such partition")
        wait_until("node 1 has the records", lambda: list(places(one, "kept-1")), LIMIT_S)
        one.term()
        cairn.write("t", "lost-2", "lost-3")
        cluster.create_topic("lost", 1, 1)
        cluster.power_cut()
        one.start()
        local = Local(env, one)
        local.run("partition recover --all", 2, "add --accept-data-loss")
        local.run("partition recover --all --accept-data-loss", 2, "confirm with --yes")
        check("audit action=recover_partition" not in one.log(), "nothing happens without both")
        check('detail="dry_run=1 topic=__cluster_metadata' in one.log(), "the audit log tells a look from a recovery")
        local.run("partition recover --all --accept-data-loss --yes", 0, "loses any records from offset 2 on")
        check(one.log().count("audit action=recover_partition") == 2, "an audit line for the metadata, and one for t")
        cairn.write("t", "new-2")
        one.kill()
        for node in (two, three):  # first they are a majority among themselves
            node.start()
        cluster.wait_leaders("t", LIMIT_S)
        one.start()
        for node in (two, three):
            wait_logged(node, "metadata_replica_renewed")
        wait_three(cairn, one)
        one.term()
        cairn.write("t", "new-3")
        cairn.expect("t", "kept-0", "kept-1", "new-2", "new-3")
        check("lost" not in cairn.run("topic list"), "the lost topic stays lost")


def only_copy_damaged(env):
    """A damaged replica without peers keeps what lies before the damage, or begins empty."""
    with RottingCluster.started(env.build_dir, nodes=1, shards=2) as cluster:
        cairn = Writer(env, cluster)
        node = cluster.nodes[1]
        for topic in "ab":
            cluster.create_topic(topic, 1, 1)
            for i in range(3):
                cairn.write(topic, "value-%s%d" % (topic, i))
        node.term()
        rot(node, "value-a1")
        rot(node, "value-b1", 20 - RECORD_HEADERS)
        node.start()
        plans = wait_until("both have stopped", lambda: [p for p in [cairn.json("partition recover --all --dry-run")]
                                                         if len(p) == 2], LIMIT_S, 0.3)[0]
        cairn.run("cluster check", None, "has damaged replicas")
        check([(c["state"], c["end_offset"]) for p in plans for c in p["copies"]] == [("damaged", 1)] * 2, str(plans))
        cairn.run("partition recover a/0 --from 2 --accept-data-loss --yes", 1, "node 2 has no copy")
        cairn.run("partition recover a/0 --accept-data-loss --yes", 0, "Recovered a/0")
        cairn.run("partition recover b/0 --empty --accept-data-loss --yes", 0,
                  "b/0 will be recreated empty on node 1. It loses ALL its records")
        for topic in "ab":
            cairn.write(topic, "new")
        for _ in range(2):
            node.kill()
            node.start()
            cairn.expect("a", "value-a0", "new")
            cairn.expect("b", "new")
        wait_until("the cleaner is done: each shard has its current file and the next",
                   lambda: len(glob.glob(node.data_dir + "/shard-*/wal-*")) <= 4, LIMIT_S)
        cairn.write("a", "value-last")
        cairn.write("b", "value-last")
        node.term()
        for path, at in list(places(node, "value-last")):  # now each shard log loses track, also of the metadata
            for spot in (0, 100):
                flip(path, at // 4096 * 4096 + spot)
        node.start()
        Local(env, node).run("cluster check", 1, "no usable copy")
        Local(env, node).run("partition recover --all --accept-data-loss --yes", 0, "Recovered __cluster_metadata/0")
        cairn.expect("a", "value-a0", "new")
        cairn.expect("b", "new")


def metadata_damaged(env):
    """The only copy of the metadata is damaged. The recovery says which topics it deletes, before it does."""
    with RottingCluster.started(env.build_dir, nodes=1) as cluster:
        node = cluster.nodes[1]
        for topic in ("earlier", "rotten-one", "later", "rotten-two", "latest"):
            cluster.create_topic(topic, 1, 1)
        node.term()
        rot(node, "rotten-one")
        rot(node, "rotten-two")
        node.start()
        wait_logged(node, "metadata_replica_given_up")
        local = Local(env, node)
        said = local.run("partition recover --all --dry-run")
        check("DELETED WITH ALL THEIR RECORDS" in said and "the 2 that this copy names: later latest." in said, said)
        local.run("partition recover --all --accept-data-loss --yes", 0, "Recovered __cluster_metadata/0")
        topics = local.run("topic list")
        check("earlier" in topics and "late" not in topics, topics)


def listed_alone(env):
    """An interrupted recovery leaves one replica listed. That is reported, and the next recovery brings back three."""
    with Cluster.started(env.build_dir, config=UNCOMPRESSED) as cluster:
        cairn = Operator(env, cluster)
        cluster.create_topic("t", 2)
        cairn.run("--timeout 60s partition move t/1 --to 3 --wait")
        cairn.run("--timeout 60s cluster check", None, "replicas_missing")
        cluster.nodes[3].term()
        recover = cairn.words("partition recover t/1 --empty --accept-data-loss --yes")
        wait_until("it is recovered", lambda: b"Recovered" in subprocess.run(recover, capture_output=True).stdout, LIMIT_S, 0.3)
        cluster.nodes[3].start()
        wait_three(cairn, cluster.nodes[1])
        codes = {f["code"] for f in cairn.json("--timeout 60s cluster check", None)["findings"]}
        check(not codes & {"replicas_missing", "one_replica", "two_replicas"}, str(codes))


def wait_leaderless(cairn, name):
    """Every node counts the partition, and the commands name it."""
    def named():
        findings = cairn.json("cluster check", None)["findings"]
        return any(f["code"] == "leaderless" and name in str(f) and "partition recover" in str(f) for f in findings)
    for node in cairn.cluster.running():
        wait_until("node %d counts it" % node.id,
                   lambda: cairn.cluster.status(node)["without_leader"] == 1, LIMIT_S, 0.2)
    wait_until("cluster check names it", named, LIMIT_S, 0.2)
    wait_until("it is listed", lambda: cairn.json("--timeout 60s partition list --leaderless"), LIMIT_S, 0.2)


def leader_damaged(env):
    """The leader's replica stops on a living node, and nobody can succeed it. No node names it as the leader."""
    with RottingCluster.started(env.build_dir) as cluster:
        cairn = Writer(env, cluster)
        cluster.create_topic("t", 1, 1)
        for i in range(3):
            cairn.write("t", "value-%d" % i)
        (node,) = (n for n in cluster.nodes.values() if list(places(n, "value-1")))
        node.term()
        rot(node, "value-1")
        node.start()
        wait_logged(node, "replica_not_replaceable")
        cluster.wait_formed(3)
        wait_leaderless(cairn, "t/0")
        cairn.run("--timeout 60s partition recover t/0 --accept-data-loss --yes", 0, "Recovered t/0")
        cairn.expect("t", "value-0")

def try_fsck(env, node):
    """Each kind of damage is named, and nothing is written."""
    def files():
        return {p: os.stat(p).st_mtime_ns for p in glob.glob(node.data_dir + "/**", recursive=True)}
    before = files()
    (shard,) = node.fsck(0)["shards"]
    check(sorted(r["kind"] for r in shard["replicas"]) == ["metadata", "partition"] and files() == before, str(shard))
    ((log, at),) = places(node, "value-1")
    flush = at // 4096 * 4096
    identity, copy, starts = ((os.path.join(node.data_dir, n), 20) for n in ("identity", "identity.copy", "starts"))
    witness = (os.path.join(node.data_dir, "shard-0", "witness"), 20)
    for spots, status, says in (([identity], 1, "from the other copy"), ([identity, copy], 3, "cannot start"),
                                ([witness], 1, "witness"),
                                ([starts], 1, "starts"), ([(log, 30)], 1, "header of the file"),
                                ([(log, 4096 + 30)], 1, "a checkpoint"), ([(log, at)], 1, "a record"),
                                ([(log, at)], 1, "the replica stops"),
                                ([(log, flush)], 1, "the replica of group"), ([(log, flush + 100)], 1, "list of groups"),
                                ([(log, flush), (log, flush + 100)], 1, "All replicas")):
        for spot in spots:
            flip(*spot)
        findings = str(node.fsck(status)["findings"])
        check(says in findings, "fsck does not say '%s': %s" % (says, findings))
        for spot in spots:
            flip(*spot)


def rot_everywhere(env):
    """All three replicas rot, each at another record. Nothing is lost, and no replica is replaced."""
    with RottingCluster.started(env.build_dir, config={"log.scrub.interval.ms": "500"}) as cluster:
        cairn = Writer(env, cluster)
        nodes = list(cluster.nodes.values())
        values = ["value-%d" % i for i in range(8)]
        cluster.create_topic("t", 1)
        for value in values:
            cairn.write("t", value)
            wait_until("all have it", lambda: all(list(places(node, value)) for node in nodes), LIMIT_S)
        check("is running" in nodes[0].fsck(2), "fsck leaves a running node alone")
        witness = os.path.join(nodes[0].data_dir, "shard-0", "witness")
        wait_until("there is a witness", lambda: os.path.exists(witness) and os.path.getsize(witness) > 0, LIMIT_S)
        cluster.power_cut()
        try_fsck(env, nodes[0])

        def repair(times, *spots):
            for node, value in spots:
                rot(node, value)
            cluster.restart_all()
            for node, _ in spots:
                wait_logged(node, "entry_repaired", times)
                wait_until("the damaged file is gone", lambda: not list(places(node, "falue-")), LIMIT_S, 0.1)
            cairn.expect("t", *values)
        repair(1, *zip(nodes, values))  # while they are down
        cluster.create_topic("filler", 1)
        cairn.write("filler", *["x" * 10000] * 500)  # an idle log closes a file that has so much, and packs it
        for node in nodes:  # while they run, and nobody reads. All records now share one run of a pack
            wait_until("it is packed", lambda: any("pack-" in path for path, _ in places(node, "value-3")), LIMIT_S, 0.1)
            repair(2, (node, "value-3"))
        cairn.run("cluster check", None, "has found damaged files")
        cairn.run("cluster status", 0, "SCRUBBED")
        cluster.power_cut()
        for node in nodes:
            check("replica_replaced" not in node.log() and node.fsck(0)["verdict"] == "whole", "repair in place")


def lost_disks(env):
    """Two nodes of three lose their disks. After the recovery they get new ones, and the partition its replicas."""
    with Cluster.started(env.build_dir, config=UNCOMPRESSED) as cluster:
        cairn = Writer(env, cluster)
        one, *lost = cluster.nodes.values()
        cluster.create_topic("t", 1)
        cluster.create_topic("deleted", 1)
        cairn.write("deleted", "undeleted")
        wait_until("node 1 has the record", lambda: list(places(one, "undeleted")), LIMIT_S)
        cairn.run("topic delete deleted")
        cluster.create_topic("later", 1)
        cairn.write("later", "after the deletion")
        cairn.write("t", "kept")
        for value in ("after the deletion", "kept"):
            wait_until("node 1 has the record", lambda: list(places(one, value)), LIMIT_S)
        for node in lost:
            node.kill()
            shutil.rmtree(node.data_dir)
        recover = "--timeout 60s partition recover --all --accept-data-loss --yes"
        cairn.run(recover, 0, "Recovered t/0")
        cairn.run(recover, 0, "the deleted topic deleted was not examined")
        cairn.run("--timeout 3s topic undelete deleted", None)
        wait_until("it is undeleted", lambda: "deleted" in cairn.run("topic list", None), LIMIT_S)
        cairn.run(recover, 0, "Recovered deleted/0")
        for node in lost:
            cairn.run("--timeout 60s node replace %d --yes" % node.id)
            node.start()
        wait_three(cairn, one)
        one.term()
        cairn.expect("t", "kept")
        cairn.expect("deleted", "undeleted")


TESTS = {f.__name__: f for f in (lost_majority, only_copy_damaged, rot_everywhere, lost_disks, leader_damaged,
                                 listed_alone, metadata_damaged)}
