#!/usr/bin/env python3
"""A rolling upgrade from 0.8.0 does not crash the old nodes: lagging_upgrade.py BUILD [--old BUILD]

In a cluster of four nodes, the metadata leader predicts the loss of each node every 10 s. That crashes release 0.8.0
while a replica of a compacted topic lags. Here a throttle keeps each restarted node behind until the leader has tried.
"""

import json
import os
import signal
import sys
import tarfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, check, say, wait_until
from release import builds_to_upgrade

PARTITIONS = 4
RECORDS = 2000  # written while a node is down
LEARNER = 4  # no seed, so it does not vote and never leads the metadata group
THROTTLE = "copy.max.bytes.per.second"


class Upgrade:
    def __init__(self, cluster, new):
        self.cluster = cluster
        self.cairn = Cairn(cluster, new.cairn)
        self.written = 0
        cluster.start()
        cluster.wait_formed(limit_s=120)
        self.cairn.until(f"topic create state --partitions {PARTITIONS} --replicas 3 --config cleanup.policy=compact")
        self.cairn.run("config alter copy.unthrottled.bytes=1024")
        cluster.wait_leaders("state", 60)
        self.write()

    def write(self):
        lines = "".join(f"{self.written + i}:{'v' * 8000}\n" for i in range(RECORDS))
        self.cairn.run("produce --topic state --key-delimiter :", stdin=lines)
        self.written += RECORDS

    def restart_behind(self, node, build):
        self.cairn.run(f"config alter {THROTTLE}=1")
        check(node.term() == 0, f"node {node.id} did not stop in order")
        self.write()
        time.sleep(1)  # A copy may send unthrottled what arrives while it runs, and ends 200 ms after its target.
        self.cluster.cairnd = build.cairnd
        node.start()

    def rounds(self):
        """How often each node that has the job has tried to predict."""
        self.cluster.check_running()
        self.cairn.run("cluster report --output report.tar.gz", None)
        path = Path(self.cluster.dir, "report.tar.gz")
        with tarfile.open(path) as report:
            jobs = {m.name: json.load(report.extractfile(m)) for m in report if m.name.endswith("/jobs.json")}
        path.unlink()
        return sum(job["rounds"] for listed in jobs.values() for job in listed if job["name"] == "headroom")

    def await_prediction(self):
        self.cluster.wait_formed(limit_s=120)
        wanted = self.rounds() + 2  # the first one may have begun before the node was back
        wait_until("the metadata leader has tried to predict", lambda: self.rounds() >= wanted, 120, 2)
        codes = {finding["code"] for finding in self.cairn.json("cluster check", None)["findings"]}
        check(codes & {"at_risk", "under_replicated"}, f"no replica lags: {codes}")

    def roll(self, numbers, build):
        for node in self.cairn.rolling_restart(*(self.cluster.nodes[number] for number in numbers)):
            self.restart_behind(node, build)
            self.await_prediction()
            self.cairn.run(f"config alter {THROTTLE}={1 << 30}")


def old_nodes_crash(old, new):
    """The same restart without a new node, which shows that the other scenario meets the fault."""
    with Cluster(old.cairnd, nodes=4, seeds=3) as cluster:
        upgrade = Upgrade(cluster, new)
        upgrade.cairn.until(f"node drain {LEARNER} --wait")
        upgrade.restart_behind(cluster.nodes[LEARNER], old)
        ended = wait_until("a node crashes", lambda: [n for n in cluster.nodes.values() if not n.alive()], 120)
        status = ended[0].wait_exit()
        check(status == -signal.SIGSEGV, f"node {ended[0].id} ended with {status}")
        say(f"without a new node, node {ended[0].id} has crashed")
        cluster.power_cut()


def one_new_node_protects_all(old, new):
    with Cluster(old.cairnd, nodes=4, seeds=3) as cluster:
        upgrade = Upgrade(cluster, new)
        upgrade.roll((LEARNER, 1, 2, 3), new)
        os.kill(cluster.nodes[1].process.pid, signal.SIGABRT)  # leaves a file in data.dir that 0.8.0 does not know
        cluster.nodes[1].wait_exit(60)
        cluster.nodes[1].start()
        cluster.wait_formed(limit_s=120)
        upgrade.roll((1, 2, 3), old)  # a downgrade, up to its last node
        records = len(upgrade.cairn.run("consume --topic state").splitlines())
        check(records == upgrade.written, f"{records} of {upgrade.written} records are left")


def main():
    old, new = builds_to_upgrade(__doc__)
    old_nodes_crash(old, new)
    one_new_node_protects_all(old, new)


if __name__ == "__main__":
    main()
