"""What a node needs from its machine: system calls under systemd, a socket in data.dir, and addresses in a pod."""

import json
import os
import re
import socket
import subprocess
import sys
from pathlib import Path

from cairntest import Cairn
from cluster import Cluster, check, wait_until
from locksmith import own_network
from monitoring import scrape

DEPLOY = Path(__file__).resolve().parents[2] / "deploy"
SKIPPED = 77
# The functions of libc that make a system call of systemd's group @resources.
RESOURCE_CALLS = {
    "nice": "setpriority",
    "setrlimit": "prlimit64",
    "pthread_setaffinity_np": "sched_setaffinity",
    "pthread_setschedparam": "sched_setscheduler",
    **{name: name for name in ("setpriority", "sched_setaffinity", "sched_setparam", "sched_setscheduler")},
}


def unit_allows_system_calls(env):
    symbols = subprocess.check_output(["nm", "--dynamic", "--undefined-only", env.cairnd], text=True)
    imported = re.findall(r"U (\w+?)(?:64)?(?:@|$)", symbols, re.M)
    needed = {RESOURCE_CALLS[name] for name in imported if name in RESOURCE_CALLS}
    filters = re.findall(r"^SystemCallFilter=(.*)", (DEPLOY / "systemd/cairnd.service").read_text(), re.M)
    check("setpriority" in needed, f"no thread lowers its priority; cairnd imports {imported}")
    check(needed <= set(filters[-1].split()), f"the unit forbids some of {needed}")


def admin_socket_comes_late(env):
    with Cluster(env.cairnd, nodes=1) as cluster:
        node = cluster.nodes[1]
        cluster.start()
        cluster.wait_formed(1)
        check(node.term() == 0, "the node did not stop in order")
        path = Path(node.data_dir, "admin.sock")
        path.mkdir()  # like a full disk, this makes bind() fail
        node.start()
        wait_until("the node says that the socket is missing", lambda: "admin_socket_missing" in node.log(), 60)
        path.rmdir()
        Cairn(cluster, bootstrap=f"unix:{path}").until("topic list")
        check(node.term() == 0 and not path.exists(), "the node did not stop in order")


def pod_addresses(env):
    """With the chart's listeners, every port of a node is open at its pod's address."""
    if not own_network() or not Path("/proc/net/if_inet6").exists():
        print("skipped: this needs a network namespace with IPv6")
        sys.exit(SKIPPED)
    for address, host in ("127.0.0.1", "127.0.0.1"), ("::1", "[::1]"):
        pod = {"POD_IP": address, "HOST": host, "EXTERNAL_HOST": host, "POD_NUMBER": "1"}
        script = ["bash", "-c", '. "$0" && print_listeners', DEPLOY / "helm/cairn/files/configure.sh"]
        lines = subprocess.check_output(script, env=os.environ | pod, text=True).splitlines()
        flags = [f"--{line.replace(' = ', '=')}" for line in lines] + [
            f"--cluster.seeds=1@{host}:7500",
            "--insecure=true",
        ]
        with Cluster(env.cairnd, nodes=1) as cluster:
            node = cluster.nodes[1]
            replaced = tuple(flag.split("=")[0] + "=" for flag in flags)
            command = [word for word in node.command() if not word.startswith(replaced)] + flags
            node.command = lambda _, command=command: command
            node.start()
            Cairn(cluster, bootstrap=f"{host}:7400").until("topic create t --replicas 1")
            for port in 7500, 9092, 9404, 17400, 19092:
                socket.create_connection((address, port), 60).close()


def targets_are_reachable(env):
    """/metrics/targets names a host on the network, whichever of the node's ports has one."""
    if not own_network():
        print("skipped: this needs a network namespace")
        sys.exit(SKIPPED)
    for host in "10.9.0.1", "10.9.0.2":
        subprocess.run(["ip", "address", "add", f"{host}/32", "dev", "lo"], check=True)
    for native, kafka, peer, wanted in (
        ("127.0.0.1", "10.9.0.1", "10.9.0.2", "10.9.0.1"),
        ("localhost", "10.9.0.1", "127.0.0.1", "10.9.0.1"),
        ("10.9.0.2", "10.9.0.1", "10.9.0.1", "10.9.0.2"),
        ("127.0.0.1", "127.0.0.1", "10.9.0.2", "10.9.0.2"),
        ("127.0.0.2", "127.0.0.3", "127.0.0.4", "127.0.0.2"),
    ):
        config = {
            "listeners": f"client@{native}:7400",
            "kafka.listeners": f"kafka@{kafka}:9092",
            "peer.listen": f"{peer}:7500",
            "cluster.seeds": f"1@{peer}:7500",
            "advertised.listeners": f"client@{native}:7400",
            "http.listen": "0.0.0.0:9404",
            "insecure": "true",
        }
        with Cluster(env.cairnd, nodes=1, config=config) as cluster:
            node = cluster.nodes[1]
            command = list({word.partition("=")[0]: word for word in node.command()}.values())
            node.command = lambda _, command=command: command
            node.start()
            wait_until(
                f"the target is on {wanted} with {config}",
                lambda node=node, host=wanted: json.loads(scrape(node, "/targets"))[0]["targets"] == [f"{host}:9404"],
                60,
            )


TESTS = {
    f.__name__: f for f in (unit_allows_system_calls, admin_socket_comes_late, pod_addresses, targets_are_reachable)
}
