"""Searches for faults of cairn apply and cairn export, with random cluster states and declarations.

apply_search.py BUILD_DIR FIRST_SEED SEEDS

Each seed changes a new cluster by hand and by declarations, and checks three properties:
- If a dry run passes, the run succeeds, and the cluster then has what the file says.
- A second run changes nothing.
- An export, as YAML and as JSON, makes an equal cluster of an empty one.
"""

import collections
import json
import random
import sys
import tempfile
import urllib.parse
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, check, say
from wire import Native

STEPS = 50
SMALL = {"log.file.bytes": "8M", "log.reserve.bytes": "8M"}  # so that a node starts quickly
ODD = [
    "null",
    "~",
    "no",
    "1e3",
    "a b",
    "a: #b",
    "<<",
    "é",
    "\x92",
    "a\x85b",
    "a\u2028 b",
    "\uffff",
    "😀",
    "a/%b",
    "'\"",
]
TOPICS = ["a", "b", "c.d", "c_d", "null", "1.10", "g.retry", "dlq.g", "dead.g"]
THEMES = [None, ["topics", "topics", "configs", "groups"], ["schemas"], ["topics", "configs"]]
GROUPS = ["g", "h", "tmp-*", "x" * 295]
USERS = ["ann", "bob", "CN=ann"]
SUBJECTS = ["a-value", "s", "t", ":.ctx:s", ":.ctx:t"]
TOPIC_CONFIGS = {
    "retention.ms": ["-1", "3600000", "2592000000"],
    "cleanup.policy": ["compact", "delete", "compact,delete", "none"],
    "min.compaction.lag.ms": ["1000", "9000000"],
    "max.compaction.lag.ms": ["5000", "90000000"],
    "once.by": ["key", "none", "header:id"],
    "once.partitioner": ["crc32", "murmur2"],
    "schedule.target": ["a", "b", "a", "b", "g.retry"],
    "schema.validation.value": ["id"],
    "errors.deadletterqueue.group.enable": ["true"],
    "retention.hold.groups": ["g,h", "null"],
    "remote.storage.enable": ["true"],
    "local.retention.ms": ["60000", "86400000"],
}
CONFIGS = {
    "log.retention.ms": ["", "7200000"],
    "log.cleanup.policy": ["", "compact", "compact, delete"],
    "log.cleaner.min.compaction.lag.ms": ["", "6000"],
    "log.cleaner.max.compaction.lag.ms": ["", "7000"],
    "errors.deadletterqueue.topic.name.prefix": ["", "dead."],
    "deleted.topic.retention.ms": ["", "86400000"],
    "num.partitions": ["", "2"],
    "group.tmp-*.lag.muted": ["", "true"],
    "group.g.retries.enable": ["", "true"],
    "remote.storage.enable": ["", "true"],
    "bucket.url": ["file://BUCKET"],
    "authentication": ["", "optional"],
    "authorization": ["", "report"],
}
GROUP_CONFIGS = {
    "retries.enable": ["true", "true", "false"],
    "share.isolation.level": ["", "read_uncommitted", "read_committed"],
    "errors.deadletterqueue.topic.name": ["", "dlq.g", "dead.g", "dead. g"],
    "lag.muted": ["true"],
}
SETTINGS = {
    "compatibility": ["NONE", "BACKWARD", "FULL_TRANSITIVE"],
    "normalize": [True, False],
    "mode": ["READWRITE"] * 4 + ["READONLY", "READONLY_OVERRIDE", "IMPORT"],
}
CONTRACTS = {
    "metadata": [{"properties": {"team": "a"}}, {"properties": {"team": "b"}}, {"properties": []}, {}],
    "ruleSet": [{"domainRules": [{"name": "r", "kind": "CONDITION", "type": "CEL", "expr": "true"}]}, {"x": 1}],
}


class Generator(random.Random):
    """Each seed prefers some sections and keys, so that the things that it makes meet each other often."""

    def __init__(self, seed):
        super().__init__(seed)
        self.bucket = ""
        self.sections = THEMES[seed % len(THEMES)]
        self.weights = collections.defaultdict(lambda: self.choice([1, 1, 10]))

    def configs(self, most):
        return {key: value.replace("BUCKET", self.bucket) for key, value in self.pairs(CONFIGS, most).items()}

    def name(self, usual):
        return self.choice(ODD if self.random() < 0.1 else usual)

    def some(self, make, most):
        return [make() for _ in range(self.randint(1, most))]

    def pairs(self, table, most):
        keys = self.choices(sorted(table), [self.weights[key] for key in sorted(table)], k=self.randint(0, most))
        return {key: self.choice(table[key]) for key in keys}

    def topic(self):
        sizes = self.pairs({"partitions": [1, 2, 2], "replication": [1] * 9 + [2]}, 2)
        return {"name": self.choice(TOPICS), **sizes, "configs": self.pairs(TOPIC_CONFIGS, 3)}

    def group(self):
        name = self.name(GROUPS)
        return {"name": name, "configs": self.pairs(GROUP_CONFIGS, 3) if len(name) == 1 else {"lag.muted": "true"}}

    def user(self):
        password = {"password": {"env": self.choice(["ONE", "TWO"])}} if self.random() < 0.7 else {}
        return {"name": self.name(USERS), "admin": self.random() < 0.3, **password}

    def acl(self):
        options = self.pairs({"prefixed": [True], "deny": [True], "host": ["10.0.0.0/8", "fd00::7"]}, 1)
        rule = {"user": self.name(USERS), "resource": self.choice(["topic", "group"]), "name": self.name(["a"])}
        return {**rule, "operations": self.sample(["read", "write", "describe"], 2), **options}

    def quota(self):
        who = self.choice([{"user": self.name(USERS)}, {"user": "ann", "client": self.name(["<default>"])}])
        return {**who, self.choice(["producer_byte_rate", "consumer_byte_rate"]): self.choice([1000, 0.1, 1e19])}

    def schema(self):
        """The body of a request that registers it."""
        fields = [{"name": name, "type": "int", "default": 0} for name in self.sample("xy", self.randint(0, 1))]
        properties = self.choice([{}, {}, {"p": 1, "q": 2}, {"q": 2, "p": 1}, {"doc": self.choice(ODD)}])
        body = {"schemaType": "AVRO"}
        record = {"type": "record", "name": "R", "fields": fields, **properties}
        if self.random() < 0.15:
            record = {"type": "record", "name": "Outer", "fields": [{"name": "r", "type": "R"}]}
            body["references"] = [{"name": "R", "subject": self.choice(["s", "t"]), "version": self.choice([1, 1, 2])}]
        if self.random() < 0.25:
            body |= self.pairs(CONTRACTS, 2)
        if self.random() < 0.3:
            body |= self.pairs({"id": range(1, 20), "version": range(1, 4)}, 2)
        if self.random() < 0.1:
            text = f'syntax = "proto3"; message M {{ {self.choice(["", "int32 a = 1;", "bytes a = 1; // é"])} }}'
            return body | {"schemaType": "PROTOBUF", "schema": text, "references": []}
        return body | {"schema": json.dumps(record, ensure_ascii=False)}

    def version(self):
        body = self.schema()
        body["type"] = body.pop("schemaType")
        return body | {key: json.dumps(body[key]) for key in CONTRACTS if key in body}

    def subject(self):
        if self.random() < 0.2:
            return {"subject": self.choice(["", ":.ctx:", "s", "t"]), **self.pairs(SETTINGS, 2)}
        return {"subject": self.name(SUBJECTS), **self.pairs(SETTINGS, 1), "versions": self.some(self.version, 3)}

    def declaration(self):
        sections = {
            "configs": lambda: self.configs(4),
            "topics": lambda: list({t["name"]: t for t in self.some(self.topic, 3)}.values()),
            "groups": lambda: self.some(self.group, 1),
            "users": lambda: self.some(self.user, 1),
            "acls": lambda: self.some(self.acl, 3),
            "quotas": lambda: self.some(self.quota, 1),
            "schemas": lambda: list({s["subject"]: s for s in self.some(self.subject, 2)}.values()),
        }
        return {key: sections[key]() for key in self.choices(self.sections or sorted(sections), k=3)}


class Admin(Cairn):
    def __init__(self, cluster):
        super().__init__(cluster)
        self.environment |= {"ONE": "the first password", "TWO": "the second password"}

    def registry(self, method, path, subject="", body=None):
        target = path.replace("{}", urllib.parse.quote(subject, safe=""))
        with Native(self.cluster.nodes[1]) as native:
            answer = native.ask("registry", method=method, target=target, body=json.dumps(body) if body else None)
        return json.loads(answer.all("body")[0])

    def state(self):
        """The export, and what the registry itself says. An export has no passwords, and no deleted versions."""
        state = self.json("export")
        state["users"] = [user for user in state["users"] if user.get("admin")]
        state["groups"] = {group["name"]: group["configs"] for group in state["groups"]}
        for version in self.registry("GET", "/schemas?subjectPrefix=:*:"):
            state[f"version {version['version']} of {version['subject']}"] = version
        for subject in ["", ":.ctx:", *SUBJECTS]:
            state["settings of " + subject] = [self.registry("GET", f"/{p}/{{}}", subject) for p in ("config", "mode")]
        return state


def change_by_hand(u, r):
    """The cluster may refuse it."""
    topic, subject, (key, value) = r.topic(), r.name(SUBJECTS), r.choice(sorted(GROUP_CONFIGS.items()))
    configs = [word for pair in topic["configs"].items() for word in ("--config", "=".join(pair))]
    scope = r.choice(["", ":.ctx:", subject, subject])
    r.choice(
        [
            lambda: u.attempt(["topic", "create", topic["name"], "--partitions", "1", *configs]),
            lambda: u.attempt(["topic", "alter", topic["name"], "--yes", *configs]),
            lambda: u.attempt(["topic", "delete", topic["name"]]),
            lambda: u.attempt(["config", "alter", "--yes", *map("=".join, r.configs(2).items())]),
            lambda: u.attempt(["config", "alter", f"group.{r.name(['g', 'h'])}.{key}={r.choice(value)}"]),
            lambda: u.attempt(["acl", "allow", r.name(USERS), "--read", "group:" + r.name(["a"])]),
            lambda: u.attempt(["user", "create", r.name(USERS)], u.environment["ONE"]),
            lambda: u.registry("POST", "/subjects/{}/versions", subject, r.schema()),
            lambda: u.registry("POST", "/subjects/{}/versions", subject, r.schema()),
            lambda: u.registry("PUT", "/config/{}?force=true", scope, r.pairs(SETTINGS, 2)),
            lambda: [u.registry("DELETE", "/subjects/{}/versions/latest", subject)],
            lambda: [u.registry("DELETE", f"/subjects/{{}}/versions/2?permanent={p}", subject) for p in (False, True)],
        ]
    )()


def rules(acls):
    return {
        (a["user"], a["resource"], a["name"], o, a.get("prefixed"), a.get("deny"), a.get("host"))
        for a in acls
        for o in a["operations"]
    }


def check_declared(now, declared, options):
    topics = {topic["name"]: topic for topic in now["topics"]}
    for topic in declared.get("topics", []):
        has = topics[topic["name"]]
        check(topic["configs"].items() <= has.get("configs", {}).items(), f"{topic} has become {has}")
        check(topic.get("partitions", has["partitions"]) == has["partitions"], f"{topic} has become {has}")
    wanted, has = rules(declared.get("acls", [])), rules(now["acls"])
    check(wanted <= has, f"these ACLs are missing: {wanted - has}")
    if "--authoritative" in options:
        users = {user["name"] for user in declared.get("users", [])}
        check(not [rule for rule in has - wanted if rule[0] in users], f"ACLs have stayed: {has - wanted}")
    subjects = {entry.get("subject"): entry for entry in now["schemas"]}
    for entry in declared.get("schemas", []):
        for key in SETTINGS.keys() & entry.keys() if entry["subject"] else []:
            check(subjects[entry["subject"]].get(key) == entry[key], f"{entry} has not set its {key}")


def apply_declaration(u, r, log):
    """Returns whether the dry run has passed."""
    declared = r.declaration()
    options = [option for option in ("--prune", "--adopt", "--authoritative") if r.random() < 0.3]
    line = ["apply", "-", "--name", r.choice("aab"), "--allow-data-loss", *options]
    text = json.dumps(declared, ensure_ascii=r.random() < 0.5)
    dry = u.attempt([*line, "--dry-run"], text)
    log.append(f"{' '.join(line)} <<< {json.dumps(declared)}\n{dry.stdout}{dry.stderr}")
    check(dry.returncode in (0, 1) and "invalid YAML" not in dry.stderr, "the dry run has failed in the wrong way")
    if dry.returncode == 0:
        u.run(line, stdin=text)
        u.run(line, says="No changes.", stdin=text)
        check_declared(u.json("export"), declared, options)
    return dry.returncode == 0


def check_exports(build, u):
    """Returns whether they could be compared."""
    # A file creates the topics that retries need, so the source gets them too if they were deleted.
    for change in u.json("apply -", stdin=u.run("export"))["changes"]:
        check(change["action"] == "create" and "deadletterqueue.group.enable" in json.dumps(change), change)
    source = u.state()
    for line in "export", "export --json":
        exported = u.attempt(line)
        u.run("apply - --check", says="No changes.", stdin=exported.stdout)
        if "another cluster will refuse" in exported.stderr:
            return False
        with Cluster.started(build, 1, config=SMALL) as cluster:
            copy = Admin(cluster)
            copy.run("apply - --allow-data-loss", stdin=exported.stdout)
            state = copy.state()
            for key in state | source:
                check(state.get(key) == source.get(key), f"{line}: {key}: {state.get(key)}, not {source.get(key)}")
    return True


def search(build, seed):
    r, log, passed = Generator(seed), [], 0
    with Cluster.started(build, 1, config=SMALL) as cluster:
        u = Admin(cluster)
        r.bucket = tempfile.mkdtemp(prefix="bucket-", dir=cluster.dir)
        try:
            for _ in range(STEPS):
                change_by_hand(u, r)
                passed += apply_declaration(u, r, log)
            log.append("the exports")
            return passed, check_exports(build, u)
        except Exception:
            say(f"seed {seed} has failed at: {log[-1]}\nThe cluster:\n{u.attempt('export').stdout}")
            raise


def main(build, first, count):
    results = [search(build, seed) for seed in range(first, first + count)]
    applied, exported = (sum(column) for column in zip(*results, strict=True))
    say(f"{applied} of {count * STEPS} declarations were applied, and {exported} of {count} clusters were copied")
    check(applied >= count * STEPS / 5 and exported >= count / 3, "too few cases were valid to show anything")


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), int(sys.argv[3]))
