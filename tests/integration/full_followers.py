"""A node whose log is full frees what retention allows, although it cannot store its leader's entries."""

import subprocess

from cairntest import stored
from cluster import SCALE, UNCOMPRESSED, Cluster, check, wait_until
from disks import LIMIT_S, Local, Writer

SMALL = {"log.max.bytes": "128M"}
# A small node is full at 33 MB, and takes the batches of its leaders up to 84 MB.
CONFIG = {**UNCOMPRESSED, "log.file.bytes": "8M", "log.reserve.bytes": "96M"}
MEGABYTE = 100  # records


def value(offset):
    return f"record-{offset:06}-".ljust(10000, "x")


def write(cairn, begin, end):
    for offset in range(begin, end, 10 * MEGABYTE):
        cairn.write("t", *map(value, range(offset, min(offset + 10 * MEGABYTE, end))))


def has_stored(node, offset):
    return stored.files_with(node.data_dir, value(offset)[:20])


def read_offsets(cairn):
    """All records of the topic. They must be the written ones, without a gap."""
    values = cairn.run(f"--timeout {LIMIT_S}s consume -t t -p 0").split()
    check(values, "the topic is empty")
    offsets = range(int(values[0][7:13]), int(values[-1][7:13]) + 1)
    check(values == [value(offset) for offset in offsets], f"the records of {offsets} are not the written ones")
    return offsets


def fill_node_1(env, cluster, end):
    cluster.nodes[1].config = SMALL
    cluster.start()
    cluster.wait_formed(3)
    cluster.create_topic("t", 1)
    cairn = Writer(env, cluster)
    write(cairn, 0, end)
    wait_until("node 1 is full", cluster.nodes[1].is_full, LIMIT_S, 0.1)
    return cairn


def full_follower_frees(env):
    """What retention leaves begins before the end of the follower's log, so no snapshot is offered to it."""
    with Cluster(env.cairnd, config=CONFIG) as cluster:
        one, two, three = cluster.nodes.values()
        end = 95 * MEGABYTE
        cairn = fill_node_1(env, cluster, end)
        check(not has_stored(one, end - 1), "node 1 had room for all records")
        cairn.run("topic alter t --config retention.bytes=22000000 --yes")
        wait_until("node 1 catches up", lambda: has_stored(one, end - 1) and not one.is_full(), LIMIT_S, 0.2)
        check("snapshot_installed" not in one.log(), "a snapshot has replaced the log of node 1")
        two.kill()
        write(cairn, end, end + 1)
        three.kill()
        two.start()  # it lacks the last record, so node 1 leads
        offsets = read_offsets(cairn)
        check(len(offsets) >= 21 * MEGABYTE and end in offsets, f"node 1 serves {offsets}")


def full_follower_recovered(env):
    """The follower has freed records, and fills up again before it gets the command that deletes them. Then it is the
    only replica that is left."""
    with Cluster(env.cairnd, config=CONFIG) as cluster:
        one = cluster.nodes[1]
        end = 130 * MEGABYTE
        cairn = fill_node_1(env, cluster, end)
        cairn.run("topic alter t --config retention.bytes=110000000 --yes")
        wait_until("node 1 takes more records", lambda: has_stored(one, 92 * MEGABYTE), LIMIT_S, 0.2)
        cluster.power_cut()
        one.config = {}
        one.start()
        Local(env, one).run("partition recover --all --accept-data-loss --yes")
        offsets = read_offsets(cairn)
        check(0 < offsets[0] <= 21 * MEGABYTE and 84 * MEGABYTE < offsets[-1] < end - 1, f"node 1 serves {offsets}")


def all_logs_beyond_limit(env):
    """log.max.bytes is set far below what the logs hold. A lower retention must still be committed."""
    with Cluster.started(env.build_dir, config=CONFIG) as cluster:
        cluster.create_topic("t", 1)
        cairn = Writer(env, cluster)
        end = 115 * MEGABYTE
        write(cairn, 0, end)
        for node in cluster.nodes.values():
            wait_until("all have the records", lambda node=node: has_stored(node, end - 1), LIMIT_S, 0.2)
            node.config = SMALL
        cluster.power_cut()
        cluster.restart_all()
        cluster.wait_formed(3, LIMIT_S)
        words = cairn.words(f"--timeout {5 * SCALE}s produce -t t")
        done = subprocess.run(words, input="x\n", capture_output=True, text=True, check=False)
        check(done.returncode != 0, "a full cluster takes records")
        cairn.run("topic alter t --config retention.bytes=15000000 --yes")
        wait_until("all have room", lambda: not any(n.is_full() for n in cluster.nodes.values()), LIMIT_S, 0.2)
        write(cairn, end, end + 1)
        check(end in read_offsets(cairn), "the new record is missing")


def full_with_node_down(env):
    """The leader needs the full node. It refuses records while that node can still store a deletion."""
    with Cluster(env.cairnd, config=CONFIG) as cluster:
        one, _, three = cluster.nodes.values()
        cairn = fill_node_1(env, cluster, 35 * MEGABYTE)
        wait_until("node 1 has all records", lambda: has_stored(one, 35 * MEGABYTE - 1), LIMIT_S, 0.2)
        three.kill()

        def is_refused():
            words = cairn.words(f"--timeout {SCALE}s produce -t t")
            done = subprocess.run(words, input="x\n", capture_output=True, text=True, check=False)
            return "too few other replicas" in done.stderr

        def names_node_3():
            findings = cairn.json("cluster check", None)["findings"]
            return any(f["code"] == "log_full" and "start node 3" in f["fix"] for f in findings)

        wait_until("the leader refuses records", is_refused, LIMIT_S, 0.1)
        wait_until("the remedy names the node that is down", names_node_3, LIMIT_S, 0.2)
        cairn.run("topic alter t --config retention.bytes=2000000 --yes")
        wait_until("node 1 has room", lambda: not one.is_full(), LIMIT_S, 0.2)
        cairn.write("t", "taken")


def full_follower_rebalanced(env):
    """The full node's partition is under-replicated, and must be moved all the same."""
    with Cluster(env.cairnd, config=CONFIG) as cluster:
        one = cluster.nodes[1]
        cairn = fill_node_1(env, cluster, 95 * MEGABYTE)
        wait_until("node 1 lags", lambda: cairn.json("partition list --under-replicated"), LIMIT_S, 0.2)
        cluster.add_node().start()
        cluster.wait_formed(4, LIMIT_S)
        cairn.run(f"--timeout {LIMIT_S}s rebalance apply --yes --wait")
        wait_until("node 1 has room", lambda: not one.is_full(), LIMIT_S, 0.2)
        check(len(read_offsets(cairn)) == 95 * MEGABYTE, "records are missing")


TESTS = {
    f.__name__: f
    for f in (
        full_follower_frees,
        full_follower_recovered,
        all_logs_beyond_limit,
        full_with_node_down,
        full_follower_rebalanced,
    )
}
