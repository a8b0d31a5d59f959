"""client.py BOOTSTRAP TOPIC ROLE [KEY=VALUE...]: a confluent-kafka client for topic_lifecycle.py.

The roles `consumer` and `share` print the values that they receive. The role `producer` sends each line of its input,
and prints it once it is acknowledged."""

import sys

import confluent_kafka

bootstrap, topic, role = sys.argv[1:4]
config = {"bootstrap.servers": bootstrap, "log_level": 0, **dict(word.split("=", 1) for word in sys.argv[4:])}


def show(error, record):
    print(f"error {error}" if error else record.value().decode(), flush=True)


if role == "producer":
    producer = confluent_kafka.Producer(config)
    for line in sys.stdin:
        producer.produce(topic, line.strip(), on_delivery=show)
        producer.flush()
else:
    consumer = (confluent_kafka.ShareConsumer if role == "share" else confluent_kafka.Consumer)(config)
    consumer.subscribe([topic])
    while True:
        for record in consumer.poll(0.5) if role == "share" else consumer.consume(100, 0.5):
            show(record.error(), record)
