"""A node that crashes logs a backtrace, and `cairn cluster check` warns of it for a day."""

import ctypes
import os
import re
import signal
import subprocess
import time
from datetime import datetime
from pathlib import Path

from cairntest import Cairn, Cluster, check

DAY_S = 24 * 60 * 60
CRASH_LINE = r"^(\S+) error node_crashed node=1 version=\S+ signal=(\w+) thread=(\S+) backtrace=(\S+)$"
# Each signal, the beginning of the name of the thread that gets it, and a function that is always on its stack.
CRASHES = (
    (signal.SIGSEGV, "cairn-pool", "pool_main"),
    (signal.SIGBUS, "cairn-writer", "writer_main"),
    (signal.SIGFPE, "cairn-log-out", "write_lines"),
    (signal.SIGILL, "cairn-loop", "loop_main"),
    (signal.SIGABRT, "cairnd", "main"),
)


def start(cluster):
    cluster.start()
    cluster.wait_formed(1)


def crash(node, signum, thread_name="cairnd"):
    threads = sorted(Path(f"/proc/{node.process.pid}/task").iterdir(), key=lambda path: int(path.name))
    names = {int(thread.name): (thread / "comm").read_text() for thread in threads}
    matching = [thread for thread, name in names.items() if name.startswith(thread_name)]
    check(matching, f"no thread is named {thread_name}: {names}")
    check(ctypes.CDLL(None).tgkill(node.process.pid, matching[0], signum) == 0, "tgkill failed")
    status = node.wait_exit(60)
    check(status == -signum, f"after {signum.name}, the node ended with {status}")


def warnings(cluster):
    findings = Cairn(cluster).json("cluster check", None)["findings"]
    return [(finding["severity"], finding["text"]) for finding in findings if finding["code"] == "node_crashed"]


def functions_of(cairnd, backtrace):
    offsets = re.findall(r"cairnd\+(0x[0-9a-f]+)", backtrace)
    return subprocess.check_output(["addr2line", "-f", "-i", "-e", cairnd, *offsets], text=True).split()


def crash_is_logged(env):
    with Cluster(env.cairnd, nodes=1, shards=2) as cluster:
        node = cluster.nodes[1]
        log_file = Path(cluster.dir, "cairnd.log")
        for i, (signum, thread, function) in enumerate(CRASHES):
            uses_log_file = i % 2 == 0
            node.config = {"log.file": log_file} if uses_log_file else {}
            start(cluster)
            before_s = int(time.time())
            crash(node, signum, thread)
            log = log_file.read_text() if uses_log_file else node.log()
            line = list(re.finditer(CRASH_LINE, log, re.MULTILINE))[-1]
            check(line[2] == signum.name and line[3].startswith(thread), f"{signum.name} on {thread}: {line[0]}")
            check(before_s <= datetime.fromisoformat(line[1]).timestamp() <= time.time(), f"wrong time: {line[0]}")
            check(function in functions_of(env.cairnd, line[4]), f"{function} is not in the backtrace: {line[0]}")
            check(Path(node.data_dir, "crash").read_text() == line[0] + "\n", "the file has another line")


def crash_is_reported(env):
    with Cluster.started(env.build_dir, nodes=1) as cluster:
        node = cluster.nodes[1]
        for stop in node.kill, node.term:
            stop()
            start(cluster)
            check(not warnings(cluster), f"{stop.__name__} counts as a crash")

        crash(node, signal.SIGABRT)
        start(cluster)
        marker = Path(node.data_dir, "crash")
        when = time.strftime("%FT%TZ", time.gmtime(marker.stat().st_mtime))
        check(warnings(cluster) == [("warning", f"Node 1 crashed at {when}")], f"warnings: {warnings(cluster)}")

        for age_s, is_reported in (DAY_S - 3600, True), (DAY_S, False), (-2 * DAY_S, False):
            node.term()
            os.utime(marker, (time.time() - age_s,) * 2)
            start(cluster)
            check(bool(warnings(cluster)) == is_reported, f"{age_s} s after a crash: {warnings(cluster)}")


def crash_with_hung_disk(env):
    """The node ends by its signal even if it cannot finish its report."""
    with Cluster.started(env.build_dir, nodes=1) as cluster:
        node = cluster.nodes[1]
        os.mkfifo(Path(node.data_dir, "crash"))  # opening it blocks
        crash(node, signal.SIGABRT)
        check(re.search(CRASH_LINE, node.log(), re.MULTILINE), "the crash is not in the log")


TESTS = {f.__name__: f for f in (crash_is_logged, crash_is_reported, crash_with_hung_disk)}
