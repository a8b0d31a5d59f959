"""What a restore needs and what it leaves: disk space, the settings of a cancelled point, and the source's configs."""

import json
import pathlib
import shlex
import tempfile
from types import SimpleNamespace

from cluster import UNCOMPRESSED, Cluster, check, say, wait_until
from restore import LIMIT_S, Cairn

SMALL_LOG = {"log.max.bytes": "128M", "log.file.bytes": "8M", "log.reserve.bytes": "60M"} | UNCOMPRESSED
LOG_BYTES = 68 << 20
RECORD_BYTES = 100_000
ROUND_RECORDS = 70


def started(cluster, env):
    cluster.start()
    cluster.wait_formed(limit_s=LIMIT_S)
    return Cairn(env, cluster)


def write_round(cairn, topic):
    cairn.write(topic, ((key % 2, "x" * RECORD_BYTES) for key in range(ROUND_RECORDS)))
    return take_point(cairn)


def take_point(cairn):
    done = wait_until(
        "a complete point", lambda: (d := cairn.run("backup", "now", "--json")).returncode == 0 and d, LIMIT_S
    )
    return str(json.loads(done.stdout)["point"])


def too_large(cairn):
    return "backup_too_large" in cairn.run("cluster", "check", "--json").stdout


def outgrow_the_log(cairn, url):
    """Fills compacted topics. Returns the first point that needs more than the whole log."""
    names = ["--topic", "clicks"]
    for number in range(40):
        topic = f"table-{number}"
        cairn("topic", "create", topic, "--partitions", "1", "--config", "cleanup.policy=compact")
        point = write_round(cairn, topic)
        names += ["--topic", topic]
        if json.loads(cairn.run("restore", "--from", url, *names, "--dry-run", "--json").stdout)["bytes"] > LOG_BYTES:
            return point
        cairn("topic", "alter", topic, "--config", "max.compaction.lag.ms=100")
    raise AssertionError("the backup stays small")


def restore_space(env):
    """More passes through each topic than the log can hold, but little of it is live."""
    with tempfile.TemporaryDirectory(prefix="cairn-backup-") as name:
        url = pathlib.Path(name).as_uri()
        with Cluster(env.cairnd, 1, 1, SMALL_LOG) as source:
            cairn = started(source, env)
            cairn("config", "set", f"bucket.url={url}", "backup.interval.ms=3600000", "backup.pause.max.ms=5000")
            cairn("topic", "create", "clicks", "--partitions", "1")
            take_point(cairn)
            for _ in range(12):
                cairn("topic", "delete-records", "clicks", "--all")
                write_round(cairn, "clicks")
            check(not too_large(cairn), "deleted records count against the backup")
            records = cairn.read("clicks")

            large_point = outgrow_the_log(cairn, url)
            wait_until("the source warns", lambda: too_large(cairn), LIMIT_S)
            check("Too large to restore" in cairn("backup", "status"), "the status has no warning")
            say("the source warns about a backup that it could not restore")
            wait_until("new full copies end the warning", lambda: take_point(cairn) and not too_large(cairn), LIMIT_S)

        say("two shards share the same space: each could hold its own partitions, but not both together")
        with Cluster(env.cairnd, 1, 2, {**SMALL_LOG, "log.reserve.bytes": "30M"}) as target:
            cairn = started(target, env)
            words = ("restore", "--from", url, "--point", large_point, "--dry-run")
            cairn.fails("(limited by log.max.bytes)", *words)
            cairn(*words, "--topic", "clicks")

        with Cluster(env.cairnd, 1, 1, SMALL_LOG) as target:
            cairn = started(target, env)
            words = ("restore", "--from", url, "--point", large_point)
            cairn.fails("which has room for", *words, "--dry-run")
            check("will probably fail" in cairn.run(*words).stderr, "the restore has started without a warning")
            cairn("restore", "cancel")
            words += ("--topic", "clicks")
            wait_until("the space is free again", lambda: cairn.run(*words, "--dry-run").returncode == 0, LIMIT_S)
            cairn(*words)
            check(cairn.read("clicks") == records, "the live records differ")
            cairn("restore", "cancel")
            for pack in pathlib.Path(name).glob("*/packs/*"):
                if b"x" * RECORD_BYTES in pack.read_bytes():
                    pack.unlink()
            cairn.fails("is missing", *words, "--dry-run")


def as_user(cairn, user, password, *arguments):
    profile = pathlib.Path(cairn.cluster.dir, "profile")
    profile.touch(mode=0o600)
    profile.write_text(f"user = {user}\npassword = {password}\n")
    return cairn.run(*arguments, "--profile", str(profile))


def settings(cairn):
    return [cairn(*words) for words in (("user", "list"), ("acl", "list"), ("schema", "list"), ("config", "get"))]


def copy_adds_no_lag(cairn, url):
    before = cairn.json("group", "describe", "billing")["offsets"]
    cairn("restore", "--from", url, "--topic", "orders", "--as", "copy")
    cairn("restore", "finish")
    after = cairn.json("group", "describe", "billing")["offsets"]
    check([row["topic"] for row in after] == [row["topic"] for row in before], f"the copy counts as lag: {after}")
    check(cairn.offsets("copy") == ["0 1"], "the group does not continue in the copy where it was")
    check("copy" in cairn("group", "describe", "billing"), "the group's own commit is not listed")


def restore_settings(env):
    with tempfile.TemporaryDirectory(prefix="cairn-backup-") as name:
        url = pathlib.Path(name).as_uri()
        with Cluster(env.cairnd, 1) as source:
            cairn = started(source, env)
            cairn("config", "set", f"bucket.url={url}", "backup.pause.max.ms=5000", "group.g.retry.backoff.ms=3")
            cairn("config", "set", "tls.principal.rules=O=Acme => {CN}", "log.retention.ms=-1")
            cairn("topic", "create", "orders", "--partitions", "1")
            cairn.write("orders", [("read", 1)])
            cairn("group", "reset-offsets", "billing", "--topic", "orders", "--to-latest", "--execute")
            cairn.write("orders", [("unread", 2)])
            take_point(cairn)
            copy_adds_no_lag(cairn, url)
            cairn("schema", "register", "orders-value", stdin='"string"')
            cairn("user", "create", "root", "--admin", stdin="a long password\n")
            cairn("acl", "allow", "*", "--read", "orders")
            cairn("config", "set", "authentication=optional")
            for words in (("config", "set", "authentication=required", "--force"), ("backup", "now")):
                done = as_user(cairn, "root", "a long password", *words)
                check(done.returncode == 0, done.stderr)

        with Cluster(env.cairnd, 1) as target:
            cairn = started(target, env)
            cairn("user", "create", "own", stdin="another password\n")
            before = settings(cairn)
            socket = f"unix:{target.nodes[1].data_dir}/admin.sock"
            done = Cairn(env, SimpleNamespace(dir=target.dir, bootstrap=lambda: socket)).run("restore", "--from", url)
            check(done.returncode == 0 and "so will this cluster" in done.stderr, f"no warning: {done}")
            as_user(cairn, "root", "a long password", "restore", "cancel")
            wait_until("the cluster is open again", lambda: cairn.run("topic", "list").returncode == 0, 60)
            check(settings(cairn) == before, f"settings outlive the cancelled restore: {settings(cairn)}")

            cairn("config", "set", "authentication=optional")
            lines = cairn("restore", "--from", url).splitlines()
            check(settings(cairn) != before, "no settings were restored")
            commands = [shlex.split(line)[1:] for line in lines if line.startswith("  cairn config alter")]
            for words in commands[:-1]:
                cairn(*words)
            status = cairn.json("restore", "status")
            missing = status["missing_configs"]
            check(missing == [{"key": "authentication", "value": "required"}], f"still missing: {missing}")
            check("this cluster is open" in status["warnings"][0], f"no warning: {status}")
            as_user(cairn, "root", "a long password", *commands[-1], "--force").check_returncode()
            done = as_user(cairn, "root", "a long password", "restore", "cancel")
            check(done.returncode == 1 and "--keep-settings" in done.stderr, f"the operator is locked out: {done}")
            done = as_user(cairn, "root", "a long password", "restore", "finish")
            check(done.returncode == 0 and done.stderr == "", f"a warning is left: {done}")


TESTS = {"restore_space": restore_space, "restore_settings": restore_settings}
