"""A producer and a consumer of confluent-kafka that obey the same lines as client.c, and answer in the same way:

    kafka_client.py BOOTSTRAP [GROUP]
"""
import os
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

UNKNOWN_OUTCOME, REFUSED = 18, 1
TIMEOUT_S = 5
TRANSACTION_S = 15    # for each of its calls
TRANSACTION_MS = 10000  # after this time, the cluster aborts it
RECORDS_MAX = 500
BULK = "CAIRN_JEPSEN_BULK" in os.environ  # larger batches and polls
COMMON = {"reconnect.backoff.ms": 50, "reconnect.backoff.max.ms": 500, "socket.timeout.ms": 3000,
          "socket.connection.setup.timeout.ms": 1000, "topic.metadata.refresh.interval.ms": 5000, "log_level": 2,
          "retry.backoff.ms": 50}
if "CAIRN_JEPSEN_TLS_CA_FILE" in os.environ:
    COMMON.update({"security.protocol": "SSL", "ssl.ca.location": os.environ["CAIRN_JEPSEN_TLS_CA_FILE"],
                   "ssl.certificate.location": os.environ["CAIRN_JEPSEN_TLS_CERT_FILE"],
                   "ssl.key.location": os.environ["CAIRN_JEPSEN_TLS_KEY_FILE"]})
if "CAIRN_JEPSEN_USER" in os.environ:
    COMMON.update({"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256",
                   "sasl.username": os.environ["CAIRN_JEPSEN_USER"], "sasl.password": os.environ["CAIRN_JEPSEN_PASSWORD"]})


def places(words):
    """TOPIC PARTITION OFFSET ... Offset 0 leads to the first record. With OFFSET_BEGINNING, librdkafka seems to look the offset up twice
    now and then, and goes back to it after it has read on (REPORT.md)."""
    return [TopicPartition(topic, int(partition), max(int(offset), 0))
            for topic, partition, offset in zip(words[::3], words[1::3], words[2::3])]


class Client:
    def __init__(self, bootstrap, group=None):
        common = dict(COMMON, **{"bootstrap.servers": bootstrap})
        self.config = dict(common, **{
            "enable.idempotence": True, "message.timeout.ms": 8000, "linger.ms": 0, "batch.num.messages": 4})
        if BULK:
            self.config.update({"linger.ms": 20, "batch.num.messages": 1000})
        self.producer = Producer(self.config)
        self.consumer = Consumer(dict(common, **{
            "group.id": group or "alone-%d" % os.getpid(), "enable.auto.commit": False, "auto.offset.reset": "earliest",
            "isolation.level": os.environ["CAIRN_JEPSEN_ISOLATION"],
            "fetch.wait.max.ms": 100, "fetch.error.backoff.ms": 50, "session.timeout.ms": 6000, "heartbeat.interval.ms": 500}))
        self.moved = []

    def send(self, *words):
        results = []

        def delivered(result):
            def callback(error, message):
                # A message that timed out, or that was refused after it had been sent again, may be there.
                result[:] = (UNKNOWN_OUTCOME, -1) if error else (0, message.offset())
            return callback
        for topic, partition, value in zip(words[::3], words[1::3], words[2::3]):
            results.append([REFUSED, -1])
            try:
                self.producer.produce(topic, value, key=value.partition(":")[0], partition=int(partition),
                                      on_delivery=delivered(results[-1]))
            except (BufferError, KafkaException):
                pass  # it was never sent
        self.producer.flush()
        return ["sent", *(word for result in results for word in result)]

    def transactional(self, id):
        self.producer = Producer(dict(self.config, **{"transactional.id": id, "transaction.timeout.ms": TRANSACTION_MS}))
        self.producer.init_transactions(TRANSACTION_S)
        return ["ok"]

    def begin(self):
        self.producer.begin_transaction()
        return ["ok"]

    def hurry(self, milliseconds, topic, partition, value):
        self.producer.produce(topic, value, key=value.partition(":")[0], partition=int(partition))
        self.producer.flush(int(milliseconds) / 1000)
        return ["ok"]

    def offsets(self, *words):
        self.producer.send_offsets_to_transaction(places(words), self.consumer.consumer_group_metadata(), TRANSACTION_S)
        return ["ok"]

    def end(self, how):
        {"commit": self.producer.commit_transaction, "abort": self.producer.abort_transaction}[how](TRANSACTION_S)
        return ["ok"]

    def seek(self, *words):
        for place in places(words):
            self.consumer.seek(place)
        return ["ok"]

    def assign(self, *words):
        self.consumer.assign(places(words))
        return ["ok"]

    def _rebalanced(self, _, partitions):
        self.moved += partitions

    def subscribe(self, *topics):
        self.consumer.subscribe(list(topics), on_assign=self._rebalanced, on_revoke=self._rebalanced,
                                on_lost=self._rebalanced)
        return ["ok"]

    def poll(self, milliseconds):
        first = self.consumer.poll(int(milliseconds) / 1000)
        records = [first, *self.consumer.consume(10 * RECORDS_MAX if BULK else RECORDS_MAX, 0)] if first is not None else []
        moved, self.moved = self.moved, []
        return ["polled", len(moved), *(word for p in moved for word in (p.topic, p.partition)),
                *(word for r in records if not r.error()
                  for word in (r.topic(), r.partition(), r.offset(), r.value().decode()))]

    def commit(self, *words):
        for p in self.consumer.commit(offsets=places(words), asynchronous=False):
            if p.error:
                raise KafkaException(p.error)
        return ["ok"]

    def committed(self, *words):
        asked = [TopicPartition(topic, int(partition)) for topic, partition in zip(words[::2], words[1::2])]
        found = {}
        for p in self.consumer.committed(asked, timeout=TIMEOUT_S):
            if p.error:
                raise KafkaException(p.error)
            found[p.topic, p.partition] = max(p.offset, -1)
        return ["offsets", *(found[p.topic, p.partition] for p in asked)]

    def ends(self, *words):
        return ["offsets", *(self.consumer.get_watermark_offsets(TopicPartition(topic, int(partition)), timeout=TIMEOUT_S)[1]
                             for topic, partition in zip(words[::2], words[1::2]))]


def main():
    client = Client(*sys.argv[1:])
    for line in sys.stdin:
        name, *words = line.split()
        try:
            answer = getattr(client, name)(*words)
        except KafkaException as e:
            answer = ["error", e.args[0].code(), str(e.args[0].str()).replace("\n", " ")]
        print(*answer, flush=True)
    os._exit(0)  # without close: to the cluster, the client has crashed


if __name__ == "__main__":
    main()
