#!/usr/bin/env python3
"""erase.py BUILD_DIR: Kafka's clients and a mirror read through the gaps that erased keys leave."""

import subprocess
import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1]), str(Path(__file__).resolve().parents[1] / "integration")]

from cairntest import Cairn, Cluster, check, say, wait_until
from exactly_once import PROGRAMS, Java

BUILD = Path(sys.argv[1]).resolve()
CODECS = ("uncompressed", "gzip", "snappy", "lz4", "zstd")
# Gaps at the start and the end of the log and of a batch, inside one, and in place of whole batches.
BATCHES = ("gg", "gkkgk", "g", "kgg", "kk", "ggg")
LIMIT_S = 120


def fill(cairn):
    """Each value is its record's offset. Returns those that must stay."""
    offset = 0
    for codec in CODECS:
        cairn.run(f"topic alter orders -c compression.type={codec}")
        for batch in BATCHES:
            cairn.run("produce orders -K =", stdin="".join(f"{key}={offset + i}\n" for i, key in enumerate(batch)))
            offset += len(batch)
    return [f"{i} {i}" for i, key in enumerate("".join(BATCHES) * len(CODECS)) if key == "k"], offset


def kcat(cluster):
    words = ["kcat", "-Ceq", "-b", cluster.kafka_bootstrap(), "-t", "orders", "-X", "check.crcs=true", "-f", "%o %s\n"]
    return subprocess.check_output(words, text=True, timeout=LIMIT_S).splitlines()


with Cluster.started(BUILD, nodes=1) as source, Cluster.started(BUILD, nodes=1) as standby:
    cairn, copy = Cairn(source), Cairn(standby)
    cairn.run("topic create orders -p 1")
    kept, end = fill(cairn)
    copy.run(f"mirror create early --from {source.kafka_bootstrap()} --topics orders")
    copy.until("consume orders", says=str(end - 1))
    cairn.run("erase key orders g", says="a mirror on this host")
    cairn.run("erase now --wait")
    check(kcat(source) == kept, f"librdkafka reads {kcat(source)}")

    cairn.run("config set group.share.share.auto.offset.reset=earliest")
    for mode in ("plain", "share", "streams"):
        java = Java(str(Path(PROGRAMS, "Gaps.java")), source.kafka_bootstrap(), mode, str(len(kept)), source.dir)
        found = subprocess.check_output(java.command, text=True, timeout=LIMIT_S).splitlines()
        check(found == kept, f"Java reads {found} in the mode {mode}")

    copy.run("erase key orders g", says="early: it has copied orders")
    copy.run("erase now --wait")
    cairn.run("produce orders -K =", stdin=f"k={end}\n")
    kept.append(f"{end} {end}")
    wait_until("the mirror goes on", lambda: kcat(standby) == kept, LIMIT_S, 0.5)
    with Cluster.started(BUILD, nodes=1) as late:
        Cairn(late).run(f"mirror create late --from {source.kafka_bootstrap()} --topics orders")
        Cairn(late).until("consume orders", says=str(end))
        check(kcat(late) == kept, f"a new mirror has {kcat(late)}")
say("ok")
