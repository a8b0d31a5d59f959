"""Configs of topics, brokers and groups."""

from cases_records import produce
from cases_topics import new_topic
from codec import batch_of_size
from session import APPEND, BROKER, BROKER_LOGGER, CLIENT_METRICS, DELETE, GROUP, SET, SUBTRACT, TOPIC, only, scenario

INCREMENTAL = "IncrementalAlterConfigs"


def describe(kind, name, *keys, **others):
    resource = {"resource_type": kind, "resource_name": name, "configuration_keys": list(keys) or None}
    return {"resources": [resource], "include_synonyms": True, **others}


def change(kind, name, *changes, **others):
    """Each change is (key, value) or (key, value, operation)."""
    configs = [dict(zip(("name", "value", "config_operation"), c, strict=False)) for c in changes]
    return {"resources": [{"resource_type": kind, "resource_name": name, "configs": configs}], **others}


def errors(answer):
    return [result["error_code"] for result in answer["results"]]


@scenario
def describing_configs(s):
    configs = [{"name": "retention.ms", "value": "1000000"}, {"name": "cleanup.policy", "value": "compact,delete"}]
    s.ask("with configs", "CreateTopics", topics=[new_topic("described", configs=configs)])
    s.ask("all of a topic", "DescribeConfigs", **describe(TOPIC, "described"))
    some = describe(TOPIC, "described", "retention.bytes", "absent", include_documentation=True)
    s.ask_each_version("some", "DescribeConfigs", **some)
    s.ask("without synonyms", "DescribeConfigs", **describe(TOPIC, "described", "retention.ms", include_synonyms=False))
    resources = (TOPIC, "described"), (TOPIC, "absent"), (BROKER, "1"), (BROKER, ""), (GROUP, "g"), (BROKER_LOGGER, "1")
    for kind, name in resources:
        s.ask(f"{kind} {name!r}", "DescribeConfigs", rights=True, view=errors, **describe(kind, name))
    odd = (
        (TOPIC, ""),
        (TOPIC, "a b"),
        (BROKER, "2"),
        (BROKER, "x"),
        (GROUP, ""),
        (BROKER_LOGGER, ""),
        (0, "x"),
        (3, "x"),
    )
    for kind, name in *odd, (CLIENT_METRICS, "m"), (CLIENT_METRICS, ""):
        s.ask(f"{kind} {name!r}", "DescribeConfigs", view=errors, **describe(kind, name))
    keys = "message.max.bytes", "log.retention.bytes", "log.cleanup.policy", "socket.request.max.bytes", "node.id"
    s.ask("of a broker", "DescribeConfigs", **describe(BROKER, "1", *keys, "log.retention.ms", "log.retention.hours"))
    keys = "consumer.session.timeout.ms", "share.record.lock.duration.ms", "share.auto.offset.reset"
    s.ask("of a group", "DescribeConfigs", **describe(GROUP, "g", *keys))
    view = only("config_resources", "resource_name", "described", "1")
    for types in [], [TOPIC], [BROKER, BROKER_LOGGER], [3]:
        s.ask(f"types {types}", "ListConfigResources", rights=not types, view=view, resource_types=types)
    s.ask("v0", "ListConfigResources", 0)


@scenario
def values_of_topics(s):
    s.create_topic("valued")
    values = {
        "absent": ["1"],
        "retention.ms": ["-1", "-2", "0", "", " 5 ", "+5", "1.5", "1e3", "0x10", "9223372036854775808"],
        "retention.bytes": ["-2"],
        "cleanup.policy": ["", "none", "Compact", "delete,delete", "delete,", "compact,delete"],
        "compression.type": ["none", "uncompressed", "GZIP"],
        "compression.gzip.level": ["-1", "0", "10"],
        "compression.lz4.level": ["0", "17", "18"],
        "compression.zstd.level": ["22", "23"],
        "max.message.bytes": ["-1", "0", "1024", "16777216", "2147483647", "2147483648"],
        "segment.bytes": ["13", "1048575", "1048576"],
        "segment.ms": ["0", "1"],
        "min.cleanable.dirty.ratio": ["0", "1", "1.1", "5e-1", "NaN"],
        "min.insync.replicas": ["0", "5"],
        "preallocate": ["TRUE", "yes"],
        "message.timestamp.type": ["createtime"],
        "message.timestamp.difference.max.ms": ["5"],
        "message.format.version": ["3.0"],
        "leader.replication.throttled.replicas": ["*", "0:1,1:1", "nonsense"],
        "unclean.leader.election.enable": ["true", "false"],
        "remote.storage.enable": ["true"],
    }
    for key, texts in values.items():
        for text in texts:
            s.ask(f"{key}={text}", INCREMENTAL, **change(TOPIC, "valued", (key, text), validate_only=True))
    lags = ("min.compaction.lag.ms", "9"), ("max.compaction.lag.ms", "8")
    s.ask("lags that contradict", INCREMENTAL, **change(TOPIC, "valued", *lags))


@scenario
def altering_topics(s):
    s.create_topic("altered")
    shown = describe(
        TOPIC, "altered", "cleanup.policy", "retention.bytes", "delete.retention.ms", include_synonyms=False
    )
    s.ask("sets", INCREMENTAL, rights=True, **change(TOPIC, "altered", ("retention.bytes", "5000000")))
    s.ask("unknown topic", INCREMENTAL, rights=True, **change(TOPIC, "absent", ("retention.bytes", "1")))
    steps = {
        "appends": [("cleanup.policy", "compact", APPEND)],
        "appends again": [("cleanup.policy", "compact", APPEND)],
        "subtracts": [("cleanup.policy", "delete", SUBTRACT)],
        "subtracts the last": [("cleanup.policy", "compact", SUBTRACT)],
        "deletes": [("cleanup.policy", None, DELETE)],
        "one of two is wrong": [("delete.retention.ms", "1"), ("retention.bytes", "x")],
    }
    for title, changes in steps.items():
        s.ask(title, INCREMENTAL, **change(TOPIC, "altered", *changes))
        s.ask(f"after it {title}", "DescribeConfigs", **shown)
    odd = {
        "appends to a number": [("retention.bytes", "1", APPEND)],
        "appends null": [("cleanup.policy", None, APPEND)],
        "sets null": [("retention.bytes", None, SET)],
        "deletes an unknown key": [("absent", None, DELETE)],
        "unknown operation": [("retention.bytes", "1", 4)],
        "key named twice": [("retention.bytes", "1"), ("retention.bytes", "2")],
        "nothing": [],
    }
    for title, changes in odd.items():
        s.ask(title, INCREMENTAL, **change(TOPIC, "altered", *changes, validate_only=True))
    twice = change(TOPIC, "altered", ("retention.bytes", "1"))["resources"] * 2
    s.ask("topic named twice", INCREMENTAL, resources=twice, validate_only=True)
    s.ask("replaces", "AlterConfigs", rights=True, **change(TOPIC, "altered", ("delete.retention.ms", "7")))
    s.ask("after it replaces", "DescribeConfigs", **shown)
    s.ask_each_version("validates", "AlterConfigs", **change(TOPIC, "altered", validate_only=True))
    s.ask("null", "AlterConfigs", **change(TOPIC, "altered", ("retention.bytes", None), validate_only=True))
    s.ask("unknown key", "AlterConfigs", **change(TOPIC, "altered", ("absent", "1")))


@scenario
def cluster_defaults(s):
    s.create_topic("inherits")
    s.create_topic("overrides", configs={"max.message.bytes": "5000"})
    defaults = ("message.max.bytes", "3000"), ("log.retention.ms", "86400000"), ("log.cleanup.policy", "compact")
    keys = "max.message.bytes", "retention.ms", "cleanup.policy"

    def look(when):
        s.ask(f"of all brokers {when}", "DescribeConfigs", **describe(BROKER, "", *dict(defaults), "num.partitions"))
        s.ask(f"of one broker {when}", "DescribeConfigs", **describe(BROKER, "1", "message.max.bytes"))
        for topic in "inherits", "overrides":
            s.ask(f"of {topic} {when}", "DescribeConfigs", **describe(TOPIC, topic, *keys))
            s.ask(f"4000 bytes to {topic} {when}", "Produce", 12, **produce(topic, batch_of_size(4000)))

    s.ask("sets", INCREMENTAL, rights=True, **change(BROKER, "", *defaults))
    look("when set")
    view = only("configs", "name", *keys)
    s.ask("inherits", "CreateTopics", view=lambda a: view(a["topics"][0]), topics=[new_topic("inherits-too")])
    s.ask("appends", INCREMENTAL, **change(BROKER, "", ("log.cleanup.policy", "delete", APPEND)))
    s.ask("appends to a topic", INCREMENTAL, **change(TOPIC, "overrides", ("cleanup.policy", "delete", SUBTRACT)))
    s.ask("deletes", INCREMENTAL, **change(BROKER, "", ("message.max.bytes", None, DELETE)))
    look("when changed")
    s.ask("partitions", INCREMENTAL, **change(BROKER, "", ("num.partitions", "3")))
    s.ask(
        "gets 3", "CreateTopics", view=lambda a: a["topics"][0]["num_partitions"], topics=[new_topic("three", -1, -1)]
    )
    s.ask("partitions", "DescribeConfigs", **describe(BROKER, "", "num.partitions"))
    s.ask("resets", "AlterConfigs", rights=True, **change(BROKER, "", ("min.insync.replicas", "1")))
    look("when reset")
    s.ask(
        "deletes all",
        INCREMENTAL,
        **change(BROKER, "", *((key, None, DELETE) for key in (*dict(defaults), "num.partitions"))),
    )
    odd = {
        "log.retention.ms": ["x", "", "-2", " 5 "],
        "log.retention.hours": ["1"],
        "log.cleanup.policy": ["", "nonsense"],
        "log.flush.interval.ms": ["1"],
        "message.max.bytes": ["-1"],
        "min.insync.replicas": ["2", "3"],
        "num.partitions": ["0"],
        "default.replication.factor": ["1"],
        "auto.create.topics.enable": ["false"],
        "unclean.leader.election.enable": ["false", "true"],
        "num.io.threads": ["9"],
        "node.id": ["2"],
        "retention.ms": ["1"],
    }
    for key, texts in odd.items():
        for text in texts:
            s.ask(f"{key}={text}", INCREMENTAL, **change(BROKER, "", (key, text), validate_only=True))
    lags = ("log.cleaner.min.compaction.lag.ms", "9"), ("log.cleaner.max.compaction.lag.ms", "8")
    s.ask("lags that contradict", INCREMENTAL, **change(BROKER, "", *lags, validate_only=True))
    s.ask("sets null", INCREMENTAL, **change(BROKER, "", ("log.retention.ms", None), validate_only=True))
    s.ask(
        "appends to a number", INCREMENTAL, **change(BROKER, "", ("log.retention.ms", "1", APPEND), validate_only=True)
    )


@scenario
def other_resources(s):
    throttle = "leader.replication.throttled.rate"
    s.ask("throttles", INCREMENTAL, rights=True, **change(BROKER, "1", (throttle, "1000000")))
    s.ask("throttled", "DescribeConfigs", **describe(BROKER, "1", throttle))
    s.ask("unthrottles", INCREMENTAL, **change(BROKER, "1", (throttle, None, DELETE)))
    timeout = "consumer.session.timeout.ms"
    s.ask("of a group", INCREMENTAL, rights=True, **change(GROUP, "tuned", (timeout, "50000")))
    s.ask("of a group", "DescribeConfigs", **describe(GROUP, "tuned", timeout))
    s.ask(
        "groups", "ListConfigResources", view=only("config_resources", "resource_name", "tuned"), resource_types=[GROUP]
    )
    cases = {
        "topic default of one broker": (BROKER, "1", ("log.retention.ms", "1")),
        "unknown broker": (BROKER, "2", (throttle, "1")),
        "throttle that is no number": (BROKER, "1", (throttle, "x")),
        "unknown key of a group": (GROUP, "tuned", ("absent", "1")),
        "wrong value of a group": (GROUP, "tuned", (timeout, "x")),
        "group without a name": (GROUP, "", (timeout, "50000")),
        "topic without a name": (TOPIC, "", ("retention.ms", "1")),
        "logger": (BROKER_LOGGER, "1", ("root", "INFO")),
        "client metrics": (CLIENT_METRICS, "m", ("interval.ms", "60000")),
        "unknown type": (3, "x", ("a", "1")),
    }
    for title, arguments in cases.items():
        s.ask(title, INCREMENTAL, **change(*arguments, validate_only=True))
