#!/usr/bin/env python3
"""A mirror of another Cairn cluster has every record at its offset, while nodes on both sides are killed. It
tells if the source removed tombstones while the mirror was paused.
Usage: from_cairn.py BUILD_DIR"""

import json
import pathlib
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))

import wire
from cluster import check, newest_version, wait_until
from locksmith import Locksmith

LIMIT_S = 120
COMPACTS_SOON = {"retention.check.interval.ms": 500}
INTERRUPTION_S = 6  # a mirror notices one of more than 5 s
WARNING, NOTE = "If that was no erasure, the topic", "while the mirror was behind"
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
PARTITIONS = 3


def write(source, codecs):
    for codec in codecs:
        lines = "".join("%d:%s\n" % (i, codec * 40) for i in range(60))
        source.run("produce --topic orders --key-delimiter : --compression " + codec, stdin=lines)


def hide_the_same(source, target):
    line = "consume --json --topic orders --timeout 2s"
    wanted = source.attempt(line)[1]
    copied = target.attempt(line, "plain")[1]
    return "INCOMPLETE" in wanted and sorted(wanted.splitlines()) == sorted(copied.splitlines())


def wait_equal(source, target, *options):
    line = " ".join(("consume --json --topic orders", *options))
    wanted = sorted(source.run(line).splitlines())
    wait_until(
        line + " is equal", lambda: sorted(target.attempt(line, "plain")[1].splitlines()) == wanted, LIMIT_S, 0.2
    )


def keys_of(side, topic, profile=None):
    return {json.loads(line)["key"] for line in side.run(f"consume --json --topic {topic}", profile).splitlines()}


def miss_a_tombstone(source, target, topic, usual):
    """The source's topic has the config @usual, except while its mirror is paused."""
    removes = "-c cleanup.policy=compact -c delete.retention.ms=1000"
    source.run(f"topic create {topic} --partitions 1 -c segment.ms=500 -c max.compaction.lag.ms=1000 {removes}")
    source.run(f"topic alter {topic} -c {usual} --yes")
    source.run(f"produce --topic {topic} --key-delimiter :", stdin="gone:1\nkept:1\n")
    target.run(f"mirror create {topic} --from {source.cluster.nodes[1].kafka_address} --topics {topic}")
    target.until(f"mirror describe {topic}", "following")
    target.run(f"mirror pause {topic}")
    target.until(f"mirror describe {topic}", "paused")
    time.sleep(INTERRUPTION_S)  # the fetch that was under way ends too
    source.run(f"topic alter {topic} {removes} --yes")
    source.run(f"produce --topic {topic} --json", stdin='{"key": "gone", "value": null}\n')

    def is_compacted():
        source.run(f"produce --topic {topic} --key-delimiter :", stdin="kept:2\n")
        return keys_of(source, topic) == {"kept"}

    wait_until("the source has removed the tombstone", is_compacted, LIMIT_S, 0.5)
    source.run(f"topic alter {topic} -c {usual} --yes")
    target.run(f"mirror resume {topic}")


def shorten_retention_during_a_pause(source, target):
    miss_a_tombstone(source, target, "guests", "delete.retention.ms=86400000")
    target.until("mirror describe guests", NOTE)
    check(keys_of(target, "guests", "plain") == {"gone", "kept"}, "the copy has not missed the tombstone")
    check(NOTE not in target.attempt("cluster check")[1], "holes in a compacted topic are a warning")
    target.run("mirror promote guests", says=NOTE)
    target.run("mirror delete guests --yes")


def the_warning_outlasts_a_promotion(source, target):
    miss_a_tombstone(source, target, "members", "cleanup.policy=delete")
    target.until("mirror describe members", WARNING)
    target.run("mirror promote members", says=WARNING)
    target.until("mirror describe members", WARNING)
    target.run("mirror delete members --yes")


def compact_during_a_pause(source, target):
    miss_a_tombstone(source, target, "users", "cleanup.policy=delete")
    target.until("cluster check", WARNING)
    check(keys_of(target, "users", "plain") == {"gone", "kept"}, "the copy has not missed the tombstone")
    target.run("mirror check users", says="To fix it, repeat the erasure here")
    standby = f"--source {target.cluster.bootstrap()} --from {target.cluster.kafka_bootstrap()}"
    source.run(f"mirror switchover users {standby} --strict --yes", status=1, says=WARNING)
    target.run("erase key users gone --yes", "plain")  # which explains the holes
    wait_until("it is only a note", lambda: WARNING not in target.attempt("cluster check")[1], LIMIT_S)
    target.until("mirror describe users", NOTE)
    check(WARNING not in target.run("mirror describe users"), "the erasure has not ended the warning")
    source.run(f"mirror switchover users {standby} --yes", says=NOTE)


def main(build_dir):
    with (
        Locksmith.of_new_cluster(build_dir, 1, COMPACTS_SOON) as source,
        Locksmith.of_new_cluster(build_dir, 3) as target,
    ):
        for side in source, target:
            side.until("cluster upgrade", f"version {newest_version()}")
        origin = source.cluster.nodes[1]
        source.run("topic create orders --partitions %d" % PARTITIONS)
        write(source, CODECS)
        source.run("topic delete-records orders --before-offset 7 --yes")
        target.run("mirror create old --from %s --topics orders" % origin.kafka_address)
        wait_equal(source, target)

        with wire.Native(origin) as client:
            wait_until(
                "there is a coordinator", lambda: not client.ask("find_coordinator", groups="g").errors(), LIMIT_S
            )
            client.begin_transaction("left open", "orders")
        target.cluster.nodes[2].kill()
        write(source, CODECS[:2])
        origin.kill()
        origin.start()
        target.cluster.nodes[2].start()
        source.cluster.wait_leaders("orders", LIMIT_S)
        write(source, CODECS[2:])
        source.run("topic delete-records orders --before-offset 30 --yes")
        wait_equal(source, target, "--uncommitted")
        wait_until("both hide the same records", lambda: hide_the_same(source, target), LIMIT_S, 0.2)
        old = target.run("mirror describe old")
        check(WARNING not in old and NOTE not in old, "a topic without holes has a note about them")
        target.run("mirror delete old --delete-topics --yes")
        shorten_retention_during_a_pause(source, target)
        the_warning_outlasts_a_promotion(source, target)
        compact_during_a_pause(source, target)


if __name__ == "__main__":
    main(str(pathlib.Path(sys.argv[1]).resolve()))
