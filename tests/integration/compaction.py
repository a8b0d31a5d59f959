"""Compacted topics on real nodes, read with our client and with librdkafka."""
import json
import random
import subprocess

from cluster import Cluster, check, wait_until
from command import Program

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
    with Cluster(env.cairnd, config={"retention.check.interval.ms": "1600"}) as cluster:
        cluster.start()
        cluster.wait_formed(3)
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


TESTS = {"compaction": compaction}
