"""A restored cluster and a standby are as safe as the original, and a node with a keyring uploads no plaintext."""

import json
import subprocess
from pathlib import Path

from cairntest import Cairn, Cluster, check, say, wait_until
from locksmith import own_network
from mirror_reverse import CONFIG, LIMIT_S, same, wait_equal, wait_state
from standby import SCHEMA, private_file, profile, two_clusters

PROTECTION = {
    "authorization": "enforce",
    "erase.deadline.ms": "2592000000",
    "delete.topic.enable": "false",
}
SETTINGS = " ".join(f"{key}={value}" for key, value in PROTECTION.items())


def through_socket(side):
    return Cairn(side.cluster, bootstrap=f"unix:{side.cluster.nodes[1].data_dir}/admin.sock")


def as_user(side, user):
    other = Cairn(side.cluster)
    other.environment["CAIRN_PROFILE"] = str(profile(side, user))
    return other


def create_users(side):
    for user in "admin --admin", "billing", "intern":
        side.until(f"user create {user}", stdin="secret\n")


def write_old_records(side, topic):
    """They outlive the test, but would expire within minutes of the finish."""
    side.run(f"topic create {topic} -p 2 -c retention.ms=240000")
    for partition in 0, 1:
        side.run(f"produce {topic} --partition {partition}", stdin="a\nb\n")


def finish_keeps_unread_records(admin):
    done = admin.attempt("restore finish")
    named = [topic for topic in ("salaries", "read", "unread", "unused") if f"of topic {topic}," in done.stderr]
    same(f"the topics that stop the finish ({done.stderr})", (done.returncode, named), (1, ["unread", "unused"]))
    admin.run("produce salaries", 1, "restore", stdin="x\n")
    admin.run("topic alter unread -c retention.ms=-1")
    admin.run("restore finish", 1, "1 topic could lose unread records")
    admin.run("restore finish --yes")


def restore_protects(env):
    with two_clusters(env) as (old, new):
        url = Path(old.cluster.dir, "bucket").as_uri()
        create_users(old)
        old.run("topic create salaries -p 1")
        old.run("produce salaries", stdin="100\n")
        for topic in "read", "unread", "unused":
            write_old_records(old, topic)
        old.run("group reset-offsets g --topic read --topic unread --to-latest --execute")
        old.run("group reset-offsets slow --topic unread --to-offset 1 --execute")
        old.run("acl allow billing --read salaries")
        # The new cluster has no listener of this name, so all of its listeners require logins.
        old = through_socket(old)
        old.run(f"config alter bucket.url={url} backup.pause.max.ms=5000")
        old.run(f"config alter listener.external.authentication=required {SETTINGS} --force")
        old.until("backup now")

        new.run(f"restore --from {url} --topic salaries", 1, "config alter authentication=required")
        admin = through_socket(new)
        admin.run("config alter delete.topic.enable=true")
        admin.run(f"restore --from {url}", says="so will this cluster")
        configs = {c["name"]: c["value"] for c in admin.json("config describe")}
        wanted = PROTECTION | {"authentication": "required", "delete.topic.enable": "true"}
        same("the configs", {key: configs[key] for key in wanted}, wanted)
        check(new.attempt("consume salaries").returncode != 0, "a client reads without a login")
        as_user(new, "intern").run("consume salaries", 1, "not authorized")
        as_user(new, "billing").run("consume salaries", says="100")
        finish_keeps_unread_records(admin)


def new_name_keeps_denials(admin, url):
    restore = f"restore --from {url} --topic salaries --as copy"
    admin.run("acl allow intern --read '*'")
    admin.run(restore, 1, "cairn acl deny 'intern' --read topic:copy")
    admin.run("acl deny intern --read topic:copy")
    admin.run(restore)
    as_user(admin, "intern").run("consume copy", 1, "not authorized")
    admin.run("restore finish")

    admin.run("acl deny --role guests --host 127.0.0.2 --all 'sal*'")
    admin.run("acl deny billing --write salaries")
    admin.run("topic delete salaries --yes")
    for rule in "--role 'guests' --host 127.0.0.2", "'intern'":
        admin.run("topic undelete salaries --as pay", 1, f"cairn acl deny {rule} --read topic:pay")
        admin.run(f"acl deny {rule} --read topic:pay")
    admin.run("topic undelete salaries --as pay")
    as_user(admin, "intern").run("consume pay", 1, "not authorized")


def required_logins_bring_acls(env, old, url):
    old.run("config alter authentication=required --force")
    old.until("backup now")
    with Cluster.started(env.build_dir, nodes=1, config=CONFIG) as target:
        new = Cairn(target)
        through_socket(new).run(f"restore --from {url}", says="so will this cluster")
        as_user(new, "intern").run("consume salaries", 1, "not authorized")
        as_user(new, "billing").run("consume salaries", says="100")


def source_without_users_protects(env, old, url):
    """Its clients have certificates or tokens, so only the restore point shows that it was closed."""
    old.until("backup now")
    with Cluster.started(env.build_dir, nodes=1, config=CONFIG) as target:
        new = Cairn(target)
        through_socket(new).run(f"restore --from {url}", says="required authentication, and so will this cluster")
        new.run("consume salaries", 1, "requires authentication")


def guarded_source_protects(env):
    """The source has no security config. It requires logins only because its HTTP port is on the network."""
    if not own_network():
        say("SKIPPED: this system allows no network namespace")
        return
    with (
        Cluster(env.cairnd, 1, config=CONFIG | {"http.listen": "0.0.0.0:0"}) as source,
        Cluster.started(env.build_dir, nodes=1, config=CONFIG) as target,
    ):
        node = source.nodes[1]
        old, new = through_socket(Cairn(source)), Cairn(target)
        subprocess.run([old.program, "cluster", "cert", "--dir", f"{source.dir}/ca", "--node=1=127.0.0.1"], check=True)
        node.start(["--tls.dir=ca/node-1"])
        url = Path(source.dir, "bucket").as_uri()
        old.until("topic create salaries -p 1")
        old.run("produce salaries", stdin="100\n")
        old.run(f"config alter bucket.url={url} backup.pause.max.ms=5000")
        source_without_users_protects(env, old, url)
        create_users(old)
        old.run("acl allow billing --read salaries")
        old.run("acl deny intern --read salaries")
        old.until("backup now")

        new.run(f"restore --from {url} --topic salaries", 1, "config alter authentication=required")
        admin = through_socket(new)
        admin.run(f"restore --from {url}", says="required authentication, and so will this cluster")
        new.run("consume salaries", 1, "requires authentication")
        as_user(new, "billing").run("consume salaries", says="100")
        as_user(new, "billing").run("topic create more", 1, "not authorized")
        admin.run("restore finish")
        new_name_keeps_denials(admin, url)
        old.run(f"restore --from {url} --topic salaries --as copy", 1, "cairn acl deny 'intern' --read topic:copy")
        required_logins_bring_acls(env, old, url)


def erase_key_gives_up(env):
    with Cluster.started(env.build_dir, nodes=3) as cluster:
        cairn = Cairn(cluster, bootstrap=cluster.nodes[1].address)
        cairn.until("config alter erase.deadline.ms=2592000000")
        cairn.run("topic create cards -p 1 -r 3")
        cairn.run("produce cards -K =", stdin="c-1=a\nc-2=b\n")
        cluster.nodes[3].kill()
        cairn.until("produce cards -K =", stdin="c-2=c\n")
        patient = Cairn(cluster, bootstrap=cluster.nodes[1].address, timeout=None)
        said = wait_until(
            "the command gives up",
            lambda: (
                (done := patient.attempt("erase key cards c-1")).returncode == 1
                and "makes no progress" in done.stderr
                and done.stderr
            ),
            LIMIT_S,
        )
        check("waiting: node 3: " in said and "--until unreadable" in said, said)
        cluster.nodes[3].start()
        cairn.until("erase key cards c-1", says="No readable copy")


def obstacles(side):
    notes = side.json("mirror check east", None)["readiness"]["notes"]
    return sorted(note["text"].split(",")[0] for note in notes if note["severity"] == "error")


def standby_protects(env):
    with two_clusters(env) as (east, west):
        for side in east, west:
            create_users(side)
        east.run("topic create cards -p 1")
        east.run("schema register cards-value", stdin=SCHEMA)
        east.run("produce cards -K = --schema cards-value", stdin='c-1={"id": "1"}\nc-2={"id": "2"}\n')
        east.run("acl allow billing --read cards --read subject:cards-value")
        through_socket(east).run(f"config alter authentication=required {SETTINGS} --force")
        east = as_user(east, "admin")
        login = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"
        login += "sasl.username=admin\nsasl.password=secret\n"
        source = f"--source-config {private_file(east, 'admin.properties', login)}"
        west.run(f"mirror create east --from {east.cluster.kafka_bootstrap()} {source}")
        wait_state(west, "east", "following")
        wait_equal(east, west, "cards")
        west.until("consume cards --schema", says='"id"')
        west.until("acl list", says="subject:cards-value")

        west.run("mirror alter east --no-acls --no-registry")
        east.run("erase key cards c-1")
        east.run("acl deny intern --read cards")
        for subject in "cards-key", "elsewhere-key":
            east.run(f"schema register {subject}", stdin=json.dumps({"type": "fixed", "name": subject[0], "size": 1}))
        lacks = [
            "the standby lacks 1 of the primary's ACLs and role members",
            "the standby lacks 1 of the primary's schemas",
            "the standby lacks the erasure of 1 key from cards",
        ]
        settings = (
            "enforces ACLs",
            "erases deleted records within its deadline",
            "forbids deleting topics",
            "requires logins",
        )
        same("the obstacles", obstacles(west), [f"the primary {what}" for what in settings] + lacks)
        west.run("mirror promote east", 1, "set authentication=required on the standby")

        through_socket(west).run(f"config alter authentication=required {SETTINGS} --force")
        west = as_user(west, "admin")
        west.run("mirror promote east --wait 15s", 1, "is not finished")
        west.run("mirror promote east --cancel")
        back = f"west --source-profile {profile(west, 'admin')} --from {west.cluster.kafka_bootstrap()} {source}"
        east.run(f"mirror switchover {back}", 1, lacks[2])
        same("the primary's mirrors", east.json("mirror list"), [])

        same("the obstacles that are left", obstacles(west), lacks)
        east.cluster.nodes[1].kill()
        west.until("mirror describe east", None, "cannot read the source's ACLs")
        given_up = west.json("mirror promote east --force")["given_up"]
        same("what was given up", sorted(note["text"].split(",")[0] for note in given_up), lacks)


def keyring_needs_choice(env):
    def has_plaintext():
        return subprocess.run(["grep", "-rqa", "4111-1111", bucket], check=False).returncode == 0

    with Cluster.started(env.build_dir, nodes=1, config=CONFIG) as cluster:
        cairn = Cairn(cluster)
        bucket = Path(cluster.dir, "bucket")
        use_bucket = f"config alter bucket.url={bucket.as_uri()} backup.pause.max.ms=5000"
        cairn.run(use_bucket)
        cairn.run("topic create cards -p 1 -c remote.storage.enable=true -c segment.ms=1s")
        cluster.nodes[1].config["bucket.keys.file"] = private_file(cairn, "keys", "# no key was filled in\n")
        cluster.power_cut()
        cluster.restart_all()
        cairn.until("produce cards", stdin="4111-1111\n")
        cairn.until("backup now", 1, "no key was chosen")
        cairn.until("cluster check", None, "uploads nothing to the bucket")
        wait_until("an upload is refused", lambda: "tier_upload_failed" in cluster.nodes[1].log(), LIMIT_S, 0.2)
        cairn.run(use_bucket, 1, "bucket.key= --force")
        cairn.run("config alter bucket.key=")
        cairn.run("backup now", 1, "no key was chosen")
        check(not has_plaintext(), "records were uploaded in plaintext")

        cairn.run("config alter bucket.key= --force")
        cairn.run(use_bucket)
        cairn.until("backup now")
        check(has_plaintext(), "nothing was uploaded")


TESTS = {
    test.__name__: test
    for test in (restore_protects, guarded_source_protects, erase_key_gives_up, standby_protects, keyring_needs_choice)
}
