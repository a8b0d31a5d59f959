#!/usr/bin/env python3
"""Every subcommand of Kafka's command-line tools, in each of its modes, against three nodes with two disks each.

The cases are in kafka_tools_admin.py and kafka_tools_clients.py. A failed command does not end the run: all are listed.
"""

import argparse
import json
import os
import shlex
import subprocess
import sys
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))

import kafka_tools_admin  # noqa: E402
import kafka_tools_clients  # noqa: E402
from cairntest import Cairn, Cluster, Deadline, check, say  # noqa: E402
from reassign import fetch  # noqa: E402

VERSION = "4.4.0"
PATIENCE_S = 120
SCENARIOS = {scenario.__name__: scenario for scenario in kafka_tools_admin.SCENARIOS + kafka_tools_clients.SCENARIOS}
CLASSES = {
    "acls": "AclCommand",
    "broker-api-versions": "BrokerApiVersionsCommand",
    "client-metrics": "ClientMetricsCommand",
    "cluster": "ClusterTool",
    "configs": "ConfigCommand",
    "console-consumer": "consumer.ConsoleConsumer",
    "console-producer": "ConsoleProducer",
    "console-share-consumer": "consumer.ConsoleShareConsumer",
    "consumer-groups": "consumer.group.ConsumerGroupCommand",
    "consumer-perf-test": "ConsumerPerformance",
    "delegation-tokens": "DelegationTokenCommand",
    "delete-records": "DeleteRecordsCommand",
    "e2e-latency": "EndToEndLatency",
    "features": "FeatureCommand",
    "get-offsets": "GetOffsetShell",
    "groups": "GroupsCommand",
    "leader-election": "LeaderElectionCommand",
    "log-dirs": "LogDirsCommand",
    "metadata-quorum": "MetadataQuorumCommand",
    "producer-perf-test": "ProducerPerformance",
    "reassign-partitions": "reassign.ReassignPartitionsCommand",
    "replica-verification": "ReplicaVerificationTool",
    "share-consumer-perf-test": "ShareConsumerPerformance",
    "share-groups": "consumer.group.ShareGroupCommand",
    "streams-application-reset": "StreamsResetter",
    "streams-groups": "streams.StreamsGroupCommand",
    "topics": "TopicCommand",
    "transactions": "TransactionsCommand",
    "verifiable-consumer": "VerifiableConsumer",
    "verifiable-producer": "VerifiableProducer",
    "verifiable-share-consumer": "VerifiableShareConsumer",
}


class Tools:
    """A line is a script's name without "kafka-" and ".sh", and its arguments. @ stands for the bootstrap option."""

    def __init__(self, cluster, jars, verbose):
        self.cluster = cluster
        self.cairn = Cairn(cluster)
        self.java = ["java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", jars + "/*"]
        self.verbose = verbose
        self.failures = []
        self.count = 0
        self.runner = self.spawn(
            [HERE / "programs/tools/ToolRunner.java"], stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )

    def spawn(self, words, **pipes):
        process = subprocess.Popen([*self.java, *words], cwd=self.cluster.dir, text=True, **pipes)
        self.cluster.checkers.append(process)
        return process

    def parse(self, line):
        name, *args = shlex.split(line.replace(" @", " --bootstrap-server " + self.cluster.kafka_bootstrap()))
        return CLASSES[name], args

    def file(self, name, content):
        Path(self.cluster.dir, name).write_text(content if isinstance(content, str) else json.dumps(content))
        return name

    def start(self, line):
        """For tools that keep running. Returns the process, and a function that reads what it has printed."""
        tool, args = self.parse(line)
        self.count += 1
        path = Path(self.cluster.dir, f"output-{self.count}")
        with path.open("w") as output:
            process = self.spawn(["org.apache.kafka.tools." + tool, *args], stdout=output, stderr=output)
        return process, path.read_text

    def attempt(self, line, stdin):
        tool, args = self.parse(line)
        print(json.dumps({"tool": tool, "args": args, "input": stdin}), file=self.runner.stdin, flush=True)
        response = self.runner.stdout.readline()
        check(response, f"{line} has ended the JVM")
        result = json.loads(response)
        return result["status"], result["output"]

    def run(self, line, *says, status=0, lacks=None, stdin="", wait=False):
        """Returns the output. Runs of white space in it match one space in `says`. Many tools exit with 0 after an
        error, so an exception in the output is a failure unless `says` names one. With `wait`, the command is repeated
        until it passes."""
        deadline = Deadline(PATIENCE_S * wait)
        self.count += 1
        while True:
            got, output = self.attempt(line, stdin)
            text = " ".join(output.split())
            passed = got == status and all(part in text for part in says) and (lacks is None or lacks not in text)
            passed = passed and (status != 0 or "Exception" not in text or "Exception" in "".join(says))
            if passed or deadline.passed():
                break
            time.sleep(0.5)
        if not passed:
            self.failures.append(line)
            say(f"FAILED {line}: expected status {status} and {says}, got {got}:\n{output[:1500]}")
        elif self.verbose:
            say(f"{line}\n{output[:1500]}")
        return output


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build-dir", default="build/release", type=os.path.abspath)
    parser.add_argument("--jars", help=f"a folder with kafka-tools {VERSION}; by default, Maven fetches it")
    parser.add_argument("--verbose", action="store_true", help="print every command's output")
    parser.add_argument("names", nargs="*", help=", ".join(SCENARIOS))
    args = parser.parse_args()
    config = {"group.initial.rebalance.delay.ms": 0}
    with Cluster(os.path.join(args.build_dir, "node", "cairnd"), shards=2, config=config) as cluster:
        for node in cluster.nodes.values():
            disks = [f"{node.data_dir}-disk{i}" for i in (1, 2)]
            for disk in disks:
                os.mkdir(disk)
            node.config = {"log.dirs": ",".join(disks), "node.rack": f"rack{node.id}"}
        cluster.start()
        cluster.wait_formed(limit_s=PATIENCE_S)
        tools = Tools(cluster, args.jars or fetch(VERSION), args.verbose)
        for name in args.names or SCENARIOS:
            SCENARIOS[name](tools)
            say(f"{name}: {tools.count} commands so far")
        check(not tools.failures, "these commands failed:\n" + "\n".join(tools.failures))


if __name__ == "__main__":
    main()
