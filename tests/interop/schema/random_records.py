"""Random schemas of all three formats, and values for them.

Each class has the schema's text and makes samples. A sample is a value as confluent-kafka's serializer takes it, and
its JSON for Cairn. plain() turns a value into something that can be compared."""

import datetime
import decimal
import itertools
import json
import math
import random
import re
import struct
import uuid
from collections import namedtuple

from google.protobuf import (
    descriptor_pb2,
    descriptor_pool,
    duration_pb2,
    json_format,
    message_factory,
    struct_pb2,
    timestamp_pb2,
    wrappers_pb2,
)

EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
NUMBERS = itertools.count()
Kind = namedtuple("Kind", "schema name make")  # make() returns a value and its JSON


class Literal(str):
    """A JSON number that is written with exactly these digits."""

    __slots__ = ()


def dumps(value):
    if isinstance(value, dict):
        return "{" + ",".join(f"{dumps(key)}:{dumps(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(dumps, value)) + "]"
    return value if isinstance(value, Literal) else json.dumps(value, ensure_ascii=random.random() < 0.5)


def some(make, most=3):
    return [make() for _ in range(random.randint(0, most))]


def text():
    words = ["", "null", "string", "map", "12.5", "NaN", "2026-03-01"]
    return random.choice([random.choice(words), "".join(some(lambda: random.choice('ab "\\/\n\0\x7f<éÿ€\u2028😀'), 6))])


def member_name():
    """Cairn refuses U+0000 in the name of a JSON member."""
    return text().replace("\0", "")


def integer(bits, *, signed=True):
    low, high = (-(2 ** (bits - 1)), 2 ** (bits - 1) - 1) if signed else (0, 2**bits - 1)
    return random.choice([low, high, 0, 1, random.randint(low, high), random.randint(low, high) >> bits // 2])


def real(code):
    """@code: "f" or "d", as in struct."""
    anything = struct.unpack(code, random.randbytes(struct.calcsize(code)))[0]
    anything = math.nan if math.isnan(anything) else anything  # JSON has only one NaN
    usual = [0.0, -0.0, 0.1, 2.5, 100.0, 1e20, 2.0**63, 3.4028234663852886e38, math.inf, -math.inf, math.nan]
    return struct.unpack(code, struct.pack(code, random.choice([anything, random.choice(usual)])))[0]


def plain(value):
    if isinstance(value, dict):
        return {key: plain(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [plain(item) for item in value]
    return (type(value).__name__, repr(value) if isinstance(value, float) else value)


# ---- Avro. The JSON is in Avro's own encoding ----


def avro_real(code):
    number = real(code)
    return number, number if math.isfinite(number) else json.dumps(number)


def avro_bytes(size):
    data = random.randbytes(size)
    return data, data.decode("latin1")


def avro_decimal(base):
    precision = random.randint(1, 38)
    scale = random.randint(0, precision)

    def make():
        limit = 10 ** random.randint(1, precision)
        amount = decimal.Decimal(f"{random.randrange(1 - limit, limit)}e-{scale}")
        return amount, Literal(amount) if limit <= 10**15 and random.random() < 0.5 else str(amount)

    schema = base | {"logicalType": "decimal", "precision": precision, "scale": scale}
    return Kind(schema, base.get("name", "bytes"), make)


def avro_time():
    base, logical, unit_us, part = random.choice(
        [
            ("int", "date", 1, datetime.datetime.date),
            ("int", "time-millis", 1000, datetime.datetime.time),
            ("long", "time-micros", 1, datetime.datetime.time),
            ("long", "timestamp-millis", 1000, lambda t: t),
            ("long", "timestamp-micros", 1, lambda t: t),
            ("long", "local-timestamp-micros", 1, lambda t: t.replace(tzinfo=None)),
        ]
    )

    def make():
        micros = random.randrange(-6 * 10**16, 25 * 10**16) // unit_us * unit_us
        value = part(EPOCH + datetime.timedelta(microseconds=micros))
        return value, value.isoformat()

    return Kind({"type": base, "logicalType": logical}, base, make)


def avro_leaf():
    name, size = f"n.T{next(NUMBERS)}", random.randint(1, 4)  # fastavro refuses a size of 0

    def primitive(kind, make):
        return Kind(kind, kind, lambda: (make(),) * 2)

    def new_uuid():
        value = uuid.UUID(int=random.getrandbits(128))
        return value, str(value)

    symbols = ["A", "null", "NaN"]
    return random.choice(
        [
            primitive("null", lambda: None),
            primitive("boolean", lambda: random.random() < 0.5),
            primitive("int", lambda: integer(32)),
            primitive("long", lambda: integer(64)),
            primitive("string", text),
            Kind("float", "float", lambda: avro_real("f")),
            Kind("double", "double", lambda: avro_real("d")),
            Kind("bytes", "bytes", lambda: avro_bytes(random.randint(0, 3))),  # more could look like a record of 0.3.0
            Kind({"type": "fixed", "name": name, "size": size}, name, lambda: avro_bytes(size)),
            Kind({"type": "enum", "name": name, "symbols": symbols}, name, lambda: (random.choice(symbols),) * 2),
            Kind({"type": "string", "logicalType": "uuid"}, "string", new_uuid),
            avro_decimal(random.choice([{"type": "bytes"}, {"type": "fixed", "name": name, "size": 16}])),
            avro_time(),
        ]
    )


def unzip(pairs):
    return {key: pair[0] for key, pair in pairs.items()}, {key: pair[1] for key, pair in pairs.items()}


def avro_union(depth):
    """fastavro takes the branch from a tuple."""
    kinds = [avro_kind(depth, in_union=True) for _ in range(random.randint(1, 4))]
    branches = list({kind.name: kind for kind in kinds}.values())

    def make():
        branch = random.choice(branches)
        value, shown = branch.make()
        return (branch.name, value), None if branch.name == "null" else {branch.name: shown}

    return Kind([branch.schema for branch in branches], "union", make)


def avro_kind(depth, *, in_union=False):
    shape = random.choice(["leaf", "record", "array", "map"] + ["union"] * (0 if in_union else 3)) if depth else "leaf"
    if shape == "leaf":
        return avro_leaf()
    if shape == "union":
        return avro_union(depth - 1)
    if shape == "record":
        name = f"n.T{next(NUMBERS)}"
        fields = {field: avro_kind(depth - 1) for field in some(lambda: random.choice(["a", "b", "int", "map"]), 4)}
        schema = {"type": "record", "name": name, "fields": [{"name": f, "type": k.schema} for f, k in fields.items()]}
        return Kind(schema, name, lambda: unzip({field: kind.make() for field, kind in fields.items()}))
    item = avro_kind(depth - 1)
    if shape == "map":
        schema = {"type": "map", "values": item.schema}
        return Kind(schema, shape, lambda: unzip({key: item.make() for key in some(member_name)}))
    schema = {"type": "array", "items": item.schema}
    return Kind(schema, shape, lambda: tuple(list(d.values()) for d in unzip(dict(enumerate(some(item.make))))))


class Avro:
    """The serializer takes only bytes for a schema that is a decimal in bytes, and takes None for a tombstone."""

    format = "AVRO"

    def __init__(self):
        self.kind = avro_kind(random.randint(0, 4))
        while self.kind.name == "null" or (self.kind.name == "bytes" and self.kind.schema != "bytes"):
            self.kind = avro_leaf()
        self.text = json.dumps(self.kind.schema)

    def sample(self):
        value, shown = self.kind.make()
        return value, dumps(shown)

    plain = staticmethod(plain)


# ---- JSON Schema ----


def json_kind(depth):
    """Returns a schema, and a function that makes values for it."""
    low = integer(random.choice([8, 63]))
    constants = [text(), low, None, [1.5]]
    leaves = [
        ({"type": "string", "maxLength": 10}, text),
        ({"type": "integer", "minimum": low}, lambda: low + random.randint(0, 2)),
        ({"type": "number"}, lambda: next(n for n in iter(lambda: real("d"), None) if math.isfinite(n))),
        ({"type": ["boolean", "null"]}, lambda: random.choice([True, False, None])),
        ({"enum": constants}, lambda: random.choice(constants)),
    ]
    if depth == 0:
        return random.choice(leaves)
    parts = {name: json_kind(depth - 1) for name in [member_name(), *some(member_name)]}
    schemas, makers = unzip(parts)
    first = next(iter(parts))
    closed = {"type": "object", "properties": schemas, "required": [first], "additionalProperties": False}
    return random.choice(
        [
            ({"type": "array", "items": schemas[first]}, lambda: some(makers[first])),
            ({"anyOf": list(schemas.values())}, lambda: random.choice(list(makers.values()))()),
            (closed, lambda: {name: make() for name, make in makers.items() if name == first or random.random() < 0.7}),
        ]
    )


class JsonSchema:
    format = "JSON"

    def __init__(self):
        schema, self.make = json_kind(random.randint(0, 3))
        self.text = json.dumps({"title": "T", "type": "object", "properties": {"v": schema}})

    def sample(self):
        value = {"v": self.make()}
        return value, dumps(value)

    plain = staticmethod(plain)


# ---- Protobuf. The JSON is that of Google's library ----

Field = descriptor_pb2.FieldDescriptorProto
SCALARS = {
    "double": lambda: real("d"),
    "float": lambda: real("f"),
    "bool": lambda: random.random() < 0.5,
    "string": text,
    "bytes": lambda: random.randbytes(random.randint(0, 4)),
} | {
    f"{kind}{bits}": lambda kind=kind, bits=bits: integer(bits, signed=kind not in ("uint", "fixed"))
    for kind in ("int", "uint", "sint", "fixed", "sfixed")
    for bits in (32, 64)
}
TYPE_NAMES = {number: name[len("TYPE_") :].lower() for name, number in Field.Type.items()}
KNOWN = [
    ".google.protobuf." + name
    for name in ("Timestamp", "Duration", "Struct", "Int64Value", "StringValue", "BytesValue", "FloatValue")
]


def set_type(field, kind):
    if kind in SCALARS:
        field.type = Field.Type.Value("TYPE_" + kind.upper())
    else:
        field.type, field.type_name = Field.TYPE_ENUM if kind == ".E" else Field.TYPE_MESSAGE, kind


def add_fields(message, syntax):
    names = random.sample(["a", "b_c", "d_1", "Ef", "g__h", "i_"], random.randint(1, 6))
    custom = random.choice([[None] * 6, [f'j "{i}é' for i in range(6)]])
    shapes = sorted(random.choice(["single", "single", "repeated", "map", "oneof"]) for _ in names)
    for name, json_name, shape, number in zip(names, custom, shapes, random.sample(range(1, 3000), 6), strict=False):
        field = message.field.add(name=name, number=number, json_name=json_name)
        field.label = Field.LABEL_REPEATED if shape in ("repeated", "map") else Field.LABEL_OPTIONAL
        kind = random.choice([*SCALARS, ".E", ".M0", ".M1", *KNOWN])
        if shape == "map":
            entry = message.nested_type.add(name="".join(w[:1].upper() + w[1:] for w in name.split("_")) + "Entry")
            entry.options.map_entry = True
            key = random.choice(["string", "bool", "sint32", "uint64"])
            set_type(entry.field.add(name="key", number=1, label=Field.LABEL_OPTIONAL), key)
            set_type(entry.field.add(name="value", number=2, label=Field.LABEL_OPTIONAL), kind)
            kind = f".{message.name}.{entry.name}"
        elif shape == "oneof":
            field.oneof_index = 0
        elif shape == "repeated" and kind.endswith("32"):
            field.options.packed = syntax == "proto2"
        set_type(field, kind)
    if "oneof" in shapes:
        message.oneof_decl.add(name="choice")


def scalar_for(field):
    return random.choice([0, 1, -5]) if field.enum_type else SCALARS[TYPE_NAMES[field.type]]()


def fill(message, depth):
    message.SetInParent()
    if message.DESCRIPTOR.name == "Timestamp":
        message.seconds, message.nanos = random.randrange(-(10**10), 10**11), random.choice([0, 10**6, 999999999])
        return
    if message.DESCRIPTOR.name == "Duration":
        message.FromNanoseconds(integer(64))
        return
    if message.DESCRIPTOR.name == "Struct":
        message.update({name: json_kind(2)[1]() for name in some(text)})
        return
    for field in random.sample(list(message.DESCRIPTOR.fields), random.randint(0, len(message.DESCRIPTOR.fields))):
        target = getattr(message, field.name)
        if field.message_type and depth == 0:
            continue
        if field.message_type and field.message_type.GetOptions().map_entry:
            key_field, value_field = field.message_type.fields
            for key in some(lambda f=key_field: scalar_for(f)):
                if value_field.message_type:
                    fill(target[key], depth - 1)
                else:
                    target[key] = scalar_for(value_field)
        elif field.message_type:
            for inner in some(target.add) if field.is_repeated else [target]:
                fill(inner, depth - 1)
        elif field.is_repeated:
            target.extend(some(lambda f=field: scalar_for(f)))
        else:
            setattr(message, field.name, scalar_for(field))


class Protobuf:
    format = "PROTOBUF"

    def __init__(self):
        pool = descriptor_pool.DescriptorPool()
        file = descriptor_pb2.FileDescriptorProto(name="random.proto", syntax=random.choice(["proto2", "proto3"]))
        for module in duration_pb2, struct_pb2, timestamp_pb2, wrappers_pb2:
            file.dependency.append(pool.AddSerializedFile(module.DESCRIPTOR.serialized_pb).name)
        symbols = file.enum_type.add(name="E").value
        for name, number in ("ZERO", 0), ("ONE", 1), ("minus", -5):
            symbols.add(name=name, number=number)
        for name in "M0", "M1":
            add_fields(file.message_type.add(name=name), file.syntax)
        self.text = re.sub(r"\s+", " ", str(file))  # only for reports: the serializer registers the descriptor
        self.message = message_factory.GetMessageClass(pool.Add(file).message_types_by_name["M0"])

    def sample(self):
        value = self.message()
        fill(value, 3)
        return value, dumps(json_format.MessageToDict(value, use_integers_for_enums=random.random() < 0.3))

    @staticmethod
    def plain(value):
        return value.SerializeToString(deterministic=True)
