#!/usr/bin/env python3
"""Measures how long writes stand still when the leader of a partition goes away.

    tests/bench/death.py                      20 times kill -9, a line for each client that is installed
    tests/bench/death.py --fault crash        SIGABRT
    tests/bench/death.py --fault power        SIGSTOP: the node falls silent, and its connections stay open. Repeat
                                              it with --kills 1, or librdkafka is not made to reconnect each time
    tests/bench/death.py --fault hand-over    SIGTERM: the node hands over what it leads
    tests/bench/death.py --kills 5 --partitions 3000
                                              with that many other partitions on the same nodes
    tests/bench/death.py --only Java-admin --only franz-go --only Debezium
                                              clients that keep a leader or coordinator until it leaves the broker list.
                                              They need Maven and a JDK, Go, and PostgreSQL
    tests/bench/death.py --only franz-go-txn  transactional producers of franz-go 1.20, with MetadataMaxAge at 5 s
    tests/bench/death.py --only libcairn --only consumer
                                              a librdkafka consumer of what libcairn writes
    tests/bench/death.py --cairnd PATH        another build of the node

One record is sent every 2 ms, to the partitions of a topic in turn. The gap is the longest time without an acknowledgement
for a partition. The clients are libcairn, and librdkafka through the Kafka port (Python's confluent_kafka), both with their
defaults and at the same time. For Java's admin client the gap is between answers to listOffsets, for franz-go between
commits of a consumer group or of transactions, and for Debezium between rows that reach a consumer.

Each fault gets a new topic, of which every node leads a partition, and new clients. librdkafka waits up to 10 s before it
connects again to a node that was down, which would otherwise be measured as well.
"""
import argparse
import contextlib
import ctypes
import importlib.util
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "integration"))

import debezium  # noqa: E402
import versus  # noqa: E402
from cluster import Cluster, check, wait_until  # noqa: E402

FAULTS = {"kill": signal.SIGKILL, "crash": signal.SIGABRT, "power": signal.SIGSTOP, "hand-over": signal.SIGTERM}
PARTITIONS = 3
EVERY_S = 0.002
SETTLE_S = 0.25
DOWN_S = 2  # the clients also see the node leave the broker list
FRANZ_GO = "github.com/twmb/franz-go/pkg/kgo@v1.20.0"  # an old client on purpose: it keeps a failed coordinator


class Writer:
    """Sends records until close(), and remembers when each acknowledgement came."""
    warm_up_s = SETTLE_S

    @classmethod
    def prepare(cls, stack, cluster):
        """Starts what all rounds share."""

    def __init__(self, topic):
        self.topic = topic
        self.times = [[] for _ in range(PARTITIONS)]
        self.sent = 0
        self.failed = []
        self.over = False
        self.thread = threading.Thread(target=self.run)

    def told(self, error, partition):
        if error:
            self.failed.append(str(error))
        else:
            self.times[partition].append(time.monotonic())

    def run(self):
        while not self.over:
            self.send(self.sent % PARTITIONS)
            self.sent += 1
            time.sleep(EVERY_S)

    def has_written(self, since):
        return all(times and times[-1] > since for times in self.times)

    def close(self):
        self.over = True
        self.thread.join()
        self.end()

    def gap(self, begin):
        """The longest time without an acknowledgement that ended after @begin."""
        return max(b - a for times in self.times for a, b in zip(times, times[1:]) if b > begin)


class Kafka(Writer):
    settings = {}

    def __init__(self, cluster, topic):
        import confluent_kafka
        super().__init__(topic)
        self.producer = confluent_kafka.Producer({"bootstrap.servers": cluster.kafka_bootstrap(), "log_level": 0,
                                                  **self.settings})
        self.producer.list_topics(topic, 10)
        self.thread.start()

    def send(self, partition):
        self.producer.produce(self.topic, b"x" * 100, partition=partition,
                              on_delivery=lambda error, message: self.told(error, message.partition()))
        self.producer.poll(0)

    def end(self):
        self.producer.flush(10)


class Program(Writer):
    """A client in a process of its own, which prints the partition of each acknowledgement."""
    process = None
    verb = "steady"

    def __init__(self, cluster, topic):
        super().__init__(topic)
        print(self.verb, cluster.kafka_bootstrap(), topic, file=self.process.stdin, flush=True)
        self.thread.start()

    def run(self):
        while (line := self.process.stdout.readline().strip()) not in ("{}", ""):
            self.told(*((None, int(line)) if line.isdigit() else (line, 0)))

    def close(self):
        print(file=self.process.stdin, flush=True)
        self.thread.join()


class Java(Program):
    @classmethod
    def prepare(cls, stack, cluster):
        cls.process = versus.start_client(stack)


class JavaAdmin(Java):
    verb = "offsets"


class Franz(Program):
    warm_up_s = 6  # it does not refresh its metadata within 5 s of the last time (MetadataMinAge)

    @classmethod
    def prepare(cls, stack, cluster):
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="cairn-bench-"))
        shutil.copy(os.path.join(HERE, "franz", "steady.go"), directory)
        for step in "mod init steady", "get " + FRANZ_GO, "build -mod=mod steady.go":
            subprocess.run(["go", *step.split()], cwd=directory, check=True)
        cls.process = versus.start(stack, [os.path.join(directory, "steady")], stdin=subprocess.PIPE,
                                   stdout=subprocess.PIPE, text=True)


class FranzTransactions(Franz):
    verb = "transactions"


class Reader(Writer):
    """A librdkafka consumer of what others write."""

    def __init__(self, cluster, topic):
        import confluent_kafka
        super().__init__(topic)
        self.consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.kafka_bootstrap(), "log_level": 0,
                                                  "group.id": topic, "enable.auto.commit": False})
        self.consumer.assign([confluent_kafka.TopicPartition(self.topic, partition, confluent_kafka.OFFSET_END)
                              for partition in range(PARTITIONS)])
        self.thread.start()

    def run(self):
        while not self.over:
            if (message := self.consumer.poll(0.1)) is not None:
                self.told(message.error(), message.partition())

    def end(self):
        self.consumer.close()


class Debezium(Reader):
    """Debezium runs all the time, and has a topic of its own."""

    @classmethod
    def prepare(cls, stack, cluster):
        debezium.start(stack, cluster, PARTITIONS)

    def __init__(self, cluster, topic):
        super().__init__(cluster, debezium.TOPIC)


class Message(ctypes.Structure):
    _fields_ = [("topic", ctypes.c_char_p), ("partition", ctypes.c_int32), ("key", ctypes.c_char_p),
                ("key_size", ctypes.c_size_t), ("value", ctypes.c_char_p), ("value_size", ctypes.c_size_t),
                ("headers", ctypes.c_void_p), ("header_count", ctypes.c_size_t), ("timestamp_ms", ctypes.c_int64),
                ("tag", ctypes.c_void_p), ("headers_from", ctypes.c_void_p)]


class Delivery(ctypes.Structure):
    _fields_ = [("code", ctypes.c_int), ("text", ctypes.c_char_p), ("topic", ctypes.c_char_p), ("partition", ctypes.c_int32)]


class Native(Writer):
    library = None  # its path

    def __init__(self, cluster, topic):
        super().__init__(topic)
        self.lib = ctypes.CDLL(self.library)
        self.client = ctypes.c_void_p()
        self.producer = ctypes.c_void_p()
        self.callback = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.POINTER(Delivery))(
            lambda _, delivery: self.told(delivery.contents.code, delivery.contents.partition))
        self.check(self.lib.cairn_client_open(cluster.bootstrap().encode(), None, ctypes.byref(self.client), None))
        self.check(self.lib.cairn_producer_open(self.client, None, ctypes.byref(self.producer), None))
        self.lib.cairn_producer_on_delivery(self.producer, self.callback, None)
        self.thread.start()

    def check(self, code):
        if code != 0:
            sys.exit("death.py: libcairn: error %d" % code)

    def send(self, partition):
        message = Message(topic=self.topic.encode(), partition=partition, value=b"x" * 100, value_size=100)
        self.check(self.lib.cairn_producer_send(self.producer, ctypes.byref(message), None))

    def end(self):
        self.lib.cairn_producer_close(self.producer, 10000)
        self.lib.cairn_client_close(self.client)


def quantile(sorted_values, q):
    return sorted_values[min(len(sorted_values) - 1, int(q * len(sorted_values)))]


def measure(cluster, kinds, fault, number):
    """Returns the gap of each kind of client, in ms."""
    topic = "gap-%d" % number
    cluster.create_topic(topic, PARTITIONS)
    writers = [kind(cluster, topic) for kind in kinds]

    def settle(seconds):
        since = time.monotonic() + seconds
        for writer in writers:
            wait_until("%s gets acknowledgements" % type(writer).__name__,
                       lambda: writer.failed or writer.has_written(since), 90)
    try:
        settle(SETTLE_S)
        settle(max(writer.warm_up_s for writer in writers))
        leader, _ = cluster.leader(topic, number % PARTITIONS)
        begin = time.monotonic()
        leader.process.send_signal(FAULTS[fault])
        settle(DOWN_S)
        leader.kill()
    finally:
        for writer in writers:
            writer.close()
    for writer in writers:
        check(not writer.failed, "%s: %d records failed: %s" % (type(writer).__name__, len(writer.failed), writer.failed[:1]))
    leader.start()
    cluster.wait_formed()
    return [1000 * writer.gap(begin) for writer in writers]


def main():
    clients = {"libcairn": Native, "librdkafka": Kafka, "Java": Java, "Java-admin": JavaAdmin, "franz-go": Franz,
               "franz-go-txn": FranzTransactions, "Debezium": Debezium, "consumer": Reader}
    build = os.path.join(HERE, "..", "..", "build", "release")
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--fault", choices=list(FAULTS), default="kill")
    parser.add_argument("--kills", type=int, default=20)
    parser.add_argument("--partitions", type=int, default=0)
    parser.add_argument("--build", default=build)
    parser.add_argument("--cairnd")
    parser.add_argument("--reconnect", action="store_true", help="set kafka.failover.reconnect.producers=true, for producers")
    parser.add_argument("--java", action="store_true", help="also Kafka's Java client (needs Maven and a JDK)")
    parser.add_argument("--only", choices=list(clients), action="append", help="may be repeated")
    parser.add_argument("-X", action="append", default=[], metavar="NAME=VALUE", help="a setting of librdkafka")
    args = parser.parse_args()
    Kafka.settings = dict(setting.split("=", 1) for setting in args.X)
    Native.library = os.path.join(args.build, "client", "libcairn.so")
    installed = ["libcairn", "librdkafka"] if importlib.util.find_spec("confluent_kafka") else ["libcairn"]
    names = args.only or installed + ["Java"] * args.java
    with Cluster(args.cairnd or os.path.join(args.build, "node", "cairnd")) as cluster, contextlib.ExitStack() as stack:
        if args.reconnect:
            for node in cluster.nodes.values():
                node.config["kafka.failover.reconnect.producers"] = "true"
        cluster.start()
        cluster.wait_formed()
        for i in range(0, args.partitions, 250):
            cluster.create_topic("other-%d" % i, min(250, args.partitions - i))
        for name in names:
            clients[name].prepare(stack, cluster)
        rounds = [measure(cluster, [clients[name] for name in names], args.fault, i) for i in range(args.kills)]
        for name, gaps in zip(names, map(sorted, zip(*rounds))):
            print("%-10s gap after %s, ms: p50 %4.0f  p99 %4.0f  worst %4.0f   (%s)" %
                  (name, args.fault, quantile(gaps, 0.5), quantile(gaps, 0.99), gaps[-1], " ".join("%.0f" % g for g in gaps)))


if __name__ == "__main__":
    main()
