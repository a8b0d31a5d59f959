#!/usr/bin/env python3
"""Kafka's own kafka-reassign-partitions against real nodes."""
import argparse
import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "integration"))

from balance import places, states, wait_state  # noqa: E402
import libraries  # noqa: E402
from clients import HERE  # noqa: E402
from cluster import Cluster, check, say  # noqa: E402
from operating import Operator  # noqa: E402


def fetch(version):
    return libraries.jars(os.path.join(HERE, "programs/tools/pom.xml"), version)


def scenario(cluster, operator, jars):
    path = os.path.join(cluster.dir, "reassign.json")
    with open(path, "w") as f:
        json.dump({"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [2]}]}, f)

    def tool(words, says):
        done = subprocess.run(["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", jars + "/*",
                               "org.apache.kafka.tools.reassign.ReassignPartitionsCommand", "--bootstrap-server",
                               cluster.kafka_bootstrap(), "--reassignment-json-file", path, *words.split()],
                              capture_output=True, text=True, timeout=300)
        check(done.returncode == 0 and says in done.stdout, "%s: %s%s" % (words, done.stdout, done.stderr))
        say(words)

    def throttles():
        return {c["value"] for c in operator.json("config get node.") if c["source"] == "cluster"}

    operator.run("partition move t/0 --to 1 --wait")
    operator.run("config set copy.unthrottled.bytes=1024")
    operator.run("bench produce --topic t --records 4000")
    tool("--execute --throttle 1000", "Successfully started")
    check(throttles() == {"1000"}, "the throttle is set")
    wait_state(operator, "t/0", "copying")
    tool("--verify", "still in progress")
    tool("--cancel", "Successfully cancelled")
    operator.run("rebalance status --wait")
    check(places(operator, "t") == [[1]] and not throttles(), "the partition is back, and the throttle is gone")
    tool("--execute --throttle 10000000", "Successfully started")
    operator.run("rebalance status --wait")
    tool("--verify", "is completed")
    check(places(operator, "t") == [[2]] and not states(operator) and not throttles(), "it has arrived, without a throttle")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build-dir", default="build/release", type=os.path.abspath)
    parser.add_argument("--version", default="4.4.0", help="of Kafka")
    args = parser.parse_args()
    jars = fetch(args.version)
    with Cluster(os.path.join(args.build_dir, "node", "cairnd")) as cluster:
        cluster.start()
        cluster.wait_formed(3)
        cluster.create_topic("t", 1, 1)
        scenario(cluster, Operator(args, cluster), jars)
    say("ok")


if __name__ == "__main__":
    main()
