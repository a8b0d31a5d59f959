#!/usr/bin/python3
"""A cluster loses a node, heals and gets it back, under librdkafka's default clients: node_loss.py BUILD_DIR DRILL...

A drill is NODES:PERCENT, followed by :racks, or by :long if the node stays away for minutes. Retention keeps the
fullest log at that fill. No write may be refused, a consumer must get every acknowledged record, and
"cairn cluster what-if" must have predicted each survivor's fill."""

import collections
import os
import sys
import threading
from pathlib import Path

import confluent_kafka as kafka

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from cairntest import Cairn, Cluster, check, say, wait_until

LIMIT_S = 240
PARTITIONS = 60
TOLERANCE_PERCENT = 5
ROUNDS = 10
LONG_ROUNDS = 300  # retention replaces more than the room that healing leaves
LOGS = {
    "log.max.bytes": "432M",
    "log.reserve.bytes": "32M",
    "log.file.bytes": "8M",
    "retention.check.interval.ms": 1000,
}
FILLER_BYTES = 100_000  # Values are random, so that they take as much space when they are packed.
VALUE_BYTES = 4000


class Ledger(threading.Thread):
    """Writes numbered records, and reads them back."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        config = {"bootstrap.servers": cluster.kafka_bootstrap(), "log_level": 0}
        self.producer = kafka.Producer(config)
        self.consumer = kafka.Consumer(config | {"group.id": "ledger"})
        self.acknowledged, self.received, self.errors = set(), set(), []
        self.stopping = threading.Event()
        self.consumer.assign([self.end_of(partition) for partition in range(PARTITIONS)])

    def end_of(self, partition):
        _, end = self.consumer.get_watermark_offsets(kafka.TopicPartition("t", partition), LIMIT_S)
        return kafka.TopicPartition("t", partition, end)

    def delivered(self, error, message):
        if error:
            self.errors.append(error)
        else:
            self.acknowledged.add(message.key())

    def read(self):
        self.received.update(m.key() for m in self.consumer.consume(1000, 0.01) if not m.error())
        return self.acknowledged <= self.received

    def run(self):
        number = 0
        while not self.stopping.wait(0.5):
            for partition in range(PARTITIONS):
                number += 1
                self.producer.produce("t", os.urandom(VALUE_BYTES), str(number), partition, on_delivery=self.delivered)
            self.producer.poll(0)
            self.read()

    def await_more(self, rounds=ROUNDS):
        wanted = len(self.acknowledged) + rounds * PARTITIONS
        wait_until("writes go on", lambda: len(self.acknowledged) >= wanted, LIMIT_S)

    def finish(self):
        self.stopping.set()
        self.join()
        check(self.producer.flush(LIMIT_S) == 0, "some writes never ended")
        check(not self.errors, f"{len(self.errors)} writes failed: {self.errors[:3]}")
        wait_until("the consumer has every acknowledged record", self.read, LIMIT_S, 0)
        self.consumer.close()


def percents(nodes, when):
    return {n["node"]: n["fill_percent"][when] for n in nodes if "fill_percent" in n}


def fills(cairn):
    """The percentage of live data on each running node."""
    return percents(cairn.json("rebalance plan", None)["nodes"], "before")


def fill(cluster, cairn, percent):
    producer = kafka.Producer({"bootstrap.servers": cluster.kafka_bootstrap(), "log_level": 0})
    rounds = 0
    while max(fills(cairn).values()) < percent:
        for partition in range(PARTITIONS):
            producer.produce("t", os.urandom(FILLER_BYTES), partition=partition)
        check(producer.flush(LIMIT_S) == 0, "the topic cannot be filled")
        rounds += 1
    cairn.run(f"topic alter t --config retention.bytes={rounds * FILLER_BYTES} --yes")


def findings(cairn):
    return {f["code"]: f for f in cairn.json("cluster check", None)["findings"]}


def problems(cairn):
    """The findings that fail a deploy gate."""
    return {code for code, finding in findings(cairn).items() if finding["severity"] != "note"}


def replica_counts(cairn):
    return collections.Counter(n for p in cairn.json("partition list") if p["topic"] == "t" for n in p["replicas"])


def predict(cairn, lost):
    def complete():
        document = cairn.json(f"cluster what-if --node {lost}", None)
        return document["complete"] and document["losses"][0]["offline"] == 0 and document

    loss = wait_until("the prediction has all sizes", complete, LIMIT_S, 0.2)["losses"][0]
    cairn.until(f"cluster what-if --node {lost}", int(not loss["ok"]), "Partitions that go offline: 0")
    if not loss["ok"]:
        wait_until("the check has a note", lambda: "no_room_for_node_loss" in findings(cairn), LIMIT_S, 0.5)
        cairn.until("cluster what-if", 1, "B missing")
    wait_until("the check warns of nothing but the fill", lambda: problems(cairn) <= {"log_filling"}, LIMIT_S, 0.5)
    return loss


def has_healed(cairn, lost):
    is_done = replica_counts(cairn)[lost] == 0 or " MB for " in findings(cairn).get("node_not_emptied", {}).get(
        "text", ""
    )
    # The last move that the plan found room for waits if producers have taken that room first.
    return is_done and all(move["state"] == "no_room" for move in cairn.json("rebalance describe", None)["moves"])


def drill(cluster, percent, stay_rounds):
    cairn, lost = Cairn(cluster), len(cluster.nodes)
    cluster.create_topic("t", PARTITIONS, limit_s=LIMIT_S)
    fill(cluster, cairn, percent)
    cairn.run("config alter heal.after.ms=5000")
    ledger = Ledger(cluster)
    ledger.start()
    ledger.await_more()
    loss = predict(cairn, lost)
    predicted = percents(loss["nodes"], "after")
    cluster.nodes[lost].kill()

    def is_healed():  # there may be no moves for a moment, although more will follow
        return has_healed(cairn, lost) and all(
            percent >= predicted[node] - TOLERANCE_PERCENT for node, percent in fills(cairn).items() if node != lost
        )

    wait_until("healing has filled the survivors as predicted", is_healed, LIMIT_S, 1)
    healed = fills(cairn)
    ledger.await_more(stay_rounds)
    say(f"predicted {predicted}, healed {healed}; {replica_counts(cairn)[lost]} replicas are left")
    check(all(abs(healed[n] - predicted[n]) <= TOLERANCE_PERCENT for n in predicted), "the prediction was wrong")
    cluster.nodes[lost].start()
    cairn.until("cluster check --errors-only", 0, limit_s=LIMIT_S)
    wait_until("all replicas are in sync", lambda: not {"node_down", "at_risk"} & set(findings(cairn)), LIMIT_S, 1)
    ledger.await_more()
    ledger.finish()
    check(not any(" log_full " in node.log() for node in cluster.nodes.values()), "a log was full")
    say(f"{len(ledger.acknowledged)} records, none refused; the fills are {fills(cairn)}")


def main(build_dir, *drills):
    for text in drills:
        say(f"drill {text}")
        nodes, percent, *options = text.split(":")
        with Cluster(os.path.join(build_dir, "node", "cairnd"), int(nodes), config=LOGS, seeds=3) as cluster:
            for node in cluster.nodes.values() if "racks" in options else ():
                node.config["node.rack"] = "abc"[(node.id - 1) % 3]
            cluster.start()
            cluster.wait_formed(limit_s=LIMIT_S)
            drill(cluster, int(percent), LONG_ROUNDS if "long" in options else ROUNDS)


if __name__ == "__main__":
    main(*sys.argv[1:])
