"""Old records are deleted while new ones come, and their space is used again."""
import json
import re
import socket
import struct
import subprocess
import time

from cluster import SCALE, UNCOMPRESSED, Cluster, check, say, wait_until
from command import Program

MIB = 1 << 20
LOG_MIB = 192  # of each node
TIMES = 4      # this many times its size goes through the log
ROUND_MIB = 48

CONFIG = {**UNCOMPRESSED, "log.max.bytes": "%dM" % LOG_MIB, "log.file.bytes": "32M", "log.reserve.bytes": "16M"}


def small_log(env):
    """A log that keeps little takes any amount, and refuses nothing."""
    with Cluster.started(env.build_dir, config=CONFIG) as cluster:
        program = Program(env, cluster)
        program.expect(0, ["topic", "create", "short", "--partitions", "2", "--config", "retention.bytes=%d" % (8 * MIB)])
        records = ROUND_MIB * 1024

        def partitions():
            return json.loads(program.expect(0, ["topic", "describe", "short", "--json"])[0])["partitions"]

        def log_bytes(node):
            return sum(s["log_bytes"] for s in cluster.status(node)["shards"])

        # A round fits into the free space, so the producer never races against retention and the cleaner.
        for _ in range(max(2, int(TIMES * LOG_MIB / ROUND_MIB / SCALE))):
            out, _ = program.expect(0, ["bench", "produce", "--topic", "short", "--size", "1k", "--records", str(records), "--json"],
                                    timeout_s=120)
            result = json.loads(out.splitlines()[-1])
            check(result["records"] == records and result["failed"] == result["unknown"] == 0, "not all records were acknowledged: %s" % result)
            wait_until("retention has deleted the oldest records", lambda: all(p["bytes"] <= 12 * MIB for p in partitions()))
            for node in cluster.running():
                wait_until("node %d has freed its log" % node.id, lambda: log_bytes(node) < LOG_MIB * MIB // 2)
        for p in partitions():
            check(p["log_start"] > 0 and p["bytes"] >= 8 * MIB, "8 MiB are to be kept, and the rest deleted: %s" % p)
        for node in cluster.running():
            check("log_full" not in node.log(), "the log of node %d was full" % node.id)

        def has_dead_bytes():
            """Writes go on, because an idle log soon frees all of them."""
            program.expect(0, ["bench", "produce", "--topic", "short", "--size", "1k", "--records", "4096"], timeout_s=120)
            nodes = json.loads(program.expect(0, ["cluster", "status", "--json"])[0])["nodes"]
            return all(0 < n["log_dead_bytes"] < n["log_bytes"] for n in nodes)
        wait_until("a part of each log waits for the cleaner", has_dead_bytes)


def keep_less(env):
    """A log that is full takes records again when its topics keep less. Who sends meanwhile waits, and loses
    nothing."""
    with Cluster.started(env.build_dir, config=CONFIG) as cluster:
        program = Program(env, cluster)
        program.expect(0, ["topic", "create", "long", "--partitions", "2"])
        load = program.start(["bench", "produce", "--topic", "long", "--size", "1k", "--records", str(2 * LOG_MIB * 1024)],
                             timeout_s=120, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        wait_until("a log is full", lambda: any("log_full" in node.log() for node in cluster.running()), limit_s=60)
        check(load.poll() is None, "%d MiB had room in %d MiB" % (2 * LOG_MIB, LOG_MIB))

        def explained():
            done = program.start(["cluster", "check"], stdout=subprocess.PIPE).communicate()[0].decode()
            return " no writes ==" in done and re.search(r"is full.*largest topics are long \((\d+) MiB in (\d) partition", done)
        size_mib, partitions = map(int, wait_until("the check names the topic", explained, 60, 0.3).groups())
        # As the runbook of log_full says, to keep a quarter.
        program.expect(0, ["topic", "alter", "long", "--yes", "--config", "retention.bytes=%d" % (size_mib * MIB // 4 // partitions)])
        begin = time.monotonic()
        out, err = load.communicate(timeout=120)
        check(load.returncode == 0, "the load has failed: %s%s" % (out[-300:], err[-300:]))
        say("the rest took %.1f s" % (time.monotonic() - begin))


def text(value):
    return struct.pack(">h", len(value)) + value


def commit(node, group, partitions, offset):
    """OffsetCommit 2 with long metadata, from a client that is no member. False: another node has the group."""
    body = b"".join(struct.pack(">iq", p, offset) + text(b"m" * 3000) for p in range(partitions))
    body = (text(group) + struct.pack(">i", -1) + text(b"") + struct.pack(">qi", -1, 1) + text(b"wide") +
            struct.pack(">i", partitions) + body)
    request = struct.pack(">hhi", 8, 2, 1) + text(b"committer") + body
    with socket.create_connection(("127.0.0.1", node.kafka_port), timeout=20) as s:
        s.sendall(struct.pack(">i", len(request)) + request)
        answer = s.makefile("rb")
        answer = answer.read(struct.unpack(">i", answer.read(4))[0])
    return struct.unpack(">h", answer[-2:])[0] == 0


def many_commits(env):
    """Committed offsets take no more space than the newest ones, and none when their group is deleted. So they never fill
    the log."""
    groups = [b"group%d" % i for i in range(24)]
    partitions, rounds = 200, 18
    with Cluster.started(env.build_dir, config=CONFIG) as cluster:
        program = Program(env, cluster)
        program.expect(0, ["topic", "create", "wide", "--partitions", str(partitions)])
        program.run(["group", "describe", "group0"])  # the first question about a group has the groups' logs made
        for offset in range(rounds):
            for group in groups:
                wait_until("group %s has committed offset %d" % (group.decode(), offset),
                           lambda: any(commit(node, group, partitions, offset) for node in cluster.running()))
        say("%d MiB of commits" % (rounds * len(groups) * partitions * 3000 // MIB))
        for node in cluster.running():
            check("log_full" not in node.log(), "the log of node %d was full" % node.id)
        for group in groups:
            program.expect(0, ["group", "delete", group.decode()])


TESTS = {"small_log": small_log, "keep_less": keep_less, "many_commits": many_commits}
