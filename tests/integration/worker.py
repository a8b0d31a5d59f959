"""<cairn/worker.h> in real programs: its calls, and the service of client/examples/workers.c against its ledger."""

import collections
import contextlib
import os
import subprocess
import tempfile
from pathlib import Path

from cairntest import Cairn, Cluster, check, say, wait_until

LIMIT_S = 200
JOBS = 40  # as in examples/worker_calls.c
CUSTOMERS = 200
START = "share.auto.offset.reset=latest"
ISOLATION = "share.isolation.level=read_uncommitted"
DROPS = "retries.enable=false"
UNPREPARED = {
    "skips": [ISOLATION, DROPS],
    "uncommitted": [START, DROPS],
    "drops": [START, ISOLATION],
    "chosen": [START, ISOLATION, DROPS],
}


def prepare_group(cairn, group, flags=""):
    cairn.run(f"group retries {group} on --order key --from earliest {flags}")


def worker_calls(env):
    with Cluster.started(env.build_dir, nodes=1) as cluster:
        cairn = Cairn(cluster)
        for topic in "work", "receipts", "small --config max.message.bytes=2000":
            cairn.run(f"topic create {topic} --partitions 1")
        cairn.run("produce work --key-delimiter :", stdin="".join(f"{n}:{n}\n" for n in range(JOBS)))
        cairn.run("consume work --group plain -n 1")
        for group in "loop", "results", "cron", "bulk", "early", "missing", "paused", "helper", "outage":
            prepare_group(cairn, group, "--attempts 2 --first-delay 10ms")
        cairn.run("config alter group.dropping.share.auto.offset.reset=earliest")
        for group, settings in UNPREPARED.items():
            cairn.run("config alter " + " ".join(f"group.{group}.{setting}" for setting in settings))
        cairn.run("group retries successor on --from-group plain")
        program = Path(env.build_dir, "tests/integration/examples/worker_calls")
        subprocess.run([program, cluster.bootstrap()], check=True, timeout=LIMIT_S)
        receipts = sorted(map(int, cairn.run("consume receipts").split()))
        check(receipts == list(range(2, JOBS)), f"the receipts are {receipts}")
        cairn.until("dead list results --key 0", says="send to receipts")
        cairn.until("dead list results --key 1", says="send to small")
        cairn.until("dead list outage --key 0", says="the gateway answers 503")


class Service:
    """Copies of the example, which append to one ledger. Payment n is of the customer n % CUSTOMERS."""

    def __init__(self, env, cluster, ledger):
        self.command = [Path(env.examples, "workers"), cluster.bootstrap(), "charging", "payments"]
        self.cairn = Cairn(cluster)
        self.ledger = ledger
        self.copies = []
        self.sent = 0

    def start(self):
        self.copies.append(subprocess.Popen(self.command, stdout=self.ledger))

    def close(self):
        for copy in self.copies:
            copy.kill()
            copy.wait()

    def paid(self):
        return [int(line) for line in Path(self.ledger.name).read_text().split("\n")[:-1]]

    def keep_busy(self):
        """Leaves a backlog of some seconds, on which the service is working."""
        before = len(self.paid())
        numbers = range(self.sent, before + 2500)
        self.cairn.run("produce payments --key-delimiter :", stdin="".join(f"{n % CUSTOMERS}:{n}\n" for n in numbers))
        self.sent = numbers.stop
        wait_until("the service works", lambda: len(self.paid()) > before + CUSTOMERS, LIMIT_S, 0.1)

    def repeats(self):
        """Waits for all payments, and checks their order. Returns how many each customer has paid again."""
        wait_until("all are paid", lambda: len(set(self.paid())) == self.sent, LIMIT_S, 0.3)
        last, repeats = {}, collections.Counter()
        for n in self.paid():
            customer = n % CUSTOMERS
            previous = last.get(customer, customer - CUSTOMERS)
            check(n in (previous, previous + CUSTOMERS), f"payment {n} follows {previous}")
            repeats[customer] += n == previous
            last[customer] = n
        return +repeats


def change_everything(cluster, service):
    for node in cluster.nodes.values():
        for verb in "drain", "undrain":
            service.keep_busy()
            service.cairn.run(f"node {verb} {node.id} --wait")
    say("drained")
    for node in cluster.nodes.values():
        service.keep_busy()
        node.term()
        node.start()
        cluster.wait_formed()
    say("restarted")
    for old in list(service.copies):
        service.start()
        service.keep_busy()
        old.terminate()
        check(old.wait(LIMIT_S) == 0, f"the service has ended with {old.returncode}")
    say("deployed")
    cluster.add_node().start()
    cluster.wait_formed()
    service.keep_busy()
    service.cairn.run("rebalance apply --yes")
    say("rebalanced")


def worker_ledger(env):
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Cluster.started(env.build_dir, nodes=3))
        service = Service(env, cluster, stack.enter_context(tempfile.NamedTemporaryFile("a")))
        stack.callback(service.close)
        cluster.create_topic("payments")
        prepare_group(service.cairn, "charging")
        service.cairn.run("config alter group.charging.share.session.timeout.ms=6000")
        service.start()
        service.start()
        change_everything(cluster, service)
        repeats = service.repeats()
        check(not repeats, f"these customers have paid twice: {repeats}")
        say(f"{service.sent} payments, each once and in order")
        service.keep_busy()
        service.copies[-1].kill()
        repeats = service.repeats()
        # Only a customer's latest payment can be without a durable acknowledgement.
        check(set(repeats.values()) <= {1}, f"acknowledged payments were repeated: {repeats}")
        say(f"kill -9 has repeated {len(repeats)} payments")


def work_through_backlog(env, cluster, program, count):
    """Returns the program's exit status after SIGTERM."""
    out = Path(cluster.dir, program)
    environment = dict(os.environ, CAIRN_EXAMPLE_NODE=cluster.bootstrap())
    with out.open("w") as file, subprocess.Popen(Path(env.examples, program), stdout=file, env=environment) as process:
        try:
            wait_until(f"{program} has done {count} jobs", lambda: out.read_text().count("\n") >= count, LIMIT_S, 0.1)
        finally:
            process.terminate()
    jobs = out.read_text().split()
    check(len(jobs) == len(set(jobs)), f"{program} has repeated jobs")
    return process.returncode


def worker_documented(env):
    """The programs of the manual and of the headers, with examples/slow_jobs.c."""
    with Cluster.started(env.build_dir, nodes=1) as cluster:
        cairn = Cairn(cluster)
        for topic in "orders", "payments":
            cluster.create_topic(topic, 1, replication=1)
            cairn.run(
                f"produce {topic} --key-delimiter :", stdin="".join(f"{n % CUSTOMERS}:{n}\n" for n in range(2000))
            )
        for group in "paying", "charging", "printers":
            prepare_group(cairn, group)
        for program in "manual_worker", "header_worker":
            check(work_through_backlog(env, cluster, program, 500) == 0, f"{program} has not ended well")
        work_through_backlog(env, cluster, "header_queue", 25)


TESTS = {
    "worker_documented": worker_documented,
    "worker_calls": worker_calls,
    "worker_ledger": worker_ledger,
}
