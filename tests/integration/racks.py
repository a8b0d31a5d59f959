"""Three zones: follower fetching in libcairn, the bytes that cross racks, and the failure-detection time."""

import contextlib
import itertools
import json
import pathlib
import subprocess
import time

from cluster import check, say, wait_until
from locked import Locked
from monitoring import scrape

RACKS = "abc"


@contextlib.contextmanager
def three_zones(env, **config):
    with Locked(env.build_dir, 3) as cluster:
        cluster.config.update(config)
        for node, rack in zip(cluster.nodes.values(), RACKS, strict=True):
            node.config["node.rack"] = rack
        cluster.begin()
        yield cluster


def total(cluster, series):
    lines = itertools.chain.from_iterable(scrape(node).splitlines() for node in cluster.running())
    return sum(float(line.split()[-1]) for line in lines if line.startswith(series))


class Consumer:
    """`cairn consume --follow` in a group. It fails if an offset is out of range."""

    def __init__(self, cluster, topic, group, rack, form="%p %o\\n"):
        self.path = pathlib.Path(cluster.dir, group + ".out")
        command = [cluster.program, "--bootstrap", cluster.bootstrap(), "--timeout", "120", "consume", "--topic", topic]
        command += ["--group", group, "--follow", "--from", "earliest", "--format", form, "-X", "client.rack=" + rack]
        with self.path.open("w") as out:
            self.process = subprocess.Popen(command, stdout=out, stdin=subprocess.DEVNULL, env={})
        cluster.checkers.append(self.process)

    def read(self, count):
        """Waits until it has printed so many records, and returns them."""

        def lines():
            check(self.process.poll() is None, "the consumer has ended")
            complete = self.path.read_text().split("\n")[:-1]
            return len(complete) >= count and complete

        return wait_until(f"the consumer has read {count} records", lines, 120, 0.05)

    def close(self):
        self.process.terminate()
        self.process.wait(60)


# ---- the bytes that cross racks ----

PARTITIONS = 3
RECORDS = 1000  # of 1,000 bytes, from each rack to each partition


class Traffic:
    """A producer in each rack writes evenly to all partitions, while three groups read."""

    def __init__(self, cluster, topic, racks):
        self.cluster, self.topic, self.records = cluster, topic, 0
        cluster.create_topic(topic, PARTITIONS, limit_s=60)
        self.consumers = [Consumer(cluster, topic, f"{topic}-{i}", rack) for i, rack in enumerate(racks)]
        self.write(1)

    def write(self, count):
        for rack, partition in itertools.product(RACKS, range(PARTITIONS)):
            line = f"produce --topic {self.topic} --partition {partition} -X client.rack={rack}"
            self.cluster.cairn(line, profile={}, stdin="\n".join(["x" * 1000] * count))
            self.records += count
        for consumer in self.consumers:
            consumer.read(self.records)

    def counters(self):
        series = {"produced": "cairn_produced_bytes_total", "unknown": 'cairn_unknown_rack_bytes_total{traffic="fetch"'}
        for kind in "replication", "fetch", "produce":
            series[kind] = f'cairn_cross_rack_bytes_total{{traffic="{kind}"'
        return {name: total(self.cluster, start) for name, start in series.items()}

    def expect(self, what, at_most, **wanted):
        """Per byte produced: @at_most cross racks in all, and each counter is close to what is @wanted."""
        sizes = itertools.chain([RECORDS, 2 * RECORDS, 4 * RECORDS], itertools.repeat(8 * RECORDS))

        def has_settled():
            """A consumer reads from the leader while its follower is behind. Pings weigh less in a longer round."""
            before = self.counters()
            self.write(next(sizes))
            after = self.counters()
            ratio = {name: (after[name] - before[name]) / (after["produced"] - before["produced"]) for name in after}
            crossing = ratio["replication"] + ratio["fetch"] + ratio["produce"]
            say(f"{what}: {crossing:.3f} " + " ".join(f"{name}={value:.3f}" for name, value in ratio.items()))
            return crossing <= at_most and all(abs(ratio[name] - value) < 0.03 for name, value in wanted.items())

        wait_until(f"{what}: the traffic is {wanted}, and at most {at_most} in all", has_settled, 60)
        for consumer in self.consumers:
            consumer.close()


def cross_rack_bytes(env):
    common = {"replication": 2, "produce": 2 / 3}
    with three_zones(env) as cluster:
        Traffic(cluster, "near", RACKS).expect("with client.rack", 2.7, fetch=0, unknown=0, **common)
        Traffic(cluster, "unknown", [""] * 3).expect("without client.rack", 2.7, fetch=0, unknown=3, **common)
        cluster.cairn("config set follower.fetch.enable=false")
        Traffic(cluster, "far", RACKS).expect("from leaders only", 4.7, fetch=2, unknown=0, **common)
        cluster.cairn("consume --topic far -X client.rack=" + "x" * 64, 2, "a rack has at most 63 bytes", profile={})


# ---- a follower fails ----

SESSION_PARTITIONS = 32  # with so many, libcairn uses fetch sessions


class Stream:
    """Rounds of records for all partitions, and a consumer in rack b that must get each record once, in order."""

    def __init__(self, cluster):
        self.cluster, self.written = cluster, []
        cluster.create_topic("events", SESSION_PARTITIONS, limit_s=60)
        self.consumer = Consumer(cluster, "events", "readers", "b", "%p %o %k\n")

    def round(self):
        records = "\n".join(f"{len(self.written) + i}:value" for i in range(10 * SESSION_PARTITIONS))
        acks = pathlib.Path(self.cluster.dir, "acks")
        acks.unlink(missing_ok=True)
        self.cluster.cairn("produce --topic events --key-delimiter : --ack-log acks", profile={}, stdin=records)
        self.written += [(int(p), int(o), key) for p, o, _, key in map(str.split, acks.read_text().splitlines())]
        read = [(int(p), int(o), key) for p, o, key in map(str.split, self.consumer.read(len(self.written)))]
        read.sort(key=lambda record: record[0])  # keeps the order within each partition
        check(read == sorted(self.written), "the consumer has skipped, repeated or reordered records")

    def await_local(self, node):
        def is_local():
            before = total(self.cluster, 'cairn_cross_rack_bytes_total{traffic="fetch"')
            self.round()
            return total(self.cluster, 'cairn_cross_rack_bytes_total{traffic="fetch"') == before

        wait_until(f"the consumer reads only from node {node.id}", is_local, 150, 0.5)
        say(f"the consumer reads from node {node.id}, after {len(self.written)} records")


def follower_fails(env):
    with three_zones(env) as cluster:
        follower = cluster.nodes[2]
        stream = Stream(cluster)
        stream.await_local(follower)

        follower.kill()
        stream.round()
        follower.start()
        stream.await_local(follower)

        follower.stop()
        stream.round()
        follower.cont()
        stream.await_local(follower)

        successor = cluster.add_node()
        successor.config.update(follower.config)
        successor.start()
        cluster.wait_formed(limit_s=90)
        for p in range(SESSION_PARTITIONS):
            cluster.cairn(f"partition move events/{p} --to 1,4,3")

        def moved():
            stream.round()
            return not json.loads(cluster.cairn("partition list --topic events --node 2 --json"))

        wait_until("node 2 has no replica of the topic", moved, 150, 0.5)
        stream.await_local(successor)


# ---- a leader pauses ----


def failure_detection(env):
    with three_zones(env, **{"raft.failure.detection.ms": 3000}) as cluster:
        cluster.create_topic("events", 1, limit_s=60)
        began = time.monotonic()
        cluster.cairn("produce --topic events", profile={})  # so a follower has heard the leader since then
        leader, _ = cluster.leader("events", 0)
        leader.stop()
        cluster.leader("events", 0, not_node=leader, limit_s=60)
        waited_s = time.monotonic() - began  # a slow machine only makes it longer
        check(waited_s > 2.5, f"the leader was replaced after {waited_s:.1f} s of silence")


TESTS = {"cross_rack_bytes": cross_rack_bytes, "follower_fails": follower_fails, "failure_detection": failure_detection}
