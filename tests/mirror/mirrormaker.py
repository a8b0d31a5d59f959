#!/usr/bin/env python3
"""MirrorMaker 2 copies a topic whose max.message.bytes is above 16 MiB. Usage: mirrormaker.py BUILD_DIR"""

import contextlib
import sys
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1] / folder) for folder in ("", "integration", "bench")]

import versus
from cairntest import Cairn, Cluster, check, say, wait_until

LIMIT_S = 600
CONFIGS = {"max.message.bytes": "26214400", "retention.ms": "86400000"}
SETTINGS = """clusters=old,new
old.bootstrap.servers={}
new.bootstrap.servers={}
old->new.enabled=true
topics=images
emit.heartbeats.enabled=false
plugin.discovery=service_load
"""


def main():
    with contextlib.ExitStack() as stack:
        clusters = [stack.enter_context(Cluster.started(Path(sys.argv[1]).resolve(), nodes=3)) for _ in range(2)]
        old, new = map(Cairn, clusters)
        old.run("topic create images --partitions 5 " + " ".join(f"--config {k}={v}" for k, v in CONFIGS.items()))
        old.run("produce images --partition 4", stdin="first\nsecond\n")

        settings = Path(clusters[0].dir, "mm2.properties")
        settings.write_text(SETTINGS.format(*(cluster.kafka_bootstrap() for cluster in clusters)))
        java = [
            "java",
            "-Xmx512m",
            "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1",
            "-cp",
            versus.class_path("mirrormaker"),
        ]
        quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"
        worker = versus.start(stack, [*java, quiet, "org.apache.kafka.connect.mirror.MirrorMaker", settings])

        def is_copied():
            check(worker.poll() is None, "MirrorMaker has ended; its message is above")
            return "second" in new.attempt("consume old.images --partition 4").stdout

        wait_until("the records are copied", is_copied, LIMIT_S, 1)
        topic = new.json("topic describe old.images")
        check(len(topic["partitions"]) == 5, f"the copy has other partitions: {topic}")
        check(topic["configs"] == CONFIGS, f"the copy has other configs: {topic}")
    say("ok")


if __name__ == "__main__":
    main()
