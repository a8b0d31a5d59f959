#!/usr/bin/env python3
"""/api/v1 and the search on three nodes with two shards each: api.py BUILD_DIR"""
import itertools
import contextlib
import json
import math
import os
import re
import subprocess
import sys

import changes
from scene import HOSTILE, Native, Scene, check, same, say, wait_until
from wire import Kafka, batch
from locksmith import own_network  # scene has put it on the path

TYPES = {dict: "object", list: "array", str: "string", int: "integer", float: "number", bool: "boolean", type(None): "null"}


def fits(value, schema, where):
    check(TYPES[type(value)] in schema["type"], "%s is %r, and described as %s" % (where, value, schema["type"]))
    if isinstance(value, list):
        for item in value:
            fits(item, schema["items"], where)
    elif isinstance(value, dict) and schema.get("properties"):
        for name, item in value.items():
            fits(item, schema["properties"][name.removesuffix("_base64")], where + "." + name)


def without_traffic(text):
    """Recent rates fade between two requests."""
    return re.sub(r'("traffic": )\{.*?"bytes": \d+\}', r"\1{}", text)


def timeless(document):
    return re.sub(r'"(lag_seconds|loss_in_seconds|uptime_ms|now_ms|log_\w+|scrub_\w+|load|load_before|load_after|mean|before|after)": [\d.]+', "", without_traffic(json.dumps(document)))


def without_totals(command, document):
    """Two lists of the command also have figures, which the API has under activity/."""
    if command == "topic list --json":
        return [{k: v for k, v in topic.items() if k not in ("bytes", "remote_bytes")} for topic in document]
    if command == "group list --json":
        totals = ("lag", "status", "objective_seconds", "muted")
        return document | {"groups": [{k: v for k, v in g.items() if k not in totals} for g in document["groups"]]}
    return document


def described_and_like_the_command(s):
    compared = 0
    s.run("quota set --client * --produce 1e12 --partitions 0.5")
    s.run("config set group.billing.lag.objective.seconds=86400")
    s.run("schedule create timers --target orders --partitions 1")
    for path, methods in s.api("openapi.json")["paths"].items():
        operation = methods.get("get")
        content = operation and operation["responses"]["200"]["content"].get("application/json")
        if not content or path.endswith("/mirrors/{name}"):  # tests/integration/mirrors.py has a mirror
            continue
        name = "billing" if "groups" in path else "2" if "nodes" in path else "timers" if "schedules" in path else "orders"
        path = re.sub("{.*}", name, path)
        for node in s.nodes:
            fits(s.api(path, node=node), content["schema"], path)
        for command in re.findall("cairn (.*)", operation.get("description", "").replace("NAME", name)):
            wait_until("%s is like: %s" % (path, command), lambda: timeless(without_totals(command, json.loads(s.run(command, status=None)))) in
                       [timeless(s.api(path, node=node)) for node in s.nodes], 60, 0.5)
            compared += 1
    s.run("quota set --client * --produce none --partitions none")
    s.run("topic delete timers --purge")
    same("commands that were compared", compared, 22)
    with s.open("topics/orders?skip=4&limit=1") as page:
        same("a page", (page.headers["X-Total-Count"], [p["partition"] for p in json.load(page)["partitions"]]), ("6", [4]))
    lines = s.run("consume --json --topic hostile")
    same("hostile records", [{k: r[k] for k in h} for r, h in zip(map(json.loads, lines.split("\n")[:-1]), HOSTILE)], HOSTILE)
    for node in s.nodes:
        same("their lines", s.text("topics/hostile/records?oldest_first", node=node), lines)


def conditions(s):
    everything = sorted(s.read("orders"), key=lambda r: -r["timestamp_ms"])
    since, until = s.first_ms + 700000, s.first_ms + 900000
    for request, options, holds in [
        ({}, "", lambda r, v: True),
        ({"key": "cus_5"}, "--key cus_5", lambda r, v: r["key"] == "cus_5"),
        ({"key_contains": "_9", "value_contains": "CHF"}, "--key-contains _9 --value-contains CHF",
         lambda r, v: "_9" in r["key"] and v["currency"] == "CHF"),
        ({"header": "source=web"}, "--header source=web", lambda r, v: r["headers"][0]["value"] == "web"),
        ({"field": ["amount>=900", "items.0.sku!=s3"]}, "--field amount>=900 --field items.0.sku!=s3",
         lambda r, v: v["amount"] >= 900 and v["items"][0]["sku"] != "s3"),
        ({"since_ms": since, "until_ms": until}, None, lambda r, v: since <= r["timestamp_ms"] <= until),
        ({"partition": [4, 1], "from_offset": 10, "before_offset": 99}, "-p 4 -p 1 --from 10 --before 99",
         lambda r, v: r["partition"] in (1, 4) and 10 <= r["offset"] < 99),
    ]:
        wanted = [r for r in everything if holds(r, json.loads(r["value"]))]
        check(wanted, "no record has %s" % request)
        for oldest_first in "false", "true":
            found, last, nodes = [], {"cursor": "", "done": False}, itertools.cycle(s.nodes)
            while not last["done"]:  # stopped again and again, and taken up by any node
                more, (*_, last) = s.search("orders", next(nodes), cursor=last["cursor"],
                                            limit=len(wanted) // 4 + 1, oldest_first=oldest_first, **request)
                found += more
            same(request, found, wanted if oldest_first == "false" else wanted[::-1])
            same("looked at", last["looked"], last["total"])
        if options is not None:
            same(options, s.read("orders", "--newest-first " + options), wanted)
    same("--cursor", [r for _ in range(2) for r in s.read("orders", "--time -1d --cursor place -n 7")], everything[:-15:-1])
    same("with a schema", [json.loads(r["value"])["id"] for r in s.read("payments", "--schema --field amount=7")], ["pay_7"])


def raw_avro(s):
    s.run("topic create days --partitions 1")
    s.run("schema register days-value", stdin=json.dumps({"type": "int", "logicalType": "date"}))
    s.run("produce days --schema days-value", stdin='"2022-01-08"')
    same("as a date", [r["value"] for r in s.search("days", schema="true")[0]], ['"2022-01-08"'])
    same("as a number", [r["value"] for r in s.search("days", raw_avro="true")[0]], ["19000"])
    s.run("topic delete days --purge")


def nothing_is_missed(s):
    """A key in the wrong partition, a record that came late, more records in a batch than a scan holds, many partitions."""
    found, steps = s.search("orders", key="cus_5", limit=3)
    check(steps[-1]["key_partition"], "the key's partition did not come first: %s" % steps)
    for partition in range(6):
        s.write("orders", [{"key": "cus_5", "value": "stray", "timestamp_ms": s.first_ms + 1}], "--partition %d" % partition)
    same("strays", len(s.search("orders", key="cus_5", until_ms=s.first_ms + 1)[0]), 6)
    s.write("hostile", [{"value": '{"card":8949020000123456789%d}' % i} for i in range(3)])
    same("long numbers", [len(s.search("hostile", field="card%s89490200001234567891" % sign)[0]) for sign in ("=", "!=", "<")], [1, 2, 1])
    s.run("topic create tiny --partitions 70 --replicas 1")
    s.run("produce --topic tiny -p 0 -X compression=zstd -X batch_size_bytes=900000 -X linger_ms=5000", stdin="\n".join(map(str, range(40000))))
    s.write("tiny", [{"key": str(i), "value": "x77"} for i in range(700)])
    for oldest_first in "false", "true":
        same("tiny records", sorted(r["value"] for r in s.search("tiny", value_contains="77", oldest_first=oldest_first)[0]),
             sorted([str(i) for i in range(40000) if "77" in str(i)] + ["x77"] * 700))


def follow(s):
    with s.open("topics/payments/records?follow&from_offset=-1&progress&limit=2", node=2) as stream:
        stream.readline()
        s.write("payments", [{"value": "one"}])
        s.api("topics/payments/partitions", "POST", {"partitions": 4})
        s.write("payments", [{"value": "two"}], "--partition 3")
        same("followed", sorted(r["value"] for r in map(json.loads, stream) if "topic" in r), ["one", "two"])


def bad_requests(s):
    cursor = s.search("orders", limit=1)[1][-1]["cursor"]
    for path in ("nodes?change=1&node=3", "nodes/1/drain?change=1", "nodes/x/drain", "topics?limit=-1", "topics?limit=1&limit=2",
                 "activity/topics?contains", "topics/a%00b",
                 "history?" + "topic=a&" * 101, "topics/hostile/records?cursor=" + cursor,
                 *("topics/orders/records?" + q for q in ("field==1", "field=(a=1", "field=a>>1", "key=a&cursor=" + cursor,
                                                          "oldest_first&cursor=" + cursor, "partition=6", "cursor=%FF", "%FF=1", "key=a&" * 17))):
        check(s.api(path, status=400)["text"], path)
    for path in "nothing", "topics/none", "topics/none/records", "topics/none/offsets", "groups/none":
        s.api(path, status=404)
    for body in "[", "[]", {"name": [1]}, {"configs": 1}, {"timeout_ms": 1}:
        s.api("topics", "POST", body, status=400)
    s.api("topics?validate_only=true", "POST", {"name": "new", "validate_only": False}, status=400)
    s.api("moves", "POST", {"goals": [{"topic": "orders"}], "trials": [{"topic": "orders"}]}, status=400)
    s.api("topics", "POST", {"name": "orders"}, status=409)
    with Native(s.nodes[1]) as door:
        for begin, end in (0, 2 ** 63 - 1), (2 ** 63 - 1, 2 ** 63 - 1), (-1, 5), (9, 5):
            check(door.ask("scan", topic_id=bytes.fromhex(s.orders.replace("-", "")), begin=begin, end=end, limit=1).errors(),
                  "a scan from %d to %d passed" % (begin, end))


def history(s):
    def written():
        series, = s.api("history?topic=orders", node=2)["series"]
        return 10 * sum(v or 0 for v in series["values"] + series["partial"])
    size = sum(p["bytes"] for p in s.api("topics/orders")["partitions"])
    wait_until("the history has all bytes of orders", lambda: 0.5 * size < written() < 1.01 * size, 90, 0.5)
    wait_until("the history has the lag", lambda: s.api("history?group=billing")["series"][0]["values"][-1] == 2406, 90, 0.5)
    wait_until("the history has the records", lambda: 10 * sum(
        v or 0 for f in s.api("history")["series"] if f["figure"] == "written_records_per_s" for v in f["values"] + f["partial"]) > 1000, 90, 0.5)
    same("the topic", [(t["records"], t["bytes"]) for t in s.api("activity/topics?contains=ORD")["topics"]], [(3006, size)])
    same("readers", [g["lag"] for g in s.api("activity/groups?reads=orders&name=billing")["groups"]], [2406])


def a_node_stops(s):
    def written(query, node):
        history = s.api("history?" + query, node=node)
        values = history["series"][0]["values"]
        return {history["end_ms"] - i * history["step_ms"]: v for i, v in enumerate(reversed(values)) if v is not None}
    # A node sends each value to the others when it takes the next one.
    wait_until("node 3 has a history", lambda: len(written("node=3", 1)) > 2, 90, 0.5)
    past = {query: dict(sorted(written(query, 1).items())[:-2]) for query in ("", "node=3", "topic=orders")}

    def expect_past(node):
        for query, values in past.items():
            now = written(query, node)  # each node adds the nodes' 32-bit floats in its own order
            changed = {at: (v, now.get(at)) for at, v in values.items() if not math.isclose(now.get(at, -1), v, rel_tol=1e-5)}
            same("changes in the history of %r" % query, changed, {})
    streams = [s.open("topics/tiny/records?follow&value_contains=z&progress", node=node) for node in s.nodes]
    same("its exit code, with searches under way", s.nodes[3].term(), 0)
    for stream in streams:
        stream.close()
    found, (*_, progress, end) = s.search("tiny", value_contains="x")
    check(progress["unreachable"] and not progress["done"] and "not complete" in end["text"], "it hides a gap: %s" % end)
    check("not complete" in s.text("topics/tiny/records?limit=1").splitlines()[-1], "a limit hides the gap")
    s.run("consume --topic tiny --newest-first -n 1", status=1)
    check("is not known now" in s.api("topics/tiny/records?follow&from_offset=-1", status=503)["text"], "it follows with a gap")
    same("the size", s.api("activity/topics?name=tiny")["topics"][0]["bytes"], None)
    expect_past(1)
    s.nodes[3].start()
    s.wait_formed()
    s.wait_leaders("tiny", 60)
    same("after it went on", len(found + s.search("tiny", value_contains="x", cursor=progress["cursor"])[0]), 700)
    wait_until("the nodes hear each other", lambda: all(n["answered"] for n in s.api("clients", node=3)["nodes"]), 90, 0.2)
    expect_past(3)


def old_clients(s):
    def finds(client, what):
        return any(f["code"] == "client_too_old" and client in f["text"] and what in f["text"] for f in s.api("check")["findings"])
    for api, version, records, what in (("produce", 2, batch(), "Produce version 2"), ("fetch", 3, b"", "Fetch version 3"),
                                        ("produce", 3, batch()[:16] + b"\1" + batch()[17:], "message format")):
        with Kafka(s.nodes[2], "old-%d-%s" % (version, api)) as door, contextlib.suppress(Exception):  # it may be disconnected
            door.ask(api, version, name="orders", acks=1, records=records)
        wait_until(what + " is a finding", lambda: finds("old-%d-%s" % (version, api), what), 60, 0.2)


def who_may(s):
    own = "127.0.0.1:%d" % s.port()
    for headers in ({"Host": "evil.example", "Accept-Language": ""}, {"Origin": "http://127.0.0.1:1"}, {"Origin": "null"},
                    {"Sec-Fetch-Site": "same-site"}, {"Host": "localhost.evil.example", "Origin": "http://localhost.evil.example"}):
        for path, method in ("topics", "GET"), ("topics/orders", "DELETE"), ("/subjects", "GET"), ("/metrics", "GET"):
            s.api(path, method, headers=headers, status=403)
    s.api("topics", headers={"Host": "xcairn.test"}, status=403)
    s.api("nodes/1/drain", "POST", headers={"Content-Type": "text/plain"}, status=403)
    for headers in {"Host": "a.cairn.test:1"}, {"Host": "LOCALHOST"}, {"Host": "[::1]:1"}, {"Origin": "http://" + own}:
        s.api("topics", headers=headers)
    s.text("/metrics", headers={"Host": "any.example"})

    paths = s.api("openapi.json")["paths"]
    s.cairn("user create root --admin")
    s.cairn("user create ann")
    s.cairn("acl allow ann --read orders --read group:billing")
    for path, methods in paths.items():
        for method in methods:
            sign_in = {"provider": 200, "begin": 404, "code": 404}  # they need no login, and there is no provider
            s.api(re.sub("{.*}", "1", path), method.upper(), status=sign_in.get(path.removeprefix("/api/v1/session/"), 401))
    s.api("registry/subjects", status=401)
    s.user = "nobody"
    s.api("topics", status=401)
    s.user = "ann"
    for node in s.nodes:
        wait_until("the node has the rules", lambda: s.open("topics/orders", node=node).status == 200)
    for node in s.nodes:
        same("her topics", [t["name"] for t in s.api("activity/topics", node=node)["topics"]], ["orders"])
        wait_until("her groups", lambda: [g.get("name") for g in s.api("activity/groups", node=node)["groups"]] == ["billing"])
        same("her records", len(s.search("orders", node, value_contains="stray")[0]), 6)
        for path in ("topics/hostile/records", "topics/none/offsets", "history", "clients", "history?topic=hostile", "groups/:..", "check",
                     "nodes", "configs", "quotas", "backup/points", "erasure", "registry/subjects/payments-value/versions/1"):
            s.api(path, node=node, status=403)
    same("her rights", [s.api("rights?" + q)["operations"] for q in ("", "resource=topic&name=orders", "resource=topic&name=tiny",
                                                                     "resource=group")], [[], ["read", "describe"]] * 2)
    s.api("topics/orders", "DELETE", status=403)
    status = s.api("status")
    same("what it may not know", (status["partitions_without_leader"], status["nodes"][0]["log_full"]), (None, None))
    with s.open("topics/orders/records?follow&from_offset=-1&progress") as stream:
        s.cairn("user delete ann")
        same("a search of a user who is gone", json.loads(stream.readlines()[-1])["error"] in ("AUTHENTICATION", "TOPIC_FORBIDDEN"), True)
    s.user = "root"
    s.api("topics/tiny", "DELETE")
    wait_until("the audit log has it", lambda: re.search("audit.*root.*delete_topic.*tiny", s.nodes[1].log()))


def from_another_machine(build_dir):
    if not own_network():
        return say("skipped: from_another_machine needs a network namespace")
    host = "192.0.2.1"
    subprocess.run(["ip", "address", "add", host + "/32", "dev", "lo"], check=True)
    with Scene(build_dir, nodes=1) as s:
        s.nodes[1].config.update({"http.listen": "0.0.0.0:0", "insecure": "true"})
        s.begin()
        s.api("topics")
        s.text("/metrics", host=host)
        for path in "topics", "registry/subjects":
            check("until the cluster has users" in s.api(path, host=host, status=403)["text"], path)
        s.cairn("user create root --admin")
        check("https" in s.api("topics", host=host, status=403)["text"], "a password would travel in the open")


def main():
    os.environ.setdefault("ASAN_OPTIONS", "detect_leaks=1")
    with Scene(sys.argv[1]) as s:
        s.shards = 2
        s.config["http.hosts"] = "other, *.cairn.test"
        s.begin()
        s.fill()
        for test in (conditions, raw_avro, nothing_is_missed, described_and_like_the_command, follow, bad_requests, history, old_clients,
                     *changes.TESTS, a_node_stops, who_may, *changes.TESTS_WITH_USERS):
            say(test.__name__)
            test(s)
        same("exit codes", [node.term() for node in s.nodes.values()], [0, 0, 0])
    from_another_machine(sys.argv[1])
    say("ok")


if __name__ == "__main__":
    main()
