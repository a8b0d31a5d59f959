"""Replicas move to another disk of their node."""

import os
import re

from cairntest import UNCOMPRESSED, Cairn, Checker, Cluster, check, tell, wait_until
from wire import Kafka

CONFIG = {"log.file.bytes": "8M", "log.reserve.bytes": "8M", "log.max.bytes": "240M"}
LIMIT_S = 120
POLICY_VIOLATION = 44
REPLICA_NOT_AVAILABLE = 9
UNKNOWN_TOPIC_OR_PARTITION = 3


def disk(node, name):
    return f"{node.data_dir}-{name}"


def start(cluster):
    for node in cluster.nodes.values():
        for name in "ab":
            os.mkdir(disk(node, name))
        node.config["log.dirs"] = f"{disk(node, 'a')},{disk(node, 'b')}"
    cluster.start()
    cluster.wait_formed(limit_s=LIMIT_S)
    return Cairn(cluster)


def places(node, topic, future=False):
    """The disk of each partition, according to DescribeLogDirs."""
    found, last = {}, {}
    with Kafka(node) as client:
        for name, value in client.ask("describe_log_dirs", topics=None):
            last[name] = value
            if name == "is_future_key" and bool(value) == future and last["name"].decode() == topic:
                found[last["partition_index"]] = last["log_dir"].decode()[-1]
    return found


def alter(node, name, topic):
    with Kafka(node) as client:
        answer = client.ask("alter_replica_log_dirs", path=disk(node, name), name=topic, partitions=[0])
    return answer.all("error_code")[0]


def other(name):
    return "b" if name == "a" else "a"


def refusals(cairn, node):
    move = f"partition move t/0 --node {node.id}"
    cairn.run(f"{move} --dir /absent", status=2, says=disk(node, "b"))
    cairn.run(f"{move} --shard 2", status=2, says="no shard 2")
    cairn.run(f"{move} --shard=-1", status=2, says=' --shard: "-1"')
    cairn.run("partition move t/0 --node 9 --shard 0", status=1, says="not part of the cluster")
    cairn.run(f"partition move t/99 --node {node.id} --shard 0", status=1, says="no partition 99")
    for words in (move, f"{move} --dir /a --shard 0", f"{move} --from-dir /a", "partition move t/0 --dir /a"):
        cairn.run(words, status=2)


def single_replica(cairn, cluster):
    """It cannot be copied from anywhere, so it leaves its node and returns."""
    node = cluster.nodes[1]
    cluster.create_topic("single", 1, 1)
    cairn.run("partition move single/0 --to 1 --wait")
    cairn.run("produce -t single", stdin="kept\n")
    goal = other(places(node, "single")[0])
    there = f"--node 1 --dir {disk(node, goal)}"
    cairn.run(f"partition move single/0 {there}", status=1, says="fewer than 3 replicas")
    check(alter(node, goal, "single") == POLICY_VIOLATION, "Kafka's request is refused, too")
    check(alter(cluster.nodes[2], "a", "single") == REPLICA_NOT_AVAILABLE, "node 2 has no replica")
    cairn.run("partition move single/0 --to 2 --wait")
    cairn.run(f"partition move single/0 --to 1 {there} --wait")
    check(places(node, "single") == {0: goal}, "the replica has returned to the other disk")
    check(cairn.run("consume -t single").split() == ["kept"], "its record is there")
    # A request for a replica that is not there yet counts when it comes, also against the disk that it had before.
    cairn.run("partition move single/0 --to 2 --wait")
    check(alter(node, other(goal), "single") == REPLICA_NOT_AVAILABLE, "node 1 has no replica")
    cairn.run("partition move single/0 --to 1 --wait")
    check(places(node, "single") == {0: other(goal)}, "the replica is on the disk that was requested")
    for topic in "x", "y", "z":
        check(alter(node, "a", topic) == UNKNOWN_TOPIC_OR_PARTITION, "the topic does not exist yet")
        cluster.create_topic(topic, 1)
        wait_until(f"node 1 has {topic}", lambda topic=topic: places(node, topic), LIMIT_S)
        check(places(node, topic) == {0: "a"}, "the new topic is on the disk that was requested")


def kafka_requests(cairn, node):
    now = places(node, "t")[0]
    cairn.run("rebalance pause")
    check(alter(node, other(now), "t") == 0, "the move is accepted")
    check(places(node, "t", future=True) == {0: other(now)} and places(node, "t")[0] == now, "both disks are shown")
    check(alter(node, now, "t") == 0 and not places(node, "t", future=True), "the present disk cancels the move")
    check(alter(node, other(now), "t") == 0, "the move is accepted again")
    cairn.run("rebalance resume")
    cairn.run("rebalance describe --wait")
    check(places(node, "t")[0] == other(now) and not places(node, "t", future=True), "the replica has arrived")


def move_between_disks(env):
    with Cluster(env.cairnd, shards=2, config=CONFIG) as cluster:
        cairn = start(cluster)
        node = cluster.nodes[2]
        cluster.create_topic("t", 6)
        load = Checker(env.checker, cluster, "t", rate=500)
        load.wait_acknowledged(500)
        refusals(cairn, node)
        kafka_requests(cairn, node)

        before = places(node, "t")
        empty = f"partition move --node 2 --from-dir {disk(node, 'a')}/"
        planned = [move["partition"] for move in cairn.json(f"{empty} --dry-run")["replicas"]]
        check(planned and sorted(planned) == sorted(p for p in before if before[p] == "a"), f"{planned} of {before}")
        check(not cairn.json("partition list --moving"), "a dry run moves nothing")
        cairn.run(f"{empty} --wait", says="moved")
        check(set(places(node, "t").values()) == {"b"}, "the disk is empty")
        cairn.run(f"partition move t/1 --node 2 --dir {disk(node, 'b')} --wait", says="unchanged")
        cairn.run("partition move t/1 --node 2 --shard 0 --wait", says="moved")
        node.kill()
        node.start()
        load.wait_more(500)
        load.end()
        tell(load.finish())
        wait_until("node 2 has opened its replicas", lambda: len(places(node, "t")) == 6)
        check(places(node, "t") == {p: "a" if p == 1 else "b" for p in range(6)}, "the replicas stay after a restart")
        single_replica(cairn, cluster)


def full_disk_advice(env):
    """The same disk is full on every node. The commands that the check prints make the topic writable again."""
    with Cluster(env.cairnd, shards=3, config=CONFIG | UNCOMPRESSED) as cluster:  # disk b gets a third of the space
        cairn = start(cluster)
        cluster.create_topic("t", 1)
        for node in cluster.nodes.values():
            cairn.run(f"partition move t/0 --node {node.id} --dir {disk(node, 'b')} --wait")
        records = ("x" * 65535 + "\n") * 64

        def advice():
            cairn.attempt("--timeout 3s produce -t t", stdin=records)
            findings = cairn.attempt("cluster check").stdout
            commands = sorted(set(re.findall(r"cairn (partition move t/0 --node \d --dir \S+);", findings)))
            return "is full" in findings and len(commands) == len(cluster.nodes) and commands

        for command in wait_until("every node names a command", advice, LIMIT_S):
            cairn.run(command)
        cairn.run("rebalance describe --wait")
        check(all(places(node, "t") == {0: "a"} for node in cluster.nodes.values()), "all replicas have moved")
        cairn.run("produce -t t", stdin=records)
        node = cluster.nodes[1]
        cairn.run(f"partition move t/0 --node 1 --dir {disk(node, 'b')}", status=1, says="80% full")


TESTS = {"move_between_disks": move_between_disks, "full_disk_advice": full_disk_advice}
