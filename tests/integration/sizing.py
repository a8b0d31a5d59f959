#!/usr/bin/env python3
"""sizing.py BUILD_DIR: the example of the manual follows from its formula, and a node of that size has no warning."""

import math
import re
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, check, say, wait_until
from monitoring import total

PAGE = " ".join((Path(__file__).resolve().parents[2] / "deploy/site/run/sizing.md").read_text().split())
RESERVE_BYTES = 512 << 20
RETENTION_S = 30  # instead of the example's days
LATE = 17 / 16  # retention frees a log in steps of a sixteenth
STEPS = 10


def number(pattern):
    return float(re.search(pattern.replace("#", r"([\d,.]*\d)"), PAGE)[1].replace(",", ""))


def main():
    rate, size, factor = number("# payments a second"), number("payment has # bytes"), number("the sum by #")
    each = size + number("# bytes for each batch and") + number("# bytes for each record")
    log_gb = (rate * each * number("for # days") * 86400 * factor + RESERVE_BYTES) / 1e9
    check(number(r"`log.max.bytes` \| # GB") == math.ceil(log_gb), f"the formula gives {log_gb} GB")
    check(number(r"Volume \| # GB") == math.ceil(log_gb / 0.8), "the volume does not fit the log")

    max_bytes = int(rate * each * RETENTION_S * factor) + (16 << 20)
    config = {"log.max.bytes": max_bytes, "log.reserve.bytes": "16M", "log.file.bytes": "8M"}
    with Cluster.started(
        Path(sys.argv[1]).resolve(), nodes=1, config=config | {"http.listen": "127.0.0.1:0"}
    ) as cluster:
        cairn = Cairn(cluster)
        records = int(rate * RETENTION_S * LATE / STEPS)
        for _ in range(STEPS):
            cairn.run(f"bench produce payments -p 48 --size {size:.0f} -n {records} --batch-size 512 --linger 0")
            wait_until(
                "the log is below its warning",
                lambda: total(cluster, "cairn_log_bytes{") < 0.78 * total(cluster, "cairn_log_limit_bytes{"),
                120,
            )
        measured = total(cluster, "cairn_log_live_bytes{") / (records * STEPS)
        check(abs(measured / each - 1) < 0.02, f"a payment takes {measured} bytes, not {each}")
        check("log_full" not in cluster.nodes[1].log(), "the node has refused records")
        say(f"ok: {measured:.0f} bytes for each payment; {cluster.nodes[1].log().count('log_nearly_full')} warnings")


if __name__ == "__main__":
    main()
