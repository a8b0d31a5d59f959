"""The history of a run: what each client asked for and what it was told, one EDN map a line, as Jepsen writes it.

    {:index 7 :time 1200345 :process 3 :type :ok :f :txn :value [[:send 5 [120 88]] [:poll {2 [[40 17] [41 19]]}]]}

An operation is an :invoke and one completion of the same process. :ok means that it happened, :fail that it certainly
did not, and :info that nobody knows. Faults have the process :nemesis. In Python, a keyword is a Keyword, which equals
the text without the colon.
"""
import json
import re
import threading
import time


class Keyword(str):
    __slots__ = ()


class Op:
    """One line. @more holds all keys that have no attribute."""
    __slots__ = ("index", "time", "process", "type", "f", "value", "more")

    def __init__(self, process, type, f, value=None, time=0, index=-1, **more):
        self.index, self.time, self.process, self.type, self.f, self.value = index, time, process, type, f, value
        self.more = more

    def __repr__(self):
        return write_op(self)


# ---- writing ----

def write(value):
    if value is None:
        return "nil"
    if value is True or value is False:
        return "true" if value else "false"
    if isinstance(value, Keyword):
        return ":" + value
    if isinstance(value, str):
        return '"%s"' % value.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")
    if isinstance(value, dict):
        return "{%s}" % " ".join("%s %s" % (":" + k if isinstance(k, str) else write(k), write(v))
                                 for k, v in value.items())
    if isinstance(value, (list, tuple)):
        return "[%s]" % " ".join(map(write, value))
    return repr(value)


def write_steps(steps):
    """The same as write(), but fast enough for many thousand records a second. The only words in steps are :send and :poll."""
    text = json.dumps(steps, separators=(" ", " "))
    return text.replace('"send"', ":send").replace('"poll"', ":poll").replace('"', "").replace("null", "nil")


def write_op(op):
    has_steps = isinstance(op.process, int) and op.f in ("send", "poll", "txn")
    process = ":" + op.process if isinstance(op.process, str) else op.process
    more = "".join(" :%s %s" % (k.replace("_", "-"), write(v)) for k, v in op.more.items())
    return "{:index %d :time %d :process %s :type :%s :f :%s :value %s%s}" % (
        op.index, op.time, process, op.type, op.f, write_steps(op.value) if has_steps else write(op.value), more)


# ---- reading ----

TOKEN = re.compile(r'[\s,]*(#\{|[\[\]{}()]|"(?:[^"\\]|\\.)*"|[^\s,\[\]{}()"]+)')
WORDS = {"nil": None, "true": True, "false": False}
CLOSING = {"[": "]", "(": ")", "{": "}", "#{": "}"}
TYPES = ("invoke", "ok", "fail", "info")
ESCAPES = {"n": "\n", "t": "\t", "r": "\r"}


def _atom(token):
    if token[0] == ":":
        return Keyword(token[1:])
    if token[0] == '"':
        return re.sub(r"\\(.)", lambda m: ESCAPES.get(m[1], m[1]), token[1:-1])
    if token in WORDS:
        return WORDS[token]
    try:
        return int(token)
    except ValueError:
        return float(token)


def read(text):
    """The value of one EDN text: numbers, strings, keywords, vectors, lists, sets (as lists) and maps."""
    stack, done = [], []
    items, opening = done, None
    for token in TOKEN.findall(text):
        if token in CLOSING:
            stack.append((items, opening))
            items, opening = [], token
        elif token in ("]", "}", ")"):
            if token != CLOSING.get(opening):
                raise ValueError("EDN: %s where %s was expected" % (token, CLOSING.get(opening)))
            value = dict(zip(items[::2], items[1::2])) if opening == "{" else items
            items, opening = stack.pop()
            items.append(value)
        elif token[0] != "#":  # a tag says nothing here
            items.append(_atom(token))
    if stack or len(done) != 1:
        raise ValueError("EDN: not one whole value")
    return done[0]


def read_op(line):
    m = read(line)
    fixed = {name: m.pop(name, default) for name, default in
             (("index", -1), ("time", 0), ("process", None), ("type", "info"), ("f", None), ("value", None))}
    return Op(**fixed, **{k.replace("-", "_"): v for k, v in m.items()})


def _read_checked(line, number):
    try:
        op = read_op(line)
    except (ValueError, AttributeError, TypeError) as e:
        raise ValueError("line %d: %s" % (number, e)) from e
    if op.type not in TYPES or op.process is None or op.f is None:
        raise ValueError("line %d: an operation needs :process, :f, and one of the types %s" % (number, ", ".join(TYPES)))
    return op


def load(path):
    """If an index is missing or occurs twice, all operations are numbered by their place. Raises OSError and ValueError."""
    with open(path, encoding="utf-8") as f:
        ops = [_read_checked(line, number) for number, line in enumerate(f, 1) if line.strip()]
    if len({op.index for op in ops} - {-1}) < len(ops):
        for i, op in enumerate(ops):
            op.index = i
    return ops


# ---- recording ----

class Recorder:
    """Writes each operation to @path at once, so that a run that crashes still leaves its history."""

    def __init__(self, path):
        self.file = open(path, "w", buffering=1, encoding="utf-8")
        self.lock = threading.Lock()
        self.ops = []
        self.begin = time.monotonic_ns()

    def now(self):
        return time.monotonic_ns() - self.begin

    def add(self, process, type, f, value=None, **more):
        with self.lock:
            op = Op(process, type, f, value, self.now(), len(self.ops), **more)
            self.ops.append(op)
            self.file.write(write_op(op) + "\n")
        return op

    def close(self):
        with self.lock:
            self.file.close()
