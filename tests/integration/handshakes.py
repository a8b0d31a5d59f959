"""Floods of TLS handshakes against real nodes. tests/bench/tls_handshakes.py measures larger ones."""
import collections
import random
import resource
import selectors
import socket
import ssl
import struct
import time
from concurrent.futures import ThreadPoolExecutor

import native
from cluster import SCALE, Deadline, check, say, wait_until
from locksmith import Locksmith

HELD_MAX = 3000  # connections that the attacker keeps open
FLOOD = 4000  # connections
FLOODS_MAX = 20
GROWTH_MAX = 4 << 20  # in two floods
CROWD = 1500  # more than tls.handshakes.per.second
SMALL_CACHE = {"cache.bytes": "8M"}  # a cache that fills with the load would look like growth, or hide it
PATIENT = {"authentication.timeout.ms": 600000}  # for tests: on a busy machine, each client of a crowd answers late


def client_hello(version):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.maximum_version = version
    out = ssl.MemoryBIO()
    try:
        context.wrap_bio(ssl.MemoryBIO(), out, server_hostname="node").do_handshake()
    except ssl.SSLWantReadError:
        return out.read()


def hostile_bytes(rng, hellos):
    """Half of them are good, and cost the node a key exchange and a signature."""
    hello = rng.choice(hellos)
    at = rng.randrange(1, len(hello))
    return rng.choice([hello] * 6 + [
        b"", hello[:at], hello[:at] + rng.randbytes(1) + hello[at + 1:], hello + b"\x17\x03\x03\x00\x40" + rng.randbytes(64),
        b"\x16" + rng.randbytes(at), b"\x16\x03\x01\x40\x00\x01\x01\xff\xff" + bytes(16380)])


def attack(smith, node, count, per_second, seed):
    """Makes @count connections to all ports of @node. They come from other addresses than those of the real clients."""
    ports = [node.client_port, node.kafka_port] * 4 + [node.peer_port, smith.http_port(node)]
    rng = random.Random(seed)
    hellos = [client_hello(v) for v in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)]
    held = collections.deque()
    begin = time.monotonic()
    for n in range(count):
        time.sleep(max(0.0, begin + n / per_second - time.monotonic()))
        s = socket.socket()
        s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        s.settimeout(1)
        held.append(s)
        try:
            s.bind(("127.0.0.%d" % rng.randint(2, 5), 0))
            s.connect(("127.0.0.1", rng.choice(ports)))
            s.send(hostile_bytes(rng, hellos))
        except OSError:
            pass  # the node may close it at any time
        if len(held) > HELD_MAX:
            held.popleft().close()
    for s in held:
        s.close()


def allow_many_files():
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


def handshakes_hostile(env):
    """Clients are served during a flood. Afterwards the node has closed its connections, and its memory levels off."""
    allow_many_files()
    with Locksmith.of_new_cluster(env.build_dir, 3, SMALL_CACHE) as smith, ThreadPoolExecutor(1) as pool:
        smith.encrypt()
        smith.run("topic create t --partitions 3", "tls")  # each node leads one
        node, written, sizes = smith.cluster.nodes[1], [], []
        descriptors = node.descriptors()
        # A sanitizer keeps freed memory.
        while len(sizes) < 3 or (SCALE == 1 and max(sizes) - max(sizes[:-2]) >= GROWTH_MAX):
            check(len(sizes) < FLOODS_MAX, "the node still grows: %s" % sizes)
            flood = pool.submit(attack, smith, node, FLOOD, 1500 / SCALE, env.seed + len(sizes))
            while not flood.done():
                written.append(str(len(written)))
                smith.run("produce --topic t --partition %d" % (len(written) % 3), "tls", stdin=written[-1] + "\n")
                time.sleep(0.1)
            flood.result()
            sizes.append(node.rss())
            wait_until("the node has closed the connections", lambda: node.descriptors() < descriptors + 20, 60)
            say("%d records are written; %d KiB resident" % (len(written), sizes[-1] >> 10))
        check(sorted(smith.run("consume --topic t", "tls").split()) == sorted(written), "records are lost or repeated")


class Member:
    """One client of a crowd. Its first message is made beforehand, and serves again if the node has not answered it.
    So this process has little more to do than the node."""

    def __init__(self, context, session):
        self.context, self.session, self.socket = context, session, None
        self.prepare()

    def prepare(self):
        self.received, self.to_send = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = self.context.wrap_bio(self.received, self.to_send, session=self.session)
        self.answered = self.greeted = False
        self.is_in()
        self.hello = self.to_send.read()

    def is_in(self):
        try:
            self.greeted = self.greeted or self.tls.write(native.frame(native.HELLO, b"", b"", correlation=1)) > 0
            return bool(self.tls.read(4096))
        except ssl.SSLWantReadError:
            return False

    def connect(self, port):
        if self.answered:
            self.prepare()
        self.socket = socket.socket()
        self.socket.setblocking(False)
        self.socket.connect_ex(("127.0.0.1", port))
        return self.socket

    def read(self):
        """Whether the node has answered the greeting."""
        data = self.socket.recv(8192)
        if not data:
            raise ConnectionError("closed")
        self.answered = True
        self.received.write(data)
        done = self.is_in()
        self.socket.send(self.to_send.read())
        return done


def storm(port, members):
    """All connect at once. One that fails tries again after a second. Returns the number of attempts that failed."""
    waiting = collections.deque((0, member) for member in members)
    outside, failures = len(members), 0
    deadline = Deadline(600)
    with selectors.DefaultSelector() as selector:
        while outside > 0:
            now = time.monotonic()
            check(not deadline.passed(), "%d of %d clients did not get in" % (outside, len(members)))
            while waiting and waiting[0][0] < now and time.monotonic() < now + 0.01:
                member = waiting.popleft()[1]
                selector.register(member.connect(port), selectors.EVENT_WRITE, member)
            for key, _ in selector.select(0.01):
                member = key.data
                try:
                    if key.events == selectors.EVENT_WRITE:
                        member.socket.send(member.hello)
                        selector.modify(member.socket, selectors.EVENT_READ, member)
                    elif member.read():
                        selector.unregister(member.socket)
                        outside -= 1
                except OSError:
                    failures += 1
                    selector.unregister(member.socket).fileobj.close()
                    waiting.append((time.monotonic() + 1, member))
    return failures


def crowd(smith, clients):
    """All clients get in. After a restart they return at once, and resume their sessions."""
    node = smith.cluster.nodes[1]
    context = smith.context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # this process has enough to do
    sessions = [None] * clients
    for when in ("first", "after a restart"):
        members = [Member(context, session) for session in sessions]
        begin, before = time.monotonic(), node.rss()
        failures = storm(node.client_port, members)
        resumed = sum(member.tls.session_reused for member in members)
        say("%s: %d clients are in after %.1f s, %d with a ticket, %d attempts failed; %d KB each" %
            (when, clients, time.monotonic() - begin, resumed, failures, (node.rss() - before) // clients // 1000))
        sessions = [member.tls.session for member in members]
        node.kill()
        while members:
            members.pop().socket.close()
        node.start()
        wait_until("the node is back", lambda: smith.greets(node, context))
    check(resumed >= clients - failures, "tickets do not outlive a restart")


def handshakes_crowd(env):
    allow_many_files()
    with Locksmith.of_new_cluster(env.build_dir, 1, SMALL_CACHE) as smith:
        smith.encrypt()
        crowd(smith, CROWD)


TESTS = {test.__name__: test for test in (handshakes_hostile, handshakes_crowd)}
