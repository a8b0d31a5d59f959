"""The schema registry of real nodes, and topics that validate their records."""
import contextlib
import http.client
import json
import os
import subprocess

import wire
from cluster import Cluster, check, free_ports
from operating import Operator

from cairntest import Cairn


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
        done = subprocess.run(operator.words("produce --topic t --input raw --option batch_size_bytes=1024"), capture_output=True,
                              input=good + good[1:] + good)
        check(done.returncode == 1 and b"not registered" in done.stderr, "the second record is refused: %s" % (done,))
        check(operator.run("consume --topic t --schema").count('"x') == 2, "the two others are written")
        operator.run("config set schema.registrations.per.second=1")
        check(any(register("s%d" % i) == 429 for i in range(200)), "a flood of new schemas is refused")
        check(register("t-value") == 200, "a known schema is not counted")


def schemas_topic(*records):
    """The lines of `cairn consume --topic _schemas --json` for (keytype, subject, fields of the value)."""
    return "".join(json.dumps({
        "key": json.dumps({"keytype": keytype, "subject": subject, "version": value.get("version")}),
        "value": json.dumps({"subject": subject, **value})}) + "\n" for keytype, subject, value in records)


def schema_import(env):
    """An import takes all that another registry may hold, goes on after a refused record, and survives an export."""
    def version(subject, number, schema_id, schema, refers_to=None, **more):
        references = [{"name": "F", "subject": refers_to, "version": 1}] if refers_to else []
        return "SCHEMA", subject, dict(version=number, id=schema_id, schema=json.dumps(schema), references=references, **more)

    def cairn(cluster, command, text=None):
        return subprocess.run(Operator(env, cluster).words("schema " + command), input=text, capture_output=True, text=True)

    def get(cluster, path):
        return json.loads(ask(cluster.nodes[1], "GET", path)[1])

    loose = {"type": "record", "name": "R", "fields": [{"name": "a", "type": ["string", "null"], "default": 0}]}
    source = schemas_topic(
        ("MODE", ":.c:", {"mode": "READONLY"}),
        ("CONFIG", ":.c:", {"compatibilityLevel": "FULL", "normalize": True}),
        ("CONFIG", "loose", {"compatibilityLevel": "NONE", "alias": "other"}),
        version("loose", 3, 1, loose, md5="0", ts=1),
        version("broken", 1, 2, ["null", "F"], refers_to="gone"),
        version(":.c:user", 1, 1, ["null", "F"], refers_to="part"),
        version(":.c:part", 1, 9, {"type": "fixed", "name": "F", "size": 1}, deleted=True))
    with start_cluster(env, 1) as cluster:
        done = cairn(cluster, "import", "\ufeff" + source.replace("\n", "\r\n\r\n"))
        check(done.returncode == 1 and "Imported 3 schemas" in done.stdout, "the others are imported: %s" % (done,))
        check('subject "broken"' in done.stderr and '"alias" of loose' in done.stderr, "what is left out is named")
        backup = cairn(cluster, "export").stdout
    with start_cluster(env, 1) as cluster:
        for _ in range(2):
            done = cairn(cluster, "import", backup)
            check(done.returncode == 0, "the backup is imported: %s" % (done,))
        check(json.loads(get(cluster, "/schemas/ids/1")["schema"]) == loose, "the loose schema has its id")
        check(get(cluster, "/contexts/.c/schemas/ids/1")["references"][0]["subject"] == ":.c:part", "and so has the other")
        check(get(cluster, "/config/:.c:") == {"compatibilityLevel": "FULL", "normalize": True}, "the context's config")
        check(get(cluster, "/mode/:.c:") == {"mode": "READONLY"}, "the context's mode")
        check(get(cluster, "/config/loose") == {"compatibilityLevel": "NONE"}, "the config of a subject without version 1")
        check(ask(cluster.nodes[1], "PUT", "/mode/loose", '{"mode": "IMPORT"}')[0] == 422, "HTTP needs force=true")
        check(ask(cluster.nodes[1], "PUT", "/mode/loose", '{"mode": "READONLY"}')[0] == 200, "a subject is made read-only")
        check(cairn(cluster, "import", backup).returncode == 0, "the backup is imported again")
        check(get(cluster, "/mode/loose") == {"mode": "READONLY"}, "the subject keeps its own mode")
        check(ask(cluster.nodes[1], "GET", "/mode/:.c:user")[0] == 404, "a subject does not keep its context's mode")


def schema_numbers(env):
    """Big numbers survive requests, the command and an export. Files that hold no schema are refused."""
    number = "18446744073709551615"
    schema = '{"maximum":%s,"minimum":0.1,"multipleOf":1e-400}' % number
    extras = '"metadata":{"properties":{"n":1e400,"f":0.1}}'

    def post(path, text, more=""):
        body = '{"schemaType":"JSON",%s"schema":%s}' % (more, json.dumps(text))
        status, answer = ask(cluster.nodes[1], "POST", path, body)
        return status, json.loads(answer)

    with start_cluster(env, 1) as cluster:
        cairn = Cairn(cluster)
        cairn.until("schema register old", stdin='{"maximum":3.141592653589793}')
        check(post("/subjects/old", '{"maximum":3.14159265358979323846}')[1].get("version") == 1,
              "a schema that an earlier release has rounded is still found")
        check(post("/subjects/s/versions?normalize=true", schema, extras + ",")[0] == 200, "it is registered")
        check(post("/subjects/s/versions", schema.replace(number, number[:-1] + "4"))[0] == 409, "one less is narrower")
        cairn.run("schema register s", stdin=schema.replace(number, number + "0"))
        cairn.run("schema show s", says='"maximum": %s0,\n  "minimum": 0.1,' % number)
        cairn.run("schema show s --json", says='"n": 1e400')
        for text in "", "// nothing":
            cairn.run("schema register none", 1, "holds no schema", text)
        for i, text in enumerate(("{}", '{"id": 7, "price": 3}', json.dumps({"schema": schema}))):
            cairn.run("schema register doubtful%d" % i, 0, "warning: standard input holds no schema", text)
        cairn.run("schema register none --type PROTOBUF", 1, "it is empty", "// nothing")
        cairn.run("schema register any --type JSON", stdin="{}")
        backup = cairn.run("schema export")
    with start_cluster(env, 1) as cluster:
        Cairn(cluster).until("schema import", stdin=backup)
        answer = ask(cluster.nodes[1], "GET", "/subjects/s/versions/1")[1].decode()
        check(json.loads(answer)["schema"] == schema and extras in answer, "nothing has changed: " + answer)


def schema_budget(env):
    """A backlog is valid however well it compresses. A small batch that stands for minutes of work is refused."""
    fields = {f"f{i}": {"type": "string"} for i in range(8)}
    event = {"oneOf": [{"properties": {"type": {"const": k}, **fields}, "required": ["type"]} for k in range(100)]}
    value = {"type": 99, **dict.fromkeys(fields, "a value of some length")}
    levels = {f"d{i}": {"allOf": [{"$ref": f"#/$defs/d{i + 1}"}] * 2} for i in range(12)} | {"d12": {"type": "string"}}
    cases = (
        ("events", event, value, 9000),
        ("lists", {"items": event}, [value] * 9000, 1),
        ("hostile", {"$ref": "#/$defs/d0", "$defs": levels}, "a" * 1000, 60000),
    )
    with start_cluster(env, 1) as cluster, wire.Kafka(cluster.nodes[1]) as client:
        cairn = Cairn(cluster)
        for topic, schema, record, count in cases:
            cairn.until(f"topic create {topic} -p 1 -r 1 -c schema.validation.value=full")
            number = json.loads(cairn.run(f"schema register {topic}-value --type JSON --json", stdin=json.dumps(schema)))["id"]
            records = wire.batch(b"\0" + number.to_bytes(4, "big") + json.dumps(record).encode(), count, compressed=True)
            cairn.until(f"consume {topic}")  # It has a leader.
            client.socket.settimeout(600)
            answer = client.ask("produce", 12, name=topic, records=records, acks=-1, timeout_ms=600000)
            if topic == "hostile":
                check(b"takes too long" in answer.all("error_message")[0], answer)
            else:
                check(not answer.errors(), f"{topic}: {answer}")


TESTS = {"schema_limits": schema_limits, "schema_import": schema_import, "schema_numbers": schema_numbers,
         "schema_budget": schema_budget}
