"""When which fault strikes which nodes. Afterwards everything is healed."""
import threading

from faults import FAULTS, NO_TARGETS
from waiting import wait_until

SOON_SHARE = 1 / 3   # of the faults strike in the middle of the recovery from the last one
SOON_S = 0.5
PAUSE_S = 5.0        # on average, over all faults
HOLD_S = (0.2, 6.0)
TARGETS = ("one", "minority", "majority", "all", "leader", "coordinator", "metadata")
LATE_S = PAUSE_S / (1 - SOON_SHARE) - SOON_S / 4


class Schedule(threading.Thread):
    """@faults and @targets: names to choose from. @topic() names a topic that is written now, @groups the consumer groups."""

    def __init__(self, cluster, faults, targets, rng, topic, groups, known=FAULTS):
        super().__init__(daemon=True)
        self.cluster, self.names, self.ways, self.rng = cluster, faults, targets, rng
        self.topic, self.groups, self.known = topic, groups, known
        self.over = threading.Event()
        self.error = None

    # ---- whom it strikes ----

    def _leader(self, id):
        return [node for node in self.cluster.nodes if node.id == id]

    def _some(self, count):
        return self.rng.sample(self.cluster.nodes, count)

    def one(self):
        return self._some(1)

    def minority(self):
        return self._some((len(self.cluster.nodes) - 1) // 2)

    def majority(self):
        return self._some(len(self.cluster.nodes) // 2 + 1)

    def all(self):
        return self._some(len(self.cluster.nodes))

    def leader(self):
        """The leader of a partition."""
        topic = self.cluster.ask("topic", "describe", self.topic())
        return topic and self._leader(self.rng.choice(topic["partitions"])["leader"])

    def coordinator(self):
        """The leader of a consumer group."""
        group = self.cluster.ask("group", "describe", self.rng.choice(self.groups))
        return group and self._leader(group["coordinator"])

    def metadata(self):
        """The leader of the metadata group."""
        status = self.cluster.ask("cluster", "status")
        return status and self._leader(status["metadata_leader"])

    def targets(self):
        """A leader may not be known now; then it strikes any node."""
        return getattr(self, self.rng.choice(self.ways))() or self.one()

    # ---- the thread ----

    def run(self):
        try:
            pause_s = min(self.pause(), PAUSE_S)  # short runs need a fault too
            while self.names and not self.over.wait(pause_s):
                with self.cluster.machines:
                    self.strike(self.rng.choice(self.names))
                pause_s = self.pause()
        except Exception as e:  # noqa: BLE001: the runner reports it
            self.error = e

    def pause(self):
        if self.rng.random() < SOON_SHARE:
            return self.rng.uniform(0, SOON_S)
        return self.rng.expovariate(1 / LATE_S)

    def check_nodes(self):
        for node in self.cluster.nodes:
            node.check_alive()

    def strike(self, name):
        fault = self.known[name]
        self.check_nodes()
        nodes = [] if fault in NO_TARGETS else [node for node in self.targets() if node.alive()]
        record = self.cluster.recorder.add
        record("nemesis", "invoke", name, [node.name for node in nodes])
        text, end = fault(self.cluster, nodes, self.rng)
        record("nemesis", "info", name, [node.name for node in nodes], what=text)
        self.over.wait(self.rng.uniform(*HOLD_S))
        end()
        record("nemesis", "info", "end", name)

    def finish(self, limit_s=60):
        """Ends the last fault, and waits until all nodes serve. Returns the names of those that do not."""
        self.over.set()
        self.join()
        if self.error is not None:
            raise self.error

        def all_serve():
            self.check_nodes()
            return all(node.serves for node in self.cluster.nodes)

        wait_until("all nodes serve", all_serve, limit_s, 0.5, errors=(), fail=None)
        return [node.name for node in self.cluster.nodes if not node.serves]
