"""The node of a crash test: first in a guest, where its history is recorded, and then here, on each crash image."""

import contextlib
import copy
import math
import random
import subprocess
from collections import defaultdict
from dataclasses import dataclass, field
from pathlib import Path

import vm
from block_log import FILES
from cairntest import Cairn, check, native, stored, wait_until
from confluent_kafka import Producer

HOST = vm.address(1)
LIMIT_S = 120
DIRS = ("/run/0/cairn", "/run/1/cairn")  # on the first and the second disk
KAFKA = {"bootstrap.servers": f"{HOST}:9092", "log_level": 0, "retry.backoff.ms": 20, "reconnect.backoff.max.ms": 100}
KCAT = ["kcat", "-Ceq", "-b", f"{HOST}:9092", "-Xcheck.crcs=true", "-Xfetch.wait.max.ms=10", "-f", "%p %o %k %s\n"]
FLAGS = f"""--node.id=1 --data.dir={DIRS[0]} --cluster.seeds=1@{HOST}:7401 --peer.listen={HOST}:7401 --insecure=true
    --listeners=client@{HOST}:7400 --kafka.listeners=kafka@{HOST}:9092 --http.listen={HOST}:7402
    --memory.max.bytes=256M --log.file.bytes=8M --log.reserve.bytes=16M
    --retention.check.interval.ms=300 --auto.create.topics.enable=false""".split()


@dataclass
class Step:
    """When something was requested, and when it was acknowledged. A cut between the two may undo it."""

    begin: float = math.inf
    end: float = math.inf


@dataclass(eq=False)
class Record:
    topic: str
    partition: int
    key: str
    value: str = field(repr=False)
    written: Step
    removed: Step = field(default_factory=Step)
    offset: int = -1


class History:
    def __init__(self):
        self.records, self.steps, self.operations, self.starts, self.markers = [], defaultdict(Step), [], [], []


class Node:
    def __init__(self, options, history, now, guest=None):
        self.options, self.history, self.now, self.guest = options, history, now, guest
        self.dir, self.rng, self.producer = FILES, random.Random(f"{options.seed} {now()}"), None
        self.cairn = Cairn(self, options.build_dir / "client/cairn", f"{HOST}:7400")

    def launch(self, program, flags):
        self.guest.sh(f"{program} {' '.join(flags)} >>/tmp/log 2>&1 & pid=$!")

    def stop(self, signal="TERM"):
        self.guest.sh(f"kill -{signal} $pid; wait $pid || [ {signal} = KILL ]")

    @contextlib.contextmanager
    def step(self, name):
        step = self.history.steps[name]
        step.begin = self.now()
        yield step
        step.end = self.now()

    @contextlib.contextmanager
    def operation(self, name):
        """A step during which the power is cut."""
        with self.step(name) as step:
            yield step
        check(step.begin < step.end, f"{name} has written nothing")
        self.history.operations.append(step)

    def start(self, flags=(), program="cairnd"):
        def is_ready():
            with native.Client(f"{HOST}:7400") as client:
                self.status = client.status()
                self.topics = {name: len(client.metadata(name)["topic"]["partitions"]) for name in client.list_topics()}
            return self.status["metadata_leader"] and not self.status["without_leader"]

        self.flags = flags
        with self.step(f"start {len(self.history.starts)}") as step:
            self.history.starts.append((step, flags))
            limit = [] if any(flag.startswith("--log.max.bytes") for flag in flags) else ["--log.max.bytes=512M"]
            self.launch(program, [*FLAGS, *limit, f"--log.direct={self.options.direct}", *flags])
            wait_until("the node is ready", is_ready, LIMIT_S, 0.05)

    def create(self, topic, partitions=1, configs=""):
        with self.step(("create", topic, partitions)):
            self.cairn.run(f"topic create {topic} -p {partitions} {configs}")
        self.topics[topic] = partitions

    def send(self, topic, partition, size=100, key="key", producer=None):
        """The value is the key and about `size` random bytes. Without a size, the record is a tombstone."""
        if self.producer is None:
            self.producer = Producer({**KAFKA, "enable.idempotence": True, "linger.ms": 1})
        value = "" if size is None else key + self.rng.randbytes(8 + size // 2).hex()
        record = Record(topic, partition, key, value, Step(self.now()))

        def delivered(error, message):
            check(not error, f"a record was refused: {error}")
            record.offset, record.written.end = message.offset(), self.now()

        self.history.records.append(record)
        (self.producer if producer is None else producer).produce(topic, value or None, key, partition, delivered)
        return record

    def flush(self):
        check(self.producer.flush(LIMIT_S) == 0, "records were not acknowledged")

    def load(self, topic, rounds, size_max=9000):
        """Each round sends a few records to random partitions, and waits for them."""
        for _ in range(rounds):
            for _ in range(self.rng.randint(1, 6)):
                self.send(topic, self.rng.randrange(self.topics[topic]), self.rng.randrange(size_max))
            self.flush()

    def read(self, *topics):
        """The committed records, as {(topic, partition, offset): [key, value]}."""
        outputs = {topic: vm.run(*KCAT, "-t", topic, text=True, timeout=LIMIT_S) for topic in topics}
        rows = [(topic, line.split(" ")) for topic, output in outputs.items() for line in output.splitlines()]
        return {(topic, int(row[0]), int(row[1])): row[2:] for topic, row in rows}


class Image(Node):
    """What the test does to an image happens after the cut, so it has not `began()`."""

    def __init__(self, options, history, cut):
        super().__init__(options, copy.deepcopy(history), lambda: cut.time)
        self.markers_at_cut = self.markers()

    def began(self, step):
        return (step if isinstance(step, Step) else self.history.steps[step]).begin < self.now()

    def ended(self, step):
        return (step if isinstance(step, Step) else self.history.steps[step]).end < self.now()

    def launch(self, program, flags):
        with open(FILES / "image.out", "ab") as log:
            self.process = subprocess.Popen([FILES.parent / program, *flags], stdout=log, stderr=log)

    def stop(self):
        self.producer = None
        self.process.terminate()
        check(self.process.wait(LIMIT_S) == 0, f"the node ends with status {self.process.returncode}")

    def markers(self):
        """Those of the history's markers that are in any file of the first disk."""
        return set(stored.search(Path(DIRS[0]).parent, *self.history.markers)) if self.history.markers else set()

    def check_records(self):
        """Everything acknowledged must be there, and nothing that was not sent or is deleted. Returns the records."""
        for name, step in self.history.steps.items():
            if isinstance(name, tuple) and name[0] == "create" and self.ended(step):
                check(self.topics.get(name[1]) == name[2], f"the topic {name[1]} is lost")
        sent = {(r.topic, r.partition, r.offset): r for r in self.history.records if self.began(r.written)}
        found = self.read(*{r.topic for r in self.history.records} & self.topics.keys())
        for place, content in found.items():
            check(place in sent and content == [sent[place].key, sent[place].value], f"never committed: {place}")
            check(not self.ended(sent[place].removed), f"deleted, but readable: {sent[place]}")
        last = {place[:2]: place[2] for place in sorted(found)}
        due = [r for place, r in sent.items() if self.ended(r.written) or r.offset < last.get(place[:2], 0)]
        lost = [r for r in due if not self.began(r.removed) and (r.topic, r.partition, r.offset) not in found]
        check(not lost, f"lost: {len(lost)} of {len(due)} records, such as {lost[:1]}")
        self.compared = len(found)
        return [sent[place] for place in sorted(found)]

    def check_accepts_records(self):
        """In a new topic and in each old partition, where no acknowledged offset may be given out again."""
        self.create("new", 2)
        topics = {"new", *(r.topic for r in self.history.records)} & self.topics.keys()
        new = {(topic, i): self.send(topic, i) for topic in topics for i in range(self.topics[topic])}
        self.flush()
        for r in self.history.records:
            check(not self.ended(r.written) or r.offset < new[r.topic, r.partition].offset, f"offset reused: {r}")
        found = self.read(*topics)
        check(all(found.get((*at, r.offset)) == [r.key, r.value] for at, r in new.items()), "a new record is missing")
