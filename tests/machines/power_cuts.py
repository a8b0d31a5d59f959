#!/usr/bin/python3
"""Cuts the power of three virtual machines at once while a producer writes, and reads everything after each cut."""

import argparse
import collections
import itertools
import random
import re
import shutil
import socket
import struct
import sys
import tempfile
import time
from pathlib import Path

import vm
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from retention_checker import judge

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from cairntest import Deadline, check, say

NUMBERS = (1, 2, 3)
LIMIT_S = 300
SETUPS = list(itertools.product(("ext4", "xfs"), ("false", "true")))  # the file system, and log.direct
MKFS = {"ext4": "mkfs.ext4 -qF -b4096 -Elazy_itable_init=0,lazy_journal_init=0", "xfs": "mkfs.xfs -qf"}
RETENTION_BYTES = {"kept": None, "bulk": 2 << 20}
VALUE_MAX_BYTES = {"kept": 300, "bulk": 60000}
PARTITIONS = [(topic, partition) for topic in RETENTION_BYTES for partition in range(2)]
CLIENT = {"bootstrap.servers": ",".join(f"{vm.address(n)}:9092" for n in NUMBERS), "log_level": 0}
CLIENT |= {"reconnect.backoff.max.ms": 200, "topic.metadata.refresh.fast.interval.ms": 50}
RESEED = b"#include <linux/random.h>\n#include <sys/ioctl.h>\nint main(void) { return ioctl(0, RNDRESEEDCRNG); }"
FAILED = re.compile(r"^ENDED|^\S+ +error |corrupt|damaged(?!=0)")
CAIRND = f"""cairnd --node.id=$number --data.dir=/mnt/data --insecure=true --peer.listen=$address:7500
    --cluster.seeds={",".join(f"{n}@{vm.address(n)}:7500" for n in NUMBERS)} --listeners=client@$address:7400
    --kafka.listeners=kafka@$address:9092 --http.listen=127.0.0.1:9404 --memory.max.bytes=256M --log.file.bytes=8M
    --log.max.bytes=128M --log.reserve.bytes=16M --retention.check.interval.ms=500 --raft.failure.detection.ms=3000"""


class Machines:
    """Each guest boots once. After a cut it continues from that state, in which it had not yet touched its disk."""

    def __init__(self, folder, programs):
        self.folder, self.guests, self.random_bytes = folder, [], set()
        vm.run("cc", "-xc", "-o", folder / "reseed", "-", input=RESEED)
        self.initrd = vm.initramfs(folder / "initrd", [*programs, folder / "reseed"], ["xfs"])
        self.format("ext4")
        for n in NUMBERS:
            guest = self.guest(n, "-monitor", f"unix:{folder}/monitor,server,nowait")
            guest.wait()
            guest.sh(f"modprobe xfs && number={n}")
            with socket.socket(socket.AF_UNIX) as monitor, monitor.makefile("rw") as lines:
                monitor.connect(f"{folder}/monitor")
                save = f'migrate "exec:cat >{folder}/state-{n}"'
                print("migrate_set_parameter max-bandwidth 10G", save, "quit", sep="\n", file=lines, flush=True)
                guest.process.wait(LIMIT_S)

    def format(self, file_system):
        for n in NUMBERS:
            vm.run("truncate", "--size=400M", self.folder / f"disk-{n}")
            vm.run(*MKFS[file_system].split(), self.folder / f"disk-{n}")

    def guest(self, n, *options):
        return vm.Guest(n, self.initrd, [*vm.disk("disk", self.folder / f"disk-{n}"), *vm.attach("disk"), *options])

    def sh(self, line):
        for guest in self.guests:
            guest.send(line)
        results = [guest.wait() for guest in self.guests]
        check(not any(status for status, _ in results), f"`{line}` failed: {results}")
        return [text for _, text in results]

    def start(self, file_system, command):
        self.guests = [self.guest(n, "-incoming", f"exec:cat {self.folder}/state-{n}") for n in NUMBERS]
        for guest in self.guests:
            guest.resume()
        drawn = self.sh(
            f"date -s @{time.time():.0f} >/dev/null; reseed </dev/urandom && cat /proc/sys/kernel/random/uuid"
        )
        check(self.random_bytes.isdisjoint(drawn), "a guest repeats its random numbers")
        self.random_bytes.update(drawn)
        self.sh(f"blockdev --flushbufs /dev/vda; mount -t {file_system} /dev/vda /mnt")
        self.sh(" ".join(command.split()) + " >/tmp/log 2>&1 &")

    def cut_power(self):
        for guest in self.guests:
            guest.process.kill()
        for guest in self.guests:
            guest.cut_power()


def write_and_cut(machines, known, totals):
    """The power fails after a random amount of data, while many records are on their way."""
    producer = Producer(CLIENT | {"enable.idempotence": True, "linger.ms": 2})

    def delivered(error, message):
        if not error:
            records = known[message.topic(), message.partition()]
            check(message.offset() not in records, f"offset {message.offset()} of {message.topic()} is used twice")
            records[message.offset()] = message.value()
            totals["bytes"] += len(message.value())
            totals["acknowledged records"] += 1

    def write(most_bytes):
        goal, deadline = totals["bytes"] + random.randrange(most_bytes // 8, most_bytes), Deadline(LIMIT_S)
        while totals["bytes"] < goal:
            check(not deadline.passed(), "no-answer: the cluster takes no records")
            producer.poll(0.005)
            while len(producer) < 60:
                topic, partition = random.choice(PARTITIONS)
                value = random.randbytes(random.randrange(16, VALUE_MAX_BYTES[topic]))
                producer.produce(topic, value, partition=partition, on_delivery=delivered)

    write(6 << 20)
    if totals["cuts"] % 4 == 2:  # a sample, because this is slow under emulation
        metric = machines.guests[0].sh("wget -qO- 127.0.0.1:9404/metrics | grep ^cairn_log_files_recycled_total")
        totals["files seen recycled"] += int(metric.split()[-1])
    write(4 << 20)
    machines.cut_power()
    producer.flush(0.2)  # Acknowledgements that were sent before the cut count.
    totals["cuts with records in flight"] += len(producer) > 0
    producer.purge()
    producer.flush(0)


def read_all():
    """Returns the records of each partition, and the offsets at which its log began and ended afterwards."""
    settings = {"group.id": "none", "enable.auto.commit": False, "enable.partition.eof": True, "check.crcs": True}
    consumer = Consumer(CLIENT | settings | {"auto.offset.reset": "earliest", "fetch.wait.max.ms": 100})
    consumer.assign([TopicPartition(*key, OFFSET_BEGINNING) for key in PARTITIONS])
    read, offsets, ended, deadline = {key: {} for key in PARTITIONS}, {}, set(), Deadline(LIMIT_S)
    while len(offsets) < len(PARTITIONS) and not deadline.passed():
        for message in consumer.consume(1000, 0.05):
            key = message.topic(), message.partition()
            if not message.error():
                read[key][message.offset()] = message.value()
            elif message.error().code() == KafkaError._PARTITION_EOF:
                ended.add(key)
        for key in ended - offsets.keys():
            try:
                if answer := consumer.get_watermark_offsets(TopicPartition(*key), timeout=10):
                    offsets[key] = answer
            except KafkaException:
                pass
    consumer.close()
    return read, offsets


def run_setup(machines, args, file_system, direct, totals):
    """Returns the names of the anomalies after the first cut that has any."""
    command = f"{CAIRND} --log.direct={direct}"
    if args.control:
        faults = "".join(f"\\x{byte:02x}" for byte in struct.pack("6q", 0, 0, 0, 0, 1, 0))  # jepsen/native/preload.c
        command = f"printf '{faults}' >/tmp/f; CAIRN_JEPSEN_FAULTS=/tmp/f LD_PRELOAD=/bin/jepsen_preload.so {command}"
    machines.format(file_system)
    machines.start(file_system, command)
    cairn = [args.build / "client/cairn", "--bootstrap", f"{vm.address(1)}:7400", "--timeout", f"{LIMIT_S}s"]
    for topic, size in RETENTION_BYTES.items():
        vm.run(*cairn, "topic", "create", topic, "--partitions=2", f"--config=retention.bytes={size or -1}")
    if args.control:
        # The disks keep the cluster, and nothing later. If the kernel wrote back what the nodes know of each other's
        # logs, they would notice the loss and refuse to start, and the checker would have nothing to read.
        machines.sh("sysctl vm.dirty_writeback_centisecs=0 && mount -o remount,commit=3600 /mnt && sync")
    known = {key: {} for key in PARTITIONS}
    for _ in range(-(-args.cuts // len(SETUPS))):
        write_and_cut(machines, known, totals)
        machines.start(file_system, command)
        read, offsets = read_all()
        totals["cuts"] += 1
        found = []
        for key in PARTITIONS:
            verdict = judge(known[key], read[key], offsets.get(key), RETENTION_BYTES[key[0]])
            found += [(name, f"{key}: {text}") for name, text in verdict]
            start, first = offsets.get(key, (0, 0))[0], min(read[key], default=0)
            totals["records compared"] += len(known[key].keys() & read[key].keys())
            totals["readings overtaken by retention"] += any(o not in read[key] for o in range(first, start))
            known[key] = {offset: value for offset, value in read[key].items() if offset >= start}
        for n, log in zip(NUMBERS, machines.sh("cat /tmp/log; pidof cairnd >/dev/null || echo ENDED"), strict=True):
            with open(machines.folder / f"node-{n}.log", "a") as file:
                print(f"==== after cut {totals['cuts']}\n{log}", file=file)
            found += [("node-failed", f"node {n}: {line}") for line in log.splitlines() if FAILED.search(line)]
        say(f"cut {totals['cuts']}, {file_system}, log.direct={direct}: {found or 'nothing is wrong'}")
        if found:
            break
    machines.cut_power()
    return {name for name, _ in found}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=lambda text: Path(text).resolve(), metavar="BUILD_DIR")
    parser.add_argument("--cuts", type=int, default=100, help="at least; spread over four setups (default 100)")
    parser.add_argument("--control", action="store_true", help="the nodes never sync, so data must be lost")
    args = parser.parse_args()
    if args.cuts < 1:
        parser.error("--cuts must be at least 1")
    vm.isolate(len(NUMBERS))
    folder, totals = Path(tempfile.mkdtemp(prefix="power-cuts-", dir=args.build)), collections.Counter()
    say(f"the disks and logs are in {folder}, and stay there if the run fails")
    machines = Machines(folder, [args.build / "node/cairnd", *[args.build / "jepsen/jepsen_preload.so"] * args.control])
    if args.control:
        check("lost" in run_setup(machines, args, "ext4", "false", totals), "the control has lost nothing")
    else:
        for setup in SETUPS:
            check(not run_setup(machines, args, *setup, totals), "the last cut has anomalies")
        check(totals["files seen recycled"] or args.cuts < 40, "no log file was recycled")
    say(", ".join(f"{count} {name}" for name, count in totals.items()))
    shutil.rmtree(folder)


if __name__ == "__main__":
    main()
