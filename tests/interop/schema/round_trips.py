#!/usr/bin/env python3
"""Random records pass between Cairn and confluent-kafka's serializers: round_trips.py BUILD_DIR SCHEMAS [SEED]

For SCHEMAS schemas of each format, the deserializer must read the same value from the serializer's record, and from
what Cairn has written for
  - the value's JSON, over HTTP
  - the value's JSON, with cairn produce
  - the JSON that cairn consume shows for the serializer's record, with cairn produce
Every topic validates its records."""

import base64
import json
import random
import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1]), str(Path(__file__).resolve().parents[2] / "console")]

from scene import Scene, b64, check, same, say

# isort: split
from clients import Confluent2

Confluent2().prepare()
sys.path.insert(0, Confluent2.home)

from confluent_kafka.schema_registry import SchemaRegistryClient, avro, json_schema, protobuf  # noqa: E402
from confluent_kafka.serialization import MessageField, SerializationContext  # noqa: E402
from random_records import Avro, JsonSchema, Protobuf  # noqa: E402

VALUES = 12
ID_SIZE = 5


def serializers_of(schema, registry):
    if schema.format == "AVRO":
        return avro.AvroSerializer(registry, schema.text), avro.AvroDeserializer(registry, return_record_name=True)
    if schema.format == "JSON":
        return json_schema.JSONSerializer(schema.text, registry), json_schema.JSONDeserializer(None, None, registry)
    return (
        protobuf.ProtobufSerializer(schema.message, registry),
        protobuf.ProtobufDeserializer(schema.message, schema_registry_client=registry),
    )


def stored_values(s, topic, begin):
    records = s.read(topic, f"--from {begin}")
    return [base64.b64decode(r["value_base64"]) if "value_base64" in r else r["value"].encode() for r in records]


def try_schema(s, registry, schema, begin):
    """Returns the number of records that it has added to the topic."""
    topic = schema.format
    context = SerializationContext(topic, MessageField.VALUE)
    serialize, deserialize = serializers_of(schema, registry)
    samples = [(value, text) for value, text in (schema.sample() for _ in range(VALUES)) if text != "null"]
    if not samples:
        return 0
    theirs = [serialize(value, context) for value, _ in samples]
    texts = [text for _, text in samples]
    number = int.from_bytes(theirs[0][1:ID_SIZE], "big")

    body = "".join(json.dumps({"value": {"type": "BINARY", "data": b64(record)}}) for record in theirs)
    body += "".join(f'{{"value": {{"schema_id": {number}, "data": {text}}}}}' for text in texts)
    reports = s.text(f"/v3/clusters/{s.cluster_id}/topics/{topic}/records", "POST", body.encode()).split("\r\n")[:-1]
    for report, text in zip(reports, texts * 2, strict=True):
        check(json.loads(report)["error_code"] == 200, f"{text}: {report}")
    shown = [r["value"] for r in s.read(topic, f"--schema --from {begin} --count {len(texts)}")]
    version = s.api(f"/schemas/ids/{number}")
    s.api("/subjects/current/versions", "POST", {key: version.get(key) for key in ("schema", "schemaType")})
    s.run(f"produce --topic {topic} --schema current", stdin="\n".join(texts + shown))
    s.api("/subjects/current", "DELETE")

    ours = stored_values(s, topic, begin + len(texts))
    for text, their_record, our_record in zip(texts * 2 + shown, theirs * 3, ours, strict=True):
        if len(their_record) > ID_SIZE:  # the deserializer refuses its serializer's empty values
            wanted, got = (schema.plain(deserialize(record, context)) for record in (their_record, our_record))
            same(f"the value of {text}", got, wanted)
        if schema.format == "AVRO":  # the deserializer does not tell all branches of a union apart
            same(f"the bytes of {text}", our_record, their_record)
    return 4 * len(texts)


def main(build_dir, count, seed=None):
    seed = seed or str(random.getrandbits(32))
    with Scene(build_dir, nodes=1) as s:
        s.begin()
        s.cluster_id = s.api("/v3/clusters")["data"][0]["cluster_id"]
        s.api("/config", "PUT", {"compatibility": "NONE"})
        registry = SchemaRegistryClient({"url": f"http://127.0.0.1:{s.port()}"})
        for kind in Avro, JsonSchema, Protobuf:
            s.run(f"topic create {kind.format} --partitions 1 --config schema.validation.value=full")
            end = 0
            for i in range(int(count)):
                random.seed(f"{seed}/{i}")
                schema = kind()
                try:
                    end += try_schema(s, registry, schema, end)
                except Exception:
                    say(f"seed {seed}, schema {i}: {schema.text}")
                    raise
            say(f"{kind.format}: {end} records agree")


if __name__ == "__main__":
    main(*sys.argv[1:])
