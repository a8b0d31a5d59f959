"""The cairn command as a Kafka user types it: flags, profiles, confirmation, units, completion and hostile names.

command_habits.py BUILD_DIR
"""

import json
import os
import pathlib
import pty
import re
import shlex
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from time import time_ns

from cluster import Cluster, check, say, wait_until
from locksmith import Locksmith

LIMIT_S = 120
HOSTILE = "g\x1b[31m\x1b]0;title\a\u009b\u202e\nforged"
HOSTILE_SHOWN = r"g\x1b[31m\x1b]0;title\x07\u009b\u202e\nforged"


class User:
    """Has a home directory of its own, and CAIRN_BOOTSTRAP names the cluster."""

    def __init__(self, build, cluster, nowhere):
        self.cluster = cluster
        self.address = cluster.bootstrap()
        self.nowhere = nowhere
        self.home = pathlib.Path(cluster.dir, "home")
        self.home.mkdir()
        path = f"{build}/client:{os.environ['PATH']}"
        self.environment = {"HOME": str(self.home), "PATH": path, "CAIRN_BOOTSTRAP": self.address, "TZ": "UTC"}

    def spawn(self, words, variables=None, **streams):
        environment = self.environment | (variables or {})
        return subprocess.run(words, env=environment, cwd=self.home, timeout=LIMIT_S, text=True, check=False, **streams)

    def run(self, line, says="", code=0, stdin="", **variables):
        """Returns the standard output."""
        words = ["cairn", "--timeout", "60s", *shlex.split(line)]
        done = self.spawn(words, variables, input=stdin, capture_output=True)
        said = done.stdout + done.stderr
        check(done.returncode == code and says in said, f"cairn {line}: {done.returncode}, {said!r}; wanted {says!r}")
        check("\x1b" not in said and "\nforged" not in said, f"cairn {line} prints control characters: {said!r}")
        return done.stdout

    def at_terminal(self, line, answer=""):
        """Returns the exit status, and what the terminal shows."""
        master, slave = pty.openpty()
        os.write(master, answer.encode() + b"\n")
        done = self.spawn(["cairn", "--timeout", "60s", *shlex.split(line)], stdin=slave, stdout=slave, stderr=slave)
        os.write(slave, b"<end>")
        shown = b""
        while not shown.endswith(b"<end>"):
            shown += os.read(master, 65536)
        os.close(master)
        os.close(slave)
        return done.returncode, shown.decode()

    def topics(self, more=""):
        return [t["name"] for t in json.loads(self.run("topic list --json " + more))]


def kafka_flags(u):
    u.run(f"topic create --topic orders --replication-factor 1 --partitions 2 --bootstrap-server={u.address}")
    u.run("topic create orders --if-not-exists", "exists")
    u.run("produce orders --partition 0", stdin="a\nb\nc\n")
    check(u.run("consume orders --from-beginning --max-messages 2") == "a\nb\n", "consume with Kafka's flags")
    u.run("topic create keyed --replicas 1 --partitions 1")
    u.run("produce keyed -k ann", stdin="a:1\n")
    u.run("produce keyed --fixed-key ann -K : --key-optional", stdin="b:2\n3\n")
    u.run("produce keyed --key :", "did you mean --fixed-key KEY, or --key-delimiter", 2, stdin="x:0\n")
    u.run("produce keyed --key-delimiter :", stdin="c:4\n")
    u.run("produce keyed -k d -o json", stdin='{"value":"5"}\n')
    check(u.run("consume keyed --format %k=%v,") == 'ann=a:1,b=2,ann=3,c=4,d={"value":"5"},', "the keys")
    u.run("topic delete keyed --purge")
    u.run("topic create abbreviated --replicat 1 --con retention.ms=5 --dry-run", "could be created")
    u.run("topic describe --topic orders other", "one topic at a time", 2)
    u.run("topic create x --partitons 3", "did you mean --partitions?", 2)
    u.run("topic list --boostrap-server x", "did you mean --bootstrap-server?", 2)
    for typed, meant in {"tpoic lsit": "topic list", "create topic": "topic create", "comsume": "consume"}.items():
        u.run(typed, f'"\n  did you mean: cairn {meant}\nTry', 2)
    for line, says in {
        "topic delte": "To list the commands: cairn topic --help",
        "acl alow": "To list the commands: cairn acl --help",
        "acl allow ann --reed t": "--help lists its options",
        "acl disallow": "cairn acl deny",
        "topic undo": "cairn topic undelete",
        "config unset x": "cairn config alter NAME=",
        "topic alter t retention.ms=1": "--config retention.ms=1",
        "node log-level debug": "NODE comes first",
        "node drain x": ": NODE: ",
    }.items():
        u.run(line, says, 2)
    u.run("node undrain 9", "undrain node 9", 1)


def topic_list(u):
    for name in ("orders-us", "audit", "orders-eu"):
        u.run("topic create -p 1 " + name)
    check(u.topics() == ["audit", "orders", "orders-eu", "orders-us"], f"not sorted: {u.topics()}")
    check(u.topics("'orders-*'") == ["orders-eu", "orders-us"], "a pattern")
    check(u.topics("--regex 'orders(-eu)?'") == ["orders", "orders-eu"], "a regular expression")
    check(u.topics(r"--regex 'orders-\D+'") == ["orders-eu", "orders-us"], "a Perl class")
    u.run("topic list --regex '('", "regular expression", 2)


def typed_values(u):
    reset = "group reset-offsets g --topic orders:0 "
    for time in ("2026-02-30", "2026", "2026-03-01T12:00:00+25:00"):
        u.run(reset + "--to-datetime " + time, "is not a time", 2)
    u.run(reset + "--to-datetime 1772366400", "1772366400000", 2)
    u.run(reset + "--to-datetime '2026-03-01 12:00:00'", "taken as UTC")
    u.run(reset + "--to-datetime 2026-03-01T12:00:00", "taken as UTC", TZ="CET-1")
    u.run(reset + "--by-duration PT1H")
    u.run("consume orders --until 2026", "for the year, write 2026-01-01")
    u.run("consume orders --until 600", "600 seconds ago")
    u.run("consume orders --time 600", "write --time -600s", 2)
    u.run("topic list --timeout 30000", "30000 seconds")
    u.run("topic create w --once-by key --window 604800000", "needs a unit", 2)
    u.run("topic create z --partitions 0 --replication 0 --dry-run", "could be created")
    plan = json.loads(u.run("rebalance plan --json"))
    plan["moves"] = [{"topic": "orders", "partition": "1", "to": [1], "id": 1, "revision": 1}]
    (u.home / "plan.json").write_text(json.dumps(plan))
    u.run("rebalance apply plan.json --yes", '"partition" is missing or invalid', 1)


def configs(u):
    u.run("topic create units -p 1 --config retention.ms=1h30m --config retention.bytes=2GB")
    u.run("topic alter units --config segment.ms=P1D")
    u.run("config set message.max.bytes=2m")
    shown = u.run("topic describe units")
    for line in (
        "retention.ms=5400000  (topic)",
        "retention.bytes=2000000000  (topic)",
        "segment.ms=86400000  (topic)",
        "max.message.bytes=2097152  (cluster)",
        "cleanup.policy=delete  (default)",
    ):
        check(f"  {line}\n" in shown and "flush.ms" not in shown, f"topic describe lacks {line}: {shown}")
    u.run("topic describe units --all-configs", "flush.ms=")
    for wrong in ("retention.ms=2GB", "retention.bytes=7d", "retention.ms=1M", """'retention.ms="5"'"""):
        u.run("topic alter units --config " + wrong, "retention.", 1)
    u.run("topic delete units", "cairn topic undelete units")
    u.run("topic create units")
    u.run("topic undelete units --replace", 'see "cairn topic list --deleted"')
    u.run("topic delete units")


def delete_records(u):
    u.run("topic create log -p 2 --config retention.ms=-1")
    lines = "".join(json.dumps({"value": str(n), "timestamp_ms": 1583064000000 + n * 1000}) + "\n" for n in range(5))
    for partition in (0, 1):
        u.run(f"produce log --input json --partition {partition}", stdin=lines)

    def left():
        return ["".join(u.run(f"consume log --partition {partition}").split()) for partition in (0, 1)]

    u.run("topic delete-records log", "which records?", 2)
    u.run("topic delete-records log --all --partition 2", "from 0 to 1", 2)
    u.run("topic delete-records log --before-offset 6", "Nothing was deleted", 1)
    u.run("topic delete-records log --all --dry-run", "nothing was deleted")
    code, shown = u.at_terminal("topic delete-records log --all", "n")
    check(code == 1 and "up to 10 records" in shown and left() == ["01234", "01234"], f"after no: {shown}")
    u.run("topic delete-records log --time 2020-03-01T13:00:01+0100")
    u.run("topic delete-records log --partition 1 --before-offset 3")
    check(left() == ["1234", "34"], f"records left: {left()}")
    u.run("topic alter log --config cleanup.policy=compact --yes")
    u.run("topic delete-records log --all", "cleanup.policy", 1)
    u.run("topic alter log --config cleanup.policy=compact,delete")
    u.run("topic delete-records log --all")
    check(left() == ["", ""], f"records left: {left()}")
    u.run("topic delete log")


def chosen_spellings(u):
    u.run("topic create timed -p 1 --dry-run", "could be created")
    u.run("topic create timed -p 1")
    u.run("topic alter-config timed --set retention.ms=-1", "Altered")
    lines = "".join(json.dumps({"value": str(n), "timestamp_ms": 1583064000000 + n * 1000}) + "\n" for n in range(3))
    u.run("topic produce timed --input json", stdin=lines)
    time = "--time 2020-03-01T12:00:01Z"
    check(u.run(f"topic consume timed {time}") == "1\n2\n", "consume --time")
    check(u.run("consume timed --time -1h") == "", "an age does not filter")
    for command in "consume timed", "dead discard timer --yes", "dead redrive timer", "topic delete-records timed":
        u.run(command + " --time 2h", "write --time -2h", code=2)
    u.run("topic delete-records timed --all --timeo 90s --dry-run")
    for option, offset, executed in (time + " --no-dry-run", 1, True), ("--time -1h --yes", 3, False):
        reset = json.loads(u.run(f"group reset-offsets timer --topic timed {option} --json"))
        check((reset["offsets"][0]["new"], reset["executed"]) == (offset, executed), f"{option}: {reset}")
    u.run("group lag timer", "2 records behind")
    u.run(f"topic delete-records timed {time}")
    check(u.run("consume timed") == "1\n2\n", "delete-records --time")
    u.run("node undrain 1 --no-wait")
    u.run("rebalance apply --yes --wait")
    u.run("backup now --no-wait", "backups are off", 1)
    u.run("group delete timer")
    u.run("topic delete timed")


def several_topics(u):
    for name in ("a", "b", "c", "kept -c deletion.protection=true"):
        u.run("topic create -p 1 " + name)
    u.run("topic delete a kept absent --dry-run", "1 of 3 topics could be deleted", 1)
    u.run("config alter delete.topic.enable=false")
    for line in "topic delete a --dry-run", "topic delete a --purge":
        u.run(line, "delete.topic.enable=", 1)
    u.run("config alter delete.topic.enable=true")
    results = json.loads(u.run("topic delete a absent kept b a --json", '"text":', 1))
    wanted = [("a", True, None), ("absent", False, "UNKNOWN_TOPIC"), ("kept", False, "REFUSED"), ("b", True, None)]
    check([(r["topic"], r["deleted"], r.get("error")) for r in results] == wanted, f"results: {results}")
    u.run("topic delete absent --json", '{"error":"UNKNOWN_TOPIC","status":1,', 1)
    u.run(f"topic delete c kept -b {u.nowhere} --timeout 200ms", '"kept" was skipped', 3)
    u.run("topic alter kept -c deletion.protection=false")
    check(u.run("topic delete c kept") == "Deleted topic c.\nDeleted topic kept.\n", "a line for each topic")


def totals_and_offsets(u):
    def lag():
        return {g["name"]: g["lag"] for g in json.loads(u.run("group list --json"))["groups"]}["reader"]

    def size():
        return json.loads(u.run("topic list big --json"))[0]["bytes"]

    u.run("topic create big -p 2")
    u.run("topic create busy -p 1")
    for partition, count in enumerate((3, 4)):
        u.run(f"produce big -p {partition}", stdin=("x" * 1000 + "\n") * count)
    u.run("group reset-offsets reader -t big -t busy --to-earliest --no-dry-run")
    wait_until("the lag and the size are known", lambda: lag() == 7 and size(), LIMIT_S, 0.2)
    check(size() == sum(p["bytes"] for p in json.loads(u.run("topic describe big --json"))["partitions"]), "size")
    row = r"big +2 +1 +7\.\d kB\n.*reader +Empty +\S+ +1 +classic +7 +(keeping up|stopped)\n"
    wait_until("the tables end with them", lambda: re.search(row, u.run("topic list") + u.run("group list"), re.S), 60)

    u.run("group delete-offsets reader -t big:0,5", "no committed offset in big/5", 1)
    u.run("group delete-offsets reader -t big --dry-run", "would be deleted")
    check(u.at_terminal("group delete-offsets reader -t big", "n")[0] == 1, "it does not ask")
    u.run("group offset-delete reader -t big:0")
    wait_until("one partition is left", lambda: lag() == 4, LIMIT_S, 0.2)
    words = ["cairn", "consume", "busy", "--group", "reader", "--follow"]
    with subprocess.Popen(words, env=u.environment, stderr=subprocess.DEVNULL) as member:
        try:
            wait_until("the member has joined", lambda: "Stable" in u.run("group list"), LIMIT_S, 0.2)
            u.run("group delete-offsets reader -t busy --dry-run", "1 of 1 offsets could not be deleted", 1)
            u.run("group delete-offsets reader -t big --dry-run", "would be deleted")
            offsets = json.loads(u.run("group delete-offsets reader --all-topics --json", "1 of 2", 1))["offsets"]
        finally:
            member.terminate()
    results = sorted((p["topic"], p["deleted"], p["error"]) for p in offsets)
    check(results == [("big", True, None), ("busy", False, "SUBSCRIBED")], f"results: {results}")
    delete = ["cairn", "group", "delete", "reader"]
    wait_until("the member has left", lambda: u.spawn(delete, input="", capture_output=True).returncode == 0, LIMIT_S)
    u.run("topic delete big busy")


def bench_progress(u):
    u.run("bench produce --records 16 --rate 10 --partitions 1", " %  0:")
    u.run("topic delete cairn-bench")


def profiles(u):
    elsewhere = {"CAIRN_BOOTSTRAP": u.nowhere}
    (u.home / "file").write_text(f"bootstrap = {u.nowhere}\n")
    u.run("--profile file topic delete audit --timeout 200ms", f"Cluster: {u.nowhere} (profile file)", 3)
    u.run(f"--profile file topic list -b {u.address}", "audit")
    u.run(f"profile create here -b {u.address} -X client_id=me")
    u.run(f"context create there -b {u.nowhere}")
    u.run("profile create here", "File exists", 1)
    u.run("profile create wrong -X nonsense=1", "nonsense", 2)
    u.run("profile create ../up", "not allowed", 2)
    check((u.home / ".config/cairn/profiles/here").stat().st_mode & 0o077 == 0, "others can read a profile")
    u.run("--context here topic list", "audit", **elsewhere)
    u.run("topic list", "audit", CAIRN_PROFILE="here", CAIRN_BOOTSTRAP="")
    u.run("--profile missing topic list", "cairn profile list", 2)
    u.run("profile use here", "CAIRN_BOOTSTRAP overrides")
    u.run("topic list", "audit", CAIRN_BOOTSTRAP="")
    u.run("topic list --timeout 200ms", u.nowhere, 3, **elsewhere)
    listed = [(p["name"], p["current"], p["bootstrap"]) for p in json.loads(u.run("profile list --json"))["profiles"]]
    check(listed == [("here", True, u.address), ("there", False, u.nowhere)], f"profiles: {listed}")
    (u.home / "there").touch()
    u.run("--profile there topic list", "both a profile and a file", 2)
    u.run("profile delete here", "no current profile")
    u.run("topic list", "audit")


def doubtful_input(u):
    u.run("user verifier", "first line is the password", stdin="# production\r\nsecret\r\n")
    u.run("user verifier", "quotes are part of the password", stdin='"secret"\n')
    u.run("topic create mixed")
    u.run("produce mixed", "line 2 has a zero byte", 1, stdin="a\r\nb\0\r\0\n")
    u.run("topic delete-records mixed --time 20200101000000", "is not a time", 2)
    (u.home / "short.json").write_text('{"type": "string", "maxLength": 2}')
    u.run("schema register short-value --file short.json", "detected the schema type JSON")
    (u.home / "sample.json").write_text('{"id": 7}')
    code, shown = u.at_terminal("schema register sample-value --file sample.json")
    check(code == 1 and "holds no schema" in shown, f"a sample record is registered at a terminal: {shown}")
    (u.home / "other").write_text(f"bootstrap = {u.nowhere}\n")
    u.run("topic delete mixed", "CAIRN_BOOTSTRAP overrides", CAIRN_PROFILE="./other")


def comments_before_json_lines(u):
    u.run("topic create commented -p 1")
    (u.home / "heading").write_text("# exported on Monday\n\n")
    u.run("produce commented --json heading -", stdin='// by ann\r\n{"key": "k", "value": "v"}\n')
    u.run("produce commented --json heading -", "not a JSON record", stdin="text\n")
    stored = u.run("consume commented --format '%k|%v;'")
    check(stored == "k|v;|# exported on Monday;|;|text;", f"the topic has {stored}")
    u.run("topic delete commented")


def confirmation(u):
    u.run(f"profile create careful -b {u.address} -X confirm=true")
    u.run("profile use careful")
    for line in (
        "topic delete audit",
        "group delete g",
        "group reset-offsets g --topic orders --to-latest --execute",
        "user delete ann",
        "acl revoke ann --read orders",
        "schema delete s",
        "txn abort t",
    ):
        code, shown = u.at_terminal(line, "n")
        check(code == 1 and f"Cluster: {u.address}" in shown and "Nothing was changed" in shown, f"{line}: {shown}")
    check(u.at_terminal("topic delete audit", "y")[0] == 0, "yes does not delete")
    check(u.at_terminal("topic delete orders-eu --yes", "n")[0] == 0, "--yes asks")
    u.run("topic delete orders-us", f"Cluster: {u.address} (CAIRN_BOOTSTRAP)")
    u.run("profile delete careful")
    u.run("topic create scratch -p 1")
    check(u.at_terminal("topic delete scratch", "n")[0] == 0, "it asks without confirm = true")
    check(u.topics() == ["orders"], f"topics after deleting: {u.topics()}")


def losses_through_configs(u):
    def losses(line):
        found = json.loads(u.run(line + " --dry-run --json"))["losses"]
        return [(x["topic"], x["records"], x["counted"]) for x in found]

    u.run("topic create own -p 2 -c retention.ms=-1 -c retention.by.timestamp=true")
    u.run("topic create heir -p 1")
    u.run("topic create gone -p 1")
    u.run("topic delete gone")
    u.run("topic create ahead -p 1 -c retention.ms=-1")
    u.run("topic create keyed -p 1 -c cleanup.policy=compact")
    future = json.dumps({"value": "future", "timestamp_ms": time_ns() // 10**6 + 3_000_000}) + "\n"
    old = json.dumps({"value": "old", "timestamp_ms": 1583064000000}) + "\n"
    for line in old, future:
        u.run("produce ahead --input json", stdin=line)
    shorter = "topic alter ahead -c retention.ms=1"
    wait_until("the later time counts", lambda: losses(shorter) == [("ahead", 1, True)], LIMIT_S)
    for lines in old * 3, '{"value": "new"}\n':
        u.run("produce own --input json -p 0", stdin=lines)
    u.run("produce heir", stdin="a\nb\n")
    wait_until("heir is counted", lambda: ("heir", 2, True) in losses("config alter log.retention.ms=7"), LIMIT_S)
    wait_until("own is counted", lambda: losses("topic alter own -c retention.ms=1d") == [("own", 3, True)], LIMIT_S)
    for change, wanted in {
        "own -c retention.ms=": [("own", 3, True)],
        "own -c cleanup.policy=compact": [("own", 0, False)],
        "own -c retention.ms=-1 -c retention.ms=1d": [("own", 3, True)],
        "own -c retention.ms=1d -c retention.ms=-1": [],
        "ahead -c retention.ms=1d": [("ahead", 0, True)],
        "ahead -c retention.ms=1d -c retention.by.timestamp=true": [("ahead", 1, True)],
        "keyed -c segment.ms=1s": [("keyed", 0, False)],
        "keyed -c segment.bytes=1000": [("keyed", 0, False)],
        "keyed -c max.compaction.lag.ms=1h": [("keyed", 0, False)],
        "keyed -c min.cleanable.dirty.ratio=0.1": [("keyed", 0, False)],
        "heir -c segment.ms=1s": [],
        "heir -c retention.ms=8d -c max.message.bytes=2m": [],
    }.items():
        check(losses("topic alter " + change) == wanted, f"{change}: {losses('topic alter ' + change)}")
    check("own" not in [x[0] for x in losses("config alter log.retention.ms=7")], "its own value protects a topic")
    check(("gone", None, False) in losses("config alter log.retention.bytes=1"), "a deleted topic is not named")
    check(not losses("config alter log.retention.ms=7 log.retention.ms=30d"), "the last value counts")
    u.run("topic alter own -c retention.bytes=1 --dry-run", "(up to 3 records now)")
    declared = "topics: [{name: %s, configs: {%s}}]"
    u.run("apply - --dry-run", "(up to 3 records now)", stdin=declared % ("own", "retention.ms: 1d"))
    u.run("apply - --dry-run", "topic gone: it can still be undeleted", stdin="configs: {log.retention.bytes: 1}")
    u.run("apply -", "Applied", stdin=declared % ("keyed", "cleanup.policy: compact, segment.ms: 1s"))
    u.run("config alter deleted.topic.retention.ms=0 --dry-run", "of them now")
    u.run(f"profile create careful -b {u.address} -X confirm=true")
    for line, says in {
        "topic alter own -c retention.ms=7": "deletes records",
        "cluster config set log.retention.ms 7": "up to 2 records",
        "topic alter heir -c cleanup.policy=compact": "cannot be counted",
        "topic alter heir -c retention.bytes=0": "up to 2 records",
        "topic alter heir -c once.partitioner=crc32 --profile careful": "moves keys",
        "mirror alter m --copy-configs retention.ms": "cannot tell",
        "mirror alter m --local-configs retention.ms": "their own retention.ms at once",
    }.items():
        code, shown = u.at_terminal(line, "n")
        check(code == 1 and says in shown and "Nothing was changed" in shown, f"{line}: {shown}")
    u.run("topic alter own -c retention.ms=1d -c no.such.key=1", "no.such.key", 1)
    for line in "-c retention.ms=9d --profile careful", "-c retention.ms=8d --profile careful -y", "-c retention.ms=7d":
        check(u.at_terminal("topic alter heir " + line, "n")[0] == 0, f"{line} asks")
    for name, retention in ("own", "1d"), ("heir", "2d"):
        (u.home / f"{name}.yaml").write_text(declared % (name, f"retention.ms: {retention}"))
    check(u.at_terminal("apply own.yaml --allow-data-loss --profile careful", "n")[0] == 1, "apply does not ask")
    u.run("produce keyed --input json", stdin='{"key": "k", "value": "a"}\n')
    for line in (
        "topic alter heir -c retention.ms=3d",
        "topic alter heir -c retention.bytes=1G",
        "topic alter keyed -c segment.ms=500",
        "topic alter keyed -c cleanup.policy=compact,delete",
        "topic alter keyed -c retention.ms=3d",
        "apply heir.yaml --allow-data-loss",
        "config alter log.roll.ms=1h log.retention.bytes=1G",
        "config alter deleted.topic.retention.ms=50m",
    ):
        code, shown = u.at_terminal(line + " --profile careful", "n")
        check(code == 0, f"{line} deletes nothing, but asks: {shown}")
    u.run("config alter log.roll.ms= log.retention.bytes= deleted.topic.retention.ms=")
    u.run("topic alter own -c once.partitioner=crc32", "moves keys")
    u.run("topic alter own -c retention.ms=1d", "confirm with --yes", 2)
    u.run("topic alter own -c retention.ms=1d --yes", "warning: topic own: this change deletes records")
    u.run("topic alter heir -c deletion.protection=true")
    u.run("topic alter heir -c retention.ms=1", "deletion.protection=false", 1)
    u.run("topic alter heir -c retention.ms=1 -c deletion.protection=false --yes", "up to 2 records")
    wait_until("they go at once", lambda: u.run("consume heir") == "", LIMIT_S)
    u.run("profile delete careful")
    u.run("topic delete own heir ahead keyed")


def views(u):
    for line in "node list", "node describe 1", "cluster describe":
        check(re.search(r"(?m)^ *1 .* alive +leader ", u.run(line)), f"{line} does not show the metadata leader")
    u.run("node describe 2", "not part of the cluster", 1)
    u.run("cluster describe", u.cluster.kafka_bootstrap())
    for name, value in {"num.partitions": r"\d+", "listener.*.tls": "off", "heal.enable": "true"}.items():
        check(re.search(rf" {value} +default +{value}\n", u.run("config get " + name)), f"the default of {name}")
    u.run("config alter group.r.retries.enable=true")
    for name, value in {"w.share.delivery.count.limit": "5", "r.share.delivery.count.limit": "24"}.items():
        check(json.loads(u.run(f"config get group.{name} --json"))[0]["effective"] == value, f"group.{name}")
    u.run("config get group.r.errors.deadletterqueue.topic.name", " dlq.r ")
    u.run("config alter group.r.retries.enable=")
    u.run("topic create later -c schedule.target=orders")
    u.run("topic describe later", "cleanup.policy=compact  (schedule)")
    u.run("topic delete later")
    u.run("profile create long -X client_id=" + "x" * 40)
    u.run("client list --profile long -b " + u.address, "/" + "x" * 40 + '"')
    u.run("profile delete long")


def log_level(u):
    u.run("node log-level 1 debug", "debug until it restarts")
    check(json.loads(u.run("node log-level 1 --json")) == {"node": 1, "level": "debug"}, "the level is not kept")
    u.run("node log-level 1 trace", "not a log level", 2)
    u.run("node log-level 2 warn", "not part of the cluster", 1)
    for level in "ERROR", "info":
        u.run("node log-level 1 " + level)
    wait_until("the changes are logged", lambda: "call=log_level outcome=done" in u.cluster.nodes[1].log(), LIMIT_S)
    wait_until("also the quiet one", lambda: "changed from=debug to=error" in u.cluster.nodes[1].log(), LIMIT_S)


def hostile_names(u):
    name = shlex.quote(HOSTILE)
    u.run(f"group reset-offsets {name} --topic orders --to-earliest --execute", HOSTILE_SHOWN)
    u.run(f"group describe {name}", HOSTILE_SHOWN)
    u.run("group list", HOSTILE_SHOWN)
    u.run(f"group delete {name} --dry-run", HOSTILE_SHOWN + " could be deleted")
    u.run(f"group delete-offsets {name} --all-topics --dry-run", "would be deleted")
    for character in "\x1b", "\n", "\u009b", "\u202e":
        u.run(f"config alter 'cluster.name=live{character}'", "warning: cluster.name has a control character")
        shown = u.run("config describe cluster.name")
        check("live\\" in shown, f"the name is not escaped: {shown!r}")
    check("warning" not in u.run("config alter 'cluster.name=Zürich 本番'"), "an ordinary name has a warning")
    u.run(f"txn describe {name}", code=1)
    u.run(f"schema show {name}", code=1)
    u.run(f"topic list --timeout {name}", HOSTILE_SHOWN, 2)
    u.run(name, HOSTILE_SHOWN, 2)
    shown = u.at_terminal("group list")[1]
    check("\x1b[1mGROUP" in shown and HOSTILE_SHOWN in shown, f"colours of the table: {shown!r}")
    u.run("group reset-offsets ali\u200bce --topic orders --to-earliest --execute")
    u.run("group list", "ali\u200bce")
    check(r"ali\u200bce" in u.at_terminal("group list")[1], "an invisible character is not shown")
    shown = u.at_terminal("group list --json")[1].removesuffix("<end>")
    check(shown.isascii() and json.loads(shown) == json.loads(u.run("group list --json")), shown)
    u.run("group delete ali\u200bce")


def hostile_schema(u):
    """JSON escapes ESC itself, but not the one-character CSI, DEL or a direction override."""
    raw, visible = "\u009b31m\x7f\u202e", r"\u009b31m\x7f\u202e"
    for version in (1, 2):
        schema = {"title": raw, "description": f"{raw} {version}", "type": "string"}
        u.run("schema register hostile --type JSON", f"version {version}", stdin=json.dumps(schema))
    for command, count in (("show", 2), ("diff", 3)):
        status, shown = u.at_terminal(f"schema {command} hostile")
        lines = [line for line in shown.split("\r\n") if visible in line]
        check(status == 0 and len(lines) == count, f"schema {command} at a terminal: {shown!r}")
        piped = u.run(f"schema {command} hostile")
        check(piped.count(raw) == count, f"schema {command} in a pipe: {piped!r}")


def completion(u):
    u.run("group reset-offsets 'b $(touch hit)' --topic orders --to-earliest --execute")
    script = (
        '. <(cairn completion bash); COMP_WORDS=(cairn "$@") COMP_CWORD=$#; _cairn cairn "${!#}"; echo ${COMPREPLY[@]}'
    )
    host, port = u.address.split(":")

    def offers(words, wanted, **variables):
        # A completion gives up after 2 s, which a busy machine may need.
        said = [""]

        def offered():
            said[0] = u.spawn(words, variables, capture_output=True).stdout.strip()
            return said[0] == wanted

        check(any(offered() for _ in range(20)), f"{words[3:]} offers {said[0]!r}, not {wanted!r}")

    for words, wanted in (
        (["topic", "describe", "or"], "orders"),
        (["consume", "or"], "orders"),
        (["produce", "--topic", "=", "or"], "orders"),
        (["consume", "-g", ""], r"b\ \$\(touch\ hit\)"),
        (["topic", "create", "or"], ""),
        (["--profile", "t"], "there"),
    ):
        offers(["bash", "-c", script, "bash", *words], wanted)
    words = ["-b", host, ":", port, "topic", "delete", ""]
    offers(["bash", "-c", script, "bash", *words], "orders", CAIRN_BOOTSTRAP=u.nowhere)
    offers(["fish", "-Nc", "cairn completion fish | source; complete -C 'cairn group lag b'"], "b $(touch hit)")
    zsh = "_describe() { print -rl -- ${(P)2} }; compdef() { }; . <(cairn completion zsh); words=(cairn $@)"
    offers(["zsh", "-fc", zsh + "; CURRENT=$#words; _cairn", "zsh", "topic", "alter", "o"], "orders")
    check(not (u.home / "hit").exists(), "completion has run the name of a group")


def kafka_port(u):
    kafka = u.cluster.kafka_bootstrap()
    u.run("topic list -b " + kafka.replace("127.0.0.1", "localhost"), "orders")
    u.run("produce orders --partition 1 -X linger_ms=1s", stdin="d\n", CAIRN_BOOTSTRAP=kafka)
    check(u.run("consume orders --partition 1", CAIRN_BOOTSTRAP=kafka) == "d\n", "consume through the Kafka port")
    u.run("cluster status", kafka, CAIRN_BOOTSTRAP=kafka)
    u.run("user create root --admin", stdin="a-long-password\n")
    u.run("config set listener.kafka.authentication=required --force")
    u.run("topic list", "authenticat", 1, CAIRN_BOOTSTRAP=kafka)
    u.run(f"profile create root -b {kafka} -X user=root -X password=a-long-password")
    u.run("topic list --profile root", "orders")
    u.run("profile delete root")


def kafka_port_with_certificate(build):
    with Locksmith.of_new_cluster(build, 1) as smith:
        smith.encrypt()
        smith.run("cluster cert --dir certs --client ann")
        files = {
            "tls_cert_file": smith.certs / "client-ann/client.crt",
            "tls_key_file": smith.certs / "client-ann/client.key",
        }
        smith.profile("ann", tls_ca_file=smith.authority, **files)
        clients = json.loads(smith.run("client list --json -b " + smith.cluster.kafka_bootstrap(), "ann"))["clients"]
        check(any(c["listener"] == "kafka" and "CN=ann" in c.values() for c in clients), f"clients: {clients}")


def limited_user(build):
    with Locksmith.of_new_cluster(build, 1) as smith:

        def lags():
            return {g["name"]: g["lag"] for g in json.loads(smith.run("group list --json", "low"))["groups"]}

        for topic in ("seen", "hidden"):
            smith.run("topic create -p 1 " + topic)
            smith.run("produce " + topic, stdin="a\nb\n")
        smith.run("group reset-offsets both -t seen -t hidden --to-earliest --no-dry-run")
        smith.run("group reset-offsets both -t seen --to-latest --no-dry-run")
        smith.run("group reset-offsets one -t seen --to-earliest --no-dry-run")
        smith.run("user create root --admin", stdin="a-long-password\n")
        smith.run("user create low", stdin="a-long-password\n")
        smith.profile("low", user="low", password="a-long-password")
        smith.run("acl allow low --read seen --describe group:both --describe group:one")
        smith.set("authentication=optional authorization=enforce --force")
        wait_until("only the whole lag is shown", lambda: lags() == {"both": None, "one": 2}, LIMIT_S, 0.5)
        shown = smith.run("group lag both", "low", says="may not describe")
        check("Status: unknown.\nat least 0 records" in shown, shown)
        for verb in ("lag", "describe"):
            documents = [json.loads(smith.run(f"group {verb} {group} --json", "low")) for group in ("both", "one")]
            check([document["topics_hidden"] for document in documents] == [True, False], documents)
        lines = ("group delete-offsets one -t seen", "topic delete seen")
        for line in lines:
            smith.run(line + " --dry-run", "low", 1, "may not delete")
        smith.run("acl allow low --alter-configs cluster")
        smith.run("config alter log.retention.ms=1d --dry-run", "low", says="you may not read its configs")
        smith.run("config alter deleted.topic.retention.ms=0 --dry-run", "low", says="that ACLs hide from you")
        smith.run("acl allow low --delete seen --delete group:one")
        smith.run("topic delete seen --dry-run", "low", 1, "describe-configs")
        smith.run("acl allow low --describe-configs seen")
        for line in lines:
            smith.run(line + " --dry-run", "low", says="be deleted")
            smith.run(line, "low")


def warnings_of_changes(u):
    two, large = "warning: a partition with two replicas", "refuses batches above 16 MiB"
    u.run("topic create pair -r 2 --dry-run", two)
    u.run("apply - --dry-run", "with two replicas", stdin="topics: [{name: pair, replication: 2}]")
    u.run("apply - --dry-run", "with two replicas", stdin="configs: {default.replication.factor: 2}")
    u.run("apply - --dry-run", large, stdin="topics: [{name: pair, configs: {max.message.bytes: 17M}}]")
    u.run("config alter message.max.bytes=17M --dry-run", large)
    u.run("config alter default.replication.factor=2", two)
    u.run("topic create pair -p 1", two)
    u.run("topic alter pair -c max.message.bytes=17M", large)
    u.run("config alter default.replication.factor=")
    u.run("topic delete pair --purge --yes")


def lagging_replica(u):
    def said(line):
        words = ["cairn", *line.split(), "-b", u.cluster.nodes[1].address]
        return u.spawn(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout

    def last_columns():
        return [sorted(column.split(",")) for column in said("topic describe t").split()[-2:]]

    u.cluster.create_topic("t", partitions=1, replication=1)
    wait_until("it warns of the racks", lambda: "2 of 3 racks" in said("node decommission 3 --dry-run"), LIMIT_S, 0.2)
    u.run("topic alter t --replicas 3 --wait", "Altered")
    u.run("rebalance resume --wait", "have finished")
    wait_until("all replicas are in sync", lambda: last_columns() == [["1", "2", "3"], ["-"]], LIMIT_S, 0.2)
    for address in u.cluster.nodes[1].address, f"unix:{u.cluster.nodes[1].data_dir}/admin.sock":
        u.run("node log-level 2 warn -b " + address, "Node 2 has the log level warn")
    u.cluster.nodes[3].stop()
    with ThreadPoolExecutor() as pool:  # before the other nodes have noticed
        shown = "".join(pool.map(said, ("partition list --under-replicated", "cluster describe", "node list")))
    u.cluster.nodes[3].kill()
    check("No partitions" not in shown and not re.search(r"(?m)^ +3 .* alive ", shown), shown)
    wait_until("node 3 lags", lambda: last_columns() == [["1", "2"], ["3"]], LIMIT_S, 0.2)
    wait_until("both views agree", lambda: "IN-SYNC" in said("partition list --under-replicated"), LIMIT_S, 0.2)
    wait_until("the size is known", lambda: u.run("topic list").endswith(" B\n"), LIMIT_S, 0.2)


def main(build):
    with Cluster(f"{build}/node/cairnd", nodes=1) as cluster, socket.socket() as nobody:
        nobody.bind(("127.0.0.1", 0))
        cluster.start()
        cluster.wait_formed()
        user = User(build, cluster, f"127.0.0.1:{nobody.getsockname()[1]}")
        for case in (
            kafka_flags,
            topic_list,
            typed_values,
            configs,
            delete_records,
            chosen_spellings,
            several_topics,
            totals_and_offsets,
            bench_progress,
            profiles,
            comments_before_json_lines,
            confirmation,
            losses_through_configs,
            views,
            log_level,
            hostile_names,
            hostile_schema,
            completion,
            kafka_port,
            doubtful_input,
        ):
            case(user)
            say(case.__name__)
    with Cluster(f"{build}/node/cairnd", nodes=3) as cluster:
        for number, node in cluster.nodes.items():
            node.config["node.rack"] = f"rack{number}"
        cluster.start()
        cluster.wait_formed(limit_s=LIMIT_S)
        user = User(build, cluster, None)
        warnings_of_changes(user)
        lagging_replica(user)
    kafka_port_with_certificate(build)
    limited_user(build)


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]))
