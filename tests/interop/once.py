#!/usr/bin/python3
"""Topics with once.by on real nodes, with plain Kafka clients.

  rules     what is dropped, refused and answered; transactions; changes of the configs
  files     the index outlives its records, rot on all replicas, a move and a restart
  full      a full log loses no value
  charges   Java and Python each send the same 100,000 charges while leaders are killed (needs Maven and a JDK)"""
import argparse
import collections
import logging
import os
import re
import struct
import subprocess
import sys
import zlib

import confluent_kafka as kafka
from kafka import KafkaConsumer, TopicPartition
from kafka.record.default_records import DefaultRecordBatchBuilder

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, os.path.join(HERE, "../integration")]

import wire  # noqa: E402
from cluster import check, say, wait_until  # noqa: E402
from cairntest import stored  # noqa: E402
from disks import RottingCluster, flip  # noqa: E402
from exactly_once import PROGRAMS, Java  # noqa: E402
from monitoring import scrape  # noqa: E402
from operating import Operator  # noqa: E402

LIMIT_S = 120
ONCE = " --once-by header:payment-id"
CONTROL = 0x20
INVALID = kafka.KafkaError.INVALID_RECORD


class Payer(kafka.Producer):
    def __init__(self, cluster, **config):
        super().__init__({"bootstrap.servers": cluster.kafka_bootstrap(), "partitioner": "murmur2",
                          "enable.idempotence": True, "compression.type": "zstd", "reconnect.backoff.max.ms": 200,
                          "logger": logging.Logger("quiet", logging.CRITICAL),
                          **{key.replace("_", "."): value for key, value in config.items()}})
        self.answers = []

    def send(self, topic, numbers, **fields):
        for i in numbers:
            record = {"key": "customer-%d" % (i % 997), "value": "%d python" % i, "headers": [("payment-id", "pay-%d" % i)]}
            self.produce(topic, on_delivery=lambda error, m: self.answers.append(error or m.offset()), **{**record, **fields})

    def pay(self, topic, numbers, error=None, **fields):
        """Returns the offsets, also of what was sent before."""
        self.send(topic, numbers, **fields)
        check(self.flush(LIMIT_S) == 0, "charges get no answer")
        answers, self.answers = self.answers, []
        errors = {None if isinstance(a, int) else a.code() for a in answers}
        check(errors == {error}, "charges end with %s, not with %s" % (errors, error))
        return answers


class Shop(Operator):
    def __init__(self, args, cluster):
        super().__init__(args, cluster)
        cluster.start()
        cluster.wait_formed()

    def window(self, topic):
        def whole():
            found = self.json("topic describe " + topic)["partitions"]
            return all(p.get("once_values") is not None for p in found) and {
                name: sum(p["once_" + name] for p in found) for name in ("values", "dropped", "disk_bytes", "memory_bytes")}
        return wait_until("all leaders answer", whole, LIMIT_S, 0.1)

    def expect(self, topic, numbers):
        """librdkafka reads just these charges."""
        lines = subprocess.check_output(["kcat", "-C", "-b", self.cluster.kafka_bootstrap(), "-t", topic, "-e", "-q", "-X",
                                         "check.crcs=true", "-X", "fetch.wait.max.ms=10"], text=True, timeout=LIMIT_S).splitlines()
        found = sorted(int(line.split()[0]) for line in lines)
        check(found == list(numbers), "%s has %d records: %s" % (topic, len(found), found[:20]))
        return lines

    def expect_window(self, topic, values, dropped):
        found = self.window(topic)
        check((found["values"], found["dropped"]) == (values, dropped), "not %d and %d: %s" % (values, dropped, found))


def drops(shop, payer):
    shop.run("topic create pay -p 1 --window 7d" + ONCE)
    check(payer.pay("pay", [1, 2, 3]) == [0, 1, 2], "new charges have other offsets")
    check(Payer(shop.cluster, enable_idempotence=False).pay("pay", [2]) == [1], "a repeat lacks the first one's offset")
    check(payer.pay("pay", [3, 4, 4, 1, 5])[1::3] == [5, 8], "records do not keep their places")
    payer.pay("pay", [1, 2])
    shop.expect("pay", range(1, 6))
    check(len(shop.run("consume -t pay").splitlines()) == 5, "our own client reads other records")
    shop.run("topic describe pay", says="6 duplicates dropped")
    check('cairn_topic_once_values{topic="pay"} 5' in scrape(shop.cluster.nodes[1]), "the metric is missing")
    for change, values, dropped in (("once.window.ms=99999999", 5, 7), ("once.by=key", 1, 7)):
        shop.run("topic alter pay --yes -c " + change)
        payer.pay("pay", [1])
        shop.expect_window("pay", values, dropped)
    shop.run("topic alter pay -c once.by=none --yes")
    payer.pay("pay", [1], key=None)
    shop.expect("pay", [1, 1, 1, 2, 3, 4, 5])


def blamed(shop, topic, ids):
    """Sends one batch with these payment ids (None: a record without one). Returns the records that the answer names."""
    batch = DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 1 << 20)
    for i, payment in enumerate(ids):
        batch.append(i, None, b"customer-6", b"", [("payment-id", b"pay-%d" % payment)] if payment else [])
    door = wire.Kafka(shop.cluster.nodes[1])
    answer = door.ask("produce", 9, transactional_id=None, acks=-1, timeout_ms=LIMIT_S * 1000, name=topic, records=bytes(batch.build()))
    door.close()
    return answer.all("batch_index")


def refusals(shop, payer):
    shop.run("topic create bad --once-by header:", 1, "header:NAME")
    shop.run("topic create versions -p 1 --refuse" + ONCE)
    payer.pay("versions", [6])
    payer.pay("versions", [6], INVALID)
    check(blamed(shop, "versions", [8, 6, 9, 8, 9]) == [1, 3, 4], "not all repeats are named")
    check(blamed(shop, "versions", [None, 8, None]) == [0, 2], "not all records without the header are named")
    for fields in ({"key": None}, {"headers": []}, {"headers": [("payment-id", "")]}, {"headers": [("payment-id", "a")] * 2}):
        payer.pay("versions", [7], INVALID, **fields)
    Payer(shop.cluster, message_max_bytes=20 << 20).pay("versions", [7], kafka.KafkaError.MSG_SIZE_TOO_LARGE, value=bytes(9 << 20))
    check(payer.pay("versions", [7]) == [1], "a refusal has used an offset")
    shop.run("topic alter versions -p 2", 1, "keys would move")
    for ours, theirs in (("murmur2", "murmur2"), ("crc32", "consistent_random"), ("fnv1a", "fnv1a")):
        shop.run("topic create %s -p 7 --once-by key --partitioner %s" % (ours, ours))
        Payer(shop.cluster, partitioner=theirs).pay(ours, range(1200))
        shop.expect_window(ours, 997, 203)
    wrong = (zlib.crc32(b"customer-1") + 1) % 7
    stray = Payer(shop.cluster, client_id="stray")
    wait_until("the log names the client", lambda: stray.pay("crc32", [1], INVALID, partition=wrong) and re.search(
        'once_record_refused topic=crc32 .* client=".*stray" .*belongs to partition', shop.cluster.nodes[1].log()), LIMIT_S)


def transactions(shop, payer):
    shop.run("topic create held -p 1" + ONCE)
    holder = Payer(shop.cluster, transactional_id="holder")
    holder.init_transactions(LIMIT_S)
    for number, end in ((1, holder.commit_transaction), (2, holder.abort_transaction)):
        holder.begin_transaction()
        holder.pay("held", [number, number], value="%d holder" % number)
        Payer(shop.cluster, enable_idempotence=False, retries=0).pay("held", [number], kafka.KafkaError.NOT_ENOUGH_REPLICAS)
        payer.send("held", [number])
        end(LIMIT_S)
        payer.pay("held", [])
    check(shop.expect("held", [1, 2]) == ["1 holder", "2 python"], "the wrong producer has won")


def optimistic_concurrency(shop, payer):
    """The recipe of deploy/site/build/once.md. A number stands for a version of one order."""
    shop.run("topic create events -p 1 --refuse --window 3650d" + ONCE)
    rivals = [Payer(shop.cluster) for _ in range(3)]
    for version in 1, 2, 3:
        for rival in rivals:
            rival.send("events", [version])
        check(not any([rival.flush(LIMIT_S) for rival in rivals]), "a writer gets no answer")
        errors = [a.code() for a in (rival.answers.pop() for rival in rivals) if not isinstance(a, int)]
        check(errors == [INVALID] * 2, "version %d has not exactly one winner: %s" % (version, errors))
    check(blamed(shop, "events", [3, 4]) == [0], "a batch with a stale version is accepted")
    shop.expect("events", [1, 2, 3])  # all of that batch has failed
    payer.pay("events", [3], INVALID)
    payer.pay("events", [4])  # in a batch of its own, it is stored although version 3 has lost
    payer.pay("events", [9])  # so is a version after a gap
    writer = Payer(shop.cluster, transactional_id="writer")
    writer.init_transactions(LIMIT_S)
    writer.begin_transaction()
    writer.pay("events", [5])
    writer.pay("events", [4], INVALID)
    try:
        writer.commit_transaction(LIMIT_S)
        check(False, "a transaction with a stale version has committed")
    except kafka.KafkaException as error:
        check(error.args[0].txn_requires_abort(), error)
    writer.abort_transaction(LIMIT_S)
    payer.pay("events", [5], value="5 next")
    check("5 next" in shop.expect("events", [1, 2, 3, 4, 5, 9]), "the aborted version is stored")


def old_consumer(shop, payer):
    """kafka-python 2.0 gets past empty batches: a single one, and more than a fetch holds."""
    def read(begin, end):
        place, found = TopicPartition("old", 0), []
        reader.assign([place])
        reader.seek(place, begin)
        wait_until("kafka-python is at offset %d" % end,
                   lambda: found.extend(reader.poll(50).get(place, [])) or reader.position(place) == end, LIMIT_S)
        return [record.offset for record in found]

    reader = KafkaConsumer(bootstrap_servers=shop.cluster.kafka_bootstrap(), max_partition_fetch_bytes=4096, fetch_max_wait_ms=10)
    shop.run("topic create old -p 1" + ONCE)
    payer.pay("old", [1])
    payer.pay("old", [1])
    check(read(1, 2) == [], "kafka-python shows a record for a repeat")
    Payer(shop.cluster, enable_idempotence=False, batch_num_messages=1).pay("old", [1] * 300 + [2, 2])
    check(read(0, 304) == [0, 302], "kafka-python reads other records")
    reader.close()


def no_empty_batches(shop, payer):
    """kafka-go (Fetch 10) crashes on two empty batches in a row, and kafkajs (Fetch 11) stalls if it gets no record."""
    def fetch(version, offset):
        """The first and last offset, the attributes and the number of records of each batch."""
        data, found = door.ask("fetch", version, topic="old", fetch_offset=offset, partition_max_bytes=1 << 20).all("records")[0], []
        while data:
            first, size, attributes, delta, count = struct.unpack(">qi9xhi30xi", data[:61])
            found.append((first, first + delta, attributes & CONTROL, count))
            data = data[12 + size:]
        return found

    with wire.Kafka(shop.cluster.nodes[1]) as door:
        for version in 10, 11:
            check(fetch(version, 298) == [(302, 302, 0, 1)], "Fetch %d has %s" % (version, fetch(version, 298)))
        check(fetch(10, 303) == [(302, 303, CONTROL, 1)], "kafka-go would show a control record")
        check(fetch(11, 303) == [(303, 303, CONTROL, 1)], "kafkajs would not go on")
        check(fetch(12, 303) == [(303, 303, 0, 0)], "Fetch 12 has %s" % fetch(12, 303))
        door.ask("api_versions", 3, client_software_name="librdkafka", client_software_version="2.16.0")
        check(fetch(12, 303) == [(303, 303, CONTROL, 1)], "librdkafka would report MSG_SIZE_TOO_LARGE")


def rules(args):
    with RottingCluster(args.cairnd, nodes=1, shards=2, config={"http.listen": "127.0.0.1:0"}) as cluster:
        shop = Shop(args, cluster)
        for part in (drops, refusals, transactions, optimistic_concurrency, old_consumer, no_empty_batches):
            part(shop, Payer(cluster))


def rot_block(node, number):
    """Flips a bit in this part of each sealed file. The header of such an entry has the highest bit in its group."""
    header = re.compile(rb"\x01\x03\0\0.{10}[^\0]\x80" + re.escape(struct.pack("<QQ", number, 1)), re.S)
    run = re.compile(rb"\x0d\0\0\0(.{4})\0{4}.{6}[^\0]\x80.{16}(.{16})", re.S)  # the same, in a pack
    for path in stored.log_files(node.data_dir):
        data = path.read_bytes()
        for found in header.finditer(data):
            flip(path, found.start() + 100)
        for found in run.finditer(data):
            length, first, position, n = struct.unpack("<IQII", found[1] + found[2])
            if position == found.start() - 4 and first <= number < first + n:
                flip(path, position + length)


def files(args):
    numbers = range(80000)
    config = {"http.listen": "127.0.0.1:0", "retention.check.interval.ms": "500", "log.max.bytes": "4G"}  # files of full size
    with RottingCluster(args.cairnd, config=config) as cluster:
        shop = Shop(args, cluster)
        shop.run("topic create pay -p 1 -r 1 -c retention.ms=1" + ONCE)
        shop.run("partition move pay/0 --to 1 --wait")
        Payer(cluster).pay("pay", numbers)
        wait_until("files are merged", lambda: re.search(r"^cairn_once_merges_total\S* 1", scrape(cluster.nodes[1]), re.M), LIMIT_S, 0.2)
        wait_until("the records are gone", lambda: shop.json("topic describe pay")["partitions"][0]["log_start"] == len(numbers), LIMIT_S, 0.2)
        shop.run("partition move pay/0 --to 2,3 --wait")
        for node in (cluster.nodes[2], cluster.nodes[3]):
            check("sealed_file_copied" in node.log(), "node %d has not copied the files" % node.id)
        cluster.power_cut()
        rot_block(cluster.nodes[2], 100)
        rot_block(cluster.nodes[3], 200)
        found = subprocess.run([args.cairnd, "fsck", cluster.nodes[2].data_dir], capture_output=True, text=True)
        check("is damaged" in found.stdout, "fsck says: " + found.stdout + found.stderr)
        cluster.restart_all()
        Payer(cluster).pay("pay", numbers[::7])
        shop.expect_window("pay", len(numbers), len(numbers[::7]))
        check(any("sealed_file_rotten" in n.log() for n in cluster.nodes.values()), "nobody has met the rot")
        shop.run("topic alter pay -c once.window.ms=1000 --yes")
        wait_until("the files are gone", lambda: shop.window("pay")["disk_bytes"] == 0, LIMIT_S, 0.2)


def full(args):
    with RottingCluster(args.cairnd, nodes=1, config={"log.max.bytes": "160M", "retention.check.interval.ms": "500"}) as cluster:
        shop = Shop(args, cluster)
        shop.run("topic create pay -p 1" + ONCE)
        payer, n = Payer(cluster, compression_type="none"), 0
        while "log_full" not in cluster.nodes[1].log():
            payer.send("pay", range(n, n + 1000), value=bytes(10000))
            wait_until("an answer, or a full log", lambda: payer.flush(0.1) == 0 or "log_full" in cluster.nodes[1].log(), LIMIT_S)
            n += 1000
        cluster.power_cut()
        cluster.restart_all()
        cluster.wait_formed()
        shop.run("topic alter pay -c retention.bytes=1000 --yes")
        payer.pay("pay", range(n))
        shop.expect_window("pay", n, n)


def charges(args):
    total, step = 100000, 10000
    with RottingCluster(args.cairnd) as cluster, subprocess.Popen(
            Java(os.path.join(PROGRAMS, "Charges.java"), cluster.kafka_bootstrap()).command,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1) as java:
        shop, payer = Shop(args, cluster), Payer(cluster)
        shop.run("topic create pay -p 3 --window 7d" + ONCE)
        shop.run("topic create versions -p 1 --refuse" + ONCE)
        for number, failed in ((6, "0"), (6, "1"), (7, "0")):
            print("versions", number, number + 1, file=java.stdin)
            check(java.stdout.readline().strip() == failed, "Java gets another answer for version %d" % number)
        for begin in range(0, total, step):
            leader = cluster.leader("pay", begin // step % 3)[0]
            print("pay", begin, begin + step, file=java.stdin)
            payer.send("pay", range(begin, begin + step // 2))
            leader.kill()
            payer.pay("pay", range(begin + step // 2, begin + step))
            check(java.stdout.readline().strip() == "0", "charges of Java have failed")
            leader.start()
            cluster.wait_formed()
        winners = collections.Counter(line.split()[1] for line in shop.expect("pay", range(total)))
        shop.expect_window("pay", total, total)
        say("%d records after %d kills of leaders: %s" % (total, total // step, dict(winners)))


def main():
    tests = {test.__name__: test for test in (rules, files, full, charges)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=os.path.abspath, default="build/release")
    parser.add_argument("tests", nargs="+", choices=tests)
    args = parser.parse_args()
    args.cairnd = os.path.join(args.build_dir, "node", "cairnd")
    for name in args.tests:
        tests[name](args)
        say("ok " + name)


if __name__ == "__main__":
    main()
