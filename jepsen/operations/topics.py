"""The features of a topic, and their random combinations."""

import dataclasses
import random

RETAINED_BYTES = 4000  # some seconds of records
FEATURES = {
    "compaction": {"cleanup.policy": "compact,delete", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0.1"},
    "once": {"once.by": "header:id"},
    "schema": {"schema.validation.value": "full"},
    "queue": {},  # the share groups subscribe to it
    "tiering": {"remote.storage.enable": "true", "local.retention.bytes": "0", "segment.ms": "1000"},
    "hold": {"retention.bytes": str(RETAINED_BYTES)},  # and retention.hold.groups
}
SHARE = 0.4  # of the topics have a given feature


@dataclasses.dataclass
class Topic:
    name: str
    features: set[str]
    partitions: int
    id: str = ""
    held: bool = False  # retention waits for all its groups, so no loss is acceptable

    def configs(self, groups: list[str]) -> dict[str, str]:
        configs = {key: value for name in sorted(self.features) for key, value in FEATURES[name].items()}
        if "hold" in self.features:
            configs["retention.hold.groups"] = ",".join(groups)
        return configs


def random_topic(rng: random.Random, name: str, partitions: int, queue: bool | None = None) -> Topic:
    """@queue: fixed for a name, because the share consumers keep their subscriptions."""
    features = {feature for feature in FEATURES if rng.random() < SHARE}
    if {"compaction", "tiering"} <= features:  # the only combination that Cairn refuses
        features.remove(rng.choice(("compaction", "tiering")))
    if queue is not None:
        features = features | {"queue"} if queue else features - {"queue"}
    return Topic(name, features, partitions, held="hold" in features)
