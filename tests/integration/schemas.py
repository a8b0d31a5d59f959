"""The schema registry of real nodes, and topics that validate their records."""
import contextlib
import http.client
import json
import os
import subprocess

from cluster import Cluster, check, free_ports
from operating import Operator


def start_cluster(env, nodes):
    cluster = Cluster(os.path.join(env.build_dir, "node", "cairnd"), nodes=nodes)
    for node, port in zip(cluster.nodes.values(), free_ports(nodes)):
        node.config["http.listen"] = "127.0.0.1:%d" % port
    cluster.start()
    cluster.wait_formed(nodes)
    return cluster


def connect(node):
    return http.client.HTTPConnection(node.config["http.listen"], timeout=60)


def request(connection, method, path, body=None):
    """(status, bytes)"""
    connection.request(method, path, body, {"Content-Type": "application/json"})
    answer = connection.getresponse()
    return answer.status, answer.read()


def ask(node, method, path, body=None):
    with contextlib.closing(connect(node)) as connection:
        return request(connection, method, path, body)


def schema_limits(env):
    """libcairn's producer goes on after a record without a schema. Too many new schemas are refused, known ones never."""
    with start_cluster(env, 1) as cluster:
        operator = Operator(env, cluster)

        def register(subject):
            return ask(cluster.nodes[1], "POST", "/subjects/%s/versions" % subject, json.dumps({"schema": '"string"'}))[0]
        check(register("t-value") == 200, "a schema is registered")
        operator.run("topic create t --partitions 1 --config schema.validation.value=full")
        good = b"\0\0\0\0\1\x80\x40" + b"x" * 4096 + b"\n"  # each record fills a batch
        done = subprocess.run(operator.words("produce --topic t --option batch_size_bytes=1024"), capture_output=True,
                              input=good + good[1:] + good)
        check(done.returncode == 1 and b"not registered" in done.stderr, "the second record is refused: %s" % (done,))
        check(operator.run("consume --topic t --schema").count('"x') == 2, "the two others are written")
        operator.run("config set schema.registrations.per.second=1")
        check(any(register("s%d" % i) == 429 for i in range(200)), "a flood of new schemas is refused")
        check(register("t-value") == 200, "a known schema is not counted")


TESTS = {"schema_limits": schema_limits}
