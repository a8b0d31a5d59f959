"""Nodes whose log output is blocked or closed, or whose clients want more descriptors than there are."""

import contextlib
import os
import resource
import signal
import socket
from pathlib import Path

from cairntest import Cairn
from cluster import UNCOMPRESSED, Cluster, check, wait_until
from monitoring import scrape

HTTP = {"http.listen": "127.0.0.1:0"}
FILES_LIMIT = 512


@contextlib.contextmanager
def log_pipe(node):
    """Makes the node's standard error a pipe, and yields a descriptor that can read and write it."""
    os.mkfifo(node.log_path)
    pipe = os.open(node.log_path, os.O_RDWR | os.O_NONBLOCK)
    node.log = lambda: ""  # reading the pipe to its end would hang
    try:
        yield pipe
    finally:
        os.close(pipe)
        os.unlink(node.log_path)


def fill(pipe):
    for size in (4096, 1):
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(pipe, b"\n" * size)


def await_line(pipe, text):
    received = bytearray()

    def arrived():
        with contextlib.suppress(BlockingIOError):
            while chunk := os.read(pipe, 65536):
                received.extend(chunk)
        return text.encode() in received

    wait_until(f"the log has {text!r}", arrived, 60)


def closed_standard_files(env):
    with Cluster(env.cairnd, nodes=1) as cluster:
        node = cluster.nodes[1]
        command = node.command()
        node.command = lambda _: ["sh", "-c", 'exec "$@" <&- >&- 2>&-', "sh", *command]
        cluster.start()
        cluster.wait_formed(1)
        files = [os.readlink(f"/proc/{node.process.pid}/fd/{fd}") for fd in range(3)]
        check(files == ["/dev/null"] * 3, f"the standard descriptors are {files}")
        check(node.term() == 0, "the node did not stop in order")


def dropped_lines(node):
    (line,) = (line for line in scrape(node).splitlines() if line.startswith("cairn_log_lines_dropped_total "))
    return int(line.split()[1])


def blocked_log(env):
    with Cluster(env.cairnd, nodes=1, config=HTTP) as cluster, log_pipe(cluster.nodes[1]) as pipe:
        node = cluster.nodes[1]
        cairn = Cairn(cluster)
        cluster.start()
        cluster.wait_formed(1)
        check(dropped_lines(node) == 0, "lines were dropped although the pipe had room")
        fill(pipe)

        def overflows():
            for _ in range(2000):
                os.kill(node.process.pid, signal.SIGHUP)  # each one that is not merged with another is logged
                os.sched_yield()
            return dropped_lines(node) > 0

        wait_until("lines are dropped", overflows, 200, 0)
        cairn.run("topic create t")
        cairn.run("produce -t t", stdin="a record\n")
        (finding,) = (f for f in cairn.json("cluster check", None)["findings"] if f["code"] == "log_lines_dropped")
        check(finding["text"].startswith("Node 1 ") and "standard error" in finding["text"], finding["text"])
        await_line(pipe, "warn log_lines_dropped lines=")
        fill(pipe)
        check(node.term() == 0, "a blocked log changed the status of an orderly stop")

        with socket.create_server(("127.0.0.1", node.client_port)):
            node.start()
            check(node.wait_exit() == 1, "a blocked log changed the status of a start with a busy port")

        node.start()
        cluster.wait_formed(1)
        os.kill(node.process.pid, signal.SIGABRT)
        check(node.wait_exit() == -signal.SIGABRT, "a blocked log changed the end of a crash")


def connect(stack, address, count):
    host, port = address.rsplit(":", 1)
    for _ in range(count):
        stack.enter_context(socket.create_connection((host, int(port)), 30))


def idle_clients(env):
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    config = {**HTTP, **UNCOMPRESSED, "log.file.bytes": "8M", "connections.unauthenticated.max": "10000"}
    with Cluster(env.cairnd, nodes=1, config=config) as cluster, contextlib.ExitStack() as sockets:
        node = cluster.nodes[1]
        cairn = Cairn(cluster)
        command = node.command()
        node.command = lambda _: ["sh", "-c", f'ulimit -n {FILES_LIMIT}; exec "$@"', "sh", *command]
        cluster.start()
        cluster.wait_formed(1)
        cairn.run("topic create t")
        addresses = dict(line.split() for line in Path(node.data_dir, "addresses").read_text().splitlines())
        connect(sockets, node.kafka_address, FILES_LIMIT)
        for _ in range(4):
            connect(sockets, addresses["http"], FILES_LIMIT // 2)
            cairn.until("produce -t t", stdin=("x" * 100_000 + "\n") * 100)
        files = len(list(Path(node.data_dir).glob("shard-0/wal-*")))
        check(files > 4, f"the log has only {files} files")
        wait_until("the metrics are served", lambda: "cairn_connections " in scrape(node))
        for event in ("wal_file_failed", "accept_paused"):
            check(event not in node.log(), f"the node has logged {event}")
        check("the open-files limit is reached" in node.log(), "the log does not name the limit")


TESTS = {f.__name__: f for f in (blocked_log, closed_standard_files, idle_clients)}
