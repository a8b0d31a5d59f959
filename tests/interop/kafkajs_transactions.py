"""kafkajs producers go on without an error after each kind of abort, and after their coordinators have moved."""

import argparse
import json
import os
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.dirname(HERE), os.path.join(HERE, "../integration")]

from cairntest import Cairn, Cluster, check, say, wait_until  # noqa: E402
from clients import KafkaJs  # noqa: E402

PRODUCERS = 6
ABORTED = 999  # the value and the offset of all aborted transactions
ABORTS = ["", "send", "offsets", "send offsets", "offsets send", "both"]  # the steps before the abort


class Producers:
    """The program programs/kafkajs/transactions.js, and the values that it has committed."""

    def __init__(self, process: "subprocess.Popen[str]") -> None:
        self.process = process
        self.commits = 0

    def take(self, steps: str) -> None:
        assert self.process.stdin is not None
        assert self.process.stdout is not None
        print(steps, file=self.process.stdin, flush=True)
        errors = json.loads(self.process.stdout.readline())
        check(errors == [], f"{steps}: {errors}")

    def work(self, steps: str = "send offsets") -> str:
        """The steps of the next transaction that will be committed, without its commit."""
        self.commits += 1
        return " ".join(["begin"] + [f"{step}={self.commits}" for step in steps.split()])


def aborts(producers: Producers) -> None:
    producers.take(f"{producers.work()} commit")  # on a new cluster, the connections are older than the coordinators
    for before in ABORTS:
        abort = " ".join(["begin"] + [f"{step}={ABORTED}" for step in before.split()] + ["abort"])
        producers.take(f"{abort} {producers.work()} commit {abort} {abort} {producers.work('offsets send')} commit")
    producers.take(f"begin commit begin offsets={ABORTED} abort {producers.work('both')} commit")


def drain(cairn: Cairn, node: int) -> None:
    cairn.run(f"node drain {node} --wait")
    time.sleep(3)  # a coordinator closes the older connections within a second, and the client cannot tell when


def moves(producers: Producers, cairn: Cairn) -> None:
    """kafkajs fails if a coordinator moves during a request, so no leadership may still be returning by then."""

    def leaders_of_first() -> int:
        return int(cairn.json("node list")[0]["leaders"])

    producers.take(producers.work())
    leaders = leaders_of_first()
    drain(cairn, 1)
    producers.take(f"commit {producers.work()} commit")
    cairn.run("node undrain 1")
    wait_until("node 1 has its leaderships back", lambda: leaders_of_first() >= leaders, 120, 0.5)
    drain(cairn, 2)
    producers.take(f"{producers.work('offsets send')} commit")


def check_results(cairn: Cairn, commits: int) -> None:
    expected = sorted(f"producer-{i} {n + 1}" for i in range(PRODUCERS) for n in range(commits))
    wait_until("each committed record once", lambda: sorted(cairn.run("consume out").splitlines()) == expected, 60, 0.5)
    for i in range(PRODUCERS):
        offsets = [p["committed"] for p in cairn.json(f"group describe group-producer-{i}")["offsets"]]
        check(offsets[0] == commits, f"group {i} has the offsets {offsets}, but {commits} was committed last")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build-dir", required=True)
    parser.add_argument("--moves", action="store_true", help="also move the coordinators, which depends on timing")
    options = parser.parse_args()
    client = KafkaJs()
    client.prepare()
    with Cluster.started(os.path.abspath(options.build_dir), nodes=3, config={"log.max.bytes": "1G"}) as cluster:
        cairn = Cairn(cluster)
        cairn.run("topic create out --partitions 3")
        program = os.path.join(HERE, "programs/kafkajs/transactions.js")
        with subprocess.Popen(
            ["node", program, cluster.kafka_bootstrap(), "out", str(PRODUCERS)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env={**os.environ, **client.environment()},
        ) as process:
            producers = Producers(process)
            aborts(producers)
            if options.moves:
                moves(producers, cairn)
        check_results(cairn, producers.commits)
    say(f"{PRODUCERS} producers have committed {producers.commits} transactions each")


if __name__ == "__main__":
    main()
