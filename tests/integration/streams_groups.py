"""A streams group in the cairn command and the lag monitor, and its offsets after a switchover and a restore.

streams_groups.py BUILD_DIR
"""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

import wire
from cairntest import Cairn, Cluster, check, say, wait_until
from mirror_reverse import CONFIG, LIMIT_S, position, reverse_line, same, wait_equal

UNKNOWN_MEMBER, TOPIC_FORBIDDEN = 25, 29
MISSING_SOURCE_TOPICS, SHUTDOWN_APPLICATION = 1, 4
CHANGELOG = "app-store-changelog"
NO_TASKS = {"active_tasks": [], "standby_tasks": [], "warmup_tasks": []}
TOPOLOGY = {
    "subtopology_id": "0",
    "source_topics": "orders",
    "repartition_source_topics": [],
    "copartition_groups": [],
    "state_changelog_topics": {"name": CHANGELOG, "topic_configs": {"key": "cleanup.policy", "value": "compact"}},
}


class Member:
    def __init__(self, side):
        self.side, self.epoch = side, 0
        self.kafka = wire.Kafka(side.cluster.nodes[1], "streams-client")
        wait_until("a coordinator", lambda: not self.ask("find_coordinator", coordinator_keys="app").errors(), LIMIT_S)

    def ask(self, api, **values):
        return self.kafka.ask(api, group_id="app", member_id="m", **values)

    def beat(self, **values):
        join = {**TOPOLOGY, "rebalance_timeout_ms": 600000} if self.epoch == 0 else {"topology": None}
        answer = self.ask("streams_group_heartbeat", member_epoch=self.epoch, **NO_TASKS, **join, **values)
        self.epoch = self.epoch if answer.errors() else answer.all("member_epoch")[0]
        return answer

    def run(self):
        wait_until("the member has both tasks", lambda: self.beat().all("partitions")[:2] == [0, 1], LIMIT_S)

    def leave(self):
        self.epoch, epoch = -1, self.epoch
        same("leaving", self.beat().errors(), [])
        self.epoch = epoch


def tools(east):
    member = Member(east)
    wait_until(
        "the source topic is missed", lambda: member.beat().all("status_code") == [MISSING_SOURCE_TOPICS], LIMIT_S
    )
    east.until("group describe app", says="None runs: topics are missing")
    statuses = member.beat(shutdown_application=True).all("status_code")
    same("the order of the statuses", statuses, [SHUTDOWN_APPLICATION, MISSING_SOURCE_TOPICS])
    member.leave()
    member.epoch = 0
    east.run("topic create orders --partitions 2")
    east.run("produce orders --partition 0", stdin="order\n" * 5)
    member.run()
    east.run("config set group.streams.heartbeat.interval.ms=7000 group.streams.task.offset.interval.ms=1")
    east.run("config set group.app.streams.task.offset.interval.ms=20000")
    same("the intervals", member.beat().all("heartbeat_interval_ms", "task_offset_interval_ms"), [7000, 20000])
    east.run(f"topic describe {CHANGELOG}", says="compact")
    offset = {"name": "orders", "committed_offset": 2, "generation_id_or_member_epoch": member.epoch}
    same("the commit", member.kafka.ask("offset_commit", 9, group_id="app", member_id="m", **offset).errors(), [])

    listed, group = east.json("group list")["groups"][0], east.json("group describe app")
    same("the protocols", [listed["group_protocol"], group["group_protocol"]], ["streams"] * 2)
    same("the partitions", [p["partition"] for p in group["members"][0]["partitions"]], [0, 1])
    same("the lag", [(p["topic"], p["lag"]) for p in group["offsets"]], [("orders", 3), ("orders", 0)])
    east.run("group describe app", says="group.protocol=streams")
    same("the tasks", [group["members"][0][key] for key in ("active_tasks", "standby_tasks")], [["0_0", "0_1"], []])
    east.run("group describe app", says="0_0,0_1")
    described = member.kafka.ask("streams_group_describe", group_ids=["app", "other", "app"])
    same("a group that is named twice", described.all("group_id"), [b"app", b"other"])
    fenced = member.ask("streams_group_heartbeat", member_epoch=99, topology=None, **NO_TASKS).all("error_message")[0]
    check(b"(99)" in fenced and b"(%d)" % member.epoch in fenced, f"the epochs are not named: {fenced}")
    east.run("group delete-offsets app --topic orders", 1, "subscribe")
    east.run("config set group.app.lag.objective.seconds=1")
    east.until("cluster check", None, '"app"')
    say("the command and the lag monitor know the group")
    return member


def resume(side, epoch):
    """A member that was running elsewhere is told to join again, and finds its offset."""
    member = Member(side)
    member.epoch = epoch
    wait_until("the member is unknown", lambda: member.beat().errors() == [UNKNOWN_MEMBER], LIMIT_S)
    member.epoch = 0
    member.run()
    same("the offset", position(side, "app")[0], 2)


def lag_of(side):
    """Of orders/0."""
    return side.json("group lag app", status=None)["offsets"][0]


def hidden_topics(side):
    """The user may read the group, but may describe only the topic of an older topology."""
    kafka = Member(side).kafka

    def join(member, **changes):
        values = {**NO_TASKS, **TOPOLOGY, "rebalance_timeout_ms": 600000, **changes}
        return kafka.ask("streams_group_heartbeat", group_id="newer", member_id=member, **values).errors()

    def beat_as_first():
        values = {**NO_TASKS, "topology": None, "member_epoch": epoch, "endpoint_information_epoch": -1}
        return kafka.ask("streams_group_heartbeat", group_id="newer", member_id="first", **values)

    side.run("config set group.newer.streams.session.timeout.ms=600000")
    wait_until("an empty subtopology id is accepted", lambda: not join("first", epoch=1, subtopology_id=""), LIMIT_S)
    side.run("group describe newer --json", says="orders")
    epoch = kafka.ask("streams_group_describe", group_ids=["newer"]).all("member_epoch")[0]
    same("a heartbeat with all rights", beat_as_first().errors(), [])
    side.run("user create root --admin", stdin="correct-horse")
    side.run("acl allow ANONYMOUS --read group:newer --describe topic:public")
    side.run("config set authorization=enforce --force")
    older = join("second", source_topics="public", state_changelog_topics=[])
    same("a member with the older topology", older, [TOPIC_FORBIDDEN])
    same("a heartbeat with the id of another member", beat_as_first().errors(), [TOPIC_FORBIDDEN])
    described = side.run("group describe newer --json", says="first")
    check("orders" not in described, f"a hidden topic is named: {described}")
    say("its topics stay hidden")


def main():
    def start():
        return Cluster.started(Path(sys.argv[1]).resolve(), nodes=1, config=CONFIG)

    with start() as one, start() as other, start() as third:
        east, west, restored = Cairn(one), Cairn(other), Cairn(third)
        url = f"file://{one.dir}/bucket"
        Path(one.dir, "bucket").mkdir()
        east.until(
            "config set group.app.streams.initial.rebalance.delay.ms=0 group.app.streams.session.timeout.ms=600000"
        )
        east.run(f"config set bucket.url={url}")
        member = tools(east)
        east.until("backup now")
        restored.until(f"restore --from {url}")
        resume(restored, member.epoch)
        say("it continues after a restore")

        west.until(f"mirror create east --from {one.kafka_bootstrap()}")
        wait_equal(east, west, "orders")
        wait_until("the offset is copied", lambda: position(west, "app")[:1] == [2], LIMIT_S, 0.2)
        east.run("topic delete-records orders --partition 0 --before-offset 3 --yes")
        wait_until("the standby is behind the log start", lambda: lag_of(west).get("lag") == 2, LIMIT_S)
        same("the loss, which the primary reports", lag_of(west)["lost_records"], 0)
        member.leave()
        east.run(reverse_line("west", west).replace("reverse", "switchover"))
        west.run(f"topic delete {CHANGELOG}")  # so that the promoted standby must create it
        resume(west, member.epoch)
        check(west.json("group describe app")["group_protocol"] == "streams", "the group has another protocol")
        same("the loss after the switchover", lag_of(west)["lost_records"], 1)
        say("it continues after a switchover")
        hidden_topics(restored)


if __name__ == "__main__":
    main()
