#!/usr/bin/python3
"""Confluent's Node.js client for the REST Proxy against three nodes: rest_proxy.py BUILD_DIR"""

import json
import os
import subprocess
import sys
from pathlib import Path

import confluent_kafka as kafka

sys.path.append(str(Path(__file__).resolve().parents[1] / "console"))

from scene import Scene, b64, same, say, wait_until

# isort: split
from libraries import CACHE, PREPARE_LIMIT_S

HOME = Path(CACHE) / "rest_proxy"
PROGRAM = Path(__file__).parent / "programs/rest_proxy/client.js"


def install():
    if not (HOME / "node_modules/kafka-rest").is_dir():
        command = [
            "npm",
            "install",
            "--prefix",
            HOME,
            "--no-audit",
            "--no-fund",
            "--ignore-scripts",
            "kafka-rest@0.0.5",
        ]
        subprocess.run(command, check=True, timeout=PREPARE_LIMIT_S)


def partitions_of_java(s, keys):
    """librdkafka's murmur2 is the partitioner of Java's client."""
    partitions = {}
    producer = kafka.Producer({"bootstrap.servers": s.nodes[1].kafka_address, "partitioner": "murmur2"})
    for key in keys:
        producer.produce(
            "plain", key=key, on_delivery=lambda _, r: partitions.update({r.key().decode(): r.partition()})
        )
    producer.flush(120)
    return [partitions[key] for key in keys]


def no_silent_reordering(s):
    """An open transaction holds the id of the second record, so the leader puts that one off and stores the third."""
    s.run("topic create held --partitions 1 --once-by header:id --window 1h")
    producer = kafka.Producer({"bootstrap.servers": s.nodes[1].kafka_address, "transactional.id": "holder"})
    producer.init_transactions(120)
    producer.begin_transaction()
    producer.produce("held", key='"k"', headers={"id": "2"})
    same("undelivered", producer.flush(120), 0)
    records = [{"key": "k", "value": i, "headers": [{"name": "id", "value": b64(b"%d" % i)}]} for i in (1, 2, 3)]
    headers = {"Content-Type": "application/vnd.kafka.json.v2+json"}
    offsets = s.api("/topics/held", "POST", {"records": records}, headers=headers)["offsets"]
    same("results", [o["error_code"] for o in offsets], [None, 2, None])
    same("the reason", "a later one with the same key" in offsets[1]["error"], True)
    producer.abort_transaction(120)
    same("stored", [r["value"] for r in s.read("held")], ["1", "3"])


def main():
    install()
    with Scene(sys.argv[1]) as s:
        s.begin()
        s.run("topic create plain --partitions 7")
        s.run("topic create users --partitions 1")
        wait_until(
            "node 2 knows all", lambda: len(s.api("/topics", node=2) + s.api("/brokers", node=2)["brokers"]) == 5
        )
        environment = os.environ | {"NODE_PATH": str(HOME / "node_modules")}
        command = ["node", PROGRAM, f"http://127.0.0.1:{s.port(2)}"]
        got = json.loads(subprocess.check_output(command, env=environment, timeout=300))
        same("the cluster", (got["topics"], got["brokers"], got["partitions"]), (["plain", "users"], [1, 2, 3], 7))
        stored = {(r["partition"], r["offset"]): r["value"] for r in s.read("plain")}
        values = [stored[o["partition"], o["offset"]] for o in got["keyed"] + got["chosen"]]
        same("values", values, [f"value{i}" for i in range(20)] + ["chosen"])
        wanted = [*partitions_of_java(s, [f"key{i}" for i in range(20)]), 2]
        same("partitions", [o["partition"] for o in got["keyed"] + got["chosen"]], wanted)
        same("schema ids", got["ids"], [s.api("/subjects/users-value/versions/1")["id"]] * 2)
        same("Avro", [json.loads(r["value"])["name"] for r in s.read("users", "--schema")], ["Ann", "Bob"])
        same("errors", (got["missing"], got["consumer"]), ([404, 40401], [501, 501]))
        no_silent_reordering(s)
    say("ok")


if __name__ == "__main__":
    main()
