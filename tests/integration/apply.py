"""cairn export and cairn apply against real clusters.

apply.py BUILD_DIR one_node|three_nodes [CASE...]
"""

import base64
import contextlib
import json
import select
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, check, say, wait_until
from wire import Kafka, Native

PASSWORD = "s3cret of billing"
ENCODED = base64.b64encode(PASSWORD.encode()).decode()
ORDER = '{"type": "record", "name": "order", "fields": [{"name": "id", "type": "long"}%s]}'
EVERYTHING = f"""
configs: {{log.retention.ms: 14d}}
x-small: &small {{partitions: 1, configs: {{cleanup.policy: [compact, delete]}}}}
topics:
  - {{name: orders, partitions: 2, configs: {{retention.ms: 2.592e+09}}}}
  - {{<<: *small, name: no}}
  - {{<<: *small, name: 1.10}}
groups:
  - {{name: billing, configs: {{retries.enable: true, share.delivery.count.limit: 7}}}}
---
users:
  - {{name: billing, password: {{env: BILLING}}}}
acls:
  - {{user: billing, resource: topic, name: orders, operations: [read, write]}}
  - {{user: "*", resource: group, name: secret-, prefixed: true, operations: read, deny: true, host: 10.0.0.0/8}}
quotas:
  - {{user: billing, producer_byte_rate: 1M}}
schemas:
  - subject: invoice
    versions:
      - schema: '{{"type": "record", "name": "invoice", "fields": [{{"name": "of", "type": "order"}}]}}'
        references: [{{name: order, subject: orders-value, version: 1}}]
  - subject: orders-value
    compatibility: FULL
    versions:
      - schema: '{ORDER % ""}'
      - schema: '{ORDER % ', {"name": "cups", "type": "int", "default": 1}'}'
"""
NOTHING = "topics: []"
SCHEDULE = "topics: [{name: later, partitions: 1, configs: {schedule.target: orders}}]"
STRIMZI = f"""
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaTopic
metadata: {{name: my-topic, labels: {{strimzi.io/cluster: one}}}}
spec: {{topicName: My_Topic, partitions: 2, replicas: 1, config: {{retention.ms: 7200000, min.insync.replicas: 2,
  message.format.version: "3.0"}}}}
---
apiVersion: v1
kind: List
items:
  - apiVersion: kafka.strimzi.io/v1
    kind: KafkaUser
    metadata: {{name: shop, labels: {{strimzi.io/cluster: two}}}}
    spec:
      authentication: {{type: scram-sha-512, password: {{valueFrom: {{secretKeyRef: {{name: logins, key: shop}}}}}}}}
      authorization:
        type: simple
        acls:
          - {{resource: {{type: transactionalId, name: shop-, patternType: prefix}}, operations: [Write]}}
          - {{resource: {{type: cluster}}, operation: IdempotentWrite, type: deny}}
      quotas: {{consumerByteRate: 2048, requestPercentage: 55}}
  - {{apiVersion: v1, kind: Secret, metadata: {{name: logins}}, data: {{shop: {ENCODED}}}}}
  - apiVersion: kafka.strimzi.io/v1
    kind: KafkaUser
    metadata: {{name: till}}
    spec:
      authentication: {{type: tls}}
      authorization: {{type: simple, acls: [{{resource: {{type: group, name: g}}, operations: [DescribeConfigs]}}]}}
"""
# Each stands in line 3, after a topic that must not be created.
MISTAKES = {
    "  - {name: a, partitons: 2}": 'no field "partitons"',
    "  - {name: a, partitions: many}": "whole number",
    "  - {name: a, configs: {retention.mss: 1}}": '"retention.mss" is not known',
    "  - {name: a, configs: {retention.ms: soon}}": "retention.ms=soon",
    "  - {name: a, replication: 2}": "node",
    "  - {name: a b}": "only letters",
    "  - {name: valid.one}": "already declared at bad.yaml:2",
    "  - {name: valid_one}": "collides",
    "  - {name: a, name: b}": "already on line 3",
    "  - *nowhere": "alias",
    "\t- name: a": "invalid YAML",
    "  - " + "[" * 100: "levels deep",
    "configs: {heal.after.ms: 1}": "heal.after.ms=1",
    "groups: [{name: g, configs: {retries.enabled: true}}]": "no config",
    "acls: [{user: a, resource: topic, name: t, operations: [eat]}]": "an operation is",
    "quotas: [{user: a, producer_byte_rate: fast}]": "quota",
    f"users: [{{name: a, password: {PASSWORD}}}]": "cannot be written here",
    "users: [{name: a, password: {env: UNSET}}]": "not set",
    "users: [{name: a, password: {file: missing}}]": "missing",
    "schemas: [{subject: s, versions: [{type: AVRO, schema: '{'}]}]": "invalid schema",
    """schemas: [{subject: s, versions: [{schema: '"int"'}, {schema: '"string"'}]}]""": "incompatible with version 1",
    "  - {name: null}": '"name" is missing',
    "  - {name: !!null ~}": '"name" is missing',
    "  - {name: a, configs: {retention.hold.groups: [g, null]}}": "without a value",
    "acls: [{user: ~, resource: topic, name: t, operations: read}]": "needs a user",
    "schemas: [{subject: null, compatibility: NONE}]": '"subject" is missing',
    'schemas: [{subject: "a\\tb", compatibility: NONE}]': "control characters",
    """schemas: [{subject: s, versions: [{schema: '"int"', ruleSet: '{"domainRules": [{}]}'}]}]""": "Invalid rule 1",
    "  - {name: s, replication: 2, configs: {schedule.target: valid.one}}": "node",
    "  - {name: a, configs: {min.compaction.lag.ms: 9s}}\nconfigs: {log.cleaner.max.compaction.lag.ms: 1s}": "less",
}


class User(Cairn):
    def __init__(self, cluster, **options):
        super().__init__(cluster, **options)
        self.environment["BILLING"] = PASSWORD

    def save(self, name, text):
        path = Path(self.cluster.dir, name)
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(text.encode())
        path.chmod(0o600)

    def apply(self, text, options="", status=0, says=""):
        return self.run("apply - " + options, status, says, text)

    def converges(self, text, options=""):
        self.apply(text, options + " --check", 1, "differs")
        self.apply(text, options, says="Applied.")
        self.apply(text, options + " --check", says="No changes.")

    def topics(self):
        return {topic["name"]: topic.get("configs", {}) for topic in self.json("export")["topics"]}

    def clean(self, name="default"):
        self.apply(NOTHING, f"--name {name} --prune --allow-data-loss")


def plan_and_apply(u):
    empty = u.run("export")
    u.save("files/all.yaml", "\ufeff" + EVERYTHING.strip().replace("\n", " \r\n"))
    plan = u.run("apply files --dry-run", says="+ topic 1.10\n")
    check("+ topic dlq.billing" in plan and "partitions: 2\n+     retention.ms: 2592000000" in plan, plan)
    check(u.run("export") == empty, "a dry run has changed something")
    done = u.attempt("apply files")
    check(done.returncode == 0 and done.stdout == plan + "Applied.\n" and done.stderr.count("cairn:") == 1, done)
    check("cairn: warning: ACLs and roles are not enforced" in done.stderr, done)
    check(u.json("apply files") == {"name": "default", "changes": [], "applied": False}, "a second run")
    check("+ config group.billing.share.isolation.level" in plan, plan)
    warnings = u.attempt("apply files --check --name other").stderr
    check(warnings.count("was created with --name default") == 1, warnings)
    u.apply(EVERYTHING, "--check --prune", says="No changes.")
    exported = u.run("export", says="Left out: the passwords of 1 user")
    check(PASSWORD not in plan + exported and '"no"' in exported and '"1.10"' in exported, exported)
    for text in exported, u.run("export --json"):
        u.apply(text, "--check --prune")
    check(u.json("group retries billing")["retries"], "retries are off")
    u.run("acl check billing write orders")

    u.run("topic alter orders --config retention.ms=1d --config segment.ms=1h --yes")
    u.run("user alter billing --password", stdin="another\n")
    changes = u.json("apply files --check", 1)["changes"]
    check([(c["name"], len(c["fields"])) for c in changes] == [("orders", 2), ("billing", 1)], changes)
    u.converges(EVERYTHING)
    u.run("topic delete billing.retry")
    u.converges(EVERYTHING)
    check("billing.retry" in u.topics(), u.topics())
    u.clean()
    left = u.json("export")
    check(not any(left.values()), f"--prune has left {left}")


def mistakes(u):
    for line, text in MISTAKES.items():
        u.save("bad.yaml", f"topics:\n  - name: valid.one\n{line}\n")
        done = u.attempt("apply bad.yaml")
        check(done.returncode == 1 and "bad.yaml:3: " in done.stderr and text in done.stderr, f"{line}: {done}")
        check(PASSWORD not in done.stdout + done.stderr, done)
    u.apply("topic: []", "--check", 2, "standard input:1: ")
    for wrong in "replication: 5", "configs: {retention.mss: 1}", "configs: {cleanup.policy: foo}":
        u.apply(f"topics: [{{name: a, {wrong}}}]", "--check", 2, "standard input:1: ")
    u.apply(
        "configs: {listener.none.tls: required}", status=1, says='--force for one that you will add (with "cairn config'
    )
    u.apply("# nothing\n", "--prune", 1, "no YAML document")
    bomb = "x-0: &a0 [a, a]\n" + "".join(f"x-{i + 1}: &a{i + 1} [*a{i}, *a{i}]\n" for i in range(60))
    u.apply(bomb, status=1, says="too large")
    rule = f"{{user: {'u' * 250}, resource: group, name: {'g' * 1000}, operations: [{'read,' * 2000}]}}"
    u.apply(f"x-a: &a {rule}\nacls: [{'*a,' * 1000}]", "--check", 2, "need more than 129 MiB")
    for text in "kind: List\nItems: []", "kind: List\nitems: [{kind: KafkaUserList}]":
        u.apply(text, "--prune", 1, 'has no field "items"')
    for text in "kind: list\nitems: []", "{apiVersion: kafka.strimzi.io/v1, kind: KafkaUsr}":
        u.apply(text, says="is skipped")
        u.apply(text, "--prune", 1, "the kind must be")
    bucket = f"configs: {{bucket.url: 'file://{u.cluster.dir}/bucket'}}\n"
    tiered = "topics: [{name: a, configs: {remote.storage.enable: true, retention.ms: 1h, local.retention.ms: 1d}}]"
    u.apply(bucket + tiered, "--dry-run", 1, "must not be larger")
    check(not u.topics(), "a refused file has created a topic")


def consent(u):
    topic = "topics: [{name: kept, partitions: %d, configs: {%s}}]"
    u.converges(topic % (1, "retention.ms: 30d"))
    for text, why in {
        topic % (2, "retention.ms: 30d"): "moves keys",
        topic % (1, "retention.ms: 1d"): "deletes records",
        topic % (1, ""): "retention.ms changes from 2592000000 to 604800000",
        topic % (1, "retention.ms: 30d, cleanup.policy: compact"): "cleanup.policy changes",
        "configs: {log.retention.bytes: 1M}": "retention.bytes changes from -1 to 1048576",
    }.items():
        u.apply(text, "--dry-run", says=why)
        u.apply(text, status=1, says="--allow-data-loss")
    u.apply(NOTHING, "--prune", 1, "--allow-data-loss")
    check(u.topics() == {"kept": {"retention.ms": "2592000000"}}, u.topics())
    u.converges(topic % (1, "") + "\nconfigs: {log.retention.ms: 30d}")
    u.converges(topic % (2, "retention.ms: 1d"), "--allow-data-loss")
    u.apply(topic % (1, "retention.ms: 1d"), "--allow-data-loss", 1, "cannot have fewer")
    u.apply(topic % (1, "retention.ms: 1d"), "--check", 1, "cannot have fewer")
    u.run("produce kept --fixed-key k", stdin="v\n")
    u.apply(topic % (4, "retention.ms: 1d"), "--allow-data-loss", 1, "--keep-order or --give-up-order")
    u.apply(topic % (4, "retention.ms: 1d"), "--check", 1, "differs from the files")
    u.converges(topic % (3, "retention.ms: 1d"), "--give-up-order")
    u.apply(topic % (4, "retention.ms: 1d"), "--keep-order", 1, "a multiple of 3")
    u.run("consume kept --group stopped --from earliest")
    u.run("produce kept --fixed-key k", stdin="unread\n")
    u.converges(topic % (6, "retention.ms: 1d"), "--keep-order")
    u.run("topic describe kept", says="The partitions from 3 on are held")
    once = "topics: [{name: once, partitions: 1, configs: {%s}}]"
    u.converges(once % "")
    u.converges(once % "once.by: key, once.window.ms: 1d")
    for configs in "", "once.by: 'header:id', once.window.ms: 1d", "once.by: key, once.window.ms: 1h":
        u.apply(once % configs, status=1, says="discards deduplication ids")
    u.converges(once % "once.by: key")
    u.clean()


def pruning(u):
    acl = "{user: %s, resource: topic, name: t, operations: read}"
    u.run("topic create adopted --partitions 1")
    u.run("acl allow adopted --read t")
    names = ", ".join(f"{{name: {n}, partitions: 1}}" for n in ("adopted", "mine", "again", "safe", "dlq.named"))
    u.converges(f"topics: [{names}]\nacls: [{acl % 'adopted'}, {acl % 'mine'}]", "--name a")
    u.converges(f"topics: [{{name: theirs, partitions: 1}}]\nacls: [{acl % 'theirs'}]", "--name b")
    u.run("topic delete again --purge")
    u.run("topic create again --partitions 1")
    u.run("topic alter safe --config deletion.protection=true")
    u.apply(f"topics: [{names}]", "--name a", says="No changes.")
    with Kafka(u.cluster.nodes[1]) as kafka:  # it replaces all of a topic's configs
        answer = kafka.ask("alter_configs", resource_type=2, resource_name="mine", configs=[])
        check(not any(answer.errors()), answer)
    u.run("topic alter dlq.named --config errors.deadletterqueue.group.enable=true")
    u.run("config alter group.g.errors.deadletterqueue.topic.name=dlq.named")
    u.apply(NOTHING, "--name a --prune --allow-data-loss", 1, "topic dlq.named cannot be pruned")
    u.run("config alter group.g.errors.deadletterqueue.topic.name=")
    u.run("config alter delete.topic.enable=false")
    u.apply(NOTHING, "--name a --prune --allow-data-loss", says="mine is no longer declared, but is not deleted")
    u.run("config alter delete.topic.enable=")
    u.apply(NOTHING, "--name a --prune --allow-data-loss", says="safe is no longer declared, but is not deleted")
    check(set(u.topics()) == {"adopted", "again", "safe", "theirs"}, u.topics())
    check({a["user"] for a in u.json("export")["acls"]} == {"adopted", "theirs"}, u.run("export"))
    u.run("topic alter safe --config deletion.protection=false")
    u.run("topic delete adopted again safe")
    u.run("acl revoke adopted --read t")
    u.clean("b")


def schedules(u):
    target = "{name: mails, partitions: 1, configs: {once.by: key, once.partitioner: crc32}}"
    schedule = "{name: later, partitions: 1, configs: {schedule.target: mails, schedule.max.pending: %d}}"
    u.converges(f"topics: [{schedule % 10}, {target}]")
    u.run("schedule list", says="later")
    u.run("schedule pause later")
    u.converges(f"topics: [{schedule % 20}, {target}]")
    wanted = {
        "once.partitioner": "crc32",
        "schedule.max.pending": "20",
        "schedule.paused": "true",
        "schedule.target": "mails",
    }
    check(u.topics()["later"] == wanted, u.topics())
    exported = u.run("export")
    u.apply(f"topics: [{schedule % 20}]", "--prune --allow-data-loss", 1, "topic mails cannot be pruned")
    u.clean()
    check(not u.topics(), u.topics())
    u.apply(exported, "--dry-run", says='run "cairn topic undelete later" first')
    u.run("topic purge later --yes")
    check("undelete later" not in u.attempt("apply - --dry-run", exported).stderr, "a purged topic cannot come back")
    u.converges(exported)
    check(u.run("export") == exported, "the export has made other topics")
    u.clean()


def subjects(u):
    imported = """schemas: [{subject: back, versions: [{%s id: 500, schema: '"boolean"'}]}]"""
    u.converges(imported % "version: 1,")
    u.clean()
    u.apply(imported % "version: 1,", status=1, says='"cairn schema delete back --version 1 --permanent"')
    u.converges(imported % "")
    u.run("schema delete back --version 1 --permanent --yes")
    u.converges(imported % "version: 1,")

    topic = "topics: [{name: valid, partitions: 1, configs: {schema.validation.value: id}}]\n"
    u.converges(topic + """schemas: [{subject: valid-value, versions: [{schema: '"int"'}]}]""")
    u.apply(topic, "--prune", 1, "subject valid-value cannot be pruned")
    u.apply("""schemas: [{subject: valid-value, versions: [{schema: '"long"'}]}]""")
    u.apply(
        """schemas: [{subject: valid-value, versions: [{schema: '"int"'}]}]""",
        "--check",
        says="the latest is version 2",
    )

    def encrypted(key):
        params = {"encrypt.kek.name": key, "encrypt.kms.type": "local-kms", "encrypt.kms.key.id": key}
        rule = {
            "name": "r",
            "kind": "TRANSFORM",
            "type": "ENCRYPT",
            "mode": "WRITEREAD",
            "tags": ["T"],
            "params": params,
        }
        version = {"schema": ORDER % "", "ruleSet": json.dumps({"domainRules": [rule]})}
        return json.dumps({"schemas": [{"subject": "cards", "versions": [version]}]})

    u.converges(encrypted("one"))
    u.converges(encrypted("two"))
    u.apply(encrypted("one"), "--check", 1, "these rules are not in force")
    u.run("schema delete cards --version 2 --yes")
    u.apply(encrypted("one"), "--check", says="No changes.")
    check("KEKs" not in u.run("export"), "there are no keys yet")
    with Native(u.cluster.nodes[1]) as native:
        kek = json.dumps({"name": "one", "kmsType": "local-kms", "kmsKeyId": "one"})
        native.ask("registry", method="POST", target="/dek-registry/v1/keks", body=kek)
    u.run("export", says="Left out: the KEKs and DEKs")
    u.clean()


def times(subject, *units, **more):
    """A subject whose versions are timestamps in these units. They are incompatible with each other."""
    versions = [{"schema": json.dumps({"type": "long", "logicalType": "timestamp-" + unit})} for unit in units]
    return json.dumps({"schemas": [{"subject": subject, "versions": versions} | more]})


def histories(u):
    history = times("times", "millis", "micros", compatibility="FULL_TRANSITIVE")
    u.apply(history, status=1, says='apply it once with "compatibility: NONE"')
    u.converges(times("times", "millis", "micros", compatibility="NONE"))
    u.converges(history)
    (stored,) = [s for s in u.json("export")["schemas"] if s["subject"] == "times"]
    check(stored["compatibility"] == "FULL_TRANSITIVE" and len(stored["versions"]) == 2, stored)
    u.converges(json.dumps({"schemas": [stored | {"subject": "copied"}]}))  # an export has ids, so it is imported
    u.apply(times("times", "millis", "micros", "nanos"), status=1, says="incompatible with version 2")
    u.converges(times("used", "millis"))
    for units in ("millis", "micros", "nanos"), ("micros", "millis"):
        u.apply(times("used", *units), status=1, says="incompatible with version 1")
    u.converges(times("used", "millis", "micros", "nanos", compatibility="NONE"))
    u.clean()


def exports(u):
    record = '{"type": "record", "name": "%s", "doc": "it\x92s \u2028 \U0001f600", "fields": [%s]}'
    outer = {"schema": record % ("Outer", '{"name": "r", "type": "R"}')}
    outer["references"] = [{"name": "R", "subject": ":.:r", "version": 1}]
    schemas = [
        {"subject": "r", "normalize": True, "versions": [{"schema": record % ("R", "")}]},
        {"subject": ":.ctx:r", "versions": [outer]},
        {"subject": "later", "compatibility": "FULL"},
    ]
    groups = [{"name": "tmp-*", "configs": {"lag.muted": True}}]
    u.converges(json.dumps({"schemas": schemas, "groups": groups}, indent="\t"))
    u.run(["schema", "register", "x\uffff"], stdin='"int"')
    u.run(["schema", "delete", "x\uffff", "--yes"])
    for line in "export", "export --json":
        u.apply(u.run(line), "--check", says="No changes.")
    exported = {entry.pop("subject"): entry for entry in u.json("export")["schemas"]}
    check(exported["r"].keys() == {"normalize", "versions"}, exported)
    check(exported["later"] == {"compatibility": "FULL"}, exported)
    check(exported[":.ctx:r"]["versions"][0]["references"] == outer["references"], exported)
    check(json.loads(exported["r"]["versions"][0]["schema"])["doc"] == "it\x92s \u2028 \U0001f600", exported)
    u.converges("""schemas: [{subject: later, versions: [{schema: '"int"'}]}]""")  # so that it has an owner
    u.clean()


def strimzi(u):
    warnings = u.attempt("apply - --dry-run", STRIMZI).stderr
    for named in (
        "requestPercentage",
        "min.insync.replicas",
        "message.format.version",
        "strimzi.io/cluster",
        "no certificate is issued for CN=till",
    ):
        check(named in warnings, f"{named} is not named in {warnings}")
    u.apply(STRIMZI.replace("replicas: 1", "replica: 1"), status=1, says='input:5: spec has no field "replica"')
    u.converges(STRIMZI)
    now = u.json("export")
    check([(t["name"], t["partitions"]) for t in now["topics"]] == [("My_Topic", 2)], now)
    check(now["quotas"] == [{"user": "shop", "consumer_byte_rate": 2048}], now)
    rules = {(a["user"], a["resource"], *a["operations"], "prefixed" in a, "deny" in a) for a in now["acls"]}
    wanted = {
        ("shop", "transactional-id", "write", True, False),
        ("shop", "cluster", "idempotent-write", False, True),
        ("CN=till", "group", "describe-configs", False, False),
    }
    check(rules == wanted, rules)
    u.converges("configs: {authentication: optional}")
    u.save("shop", f"user = shop\npassword = {PASSWORD}\n")
    u.run("topic list --profile ./shop")
    u.clean()


def kafka_user(name, spec):
    resource = {"apiVersion": "kafka.strimzi.io/v1", "kind": "KafkaUser", "metadata": {"name": name}, "spec": spec}
    return json.dumps(resource)


def secrets(u):
    password = "abcdefgh" * 8
    user = kafka_user("shop", {"authentication": {"type": "scram-sha-512", "password": None}, "quotas": None})
    lines = "".join(f"    {line}\n" for line in base64.encodebytes(password.encode()).decode().split())
    secret = "\n---\nkind: Secret\nmetadata: {name: shop}\n%s:\n  password: |\n"
    u.converges(user + secret % "data" + lines)
    u.apply(user + secret % "Data" + lines, says='this Secret has no "password"')
    u.environment["SHOP_PASSWORD"] = password
    u.apply(user, "--check", says="No changes.")
    u.clean()
    u.apply(
        "apiVersion: kafka.strimzi.io/v1\nkind: KafkaTopic\nmetadata: {name: orders}\nspec: {topicName: null}",
        "--dry-run",
        says="+ topic orders\n",
    )


def migrated_users(u):
    def shop(*operations):
        acls = [{"resource": {"type": "topic", "name": "payments"}, "operations": operations}]
        return kafka_user("shop", {"authorization": {"type": "simple", "acls": acls}})

    def rights():
        return {(acl["user"], operation) for acl in u.json("export")["acls"] for operation in acl["operations"]}

    u.run("acl allow shop --read topic:payments --write topic:payments")
    u.apply(shop("Read", "Write"), "--prune", says="No changes.")
    u.apply(shop("Read"), "--prune --check", says='also has the acl "allow shop to write topic payments"')
    u.apply(shop("Read"), "--authoritative --check", 1, "- acl allow shop to write topic payments")
    u.converges(shop("Read", "Write"), "--adopt")
    u.converges(shop("Read"), "--prune")
    check(rights() == {("shop", "read")}, rights())

    u.run("user create shop --admin", stdin="an old password\n")
    others = ", ".join(f"{{user: {user}, resource: group, name: g, operations: delete}}" for user in ("CN=shop", "bob"))
    u.converges(f"acls: [{others}]\nquotas: [{{user: shop, producer_byte_rate: 1}}]", "--name other")
    found = u.json("apply - --check", stdin=shop("Read"))["undeclared"]
    check(sorted(item["kind"] for item in found) == ["acl", "credential", "quota", "role"], found)
    u.converges(shop("Read"), "--authoritative")
    check(rights() == {("shop", "read"), ("bob", "delete")} and not u.json("export")["quotas"], u.run("export"))
    found = u.json("apply - --check", stdin=shop("Read"))["undeclared"]
    check(found == [{"user": "shop", "kind": "role", "name": "admin"}], found)
    u.run("user delete shop --yes")
    u.clean()
    u.clean("other")


def owners(u, names):
    """How many things --prune would delete for each name."""
    return [len(u.json(f"apply - --name {name} --prune --dry-run", stdin=NOTHING)["changes"]) for name in names]


def adoption(u):
    text = EVERYTHING.replace("subject: ", "subject: adopted-")
    text = text.replace("billing, password", "billing, admin: true, password")
    u.converges(text, "--name old")
    count = owners(u, ["old"])[0]
    u.apply(text.replace(", password: {env: BILLING}", ""), "--adopt --dry-run", says="user billing is not adopted")
    u.converges(text, "--name new --adopt")
    check(owners(u, ["old", "new"]) == [0, count], owners(u, ["old", "new"]))
    u.clean("new")


def concurrent_names(u):
    """One run waits after each number of requests, while the other runs from beginning to end."""
    text = """
        configs: {heal.after.ms: 1d}
        groups: [{name: g, configs: {lag.muted: true}}]
        users: [{name: u, password: {env: BILLING}}]
        acls: [{user: u, resource: topic, name: x, operations: [read]}]
        quotas: [{user: u, producer_byte_rate: 1M}]"""
    u.save("both.yaml", text)
    line = "apply both.yaml --name "
    for requests in range(100):
        overtaken = []
        ended = run_until_cut(u, line + "a", requests, lambda into=overtaken: into.append(u.run(line + "b")))
        counts = owners(u, "ab")
        check(ended and sorted(counts) == [0, 5], f"after {requests} requests, the names own {counts} things")
        u.clean("ab"[counts[0] == 0])
        if not overtaken:
            break
    check(not overtaken and requests > 10, f"the run has taken {requests} requests")


def run_until_cut(u, line, requests, meanwhile=None):
    """Runs the command through a proxy. Once it has sent so many times, it is killed, or else waits for `meanwhile`.
    True: it has succeeded."""
    path = Path(u.cluster.dir, "proxy.sock")
    path.unlink(missing_ok=True)
    with contextlib.ExitStack() as stack:
        listener = stack.enter_context(socket.socket(socket.AF_UNIX))
        listener.bind(str(path))
        listener.listen()
        quiet = {"stdout": subprocess.DEVNULL, "stderr": None if meanwhile else subprocess.DEVNULL}
        process = User(u.cluster, bootstrap=f"unix:{path}").start(line, **quiet)
        peers, clients = {}, set()
        while requests >= 0 and process.poll() is None:  # its --timeout ends it
            ready = select.select([*peers, listener], [], [], 0.01)[0]
            if listener in ready:  # also after it has waited for a second; it may still use the older connection
                client, node = map(stack.enter_context, (listener.accept()[0], socket.socket(socket.AF_UNIX)))
                node.connect(u.cluster.nodes[1].data_dir + "/admin.sock")
                peers |= {node: client, client: node}
                clients.add(client)
            elif ready:
                with contextlib.suppress(ConnectionError):
                    if data := ready[0].recv(1 << 20):
                        requests -= ready[0] in clients
                        if requests < 0 and meanwhile:
                            meanwhile()
                            requests = sys.maxsize
                        if requests >= 0:
                            peers[ready[0]].sendall(data)
                        continue
                for end in ready[0], peers[ready[0]]:
                    del peers[end]
                    end.close()
        process.kill()
        return process.wait() == 0


def interruptions(u):
    for text in EVERYTHING.replace("subject: ", "subject: new-"), NOTHING:
        u.save("all.yaml", text)
        line = "apply all.yaml --prune --allow-data-loss"
        cuts = next((n for n in range(200) if run_until_cut(u, line, n)), None)
        check(cuts, f"the runs have not converged, or none was cut off: {cuts}")
        u.run(line + " --check")
    left = u.json("export")
    check(not any(left[key] for key in ("topics", "configs", "users", "acls", "quotas", "schemas")), left)


def rights(u):
    rules = "users: [{name: billing, password: {env: BILLING}}]\nacls:\n"
    rules += "- {user: billing, resource: topic, name: pay-, prefixed: true, operations: all}\n"
    rules += "- {user: billing, resource: cluster, operations: %s}\n"
    root = User(u.cluster, bootstrap=f"unix:{u.cluster.nodes[1].data_dir}/admin.sock")
    root.run("user create root --admin", stdin="root's\n")
    root.converges(rules % "describe" + "topics: [{name: hidden, partitions: 1}]")
    root.run("config alter authentication=required authorization=enforce --force")
    u.save("billing", f"user = billing\npassword = {PASSWORD}\n")
    u.environment["CAIRN_PROFILE"] = u.cluster.dir + "/billing"
    u.apply("topics: [{name: pay-in}, {name: other}]", status=1, says="input:1: topic other")
    u.apply("topics: [{name: other}]", "--check", 1, "not validated all changes")
    u.converges("topics: [{name: pay-in, partitions: 1}]", "--name pay")
    check("hidden" not in u.run("export", 1, "the topics that you may not describe"), "export shows a hidden topic")
    u.apply(rules % "describe", "--check", says="passwords are not compared")
    root.converges(rules % "[describe, alter]")
    u.apply(rules % "describe", "--prune", 1, "lock you out")
    u.apply(rules % "describe", "--check", says="quotas beyond the files are not reported")
    u.apply(rules % "describe", "--authoritative", 1, "you may not read quotas")
    rules %= "[describe, describe-configs, %s]"
    root.converges(rules % "alter")
    u.apply(rules % "describe", "--authoritative", 1, "lock you out")
    u.converges(rules % "alter", "--name own --adopt")  # its own password and rights, which it needs meanwhile
    grant = "acls: [{user: billing, resource: subject, name: paid, operations: [read, write, describe-configs, %s]}]"
    root.converges(grant % "describe", "--name paid")
    u.apply(times("paid", "millis", "micros", compatibility="NONE"), "--name pay", 1, "alter-configs")
    with Native(u.cluster.nodes[1]) as native:
        native.plain("billing", PASSWORD)
        target = "/subjects/paid/versions?checkCompatibility=false"
        answer = native.ask("registry", method="POST", target=target, body=json.dumps({"schema": '"int"'}))
        check("403" in str(answer), answer)
    root.converges(grant % "alter-configs", "--name paid")
    u.converges(times("paid", "millis", "micros", compatibility="NONE"), "--name pay")


CASES = [plan_and_apply, mistakes, consent, pruning, schedules, subjects, exports, strimzi, secrets]
CASES += [histories, migrated_users, adoption, concurrent_names, interruptions, rights]


def one_node(build, names):
    with Cluster.started(build, 1) as cluster:
        for case in CASES:
            if not names or case.__name__ in names:
                case(User(cluster))
                say(case.__name__)


def admin_socket_names_its_limit(u):
    """The pods of the chart use it."""
    u.run("topic create far --partitions 1 --replication 1")
    other = u.cluster.nodes[u.json("topic describe far")["partitions"][0]["replicas"][0] % 3 + 1]
    local = User(u.cluster, bootstrap=f"unix:{other.data_dir}/admin.sock", timeout="1s")
    for line in "produce --topic far", "consume --topic far":
        wait_until(line, lambda line=line: "the admin socket reaches only" in local.attempt(line, "a\n").stderr, 120)
    u.run("topic delete far --purge")


def three_nodes(build, _):
    with tempfile.TemporaryDirectory(prefix="cairn-backup-") as bucket:
        with Cluster.started(build, 3) as cluster:
            u = User(cluster)
            u.converges(EVERYTHING, "--name prod")
            for replication in 1, 3:
                u.converges(f"topics: [{{name: moved, partitions: 2, replication: {replication}}}]")
                u.run("rebalance describe --wait")
                partitions = u.json("topic describe moved")["partitions"]
                check([len(p["replicas"]) for p in partitions] == [replication] * 2, partitions)
            u.apply("topics: [{name: moved, replication: 2}]", "--dry-run", says="survives the loss of 0 nodes")
            admin_socket_names_its_limit(u)
            u.converges(SCHEDULE, "--name prod")
            exported = u.json("export")
            u.converges(f"configs: {{bucket.url: 'file://{bucket}', backup.pause.max.ms: 5s}}", "--name bucket")
            u.until("backup now", says="Took restore point")
            say("applied, and backed up")
        for topic in exported["topics"]:
            del topic["replication"]
        with Cluster.started(build, 1) as cluster:
            User(cluster).converges(json.dumps(exported))
            copy = User(cluster).json("export")
            check(all(copy[key] == exported[key] for key in exported.keys() - {"topics", "users"}), copy)
            say("the export has made another cluster alike, with the same schema ids")
        with Cluster.started(build, 1) as cluster:
            u = User(cluster)
            u.run(f"restore --from file://{bucket}")
            u.run("restore finish")
            check("cleanup.policy" not in u.topics()["later"], u.topics())
            u.clean("prod")
            left = u.json("export")
            check(
                set(u.topics()) == {"moved"} and not any(left[k] for k in ("users", "acls", "quotas", "schemas")), left
            )
            check(not u.json("group retries billing")["retries"], "the group's configs have lost their owner")
            say("a restored cluster knows what each apply has created")


if __name__ == "__main__":
    SCENARIOS = {"one_node": one_node, "three_nodes": three_nodes}
    SCENARIOS[sys.argv[2]](sys.argv[1], sys.argv[3:])
