#!/usr/bin/env python3
"""What Cairn tells an operator to do after a failure works: repair_advice.py BUILD_DIR SCENARIO"""

import contextlib
import os
import re
import shutil
import socket
import struct
import subprocess
import sys
import threading
import urllib.error
import urllib.request
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from cairntest import Cairn, Cluster, check, wait_until
from cairntest.cluster import free_ports

HOOK = Path(__file__).resolve().parents[2] / "deploy" / "node-hook"
RECORDS = "".join(f"{i}\n" for i in range(100))


def write_and_wait(cairn, node):
    """Returns when the peers have heard how far the logs of `node` have got."""
    known = Path(cairn.cluster.nodes[2].data_dir, "starts")
    cairn.until(f"node undrain {node.id} --wait")
    for _ in range(3):
        before = known.read_bytes()
        for partition in range(4):
            cairn.until(f"produce --topic t --partition {partition}", stdin=RECORDS)
        wait_until("node 2 stores the progress of its peers", lambda old=before: known.read_bytes() != old, 60)


def expect_refusal(node):
    size = len(node.log())
    node.start()
    check(node.wait_exit(60) == 2 and "node_refused" in node.log()[size:], node.log()[size:])


def old_copy_of_one_disk(build_dir):
    with Cluster(os.path.join(build_dir, "node", "cairnd"), 3, shards=2) as cluster:
        node = cluster.nodes[1]
        first, disk, old, newest = (Path(cluster.dir, name) for name in ("first", "disk", "old", "newest"))
        first.mkdir()
        disk.mkdir()
        node.config["log.dirs"] = f"{first},{disk}"
        cluster.start()
        cluster.wait_formed(limit_s=120)
        cairn = Cairn(cluster)
        cairn.run("topic create t --partitions 4")
        node.term()
        shutil.copytree(disk, old)

        def mount_old_copy():
            node.start()
            write_and_wait(cairn, node)
            node.term()
            disk.rename(newest)
            old.rename(disk)
            expect_refusal(node)

        mount_old_copy()
        for peer in (2, 3):  # it stays refused without the nodes that know better
            cluster.nodes[peer].term()
        for _ in range(3):
            expect_refusal(node)
        for peer in (2, 3):
            cluster.nodes[peer].start()
        disk.rename(old)
        newest.rename(disk)

        mount_old_copy()  # the node works with the right disk, and refuses the old one again
        (log,) = disk.glob("shard-*")
        shutil.rmtree(log)
        log.mkdir()
        cairn.until("node replace 1 --yes")
        node.start()
        write_and_wait(cairn, node)
        cairn.until("cluster check")


def run_stop_hook(cairn, node):
    path = os.pathsep.join([str(Path(cairn.program).parent), os.environ["PATH"]])
    environment = {**cairn.environment, "PATH": path, "CAIRN_BOOTSTRAP": f"unix:{node.data_dir}/admin.sock"}
    command = [HOOK, "stopping", str(node.id)]
    return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)


def answer_probes(listener, node):
    """See proto/native/listener_probe.h."""
    with contextlib.suppress(OSError):
        while True:
            with listener.accept()[0] as connection, contextlib.suppress(ConnectionError):
                connection.recv(8)
                connection.sendall(b"\xc7CN!" + struct.pack("<II", node, 0))


def silent_node(build_dir):
    """To its peers, a suspended node looks like one behind a broken network."""
    with Cluster.started(build_dir) as cluster:
        cairn = Cairn(cluster, bootstrap=cluster.nodes[1].address)
        cairn.run("topic create t --partitions 3")
        cluster.nodes[3].stop()
        printed = cairn.until("cluster check", 1, "node 3 does not answer")
        check(not re.search(r"\bstart |decommission|node replace", printed), printed)

        hook = run_stop_hook(cairn, cluster.nodes[2])
        check(hook.returncode == 1 and "would go offline" in hook.stderr, str(hook))
        cairn.until("node undrain 2 --dry-run --json", 0, '"drained": false')
        check("why=drained" not in cluster.nodes[2].log(), "the drain has moved leaderships")
        cairn.until("node drain 2")  # without --wait it only has to move leaderships, which it can

        cluster.nodes[3].cont()
        cairn.until("node undrain 3 --wait")
        cluster.nodes[3].term()
        cairn.until("cluster check", 1, "cairn node decommission 3")

        # If a firewall resets connections to the peer port, the node seems stopped, but its client port answers.
        host, port = cluster.nodes[3].address.rsplit(":", 1)
        with socket.create_server((host, int(port))) as listener:
            threading.Thread(target=answer_probes, args=(listener, 3), daemon=True).start()
            printed = cairn.until("cluster check", 1, "node 3 answers on its client port")
            check(not re.search(r"\bstart |decommission|node replace", printed), printed)


def majority_lost(build_dir):
    with Cluster.started(build_dir) as cluster:
        cairn = Cairn(cluster)
        cairn.run("topic create t --partitions 3")
        cairn.run("produce --topic t", stdin=RECORDS)
        cairn.until("node undrain 3 --wait")
        for number in (1, 2):
            cluster.nodes[number].kill()

        # systemd runs this before it restarts a node that has crashed
        hook = run_stop_hook(cairn, cluster.nodes[1])
        check(hook.returncode == 0 and "is not running" in hook.stdout, str(hook))

        cairn.until("partition recover --all --accept-data-loss --yes")
        cairn.until("partition list --leaderless")
        for _ in range(2):
            cluster.add_node().start()
        wait_until("the new nodes have joined", lambda: cairn.attempt("node list").stdout.count("alive") == 3, 120)
        for number in (1, 2):
            cairn.run(f"node decommission {number} --yes --wait", says="was removed")
        cairn.until("cluster check")


def expect_not_joined(cluster, node, http_port):
    alone = Cairn(cluster, bootstrap=node.address, timeout="1s")
    local = Cairn(cluster, bootstrap=f"unix:{node.data_dir}/admin.sock", timeout="1s")
    questions = [(alone, line) for line in ("group list", "node list", "cluster check", "cluster describe")]
    for cairn, line in [*questions, (alone, "topic list"), (local, "topic list")]:
        printed = cairn.until(line, None, "has not joined a cluster yet")
        check("recover" not in printed and "No consumer groups" not in printed, printed)
    alone.run("group list", 1)
    alone.until("cluster check", None, "is its certificate installed?)")
    try:
        urllib.request.urlopen(f"http://127.0.0.1:{http_port}/api/v1/groups", timeout=60).close()
        check(False, "the HTTP API has listed the groups")
    except urllib.error.HTTPError as e:
        check(e.code == 503 and b"has not joined a cluster yet" in e.read(), str(e))


def lost_certificate(build_dir):
    with Cluster.started(build_dir) as cluster:
        cairn = Cairn(cluster)
        node = cluster.nodes[2]

        def install_certificate(n):
            shutil.copytree(Path(cluster.dir, "certs", f"node-{n.id}"), Path(n.data_dir, "tls"), dirs_exist_ok=True)

        cairn.run("cluster cert --dir certs")
        for each in cluster.nodes.values():
            install_certificate(each)
        for mode in ("preferred", "required"):
            cairn.until(f"config alter peers.tls={mode}")
        cairn.run("topic create t --partitions 1")
        cairn.run("produce --topic t", stdin=RECORDS)
        cairn.run("consume --topic t --group billing --from-beginning --count 100")
        node.kill()
        shutil.rmtree(node.data_dir)
        cairn.until("node replace 2 --yes")
        (http_port,) = free_ports(1)
        node.start([f"--http.listen=127.0.0.1:{http_port}"])
        expect_not_joined(cluster, node, http_port)
        for _ in range(8):  # the first node to be asked is chosen at random
            done = cairn.attempt("group list --timeout 3s")
            check(done.returncode != 0 or "billing" in done.stdout, str(done))
        check("recover" not in cairn.until("cluster check", 1, "with its certificate"), "advice to recover")
        install_certificate(node)
        Cairn(cluster, bootstrap=node.address).until("group list", says="billing")


def asks_for_nodes(cairn, line):
    done = cairn.attempt(line)
    check(done.returncode != 0, f"`{line}` describes an empty cluster: {done.stdout}")
    return "start the other nodes" in done.stderr


def waiting_for_leader(build_dir):
    """After a power cut, nodes without a leader must not sound as if the cluster or its data were gone."""
    with Cluster.started(build_dir, nodes=5) as cluster:
        Cairn(cluster).run("topic create t --partitions 1")
        cluster.power_cut()
        node = cluster.nodes[1]
        node.start()
        cluster.nodes[2].start()
        wait_until("node 1 has asked node 2 for the metadata", lambda: "join_delayed" in node.log(), 120)
        printed = node.log()
        local = Cairn(cluster, bootstrap=f"unix:{node.data_dir}/admin.sock", timeout="4s")
        for line in ("cluster describe", "node list", "group list", "topic list"):
            done = local.attempt(line)
            printed += done.stdout + done.stderr
        check(not re.search("not formed|not joined|lost its metadata|0 topics", printed), printed)
        for line in (
            *(f"{noun} describe" for noun in ("config", "backup", "erase")),
            "client list",
            "cluster upgrade",
            "partition list --under-replicated",
            "rebalance status",
        ):
            wait_until(f"`{line}` names the remedy", lambda line=line: asks_for_nodes(local, line), 120)
        wait_until(
            "the check names the missing nodes", lambda: "missing nodes: " in local.attempt("cluster check").stdout
        )
        cluster.restart_all()
        Cairn(cluster).until("topic describe t")


def emptied_bucket(build_dir):
    with Cluster.started(build_dir) as cluster:
        cairn = Cairn(cluster)
        bucket = Path(cluster.dir, "backup")
        turn_on = f"config alter bucket.url=file://{bucket}"
        cairn.run("topic create t --partitions 3")
        cairn.run("produce --topic t", stdin=RECORDS)
        cairn.until(turn_on)
        cairn.until("backup now")
        bucket.rename(Path(cluster.dir, "gone"))
        bucket.mkdir()
        cairn.attempt("backup now --timeout 2s")
        cairn.until("cluster check", 1, "set bucket.url again to the same value to start a new backup.")
        cairn.until(turn_on)
        cairn.until("backup now")
        cairn.until("backup describe", says="running")

        member = cairn.start("consume --topic t --group g --from-beginning --follow", stdout=subprocess.PIPE)
        member.stdout.readline()
        cairn.until("group reset-offsets g --topic t --to-earliest --execute", 1, "group g: the group has members")
        member.kill()
        cluster.nodes[3].kill()
        wait_until("node 3 is unknown", lambda: re.search(r"3 +unknown", cairn.attempt("backup describe").stdout), 120)
        cluster.nodes[2].kill()
        cairn.until("group lag g --timeout 3s", None, "coordinator")


if __name__ == "__main__":
    SCENARIOS = (old_copy_of_one_disk, silent_node, majority_lost, lost_certificate, waiting_for_leader, emptied_bucket)
    {scenario.__name__: scenario for scenario in SCENARIOS}[sys.argv[2]](sys.argv[1])
