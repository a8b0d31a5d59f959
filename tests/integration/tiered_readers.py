"""Each kind of reader gets the same records from a directory bucket as it got from the disk."""

import json
import pathlib

from cluster import check, say, wait_until
from locked import Locked
from queues import ACCEPT, LIMIT_S, REJECT, Member, Scene, equal

RECORDS = 120
FIRST_MS = 1767225600000  # 2026-01-01T00:00:00Z; each record is a second newer than the one before
EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING_UPLOAD = -4, -5, -6
READS = [
    "consume @ --json",
    "consume @ --json --uncommitted",
    "consume @ --json --partition 0 --from 77 --count 3",
    "consume @ --json --key k17 --key k101",
    "consume @ --json --newest-first --count 70",
    "consume @ --json --time 2026-01-01T00:00:50Z --until 2026-01-01T00:01:10Z",
    "group reset-offsets other --topic @ --to-datetime 2026-01-01T00:01:00Z --json",
]


def fill(s):
    """The records 0 to 59, an aborted transaction with its marker, and the records 60 to 119."""

    def write(numbers):
        records = ({"key": f"k{i}", "value": "v" * 1000, "timestamp_ms": FIRST_MS + 1000 * i} for i in numbers)
        s.cairn("produce --json --topic @ -X batch_size_bytes=4096", stdin="\n".join(map(json.dumps, records)))

    write(range(RECORDS // 2))
    s.begin(s.name)
    again = {"transactional_id": s.name, "timeout_ms": 600000, "producer_id": -1, "producer_epoch": -1}
    wait_until("its producer is fenced", lambda: not s.native.ask("init_transactions", **again).errors(), LIMIT_S)
    wait_until("the transaction is aborted", lambda: offset(s, -1) == RECORDS // 2 + 2, LIMIT_S)
    write(range(RECORDS // 2, RECORDS))


def offset(s, timestamp):
    answer = s.kafka.ask("list_offsets", name=s.name, timestamp=timestamp, current_leader_epoch=-1, replica_id=-1)
    return None if answer.errors() else answer.all("offset")[0]


def move_to_bucket(s):
    s.cairn("topic alter @ -c remote.storage.enable=true -c segment.bytes=16384 -c segment.ms=1")
    s.cairn("topic alter @ -c local.retention.bytes=1 -c local.retention.ms=1")
    wait_until("the records have left the disk", lambda: offset(s, EARLIEST_LOCAL) == RECORDS + 2, 3 * LIMIT_S, 0.1)
    equal([offset(s, t) for t in (-2, LATEST_TIERED, EARLIEST_PENDING_UPLOAD)], [0, RECORDS + 1, RECORDS + 2])


def share_group(s):
    s.cairn("group retries @ on")
    member = Member(s)
    got = []
    while len(got) < RECORDS:
        a = member.send("share_fetch", max_records=100, max_wait_ms=50000)
        equal(a.errors(), [])
        for first, last in zip(a.all("first_offset"), a.all("last_offset"), strict=True):
            got += range(first, last + 1)
            member.says(first, *(REJECT if o == 7 else ACCEPT for o in range(first, last + 1)))
    equal(got, [*range(RECORDS // 2), *range(RECORDS // 2 + 2, RECORDS + 2)])
    equal(s.read("dlq.@", 1)[0]["key"], "k7")


def mirror(env, s, wanted):
    with Locked(env.build_dir) as target:
        target.begin()
        target.cairn(f"mirror create m --from {s.cluster.kafka_bootstrap()} --topics {s.name}")
        line = f"consume {s.name} --json"
        wait_until("the mirror has all records", lambda: target.cairn(line, None) == wanted, LIMIT_S, 0.2)


def lost_segment(s, bucket, wanted):
    """The reader waits, the node names the object, and the reader goes on when it is back."""
    first = list(bucket.rglob(f"seg-{0:019}-*"))  # more than one if an upload was repeated
    for segment in first:
        segment.rename(bucket / segment.name)
    equal(s.node.term(), 0)
    s.node.start()

    def is_named():
        s.kafka = type(s.kafka)(s.node)
        check(offset(s, FIRST_MS) is None, "an offset was found without its segment")
        lines = [line for line in s.node.log().splitlines() if "tier_segment_damaged" in line]
        return any(segment.name in line for segment in first for line in lines)

    s.cluster.wait_formed()
    wait_until("the node names the lost segment", is_named, LIMIT_S, 0.1)
    for segment in first:
        (bucket / segment.name).rename(segment)
    equal(s.cairn(READS[0]), wanted)


def tiered_readers(env):
    with Locked(env.build_dir) as cluster:
        cluster.shards, cluster.config["bucket.cache.bytes"] = 2, "1M"
        cluster.begin()
        bucket = pathlib.Path(cluster.dir, "bucket")
        cluster.cairn(f"config set bucket.url=file://{bucket}")
        s = Scene(env, cluster, "history")
        s.cairn("topic alter @ -c retention.ms=-1")
        fill(s)
        local = [s.cairn(line) for line in READS]
        equal([len(out.splitlines()) for out in local[:-1]], [RECORDS, RECORDS + 1, 3, 2, 70, 21])
        move_to_bucket(s)
        for line, wanted in zip(READS, local, strict=True):
            equal(s.cairn(line), wanted)
        say("ok commands")
        share_group(s)
        mirror(env, s, local[0])
        lost_segment(s, bucket, local[0])
        equal(s.node.term(), 0)


TESTS = {"tiered_readers": tiered_readers}
