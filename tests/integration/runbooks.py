"""An operator follows the advice of the commands and the steps of the manual."""

import re
import shutil

from cluster import PORTS, Cluster, check, free_ports, wait_until
from disks import LIMIT_S, Writer, places

TOPICS = ["__consumer_offsets", "t"]
PARTITIONS = 16 + 2


def start(env, cluster):
    """A cluster with two records and a committed offset, which every node has."""
    cluster.start()
    cluster.wait_formed(3, LIMIT_S)
    cluster.create_topic("t", 2, limit_s=LIMIT_S)
    cairn = Writer(env, cluster)
    cairn.write("t", "one", "two")
    cairn.run(f"--timeout {LIMIT_S}s group reset-offsets g --topic t --to-latest --execute")
    wait_replicas(cairn, [1, 2, 3])
    # A replica that lacks only the last moments counts as in sync.
    wait_until("every log has the records", lambda: all(any(places(n, "two")) for n in cluster.running()), LIMIT_S)
    return cairn


def wait_replicas(cairn, nodes):
    def all_in_sync():
        cairn.run(f"--timeout {LIMIT_S}s rebalance status --wait")
        held = {n["node"]: n["replicas"] for n in cairn.json("node list") if n["replicas"] > 0}
        return held == dict.fromkeys(nodes, PARTITIONS) and not any(
            cairn.json(f"--timeout {LIMIT_S}s partition list --{which}") for which in ("leaderless", "under-replicated")
        )

    wait_until(f"every partition is in sync on the nodes {nodes}", all_in_sync, LIMIT_S, 0.3)


def advice(cairn, code):
    """Waits for findings with this code, and returns what they say to do."""

    def fixes():
        findings = cairn.json(f"--timeout {LIMIT_S}s cluster check", None)["findings"]
        return [f["fix"] for f in findings if f["code"] == code]

    return wait_until(f"the check finds {code}", fixes, LIMIT_S, 0.3)


def last_command(text):
    return re.findall(r"cairn ([^;:\n]+)", text)[-1]


def lose_two_and_recover(cairn):
    """Returns what the recovery prints."""
    cluster = cairn.cluster
    for number in (2, 3):
        cluster.nodes[number].kill()
        shutil.rmtree(cluster.nodes[number].data_dir)
    wait_until("node 1 is alone", lambda: sum(n["alive"] for n in cluster.status()["nodes"]) == 1, LIMIT_S)
    look = last_command(advice(cairn, "metadata_no_quorum")[0])
    cairn.run(look, 0, "with --accept-data-loss instead of --dry-run")
    return cairn.run(f"--timeout {LIMIT_S}s {look.replace('--dry-run', '--accept-data-loss --yes')}")


def wait_healthy(cairn, nodes):
    wait_replicas(cairn, nodes)
    wait_until("three nodes vote", lambda: sorted(cairn.cluster.status()["metadata_voters"]) == nodes, LIMIT_S)
    wait_until("the cluster is healthy", lambda: "is healthy" in cairn.run("cluster check", None), LIMIT_S, 0.3)


def two_nodes_lost(env):
    """No advice on the way lowers the number of replicas, and the end is three copies on new nodes."""
    with Cluster(env.cairnd) as cluster:
        cairn = start(env, cluster)
        told = lose_two_and_recover(cairn)
        check("Start 2 new nodes" in told, told)
        (decommission,) = re.findall(r"cairn (node decommission 2 3 --wait)", told)
        check(all("add 2 new nodes" in fix for fix in advice(cairn, "node_down")), "node_down says what comes first")
        check(not any("cancel" in fix for fix in advice(cairn, "move_stalled")), "cancelling would leave one copy")
        cairn.run(decommission + " --yes", 1, "Start or add 2 nodes, and repeat")
        for _ in range(2):
            cluster.add_node().start()
        cluster.wait_formed(3, LIMIT_S)
        removed = cairn.json(f"--timeout {LIMIT_S}s {decommission} --yes")
        check([(r["node"], r["state"]) for r in removed] == [(2, "removed"), (3, "removed")], str(removed))
        wait_healthy(cairn, [1, 4, 5])
        cluster.nodes[1].kill()
        cairn.expect("t", "one", "two")


def two_disks_lost(env):
    """The lost nodes keep their ids. Their operator first gives up the waiting moves, and has to undo that."""
    with Cluster(env.cairnd) as cluster:
        cairn = start(env, cluster)
        lose_two_and_recover(cairn)
        cairn.run("rebalance cancel --stalled --yes")
        for fix in advice(cairn, "node_down"):
            replace, number = re.findall(r"cairn (node replace (\d+))", fix)[0]
            cairn.run(replace + " --yes")
            cluster.nodes[int(number)].start()
        cluster.wait_formed(3, LIMIT_S)
        wait_replicas(cairn, [1])
        altered = cairn.json(last_command(advice(cairn, "one_replica")[0]))
        check(altered == [{"topic": topic, "altered": True} for topic in TOPICS], str(altered))
        wait_healthy(cairn, [1, 2, 3])
        cluster.nodes[1].kill()
        cairn.expect("t", "one", "two")


def replacement_has_joined(env):
    """The advice after a recovery does not ask for a node that is there already."""
    with Cluster(env.cairnd) as cluster:
        cairn = start(env, cluster)
        cairn.run(f"--timeout {LIMIT_S}s topic create single --partitions 3 --replication 1")
        cluster.add_node().start()
        cluster.wait_formed(3, LIMIT_S)
        cluster.nodes[3].kill()
        wait_until("node 3 is down", lambda: [n["alive"] for n in cairn.json("node list")] == [1, 1, 0, 1], LIMIT_S)
        told = "".join(
            cairn.run(f"--timeout {LIMIT_S}s partition recover single/{p} --empty --accept-data-loss --yes")
            for p in range(3)
        )
        check("cairn node decommission 3 --wait" in told and "new node" not in told, told)


def several_at_once(env):
    """Commands for several nodes or all topics check everything before they change anything."""
    with Cluster(env.cairnd) as cluster:
        cairn = start(env, cluster)
        for line in ("t --all --replicas 3", "--all", "--all --replicas 3 --partitions 9", "--replicas 3"):
            cairn.run("topic alter " + line, 2)
        cairn.run("topic alter --all --replicas 3", 0, "already has 3 replicas")
        cairn.run("topic alter --all --replicas 5", 1, "Nothing was changed")
        cairn.run("topic alter --all --replicas 1", 2, "confirm with --yes")
        planned = cairn.json("topic alter --all --replicas 1 --dry-run")
        check(planned == [{"topic": topic, "altered": False} for topic in TOPICS], str(planned))
        check(cairn.json("topic alter t --replicas 3") == {"topic": "t", "altered": True}, "one topic is one object")
        wait_replicas(cairn, [1, 2, 3])

        cluster.add_node().start()
        cluster.wait_formed(4, LIMIT_S)
        check(cairn.json("node decommission 3 --dry-run")["node"] == 3, "one node is one object")
        cairn.run("node decommission 3 4 --yes", 1, "2 live nodes would be left")
        cairn.run("node decommission 4 9 --yes", 1, "node 9 is not part of the cluster")
        cairn.run("node decommission 4 4 --yes", 2, "named twice")
        check(not any(n["leaving"] for n in cairn.json("node list")), "a refused command has changed a node")

        cairn.run("topic alter --all --replicas 1 --yes")
        cairn.run("node decommission 2 3 4 --dry-run", 0, "Node 4 was not changed")
        cairn.run("node decommission 2 3 4", 2, "confirm with --yes")
        cairn.run(f"--timeout {LIMIT_S}s node decommission 2 3 4 --yes --wait", 0, "Node 4 was removed")
        for number in (2, 3, 4):
            cluster.nodes[number].wait_exit(LIMIT_S)
        wait_replicas(cairn, [1])
        cairn.expect("t", "one", "two")


def new_addresses(env):
    """First one node gets new addresses while the others keep running, and then all do at once."""

    def move(nodes):
        for node in nodes:
            node.term(LIMIT_S)
            node.peer_port, node.client_port, node.kafka_port = free_ports(PORTS)
        for node in nodes:
            node.start()  # with the new addresses in cluster.seeds
        cluster.wait_formed(3, LIMIT_S)
        wanted = [node.address for node in cluster.nodes.values()]
        wait_until("they are listed", lambda: [n["address"] for n in cairn.json("node list")] == wanted, LIMIT_S)
        wait_healthy(cairn, [1, 2, 3])

    with Cluster(env.cairnd) as cluster:
        cairn = start(env, cluster)
        move([cluster.nodes[1]])
        cairn.write("t", "three")
        move(list(cluster.nodes.values()))
        cairn.write("t", "four")
        cairn.expect("t", "one", "two", "three", "four")


TESTS = {
    test.__name__: test
    for test in (two_nodes_lost, two_disks_lost, replacement_has_joined, several_at_once, new_addresses)
}
