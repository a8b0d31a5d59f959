"""Records and schemas from files as users save them, through `cairn produce` and `cairn consume`."""

import json
import pathlib
import subprocess

from cluster import Cluster, check
from operating import Operator


class Session(Operator):
    def feed(self, line, data, status=0, says=""):
        done = subprocess.run(self.words(line + " --timeout 120s"), input=data, capture_output=True, check=False)
        check(done.returncode == status and says.encode() in done.stderr, f"cairn {line}: {done}")
        return done.stdout

    def topic(self, name, options=""):
        self.feed(f"topic create {name} --partitions 1 {options}", b"")


def saved_forms(text):
    windows = text.replace("\n", "\r\n")
    return [windows.encode(), windows.encode("utf-8-sig"), text.replace("\n", "\r").encode()]


def lines(s):
    s.topic("text")
    forms = saved_forms("k:é😀\n\n# a comment\nl:2\n\n")
    for data in forms:
        s.feed("produce text -K :", data)
    check(s.feed("consume text -F %k=%v;", b"").decode() == "k=é😀;l=2;" * len(forms), "all forms give the same")
    for encoding in "utf-16", "utf-16-le", "utf-16-be", "utf-32":
        s.feed("produce text", "中\n".encode(encoding), 1, "save the file as UTF-8, or use --input raw")
    s.feed("produce text", "a\né\n".encode("latin-1"), 1, "line 2 is not valid UTF-8")
    s.feed("produce text", "é".encode()[:1], 1, "line 1 is not valid UTF-8")
    s.topic("long")
    wide = ("€" * 50000 + "\n").encode() * 10  # Reads end inside of characters.
    s.feed("produce long", wide)
    check(s.feed("consume long", b"") == wide, "long lines are unchanged")

    s.topic("exact")
    s.feed("produce exact --input raw", b"\xff\xfea\r\n")
    s.feed("produce exact --input file -H a=1 -H b", b"\xef\xbb\xbf\r\n\0\n")
    check(s.feed("consume exact -F %v;", b"") == b"\xff\xfea\r;\xef\xbb\xbf\r\n\0\n;", "no byte is changed")
    headers = json.loads(s.feed("consume exact --from 1 --json", b""))["headers"]
    check(headers == [{"key": "a", "value": "1"}, {"key": "b", "value": None}], f"the headers are {headers}")

    for topics in ("text exact text", "*ex*", "--include text|exact", "text exact --group g"):
        got = sorted(s.feed(f"consume {topics} -F %T;", b"").decode().split(";")[:-1])
        check(got == ["exact"] * 2 + ["text"] * 2 * len(forms), f"consume {topics} reads {got}")
    check(s.feed("consume text exact --header a -F %T", b"") == b"exact", "a search reads several topics")
    s.feed("consume none*", b"", 1, "no topic matches")


def avro(s):
    fields = [
        {"name": "amt", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
        {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
    ]
    s.topic("pay")
    for data in saved_forms("// a comment\n" + json.dumps({"type": "record", "name": "P", "fields": fields}) + "\n"):
        s.feed("schema register pay-value", data)
    s.feed("schema register pay-key", '"long"'.encode("utf-16-le"), 1, "standard input: line 1 has a zero byte")
    s.feed("schema register pay-key", b'"long"')
    data = b'7|{"amt":"12.34","at":1772366400000}\n\n8|{"amt":"x","at":0}\n'
    s.feed("produce pay -K | -s pay-value --key-schema pay-key", data, 1, "line 3: the value does not fit schema 1: fi")
    shown = b'7={"amt":"12.34","at":"2026-03-01T12:00:00.000Z"}'
    for field, found in (("amt>9", shown), ("at=1772366400000", shown), ("at>1772366400000", b"")):
        check(s.feed(f"consume pay -s --field {field} -F %k=%v", b"") == found, f"a search for {field}")
    for field, found in (("amt=12.340", shown), ("amt!=12.340", b"")):
        check(s.feed(f"consume pay -s --field {field} -F %k=%v", b"") == found, f"{field} compares numbers")


def json_schema(s):
    s.topic("items", "--config schema.validation.value=full")
    path = pathlib.Path(s.cluster.dir) / "item.json"
    path.write_text(json.dumps({"type": "object", "properties": {"item": {"type": "string"}}}))
    registered = json.loads(s.feed(f"schema register items-value --file {path} --json", b"", 0, "type JSON"))
    s.feed("produce items -s items-value", b'{"item":"a"}\n')
    s.feed("produce items -s items-value", b'{"item":5}\n', 1, 'field "item": expected "type": "string", got 5')
    stamped = b"\0" + registered["id"].to_bytes(4, "big") + b'{"item":5}'
    s.feed("produce items --input file", stamped, 1, "does not fit schema")
    check(s.feed("consume items -s", b"") == b'{"item":"a"}\n', "only the valid record is stored")


def record_files(env):
    with Cluster.started(env.build_dir, nodes=1) as cluster:
        for part in (lines, avro, json_schema):
            part(Session(env, cluster))


TESTS = {"record_files": record_files}
