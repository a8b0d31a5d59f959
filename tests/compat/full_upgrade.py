#!/usr/bin/env python3
"""Nodes that 0.8.0 has filled start, recover and are packed: full_upgrade.py BUILD [--old BUILD]

Every acknowledged record is read back after the upgrade, a downgrade, and the packing that follows finalizing.
"""

import json
import random
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, check, say, wait_until
from release import builds_to_upgrade

CONFIG = {"log.max.bytes": "160M", "log.file.bytes": "8M", "log.reserve.bytes": "32M"}
PARTITIONS = 4
RECORDS = 4000  # of one command, which is about 1 MB


class Payments:
    """A topic whose records are numbered by their keys, and can be computed from them."""

    def __init__(self, cairn, topic):
        self.cairn = cairn
        self.topic = topic
        self.sent = 0
        self.acknowledged = set()
        cairn.until(f"topic create {topic} --partitions {PARTITIONS} --replicas 3")
        cairn.cluster.wait_leaders(topic, 60)

    @staticmethod
    def line(number):
        draw = random.Random(number)
        payment = {"payment_id": number, "amount": draw.randrange(100000), "currency": draw.choice(["EUR", "USD"])}
        payment |= {"status": "authorized", "customer": f"customer-{draw.randrange(5000)}", "method": "card"}
        payment |= {"description": "an order in the web shop, to be delivered to the address of the invoice"}
        return f"{number}|{json.dumps(payment)}"

    def write(self, timeout="60s"):
        """Returns the error, if any."""
        numbers = range(self.sent, self.sent + RECORDS)
        self.sent += RECORDS
        command = f"--timeout {timeout} produce {self.topic} --key-delimiter | --ack-log acks"
        done = self.cairn.attempt(command, "".join(self.line(number) + "\n" for number in numbers))
        acks = Path(self.cairn.cluster.dir, "acks")
        self.acknowledged |= {int(line.split()[3]) for line in acks.read_text().splitlines()}
        acks.unlink()
        return done.stderr if done.returncode else ""

    def fill(self):
        while "is full" not in (error := self.write("5s")) or not any(map(is_full, self.cairn.cluster.running())):
            check(self.sent < 1000 * RECORDS, f"the logs never become full: {error}")
        say(f"full after {len(self.acknowledged)} records of {self.topic}")

    def await_room(self):
        wait_until("records are accepted again", lambda: not self.write("5s"), 180)

    def verify(self):
        last = [-1] * PARTITIONS
        found = set()
        for record in map(json.loads, self.cairn.run(f"consume {self.topic} --json").splitlines()):
            number = int(record["key"])
            check(f"{number}|{record['value']}" == self.line(number), f"record {number} has changed")
            check(number > last[record["partition"]], f"record {number} is repeated or out of order")
            last[record["partition"]] = number
            found.add(number)
        check(self.acknowledged <= found, f"{len(self.acknowledged - found)} records are lost")


def shard(node):
    return node.cluster.status(node)["shards"][0]


def is_full(node):
    log = shard(node)
    return log["log_bytes"] > 0.9 * log["log_bytes_max"]


def packs(cluster):
    return list(Path(cluster.dir).rglob("pack-*"))


def roll(cluster, build):
    cluster.cairnd = build.cairnd
    for node in cluster.nodes.values():
        check(node.term() == 0, f"node {node.id} did not stop in order")
        node.start()
        cluster.wait_formed(limit_s=120)


def main():
    old, new = builds_to_upgrade(__doc__)
    with Cluster(old.cairnd, config=CONFIG) as cluster:
        cairn = Cairn(cluster, new.cairn)
        cluster.start()
        cluster.wait_formed(limit_s=120)
        kept, deleted = Payments(cairn, "kept"), Payments(cairn, "deleted")
        for _ in range(20):  # Both topics share each file, so only the cleaner can free the space of one.
            check(not kept.write() and not deleted.write(), "a log is full too early")
        kept.fill()

        roll(cluster, new)
        kept.verify()
        cairn.until("topic delete-records deleted --all --yes")
        kept.await_room()
        kept.fill()
        check(not packs(cluster), "there are packs before the upgrade is finalized")

        roll(cluster, old)
        kept.verify()

        roll(cluster, new)
        cairn.until("cluster upgrade --finalize --yes")
        kept.await_room()
        for node in cluster.nodes.values():
            wait_until(f"node {node.id} is packed", lambda node=node: shard(node)["log_bytes"] < 64 << 20, 300)
        kept.verify()

        cluster.power_cut()
        for node in cluster.nodes.values():
            node.fsck(0)
        cluster.restart_all()
        kept.verify()


if __name__ == "__main__":
    main()
