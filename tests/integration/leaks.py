"""A marker is in every key, value, header and secret. Nothing that leaves the cluster without Read may have it."""

import json
import os
import stat
import tarfile
import urllib.error
import urllib.request
from pathlib import Path

from cairntest import Cairn, Cluster, check, wait_until
from mirror_reverse import CONFIG, LIMIT_S, registry_url, same
from standby import private_file, profile
from wire import Kafka

MARK = "m4rk3r"
CLOSED = "127.0.0.1:1"
SECRET_URLS = {
    "oauth.issuer": f"https://{CLOSED}/realms/{MARK}",
    "oauth.audience": "cairn",
    "sasl.oauthbearer.jwks.endpoint.url": f"http://user:{MARK}@{CLOSED}/hooks/{MARK}/certs?api_key={MARK}",
}
HEADERS = f"-H {MARK}={MARK}"
COMMANDS = (
    "cluster check",
    "cluster describe",
    "config describe",
    "client list",
    "group describe sending",
    "group lag sending",
    "dead list billing",
    "topic describe clicks",
    "schedule describe timers",
    "erase describe",
    "mirror list",
    "rebalance plan",
)


def findings(cairn):
    return {finding["code"] for finding in cairn.json("cluster check", None)["findings"]}


def plant_secrets(cairn):
    cairn.run(f"config alter bucket.endpoint=http://backup:{MARK}@{CLOSED}", 1, "bucket.credentials.file")
    cairn.run(f"config alter bucket.endpoint=http://{CLOSED}/?token={MARK}", 1, "bucket.credentials.file")
    cairn.run(f"config alter bucket.endpoint=http://{CLOSED}/hooks/{MARK}")
    cairn.run(f"topic create hooks -p 1 -c schedule.target=https://{CLOSED}/services/{MARK}", 1)
    cairn.run(f"config alter bucket.url=az://c/p?sig={MARK}", 1)
    cairn.run(f"config alter ssl.keystore.password={MARK}", None)
    cairn.run(f"restore --from s3://b --endpoint http://backup:{MARK}@{CLOSED}", None, "bucket.credentials.file")
    cairn.run("user create someone", stdin=f"{MARK}-password\n")
    login = f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=u\nsasl.password={MARK}\n"
    settings = private_file(cairn, "source.properties", login)
    cairn.run(f"mirror check --from {CLOSED} --source-config {settings} --registry http://u:{MARK}@{CLOSED}/{MARK}", 1)
    with Kafka(cairn.cluster.nodes[1]) as client:
        config = {"name": "listener.name.a.plain.sasl.jaas.config", "value": f'Module required password="{MARK}";'}
        answer = client.ask("incremental_alter_configs", resource_type=4, resource_name="1", configs=config)
        check(answer.errors(), "a password was accepted as a config")


def plant_refused_records(cairn):
    cairn.run("topic create checked -p 1 -c schema.validation.value=full")
    schema = {"type": "object", "properties": {"a": {"type": "integer"}}, "additionalProperties": False}
    cairn.run("schema register checked-value --type json", stdin=json.dumps(schema))
    cairn.run("topic create timers -p 1 -c schedule.target=checked")
    value = b"\0\0\0\0\1" + json.dumps({MARK: MARK}).encode()
    for topic in "checked", "timers":
        cairn.run(
            f"produce {topic} --input raw -K = -H deliver_at=1800000000000", 1, MARK, stdin=f"{MARK}=".encode() + value
        )
    cairn.run("topic create once -p 1 --once-by header:id")
    cairn.run(f"produce once -K = {HEADERS}", 1, stdin=f"{MARK}={MARK}\n")


def plant_records(cairn):
    cairn.run("topic create clicks -p 3")
    cairn.run("topic create mails -p 1")
    cairn.run("group retries sending on --order key --from earliest")
    cairn.run("config alter group.sending.share.partition.max.unfinished.records=5")
    cairn.run(f"produce mails -K = {HEADERS}", stdin=f"{MARK}={MARK}\n" * 10)
    with Kafka(cairn.cluster.nodes[1]) as client:
        member = {"group_id": "sending", "member_id": "m"}
        join = {"subscribed_topic_names": "mails", **member}
        wait_until("a member joins", lambda: not client.ask("share_group_heartbeat", **join).errors(), LIMIT_S, 0.2)
        topic_id = client.ask("metadata", topics={"name": "mails"}).all("topic_id")[0]
        fetch = {"topic_id": topic_id, "acknowledgement_batches": [], "forgotten_topics_data": [], "max_records": 1}
        wait_until("a record", lambda: client.ask("share_fetch", **member, **fetch).all("first_offset"), LIMIT_S, 0.2)
    cairn.run("group retries billing on --from earliest")
    failure = f"-H failed_at=mails/0/0 -H failure_reason={MARK} -H failure_final=true {HEADERS}"
    cairn.until(f"produce billing.failed -K = {failure}", stdin=f"{MARK}={MARK}\n")
    cairn.until(f"dead list billing --key {MARK} --reason {MARK}", says=MARK)
    cairn.run(f"dead redrive billing --key {MARK} --reason {MARK}-other", None)
    cairn.run(f"erase key once {MARK} --yes", None)

    def is_skewed():
        cairn.run(f"produce clicks -K = {HEADERS}", stdin=f"{MARK}={MARK}\n" * 6000)
        return "partition_skew" in findings(cairn)

    wait_until("the hot key is found", is_skewed, LIMIT_S, 0.5)
    cairn.run("topic describe clicks", says=MARK)


def http_get(cairn, path):
    request = urllib.request.Request(
        registry_url(cairn) + path, headers={"Authorization": "Basic dmlld2VyOnNlY3JldA=="}
    )
    try:
        with urllib.request.urlopen(request, timeout=LIMIT_S) as response:
            return response.read().decode()
    except urllib.error.HTTPError as error:
        return error.read().decode()


def support_bundle(cairn):
    """An administrator makes it, and gives it to people who are none."""
    path = Path(cairn.cluster.dir, "report.tar.gz")
    path.write_text("an older one")
    cairn.run(f"cluster report --output {path}")
    with tarfile.open(path) as archive:
        same("the modes in the bundle", {member.mode for member in archive}, {0o600})
        return {member.name: archive.extractfile(member).read().decode() for member in archive}


def saved_files_are_private(cairn):
    cairn.run("rebalance plan --output plan.json")
    cairn.run("produce mails --ack-log acks", stdin="a\n")
    cairn.run("consume mails --value-contains a --cursor cursor")
    for name in "report.tar.gz", "plan.json", "acks", "cursor":
        same(f"the mode of {name}", oct(stat.S_IMODE(Path(cairn.cluster.dir, name).stat().st_mode)), "0o600")


def what_a_viewer_gets(cairn):
    for user in "admin --admin", "viewer":
        cairn.run(f"user create {user}", stdin="secret\n")
    resources = "cluster", "'topic:*'", "'group:*'"
    cairn.run("acl allow viewer " + " ".join(f"--describe {r} --describe-configs {r}" for r in resources))
    cairn.run("config alter authentication=optional")
    cairn.run(f"config alter authentication=required authorization=enforce --force --profile {profile(cairn, 'admin')}")
    cairn.environment["CAIRN_PROFILE"] = str(profile(cairn, "viewer"))
    cairn.run("consume mails", 1, "not authorized")
    texts = {path: http_get(cairn, path) for path in ("/metrics", "/api/v1/check", "/api/v1/groups/sending")}
    for line in COMMANDS:
        for form in line, f"{line} --json":
            done = cairn.attempt(form)
            check(done.returncode in (0, 1), f"cairn {form}: {done.stderr}")
            texts[form] = done.stdout + done.stderr
    with Kafka(cairn.cluster.nodes[1]) as client:
        client.plain("viewer", "secret")
        texts["broker configs"] = repr(
            client.ask("describe_configs", resource_type=4, resource_name="1", configuration_keys=None)
        )
    return texts


def nothing_leaks(env):
    os.umask(0o022)
    with Cluster.started(env.build_dir, nodes=1, config={**CONFIG, **SECRET_URLS, "log.level": "debug"}) as cluster:
        cairn = Cairn(cluster)
        plant_secrets(cairn)
        plant_refused_records(cairn)
        plant_records(cairn)
        wanted = {"oauth_keys_refused", "schedule_records_refused", "partition_skew"}
        same("the findings that could quote a marker", findings(cairn) & wanted, wanted)
        texts = support_bundle(cairn)
        check(any(f"{CLOSED}/***" in text for text in texts.values()), "the bundle has no URL with a path")
        cairn.run("config alter bucket.endpoint=")  # "config describe" shows its path, which names Azure's account
        saved_files_are_private(cairn)
        texts |= what_a_viewer_gets(cairn)
        texts["the log"] = cluster.nodes[1].log()
    check("cairn_queue_key_records{" in texts["/metrics"], "the queue is not full")
    leaks = [f"{name}: {line[:300]}" for name, text in texts.items() for line in text.splitlines() if MARK in line]
    check(not leaks, "\n".join(leaks))


TESTS = {"nothing_leaks": nothing_leaks}
