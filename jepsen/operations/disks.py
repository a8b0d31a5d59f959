"""Operations on the nodes' disks: one fills up and is freed, each node gets another, and one is emptied.

checkers/operations.py compares how long producers wait during them with how long they wait during a rolling restart.
"""

import contextlib
import json
import os
import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

from cluster import KAFKA, Node

from .actions import undrain_all
from .admin import COMMAND_LIMIT_S, Admin, CommandFailed

MB = 10**6
LEFT_BYTES = 128 * MB  # of the disk that is to fill up
STEP_BYTES = 20 * MB
RECORD_BYTES = 100000
TOOLS = "kafka-tools"  # the name of their command among the programs


@contextlib.contextmanager
def measured(admin: Admin, what: str) -> Iterator[None]:
    begin = admin.cluster.recorder.now()
    yield
    admin.record("measured", what, begin=begin)


def restart_in_turn(admin: Admin, nodes: list[Node], change: Callable[[Node], None]) -> None:
    undrain_all(admin)
    for node in nodes:
        admin.run("node", "drain", node.id, "--wait")
        with admin.cluster.machines:
            node.stop()
            change(node)
            node.start()
        admin.run("node", "undrain", node.id, "--wait")


def measure_rolling_restart(admin: Admin) -> None:
    """Once in a run."""
    if not any(op.f == "measured" for op in list(admin.cluster.recorder.ops)):
        with measured(admin, "rolling restart"):
            restart_in_turn(admin, admin.cluster.nodes, lambda _: None)


# ---- a full node ----


@contextlib.contextmanager
def shrunk(admin: Admin, node: Node) -> Iterator[None]:
    """Another program's file leaves only a little of each of the node's disks."""
    paths = [Path(disk.path, "other-program") for disk in node.disks]
    with admin.cluster.machines:
        for path in paths:
            with path.open("wb") as file:
                os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(path).free - LEFT_BYTES)
                os.fsync(file.fileno())
    yield
    with admin.cluster.machines:
        for path in paths:
            path.unlink(missing_ok=True)


def is_full(node: Node) -> bool | None:
    """None: the node has not answered."""
    try:
        return any(s["log_bytes"] > s["log_bytes_max"] for s in json.loads(node.ask("cluster", "status"))["shards"])
    except subprocess.SubprocessError:
        return None


def fill_node(admin: Admin) -> None:
    """fills one node until it falls behind, and frees it with a lower retention, as the runbook says"""
    measure_rolling_restart(admin)
    name = f"ballast-{next(admin.numbers)}"
    options = ("--partitions", 1, "--config=backup.enable=false")
    admin.run("topic", "create", name, *options, done=lambda error: "already exists" in error)

    def partition() -> dict:
        return admin.query("topic", "describe", name)["partitions"][0]

    def write_more() -> bool:
        admin.attempt("bench", "produce", name, "--size", RECORD_BYTES, "--records", STEP_BYTES // RECORD_BYTES)
        return True

    replicas = partition()["replicas"]
    node = admin.rng.choice([node for node in admin.cluster.nodes if node.id in replicas])
    with measured(admin, "fill-node"), shrunk(admin, node):
        admin.wait(f"{node.name} is full", lambda: write_more() and is_full(node) is True)
        admin.wait(f"{node.name} falls behind", lambda: write_more() and node.id not in partition()["in_sync"])
        # What is left begins before the end of the node's log, so that no snapshot replaces the log.
        admin.run("topic", "alter", name, f"--config=retention.bytes={3 * STEP_BYTES}", "--yes")
        admin.wait(f"{node.name} catches up", lambda: node.id in partition()["in_sync"])
        admin.wait(f"{node.name} has room", lambda: is_full(node) is False)
    admin.run("topic", "delete", name, "--purge", done=lambda _: admin.id_of(name) is None)


# ---- a second disk ----


def add_disk(admin: Admin) -> None:
    """gives each node that has one disk a second one, in a rolling restart"""
    measure_rolling_restart(admin)
    with measured(admin, "add-disk"):
        restart_in_turn(admin, [node for node in admin.cluster.nodes if len(node.disks) == 1], Node.add_disk)
    for node in admin.cluster.nodes:
        if sorted(log_dirs(admin, node)) != sorted(node.log_dirs):
            raise CommandFailed(f"{node.name} does not use both {' and '.join(node.log_dirs)}")


def kafka_tool(admin: Admin, name: str, *words: object, until: Callable[[str], bool]) -> str:
    """Repeats one of Kafka's tools until it succeeds with an output that satisfies @until, and returns that."""
    command = [*admin.kafka_tools, f"org.apache.kafka.tools.{name}", *map(str, words)]
    command += ["--bootstrap-server", admin.cluster.bootstrap(KAFKA)]
    outputs = []

    def succeeds() -> bool:
        result = subprocess.run(command, capture_output=True, text=True, timeout=COMMAND_LIMIT_S, check=False)
        admin.record("command", " ".join(command[-len(words) - 3 :]), status=result.returncode, stderr=result.stderr)
        outputs.append(result.stdout)
        return result.returncode == 0 and until(result.stdout)

    admin.wait(f"{name} {words[0]} succeeds", succeeds)
    return outputs[-1]


def log_dirs(admin: Admin, node: Node) -> dict[str, list[tuple[str, int]]]:
    """The partitions in each directory, as kafka-log-dirs lists them. Coordinators stay with their log."""
    output = kafka_tool(admin, "LogDirsCommand", "--describe", "--broker-list", node.id, until=lambda o: "logDir" in o)
    found = {}
    for directory in json.loads(output.splitlines()[-1])["brokers"][0]["logDirs"]:
        names = [p["partition"].rsplit("-", 1) for p in directory["partitions"] if not p["isFuture"]]
        found[directory["logDir"]] = [(topic, int(number)) for topic, number in names if not topic.startswith("__")]
    return found


def empty_by(admin: Admin, what: str, move: Callable[[Node, str, list[tuple[str, int]]], None]) -> None:
    """@move gets the node, its fuller directory and the partitions in that."""
    if any(len(node.disks) == 1 for node in admin.cluster.nodes):
        add_disk(admin)
    undrain_all(admin)
    node = admin.rng.choice(admin.cluster.nodes)
    before = log_dirs(admin, node)
    source = max(before, key=lambda directory: len(before[directory]))
    if not before[source]:
        return  # it has just joined
    with measured(admin, what):
        move(node, source, before[source])
    after = log_dirs(admin, node)
    if after[source] or not set(before[source]) <= {p for partitions in after.values() for p in partitions}:
        raise CommandFailed(f"{what} has ended, but {node.name} has {after} after {before}")


def empty_disk(admin: Admin) -> None:
    """moves all replicas on one disk of a node to its other disk, with cairn"""

    def move(node: Node, source: str, _partitions: list[tuple[str, int]]) -> None:
        admin.run("partition", "move", "--node", node.id, "--from-dir", source, "--wait")

    empty_by(admin, "empty-disk", move)


def reassign_disk(admin: Admin) -> None:
    """moves all replicas on one disk of a node to its other disk, with kafka-reassign-partitions"""

    def move(node: Node, source: str, partitions: list[tuple[str, int]]) -> None:
        target = next(directory for directory in node.log_dirs if directory != source)
        plan = []
        for topic, number in partitions:
            replicas = admin.query("topic", "describe", topic)["partitions"][number]["replicas"]
            directories = [target if replica == node.id else "any" for replica in replicas]
            plan.append({"topic": topic, "partition": number, "replicas": replicas, "log_dirs": directories})
        path = Path(admin.cluster.folder.path, "reassignment.json")
        path.write_text(json.dumps({"version": 1, "partitions": plan}), encoding="utf-8")
        tool, file = "reassign.ReassignPartitionsCommand", ("--reassignment-json-file", path)
        kafka_tool(admin, tool, "--execute", "--additional", *file, until=lambda output: "Successfully" in output)
        kafka_tool(admin, tool, "--verify", *file, until=lambda o: o.count("completed successfully") == len(plan))

    empty_by(admin, "reassign-disk", move)


OPERATIONS = {f.__name__.replace("_", "-"): f for f in (fill_node, add_disk, empty_disk, reassign_disk)}
