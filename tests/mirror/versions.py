#!/usr/bin/env python3
"""A move from a real Kafka of the given version keeps records, configs and group offsets, through a restart of the
broker and records that are deleted during a pause. Usage: versions.py BUILD_DIR KAFKA_VERSION"""

import json
import pathlib
import sys

from kafka_source import KafkaSource
from move import LIMIT_S, consumer, kafka, kafka_admin, poll

# isort: split
from cluster import TestFailure, check, newest_version, say, wait_until
from mirrors import Target

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
TOPICS = {"events": {"retention.ms": "987654321"}, "purged": {}}
STEP = 20


def produce(bootstrap: str, topic: str) -> int:
    """Commits records in each codec, after some that are aborted. Returns how many it has committed."""
    for codec in CODECS:
        producer = kafka.Producer({"bootstrap.servers": bootstrap, "transactional.id": "t", "compression.type": codec})
        producer.init_transactions(LIMIT_S)
        for end in producer.abort_transaction, producer.commit_transaction:
            producer.begin_transaction()
            for n in range(STEP):
                producer.produce(topic, "%s %s %d " % (end.__name__, codec, n) * 5, key=str(n))
            producer.flush(LIMIT_S)
            end(LIMIT_S)
    return len(CODECS) * STEP


def read(bootstrap: str, topic: str, count: int) -> list[tuple]:
    reader = consumer(bootstrap, "reader")
    reader.assign([kafka.TopicPartition(topic, 0, kafka.OFFSET_BEGINNING)])
    records = [(m.offset(), m.timestamp(), m.key(), m.value()) for m in poll(reader, count)]
    reader.close()
    return records


def wait_partitions(target: Target, state: str) -> dict:
    def reached() -> dict | None:
        status = json.loads(target.run("mirror status old --json"))
        states = [p["state"] for topic in status["topics"] for p in topic["partitions"]]
        return status if states == [state] * len(TOPICS) else None

    return wait_until("all partitions are " + state, reached, LIMIT_S, 0.5)


def run(source: KafkaSource, target: Target) -> None:
    old, new = source.bootstrap, target.cluster.kafka_bootstrap()
    admin = kafka_admin.AdminClient({"bootstrap.servers": old})
    topics = [kafka_admin.NewTopic(name, 1, 1, config=config) for name, config in TOPICS.items()]
    for future in admin.create_topics(topics).values():
        future.result(LIMIT_S)
    counts = {topic: produce(old, topic) for topic in TOPICS}
    target.until("cluster upgrade", f"version {newest_version()}")
    say(target.run("mirror check --from " + old))
    target.run("mirror create old --from " + old)
    wait_partitions(target, "following")

    say("the broker restarts, and deletes records during a pause")
    target.run("mirror pause old")
    wait_partitions(target, "paused")
    source.stop(1)
    source.start(1)
    produce(old, "purged")
    for future in admin.delete_records([kafka.TopicPartition("purged", 0, kafka.OFFSET_END)]).values():
        future.result(LIMIT_S)
    counts = {"events": counts["events"] + produce(old, "events"), "purged": produce(old, "purged")}
    group = consumer(old, "billing")
    group.commit(offsets=[kafka.TopicPartition("events", 0, 33)], asynchronous=False)
    group.close()
    target.run("mirror resume old")
    target.until("mirror status old", "before they were copied")

    target.run("mirror promote old --wait 100s", says="Producers can write now")
    for topic, count in counts.items():
        check(read(new, topic, count) == read(old, topic, count), "the records of %s differ" % topic)
    group = consumer(new, "billing")
    committed = group.committed([kafka.TopicPartition("events", 0)], LIMIT_S)[0].offset
    group.close()
    check(committed == 33, "the group is at %d" % committed)
    target.run("topic describe events --json", says=TOPICS["events"]["retention.ms"])
    produce(new, "events")


def main() -> None:
    build_dir = str(pathlib.Path(sys.argv[1]).resolve())
    try:
        with KafkaSource(version=sys.argv[2]) as source, Target.of_new_cluster(build_dir, 1) as target:
            run(source, target)
    except TestFailure as failure:
        sys.exit("FAILED: %s" % failure)
    say("ok")


if __name__ == "__main__":
    main()
