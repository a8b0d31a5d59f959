"""Nodes that run, but that clients cannot use: a blocked port, a wrong advertised address, an expired certificate."""

import json
import os
import pathlib
import re
import socket
import subprocess
import time

from cluster import check, wait_until
from locksmith import Locksmith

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


def await_finding(smith, code, text, profile=None):
    def found():
        return [f for f in findings(smith, code, profile) if text in f["text"]]

    return wait_until(f"the finding {code} says: {text}", found, 90, 1)[0]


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


def await_no_leaders(smith, node):
    def leads_nothing():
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
        smith.set("listener.http.tls=off listener.http.authentication=off")
        smith.encrypt()
        smith.set("authentication=required")
        logged = {node: len(node.log()) for node in (one, two)}

        advertise(three, f"127.0.0.1:{silent.getsockname()[1]}")
        finding = await_finding(smith, "listener_unreachable", "no response in time")
        check(finding["text"].startswith('Node 3 is unreachable on its listener "kafka"'), finding["text"])
        smith.run("cluster check --errors-only", status=1, says="advertised.listeners")
        await_no_leaders(smith, three)
        for node, size in logged.items():
            lines = [line for line in node.log()[size:].splitlines() if "client_closed" in line or " audit " in line]
            check(not lines, f"node {node.id} has logged probes: {lines[:3]}")
        login = ["security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-256", "sasl.username=app"]
        login += ["sasl.password=a long password", f"ssl.ca.location={smith.authority}"]
        clients_work(smith, *("-X" + option for option in login))

        advertise(three, two.kafka_address)
        await_finding(smith, "listener_unreachable", "node 2 answers there")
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
        smith.cluster.create_topic("t", 1, replication=2)
        smith.run("node drain 1 --dry-run", status=1, says="a majority of two needs both")

        advertise(two, two.address)
        finding = await_finding(smith, "listener_unreachable_here", "another listener of that node answers")
        check(finding["severity"] == "note" and finding["text"].startswith("Node 2 "), str(finding))
        smith.until("cluster check", "The cluster is healthy")
        smith.run("cluster check --require-listener kafka", status=1, says="warning: Node 2 is unreachable")
        smith.run("cluster check --require-listener client")
        check(not findings(smith, "listener_unreachable_here", options="--no-probes"), "--no-probes has probed")

        advertise(two, smith.cluster.nodes[1].kafka_address)
        smith.until("cluster check --errors-only", "advertised.listeners")
        await_finding(smith, "listener_unreachable", "node 1 answers there")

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
        install_expiring_certificate(smith, three)
        await_no_leaders(smith, three)
        clients_work(smith, "-Xsecurity.protocol=SSL", f"-Xssl.ca.location={smith.authority}")
        await_finding(smith, "certificate_invalid", "Node 3 has no valid certificate", "tls")
        advice = smith.run("cluster check", "tls", status=1, says="--renew")
        check(all("--renew" in line for line in advice.splitlines() if "To do" in line), advice)

        smith.run("cluster cert --dir certs --renew")
        smith.copy_certificates([three])
        await_finding(smith, "node_recovering", "Node 3", "tls")
        check(not findings(smith, "certificate_invalid", "tls"), "the renewal has not ended the fault")

        smith.run("cluster cert --dir certs --node 3=other.test --renew")
        smith.copy_certificates([three])
        finding = await_finding(smith, "certificate_wrong_host", "Node 3 has a certificate that does not name", "tls")
        check(finding["severity"] == "error", str(finding))
        await_no_leaders(smith, three)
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


TESTS = {test.__name__: test for test in (unreachable_listener, check_probes_listeners, expired_certificate)}
