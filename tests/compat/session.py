"""Runs the steps of a release's session.txt against three real nodes. README.md describes that file."""

import base64
import http.client
import json
import os
import re
import shlex
import subprocess
from pathlib import Path

import wire
from cluster import Cluster, check, free_ports, wait_until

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
        """With first_port, the nodes have fixed peer addresses, as a recorded data directory needs."""
        super().__init__(build.cairnd, shards=2, config=release.settings("config"))
        self.release, self.cairn = release, cairn or build.cairn
        self.first_port, self.source = first_port, None
        self.variables = {}
        self.http_ports = dict(zip(self.nodes, free_ports(len(self.nodes)), strict=True))
        for node in self.nodes.values():
            node.peer_port = first_port + node.id if first_port else node.peer_port
            node.config.update({"http.listen": f"127.0.0.1:{self.http_ports[node.id]}", "node.rack": f"r{node.id}"})

    def begin(self):
        self.restart_all()
        self.wait_formed(limit_s=LIMIT_S)

    def close(self):
        if self.source:
            self.source.close()
        super().close()

    def stop(self):
        for node in self.running():
            check(node.term() == 0, f"node {node.id} did not stop cleanly")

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
            return not problems[-1] or not step.repeats

        try:
            wait_until(step.line, passes, LIMIT_S, 0.2)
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
        if self.source:
            environment.update(SOURCE=self.source.kafka_bootstrap())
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

    def do_http(self, method, path, body=None):
        status, text = self.request(method, path, body)
        if status == 401:
            status, text = self.request(method, path, body, Authorization=ADMIN)
        return 0 if status == 200 else status, text, ""

    def do_metrics(self, path):
        return 0, "".join(self.request("GET", path, node=node.id)[1] for node in self.running()), ""

    def do_stop(self, node):
        self.nodes[int(node)].term()

    def do_start(self, node):
        self.nodes[int(node)].start()

    def do_join(self):
        self.add_node().start()
        self.wait_formed(limit_s=LIMIT_S)

    def do_leave(self):
        self.nodes.pop(max(self.nodes)).wait_exit(LIMIT_S)

    def do_source(self):
        """Starts a second cluster, for mirrors. Its address is $SOURCE, and becomes part of the data."""
        self.source = Cluster(self.cairnd, nodes=1)
        if self.first_port:
            self.source.nodes[1].kafka_port = self.first_port + 4
        self.source.start()
        self.source.wait_formed(limit_s=LIMIT_S)

    def do_open_transaction(self, name, topic):
        """Node 1 must lead everything."""
        with wire.Native(self.nodes[1]) as door:
            door.begin_transaction(name, topic)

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

    def data_folders(self):
        return [Path(node.data_dir) for node in self.nodes.values()] + list(Path(self.dir).glob("bucket"))
