"""What the cairn command shows on a terminal: tables and findings that fit, and records that cannot control it.

command_terminal.py BUILD_DIR
"""

import contextlib
import json
import os
import pty
import re
import shlex
import subprocess
import sys
import termios
import unicodedata

from cluster import Cluster, check, say, wait_until
from command_habits import LIMIT_S, User

PODS = ("x2kqp", "m8zzt")
CLIENT = "order-fulfilment-service-7d9f8c6b5-{}-StreamThread-1-consumer"
WIDE_GROUP = "注文処理サービス" * 4 + "-e\u0301-東"


def width(line):
    return sum(1 + (unicodedata.east_asian_width(c) in "WF") for c in line if not unicodedata.combining(c))


def on_terminal(u, line, columns):
    ours, theirs = pty.openpty()
    termios.tcsetwinsize(theirs, (50, columns))
    shown = b""
    words = ["cairn", "--timeout", "60s", *shlex.split(line)]
    with subprocess.Popen(words, env=u.environment, stdout=theirs, stderr=theirs), contextlib.suppress(OSError):
        os.close(theirs)
        while part := os.read(ours, 65536):  # ends with EIO
            shown += part
    os.close(ours)
    return re.sub(r"\x1b\[\d+m", "", shown.decode()).replace("\r\n", "\n")


def fitted(u, line, columns):
    shown = on_terminal(u, line, columns)
    check(max(map(width, shown.splitlines())) <= columns, f"{line} is wider than {columns}:\n{shown}")
    return shown


def start_pods(u):
    u.run("topic create orders --partitions 2")
    for pod in PODS:
        profile = u.home / pod
        profile.write_text(f"client_id = {CLIENT.format(pod)}\n")
        line = f"cairn consume orders -g pods --move-offsets --follow --timeout 60s --profile {profile} -b {u.address}"
        u.cluster.checkers.append(subprocess.Popen(line.split(), env=u.environment, stdout=subprocess.DEVNULL))

    def both_are_assigned():
        piped = u.spawn(["cairn", "group", "describe", "pods"], capture_output=True).stdout
        return all(CLIENT.format(pod) in piped for pod in PODS)

    wait_until("a pipe gets the whole id of both members", both_are_assigned, LIMIT_S, 0.5)
    u.run("topic create other --partitions 1")
    u.run("produce other", stdin="a\n")
    u.run(f"consume other --group {WIDE_GROUP}")


def tables(u):
    u.run("client list", CLIENT.format(PODS[0]))
    for columns in 30, 80, 120:
        shown = re.sub(r"\s", "", fitted(u, "group describe pods", columns))
        check(all(pod in shown for pod in PODS), f"the pods look alike: {shown}")
        for line in "group lag pods", "topic describe orders", "cluster describe":
            fitted(u, line, columns)
    for line in "client list", "group list", "config list":
        fitted(u, line, 120)
    check("\nTOPIC   PARTITION" in fitted(u, "group describe pods", 120), "it is no longer a table")
    for line, omitted, columns in (
        ("group describe pods", "MEMBER", 80),
        ("topic describe orders", "EPOCH", 80),
        ("config list", "DEFAULT", 100),
    ):
        shown = fitted(u, line, columns)
        check(shown.count(omitted) == 1 and omitted in shown.partition("To see")[2], f"it is not a table:\n{shown}")
    narrow, whole = (
        next(row for row in text.splitlines() if row.startswith("PARTITION")).split()
        for text in (fitted(u, "topic describe orders", 80), u.run("topic describe orders"))
    )
    check(all(a in (b, "…") for a, b in zip(narrow, whole, strict=True)), f"columns have moved: {narrow}")
    rows = fitted(u, "group list", 120).splitlines()[:3]
    starts = {width(re.match(r"\S+ +", row)[0]) for row in rows}
    check(len(starts) == 1 and "-東" in "".join(rows), f"wide characters: {rows}")
    check(on_terminal(u, "config list", 0) == u.run("config describe"), "a terminal without a size has another layout")


def names(u):
    """Each is whole, in a row of its own, and in the column where a pipe has it."""
    topic, group = "payments." * 12 + "v1", "nightly export, " * 6 + "v1"
    u.run(f"topic create {topic} --partitions 1")
    u.run(f"group reset-offsets '{group}' --topic {topic} --to-earliest --execute")
    u.run(f"schema register {topic}-value", stdin='"string"')
    config = max((row["name"] for row in json.loads(u.run("config list --json"))), key=len)
    for columns in 30, 80:
        for line, name in (
            ("topic list", topic),
            ("partition list", topic),
            (f"group lag '{group}'", topic),
            ("group list", group),
            ("schema list", topic + "-value"),
            ("config list", config),
        ):
            shown = on_terminal(u, line, columns)
            check(f"\n{name} " in shown, f"{line} lacks {name}:\n{shown}")
        check(CLIENT.format(PODS[0]) in on_terminal(u, "client list", columns), "a client id is not whole")
    u.run(f"group delete '{group}'")


def json_warnings(u):
    (u.home / "unused.yaml").write_text("topics: [{name: declared, partitions: 1, configs: {flush.ms: 1}}]")
    u.run("group retries retrying on --from earliest")
    u.run("group reset-offsets retrying --topic other --to-earliest --execute")
    for line, text in {
        "topic create grown -p 1 -c min.insync.replicas=2": "has no effect",
        "schedule create later --target grown --config flush.ms=1": "has no effect",
        "topic alter grown --partitions 2 --give-up-order -c cleanup.policy=delete": "moves keys",
        "topic alter other --partitions 2 --give-up-order --dry-run": "moves keys",
        "config alter min.insync.replicas=1": "has no effect",
        "group reset-offsets retrying --all-topics --to-offset 0": "leaves out retrying.retry",
        "rebalance plan --exclude-topic misspelled": "no topic matches",
        "rebalance resume --throttle 1M": "stays after the moves",
        f"apply {u.home}/unused.yaml --dry-run": "has no effect",
    }.items():
        shown = on_terminal(u, line + " --json", 80)
        check(shown.startswith("{") and shown.endswith("}\n"), f"{line} prints more than JSON:\n{shown}")
        check(sum(text in warning for warning in json.loads(shown)["warnings"]) == 1, f"{line}: {shown}")
    piped = u.spawn(shlex.split("cairn topic alter grown --partitions 3 --give-up-order --json"), capture_output=True)
    check(piped.stderr == "" and json.loads(piped.stdout)["warnings"], str(piped))
    u.run("topic alter grown --partitions 4 --give-up-order --replicas 3 --json", "warning: adding partitions", 1)


def findings(u):
    name = "timers-of-the-order-fulfilment-service"
    u.run(f"schedule create {name} --target other --partitions 1 --config schedule.paused=true")
    wait_until("the note is there", lambda: name in on_terminal(u, "cluster check", 0), LIMIT_S, 0.5)
    for columns in 30, 50, 80:
        pasted = re.sub(" +", " ", fitted(u, "cluster check", columns).replace("\\\n", ""))
        check(f"cairn schedule resume {name}\n" in pasted, f"a shell would not get the whole command: {pasted}")


def records(u):
    text = "é\t\x1b[2J\u009b\u202e\a\0."
    u.run("topic create hostile --partitions 1")
    pair = {"key": text, "value": text}
    u.run("produce hostile --json", stdin=json.dumps({**pair, "headers": [{"key": "\a", "value": text}]}))
    for search in "", "--value-contains é":
        shown = on_terminal(u, f"consume hostile --format %k=%v=%h {search}", 80)
        check(shown.count("é\t" + r"\x1b[2J\u009b\u202e\x07\x00.") == 3, repr(shown))
        check("\a" not in shown and "--schema" not in shown, repr(shown))
    shown = on_terminal(u, "consume hostile --format json", 80)
    check(shown.strip().isprintable() and json.loads(shown)["value"] == text, repr(shown))
    check(u.spawn(["cairn", "consume", "hostile"], capture_output=True).stdout == text + "\n", "a pipe gets escapes")
    u.run("produce hostile --input raw", stdin="\0\0\0\0\1a\n" * 2)
    check(on_terminal(u, "consume hostile", 80).count("add --schema") == 1, "--schema is not mentioned once")
    check(on_terminal(u, "consume hostile --format %o", 80) == "012", "a script gets the hint")
    check("--schema" not in on_terminal(u, "consume hostile --json", 80), "the JSON is followed by the hint")
    check("use --format json" in on_terminal(u, "consume hostile --format jsonl", 80), "jsonl is printed silently")


def groups(u):
    for topic, readers in {"orders": ["pods"], "other": [WIDE_GROUP], "hostile": []}.items():
        listed = json.loads(u.run(f"group list --topic {topic} --json"))["groups"]
        check([g["name"] for g in listed] == readers, f"the readers of {topic}: {listed}")
    u.run("group list --topic misspelled", "misspelled", 1)
    u.run("group delete pods --dry-run", "has members", 1)
    u.run("group delete nobody --dry-run", "nobody", 1)
    u.run(f"group delete {WIDE_GROUP} --dry-run", "could be deleted")
    u.run("group list --timeout 60s", WIDE_GROUP)


def configs(u):
    u.run("topic alter hostile --replication 1 --dry-run", "could be altered")
    u.run(
        "topic alter hostile --replicas 1 --partitions 2 --give-up-order --wait -o json --dry-run", '"altered": false'
    )
    u.run("topic alter hostile --once-by key --window 1h --refuse -c retention.ms=30d")
    for setting in "once.by=key", "once.window.ms=3600000", "once.repeat=refuse", "retention.ms=2592000000":
        u.run("topic describe hostile", setting)
    for line, warnings in {
        "topic create unused -p 1 -c min.insync.replicas=3": 1,
        "topic alter unused -c flush.ms=1 -c preallocate=true": 2,
        "topic alter unused -c flush.ms=": 0,
        "config alter min.insync.replicas=2": 1,
    }.items():
        shown = on_terminal(u, line, 80)
        check(shown.count("has no effect") == warnings, f"{line}: {shown}")


def main(build):
    with Cluster(f"{build}/node/cairnd", nodes=1) as cluster:
        cluster.start()
        cluster.wait_formed()
        user = User(build, cluster, None)
        for case in start_pods, tables, findings, records, groups, configs, names, json_warnings:
            case(user)
            say(case.__name__)


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]))
