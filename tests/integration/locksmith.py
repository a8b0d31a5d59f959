"""An operator who puts certificates and TLS onto a running cluster."""
import contextlib
import ctypes
import fcntl
import json
import os
import pathlib
import shlex
import shutil
import socket
import ssl
import struct
import subprocess
import urllib.request

import native
from cluster import SCALE, Cluster, check, wait_until


def own_network():
    """From now on this process and its children have a network with only loopback, so a port on 0.0.0.0 is open to
    nobody else. False: the system does not allow it."""
    new_net, new_user, set_flags, up = 0x40000000, 0x10000000, 0x8914, 1
    uid, gid = os.getuid(), os.getgid()
    unshare = ctypes.CDLL(None).unshare
    if unshare(new_net) != 0:
        if unshare(new_net | new_user) != 0:
            return False
        for name, text in (("setgroups", "deny"), ("uid_map", "%d %d 1" % (uid, uid)), ("gid_map", "%d %d 1" % (gid, gid))):
            pathlib.Path("/proc/self", name).write_text(text)
    with socket.socket() as s:
        fcntl.ioctl(s, set_flags, struct.pack("16sh22x", b"lo", up))
    return True


def expose(node):
    """The node's ports for peers and clients will be bound to all addresses. Call own_network() first."""
    command = node.command
    node.command = lambda extra=(): [
        word.replace("127.0.0.1", "0.0.0.0") if word.startswith(("--listeners=", "--peer.listen=")) else word
        for word in command(["--advertised.listeners=client@" + node.address, *extra])]


class Locksmith:
    def __init__(self, build_dir, cluster):
        self.program = os.path.join(build_dir, "client", "cairn")
        self.cluster = cluster
        self.certs = pathlib.Path(cluster.dir, "certs")
        self.authority = self.certs / "nodes-ca.crt"
        self.profile("plain")
        self.profile("tls", tls_ca_file=self.authority)

    @classmethod
    @contextlib.contextmanager
    def of_new_cluster(cls, build_dir, nodes, config=None, shards=1):
        config = {"http.listen": "127.0.0.1:0", "topic.default.replication": nodes, **(config or {})}
        with Cluster.started(build_dir, nodes, config=config, shards=shards) as cluster:
            yield cls(build_dir, cluster)

    def profile(self, name, **options):
        path = pathlib.Path(self.cluster.dir, name + ".profile")
        path.touch(0o600)
        path.write_text("".join("%s = %s\n" % pair for pair in options.items()))

    def way_in(self, profile):
        """Arguments of `cairn`. @profile None: as the administrator at node 1's socket."""
        if profile is None:
            return ["--bootstrap", "unix:node1/admin.sock"]
        return ["--bootstrap", self.cluster.bootstrap(), "--profile", os.path.join(self.cluster.dir, profile + ".profile")]

    def spawn(self, words, **pipes):
        process = subprocess.Popen(words, cwd=self.cluster.dir, text=True, **pipes)
        self.cluster.checkers.append(process)  # so it ends with the cluster
        return process

    def start(self, line, profile=None, **pipes):
        return self.spawn([self.program, "--timeout", "60s", *self.way_in(profile), *shlex.split(line)], **pipes)

    def attempt(self, line, profile=None, stdin=""):
        """Returns the exit status, the output and the errors."""
        p = self.start(line, profile, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        out, errors = p.communicate(stdin, 120 * SCALE)
        return p.returncode, out, errors

    def run(self, line, profile=None, status=0, says="", stdin=""):
        got, out, errors = self.attempt(line, profile, stdin)
        check(got == status and says in out + errors, "cairn %s ended with %d: %s%s" % (line, got, out, errors))
        return out

    def until(self, line, says, profile=None):
        wait_until("cairn %s says '%s'" % (line, says), lambda: says in "".join(self.attempt(line, profile)[1:]), 60, 0.2)

    def set(self, changes):
        """A client that has just ended may still count, and a node whose links are made again may not answer."""
        self.until("config set " + changes, "is now")

    def clients(self):
        return json.loads(self.attempt("client list --json")[1])["clients"]

    def copy_certificates(self, nodes=None):
        """Returns when the nodes use them."""
        def loads(node):
            return min(node.log().count("certificate_loaded for=" + whom) for whom in ("nodes", "clients"))
        before = {node: loads(node) for node in nodes or self.cluster.nodes.values()}
        for node, count in before.items():
            # All files change at once, as with a secret of Kubernetes.
            copy = shutil.copytree(self.certs / ("node-%d" % node.id), "%s-tls-%d" % (node.data_dir, count))
            link = os.path.join(node.data_dir, "tls.new")
            os.symlink(copy, link)
            os.rename(link, os.path.join(node.data_dir, "tls"))
        wait_until("the certificates are loaded", lambda: all(loads(node) > count for node, count in before.items()), 60)

    def wait_links(self, encrypted):
        def fit(node, other):
            words = "node=%d direction=out lane=data" % other.id
            return [line for line in node.log().splitlines() if words in line][-1].endswith("tls=%d" % encrypted)
        nodes = self.cluster.nodes.values()
        wait_until("all links fit peers.tls", lambda: all(fit(a, b) for a in nodes for b in nodes if a is not b), 60)

    def encrypt(self, tls="required"):
        self.run("cluster cert --dir certs")
        self.copy_certificates()
        self.set("peers.tls=required tls=" + tls)
        self.wait_links(True)

    # ---- as a client of another make ----

    def context(self, client=None):
        context = ssl.create_default_context(cafile=self.authority)
        if client is not None:
            context.load_cert_chain(*(self.certs / ("client-" + client) / name for name in ("client.crt", "client.key")))
        return context

    def connect(self, node, context):
        """@context None: in plaintext."""
        client = node.client(60)
        if context is not None:
            client.socket = context.wrap_socket(client.socket, server_hostname="127.0.0.1")
        client.call(native.HELLO)
        return client

    def greets(self, node, context):
        try:
            self.connect(node, context).close()
            return True
        except OSError:
            return False

    def http_port(self, node):
        return int(pathlib.Path(node.data_dir, "addresses").read_text().rsplit(":", 1)[1])

    def get(self, node, path, context, body=None):
        url = "%s://127.0.0.1:%d%s" % ("https" if context else "http", self.http_port(node), path)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
        try:
            return opener.open(url, body, 60).read().decode()
        except urllib.error.HTTPError as e:
            return "%d %s" % (e.code, e.read().decode())
