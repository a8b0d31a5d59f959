"""Connections of clients and peers move to I/O threads, and back when the node is quiet. The threads handle Produce
and Fetch while the cluster changes."""

import contextlib
import pathlib
import random
import re
import socket
import struct
import subprocess
import threading
import time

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


class Pipeline:
    """One kcat writes numbered records to a partition without a pause, and another reads them. Each record is an Avro
    string with the schema id 1."""

    def __init__(self, smith, partition, *options):
        self.sent, self.read, self.ending = [], [], False
        kcat = ["kcat", "-E", "-q", "-b", smith.cluster.kafka_bootstrap(), "-tevents", f"-p{partition}", *options]
        self.writer = smith.spawn([*kcat, "-P", "-Xenable.idempotence=true"], stdin=subprocess.PIPE)
        self.reader = smith.spawn([*kcat, "-C", "-u", "-o", "beginning"], stdout=subprocess.PIPE)
        self.feeder = threading.Thread(target=self.feed, daemon=True)
        self.feeder.start()
        threading.Thread(target=self.collect, daemon=True).start()

    def feed(self):
        while not self.ending:
            lines = [f"\0\0\0\0\1{chr(2 * 60)}{len(self.sent) + i:060}\n" for i in range(20)]
            self.sent += lines
            self.writer.stdin.write("".join(lines))
            self.writer.stdin.flush()
            time.sleep(0.02)

    def collect(self):
        for line in self.reader.stdout:
            self.read.append(line)

    def works(self):
        goal = len(self.sent)
        wait_until("new records arrive", lambda: len(self.read) > goal, 60, 0.05)

    def end(self):
        self.ending = True
        self.feeder.join()
        self.writer.stdin.close()
        check(self.writer.wait(120) == 0, "kcat could not write all records")
        wait_until("all records arrive", lambda: len(self.read) >= len(self.sent), 60, 0.05)
        check(self.read == self.sent, "records were lost, repeated or reordered")


def write_transaction(smith):
    kcat = ["kcat", "-q", "-b", smith.cluster.kafka_bootstrap(), "-t", "orders"]
    lines = "".join(f"{number}\n" for number in range(50))
    options = ["-P", "-m100", "-Xtransactional.id=orders", "-Xbatch.num.messages=1"]  # -m also limits the commit
    writer = smith.spawn([*kcat, *options], stdin=subprocess.PIPE, stderr=subprocess.PIPE)
    errors = writer.communicate(lines, 120)[1]
    check(writer.returncode == 0, "the transaction has failed: " + errors)
    read = smith.run("consume --topic orders --from earliest -n 50 --follow", "plain")
    check(read == lines, "the transaction has other records")


def delegated_requests(env, shards):
    """Kafka's clients produce and consume on I/O threads, while the hub changes all that those threads read."""
    config = {"io.threads": 2, "io.threshold.bytes.per.second": 0}
    with Locksmith.of_new_cluster(env.build_dir, 3, config, shards) as smith:
        nodes = list(smith.cluster.nodes.values())
        smith.encrypt("accepted")
        smith.cluster.create_topic("events", 2)
        smith.run("schema register events-value", stdin='"string"')
        smith.run("acl allow ANONYMOUS --all topic:events --all topic:orders --write transactional-id:orders")
        smith.run("acl allow ANONYMOUS --describe cluster")  # for the metrics
        tls = ["-Xsecurity.protocol=ssl", f"-Xssl.ca.location={smith.authority}"]
        pipelines = [Pipeline(smith, 0), Pipeline(smith, 1, *tls)]

        def delegated():
            return sum(sum(samples(smith, node, "cairn_connections_delegated")) for node in nodes)

        def threads_serve():
            wait_until("I/O threads serve all clients", lambda: delegated() >= 2 * len(pipelines), 60)
            for pipeline in pipelines:
                pipeline.works()

        def delegations():
            return [samples(smith, node, "cairn_connection_delegations_total") for node in nodes]

        def threads_serve_throughout_changes():
            """No connection was delegated anew, so those that are delegated in the end have been so all the time."""
            threads_serve()
            before = delegations()
            smith.run("topic create passing --partitions 4")  # changes the metadata, the leaders and the shard map
            smith.run("topic delete passing --yes")
            for pipeline in pipelines:
                pipeline.works()
            return delegated() >= 2 * len(pipelines) and delegations() == before

        wait_until("connections stay delegated while the metadata changes", threads_serve_throughout_changes, 120)
        for change in (
            "config set authorization=enforce --force",
            "quota alter --user ANONYMOUS --produce 10M --consume 10M --connections 100",
            "topic alter events --config schema.validation.value=full",
            "topic create orders --partitions 1",
            "acl deny ANONYMOUS --write topic:other",
            "topic alter events --partitions 4 --give-up-order",
            "quota alter --user ANONYMOUS --produce 20M",
        ):
            threads_serve()
            smith.run(change)
        smith.run("schema register events-value", stdin='["null", "string"]')
        write_transaction(smith)
        smith.run("topic delete orders --yes")
        for node in nodes:  # each stop moves leaderships
            threads_serve()
            check(node.term() == 0, f"node {node.id} does not stop in order while it has delegated connections")
            node.start()
            smith.cluster.wait_formed(limit_s=120)
        threads_serve()
        for pipeline in pipelines:
            pipeline.end()


TESTS = {
    "io_threads": io_threads,
    "io_threads_small_requests": io_threads_small_requests,
    "io_threads_delegated": lambda env: delegated_requests(env, 1),
    "io_threads_delegated_two_shards": lambda env: delegated_requests(env, 2),
}
