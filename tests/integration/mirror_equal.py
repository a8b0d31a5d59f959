"""After random administration and a planned switchover, the standby lists what the primary lists; also after the way
back. Another --seed gives another run."""

import json
import random
import re
import time
import urllib.request
from pathlib import Path

from cairntest import Cairn, Cluster, check, wait_until
from cairntest.cluster import newest_version
from mirror_reverse import CONFIG, LIMIT_S, registry_url, reverse_line, same
from mirrors import DIRECT
from wire import Kafka

ROOT = Path(__file__).resolve().parents[2]
TOPICS = ("t0", "t1", "t2")
RESOURCES = ("topic:t0", "'topic:t*'", "group:g0", "transactional-id:x", "cluster")
TOPIC_CONFIGS = ("retention.ms=99999999", "retention.bytes=99999999", "compression.type=zstd")
GROUP_CONFIGS = ("lag.muted=true", "lag.objective.seconds=60", "share.delivery.count.limit=3")

# For each row of not_copied.def, the paths in listing() that may differ, with the names that administer() uses.
EXCEPTIONS = {
    "users": r"^(export/users|user list)/",
    "cluster_configs": r"^export/configs/",
    "identities": r"^topic/.*/id$|^topic/__",
    "deleted_topics": r"^$",  # switch_over() deletes them, as an operator must
    "empty_groups": r"^group/.*/without offsets$",
    "write_denials": r'^(export/acls|acl list)/.*"closed"',
    "registry": r"permanent",
    "local_items": r"own-{standby}",
}


def check_exceptions():
    rows = re.findall(
        r'^X\((\w+), "(.*?)",\s+"(.*)"\)', (ROOT / "node/service/mirror/not_copied.def").read_text(), re.M
    )
    same("the exceptions", sorted(EXCEPTIONS), sorted(name for name, _, _ in rows))
    page = (ROOT / "deploy/site/reference/mirrors.md").read_text().split("### What is not copied")[1].split("\n#")[0]
    same("the manual's list", re.findall(r"^\| (.*) \| (.*) \|$", page, re.M)[1:], [row[1:] for row in rows])


def listing(side):
    """Everything that the cluster lists, by path."""
    found = {}
    lists = {f"export/{section}": items for section, items in side.json("export").items()}
    for line in "acl list", "quota list", "user list", "schema list", "dead list charging":
        answer = side.json(line)
        lists[line] = answer if isinstance(answer, list) else next(iter(answer.values()))
    for path, items in lists.items():
        for item in items:
            name = item["name"] if path == "export/topics" else json.dumps(item)
            found[f"{path}/{name}"] = item
    for topic in side.json("topic list"):
        found[f"topic/{topic['name']}/id"] = topic["id"]
        for p in side.json(f"topic describe {topic['name']}")["partitions"]:
            found[f"topic/{topic['name']}/{p['partition']}"] = p["log_start"], p["high_watermark"]
    for group in side.json("group list")["groups"]:
        offsets = side.json(f"group lag {group['name']}", status=None)["offsets"]
        offsets = [(o["topic"], o["partition"], o["committed"]) for o in offsets if o["committed"] is not None]
        found[f"group/{group['name']}/{'offsets' if offsets else 'without offsets'}"] = offsets
    for schedule in side.json("schedule list"):
        found[f"schedule/{schedule['name']}"] = schedule["target"], schedule["paused"]
    return found


def change_share_group(side, api, group, topic):
    request = {"group_id": group, "topics": {"topic_name": topic, "partitions": {"start_offset": 1}}}
    with Kafka(side.cluster.nodes[1]) as client:
        wait_until(api, lambda: not client.ask(api, **request).errors(), LIMIT_S, 0.2)


def dead_letter(side, key):
    headers = f"-H failed_at=t0/0/{key} -H failure_reason=x -H failure_final=true"
    side.until(f"produce charging.failed -K = {headers}", stdin=f"key{key}=v\n")
    side.until(f"dead list charging --key key{key}", says=f"key{key}")


def new_objects(side, rng, n):
    """One object of each kind, as the step that creates or alters it and the step that removes it. Most names include
    the unique number `n`."""
    topic, other = rng.sample(TOPICS, 2)
    acl, subject_acl = f"user{n} --describe {rng.choice(RESOURCES)}", f"user{n} --read 'subject:a{rng.choice('1*')}'"
    config, group_config = rng.choice(TOPIC_CONFIGS), f"group.{rng.choice('gs')}{n}.{rng.choice(GROUP_CONFIGS)}"

    def register(subject, *fields):
        fields = [{"name": name, "type": "long", "default": 0} for name in fields]
        side.run(f"schema register {subject}", stdin=json.dumps({"type": "record", "name": f"r{n}", "fields": fields}))

    def commit(group):
        return f"group reset-offsets {group} -t {topic} -t {other} --to-latest --no-dry-run"

    def share(group):
        for name in topic, other:
            change_share_group(side, "alter_share_group_offsets", group, name)

    return [
        (f"topic create topic{n} -p 1", f"topic delete topic{n} -y"),
        (f"topic alter {topic} -y -c {config}", f"topic alter {topic} -y -c {config.split('=')[0]}="),
        (lambda: side.until(f"produce {topic}", stdin="a\nb\n"), f"topic delete-records {topic} --all -y"),
        (f"acl allow {acl}", f"acl revoke {acl} -y"),
        (f"acl allow {subject_acl}", f"acl revoke {subject_acl} -y"),
        (f"quota alter --user user{n} --produce {n}K", f"quota alter --user user{n} --produce none"),
        (f"config alter {group_config}", f"config alter {group_config.split('=')[0]}="),
        (commit(f"g{n}"), f"group delete g{n} -y"),
        (commit(f"h{n}"), f"group delete-offsets h{n} -t {topic} -y"),
        (lambda: share(f"s{n}"), f"group delete s{n} -y"),
        (lambda: share(f"q{n}"), lambda: change_share_group(side, "delete_share_group_offsets", f"q{n}", topic)),
        (lambda: dead_letter(side, n), f"dead {rng.choice(('discard -y', 'redrive'))} charging --key key{n}"),
        (lambda: register(f"a{n}"), f"schema delete a{n} -y"),
        (lambda: (register(f"b{n}"), register(f"b{n}", "more")), f"schema delete b{n} -v {rng.choice((1, 2))} -y"),
        (lambda: (register(f"c{n}"), set_level(side, f"c{n}", "NONE")), lambda: set_level(side, f"c{n}", None)),
        (
            lambda: register(f"permanent{n}"),
            lambda: [side.run(f"schema delete permanent{n} -y {how}") for how in ("", "--permanent")],
        ),
        (f"config alter group.lag.tolerance.seconds={60 + n}", "config alter group.lag.tolerance.seconds="),
        (lambda: side.run(f"user create u{n}", stdin="password\n"), lambda: side.attempt(f"user delete u{n} -y")),
    ]


def set_level(side, subject, level):
    body, method = ({"compatibility": level}, "PUT") if level else (None, "DELETE")
    request = urllib.request.Request(f"{registry_url(side)}/config/{subject}", json.dumps(body).encode(), method=method)
    request.add_header("Content-Type", "application/json")
    DIRECT.open(request, timeout=LIMIT_S).close()


def administer(side, rng, made):
    """Removes an object of each kind from an earlier call, and creates one. `made` has the calls' numbers and seeds,
    and which of their kinds are left."""
    made.append((len(made) + 1, rng.random(), set()))
    objects = [new_objects(side, random.Random(seed), n) for n, seed, _ in made]
    steps = [create for create, _ in objects[-1]]
    for kind in range(len(steps)):
        left = [i for i, (_, _, kinds) in enumerate(made) if kind in kinds]
        if len(left) > 1:
            i = rng.choice(left)
            made[i][2].remove(kind)
            steps.append(objects[i][kind][1])
        made[-1][2].add(kind)
    rng.shuffle(steps)
    for step in steps:
        if callable(step):
            step()
        else:
            side.run(step)


def own_objects(side, name):
    side.run(f"acl allow own-{name} --read subject:own-{name}")
    side.run(f"quota alter --user own-{name} --produce 1K")
    side.run(f"config alter group.own-{name}.lag.muted=true")


def wait_synced(standby, mirror):
    since = time.monotonic()

    def compared():
        limit = time.monotonic() - since
        status = standby.json(f"mirror describe {mirror}")
        ages = status["readiness"]["age_seconds"], status["offsets_age_seconds"]
        return all(age is not None and 0 <= age < limit for age in ages)

    wait_until(f"mirror {mirror} has read everything again", compared, LIMIT_S, 0.5)


def switch_over(primary, standby, name, side, line):
    """`side` runs the command `line`. The primary is listed first, because it may follow the standby afterwards."""
    exist = {topic["name"] for topic in primary.json("topic list")}
    for topic in standby.json("topic list"):
        if topic["name"] not in exist and not topic["name"].startswith("__"):
            standby.run(f"topic delete {topic['name']} -y")
    wanted = listing(primary)
    side.run(line)
    got = listing(standby)
    excepted = re.compile("|".join(EXCEPTIONS.values()).format(standby=name))
    differences = [
        f"{path}: {got.get(path)}, not {wanted.get(path)}"
        for path in sorted({*wanted, *got})
        if got.get(path) != wanted.get(path) and not excepted.search(path)
    ]
    check(not differences, "\n".join(differences))
    for kind in "acl list", "quota list", "export/groups":
        check(any(p.startswith(kind) and f"own-{name}" in p for p in got), f"{name} has lost its own item in {kind}")


def mirror_equal(env):
    check_exceptions()
    rng, made = random.Random(env.seed), []
    with (
        Cluster.started(env.build_dir, nodes=1, config=CONFIG) as one,
        Cluster.started(env.build_dir, nodes=1, config=CONFIG) as other,
    ):
        east, west = Cairn(one), Cairn(other)
        for side in east, west:
            side.until("cluster upgrade", says=f"version {newest_version()}")
        for topic in TOPICS:
            east.run(f"topic create {topic} -p 2")
        for line in (
            "group retries charging on --from earliest",
            "schedule create timers --target t0",
            "acl deny '*' --write closed",
        ):
            east.run(line)
        east.until("group reset-offsets first -t t0 --to-latest --no-dry-run")
        for _ in range(3):
            administer(east, rng, made)
        own_objects(west, "west")
        source = f"--from {one.kafka_bootstrap()} --registry {registry_url(east)}"
        west.run(f"mirror create east {source} --sync-acls --sync-quotas")
        wait_synced(west, "east")
        administer(east, rng, made)
        east.run("schedule pause timers")
        switch_over(east, west, "west", west, f"mirror promote east --wait {LIMIT_S}s")
        west.run("schedule resume timers")

        administer(west, rng, made)  # only the manual steps leave time for this
        own_objects(east, "east")
        east.run(f"{reverse_line('west', west)} --registry {registry_url(west)}")
        wait_synced(east, "west")
        administer(west, rng, made)
        switch_over(west, east, "east", west, f"mirror switchover east --source {one.bootstrap()} {source}")


TESTS = {"mirror_equal": mirror_equal}
