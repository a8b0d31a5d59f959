#!/usr/bin/env python3
"""sizing.py BUILD_DIR: the example of the manual follows from its formula, and a node of that size has no warning."""

import math
import re
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, check, say, wait_until
from cairntest.payments import as_json, payments
from monitoring import total

PAGE = " ".join((Path(__file__).resolve().parents[2] / "deploy/site/run/sizing.md").read_text().split())
RESERVE_BYTES = 512 << 20
RETENTION_S = 100  # instead of the example's days
LATE = 17 / 16  # retention frees a log in steps of a sixteenth
STEPS = 10  # each has the same payments, which are too far apart for compression to notice


def number(pattern):
    return float(re.search(pattern.replace("#", r"([\d,.]*\d)"), PAGE)[1].replace(",", ""))


def packed_bytes(cluster, most):
    """The live bytes, once they are few enough. They are only an estimate while files wait to be packed."""
    live = total(cluster, "cairn_log_bytes{") - total(cluster, "cairn_log_dead_bytes{")
    return live <= most and total(cluster, "cairn_log_packable_bytes{") == 0 and live


def main():
    rate, size, factor = number("# payments a second"), number("# bytes of JSON"), number("the sum by #")
    plain = size + number("# bytes for each batch and") + number("# bytes for each record")
    stored = number("and # bytes on disk")

    def log_gb(each):
        return math.ceil((rate * each * number("for # days") * 86400 * factor + RESERVE_BYTES) / 1e9)

    check(number(r"`log.max.bytes` \| # GB") == log_gb(stored), f"the formula gives {log_gb(stored)} GB")
    for pattern, each in ((r"Volume \| # GB", stored), ("would need # GB", plain)):
        check(number(pattern) == math.ceil(log_gb(each) / 0.95), f"the volume does not fit {log_gb(each)} GB")

    lines = [as_json(payment) + b"\n" for payment in payments(int(rate * RETENTION_S * LATE / STEPS))]
    check(abs(sum(map(len, lines)) / len(lines) / size - 1) < 0.02, f"the payments do not have {size} bytes")
    max_bytes = int(rate * stored * RETENTION_S * factor) + (64 << 20)
    config = {"log.max.bytes": max_bytes, "log.reserve.bytes": "64M", "log.file.bytes": "8M"}
    with Cluster.started(
        Path(sys.argv[1]).resolve(), nodes=1, config=config | {"http.listen": "127.0.0.1:0"}
    ) as cluster:
        cluster.create_topic("payments", partitions=48, replication=1)
        for _ in range(STEPS):
            Cairn(cluster).run("produce payments -X batch_size_bytes=512 -X linger_ms=0", stdin=b"".join(lines))
        records = len(lines) * STEPS
        check(total(cluster, "cairn_produced_batches_total{") == records, "the payments have shared batches")
        live = wait_until(
            f"a payment takes at most {stored} bytes", lambda: packed_bytes(cluster, records * stored), 120
        )
        check(live > 0.9 * records * stored, f"a payment takes only {live / records} bytes, not {stored}")
        check(live < 0.8 * total(cluster, "cairn_log_limit_bytes{"), "the log is above its warning")
        check(total(cluster, "cairn_log_full_refusals_total{") == 0, "the node has refused records")
        say(f"ok: {live / records:.1f} bytes for each payment")


if __name__ == "__main__":
    main()
