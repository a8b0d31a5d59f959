"""What the Python tests share: a cluster of real nodes, the `cairn` command, and checks that wait for a condition.

    with Cluster.started(build_dir, nodes=3, config={"log.max.bytes": "1G"}) as cluster:
        cairn = Cairn(cluster)
        cairn.run("topic create orders --partitions 1")
        cairn.run("produce orders", stdin="first\\n")
        cluster.nodes[1].kill()
        cairn.until("consume orders", says="first")

Unless a test names a node, each request goes to the next one (`Cluster.next_node()`). That node may not yet have
applied what the previous one acknowledged, so wait for a condition instead of reading once.

A script finds the package by adding the folder `tests` to `sys.path`. Only the standard library is needed.
"""

from . import native
from .cluster import ALARMS, UNCOMPRESSED, Checker, Cluster, Node, check, fail, free_ports, say, tell
from .command import Cairn
from .waiting import SCALE, Deadline, TestFailure, wait_until

__all__ = [
    "ALARMS",
    "SCALE",
    "UNCOMPRESSED",
    "Cairn",
    "Checker",
    "Cluster",
    "Deadline",
    "Node",
    "TestFailure",
    "check",
    "fail",
    "free_ports",
    "native",
    "say",
    "tell",
    "wait_until",
]
