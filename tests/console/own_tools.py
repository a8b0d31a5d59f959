"""With their defaults, the command and the console lose, skip and misplace no record. Usage: own_tools.py BUILD_DIR"""

import json
import os
import pty
import subprocess
import sys
import types
import zlib
from pathlib import Path

from scene import Scene, check, same, say, wait_until

# isort: split
from mirror_reverse import Producer  # scene has put tests/integration on the path

KEYS = [f"order-{i}" for i in range(30)]
LIMIT_S = 120


def shell(s, line, status=0, says=""):
    """As in a script, a pipeline has the status of its last command."""
    path = f"{os.path.dirname(s.program)}:{os.environ['PATH']}"
    environment = {"PATH": path, "HOME": s.dir, "CAIRN_BOOTSTRAP": s.bootstrap()}
    script = 'cairn() { command cairn --timeout 60s "$@"; }\n' + line
    done = subprocess.run(
        ["bash", "-c", script], env=environment, cwd=s.dir, capture_output=True, text=True, timeout=LIMIT_S, check=False
    )
    check(done.returncode == status and says in done.stdout + done.stderr, f"{line}: {done}")
    return done


def fill(s, topic, partitions, options="", keys=KEYS):
    s.run(f"topic create {topic} --partitions {partitions}")
    s.write(topic, [{"key": key, "value": "history"} for key in keys], options)


def places(s, topic):
    return {(record["key"], record["partition"]) for record in s.read(topic)}


def by_crc32(partitions, keys=KEYS):
    return {(key, zlib.crc32(key.encode()) % partitions) for key in keys}


def add_by_both_tools(s, topic):
    s.run(f"produce {topic} -K :", stdin="".join(f"{key}:command\n" for key in KEYS))
    for key in KEYS:
        s.api(f"topics/{topic}/records", "POST", {"key": key, "value": "console"})


def keys_stay_with_their_history(s):
    for name in "murmur2", "crc32", "fnv1a":
        fill(s, name, 6, f"-X partitioner={name}")
        before = places(s, name)
        s.run(f"produce {name}", stdin="no key\n" * 500)
        add_by_both_tools(s, name)
        same(name, {place for place in places(s, name) if place[0]}, before)


def the_hash_is_found_after_growth_and_strays(s):
    fill(s, "grown", 3, "-X partitioner=crc32", [f"early-{i}" for i in range(30)])
    s.run("produce grown --fixed-key stray --partition 2", stdin="by hand\n")
    s.api("topics/grown/partitions", "POST", {"partitions": 7})
    add_by_both_tools(s, "grown")
    same("new keys", {place for place in places(s, "grown") if place[0] in KEYS}, by_crc32(7))


def an_unknown_hash_is_refused(s):
    s.run("topic create custom --partitions 5")
    s.write("custom", [{"key": k, "value": "v", "partition": i % 5} for i, k in enumerate(KEYS)], "--keep-partitions")
    shell(s, "echo v | cairn produce custom -k order-1", 1, "-X partitioner=")
    refusal = s.api("topics/custom/records", "POST", {"key": "order-1", "value": "v"}, status=400)
    check("choose a partition" in refusal["text"], refusal)
    shell(s, "echo v | cairn produce custom -k order-1 --partition 1")
    shell(s, """echo '{"value": "no key"}' | cairn produce custom --json""")
    s.api("topics/custom/records", "POST", {"key": "order-1", "value": "v", "partition": 1})


def http_produce_obeys_only_the_config(s):
    def partitions():
        body = {"records": [{"key": key, "value": 1} for key in KEYS]}
        answer = s.api("/topics/hooks", "POST", body, {"Content-Type": "application/vnd.kafka.json.v2+json"})
        return [offset["partition"] for offset in answer["offsets"]]

    stored = [json.dumps(key) for key in KEYS]
    wanted = [zlib.crc32(key.encode()) % 6 for key in stored]
    fill(s, "hooks", 6, "-X partitioner=crc32", stored)
    check(partitions() != wanted, "it has changed its hash by itself")
    s.run("topic alter hooks --config once.partitioner=crc32 --yes")
    same("with the config", partitions(), wanted)


def a_copy_keeps_partitions(s):
    def contents(topic):
        return sorted((r["partition"], r["offset"], r["key"], r["timestamp_ms"]) for r in s.read(topic))

    s.run("produce --replay", stdin='{"topic": "custom", "partition": 3, "value": "1970", "timestamp_ms": 0}')
    shell(s, "cairn topic create copy -p 5 && cairn consume custom --json | cairn produce copy --json")
    same("equal counts", contents("copy"), contents("custom"))
    fill(s, "source", 6, "-X partitioner=crc32")
    shell(s, "cairn topic create wider -p 8 && cairn consume source --json | cairn produce wider --json")
    same("other counts", places(s, "wider"), by_crc32(8))
    elsewhere = "cairn consume source --json | sed s/source/elsewhere/"
    shell(s, f"cairn topic create imported -p 6 && {elsewhere} | cairn produce imported --json")
    same("from another cluster", places(s, "imported"), by_crc32(6))
    shell(s, "cairn consume source --json | cairn produce murmur2 --json", 1, "--keep-partitions")


def a_copy_that_ends_early_fails(s):
    misspelt = """echo '{"key": "k", "value": "v", "header": []}'"""
    shell(s, f"{misspelt} | cairn produce copy --json", 1, "--input text")
    shell(s, """echo '{"value": "v", "partition": "1"}' | cairn produce copy --json""", 1, "not a whole number")
    shell(s, "cairn consume missing --json | cairn produce copy --json", 1, "the input ends early")
    fill(s, "ledger", 1)
    s.open_transaction("first", "ledger")  # creates the coordinators
    producer = Producer(types.SimpleNamespace(cluster=s), "open")
    producer.send("ledger", 0, "uncommitted")
    same("the transaction hides only its own records", len(s.read("ledger")), len(KEYS))
    s.write("ledger", [{"value": "acknowledged"}])
    copy = (
        "cairn topic create ledger-copy && cairn consume ledger --json --timeout 5s | cairn produce ledger-copy --json"
    )
    shell(s, copy, 1, "the input ends early")
    shell(s, "cairn consume ledger --count 1")
    shell(s, "cairn consume ledger --count 100", 1, "an open transaction hides")
    with s.background("consume ledger --timeout 60s", stdout=subprocess.PIPE, text=True) as waiting:
        s.run("txn abort open")
        same("after the transaction", waiting.communicate(timeout=LIMIT_S)[0].split()[-1], "acknowledged")


def a_reader_that_leaves_commits_nothing(s):
    for count in 200, 50000:
        shell(s, f"cairn topic create jobs-{count} -p 1 && seq {count} | cairn produce jobs-{count}")
        consume = f"cairn consume jobs-{count} --group jobs-{count}"
        for reader in "{ read -r line; }", "head -n 1", "{ head -n 1; sleep 1; }":
            shell(s, f"{consume} | {reader}", says="has left")
        same("the next run", shell(s, f"{consume} --count 2").stdout.split(), ["1", "2"])
        same("and the one after it", shell(s, f"{consume} --count 1 | cat").stdout.split(), ["3"])


def the_group_of_another_program_needs_an_option(s):
    consume = "cairn consume jobs-200 --group billing --count 2"
    s.commit("billing", s.api("topics/jobs-200")["id"], [10])
    shell(s, consume, 1, "--move-offsets")
    for option, wanted in ("--peek", ["11", "12"]), ("--move-offsets", ["11", "12"]), ("--peek", ["13", "14"]):
        same(option, shell(s, f"{consume} {option}").stdout.split(), wanted)
    shell(s, consume, 1, "--peek")
    for group, status in ("billing", 1), ("jobs-200", 0):
        s.run(f"group reset-offsets {group} --topic jobs-200 --to-offset 5 --no-dry-run")
        shell(s, f"cairn consume jobs-200 --group {group} --count 1", status)


def running_members_tell_whose_group_it_is(s):
    Path(s.dir, "service").write_text("client_id = billing-service\n")
    s.run("topic create idle --partitions 2")
    for group, options, status in ("ours", "", 0), ("theirs", f"-X auto_commit=false --profile {s.dir}/service", 1):
        with s.background(f"consume idle --group {group} --follow --timeout 60s {options}") as member:
            describe = f"group describe {group}"
            wait_until("it has joined", lambda line=describe: "Stable" in s.run(line, status=None), LIMIT_S)
            shell(s, f"cairn consume idle --group {group}", status)
            member.terminate()


def follow_advice(s, line):
    """Runs the commands that the refusal of `line` prints."""
    for advice in shell(s, line, 1, "exists, but").stderr.splitlines():
        if "--partitions" in advice:  # the topic has keys
            shell(s, advice, 1, "--give-up-order")
            shell(s, advice + " --give-up-order")
        elif advice.startswith("  cairn"):
            shell(s, advice)
        elif advice.startswith("Then repeat"):
            shell(s, line)
    shell(s, line, says="exists")


def if_missing_compares_the_topic(s):
    fill(s, "charges", 1)
    options = "-p 2 --once-by header:id -c retention.ms=30d -c deletion.protection=TRUE"
    follow_advice(s, f"cairn topic create charges {options} --if-missing")
    shell(s, "cairn topic create charges -p 1 -c cleanup.policy=delete --if-missing", says="exists")
    s.run("topic create events")
    for name, create in ("a", "topic create a -c schedule.target=events"), ("b", "schedule create b --target events"):
        s.run(f"topic create {name}")
        s.run(f"produce {name} --fixed-key early-{name} --header deliver_at=1000000000000", stdin="due")
        follow_advice(s, f"cairn {create} --if-missing")
    wait_until("the early timers fire", lambda: len(s.read("events")) == 2, LIMIT_S)


def retries_configure_the_topics_that_they_adopt(s):
    def limits(topic):
        configs = json.loads(s.run(f"topic describe {topic} --json"))["configs"]
        return configs.get("retention.ms"), configs.get("max.message.bytes")

    s.run("topic create late.retry")
    s.run("topic create late.failed --config retention.ms=1d")
    for group in "late", "usual":
        s.run(f"group retries {group} on --from earliest")
    same("auto-created", limits("late.retry"), limits("usual.retry"))
    same("chosen", limits("late.failed"), ("86400000", limits("usual.failed")[1]))


def a_line_that_the_terminal_has_cut_is_refused(s):
    s.run("topic create notes --partitions 1")
    ours, its = pty.openpty()
    with s.background("produce notes --timeout 60s", stdin=its, stderr=subprocess.PIPE, text=True) as process:
        os.write(ours, b"x" * 4094 + b"\n")
        wait_until("the longest whole line is stored", lambda: s.read("notes"), LIMIT_S)
        os.write(ours, b"x" * 6000 + b"\n")
        errors = process.communicate(timeout=LIMIT_S)[1]
    check(process.returncode == 1 and "4,095 bytes" in errors, errors)
    same("the records", [len(record["value"]) for record in s.read("notes")], [4094])
    os.close(ours)
    os.close(its)


def main():
    with Scene(sys.argv[1], nodes=1) as s:
        s.begin()
        for test in (
            keys_stay_with_their_history,
            the_hash_is_found_after_growth_and_strays,
            an_unknown_hash_is_refused,
            http_produce_obeys_only_the_config,
            a_copy_keeps_partitions,
            a_copy_that_ends_early_fails,
            a_reader_that_leaves_commits_nothing,
            the_group_of_another_program_needs_an_option,
            running_members_tell_whose_group_it_is,
            if_missing_compares_the_topic,
            retries_configure_the_topics_that_they_adopt,
            a_line_that_the_terminal_has_cut_is_refused,
        ):
            test(s)
            say("ok " + test.__name__)


if __name__ == "__main__":
    main()
