"""One client of the cluster: a program that obeys lines (native/client.c, native/kafka_client.py). To end it is to crash."""
import contextlib
import os
import select
import subprocess
import sys

from cluster import CLIENT, KAFKA

ANSWER_LIMIT_S = 60  # every command ends by itself long before
HERE = os.path.dirname(os.path.abspath(__file__))
UNKNOWN_OUTCOME = 18
TEXT = "currency=EUR;status=authorized;method=card;description=an-order-in-the-web-shop-to-be-delivered-to-the-address-of-the-invoice"


class ClientError(Exception):
    """The client could not do it, or nobody knows whether it did."""


def with_text(number):
    """A value that compresses about as well as a payment does. It has at most 200 bytes."""
    return "%d/customer=%d;amount=%d;%s" % (number, number * 7919 % 5000, number * 104729 % 100000, TEXT)


def number_of(value):
    """@value: [KEY:]NUMBER, or [KEY:]with_text(NUMBER)"""
    value = value.rpartition(":")[2]
    number, slash, _ = value.partition("/")
    if slash and value != with_text(int(number)):
        raise RuntimeError("a record has changed: " + value)
    return int(number)


class Client:
    def __init__(self, kind, cluster, build, group=None):
        self.kind = kind
        if kind == "kafka":
            command = [sys.executable, "-B", os.path.join(HERE, "native", "kafka_client.py"), cluster.bootstrap(KAFKA)]
        else:
            command = [os.path.join(build, "jepsen", "jepsen_client"), cluster.bootstrap(CLIENT)]
        with open(os.path.join(cluster.folder.path, "clients.log"), "ab") as log:
            self.process = subprocess.Popen(command + ([group] if group else []), stdin=subprocess.PIPE,
                                            stdout=subprocess.PIPE, stderr=log, text=True, bufsize=1)

    def _call(self, *words):
        """The words of the answer, without the first one."""
        try:
            self.process.stdin.write(" ".join(map(str, words)) + "\n")
            if not select.select([self.process.stdout], [], [], ANSWER_LIMIT_S)[0]:
                raise ClientError("the client of kind %s gives no answer in %d s" % (self.kind, ANSWER_LIMIT_S))
            answer = self.process.stdout.readline().split()
        except OSError as e:
            raise ClientError(str(e)) from e
        if not answer or answer[0] == "error":
            raise ClientError(" ".join(answer[1:]) or "the client has ended")
        return answer[1:]

    @staticmethod
    def _flat(rows):
        return [word for row in rows for word in row]

    def send(self, records):
        """@records: (topic, partition, value). Returns for each (type, offset or None)."""
        answer = self._call("send", *self._flat(records))
        types = {"0": "ok", str(UNKNOWN_OUTCOME): "info"}
        return [(types.get(code, "fail"), int(offset) if int(offset) >= 0 else None)
                for code, offset in zip(answer[::2], answer[1::2])]

    def be_patient(self):
        self._call("patient", (ANSWER_LIMIT_S - 5) * 1000)

    def assign(self, positions):
        """@positions: (topic, partition, offset), offset -2 for the first record."""
        self._call("assign", *self._flat(positions))

    def subscribe(self, topics):
        self._call("subscribe", *topics)

    def poll(self, milliseconds):
        """Returns what a rebalance moved, [(topic, partition)], and records, [(topic, partition, offset, value)]."""
        answer = self._call("poll", milliseconds)
        begin = 1 + 2 * int(answer[0])
        moved = [(t, int(p)) for t, p in zip(answer[1:begin:2], answer[2:begin:2])]
        words = answer[begin:]
        return moved, [(t, int(p), int(o), number_of(v))
                       for t, p, o, v in zip(*(words[i::4] for i in range(4)))]

    def commit(self, offsets):
        self._call("commit", *self._flat(offsets))

    def transactional(self, id):
        """From now on, everything is sent in transactions. Ends what another client with this @id has left open."""
        self._call("transactional", id)

    def begin(self):
        self._call("begin")

    def hurry(self, milliseconds, record):
        """Sends a record, and does not wait longer for its answer."""
        self._call("hurry", milliseconds, *record)

    def offsets(self, offsets):
        """Commits offsets of the group as a part of the transaction."""
        self._call("offsets", *self._flat(offsets))

    def end(self, how):
        """@how: commit or abort"""
        self._call("end", how)

    def seek(self, positions):
        self._call("seek", *self._flat(positions))

    def committed(self, partitions):
        return list(map(int, self._call("committed", *self._flat(partitions))))

    def ends(self, partitions):
        return list(map(int, self._call("ends", *self._flat(partitions))))

    def crash(self):
        self.process.kill()
        self.process.wait()
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()
        self.process.stdout.close()
