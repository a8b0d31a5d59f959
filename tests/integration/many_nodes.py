#!/usr/bin/env python3
"""Clusters of more than 16 real nodes on this machine.

32 nodes in three racks under load: a kill, groups, a rebalance, a backup and its restore.
"""

import argparse
import os
import pathlib
import tempfile

from cluster import Checker, Cluster, check, say, tell, wait_until
from operating import Operator
from restore import Cairn, next_point
from run import Environment

LIMIT_S = 300
RECORDS = 3000  # acknowledged between two steps
# Together the nodes must fit on one small machine.
SMALL = {"log.file.bytes": "8M", "log.reserve.bytes": "16M", "log.max.bytes": "256M"}
GROUPS = [f"group-{i}" for i in range(8)]


def cluster_in_racks(cairnd, nodes, config=None):
    """Three of the nodes are seeds, and the others join. They are not started yet."""
    cluster = Cluster(cairnd, nodes=nodes, seeds=3, config={**SMALL, **(config or {})})
    for node in cluster.nodes.values():
        node.config["node.rack"] = "abc"[node.id % 3]
    return cluster


def wait_healthy(operator):
    wait_until("the cluster is healthy", lambda: "is healthy" in operator.run("cluster check", None), LIMIT_S, 1)


def wait_coordinators(cairn, count, replicas):
    def all_replicas():
        return sum(node["before"]["coordinators"] for node in cairn.json("rebalance", "plan")["nodes"])

    wait_until(f"{count} coordinators of {replicas} replicas", lambda: all_replicas() == count * replicas, LIMIT_S, 1)


def kill_metadata_leader(cluster, load):
    node = cluster.nodes[wait_until("a metadata leader", lambda: cluster.status()["metadata_leader"], LIMIT_S)]
    node.kill()
    say(f"killed node {node.id}")
    for p in range(len(cluster.metadata("t")["topic"]["partitions"])):
        cluster.leader("t", p, not_node=node, limit_s=LIMIT_S)
    load.wait_more(RECORDS, LIMIT_S)
    node.start()
    cluster.wait_formed(limit_s=LIMIT_S)


def commit_offsets(cairn):
    """Each group has read all but the last record of the topic "orders"."""
    cairn("topic", "create", "orders", "--partitions", "1")
    cairn.write("orders", [("read", 1)])
    for group in GROUPS:
        cairn("group", "reset-offsets", group, "--topic", "orders", "--to-latest", "--execute")
    cairn.write("orders", [("unread", 2)])


def grow_and_rebalance(cluster, operator, cairn):
    newest = cluster.add_node()
    newest.config["node.rack"] = "abc"[newest.id % 3]
    newest.start()
    cluster.wait_formed(limit_s=LIMIT_S)
    wait_healthy(operator)
    operator.run("rebalance apply --yes --goals racks,replicas")
    check(any(newest.id in p["replicas"] for p in cairn.json("partition", "list")), "the new node has no replica")


def restore_into_three_nodes(env, url):
    with Cluster(env.cairnd, config=SMALL) as cluster:
        cluster.start()
        cluster.wait_formed(limit_s=LIMIT_S)
        cairn = Cairn(env, cluster)
        cairn("restore", "--from", url)
        cairn("restore", "finish")
        wait_coordinators(cairn, 16, 3)
        for group in GROUPS:
            unread = cairn("consume", "orders", "--group", group, "--move-offsets", "--format", "%k\\n").split()
            check(unread == ["unread"], f"{group} continues with {unread}")


def thirty_two(env):
    with tempfile.TemporaryDirectory(prefix="cairn-backup-") as folder:
        url = pathlib.Path(folder).as_uri()
        with cluster_in_racks(env.cairnd, 32) as cluster:
            cluster.start()
            cluster.wait_formed(limit_s=LIMIT_S)
            say("32 nodes are up")
            cairn, operator = Cairn(env, cluster), Operator(env, cluster)
            cluster.create_topic("t", 32, limit_s=LIMIT_S)
            load = Checker(env.checker, cluster, "t", rate=1000, partitions=32)
            load.wait_acknowledged(RECORDS, LIMIT_S)
            commit_offsets(cairn)
            wait_coordinators(cairn, 64, 3)
            kill_metadata_leader(cluster, load)
            grow_and_rebalance(cluster, operator, cairn)
            say("the 33rd node has replicas")
            load.end()
            tell(load.finish(LIMIT_S))
            cairn("topic", "alter", "__consumer_offsets", "--replicas", "1")
            wait_coordinators(cairn, 64, 1)
            cairn("config", "set", f"bucket.url={url}", "backup.interval.ms=2000", "backup.pause.max.ms=5000")
            next_point(cairn, url)
        restore_into_three_nodes(env, url)
        say("a cluster with 16 coordinators has the offsets of one with 64")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--new", default=pathlib.Path(__file__).parents[2] / "build" / "release", metavar="BUILD")
    args = parser.parse_args()
    thirty_two(Environment(os.path.abspath(args.new), 0))


if __name__ == "__main__":
    main()
