"""A standby that says "ready" is ready: permissions, users, the pause of a switchover, and the page for an outage."""

import re
import shlex
import subprocess
from contextlib import contextmanager
from pathlib import Path

from cairntest import Cairn, Cluster, check, wait_until
from mirror_reverse import CONFIG, LIMIT_S, Producer, registry_url, same, wait_equal, wait_state
from mirror_switchover import active_group, interrupt, switch_line
from wire import Kafka

SITE = Path(__file__).resolve().parents[2] / "deploy" / "site"
COORDINATOR_LOAD_IN_PROGRESS = 14
SCHEMA = '{"type": "record", "name": "Pay", "fields": [{"name": "id", "type": "string"}]}'
# What `cairn mirror check` says without each permission of the manual. Read implies Describe.
WITHOUT = {
    "--read topic:*": "may not describe all topics",
    "--describe-configs topic:*": "lacks DescribeConfigs on the topic",
    "--describe group:*": 'lacks Describe on group "billing"',
    "--describe-configs group:*": "lacks DescribeConfigs on groups",
    "--describe cluster": "lacks Describe on the cluster",
    "--describe-configs cluster": "lacks DescribeConfigs on the source's cluster",
    "--read subject:*": "may not describe all subjects",
    "--describe-configs subject:*": "GET /config/ledger-value",
}


@contextmanager
def two_clusters(env):
    with (
        Cluster.started(env.build_dir, nodes=1, config=CONFIG) as one,
        Cluster.started(env.build_dir, nodes=1, config=CONFIG) as other,
    ):
        yield Cairn(one), Cairn(other)


def commands_of(page):
    """The commands of the page's console blocks, each with the lines that it must print."""
    text = "".join(re.findall(r"```console\n(.*?)```", (SITE / page).read_text(), re.S)).replace("\\\n", "")
    parts = [[line.strip() for line in part.strip().splitlines()] for part in text.split("$ cairn ")[1:]]
    return [(part[0], part[1:]) for part in parts]


def private_file(side, name, text):
    path = Path(side.cluster.dir, name)
    path.write_text(text)
    path.chmod(0o600)
    return path


def profile(side, user):
    return private_file(side, user, f"bootstrap = {side.cluster.bootstrap()}\nuser = {user}\npassword = secret\n")


def secure(side, grant):
    """From now on, `side` runs as an administrator. Returns the options with which a mirror can copy it."""
    for user in "admin --admin", "mirror", "operator":
        side.until(f"user create {user}", stdin="secret\n")
    side.run(grant)
    side.run("config alter authentication=optional")
    side.environment["CAIRN_PROFILE"] = str(profile(side, "admin"))
    side.run("config alter authentication=required authorization=enforce --force")
    settings = private_file(
        side,
        "mirror.properties",
        f"bootstrap.servers={side.cluster.kafka_bootstrap()}\nsecurity.protocol=SASL_PLAINTEXT\n"
        "sasl.mechanism=SCRAM-SHA-512\nsasl.username=mirror\nsasl.password=secret\n"
        "basic.auth.user.info=mirror:secret\n",
    )
    return f"--source-config {settings} --registry {registry_url(side)}"


def each_permission_is_missed(east, west, grant):
    words = shlex.split(grant)[3:]
    same("the manual's permissions", " ".join(words), " ".join(WITHOUT))
    for permission, warning in WITHOUT.items():
        east.run(f"acl revoke mirror {permission} --yes")
        west.until("mirror check east", None, warning)
        east.run(f"acl allow mirror {permission}")

    def is_complete():
        report = west.json("mirror check east", None)
        return not [note for note in report["notes"] + report["readiness"]["notes"] if note["severity"] != "note"]

    wait_until("no warning is left", is_complete, LIMIT_S)


def refusals_change_nothing(east, west, line):
    east.run("user create refunds --admin", stdin="secret\n")
    east.run(f"{line} --strict", 1, 'user "refunds" can log in to the source, but not here')
    west.run("config alter listener.kafka.authorization=report")
    east.run(line, 1, "enforces ACLs on all listeners")
    west.run("mirror check east", 1, 'listener.kafka.authorization is "" at the source, and "report" here')
    west.run("mirror describe east", says='user "refunds" is an administrator only at the source')
    west.run("config alter listener.kafka.authorization=")

    east.run("acl deny mirror --describe subject:ledger-key")
    east.run("acl deny mirror --describe topic:secret")
    east.run("schema register ledger-key", stdin='"string"')
    east.run("topic create secret -p 1")
    for kind in "topics", "subjects":
        west.until("mirror check east", 1, f"{kind} that the source hides")
    east.run("topic delete secret --yes")
    east.run(line, 1, "the standby lacks 1 of the primary's schemas")
    east.run("acl revoke mirror --deny --describe subject:ledger-key --yes")

    west.run("acl deny mirror --read topic:ledger")
    east.run(line, 1, "lacks Read on the topic")
    west.run("acl revoke mirror --deny --read topic:ledger --yes")

    east.run("acl allow operator --describe cluster --describe 'topic:*' --describe 'subject:*'")
    west.until("acl list", says="operator")
    as_operator = line.replace(str(profile(west, "admin")), str(profile(west, "operator")))
    for right in "alter the cluster", "describe group billing":
        east.run(as_operator, 1, f"in {west.cluster.bootstrap()}, you need the right to {right}")
    same("the primary's mirrors", east.json("mirror list"), [])


def standby_permissions(env):
    [grant] = [line for line, _ in commands_of("reference/mirrors.md") if line.startswith("acl allow")]
    with two_clusters(env) as (east, west):
        from_east, from_west = secure(east, grant), secure(west, grant)
        east.run("topic create ledger -p 1")
        east.run("schema register ledger-value", stdin=SCHEMA)
        east.run("produce ledger --schema ledger-value", stdin='{"id": "pay-1"}\n')
        east.run("group reset-offsets billing --topic ledger --to-latest --execute")
        east.run("acl revoke mirror --read 'topic:*' --yes")
        west.run(f"mirror check {from_east}", None, "may not describe all topics")
        east.run("acl allow mirror --read 'topic:*'")
        west.run(f"mirror create east {from_east} --sync-acls --sync-quotas")
        each_permission_is_missed(east, west, grant)

        line = f"mirror switchover west --source-profile {profile(west, 'admin')} {from_west}"
        refusals_change_nothing(east, west, line)
        east.run(line, 0, 'warning: the standby reports: user "refunds"')
        west.run("consume ledger --schema", says="pay-1")
        same("the subjects", west.run("schema list").count("ledger-"), 2)


def lists_admit_what_they_hide(side, operator):
    """The operator may describe all topics and groups, apart from what is denied here."""

    def incomplete(options):
        lists = "topic", "partition", "schedule", "group", "txn", "schema"
        return [what for what in lists if "may be incomplete" in side.attempt(f"{what} list {options}").stderr]

    same("an administrator's lists", incomplete(""), [])
    same("the operator's lists", incomplete(operator), ["txn"])
    side.run("schema register ledger-value", stdin=SCHEMA)
    side.run("acl deny operator --describe 'topic:secret-*'")
    same("those with a deny rule", incomplete(operator), ["topic", "partition", "schedule", "txn", "schema"])
    side.run(f"group list --profile {profile(side, 'mirror')}", 0, "the right to describe every group")


def standby_least_rights(env):
    """With the manual's permissions, nothing stops a reversal halfway."""
    with two_clusters(env) as (east, west):
        east.until("topic create ledger -p 1 -c deletion.protection=true --if-missing")
        east.run("group reset-offsets billing --topic ledger --to-latest --execute")  # creates the coordinators
        transaction = Producer(east, "job")
        west.until(f"mirror create east --from {east.cluster.kafka_bootstrap()}")
        west.until("topic describe ledger")
        west.run("mirror promote east --force")
        wait_state(west, "east", "promoted")
        transaction.send("ledger", 0, "open")
        grant = "acl allow operator --alter cluster --describe 'topic:*' --describe 'group:*' --read topic:ledger"
        for side in east, west:
            secure(side, grant)
        west.run("user create back --admin", stdin="secret\n")
        settings = Path(west.cluster.dir, "mirror.properties")
        settings.write_text(settings.read_text().replace("username=mirror", "username=back"))
        operator = f"--profile {profile(east, 'operator')}"
        line = f"mirror reverse west {operator} --source-profile {profile(west, 'operator')} --source-config {settings}"
        east.until(f"{line} --timeout 5s", 1, "ledger/0 has an open transaction")
        east.run("txn abort job")
        east.run(line, 1, "deletion.protection=false")
        same("the mirrors", east.json("mirror list"), [])
        lists_admit_what_they_hide(east, operator)
        east.run("topic alter ledger -c deletion.protection=false")
        east.run(line, 0, "Reversed 1 topic")


def join_errors(side, topic):
    """Of a new member in each protocol."""
    subscription = b"\0\0\0\0\0\1" + len(topic).to_bytes(2, "big") + topic.encode() + b"\xff" * 4
    member = {"member_id": "m", "member_epoch": 0, "subscribed_topic_names": topic, "rebalance_timeout_ms": 1000}
    with Kafka(side.cluster.nodes[1]) as client:
        classic = client.ask(
            "join_group", group_id="a", session_timeout_ms=10000, protocol_type="consumer", metadata=subscription
        )
        consumer = client.ask("consumer_group_heartbeat", group_id="b", **member)
        share = client.ask("share_group_heartbeat", group_id="c", **member)
        for api, group in ("consumer_group_heartbeat", "b"), ("share_group_heartbeat", "c"):
            client.ask(api, group_id=group, member_id="m", member_epoch=-1)
    return [answer.errors() == [COORDINATOR_LOAD_IN_PROGRESS] for answer in (classic, consumer, share)]


def switchover_compares_the_clusters(east, west, line):
    """The mirror copies neither ACLs nor schemas. The rule for the topic "local" is not needed on the standby."""
    east.run("acl allow billing --write topic:orders --write topic:local")
    east.run("schema register orders-value", stdin='"string"')
    west.run("schema register orders-value", stdin='"int"')
    done = east.attempt(line)
    lacks = sorted(set(re.findall(r"the standby lacks 1 of the primary's (\w+)", done.stderr)))
    same("what it says", (done.returncode, lacks, east.json("mirror list")), (1, ["ACLs", "schemas"], []))
    west.run("acl allow billing --write topic:orders")
    east.run("schema delete orders-value --yes")
    east.run("schema delete orders-value --permanent --yes")


def standby_pause(env):
    with two_clusters(env) as (east, west):
        for topic in "orders", "local":
            east.until(f"topic create {topic} -p 1 --if-missing")
        east.run("produce orders", stdin="first\n")
        east.run("group reset-offsets late --topic orders --to-latest --execute")
        west.until(
            f"mirror create east --from {east.cluster.kafka_bootstrap()} --exclude local --no-acls --no-registry"
        )
        wait_equal(east, west, "orders")
        line = switch_line("west", west)
        switchover_compares_the_clusters(east, west, line)

        transaction = Producer(east, "open")
        transaction.send("orders", 0, "held")
        check(interrupt(east, line, "refuses writes"), "the topics were not fenced")
        same("the refused joins", join_errors(east, "orders"), [True] * 3)
        same("those for another topic", join_errors(east, "local"), [False] * 3)
        with Kafka(east.cluster.nodes[1]) as client:
            commit = client.ask("offset_commit", 8, group_id="late", generation_id_or_member_epoch=-1, name="orders")
        same("a commit", commit.errors(), [COORDINATOR_LOAD_IN_PROGRESS])
        with east.start("consume orders --group new --count 1", stdout=subprocess.PIPE) as waiting:
            east.run(f"{line} --max-pause 1s", 1, "not promoted within --max-pause")
            same("what the consumer gets afterwards", waiting.stdout.read(), "first\n")

        check(interrupt(east, line, "refuses writes"), "the topics were not fenced")
        with active_group(east):
            transaction.commit()
            east.run(f"{line} --max-pause 3s", 1, "Cancelled the switchover")
        same("the standby's promotion", west.json("mirror describe east")["promotion"], "none")
        east.until("produce orders", stdin="second\n")

        [(planned, [printed])] = commands_of("protect/standby.md")
        east.run(f"{line} {planned[planned.index('--max-pause') :]}", 0, printed)


def epoch_end(side, epoch):
    with Kafka(side.cluster.nodes[1]) as client:
        answer = client.ask("offset_for_leader_epoch", topic="orders", current_leader_epoch=-1, leader_epoch=epoch)
        return answer.all("end_offset")


def run_page(side, commands, url):
    for line, printed in commands:
        output = side.run(line.replace("s3://backups/prod", url))
        check(all(text in output for text in printed), f"cairn {line} does not print {printed}: {output}")


def standby_outage(env):
    commands = commands_of("protect/outage.md")
    first_restore = next(i for i, (line, _) in enumerate(commands) if line.startswith("restore"))
    with two_clusters(env) as (east, west), Cluster.started(env.build_dir, nodes=1, config=CONFIG) as third:
        url = Path(east.cluster.dir, "bucket").as_uri()
        files = private_file(east, "shop.yaml", "topics:\n  - name: orders\n    partitions: 1\n")
        east.until(f"config alter bucket.url={url} log.retention.ms=-1 group.jobs.share.auto.offset.reset=earliest")
        east.run(f"apply {files}")
        east.run("produce orders", stdin="1\n2\n3\n")
        east.run("group reset-offsets billing --topic orders --to-offset 1 --execute")
        with Kafka(east.cluster.nodes[1]) as client:
            start = {"group_id": "jobs", "topic_name": "orders", "start_offset": 1}
            wait_until("a share group", lambda: not client.ask("alter_share_group_offsets", **start).errors(), LIMIT_S)
        east.until("backup now")
        west.until(f"mirror create east --from {east.cluster.kafka_bootstrap()}")
        for group in "billing", "jobs":
            west.until("group list", says=group)
        wait_equal(east, west, "orders")
        west.until("group describe jobs", says="orders")
        east.cluster.nodes[1].kill()

        run_page(west, commands[:first_restore], url)
        repeats = west.json("mirror promote east --force --yes")["repeats"]
        same("who repeats", repeats, [{"group": "billing", "records": 2}, {"group": "jobs", "records": 2}])
        restored = Cairn(third)
        run_page(restored, commands[first_restore:], url)
        wait_until("the audit log names the action", lambda: "action_name=finish" in third.nodes[1].log(), LIMIT_S)
        restored.run(f"apply {files} --check")
        restored.run("topic describe orders --all-configs --json", says='"-1"')
        for side in west, restored:
            side.until("produce orders", stdin="new\n")
            same("where the old cluster's epochs end", [epoch_end(side, epoch) for epoch in range(1, 6)], [[3]] * 5)


TESTS = {test.__name__: test for test in (standby_permissions, standby_least_rights, standby_pause, standby_outage)}
