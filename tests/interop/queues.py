#!/usr/bin/env python3
"""Tests queues with other people's clients, against three real nodes. Needs pip, Maven, a JDK, npm and Go.

  share      a share group in order per key: two members in Python and two in Java
  ordinary   the Python program of deploy/site/build/queues.md, twice
  languages  its programs in Java and JavaScript, without kills
  rate       measures how fast healthy keys go in that share group, with and without failures
  franz-go   the tests of share groups that come with this client

5 % of the attempts fail at random, and 1 % of the records always. Each node and each member is killed once."""
import collections
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

from exactly_once import HERE, LIMIT_S, cairn, franz_go, franz_go_source, main
import clients
from cluster import check, say, wait_until

PROGRAMS = pathlib.Path(HERE, "programs", "queues")
PAGE = pathlib.Path(HERE, "../../deploy/site/build/queues.md").read_text()
GATEWAYS = {
    "gateway.py": "import random\nr = random.Random(1)\ndef charge(v):\n    assert b'bad' not in v and r.random() > 0.05, 'refused'\n    return v",
    "gateway.js": "let r = 1; const draw = () => (r = r * 48271 % 2147483647) % 100;"
                  "exports.charge = v => { if (v.includes('bad') || draw() < 5) throw 'refused'; return v; }",
    "Gateway.java": 'class Gateway { static java.util.Random r = new java.util.Random(1);'
                    'static String charge(String v) throws Exception {'
                    'if (v.contains("bad") || r.nextInt(100) < 5) throw new Exception("refused"); return v; } }'}


def must(cluster, line, text=""):
    done = cairn(cluster, *line.split(), "--timeout=60", text=text)
    check(done.returncode == 0, "cairn %s: %s" % (line, done.stderr))
    return done.stdout


def java(folder, *sources):
    client = clients.Java("4.4.0")
    if not os.path.exists(client.home + "/complete"):
        client.prepare()
    path = "%s:%s/*" % (folder, client.jars)
    subprocess.run(["javac", "-J-XX:TieredStopAtLevel=1", "-cp", path, "-d", folder, *sources], check=True, cwd=folder)
    return client.command()[:-2] + [path, "-ea"]


class Members(contextlib.ExitStack):
    """Programs that are started again when they end."""

    def __init__(self, folder, commands):
        super().__init__()
        clients.Confluent2().prepare()
        self.folder, self.commands, self.running = folder, commands, {}
        self.files = [pathlib.Path(folder, "member%d" % i) for i in range(len(commands))]
        for i, file in enumerate(self.files):
            file.write_text("")
            self.callback(self.kill, i)

    def until(self, what, condition):
        env = {**os.environ, "PYTHONPATH": clients.Confluent2.home, "NODE_PATH": clients.KafkaJs.home + "/node_modules"}

        def look():
            for i, command in enumerate(self.commands):
                if i not in self.running or self.running[i].poll() is not None:
                    with open(self.files[i], "a") as out:
                        self.running[i] = subprocess.Popen(command, stdout=out, cwd=self.folder, env=env)
            return condition()
        wait_until(what, look, LIMIT_S, 0.3)

    def kill(self, i):
        if i in self.running:
            self.running[i].kill()
            self.running[i].wait()

    def lines(self, *kinds):
        """(value, time) of what they have printed."""
        rows = (line.split() for file in self.files for line in file.read_text().splitlines())
        return [(row[0], int(row[1])) for row in rows if len(row) == 3 and row[2] in kinds]


class Feed:
    """A value is "KEY:NUMBER" or "KEY:NUMBER:bad"."""

    def __init__(self, cluster, topic, group, keys, retries="--attempts 8 --first-delay 20ms --longest-delay 200ms"):
        self.cluster, self.topic, self.group, self.keys, self.values = cluster, topic, group, keys, []
        must(cluster, "topic create %s --partitions 3 --if-missing" % topic)
        must(cluster, "group retries %s on --from earliest --order key %s" % (group, retries))

    def more(self, count, bad=True):
        new = ["%d:%d%s" % (n % self.keys, n, ":bad" * (bad and n % 100 == 50)) for n in range(len(self.values), len(self.values) + count)]
        must(self.cluster, "produce --json -X batch_size_bytes=2048 --topic " + self.topic,
             "".join(json.dumps({"key": v.split(":")[0], "value": v}) + "\n" for v in new))
        self.values += new

    def read(self, topic):
        return must(self.cluster, "consume --topic " + topic).split()

    def under_faults(self, members, piece, progress):
        def work():
            least = progress() + piece // 3
            self.more(piece)
            members.until("the members go on", lambda: progress() > least)
        for node in self.cluster.nodes.values():
            work()
            node.kill()
            work()
            node.start()
            self.cluster.wait_formed(3, LIMIT_S)
        for i in range(len(members.commands)):
            work()
            members.kill(i)


def share_members(cluster, folder, run_java, group, percent):
    tail = [cluster.kafka_bootstrap(), group, str(percent)]
    return Members(folder, [[sys.executable, PROGRAMS / "member.py", *tail], [*run_java, "Member", *tail]] * 2)


def share(cluster, folder):
    feed, run_java = Feed(cluster, "jobs", "jobs", 199), java(folder, PROGRAMS / "Member.java")
    with share_members(cluster, folder, run_java, "jobs", 5) as members:
        members.until("all have joined", lambda: "4 members" in cairn(cluster, "group", "describe", "jobs").stdout)
        feed.under_faults(members, 1000, lambda: len(members.lines("ok")))
        members.until("all is finished", lambda: "\n0 records behind" in cairn(cluster, "group", "lag", "jobs").stdout)
    subprocess.run([*run_java, "Member", cluster.kafka_bootstrap(), "jobs"], check=True)
    dead, stored = feed.read("dlq.jobs"), [value for value, _ in members.lines("stored")]
    check(len(set(dead + stored)) == len(dead + stored), "a record is accepted or dead twice, or both")
    tried, done = (dict(sorted(members.lines(*kinds), reverse=True)) for kinds in (("ok", "fail"), ("ok",)))
    check(set(done) | set(dead) == set(feed.values), "records are lost")
    for letter in map(json.loads, must(cluster, "consume --json --topic dlq.jobs").splitlines()):
        done[letter["value"]] = next(int(h["value"]) for h in letter["headers"] if h["key"] == "last_failure_ms") - 2  # rounded
    early = [b for a, b in zip(feed.values, feed.values[feed.keys:]) if tried[b] < done[a]]
    check(not early, "handed out before an earlier record of their key was finished: %s" % early[:10])
    say("%d records, %d attempts, %d dead letters: none lost, twice, both or early" %
        (len(feed.values), len(members.lines("ok", "fail")), len(dead)))


def rate(cluster, folder):
    run_java, rates = java(folder, PROGRAMS / "Member.java"), []
    for group, percent in ("calm", 0), ("rough", 5):
        feed = Feed(cluster, group, group, 9973, retries="")
        feed.more(60000, bad=percent > 0)
        with share_members(cluster, folder, run_java, group, percent) as members:
            members.until("all work", lambda: all(file.stat().st_size > 10000 for file in members.files))
            begin_ms = time.time() * 1000
            time.sleep(12)
        rates.append(sum(begin_ms <= ms < begin_ms + 12000 for _, ms in members.lines("ok")) / 12)
    say("%.0f records a second without failures, %.0f with them: %.1f %%" % (*rates, 100 * rates[1] / rates[0]))


def charging(cluster, folder):
    for name, language in ("charging.py", "python"), ("Charging.java", "java"), ("charging.js", "js"):
        pathlib.Path(folder, name).write_text(re.search("```%s\n(.*?)```" % language, PAGE, re.S)[1])
    for name, text in GATEWAYS.items():
        pathlib.Path(folder, name).write_text(text)
    check(pathlib.Path(folder, "charging.py").read_text().count("\n") <= 20, "the program has more than 20 lines")
    cluster.create_topic("receipts", 3)
    return Feed(cluster, "charges", "charging", 199)


def check_charged(feed, members):
    def ends():
        return collections.Counter(feed.read("receipts") + feed.read("dlq.charging"))
    members.until("each record is done or dead", lambda: set(ends()) == set(feed.values))
    check(max(ends().values()) == 1, "twice, or done and dead: %s" % ends().most_common(5))
    say("%d records, %d retries, %d dead letters: none lost, twice or both" %
        (len(feed.values), len(feed.read("charging.retry")), len(feed.read("dlq.charging"))))


def ordinary(cluster, folder):
    feed = charging(cluster, folder)
    with Members(folder, [[sys.executable, "charging.py", cluster.kafka_bootstrap(), name] for name in "ab"]) as members:
        feed.under_faults(members, 250, lambda: len(feed.read("receipts")))
        check_charged(feed, members)


def languages(cluster, folder):
    feed = charging(cluster, folder)
    clients.KafkaJs().prepare()
    for command in ["node", "charging.js"], [*java(folder, "Charging.java", "Gateway.java"), "Charging"]:
        feed.more(100)
        with Members(folder, [[*command, cluster.kafka_bootstrap(), "a"]]) as members:
            check_charged(feed, members)


def franz_go_share_groups(cluster, folder):
    """Its ETL test expects every record, but has members that release whatever they get, and others that leave with
    records in their buffers. Now and then that uses up a record's five attempts, so the test gets a higher limit."""
    source = shutil.copytree(franz_go_source(folder), os.path.join(folder, "franz-go"), copy_function=shutil.copyfile)
    test = pathlib.Path(source, "pkg/kgo/share_test.go")
    lock = '"share.record.lock.duration.ms", "15000",'
    check(lock in test.read_text(), "the test sets its group configs in another way")
    test.write_text(test.read_text().replace(lock, lock + ' "share.delivery.count.limit", "100",'))
    franz_go(cluster, folder, "TestShareGroup", source)


if __name__ == "__main__":
    sys.exit(main(__doc__, {"share": share, "ordinary": ordinary, "languages": languages, "rate": rate,
                            "franz-go": franz_go_share_groups}))
