#!/usr/bin/env python3
"""Records are decoded by their own schema ids, and searches say what they could not read: decoding.py BUILD_DIR"""

import json
import shlex
import struct
import subprocess
import sys
import types
import uuid

from scene import PASSWORD, Scene, b64, check, same, say, wait_until

# isort: split
from mirror_reverse import Producer  # scene has added its folder to the path

UNKNOWN = 4_000_000
ORDER = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "string"}]}
MONEY = 'syntax = "proto3"; message Money { int32 cents = 1; }'
EVENTS = (
    'syntax = "proto3"; import "money.proto"; message A {} message B { string id = 1; Money sum = 2; int32 n = 3; }'
)
EVENT = b"\x0a\x02p1\x12\x02\x08\x05"  # a B


def send(s, path, method, body=None):
    """Returns the status and the last line's JSON. A request that meets an election is repeated."""

    def attempt():
        with s.open(path, method, body) as answer:
            return answer.status < 500 and (answer.status, json.loads(answer.read().splitlines()[-1]))

    return wait_until(path + " answers", attempt, 60, 0.2)


def register(s, subject, schema, **more):
    text = schema if isinstance(schema, str) else json.dumps(schema)
    return send(s, f"registry/subjects/{subject}/versions", "POST", {"schema": text, **more})[1]["id"]


def prefix(schema_id):
    return struct.pack(">bi", 0, schema_id)


def avro(text):
    return bytes([2 * len(text)]) + text.encode()


def record(value, key=None, **headers):
    return {
        "value_base64": b64(value),
        **({"key_base64": b64(key)} if key else {}),
        "headers": [{"key": name, "value_base64": b64(data)} for name, data in headers.items()],
    }


def fill(s):
    """Returns records of each kind, none of whose subjects is named after a topic."""
    order = register(s, "shop.Order", ORDER)
    key = register(s, "shop.Key", '"string"')
    gone = register(s, "mixed-shop.Gone", {**ORDER, "name": "Gone"})
    register(s, "money", MONEY, schemaType="PROTOBUF")
    references = [{"name": "money.proto", "subject": "money", "version": 1}]
    events = register(s, "shop.Events", EVENTS, schemaType="PROTOBUF", references=references)
    plain = register(s, "shop.Json", {"type": "object"}, schemaType="JSON")
    guid = uuid.UUID(s.api("registry/subjects/shop.Events/versions/1")["guid"]).bytes
    send(s, "registry/subjects/mixed-shop.Gone", "DELETE")
    s.api("registry/subjects/mixed-shop.Gone/versions", status=404)
    for node in s.nodes:
        s.api(f"registry/schemas/ids/{plain}", node=node)
    return [
        record(prefix(order) + avro("a1"), prefix(key) + avro("k1")),
        record(prefix(gone) + avro("a2"), prefix(key) + avro("k2")),
        record(prefix(events) + b"\x02\x02" + EVENT, struct.pack(">q", 1772366400000)),
        record(prefix(plain) + b'{"id":"j1"}'),
        record(avro("a3"), avro("k1"), __value_schema_id=prefix(order), __key_schema_id=prefix(key)),
        record(EVENT, __value_schema_id=b"\x01" + guid + b"\x02\x02"),
        record(prefix(UNKNOWN) + b"?"),
        record(prefix(order) + b"\x7f"),
        record(b"plain text"),
    ]


def values(records):
    return [json.loads(r["value"]) for r in records[:6]]


DECODED = [{"id": "a1"}, {"id": "a2"}, {"id": "p1", "sum": {"cents": 5}}, {"id": "j1"}, {"id": "a3"}]
DECODED.append(DECODED[2])


def every_kind_is_decoded(s, records):
    s.run("topic create mixed --partitions 1")
    s.write("mixed", records)
    consumed = s.read("mixed", "--schema")
    same("consumed", values(consumed), DECODED)
    same("searched", s.read("mixed", "--schema --time -1d"), consumed)
    s.run(
        "consume mixed --schema --json",
        says=f"2 records could not be decoded, such as mixed partition 0, offset 6: the value names schema {UNKNOWN}",
    )
    for node in s.nodes:
        found, steps = s.search("mixed", node, schema="true", oldest_first="true")
        same("through the API", (found, steps[-1]["undecoded"]), (consumed, 2))


def filters_agree(s, _):
    stored = s.read("mixed")
    for field, offsets in [
        ("id=a1 or $.id=~'^(a3|j)'", [0, 3, 4]),
        ("value.sum.cents > 4 && id == 'p1'", [2, 5]),
        ("n=0", [2, 5]),  # Protobuf's default
        ("n", []),
        ("not id=~^[ap]", [3]),
    ]:
        found, steps = s.search("mixed", field=field, oldest_first="true")
        same(field, found, [stored[i] for i in offsets])
        same("what was not read", (steps[-1]["undecoded"], steps[-1]["not_json"]), (2, 1))
        says = "".join(f"cairn: warning: {text}\n" for text in steps[-1]["warnings"])
        lines = s.run(f"consume mixed --json --field {shlex.quote(field)}", says=says)
        same("the command", [json.loads(line) for line in lines.splitlines()], found)
    same("a decoded key", [r["offset"] for r in s.read("mixed", "--schema --key k1")], [0, 4])
    s.run("consume mixed --field 'id=a1 and idd=1'", says='no record that was checked has the field "idd"')
    check("not complete: 2 records" in s.text("topics/mixed/records?field=id=x"), "the API hides what it skipped")
    for field in "(id=a1", "id=a1 and", "id=~[":
        _, error = send(s, "topics/mixed/search", "POST", {"field": [field]})
        check(error["error"] == "INVALID" and "at position" in error["text"], str(error))
        s.run(f"consume mixed --field '{field}'", status=2, says=error["text"])


def words_are_fields_if_records_have_them(s, _):
    s.run("topic create words --partitions 1")
    rows = [{"s": "paid"}, {"s": "paid", "coupon": 1}, {"s": "new"}, {"s": "new", "coupon": 1}]
    rows += [{"s": "all"}, {"s": "all or nothing"}, {"s": "tea and coupon"}]
    s.write("words", [{"value": json.dumps(row)} for row in rows])
    for field, offsets in [
        ("s!=paid and coupon", [3]),
        ("s=paid and not coupon", [0]),
        ("s=paid or coupon", [0, 1, 3]),
        ("(s=~^n && coupon) or s=all", [3, 4]),
        ("s='tea and coupon'", [6]),
        ("s=tea and coupon", []),
        ("s=paid and coupon or s=this and that.", [1]),
        ("s=all or nothing", [5]),
        ("s!=all or nothing", [0, 1, 2, 3, 4, 6]),
    ]:
        found, last = [], {"cursor": "", "done": False}
        while not last["done"]:
            more, (*_, last) = s.search("words", field=field, limit=1, oldest_first="true", cursor=last["cursor"])
            found += more
        same(field, [r["offset"] for r in found], offsets)


def omissions_get_a_warning(s, _):
    s.run("consume mixed --field 'sum.cents<1k'", says='the field "sum.cents" have the type of "1k"')
    s.run("consume mixed --value-contains cents", says="add --schema")
    same("plain records", s.search("words", value_contains="x")[1][-1]["warnings"], [])


def mirror_and_transaction(s, _):
    """The source has one node, and its first schema has the id of another schema here."""
    with Scene(sys.argv[1], 1) as source:
        source.begin()
        source.run("topic create copied --partitions 1")
        source.write("copied", [record(prefix(register(source, "names", '"string"')) + avro("x"))])
        s.run("mirror create east --topics copied --no-registry --from " + source.kafka_bootstrap())
        wait_until("it is copied", lambda: s.run("consume copied -F %o", status=None) == "0", 120, 0.5)
        for options in "--schema", "--field id=x":
            s.run("consume copied " + options, says="cairn mirror alter east --registry")
        same("stored bytes", s.search("copied")[1][-1]["warnings"], [])

        source.run("topic create held --partitions 1")
        source.open_transaction("first", "held")  # creates the coordinators
        Producer(types.SimpleNamespace(cluster=source), "open").send("held", 0, '{"id":0}')
        source.write("held", [{"value": '{"id":1}'}])
        source.run("consume held --field id=1 --count 1", status=1, says="hide up to 2 records")
        found, steps = source.search("held", field="id=1", uncommitted="true")
        same("uncommitted", (len(found), steps[-1]["warnings"]), (1, []))
        with source.open("topics/held/records?field=id=1") as answer:
            same("the stream", answer.read(), b"")
            check("--uncommitted" in json.loads(answer.headers["X-Search-Warnings"])[0], "the header lacks the warning")


def counts_are_exact(s, records):
    """A step scans further than it returns records, and there are more ids than a node keeps."""
    s.run("topic create spread --partitions 3")
    for partition in range(3):
        batch = [records[0] if i % 60 == 0 else record(prefix(UNKNOWN + i) + b"?") for i in range(300)]
        s.write("spread", batch, f"--partition {partition}")
    for oldest_first in "false", "true":
        found, last = [], {"cursor": "", "done": False}
        while not last["done"]:
            request = {"field": "id=a1", "limit": 2, "oldest_first": oldest_first, "cursor": last["cursor"]}
            more, (*_, last) = s.search("spread", 1 + len(found) % 3, **request)
            found += more
        same("the counts", (len(found), last["undecoded"]), (15, 885))


def dead_letters(s, records):
    def letters(command):
        return json.loads(s.run(f"dead {command} --json"))["letters"]

    s.run("group retries billing on --from earliest")
    for i, r in enumerate(records):
        r["headers"] += [{"key": "failed_at", "value": f"mixed/0/{i}"}, {"key": "failure_final", "value": "1"}]
    s.write("billing.failed", records, "--partition 0")
    wait_until("they are dead", lambda: len(letters("list billing")) == len(records), 90, 0.5)
    decoded = letters("describe billing --schema")
    same("dead letters", values(sorted(decoded, key=lambda r: r["original_offset"])), DECODED)
    s.run("dead describe billing --schema", says='value: {"id":"a1"}')
    s.run("dead describe billing --schema", says="2 dead letters could not be decoded")
    s.run("dead describe billing", says="add --schema")
    same("in their topic", len(s.read("dlq.billing", "--schema --field id=p1")), 2)
    listed, start = [], {}
    while start is not None:
        request = {"from": start, "schema": True, "key": "k1", "max_letters": 1, "max_value_bytes": 9}
        _, page = send(s, "groups/billing/dead/list", "POST", request)
        listed, start = listed + page["letters"], page["next"]
    same(
        "by key",
        [(r["key"], r["value"], r["value_size"]) for r in listed],
        [('"k1"', '{"id":"a1', 11), ('"k1"', '{"id":"a3', 11)],
    )
    s.run("dead discard billing --schema --key k1 --yes")
    same("left", sorted(r["original_offset"] for r in letters("list billing --schema")), [1, 2, 3, 5, 6, 7, 8])
    records[0]["headers"][-2]["value"] = "copied/0/0"
    s.run("group retries audit on --from earliest")
    s.write("audit.failed", records[:1], "--partition 0")
    wait_until("it is dead", lambda: letters("list audit"), 90, 0.5)
    s.run("dead describe audit --schema", says="does not copy schemas")


def old_decimals(s, _):
    """Release 0.3.0 wrote 12.34 with Avro's length. Without one, the same bytes are 2633.78."""
    decimal = prefix(
        register(s, "amounts-value", {"type": "bytes", "logicalType": "decimal", "precision": 12, "scale": 2})
    )
    old, unmistakable = record(decimal + b"\4\4\xd2"), [record(decimal + b"\4\xd2"), record(decimal + b"\0")]
    unmistakable.append(record(b"\4\4\xd2", __value_schema_id=decimal))
    s.run("topic create amounts --partitions 1")
    s.write("amounts", [*unmistakable, old])
    s.run("schedule create amounts.timers --target amounts")
    s.write("amounts.timers", [old | {"key": "k"}], "--deliver-after 1d")
    s.run("group retries audit on --from earliest")
    final = [{"key": "failed_at", "value": "amounts/0/3"}, {"key": "failure_final", "value": "1"}]
    s.write("audit.failed", [old | {"headers": final}], "--partition 0")
    wait_until("it is dead", lambda: json.loads(s.run("dead list audit --json"))["letters"], 90, 0.5)

    def printed(line):
        process = s.background(line, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        out, errors = process.communicate(timeout=120)
        same(f"{line}: {errors}", process.returncode, 0)
        return out, "--avro-bytes" in errors

    commands = "consume amounts --from 3", "consume amounts --newest-first --from 3"
    for command in *commands, "dead describe audit", "schedule pending amounts.timers --json":
        for option, amount in ("", "2633.78"), ("with-length", "12.34"), ("without-length", "2633.78"):
            out, warned = printed(f"{command} " + (f"--avro-bytes {option}" if option else "--schema"))
            check(amount in out and warned == (not option), f"{command} {option}: {out}, warned: {warned}")
        s.run(command + " --avro-bytes old", status=2, says="with-length or without-length")
    for option in "--schema", "--avro-bytes with-length":
        for command in "consume amounts --count 3", "consume amounts --before 3":
            same(command, printed(f"{command} {option}"), ('"12.34"\n"0.00"\n"2633.78"\n', False))
    found, steps = s.search("amounts", schema="true", value_contains="12.34", from_offset=3)
    check(not found and "avro_bytes" in steps[-1]["warnings"][0], steps)
    found, steps = s.search("amounts", value_contains="12.34", from_offset=3, avro_bytes="with-length")
    same("with the option", (len(found), steps[-1]["warnings"]), (1, []))
    with s.open("topics/amounts/records?schema=true") as answer:
        check("avro_bytes" in answer.headers["X-Search-Warnings"], answer.headers)
    s.api("topics/amounts/records?avro_bytes=old", status=400)


def only_readable_schemas(s, _):
    s.cairn("user create root --admin")
    s.cairn("user create ann")
    s.cairn("config set authentication=optional authorization=enforce --force")
    s.cairn("acl allow ann --read mixed --read dlq.billing --read group:billing --read subject:shop.Json")
    s.user = "ann"
    for node in s.nodes:
        wait_until(
            "the node has the rules",
            lambda n=node: s.open("registry/subjects/shop.Json/versions", node=n).status == 200,
        )
    found, steps = s.search("mixed", schema="true", field="id")
    same("her records", ([r["value"] for r in found], steps[-1]["undecoded"]), (['{"id":"j1"}'], 7))
    profile = {"user": "ann", "password": PASSWORD}
    for command in "consume mixed --schema --json", "dead describe billing --schema --json":
        shown = s.cairn(command, profile=profile, says="which you may not read")
        check("j1" in shown and "cents" not in shown, f"{command} shows {shown}")


def main():
    with Scene(sys.argv[1]) as s:
        s.begin()
        records = fill(s)
        for test in (
            every_kind_is_decoded,
            filters_agree,
            words_are_fields_if_records_have_them,
            omissions_get_a_warning,
            mirror_and_transaction,
            counts_are_exact,
            dead_letters,
            old_decimals,
            only_readable_schemas,
        ):
            say(test.__name__)
            test(s, records)
        same("exit codes", [node.term() for node in s.nodes.values()], [0, 0, 0])
    say("ok")


if __name__ == "__main__":
    main()
