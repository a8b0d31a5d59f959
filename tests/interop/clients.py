"""Other people's Kafka clients: how each is installed and started. All understand the commands of README.md and answer
with lines of JSON. If a client cannot be installed, its test fails."""
import json
import os
import shutil
import signal
import subprocess
import sys
import threading
import time

import libraries
from cluster import TestFailure, check, wait_until
from libraries import CACHE, PREPARE_LIMIT_S

HERE = os.path.dirname(os.path.abspath(__file__))
WAIT_LIMIT_S = 120  # long enough for a busy machine; after this time the test fails
END_LIMIT_S = 150   # a producer waits for the answers to its records


def _run(command, **options):
    try:
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL,
                              timeout=PREPARE_LIMIT_S, **options)
    except (OSError, subprocess.TimeoutExpired) as e:
        return str(e)
    return None if done.returncode == 0 else done.stdout.decode("utf-8", "replace").strip()[-400:]


class Client:
    codecs = ("none", "gzip", "snappy", "lz4", "zstd")
    can_admin = True
    idempotent = True
    static_members = True
    swallows = 0  # how many records a member may commit at its end without printing them
    transactions = False
    new_groups = False  # group.protocol=consumer
    same_headers = False  # one set of headers for all records of a run

    def prepare(self):
        """Prepares the client. Raises TestFailure if this is not possible."""

    def command(self):
        raise NotImplementedError

    def environment(self):
        return {}

    def start(self, what, **arguments):
        return Program(self, what, arguments)

    def call(self, what, **arguments):
        return self.start(what, **arguments).finish()


class Python(Client):
    """Uses Debian's own Python, because another one in PATH would not have these modules."""

    def __init__(self, name, script, module):
        self.name, self.script, self.module = name, script, module

    def prepare(self):
        problem = _run(["/usr/bin/python3", "-c", "import " + self.module])
        check(problem is None, "Debian's %s is missing (deploy/install-deps --tests): %s" % (self.name, problem))

    def command(self):
        return ["/usr/bin/python3", os.path.join(HERE, "programs", self.script)]


class Confluent(Python):
    transactions = True


class Confluent2(Client):
    name = "confluent-kafka-2"
    transactions = new_groups = True
    requirement = "confluent-kafka[avro,json,protobuf]==2.17.*"
    home = libraries.python_folder(requirement)

    def prepare(self):
        libraries.python_packages(self.requirement)

    def command(self):
        return [sys.executable, os.path.join(HERE, "programs/confluent.py")]

    def environment(self):
        return {"PYTHONPATH": self.home}


class KafkaPython(Python):
    idempotent = False      # it has no idempotent producer
    static_members = False  # nor group.instance.id
    codecs = ("none", "gzip")  # others need modules that are not in Debian's package


class Kcat(Python):
    can_admin = False
    # if it must end while it waits for a record, it takes the next record, does not print it, and commits it
    swallows = 1
    same_headers = True

    def prepare(self):
        check(shutil.which("kcat"), "kcat is missing (deploy/install-deps --tests)")


class KafkaJs(Client):
    name = "kafkajs"
    codecs = ("none", "gzip", "snappy")  # lz4 and zstd need native modules of other projects
    static_members = False
    home = os.path.join(CACHE, "kafkajs")

    def prepare(self):
        if not shutil.which("npm"):
            raise TestFailure("npm is missing (deploy/install-deps --tests)")
        os.makedirs(self.home, exist_ok=True)
        package = os.path.join(HERE, "programs/kafkajs/package.json")
        shutil.copy(package, self.home)
        if not os.path.isdir(os.path.join(self.home, "node_modules/kafkajs-snappy")):
            problem = _run(["npm", "install", "--no-audit", "--no-fund", "--ignore-scripts"], cwd=self.home)
            if problem:
                raise TestFailure("npm cannot install it: " + problem)

    def command(self):
        return ["node", os.path.join(HERE, "programs/kafkajs/client.js")]

    def environment(self):
        return {"CAIRN_INTEROP_KAFKAJS": self.home}


class Java(Client):
    transactions = True

    def __init__(self, version):
        self.name = "java-" + version.split(".")[0]
        self.version = version
        self.new_groups = self.name != "java-3"
        self.home = os.path.join(CACHE, "java-" + version)

    def prepare(self):
        self.jars = libraries.jars(os.path.join(HERE, "programs/java/pom.xml"), self.version)
        os.makedirs(os.path.join(self.home, "classes"), exist_ok=True)
        problem = _run(["javac", "-cp", self.jars + "/*", "-d", os.path.join(self.home, "classes"),
                        os.path.join(HERE, "programs/java/Client.java")])
        check(problem is None, "programs/java/Client.java does not compile: %s" % problem)

    def command(self):
        return ["java", "-Xmx192m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp",
                "%s/classes:%s/*" % (self.home, self.jars), "Client"]


ALL = [Confluent("confluent-kafka-python", "confluent.py", "confluent_kafka"), Confluent2(),
       KafkaPython("kafka-python", "kafka_python.py", "kafka"),
       Kcat("kcat", "kcat.py", ""), KafkaJs(), Java("3.9.1"), Java("4.4.0")]


class Program:
    """The running program of a client. `lines` has what it printed, each with the time when it was `heard`."""

    running = []

    def __init__(self, client, what, arguments):
        self.client = client
        self.what = what
        self.lines = []
        env = dict(os.environ, PYTHONDONTWRITEBYTECODE="1", **client.environment())
        self.process = subprocess.Popen(client.command() + [what] + ["%s=%s" % a for a in arguments.items()], env=env,
                                        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        Program.running.append(self)
        self.errors = []
        self.threads = [threading.Thread(target=self._read, daemon=True),
                        threading.Thread(target=self._read_errors, daemon=True)]
        for t in self.threads:
            t.start()

    def _read(self):
        for line in self.process.stdout:
            if line.endswith("\n"):  # otherwise it was killed meanwhile
                self.lines.append(dict(json.loads(line), heard=time.monotonic()))

    def _read_errors(self):
        for line in self.process.stderr:
            if len(self.errors) < 200:
                self.errors.append(line.rstrip())

    def of(self, key):
        return [line for line in list(self.lines) if key in line]

    def wait(self, what, condition, limit_s=WAIT_LIMIT_S):
        def there():
            value = condition(self)
            check(value or self.process.poll() is None, "%s %s ended early: %s" % (self.client.name, self.what, self.why()))
            return value
        return wait_until("%s: %s" % (self.client.name, what), there, limit_s)

    def why(self):
        return "; ".join([str(line) for line in self.of("failed") + self.of("error") + self.of("commit")][:3] + self.errors[-3:])

    def ask_end(self):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)

    def finish(self, limit_s=END_LIMIT_S):
        """Waits until the program has ended without an error, and returns all its lines."""
        if not wait_until("it ends", lambda: self.process.poll() is not None, limit_s, fail=None):
            self.kill()
            raise TestFailure("%s %s did not end in %d s: %s" % (self.client.name, self.what, limit_s, self.why()))
        for t in self.threads:
            t.join(END_LIMIT_S)
        Program.running.remove(self)
        status = self.process.returncode
        check(status in (0, -signal.SIGTERM, 128 + signal.SIGTERM) and not self.of("failed"),
              "%s %s ended with %d: %s" % (self.client.name, self.what, status, self.why()))
        return self.lines

    def end(self, limit_s=END_LIMIT_S):
        self.ask_end()
        return self.finish(limit_s)

    def kill(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        if self in Program.running:
            Program.running.remove(self)

    @classmethod
    def kill_all(cls):
        for program in list(cls.running):
            program.kill()
