#!/usr/bin/env python3
"""Runs Apache Kafka's own integration tests, from Maven's jars, against real nodes. See README.md."""

import argparse
import collections
import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import zlib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = str(HERE.parents[1]), str(HERE.parents[1] / "integration"), str(HERE.parent)

import libraries  # noqa: E402
from cairntest import check, cluster, say  # noqa: E402
from locksmith import own_network  # noqa: E402

PAGE = HERE.parents[2] / "deploy/site/reference/kafka-compatibility.md"
NOT_RUN = "are not run"  # not even with --listed
LIMIT_S = 900  # for all cases of one test
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx768m", "-Xmn128m", "-XX:+UnlockDiagnosticVMOptions"]
JAVA += ["-XX:-BytecodeVerificationRemote", "-Dlog4j2.configurationFile=none"]
JAVA += [f"-Djunit.jupiter.extensions.autodetection.{setting}" for setting in ("enabled=true", "include=Suite")]


def digest(*files):
    return f"{zlib.crc32(b''.join(file.read_bytes() for file in files)):x}"


def prepare(build):
    """Fetches the jars and builds the adapter, unless that has been done. Returns the JVM's command and the tests."""
    jars = Path(libraries.jars(HERE / "pom.xml"))
    sources = sorted(HERE.glob("*.java"))
    home = build / "kafka-suite" / digest(HERE / "pom.xml", *sources)
    java = [*JAVA, "-cp", f"{home}/adapter.jar:{jars}/*", f"-Dcairn.build={build}"]
    if not (home / "tests").exists():
        shutil.rmtree(home.parent, ignore_errors=True)
        services = home / "adapter/META-INF/services"
        services.mkdir(parents=True)
        (services / "org.junit.jupiter.api.extension.Extension").write_text("Suite\n")
        classes = home / "adapter"
        subprocess.run(["javac", "-J" + JAVA[1], "-proc:none", "-cp", f"{jars}/*", "-d", classes, *sources], check=True)
        subprocess.run([*JAVA, "-cp", f"{classes}:{jars}/*", "StandIns", classes], check=True)
        os.rename(shutil.make_archive(classes, "zip", classes), home / "adapter.jar")
        (home / "tests").write_bytes(subprocess.check_output([*java, "Suite", *sorted(jars.glob("*-test.jar"))]))
    return java, (home / "tests").read_text().split()


def read_list(tests):
    """Returns the heading of each test in exceptions.txt, and the numbers of its listed cases (none: all)."""
    listed = {}
    heading = reason = None
    for line in (HERE / "exceptions.txt").read_text().splitlines():
        if line.startswith("== "):
            heading, reason = line[3:], None
        elif line.startswith("    "):
            name, *cases = line.split()
            named = [test for test in tests if name in (test, test.split(".")[0])]
            check(named, f"exceptions.txt names {name}, which does not exist")
            check(heading and reason, f"exceptions.txt has no reason for {name}")
            check(not listed.keys() & named, f"exceptions.txt names {name} twice")
            listed.update(dict.fromkeys(named, (heading, cases)))
        elif line and not line.startswith("#"):
            reason = line
    return listed


class Worker:
    """A JVM that runs one test after the other. It shares a process group with its nodes."""

    def __init__(self, command):
        self.command = [*command, "-Dcairn.ports=" + ",".join(map(str, cluster.free_ports(60)))]
        self.process = None

    def start(self):
        self.folder = tempfile.mkdtemp(prefix="cairn-test-")
        self.log = Path(self.folder, "log")
        with self.log.open("a") as log:
            self.process = subprocess.Popen(
                [*self.command, "-Djava.io.tmpdir=" + self.folder, "Suite"],
                **{"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": log, "cwd": self.folder},
                env={key: value for key, value in os.environ.items() if not key.startswith("CAIRN")},
                text=True,
                process_group=0,
            )

    def kill(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)

    def stop(self):
        if self.process:
            self.kill()
            self.process.wait()
            self.process = None
            shutil.rmtree(self.folder, ignore_errors=True)

    def run(self, test, omitted):
        """Returns what has gone wrong, and the output of the test and its nodes."""
        if not self.process:
            self.start()
        os.truncate(self.log, 0)
        print(test, *omitted, file=self.process.stdin, flush=True)
        timer = threading.Timer(LIMIT_S, self.kill)
        timer.start()
        results = []
        while (line := self.process.stdout.readline().strip()) not in ("done", "restart", ""):
            results.append(line.split(" ", 2))
        timer.cancel()
        problems = [f"case {case}: {text}" for case, result, text in results if result == "failed"]
        seen = {case for case, result, _ in results if result == "omitted"}
        problems += [f"the listed case {case} does not exist" for case in omitted if case not in seen]
        if not line or len(seen) == len(results):
            problems.append("no case has run" if line else f"the JVM has ended, or took more than {LIMIT_S} s")
        output = self.log.read_text(errors="replace")
        if line != "done":
            self.stop()
        return problems, output


def run_all(tests, listed, command, args):
    """Returns the names of the tests that have failed. Each of them leaves its output in the results."""
    idle = collections.deque(Worker(command) for _ in range(args.jobs))
    workers = list(idle)

    def run(name):
        worker = idle.pop()
        begin = time.monotonic()
        problems, output = worker.run(tests[name], listed[name][1] if name in listed and not args.listed else [])
        idle.append(worker)
        took = time.monotonic() - begin
        say(
            f"{'FAILED' if problems else 'passed'} {name} ({took:.0f} s)"
            + "".join(f"\n    {p[:600]}" for p in problems)
        )
        (args.results / name).write_text(json.dumps(problems) + "\n" + (output if problems else ""))
        return problems and name

    pool = ThreadPoolExecutor(args.jobs)
    try:
        return list(filter(None, pool.map(run, tests)))
    finally:
        pool.shutdown(wait=False, cancel_futures=True)
        for worker in workers:
            worker.stop()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("only", nargs="?", default="", help="a regular expression for CLASS.METHOD")
    parser.add_argument("--again", action="store_true", help="leave out the tests that passed when they last ran")
    parser.add_argument("--listed", action="store_true", help="run the tests in exceptions.txt instead of the others")
    parser.add_argument("--jobs", type=int, default=min(8, 2 * os.cpu_count()))
    args = parser.parse_args()
    args.results = args.build / "results/kafka-suite"
    args.results.mkdir(parents=True, exist_ok=True)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))

    java, found = prepare(args.build.resolve())
    check(own_network(), "this needs a network namespace, because some of Kafka's tests name other machines")
    tests = {".".join(test.split(".")[-2:]): test for test in found}
    check(len(tests) == len(set(found)), "two tests have the same name")
    listed = read_list(tests)

    def wanted(name):
        result = args.results / name
        if args.again and result.exists() and result.read_text() == "[]\n":
            return False
        heading, cases = listed.get(name, (None, None))
        applies = heading not in (None, NOT_RUN) if args.listed else heading is None or cases
        return applies and re.search(args.only, name)

    chosen = {name: test for name, test in tests.items() if wanted(name)}
    check(chosen or args.again, "no test matches")
    failed = run_all(chosen, listed, java, args)

    say(f"{len(chosen) - len(failed)} passed, {len(failed)} failed; their output is in {args.results}")
    counts = collections.Counter(heading for heading, _ in listed.values())
    rows = [f"| {what} | {n:,} |" for what, n in {"pass": len(tests) - len(listed), **counts}.items()]
    check(all(row in PAGE.read_text() for row in rows), f"{PAGE.name} needs these counts:\n" + "\n".join(rows))
    check(args.listed or not failed, "failed: " + " ".join(failed))


if __name__ == "__main__":
    main()
