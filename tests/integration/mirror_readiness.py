"""A mirror's readiness report, and the local changes that it refuses, from one Cairn cluster to another."""

import pathlib

from cluster import check, newest_version, wait_until
from locksmith import Locksmith
from mirrors import LIMIT_S, PASSWORD, Target, ask, properties, same, wait_equal, wait_finding
from wire import Kafka

UNKNOWN_TOPIC_OR_PARTITION = 3
REVOKE = "acl revoke '*' --deny --write 'topic:pa*'"


def blockers(answer):
    return [note["code"] for note in answer["readiness"]["notes"] if note["blocks_promotion"]]


def auto_create(side, topic):
    """Returns the errors that a Kafka client gets."""
    with Kafka(side.cluster.nodes[1]) as client:
        return client.ask("metadata", 4, topics={"name": topic}, allow_auto_topic_creation=True).errors()


def refused_changes(target):
    target.run("topic alter pay --partitions 2", status=1, says="add them at the source")
    target.run("topic alter pay --config retention.ms=1", status=1, says="would undo the change")
    target.run("topic alter pay --config deletion.protection=true", status=1, says="pause the mirror")
    target.run("topic alter pay --config local.retention.ms=60000")
    target.run("config set log.cleanup.policy=compact", status=1, says="would compact the mirrored topic")
    target.run("topic undelete old --as pay --replace", status=1, says='belongs to mirror "east"')
    same("the auto-creation of a selected name", auto_create(target, "payroll"), [UNKNOWN_TOPIC_OR_PARTITION])
    same("the auto-creation of another name", auto_create(target, "local"), [])


def reserved_name(source, target):
    target.run("mirror pause east")
    same("the report of a paused mirror", blockers(ask(target, "mirror status east")), ["mirror_paused"])
    target.run("topic delete pay --yes")
    for line in "topic create pay", "topic undelete old --as pay":
        target.run(line, status=1, says='reserved for mirror "east"')
    same("the auto-creation of a reserved name", auto_create(target, "pay"), [UNKNOWN_TOPIC_OR_PARTITION])
    target.run("mirror resume east")
    wait_equal(source, target, "pay")


def pinned_offset(source, target):
    target.run("group reset-offsets billing --topic pay --to-offset 1 --execute")
    source.run("group reset-offsets billing --topic pay --to-latest --execute")
    report = ask(target, "mirror check east", status=1)
    same("what blocks", (report["readiness"]["state"], blockers(report)), ("blocked", ["offsets_pinned"]))
    target.run("mirror status east", says='group "billing" would repeat 2 records')
    wait_finding(target, "mirror_incomplete", "billing")
    target.run("mirror promote east", status=1, says="cairn group delete")

    target.run("acl deny '*' --write 'pa*'")
    target.until("mirror status east", REVOKE)
    target.run("group delete billing --yes")
    check(ask(target, "mirror promote east --wait 100s")["promoted"], "it is not promoted")
    target.until("mirror promote east", "except where an ACL denies it")
    target.until("mirror promote east", REVOKE)
    target.run(REVOKE + " --yes")
    target.until("mirror promote east", "Producers can write now.")
    same("what the group repeats", target.run("consume --topic pay --group billing --move-offsets"), "")
    target.run("topic alter pay --partitions 2 --give-up-order --config retention.ms=-1")


def mirror_readiness(env):
    with Locksmith.of_new_cluster(env.build_dir, 1) as source, Target.of_new_cluster(env.build_dir, 1) as target:
        for side in source, target:
            side.until("cluster upgrade", f"version {newest_version()}")
        source.run("topic create pay --partitions 1")
        source.run("produce --topic pay", stdin="1\n2\n3\n")
        target.run("topic create old")
        target.run("topic delete old --yes")
        target.run("mirror create east --topics 'pay.*' --from " + source.cluster.kafka_bootstrap())
        wait_until("it is ready", lambda: ask(target, "mirror status east")["readiness"]["state"] == "ready", LIMIT_S)
        refused_changes(target)
        reserved_name(source, target)
        pinned_offset(source, target)


def mirror_hidden_groups(env):
    """The source lists no group that the mirror's user may not describe, and returns no error for it."""
    with Locksmith.of_new_cluster(env.build_dir, 1) as source, Target.of_new_cluster(env.build_dir, 1) as target:
        path = pathlib.Path(source.cluster.dir, "client.properties")
        for side in source, target:
            side.until("cluster upgrade", f"version {newest_version()}")
        source.run("topic create pay --partitions 1")
        source.run("group reset-offsets billing --topic pay --to-latest --execute")
        source.run("user create mirror", stdin=PASSWORD + "\n")
        source.run("user create root --admin", stdin="root\n")
        source.run("acl allow mirror --all pay")
        source.encrypt()
        source.set("authentication=required authorization=enforce")
        path.write_text(properties(source, PASSWORD))
        target.run("mirror create east --source-config %s" % path)
        wait_until("it blocks", lambda: "groups_hidden" in blockers(ask(target, "mirror status east")), LIMIT_S, 0.5)
        target.run("mirror status east", says="may not describe all topics")

        source.run("acl allow mirror --describe cluster")
        target.until("mirror status east", 'offsets of group "billing"')
        target.run("mirror check east", status=1, says='lacks DescribeConfigs on groups such as "billing"')
        wait_until("it ends", lambda: "groups_hidden" not in blockers(ask(target, "mirror status east")), LIMIT_S, 0.5)


TESTS = {test.__name__: test for test in (mirror_readiness, mirror_hidden_groups)}
