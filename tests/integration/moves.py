"""Partitions move between nodes while they are written and read."""
import os
import subprocess

from cairntest import SCALE, Cairn, Checker, Cluster, check, say, tell, wait_until

PARTITIONS = 6
DEPLOY = os.path.dirname(os.path.abspath(__file__)) + "/../../deploy/"


def partitions(cluster, *words):
    return [p for p in Cairn(cluster).json(["partition", "list", *words]) if p["topic"] == "t"]


def move_all(cluster, *goal):
    for p in range(PARTITIONS):
        Cairn(cluster).run(["partition", "move", "t/%d" % p, *goal])
    wait_until("all partitions have arrived", lambda: not partitions(cluster, "--moving"), 120, 0.3)


def grow_from_one(env):
    """A cluster of one grows to three nodes, to five, and its topic leaves for three of them again, under load."""
    with Cluster.started(env.build_dir, nodes=1, config={"topic.default.replication": "1"}) as cluster:
        cluster.create_topic("t", PARTITIONS, 1)
        load = Checker(env.checker, cluster, "t", rate=4000)
        load.wait_acknowledged(2000)
        for _ in range(2):
            cluster.add_node().start()
        cluster.wait_formed(3)
        wait_until("the metadata group has three voters", lambda: len(cluster.status()["metadata_voters"]) == 3, 30)
        move_all(cluster, "--replicas", "3")
        say("three replicas")
        check(all(sorted(p["replicas"]) == [1, 2, 3] for p in partitions(cluster)), "replicas are on 1, 2 and 3")
        load.wait_more(2000)
        cluster.nodes[1].kill()  # the only one that had everything at first
        load.wait_more(2000)
        cluster.nodes[1].start()
        for _ in range(2):
            cluster.add_node().start()
        cluster.wait_formed(5)
        move_all(cluster, "--to", "5,4,3")
        say("on other nodes")
        found = partitions(cluster)
        check(all(p["replicas"] == [5, 4, 3] for p in found), "replicas are on 5, 4 and 3: %s" % found)
        load.wait_more(2000)
        Cairn(cluster).run("partition move t/0 --replicas 1 --wait")
        load.wait_more(2000)
        load.end()
        summary = load.finish()
        say("the longest time without an acknowledgement: %s" % summary.get("gap_ms", summary))


def rolling_restart(env):
    """Each node is drained, restarted and used again under load: two by the script of deploy, and one by its hooks."""
    with Cluster.started(env.build_dir) as cluster:
        cluster.create_topic("t", PARTITIONS)
        load = Checker(env.checker, cluster, "t", rate=4000)
        load.wait_acknowledged(2000)
        environment = dict(os.environ, CAIRN_BOOTSTRAP=cluster.bootstrap(),
                           PATH="{0}/client:{0}/node:{1}".format(os.path.abspath(env.build_dir), os.environ["PATH"]))

        def restart(number):
            # The node itself is asked, because the others learn of a hand-over at different times.
            own = wait_until("node %d answers" % number, lambda: cluster.metadata("t", cluster.nodes[number]))
            check(all(p["leader"] != number for p in own["topic"]["partitions"]), "node %d leads nothing" % number)
            cluster.nodes[number].term()
            cluster.nodes[number].start()
            say("node %d is back" % number)
        for node in Cairn(cluster).rolling_restart(cluster.nodes[1], cluster.nodes[2]):
            restart(node.id)
        environment["CAIRND_NODE_ID"] = "3"
        subprocess.run([DEPLOY + "node-hook", "stopping"], env=environment, check=True)
        restart(3)
        subprocess.run([DEPLOY + "node-hook", "started"], env=environment, check=True, timeout=120 * SCALE)
        load.wait_more(2000)
        load.end()
        tell(load.finish())


TESTS = {"rolling_restart": rolling_restart, "grow_from_one": grow_from_one}
