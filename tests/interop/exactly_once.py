#!/usr/bin/env python3
"""Tests other people's programs that promise "exactly once", against three real nodes. Needs Maven, a JDK and Go.

  streams   Kafka Streams with exactly_once_v2 counts words
  connect   Kafka Connect reads a file as an exactly-once source
  franz-go  the test of transactions that comes with this client

While the first two work, each node is killed once, and so is the program while it has much to do.
Their state is compacted all the time."""
import argparse
import collections
import itertools
import json
import os
import subprocess
import sys
import tempfile
import urllib.request

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, os.path.join(HERE, "../integration")]

import libraries  # noqa: E402
from cluster import Cluster, TestFailure, check, free_ports, say, wait_until  # noqa: E402

PROGRAMS = os.path.join(HERE, "programs", "exactly_once")
FRANZ_GO = "github.com/twmb/franz-go@v1.22.6"
LIMIT_S = 300
PIECE = 50  # records


class Java:
    """A program that runs until the end of a `with`."""

    def __init__(self, *arguments, stdout=None):
        self.stdout = stdout
        jars = libraries.jars(os.path.join(PROGRAMS, "pom.xml"))
        self.command = ["java", "-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
                        "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", jars + "/*", *arguments]

    def start(self):
        self.process = subprocess.Popen(self.command, stdout=self.stdout)
        return self

    def kill(self, *_):
        self.process.kill()
        self.process.wait()

    __enter__, __exit__ = start, kill


def cairn(cluster, *command, text=""):
    program = os.path.join(os.path.dirname(cluster.cairnd), "..", "client", "cairn")
    return subprocess.run([program, *command, "-b", cluster.bootstrap()], input=text, errors="replace", capture_output=True)


def under_faults(cluster, program, feed, topic, result, state):
    """@feed(numbers) gives the program more input. For each number, @result(number) must be in @topic once.
    The program keeps at most ten keys in the compacted topic whose name ends with @state."""
    numbers = itertools.count()

    def read(*options):
        check(program.process.poll() is None, "the program has ended")
        return cairn(cluster, "consume", "--topic", topic, *options).stdout.split()

    def goes_on(least):
        feed(list(itertools.islice(numbers, PIECE)))
        return len(read()) > least

    def work():
        least = len(read()) + 2 * PIECE
        wait_until("more is committed", lambda: goes_on(least), LIMIT_S, 1)
        feed(list(itertools.islice(numbers, 100 * PIECE)))

    def is_in_transaction():
        feed(list(itertools.islice(numbers, PIECE)))
        return "Ongoing" in cairn(cluster, "txn", "list").stdout

    def is_compacted():
        done = cairn(cluster, "consume", "--topic", table)
        return done.returncode == 0 and 0 < done.stdout.count("\n") <= 20  # a binary value may hold a newline
    work()
    names = cairn(cluster, "topic", "list").stdout.split()
    table = next(name for name in names if name.endswith(state))
    for name in {table, *(name for name in names if name.startswith("connect-"))}:
        cairn(cluster, "topic", "alter", name, "-c", "segment.ms=200", "-c", "max.compaction.lag.ms=500").check_returncode()
    for node in cluster.nodes.values():
        work()
        node.kill()
        work()
        node.start()
        cluster.wait_formed(3)
        wait_until(table + " is compacted", is_compacted, LIMIT_S, 1)
    wait_until("a transaction is open", is_in_transaction, LIMIT_S)
    program.kill()
    program.start()
    work()
    last = next(numbers)
    feed([last])
    expected = collections.Counter(map(result, range(last + 1)))

    def is_complete():
        feed(list(itertools.islice(numbers, PIECE)))  # Connect's file source keeps its last lines until more follow
        return not expected - collections.Counter(read())
    wait_until("all results are there", is_complete, LIMIT_S, 1)
    extra = collections.Counter(read()) - collections.Counter(map(result, range(next(numbers))))
    check(not extra, "these are wrong, or there twice: %s" % list(extra)[:10])
    say("%d results, each once" % len(expected))


def streams(cluster, folder):
    def feed(numbers):
        cairn(cluster, "produce", "--topic", "words", text="".join("w%d\n" % (n % 10) for n in numbers)).check_returncode()
    cluster.create_topic("words", 3)
    cluster.create_topic("counts", 3)
    with Java(os.path.join(PROGRAMS, "Count.java"), cluster.kafka_bootstrap(), folder) as program:
        under_faults(cluster, program, feed, "counts", lambda n: "w%d=%d" % (n % 10, n // 10 + 1), "-changelog")


def connect(cluster, folder):
    lines, settings = os.path.join(folder, "lines"), os.path.join(folder, "worker.properties")
    address = "http://127.0.0.1:%d" % free_ports(1)[0]
    converter = "org.apache.kafka.connect.storage.StringConverter"
    worker = {"bootstrap.servers": cluster.kafka_bootstrap(), "group.id": "connect", "listeners": address,
              "exactly.once.source.support": "enabled", "key.converter": converter, "value.converter": converter,
              "plugin.discovery": "service_load", "scheduled.rebalance.max.delay.ms": 0,
              **{name + ".storage.topic": "connect-" + name for name in ("config", "offset", "status")}}
    source = {"connector.class": "FileStreamSource", "file": lines, "topic": "lines", "exactly.once.support": "required",
              "batch.size": "100"}

    def feed(numbers):
        with open(lines, "a") as f:
            f.writelines("%d\n" % n for n in numbers)
    with open(settings, "w") as f:
        f.writelines("%s=%s\n" % item for item in worker.items())
    cluster.create_topic("lines", 3)
    request = urllib.request.Request(address + "/connectors/lines/config", json.dumps(source).encode(),
                                     {"Content-Type": "application/json"}, method="PUT")
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with Java("org.apache.kafka.connect.cli.ConnectDistributed", settings) as program:
        wait_until("the connector is created", lambda: direct.open(request, timeout=LIMIT_S).read(), LIMIT_S, 1)
        under_faults(cluster, program, feed, "lines", str, "connect-offset")


def franz_go_source(folder):
    return json.loads(subprocess.check_output(["go", "mod", "download", "-json", FRANZ_GO], cwd=folder))["Dir"]


def franz_go(cluster, folder, tests="TestTxn", source=None):
    environment = {"KGO_TEST_RECORDS": "20000", "KGO_LOG_LEVEL": "none", **os.environ, "KGO_SEEDS": cluster.kafka_bootstrap()}
    done = subprocess.run(["go", "test", "-vet=off", "-count=1", "-v", "-run", tests, "./pkg/kgo"],
                          cwd=source or franz_go_source(folder), env=environment)
    check(done.returncode == 0, "its tests have failed")


TESTS = {"streams": streams, "connect": connect, "franz-go": franz_go}


def main(description, tests):
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", default="build/release")
    parser.add_argument("--only", action="append", choices=tests)
    args = parser.parse_args()
    status = 0
    for name in args.only or tests:
        try:
            with Cluster(os.path.join(os.path.abspath(args.build_dir), "node", "cairnd")) as cluster, \
                    tempfile.TemporaryDirectory() as folder:
                cluster.start()
                cluster.wait_formed(3)
                tests[name](cluster, folder)
            say("ok " + name)
        except TestFailure as e:
            say("FAILED %s: %s" % (name, e))
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main(__doc__, TESTS))
