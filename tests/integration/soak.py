#!/usr/bin/env python3
"""Five rounds of creating state and letting it expire leave the nodes no larger than two did: soak.py BUILD_DIR

The test moves the nodes' wall clocks forward with jepsen/native/preload.c. Each check waits for its condition, so a
slow machine only takes longer."""

import contextlib
import re
import struct
import sys
import time
from pathlib import Path

import wire
from monitoring import scrape, total

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from cairntest import Cairn, Cluster, TestFailure, check, say, wait_until

ROUNDS = 5
WARM_UP_ROUNDS = 2
ITEMS = 1000  # of each kind in a round
FEW = 20  # topics and share groups
PARTITIONS = 4
COORDINATORS = 16
LIMIT_S = 180
STEP_NS = 5 * 60 * 10**9  # A step of more than an hour would count as a wrong clock.
NODE_CONFIG = {
    "http.listen": "127.0.0.1:0",
    "log.file.bytes": "8M",
    "cache.bytes": "1M",
    "connection.idle.timeout.ms": 10000,
    "group.initial.rebalance.delay.ms": 0,
    "offsets.retention.minutes": 1,
    "retention.check.interval.ms": 1000,
}
CLUSTER_CONFIG = """producer.id.expiration.ms=3600000 deleted.topic.retention.ms=3600000
    group.consumer.session.timeout.ms=6000 group.share.session.timeout.ms=6000 backup.interval.ms=1000
    backup.pause.max.ms=5000 backup.retention.ms=3600000 backup.delete.delay.ms=1000 backup.full.interval.ms=1800000"""
# How much each measure may grow after the warm-up: a factor, and a constant.
ALLOWED = {
    "memory": (1.25, 0),
    "descriptors": (1, 12),
    "disk": (1.5, 0),  # Logs are cut in steps. If they were not cut at all, they would double.
    "bucket": (1.5, 0),
    "metrics lines": (1, 120),  # Each error code gets a line when it first occurs.
    "idle CPU ms/s": (2, 5),
}


class Soak:
    def __init__(self, cluster, clock):
        self.cluster = cluster
        self.cairn = Cairn(cluster)
        self.clock = clock
        self.ahead_ns = 0
        self.bucket = Path(cluster.dir, "bucket")
        self.connections = {}
        self.cairn.until(f"config set {CLUSTER_CONFIG} bucket.url=file://{self.bucket}")
        self.cairn.until(f"topic create t --partitions {PARTITIONS} --config retention.ms=600000")
        self.topic_id = bytes.fromhex(cluster.wait_leaders("t", LIMIT_S)["id"])
        self.large_batch = wire.batch(bytes(16000))
        self.ask("find_coordinator", 0, key="g")
        self.lasting_replicas = len(cluster.nodes) * (1 + COORDINATORS + PARTITIONS)
        self.points = []

    def ask_node(self, node, api, version=None, **values):
        kafka = self.connections.pop(node, None) or wire.Kafka(node)  # A connection that fails is dropped.
        answer = kafka.ask(api, version, **{"name": "t", "topic_id": self.topic_id, **values})
        self.connections[node] = kafka
        return answer

    def ask(self, api, version=None, **values):
        """Returns the response of the node that accepts the request."""

        def accepted():
            answers = (self.ask_node(node, api, version, **values) for node in self.cluster.nodes.values())
            return next((answer for answer in answers if not answer.errors()), None)

        return wait_until(f"{api} is accepted: {str(values)[:200]}", accepted, LIMIT_S)

    def listed(self, api, field):
        answers = [self.ask_node(node, api, producer_id_filters=[]) for node in self.cluster.nodes.values()]
        return [name for answer in answers for name in answer.all(field)]

    def produce(self, partition, records, **who):
        self.ask("produce", 12, index=partition, records=records, acks=-1, timeout_ms=30000, **who)

    def commit(self, group, **values):
        self.ask("offset_commit", 9, group_id=group, **values)

    def new_producer(self, partition, transactional_id=None):
        who = {"transactional_id": transactional_id}
        answer = self.ask("init_producer_id", transaction_timeout_ms=600000, **who)
        (number,), (epoch,) = answer.all("producer_id"), answer.all("producer_epoch")
        self.produce(partition, wire.batch(producer=(number, epoch, 0), transactional=bool(transactional_id)), **who)
        if transactional_id:
            self.ask("end_txn", producer_id=number, producer_epoch=epoch, committed=partition % 2, **who)

    def new_groups(self, name):
        """The members never send another request."""
        self.commit(f"classic-{name}")
        self.commit(f"consumer-{name}")
        member = {"rebalance_timeout_ms": 6000, "session_timeout_ms": 6000, "subscribed_topic_names": "t"}
        self.ask("join_group", 3, group_id=f"classic-{name}", protocol_type="consumer", **member)
        self.ask("consumer_group_heartbeat", group_id=f"consumer-{name}", member_id="m", topic_partitions=[], **member)

    def new_share_group(self, group):
        member = {"group_id": group, "member_id": "m"}
        self.ask("share_group_heartbeat", subscribed_topic_names="t", **member)
        self.ask("share_fetch", max_records=1, acknowledgement_batches=[], forgotten_topics_data=[], **member)

    def state(self):
        producers = (self.ask("describe_producers", partition_indexes=p).all("producer_id") for p in range(PARTITIONS))
        groups = [name.decode().split("-")[0] for name in self.listed("list_groups", "group_id")]
        return {
            "producers": sum(map(len, producers)),
            "transactional ids": len(self.listed("list_transactions", "transactional_id")),
            **{f"{kind} groups": groups.count(kind) for kind in ("classic", "consumer", "share", "busy")},
            "replicas": int(total(self.cluster, "cairn_raft_groups{")) - self.lasting_replicas,
            "restore points": sum(point.exists() for point in self.points),
        }

    def create(self, number):
        self.cairn.until("config set transactional.id.expiration.ms=604800000")
        for i in range(FEW):
            self.cluster.create_topic(f"t{number}-{i}", PARTITIONS, limit_s=LIMIT_S)
            self.cluster.delete_topic(f"t{number}-{i}", LIMIT_S)  # It can be undeleted for an hour.
            self.new_share_group(f"share-{number}-{i}")
        for i in range(ITEMS):
            self.new_producer(i % PARTITIONS)
            self.new_producer(i % PARTITIONS, f"id-{number}-{i}")
            self.produce(i % PARTITIONS, self.large_batch)
            # So much that every coordinator cuts its log in each round.
            self.commit(f"busy-{i % 200}", committed_metadata="x" * 4000, partitions=[{}] * 20)
        early = self.state()  # On a slow machine, some of this expires before the rest is created.
        for i in range(ITEMS):
            self.new_groups(f"{number}-{i}")
        self.cairn.until("backup now")
        self.points = list(self.bucket.glob("*/points/*"))
        state = {kind: max(count, early[kind]) for kind, count in self.state().items()}
        say(f"round {number} has created {state}")
        check(all(count > 0 for count in state.values()), f"a kind of state was not created: {state}")

    def abandon_connections(self):
        """Each has a fetch session. The node has to close them."""
        with contextlib.ExitStack() as stack:
            nodes = list(self.cluster.nodes.values()) * 100
            connections = [stack.enter_context(wire.Kafka(node)) for node in nodes]
            for kafka in connections:
                kafka.ask("fetch", 12, topic="t", session_epoch=0, forgotten_topics_data=[])
            wait_until("idle connections are closed", lambda: all(k.is_closed() for k in connections), LIMIT_S)

    def expire(self, number):
        self.cairn.until("config set transactional.id.expiration.ms=1000")
        for i in range(FEW):  # Share groups never expire, but their members do. Only an empty group can be deleted.
            self.ask("delete_groups", groups_names=f"share-{number}-{i}")
        await_none("have not expired", self.step_clock)

    def step_clock(self):
        self.ahead_ns += STEP_NS
        with self.clock.open("r+b") as file:
            file.write(struct.pack("q", self.ahead_ns))
        for partition in range(PARTITIONS):  # A partition takes the time from its records.
            self.produce(partition, wire.batch())
        series = sum(scrape(node).count('group="') for node in self.cluster.nodes.values())
        return {kind: count for kind, count in (self.state() | {"metrics of groups": series}).items() if count != 0}

    def measure(self):
        """Each value is the sum over the nodes. The descriptors of log files count as disk."""
        nodes = self.cluster.nodes.values()
        return {
            "idle CPU ms/s": min(cpu_ms_per_second(nodes) for _ in range(5)),
            "memory": sum(map(anonymous_bytes, nodes)),
            "descriptors": sum(node.descriptors() for node in nodes) - total(self.cluster, "cairn_log_files{"),
            "disk": sum(disk_bytes(node.data_dir) for node in nodes),
            "bucket": disk_bytes(self.bucket),
            "metrics lines": sum(scrape(node).count("\n") for node in nodes),
        }


def await_none(complaint, find):
    """Waits until @find returns nothing."""
    found = None

    def is_none():
        nonlocal found
        found = find()
        return not found

    try:
        wait_until(complaint, is_none, LIMIT_S, 0.5)
    except TestFailure as error:
        raise TestFailure(f"{found} {complaint}") from error


def cpu_ms_per_second(nodes):
    def used_ns():
        threads = (path for node in nodes for path in Path(f"/proc/{node.process.pid}/task").glob("*/schedstat"))
        return sum(int(path.read_text().split()[0]) for path in threads)

    begin, before_ns = time.monotonic(), used_ns()
    time.sleep(1)
    return round((used_ns() - before_ns) / 1e6 / (time.monotonic() - begin), 1)


def anonymous_bytes(node):
    return 1024 * int(re.search(r"RssAnon:\s+(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1])


def disk_bytes(directory):
    return sum(path.stat().st_blocks * 512 for path in Path(directory).rglob("*"))


def run(soak):
    history = []
    for number in range(1, ROUNDS + 1):
        soak.create(number)
        soak.abandon_connections()
        soak.expire(number)
        history.append(wait_until("the nodes are measured", soak.measure))
        say(f"round {number} has left {history[-1]}")
    limits = {
        name: factor * max(h[name] for h in history[:WARM_UP_ROUNDS]) + more for name, (factor, more) in ALLOWED.items()
    }

    def excess():
        soak.step_clock()
        return {name: value for name, value in soak.measure().items() if value > limits[name]}

    await_none(f"exceed {limits}", excess)


def main():
    build_dir = Path(sys.argv[1]).resolve()
    with Cluster(build_dir / "node/cairnd", config=NODE_CONFIG) as cluster:
        clock = Path(cluster.dir, "clock")
        clock.write_bytes(bytes(4096))
        cluster.environment = {"LD_PRELOAD": build_dir / "jepsen/jepsen_preload.so", "CAIRN_JEPSEN_FAULTS": clock}
        cluster.start()
        cluster.wait_formed(limit_s=LIMIT_S)
        run(Soak(cluster, clock))


if __name__ == "__main__":
    main()
