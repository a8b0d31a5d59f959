"""A Kafka producer that writes numbered records until it is stopped, and then checks that the topic has them all."""

import collections
import threading

import confluent_kafka
from kubelets import LIMIT_S, check, until

PARTITIONS = 6


class Producer(threading.Thread):
    def __init__(self, topic, settings):
        super().__init__(daemon=True)
        self.topic = topic
        self.settings = settings | {"log_level": 0}
        self.stopping = threading.Event()
        self.sent = 0
        self.acknowledged = collections.Counter()  # by partition
        self.errors = []
        self.start()

    def on_delivery(self, error, message):
        if error:
            self.errors.append(error)
        else:
            self.acknowledged[message.partition()] += 1

    def run(self):
        producer = confluent_kafka.Producer(self.settings | {"enable.idempotence": True, "message.timeout.ms": 0})
        while not self.stopping.wait(0.1):
            producer.produce(self.topic, str(self.sent), partition=self.sent % PARTITIONS, on_delivery=self.on_delivery)
            self.sent += 1
            producer.poll(0)
        producer.flush(LIMIT_S)

    def await_progress(self):
        """Waits until every partition has acknowledged records that were produced after this call."""
        goal = self.sent // PARTITIONS + 10
        until(f"{self.topic} is writable", lambda: all(self.acknowledged[p] >= goal for p in range(PARTITIONS)))

    def stop_and_verify(self):
        """Returns the number of records."""
        self.await_progress()
        self.stopping.set()
        self.join()
        check(not self.errors, f"{self.topic}: {len(self.errors)} records failed: {self.errors[:3]}")
        check(self.acknowledged.total() == self.sent, f"{self.topic}: some records were never acknowledged")
        return self.verify()

    def verify(self):
        consumer = confluent_kafka.Consumer(self.settings | {"group.id": "verify", "enable.partition.eof": True})
        for partition in range(PARTITIONS):
            consumer.assign([confluent_kafka.TopicPartition(self.topic, partition, 0)])
            found = []
            while (message := consumer.poll(LIMIT_S)) is not None and not message.error():
                found.append(int(message.value()))
            wanted = list(range(partition, self.sent, PARTITIONS))
            check(
                found == wanted, f"{self.topic}/{partition} has {len(found)} records instead of {len(wanted)} in order"
            )
        consumer.close()
        return self.sent
