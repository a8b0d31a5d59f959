"""Compacted topics on real nodes, read with our client and with librdkafka."""
import json
import random
import re
import subprocess

import wire
from cairntest import stored
from cluster import Cluster, check, wait_until
from command import Program
from disks import LIMIT_S, RottingCluster, flip, rot, wait_logged
from operating import Operator

KEYS = 2000
CONFIGS = ("cleanup.policy=compact", "segment.ms=100", "min.cleanable.dirty.ratio=0", "delete.retention.ms=100")


class Table:
    """A compacted topic, and what it should say."""

    def __init__(self, env, cluster):
        self.program = Program(env, cluster)
        self.cluster = cluster
        self.values = {}
        self.run("topic", "create", "table", "--partitions", "1", *(w for c in CONFIGS for w in ("--config", c)))

    def run(self, *words, **options):
        return self.program.expect(0, words, timeout_s=60, **options)[0]

    def write(self, pairs, codec="none"):
        self.values.update(pairs)
        lines = "".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in pairs)
        self.run("produce", "--topic", "table", "--input", "json", "--compression", codec, stdin=lines.encode())

    def read(self):
        """Its records, after a check of the table that they make."""
        records = [json.loads(line) for line in self.run("consume", "--topic", "table", "--json").splitlines()]
        check(living({r["key"]: r["value"] for r in records}) == living(self.values), "the topic has other values")
        return records

    def read_with_kcat(self):
        return subprocess.run(["kcat", "-C", "-b", self.cluster.kafka_bootstrap(), "-t", "table", "-e", "-q", "-X",
                               "check.crcs=true", "-f", "%o %k %s\n"], capture_output=True, text=True, timeout=120,
                              check=True).stdout.splitlines()


def living(values):
    return {key: value for key, value in values.items() if value is not None}


def compaction(env):
    """A replica is away for longer than delete.retention.ms, comes back, and leads: no deleted key lives."""
    rng = random.Random(env.seed)
    with Cluster.started(env.build_dir, config={"retention.check.interval.ms": "1600"}) as cluster:
        table = Table(env, cluster)
        table.write([("k%d" % k, "first") for k in range(KEYS)])
        away = cluster.nodes[3]
        away.kill()
        for codec in ("gzip", "snappy", "lz4", "zstd"):
            table.write([("k%d" % rng.randrange(KEYS), codec * 20) for _ in range(KEYS // 2)], codec)
            table.write([("k%d" % rng.randrange(KEYS), None) for _ in range(KEYS // 10)])
            # The tombstones stay, because a replica has not seen them.
            wait_until("each key has one record", lambda: len(table.read()) == KEYS, 60, 0.2)
        away.start()
        wait_until("the tombstones are gone", lambda: len(table.read()) == len(living(table.values)), 60, 0.2)
        cluster.power_cut()
        cluster.restart_all()
        cluster.wait_formed(3)
        for node in (1, 2):
            table.run("node", "drain", str(node))
        wait_until("the replica that was away leads", lambda: cluster.leader("table", 0)[0] is away, 60)
        wait_until("it has no tombstones either", lambda: len(table.read()) == len(living(table.values)), 60, 0.2)
        check(table.read_with_kcat() == ["%(offset)d %(key)s %(value)s" % r for r in table.read()],
              "librdkafka reads other records")


def rot_table(env, cluster, rotting):
    """Keys a to e have a compacted batch each. @rotting says which of them rot on each node while it is down."""
    cluster.start()
    cluster.wait_formed(len(rotting))
    table = Table(env, cluster)
    for key in "abcde":
        table.write([(key, "old-" + key), (key, "new-" + key)])

    def places(node, key):
        """Where the new value stands without the old one."""
        for path in stored.log_files(node.data_dir):
            with open(path, "rb") as f:
                data = f.read(4 << 20)
            yield from ((path, m.start()) for m in re.finditer(b"new-" + key.encode(), data)
                        if b"old-" not in data[m.start() - 20:m.start()])
    wait_until("all is compacted", lambda: len(table.read()) == 5 and all(list(places(n, "e")) for n in cluster.running()),
               LIMIT_S, 0.2)
    table.run("topic", "create", "later")  # by then the followers have ended their passes too
    for node, keys in zip(cluster.nodes.values(), rotting):
        node.term()
        for place in [place for key in keys for place in places(node, key)]:
            flip(*place)
    cluster.restart_all()
    return table


def rotten_table(env):
    """Compacted records rot on all three replicas, and heal. On a single replica, an operator gives up just these."""
    config = {"retention.check.interval.ms": "1600"}
    with RottingCluster(env.cairnd, config=config) as cluster:
        table = rot_table(env, cluster, "abc")
        for node in cluster.nodes.values():
            wait_logged(node, "entry_repaired")
        table.read()
        check(not any("replica_failed" in node.log() for node in cluster.nodes.values()), "no replica stops")
    with RottingCluster(env.cairnd, nodes=1, config=config) as cluster:
        table = rot_table(env, cluster, ["be"])
        cairn = Operator(env, cluster)
        wait_logged(cluster.nodes[1], "entry_not_repaired")
        findings = cairn.json("--timeout 60s cluster check", None)["findings"]
        check(any(f["code"] == "entries_rotten" and "table/0" in str(f) for f in findings), str(findings))
        check("records_given_up" not in cluster.nodes[1].log(), "nothing is given up unasked")
        cairn.run("--timeout 60s partition recover table/0 --accept-data-loss --yes", 0, "compacted batches that are corrupt")
        table.values.update(b=None, e=None)
        check([r["offset"] for r in table.read()] == [1, 5, 7] and len(table.read_with_kcat()) == 3, "the rest stays")
        table.write([("a", "newer")])
        wait_until("compaction goes on", lambda: len(table.read()) == 3, LIMIT_S, 0.2)


def rotten_before_compaction(env):
    """The only copy of a record rots before it is compacted. The log says so, and the manual's way out works."""
    with RottingCluster.started(env.build_dir, nodes=1, config={"retention.check.interval.ms": "400", "cache.bytes": "1M"}) as cluster:
        node, table, cairn = cluster.nodes[1], Table(env, cluster), Operator(env, cluster)
        table.write([("a", "old"), ("a", "new")])
        wait_until("it is compacted", lambda: len(table.read()) == 1, LIMIT_S, 0.2)
        cairn.run("topic alter table --config min.compaction.lag.ms=9999999")
        table.write([("b", "rotting")])
        table.write([("c", "x" * 10000)] * 400)  # more than the cache holds
        rot(node, "rotting")
        cairn.run("topic alter table --config min.compaction.lag.ms=0 --yes")
        wait_logged(node, "compaction_failed")
        check(re.search("compaction_failed .* error=CORRUPT", node.log()), "the reason is the damage")
        cairn.run("topic alter table --config cleanup.policy=compact,delete --config retention.ms=-1 --config retention.bytes=-1 --yes")
        check(not wire.Kafka(node).ask("delete_records", name="table", offset=3, timeout_ms=60000).errors(), "deletion")
        cairn.run("topic alter table --config cleanup.policy=compact --yes")
        table.values.update(a=None, b=None)
        wait_until("compaction goes on", lambda: len(table.read()) == 1, LIMIT_S, 0.5)
        wait_until("the finding is gone", lambda: "entries_rotten" not in cairn.run("cluster check", None), LIMIT_S, 0.5)


TESTS = {"compaction": compaction, "rotten_table": rotten_table, "rotten_before_compaction": rotten_before_compaction}
