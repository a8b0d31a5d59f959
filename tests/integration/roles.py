"""Roles from tokens and from the table. rights.py tries every call with them; sim_access adds faults."""

import json
import uuid
from pathlib import Path

from cluster import check, wait_until
from locked import PASSWORD, Http, Issuer, Locked, delegate
from wire import NATIVE_CALLS, Kafka, Native, batch

CLAIM = "oauth.roles.claim"
PATH = "https://example.com/app.roles"  # only the last dot separates two names
NOT_AUTHORIZED, SESSION_NOT_FOUND = 29, 70
DECLARED = """
users: [{name: bob, password: {file: password}}]
roles: [{name: crew, members: [bob, eve], deny_only: [gone]}, {name: ops, members: [olga], admin: true}]
acls:
- {role: crew, resource: topic, name: t, operations: [read, write]}
- {role: temps, resource: topic, name: t, operations: [write], deny: true}
- {user: "Group:temps", resource: topic, name: t, operations: [write]}
"""
OLGA = {"user": "olga", "password": PASSWORD}
FILE = "roles.yml --name mine"


def same(what, got, wanted):
    check(got == wanted, f"{what}: {got}, not {wanted}")


def declare(cluster, text=DECLARED):
    Path(cluster.dir, "password").write_text(PASSWORD)
    Path(cluster.dir, "roles.yml").write_text(text)


def state(cluster):
    return [json.loads(cluster.cairn(f"{what} list --json")) for what in ("acl", "role")]


def claiming(roles):
    return {"https://example.com/app": {"roles": roles}}


def writes(client):
    return (
        NOT_AUTHORIZED
        not in client.ask(
            "produce", 9, name="t", acks=-1, timeout_ms=30000, records=batch(), transactional_id=None
        ).errors()
    )


def tokens(node, issuer):
    many = [str(uuid.UUID(int=i)) for i in range(255)]
    for user, claims, wanted in (
        ("ann", claiming(["crew", "*", ""]), True),
        ("ann", {PATH: "crew"}, True),
        ("ann", claiming([*many, "crew"]), True),
        ("ann", claiming(["crew", "temps"]), False),
        ("eve", claiming(["temps"]), False),
        ("eve", {}, True),
        ("bob", {}, "a user who has a password"),
        ("crew", {"roles": ["crew"]}, False),
        ("ann", claiming(["bob", "Group:temps"]), False),
        ("Group:temps", {}, True),
        ("ann", claiming([*many, "crew", "temps"]), "more than 256 roles"),
        ("ann", claiming([f"{i:1000}" for i in range(17)]), "16 KiB"),
        ("ann", claiming(["crew", {"name": "temps"}]), "not a string"),
        ("ann", {"name": "a\0"}, "not valid JSON"),
        ("ann", {"name": "\ud800"}, "not valid JSON"),
        ("eve", {"_claim_names": {PATH: "src1"}}, "overage"),
    ):
        with Kafka(node) as client:
            answer = client.bearer(issuer.token(user, **claims))
            got = writes(client) if not answer.errors() else wanted if str(wanted) in repr(answer) else answer
            same(f"{user} with {str(claims)[-99:]}", got, wanted)
    with Kafka(node) as client:  # reauthentication replaces the roles, also for a fetch session
        fetch = {"topic": "t", "replica_id": -1, "forgotten_topics_data": [], "max_bytes": 1}
        client.bearer(issuer.token("ann", **claiming(["crew"])))
        session = wait_until(
            "a fetch session", lambda: client.ask("fetch", 12, **fetch, session_epoch=0).all("session_id")[0]
        )
        client.bearer(issuer.token("ann"))
        same(
            "the old session",
            client.ask("fetch", 12, **fetch, session_id=session, session_epoch=1).errors(),
            [SESSION_NOT_FOUND],
        )
        check(not writes(client), "a role outlives its token")


def other_threads_and_nodes(cluster, node, issuer):
    web = Http(node)
    web.bearer(issuer.token("ann", **claiming(["ops", *(str(uuid.UUID(int=i)) for i in range(199))])))
    web.headers["Content-Type"] = "application/json"
    session = json.loads(web.ask("", method="POST", target="/api/v1/session").all("body")[0])
    console = Http(node)
    console.headers = {"Authorization": "Session " + session["token"]}
    acls = console.ask("", method="GET", target="/api/v1/acls").all("body")[0]
    same("what a session with 200 roles sees", json.loads(acls), state(cluster)[0])
    cluster.cairn("acl deny ann --all cluster")
    wait_until("the block", lambda: console.ask("", method="GET", target="/api/v1/acls").all("status") == [403], 60)
    cluster.cairn("acl revoke ann --deny --all cluster")
    block = "ida", ["ops"], "acl deny ida --alter cluster --host 127.0.0.0/8"
    for user, roles, change in ("ann", ["crew"], "role add temps ann"), ("eve", [], "role revoke crew eve"), block:
        with Kafka(node) as client:
            client.bearer(issuer.token(user, **claiming(roles)))
            delegate(client, web)
            check(writes(client), f"{user} cannot write")
            cluster.cairn(change)
            wait_until(f"{change} affects an open connection", lambda c=client: not writes(c), 60)
    wait_until("the audit log names the role", lambda: "denied to role temps" in node.log())
    check(
        "role=temps deny write topic t" in "".join(n.log() for n in cluster.nodes.values()),
        "the audit log lacks the role of a new rule",
    )
    with Native(node) as client:
        client.bearer(issuer.token("ann", **claiming(["ops"])))
        forwarded = {"node": 3 - node.id, "call": NATIVE_CALLS["describe_access"], "message": b"\x08\x01"}
        wait_until("a forwarded call passes", lambda: not client.ask("forward", **forwarded).errors(), 60)


def administrators(cluster):
    cluster.cairn("user create olga")
    cluster.cairn("user list", 0, "by role")
    cluster.cairn("role add ops pia")
    cluster.cairn("role add temps pia")
    cluster.cairn("user list", 0, '"pia" has no password, and is an administrator by the role "ops"')
    web = Http(cluster.nodes[1])
    web.plain("olga", PASSWORD)
    users = web.ask("", method="GET", target="/api/v1/users").all("body")[0]
    same("the users", json.loads(users), json.loads(cluster.cairn("user list --json", 0, '"admin_role": "ops"')))
    listed = json.loads(users)
    same(
        "the members",
        [m for m in listed["role_admins"] if m["name"] in ("olga", "pia")],
        [{"name": "pia", "admin_role": "ops"}],
    )
    check("pia" not in [user["name"] for user in listed["users"]], "a member of a role is listed as a user")
    cluster.cairn("acl deny pia --alter cluster")
    admins = json.loads(cluster.cairn("user list --json", 0, '"admin_role": "ops"'))["role_admins"]
    check("pia" not in [m["name"] for m in admins], "a blocked member is listed as an administrator")
    cluster.cairn("acl revoke --deny pia --alter cluster")
    cluster.cairn("role revoke ops pia")
    cluster.cairn("role revoke temps pia")
    blocking = "olga --alter cluster", "--role ops --all cluster", "'*' --alter cluster"
    for rule in *blocking, "olga --alter cluster --host 10.0.0.0/8", "olga --all t --describe cluster":
        cluster.cairn(f"acl deny {rule}")
        cluster.cairn("acl check olga write t --host 127.0.0.1", int(rule in blocking))
        cluster.cairn(f"acl revoke --deny {rule}")
    declare(cluster, DECLARED + "- {user: olga, resource: cluster, operations: [alter], deny: true}")
    cluster.cairn(f"apply {FILE}", 1, "would lock you out", OLGA)
    cluster.cairn("acl deny olga --all cluster")
    check("by role" not in cluster.cairn("user list"), "a blocked user is listed as an administrator")
    cluster.cairn("user alter olga --admin")
    cluster.cairn("acl check olga alter cluster", 0, "the user is an administrator")
    cluster.cairn("user alter olga --no-admin")
    cluster.cairn("acl revoke olga --deny --all cluster")


def commands(cluster):
    cluster.cairn("acl list --user bob", 0, "acl list --role crew")
    cluster.cairn("role revoke crew dan", 1, "Roles from tokens")
    cluster.cairn("role add con User:alice", 2, 'without "User:"')
    cluster.cairn("role add con Group:crew", 0, "single user")
    cluster.cairn("role add 'a*' u", 2, "whole name")
    cluster.cairn("acl check ann write t --role crew", 1, "no, because of this rule of role temps")
    cluster.cairn("acl check olga write t", 0, "role ops makes the user an administrator")
    cluster.cairn("acl check --role crew read t --json", 0, '"role": "crew"')
    cluster.cairn("acl deny Group:x --read t", 0, "--role x")
    cluster.cairn("acl deny --role Group:x --read t", 2, "without")
    cluster.cairn("acl revoke '' --read t", 1, "only 0 of")
    cluster.cairn("acl allow bob --write t --read t")
    cluster.cairn("role add temps bob")
    cluster.cairn("user delete bob")
    cluster.cairn("acl check bob read t", 1, "no rule allows it")
    cluster.cairn("acl check bob write t --role crew", 1, "role temps")
    declare(cluster, DECLARED.replace("[olga]", "[]").replace("[bob, eve]", "[]"))
    cluster.cairn(f"apply {FILE} --prune", 1, "would lock you out", OLGA)
    for roles, status, says in (
        ("{name: ops, admin: false}", 0, "- role ops (administrators)"),
        ("{name: ops}", 0, "No changes"),
        ("{name: ops, admin: false}, {name: ops, admin: true}", 1, "both"),
        ("{name: ops, members: [null]}", 1, "no name"),
    ):
        declare(cluster, f"roles: [{roles}]")
        cluster.cairn("apply roles.yml --dry-run", status, says)
    with Kafka(cluster.nodes[1]) as kafka, Native(cluster.nodes[1]) as old:
        for client in kafka, old:
            client.plain("olga", PASSWORD)
        rule = {"resource_type": 2, "resource_name": "k", "resource_pattern_type": 3, "host": "*", "operation": 3}
        same("CreateAcls", kafka.ask("create_acls", principal="Group:x", permission_type=2, **rule).errors(), [])
        every = dict.fromkeys(("resource_type_filter", "pattern_type_filter", "operation", "permission_type"), 1)
        for api in "describe_acls", "delete_acls":
            for principal, n in ("Team:x", 0), ("User:", 0), ("User:x", 0), ("Group:x", 1), ("User:Group:x", 1):
                answer = kafka.ask(
                    api, principal_filter=principal, resource_name_filter=None, host_filter=None, **every
                )
                same(api, answer.all("principal"), [principal.encode()] * n)
        seen = old.ask("describe_access", tables=7, check=None, compare=[])  # as cairn apply of 0.3.0 asks
        same("an older client", (seen.all("role"), seen.all("managed_by")), ([b"crew", b"crew", b"temps"], [b"mine"]))


def roles(env):
    with Locked(env.build_dir, 2) as cluster:
        issuer = Issuer(cluster, "ES256")
        issuer.publish()
        cluster.config.update({CLAIM: PATH, "io.threads": 1, "io.threshold.bytes.per.second": 0})
        cluster.begin()
        cluster.create_topic("t", 1, 1)
        leader = cluster.leader("t", 0)[0]
        declare(cluster)
        cluster.cairn(f"apply {FILE}")
        cluster.cairn("config set authentication=required authorization=enforce --force")
        wait_until("the leader has the change", lambda: not Kafka(leader).bearer(issuer.token("ann")).errors(), 60)
        tokens(leader, issuer)
        other_threads_and_nodes(cluster, leader, issuer)
        administrators(cluster)
        commands(cluster)
        cluster.cairn("config set authentication=off authorization=off --force")
        check("oauth_settings" not in cluster.cairn("cluster check --json", None), "equal settings are reported")
        cluster.nodes[2].term()
        cluster.config.update({CLAIM: "groups", "oauth.audience": "other"})
        cluster.nodes[2].start()
        for says in CLAIM + " differs", "oauth.audience differs":
            wait_until(says, lambda text=says: text in cluster.cairn("cluster check --json", None), 60, 0.2)


def restored(env, source, wanted):
    url = f"file://{source.dir}/bucket"
    Path(source.dir, "bucket").mkdir()
    source.cairn(f"config set bucket.url={url}")
    source.cairn("backup now")
    with Locked(env.build_dir) as target:
        Issuer(target, "ES256").publish()
        target.begin()
        empty = state(target)
        target.cairn(f"restore --from {url}", 0, CLAIM)
        target.cairn("cluster check --json", None, "roles_claim_missing")
        same("after a restore", state(target), wanted)
        target.cairn("restore cancel --yes")
        same("after its cancellation", state(target), empty)
        exported = source.cairn("export")
        check("ACLs hide" not in exported, "an administrator is not recognized")
        declare(target, exported)
        target.cairn(f"apply {FILE}")
        same("after export and apply", state(target), wanted)
        declare(target, "topics: [{name: t}]")
        target.cairn(f"apply {FILE} --prune")
        same("after --prune", state(target), empty)


def reported(standby, *texts):
    for text in texts:
        wait_until(text, lambda t=text: t in standby.cairn("mirror check m", None), 60, 0.2)


def roles_in_copies(env):
    with Locked(env.build_dir) as source, Locked(env.build_dir) as standby:
        Issuer(standby, "ES256").publish()
        source.config[CLAIM] = "groups"
        for cluster in source, standby:
            cluster.begin()
        source.create_topic("t", 1, 1)
        declare(source)
        source.cairn(f"apply {FILE}")
        source.cairn(f"acl deny --role {'r' * 1024} --read {'t' * 1024}")
        source.cairn(f"acl allow {'u' * 1024} --read t")
        restored(env, source, state(source))
        standby.cairn("role add crew eve --admin")
        standby.cairn(f"mirror create m --from {source.kafka_bootstrap()} --sync-acls")
        standby.cairn("mirror alter m --role-acls")
        reported(standby, '1, among them "bob" of role "crew"', '"ops" makes administrators only at the source')
        standby.cairn("acl check bob write t", 1)
        standby.cairn("acl check eve write t", 0, "administrator")
        standby.cairn("role add ops --admin")  # administrators are not copied
        standby.cairn("role revoke crew --admin")
        wait_until("the standby has the roles", lambda: state(standby) == state(source), 60, 0.2)
        reported(standby, f"set {CLAIM}=groups", 'denies role "temps" to write')
        check("acl revoke" not in standby.cairn("mirror check m", 1), "it advises to remove a role's deny rule")
        standby.nodes[1].term()
        standby.config[CLAIM] = "teams"
        standby.begin()
        reported(standby, '"groups" at the source and "teams" here')
        for line in (
            "role revoke crew eve",
            "user delete bob",
            "role add temps ann",
            "acl revoke --role temps --deny --write t",
        ):
            source.cairn(line)
        wait_until("the changes follow", lambda: state(standby) == state(source), 60, 0.2)
        standby.cairn("mirror promote m --wait 120s")
        standby.cairn("role revoke ops olga")
        source.cairn(f"mirror reverse m --from {standby.kafka_bootstrap()} --source {standby.bootstrap()}")
        same("after a reversal", state(source), state(standby))


TESTS = {"roles": roles, "roles_in_copies": roles_in_copies}
