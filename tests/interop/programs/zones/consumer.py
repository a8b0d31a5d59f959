"""librdkafka for zones.py: prints the committed records of a topic, as a consumer in a rack."""

import json
import sys

from confluent_kafka import Consumer, KafkaError, TopicPartition

bootstrap, topic, rack, timeout_ms = (argument.split("=", 1)[1] for argument in sys.argv[2:])
consumer = Consumer(
    {
        "bootstrap.servers": bootstrap,
        "group.id": "unused",
        "client.rack": rack,
        "isolation.level": "read_committed",
        "auto.offset.reset": "error",
        "enable.auto.commit": False,
        "socket.timeout.ms": int(timeout_ms),
        "socket.connection.setup.timeout.ms": int(timeout_ms),
    }
)
partitions = consumer.list_topics(topic, 120).topics[topic].partitions
consumer.assign([TopicPartition(topic, p, 0) for p in partitions])
while True:
    message = consumer.poll(1)
    if message is None:
        continue
    error = message.error()
    if error is None:
        print(json.dumps({"p": message.partition(), "o": message.offset(), "v": message.value().decode()}), flush=True)
    elif error.code() not in (KafkaError._TRANSPORT, KafkaError._TIMED_OUT, KafkaError._ALL_BROKERS_DOWN):
        print(json.dumps({"failed": str(error)}), flush=True)
        sys.exit(1)
