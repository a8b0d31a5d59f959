"""The C consumers of the manual, the headers and the examples, with default options, 200 ms of work for each record
(examples/slow_work.c) and a backlog that takes longer than max_poll_interval_ms."""

import contextlib
import os
import subprocess
from pathlib import Path

from cairntest import SCALE, Cairn, Cluster, check, say, wait_until

BACKLOG = 5000
LIMIT_S = 60


def add_backlog(cairn):
    cairn.run("produce orders", stdin="".join(f"{n}\n" for n in range(BACKLOG)))


@contextlib.contextmanager
def cluster_with_backlog(env):
    with Cluster.started(env.build_dir, nodes=1) as cluster:
        for topic in "orders", "payments", "copies", "capitals":
            cluster.create_topic(topic, 1, replication=1)
        cairn = Cairn(cluster)
        add_backlog(cairn)
        yield cairn, cluster.nodes[1].address


class SlowProgram:
    def __init__(self, env, cairn, line, group=None):
        self.cairn, self.group = cairn, group
        self.name, *args = line.split()
        self.ledger = Path(cairn.cluster.dir, f"{self.name}-{group}.ledger")
        self.ledger.touch()
        settings = {"CAIRN_EXAMPLE_NODE": cairn.cluster.nodes[1].address, "CAIRN_EXAMPLE_LEDGER": str(self.ledger)}
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.DEVNULL}
        self.process = subprocess.Popen([Path(env.examples, self.name), *args], env=os.environ | settings, **pipes)
        cairn.cluster.checkers.append(self.process)

    def processed(self):
        """The number of records so far, which must have come once each and in order."""
        offsets = [int(word) for word in self.ledger.read_text().split()]
        check(offsets[1:] == [offset + 1 for offset in offsets[:-1]], f"{self.name} processed {offsets}")
        return len(offsets)

    def committed(self):
        offsets = self.cairn.json(f"group lag {self.group}", status=None).get("offsets", [])
        return sum(o["committed"] or 0 for o in offsets if o["topic"] == "orders")

    def wait_for_work(self):
        wait_until(f"{self.name} works for longer than one poll may", lambda: self.processed() > 30, LIMIT_S, 0.2)

    def stop_after_commit(self):
        self.wait_for_work()
        wait_until(f"{self.name} commits", lambda: self.committed() > 10, LIMIT_S, 0.5)
        self.process.terminate()
        wait_until(f"{self.name} ends", lambda: self.process.poll() is not None, LIMIT_S)
        check(self.process.returncode == 0, f"{self.name} ended with status {self.process.returncode}")
        check(self.committed() <= self.processed() < BACKLOG, f"{self.name} skipped records, or did not stop early")
        say(f"{self.name}: stopped after {self.processed()} records")

    def wait_for_last_commit(self):
        wait_until(f"{self.name} has committed its work", lambda: self.committed() == self.processed(), LIMIT_S, 0.5)


def slow_consumers(env):
    with cluster_with_backlog(env) as (cairn, node):
        members = [
            SlowProgram(env, cairn, "manual_group", "billing"),
            SlowProgram(env, cairn, "header_group", "webhook-delivery"),
            SlowProgram(env, cairn, f"group_consumer {node} readers orders", "readers"),
            SlowProgram(env, cairn, f"forward {node} forward orders copies", "forward"),
            SlowProgram(env, cairn, f"exactly_once {node} one capitals orders capitals", "capitals"),
        ]
        lines = "header_consumer", f"consumer {node} orders 0 {BACKLOG}", f"event_loop {node} orders"
        others = [SlowProgram(env, cairn, line) for line in lines]
        wait_until("event_loop reads new records", lambda: others[-1].processed() or add_backlog(cairn), LIMIT_S, 1)
        for member in members:
            member.stop_after_commit()
            member.wait_for_last_commit()
        for member, topic in zip(members[-2:], ("copies", "capitals"), strict=True):
            wanted = "".join(f"{n}\n" for n in range(member.processed()))
            check(cairn.until(f"consume {topic}", says=wanted) == wanted, f"{topic} has too many records")
        for program in others:
            program.wait_for_work()


def slow_system_reader(env):
    with cluster_with_backlog(env) as (cairn, node):
        readers = [
            SlowProgram(env, cairn, f"system_reader {way} --bootstrap={node}", way) for way in ("batch", "transaction")
        ]
        for reader in readers:
            reader.stop_after_commit()
        readers[1].wait_for_last_commit()


def failed_is_done(env):
    with cluster_with_backlog(env) as (cairn, node):
        cairn.run("group retries failing on --from earliest")
        subprocess.run([Path(env.examples, "failed_is_done"), node], check=True, timeout=3 * LIMIT_S * SCALE)


TESTS = {"slow_consumers": slow_consumers, "slow_system_reader": slow_system_reader, "failed_is_done": failed_is_done}
