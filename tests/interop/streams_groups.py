#!/usr/bin/env python3
"""Kafka Streams 4.4 with group.protocol=streams, on three nodes and on Kafka. Needs Maven and a JDK.

The application (programs/streams/Shop.java) begins with the classic protocol and switches. Its instances are
killed, and on Cairn each node too. Its results must be the same on both. Then kafka-streams-groups runs in each mode.
"""

import argparse
import collections
import contextlib
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent / name) for name in (".", "integration", "bench", "differential")]

import libraries  # noqa: E402
import servers  # noqa: E402
import versus  # noqa: E402
from cairntest import Cluster, check, say, wait_until  # noqa: E402
from kafka_tools import VERSION, Tools  # noqa: E402
from reassign import fetch  # noqa: E402

PROGRAM = HERE / "programs/streams"
LIMIT_S = 300
ORDERS = 330  # in each step; a window has 100, so steps end inside of windows
STEPS = 7


def compile_program(folder):
    jars = libraries.jars(PROGRAM / "pom.xml", VERSION)
    subprocess.run(["javac", "-cp", f"{jars}/*", "-d", folder, PROGRAM / "Shop.java"], check=True)
    return f"{jars}/*:{folder}"


def expected(orders):
    """Each count of each window, once."""
    paid = collections.Counter(f"c{n % 5}@{n // 100}" for n in range(orders) if n % 4 != 0)
    return collections.Counter(f"{window}={n + 1}" for window, total in paid.items() for n in range(total))


class Shop(contextlib.ExitStack):
    def __init__(self, class_path, *options):
        super().__init__()
        self.folder = self.enter_context(tempfile.TemporaryDirectory())
        logs = "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"
        self.java = ["java", *servers.JVM, logs, f"-Djava.io.tmpdir={self.folder}", "-cp", class_path, "Shop"]
        self.options = [str((int(time.time()) - 600) // 10 * 10000), *options]
        self.processes, self.orders, self.results = {}, 0, collections.Counter()
        self.spawn("driver", "driver")

    def spawn(self, name, role, *options):
        command = [*self.java, role, *self.options, *options]
        self.processes[name] = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.callback(self.kill, name)

    def start(self, name, protocol="streams"):
        place = f"application.server={name}:1", f"state.dir={self.folder}/{name}"
        session = ["session.timeout.ms=10000"] * (protocol == "classic")
        self.spawn(name, "instance", f"group.protocol={protocol}", *place, *session)

    def kill(self, name):
        self.processes[name].kill()
        self.processes[name].wait()

    def stop(self, name):
        self.processes[name].stdin.close()
        self.processes[name].wait(LIMIT_S)

    def ask(self, name, line):
        print(line, file=self.processes[name].stdin, flush=True)
        answer = self.processes[name].stdout.readline()
        check(answer not in ("", "ended\n"), f"{name} has ended")
        return answer.strip()

    def await_group(self, state):
        wait_until(f"the group is {state}", lambda: self.ask("driver", "groups") == f"[{state}]", LIMIT_S, 1)

    def step(self, fault=lambda: None):
        """The fault strikes while the instances have work."""

        def is_complete():
            self.results.update(self.ask("driver", "read").split())
            wrong = self.results - expected(self.orders)
            check(not wrong, f"these results are wrong, or there twice: {list(wrong)[:10]}")
            return self.results == expected(self.orders)

        self.orders += ORDERS
        answer = self.ask("driver", f"write {self.orders - ORDERS} {self.orders}")
        check(answer == "written", answer)
        fault()
        wait_until("all results are there", is_complete, LIMIT_S)
        say(f"{self.orders} orders are counted")

    def await_queries(self):
        """Both instances know which one runs a customer's task, and the standby has the same count."""

        def agree(customer):
            total = sum(n % 5 == customer and n % 4 != 0 for n in range(self.orders))
            answers = {self.ask(name, f"c{customer}") for name in "ab"}
            return answers in ({f"a [b] {total}"}, {f"b [a] {total}"})

        wait_until("queries find all counts", lambda: all(map(agree, range(5))), LIMIT_S, 1)


def run(shop, node_faults):
    shop.start("a", "classic")
    shop.step()
    shop.stop("a")
    shop.await_group("Classic Empty")
    shop.start("a")
    shop.start("b")
    shop.step()
    shop.await_group("Streams Stable")
    shop.await_queries()
    for fault in node_faults:
        with fault as strike:
            shop.step(strike)
    for name in "ba":
        shop.step(lambda name=name: shop.kill(name))
        shop.start(name)
        shop.await_queries()
    return shop.results


@contextlib.contextmanager
def outage(cluster, node):
    yield node.kill
    node.start()
    cluster.wait_formed(limit_s=LIMIT_S)


def administer(t, shop):
    tool = "streams-groups @ --timeout 60000"
    group = tool + " --group shop"
    t.run(tool + " --list", "shop", wait=True)
    t.run(tool + " --list --state Stable", "shop Stable", wait=True)
    t.run("groups @ --list", "shop Streams streams")
    t.run(group + " --describe --state --verbose", "Stable", wait=True)
    t.run(group + " --describe --members --verbose", "ACTIVE: ", "STANDBY: ", "TARGET-ACTIVE: ", wait=True)
    t.run(group + " --describe --topology", "No topology description is stored", status=1)  # as without a plugin
    t.run(group + " --describe", "shop orders 0", "shop payments 1")
    t.run(tool + " --all-groups --describe --offsets --verbose", "LOG-END-OFFSET", "shop-paid-repartition")
    t.run(group + " --reset-offsets --all-input-topics --to-earliest --execute", "inactive")
    t.run(group + " --delete-offsets --input-topic orders", "GroupSubscribedToTopicException")
    t.run(group + " --delete", "GroupNotEmptyException")
    t.cairn.run("group describe shop", says="orders")
    shop.stop("a")
    shop.stop("b")
    shop.await_group("Streams Empty")
    reset = group + " --reset-offsets --input-topic orders:0"
    for mode, offset in (
        ("--to-offset 7", 7),
        ("--shift-by -2", 5),
        ("--to-current", 5),
        ("--to-earliest", 0),
        ("--to-datetime 2020-01-01T00:00:00.000", 0),
        ("--by-duration P1D", 0),
    ):
        t.run(f"{reset} {mode} --execute", f"shop orders 0 {offset}")
    t.run(reset + " --to-latest --dry-run", "shop orders 0", lacks="shop orders 0 0")
    plan = t.file("plan.csv", t.run(reset + " --to-offset 3 --dry-run --export", "orders,0,3").strip())
    t.run(f"{group} --reset-offsets --from-file {plan} --execute", "shop orders 0 3")
    t.run(reset + " --to-current --dry-run", "shop orders 0 3")
    t.run(reset + " --to-earliest --execute --delete-internal-topic shop-paid-repartition", "shop orders 0 0")
    t.run("topics @ --list", "shop-paid-changelog", lacks="shop-paid-repartition", wait=True)
    t.run("topics @ --create --topic shop-paid-repartition", "Created")  # or the tool fails to delete it again
    t.run(group + " --delete-offsets --input-topic orders", "Successful")
    t.run(group + " --delete-offsets --all-input-topics", "payments")
    t.run(group + " --delete --delete-all-internal-topics", "successful")
    t.run("topics @ --list", "orders", lacks="shop-", wait=True)
    t.run(tool + " --list", lacks="shop")
    check(not t.failures, "these commands failed:\n" + "\n".join(t.failures))


def on_cairn(class_path, args):
    with Cluster.started(args.build_dir) as cluster:
        with Shop(class_path, "bootstrap.servers=" + cluster.kafka_bootstrap()) as shop:
            results = run(shop, [outage(cluster, node) for node in cluster.nodes.values()])
            administer(Tools(cluster, fetch(VERSION), args.verbose), shop)
    return results


def on_kafka(class_path, args):
    module = "org.apache.kafka.common.security.plain.PlainLoginModule"
    login = f'sasl.jaas.config={module} required username="{servers.ADMIN}" password="{servers.PASSWORD}";'
    with servers.kafka(versus.class_path()) as address:
        options = "bootstrap.servers=" + address, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", login
        with Shop(class_path, *options) as shop:
            return run(shop, [contextlib.nullcontext(lambda: None)] * 3)


def main():
    servers_by_name = {"cairn": on_cairn, "kafka": on_kafka}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build-dir", default="build/release", type=os.path.abspath)
    parser.add_argument("--only", choices=servers_by_name)
    parser.add_argument("--verbose", action="store_true", help="print the output of kafka-streams-groups")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        class_path = compile_program(folder)
        for name in [args.only] if args.only else servers_by_name:
            results = servers_by_name[name](class_path, args)
            check(results == expected(STEPS * ORDERS), f"{name} has other results")
            say(f"{name}: {len(results)} results, each once")


if __name__ == "__main__":
    main()
