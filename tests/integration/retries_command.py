"""The command "cairn group retries": what it keeps, what it claims, and where it starts a share group."""

import subprocess

import wire
from cairntest import Cairn, Cluster, check, say, wait_until
from locked import Locked

LIMIT_S = 60


def equal(have, want):
    check(have == want, f"{have!r} instead of {want!r}")


def rules(cairn, group):
    return cairn.run(f"group retries {group}").replace(group, "GROUP")


def settings_outlast_off(cairn):
    cairn.run("group retries kept on --attempts 7 --first-delay 3s --longest-delay 9s")
    for _ in range(2):
        cairn.run("group retries kept off")
        equal(rules(cairn, "kept"), rules(cairn, "untouched"))
    cairn.run("group retries kept on", says="7 attempts, with delays from 3 s to 9 s")
    cairn.run("group retries kept off")
    cairn.run("group retries kept on --attempts 4", says="4 attempts, with delays from 3 s to 9 s")
    check(":saved" not in cairn.run("config describe"), "the saved settings are left behind")


def fill(cairn, topic, *counts):
    cairn.run(f"topic create {topic} --partitions {len(counts)}")
    for partition, count in enumerate(counts):
        cairn.run(f"produce {topic} --partition {partition}", stdin="v\n" * count)


def starts(document):
    return [q["start_offset"] for q in document["queues"] if q["kind"] == 0]


def a_new_group_starts_at_the_beginning(cairn):
    fill(cairn, "pay", 20, 30)
    equal(cairn.json("group retries new on")["warnings"], [])
    cairn.until("config get group.new.share.auto.offset.reset", says="earliest")
    for start in "latest", "earliest":
        equal(cairn.json(f"group retries new on --from {start}")["warnings"], [])
        cairn.until("config get group.new.share.auto.offset.reset", says=start)
    equal(cairn.json("group retries new on")["warnings"], [])
    for words in "on --from yesterday", "off --from latest", "--from-group old", "on --from latest --topic pay":
        cairn.run("group retries new " + words, 2)


def a_share_group_takes_over(cairn):
    fill(cairn, "orders", 5, 5, 5, 0)
    cairn.run("group retries next on --from-group nobody", 1, says="nobody")
    cairn.run("group reset-offsets old --topic orders --to-offset 6 --execute -y", 1, says="ends at offset 5")
    cairn.run("group reset-offsets old --topic orders --to-offset 5", says="out of range in orders:3")
    cairn.run("group reset-offsets old --topic orders:0,1 --to-offset 3 --execute -y")
    cairn.run("group retries old on --from-group old", 1, says="is a consumer group")
    cairn.run("group retries old on --from earliest", says="no effect on a consumer group")
    cairn.run("group retries next on --from-group old", 1, says="has no offset in orders/2")
    cairn.run("group retries next on --from-group old --from latest --topic pay", 1, says="--topic")
    cairn.run("topic describe next.retry", 1)
    equal(starts(cairn.json("group retries next on --from-group old --from earliest")), [3, 3, 0, 0])
    equal(starts(cairn.json("group retries later on --from-group old --from latest")), [3, 3, 5, 0])
    cairn.run("group retries third on --from-group next", 1, says="is a share group")
    cairn.run("group reset-offsets next --topic orders:0 --to-offset 4 --execute -y")
    again = cairn.json("group retries next on --from-group old --from earliest")
    equal(starts(again), [4, 3, 0, 0])
    check("already started in 1 partition" in again["warnings"][0], again["warnings"])
    consumer = cairn.start("consume orders --group old --follow", stdout=subprocess.DEVNULL)
    cairn.until("group retries third on --from-group old --from latest", 1, says="has members")
    consumer.terminate()


def order_is_claimed_only_for_share_groups(cairn):
    cairn.run("group retries unborn on --order key --from latest", says="in order if it is a share group.")
    cairn.run("group retries later on --order key", says="The records of a key are in order.")
    cairn.run("group retries old on --order key")
    for line in "group retries old", "group describe old":
        said = cairn.run(line, None, says="overtake")
        check("in order" not in said, said)
    equal(len(cairn.json("group retries old on")["warnings"]), 1)


def offline_retry_topic(cluster, cairn):
    """Each topic has one partition on each node."""
    for topic in "empty.retry", "empty.failed", "foreign.retry":
        cluster.create_topic(topic, 3, replication=1)
        cluster.wait_leaders(topic)
    for partition in range(3):
        cairn.run(f"produce foreign.retry --partition {partition}", stdin="a\n")
    node, _ = cluster.leader("empty.retry", 1)
    node.kill()
    wait_until("a change is possible", lambda: "reated" in cairn.run("topic create probe --replicas 1", None), LIMIT_S)
    cairn.run("group retries empty on --from latest", says="partition 1, which is offline")
    cairn.run("group retries empty", says="Retries are on")
    cairn.run("group retries foreign on", 1, says="nothing was changed")
    refused = cairn.attempt("group retries foreign on --json")
    check(refused.stderr.index("exists already") < refused.stderr.index("nothing was changed"), refused.stderr)
    cairn.run("group retries foreign on --from latest --deliver-existing", says="Retries are on")


def forbidden_retry_topic_is_named(env):
    with Locked(env.build_dir) as cluster:
        cluster.begin()
        cluster.cairn("acl allow '*' --read pay --read group:g")
        cluster.cairn("config set authorization=enforce --force")
        native = wire.Native(cluster.nodes[1])
        wait_until("there is a coordinator", lambda: not native.ask("find_coordinator", groups="g").errors(), LIMIT_S)
        values = {"group": "g", "member": "m", "topics": ["pay", "g.retry"], "rebalance_timeout_ms": 0, "share": 1}
        wait_until(
            "it is named", lambda: 'topic "g.retry"' in repr(native.ask("consumer_heartbeat", **values)), LIMIT_S
        )


CASES = [
    settings_outlast_off,
    a_new_group_starts_at_the_beginning,
    a_share_group_takes_over,
    order_is_claimed_only_for_share_groups,
]


def retries_command(env):
    with Cluster.started(env.build_dir, nodes=3) as cluster:
        cairn = Cairn(cluster)
        for case in CASES:
            case(cairn)
            say("ok " + case.__name__)
        offline_retry_topic(cluster, cairn)
    forbidden_retry_topic_is_named(env)


TESTS = {"retries_command": retries_command}
