"""Users, their passwords and tokens, the way from report to enforce, quotas and the audit log, with real nodes."""
import concurrent.futures
import json
import os
import re
import subprocess
import time

import wire
from cairntest import stored
from cluster import check, say, wait_until
from locked import PASSWORD, Http, Issuer, Locked
from wire import Kafka, Native

ALICE = {"user": "alice", "password": PASSWORD}
BILLING = {"user": "billing", "password": PASSWORD}
LEADER_NOT_READY = 17


def works(door):
    try:
        return not door.ask("metadata", topics=[]).errors()
    except ConnectionError:
        return False


def first_administrator(cluster, verifier):
    root = {"user": "root", "password": PASSWORD}
    node = cluster.nodes[1]
    printed = subprocess.run(node.command(["--print-config"]), capture_output=True, text=True).stdout
    check("admin.user = root" in printed and verifier[-20:] not in printed, "--print-config shows the verifier")
    done = subprocess.run([word.replace(verifier, PASSWORD) for word in node.command(["--check-config"])], capture_output=True, text=True)
    check(done.returncode == 2 and PASSWORD not in done.stderr, "a password in the configuration: " + done.stderr)
    cluster.cairn("topic list", 1, "requires authentication", {})
    cluster.cairn("topic list", 1, "the user or the password is wrong", {**root, "password": "no"})
    cluster.cairn("user create billing", profile=root)
    cluster.cairn("user list", 1, "is not authorized", BILLING)
    cluster.cairn("user create alice --admin", profile=root)
    cluster.cairn("user list", 1, "the user or the password is wrong", root)


def passwords(cluster):
    node = cluster.nodes[1]
    for mechanism in "SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN":
        cluster.cairn("user list", 0, "billing", {**ALICE, "mechanism": mechanism})
    for door in Kafka, Native:
        for bits in 256, 512:
            with door(node) as d:
                check(not d.scram("alice", PASSWORD, bits).errors() and works(d), "SCRAM with the right password")
        tries = [(d, d.scram(user, "no")) for d, user in ((door(node), user) for user in ("alice", "nobody", "nobody"))]
        salts = [d.challenge.split(",", 1)[1] for d, _ in tries]
        check(tries[0][1].errors() and tries[0][1] == tries[1][1] and salts[1] == salts[2] and len(salts[0]) == len(salts[1]),
              "the answers show who exists: %s" % tries)
        check(all(d.is_closed() for d, _ in tries), "a connection has one try")
    for door in Kafka, Native, Http:
        check(not door(node).plain("alice", PASSWORD).errors() and door(node).plain("alice", "no").errors() and
              door(node).plain("nobody", PASSWORD).errors(), "PLAIN through " + door.__name__)
    with Kafka(node) as old:
        old.ask("sasl_handshake", 0, mechanism="PLAIN")
        check(old.exchange(b"\0alice\0" + PASSWORD.encode()) == b"" and works(old), "tokens without a header")
    for change, password in ("alter billing --password", PASSWORD), ("delete billing", "new"):
        doors = [Kafka(node), Native(node)]
        check(not doors[0].scram("billing", password).errors() and not doors[1].plain("billing", password).errors(), "log in")
        cluster.cairn("user " + change, stdin="new")
        check(all(d.is_closed() for d in doors) and Http(node).plain("billing", password).errors(), "after user " + change)


def tokens(cluster, old, new):
    node = cluster.nodes[1]
    cluster.cairn("user create alma --admin --no-password")
    good = old.token("alma")
    forged = old.token("mallory").rsplit(".", 1)[0] + "." + good.rsplit(".", 1)[1]
    for door in Kafka, Native, Http:
        check(not door(node).bearer(good).errors() and door(node).bearer(forged).errors(), "tokens through " + door.__name__)
    for size in (21000, 300000):  # a user in thousands of directory groups
        large = old.token("alma", groups="g" * size)
        check(not Kafka(node).bearer(large).errors(), "a token with %d bytes of claims is refused" % size)
    for token in (old.token("alma", exp=time.time() - 60), old.token("alma", nbf=time.time() + 3000), old.token("alma", exp=None),
                  old.token("alma", iss="other"), old.token("alma", aud=["other"]), old.token("LOCAL"), new.token("alma"),
                  old.token("alma", {"alg": "HS256"}), old.token("alma", {"alg": "none"}).rsplit(".", 1)[0] + "."):
        check(Kafka(node).bearer(token).errors() == [58], "this token is accepted: " + token)
    with open(old.file, "w") as f:
        f.write('{"keys": [')
    wait_until("a broken file is refused", lambda: not Native(node).bearer(good).errors() and "oauth_keys_refused" in node.log())
    cluster.cairn("cluster check", None, "cannot use its oauth.keys.file")
    new.publish()
    wait_until("the old key is gone", lambda: Native(node).bearer(good).errors())
    with open(os.path.join(cluster.dir, "token"), "w") as f:
        print(new.token("alma", aud=["other", "cairn"], groups="g" * 100000), file=f)
    cluster.cairn("user list", profile={"token_file": "token"})
    check(good[-30:] not in node.log(), "the log has a token")


def tenants_of_the_registry(cluster):
    def ask(door, method, target, status=200, **body):
        answer = door.ask("registry", method=method, target=target, body=json.dumps(body) if body else None)
        check(answer.all("status") == [status], "%s %.80s: %s" % (method, target, answer))
        return json.loads(answer.all("body")[0])

    node = cluster.nodes[1]
    cluster.cairn("user create eve")
    cluster.cairn("acl allow eve --all 'subject:pub*'")
    alice, eve = Http(node), Http(node)
    check(not alice.plain("alice", PASSWORD).errors() and not eve.plain("eve", PASSWORD).errors(), "log in")
    ask(eve, "PUT", "/mode/pub9", mode="IMPORT")
    ask(eve, "POST", "/subjects/pub9/versions", 403, schema='"int"', id=2 ** 31 - 1, version=1)
    ask(eve, "POST", "/subjects/pub/versions", schema='{"type": "fixed", "name": "F", "size": 1}')
    missing = ask(eve, "GET", "/schemas/ids/2", 404)
    ask(alice, "POST", "/subjects/hidden/versions", schema='{"type": "array", "items": "F"}',
        references=[{"name": "F", "subject": "pub", "version": 1}])
    check(ask(eve, "GET", "/schemas/ids/2", 404) == missing, "the answer shows that a forbidden schema exists")
    referrers = [ask(door, "GET", "/subjects/pub/versions/1/referencedby") for door in (alice, eve)]
    check(referrers == [[2], []], "the referrers are %s" % referrers)
    ask(alice, "DELETE", "/subjects/hidden")
    ask(alice, "DELETE", "/subjects/hidden/versions/%0600d?x=%0600d&permanent=true" % (1, 0))
    wait_until("padding hides nothing from the audit log", lambda: "permanent=true version=1 subject=hidden" in node.log())
    alice.close()
    eve.close()


def writes_by_detours(cluster):
    """Neither a group's dead letters nor another producer's transaction lets a user write where it may not."""
    cluster.cairn("topic create shared --partitions 1")
    cluster.cairn("acl allow eve --write shared --write dlq.eve --alter-configs group:eve")
    eve, alice = Kafka(cluster.nodes[1]), Native(cluster.nodes[1])
    check(not eve.scram("eve", PASSWORD).errors() and not alice.scram("alice", PASSWORD).errors(), "log in")
    for topic, errors in ("dlq.pay", [29]), ("dlq.eve", []):
        answer = eve.ask("incremental_alter_configs", resource_type=32, resource_name="eve", config_operation=0,
                         name="errors.deadletterqueue.topic.name", value=topic)
        check(answer.errors() == errors, "dead letters to %s: %s" % (topic, answer))
    named = "resource_type=32 resource_type_name=group"
    wait_until("the audit log names the number", lambda: named in cluster.nodes[1].log())
    wait_until("there is a coordinator", lambda: not alice.ask("find_coordinator", groups="alice").errors())
    batch = alice.begin_transaction("alice", "shared")
    answer = eve.ask("produce", 9, name="shared", acks=-1, transactional_id=None, records=batch)
    check(answer.errors() == [53], "a batch without a transactional id joins a transaction: %s" % answer)


def locks_that_would_not_hold(cluster):
    cluster.cairn("acl allow guest --read pub")  # who comes with a token has nothing but rules
    cluster.cairn("user delete guest --require-all")
    cluster.cairn("user delete guest", 1, "there is no user")
    cluster.cairn("acl deny User:eve --read pub", 2, "without")
    cluster.cairn("acl deny 'ev*' --read pub", 2, "the whole name")
    for setting in "tls=required", "authentication=required", "authorization=enforce":
        cluster.cairn("config set listener.kafak." + setting, 1, "no node has a listener")
    for setting in "kafak.tls=required --force", "kafak.tls=", "kafka.authorization=report --dry-run":
        cluster.cairn("config set listener." + setting)
    cluster.cairn("acl deny eve --read pub")
    cluster.cairn("user delete eve", 0, "the deny rules remain")
    left = json.loads(cluster.cairn("acl list --user eve --json"))["acls"]
    check([rule["permission"] for rule in left] == ["deny"], "a deleted user has the rules %s" % left)


def logins(env):
    with Locked(env.build_dir) as cluster:
        verifier = cluster.cairn("user verifier").strip()
        cluster.config.update({"admin.user": "root", "admin.verifier": verifier})
        issuers = Issuer(cluster, "RS256"), Issuer(cluster, "ES256")
        issuers[0].publish()
        cluster.begin()
        cluster.cairn("config set authentication=required authorization=enforce --force")
        first_administrator(cluster, verifier)
        passwords(cluster)
        tokens(cluster, *issuers)
        tenants_of_the_registry(cluster)
        writes_by_detours(cluster)
        locks_that_would_not_hold(cluster)
        found = stored.files_with(cluster.nodes[1].data_dir, PASSWORD)
        check(not found and PASSWORD not in cluster.nodes[1].log(), "the password is in %s" % (found or "the node's log"))
        os.chmod(os.path.join(cluster.dir, "profile"), 0o644)
        cluster.cairn("user list", 2, "chmod 600", ALICE)
        check(cluster.nodes[1].term() == 0, "the node does not end well")


# ---- from report to enforce ----

def settle(cluster):
    """Each node has applied all changes when it has answered a call that asks the metadata leader."""
    for node in cluster.running():
        cluster.cairn("user list", profile={"bootstrap": "unix:node%d/admin.sock" % node.id})


def audit_records(cluster):
    return [json.loads(line) for line in cluster.cairn("consume --topic __cairn_audit", None, profile=ALICE).splitlines()]


def resets_are_audited(cluster):
    cluster.cairn("group reset-offsets billing --topic payments-eu --to-earliest --execute", profile=BILLING)
    for node in cluster.running():  # one of them is the coordinator
        with Kafka(node) as client:
            check(not client.scram("alice", PASSWORD).errors(), "log in")
            for offset in range(5):
                client.ask("offset_commit", 8, group_id="billing", member_id="", generation_id_or_member_epoch=-1,
                           name="payments-eu", committed_offset=offset)
    found = re.findall(r"user=\"(\w+)\".* call=reset_offsets outcome=done .*billing", "".join(n.log() for n in cluster.running()))
    check(sorted(found) == ["alice", "billing"], "resets of offsets are audited for %s" % found)


def revocations_name_unconfirmed_nodes(cluster):
    def delete(options, status, says=""):
        cluster.cairn("acl allow temp --read pub")
        return json.loads(cluster.cairn("user delete temp --json " + options, status, says))["unconfirmed_nodes"]

    check(2 in delete("", 0, "node 2 has not confirmed"), "a stopped node has confirmed the deletion of a user")
    check(2 in delete("--require-all", 1), "--require-all does not name the stopped node")
    cluster.cairn("acl allow temp --read pub")
    cluster.cairn("acl revoke temp --read pub --require-all", 1, "node 2 has not confirmed")
    cluster.cairn("acl allow temp --read pub")
    cluster.cairn("apply - --name temp --authoritative", 0, "node 2 has not confirmed", stdin="users: [{name: temp}]")
    check("temp" not in cluster.cairn("acl list"), "--require-all has kept the change from being committed")


def alone_after_a_restart(cluster):
    """Without a majority a node knows no rules. Only listeners that had no locks tell anything then."""
    node = cluster.nodes[1]
    cluster.cairn("config set listener.client.authentication=optional listener.client.authorization=off")
    settle(cluster)
    for each in cluster.running():
        each.kill()
    node.start()
    cluster.cairn("cluster status", None, "metadata")
    check(not Native(node).ask("cluster_status").errors(), "a listener without locks tells nothing")
    check(Http(node).ask("health", method="GET", target="/health").all("status") == [200], "/health is locked")
    check(Http(node).ask("metrics", method="GET", target="/metrics").all("status") == [503], "anybody sees the metrics")
    node.kill()
    os.remove(os.path.join(node.data_dir, "ports"))  # what is not known is locked
    node.start()
    cluster.cairn("cluster status", None, "metadata")
    with concurrent.futures.ThreadPoolExecutor(4) as pool:  # each call waits for the majority for some seconds
        answers = list(pool.map(lambda call: Native(node).ask(call), ("cluster_status", "cluster_config", "survey", "change_node")))
    check(all(a.errors() == [LEADER_NOT_READY] for a in answers), "anybody gets %s" % answers)


def admin_socket_sees_all_nodes(cluster):
    """Only node 1 is asked. It must not answer in the name of the others."""
    addresses = [node.address for node in cluster.nodes.values()]
    for nodes in (json.loads(cluster.cairn("node list --json")), json.loads(cluster.cairn("cluster status --json"))["nodes"]):
        check([node["address"] for node in nodes] == addresses, "the addresses are missing in %s" % nodes)
    wait_until("the leader of each partition has reported",
               lambda: json.loads(cluster.cairn("rebalance plan --json"))["left_out"] == 0, 120, 0.5)
    for node in cluster.running():  # one of them is the coordinator
        socket = {"bootstrap": "unix:node%d/admin.sock" % node.id}
        wait_until("the group is listed once",
                   lambda: cluster.cairn("group list", None, profile=socket).count("billing") == 1, 120, 0.5)
    cluster.cairn("topic delete cards --dry-run")
    with Native(cluster.nodes[1]) as client:
        check(not client.scram("alice", PASSWORD).errors(), "log in")
        for call, message in (("forward", b""), ("produce", b""), ("survey", b"\xff")):
            answer = client.ask("forward", **{"node": 2, "ForwardRequest.call": wire.NATIVE_CALLS[call], "message": message})
            check(answer.errors() == [wire.ERRORS["INVALID"]], "%s was forwarded: %s" % (call, answer))


def report_then_enforce(env):
    with Locked(env.build_dir, 3) as cluster:
        def work():
            cluster.cairn("produce --topic payments-eu", profile=BILLING, stdin="one")
            cluster.cairn("consume --topic payments-eu --group billing --count 1", 0, "one", BILLING)

        cluster.begin()
        for line in ("user create alice --admin", "user create billing", "topic create payments-eu", "topic create cards",
                     "config set authentication=required authorization=report --force"):
            cluster.cairn(line)
        settle(cluster)
        work()
        with Kafka(cluster.nodes[2], "till") as client:
            check(not client.scram("billing", PASSWORD).errors() and works(client), "log in")
            cluster.cairn("config set authorization=enforce", 1, "till", ALICE)
            cluster.cairn("config set authentication=off", 1, "till", ALICE)
            missing = [line.split("  #")[0].split(" ", 1)[1] for line in cluster.cairn("acl missing", profile=ALICE).splitlines()]
            check(missing == ["acl allow billing --read group:billing", "acl allow billing --read topic:payments-eu",
                              "acl allow billing --write topic:payments-eu"], "acl missing prints %s" % missing)
            for line in missing:
                cluster.cairn(line, profile=ALICE)
            cluster.cairn("acl missing", 0, "No request was missing", ALICE)
            cluster.cairn("config set authorization=enforce", profile=ALICE)
            settle(cluster)
            for _ in range(300):
                check(client.ask("list_offsets", name="cards").errors() == [29], "a forbidden topic")
        with Native(cluster.nodes[2]) as client:
            check(not client.scram("billing", PASSWORD).errors() and works(client), "log in")
            cluster.cairn("config set authentication=off", 1, "billing")
        work()
        resets_are_audited(cluster)
        admin_socket_sees_all_nodes(cluster)
        check("cards" not in cluster.cairn("topic list", profile=BILLING), "the list has a forbidden topic")
        cluster.cairn("acl deny '*' --write 'pay*' --host 127.0.0.0/8")
        settle(cluster)
        cluster.cairn("acl check billing write payments-eu --host 127.0.0.1", 1, "topic:pay*")
        cluster.cairn("acl check billing write payments-eu --host 10.0.0.1", 0, "topic:payments-eu")
        for line in ("produce --topic payments-eu", "consume --topic cards", "consume --topic payments-eu --group other"):
            cluster.cairn(line, 1, "is not authorized", BILLING)
        for line in "produce --topic __cairn_audit", "topic delete __cairn_audit":
            cluster.cairn(line, 1, "is not authorized", ALICE)
        for wanted in ({"user": "billing", "address": "127.0.0.1", "outcome": "refused", "detail": "describe topic cards"},
                       {"user": "alice", "outcome": "done", "detail": "changes={ key=authorization value=enforce }"}):
            wait_until("the audit log has %s" % wanted, lambda: any(wanted.items() <= r.items() for r in audit_records(cluster)), 60, 0.3)
        check(cluster.nodes[2].term() == 0, "the node does not end well")
        counts = [int(line.split("count=")[1].split()[0]) for line in cluster.nodes[2].log().splitlines()
                  if "listener=kafka call=list_offsets outcome=refused" in line]
        check(sum(counts) >= 300 and len(counts) <= 4, "300 equal refusals are logged as %s" % counts)
        revocations_name_unconfirmed_nodes(cluster)
        alone_after_a_restart(cluster)


# ---- quotas: a busy machine can only make clients slower, so only the lower limits of times are checked ----

def takes(what, at_least_s, action):
    begin = time.monotonic()
    action()
    say("%s: %.2f s" % (what, time.monotonic() - begin))
    check(time.monotonic() - begin >= at_least_s, "%s was faster than its quota" % what)


def quotas(env):
    with Locked(env.build_dir) as cluster:
        cluster.begin()
        node = cluster.nodes[1]
        for line in ("user create billing", "topic create t --partitions 1", "config set authentication=optional --force",
                     "quota set --user billing --produce 300000 --consume 300000",
                     "quota set --client slow --produce 100 --consume 1 --partitions 0.01 --connections 3"):
            cluster.cairn(line)
        lines = "\n".join("%0999d" % i for i in range(4000))
        takes("libcairn writes 4 MB at 300 kB/s", 1.5, lambda: cluster.cairn("produce --topic t", profile=BILLING, stdin=lines))
        takes("libcairn reads them", 1.5, lambda: cluster.cairn("consume --topic t", 0, lines, BILLING))
        slow = [Kafka(node, "slow") for _ in range(4)]
        check([works(client) for client in slow] == [True, True, True, False], "three connections are allowed")
        fetched = [client.ask("fetch", 12, topic="t", partition_max_bytes=9999) for client in slow[:2]]
        check([bool(a.all("records")[0]) for a in fetched] == [True, False] and fetched[1].all("throttle_time_ms")[0] > 0,
              "a fetch over the quota is empty")
        takes("a client that does not wait writes 1,160 bytes at 100 B/s, and again", 1.5, lambda: [
            slow[2].ask("produce", 9, name="t", acks=1, records=wire.batch(bytes(1090))) for _ in range(2)])
        for client in slow:
            client.close()
        client = wait_until("closed connections do not count", lambda: works(c := Kafka(node, "slow")) and c)
        answer = client.ask("create_topics", topics=[{"name": "a"}, {"name": "b"}], num_partitions=2, replication_factor=1,
                            assignments=[], configs=[])
        check(answer.errors() == [89] and answer.all("throttle_time_ms")[0] > 0, "the second topic is over the quota")
        cluster.cairn("quota set --client sly --produce 1000")
        takes("a client writes 32 kB at 1 kB/s, and again on a new connection", 1.5, lambda: [
            Kafka(node, "sly").ask("produce", 9, name="t", acks=1, records=wire.batch(bytes(32000))) for _ in range(2)])
        cluster.cairn("quota set --address '*' --new-connections 0.01")
        check([works(Native(node)) for _ in range(2)] == [True, False], "the second connection is over the quota")
        cluster.cairn("quota set --address '*' --new-connections none")
        check(works(Native(node)), "the quota is gone")


TESTS = {"logins": logins, "report_then_enforce": report_then_enforce, "quotas": quotas}
