"""The workload "reach": clients or peers cannot reach one node, and an operator drains and restarts nodes meanwhile.
Beside the producers of the workload "sick", a transactional one runs, and new ones keep connecting with TLS."""

import argparse
import json
import os
import random
import re
import shutil
import subprocess
import threading
import time
from pathlib import Path

import sick
from checkers.sick import NAMING_S
from cluster import CLIENT, KAFKA, Cluster, Node
from cluster import FAULTS as CLOCK_PAGE
from network import CUT, Network, address, alone
from operations import say
from operations.clients import Client, Clients

KAFKA_TLS = 9093
NOWHERE = address(200)  # in the run's own network, where no node has it
AWAY_S, BACK_S = 2, 5
DAY_S = 86400
EXPIRES_IN_S = 5
CLIENT_TIMEOUTS_S = 75  # librdkafka waits 60 s for a connection that has fallen silent
RESIGNS = re.compile(r"leaders_resigned .*|node_degraded .*why=(?:links_\w+|fenced)")


def resignations(node: Node) -> list[str]:
    return RESIGNS.findall(Path(node.log_path).read_text(errors="replace"))


def certificates(cluster: Cluster) -> Path:
    return Path(cluster.folder.path, "certs")


def issue(cluster: Cluster, nodes: list[Node], *options: str, age_s: int = 2 * DAY_S) -> None:
    """Writes certificates as if that had been done @age_s ago. The nodes notice them by themselves."""
    page = Path(cluster.folder.disks, "issuer.faults")
    page.write_bytes(CLOCK_PAGE.pack(-age_s * 10**9, 0, 0, 0, 0, 0))
    names = [f"--node={node.id}={address(node.number)}" for node in nodes]
    command = [cluster.cairn, "cluster", "cert", f"--dir={certificates(cluster)}", *names, *options]
    environment = {**os.environ, "LD_PRELOAD": cluster.preload, "CAIRN_JEPSEN_FAULTS": str(page)}
    subprocess.run(command, env=environment, check=True, stdout=subprocess.DEVNULL)


def restart(node: Node) -> None:
    node.stop()
    node.start()


def kafka_port(_cluster: Cluster, node: Node, _rng: random.Random) -> sick.End:
    """a firewall drops the packets of its Kafka ports"""

    def change(verb: str) -> None:
        rule = ["ip", "rule", verb, "ipproto", "tcp", "sport", f"{KAFKA}-{KAFKA_TLS}", "blackhole"]
        subprocess.run(["nsenter", f"--net={Network.namespace(node.number)}", *rule], check=True)

    change("add")
    return lambda: change("delete")


def advertised(_cluster: Cluster, node: Node, _rng: random.Random) -> sick.End:
    """it restarts, and advertises an address that nobody has"""

    def end() -> None:
        del node.config["advertised.listeners"]
        restart(node)

    node.config["advertised.listeners"] = f"kafka@{NOWHERE}:{KAFKA},secure@{NOWHERE}:{KAFKA_TLS}"
    restart(node)
    return end


def expired(cluster: Cluster, node: Node, _rng: random.Random) -> sick.End:
    """its certificate expires"""
    issue(cluster, [node], "--renew", "--days=1", age_s=DAY_S - EXPIRES_IN_S)
    return lambda: issue(cluster, [node], "--renew")


def cut_links(cluster: Cluster, node: Node, _rng: random.Random) -> sick.End:
    """it loses one of two peers, or two of four"""
    links = sick.peer_links(cluster, node, "out")[len(cluster.nodes) // 2 :]
    return sick.set_links(cluster, dict.fromkeys(links + [(b, a) for a, b in links], CUT))


def flapping(cluster: Cluster, node: Node, _rng: random.Random) -> sick.End:
    """its network is away for 2 s of every 7"""
    over = threading.Event()

    def flap() -> None:
        while not over.is_set():
            cluster.set_links(alone([0, *(each.number for each in cluster.nodes)], node.number))
            over.wait(AWAY_S)
            cluster.set_links({})
            over.wait(BACK_S)

    def end() -> None:
        over.set()
        thread.join()

    thread = threading.Thread(target=flap, daemon=True)
    thread.start()
    return end


def control(_cluster: Cluster, _node: Node, _rng: random.Random) -> sick.End:
    """nothing is wrong, so no node may resign or be named"""
    return lambda: None


FAULTS = {
    "control": sick.Fault(control, ()),
    "cut_links": sick.Fault(cut_links, ("link_cut",), 35),
    "flapping": sick.Fault(flapping, ("node_flapping",), 20),
    "kafka_port": sick.Fault(kafka_port, ("listener_unreachable",), CLIENT_TIMEOUTS_S),
    "advertised": sick.Fault(advertised, ("listener_unreachable",), CLIENT_TIMEOUTS_S),
    "expired": sick.Fault(expired, ("certificate_invalid",), 35),
}


class Reach(sick.Run):
    key_bytes = 200  # all records stay until the end, and must fit into the logs

    def __init__(self, args: argparse.Namespace, cluster: Cluster, clients: Clients, seed: int) -> None:
        super().__init__(args, cluster, clients, seed)
        self.producers.append(clients.by_name["librdkafka-transactional"])
        self.newcomer = clients.by_name["newcomer"] = Client(clients, "librdkafka", "newcomer", "newcomer")
        shutil.rmtree(certificates(cluster), ignore_errors=True)
        issue(cluster, cluster.nodes)
        for node in cluster.nodes:
            own = address(node.number)
            node.config["kafka.listeners"] = f"kafka@{own}:{KAFKA},secure@{own}:{KAFKA_TLS}"
            node.config["tls.dir"] = certificates(cluster) / f"node-{node.id}"

    def cairn(self, via: Node, *words: object) -> tuple[int, dict]:
        """Returns the exit status, and what the command has printed."""
        command = [self.cluster.cairn, *map(str, words), "--json", "-b", f"{address(via.number)}:{CLIENT}"]
        done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
        return done.returncode, json.loads(done.stdout or "{}")

    def start_newcomers(self) -> None:
        setting = ("config", "alter", "listener.secure.tls=required")
        self.clients.wait("TLS is required", lambda: self.cairn(self.cluster.nodes[0], *setting)[0] == 0)
        authority = certificates(self.cluster) / "nodes-ca.crt"
        self.newcomer.tell("start", "newcomer", self.cluster.bootstrap(KAFKA_TLS), str(authority))
        self.producers.append(self.newcomer)
        self.clients.threads.append(threading.Thread(target=self.produce, args=(self.newcomer,), daemon=True))
        self.clients.threads[-1].start()
        self.wait_written()

    def leaders_moved(self, node: Node, event: str) -> int:
        lines = Path(node.log_path).read_text(errors="replace").splitlines()
        return sum(event in line and "why=link_cut" not in line for line in lines)

    def maintain(self, node: Node, witness: Node, must_succeed: bool) -> None:
        """Restarts @node if its drain allows that."""
        dry_runs = [self.cairn(via, "node", "drain", node.id, "--dry-run")[0] for via in self.cluster.nodes]
        before = self.leaders_moved(node, "leaders_left")
        status, _ = self.cairn(witness, "node", "drain", node.id, "--wait")
        _, state = self.cairn(witness, "node", "undrain", node.id, "--dry-run")
        moved = self.leaders_moved(node, "leaders_left") > before
        facts = {"dry_runs": dry_runs, "drained": state.get("drained"), "moved": moved, "must_succeed": must_succeed}
        self.record("operator", "ok" if status == 0 else "fail", "drain", node.id, **facts)
        say(f"the drain of {node.name} exits with {status}: {facts}")
        if status == 0:
            restart(node)
            self.clients.wait(f"{node.name} serves", lambda: node.serves)
            self.cairn(witness, "node", "undrain", node.id, "--wait")
            self.clients.wait("it is undrained", lambda: self.cairn(witness, "node", "undrain", node.id)[0] == 0)

    def endure(self, name: str, node: Node) -> None:
        fault, witness = FAULTS[name], self.others(node)[0]
        with self.sick(name, fault, node):
            self.watch(witness, NAMING_S)
            given_back = [self.leaders_moved(other, "leaders_given_back") for other in self.others(node)]
            self.watch(witness, max(sick.FAULT_LEAST_S, fault.limit_s + 5) - NAMING_S)
            if fault.codes and given_back != [self.leaders_moved(n, "leaders_given_back") for n in self.others(node)]:
                self.cluster.unexpected[f"{name}: leaderships were given back although the fault lasted"] += 1
            _, report = self.cairn(witness, "cluster", "check")
            self.record("operator", "info", "advice", [finding["fix"] for finding in report.get("findings", [])])
            self.maintain(witness, self.others(node)[1], must_succeed=name not in {"cut_links", "flapping"})
            self.maintain(node, witness, must_succeed=True)
            time.sleep(fault.limit_s if fault.codes else 0)

    def all_nodes_lead(self) -> bool:
        time.sleep(1)
        return all(self.leads(node) for node in self.cluster.nodes)

    def strike(self) -> None:
        self.start_newcomers()
        nodes = self.rng.sample(self.cluster.nodes, len(self.cluster.nodes))
        for turn, name in enumerate(self.args.faults):
            node = nodes[turn % len(nodes)]
            healthy = self.cluster.nodes if name == "control" else self.others(node)
            # Leaderships that return to the previous faulty node must not be taken for those of the next one.
            self.clients.wait("every node leads a partition", self.all_nodes_lead)
            before = {each: len(resignations(each)) for each in healthy}
            self.endure(name, node)
            for each in healthy:
                for line in resignations(each)[before[each] :]:
                    self.cluster.unexpected[f"{name}: {each.name} has no fault, but logs: {line}"] += 1
            self.wait_written()
