#!/usr/bin/env python3
"""tiered_restore.py BUILD_DIR: what an operator sees of a tiered topic, the offline check of its segments, and its
restore into a new cluster with another bucket. tests/unit/node/service/test_tier_life.c has the rules of deletion."""

import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from types import SimpleNamespace

from cluster import Cluster, check, say, wait_until
from monitoring import scrape
from restore import LIMIT_S, Cairn

ENV = SimpleNamespace(build_dir=Path(sys.argv[1]).resolve())
CAIRND = str(ENV.build_dir / "node" / "cairnd")
TIERED = ("remote.storage.enable=true", "segment.bytes=8000", "local.retention.bytes=0", "retention.ms=-1")


def bucket(*words, status=0, says=""):
    done = subprocess.run([CAIRND, "bucket", *words], capture_output=True, text=True, check=False)
    check(done.returncode == status and says in done.stdout, done)
    return done.stdout


def take_point(cairn):
    wait_until("a complete restore point", lambda: cairn.run("backup", "now").returncode == 0, LIMIT_S, 0.2)


def tiered_of(cairn, topic):
    return cairn.json("topic", "describe", topic)["partitions"][0].get("tiered") or {}


def fill(cairn, url):
    """The topic "charges" has once.by, whose values must survive although its records are not written again."""
    cairn("config", "set", f"bucket.url={url}", "backup.interval.ms=3600000", "backup.pause.max.ms=5000")
    for topic, *configs in (("events", *TIERED), ("charges", "once.by=key", *TIERED)):
        cairn("topic", "create", topic, "--partitions", "1", *(f"--config={config}" for config in configs))
        for part in range(4):
            cairn.write(topic, ((i, "x" * 500) for i in range(20 * part, 20 * part + 20)))
        wait_until(
            "records leave the disks", lambda t=topic: tiered_of(cairn, t).get("local_start", 0) > 40, LIMIT_S, 0.2
        )
    take_point(cairn)


def what_operators_see(cairn):
    tiered = tiered_of(cairn, "events")
    check(tiered["remote_bytes"] + tiered["upload_lag_bytes"] == tiered["total_bytes"] > 40000, tiered)
    check(tiered["local_start"] <= tiered["remote_end"] <= 80, tiered)
    check(" remote, " in cairn("topic", "describe", "events"), "the text has no remote bytes")
    refusal = cairn.run("topic", "alter", "events", "--config", "remote.storage.enable=false").stderr
    check("set remote.log.copy.disable=true" in refusal, f"the refusal has no advice: {refusal}")
    metrics = scrape(cairn.cluster.nodes[1])
    for sample in (
        '\ncairn_topic_remote_bytes{topic="events"} ',
        "\ncairn_tier_puts_total ",
        "\ncairn_tier_gets_total ",
    ):
        check(sample in metrics and sample + "0\n" not in metrics, f"no {sample} above 0 in the metrics")


def lookup_without_bucket(cairn, folder):
    hidden = folder.rename(folder.with_name("hidden"))
    words = ("topic", "delete-records", "events", "--time", "2020-01-01T00:00:00Z", "--dry-run")
    hint = "can its bucket be read?"
    wait_until("the error names the bucket", lambda: hint in cairn.run(*words, timeout="2s").stderr, LIMIT_S, 0.2)
    hidden.rename(folder)


def offline_checks(url, victim):
    intact = victim.read_bytes()
    check(json.loads(bucket("ls", url, "--json"))["points"][0]["remote_bytes"] > 40000, "ls has no segments")
    bucket("verify", url, says="The backup is intact")
    victim.write_bytes(intact.replace(b"xxxx", b"xxyx", 1))
    bucket("verify", url, "--quick", says="No object is missing")
    bucket("verify", url, status=1, says=f"{victim} is damaged")
    victim.unlink()
    bucket("verify", url, "--quick", status=1, says=f"{victim.parent}/seg-* for offsets 0 to ")
    victim.write_bytes(intact)


def restore(cairn, folder, own, victim):
    url = folder.as_uri()
    cairn.fails("bucket.url", "restore", "--from", url)
    cairn("config", "set", f"bucket.url={own.as_uri()}", "backup.pause.max.ms=5000")
    plan = cairn.json("restore", "--from", url, "--dry-run")
    events = next(topic for topic in plan["topics"] if topic["name"] == "events")
    check(plan["remote_bytes"] > 40000 and events["remote_bytes"] > events["bytes"], plan)

    intact = victim.read_bytes()
    victim.write_bytes(intact.replace(b"xxxx", b"xxyx", 1))
    cairn.fails(f"{victim} is damaged", "restore", "--from", url)
    cairn("restore", "cancel")
    victim.write_bytes(intact)

    status = cairn.json("restore", "--from", url)
    check(status["state"] == "ready" and status["remote_copied_bytes"] == plan["remote_bytes"], status)
    shutil.rmtree(folder)
    cairn("restore", "finish")
    take_point(cairn)
    bucket("verify", own.as_uri(), says="The backup is intact")


def main():
    with tempfile.TemporaryDirectory(prefix="cairn-tiered-") as name:
        folder = Path(name) / "source"
        with Cluster.started(ENV.build_dir, nodes=1, config={"http.listen": "127.0.0.1:0"}) as source:
            cairn = Cairn(ENV, source)
            fill(cairn, folder.as_uri())
            lookup_without_bucket(cairn, folder)
            records = {topic: cairn.read(topic) for topic in ("events", "charges")}
            what_operators_see(cairn)
        victim = min(folder.rglob("seg-*"))
        offline_checks(folder.as_uri(), victim)
        say("the segments are verified")
        with Cluster.started(ENV.build_dir, nodes=1) as target:
            cairn = Cairn(ENV, target)
            restore(cairn, folder, Path(name) / "target", victim)
            for topic, expected in records.items():
                check(len(expected) == 80 and cairn.read(topic) == expected, f"{topic} differs from the original")
            cairn.write("charges", [(0, "again"), ("new", "first")])
            check(len(cairn.read("charges")) == 81, "once.by has forgotten a key")
            say("the restored cluster stands alone")


if __name__ == "__main__":
    main()
