"""A second cluster that mirrors the first one under faults of its own, until the first one is lost and the mirror is
promoted by force. This file collects what happened; checkers/failover.py judges it."""

import contextlib
import dataclasses
import itertools
import json
import os
import shutil
import subprocess
import threading
import time

import faults
from checkers.failover import Outcome, Sample
from cluster import CLIENT, KAFKA, Cluster
from history import Recorder
from network import CUT
from schedule import Schedule
from waiting import wait_until
from workload import GROUPS

from client import Client, ClientError, number_of

MIRROR = "source"
LIMIT_S = 120
SAMPLE_EVERY_S = 1
LAST_FAULT_S = (0.5, 8)  # how long the link between the clusters is bad before its final cut
RECORDS_LOST = 30
PAY_EVERY_S = 0.2
POLLS_MAX = 50
BAD_LINKS = (CUT, (300, 50000, 20000, 0, 0), (0, 0, 0, 0, 5000))


def retry(what, attempt):
    """Returns the first result of @attempt that is not None."""
    return wait_until(
        what, lambda: (result := attempt()) is not None and [result], LIMIT_S, 0.5, ClientError, RuntimeError
    )[0]


def cairn(cluster, *words):
    command = [cluster.cairn, "-b", cluster.bootstrap(CLIENT), *words]
    done = subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False)
    if done.returncode != 0:
        raise ClientError(done.stderr.strip())
    return done.stdout


def is_workload(topic):
    return "." not in topic  # the others belong to a Ledger


def link(cluster, nodes, rng):
    """The link between the clusters is cut, lossy or slow, in one direction or in both."""
    bad = rng.choice(BAD_LINKS)
    there = [(a, b) for a in cluster.numbers for b in cluster.beside.numbers]
    back = [(b, a) for a, b in there]
    cluster.set_links(dict.fromkeys(rng.choice((there, back, there + back)), bad))
    return "link between the clusters %s" % (bad,), lambda: cluster.set_links({})


class Ledger:
    """An exactly-once job: for each payment, it commits a debit, a credit and its group's offset in one transaction."""

    def __init__(self, name, source, build):
        self.name, self.source, self.build = name, source, build
        self.topics = [f"{name}.{part}" for part in ("payments", "debits", "credits")]
        self.ids = itertools.count(1)
        self.lost = threading.Event()
        self.thread = threading.Thread(target=self._run_until_lost, daemon=True)

    def create(self, *options):
        for topic in self.topics:
            words = ("topic", "create", topic, "--partitions", "1", "--if-missing", *options)
            retry("a topic is created", lambda words=words: cairn(self.source, *words))

    def _commit(self, client, records, offsets):
        client.begin()
        if any(outcome != "ok" for outcome, _ in client.send(records)):
            raise ClientError("a record was not written")
        if offsets:
            client.offsets(offsets)
        client.end("commit")

    def _post(self, client):
        """Makes a payment, and posts all up to that one."""
        payments, payment, polled = self.topics[0], next(self.ids), []
        self._commit(client, [(payments, 0, payment)], [])
        for _ in range(POLLS_MAX):
            polled += client.poll(200)[1]
            if polled and polled[-1][3] == payment:
                records = [(topic, 0, value) for *_, value in polled for topic in self.topics[1:]]
                return self._commit(client, records, [(payments, 0, polled[-1][2] + 1)])
        raise ClientError("the payment does not arrive")

    def run(self, cluster):
        """One client. It goes on until the source is lost, and afterwards stops when all payments are posted."""
        client = Client("kafka", cluster, self.build, self.name)
        try:
            client.transactional(self.name)
            client.assign([(self.topics[0], 0, *client.committed([(self.topics[0], 0)]))])
            self._post(client)
            while not self.lost.wait(PAY_EVERY_S):
                self._post(client)
            return True
        finally:
            client.crash()

    def _run_until_lost(self):
        while not self.lost.wait(PAY_EVERY_S):
            with contextlib.suppress(ClientError):
                self.run(self.source)

    def read(self, cluster):
        """The payments, the debits and the credits."""
        return [sorted(retry("a topic is read", lambda t=t: cairn(cluster, "consume", t)).split()) for t in self.topics]


class Remedies:
    """Three ledgers cross the failover: with once.by and a replay, with a restore from the source's bucket instead of
    the mirror, and with neither, which only shows what would have happened."""

    MIRROR_OPTIONS = ("--exclude", r"restored\..*", "--exclude-groups", "restored")

    def __init__(self, source, standby, build):
        self.source, self.standby = source, standby
        self.ledgers = self.once, self.restored, self.plain = [
            Ledger(name, source, build) for name in ("once", "restored", "plain")
        ]
        self.bucket = os.path.join(source.folder.path, "bucket")

    def start(self):
        shutil.rmtree(self.bucket, ignore_errors=True)
        backup = (f"bucket.url=file://{self.bucket}", "backup.interval.ms=1000", "backup.pause.max.ms=5000")
        retry("backups are on", lambda: cairn(self.source, "config", "alter", *backup))
        for ledger in self.ledgers:
            ledger.create(*(("--once-by", "key") if ledger is self.once else ()))
            ledger.thread.start()
        retry("a payment is posted", lambda: cairn(self.source, "consume", self.restored.topics[1]) or None)
        retry("a restore point has it", lambda: cairn(self.source, "backup", "now"))

    def stop(self):
        for ledger in self.ledgers:
            ledger.lost.set()

    def restore(self):
        """Call it before the source returns and takes newer points."""
        topics = [f"--topic={topic}" for topic in self.restored.topics]

        def reach(states, *command):
            if json.loads(cairn(self.standby, "restore", "describe", "--json"))["state"] in states:
                return True
            cairn(self.standby, "restore", *command)
            return None

        retry("the ledger is restored", lambda: reach(["ready"], "--from", f"file://{self.bucket}", *topics))
        retry("the restore is finished", lambda: reach(["none"], "finish"))

    def finish(self, problems):
        """Runs the jobs on the standby, and takes the way back. Returns the ledgers' totals."""
        for ledger in self.ledgers:
            ledger.thread.join()
            retry("the job runs on the standby", lambda job=ledger: job.run(self.standby))
        saved = os.path.join(self.source.folder.path, "not-copied.jsonl")
        export = ("mirror", "export", MIRROR, "--source", self.source.bootstrap(CLIENT))
        with open(saved, "w") as f:
            topics = [f"--topic={topic}" for topic in self.once.topics]
            f.write(retry("the records are exported", lambda: cairn(self.standby, *export, *topics)))
        for _ in range(2):
            retry("the records are replayed", lambda: cairn(self.standby, "mirror", "replay", saved))
        retry("the job posts the replayed payments", lambda: self.once.run(self.standby))
        numbers = []
        for ledger in self.ledgers:
            payments, debits, credits = ledger.read(self.standby)
            lost = set(ledger.read(self.source)[0]) - set(payments)
            summary = f"{len(payments)} payments, {len(debits)} debits, {len(credits)} credits; {len(lost)} lost"
            numbers.append((f"ledger {ledger.name}", summary))
            exact = payments == debits == credits == sorted(set(payments)) and len(payments) > 1
            if (ledger is not self.plain and not exact) or (ledger is self.once and lost):
                problems.append(f"the ledger {ledger.name} is wrong: {summary}")
        return numbers


class Standby:
    def __init__(self, source, load, args, rng):
        self.source, self.load, self.keys, self.rng = source, load, load.keys, rng
        self.recorder = Recorder(os.path.join(source.folder.path, "standby.edn"))  # only its faults
        self.cluster = Cluster(
            source.folder,
            load.build,
            self.recorder,
            args.nodes,
            args.no_sync,
            args.mutant,
            args.io_threads,
            beside=source,
        )
        names = [*args.faults, "link"] if args.faults else []
        known = {**faults.FAULTS, "link": link}
        self.schedule = Schedule(self.cluster, names, args.targets, rng, self.keys.topic, GROUPS, known)
        self.outcome = Outcome()
        self.problems, self.numbers = [], []
        self.remedies = Remedies(source, self.cluster, load.build) if args.remedies else None
        self.promoting = threading.Event()
        self.sampler = threading.Thread(target=self._sample_until_promotion, daemon=True)

    def start(self):
        self.cluster.start()
        options = ("--from", self.source.bootstrap(KAFKA), "--timeout", "60s")
        if self.remedies:
            self.remedies.start()
            options += Remedies.MIRROR_OPTIONS
        cairn(self.cluster, "mirror", "create", MIRROR, *options)
        retry("the mirror follows", lambda: self._status()["state"] == "following" or None)
        self.sampler.start()

    # ---- what the mirror reports ----

    def _status(self):
        return json.loads(cairn(self.cluster, "mirror", "status", MIRROR, "--json", "--timeout", "3s"))

    def _partitions(self, status):
        topics = [t for t in status["topics"] if is_workload(t["name"])]
        return {self.keys.key(t["name"], p["partition"]): p for t in topics for p in t["partitions"]}

    def _sample(self):
        asked = self.source.recorder.now()
        status = self._status()
        for key, p in self._partitions(status).items():
            if p["state"] != "unknown" and p["end"] is not None and p["end"] >= 0:
                reported = (
                    p[name] for name in ("end", "source_end", "lag_seconds", "first_copy_done", "state", "reason")
                )
                self.outcome.samples.append(Sample(asked, self.source.recorder.now(), key, *reported))
        return status

    def _sample_until_promotion(self):
        while not self.promoting.wait(SAMPLE_EVERY_S):
            try:
                self._sample()
            except ClientError:
                continue  # no node answers during some faults

    def _await_recovery(self):
        """Records and group offsets must be newer than the end of the last fault."""
        healed, keys = time.monotonic(), self.keys.all()

        def recovered():
            since_s = time.monotonic() - healed
            status = self._sample()
            partitions = self._partitions(status)
            ages = [status["offsets_age_seconds"], *(partitions.get(key, {}).get("lag_seconds") for key in keys)]
            if any(age is None or not 0 <= age < since_s for age in ages):
                raise ClientError(json.dumps(status))
            return True

        try:
            retry("the mirror catches up", recovered)
        except RuntimeError as e:
            self.problems.append(str(e))

    # ---- the failover ----

    def _await_nodes(self):
        self.problems += ["%s does not serve again after the last fault" % name for name in self.schedule.finish()]

    def fail_over(self):
        """The source loses power while its clients write. It returns after the promotion, so that it can be read."""
        self._await_nodes()
        self._await_recovery()
        _, mend_link = link(self.cluster, [], self.rng)
        time.sleep(self.rng.uniform(*LAST_FAULT_S))
        self.cluster.set_links({(a, b): CUT for a in self.source.numbers for b in self.cluster.numbers})
        enough = self.keys.written + RECORDS_LOST
        retry("the source has records that the standby cannot get", lambda: self.keys.written >= enough or None)
        record, names = self.source.recorder.add, [node.name for node in self.source.nodes]
        record("nemesis", "invoke", "power", names)
        _, restore_source = faults.power(self.source, self.source.nodes, self.rng)
        self.outcome.lost_at = record("nemesis", "info", "power", names, what="the source is lost").time
        mend_link()
        _, restore_standby = faults.power(
            self.cluster, self.schedule.one() if self.rng.random() < 0.5 else [], self.rng
        )
        self.promoting.set()
        self.sampler.join()
        earlier = len(self.outcome.samples)
        retry("the standby answers", self._sample)
        self.outcome.last_samples = self.outcome.samples[earlier:]
        promote = ("mirror", "promote", MIRROR, "--force", "--yes", "--json", "--wait", "%ds" % LIMIT_S)
        report = json.loads(retry("the mirror is promoted", lambda: cairn(self.cluster, *promote)))
        for item in (item for item in report["missing"] if is_workload(item["topic"])):
            self.outcome.missing[self.keys.key(item["topic"], item["partition"])] = item["from_offset"], item["records"]
        for item in (item for item in report["aborted"] if is_workload(item["topic"])):
            key = self.keys.key(item["topic"], item["partition"])
            self.outcome.aborted.setdefault(key, []).append(item["first_offset"])
        restore_standby()
        if self.remedies:
            self.remedies.stop()
            self.remedies.restore()
        restore_source()
        record("nemesis", "info", "end", "power")
        self._await_nodes()

    # ---- the end ----

    def _read(self, cluster, keys, *options):
        """{key: {offset: (value, timestamp)}}"""
        topics = sorted({self.keys.place(key)[0] for key in keys})
        command = ("consume", *topics, "--format", r"%T %p %o %t %v\n", *options)
        records = {key: {} for key in keys}
        for line in retry("all records are read", lambda: cairn(cluster, *command)).splitlines():
            topic, *numbers, value = line.split()
            partition, offset, timestamp = map(int, numbers)
            records[self.keys.key(topic, partition)][offset] = number_of(value), timestamp
        return records

    def _with_client(self, what, cluster, kind, action, group=None):
        def attempt():
            client = Client(kind, cluster, self.load.build, group)
            try:
                return action(client)
            finally:
                client.crash()

        return retry(what, attempt)

    def _offsets(self, cluster, keys):
        """{group: {key: offset}}"""

        def ask(client):
            return dict(zip(keys, client.committed([self.keys.place(key) for key in keys]), strict=True))

        return {
            group: self._with_client("offsets are read", cluster, self.load.kinds[0], ask, group) for group in GROUPS
        }

    def _produce(self, kind, transactional_id, keys):
        def send(client):
            values = [next(self.keys.values) for _ in keys]
            if transactional_id:
                client.transactional(transactional_id)
                client.begin()
            results = client.send([(*self.keys.place(key), value) for key, value in zip(keys, values, strict=True)])
            if any(outcome != "ok" for outcome, _ in results):
                raise ClientError("the outcomes are %s" % results)
            if transactional_id:
                client.end("commit")
            return [(key, offset, value) for key, (_, offset), value in zip(keys, results, values, strict=True)]

        self.outcome.written += self._with_client("a producer writes to the standby", self.cluster, kind, send)

    def _promoted(self):
        status = self._status()
        return self._partitions(status) if status["state"] == "promoted" else None

    def finish(self):
        """Call it when the source is quiet. Reads both clusters, and returns the problems of the run."""
        o = self.outcome
        partitions = retry("all partitions report their promotion", self._promoted)
        keys = sorted(partitions)
        o.ends = {key: p["end"] for key, p in partitions.items()}
        o.offsets = self._offsets(self.cluster, keys)
        o.records = self._read(self.cluster, keys, "--uncommitted")
        for kind in self.load.kinds:
            for transactional_id in (None, "worker-0"):  # an id that the source knows too
                self._produce(kind, transactional_id, keys)
        o.source_offsets = self._offsets(self.source, keys)
        o.source_records = self._read(self.source, keys, "--uncommitted")
        o.source_committed = self._read(self.source, keys)
        o.source_ends = self._source_ends(keys)
        o.committed = self._read(self.cluster, keys)
        with open(os.path.join(self.source.folder.path, "standby.json"), "w") as f:
            json.dump(dataclasses.asdict(o), f)
        if self.remedies:
            self.numbers = self.remedies.finish(self.problems)
        self.schedule.check_nodes()
        if not all(o.records[key] for key in range(self.keys.partitions)):
            self.problems.append("a partition of the first topic has no copied record")
        return self.problems + ["%s (%d times)" % item for item in self.cluster.unexpected.items()]

    def _source_ends(self, keys):
        def ask(client):
            return dict(zip(keys, client.ends([self.keys.place(key) for key in keys]), strict=True))

        return self._with_client("the source's ends are read", self.source, "cairn", ask)

    def close(self):
        self.promoting.set()
        if self.remedies:
            self.remedies.stop()
        self.cluster.close()
        self.recorder.close()
