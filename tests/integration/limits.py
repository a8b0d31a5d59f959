"""Nodes at their limits: a full log, and little memory."""
import gzip
import os
import socket
import struct
import subprocess
import sys
import threading
import time

import native
from cluster import SCALE, UNCOMPRESSED, Checker, Cluster, check, say, tell, wait_until
from command import Program

LINE = b"x" * 1000 + b"\n"
COUNT = 1000
MIB = 1 << 20
MEMORY = 128  # MiB


def fill(cairn):
    """Writes until the nodes refuse records."""
    written = 0
    for _ in range(25):
        code, _, err = cairn.run(["produce", "-t", "records", "--delivery-timeout", "2s"], stdin=LINE * 40000)
        if code != 0 and b" is full (" in err:
            return written
        # On a busy machine, records time out before the log is full.
        check(code == 0 or b"no answer" in err or b"timed out" in err, "a full log was reported as: %s" % err[-400:])
        written += 40000 if code == 0 else 0
    check(False, "the log is never reported as full: %s" % err[-400:])


def read(cairn):
    """A new member of the group reads some records, and commits them."""
    out, _ = cairn.expect(0, ["consume", "-t", "records", "--group", "readers", "-n", str(COUNT), "--format", r"%p/%o\n"])
    return set(out.split())


def full_log(env):
    """When the logs of all nodes are full, records are refused with the reason. Everything else goes on: leaders change,
    consumer groups get members and commit."""
    with Cluster.started(env.build_dir, config={**UNCOMPRESSED, "log.max.bytes": "192M"}) as c:
        c.create_topic("records")
        cairn = Program(env, c)
        say("full after %d records" % fill(cairn))
        c.leader("records", 0)[0].kill()
        first = read(cairn)
        second = read(cairn)
        check(len(first) == len(second) == COUNT, "%d and %d records were read" % (len(first), len(second)))
        check(not first & second, "the first member's commit is lost: %s" % sorted(first & second)[:3])
        c.restart_all()
        c.wait_formed()
        c.delete_topic("records")
        c.create_topic("more")
        wait_until("there is room again", lambda: cairn.run(["produce", "-t", "more"])[0] == 0)


def led_by(cluster, topic, node):
    """How many partitions of @topic @node leads, as far as the others know."""
    other = next(n for n in cluster.running() if n is not node)
    return sum(p["leader"] == node.id for p in cluster.metadata(topic, other)["topic"]["partitions"])


def one_full_node(env):
    """One node has a smaller log than the others. When it is full, it loses its leaders, and everybody else goes on, also
    while it restarts. When there is room again, it catches up by itself and gets leaders."""
    with Cluster(env.cairnd) as c:
        small = c.nodes[3]
        small.config = {**UNCOMPRESSED, "log.max.bytes": "192M"}
        c.start()
        c.wait_formed()
        c.create_topic("ballast")
        c.create_topic("t")
        load = Checker(env.checker, c, "t", rate=2000)
        cairn = Program(env, c)
        while "log_full" not in small.log():
            cairn.expect(0, ["produce", "-t", "ballast"], stdin=LINE * 40000)
        say("node 3 is full")
        wait_until("it leads nothing", lambda: led_by(c, "t", small) == 0)
        load.wait_more(5000)
        small.kill()
        small.start()
        c.wait_formed(3)
        load.wait_more(5000)
        cairn.expect(0, ["produce", "-t", "ballast"], stdin=LINE * 40000)
        check(led_by(c, "t", small) == 0, "a full node leads again after its restart")
        c.delete_topic("ballast")
        wait_until("it leads again", lambda: led_by(c, "t", small) > 0, 60)
        load.wait_more(5000)
        load.end()
        tell(load.finish())


def full_follower_retention(env):
    """A full follower lacks records that retention then deletes. It frees its space only if it takes the snapshot."""
    with Cluster(env.cairnd, config={"log.file.bytes": "8M"}) as c:
        small = c.nodes[3]
        small.config = {**UNCOMPRESSED, "log.max.bytes": "128M"}
        c.start()
        c.wait_formed()
        c.create_topic("t", 3)
        cairn = Program(env, c)
        for _ in range(140 * 2 ** 20 // (len(LINE) * 10000)):
            cairn.expect(0, ["produce", "-t", "t"], stdin=LINE * 10000)
        check("log_full" in small.log(), "node 3 is not full")
        cairn.expect(0, ["topic", "alter", "t", "--config", "retention.bytes=1000000", "--yes"])
        wait_until("node 3 leads again", lambda: led_by(c, "t", small) > 0, 120)


def two_full_nodes(env):
    """Most replicas are on full nodes. The leader has room, but refuses records, because they would never be committed.
    Consuming and deleting go on."""
    with Cluster(env.cairnd) as c:
        c.nodes[2].config = c.nodes[3].config = {**UNCOMPRESSED, "log.max.bytes": "192M"}
        c.start()
        c.wait_formed()
        c.create_topic("records")
        cairn = Program(env, c)
        say("full after %d records" % fill(cairn))
        check("log_full" not in c.nodes[1].log(), "node 1 is full, too")
        check(len(read(cairn)) == COUNT, "not every record was read")
        c.delete_topic("records")
        c.create_topic("more")
        wait_until("there is room again", lambda: cairn.run(["produce", "-t", "more"])[0] == 0)


def fetches(topic, count):
    """Kafka's Fetch, version 4, @count times: everything from the beginning of partition 0."""
    def text(value):
        return struct.pack(">h", len(value)) + value
    body = struct.pack(">iiiibi", -1, 100, 1, 50 * MIB, 0, 1) + text(topic) + struct.pack(">iiqi", 1, 0, 0, 50 * MIB)
    requests = (struct.pack(">hhi", 1, 4, i) + text(b"deaf") + body for i in range(count))
    return b"".join(struct.pack(">i", len(r)) + r for r in requests)


def connect_deaf(node, requests):
    """Sends as many requests as the node takes, and never reads."""
    sock = socket.create_connection(("127.0.0.1", node.kafka_port), 5)
    sock.settimeout(0.05)
    try:
        sock.sendall(requests)
    except OSError:
        pass
    return sock


def deaf_readers(env):
    """Many clients ask for large answers and never read them. The node keeps to its memory and serves others. When they have
    gone, it gives the memory back."""
    with Cluster.started(env.build_dir, nodes=1, config={"memory.max.bytes": "%dM" % MEMORY, "cache.bytes": "16M"}) as c:
        c.create_topic("records", 1, 1)
        c.create_topic("others", 1, 1)
        node = c.nodes[1]
        cairn = Program(env, c)
        cairn.expect(0, ["produce", "-t", "records"], stdin=LINE * 54000)
        requests = fetches(b"records", 2000)
        most = 0
        for clients in (60, 200):
            deaf = [connect_deaf(node, requests) for _ in range(clients)]
            end = time.monotonic() + 10
            while time.monotonic() < end:
                cairn.expect(0, ["produce", "-t", "others", "--delivery-timeout", "5s"])
                cairn.expect(0, ["consume", "-t", "others", "-n", "3"])
                most = max(most, node.rss() // MIB)
            for sock in deaf:
                sock.close()
        say("at most %d MiB" % most)
        if SCALE == 1:  # a sanitizer needs more, and gives nothing back
            check(most < 1.5 * MEMORY, "%d MiB resident, with memory.max.bytes = %dM" % (most, MEMORY))
            wait_until("the memory is given back", lambda: node.rss() < MEMORY // 2 * MIB, 40)


FLOOD = os.path.join(os.path.dirname(os.path.abspath(__file__)), "flood.py")
CALLS = 5
OVERTAKEN_MAX = 20000  # requests of 200 other connections that a node may answer before a single one


def flood(env):
    """200 connections send cheap requests without a pause. A client with one request at a time is served between them, and
    no loop stands still. The test counts answers, so it does not depend on the speed of the machine."""
    with Cluster.started(env.build_dir) as c:
        node = c.nodes[1]
        for protocol, address in (("native", node.address), ("kafka", node.kafka_address)):
            with subprocess.Popen([sys.executable, FLOOD, address, protocol, "200"], stdin=subprocess.PIPE,
                                  stdout=subprocess.PIPE, text=True) as others:
                check(others.stdout.readline() == "begins\n", "the flood does not begin")
                with node.client(60 * SCALE) as client:
                    for _ in range(CALLS):
                        client.status()
                others.stdin.close()
                answers = int(others.stdout.read())
            say("%s: %d answers to others for each call" % (protocol, answers // CALLS))
            check(answers < CALLS * OVERTAKEN_MAX, "%s: %d other requests came before each call" % (protocol, answers // CALLS))


def varint(n):
    """A varint as in Kafka's records."""
    return native.encode((0, n << 1 if n >= 0 else -n * 2 - 1))[1:]


def produce(topic, value):
    """Kafka's Produce, version 3: one record for partition 0, compressed with gzip."""
    def text(t):
        return struct.pack(">h", len(t)) + t
    record = b"\0" + varint(0) + varint(0) + varint(-1) + varint(len(value)) + value + varint(0)
    now = int(time.time() * 1000)
    tail = struct.pack(">hiqqqhii", 1, 0, now, now, -1, -1, -1, 1) + gzip.compress(varint(len(record)) + record)
    batch = struct.pack(">qiibI", 0, len(tail) + 9, -1, 2, native.crc32c(tail)) + tail
    request = struct.pack(">hhi", 0, 3, 1) + text(b"bomber") + struct.pack(">hhii", -1, -1, 30000, 1) + text(topic)
    request += struct.pack(">iii", 1, 0, len(batch)) + batch
    return struct.pack(">i", len(request)) + request


def bombs(env):
    """Five connections send batches of 60 KB that decompress to 60 MB, more than a node can check in a minute. A client whose
    batches also need this check is served between them, also in the same partition."""
    with Cluster.started(env.build_dir, nodes=1) as c:
        c.create_topic("records", 1, 1)
        cairn = Program(env, c)
        requests = produce(b"records", bytes(60 * MIB)) * 200
        bombers = [socket.create_connection(("127.0.0.1", c.nodes[1].kafka_port), 5) for _ in range(5)]
        for sock in bombers:
            sock.settimeout(None)
            threading.Thread(target=send_all, args=(sock, requests), daemon=True).start()
        for _ in range(3):
            cairn.expect(0, ["produce", "-t", "records", "--compression", "gzip", "--delivery-timeout", "%ds" % (20 * SCALE)],
                         stdin=LINE * 2000, timeout_s=30 * SCALE)
        for sock in bombers:
            sock.close()


def send_all(sock, data):
    try:
        sock.sendall(data)
    except OSError:
        pass  # the test has ended


TESTS = {f.__name__: f for f in (full_log, one_full_node, full_follower_retention, two_full_nodes, deaf_readers, flood, bombs)}
