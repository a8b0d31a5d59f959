#!/usr/bin/env python3
"""erase.py BUILD_DIR SCENARIO...: searches all files and objects for markers, before and after their erasure."""

import hashlib
import json
import math
import re
import subprocess
import sys
import time
from base64 import b64encode
from pathlib import Path
from types import SimpleNamespace

sys.path.append(str(Path(__file__).resolve().parents[1]))

import wire
from cairntest import UNCOMPRESSED, Cairn, Cluster, check, say, stored, wait_until
from disks import RottingCluster, rot, wait_logged
from locksmith import Locksmith
from mirror_reverse import Producer, records, reverse_line, wait_equal, wait_state
from monitoring import scrape
from queues import ACCEPT, Member, equal

BUILD = Path(sys.argv[1]).resolve()
CODECS = ("uncompressed", "gzip", "snappy", "lz4", "zstd")
CONFIG = {"retention.check.interval.ms": "500", "http.listen": "127.0.0.1:0"}
BACKUP = "backup.interval.ms=300 backup.retention.ms=1000 backup.delete.delay.ms=300 backup.pause.max.ms=5000"
TIERED = "-c remote.storage.enable=true -c segment.bytes=8000 -c local.retention.bytes=0 -c retention.ms=-1"
LIMIT_S = 120


def marker(name):
    """It repeats nothing, so Snappy and LZ4 store it as it is."""
    return b64encode(hashlib.sha256(name.encode()).digest(), b"xy").decode()[:24]


def expect(folder, names, present):
    """Exactly the markers of the `present` ones among `names` are in the folder, which includes the nodes' logs."""
    paths = stored.search(folder, *map(marker, names))
    found = {name: paths[marker(name)] for name in names if marker(name) in paths}
    check(set(found) == set(present), f"missing: {set(present) - set(found)}; found: {found}")


def write(cairn, topic, key, value, count=20):
    """The record with this key is the eighth, in one batch with the others."""
    lines = (f"{key}={value}" if i == 7 else f"c-{i}={'other ' * 80}" for i in range(count))
    cairn.run(f"produce {topic} -K =", stdin="\n".join(lines) + "\n")


def offsets(cairn, topic):
    return [int(line) for line in cairn.run(f"consume {topic} --format '%o\\n'").split()]


def erase_now(cairn):
    began_ms = cairn.json("erase status")["now_ms"]
    status = cairn.json("erase now --wait --timeout 120s")
    check(status["disks_ms"] >= began_ms and not status["keys_pending"], status)
    return status


def deletions(codec):
    """Each way to delete a record: the topic, its configs, the commands, and the offsets that must stay."""
    others = [i for i in range(20) if i != 7]
    yield f"trim-{codec}", "", [f"topic delete-records trim-{codec} --before-offset 8"], list(range(8, 20))
    yield f"purge-{codec}", "", [f"topic delete purge-{codec} --purge"], None
    yield f"key-{codec}", "", [f"erase key key-{codec} {marker('key of key-' + codec)}"], others
    compacts = "-c cleanup.policy=compact -c delete.retention.ms=500"
    yield f"table-{codec}", compacts, [], others


def every_deletion(cluster, codecs, disturb):
    cairn, bucket = Cairn(cluster), Path(cluster.dir, "bucket")
    bucket.mkdir()
    cairn.run(f"config set bucket.url={bucket.as_uri()} {BACKUP}")
    cases = [(codec, *case) for codec in codecs for case in deletions(codec)]
    names = [prefix + case[1] for case in cases for prefix in ("", "key of ")]
    for codec, topic, configs, _, _ in cases:
        cairn.run(f"topic create {topic} -p 1 -c compression.type={codec} {configs}")
        write(cairn, topic, marker("key of " + topic), marker(topic))
    cairn.run("topic create kept -p 1")
    write(cairn, "kept", "c-7", marker("kept"))
    cairn.until("backup now")
    for folder in (bucket, *(node.data_dir for node in cluster.nodes.values())):
        expect(folder, names, names)
    for _, topic, _, commands, _ in cases:
        tombstone = json.dumps({"key": marker("key of " + topic), "value": None})
        cairn.run(commands[0] if commands else f"produce {topic} --input json", stdin=tombstone)
    disturb(cluster, cairn)
    status = erase_now(cairn)
    check(status["bucket_ms"] == status["disks_ms"], status)
    expect(cluster.dir, [*names, "kept"], ["kept"])
    expect(bucket, ["kept"], ["kept"])
    cluster.power_cut()
    cluster.restart_all()
    cluster.wait_formed()
    for _, topic, _, _, kept in cases:
        check(kept is None or offsets(cairn, topic) == kept, f"{topic} has other records")
    check(cairn.json("erase status")["disks_ms"] >= status["disks_ms"], "the restart has lost the evidence")
    logs = "".join(node.log() for node in cluster.nodes.values())
    for place in ("disks", "bucket"):
        check(f"place={place} deleted_before_ms={status['disks_ms']}" in logs, f"no audit event for the {place}")


def codecs():
    with Cluster.started(BUILD, nodes=1, config=CONFIG) as cluster:
        every_deletion(cluster, CODECS, lambda *_: None)


def restart_in_each_step(cluster, cairn):
    """A node that is down holds up the round. Then one node after the other is killed, until the round is complete."""
    cluster.nodes[3].kill()
    wanted = json.loads(cairn.until("erase now --json"))["round"]
    cairn.until("erase status", says="node 3: the node does not respond")
    cairn.run("erase now --wait --timeout 3s", 1, "not complete within --timeout")
    check(cairn.json("erase status")["disks_round"] < wanted, "a round is complete without node 3")
    cluster.nodes[3].start()
    for turn in range(8):
        cluster.wait_formed()
        time.sleep(turn / 4)
        cluster.nodes[1 + turn % 3].kill()
        cluster.nodes[1 + turn % 3].start()
    cluster.wait_formed()
    wait_until("the bucket is complete", lambda: cairn.json("erase status")["bucket_round"] >= wanted, LIMIT_S, 0.5)


def restarts():
    with Cluster.started(BUILD, nodes=3, shards=2, config=CONFIG) as cluster:
        every_deletion(cluster, CODECS, restart_in_each_step)


def loss():
    """Corrupt batches of a rewritten partition are given up. Queues count them as lost, but not the erased records."""
    with RottingCluster.started(BUILD, nodes=1, config=CONFIG | UNCOMPRESSED) as cluster:
        node, cairn, corrupt = cluster.nodes[1], Cairn(cluster), [marker(name) for name in "abc"]
        cairn.run("topic create jobs -p 1")
        for keys, value in zip((("kept", "erased"), ("erased", "kept"), ("erased",)), corrupt, strict=True):
            cairn.run("produce jobs -K =", stdin="".join(f"{key}=job\n" for key in keys))
            batch = wire.batch(value.encode() + bytes(66_000), 2)  # so large that it shares its run with no other
            equal(
                wire.Kafka(node).ask("produce", 9, name="jobs", acks=-1, timeout_ms=60000, records=batch).errors(), []
            )
        topic_id = wire.Native(node).ask("describe_topic", name="jobs").all("topic_id")[0]
        early, late = (SimpleNamespace(node=node, name=name, topic_id=topic_id) for name in ("early", "late"))
        cairn.run("config set group.early.share.auto.offset.reset=earliest group.late.share.auto.offset.reset=earliest")
        member = Member(early)
        member.gets({0: 1}, 1)  # its queue now has all the records
        member.says(0, ACCEPT)
        cairn.run("erase key jobs erased")
        erase_now(cairn)
        erase_now(cairn)  # the round for the key's hash moves the batches again
        node.term()
        for value in corrupt:
            rot(node, value)
        node.start()
        wait_logged(node, "entry_not_repaired")
        cairn.until("partition recover jobs/0 --accept-data-loss --yes", says="Recovered")
        cairn.run("produce jobs", stdin="later\n")
        equal(offsets(cairn, "jobs"), [0, 5, 11])
        for group, wanted in ((early, [5, 11]), (late, [0, 5, 11])):
            member = Member(group)
            for offset in wanted:
                member.gets({offset: 1}, 1)
                member.says(offset, ACCEPT)
            queue = wire.Native(node).ask("describe_queues", group=group.name)
            equal((group.name, queue.all("start_offset"), queue.all("lost")), (group.name, [12], [6]))


def segments(cairn, bucket):
    """DeleteRecords inside a segment holds up the bucket, and so does a topic that can be undeleted."""
    cairn.run(f"config set bucket.url={bucket.as_uri()} {BACKUP}")
    names = ["trimmed", "deleted"]
    for topic in names:
        cairn.run(f"topic create {topic} -p 1 {TIERED}")
        for value in (marker(topic), "second", "third"):
            write(cairn, topic, "c-7", value)
    wait_until("segments", lambda: len({path.parent for path in bucket.rglob("seg-*")}) == 2, LIMIT_S, 0.2)
    expect(bucket, names, names)
    cairn.run("erase key trimmed c-7", 1, "delete-records")
    cairn.run("topic delete-records trimmed --before-offset 8")
    cairn.run("topic delete deleted")
    began_ms = cairn.json("erase now")["next_round_ms"]
    cairn.until("erase status", says="deleted: the topic can still be undeleted")
    end = re.search(r"before offset (\d+)", cairn.until("erase status", says="trimmed/0: a segment has both"))[1]
    status = cairn.json("erase status")
    check(status["disks_ms"] < began_ms and status["bucket_ms"] < began_ms, status)
    cairn.run(f"topic delete-records trimmed --before-offset {end}")
    cairn.run("topic purge deleted")
    wait_until("another round follows", lambda: cairn.json("erase status")["bucket_ms"] >= began_ms, LIMIT_S, 0.2)
    expect(cairn.cluster.dir, names, [])
    check(offsets(cairn, "trimmed") == list(range(int(end), 60)), "the tiered topic has other records")


def keys(cairn):
    for topic in ("orders", "payments", "safe -c deletion.protection=true", "timers -c schedule.target=orders"):
        cairn.run(f"topic create {topic} -p 2")
    for topic in ("orders", "payments"):
        write(cairn, topic, "Zoë", "first")
    cairn.run("produce orders --input json", stdin='{"key_base64": "AP8K", "value": "binary"}')
    cairn.run("topic create dlq.billing -c errors.deadletterqueue.group.enable=true")
    file = Path(cairn.cluster.dir, "keys.txt")
    for saved in ("Zoë\nc-3\nnone".encode(), '\ufeff"Zoë"\r\n\r\n c-3 \r\nnone\r\n'.encode()):
        file.write_bytes(saved)
        plan = cairn.json("erase key orders,payments --keys-file keys.txt --dry-run")
        check(plan["records"] == {"orders": 2, "payments": 2} and plan["keys_without_records"] == 1, plan)
    equal({c["name"]: c["kind"] for c in plan["copies"]}, {"timers": "schedule", "dlq.billing": "dead_letters"})
    file.with_name("odd.txt").write_text("c-1\n\nnobody\nc-2\u00a0\n", "utf-8")
    file.with_name("latin.txt").write_text("c-1\n\nZoë\n", "latin-1")
    cairn.run("topic create gone -p 1")
    cairn.run("topic delete gone")
    for line, status, says in (
        ("orders", 2, "give a topic and a key"),
        ("orders payments --keys-file keys.txt", 2, "commas"),
        ("orders --keys-file none.txt", 2, "none.txt"),
        ("orders --key-format base64 %", 2, "not valid base64"),
        ("orders,none c-1", 1, "does not exist"),
        ("orders,safe c-1", 1, "deletion.protection"),
        ("__consumer_offsets c-1", 1, "internal"),
        ("gone c-1", 1, "topic purge"),
        ("orders c-1 payments --dry-run", 0, "key number 2: a topic has this name"),
        ("orders c-1,c-2 --dry-run", 0, "key number 1: a comma"),
        ("orders --keys-file latin.txt", 2, "latin.txt: line 3 is not valid UTF-8"),
        ("orders --keys-file odd.txt --dry-run", 0, "line 4: a blank or an invisible character"),
        ("orders --keys-file odd.txt --dry-run", 0, "line 3, 4: no record has the key"),
    ):
        cairn.run("erase key " + line, status, says)
    cairn.run("topic purge gone")
    for key in ("c-3", "c-4"):
        cairn.run("produce timers -K = --deliver-after 1h", stdin=f"{key}=due later\n")
    cairn.run("erase key timers c-3 --dry-run", says="timers: 1 record")
    check(cairn.json("erase status")["round"] == 0, "a refusal or a dry run has begun a round")
    file.write_text("Zoë\nc-3\n" + "".join(f"absent-{i}\n" for i in range(12000)))
    cairn.run("erase key orders c-3 --dry-run", says="timers: 1 record is not erased")
    cairn.run("erase key -t orders -t payments -t timers --keys-file keys.txt --no-wait")
    cairn.run("erase key orders --key-format base64 AP8K --skip-scan", says="dlq.billing")
    cairn.run("produce orders -K =", stdin="c-3=later\n")
    wait_until("a round begins by itself", lambda: not cairn.json("erase status")["keys_pending"], LIMIT_S, 0.2)
    kept = [f"c-{i}" for i in range(20) if i not in (3, 7)]
    for topic, later in (("orders", ["c-3"]), ("payments", [])):
        found = cairn.run(f"consume {topic} --format '%k\\n'").split()
        check(sorted(found) == sorted(kept + later), f"{topic} has {found}")
    check(cairn.run("consume timers --format '%k\\n'").split() == ["c-4"], "the schedule topic has other records")


def deleted_copies(cairn):
    """Keys are not erased from a deleted topic, so the erasure fails, and the undelete warns."""
    copies = ["again", "again.timers -c schedule.target=again", "dlq.again -c errors.deadletterqueue.group.enable=true"]
    for topic in (*copies, "unrelated"):
        cairn.run(f"topic create {topic} -p 1")
    for topic in ("again.timers", "again", "dlq.again", "unrelated"):
        cairn.run(f"topic delete {topic} --yes")
    cairn.run("topic create again -p 1")
    plan = cairn.json("erase key again c-1 --dry-run")
    found = {c["name"]: c["text"] for c in plan["copies"] if c["kind"] == "deleted"}
    equal(set(found), {"again", "again.timers", "dlq.again"})
    cairn.run("erase key again c-1", 1, "cairn topic purge again --id")
    cairn.run(found["again.timers"].split(": cairn ")[1] + " --yes")
    cairn.run("topic undelete again --replace", says='were erased in other topics while "again" was deleted')
    cairn.run("topic undelete dlq.again --as letters", says='while "letters" was deleted')


def put(cairn, topic, *lines):
    """Each line is a key's bytes, a value, and perhaps the schema id for a header."""
    text = ""
    for key, value, *ids in lines:
        headers = [{"key": "__key_schema_id", "value_base64": b64encode(one).decode()} for one in ids]
        text += json.dumps({"key_base64": b64encode(key).decode(), "value": value, "headers": headers}) + "\n"
    cairn.run(f"produce {topic} --input json", stdin=text)


def values(cairn, topic):
    return cairn.run(f"consume {topic}").split()


def encodings(cairn):
    """Each record that shows the key is erased, or named in a warning. No other record is erased."""

    def register(subject, schema):
        return b"\0" + cairn.json(f"schema register {subject}", stdin=json.dumps(schema))["id"].to_bytes(4, "big")

    def key(field, kind):
        return {"type": "record", "name": "Key", "fields": [{"name": field, "type": kind}]}

    old, new = register("people-key", key("id", "int")), register("people-key", key("id", "long"))
    shop, text = register("shops-key", key("shop", "int")), register("names-key", "string")
    cairn.run("schema delete people-key --version 1 --yes")
    for topic in ("people", "shops", "names", "numbers", "regions"):
        cairn.run(f"topic create {topic} -p 1")
    put(cairn, "people", (old + b'"', "his"), (new + b'"', "his"), (b'"', "his", new), (new + b"$", "hers"))
    put(cairn, "people", (b'{ "id" :17}', "json"), (b"$", "hers", new))
    put(cairn, "shops", (b'"', "hers", shop))
    put(
        cairn,
        "names",
        (text + b"\x08c-17", "his"),
        (b"\x08c-17", "his", text),
        (b'"c\\u002d17"', "his"),
        (b"c-17", "text"),
    )
    uuid = "0f8fad5b-d9cb-469f-a165-70867728950e"
    numbers = {"long": (-17).to_bytes(8, "big", signed=True), "int": b"\0\0\0\x11", "hex": b"\xff\n"}
    put(cairn, "numbers", *((key, name) for name, key in numbers.items()), (b"17", "text"))
    put(cairn, "numbers", (uuid.encode(), "uuid"), (bytes.fromhex(uuid.replace("-", "")), "uuid"))
    wider = key("id", "int")
    wider["fields"].append({"name": "region", "type": ["null", "string"], "default": None})
    wider = register("regions-key", wider)
    put(cairn, "regions", (old + b'"', "his"), (wider + b'"\0', "his"), (wider + b'"\2\4eu', "his"))
    put(cairn, "regions", (wider + b"$\2\4eu", "hers"))
    fields = "offset %d. To erase them, give each key as"
    his = """'{"id":17}' --key-schema people-key"""
    for topics, line, erased, left, says in (
        ("people", his, [3], [1], "offset 4. To erase them, repeat the command for this topic with --key-format json"),
        ("people,shops", his, [2, 0], [2, 0], "offset 2. Their bytes may mean another key"),
        ("people", """'{"id": 17}' --key-format json""", [4], [0], ""),
        ("names", "c-17", [4], [0], ""),
        ("names", "c-17 --key-format json", [3], [1], "--key-format text"),
        ("numbers", "17", [1], [1], "--key-format int"),
        ("regions", "17", [0], [3], fields % 0),
        ("regions", """'{"id":17}' --key-schema regions-key""", [2], [1], fields % 2),
        ("regions", """'{"id":17}' --key-format json""", [1], [2], fields % 1),
        ("regions", """'{"region":"eu","id":17.0}' --key-format json""", [0], [3], fields % 0),
        ("regions", """'{"region":"eu","id":17}' --key-format json""", [1], [2], fields % 0),
        ("regions", """'{"id":18,"region":{"string":"eu"}}' --key-format json""", [0], [1], fields % 3),
    ):
        plan = json.loads(cairn.run(f"erase key {topics} {line} --dry-run --json", says=says))
        equal((line, list(plan["records"].values()), list(plan["not_erased"].values())), (line, erased, left))
    for name, shown in {"long": "-17", "int": "17", "hex": "ff0a", "uuid": uuid}.items():
        found = cairn.run(f"consume numbers --key-format {name} --key={shown.upper()} --format '%k=%v\\n'")
        equal(found.split(), [f"{shown}={name}"] * (2 if name == "uuid" else 1))
        status = 1 if name == "int" else 0  # the text "17" may be the same key
        cairn.run(f"erase key numbers --key-format {name} --keys-file -", status, stdin=shown)
    cairn.run("consume names --key-format long", says="not in the format long: 4")
    for line in ("int 2147483648", "long 1x", "hex f", f"uuid {uuid}00", "octal 7"):
        cairn.run(f"erase key numbers --key-format {line}", 2, "not ")
    cairn.run(f"erase key people {his}", 1, "1 record is not erased")
    cairn.run("erase key names c-17 --key-format json", 1, "--key-format text")
    check("not erased" not in cairn.attempt("erase key names c-17 --skip-scan").stderr, "it has read the topic")
    erase_now(cairn)
    kept = {"people": ["hers", "json", "hers"], "shops": ["hers"], "names": [], "numbers": ["text"]}
    equal({topic: values(cairn, topic) for topic in kept}, kept)


def fail(cairn, place, key, **headers):
    """Reports a failure to the group "billing". The value is the place."""
    listed = [{"key": name, "value": value} for name, value in (headers | {"failed_at": place}).items()]
    cairn.run("produce billing.failed --input json", stdin=json.dumps({"key": key, "value": place, "headers": listed}))


def copies_from_the_topic(cairn):
    """The group fails on one key in two topics. Only the copies from the named one go, and none is redriven."""
    cairn.run("group retries billing on --from earliest")
    for topic in ("sales", "refunds"):
        cairn.run(f"topic create {topic} -p 1")
        cairn.run(f"produce {topic} -K =", stdin="c-1=his\nc-1=his\n")
        fail(cairn, f"{topic}/0/0", "c-1", failure_final="true")
        fail(cairn, f"{topic}/0/1", "c-1")
    for topic in ("billing.retry", "dlq.billing"):
        wait_until(topic, lambda topic=topic: len(values(cairn, topic)) == 2, LIMIT_S, 0.2)
    result = cairn.json("erase key sales c-1")
    equal(result["records"], {"sales": 2, "billing.failed": 2, "billing.retry": 1, "dlq.billing": 1})
    check(result["checked"], result)
    equal(sorted(values(cairn, "billing.failed")), ["refunds/0/0", "refunds/0/1"])
    cairn.run("dead redrive billing")
    wait_until("the redrive", lambda: len(values(cairn, "billing.retry")) == 2, LIMIT_S, 0.2)
    equal(sorted(values(cairn, "billing.retry")), ["refunds/0/0", "refunds/0/1"])
    cairn.run("produce dlq.billing -K =", stdin="c-2=unknown\n")
    cairn.run("erase key sales c-2", 1, "name that topic too")
    cairn.run("erase key sales,dlq.billing c-2")


def tombstones(cairn):
    """Each form of the key gets one, in the partition that had its value."""
    framed = b"\0" + cairn.json("schema register profiles-key", stdin='"string"')["id"].to_bytes(4, "big") + b"\x06c-1"
    cairn.run("topic create profiles -p 2 -c cleanup.policy=compact")
    for partition, key in (0, b"c-1"), (1, b"c-1"), (1, framed), (1, b"c-2"):
        line = {"key_base64": b64encode(key).decode(), "value": "v"}
        cairn.run(f"produce profiles --partition {partition} --input json", stdin=json.dumps(line))
    equal([cairn.json("erase key profiles c-1")["tombstones"] for _ in range(2)], [3, 0])
    shown = cairn.run("consume profiles --key-format hex --format '%p:%k\\n'").split()
    equal(sorted(shown), sorted(["0:632d31", "1:632d31", "1:632d32", "1:" + framed.hex()]))
    equal([json.loads(line)["value"] for line in cairn.run("consume profiles --json").splitlines()].count(None), 3)
    put(cairn, "profiles", (b"\0\0\0\xff\xff\x06c-3", "unknown schema"))
    cairn.run("erase key profiles c-3", 1, "a schema that cannot be read")
    for topic, by, status in ("by-id", "header:id", 0), ("by-key", "key", 1):
        cairn.run(f"topic create {topic} -p 1 -c cleanup.policy=compact --once-by {by} --window 1h")
        cairn.run(f"produce {topic} -K = --header id=1", stdin="c-1=his\n")
        cairn.run(f"erase key {topic} c-1", status)
        equal("his" in values(cairn, topic), status == 1)


def twins(cairn):
    """Of two keys with the same checksum, only the erasure of the last one ends the finding."""
    bucket, twin = Path(cairn.cluster.dir, "bucket"), "c-3192"
    bucket.mkdir()
    cairn.run("topic create source -p 1")
    cairn.run("produce source -K =", stdin=f"c-17=his\n{twin}=hers\n")
    cairn.run(f"config alter bucket.url={bucket.as_uri()} backup.pause.max.ms=5000")
    cairn.run("backup now --timeout 120s")
    cairn.run(f"restore --from {bucket.as_uri()} --topic source --as copy --timeout 120s")
    cairn.run("erase key source c-17", 1, "copy: 1 record is not erased")
    cairn.run("restore finish")
    cairn.until(f"erase key copy {twin}", says="erasure_not_restored stays")
    cairn.run("cluster check", None, "erasure_not_restored")
    cairn.run("erase key copy c-17")
    check("erasure_not_restored" not in cairn.run("cluster check", None), "the finding stays")


def customers():
    with Cluster.started(BUILD, nodes=1, config=CONFIG) as cluster:
        for scenario in (copies_from_the_topic, twins, tombstones):
            scenario(Cairn(cluster))


def no_replay_writes_erased_keys(side, saved):
    """Key c-3 was erased from "clicks". A JSON key or one with a schema may be among the erased ones too."""
    for command in "mirror replay --include clicks", "produce --replay":
        side.run(f"{command} {saved}", 1, "Line 1 may have an erased key")
    for command, key, at_ms in (
        ("produce --replay", "c-3", 1 << 42),
        ("mirror replay --include clicks", "c-3", 1 << 42),
        ("mirror replay --include clicks", '{"id": 3}', 1),
        ("mirror replay --include clicks", "\0\0\0\0\1ab", 1),
    ):
        line = {"topic": "clicks", "partition": 0, "key": key, "value": "his", "timestamp_ms": at_ms}
        side.run(command, 1, "1 of the records is held: this cluster may have erased", json.dumps(line))
    newer = {"topic": "clicks", "partition": 0, "key": "c-3", "value": "his", "timestamp_ms": int(time.time() * 1000)}
    side.run("mirror replay --dry-run", 0, "the replay can bring back keys", json.dumps(newer))
    check("his" not in values(side, "clicks"), "an erased customer is back")
    equal(side.json(f"mirror replay {saved} --include-erased clicks --dry-run")["topics"][0]["written"], 1)


def dumps():
    """The replay of a dump holds the records of an erased customer in each encoding, and those of no other."""
    with Cluster.started(BUILD, nodes=1, config=CONFIG) as cluster:
        cairn = Cairn(cluster)
        schema = {"type": "record", "name": "Key", "fields": [{"name": "id", "type": "int"}]}
        prefix = b"\0" + cairn.json("schema register avro-key", stdin=json.dumps(schema))["id"].to_bytes(4, "big")
        topics = {
            "json": ("--key-format json", (b'{"id":17}', "his"), (b'{ "id" :17}', "his"), (b'{"id":18}', "hers")),
            "avro": ("--key-schema avro-key", (prefix + b'"', "his"), (b'"', "his", prefix), (prefix + b"$", "hers")),
        }
        saved = {}
        for topic, (option, *written) in topics.items():
            cairn.run(f"topic create {topic} -p 1")
            put(cairn, topic, *written)
            saved[topic] = cairn.run(f"consume {topic} --json").splitlines()
            cairn.run(f"""erase key {topic} '{{"id": 17}}' {option}""")
        erase_now(cairn)
        for topic, lines in saved.items():
            cairn.run("produce --replay", 0, "can bring back", lines[2])
            cairn.run("produce --replay", 1, "2 of the records are held", "\n".join(lines))
            equal(values(cairn, topic), ["hers"] * 3)
            cairn.run(f"produce --replay --include-erased {topic}", 0, "can bring back", lines[0])
            untimed = json.loads(lines[0]) | {"value": "new"}
            del untimed["timestamp_ms"]
            cairn.run("produce --replay", 0, "can bring back", json.dumps(untimed))
            equal(values(cairn, topic)[3:], ["his", "new"])
        cairn.run("produce json --include-erased json", 2, "needs --replay")


def standby():
    """Each cluster is told of the erasures that it lacks, through a failover and the way back."""

    def missing(side, mirror):
        codes = "erasure_missing", "erasures_not_compared"
        notes = side.json(f"mirror check {mirror}", None)["readiness"]["notes"]
        return [note["text"].split(", which")[0] for note in notes if note["code"] in codes]

    with Cluster.started(BUILD, nodes=1, config=CONFIG) as one, Cluster.started(BUILD, nodes=1, config=CONFIG) as other:
        east, west = Cairn(one), Cairn(other)
        east.run("config set erase.deadline.ms=30d")  # so its requests wait for a round
        for topic in ("orders", "clicks", "kept"):
            east.run(f"topic create {topic} -p 1")
            east.run(f"produce {topic} -K =", stdin="".join(f"c-{i}={i}\n" for i in range(5)))
        east.run("erase key orders c-0")  # the standby never gets these records
        erase_now(east)
        west.run(f"mirror create east --from {one.kafka_bootstrap()}")
        wait_state(west, "east", "following")
        wait_equal(east, west, "orders", "clicks", "kept")
        west.run("topic delete-records clicks --before-offset 2", 1, "read-only")
        west.run("mirror alter east --local-configs retention.ms --yes")
        east.run("topic delete-records clicks --before-offset 2")
        east.run("erase key orders c-1 c-2 --no-wait")
        west.run("erase key orders c-2")
        west.run("mirror pause east")
        west.run("erase key orders c-1", 1, "orders has not caught up")
        west.run("mirror resume east")
        wait_state(west, "east", "following")
        equal(missing(west, "east"), ["the standby lacks the erasure of 1 key from orders"])
        west.until("cluster check --json", None, '"mirror_erasure_missing"')
        west.until("mirror check east", 1, "clicks-0 before offset 2")
        west.until("erase describe", says="mirror east: the local retention keeps the records of clicks-0")
        west.run("topic delete-records clicks --before-offset 2")
        east.run("produce clicks", stdin="later\n")
        wait_equal(east, west, "clicks")
        west.run("erase key orders c-1")
        west.run("erase key kept c-0")
        east.run("erase key kept c-0 --no-wait")
        equal(missing(west, "east"), ["the standby lacks the erasure of 1 key from kept"])  # it was first
        west.run("erase key kept c-0")
        equal(missing(west, "east"), [])
        erase_now(east)

        west.run("mirror promote east --force")
        east.run("produce clicks -K =", stdin="c-3=his\nc-4=hers\n")
        west.until("erase key orders,clicks c-3")
        west.until("erase key kept c-1")
        east.run("erase key kept c-1 --no-wait")  # it is counted after the reversal
        erase_now(west)
        one.power_cut()
        one.restart_all()
        one.wait_formed()
        wait_state(west, "east", "promoted")
        lack = "the old primary lacks the erasure of 1 key from orders"
        east.run(f"{reverse_line('west', west)} --save {one.dir}/saved", says=lack)
        (replayed,) = json.loads(west.run(f"mirror replay {one.dir}/saved --json", 1, "can bring back"))["topics"]
        equal(
            (replayed["held_erased"], replayed["written"], values(west, "clicks")), (1, 1, ["2", "4", "later", "hers"])
        )
        no_replay_writes_erased_keys(west, f"{one.dir}/saved")
        wait_state(east, "west", "following")
        back = f"mirror switchover east --source {one.bootstrap()} --from {one.kafka_bootstrap()}"
        west.run(back, 1, "the standby lacks the erasure of 1 key from orders")
        east.run("erase key orders,clicks c-3 --no-wait")
        west.run(back, 1, "erased keys of orders stay readable on the standby")
        equal([r["records"] for r in erase_now(east)["requests"] if r["topic"] == "kept"], [1, 1])
        check("erasure_pending" not in east.run("mirror describe west --json"), "the warning has not ended")
        equal(missing(east, "west"), [])
        check("erasure_missing" not in east.run("cluster check --json", None), "the finding has not ended")
        equal(records(east, "orders"), [(0, 4, "4")])
        west.run("erase key clicks --keys-file -", stdin="".join(f"absent-{i}\n" for i in range(1500)))
        east.until("erase describe --json", says="only the newest 1000 keys of a topic are, and clicks")
        unlisted = '{"topic": "clicks", "partition": 0, "key": "any", "value": "v", "timestamp_ms": 1}'
        west.run("mirror replay", 1, "is held: this cluster may have erased", unlisted)
        west.run("produce --replay", 0, "can bring back", unlisted)
        other.power_cut()
        cut = time.monotonic()

        def has_compared_since():
            return time.monotonic() - cut > (east.json("mirror describe west")["readiness"]["age_seconds"] or math.inf)

        wait_until("a comparison without the primary", has_compared_since, LIMIT_S)
        east.run("cluster check --json", None, '"mirror_erasure_missing"')
        east.run("mirror promote west --force --json", says="Erasures are not copied")


def deadline(cairn):
    """It follows segments(), so there is a bucket."""
    cairn.run("topic create table -p 1 -c cleanup.policy=compact -c max.compaction.lag.ms=1h")
    cairn.run("cluster check", None, "erasure_no_deadline")
    cairn.run("config set erase.deadline.ms=1", 1, "cannot be met: set at least 10s")
    cairn.run("config set erase.deadline.ms=7d backup.retention.ms=7d", 1, "backup.retention.ms")
    cairn.run("topic alter table -c delete.retention.ms=20d")
    cairn.run("config set erase.deadline.ms=30d", 1, "delete.retention.ms of topic table")
    cairn.run("topic alter table -c delete.retention.ms=0 --yes")
    cairn.run("config set erase.deadline.ms=10s")
    cairn.run("cluster check", None, "delete.retention.ms are too long in topic timers")
    cairn.run("config set backup.retention.ms=1d", 1, "cannot be met")
    write(cairn, "table", "c-7", marker("old"))
    cairn.run("produce table -K =", stdin="c-7=new\n")
    since_ms = cairn.json("erase status")["now_ms"]
    times = ("disks_ms", "bucket_ms")
    wait_until("a round", lambda: min(map(cairn.json("erase status").get, times)) > since_ms, LIMIT_S, 0.5)
    expect(cairn.cluster.dir, ["old"], [])
    check("\ncairn_erasure_bucket_age_seconds " in scrape(cairn.cluster.nodes[1]), "the metric is missing")
    cairn.run("topic alter table -c min.compaction.lag.ms=1h")
    cairn.run("produce table -K =", stdin="c-7=newer\n")
    cairn.until("cluster check", None, "deadline: node 1: table/0: records are younger than min.compaction.lag.ms")
    cairn.run("config set erase.deadline.ms=0")
    check("erasure_late" not in cairn.run("cluster check", None), "a cluster without a deadline is late")
    cairn.run("config set erase.deadline.ms=10s")
    wait_until("it counts during a round that is held up", lambda: cairn.json("erase status")["due_ms"], LIMIT_S, 0.5)


def manual(cairn):
    """The commands of the page "Erase a customer"."""
    page = (Path(__file__).resolve().parents[2] / "deploy/site/protect/erase.md").read_text()
    for topic, n in {"orders": 12, "invoices": 3}.items():
        cairn.run(f"topic create {topic} -p 2")
        cairn.run(f"produce {topic} -K =", stdin="c-17=his\nc-18=hers\n" * n)
    cairn.run("topic create ledger -p 1")
    for order, customer in (("o-1", "c-17"), ("o-2", "c-18")):
        cairn.run(f"produce ledger --fixed-key {order}", stdin=json.dumps({"customer": customer}))
    wire.Native(cairn.cluster.nodes[1]).ask("find_coordinator", groups="billing", transactional=1)
    Producer(cairn, "billing", "o-3\n").send("ledger", 0, '{"customer": "c-17"}')
    Producer(cairn, "billing")  # which aborts that transaction
    counting, ledger, status, setting = re.findall(r"(?s)\$ cairn (.*?)\n(.*?)```", page)
    cairn.run(setting[0])
    check(counting[1] in cairn.run(counting[0]), "the counts are not those of the page")
    cairn.run(counting[0].replace("--dry-run", "--yes"))
    search, file = ledger[0].split(" > ")
    Path(cairn.cluster.dir, file).write_text(cairn.run(search))
    equal(cairn.json(ledger[1].removeprefix("$ cairn "))["records"], {"ledger": 2})
    cairn.run("erase now --wait")
    equal((cairn.run(search), cairn.run("consume ledger --uncommitted --format %k")), ("", "o-2"))
    check(re.search(r"Disks +complete for deletions before", cairn.run(status[0])), "another status than on the page")
    check(cairn.run("consume orders").count("hers") == 12 and "his" not in cairn.run("consume orders"), "not erased")


def repeated_requests(cairn):
    """An open transaction holds up a round. Further requests wait for it, and get the next one."""
    cairn.run("topic create held -p 1")
    native = wire.Native(cairn.cluster.nodes[1])
    native.begin_transaction("open", "held")
    cairn.run("erase key held c-1 --no-wait")
    cairn.run("erase now", says="Began round")
    cairn.until("erase status", says="a transaction is open")
    held = cairn.json("erase status")["round"]
    cairn.run("erase now", says=f"Round {held} is under way")
    requested_ms = cairn.json("erase status")["now_ms"]
    waiting = cairn.start("erase now --wait --json", stdout=subprocess.PIPE)
    wait_until("the request is noted", lambda: cairn.json("erase status")["next_round_ms"] >= requested_ms, LIMIT_S)
    equal(cairn.json("erase status")["round"], held)
    native.ask("init_transactions", transactional_id="open", timeout_ms=60000, producer_id=-1, producer_epoch=-1)
    wait_until("rounds end although requests go on", lambda: cairn.json("erase now")["disks_round"] > held, LIMIT_S)
    status = json.loads(waiting.communicate(timeout=LIMIT_S)[0])
    check(status["disks_round"] > held and status["disks_ms"] >= requested_ms, status)


def results(cairn):
    """Counts, the two ways to wait, and the limits, while a tombstone of another topic holds up the round."""
    for topic in ("carts -p 3", "empty", "offsets -c cleanup.policy=compact"):
        cairn.run("topic create " + topic)
    cairn.run("produce offsets --input json", stdin='{"key": "task", "value": null}')
    cairn.run("produce carts -K =", stdin="a=1\nb=2\na=3\nc=4\n")
    cairn.run("erase now")
    cairn.until("erase status", says="tombstones are younger")
    held = cairn.json("erase status")["round"]
    found, absent = (cairn.json(f"erase key carts,empty {keys}")["request"] for keys in ("a b", "A"))
    status = cairn.json(f"erase now --request {found} --until unreadable --fail-if-none --timeout 120s")
    rows = [(r["topic"], r["keys"], r["records"], r["disks_ms"]) for r in status["requests"]]
    equal((rows, status["round"]), ([("carts", 2, 3, 0), ("empty", 2, 0, 0)], held))
    equal(cairn.run("consume carts").split(), ["4"])
    cairn.run(f"erase status --request {absent} --until unreadable --fail-if-none", 1, "has erased no record")
    cairn.run(f"erase status --request {found} --until disks --timeout 2s", 1, "no longer readable")
    cairn.run("erase status --request 1", 1, "is not known")
    for line in (f"{found} topic=carts keys=2 records=3", f"{absent} topic=carts keys=1 records=0 (no record was"):
        wait_until("the audit event", lambda line=line: line in cairn.cluster.nodes[1].log(), LIMIT_S)
    many = "".join(f'{{"id":{i}}}\n' for i in range(170000))
    cairn.run("erase key carts --key-format json --keys-file - --no-wait", stdin=many)
    cairn.run("cluster check", None, "170003 keys waiting to be erased")
    cairn.run("erase key empty,carts --keys-file -", 1, "nothing was accepted", stdin=many)
    check("no record has" not in cairn.attempt("erase key carts --keys-file -", stdin=many).stderr, "it has read first")
    cairn.run("erase key empty,carts --keys-file - --dry-run", 0, "warning: nothing was accepted", stdin=many)
    equal(cairn.json("erase status")["requests"][-1]["topic"], "carts")
    cairn.run("topic alter offsets -c delete.retention.ms=0 --yes")
    cairn.run(f"erase status --request {found} --until disks --timeout 120s", says="gone from the disks")


def later_copies(cairn):
    """A consumer reports a record as failed after the request to erase it."""
    for topic in ("g.failed", "g.retry"):
        cairn.run(f"topic create {topic} -p 2")
    cairn.run("produce g.retry -K =", stdin="c-1=his\n")
    request = cairn.json("erase key g.failed,g.retry c-1")["request"]
    cairn.run("produce g.failed -K =", stdin="c-1=his\nc-2=hers\n")
    warning = "1 later record seems to have an erased key, in g.failed. They may"
    cairn.run("erase now --wait --timeout 120s", says=warning)
    check(warning in cairn.json(f"erase status --request {request}")["warning"], "the evidence lacks the warning")
    cairn.run("erase key g.failed,g.retry c-1")
    erase_now(cairn)
    equal(cairn.attempt(f"erase status --request {request}").stderr, "")
    equal(values(cairn, "g.failed"), ["hers"])


def restores():
    """A new cluster restores no erased record, whether the request came before the point or after it."""
    with Cluster.started(BUILD, nodes=1, config=CONFIG) as old, Cluster.started(BUILD, nodes=1, config=CONFIG) as new:
        source, cairn, bucket = Cairn(old), Cairn(new), Path(old.dir, "bucket")
        bucket.mkdir()
        source.run(f"config alter bucket.url=file://{bucket} backup.interval.ms=300 backup.pause.max.ms=5000")
        source.run("topic create orders -p 2")
        source.run("produce orders -K =", stdin=f"c-1=his\nc-2=hers\nc-3=theirs\nc-4={'x' * 900_000}\n")

        def new_point():
            source.run("backup now")
            return source.json(f"restore --from file://{bucket} --topic orders --as copy --dry-run")["point"]

        def restore(point):
            errors = cairn.attempt(f"restore --from file://{bucket} --point {point}").stderr
            return sorted(value for value in values(cairn, "orders") if len(value) < 10), errors

        before = new_point()
        request = source.json("erase key orders c-1")["request"]
        source.run(f"erase now --request {request} --until unreadable --timeout 120s")
        source.run("produce orders -K =", stdin="c-1=newer\n")
        during = new_point()
        erase_now(source)
        source.until("erase status", says="older restore points stay")
        after = new_point()
        for point, newer in (before, []), (during, ["newer"]), (after, ["newer"]):
            equal(restore(point)[0], sorted(["hers", "theirs", *newer]))
            equal([(r["request"], r["records"]) for r in cairn.json("erase describe")["requests"]], [(request, 1)])
            cairn.run("restore cancel --yes")

        source.run("config alter bucket.url=")  # so the backup learns of the request only when its hash is gone
        lost = source.json("erase key orders c-2")["request"]
        erase_now(source)
        source.run(f"config alter bucket.url=file://{bucket}")
        new_point()
        errors = restore(after)[1]
        check(f"request {lost}" in errors, errors)
        cairn.run("restore finish")
        cairn.run("erase confirm orders --request 0", status=2, says="no request has the number 0")
        check("erasure_not_restored" in cairn.attempt("cluster check --json").stdout, "no finding names the request")
        cairn.run(f"erase confirm orders --request {lost}")
        check("erasure_not_restored" not in cairn.attempt("cluster check --json").stdout, "the finding stays")


def damaged_restores():
    """The source's first request is only in a part of its backup that cannot be read."""
    with Cluster.started(BUILD, nodes=1, config=CONFIG) as old, Cluster.started(BUILD, nodes=1, config=CONFIG) as new:
        source, cairn, bucket = Cairn(old), Cairn(new), Path(old.dir, "bucket")
        bucket.mkdir()
        for i in range(30):  # more than a response has warnings
            source.run(f"topic create orders-{i} -p 1")
        source.run("produce orders-0 -K =", stdin="c-1=his\n")
        source.run(f"config alter bucket.url=file://{bucket} backup.interval.ms=3600000 backup.pause.max.ms=5000")
        source.run("backup now --timeout 120s")
        restore = f"restore --from file://{bucket}"
        before = cairn.json(f"{restore} --dry-run")["point"]
        intact = set(bucket.glob("*/*/*"))
        source.run("config alter erase.deadline.ms=90d")
        source.run("erase key orders-0 c-1 --no-wait")
        source.run("backup now --timeout 120s")
        old.power_cut()

        for folder, options, says in ("points", f"--point {before}", "30 restored"), ("packs", "--skip-damaged", ""):
            later = {path: path.read_bytes() for path in set(bucket.glob(f"*/{folder}/*")) - intact}
            for path, content in later.items():
                path.write_bytes(bytes(len(content)))
            cairn.run(f"{restore} {options} --timeout 120s", says=says)
            equal(values(cairn, "orders-0"), ["his"])
            cairn.run("cluster check", None, says="orders-0 may have erased records")
            cairn.run("restore cancel --yes")
            for path, content in later.items():
                path.write_bytes(content)


def least_rights():
    """Alter on the cluster is enough. A command is one event in the audit log, and its output has only the result."""
    with Locksmith.of_new_cluster(BUILD, 1) as smith:
        for topic in ("open", "secret"):
            smith.run(f"topic create {topic} -p 1")
            smith.run(f"produce {topic} -K =", stdin='"c-1"=his\n')
        for user in ("root --admin", "officer"):
            smith.run("user create " + user, stdin="a-long-password\n")
        smith.profile("officer", user="officer", password="a-long-password")
        smith.run("acl allow officer --alter cluster --describe secret --read open")
        smith.set("authentication=optional authorization=enforce --force")
        smith.run("erase key secret,open c-1", "officer", 1, "reading secret needs the permission Read")
        status, out, errors = smith.attempt("erase key open c-1", "officer")
        check(status == 0 and re.fullmatch("Accepted 1 key.\nErased 1 record.*\n", out), out + errors)
        smith.run("erase key absent c-1 --skip-scan", "officer", 1, "does not exist")
        wait_logged(smith.cluster.nodes[1], "topics=absent")
        events = re.findall(r"user=.officer.* call=(?!describe_topic)(\w+) outcome=(\w+)", smith.cluster.nodes[1].log())
        equal(events, [("erase", "done"), ("erase", "UNKNOWN_TOPIC")])


def commands():
    least_rights()
    with Cluster.started(BUILD, nodes=1, config=CONFIG) as cluster:
        manual(Cairn(cluster))
        encodings(Cairn(cluster))
        later_copies(Cairn(cluster))
        repeated_requests(Cairn(cluster))
        results(Cairn(cluster))
        deleted_copies(Cairn(cluster))
    with Cluster.started(BUILD, nodes=1, config=CONFIG) as cluster:
        cairn, bucket = Cairn(cluster), Path(cluster.dir, "bucket")
        bucket.mkdir()
        keys(cairn)
        segments(cairn, bucket)
        deadline(cairn)


def fill(cairn, topic, mib):
    """Eight records for each MiB."""
    cairn.run(f"produce {topic} -K =", stdin="".join(f"c-{i}={'x' * (1 << 17)}\n" for i in range(8 * mib)))


def deleting_frees_an_extract(cairn):
    """It is smaller than the log's free space, but larger than the reserve."""
    node = cairn.cluster.nodes[1]
    for topic in ("ledger", "clicks"):
        cairn.run(f"topic create {topic} -p 1 -c retention.ms=-1")
    fill(cairn, "ledger", 48)
    cairn.run("erase key ledger c-7")
    erase_now(cairn)
    erase_now(cairn)
    load = cairn.start("bench produce --topic clicks --size 64k --records 2000", stdout=subprocess.DEVNULL)
    wait_until("the log is full", node.is_full, LIMIT_S, 0.2)
    load.kill()
    cairn.run("topic delete-records ledger --before-offset 128")
    fill(cairn, "clicks", 8)


def erased_in_segments(cairn):
    """The partition takes 70 % of the log."""
    cairn.run("topic create large -p 1 -c retention.ms=-1")
    write(cairn, "large", "gone", marker("large"))
    fill(cairn, "large", 78)
    cairn.run("erase key large gone")
    erase_now(cairn)
    expect(cairn.cluster.dir, ["large"], [])


def too_large_to_copy(cairn):
    cairn.run("topic create large -p 1 -c retention.ms=-1")
    cairn.run("topic create small -p 1")
    fill(cairn, "large", 60)
    for topic in ("large", "small"):
        write(cairn, topic, "gone", marker(topic))
    for option in ("--dry-run", "--yes"):
        cairn.run(f"erase key small,large gone {option}", 1, "large/0: erasing keys needs 61 MiB")
    cairn.run("topic alter large -c retention.ms=365d --yes")
    began_ms = cairn.json("erase status")["now_ms"]
    cairn.run("erase key small,large gone", 1, "warning: large/0")
    cairn.until("cluster check", None, "cannot proceed in large/0 on node 1: the log has no room")
    cairn.until("cluster check", None, "raise log.max.bytes on that node")
    wait_until("the other topics", lambda: cairn.json("erase status")["other_disks_ms"] >= began_ms, LIMIT_S, 0.2)
    expect(cairn.cluster.dir, ["large", "small"], ["large"])
    cairn.cluster.power_cut()
    cairn.cluster.restart_all()
    cairn.until("erase status", says="Held by   large. For all other topics")
    check(cairn.json("erase status")["disks_ms"] < began_ms, "the status claims too much")
    wait_logged(cairn.cluster.nodes[1], "except=large")
    cairn.run("topic delete-records large --before-offset 400")
    wait_until("a round follows", lambda: cairn.json("erase status")["disks_ms"] >= began_ms, LIMIT_S, 0.2)
    expect(cairn.cluster.dir, ["large"], [])
    check("erasure_blocked" not in cairn.run("cluster check", None), "the finding stays")


def space():
    config = CONFIG | UNCOMPRESSED | {"log.max.bytes": "128M", "log.reserve.bytes": "16M", "log.file.bytes": "8M"}
    large_segments = {"log.max.bytes": "2048M", "log.reserve.bytes": "1936M"}  # The same room, but segments of 32 MiB.
    scenarios = {deleting_frees_an_extract: {}, erased_in_segments: {}, too_large_to_copy: large_segments}
    for scenario, sizes in scenarios.items():
        with Cluster.started(BUILD, nodes=1, config=config | sizes) as cluster:
            scenario(Cairn(cluster))


if __name__ == "__main__":
    for name in sys.argv[2:]:
        scenarios = (codecs, loss, customers, restarts, commands, space, standby, dumps, restores, damaged_restores)
        {scenario.__name__: scenario for scenario in scenarios}[name]()
        say("ok " + name)
