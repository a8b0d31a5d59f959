#!/usr/bin/env python3
"""Applications move from a real Kafka to Cairn as "Migrate from Kafka" describes it, with no repeat and no gap: groups
of the Java client and of librdkafka with both group protocols, and Kafka Streams with exactly-once. The mirror connects
with key stores that keytool has made. Usage: move.py BUILD_DIR"""

import collections
import importlib
import json
import os
import pathlib
import re
import subprocess
import sys

from kafka_source import TESTS, KafkaSource

sys.path.append(str(TESTS / "interop"))

# isort: split
import libraries
import versus
from clients import Confluent2
from cluster import Deadline, TestFailure, check, say, wait_until
from mirrors import Target

LIMIT_S = 600
GROUPS = [(client, protocol) for client in ("java", "librdkafka") for protocol in ("classic", "consumer")]
APPLICATIONS = ("kept", "fresh")  # the first one keeps its state directory when it moves
STEP = 600  # records that are produced at a time, to "events" and to "words"
WORDS = 10

Confluent2().prepare()
sys.path.insert(0, Confluent2.home)
kafka = importlib.import_module("confluent_kafka")
kafka_admin = importlib.import_module("confluent_kafka.admin")


def same(what, got, wanted):
    repeated, missing = collections.Counter(got) - collections.Counter(wanted), set(wanted) - set(got)
    check(not repeated and not missing, "%s: extra %s, missing %s" % (what, list(repeated)[:9], list(missing)[:9]))


def consumer(bootstrap, group, protocol="classic"):
    config = {"group.id": group, "group.protocol": protocol, "auto.offset.reset": "earliest"}
    return kafka.Consumer({"bootstrap.servers": bootstrap, "enable.auto.commit": False, **config})


def poll(reader, count):
    messages, deadline = [], Deadline(LIMIT_S)
    while len(messages) < count:
        check(not deadline.passed(), "only %d of %d records came" % (len(messages), count))
        message = reader.poll(0.2)
        if message is not None and message.error() is None:
            messages.append(message)
    return messages


def read_topic(bootstrap, topic, count):
    reader = consumer(bootstrap, "reader")
    partitions = reader.list_topics(topic, LIMIT_S).topics[topic].partitions
    reader.assign([kafka.TopicPartition(topic, i, kafka.OFFSET_BEGINNING) for i in partitions])
    messages = poll(reader, count)
    reader.close()
    return messages


class Applications:
    def __init__(self, target):
        jars = libraries.jars(TESTS / "mirror/pom.xml", versus.VERSION)
        command = ["java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", jars + "/*"]
        self.java = target.spawn([*command, TESTS / "mirror/Move.java"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.dir = target.cluster.dir
        self.produced = 0
        self.read = {group: [] for group in GROUPS}

    def tell(self, *words):
        print(*words, file=self.java.stdin, flush=True)
        answer = self.java.stdout.readline().split()
        check(answer[:1] == ["ok"], "Move.java has ended; its message is above")
        return answer[1:]

    def produce(self, bootstrap):
        """In a transaction, after one that is aborted."""
        producer = kafka.Producer({"bootstrap.servers": bootstrap, "transactional.id": "feed"})
        producer.init_transactions(LIMIT_S)
        for aborted in True, False:
            producer.begin_transaction()
            for n in range(self.produced, self.produced + STEP):
                producer.produce("events", "aborted" if aborted else str(n), partition=n % 3)
                producer.produce("words", "aborted" if aborted else "w%d" % (n % WORDS), partition=n % 2)
            producer.flush(LIMIT_S)
            (producer.abort_transaction if aborted else producer.commit_transaction)(LIMIT_S)
        self.produced += STEP

    def consume(self, bootstrap, until):
        for (client, protocol), values in self.read.items():
            group, count = client + "-" + protocol, until - len(values)
            if client == "java":
                values += self.tell("consume", bootstrap, group, protocol, count)
                continue
            reader = consumer(bootstrap, group, protocol)
            reader.subscribe(["events"])
            values += [message.value().decode() for message in poll(reader, count)]
            reader.commit(asynchronous=False)
            reader.close()

    def start_streams(self, bootstrap, side):
        for name in APPLICATIONS:
            self.tell("start", bootstrap, name, "%s/%s-%s" % (self.dir, name, "" if name == "kept" else side))

    def wait_counts(self, bootstrap):
        for name in APPLICATIONS:
            read_topic(bootstrap, name + "-counts", self.produced)


def keytool(source, *words):
    subprocess.run(["keytool", "-J-Xmx64m", "-noprompt", *words], cwd=source.dir, check=True, capture_output=True)


def connection_file(source, kind):
    """Key store and trust store of this @kind. In JKS, the key has a password of its own."""
    key_password = "key-secret" if kind == "JKS" else "store-secret"
    export = ["openssl", "pkcs12", "-export", "-in", source.client_cert, "-inkey", source.client_key, "-name", "client"]
    subprocess.run([*export, "-passout", "pass:openssl", "-out", source.dir / "openssl.p12"], check=True)
    old = ["-srckeystore", "openssl.p12", "-srcstorepass", "openssl", "-srcalias", "client"]
    new = ["-destkeystore", "key." + kind, "-deststoretype", kind, "-deststorepass", "store-secret"]
    keytool(source, "-importkeystore", *old, *new, "-destkeypass", key_password)
    store = ["-keystore", "trust." + kind, "-storetype", kind, "-storepass", "changeit"]
    keytool(source, "-importcert", "-file", source.ca, *store)
    config = {
        "bootstrap.servers": source.bootstrap_of("SSL"),
        "security.protocol": "SSL",
        "ssl.truststore.location": "trust." + kind,
        "ssl.truststore.password": "changeit",
        "ssl.keystore.location": "key." + kind,
        "ssl.keystore.password": "store-secret",
        "ssl.key.password": key_password,
    }
    path = source.dir / (kind + ".properties")
    path.write_text("".join("%s=%s\n" % item for item in config.items()))
    return path


def create_mirror(source, target):
    jks = connection_file(source, "JKS")
    wrong = source.dir / "wrong.properties"
    for password, says in ("key-secret", "ssl.key.password"), ("store-secret", "password is wrong"):
        wrong.write_text(jks.read_text().replace(password, "wrong"))
        target.run("mirror check --source-config %s" % wrong, status=2, says=says)
    say(target.run("mirror check --source-config %s" % jks))
    target.run("mirror create old --source-config %s --topics 'events,words,(kept|fresh)-.*'" % jks)
    target.run("mirror update old --source-config %s" % connection_file(source, "PKCS12"))


def promote(source, target):
    """A consumer that is still at the source holds the promotion up."""
    late = consumer(source.bootstrap, "late")
    late.subscribe(["events"])
    poll(late, 1)
    late.commit(asynchronous=False)
    target.run("mirror promote old --wait 0")

    def waits_for_it():
        late.poll(0)
        status = json.loads(target.run("mirror status old --json"))
        check(status["promotion"] == "waiting", "promoted while a group had a member at the source")
        return any(note["code"] == "promotion_waits" and '"late"' in note["text"] for note in status["notes"])

    wait_until("the promotion waits for the group", waits_for_it, LIMIT_S, 0.5)
    late.close()
    target.until("mirror promote old --wait 60s", "Producers can write now")
    say(target.run("mirror status old"))


def go_back(source, target):
    """With the script of the manual."""
    script = re.search(r"```python\n(.*?)```", (TESTS.parent / "deploy/site/run/migrate.md").read_text(), re.S)[1]
    record = {"key_base64": "/wA=", "value": None, "headers": [{"key": "h", "value": "é"}], "partition": 2}
    target.run("produce --topic events --json", stdin=json.dumps(record) + "\n")
    exported = target.run("mirror export old --topic events")
    environment = {**os.environ, "PYTHONPATH": Confluent2.home}
    subprocess.run(
        [sys.executable, "-c", script, source.bootstrap], input=exported, text=True, env=environment, check=True
    )

    def contents(bootstrap):
        messages = read_topic(bootstrap, "events", 4 * STEP + 1)
        return [repr((m.partition(), m.key(), m.value(), m.headers() or None, m.timestamp())) for m in messages]

    same("Kafka after the way back", contents(source.bootstrap), contents(target.cluster.kafka_bootstrap()))


def run(source, target):
    old, new = source.bootstrap, target.cluster.kafka_bootstrap()
    topics = {"events": 3, "words": 2, **{name + "-counts": 2 for name in APPLICATIONS}}
    admin = kafka_admin.AdminClient({"bootstrap.servers": old})
    for future in admin.create_topics([kafka_admin.NewTopic(*item, 1) for item in topics.items()]).values():
        future.result(LIMIT_S)
    applications = Applications(target)
    applications.produce(old)
    applications.consume(old, STEP // 2)
    create_mirror(source, target)

    say("the applications work on Kafka; the internal topics of Streams appear after the mirror")
    applications.start_streams(old, "kafka")
    applications.produce(old)
    applications.consume(old, STEP + 7)
    applications.wait_counts(old)
    applications.tell("stop")
    applications.produce(old)  # nobody reads these in Kafka
    promote(source, target)

    say("the applications work on Cairn")
    applications.produce(new)
    applications.start_streams(new, "cairn")
    applications.consume(new, applications.produced)
    applications.wait_counts(new)
    applications.tell("stop")
    numbers = range(applications.produced)
    for group, values in applications.read.items():
        same("group %s-%s" % group, values, [str(n) for n in numbers])
    for name in APPLICATIONS:
        counts = target.run("consume --topic %s-counts" % name).split()
        same("application " + name, counts, ["w%d=%d" % (n % WORDS, n // WORDS + 1) for n in numbers])
    go_back(source, target)


def main():
    build_dir = str(pathlib.Path(sys.argv[1]).resolve())
    try:
        with KafkaSource(secure=True) as source, Target.of_new_cluster(build_dir, 3) as target:
            run(source, target)
    except TestFailure as failure:
        sys.exit("FAILED: %s" % failure)
    say("ok")


if __name__ == "__main__":
    main()
