#!/usr/bin/env python3
"""libcairn's option partitioner puts each key where other clients put it.

librdkafka   its default and its other hashes; needs pip
java         its default; needs Maven and a JDK"""

import sys

import manual  # isort: skip (it extends sys.path)

import clients
from cluster import check, wait_until
from exactly_once import LIMIT_S, main
from queues import java, must

KEYS = [f"{'kü€'[: n % 4] * (n % 7)}{n}" for n in range(300)]  # of many lengths, and with bytes above 127
LINES = [key + ":1" for key in KEYS]
PARTITIONS = 7  # a power of two would hide a mistake in a hash's sign
PRODUCE = """
import sys
from confluent_kafka import Producer
producer = Producer({"bootstrap.servers": sys.argv[1], **dict(pair.split("=") for pair in sys.argv[3:])})
for line in sys.stdin.buffer:
    producer.produce(sys.argv[2], key=line.split(b":")[0], value="1")
producer.flush()
"""


def compare(cluster, topic, command, *options):
    """The program `command` writes the keys, and then libcairn does with each of the options."""
    must(cluster, f"topic create {topic} --partitions {PARTITIONS}")
    check(manual.run(command, LINES) == 0, f"cannot write to {topic}")
    for option in options:
        must(cluster, f"produce --topic {topic} --key-delimiter : {option}", "\n".join(LINES) + "\n")
    wait_until("all are stored", lambda: len(manual.read(cluster, topic)) >= len(KEYS) * (len(options) + 1), LIMIT_S)
    places = {(record["key"], record["partition"]) for record in manual.read(cluster, topic)}
    check(len(places) == len(KEYS), f"{topic}: {len(KEYS)} keys are in {len(places)} places")


def with_librdkafka(cluster, _folder):
    clients.Confluent2().prepare()
    program = [sys.executable, "-c", PRODUCE, cluster.kafka_bootstrap()]
    compare(cluster, "default", [*program, "default"], "-X partitioner=crc32", "-X partitioner=consistent_random")
    for name in "murmur2", "fnv1a":
        setting = f"partitioner={name}"
        compare(cluster, name, [*program, name, setting], f"-X {setting}", f"-X {setting}_random")


def with_java(cluster, folder):
    program = [*java(folder, manual.extract("java", folder)), "Receipts", cluster.kafka_bootstrap(), "produce"]
    compare(cluster, "bookings", program, "", "-X partitioner=murmur2")


if __name__ == "__main__":
    sys.exit(main(__doc__, {"librdkafka": with_librdkafka, "java": with_java}))
