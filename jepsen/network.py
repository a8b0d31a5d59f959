"""The network of a run: one namespace for each node, and one for the clients (port 0, where this program lives). Every
packet goes through native/switch.c."""
import os
import subprocess
import threading

MTU = 1500
# The switch does the work of all nodes' networks. With only one process's share of a busy machine, it delays all packets
# for seconds: a fault that is in no history.
SWITCH_NICE = -20
NOTHING = (0, 0, 0, 0, 0)
CUT = (1000, 0, 0, 0, 0)
FAR = (0, 15000, 0, 0, 0)  # between clients and nodes, so that many answers are on their way when a fault strikes


def address(port):
    return "10.99.0.%d" % (port + 1)


class Network:
    def __init__(self, switch, nodes):
        self.ports = range(nodes + 1)
        self.links = {}
        self.asked = {}  # owner -> links
        self.to_clients = FAR
        self.lock = threading.Lock()
        for port in self.ports[1:]:
            subprocess.run(["ip", "netns", "add", "n%d" % port], check=True)
        self.process = subprocess.Popen([switch, "/proc/self/ns/net"] + [self.namespace(p) for p in self.ports[1:]],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
        if self.process.stdout.readline() != "ready\n":
            raise RuntimeError("the switch did not start")
        try:
            os.setpriority(os.PRIO_PROCESS, self.process.pid, SWITCH_NICE)
        except PermissionError:
            print("jepsen: the switch cannot get a higher priority without CAP_SYS_NICE, so load can stall the network", flush=True)
        for port in self.ports:
            where = ["ip"] if port == 0 else ["ip", "-n", "n%d" % port]
            subprocess.run(where + ["address", "add", address(port) + "/24", "dev", "net0"], check=True)
            subprocess.run(where + ["link", "set", "net0", "up", "mtu", str(MTU)], check=True)
            subprocess.run(where + ["link", "set", "lo", "up"], check=True)
        self.set({})

    @staticmethod
    def namespace(port):
        return "/run/netns/n%d" % port

    def set(self, links, owner=None):
        """@links: {(from, to): (loss permille, delay us, jitter us, repeat permille, bytes per second)}; all others work
        well. They replace only those of the same @owner, so that faults can overlap."""
        with self.lock:
            self.asked[owner] = links
            links = {pair: link for each in self.asked.values() for pair, link in each.items()}
            for a in self.ports:
                for b in self.ports:
                    wanted = links.get((a, b), NOTHING if a and b else self.to_clients)
                    if a != b and wanted != self.links.get((a, b)):
                        self.process.stdin.write("%d %d %d %d %d %d %d\n" % (a, b, *wanted))
                        if self.process.stdout.readline() != "ok\n":
                            raise RuntimeError("the switch has ended")
                        self.links[a, b] = wanted

    def tell(self, word, a, b, value):
        """The switch's command "mtu" or "forget", for packets from @a to @b."""
        with self.lock:
            self.process.stdin.write("%s %d %d %d\n" % (word, a, b, value))
            if self.process.stdout.readline() != "ok\n":
                raise RuntimeError("the switch has ended")

    def bring_clients_near(self):
        """Removes the delay between clients and nodes, which would slow down a client that retries without a pause."""
        self.to_clients = NOTHING
        self.set({})

    def close(self):
        self.process.stdin.close()
        self.process.wait()


def halves(nodes, rng):
    """Two groups that do not hear each other."""
    nodes = rng.sample(nodes, len(nodes))
    one = set(nodes[:len(nodes) // 2])
    return {(a, b): CUT for a in nodes for b in nodes if (a in one) != (b in one)}


def alone(nodes, victim):
    """One node and the others do not hear each other."""
    return {(a, b): CUT for a in nodes for b in nodes if (a == victim) != (b == victim)}


def one_way(nodes, rng):
    """One node is heard but does not hear, or the other way round."""
    victim, deaf = rng.choice(nodes), rng.random() < 0.5
    return {(n, victim) if deaf else (victim, n): CUT for n in nodes if n != victim}


def bridge(nodes, rng):
    """Two groups that only one node can reach, both of them."""
    nodes = rng.sample(nodes, len(nodes))
    middle, rest = nodes[0], nodes[1:]
    one = set(rest[:len(rest) // 2])
    return {(a, b): CUT for a in rest for b in rest if (a in one) != (b in one)}


def ring(nodes, rng):
    """Each node hears only its neighbours. With three nodes: each hears one of the others."""
    nodes = rng.sample(nodes, len(nodes))
    n = len(nodes)
    near = {(nodes[i], nodes[(i + 1) % n]) for i in range(n)}
    if n > 3:
        near |= {(b, a) for a, b in near}
    return {(a, b): CUT for a in nodes for b in nodes if a != b and (a, b) not in near}


def from_clients(nodes, rng):
    """The clients cannot reach one node, but the others can."""
    victim = rng.choice(nodes)
    return {(0, victim): CUT, (victim, 0): CUT}


PARTITIONS = (halves, one_way, bridge, ring, from_clients)
