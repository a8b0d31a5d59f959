"""What fails beside a worker, with the service of examples/worker_service.c against its ledger."""

import collections
import contextlib
import json
import os
import signal
import subprocess
import time
from pathlib import Path

from cairntest import Cairn, Cluster, check, say, wait_until
from locked import PASSWORD, Locked

LIMIT_S = 200
CONCURRENCY = 8
AT_RISK = 4 * CONCURRENCY  # the running jobs of 50 ms, and those that begin until a result is 100 ms late
PROBES = 6  # jobs that begin beyond the concurrency in the first two minutes without a right
CUSTOMERS = 50
GROUP = "group retries paying on --order key --from earliest"
CRASHED = 70  # the service's exit status
CRASHES = 7  # until a record is a dead letter
DEAD_MEMBERS = 16  # so many that the group would divide its partitions


class Service(contextlib.ExitStack):
    """Its copies append to one ledger. Payment n is of the customer n % CUSTOMERS."""

    def __init__(self, env, cluster, cairn, user=""):
        super().__init__()
        self.command = [Path(env.examples, "worker_service").resolve(), cluster.bootstrap(), user, PASSWORD]
        self.cairn = cairn
        self.ledger = Path(cluster.dir, "ledger")
        self.errors = Path(cluster.dir, "errors")
        self.sent = 0

    def start(self, *options):
        with self.ledger.open("a") as ledger, self.errors.open("a") as errors:
            command = [*self.command, "concurrency", str(CONCURRENCY), *options]
            copy = self.enter_context(subprocess.Popen(command, stdout=ledger, stderr=errors, cwd=self.ledger.parent))
        self.callback(copy.kill)
        return copy

    def send(self, count):
        lines = (f"{n % CUSTOMERS}:{n}" for n in range(self.sent, self.sent + count))
        self.cairn("produce payments --key-delimiter :", stdin="\n".join(lines))
        self.sent += count

    def charges(self):
        return self.ledger.read_text().split("\n")[:-1]

    def await_report(self, *parts):
        def is_reported():
            lines = self.errors.read_text().splitlines()
            return any(all(part in line for part in ("the job at topic payments", *parts)) for line in lines)

        wait_until(f"the service reports {parts}", is_reported, LIMIT_S, 0.1)

    def repeats(self):
        """Waits for all receipts, and checks each customer's order. Returns how many charges were repeated."""

        def has_all_receipts():
            receipts = {line for line in self.cairn("consume receipts").split() if line.isdigit()}
            return len(receipts) == self.sent

        wait_until("all payments have a receipt", has_all_receipts, LIMIT_S, 0.5)
        paid = [int(line) for line in self.charges() if line.isdigit()]
        last = {}
        for n in paid:
            previous = last.get(n % CUSTOMERS, n % CUSTOMERS - CUSTOMERS)
            check(n in (previous, previous + CUSTOMERS), f"payment {n} follows {previous}")
            last[n % CUSTOMERS] = n
        return len(paid) - self.sent


def lacks_the_right_to_write(cluster, service):
    service.send(30)
    service.start("max_hold_ms", "3000", "retry_overdue", "true")
    service.await_report("run: ", "it waits until", "send to receipts", "not authorized")
    missing = [line.split("  #")[0] for line in cluster.cairn("acl missing").splitlines()]
    check(missing == ["cairn acl allow shop --write topic:receipts"], f"acl missing prints {missing}")
    time.sleep(4)  # longer than max_hold_ms
    check(len(service.charges()) <= CONCURRENCY + PROBES, f"these were charged without receipts: {service.charges()}")
    cluster.cairn(missing[0].removeprefix("cairn "))
    check(service.repeats() == 0, f"the missing right has repeated charges: {service.charges()}")


def single_jobs_fail(cluster, service):
    cluster.cairn("produce payments --key-delimiter :", stdin="a:large\nb:hang\nc:forget")
    service.send(30)
    service.await_report("offset 30", "rejected", "send to receipts")
    wait_until("the large one is dead", lambda: "send to receipts" in cluster.cairn("dead list paying"), LIMIT_S)
    for offset in 31, 32:
        service.await_report(f"offset {offset}", "the handler has not ended it")
    wait_until(
        "both are retried", lambda: {"hang", "forget"} <= set(cluster.cairn("consume receipts").split()), LIMIT_S
    )
    calls = collections.Counter(service.charges())
    check(calls["large"] == 1 and calls["hang"] >= 2 and calls["forget"] >= 2, f"the calls were {calls}")
    service.repeats()


def worker_refusals(env):
    with Locked(env.build_dir) as cluster:
        cluster.begin()
        for line in (
            "user create alice --admin",
            "user create shop",
            "topic create payments --partitions 1",
            "topic create receipts --partitions 1 --once-by header:id --window 1d --config max.message.bytes=2000",
            GROUP,
            "config alter group.paying.share.record.lock.duration.ms=3000",
            "acl allow shop --read payments --read paying.retry --read group:paying",
            "config set authentication=required authorization=enforce --force",
        ):
            cluster.cairn(line)
        with Service(env, cluster, cluster.cairn, "shop") as service:
            lacks_the_right_to_write(cluster, service)
            single_jobs_fail(cluster, service)


def keep_busy(service):
    before = len(service.charges())
    service.send(1000)
    wait_until("the service works", lambda: len(service.charges()) > before + CUSTOMERS, LIMIT_S, 0.05)


def results_have_no_leader(cluster, service):
    node, _ = cluster.leader("receipts", 0)
    keep_busy(service)
    node.kill()
    before = len(service.charges())
    service.await_report("no job begins", "send to receipts")
    time.sleep(45)
    check(len(service.charges()) <= before + AT_RISK, "it goes on charging without receipts")
    node.start()
    repeats = service.repeats()
    check(repeats <= CONCURRENCY, f"{repeats} charges were repeated")
    return repeats


def cluster_is_away(cluster, service, before):
    keep_busy(service)
    for node in cluster.nodes.values():
        node.signal_kill()
    for node in cluster.nodes.values():
        node.kill()
    time.sleep(40)
    cluster.start()
    cluster.wait_formed()
    repeats = service.repeats()
    check(repeats - before <= CONCURRENCY, f"{repeats - before} charges were repeated")
    return repeats


def process_is_stopped(service, copy):
    service.cairn("config alter group.paying.share.record.lock.duration.ms=3000")
    keep_busy(service)
    hold = service.ledger.with_name("hold")  # so that no thread is stopped between a job's begin and its charge
    hold.touch()
    wait_until("all handlers are held", lambda: service.charges().count("held") == CONCURRENCY, LIMIT_S, 0.02)
    copy.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, copy.pid, os.WSTOPPED)
    hold.unlink()
    service.start()
    service.repeats()
    copy.send_signal(signal.SIGCONT)
    service.await_report("repeat")
    keep_busy(service)
    return service.repeats()


def worker_outages(env):
    with Cluster.started(env.build_dir, nodes=3) as cluster:
        cairn = Cairn(cluster)
        cluster.create_topic("payments", 1)
        cluster.create_topic("receipts", 1, replication=1)
        cairn.run(GROUP)
        with Service(env, cluster, cairn.run) as service:
            copy = service.start()
            repeats = results_have_no_leader(cluster, service)
            say(f"{repeats} repeats without a leader for the results")
            repeats = cluster_is_away(cluster, service, repeats)
            say(f"{repeats} repeats after an outage of the cluster")
            stopped = process_is_stopped(service, copy) - repeats
            check(stopped <= 2 * CONCURRENCY, f"the stopped process has repeated {stopped} charges")


def leave_dead_members(cairn, service):
    copies = [service.start() for _ in range(DEAD_MEMBERS)]
    wait_until("all have joined", lambda: count_members(cairn) == DEAD_MEMBERS, LIMIT_S, 0.2)
    for copy in copies:
        copy.kill()
        copy.wait()


def count_members(cairn):
    done = cairn.attempt("group describe paying --json")
    return len(json.loads(done.stdout or "{}").get("members", []))


def restart_until_dead_letter(cairn, service):
    """Returns when each copy that crashed was started, and when it was found dead."""
    lives = []

    def has_dead_letter():
        return "crashed" in cairn.run("dead list paying")

    while not has_dead_letter():
        check(len(lives) <= CRASHES, f"there is no dead letter after {len(lives)} crashes")
        started = time.monotonic()
        copy = service.start()
        wait_until("a crash or a dead letter", lambda c=copy: c.poll() is not None or has_dead_letter(), LIMIT_S, 0.3)
        if copy.poll() is not None:
            check(copy.returncode == CRASHED, f"the service has ended with {copy.returncode}")
            lives.append((started, time.monotonic()))
    return lives


def worker_crashes(env):
    with Cluster.started(env.build_dir, nodes=1) as cluster:
        cairn = Cairn(cluster)
        cluster.create_topic("payments", 6, replication=1)
        cluster.create_topic("receipts", 1, replication=1)
        cairn.run(GROUP + " --first-delay 100ms")
        cairn.run("config alter group.paying.share.session.timeout.ms=1800000")  # the dead members outlast the test
        with Service(env, cluster, cairn.run) as service:
            leave_dead_members(cairn, service)
            cairn.run("produce payments --key-delimiter :", stdin="0:crash")  # the customer's payments wait for it
            service.send(4 * CUSTOMERS)
            lives = restart_until_dead_letter(cairn, service)
            check(service.charges().count("crash") == len(lives) == CRASHES, f"it has crashed {len(lives)} times")
            for (started, _), (_, ended) in zip(lives, lives[4:], strict=False):
                check(ended - started > 10, f"five crashes took only {ended - started:.1f} s")
            service.start()
            repeats = service.repeats()
            check(repeats <= CRASHES * AT_RISK, f"{repeats} charges were repeated")
            check(len(cairn.json("dead list paying")["letters"]) == 1, "other payments have become dead letters")
            check(count_members(cairn) > DEAD_MEMBERS, "the dead members have left, so the test shows less")


TESTS = {"worker_refusals": worker_refusals, "worker_crashes": worker_crashes, "worker_outages": worker_outages}
