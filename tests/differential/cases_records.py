"""Writing and reading records."""

import socket
import struct
import time

from codec import APPEND_TIME, CONTROL, GZIP, TIME, TRANSACTIONAL, batch, batch_of_size
from servers import ADMIN
from session import TOPIC, UNKNOWN_ID, only, scenario


def produce(topic, records, partition=0, topic_id=UNKNOWN_ID, **others):
    data = {"name": topic, "topic_id": topic_id, "partition_data": [{"index": partition, "records": records}]}
    return {"acks": -1, "timeout_ms": 60000, "topic_data": [data], **others}


def fetch(topic, topic_id=UNKNOWN_ID, part=None, **others):
    partition = {"partition_max_bytes": 1 << 20, **(part or {})}
    return {"topics": [{"topic": topic, "topic_id": topic_id, "partitions": [partition]}], **others}


def offsets(topic, *timestamps, part=None, **others):
    partitions = [{"timestamp": timestamp, **(part or {})} for timestamp in timestamps]
    return {"replica_id": -1, "topics": [{"name": topic, "partitions": partitions}], **others}


def errors_only(answer):
    """For cases whose offsets would depend on whether earlier ones were accepted."""
    return {key: answer["responses"][0]["partition_responses"][0][key] for key in ("error_code", "record_errors")}


@scenario
def producing(s):
    topic_id = s.create_topic("written")
    s.ask_each_version("one record", "Produce", **produce("written", batch(), topic_id=topic_id))
    s.ask("by name", "Produce", 12, rights=True, **produce("written", batch()))
    s.ask("by id", "Produce", 13, rights=True, **produce("", batch(), topic_id=topic_id))
    s.ask("unknown name", "Produce", 12, rights=True, **produce("absent", batch()))
    s.ask("unknown id", "Produce", 13, rights=True, **produce("", batch()))
    s.ask("invalid name", "Produce", 12, **produce("a b", batch()))
    for partition in 1, -1:
        s.ask(f"partition {partition}", "Produce", 12, **produce("written", batch(), partition))
    for acks in 1, 2, -2:
        s.ask(f"acks {acks}", "Produce", 12, **produce("written", batch(), acks=acks))
    s.ask("no topics", "Produce", acks=-1)
    s.ask("acks 0 to an unknown topic", "Produce", 12, **produce("absent", batch(), acks=0))


@scenario
def batches(s):
    s.create_topic("odd")
    good = batch()
    cases = {
        "empty": b"",
        "cut in its header": good[:30],
        "cut in its records": good[:-1],
        "wrong checksum": good[:-1] + b"\1",
        "magic 1": batch(magic=1),
        "magic 3": batch(magic=3),
        "two batches": good + good,
        "base offset 5": batch(base_offset=5),
        "count too high": batch(count=2),
        "count 0": batch(count=0),
        "control batch": batch(attributes=CONTROL),
        "append time": batch(attributes=APPEND_TIME),
        "unknown codec": batch(attributes=7),
        "snappy that is not compressed": batch(attributes=2),
        "gzip": batch(b"a", b"b", attributes=GZIP),
        "null key and value": batch(None, key=None),
        "no timestamp": batch(time=-1),
        "two hours ahead": batch(time=int(time.time() + 7200) * 1000),
        "transactional without an id": batch(attributes=TRANSACTIONAL, producer=(7, 0, 0)),
        "producer without a sequence": batch(producer=(7, 0, -1)),
    }
    for title, records in cases.items():
        s.ask(title, "Produce", 11, view=errors_only, **produce("odd", records))
    s.ask("zstd in version 6", "Produce", 6, **produce("odd", batch(attributes=4)))


@scenario
def large_batches(s):
    s.create_topic("images", configs={"max.message.bytes": "20971520"})
    resource = {"resource_type": TOPIC, "resource_name": "images", "configuration_keys": ["max.message.bytes"]}
    s.ask("as it was set", "DescribeConfigs", resources=[resource])
    for size in 16 << 20, (16 << 20) + 1:
        s.ask(f"{size} bytes", "Produce", 11, view=errors_only, **produce("images", batch_of_size(size)))


@scenario
def half_closed(s):
    s.create_topic("half")
    s.must("Produce", 11, **produce("half", batch()))
    connection = s.connect(ADMIN)
    connection.socket.sendall(connection.frame("Produce", 11, produce("half", batch())) * 20)
    connection.socket.shutdown(socket.SHUT_WR)
    responses = 0
    while size := connection.input.read(4):
        responses += bool(connection.input.read(struct.unpack(">i", size)[0]))
    connection.close()
    s.note("Produce responses", responses)
    s.ask("stored", "ListOffsets", **offsets("half", -1))


@scenario
def before_1970(s):
    moon = -14_182_940_000
    topic_id = s.create_topic("history")
    for title, first in ("only old records", moon), ("across 1970", -2), ("an old record last", moon - 9):
        for codec in 0, GZIP:
            records = batch(b"a", b"b", b"c", b"d", time=first, attributes=codec)
            s.ask(f"{title}, codec {codec}", "Produce", 11, **produce("history", records))
        for timestamp in moon, -3, 0, 1, 2:
            s.ask(f"{title}, time {timestamp}", "ListOffsets", **offsets("history", timestamp))
    s.ask("all", "Fetch", **fetch("history", topic_id))
    rules = {"message.timestamp.before.max.ms": "86400000", "message.timestamp.type": "LogAppendTime"}
    for key, value in rules.items():
        s.create_topic(key, configs={key: value})
        s.ask(key, "Produce", 11, view=errors_only, **produce(key, batch(time=moon)))


@scenario
def topic_rules(s):
    s.create_topic("compacted", configs={"cleanup.policy": "compact"})
    s.ask("no key", "Produce", 12, **produce("compacted", batch(b"a", b"b", key=None)))
    s.ask("tombstone", "Produce", 12, **produce("compacted", batch(None)))
    s.create_topic("stamped", configs={"message.timestamp.type": "LogAppendTime"})
    s.ask("append time", "Produce", 12, **produce("stamped", batch()))
    s.ask("append time", "Fetch", 12, **fetch("stamped"))
    s.create_topic("recent", configs={"message.timestamp.before.max.ms": "1000"})
    s.ask("too old", "Produce", 12, **produce("recent", batch(b"a", b"b")))
    s.create_topic("zipped", configs={"compression.type": "gzip", "compression.gzip.level": "9"})
    s.ask("recompressed", "Produce", 12, **produce("zipped", batch(bytes(1000))))
    s.ask("recompressed", "Fetch", 12, **fetch("zipped"))
    s.create_topic("zstd", configs={"compression.type": "zstd"})
    s.ask("to a zstd topic", "Produce", 12, **produce("zstd", batch(bytes(1000))))
    s.ask("zstd in version 9", "Fetch", 9, **fetch("zstd"))


@scenario
def sizes(s):
    s.create_topic("large")
    s.create_topic("small", configs={"max.message.bytes": "2000", "max.decompressed.message.bytes": "5000"})
    for topic, limit in ("large", 1048588), ("small", 2000):
        for size in limit, limit + 1:
            s.ask(f"{size} bytes", "Produce", 12, **produce(topic, batch_of_size(size)))
    for size in 4000, 6000:
        s.ask(f"{size} bytes in gzip", "Produce", 12, **produce("small", batch(bytes(size), attributes=GZIP)))
    s.ask("a batch above both limits", "Fetch", 12, **fetch("large", part={"partition_max_bytes": 10}, max_bytes=10))
    for title, size in ("above 100 MiB", (100 << 20) + 1), ("of negative size", -1):
        connection = s.connect(ADMIN)
        s.note(f"a request {title}", connection.exchange(struct.pack(">ihhih", size, 3, 1, 1, -1)))
        connection.close()


@scenario
def used_sequence_numbers(s):
    s.create_topic("reused")
    producer = s.ask("idempotent", "InitProducerId", transactional_id=None)["producer_id"]

    def send(title, sequence, count):
        records = batch(*[b"v"] * count, producer=(producer, 0, sequence))
        s.ask(title, "Produce", 12, **produce("reused", records))

    for number in range(7):
        send(f"batch {number}", 3 * number, 3)
    send("older than the last five", 0, 3)
    send("inside a batch", 19, 1)
    send("across two batches", 15, 6)


@scenario
def idempotence(s):
    s.create_topic("once")
    producer = s.ask("idempotent", "InitProducerId", rights=True, transactional_id=None)["producer_id"]
    steps = {"first": (0, 0), "repeat": (0, 0), "next": (0, 1), "gap": (0, 5), "new epoch in the middle": (1, 3)}
    steps |= {"new epoch": (1, 0), "old epoch": (0, 2)}
    for title, (epoch, sequence) in steps.items():
        s.ask(title, "Produce", 12, **produce("once", batch(producer=(producer, epoch, sequence))))
    topics = [{"name": "once", "partition_indexes": [0, 1]}, {"name": "absent", "partition_indexes": [0]}]
    s.ask("known and unknown", "DescribeProducers", rights=True, topics=topics)
    s.ask("invalid name", "DescribeProducers", topics=[{"name": "a b", "partition_indexes": [0]}])
    s.ask("unknown producer", "Produce", 12, **produce("once", batch(producer=(producer + 500, 0, 9))))
    s.ask("only an id", "InitProducerId", transactional_id=None, producer_id=producer)
    s.ask("again", "InitProducerId", transactional_id=None, producer_id=producer, producer_epoch=1)


def three_batches(s, topic):
    """Offsets 0-1, 2-3 and 4-5; the second has the newest timestamps. Returns the topic's id and leader epoch."""
    topic_id = s.create_topic(topic, 2)
    for delay in 0, 200, 100:
        s.must("Produce", 12, **produce(topic, batch(b"a", b"b", time=TIME + delay)))
    return topic_id, s.must("Metadata", topics=[{"name": topic}])["topics"][0]["partitions"][0]["leader_epoch"]


@scenario
def fetching(s):
    topic_id, epoch = three_batches(s, "read")
    s.ask_each_version("everything", "Fetch", **fetch("read", topic_id))
    for version in 12, 18:
        s.ask(f"known v{version}", "Fetch", version, rights=True, **fetch("read", topic_id))
        s.ask(f"unknown v{version}", "Fetch", version, rights=True, **fetch("absent"))
    parts = {f"offset {offset}": {"fetch_offset": offset} for offset in (3, 6, 7, -1)}
    parts |= {f"partition {partition}": {"partition": partition} for partition in (1, 2, -1)}
    parts |= {f"partition limit {size}": {"partition_max_bytes": size} for size in (0, 1, 170, -1)}
    parts |= {
        "current epoch": {"current_leader_epoch": epoch},
        "future epoch": {"current_leader_epoch": epoch + 1},
        "last epoch fits": {"last_fetched_epoch": epoch, "fetch_offset": 4},
        "last epoch ends earlier": {"last_fetched_epoch": epoch, "fetch_offset": 9},
        "last epoch is unknown": {"last_fetched_epoch": epoch + 1, "fetch_offset": 4},
    }
    for title, part in parts.items():
        s.ask(title, "Fetch", **fetch("read", topic_id, part))
    requests = {
        "committed": {"isolation_level": 1},
        "isolation level 2": {"isolation_level": 2},
        "limit 0": {"max_bytes": 0},
        "waits in vain": {"min_bytes": 100000, "max_wait_ms": 50},
        "negative wait": {"min_bytes": 100000, "max_wait_ms": -1},
        "rack": {"rack_id": "a"},
        "unknown session": {"session_id": 77, "session_epoch": 1},
        "closes an unknown session": {"session_id": 77, "session_epoch": -1},
    }
    for title, others in requests.items():
        s.ask(title, "Fetch", **fetch("read", topic_id, **others))
    s.ask("opens a session", "Fetch", view=lambda a: a["session_id"] != 0, **fetch("read", topic_id, session_epoch=0))
    s.ask("as a replica", "Fetch", 12, rights=True, final=[6], **fetch("read", replica_id=2))
    s.ask("no topics", "Fetch")


@scenario
def listing_offsets(s):
    _, epoch = three_batches(s, "listed")
    s.ask_each_version("latest", "ListOffsets", **offsets("listed", -1))
    s.ask("earliest", "ListOffsets", rights=True, **offsets("listed", -2))
    s.ask("unknown topic", "ListOffsets", rights=True, **offsets("absent", -1))
    for timestamp in -3, -4, -5, -6, -7, 0, TIME + 1, TIME + 150, TIME + 999:
        s.ask(f"time {timestamp}", "ListOffsets", **offsets("listed", timestamp))
    for timestamp in -1, -2, -3, 0:
        s.ask(
            f"time {timestamp} when empty", "ListOffsets", **offsets("listed", timestamp, part={"partition_index": 1})
        )
    s.ask("newest time in version 6", "ListOffsets", 6, **offsets("listed", -3))
    s.ask("partition named twice", "ListOffsets", **offsets("listed", -1, -2))
    s.ask("future epoch", "ListOffsets", **offsets("listed", -1, part={"current_leader_epoch": epoch + 1}))
    s.ask("unknown partition", "ListOffsets", **offsets("listed", -1, part={"partition_index": 2}))
    s.ask("committed", "ListOffsets", **offsets("listed", -1, isolation_level=1))
    s.ask("isolation level 2", "ListOffsets", **offsets("listed", -1, isolation_level=2))

    def end_of(topic="listed", **part):
        return {"replica_id": -1, "topics": [{"topic": topic, "partitions": [{"leader_epoch": epoch, **part}]}]}

    s.ask_each_version("current", "OffsetForLeaderEpoch", **end_of())
    s.ask("current", "OffsetForLeaderEpoch", rights=True, **end_of())
    s.ask("unknown topic", "OffsetForLeaderEpoch", rights=True, **end_of("absent"))
    s.ask("no epoch", "OffsetForLeaderEpoch", **end_of(leader_epoch=-1))
    s.ask("future epoch", "OffsetForLeaderEpoch", **end_of(leader_epoch=epoch + 1))
    s.ask("future leader", "OffsetForLeaderEpoch", **end_of(current_leader_epoch=epoch + 1))


@scenario
def deleting_records(s):
    topic_id, _ = three_batches(s, "trimmed")

    def before(offset, topic="trimmed", partition=0):
        partitions = [{"partition_index": partition, "offset": offset}]
        return {"timeout_ms": 60000, "topics": [{"name": topic, "partitions": partitions}]}

    s.ask("inside a batch", "DeleteRecords", rights=True, **before(3))
    s.ask("unknown topic", "DeleteRecords", rights=True, **before(3, "absent"))
    s.ask("unknown partition", "DeleteRecords", **before(3, partition=2))
    for offset in 2, 3:
        s.ask(f"offset {offset}", "Fetch", **fetch("trimmed", topic_id, {"fetch_offset": offset}))
    for timestamp in -2, 0:
        s.ask(f"time {timestamp}", "ListOffsets", **offsets("trimmed", timestamp))
    for offset in 1, 7, -2, -1:
        s.ask(f"offset {offset}", "DeleteRecords", **before(offset))
    s.ask_each_version("again", "DeleteRecords", **before(6))
    s.create_topic("table", configs={"cleanup.policy": "compact"})
    s.ask("compacted", "DeleteRecords", **before(0, "table"))


@scenario
def log_directories(s):
    three_batches(s, "stored")
    topics = [{"topic": "stored", "partitions": [0, 1, 2]}, {"topic": "absent", "partitions": [0]}]
    s.ask_each_version("named", "DescribeLogDirs", topics=topics)
    s.ask("named", "DescribeLogDirs", rights=True, topics=topics)
    s.ask("without an error code", "DescribeLogDirs", 1, rights=True, topics=topics)
    s.ask("none", "DescribeLogDirs", topics=[])
    s.ask("all", "DescribeLogDirs", view=lambda a: only("topics", "name", "stored")(a["results"][0]), topics=None)
    elsewhere = [{"path": "/absent", "topics": [{"name": "stored", "partitions": [0]}]}]
    s.ask_each_version("no such directory", "AlterReplicaLogDirs", dirs=elsewhere)
    s.ask("no such directory", "AlterReplicaLogDirs", rights=True, dirs=elsewhere)
