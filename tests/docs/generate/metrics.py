"""The page of metrics. docs_manual and docs_browser compare it with the names, types and labels that nodes report."""

import re

from generate.source import ROOT, STRING, expanded, prose, strings, table

# In the sources, a metric is a call or a row that has its name and then its help.
DEFINITION = re.compile(r'"((?:cairn|process)_\w+)"\)?,((?:[^";{}]|"\w+")*?)("[^"]* [^"]*")')
# Sections by file. A metric of any other file is in the first one.
SECTIONS = {
    "Node and process": "",
    "Cluster health": "health",
    "Requests": "requests",
    "Logs, Raft and peer links": "tables peers",
    "Topics and partitions": "partitions",
    "Consumer groups": "lag group_status",
    "Queues": "queues",
    "Scheduled delivery": "schedules",
    "Mirrors": "mirrors",
    "Backup and restore": "backup",
    "Tiered storage": "tier",
}
# The first pattern that matches a name, without "cairn_", gives its labels.
LABELS = {
    "build_info": "version",
    "check_finding": "severity code",
    "moves": "state",
    "limit_.*": "limit",
    "log_dir_info": "shard dir",
    "io_thread_.*": "thread",
    "link_.*": "peer",
    "(cross|unknown)_rack_bytes_total": "traffic",
    "request_errors_total": "protocol api code",
    "requests_total|request_duration_seconds": "protocol api",
    "backup_(.*_total|waiting_bytes)": "of_node",
    "topic_.*": "topic",
    "partition_.*": "topic partition",
    "group_alarm": "group code",
    "group_status": "group status",
    "group_account_records": "group state",
    "group_partition_status": "group topic partition status",
    "group_stalled_offset": "group topic partition member host",
    "group_committed_offset|group_lag_(records|seconds)": "group topic partition",
    "group_.*": "group",
    "queue_key_records": "group topic partition kind key",
    "queue_.*": "group topic partition kind",
    "mirror_partitions": "mirror state",
    "mirror_problems": "mirror code",
    "mirror_partition_problem": "mirror topic partition state cause",
    "mirror_partition_.*": "mirror topic partition",
    "mirror_lag_.*": "mirror topic",
    "mirror_.*": "mirror",
}


def kind_of(name, code):
    declared = re.search(r"METRICS_(COUNTER|GAUGE|HISTOGRAM)", code)
    return declared[1].lower() if declared else "counter" if name.endswith("_total") else "gauge"


def read_metrics():
    """Yields (the topic in the file's name, name, type, labels, help)."""
    for path in [*sorted(ROOT.glob("node/http/metrics*.c")), ROOT / "node/node_metrics.c"]:
        text = expanded(path)
        found = []
        for match in DEFINITION.finditer(text):
            name, code, meaning = match.groups()
            labels = next((v for k, v in LABELS.items() if re.fullmatch(f"cairn_({k})", name)), "")
            if re.search(r"struct (shard|wal|host|group_host)_stats", code):
                labels = "shard"
            found.append((name, kind_of(name, code), labels.split(), strings(meaning)[0]))
        for name, meaning, kind in re.findall(r"# HELP (cairn_\w+) (.*?)\\n# TYPE \w+ (\w+)", text):
            found.append((name, kind, [], meaning))
        named = {name for name in strings("".join(re.findall(STRING, text))) if re.fullmatch(r"cairn_\w+", name)}
        missing = named - {row[0] for row in found}
        assert not missing, f"{path}: found no help for {missing}"
        yield from ((path.stem.removeprefix("metrics_"), *row) for row in found)


def page():
    yield "# Metrics"
    yield (
        "Each node serves its metrics at `/metrics` on its HTTP port, in the text format of Prometheus. Scrape all\n"
        "nodes, because each reports only the partitions and groups that it leads. For samples by partition, add\n"
        "`?partitions=TOPIC`, or `?partitions=*` for all topics. Without it, a group's lag is summed by topic."
    )
    sections = {title: [] for title in SECTIONS}
    for topic, name, kind, labels, meaning in read_metrics():
        title = next((title for title, topics in SECTIONS.items() if topic in topics.split()), next(iter(SECTIONS)))
        sections[title].append([f"`{name}`", prose(meaning), kind, ", ".join(labels)])
    for title, rows in sections.items():
        yield f"## {title}"
        yield table(["metric", "meaning", "type", "labels"], rows)
