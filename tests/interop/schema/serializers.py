#!/usr/bin/env python3
"""Other people's serializers write and read each of their formats through three nodes, while these are killed in turn.

  serializers.py BUILD_DIR [CLIENT]...

Each request to the registry goes to the next node. Each record has a new schema, and passes through a topic that validates
it. A client's program (serializers/) answers lines of five words with tabs between them, each time with an empty cache:

  write FORMAT TOPIC NAME SCHEMA    the record {"item": NAME}, in hex
  read FORMAT TOPIC NAME HEX        its item"""
import contextlib
import http.server
import itertools
import os
import shutil
import subprocess
import sys
import threading
import types

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "../../integration")]

import clients  # noqa: E402
import libraries  # noqa: E402
import schemas  # noqa: E402
from cluster import check, say, wait_until  # noqa: E402
from operating import Operator  # noqa: E402

SCHEMAS = {"AVRO": '{"type":"record","name":"%s","fields":[{"name":"item","type":"string"}]}',
           "PROTOBUF": 'syntax = "proto3"; message %s { string item = 1; }',
           "JSON": '{"title":"%s","type":"object","properties":{"item":{"type":"string"}}}'}
NPM = ["npm install --silent --no-audit --no-fund --ignore-scripts"]
JARS = "org.apache.flink:flink-sql-avro-confluent-registry:2.3.0", "org.slf4j:slf4j-api:2.0.20"
MAVEN = ["mvn -q -B dependency:copy -DoutputDirectory=jar -Dartifact=" + artifact for artifact in JARS]
HOME = libraries.folder_for("serializers", JARS)
CLIENTS = {  # how it is installed, how it runs, its formats
    "python": ([], sys.executable + " confluent.py", SCHEMAS),
    "node": (NPM, "node clients.js confluent", SCHEMAS),
    "kafkajs": (NPM, "node clients.js kafkajs", SCHEMAS),
    "franz": (["go build -mod=mod -o franz franz.go"], "./franz", SCHEMAS),
    "java": (MAVEN, "java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp jar/* Serializer.java", ["AVRO"])}


class Balancer(http.server.BaseHTTPRequestHandler):
    """Passes each request on to the next node that answers."""
    nodes = None
    statuses = []

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, answer = wait_until("a node answers", lambda: schemas.ask(next(self.nodes), self.command, self.path, body))
        self.statuses.append(status)
        self.send_response_only(status)
        self.send_header("Content-Type", "application/vnd.schemaregistry.v1+json")
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    do_GET = do_POST = do_PUT = forward


def ask(program, *words):
    """The only error that is allowed is a 503, while the nodes elect a leader."""
    def once():
        mark = len(Balancer.statuses)
        print(*words, sep="\t", file=program.stdin, flush=True)
        answer = program.stdout.readline().strip() or "error: the program has ended"
        check(not answer.startswith("error") or 503 in Balancer.statuses[mark:], "%s: %s" % (words, answer))
        return not answer.startswith("error") and answer
    return wait_until("the registry answers", once, clients.WAIT_LIMIT_S)


def round_trip(producer, operator, program, kind, topic, name):
    record = bytes.fromhex(ask(program, "write", kind, topic, name, SCHEMAS[kind] % name))
    results = []
    for value in (b"no schema", record):
        producer.produce(topic, value, on_delivery=lambda error, m: results.append(error.name() if error else m.offset()))
        producer.flush(clients.WAIT_LIMIT_S)
    check(results[0] == "INVALID_RECORD" and isinstance(results[1], int), "%s: the producer heard %s" % (topic, results))
    stored = subprocess.check_output(operator.words("consume --topic %s --from %d --count 1" % (topic, results[1])))[:-1]
    check(ask(program, "read", kind, topic, name, stored.hex()) == name, "%s: another record came back" % topic)


def start(stack, operator, name, url):
    installs, command, kinds = CLIENTS[name]
    for install in installs:
        subprocess.run(install.split(), cwd=HOME, check=True)
    program = stack.enter_context(subprocess.Popen(command.split() + [url], cwd=HOME, text=True, stdin=subprocess.PIPE,
                                                   stdout=subprocess.PIPE, env=dict(os.environ, PYTHONPATH=clients.Confluent2.home)))
    stack.callback(program.kill)
    for kind in kinds:
        # kafkajs leaves out Protobuf's message indexes. No other client can read that, and "full" refuses it.
        level = "id" if (name, kind) == ("kafkajs", "PROTOBUF") else "full"
        operator.run("topic create %s-%s --partitions 1 --config schema.validation.value=%s" % (name, kind, level))
    return [(program, kind, "%s-%s" % (name, kind)) for kind in kinds]


def main(build_dir, *names):
    clients.Confluent2().prepare()
    sys.path.insert(0, clients.Confluent2.home)
    from confluent_kafka import Producer
    shutil.copytree(os.path.join(HERE, "serializers"), HOME, dirs_exist_ok=True)
    env = types.SimpleNamespace(build_dir=os.path.abspath(build_dir))
    with schemas.start_cluster(env, 3) as cluster, contextlib.ExitStack() as stack:
        Balancer.nodes = itertools.cycle(cluster.nodes.values())
        server = stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Balancer))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        operator = Operator(env, cluster)
        wait_until("the level is set", lambda: schemas.ask(cluster.nodes[1], "PUT", "/config", '{"compatibility":"NONE"}')[0] == 200)
        ways = [way for name in names or CLIENTS for way in start(stack, operator, name, "http://127.0.0.1:%d" % server.server_port)]
        producer = Producer({"bootstrap.servers": cluster.kafka_bootstrap(), "enable.idempotence": True, "log_level": 0})
        numbers = itertools.count()
        for node in cluster.nodes.values():
            node.kill()
            for way in ways:
                round_trip(producer, operator, *way, "R%d" % next(numbers))
            node.start()
            cluster.wait_formed(3)
        say("%d records came back; %d requests, %d answered with 503" %
            (next(numbers), len(Balancer.statuses), Balancer.statuses.count(503)))
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 1 else __doc__)
