#!/usr/bin/env python3
"""Field-level encryption with confluent-kafka's serializers and their local KMS: encryption.py BUILD_DIR [PART]...

  restores    single topics, into the same and into another running cluster; a whole cluster
  conflicts   a restore or an import meets another key under the same name
  mirrors     a source that fails and has shared KEKs; promotion; reversal
  failover    keys that a forced promotion has missed, with the manual's recipe
  moves       schedule topics, retries and dead letters, with the manual's recipe
  export      cairn export names the keys, and its advice works

Each serializer and deserializer is new, so it has no cached key."""

import functools
import http.server
import json
import os
import pathlib
import re
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from unittest import mock

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "../../integration")]

import clients  # noqa: E402
import libraries  # noqa: E402
from cairntest.stored import files_with  # noqa: E402
from cluster import check, newest_version, say, wait_until  # noqa: E402
from locksmith import Locksmith  # noqa: E402
from mirror_sync import call, registry_url  # noqa: E402
from mirrors import LIMIT_S, same  # noqa: E402

# The extra "rules" would also bring the SDKs of three clouds.
sys.path.insert(0, libraries.python_packages(clients.Confluent2.requirement, "hkdf==0.0.3", "tink==1.16.*"))

from confluent_kafka import Consumer, Producer, TopicPartition  # noqa: E402
from confluent_kafka.schema_registry import SchemaRegistryClient, avro, json_schema, protobuf  # noqa: E402
from confluent_kafka.schema_registry.confluent import meta_pb2  # noqa: E402
from confluent_kafka.schema_registry.rule_registry import RuleRegistry  # noqa: E402
from confluent_kafka.schema_registry.rules.encryption import encrypt_executor  # noqa: E402
from confluent_kafka.schema_registry.rules.encryption.localkms.local_client import LocalKmsClient  # noqa: E402
from confluent_kafka.schema_registry.rules.encryption.localkms.local_driver import LocalKmsDriver  # noqa: E402
from confluent_kafka.serialization import MessageField, SerializationContext, SerializationError  # noqa: E402
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory  # noqa: E402

CARD, SHOP = "4111-1111-1111-1111", "the-visible-shop"
KEKS = "/dek-registry/v1/keks"
TAGS = {"confluent:tags": ["PCI"]}
NUMBER = {"type": "string", "pattern": "^[0-9-]+$", "maxLength": 19}
FIELDS = [{"name": "shop", "type": "string"}, {"name": "card", "type": "string"}]
PLAIN_AVRO = {"type": "record", "name": "Pay", "fields": FIELDS}
TAGGED_AVRO = {**PLAIN_AVRO, "fields": [FIELDS[0], FIELDS[1] | TAGS]}
PROTO = """syntax = "proto3"; import "confluent/meta.proto";
message Pay { string shop = 1; string card = 2 [(confluent.field_meta).tags = "PCI"]; }"""


def json_type(card):
    return {"title": "Pay", "type": "object", "properties": {"shop": {"type": "string", "maxLength": 20}, "card": card}}


def rule_set(where="domainRules", kind="ENCRYPT", **params):
    params = {"kek.name": "cards", "kms.type": "local-kms", "kms.key.id": "key"} | params
    rule = {"name": "pci", "kind": "TRANSFORM", "mode": "WRITEREAD", "type": kind, "tags": ["PCI"]}
    return {where: [rule | {"params": {"encrypt." + name: value for name, value in params.items()}}]}


TOPICS = {  # the format, the schema, its rules, and its metadata
    "avro": ("AVRO", TAGGED_AVRO, rule_set(), None),
    "json": ("JSON", json_type(NUMBER | TAGS), rule_set(**{"dek.algorithm": "AES256_SIV"}), None),
    "proto": ("PROTOBUF", PROTO, rule_set(**{"dek.algorithm": "AES128_GCM"}), None),
    "paths": ("JSON", json_type(NUMBER), rule_set(), {"tags": {"**.card": ["PCI"]}, "properties": {"major": "1"}}),
    "rotated": ("AVRO", TAGGED_AVRO, rule_set(**{"dek.expiry.days": "1"}), None),
    "whole": ("AVRO", PLAIN_AVRO, rule_set("encodingRules", "ENCRYPT_PAYLOAD"), None),
}


def message_class():
    file = descriptor_pb2.FileDescriptorProto(name="pay.proto", syntax="proto3", dependency=[meta_pb2.DESCRIPTOR.name])
    fields = file.message_type.add(name="Pay").field
    for number, name in enumerate(("shop", "card"), 1):
        fields.add(name=name, number=number, type="TYPE_STRING", label="LABEL_OPTIONAL")
    fields[1].options.Extensions[meta_pb2.field_meta].tags.append("PCI")
    pool = descriptor_pool.Default()
    return message_factory.GetMessageClass(
        pool.AddSerializedFile(file.SerializeToString()).message_types_by_name["Pay"]
    )


PAY = message_class()


class Application:
    """@days: how far its clock is ahead."""

    def __init__(self, side, node=1, days=0):
        self.side = side
        self.now = lambda: int(1000 * (time.time() + days * 86400))
        self.fields = encrypt_executor.FieldEncryptionExecutor(self)
        rules = RuleRegistry()
        rules.register_executor(self.fields)
        rules.register_executor(encrypt_executor.EncryptionExecutor(self))
        url = f"http://127.0.0.1:{side.http_port(side.cluster.nodes[node])}"
        self.options = {
            "schema_registry_client": SchemaRegistryClient({"url": url}),
            "rule_conf": {"secret": "the master secret"},
            "rule_registry": rules,
        }

    def encode(self, topic, conf=None, schema=None):
        kind, value = TOPICS[topic.split(":")[-1]][0], {"shop": SHOP, "card": CARD}
        options = self.options | {"conf": conf or {"auto.register.schemas": False, "use.latest.version": True}}
        context = SerializationContext(topic, MessageField.VALUE)
        if kind == "PROTOBUF":
            return protobuf.ProtobufSerializer(PAY, **options)(PAY(**value), context)
        if kind == "JSON":  # This serializer would validate the ciphertext.
            options["conf"] |= {"validate": False}
        serializer = avro.AvroSerializer if kind == "AVRO" else json_schema.JSONSerializer
        return serializer(schema_str=schema, **options)(value, context)

    def decode(self, topic, kind, value):
        context = SerializationContext(topic, MessageField.VALUE)
        if kind == "PROTOBUF":
            return protobuf.ProtobufDeserializer(PAY, **self.options)(value, context).card
        reader = avro.AvroDeserializer if kind == "AVRO" else json_schema.JSONDeserializer
        return reader(schema_str=None, **self.options)(value, context)["card"]


@functools.cache
def producer_of(side):
    return Producer({"bootstrap.servers": side.cluster.kafka_bootstrap(), "enable.idempotence": True, "log_level": 0})


def produce(side, topic, *values):
    errors = []
    producer = producer_of(side)
    for value in values:
        producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error and error.name()))
    producer.flush(LIMIT_S)
    return errors


def write(side, topic, *values):
    check(not any(CARD.encode() in value for value in values), "the serializer has not encrypted " + topic)
    same("the results in " + topic, produce(side, topic, *values), [None] * len(values))


def fetch(side, topic, count):
    consumer = Consumer(
        {
            "bootstrap.servers": side.cluster.kafka_bootstrap(),
            "group.id": "unused",
            "enable.auto.commit": False,
            "fetch.wait.max.ms": 20,
        }
    )
    consumer.assign([TopicPartition(topic, 0, 0)])
    messages = consumer.consume(count, LIMIT_S)
    consumer.close()
    same("the records in " + topic, len(messages), count)
    return messages


def read(side, topic, count, original=None):
    values = [message.value() for message in fetch(side, topic, count)]
    kind = TOPICS[original or topic][0]
    same("the cards in " + topic, [Application(side).decode(topic, kind, value) for value in values], [CARD] * count)


def create(side, topic):
    kind, schema, rules, metadata = TOPICS[topic]
    text = schema if kind == "PROTOBUF" else json.dumps(schema)
    body = {"schemaType": kind, "schema": text, "ruleSet": rules, "metadata": metadata}
    same("the registration", call(side, f"/subjects/{topic}-value/versions?normalize=true", body)[0], 200)
    side.run(f"topic create {topic} --partitions 1 --config schema.validation.value=full")


def race(side, topic, days):
    """Both producers find no key, and send theirs to different nodes."""
    barrier = threading.Barrier(2, timeout=LIMIT_S)
    client_class = encrypt_executor.DekRegistryClient
    register = client_class.register_dek

    def register_together(*arguments, **options):
        barrier.wait()
        return register(*arguments, **options)

    with mock.patch.object(client_class, "register_dek", register_together), ThreadPoolExecutor() as pool:
        values = list(pool.map(lambda node: Application(side, node, days).encode(topic), (1, 2)))
    write(side, topic, *values)


def fill(side):
    for topic in TOPICS:
        create(side, topic)
        race(side, topic, 0)
    race(side, "rotated", 2)
    same("the versions", call(side, KEKS + "/cards/deks/rotated-value/versions"), (200, [1, 2]))
    by_metadata = {"auto.register.schemas": False, "use.latest.with.metadata": {"major": "1"}}
    write(side, "paths", Application(side).encode("paths", by_metadata))
    # Such a producer runs no rules. But the versions that it registers must not switch them off for the others.
    for schema in TAGGED_AVRO, TAGGED_AVRO | {"doc": "another version"}:
        Application(side).encode("avro", {"auto.register.schemas": True}, json.dumps(schema))
        write(side, "avro", Application(side).encode("avro"))
    body = {"schema": json.dumps(TAGGED_AVRO), "ruleSet": rule_set()}
    same("the registration", call(side, "/subjects/:.east:avro-value/versions", body)[0], 200)
    value = Application(side).encode(":.east:avro")
    same("the card of a context", Application(side).decode(":.east:avro", "AVRO", value), CARD)


def read_all(side):
    for topic in TOPICS:
        read(side, topic, {"avro": 4, "rotated": 4, "paths": 3}.get(topic, 2))


def unreadable(side, bucket):
    for folder in side.cluster.dir, bucket:
        check(files_with(folder, SHOP), "the clear field is not found in " + folder)
        same("the files with the card", files_with(folder, CARD), [])
    for topic in TOPICS:
        shown = side.get(side.cluster.nodes[1], f"/api/v1/topics/{topic}/records?schema=true", None)
        shown += side.run("consume --schema --json --topic " + topic, "plain")
        check(CARD not in shown and (topic == "whole" or shown.count(SHOP) >= 4), shown)
        same("the records found", side.run(f"consume --schema --topic {topic} --value-contains {CARD}"), "")
    value = Application(side).encode("avro")
    other = LocalKmsClient("another secret")  # The library keeps the first KMS client of a process.
    with mock.patch.object(encrypt_executor, "kms_client_from_uri", lambda _: other), suppress(SerializationError):
        check(False, "another secret reads " + Application(side).decode("avro", "AVRO", value))
    record = {"shop": SHOP, "card": CARD}
    side.run("produce avro --schema avro-value", stdin=json.dumps(record), status=1, says="clear text")
    check("clear text" in call(side, "/subjects/avro-value/versions/latest/encode", record)[1]["message"], "encoded")
    value = Application(side).encode("json")  # Only ciphertext is exempt from validation, and only in its field.
    for change in {"card": "neither"}, {"shop": "A" * 24}:
        wrong = value[:5] + json.dumps(json.loads(value[5:]) | change).encode()
        same("the result", produce(side, "json", wrong), ["INVALID_RECORD"])


def register_other_key(side, subject):
    call(side, KEKS, {"name": "cards", "kmsType": "local-kms", "kmsKeyId": "key"})
    same("the other key", call(side, f"{KEKS}/cards/deks/{subject}", {"encryptedKeyMaterial": "AAAA"})[0], 200)


def cluster(build_dir, nodes=1):
    return Locksmith.of_new_cluster(build_dir, nodes)


def restores(build_dir, source, bucket):
    restore = f"restore --from file://{bucket} "
    source.run(restore + "--topic rotated --as copy")
    source.run("restore finish")
    read(source, "copy", 4, "rotated")
    with cluster(build_dir) as target:
        target.until("cluster upgrade", f"version {newest_version()}")
        target.run(restore + "--topic avro")
        schemas = [line for line in source.run("schema export").splitlines(True) if "NOOP" not in line]
        target.run("schema import", stdin="".join(schemas))  # A single topic comes without them.
        read(target, "avro", 4)
        target.run("restore cancel --yes")
        same("the key that stays", *(call(side, KEKS + "/cards/deks/rotated-value") for side in (source, target)))
        target.run(restore)
        target.run("restore finish")
        read_all(target)


def conflicts(build_dir, source, bucket):
    restore = f"restore --from file://{bucket} "
    register_other_key(source, "taken-value")
    source.run(restore + "--topic avro --as taken", status=1, says="choose another name")
    with cluster(build_dir) as target:
        target.until("cluster upgrade", f"version {newest_version()}")
        register_other_key(target, "whole-value")
        for options in "--dry-run", "", "--topic avro --as other":
            target.run(restore + options, status=1, says='DEK 1 of subject "whole-value"')
        exported = source.run("schema export")
        for _ in range(2):
            target.run("schema import", stdin=exported, status=1, says="1 of the records could not be imported")
        same("the card", Application(target).decode("rotated", "AVRO", Application(source).encode("rotated")), CARD)


def hosted_registry(side, faults):
    """Answers as Confluent's registry does for a shared KEK. @faults: a part of a path, and its response."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            status, body = next((v for k, v in dict(faults).items() if k in self.path), None) or call(side, self.path)
            if "kmsType" in body:
                body |= {"shared": True, "kmsProps": {"token.id": "the-vault-token", "namespace": "n"}}
            if "encryptedKeyMaterial" in body:
                body |= {"keyMaterial": "the-unwrapped-key", "deleted": True}
            self.send_response(status)
            self.end_headers()
            self.wfile.write(json.dumps(body).encode())

        def log_message(self, *args):
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.server_port}"


def mirrors(build_dir, source, _bucket):
    with cluster(build_dir) as standby:
        standby.until("cluster upgrade", f"version {newest_version()}")
        faults = {
            "/deks/rotated-value/versions/2": (500, {}),
            "/config/avro-value": (200, {"defaultRuleSet": rule_set()}),
        }
        standby.run(
            f"mirror create east --from {source.cluster.kafka_bootstrap()} --registry {hosted_registry(source, faults)}"
        )
        for text in "HTTP status 500", "default or override rule set", "access to the KMS":
            standby.until("mirror describe east", text)
        check("ready;" not in standby.attempt("mirror describe east")[1], "it is ready without a key")
        refusal = call(standby, KEKS + "/cards/deks/rotated-value", {"version": 2, "encryptedKeyMaterial": "AAAA"})
        check(refusal[0] == 422 and "belongs to mirror" in refusal[1]["message"], refusal)
        faults.clear()
        write(source, "rotated", Application(source, days=4).encode("rotated"))
        standby.run("mirror promote east --wait 120s", says="Promoted")
        read_all(standby)
        read(standby, "rotated", 5)
        for secret in "the-vault-token", "the-unwrapped-key":
            same("the files with " + secret, files_with(secret, standby.cluster.dir), [])

        write(standby, "rotated", Application(standby, days=6).encode("rotated"))
        for side, material in (source, "AAAA"), (standby, "BBBB"):
            call(side, KEKS + "/cards/deks/both", {"encryptedKeyMaterial": material})
        places = f"--source {standby.cluster.bootstrap()} --from {standby.cluster.kafka_bootstrap()}"
        source.run(f"mirror reverse east {places} --registry {registry_url(standby)} --keep-both-keys")
        path = KEKS + "/cards/deks/rotated-value/versions/4"
        wait_until("the new key is copied back", lambda: call(source, path) == call(standby, path), LIMIT_S, 0.2)
        read(source, "rotated", 6)
        source.until("cluster check", 'DEK 1 of subject "both"')
        source.until("mirror describe east", "blocked")


def recipe(side, page):
    """The names that the last Python block of the manual's @page defines."""
    options = Application(side).options
    latest = {"auto.register.schemas": False, "use.latest.version": True}
    names = {
        "serialize": avro.AvroSerializer(schema_str=None, conf=latest, **options),
        "deserialize": avro.AvroDeserializer(schema_str=None, **options),
    }
    text = pathlib.Path(HERE, "../../../deploy/site", page).read_text()
    exec(re.findall(r"```python\n(.*?)```", text, re.DOTALL)[-1], names)
    return names


def create_avro(side, topic):
    TOPICS[topic] = TOPICS["avro"]
    create(side, topic)


def moves(build_dir, _source, _bucket):
    with cluster(build_dir) as side, mock.patch.dict(TOPICS):
        side.until("cluster upgrade", f"version {newest_version()}")
        create_avro(side, "cards")
        side.run("schedule create cards.timers --target cards")
        call(side, KEKS, {"name": "cards", "kmsType": "local-kms", "kmsKeyId": "key"})
        refusal = call(side, KEKS + "/cards/deks/cards.timers-value", {"encryptedKeyMaterial": "AAAA"})
        check(refusal[0] == 422 and 'target\'s name, "cards"' in refusal[1]["message"], refusal)
        manual, producer = recipe(side, "protect/field-encryption.md"), producer_of(side)
        manual["schedule"](producer, "order-7", {"shop": SHOP, "card": CARD}, int(time.time() * 1000))
        write(side, "cards", Application(side).encode("cards"))
        read(side, "cards", 2)

        side.run("group retries charging on --from earliest")
        side.run("config alter group.charging.retry.backoff.ms=100")
        message = fetch(side, "cards", 1)[0]
        for topic, count, final in ("charging.retry", 1, []), ("charging.retry", 2, []), ("dlq.charging", 1, ["1"]):
            same("the card", manual["decrypt"](message)["card"], CARD)
            headers = [*(message.headers() or []), ("failed_at", f"{message.topic()}/0/{message.offset()}")]
            headers += [("failure_final", value) for value in final]
            producer.produce("charging.failed", message.value(), message.key(), headers=headers)
            producer.flush(LIMIT_S)
            message = fetch(side, topic, count)[-1]
        same("the dead letter's card", manual["decrypt"](message)["card"], CARD)


def export(build_dir, source, _bucket):
    document = source.run("export")
    for text in "KEK cards of encrypted fields", *(f"the DEKs of subject {t}-value under KEK cards" for t in TOPICS):
        check("# Left out: " + text in document, document)
    with cluster(build_dir) as target:
        target.until("cluster upgrade", f"version {newest_version()}")
        check("KEK" not in target.run("export"), "it names keys that do not exist")
        path = pathlib.Path(target.cluster.dir, "schemas.yaml")
        path.write_text(document[document.index("\nschemas:") :])
        target.run(f"apply {path}")
        target.run("schema import", stdin=source.run("schema export"))
        same("the card", Application(target).decode("avro", "AVRO", Application(source).encode("avro")), CARD)


def failover(build_dir, _source, _bucket):
    with cluster(build_dir) as old, cluster(build_dir) as new, mock.patch.dict(TOPICS):
        for side in old, new:
            side.until("cluster upgrade", f"version {newest_version()}")
        for topic in "late", "missed":
            create_avro(old, topic)
        new.run(f"mirror create east --from {old.cluster.kafka_bootstrap()} --registry {registry_url(old)}")
        new.until("mirror describe east", "east, following")
        for topic in "late", "missed":
            new.until("schema list", topic + "-value")
            new.until("topic list", topic)
        new.run("mirror promote east --force", says="keys of encrypted fields")
        for side, topic in (old, "late"), (old, "missed"), (new, "late"):
            write(side, topic, Application(side).encode(topic))

        conflict = 'DEK 1 of subject "late-value" (KEK "cards", AES256_GCM) differs'
        for text in conflict, "Do not replay", 'lacks DEK 1 of subject "missed-value"':
            new.run("mirror export east --source " + old.cluster.bootstrap(), says=text)
        saved = os.path.join(old.cluster.dir, "saved.jsonl")
        places = f"--source {new.cluster.bootstrap()} --from {new.cluster.kafka_bootstrap()}"
        reverse = f"mirror reverse west {places} --registry {registry_url(new)} --save {saved}"
        old.run(reverse, status=1, says=conflict)
        check("west" not in old.run("mirror list") and not os.path.exists(saved), "the refusal has changed something")
        same("the subjects with keys", call(new, KEKS + "/cards/deks"), (200, ["late-value"]))
        read(old, "late", 1)

        status, _, errors = old.attempt(reverse + " --keep-both-keys")
        check(status == 0 and "Do not replay" in errors, errors)
        old_name, new_name = re.findall(r'in both clusters as "(late\.\w{8})-value"', errors)
        recipe(new, "reference/mirrors.md")["encrypt_again"](saved, "late", old_name)
        new.run(f"produce --replay {saved}.new")
        read(new, "late", 2)
        for side in old, new:
            read(side, "missed", 1)
        cards = [Application(old).decode(new_name, "AVRO", message.value()) for message in fetch(old, "late", 2)]
        same("the cards on the old primary", cards, [CARD] * 2)

        old.run("mirror promote west --force")
        for side in old, new:  # In the other direction, with a KEK that no new subject can settle.
            call(side, KEKS, {"name": "other", "kmsType": "local-kms", "kmsKeyId": side.cluster.dir})
        places = f"--source {old.cluster.bootstrap()} --from {old.cluster.kafka_bootstrap()}"
        reverse = f"mirror reverse east {places} --registry {registry_url(old)} --keep-both-keys"
        new.run(reverse, status=1, says='KEK "other" differs')


PARTS = {part.__name__: part for part in (restores, conflicts, export, mirrors, failover, moves)}


def main(build_dir, *parts):
    build_dir = os.path.abspath(build_dir)
    LocalKmsDriver.register()
    with cluster(build_dir, 3) as source, tempfile.TemporaryDirectory() as bucket:
        source.until("cluster upgrade", f"version {newest_version()}")
        source.run(f"config set bucket.url=file://{bucket} backup.pause.max.ms=5000 backup.interval.ms=3600000")
        fill(source)
        source.cluster.power_cut()
        source.cluster.restart_all()
        source.cluster.wait_formed()
        read_all(source)
        source.until("backup now", "Took restore point")
        unreadable(source, bucket)
        for part in parts or PARTS:
            say(part)
            PARTS[part](build_dir, source, bucket)
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 1 else __doc__)
