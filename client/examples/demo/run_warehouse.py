"""Starts three nodes, MinIO, a producer of payments, and Kafka Connect with Apache Iceberg's sink. Kills the nodes and
the Connect worker, aborts transactions, and adds a field to the schema. Then proves that the Iceberg table has each
committed payment exactly once."""

import argparse
import contextlib
import json
import random
import re
import sqlite3
import time
from collections.abc import Callable, Iterator
from typing import Any

from screen import Screen
from stage import PYTHON, Failure, Stage, main, parser_for, positive
from warehouse_tools import HOME, install

TOPIC, CONTROL_TOPIC = "payments.charged", "control-iceberg"
TASKS, COORDINATOR = "connect-warehouse", "connect-warehouse-coord"  # the sink's consumer groups
JSON = {"Content-Type": "application/json"}
PATIENCE_S = 300
TASK_FAILURES_MAX = 20
WRONG_SETTINGS = {
    "isolation": {"consumer.override.isolation.level": "read_uncommitted"},  # Connect's default
    "schema": {"iceberg.tables.evolve-schema-enabled": "false"},  # the sink's default
}
WRONG_RESETS = {"rewind": "--to-earliest", "skip": "--to-latest"}


class Show:
    def __init__(self, stage: Stage, arguments: argparse.Namespace) -> None:
        self.stage, self.arguments = stage, arguments
        self.mistakes: list[str] = getattr(arguments, "mistakes", [])
        self.dice = random.Random(arguments.seed)
        self.tools = install()
        self.screen = Screen(stage, self.content)
        self.task_failures = 0

    # ---- starting

    def start_minio(self) -> None:
        stage, key_id, secret = self.stage, "warehouse", "not-a-real-secret"
        # No S3 client may find the user's own account, or look for one.
        stage.env = {k: v for k, v in stage.env.items() if not k.startswith(("AWS_", "MINIO_", "PYICEBERG_"))}
        stage.env.update(CAIRN_S3_ENDPOINT=stage.url("minio"), CAIRN_S3_KEY_ID=key_id, CAIRN_S3_SECRET=secret)
        stage.env.update(AWS_EC2_METADATA_DISABLED="true", HOME=str(stage.dir))
        stage.env.update(MINIO_ROOT_USER=key_id, MINIO_ROOT_PASSWORD=secret, MINIO_BROWSER="off", MINIO_UPDATE="off")
        (stage.dir / "minio.data/warehouse").mkdir(parents=True)  # the bucket
        stage.start(
            "minio", self.tools / "minio/bin/minio", "server", "--address", stage.address("minio"), "minio.data"
        )
        stage.until(lambda: stage.http("minio", "/minio/health/cluster")[0] == 200, "MinIO is ready")

    def start_connect(self) -> None:
        stage = self.stage
        stage.env.update(CAIRN_CONNECT=stage.url("connect"), CAIRN_CATALOG=str(stage.dir / "catalog.db"))
        # Without an offset, the sink's coordinator would skip the files that were reported before an early crash.
        self.reset(COORDINATOR, CONTROL_TOPIC, "--to-earliest")
        java = ["java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"]
        java += [f"-Djava.io.tmpdir={stage.dir}", "-cp", f"{self.tools}/jars/*"]
        stage.start("connect", *java, "org.apache.kafka.connect.cli.ConnectDistributed", HOME / "worker.properties")
        self.until(lambda: stage.http("connect", "/health")[0] == 200, "the Connect worker is ready")
        connector = json.loads((HOME / "connector.json").read_text())
        for mistake in self.mistakes:
            connector["config"] |= WRONG_SETTINGS.get(mistake, {})
        status, response = stage.http("connect", "/connectors", connector, JSON, PATIENCE_S)
        if status != 201:
            raise Failure(f"Connect does not create the connector: {response}")

    def start_producer(self, version: int) -> None:
        options = {"version": version, "seed": self.arguments.seed, "journal": "payments.journal"}
        self.stage.start("producer", PYTHON, HOME / "producer.py", once=True, **options)
        self.await_payments()

    def stop_producer(self) -> None:
        self.stage.processes["producer"].terminate()
        self.until(lambda: "producer" not in self.stage.processes, "the producer has ended")

    # ---- watching

    def until(self, condition: Callable[[], object], what: str) -> None:
        self.screen.until(condition, what, PATIENCE_S)

    def transactions(self, committed: bool) -> list[dict[str, Any]]:
        return [line for line in self.stage.lines("payments.journal") if line["committed"] == committed]

    def content(self) -> Iterator[str]:
        tasks = self.supervise_tasks()
        committed, aborted = (sum(len(t["payments"]) for t in self.transactions(c)) for c in (True, False))
        yield f"{committed} payments committed, {aborted} aborted; the sink's tasks: {tasks}"

    def supervise_tasks(self) -> str:
        """Restarts failed tasks, which Connect never does by itself. Returns the states of all."""
        status, response = self.stage.http("connect", "/connectors/warehouse/status", seconds=1)
        tasks = response["tasks"] if status == 200 else []
        for task in tasks:
            if task["state"] == "FAILED":
                cause = re.findall(r"^(?:Caused by: )?(\S.*)", task["trace"], re.M)[-1]
                self.task_failures += 1
                if self.task_failures > TASK_FAILURES_MAX:
                    raise Failure(f"the sink keeps failing: {cause}")
                self.stage.note(f"task {task['id']} has failed, and starts again: {cause[:200]}")
                self.stage.http("connect", f"/connectors/warehouse/tasks/{task['id']}/restart", {}, JSON)
        return ", ".join(task["state"].lower() for task in tasks) or "none"

    def offsets(self, group: str, column: str = "committed") -> dict[int, int]:
        """By partition. Those that are not known now are left out."""
        time.sleep(0.4)  # callers ask in a loop
        output = self.stage.attempt("cairn", "group", "describe", group, "--json").stdout
        rows = json.loads(output)["offsets"] if output else []
        return {row["partition"]: row[column] for row in rows if row[column] is not None}

    def await_payments(self) -> None:
        count = len(self.transactions(True)) + 3
        self.until(lambda: len(self.transactions(True)) >= count, "the producer has committed more payments")

    def await_table(self) -> None:
        """Waits until the sink is done with the payments so far. A task commits its offsets together with a report of
        its files in the control topic. The coordinator commits its offset there when these files are in the table."""
        ends = {int(partition): end for line in self.transactions(True) for partition, end in line["ends"].items()}
        self.until(lambda: reached(self.offsets(TASKS), ends), "the tasks have written the payments to files")
        ends = self.stage.until(lambda: self.offsets(COORDINATOR, "end"), "the control topic has a leader")
        self.until(lambda: reached(self.offsets(COORDINATOR), ends), "the files are committed to the table")

    # ---- faults

    def reset(self, group: str, topic: str, where: str) -> None:
        command = ["cairn", "group", "reset-offsets", group, f"--topic={topic}", where, "--no-dry-run", "--yes"]
        self.until(lambda: self.stage.attempt(*command).returncode == 0, f"the offsets of {group} are reset")

    def kill_during_commit(self) -> None:
        """A lock on the catalog stops the next commit at its last step, when the tasks' offsets are committed."""
        stage = self.stage
        with contextlib.closing(sqlite3.connect(stage.env["CAIRN_CATALOG"], timeout=PATIENCE_S)) as catalog:
            catalog.execute("BEGIN IMMEDIATE")
            (location,) = catalog.execute("SELECT metadata_location FROM iceberg_tables").fetchone()
            current = stage.dir / "minio.data" / location.removeprefix("s3://")
            following = f"{int(current.name.partition('-')[0]) + 1:05}-*.metadata.json"
            self.until(lambda: any(current.parent.glob(following)), "the sink commits to the table")
            stage.kill("connect")
        stage.note("connect is killed after it has committed offsets, and before their rows are in the table")
        stage.start("connect")

    def reset_by_mistake(self, where: str) -> None:
        self.stage.kill("connect")
        self.await_payments()
        self.reset(TASKS, TOPIC, where)
        self.stage.note(f"the sink's offsets are reset by mistake: {where}")
        self.stage.start("connect")

    def kill_at_random(self, victim: str) -> None:
        self.stage.after(self.dice.uniform(0, 3), self.stage.crash, victim, self.dice.uniform(0.5, 3))
        self.until(lambda: not self.stage.timers, f"{victim} runs again")
        self.await_payments()

    def run(self) -> None:
        stage = self.stage
        print("Starting three nodes, MinIO, Kafka Connect and the producer ...")
        stage.start_cluster({TOPIC: 3, CONTROL_TOPIC: 1})
        self.start_minio()
        self.start_connect()
        self.start_producer(1)
        self.await_table()
        stage.note("the sink has created the table, and committed the first payments")
        self.kill_during_commit()
        self.await_table()
        self.stop_producer()
        stage.note('the producer leaves a transaction open; its next version adds the field "method"')
        self.start_producer(2)
        for _ in range(self.arguments.rounds):
            for victim in self.dice.sample(["node1", "node2", "node3"], 3):
                self.kill_at_random(victim)
            self.await_table()  # a restart of the worker must not hide that the sink is stuck
            self.kill_at_random("connect")
            self.await_table()
        for mistake, where in WRONG_RESETS.items():
            if mistake in self.mistakes:
                self.reset_by_mistake(where)
                self.await_payments()
                self.await_table()
        self.stop_producer()
        self.await_table()
        self.screen.draw(last=True)
        stage.env["CAIRN_PYTHON"] = str(self.tools / "python/bin/python")
        print(stage.run(stage.env["CAIRN_PYTHON"], HOME / "proof.py"), end="")


def reached(offsets: dict[int, int], ends: dict[int, int]) -> bool:
    return all(offsets.get(partition, -1) >= end for partition, end in ends.items())


if __name__ == "__main__":
    parser = parser_for("warehouse", __doc__)
    parser.add_argument("--rounds", type=positive, default=2, help="how often each node and the worker are killed")
    parser.add_argument(
        "--break",
        dest="mistakes",
        action="append",
        default=argparse.SUPPRESS,
        choices=[*WRONG_SETTINGS, *WRONG_RESETS],
        help="make a classic mistake, or several: the proof must fail",
    )
    main(parser, lambda stage, arguments: Show(stage, arguments).run(), "--warehouse")
