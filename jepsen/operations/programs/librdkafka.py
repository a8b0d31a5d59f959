"""The librdkafka clients of the workload, one thread each. ../clients.py describes the commands and the output."""

import contextlib
import functools
import json
import os
import queue
import struct
import sys
import threading
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, ShareConsumer, TopicPartition

OFFSETS_TOPIC = "__consumer_offsets"
OFFSET_COMMIT_KEY = b"\0\1"
POLL_S = 0.5
METADATA_S = 5
# If list_topics() finds a topic that librdkafka has just marked as deleted, and with the same id, librdkafka takes that
# for outdated metadata, and produce() fails for this long. The default of 30 s is the whole limit for progress.
PROPAGATION = {"topic.metadata.propagation.max.ms": 10000}


class Client(threading.Thread):
    def __init__(self, name: str, role: str, servers: str, topics: str) -> None:
        super().__init__(name=name, daemon=True)
        self.role, self.topics = role, topics.split(",")
        self.config = {"bootstrap.servers": servers, "client.id": name}
        if user := os.environ.get("CAIRN_JEPSEN_USER"):
            self.config |= {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256"}
            self.config |= {"sasl.username": user, "sasl.password": os.environ["CAIRN_JEPSEN_PASSWORD"]}
        self.commands: queue.Queue[list[str]] = queue.Queue()

    def say(self, *words: object) -> None:
        os.write(1, (" ".join(map(str, (self.name, *words))).replace("\n", " ") + "\n").encode())

    def run(self) -> None:
        try:
            roles = dict.fromkeys(("default", "idempotent", "transactional"), self.produce) | {"monitor": self.monitor}
            roles["newcomer"] = self.produce_anew
            roles.get(self.role, self.consume)()
        except Exception as error:
            self.say("error", "ended:", error)
        self.say("stopped")

    def consume(self) -> None:
        config = {**self.config, "group.id": self.name}
        if self.role == "share":
            consumer = ShareConsumer(config)
        else:
            protocol = "consumer" if self.role == "kip848" else "classic"
            consumer = Consumer({**config, "group.protocol": protocol, "auto.offset.reset": "earliest"})
        consumer.subscribe(self.topics)
        while self.commands.empty():
            try:
                records = consumer.poll(POLL_S) if self.role == "share" else consumer.consume(500, POLL_S)
            except KafkaException as error:
                self.say("error", error)
                if error.args[0].fatal():
                    raise
                continue
            for record in records:
                if record.error():
                    self.say("error", record.error())
                else:
                    self.say("got", record.topic(), record.partition(), record.offset(), record.value().decode())
        if self.role == "share":
            consumer.commit_sync()
        else:
            time.sleep(POLL_S)  # an application's own shutdown, during which librdkafka fetches more records
            consumer.unsubscribe()  # close() alone would commit the offset of a transaction marker behind them
        consumer.close()

    def produce(self) -> None:
        idempotent = {**self.config, **PROPAGATION, "enable.idempotence": True, "partitioner": "murmur2"}
        config = self.config if self.role == "default" else idempotent
        transactional = self.role == "transactional"
        producer = Producer({**config, "transactional.id": self.name} if transactional else config)
        if transactional:
            retry(producer.init_transactions)
        while (command := self.commands.get())[0] == "send":
            try:
                if transactional:
                    self.transact(producer, command[1], command[2:])
                else:
                    self.send(producer, command[2:])
                self.say("done")
            except KafkaException as error:
                self.say("done", error)

    def produce_anew(self) -> None:
        """A new producer with TLS takes each send. In place of topics, it is started with the file of the CA."""
        config = {**self.config, "security.protocol": "SSL", "ssl.ca.location": self.topics[0]}
        while (command := self.commands.get())[0] == "send":
            self.send(Producer(config), command[2:])
            self.say("done")

    def send(self, producer: Producer, records: list[str]) -> None:
        def report(value: str, error: object, record) -> None:
            if error:
                self.say("error", error)
            else:
                self.say("acked", value, record.partition(), record.offset())

        try:
            for topic, key, value, *due in (record.split(",") for record in records):
                cancels = due == ["cancel"]
                headers = {"id": value.encode()} | ({"deliver_at": due[0].encode()} if due and not cancels else {})
                reports = functools.partial(report, value)
                try:
                    producer.produce(topic, None if cancels else value, key, headers=headers, on_delivery=reports)
                except KafkaException as error:
                    self.say("error", topic, error)
                    # With any broker, librdkafka would look for a missing topic only every five minutes.
                    producer.list_topics(topic, METADATA_S)
        finally:
            if self.role in {"default", "newcomer"}:  # it must find new leaders without help
                producer.flush()
            while producer.flush(METADATA_S) > 0:  # likewise for a record that was queued when its topic vanished
                for topic in {record.split(",")[0] for record in records}:
                    with contextlib.suppress(KafkaException):
                        producer.list_topics(topic, METADATA_S)

    def transact(self, producer: Producer, outcome: str, records: list[str]) -> None:
        producer.begin_transaction()
        try:
            self.send(producer, records)
            retry(producer.commit_transaction if outcome == "commit" else producer.abort_transaction)
        except KafkaException as error:
            if error.args[0].txn_requires_abort():
                retry(producer.abort_transaction)
            raise

    def monitor(self) -> None:
        """Follows __consumer_offsets, as a lag monitor does."""
        consumer = Consumer({**self.config, "group.id": self.name, "enable.auto.commit": False})
        known: dict[tuple[str, str, int], int] = {}
        while True:
            try:
                if not consumer.assignment():
                    partitions = consumer.list_topics(OFFSETS_TOPIC, METADATA_S).topics[OFFSETS_TOPIC].partitions
                    consumer.assign([TopicPartition(OFFSETS_TOPIC, p, OFFSET_BEGINNING) for p in partitions])
                for record in consumer.consume(500, POLL_S):
                    if not record.error() and record.key().startswith(OFFSET_COMMIT_KEY):
                        apply_commit(known, record.key(), record.value())
            except KafkaException as error:
                self.say("error", error)
            if self.commands.empty():
                continue
            if self.commands.get() == ["stop"]:
                return consumer.close()
            self.say("done", json.dumps([[*where, offset] for where, offset in known.items()]))


def retry(call) -> None:
    while True:
        try:
            return call()
        except KafkaException as error:
            if not error.args[0].retriable():
                raise


def apply_commit(known: dict[tuple[str, str, int], int], key: bytes, value: bytes | None) -> None:
    group_end = 4 + struct.unpack(">h", key[2:4])[0]
    where = (key[4:group_end].decode(), key[group_end + 2 : -4].decode(), struct.unpack(">i", key[-4:])[0])
    if value is None:
        known.pop(where, None)
    else:
        known[where] = struct.unpack(">q", value[2:10])[0]


def main() -> None:
    clients = {}
    for line in sys.stdin:
        name, *command = line.rstrip("\n").split(" ")
        if command[0] == "start":
            clients[name] = Client(name, *command[1:])
            clients[name].start()
        else:
            clients[name].commands.put(command)


if __name__ == "__main__":
    main()
