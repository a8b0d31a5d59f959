"""What the clients do. A worker is a thread with one client at a time; each client is a process of the history."""
import itertools
import random
import subprocess
import threading
import time

from checkers.cleanup import record_key
from client import Client, ClientError, with_text
from cluster import CLIENT
from history import Keyword
from waiting import Deadline

SEND, POLL = Keyword("send"), Keyword("poll")
EARLIEST = -2
POLL_MS = 200
CRASH_S = 30        # how long a client lives on average
WRITES_PER_KEY = 1000
KEYS_POLLED_OLD = 2  # besides those that are written now
KEYS_ASKED = 8       # at a time, for their end offsets or committed offsets
START_LIMIT_S = 15
FINAL_LIMIT_S = 60   # without progress
FINAL_KEYS = 240     # at a time; a line to a client has a limited length
ABORTED_SHARE = 0.2  # of the transactions end on purpose, before any of their steps
STEPS_MAX = 4        # of a transaction
HURRY_MS = 1000      # at most until an abort, although a record is not answered
AMOUNT_MAX = 100
PLAIN_SHARE = 0.15   # of the clients write without transactions, between those of the others
PROBE_S = 0.2        # between two writes of the probe
LAG_SHARE = 0.03     # of the steps begin a time without polls, in topics whose records are deleted
LAG_S = 16           # at most
BULK_RECORDS_PER_S = 20000  # on average; each needs about 1 kB of the runner's memory
RETAINED_BYTES = 12000
RECORD_BYTES_MAX = 300  # alone in a batch; a transaction's marker is smaller
RETAINED_MS = 8000

# partitions: of a topic. records: of one send. members: which share of the clients is in a consumer group.
# transactions: what the clients do in them. configs: of the topics. cleanup: what these may delete (checkers/cleanup.py).
# writes_per_key: until the next topic, if not WRITES_PER_KEY. bulk: large batches, few polled partitions, and at most BULK_RECORDS_PER_S.
WORKLOADS = {
    "queue": dict(partitions=4, records=1, members=0.25, life_s=CRASH_S),
    "pipelined": dict(partitions=24, records=20, members=0.25, life_s=CRASH_S),
    "bulk": dict(partitions=12, records=2500, members=0.25, life_s=CRASH_S, writes_per_key=20000, bulk=True),
    "group": dict(partitions=8, records=1, members=0.75, life_s=8),
    "txn": dict(partitions=4, records=1, members=0.5, life_s=CRASH_S, transactions="any"),
    "bank": dict(partitions=4, records=1, members=0.5, life_s=CRASH_S, transactions="transfer"),
    "retention": dict(partitions=4, records=1, members=0.25, life_s=CRASH_S, transactions="any",
                      configs={"retention.bytes": RETAINED_BYTES}, cleanup={"records": RETAINED_BYTES // RECORD_BYTES_MAX}),
    "expiry": dict(partitions=4, records=1, members=0.25, life_s=CRASH_S,
                   configs={"retention.ms": RETAINED_MS, "message.timestamp.type": "LogAppendTime"}, cleanup={"ms": RETAINED_MS}),
    "compaction": dict(partitions=4, records=1, members=0.25, life_s=CRASH_S, transactions="any",
                       configs={"cleanup.policy": "compact", "max.compaction.lag.ms": 1000}, cleanup={"keys": 5}),
}
# Codes of confluent-kafka and libcairn for a commit that a rebalance overtook. The member stays in the group. (No checker
# concludes anything from a commit that failed.)
REBALANCED = {"22", "25", "27", "47", "49", "50", "-168"}
GROUPS = ("group-a", "group-b")


class Keys:
    """A key is one partition of the topics that were created one after the other."""

    def __init__(self, cluster, profile):
        self.cluster, self.partitions = cluster, profile["partitions"]
        self.options = ["--config=%s=%s" % item for item in profile.get("configs", {}).items()]
        self.record_keys = profile.get("cleanup", {}).get("keys")
        self.writes_per_key = profile.get("writes_per_key", WRITES_PER_KEY)
        self.is_bulk = "bulk" in profile
        self.values = itertools.count(1)
        self.written = 0
        self.topics = 0
        self.lock = threading.Lock()

    def create(self):
        """Creates the next topic. False if the cluster does not answer now."""
        name = "q%d" % self.topics
        done = subprocess.run([self.cluster.cairn, "-b", self.cluster.bootstrap(CLIENT), "--timeout", "5s", "topic", "create",
                               name, "--partitions", str(self.partitions), "--replication", "3", *self.options],
                              capture_output=True, text=True)
        created = done.returncode == 0 or "exists" in done.stderr  # an earlier attempt may have created it
        self.topics += created
        return created

    def topic(self):
        return "q%d" % (self.topics - 1)

    def place(self, key):
        return "q%d" % (key // self.partitions), key % self.partitions

    def record(self, key, value):
        """What a client needs to send it."""
        text = value if self.is_bulk else with_text(value)
        return *self.place(key), "%d:%s" % (record_key(value, self.record_keys), text) if self.record_keys else text

    def key(self, topic, partition):
        return int(topic[1:]) * self.partitions + partition

    def all(self):
        return list(range(self.topics * self.partitions))

    def now(self):
        return self.all()[-self.partitions:]

    def count(self, records):
        """True if it is time for the next topic."""
        with self.lock:
            self.written += records
            return self.written > self.topics * self.partitions * self.writes_per_key


class Load:
    """What all workers share."""

    def __init__(self, cluster, build, recorder, rng, workload, kinds, rate, workers, life_s=None):
        self.cluster, self.build, self.recorder, self.rng = cluster, build, recorder, rng
        self.profile = dict(WORKLOADS[workload])
        self.profile["life_s"] = life_s or self.profile["life_s"]
        self.kinds, self.rate = kinds, rate
        self.useful = set()  # the kinds of clients for which something succeeded
        self.polled = {}     # each (offset, value) once, however often it is polled: a long history must fit into memory
        self.keys = Keys(cluster, self.profile)
        if "cleanup" in self.profile:
            recorder.add("topics", "info", "cleanup", self.profile["cleanup"])
        self.began = time.monotonic()
        self.over = threading.Event()
        self.wants_topic = threading.Event()
        self.workers = workers + 2  # with the probe, and the one that reads everything at the end
        self.threads = [Worker(self, i) for i in range(workers)] + [Probe(self, workers)]

    def start(self):
        """Availability counts from the probe's first write on: until then, clients are still starting."""
        for thread in self.threads:
            thread.start()
        self.threads[-1].has_written.wait(START_LIMIT_S)
        self.cluster.note_health(written=True)
        threading.Thread(target=self._create_topics, daemon=True).start()

    def has_written_enough(self):
        return "bulk" in self.profile and self.keys.written > BULK_RECORDS_PER_S * (time.monotonic() - self.began)

    def _create_topics(self):
        while not self.over.is_set():
            if self.wants_topic.wait(1) and self.keys.create():
                self.wants_topic.clear()

    def finish(self):
        """Ends the load, and reads everything. Returns the keys that could not be read to their ends."""
        self.over.set()
        for thread in self.threads:
            thread.join()
            if thread.error is not None:
                raise thread.error
        return Worker(self, self.workers - 1).read_all()


class Worker(threading.Thread):
    def __init__(self, load, number):
        super().__init__(daemon=True)
        self.load, self.number = load, number
        self.rng = random.Random(load.rng.random())
        self.process = number  # of the history; the next one is higher by the number of workers
        self.client = None
        self.error = None

    # ---- one client's life ----

    def open(self, group=None, kind=None):
        load = self.load
        self.group = group
        self.more = {"group": group} if group else {}
        self.kind = kind or self.rng.choice(load.kinds)
        self.client = Client(self.kind, load.cluster, load.build, group)
        self.next = {}  # key -> offset of the next record to poll
        self.lags_until = None
        self.end = time.monotonic() + self.rng.expovariate(1 / load.profile["life_s"])

    def crash(self):
        self.client.crash()
        self.client = None
        self.process += self.load.workers

    def do(self, f, asked, action, **more):
        """Records one operation. @action returns its type and its value."""
        record = self.load.recorder.add
        record(self.process, "invoke", f, asked, **more)
        try:
            type, value, seen = action()
        except ClientError as e:
            type, value, seen = "info", asked, {"error": str(e)}
        record(self.process, type, f, value, **more, **seen)
        if type == "info":
            self.crash()
        elif type == "ok":
            self.load.useful.add(self.kind)
        return type == "ok"

    # ---- what one client call does ----

    def send_steps(self, steps):
        """Returns the type of the outcome, and the steps with their offsets."""
        results = self.client.send([self.load.keys.record(key, value) for _, key, value in steps])
        types = {type for type, _ in results}
        done = [[SEND, key, [offset, value]] for (_, key, value), (_, offset) in zip(steps, results)]
        return types.pop() if len(types) == 1 else "info", done

    def poll_step(self, seen):
        """Returns the step with its records. What a rebalance moved is added to @seen."""
        keys = self.load.keys
        moved, records = self.client.poll(POLL_MS)
        found = {}
        for topic, partition, offset, value in records:
            pair = offset, value
            found.setdefault(keys.key(topic, partition), []).append(self.load.polled.setdefault(pair, pair))
        gone = sorted({keys.key(*place) for place in moved})
        for key in gone:
            self.next.pop(key, None)
        self.next.update({key: pairs[-1][0] + 1 for key, pairs in found.items() if key not in gone})
        if gone:
            seen.setdefault("rebalance_log", []).append({"keys": gone})
        return [POLL, found]

    def places(self, offsets):
        return [(*self.load.keys.place(key), offset) for key, offset in offsets.items()]

    # ---- operations ----

    def send(self, to=None, **more):
        """Sends a record to each of the keys @to, or as many as the workload wants to one of those that are written now.
        Returns {key: offset}, or nothing if this did not succeed."""
        keys = self.load.keys
        to = to or [self.rng.choice(keys.now())] * self.load.profile["records"]
        steps = [[SEND, key, next(keys.values)] for key in to]
        done = []

        def action():
            type, done[:] = self.send_steps(steps)
            return type, done, {}
        if not self.do("send", steps, action, **more):
            return {}
        self.count(len(steps))
        return {key: offset for _, key, (offset, _) in done}

    def count(self, records):
        if self.load.keys.count(records):
            self.load.wants_topic.set()

    def poll(self):
        found = {}

        def action():
            seen = {}
            step = self.poll_step(seen)
            found.update(step[1])
            return "ok", [step], seen
        return self.do("poll", [[POLL]], action, **self.more) and found

    def plan(self):
        """The steps of a transaction, and the amounts that it moves."""
        keys = self.load.keys
        if self.load.profile["transactions"] == "transfer":
            amount = self.rng.randint(1, AMOUNT_MAX)
            steps = [[SEND, key, next(keys.values)] for key in self.rng.sample(keys.now(), 2)]
            amounts = {steps[0][2]: -amount, steps[1][2]: amount}
            if self.rng.random() < 0.5:
                steps.insert(self.rng.randrange(3), [POLL])
            return steps, {"amounts": amounts}
        return [[SEND, self.rng.choice(keys.now()), next(keys.values)] if self.rng.random() < 0.5 else [POLL]
                for _ in range(self.rng.randint(1, STEPS_MAX))], {}

    def transaction(self):
        """All of it happens or nothing. Without a commit, it certainly did not happen."""
        steps, amounts = self.plan()
        aborts = self.rng.random() < ABORTED_SHARE
        end = self.rng.randint(0, len(steps)) if aborts else len(steps)  # of the steps that are taken
        before = dict(self.next)
        done, seen = list(steps), {}  # what happened until now
        state = "open"

        def action():
            nonlocal state
            try:
                self.client.begin()
                good = self.take(steps[:end], done, seen)
                if good and end == len(steps) and self.group and self.next:
                    seen["offsets"] = dict(self.next)
                    self.client.offsets(self.places(self.next))
                if good and not aborts:
                    state = "committing"
                    self.client.end("commit")
                    return "ok", done, seen
                if good and end < len(steps) and steps[end][0] == SEND:
                    _, key, value = steps[end]
                    self.client.hurry(self.rng.randrange(HURRY_MS), self.load.keys.record(key, value))
                self.client.end("abort")
                self.go_back(before, done, seen)
                state = "aborted"
            except ClientError as e:
                seen["error"] = str(e)
            return "info" if state == "committing" else "fail", done, seen
        if self.do("txn", steps, action, **amounts, **self.more):
            self.count(sum(step[0] == SEND for step in steps))
        elif state == "open":
            self.crash()

    def take(self, steps, done, seen):
        """Takes the steps of a transaction. False if it cannot be committed."""
        for i, step in enumerate(steps):
            if step[0] == POLL:
                done[i] = self.poll_step(seen)
            else:
                type, (done[i],) = self.send_steps([step])
                if type != "ok":
                    return False
        return True

    def go_back(self, before, done, seen):
        """After an abort, polls continue where the transaction began."""
        if "rebalance_log" in seen:
            raise ClientError("partitions moved during the transaction")  # nobody knows which it may still poll
        first = {}
        for step in done:
            if step[0] == POLL and len(step) > 1:
                for key, records in step[1].items():
                    first.setdefault(key, records[0][0])
        self.client.seek(self.places(first))
        self.next = before

    def assign(self, keys):
        self.next = {key: offset for key, offset in self.next.items() if key in keys}

        def action():
            self.client.assign([(*self.load.keys.place(key), self.next.get(key, EARLIEST)) for key in keys])
            return "ok", keys, {}
        return self.do("assign", keys, action)

    def subscribe(self):
        keys = self.load.keys
        self.topics = keys.topics
        asked = keys.all()[-2 * keys.partitions:]  # of the last two topics
        topics = sorted({keys.place(key)[0] for key in asked})

        def action():
            self.client.subscribe(topics)
            return "ok", asked, {}
        return self.do("subscribe", asked, action, **self.more)

    def commit(self):
        """Commits what it polled of partitions that it still has."""
        offsets = dict(self.next)

        def action():
            try:
                self.client.commit(self.places(offsets))
            except ClientError as e:
                if str(e).split(" ")[0] in REBALANCED:
                    return "fail", offsets, {"error": str(e)}
                raise
            return "ok", offsets, {}
        return self.do("commit", offsets, action, **self.more)

    def ask(self, f, command, **more):
        keys = self.rng.sample(self.load.keys.now(), min(KEYS_ASKED, self.load.keys.partitions))

        def action():
            return "ok", dict(zip(keys, command([self.load.keys.place(key) for key in keys]))), {}
        return self.do(f, keys, action, **more)

    # ---- the thread ----

    def run(self):
        try:
            while not self.load.over.is_set():
                self.live()
            if self.client is not None:
                self.crash()
        except Exception as e:  # noqa: BLE001: the runner reports it
            self.error = e

    def begin_transactions(self):
        id = "worker-%d" % self.number  # its next client ends what this one leaves open

        def action():
            self.client.transactional(id)
            return "ok", id, {}
        return self.do("init", id, action)

    def live(self):
        """One client, until it crashes."""
        load = self.load
        self.open(self.rng.choice(GROUPS) if self.rng.random() < load.profile["members"] else None)
        transactions = "transactions" in load.profile and self.rng.random() >= PLAIN_SHARE
        if transactions and not self.begin_transactions():
            return
        if not (self.subscribe() if self.group else self.assign(self.some_keys())):
            return
        while self.client is not None and not load.over.wait(self.rng.expovariate(load.rate / (load.workers - 2))):
            if time.monotonic() > self.end:
                load.recorder.add(self.process, "invoke", "crash")
                load.recorder.add(self.process, "info", "crash")
                self.crash()
                return
            self.step(transactions)

    def some_keys(self):
        keys = self.load.keys
        if "bulk" in self.load.profile:
            return [self.rng.choice(keys.now())]
        old = [key for key in keys.all() if key not in keys.now()]
        return sorted(self.rng.sample(keys.now(), self.rng.randint(1, keys.partitions)) +
                      self.rng.sample(old, min(len(old), self.rng.randint(0, KEYS_POLLED_OLD))))

    def lag(self, transactions):
        """Only writes for a while, so that the next records to poll are deleted. A new assignment drops the prefetched ones."""
        self.lags_until = self.lags_until or time.monotonic() + self.rng.uniform(0, LAG_S)
        if time.monotonic() > self.lags_until:
            self.lags_until = None
            self.assign(sorted({*self.next, *self.load.keys.now()}))
        elif not transactions:
            self.send()

    def step(self, transactions):
        dice = self.rng.random()
        if self.lags_until or ("cleanup" in self.load.profile and not self.group and self.rng.random() < LAG_SHARE):
            self.lag(transactions)
        elif transactions and dice < 0.54:
            self.transaction()
        elif dice < 0.5 and not self.load.has_written_enough():
            self.send()
        elif dice < 0.54 and (self.kind == "cairn" or "transactions" not in self.load.profile):  # else: the stable offset
            self.ask("end-offsets", self.client.ends)
        elif self.group:
            if self.topics != self.load.keys.topics:
                self.subscribe()
            elif dice < 0.66:
                self.ask("committed", self.client.committed, **self.more)
            elif self.poll() and self.next:
                self.commit()
        elif dice < 0.57:
            self.assign(self.some_keys())
        else:
            self.poll()

    # ---- the end ----

    def read_all(self):
        """Returns the keys that it could not finish."""
        keys = self.load.keys.all()
        return [key for at in range(0, len(keys), FINAL_KEYS) for key in self.read_to_end(keys[at:at + FINAL_KEYS])]

    def read_to_end(self, keys):
        """Sends a last record to each of @keys, and polls all from the first record to this one. The end offset does not
        tell where to stop, because the end of a transaction needs an offset, too. Returns the keys that it could not finish."""
        deadline = Deadline(FINAL_LIMIT_S)
        last, left, furthest = {}, {}, 0
        while not deadline.passed():
            self.open()
            self.more = {"final": True}
            last = last or self.send(keys)
            left = last
            if last and self.assign(keys):
                while self.client is not None and not deadline.passed():
                    left = {key: offset for key, offset in left.items() if self.next.get(key, 0) <= offset}
                    if not left:
                        self.crash()
                        return left
                    self.poll()
                    if sum(self.next.values()) > furthest:
                        furthest, deadline = sum(self.next.values()), Deadline(FINAL_LIMIT_S)
            elif self.client is not None:
                self.crash()
        return left or keys


class Probe(Worker):
    """Writes to every partition all the time, and does nothing else. The other clients write now and then, and may all be
    waiting for something else, so they cannot tell for how long a partition took no writes."""

    def __init__(self, load, number):
        super().__init__(load, number)
        self.has_written = threading.Event()

    def live(self):
        self.open(kind="cairn")
        self.client.be_patient()  # Jepsen's checker would take an unknown outcome of several sends for a torn transaction
        while self.client is not None and not self.load.over.wait(PROBE_S):
            if self.send(self.load.keys.now(), probe=True):
                self.has_written.set()
