"""A cluster of real cairnd processes on loopback, and the faults that tests cause in it. Standard library only.

All files are in one temporary directory. Processes are ended by their pid, also when the test fails (atexit).

`power_cut` kills all processes at once. The kernel still has its page cache then, so no data is lost. The simulator
(tests/sim) tests the loss of data that was not synced.
"""
import atexit
import contextlib
import itertools
import json
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time

from . import native
from .waiting import SCALE, Deadline, TestFailure, wait_until  # noqa: F401 (older tests import them from here)

# this many I/O threads on each node, and every connection that can move to them does so at once
IO_THREADS = os.environ.get("CAIRN_TEST_IO_THREADS")
ALARMS = ("Assertion", "Sanitizer", "runtime error:", " CORRUPT", "=CORRUPT", "fatal")
RETRIABLE = ("NOT_LEADER", "LEADER_NOT_READY", "TIMEOUT", "UNKNOWN_OUTCOME", "NOT_FORMED", "BUSY", "INVALID_REPLICAS")
PAGE = os.sysconf("SC_PAGE_SIZE")
PORTS = 3  # of a node: peers, clients, Kafka's clients
# For tests that fill a log with records that would compress well, or that damage a record in its file.
UNCOMPRESSED = {"log.compression": "false"}


def check(condition, text):
    if not condition:
        raise TestFailure(text)


def say(text):
    print("[%8.3f] %s" % (time.monotonic() - _begin, text), flush=True)


_begin = time.monotonic()


def newest_version():
    """The cluster version that a new cluster of this tree's nodes reaches."""
    with open(os.path.join(os.path.dirname(__file__), "../../node/fsm/cluster_features.h")) as header:
        return int(re.search(r"#define METADATA_COMMAND_VERSION (\d+)", header.read())[1])


def oldest_version():
    """The cluster version to which this tree's nodes raise an older cluster."""
    with open(os.path.join(os.path.dirname(__file__), "../../node/fsm/cluster_features.h")) as header:
        return int(re.search(r"#define METADATA_OLDEST_VERSION (\d+)", header.read())[1])


_claims = []


def free_ports(n):
    """Ports that stay free for this process until it ends, also while a node is down. They lie below those that the kernel
    gives to connections, and tests that run at the same time claim them by the name of a socket."""
    ports = []
    for port in random.SystemRandom().sample(range(10000, 32000), 1000):
        claim = socket.socket(socket.AF_UNIX)
        try:
            claim.bind("\0cairn-test-port-%d" % port)
            with socket.socket() as trial:
                trial.bind(("", port))
        except OSError:
            claim.close()
            continue
        _claims.append(claim)
        ports.append(port)
        if len(ports) == n:
            return ports
    raise TestFailure("found no %d free ports" % n)


class Node:
    def __init__(self, cluster, number, peer_port, client_port, kafka_port):
        self.cluster = cluster
        self.id = number
        self.peer_port = peer_port
        self.client_port = client_port
        self.kafka_port = kafka_port
        self.data_dir = os.path.join(cluster.dir, "node%d" % number)
        self.log_path = os.path.join(cluster.dir, "node%d.log" % number)
        self.process = None
        self.stopped = False
        self.joined = False  # wait_formed() has seen this process in the cluster
        self.exits = []
        self.config = {}  # only for this node; before that of the cluster

    @property
    def address(self):
        return "127.0.0.1:%d" % self.client_port

    @property
    def peer_address(self):
        return "127.0.0.1:%d" % self.peer_port

    @property
    def kafka_address(self):
        return "127.0.0.1:%d" % self.kafka_port

    def command(self, extra=()):
        c = self.cluster
        return [c.cairnd, "--node.id=%d" % self.id, "--data.dir=" + self.data_dir, "--cluster.seeds=" + c.seeds(),
                "--listeners=client@" + self.address, "--peer.listen=" + self.peer_address,
                "--kafka.listeners=kafka@" + self.kafka_address,
                *("--%s=%s" % kv for kv in {"shards": c.shards, **c.config, **self.config}.items()), *extra]

    def start(self, extra=()):
        check(self.process is None, "node %d runs already" % self.id)
        env = {k: v for k, v in os.environ.items() if not k.startswith("CAIRN")} | self.cluster.environment
        env.setdefault("ASAN_OPTIONS", "detect_leaks=0")  # a killed process cannot do this itself
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(self.command(extra), stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                                            cwd=self.cluster.dir, env=env, process_group=0)
        self.stopped = self.joined = False

    def run(self, status, *flags):
        """Runs a cairnd that must end by itself, with @flags instead of the node's own. Returns the CompletedProcess."""
        names = [flag.partition("=")[0] for flag in flags]
        return _run([word for word in self.command() if word.partition("=")[0] not in names] + list(flags), status)

    def fsck(self, status):
        """Returns the report, or the error if there is none."""
        done = _run([self.cluster.cairnd, "fsck", self.data_dir, "--json"], status)
        return json.loads(done.stdout) if done.stdout else done.stderr

    def is_full(self):
        self.cluster.check_running()
        return any(s["log_bytes"] > s["log_bytes_max"] for s in self.cluster.status(self)["shards"])

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def _reap(self, limit_s):
        wait_until("node %d (pid %d) ends" % (self.id, self.process.pid), lambda: not self.alive(), limit_s, 0.005)
        status = self.process.returncode
        self.process = None
        self.exits.append(status)
        return status

    def kill(self):
        """SIGKILL; returns once it is gone."""
        self.signal_kill()
        return self._reap(10)

    def signal_kill(self):
        if self.alive():
            os.kill(self.process.pid, signal.SIGKILL)

    def term(self, limit_s=30.0):
        os.kill(self.process.pid, signal.SIGTERM)
        return self._reap(limit_s)

    def wait_exit(self, limit_s=20.0):
        return self._reap(limit_s)

    def stop(self):
        os.kill(self.process.pid, signal.SIGSTOP)
        self.stopped = True
        pid = self.process.pid
        wait_until("node %d is stopped" % self.id, lambda: _state(pid) == "T", 5)

    def cont(self):
        if self.alive():
            os.kill(self.process.pid, signal.SIGCONT)
        self.stopped = False

    def client(self, timeout=5.0):
        return native.Client(self.address, timeout)

    def log(self):
        try:
            with open(self.log_path, errors="replace") as f:
                return f.read()
        except FileNotFoundError:
            return ""

    def rss(self):
        with open("/proc/%d/statm" % self.process.pid) as f:
            return int(f.read().split()[1]) * PAGE

    def descriptors(self):
        return len(os.listdir("/proc/%d/fd" % self.process.pid))


def _run(words, status):
    done = subprocess.run(words, capture_output=True, text=True, timeout=200 * SCALE)
    check(done.returncode == status, str(done))
    return done


def _state(pid):
    with open("/proc/%d/stat" % pid) as f:
        return f.read().rsplit(")", 1)[1].split()[0]


class Cluster:
    def __init__(self, cairnd, nodes=3, shards=1, config=None, seeds=None, keep=False):
        self.cairnd = cairnd
        self.shards = shards
        self.config = {"log.level": "info", "log.file.bytes": "32M", "log.max.bytes": "2G", "log.reserve.bytes": "32M",
                       "stop.timeout.ms": "5000"}
        if IO_THREADS:
            self.config.update({"io.threads": IO_THREADS, "io.threshold.bytes.per.second": "0"})
        self.config.update(config or {})
        self.dir = tempfile.mkdtemp(prefix="cairn-test-")
        self.keep = keep
        self.environment = {}  # more variables for the nodes
        self.nodes = {}
        self.seed_ids = list(range(1, (seeds or nodes) + 1))
        self.checkers = []
        self.turns = itertools.count()
        self.closed = False
        atexit.register(self.close)
        ports = free_ports(PORTS * nodes)
        for i in range(nodes):
            self.nodes[i + 1] = Node(self, i + 1, *ports[PORTS * i:PORTS * (i + 1)])

    @classmethod
    @contextlib.contextmanager
    def started(cls, build_dir, nodes=3, **options):
        """A cluster of the programs in @build_dir that has formed."""
        with cls(os.path.join(build_dir, "node", "cairnd"), nodes, **options) as cluster:
            cluster.start()
            cluster.wait_formed(limit_s=120)
            yield cluster

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        try:
            if kind is None:
                self.check_running()
                self.check_logs()
        except TestFailure:
            kind = TestFailure
            raise
        finally:
            if kind is not None:
                self.keep_logs()
            self.close()

    def seeds(self):
        return ",".join("%d@%s" % (i, self.nodes[i].peer_address) for i in self.seed_ids)

    def add_node(self):
        number = max(self.nodes) + 1
        self.nodes[number] = Node(self, number, *free_ports(PORTS))
        return self.nodes[number]

    def start(self):
        for node in self.nodes.values():
            node.start()

    # ---- which node is asked ----

    def rotated(self, nodes):
        """@nodes as a list that begins one node later with each call, so that tests do not always ask the same one."""
        nodes = list(nodes)
        first = next(self.turns) % max(1, len(nodes))
        return nodes[first:] + nodes[:first]

    def next_node(self):
        """The running nodes take turns. A node that has just been started takes part after wait_formed()."""
        running = self.running()
        return self.rotated([n for n in running if n.joined] or running)[0]

    def next_bootstrap(self):
        """For one short command. libcairn begins at a random address of a list, so only a single address decides which
        node it asks. While a node is missing, it gets all addresses and finds a usable node by itself."""
        whole = sum(n.joined for n in self.running()) == len(self.nodes)
        return self.next_node().address if whole else self.bootstrap()

    def bootstrap(self):
        return ",".join(n.address for n in self.rotated(self.nodes.values()))

    def kafka_bootstrap(self):
        return ",".join(n.kafka_address for n in self.rotated(self.nodes.values()))

    # ---- the state of the cluster ----

    def check_running(self):
        for node in self.nodes.values():
            if node.process is not None and node.process.poll() is not None:
                raise TestFailure("node %d ended by itself with %d: %s" %
                                  (node.id, node.process.returncode, node.log()[-600:]))

    def check_logs(self):
        """Checks that no log has an error that ended a process or damaged a replica."""
        for node in self.nodes.values():
            bad = [line for line in node.log().splitlines() if any(word in line for word in ALARMS)]
            check(not bad, "node %d: %s" % (node.id, bad[:3]))

    def running(self):
        return [n for n in self.nodes.values() if n.alive() and not n.stopped]

    def status(self, node=None):
        with (node or self.next_node()).client(2.0) as client:
            return client.status()

    def wait_formed(self, nodes=None, limit_s=30.0):
        """Every running node knows the metadata leader and says that @nodes are alive."""
        wanted = nodes or len(self.running())

        def formed():
            self.check_running()
            for node in self.running():
                s = self.status(node)
                if s["metadata_leader"] == 0 or sum(n["alive"] for n in s["nodes"]) < wanted:
                    return False
            return True
        wait_until("the cluster is formed, with %d nodes alive" % wanted, formed, limit_s)
        for node in self.running():
            node.joined = True

    def _change(self, what, call, done_error, limit_s):
        """Repeats @call on one node after the other, until it succeeds or fails with @done_error."""
        def attempt():
            try:
                with self.next_node().client(12.0) as client:
                    call(client)
            except native.NativeError as e:
                if e.name in RETRIABLE:
                    raise
                check(e.name == done_error, "expected that %s: %s" % (what, e))
            return True
        wait_until(what, attempt, limit_s)

    def create_topic(self, name, partitions=6, replication=3, limit_s=20.0):
        self._change("topic %s is created" % name, lambda c: c.create_topic(name, partitions, replication), "TOPIC_EXISTS",
                     limit_s)
        return self.wait_leaders(name)

    def delete_topic(self, name, limit_s=20.0, purge=False):
        self._change("topic %s is deleted" % name, lambda c: c.delete_topic(name, purge=purge), "UNKNOWN_TOPIC", limit_s)

    def metadata(self, topic, node=None):
        with (node or self.next_node()).client(2.0) as client:
            return client.metadata(topic)

    def leader(self, topic, partition, not_node=None, limit_s=20.0):
        """(node, epoch), the newest that a running node knows."""
        def find():
            best = (0, 0)
            for node in self.running():
                t = self.metadata(topic, node)["topic"]
                if t and t["error"] == 0:
                    p = t["partitions"][partition]
                    best = max(best, (p["epoch"], p["leader"]))
            if best[1] in self.nodes and (not_node is None or best[1] != not_node.id):
                return self.nodes[best[1]], best[0]
            return None
        return wait_until("topic %s partition %d has a leader" % (topic, partition), find, limit_s)

    def wait_leaders(self, topic, limit_s=20.0):
        """Every partition has a leader that every running node knows. The nodes must agree on the topic's id, because
        one that lags may still have a deleted topic of the same name."""
        def known():
            self.check_running()
            ids = set()
            for node in self.running():
                t = self.metadata(topic, node)["topic"]
                if not t or t["error"] != 0 or any(p["leader"] == 0 for p in t["partitions"]):
                    return None
                ids.add(t["id"])
            return t if len(ids) == 1 else None
        return wait_until("topic %s has leaders" % topic, known, limit_s)

    # ---- faults ----

    def power_cut(self):
        """Kills all processes at once. No data is lost, see above."""
        victims = [n for n in self.nodes.values() if n.alive()]
        for node in victims:
            node.signal_kill()
        for node in victims:
            node._reap(10)

    def restart_all(self):
        for node in self.nodes.values():
            if node.process is None:
                node.start()

    # ---- the end ----

    def keep_logs(self):
        """For a failed test: prints where its files are."""
        self.keep = self.keep or os.environ.get("CAIRN_TEST_KEEP") == "1"
        for node in self.nodes.values():
            tail = [line for line in node.log().splitlines() if " info peer_link_" not in line][-25:]
            print("---- node %d (%s), last lines of its log" % (node.id, "up" if node.alive() else "down"))
            print("\n".join(tail), flush=True)

    def close(self):
        if self.closed:
            return
        self.closed = True
        for checker in self.checkers:
            checker.kill()
        for node in self.nodes.values():
            node.signal_kill()
        for node in self.nodes.values():
            if node.process is not None:
                node.process.wait()
                node.process = None
        if self.keep:
            say("kept: %s" % self.dir)
        else:
            shutil.rmtree(self.dir, ignore_errors=True)


class Checker:
    """tests/integration/checker, running: its progress and its summary."""

    def __init__(self, program, cluster, topic, rate=25000, seconds=0, streams=4, partitions=6, bootstrap=None, **options):
        rate = max(500, int(rate / SCALE))
        self.rate = rate
        command = [program, "--bootstrap", bootstrap or cluster.bootstrap(), "--topic", topic, "--rate", str(rate),
                   "--seconds", str(seconds), "--streams", str(streams), "--partitions", str(partitions),
                   "--timeout", str(15 * max(1, SCALE / 2))]
        for key, value in options.items():
            flag = "--" + key.replace("_", "-")
            command += [flag] if value is True else [flag, str(value)]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                        stdin=subprocess.DEVNULL)
        self.cluster = cluster
        cluster.checkers.append(self)
        self.progress = {"phase": "setup", "acknowledged": 0, "consumed": 0}
        self.summary = None
        self.errors = []
        self.threads = [threading.Thread(target=self._read_out, daemon=True),
                        threading.Thread(target=self._read_err, daemon=True)]
        for t in self.threads:
            t.start()

    def _read_out(self):
        for line in self.process.stdout:
            m = json.loads(line)
            if m["type"] == "progress":
                self.progress = m
            elif m["type"] == "summary":
                self.summary = m

    def _read_err(self):
        for line in self.process.stderr:
            self.errors.append(line.rstrip())
            print("  checker: " + line.rstrip(), flush=True)

    @property
    def acknowledged(self):
        return self.progress["acknowledged"]

    def wait_acknowledged(self, n, limit_s=40.0):
        def there():
            self.cluster.check_running()
            check(self.process.poll() is None or self.acknowledged >= n, "the checker ended early: %s" % self.errors)
            return self.acknowledged >= n
        wait_until("%d more are acknowledged (%d now)" % (n, self.acknowledged), there, limit_s)

    def wait_more(self, n, limit_s=40.0):
        """Waits until @n more records are acknowledged."""
        self.wait_acknowledged(self.acknowledged + n, limit_s)

    def end(self):
        """Tells the checker to send no more. It then verifies everything."""
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)

    def finish(self, limit_s=120.0):
        if not wait_until("the checker ends", lambda: self.process.poll() is not None, limit_s, fail=None):
            self.kill()
            raise TestFailure("the checker did not end in %.0f s; %s" % (limit_s, self.progress))
        for t in self.threads:
            t.join(5)
        status = self.process.returncode
        check(status == 0 and self.summary and self.summary["ok"],
              "the checker found violations (exit %d): %s" % (status, "; ".join(self.errors[:3])))
        return self.summary

    def kill(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()


def tell(summary):
    """The summary of a checker, in a line."""
    say("offered %d acknowledged %d unknown %d consumed %d verified %d | gap %.0f ms, worst partition %.0f ms | "
        "p50 %.2f p99 %.1f ms | resent batches %d" %
        (summary["offered"], summary["acknowledged"], summary["unknown"], summary["consumed"], summary["verified"],
         summary["gap_ms"], max(p["gap_ms"] for p in summary["partitions"]), summary["p50_ms"], summary["p99_ms"],
         summary["resent_batches"]) + (" " + str(summary["errors"]) if summary["errors"] else ""))


def fail(text):
    print("FAILED: " + text, flush=True)
    sys.exit(1)
