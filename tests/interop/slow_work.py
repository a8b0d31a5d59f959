#!/usr/bin/env python3
"""Gives the group consumers of the manual and the examples a backlog, and 200 ms of work for each record.

  python, java, go, node   one language's programs of clients.md and queues.md; needs pip, Maven and a JDK, Go, or npm
  services                 the saga, the share consumer of queues.md, and the examples' services in Python; needs pip

The backlog takes longer than a transaction may. Each program must commit long before its end, without a restart."""

import json
import pathlib
import re
import sys

import manual  # isort: skip (it extends sys.path)

import clients
from cluster import check, say
from exactly_once import cairn, main
from queues import Members, charging, java, must

ROOT = pathlib.Path(__file__).resolve().parents[2]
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
# For each group: its program's file, its topic, and an expression that it evaluates for each record.
SERVICES = {
    "saga": ("deploy/site/build/saga.md", "checkout.events", "m.key()"),
    "shipping": ("deploy/site/build/queues.md", "orders", "m.value()"),
    "loyalty": ("client/examples/orders/README.md", "orders.events", "record.value()"),
    "email": ("client/examples/payments/python/email_service.py", "payments.results", 'event["id"]'),
    "fraud": ("client/examples/payments/python/fraud_service.py", "payments.requests", 'event["correlation_id"]'),
    "webhooks": ("client/examples/payments/python/webhooks_service.py", "payments.results", "request.data"),
}
# A service must commit within 500 records, which take a third of max.poll.interval.ms. The next one hangs.
SLOW = """import itertools, os, time
def slow(value, calls=itertools.count()):
    time.sleep(0.2 if next(calls) < 500 else 3600)
    os.write(1, b"%r\\n" % value)
    return value
"""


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


def service_record(topic, n):
    kinds = {"orders.events": "order.confirmed", "payments.requests": "payment.requested"}
    data = {"order_id": n, "customer": f"c{n}", "merchant": "shop", "currency": "EUR", "amount": 100}
    event = {"id": str(n), "correlation_id": str(n), "time": n, "type": kinds.get(topic, "payment.charged")}
    return f"{n}:{'paid' if topic == 'checkout.events' else json.dumps(event | {'data': data})}\n"


def slow_service(group, servers):
    """Returns the command of a service that prints a line for each record."""
    file, topic, expression = SERVICES[group]
    source = (ROOT / file).read_text()
    if file.endswith(".md"):
        blocks = re.findall(r"(?:```python|<<'END')\n(.*?)^(?:```|END)", source, re.S | re.M)
        (source,) = (block for block in blocks if f'subscribe(["{topic}"' in block)
    source = source.replace("127.0.0.1:9092", servers)
    source = source.replace("urllib.request.urlopen(request, timeout=3).close()", "request.data")
    check(source.count(expression) == 1, f"{file} does not have {expression} once")
    source = SLOW + source.replace(expression, f"slow({expression})")
    arguments = {"saga": [str(BACKLOG)], "shipping": [servers], "webhooks": ["--url", "http://127.0.0.1"]}
    environment = [f"CAIRN_KAFKA={servers}", "CAIRN_WEBHOOK_SECRET=test"]
    return ["env", *environment, sys.executable, "-c", source, *arguments.get(group, [])]


def services(cluster, folder):
    pathlib.Path(folder, "events.py").symlink_to(ROOT / "client/examples/payments/python/events.py")
    pathlib.Path(folder, "warehouse.py").write_text("def ship(value):\n    return True")
    for topic in "checkout.commands", "checkout.timeouts", "payments.alerts":
        cluster.create_topic(topic, 1)
    for topic in {topic for _, topic, _ in SERVICES.values()}:
        cluster.create_topic(topic, 1)
        must(cluster, f"produce {topic} --key-delimiter :", "".join(service_record(topic, n) for n in range(BACKLOG)))
    for group in "shipping", "webhooks":
        must(cluster, f"group retries {group} on --from earliest")

    with Members(folder, [slow_service(group, cluster.kafka_bootstrap()) for group in SERVICES]) as members:
        members.until("the services start", lambda: True)
        started = dict(members.running)
        waiting = dict(zip(SERVICES, members.files, strict=True))

        def all_have_committed():
            check(members.running == started, "a service has ended")
            for group, file in list(waiting.items()):
                lines = file.read_text().splitlines()
                check(len(set(lines)) == len(lines), f"{group} has processed a record twice")
                if len(lines) < 200:  # they take longer than a share group's lock lasts
                    continue
                count = committed(cluster, group)
                check(count <= file.read_text().count("\n"), f"{group} has committed unprocessed records")
                if count > 0:
                    say(f"{group}: {len(lines)} records processed, each once, and {count} committed")
                    del waiting[group]
            return not waiting

        members.until("all services commit", all_have_committed)


if __name__ == "__main__":
    TESTS = {"python": in_python, "java": in_java, "go": in_go, "node": in_node, "services": services}
    sys.exit(main(__doc__, TESTS))
