#!/usr/bin/env python3
"""Gives the group consumers of clients.md and queues.md a backlog, and 200 ms of work for each record.

  python, java, go, node   one language's programs; needs pip, Maven and a JDK, Go, or npm

The backlog takes longer than a transaction may. Each program must commit long before its end, without a restart."""

import json
import pathlib
import sys

import manual  # isort: skip (it extends sys.path)

import clients
from cluster import check, say
from exactly_once import cairn, main
from queues import Members, charging, java, must

BACKLOG = 2000
# For each language: the statements that stand for work, and the same with a pause.
PAUSES = {
    "python": {
        "if random.random()": "if __import__('time').sleep(0.2) or random.random()",
        'print(f"{m.key()': '__import__("time").sleep(0.2); print(f"{m.key()',
    },
    "java": {
        "if (Math.random()": "pause(null); if (Math.random()",
        "println(r.key()": "println(pause(r.key())",
        "static String servers;": "static String servers; static String pause(String s) {"
        "java.util.concurrent.locks.LockSupport.parkNanos(200000000); return s; }",
    },
    "go": {
        '"strings"': '"strings"; "time"',
        "if rand.Float64()": "time.Sleep(time.Second / 5); if rand.Float64()",
        "fmt.Printf(": "time.Sleep(time.Second / 5); fmt.Printf(",
    },
    "js": {
        "if (Math.random()": "await require('timers/promises').setTimeout(200); if (Math.random()",
        "console.log(": "await require('timers/promises').setTimeout(200) || console.log(",
    },
}
GATEWAYS = {
    "gateway.py": "import time\ndef charge(v):\n    time.sleep(0.2)\n    return v",
    "gateway.js": "exports.charge = v => require('timers/promises').setTimeout(200, v);",
    "Gateway.java": "class Gateway { static String charge(String v) throws Exception {Thread.sleep(200); return v; } }",
}


def prepare(cluster, folder, language):
    """Returns the source file of the slow program of clients.md."""
    manual.create_topics(cluster)
    charging(cluster, folder)
    for name, text in GATEWAYS.items():
        pathlib.Path(folder, name).write_text(text)
    for topic in "bookings", "charges", "receipts":
        must(cluster, f"produce --topic {topic} -k {topic}", "".join(f"{n}\n" for n in range(BACKLOG)))
    path = manual.extract(language, folder)
    source = path.read_text()
    for quick, slow in PAUSES[language].items():
        check(source.count(quick) == 1, f"the program in {language} does not have {quick} once")
        source = source.replace(quick, slow)
    path.write_text(source)
    return path


def committed(cluster, group):
    offsets = json.loads(cairn(cluster, "group", "lag", group, "--json").stdout or "{}").get("offsets", [])
    return sum(o["committed"] or 0 for o in offsets)


def check_programs(cluster, folder, receipts, charges=None):
    servers = cluster.kafka_bootstrap()
    commands = {"checkout": [*receipts, servers, "process", "worker-1"], "mailer": [*receipts, servers, "consume"]}
    if charges:
        commands["charging"] = [*charges, servers, "worker-2"]
    with Members(folder, list(commands.values())) as members:
        members.until("the programs start", lambda: True)
        started = dict(members.running)
        for group in commands:
            members.until(f"{group} commits", lambda g=group: members.running != started or committed(cluster, g) > 60)
            check(members.running == started, "a program has ended")
    records = manual.as_lines(manual.read(cluster, "receipts"))
    printed = [line for line in members.files[1].read_text().splitlines() if not line.startswith("{")]
    check(len(set(records)) == len(records) > BACKLOG, "receipts are missing or duplicated")
    check(len(set(printed)) == len(printed) > 0, "consume has printed nothing, or a receipt twice")
    say(f"{len(records) - BACKLOG} receipts written and {len(printed)} printed, each once")


def in_python(cluster, folder):
    source = prepare(cluster, folder, "python")
    check_programs(cluster, folder, [sys.executable, source], [sys.executable, "charging.py"])


def in_java(cluster, folder):
    command = java(folder, prepare(cluster, folder, "java"), "Charging.java", "Gateway.java")
    check_programs(cluster, folder, [*command, "Receipts"], [*command, "Charging"])


def in_go(cluster, folder):
    prepare(cluster, folder, "go")
    check_programs(cluster, folder, [manual.build_go(folder)])


def in_node(cluster, folder):
    clients.KafkaJs().prepare()
    check_programs(cluster, folder, ["node", prepare(cluster, folder, "js")], ["node", "charging.js"])


if __name__ == "__main__":
    sys.exit(main(__doc__, {"python": in_python, "java": in_java, "go": in_go, "node": in_node}))
