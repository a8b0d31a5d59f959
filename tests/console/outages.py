#!/usr/bin/env python3
"""With one and with two of three nodes down, every command, every GET route and the metrics give the right answer, or
say that they cannot know it and why: outages.py BUILD_DIR"""

import json
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from scene import Scene, check, same, say, wait_until

LOCAL = "try|completion|user verifier|profile .*|login|logout"  # commands that use no cluster, or need a provider
NO_RESTORE, NO_MIRROR, NO_BACKUP = "[Nn]o restore", 'mirror "m" does not exist', "[Bb]ackups are off"
NO_SOURCE = "connection refused"  # {down} is the address of node 3
# A command line, and its right answer while one node is down. They run at once, so each change has its own object.
COMMANDS = {
    "produce spare": "1 of 1 records",
    "consume orders": "^x\nx\nx\n",
    "trace orders key": "0 records, 0 pending timers",
    "cluster describe": "3 nodes, .*DOWN",
    "cluster check": "Node 3 is down",
    "cluster report --output report.tar.gz": "lacks node-3",
    "cluster upgrade": "uses version",
    "cluster cert --dir certs": "Wrote certs/node-3|All certificates exist",
    "client list": "node 3 did not answer",
    "config describe": "authentication +off",
    "config alter moves.concurrency=8": "moves.concurrency",
    "export": "name: orders",
    "apply apply.yaml --dry-run": "applied",
    "topic create new --replicas 1": "Created",
    "topic list": "orders +1 +3",
    "topic describe orders": "1 partition",
    "topic alter spare --config retention.ms=86400000": "spare",
    "topic delete doomed": "Deleted",
    "topic undelete none": "no deleted topic",
    "topic purge none": "no deleted topic",
    "topic delete-records orders --time -7d": "Deleted records",
    "partition list": "orders +0 +[12] ",
    "partition move spare/0 --to 1,2,3 --dry-run": "spare/0",
    "partition recover orders/0 --dry-run": "Nothing to recover",
    "node list": "\n +3 .*DOWN",
    "node drain 2 --dry-run": "would go offline",
    "node log-level 1": "log level info",
    "node undrain 1": "may lead",
    "node decommission 9": "not part of",
    "node replace 9 --yes": "not part of",
    "cluster what-if": "node 3 +ok",
    "rebalance plan": "NODE",
    "rebalance apply --dry-run": "NODE",
    "rebalance describe": "No partition moves",
    "rebalance pause": "paused",
    "rebalance resume": "resumed",
    "rebalance cancel --yes": "cancelled: 0",
    "restore --from file://{dir} --dry-run": "restore point",
    "group list": "billing +Empty .* 2 +stopped",
    "group describe billing": "Status: stopped",
    "group lag billing": "Status: stopped.\n2 records behind",
    "group reset-offsets billing --topic orders --to-earliest": "orders +0 +1 +0",
    "group delete-offsets billing --topic orders --dry-run": "would be deleted",
    "group delete none": "not known",
    "group retries billing": "off",
    "schedule create later --target spare --partitions 1": "Created",
    "schedule list": "timers +orders +0",
    "schedule describe timers": "Pending: 0",
    "schedule pending timers": "No pending",
    "schedule cancel timers key": "no pending record",
    "schedule pause paused": "paused",
    "schedule resume timers": "timers",
    "txn list": "open-1 +Ongoing",
    "txn describe open-1": "Ongoing",
    "txn abort none": "no producer has used",
    "schema register other": "other",
    "schema list": "orders-key",
    "schema describe orders-key": '"string"',
    "schema check orders-key": "is compatible",
    "schema diff orders-key": "one version",
    "schema delete none": "not found",
    "schema export": "orders-key",
    "schema import": "[Ii]mported",
    "mirror replay saved.jsonl --dry-run": "TO WRITE.*spare",
    "mirror list": "no mirrors",
    "mirror check --from {down}": NO_SOURCE,
    "mirror create m --from {down} --topics a": NO_SOURCE,
    "mirror reverse m --source {down} --from {down} --timeout 2s": NO_SOURCE,
    "mirror switchover m --source {down} --from {down} --timeout 2s": NO_SOURCE,
    "mirror add m --topics a": NO_MIRROR,
    "mirror alter m --rate 50MB": NO_MIRROR,
    "user create ann": "ann",
    "user list": "USER",
    "whoami": "User: ANONYMOUS",
    "user alter none --admin": "no user",
    "user delete none": "no user",
    "role add team bob": "team",
    "role revoke none bob": "0 of",
    "role list": "ROLE|[Nn]o roles",
    "acl list": "USER",
    "acl check ann read orders": "no rule allows it",
    "acl missing": "may be incomplete",
    "quota alter --user ann --produce 10M": "ann",
    "quota list": "QUOTA",
    "bench produce spare --records 1": "1 record",
    "bench consume orders": "3 records",
    "bench latency timed --records 1": "latency: 1 records",
    **{f"acl {verb} ann --write {verb}": "ann" for verb in ("allow", "deny", "revoke")},
    **{f"dead {verb} billing --key k": "no dead letters" for verb in ("list", "describe", "redrive", "discard --yes")},
    **{f"mirror {verb} m": NO_MIRROR for verb in ("describe", "pause", "resume", "promote", "export", "delete")},
    **{f"restore {verb}": NO_RESTORE for verb in ("describe", "resume", "lost", "accept-loss", "finish", "cancel")},
    **dict.fromkeys(("backup describe", "backup now", "backup reset --yes", "bucket claim"), NO_BACKUP),
    "bucket keys": "plaintext",
    "erase describe": "no round is complete",
    "erase now": "Began round|is under way",
    "erase confirm orders": "Confirmed",
    "erase key orders none --dry-run": "orders: 0 records",
}
# A route, and its right answer while one node is down. Those that begin with a slash are not part of /api/v1.
ROUTES = {
    "status": '"node":3,[^}]*"alive":false',
    "nodes": '"node":3,[^}]*"alive":false',
    "survey": '"node":3,[^}]*"alive":false',
    "clients": '"node":3,"answered":false',
    "check": "node_down",
    "history": '"partial"',
    "activity/topics": '"name":"orders",[^}]*"records":3',
    "activity/groups": '"name":"billing",[^}]*"lag":2,.*"nodes_silent":0',
    "groups": '"billing".*"nodes_silent":0',
    "transactions": '"open-1".*"nodes_silent":0',
    "topics/orders/offsets?timestamp_ms=-1": '"offset":3',
    "topics/orders/records": '"offset":2',
    "nodes/1/drain": '"stopping":[1-9]',
    "backup": '"state":"off"',
    "backup/points": '"total":0',
    "erasure": '"disks_ms":0',
    "mirrors": r"^\[\]",
    "mirrors/m": "does not exist",
    "rights": '"alter"',
    "/subjects": "orders-key",
    **dict.fromkeys(("topics", "topics/orders", "schedules", "schedules/timers", "/topics"), '"orders"'),
    **dict.fromkeys(("groups/billing", "groups/billing/lag"), '"status":"stopped"'),
    **{name: f'"{name}"' for name in ("quotas", "users", "acls")},
    "roles": '"admin_roles"',
    "topics/orders/access": '"grants"',
    "deleted-topics": '"topics"',
    "configs": '"authentication"',
    "rebalance": '"moves"',
    "what-if": '"losses"',
    "session/provider": '"issuer"',
    "openapi.json": '"paths"',
}
FALSE_WITHOUT_QUORUM = "no node answered|No consumer groups|No open trans|is healthy|Status: keeping|keeping_up"


def check_tables_are_complete(s):
    names = [c["name"] for c in json.loads(s.run("help --json"))["commands"] if not re.fullmatch(LOCAL, c["name"])]
    tested = {max((n for n in names if f"{line} ".startswith(n + " ")), key=len) for line in COMMANDS}
    same("commands without a row", set(names) - tested, set())
    paths = [p.removeprefix("/api/v1/") for p, methods in s.api("openapi.json")["paths"].items() if "get" in methods]
    untested = [p for p in paths if not any(re.fullmatch(re.sub("{.*}", r"\\w+", p), r.split("?")[0]) for r in ROUTES)]
    same("routes without a row", untested, [])


def fill(s):
    s.run("config alter group.lag.tolerance.seconds=1")
    for topic in "orders", "spare", "doomed", "timed":
        s.run(f"topic create {topic} --partitions 1")
    s.write("orders", [{"value": "x"}] * 3)
    s.commit("billing", s.api("topics/orders")["id"], [1])
    s.open_transaction("open-1", "doomed")
    s.run("schema register orders-key", stdin='"string"')
    s.schemas = s.run("schema export")
    for topic in "timers", "paused":
        s.run(f"schedule create {topic} --target orders --partitions 1")
    Path(s.dir, "saved.jsonl").write_text('{"topic":"spare","partition":0,"offset":0,"timestamp_ms":1,"value":"x"}\n')
    Path(s.dir, "apply.yaml").write_text("topics:\n- name: applied\n  partitions: 1\n  replication: 1\n")


def run(s, line, timeout):
    words = line.format(dir=s.dir, down=s.down).split()
    command = [s.program, "--bootstrap", s.addresses, "--timeout", timeout, *words]
    stdin = s.schemas if line == "schema import" else '"string"\n'
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, cwd=s.dir, env={}, check=False)
    return done.returncode, done.stdout + done.stderr


def get(s, route):
    with s.open(route) as response:
        return response.status, response.read().decode(), response.headers["X-Cairn-Warning"]


def judge_all(table, judge):
    """judge() returns whether the answer is good, and the answer. It is repeated, because leaders may change."""

    def outcome(row):
        last = []

        def is_good():
            last[:] = judge(*row)
            return last[0]

        try:
            wait_until(row[0], is_good, 60, 0.5)
        except Exception as error:
            last.append(error)
        return None if last[0] is True else f"{row[0]}: {last[1:]!r:.600}"

    with ThreadPoolExecutor(32) as pool:
        faults = [fault for fault in pool.map(outcome, table.items()) if fault]
    check(not faults, "\n".join(faults))


def has_finding(s, code):
    return f'code="{code}"}} 1' in "".join(s.text("/metrics", node=node.id) for node in s.running())


def one_node_down(s):
    def route(path, right):
        _, text, warning = get(s, path)
        return bool(re.search(right, text)) and warning is None, text

    def command(line, right):
        status, text = run(s, line, "60s")
        says_unknown = "may be missing" in text or "majority of the cluster" in text
        return bool(re.search(right, text, re.S)) and status != 2 and not says_unknown, (status, text)

    s.nodes[3].kill()
    wait_until("the failover", lambda: has_finding(s, "node_down") and not has_finding(s, "leaderless"), 90, 0.3)
    judge_all(ROUTES, route)
    judge_all(COMMANDS, command)
    s.run("user delete ann --yes")  # with a user, the API would need a login


def two_nodes_down(s):
    def route(path, _):
        status, text, warning = get(s, path)
        says_why = status != 503 or re.search("cairn cluster check|no quorum", text)
        return bool(warning and says_why and not re.search(FALSE_WITHOUT_QUORUM, text)), (status, text)

    def command(line, right):
        status, text = run(s, line, "2s")
        is_false = re.search(FALSE_WITHOUT_QUORUM, text) and right != NO_SOURCE
        is_right = status != 0 or re.search(right, text, re.S)
        return bool(is_right and not is_false and "could not reach the majority" in text), (status, text)

    s.nodes[2].kill()
    codes = "metadata_no_quorum", "node_down", "leaderless"
    wait_until("the metrics have the findings", lambda: all(has_finding(s, code) for code in codes), 90, 0.3)
    wait_until("the metrics judge no group", lambda: "cairn_group_status{" not in s.text("/metrics"), 90, 0.3)
    judge_all(ROUTES, route)
    judge_all(COMMANDS, command)


def main():
    with Scene(sys.argv[1]) as s:
        s.begin()
        s.addresses, s.down = s.bootstrap(), s.nodes[3].address
        check_tables_are_complete(s)
        for step in fill, one_node_down, two_nodes_down:
            say(step.__name__)
            step(s)
    say("ok")


if __name__ == "__main__":
    main()
