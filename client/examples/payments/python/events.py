"""What the services in Python share. It is plain confluent-kafka: nothing here knows that the cluster is Cairn. They use
the groups and files of the services in C, so either can go on where the other has stopped. Only webhooks
cannot: in C it is a share group."""
import argparse
import fcntl
import json
import os
import sys

from confluent_kafka import Consumer, KafkaException, Producer

RESULTS = ("payment.charged", "payment.declined", "payment.refunded")


def parser_for(group, description):
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--kafka", default=os.environ.get("CAIRN_KAFKA", "127.0.0.1:9092"), help="bootstrap.servers")
    parser.add_argument("--group", default=group)
    parser.add_argument("--instance", default="1", help="a name for this copy, the same after a restart")
    return parser


def parse(record):
    """The event, or None. One bad record must not stop the service for ever."""
    try:
        event = json.loads(record.value())
        fields = [(event, "id", str), (event, "correlation_id", str), (event, "time", int)]
        if event["type"].startswith(("payment.", "fraud.")):
            fields.append((event["data"], "customer", str))
        if event["type"].startswith("payment."):
            fields += [(event["data"], "merchant", str), (event["data"], "currency", str), (event["data"], "amount", int)]
        if all(isinstance(where[name], kind) for where, name, kind in fields):
            return event
    except (ValueError, TypeError, KeyError, AttributeError):
        pass
    print(f"{record.topic()}/{record.partition()} offset {record.offset()} is not an event", file=sys.stderr)
    return None


def batches(arguments, topics, size=100):
    """Yields lists of (record, event). A batch is committed only after the caller has come back for the next one.
    It must take less than max.poll.interval.ms, which allows 3 s for each of 100 records."""
    consumer = Consumer({"bootstrap.servers": arguments.kafka, "group.id": arguments.group,
                         "group.instance.id": arguments.instance, "auto.offset.reset": "earliest",
                         "enable.auto.offset.store": False, "auto.commit.interval.ms": 250})
    consumer.subscribe(topics)
    while True:
        records = consumer.consume(size, timeout=0.2)
        for record in records:
            if record.error():
                raise KafkaException(record.error())
        if records:
            yield [(record, event) for record in records if (event := parse(record))]
        for last in {(record.topic(), record.partition()): record for record in records}.values():
            consumer.store_offsets(last)


class Writer:
    def __init__(self, arguments):
        # librdkafka's default partitioner would put a key into another partition than libcairn and Java do.
        self.producer = Producer({"bootstrap.servers": arguments.kafka, "enable.idempotence": True,
                                  "partitioner": "murmur2_random"})

    def write(self, topic, key, value, headers):
        """Returns when the record is durable."""
        errors = []
        self.producer.produce(topic, key=key, value=value, headers=headers,
                              on_delivery=lambda error, _: errors.append(error))
        self.producer.flush()
        if errors != [None]:
            raise KafkaException(*errors)


class Journal:
    """A file of JSON lines in which each id occurs once, whenever the program is killed."""

    def __init__(self, path):
        self.file = open(path, "a+b")
        fcntl.flock(self.file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        self.file.seek(0)
        whole = [line for line in self.file if line.endswith(b"\n")]
        self.file.truncate(sum(map(len, whole)))  # a crash can leave half a line; its record comes again
        self.ids = {json.loads(line)["id"] for line in whole}

    def add(self, **line):
        if line["id"] not in self.ids:
            self.ids.add(line["id"])
            self.file.write(json.dumps(line).encode() + b"\n")

    def sync(self):
        self.file.flush()
        os.fdatasync(self.file)
