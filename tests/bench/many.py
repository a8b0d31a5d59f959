#!/usr/bin/env python3
"""Measures three nodes with many partitions: at rest, beside busy programs, and when a node is killed.

    tests/bench/many.py                           10,000 partitions: CPU of a node at rest, 3 deaths under load
    tests/bench/many.py --busy 10                 also the elections in 10 minutes beside 3 programs that only burn CPU
    tests/bench/many.py --partitions 1000 --cairnd PATH

At rest, nobody has killed or stopped a node, so each election is one too many. After a death, the time counts until every
partition has a leader that serves.
"""
import argparse
import collections
import os
import re
import subprocess
import sys
import time
import urllib.request

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, "..", "integration"))

from cluster import Cluster, free_ports, say, wait_until  # noqa: E402
from meters import cpu_seconds  # noqa: E402

PER_TOPIC = 250
LOAD = "load"


def metrics(node):
    """The node's numbers, over all its shards."""
    with urllib.request.urlopen("http://" + node.config["http.listen"] + "/metrics", timeout=10) as answer:
        lines = answer.read().decode().splitlines()
    sums = collections.Counter()
    for line in lines:
        if line.startswith("cairn_"):
            sums[re.split("[{ ]", line)[0]] += float(line.split()[-1])
    return dict(sums)


def total(cluster, name):
    return sum(metrics(node)["cairn_raft_" + name] for node in cluster.running())


def wait_asleep(cluster, limit_s):
    """All groups but that of the metadata. Returns how many are awake after the time limit."""
    def awake():
        return sum(m["cairn_raft_groups"] - m["cairn_raft_groups_asleep"] - 1 for m in map(metrics, cluster.running()))
    deadline = time.monotonic() + limit_s
    while awake() > 0 and time.monotonic() < deadline:
        time.sleep(1)
    return int(awake())


def rest(cluster, seconds):
    before = {node: (cpu_seconds([node.process.pid]), time.monotonic()) for node in cluster.running()}
    time.sleep(seconds)
    used = [100 * (cpu_seconds([node.process.pid]) - cpu) / (time.monotonic() - begin) for node, (cpu, begin) in before.items()]
    print("at rest: %s %% of a core a node" % "  ".join("%.1f" % percent for percent in used), flush=True)


def busy(cluster, minutes, programs):
    burners = [subprocess.Popen([sys.executable, "-c", "while True: pass"]) for _ in range(programs)]
    try:
        elections = total(cluster, "elections_won_total")
        time.sleep(60 * minutes)
        elections = total(cluster, "elections_won_total") - elections
    finally:
        for burner in burners:
            burner.kill()
            burner.wait()
    print("%d elections in %g minutes beside %d busy programs" % (elections, minutes, programs), flush=True)


def death(cluster, build, groups):
    """Kills the node that leads most, while a client writes."""
    node = max(cluster.running(), key=lambda n: metrics(n)["cairn_raft_groups_ready"])
    led = metrics(node)["cairn_raft_groups_ready"]
    load = subprocess.Popen([os.path.join(build, "client", "cairn"), "bench", "produce", "--topic", LOAD, "--seconds", "3",
                             "--size", "1024", "--bootstrap", cluster.bootstrap()],
                            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    time.sleep(1)
    others = [other.process.pid for other in cluster.running() if other is not node]
    cpu = cpu_seconds(others)
    begin = time.monotonic()
    node.kill()
    wait_until("all partitions are led again", lambda: total(cluster, "groups_ready") >= groups, 120, 0.05)
    took = time.monotonic() - begin
    cpu = cpu_seconds(others) - cpu
    load.wait()
    print("a death under load: %d groups led again after %.2f s, in which the others used %.2f s of CPU" % (led, took, cpu),
          flush=True)
    node.start()
    cluster.wait_formed()
    wait_until("all replicas are there", lambda: total(cluster, "groups") == 3 * groups, 120)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--partitions", type=int, default=10000)
    parser.add_argument("--rest", type=int, default=30, metavar="SECONDS")
    parser.add_argument("--busy", type=float, default=0, metavar="MINUTES")
    parser.add_argument("--burners", type=int, default=3, metavar="PROGRAMS")
    parser.add_argument("--kills", type=int, default=3)
    parser.add_argument("--build", default=os.path.join(HERE, "..", "..", "build", "release"))
    parser.add_argument("--cairnd")
    args = parser.parse_args()
    with Cluster(args.cairnd or os.path.join(args.build, "node", "cairnd"), config={"log.max.bytes": "32G"}) as cluster:
        for node, port in zip(cluster.nodes.values(), free_ports(3)):
            node.config["http.listen"] = "127.0.0.1:%d" % port
        cluster.start()
        cluster.wait_formed()
        cluster.create_topic(LOAD, 6)
        for i in range(0, args.partitions, PER_TOPIC):
            cluster.create_topic("many-%d" % i, min(PER_TOPIC, args.partitions - i), limit_s=120)
        say("%d partitions exist" % args.partitions)
        groups = total(cluster, "groups") / 3
        wait_until("all partitions are led", lambda: total(cluster, "groups_ready") == groups, 120)
        say("%d groups are awake" % wait_asleep(cluster, 60))
        rest(cluster, args.rest)
        if args.busy:
            busy(cluster, args.busy, args.burners)
        for _ in range(args.kills):
            death(cluster, args.build, groups)
            say("%d groups are awake" % wait_asleep(cluster, 60))


if __name__ == "__main__":
    main()
