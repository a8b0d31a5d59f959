#!/usr/bin/env python3
"""What `cairn cluster upgrade` lists is true, and its commands work: upgrade_changes.py BUILD [--old BUILD]

Release 0.8.0 founds the clusters. The commands are taken from the text that an operator sees, and given to a shell.
"""

import contextlib
import os
import subprocess
import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / folder) for folder in (".", "integration")]

import wire
from cairntest import Cairn, Cluster, check, say, wait_until
from release import builds_to_upgrade

PASSWORD = "correct-horse"
FINALIZE = "cluster upgrade --finalize"
EXPECTED = {
    "acls_enforced": ["billing"],
    "partitioner_applies": ["-odd", "hashed"],
    "deleted_topics_erased": ["gone"],
    "internal_replicas_added": ["__consumer_offsets"],
    "letters_kept": ["dlq.paying", "dlq.shipping", "paying.failed", "paying.retry", "shipping.failed"],
    "letters_ordered": ["shipping"],
    "deliveries_unlimited": ["it's plain"],
}


def equal(what, found, wanted):
    check(found == wanted, f"{what}: {found} instead of {wanted}")


def listed(cairn, line="cluster upgrade"):
    changes = cairn.json(line)["changes"]
    kinds = "topics", "groups", "users", "mirrors"
    return {c["code"]: sorted(name for kind in kinds for name in c.get(kind, [])) for c in changes}


def upgrade(cluster, cairn, new):
    for node in cluster.nodes.values():
        check(node.term() == 0, f"node {node.id} did not stop in order")
    cluster.cairnd = new.cairnd
    cluster.start()
    cairn.until("cluster upgrade", says="Each node can still return")
    cairn.until("cluster check --errors-only")


def printed_commands(text):
    commands, when = {"before": [], "after": []}, None
    for line in text.splitlines():
        if "To keep the old behavior" in line:
            when = line.split()[-2]
        elif line.startswith("    cairn "):
            commands[when].append(line.strip())
    return commands


def paste(cairn, commands):
    path = f"{Path(cairn.program).parent}:{os.environ['PATH']}"
    environment = cairn.environment | {"CAIRN_BOOTSTRAP": cairn.bootstrap, "PATH": path}
    for command in commands:
        say(command)
        subprocess.run(["sh", "-c", command], env=environment, stdin=subprocess.DEVNULL, check=True, timeout=600)


def join_share_group(cluster, group):
    member = {"group": group, "member": "m", "topics": ["plain"], "rebalance_timeout_ms": 600000, "share": 1}

    def joins():
        with contextlib.closing(wire.Native(cluster.next_node())) as connection:
            connection.ask("find_coordinator", groups=[group])  # creates the coordinators
            return not connection.ask("consumer_heartbeat", **member).errors()

    wait_until("a member joins", joins, 60, 0.1)


def replicas(cairn):
    """Of all partitions, with the internal ones."""
    return sum(node["replicas"] for node in cairn.json("node list"))


def an_ordinary_cluster_gets_no_list(old, new):
    with Cluster(old.cairnd, nodes=1, config={"topic.default.replication": 1}) as cluster:
        cairn = Cairn(cluster, new.cairn)
        cluster.start()
        cairn.until("topic create plain")
        cairn.run("produce plain", stdin="record\n")
        cairn.run("consume plain --group reading")
        upgrade(cluster, cairn, new)
        done = cairn.attempt("cluster upgrade")
        check(done.stdout.startswith("The cluster uses") and not done.stderr, done.stdout + done.stderr)
        equal("the list", listed(cairn), {})

        cairn.run("topic delete plain --yes")
        cairn.run("topic purge plain --yes")
        equal("the list after a purge", listed(cairn), {"deleted_topics_erased": []})
        cairn.run(FINALIZE, says="erase.deadline.ms=0")
        check(cairn.json("erase describe")["next_round_ms"], "finalizing has not planned the rewrite")
        equal("the list after finalizing", listed(cairn), {})


def a_standby_without_acls_is_listed(old, new):
    config = {"topic.default.replication": 1}
    with Cluster(old.cairnd, nodes=1, config=config) as source, Cluster(old.cairnd, nodes=1, config=config) as target:
        source.start()
        target.start()
        primary, standby = Cairn(source, old.cairn), Cairn(target, new.cairn)
        primary.until("topic create orders")
        primary.run("acl allow app --read orders")
        Cairn(target, old.cairn).until(f"mirror create bare --from {source.kafka_bootstrap()}")
        upgrade(target, standby, new)
        wait_until("the mirror is listed", lambda: listed(standby) == {"promotions_blocked": ["bare"]}, 60, 0.5)
        standby.run("mirror alter bare --sync-acls")
        wait_until("the list is empty", lambda: listed(standby) == {}, 60, 0.5)
        source.nodes[1].kill()
        target.nodes[1].kill()
        target.nodes[1].start()
        standby.until("cluster upgrade", says='mirror "bare" has not been compared with its source yet')


def fill(cluster, cairn):
    """Each kind of change gets something that it concerns, and something similar that it does not."""
    cairn.until("config alter offsets.topic.num.partitions=2")
    crc32 = "--partitions 2 --config once.partitioner=crc32"
    for words in "plain", "gone", f"{crc32} hashed", f"{crc32} -- -odd", f"{crc32} target":
        cairn.until(f"topic create {words}")
    cairn.run(f"topic create {crc32} once --config once.by=key")
    cairn.run(f"topic create {crc32} later --config schedule.target=target --config cleanup.policy=compact")
    cairn.run("topic delete gone --yes")
    cairn.run("group retries paying on")
    cairn.run("group retries shipping on --order key")
    cairn.run("topic alter shipping.retry --config retention.ms=-1")
    for group in "it's plain", "shipping":
        join_share_group(cluster, group)
    cairn.run("topic alter __consumer_offsets --replicas 1 --wait")
    cairn.run("user create billing", stdin=PASSWORD)
    cairn.run("config alter authentication=required --force")


def hidden_topics_are_a_warning(admin, user, profile):
    admin.run("acl allow billing --describe cluster")
    admin.run("config alter authorization=enforce --force")
    user.until(f"cluster upgrade --profile {profile}", says="the list of changes may be incomplete")
    admin.run("acl revoke billing --describe cluster")
    admin.run("config alter authorization=off")


def the_commands_keep_everything(old, new):
    with Cluster(old.cairnd, config={"topic.default.partitions": 1}) as cluster:
        socket = f"unix:{cluster.nodes[1].data_dir}/admin.sock"
        cairn = Cairn(cluster, new.cairn, socket)
        cluster.start()
        cluster.wait_formed(limit_s=120)
        fill(cluster, Cairn(cluster, old.cairn, socket))
        equal("the list with old nodes", listed(cairn), {})
        upgrade(cluster, cairn, new)
        profile = Path(cluster.dir, "billing.profile")
        profile.touch(0o600)
        profile.write_text(f"user = billing\npassword = {PASSWORD}\n")
        Cairn(cluster, new.cairn).run(f"produce plain --profile {profile}", stdin="record\n")

        wait_until("everything is listed", lambda: listed(cairn) == EXPECTED, 60, 0.5, fail=None)
        equal("the list", listed(cairn), EXPECTED)
        text = cairn.run("cluster upgrade")
        say(text)
        check(all(name in text for names in EXPECTED.values() for name in names), "the text lacks a name")
        commands = printed_commands(text)
        cairn.run(FINALIZE, 1, "has never set authorization")
        paste(cairn, commands["before"])
        hidden_topics_are_a_warning(cairn, Cairn(cluster, new.cairn), profile)
        remaining = {code: EXPECTED[code] for code in ("internal_replicas_added", "letters_kept", "letters_ordered")}
        equal("the list of a dry run", listed(cairn, FINALIZE + " --dry-run"), remaining)
        before = replicas(cairn)
        equal("the list of finalizing", listed(cairn, FINALIZE), remaining)
        wait_until("__consumer_offsets gets more replicas", lambda: replicas(cairn) > before, 60, 0.2)
        paste(cairn, commands["after"])

        wait_until("__consumer_offsets has one replica again", lambda: replicas(cairn) == before, 120, 0.2)
        equal("the deadline", cairn.json("erase describe")["deadline_ms"] or 0, 0)
        configs = cairn.json("topic describe dlq.paying")["configs"]
        equal("the hold", configs["retention.hold.unfinished"], "false")
        Cairn(cluster, new.cairn).run(f"produce plain --profile {profile}", stdin="record\n")  # still has no ACL


def main():
    old, new = builds_to_upgrade(__doc__)
    an_ordinary_cluster_gets_no_list(old, new)
    a_standby_without_acls_is_listed(old, new)
    the_commands_keep_everything(old, new)


if __name__ == "__main__":
    main()
