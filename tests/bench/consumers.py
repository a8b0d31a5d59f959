#!/usr/bin/env python3
"""Measures the CPU use of a node whose consumers are mostly idle: 50 of them read the same 1,000 partitions, which
together get 19 records a second.

    tests/bench/consumers.py                       Kafka consumers without and with fetch sessions, and libcairn
    tests/bench/consumers.py --old PATH/cairnd     in turns with another build, and the ratios

The Kafka consumers are built in, because real ones would need more CPU than the node. They send what the Java client
sends, and every one of them must receive every record.
"""

import argparse
import collections
import os
import random
import re
import selectors
import socket
import statistics
import struct
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, "..", "integration"))

import wire  # noqa: E402
from cluster import Cluster, check, wait_until  # noqa: E402
from meters import cpu_seconds  # noqa: E402

TOPIC = "idle"
WARM_UP_S = 2
MODES = ("sessionless", "sessions", "libcairn")

# Fetch version 12
PARTITION = struct.Struct(">iiqiqiB")
OFFSET_AT = 8
RESULT = struct.Struct(">ihqqqBi")
WITHOUT_RECORDS = re.compile(rb"(?:.{4}\0\0.{29}\x01\0)*", re.DOTALL)  # skips partitions much faster than a loop


def varint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


def read_varint(data, at):
    if data[at] < 128:
        return data[at], at + 1
    high, end = read_varint(data, at + 1)
    return data[at] & 127 | high << 7, end


class KafkaConsumer:
    def __init__(self, node, partitions, sessions):
        host, port = node.kafka_address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.partitions = bytearray(b"".join(PARTITION.pack(i, -1, 0, -1, -1, 1 << 20, 0) for i in range(partitions)))
        self.sessions = sessions
        self.session_id = self.epoch = self.records = 0
        self.received = b""
        self.fetch([])

    def fetch(self, changed):
        size = PARTITION.size
        named = b"".join(self.partitions[i * size : (i + 1) * size] for i in changed) if self.epoch else self.partitions
        topic = varint(len(TOPIC) + 1) + TOPIC.encode() + varint(len(named) // size + 1) + named + b"\0"
        header = struct.pack(">hhihB", 1, 12, 0, -1, 0)
        epoch = self.epoch if self.sessions else -1
        limits = struct.pack(">iiiibii", -1, 500, 1, 50 << 20, 0, self.session_id, epoch)
        frame = header + limits + (b"\2" + topic if named else b"\1") + b"\1\1\0"
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)

    def take_records(self, data, at, changed):
        """Returns where the topic's partitions end."""
        while True:
            at = WITHOUT_RECORDS.match(data, at).end()
            if len(data) - at < RESULT.size:
                return at
            partition, error, *_ = RESULT.unpack_from(data, at)
            check(error == 0, f"partition {partition} has error {error}")
            size, at = read_varint(data, at + RESULT.size)
            end = at + size - 1
            while at < end:  # each batch has one record
                offset, length = struct.unpack_from(">qi", data, at)
                struct.pack_into(">q", self.partitions, partition * PARTITION.size + OFFSET_AT, offset + 1)
                self.records += 1
                at += 12 + length
            changed.append(partition)
            at += 1

    def readable(self):
        more = self.socket.recv(1 << 20)
        check(more, "the node has closed a connection")
        data = self.received = self.received + more
        if len(data) < 4 or len(data) < 4 + struct.unpack_from(">i", data)[0]:
            return
        error, self.session_id, topics = struct.unpack_from(">hiB", data, 13)
        check(error == 0, f"a fetch has failed with error {error}")
        changed = []
        if topics > 1:
            self.take_records(data, read_varint(data, 21 + len(TOPIC))[1], changed)
        self.epoch = self.epoch + 1 if self.session_id else 0
        self.received = b""
        self.fetch(changed)

    def close(self):
        self.socket.close()


class LibcairnConsumer:
    def __init__(self, node, cairn):
        command = [cairn, "consume", "-t", TOPIC, "--follow", "--from", "earliest", "--bootstrap", node.address]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.socket = self.process.stdout
        self.records = 0

    def readable(self):
        lines = os.read(self.socket.fileno(), 1 << 16)
        check(lines, "cairn consume has ended")
        self.records += lines.count(b"\n")

    def close(self):
        self.process.kill()
        self.process.communicate()


class Load:
    def __init__(self, node, consumers, args):
        self.producer = wire.Kafka(node)
        self.consumers = consumers
        self.args = args
        self.produced = 0
        self.selector = selectors.DefaultSelector()
        for consumer in consumers:
            self.selector.register(consumer.socket, selectors.EVENT_READ, consumer)

    def serve(self, timeout_s):
        for key, _ in self.selector.select(timeout_s):
            key.data.readable()

    def all_received(self):
        self.serve(0.01)
        return all(consumer.records == self.produced for consumer in self.consumers)

    def run(self, seconds):
        """The next record waits until all consumers have the last one, so a slow node does the same work per record."""
        for _ in range(round(seconds * self.args.rate)):
            due = time.monotonic() + 1 / self.args.rate
            partition = random.randrange(self.args.partitions)
            values = {"name": TOPIC, "index": partition, "acks": -1, "timeout_ms": 60000, "records": wire.batch()}
            answer = self.producer.ask("produce", 9, **values)
            check(not answer.errors(), f"produce has failed with {answer.errors()}")
            self.produced += 1
            wait_until("every consumer has every record", self.all_received, 120, 0)
            while time.monotonic() < due:
                self.serve(due - time.monotonic())


def measure(cairnd, mode, args):
    """The node's CPU time, as a percentage of the time that the records take at the given rate."""
    with Cluster(cairnd, nodes=1, shards=args.shards) as cluster:
        cluster.start()
        cluster.wait_formed()
        cluster.create_topic(TOPIC, args.partitions, 1, limit_s=120)
        node = cluster.nodes[1]
        consumers = []
        try:
            for _ in range(args.consumers):
                if mode == "libcairn":
                    consumers.append(LibcairnConsumer(node, os.path.join(args.build, "client", "cairn")))
                else:
                    consumers.append(KafkaConsumer(node, args.partitions, mode == "sessions"))
            load = Load(node, consumers, args)
            load.run(WARM_UP_S)
            profile = ["perf", "record", "-q", "-o", f"perf-{mode}.data", "-p", str(node.process.pid)]
            perf = subprocess.Popen(profile) if args.perf else None
            before = cpu_seconds([node.process.pid])
            load.run(args.seconds)
            used = cpu_seconds([node.process.pid]) - before
            if perf:
                perf.terminate()
                perf.wait()
            return 100 * used / args.seconds
        finally:
            for consumer in consumers:
                consumer.close()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=os.path.abspath, default=os.path.join(HERE, "..", "..", "build", "release"))
    parser.add_argument("--old", type=os.path.abspath, metavar="CAIRND")
    parser.add_argument("--modes", nargs="+", choices=MODES, default=MODES)
    parser.add_argument("--consumers", type=int, default=50)
    parser.add_argument("--partitions", type=int, default=1000)
    parser.add_argument("--rate", type=float, default=19, help="records a second")
    parser.add_argument("--shards", type=int, default=1)
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--perf", action="store_true", help="write the node's profile to perf-MODE.data")
    args = parser.parse_args()
    builds = {"old": args.old} if args.old else {}
    builds["new"] = os.path.join(args.build, "node", "cairnd")
    for mode in args.modes:
        percent = collections.defaultdict(list)
        for _ in range(args.rounds):
            for name, cairnd in builds.items():
                percent[name].append(measure(cairnd, mode, args))
        line = "; ".join(f"{name} " + " ".join(f"{p:.1f}" for p in runs) for name, runs in percent.items())
        if args.old:
            line += f"; new / old {statistics.median(percent['new']) / statistics.median(percent['old']):.3f}"
        print(f"{mode}, % of a core: {line}", flush=True)


if __name__ == "__main__":
    main()
