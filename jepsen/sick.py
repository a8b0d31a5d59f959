"""The workload "sick": Kafka producers with default settings write to all partitions, while one node at a time has a
lasting fault that leaves it running."""

import argparse
import contextlib
import dataclasses
import itertools
import json
import os
import random
import re
import resource
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import sandbox
from checkers import sick as checkers
from cluster import CLIENT, KAFKA, PEER, Cluster, Node
from history import Recorder
from network import Network, address, alone
from operations import say
from operations.clients import AVRO_PREFIX, Client, ClientFailed, Clients
from waiting import Deadline

TOPIC = "sick"
PARTITIONS = 6
KEYS = 24  # of each send; the run checks that they reach all partitions
SEND_INTERVAL_S = 0.2
CHECK_INTERVAL_S = 3
FAULT_LEAST_S = checkers.NAMING_S + 15
OPEN_FILES = 1024  # of each node
IDLE_CLIENTS = 1200

End = Callable[[], None]


def peer_links(cluster: Cluster, node: Node, way: str) -> list[tuple[int, int]]:
    out = [(node.number, other.number) for other in cluster.nodes if other is not node]
    return (out if way != "in" else []) + ([(b, a) for a, b in out] if way != "out" else [])


def tell(cluster: Cluster, word: str, values: dict[tuple[int, int], int]) -> End:
    def send(on: bool) -> None:
        for (a, b), value in values.items():
            cluster.network.tell(word, a, b, value if on else 0)

    send(True)
    return lambda: send(False)


def set_links(cluster: Cluster, links: dict) -> End:
    cluster.set_links(links)
    return lambda: cluster.set_links({})


def delay_writes(node: Node, ms: int) -> End:
    node.set_faults(delay_ms=ms)
    return lambda: node.set_faults(delay_ms=0)


def mtu(cluster: Cluster, node: Node, rng: random.Random, way: str = "") -> End:
    """full-size packets to its peers, from them, or both, are dropped"""
    links = peer_links(cluster, node, way or rng.choice(("in", "out", "both")))
    return tell(cluster, "mtu", dict.fromkeys(links, 1400))


def flow(cluster: Cluster, node: Node, _rng: random.Random) -> End:
    """a firewall forgets its busiest connection to each peer"""
    ports = {}
    for a, b in peer_links(cluster, node, "out"):
        command = ["nsenter", f"--net={Network.namespace(a)}", "ss", "-tniHO", "dst", f"{address(b)}:{PEER}"]
        flows = re.findall(rf"{address(a)}:(\d+) .*?bytes_sent:(\d+)", subprocess.check_output(command, text=True))
        ports[a, b] = ports[b, a] = int(max(flows, key=lambda found: int(found[1]))[0])
    return tell(cluster, "forget", ports)


def narrow(cluster: Cluster, node: Node, _rng: random.Random) -> End:
    """its links to its peers carry 30 kB/s"""
    return set_links(cluster, dict.fromkeys(peer_links(cluster, node, "out"), (0, 0, 0, 0, 30000)))


def lossy(cluster: Cluster, node: Node, _rng: random.Random) -> End:
    """its links to its peers lose a tenth of the packets"""
    return set_links(cluster, dict.fromkeys(peer_links(cluster, node, "both"), (100, 0, 0, 0, 0)))


def cut_off(cluster: Cluster, node: Node, _rng: random.Random) -> End:
    """it loses its peers, but not its clients"""
    return set_links(cluster, alone([each.number for each in cluster.nodes], node.number))


def hang(_cluster: Cluster, node: Node, _rng: random.Random) -> End:
    """its writes and syncs do not end"""
    return delay_writes(node, 1 << 40)


def slow_disk(_cluster: Cluster, node: Node, _rng: random.Random) -> End:
    """each of its writes and syncs takes 400 ms"""
    return delay_writes(node, 400)


def stderr(cluster: Cluster, _node: Node, rng: random.Random) -> End:
    """the standard error of all nodes is a full pipe that nobody reads"""
    resume = contextlib.ExitStack()
    for collector in (node.collector for node in cluster.nodes):
        collector.send_signal(signal.SIGSTOP)
        resume.callback(collector.send_signal, signal.SIGCONT)
        os.waitpid(collector.pid, os.WUNTRACED)
        # The pipe is opened again, because O_NONBLOCK on the same descriptor would also apply to the node.
        pipe = os.open(f"/proc/self/fd/{collector.stdin.fileno()}", os.O_WRONLY | os.O_NONBLOCK)
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(pipe, b"\n")
        os.close(pipe)
    for node in cluster.nodes:  # each logs an audit line
        with contextlib.suppress(subprocess.SubprocessError):
            node.ask("topic", "create", f"logged-{rng.getrandbits(32)}", "--partitions", "1", timeout="5s")
    return resume.close


def descriptors(cluster: Cluster, node: Node, _rng: random.Random) -> End:
    """more idle clients connect than it may open files"""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    idle = [socket.create_connection((address(node.number), KAFKA), 60) for _ in range(IDLE_CLIENTS)]

    def end() -> None:
        command = [cluster.cairn, "topic", "list", "--timeout", "60s", "-b", f"{address(node.number)}:{CLIENT}"]
        if subprocess.run(command, capture_output=True, check=False).returncode != 0:
            cluster.unexpected[f"{node.name} serves no new client beside the idle ones"] += 1
        if "wal_file_failed" in Path(node.log_path).read_text(errors="replace"):
            cluster.unexpected[f"{node.name} could not open a log file"] += 1
        for client in idle:
            client.close()

    return end


@dataclasses.dataclass
class Fault:
    begin: Callable[[Cluster, Node, random.Random], End]
    codes: tuple[str, ...]  # one of these findings must name the node
    limit_s: int = 15  # for which a producer may wait for a partition


FAULTS = {
    "mtu": Fault(mtu, ("link_slow",)),
    "flow": Fault(flow, (), 10),
    "narrow": Fault(narrow, ("link_slow",)),
    "lossy": Fault(lossy, ("link_slow",)),
    # A connection that carries records is closed when it is 30 s old.
    "cut_off": Fault(cut_off, ("node_down",), 35),
    # If the event loop itself has begun the write, the node freezes, and clients wait for their own timeouts.
    "hang": Fault(hang, ("disk_hangs", "node_down"), 70),
    "slow_disk": Fault(slow_disk, ("disk_slow",)),
    "stderr": Fault(stderr, ()),  # too few lines are logged to fill the nodes' queues, so none is dropped
    "descriptors": Fault(descriptors, ()),
}


def findings(cluster: Cluster, node: Node) -> list[list[str]]:
    """The check exits with 1 if it finds something, so Node.ask() will not do."""
    command = [cluster.cairn, "cluster", "check", "--json", "-b", f"{address(node.number)}:{CLIENT}"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    found = json.loads(done.stdout)["findings"] if done.stdout else [{"code": "check_failed", "text": done.stderr}]
    return [[f["code"], f["text"]] for f in found]


class Run:
    allowed: tuple[str, ...] = ()  # as with --allow
    key_bytes = 5000  # the load must fill packets, and a narrow link

    def __init__(self, args: argparse.Namespace, cluster: Cluster, clients: Clients, seed: int) -> None:
        self.args, self.cluster, self.clients, self.rng = args, cluster, clients, random.Random(seed)
        self.record = cluster.recorder.add
        self.producers = [Client(clients, library, "default", library) for library in clients.processes]
        clients.by_name.update({client.name: client for client in self.producers})
        self.written: set[tuple[str, int]] = set()
        self.values = itertools.count(1)

    def produce(self, client: Client) -> None:
        keys = [self.rng.randbytes(self.key_bytes // 2).hex() for _ in range(KEYS)]
        while not self.clients.over.wait(SEND_INTERVAL_S):
            client.acked = {}
            client.tell("send", "commit", *(f"{TOPIC},{key},{AVRO_PREFIX}{next(self.values):08}" for key in keys))
            if client.replies.get() and client.role == "transactional":  # it may have timed out, and be fenced
                client.acked = {}
                self.clients.stop([client])
                client.start([TOPIC])
            for value, (partition, offset) in client.acked.items():
                self.record(client.name, "ok", "acked", value, partition=partition, offset=offset)
                self.written.add((client.name, partition))
            if sum(name == client.name for name, _ in set(self.written)) < PARTITIONS:
                keys = [self.rng.randbytes(self.key_bytes // 2).hex() for _ in range(KEYS)]

    def leads(self, node: Node) -> bool:
        topic = self.cluster.ask("topic", "describe", TOPIC)
        return topic is not None and any(p["leader"] == node.id for p in topic["partitions"])

    def others(self, node: Node) -> list[Node]:
        return [other for other in self.cluster.nodes if other is not node]

    @contextlib.contextmanager
    def sick(self, name: str, fault: Fault, node: Node) -> Iterator[None]:
        witness = self.others(node)[0]

        def is_calm() -> bool:
            time.sleep(1)
            return self.leads(node) and not any(code in checkers.CODES for code, _ in findings(self.cluster, witness))

        self.clients.wait(f"{node.name} leads a partition, and no node is sick", is_calm)
        say(f"{name} on {node.name}")
        self.record("nemesis", "invoke", "sick", name, node=node.id, codes=fault.codes, limit_s=fault.limit_s)
        end = fault.begin(self.cluster, node, self.rng)
        yield
        self.record("nemesis", "info", "sick", name)
        end()

    def watch(self, witness: Node, seconds: float) -> None:
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            time.sleep(CHECK_INTERVAL_S)
            asked = self.cluster.recorder.now()
            self.record("operator", "info", "check", findings(self.cluster, witness), asked=asked)

    def strike(self) -> None:
        # The nodes take turns, because one that relapses waits longer for its leaderships.
        nodes = itertools.cycle(self.rng.sample(self.cluster.nodes, len(self.cluster.nodes)))
        for name, node in zip(self.args.faults, nodes, strict=False):
            with self.sick(name, FAULTS[name], node):
                self.watch(self.others(node)[0], max(FAULT_LEAST_S, FAULTS[name].limit_s + 5))

    def read_all(self) -> None:
        self.clients.stop_producers()
        self.clients.by_name["librdkafka-classic"].start([TOPIC])
        # However slow the machine is, a record counts as lost only when the consumer gets nothing more.
        missing, deadline = None, None
        while missing != 0:
            time.sleep(CHECK_INTERVAL_S)
            before, missing = missing, sum(1 for _ in checkers.lost_write(list(self.cluster.recorder.ops)))
            if missing != before:
                deadline = Deadline(2 * self.args.progress_seconds)
            elif deadline.passed():
                return

    def wait_written(self) -> None:
        """Until each producer has written to each partition once more."""
        self.written.clear()
        self.clients.wait("all partitions are written", lambda: len(self.written) == len(self.producers) * PARTITIONS)

    def perform(self) -> None:
        self.cluster.start()
        create = ("topic", "create", TOPIC, "--partitions", str(PARTITIONS), "--replication", "3")
        self.clients.wait("the topic exists", lambda: self.cluster.ask(*create) or self.leads(self.cluster.nodes[0]))
        for client in self.producers:
            client.start([TOPIC])
            self.clients.threads.append(threading.Thread(target=self.produce, args=(client,), daemon=True))
            self.clients.threads[-1].start()
        self.wait_written()
        self.strike()
        self.read_all()


def run(args: argparse.Namespace, folder: sandbox.Folder, seed: int, programs: dict, kind: type[Run] = Run) -> bool:
    """Returns True if nothing is wrong."""
    recorder = Recorder(os.path.join(folder.path, "history.edn"))
    cluster = Cluster(folder, args.build_dir, recorder, args.nodes, args.no_sync, args.mutant, args.io_threads)
    cluster.network.bring_clients_near()
    cluster.wrapper = ["prlimit", f"--nofile={OPEN_FILES}"]
    for node in cluster.nodes:
        with open(node.log_path, "ab") as log:
            node.collector = subprocess.Popen(["grep", "--line-buffered", "-a", "."], stdin=subprocess.PIPE, stdout=log)
    clients = Clients(cluster, programs, seed)
    problems = []
    try:
        kind(args, cluster, clients, seed).perform()
        for node in cluster.nodes:
            node.check_alive()
    except ClientFailed as error:
        problems.append(str(error))
    finally:
        clients.close()
        cluster.close()
    history = list(recorder.ops)
    verdict = checkers.check(history)
    if problems and not any(op.f == "poll" for op in history):
        del verdict["lost-write"]
        problems.append("the run ended before the records were read, so it does not show whether any were lost")
    problems += [f"{text} ({count} times)" for text, count in cluster.unexpected.items()]
    for begin, end in checkers.faults(history):
        waits = checkers.longest_waits(history, begin, end)
        longest = {name: max(s for (each, _), s in waits.items() if each == name) for name, _ in waits}
        print(f"  {begin.value}: " + ", ".join(f"{name} waited {s:.1f} s at most" for name, s in longest.items()))
    for name, bad in verdict.items():
        for anomaly in bad[:10]:
            print(f"{name:22} {anomaly['text']} (operations {anomaly['ops']})")
    for text in problems:
        print("PROBLEM: " + text)
    anomalies = {name: len(bad) for name, bad in verdict.items() if bad}
    acked = sum(op.f == "acked" for op in history)
    numbers = {"operations": len(history), "records acknowledged": acked, "faults": len(checkers.faults(history))}
    with open(os.path.join(folder.path, "verdict.json"), "w") as f:
        json.dump({"seed": seed, "anomalies": anomalies, "problems": problems, **numbers}, f, indent=1)
    return not problems and not anomalies.keys() - {*args.allow.split(","), *kind.allowed}
