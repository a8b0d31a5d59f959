#!/usr/bin/env python3
"""The cluster check and the metrics name a CPU limit that slows a node down: cpu_limit.py BUILD_DIR"""

import contextlib
import sys
from pathlib import Path

from memory_cgroup import child_cgroup
from monitoring import scrape

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from cairntest import Cairn, Cluster, check, wait_until

SKIPPED = 77


def limit_cpu(cgroup, quota_us):
    """Of each 100 ms."""
    v1 = cgroup / "cpu.cfs_quota_us"
    (v1 if v1.exists() else cgroup / "cpu.max").write_text(str(quota_us))


def metric(node, name):
    (line,) = (line for line in scrape(node).splitlines() if line.startswith(name + " "))
    return float(line.split()[1])


def throttled_nodes(cairn):
    findings = cairn.json("cluster check", None)["findings"]
    return [f["text"] for f in findings if f["code"] == "cpu_throttled" and "limit of 0.020 cores" in f["text"]]


def run(build_dir, cgroup):
    with Cluster.started(build_dir, config={"http.listen": "127.0.0.1:0"}) as cluster:
        cairn = Cairn(cluster)
        node = cluster.nodes[3]
        cairn.until("topic create t --partitions 30")
        (cgroup / "cgroup.procs").write_text(str(node.process.pid))

        def reported():
            for _ in range(10):  # gives it work
                scrape(node)
            return throttled_nodes(cairn)

        (text,) = wait_until("the check names the limit", reported, 180)
        check(text.startswith("Node 3 "), text)
        check(metric(node, "cairn_cpu_limit_millicores") == 20, "the limit is a metric")
        throttled = metric(node, "cairn_cpu_throttled_periods_total")
        check(0 < throttled <= metric(node, "cairn_cpu_periods_total"), "so are the throttled periods")
        check(metric(node, "cairn_cpu_throttled_seconds_total") > 0, "and their time")

        limit_cpu(cgroup, 100_000)
        wait_until("the finding ends", lambda: 'code="cpu_throttled"' not in scrape(node), 120, 0.5)


def main():
    with contextlib.ExitStack() as stack:
        try:
            cgroup = stack.enter_context(child_cgroup("cpu"))
            limit_cpu(cgroup, 2000)
        except OSError as error:
            print(f"skipped: this needs the right to create a cgroup with a CPU limit: {error}")
            return SKIPPED
        run(sys.argv[1], cgroup)
    return 0


if __name__ == "__main__":
    sys.exit(main())
