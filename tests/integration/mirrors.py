"""The commands for mirrors and their errors, from one Cairn cluster to another."""

import base64
import json
import pathlib
import stat
import subprocess
import sys
import urllib.request

from cairntest import stored
from cluster import check, free_ports, newest_version, wait_until
from locksmith import Locksmith
from monitoring import scrape, total

LIMIT_S = 120
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))
PASSWORD = 'pä ss"w\\ord;=#'
ROTATED = "the next password"
MIGRATE_PAGE = pathlib.Path(__file__).resolve().parents[2] / "deploy/site/run/migrate.md"
PRINTING_PRODUCER = """
class Producer:
    def __init__(self, config): pass
    def flush(self): pass
    def produce(self, topic, value, key, partition, headers, **rest): print(topic, value, headers)
"""


class Target(Locksmith):
    """Its commands use the ports by default, because admin.sock serves only the partitions that its node leads."""

    def way_in(self, profile):
        return super().way_in(None if profile == "socket" else profile or "plain")


def same(what, got, wanted):
    check(got == wanted, "%s: %s, not %s" % (what, got, wanted))


def ask(side, line, status=0):
    """Node 1 answers, and it knows of each change that was made through it."""
    return json.loads(side.run(line + " --json", "socket", status=status))


def exported(target, options=""):
    """The command fails while a partition has no leader."""
    done = wait_until(
        "the export works", lambda: (r := target.attempt("mirror export old " + options))[0] == 0 and r, LIMIT_S
    )
    return [(record["topic"], record["value"]) for record in map(json.loads, done[1].splitlines())]


def http(side, node):
    return "http://127.0.0.1:%d" % side.http_port(node)


def records(side, topic):
    return sorted(side.run("consume --json --topic " + topic).splitlines())


def wait_state(target, state):
    return wait_until(
        "the mirror is " + state,
        lambda: (status := ask(target, "mirror status old"))["state"] == state and status,
        LIMIT_S,
        0.2,
    )


def wait_equal(source, target, topic):
    wanted = records(source, topic)
    line = "consume --json --topic " + topic
    wait_until(topic + " is equal", lambda: sorted(target.attempt(line)[1].splitlines()) == wanted, LIMIT_S, 0.2)


def wait_finding(target, code, *words):
    def found():
        findings = json.loads(target.attempt("cluster check --json")[1])["findings"]
        return any(f["code"] == code and all(word in f["text"] for word in words) for f in findings)

    wait_until("cluster check reports %s with %s" % (code, words), found, LIMIT_S, 0.5)


def notes(answer):
    return {(note["code"], note["topic"]) for note in answer["notes"]}


def refusals(target, address):
    nowhere = "127.0.0.1:%d" % free_ports(1)[0]
    for line, status, says in [
        ("create old", 2, "--from"),
        ("create old --from kafka1", 2, "is not HOST:PORT"),
        ("create old --from " + nowhere, 1, nowhere),
        ("create old --from " + target.cluster.kafka_bootstrap(), 1, "this cluster itself"),
        ("create old --from %s --topics '*'" % address, 2, "write .* for any text"),
        ("create old --from %s --topics a,,b" % address, 2, "empty topic pattern"),
        ("create old --from %s --replication 5" % address, 2, "5 replicas"),
        ("create old --from %s --registry http://%s" % (address, nowhere), 1, "schema registry"),
        ("create a/b --from " + address, 2, "a mirror's name"),
        ("create old --source-config missing.properties", 2, "missing.properties"),
        *((verb + " old", 1, "does not exist") for verb in ("check", "status", "pause", "promote", "export", "delete")),
    ]:
        target.run("mirror " + line, status=status, says=says)
    same("the mirrors", ask(target, "mirror list"), [])


def fill(source):
    for topic in "orders", "orders.eu", "orders.taken", "payments":
        source.run("topic create %s --partitions 2 --config retention.ms=-1" % topic)
        source.run("produce --topic %s --key-delimiter :" % topic, stdin="".join("%d:v\n" % i for i in range(20)))
    source.run("group reset-offsets billing --topic orders --to-latest --execute")
    for subject, kind in ("gone", "int"), ("orders-value", "long"), (":.eu:a/b", "string"):
        source.run("schema register " + subject, stdin=json.dumps(kind))
    source.run("schema delete gone --yes")


def check_and_create(source, target, address):
    options = "--from %s --topics 'orders.*' --registry %s" % (address, http(source, source.cluster.nodes[1]))
    target.run("topic create orders.taken", "socket")
    seen = ask(target, "mirror check " + options, status=1)
    same("the topics to copy", [t["name"] for t in seen["topics"]], ["orders", "orders.eu"])
    check(("topic_exists", "orders.taken") in notes(seen), seen)
    check(seen["bytes"] > 0 and seen["disk_bytes_needed"] == 3 * seen["bytes"] and seen["schemas"] == 3, seen)

    status, out, errors = target.attempt("mirror create old " + options, "socket")
    check(status == 0 and "cannot copy everything" in out and "orders.taken" in errors, (status, out, errors))
    check("error:" not in errors, errors)
    target.run("mirror create old --from " + address, "socket", status=1, says='create: mirror "old" already exists')
    same("the schemas", target.run("schema export"), source.run("schema export"))
    wait_finding(target, "mirror_incomplete", "orders.taken")
    target.until("mirror list", "warning: mirror old has")
    target.run("mirror update old --exclude orders.taken --rate 10MB")
    target.run("mirror add old --topics 'pay[a-z]{1,9},nothing'", "socket", says='matches "nothing"')
    for topic in "orders", "orders.eu", "payments":
        wait_equal(source, target, topic)
    same("the topic that was here", records(target, "orders.taken"), [])


def observe(source, target):
    status = wait_state(target, "following")
    same("the status", (status["partition_count"], status["rate_limit"]), (6, 10_000_000))
    target.run("mirror status old --partitions", says="orders.eu")
    target.until("mirror list", "following")
    target.run("produce --topic orders", status=1, says="old", stdin="refused\n")
    target.run("mirror delete old", status=1, says="--delete-topics")
    target.run("mirror promote old --cancel", says="nothing to cancel")
    target.run("mirror export old", status=1, says="no promoted topics")
    target.run("mirror promote old --topics invoices", status=1, says="invoices")
    following = 'cairn_mirror_partitions{mirror="old",state="following"}'
    wait_until("the metrics count all partitions", lambda: total(target.cluster, following) == 6, LIMIT_S, 0.2)
    for node in target.cluster.nodes.values():
        with DIRECT.open(http(target, node) + "/api/v1/mirrors/old", timeout=LIMIT_S) as page:
            same("the API's fields", json.load(page).keys(), status.keys())

    target.run("mirror pause old")
    wait_state(target, "paused")
    target.run("mirror promote old", status=1, says="paused")
    source.run("produce --topic orders", stdin="after the pause\n")
    target.run("mirror resume old")
    wait_equal(source, target, "orders")


def way_back(target):
    """Runs the manual's script on an export, whose record has no headers, with a producer that only prints."""
    script = MIGRATE_PAGE.read_text().split("```python\n")[1].split("```")[0]
    script = script.replace("from confluent_kafka import Producer", PRINTING_PRODUCER)
    lines = wait_until("the export works", lambda: target.attempt("mirror export old")[1], LIMIT_S)
    done = subprocess.run([sys.executable, "-c", script, "kafka"], input=lines, capture_output=True, text=True)
    same("what the script produces", done.stdout + done.stderr, "payments new []\n")


def recreate(source, target):
    """The new topic has more partitions, and ends before the offsets of the promotion."""
    source.run("topic delete payments --purge --yes")
    source.run("topic create payments --partitions 3")
    for partition in 0, 2:
        source.run("produce --topic payments --partition %d" % partition, stdin="in %d\n" % partition)
    left = exported(target, "--topic payments --source " + source.cluster.bootstrap())
    same("the export of a new topic", left, [("payments", "in 0"), ("payments", "in 2")])
    target.until("mirror status old", "deleted and created again")


def promote(source, target):
    for side in target, source:
        side.run("topic create orders.both")
    target.until("mirror status old", "orders.both")
    watch = target.start("mirror status old --watch --json", stdout=subprocess.PIPE)
    result = ask(target, "mirror promote old")
    same("promoted", result["topics"], ["orders", "orders.eu", "payments"])
    same("not copied", [note["topic"] for note in result["not_copied"]], ["orders.both"])
    same(
        "what --watch ends with",
        json.loads(watch.communicate(timeout=LIMIT_S)[0].splitlines()[-1])["state"],
        "promoted",
    )
    same(
        "what the group reads", target.run("consume --topic orders --group billing --move-offsets"), "after the pause\n"
    )
    source.run("topic create orders.late")
    target.run("mirror update old --rate 20MB")  # after a promotion, only a change makes the mirror list topics
    target.until("mirror promote old", "orders.late: not copied")
    target.until("mirror status old", "orders.late")
    target.run("mirror promote old", says="3 topics of mirror old were promoted already")
    target.run("mirror promote old --cancel", status=1, says="cannot be undone")
    target.run("produce --topic payments", stdin="new\n")
    target.run("topic delete payments --yes")
    target.run("topic undelete payments")
    same("the export", exported(target), [("payments", "new")])
    way_back(target)

    source.run("produce --topic orders.eu --partition 1", stdin="forgotten\n")
    wait_finding(target, "mirror_source_written", "orders.eu/1")
    left = exported(target, "--source " + source.cluster.bootstrap())
    same("what stayed at the source", left, [("orders.eu", "forgotten")])
    target.run("mirror export old --source " + target.cluster.bootstrap(), status=1, says="is not the source")
    recreate(source, target)
    target.run("topic delete payments --yes")
    target.run("topic undelete payments --as orders.paid")
    target.until("mirror export old", "orders.paid")
    target.run("mirror delete old")
    target.run("produce --topic orders", stdin="still here\n")


def mirror_commands(env):
    with Locksmith.of_new_cluster(env.build_dir, 1) as source, Target.of_new_cluster(env.build_dir, 3) as target:
        address = source.cluster.kafka_bootstrap()
        for side in source, target:
            side.until("cluster upgrade", f"version {newest_version()}")
        refusals(target, address)
        fill(source)
        check_and_create(source, target, address)
        observe(source, target)
        promote(source, target)


def mirror_stopped(env):
    """The source's topic is created anew. The check reports it, and its advice gets the mirror going again."""
    with Locksmith.of_new_cluster(env.build_dir, 1) as source, Target.of_new_cluster(env.build_dir, 1) as target:
        for side in source, target:
            side.until("cluster upgrade", f"version {newest_version()}")
        source.run("topic create orders --partitions 1")
        source.run("produce --topic orders", stdin="old\n")
        target.run("mirror create old --topics orders --from " + source.cluster.kafka_bootstrap(), "socket")
        wait_equal(source, target, "orders")
        copied = records(target, "orders")

        source.run("topic delete orders --purge --yes")
        source.run("topic create orders --partitions 1")
        source.run("produce --topic orders", stdin="new\nnewer\n")
        wait_finding(target, "mirror_stopped", '"old"', "orders/0", "source_topic_recreated")
        findings = ask(target, "cluster check", status=1)["findings"]
        (finding,) = [f for f in findings if f["code"] == "mirror_stopped"]
        check(finding["severity"] == "error" and finding["fix"].startswith("save the topic's records"), finding)
        same("the stopped copy", records(target, "orders"), copied)

        target.run("topic delete orders --yes")
        wait_equal(source, target, "orders")
        wait_until(
            "the finding ends", lambda: "mirror_stopped" not in target.attempt("cluster check --json")[1], LIMIT_S
        )


# ---- credentials ----


def properties(source, password, mechanism="SCRAM-SHA-512", trust=None):
    """Written as for Java: the password is escaped once for JAAS, and once more for the file."""
    jaas = password.replace("\\", "\\\\").replace('"', '\\"').replace("\\", "\\\\")
    return (
        "# for the mirror\n"
        "bootstrap.servers = SASL_SSL://%s\n"
        "security.protocol: sasl_ssl\n"
        "sasl.mechanism %s\n"
        "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\\n"
        "    username='mirror' \\\n"
        '    password="%s";\n'
        "%s\n"
        "session.timeout.ms=45000\n"
    ) % (source.cluster.kafka_bootstrap(), mechanism, jaas, trust or "ssl.truststore.location=%s" % source.authority)


def spellings(source, target):
    """Every one of these files logs in."""
    text = properties(source, PASSWORD)
    store = pathlib.Path(target.cluster.dir, "trust.p12")
    export = ["openssl", "pkcs12", "-export", "-nokeys", "-in", source.authority, "-passout", "pass:changeit"]
    subprocess.run([*export, "-out", store], check=True)
    inline = "ssl.truststore.certificates=" + " \\\n  ".join(source.authority.read_text().splitlines())
    pkcs12 = "ssl.truststore.location=trust.p12\nssl.truststore.password=changeit"
    librdkafka = "security.protocol=SASL_SSL\nsasl.mechanisms=PLAIN\nsasl.username=mirror\nsasl.password=%s\n" % (
        PASSWORD.replace("\\", "\\\\")
    ) + "metadata.broker.list=%s\nssl.ca.location=%s" % (source.cluster.kafka_bootstrap(), source.authority)
    return [
        text.replace("\n", "\r\n").encode("utf-8-sig"),
        text.replace("ä", "\\u00e4").encode(),
        properties(source, PASSWORD, "SCRAM-SHA-256", inline).encode(),
        properties(source, PASSWORD, "PLAIN", pkcs12).encode(),
        librdkafka.encode(),
    ]


def bad_files(source):
    text = properties(source, PASSWORD)
    return [
        (properties(source, "wrong"), 1, "mirror"),
        (text.replace("\\\n", "\n"), 2, "must end with \\"),
        (text.replace('";', ";"), 2, "quote is not closed"),
        (text.replace("SCRAM-SHA-512", "GSSAPI"), 2, "GSSAPI is not supported"),
        (text.replace("sasl_ssl", "TLS"), 2, "security.protocol must be"),
        (text + "ssl.truststore.location=C:\\users\\ca.pem\n", 2, "line 10"),
        (text + "ssl.truststore.location=trust.p12\nssl.truststore.password=no\n", 2, "password is missing or wrong"),
        (text + "ssl.truststore.location=store.jceks\n", 2, "keytool -importkeystore"),
        (text + "ssl.truststore.location=\n", 1, "certificate"),
    ]


def read_files(source, target, path):
    pathlib.Path(target.cluster.dir, "store.jceks").write_bytes(b"\xce\xce\xce\xce\0\0\0\2")
    for content in spellings(source, target):
        path.write_bytes(content)
        target.run("mirror check --source-config %s" % path, says="1 topic with")
    for encoding in "utf-16", "latin-1":
        path.write_text(properties(source, PASSWORD), encoding)
        got, _, errors = target.attempt("mirror check --source-config %s" % path)
        check(got == 2 and str(path) in errors and "save the file as UTF-8" in errors, errors)
    for content, status, says in bad_files(source):
        path.write_text(content)
        got, out, errors = target.attempt("mirror check --source-config %s" % path)
        check(got == status and says in errors and "ord;=" not in out + errors, (content, got, out, errors))


def secret_files(node):
    return list(pathlib.Path(node.data_dir).glob("mirror-secrets-" + "?" * 16))


def has_only_rotated(node):
    """One file is for the source's brokers, and one for its registry."""
    forms = ROTATED.encode(), base64.b64encode(f"mirror:{ROTATED}".encode())
    try:
        return [any(form in path.read_bytes() for form in forms) for path in secret_files(node)] == [True, True]
    except FileNotFoundError:
        return False


def nothing_leaks(target):
    for node in target.cluster.nodes.values():
        wait_until("the node has only the new password", lambda node=node: has_only_rotated(node), LIMIT_S)
        same("its mode", stat.S_IMODE(secret_files(node)[0].stat().st_mode), 0o600)
        check(ROTATED not in scrape(node), "the metrics have the password")
    found = stored.files_with(target.cluster.dir, ROTATED)
    same("other files with the password", [path for path in found if "mirror-secrets-" not in path.name], [])
    check(ROTATED not in target.run("mirror status old --json"), "the status has the password")


def mirror_credentials(env):
    with Locksmith.of_new_cluster(env.build_dir, 1) as source, Target.of_new_cluster(env.build_dir, 2) as target:
        path = pathlib.Path(source.cluster.dir, "client.properties")
        for side in source, target:
            side.until("cluster upgrade", f"version {newest_version()}")
        source.run("topic create orders --partitions 2")
        source.run("produce --topic orders", stdin="one\n")
        source.run("user create mirror", stdin=PASSWORD + "\n")
        source.run("user create root --admin", stdin="root\n")
        source.encrypt()
        source.set("authentication=required authorization=enforce")

        source.run("acl allow mirror --describe orders")
        path.write_text(properties(source, PASSWORD))
        for says in "lacks Read on the topic", "lacks DescribeConfigs", "lacks Describe on the cluster":
            target.run("mirror check --source-config %s" % path, status=1, says=says)
        source.run("user alter mirror --admin")
        read_files(source, target, path)

        path.write_text(properties(source, PASSWORD))
        target.run("mirror create old --command-config %s" % path, says="session.timeout.ms is ignored")
        wait_equal(source, target, "orders")

        source.run("user alter mirror --password", stdin=ROTATED + "\n")
        wait_finding(target, "mirror_waiting", "orders/", "authentication_failed")
        path.write_text(properties(source, ROTATED))
        target.run("mirror update old --source-config %s" % path)
        nothing_leaks(target)

        node = target.cluster.nodes[2]
        node.term()
        secret_files(node)[0].unlink()
        node.start()
        wait_until("the other node has sent the secrets", lambda: has_only_rotated(node), LIMIT_S)
        source.run("produce --topic orders", stdin="two\n")
        wait_equal(source, target, "orders")

        source.cluster.nodes[1].term()
        wait_finding(target, "mirror_waiting", "orders/", "source_unreachable")
        check(ask(target, "mirror promote old --wait 0")["promoted"] is False, "promoted without the source")
        target.run("mirror promote old --cancel")
        target.run("mirror delete old --delete-topics")
        target.run("topic describe orders", status=1)
        wait_until("the secrets are gone", lambda: not any(map(secret_files, target.cluster.nodes.values())), LIMIT_S)


TESTS = {test.__name__: test for test in (mirror_commands, mirror_stopped, mirror_credentials)}
