"""Every call of every door, by every kind of user: nobody, one with rights on other names, one with each single right, one
with all rights but one, one with just what a call needs, and an administrator. Kafka's APIs in their oldest and newest version.

First come the calls that must be refused. They must change nothing, and their answers must be the same for things that do
not exist. Then come the calls that must pass.

every_right_by_role gives all rights and denials to roles only, and produces and fetches on an I/O thread."""
import hashlib
import json
import re

import rights_table as table
import wire
from cluster import check, say, wait_until
from locked import PASSWORD, Http, Issuer, Locked, delegate
from rights_table import GROUP, SUBJECT, TOPIC, TRANSACTION
from wire import Kafka, Native

CONFIGS = " describe-configs alter-configs"
OPERATIONS = {"topic": "read write create delete alter describe" + CONFIGS, "group": "read delete describe" + CONFIGS,
              "cluster": "create alter describe cluster-action idempotent-write" + CONFIGS,
              "transactional-id": "write describe", "subject": "read write delete describe" + CONFIGS}
RIGHTS = [(operation, kind) for kind in OPERATIONS for operation in OPERATIONS[kind].split()]
IMPLIED = {"describe": ("read", "write", "delete", "alter"), "describe-configs": ("alter-configs",)}
NUMBERS = {"topic": 2, "group": 3, "cluster": 4, "transactional-id": 5, "subject": 64, **{name: i + 2 for i, name in enumerate(
    "all read write create delete alter describe cluster-action describe-configs alter-configs idempotent-write".split())}}
REFUSALS = {Kafka: {29, 30, 31, 53}, Http: {401},
            Native: {n for name, n in wire.ERRORS.items() if name.endswith("FORBIDDEN") or name == "AUTHENTICATION"}}
DOORS = {Kafka: table.KAFKA, Native: table.NATIVE + table.REGISTRY, Http: table.REGISTRY + table.HTTP}


class User:
    def __init__(self, name, allowed=(), denied=(), prefix="secre"):
        self.name, self.allowed, self.denied, self.prefix = name, allowed, denied, prefix
        self.roles, self.token = None, None  # the roles that have its allow and its deny rules

    def has(self, operation, kind, name=None):
        return (operation, kind) not in self.denied and (self.prefix == "secre" or name == "any") and \
            any((other, kind) in self.allowed for other in (operation, "all", *IMPLIED.get(operation, ())))

    def may(self, case):
        return self.name == "root" or all(any(self.has(*right) for right in one) for one in case.needs)

    def rules(self):
        who = [{"role": role} for role in self.roles] if self.roles else [{"user": self.name}] * 2
        return [{**who[deny], "operation": NUMBERS[operation], "resource": NUMBERS[kind], "deny": deny, "host": "*",
                 "name": "kafka-cluster" if kind == "cluster" else self.prefix, "prefixed": kind != "cluster"}
                for deny, rights in enumerate((self.allowed, self.denied)) for operation, kind in rights]


def make_users():
    everything = [("all", kind) for kind in OPERATIONS]
    sets = {tuple(one[0] for one in case.needs) for cases in DOORS.values() for case in cases if len(case.needs) > 1}
    return [User("ANONYMOUS"), User("root"),
            User("wrong", [right for right in everything if right[1] != "cluster"], [("write", "topic")], prefix="other"),
            *(User("only-%s-%s" % right, [right]) for right in RIGHTS),
            *(User("but-%s-%s" % right, everything, [right]) for right in RIGHTS),
            *(User("set-%d" % i, rights) for i, rights in enumerate(sorted(sets)))]


def use_roles(users, issuer):
    """One of a user's two roles is in its token, and the other in the table. Returns that table."""
    members = []
    for i, user in enumerate(users[1:]):
        user.roles = ("may-" + user.name, "may-not-" + user.name)
        user.token = issuer.token(user.name, groups=[user.roles[i % 2], "has-no-rules"])
        members.append({"user": user.name, "role": user.roles[1 - i % 2]})
    return members


def check_table():
    for door, names in (Kafka, wire.KAFKA_APIS), (Native, {*wire.NATIVE_CALLS, *wire.NATIVE_CASES} - {"authenticate"}):
        missing = set(names) - {row for case in DOORS[door] for row in case.rows}
        check(not missing, "tests/integration/rights_table.py has no case for %s" % sorted(missing))
    for method, path in re.findall(r'\{"([A-Z]+)", "([^"]*)"', wire.source("node/registry/rest_routes.c")):
        check(any(c.values["method"] == method and re.fullmatch("/" + path.replace(":", "[^/]+"), c.values["target"])
                  for c in table.REGISTRY), "tests/integration/rights_table.py has no case for %s /%s" % (method, path))


def calls():
    for door, cases in DOORS.items():
        for case in cases:
            for call in case.calls:
                first, last = wire.KAFKA_APIS[call].serve if door is Kafka else (1, 1)
                yield from ((door, case, call, version) for version in sorted({max(first, case.since), min(last, case.until)}))


def log_in(door, user):
    return not (door.bearer(user.token) if user.token else door.plain(user.name, PASSWORD)).errors()


class Scene:
    """One node with a topic, a group, an open transaction and a subject."""

    def __init__(self, cluster, users, members):
        self.cluster = cluster
        self.doors = {}
        self.root = Native(cluster.nodes[1])
        salted = hashlib.pbkdf2_hmac("sha256", PASSWORD.encode(), b"salt", 4096)
        with Kafka(cluster.nodes[1]) as kafka:
            kafka.ask("alter_user_scram_credentials", deletions=[],
                      upsertions=[{"name": user.name} for user in users[1:] if not user.token],
                      mechanism=1, iterations=4096, salt=b"salt", salted_password=salted)
        self.must("alter_access", remove=None, credentials=[], quotas=[], members=members,
                  admins={"role": "may-root"} if members else {"user": "root"},
                  acls=[rule for user in users for rule in user.rules()])
        cluster.cairn("config set errors.deadletterqueue.topic.name.prefix=secret-dead.")
        cluster.cairn("group retries %s on --from earliest" % GROUP)
        cluster.cairn("acl allow spare --read x")
        cluster.cairn("quota set --user spare --produce 1M")
        cluster.cairn("config set authentication=optional authorization=enforce --force")
        self.web = Http(cluster.nodes[1])
        check(log_in(self.root, users[1]) and log_in(self.web, users[1]), "the administrator cannot log in")
        self.must("create_topic", name="secret-gone", partitions=1, configs=[])
        self.must("delete_topic", name="secret-gone")
        self.restore()
        self.guid = json.loads(self.must("registry", method="GET", target="/schemas/ids/1").all("body")[0])["guid"]

    def must(self, call, **values):
        def passed():
            answer = self.root.ask(call, **values)
            return None if answer.errors() else [answer]
        return wait_until("the administrator's %s passes" % call, passed, 60)[0]

    def restore(self):
        self.root.ask("delete_topic", name="secret-new")
        self.root.ask("create_topic", name=TOPIC, partitions=1, configs=[])
        self.must("alter_topic", name=TOPIC, key="retention.ms", value="-1")
        self.topic_id = self.must("describe_topic", name=TOPIC).all("topic_id")[0]
        here = {"topic_id": self.topic_id, "group": GROUP, "transactional_id": TRANSACTION}
        self.must("find_coordinator", groups=[GROUP, TRANSACTION, "secret-other"])
        self.must("produce", topic_id=self.topic_id, size=len(wire.batch()), records=wire.batch())
        self.producer = dict(self.must("init_transactions", producer_id=-1, producer_epoch=-1, timeout_ms=900000, **here))
        self.must("commit_offsets", generation=-1, offset=1, **here)
        self.must("add_to_transaction", **self.producer, **here)
        self.must("list_groups")
        self.must("registry", method="POST", target="/subjects/%s/versions" % SUBJECT, body=table.SCHEMA)
        self.root.ask("registry", method="POST", target=table.KEKS, body=table.KEK)
        self.root.ask("registry", method="POST", target=table.KEKS + "/k/deks", body=table.DEK)

    def state(self):
        questions = [("describe_topic", {"name": TOPIC}), ("describe_topic", {"name": "secret-new"}),
                     ("fetch_offsets", {"group": GROUP, "partitions": [], "stable": 1}), ("list_transactions", {}),
                     ("cluster_config", {"changes": []}), ("describe_access", {"tables": 31, "check": None}),
                     *(("registry", {"method": "GET", "target": t}) for t in ("/schemas", "/config", "/config/" + SUBJECT))]
        by_the_clock = {"open_ms", "bytes_in_per_s", "bytes_out_per_s", "records_in_per_s", "records", "bytes", "share"}  # traffic decays
        return [field for call, values in questions for field in self.root.ask(call, **values) if field[0] not in by_the_clock]

    def hang_up(self, user, door):
        if (user, door) in self.doors:
            self.doors.pop((user, door)).close()

    def ask(self, user, door, case, call, version, prefix="secret-"):
        """None: the node has closed the connection."""
        on_thread = user.token and door is Kafka and call in ("produce", "fetch")
        if on_thread:
            self.hang_up(user, door)
        if (user, door) not in self.doors:
            self.doors[user, door] = door(self.cluster.nodes[1])
            check(user.name == "ANONYMOUS" or log_in(self.doors[user, door], user), "%s cannot log in" % user.name)
        if on_thread:
            delegate(self.doors[user, door], self.web)
        values = {name: self.topic_id if v == table.TOPIC_ID else
                  v.replace(table.GUID, self.guid).replace("secret-", prefix) if isinstance(v, str) else v
                  for name, v in case.values.items()}
        try:
            return self.doors[user, door].ask(call, version, **values, **(self.producer if "in_transaction" in values else {}))
        except ConnectionError:
            self.hang_up(user, door)
            return None
        finally:
            if door is Http and (user, door) in self.doors:
                self.doors[user, door].close()  # an address may have only so many connections; it opens again by itself


def is_refused(door, answer):
    hidden = re.search(r"Schema \S+ not found", repr(answer))  # the cases ask only for a schema that exists
    return answer is None or bool(hidden or REFUSALS[door] & set(answer.errors())) or 403 in answer.all("status")


def try_forbidden(scene, user, door, case, call, version):
    answer = scene.ask(user, door, case, call, version)
    if case.shows:
        return case.shows in repr(answer) and "shows too much: %s" % answer
    if not is_refused(door, answer):
        return "is not refused: %s" % answer
    if user.name == "wrong":
        other = scene.ask(user, door, case, call, version, "secre.-")
        texts = [re.sub(r"'session_id', [1-9]\d*", "a random session id", repr(one)) for one in (answer, other)]
        if texts[1].replace("secre.-", "secret-") != texts[0] or "secret-" in repr(other):
            return "tells what exists: %s and %s" % (answer, other)
    return None


def try_allowed(scene, user, door, case, call, version):
    if door is Kafka and [("write", "transactional-id")] in case.needs:
        scene.hang_up(user, door)  # only the newest connection may speak for a transactional id
    answer = scene.ask(user, door, case, call, version)
    if call == "sasl_handshake":
        scene.hang_up(user, door)
    if is_refused(door, answer) or (case.shows or "") not in repr(answer):
        return "is refused: %s" % answer
    return None


def every_right(env, by_role=False):
    check_table()
    users = make_users()
    wrong = []
    counts = {try_forbidden: 0, try_allowed: 0}

    def attempt(how, user, door, case, call, version):
        counts[how] += 1
        text = how(scene, user, door, case, call, version)
        if text:
            wrong.append("%s %s v%d %s by %s %.400s" % (door.__name__, call, version, case.values.get("target", ""), user.name, text))

    with Locked(env.build_dir) as cluster:
        cluster.config["auto.create.topics.enable"] = "true"
        members = []
        if by_role:
            issuer = Issuer(cluster, "ES256")
            issuer.publish()
            members = use_roles(users, issuer)
            cluster.config.update({"oauth.roles.claim": "groups", "io.threads": 1, "io.threshold.bytes.per.second": 0})
        cluster.begin()
        scene = Scene(cluster, users, members)
        before = scene.state()
        for one in calls():
            for user in users:
                if not user.may(one[1]):
                    attempt(try_forbidden, user, *one)
        changed = set(before) ^ set(scene.state())
        for one in calls():
            if one[1].shows or "delete" in one[2] or "in_transaction" in one[1].values:
                scene.restore()
            kinds = {right[1] for rights in one[1].needs for right in rights}
            for user in users:
                if user.may(one[1]) and all(kind in kinds for _, kind in user.denied):
                    attempt(try_allowed, user, *one)
            if one[2].startswith("delete_topic"):
                scene.restore()
        cluster.cairn("config set authentication=required authorization=off --force")
        for one in calls():  # no rule protects anything now
            scene.hang_up(users[0], one[0])
            attempt(try_allowed if one[1].open else try_forbidden, users[0], *one)
        say("%d users, %d kinds of requests: %d calls that may not pass, %d that may" %
            (len(users), len(list(calls())), *counts.values()))
        check(not wrong, "%d calls are judged wrongly:\n%s" % (len(wrong), "\n".join({w.split(" by ")[0]: w for w in wrong}.values())))
        check(not changed, "calls that were refused have changed %s" % changed)


TESTS = {"every_right": every_right, "every_right_by_role": lambda env: every_right(env, True)}
