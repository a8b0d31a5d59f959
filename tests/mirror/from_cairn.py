#!/usr/bin/env python3
"""A mirror of another Cairn cluster has every record at its offset, while nodes on both sides are killed. It
tells if the source was compacted only while the mirror was paused.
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
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
PARTITIONS = 3


def write(source, codecs):
    for codec in codecs:
        lines = "".join("%d:%s\n" % (i, codec * 40) for i in range(60))
        source.run("produce --topic orders --key-delimiter : --compression " + codec, stdin=lines)


def wait_equal(source, target, *options):
    line = " ".join(("consume --json --topic orders", *options))
    wanted = sorted(source.run(line).splitlines())
    wait_until(
        line + " is equal", lambda: sorted(target.attempt(line, "plain")[1].splitlines()) == wanted, LIMIT_S, 0.2
    )


def keys_of(side, profile=None):
    return {json.loads(line)["key"] for line in side.run("consume --json --topic users", profile).splitlines()}


def compact_during_a_pause(source, target):
    configs = ("segment.ms=500", "max.compaction.lag.ms=1000", "delete.retention.ms=1000")
    source.run("topic create users --partitions 1 -c " + " -c ".join(configs))
    source.run("produce --topic users --key-delimiter :", stdin="gone:1\nkept:1\n")
    target.run("mirror create users --from %s --topics users" % source.cluster.nodes[1].kafka_address)
    target.until("mirror describe users", "following")
    target.run("mirror pause users")
    target.until("mirror describe users", "paused")
    time.sleep(2)  # for the fetch that is under way
    source.run("topic alter users -c cleanup.policy=compact --yes")
    source.run("produce --topic users --json", stdin='{"key": "gone", "value": null}\n')

    def is_compacted():
        source.run("produce --topic users --key-delimiter :", stdin="kept:2\n")
        return keys_of(source) == {"kept"}

    wait_until("the source has removed the tombstone", is_compacted, LIMIT_S, 0.5)
    source.run("topic alter users -c cleanup.policy=delete --yes")
    target.run("mirror resume users")
    warning, normal = "If that was no erasure, the topic", "while the mirror was behind"
    target.until("cluster check", warning)
    check(keys_of(target, "plain") == {"gone", "kept"}, "the copy has not missed the tombstone")
    target.run("mirror check users", says="To fix it, repeat the erasure here")
    old = target.run("mirror describe old")
    check(warning not in old and normal not in old, "a topic that was never compacted has a note about it")
    target.run("mirror delete old --delete-topics --yes")
    standby = f"--source {target.cluster.bootstrap()} --from {target.cluster.kafka_bootstrap()}"
    source.run(f"mirror switchover users {standby} --strict --yes", status=1, says=warning)
    target.run("mirror promote users", says=warning)
    target.until("mirror describe users", warning)
    target.run("erase key users gone --yes")  # which explains the holes
    target.until("mirror describe users", normal)
    check(warning not in target.run("mirror describe users"), "the erasure has not ended the warning")


def main(build_dir):
    with Locksmith.of_new_cluster(build_dir, 1) as source, Locksmith.of_new_cluster(build_dir, 3) as target:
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
        wait_equal(source, target)
        compact_during_a_pause(source, target)


if __name__ == "__main__":
    main(str(pathlib.Path(sys.argv[1]).resolve()))
