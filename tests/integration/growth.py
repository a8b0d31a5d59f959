#!/usr/bin/env python3
"""Nodes get more shards and disks at a restart: growth.py BUILD_DIR"""

import shutil
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, check, wait_until

LIMIT_S = 60
PARTITIONS = 6
CONFIG = {"log.file.bytes": "8M", "log.reserve.bytes": "8M", "log.max.bytes": "256M"}
RECORDS = [str(number) for number in range(60)]


def reshape(node, shards=None, dirs=()):
    """Sets `shards` and `log.dirs` for the next start. "data" stands for data.dir."""
    paths = [Path(node.data_dir if name == "data" else f"{node.cluster.dir}/{name}") for name in dirs]
    for path in paths:
        path.mkdir(exist_ok=True)
    flags = [f"--shards={shards}"] * (shards is not None) + [f"--log.dirs={','.join(map(str, paths))}"] * bool(paths)

    def command(extra=()):
        return [word for word in type(node).command(node, extra) if not word.startswith("--shards=")] + flags

    node.command = command


def await_growth_allowed(node):
    identity = Path(node.data_dir, "identity")
    wait_until("the identity has version 3", lambda: identity.read_bytes()[4] == 3, LIMIT_S)


def restart(node, expected_shards):
    if node.alive():
        node.kill()
    node.start()
    node.cluster.wait_formed(limit_s=LIMIT_S)
    shards = node.cluster.status(node)["shards"]
    check(len(shards) == expected_shards, f"node {node.id} has the shards {shards}")


def replicas(node):
    """The shard and the id of each replica of a stopped node, by group."""
    return {r["group"]: (s["shard"], r["replica"]) for s in node.fsck(0)["shards"] for r in s["replicas"]}


def each_kind_of_node_grows(program):
    with Cluster(program, config=CONFIG) as cluster:
        cairn = Cairn(cluster)
        one, two, three = cluster.nodes.values()
        reshape(one, shards=2)
        reshape(two, dirs=["a", "b"])
        reshape(three)
        cluster.start()
        cluster.wait_formed(limit_s=LIMIT_S)
        cluster.create_topic("t", PARTITIONS, 3, LIMIT_S)
        cairn.run("produce -t t", stdin="\n".join(RECORDS) + "\n")
        cairn.run(f"consume -t t --group g --from earliest --count {len(RECORDS)}")
        offsets = [p["committed"] for p in cairn.json("group lag g")["offsets"]]

        changes = ((one, {"shards": 4}, 4), (two, {"dirs": "abc"}, 3), (three, {"dirs": ["data", "e"]}, 2))
        for node, shape, shards in changes:
            await_growth_allowed(node)
            node.kill()
            before = replicas(node)
            reshape(node, **shape)
            warning = node.run(0, "--check-config").stderr
            check(("gets a smaller part" in warning) == (node is not one), warning)
            restart(node, shards)
            cairn.until(f"node undrain {node.id} --wait")
            node.kill()
            check(before.items() <= replicas(node).items(), f"node {node.id} has not kept its replicas")
            restart(node, shards)

        cluster.create_topic("u", PARTITIONS, 3, LIMIT_S)
        for node in cluster.running():
            wait_until(
                f"each shard of node {node.id} has a replica",
                lambda node=node: all(shard["groups"] > 0 for shard in cluster.status(node)["shards"]),
                LIMIT_S,
            )
        check(sorted(cairn.run("consume -t t").split()) == sorted(RECORDS), "records are lost")
        check([p["committed"] for p in cairn.json("group lag g")["offsets"]] == offsets, "offsets are lost")

        reshape(one)
        restart(one, 4)
        one.kill()
        reshape(one, shards=3)
        check("a node cannot lose shards" in one.run(2).stderr, "fewer shards are accepted")


def a_disk_is_retired_and_mistakes_are_refused(program):
    with Cluster(program, nodes=1, config=CONFIG) as cluster:
        cairn, node = Cairn(cluster), cluster.nodes[1]
        reshape(node)
        restart(node, 1)
        await_growth_allowed(node)
        node.kill()
        identity = Path(node.data_dir, "identity")
        old_identity = identity.read_bytes()

        reshape(node, dirs=["data", "a"])
        said = node.run(2, "--log.max.bytes=auto").stderr
        check("is on the same file system as" in said and identity.read_bytes() == old_identity, said)
        restart(node, 2)
        cluster.create_topic("t", PARTITIONS, 1, LIMIT_S)
        cairn.run("produce -t t", stdin="\n".join(RECORDS) + "\n")
        node.kill()

        newest_identity = identity.read_bytes()
        identity.write_bytes(old_identity)
        check("should be new, but holds replicas" in node.run(2).stderr, "an old identity is accepted")
        check("the identity is older" in str(node.fsck(3)["findings"]), "fsck accepts an old identity")
        identity.write_bytes(newest_identity)

        (log,) = Path(cluster.dir, "a").glob("shard-1.*")
        shutil.move(log, node.data_dir)
        reshape(node)
        restart(node, 2)
        check(sorted(cairn.run("consume -t t").split()) == sorted(RECORDS), "records are lost")


def main():
    program = str(Path(sys.argv[1], "node/cairnd").absolute())
    each_kind_of_node_grows(program)
    a_disk_is_retired_and_mistakes_are_refused(program)


if __name__ == "__main__":
    main()
