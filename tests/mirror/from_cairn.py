#!/usr/bin/env python3
"""A mirror of another Cairn cluster has every record at its offset, while nodes on both sides are killed.
Usage: from_cairn.py BUILD_DIR"""

import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))

import wire
from cluster import newest_version, wait_until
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


if __name__ == "__main__":
    main(str(pathlib.Path(sys.argv[1]).resolve()))
