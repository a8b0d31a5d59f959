"""Part of api.py: the routes for records, transactions, users, ACLs, roles and sessions."""

import json
import re
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import stored
from scene import HOSTILE, PASSWORD, b64, check, same, wait_until


def post(s, path, body, **how):
    """A busy machine may cause an election, so it retries after 503. That can duplicate a record."""

    def attempt():
        with s.open(path, "POST", body, **how) as response:
            answer = json.load(response)
            return response.status != 503 and (response.status, answer)

    return wait_until(path + " has a leader", attempt, 60, 0.2)


def produce_keeps_bytes_through_any_node(s):
    s.run("topic create posted --partitions 1")
    records = [r for r in HOSTILE if r.get("key") != "large"] + [{"key": "limit", "value": "x" * 499000}]
    answers = [post(s, "topics/posted/records", record, node=i % 3 + 1) for i, record in enumerate(records)]
    same("the statuses", {status for status, _ in answers}, {200})
    stored = [{k: v for k, v in r.items() if k.startswith(("key", "value", "headers"))} for r in s.read("posted")]
    same("the records", [stored[answer["offset"]] for _, answer in answers], records)


def produce_partitions_like_the_command(s):
    s.run("topic create keyed --partitions 5")
    keys = [f"key{i}" for i in range(8)]
    s.write("keyed", [{"key": key, "value": "cli"} for key in keys])
    wanted = {r["key"]: r["partition"] for r in s.read("keyed")}
    got = {key: post(s, "topics/keyed/records", {"key": key, "value": None})[1]["partition"] for key in keys}
    same("the partitions", got, wanted)
    same("a chosen one", post(s, "topics/keyed/records", {"value": "", "partition": 4})[1]["partition"], 4)


def produce_rejects_bad_records(s):
    before = len(s.read("keyed"))
    for body, cause in [
        ({}, "missing"),
        ({"value": "a", "value_base64": "YQ=="}, "not both"),
        ({"value_base64": "?"}, "base64"),
        ({"key": {"a": 1}, "value": "a"}, "wrong type"),
        ({"value": "a", "partition": 5}, "no partition 5"),
        ({"value": "a", "headers": [{"value": "b"}]}, "header"),
        ({"value": "a", "timestamp_ms": -(10**15)}, "timestamp_ms"),
        ({"value": "x" * 500001}, "500 kB"),
    ]:
        text = s.api("topics/keyed/records", "POST", body, status=400)["text"]
        check(cause in text, f"{body!s:.80}: {text}")
    s.api("topics/none/records", "POST", {"value": "a"}, status=404)
    for headers in {"Origin": "http://127.0.0.1:1"}, {"Content-Type": "text/plain"}:
        s.api("topics/keyed/records", "POST", {"value": "a"}, headers=headers, status=403)
    same("records", len(s.read("keyed")), before)


def encode_is_like_the_command(s):
    path = "registry/subjects/payments-value/versions/latest/encode"
    value = '{"id": "é", "amount": 9007199254740993}'
    s.run("produce --topic posted --schema payments-value", stdin=value)
    same("the bytes", s.api(path, "POST", value.encode())["base64"], s.read("posted")[-1]["value_base64"])
    for wrong in '{"id": 1}', "{", "":
        s.api(path, "POST", wrong, status=422)
    s.api("registry/subjects/none/versions/latest/encode", "POST", "1", status=404)


def delete_records(s):
    path = "topics/keyed/records/delete"
    for before in [], [{"partition": 5}], [{"offset": -2}], [{"offset": 1000}]:
        same(before, post(s, path, {"before": before})[0], 400)
    kept = [r for r in s.read("keyed") if r["partition"] == 4][1:]
    status, answer = post(s, path, {"before": [{"partition": i, "offset": 1 if i == 4 else -1} for i in range(5)]})
    same("the response", (status, answer["partitions"][4]["log_start"]), (200, 1))
    same("what is left", s.read("keyed"), kept)
    s.run("topic create compacted --partitions 1 --config cleanup.policy=compact")
    status, answer = post(s, "topics/compacted/records/delete", {"before": [{"offset": -1}]})
    check(status == 400 and "cleanup.policy" in answer["text"], answer)


def describe_topic_and_nodes(s):
    s.run("config set log.retention.bytes=1000000000000")
    configs = {c["key"]: (c["value"], c["source"]) for c in s.api("topics/payments")["effective_configs"]}
    same(
        "the configs",
        [configs[key] for key in ("retention.ms", "retention.bytes", "cleanup.policy")],
        [("2592000000", "topic"), ("1000000000000", "cluster"), ("delete", "default")],
    )
    wait_until(
        "all replicas are in sync",
        lambda: all(sorted(p["in_sync"] or []) == [1, 2, 3] for p in s.api("topics/payments")["partitions"]),
        60,
    )
    wanted = [([node.kafka_address], s.api("status")["node_version"]) for node in s.nodes.values()]
    wait_until(
        "each node's Kafka address and release",
        lambda: [(n["kafka_addresses"], n["node_version"]) for n in s.api("status")["nodes"]] == wanted,
        60,
    )


def abort_transaction(s):
    def abort(name):
        return wait_until("abort", lambda: {s.open("transactions/" + name, "DELETE", node=2).status} - {503}, 60, 0.2)

    same("an unknown id", abort("none"), {404})
    s.open_transaction("a/b", "posted")
    for node in s.nodes:
        wait_until(
            "it is listed",
            lambda node=node: (
                [(t["id"], t["partitions"]) for t in s.api("transactions", node=node)["transactions"]]
                == [("a/b", ["posted/0"])]
            ),
            60,
        )
    abort("a%2Fb")
    wait_until("it has ended", lambda: s.api("transactions") == {"transactions": [], "nodes_silent": 0}, 60)
    same("aborting it again", abort("a%2Fb"), {400})


def users_and_acls(s):
    s.api("users/bob", "POST", {"password": PASSWORD})
    acl = {"user": "bob", "permission": "allow", "operation": "write", "resource": "topic", "name": "post"}
    s.api("acls", "POST", {**acl, "prefixed": True})
    s.api("acls", "POST", {**acl, "permission": "deny"})
    for wrong in (
        {"permission": ""},
        {"operation": "fly"},
        {"resource": "cluster"},
        {"name": "post*"},
        {"user": "User:bob"},
        {"host": "here"},
        {"role": "crew"},
        {"user": "", "role": "Group:crew"},
    ):
        s.api("acls", "POST", {**acl, **wrong}, status=400)
    of_role = {**acl, "user": "", "role": "bob"}
    s.api("acls", "POST", of_role)
    for wrong in {}, {"password": ""}:
        s.api("users/bob", "POST", wrong, status=400)
    same("the users", s.api("users"), json.loads(s.cairn("user list --json")))
    same("the ACLs", s.api("acls"), json.loads(s.cairn("acl list --json")))
    same("the warning", s.api("acls?limit=1")["not_enforced"].split(":")[0], "ACLs and roles are not enforced")

    s.user = "bob"
    for node in s.nodes:
        same("his record", post(s, "topics/posted/records", {"value": "bob"}, node=node)[0], 200)
    for path, method, body in [
        ("topics/keyed/records", "POST", {"value": "bob"}),
        ("topics/posted/records/delete", "POST", {"before": [{"offset": -1}]}),
        ("registry/subjects/payments-value/versions/1/encode", "POST", "{}"),
        ("transactions/a%2Fb", "DELETE", None),
        ("users", "GET", None),
        ("users/bob", "POST", {"admin": True}),
        ("users/root", "POST", {"password": "mine now"}),
        ("users/root", "DELETE", None),
        ("acls", "GET", None),
        ("acls", "POST", {**acl, "name": "*"}),
        ("acls/delete", "POST", {**acl, "permission": "deny"}),
    ]:
        s.api(path, method, body, status=403)

    s.user = "root"
    s.api("users/bob", "DELETE")
    s.api("users/bob", "DELETE", status=404)
    s.api("users/:", "DELETE", status=404)
    s.api("acls/delete", "POST", of_role)
    same("only deny stays", [a["permission"] for a in s.api("acls")["acls"] if a["user"] == "bob"], ["deny"])
    s.api("acls/delete", "POST", {**acl, "permission": "deny"})
    s.api("acls/delete", "POST", {**acl, "permission": "deny"}, status=404)
    same("deleted", post(s, "topics/posted/records/delete", {"before": [{"offset": -1}]})[0], 200)
    for event in "alter_access outcome=done.*bob", "delete_records outcome=done":
        wait_until(
            "the audit log has " + event,
            lambda event=event: any(re.search('audit user="root".*' + event, n.log()) for n in s.nodes.values()),
        )
    check(PASSWORD not in s.nodes[1].log(), "the log has a password")


def roles(s):
    def grants(query=""):
        found = s.api("topics/cards/access" + query)["grants"]
        return sorted((g["user"], g["role"], "admin" if g["admin"] else g["acl"]["host"]) for g in found)

    def rule(who, **more):
        return {**who, "permission": "allow", "operation": "read", "resource": "topic", "name": "cards", **more}

    s.api("roles/night", "POST", {"users": ["nia", "ned"], "admin": True})
    s.api("roles/crew", "POST", {"users": ["cy", "di", "gone", "tim"]})
    s.api("roles/temps", "POST", {"users": ["tim"]})
    s.cairn("user delete gone")
    for role, body in (
        ("crew", {}),
        ("crew", {"users": ["User:x"]}),
        ("Group:x", {"admin": True}),
        ("crew", {"users": ["*"]}),
    ):
        s.api("roles/" + role, "POST", body, status=400)
    acls = [
        rule({"role": "crew"}, name="car", prefixed=True),
        rule({"user": "di"}, permission="deny"),
        rule({"role": "temps"}, permission="deny"),
        rule({"user": "cy"}, permission="deny", host="10.0.0.1"),
        rule({"user": "far"}, host="10.0.0.0/8"),
        rule({"user": "writer"}, operation="write"),
        rule({"user": "other"}, name="cars"),
        rule({"user": "ned"}, permission="deny", operation="alter", resource="cluster"),
    ]
    admins = [("", "night", "admin"), ("nia", "night", "admin"), ("root", "", "admin")]
    before = s.api("acls")
    for invalid in [], [*acls, rule({"user": "x"}, name="a*b")], [*acls, rule({})]:
        s.api("acls/batch", "POST", {"acls": invalid}, status=400)
    same("the ACLs after invalid batches", s.api("acls"), before)
    s.api("acls/batch", "POST", {"acls": acls})
    same("who can read", grants(), sorted([*admins, ("", "crew", "*"), ("cy", "crew", "*"), ("far", "", "10.0.0.0/8")]))
    same("who can write", grants("?operation=write"), [*admins, ("writer", "", "*")])
    same("the exceptions", [rule["user"] for rule in s.api("topics/cards/access")["denials"]], ["", "cy", "di"])
    s.api("topics/cards/access?operation=fly", status=400)

    users = s.api("users")
    same("the users", users, json.loads(s.cairn("user list --json")))
    same("the roles", s.api("roles"), json.loads(s.cairn("role list --json")))
    same("the users' names", [user["name"] for user in users["users"] if user["name"] in ("nia", "ned")], [])
    same("the administrators by role", users["role_admins"], [{"name": "nia", "admin_role": "night"}])
    same("the administrators' roles", users["admin_roles"], ["night"])
    s.api("roles/night/revoke", "POST", {"admin": True})
    s.api("roles/night/revoke", "POST", {"admin": True}, status=404)
    same("who can delete", grants("?operation=delete"), admins[2:])


def sessions(s):
    def log_in(headers):
        return {"Authorization": "Session " + s.api("session", "POST", {}, headers=headers)["token"]}

    s.api("users/eve", "POST", {"password": "first"})
    eve = {"Authorization": "Basic " + b64(b"eve:first")}
    first, second = log_in(eve), log_in(eve)
    same("her topics", s.api("topics", headers=first), [])
    s.api("topics/orders", "DELETE", headers=first, status=403)
    s.api("topics", headers=first, node=2)
    s.api("topics", headers={"Authorization": "Session "}, status=401)
    s.api("topics", headers={**first, "Origin": "http://127.0.0.1:1"}, status=403)
    renewed = s.api("session", "POST", {}, headers=first)
    check(renewed["lifetime_ms"] <= 12 * 3600 * 1000 and renewed["user"] == "eve", renewed)
    same("the session that a session gets", "Session " + renewed["token"], first["Authorization"])

    s.api("session/close", "POST", {"token": second["Authorization"].split()[1]}, headers=second, node=2)
    for node in s.nodes:
        s.api("topics", headers=second, node=node, status=401)
    s.api("topics", headers=first)

    other = log_in({})
    newest = [log_in(eve) for _ in range(32)]
    s.api("topics", headers=first, status=401)
    s.api("topics", headers=newest[0])
    s.api("users/eve", "POST", {"password": "second"}, headers=other)
    s.api("topics", headers=newest[0], status=401)
    same("her audited sign-ins", len(re.findall(r'audit user="eve".* call=sign_in outcome=done', s.nodes[1].log())), 34)

    with s.open("topics/orders/records?follow&from_offset=-1&progress", headers=(ending := log_in({}))) as stream:
        s.api("session/close", "POST", {"token": ending["Authorization"].split()[1]}, node=3)
        same("a search after its logout", json.loads(stream.readlines()[-1])["error"], "AUTHENTICATION")

    for node in s.nodes.values():
        node.kill()
    token = other["Authorization"].split()[1]
    found = stored.files_with(s.nodes[1].data_dir, token)
    check(not found and token not in s.nodes[1].log(), "the node has written a session's token")
    for node in s.nodes.values():
        node.start()
    for node in s.nodes:
        s.api("users", headers=other, node=node)


def reviews(s):
    def losses(key, value):
        review = s.api("topics/reviewed/configs", "POST", {"configs": {key: value}, "validate_only": True})
        return [(x["text"].split(":")[0], x["even_if_empty"], x["retention_ms"]) for x in review["losses"]]

    configs = {"once.by": "key", "retention.ms": "3600000"}
    created = s.api("topics", "POST", {"name": "reviewed", "partitions": 1, "replication": 2, "configs": configs})
    same("warnings of two replicas", ["two replicas" in text for text in created["warnings"]], [True])
    same("once.by", losses("once.by", "none"), [("discards deduplication ids", True, 3600000)])
    same("once.partitioner", losses("once.partitioner", "crc32"), [("moves keys to other partitions", True, 3600000)])
    same("a unit", losses("retention.ms", "1m"), [("deletes records", False, 60000)])
    for key, value in ("retention.ms", "2h"), ("retention.ms", ""), ("once.by", "key"), ("segment.ms", "1s"):
        same(f"{key}={value}", losses(key, value), [])
    same("after the trials", s.api("topics/reviewed")["configs"], configs)
    for key, inherits in ("log.retention.bytes", True), ("log.retention.ms", False):
        review = s.api("configs", "POST", {"changes": {key: "1"}, "validate_only": True})
        same(key, "reviewed" in [x["topic"] for x in review["losses"]], inherits)
    s.api("topics/reviewed?purge=true", "DELETE")


def configs_and_quotas(s):
    def value():
        return next(c["value"] for c in s.api("configs") if c["name"] == "moves.concurrency")

    before = value()
    s.api("configs", "POST", {"changes": {"moves.concurrency": "many"}}, status=400)
    s.api("configs", "POST", {"changes": {"moves.concurrency": "77"}, "validate_only": True})
    same("after a preview", value(), before)
    s.api("configs", "POST", {"changes": {"moves.concurrency": "77"}})
    same("after the change", value(), "77")
    quota = {"quota": "new-connections", "value": 0.25, "user": "", "client": "", "address": "192.0.2.7"}
    for wrong in {"quota": "speed"}, {"value": 0}, {"value": "nan"}, {"value": "1x"}, {"address": ""}:
        s.api("quotas", "POST", {**quota, **wrong}, status=400)
    s.api("quotas", "POST", quota)
    same("the quotas", s.api("quotas")["quotas"], [quota])
    s.api("quotas/delete", "POST", quota)
    s.api("quotas/delete", "POST", quota, status=404)
    for query in "time_ms=-1", "limit=101":
        s.api("backup/points?" + query, status=400)


TESTS = (
    configs_and_quotas,
    reviews,
    produce_keeps_bytes_through_any_node,
    produce_partitions_like_the_command,
    produce_rejects_bad_records,
    encode_is_like_the_command,
    delete_records,
    describe_topic_and_nodes,
    abort_transaction,
)
TESTS_WITH_USERS = (users_and_acls, roles, sessions)
