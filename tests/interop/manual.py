#!/usr/bin/env python3
"""Runs the programs of deploy/site/build/clients.md, exactly as the page shows them, against three real nodes.

  python, java, go, node   one language's program; needs pip, Maven and a JDK, Go, or npm
  lint                     tests/lint/run on all four

The input has invalid bookings and an aborted transaction, and `process` is killed after its first receipt."""

import json
import os
import pathlib
import re
import secrets
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tests/integration"))

import clients
from cluster import check, say, wait_until
from exactly_once import FRANZ_GO, LIMIT_S, cairn, main
from queues import Members, java, must

PAGE = (ROOT / "deploy/site/build/clients.md").read_text()
FILES = {"python": "receipts.py", "java": "Receipts.java", "go": "receipts.go", "js": "receipts.js"}
# An attempt fails with a probability of 0.2, so some valid booking is retried, and none fails all 24 attempts.
BOOKINGS = [f"customer{n % 17}:{'x' if n % 20 == 7 else ''}{n}" for n in range(100)]
WRITE_AND_ABORT = """
import sys
from confluent_kafka import Producer
producer = Producer({"bootstrap.servers": sys.argv[1], "transactional.id": "aborts"})
producer.init_transactions()
producer.begin_transaction()
for topic in "bookings", "receipts":
    producer.produce(topic, key="aborted", value="1")
producer.flush()
producer.abort_transaction()
"""


def block(language):
    return re.search(f"^```{language}\n(.*?)^```$", PAGE, re.S | re.M)[1]


def extract(language, folder):
    path = pathlib.Path(folder, FILES[language])
    path.write_text(block(language))
    return path


def run(command, lines=()):
    """The exit status of a program that may use the Python and Node.js clients."""
    env = {**os.environ, "PYTHONPATH": clients.Confluent2.home, "NODE_PATH": clients.KafkaJs.home + "/node_modules"}
    text = "".join(line + "\n" for line in lines)
    return subprocess.run(command, input=text, text=True, env=env, timeout=LIMIT_S).returncode


def read(cluster, topic):
    """The committed records."""
    return [json.loads(line) for line in must(cluster, f"consume --json --topic {topic}").splitlines()]


def is_committed(cluster, group, topic):
    """Whether the group has committed all records. Its lag need not be 0, because transaction markers count too."""
    offsets = json.loads(cairn(cluster, "group", "lag", group, "--json").stdout or "{}").get("offsets", [])
    committed = {o["partition"]: o["committed"] or 0 for o in offsets if o["topic"] == topic}
    return all(r["offset"] < committed.get(r["partition"], 0) for r in read(cluster, topic))


def as_lines(records):
    return sorted(f"{r['key']}:{r['value']}" for r in records)


def create_topics(cluster):
    path = f"{pathlib.Path(cluster.cairnd).parents[1] / 'client'}:{os.environ['PATH']}"
    env = {**os.environ, "PATH": path, "CAIRN_BOOTSTRAP": cluster.bootstrap()}
    subprocess.run(["bash", "-ec", block("sh")], env=env, check=True, timeout=LIMIT_S)
    must(cluster, "group retries checkout on --from earliest --first-delay 20ms --longest-delay 100ms")
    must(cluster, "topic create reference --partitions 3")


def check_bookings(cluster):
    """Each is stored once, in order, and in the partition that the cairn command chooses for its key."""

    def stored(topic):
        return sorted(((r["partition"], r["key"], r["value"]) for r in read(cluster, topic)), key=lambda r: r[:2])

    must(cluster, "produce --topic reference --key-delimiter :", "\n".join(BOOKINGS) + "\n")
    wait_until("the bookings are stored as sent", lambda: stored("bookings") == stored("reference"), LIMIT_S, 0.3)


def check_process(cluster, folder, program):
    """Returns the receipts."""
    invalid = sorted(line for line in BOOKINGS if ":x" in line)
    valid = (line.split(":") for line in BOOKINGS if line not in invalid)
    receipts = sorted(f"{key}:{250 * int(quantity)}" for key, quantity in valid)

    def is_finished():
        results = as_lines(read(cluster, "receipts") + read(cluster, "dlq.checkout"))
        inputs = "bookings", "checkout.retry"
        return set(results) >= set(receipts + invalid) and all(is_committed(cluster, "checkout", t) for t in inputs)

    with Members(folder, [[*program, "process", "worker-1"]]) as members:
        check(run([*program, "produce"], BOOKINGS[:50]) == 0, "produce has failed")
        members.until("the first receipt is committed", lambda: read(cluster, "receipts"))
        members.kill(0)
        check(run([*program, "produce"], BOOKINGS[50:]) == 0, "produce has failed")
        members.until("each booking is a receipt or a dead letter", is_finished)
    check(as_lines(read(cluster, "receipts")) == receipts, "a receipt is wrong or duplicated")
    letters = read(cluster, "dlq.checkout")
    check(as_lines(letters) == invalid, f"the dead letters are {as_lines(letters)}")
    for letter in letters:
        headers = {h["key"]: h["value"] for h in letter["headers"]}
        check(letter["value"] in headers["failure_reason"], f"the reason does not quote the quantity: {letter}")
        check(headers["original_topic"] == "bookings", f"the original headers were not kept: {letter}")
        check(int(headers["attempts"]) < 24, f"a permanent failure was retried: {letter}")
    check(read(cluster, "checkout.retry"), "nothing was retried")
    return receipts


def check_consume(cluster, folder, program, receipts):
    with Members(folder, [[*program, "consume"]]) as members:

        def printed():  # kafkajs logs to standard output, in JSON
            return {line for line in members.files[0].read_text().splitlines() if not line.startswith("{")}

        members.until("all receipts are printed", lambda: printed() >= set(receipts))
        members.until("their offsets are committed", lambda: is_committed(cluster, "mailer", "receipts"))
        check(printed() == set(receipts), f"consume has also printed {printed() - set(receipts)}")


def check_program(cluster, folder, *command):
    program = [*command, cluster.kafka_bootstrap()]
    clients.Confluent2().prepare()
    create_topics(cluster)
    check(run([sys.executable, "-c", WRITE_AND_ABORT, cluster.kafka_bootstrap()]) == 0, "cannot abort a transaction")
    receipts = check_process(cluster, folder, program)
    check_bookings(cluster)
    check_consume(cluster, folder, program, receipts)
    must(cluster, "topic alter bookings -c max.message.bytes=1024")
    too_large = ["ann:" + secrets.token_hex(4000)]
    wait_until("produce reports a rejected record", lambda: run([*program, "produce"], too_large) == 1, LIMIT_S)
    say(f"{len(BOOKINGS)} bookings, {len(receipts)} receipts, {len(read(cluster, 'checkout.retry'))} retries")


def in_python(cluster, folder):
    check_program(cluster, folder, sys.executable, extract("python", folder))


def in_java(cluster, folder):
    check_program(cluster, folder, *java(folder, extract("java", folder)), "Receipts")


def build_go(folder):
    for step in "mod init receipts", "get " + FRANZ_GO, "build -mod=mod":
        subprocess.run(["go", *step.split()], cwd=folder, check=True)
    return pathlib.Path(folder, "receipts")


def in_go(cluster, folder):
    extract("go", folder)
    check_program(cluster, folder, build_go(folder))


def in_node(cluster, folder):
    clients.KafkaJs().prepare()
    check_program(cluster, folder, "node", extract("js", folder))


def lint(_cluster, folder):
    """The files go below tests/ in a tree of their own, where Python needs no type annotations."""
    tree = pathlib.Path(folder).resolve()
    (tree / "tests/lint").mkdir(parents=True)
    (tree / "tests/lint/exempt.tsv").touch()
    files = [extract(language, tree / "tests") for language in FILES]
    check(subprocess.call([ROOT / "tests/lint/run", "--root", tree, *files]) == 0, "a linter has failed")


if __name__ == "__main__":
    TESTS = {"python": in_python, "java": in_java, "go": in_go, "node": in_node, "lint": lint}
    sys.exit(main(__doc__, TESTS))
