"""Lets the helpers of tests/ run the cairn command on a cluster under faults."""

import os

from cluster import CLIENT, KAFKA, Cluster
from waiting import wait_until

from cairntest import Cairn, TestFailure  # isort: skip (waiting has put it on the path)

LIMIT_S = 180
FAILURES = (TestFailure, ValueError, KeyError)  # a command has failed, or its JSON is missing or incomplete


class Command(Cairn):
    """It is also what Cairn and tests/interop/node_loss.py take for their cluster."""

    def __init__(self, cluster: Cluster) -> None:
        self.nodes, self.dir = cluster, cluster.folder.path
        super().__init__(self, cluster.cairn, timeout="15s")

    def log_in(self) -> None:
        self.nodes.require_logins()
        self.environment["CAIRN_PROFILE"] = os.environ["CAIRN_PROFILE"]

    def next_bootstrap(self) -> str:
        return self.nodes.bootstrap(CLIENT)

    def kafka_bootstrap(self) -> str:
        return self.nodes.bootstrap(KAFKA)

    def query(self, line: str):
        """The command's JSON. It is repeated while faults get in its way."""
        return wait_until(f"cairn {line}", lambda: [self.json(line)], LIMIT_S, 0.5, FAILURES)[0]

    def record(self, f: str, value: object) -> None:
        self.nodes.recorder.add("operator", "info", f, value)
