#!/usr/bin/env python3
"""stored_sizes.py BUILD_DIR: commands, the console's API and the metrics show plain and stored sizes."""

import json
import random
import re
import sys
import urllib.request
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, check, say, wait_until
from monitoring import http_address, total

RECORDS = 24_000
VALUE = "payment " * 400


def show_both_sizes(source):
    cairn = Cairn(source)
    cairn.run("topic create t --partitions 1")
    cairn.run("produce t", stdin=f"{VALUE}\n" * RECORDS)

    def packed():
        partition = cairn.json("topic describe t")["partitions"][0]
        return 0 < partition["stored_bytes"] < partition["bytes"] / 2 and partition

    size = wait_until("the records are packed", packed, 60)["bytes"]
    check(size > RECORDS * len(VALUE), f"the plain size is {size}")
    cairn.run("topic describe t", says="STORED")
    check(total(source, 'cairn_topic_bytes{topic="t"}') == size, "the metric has another plain size")
    check(0 < total(source, 'cairn_topic_stored_bytes{topic="t"}') < size / 2, "the metric is not the stored size")
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(f"http://{http_address(source.nodes[1])}/api/v1/activity/topics", timeout=30) as answer:
        topic = next(t for t in json.load(answer)["topics"] if t["name"] == "t")
    check(topic["bytes"] == size and 0 < topic["stored_bytes"] < size / 2, topic)


def advise_by_plain_size(build):
    """Whoever follows the runbook computes retention.bytes from the first size in the finding."""
    with Cluster.started(
        build, nodes=1, config={"log.max.bytes": "128M", "log.reserve.bytes": "64M", "log.file.bytes": "8M"}
    ) as cluster:
        cairn = Cairn(cluster)
        cairn.run("topic create t --partitions 1")
        draw = random.Random(1)
        lines = "".join(f"{draw.randbytes(1000).hex()}\n" for _ in range(5000))

        def sizes():
            cairn.run("--timeout 5s produce t", None, stdin=lines)
            return re.search(r"t \((\d+) MiB in 1 partition; (\d+) MiB on disk", cairn.run("cluster check", None))

        plain_mib, stored_mib = map(int, wait_until("a finding names the topic", sizes, 120).groups())
        size_mib = cairn.json("topic describe t")["partitions"][0]["bytes"] >> 20
        check(stored_mib < plain_mib == size_mib, f"{plain_mib} and {stored_mib} MiB for a topic of {size_mib} MiB")


def check_mirror(build, source):
    """The target has room for 64 MiB, which is less than the plain size."""
    small = {"log.max.bytes": "128M", "log.reserve.bytes": "64M", "log.file.bytes": "8M"}
    for compression, status, code in ("true", 0, "needs_compression"), ("false", 1, "not_enough_space"):
        with Cluster.started(build, nodes=1, shards=1, config=small | {"log.compression": compression}) as target:
            seen = Cairn(target).json(f"mirror check --from {source.kafka_bootstrap()}", status)
            check(code in [note["code"] for note in seen["notes"]], seen)


def main():
    build = Path(sys.argv[1]).resolve()
    with Cluster.started(build, nodes=1, config={"log.file.bytes": "8M", "http.listen": "127.0.0.1:0"}) as source:
        show_both_sizes(source)
        check_mirror(build, source)
    advise_by_plain_size(build)
    say("ok")


if __name__ == "__main__":
    main()
