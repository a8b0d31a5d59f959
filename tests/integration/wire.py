"""Makes any call of either protocol, from the same schemas as the node's code. Standard library only.

A request is one flat dict: a value goes to each field of its name, at whatever depth ("Struct.field" only in that struct).
A list gets one item, unless its value is a list or None. Other fields keep their defaults."""
import base64
import glob
import gzip
import hashlib
import hmac
import io
import os
import re
import struct
import sys

import native
from cluster import wait_until

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../..")
sys.path.insert(0, os.path.join(ROOT, "proto/kafka"))
import generate  # noqa: E402


def source(path):
    with open(os.path.join(ROOT, path)) as f:
        return f.read()


KAFKA_APIS = {name: generate.Schema(os.path.join(ROOT, "proto/kafka/schema", name + ".txt"))
              for name in re.findall(r"^ +X\(\w+, (\w+),", source("node/kafka/kafka_handlers.h"), re.M)}
CALL_TABLE = source("proto/native/calls.def").replace(",\n", ",")
NATIVE_CALLS = {name: int(number) for name, number in re.findall(r"^CALL\(\w+, (\w+), (\d+),", CALL_TABLE, re.M)}
NATIVE_CASES = {f"{call}:{case}" for call, case in re.findall(r"^CASE\((\w+), (\w+),", CALL_TABLE, re.M)}
ERRORS = {name: int(number) for name, number in re.findall(r"X\(ERR_(\w+), (\d+),", source("proto/base/err.h"))}
MESSAGES = {name: re.findall(r"(repeated )?(\w+) (\w+) = (\d+);", body)
            for text in map(source, glob.glob(os.path.join(ROOT, "proto/native/*.proto"))) if "package cairn.native;" in text
            for name, body in re.findall(r"message (\w+)\s*\{(.*?)\}", re.sub("//.*", "", text), re.S)}
for call, other in re.findall(r"^CALL\(\w+, (\w+), .* AS\((\w+)\)", CALL_TABLE, re.M):
    MESSAGES[call.title().replace("_", "") + "Response"] = MESSAGES[other.title().replace("_", "") + "Response"]
FORMATS = {"bool": ">b", "int8": ">b", "int16": ">h", "int32": ">i", "int64": ">q", "uint16": ">H", "uint32": ">I",
           "float64": ">d", "uuid": "16s"}


def batch(value=b"x", count=1, producer=(-1, -1, -1), transactional=False, compressed=False):
    """A record batch with @count equal records. @producer: id, epoch and sequence number. @compressed: with gzip."""
    body = struct.pack(">hiqqqhii", 0x10 * transactional | compressed, count - 1, -1, -1, *producer, count)
    records = bytearray()
    for i in range(count):
        record = b"\0\0" + native._varint(2 * i) + b"\1" + native._varint(2 * len(value)) + value + b"\0"
        records += native._varint(2 * len(record)) + record
    body += gzip.compress(records, 6) if compressed else records
    return struct.pack(">qiibI", 0, len(body) + 9, -1, 2, native.crc32c(body)) + body


class Answer(list):
    """All (field, value) of a response, at whatever depth."""

    def all(self, *names):
        return [value for name, value in self if name in names]

    def errors(self):
        return [code for code in self.all("error", "error_code") if code != 0]


class Door(native.Client):
    def scram(self, user, password, bits=256):
        """Returns the last answer. The node's own proof is checked."""
        sha = "sha%d" % bits
        first = "n=%s,r=%s" % (user, os.urandom(9).hex())
        self.challenge = self.sasl(("n,," + first).encode(), "SCRAM-SHA-%d" % bits).all("data", "auth_bytes")[0].decode()
        fields = dict(field.split("=", 1) for field in self.challenge.split(","))
        salted = hashlib.pbkdf2_hmac(sha, password.encode(), base64.b64decode(fields["s"]), int(fields["i"]))
        key = hmac.digest(salted, b"Client Key", sha)
        last = "c=biws,r=" + fields["r"]
        said = ",".join((first, self.challenge, last)).encode()
        proof = bytes(a ^ b for a, b in zip(key, hmac.digest(hashlib.new(sha, key).digest(), said, sha)))
        answer = self.sasl(last.encode() + b",p=" + base64.b64encode(proof))
        signature = b"v=" + base64.b64encode(hmac.digest(hmac.digest(salted, b"Server Key", sha), said, sha))
        assert answer.errors() or answer.all("data", "auth_bytes") == [signature]
        return answer

    def plain(self, user, password):
        return self.sasl(("\0%s\0%s" % (user, password)).encode(), "PLAIN")

    def bearer(self, token):
        return self.sasl(("n,,\1auth=Bearer %s\1\1" % token).encode(), "OAUTHBEARER")

    def is_closed(self):
        """Waits for the end, at most for the connection's timeout."""
        try:
            return self.socket.recv(1) == b""
        except ConnectionError:
            return True


class Native(Door):
    def __init__(self, node):
        super().__init__(node.address, 60)

    def encode(self, message, values):
        fields = []
        for _, kind, name, number in MESSAGES[message]:
            value = values.get(message + "." + name, values.get(name, {} if kind in MESSAGES else None))
            for item in value if isinstance(value, list) else [] if value is None else [value]:
                fields.append((int(number), self.encode(kind, {**values, **item}) if kind in MESSAGES else item))
        return native.encode(*fields)

    def flatten(self, message, fields):
        for _, kind, name, number in MESSAGES[message]:
            for value in fields.get(int(number), []):
                yield from self.flatten(kind, native.decode(value)) if kind in MESSAGES else [(name, value)]

    def ask(self, call, version=None, /, **values):
        message = call.title().replace("_", "")
        try:
            fields = self.call(NATIVE_CALLS[call], self.encode(message + "Request", values), values.get("records", b""))
        except native.NativeError as e:
            return Answer([("error", e.status), *self.flatten("Failure", e.fields)])
        return Answer(self.flatten("TopicDefinitions" if values.get("definitions") else message + "Response", fields))

    def sasl(self, data, mechanism=None):
        return self.ask("authenticate", mechanism=mechanism, data=data)

    def begin_transaction(self, name, topic):
        """Writes a record in a new transaction, and leaves it open. Returns the producer's next batch."""
        who = {"transactional_id": name, "timeout_ms": 600000, "topic_id": self.ask("describe_topic", name=topic).all("topic_id")[0]}

        def passed(call, **values):
            return wait_until(call, lambda: not (a := self.ask(call, **who, **values)).errors() and [dict(a)], 60)[0]

        def numbered(sequence):
            return batch(producer=(p.get("producer_id", 0), p.get("producer_epoch", 0), sequence), transactional=True)
        self.ask("find_coordinator", groups=name, transactional=1)  # The first request creates the coordinators.
        p = passed("init_transactions", producer_id=-1, producer_epoch=-1)
        passed("produce", size=len(numbered(0)), records=numbered(0), adds=1)
        return numbered(1)


class Kafka(Door):
    def __init__(self, node, client_id="test"):
        super().__init__(node.kafka_address, 60)
        self.client_id = client_id.encode()

    def fields(self, of):
        return [f for f in of.fields if f.tag < 0 and generate.within(self.version, f.versions)]

    def length(self, n, kind):
        return native._varint(n + 1) if self.flexible else struct.pack(">h" if kind == "string" else ">i", n)

    def encode_item(self, f, value, values):
        if f.struct and f.pointer():
            return b"\xff" if value is None else b"\1" + self.encode(f.struct, {**values, **value})
        if f.struct:
            return self.encode(f.struct, {**values, **value})
        if f.type in FORMATS:
            return struct.pack(FORMATS[f.type], value)
        value = value.encode() if isinstance(value, str) else value
        return self.length(-1, f.type) if value is None else self.length(len(value), f.type) + value

    def encode(self, of, values):
        out = b""
        for f in self.fields(of):
            default = {} if f.struct else b"" if f.type == "uuid" else f.default_value if f.type in FORMATS else \
                None if generate.within(self.version, f.null) else [] if f.array else b""
            value = values.get(of.name + "." + f.name, values.get(f.name, default))
            if not f.array:
                out += self.encode_item(f, value, values)
            elif value is None:
                out += self.length(-1 if generate.within(self.version, f.null) else 0, "array")
            else:
                items = value if isinstance(value, list) else [value]
                out += self.length(len(items), "array") + b"".join(self.encode_item(f, item, values) for item in items)
        return out + b"\0" * self.flexible

    def take(self, layout):
        return struct.unpack(layout, self.input.read(struct.calcsize(layout)))[0]

    def take_varint(self):
        byte = self.take("B")
        return byte if byte < 0x80 else byte - 0x80 | self.take_varint() << 7

    def take_length(self, kind):
        return max(0, self.take_varint() - 1 if self.flexible else self.take(">h" if kind == "string" else ">i"))

    def decode(self, of):
        for f in self.fields(of):
            for _ in range(self.take_length("array") if f.array else self.take("b") if f.pointer() else 1):
                if f.struct:
                    yield from self.decode(f.struct)
                else:
                    yield f.name, self.take(FORMATS.get(f.type) or "%ds" % self.take_length(f.type))
        for _ in range(self.take_varint() if self.flexible else 0):
            yield "tag %d" % self.take_varint(), self.input.read(self.take_varint())

    def exchange(self, frame):
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)
        return self._read(struct.unpack(">i", self._read(4))[0])

    def ask(self, api, version=None, /, **values):
        request, response = KAFKA_APIS[api].messages
        self.version = KAFKA_APIS[api].serve[1] if version is None else version
        self.flexible = generate.within(self.version, request.flexible)
        head = struct.pack(">hhih", request.key, self.version, 1, len(self.client_id)) + self.client_id
        answer = self.exchange(head + b"\0" * self.flexible + self.encode(request.root, values))
        self.input = io.BytesIO(answer[4 + (self.flexible and api != "api_versions"):])
        return Answer(self.decode(response.root))

    def sasl(self, data, mechanism=None):
        answer = self.ask("sasl_handshake", mechanism=mechanism) if mechanism else Answer()
        return answer if answer.errors() else self.ask("sasl_authenticate", auth_bytes=data)
