"""Nodes that run, but that clients cannot use: a blocked port, or a wrong address, listener, certificate or key."""

import json
import os
import pathlib
import re
import resource
import shutil
import socket
import subprocess
import time

from cluster import check, wait_until
from locked import AUDIENCE, ISSUER
from locksmith import Locksmith
from oauth import Key
from wire import Kafka

PARTITIONS = 6
AUTHORITY = """[ca]
default_ca = nodes
[nodes]
database = issued.txt
new_certs_dir = .
rand_serial = yes
unique_subject = no
default_md = sha256
policy = subject
x509_extensions = node
[subject]
commonName = supplied
[node]
extendedKeyUsage = serverAuth,clientAuth
subjectAltName = IP:127.0.0.1
"""


def findings(smith, code, profile=None, options=""):
    document = json.loads(smith.attempt("cluster check --json " + options, profile)[1] or "{}")
    return [f for f in document.get("findings", []) if f["code"] == code]


def await_finding(smith, code, text, severity, clients=lambda: None):
    def found():
        clients()
        return [f for f in findings(smith, code) if text in f["text"] and f["severity"] == severity]

    return wait_until(f"the {severity} {code} says: {text}", found, 90, 1)[0]


def kafka_clients(smith, *options):
    """Returns a function that starts a client at each node's own address, which looks for the leaders of the topic."""

    def look():
        for node in smith.cluster.nodes.values():
            words = ["kcat", "-L", "-b", node.kafka_address, "-t", "t", "-m", "2", *options]
            subprocess.run(words, capture_output=True, timeout=120, check=False)

    return look


def advertise(node, address):
    node.term()
    node.start(["--advertised.listeners=kafka@" + address])


def clients_work(smith, *options):
    """A new Kafka client commits a transaction on each partition, with several coordinators."""
    bootstrap = smith.cluster.nodes[1].kafka_address
    for partition in range(PARTITIONS):
        words = ["kcat", "-P", "-b", bootstrap, "-t", "t", "-p", str(partition), f"-Xtransactional.id=x{partition}"]
        done = subprocess.run(
            [*words, "-m", "60", *options], input=b"record\n", capture_output=True, timeout=120, check=False
        )
        check(done.returncode == 0, f"partition {partition} takes no transaction: {done.stderr.decode()}")


def await_no_leaders(smith, node, clients):
    def leads_nothing():
        clients()
        return "\ncairn_node_unreachable 1" in smith.get(node, "/metrics", None) and all(
            p["leader"] not in (0, node.id) for p in json.loads(smith.run("topic describe t --json"))["partitions"]
        )

    wait_until(f"node {node.id} leads nothing", leads_nothing, 90, 0.5)


def unreachable_listener(env):
    """The probes need no credentials, and leave no trace on listeners that require TLS and a login."""
    with Locksmith.of_new_cluster(env.build_dir, 3) as smith, socket.create_server(("127.0.0.1", 0)) as silent:
        one, two, three = smith.cluster.nodes.values()
        smith.cluster.create_topic("t", PARTITIONS)
        smith.run("user create app --admin", stdin="a long password\n")
        smith.set("listener.http.tls=off listener.http.authentication=off listener.http.authorization=off")
        smith.encrypt()
        smith.set("authentication=required")
        logged = {node: len(node.log()) for node in (one, two)}
        login = ["security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-256", "sasl.username=app"]
        login += ["sasl.password=a long password", f"ssl.ca.location={smith.authority}"]
        login = ["-X" + option for option in login]
        clients = kafka_clients(smith, *login)

        advertise(three, f"127.0.0.1:{silent.getsockname()[1]}")
        await_finding(smith, "listener_unreachable", "no response in time", "note")
        check("node_degraded" not in three.log(), "node 3 has resigned for a listener that nobody uses")
        for node, size in logged.items():
            lines = [line for line in node.log()[size:].splitlines() if "client_closed" in line or " audit " in line]
            check(not lines, f"node {node.id} has logged probes: {lines[:3]}")
        finding = await_finding(smith, "listener_unreachable", "no response in time", "error", clients)
        check(finding["text"].startswith('Node 3 is unreachable on its listener "kafka"'), finding["text"])
        check("advertised.listeners" in finding["fix"] and "listener.probes" in finding["fix"], finding["fix"])
        await_no_leaders(smith, three, clients)
        clients_work(smith, *login)

        advertise(three, two.kafka_address)
        await_finding(smith, "listener_unreachable", "node 2 answers there", "error", clients)
        for node in one, two:
            check("node_degraded" not in node.log(), f"node {node.id} has resigned")
            metrics = smith.get(node, "/metrics", None)
            for name in "tls_handshakes_failed_total", "connections_malformed_total":
                check(f"\ncairn_{name} 0\n" in metrics, f"node {node.id} counts probes in {name}")


def check_probes_listeners(env):
    """Two nodes have little to compare with, so only the command finds the first fault."""
    with Locksmith.of_new_cluster(env.build_dir, 2) as smith:
        two = smith.cluster.nodes[2]
        smith.until("cluster check --require-listener kafka", "The cluster is healthy")
        smith.run("cluster check --require-listener kafak", status=1, says="Node 2 was not probed")
        smith.run("cluster check --require-listener kafka --no-probes", status=2)
        smith.cluster.create_topic("t", 2, replication=2)
        smith.run("node drain 1 --dry-run", status=1, says="a majority of two needs both")

        advertise(two, two.address)
        finding = await_finding(smith, "listener_unreachable_here", "another listener of that node answers", "note")
        check(finding["text"].startswith("Node 2 "), str(finding))
        smith.until("cluster check", "The cluster is healthy")
        smith.run("cluster check --require-listener kafka", status=1, says="warning: Node 2 is unreachable")
        smith.run("cluster check --require-listener client")
        check(not findings(smith, "listener_unreachable_here", options="--no-probes"), "--no-probes has probed")

        advertise(two, smith.cluster.nodes[1].kafka_address)
        await_finding(smith, "listener_unreachable", "node 1 answers there", "note")
        smith.until("cluster check", "The cluster is healthy")
        smith.run("cluster check --require-listener kafka", status=1, says="error: Node 2 is unreachable")
        await_finding(smith, "listener_unreachable", "node 1 answers there", "error", kafka_clients(smith))

        two.config["listener.probes"] = "false"
        advertise(two, two.address)
        smith.until("cluster check --require-listener kafka", "Node 2 was not probed")
        check(not findings(smith, "listener_unreachable_here"), "a node without probes was probed")
        through_two = "--bootstrap unix:node2/admin.sock cluster check --require-listener kafka"
        smith.run(through_two, status=1, says="the node that was asked lists none")


def install_expiring_certificate(smith, node):
    """The node refuses a certificate that has expired before it was read, so each attempt lasts longer."""

    def openssl(line):
        subprocess.run(["openssl", *line.split()], cwd=smith.certs, check=True, capture_output=True)

    (smith.certs / "ca.conf").write_text(AUTHORITY)
    (smith.certs / "issued.txt").touch()
    openssl(f"req -new -key node-{node.id}/node.key -subj /CN=cairn-node-{node.id} -out short.csr")
    loads = node.log().count("certificate_loaded for=clients")
    for seconds in 5, 20, 80:
        end = time.time() + seconds
        date = time.strftime("%y%m%d%H%M%SZ", time.gmtime(end))
        signer = "-config ca.conf -cert nodes-ca.crt -keyfile nodes-ca.key"
        openssl(f"ca -batch -notext {signer} -enddate {date} -in short.csr -out short.crt")
        os.rename(smith.certs / "short.crt", pathlib.Path(node.data_dir, "tls", "node.crt"))
        wait_until("the certificate expires", lambda end=end: time.time() > end, 2 * seconds, 0.5)
        if node.log().count("certificate_loaded for=clients") > loads:
            return
    check(False, "the node has not loaded the certificate")


def await_certificate_advice(smith, node, cause):
    """The check through `node` begins with `cause`, and blames neither the network nor a stopped node."""
    words = [smith.program, "cluster", "check", "-b", f"unix:{node.data_dir}/admin.sock"]

    def fits():
        printed = subprocess.run(words, capture_output=True, text=True, check=False).stdout
        wrong = re.search(r"repair the network|\bstart |partition recover", printed)
        return printed.startswith("== " + cause) and not wrong

    wait_until(f"the check through node {node.id} says: {cause}", fits, 90, 1)


def expired_certificate(env):
    with Locksmith.of_new_cluster(env.build_dir, 3) as smith:
        three = smith.cluster.nodes[3]
        smith.cluster.create_topic("t", PARTITIONS)
        smith.set("listener.http.tls=off")
        smith.encrypt()
        tls = ["-Xsecurity.protocol=SSL", f"-Xssl.ca.location={smith.authority}"]
        clients = kafka_clients(smith, *tls, "-Xssl.endpoint.identification.algorithm=https")
        install_expiring_certificate(smith, three)
        await_no_leaders(smith, three, clients)
        clients_work(smith, *tls)
        await_finding(smith, "certificate_invalid", "Node 3 has no valid certificate", "error")
        advice = smith.run("cluster check", "tls", status=1, says="--renew")
        check(all("--renew" in line for line in advice.splitlines() if "To do" in line), advice)

        smith.run("cluster cert --dir certs --renew")
        smith.copy_certificates([three])
        await_finding(smith, "node_recovering", "Node 3", "note")
        check(not findings(smith, "certificate_invalid", "tls"), "the renewal has not ended the fault")

        smith.run("cluster cert --dir certs --node 3=other.test --renew")
        smith.copy_certificates([three])
        three.term()  # so that it need not wait for its leaderships
        three.start()
        await_finding(smith, "certificate_wrong_host", "Node 3 has a certificate that does not name", "error", clients)
        await_no_leaders(smith, three, clients)
        check("CPU limit" not in smith.run("cluster check --errors-only", "tls", status=1), "the advice does not fit")

        smith.run("cluster cert --dir new --renew", says="has only the advertised names")

        install_expiring_certificate(smith, three)
        two = smith.cluster.nodes[2]
        two.term()
        two.start()
        await_certificate_advice(smith, two, "Node 3 has no valid certificate")
        await_certificate_advice(smith, smith.cluster.nodes[1], "Node 3 has no valid certificate")
        three.term()
        three.start()
        await_certificate_advice(smith, three, "Node 3 has no valid certificate")
        await_certificate_advice(smith, two, "Node 3 fails TLS handshakes")


def missing_listener(env):
    with Locksmith.of_new_cluster(env.build_dir, 3) as smith:
        three = smith.cluster.nodes[3]
        smith.cluster.create_topic("t", PARTITIONS)
        three.term()
        command = three.command
        three.command = lambda extra=(): [word.replace("=kafka@", "=other@") for word in command(extra)]
        three.start()
        smith.until("cluster check", "The cluster is healthy")

        def clients():
            """A transactional producer gets no further if its coordinator is on node 3."""
            with Kafka(smith.cluster.nodes[1]) as client:
                client.ask("find_coordinator", key_type=1, coordinator_keys="x")

        finding = await_finding(smith, "listener_unreachable", "it has no listener with this name", "error", clients)
        check(finding["text"].startswith('Node 3 cannot serve the clients that use the listener "kafka"'), str(finding))
        await_no_leaders(smith, three, clients)
        clients_work(smith)
        smith.until("node drain 2", "Node 2 is")
        reasons = "node 2 is drained; node 3 has a listener that clients cannot use"
        wait_until(
            "the drain is refused", lambda: clients() or reasons in smith.attempt("node drain 1 --dry-run")[2], 60
        )


def no_descriptors(env):
    with Locksmith.of_new_cluster(env.build_dir, 3) as smith:
        smith.until("cluster check", "The cluster is healthy")
        pid = smith.cluster.nodes[3].process.pid
        limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        finding = await_finding(smith, "listener_unreachable", "run out of file descriptors", "note")
        check("limit of open files" in finding["fix"] and "only hide" in finding["fix"], finding["fix"])
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
        wait_until("the finding ends", lambda: not findings(smith, "listener_unreachable"), 90, 1)


def install_server_certificate(smith, node, chain):
    loads = node.log().count("certificate_loaded for=clients")
    folder = pathlib.Path(node.data_dir, "tls")
    shutil.copy(smith.certs / "server.key", folder)
    (folder / "server.new").write_text("".join((smith.certs / f"{name}.crt").read_text() for name in chain))
    os.rename(folder / "server.new", folder / "server.crt")
    wait_until("the certificate is loaded", lambda: node.log().count("certificate_loaded for=clients") > loads, 60)


def incomplete_chain(env):
    """The fault ends with the repair, although the node leads nothing."""
    with Locksmith.of_new_cluster(env.build_dir, 3) as smith:
        three = smith.cluster.nodes[3]
        smith.cluster.create_topic("t", PARTITIONS)
        smith.run("cluster cert --dir certs")
        smith.copy_certificates()
        smith.set("listener.kafka.tls=required")
        for name, more in (
            ("root", ""),
            ("middle", "-CA root.crt -CAkey root.key"),
            ("server", "-CA middle.crt -CAkey middle.key -addext subjectAltName=IP:127.0.0.1"),
        ):
            line = (
                f"req -x509 -newkey ed25519 -nodes -days 90 -keyout {name}.key -out {name}.crt -subj /CN={name} {more}"
            )
            subprocess.run(["openssl", *line.split()], cwd=smith.certs, check=True, capture_output=True)
        for node in smith.cluster.nodes.values():
            install_server_certificate(smith, node, ["server", "root" if node is three else "middle"])
        tls = ["-Xsecurity.protocol=SSL", f"-Xssl.ca.location={smith.certs}/root.crt"]
        clients = kafka_clients(smith, *tls)
        await_finding(smith, "listener_unreachable", "Node 3 may be unusable", "note")
        finding = await_finding(smith, "listener_unreachable", "lacks an intermediate CA", "error", clients)
        check(finding["text"].startswith("Node 3 "), finding["text"])
        await_no_leaders(smith, three, clients)
        clients_work(smith, *tls)
        install_server_certificate(smith, three, ["server", "middle", "root"])
        await_finding(smith, "node_recovering", "Node 3", "note", clients)
        check(all("node_degraded" not in smith.cluster.nodes[i].log() for i in (1, 2)), "another node has resigned")


def missing_token_keys(env):
    """Only clients with tokens count against the node."""
    with Locksmith.of_new_cluster(env.build_dir, 3) as smith:
        three = smith.cluster.nodes[3]
        smith.cluster.create_topic("t", PARTITIONS)
        key = Key(smith.cluster.dir, "a", "P-256")
        keys = json.dumps({"keys": [key.jwk]})
        smith.profile("token", token=key.token())
        for node in smith.cluster.nodes.values():
            file = pathlib.Path(smith.cluster.dir, f"keys{node.id}.json")
            file.write_text('{"keys": []}' if node is three else keys)
            node.config |= {"oauth.keys.file": file, "oauth.issuer": ISSUER, "oauth.audience": AUDIENCE}
            node.term()
            node.start()
            smith.cluster.wait_formed(limit_s=120)
        smith.set("authentication=optional")
        await_finding(smith, "listener_unreachable", "it accepts no token", "note", lambda: clients_work(smith))
        check("node_degraded" not in three.log(), "node 3 has resigned, although no client has a token")

        def clients():
            for partition in range(PARTITIONS):
                smith.attempt(f"produce t --partition {partition} --timeout 3s", "token", "record\n")

        await_finding(smith, "listener_unreachable", "it accepts no token", "error", clients)
        await_no_leaders(smith, three, clients)
        file.write_text(keys)
        await_finding(smith, "node_recovering", "Node 3", "note", clients)


TESTS = {
    test.__name__: test
    for test in (
        unreachable_listener,
        check_probes_listeners,
        expired_certificate,
        missing_listener,
        no_descriptors,
        incomplete_chain,
        missing_token_keys,
    )
}
