#!/usr/bin/env python3
"""Generates the manual's reference pages from the tables that the program is built from.

reference.py           names the pages that are out of date
reference.py --write   rewrites them
"""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
UNBOUNDED = 2**63 - 1

# The C compiler evaluates the tables, so they can use any constant. Each row is printed as a JSON array.
PRINT_TABLES = r"""
#include <stdint.h>
#include <stdio.h>
#include "node/fsm/once/once_rule.h"
#include "proto/base/entry.h"
static const char *or_empty(const char *text) { return text == NULL ? "" : text; }
int main(void) {
#define X(NAME, version, description) printf("[\"gate\", %d, [%s]]\n", version, #description);
#include "node/fsm/cluster_features.def"
#undef X
#define X(key, type, value, min, max, words, since, broker_key, target, help) \
    printf("[\"topic\", %s, \"%s\", %s, %lld, %lld, \"%s\", \"%s\", [%s]]\n", \
           #key, #type, #value, (long long)(min), (long long)(max), or_empty(words), #target, #help);
#include "node/fsm/metadata/topic_config.def"
}
"""


def read_tables():
    """Maps a table's name to its rows."""
    with tempfile.TemporaryDirectory() as folder:
        program = Path(folder, "tables")
        compiler = [os.environ.get("CC", "gcc"), "-I", ROOT, "-x", "c", "-", "-o", program]
        subprocess.run(compiler, input=PRINT_TABLES, text=True, check=True)
        lines = subprocess.check_output([program], text=True).splitlines()
    tables = {}
    for line in lines:
        name, *row, texts = json.loads(line.replace('" "', '", "'))  # C joins adjacent strings; JSON does not.
        tables.setdefault(name, []).append([*row, "".join(texts)])
    return tables


def markdown(text):
    return text.replace("_", r"\_").replace("|", r"\|")


def cluster_versions(rows):
    yield "# Cluster versions"
    yield ""
    yield "A feature becomes available when the cluster's version reaches the number below. `cairn cluster upgrade`"
    yield "shows the version. A new cluster starts with the newest one; an existing cluster gets it when you"
    yield "[finalize an upgrade](operate.md#upgrade). [Releases](releases.md) gives the version of each release."
    yield ""
    yield "| version | what it enables |"
    yield "|---|---|"
    for version, description in sorted(rows, key=lambda row: -row[0]):
        yield f"| {version} | {markdown(description)} |"


def allowed_values(kind, low, high, words):
    if words:
        return ", ".join(f"`{word}`" for word in words.split("|"))
    if kind in ("INT", "LONG", "DOUBLE"):
        return f"{low:,} or more" if high == UNBOUNDED else f"{low:,} to {high:,}"
    return {"BOOLEAN": "`true`, `false`", "LIST": "a comma-separated list", "STRING": "any text"}[kind]


def topic_configs(rows):
    yield "# Topic configs"
    yield ""
    yield "Set a config with `cairn topic alter TOPIC --config KEY=VALUE`, or with any Kafka admin client. Many also"
    yield "have a [cluster-wide default](kafka-compatibility.md#defaults-for-all-topics)."
    sections = {"Configs with an effect": False, "Configs that are only stored and reported": True}
    for title, unused in sections.items():
        yield from ("", f"## {title}", "", "| config | default | allowed values | meaning |", "|---|---|---|---|")
        for key, kind, default, low, high, words, target, text in rows:
            if (target == "UNUSED") == unused:
                shown = {"": "empty", str(UNBOUNDED): "no limit"}.get(default, f"`{default}`")
                yield f"| `{key}` | {shown} | {allowed_values(kind, low, high, words)} | {markdown(text)} |"


def main():
    tables = read_tables()
    pages = {
        "cluster-versions.md": cluster_versions(tables["gate"]),
        "topic-configs.md": topic_configs(tables["topic"]),
    }
    stale = []
    for name, lines in pages.items():
        path, text = ROOT / "deploy/site" / name, "\n".join(lines) + "\n"
        if "--write" in sys.argv[1:]:
            path.write_text(text)
        elif not path.exists() or path.read_text() != text:
            stale.append(name)
    return f"out of date: {', '.join(stale)}; run tests/docs/reference.py --write" if stale else 0


if __name__ == "__main__":
    sys.exit(main())
