"""What a node does while its writes are recorded, and what each crash image must show. See README.md."""

import collections
import struct

from cairntest import check, wait_until
from cairntest.cluster import newest_version
from confluent_kafka import AcknowledgeType, Consumer, Producer, ShareConsumer, TopicPartition
from crash_node import DIRS, HOST, KAFKA, LIMIT_S, Image, Step

BOTH_DISKS = f"--log.dirs={','.join(DIRS)}"
QUEUE = {**KAFKA, "group.id": "workers", "max.poll.records": 10, "fetch.wait.max.ms": 10}


def delete_records(node, topic):
    """All but the last one. Their files are then free, once the cleaner has moved the records of other topics."""
    *old, last = [record for record in node.history.records if record.topic == topic and record.removed == Step()]
    with node.step(f"delete {last.offset}") as step:
        for record in old:
            record.removed = step
        node.cairn.run(f"topic delete-records {topic} --before-offset {last.offset}")


def recover(node, topic):
    """After SIGKILL under load, a start may find writes that are only in the page cache (I7)."""
    with node.operation("recovery"):
        for i in range(20):
            node.send(topic, i % node.topics[topic], 50000)
        node.stop("KILL")
        node.start(node.flags)
        node.load(topic, 3)


def create_on_both_disks(node, topic, partitions):
    node.create(topic, partitions)
    for partition in range(partitions):
        node.send(topic, partition, key=f"key-of-{topic}")
    node.flush()
    for folder in DIRS:
        node.guest.sh(f"head -qc 1000000 {folder}/shard-*/wal-* | strings | grep -q key-of-{topic}")


def metric(node, name):
    return int(node.guest.sh(f"wget -qO- {HOST}:7402/metrics | grep ^{name}").split()[1])


def produce(node):
    with node.operation("first start"):
        node.start()
        node.create("kept", 2)
        node.create("bulk")
        node.load("kept", 20)
    recover(node, "kept")

    def has_recycled():
        for _ in range(5):
            node.load("bulk", 1, 500000)
            node.load("kept", 1, 500)
        delete_records(node, "bulk")
        # One may have been a spare file, and the last one is not in use yet.
        return metric(node, "cairn_log_files_recycled_total") >= 3

    with node.operation("recycling"):
        check(any(has_recycled() for _ in range(50)), "no files are recycled")


def packing(node):
    """The values are hexadecimal, so they shrink to half. The cuts come while little but packs is written."""
    node.start(["--log.sort.after.ms=1000"])
    node.create("kept", 3)
    node.create("bulk", 1, "-c retention.ms=600000")
    for turn in range(3):
        packed = metric(node, "cairn_log_saved_bytes_total")
        node.load("bulk", 4, 200000)
        with node.operation(f"packing {turn}"):
            node.load("kept", 15)
            wait_until("a pack", lambda n=packed: metric(node, "cairn_log_saved_bytes_total") > n, LIMIT_S, 0.2)
            delete_records(node, "bulk")
    recover(node, "kept")


def transactional(name):
    producer = Producer({**KAFKA, "transactional.id": name, "transaction.timeout.ms": 900000, "linger.ms": 1})
    producer.init_transactions(LIMIT_S)  # This also ends the transaction of an earlier producer.
    return producer


def transactions(node):
    """Transaction N commits the offset N. Each third one is aborted, and that of a second producer stays open."""
    node.start([BOTH_DISKS, "--shards=4"])
    node.create("input")
    create_on_both_disks(node, "output", 4)
    group = Consumer({**KAFKA, "group.id": "copier"}).consumer_group_metadata()
    producer, other = transactional("copier"), transactional("other")
    other.begin_transaction()
    with node.operation("transactions"):
        for number in range(1, 41):
            producer.begin_transaction()
            records = [node.send("output", i, 2000, producer=producer) for i in node.rng.sample(range(4), 3)]
            uncommitted = [node.send("output", number % 4, producer=other)] if number > 20 else []
            producer.send_offsets_to_transaction([TopicPartition("input", 0, number)], group, LIMIT_S)
            check(producer.flush(LIMIT_S) + other.flush(LIMIT_S) == 0, "records were not acknowledged")
            for record in records + uncommitted:
                record.written = node.history.steps[number] if record in records else Step()
            if number % 3 == 0:
                producer.abort_transaction(LIMIT_S)
                continue
            with node.step(number):
                producer.commit_transaction(LIMIT_S)


def check_transactions(image):
    transactional("copier"), transactional("other")
    found, consumer = set(image.check_records()), Consumer({**KAFKA, "group.id": "copier"})
    offset = consumer.committed([TopicPartition("input", 0)], LIMIT_S)[0].offset
    consumer.close()
    check(offset < 0 or image.began(offset), f"the offset {offset} was never committed")
    for number in filter(image.began, range(1, 41)):
        visible = {r in found for r in image.history.records if r.written is image.history.steps[number]}
        check(visible == {number <= offset}, f"transaction {number} is visible: {visible}; the offset is {offset}")


def compaction(node, flags=(), keys=60, value_bytes=40000):
    node.start(flags)
    configs = ("cleanup.policy=compact", "segment.ms=100", "min.cleanable.dirty.ratio=0", "delete.retention.ms=100")
    node.create("table", 1, " ".join(f"-c {config}" for config in configs))
    newest = {}
    with node.operation("compaction"):
        for i in range(1, 601):
            key, size = str(node.rng.randrange(keys)), node.rng.randrange(value_bytes) if i % 5 else None
            older, newest[key] = newest.get(key), node.send("table", 0, size, key)
            for obsolete in filter(None, (older, size is None and newest[key])):
                obsolete.removed.begin = min(obsolete.removed.begin, newest[key].written.begin)
            if i % 10 == 0:
                node.flush()
            if i % 150 == 0:
                live = sum(bool(record.value) for record in newest.values())
                wait_until("only live values are left", lambda n=live: len(node.read("table")) == n, LIMIT_S, 0.3)


def segments(node):
    """In so small a log a segment has 4 MiB, so the later passes write several heads."""
    compaction(node, ["--log.max.bytes=128M"], 1000, 80000)


def check_compaction(image):
    """Each key has its acknowledged value or a later one. So a deleted key does not come back."""
    while (found := image.check_records()) != image.check_records():
        pass  # A tombstone may expire while the older value is being read.
    sent = [record for record in image.history.records if image.began(record.written)]
    newest = {r.key: r.offset for r in sent if not r.value} | {r.key: r.offset for r in found}
    for r in sent:
        check(not image.ended(r.written) or newest.get(r.key, -1) >= r.offset, f"neither this nor a later one: {r}")


def queue(node):
    """A member accepts, releases and rejects records at random, until all are finished."""
    node.start([BOTH_DISKS])
    node.create("jobs")
    node.cairn.run("group retries workers on --from earliest --attempts 100 --first-delay 10ms --longest-delay 10ms")
    node.load("jobs", 50, 500)
    consumer, outcomes = ShareConsumer({**QUEUE, "share.acknowledgement.mode": "explicit"}), collections.Counter()
    consumer.subscribe(["jobs"])

    def is_finished():
        messages = consumer.poll(0.1)
        with node.step(f"poll {len(node.history.steps)}") as step:
            for message in messages:
                outcome = node.rng.choice(("ACCEPT", "ACCEPT", "RELEASE", "REJECT"))
                consumer.acknowledge(message, getattr(AcknowledgeType, outcome))
                node.history.steps[outcome, message.offset()] = step
                outcomes[outcome] += 1
            check(not any(consumer.commit_sync(LIMIT_S).values()), "an acknowledgement has failed")
        return outcomes["ACCEPT"] + outcomes["REJECT"] == len(node.history.records)

    with node.operation("acknowledgements"):
        wait_until("all records are finished", is_finished, LIMIT_S, 0)
        wait_until("all dead letters", lambda: len(node.read("dlq.workers")) == outcomes["REJECT"] > 0, LIMIT_S, 0.2)
    consumer.close()


def check_queue(image):
    """A record was accepted, or is delivered again, or is a dead letter once."""
    records, delivered, dead = [*image.check_records(), image.send("jobs", 0)], set(), []
    image.flush()
    consumer = ShareConsumer(QUEUE)
    consumer.subscribe(["jobs"])

    def is_complete():
        while messages := consumer.poll(0.1):
            delivered.update(message.offset() for message in messages)
        dead[:] = [value for _, value in image.read("dlq.workers").values()]
        return all(r.offset in delivered or r.value in dead or image.began(("ACCEPT", r.offset)) for r in records)

    wait_until("no unfinished record is lost", is_complete, LIMIT_S, 0)
    consumer.close()
    for r in records:
        is_finished = image.ended(("ACCEPT", r.offset)) or image.ended(("REJECT", r.offset)) or r.value in dead
        check(not (is_finished and r.offset in delivered), f"finished, but delivered again: {r}")
        check(dead.count(r.value) <= image.began(("REJECT", r.offset)), f"{dead.count(r.value)} dead letters of {r}")


def disks(node):
    with node.operation("first start"):
        node.start([BOTH_DISKS, "--shards=4"])
    with node.operation("writes"):
        for topic in ("first", "second"):
            create_on_both_disks(node, topic, 8)
            node.load(topic, 20)
    recover(node, "first")


def add_disk(node):
    node.start()
    node.create("old", 2)
    node.load("old", 10)
    node.stop()
    with node.operation("add"):
        node.start([BOTH_DISKS])
    with node.operation("use"):
        create_on_both_disks(node, "added", 8)


def check_add_disk(image):
    image.check_records()
    check(len(image.status["shards"]) == 2, f"the shards are {image.status['shards']}")


def erasure(node):
    """The markers are keys, and also begin the values. The first two are erased, and the third must stay."""
    node.start()
    for topic, configs in {"orders": "", "profiles": "-c cleanup.policy=compact", "bulk": ""}.items():
        node.create(topic, 1, configs)
    node.history.markers = [f"customer-{node.rng.getrandbits(64)}" for _ in range(3)]
    for turn in range(20):
        for key in node.history.markers:
            node.send("orders" if turn else "profiles", 0, 5000, key)
        node.load("bulk", 1, 500000)
    delete_records(node, "bulk")  # Now files that wait to be recycled have markers too.
    for key in node.history.markers[:2]:
        with node.operation(key) as step:
            for record in node.history.records:
                record.removed = step if record.key == key else record.removed
            with node.step(("request", key)):
                node.cairn.run(f"erase key orders,profiles {key} --yes --skip-scan")
            node.cairn.run("erase now")
            node.load("orders", 10)
            node.cairn.run("erase now --wait")


def check_erasure(image):
    """A completed erasure has left nothing, and an acknowledged request is carried out after the cut."""
    for key in image.history.markers:
        check(not image.ended(key) or key not in image.markers_at_cut, f"{key} was erased, but is in a file")
        check(image.began(key) or key in image.markers_at_cut, f"the search does not find {key}")
    image.check_records()
    requested = {key for key in image.history.markers if image.ended(("request", key))}
    if not all(map(image.ended, requested)):
        image.cairn.run("erase now --wait")
    left = requested & (image.markers() | {record.key for record in image.check_records()})
    check(not left, f"not erased after the restart: {left}")


def is_finalized(node):
    return node.cairn.json("cluster upgrade")["cluster_version"] == newest_version()


def upgrade(node):
    node.start(program="previous")
    node.create("old", 2)
    node.load("old", 20)
    node.stop()
    with node.operation("new program"):
        node.start()
        node.load("old", 3)
    check(not is_finalized(node), "there is nothing to finalize")
    with node.operation("finalize"):
        node.cairn.run("cluster upgrade --finalize")
    check(is_finalized(node), "the upgrade is not finalized")
    recover(node, "old")


def check_upgrade(image):
    """Until the image says that the upgrade is finalized, the previous release must still open it."""
    image.check_records()
    if is_finalized(image):
        check(image.began("finalize"), "the upgrade was finalized unasked")
        return
    check(not image.ended("finalize"), "the finalization is lost")
    for program in ("previous", "cairnd"):
        image.stop()
        image.start(image.flags, program)
        image.check_records()
    image.cairn.run("cluster upgrade --finalize")
    check(is_finalized(image), "the upgrade cannot be finalized")


def control(node):
    """The node's syncs do nothing (see jepsen/native/preload.c), so its images must lack records."""
    faults = "".join(f"\\{byte:o}" for byte in struct.pack("6q", 0, 0, 0, 0, 1, 0))
    node.guest.sh(f"printf '{faults}' >/faults; export CAIRN_JEPSEN_FAULTS=/faults LD_PRELOAD=/bin/jepsen_preload.so")
    node.start()
    node.create("kept")
    node.guest.sh("sysctl vm.dirty_writeback_centisecs=0 && sync")
    with node.operation("writes"):
        node.load("kept", 20)
        node.guest.sh(f"dd if=/faults of={DIRS[0]}.other conv=fsync")


SCENARIOS = {  # name: (disks, workload, checker)
    "produce": (1, produce, Image.check_records),
    "packing": (1, packing, Image.check_records),
    "transactions": (2, transactions, check_transactions),
    "compaction": (1, compaction, check_compaction),
    "segments": (1, segments, check_compaction),
    "queue": (2, queue, check_queue),
    "disks": (2, disks, Image.check_records),
    "add_disk": (2, add_disk, check_add_disk),
    "erasure": (1, erasure, check_erasure),
    "upgrade": (1, upgrade, check_upgrade),
    "control": (1, control, Image.check_records),
}
