"""cairn trace and its route, and the reads in the audit log. test_delegate_rights.c counts the events of fetches."""

import json
import re
import time

import wire
from cluster import check, say, wait_until
from locked import PASSWORD, Http, Locked
from queues import ACCEPT, LIMIT_S, REJECT, RELEASE, Member, Scene, equal

SLOW = "group retries @ on --first-delay 60m --longest-delay 60m"
HOUR_MS = 3600000
SUPPORT = {"user": "support", "password": PASSWORD}


def trace(s, operands, **options):
    """On a busy machine, a leader may miss the trace's time limit. The trace then says so."""

    def complete():
        found = json.loads(s.cairn("trace --json " + operands, None, **options))
        return not any("answered" in text or "too slow" in text for text in found["not_searched"]) and found

    return wait_until("the nodes answer the trace", complete, LIMIT_S)


def states(s, operands, *fields):
    return [
        (r["offset"], g["group"].replace(s.name, "@"), g["state"], *(g[f] for f in fields))
        for r in trace(s, operands)["records"]
        for g in r["groups"]
    ]


def commit(s, offset, topic="@", group="@"):
    s.cairn(f"group reset-offsets {group} --topic {topic} --to-offset {offset} --no-dry-run --yes")


def fail(s, offset, key="k", **headers):
    s.write([key], "@.failed", failed_at=f"{s.name}/0/{offset}", **headers)


def consumer_group(s):
    s.cairn(SLOW)
    s.write("kkkxk")
    commit(s, 4)
    commit(s, 1, group="@-late")
    fail(s, 1, failure_reason="timeout\x1b[2J")
    fail(s, 2, failure_reason="no currency", failure_final="1")
    fail(s, 0, key="x")  # it names the place of another key's record
    s.await_count("delayed", 2)
    s.await_count("dead", 1)
    equal(
        [row for row in states(s, "@ k", "attempts", "reason", "letter") if row[1] == "@"],
        [
            (0, "@", "committed_past", 0, "", ""),
            (1, "@", "retrying", 1, "timeout\x1b[2J", ""),
            (2, "@", "dead_letter", 1, "no currency", f"dlq.{s.name}/0/0"),
            (4, "@", "not_committed", 0, "", ""),
        ],
    )
    equal([row[2] for row in states(s, "@ k") if row[1] == "@-late"], ["committed_past"] + ["not_committed"] * 3)
    retry = trace(s, "@ k")["records"][1]["groups"][0]
    equal(retry["next_attempt_ms"] - retry["last_failure_ms"], HOUR_MS)
    text = s.cairn("trace @ k", None, "retrying, 1 failed attempt, next attempt at")
    check("\x1b" not in text and "committed past" in text and "processed" not in text, text)

    body = json.dumps({"key_base64": "aw==", "records": [{"partition": 0, "offset": 2}]})
    web = Http(s.node)
    web.headers["Content-Type"] = "application/json"
    wanted = [trace(s, "@ k")["records"][2]["groups"]]

    def shown():
        answer = web.ask("", method="POST", target=f"/api/v1/topics/{s.name}/trace", body=body)
        return [r["groups"] for r in json.loads(answer.all("body")[0])["records"] if not r["missing"]]

    wait_until("the HTTP API shows the same", lambda: shown() == wanted, LIMIT_S)
    line = f'call=trace outcome=done count=1 detail="read topic dlq.{s.name}"'
    wait_until("its dead letters are audited without users too", lambda: line in s.node.log(), LIMIT_S)
    for wrong, status, text in (
        ({"key": "k"}, 200, "find its records with the route"),
        ({"records": [{"partition": 1, "offset": 0}]}, 400, "a partition below 1"),
        ({"records": [{"partition": 0, "offset": -1}]}, 400, "an offset of 0 or more"),
    ):
        answer = web.ask("", method="POST", target=f"/api/v1/topics/{s.name}/trace", body=json.dumps(wrong))
        check(answer.all("status") == [status] and text in repr(answer.all("body")), answer)

    s.cairn("dead redrive @")
    check((2, "@", "retrying", 0) in states(s, "@ k", "attempts"), "the redriven record does not wait")
    commit(s, 1, "@.retry")
    check((2, "@", "committed_past") in states(s, "@ k"), "the retry is not finished")
    s.cairn("group delete @ --yes")
    check((2, "@", "retrying") not in states(s, "@ k"), "the finished retry is back")


def share_group(s):
    s.cairn(SLOW)
    s.set("errors.deadletterqueue.copy.record.enable=false")  # so the letter has no key
    s.write("kkkk")
    m = Member(s)
    m.gets({0: 1, 1: 1, 2: 1, 3: 1})
    wait_until("it joins", lambda: not s.ask("share_group_heartbeat", subscribed_topic_names=s.name).errors(), LIMIT_S)
    m.says(0, RELEASE, ACCEPT, REJECT)
    s.await_count("dead", 1)
    equal(
        [row[2:] for row in states(s, "@ k", "attempts")],
        [("retrying", 1), ("committed_past", 0), ("dead_letter", 1), ("not_committed", 0)],
    )


def deleted_and_lost(s):
    s.cairn("group retries @ on --first-delay 1ms")
    s.write("kkkk")
    commit(s, 4)
    for offset in 1, 0:
        fail(s, offset, failure_final="1")
    s.await_count("dead", 2)
    s.await_count("unfinished", 2)
    for offset in 2, 3:
        fail(s, offset)
    s.read("@.retry", 2)
    s.await_count("unfinished", 2)  # only the letters
    commit(s, 0, "@.retry")
    for topic, offset in ("@", 1), ("dlq.@", 1), ("@.retry", 1):
        equal(s.ask("delete_records", name=topic.replace("@", s.name), offset=offset, timeout_ms=60000).errors(), [])
    s.await_count("lost", 1)
    equal([row[2] for row in states(s, "@ k")], ["dead_letter", "lost", "lost", "retrying"])
    equal([r["missing"] for r in trace(s, "@ k")["records"]], [True, False, False, False])
    trace(s, "@ k", says="has lost records (2)")


def recreated_topic(s):
    s.cairn(SLOW)
    fail(s, 0, failure_final="1")
    fail(s, 1, key="old", failure_final="1", order="7")
    s.await_count("dead", 2)
    equal(states(s, "@ k"), [(0, "@", "dead_letter")])  # although neither the record nor the group exists
    failed_ms = trace(s, "@ k")["records"][0]["groups"][0]["last_failure_ms"]
    s.cairn("topic delete @ --yes")
    s.cairn("topic create @ --partitions 1")
    s.cairn("produce --json --topic @", stdin=json.dumps({"key": "k", "value": "v", "timestamp_ms": failed_ms + 1}))
    found = trace(s, "@ k")["records"]
    equal([(r["missing"], [g["state"] for g in r["groups"]]) for r in found], [(True, ["dead_letter"]), (False, [])])
    record = {"key": "new", "value": "v", "timestamp_ms": 1, "headers": [{"key": "order", "value": "7"}]}
    s.cairn("produce --json --topic @", stdin=json.dumps(record))
    found = trace(s, "@ --header order=7")["records"]
    equal([(r["key"], [g["state"] for g in r["groups"]]) for r in found], [("old", ["dead_letter"]), ("new", [])])


def renamed_topic(s):
    s.cairn(SLOW)
    s.write("kk")
    ahead = {"key": "k", "value": "v", "timestamp_ms": int(time.time() * 1000) + HOUR_MS // 2}
    s.cairn("produce --json --topic @", stdin=json.dumps(ahead))
    s.cairn("topic alter @ -c audit.reads=true")
    s.cairn("consume -t @")
    for offset in range(3):
        fail(s, offset, failure_final="1")
    s.await_count("dead", 3)
    equal(s.ask("delete_records", name=s.name, offset=1, timeout_ms=60000).errors(), [])
    s.cairn("topic delete @ --yes")
    s.cairn("topic undelete @ --as @.new")
    letters = [(offset, "@", "dead_letter") for offset in range(3)]
    wait_until("the trace follows the topic", lambda: sorted(states(s, "@.new k")) == letters, LIMIT_S)
    found = trace(s, "@.new k")
    equal(([r["offset"] for r in found["records"] if r["missing"]], found["warnings"]), ([0], []))
    wait_until("the new name is audited", lambda: f'detail="read topic {s.name}.new"' in s.node.log(), LIMIT_S)


def origins(s, options=""):
    letters = json.loads(s.cairn("dead list @ --json " + options))["letters"]
    return [(letter["letter"].replace(s.name, "@"), letter["original_offset"]) for letter in letters]


def previewed(s, topic):
    """The retries and dead letters that a replay from the beginning would meet."""
    body = json.dumps({"offsets": [{"topic": topic.replace("@", s.name), "partition": 0, "offset": 0}]})

    def complete():
        found = post(s, "offsets/preview", body)
        return found["complete"] and found

    found = wait_until("the leaders count", complete, LIMIT_S)
    return found["waiting_retries"], found["dead_letters"], "former name" in repr(found["warnings"])


def post(s, route, body):
    web = Http(s.node)
    web.headers["Content-Type"] = "application/json"
    answer = web.ask("", method="POST", target=f"/api/v1/groups/{s.name}/{route}", body=body)
    equal(answer.all("status"), [200])
    return json.loads(answer.all("body")[0])


def reused_name(s):
    """Both topics have the same keys at the same offsets, and timestamps that would mislead."""
    s.cairn(SLOW)
    s.write("kkk")
    commit(s, 3)
    fail(s, 0, failure_final="1")
    fail(s, 1)
    s.await_count("dead", 1)
    s.await_count("delayed", 1)
    s.cairn("topic delete @ --yes")
    s.cairn("topic undelete @ --as @.old")
    s.cairn("topic create @ --partitions 1")
    times = 1, 1, int(time.time() * 1000) + HOUR_MS // 2
    records = (json.dumps({"key": "k", "value": "v", "timestamp_ms": time_ms}) for time_ms in times)
    s.cairn("produce --json --topic @", stdin="\n".join(records))
    commit(s, 3)
    fail(s, 2, failure_final="1")
    s.await_count("dead", 2)

    equal([row[2] for row in states(s, "@.old k")], ["dead_letter", "retrying", "committed_past"])
    found = trace(s, "@ k")
    equal(
        [(r["offset"], r["missing"], r["groups"][0]["state"]) for r in found["records"]],
        [
            (0, True, "dead_letter"),
            (1, True, "retrying"),
            (0, False, "committed_past"),
            (1, False, "committed_past"),
            (2, False, "dead_letter"),
        ],
    )
    equal(found["warnings"], [])
    equal((previewed(s, "@.old"), previewed(s, "@")), ((1, 1, False), (0, 1, False)))
    equal((origins(s, "--topic @.old"), origins(s, "--topic @")), ([("0/0", 0)], [("0/1", 2)]))
    s.cairn("dead discard @ --topic @ --yes", says="1 dead letter discarded")
    equal(origins(s), [("0/0", 0)])
    s.cairn("topic delete @.old --yes")
    equal(origins(s, "--topic @"), [("0/0", 0)])


def renamed_share_topic(s):
    s.cairn(SLOW)
    s.write("kk")
    m = Member(s)
    m.gets({0: 1}, 1)
    m.says(0, REJECT)
    s.await_count("dead", 1)
    s.cairn("topic delete @ --yes")
    s.cairn("topic undelete @ --as @.old")
    s.cairn("topic create @ --partitions 1")
    m = Member(s, "next")
    m.gets({1: 1})
    m.says(1, REJECT)
    s.await_count("dead", 2)
    equal((origins(s, "--topic @.old"), origins(s, "--topic @")), ([("0/0", 0), ("0/1", 1)], []))


def renamed_letters(s):
    s.cairn(SLOW)
    s.write("k")
    commit(s, 1)
    fail(s, 0, failure_final="1")
    s.await_count("dead", 1)
    wait_until("the letter has arrived", lambda: origins(s), LIMIT_S)
    s.cairn("topic delete dlq.@ --yes")
    s.cairn("topic undelete dlq.@ --as dlq.@.old")
    s.cairn(SLOW)
    wait_until("it is listed", lambda: origins(s) == [("dlq.@.old/0/0", 0)], LIMIT_S)
    equal(states(s, "@ k", "letter"), [(0, "@", "dead_letter", f"dlq.{s.name}.old/0/0")])
    check(f"dlq.{s.name}.old" in post(s, "dead/list", "{}")["warning"], "the HTTP API does not name the topic")
    s.cairn("dead redrive @", says="1 dead letter redriven")


def restored_topic(s):
    """The backup does not have the topic's former name, but it has its origin id."""
    bucket = f"file://{s.cluster.dir}/bucket"
    s.cairn(SLOW)
    s.write("k")
    fail(s, 0, failure_final="1")
    s.await_count("dead", 1)
    s.cairn("topic delete @ --yes")
    s.cairn("topic undelete @ --as @.new")
    s.cairn("config set bucket.url=" + bucket)
    s.cairn("backup now")
    s.cairn(f"restore --from {bucket} --topic @.new --as @")  # the copy has the name that is in the letter
    s.cairn("restore finish")
    equal((origins(s, "--topic @.new"), origins(s, "--topic @")), ([("0/0", 0)], []))
    s.cairn("topic delete @ --purge --yes")
    s.cairn("topic delete @.new --purge --yes")
    s.cairn(f"restore --from {bucket} --topic @.new")
    s.cairn("restore finish")
    equal([row[2] for row in states(s, "@.new k") if row[1] == "@"], ["dead_letter"])
    equal(previewed(s, "@.new"), (0, 1, False))
    s.write("k", "dlq.@", group=s.name, original_topic="former")  # as release 0.6.0 wrote it
    check("before it was restored" in repr(trace(s, "@.new k")["warnings"]), "the letter is left out silently")
    equal(previewed(s, "@.new"), (0, 1, True))


def erased_key_that_blocks(s):
    s.cairn(SLOW + " --order key")
    s.write(["ann", "ann", "bob", "bob"])
    m = Member(s)
    m.gets({0: 1, 2: 1})
    m.says(0, RELEASE)
    m.says(2, RELEASE)

    def shown():
        return sorted(re.findall(r'key "(\w*)" has', s.cairn("group describe @")))

    wait_until("it joins", lambda: not s.ask("share_group_heartbeat", subscribed_topic_names=s.name).errors(), LIMIT_S)
    wait_until("both keys are shown", lambda: shown() == ["ann", "bob"], LIMIT_S)
    s.cairn("erase key @ ann --yes --no-wait")
    check("ann" not in shown(), "the key is shown after the request")
    s.cairn("erase now --until disks")
    wait_until("only the other key is shown", lambda: shown() == ["bob"], LIMIT_S)


def open_transactions(s):
    s.cairn(SLOW)
    commit(s, 0)
    s.begin(s.name)
    s.write("k")
    check("0 records" in s.cairn("trace @ k", 1, "could not search some records of"), "the record is not hidden")
    equal(len(trace(s, "@ k --uncommitted")["records"]), 1)
    s.begin(s.name + ".failed")
    check(".failed/0: an open transaction" in repr(trace(s, "@ k")["not_searched"]), "hidden failures are not named")


def timeline(s):
    s.cairn("topic create @.next --partitions 4")
    s.cairn("schedule create @.timers --target @ --partitions 2")
    s.cairn("produce --topic @.timers --key-delimiter : --deliver-after 1h", stdin="k:late\nx:late")
    for topic, key, time_ms, parent in ("@", "k", 3000, "ab"), ("@.next -p 3", "k", 2000, "ac"), ("@", "j", 1000, "ad"):
        header = {"key": "traceparent", "value": f"00-{parent[0] * 32}-{parent[1] * 16}-01"}
        record = {"key": key, "value": "v", "timestamp_ms": time_ms, "headers": [header]}
        s.cairn("produce --json --topic " + topic, stdin=json.dumps(record))
    s.write("z", traceparent=f"00-{'b' * 32}-{'b' * 16}-01", order="7")
    for operands, times in (
        ("k", [2000, 3000]),
        (f"--header traceparent=00-{'A' * 32}-{'b' * 16}-01", [1000, 2000, 3000]),
    ):
        found = trace(s, "@ @.next " + operands)
        equal([r["timestamp_ms"] for r in found["records"]], times)
        equal([(t["topic"], t["key"]) for t in found["timers"]], [(s.name + ".timers", "k")])
    uuid = "ABCDEF01-0000-0000-0000-000000000000"  # the command tries lower case first
    s.cairn("produce --topic @.timers --key-delimiter : --deliver-after 1h", stdin=uuid + ":late")
    equal([t["key"] for t in trace(s, "@ --key-format uuid " + uuid)["timers"]], [uuid])
    equal([r["key"] for r in trace(s, "@ --header order=7")["records"]], ["z"])
    check("1 record," in s.cairn("trace @ none k", 1, "could not search the topic none"), "the other topic is left out")
    s.cairn("trace none* k", 1, 'no topic matches "none*"\n')
    for operands in "@", "@ ''", "@ --header order", "@ x --key-format long":
        s.cairn("trace " + operands, 2)


def only_the_keys_partition(s):
    s.cairn("topic create @.once --partitions 4 --once-by key")
    s.write("abcdefghijk", "@.once")
    records = [json.loads(line) for line in s.cairn("consume --json --topic @.once").splitlines()]
    (partition,) = {r["partition"] for r in records if r["key"] == "k"}
    size = sum(r["partition"] == partition for r in records)
    check(size < len(records), "all records are in one partition")
    for option, looked in ("", size), ("--all-partitions", len(records)):
        trace(s, "@.once k " + option, says=f"of {looked} offsets")


def many_records(s):
    """More than one request takes, and more dead letters than one answer."""
    s.cairn(SLOW)
    s.write("k" * 2500)
    commit(s, 2500)
    reports = (
        {
            "key": "k",
            "value": "v",
            "headers": [{"key": "failed_at", "value": f"{s.name}/0/{o}"}, {"key": "failure_final"}],
        }
        for o in range(0, 2500, 10)
    )
    s.cairn("produce --json --topic @.failed", stdin="\n".join(map(json.dumps, reports)))
    s.await_count("dead", 250)
    equal(states(s, "@ k"), [(o, "@", "committed_past" if o % 10 else "dead_letter") for o in range(2500)])


def audited(s):
    lines = s.cairn("consume --topic __cairn_audit", None).splitlines()
    check(not any("card-7" in line for line in lines), "a search term is in the audit log")
    events = (json.loads(line) for line in lines)
    return [
        (e["user"], e["call"], e["detail"])
        for e in events
        if e["outcome"] == "done" and e["detail"].startswith("read ")
    ]


def fetches(s):
    s.write("k")
    s.cairn("topic alter @ -c audit.reads=true")
    Member(s).gets({0: 1})
    wait_until(
        "it is logged", lambda: f'call=share_fetch outcome=done count=1 detail="read topic {s.name}"' in s.node.log()
    )


def rights_and_audit(s):
    s.cairn(SLOW)
    s.write(["card-7"])
    commit(s, 1)
    commit(s, 1, group="hidden")
    fail(s, 0, "card-7", failure_reason="secret", failure_final="1")
    s.await_count("dead", 1)
    s.cairn("user create boss --admin")
    s.cairn("user create support")
    s.cairn("acl allow support --read @ --describe group:@")
    s.cairn("config set --force authentication=required authorization=enforce")
    found = trace(s, "@ card-7", profile=SUPPORT, says=f'could not search the dead letters of group "{s.name}"')
    check("secret" not in repr(found) and "hidden" not in repr(found), found)
    equal(found["warnings"], ["groups that you may not describe are not shown"])
    s.cairn("acl allow support --read dlq.@ --read @.failed --read @.retry")
    equal(trace(s, "@ card-7", profile=SUPPORT, says="secret")["not_searched"], [])

    web = Http(s.node)
    web.plain("support", PASSWORD)
    web.headers["Content-Type"] = "application/json"
    reads = [("search", s.name, f"topics/{s.name}/search")] * 2 + [
        ("trace", s.name, f"topics/{s.name}/trace"),
        ("list_dead_letters", "dlq." + s.name, f"groups/{s.name}/dead/list"),
    ]
    for _, _, path in reads:
        equal(web.ask("", method="POST", target="/api/v1/" + path, body='{"key": "card-7"}').all("status"), [200])
    wanted = [("support", call, "read topic " + topic) for call, topic, _ in reads]
    wanted.append(("support", "trace", "read topic dlq." + s.name))
    wait_until("the reads are audited", lambda: set(wanted) <= set(audited(s)), LIMIT_S)
    equal(set(audited(s)), set(wanted))  # and not the commands above, because the topic has not opted in
    wait_until("they are logged", lambda: "call=list_dead_letters outcome=done" in s.node.log(), LIMIT_S)
    equal(s.node.log().count("call=search outcome=done"), 2)

    for topic, command, call in (
        ("@", "consume -t @", "fetch"),
        ("@.failed", "consume -t @.failed --key card-7", "scan"),
    ):
        s.cairn(f"topic alter {topic} -c audit.reads=true")
        s.cairn(command, profile=SUPPORT)
        event = ("support", call, "read topic " + topic.replace("@", s.name))
        wait_until(f"{command} is audited", lambda event=event: event in audited(s), LIMIT_S)
    s.cairn("topic alter dlq.@ -c audit.reads=true")
    trace(s, "@ card-7", profile=SUPPORT)
    wait_until("the trace is audited", lambda: audited(s).count(wanted[-1]) > 1, LIMIT_S)


def audit_outage(env):
    """Without a majority, the topic cannot take the record. The log level hides its line."""
    with Locked(env.build_dir, nodes=3) as cluster:
        cluster.begin()
        cluster.cairn("user create boss --admin")
        for n in 2, 3:
            cluster.nodes[n].kill()
        for _ in range(2):
            cluster.cairn("node log-level 1 warn")
        wait_until("the record is logged", lambda: "audit_record_not_stored" in cluster.nodes[1].log(), LIMIT_S)
        cluster.cairn("node log-level 1 error")
        equal(cluster.nodes[1].term(), 0)
        check(re.search("audit_record_not_stored.*level=error", cluster.nodes[1].log()), "the last record is lost")


def groups_of_other_topics(s):
    """A new leader still knows whose letters it has. A coordinator evaluates only the readers of a topic."""
    s.cairn(SLOW)
    s.cairn("topic create @.other --partitions 1")
    s.write("k")
    s.write("k", "@.other")
    commit(s, 1, "@.other")
    fail(s, 0, failure_final="1")
    s.await_count("dead", 1)
    s.node.kill()
    s.cluster.begin()
    s.native = wire.Native(s.node)
    wait_until(
        "the leaders have read the origins",
        lambda: sum(s.native.ask("describe_queues", group=s.name).all("failures_complete")) == 2,
        LIMIT_S,
    )
    equal(states(s, "@ k"), [(0, "@", "dead_letter")])
    for topic, evaluated in (s.name, False), (s.name + ".other", True):
        answer = s.native.ask("group_lag", groups=[], traced_topic=topic)
        equal(f"{s.name}.other".encode() in answer.all("topic"), evaluated)


def external_dead_letters(s):
    def spring(topic, offset, group=s.name):
        fields = {"topic": s.name, "partition": "\0" * 4, "offset": "\0" * 7 + chr(offset), "consumer-group": group}
        headers = {f"kafka_dlt-original-{name}": value for name, value in fields.items()}
        s.write("k", topic, **headers, **{"kafka_dlt-exception-message": "declined"})

    def await_letters(n):
        def counted():
            return json.loads(s.cairn("group lag @ --json", None) or "{}").get("account", {}).get("dead_letters") == n

        wait_until(f"the account has {n} letters", counted, LIMIT_S)

    key = "errors.deadletterqueue.external.topics"
    s.cairn("topic create @.DLT --partitions 1")
    s.write("kkk")
    commit(s, 3)
    spring("@.DLT", 0)
    spring("@.DLT", 1, "another")
    s.write("x", "@.DLT", **{"kafka_dlt-original-offset": "1"})
    s.cairn(f"config set group.@.{key}=@.retry", 1, "manages")
    s.set(f"{key}=@.DLT,@-later")
    await_letters(2)
    s.cairn("dead discard @ --key x --yes", says="1 dead letter discarded")
    s.cairn("dead redrive @", 1, "needs a retry topic")
    s.set(f"{key}=")
    await_letters(0)
    s.set(f"{key}=@.DLT")
    s.cairn(SLOW)
    spring("@.failed", 2)
    equal(s.node.term(), 0)
    s.cluster.begin()
    await_letters(1)
    wanted = [(0, "@", "dead_letter", "declined"), (1, "@", "committed_past", ""), (2, "@", "retrying", "declined")]
    equal(states(s, "@ k", "reason"), wanted)
    s.cairn("dead redrive @", says="1 dead letter redriven")
    equal(s.read("@.retry", 1)[0]["original_topic"], s.name)


def retries_without_offsets(s):
    """Only the unread retry connects the group with the topic, whether or not the group exists."""
    s.cairn("group retries @ on --first-delay 1ms")
    s.cairn("topic create @.other --partitions 1")
    s.write("k")
    fail(s, 0)
    s.read("@.retry", 1)
    s.await_count("unfinished", 0)
    s.node.kill()
    s.cluster.begin()
    equal(states(s, "@ k"), [(0, "@", "retrying")])
    commit(s, 1)
    commit(s, 0, "@.other")
    s.cairn("group delete-offsets @ --topic @ --yes")
    equal(states(s, "@ k"), [(0, "@", "retrying")])
    commit(s, 1, "@.retry")
    equal(states(s, "@ k"), [])


def trace_records(env):
    with Locked(env.build_dir) as cluster:
        cluster.shards = 2
        cluster.begin()
        for case in (
            groups_of_other_topics,
            retries_without_offsets,
            external_dead_letters,
            consumer_group,
            share_group,
            deleted_and_lost,
            recreated_topic,
            renamed_topic,
            reused_name,
            renamed_share_topic,
            renamed_letters,
            erased_key_that_blocks,
            restored_topic,
            open_transactions,
            timeline,
            only_the_keys_partition,
            many_records,
            fetches,
            rights_and_audit,
        ):
            case(Scene(env, cluster, case.__name__))
            say("ok " + case.__name__)
        equal(cluster.nodes[1].term(), 0)


TESTS = {"trace": trace_records, "audit_outage": audit_outage}
