"""Follows the fixes that "cairn cluster check" prints for a group: none repeats a finished record, or gives one up."""

import json
import os
import pty
import re
import subprocess

from cluster import check, wait_until
from group_account import Group
from locked import Locked
from queues import LIMIT_S, REJECT, Member, equal


def finding(g, code, name=None):
    def find():
        found = json.loads(g.cairn("cluster check --json", None))["findings"]
        return next((f for f in found if f["code"] == code and f'"{name or g.name}"' in f["text"]), None)

    return wait_until(f"{g.name} has {code}", find, LIMIT_S, 0.3)


def commands(text):
    return re.findall(r"\bcairn ([^;\n]+)", text)


def delete_with_retries(g, partitions):
    """Each partition of GROUP.retry has two finished records, and all but the first have a waiting one."""
    g.cairn(f"group retries @ on --partitions {partitions}")
    for partition in range(partitions):
        g.cairn(f"produce --topic @.retry --partition {partition}", stdin="done\ndone" + "\nwaits" * (partition > 0))
    g.cairn("group reset-offsets @ --topic @.retry --to-offset 2 --execute -y")
    g.cairn("group delete @")
    g.await_account("group_retries_unread", retrying=partitions - 1)
    return commands(finding(g, "group_retries_unread")["fix"])


def finish_retries(g, resets, waiting):
    for line in resets:
        g.cairn(line)
    equal(g.cairn("consume --group @ --topic @.retry").split(), ["waits"] * waiting)
    g.await_account()


def deleted_group(g):
    *resets, give_up = delete_with_retries(g, 2)
    equal(give_up, f"group retries {g.name} off")
    finish_retries(g, resets, 1)


def deleted_group_with_many_partitions(g):
    (show,) = delete_with_retries(g, 8)
    finish_retries(g, commands(g.cairn(show, 1)), 7)


def deleted_retry_topic(g):
    """An undelete takes back only the loss that the deletion has caused."""
    g.cairn("group retries @ on --first-delay 60m --longest-delay 60m")
    g.process(100, 1)
    g.write(["k"] * 3, "@.retry")
    g.await_account("group_retries_unread", retrying=4)
    g.cairn("topic delete @.failed --purge -y")
    g.await_account("group_retries_unread", "group_lost_records", retrying=3, lost=1)
    g.cairn("topic delete @.retry -y")
    g.await_account("group_lost_records", lost=4)
    undelete = commands(finding(g, "group_lost_records")["fix"])[0]
    equal(commands(finding(g, "retry_topic_unusable", f"{g.name}.retry")["fix"])[0], undelete)
    g.cairn(undelete)
    g.await_account("group_retries_unread", "group_lost_records", retrying=3, lost=1)


def replaced_retry_topic(g):
    g.cairn("group retries @ on")
    g.process(100)
    g.write(["k"] * 3, "@.retry")
    g.await_account("group_retries_unread", retrying=3)
    g.cairn("topic delete @.retry -y")
    g.await_account("group_lost_records", lost=3)
    g.cairn("group retries @ on", says=f"cairn topic undelete {g.name}.retry --replace")
    fix = finding(g, "group_lost_records")["fix"]
    check("stop its consumers" in fix, fix)
    g.cairn(commands(fix)[0], says="it can process retries twice")
    g.await_account("group_retries_unread", retrying=3)


def deleted_dead_letters(g):
    """Two deleted topics have the name."""
    g.cairn("group retries @ on")
    g.cairn("topic delete dlq.@ -y")
    g.cairn("group retries @ on")
    g.process(100, 3, failure_final="1")
    g.await_account(dead_letter=3)
    g.cairn("topic delete dlq.@ -y")
    g.await_account("group_dead_letters_lost", lost=3)
    g.cairn(commands(finding(g, "group_dead_letters_lost")["fix"])[0])
    g.await_account(dead_letter=3)


def unread_topic(g):
    g.cairn("group retries @ on")
    g.process(3)
    g.join("@.retry")
    g.write(["k"])
    g.cairn(commands(finding(g, "group_topic_unread")["fix"])[0])
    wait_until("the warnings end", lambda: not g.findings("warning"), LIMIT_S, 0.3)
    equal({p["topic"]: p["status"] for p in g.lag()["offsets"]}[f"{g.name}.failed"], "keeping_up")


def unread_topic_of_share_group(g):
    g.cairn("group retries @ on")
    g.write(["k"] * 2)
    g.join("@", share=1)
    member = Member(g)
    member.gets({0: 1}, 1)
    member.says(0, REJECT)
    g.join("@.retry", share=1)
    found = finding(g, "group_topic_unread")
    check(found["text"].startswith("Share group"), found["text"])
    g.cairn(commands(found["fix"])[0] + " --dry-run", says="would be deleted")
    g.cairn(commands(found["fix"])[0])
    wait_until("the warnings end", lambda: not g.findings("warning"), LIMIT_S, 0.3)


def suggested_objective(g):
    def at_terminal():
        ours, theirs = pty.openpty()
        command = [g.cluster.program, "-b", g.cluster.bootstrap(), "group", "retries", g.name, "on", "--timeout", "60"]
        subprocess.run(command, stdout=theirs, stderr=theirs, check=True)
        os.write(theirs, b"end\n")
        with open(ours) as terminal, open(theirs):
            return "".join(iter(terminal.readline, "end\n"))

    g.set("lag.objective.seconds=")
    check(f"group.{g.name}.lag.objective.seconds=" in at_terminal(), "no objective is suggested")
    g.cairn("config alter group.suggested*.lag.objective.seconds=60")
    check("lag.objective" not in at_terminal(), "the group has one already")


CASES = [
    deleted_group,
    deleted_group_with_many_partitions,
    deleted_retry_topic,
    replaced_retry_topic,
    deleted_dead_letters,
    unread_topic,
    unread_topic_of_share_group,
    suggested_objective,
]


def group_remedies(env):
    with Locked(env.build_dir) as cluster:
        cluster.begin()
        for case in CASES:
            case(Group(env, cluster, case.__name__))


TESTS = {"group_remedies": group_remedies}
