"""What operators do. To add an operation, write a function that takes the Admin, and list it in OPERATIONS.

An operation ends with every topic of the clients in place. If a command says that a group will not get some records,
the operation records that as "skip". It may leave work behind that a finding of "cairn cluster check" must point out.
"""

import contextlib
import dataclasses
import json
import os
import shutil
import subprocess
import time
from pathlib import Path

from cluster import NODES_MAX, NODES_MIN, Node

from .admin import STORE_BYTES, Admin, CommandFailed
from .mirrors import mirror_force, mirror_pause, mirror_promote, mirror_reverse
from .timers import Timers, schedule, schedule_promote, schedule_undelete
from .topics import FEATURES, RETAINED_BYTES, Topic, random_topic

PARTITIONS_MAX = 6
NOTICE_S = 3  # for clients to notice a change
CONFIGS = {
    "compression.type": ("producer", "gzip", "snappy", "uncompressed"),  # kafkajs has no other codecs
    "message.timestamp.type": ("CreateTime", "LogAppendTime"),
    "max.message.bytes": (500000, 2000000),
    "min.insync.replicas": (1, 2),
    "schema.validation.value": ("none", "id", "full"),
}
FAST_VERIFICATION = {
    "backup.verify.requests.per.hour": 1000000,
    "backup.verify.bytes.per.hour": 10000000000,
    "backup.check.interval.ms": 2000,  # also the longest pause between two passes
}

# ---- a topic's life cycle ----


def create_successor(admin: Admin, old: Topic) -> Topic:
    topic = random_topic(admin.rng, old.name, old.partitions, "queue" in old.features)
    admin.create(topic)
    return topic


def restart_monitor(admin: Admin) -> None:
    with admin.clients.stopped(admin.clients.monitors[1:]):
        pass
    time.sleep(NOTICE_S)


def recreate(admin: Admin) -> None:
    """deletes a topic and creates it again at once"""
    topic = admin.any_topic()
    admin.delete(topic)
    create_successor(admin, topic)


def purge(admin: Admin) -> None:
    """deletes and purges a topic, and creates it again after the clients have noticed"""
    topic = admin.any_topic()
    admin.delete(topic)
    restart_monitor(admin)
    admin.run("topic", "purge", topic.name, "--id", topic.id, done=lambda _: not admin.is_deleted(topic))
    create_successor(admin, topic)


def undelete(admin: Admin) -> None:
    """deletes a topic, and undeletes it after the clients have noticed"""
    topic = admin.any_topic()
    admin.delete(topic)
    restart_monitor(admin)
    if not admin.undelete(topic, topic.name):
        create_successor(admin, topic)


def undelete_as(admin: Admin) -> None:
    """re-creates a topic, and undeletes the old one under another name"""
    topic = admin.any_topic()
    admin.delete(topic)
    create_successor(admin, topic)
    restart_monitor(admin)
    admin.undelete(topic, admin.copy_of(topic).name)


def undelete_over(admin: Admin) -> None:
    """re-creates a topic that has unread records, lets the groups read the new one, and puts the old one back"""
    topic = admin.any_topic()
    # The positions in the new topic end up among the old topic's unread records.
    read = sum(p["high_watermark"] or 0 for p in admin.query("topic", "describe", topic.name)["partitions"])
    read = min(read, 2000) + 50 * topic.partitions
    with admin.stopped(admin.readers(topic)):
        admin.clients.load(topic.name, read + 300 * topic.partitions)
        admin.delete(topic)
        successor = create_successor(admin, topic)
        admin.clients.load(topic.name, read)
    time.sleep(2 * NOTICE_S)
    admin.delete(successor, "--purge")
    if not admin.undelete(topic, topic.name):
        create_successor(admin, topic)


# ---- partitions, records, configs and offsets ----


def add_partitions(admin: Admin) -> None:
    """adds a partition to a topic without once.by"""
    topic = admin.any_topic(without="once")
    if topic is None or topic.partitions == PARTITIONS_MAX:
        return
    topic.partitions += 1

    def added(_error: str) -> bool:
        return len(admin.query("topic", "describe", topic.name)["partitions"]) == topic.partitions

    admin.run("topic", "alter", topic.name, "--partitions", topic.partitions, "--give-up-order", done=added)
    admin.record("partition", topic.partitions - 1, name=topic.name)


def delete_records(admin: Admin) -> None:
    """deletes all records of a topic, or all but the last two seconds"""
    topic = admin.any_topic()
    which = admin.rng.choice((["--all"], ["--time", "-2s"]))
    for p in admin.run("topic", "delete-records", topic.name, *which)["partitions"]:
        admin.record("skip", topic.id, group=None, partition=p["partition"], offsets=[0, p["log_start"]])


def change_configs(admin: Admin) -> None:
    """changes two configs of a topic"""
    keys = admin.rng.sample(sorted(CONFIGS), 2)
    admin.alter(admin.any_topic(), {key: admin.rng.choice(CONFIGS[key]) for key in keys})


def shorten_retention(admin: Admin) -> None:
    """shortens a topic's retention while one of its groups is stopped"""
    topic = admin.any_topic()
    with admin.stopped([admin.rng.choice(admin.readers(topic))]):
        admin.clients.load(topic.name, 100 * topic.partitions)
        admin.alter(topic, {"retention.bytes": RETAINED_BYTES})
        admin.clients.load(topic.name, 100 * topic.partitions)
        time.sleep(NOTICE_S)
        if "hold" not in topic.features:
            admin.alter(topic, {"retention.bytes": ""})


def reset_offsets(admin: Admin) -> None:
    """stops a consumer, resets its group's offsets in a topic, and starts it again"""
    topic = admin.any_topic()
    client = admin.rng.choice([client for client in admin.readers(topic) if client.role != "share"])
    target = admin.rng.choice(("--to-earliest", "--to-latest", "--by-duration=5s"))
    words = ("group", "reset-offsets", client.name, "--topic", topic.name, target)
    with admin.stopped([client]):
        time.sleep(1)
        before = {p["partition"]: p["committed"] or 0 for p in admin.run(*words)["offsets"]}
        for p in admin.run(*words, "--execute")["offsets"]:
            offsets = [before[p["partition"]], p["new"]]
            admin.record("skip", topic.id, group=client.name, partition=p["partition"], offsets=offsets)


# ---- nodes ----


def undrain_all(admin: Admin) -> None:
    for node in admin.query("node", "list"):
        if node["drained"]:
            admin.run("node", "undrain", node["node"], "--wait")


def wait_alive(admin: Admin, node: Node) -> None:
    def alive() -> bool:
        return any(n["node"] == node.id and n["alive"] for n in admin.query("node", "list"))

    admin.wait(f"{node.name} is alive", alive)


def drain(admin: Admin) -> None:
    """drains and restarts a node, and forgets to undrain it"""
    undrain_all(admin)
    node = admin.rng.choice(admin.cluster.nodes)
    admin.run("node", "drain", node.id, "--wait")
    with admin.cluster.machines:
        node.stop()
        node.start()


def move(admin: Admin) -> None:
    """moves a partition to three random nodes"""
    undrain_all(admin)
    topic = admin.any_topic()
    nodes = ",".join(str(node.id) for node in admin.rng.sample(admin.cluster.nodes, 3))
    admin.run("partition", "move", f"{topic.name}/{admin.rng.randrange(topic.partitions)}", "--to", nodes, "--wait")


def add_node(admin: Admin) -> None:
    """adds a node, unless there are five"""
    if len(admin.cluster.nodes) < NODES_MAX:
        with admin.cluster.machines:
            node = admin.cluster.join()
        wait_alive(admin, node)


def decommission(admin: Admin) -> None:
    """decommissions a node, after adding one if there are only three"""
    undrain_all(admin)
    node = admin.rng.choice(admin.cluster.nodes)
    if len(admin.cluster.nodes) == NODES_MIN:
        add_node(admin)

    def removed(_error: str = "") -> bool:
        return all(n["node"] != node.id for n in admin.query("node", "list"))

    node.leaving = True
    admin.run("node", "decommission", node.id, "--yes", "--wait", done=removed)
    with admin.cluster.machines:
        admin.wait(
            f"{node.name} is removed", lambda: node not in admin.cluster.nodes or admin.cluster.has_removed(node)
        )


def replace(admin: Admin) -> None:
    """loses a node's disk, and replaces it with an empty one"""
    undrain_all(admin)
    node = admin.rng.choice(admin.cluster.nodes)
    with admin.cluster.machines:
        node.kill()
        for directory in node.log_dirs:
            shutil.rmtree(directory)
            os.mkdir(directory)
        admin.run("node", "replace", node.id, "--yes")
        node.start()
        admin.wait(f"{node.name} serves", lambda: node.serves)
    admin.run("node", "undrain", node.id, "--wait")


# ---- the bucket ----


def end_tiering(admin: Admin, topic: Topic) -> None:
    """The command warns that it deletes records. LOST can miss a consumer that skips them and commits at once."""

    def describe() -> list[dict]:
        return admin.query("topic", "describe", topic.name)["partitions"]

    local_starts = [(p.get("tiered") or {}).get("local_start", 0) for p in describe()]
    off = {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true", "local.retention.bytes": ""}
    admin.alter(topic, off)
    admin.wait(
        "the records in the bucket are deleted",
        lambda: all(p["log_start"] >= start for p, start in zip(describe(), local_starts, strict=False)),
    )
    for number, p in enumerate(describe()):
        admin.record("skip", topic.id, group=None, partition=number, offsets=[0, p["log_start"]])


def switch_tiering(admin: Admin) -> None:
    """switches tiering on or off for a topic that is not compacted"""
    topic = admin.any_topic(without="compaction")
    if topic is None:
        return
    if "tiering" in topic.features:
        topic.held = False  # the records that are only in the bucket are deleted, read or not
        end_tiering(admin, topic)
    else:
        admin.alter(topic, FEATURES["tiering"])
    topic.features ^= {"tiering"}


def back_up(admin: Admin) -> int:
    """takes a restore point"""
    points = []
    admin.wait("a point is complete", lambda: points.append(admin.run("backup", "now")) or points[-1]["complete"])
    return points[-1]["point"]


def finish_restore(admin: Admin) -> None:
    admin.run("restore", "finish", done=lambda error: "no restore" in error.lower())


def restore_from(admin: Admin, point: int, topic: Topic, copy: Topic, *more: str) -> None:
    options = ["--as", copy.name, *more] if copy.name != topic.name else more
    admin.introduce(copy, "restore", "--from", admin.bucket, "--point", point, "--topic", topic.name, *options)
    admin.run("restore", "status", "--wait")


def restore_as(admin: Admin) -> None:
    """restores a topic beside the original, and forgets to finish the restore"""
    finish_restore(admin)
    topic = admin.any_topic()
    restore_from(admin, back_up(admin), topic, admin.copy_of(topic))


def restore_cancel(admin: Admin) -> None:
    """starts to restore a topic beside the original, and cancels that at once or when it is ready"""
    finish_restore(admin)
    topic = admin.any_topic()
    name = admin.copy_of(topic).name
    options = ("--point", back_up(admin), "--topic", topic.name, "--as", name, "--no-wait")
    admin.run("restore", "--from", admin.bucket, *options, done=lambda error: "another restore" in error)
    if admin.rng.random() < 0.5:
        admin.run("restore", "status", "--wait")
    admin.run("restore", "cancel", "--yes", done=lambda error: "no restore" in error.lower())
    admin.wait(f"topic {name} is gone", lambda: admin.id_of(name) is None)


def restore(admin: Admin) -> None:
    """deletes a topic, and restores it from a point of a few seconds earlier"""
    finish_restore(admin)
    topic = admin.any_topic()
    point = back_up(admin)
    time.sleep(NOTICE_S)
    admin.delete(topic, "--purge")
    restore_from(admin, point, topic, dataclasses.replace(topic))
    finish_restore(admin)


def has_started(error: str) -> bool:
    return "another restore" in error or "the restore has failed" in error


def schedule_restore(admin: Admin) -> None:
    """takes a restore point while scheduled records come due, purges their topics, and restores both"""
    finish_restore(admin)
    timers = Timers.create(admin)
    timers.write(15)
    point = back_up(admin)
    time.sleep(NOTICE_S)
    timers.delete(admin, [timers.name, timers.target], "--purge")
    topics = ("--topic", timers.name, "--topic", timers.target)
    admin.run("restore", "--from", admin.bucket, "--point", point, *topics, done=has_started)
    admin.run("restore", "status", "--wait")
    finish_restore(admin)


def preferably_tiered(admin: Admin) -> Topic:
    tiered = [topic for topic in admin.topics.values() if "tiering" in topic.features]
    return admin.rng.choice(tiered) if tiered else admin.any_topic()


def restore_early(admin: Admin) -> None:
    """deletes a topic, restores it, and opens it before its tiered history is copied"""
    finish_restore(admin)
    topic = preferably_tiered(admin)
    point = back_up(admin)
    time.sleep(NOTICE_S)
    admin.delete(topic, "--purge")
    restore_from(admin, point, topic, dataclasses.replace(topic), "--open-early")
    finish_restore(admin)
    admin.run("restore", "status", "--wait")


def restore_damaged(admin: Admin) -> None:
    """restores a topic from a copy of the backup that lacks segments, resumes, accepts the loss, and cancels"""
    finish_restore(admin)
    topic = preferably_tiered(admin)
    name = admin.copy_of(topic).name
    point = back_up(admin)
    folder = Path(admin.bucket.removeprefix("file://") + "-" + name)
    with contextlib.suppress(shutil.Error):  # the cluster deletes expired objects meanwhile
        shutil.copytree(admin.bucket.removeprefix("file://"), folder, copy_function=os.link)
    for group in folder.glob("*/groups/*"):
        for segment in sorted(group.glob("seg-*"))[1::2]:
            segment.unlink()
    options = ("--point", point, "--topic", topic.name, "--as", name, "--no-wait")
    admin.run("restore", "--from", f"file://{folder}", *options, done=has_started)
    admin.run("restore", "status", "--wait", done=lambda error: "has failed" in error)
    admin.run("restore", "resume", "--allow-partial")
    admin.run("restore", "accept-loss", "--yes", done=lambda error: "no segment is lost" in error)
    admin.wait("the loss is accepted", lambda: not admin.query("restore", "status")["needs_origin"])
    admin.run("restore", "cancel", "--yes", done=lambda error: "no restore" in error.lower())
    shutil.rmtree(folder)


def bucket_tool(admin: Admin, expected: int, verb: str, *options: str) -> None:
    words = ["bucket", verb, admin.bucket, *options]
    result = subprocess.run([admin.cluster.cairnd, *words], capture_output=True, text=True, check=False)
    output = (result.stdout + result.stderr).strip()
    admin.record("command", "cairnd " + " ".join(words), status=result.returncode, stderr=result.stderr.strip())
    if result.returncode != expected:
        raise CommandFailed(f"cairnd bucket {verb} exits with {result.returncode}, not {expected}: {output}")


def bucket_full(admin: Admin) -> None:
    """fills the bucket, resets the backup, enlarges the bucket, and verifies the new backup"""
    finish_restore(admin)
    back_up(admin)
    admin.wait("the bucket has no free space", lambda: admin.resize_store(shutil.disk_usage(admin.store).used))

    def is_full() -> bool:
        admin.attempt("backup", "now")
        return json.loads(admin.attempt("backup", "status", "--json").stdout or "{}").get("bucket_full", False)

    admin.wait("the cluster reports the full bucket", is_full)
    admin.run("backup", "reset", "--yes", done=lambda error: "bucket is full can be reset" in error)
    admin.resize_store(STORE_BYTES)
    back_up(admin)
    bucket_tool(admin, 0, "verify")


def bucket_corrupt(admin: Admin) -> None:
    """corrupts the newest full copies and packs until the cluster reports that, and then brings them back"""
    back_up(admin)
    folder = Path(admin.bucket.removeprefix("file://"))
    newest = sorted(
        [*folder.glob("*/groups/*/full-*"), *folder.glob("*/packs/*")], key=lambda path: path.stat().st_mtime
    )
    intact = {path: path.read_bytes() for path in newest[-20:]}

    def is_reported() -> bool:
        return "backup_objects_unreadable" in admin.attempt("cluster", "check", "--json").stdout

    for path, data in intact.items():
        path.write_bytes(bytes(byte ^ 1 for byte in data))
    admin.run("config", "set", *(f"{key}={value}" for key, value in FAST_VERIFICATION.items()))
    admin.wait("the corrupt objects are reported", is_reported)
    for path, data in intact.items():
        path.write_bytes(data)
    admin.run("config", "set", *(f"{key}=" for key in FAST_VERIFICATION))
    back_up(admin)
    bucket_tool(admin, 0, "verify")


def bucket_delete(admin: Admin) -> None:
    """tries to delete the running cluster's folder in the bucket, which must be refused"""
    back_up(admin)
    for folder in Path(admin.bucket.removeprefix("file://")).glob("*/points"):
        bucket_tool(admin, 1, "delete", "--cluster", folder.parent.name, "--execute")


OPERATIONS = {
    f.__name__.replace("_", "-"): f
    for f in (
        recreate,
        purge,
        undelete,
        undelete_as,
        undelete_over,
        add_partitions,
        delete_records,
        change_configs,
        shorten_retention,
        reset_offsets,
        drain,
        move,
        add_node,
        decommission,
        replace,
        switch_tiering,
        back_up,
        restore_as,
        restore_cancel,
        restore,
        restore_early,
        restore_damaged,
        bucket_full,
        bucket_corrupt,
        bucket_delete,
        mirror_pause,
        mirror_promote,
        mirror_force,
        mirror_reverse,
        schedule,
        schedule_undelete,
        schedule_restore,
        schedule_promote,
    )
}
