"""Cairn beside Apache Kafka, for `run.py --versus`: three nodes each, on this machine, with Kafka's Java client.

Both clusters run all the time, each node in a memory cgroup of the same size, which also bounds its page cache. Kafka is
warmed up with all workloads until its cost levels off, and then both get each one by turns. Kafka is measured twice: as it comes
(acks=all, nothing is synced), and with flush.messages=1, where it promises what Cairn does."""
import collections
import contextlib
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import tempfile
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path += [os.path.join(HERE, "..", "integration"), os.path.join(HERE, "..", "interop")]

from clients import CACHE  # noqa: E402
from cluster import PAGE, Cluster, check, free_ports  # noqa: E402
from locksmith import Locksmith  # noqa: E402
from memory_cgroup import memory_cgroup  # noqa: E402
from meters import cpu_seconds, idle_percent  # noqa: E402

VERSION = "4.4.0"
# Those of kafka-server-start.sh.
JVM = ["-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35"]
SYNCED = "flush.messages=1"
NODE_MEMORY_BYTES = 2 << 30  # half of it is Kafka's heap, and Cairn's memory.max.bytes
WARM_UP_WINDOW = 3  # passes; Kafka is warm when their median cost ...
WARM_UP_GAIN = 0.05  # ... is less than this much below that of the passes before
RETENTION = ["retention.bytes=16000000", "segment.bytes=8000000"]

# @command is one of kafka/Load.java, and @units names figures of its answer. The topic "history" is filled once; the others
# are created for each measurement.
Work = collections.namedtuple("Work", "title command units topic tls from_disk", defaults=("fresh", False, False))
RATE = {"mb_per_second": "MB/s", "cpu": "CPU, s/GB"}
WORKS = {
    "produce-1m": Work("produce 1 KiB, batches of 1 MB", ("produce", 1024, 1000000), RATE),
    "produce-16k": Work("produce 1 KiB, batches of 16 KiB", ("produce", 1024, 16384), RATE),
    "one": Work("one record at a time", ("latency", 100), {"p50": "p50, us", "p99": "p99, us"}),
    "keyed": Work("50 producers, keyed records", ("keyed", 50), RATE),
    "produce-tls": Work("produce with TLS, batches of 128 KiB", ("produce", 1024, 131072), RATE, tls=True),
    "retention": Work("produce with retention at its limit", ("produce", 1024, 131072), RATE, "limited"),
    "groups": Work("one producer, three consumer groups", ("groups", 3), RATE),
    "paced": Work("end to end at 5,000 records/s", ("paced", 5000), {"p50": "p50, us", "p99.9": "p99.9, us"}),
    "consume": Work("consume from disk", ("consume",), RATE, "history", from_disk=True),
    "consume-again": Work("consume the same again", ("consume",), RATE, "history"),
    "consume-tls": Work("consume the same with TLS", ("consume",), RATE, "history", tls=True),
    "drain": Work("drain a backlog from disk beside 5,000 records/s", ("drain", 5000),
                  {"mb_per_second": "MB/s", "p99": "produce p99, us"}, "history", from_disk=True),
}

Side = collections.namedtuple("Side", "name servers tls_servers pids directory topic configs")


def note(text):
    print(text, file=sys.stderr, flush=True)


def class_path(folder="kafka", version=VERSION):
    """The jars that the pom.xml in @folder names."""
    for program in ("mvn", "javac"):
        if shutil.which(program) is None:
            sys.exit("Kafka and its client need %s: install maven and default-jdk-headless" % program)
    home = os.path.join(CACHE, "bench-%s-%s" % (folder, version))
    if not os.path.isfile(os.path.join(home, "complete")):
        subprocess.run(["mvn", "-q", "-B", "-f", os.path.join(HERE, folder, "pom.xml"), "-Dkafka.version=" + version,
                        "dependency:copy-dependencies", "-DoutputDirectory=" + home], check=True, stdout=sys.stderr)
        open(os.path.join(home, "complete"), "w").close()
    return os.path.join(home, "*")


def start(stack, command, **options):
    process = stack.enter_context(subprocess.Popen(command, **options))
    stack.callback(process.kill)
    return process


def warm_up_kafka(one_pass, limit_s):
    """Repeats @one_pass, which returns its cost, until the JIT compiler gains nothing more. Returns a sentence about it."""
    begin = time.monotonic()
    costs = []
    while time.monotonic() - begin < limit_s:
        costs.append(one_pass())
        note("Kafka warms up: pass %d costs %.2f times the first" % (len(costs), costs[-1] / costs[0]))
        earlier, last = costs[-2 * WARM_UP_WINDOW:-WARM_UP_WINDOW], costs[-WARM_UP_WINDOW:]
        if len(earlier) == WARM_UP_WINDOW and statistics.median(last) > (1 - WARM_UP_GAIN) * statistics.median(earlier):
            return "Kafka's cost levelled off after %.0f s." % (time.monotonic() - begin)
    return "KAFKA MAY NOT BE WARM: its cost had not levelled off after %.0f s; raise --warm-up-limit." % (time.monotonic() - begin)


def memory_limits(stack, count=3):
    """One for each node. Enter them before the nodes start, so that they are removed after the nodes have ended."""
    try:
        return [stack.enter_context(memory_cgroup(NODE_MEMORY_BYTES)) / "cgroup.procs" for _ in range(count)]
    except OSError as e:
        sys.exit("--versus gives all nodes the same memory, so it needs the right to create cgroups: %s" % e)


def start_kafka(stack, java, smith, count=3, more_config=None):
    """Brokers that are also the controllers. They use the certificate of Cairn's first node; without @smith, no TLS."""
    directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="cairn-bench-"))
    limits = memory_limits(stack, count)
    plain, voters, tls = (["127.0.0.1:%d" % port for port in free_ports(count)] for _ in range(3))
    paths = [os.path.join(directory, "%d.properties" % i) for i in range(count)]
    keystore = pathlib.Path(directory, "keystore.pem")
    if smith:
        keystore.write_text("".join((smith.certs / "node-1" / name).read_text() for name in ("node.key", "node.crt")))
    for i, path in enumerate(paths):
        config = {"process.roles": "broker,controller", "node.id": i, "log.dirs": os.path.join(directory, str(i)),
                  "listeners": "PLAINTEXT://%s,CONTROLLER://%s" % (plain[i], voters[i]) + (",SSL://" + tls[i] if smith else ""),
                  "controller.listener.names": "CONTROLLER", "min.insync.replicas": min(2, count),
                  "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL",
                  "auto.create.topics.enable": "false", "ssl.keystore.type": "PEM", "ssl.keystore.location": keystore,
                  "log.retention.check.interval.ms": 1000, "log.initial.task.delay.ms": 1000,
                  "log.segment.delete.delay.ms": 100,
                  "controller.quorum.voters": ",".join("%d@%s" % voter for voter in enumerate(voters)),
                  **(more_config or {})}
        with open(path, "w") as f:
            f.writelines("%s=%s\n" % item for item in config.items())
        subprocess.run(java + ["kafka.tools.StorageTool", "format", "-t", "Y2Fpcm4tYmVuY2gtMDAwMQ", "-c", path],
                       check=True, stdout=subprocess.DEVNULL)
    pids = []
    for path, limit in zip(paths, limits):
        pids.append(start(stack, java + JVM + ["kafka.Kafka", path], stdout=sys.stderr).pid)
        limit.write_text(str(pids[-1]))
    tls_servers = "%s@%s" % (",".join(tls), smith.authority) if smith else None
    side = Side("Kafka", ",".join(plain), tls_servers, pids, directory, "", [])
    return [side, side._replace(name="Kafka, synced", configs=[SYNCED])]


def start_client(stack):
    return start(stack, ["java", "-cp", class_path(), "-Xms1G", "-Xmx1G", "-XX:+UseSerialGC", os.path.join(HERE, "kafka", "Load.java")],
                 stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def start_cairn(stack, name, build, config):
    build = os.path.abspath(build)
    limits = memory_limits(stack)
    config = {**config, "memory.max.bytes": NODE_MEMORY_BYTES // 2, "retention.check.interval.ms": 1000}
    cluster = stack.enter_context(Cluster(os.path.join(build, "node", "cairnd"), config=config))
    cluster.start()
    pids = [node.process.pid for node in cluster.running()]
    for pid, limit in zip(pids, limits):
        limit.write_text(str(pid))
    cluster.wait_formed()
    smith = Locksmith(build, cluster)
    smith.run("cluster cert --dir certs")
    smith.copy_certificates()
    smith.set("tls=accepted")
    smith.attempt("config set deleted.topic.retention.ms=0")  # as in Kafka, and in builds that do not know it
    servers = cluster.kafka_bootstrap()
    return Side(name, servers, "%s@%s" % (servers, smith.authority), pids, cluster.dir, "", []), smith


def drop_page_cache(directory):
    for path in (os.path.join(folder, name) for folder, _, names in os.walk(directory) for name in names):
        with contextlib.suppress(OSError), open(path, "rb") as f:  # not for sockets, or files that have just gone
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def resident_mb(pid):
    with open("/proc/%d/statm" % pid) as f:
        return int(f.read().split()[1]) * PAGE / 1e6


class Match:
    def __init__(self, client, sides, args):
        self.client = client
        self.sides = sides
        self.args = args
        self.works = [work for name, work in WORKS.items() if not args.work or name in args.work]
        self.topics = 0
        self.warmth = None
        self.rows = collections.defaultdict(lambda: collections.defaultdict(list))

    def ask(self, side, verb, *words):
        print(verb, side.servers, side.topic, *words, file=self.client.stdin, flush=True)
        line = self.client.stdout.readline()
        check(line, "the client failed at '%s' with %s; its message is above" % (verb, side.name))
        return json.loads(line)

    def perform(self, side, work, seconds):
        os.sync()  # what Kafka has left in the page cache must not be written in another's turn
        if work.from_disk:
            drop_page_cache(side.directory)
        cpu = cpu_seconds(side.pids)
        verb, *words = work.command
        found = self.ask(side._replace(servers=side.tls_servers) if work.tls else side, verb, seconds, *words)
        return {**found, "cpu": (cpu_seconds(side.pids) - cpu) / found.get("bytes", 1) * 1e9}

    def perform_on_its_topic(self, side, work, seconds):
        if work.topic == "history":
            return self.perform(side._replace(topic="history-%d" % len(side.configs)), work, seconds)
        self.topics += 1
        side = side._replace(topic="fresh-%d" % self.topics)
        self.ask(side, "create", 6, *side.configs, *(RETENTION if work.topic == "limited" else []))
        if work.topic == "limited":
            self.ask(side, "fill", 100, 131072)
        found = self.perform(side, work, seconds)
        self.ask(side, "delete")
        return found

    def record(self, side, work, found):
        note("%s: %s: %s" % (side.name, work.title, "  ".join("%s %.4g" % (u, found[k]) for k, u in work.units.items())))
        for key, unit in work.units.items():
            self.rows[work.title, unit][side.name].append(found[key])

    def one_pass(self, side):
        """Runs every workload without recording it. Returns their mean cost: CPU time per GB, or else the latency."""
        results = [self.perform_on_its_topic(side, work, self.args.warm_up) for work in self.works]
        return statistics.geometric_mean(found["cpu"] if "bytes" in found else found["p50"] for found in results)

    def warm_up(self):
        for side in self.sides:
            self.ask(side._replace(topic="history-%d" % len(side.configs)), "create", 6)
            self.rows["after the start", "MB a node"][side.name] = [resident_mb(pid) for pid in side.pids]
        for side in self.sides:
            note("%s warms up" % side.name)
            if any(work.topic == "history" for work in self.works):
                history = side._replace(topic="history-%d" % len(side.configs))
                self.ask(history, "fill", self.args.history, self.args.history_batch)
                if side.configs:
                    self.ask(history, "alter", *side.configs)
            if side.name == "Kafka":  # that warms the client too, and both of Kafka's columns have the same brokers
                self.warmth = warm_up_kafka(lambda side=side: self.one_pass(side), self.args.warm_up_limit)
            else:
                self.one_pass(side)

    def one_round(self, number):
        for work in self.works:
            for side in reversed(self.sides) if number % 2 else self.sides:
                self.record(side, work, self.perform_on_its_topic(side, work, self.args.seconds))

    def many(self, side):
        """Not by turns, and Kafka comes last: with so many partitions it disturbs others even while it rests."""
        side = side._replace(topic="many")
        work = "{:,} partitions".format(self.args.partitions)
        note("%s gets %s" % (side.name, work))
        if side.configs:
            self.ask(side, "alter", *side.configs)
        else:
            self.ask(side, "create", self.args.partitions)
        self.ask(side, "produce", self.args.seconds, 1024, 16384)
        time.sleep(5)
        self.rows[work + " at rest", "% of a core a node"][side.name].append(idle_percent(side.pids, 5))
        spread = Work("produce 1 KiB over " + work, ("produce", 1024, 16384), RATE)
        self.record(side, spread, self.perform(side, spread, self.args.seconds))


def figure(value):
    return "{:,.0f}".format(value) if value >= 100 else "%.1f" % value


def table(rows):
    """Markdown. In brackets: how many times better Cairn is."""
    names = list(rows[0]["median"])
    lines = ["| work | | %s |" % " | ".join(names), "|---" * (2 + len(names)) + "|"]
    for row in rows:
        ours, *others = (row["median"][name] for name in names)
        cells = [figure(ours)]
        for theirs in others:
            more, less = (ours, theirs) if row["unit"] == "MB/s" else (theirs, ours)
            cells.append("%s (**%s**)" % (figure(theirs), figure(more / less) if less else "-"))
        lines.append("| %s | %s | %s |" % (row["work"], row["unit"], " | ".join(cells)))
    return "\n".join(lines)


def run(args, config):
    """Returns the rows of the table."""
    java = ["java", "-cp", class_path()]
    with contextlib.ExitStack() as stack:
        side, smith = start_cairn(stack, "Cairn", args.build_dir, config)
        sides = [side]
        if args.other_build:
            sides.append(start_cairn(stack, "other build", args.other_build, config)[0])
        sides += start_kafka(stack, java, smith)
        match = Match(start_client(stack), sides, args)
        match.warm_up()
        for number in range(args.rounds):
            match.one_round(number)
        for side in sides if args.partitions else ():
            match.many(side)
    note("Rounds: %d%s. %s" % (args.rounds, "" if args.rounds >= 5 else " (too few to publish)", match.warmth))
    return [{"work": work, "unit": unit, "rounds": values,
             "median": {name: statistics.median(each) for name, each in values.items()}}
            for (work, unit), values in match.rows.items()]
