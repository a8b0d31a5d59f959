"""A mirror carries schemas, group configs, pending retries, ACLs and quotas from one Cairn cluster to another."""

import base64
import http.server
import json
import pathlib
import re
import threading
import urllib.error
import urllib.request

from cairntest import Cairn, Cluster, stored
from cluster import check, newest_version, wait_until
from locksmith import Locksmith
from mirrors import DIRECT, LIMIT_S, same

PASSWORD = "registry-password"
OWN_IDS = 1_000_000_000
TOKEN_HEADERS = {"Authorization": "Bearer t", "target-sr-cluster": "lsrc-1", "Confluent-Identity-Pool-Id": "pool-1"}
TOKEN_FILE = "bearer.auth.token=t\nbearer.auth.logical.cluster=lsrc-1\nbearer.auth.identity.pool.id=pool-1\n"


def registry_url(side):
    return "http://127.0.0.1:%d" % side.http_port(side.cluster.nodes[1])


def call(side, path, body=None, method=None):
    """Returns the status and the body."""
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(
        registry_url(side) + path, data, {"Content-Type": "application/json"}, method=method
    )
    try:
        with DIRECT.open(request, timeout=LIMIT_S) as response:
            return response.status, json.load(response)
    except urllib.error.HTTPError as error:
        return error.code, json.load(error)


def guard_registry(side):
    """A server in front of the registry that demands a password. It holds one request while may_answer is clear.
    Like Confluent's, it cuts lists, and refuses each client's second request for its rate."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            known = self.headers["Authorization"] == "Basic " + base64.b64encode(b"me:" + PASSWORD.encode()).decode()
            if self.path.startswith("/config/removed") and not server.may_answer.is_set():
                server.is_asked.set()
                server.may_answer.wait(LIMIT_S)
            known |= [self.headers[name] for name in TOKEN_HEADERS] == list(TOKEN_HEADERS.values())
            status, body = call(side, self.path) if known else (401, {})
            server.clients.append(self.headers["User-Agent"])
            self.send_response(429 if server.clients.count(self.headers["User-Agent"]) == 2 else status)
            self.end_headers()
            self.wfile.write(json.dumps(body[:2] if isinstance(body, list) else body).encode())

        def log_message(self, *args):
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.is_asked, server.may_answer = threading.Event(), threading.Event()
    server.may_answer.set()
    server.clients = []
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def register(side, subject, name, *fields, references=()):
    fields = [f if isinstance(f, dict) else {"name": f, "type": "long", "default": 0} for f in fields]
    schema = json.dumps({"type": "record", "name": name, "fields": fields})
    status, body = call(side, "/subjects/%s/versions" % subject, {"schema": schema, "references": list(references)})
    check(status == 200, body)
    return body["id"]


def wait_same(source, target, path):
    wait_until(path + " is the same", lambda: call(source, path) == call(target, path), LIMIT_S, 0.2)


def wait_gone(target, line, text):
    wait_until("%s is gone from %s" % (text, line), lambda: text not in target.attempt(line)[1], LIMIT_S, 0.2)


def fail(side, key, attempts):
    headers = {"failed_at": "jobs/0/%d" % len(key), "failure_reason": "x", "attempts": str(attempts)}
    record = {"key": key, "value": key, "headers": [{"key": k, "value": v} for k, v in headers.items()]}
    side.run("produce --topic charging.failed --json", stdin=json.dumps(record) + "\n")


def retried(side):
    return side.attempt("consume --topic charging.retry")[1].split()


def set_up_source(source):
    for topic in "pay", "jobs":
        source.run("topic create %s --partitions 1" % topic)
    source.run("group retries charging on --from earliest --first-delay 1ms")
    fail(source, "old", 0)
    wait_until("the first failure is retried", lambda: retried(source) == ["old"], LIMIT_S, 0.2)
    source.run("group retries charging on --from earliest --first-delay 1h --longest-delay 1h")
    source.run(
        "config set group.payout.share.isolation.level=read_committed group.payout.streams.num.warmup.replicas=777"
    )
    for user in "alice", "bob":
        source.run("acl allow %s --read pay" % user)
        source.run("quota set --user %s --produce 1MB" % user)
    register(source, "pay-value", "Pay", "cents")
    register(source, "gone", "Gone")
    register(source, "again", "First")


def changes_follow(source, target):
    target.until("config get group.payout.share.isolation.level", "read_committed")
    target.until("config get group.payout.streams.num.warmup.replicas", "777")
    for line in "acl list", "quota list":
        target.until(line, "bob")
    fail(source, "pending", 0)
    source.run("config set group.payout.share.isolation.level= group.payout.streams.num.warmup.replicas=")
    source.run("acl revoke bob --read pay")
    source.run("quota set --user bob --produce none")
    source.run("quota set --user alice --produce 2MB")
    source.run("schema delete gone --yes")
    for query in "", "?permanent=true":
        call(source, "/subjects/again" + query, method="DELETE")
    register(source, "again", "Second")
    call(source, "/config/pay-value", {"compatibility": "NONE"}, "PUT")
    wait_same(source, target, "/schemas/ids/%d" % register(source, "pay-value", "Pay", "cents", "fee"))
    for path in "/subjects", "/config/pay-value":
        wait_same(source, target, path)
    wait_gone(target, "config get group.payout.share.isolation.level", "read_committed")
    wait_gone(target, "config get group.payout.streams.num.warmup.replicas", "777")  # the source no longer lists it
    wait_gone(target, "acl list", "bob")
    wait_until("the quotas are the same", lambda: source.run("quota list") == target.run("quota list"), LIMIT_S, 0.2)
    check("alice" in target.run("acl list") and "dashboard" in target.run("acl list"), "an ACL was removed")


def both_sides_register(source, target):
    """The application of one topic has moved. Both register version 3, and a schema of the source refers to it."""
    target.run("mirror promote east --topics pay --force")
    own = register(target, "pay-value", "Pay", "here")
    theirs = register(source, "pay-value", "Pay", "there")
    reference = {"name": "Pay", "subject": "pay-value", "version": 3}
    outer = register(source, "outer", "Outer", {"name": "pay", "type": "Pay"}, references=[reference])
    check(theirs < OWN_IDS <= own, (own, theirs))
    wait_same(source, target, "/schemas/ids/%d" % theirs)
    wait_same(source, target, "/schemas/ids/%d/schema?format=resolved" % outer)
    same("version 4", call(target, "/subjects/pay-value/versions/4")[1]["id"], theirs)
    return own


def the_way_back(source, target, own):
    """The old primary gets its own schemas back under other version numbers, and has what the target has removed."""
    target.run("acl revoke alice --read pay")
    target.run("quota set --user alice --produce none")
    source.run("config set group.unused.share.delivery.count.limit=2")
    source.run("mirror create west --topics none --sync-acls --sync-quotas --from " + target.cluster.kafka_bootstrap())
    wait_same(source, target, "/schemas/ids/%d" % own)

    def latest(side):
        return [call(side, "/subjects/%s/versions/latest" % s)[1].get("id") for s in ("pay-value", "again", "outer")]

    wait_until("the latest versions are the same", lambda: latest(source) == latest(target), LIMIT_S, 0.2)
    for command in "acl revoke alice", "quota set --user alice", "config set group.unused":
        source.until("mirror status west", command)
    for command in re.findall(r'run "cairn ((?:acl|quota|config) .*)"', source.run("mirror status west")):
        source.run(command)
    source.until("mirror status west", "ready; nothing")
    for line in "acl list", "quota list":
        wait_gone(source, line, "alice")


def registry_is_removed_during_a_round(source, target, guard):
    """The round finishes, although no mirror is left that could set the registry's own compatibility."""
    guard.may_answer.clear()
    check(guard.is_asked.wait(LIMIT_S), "the mirror does not read the compatibility setting")
    call(source, "/config/removed", {"compatibility": "NONE"}, "PUT")
    target.run("mirror alter east --no-registry")
    guard.may_answer.set()
    wait_until("the round has set the rules", lambda: call(target, "/config/removed")[0] == 200, LIMIT_S)


def forced_promotion_with_retries(env):
    with Locksmith.of_new_cluster(env.build_dir, 1) as source, Locksmith.of_new_cluster(env.build_dir, 1) as target:
        source.until("group retries charging on --from earliest --first-delay 1h --longest-delay 1h", "Retries are on")
        fail(source, "pending", 0)
        target.until("cluster upgrade", f"version {newest_version()}")
        target.run("mirror create east --from %s" % source.cluster.kafka_bootstrap())
        target.until("consume --topic charging.failed", "pending")
        target.until("group retries charging", "Retries are on")
        target.run("mirror promote east --force", says="group charging may get retries and dead letters a second time")


def mirror_source_failover(env):
    """The mirror was given one node of its source. Without that node, it still starts, copies and is promoted."""
    with Locksmith.of_new_cluster(env.build_dir, 3) as source, Locksmith.of_new_cluster(env.build_dir, 1) as target:
        urls = [f"http://127.0.0.1:{source.http_port(node)}" for node in source.cluster.nodes.values()]
        for side in source, target:
            side.until("cluster upgrade", f"version {newest_version()}")

        def registry():
            return json.loads(target.run("mirror describe east --json"))["registry"].split(",")

        def arrives(subject):
            body = json.dumps({"schema": json.dumps({"type": "record", "name": subject, "fields": []})}).encode()
            request = urllib.request.Request(
                f"{urls[2]}/subjects/{subject}/versions", body, {"Content-Type": "application/json"}
            )
            wait_until("a registration", lambda: urllib.request.urlopen(request), LIMIT_S, 0.2).close()
            wait_until(subject + " is copied", lambda: subject in call(target, "/subjects")[1], LIMIT_S, 0.2)

        source.run("topic create orders --partitions 1")
        target.run(f"mirror create east --from {source.cluster.kafka_bootstrap().partition(',')[0]}")
        same("the URLs", registry(), urls)
        arrives("before")
        source.cluster.nodes[1].kill()
        arrives("after")
        target.cluster.nodes[1].kill()
        target.cluster.nodes[1].start()
        Cairn(source.cluster).until("produce orders", stdin="late\n")
        target.until("consume orders", "late")
        target.run(f"mirror alter east --registry '{urls[2]}/, {urls[0].replace('//', '//me:secret@')}'")
        same("the given URLs", registry(), [urls[2], urls[0]])
        target.run(f"mirror alter east --registry {urls[2]},{urls[0]}")
        arrives("given")
        same("the subjects", call(target, "/subjects")[1], ["after", "before", "given"])
        target.run("mirror promote east --wait 120s", says="Promoted")


def mirror_added_brokers(env):
    """Another machine can take the address of a broker, so a password without TLS goes only to given addresses."""
    with Cluster.started(env.build_dir) as east, Cluster.started(env.build_dir, nodes=1) as west:
        source, target = Cairn(east), Cairn(west)
        for side in source, target:
            side.until("cluster upgrade", says=f"version {newest_version()}")
        source.until("user create copier --admin", stdin=PASSWORD)
        source.run("config alter authentication=optional")
        brokers = east.kafka_bootstrap().split(",")
        for name, mechanism, wanted in ("plain", "PLAIN", brokers[:1]), ("scram", "SCRAM-SHA-512", brokers):
            settings = pathlib.Path(west.dir, "source.properties")
            settings.touch(0o600)
            settings.write_text(
                f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\n"
                f"sasl.username=copier\nsasl.password={PASSWORD}\n"
            )
            options = f"--source-config {settings} --topics {name} --no-acls --no-registry"
            target.until(f"mirror create {name} --from {brokers[0]} {options}")
            same(f"the addresses with {mechanism}", target.json(f"mirror describe {name}")["source"], wanted)


def mirror_sync(env):
    forced_promotion_with_retries(env)
    with Locksmith.of_new_cluster(env.build_dir, 1) as source, Locksmith.of_new_cluster(env.build_dir, 1) as target:
        for side in source, target:
            side.until("cluster upgrade", f"version {newest_version()}")
        set_up_source(source)
        target.run("acl allow dashboard --read pay")
        register(source, "removed", "Removed")
        guard = guard_registry(source)
        create = "mirror create east --from %s " % source.cluster.kafka_bootstrap()
        target.run(create + "--local-configs retention", status=2, says="is not a config")
        target.run(create + "--groups '*'", status=2, says="regular expression")
        registry = "http://me:%s@127.0.0.1:%d/" % (PASSWORD, guard.server_port)
        target.run(create + "--sync-acls --sync-quotas --registry " + registry)
        same("the subjects", call(target, "/subjects"), call(source, "/subjects"))
        registry_is_removed_during_a_round(source, target, guard)
        target.run("mirror alter east --registry " + registry)
        changes_follow(source, target)
        own = both_sides_register(source, target)
        same("the files with the password", stored.files_with(target.cluster.dir, PASSWORD), [])

        file = pathlib.Path(target.cluster.dir, "token.properties")
        file.write_text(TOKEN_FILE + "schema.registry.url=http://127.0.0.1:%d" % guard.server_port)
        target.run("mirror alter east --source-config %s" % file)
        target.until("mirror status east", 'group "charging" has pending retries')
        target.run("mirror promote east --wait 0")
        late = register(source, "late", "Late")
        target.run("mirror promote east --wait 120s", says="Promoted")
        same("the last schema", call(target, "/schemas/ids/%d" % late)[0], 200)
        guard.shutdown()
        target.until("group describe charging", "charging.failed")
        same("the retries before their time", retried(target), ["old"])
        check('"delayed": 1' in json.dumps(json.loads(target.run("group retries charging --json"))), "none is pending")

        the_way_back(source, target, own)
        # Each cluster stays in its own range, although it imports ids of the other.
        theirs = register(source, "later", "Later")
        check(theirs >= OWN_IDS and abs(theirs - own) > 900_000, (own, theirs))
        same("the next own id", register(target, "next", "Next"), own + 1)


TESTS = {
    "mirror_sync": mirror_sync,
    "mirror_source_failover": mirror_source_failover,
    "mirror_added_brokers": mirror_added_brokers,
}
