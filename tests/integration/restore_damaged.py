#!/usr/bin/env python3
"""restore_damaged.py BUILD_DIR: an operator restores a backup that has lost a segment and a pack, and opens its topics
before their history is copied. tests/unit/node/service/test_restore_origin.c has the rules."""

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, check, say

BUILD = Path(sys.argv[1]).resolve()
BACKUP = "backup.interval.ms=3600000 backup.pause.max.ms=5000"
TIERED = "-c remote.storage.enable=true -c retention.ms=-1 -c local.retention.bytes=0 -c segment.bytes=8000"
RECORDS = 80


def offsets(cairn, topic, options=""):
    return [int(line) for line in cairn.run(f"consume {topic} --format '%o\\n' {options}").split()]


def bucket(status, says, *words):
    done = subprocess.run([BUILD / "node" / "cairnd", "bucket", *words], capture_output=True, text=True, check=False)
    check(done.returncode == status and says in done.stdout + done.stderr, done)


def verify(folder, status, says):
    bucket(status, says, "verify", folder.as_uri())


def refuse_deletion(source, own, says):
    """With both backups at one URL."""
    with tempfile.TemporaryDirectory(dir=source.parent) as name:
        both = Path(name)
        for folder in (source, own):
            shutil.copytree(folder, both, dirs_exist_ok=True)
        old = next(source.glob("*/points")).parent.name
        delete = ("delete", both.as_uri(), "--cluster", old, "--idle-hours", "0", "--execute")
        for moved in both / old, both / old / "points":
            moved.symlink_to(moved.rename(both / ".larger-disk"))
            bucket(2, "are behind symbolic links", *delete, "--force")
            moved.unlink()
            (both / ".larger-disk").rename(moved)
        (both / old / "link").symlink_to(source)
        bucket(1, says, *delete)
        bucket(2, "UTC, ", "verify", both.as_uri())  # it offers the clusters with times and sizes
        for point in (both / next(own.glob("*/points")).parent.name / "points").iterdir():
            point.write_bytes(bytes(point.stat().st_size))
        bucket(2, "cannot tell whether", *delete)
        bucket(0, f"skipped symbolic links to directories: {old}/link/", *delete, "--force")
        check(any(source.rglob("seg-*")) and not any(both.glob(f"{old}/points")), "the deletion has followed the link")


def back_up(cairn, folder):
    cairn.until(f"config set bucket.url={folder.as_uri()} {BACKUP}")
    cairn.run("user create app", stdin="a long password\n")
    cairn.run(f"topic create history -p 1 {TIERED}")
    cairn.run("topic create scratch -p 1")
    cairn.until("backup now")
    for _ in range(4):  # Each record fills a segment, so that no rest waits for its upload, however they are batched.
        cairn.run("produce history", stdin=f"{'x' * 8000}\n" * (RECORDS // 4))
    cairn.until("topic describe history", says=": 0 B local")
    # Only now: after a long wait, an older topic would get a full copy, and no longer need the pack that is damaged.
    cairn.run("topic create orders -p 1")
    cairn.until("backup now")
    for value in ("first", "the-damaged-value", "third"):
        cairn.run("produce orders", stdin=f"{value}\n")
        cairn.until("backup now")
    check(offsets(cairn, "orders", "--group billing --from-beginning") == [0, 1, 2], "billing has not read all")
    cairn.until("backup now")


def dry_run_follows_the_origin(source, own, victim):
    """@own borrows the segment @victim from @source."""
    with Cluster.started(BUILD, nodes=1) as cluster:
        cairn = Cairn(cluster)
        cairn.until("topic create other -p 1")
        done = cairn.attempt(f"restore --from {own.as_uri()}")
        check("has no bucket" in done.stderr and "also: a whole backup" in done.stderr, done)
        cairn.run("topic delete other --purge --yes")
        cairn.until(f"config set bucket.url={(own.parent / 'third').as_uri()} {BACKUP}")
        dry_run = f"restore --from {own.as_uri()} --dry-run"
        cairn.run(dry_run)
        hidden = victim.rename(source.parent / "hidden")
        cairn.run(dry_run, 1, says="cannot be borrowed")
        cairn.run(f"{dry_run} --allow-partial", says="records may be lost")
        away = source.rename(source.parent / "away")
        cairn.run(f"{dry_run} --allow-partial", 1, says="would wait for another backup")
        away.rename(source)
        cairn.run(f"restore --from {own.as_uri()} --allow-partial", says="unreadable")
        hidden.rename(victim)
        check(cairn.json("restore resume")["lost"] == [], "the resume reports a loss that it has repaired")
        victim.unlink()


def lose_a_segment(cairn, source, own):
    victim = sorted(source.rglob("seg-*"))[1]
    first, last = map(int, victim.name.split("-")[1:3])
    hidden = victim.rename(source.parent / "hidden")
    restore = f"restore --from {source.as_uri()}"
    cairn.run(f"{restore} --dry-run", 1, says=f"for offsets {first} to {last} are missing")
    cairn.run(f"{restore} --dry-run --allow-partial", says="add --open-early")
    cairn.run(f"{restore} --exclude typo", 1, says="cannot be excluded")
    cairn.run(f"{restore} --exclude scratch", 1, says="cairn restore resume --allow-partial")
    cairn.run("restore resume --open-early")
    check(cairn.json("restore finish")["needs_origin"], "the finish does not say that the backup is needed")
    check(all(topic["name"] != "scratch" for topic in cairn.json("topic list")), "--exclude has no effect")
    cairn.run("user list", says="app")
    cairn.until("produce history", stdin="new\n")
    cairn.run("restore status --wait", 1, says=f"{first} to {last}")
    cairn.run("restore cancel --yes", 1, says="cannot be cancelled")
    (lost,) = cairn.json("restore lost")["lost"]
    check((lost["topic"], lost["first_offset"], lost["last_offset"]) == ("history", first, last), lost)
    check(source / lost["object"] == victim, lost)

    cairn.until("backup now")
    cairn.run("backup status", None, says="Borrowed segments")
    verify(own, 1, f"for offsets {first} to {last} are missing")
    hidden.rename(victim)
    verify(own, 0, "Borrowed:")
    dry_run_follows_the_origin(source, own, victim)
    refuse_deletion(source, own, "still needs segments")

    for group in ("slow", "idle"):
        cairn.run(f"group reset-offsets {group} --topic history --to-offset 0 --execute")
    cairn.run("restore accept-loss", 2, says="--yes")
    cairn.run("restore accept-loss --yes", says="Accepted the loss of 1 segment")
    cairn.run("restore status --wait", says="No restore is in progress")
    for _ in range(2):  # before and after it has passed them
        cairn.run("group lag slow", None, says=f" {last + 1 - first} record")
        offsets(cairn, "history", "--group slow")
    cairn.run("group lag idle --acknowledge", None)
    check("Deleted before" not in cairn.run("group lag idle", None), "an acknowledged loss is still shown")
    check(
        offsets(cairn, "history") == [i for i in range(RECORDS + 1) if not first <= i <= last], "other records are lost"
    )
    say("only the lost segment's offsets are skipped")


def skip_a_block(cairn, source):
    (pack,) = (path for path in source.glob("*/packs/*") if b"the-damaged-value" in path.read_bytes())
    pack.write_bytes(pack.read_bytes().replace(b"the-damaged-value", b"the-damaged-VALUE"))
    restore = f"restore --from {source.as_uri()} --topic orders"
    cairn.run("topic delete orders --purge --yes")
    cairn.run(restore, 1, says="--skip-damaged")
    cairn.run("restore cancel --yes")
    cairn.run(f"{restore} --skip-damaged --dry-run", says="1 and later")
    sorted(source.glob("*/points/*"))[-3].unlink()
    bucket(1, " damaged ", "ls", source.as_uri())
    cairn.run(f"{restore} --skip-damaged --dry-run", says="found by listing")
    (lost,) = cairn.json(f"{restore} --skip-damaged")["lost"]
    check((lost["topic"], lost["first_offset"], lost["last_offset"]) == ("orders", 1, None), lost)
    cairn.run("restore finish", says="1 and later")
    cairn.until("produce orders", stdin="again\n")
    check(offsets(cairn, "orders", "--group billing") == [1], "the group skips an offset that is used again")
    say("a corrupt block ends only its partition")


def main():
    with tempfile.TemporaryDirectory(prefix="cairn-damaged-") as name:
        source, own = Path(name) / "source", Path(name) / "own"
        with Cluster.started(BUILD, nodes=1) as cluster:
            back_up(Cairn(cluster), source)
        with Cluster.started(BUILD, nodes=1) as cluster:
            cairn = Cairn(cluster)
            cairn.until(f"config set bucket.url={own.as_uri()} {BACKUP}")
            cairn.until("backup now")
            refuse_deletion(source, own, "may be restoring from this folder")
            lose_a_segment(cairn, source, own)
            skip_a_block(cairn, source)
            shutil.rmtree(source)
            cairn.until("backup now")
            verify(own, 0, 'Points from before "cairn restore accept-loss" need the lost segments')
            newest = max(own.glob("*/points/*")).name.split("-")[0].lstrip("0")
            bucket(0, "The backup is intact", "verify", own.as_uri(), "--point", newest)


if __name__ == "__main__":
    main()
