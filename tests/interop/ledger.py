#!/usr/bin/env python3
"""Random sequences of payments, failures, replays, redrives and deletions, with confluent-kafka against three nodes.

A ledger follows every payment. After each step, a payment is paid, was discarded, or is in the group's account. It is
paid a second time only if a command has announced that, or if the program itself has sought back."""

import argparse
import collections
import importlib
import json
import pathlib
import random
import re
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent), str(HERE.parent / "integration")]

from cairntest import Cairn, Cluster, Deadline, TestFailure, check, fail, say, wait_until
from clients import Confluent2

LIMIT_S = 120
PARTITIONS = 2
PAID, AGAIN, FINAL = "paid", "again", "final"


def same(what, have, want):
    check(have == want, f"{what}: {have} instead of {want}")


class Ledger:
    """The steps and the checks that both kinds of group share. A payment's key is PARTITION/OFFSET."""

    def __init__(self, cluster, name, seed):
        self.kafka = importlib.import_module("confluent_kafka")
        self.cluster, self.cairn, self.random = cluster, Cairn(cluster), random.Random(seed)
        self.group, self.topic, self.retry = name, name + ".charges", name + ".retry"
        self.servers = {"bootstrap.servers": cluster.kafka_bootstrap(), "log_level": 0}
        self.producer = self.kafka.Producer({**self.servers, "enable.idempotence": True, "linger.ms": 0})
        self.seed, self.exists, self.ends = seed, False, [0] * PARTITIONS
        self.paid, self.allowed, self.seen = collections.Counter(), collections.Counter(), collections.Counter()
        self.failing = set()  # their last delivery has failed
        self.offsets = [0] * PARTITIONS  # up to which the group has read
        self.retry_offset = 0
        self.cairn.run(f"topic create {self.topic} --partitions {PARTITIONS}")
        self.cairn.run(
            f"group retries {name} on --from earliest --attempts 3 --first-delay 1ms --longest-delay 1ms --partitions 1"
        )

    # ---- what the cluster has

    def retries(self):
        return self.cairn.run(["consume", "--topic", self.retry, "--format", r"%k\n"]).split()

    def letters(self):
        letters = self.cairn.json(f"dead list {self.group}")["letters"]
        for letter in letters:
            same("origin", f"{letter['original_partition']}/{letter['original_offset']}", letter["key"])
        return [letter["key"] for letter in letters]

    def queues(self):
        """None while a leader is unknown."""
        done = self.cairn.attempt(f"group describe {self.group} --json")
        queues = json.loads(done.stdout).get("queues") if done.returncode == 0 else None
        return queues if queues and all(q["leader_epoch"] for q in queues) else None

    def between(self, begins, ends):
        return [f"{p}/{offset}" for p in range(PARTITIONS) for offset in range(begins[p], ends[p])]

    def audit(self):
        unread, waiting = self.between(self.offsets, self.ends), self.retries()[self.retry_offset :]
        letters = self.letters()
        lost = self.failing - {*unread, *waiting, *letters}
        check(not lost, f"these have failed, and have neither a retry nor a dead letter: {sorted(lost)}")
        check(set(self.allowed) <= {*self.seen, *unread}, "a payment was skipped")
        twice = self.paid - self.allowed
        check(not twice, f"these were paid more often than was announced: {dict(twice)}")
        if self.exists:
            wanted = {"unread_records": len(unread), "retrying_records": len(waiting), "dead_letters": len(letters)}

            def account():
                have = self.cairn.json(f"group lag {self.group}", None)["account"]
                same("account", {key: have[key] for key in wanted}, wanted)
                return True

            wait_until("the account is right", account, LIMIT_S, 0.2, (TestFailure, ValueError))

    # ---- the service

    def charge(self, message, outcomes):
        """The outcome depends on the seed and on how often the payment has come, not on the order of deliveries."""
        key = message.key().decode()
        self.seen[key] += 1
        outcome = random.Random(f"{self.seed} {key} {self.seen[key]}").choice(outcomes)
        self.paid[key] += outcome == PAID
        (self.failing.discard if outcome == PAID else self.failing.add)(key)
        return outcome

    def pay(self):
        for _ in range(self.random.randint(2, 8)):
            partition = self.random.randrange(PARTITIONS)
            key = f"{partition}/{self.ends[partition]}"
            self.producer.produce(self.topic, "19.99", key, partition=partition)
            self.ends[partition] += 1
            self.allowed[key] += 1
        same("unsent records", self.producer.flush(LIMIT_S), 0)

    def work(self):
        self.serve([PAID, PAID, AGAIN, AGAIN, FINAL], reads_retries=True)

    def outage(self):
        """Everything fails, and the retries are left waiting."""
        self.serve([AGAIN, AGAIN, FINAL], reads_retries=False)

    # ---- the operator

    def rewound(self, offsets):
        self.allowed.update(self.between(offsets, self.offsets))
        self.offsets = offsets

    def reset(self):
        if not self.exists:
            return
        topics = self.random.choice(["--all-topics", f"--topic {self.topic}"])
        to = self.random.choice(["--to-earliest", "--time -6h", f"--shift-by -{self.random.randint(1, 6)}"])
        waiting, letters = self.retries()[self.retry_offset :], self.letters()
        done = self.cairn.attempt(f"group reset-offsets {self.group} {topics} {to} --no-dry-run --json")
        same(done.stderr, done.returncode, 0)
        said = json.loads(done.stdout)
        same("topics", {row["topic"] for row in said["offsets"]} - {self.topic}, set())
        offsets = list(self.offsets)
        for row in said["offsets"]:
            offsets[row["partition"]] = row["new"]
        replayed = self.between(offsets, self.offsets)
        counts = [sum(key in replayed for key in keys) for keys in (waiting, letters)]
        same("preview", [said["retries"]["waiting_retries"], said["retries"]["dead_letters"]], counts)
        same("warnings", done.stderr.count("warning:"), sum(count > 0 for count in counts))
        self.rewound(offsets)

    def retries_come_again(self, line):
        done = self.cairn.attempt(line)
        same(done.stderr, done.returncode, 0)
        said = re.search(rf"warning: (\d+) processed retr\w+ in {self.retry} will be delivered again", done.stderr)
        same("announced retries", int(said[1]) if said else 0, self.retry_offset)
        self.retries_rewound(0)

    def retries_rewound(self, offset):
        self.allowed.update(self.retries()[offset : self.retry_offset])
        self.retry_offset = offset

    def reset_retries(self):
        if self.exists:
            self.retries_come_again(f"group reset-offsets {self.group} --topic {self.retry} --to-earliest --no-dry-run")

    def delete_group(self):
        if self.exists:
            self.retries_come_again(f"group delete {self.group}")
            self.rewound([0] * PARTITIONS)
            self.exists = False

    def redrive(self):
        letters, before = self.letters(), len(self.retries())
        for options in self.random.choice([[""], ["--limit 2", ""]]):
            planned = self.cairn.json(f"dead redrive {self.group} {options} --dry-run")
            done = self.cairn.json(f"dead redrive {self.group} {options}")
            same("dry run", [planned["letters"], planned["duplicates"]], [done["letters"], done["duplicates"]])
        same("redriven", sorted(self.retries()[before:]), sorted(set(letters)))

    def discard(self):
        if letters := self.letters():
            key = self.random.choice(sorted(letters))
            self.cairn.run(f"dead discard {self.group} --key {key} --yes")
            self.failing.discard(key)

    def restart_node(self):
        node = self.random.choice(list(self.cluster.nodes.values()))
        node.kill()
        node.start()
        self.cluster.wait_formed(limit_s=LIMIT_S)

    def run(self, count, faults):
        """Each step comes once before any comes again, with new payments and work in between."""
        steps = []
        while len(steps) < count:
            kinds = [*self.steps, *["restart_node"] * faults]
            steps += self.random.sample(kinds, len(kinds))
        for step in steps[:count]:
            for name in "pay", self.random.choice(["work", "work", "outage"]), step:
                say(f"{self.group}: {name}")
                getattr(self, name)()
                self.audit()
        self.redrive()
        self.serve([PAID], reads_retries=True)
        self.audit()
        same("still failing", self.failing, set())
        say(f"{self.group}: {sum(self.ends)} payments, {self.seen.total()} deliveries, {self.paid.total()} paid")


class ConsumerLedger(Ledger):
    """The program of the manual, without transactions."""

    steps = ("reset", "redrive", "seek", "crash", "kafka_reset", "delete_group", "reset_retries", "discard")

    def commit(self, consumer):
        same("unsent reports", self.producer.flush(LIMIT_S), 0)
        places = [(self.topic, p, self.offsets[p]) for p in range(PARTITIONS)] + [(self.retry, 0, self.retry_offset)]
        offsets = [self.kafka.TopicPartition(*place) for place in places]
        errors = (self.kafka.KafkaException,)
        wait_until("it commits", lambda: consumer.commit(offsets=offsets, asynchronous=False), LIMIT_S, 0.2, errors)

    def open(self, reads_retries):
        options = {"group.id": self.group, "auto.offset.reset": "earliest", "enable.auto.commit": False}
        options |= {"group.protocol": self.random.choice(["classic", "consumer"]), "fetch.wait.max.ms": 20}
        consumer = self.kafka.Consumer(self.servers | options)
        consumer.subscribe([self.topic] + [self.retry] * reads_retries)
        self.exists = True
        return consumer

    def consume(self, consumer, outcomes, reads_retries):
        """Until all is read, and every report has been moved."""
        deadline = Deadline(LIMIT_S)
        while True:
            check(not deadline.passed(), f"the consumer is stuck at {self.offsets} and {self.retry_offset}")
            message = consumer.poll(0.05)
            if message is not None and not message.error():
                self.handle(message, outcomes)
            elif self.offsets == self.ends and consumer.assignment() and self.producer.flush(LIMIT_S) == 0:
                moved = (queues := self.queues()) and not any(q["lag"] for q in queues if q["kind"] == 1)
                if moved and (not reads_retries or self.retry_offset == len(self.retries())):
                    return

    def handle(self, message, outcomes):
        if message.topic() == self.retry:
            same("offset of a retry", message.offset(), self.retry_offset)
            self.retry_offset += 1
        else:
            same("offset", message.offset(), self.offsets[message.partition()])
            self.offsets[message.partition()] += 1
        if (outcome := self.charge(message, outcomes)) != PAID:
            headers = [("failed_at", f"{message.topic()}/{message.partition()}/{message.offset()}")]
            headers += [("failure_final", "1")] * (outcome == FINAL)
            self.producer.produce(
                self.group + ".failed", message.value(), message.key(), headers=(message.headers() or []) + headers
            )

    def serve(self, outcomes, reads_retries):
        consumer = self.open(reads_retries)
        self.consume(consumer, outcomes, reads_retries)
        self.commit(consumer)
        consumer.close()

    def seek(self):
        """New records fail, and fail again after a seek of the same member. Without a commit, those are repeats."""
        self.pay()
        begins, consumer = list(self.offsets), self.open(False)
        self.consume(consumer, [AGAIN], False)
        if commits := self.random.random() < 0.5:
            self.commit(consumer)
        replayed, before = self.between(begins, self.ends), len(self.retries())
        for partition in range(PARTITIONS):
            if begins[partition] < self.ends[partition]:
                consumer.seek(self.kafka.TopicPartition(self.topic, partition, begins[partition]))
        self.rewound(begins)
        self.consume(consumer, [AGAIN], False)
        self.commit(consumer)
        consumer.close()
        same("retries after a seek", sorted(self.retries()[before:]), sorted(replayed) if commits else [])

    def crash(self):
        """The reports have become retries, but the member has not committed. The next one reports them again."""
        self.pay()
        begins, consumer = list(self.offsets), self.open(False)
        self.consume(consumer, [AGAIN], False)
        consumer.close()
        self.offsets, before = begins, self.retries()
        self.serve([AGAIN], reads_retries=False)
        same("retries after a crash", self.retries(), before)

    def kafka_reset(self):
        """The calls of kafka-consumer-groups --reset-offsets --all-topics --to-earliest."""
        if not self.exists:
            return
        admin = importlib.import_module("confluent_kafka.admin").AdminClient(self.servers)
        request = self.kafka.ConsumerGroupTopicPartitions
        listed = admin.list_consumer_group_offsets([request(self.group)])[self.group].result(LIMIT_S).topic_partitions
        wanted = [self.kafka.TopicPartition(p.topic, p.partition, 0) for p in listed]
        done = admin.alter_consumer_group_offsets([request(self.group, wanted)])[self.group].result(LIMIT_S)
        same("refused", [p.topic for p in done.topic_partitions if p.error], [])
        warning = f'retries_will_repeat group={self.group} text="its retry topic was rewound'
        logs = [node.log() for node in self.cluster.nodes.values()]
        check(self.retry_offset == 0 or any(warning in log for log in logs), "no node has warned")
        self.retries_rewound(0)
        self.rewound([0] * PARTITIONS)


class ShareLedger(Ledger):
    steps = ("reset", "redrive", "reset", "delete_group", "reset_retries", "discard")

    def __init__(self, cluster, name, seed):
        super().__init__(cluster, name, seed)
        configs = "share.auto.offset.reset=earliest", "share.heartbeat.interval.ms=100"
        self.cairn.run("config alter " + " ".join(f"group.{name}.{config}" for config in configs))

    def is_finished(self, topics):
        queues = self.queues() or []
        read = [q for q in queues if q["kind"] == 0 and q["topic"] in topics]
        return len(read) == PARTITIONS + (self.retry in topics) and not any(q["lag"] for q in read)

    def serve(self, outcomes, reads_retries):
        kinds = self.kafka.AcknowledgeType
        answers = {PAID: kinds.ACCEPT, AGAIN: kinds.RELEASE, FINAL: kinds.REJECT}
        options = {"group.id": self.group, "share.acknowledgement.mode": "explicit", "fetch.wait.max.ms": 20}
        consumer, topics = self.kafka.ShareConsumer(self.servers | options), [self.topic] + [self.retry] * reads_retries
        consumer.subscribe(topics)
        deadline = Deadline(LIMIT_S)
        while (messages := list(consumer.poll(0.1))) or not self.is_finished(topics):
            check(not deadline.passed(), "the share consumer is stuck")
            for message in messages:
                consumer.acknowledge(message, answers[self.charge(message, outcomes)])
            if messages:
                consumer.commit_sync(LIMIT_S)
        consumer.close()
        self.exists, self.offsets = True, list(self.ends)
        self.retry_offset = len(self.retries()) if reads_retries else self.retry_offset


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build-dir", required=True)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--seeds", type=int, default=1)
    parser.add_argument("--steps", type=int, default=8, help="of the operator, for each seed and kind of group")
    parser.add_argument("--faults", action="store_true", help="nodes are also killed between the steps")
    arguments = parser.parse_args()
    try:
        Confluent2().prepare()
        sys.path.insert(0, Confluent2.home)
        with Cluster.started(arguments.build_dir, config={"group.initial.rebalance.delay.ms": 0}) as cluster:
            for seed in range(arguments.seed, arguments.seed + arguments.seeds):
                ConsumerLedger(cluster, f"consumers{seed}", seed).run(arguments.steps, arguments.faults)
                ShareLedger(cluster, f"sharers{seed}", seed).run(arguments.steps, arguments.faults)
    except TestFailure as e:
        fail(str(e))


if __name__ == "__main__":
    main()
