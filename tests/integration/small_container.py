#!/usr/bin/env python3
"""Nodes with the default configuration slow down in a cgroup of 512 MiB, and the kernel does not kill them.

    small_container.py BUILD_DIR

Each of three nodes gets a memory cgroup (v1 or v2) below that of this process. All clients use TLS. Without the right
to create cgroups, the test is skipped."""

import concurrent.futures
import contextlib
import errno
import json
import os
import random
import signal
import socket
import struct
import sys
import threading
import time

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

from cluster import Cluster, TestFailure, check, fail, say, wait_until
from handshakes import allow_many_files
from limits import MIB, fetches, produce
from locksmith import Locksmith
from memory_cgroup import memory_cgroup

LIMIT = 512 * MIB
OLD_RECORDS = 200000  # of 1 KiB: more than the cache holds
IDLE_CLIENTS = 2200  # more than the node lets in
LOAD_S = 30
SKIPPED = 77
API_VERSIONS = struct.pack(">ihhih", 10, 18, 0, 1, -1)


class Container:
    def __init__(self, stack):
        self.path = stack.enter_context(memory_cgroup(LIMIT))
        self.v2 = (self.path / "memory.max").exists()
        with contextlib.suppress(FileNotFoundError, PermissionError):  # the kernel may not account for swap
            self.write(*(("memory.swap.max", 0) if self.v2 else ("memory.memsw.limit_in_bytes", LIMIT)))
        if not self.v2:
            self.write("memory.kmem.tcp.limit_in_bytes", 64 * LIMIT)  # only then does it count sockets
        self.most = self.most_in_sockets = 0

    def write(self, name, value):
        (self.path / name).write_text(str(value))

    def enclose(self, node):
        command = node.command
        enter = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(self.path / "cgroup.procs")]
        node.command = lambda extra=(): enter + command(extra)

    def measure(self):
        """What the kernel cannot reclaim. Cgroup v1 does not hold sockets against the limit, but v2 does."""
        stat = {k: int(v) for k, v in map(str.split, (self.path / "memory.stat").read_text().splitlines())}
        sockets = stat["sock"] if self.v2 else int((self.path / "memory.kmem.tcp.usage_in_bytes").read_text())
        self.most = max(self.most, stat["anon" if self.v2 else "rss"] + sockets)
        self.most_in_sockets = max(self.most_in_sockets, sockets)


class Load:
    """Kafka clients of one node. Each connects again when the node closes its connection."""

    def __init__(self, node, context):
        self.address = ("127.0.0.1", node.kafka_port)
        self.context = context
        self.stop = threading.Event()
        self.go = threading.Event()
        self.handshakes = threading.Semaphore(8)  # hundreds at once would all time out on a slow machine
        self.threads = []

    def connect(self):
        with self.handshakes:
            return self.context.wrap_socket(socket.create_connection(self.address, 20), server_hostname="127.0.0.1")

    def start(self, count, client, *arguments):
        """Returns when all have connected. They begin at self.go, because their load would slow that down."""
        connected = threading.Semaphore(0)

        def run():
            while not self.stop.wait(0.1):
                with contextlib.suppress(OSError), self.connect() as sock:
                    connected.release()
                    self.go.wait()
                    client(sock, *arguments)

        for _ in range(count):
            self.threads.append(threading.Thread(target=run, daemon=True))
            self.threads[-1].start()
        for _ in range(count):
            check(connected.acquire(timeout=120), "a client cannot connect")

    def send(self, sock, request):
        """Does not wait for responses."""
        while not self.stop.is_set():
            sock.sendall(request)

    def consume(self, sock, requests):
        sock.sendall(requests)
        while not self.stop.is_set() and sock.recv(MIB):
            time.sleep(0.02)

    def hang(self, sock, requests):
        sock.sendall(requests)
        self.stop.wait(10)

    def crowd(self, stack):
        """Returns how many idle clients got an answer."""

        def greet(_):
            with contextlib.suppress(OSError):
                sock = stack.enter_context(self.connect())
                sock.sendall(API_VERSIONS)
                return bool(sock.recv(1024))
            return False

        with concurrent.futures.ThreadPoolExecutor(50) as pool:
            return sum(pool.map(greet, range(IDLE_CLIENTS)))

    def end(self):
        self.stop.set()
        self.go.set()
        for thread in self.threads:
            thread.join(60)


def topic_led_by(cluster, smith, node, prefix, config=""):
    """One of three new topics usually is."""
    for number in range(20):
        name = f"{prefix}{number}"
        smith.run(f"topic create {name} --partitions 1 {config}", "tls")
        if cluster.leader(name, 0)[0] is node:
            return name
    raise TestFailure(f"node {node.id} leads no new topic")


def overload(cluster, smith, containers):
    node = cluster.nodes[1]
    old = topic_led_by(cluster, smith, node, "old")
    new = topic_led_by(cluster, smith, node, "new", f"--config retention.bytes={64 * MIB}").encode()
    smith.run(f"bench produce --topic {old} --records {OLD_RECORDS} --batch-size 16384", "tls")
    smith.run("topic create probe --partitions 3", "tls")
    load = Load(node, smith.context())
    with contextlib.ExitStack() as stack:
        answered = load.crowd(stack)
        say(f"{answered} idle clients were answered; the node has {node.rss() // MIB} MiB")
        check(answered > 1000, "too few clients got in")
        stack.callback(load.end)
        load.start(150, load.send, produce(new, random.Random(1).randbytes(600000)))
        load.start(3, load.send, produce(new, bytes(60 * MIB)))  # 60 KB before decompression
        load.start(50, load.consume, fetches(old.encode(), 100))
        load.start(200, load.hang, fetches(old.encode(), 100))
        probe = smith.start("bench produce --topic probe --records 1000 --rate 50", "tls")
        load.go.set()
        end = time.monotonic() + LOAD_S
        while time.monotonic() < end:
            cluster.check_running()
            for container in containers:
                container.measure()
            time.sleep(0.05)
        smith.run(f"produce --topic {old}", "tls", stdin="a new client still gets in\n")
    check(probe.wait(300) == 0, "a well-behaved producer has failed")
    result = json.loads(smith.run(f"bench consume --topic {old} --seconds 10m --json", "tls"))
    check(result["records"] == OLD_RECORDS + 1, f"the old topic has {result['records']} records")


def run(build_dir, stack, containers):
    cluster = stack.enter_context(Cluster(os.path.join(build_dir, "node", "cairnd"), config={"log.max.bytes": "16G"}))
    for node, container in zip(cluster.nodes.values(), containers, strict=True):
        container.enclose(node)
    cluster.start()
    cluster.wait_formed()
    smith = Locksmith(build_dir, cluster)
    smith.encrypt("accepted")  # the cluster's own checks use plaintext
    try:
        overload(cluster, smith, containers)
    finally:
        for node, c in zip(cluster.nodes.values(), containers, strict=True):
            say(f"node {node.id}: at most {c.most // MIB} MiB; in sockets at most {c.most_in_sockets // MIB} MiB")
    check(containers[0].most > LIMIT // 2, "the load was too light to prove anything")
    check(all(container.most < LIMIT for container in containers), "with its sockets, a node exceeded the limit")
    check("memory_overcommitted" not in cluster.nodes[1].log(), "the defaults caused a warning")
    check(cluster.nodes[1].term() == 0, "the node did not stop in time")
    cluster.nodes[1].start(["--memory.max.bytes=1G"])
    wait_until("the node warns", lambda: "limit of the cgroup is only 512M" in cluster.nodes[1].log())


def main():
    allow_many_files()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that the nodes end and the cgroups are removed
    with contextlib.ExitStack() as stack:
        try:
            containers = [Container(stack) for _ in range(3)]
        except OSError as e:
            if e.errno not in (errno.EACCES, errno.EPERM, errno.EROFS):
                raise
            print(f"SKIPPED: cannot create a memory cgroup: {e}")
            sys.exit(SKIPPED)
        run(os.path.abspath(sys.argv[1]), stack, containers)


if __name__ == "__main__":
    try:
        main()
    except TestFailure as failure:
        fail(str(failure))
