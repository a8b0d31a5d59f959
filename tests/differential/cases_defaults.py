"""The table of safer defaults in the manual and the README. The experiment of a row returns what it has seen in the
table's words, and run.py compares them with the cells of both servers."""

from pathlib import Path

from cases_configs import change, describe
from cases_groups import assigned, commit, committed
from cases_records import offsets, produce
from cluster import wait_until
from codec import batch
from session import BROKER, GROUP, TOPIC, WAIT_S, scenario

ROOT = Path(__file__).resolve().parents[2]
PAGES = "deploy/site/start/for-kafka-users.md", "README.md"
HEADER = "| by default | in Kafka | in Cairn |\n|---|---|---|\n"
OBSERVED = "safer_defaults: rows"
EARLIEST = -2
ACCEPT, RELEASE = 1, 2
DAY_MINUTES = 24 * 60


def write(s, topic, records):
    return s.call("Produce", 12, **produce(topic, records))["responses"][0]["partition_responses"][0]


def config(s, kind, name, key):
    return s.must("DescribeConfigs", **describe(kind, name, key))["results"][0]["configs"][0]["value"]


def log_start(s, topic):
    return s.must("ListOffsets", **offsets(topic, EARLIEST))["topics"][0]["partitions"][0]["offset"]


def old_timestamp(s):
    """Retention has examined the record when it has emptied another topic twice."""
    s.must("CreateTopics", topics=[{"name": "loaded", "num_partitions": 1, "replication_factor": 1}])
    s.create_topic("expiring", configs={"retention.ms": "1"})
    write(s, "loaded", batch())  # from 2023
    for end in 1, 2:
        write(s, "expiring", batch())
        wait_until("retention has run", lambda end=end: log_start(s, "expiring") == end, WAIT_S)
    return "is deleted at the next check" if log_start(s, "loaded") > 0 else "ages from its arrival"


def stopped_group(s):
    """No test can wait for a week, so this is what the servers report. The simulator lets weeks pass for Cairn."""
    minutes = int(config(s, BROKER, "1", "offsets.retention.minutes"))
    if 0 < minutes < 100 * 365 * DAY_MINUTES:
        return f"loses its offsets after {minutes // DAY_MINUTES} days"
    return "keeps its offsets"


def empty_partition(s):
    s.create_topic("quiet", 2)
    write(s, "quiet", batch())
    subscription = {"subscribed_topic_names": ["quiet"], "rebalance_timeout_ms": 600000, "topic_partitions": []}
    epoch = assigned(s, "ConsumerGroupHeartbeat", "restarting", **subscription)
    member = {"member_id": "member", "generation_id_or_member_epoch": epoch}
    s.must("OffsetCommit", 9, **commit("restarting", "quiet", part={"committed_offset": 1}, **member))
    partitions = s.must("OffsetFetch", 9, **committed("restarting", "quiet"))["groups"][0]["topics"][0]["partitions"]
    if next(p["committed_offset"] for p in partitions if p["partition_index"] == 1) < 0:
        return "has no offset, so a restart can skip records"
    return "gets an offset"


class ShareConsumer:
    """The only member of the group @name, which reads the topic of that name. That has one record."""

    def __init__(self, s, name):
        self.s, self.name, self.epoch = s, name, 0
        self.topic_id = s.create_topic(name)
        write(s, name, batch())
        self.me = {"group_id": name, "member_id": "member"}
        s.must("ShareGroupHeartbeat", **self.me, subscribed_topic_names=[name])

    def ask(self, api, batches=(), **values):
        topics = [{"topic_id": self.topic_id, "partitions": [{"acknowledgement_batches": list(batches)}]}]
        answer = self.s.send(api, **self.me, share_session_epoch=self.epoch, topics=topics, **values)
        self.epoch += 1
        return [partition for topic in answer["responses"] for partition in topic["partitions"]]

    def fetch(self):
        """A list with the first offset that it has acquired, if any."""
        self.s.must("ShareGroupHeartbeat", **self.me, subscribed_topic_names=[self.name])
        partitions = self.ask("ShareFetch", max_wait_ms=500, min_bytes=1, max_records=1, batch_size=1)
        return [acquired["first_offset"] for p in partitions for acquired in p["acquired_records"]][:1]

    def process(self, outcome):
        [offset] = wait_until("a record is delivered", self.fetch, WAIT_S)
        self.ask("ShareAcknowledge", [{"first_offset": offset, "last_offset": offset, "acknowledge_types": [outcome]}])


def new_share_group(s):
    consumer = ShareConsumer(s, "waiting")

    def write_and_fetch():
        write(s, "waiting", batch())
        return consumer.fetch()

    [offset] = wait_until("a record is delivered", write_and_fetch, WAIT_S)
    return "skips the waiting records" if offset > 0 else "gets them"


def five_failures(s):
    """A second record follows, because Kafka stores its start offset only with the next acknowledgement."""
    s.must("IncrementalAlterConfigs", **change(GROUP, "failing", ("share.auto.offset.reset", "earliest")))
    consumer = ShareConsumer(s, "failing")
    for _ in range(5):
        consumer.process(RELEASE)
    write(s, "failing", batch())
    consumer.process(ACCEPT)
    groups = [{"group_id": "failing", "topics": [{"topic_name": "failing", "partitions": [0]}]}]
    [partition] = s.must("DescribeShareGroupOffsets", groups=groups)["groups"][0]["topics"][0]["partitions"]
    return "is dropped" if partition["start_offset"] > 0 else "stays in the queue"


def older_alter_configs(s):
    s.create_topic("prices", configs={"cleanup.policy": "compact"})
    write(s, "prices", batch())
    s.must("AlterConfigs", **change(TOPIC, "prices", ("max.message.bytes", "2000000")))
    policy = config(s, TOPIC, "prices", "cleanup.policy")
    return "stays compacted" if policy == "compact" else f"falls back to `{policy}`"


def reused_sequence(s):
    s.create_topic("sequenced")
    producer = s.must("InitProducerId", transactional_id=None)["producer_id"], 0, 0
    first, second = (write(s, "sequenced", batch(value, producer=producer)) for value in (b"a", b"b"))
    if second["error_code"]:
        return "is refused"
    return "is acknowledged, but not stored" if second["base_offset"] == first["base_offset"] else "is stored"


EXPERIMENTS = {
    "A record with an old timestamp": old_timestamp,
    "A new record with a producer's last sequence number": reused_sequence,
    "A compacted topic, if AlterConfigs omits `cleanup.policy`": older_alter_configs,
    "A stopped consumer group": stopped_group,
    "A partition that is empty at a group's first commit": empty_partition,
    "A new share group": new_share_group,
    "A record that a share group fails five times": five_failures,
}


@scenario
def safer_defaults(s):
    s.note("rows", {subject: experiment(s) for subject, experiment in EXPERIMENTS.items()})


def table_faults(kafka, cairn):
    """Takes the observations out of both servers' answers. Each page must have exactly the rows that they make."""
    in_kafka, in_cairn = kafka.pop(OBSERVED, {}), cairn.pop(OBSERVED, {})
    observed = {f"| {subject} | {in_kafka.get(subject)} | {in_cairn.get(subject)} |" for subject in EXPERIMENTS}
    for page in PAGES:
        table = (ROOT / page).read_text().partition(HEADER)[2].partition("\n\n")[0]
        rows = set(table.splitlines())
        yield from (f"{page} has a row that no experiment shows: {row}" for row in sorted(rows - observed))
        yield from (f"{page} lacks the row: {row}" for row in sorted(observed - rows))
