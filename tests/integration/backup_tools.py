#!/usr/bin/env python3
"""backup_tools.py BUILD_DIR: what an operator sees of a backup: its status, findings, metrics and offline checks."""

import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

from cluster import check, wait_until
from locksmith import Locksmith
from monitoring import scrape

BUILD = Path(sys.argv[1]).resolve()
LIMIT_S = 120


def bucket(*words, status=0, says=""):
    done = subprocess.run([BUILD / "node" / "cairnd", "bucket", *words], capture_output=True, text=True, check=False)
    check(done.returncode == status and says in done.stdout + done.stderr, done)
    return done.stdout


def findings(smith):
    return {finding["code"] for finding in json.loads(smith.attempt("cluster check --json")[1])["findings"]}


def write_and_take_point(smith):
    smith.run("produce --topic orders", stdin=("x" * 500 + "\n") * 20)
    smith.until("backup now", "Took restore point")


def while_running(smith, folder):
    smith.run("backup status", says="Backups are off")
    smith.run("topic create orders --partitions 1")
    smith.run("produce --topic orders", stdin=("x" * 500 + "\n") * 20)
    small = "backup.full.after.bytes=1024 backup.object.bytes=1024 backup.pause.max.ms=5000 backup.interval.ms=3600000"
    smith.until(f"config set bucket.url=file://{folder} {small}", "is now")
    for _ in range(3):
        write_and_take_point(smith)
    status = json.loads(smith.run("backup status --json"))
    check(status["state"] == "running" and status["newest_complete"]["number"] > 0, status)
    shown = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(status["newest_complete"]["time_ms"] // 1000))
    plan = smith.run(f"restore --from file://{folder} --time '{shown}' --topic orders --as copy --dry-run --json")
    check(json.loads(plan)["point"] >= status["newest_complete"]["number"], f"{shown} chooses an older point: {plan}")
    smith.run("backup status", says="Newest complete point: ")
    check("\ncairn_backup_age_seconds " in scrape(smith.cluster.nodes[1]), "no age among the metrics")
    check(not any("backup" in code for code in findings(smith)), "a finding about a healthy backup")

    smith.run("backup reset --yes", status=1, says="whose bucket is full")
    smith.run("config set backup.check.interval.ms=100 backup.verify.requests.per.hour=360000")
    wait_until("a pass has ended", lambda: json.loads(smith.run("backup status --json"))["verified_ms"], LIMIT_S, 0.2)
    check("\ncairn_backup_verified_age_seconds " in scrape(smith.cluster.nodes[1]), "no metric of the verification")
    victim = min(folder.glob("*/packs/*"))
    intact = victim.read_bytes()
    victim.write_bytes(bytes([intact[0] ^ 1]) + intact[1:])
    wait_until("the corruption is found", lambda: "backup_objects_unreadable" in findings(smith), LIMIT_S, 0.2)
    smith.run("backup status", status=1, says=victim.name)
    victim.write_bytes(intact)
    wait_until("the repair is noticed", lambda: "backup_objects_unreadable" not in findings(smith), LIMIT_S, 0.2)

    folder.rename(folder.with_name("unmounted"))
    smith.run("produce --topic orders", stdin="acknowledged without the bucket\n")
    smith.run("backup now", status=1)
    check("backup_failing" in findings(smith), "no finding while the bucket is gone")
    smith.run("backup status", status=1, says=str(folder))
    folder.with_name("unmounted").rename(folder)
    write_and_take_point(smith)
    wait_until("the finding ends", lambda: "backup_failing" not in findings(smith), LIMIT_S, 0.2)
    smith.until("config set bucket.url=", "bucket.url")


def offline(folder):
    url = f"file://{folder}"
    report = json.loads(bucket("verify", url, "--json"))
    check(report["intact"] and len(report["points"]) >= 4, report)
    bucket("ls", url, says=str(report["points"][-1]["point"]))
    bucket("verify", url + "/nothing", status=2)
    bucket("verify", status=2, says="verify URL")

    points = [folder / point["name"] for point in report["points"]]
    with_records = [path for path in folder.rglob("*") if path.is_file() and b"x" * 500 in path.read_bytes()]
    parts = [path for path in with_records if path.name.startswith("full-")]
    pack = max(folder.glob("*/packs/*"), key=lambda path: b"without the bucket" in path.read_bytes())
    for victim in points[0], points[1], min(parts), pack:
        intact = victim.read_bytes()
        victim.write_bytes(bytes([intact[0] ^ 1]) + intact[1:])
        bucket("verify", url, status=1, says=victim.name)
        if victim not in points:
            bucket("verify", url, "--quick", says="without their records")
        victim.unlink()
        if victim != points[0]:  # nothing names the newest point
            bucket("verify", url, "--quick", status=1, says=victim.name)
        victim.write_bytes(intact)
    bucket("verify", url, says="The backup is intact")


def delete(folder):
    url = f"file://{folder}"
    own = next(folder.glob("*/points")).parent
    other = folder / "01234567-89ab-cdef-0123-456789abcdef"
    shutil.copytree(own, other)
    files = [path for path in own.rglob("*") if path.is_file()]
    bucket("delete", url, "--execute", status=2, says="the whole id")
    bucket("delete", url, "--execute", "--cluster", own.name[:8], status=2, says="the whole id")
    bucket("delete", url, "--execute", "--cluster", own.name, "--idle-hours", "-1", status=2)
    bucket("verify", url, "--execute", status=2)
    for path in files[1:]:
        os.utime(path, (0, time.time() - 25 * 3600))
    bucket("delete", url, "--execute", "--cluster", own.name, status=1, says="may still be running")
    os.utime(files[0], (0, time.time() - 25 * 3600))
    bucket("delete", url, "--cluster", own.name, status=2, says="cannot tell whether")
    bucket("delete", url, "--cluster", own.name, "--force", says=f"Would delete {len(files)} objects")
    check(all(path.exists() for path in files), "an object was deleted without --execute")
    report = json.loads(bucket("delete", url, "--no-dry-run", "--cluster", own.name, "--force", "--json"))
    check(report["deleted"] and report["objects"] == len(files) and not own.exists(), report)
    check(sum(path.is_file() for path in other.rglob("*")) == len(files), "another cluster has lost objects")
    bucket("delete", url, "--execute", "--cluster", own.name, status=2, says="has no objects")


def main():
    with Locksmith.of_new_cluster(str(BUILD), 1) as smith:
        folder = Path(smith.cluster.dir, "backup")
        while_running(smith, folder)
        smith.cluster.nodes[1].kill()
        offline(folder)
        delete(folder)


if __name__ == "__main__":
    main()
