"""Cairn beside Apache Kafka, for `run.py --versus`: three nodes each, on this machine, with Kafka's Java client.

Both clusters run all the time, each node in a memory cgroup of the same size, which also bounds its page cache. Kafka is
warmed up with all workloads until its cost levels off, and then the systems get each one by turns. Kafka is measured
twice: as it comes (acks=all, nothing is synced), and more briefly with flush.messages=1, where it promises what Cairn does.

The disk's counters show whether a workload did what its title says. If not, its figures are marked as invalid, and the
exit status is 1. The results are saved after each measurement; report.py prints and draws them.

    run.py --versus                                            the published comparison, in about 24 minutes
    run.py --versus --cloud ext4                               each node has a volume like those of a cloud
    run.py --versus --cloud ext4 --in-memory                   latency on such volumes
    run.py --versus --system cairn --other-build DIR           two builds of Cairn
    run.py --versus --system cairn --shards 4 --other-shards 1 four shards against one
    run.py --versus --work consume --update                    one workload again; the file keeps the others
    tail -f LINES | run.py --versus --stay                     Kafka stays warm for further runs, one for each line
"""
import argparse
import collections
import contextlib
import itertools
import json
import os
import pathlib
import shlex
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from unittest import mock

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path += [os.path.join(HERE, "..", "integration"), os.path.join(HERE, "..", "interop")]

import cloud_volume  # noqa: E402
import libraries  # noqa: E402
import report  # noqa: E402
import small_load  # noqa: E402
import tail_causes  # noqa: E402
from cluster import PAGE, Cluster, TestFailure, check, free_ports  # noqa: E402
from locksmith import Locksmith  # noqa: E402
from memory_cgroup import memory_cgroup  # noqa: E402
from meters import FROM_DISK_MIN, cpu_seconds, disk_read_bytes, disk_writes, idle_percent  # noqa: E402

VERSION = "4.4.0"
# Those of kafka-server-start.sh.
JVM = ["-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35"]
SYNCED = "flush.messages=1"
NODE_MEMORY_BYTES = 2 << 30  # half of it is Kafka's heap, and Cairn's memory.max.bytes
WARM_UP_WINDOW = 3  # passes; Kafka is warm when their median cost ...
WARM_UP_GAIN = 0.05  # ... is less than this much below that of the passes before
RETENTION = ["retention.bytes=16000000", "segment.bytes=8000000"]
SYSTEMS = ("cairn", "kafka", "kafka-fsync")
SYNCED_ROUNDS = 3
SYNCED_SECONDS = 10  # Kafka with fsync leaves nothing in the page cache, so it needs no long run
SUSTAINED_MIN = 0.5  # the part of the three replicas that must reach the disk within a sustained run
BALLAST_MB = 1000  # more than the caches of Cairn's three nodes hold
HISTORY_REST_S = 11  # a broker may treat records that were read just now as those of several consumers
Topic = collections.namedtuple("Topic", "batch_bytes megabytes partitions")
COMPANY = {"slow": Topic(500, 12, 300), "b2k": Topic(2000, 100, 12), "b8k": Topic(8000, 250, 12),
           "b16k": Topic(16000, 250, 12), "b64k": Topic(64000, 400, 12)}  # these are written together, ...
COMPANY_MB_PER_SECOND = cloud_volume.BYTES_PER_SECOND / 3e6  # ... at most so fast
HISTORIES = ("history", "singles", "mixed", "busy", *COMPANY)  # topics that are filled once; all but the first have one record in each batch
KAFKA_FILLERS = 16  # one producer of such batches takes Kafka minutes; its files are the same with more
FREED_LIMIT_S = 15
PACED = ("paced", "acks")  # commands that send at a fixed rate
BEHIND_US = 500_000  # a median latency above this is the length of a backlog, and says nothing about a single record

# @command is one of kafka/Load.java, or "small" for small_load. @units names figures of its result; the first is the main
# one. Topics other than HISTORIES are created for each measurement. @disk is what the disk must do.
Work = collections.namedtuple("Work", "title command units seconds topic tls disk partitions splits_budget stalls",
                              defaults=(5, "fresh", False, None, 6, False, False))
RATE = {"mb_per_second": "MB/s", "cpu": "CPU, s/GB"}
WRITES = {**RATE, "written": "bytes written to disk per byte"}
READS = {**RATE, "read": "bytes read from disk per byte"}
SMALL = {"requests/s": "requests/s", small_load.ALL_THREADS: "CPU, µs per request"}
REPLAYS = {**RATE, "read": "bytes read from disk per byte stored"}
DRAIN = {"mb_per_second": "MB/s", "p99": "produce p99, µs"}
IOPS = {"iops": "disk writes/s per node"}
ACKS = {"p99.9": "p99.9, µs", "p99": "p99, µs", "p50": "p50, µs"}
CODECS = ("lz4", "snappy", "zstd", "gzip")
WORKS = {
    "produce-1m": Work("Produce, 1 MB batches", ("produce", 1024, 1000000), WRITES, 30, disk="writes"),
    "produce-16k": Work("Produce, 16 KiB batches", ("produce", 1024, 16384), WRITES, 10),
    "small": Work("Produce, one record per request", ("small", 100, 1), SMALL, partitions=24),
    "consume": Work("Consume from disk", ("consume",), READS, 30, "history", disk="reads"),
    "consume-again": Work("Consume the same again", ("consume",), READS, 30, "history"),
    "one": Work("Produce one record at a time", ("latency", 100), {"p50": "p50, µs", "p99": "p99, µs"}, 3),
    "paced": Work("End to end at 5,000 records/s", ("paced", 5000),
                  {"p99.9": "p99.9, µs", "p99": "p99, µs", "p50": "p50, µs", "cpu_percent": "CPU, % of a core", **IOPS}, 10),
    "acks": Work("Produce 500 records/s", ("acks", 500), ACKS, 10),
    "stall": Work("The same while one node's disk stalls", ("acks", 500), ACKS, 10, stalls=True),
    "transactions": Work("A transaction with offsets", ("transactions",), {"p50": "p50, µs", "p99": "p99, µs"}, 3),
    "commits": Work("Four groups commit offsets", ("commits", 4),
                    {"per_second": "requests/s", "p50": "p50, µs", "cpu_percent": "CPU, % of a core"}, 3),
    "replay": Work("Five groups replay a topic together", ("replay", 5, 5), REPLAYS, 60, "history", disk="reads"),
    "replay-produce": Work("The same beside 500 records/s", ("replay-beside", 5, 500), DRAIN, 60, "history", disk="reads"),
    "replay-turns": Work("Five groups replay a topic in turn", ("replay", 5, 1), REPLAYS, 60, "history", disk="reads"),
    "singles": Work("Replay one-record batches", ("consume",), READS, 30, "singles", disk="reads"),
    "singles-again": Work("Replay one-record batches again", ("consume",), READS, 30, "singles"),
    "mixed": Work("Replay one-record batches written beside a busy topic", ("consume",), READS, 30, "mixed", disk="reads"),
    "busy": Work("Replay that busy topic, with 10 KiB batches", ("consume",), READS, 30, "busy", disk="reads"),
    **{name: Work("Replay %d-byte batches of %d partitions, written among four other topics" % (t.batch_bytes, t.partitions),
                  ("consume",), READS, 12, name, disk="reads") for name, t in COMPANY.items()},
    "drain-16k": Work("Replay 16 KB batches beside 2,000 records/s", ("drain", 2000), DRAIN, 8, "b16k", disk="reads"),
    "drain-16k-split": Work("The same, with half of the volume's limits each for reads and writes", ("drain", 2000), DRAIN, 8,
                            "b16k", disk="reads", splits_budget=True),
    "produce-singles": Work("Produce one-record batches", ("produce", 1024, 1200), WRITES),
    **{"events-" + codec: Work("Produce JSON events, " + codec, ("events", codec), RATE) for codec in CODECS},
    "keyed": Work("50 producers, keyed records", ("keyed", 50), WRITES),
    "keyed-100": Work("16 producers, keyed records, 100 partitions", ("keyed", 16), WRITES, partitions=100),
    "produce-tls": Work("Produce with TLS, 128 KiB batches", ("produce", 1024, 131072), WRITES, tls=True),
    "retention": Work("Produce with retention at its limit", ("produce", 1024, 131072), WRITES, topic="limited"),
    "groups": Work("One producer, three consumer groups", ("groups", 3), RATE),
    "consume-tls": Work("Consume the same with TLS", ("consume",), READS, 30, "history", tls=True),
    "drain": Work("Drain a backlog from disk beside 5,000 records/s", ("drain", 5000),
                  DRAIN, topic="history", disk="reads"),
}
PUBLISHED = ("produce-1m", "produce-16k", "small", "consume", "consume-again", "one", "paced")
PUBLISHED_CLOUD = ("produce-1m", "replay")
PUBLISHED_IN_MEMORY = ("one", "paced", "acks", "stall")
MEMORY = Work("Memory after startup", None, {"mb": "MB per node"})

# Below @directory are the nodes' files, each node's in one of @data_dirs.
Side = collections.namedtuple("Side", "name servers tls_servers pids directory data_dirs topic configs")


def note(text):
    print(text, file=sys.stderr, flush=True)


def class_path(folder="kafka", version=VERSION):
    """The jars that the pom.xml in @folder names."""
    return os.path.join(libraries.jars(os.path.join(HERE, folder, "pom.xml"), version), "*")


def start(stack, command, **options):
    process = stack.enter_context(subprocess.Popen(command, **options))
    stack.callback(process.kill)
    return process


def warm_up_kafka(one_pass, limit_s):
    """Repeats @one_pass, which returns its cost, until the JIT compiler gains nothing more. Returns whether it got there."""
    begin = time.monotonic()
    costs = []
    while time.monotonic() - begin < limit_s:
        costs.append(one_pass())
        note("Kafka warms up: pass %d costs %.2f times the first" % (len(costs), costs[-1] / costs[0]))
        earlier, last = costs[-2 * WARM_UP_WINDOW:-WARM_UP_WINDOW], costs[-WARM_UP_WINDOW:]
        if len(earlier) == WARM_UP_WINDOW and statistics.median(last) > (1 - WARM_UP_GAIN) * statistics.median(earlier):
            return True
    return False


def memory_limits(stack, count=3):
    """One for each node. Enter them before the nodes start, so that they are removed after the nodes have ended."""
    try:
        return [stack.enter_context(memory_cgroup(NODE_MEMORY_BYTES)) / "cgroup.procs" for _ in range(count)]
    except OSError as e:
        sys.exit("--versus gives all nodes the same memory, so it needs the right to create cgroups: %s" % e)


def storage(stack, cloud, count=3):
    """A directory, a data directory below it for each node, and the nodes' environment. @cloud is None, or the first
    arguments of cloud_volume.volumes(). Enter it before the nodes start."""
    if cloud:
        directory, environment = stack.enter_context(cloud_volume.volumes(*cloud, count))
    else:
        directory, environment = stack.enter_context(tempfile.TemporaryDirectory(prefix="cairn-bench-")), {}
    data_dirs = [os.path.join(directory, str(i), "data") for i in range(count)]
    for path in data_dirs:
        os.makedirs(path, 0o700)
    return directory, data_dirs, environment


def start_kafka(stack, java, smith, count=3, more_config=None, cloud=None):
    """Brokers that are also the controllers. They use the certificate of Cairn's first node; without @smith, no TLS."""
    directory, data_dirs, environment = storage(stack, cloud, count)
    limits = memory_limits(stack, count)
    plain, voters, tls = (["127.0.0.1:%d" % port for port in free_ports(count)] for _ in range(3))
    paths = [os.path.join(directory, "%d.properties" % i) for i in range(count)]
    keystore = pathlib.Path(directory, "keystore.pem")
    if smith:
        keystore.write_text("".join((smith.certs / "node-1" / name).read_text() for name in ("node.key", "node.crt")))
    for i, path in enumerate(paths):
        config = {"process.roles": "broker,controller", "node.id": i, "log.dirs": data_dirs[i],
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
        pids.append(start(stack, java + JVM + ["kafka.Kafka", path], stdout=sys.stderr, env={**os.environ, **environment}).pid)
        limit.write_text(str(pids[-1]))
    tls_servers = "%s@%s" % (",".join(tls), shutil.copy(smith.authority, directory)) if smith else None
    side = Side("Kafka", ",".join(plain), tls_servers, pids, directory, data_dirs, "", [])
    return [side, side._replace(name="Kafka with fsync", configs=[SYNCED])]


def start_client(stack):
    return start(stack, ["java", "-cp", class_path(), "-Xms1G", "-Xmx1G", "-Xmn600M", "-XX:+UseSerialGC",
                         os.path.join(HERE, "kafka", "Load.java")], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def start_cairn(stack, name, build, config, shards=1, cloud=None):
    build = os.path.abspath(build)
    directory, data_dirs, environment = storage(stack, cloud)
    limits = memory_limits(stack)
    config = {**config, "memory.max.bytes": NODE_MEMORY_BYTES // 2, "retention.check.interval.ms": 1000}
    cluster = stack.enter_context(Cluster(os.path.join(build, "node", "cairnd"), shards=shards, config=config))
    for node, path in zip(cluster.nodes.values(), data_dirs):
        os.symlink(path, node.data_dir)
    with mock.patch.dict(os.environ, environment):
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
    return Side(name, servers, "%s@%s" % (servers, smith.authority), pids, directory, data_dirs, "", []), smith


def files_in(directory):
    return (os.path.join(folder, name) for folder, _, names in os.walk(directory) for name in names)


def drop_page_cache(directory):
    for path in files_in(directory):
        with contextlib.suppress(OSError), open(path, "rb") as f:  # not for sockets, or files that have just gone
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def used_bytes(directory):
    total = 0
    for path in files_in(directory):
        with contextlib.suppress(OSError):
            total += os.stat(path).st_blocks * 512
    return total


def resident_mb(pid):
    with open("/proc/%d/statm" % pid) as f:
        return int(f.read().split()[1]) * PAGE / 1e6


def why_invalid(work, found):
    """None if the disk has done what the workload is meant to measure."""
    if work.disk == "reads" and found["read"] < FROM_DISK_MIN:
        return "only %.0f %% of the records came from the disk" % (100 * found["read"])
    if work.disk == "writes" and found["written"] / 3 < SUSTAINED_MIN:
        return "only %.0f %% of the replicas reached the disk, so the run is too short" % (100 * found["written"] / 3)
    return None


def is_behind(work, found):
    return work.command is not None and work.command[0] in PACED and found["p50"] > BEHIND_US


class Match:
    """Owns Kafka and the client, which stay warm from one run to the next. Each run gets new clusters of Cairn."""

    def __init__(self, stack, config):
        self.stack = stack
        self.config = config
        self.client = None
        self.kafka = None  # its two sides
        self.is_kafka_warm = False
        self.cloud = None  # as in storage()
        self.topics = 0
        self.last_read = {}  # the time, for each directory and each of its HISTORIES
        self.args = self.works = self.results = None  # of the current run

    def ask(self, side, verb, *words):
        print(verb, side.servers, side.topic, *words, file=self.client.stdin, flush=True)
        line = self.client.stdout.readline()
        check(line, "the client failed at '%s' with %s; its message is above" % (verb, side.name))
        return json.loads(line)

    def perform(self, side, work, seconds):
        os.sync()  # what Kafka has left in the page cache must not be written in another's turn
        if work.disk == "reads":
            drop_page_cache(side.directory)
        verb, *words = work.command
        if verb == "small":
            ports = (int(address.split(":")[1]) for address in side.servers.split(","))
            server = small_load.Server(side.name, dict(zip(ports, side.pids)), side.topic)
            return small_load.measure(pathlib.Path(self.args.build_dir), server, small_load.Load(*words), seconds)

        def counters():
            return time.monotonic(), cpu_seconds(side.pids), disk_read_bytes(side.pids), *disk_writes(side.data_dirs)
        before = counters()
        stalls = cloud_volume.stalling(side.data_dirs[0]) if work.stalls else contextlib.nullcontext()
        with cloud_volume.split_budget(side.data_dirs if work.splits_budget else ()), stalls:
            found = self.ask(side._replace(servers=side.tls_servers) if work.tls else side, verb, seconds, *words)
        elapsed, cpu, read, writes, written = (now - then for now, then in zip(counters(), before))
        found.update(seconds=elapsed, cpu_percent=100 * cpu / elapsed, read_bytes=read, written_bytes=written,
                     iops=writes / elapsed / len(side.pids))
        slowest = found.pop("slowest", None)
        if slowest and self.cloud:
            events = tail_causes.read_events(os.path.join(side.directory, cloud_volume.EVENTS))
            found.update(tail_causes.attribute(slowest, events))
        if "bytes" in found:
            found.update(cpu=cpu / found["bytes"] * 1e9, read=read / found.get("stored", found["bytes"]),
                         written=written / found["bytes"])
        return found

    @contextlib.contextmanager
    def fresh_topic(self, side, partitions, configs=()):
        """Afterwards it waits until the files are deleted, which must not happen in another's turn."""
        used = used_bytes(side.directory)
        self.topics += 1
        side = side._replace(topic="fresh-%d" % self.topics)
        self.ask(side, "create", partitions, *side.configs, *configs)
        yield side
        written = used_bytes(side.directory) - used
        self.ask(side, "delete")
        deadline = time.monotonic() + FREED_LIMIT_S
        while used_bytes(side.directory) > used + 1e9 + written / 4:  # Cairn keeps some files for reuse
            if time.monotonic() > deadline:
                note("%s has not freed the space of a deleted topic after %d s" % (side.name, FREED_LIMIT_S))
                break
            time.sleep(0.2)

    def perform_on_its_topic(self, side, work, seconds):
        if work.topic in HISTORIES:
            found = self.perform(side._replace(topic=work.topic), work, seconds)
            self.last_read[side.directory, work.topic] = time.monotonic()
            return found
        with self.fresh_topic(side, work.partitions, RETENTION if work.topic == "limited" else ()) as fresh:
            if work.topic == "limited":
                self.ask(fresh, "fill", 100, 131072)
            return self.perform(fresh, work, seconds)

    def record(self, side, name, work, found):
        invalid = why_invalid(work, found)
        units = {**work.units, **{key: unit for key, unit in tail_causes.UNITS.items() if key in found}}
        figures = "  ".join("%s %s" % (report.figure(found[key]), unit) for key, unit in units.items())
        note("%s: %s: %s%s" % (side.name, work.title, figures, "  INVALID: " + invalid if invalid else ""))
        self.results.add(name, work.title, units, side.name, {**found, "invalid": invalid, "behind": is_behind(work, found)})

    def one_pass(self, side):
        """Runs every workload without recording it. Returns their mean cost: CPU time, or else the latency."""
        results = [self.perform_on_its_topic(side, work, self.args.warm_up) for work in self.works.values()]
        return statistics.geometric_mean(
            next(found[key] for key in ("cpu", small_load.ALL_THREADS, "p50") if key in found) for found in results)

    def start_sides(self, stack):
        """Returns the sides to measure, and those that have just started."""
        args = self.args
        systems = args.system or SYSTEMS
        cloud = args.cloud and (args.cloud, args.sync_us, args.in_memory)
        check(self.kafka is None or cloud == self.cloud, "Kafka keeps its volumes, so repeat --cloud, --sync-us and --in-memory")
        self.cloud = cloud
        if cloud:
            self.results.remark(cloud_volume.describe(*cloud))
        cairn, smith = start_cairn(stack, "Cairn", args.build_dir, self.config, args.shards, cloud)
        sides = [cairn] if "cairn" in systems else []
        if args.other_build or args.other_shards:
            sides.append(start_cairn(stack, "Other build", args.other_build or args.build_dir, self.config,
                                     args.other_shards or args.shards, cloud)[0])
        started = list(sides)
        if self.kafka is None and set(systems) != {"cairn"}:
            self.kafka = start_kafka(self.stack, ["java", "-cp", class_path()], smith, cloud=cloud)
            started.append(self.kafka[0])
        return sides + [side for name, side in zip(SYSTEMS[1:], self.kafka or ()) if name in systems], started

    def fill_history(self, side, topic):
        """Returns the topics that it has filled."""
        note("%s gets the old records of '%s'" % (side.name, topic))
        producers = KAFKA_FILLERS if side.name == "Kafka" else 1
        if topic in COMPANY:
            for name, t in COMPANY.items():
                self.ask(side._replace(topic=name), "create", t.partitions)
            found = self.ask(side._replace(topic="-"), "company", COMPANY_MB_PER_SECOND, 40 * producers,
                             *("%s:%d:%d" % (name, t.batch_bytes, t.megabytes * self.args.company / 100)
                               for name, t in COMPANY.items()))
            self.results.remark("%s got the five topics at %.0f MB/s." % (side.name, found["mb_per_second"]))
            return list(COMPANY)
        if topic == "history":
            self.ask(side._replace(topic=topic), "fill", self.args.history, self.args.history_batch)
            return [topic]
        topics, megabytes = (["singles"], self.args.singles) if topic == "singles" else (["mixed", "busy"], self.args.mixed)
        for created in topics:
            self.ask(side._replace(topic=created), "create", 6)
        self.ask(side._replace(topic=topics[0]), "singles", megabytes, producers, *topics[1:])
        return topics

    def fill_histories(self, sides):
        aged_at = 0
        for side in (side for side in sides if not side.configs):
            filled = []
            for work in self.works.values():
                if work.topic in HISTORIES and (side.directory, work.topic) not in self.last_read:
                    filled += self.fill_history(side, work.topic)
                    self.last_read.update({(side.directory, topic): -HISTORY_REST_S for topic in filled})
            if filled and side.name != "Kafka":  # dropping the page cache does not empty Cairn's own cache
                aged_at = time.monotonic() + (0 if filled == ["history"] else self.args.age)
                with self.fresh_topic(side, 6) as ballast:
                    self.ask(ballast, "fill", BALLAST_MB, 1000000)
        time.sleep(max(0, aged_at - time.monotonic()))

    def prepare(self, sides, started):
        for side in started:
            self.ask(side._replace(topic="history"), "create", 6)
            for pid in side.pids:
                self.record(side, "memory", MEMORY, {"mb": resident_mb(pid)})
        self.fill_histories(sides)
        for side in (side for side in sides if self.args.warm_up and not side.configs):
            note("%s warms up" % side.name)
            if side.name == "Kafka" and not self.is_kafka_warm:  # its two sides have the same brokers
                self.is_kafka_warm = warm_up_kafka(lambda side=side: self.one_pass(side), self.args.warm_up_limit)
            else:
                self.one_pass(side)
        if any(side.name == "Kafka" for side in sides) and not self.is_kafka_warm:
            if self.args.require_warm:
                sys.exit("Kafka's cost has not levelled off. Raise --warm-up-limit, or wait until the machine is quiet.")
            self.results.remark("KAFKA MAY NOT BE WARM: its cost has not levelled off; see --warm-up and --warm-up-limit.")

    def one_round(self, sides, number):
        for name, work in self.works.items():
            for side in reversed(sides) if number % 2 else sides:
                seconds = self.args.seconds or work.seconds
                if side.configs and (number >= SYNCED_ROUNDS or work.topic in HISTORIES):  # fsync changes no read
                    continue
                if work.disk == "reads":
                    time.sleep(max(0, self.last_read[side.directory, work.topic] + HISTORY_REST_S - time.monotonic()))
                found = self.perform_on_its_topic(side, work, min(seconds, SYNCED_SECONDS) if side.configs else seconds)
                self.record(side, name, work, found)

    def many(self, side):
        """Not by turns, and Kafka comes last: with so many partitions it disturbs others even while it rests."""
        side = side._replace(topic="many")
        title = "{:,} partitions".format(self.args.partitions)
        spread = Work("Produce to " + title, ("produce", 1024, 16384), WRITES)
        seconds = self.args.seconds or spread.seconds
        note("%s gets %s" % (side.name, title))
        if side.configs:
            self.ask(side, "alter", *side.configs)
        else:
            self.ask(side, "create", self.args.partitions)
        self.ask(side, "produce", seconds, 1024, 16384)
        time.sleep(5)
        rest = Work(title + " at rest", None, {"cpu_percent": "CPU, % of a core per node"})
        self.record(side, "many-idle", rest, {"cpu_percent": idle_percent(side.pids, 5)})
        self.record(side, "many", spread, self.perform(side, spread, seconds))

    def run(self, words):
        """Prints the table, and returns whether all of its figures are valid."""
        self.args = args = parse_arguments(words)
        names = args.work or (PUBLISHED_IN_MEMORY if args.in_memory else PUBLISHED_CLOUD if args.cloud else PUBLISHED)
        self.works = {name: work for name, work in WORKS.items() if name in names}
        self.results = report.Results(args.results, args.update)
        release = subprocess.check_output([os.path.join(args.build_dir, "client", "cairn"), "--version"], text=True)
        self.results.data["versions"] = {"Cairn": release.split()[-1], "Kafka": VERSION}
        self.results.remark("`%s`" % shlex.join(["tests/bench/run.py", "--versus", *words]))
        if self.client is None or self.client.poll() is not None:
            self.client = start_client(self.stack)
        with contextlib.ExitStack() as stack:
            sides, started = self.start_sides(stack)
            self.prepare(sides, started)
            for number in range(args.rounds):
                self.one_round(sides, number)
            for side in sides if args.partitions else ():
                self.many(side)
        print(report.tables(self.results.data), flush=True)
        note("The results are in %s." % args.results)
        return not report.invalid(self.results.data)


def parse_arguments(words):
    build = os.path.normpath(os.path.join(HERE, "..", "..", "build"))
    parser = argparse.ArgumentParser("run.py --versus", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", default=os.path.join(build, "release"))
    parser.add_argument("--other-build", metavar="DIR", help="also this build of Cairn")
    parser.add_argument("--shards", type=int, default=1, help="of each node of Cairn")
    parser.add_argument("--other-shards", type=int, metavar="SHARDS", help="of the other build, which defaults to this one")
    parser.add_argument("--cloud", choices=list(cloud_volume.MKFS), help="give each node a cloud volume with this file system")
    parser.add_argument("--sync-us", type=int, default=1000, help="the shortest sync of such a volume")
    parser.add_argument("--in-memory", action="store_true", help="keep the volumes in memory, so that they do not stall together")
    parser.add_argument("--system", action="append", choices=SYSTEMS, help="only these systems")
    parser.add_argument("--work", action="append", choices=list(WORKS), help="default: those that benchmarks.md has for this kind of disk")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, help="of each measurement (default: from 3 to 30, by workload)")
    parser.add_argument("--warm-up", type=float, default=3, metavar="SECONDS", help="of each workload in a pass; 0: none")
    parser.add_argument("--warm-up-limit", type=int, default=360, metavar="SECONDS", help="of all of Kafka's passes")
    parser.add_argument("--require-warm", action="store_true", help="fail if Kafka is not warm by then")
    parser.add_argument("--history", type=int, default=1500, metavar="MB", help="what the consumers read")
    parser.add_argument("--history-batch", type=int, default=131072, metavar="BYTES", help="the size of its batches")
    parser.add_argument("--singles", type=int, default=300, metavar="MB", help="of the one-record batches that are replayed")
    parser.add_argument("--mixed", type=int, default=100, metavar="MB", help="of those that are written beside a busy topic")
    parser.add_argument("--company", type=int, default=100, metavar="PERCENT", help="of the 1 GB of the five topics")
    parser.add_argument("--age", type=int, default=120, metavar="SECONDS", help="of all these, before they are read")
    parser.add_argument("--partitions", type=int, default=0, help="at the end, also a topic with this many")
    parser.add_argument("--results", default=os.path.join(build, "versus.json"), metavar="FILE")
    parser.add_argument("--update", action="store_true", help="keep the results in that file that this run does not replace")
    parser.add_argument("--stay", action="store_true", help="afterwards, run again with the options in each line of the input")
    args = parser.parse_args(words)
    if args.system and "kafka-fsync" in args.system and "kafka" not in args.system:
        parser.error("--system kafka-fsync needs --system kafka, whose brokers and topics it uses")
    if not args.cloud and any(WORKS[name].splits_budget or WORKS[name].stalls for name in args.work or ()):
        parser.error("only the volumes of --cloud can stall, or have their limits split")
    if args.in_memory and not (args.cloud and set(args.work or ()) <= {*PUBLISHED_IN_MEMORY, "transactions", "commits"}):
        parser.error("--in-memory needs --cloud, and workloads that measure latency")
    return args


def main(words, config):
    """Returns the exit status."""
    stays = parse_arguments(words).stay
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that volumes and cgroups are removed
    try:
        disk_writes([tempfile.gettempdir()])
    except OSError as e:
        sys.exit("--versus reads the disk's counters, so set TMPDIR to a directory on a block device: %s" % e)
    with contextlib.ExitStack() as stack:
        match = Match(stack, config)
        if not stays:
            return 0 if match.run(words) else 1
        valid = True
        for run in itertools.chain([words], (shlex.split(line) for line in sys.stdin if line.strip())):
            try:
                valid &= match.run(run)
            except (TestFailure, OSError, SystemExit) as e:  # a failed run must not cost the warm Kafka
                note("The run failed: %s" % e)
                valid = False
            note("Waiting for the options of another run.")
        return 0 if valid else 1
