"""The serializers of confluent-kafka for Python. ../serializers.py says what it reads and answers."""
import sys

from confluent_kafka.schema_registry import SchemaRegistryClient, avro, json_schema, protobuf
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory


def message_class(name):
    file = descriptor_pb2.FileDescriptorProto(name="item.proto", syntax="proto3")
    file.message_type.add(name=name).field.add(name="item", number=1, type="TYPE_STRING", label="LABEL_OPTIONAL")
    return message_factory.GetMessageClass(descriptor_pool.DescriptorPool().Add(file).message_types_by_name[name])


def serve(verb, kind, topic, name, data):
    registry = SchemaRegistryClient({"url": sys.argv[1]})
    context = SerializationContext(topic, MessageField.VALUE)
    if kind == "PROTOBUF":
        message = message_class(name)
        if verb == "write":
            return protobuf.ProtobufSerializer(message, registry)(message(item=name), context).hex()
        return protobuf.ProtobufDeserializer(message, None, registry)(bytes.fromhex(data), context).item
    if verb == "write":
        writer = avro.AvroSerializer(registry, data) if kind == "AVRO" else json_schema.JSONSerializer(data, registry)
        return writer({"item": name}, context).hex()
    reader = avro.AvroDeserializer(registry) if kind == "AVRO" else json_schema.JSONDeserializer(None, None, registry)
    return reader(bytes.fromhex(data), context)["item"]


for line in sys.stdin:
    try:
        print(serve(*line.split(maxsplit=4)), flush=True)
    except Exception as e:  # the test must see every exception of the client
        print("error", repr(e), flush=True)
