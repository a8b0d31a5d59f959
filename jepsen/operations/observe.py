"""Records the state of the cluster for the checkers: refused requests, logs, offsets and findings."""

import json
import re
import shlex
import threading
import time
import urllib.request

from cluster import Cluster
from network import address
from waiting import Deadline

from .admin import IDLE_GROUP, Admin
from .clients import AVRO_PREFIX
from .offset_fetch import fetch_offsets

HTTP = 9404
LEDGER_GROUP = "ledger"  # see mirrors.py
SAMPLE_S = 2
REPEAT_FIX_S = 15
ERRORS = re.compile(r'^cairn_request_errors_total\{protocol="kafka",api="(\w+)",code="(\w+)"\} (\d+)', re.MULTILINE)
ADVICE = re.compile(r"(--yes)|\badd (--[\w-]+)")
COMMAND = re.compile(r"\bcairn [^;,()]*")


class Refusals(threading.Thread):
    """Samples each node's counts of the Kafka requests that it has answered with an error."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(daemon=True)
        self.cluster, self.over = cluster, threading.Event()

    def run(self) -> None:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        while not self.over.wait(SAMPLE_S):
            for node in self.cluster.nodes:
                try:
                    text = opener.open(f"http://{address(node.number)}:{HTTP}/metrics", timeout=1).read().decode()
                except Exception:  # a fault may end the response anywhere
                    continue
                counts = [[api, code, int(count)] for api, code, count in ERRORS.findall(text)]
                self.cluster.recorder.add("operator", "info", "refusals", counts, node=node.id)


def assignments(admin: Admin) -> dict:
    """The partitions of each classic group. Its member knows no others until it refreshes its metadata."""
    groups = {client.name: admin.group(client.name) for client in admin.clients.consumers if client.role == "classic"}
    return {
        name: [[p["topic"], p["partition"]] for member in group["members"] for p in member["partitions"]]
        for name, group in groups.items()
    }


def snapshot(admin: Admin) -> dict:
    """The offsets and LOST counts of the groups, and then the committed records of the topics."""
    topics = {**admin.topics, **admin.copies}
    offsets = [
        [client.name, topics[p["topic"]].id, p["partition"], p["committed"] or 0, p["lost_records"] or 0]
        for client in admin.clients.consumers
        for p in admin.group(client.name)["offsets"]
        if p["topic"] in topics
    ]
    logs = []
    for name, topic in topics.items():
        records = []

        def read(name: str = name, records: list = records) -> bool:
            result = admin.attempt("consume", "--topic", name, "--format", "%p %o %v\\n")
            rows = [line.split(" ") for line in result.stdout.split("\n")[:-1]]
            records[:] = [[int(p), int(o), int(value.removeprefix(AVRO_PREFIX))] for p, o, value in rows]
            return result.returncode == 0

        admin.wait(f"{name} can be read", read)
        starts = [p["log_start"] for p in admin.query("topic", "describe", name)["partitions"]]
        groups = [client.name for client in admin.readers(topic)]
        logs.append(
            {"id": topic.id, "name": name, "groups": groups, "held": topic.held, "starts": starts, "records": records}
        )
    return {"offsets": offsets, "topics": logs}


def compare_offsets(admin: Admin) -> None:
    groups = [IDLE_GROUP, LEDGER_GROUP] + [client.name for client in admin.clients.consumers if client.role != "share"]
    for monitor in admin.clients.monitors:
        known = monitor.known_offsets()
        fetched = [fetch_offsets(admin.cluster, group) for group in groups]
        if None not in fetched:
            monitor.record("ok", "offsets", {"topic": known, "fetched": sum(fetched, [])})


def run_fix(admin: Admin, finding: dict) -> None:
    """Runs the commands of a fix as they are printed, with the finding's partitions for the placeholders. If one
    asks for confirmation or says which flag completes it, it runs again with that flag."""
    for command in COMMAND.findall(finding["fix"]):
        examples = re.findall(r"([\w.-]+)/(\d+)", finding["examples"]) if "TOPIC" in command else [("", "")]
        for topic, partition in examples:
            words = shlex.split(command.replace("TOPIC", topic).replace("PARTITION", partition))[1:]
            result = admin.attempt(*words)
            if advice := ADVICE.search(result.stdout + result.stderr):
                words.append(advice[1] or advice[2])
                result = admin.attempt(*words)
            line = shlex.join(["cairn", *words])
            admin.record("fix", line, code=finding["code"], status=result.returncode, stderr=result.stderr.strip())


def repair(admin: Admin, limit_s: float) -> None:
    """Runs the fix of each finding, until there is none or @limit_s have passed. Notes get one attempt."""
    deadline = Deadline(limit_s)
    tried: dict[tuple[str, str], float] = {}
    while True:
        result = admin.attempt("cluster", "check", "--json")
        check = json.loads(result.stdout) if result.stdout else {"healthy": False, "findings": []}
        admin.record("check", check["findings"], healthy=check["healthy"] and result.returncode == 0)
        fresh = [f for f in check["findings"] if (f["code"], f["fix"]) not in tried]
        if (check["healthy"] and not fresh) or deadline.passed():
            return
        for finding in check["findings"]:
            key = (finding["code"], finding["fix"])
            if key not in tried or (finding["severity"] != "note" and time.monotonic() > tried[key] + REPEAT_FIX_S):
                run_fix(admin, finding)
                tried[key] = time.monotonic()
        time.sleep(1)
