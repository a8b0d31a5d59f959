"""The faults. Each begins on some nodes and returns what ends it. What it did goes into the history as a text."""
import errno
import time

from cluster import NODES_MAX, NODES_MIN
from network import PARTITIONS, alone
from waiting import wait_until

READY_LIMIT_S = 30
MOST_LOST = (600, 15000, 0, 0, 0)


def start_all(nodes):
    for node in nodes:
        node.start()


def kill(cluster, nodes, rng):
    """kill -9; half of the times many of the last answers to clients are lost before it, so that clients send again"""
    silent = rng.random() < 0.5
    if silent:  # not all answers: others must go on, so that the next leader learns that these records are committed
        cluster.set_links({(node.number, 0): MOST_LOST for node in nodes})
        time.sleep(rng.uniform(0.1, 0.6))
    for node in nodes:
        node.kill()
    if silent:
        cluster.set_links({})
    return "kill -9, last answers lost" if silent else "kill -9", lambda: start_all(nodes)


def stop(cluster, nodes, rng):
    """an orderly stop"""
    for node in nodes:
        node.stop()
    return "orderly stop", lambda: start_all(nodes)


def pause(cluster, nodes, rng):
    """SIGSTOP, later SIGCONT"""
    for node in nodes:
        node.pause()
    return "SIGSTOP", lambda: [node.resume() for node in nodes]


def restart(cluster, nodes, rng):
    """all nodes stop and start again, one after the other"""
    for node in list(cluster.nodes):
        node.stop()
        node.start()
        wait_serves(node)
    return "rolling restart", lambda: None


def wait_serves(node):
    wait_until("it serves", lambda: node.serves or not node.alive(), READY_LIMIT_S, fail=None)


def partition(cluster, nodes, rng):
    """nodes or clients cannot reach each other: one node, halves, one way, a bridge, a ring, clients from a node"""
    pattern = rng.choice((alone, *PARTITIONS))
    links = pattern([node.number for node in cluster.nodes], (nodes or cluster.nodes)[0].number if pattern is alone else rng)
    cluster.set_links(links)
    names = {0: "clients", **{node.number: node.name for node in cluster.nodes}}
    text = ", ".join("%s-%s" % (names[a], names[b]) for a, b in sorted(links))
    return "%s: cut %s" % (pattern.__name__, text), lambda: cluster.set_links({})


def slow(cluster, nodes, rng):
    """links delay, lose or repeat packets, or carry little"""
    kind, link = rng.choice([("delay", (0, rng.randrange(5000, 200000), rng.randrange(1, 50000), 0, 0)),
                             ("loss", (rng.randrange(10, 300), 0, 0, 0, 0)),
                             ("repetition", (0, 1000, 5000, rng.randrange(50, 500), 0)),
                             ("200 kB/s", (0, 0, 0, 0, 200000))])
    numbers = {node.number for node in nodes}
    for node in nodes:
        node.impaired = True
    cluster.set_links({(a, b): link for a in cluster.network.ports for b in cluster.network.ports
                       if a in numbers or b in numbers})

    def end():
        for node in nodes:
            node.impaired = False
        cluster.set_links({})
    return "%s %s" % (kind, link), end


def power(cluster, nodes, rng):
    """the power fails: what was not synced is lost"""
    disks = [disk for node in nodes for disk in node.disks]
    for disk in disks:
        disk.cut_power()
    for node in nodes:
        node.kill()

    def end():
        for disk in disks:
            disk.restore_power()
        start_all(nodes)
    return "power loss", end


def impair(cluster, nodes, impaired):
    for node in nodes:
        node.impaired = impaired
    cluster.note_health()


def full(cluster, nodes, rng):
    """the disk is full"""
    impair(cluster, nodes, True)
    for node in nodes:
        node.disk.fill()

    def end():
        for node in nodes:
            node.disk.empty()
        impair(cluster, nodes, False)
    return "full disk", end


def eio(cluster, nodes, rng):
    """writes and syncs fail; the node must end itself"""
    impair(cluster, nodes, True)
    for node in nodes:
        node.set_faults(error=errno.EIO)

    def end():
        for node in nodes:
            node.kill()
            node.set_faults(error=0)
        impair(cluster, nodes, False)
        start_all(nodes)
    return "writes fail with EIO", end


def flip(cluster, nodes, rng):
    """a bit on the disk flips; always on the oldest node, because the others must have the data"""
    node = cluster.nodes[0]
    node.kill()
    node.rotten = True
    cluster.flipped.add(node.name)
    where = node.disk.flip_bit(rng)
    return "bit flipped on %s: %s" % (node.name, where), node.start


def clock(cluster, nodes, rng):
    """the wall clock steps, drifts, or jumps to and fro; the monotonic clock does not"""
    kind = rng.choice(("step", "drift", "to and fro"))
    ns = int(rng.choice((-1, 1)) * 10 ** rng.uniform(7, 13))  # 10 ms to 3 hours
    for node in nodes:
        if kind == "drift":
            node.set_faults(drift=rng.choice((-1, 1)) * rng.randrange(1000, 500000), since=time.monotonic_ns())
        else:
            node.set_faults(offset=ns)

    def end():
        for i in range(20 if kind == "to and fro" else 0):
            for node in nodes:
                node.set_faults(offset=ns * (i % 2))
            time.sleep(rng.uniform(0, 0.2))
        for node in nodes:
            node.set_faults(offset=0, drift=0)
    return "clock: %s%s" % (kind, "" if kind == "drift" else " by %.3f s" % (ns / 1e9)), end


def member(cluster, nodes, rng):
    """a node joins, or one is decommissioned, so that there are three to five; its replicas move during the next faults"""
    leaving = [node for node in cluster.nodes if node.leaving]
    staying = len(cluster.nodes) - len(leaving)
    if len(cluster.nodes) < NODES_MAX and (staying <= NODES_MIN or leaving or rng.random() < 0.7):
        node = cluster.join()
        return "%s joins" % node.name, lambda: wait_serves(node)
    node = (leaving or nodes or cluster.nodes)[0]
    node.leaving = True
    cluster.ask("node", "decommission", str(node.id), "--yes", timeout="5s")  # if it fails, the next one asks again
    return "%s is decommissioned" % node.name, lambda: None


FAULTS = {f.__name__: f for f in (kill, stop, pause, restart, partition, slow, power, full, eio, flip, clock, member)}
NO_TARGETS = (restart, flip)  # they choose for themselves
