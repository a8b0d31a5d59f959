"""Connections of clients and peers move to I/O threads, and back when the node is quiet."""

import contextlib
import pathlib
import random
import re
import socket
import struct
import threading

from cluster import check, wait_until
from locksmith import Locksmith


def samples(smith, node, name):
    text = smith.get(node, "/metrics", None)
    return [float(value) for value in re.findall(rf"(?m)^{name}(?:{{.*}})? (\S+)$", text)]


def thread_names(node):
    return {path.read_text().strip() for path in pathlib.Path(f"/proc/{node.process.pid}/task").glob("*/comm")}


def records(seed):
    """Small records, and large ones whose frames are read in place."""
    draw = random.Random(seed)
    sizes = [draw.choice((10, 1000, 20_000)) for _ in range(100)] + [400_000] * 4
    draw.shuffle(sizes)
    return "".join(draw.randbytes(size // 2).hex() + "\n" for size in sizes)


def io_threads(env):
    config = {"io.threads": 2, "io.threshold.bytes.per.second": 0}
    with Locksmith.of_new_cluster(env.build_dir, 3, config) as smith:
        nodes = list(smith.cluster.nodes.values())
        smith.encrypt("accepted")
        for node in nodes:
            wait_until(
                f"the four data lanes of node {node.id} are on its I/O threads",
                lambda node=node: sum(samples(smith, node, "cairn_io_thread_connections")) >= 4,
                60,
            )
            wait_until("the threads have names", lambda node=node: {"cairn-io-0", "cairn-io-1"} <= thread_names(node))

        smith.cluster.create_topic("events", 1)
        written = ""
        for number, profile in enumerate(("tls", "plain")):
            batch = records(env.seed + number)
            smith.run("produce --topic events", profile, stdin=batch)
            written += batch
        for profile in ("tls", "plain"):
            read = smith.run(f"consume --topic events --from earliest -n {written.count(chr(10))} --follow", profile)
            check(read == written, f"a client with the profile {profile} reads other records than were written")

        def carried():
            return sum(sum(samples(smith, node, "cairn_io_thread_bytes_total")) for node in nodes)

        # Peers alone account for four times the records: two followers, and each byte is sent and received.
        wait_until("the threads have carried the clients' bytes too", lambda: carried() > 5 * len(written), 60)

        clients = [smith.connect(node, smith.context()) for node in nodes]
        for node in nodes:
            check(node.term() == 0, f"node {node.id} does not stop in order while moved connections are open")
        for client in clients:
            client.close()


def request_metadata(clients):
    """Each client has one small request in flight."""
    for number, client in enumerate(clients):
        client.sendall(struct.pack(">ihhihi", 14, 3, 1, number, 0, 0))  # Metadata version 1, without topics
    for number, client in enumerate(clients):
        with client.makefile("rb") as responses:
            size, correlation_id = struct.unpack(">ii", responses.read(8))
            check(correlation_id == number and len(responses.read(size - 4)) == size - 4, "a response is damaged")


def io_threads_small_requests(env):
    """The bytes of these requests stay below the threshold, but their system calls do not."""
    config = {"io.threads": 2, "io.threshold.bytes.per.second": "4M"}
    with Locksmith.of_new_cluster(env.build_dir, 1, config) as smith, contextlib.ExitStack() as stack:
        node = smith.cluster.nodes[1]
        clients = [stack.enter_context(socket.create_connection(("127.0.0.1", node.kafka_port), 60)) for _ in range(64)]

        def on_threads():
            return sum(samples(smith, node, "cairn_io_thread_connections"))

        def most_have_moved():
            for _ in range(5):
                node.stop()  # so that the requests arrive together, however fast the node is
                threading.Timer(0.02, node.cont).start()
                request_metadata(clients)
            return on_threads() >= len(clients) / 2

        wait_until("busy connections have moved to the I/O threads", most_have_moved, 120)
        request_metadata(clients)
        wait_until("the connections of a quiet node have moved back", lambda: on_threads() == 0, 120, 0.5)
        request_metadata(clients)


TESTS = {"io_threads": io_threads, "io_threads_small_requests": io_threads_small_requests}
