#!/usr/bin/python3
"""Takes deploy/site/images/console.png: the overview of a healthy cluster under load. It needs five minutes,
and a quiet machine for a typical latency.

screenshot.py BUILD_DIR"""

import base64
import math
import pathlib
import subprocess
import sys
import time

from browser import Browser
from scene import Scene, check

OUTPUT = pathlib.Path(__file__).resolve().parents[2] / "deploy/site/images/console.png"
TOPICS = {
    "orders": (12, 420),
    "payments": (6, 260),
    "shipments": (6, 90),
    "page-views": (24, 1100),
}  # partitions, records/s
GROUPS = {"billing": "orders", "fraud-check": "payments", "analytics": "page-views", "tracking": "shipments"}
SECONDS = 310  # fills the charts


def send_traffic(s):
    producers = {topic: s.background("produce --topic " + topic, stdin=subprocess.PIPE) for topic in TOPICS}
    begin = time.monotonic()
    for tick in range(SECONDS * 4):
        for i, (topic, (_, rate)) in enumerate(TOPICS.items()):
            count = int(rate / 4 * (1 + 0.25 * math.sin(tick / 130 + i) + 0.08 * math.sin(tick / 23)))
            producers[topic].stdin.write(b'{"id": %d, "note": "%s"}\n' % (tick, b"x" * 300) * count)
            producers[topic].stdin.flush()
        time.sleep(max(0, begin + (tick + 1) / 4 - time.monotonic()))


def main():
    with Scene(sys.argv[1]) as s:
        s.begin()
        for topic, (partitions, _) in TOPICS.items():
            s.run(f"topic create {topic} --partitions {partitions}")
        for group, topic in GROUPS.items():
            s.background(f"consume --topic {topic} --group {group} --follow")
        with Browser(s) as b:  # it starts first, so that the picture is taken before the rates fall
            metrics = {"width": 1280, "height": 680, "deviceScaleFactor": 1.5, "mobile": False}
            b.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", metrics)
            b.execute_cdp_cmd("Emulation.setScrollbarsHidden", {"hidden": True})
            b.visit("users")
            send_traffic(s)
            b.visit("")
            b.shows("The cluster is healthy")
            image = base64.b64decode(b.execute_cdp_cmd("Page.captureScreenshot", {})["data"])
    check(len(image) < 150000, f"the image has {len(image)} bytes")
    OUTPUT.parent.mkdir(exist_ok=True)
    OUTPUT.write_bytes(image)


if __name__ == "__main__":
    main()
