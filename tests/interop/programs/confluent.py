#!/usr/bin/python3
"""Runs the commands of README.md with confluent-kafka-python (librdkafka), from Debian or from pip."""
import sys
import time

import confluent_kafka
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewPartitions, NewTopic

import records
from program import Stop, Uncommitted, now, run, say, until

LIMIT_S = 60


def produce(bootstrap, topic, codec, first, count, rate):
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "compression.type": codec,
                         "linger.ms": 5, "message.timeout.ms": 90000})

    def delivered(i):
        def callback(error, message):
            if error is not None:
                say(error=str(error), i=i)
            else:
                say(ack=i, p=message.partition(), o=message.offset())
        return callback

    stop = Stop()
    begin = time.monotonic()
    for n in range(count):
        if stop.asked:
            break
        i = first + n
        while True:
            try:
                producer.produce(topic, key=records.key(i), value=records.value(i), headers=records.headers(i),
                                 on_delivery=delivered(i))
                break
            except BufferError:
                producer.poll(0.1)
        producer.poll(0)
        while rate and time.monotonic() - begin < n / rate:
            producer.poll(0.005)
    say(unsent=producer.flush(100))


def consume(bootstrap, topic, group, count, instance, protocol="classic"):
    config = {"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest",
              "enable.auto.commit": False, "session.timeout.ms": 15000, "heartbeat.interval.ms": 500}
    if instance:  # the session must last until its successor has started
        config["group.instance.id"] = instance
        config["session.timeout.ms"] = 120000
    subscription = topic
    if protocol == "consumer":  # the cluster sets the times, and matches regular expressions
        del config["session.timeout.ms"], config["heartbeat.interval.ms"]
        config["group.protocol"] = protocol
        subscription = "^%s." % topic[:-1]
    consumer = Consumer(config)
    stop = Stop()
    seen = 0
    uncommitted = Uncommitted()

    def ask_commit(offsets):
        for done in consumer.commit(offsets=[TopicPartition(topic, p, o) for p, o in offsets.items()], asynchronous=False):
            if done.error is not None:
                raise KafkaException(done.error)

    def commit():
        uncommitted.commit(ask_commit, KafkaException)

    def revoked(_, partitions):
        commit()
        uncommitted.forget()
        say(revoked=sorted(p.partition for p in partitions))

    consumer.subscribe([subscription], on_assign=lambda c, ps: say(assigned=sorted(p.partition for p in ps), t=now()),
                       on_revoke=revoked)
    while not stop.asked and (count == 0 or seen < count):
        message = consumer.poll(0.2)
        if message is None:
            commit()
            continue
        if message.error():
            say(note=str(message.error()))
            continue
        seen += 1
        uncommitted.add(message.partition(), message.offset())
        say(p=message.partition(), o=message.offset(), k=message.key().decode(), v=message.value().decode(),
            h=[[name, data.hex()] for name, data in message.headers() or []])
        if uncommitted.count >= 100:
            commit()
    commit()
    consumer.close()


def offsets(bootstrap, topic, time_ms):
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "nobody"})
    partitions = sorted(consumer.list_topics(topic, LIMIT_S).topics[topic].partitions)
    at = consumer.offsets_for_times([TopicPartition(topic, p, time_ms) for p in partitions], LIMIT_S)
    for p in at:
        low, high = consumer.get_watermark_offsets(TopicPartition(topic, p.partition), LIMIT_S)
        say(p=p.partition, low=low, high=high, at=high if p.offset < 0 else p.offset)
    consumer.close()


def admin(bootstrap, topic):
    client = AdminClient({"bootstrap.servers": bootstrap})

    def wait(futures):
        return [f.result(LIMIT_S) for f in futures.values()]

    wait(client.create_topics([NewTopic(topic, 3, 3, config={"retention.ms": "3600000"})]))
    say(created=True)
    try:
        wait(client.create_topics([NewTopic(topic, 3, 3)]))
        say(created_twice=True)
    except KafkaException as e:
        say(again=e.args[0].name())
    resource = ConfigResource(ConfigResource.Type.TOPIC, topic)
    configs = wait(client.describe_configs([resource]))[0]
    say(retention=configs["retention.ms"].value, cleanup=configs["cleanup.policy"].value)
    wait(client.alter_configs([ConfigResource(ConfigResource.Type.TOPIC, topic, set_config={"retention.ms": "7200000"})]))
    say(retention_after=wait(client.describe_configs([resource]))[0]["retention.ms"].value)
    broker = sorted(client.list_topics(timeout=LIMIT_S).brokers)[0]
    say(broker_configs=len(wait(client.describe_configs([ConfigResource(ConfigResource.Type.BROKER, str(broker))]))[0]))
    wait(client.create_partitions([NewPartitions(topic, 5)]))
    say(partitions=until(5, lambda: len(client.list_topics(topic, timeout=LIMIT_S).topics[topic].partitions)))
    wait(client.delete_topics([topic]))
    say(there=until(False, lambda: topic in client.list_topics(timeout=LIMIT_S).topics))


def group_admin(bootstrap, group):
    """Needs version 2."""
    from confluent_kafka.admin import AlterConfigOpType, ConfigEntry
    client = AdminClient({"bootstrap.servers": bootstrap})

    def alter(name, value):
        entry = ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET)
        resource = ConfigResource(ConfigResource.Type.GROUP, group, incremental_configs=[entry])
        error = client.incremental_alter_configs([resource])[resource].exception(LIMIT_S)
        return error and error.args[0].name()

    found = client.describe_consumer_groups([group], request_timeout=LIMIT_S)[group].result()
    listed = client.list_consumer_groups(types={found.type}, request_timeout=LIMIT_S).result()
    say(type=found.type.name, assignor=found.partition_assignor, listed=group in [g.group_id for g in listed.valid],
        targets=sorted(p.partition for m in found.members for p in m.target_assignment.topic_partitions),
        altered=[alter("consumer.session.timeout.ms", "50000"), alter("consumer.session.timeout.ms", "1"), alter("no", "1")])
    resource = ConfigResource(ConfigResource.Type.GROUP, group)
    say(session=client.describe_configs([resource])[resource].result(LIMIT_S)["consumer.session.timeout.ms"].value)


def transfer(bootstrap, topic, id, first, count, rate):
    """Transactions of three records each, in three partitions. Every fifth is aborted."""
    stop = Stop()
    begin = time.monotonic()
    producer = None
    for n in range(first, first + count):
        if stop.asked:
            break
        while producer is None:
            producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": id, "transaction.timeout.ms": 20000,
                                 "message.timeout.ms": 15000})
            try:
                producer.init_transactions(LIMIT_S)
            except KafkaException as e:
                say(note=str(e))
                producer = None
        outcome = "unknown"
        try:
            producer.begin_transaction()
            for i, amount in enumerate(records.transfer(n)):
                producer.produce(topic, partition=(n + i) % 6, key=id.encode(), value=b"%d:%d:%d" % (n, i, amount))
            if n % 5 == 0:
                producer.flush(LIMIT_S)
                outcome = end(producer.abort_transaction, "abort")
            else:
                outcome = end(producer.commit_transaction, "commit")
        except KafkaException as e:
            say(note=str(e))
            if e.args[0].txn_requires_abort():
                try:
                    outcome = end(producer.abort_transaction, "abort")
                except KafkaException as again:
                    say(note=str(again))
                    producer = None
            else:
                producer = None  # fenced, or the outcome is not known: a new producer ends what is open
        say(**{outcome: n})
        while rate and not stop.asked and time.monotonic() - begin < (n - first) / rate:
            time.sleep(0.005)


def end(call, outcome):
    """Repeats @call until the outcome is known."""
    while True:
        try:
            call(LIMIT_S)
            return outcome
        except KafkaException as e:
            if not e.args[0].retriable():
                raise


def read(bootstrap, topic, group):
    """Everything that is committed now."""
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest",
                         "isolation.level": "read_committed", "enable.partition.eof": True, "enable.auto.commit": False})
    partitions = sorted(consumer.list_topics(topic, LIMIT_S).topics[topic].partitions)
    consumer.assign([TopicPartition(topic, p, 0) for p in partitions])
    left = set(partitions)
    while left:
        message = consumer.poll(LIMIT_S)
        if message is None:
            raise RuntimeError("partitions %s have no end" % sorted(left))
        if message.error() and message.error().code() == confluent_kafka.KafkaError._PARTITION_EOF:
            left.discard(message.partition())
        elif not message.error():
            say(p=message.partition(), o=message.offset(), k=message.key().decode(), v=message.value().decode())
    consumer.close()


def version():
    say(version="%s, librdkafka %s" % (confluent_kafka.version()[0], confluent_kafka.libversion()[0]))


if __name__ == "__main__":
    sys.exit(run(globals()))
