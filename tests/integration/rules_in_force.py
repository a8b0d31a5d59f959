"""No rule only looks as if it worked: warnings without enforcement, a * that is no wildcard, and rights on a group."""

import json
import re
import struct
from pathlib import Path

from cairntest import Cairn
from cluster import Cluster, check, wait_until
from wire import Kafka

OPEN = "ACLs and roles are not enforced"
NO_LOGINS = "ACLs are enforced, but authentication is off"
NO_WILDCARD = "is no wildcard"
TOPIC, GROUP, LITERAL, PREFIXED, READ, DENY = 2, 3, 3, 4, 3, 2
DECLARATION = "acls: [{user: shop, resource: topic, name: %s, operations: [read]}]\n"
STRIMZI = """
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaUser
metadata: {name: shop}
spec:
  authentication: {type: tls-external}
  authorization: {type: simple, acls: [{resource: {type: topic, name: "pii-*"}, operations: [Read]}]}
"""
RULE_COMMANDS = (
    "acl allow vera --read t",
    "acl deny --role viewers --write t",
    "acl list",
    "acl check vera read t",
    "role add viewers vera",
    "role add operators --admin",
    "user alter otto --no-admin",
    "role revoke operators --admin",
    "role revoke viewers vera",
    "acl revoke --role viewers --deny --write t",
    "acl revoke vera --read t",
)


def warnings(cairn, line, stdin="a long password"):
    done = cairn.attempt(line + " --json", stdin)
    check(done.returncode == 0, done)
    json.loads(done.stdout)
    return done.stderr


def notes(cairn):
    findings = cairn.json("cluster check")["findings"]
    return {finding["code"]: finding for finding in findings if finding["severity"] == "note"}


def enforcement(cairn, node):
    check(warnings(cairn, "user create root --admin") + warnings(cairn, "acl list") == "", "a warning without rules")
    check("rules_off" not in notes(cairn) and "rules_not_enforced" not in node.log(), "a finding without rules")
    cairn.run("user create otto --admin", stdin="a long password")
    for line in RULE_COMMANDS:
        check(OPEN in warnings(cairn, line), f"cairn {line} does not warn")
    check(OPEN in warnings(cairn, "apply -", DECLARATION % "a"), "cairn apply does not warn")
    check(warnings(cairn, "quota alter --user vera --produce 1M") == "", "quotas are always in force")
    check(warnings(cairn, "user alter otto --admin") == "", "an administrator has all rights in any case")
    wait_until("the log warns", lambda: "rules_not_enforced" in node.log(), 60)
    both, own = 's "client", "kafka"', "listener.kafka.authentication=required listener.kafka.authorization=enforce"
    for change, listeners, fix in (
        ("authorization=report authentication=optional", both, "authorization=enforce"),
        ("authentication=off", both, "authentication=required authorization=enforce"),
        ("authorization=enforce listener.kafka.authorization=off", ' "kafka"', own),
    ):
        cairn.run(f"config alter {change} --force")
        note = notes(cairn)["rules_off"]
        check(f"listener{listeners} may" in note["text"] and note["fix"] == f"cairn config alter {fix} --dry-run", note)
    enforcing = DECLARATION % "b" + "configs: {listener.kafka.authorization: enforce}\n"
    check(OPEN not in warnings(cairn, "apply -", enforcing), "cairn apply warns of what it has just changed")
    for line in RULE_COMMANDS:
        check(OPEN not in warnings(cairn, line), f"cairn {line} warns although the rules are enforced")
    check("rules_off" not in notes(cairn), "the note stays")
    cairn.run("config alter authorization=off listener.kafka.authorization=")


def enforcement_without_logins(cairn):
    check(NO_LOGINS in warnings(cairn, "config alter authorization=enforce --dry-run"), "a trial does not warn")
    check("rules_without_logins" not in notes(cairn), "a note without enforcement")
    check(NO_LOGINS in warnings(cairn, "config alter authorization=enforce --force"), "the change does not warn")
    note = notes(cairn)["rules_without_logins"]
    check(note["fix"] == "cairn config alter authentication=required --dry-run", note)
    check(warnings(cairn, "config alter moves.concurrency=") == "", "another change warns")
    check(warnings(cairn, "config alter authentication=optional") == "", "a warning although users can log in")
    check("rules_without_logins" not in notes(cairn), "the note stays")
    check(warnings(cairn, "config alter authentication=off authorization=off") == "", "a warning without enforcement")


def special_names(cairn):
    for add, remove in (
        ("acl allow service:dev --read t", "acl revoke service:dev --read t"),
        ("role add service:dev ann", "role revoke service:dev ann"),
        ("role add service:dev --admin", "role revoke service:dev --admin"),
    ):
        cairn.run(add)
        check('"service:dev"' in notes(cairn)["service_names_unreserved"]["text"], add)
        cairn.run(remove)
        check("service_names_unreserved" not in notes(cairn), remove)
    cairn.run("role add chiefs cleo --admin")
    for rule, is_futile in (
        ("root --read t", True),
        ("cleo --read t", True),
        ("--role chiefs --read t", True),
        ("cleo --alter cluster --host 127.0.0.2", False),
        ("vera --read t", False),
        ("'*' --read t", False),
    ):
        check(("no effect on administrators" in warnings(cairn, "acl deny " + rule)) == is_futile, rule)
        cairn.run("acl revoke --deny " + rule)
    cairn.run(warnings(cairn, "user delete cleo").split("To block it: cairn ")[1].splitlines()[0])
    check("To block it" not in warnings(cairn, "user delete otto"), "a user with a password")


def false_wildcards(cairn, node):
    cairn.run("acl deny analyst --read 'pii-*'")
    check(NO_WILDCARD not in warnings(cairn, "acl list") and "acl_false_wildcard" not in notes(cairn), "a real prefix")
    for resource, name, pattern, shown in (
        (TOPIC, "pii-*", LITERAL, "literal:topic:pii-*"),
        (TOPIC, "*-pii", LITERAL, "literal:topic:*-pii"),
        (GROUP, "a:*", PREFIXED, "prefixed:group:a:*"),
        (TOPIC, "*", PREFIXED, "prefixed:topic:*"),
    ):
        rule = {"resource_type": resource, "resource_name": name, "resource_pattern_type": pattern}
        with Kafka(node) as kafka:
            created = kafka.ask(
                "create_acls", principal="User:analyst", host="*", operation=READ, permission_type=DENY, **rule
            )
        check(not created.errors(), created)
        listed = re.findall(r"deny +read +(\S+)", cairn.run("acl list --user analyst", says=NO_WILDCARD))
        check(sorted(listed) == sorted([shown, "topic:pii-*"]), listed)
        check(name in notes(cairn)["acl_false_wildcard"]["text"], "cluster check does not name the rule")
        wait_until("the log warns", lambda: "acl_false_wildcard" in node.log(), 60)
        cairn.run(["acl", "revoke", "analyst", "--deny", "--read", shown], says=shown)
    cairn.run("acl revoke analyst --deny --read 'pii-*'")
    check(NO_WILDCARD in warnings(cairn, "acl allow app --read 'literal:group:a*'"), "cairn acl allow does not warn")
    for text in DECLARATION % '"pii-*"', DECLARATION % '"a*b"', DECLARATION.replace("shop", '"dev-*"') % "t", STRIMZI:
        cairn.run("apply - --dry-run", says=NO_WILDCARD, stdin=text)


def group_configs(cairn, cluster):
    own, other = (f"group.{group}.consumer.session.timeout.ms" for group in ("dev-app", "billing"))
    cairn.run("acl allow ANONYMOUS --all 'group:dev-*' --all 'dev-*' --all 'dlq.dev-*' --describe-configs group:seen")
    cairn.run(f"config alter authorization=enforce {other}=41000 --force")
    owner = Cairn(cluster)
    owner.run(f"config alter {own}=55000")
    owner.run("group retries dev-app on --from earliest --attempts 3")
    check([config["value"] for config in owner.json(f"config describe {own}")] == ["55000"], "the change is not shown")
    shown = owner.run("config describe group.", says=own)
    check("billing" not in shown and "group.lag.tolerance" not in shown, f"other configs are shown: {shown}")
    for line in (
        f"config alter {other}=50000",
        f"config alter {own}=50000 {other}=50000",
        f"config alter {own}=50000 authorization=off --force",
        "config alter group.seen.lag.muted=true",
        "config alter group.consumer.session.timeout.ms=50000",
        f"config describe {other}",
        f"config alter managed.by.{other}=me",
        "config describe",
    ):
        owner.run(line, 1, "is not authorized")
    declaration = "groups: [{name: %s, configs: {lag.muted: true}}]"
    owner.run("apply -", says="Applied.", stdin=declaration % "dev-new")
    owner.run("apply - --check", says="No changes.", stdin=declaration % "dev-new")
    owner.run("apply - --check", None, "cannot read the configs", stdin=declaration % "billing")
    owner.run("config alter group.dev-app.errors.deadletterqueue.topic.name=secret", 1)
    values = [cairn.json(f"config describe {key}")[0]["value"] for key in (own, other)]
    check(values == ["55000", "41000"], f"a refused change took effect: {values}")


def assignment_of_another_member(cairn, node):
    """A classic member of a group with the consumer protocol gets its assignment by name."""
    cairn.run("topic create hidden")
    cairn.run("acl allow ANONYMOUS --describe hidden")
    group = {"group_id": "dev-mixed", "rebalance_timeout_ms": 600000, "session_timeout_ms": 600000}
    subscription = struct.pack(">hih6si", 0, 1, 6, b"hidden", -1)
    with Kafka(node) as kafka:

        def passes(api, version=None, **values):
            return wait_until(
                api, lambda: (a := kafka.ask(api, version, **group, **values)) and not a.errors() and a, 60
            )

        passes("find_coordinator", coordinator_keys="dev-mixed")
        passes("consumer_group_heartbeat", member_id="new", subscribed_topic_names=[], topic_partitions=[])

        def assignment():
            nonlocal member
            join = passes(
                "join_group", 3, member_id=member, protocol_type="consumer", name="range", metadata=subscription
            )
            member = join.all("member_id")[0].decode()
            sync = kafka.ask(
                "sync_group", 2, **group, member_id=member, generation_id=join.all("generation_id")[0], assignments=[]
            )
            return None if sync.errors() else sync.all("assignment")[0]

        member = ""
        wait_until("the classic member has the topic", lambda: b"hidden" in (assignment() or b""), 60)
        cairn.run("acl revoke ANONYMOUS --describe hidden")
        check(b"hidden" not in wait_until("another assignment", assignment, 60), "SyncGroup names a hidden topic")


def rules_in_force(env):
    with Cluster.started(env.build_dir, nodes=1, config={"topic.default.replication": 1}) as cluster:
        node = cluster.nodes[1]
        cairn = Cairn(cluster, bootstrap=f"unix:{Path(node.data_dir, 'admin.sock')}")
        cairn.until("config alter authorization=off")
        enforcement(cairn, node)
        enforcement_without_logins(cairn)
        special_names(cairn)
        false_wildcards(cairn, node)
        group_configs(cairn, cluster)
        assignment_of_another_member(cairn, node)


TESTS = {"rules_in_force": rules_in_force}
