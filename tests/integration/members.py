"""Nodes come, leave, die and get new disks under load, and their operator makes mistakes."""
import os
import random
import shutil
import signal
import subprocess

from cluster import UNCOMPRESSED, Checker, Cluster, TestFailure, check, say, tell, wait_until
from operating import Operator

PARTITIONS = 6
RATE = 2000


class Keeper(Operator):
    """An operator who starts a cluster with the topic t, and a load that checks itself."""

    def __init__(self, env, cluster, replicas=3):
        super().__init__(env, cluster)
        cluster.start()
        cluster.wait_formed()
        cluster.create_topic("t", PARTITIONS, replicas)
        self.load = Checker(env.checker, cluster, "t", rate=RATE)
        self.load.wait_acknowledged(500)

    def nodes(self):
        return {n["node"]: n for n in self.json("node list")}

    def partitions(self):
        return [p for p in self.json("partition list") if p["topic"] == "t"]

    def succeeds(self, line):
        return subprocess.run(self.words(line), capture_output=True).returncode == 0

    def wait(self, what, condition):
        wait_until(what, condition, 120, 0.2)
        say(what)

    def wait_still(self, voters):
        def still():
            nodes = self.nodes().values()
            return [n["alive"] for n in nodes if n["voter"]] == [True] * voters and not self.json("partition list --moving")
        self.wait("nothing moves, and %d living nodes vote" % voters, still)

    def even_out(self):
        self.run("rebalance apply --yes --goals racks,replicas,bytes,leaders")  # load would outrank even counts
        partitions = self.partitions()
        replicas = [sum(number in p["replicas"] for p in partitions) for number in self.nodes()]
        check(max(replicas) - min(replicas) <= 1, "replicas are even: %s" % replicas)

    def add_nodes(self, n):
        for _ in range(n):
            self.cluster.add_node().start()
        self.cluster.wait_formed()

    def kill(self, number):
        self.cluster.nodes[number].kill()
        wait_until("node %d is missed" % number, lambda: not any(
            n["alive"] for other in self.cluster.running() for n in self.cluster.status(other)["nodes"] if n["node"] == number))

    def finish(self):
        self.load.wait_more(500)
        self.load.end()
        tell(self.load.finish())


def ends(node, words):
    check(node.wait_exit(60) == 2 and words in node.log()[-600:], "node %d says: %s" % (node.id, node.log()[-600:]))


def grow_and_shrink(env):
    """From one node to three, to five, and to three without the founder. A consumer group keeps its offsets."""
    with Cluster(env.cairnd, nodes=1) as cluster:
        o = Keeper(env, cluster, replicas=1)
        o.run("group reset-offsets g --topic t --to-latest --execute")
        offsets = o.json("group lag g")
        o.run("node decommission 1 --yes", 1, "No live node would be left")
        o.run("node drain 1 --wait", 0, "go offline with it: t/0 t/1")
        o.run("node undrain 1 --dry-run --json", 0, '"drained": true')
        o.run("node undrain 1")
        o.run("topic alter t --replicas 3 --dry-run", 1, "there are not enough")
        o.run("topic alter t --replicas 3", 1, "there are not enough")
        o.add_nodes(2)
        o.run("topic alter t --replicas 2", 0, "goes offline if either node fails")
        o.run("topic alter t --replicas 3")
        o.run("topic alter __consumer_offsets --replicas 3")
        o.wait_still(3)
        o.run("node decommission 3 --yes", 1, "cairn topic alter t --replicas")
        o.add_nodes(2)
        o.wait_still(5)
        o.even_out()
        o.run("node decommission 9 --yes", 1, "not part of the cluster")
        o.run("node decommission one", 2)
        o.run("node decommission 1", 2, "--yes")
        check(o.json("node decommission 1 --dry-run")["bytes"] > 0 and not o.nodes()[1]["leaving"], "a dry run only tells")
        o.run("node decommission 1 --yes --wait", 0, "was removed")
        o.run("node decommission 2 --yes --wait", 0, "was removed")
        o.run("node decommission 1", 0, "was removed")
        for number in (1, 2):
            ends(cluster.nodes[number], "was removed from the cluster")
        cluster.nodes[2].start()
        ends(cluster.nodes[2], "was removed from the cluster")
        o.wait_still(3)
        check(all(sorted(p["replicas"]) == [3, 4, 5] for p in o.partitions()), "replicas are on 3, 4 and 5")
        o.even_out()
        lag = wait_until("the lag is known", lambda: o.json("group lag g"), 120, 0.2, (TestFailure,))  # leaders still move
        check(committed(lag) == committed(offsets), "the coordinators have moved with their offsets")
        o.wait("leaders are even", lambda: sorted(n["leaders"] for n in o.nodes().values()) == [7, 7, 8])
        o.finish()
        o.run("topic alter t --partitions 2", 1, "has 6 partitions")
        o.run("topic alter t --partitions 2 --dry-run", 1, "has 6 partitions")
        o.run("topic alter t --config retention.ms=soon --dry-run", 1, "retention.ms")
        o.run("topic alter t --partitions 8 --give-up-order --replicas 1 --config retention.ms=123456 --dry-run", 0, "could be altered")
        check("123456" not in o.run("topic describe t"), "a dry run has changed a config")
        o.run("topic alter t --partitions 8 --give-up-order")
        check(len(o.partitions()) == 8, "the topic has more partitions")


def committed(lag):
    found = [p["committed"] for p in lag["offsets"]]
    check(len(found) == PARTITIONS, "the group has offsets: %s" % lag)
    return found


def replace_disk(env):
    """One node loses its whole disk, and the next one a shard log. Then these two carry the load alone."""
    with Cluster(env.cairnd, shards=2) as cluster:
        o = Keeper(env, cluster)
        cluster.create_topic("single", 1, 1)
        o.run("partition move single/0 --to 3 --wait")
        o.run("node replace 3 --yes", 1, "Node 3 is running")
        for number, lost in ((3, ""), (2, "shard-1")):
            node = cluster.nodes[number]
            o.kill(number)
            shutil.rmtree(os.path.join(node.data_dir, lost))
            plan = o.json("node replace %d --dry-run" % number)
            check(plan["lost_partitions"] == (["single/0"] if number == 3 else []), "only copies are listed: %s" % plan)
            node.start()
            ends(node, "cairn node replace")
            o.run("node replace %d --yes" % number)
            o.load.wait_more(200)
            node.start()
            cluster.wait_formed(3)
            if number == 3:
                o.wait("the check names the lost partition", lambda: "majority_lost" in o.run("cluster check --json", None))
                o.wait("the lost partition begins anew", lambda: o.succeeds("partition recover single/0 --empty --yes --accept-data-loss"))
                o.run("partition move single/0 --replicas 3 --wait")
            o.run("node undrain %d --wait" % number)
            say("node %d has everything again" % number)
        o.run("node drain 1 --wait")
        o.run("node drain 2 --dry-run", 1, "would go offline")  # node 1 was told that it can stop
        o.kill(1)
        o.finish()


def deaths(env):
    """The target of a move dies for good, and then a source. A node is back in the middle of its healing. A second node
    dies during a decommission. At last the metadata group has no majority."""
    with Cluster(env.cairnd) as cluster:
        o = Keeper(env, cluster)
        o.add_nodes(3)
        o.wait_still(5)
        o.kill(6)
        o.run("partition move t/0 --to 1,2,6")
        o.run("config set heal.after.ms=2000")
        o.wait_still(5)
        check(6 not in o.partitions()[0]["replicas"], "the move has another target")
        o.run("node decommission 6 --yes --wait")

        o.kill(3)
        o.wait("node 3 is being healed", lambda: any(p["moving"] or 3 not in p["replicas"] for p in o.partitions()))
        cluster.nodes[3].start()
        o.wait_still(5)

        o.run("partition move t/1 --to 3,4,5")
        o.kill(2)
        o.wait("node 2 is healed", lambda: o.nodes()[2]["replicas"] == 0)
        o.wait_still(3)
        o.run("partition move t/2 --to 1,3,4 --wait")
        o.run("node decommission 1 --yes")
        o.kill(5)
        o.wait("the check says what the decommission waits for", lambda: 1 not in o.nodes() or
               "Node 1 cannot be emptied: no live node" in o.run("cluster check", None))
        with subprocess.Popen(o.words("node decommission 1 --wait"), stderr=subprocess.PIPE, text=True) as waiting:
            if waiting.stderr.readline():  # else the decommission was faster than the kill
                waiting.send_signal(signal.SIGINT)
                say("after Ctrl-C: " + waiting.stderr.read().strip())
        cluster.nodes[5].start()
        o.run("node decommission 1 --wait")
        ends(cluster.nodes[1], "was removed")
        o.finish()

        o.kill(4)
        o.kill(5)
        o.run("node list", 0, "may be stale")
        o.run("node decommission 4 --yes --timeout 3s", None, "start a majority")


def no_room(env):
    """A decommission is refused if the other nodes cannot hold the data."""
    with Cluster(env.cairnd, nodes=1, config=UNCOMPRESSED) as cluster:
        o = Operator(env, cluster)
        cluster.start()
        cluster.wait_formed()
        cluster.create_topic("t", 1, 1)
        subprocess.run(o.words("produce --topic t"), input=(random.Random(env.seed).randbytes(50000).hex() + "\n") * 1500, text=True, check=True)
        small = cluster.add_node()
        small.config = {"log.file.bytes": "32M", "log.max.bytes": "160M"}
        small.start()
        cluster.wait_formed()
        o.run("node decommission 1 --yes", 1, "cairn topic alter t --config retention.bytes")
        o.run("node decommission 2 --yes --wait")
        ends(small, "was removed")


TESTS = {"grow_and_shrink": grow_and_shrink, "replace_disk": replace_disk, "deaths": deaths, "no_room": no_room}
