"""Timers from the HTTP APIs: their keys, partitions and delays, the list of pending ones, and what errors may name.

schedule_timers.py BUILD_DIR
"""

import base64
import json
import re
import shlex
import subprocess
import sys
import time
import urllib.error
import urllib.request
import zlib
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, check, say, wait_until
from schedule_commands import HOUR_MS, LIMIT_S, arrived, await_finding, await_status, get, new_pair, same


def post(cairn, path, body, content_type="application/json"):
    address = dict(line.split() for line in Path(cairn.cluster.nodes[1].data_dir, "addresses").read_text().splitlines())
    request = urllib.request.Request(
        f"http://{address['http']}/{path}", json.dumps(body).encode(), {"Content-Type": content_type}
    )
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        return json.load(error)


def produce(cairn, topic, records, kind="json", **fields):
    """Returns the error of each record, or None."""
    answer = post(cairn, f"topics/{topic}", {"records": records, **fields}, f"application/vnd.kafka.{kind}.v2+json")
    check("offsets" in answer, answer)
    return [each["error"] for each in answer["offsets"]]


def timer(key, delay="1h"):
    return {"key": key, "value": "v", "deliver_after": delay}


def encoded(data):
    return base64.b64encode(data).decode()


def pending(cairn, topic, options=""):
    return cairn.json(f"schedule pending {topic} {options}")["records"]


def relative_delays(cairn):
    new_pair(cairn, "d", "--partitioner crc32")
    cluster = json.loads(get(cairn.cluster.nodes[1], "v3/clusters"))["data"][0]["cluster_id"]
    before = time.time() * 1000
    same(produce(cairn, "d", [{**timer(1), "headers": [{"name": "h", "value": None}]}]), [None])
    parts = {"key": {"type": "JSON", "data": 2}, "value": {"type": "JSON", "data": 0}}
    same(post(cairn, f"v3/clusters/{cluster}/topics/d/records", {**parts, "deliver_after": "PT2H"})["error_code"], 200)
    check("offset" in post(cairn, "api/v1/topics/d/records", timer("3", "180m")), "the API refuses a delay")
    records = pending(cairn, "d")
    same([record["content"]["key"] for record in records], ["1", "2", "3"])
    same([header["key"] for header in records[0]["content"]["headers"]], ["h", "deliver_at"])
    for hours, record in enumerate(records, 1):
        check(before - 60000 <= record["due_ms"] - hours * HOUR_MS <= time.time() * 1000 + 60000, record)

    at = [{"name": "deliver_at", "value": encoded(b"1900000000000")}]
    for topic, record, why in (
        ("d.due", timer("k"), "needs a schedule topic"),
        ("d", timer("k", "30"), "with its unit"),
        ("d", timer("k", "-1s"), "with its unit"),
        ("d", timer("k", "400d"), "schedule.max.delay.ms"),
        ("d", {**timer("k"), "value": None}, "needs a value"),
    ):
        for answer in produce(cairn, topic, [record]), post(cairn, f"api/v1/topics/{topic}/records", record):
            check(why in str(answer), f"{record}: {answer}")
    check("cannot be combined" in produce(cairn, "d", [{**timer("k"), "headers": at}])[0], "two times are accepted")
    same((len(pending(cairn, "d")), arrived(cairn, "d.due")), (3, []))


def serialized_keys(cairn):
    new_pair(cairn, "k")
    produce(cairn, "k", [timer("order-7"), timer({"id": 7})])
    produce(cairn, "k", [{**timer(encoded(b"\0\xff")), "value": ""}], "binary")
    cairn.run("schedule cancel k order-7", 1, "the same key in JSON has one")
    cairn.run("schedule cancel k order-8", 1, "serializes it differently")
    cairn.run("schedule describe k order-7 --key-format json", says="is due")
    cairn.run("""schedule cancel k order-7 '{"id": 7}' --key-format json""")
    same(cairn.run("schedule pending k").split()[-2:], ["base64", "AP8="])
    cairn.run("schedule cancel k ! --key-format base64", 2, "not valid base64")
    cairn.run("schedule cancel k AP8= --key-format base64")

    fields = [{"name": "id", "type": "int"}]
    for documentation in "first version", "second version":
        schema = json.dumps({"type": "record", "name": "Key", "doc": documentation, "fields": fields})
        same(produce(cairn, "k", [timer({"id": 7})], "avro", key_schema=schema, value_schema='"string"'), [None])
    same([json.loads(record["content"]["key"]) for record in pending(cairn, "k", "--schema")], [{"id": 7}] * 2)
    cairn.run("schedule cancel k order-7 --key-schema k-key", 1, "does not fit")
    cairn.run("""schedule cancel k '{"id": 7}' --key-schema k-key""", says="Cancelled")
    same(pending(cairn, "k"), [])


def spellings_of_a_key(cairn):
    def cancel(key, how="--key-format json", status=0):
        (result,) = cairn.json(f"schedule cancel j {shlex.quote(key)} {how}", status)
        return result["timers"], [other["key"] for other in result["other_spellings"]]

    def schedule(*keys, options=""):
        cairn.run(f"produce j -K '|' --deliver-after 1h {options}", stdin="".join(f"{key}|v\n" for key in keys))

    new_pair(cairn, "j")
    schedule('{"b":2.50}', '{"b":2.5}', '{"b":1e2}', '"a😀"', r'"a\uD83D\uDE00"', r'"a\ud83d\ude00"')
    same(cancel('{"b": 2.50}'), (1, ['{"b":2.5}']))
    same(cancel('{"b": 2.50}', status=1), (0, ['{"b":2.5}']))
    same((cancel('{"b": 1e2}'), cancel("a😀")), ((1, []), (3, [])))
    same([record["key"] for record in pending(cairn, "j")], ['{"b":2.5}'])

    post(cairn, "subjects/j-key/versions", {"schemaType": "JSON", "schema": "{}"})
    schedule('{"id": 7}', '{"id":7}', "7", '"7"', options="--key-schema j-key")
    same(cancel('{"id":7}', "--key-schema j-key"), (2, []))
    same(cancel("7", "--key-schema j-key")[0], 1)

    number = post(cairn, "subjects/j-bytes/versions", {"schema": '"bytes"'})["id"]
    old = b"\0" + number.to_bytes(4, "big") + b"\x06abc"  # with a length, as 0.3.0 wrote it
    produce(cairn, "j", [{**timer(encoded(old)), "value": ""}], "binary")
    same(cancel(pending(cairn, "j", "--schema")[-1]["content"]["key"], "--key-schema j-bytes"), (1, []))

    schedule("-5", " blank ", "\x7f")
    table = cairn.run("schedule pending j --schema")
    records = pending(cairn, "j", "--schema")
    same(len(records), 5)
    for record in records:
        check(re.search(f"{record['key_format']} +{re.escape(record['key'])} ", table), table)
        cairn.run(["schedule", "cancel", "j", record["key"], "--key-format", record["key_format"]])
    same(pending(cairn, "j"), [])


def run_remedy(cairn):
    """Runs the script and the commands of the manual's page."""
    page = Path(__file__).resolve().parents[2] / "deploy/site/findings/schedule_topic_missing.md"
    script, commands = re.findall(r"```[\w ]+\n(.*?)```", page.read_text(), re.DOTALL)
    Path(cairn.cluster.dir, "timers.py").write_text(script)
    programs = (
        f'cairn() {{ {shlex.join(cairn.words(""))} "$@"; }}; python3() {{ {shlex.quote(sys.executable)} "$@"; }}\n'
    )
    where = {"cwd": cairn.cluster.dir, "env": cairn.environment}
    return subprocess.run(["/bin/sh", "-c", programs + commands], capture_output=True, text=True, check=False, **where)


def remedies_keep_exactly_the_pending_timers(cairn):
    def write(partition, *records):
        lines = [
            {
                "key": key,
                "value": due and "v",
                "timestamp_ms": now + at,
                "headers": [{"key": "deliver_at", "value": due}],
            }
            for key, at, due in records
        ]
        cairn.run(f"produce orders.timeouts -p {partition} --input json", stdin="\n".join(map(json.dumps, lines)))

    now = int(time.time() * 1000)
    past, later = str(now - 1), str(now + HOUR_MS)
    for topic in "orders.timeouts", "orders.events":
        cairn.run(f"topic create {topic} -p 2")
    write(
        0, ("a", 1, past), ("b", 2, None), ("tie", 1, None), ("again", 1, None), ("clock", 2, past), ("clock", 1, None)
    )
    write(
        1, ("a", 2, None), ("b", 1, past), ("tie", 1, past), ("again", 2, later), ("due", 1, past), ("s", 1, past[:10])
    )
    cairn.run("produce orders.timeouts -p 1 -K :", stdin="due:without a header\n")
    done = run_remedy(cairn)
    same((done.returncode, done.stderr.count("not a timer"), "warning" in done.stderr), (0, 2, False))
    await_status(cairn, "orders.timeouts", pending=1, delivered=1)

    cairn.run("schedule pause orders.timeouts")  # the remedy of schedule_partitioner_differs
    same(run_remedy(cairn).returncode, 0)
    await_status(cairn, "orders.timeouts", pending=1)
    same([record["key"] for record in pending(cairn, "orders.timeouts")], ["again"])
    same([record["key"] for record in arrived(cairn, "orders.events")], ["due"])

    cairn.run("topic delete orders.timeouts")
    cairn.run("topic create orders.timeouts -p 1")
    write(0, ("due", 1, past), ("too far", 1, "9" * 13))
    same(run_remedy(cairn).returncode, 1)
    await_status(cairn, "orders.timeouts", paused=True)


def schedule_topics_that_differ_from_each_other(cairn):
    new_pair(cairn, "two")
    cairn.run("schedule create two.crc32 --target two.due --partitioner crc32")
    wait_until("the finding", lambda: "differ from each other" in cairn.run("cluster check", None), LIMIT_S)
    check("topic alter two.due" not in cairn.run("cluster check", None), "the remedy moves the finding")


def pages(cairn):
    new_pair(cairn, "l")
    due = (int(time.time()) + 86400) * 1000
    for group in 2, 0, 1:  # the records of a group are due together, in all partitions
        cairn.run(f"produce l -K : --deliver-at {due + group}", stdin="".join(f"{group}-{i}:v\n" for i in range(12)))
    cairn.run(f"produce l -K : --deliver-at {due + 3}", stdin="0-0:later\n")
    cairn.run("schedule cancel l 1-0")
    listed, after = [], ""
    while after is not None:
        page = cairn.json(f"schedule pending l --limit 7 {after}")
        same(len(page["records"]), 7)
        listed += page["records"]
        after = page["next"] and "--after " + page["next"]
    same(listed, pending(cairn, "l"))
    same([record["due_ms"] - due for record in listed], [0] * 11 + [1] * 11 + [2] * 12 + [3])
    same((len({record["content"]["key"] for record in listed}), listed[-1]["content"]["value"]), (35, "later"))
    cairn.run("schedule pending l --limit 1", says="continue with --after")
    cairn.run("schedule pending l --limit 1001", 2, "--limit")
    cairn.run("schedule pending l --after 5", 2, "not a position")
    cairn.run("schedule pending l.due", 1, "not a schedule topic")


def events_share_the_partition_of_their_timers(cairn):
    def write_events(topic):
        cairn.run(f"produce {topic} -K :", stdin="".join(f"{i}:event\n" for i in range(8)))
        produce(cairn, topic, [{"key": i, "value": "event"} for i in range(8)])
        for i in range(8):
            post(cairn, f"api/v1/topics/{topic}/records", {"key": str(i), "value": "event"})

    def places(topic):
        records = arrived(cairn, topic)
        return len(records), {(record["key"], record["partition"]) for record in records}

    by_crc32 = {(str(i), zlib.crc32(b"%d" % i) % 5) for i in range(8)}
    for name, options in ("e.due", "-c once.partitioner=crc32"), ("no-target", "-c once.partitioner=crc32"), ("m", ""):
        cairn.run(f"topic create {name} -p 5 {options}")
    cairn.run("topic create once -p 5 --once-by key --partitioner crc32")
    cairn.run("schedule create e --target e.due -p 2")
    await_status(cairn, "e", pending=0)
    for topic in "e.due", "no-target", "m", "once":
        write_events(topic)
    produce(cairn, "e", [timer(i, "0s") for i in range(8)])
    await_status(cairn, "e", delivered=8)
    same((places("e.due"), places("once")), ((32, by_crc32), (8, by_crc32)))
    same(places("no-target"), (24, by_crc32))
    check(places("m")[1] != by_crc32, "a topic without the config uses crc32")


def cancellation_in_a_full_topic(cairn):
    new_pair(cairn, "f", "-p 1 -c schedule.max.pending=2")
    same(produce(cairn, "f", [timer("a"), timer("b")]), [None, None])
    errors = produce(cairn, "f", [timer("c"), {"key": "a", "value": None}])
    check("schedule.max.pending" in errors[0] and errors[1] is None, errors)
    same([record["content"]["key"] for record in pending(cairn, "f")], ['"b"'])


def timers_in_ordinary_topics(cairn):
    cairn.run("topic create archive -p 1 -c retention.ms=1d")
    cairn.run("produce archive -H deliver_at=1900000000000", stdin="v\n")
    await_finding(cairn, "schedule_topic_missing", "note")
    cairn.run("topic delete archive --purge")
    cairn.run("produce m -H deliver_at=1900000000000 --compression zstd", stdin="v" * 500000 + "\n")
    await_finding(cairn, "schedule_topic_missing", "warning")


def errors_do_not_name_hidden_topics(cairn):
    node = cairn.cluster.nodes[1]
    admin = Cairn(cairn.cluster, bootstrap=f"unix:{node.data_dir}/admin.sock")
    for name in "own", "hidden-target":
        cairn.run(f"topic create {name} -p 1")
    cairn.run("schedule create hidden-timers --target own")
    cairn.run("schedule create own-timers --target hidden-target")
    post(cairn, "dek-registry/v1/keks", {"name": "own", "kmsType": "local-kms", "kmsKeyId": "key"})
    cairn.run("acl allow ANONYMOUS --all own --all own-timers --write subject:own-timers-value --describe topic:l")
    admin.run("config alter authentication=optional authorization=enforce --force")
    wait_until("ACLs apply", lambda: "hidden" not in cairn.run("topic list"), LIMIT_S)
    alter = "topic alter own -c once.by=key -c once.partitioner=crc32 --yes"
    admin.run(alter, 1, "hidden-timers")
    for line, why in (alter, "same partitioner"), ("produce own-timers -K : --deliver-after 1h", "to its target"):
        errors = cairn.attempt(line, "k:v\n").stderr
        check(why in errors and "hidden" not in errors, f"{line}: {errors}")
    refusal = str(post(cairn, "dek-registry/v1/keks/own/deks/own-timers-value", {"encryptedKeyMaterial": "AAAA"}))
    check("is a schedule topic" in refusal and "hidden" not in refusal, refusal)
    admin.run("cluster check", None, "needs permission to write to its target")
    cairn.run("schedule describe l")
    cairn.run("schedule pending l", 1, "not authorized")


def main(build):
    cases = [relative_delays, serialized_keys, pages, events_share_the_partition_of_their_timers]
    cases += [spellings_of_a_key, remedies_keep_exactly_the_pending_timers, schedule_topics_that_differ_from_each_other]
    cases += [cancellation_in_a_full_topic, timers_in_ordinary_topics, errors_do_not_name_hidden_topics]
    with Cluster.started(build, nodes=1, shards=2, config={"http.listen": "127.0.0.1:0"}) as cluster:
        for case in cases:
            case(Cairn(cluster))
            say(case.__name__)


if __name__ == "__main__":
    main(*sys.argv[1:])
