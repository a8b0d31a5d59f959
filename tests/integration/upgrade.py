#!/usr/bin/env python3
"""Upgrades a running cluster from the last release, node by node, and back: upgrade.py --old BUILD [--new BUILD]

BUILD is a build directory, such as build/release of that release. The steps are those of deploy/site/run/operate.md,
with the new cairn command. A load that checks itself runs all the time. Nothing that was acknowledged may be lost,
whichever programs run beside each other."""
import argparse
import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

from cluster import Cluster, TestFailure, check, newest_version, say, wait_until  # noqa: E402
from members import Keeper, ends  # noqa: E402
from cairntest import Cairn  # noqa: E402

NEWEST_VERSION = newest_version()
RECORDS = 2000  # acknowledged between two restarts


def program(build, *path):
    found = os.path.join(os.path.abspath(build), *path)
    if not os.access(found, os.X_OK):
        sys.exit("upgrade.py: %s is not there: build it first" % found)
    return found


def restart(o, node, cairnd):
    o.cluster.cairnd = cairnd
    status = node.term()
    check(status == 0, "node %d: exit %d after SIGTERM" % (node.id, status))
    o.load.wait_more(RECORDS // 2)
    node.start()
    o.cluster.wait_formed()
    o.load.wait_more(RECORDS // 2)


def rolling_restart(o, node, cairnd):
    """Restarts the node with cairn-rolling-restart."""
    for _ in Cairn(o.cluster, o.program).rolling_restart(node):
        o.cluster.cairnd = cairnd
        check(node.term() == 0, "node %d did not stop cleanly" % node.id)
        o.load.wait_more(RECORDS // 2)
        node.start()
    o.cluster.wait_formed()
    o.load.wait_more(RECORDS // 2)


def check_names_old_nodes(o, old_nodes):
    def named():
        findings = json.loads(o.run("cluster check --json", None))["findings"]
        return {int(f["text"].split()[1]) for f in findings if f["code"] == "program_old"} == old_nodes
    wait_until("cluster check names the nodes %s as old" % sorted(old_nodes), named, 60, 0.2)


def all_judge_alike(o, name, nodes):
    """Each of the nodes is given commands, good and bad ones. Then all must have the same topics and configs."""
    def through(node, line, status=0):
        done = subprocess.run([o.program, "--bootstrap", node.address, "--json", *line.split()], capture_output=True, text=True)
        check(done.returncode == status, "%s through node %d: %s" % (line, node.id, done.stdout + done.stderr))
        return done.stdout

    def view(node, topic):
        t = json.loads(through(node, "topic describe " + topic))
        return t["id"], t["configs"], [p["replicas"] for p in t["partitions"]]
    for node in nodes:
        topic = "%s-%d" % (name, node.id)
        through(node, "topic create %s --partitions 1 --config cleanup.policy=compact" % topic)
        through(node, "topic alter %s --config retention.ms=5000000 --yes" % topic)
        through(node, "topic alter %s --config retention.ms=soon" % topic, 1)
        check(all(view(other, topic) == view(node, topic) for other in o.cluster.running()),
              "nodes disagree about " + topic)


def run(old, new, env):
    with Cluster(old) as cluster:
        o = Keeper(env, cluster)
        old_version = o.json("cluster upgrade")["cluster_version"]
        old_nodes = set(cluster.nodes)
        o.run("cluster check --errors-only")
        for turn, (name, cairnd) in enumerate((("new", new), ("old", old), ("new", new))):
            say("every node becomes the %s program" % name)
            for node in cluster.nodes.values():
                rolling_restart(o, node, cairnd)
                old_nodes ^= {node.id}
                if node.id < 3 and old_version < NEWEST_VERSION:
                    check_names_old_nodes(o, old_nodes)
                    o.run("cluster upgrade --finalize --yes", 1, "older release")
                check(o.json("cluster upgrade")["cluster_version"] == old_version, "the cluster version has changed")
                all_judge_alike(o, "turn%d-step%d" % (turn, node.id), cluster.running())
        say(o.run("cluster upgrade --finalize").strip())
        check(o.json("cluster upgrade")["cluster_version"] == NEWEST_VERSION, "the upgrade is not finalized")
        for node in cluster.nodes.values():
            restart(o, node, new)
        o.add_nodes(1)
        o.run("node decommission 1 --yes --wait")
        ends(cluster.nodes[1], "was removed")
        o.finish()
        cluster.check_logs()
        cluster.nodes[2].term()
        cluster.cairnd = old
        cluster.nodes[2].start()
        if old_version == NEWEST_VERSION:  # no newer cluster version exists yet, so the older program must go on working
            cluster.nodes.pop(1)
            cluster.wait_formed()
            return
        check(cluster.nodes[2].wait_exit(60) > 0, "the older program must refuse a finalized cluster")
        say(cluster.nodes[2].log().splitlines()[-1])
        os.remove(cluster.nodes[2].log_path)  # checked above; since then, the old program may call new formats corrupt


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--old", required=True, metavar="BUILD")
    parser.add_argument("--new", default="build/release", metavar="BUILD")
    args = parser.parse_args()
    try:
        env = argparse.Namespace(build_dir=os.path.abspath(args.new), checker=program(args.new, "tests", "integration", "checker"))
        run(program(args.old, "node", "cairnd"), program(args.new, "node", "cairnd"), env)
    except TestFailure as e:
        print("FAILED: %s" % e, flush=True)
        return 1
    print("ok")
    return 0


if __name__ == "__main__":
    sys.exit(main())
