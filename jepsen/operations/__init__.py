"""The workload "operations": real Kafka clients keep running while an operator works on the cluster.

A run has rounds. In each, the operator performs a few operations, with or without faults. A quiet period follows, which
ends as soon as the checkers are satisfied. The run ends with the first round in which they are not.
"""

import argparse
import itertools
import json
import os
import random
import time

from checkers import operations as checkers
from cluster import Cluster
from history import Recorder
from schedule import Schedule
from waiting import wait_until

from . import actions, disks, observe
from .admin import Admin, CommandFailed
from .clients import ClientFailed, Clients
from .mirrors import Pair
from .topics import random_topic

OPERATIONS = actions.OPERATIONS | disks.OPERATIONS
TOPICS = ("orders", "payments", "events")
CONFIG = {"http.listen": f"0.0.0.0:{observe.HTTP}", "retention.check.interval.ms": "1000"}
UNSUITABLE_FAULTS = ("member", "flip")  # the operator changes the members; a corrupt and a lost disk are one too many


def say(text: str) -> None:
    print(time.strftime("%H:%M:%S ") + text, flush=True)


def needs_kafka_tools(rounds: list[list[str]]) -> bool:
    """Without fixed @rounds, every operation may occur."""
    return not rounds or any(name in disks.OPERATIONS for names in rounds for name in names)


def random_rounds(rng: random.Random):
    """Every operation occurs once before any occurs twice."""
    names = itertools.chain.from_iterable(rng.sample(sorted(OPERATIONS), len(OPERATIONS)) for _ in itertools.count())
    while True:
        yield list(itertools.islice(names, rng.randint(1, 3)))


class Run:
    def __init__(self, args: argparse.Namespace, cluster: Cluster, clients: Clients, seed: int) -> None:
        self.args, self.cluster, self.clients, self.seed = args, cluster, clients, seed
        self.admin = Admin(cluster, clients, random.Random(seed))
        self.problems: list[str] = []

    def set_up(self) -> None:
        admin = self.admin
        shares = [client.name for client in self.clients.consumers if client.role == "share"]
        configs = [f"group.{name}.share.auto.offset.reset=earliest" for name in shares]
        admin.run("config", "set", f"bucket.url={admin.bucket}", "backup.pause.max.ms=5000", *configs)
        for name in TOPICS:
            admin.run("schema", "register", f"{name}-value", "--file", "/dev/stdin", input='"string"')
            admin.create(random_topic(admin.rng, name, admin.rng.randint(1, 3), True if name == TOPICS[0] else None))
        for client in self.clients.consumers:
            client.start(admin.subscription(client, admin.topics))
        for monitor in self.clients.monitors:
            monitor.start([])
        self.clients.start_producers(list(TOPICS), lambda name: "once" in admin.topics[name].features)

    def operate(self, number: int, names: list[str]) -> None:
        rng = random.Random(f"{self.seed}/{number}")
        groups = [client.name for client in self.clients.consumers]
        faults = Schedule(self.cluster, self.args.faults, self.args.targets, rng, lambda: rng.choice(TOPICS), groups)
        faults.start()
        try:
            for name in names:
                say(name)
                self.admin.record("operation", name, "invoke")
                OPERATIONS[name](self.admin)
                self.admin.record("operation", name, "ok")
        finally:
            self.problems += [f"{name} does not serve again after the last fault" for name in faults.finish()]

    def until_satisfied(self, checker, look, limit_s: float, interval_s: float = 1) -> bool:
        """Calls @look, which records something, until @checker finds nothing or the time is over."""

        def is_satisfied() -> bool:
            self.clients.check_alive()
            look()
            return not any(checker(checkers.History(self.cluster.recorder.ops)))

        return bool(wait_until("the checker finds nothing", is_satisfied, limit_s, interval_s, errors=(), fail=None))

    def quiet_period(self, limit_s: float, final: bool = False) -> bool:
        admin = self.admin
        admin.record("quiet", limit_s)

        def look_at_assignments() -> None:
            admin.record("assigned", observe.assignments(admin))

        def look_at_logs() -> None:
            admin.record("snapshot", observe.snapshot(admin), final=final)

        def settle_timers() -> None:
            while admin.timers:
                admin.timers.pop().settle()

        return all(
            [
                final or self.until_satisfied(checkers.no_progress, look_at_assignments, limit_s),
                self.until_satisfied(checkers.offsets_topic, lambda: observe.compare_offsets(admin), limit_s, 0),
                self.until_satisfied(checkers.undelivered, look_at_logs, limit_s, 3),
                self.until_satisfied(checkers.tight_loop, lambda: None, 0),
                self.until_satisfied(checkers.mirror_differs, lambda: None, 0),
                self.until_satisfied(checkers.misdelivered, settle_timers, 0),
            ]
        )

    def finish(self) -> None:
        """Restarted consumers learn of all partitions and copies, and continue from their committed offsets."""
        admin = self.admin
        admin.pair.settle()
        say("the producers stop, and the groups read everything")
        self.clients.stop_producers()
        with admin.stopped(self.clients.consumers):
            for client in self.clients.consumers:
                client.topics = admin.subscription(client, {**admin.topics, **admin.copies})
        self.quiet_period(2 * self.args.progress_seconds, final=True)
        say("running the fixes of the findings")
        observe.repair(admin, 2 * self.args.progress_seconds)

    def perform(self) -> None:
        self.set_up()
        if not self.quiet_period(checkers.STARTUP_S):
            return
        end = time.monotonic() + self.args.seconds
        for number, names in enumerate(self.args.operations or random_rounds(random.Random(self.seed + 1))):
            self.operate(number, names)
            if not self.quiet_period(self.args.progress_seconds):
                return
            if not self.args.operations and time.monotonic() > end:
                break
        self.finish()


def run(args: argparse.Namespace, folder, seed: int, programs: dict[str, list[str]]) -> bool:
    """Returns True if nothing is wrong."""
    recorder = Recorder(os.path.join(folder.path, "history.edn"))
    cluster = Cluster(folder, args.build_dir, recorder, args.nodes, args.no_sync, args.mutant, args.io_threads, 2)
    second = Cluster(folder, args.build_dir, recorder, mutant=args.mutant, beside=cluster)  # the first mirror starts it
    cluster.config.update(CONFIG)
    second.config.update(CONFIG)
    cluster.network.bring_clients_near()
    kafka_tools = programs.pop(disks.TOOLS, [])
    clients = Clients(cluster, programs, seed)
    refusals = observe.Refusals(cluster)
    work = Run(args, cluster, clients, seed)
    work.admin.pair = Pair(work.admin, second)
    work.admin.kafka_tools = kafka_tools
    work.admin.mount_store()
    try:
        cluster.start(checkers.STARTUP_S)
        refusals.start()
        try:
            work.perform()
        except (CommandFailed, ClientFailed) as error:
            work.problems.append(str(error))
        refusals.over.set()
        refusals.join()
        for node in cluster.nodes + second.nodes:
            node.check_alive()
    finally:
        clients.close()
        second.close()
        work.admin.unmount_store()
        cluster.close()
    history = checkers.History(list(recorder.ops))
    verdict, numbers = checkers.check(history), checkers.numbers(history)
    unexpected = cluster.unexpected + second.unexpected
    problems = work.problems + [f"{text} ({count} times)" for text, count in unexpected.items()]
    if args.faults and numbers["operations"] and not numbers["faults"]:
        problems.append("no fault has struck: give it more --seconds")
    for name, value in numbers.items():
        print(f"  {name}: {value}")
    for name, bad in verdict.items():
        for anomaly in bad[:10]:
            print(f"{name:14} {anomaly['text']} (operations {anomaly['ops']})")
    for text in problems:
        print("PROBLEM: " + text)
    anomalies = {name: len(bad) for name, bad in verdict.items() if bad}
    with open(os.path.join(folder.path, "verdict.json"), "w") as f:
        json.dump({"seed": seed, "anomalies": anomalies, "problems": problems, **numbers}, f, indent=1)
    return not problems and set(anomalies) <= set(args.allow.split(","))
