#!/usr/bin/env python3
"""backup.py BUILD_DIR minio|seaweedfs|azurite: a cluster backs itself up to a real server, through an outage of that
server. Then the cluster is destroyed, and a new one restores it."""

import contextlib
import json
import shlex
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

sys.path.append(str(Path(__file__).resolve().parents[1] / "integration"))

import wire
from cluster import Cluster, check, say, wait_until
from queues import ACCEPT, REJECT, Member, equal
from s3_servers import BUCKET, SERVERS, MinIO

BUILD = Path(sys.argv[1]).resolve()
LIMIT_S = 300
SCHEMA = '{"type": "record", "name": "invoice", "fields": [{"name": "id", "type": "long"}%s]}'
NEW_FIELD = ', {"name": "note", "type": "string", "default": ""}'
TOPICS = ("orders", "table", "charges", "invoices", "jobs", "dlq.workers")
TABLE_KEYS = 10


def url_of(server):
    return f"{server.scheme}://{BUCKET}/prod"


class Cairn:
    """Runs commands against one cluster."""

    def __init__(self, cluster):
        self.cluster = cluster

    def attempt(self, line, stdin=""):
        command = [BUILD / "client" / "cairn", *shlex.split(line), "-b", self.cluster.bootstrap(), "--timeout", "120s"]
        environment = {"HOME": self.cluster.dir}
        return subprocess.run(command, input=stdin, env=environment, capture_output=True, text=True, check=False)

    def run(self, line, stdin=""):
        done = self.attempt(line, stdin)
        check(done.returncode == 0, f"cairn {line} ended with {done.returncode}: {done.stdout[-900:]}{done.stderr}")
        return done.stdout

    def until(self, line):
        """For commands that a change of leader, or a server that is just starting, makes fail."""

        def succeeds():
            done = self.attempt(line)
            if done.returncode != 0:
                say(f"cairn {line}: {done.stderr.strip()}")
            return done if done.returncode == 0 else None

        return wait_until(f"cairn {line} succeeds", succeeds, LIMIT_S, 1).stdout

    def write(self, topic, pairs):
        """Fails unless every record is acknowledged."""
        self.run(f"produce {topic} -K =", "".join(f"{key}={value}\n" for key, value in pairs))

    def read(self, topic):
        options = "--schema" if topic == "invoices" else ""
        return sorted(self.run(f"consume {topic} --json {options}").splitlines())

    def values(self, topic, form, options=""):
        return self.run(f"consume {topic} --format '{form}\\n' {options}").splitlines()

    def findings(self):
        report = self.attempt("cluster check --json").stdout
        return {finding["code"] for finding in json.loads(report)["findings"]} if report else None

    def backup_status(self):
        return json.loads(self.attempt("backup status --json").stdout or "{}")

    def schemas(self):
        return [json.loads(self.run(f"schema show invoices-value --version {version} --json")) for version in (1, 2)]

    def take_jobs(self, last):
        """A new member of the share group acquires jobs up to the offset @last. Returns it, and their offsets."""
        node, _ = self.cluster.leader("jobs", 0, limit_s=LIMIT_S)
        with wire.Native(node) as native:
            topic_id = native.ask("describe_topic", name="jobs").all("topic_id")[0]
        member = Member(SimpleNamespace(node=node, name="workers", topic_id=topic_id), f"up-to-{last}")
        offsets = []

        def has_last():
            answer = member.send("share_fetch", max_records=100, max_wait_ms=500)
            for begin, end in zip(answer.all("first_offset"), answer.all("last_offset"), strict=True):
                offsets.extend(range(begin, end + 1))
            return last in offsets

        wait_until(f"job {last} is acquired", has_last, LIMIT_S, 0.1)
        return member, sorted(offsets)


@contextlib.contextmanager
def new_cluster(server, shards):
    config = {"bucket.credentials.file": server.credentials}
    with Cluster(str(BUILD / "node" / "cairnd"), shards=shards, config=config) as cluster:
        cluster.start()
        cluster.wait_formed(limit_s=LIMIT_S)
        yield Cairn(cluster)


def create_topics(cairn):
    cairn.run("topic create orders --partitions 3")
    cairn.run("topic create table --partitions 1 -c cleanup.policy=compact -c segment.ms=1 -c max.compaction.lag.ms=1")
    cairn.run("topic create charges --partitions 1 -c once.by=key")
    cairn.run("topic create invoices --partitions 1")
    cairn.run("topic create jobs --partitions 1 --replication 1")  # so that a member never has to find a new leader
    cairn.run("group retries workers on --from earliest")
    cairn.run("config set group.workers.share.record.lock.duration.ms=3600000")


def write_round(cairn, number):
    cairn.write("orders", ((i, f"{number}-{i:0200}") for i in range(1000)))
    cairn.write("table", ((i % TABLE_KEYS, f"{number}-{i:0200}") for i in range(200)))
    cairn.write("charges", [(f"charge-{number}", 10), ("charge-0", 10)])
    cairn.run("produce invoices --schema invoices-value", json.dumps({"id": number}))


def compacted_table(cairn):
    def compacted():
        records = cairn.read("table")
        return records if len(records) == TABLE_KEYS else None

    return wait_until("the table is compacted", compacted, LIMIT_S, 0.5)


def work_on_jobs(cairn):
    """Jobs 3 and 5 stay unfinished, and job 2 becomes a dead letter."""
    cairn.write("jobs", ((i, i) for i in range(6)))
    member, offsets = cairn.take_jobs(5)
    equal(offsets, list(range(6)))
    member.says(0, ACCEPT, ACCEPT, REJECT)
    member.says(4, ACCEPT)
    wait_until("there is a dead letter", lambda: cairn.read("dlq.workers"), LIMIT_S, 0.5)
    return member


def back_up(cairn, server):
    """Round 0 comes before the backup, round 1 while it works, round 2 during the outage, and round 3 after it."""
    create_topics(cairn)
    cairn.run("schema register invoices-value", SCHEMA % "")
    write_round(cairn, 0)
    compacted_table(cairn)
    cairn.run("group reset-offsets billing --topic orders --to-latest --execute")
    small = "backup.full.after.bytes=100000 backup.object.bytes=65536 backup.interval.ms=2000 backup.pause.max.ms=5000"
    cairn.until(f"config set bucket.url={url_of(server)} {server.config} {small}")
    write_round(cairn, 1)
    cairn.until("backup now")
    say("the backup works")

    server.stop()
    write_round(cairn, 2)
    cairn.run("schema register invoices-value", SCHEMA % NEW_FIELD)
    member = work_on_jobs(cairn)
    wait_until("there is a finding", lambda: "backup_failing" in (cairn.findings() or ()), LIMIT_S, 0.5)
    cairn.write("orders", [("last", "during the outage")])
    say("without the server, all records were acknowledged, and there is a finding")

    server.start()
    write_round(cairn, 3)
    records = {topic: cairn.read(topic) for topic in TOPICS} | {"table": compacted_table(cairn)}
    point = json.loads(cairn.until("backup now --json"))["point"]
    member.close()  # only now, so that it held its unfinished jobs at the point
    wait_until(
        "the finding ends", lambda: "backup_failing" not in (cairn.findings() or {"backup_failing"}), LIMIT_S, 0.5
    )
    say("the backup has caught up")
    return point, records


def bucket_tool(server, verb, *options):
    command = [BUILD / "node" / "cairnd", "bucket", verb, url_of(server), "--json", *server.options, *options]
    command += ["--credentials-file", server.credentials]
    return subprocess.run(command, capture_output=True, text=True, timeout=LIMIT_S, check=False)


def notice_corruption(cairn, server):
    cairn.run("config set backup.verify.requests.per.hour=3600000 backup.check.interval.ms=2000")
    wait_until("a pass has ended", lambda: cairn.backup_status().get("verified_ms"), LIMIT_S, 0.5)
    path = f"{BUCKET}/prod/{json.loads(bucket_tool(server, 'ls').stdout)['points'][-1]['name']}"
    intact = server.home / "intact"
    equal(server.curl("GET", path, output=intact), 200)
    equal(server.curl("PUT", path, "--data-binary", "x" * intact.stat().st_size), server.created)
    wait_until("there is a finding", lambda: "backup_objects_unreadable" in (cairn.findings() or ()), LIMIT_S, 0.5)
    equal(server.curl("PUT", path, "--data-binary", f"@{intact}"), server.created)
    wait_until("the finding ends", lambda: cairn.backup_status().get("unreadable_objects") == 0, LIMIT_S, 0.5)
    say("the cluster has noticed a corrupt object, and its repair")


def delete_folder(server):
    cluster = json.loads(bucket_tool(server, "ls").stdout)["points"][0]["name"].split("/")[0]
    equal(bucket_tool(server, "delete", "--cluster", cluster, "--execute").returncode, 1)
    done = bucket_tool(server, "delete", "--cluster", cluster, "--execute", "--idle-hours", "0")
    check(done.returncode == 0 and json.loads(done.stdout)["objects"] > 0, done)
    check("has no objects" in bucket_tool(server, "delete", "--cluster", cluster).stderr, "objects are left")
    say("the old cluster's folder is deleted")


def verify(server):
    done = bucket_tool(server, "verify")
    check(done.returncode == 0 and json.loads(done.stdout)["intact"], done)
    say(f"{len(json.loads(done.stdout)['points'])} points are intact")


def restore(cairn, server, point, records, schemas):
    cairn.run(f"restore --from {url_of(server)} {shlex.join(server.options)} --point {point}")
    for topic in TOPICS:
        restored = cairn.read(topic)
        if topic == "table":  # compaction is off until the restore is finished, so older values may be there too
            restored = [record for record in restored if record in records[topic]]
        equal(restored, records[topic])
    equal(cairn.schemas(), schemas)
    say("records and schemas are the same")

    cairn.run("restore finish")
    unread = cairn.values("orders", "%v", "--group billing")
    equal((len(unread), [value for value in unread if value.startswith("0-")]), (3001, []))
    cairn.write("charges", ((f"charge-{number}", 10) for number in range(5)))
    equal(cairn.values("charges", "%k"), [f"charge-{number}" for number in range(5)])
    equal(compacted_table(cairn), records["table"])
    cairn.write("jobs", [(6, 6)])
    member, offsets = cairn.take_jobs(6)
    equal(offsets, [3, 5, 6])
    member.says(6, REJECT)
    wait_until("there is another dead letter", lambda: "6" in cairn.values("dlq.workers", "%k"), LIMIT_S, 0.5)
    equal(cairn.values("dlq.workers", "%k"), ["2", "6"])
    say("the group, once.by, compaction and the queue continue where they were")


def main():
    with SERVERS[sys.argv[2]]() as server:
        if isinstance(server, MinIO):
            versioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
            equal(server.curl("PUT", f"{BUCKET}?versioning=", "-d", versioning), 200)
        with new_cluster(server, shards=2) as cairn:
            point, records = back_up(cairn, server)
            schemas = cairn.schemas()
            notice_corruption(cairn, server)
        verify(server)
        with new_cluster(server, shards=1) as cairn:
            restore(cairn, server, point, records, schemas)
        delete_folder(server)


if __name__ == "__main__":
    main()
