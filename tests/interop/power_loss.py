#!/usr/bin/python3
"""A leader freezes under librdkafka clients that would wait for it for five minutes: power_loss.py BUILD_DIR

With kafka.failover.reconnect.producers=true, the other nodes make them reconnect.
An open transaction and a group's member must
survive that, and a producer without idempotence must write nothing twice."""

import itertools
import sys
from pathlib import Path

import confluent_kafka as kafka

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from cairntest import Cairn, Cluster, check, say, wait_until

LIMIT_S = 60
PARTITIONS = range(3)
PATIENT = {"socket.timeout.ms": 300000, "log_level": 0}


def run(cluster):
    cairn, config = Cairn(cluster), {"bootstrap.servers": cluster.kafka_bootstrap(), **PATIENT}
    for topic in "plain", "atomic":
        cluster.create_topic(topic, len(PARTITIONS), limit_s=LIMIT_S)
    producer = kafka.Producer(config | {"client.id": "billing"})
    writer = kafka.Producer(config | {"transactional.id": "writer", "transaction.timeout.ms": 300000})
    member = kafka.Consumer(config | {"group.id": "g", "auto.offset.reset": "earliest", "session.timeout.ms": 299000})
    assignments, received, numbers = [], [], itertools.count()
    member.subscribe(["plain"], on_assign=lambda *_: assignments.append(True))

    def flow():
        """Waits until a record that is sent from now on has passed through each partition."""
        first = next(numbers)

        def has_passed():
            for partition in PARTITIONS:
                producer.produce("plain", str(next(numbers)), partition=partition)
            producer.poll(0)
            received.extend((m.partition(), int(m.value())) for m in member.consume(1000, 0.02) if not m.error())
            return {partition for partition, number in received if number > first} == set(PARTITIONS)

        wait_until("records pass through all partitions", has_passed, LIMIT_S, 0)

    def pick_victim():
        """A node that leads partitions of "plain", but not all, and none of the two coordinators."""
        leaders = {cluster.leader("plain", partition)[0] for partition in PARTITIONS}
        coordinators = {cairn.json(line)["coordinator"] for line in ("group describe g", "txn describe writer")}
        return len(leaders) > 1 and next((node for node in leaders if node.id not in coordinators), None)

    flow()
    writer.init_transactions(LIMIT_S)
    victim = wait_until("a node can fail", pick_victim, LIMIT_S, 0.5)
    leaders = {partition: cluster.leader("plain", partition) for partition in PARTITIONS}
    open_in = wait_until(
        "another node leads a partition",
        lambda: [p for p in PARTITIONS if cluster.leader("atomic", p)[0] is not victim],
        LIMIT_S,
    )[0]
    writer.begin_transaction()
    writer.produce("atomic", "before", partition=open_in)
    check(writer.flush(LIMIT_S) == 0, "the transaction has not begun")
    flow()

    victim.stop()
    flow()
    say("records pass through all partitions again")
    wait_until(
        "both other nodes log it", lambda: all("clients_reconnect" in n.log() for n in cluster.running()), LIMIT_S
    )
    flow()
    writer.produce("atomic", "after", partition=open_in)
    writer.commit_transaction(LIMIT_S)
    check(len(assignments) == 1, "the group has rebalanced")
    for partition in (p for p in PARTITIONS if cluster.leader("plain", p) == leaders[p]):  # an election may repeat one
        written = [number for p, number in received if p == partition]
        check(written == list(dict.fromkeys(written)), f"partition {partition} has duplicates")

    victim.kill()
    cairn.until("consume atomic", says="before\nafter\n")
    member.close()


def switched_off(cluster):
    cluster.nodes[1].config["kafka.failover.reconnect"] = "false"
    cluster.start()
    cluster.wait_formed(limit_s=LIMIT_S)
    cluster.create_topic("plain", len(PARTITIONS), limit_s=LIMIT_S)
    wait_until("node 3 leads", lambda: any(cluster.leader("plain", p)[0].id == 3 for p in PARTITIONS), LIMIT_S)
    cluster.nodes[3].stop()
    wait_until("node 2 logs it", lambda: "clients_reconnect" in cluster.nodes[2].log(), LIMIT_S)
    check("clients_reconnect" not in cluster.nodes[1].log(), "the setting has no effect")


if __name__ == "__main__":
    build_dir = Path(sys.argv[1]).resolve()
    with Cluster.started(build_dir, config={"kafka.failover.reconnect.producers": "true"}) as started:
        run(started)
    with Cluster(str(build_dir / "node/cairnd")) as fresh:
        switched_off(fresh)
