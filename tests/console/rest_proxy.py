#!/usr/bin/env python3
"""The REST Proxy's produce API on three nodes: rest_proxy.py BUILD_DIR"""

import base64
import gzip
import http.client
import json
import socket
import subprocess
import sys
import time

from scene import AVRO, PASSWORD, Scene, b64, check, same, say, wait_until

PROTOBUF = 'syntax = "proto3"; package shop; message Payment { string id = 1; int32 amount = 2; }'
JSON_SCHEMA = '{"title":"Payment","type":"object","properties":{"amount":{"type":"integer"}}}'
NOON = "2026-03-01T12:00:00Z"
PAYMENT = {"id": "p1", "amount": 5}


def v2(s, path, body, kind="json", status=200, headers=(), node=1):
    headers = {"Content-Type": f"application/vnd.kafka.{kind}.v2+json", **dict(headers)}
    body = {"records": body} if isinstance(body, list) else body
    return s.api("/topics/" + path, "POST", body, headers=headers, status=status, node=node)


def records_path(s, topic):
    return f"/v3/clusters/{s.cluster_id}/topics/{topic}/records"


def v3(s, topic, *records, **how):
    text = s.text(records_path(s, topic), "POST", "".join(map(json.dumps, records)), **how)
    return [json.loads(line) for line in text.split("\r\n")[:-1]]


def string(text):
    return {"type": "STRING", "data": text}


def codes(results):
    return [result["error_code"] for result in results]


def values(s, topic, options=""):
    return [r["value"] for r in s.read(topic, options)]


class Stream:
    """A chunked request whose response is read while its body goes on."""

    def __init__(self, s, topic, headers="", node=1):
        self.socket = socket.create_connection(("127.0.0.1", s.port(node)), timeout=120)
        self.socket.sendall(
            f"POST {records_path(s, topic)} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
            f"Transfer-Encoding: chunked\r\n{headers}\r\n".encode()
        )
        self.response = http.client.HTTPResponse(self.socket)
        self.response.begin()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.response.close()
        self.socket.close()

    def send(self, *texts):
        self.socket.sendall(b"".join(b"%x\r\n%s\r\n" % (len(text.encode()), text.encode()) for text in texts))

    def report(self):
        return json.loads(self.response.readline())

    def end(self):
        self.send("")
        return [json.loads(line) for line in self.response.read().splitlines()]


def describes_the_cluster(s):
    s.run("topic create plain --partitions 5 --config retention.ms=86400000")
    s.cluster_id = s.api("/v3/clusters")["data"][0]["cluster_id"]
    cluster = "/v3/clusters/" + s.cluster_id
    wait_until("the topic is listed", lambda: s.api("/topics") == ["plain"])
    wait_until("all brokers are listed", lambda: s.api("/brokers") == {"brokers": [1, 2, 3]})
    topic = s.api("/topics/plain", node=2)
    same("the topic", (topic["name"], topic["configs"]["retention.ms"]), ("plain", "86400000"))
    same("partitions", [p["partition"] for p in s.api("/topics/plain/partitions")], list(range(5)))
    same("replicas", {r["broker"] for r in s.api("/topics/plain/partitions/4")["replicas"]}, {1, 2, 3})
    topic = s.api(cluster + "/topics")["data"][0]
    same("in v3", (topic["kind"], topic["partitions_count"], topic["replication_factor"]), ("KafkaTopic", 5, 3))
    partition = s.api(topic["partitions"]["related"].split(str(s.port()), 1)[1])["data"][2]
    same("a name", partition["metadata"]["resource_name"], f"crn:///kafka={s.cluster_id}/topic=plain/partition=2")
    broker = s.api("/kafka" + cluster + "/brokers/2")
    same("a broker", (broker["rack"], "{host}:{port}".format(**broker)), ("b", s.nodes[2].kafka_address))
    for path, status, code in [
        ("/topics/none", 404, 40401),
        ("/topics/plain/partitions/5", 404, 40402),
        ("/topics/%ff%22", 404, 40401),
        ("/v3/clusters/other/topics", 404, 404),
        (cluster + "/brokers/9", 404, 404),
        (cluster + "/topics/plain/records", 405, 405),
    ]:
        same(path, s.api(path, status=status)["error_code"], code)
    check("consumer API" in s.api("/consumers/group", "POST", {}, status=501)["message"], "consumers are refused")


def keys_go_where_java_puts_them(s):
    keys = [f"key{i}" for i in range(20)]
    s.write("plain", [{"key": key, "value": "cli"} for key in keys])
    wanted = {r["key"]: r["partition"] for r in s.read("plain")}
    for node in s.nodes:
        records = [{"key": b64(key.encode()), "value": b64(f"{key}/{node}".encode()).rstrip("=")} for key in keys]
        offsets = v2(s, "plain", records, "binary", node=node)["offsets"]
        stored = {(r["partition"], r["offset"]): r["value"] for r in s.read("plain")}
        same("partitions", [o["partition"] for o in offsets], [wanted[key] for key in keys])
        same("offsets", [stored[o["partition"], o["offset"]] for o in offsets], [f"{key}/{node}" for key in keys])
    offsets = v2(s, "plain/partitions/3", [{"value": 1}, {"value": 2, "partition": 9}])["offsets"]
    same("chosen partitions", [(o["partition"], o["error_code"]) for o in offsets], [(3, None), (None, 1)])


def json_is_stored_exactly(s):
    s.run("topic create exact --partitions 1")
    value = '{ "n": 123456789012345678901234567890, "x": [1.10, "\\u00e9\\/\\u000a\\ud83d\\ude00"] }'
    stored = '{"n":123456789012345678901234567890,"x":[1.10,"é/\\n😀"]}'
    body = f'\ufeff{{"records": [{{"key": "k", "value": {value}}}, {{"value": null}}]}}\r\n'
    answer = v2(s, "exact", body.encode())
    first = {"partition": 0, "offset": 0, "error_code": None, "error": None}
    same(
        "the response",
        answer,
        {"offsets": [first, first | {"offset": 1}], "key_schema_id": None, "value_schema_id": None},
    )
    s.api("topics/exact/records", "POST", f'{{"key": "\\u006b", "value": {value}, "partition": 0}}')
    same("records", [(r["key"], r["value"]) for r in s.read("exact")], [('"k"', stored), (None, None), ("k", stored)])


def large_requests_keep_their_order(s):
    s.run("topic create large --partitions 1")
    texts = [str(i) * size for i, size in enumerate([990000, 600000, 10, 1000001, 600000])]
    for node in s.nodes:
        offsets = v2(s, "large", [{"value": text} for text in texts], node=node)["offsets"]
        same("only one is too large", codes(offsets), [None, None, None, 1, None])
    same("the order", [v[1] for v in values(s, "large")], list("0124" * 3))
    same("too many", v2(s, "large", [{}] * 10001, status=413)["error_code"], 413)
    same("too large in chunks", v2(s, "large", iter([b" " * 1000000] * 5), status=413)["error_code"], 413)


def bodies_may_be_compressed(s):
    s.run("topic create zipped --partitions 1")
    body, zipped = b'{"records": [{"value": 1}]}', {"Content-Encoding": "gzip"}
    largest = body.ljust(4 << 20)
    for good in gzip.compress(largest), gzip.compress(body[:9]) + gzip.compress(body[9:]), body:
        v2(s, "zipped", good, headers=zipped)
    chunks = iter([gzip.compress(b'{"value": {"type": "JSON", "data": 1}}')])
    s.text(records_path(s, "zipped"), "POST", chunks, headers=zipped)
    for bad, status in (
        (gzip.compress(largest + b" "), 413),
        (gzip.compress(largest) * 200 + gzip.compress(b" "), 413),
        (gzip.compress(body)[:-1], 400),
    ):
        same("the error", v2(s, "zipped", bad, headers=zipped, status=status)["error_code"], status)
    v2(s, "zipped", b"\x28\xb5\x2f\xfd", headers={"Content-Encoding": "zstd"}, status=415)
    same("records", values(s, "zipped"), ["1"] * 4)


def small_requests_do_little_work(s):
    def repeating(kind, default, n):
        record = {"type": "record", "name": "R", "fields": [{"name": "a", "type": kind, "default": default}]}
        return json.dumps({"type": "array", "items": record}), [{}] * n

    schema, value = repeating("string", "d" * 500000, 2000)
    answer = v2(s, "large", {"value_schema": schema, "records": [{"value": value}]}, "avro", status=413)
    check("records[0]: the value is too large" in answer["message"], answer)
    schema, value = repeating({"type": "array", "items": "null"}, [None] * 10000, 100)
    answer = v2(s, "large", {"value_schema": schema, "records": [{"value": value}] * 5000}, "avro", status=413)
    check("takes too long" in answer["message"], answer)
    s.api("/subjects/large-value/versions", status=404)
    levels = {f"d{i}": {"allOf": [{"$ref": f"#/$defs/d{i + 1}"}] * 2} for i in range(13)} | {"d13": {"type": "string"}}
    schema = {"schemaType": "JSON", "schema": json.dumps({"$ref": "#/$defs/d0", "$defs": levels})}
    number = s.api("/subjects/slow-value/versions", "POST", schema)["id"]
    s.run("topic create slow --partitions 1 --config schema.validation.value=full")
    answer = v2(s, "slow", {"value_schema_id": number, "records": [{"value": "a"}] * 100}, "jsonschema", status=413)
    check("takes too long" in answer["message"], answer)
    record = {"value": b64(b"\0" + number.to_bytes(4, "big") + b'"a"')}
    same("one record", codes(v2(s, "slow", [record], "binary")["offsets"]), [None])
    answer = v2(s, "slow", [{"value": "YQ=="}] + [record] * 100, "binary")
    check(all("takes too long" in (offset["error"] or "") for offset in answer["offsets"]), answer)


def bad_requests_write_nothing(s):
    s.run("topic create empty --partitions 1")
    good = {"value": "YQ=="}
    for body, kind, code, cause in [
        ("", "json", 422, "empty"),
        ([], "json", 422, "empty"),
        ('{"records": [{"value": 1}', "json", 400, "ends too early"),
        ('{"records": [{"value": 1}]} x', "json", 400, "at byte 28"),
        ('{"records": [{"value": ' + "[" * 5000, "json", 400, "nested"),
        (b'{"records": [{"value": "\xff"}]}', "json", 400, "UTF-8"),
        ([good, {"valeu": 1}], "json", 422, "valeu"),
        ([good, {"partition": -1}], "json", 422, "partition"),
        ([good, {"value": "?"}], "binary", 400, "records[1]"),
        ([good], "xml", 415, "Content-Type"),
        ([{"key": 1}], "avro", 42201, "key_schema"),
        ([good], "avro", 42202, "value_schema"),
        ({"value_schema": "{", "records": [good]}, "avro", 42205, "schema"),
        ({"value_schema_id": 999, "records": [good]}, "avro", 42205, "999"),
        ({"value_schema": AVRO, "records": [{"value": PAYMENT}, {"value": {"id": 1}}]}, "avro", 42203, "records[1]"),
    ]:
        answer = v2(s, "empty", body, kind, status=int(str(code)[:3]))
        check(answer["error_code"] == code and cause in answer["message"], f"{body!s:.80}: {answer}")
    same("no topic", v2(s, "none", [good], status=404)["error_code"], 40401)
    same("no partition", v2(s, "empty/partitions/1", [good], status=404)["error_code"], 40402)
    for headers in {"Origin": "http://other.test"}, {"Origin": "http://other.test", "Host": "other.test"}:
        v2(s, "empty", [good], headers=headers, status=403)
        v3(s, "empty", {"value": string("a")}, headers=headers, status=403)
    v2(s, "empty", [good], headers={"Content-Type": "text/plain"}, status=415)
    v3(s, "empty", {"value": string("a")}, headers={"Content-Type": "text/plain"}, status=415)
    same("records", s.read("empty"), [])
    same("subjects", s.api("/subjects"), [])


def schemas_encode(s):
    for kind, schema, name in (
        ("avro", AVRO, "Payment"),
        ("protobuf", PROTOBUF, "shop.Payment"),
        ("jsonschema", JSON_SCHEMA, "Payment"),
    ):
        s.run(f"topic create {kind} --partitions 1")
        records = [{"value": PAYMENT}]
        number = v2(s, kind, {"value_schema": schema, "records": records}, kind)["value_schema_id"]
        v2(s, kind, {"value_schema_id": number, "records": records}, kind, node=2)
        inline = {"type": kind.upper(), "schema": schema}
        ways = [
            {},
            {"schema_id": number},
            {"schema_version": 1},
            inline,
            inline | {"subject_name_strategy": "TOPIC_RECORD_NAME"},
        ]
        reports = v3(s, kind, *({"value": way | {"data": PAYMENT}} for way in ways), node=3)
        got = [(r["value"]["type"], r["value"]["subject"], r["value"]["schema_id"]) for r in reports]
        same(
            "reports", got, [(kind.upper(), subject, number) for subject in [kind + "-value"] * 4 + [f"{kind}-{name}"]]
        )
        same("decoded", [json.loads(v) for v in values(s, kind, "--schema")], [PAYMENT] * 7)
        wrong = [{"data": {"amount": "x"}}, {"subject": "none", "data": PAYMENT}, inline | {"schema_id": 1, "data": 1}]
        same("wrong ones", codes(v3(s, kind, *({"value": value} for value in wrong))), [400] * 3)


def protobuf_keeps_json_names(s):
    """Version 1 is what release 0.3.0 stored for the same text."""
    text = 'syntax = "proto3"; message Pet { int32 birth_year = 1%s; }'
    old, named, default = (
        {"schemaType": "PROTOBUF", "schema": text % option}
        for option in ("", ' [json_name = "born"]', ' [json_name = "birthYear"]')
    )
    s.run("topic create pets --partitions 1")
    number = s.api("/subjects/pets-value/versions", "POST", old)["id"]
    same("the default name", s.api("/subjects/pets-value/versions", "POST", default)["id"], number)
    same("a lookup", s.api("/subjects/pets-value", "POST", named)["id"], number)
    for mode, more in ("READONLY", {}), ("IMPORT", {"id": number, "version": 1}):
        s.api("/mode/pets-value?force=true", "PUT", {"mode": mode})
        same(mode, s.api("/subjects/pets-value/versions", "POST", named | more)["id"], number)
    s.api("/mode/pets-value", "PUT", {"mode": "READWRITE"})
    v2(s, "pets", {"value_schema": named["schema"], "records": [{"value": {"born": 2020}}]}, "protobuf")
    same("the record", values(s, "pets", "--schema"), ['{"birth_year":2020}'])
    s.api("/subjects/pets-value/versions", "POST", {"schemaType": "PROTOBUF", "schema": text % "; bool b = 2"})
    same("a producer restarts", s.api("/subjects/pets-value/versions", "POST", named)["id"], number)
    declared = {"subject": "pets-value", "versions": [{"type": "PROTOBUF", "schema": named["schema"]}]}
    s.run("apply - --name pets", stdin=json.dumps({"schemas": [declared]}))
    same("nothing was added", s.api("/subjects/pets-value/versions"), [1, 2])
    s.api("/subjects/pets-value/versions", "POST", named | {"version": 3})
    same("the exact version is preferred", s.api("/subjects/pets-value", "POST", named)["version"], 3)


def avro_values_keep_their_meaning(s):
    """Each row has a type, a value, and the stored bytes in hexadecimal, or None if it must be refused."""
    decimal = {"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2}
    date, uuid = {"type": "int", "logicalType": "date"}, {"type": "string", "logicalType": "uuid"}
    strings = {"type": "map", "values": "string"}
    rows = [
        (["null", "string"], {"string": "a"}, "020261"),
        (["null", "string"], "a", "020261"),
        (["null", strings, "string"], {"string": "a"}, "040261"),
        (["null", {"type": "map", "values": strings}], {"map": {}}, "0200"),
        (["null", "long", strings], {"long": "a"}, None),
        (["string", "bytes"], "a", None),
        ("bytes", "abc", "616263"),
        (decimal, "\x04\xd2", None),
        (decimal, "25", "09c4"),
        (decimal, 12.34, "04d2"),
        (["null", decimal], {"bytes": 12.34}, "020404d2"),
        (decimal, "12.34", "04d2"),
        (decimal, "5", "01f4"),
        (decimal, "1.234", None),
        (["float", "double"], 0.1, None),
        (["null", decimal], "12.34", "020404d2"),
        (decimal, 12.345, None),
        (decimal, "\x7f\xff\xff", None),
        (date, 1, "02"),
        (date, "1970-01-02", "02"),
        (uuid, "nope", None),
        ("double", 10**20, "408cb5781daf1544"),
        ("long", 10**20, None),
    ]
    s.run("topic create values --partitions 1")
    records = [
        {"value": {"type": "AVRO", "subject": f"row{i}", "schema": json.dumps(kind), "data": value}}
        for i, (kind, value, _) in enumerate(rows)
    ]
    reports = v3(s, "values", *records)
    stored = {r["offset"]: r.get("value_base64") or b64(r["value"].encode()) for r in s.read("values")}
    for row, report in zip(rows, reports, strict=True):
        got = base64.b64decode(stored[report["offset"]])[5:].hex() if report["error_code"] == 200 else None
        same(f"{row}: {report}", (got, report["error_code"]), (row[2], 200 if row[2] else 400))
    subjects = {subject for subject in s.api("/subjects") if subject.startswith("row")}
    same("only stored records register their schema", subjects, {f"row{i}" for i, row in enumerate(rows) if row[2]})


def a_decimal_in_bytes_names_the_setting(s):
    s.run("topic create ambiguous --partitions 1")
    decimal = json.dumps({"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2})
    (report,) = v3(s, "ambiguous", {"value": {"type": "AVRO", "schema": decimal, "data": "\x04\xd2"}})
    check("http.produce.strict.decimals=false" in report["message"], report)


def refused_records_register_nothing(s):
    """A version without the tags would make serializers that use the latest one write clear text."""
    card = {"type": "record", "name": "Card", "fields": [{"name": "number", "type": "string"}]}
    tagged = card | {"fields": [card["fields"][0] | {"confluent:tags": ["PCI"]}]}
    params = {"encrypt.kek.name": "cards", "encrypt.kms.type": "local-kms", "encrypt.kms.key.id": "test"}
    rule = {"name": "pci", "kind": "TRANSFORM", "type": "ENCRYPT", "mode": "WRITEREAD", "tags": ["PCI"]}
    rules = {"domainRules": [rule | {"params": params}]}
    s.api("/subjects/cards-value/versions", "POST", {"schema": json.dumps(tagged), "ruleSet": rules})
    s.run("topic create cards --partitions 1")
    records = [{"key": "k", "value": {"number": "1"}}]
    for schema in card, tagged:
        body = {"key_schema": '"string"', "value_schema": json.dumps(schema), "records": records}
        check("encryption" in v2(s, "cards", body, "avro", status=422)["message"], "clear text is refused")
    same("versions", s.api("/subjects/cards-value/versions"), [1])
    s.api("/subjects/cards-key/versions", status=404)
    for topic, more, status in (
        ("untagged", {}, 200),
        ("tagged-outside", {"metadata": {"tags": {"Card.number": ["PCI"]}}}, 422),
    ):
        s.run(f"topic create {topic} --partitions 1")
        version = {"schema": json.dumps(card), "ruleSet": rules} | more
        stored = s.api(f"/subjects/{topic}-value/versions", "POST", version)
        v2(s, topic, {"value_schema_id": stored["id"], "records": [{"value": {"number": "1"}}]}, "avro", status=status)
    s.run("produce untagged --schema untagged-value", stdin='{"number": "1"}')
    body = {"value_schema": '"int"', "records": [{"value": 1, "partition": 9}]}
    same("no such partition", codes(v2(s, "plain", body, "avro")["offsets"]), [1])
    s.api("/subjects/plain-value/versions", status=404)
    with Scene(sys.argv[1], nodes=1) as source:
        source.begin()
        source.run("topic create copied --partitions 1")
        s.run(f"mirror create copy --from {source.nodes[1].kafka_address}")
        wait_until("the topic is mirrored", lambda: "copied" in s.api("/topics"))
        answer = v2(s, "copied", {"value_schema": '"int"', "records": [{"value": 1}]}, "avro")
        check(answer["value_schema_id"] is None and "read-only" in answer["offsets"][0]["error"], answer)
        s.api("/subjects/copied-value/versions", status=404)


def rules_of_the_destination_apply(s):
    """The copy of the schema has no rules, and neither has version 1 of each topic's subject."""
    plain = s.api("/subjects/copy/versions", "POST", {"schema": AVRO})["id"]
    line = json.dumps(PAYMENT)
    due = [{"name": "deliver_at", "value": b64(b"1")}]
    s.run("config alter schema.unchecked.conditions=refuse")
    for topic, suffix, rule, cause in (
        ("secret", "value", {"type": "ENCRYPT"}, "encryption"),
        ("masked", "value", {"type": "CEL_FIELD", "mode": "WRITE", "expr": "'X'"}, 'CEL_FIELD rule "r"'),
        ("typed", "Payment", {"type": "CEL", "kind": "CONDITION", "expr": "false"}, 'CEL rule "r"'),
    ):
        subject, timers = f"{topic}-{suffix}", topic + ".timers"
        s.run(f"topic create {topic} --partitions 1")
        s.run(f"schedule create {timers} --target {topic}")
        for more in {}, {"ruleSet": {"domainRules": [rule | {"name": "r"}]}}:
            s.api(f"/subjects/{subject}/versions", "POST", {"schema": AVRO} | more)
        inline = {"type": "AVRO", "schema": AVRO}
        ways = [{"schema_id": plain}, {"subject": "copy"}, {"subject": subject, "schema_version": 1}, inline]
        ways += [inline | {"subject_name_strategy": name} for name in ("RECORD_NAME", "TOPIC_RECORD_NAME")]
        records = [{"key": string("k"), "headers": due, "value": way | {"data": PAYMENT}} for way in ways]
        for name in topic, timers:
            for report in v3(s, name, *records):
                check(report["error_code"] == 42205 and cause in report["message"], f"{name}: {report}")
            v2(s, name, {"value_schema_id": plain, "records": [{"value": PAYMENT}]}, "avro", status=422)
            s.run(f"produce --topic {name} --schema copy", stdin=line, status=1, says=cause)
            same("records", s.read(name), [])
        replayed = json.dumps({"topic": topic, "partition": 0, "key": "k", "value": line})
        s.run("produce --replay --schema copy", stdin=replayed, status=1, says=cause)
        s.api(f"/subjects/{timers}-value/versions", status=404)
        s.api(f"/subjects/{timers}-value/versions", "POST", {"schema": AVRO})
        s.api(f"/subjects/{timers}-value/versions/latest/encode", "POST", PAYMENT, status=422)
        cancel = {"key_schema": '"string"', "value_schema_id": plain, "records": [{"key": "k"}]}
        same("a cancellation", codes(v2(s, timers, cancel, "avro")["offsets"]), [None])
    s.run("config alter schema.unchecked.conditions=warn")
    idle = [{"name": "a", "type": "CEL", "mode": "READ"}, {"name": "b", "type": "CEL", "disabled": True}]
    s.api("/subjects/masked-value/versions", "POST", {"schema": AVRO, "ruleSet": {"domainRules": idle}})
    same("rules that no writer runs", codes(v3(s, "masked", {"value": {"data": PAYMENT}})), [200])
    s.run("produce --topic masked --schema copy", stdin=line)


CONDITION = {"name": "positive", "kind": "CONDITION", "type": "CEL", "mode": "WRITE", "expr": "message.amount > 0"}
MASK = {"name": "mask", "kind": "TRANSFORM", "type": "CEL_FIELD", "mode": "WRITE", "expr": "'X'"}


def register_rules(s, subject, *rules):
    return s.api(f"/subjects/{subject}/versions", "POST", {"schema": AVRO, "ruleSet": {"domainRules": rules}})["id"]


def conditions_get_a_warning(s):
    s.run("topic create guarded --partitions 1")
    body = {"value_schema_id": register_rules(s, "guarded-value", CONDITION), "records": [{"value": PAYMENT}]}
    headers = {"Content-Type": "application/vnd.kafka.avro.v2+json"}
    with s.open("/topics/guarded", "POST", body, headers) as answer:
        check("condition" in answer.headers["X-Cairn-Warning"], answer.headers)
        check('rule "positive"' in json.load(answer)["warning"], "v2 names the rule")
    inherits = {"type": "AVRO", "schema": json.dumps(json.loads(AVRO) | {"doc": "new"})}
    for report in v3(s, "guarded", {"value": {"data": PAYMENT}}, {"value": inherits | {"data": PAYMENT}}):
        check(report["error_code"] == 200 and "schema.unchecked.conditions=refuse" in report["warning"], report)
    encoded = s.api("/subjects/guarded-value/versions/latest/encode", "POST", PAYMENT)
    check(encoded["base64"] and "positive" in encoded["warning"], encoded)
    produce = "produce guarded --schema guarded-value"
    s.run(produce, stdin=json.dumps(PAYMENT), says='warning: the schema has the CEL rule "positive"')
    for subject, rules in ("guarded-Payment", [MASK]), ("guarded-value", [CONDITION, MASK]):
        register_rules(s, subject, *rules)
        check('rule "mask"' in v2(s, "guarded", body, "avro", status=422)["message"], "a condition hides no mask")
        s.run(produce, stdin=json.dumps(PAYMENT), status=1, says='rule "mask"')
        s.api(f"/subjects/{subject}", "DELETE")
    same("records", len(s.read("guarded")), 4)


def other_contexts_do_not_count(s):
    s.run("topic create own --partitions 1")
    s.api("/subjects/own-value/versions", "POST", {"schema": AVRO})
    for rule in CONDITION, MASK, {"name": "r", "type": "ENCRYPT"}:
        for subject in ":.staging:own-value", ":.staging:own-Payment":
            register_rules(s, subject, rule)
        (report,) = v3(s, "own", {"value": {"data": PAYMENT}})
        check(report["error_code"] == 200 and "warning" not in report, report)
        s.run("produce own --schema own-value", stdin=json.dumps(PAYMENT))
    s.api("/subjects/:.staging:other/versions", "POST", {"schema": AVRO})
    same("its own context", codes(v3(s, "own", {"value": {"subject": ":.staging:other", "data": PAYMENT}})), [42205])
    s.run("produce own --schema :.staging:other", stdin=json.dumps(PAYMENT), status=1, says="encryption")


def rules_apply_under_any_name(s):
    """In each row, only the subject's latest version has the rule."""
    rules = {"domainRules": [{"name": "r", "type": "ENCRYPT"}]}
    card = {"type": "record", "name": "Card", "fields": []}
    part = {"references": [{"name": "Part", "subject": "parts", "version": 1}]}
    nested = 'syntax = "proto3"; message M { Inner a = 1; } message Inner {}'
    rows = [
        (":.prod:any0-value", card, {}, {}),
        (":.prod:Named", card | {"name": "Named"}, {}, {}),
        ("any2-Card", [card, "string"], {}, {"Card": {}}),
        ("any3-Card", {"type": "array", "items": card}, {}, [{}]),
        ("parts", {"type": "array", "items": "Part"}, part, [{}]),
        ("Inner", nested, {"schemaType": "PROTOBUF"}, {"a": {}}),
        ("any6-Titled", {"oneOf": [{"title": "Titled"}]}, {"schemaType": "JSON"}, {}),
    ]
    for i, (subject, schema, more, data) in enumerate(rows):
        s.run(f"topic create any{i} --partitions 1")
        ruled = {"schema": json.dumps(card | {"name": "Part"})}
        s.api(f"/subjects/{subject}/versions", "POST", ruled)
        text = schema if isinstance(schema, str) else json.dumps(schema)
        number = s.api(f"/subjects/free{i}/versions", "POST", {"schema": text} | more)["id"]
        record = {"value": {"schema_id": number, "data": data}}
        same(f"{subject} without a rule", codes(v3(s, f"any{i}", record)), [200])
        s.api(f"/subjects/{subject}/versions", "POST", ruled | {"ruleSet": rules})
        same(subject, codes(v3(s, f"any{i}", record)), [42205])
        s.run(f"produce --topic any{i} --schema free{i}", stdin=json.dumps(data), status=1, says="encryption")
    s.run("topic delete any0")
    s.run("topic undelete any0 --as renamed", says='rules of subject ":.prod:any0-value"')
    declared = {"subject": "renamed-value", "versions": [{"schema": AVRO, "ruleSet": json.dumps(rules)}]}
    s.run("apply - --name rules", stdin=json.dumps({"schemas": [declared]}))
    s.run("apply - --name rules --prune", stdin="topics: []", says="while topic renamed remains")


def a_running_producer_notices_a_new_rule(s):
    s.run("topic create running --partitions 1")
    s.api("/subjects/running-value/versions", "POST", {"schema": AVRO})
    pipes = {"stdin": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    producer = s.background("produce running --schema running-value", **pipes)
    line = json.dumps(PAYMENT) + "\n"
    producer.stdin.write(line)
    producer.stdin.flush()
    wait_until("the first record is stored", lambda: s.read("running"))
    rules = {"domainRules": [{"name": "r", "type": "ENCRYPT"}]}
    s.api("/subjects/running-value/versions", "POST", {"schema": AVRO, "ruleSet": rules})
    time.sleep(1)  # the documented limit
    errors = producer.communicate(line, 60)[1]
    check(producer.returncode == 1 and "encryption" in errors, errors)
    same("records", len(s.read("running")), 1)


def each_record_has_its_result(s):
    s.run("topic create checked --partitions 1 --config confluent.value.schema.validation=true")
    number = v2(s, "checked", {"value_schema": '"long"', "records": [{"value": 0}]}, "avro")["value_schema_id"]
    valid = [b64(b"\0" + number.to_bytes(4, "big") + bytes([2 * i])) for i in range(3)]
    for node in s.nodes:
        offsets = v2(s, "checked", [{"value": v} for v in (valid[1], "YQ==", valid[2])], "binary", node=node)["offsets"]
        same("the invalid record alone fails", codes(offsets), [None, 1, None])
        check("batch" not in offsets[1]["error"], f"the client has sent no batch: {offsets[1]}")
    same("the others are stored", values(s, "checked", "--schema"), ["0"] + ["1", "2"] * 3)
    s.run("topic create timely --partitions 1 --config message.timestamp.before.max.ms=3600000")
    old = v3(s, "timely", {}, {"timestamp": "2001-01-01T00:00:00Z"})[1]
    check("the time of the record is" in old["message"], old)


def a_retry_is_stored_once(s):
    s.run("topic create hooks --partitions 3 --once-by header:id --window 1h --config once.partitioner=crc32")
    records = [{"key": string(f"k{i % 4}"), "headers": [{"name": "id", "value": b64(b"%d" % i)}]} for i in range(12)]
    first, *retries = ([(r["partition_id"], r["offset"]) for r in v3(s, "hooks", *records, node=n)] for n in s.nodes)
    same("retries get the same offsets", retries, [first, first])
    same("records", len(s.read("hooks")), 12)
    same("without the header", codes(v3(s, "hooks", {"key": string("k")}, records[0])), [400, 200])
    s.run("schedule create later --target hooks")
    due = [r | {"headers": [*r["headers"], {"name": "deliver_at", "value": b64(b"1798506819000")}]} for r in records]
    same("a schedule topic has its target's partitioner", codes(v3(s, "later", *due)), [200] * 12)


def streams_respond_while_they_go_on(s):
    s.run("topic create stream --partitions 1")
    with Stream(s, "stream", "Expect: 100-continue\r\n") as stream:
        first = json.dumps({"value": string('}"\\'), "timestamp": "2026-03-01T13:00:00.5+01:00"})
        stream.send(*first)
        wanted = {"error_code": 200, "cluster_id": s.cluster_id, "topic_name": "stream", "partition_id": 0, "offset": 0}
        wanted |= {"timestamp": "2026-03-01T12:00:00.500Z", "value": {"type": "STRING", "size": 3}}
        same("a report", stream.report(), wanted)
        same("whole seconds", v3(s, "plain", {"timestamp": NOON})[0]["timestamp"], NOON)
        moon = "1969-07-20T20:17:40.250Z"
        same("before 1970", v3(s, "plain", {"timestamp": moon})[0]["timestamp"], moon)
        stream.send('{"value": {"type": "BINARY", "data": "?"}}\n')
        same("a bad record", stream.report()["error_code"], 400)
        stream.send(*(json.dumps({"value": string(f"{i:0300}")}) for i in range(15000)), '{"value":')
        *reports, last = stream.end()
        same("more than a request may have", [r["offset"] for r in reports], list(range(1, 15001)))
        check("ends too early" in last["message"], last)
    with Stream(s, "stream") as stream:
        stream.send("{} nonsense {}")
        same("a syntax error ends the stream", codes(stream.end()), [200, 400])
    for broken in '{"value":{"type":"JSON","data":1}', "{]", '{"value":', '{"value":{"type":"JS':
        with Stream(s, "stream") as stream:
            stream.send(broken, *[json.dumps({"value": string("a")})] * 2)
            same(f"{broken} is refused while the stream is open", stream.report()["error_code"], 400)
    with Stream(s, "none") as stream:
        same("no topic", (stream.response.status, stream.report()["error_code"]), (404, 40401))
    same("records", len(s.read("stream")), 15002)


def quotas_apply(s):
    for command in "create slowed --partitions 5", "delete slowed", "create slowed --partitions 1":
        s.run("topic " + command)
    s.run("quota set --client * --produce 1000")
    answer = wait_until("the quota is used", lambda: quota_refusal(s))
    same("a retriable error", (answer["error_code"], codes(answer["offsets"])), (429, [2]))


def waiting_records_follow_a_replaced_topic(s):
    """The quota of the test before holds the records back."""
    records = [{"key": string(key)} for key in "abcdef"]
    with Stream(s, "slowed") as stream:
        stream.send("".join(map(json.dumps, records)))
        s.run("topic undelete slowed --replace")
        s.run("quota set --client * --produce none")
        waited = stream.end()
    for early, late in zip(waited, v3(s, "slowed", *records), strict=True):
        gave_up = early["error_code"] in (429, 50003)  # after 10 seconds, on a slow machine
        check(gave_up or early["partition_id"] == late["partition_id"], f"one key, two partitions: {early}, {late}")


def quota_refusal(s):
    headers = {"Content-Type": "application/vnd.kafka.json.v2+json"}
    with s.open("/topics/slowed", "POST", {"records": [{"value": "x" * 500000}]}, headers) as response:
        return response.status == 429 and response.headers["Retry-After"] and json.load(response)


def basic(user):
    return "Basic " + base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()


def post_as(connection, user):
    headers = {"Content-Type": "application/vnd.kafka.json.v2+json"} | ({"Authorization": basic(user)} if user else {})
    connection.request("POST", "/topics/counted", '{"records": [{}]}', headers)
    with connection.getresponse() as response:
        return response.status, json.load(response).get("error_code"), response.will_close


def connection_quotas_apply(s):
    stored, refused = (200, None, False), (429, 429, True)
    s.run("topic create counted --partitions 1")
    s.cairn("user create ann")
    s.cairn("user create bob")
    s.cairn("quota set --user ann --connections 1")
    s.cairn("config set authentication=required authorization=off --force")
    connection = http.client.HTTPConnection("127.0.0.1", s.port(1), timeout=120)
    with Stream(s, "counted", f"Authorization: {basic('ann')}\r\n") as stream:
        check("ann" in str(s.cairn("client list")).split(), "the list of clients does not have the stream's user")
        same("another user", post_as(connection, "bob"), stored)
        same("a login lasts for one request", post_as(connection, None)[0], 401)
        same("a second connection", post_as(connection, "ann"), refused)
        with Stream(s, "counted", f"Authorization: {basic('ann')}\r\n") as second:
            same("a second stream", (second.response.status, second.response.headers["Retry-After"]), (429, "1"))
        s.api("/subjects", headers={"Authorization": basic("ann")})  # the registry has no connection quotas
        stream.send("{}")
        same("the first stream goes on", codes(stream.end()), [200])
    for _ in range(5):
        same("one connection at a time", [post_as(connection, "ann") for _ in range(2)], [stored] * 2)
        connection.close()
    s.cairn("config set authentication=off --force")
    same("refused requests store nothing", len(s.read("counted")), 12)

    s.cairn("quota set --address 127.0.0.1 --new-connections 1")
    same("one connection, many requests", {post_as(connection, None) for _ in range(30)}, {stored})
    time.sleep(7)
    same("a producer's connection may be idle longer than others", post_as(connection, None), stored)

    def is_refused():
        for _ in range(30):
            connection.close()
            if post_as(connection, None) == refused:
                return True
        return False

    wait_until("new connections are refused", is_refused)
    s.cairn("quota set --address 127.0.0.1 --new-connections none")


def logins_and_acls_apply(s):
    s.cairn("user create hook")
    s.cairn("acl allow hook --write exact")
    s.cairn("acl allow ann --write counted")
    s.cairn("user create root --admin")
    with Stream(s, "exact"):
        for change in "authentication=required", "listener.kafka.authentication=required", "authorization=enforce":
            s.cairn("config set " + change, status=1, says="would lock out")
    s.cairn("config set authentication=required authorization=enforce --force")
    s.cairn("config set listener.http.authentication=off listener.http.authorization=off")
    same("anonymous", v2(s, "exact", [{}], status=401)["error_code"], 40101)
    with Stream(s, "exact") as stream:
        same("an anonymous stream", stream.response.status, 401)
    s.user = "hook"
    for node in s.nodes:
        same("allowed", codes(v2(s, "exact", [{}], node=node)["offsets"]), [None])
    same("visible topics", s.api("/topics"), ["exact"])
    for topic in "plain", "none":
        same("forbidden", v2(s, topic, [{}], status=403)["error_code"], 40301)
    v2(s, "exact", {"value_schema": AVRO, "records": [{"value": PAYMENT}]}, "avro", status=403)
    v2(s, "exact", {"value_schema_id": 1, "records": [{"value": PAYMENT}]}, "avro", status=403)
    with Stream(s, "exact", f"Authorization: {basic('hook')}\r\n") as stream:
        stream.send("{}")
        same("a stream", stream.report()["error_code"], 200)
        s.cairn("user delete hook")
        stream.send("{}")
        same("its user is gone", codes(stream.end()), [40101])
    with Stream(s, "counted", f"Authorization: {basic('ann')}\r\n") as stream:
        s.cairn("user alter ann --password", stdin="another " + PASSWORD)
        same("an idle stream ends with its password", stream.report()["error_code"], 40101)
    s.user = None
    s.cairn("config set authentication=off authorization=off --force")


def no_success_without_a_majority(s):
    leader = s.leader("exact", 0)[0]
    others = [node for node in s.nodes.values() if node is not leader]
    by_id = {"value_schema_id": s.api("/subjects/copy/versions/1", node=others[0].id)["id"]}
    leader.kill()
    body = {"records": [{"value": "after the failover"}]}
    headers = {"Content-Type": "application/vnd.kafka.json.v2+json"}

    def stored():
        with s.open("/topics/exact", "POST", body, headers, node=others[0].id) as response:
            return response.status == 200 and codes(json.load(response)["offsets"]) == [None]

    wait_until("the new leader takes records", stored)
    others[1].kill()
    answer = v2(s, "exact", body, status=500, node=others[0].id)
    same("retriable", (answer["error_code"], codes(answer["offsets"])), (50003, [2]))
    answer = v2(s, "exact", by_id | {"records": [{"value": PAYMENT}]}, "avro", status=500, node=others[0].id)
    check("cannot reach the majority" in answer["message"], f"encoded without knowing the current rules: {answer}")
    with Stream(s, "exact", node=others[0].id) as stream:
        stream.send("{}{")
        same("a node stops with a stream open", others[0].term(), 0)


def settings_change_decimals_and_keys():
    """The stored keys are those of Jackson 2.21."""
    keys = {
        "2.50": "2.5",
        '"😀é\\u001f\\/"': '"\\uD83D\\uDE00é\\u001F/"',
        '{"a": 1, "😀": -0, "a": [1e2, 1e7, 0.0001, -0.0]}': '{"a":[100.0,1.0E7,1.0E-4,-0.0],"\\uD83D\\uDE00":0}',
        "[0.10000000000000000001, 12345678901234567890123, 1e999]": '[0.1,12345678901234567890123,"Infinity"]',
    }
    decimal = json.dumps(["null", {"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2}])
    with Scene(sys.argv[1], nodes=1) as s:
        s.nodes[1].config |= {"http.produce.strict.decimals": "false", "http.produce.jackson.keys": "true"}
        s.begin()
        s.cluster_id = s.api("/v3/clusters")["data"][0]["cluster_id"]
        for topic in "keys", "amounts":
            s.run(f"topic create {topic} --partitions 1")
        records = ",".join(f'{{"key": {key}, "value": 2.50}}' for key in keys)
        v2(s, "keys", f'{{"records": [{records}]}}'.encode())
        body = f'{{"key_schema": "{{}}", "value_schema": "{{}}", "records": [{records}]}}'
        v2(s, "keys", body.encode(), "jsonschema")
        with Stream(s, "keys") as stream:
            stream.send(*(f'{{"key": {{"type": "JSON", "data": {key}}}}}' for key in keys))
            stream.end()
        stored = s.read("keys", "--schema")
        same("keys", [r["key"] for r in stored], list(keys.values()) * 3)
        same("values stay exact", stored[0]["value"], "2.50")
        amounts = "5", {"bytes": "\x04\xd2"}, 0.5, "12.34", "1.5", "100", "1e2", "\x7f\xff\xff"
        reports = v3(s, "amounts", *({"value": {"type": "AVRO", "schema": decimal, "data": a}} for a in amounts))
        same("results", codes(reports), [200] * 3 + [400] * 5)
        check("set http.produce.strict.decimals" in reports[3]["message"], reports[3])
        same("amounts", values(s, "amounts", "--schema"), ['"0.53"', '"12.34"', '"0.50"'])


def main():
    with Scene(sys.argv[1]) as s:
        s.begin()
        for test in (
            describes_the_cluster,
            keys_go_where_java_puts_them,
            json_is_stored_exactly,
            large_requests_keep_their_order,
            bad_requests_write_nothing,
            bodies_may_be_compressed,
            small_requests_do_little_work,
            schemas_encode,
            protobuf_keeps_json_names,
            avro_values_keep_their_meaning,
            a_decimal_in_bytes_names_the_setting,
            refused_records_register_nothing,
            rules_of_the_destination_apply,
            conditions_get_a_warning,
            other_contexts_do_not_count,
            rules_apply_under_any_name,
            a_running_producer_notices_a_new_rule,
            each_record_has_its_result,
            a_retry_is_stored_once,
            streams_respond_while_they_go_on,
            quotas_apply,
            waiting_records_follow_a_replaced_topic,
            connection_quotas_apply,
            logins_and_acls_apply,
            no_success_without_a_majority,
        ):
            say(test.__name__)
            test(s)
    settings_change_decimals_and_keys()
    say("ok")


if __name__ == "__main__":
    main()
