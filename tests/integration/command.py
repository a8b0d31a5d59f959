"""Runs `cairn` with closed descriptors, a full disk, a reader that stops reading, signals, no cluster, and names with
unusual bytes. It takes the first example of each command from `cairn --json help`. So a new command is tested as soon
as it is in the table."""
import concurrent.futures
import json
import os
import re
import select
import shlex
import signal
import socket
import subprocess
import time

import native
from cluster import SCALE, Cluster, check, say, wait_until

TIMEOUT_S = 15.0         # --timeout if a cluster answers
MISSING_S = 0.4          # --timeout if none answers
MARGIN_S = 3.0 * max(1.0, SCALE)  # time to start and to end on a busy machine
ODD = b"od\xff\xfe \"d\x01"
LINES = b"one\ntwo\nthree\n"
SCHEMA = b'{"type": "record", "name": "order", "fields": [{"name": "id", "type": "long"}]}'
NEWER = SCHEMA.replace(b"]", b', {"name": "cups", "type": "int", "default": 1}]')
EXPORTED = json.dumps({
    "key": json.dumps({"keytype": "SCHEMA", "subject": "imported", "version": 1, "magic": 1}),
    "value": json.dumps({"schema": '"long"', "subject": "imported", "version": 1, "id": 1000, "deleted": False}),
}).encode()
INPUTS = {"produce": LINES, "schema register": SCHEMA, "schema check": SCHEMA, "schema import": EXPORTED}
INPUTS["mirror replay"] = b'{"topic": "orders", "partition": 0, "timestamp_ms": 1, "value": "saved"}'
INPUTS["apply"] = b"topics: [{name: applied}]"
INPUTS.update(dict.fromkeys(("user create", "user alter", "user verifier"), b"secret\n"))
# Commands that must run before each run of an example. They fail if there is nothing to do.
BEFORE = {"user create": "user delete billing", "user alter": "user create billing", "user delete": "user create billing",
          "acl revoke": "acl allow billing --read payments-*", "acl check": "acl allow billing --read payments-*",
          "role revoke": "role add developers bob"}
BEFORE.update({"dead " + verb: "group retries billing on --from earliest" for verb in ("list", "describe", "redrive", "discard")})
BEFORE.update({"profile create": "profile delete staging", "profile use": "profile create staging",
               "profile delete": "profile create staging"})
BEFORE.update({"mirror " + verb: "mirror create old --from kafka1:9092 --topics none"
               for verb in ("add", "alter", "describe", "pause", "resume", "promote", "delete")})
BEFORE.update({"schedule " + verb: "schedule create orders.timeouts --target orders"
               for verb in ("describe", "cancel", "pause", "resume")})
BEFORE["schedule create"] = "topic delete orders.timeouts --purge"
BEFORE["mirror create"] = "mirror delete old"
OFFLINE = ("profile create", "profile list", "profile use", "profile delete", "completion",
           "user verifier", "logout")  # they ask no cluster
# backup.py and restore.py run these against a cluster that has a bucket.
NEED_BACKUP = ("backup now", "backup reset", "bucket claim", "restore", "restore finish", "restore cancel",
               "restore resume", "restore accept-loss")
NEED_PROMOTED = ("mirror reverse", "mirror switchover")  # their own tests have a cluster with a copy of this one
NEED_PROVIDER = ("login",)  # login.py has one
NEED_NODES = ("cluster what-if",)  # it rightly fails with a single node; interop/node_loss.py has more
ONE_NODE = {"1,2,3": "1"}  # replicas for the cluster of this test
ONE_NODE["cluster.yaml"] = "-"
ONE_NODE["report.tar.gz"] = "/dev/null"  # the test leaves no file behind


class Example:
    """The first example of a command, with the options that make it short."""

    def __init__(self, command):
        line = command["examples"].splitlines()[0]
        words = shlex.split(re.split("[<>]", line.split("|")[-1])[0])
        check(words[0] == "cairn", "%s: the first example is not a cairn command: %s" % (command["name"], line))
        self.name = command["name"]
        self.command = command
        self.arguments = [ONE_NODE.get(w, w) for w in words[1:]]
        if self.name in ("node decommission", "node replace"):  # the only node must stay; members.py does the rest
            self.arguments.append("--cancel")
        if self.name == "mirror promote":  # without the ten seconds that it waits; tests/mirror does the rest
            self.arguments.append("--force")
        if self.name == "mirror export":
            self.arguments[2] = "promoted"
        self.input = INPUTS.get(self.name)  # None: the command does not read its standard input
        if any(o["name"] == "seconds" for o in command["options"]):
            self.arguments += ["--seconds", "200ms"]

    def odd(self):
        """The same command with an unusual name, if it takes a name."""
        words = [os.fsencode(a) for a in self.arguments]
        count = len(self.name.split())
        if self.command["operands"].startswith(("NAME", "SUBJECT")):
            words[count] = ODD
        elif "--topic" in self.arguments:
            words[self.arguments.index("--topic") + 1] = ODD
        else:
            return None
        return words


class Program:
    def __init__(self, env, cluster):
        self.path = os.path.join(env.build_dir, "client", "cairn")
        check(os.access(self.path, os.X_OK), "%s is not there: build it first" % self.path)
        self.cluster = cluster
        self.runs = 0
        self.changed = False  # the topics and groups of the examples may be gone

    def start(self, arguments, shell="", bootstrap=None, timeout_s=TIMEOUT_S, **pipes):
        """@shell: redirections as in a shell."""
        environment = {k: v for k, v in os.environ.items() if not k.startswith("CAIRN")}
        environment["CAIRN_BOOTSTRAP"] = bootstrap or self.cluster.bootstrap()
        environment["HOME"] = self.cluster.dir
        self.runs += 1
        return subprocess.Popen(["/bin/bash", "-c", 'set -o pipefail; exec "$0" "$@" ' + shell, self.path] + list(arguments) +
                                ["--timeout", "%dms" % (timeout_s * 1000)], env=environment, cwd=self.cluster.dir,
                                **pipes)

    def run(self, arguments, shell="", stdin=LINES, limit_s=None, **options):
        """Returns (exit status, output, errors). Fails if the command takes too long."""
        limit_s = limit_s or options.get("timeout_s", TIMEOUT_S) + MARGIN_S
        p = self.start(arguments, shell, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, **options)
        try:
            out, err = p.communicate(stdin, limit_s)
        except subprocess.TimeoutExpired:
            p.kill()
            out, err = p.communicate()
            check(False, "cairn %s %s hung for more than %.1f s: %s" % (arguments, shell, limit_s, err[-300:]))
        check(p.returncode in (0, 1, 2, 3, 130, 143), "cairn %s %s ended with %d: %s" %
              (arguments, shell, p.returncode, err[-600:]))
        return p.returncode, out, err

    def expect(self, wanted, arguments, shell="", **options):
        code, out, err = self.run(arguments, shell, **options)
        check(code == wanted, "cairn %s %s ended with %d, not %d; output %s, errors %s" %
              (arguments, shell, code, wanted, out[:200], err[:400]))
        check(code in (0, 130, 143) or err or "2>" in shell, "cairn %s %s ended with %d and said nothing" %
              (arguments, shell, code))
        return out, err


def parse(text, what):
    """Parses one JSON document, or one on each line. If there is no output, the caller decides whether this is
    correct."""
    try:
        return json.loads(text)
    except ValueError:
        try:
            return [json.loads(line) for line in text.splitlines()]
        except ValueError:
            check(False, "%s: not JSON: %s" % (what, text[:300]))


def prepare(program):
    """Creates the topics and groups that the examples use."""
    for topic in ("orders", "greetings"):
        program.expect(0, ["topic", "create", topic, "--if-missing", "--partitions", "2"])
    program.expect(0, ["produce", "--topic", "orders"])
    program.expect(0, ["group", "reset-offsets", "billing", "--topic", "orders", "--to-earliest", "--execute"])
    program.expect(0, ["schema", "register", "orders-key"], stdin=SCHEMA)
    for schema in (SCHEMA, NEWER):
        program.expect(0, ["schema", "register", "orders-value"], stdin=schema)
    open_transaction(program, "billing-1")


def prepare_mirror(program, source):
    """The examples get a source without topics. One topic has come from it and was promoted."""
    ONE_NODE["kafka1:9092"] = source.nodes[1].kafka_address
    program.expect(0, ["topic", "create", "moved"], bootstrap=source.bootstrap(), timeout_s=60)
    program.expect(0, ["mirror", "create", "promoted", "--from", ONE_NODE["kafka1:9092"]], timeout_s=60)
    wait_until("the topic is mirrored", lambda: program.run(["topic", "describe", "moved"])[0] == 0, 60, 0.2)
    program.expect(0, ["mirror", "promote", "promoted", "--force"], timeout_s=60)
    again, _ = program.expect(0, ["mirror", "promote", "promoted", "--force", "--json"], timeout_s=60)
    check({item["topic"] for item in json.loads(again)["missing"]} == {"moved"}, "a second report omits the losses: %s" % again)
    program.expect(0, ["produce", "--topic", "moved"], timeout_s=60)
    program.expect(0, ["topic", "delete", "moved"], bootstrap=source.bootstrap(), timeout_s=60)


def open_transaction(program, name):
    """The producer begins a transaction, and then does nothing."""
    with program.cluster.nodes[1].client() as client:
        producer = client.call(native.INIT_TRANSACTIONS, native.encode((1, name), (2, -1), (3, -1), (4, 900000)))
        client.call(native.ADD_TO_TRANSACTION, native.encode(
            (1, name), (2, producer[1][0]), (3, producer.get(2, [0])[0]), (5, "billing")))


def ready(program, example):
    """Undo what an earlier run changed."""
    changes = example.name in ("topic create", "topic delete", "group delete", "group delete-offsets", "schema delete",
                               "txn abort")
    if program.changed:
        prepare(program)
    if example.name == "topic create":
        program.expect(0, ["topic", "delete", "orders"])
    if example.name in ("topic undelete", "topic purge"):
        for line in "topic purge refunds", "topic create refunds --if-missing", "topic delete refunds":
            program.run(line.split())
    if example.name in BEFORE:
        program.run([ONE_NODE.get(w, w) for w in BEFORE[example.name].split()])
    if example.name == "cluster check":  # after ten minutes, it would warn that the benchmarks fill the log
        program.run("topic delete cairn-bench --purge --yes".split())
        wait_until("the cluster is healthy", lambda: program.run(["cluster", "check"])[0] == 0, 120, 0.5)
    if example.name == "schedule cancel":
        program.expect(0, "produce orders.timeouts -K : --deliver-after 1d".split(), stdin=b"order-7:expired\n")
    program.changed = changes


def missing_cluster(program, example):
    with socket.socket() as nobody:
        nobody.bind(("127.0.0.1", 0))
        address = "127.0.0.1:%d" % nobody.getsockname()[1]
        program.expect(3, example.arguments, bootstrap=address, timeout_s=MISSING_S, stdin=example.input or LINES)


def silent_cluster(program, example):
    """The server accepts connections and never answers. Then a signal comes."""
    for number in (signal.SIGINT, signal.SIGTERM, None):
        with socket.socket() as silent:
            silent.bind(("127.0.0.1", 0))
            silent.listen(16)
            address = "127.0.0.1:%d" % silent.getsockname()[1]
            as_json = ["--json"] if number != signal.SIGTERM else []
            p = program.start(example.arguments + as_json, bootstrap=address, timeout_s=MISSING_S if number is None else 60,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            p.stdin.write(example.input or LINES)  # some commands read it before they connect
            p.stdin.close()
            p.stdin = None
            begin = time.monotonic()
            if number is not None:
                check(select.select([silent], [], [], 50)[0], "%s does not connect" % example.name)
                p.send_signal(number)
            try:
                _, err = p.communicate(timeout=MISSING_S + MARGIN_S)
            except subprocess.TimeoutExpired:
                p.kill()
                p.communicate()
                check(False, "%s: signal %s does not end it while it waits for the cluster" % (example.name, number))
            wanted = 3 if number is None else 128 + number
            check(p.returncode == wanted, "%s: ended with %d, not %d after signal %s and %.1f s: %s" %
                  (example.name, p.returncode, wanted, number, time.monotonic() - begin, err))
            check(err, "%s: ended with %d and said nothing" % (example.name, wanted))
            check(not as_json or parse(err.splitlines()[-1], example.name)["status"] == wanted, err)


def descriptors(program, example):
    lines = example.input or LINES
    ready(program, example)
    code, out, err = program.run(example.arguments, stdin=lines)
    check(code == 0, "the first example of %s ends with %d: %s" % (example.name, code, err))
    lost = 1 if out else 0  # the output could not be written
    reads = int(example.input is not None)
    for wanted, shell in ((lost, ">&-"), (lost, ">/dev/full"), (0, "2>&-"), (reads, "<&-"),
                          (max(lost, reads), "<&- >&- 2>&-"), (0, "| true")):
        ready(program, example)
        program.expect(wanted, example.arguments, shell, stdin=lines)


def json_answers(program, example):
    lines = b'{"value": "one"}\n' if example.name == "produce" else example.input or b""
    ready(program, example)
    out, _ = program.expect(0, example.arguments + ["--json"], stdin=lines)
    check(out, "%s --json prints nothing" % example.name)
    parse(out, example.name)
    ready(program, example)
    program.expect(1, example.arguments + ["--json"], ">/dev/full", stdin=lines)


def odd_names(program, example):
    words = example.odd()
    if words is None:
        return
    for arguments in (words, words + [b"--json"]):
        code, out, err = program.run(arguments, stdin=b'{"value": "one"}\n')
        check(code == 0 or err, "%s ends with %d and says nothing" % (arguments, code))
        check(code != 3, "%s takes a wrong name for a cluster that does not answer: %s" % (arguments, err))
        if b"--json" in arguments:
            parse(out, str(arguments)) if out else check(code != 0, "%s prints nothing" % arguments)


def odd_group(program):
    """A group may have any bytes as its name."""
    program.expect(0, ["consume", "--topic", "orders", "--group", ODD, "--count", "1"])
    groups = parse(program.expect(0, ["group", "list", "--json"])[0], "group list")["groups"]
    check(any("name_base64" in g for g in groups) and any(g.get("name") == "billing" for g in groups),
          "group list: %s" % groups)
    for command in (["group", "describe", ODD], ["group", "lag", ODD],
                    ["group", "reset-offsets", ODD, "--all-topics", "--to-latest"], ["group", "delete", ODD]):
        parse(program.expect(0, command + ["--json"])[0], str(command))


def long_group(program):
    """A very long name is printed whole, and the other rows are not padded to its length."""
    name = "g" * 240
    program.expect(0, ["consume", "--topic", "orders", "--group", name, "--count", "1"])
    rows = program.expect(0, ["group", "list"])[0].splitlines()
    check([name.encode() in row for row in rows if len(row) >= len(name)] == [True], "group list: %s" % rows)
    program.expect(0, ["group", "delete", name])


def handles(process, number):
    """Whether the shell has become the command, and that has installed its handler."""
    with open("/proc/%d/status" % process.pid) as f:
        found = re.match(r"Name:\s*cairn\n.*SigCgt:\s*(\w+)", f.read(), re.S)
    return found and int(found[1], 16) >> (number - 1) & 1


def produce_interrupted(program):
    """The last line says how far the command came, and all acknowledged records are in the topic."""
    for number in (signal.SIGINT, signal.SIGTERM):
        p = program.start(["produce", "--topic", "greetings"], stdin=subprocess.PIPE, stderr=subprocess.PIPE)
        p.stdin.write(LINES)
        p.stdin.flush()
        wait_until("the command handles the signal", lambda: handles(p, number), 60)
        time.sleep(0.3)  # the result does not depend on this time: however far the command came, the numbers must fit
        p.send_signal(number)
        err = p.stderr.read().decode()
        p.stdin.close()
        p.stderr.close()
        code = p.wait(MARGIN_S)
        check(code == 128 + number, "produce ended with %d after signal %d" % (code, number))
        check(re.search(r"stopped by SIG(INT|TERM) (after line \d+ of standard input: \d+ of \d+ records acknowledged|"
                        r"before)", err), "produce says %s" % err)


def quiet_topic(program):
    """The reader closes the pipe while there are no records. The command must end, as after a signal."""
    program.expect(0, ["topic", "create", "quiet", "--if-missing"])
    begin = time.monotonic()
    program.expect(0, ["consume", "--topic", "quiet", "--follow"], "| true")
    check(time.monotonic() - begin < MARGIN_S, "consume --follow does not see that its reader left")
    program.expect(0, ["consume", "--topic", "quiet"])
    program.expect(0, ["consume", "--topic", "orders", "--count", "0"])
    program.expect(1, ["consume", "--topic", "quiet", "--follow"], ">&-")
    p = program.start(["consume", "--topic", "quiet", "--follow"], stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    wait_until("the command handles the signal", lambda: handles(p, signal.SIGINT), 60)
    time.sleep(0.3)
    p.send_signal(signal.SIGINT)
    _, err = p.communicate(timeout=MARGIN_S)
    check(p.returncode == 130 and b"stopped by SIGINT" in err, "consume: %d, %s" % (p.returncode, err))


def idle_group(program):
    """A client has asked to join a group, and went away. Nobody knows how far the group is, and this is no success."""
    join = native.encode((1, "idle"), (4, "consumer"), (5, native.encode((1, "range"))), (6, 10000))
    with program.cluster.nodes[1].client() as client:
        try:
            client.call(native.JOIN_GROUP, join)
        except native.NativeError as e:
            check(e.name == "MEMBER_ID_REQUIRED", "join: %s" % e)
    _, err = program.expect(1, ["group", "lag", "idle"])
    check(b"is not known" in err, "group lag says: %s" % err)


def full_ack_log(program):
    program.expect(1, ["produce", "--topic", "greetings", "--ack-log", "/dev/full"])


def command(env):
    with Cluster(env.cairnd, nodes=1) as cluster, Cluster(env.cairnd, nodes=1) as source:
        for one in (cluster, source):
            one.start()
            one.wait_formed()
        program = Program(env, cluster)
        prepare_mirror(program, source)
        table = parse(program.expect(0, ["help", "--json"])[0], "help")
        examples = [Example(c) for c in table["commands"] if c["name"] != "try"]  # it never ends: see trial.py
        check(len(examples) >= 15, "the table has %d commands" % len(examples))
        with concurrent.futures.ThreadPoolExecutor(12) as pool:  # they only wait for records
            for case in (missing_cluster, silent_cluster):
                list(pool.map(lambda example: case(program, example), [e for e in examples if e.name not in OFFLINE]))
                say("%s: %d commands" % (case.__name__, len(examples)))
        prepare(program)
        examples = [e for e in examples if e.name not in NEED_BACKUP + NEED_PROMOTED + NEED_PROVIDER + NEED_NODES]
        for case in (descriptors, json_answers, odd_names):
            for example in examples:
                case(program, example)
            say("%s: %d commands" % (case.__name__, len(examples)))
        prepare(program)
        for case in (odd_group, long_group, produce_interrupted, quiet_topic, idle_group, full_ack_log):
            case(program)
            say(case.__name__)
        say("%d runs" % program.runs)


def command_no_majority(env):
    """Each partition has two replicas, and one of three nodes dies. Partitions without a replica there must be read,
    the others must be named."""
    with Cluster.started(env.build_dir, nodes=3) as cluster:
        cluster.create_topic("orders", partitions=6, replication=2)
        program = Program(env, cluster)
        for i in range(6):
            program.expect(0, ["produce", "--topic", "orders", "--partition", str(i)], stdin=b"of %d\n" % i)

        def partitions(node):
            out, _ = program.expect(0, ["topic", "describe", "orders", "--json"], bootstrap=node.address)
            return parse(out, "topic describe")["partitions"]
        lost = {p["partition"] for p in partitions(cluster.nodes[1]) if 3 in p["replicas"]}
        healthy = set(range(6)) - lost
        check(lost and healthy, "one node has a part in all partitions or in none: %s" % lost)
        cluster.nodes[3].kill()
        for number in (1, 2):
            wait_until("node %d names leaders of partitions %s only" % (number, healthy), lambda: {
                p["partition"] for p in partitions(cluster.nodes[number]) if p["leader"] != 0} == healthy, 30)
        out, err = program.expect(1, ["consume", "--topic", "orders"], timeout_s=3)
        check(sorted(out.split(b"\n")) == sorted([b""] + [b"of %d" % i for i in healthy]), "consume gave %s" % out)
        for i in lost:
            check(b"partition %d did not answer" % i in err, "consume does not name partition %d: %s" % (i, err))
        out, _ = program.expect(0, ["consume", "--topic", "orders", "--partition", str(min(healthy))], timeout_s=3)
        check(out == b"of %d\n" % min(healthy), "consume of a healthy partition gave %s" % out)
        program.expect(3, ["consume", "--topic", "orders", "--partition", str(min(lost))], timeout_s=1)

        def leaderless():
            out, _ = program.expect(0, ["partition", "list", "--leaderless", "--json"])
            return {p["partition"] for p in parse(out, "partition list") if p["topic"] == "orders"}
        cluster.nodes[2].kill()
        wait_until("all are listed, although the metadata has no leader", lambda: leaderless() == set(range(6)), 60)
        wait_until("describe names the reason", lambda: b"cairn cluster check" in
                   program.expect(3, ["topic", "describe", "orders"], timeout_s=4)[1], 60)


TESTS = {"command": command, "command_no_majority": command_no_majority}
