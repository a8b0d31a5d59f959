"""A cluster backs itself up to a directory. One topic is restored next to the original, and then the whole cluster
after it was destroyed. tests/sim restores transactions, and kills nodes during restores."""

import json
import os
import pathlib
import subprocess
import tempfile
import time

from cluster import Cluster, check, say, wait_until

SCHEMA = '{"type": "record", "name": "order", "fields": [{"name": "id", "type": "long"}]}'
MARKER = "the-value-that-is-damaged"
TOPICS = ("orders", "table", "charges")
LIMIT_S = 120


class Cairn:
    def __init__(self, env, cluster):
        self.program = os.path.join(env.build_dir, "client", "cairn")
        self.cluster = cluster

    def run(self, *arguments, stdin="", timeout="60s"):
        command = [self.program, *arguments, "--bootstrap", self.cluster.bootstrap(), "--timeout", timeout]
        environment = {"HOME": self.cluster.dir}
        return subprocess.run(
            command, input=stdin, capture_output=True, text=True, env=environment, timeout=2 * LIMIT_S, check=False
        )

    def __call__(self, *arguments, stdin=""):
        done = self.run(*arguments, stdin=stdin)
        check(done.returncode == 0, f"cairn {' '.join(arguments)} ended with {done.returncode}: {done.stderr}")
        return done.stdout

    def json(self, *arguments):
        return json.loads(self(*arguments, "--json"))

    def fails(self, text, *arguments, stdin=""):
        done = self.run(*arguments, stdin=stdin)
        check(done.returncode == 1 and text in done.stderr, f"cairn {' '.join(arguments)}: no '{text}' in {done}")
        return done.stderr

    def write(self, topic, pairs):
        self("produce", topic, "-K", "=", stdin="".join(f"{key}={value}\n" for key, value in pairs))

    def read(self, topic):
        return sorted(self("consume", topic, "--format", "%p %o %t %k %v\\n").splitlines())

    def offsets(self, topic):
        """The records that the group "billing" has not read yet."""
        return sorted(self("consume", topic, "--group", "billing", "--format", "%p %o\\n").splitlines())


def next_point(cairn, url):
    """Waits for a complete restore point that began after this call."""
    now_ms = time.time() * 1000 + 1

    def newest():
        done = cairn.run("restore", "--from", url, "--topic", "orders", "--as", "unused", "--dry-run", "--json")
        plan = json.loads(done.stdout) if done.returncode == 0 else None
        return plan if plan and plan["time_ms"] > now_ms and plan["points"][0]["complete"] else None

    return wait_until("a new restore point", newest, LIMIT_S, 0.1)


def fill(cairn, url):
    cairn("topic", "create", "orders", "--partitions", "3")
    cairn("topic", "create", "table", "--partitions", "1", "--config", "cleanup.policy=compact")
    cairn("topic", "create", "charges", "--partitions", "1", "--config", "once.by=key")
    cairn("topic", "create", "scratch", "--partitions", "1", "--config", "backup.enable=false")
    cairn("config", "set", f"bucket.url={url}", "backup.interval.ms=200", "backup.full.after.bytes=20000")
    cairn("config", "set", "backup.pause.max.ms=5000", "log.retention.ms=-1")
    cairn("schema", "register", "orders-key", stdin='"string"')
    cairn("schema", "register", "orders-value", stdin=SCHEMA)
    cairn("user", "create", "billing", stdin="secret\n")
    cairn("group", "retries", "billing", "on", "--from", "earliest")
    cairn.write("orders", ((i, f"early-{i:0100}") for i in range(1000)))
    cairn.write("table", ((i % 10, i) for i in range(100)))
    cairn.write("charges", [("c1", 10), ("c2", 20)])
    cairn("group", "reset-offsets", "billing", "--topic", "orders", "--to-latest", "--execute")


def one_topic(cairn, url, point, records):
    cairn.fails('topic "orders" exists', "restore", "--from", url, "--topic", "orders")
    cairn.fails("without topics", "restore", "--from", url)
    cairn.fails("did not exist", "restore", "--from", url, "--topic", "nothing")
    cairn.fails("was not backed up", "restore", "--from", url, "--topic", "scratch", "--as", "other")
    cairn.fails("no restore point that early", "restore", "--from", url, "--time", "2001-01-01")
    cairn.fails("cannot open the directory", "restore", "--from", url + "/nothing")
    cairn.fails("no restore is in progress", "restore", "finish")

    when = str(point["time_ms"])
    status = cairn.json("restore", "--from", url, "--time", when, "--topic", "orders", "--as", "before")
    check((status["state"], status["point"]) == ("ready", point["point"]), f"not the point {point}: {status}")
    check([(t["name"], t["records"]) for t in status["topics"]] == [("before", len(records))], f"{status}")
    check(cairn.read("before") == records, "the restored topic differs from the original at that time")
    cairn.fails("cairn restore finish", "produce", "before", stdin="x\n")
    cairn.fails("is being restored", "topic", "delete", "before", "--dry-run")
    cairn.fails("cairn restore cancel", "topic", "delete", "before")
    cairn.fails("another restore", "restore", "--from", url, "--topic", "orders", "--as", "again")
    cairn("restore", "finish")
    cairn("produce", "before", stdin="x\n")
    check(len(cairn.read("before")) == len(records) + 1, "the finished topic takes no records")
    cairn("topic", "delete", "before")


def damaged_objects(cairn, url, folder):
    intact = {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}
    victims = {path: data for path, data in intact.items() if MARKER.encode() in data}
    for cause in ("is damaged", "is missing"):
        for path, data in victims.items():
            if cause == "is missing":
                path.unlink()
            else:
                path.write_bytes(data.replace(MARKER.encode(), MARKER.upper().encode()))
        errors = cairn.fails(cause, "restore", "--from", url)
        check(any(f"{path} {cause}" in errors for path in victims), f"no object is named: {errors}")
        if cairn.run("restore", "status").returncode != 0:  # else the plan has already needed the object
            cairn.fails("has failed", "restore", "finish")
            cairn("restore", "cancel")
        check(cairn.json("restore", "status")["state"] == "none", "the job is still there")
    for path, data in victims.items():
        path.write_bytes(data)
    return intact


def whole_cluster(cairn, url, records, schema):
    status = cairn.json("restore", "--from", url)
    names = {topic["name"] for topic in status["topics"]}
    check(names == {*TOPICS, "billing.failed", "billing.retry", "dlq.billing"}, f"restored: {names}")
    check(all(topic["expired_records"] == 0 for topic in status["topics"]), f"retention would delete: {status}")
    for topic in TOPICS:
        check(cairn.read(topic) == records[topic], f"{topic} differs from the original")
    check(cairn.json("schema", "show", "orders-value") == schema, "the schema has changed")
    check("billing" in cairn("user", "list"), "the user is gone")
    check("group.billing.retries.enable" in cairn("config", "get"), "the group's config is gone")
    check("bucket.url" not in cairn("config", "get") or url not in cairn("config", "get"), "it has the source's bucket")
    check("-1" in cairn("topic", "describe", "orders"), "the topic has lost its cluster's retention")

    cairn("restore", "finish")
    late = sorted(" ".join(line.split()[:2]) for line in records["orders"] if "early-" not in line)
    check(cairn.offsets("orders") == late, "the group does not continue where it was")
    cairn.write("charges", [("c1", 10), ("c3", 30)])
    keys = [line.split()[3] for line in cairn.read("charges")]
    check(keys == ["c1", "c2", "c3"], f"once.by has forgotten a key: {keys}")


def restore(env):
    with tempfile.TemporaryDirectory(prefix="cairn-backup-") as name:
        folder = pathlib.Path(name)
        url = folder.as_uri()
        with Cluster.started(env.build_dir, shards=2) as source:
            cairn = Cairn(env, source)
            fill(cairn, url)
            early = cairn.read("orders")
            point = next_point(cairn, url)
            cairn.write("orders", [*((i, "late") for i in range(20)), ("last", MARKER)])
            one_topic(cairn, url, point, early)
            say("one topic is back under another name")
            records = {topic: cairn.read(topic) for topic in TOPICS}
            schema = cairn.json("schema", "show", "orders-value")
            next_point(cairn, url)
        with Cluster.started(env.build_dir) as target:
            cairn = Cairn(env, target)
            intact = damaged_objects(cairn, url, folder)
            say("a damaged and a missing object are named")
            whole_cluster(cairn, url, records, schema)
            say("the whole cluster is back")
        now = {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}
        check(now == intact, "the restore has changed the backup")


def restore_partial(env):
    """A partition without a leader makes a restore point incomplete. --allow-partial restores its older state."""
    with tempfile.TemporaryDirectory(prefix="cairn-backup-") as name, Cluster(env.cairnd) as cluster:
        url = pathlib.Path(name).as_uri()
        cluster.start()
        cluster.wait_formed(3, LIMIT_S)
        cairn = Cairn(env, cluster)
        cairn("topic", "create", "orders", "--partitions", "2")
        cairn("partition", "move", "orders/0", "--to", "1", "--wait")
        cairn("partition", "move", "orders/1", "--to", "3", "--wait")
        cairn("config", "set", f"bucket.url={url}", "backup.interval.ms=200", "backup.pause.max.ms=5000")
        for partition in "01":
            cairn("produce", "orders", "--partition", partition, stdin="early\n")
        next_point(cairn, url)
        cluster.nodes[3].kill()
        cairn("produce", "orders", "--partition", "0", stdin="late\n")
        now_ms = time.time() * 1000 + 1
        words = ("restore", "--from", url, "--topic", "orders", "--as", "copy")

        def incomplete_point():
            done = cairn.run(*words, "--allow-partial", "--dry-run", "--json")
            plan = json.loads(done.stdout) if done.returncode == 0 else {"time_ms": 0}
            is_new = plan["time_ms"] > now_ms
            return (
                plan
                if is_new and [(g["topic"], g["partition"]) for g in plan["incomplete"]] == [("orders", 1)]
                else None
            )

        words += ("--point", str(wait_until("an incomplete point", incomplete_point, LIMIT_S, 0.1)["point"]))
        cluster.nodes[3].start()
        cluster.wait_formed(3, LIMIT_S)
        cairn("produce", "orders", "--partition", "1", stdin="after\n")
        errors = cairn.fails("the restore point is incomplete: orders/1 is out of date", *words)
        check("--allow-partial" in errors and "the last complete point" in errors, errors)
        check("copy" not in cairn("topic", "list"), "the refused restore has created a topic")
        cairn(*words, "--allow-partial")
        found = sorted(cairn("consume", "copy", "--format", "%p %v\\n").splitlines())
        check(found == ["0 early", "0 late", "1 early"], f"restored: {found}")


TESTS = {"restore": restore, "restore_partial": restore_partial}
