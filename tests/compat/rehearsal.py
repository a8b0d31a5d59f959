#!/usr/bin/env python3
"""Follows the release notes on a cluster as a team runs it: rehearsal.py BUILD [--old BUILD]

Four nodes of 0.8.0 require logins and TLS between them, and are 70 % full. They have a backup, a standby, a compacted
topic, a worker on the old libcairn, and Java and librdkafka clients. No client is restarted while the cluster is
upgraded, downgraded, upgraded again, finalized and packed. Then everything is compared with what was acknowledged.
"""

import collections
import concurrent.futures
import contextlib
import json
import os
import shlex
import subprocess
import sys
import threading
import types
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / folder) for folder in ("tests", "jepsen")]

from cairntest import Cairn, Cluster, check, say, wait_until
from full_upgrade import CONFIG, Payments, packs, shard
from history import Recorder
from operations.clients import AVRO_PREFIX, Clients, install
from release import builds_to_upgrade

PASSWORD = "correct-horse"
LIMIT_S = 300
ACCOUNTS = 500
LOG_BYTES = 160 << 20
SET_UP = (
    "topic create payments --partitions 4",
    "topic create receipts --partitions 2 --once-by header:id --window 1d",
    "topic create balances --partitions 2 --config cleanup.policy=compact --config segment.ms=5000",
    "group retries paying on --order key --from earliest",
    "config alter group.java-share.share.auto.offset.reset=earliest",
    "config alter group.librdkafka-share.share.auto.offset.reset=earliest",
)


class Site:
    """A cluster, and its operator's command."""

    def __init__(self, cluster, build):
        self.cluster = cluster
        cluster.start()
        cluster.wait_formed(limit_s=120)
        self.cairn = Cairn(cluster, build.cairn)

    def profile(self, user):
        path = Path(self.cluster.dir, user + ".profile")
        path.touch(0o600)
        path.write_text(f"user = {user}\npassword = {PASSWORD}\n")
        return str(path)

    def secure(self):
        """Nobody has set authorization, and the service has no ACLs."""
        self.cairn.run("cluster cert --dir certs")
        for node in self.cluster.nodes.values():
            Path(self.cluster.dir, f"certs/node-{node.id}").copy(Path(node.data_dir, "tls"), preserve_metadata=True)
        self.cairn.until("config alter peers.tls=preferred")
        self.cairn.until("config alter peers.tls=required")
        for user in "operator --admin", "mirror --admin", "service":
            self.cairn.until(f"user create {user}", stdin=PASSWORD)
        self.cairn.until("config alter authentication=required --force")
        self.cairn.environment["CAIRN_PROFILE"] = self.profile("operator")

    def restart(self, node, build):
        node.cluster.cairnd = build.cairnd
        node.run(0, "--check-config")
        for _ in self.cairn.rolling_restart(node):
            check(node.term(60) == 0, f"node {node.id} did not stop in order")
            node.start()
        self.cluster.check_running()

    def records(self, topic, *options):
        lines = self.cairn.until(["consume", topic, "--json", *options]).splitlines()
        return sorted((r["partition"], r["offset"], r["key"], r["value"]) for r in map(json.loads, lines))

    def fill_percents(self):
        """Of the files on the disks."""
        logs = [Path(node.data_dir).rglob("*.log") for node in self.cluster.nodes.values()]
        return [100 * sum(map(size_of, files)) // LOG_BYTES for files in logs]


class Balances:
    """Updates a compacted topic with the old command. Each round gives every account the number of the round."""

    def __init__(self, site, old):
        self.cairn = Cairn(site.cluster, old.cairn)
        self.cairn.environment["CAIRN_PROFILE"] = site.profile("service")
        self.rounds = 0
        self.writing = threading.Lock()

    def run(self, over):
        while not over.wait(0.2):
            with self.writing:
                self.cairn.bootstrap = self.cairn.cluster.bootstrap()
                lines = "".join(f"{account}|{self.rounds + 1:0100}\n" for account in range(ACCOUNTS))
                self.cairn.run("produce balances --key-delimiter |", stdin=lines)
                self.rounds += 1

    def verify(self, site):
        records = site.records("balances")
        newest = {int(key): int(value) for _, _, key, value in records}
        check(newest == dict.fromkeys(range(ACCOUNTS), self.rounds), "an account lacks its last balance")
        check(len(records) < ACCOUNTS * self.rounds / 2, "the balances were not compacted")


class Ledger:
    """What the Kafka clients have sent and received."""

    def __init__(self, cluster):
        os.environ.update(CAIRN_JEPSEN_USER="service", CAIRN_JEPSEN_PASSWORD=PASSWORD)
        self.recorder = Recorder(Path(cluster.dir, "history.edn"))
        place = types.SimpleNamespace(
            recorder=self.recorder,
            folder=types.SimpleNamespace(path=cluster.dir),
            bootstrap=lambda _: cluster.kafka_bootstrap(),
        )
        self.clients = Clients(place, install(["librdkafka", "java"], cluster.dir + "/programs"), 1)
        cluster.checkers += self.clients.processes.values()
        for consumer in self.clients.consumers:
            consumer.start(["payments"])
        self.clients.start_producers(["payments"], lambda _: False)

    def ops(self, f, outcome="ok"):
        return [op for op in list(self.recorder.ops) if op.f == f and op.type == outcome]

    def await_progress(self):
        begin = self.recorder.now()
        names = {client.name for client in self.clients.producers + self.clients.consumers}

        def idle():
            return names - {op.process for op in self.ops("send") + self.ops("poll") if op.time > begin}

        await_none("every client goes on", idle)

    def verify(self, site):
        check(not self.ops("send", "info"), f"sends have failed: {self.ops('error', 'info')[-3:]}")
        acked = {op.value: tuple(op.more["at"][1:]) for op in self.ops("send")}
        stored = [(number(value), (partition, offset)) for partition, offset, _, value in site.records("payments")]
        check(sorted(stored) == sorted(acked.items()), "the topic differs from what was acknowledged")

        def missing():
            polled = collections.defaultdict(set)
            for op in self.ops("poll"):
                polled[op.process].add(op.value)
            return {c.name: len(lost) for c in self.clients.consumers if (lost := acked.keys() - polled[c.name])}

        def has_receipts():
            return sorted(number(record[3]) for record in site.records("receipts")) == sorted(acked)

        await_none("every group has every payment", missing)
        wait_until("every payment has exactly one receipt", has_receipts, LIMIT_S, 1)
        say(f"{len(acked)} payments agree with the ledger")


def await_none(what, exceptions):
    wait_until(what, lambda: not exceptions(), LIMIT_S, 0.5, fail=None)
    check(not exceptions(), f"expected that {what}, but not these: {exceptions()}")


def size_of(path):
    with contextlib.suppress(FileNotFoundError):  # The cleaner has freed it.
        return path.stat().st_size
    return 0


def number(value):
    return int(value.removeprefix(AVRO_PREFIX))


def fill(site):
    archive = Payments(site.cairn, "archive")
    while max(100 * log["log_bytes"] / log["log_bytes_max"] for log in map(shard, site.cluster.running())) < 70:
        check(not archive.write(), "the archive is refused")
    return archive


def start_worker(cluster, old):
    program = Path(cluster.dir, "worker")
    source = old.source / "tests/integration/examples/worker_service.c"
    library = [old.library, f"-Wl,-rpath,{old.library.parent}"]
    subprocess.run(["cc", "-o", program, source, "-I", old.headers, *library], check=True)
    command = [program, cluster.bootstrap(), "service", PASSWORD]
    cluster.checkers.append(subprocess.Popen(command, cwd=cluster.dir, stdout=subprocess.DEVNULL))


def start_mirror(standby, primary):
    login = f'org.apache.kafka.common.security.scram.ScramLoginModule required username="mirror" password="{PASSWORD}";'
    settings = Path(standby.cluster.dir, "primary.properties")
    settings.touch(0o600)
    settings.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config={login}\n")
    standby.cairn.until(f"mirror create east --from {primary.cluster.kafka_bootstrap()} --source-config {settings}")


def roll(sites, build, ledger, before_last):
    for site in sites:
        *others, last = site.cluster.nodes.values()
        for node in others:
            site.restart(node, build)
        with before_last:
            site.restart(last, build)
    ledger.await_progress()


def finalize(primary, standby, ledger):
    changes = {change["code"]: change for change in primary.cairn.json("cluster upgrade")["changes"]}
    check(changes["acls_enforced"]["users"] == ["service"], f"the list is wrong: {changes}")
    primary.cairn.run("cluster upgrade --finalize", 1, "has never set authorization")
    for consumer in ledger.clients.consumers:  # Nodes know only what they have seen since their start.
        primary.cairn.until("acl missing", says=f"--read group:{consumer.name}")
    for line in primary.cairn.run("acl missing").splitlines():
        if line.startswith("cairn acl allow"):
            say(line)
            primary.cairn.run(shlex.split(line, comments=True)[1:])
    primary.cairn.until("config alter authorization=enforce")
    for site in standby, primary:
        site.cairn.run("cluster upgrade --finalize")
    ledger.await_progress()


def verify_copies(primary, standby, old_point_ms):
    for topic in "payments", "receipts", "archive":
        records = primary.records(topic)
        wait_until(f"the standby has {topic}", lambda t=topic, r=records: standby.records(t) == r, LIMIT_S, 1)
    primary.cairn.until("backup now")
    primary.cairn.run("topic delete archive --yes")
    primary.cairn.run("topic purge archive --yes")
    restore = f"restore --from file://{primary.cluster.dir}/backup --timeout {LIMIT_S}s"
    for topic, time in ("archive", f"--time {old_point_ms}"), ("payments", ""):
        primary.cairn.until(f"{restore} --topic {topic} --as restored-{topic} {time}")
        primary.cairn.run("restore finish")
        check(primary.records("restored-" + topic) == standby.records(topic), f"the backup of {topic} differs")


def rehearse(primary, standby, old, new):
    for line in SET_UP:
        primary.cairn.until(line)
    archive = fill(primary)
    primary.secure()
    primary.cairn.until(f"config alter bucket.url=file://{primary.cluster.dir}/backup backup.pause.max.ms=5000")
    start_mirror(standby, primary)
    start_worker(primary.cluster, old)
    ledger, balances, over = Ledger(primary.cluster), Balances(primary, old), threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as load:
        load.callback(over.set)
        updates = pool.submit(balances.run, over)
        ledger.await_progress()
        primary.cairn.until("backup now", limit_s=LIMIT_S)
        old_point_ms = primary.cairn.json("backup describe")["newest_complete"]["time_ms"]

        primary.cairn.program = standby.cairn.program = new.cairn
        for name, build in ("upgrade", new), ("downgrade", old), ("second upgrade", new):
            say(f"{name}, at {primary.fill_percents()} %")
            roll([standby, primary], build, ledger, balances.writing if build is old else contextlib.nullcontext())
        check(not packs(primary.cluster), "there are packs before the upgrade is finalized")
        finalize(primary, standby, ledger)
        wait_until("the logs are packed", lambda: max(primary.fill_percents()) < 50, 2 * LIMIT_S, 2)
        say(f"packed to {primary.fill_percents()} %")
        ledger.await_progress()
    updates.result()
    ledger.clients.stop_producers()
    ledger.verify(primary)
    balances.verify(primary)
    archive.verify()
    verify_copies(primary, standby, old_point_ms)
    primary.cairn.until("cluster check --errors-only")


def main():
    old, new = builds_to_upgrade(__doc__)
    with Cluster(old.cairnd, nodes=4, config=CONFIG) as primary, Cluster(old.cairnd) as standby:
        rehearse(Site(primary, old), Site(standby, old), old, new)


if __name__ == "__main__":
    main()
