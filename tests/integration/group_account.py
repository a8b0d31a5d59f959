"""The account of a group, its findings and their remedies, and which alert fires if a feature stops for an hour."""

import copy
import json
import os
import re

import alert_rules
import wire
from cluster import check, wait_until
from locked import Http, Locked
from monitoring import scrape
from queues import ACCEPT, LIMIT_S, REJECT, RELEASE, Member, Scene, equal, redrives

STATES = {
    "unread": "unread_records",
    "retrying": "retrying_records",
    "dead_letter": "dead_letters",
    "dropped": "dropped_records",
    "lost": "lost_records",
}
SCHEDULE_LIMIT_S = 180  # a record is late after a minute


class Group(Scene):
    """Its warnings come after two seconds."""

    def __init__(self, env, cluster, name):
        super().__init__(env, cluster, name)
        self.set("lag.objective.seconds=2", "consumer.session.timeout.ms=1800000", "share.session.timeout.ms=1800000")

    def join(self, *topics, share=0):
        names = [topic.replace("@", self.name) for topic in topics]
        values = {"group": self.name, "member": "m", "topics": names, "rebalance_timeout_ms": 600000, "share": share}
        wait_until("a member joins", lambda: not self.native.ask("consumer_heartbeat", **values).errors(), LIMIT_S)

    def process(self, records, failing=0, **headers):
        """A consumer reads so many new records, and reports some of them as failed."""
        self.write(["k"] * records)
        for offset in range(failing):
            self.write(["k"], "@.failed", failed_at=f"{self.name}/0/{offset}", **headers)
        self.cairn("group reset-offsets @ --topic @ --to-latest --execute -y")

    def lag(self):
        return json.loads(self.cairn("group lag @ --json", None) or "{}")

    def await_account(self, *alarms, **counts):
        """Every place shows these counts and warnings, and no others."""
        wanted = {key: counts.get(state, 0) for state, key in STATES.items()}

        def fits():
            lag = self.lag()
            account = lag.get("account", dict.fromkeys(wanted, 0))
            return {key: account[key] for key in wanted} == wanted and set(lag.get("alarms", [])) == set(alarms)

        wait_until(f"{self.name} has {counts} and {alarms}", fits, LIMIT_S, 0.3)
        page = scrape(self.node)
        for state, key in STATES.items():
            sample = re.search(rf'cairn_group_account_records{{group="{self.name}",state="{state}"}} (\d+)', page)
            equal(int(sample[1]) if sample else 0, wanted[key])
        equal(self.findings("warning"), set(alarms))
        if self.lag().get("account"):
            exists = "error" not in self.lag()
            web = Http(self.node).ask("", method="GET", target=f"/api/v1/groups/{self.name}")
            equal(web.all("status"), [200 if exists else 404])
            for document in web.all("body") + ([self.cairn("group describe @ --json")] if exists else []):
                equal({key: json.loads(document)["account"][key] for key in wanted}, wanted)

    def findings(self, severity):
        found = json.loads(self.cairn("cluster check --json", None))["findings"]
        return {f["code"] for f in found if f["severity"] == severity and f'group "{self.name}"' in f["text"]}


# ---- healthy controls


def poison_among_successes(g):
    g.cairn("group retries @ on --first-delay 60m --longest-delay 60m")
    g.process(200, 3)
    g.join("@", "@.retry")
    g.await_account(retrying=3)


def open_dead_letters(g):
    g.cairn("group retries @ on")
    g.process(200, 2, failure_final="1")
    g.await_account(dead_letter=2)
    equal(g.findings("note"), {"group_dead_letters"})
    g.cairn("group describe @", says="2 open dead letters, 0 dropped, 0 lost.\nThe oldest dead letter is")


def share_group_with_poison(g):
    g.cairn("group retries @ on --first-delay 60m --longest-delay 60m")
    g.write(["k"] * 3)
    g.join("@", "@.retry", share=1)
    member = Member(g)
    member.gets({0: 1, 1: 1, 2: 1})
    member.says(0, RELEASE, ACCEPT, ACCEPT)
    g.await_account(retrying=1)


def rejected_on_purpose(g):
    g.write(["k"] * 2)
    g.join("@", share=1)
    member = Member(g)
    member.gets({0: 1, 1: 1})
    member.says(0, REJECT, ACCEPT)
    g.await_account(dropped=1)
    equal(g.findings("note"), {"group_dropped_records"})


def deleted_after_its_retries(g):
    g.cairn("group retries @ on --first-delay 1ms")
    g.process(5, 5)
    g.read("@.retry", 5)
    g.cairn("group reset-offsets @ --topic @.retry --to-latest --execute -y")
    g.cairn("group delete @")
    g.await_account()
    wait_until("it is missed", lambda: f'cairn_group_missing_seconds{{group="{g.name}"}}' in scrape(g.node), LIMIT_S)


def ordinary_topic_called_failed(g):
    g.cairn("group retries @ off", says="a consumer group's failed records are not retried. A share group has 5")
    g.process(5)
    g.cairn("topic create @.failed --partitions 1")
    g.write(["k"], "@.failed", failed_at="2026/03/01")
    g.await_account()


def losses_acknowledged(g):
    g.cairn("group retries @ on")
    g.process(100, 3, failure_final="1")
    g.await_account(dead_letter=3)
    g.cairn("topic delete dlq.@ -y")
    g.await_account("group_dead_letters_lost", lost=3)
    g.cairn("topic undelete dlq.@")
    g.cairn("dead redrive @ --limit 1")
    g.await_account("group_retries_unread", dead_letter=2, retrying=1)
    g.cairn("topic delete dlq.@ --purge -y")
    g.cairn("topic delete @.retry -y")
    g.await_account("group_dead_letters_lost", "group_lost_records", lost=3)
    g.cairn("group lag @ --acknowledge", says="loss of 3 records")
    g.await_account()


def timers_and_duplicates(g):
    g.cairn("topic alter @ -c once.by=key")
    g.write(["k", "k"])
    g.cairn("schedule create @.later --target @")
    g.cairn("schedule pause @.later")
    g.cairn("produce --topic @.later --key-delimiter : --deliver-after 10h", stdin="k:v")


# ---- features that stop. Each returns the remedy that its finding names, if that takes commands.


def gateway_down(g):
    g.cairn("group retries @ on --first-delay 60m --longest-delay 60m")
    g.process(1000)
    g.await_account()
    g.process(20, 20)
    g.join("@", "@.retry")
    g.await_account("group_failing", retrying=20)
    equal(g.lag()["status"], "failing")


def one_of_two_topics_fails(g):
    g.cairn("group retries @ on --first-delay 60m --longest-delay 60m")
    g.cairn("topic create @.busy --partitions 1")
    g.write(["k"] * 500, "@.busy")
    g.write(["k"] * 12)
    for offset in range(12):
        g.write(["k"], "@.failed", failed_at=f"{g.name}/0/{offset}")
    g.await_count("unfinished", 12)
    g.cairn("group reset-offsets @ --topic @ --topic @.busy --to-latest --execute -y")
    g.join("@", "@.busy", "@.retry")
    g.await_account("group_failing", retrying=12)


def transaction_blocks_the_group(g):
    g.process(3)
    g.join("@")
    g.begin(g.name)
    g.write(["k"])
    g.await_account("group_lag_objective", unread=2)
    check(f"an open transaction holds back {g.name}/0" in g.cairn("cluster check", None), "the check names the cause")
    for command in "lag", "describe":
        text = g.cairn(
            f"group {command} @", says=f'{g.name}/0 waits for the transaction "{g.name}", which has been open'
        )
        check("has been stalled" not in text, f"group {command} blames the member")
    check(f'cairn_topic_open_transaction_seconds{{topic="{g.name}"}}' in scrape(g.node), "the metric names the topic")


def all_become_dead_letters(g):
    g.cairn("group retries @ on")
    g.process(1000)
    g.await_account()
    g.set("lag.max.failed.records=12")
    g.process(12, 12, failure_final="1")
    g.join("@", "@.retry")
    g.await_account(dead_letter=12)
    g.set("lag.max.failed.records=11")
    g.await_account("group_failing", dead_letter=12)
    return "dead discard @ --yes"


def worker_gone(g):
    g.cairn("group retries @ on --first-delay 1ms")
    g.process(100, 3)
    g.read("@.retry", 3)
    g.cairn("group reset-offsets @ --topic @.retry --to-offset 1 --execute -y")
    g.await_account("group_retries_unread", "group_lag_objective", retrying=2)


def transaction_stays_open(g):
    """An earlier report waits for its retry. The record of the transaction counts, but its marker does not."""
    g.cairn("group retries @ on --first-delay 60m --longest-delay 60m")
    g.process(100, 1)
    g.begin(f"{g.name}.failed")
    g.write(["k"], "@.failed", failed_at=f"{g.name}/0/1")
    g.await_account("group_retries_stopped", retrying=3)
    check("because an open transaction" in g.cairn("cluster check", None), "the check names the cause")
    return "txn abort @ -y"


def retries_not_subscribed(g):
    g.cairn("group retries @ on")
    g.process(100, 2, failure_final="1")
    g.join("@")
    g.await_account(dead_letter=2)
    g.cairn("dead redrive @", says=f"warning: nobody reads {g.name}.retry")
    g.await_account("group_retries_unread", retrying=2)


def retries_of_a_deleted_group(g):
    g.cairn("group retries @ on --first-delay 1ms")
    g.process(100, 5)
    g.read("@.retry", 5)
    g.cairn("group reset-offsets @ --topic @.retry --to-offset 2 --execute -y")
    g.cairn("group delete @")
    g.await_account("group_retries_unread", retrying=3)
    return "group retries @ off"


def retries_never_switched_on(g):
    g.cairn("topic create @.failed --partitions 1")
    g.process(100, 2, failure_final="1")
    g.await_account("group_retries_stopped", retrying=2)
    return "group retries @ on"


def dead_letter_topic_unusable(g):
    g.cairn("group retries @ on")
    g.cairn("topic alter dlq.@ -c errors.deadletterqueue.group.enable=false")
    g.process(100, 2, failure_final="1")
    g.await_account("group_retries_stopped", retrying=2)
    return "group retries @ on"


def dead_letters_deleted(g):
    """They are in a previous dead-letter topic, of a group that no longer exists."""
    g.cairn("group retries @ on")
    g.process(100, 3, failure_final="1")
    g.await_account(dead_letter=3)
    g.set("errors.deadletterqueue.topic.name=dlq.shared")
    g.cairn("group retries @ on")
    g.cairn("dead discard @ --letter dlq.@/0/1 --yes", says="1 dead letter discarded")
    letters = json.loads(g.cairn("dead list @ --json"))["letters"]
    equal([letter["letter"] for letter in letters], [f"dlq.{g.name}/0/0", f"dlq.{g.name}/0/2"])
    g.cairn("group delete @")
    g.cairn("topic delete-records dlq.@ --before-offset 3 -y")
    g.await_account("group_dead_letters_lost", lost=2)
    return "group lag @ --acknowledge"


def main_topic_forbidden(g):
    """This is all that a client shows of a lost permission."""
    g.cairn("group retries @ on")
    g.process(3)
    g.join("@.retry")
    g.write(["k"] * 4)
    g.await_account("group_topic_unread", "group_stalled", "group_lag_objective", unread=4)
    return "group delete-offsets @ --topic @ -y"


def share_group_drops(g):
    g.set("share.delivery.count.limit=1")
    g.write(["k"] * 3)
    g.join("@", share=1)
    member = Member(g)
    member.gets({0: 1, 1: 1, 2: 1})
    member.says(0, RELEASE, REJECT, ACCEPT)
    g.await_account("group_dropped_records", dropped=2)
    return "group lag @ --acknowledge"


def share_members_hang(g):
    g.write(["k"] * 3)
    g.join("@", share=1)
    g.member = Member(g)
    g.member.gets({0: 1, 1: 1, 2: 1})
    g.await_account("group_stalled", "group_lag_objective", unread=3)


def records_behind_a_failing_key(g):
    g.cairn("group retries @ on --first-delay 60m --longest-delay 60m")
    g.set("share.order=key")
    g.write(["k"] * 3)
    g.join("@", "@.retry", share=1)
    member = Member(g)
    member.gets({0: 1})
    member.says(0, RELEASE)
    g.await_account("group_lag_objective", "group_failing", retrying=3)
    check(f"behind a failed one in {g.name}/0" in g.cairn("cluster check", None), "the check names the cause")


def schedule_paused(g):
    g.cairn("schedule create @.later --target @")
    g.cairn("schedule pause @.later")
    g.cairn("produce --topic @.later --key-delimiter : --deliver-after 1ms", stdin="k:v")
    return "schedule resume @.later"


def deduplication_removed(g):
    g.cairn("topic alter timers_and_duplicates -c once.by=none --yes")


def deduplication_refuses(g):
    g.cairn("topic alter @ -c once.by=key")
    check(g.kafka.ask("produce", 9, name=g.name, acks=-1, timeout_ms=60000, records=wire.batch()).errors(), "no key")


HEALTHY = [
    poison_among_successes,
    open_dead_letters,
    share_group_with_poison,
    rejected_on_purpose,
    deleted_after_its_retries,
    ordinary_topic_called_failed,
    losses_acknowledged,
    timers_and_duplicates,
]
# If this has stopped for an hour, these alerts fire.
STOPPED = [
    (schedule_paused, "CairnScheduleLate"),
    (gateway_down, "CairnGroupFailing"),
    (one_of_two_topics_fails, "CairnGroupFailing"),
    (transaction_blocks_the_group, "CairnGroupLate"),
    (all_become_dead_letters, "CairnGroupFailing"),
    (worker_gone, "CairnGroupLate"),
    (transaction_stays_open, "CairnGroupLate"),
    (retries_not_subscribed, "CairnGroupLate"),
    (retries_of_a_deleted_group, "CairnGroupLate"),
    (retries_never_switched_on, "CairnGroupLate"),
    (dead_letter_topic_unusable, "CairnGroupLate"),
    (dead_letters_deleted, "CairnDeadLettersAtRisk"),
    (main_topic_forbidden, "CairnGroupLate"),
    (share_group_drops, "CairnGroupDroppedRecords"),
    (share_members_hang, "CairnGroupLate"),
    (records_behind_a_failing_key, "CairnGroupLate"),
    (deduplication_removed, "CairnDeduplicationOff"),
    (deduplication_refuses, "CairnDeduplicationRefusesRecords"),
]


def samples(node):
    """Without the findings about a cluster of one node, and the ages of transactions and missing groups."""
    wanted = r'cairn_(?:group|queue|topic)_\w+{.*}|cairn_check_finding{.*code="(?:group|retry|share|once|schedule)_.*}'
    return dict(re.findall(rf"(?m)^(?!cairn_topic_open_|cairn_group_missing_)({wanted}) (\S+)$", scrape(node)))


def labels_of(g, alert):
    """Alerts about schedules and deduplication name no group."""
    return f'{{alertname="{alert}",group="{g.name}"}}' if g.lag() else f'{{alertname="{alert}"}}'


def expect_alerts(folder, before, after, labels):
    """The node's real samples stay as they were @before for ten minutes, and then as they were @after for an hour."""
    series = {'up{job="cairn"}': "1x70"}
    for name in before.keys() | after.keys():
        values = [f"{before[name]}x9" if name in before else "_x10", f"{after[name]}x60" if name in after else "stale"]
        series[name.replace("{", '{job="cairn",', 1)] = " ".join(values)
    query = 'group by (alertname, group) (ALERTS{alertstate="firing"})'
    alert_rules.run_cases(alert_rules.promtool(folder), folder, [alert_rules.case(series, query, "70m", labels)])


def group_account(env):
    with Locked(env.build_dir) as cluster:
        cluster.begin()
        node = cluster.nodes[1]
        groups = {case: Group(env, cluster, case.__name__) for case in HEALTHY + [case for case, _ in STOPPED]}
        for case in HEALTHY:
            case(groups[case])
        healthy = samples(node)
        remedies = {case: case(groups[case]) for case, _ in STOPPED}
        wait_until("the schedule is late", lambda: 'code="schedule_late"' in scrape(node), SCHEDULE_LIMIT_S, 1)
        expect_alerts(cluster.dir, healthy, healthy, [])
        labels = [labels_of(groups[case], alert) for case, alerts in STOPPED for alert in alerts.split()]
        expect_alerts(cluster.dir, healthy, samples(node), labels)
        for case, remedy in remedies.items():
            if remedy:
                groups[case].cairn(remedy)
                wait_until(f"{case.__name__} has no warning", lambda g=groups[case]: not g.findings("warning"), LIMIT_S)
        wait_until("the schedule is on time", lambda: 'code="schedule_late"' not in scrape(node), LIMIT_S)


# ---- standbys and restores


def everything_at_once(g):
    """It has lost 2 unread records, 1 letter and 1 retry. A letter is open in a previous topic, and a retry waits."""
    g.cairn("group retries @ on --first-delay 60m --longest-delay 60m")
    g.process(100, 2, failure_final="1")
    g.write(["k"], "@.retry")
    g.await_account("group_retries_unread", dead_letter=2, retrying=1)
    g.cairn("topic delete @.retry --purge -y")
    g.set("errors.deadletterqueue.topic.name=dlq.shared")
    g.cairn("group retries @ on --first-delay 60m --longest-delay 60m")
    g.write(["k"] * 2)
    g.write(["k"], "@.failed", failed_at=f"{g.name}/0/7")
    g.cairn("topic delete-records dlq.@ --before-offset 1 -y")
    g.cairn("topic delete-records @ --all -y")


def share_group_letters(g):
    g.cairn("group retries @ on")
    g.join("@", share=1)
    g.write("k")
    (member := Member(g)).gets({0: 1})
    member.says(0, REJECT)
    g.await_count("dead", 1)
    for n in 2, 3:  # equal records in two topics with one name
        g.cairn("topic delete @.in --purge -y", None)
        g.cairn("topic create @.in --partitions 1")
        g.write("k", "@.in")
        g.write("k", "@.failed", failed_at=f"{g.name}.in/0/0", failure_final="1", attempts=str(n))
        g.await_count("dead", n)


def group_account_moves(env):
    """A restored cluster, a promoted standby and a reversed primary have the accounts and warnings of the original."""
    with Locked(env.build_dir) as primary, Locked(env.build_dir) as standby, Locked(env.build_dir) as restored:
        cases = [everything_at_once, share_group_drops, share_group_letters]
        for cluster in primary, standby, restored:
            cluster.begin()
        groups = [Group(env, primary, case.__name__) for case in cases]
        for case, g in zip(cases, groups, strict=True):
            case(g)
        for g in groups[1:]:
            g.native.ask("consumer_heartbeat", group=g.name, member="m", epoch=-1, share=1)

        def expect_accounts(cluster):
            consumer, share, rejecting = moved = list(map(copy.copy, groups))
            for g in moved:
                g.cluster, g.node, g.native = cluster, cluster.nodes[1], wire.Native(cluster.nodes[1])
            consumer.await_account("group_lost_records", "group_dead_letters_lost", lost=4, dead_letter=1, retrying=1)
            share.await_account("group_dropped_records", dropped=2)
            rejecting.await_account(dead_letter=3)
            return moved

        expect_accounts(primary)
        url = f"file://{primary.dir}/bucket"
        os.mkdir(f"{primary.dir}/bucket")
        primary.cairn(f"config set bucket.url={url} backup.interval.ms=200 backup.pause.max.ms=5000")
        wait_until(
            "there is a restore point", lambda: restored.cairn(f"restore --from {url} --dry-run --json", None), LIMIT_S
        )
        restored.cairn(f"restore --from {url}")
        restored.cairn("restore finish")
        from_backup = expect_accounts(restored)
        standby.cairn(f"mirror create east --from {primary.kafka_bootstrap()}")
        line = f"mirror switchover west --source {standby.bootstrap()} --from {standby.kafka_bootstrap()}"
        wait_until("the clusters have switched", lambda: "Switched over" in primary.cairn(line, None), 3 * LIMIT_S, 1)
        promoted = expect_accounts(standby)
        primary.cairn("mirror promote west")
        for _, _, rejecting in from_backup, promoted, expect_accounts(primary):
            rejecting.write("k", "@.failed", failed_at=f"{rejecting.name}/0/0", failure_final="1")
            rejecting.await_account(dead_letter=4)
            rejecting.cairn("topic delete-records @ --all -y")  # as retention does
            rejecting.cairn("dead redrive @ --letter 0/0 --dry-run", says="came from a mirror")
            redrives(rejecting, ["0/0", "0/1", "0/2"], 1, says="Cairn cannot tell")
        with Locked(env.build_dir) as second:  # the source's topic has another id than at its creation
            second.begin()
            second.cairn(f"mirror create north --from {restored.kafka_bootstrap()}")
            g = copy.copy(from_backup[2])
            g.cluster = second
            second.cairn("mirror promote north")
            g.write("x", "@.failed", failed_at=f"{g.name}/0/9", failure_final="1")
            letters = g.read("dlq.@", 5)
            equal(letters[4]["__cairn.origin.id"], letters[0]["__cairn.origin.id"])
        promoted[0].cairn("group lag @ --acknowledge", says="loss of 4 records")
        promoted[0].await_account(dead_letter=1, retrying=1)


TESTS = {"group_account": group_account, "group_account_moves": group_account_moves}
