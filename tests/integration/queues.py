"""The rules of share groups, retries and dead letters, one by one, on a node with two shards. The simulator and
tests/interop/queues.py add the faults."""
import json
import os
import subprocess
import time

import wire
from cluster import check, say, wait_until
from locked import PASSWORD, Http, Locked

ACCEPT, RELEASE, REJECT, RENEW = 1, 2, 3, 4
LIMIT_S = 60


def equal(have, want):
    check(have == want, "%.600r instead of %.600r" % (have, want))


class Scene:
    """A topic and a group, both with the name of the case."""

    def __init__(self, env, cluster, name):
        self.env, self.cluster, self.name, self.node = env, cluster, name, cluster.nodes[1]
        self.native, self.kafka = wire.Native(self.node), wire.Kafka(self.node)
        self.cairn("topic create @ --partitions 1 -c max.message.bytes=4000000")
        self.topic_id = self.id_of(name)
        self.set("share.auto.offset.reset=earliest", "share.record.lock.duration.ms=3600000")
        wait_until("there is a coordinator", lambda: not self.native.ask("find_coordinator", groups=name).errors(), LIMIT_S)

    def cairn(self, line, *more, **options):
        return self.cluster.cairn(line.replace("@", self.name), *more, **options)

    def id_of(self, topic):
        return self.native.ask("describe_topic", name=topic).all("topic_id")[0]

    def set(self, *settings):
        self.cairn("config set " + " ".join("group.@." + s for s in settings))

    def write(self, keys, topic="@", value="v", **headers):
        lines = ({"key": key, "value": value, "headers": [{"key": k, "value": v} for k, v in headers.items()]} for key in keys)
        self.cairn("produce --json --topic %s" % topic, stdin="\n".join(map(json.dumps, lines)))

    def read(self, topic, count):
        def complete():
            records = [json.loads(line) for line in self.cairn("consume --json --topic " + topic).splitlines()]
            return len(records) >= count and records
        records = wait_until("%s has %d records" % (topic, count), complete, LIMIT_S)
        equal(len(records), count)
        return [{**r, **{h["key"]: h["value"] for h in r["headers"]}} for r in records]

    def await_count(self, field, count):
        wait_until("%s is %d" % (field, count),
                   lambda: sum(self.native.ask("describe_queues", group=self.name).all(field)) == count, LIMIT_S)

    def ask(self, api, **values):
        return self.kafka.ask(api, **{"group_id": self.name, "topic_name": self.name, "member_id": "m", **values})

    def begin(self, topic):
        """Writes a record in a transaction. The next call aborts it."""
        self.native.begin_transaction(self.name, topic)


class Member(wire.Kafka):
    def __init__(self, s, name="m"):
        super().__init__(s.node)
        self.values = {"group_id": s.name, "member_id": name, "topic_id": s.topic_id, "share_session_epoch": 0,
                       "acknowledgement_batches": [], "forgotten_topics_data": [], "share_acquire_mode": 1}

    def send(self, api, **values):
        self.last = self.ask(api, **{**self.values, **values})
        self.values["share_session_epoch"] += self.last.all("error_code")[0] == 0
        return self.last

    def gets(self, wanted, max_records=100, **values):
        """@wanted: offset -> attempt."""
        a = self.send("share_fetch", max_records=max_records, max_wait_ms=50000 if wanted else 0, **values)
        ranges = zip(a.all("first_offset"), a.all("last_offset"), a.all("delivery_count"))
        equal((a.errors(), {o: count for first, last, count in ranges for o in range(first, last + 1)}), ([], wanted))

    def says(self, first, *kinds, errors=()):
        batch = {"first_offset": first, "last_offset": first + len(kinds) - 1, "acknowledge_types": list(kinds)}
        equal(self.send("share_acknowledge", acknowledgement_batches=batch).errors(), list(errors))


def sessions_and_locks(s):
    # In one batch. libcairn does not linger while the partition is idle, so the command might send several.
    equal(s.kafka.ask("produce", 9, name=s.name, acks=-1, timeout_ms=60000, records=wire.batch(count=5)).errors(), [])
    one, two = Member(s), Member(s, "other")
    equal(one.send("share_fetch", share_session_epoch=3).errors(), [122])
    one.gets({0: 1, 1: 1}, 2)
    equal(one.send("share_fetch", share_session_epoch=9).errors(), [123])
    equal(one.send("share_fetch", is_renew_ack=1).errors(), [42])
    two.gets({2: 1, 3: 1, 4: 1}, 1, share_acquire_mode=0)
    one.says(1, ACCEPT, ACCEPT, errors=[121])
    one.says(0, 9, errors=[42])
    one.says(0, RENEW, RELEASE)
    one.gets({1: 2})
    equal(one.last.all("records")[0][57:61], b"\0\0\0\1")  # alone, without its batch
    two.close()
    one.gets({2: 2, 3: 2, 4: 2})
    one.says(0, ACCEPT, REJECT, 0)
    s.set("share.record.lock.duration.ms=100", "share.delivery.count.limit=5")
    one.says(3, RENEW, RENEW)
    for wanted in {3: 3, 4: 3}, {3: 4, 4: 4}, {3: 5}, {4: 5}:
        one.gets(wanted)
    s.await_count("start_offset", 5)
    equal([one.send("share_fetch", member_id=str(i), share_session_epoch=0).errors() for i in range(64)][-2:], [[], [133]])


def order_and_limits(s):
    s.cairn("group retries @ on --order key --first-delay 60m --longest-delay 60m")
    s.set("share.partition.max.unfinished.records=6", "share.partition.max.record.locks=3")
    s.write(["hot", "hot", None, None, "b", "b"])
    m = Member(s)
    m.gets({0: 1, 2: 1, 3: 1})
    m.gets({})
    m.says(0, RELEASE)
    m.gets({4: 1})
    m.says(2, ACCEPT, ACCEPT, REJECT)
    m.gets({5: 1})
    m.says(5, ACCEPT)
    s.await_count("dead", 1)
    s.write(["hot"] * 4 + ["c"])
    m.gets({})
    s.node.kill()
    s.cluster.begin()
    s.native, s.kafka = wire.Native(s.node), wire.Kafka(s.node)
    wait_until("a member joins", lambda: not s.ask("share_group_heartbeat", subscribed_topic_names=s.name).errors(), LIMIT_S)
    wait_until("the key is named", lambda: 'key "hot" has 6' in s.cairn("group describe @", None), LIMIT_S)
    metrics = repr(Http(s.node).ask("", method="GET", target="/metrics"))
    check('key="@0"} 6' in metrics and 'key="hot"' not in metrics, "the key's metric does not name it by its offset")
    s.cairn("group lag @", says="7 records behind")
    s.cairn("group delete-offsets @ --all-topics -y", 1, "Stop the members")
    m = Member(s)
    m.gets({})
    equal(s.ask("delete_records", name=s.name, offset=10, timeout_ms=60000).errors(), [])
    m.gets({10: 1})
    s.await_count("lost", 6)


def compaction(s):
    s.set("share.order=key")
    s.write("kkk")
    m = Member(s)
    m.gets({0: 1})
    def compacted():
        s.cairn("topic alter @ -c cleanup.policy=compact -c segment.ms=1 -c max.compaction.lag.ms=1 --yes")
        return s.cairn("consume --topic @") == "v\n"
    wait_until("the topic is compacted", compacted, LIMIT_S, 0.1)
    m.says(0, ACCEPT)
    m.gets({2: 1})
    s.await_count("lost", 1)


def offsets_and_types(s):
    s.cairn("produce --json --topic @", stdin='{"value": "old", "timestamp_ms": 1000}\n{"value": "new"}')
    s.cairn("config set group.@.share.auto.offset.reset=by_duration:P1H", 1)
    s.cairn("config set group.@.errors.deadletterqueue.topic.name=letters", 1, "dlq.")
    s.set("share.auto.offset.reset=by_duration:PT1H")
    equal(s.ask("share_group_heartbeat", subscribed_topic_names=s.name).all("partitions"), [0])
    equal(s.ask("share_group_describe", group_ids=s.name).all("assignor_name", "member_id"), [b"simple", b"m"])
    check(s.name.encode() in s.ask("list_groups", types_filter="share").all("group_id"), "it is not listed")
    m = Member(s)
    m.gets({1: 1})
    equal(s.ask("alter_share_group_offsets").errors(), [68])
    equal(s.ask("share_group_heartbeat", member_epoch=-1).errors(), [])
    equal(s.ask("offset_commit", name=s.name, topic_id=s.topic_id, member_id="").errors(), [69])
    equal(s.ask("alter_share_group_offsets", start_offset=0).errors(), [])
    m.says(1, ACCEPT, errors=[121])
    equal(s.ask("describe_share_group_offsets", topics=None).all("start_offset", "lag"), [0, 2])
    equal(s.ask("alter_share_group_offsets", start_offset=-2).errors(), [42])
    equal(s.ask("alter_share_group_offsets", start_offset=-1).errors(), [])
    equal(s.ask("describe_share_group_offsets").all("start_offset"), [-1])
    equal(s.ask("alter_share_group_offsets", start_offset=0).errors(), [])
    s.cairn("group delete @")
    equal(s.ask("describe_share_group_offsets").all("start_offset"), [-1])
    s.set("share.auto.offset.reset=latest")
    m.gets({})


def dead_letters(s):
    s.cairn("group retries @ on")
    s.cairn("topic delete dlq.@")
    s.write("ab", trace="t")
    s.write("c", value="x" * 900000)  # it travels in pieces
    m = Member(s)
    for offset in range(3):
        m.gets({offset: 1}, 1)
    m.says(0, REJECT, REJECT, REJECT)
    check(b"must exist" in wait_until("it says why", lambda: s.native.ask("describe_queues", group=s.name).all("problem"))[0], "why")
    s.cairn("group retries @ on")
    letter = s.read("dlq.@", 3)[1]
    equal([letter[k] for k in ("key", "value", "trace", "group", "original_topic", "attempts", "__dlq.errors.offset")],
          ["b", "v", "t", s.name, s.name, "1", "1"])
    for line, says in [("list @ --until 1h", "0 dead"), ("list @ --reason other", "0 dead"), ("show @ --key a", "trace: t"),
                       ("redrive @ --time -1h --dry-run", "3 dead"), ("discard @ --letter 0/1 --yes", "1 dead"),
                       ("redrive @ --reason rejected", "2 dead"), ("redrive @", "0 dead"), ("list @", "0 dead")]:
        s.cairn("dead " + line, says=says)
    equal([(r["key"], len(r["value"]), r["attempts"]) for r in s.read("@.retry", 2)], [("a", 1, "0"), ("c", 900000, "0")])


def redrive_waits(s):
    """When the command has ended, the topic of the letters may go."""
    s.cairn("group retries @ on")
    s.write(map(str, range(5000)), "@.failed", failed_at="t/0/0", failure_final="1", value="v" * 500)
    s.await_count("dead", 5000)
    s.cairn("group describe @", 1, "LEAVING")
    s.cairn("dead redrive @", says="5000 dead")
    s.cairn("topic delete dlq.@")
    equal(len(s.cairn("consume --topic @.retry").splitlines()), 5000)


def last_attempt_alone(s):
    """Also without the records of other partitions, which would die with it."""
    s.cairn("topic alter @ --partitions 4")
    s.set("share.delivery.count.limit=2")
    for partition in range(4):
        s.cairn("produce --topic @ --partition %d" % partition)
    partitions = [{"partition_index": p} for p in range(4)]
    m, seen = Member(s), []
    def take(attempt):
        counts = m.send("share_fetch", max_records=100, max_wait_ms=100, partitions=partitions).all("delivery_count")
        seen.append(counts)
        return sum(each.count(attempt) for each in seen) == 4
    wait_until("all are out", lambda: take(1), LIMIT_S)
    m.close()
    s.await_count("locked", 0)
    m, seen = Member(s), []
    wait_until("all are out again", lambda: take(2), LIMIT_S)
    equal([counts for counts in seen if counts], [[2]] * 4)


def only_committed(s):
    s.set("share.isolation.level=read_uncommitted")
    s.cairn("group retries @ on --first-delay 1ms")
    s.begin(s.name)
    s.write("a")
    m = Member(s)
    m.gets({0: 1, 1: 1})
    m.says(0, REJECT, REJECT)
    s.set("share.isolation.level=read_committed")
    s.begin(s.name)
    s.write("b")
    m.gets({})
    s.begin(s.name + ".failed")
    m.gets({4: 1})
    s.write("c", "@.failed", failed_at="t/0/0")
    s.begin(s.name)
    s.await_count("leaving", 0)
    equal([r["key"] for r in s.read("dlq.@", 1) + s.read("@.retry", 1)], ["a", "c"])


def level_changes(s):
    """Records that were released under read_uncommitted wait for their transaction, and are dropped if it aborts."""
    s.write("a")
    s.begin(s.name)
    s.write("b")
    m = Member(s)
    m.gets({0: 1, 1: 1, 2: 1})
    s.set("share.isolation.level=read_committed")
    m.says(0, RELEASE, RELEASE, RELEASE)
    m.gets({0: 2})
    m.gets({})
    equal(max(s.ask("describe_producers", name=s.name, partition_indexes=0).all("coordinator_epoch")), -1)
    s.begin(s.name)
    m.gets({2: 2})
    m.gets({})
    s.await_count("unfinished", 2)
    s.await_count("lost", 0)
    check(max(s.ask("describe_producers", name=s.name, partition_indexes=0).all("coordinator_epoch")) >= 0, "no epoch")


def rewind(s):
    s.set("share.session.timeout.ms=1800000")
    s.write("abc")
    wait_until("a member joins", lambda: not s.ask("share_group_heartbeat", subscribed_topic_names=s.name).errors(), LIMIT_S)
    m = Member(s)
    m.gets({0: 1, 1: 1, 2: 1})
    m.says(0, ACCEPT, ACCEPT, ACCEPT)
    m.close()
    s.cairn("group reset-offsets @ --topic @ --to-earliest --no-dry-run --yes", 1, "the group has members")
    equal(s.ask("share_group_heartbeat", member_epoch=-1).errors(), [])
    for options in "", "--no-dry-run --yes":
        plan = json.loads(s.cairn("group reset-offsets @ --all-topics --shift-by -2 --json " + options))
        equal(plan["offsets"], [{"topic": s.name, "partition": 0, "committed": 3, "new": 1}])
    Member(s).gets({1: 1, 2: 1})
    s.cairn("group reset-offsets @.new --topic @ --to-earliest", says="creates a consumer group")


def full_partition(s):
    s.cairn("topic create @.open --partitions 1")
    for i in range(256):
        equal(s.ask("alter_share_group_offsets", group_id=f"{s.name}{i}", start_offset=0).errors(), [])
    wait_until("a member joins", lambda: not s.ask("share_group_heartbeat", subscribed_topic_names=s.name).errors(), LIMIT_S)
    s.cairn("group describe @", says="without a known start offset: full_partition:0.")
    equal(s.ask("share_group_heartbeat", member_epoch=-1).errors(), [])
    for result in "full_partition:0 is not set to 0: the partition has 256", "full_partition.open:0 is set to 0":
        s.cairn("group reset-offsets @ -t @ -t @.open --to-earliest --no-dry-run --yes", 1, result)
    s.cairn("cluster check", 1, "full_partition/0 has 256 share groups")


def group_configs(s):
    def alter(name, value, operation=0):
        return s.ask("incremental_alter_configs", resource_type=32, resource_name=s.name, config_operation=operation,
                     name=name, value=value).errors()

    def described(name):
        return s.ask("describe_configs", resource_type=32, resource_name=s.name, configuration_keys=name).all("value")
    dead, tags = "errors.deadletterqueue.topic.name", "streams.rack.aware.assignment.tags"
    equal(alter(dead, "dlq.x") + alter(dead, "") + alter(tags, "a") + alter(tags, "B", 2), [])
    equal(described(dead) + described(tags), [b"", b"a,B"])
    equal([alter("share.isolation.level", ""), alter("streams.assignor.name", "other")], [[40], [40]])
    equal(alter(tags, "a,,b") + alter(tags, "a, ") + alter(tags, ",a"), [40] * 3)
    warmups = "streams.num.warmup.replicas"
    equal(described("streams.assignor.name") + described(warmups), [b"sticky"])
    equal(alter(warmups, "2") + described(warmups), [b"2"])
    s.cairn("config set group.@.share.assignment.interval.ms=5", says="Has no effect")
    s.cairn("config set group.share.isolation.level=read_committed", 1, "group.NAME.share.isolation.level")
    s.write("a")
    m = Member(s)
    m.gets({0: 1})
    s.cairn("config set group.share.delivery.count.limit=1 group.share.record.lock.duration.ms=1000")
    equal(described("share.delivery.count.limit") + described("share.record.lock.duration.ms"), [b"1", b"3600000"])
    equal(s.ask("describe_configs", resource_type=32, resource_name=s.name,
                configuration_keys="share.delivery.count.limit").all("config_source"), [4])
    s.cairn("config set log.retention.hours=1", 1, "use log.retention.ms")
    equal(json.loads(s.cairn("config get group.@.share.delivery.count.limit --json"))[0]["effective"], "1")
    m.says(0, RELEASE)
    s.await_count("start_offset", 1)
    s.set("retries.enable=true")
    equal((described("share.delivery.count.limit"), alter(dead, "")), ([b"24"], [40]))
    s.cairn("config set group.share.delivery.count.limit= group.share.record.lock.duration.ms=")


def too_many_failures(s):
    s.cairn("group retries @ on --first-delay 60m --longest-delay 60m")
    s.set("share.partition.max.unfinished.records=2")
    s.write("aab", "@.failed", failed_at="t/0/0")
    s.await_count("delayed", 2)
    s.await_count("lag", 2)
    equal(s.kafka.ask("produce", 9, name=s.name + ".failed", acks=-1, records=wire.batch()).errors(), [19])


def repeated_reports(s):
    s.cairn("group retries @ on --first-delay 60m --longest-delay 60m")
    earlier = {"group": s.name, "original_topic": "t", "attempts": "1"}
    for report in {}, {"failure_reason": "a repeat"}, {"value": "w"}, earlier, earlier, {**earlier, "attempts": "2"}:
        s.write("k", "@.failed", failed_at="t/0/0", **report)
    for value, count in ("v", 1), ("v", 1), ("w", 2):  # a repeat also after the first report has left
        s.write("k", "@.failed", value, failed_at="t/0/1", failure_final="1")
        s.await_count("dead", count)
    equal([r["value"] for r in s.read("dlq.@", 2)], ["v", "w"])
    s.cairn("group reset-offsets @ -t @ --to-earliest --no-dry-run")
    s.write("k", "@.failed", failed_at="t/0/1", failure_final="1")
    s.await_count("dead", 3)
    s.await_count("delayed", 4)


def forwarded_headers(s):
    """They count only for a record that has come through GROUP.retry, or is the original that they name."""
    s.cairn("group retries @ on")
    earlier = {"group": s.name, "original_topic": "t", "original_offset": "7", "attempts": "2"}
    for place in "t/0/7", s.name + ".retry/0/3", "t/0/8", "next/0/7":
        s.write("k", "@.failed", failed_at=place, failure_final="1", **earlier)
    s.write("k", **earlier)
    s.read("dlq.@", 4)
    m = Member(s)
    m.gets({0: 1})
    m.says(0, REJECT)
    equal([(r["original_topic"], r["original_offset"], r["attempts"]) for r in s.read("dlq.@", 5)],
          [("t", "7", "3"), ("t", "7", "3"), ("t", "8", "1"), ("next", "7", "1"), (s.name, "0", "1")])


def redrive_each_origin_once(s):
    """Also across pages, and if only one of a record's letters is named."""
    s.cairn("group retries @ on")
    s.write("a")
    for attempts in "12":
        s.write(map(str, range(1500)), "@.failed", failed_at=s.name + "/0/0", failure_final="1", group=s.name,
                original_topic=s.name, attempts=attempts)
    s.await_count("dead", 3000)
    for options, counts in ("--dry-run", [1500, 1500]), ("--letter 0/1507", [1, 1]), ("--key 8 --schema", [1, 1]), ("", [1498, 1498]):
        done = json.loads(s.cairn("dead redrive @ --json " + options))
        equal([len(done["letters"]), done["duplicates"]], counts)
    equal(sorted(int(r["key"]) for r in s.read("@.retry", 1500)), list(range(1500)))
    s.cairn("dead list @", says="0 dead")


def fail_finally(s, attempts, letters, **headers):
    """The record at offset 0 gets another letter. Other attempts keep its report from being taken for a repeat."""
    s.write("k", "@.failed", failed_at=s.name + "/0/0", failure_final="1", group=s.name, original_topic=s.name,
            attempts=str(attempts), **headers)
    s.await_count("dead", letters)


def redrives(s, letters, duplicates, options="", **checks):
    for dry_run in " --dry-run", "":
        done = json.loads(s.cairn("dead redrive @ --json " + options + dry_run, **checks))
        equal([[letter["letter"] for letter in done["letters"]], done["duplicates"]], [letters, duplicates])


def recreated_topic(s):
    """Its records are different ones, even with the same offset, key and value."""
    later = {"first_failure_ms": str(2**41)}  # too late for a report about the deleted topic
    s.cairn("group retries @ on --first-delay 60m --longest-delay 60m")
    s.write("k")
    s.write("w", "@.failed", failed_at=s.name + "/0/1")
    s.cairn("topic delete @ --yes")
    s.cairn("topic create @ --partitions 1")
    s.write("k")
    s.write("w", "@.failed", failed_at=s.name + "/0/1")
    s.await_count("delayed", 2)
    for n, headers in enumerate([{}, later, later], 1):
        fail_finally(s, n, n, **headers)
    redrives(s, ["0/0", "0/1"], 1, says="Cairn cannot tell whether they are of one record")
    fail_finally(s, 4, 4, **later)
    s.cairn("topic undelete @ --replace", says="can process records twice")
    fail_finally(s, 5, 5, **later)
    redrives(s, ["0/3", "0/4"], 0)
    s.read("@.retry", 4)


def letters_in_two_topics(s):
    s.cairn("group retries @ on")
    s.write("k")
    s.cairn("group reset-offsets @ -t @ --to-latest --no-dry-run")
    fail_finally(s, 1, 1)
    s.cairn("topic create dlq.new --partitions 1 -c errors.deadletterqueue.group.enable=true")
    s.set("errors.deadletterqueue.topic.name=dlq.new")
    s.cairn("group reset-offsets @ -t @ --to-earliest", says="1 dead letter stays open")
    for n in 2, 3, 4:
        fail_finally(s, n, n)
    s.cairn("dead discard @ --letter 0/1 --yes", says="other letters with the same origin, key and value were open")
    redrives(s, [f"dlq.{s.name}/0/0"], 2)
    s.read("@.retry", 1)
    fail_finally(s, 5, 5)
    s.cairn("group retries @ off")
    s.cairn("group reset-offsets @ -t @ --to-earliest", says="1 dead letter stays open")


def letters_in_two_partitions(s):
    s.cairn("topic alter @ --partitions 2")
    s.cairn("group retries @ on --partitions 1")
    for n in 1, 2:
        s.write("k", "@.failed", failed_at=s.name + "/1/0", failure_final="1", attempts=str(n))
        s.await_count("dead", n)
        s.cairn(f"topic alter dlq.@ --partitions {n + 1} --give-up-order")
        s.cairn(f"dead list @ --letter {n - 1}/0", says="1 dead letter open")  # this also updates the shards' rules
    redrives(s, ["0/0"], 1)
    s.read("@.retry", 1)


def redrive_beside_a_retry(s):
    """The retry serves the letter, in both kinds of group."""
    s.cairn("group retries @ on --first-delay 60m --longest-delay 60m")
    s.write("jk")
    m = Member(s)
    m.gets({0: 1, 1: 1})
    m.says(0, REJECT, RELEASE)
    s.write("j", "@.failed", failed_at=s.name + "/0/0")
    s.write("kx", "@.failed", failed_at=s.name + "/0/1", failure_final="1")
    s.await_count("dead", 3)
    s.await_count("delayed", 2)
    done = json.loads(s.cairn("dead redrive @ --json", says="If it was rewound, a record whose retry is already in"))
    equal([[letter["key"] for letter in done["letters"]], done["duplicates"]], [["x"], 2])


def reset_preview(s):
    s.cairn("group retries @ on --first-delay 60m --longest-delay 60m")
    s.write("abcd")
    s.write("x", "@.retry")
    s.cairn("group reset-offsets @ -t @ -t @.retry --to-latest --no-dry-run", says="1 record that waits for a retry will be skipped")
    for offset in range(4):
        s.write("k", "@.failed", failed_at=f"{s.name}/0/{offset}", **{"failure_final": "1"} if offset == 3 else {})
    s.await_count("dead", 1)
    for offset, counts in (0, [3, 1]), (2, [1, 1]), (4, [0, 0]):
        plan = json.loads(s.cairn(f"group reset-offsets @ --all-topics --to-offset {offset} --json"))
        equal([row["topic"] for row in plan["offsets"]], [s.name])
        equal([plan["retries"][key] for key in ("waiting_retries", "dead_letters", "complete")], [*counts, True])
    s.cairn("group delete-offsets @ --all-topics", says="3 retries are waiting")
    answer = repr(Http(s.node).ask("", method="DELETE", target="/api/v1/groups/" + s.name))
    check("1 processed retry in reset_preview.retry will be delivered again" in answer, answer)
    wait_until("the node logs it", lambda: "retries_will_repeat" in s.node.log(), LIMIT_S)


def reset_all_topics(s, share=False):
    """Records 0 and 1 are from before a deployment, and 2 and 3 from after it."""
    def retry(*originals):
        for offset in originals:
            s.write("k", "@.retry", group=s.name, original_topic=s.name, original_offset=str(offset))

    def resets(options, offsets, repeated=0, **checks):
        plan = json.loads(s.cairn("group reset-offsets @ --all-topics --json " + options, **checks))
        equal([row["new"] for row in sorted(plan["offsets"], key=lambda row: row["topic"])], offsets)
        equal([plan["retries"][key] for key in ("repeated_retries", "retry_offsets_complete")], [repeated, True])

    s.cairn("group retries @ on --first-delay 60m --longest-delay 60m")
    if share:
        equal(s.ask("alter_share_group_offsets", start_offset=0).errors(), [])
    s.write("ab")
    retry(0)
    second = int(time.time()) + 1
    wait_until("the next second has begun", lambda: time.time() > second, LIMIT_S)
    deployed = time.strftime("--time %Y-%m-%dT%H:%M:%SZ", time.gmtime(second))
    s.write("cd")
    retry(2, 1, 3)
    s.cairn("group reset-offsets @ -t @ --to-latest --no-dry-run")
    resets(deployed, [2])  # The waiting retries stay.
    resets("--to-latest --no-dry-run", [4, 4], says="4 records that wait for a retry will be skipped")
    resets("--to-earliest", [0])
    resets("--to-offset 2", [2], says="leaves out")
    resets("--shift-by -1", [3], says="leaves out")
    resets(deployed + " --no-dry-run", [2, 2], 2, says="2 processed retries")
    wait_until("the node logs it", lambda: f"retries_will_repeat group={s.name} " in s.node.log(), LIMIT_S)
    resets(deployed, [2])
    resets("--shift-by 1", [3], says="leaves out")
    s.write("k", "@.failed", failed_at=s.name + "/0/0")
    s.await_count("delayed", 1)
    resets("--time 2100-01-01T00:00:00Z", [4, 4], says="not due yet")
    s.cairn("topic delete-records @ --all --yes")
    resets("--to-earliest", [4, 0], 2)


def replay_of_a_quiet_time(s):
    """Only a move forward that the user has asked for skips retries."""
    def retries_skipped(options):
        plan = json.loads(s.cairn("group reset-offsets @ --all-topics --json " + options))
        return s.name + ".retry" in [row["topic"] for row in plan["offsets"] if row["new"] > 0]

    s.cairn("group retries @ on --first-delay 60m --longest-delay 60m")
    s.write("abc")
    s.write("k", "@.retry", group=s.name, original_topic=s.name, original_offset="0")
    written = time.time()
    wait_until("the records are 2 s old", lambda: time.time() > written + 2, LIMIT_S)
    date = f"--to-datetime {int(written * 1000) + 1000}"
    for offset, date_skips in (3, False), (2, False), (0, True):
        s.cairn(f"group reset-offsets @ -t @ --to-offset {offset} --no-dry-run")
        equal([retries_skipped(to) for to in ("--by-duration 1s", "--time -1s", date, "--to-latest")],
              [False, False, date_skips, True])


def reset_covers_all_partitions(s):
    def planned(options, **checks):
        plan = json.loads(s.cairn("group reset-offsets @ --all-topics --json " + options, **checks))
        return {row["partition"]: row["new"] for row in plan["offsets"]}

    s.cairn("group reset-offsets @ -t @ --to-latest --no-dry-run")
    s.cairn("topic alter @ --partitions 2")
    s.cairn("produce @ --partition 1", stdin="a\nb")
    equal(planned("--shift-by -1", says="leaves out 1 partition without an offset"), {0: 0})
    equal(planned("--to-latest --no-dry-run", says="includes 1 partition without an offset"), {0: 0, 1: 2})


def reset_with_few_rights(s):
    def offsets():
        return {row["topic"]: row["committed"] for row in json.loads(s.cairn("group lag @ --json"))["offsets"]}

    user = {"user": "operator", "password": PASSWORD}
    s.cairn("group retries @ on")
    s.cairn("topic create @.other --partitions 1")
    for topic in "@", "@.retry", "@.other":
        s.write("a", topic)
    s.cairn("group reset-offsets @ -t @ -t @.retry -t @.other --to-earliest --no-dry-run")
    s.cairn("user create operator")
    s.cairn("user create root --admin")
    s.cairn("acl allow operator --describe '@*'")
    s.cairn("acl allow operator --read @")
    s.cairn("acl allow operator --read group:@")
    s.cairn("config set authentication=optional authorization=enforce --force")
    before = offsets()
    reset = "group reset-offsets @ --all-topics --to-latest --no-dry-run"
    s.cairn(reset, 1, f'may not read topic "{s.name}.other", so no offset was changed', user)
    equal(offsets(), before)
    s.cairn("acl allow operator --read @.other")
    s.cairn(reset, 0, f"leaves out {s.name}.retry, because you may not read it", user)
    equal(offsets(), before | {s.name: 1, s.name + ".other": 1})
    s.cairn("config set authentication=off authorization=off")


def share_reset_all_topics(s):
    reset_all_topics(s, share=True)


def existing_topics(s):
    declared = "groups: [{name: %s, configs: {retries.enable: true}}]\n" % s.name
    allow = "errors.deadletterqueue.group.enable"
    for topic in s.name + ".retry", s.name + ".failed":
        s.cairn(f"topic create {topic} --partitions 3")
        s.write("abc", topic, failed_at="2026-01-31")
        found = f'"{topic}" exists already, and has up to 3 records'
        s.cairn("group retries @ on", 1, found)
        s.cairn("apply - --name @", 1, found, stdin=declared)
        s.cairn("apply - --name @ --dry-run", says=found,
                stdin=declared + "topics: [{name: %s, partitions: 3, configs: {%s: true}}]" % (topic, allow))
        s.cairn("group reset-offsets @ -t @.retry --to-latest --no-dry-run")  # So that topic is the group's own.
    s.set("retries.enable=true")
    s.cairn("group retries @ on", 1, "--deliver-existing")
    s.cairn(f"topic alter @.failed -c {allow}=true --dry-run", says="including the existing ones")
    s.read("@.retry", 3)
    s.cairn("group retries @ on --first-delay 1ms --deliver-existing", says=found)
    s.read("@.retry", 6)
    s.cairn("group retries @ off")
    s.write("d", "@.failed")
    s.cairn("group retries @ on --first-delay 1ms")
    s.read("@.retry", 7)


def reads_own_failures(s):
    def warned(group):
        s.cairn("group lag " + group, None)
        findings = json.loads(s.cairn("cluster check --json", None))["findings"]
        return any(f["code"] == "group_reads_own_failures" and f'"{group}"' in f["text"] for f in findings)

    for group, topic, share in ("own1", "own1.failed", 0), ("own2", "dlq.own2", 1):
        s.cairn(f"group retries {group} on --from earliest")
        for topics in [s.name, topic], [s.name, group + ".retry"]:
            values = {"group": group, "member": "m", "topics": topics, "rebalance_timeout_ms": 600000, "share": share}
            wait_until("a member joins", lambda: not s.native.ask("consumer_heartbeat", **values).errors(), LIMIT_S)
            wait_until(f"the check judges {topics}", lambda: warned(group) == (topic in topics), LIMIT_S)


def share_reset_preview(s):
    s.cairn("group retries @ on --first-delay 60m --longest-delay 60m")
    s.write("abc")
    equal(s.ask("alter_share_group_offsets", start_offset=0).errors(), [])
    m = Member(s)
    m.gets({0: 1, 1: 1, 2: 1})
    m.says(0, RELEASE, RELEASE, RELEASE)
    counts = json.loads(s.cairn("group reset-offsets @ --topic @ --to-offset 1 --json"))["retries"]
    equal([counts["skipped_retries"], counts["restarted_retries"]], [1, 2])
    s.cairn("group delete @", says="3 records that wait for a retry will be delivered as new")


def guarantees_stay(s):
    def alter_configs(kind, name, key, value):
        equal(s.ask("alter_configs", resource_type=kind, resource_name=name, name=key, value=value).errors(), [])

    s.cairn("group retries @ on --order key --first-delay 7s")
    s.cairn("topic create @.once --partitions 1 --once-by header:id --window 1d -c backup.enable=false -c segment.ms=999999")
    for topic in s.name + ".once", s.name + ".retry":
        before = s.cairn("topic describe " + topic)
        alter_configs(2, topic, "retention.ms", "5184000000")
        after = s.cairn("topic describe " + topic)
        keys = "once.by", "once.window.ms", "backup.enable", "errors.deadletterqueue.group.enable"
        equal([key in after for key in keys] + ["segment.ms" in after], [key in before for key in keys] + [False])
    before = s.cairn("config get group.@.")
    s.set("share.renew.acknowledge.enable=false")
    s.ask("alter_configs", resource_type=32, resource_name=s.name, configs=[
        {"name": "share.auto.offset.reset", "value": "earliest"}, {"name": "share.record.lock.duration.ms", "value": "3600000"}])
    equal(s.cairn("config get group.@."), before)
    for topic in s.name + ".once", s.name + ".failed":
        s.cairn("topic delete " + topic)
        s.kafka.ask("metadata", 9, name=topic, allow_auto_topic_creation=1)
        s.cairn("topic undelete " + topic)  # it fails if the name is taken

    s.write("a")
    Member(s).gets({0: 1})
    s.cairn("topic alter @ --partitions 2 --dry-run", 1, 'group "guarantees_stay" reads the topic in order')
    policy_violation = 44
    equal(s.ask("create_partitions", name=s.name, count=2, assignments=None, timeout_ms=60000).errors(), [policy_violation])
    s.cairn("topic alter @ --partitions 3 --give-up-order", says="new records can overtake")
    wait_until("the node logs a warning", lambda: "key_order_at_risk" in s.node.log(), LIMIT_S)
    s.cairn("consume @ --group behind --from earliest")
    s.write("b")
    s.cairn("topic alter @ --partitions 6 --keep-order --group behind --dry-run", says="kept: the hold waits for it")


def harmful_configs(s):
    s.cairn("topic create @.retry --partitions 1 -c cleanup.policy=compact")
    s.cairn("group retries @ on", 1, "needs cleanup.policy=delete")
    s.cairn("topic alter @.retry -c cleanup.policy=delete --yes")
    s.cairn("group retries @ on")
    for command in "alter @.failed", "alter @.retry", "alter dlq.@", "create dlq.new -c errors.deadletterqueue.group.enable=true":
        s.cairn("topic %s -c cleanup.policy=compact,delete" % command, 1, "needs cleanup.policy=delete")
        s.cairn("topic %s -c once.by=key" % command, 1, "needs once.by=none")
    s.cairn("topic alter dlq.@ -c cleanup.policy=compact -c errors.deadletterqueue.group.enable=false --yes")


def work(s):
    for value in "ab":
        s.write("k", value=value)
    for group in "shared", "plain":
        s.cairn("group retries %s on --from earliest --order key --attempts 3 --first-delay 1ms" % group)
    subprocess.run([os.path.join(s.env.examples, "failures"), s.cluster.bootstrap()], check=True, timeout=3 * LIMIT_S)
    equal([(r["value"], r["attempts"], r["original_topic"], r["failure_reason"]) for r in s.read("dlq.shared", 1) + s.read("dlq.plain", 2)],
          [("a", "3", "work", "still away"), ("b", "1", "work", "no luck"), ("a", "3", "work", "no luck")])


def queues(env):
    with Locked(env.build_dir) as cluster:
        cluster.shards, cluster.config["retention.check.interval.ms"] = 2, 1000
        cluster.begin()
        for case in (sessions_and_locks, offsets_and_types, compaction, dead_letters, only_committed, too_many_failures, work,
                     redrive_waits, last_attempt_alone, repeated_reports, harmful_configs, level_changes, rewind,
                     forwarded_headers, redrive_each_origin_once, reset_preview, share_reset_preview, guarantees_stay,
                     recreated_topic, letters_in_two_topics, letters_in_two_partitions, redrive_beside_a_retry,
                     reset_all_topics, share_reset_all_topics, existing_topics, reads_own_failures,
                     replay_of_a_quiet_time, reset_covers_all_partitions, reset_with_few_rights,
                     group_configs, order_and_limits, full_partition):
            case(Scene(env, cluster, case.__name__))
            say("ok " + case.__name__)
        equal(cluster.nodes[1].term(), 0)


TESTS = {"queues": queues}
