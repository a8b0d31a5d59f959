"""The pages of node, cluster and topic configs."""

import json
import re
import subprocess
import tempfile
from pathlib import Path

from generate.source import ROOT, prose

UNBOUNDED = 2**63 - 1
TYPES = {"INT": "integer", "LONG": "integer", "NUMBER": "integer", "DOUBLE": "decimal", "BOOL": "boolean"}
TYPES |= dict.fromkeys(("NAME", "TEXT", "LEVEL"), "string") | dict.fromkeys(("DIRS", "SEEDS", "LISTENERS"), "list")

# The C compiler evaluates the tables, so they can use any constant. Each row is printed as a JSON array.
PRINT_TABLES = r"""
#include <stdint.h>
#include <stdio.h>
#include "node/fsm/cluster_features.h"
#include "node/fsm/once/once_rule.h"
#include "node/fsm/schedule/schedule_rules.h"
#include "proto/base/entry.h"
%s
static const char *or_empty(const char *text) { return text == NULL ? "" : text; }
#define ROW(table, key, type, value, min, max, words, since, more, help) \
    printf("[\"" table "\", %%s, \"%%s\", %%s, %%lld, %%lld, \"%%s\", %%d, \"%%s\", [%%s]]\n", #key, #type, #value, \
           (long long)(min), (long long)(max), or_empty(words), \
           (since) > METADATA_OLDEST_VERSION ? (since) : 0, more, #help);
int main(void) {
#define X(key, type, value, min, max, words, since, broker_key, target, loss, help) \
    ROW("topic", key, type, value, min, max, words, since, #target, help)
#include "proto/base/topic_config.def"
#undef X
#define X(ID, key, type, value, min, max, words, since, help) \
    ROW("cluster", key, type, value, min, max, words, since, "", help)
#define TOPIC_DEFAULT_SINCE(since, ID, key, topic_key, type, value, min, max, words) \
    ROW("cluster", key, type, value, min, max, words, since, topic_key, "")
#include "node/fsm/metadata/cluster_config.def"
#include "node/fsm/metadata/topic_defaults.def"
}
"""
# A cluster config belongs to the first section whose pattern its key matches.
CLUSTER_SECTIONS = {
    "Security": r"tls|authentication|authorization|reauth",
    "Queues, retries and dead letters": r"\.share\.|retr(y|ies)\.|deadletter",
    "Consumer groups and transactions": r"^(group|offsets|transaction|follower)\.",
    "Self-healing and rebalancing": r"^(heal|copy|node|moves|rebalance)\.",
    "Bucket and backup": r"^(bucket|backup)\.",
    "Topics, schemas and search": "",
}


def read_tables():
    """Maps a table's name to its rows."""
    # That header itself needs generated files.
    limits = re.findall(r"^#define \w+_MAX \d+", (ROOT / "node/fsm/metadata/metadata_fsm.h").read_text(), re.M)
    with tempfile.TemporaryDirectory() as folder:
        program = Path(folder, "tables")
        compiler = ["gcc", "-I", ROOT, "-x", "c", "-", "-o", program]
        subprocess.run(compiler, input=PRINT_TABLES % "\n".join(limits), text=True, check=True)
        lines = subprocess.check_output([program], text=True).splitlines()
    tables = {}
    for line in lines:
        name, *row, texts = json.loads(line.replace('" "', '", "'))  # C joins adjacent strings; JSON does not.
        tables.setdefault(name, []).append([*row, "".join(texts)])
    return tables


def link(key, page):
    return f"[`{key}`]({page}#{re.sub('[.*]', '', key)})"


def entry(key, kind, default, allowed, meaning, more=""):
    assert meaning.strip(), f"{key} has no description"
    facts = f"**Type:** {TYPES.get(kind, kind.lower())}. **Default:** {default}. **Allowed:** {allowed}. {more}"
    return f"### `{key}`\n\n{meaning}\n\n{facts.strip()}"


def table_entry(row, meaning, more=""):
    key, kind, default, low, high, words, since = row[:7]
    if words:
        allowed = ", ".join(f"`{word}`" for word in words.split("|"))
    elif kind in ("INT", "LONG", "DOUBLE"):
        allowed = f"{low:,} or more" if high == UNBOUNDED else f"{low:,} to {high:,}"
    else:
        allowed = {"BOOLEAN": "`true`, `false`", "LIST": "a comma-separated list", "STRING": "text"}[kind]
    shown = {"": "not set", str(UNBOUNDED): "no limit"}.get(default, f"`{default}`")
    if since:  # Only versions after that of the last release.
        more = f"**Since cluster version:** {since}. {more}"
    return entry(key, kind, shown, allowed, meaning, more)


def topic_configs(rows, cluster_rows):
    defaults = {row[7]: row[0] for row in cluster_rows}
    yield "# Topic configs"
    yield (
        "Set a config with `cairn topic alter TOPIC --config KEY=VALUE`, or with any Kafka admin client. Many also\n"
        "have a [cluster-wide default](cluster-configs.md#defaults-for-all-topics)."
    )
    for title, unused in {"Configs with an effect": False, "Configs that are only stored and reported": True}.items():
        yield f"## {title}"
        for row in rows:
            key, (target, text) = row[0], row[7:]
            if (target == "UNUSED") == unused:
                more = f"**For all topics:** {link(defaults[key], 'cluster-configs.md')}." if key in defaults else ""
                yield table_entry(row, prose(text), more)


def cluster_configs(rows):
    yield "# Cluster configs"
    yield (
        "These configs apply to the whole cluster, and a change needs no restart. Set one with\n"
        "[the `cairn config` commands](commands.md#cairn-config). A `*` in a key stands for the name of a listener or\n"
        "a group, or for a node's id. For the keys of `cairnd.conf`, see [Node configs](node-configs.md)."
    )
    remaining = [row for row in rows if not row[7]]
    for title, pattern in CLUSTER_SECTIONS.items():
        yield f"## {title}"
        yield from (table_entry(row, prose(row[8])) for row in remaining if re.search(pattern, row[0]))
        remaining = [row for row in remaining if not re.search(pattern, row[0])]
    yield "## Defaults for all topics"
    for row in rows:
        if row[7]:
            key = link(row[7], "topic-configs.md")
            yield table_entry(row, f"The value of {key} for all topics that do not set it, existing ones included.")


def node_configs():
    """cairnd generates deploy/cairnd.conf from its table, and a test compares the two."""
    keys = (ROOT / "node/config/config_keys.def").read_text()
    kinds = {key: kind for kind, key in re.findall(r'^KEY\((\w+),.*?\.name = "(.*?)"', keys, re.M | re.S)}
    introduction, *paragraphs = (ROOT / "deploy/cairnd.conf").read_text().strip().split("\n\n")
    yield "# Node configs"
    yield "Each node reads these keys from its `cairnd.conf`. See also [Cluster configs](cluster-configs.md)."
    yield prose(re.sub(r"^# ", "", introduction, flags=re.M).partition(". ")[2])
    for paragraph in paragraphs:
        if paragraph.startswith("# ---- "):
            yield "## " + paragraph.strip("# -")
            continue
        comment, _, setting = paragraph.rpartition("\n")
        key, example = setting.lstrip("#").split(" = ")
        text = " ".join(line[2:] for line in comment.splitlines())
        parts = re.fullmatch(r"(.*) (Required|Optional)\. Allowed: (.*)\. Default: (.*)\.", text)
        meaning, need, allowed, default = map(prose, parts.groups())
        more = "**Required.** " if need == "Required" else ""
        more += f"**Example:** `{example}`" if setting.startswith("#") else ""
        yield entry(key, kinds.pop(key), default if " " in default else f"`{default}`", allowed, meaning, more)
    assert not kinds, f"deploy/cairnd.conf lacks {list(kinds)}"
