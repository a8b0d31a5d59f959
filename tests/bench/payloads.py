"""The records of disk.py. Each function returns a list of keys and values, which is the same in every run."""

import datetime
import io
import random

import fastavro
from cairntest.payments import as_json, payments
from google.protobuf import descriptor_pb2, message_factory

SCHEMA_ID = b"\0\0\0\0\1"  # as a schema registry's serializers begin each value
FIELDS = {name: type(value) for name, value in next(payments(1)).items()}


def keyed_payments(count, encode):
    return [(payment["customer_id"].encode(), encode(payment)) for payment in payments(count)]


def json_payments(count):
    return keyed_payments(count, as_json)


def avro_payments(count):
    fields = [{"name": name, "type": "long" if kind is int else "string"} for name, kind in FIELDS.items()]
    schema = fastavro.parse_schema({"type": "record", "name": "Payment", "fields": fields})

    def encode(payment):
        out = io.BytesIO()
        fastavro.schemaless_writer(out, schema, payment)
        return SCHEMA_ID + out.getvalue()

    return keyed_payments(count, encode)


def protobuf_payments(count):
    file = descriptor_pb2.FileDescriptorProto(name="payment.proto", syntax="proto3")
    message = file.message_type.add(name="Payment")
    for number, (name, kind) in enumerate(FIELDS.items(), 1):
        message.field.add(name=name, number=number, type="TYPE_INT64" if kind is int else "TYPE_STRING")
    payment_class = message_factory.GetMessages([file])["Payment"]
    return keyed_payments(count, lambda payment: SCHEMA_ID + b"\0" + payment_class(**payment).SerializeToString())


def log_lines(count):
    """A web server's access log, with a random request id in each line."""
    r = random.Random(7)
    clients = [".".join(map(str, r.randbytes(4))) for _ in range(50_000)]
    systems = ("Windows NT 10.0; Win64; x64", "Macintosh; Intel Mac OS X 10_15_7", "Linux; Android 15; K")
    agents = [
        f"Mozilla/5.0 ({r.choice(systems)}) AppleWebKit/537.36 Chrome/{r.randint(120, 150)}.0.{r.randrange(8000)}.0"
        for _ in range(300)
    ]
    now = datetime.datetime(2027, 1, 1, tzinfo=datetime.UTC)
    lines = []
    for _ in range(count):
        now += datetime.timedelta(seconds=r.expovariate(2000))
        path = f"/{r.choice(('products', 'api/v2/orders', 'api/v2/users', 'images'))}/{int(10**6 * r.random() ** 3)}"
        client, method = r.choice(clients), r.choice(("GET", "GET", "GET", "POST"))
        status = r.choices((200, 304, 404, 500), (85, 10, 4, 1))[0]
        line = (
            f'{client} - - [{now:%d/%b/%Y:%T %z}] "{method} {path} HTTP/2.0" {status} {int(r.lognormvariate(8, 1.5))} '
            f'"{r.choice(agents)}" request_id={r.getrandbits(64):016x} duration={r.expovariate(20):.3f}'
        )
        lines.append((None, line.encode()))
    return lines


def random_bytes(count):
    r = random.Random(7)
    return [(None, r.randbytes(1024)) for _ in range(count)]
