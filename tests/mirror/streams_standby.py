#!/usr/bin/env python3
"""Kafka Streams runs with exactly-once on a primary whose standby is cut off for two minutes, and purges its
repartition topics meanwhile. The standby must catch up by itself, and the applications must fail over with exact
counts. Usage: streams_standby.py BUILD_DIR"""

import json
import pathlib
import sys
import time

from move import APPLICATIONS, LIMIT_S, WORDS, Applications, same

# isort: split
from cluster import TestFailure, check, free_ports, newest_version, say, wait_until
from mirrors import Target
from relay import Relay

CUT_S = 120
WORK_EVERY_S = 20


def status_of(standby: Target) -> dict:
    return json.loads(standby.run("mirror status east --json"))


def add_relay(primary: Target) -> Relay:
    """The standby uses a listener of its own, so that the applications keep their connections."""
    node = primary.cluster.nodes[1]
    relay = Relay(free_ports(1)[0])
    node.term()
    far = ",far@127.0.0.1:%d" % relay.port
    command = [word + far if word.startswith("--kafka.listeners=") else word for word in node.command()]
    node.command = lambda extra: [*command, *extra]
    node.start(["--advertised.listeners=far@" + relay.address])
    primary.cluster.wait_formed()
    return relay


def await_standby(standby: Target) -> dict:
    """Records and offsets must be newer than this call."""
    begin = time.monotonic()

    def is_current() -> dict | None:
        since_s = time.monotonic() - begin
        status = status_of(standby)
        ages = status["offsets_age_seconds"], status["lag_seconds"]
        fresh = all(age is not None and 0 <= age < since_s for age in ages)
        has_all = len(status["topics"]) == 2 + 3 * len(APPLICATIONS)
        return status if fresh and has_all and status["state"] == "following" else None

    return wait_until("the standby is current", is_current, LIMIT_S, 1)


def run(primary: Target, standby: Target) -> None:
    relay = add_relay(primary)
    old, new = primary.cluster.kafka_bootstrap(), standby.cluster.kafka_bootstrap()
    for side in primary, standby:
        side.until("cluster upgrade", f"version {newest_version()}")
    for topic, partitions in {"events": 3, "words": 2, **{name + "-counts": 2 for name in APPLICATIONS}}.items():
        primary.run("topic create %s --partitions %d" % (topic, partitions))
    standby.run("mirror create east --from " + relay.address)
    applications = Applications(standby)
    applications.produce(old)
    applications.start_streams(old, "primary")
    applications.wait_counts(old)
    await_standby(standby)

    say("the standby is cut off")
    relay.open.clear()
    for _ in range(CUT_S // WORK_EVERY_S):
        applications.produce(old)
        time.sleep(WORK_EVERY_S)
    applications.wait_counts(old)
    check(status_of(standby)["state"] == "waiting", "the standby does not report the cut")
    relay.open.set()
    gaps = {note["topic"] for note in await_standby(standby)["notes"] if note["code"] == "gap"}
    check(len(gaps) == len(APPLICATIONS), "not each repartition topic has a gap: %s" % gaps)
    standby.until("cluster check", "healthy")

    say("the primary is lost")
    applications.tell("stop")
    applications.produce(old)  # nobody reads these in the primary
    await_standby(standby)
    relay.open.clear()
    standby.run("mirror promote east --force --yes")
    applications.produce(new)
    applications.start_streams(new, "standby")
    applications.wait_counts(new)
    applications.tell("stop")
    for name in APPLICATIONS:
        counts = standby.run("consume --topic %s-counts" % name).split()
        same(name, counts, ["w%d=%d" % (n % WORDS, n // WORDS + 1) for n in range(applications.produced)])


def main() -> None:
    build_dir = str(pathlib.Path(sys.argv[1]).resolve())
    try:
        with Target.of_new_cluster(build_dir, 1) as primary, Target.of_new_cluster(build_dir, 1) as standby:
            run(primary, standby)
    except TestFailure as failure:
        sys.exit("FAILED: %s" % failure)
    say("ok")


if __name__ == "__main__":
    main()
