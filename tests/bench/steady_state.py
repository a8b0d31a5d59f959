"""Brings a cluster into the state of one that has run for months: its caches are full, and retention is deleting."""

import pathlib
from collections.abc import Sequence

from cairntest import Cairn, Cluster, Node, wait_until
from monitoring import scrape
from small_load import Load, Server, measure

# A quarter of the default cache and file size, which fills quickly. As by default, the cache holds four files.
CONFIG = {
    "log.max.bytes": "1G",
    "log.file.bytes": "16M",
    "log.reserve.bytes": "64M",
    "cache.bytes": "64M",
    "http.listen": "127.0.0.1:0",
}
RETAINED_BYTES = 96 << 20  # of the topic, on each node
FILL_LIMIT_S = 300


def create_topic(build: pathlib.Path, cluster: Cluster, name: str, partitions: int) -> None:
    Cairn(cluster, build / "client/cairn").run(
        f"topic create {name} --partitions {partitions} --replication {len(cluster.nodes)} "
        f"-c retention.bytes={RETAINED_BYTES // partitions}"
    )
    cluster.wait_leaders(name)


def is_steady(node: Node) -> bool:
    """An entry counts for more in the cache than in the log, so a smaller cache has evicted some."""
    lines = scrape(node).splitlines()
    recycled, cached, live = (
        sum(float(line.split()[-1]) for line in lines if line.startswith(name))
        for name in ("cairn_log_files_recycled_total", "cairn_cache_bytes", "cairn_log_live_bytes")
    )
    return recycled > 0 and cached < live


def fill(build: pathlib.Path, cluster: Cluster, topic: str, unused_partitions: Sequence[int] = ()) -> None:
    """Writes one record in each batch, because the cost of eviction and retention is that of each entry."""
    server = Server(topic, {node.kafka_port: node.process.pid for node in cluster.running()}, topic, unused_partitions)

    def write_more() -> bool:
        measure(build, server, Load(100, 64), 1)
        return all(map(is_steady, cluster.running()))

    wait_until("the caches are full and retention has freed a file", write_more, FILL_LIMIT_S)
