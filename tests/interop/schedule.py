#!/usr/bin/python3
"""Schedule topics with librdkafka: transactions under a kill, refusals, schemas, permissions and restores.

schedule.py BUILD_DIR
"""

import json
import logging
import sys
import tempfile
import time
from pathlib import Path

import confluent_kafka as kafka

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, check, say, wait_until

LIMIT_S = 120
DAY_MS = 86400000
PAST = {"deliver_at": "2020-01-01T00:00:00Z"}


def producer(cluster, **config):
    quiet = logging.Logger("quiet", logging.CRITICAL)
    common = {"bootstrap.servers": cluster.kafka_bootstrap(), "partitioner": "murmur2", "logger": quiet}
    return kafka.Producer({**common, "enable.idempotence": True, "compression.type": "zstd", **config})


def send(cluster, topic, key, value, headers, **fields):
    """Returns the error's name, or None."""
    errors = []
    client = producer(cluster)
    client.produce(topic, value, key, headers=headers, on_delivery=lambda error, _: errors.append(error), **fields)
    check(client.flush(LIMIT_S) == 0, "the record gets no answer")
    return errors[0] and errors[0].name()


def expect(cairn, topic, keys):
    def arrived():
        return sorted(cairn.run(["consume", topic, "--format", "%k\\n"], None).split())

    wait_until(f"{len(keys)} records in {topic}", lambda: len(arrived()) >= len(keys), LIMIT_S, 0.2)
    check(arrived() == sorted(keys), f"{topic} has {arrived()}")


def commit(client, records, *, aborts=False):
    client.begin_transaction()
    for key, value, headers in records:
        client.produce("timers", value, key, headers=headers)
    check(client.flush(LIMIT_S) == 0, "records get no answer")
    (client.abort_transaction if aborts else client.commit_transaction)(LIMIT_S)


def transactions(cairn):
    """Returns the keys that have arrived. Ten more stay pending."""
    cairn.run("topic create orders -p 3 -c compression.type=lz4")
    cairn.run("topic create timers -p 2 -c schedule.target=orders")
    later = {"deliver_at": str(int(time.time() * 1000) + DAY_MS)}
    keys = [f"k{i}" for i in range(300)]
    client = producer(cairn.cluster, **{"transactional.id": "checkout"})
    client.init_transactions(LIMIT_S)
    commit(client, [(key, "v", later) for key in keys])
    commit(client, [(key, "v", PAST) for key in keys[:10]], aborts=True)
    commit(client, [(key, None, {}) for key in keys[:100]], aborts=True)
    commit(client, [(key, "v", PAST) for key in keys[10:]] + [(key, None, {}) for key in keys[200:]])
    victim = cairn.cluster.leader("timers", 0, limit_s=LIMIT_S)[0]
    victim.kill()
    expect(cairn, "orders", keys[10:200])
    victim.start()
    cairn.cluster.wait_formed(3, LIMIT_S)
    return keys[10:200]


def refusals(cairn):
    cluster = cairn.cluster
    errors = {send(cluster, "timers", "x", None, {}, partition=p) for p in (0, 1)}
    check(errors == {None, "INVALID_RECORD"}, f"a key in both partitions: {errors}")
    check(send(cluster, "timers", None, "v", PAST) == "INVALID_RECORD", "a record without a key is accepted")
    check(send(cluster, "timers", "x", "v", [*PAST.items()] * 2) == "INVALID_RECORD", "two times are accepted")

    cairn.run("topic create typed -p 1 -c schema.validation.value=id")
    cairn.run("topic create few -p 1 -c schedule.target=typed -c schedule.max.pending=1 -c schedule.paused=true")
    schema = cairn.json("schema register typed-value", stdin='"string"')["id"]
    value = b"\0" + schema.to_bytes(4, "big") + b"\2v"
    check(send(cluster, "few", "a", "v", PAST) == "INVALID_RECORD", "the target's schema is not checked")
    check(send(cluster, "few", "a", value, PAST) is None, "a record that fits the target's schema is refused")
    check(send(cluster, "few", "b", value, PAST) == "POLICY_VIOLATION", "a full partition takes a record")
    cairn.run(
        "produce few -K : --input raw --header deliver_at=1000000000000", 1, "schedule.max.pending", "b:\0\0\0\0\1\2v\n"
    )
    check(send(cluster, "few", "a", None, {}) is None, "a full partition refuses a cancellation")


def deleted_topics(cairn):
    def deleted(topic):
        client = producer(cairn.cluster, **{"allow.auto.create.topics": True})
        return client.list_topics(topic, LIMIT_S).topics[topic].error

    for topic in "few", "typed":
        cairn.run(f"topic delete {topic}")
        wait_until(f"{topic} is gone", lambda topic=topic: deleted(topic), LIMIT_S, 0.2)
        if topic == "typed":
            check(send(cairn.cluster, "few", "a", "v", PAST) == "INVALID_RECORD", "a deleted target has no schema")
        cairn.run(f"topic undelete {topic}")  # It fails if the client has created a topic of this name.


def open_transaction(cairn):
    client = producer(cairn.cluster, **{"transactional.id": "slow", "transaction.timeout.ms": 600000})
    client.init_transactions(LIMIT_S)
    client.begin_transaction()
    client.produce("few", None, "a")
    check(client.flush(LIMIT_S) == 0, "the record gets no answer")
    cairn.until("schedule describe few", says="Pending: unknown")
    client.abort_transaction(LIMIT_S)
    cairn.until("schedule describe few", says="Pending: 0")


def permissions(cairn):
    cairn.run("acl allow ANONYMOUS --write topic:few --write topic:timers --write topic:orders --create topic:other")
    cairn.run("config alter authentication=optional authorization=enforce --force")
    denied = "TOPIC_AUTHORIZATION_FAILED"
    wait_until("a refusal", lambda: send(cairn.cluster, "few", "a", None, {}) == denied, LIMIT_S, 0.2)
    check(send(cairn.cluster, "timers", "x", None, {}) is None, "Write on both topics is not enough")
    cairn.until("topic create other -c schedule.target=typed", 1, "permission to write to its target")


def back_up(cairn, url):
    cairn.run(f"config alter bucket.url={url} backup.interval.ms=200 backup.pause.max.ms=5000")
    now_ms = time.time() * 1000 + 1

    def has_point():
        plan = json.loads(cairn.run(f"restore --from {url} --topic orders --as unused --dry-run --json", None) or "{}")
        return plan.get("time_ms", 0) > now_ms and plan["points"][0]["complete"]

    wait_until("a restore point", has_point, LIMIT_S, 0.2)


def main(build):
    with tempfile.TemporaryDirectory(prefix="cairn-backup-") as folder:
        url = Path(folder).as_uri()
        with Cluster.started(build) as cluster:
            cairn = Cairn(cluster)
            arrived = transactions(cairn)
            say("only committed schedules that were not cancelled have arrived")
            refusals(cairn)
            deleted_topics(cairn)
            open_transaction(cairn)
            back_up(cairn, url)
            cairn.run(f"restore --from {url} --topic timers --as copy", says="restored paused")
            cairn.run("restore finish")
            cairn.run("topic describe copy", says="schedule.paused")
            permissions(cairn)
        with Cluster.started(build, nodes=1) as cluster:
            cairn = Cairn(cluster)
            cairn.run("config alter authorization=off")  # the newest point may have enforced ACLs
            cairn.run(f"restore --from {url} --topic orders --dry-run", says="restored without them")
            cairn.run(f"restore --from {url} --topic timers --topic orders")
            cairn.run("restore finish")
            check(send(cluster, "timers", "k0", "v", PAST) is None, "a restored record cannot be rescheduled")
            expect(cairn, "orders", [*arrived, "k0"])
            say("a restored schedule topic delivers, and repeats nothing")


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
