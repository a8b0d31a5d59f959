"""The pages of the HTTP routes and of the Kafka APIs."""

import re

from generate.source import ROOT, STRING, expanded, prose, strings, table

KAFKA_REMARKS = {
    "Produce": "one batch for each partition in a request",
    "AlterConfigs": "as IncrementalAlterConfigs",
    "AlterReplicaLogDirs": "for partitions with at least three replicas",
    "CreateDelegationToken": "always refused",
    "RenewDelegationToken": "always refused",
    "ExpireDelegationToken": "always refused",
    "DescribeDelegationToken": "always refused",
    "ElectLeaders": "preferred leaders; unclean elections are refused",
    "IncrementalAlterConfigs": "topics, groups, topic defaults, throttles of brokers",
    "DescribeQuorum": "the metadata group, as `__cluster_metadata`",
    "UpdateFeatures": "levels follow the cluster version",
    "DescribeTopicPartitions": "returns [pages of partitions](limits.md#requests)",
}
SOFTWARE = {
    "UNNAMED": "all without a software name",
    "RECONNECTING": "Java, franz-go, librdkafka",
    "LIBRDKAFKA": "librdkafka",
    "NAMED_LIBRDKAFKA": "librdkafka",
    "RSKAFKA": "rskafka",
    "MIRROR": "Cairn's mirrors",
}
OTHER_ROUTES = {
    "/": "The console, for a browser",
    "/docs": "This manual",
    "/health": "Status 200 while the node's event loop runs",
    "/ready": "Status 200 when all of the node's replicas have caught up; otherwise 503, with the reason",
    "/metrics": "[Metrics](metrics.md) for Prometheus",
    "/metrics/targets": "All nodes, for the [HTTP service discovery](../run/monitoring.md) of Prometheus, with the "
    "labels `__meta_cairn_node_id` and `__meta_cairn_rack`. A target is the node's `http.listen`. If that is "
    "`0.0.0.0`, the host is that of its first advertised listener",
}
# What follows each word in a path of the schema registry, whose table has only ":" there.
REGISTRY_PARAMETERS = {"versions": "version", "ids": "id", "guids": "guid", "keks": "kek"}


def kafka_apis():
    rows = []
    for path in (ROOT / "proto/kafka/schema").glob("*.txt"):
        words = dict(reversed(re.findall(r"^(api|serve|versions) +(.*)", path.read_text(), re.M)))
        if "api" in words:
            name, key = words["api"].split()
            name = name.title().replace("_", "")
            versions = dict.fromkeys(words.get("serve", words["versions"]).strip().split("-"))
            rows.append([name, int(key), "-".join(versions), KAFKA_REMARKS.get(name, "")])
    assert set(KAFKA_REMARKS) <= {row[0] for row in rows}
    yield "# Kafka APIs"
    yield (
        "Cairn serves these requests of the Kafka protocol. Clients report any other as an unsupported version or\n"
        "feature: see [Unsupported features](../start/limitations.md#unsupported-features)."
    )
    yield table(["API", "key", "versions", "remarks"], sorted(rows, key=lambda row: row[1]))
    yield "## Workarounds for clients"
    yield (
        "The broker applies these workarounds by itself. It recognizes librdkafka by a `client.software.name`\n"
        "that contains `rdkafka` or begins with `confluent-kafka`, so keep one of these if you set that name.\n"
        "For Fetch and Metadata, it uses `client.id` in the same way if the client sends no software name."
    )
    yield table(["request", "clients", "problem", "workaround"], workarounds())


def workarounds():
    text = expanded("node/kafka/kafka_workarounds.def")
    rows = re.findall(rf"X\((\w+),\s*({STRING}), (\d+), (-?\d+), (\w+),\s*(\w+),\s*({STRING},\s*{STRING})\)", text)
    assert len(rows) == len(re.findall(r"^X\(", text, re.M)) > 0, "a row of kafka_workarounds.def is incomplete"
    tests = "".join(path.read_text() for path in (ROOT / "tests/unit/node/kafka").glob("*.c"))
    for name, requests, first, last, software, test, texts in rows:
        assert f"void {test}(" in tests and re.search(rf"\({test}[,)]", tests), f"{name}: no test runs {test}()"
        clients = [f"all with request version {'-'.join(dict.fromkeys((first, last)))}"] * (last != "-1")
        clients += [SOFTWARE[software] + " with later versions" * len(clients)] if software != "NONE" else []
        yield [strings(requests)[0], "; ".join(clients), *map(prose, strings(texts))]


def routes(name):
    """The text of each row in the file's table of routes."""
    text = expanded(name)
    rows = re.findall(rf'\{{("[A-Z]+",(?:{STRING}|[^}}"])*)\}}', text)
    assert len(rows) == len(re.findall(r'\{"(GET|POST|PUT|DELETE)"', text)) > 0, name
    return rows


def api_row(row):
    method, path, summary = strings(row)[:3]
    fields = {name: strings(value)[0] for name, value in re.findall(rf"\.(takes|command) = ({STRING})", row)}
    parameters = fields.get("takes", "").split() + ["skip", "limit"] * (".paged" in row)
    same = "Otherwise the same" if ", without " in summary else "The same"
    meaning = prose(summary) + (f". {same} JSON as `cairn {fields['command']} --json`" if "command" in fields else "")
    return [f"`{method} {path}`", meaning + ".", ", ".join(f"`{name}`" for name in parameters)]


def registry_row(row):
    method, path = strings(row)
    path = re.sub(r"(\w+)/:", lambda m: f"{m[1]}/{{{REGISTRY_PARAMETERS.get(m[1], 'subject')}}}", path)
    operation = re.search(r"ACL_(\w+)", row)[1]
    return [f"`{method} /{path}`", "" if operation == "NOTHING" else operation.title().replace("_", "")]


def http_api():
    yield "# HTTP API"
    yield "Every node serves these routes on its HTTP port, [`http.listen`](node-configs.md#httplisten)."
    yield "## Console, health and metrics"
    yield table(["route", "meaning"], [[f"`GET {path}`", meaning] for path, meaning in OTHER_ROUTES.items()])
    yield "## Admin API"
    yield (
        "These paths are below `/api/v1/`. A POST takes its parameters as a JSON object in the body, and other\n"
        "methods take them in the query string. `/api/v1/openapi.json` has the types of all parameters and responses.\n"
        "To log in, send the header `Authorization: Basic ...` with a password, or `Authorization: Bearer TOKEN` with\n"
        "an OAuth token. `POST session` and `POST session/code` return a session token, which\n"
        "[every node accepts](formats.md#console-sessions): send it as `Authorization: Session TOKEN`."
    )
    yield table(["route", "meaning", "parameters"], map(api_row, routes("node/http/api_routes.c")))
    yield (
        "Some times are special. For `offsets`, a `timestamp_ms` of -1 means the end of the partition, -2 its "
        "start, and -3 to -6 are refused. A `since_ms` or `until_ms` of 0 means no limit. In a produced record, a "
        "`timestamp_ms` of 0 means now."
    )
    yield "## Schema registry API"
    yield (
        "These routes follow the REST API of Confluent Schema Registry. With access control, the second column is the\n"
        "ACL operation that a route needs. The other routes leave out what the client may not see, except for\n"
        "[those that register keys](schema-registry.md#dek-registry)."
    )
    yield table(["route", "ACL operation"], map(registry_row, routes("node/registry/rest_routes.c")))
