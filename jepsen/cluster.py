"""A cluster of cairnd processes, each with its own network namespace, disk and wall clock. It knows only the programs."""
import contextlib
import itertools
import json
import mmap
import os
import secrets
import signal
import struct
import subprocess
import threading
import time
from collections import Counter
from pathlib import Path

from disk import Disk
from network import CUT, Network, address
from waiting import wait_until

PEER, CLIENT, KAFKA = 7500, 7400, 9092
NODES_MIN, NODES_MAX = 3, 5
IDS_MAX = 100  # of the nodes that join during a run
CONFIG = {"log.file.bytes": "8M", "log.max.bytes": "768M", "log.reserve.bytes": "32M", "stop.timeout.ms": "5000",
          "group.initial.rebalance.delay.ms": "200", "auto.create.topics.enable": "false", "memory.max.bytes": "256M",
          "cache.bytes": "32M"}
FAULTS = struct.Struct("6q")  # struct faults of native/preload.c


def ready(text):
    """True if a node that says this serves clients."""
    return json.loads(text)["metadata_leader"] != 0


class Node:
    """@number: its place in the network, which a later node may get. @id: its node id, which none gets."""

    def __init__(self, cluster, number, id, seeds):
        self.cluster, self.number, self.id, self.name = cluster, number, id, "%s%d" % (cluster.prefix, id)
        self.seeds = ",".join("%d@%s:%d" % (id, address(number), PEER) for number, id in seeds)
        self.config = {}       # its own settings, which override the cluster's
        self.leaving = False   # the cluster was told to remove it
        self.log_path = os.path.join(cluster.folder.path, self.name + ".log")
        self.create_machine()
        self.process = None
        self.collector = None  # a process that copies its standard error from a pipe to the log
        self.answered = False  # since it was started or resumed
        self.paused = False
        self.impaired = False  # a fault of its disk or of its links keeps it from working well
        self.rotten = False    # replicas that a flipped bit has damaged may not be replaced yet
        self.unexpected = cluster.unexpected

    def create_machine(self):
        self.address = address(self.number)
        self.enter = ["nsenter", "--net=" + Network.namespace(self.number)]  # runs a command in its namespace
        self.disk = Disk(self.cluster.folder.disks, self.name)
        self.disks = [self.disk]  # the first one has data.dir
        self.data_path = os.path.join(self.disk.path, "data")
        self.faults_path = os.path.join(self.cluster.folder.disks, self.name + ".faults")
        with open(self.faults_path, "w+b") as f:
            f.truncate(FAULTS.size)
            self.page = mmap.mmap(f.fileno(), FAULTS.size)
        self.faults = dict(offset=0, drift=0, since=0, error=0, no_sync=int(self.cluster.no_sync), delay_ms=0)
        self.set_faults()

    def set_faults(self, **faults):
        self.faults.update(faults)
        self.page[:] = FAULTS.pack(*self.faults.values())

    @property
    def log_dirs(self):
        return [os.path.join(disk.path, "data") for disk in self.disks]

    def add_disk(self):
        """For its next start."""
        self.disks.append(Disk(self.cluster.folder.disks, "%s-%d" % (self.name, len(self.disks) + 1)))
        os.mkdir(self.log_dirs[-1])
        self.config["log.dirs"] = ",".join(self.log_dirs)
        os.sync()

    def start(self):
        c = self.cluster
        own = address(self.number)
        config = {"kafka.listeners": "kafka@%s:%d" % (own, KAFKA), **c.config, **self.config}
        command = [*c.wrapper, c.cairnd, "--node.id=%d" % self.id,
                   "--data.dir=" + self.data_path,
                   "--cluster.seeds=" + self.seeds,
                   "--insecure=true",
                   "--peer.listen=%s:%d" % (own, PEER), "--listeners=client@%s:%d" % (own, CLIENT),
                   *("--%s=%s" % kv for kv in config.items())]
        self.spawn(command)
        threading.Thread(target=self._wait_ready, args=(self.process,), daemon=True).start()

    def spawn(self, command):
        env = dict(os.environ, LD_PRELOAD=self.cluster.preload, CAIRN_JEPSEN_FAULTS=self.faults_path, **self.cluster.environment)
        with open(self.log_path, "ab") as log:
            out = self.collector.stdin if self.collector else log
            self.process = subprocess.Popen([*self.enter, *command], stdout=out, stderr=out, stdin=subprocess.DEVNULL, env=env)

    def _wait_ready(self, process):
        while process is self.process and process.poll() is None:
            try:
                if ready(self.ask("cluster", "status")):
                    self._serve(process is self.process)
                    return self._wait_whole(process)
            except subprocess.SubprocessError:
                pass
            time.sleep(0.1)

    def _wait_whole(self, process):
        while self.rotten and process is self.process:
            time.sleep(1)
            with contextlib.suppress(subprocess.SubprocessError, ValueError):
                codes = {finding["code"] for finding in json.loads(self.ask("cluster", "check", "--errors-only"))["findings"]}
                if not codes & {"at_risk", "under_replicated", "metadata_at_risk"} and process is self.process:
                    self.rotten = False
                    self.cluster.note_health()

    @property
    def serves(self):
        """An answer may be noted after the node was paused again."""
        return self.answered and not self.paused

    def _serve(self, answered):
        self.answered = answered
        self.cluster.note_health()

    def ask(self, *command, timeout="1s"):
        """Runs the command cairn inside the node's own namespace, which no fault of the network touches."""
        done = subprocess.run([*self.enter, self.cluster.cairn, *command, "--json",
                               "--timeout", timeout, "-b", "%s:%d" % (self.address, CLIENT)],
                              capture_output=True, text=True, timeout=10, check=True)
        return done.stdout

    def refuses_anonymous(self):
        command = [*self.enter, "env", "--unset=CAIRN_PROFILE", self.cluster.cairn, "topic", "list"]
        done = subprocess.run([*command, "-b", "%s:%d" % (self.address, CLIENT)], capture_output=True, text=True)
        return done.returncode != 0 and "authenticat" in done.stderr

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def check_alive(self):
        """Notes an exit that no fault caused, and starts the node again."""
        if self.process is not None and self.process.poll() is not None:
            if self.leaving and self.cluster.has_removed(self):
                return
            self.unexpected["%s ended by itself with %d: %s" % (self.name, self.process.returncode, self.last_line())] += 1
            self._serve(False)
            self.start()

    def last_line(self):
        with open(self.log_path, errors="replace") as f:
            return (f.read().splitlines() or [""])[-1]

    def kill(self):
        self._serve(False)
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            self.process = None

    def signal(self, number):
        self.process.send_signal(number)

    def stop(self):
        """An orderly stop."""
        if self.alive():
            self.signal(signal.SIGTERM)
            try:
                self.process.wait(20)
            except subprocess.TimeoutExpired:
                self.unexpected["%s did not stop within 20 s" % self.name] += 1
        self.kill()

    def pause(self):
        self.paused = True
        self._serve(False)
        self.signal(signal.SIGSTOP)

    def resume(self):
        self.signal(signal.SIGCONT)
        self.answered = self.paused = False
        threading.Thread(target=self._wait_ready, args=(self.process,), daemon=True).start()

    def close(self):
        self.kill()
        for disk in self.disks:
            disk.close()


class Cluster:
    """@clusters: for how many the network has room. A second one shares the network of the cluster that it is @beside."""
    node_type = Node

    def __init__(self, folder, build, recorder, nodes=3, no_sync=False, mutant=None, io_threads=None, clusters=1, beside=None):
        self.folder, self.recorder, self.no_sync = folder, recorder, no_sync
        self.flipped = set()  # the names of the nodes on whose disks a bit has flipped
        self.cairnd = os.path.join(build, "node", "cairnd")
        self.cairn = os.path.join(build, "client", "cairn")
        self.preload = os.path.join(build, "jepsen", "jepsen_preload.so")
        self.environment = {"CAIRN_MUTANT": mutant} if mutant else {}
        self.wrapper = []  # a command that runs cairnd
        self.config = dict(CONFIG)
        if io_threads is not None:
            self.config.update({"io.threads": io_threads, "io.threshold.bytes.per.second": 0})
        self.ids = itertools.count(nodes + 1)
        self.removed = 0
        self.unexpected = Counter()  # what no fault explains, and how often
        self.lock = threading.Lock()
        self.machines = threading.Lock()  # held by a fault, and by an operator who starts or stops a node
        self.healthy = self.written = False
        self.beside = beside
        self.prefix, first = ("s", NODES_MAX + 1) if beside else ("n", 1)
        self.numbers = range(first, first + NODES_MAX)
        self.network = beside.network if beside else self.create_network(build, clusters)
        seeds = list(zip(self.numbers, range(1, nodes + 1)))
        self.nodes = [self.node_type(self, *seed, seeds) for seed in seeds]

    def create_network(self, build, clusters):
        return Network(os.path.join(build, "jepsen", "jepsen_switch"), clusters * NODES_MAX)

    def start(self, limit_s=30):
        for node in self.nodes:
            node.start()
        wait_until("the cluster forms; see %s" % self.nodes[0].log_path, lambda: all(node.serves for node in self.nodes),
                   limit_s, 0.05, fail=RuntimeError)

    def require_logins(self):
        """From now on `cairn` runs as an administrator, and the clients as a user who has ACLs. They find their
        credentials in the environment."""
        def run(line, stdin=""):
            command = [self.cairn, "-b", "unix:%s/admin.sock" % self.nodes[0].data_path, *line.split()]
            wait_until(line, lambda: subprocess.run(command, input=stdin, text=True, capture_output=True).returncode == 0,
                       60, 0.2, fail=RuntimeError)
        password, profile = secrets.token_hex(), Path(self.folder.disks, "operator.profile")
        profile.touch(0o600)
        profile.write_text("user = operator\npassword = %s\n" % password)
        run("user create operator --admin", password)
        run("user create service", password)
        run("acl allow service --all * --all group:* --all transactional-id:*")
        run("config alter authentication=required --force join.allowed.nodes=" + ",".join(map(str, range(1, IDS_MAX))))
        os.environ.update(CAIRN_PROFILE=str(profile), CAIRN_JEPSEN_USER="service", CAIRN_JEPSEN_PASSWORD=password)
        for node in self.nodes:
            wait_until("%s refuses anonymous clients" % node.name, node.refuses_anonymous, 60, 0.2, fail=RuntimeError)

    def join(self):
        """One more node joins. It gets replicas of new topics, and of nodes that leave."""
        number = min(set(self.numbers) - {node.number for node in self.nodes})
        node = Node(self, number, next(self.ids), [(n.number, n.id) for n in self.nodes])
        self.nodes = self.nodes + [node]
        node.start()
        return node

    def has_removed(self, node):
        """If the cluster does not list a leaving node any more, its machine is taken away."""
        listed = self.ask("node", "list")
        if "was removed from" not in node.last_line() and (listed is None or any(n["node"] == node.id for n in listed)):
            return False
        self.nodes = [n for n in self.nodes if n is not node]
        self.removed += 1
        node.close()
        for disk in node.disks:
            os.unlink(disk.image)  # a long run removes many nodes
        return True

    def bootstrap(self, port):
        return ",".join("%s:%d" % (n.address, port) for n in self.nodes)

    def note_health(self, written=None):
        """Records whether a majority of each partition's replicas is up and connected. With three replicas on any of the
        nodes, at most one node may be missing. Clients must reach every node, because any may be a leader.
        @written: whether clients write from now on; other times do not count."""
        with self.lock:
            self.written = self.written if written is None else written
            good = [n.number for n in self.nodes if n.serves and not n.impaired and not n.rotten]
            cut = {pair for pair, link in self.network.links.items() if link == CUT and set(pair) <= {0, *self.numbers}}
            healthy = self.written and not any(0 in pair for pair in cut) and any(
                not any((a, b) in cut for a in group for b in group)
                for group in itertools.combinations(good, len(self.nodes) - 1))
            if healthy != self.healthy:
                self.healthy = healthy
                self.recorder.add("nemesis", "info", "healthy", healthy)

    def set_links(self, links):
        self.network.set(links, self)
        self.note_health()

    def ask(self, *command, **options):
        """The parsed answer of the first node that answers, or None."""
        for node in self.nodes:
            if node.serves:
                try:
                    return json.loads(node.ask(*command, **options))
                except (subprocess.SubprocessError, ValueError):
                    pass
        return None

    def hanging(self, deadline):
        """The transactional ids that still have an open transaction at @deadline."""
        while True:
            late = deadline.passed()
            listed = self.ask("txn", "list")
            complete = listed is not None and listed["nodes_silent"] == 0
            found = [t["id"] for t in listed["transactions"]] if complete else ["(not all nodes answer)"]
            if not found or late:
                return found
            time.sleep(1)

    def packs(self):
        """How many packs the local nodes have."""
        return sum(1 for _ in Path(self.folder.disks).rglob("pack-*.log"))

    def packing_problems(self, seconds):
        """A run of two minutes fills several log files, so it must have tested packing."""
        return ["no log file was packed: give it a higher --rate"] if seconds >= 120 and not self.packs() else []

    def damaged_without_cause(self):
        """The nodes that have found a corrupt replica on a sound disk. They rebuild it, so clients may notice nothing."""
        logs = {node.name: Path(node.log_path) for node in self.nodes if node.name not in self.flipped}
        return [name for name, log in logs.items() if log.exists() and b" replica_damaged " in log.read_bytes()]

    def close(self):
        for node in self.nodes:
            node.close()
        if not self.beside:
            self.network.close()
