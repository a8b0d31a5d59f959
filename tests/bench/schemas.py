#!/usr/bin/env python3
"""What a large schema registry costs, and what the validation of records costs: schemas.py BUILD_DIR [SCHEMAS]

It fails if a schema is lost or changes its id. Times are only printed."""
import glob
import json
import os
import statistics
import subprocess
import sys
import time
import types
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../integration"))

import schemas  # noqa: E402
from cluster import Checker, check, say, wait_until  # noqa: E402
from operating import Operator  # noqa: E402

RECORDS = 500000
FIELDS = range(2, 12)  # five strings and five numbers. Protobuf's field 1 would begin with a line end


def avro(name):
    return json.dumps({"type": "record", "name": name,
                       "fields": [{"name": "f%d" % i, "type": "long" if i % 2 else "string"} for i in FIELDS]})


def register(node, subject, text, kind="AVRO"):
    body = json.dumps({"schema": text, "schemaType": kind})
    return wait_until("a schema is taken",
                      lambda: json.loads(schemas.ask(node, "POST", "/subjects/%s/versions" % subject, body)[1]).get("id"))


def timed_ms(action, *arguments):
    begin = time.perf_counter()
    result = action(*arguments)
    return (time.perf_counter() - begin) * 1000, result


def read_all(node, ids, what):
    connection = schemas.connect(node)
    times = []
    for i, schema_id in enumerate(ids):
        ms, (status, body) = timed_ms(schemas.request, connection, "GET", "/schemas/ids/%d" % schema_id)
        check(status == 200 and json.loads(json.loads(body)["schema"]) == json.loads(avro("R%d" % i)), "id %d: %s" % (schema_id, body))
        times.append(ms)
    times.sort()
    say("%s: all %d are there; a read takes p50 %.2f ms, p99 %.2f ms" % (what, len(ids), times[len(ids) // 2], times[len(ids) * 99 // 100]))


def create_topics(cluster, prefix):
    for node in cluster.running():
        with node.client(30) as client:
            times = [timed_ms(client.create_topic, "%s%d-%d" % (prefix, node.id, i), 1, 3)[0] for i in range(11)]
        say("creating a topic %s, through node %d: p50 %.1f ms" % (prefix, node.id, statistics.median(times)))


def many(env, count):
    with schemas.start_cluster(env, 3) as cluster, ThreadPoolExecutor(9) as pool:
        nodes = list(cluster.nodes.values())
        create_topics(cluster, "before")
        ms, ids = timed_ms(lambda: list(pool.map(lambda i: register(nodes[i % 3], "s%d" % i, avro("R%d" % i)), range(count))))
        say("%d schemas registered in %.1f s" % (count, ms / 1000))
        create_topics(cluster, "after")
        cluster.create_topic("load")
        load = Checker(os.path.join(env.build_dir, "tests/integration/checker"), cluster, "load", rate=10000)
        load.wait_more(1000)
        read_all(nodes[0], ids, "beside 10,000 records a second")
        load.kill()
        cluster.power_cut()
        for node in nodes[1:]:
            node.start()
        cluster.wait_formed(2)
        check(register(nodes[1], "last", avro("Last")) == max(ids) + 1, "ids go on")
        read_all(nodes[2], ids, "after kill -9 of all nodes, without node 1")


def processor_ns(node):
    return sum(int(open(path).read().split()[0]) for path in glob.glob("/proc/%d/task/*/schedstat" % node.process.pid))


def validation(env):
    text = b"0123456789abcdef"
    formats = {"AVRO": (avro("R"), b"".join(b"\x80\x80\x01" if i % 2 else b"\x20" + text for i in FIELDS)),
               "PROTOBUF": ('syntax="proto3";message R{%s}' % "".join("%s f%d=%d;" % ("int64" if i % 2 else "string", i, i) for i in FIELDS),
                            b"\0" + b"".join(bytes([i << 3, 128, 128, 1]) if i % 2 else bytes([i << 3 | 2, 16]) + text for i in FIELDS))}
    with schemas.start_cluster(env, 1) as cluster:
        node, operator = cluster.nodes[1], Operator(env, cluster)
        for kind, (schema, body) in formats.items():
            record = register(node, kind + "-value", schema, kind).to_bytes(5, "big") + body
            operator.run("topic create %s --partitions 1" % kind)
            costs = {}
            for level in ["none", "id", "full"] * 2:
                operator.run("topic alter %s --config schema.validation.value=%s" % (kind, level))
                before = processor_ns(node)
                subprocess.run(operator.words("produce --input raw --topic " + kind), input=(record + b"\n") * RECORDS, check=True, capture_output=True)
                costs.setdefault(level, []).append((processor_ns(node) - before) // RECORDS)
            say("%s, %d bytes: ns of the node's processor time for a record: %s" % (kind, len(record), costs))


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    environment = types.SimpleNamespace(build_dir=os.path.abspath(sys.argv[1]))
    validation(environment)
    many(environment, int(sys.argv[2]) if len(sys.argv) > 2 else 10000)
