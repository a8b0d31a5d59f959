"""Sends a scenario's requests to one server, and keeps the answers in a form that can be compared."""

import itertools

from cluster import check, wait_until
from codec import NO_ID, Connection, describe_batches, version_range
from servers import ADMIN, NOBODY, PASSWORD, VIEWER

SCENARIOS = []
WAIT_S = 60
CLOSED = "the connection was closed"
TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP = 2, 4, 8, 16, 32  # types of config resources
SET, DELETE, APPEND, SUBTRACT = range(4)
UNKNOWN_ID = bytes(range(1, 17))

# Leader not available, not leader, coordinator loading, not available, not coordinator, concurrent transactions.
TRANSIENT = {5, 6, 14, 15, 16, 51}
# Kafka's controller answers these before its broker knows of the change.
CONTROLLER_APIS = {
    "AlterClientQuotas",
    "AlterConfigs",
    "AlterUserScramCredentials",
    "CreateAcls",
    "CreatePartitions",
    "CreateTopics",
    "DeleteAcls",
    "DeleteTopics",
    "IncrementalAlterConfigs",
}
# Each server chooses these values itself. Only whether there is one is compared.
CHOSEN = {
    "cluster_id",
    "coordinator_epoch",
    "documentation",
    "finalized_features_epoch",
    "host",
    "last_caught_up_timestamp",
    "last_fetch_timestamp",
    "leader",
    "leader_epoch",
    "log_append_time_ms",
    "log_dir",
    "member_id",
    "port",
    "producer_id",
    "replica_directory_id",
    "topic_id",
    "total_bytes",
    "transaction_start_time_ms",
    "usable_bytes",
}
# The first of these fields that an item has identifies it in its list. The order of such lists is not compared.
IDENTIFIERS = (
    "name",
    "topic",
    "topic_name",
    "resource_name",
    "group_id",
    "transactional_id",
    "user",
    "key",
    "feature",
    "api_key",
    "mechanism",
    "partition_index",
    "partition",
    "index",
)


def scenario(function):
    SCENARIOS.append(function)
    return function


def error_codes(value):
    if isinstance(value, list):
        return {code for item in value for code in error_codes(item)}
    if isinstance(value, dict):
        own = {code for key, code in value.items() if key.endswith("error_code")}
        return (own | error_codes(list(value.values()))) - {0}
    return set()


def error_messages(value):
    """A pair of code and message for each error whose item has a field for the message."""
    if isinstance(value, list):
        return [pair for item in value for pair in error_messages(item)]
    if not isinstance(value, dict):
        return []
    has_message = value.get("error_code") and "error_message" in value
    return ([(value["error_code"], value["error_message"])] if has_message else []) + error_messages(
        list(value.values())
    )


def comparable(name, value):
    """Texts of errors are left out; wording.py compares them."""
    if name == "records":
        return describe_batches(value or b"")
    if name in CHOSEN:
        return value if value in (None, "", -1) else "none" if value == NO_ID else "set"
    if isinstance(value, dict):
        return {key: comparable(key, item) for key, item in value.items() if not key.endswith("error_message")}
    if name == "synonyms":  # their order is their precedence
        return [f"{item['name']}={item['value']} from {item['source']}" for item in value]
    if isinstance(value, list) and value and isinstance(value[0], dict):
        items = {}
        for position, item in enumerate(value):
            label = str(next((item[key] for key in IDENTIFIERS if key in item), position))[:40]
            if name == "config_resources":
                label += f" of type {item['resource_type']}"
            while label in items:
                label += "+"
            items[label] = comparable("", item)
        return items
    return value.hex() if isinstance(value, bytes) else value


class Session:
    def __init__(self, address, definitions):
        self.address = address
        self.definitions = definitions
        self.connections = {}
        self.answers = {}
        self.messages = {}
        self.barriers = itertools.count(1)
        self.prefix = ""

    def begin(self):
        """The viewer may describe everything, and do nothing else."""
        wait_until("the server takes requests", lambda: self.send("Metadata", topics=[]), 300)
        self.send("CreateTopics", topics=[{"name": "barrier", "num_partitions": 1, "replication_factor": 1}])
        insync = {"name": "min.insync.replicas", "value": "1"}  # Kafka sets it by itself
        self.must("IncrementalAlterConfigs", resources=[{"resource_type": BROKER, "configs": [insync]}])
        rule = {"principal": f"User:{VIEWER}", "host": "*", "operation": 8, "permission_type": 3}
        resources = (2, "*"), (3, "*"), (4, "kafka-cluster"), (5, "*")
        self.must("CreateAcls", creations=[{**rule, "resource_type": t, "resource_name": n} for t, n in resources])
        for key_type in 0, 1:
            self.must("FindCoordinator", key_type=key_type, coordinator_keys=["first"])
        self.close()  # a new coordinator closes the connections that have looked for it

    def close(self):
        while self.connections:
            self.connections.popitem()[1].close()

    def connect(self, user=None):
        connection = Connection(self.address, self.definitions)
        if user is not None:
            connection.ask("SaslHandshake", 1, {"mechanism": "PLAIN"})
            connection.ask("SaslAuthenticate", 2, {"auth_bytes": f"\0{user}\0{PASSWORD}".encode()})
        return connection

    def versions(self, api):
        """Those that Kafka serves."""
        definition = self.definitions[api + "Request"]
        versions = version_range(definition["validVersions"])
        return versions[:-1] if definition.get("latestVersionUnstable") else versions

    def send(self, api, version=None, user=ADMIN, **values):
        if user not in self.connections:
            self.connections[user] = self.connect(user)
        answer = self.connections[user].ask(api, self.versions(api)[-1] if version is None else version, values)
        if answer is None:
            self.connections.pop(user).close()
        return answer

    def call(self, api, version=None, user=ADMIN, *, final=(), **values):
        """Repeats the request after transient errors other than @final, and waits until its effect is visible."""

        def settled():
            answer = self.send(api, version, user, **values)
            return None if error_codes(answer) & TRANSIENT - set(final) else [answer]

        answer = wait_until(f"{api} has a final answer", settled, WAIT_S)[0]
        if api in CONTROLLER_APIS and user == ADMIN and not values.get("validate_only"):
            self.await_metadata()
        return answer

    def must(self, api, version=None, **values):
        """For requests that only prepare a case."""
        answer = self.call(api, version, **values)
        check(answer is not None and not error_codes(answer), f"{api} failed: {answer}")
        return answer

    def await_metadata(self):
        """Changes a config and waits for it. Twice, because Kafka shows a config before it has acted on the other
        changes that arrived with it."""
        resource = {"resource_type": TOPIC, "resource_name": "barrier"}
        for _ in range(2):
            value = str(next(self.barriers))
            config = {"name": "retention.ms", "config_operation": SET, "value": value}

            def visible(config=config, value=value):
                self.send("IncrementalAlterConfigs", resources=[{**resource, "configs": [config]}])
                answer = self.send("DescribeConfigs", resources=[{**resource, "configuration_keys": ["retention.ms"]}])
                return [c["value"] for c in answer["results"][0]["configs"]] == [value]

            wait_until("the broker has current metadata", visible, WAIT_S, 0.005)

    def note(self, title, value):
        title = f"{self.prefix}: {title}"
        assert title not in self.answers, title
        self.answers[title] = CLOSED if value is None else comparable("", value)

    def ask(self, title, api, version=None, *, rights=False, view=None, **values):
        """A case. With @rights, two users who may change nothing send it first. @view reduces an answer to the part
        that is compared. Returns the administrator's answer."""
        for user in (NOBODY, VIEWER, ADMIN) if rights else (ADMIN,):
            answer = self.call(api, version, user, **values)
            shown = view(answer) if view is not None and answer is not None else answer
            case = f"{api} {title}" + ("" if user == ADMIN else f" as {user}")
            self.note(case, shown)
            self.messages[f"{self.prefix}: {case}"] = error_messages(answer)
        return answer

    def ask_each_version(self, title, api, **options):
        for version in self.versions(api):
            self.ask(f"{title} v{version}", api, version, **options)

    def create_topic(self, name, partitions=1, configs=None):
        """Returns its id. Its records never expire, and Kafka keeps them in one segment, where a fetch would end."""
        configs = {"retention.ms": "-1", "segment.ms": str(1 << 60), **(configs or {})}
        configs = [{"name": key, "value": value} for key, value in configs.items()]
        topic = {"name": name, "num_partitions": partitions, "replication_factor": 1, "configs": configs}
        return self.must("CreateTopics", topics=[topic])["topics"][0]["topic_id"]


def only(field, key, *wanted):
    """A view that keeps the named items of a list, which also has those of other scenarios and of the server."""
    return lambda answer: {**answer, field: [item for item in answer[field] or [] if item[key] in wanted]}
