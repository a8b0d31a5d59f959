"""Consumer groups of both protocols, their offsets, and share groups."""

import struct

from cases_records import produce
from cluster import wait_until
from codec import batch
from session import GROUP, UNKNOWN_ID, WAIT_S, only, scenario

PROTOCOL = {"protocol_type": "consumer", "protocol_name": "range"}


def subscription(topic):
    return struct.pack(">hih", 0, 1, len(topic)) + topic.encode() + struct.pack(">i", -1)


def join(group, **others):
    protocols = [{"name": "range", "metadata": subscription("joined")}]
    timeouts = {"session_timeout_ms": 600000, "rebalance_timeout_ms": 600000}
    return {"group_id": group, "protocol_type": "consumer", "protocols": protocols, **timeouts, **others}


def commit(group, topic, topic_id=UNKNOWN_ID, part=None, **others):
    partitions = [{"committed_offset": 5, **(part or {})}]
    return {"group_id": group, "topics": [{"name": topic, "topic_id": topic_id, "partitions": partitions}], **others}


def committed(group, topic, topic_id=UNKNOWN_ID, **others):
    """In the layouts of all versions. @topic None: all."""
    old = topic and [{"name": topic, "partition_indexes": [0, 1, 2]}]
    new = topic and [{**old[0], "topic_id": topic_id}]
    return {"group_id": group, "topics": old, "groups": [{"group_id": group, "topics": new}], **others}


@scenario
def coordinators(s):
    s.ask_each_version("of a group", "FindCoordinator", key="g", coordinator_keys=["g"])
    for key_type in 0, 1:
        for version in 3, 6:
            title = f"type {key_type} v{version}"
            s.ask(title, "FindCoordinator", version, rights=True, key_type=key_type, key="g", coordinator_keys=["g"])
    s.ask("odd keys", "FindCoordinator", coordinator_keys=["", "g", "g", "ü", "n" * 300])
    s.ask("no keys", "FindCoordinator")
    s.ask("type 2 in version 5", "FindCoordinator", 5, key_type=2, coordinator_keys=["g"])
    s.ask("type 9", "FindCoordinator", key_type=9, coordinator_keys=["g"])


@scenario
def classic_groups(s):
    s.create_topic("joined", 2)
    member = s.ask("asks for an id", "JoinGroup", rights=True, **join("classic"))["member_id"]
    s.ask("joins", "JoinGroup", **join("classic", member_id=member))
    me = {"group_id": "classic", "member_id": member, "generation_id": 1}
    s.ask("before the sync", "DescribeGroups", groups=["classic"])
    s.ask("before the sync", "Heartbeat", **me)
    s.ask("another protocol", "SyncGroup", **me, protocol_type="consumer", protocol_name="other")
    s.ask(
        "assigns",
        "SyncGroup",
        rights=True,
        **me,
        **PROTOCOL,
        assignments=[{"member_id": member, "assignment": b"work"}],
    )
    s.ask_each_version("again", "SyncGroup", **me, **PROTOCOL)
    s.ask("no protocol", "SyncGroup", view=lambda a: a["error_code"], **me)
    s.ask_each_version("stable", "Heartbeat", **me)
    s.ask("stable", "Heartbeat", rights=True, **me)
    wrongs = {"generation": {"generation_id": 7}, "member": {"member_id": "x"}, "group": {"group_id": "absent"}}
    wrongs |= {"empty group id": {"group_id": ""}, "instance": {"group_instance_id": "x"}}
    for title, wrong in wrongs.items():
        s.ask(f"wrong {title}", "Heartbeat", **{**me, **wrong})
        s.ask(f"wrong {title}", "SyncGroup", **{**me, **wrong}, **PROTOCOL)
    joins = {
        "empty group id": join(""),
        "short session": join("refused", session_timeout_ms=10),
        "long session": join("refused", session_timeout_ms=1800001),
        "no protocols": join("refused", protocols=[]),
        "no protocol type": join("refused", protocol_type=""),
        "another type": join("classic", protocol_type="connect"),
        "another protocol": join("classic", protocols=[{"name": "other"}]),
        "unknown member": join("classic", member_id="x"),
        "member of an unknown group": join("absent", member_id="x"),
    }
    for title, values in joins.items():
        s.ask(title, "JoinGroup", **values)
    s.ask_each_version("known and unknown", "DescribeGroups", groups=["classic", "absent"])
    s.ask("operations", "DescribeGroups", rights=True, groups=["classic", "absent"], include_authorized_operations=True)
    s.ask("empty id", "DescribeGroups", groups=[""])
    view = only("groups", "group_id", "classic")
    s.ask_each_version("all", "ListGroups", view=view)
    s.ask("all", "ListGroups", rights=True, view=view)
    for field, words in (
        ("states_filter", ("Stable", "stable", "Empty", "x")),
        ("types_filter", ("Classic", "share", "x")),
    ):
        for word in words:
            s.ask(f"{field} {word}", "ListGroups", view=view, **{field: [word]})
    s.ask(
        "as a member",
        "OffsetCommit",
        9,
        **commit("classic", "joined", member_id=member, generation_id_or_member_epoch=1),
    )
    s.ask(
        "old generation",
        "OffsetCommit",
        9,
        **commit("classic", "joined", member_id=member, generation_id_or_member_epoch=0),
    )
    s.ask("an empty partition", "OffsetFetch", 9, **committed("classic", "joined"))
    s.ask("from outside", "OffsetCommit", 9, **commit("classic", "joined"))
    s.ask("subscribed", "OffsetDelete", group_id="classic", topics=[{"name": "joined", "partitions": [{}]}])
    s.ask("with members", "DeleteGroups", groups_names=["classic"])
    s.ask("a classic group", "ConsumerGroupDescribe", group_ids=["classic"])
    for version in 2, 5:
        for group in "classic", "absent":
            s.ask(
                f"a stranger in {group} v{version}",
                "LeaveGroup",
                version,
                group_id=group,
                member_id="x",
                members=[{"member_id": "x"}],
            )
    s.ask("leaves", "LeaveGroup", rights=True, group_id="classic", members=[{"member_id": member}])
    s.ask("empty", "DescribeGroups", groups=["classic"])
    s.ask("empty and unknown", "DeleteGroups", rights=True, groups_names=["classic", "absent"])
    s.ask_each_version("unknown", "DeleteGroups", groups_names=["absent"])
    s.ask("empty id", "DeleteGroups", groups_names=[""])
    for version in s.versions("JoinGroup"):
        s.ask(f"v{version}", "JoinGroup", version, **join(f"joined-{version}"))


@scenario
def static_members(s):
    first = s.ask("joins", "JoinGroup", **join("static", group_instance_id="i"))["member_id"]
    me = {"group_id": "static", "member_id": first, "generation_id": 1, "group_instance_id": "i"}
    s.must("SyncGroup", **me, **PROTOCOL, assignments=[{"member_id": first, "assignment": b"work"}])
    s.ask("returns", "JoinGroup", **join("static", group_instance_id="i"))
    s.ask("fenced", "Heartbeat", **me)
    s.ask("fenced", "LeaveGroup", group_id="static", members=[{"member_id": first, "group_instance_id": "i"}])
    s.ask(
        "by instance", "LeaveGroup", group_id="static", members=[{"group_instance_id": "i"}, {"group_instance_id": "x"}]
    )


@scenario
def committed_offsets(s):
    topic_id = s.create_topic("consumed", 2)
    s.ask_each_version("commits", "OffsetCommit", **commit("simple", "consumed", topic_id))
    s.ask_each_version("fetches", "OffsetFetch", **committed("simple", "consumed", topic_id))
    for version in 9, 10:
        for topic, known in ("consumed", topic_id), ("absent", UNKNOWN_ID):
            s.ask(f"{topic} v{version}", "OffsetCommit", version, rights=True, **commit("simple", topic, known))
            s.ask(f"{topic} v{version}", "OffsetFetch", version, rights=True, **committed("simple", topic, known))
    parts = {
        "unknown partition": {"partition_index": 2},
        "negative offset": {"committed_offset": -5},
        "null metadata": {"committed_metadata": None},
        "4096 bytes of metadata": {"committed_metadata": "m" * 4096},
        "4097 bytes of metadata": {"committed_metadata": "m" * 4097},
        "leader epoch": {"committed_leader_epoch": 3, "committed_metadata": "ü"},
    }
    for title, part in parts.items():
        s.ask(title, "OffsetCommit", 9, **commit("simple", "consumed", part=part))
        s.ask(f"all after {title}", "OffsetFetch", 9, **committed("simple", None))
    s.ask(
        "generation of an unknown group",
        "OffsetCommit",
        9,
        **commit("absent", "consumed", generation_id_or_member_epoch=1),
    )
    for title, group in ("empty group id", ""), ("group id of 300 bytes", "g" * 300):
        s.ask(title, "OffsetCommit", 9, **commit(group, "consumed"))
    for version in 1, 7, 9:
        s.ask(f"unknown group v{version}", "OffsetFetch", version, rights=True, **committed("absent", "consumed"))
    s.ask("without members", "DescribeGroups", groups=["simple"])
    topics = [
        {"name": name, "partitions": [{"partition_index": i} for i in range(3)]} for name in ("consumed", "absent")
    ]
    for group in "simple", "absent":
        s.ask(group, "OffsetDelete", rights=True, group_id=group, topics=topics)
    s.ask("all after the deletion", "OffsetFetch", 9, **committed("simple", None))


def assigned(s, api, group, **first):
    """Joins and sends heartbeats until the member has a partition. Returns its epoch."""
    me = {"group_id": group, "member_id": "member"}
    answers = [s.must(api, **me, **first)]

    def has_work():
        if not (answers[-1]["assignment"] or {}).get("topic_partitions"):
            answers.append(s.must(api, **me, member_epoch=answers[-1]["member_epoch"]))
            return False
        return True

    wait_until("the member has a partition", has_work, WAIT_S)
    s.note(f"{api} assignment", {**answers[-1], "member_epoch": answers[-1]["member_epoch"] > 0})
    return answers[-1]["member_epoch"]


def without_epochs(value):
    """How often an epoch rises before a group is stable is up to the coordinator."""
    if isinstance(value, dict):
        return {key: item > 0 if key.endswith("_epoch") else without_epochs(item) for key, item in value.items()}
    return [without_epochs(item) for item in value] if isinstance(value, list) else value


@scenario
def consumer_groups(s):
    topic_id = s.create_topic("subscribed")
    api = "ConsumerGroupHeartbeat"
    first = {"subscribed_topic_names": ["subscribed"], "rebalance_timeout_ms": 600000, "topic_partitions": []}
    epoch = assigned(s, api, "modern", **first)
    me = {"group_id": "modern", "member_id": "member", "member_epoch": epoch}
    owned = [{"topic_id": topic_id, "partitions": [0]}]
    s.ask("acknowledges", api, rights=True, view=without_epochs, **me, topic_partitions=owned)
    s.ask("unknown member", api, **{**me, "member_id": "x"})
    s.ask("unknown group", api, **{**me, "group_id": "absent"})
    wrongs = {
        "empty group id": {"group_id": ""},
        "empty member id": {"member_id": ""},
        "epoch -3": {"member_epoch": -3},
        "no timeout": {"rebalance_timeout_ms": -1},
        "no subscription": {"subscribed_topic_names": None},
        "owns partitions": {"topic_partitions": owned},
        "unknown assignor": {"server_assignor": "absent"},
        "invalid pattern": {"subscribed_topic_regex": "("},
        "empty instance id": {"instance_id": ""},
        "empty rack": {"rack_id": ""},
    }
    for title, wrong in wrongs.items():
        s.ask(title, api, view=without_epochs, **{"group_id": "refused", "member_id": "new", **first, **wrong})
    both = {"group_ids": ["modern", "absent"], "include_authorized_operations": True, "view": without_epochs}
    s.ask("known and unknown", "ConsumerGroupDescribe", rights=True, **both)
    s.ask("v0", "ConsumerGroupDescribe", 0, **both)
    s.ask("a consumer group", "DescribeGroups", groups=["modern"])
    s.ask("all", "ListGroups", view=only("groups", "group_id", "modern"))
    for title, step in ("current", 0), ("future", 1):
        values = commit("modern", "subscribed", member_id="member", generation_id_or_member_epoch=epoch + step)
        s.ask(f"{title} epoch", "OffsetCommit", 9, **values)
    s.ask("future epoch", api, **{**me, "member_epoch": epoch + 5})
    s.ask("leaves", api, **{**me, "member_epoch": -1})


@scenario
def recreated_topics(s):
    """The member is removed for the first topic, and has not joined again when the second one is created again."""
    names = "renewed-a", "renewed-b"
    for name in names:
        s.create_topic(name)
    me = {"group_id": "renewed", "member_id": s.must("JoinGroup", 3, **join("renewed"))["member_id"]}
    held = b"".join(struct.pack(">h", len(name)) + name.encode() + struct.pack(">ii", 1, 0) for name in names)
    assignment = {"member_id": me["member_id"], "assignment": struct.pack(">hi", 0, 2) + held + struct.pack(">i", -1)}
    s.must("SyncGroup", **me, generation_id=1, **PROTOCOL, assignments=[assignment])
    for name in names:
        s.must("DeleteTopics", topics=[{"name": name}], timeout_ms=60000)
        s.create_topic(name)
        s.ask(name, "Heartbeat", **me, generation_id=1)
        s.ask(name, "OffsetFetch", 9, **committed("renewed", name))


@scenario
def share_groups(s):
    topic_id = s.create_topic("queued")
    reset = [{"name": "share.auto.offset.reset", "value": "earliest"}]
    s.must("IncrementalAlterConfigs", resources=[{"resource_type": GROUP, "resource_name": "shared", "configs": reset}])
    s.must("Produce", 12, **produce("queued", batch(b"a", b"b", b"c")))
    api = "ShareGroupHeartbeat"
    epoch = assigned(s, api, "shared", subscribed_topic_names=["queued"])
    me = {"group_id": "shared", "member_id": "member"}
    s.ask("stable", api, rights=True, view=without_epochs, **me, member_epoch=epoch)
    s.ask("unknown member", api, group_id="shared", member_id="x", member_epoch=1)
    s.ask("no subscription", api, group_id="shared", member_id="new")
    s.ask("empty group id", api, member_id="new", subscribed_topic_names=["queued"])
    s.ask("known and unknown", "ShareGroupDescribe", rights=True, view=without_epochs, group_ids=["shared", "absent"])
    s.ask("a share group", "JoinGroup", **join("shared"))

    def partition(*acknowledged, known=topic_id):
        keys = "first_offset", "last_offset", "acknowledge_types"
        batches = [dict(zip(keys, one, strict=True)) for one in acknowledged]
        return [{"topic_id": known, "partitions": [{"acknowledgement_batches": batches}]}]

    limits = {"max_wait_ms": 60000, "min_bytes": 1, "max_records": 10, "batch_size": 10}
    s.ask("no session", "ShareFetch", **me, share_session_epoch=3, topics=partition())
    s.ask("acknowledges at first", "ShareFetch", **me, **limits, topics=partition((0, 0, [1])))
    s.ask("acquires", "ShareFetch", rights=True, **me, **limits, topics=partition())
    steps = {
        "accepts": partition((0, 0, [1])),
        "accepts again": partition((0, 0, [1])),
        "unknown type": partition((1, 1, [9])),
        "reversed range": partition((2, 1, [1])),
        "unknown topic": partition((0, 0, [1]), known=UNKNOWN_ID),
        "accepts and rejects": partition((1, 2, [1, 3])),
    }
    for i, (title, topics) in enumerate(steps.items()):
        s.ask(title, "ShareAcknowledge", **me, share_session_epoch=i + 1, topics=topics)
    s.ask("wrong epoch", "ShareAcknowledge", **me, share_session_epoch=99)
    s.ask("epoch 0", "ShareAcknowledge", **me)
    s.ask("closes", "ShareAcknowledge", rights=True, **me, share_session_epoch=-1)
    start = [{"topic_name": name, "partitions": [{"start_offset": 1}]} for name in ("queued", "absent")]
    names = [{"topic_name": name} for name in ("queued", "absent")]
    s.ask("with members", "AlterShareGroupOffsets", group_id="shared", topics=start[:1])
    s.ask("with members", "DeleteShareGroupOffsets", group_id="shared", topics=names[:1])
    s.ask("leaves", api, **me, member_epoch=-1)
    s.ask("empty", "AlterShareGroupOffsets", rights=True, group_id="shared", topics=start)
    for group in "shared", "absent":
        groups = [{"group_id": group, "topics": [{**name, "partitions": [0]} for name in names]}]
        s.ask(group, "DescribeShareGroupOffsets", rights=True, groups=groups)
        s.ask(group, "DeleteShareGroupOffsets", rights=True, group_id=group, topics=names)
