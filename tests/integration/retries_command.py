"""The command "cairn group retries": what it keeps, what it claims, and where it starts a share group."""

import json

import wire
from cairntest import Cairn, Cluster, check, say, wait_until
from locked import Locked

LIMIT_S = 60


def equal(have, want):
    check(have == want, f"{have!r} instead of {want!r}")


def settings_outlast_off(cairn):
    cairn.run("group retries kept on --attempts 7 --first-delay 3s --longest-delay 9s")
    cairn.run("group retries kept off")
    cairn.run("group retries kept on", says="7 attempts, with delays from 3 s to 9 s")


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
    cairn.run("group retries empty on", says="partition 1, which is offline")
    cairn.run("group retries empty", says="Retries are on")
    cairn.run("group retries foreign on", 1, says="nothing was changed")
    cairn.run("group retries foreign on --deliver-existing", says="Retries are on")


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


def retries_command(env):
    with Cluster.started(env.build_dir, nodes=3) as cluster:
        cairn = Cairn(cluster)
        for case in (settings_outlast_off,):
            case(cairn)
            say("ok " + case.__name__)
        offline_retry_topic(cluster, cairn)
    forbidden_retry_topic_is_named(env)


TESTS = {"retries_command": retries_command}
