"""Locks go onto a running cluster and off again; certificates; safe defaults; limits for strangers."""
import contextlib
import json
import os
import pathlib
import re
import shutil
import socket
import ssl
import subprocess
import threading
import time

import handshakes
import native
from cluster import Cluster, check, say, wait_until
from locksmith import Locksmith, expose, own_network

PASSWORD = "correct-horse-battery"


class Program:
    """An application with one way in. It writes numbered records with libcairn, and with librdkafka if kcat is
    installed, and reads them back. Any error that is not retriable ends one of its processes with a failure."""

    def __init__(self, smith, profile, kafka=()):
        self.profile, self.sent, self.read, self.ending = profile, [], [], False
        self.mark = "%s-%d" % (profile, len(smith.cluster.checkers))
        pipes = {"stdin": subprocess.PIPE, "stderr": subprocess.PIPE}
        self.writers = [smith.start("produce --topic payments", profile, **pipes)]
        options = ["-X" + option for option in ("enable.idempotence=true", *kafka)]
        self.writers.append(smith.spawn(["kcat", "-P", "-t", "payments", "-b", smith.cluster.kafka_bootstrap(), *options], **pipes))
        self.reader = smith.start("consume --topic payments --follow --from earliest", profile, stdout=subprocess.PIPE)
        self.feeder = threading.Thread(target=self.feed, daemon=True)
        self.feeder.start()
        threading.Thread(target=self.collect, daemon=True).start()
        self.works()

    def feed(self):
        while not self.ending:
            for number, writer in enumerate(self.writers):
                lines = ["%s %d %0100d\n" % (self.mark, number, len(self.sent) + i) for i in range(20)]
                self.sent += lines
                writer.stdin.write("".join(lines))
                writer.stdin.flush()
            time.sleep(0.02)

    def collect(self):
        for line in self.reader.stdout:
            if line.startswith(self.mark + " "):
                self.read.append(line)

    def works(self):
        begin = len(self.sent)
        wait_until("new records of all writers of %s arrive" % self.mark, lambda: len(self.writers) == len(
            {line.split()[1] for line in self.read[-2000:] if int(line.split()[2]) > begin}), 60, 0.05)

    def end(self):
        self.works()
        self.ending = True
        self.feeder.join()
        for writer in self.writers:
            errors = writer.communicate(timeout=120)[1]
            check(writer.returncode == 0, "%s: %s" % (writer.args, errors))
        wait_until("%s has read everything" % self.mark, lambda: len(self.read) >= len(self.sent), 60)
        check(sorted(self.read) == sorted(self.sent), "%s: records are missing or twice there" % self.mark)
        self.reader.kill()
        self.reader.wait()
        say("%s: %d records, each once" % (self.mark, len(self.sent)))


def locked_program(smith):
    return Program(smith, "billing", ["security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-256", "sasl.username=billing",
                                      "sasl.password=" + PASSWORD, "ssl.ca.location=%s" % smith.authority])


def lock(smith, old):
    """Returns the program that has replaced the @old one."""
    nodes = list(smith.cluster.nodes.values())
    smith.run("cluster cert --dir certs", "plain")
    smith.copy_certificates(nodes[:2])
    smith.run("config set peers.tls=required --force", status=1, says="lock out node 3")
    smith.run("config set tls=required --force", status=1, says="node 3 has no usable certificate")
    smith.copy_certificates(nodes[2:])
    for mode in ("accepted", "preferred", "required"):
        smith.set("peers.tls=" + mode)
        smith.wait_links(mode != "accepted")
        old.works()
    smith.run("user create billing", stdin=PASSWORD + "\n")
    smith.run("acl allow billing --read payments --write payments")
    smith.profile("billing", tls_ca_file=smith.authority, user="billing", password=PASSWORD)
    smith.set("tls=accepted authentication=optional authorization=report")
    for node in nodes:
        wait_until("node %d takes TLS" % node.id, lambda: smith.greets(node, smith.context()), 60)
    new = locked_program(smith)
    seen = {(c["user"], c["encrypted"]) for c in smith.clients()}
    check({("billing", True), ("ANONYMOUS", False), ("LOCAL", False)} <= seen, "client list shows %s" % seen)
    for step in ("tls=required", "authentication=required", "authorization=enforce"):
        smith.run("config set " + step, status=1, says="at 127.0.0.1;")
    old.end()
    smith.set("tls=required authentication=required authorization=enforce")
    wait_until("plaintext is refused", lambda: not any(smith.greets(node, None) for node in nodes), 60)
    smith.run("topic list", "tls", status=1, says="requires authentication")
    smith.run("topic delete payments", "billing", status=1)
    return new


def replace_authority(smith, old):
    distrusting = smith.context()
    smith.run("cluster cert --dir certs --add-authority nodes")
    smith.copy_certificates()
    smith.run("cluster cert --dir certs --drop-authority nodes", status=1, says="is still signed by the old CA")
    new = locked_program(smith)  # librdkafka reads its authorities only once
    old.end()
    for step in ("--renew", "--drop-authority nodes"):
        smith.run("cluster cert --dir certs " + step)
        smith.copy_certificates()
        new.works()
    node = smith.cluster.nodes[2]
    check(not smith.greets(node, distrusting), "the old authority is still in use")
    check(node.term() == 0, "node 2 does not stop in order")  # so that links are made with the new certificates
    node.start()
    smith.set("peers.tls=required")
    return new


def foreign_files(smith):
    """Node 3 gets the files of another cluster: first only certificate and key, then all."""
    node = smith.cluster.nodes[3]
    smith.run("cluster cert --dir foreign --node 3=elsewhere.example.com")
    foreign, own = pathlib.Path(smith.cluster.dir, "foreign", "node-3"), pathlib.Path(node.data_dir, "tls")
    for name in "node.crt", "node.key":
        shutil.copy(foreign / name, own)
    wait_until("they are refused", lambda: re.search("certificate_refused for=clients .*do not accept it", node.log()), 60)
    check(smith.greets(node, smith.context()), "clients see the foreign certificate")
    shutil.copy(foreign / "nodes-ca.crt", own)
    wait_until("the log warns", lambda: "certificate_foreign" in node.log(), 60)
    for words in "refuses the certificate of node", "does not name this host":
        smith.until("cluster check", words, "plain")
    smith.copy_certificates([node])
    # The nodes compare their certificates in each round of probes, so the findings end a little later.
    wait_until("good files are not reported", lambda: "certificate" not in smith.attempt("cluster check", "plain")[1], 60)


def unlock(smith, old):
    smith.set("tls=accepted authentication=optional authorization=off peers.tls=preferred")
    wait_until("all nodes take plaintext", lambda: all(smith.greets(n, None) for n in smith.cluster.nodes.values()), 60)
    new = Program(smith, "plain")
    smith.run("config set tls=off", status=1, says="would lock out")
    old.end()
    foreign_files(smith)
    smith.set("tls=off authentication=off peers.tls=off")
    smith.wait_links(False)
    return new


def locks(env):
    """A loaded cluster goes from all open to all locked, replaces its authority, and goes back."""
    with Locksmith.of_new_cluster(env.build_dir, 3) as smith:
        smith.cluster.create_topic("payments")
        program = Program(smith, "plain")
        for step in (lock, replace_authority, unlock):
            program = step(smith, program)
            say("done: " + step.__name__)
        program.end()
        smith.cluster.wait_formed(3)
        logs = "".join(node.log() for node in smith.cluster.nodes.values())
        check(not re.search("peer_(refuses_us|link_closed|unreachable) .* error=TLS", logs), "a node was cut off")
        check(PASSWORD not in logs and "PRIVATE KEY" not in logs, "a secret is in a log")


def bad_files(smith, node):
    key = pathlib.Path(node.data_dir, "tls", "node.key")
    with smith.connect(node, smith.context()) as client:
        key.chmod(0o644)
        smith.until("cluster check", "chmod 600", "tls")
        check("\ncairn_certificate_refused 1" in smith.get(node, "/metrics", smith.context()), "no metric for a bad file")
        smith.run("cluster cert --dir certs --renew --days 29")
        smith.copy_certificates()
        smith.until("cluster check --json", "certificate_expires", "tls")
        check("\ncairn_certificate_expiring 1" in smith.get(node, "/metrics", smith.context()), "no metric for the expiry")
        wait_until("the log warns", lambda: "certificate_expires" in node.log(), 60)
        client.call(native.HELLO)


def renewal_keeps_names(smith, node):
    names = ["127.0.0.1", "lb.example.org", "any.pods.example.org", "fd00::1"]

    def accepted():
        found = []
        for name in names:
            with socket.create_connection(("127.0.0.1", node.kafka_port), 60) as s, contextlib.suppress(ssl.SSLError):
                smith.context().wrap_socket(s, server_hostname=name).close()
                found.append(name)
        return found

    def renew(options):
        status, _, errors = smith.attempt("cluster cert --dir certs --renew " + options)
        check(status == 0, errors)
        smith.copy_certificates()
        return errors
    every = "--node 1=127.0.0.1,lb.example.org,*.pods.example.org,fd00:0::1"
    for options in (every, "", "", every):
        check(renew(options) == "" and accepted() == names, "after --renew %s: %s" % (options, accepted()))
    check("certificate_lacks_names" not in node.log() + smith.attempt("cluster check")[1], "a false warning")
    lost = "lb.example.org,fd00::1"
    check(lost in renew("--node 1=127.0.0.1,*.pods.example.org"), "the command drops names silently")
    check(accepted() == [names[0], names[2]], "--node does not drop names")
    check(re.search("certificate_lacks_names names=\"?" + lost, node.log()), "the node does not warn")
    renew("")
    smith.until("cluster check", "note: The new certificate of node 1 lacks names of the old one: " + lost, "tls")
    renew(every)
    check("certificate_lacks_names" not in smith.attempt("cluster check")[1], "the note stays")


def principals(smith, node):
    def users():
        return {c["user"] for c in smith.clients() if c["authentication"] == "certificate"}
    with smith.connect(node, smith.context("Billing")) as client:
        check(users() == {"CN=Billing"}, "the users are %s" % users())
        smith.run("config set 'tls.principal.rules=CN'", status=1, says="rule 1")
        rules = "config set 'tls.principal.rules=CN=Billing => pay-{CN:lower}; CN=LOCAL => {CN}'"
        smith.run(rules, status=1, says="CN=Billing")
        smith.run(rules + " --force")
        check(is_closed(client.socket), "a connection keeps its old user")
    smith.profile("mutual", tls_ca_file=smith.authority, tls_cert_file="certs/client-Billing/client.crt",
                  tls_key_file="certs/client-Billing/client.key")
    smith.run("client list", "mutual", says="pay-billing")
    check(not any(smith.greets(node, smith.context(name)) for name in ("LOCAL", "cairn-node-2")), "a name without a rule")
    with socket.create_connection(("127.0.0.1", node.peer_port), 60) as s:
        check(is_closed(smith.context("cairn-node-2").wrap_socket(s, server_hostname="127.0.0.1")), "the peers' port is open")
    wait_until("the node says why", lambda: "certificate is not accepted" in node.log(), 60)


def is_closed(s):
    try:
        while s.recv(65536):
            pass
    except (ConnectionError, ssl.SSLError):
        pass
    except TimeoutError:
        return False
    return True


def certificates(env):
    with Locksmith.of_new_cluster(env.build_dir, 1, handshakes.PATIENT) as smith:
        node = smith.cluster.nodes[1]
        smith.encrypt()
        smith.run("cluster cert --dir certs --client Billing --client LOCAL --client cairn-node-2")
        smith.profile("distrusting", tls_ca_file="certs/clients-ca.crt")
        smith.until("topic list --timeout 500ms", "does the listener require TLS", "plain")
        smith.until("topic list --timeout 500ms", "certificate is not accepted", "distrusting")
        check(smith.get(node, "/health", None).startswith("403 TLS is required"), "HTTP takes plaintext")
        schema = json.dumps({"type": "enum", "name": "e", "symbols": ["s%0100d" % i for i in range(3000)]})
        smith.get(node, "/subjects/s/versions", smith.context(), json.dumps({"schema": schema}).encode())
        check(json.loads(smith.get(node, "/subjects/s/versions/1/schema", smith.context())) == json.loads(schema), "HTTPS")
        smith.set("listener.http.tls=accepted")
        check(smith.get(node, "/health", None) == "ok\n" and not smith.greets(node, None), "a listener's own setting")
        renewal_keeps_names(smith, node)
        bad_files(smith, node)
        principals(smith, node)
        handshakes.attack(smith, node, 500, 1000, env.seed)
        handshakes.crowd(smith, 200)
        check(node.term() == 0, "the node does not stop in order")


def strangers(smith, node):
    def closed_for(words, sockets):
        wait_until("the log says: " + words, lambda: words in node.log(), 60)
        check(all(is_closed(s) for s in sockets), "a stranger stays")

    def sends_too_much():
        with smith.connect(node, smith.context()) as client:
            client.socket.sendall(native.frame(native.HELLO, bytes(80000), b"", correlation=2))
            is_closed(client.socket)
    wait_until("a stranger's bytes are limited", lambda: "has sent too much" in node.log() or sends_too_much(), 60)
    silent = [socket.create_connection(("127.0.0.1", node.client_port), 60) for _ in range(12)]
    closed_for("connections.unauthenticated.max", [])
    closed_for("authentication.timeout.ms", silent)


def safe_defaults(env):
    """A port on the network is locked from the first start, and whoever has the data directory gets in."""
    if not own_network():
        say("SKIPPED: this system allows no network namespace")
        return
    with Cluster(env.cairnd, 1, config={"connections.unauthenticated.max": 8, "authentication.timeout.ms": 2000}) as cluster:
        node, smith = cluster.nodes[1], Locksmith(env.build_dir, cluster)
        expose(node)
        for flags in (["--check-config"], [], []):  # the data directory of the second attempt is no excuse for the third
            done = subprocess.run(node.command(flags), capture_output=True, text=True, timeout=60)
            check(done.returncode == 2 and "insecure = true" in done.stderr, "an open port: %s" % done.stderr)
        smith.run("cluster cert --dir certs --node 1=127.0.0.1")
        node.start(["--tls.dir=certs/node-1"])
        smith.run("user create ann --admin", stdin=PASSWORD + "\n")
        check(os.stat(os.path.join(node.data_dir, "admin.sock")).st_mode & 0o777 == 0o600, "others can open admin.sock")
        check(int(pathlib.Path("/proc/%d/coredump_filter" % node.process.pid).read_text(), 16) == 0, "a dump has memory")
        smith.profile("ann", tls_ca_file=smith.authority, user="ann", password=PASSWORD)
        smith.run("topic list", "ann")
        check("may do everything" not in smith.run("cluster check", "ann"), "the ACLs are not enforced")
        smith.run("topic list", "tls", status=1, says="requires authentication")
        check(not smith.greets(node, None), "the port takes plaintext")
        strangers(smith, node)


TESTS = {"locks": locks, "certificates": certificates, "safe_defaults": safe_defaults}
