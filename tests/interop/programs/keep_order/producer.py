"""producer.py LIBRARY BOOTSTRAP: writes each line of its input to "orders". The key is the first word."""

import importlib
import os
import sys


def with_librdkafka(bootstrap):
    library = importlib.import_module("confluent_kafka")
    producer = library.Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "log_level": 0})
    for line in sys.stdin.buffer:
        producer.produce("orders", line.strip(), line.split()[0])
    producer.flush()


def with_transactions(bootstrap):
    """librdkafka, with 25 records in each transaction."""
    library = importlib.import_module("confluent_kafka")
    producer = library.Producer({"bootstrap.servers": bootstrap, "transactional.id": str(os.getpid()), "log_level": 0})
    producer.init_transactions()
    producer.begin_transaction()
    for count, line in enumerate(sys.stdin.buffer, 1):
        producer.produce("orders", line.strip(), line.split()[0])
        if count % 25 == 0:
            producer.commit_transaction()
            producer.begin_transaction()
    producer.commit_transaction()


def with_kafka_python(bootstrap):
    """Its retries keep their order only with one request in flight."""
    library = importlib.import_module("kafka")
    producer = library.KafkaProducer(
        bootstrap_servers=bootstrap.split(","),
        acks="all",
        retries=1000,
        max_in_flight_requests_per_connection=1,
        metadata_max_age_ms=30000,  # it is not disconnected
    )
    for line in sys.stdin.buffer:
        producer.send("orders", value=line.strip(), key=line.split()[0])
    producer.flush()


PRODUCERS = {"librdkafka": with_librdkafka, "transactions": with_transactions, "kafka-python": with_kafka_python}
PRODUCERS[sys.argv[1]](sys.argv[2])
