"""Runs the steps of a release's session.txt against three real nodes. README.md describes that file."""

import base64
import http.client
import json
import os
import re
import shlex
import subprocess
from itertools import islice
from pathlib import Path
from uuid import UUID

import wire
from cluster import Cluster, check, free_ports, wait_until
from device_provider import DeviceProvider
from oauth import Key
from peers import Logins, OtherCluster, TokenEndpoint

LIMIT_S = 90
PRELUDE = """set -o pipefail
cairn() { case "$*" in *--timeout*) "$CAIRN" "$@" ;; *) "$CAIRN" "$@" --timeout 60s ;; esac; }
field() { grep -o "\\"$1\\": *[^,}]*" | tr -d ' '; }
records() {
    cairn consume --format '%p %o %t %k %v %h\\n' --topic "$@" | LC_ALL=C sort >records &&
        wc -l <records && sha256sum <records
}
"""
ADMIN = "Basic " + base64.b64encode(b"admin:a-long-password").decode()
ACCEPT, RELEASE, REJECT = 1, 2, 3
# The request has changed nothing, and the manual tells HTTP clients to retry.
LEADER_MOVES = re.compile('"error":"(LEADER_NOT_READY|NOT_LEADER|NOT_COORDINATOR)"')
PORTS = 20  # of a session


class Step:
    def __init__(self, line):
        self.line = line
        repeats, status, self.command = re.fullmatch(r"(\? )?(?:(\d+): )?(.*)", line).groups()
        self.repeats, self.status = bool(repeats), int(status or 0)


def parse(output):
    """A JSON document, a list of JSON lines, or the text itself."""
    for read in json.loads, lambda text: [json.loads(line) for line in text.splitlines()]:
        try:
            return read(output)
        except ValueError:
            continue
    return output


class Session(Cluster):
    def __init__(self, release, build, cairn=None, first_port=None):
        """With cairn, the steps use the release's command at this path instead of the build's.

        With first_port, the nodes have fixed peer addresses, as a recorded data directory needs."""
        super().__init__(build.cairnd, shards=2, config=release.settings("config"))
        self.release, self.cairn = release, cairn or build.cairn
        self.ports = iter(range(first_port + 4, first_port + PORTS) if first_port else free_ports(PORTS))
        self.others, self.servers, self.variables = {}, [], {}
        self.variables["NEW_NODES"] = "" if build.is_release else "1"
        self.variables["NEW_CAIRN"] = "" if build.is_release or cairn else "1"
        self.streams_members = {}  # the arguments of do_streams(), by group
        self.lock_holders = []  # the connections that do_lock() leaves open
        self.http_ports = dict(zip(self.nodes, free_ports(len(self.nodes)), strict=True))
        for node in self.nodes.values():
            node.peer_port = first_port + node.id if first_port else node.peer_port
            node.config.update({"http.listen": f"127.0.0.1:{self.http_ports[node.id]}", "node.rack": f"r{node.id}"})
            node.config.update(release.settings(f"config of node {node.id}"))
        self.run_section("before starting")

    def clusters(self):
        return [self, *self.others.values()]

    def begin(self):
        for cluster in self.clusters():
            cluster.restart_all()
        for cluster in self.clusters():
            cluster.wait_formed(limit_s=LIMIT_S)

    def __exit__(self, kind, value, trace):
        try:
            for other in self.others.values():
                other.__exit__(kind, value, trace)
        finally:
            for connection in self.lock_holders:
                connection.close()
            for server in self.servers:
                server.shutdown()
                server.server_close()
            super().__exit__(kind, value, trace)

    def stop(self):
        for cluster in self.clusters():
            for node in cluster.running():
                check(node.term() == 0, f"the node in {node.data_dir} did not stop cleanly")

    def run_section(self, name):
        for line in self.release.section(name):
            self.run(Step(line))

    def run(self, step, problem_with=lambda output: None):
        """Returns the step's parsed output. A repeatable step runs until its status is right and it has no problem."""
        problems = []

        def passes():
            status, output, errors = self.execute(step.command)
            if status != step.status:
                problems.append(f"status {status} instead of {step.status}: {output[-500:]}{errors[-500:]}")
            else:
                problems.append(problem_with(parse(output)))
            self.output = parse(output)
            is_moving = status == 503 and LEADER_MOVES.search(output)
            return not problems[-1] or not (step.repeats or is_moving)

        try:
            wait_until(step.line, passes, LIMIT_S, 0.1)
        finally:
            check(not problems or not problems[-1], f"{step.line[:200]}\n    {problems[-1:] and problems[-1]}")
        return self.output

    def execute(self, command):
        action = getattr(self, "do_" + command.split()[0].replace("-", "_"), None)
        if action:
            return action(*shlex.split(command)[1:]) or (0, "", "")
        done = subprocess.run(
            **self.shell(command), stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=2 * LIMIT_S
        )
        return done.returncode, done.stdout, done.stderr

    def shell(self, command):
        """The arguments with which subprocess runs a step."""
        environment = {name: value for name, value in os.environ.items() if not name.startswith("CAIRN")}
        environment.update(CAIRN=self.cairn, CAIRN_BOOTSTRAP=self.bootstrap(), KAFKA=self.kafka_bootstrap())
        environment.update(
            CAIRND=self.cairnd, HOME=self.dir, XDG_CONFIG_HOME=self.dir, FIXTURES=str(self.release.folder)
        )
        if "$LEADER" in command:  # Other nodes confirm each read of the registry with it, which takes longer.
            leader = wait_until("the metadata has a leader", lambda: self.status()["metadata_leader"], LIMIT_S)
            environment.update(LEADER=self.nodes[leader].address)
        return {"args": ["bash", "-c", PRELUDE + command], "cwd": self.dir, "env": environment | self.variables}

    def request(self, method, path, body=None, node=1, **headers):
        connection = http.client.HTTPConnection("127.0.0.1", self.http_ports[node], timeout=LIMIT_S)
        accept = "text/html" if path.startswith(("/docs", "/index")) else "*/*"
        connection.request(method, path, body, {"Content-Type": "application/json", "Accept": accept, **headers})
        with connection.getresponse() as answer:
            return answer.status, answer.read().decode()

    def topic_id(self, name):
        with wire.Native(self.nodes[1]) as door:
            return door.ask("describe_topic", name=name).all("topic_id")[0]

    # Steps that are no shell commands.

    def do_http(self, method, path, body=None, content_type="application/json"):
        """CLUSTER in the path stands for the cluster's id, and ID_OF_name in the body for a topic's."""
        body = body and re.sub(r"ID_OF_(\w+)", lambda name: str(UUID(bytes=self.topic_id(name[1]))), body)
        if "CLUSTER" in path:
            path = path.replace("CLUSTER", json.loads(self.request("GET", "/v3/clusters")[1])["data"][0]["cluster_id"])
        headers = {"Content-Type": content_type}
        status, text = self.request(method, path, body, **headers)
        if status == 401:
            status, text = self.request(method, path, body, **headers, Authorization=ADMIN)
        return 0 if status == 200 else status, text, ""

    def do_metrics(self, path):
        return 0, "".join(self.request("GET", path, node=node.id)[1] for node in self.running()), ""

    def do_stop(self, node):
        self.nodes[int(node)].term()

    def do_start(self, node):
        self.nodes[int(node)].start()

    def do_configure(self, node, *settings):
        """Changes the node's cairnd.conf for its next start."""
        self.nodes[int(node)].config.update(setting.split("=", 1) for setting in settings)

    def do_sign_in(self, file):
        """Opens a console session of the administrator on node 1, and saves its token."""
        status, text = self.request("POST", "/api/v1/session", "{}", Authorization=ADMIN)
        session = json.loads(text)
        Path(self.dir, file).write_text(session.get("token", ""))
        return int(status != 200 or bool(session.get("warning"))), text, ""

    def do_as_session(self, file, node, path):
        token = Path(self.dir, file).read_text()
        status, text = self.request("GET", path, node=int(node), Authorization="Session " + token)
        return 0 if status == 200 else status, text, ""

    def do_join(self):
        self.add_node().start()
        self.wait_formed(limit_s=LIMIT_S)

    def do_leave(self):
        self.nodes.pop(max(self.nodes)).wait_exit(LIMIT_S)

    def do_cluster(self, name):
        """Starts a cluster of one node. For the name "other", $OTHER is its address and $OTHER_URL its HTTP port."""
        other = self.others[name] = OtherCluster(self, name, islice(self.ports, 3))
        self.variables[name.upper()] = other.kafka_bootstrap()
        self.variables[name.upper() + "_URL"] = "http://" + other.node.config["http.listen"]
        other.start()
        other.wait_formed(limit_s=LIMIT_S)

    def do_source(self):
        self.do_cluster("source")

    def do_logins(self):
        """$LOGINS leads to the cluster "source" after a login with AWS IAM, or with a token of $TOKEN_URL."""
        endpoint, proxy = TokenEndpoint(next(self.ports)), Logins(next(self.ports), self.others["source"].node)
        self.servers += endpoint, proxy
        self.variables.update(TOKEN_URL=endpoint.url, LOGINS=proxy.address)

    def do_provider(self):
        """$SSO is a cluster whose identity provider logs in "ada" at once. The file sso-token has her token."""
        provider = DeviceProvider(Key(self.dir, "signer", "P-256"))
        provider.claims = {"sub": "ada", "groups": "admins,others"}
        self.servers.append(provider)
        Path(self.dir, "sso-keys").write_text(json.dumps({"keys": [provider.key.jwk]}))
        Path(self.dir, "sso-token").write_text(provider.key.token(iss=provider.issuer, **provider.claims))
        other = self.others["sso"] = OtherCluster(self, "sso", free_ports(3))
        other.node.config.update({"oauth.issuer": provider.issuer, "oauth.keys.file": f"{self.dir}/sso-keys"})
        self.variables["SSO"] = other.bootstrap()
        other.start()
        other.wait_formed(limit_s=LIMIT_S)

    def do_commit_and_continue(self, name, topic):
        """Commits a record, and writes another in the next transaction, for which the partition is only reserved.
        Node 1 must lead everything."""
        who = {"transactional_id": name}
        with wire.Kafka(self.nodes[1]) as door:

            def passed(api, **values):
                return wait_until(api, lambda: not (a := door.ask(api, **who, **values)).errors() and dict(a), LIMIT_S)

            def produce(producer):
                records = wire.batch(
                    producer=(producer["producer_id"], producer["producer_epoch"], 0), transactional=True
                )
                passed("produce", name=topic, topic_id=self.topic_id(topic), records=records, acks=-1, timeout_ms=60000)

            producer = passed("init_producer_id", transaction_timeout_ms=600000)
            produce(producer)
            produce(passed("end_txn", **producer, committed=True))

    def do_open_transaction(self, name, topic, cluster=None):
        """Node 1 must lead everything, here or in the other cluster with this name."""
        with wire.Native((self.others[cluster] if cluster else self).nodes[1]) as door:
            door.begin_transaction(name, topic)

    def do_streams(self, group, topic, offset, subtopology="0"):
        """Joins a streams group with one state store, waits for its task, commits the offset, and stays a member."""
        self.streams_members[group] = (topic, offset, subtopology)
        who, tasks = (
            {"group_id": group, "member_id": "m"},
            {"active_tasks": [], "standby_tasks": [], "warmup_tasks": []},
        )
        store = {"name": f"{group}-store-changelog", "topic_configs": {"key": "cleanup.policy", "value": "compact"}}
        join = {
            "subtopology_id": subtopology,
            "source_topics": topic,
            "state_changelog_topics": store,
            "member_epoch": 0,
        }
        join |= {"repartition_source_topics": [], "copartition_groups": [], "rebalance_timeout_ms": 600000}

        def commits(node):
            with wire.Kafka(node) as door:
                beat = door.ask("streams_group_heartbeat", **who, **tasks, **join)
                if beat.errors() or not beat.all("partitions"):
                    return False
                commit = {"name": topic, "committed_offset": int(offset)}
                epoch = beat.all("member_epoch")[0]
                return not door.ask("offset_commit", 9, **who, **commit, generation_id_or_member_epoch=epoch).errors()

        wait_until(f"the streams group {group} commits", lambda: any(map(commits, self.running())), LIMIT_S, 0.2)

    def rejoin_streams(self, step):
        """A new coordinator learns a member's partitions from its next heartbeat, which do_streams() does not send."""
        for group, arguments in list(self.streams_members.items()):
            if re.search(rf"(group describe |/groups/){group}\b", step.command):
                self.do_streams(group, *arguments)

    def do_share(self, group, topic, *verdicts):
        """Takes the topic's first records in a share group, and acknowledges them. Node 1 must lead everything."""
        kinds = [{"accept": ACCEPT, "release": RELEASE, "reject": REJECT}[verdict] for verdict in verdicts]
        who = {"group_id": group, "member_id": "m", "topic_id": self.topic_id(topic), "forgotten_topics_data": []}
        with wire.Kafka(self.nodes[1]) as door:
            for epoch in 0, -1:  # Joins and leaves, so that the coordinator stores the group.
                beat = {"member_epoch": epoch, "subscribed_topic_names": [topic]}
                check(
                    not door.ask("share_group_heartbeat", 1, **who, **beat).errors(), "the share group cannot be joined"
                )
            limits = {"max_records": 1, "max_wait_ms": 30000, "share_acquire_mode": 1}
            for i in range(len(kinds)):  # A new member's fetches may be limited to one record.
                taken = door.ask("share_fetch", 2, **who, **limits, share_session_epoch=i, acknowledgement_batches=[])
                check(taken.all("last_offset") == [i], f"the share group got {taken}")
            batch = {"first_offset": 0, "last_offset": len(kinds) - 1, "acknowledge_types": kinds}
            epoch = len(kinds)
            answer = door.ask("share_acknowledge", 2, **who, share_session_epoch=epoch, acknowledgement_batches=batch)
        return len(answer.errors()), "", str(answer)

    def join_and_leave(self, group, topic):
        """Makes the coordinator store a share group."""

        def sends_heartbeat(node, epoch):
            with wire.Kafka(node) as connection:
                beat = {"group_id": group, "member_id": "m", "member_epoch": epoch, "subscribed_topic_names": [topic]}
                return not connection.ask("share_group_heartbeat", 1, **beat).errors()

        def joins_and_leaves():
            return any(sends_heartbeat(node, 0) and sends_heartbeat(node, -1) for node in self.running())

        wait_until(f"the coordinator stores the share group {group}", joins_and_leaves, LIMIT_S)

    def take(self, **who):
        """Takes one record with a stored lock, as libcairn does. Returns the open connection and the response."""

        def try_to_take():
            for node in self.running():
                connection = wire.Native(node)
                taken = connection.ask("queue_fetch", **who, max_records=1, max_wait_ms=1000, acks=[])
                if taken.all("attempts"):
                    check(taken.all("lock"), f"the lock is not stored: {taken}")
                    return connection, taken
                connection.close()
            return None

        return wait_until(f"the share group {who['group']} gets a record", try_to_take, LIMIT_S)

    def do_lock(self, group, topic):
        """Uses a share group that is ordered by partition. A member rejects the first record and crashes with the
        second, which another member then holds until its node stops."""
        where = {"group": group, "topic_id": self.topic_id(topic), "stored_locks": 1}
        self.join_and_leave(group, topic)
        with self.take(**where, member="rejecting")[0] as connection:
            answer = connection.ask("queue_fetch", **where, member="rejecting", acks={"offset": 0, "type": REJECT})
            check(not answer.all("error", "ack_error"), f"the record cannot be rejected: {answer}")
        self.take(**where, member="crashing")[0].close()
        self.lock_holders.append(self.take(**where, member="holding")[0])

    def do_attempt(self, group, topic, number):
        """A worker gets the record at offset 1 for the attempt with this number, and fails."""
        who = {"group": group, "topic_id": self.topic_id(topic), "stored_locks": 1, "member": "failing"}
        self.join_and_leave(group, topic)
        connection, taken = self.take(**who)
        with connection:
            check(taken.all("attempts") == [bytes([int(number)])], f"it is not attempt {number}: {taken}")
            answer = connection.ask("queue_fetch", **who, acks={"offset": 1, "type": RELEASE})
            check(not answer.all("error", "ack_error"), f"the record cannot be released: {answer}")

    def data_folders(self):
        return [Path(node.data_dir) for cluster in self.clusters() for node in cluster.nodes.values()] + sorted(
            Path(self.dir).glob("bucket*")
        )
