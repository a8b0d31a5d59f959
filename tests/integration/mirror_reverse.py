"""The way back between two Cairn clusters: export, replay and `cairn mirror reverse`."""

import fcntl
import json
import random
import re
import struct
import time
from pathlib import Path

from cairntest import Cairn, Cluster, Deadline, check, native, wait_until
from cairntest.cluster import newest_version
from monitoring import total

LIMIT_S = 120
CONFIG = {"http.listen": "127.0.0.1:0", "topic.default.replication": 1}
COMMIT_TRANSACTION = 31
TRANSACTIONAL = 0x10
LEADER_NOT_READY, OUT_OF_ORDER_SEQUENCE = 17, 28
FILLER_BYTES = 2_000_000


def same(what, got, wanted):
    check(got == wanted, f"{what}: {got}, not {wanted}")


class Producer:
    """Sends one record at a time, so that a test decides where a transaction is cut."""

    def __init__(self, side, transactional_id="", key=""):
        self.side, self.name, self.key, self.sequences = side, transactional_id, key, {}
        if transactional_id:
            got = self.call(native.INIT_TRANSACTIONS, (1, self.name), (2, -1), (3, -1), (4, 600000))
        else:
            got = self.call(native.INIT_PRODUCER_ID, (1, -1), (2, -1))
        self.id, self.epoch = got[1][0], got.get(2, [0])[0]

    def call(self, call, *fields, payload=b"", node=1):
        def attempt():
            with self.side.cluster.nodes[node].client(LIMIT_S) as client:
                return [client.call(call, native.encode(*fields), payload)]

        return wait_until(f"call {call} succeeds", attempt, LIMIT_S)[0]

    def batch(self, value, sequence):
        key = bytes([2 * len(self.key)]) + self.key.encode() if self.key else b"\1"
        record = b"\0\0\0" + key + bytes([2 * len(value)]) + value.encode() + b"\0"
        now_ms = int(time.time() * 1000)
        attributes = TRANSACTIONAL if self.name else 0
        body = struct.pack(">hiqqqhii", attributes, 0, now_ms, now_ms, self.id, self.epoch, sequence, 1)
        body += bytes([2 * len(record)]) + record
        return struct.pack(">qiibI", 0, len(body) + 9, -1, 2, native.crc32c(body)) + body

    def attempt(self, topic, partition, value, sequence):
        """Returns the error code."""
        with self.side.cluster.nodes[1].client(LIMIT_S) as client:
            place = (1, bytes.fromhex(client.metadata(topic)["topic"]["id"])), (2, partition)
        if self.name:
            self.call(native.ADD_TO_TRANSACTION, *self.identity(), (4, native.encode(*place)))
        batch = self.batch(value, sequence)
        part = native.encode(*place, (3, len(batch)))
        leader = self.side.cluster.leader(topic, partition, limit_s=LIMIT_S)[0].id
        got = self.call(native.PRODUCE, (1, part), (2, 60000), (3, self.name), payload=batch, node=leader)
        return native.decode(got[1][0]).get(3, [0])[0]

    def send(self, topic, partition, value):
        sequence = self.sequences.get((topic, partition), 0)
        self.sequences[topic, partition] = sequence + 1
        error = LEADER_NOT_READY
        deadline = Deadline(LIMIT_S)
        while error == LEADER_NOT_READY and not deadline.passed():
            error = self.attempt(topic, partition, value, sequence)
        same(f"the error for {value}", error, 0)

    def identity(self):
        return (1, self.name), (2, self.id), (3, self.epoch)

    def commit(self):
        self.call(COMMIT_TRANSACTION, *self.identity())


def records(side, topic):
    done = side.attempt(f"consume {topic} --json")
    lines = done.stdout.splitlines() if done.returncode == 0 else []
    return sorted((r["partition"], r["offset"], r["value"]) for r in map(json.loads, lines))


def lines_of(text):
    return [(r["topic"], r["partition"], r["value"]) for r in map(json.loads, text.splitlines())]


def wait_equal(primary, standby, *topics):
    for topic in topics:
        wanted = records(primary, topic)
        check(wanted, f"{topic} is empty")
        wait_until(f"{topic} is equal", lambda t=topic, w=wanted: records(standby, t) == w, LIMIT_S, 0.2)


def wait_state(standby, name, state):
    def reached():
        status = standby.json(f"mirror status {name}")
        ends = [(p["state"], p["lag_records"]) for t in status["topics"] for p in t["partitions"]]
        return ends and all(got == state and (state != "following" or lag == 0) for got, lag in ends)

    wait_until(f"mirror {name} is {state}", reached, LIMIT_S, 0.1)


def wait_copied(standby, name, topic, partition, end):
    def reached():
        (found,) = [t for t in standby.json(f"mirror status {name}")["topics"] if t["name"] == topic]
        return found["partitions"][partition]["end"] == end

    wait_until(f"{topic}/{partition} is copied up to {end}", reached, LIMIT_S, 0.1)


def reverse_line(name, promoted):
    return f"mirror reverse {name} --source {promoted.cluster.bootstrap()} --from {promoted.cluster.kafka_bootstrap()}"


def registry_url(side):
    addresses = Path(side.cluster.nodes[1].data_dir, "addresses").read_text()
    return f"http://127.0.0.1:{int(addresses.rsplit(':', 1)[1])}"


def fetched_bytes(side):
    return total(side.cluster, "cairn_fetched_bytes_total")


def position(side, group):
    """The committed offsets, in the order of the partitions."""
    return [
        int(offset) for offset in re.findall(r'"committed": (\d+)', side.attempt(f"group lag {group} --json").stdout)
    ]


def planned_switchover(east, west):
    east.run("topic create orders --partitions 2")
    east.run("produce orders --partition 0", stdin=("x" * 999 + "\n") * (FILLER_BYTES // 1000))
    east.run("produce orders --partition 1", stdin="one\n")
    east.run("group reset-offsets billing --topic orders --to-latest --execute")
    west.run(f"mirror create east --from {east.cluster.kafka_bootstrap()}")
    wait_state(west, "east", "following")
    check(fetched_bytes(east) >= FILLER_BYTES, "the metric does not count the first copy")
    east.run(reverse_line("west", west), status=1, says="all promoted")
    west.run(reverse_line("east2", east), status=1, says="run the command on the old primary")
    west.run("mirror promote east")
    west.run("produce orders --partition 1", stdin="two\n")
    west.run("group reset-offsets billing --topic orders --to-latest --execute")

    before = fetched_bytes(west)
    done = east.json(reverse_line("west", west))
    same("what is kept", (done["kept_partitions"], done["diverged"], done["saved_in"]), (2, [], None))
    wait_state(east, "west", "following")
    copied = fetched_bytes(west) - before
    check(0 < copied < FILLER_BYTES / 1000, f"the reversal copied {copied} bytes")
    wait_equal(west, east, "orders")
    wanted = position(west, "billing")
    same("the group's offsets", wanted, [FILLER_BYTES // 1000, 2])
    wait_until("the group's own commit is replaced", lambda: position(east, "billing") == wanted, LIMIT_S, 0.2)
    east.run("produce orders", stdin="refused\n", status=1, says="read-only")
    same("the promoted cluster's mirrors", west.json("mirror list"), [])
    east.run(reverse_line("west", west), says="already follows")


def cut_transactions(primary, standby):
    """Leaves a committed transaction that the standby has half of, and one that it has completely."""
    primary.run("topic create pay --partitions 3")
    primary.run("topic create ledger --partitions 1")
    standby.until("topic describe ledger")
    standby.until("topic describe pay")
    halved, whole, idempotent = Producer(primary, "halved"), Producer(primary, "whole"), Producer(primary)
    halved.send("pay", 0, "debit")
    idempotent.send("pay", 0, "copied")
    whole.send("pay", 1, "entry")
    whole.commit()
    primary.run("produce pay --partition 2", stdin="untouched\n")
    for partition, end in enumerate((2, 2, 1)):
        wait_copied(standby, "west", "pay", partition, end)
    standby.run("mirror pause west")
    wait_state(standby, "west", "paused")
    halved.send("pay", 0, "credit")
    halved.commit()
    idempotent.send("pay", 0, "lost")
    return idempotent


def forced_failover(primary, standby):
    idempotent = cut_transactions(primary, standby)
    standby.run("mirror promote west --force")
    check("mirror resume" not in standby.attempt("cluster check").stdout, "a promoted mirror is reported as paused")
    lost = [("pay", 0, "debit"), ("pay", 0, "credit"), ("pay", 0, "lost")]
    done = standby.attempt(f"mirror export west --source {primary.cluster.bootstrap()}")
    same("the export", (done.returncode, lines_of(done.stdout)), (0, lost))

    idempotent.side = standby
    idempotent.send("pay", 0, "after")
    same("a retry", idempotent.attempt("pay", 0, "after", 2), 0)
    same("a retry of a lost record", idempotent.attempt("pay", 0, "lost", 1), OUT_OF_ORDER_SEQUENCE)

    stuck = Producer(primary, "stuck")
    stuck.send("ledger", 0, "late")
    primary.run(reverse_line("east", standby) + " --timeout 3s", status=1, says="run the command again")
    primary.until(reverse_line("east", standby) + " --timeout 3s", 1, 'transaction "stuck" times out in')
    primary.run("produce pay", stdin="refused\n", status=1, says="read-only")
    primary.run("mirror promote east", status=1, says="not reversed yet")
    primary.run("cluster check", status=None, says="cairn mirror reverse")
    status = primary.json("mirror describe east")
    codes = {note["code"] for note in status["notes"] + status["readiness"]["notes"]}
    same("the readiness", (status["readiness"]["state"], "topic_exists" in codes), ("blocked", False))
    primary.run("mirror promote east --topics orders --force", says="orders was not reversed yet")
    primary.until("produce orders --partition 1", stdin="given up\n")
    primary.run("mirror delete east")
    stuck.commit()

    Path(primary.cluster.dir, "taken").touch()
    primary.run(reverse_line("east", standby) + " --save taken", status=1, says="exists")
    primary.run(reverse_line("east", standby) + " --save missing/file", status=1, says="cannot save")
    done = primary.json(reverse_line("east", standby))
    diverged = [(p["topic"], p["partition"]) for p in done["diverged"]]
    same("the partitions", (diverged, done["kept_partitions"]), ([("ledger", 0), ("orders", 1), ("pay", 0)], 3))
    saved = Path(primary.cluster.dir, done["saved_in"])
    lost = [("ledger", 0, "late"), ("orders", 1, "given up"), *lost]
    same("the saved records", lines_of(saved.read_text()), lost)

    standby.run(["produce", "--replay", saved], says="pay: 2 of the records are written, but")
    standby.run(["produce", "--replay", saved], says="pay: 3 of the records are skipped")
    values = [value for partition, _, value in records(standby, "pay") if partition == 0]
    same("pay/0 after the replay", values, ["copied", "after", "debit", "credit", "lost"])
    same("orders/1", records(standby, "orders")[-1], (1, 2, "given up"))
    wait_equal(standby, primary, "pay", "ledger", "orders")
    primary.cluster.nodes[1].kill()
    primary.cluster.nodes[1].start()
    standby.run("produce pay --partition 2", stdin="after the restart\n")
    wait_equal(standby, primary, "pay")


def partial_transaction(primary, standby):
    """The standby gets the commit of one topic, because the other was promoted earlier."""
    producer = Producer(primary, "partial")
    standby.run("mirror promote east --topics ledger --force")
    producer.send("ledger", 0, "half")
    producer.send("pay", 2, "other half")
    producer.commit()
    wait_copied(standby, "east", "pay", 2, 4)
    standby.run("mirror promote east --force")
    done = standby.attempt(f"mirror export east --source {primary.cluster.bootstrap()}")
    same("the export", (done.returncode, lines_of(done.stdout)), (0, [("ledger", 0, "half")]))
    standby.run("mirror replay", 1, "ledger: 1 of the records is held: they are transactional", done.stdout)


def wrong_replays(side):
    two_topics = '{"topic":"pay","partition":1,"value":"a"}\n{"topic":"ledger","partition":0,"value":"b"}\n'
    side.run("produce pay --json", stdin=two_topics, says="such as ledger")
    side.run("produce pay --json", stdin=two_topics, says="another partition")
    check("warning" not in side.attempt("produce orders --json", two_topics.splitlines()[0]).stderr, "a copy warns")
    side.run("produce --replay", stdin='{"topic":"pay","value":"a"}\n', status=1, says='"partition"')
    side.run("produce --replay", stdin='{"topic":"pay","partition":9,"value":"a"}\n', status=1)
    side.run("produce --replay --topic pay", status=2)


def mirror_reverse(env):
    with (
        Cluster.started(env.build_dir, nodes=1, config=CONFIG) as one,
        Cluster.started(env.build_dir, nodes=1, config=CONFIG) as other,
    ):
        east, west = Cairn(one), Cairn(other)
        for side in east, west:
            side.until("cluster upgrade", says=f"version {newest_version()}")
        planned_switchover(east, west)
        forced_failover(west, east)
        partial_transaction(east, west)
        wrong_replays(west)


def standby_with_less(primary, standby):
    """The standby keeps a shorter history and no group "local", and misses the topic "late"."""
    for topic in "calm", "gone", "pay":
        primary.run(f"topic create {topic} --partitions 1")
        for value in "old", "new":
            primary.run(f"produce {topic}", stdin=value + "\n")
    primary.run("topic alter pay --config deletion.protection=true")
    primary.run("group reset-offsets local --topic calm --to-latest --execute")
    options = "--local-configs retention.bytes --exclude-groups local --sync-quotas --registry "
    standby.run(f"mirror create east --from {primary.cluster.kafka_bootstrap()} {options}{registry_url(primary)}")
    wait_equal(primary, standby, "calm", "gone", "pay")
    standby.run("mirror promote east --force")
    standby.until("topic alter pay --config deletion.protection=false")
    for topic in "calm", "pay":
        standby.until(f"topic delete-records {topic} --partition 0 --before-offset 1 --yes")
    primary.run("topic create late --partitions 1")
    primary.run("topic delete gone --yes")
    primary.run("produce pay", stdin="replayed\n")


def mirror_reverse_keeps_history(env):
    with (
        Cluster.started(env.build_dir, nodes=1, config=CONFIG) as one,
        Cluster.started(env.build_dir, nodes=1, config=CONFIG) as other,
    ):
        east, west = Cairn(one), Cairn(other)
        for side in east, west:
            side.until("cluster upgrade", says=f"version {newest_version()}")
        standby_with_less(east, west)
        done = west.attempt(f"mirror export east --source {one.bootstrap()}")
        same("the export", (done.returncode, lines_of(done.stdout)), (1, [("pay", 0, "replayed")]))
        check("topic gone was deleted" in done.stderr and "  late" in done.stderr, done.stderr)
        west.run("produce --replay", stdin=done.stdout)
        east.run("produce pay", stdin="first\nsecond\n")
        earlier = east.attempt("consume pay --json").stdout.splitlines()[-2:]

        line = f"{reverse_line('west', west)} --save lost"
        east.run(line, status=1, says="deletion.protection=false")
        same("the mirrors after a refusal", east.json("mirror list"), [])
        east.run("topic alter pay --config deletion.protection=false")
        saved = Path(one.dir, "lost")
        saved.symlink_to("missing/file")
        east.run(line, status=1, says="the reversal is not finished")
        saved.unlink()
        saved.write_text(earlier[0] + "\n" + earlier[1][:20])  # as an attempt that was killed leaves it
        done = east.attempt(line)
        check(done.returncode == 0, done.stderr)
        for words in "group local in calm/0 (2) is dropped", "  late":
            check(words in done.stderr, done.stderr)
        same("the saved records", [line[2] for line in lines_of(saved.read_text())], ["first", "replayed", "second"])
        same("the file's mode", saved.stat().st_mode & 0o777, 0o600)
        same("the registry that it has found", east.json("mirror describe west")["registry"], registry_url(west))
        west.run(f"mirror replay {saved}")
        same("pay", [value for _, _, value in records(west, "pay")], ["new", "replayed", "first", "second"])
        same("the history", lines_of(Path(one.dir, "lost.history").read_text()), [("pay", 0, "old")])

        status = east.json("mirror status west")
        settings = [status[key] for key in ("local_configs", "excluded_groups", "sync_quotas")]
        same("the mirror's settings", settings, [["retention.bytes"], ["local"], True])
        west.run("produce calm", stdin="newest\n")
        wait_copied(east, "west", "calm", 0, 3)
        same("calm", [value for _, _, value in records(east, "calm")], ["old", "new", "newest"])
        diverged_records_are_gone(west, east)


def diverged_records_are_gone(primary, standby):
    wait_copied(standby, "west", "pay", 0, primary.json("topic describe pay")["partitions"][0]["high_watermark"])
    wait_equal(primary, standby, "gone")  # The mirror creates it, and its records would count as diverged.
    standby.run("mirror promote west --force")
    primary.run("produce calm", stdin="deleted\nsaved\n")
    primary.run("topic delete-records calm --before-offset 4 --yes")
    done = primary.attempt(f"{reverse_line('east', standby)} --registry {registry_url(standby)} --json")
    check(done.returncode == 1 and "calm/0: the records from offset 3 to 3 were deleted" in done.stderr, done)
    result = json.loads(done.stdout)
    same("the result", [result[key] for key in ("reversed", "incomplete", "saved_records")], [True, True, 1])


def write_timers(side, delay, **values):
    lines = [json.dumps({"key": key, "value": value}) + "\n" for key, value in values.items()]
    side.run("produce timers --json" + (f" --deliver-after {delay}" if delay else ""), stdin="".join(lines))


def deliver(side, pending):
    def drained():
        status = side.json("schedule describe timers")
        return status["pending"] == pending and not any(p["moving"] for p in status["partitions"])

    side.run("schedule resume timers")
    wait_until(f"{pending} timers are left", drained, LIMIT_S, 0.1)


def expired_tombstones(side, saved):
    """Without them, the timers that this cluster has delivered or cancelled look as if it never had them."""
    before = records(side, "due")
    side.run("topic create cards --partitions 1 --config cleanup.policy=compact")
    side.until("produce cards --json", stdin='{"key": "ann", "value": null}')
    for topic in "timers", "cards":
        side.run(f"topic alter {topic} --config delete.retention.ms=0 --config segment.ms=1 --yes")
    for topic in "timers", "cards":
        wait_until("the tombstones expire", lambda t=topic: None not in [r[2] for r in records(side, t)], LIMIT_S, 0.2)
    side.run(f"mirror replay {saved}", 1, 'Key "paid" in due may have been delivered, cancelled or deleted here')
    same("the deliveries", records(side, "due"), before)
    card = json.dumps({"topic": "cards", "partition": 0, "key": "ann", "value": "old", "diverged": {"since": 0}})
    side.run("mirror replay", 1, 'Key "ann" in cards', card)
    side.run("mirror replay --dry-run", 0, stdin=card.replace('"since": 0', '"since": 1'))
    side.run("mirror replay --dry-run --include cards", 0, stdin=card)
    side.run("produce --replay", 0, 'Key "ann" in cards', card)


def erased_timers(primary, standby):
    """The primary has accepted an erasure and the standby another. Both wait for the next round."""
    for side in primary, standby:  # without a deadline, an erasure begins at once
        side.run("config set erase.deadline.ms=2592000000")
        side.run("erase now --wait")
    primary.run("topic create mail --partitions 1")
    primary.run("schedule create reminders --target mail")
    for topic in "mail", "reminders":
        standby.until(f"topic describe {topic}")
    standby.run("mirror promote west --force")
    primary.run("produce mail -K :", stdin="ann:hers\ncat:kept\n")
    primary.run("produce reminders -K : --deliver-after 1d", stdin="ann:hers\n" + 11 * "bob:his\n")
    primary.run("erase key mail,reminders ann --yes --no-wait")
    standby.until("erase key reminders bob --yes --no-wait")
    export = standby.attempt(f"mirror export west --source {primary.cluster.bootstrap()} -t mail -t reminders")
    check(export.returncode == 0 and "2 of the records may have a key that" in export.stderr, export.stderr)
    lines = export.stdout.splitlines()
    same("the marked keys", [r["key"] for r in map(json.loads, lines) if r.get("may_be_erased")], ["ann", "ann"])
    for command in "mirror replay", "produce --replay", "mirror replay --exclude reminders":
        done = standby.attempt(command, export.stdout)
        named = [int(number) for number in re.findall(r"Line (\d+) may have an erased key", done.stderr)]
        same(command, (done.returncode, named), (1, [1, *range(3, 15)]))
    same("the replayed records", records(standby, "mail") + records(standby, "reminders"), [(0, 0, "kept")])
    standby.run("mirror replay --include-erased mail", stdin=lines[0])
    same("the included record", records(standby, "mail")[-1], (0, 1, "hers"))

    primary.run("produce mail -K =", stdin='{"id":1}=his\n{"id":2}=other\n')
    primary.run("""erase key mail '{"id": 1}' --key-format json --yes --no-wait""")
    lines = standby.run(f"mirror export west --source {primary.cluster.bootstrap()} -t mail").splitlines()[-2:]
    standby.run("mirror replay", 1, "2 of the records are held", "\n".join(lines))
    standby.run("produce --replay", 1, "keys that the other cluster has erased", "\n".join(lines))
    same("the records with JSON keys", records(standby, "mail")[2:], [(0, 2, "other")])


def mirror_reverse_schedules(env):
    """Both clusters go on with the same timers. Pauses, not clocks, decide what is cancelled in time."""
    config = CONFIG | {"retention.check.interval.ms": 2000}  # a standby delays the configs that it copies for so long
    with (
        Cluster.started(env.build_dir, nodes=1, config=config) as one,
        Cluster.started(env.build_dir, nodes=1, config=config) as other,
    ):
        east, west = Cairn(one), Cairn(other)
        for side in east, west:
            side.until("cluster upgrade", says=f"version {newest_version()}")
        east.run("topic create due --partitions 1")
        east.run("schedule create timers --target due --config schedule.paused=true")
        east.run("produce due", stdin="plain\n")
        write_timers(east, "0s", both="both", paid="paid", again="old")
        write_timers(east, "1d", dropped="dropped")
        west.run(f"mirror create east --from {one.kafka_bootstrap()}")
        wait_equal(east, west, "timers", "due")
        west.until("schedule list", says="standby")
        west.run("mirror promote east --force", says="the timers of timers may be delivered again")

        write_timers(east, "0s", cancelled="cancelled", east="east")
        write_timers(east, None, cancelled=None, dropped=None)
        write_timers(east, "1d", later="later", newest="old")
        deliver(east, 2)
        west.until("schedule show timers paid")
        write_timers(west, None, paid=None)
        write_timers(west, "1d", again="new")
        deliver(west, 2)
        saved = Path(one.dir, "saved")
        east.run(f"{reverse_line('west', west)} --save {saved}")
        write_timers(west, "1d", newest="new")

        west.run("produce --replay", 1, "were not reached", saved.read_text().splitlines()[-1] + "\nbroken\n")
        skipped = re.findall(
            r'key "(\w+)" in (\w+). Line \d+: (.*)', west.attempt(f"mirror replay {saved} --dry-run").stderr
        )
        for key, topic, reason in (
            ("both", "due", "both clusters have delivered"),
            ("paid", "due", "the old primary delivered"),
            ("newest", "timers", "this pending timer is dropped"),
            ("cancelled", "timers", "a later line"),
        ):
            check(any(got[:2] == (key, topic) and got[2].startswith(reason) for got in skipped), (key, skipped))
        for _ in range(2):
            west.run(f"produce --replay {saved}", says='Skipped key "paid" in due')
            deliver(west, 3)
            same("the deliveries", [value for _, _, value in records(west, "due")], ["plain", "both", "east"])
            for key, value in {"again": "new", "newest": "new", "later": "later"}.items():
                same(key, west.json(f"schedule show timers {key}")["record"]["content"]["value"], value)
        west.run("schedule show timers dropped", 1, "no pending record")
        check("cancelled" not in [value for _, _, value in records(west, "timers")], "a cancelled record is replayed")
        expired_tombstones(west, saved)
        erased_timers(west, east)


def diverge(east, west):
    """Each topic gets records that the standby lacks, for one rule of the replay."""
    queue = "errors.deadletterqueue.group.enable=true"
    configs = {"once": "once.by=key", "g.retry": queue, "g.failed": queue}
    configs |= {"cards": "cleanup.policy=compact --config min.compaction.lag.ms=86400000"}
    configs |= {"stamped": "message.timestamp.type=LogAppendTime"}
    configs |= dict.fromkeys(("plain", "ledger", "trimmed", "typed", "clash", "again"), "cleanup.policy=delete")
    for topic, config in configs.items():
        east.run(f"topic create {topic} --partitions 1 --config {config}")
    twin = '{"timestamp_ms": 4000000000, "value": "twin"}\n'
    east.run("topic alter plain --config retention.ms=-1")
    east.run("produce plain --json", stdin=twin)
    east.run("group reset-offsets posting --topic plain --to-earliest --execute")
    cut = Producer(east, "cut")
    cut.send("trimmed", 0, "open")
    west.run(f"mirror create east --from {east.cluster.kafka_bootstrap()}")
    wait_until(
        "all topics are mirrored", lambda: len(west.json("mirror status east")["topics"]) == len(configs), LIMIT_S
    )
    wait_state(west, "east", "following")
    wait_until("the group is copied", lambda: position(west, "posting") == [0], LIMIT_S, 0.2)
    west.run(f"config alter bucket.url=file://{west.cluster.dir}/bucket backup.pause.max.ms=5000")
    west.until("backup now", says="only part of a transaction")
    west.run(
        f"restore --from file://{west.cluster.dir}/bucket -t plain --as copy --dry-run", says="part of a transaction"
    )
    same("the repeats", west.json("mirror promote east --force")["repeats"], [{"group": "posting", "records": 1}])

    cut.send("ledger", 0, "posted")
    cut.commit()
    east.run("produce plain --json", stdin=2 * twin)
    east.run("produce cards -K :", stdin="ann:active\nbob:first\nbob:last\n")
    east.run("topic delete again --purge --yes")
    east.until("topic create again --partitions 1")
    for topic in "once", "stamped", "again":
        east.run(f"produce {topic} -K :", stdin="k:v\n")
    for topic in "g.retry", "g.failed":
        east.run(f"produce {topic} -H original_topic=plain -H failed_at=plain/0/0", stdin="v\n")
    for topic, schema, value in ("clash", '"int"', "1"), ("typed", '"string"', '"a"'):
        east.run(f"schema register {topic}-value", stdin=schema)
        east.run(f"produce {topic} --schema {topic}-value", stdin=value)
    west.run("produce cards -K :", stdin="ann:blocked\n")
    west.run("topic delete-records trimmed --all --yes")
    clash, typed = [line for line in east.run("schema export").splitlines() if "SCHEMA" in line]
    west.run("schema import", stdin=clash.replace("int", "long"))
    return typed


def replay_limits(side):
    """A timestamp of 0 is kept, and a large record is compressed, or held without stopping the others."""
    side.run("topic create sizes --partitions 1 --config max.message.bytes=4000")
    values = [random.Random(1).randbytes(5000).hex(), *(f"{i:01900}" for i in range(5)), "y" * (17 << 20)]
    line = {"topic": "sizes", "partition": 0, "timestamp_ms": 0, "diverged": {"since": 0}}
    lines = [json.dumps(line | {"value": value}) + "\n" for value in values]
    side.run("mirror replay", 1, "line 1 for sizes/0 needs a batch of", "".join(lines))
    side.run("produce --replay", 1, "Later records of their partitions go first", "".join(lines[:-1]))
    side.run("topic alter sizes --config max.message.bytes=20000")
    wait_until("the limit applies", lambda: side.attempt("mirror replay", lines[0]).returncode == 0, LIMIT_S)
    got = [json.loads(text) for text in side.run("consume sizes --json").splitlines()]
    check([(r["timestamp_ms"], r["value"]) for r in got] == [(0, v) for v in values[1:] + values[:1]], "sizes differs")
    times = "".join(f'{{"topic":"sizes","partition":0,"value":"{ms}","timestamp_ms":{ms}}}\n' for ms in (-1, 0, 1))
    side.run("produce --replay", stdin=times)
    same("at 0 ms", side.run("consume sizes --from 7 --time 1970-01-01T00:00:00Z --until 1970-01-01T00:00:00Z"), "0\n")
    side.run("produce sizes --json", 1, "years 1 to 9999", '{"value":"v","timestamp_ms":-62135596800001}')


def mirror_replay(env):
    with (
        Cluster.started(env.build_dir, nodes=1, config=CONFIG) as one,
        Cluster.started(env.build_dir, nodes=1, config=CONFIG) as other,
    ):
        east, west = Cairn(one), Cairn(other)
        for side in east, west:
            side.until("cluster upgrade", says=f"version {newest_version()}")
        schema = diverge(east, west)
        done = east.attempt(f"{reverse_line('west', west)} --save saved")
        check(done.returncode == 0 and "no longer known" not in done.stderr, done.stderr)
        saved = Path(one.dir, "saved")
        text = saved.read_text()
        saved.write_text("\ufeff# edited\n" + text + text.splitlines()[1], newline="\r\n")  # one of cards twice

        def replay(options, status, changes):
            wanted.update(changes)
            topics = west.json(f"mirror replay {saved} {options}", status)["topics"]
            same(options, {t.pop("topic"): {name: n for name, n in t.items() if n} for t in topics}, wanted)

        wanted = {"cards": {"written": 1, "present": 1, "outdated": 2}, "plain": {"written": 2}}
        wanted |= {"g.retry": {"moved": 1}, "trimmed": {"held_uncompared": 1}, "again": {"held_uncompared": 1}}
        wanted |= dict.fromkeys(("once", "stamped"), {"written": 1})
        wanted |= dict.fromkeys(("ledger", "g.failed"), {"held_derived": 1})
        wanted |= dict.fromkeys(("typed", "clash"), {"held_schema": 1})
        west.run("mirror replay", 1, "line 2: not a JSON object", text.splitlines()[0] + "\nbroken\n")
        west.run(f"mirror replay {saved} --exclude ledgre", 1, "ledgre")
        check("replay them" not in west.attempt(f"mirror replay {saved} --include ledgre --dry-run").stderr, "dry run")
        west.run(f"mirror replay {saved} --include ledger --exclude ledger", 2, "both name")
        west.run(f"mirror replay {saved} --dry-run", 1, "once has once.by")
        with saved.open() as other_replay:
            fcntl.flock(other_replay, fcntl.LOCK_EX)
            west.run(f"mirror replay {saved}", 1, "another replay")
        west.run(f"mirror replay {saved} --dry-run", 1, "this value is dropped, because this cluster has written")
        replay("--dry-run", 1, {})
        replay("--include clash", 1, {})
        west.run("schema import", stdin=schema)
        wanted |= {"cards": {"present": 2, "outdated": 2}, "plain": {"present": 2}}
        wanted |= dict.fromkeys(("once", "stamped"), {"present": 1})
        wanted |= dict.fromkeys(("g.failed", "clash"), {"excluded": 1})
        choices = "--include ledger --include trimmed --include again --exclude g.failed --exclude clash"
        for verdict in "written", "present":
            replay(choices, 0, dict.fromkeys(("ledger", "trimmed", "again", "typed"), {verdict: 1}))
        same("cards", [value for _, _, value in records(west, "cards")], ["blocked", "last"])

        old = '{"topic":"plain","partition":0,"offset":9,"timestamp_ms":5,"key":null,"value":"of 0.3.0"}'
        for command in "mirror replay", "mirror replay", "produce --replay":  # only the last one does not compare it
            west.run(command, stdin=old)
        same("plain", [value for _, _, value in records(west, "plain")], 3 * ["twin"] + 2 * ["of 0.3.0"])
        replay_limits(west)


TESTS = {
    test.__name__: test
    for test in (mirror_replay, mirror_reverse, mirror_reverse_keeps_history, mirror_reverse_schedules)
}
