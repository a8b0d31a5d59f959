#!/usr/bin/env python3
"""Generates the pages of deploy/site/reference from the tables that the programs are built from.

reference.py [BUILD_DIR]           names the pages that are out of date
reference.py [BUILD_DIR] --write   rewrites them

The commands come from the help of BUILD_DIR/client/cairn, so build that first. BUILD_DIR is build/release by default.
"""

import sys
from pathlib import Path

from generate import commands, configs, interfaces, limits, metrics
from generate.source import ROOT

NOTICE = "<!-- Do not edit: tests/docs/reference.py --write generates this page. -->"


def main():
    build = Path(next((word for word in sys.argv[1:] if word != "--write"), ROOT / "build/release"))
    tables = configs.read_tables()
    pages = {
        "cluster-configs.md": configs.cluster_configs(tables["cluster"]),
        "http-api.md": interfaces.http_api(),
        "kafka-apis.md": interfaces.kafka_apis(),
        "limits.md": limits.page(),
        "metrics.md": metrics.page(),
        "node-configs.md": configs.node_configs(),
        "topic-configs.md": configs.topic_configs(tables["topic"], tables["cluster"]),
        "commands.md": commands.page(build / "client/cairn"),
    }
    stale = []
    for name, blocks in pages.items():
        path, text = ROOT / "deploy/site/reference" / name, "\n\n".join([*filter(None, blocks), NOTICE]) + "\n"
        if not path.exists() or path.read_text() != text:
            stale.append(name)
            if "--write" in sys.argv[1:]:
                path.write_text(text)
    if stale and "--write" not in sys.argv[1:]:
        return f"out of date: {', '.join(stale)}; run tests/docs/reference.py --write"
    return 0


if __name__ == "__main__":
    sys.exit(main())
