"""The workloads "worker", "grow" and "heal": a service charges payments and writes receipts, while faults strike.

"grow" adds partitions meanwhile, and "heal" also loses a node for good.
"""

import argparse
import itertools
import json
import random
import threading
from pathlib import Path

import measure
from checkers import payments as checkers
from cluster import Cluster
from history import Recorder
from schedule import Schedule
from waiting import wait_until

from . import healing
from .command import LIMIT_S, Command
from .growth import Growth
from .service import CUSTOMERS, GROUP, PROGRAM, RESULTS, TOPIC, Customers, Service

__all__ = ["PROGRAM", "UNSUITABLE_FAULTS", "WORKLOADS", "run"]

WORKLOADS = ("worker", "grow", "heal")
# It changes the members and fills the disks by itself. A corrupt and a lost disk are one too many.
UNSUITABLE_FAULTS = {"heal": ("member", "full", "flip")}
SET_UP = (
    f"topic create {TOPIC} --partitions 2 --replication 3",
    f"topic create {RESULTS} --partitions 2 --replication 3 --once-by header:id --window 1d",
    f"group retries {GROUP} on --order key --from earliest",
    f"config alter group.{GROUP}.share.record.lock.duration.ms=10000",
)


class Threads:
    """Functions that run until an event is set. Their exceptions become problems of the run."""

    def __init__(self, problems: list[str], *functions) -> None:
        self.problems, self.over = problems, threading.Event()
        self.threads = [threading.Thread(target=self.call, args=(function,), daemon=True) for function in functions]
        for thread in self.threads:
            thread.start()

    def call(self, function) -> None:
        try:
            function(self.over)
        except Exception as error:
            self.problems.append(f"{function.__qualname__} has failed: {error!r}")

    def finish(self) -> None:
        self.over.set()
        for thread in self.threads:
            thread.join()


class Run:
    def __init__(self, args: argparse.Namespace, cluster: Cluster, seed: int) -> None:
        self.args, self.cluster, self.seed = args, cluster, seed
        self.cairn = Command(cluster)
        self.service = Service(cluster, args.build_dir, random.Random(seed + 1), "kill" in args.faults)
        self.growth = Growth(self.cairn, self.service) if args.workload != "worker" else None
        self.healing = healing.Healing(cluster, self.cairn, random.Random(seed)) if args.workload == "heal" else None
        self.problems: list[str] = []

    def receipts(self) -> list[int]:
        lines = self.cairn.until(f"consume {RESULTS}", limit_s=LIMIT_S).split()
        return [int(line.partition(":")[2]) for line in lines]

    def has_caught_up(self) -> bool:
        receipts = set(self.receipts())
        self.service.read_ledger()
        history = checkers.History(list(self.cluster.recorder.ops))
        return history.acked.keys() | history.charged.keys() <= receipts

    def strike(self) -> None:
        """The payments go on until the growth and the healing are complete."""
        args, numbers = self.args, itertools.count(1)
        customers = [
            Customers(self.cluster, args.build_dir, kind, i * CUSTOMERS, numbers) for i, kind in enumerate(args.client)
        ]
        paying = Threads(self.problems, *(each.run for each in customers))
        operating = Threads(self.problems, *(each.run for each in (self.growth, self.healing) if each))
        disturbing = Threads(self.problems, self.service.disturb)
        schedule = Schedule(self.cluster, args.faults, args.targets, random.Random(self.seed), lambda: TOPIC, [GROUP])
        schedule.start()
        schedule.over.wait(args.seconds)
        self.problems += [f"{name} does not serve again after the last fault" for name in schedule.finish()]
        for threads in disturbing, operating, paying:
            threads.finish()

    def perform(self) -> None:
        for line in SET_UP:
            self.cairn.until(line)
        if self.healing:
            self.healing.fill()
        serving = Threads(self.problems, self.service.keep_running, self.service.follow_ledger)
        self.strike()
        wait_until("all payments have receipts", self.has_caught_up, LIMIT_S, 1, errors=(), fail=None)
        serving.finish()
        self.service.end_all()
        self.cairn.record("receipts", self.receipts())
        if self.healing:
            self.healing.read_old_data()
        if self.growth and not self.growth.has_held_records:
            self.problems.append("no record was held in a new partition: give it more --seconds")
        for node in self.cluster.nodes:
            node.check_alive()


def count(history: checkers.History) -> dict:
    events = history.events
    numbers = {
        "operations": len(history.payments),
        "records acknowledged": len(history.acked),
        "faults": len(measure.faults(history.ops)),
        "deaths of workers": len(events["death"]),
        "repeated charges": len(events["charge"]) - len(history.charged),
    }
    if events["partitions"]:
        numbers["partitions at the end"] = events["partitions"][-1].value
    if events["left"]:
        numbers["fullest log in the first plan, in percent"] = events["filled"][0].value
        numbers["most live data in a log, in percent"] = max(op.value for op in events["fill"])
        numbers["replicas that had to wait for a new node"] = events["left"][-1].value
    return numbers


def run(args: argparse.Namespace, folder, seed: int) -> bool:
    """Returns True if nothing is wrong."""
    recorder = Recorder(Path(folder.path, "history.edn"))
    nodes, config = (healing.NODES, healing.CONFIG) if args.workload == "heal" else (args.nodes, {})
    cluster = Cluster(folder, args.build_dir, recorder, nodes, args.no_sync, args.mutant, args.io_threads)
    cluster.config.update(config)
    work = Run(args, cluster, seed)
    try:
        cluster.start()
        if args.workload != "heal":
            work.cairn.log_in()
        work.perform()
        work.problems += cluster.packing_problems(args.seconds) if args.workload != "heal" else []
    finally:
        cluster.close()
    history = checkers.History(list(recorder.ops))
    verdict, numbers = checkers.check(history), count(history)
    problems = work.problems + [f"{text} ({times} times)" for text, times in cluster.unexpected.items()]
    served = {op.process for op in history.acked.values()}
    problems += [f"no payment of {kind} was acknowledged" for kind in args.client if kind not in served]
    if args.faults and not any(history.events[name] for name in args.faults):
        problems.append("no fault has struck: give it more --seconds")
    for name, value in numbers.items():
        print(f"  {name}: {value}")
    anomalies = {name: len(bad) for name, bad in verdict.items() if bad}
    for name, times in anomalies.items():
        print(f"{name:18} {times}, for example: {verdict[name][0]['text']} (operations {verdict[name][0]['ops']})")
    for text in problems:
        print("PROBLEM: " + text)
    document = {"seed": seed, "anomalies": anomalies, "problems": problems, **numbers}
    Path(folder.path, "verdict.json").write_text(json.dumps(document, indent=1))
    return not problems and set(anomalies) <= set(args.allow.split(","))
