"""What each call needs, written down apart from the node's own table, and the values that make its request valid (wire.py).
rights.py fails if an API, a row of calls.def or a route of the schema registry has no case here."""
from wire import NATIVE_CALLS, batch

TOPIC, GROUP, TRANSACTION, SUBJECT = "secret-topic", "secret-group", "secret-transaction", "secret-subject"
SCHEMA = '{"schema": "\\"long\\""}'
TOPIC_ID, GUID = "<the topic's id>", "<the schema's guid>"

COMMON = {"name": TOPIC, "topic": TOPIC, "topic_id": TOPIC_ID, "group_id": GROUP, "group": GROUP, "member_id": "m",
          "member": "m", "transactional_id": TRANSACTION, "timeout_ms": 30000, "configs": [], "assignments": []}


class Case:
    """@calls: CALL:CASE if the request has that case of calls.def.
    @needs: rights with "," for and, and "|" for or; "any" after a right: on any name. "open": not even
    authentication. The answer of a case that @shows a text has this text only for those who have the rights."""

    def __init__(self, calls, needs, shows=None, since=0, until=99, **values):
        self.rows, self.shows, self.since, self.values = calls.split(), shows, since, {**COMMON, **values}
        self.calls, self.until = [row.split(":")[0] for row in self.rows], until
        self.open = needs == "open"
        self.needs = [[tuple(right.split()) for right in one.split("|")] for one in needs.split(",") if one and not self.open]


WRITE_TXN = "write transactional-id"
OTHER = {"transactional_id": "secret-other"}  # leaves the open transaction alone
BY_NAME = {"topic_id": b""}
CREATE = "create topic | create cluster"
IDEMPOTENT = "idempotent-write cluster | write topic"
RESOURCES = (("topic", 2, TOPIC), ("cluster", 4, ""), ("cluster", 4, "1"), ("cluster", 8, "1"), ("group", 32, GROUP))
STREAMS_JOIN = {"subtopology_id": "0", "source_topics": TOPIC, "rebalance_timeout_ms": 1, "instance_id": None, "rack_id": None,
                **{name: [] for name in """source_topic_regex state_changelog_topics repartition_sink_topics copartition_groups
                                           repartition_source_topics active_tasks standby_tasks warmup_tasks""".split()}}

KAFKA = [
    Case("api_versions sasl_handshake sasl_authenticate", "open", client_software_name="t", client_software_version="1"),
    Case("produce", "write topic", transactional_id=None, acks=-1, records=batch()),
    Case("produce", "write topic, " + WRITE_TXN, acks=-1, records=batch()),
    Case("fetch", "read topic", forgotten_topics_data=[], replica_id=-1),
    Case("fetch", "read topic", forgotten_topics_data=[], replica_id=1),  # CVE-2018-1288
    Case("list_offsets offset_for_leader_epoch", "describe topic"),
    Case("describe_producers", "read topic"),
    Case("delete_records", "delete topic", offset=1),
    Case("metadata", "describe topic", **BY_NAME),
    Case("metadata", "describe topic", since=12, name=None),
    Case("metadata", "describe topic", TOPIC, topics=None),
    Case("metadata", "describe topic, " + CREATE, name="secret-new", **BY_NAME),
    Case("describe_topic_partitions", "describe topic", cursor=None),
    Case("describe_topic_partitions", "describe topic", TOPIC, cursor=None, topics=[]),
    Case("create_topics", CREATE, name="secret-new", num_partitions=1, replication_factor=1),
    Case("create_topics", CREATE, num_partitions=1, replication_factor=1),
    Case("create_partitions", "alter topic", count=2),
    Case("create_partitions", "alter topic", count=9, assignments={}),
    Case("delete_topics", "delete topic", topic_names=TOPIC, **BY_NAME),
    Case("delete_topics", "delete topic", since=6, name=None),
    *(Case("describe_configs", "describe-configs " + kind, resource_type=number, resource_name=name)
      for kind, number, name in RESOURCES),
    *(Case("alter_configs incremental_alter_configs", "alter-configs " + kind, resource_type=number, resource_name=name,
           configs={"name": "retention.bytes", "value": "99999999"}) for kind, number, name in RESOURCES),
    Case("list_config_resources describe_client_quotas", "describe-configs cluster"),
    Case("find_coordinator", "describe group", key=GROUP, coordinator_keys=GROUP),
    Case("find_coordinator", "describe transactional-id", since=1, key_type=1, key=TRANSACTION, coordinator_keys=TRANSACTION),
    Case("join_group sync_group heartbeat leave_group", "read group", session_timeout_ms=10000, protocol_type="consumer"),
    Case("consumer_group_heartbeat", "read group, describe topic", member_epoch=5, subscribed_topic_names=TOPIC,
         instance_id=None, rack_id=None, server_assignor=None, subscribed_topic_regex=None, topic_partitions=None),
    Case("consumer_group_describe", "describe group", group_ids=GROUP),
    Case("streams_group_heartbeat", "read group, describe topic", group_id="secret-other", **STREAMS_JOIN),
    Case("streams_group_describe", "describe group", group_ids=GROUP),
    Case("share_group_heartbeat", "read group, describe topic", member_epoch=5, subscribed_topic_names=TOPIC),
    Case("share_group_describe", "describe group", group_ids=GROUP),
    Case("share_fetch", "read group, read topic", acknowledgement_batches=[], forgotten_topics_data=[]),
    Case("share_acknowledge", "read group", share_session_epoch=7),
    Case("describe_share_group_offsets", "describe group, describe topic", topic_name=TOPIC),
    Case("alter_share_group_offsets", "read group, read topic", group_id="secret-other", topic_name=TOPIC),
    Case("delete_share_group_offsets", "delete group, read topic", group_id="secret-other", topic_name=TOPIC),
    Case("offset_commit", "read group, read topic", member_id="", committed_offset=7),
    Case("offset_fetch", "describe group, describe topic", member_id=None),
    Case("offset_delete", "delete group, read topic"),
    Case("describe_groups", "describe group", groups=GROUP),
    Case("list_groups", "describe group | describe cluster", GROUP),
    Case("delete_groups", "delete group", groups_names=GROUP),
    Case("init_producer_id", IDEMPOTENT, transactional_id=None),
    Case("init_producer_id end_txn", WRITE_TXN, transaction_timeout_ms=60000, **OTHER),
    Case("add_partitions_to_txn", "write topic, " + WRITE_TXN, until=3),
    Case("add_partitions_to_txn", "cluster-action cluster, write topic, " + WRITE_TXN, since=4),
    Case("write_txn_markers", "alter cluster | cluster-action cluster", producer_id=1 << 40),
    Case("add_offsets_to_txn", "read group, " + WRITE_TXN),
    Case("txn_offset_commit", "read group, read topic, " + WRITE_TXN, member_id="", in_transaction=True),
    Case("describe_transactions", "describe transactional-id", transactional_ids=TRANSACTION),
    Case("list_transactions", "describe transactional-id", TRANSACTION, producer_id_filters=[]),
    Case("describe_cluster", ""),
    Case("describe_quorum list_partition_reassignments describe_acls describe_user_scram_credentials", "describe cluster"),
    Case("describe_log_dirs", "describe cluster", TOPIC),
    Case("alter_replica_log_dirs", "alter cluster"),
    Case("create_delegation_token renew_delegation_token expire_delegation_token describe_delegation_token", ""),
    Case("elect_leaders alter_partition_reassignments update_features", "alter cluster", replicas=1),
    Case("create_acls", "alter cluster", resource_type=2, resource_name="x", principal="User:x", host="*", operation=3,
         permission_type=3),
    Case("delete_acls", "alter cluster", resource_type_filter=1, principal_filter="User:spare", pattern_type_filter=1,
         operation=1, permission_type=1),
    Case("alter_user_scram_credentials", "alter cluster", deletions=[], name="x", mechanism=1, iterations=4096, salt=b"s",
         salted_password=bytes(32)),
    Case("alter_client_quotas", "alter-configs cluster", entity_type="user", entity_name="x", key="producer_byte_rate",
         value=1e6),
]

ITEMS = {"acls": [], "credentials": [], "admins": [], "quotas": [], "members": []}

NATIVE = [
    Case("hello whoami", "open"),
    Case("produce", "write topic", transactional_id=None, size=len(batch()), records=batch()),
    Case("produce", "write topic, " + WRITE_TXN, size=len(batch()), records=batch()),
    Case("fetch", "read topic"),
    Case("fetch", "read topic", session=None),
    Case("delete_records", "delete topic", offset=1),
    Case("list_offsets describe_topic metadata", "describe topic", topics=TOPIC),
    Case("list_topics metadata", "describe topic", TOPIC),
    Case("list_topics:list_definitions", "describe topic", TOPIC, definitions=1),
    Case("describe_topic metadata", "describe topic, describe-configs topic", "retention.ms"),
    Case("describe_topic", "describe topic, describe-configs topic | alter cluster", "retention.ms", with_erased_keys=1),
    Case("create_topic", CREATE, name="secret-new"),
    Case("create_topic:validate_topic", CREATE, name="secret-none", validate_only=1),
    Case("create_partitions", "alter topic", partitions=2),
    Case("add_held_partitions", "alter topic", partitions=8, producer_wait_ms=1000, groups=[], validate_only=1),
    Case("release_partitions", "alter topic"),
    Case("alter_topic", "alter-configs topic", configs={"key": "retention.bytes", "value": "99999999"}),
    Case("delete_topic", "delete topic", **BY_NAME),
    Case("delete_topic", "delete topic", name=None),
    Case("deleted_topics", "describe topic", "secret-gone"),
    Case("deleted_topics:undelete_topic", "delete topic", action=1, name="secret-none", id="", new_name=""),
    Case("deleted_topics:purge_topic", "delete topic", action=2, name="secret-none", id=""),
    Case("find_coordinator describe_groups group_lag", "describe group", groups=GROUP),
    Case("find_coordinator", "describe transactional-id", groups=TRANSACTION, transactional=1),
    Case("join_group sync_group group_heartbeat leave_group", "read group", session_timeout_ms=10000, protocol_type="consumer"),
    Case("consumer_heartbeat", "read group, describe topic", epoch=5, topics=TOPIC),
    Case("queue_fetch", "read group, read topic", max_records=1, max_wait_ms=1, acks=[]),
    Case("describe_queues", "describe group"),
    Case("preview_reset", "describe group", offsets=[]),
    Case("describe_schedules", "describe topic", key=None, page=None),
    Case("describe_schedules:find_scheduled_record", "read topic", key=b"k", page=None),
    Case("describe_schedules:find_scheduled_record", "read topic", key=None, limit=1),
    Case("dead_letters:list_dead_letters", "describe group, read topic"),
    Case("dead_letters", "read group, read topic", action=2),
    Case("dead_letters:take_some_dead_letters", "read group, read topic", action=2, max_letters=1),
    Case("dead_letters", "read group, read topic, write topic", action=1),
    Case("commit_offsets", "read group", generation=1),  # from no member, so it fails before any topic counts
    Case("commit_offsets:reset_offsets", "read group, read topic", member="", generation=-1, offset=7),
    Case("fetch_offsets", "describe group, describe topic"),
    Case("group_lag:acknowledge_loss", "read group", groups=GROUP, acknowledge=True),
    Case("fetch_offsets group_lag:lag_of_all_groups", "describe group, describe topic", TOPIC, partitions=[]),
    Case("list_groups", "describe group | describe cluster", GROUP),
    Case("delete_offsets", "delete group, read topic"),
    Case("delete_groups", "delete group", groups=GROUP),
    Case("init_producer_id", IDEMPOTENT),
    Case("init_transactions commit_transaction", WRITE_TXN, producer_id=-1, producer_epoch=-1, **OTHER),
    Case("add_to_transaction", "write topic, read group, " + WRITE_TXN),
    Case("commit_transaction_offsets", "read group, read topic, " + WRITE_TXN, member="", generation=-1, in_transaction=True),
    Case("list_transactions:describe_transaction", "describe transactional-id"),
    Case("list_transactions", "describe transactional-id, describe topic", TOPIC, transactional_id=None),
    Case("list_transactions:describe_transaction", "describe transactional-id, describe group", GROUP),
    Case("search scan", "read topic", limit=1, end=1),
    Case("trace", "read topic"),
    Case("activity", "describe topic", TOPIC),
    Case("activity", "describe group | describe cluster", GROUP, name=GROUP, of_groups=1),
    Case("history", "describe topic, describe group"),
    Case("history", "describe cluster", topic=None, group=None),
    Case("survey", "describe cluster"),
    Case("survey:survey_cluster", "describe cluster", whole=1),
    *(Case("backup:describe_backup", "describe cluster", action=action) for action in (0, 4)),
    *(Case("backup", "alter cluster", action=action) for action in (1, 2)),
    Case("erase:describe_erasure", "describe cluster", action=0),
    Case("erase:check_erasure", "alter cluster", action=0, key_count=1),
    Case("erase", "alter cluster", action=2, dry_run=1),
    Case("describe_mirrors", "describe cluster"),
    Case("change_mirror check_mirror", "alter cluster", action="pause"),
    Case("change_mirror:create_or_delete_mirror", "alter cluster", action="delete"),
    Case("report", "alter cluster"),
    Case("forward", "alter cluster", **{"ForwardRequest.call": NATIVE_CALLS["cluster_status"]}),
    Case("cluster_status", ""),
    Case("cluster_status", "describe cluster", "log_bytes_max"),
    Case("upgrade_cluster:preview_upgrade drain_node:describe_drain change_node:list_nodes list_clients",
         "describe cluster", node=1),
    Case("upgrade_cluster drain_node change_node move_partitions recover_partition", "alter cluster", node=1, nodes=1, finalize=1, change=2),
    Case("move_replicas", "alter cluster", node=0, dry_run=0),
    Case("move_replicas:plan_replica_moves", "describe cluster", node=0, dry_run=1),
    Case("recover_partition:recover_with_loss", "alter cluster", topic="secret-none", accept_data_loss=1),
    *(Case("restore" + case, "alter cluster", action=action)
      for action, case in enumerate((":restore_status", "", "", ":change_restore", ":change_restore"))),
    Case("log_level:describe_log_level", "describe-configs cluster", node=0, level=""),
    Case("log_level", "alter-configs cluster", node=0, level="info"),
    Case("cluster_config:describe_cluster_config", "describe-configs cluster", changes=[]),
    Case("cluster_config", "alter-configs cluster", key="moves.concurrency", value="3"),
    Case("describe_access", "describe cluster", tables=22, check=None),
    Case("describe_access:list_missing_rights", "describe cluster", missing=1, check=None),
    Case("describe_access", "describe-configs cluster", tables=8, check=None),
    Case("describe_access", "describe cluster, describe-configs cluster", tables=8),
    Case("alter_access", "alter cluster", put={"admins": {"user": "x"}}, **ITEMS),
    Case("alter_access", "alter cluster", put={"members": {"user": "x", "role": "y"}}, **ITEMS),
    Case("alter_access", "alter-configs cluster", remove={"quotas": {"user": "spare", "kind": 1}}, **ITEMS),
    Case("alter_access", "alter cluster, alter-configs cluster", put={"admins": {"user": "x"}}, remove={"quotas": {}}, **ITEMS),
]


def routes(method, targets, needs, shows=None, body=None):
    row = "registry:delete_from_registry" if method == "DELETE" else "registry"
    return [Case(row, needs, shows, method=method, target=target.replace("@", SUBJECT).replace("#", GUID), body=body)
            for target in targets.split()]


KEKS = "/dek-registry/v1/keks"
KEK = '{"name": "k", "kmsType": "t", "kmsKeyId": "i"}'
DEK = '{"subject": "%s", "encryptedKeyMaterial": "AAAA"}' % SUBJECT

# These go through HTTP and through the native door.
REGISTRY = [
    *routes("GET", "/ /schemas/types /contexts /v1/metadata/id /v1/metadata/version", ""),
    *routes("GET", "/subjects", "describe subject", SUBJECT),
    *routes("GET", "/schemas", "read subject", SUBJECT),
    *routes("GET", "/subjects/@/versions", "describe subject"),
    *routes("GET", "/subjects/@/versions/1 /subjects/@/versions/1/schema /subjects/@/versions/1/referencedby /schemas/ids/1 "
            "/schemas/ids/1/schema /schemas/ids/1/subjects /schemas/ids/1/versions /schemas/guids/#", "read subject"),
    *routes("GET", "/subjects/@/metadata /schemas/guids/#/ids /contexts/./subjects/@/versions/1", "read subject"),
    *routes("POST", "/subjects/@ /compatibility/subjects/@/versions /compatibility/subjects/@/versions/1", "read subject",
            body=SCHEMA),
    *routes("POST", "/subjects/@/versions/1/encode", "read subject", body="1"),
    *routes("GET", "/subjects/@/versions/1/encodable", "read subject"),
    *routes("POST", "/subjects/secret-more/versions", "write subject", body=SCHEMA),
    *routes("POST", "/subjects/secret-more/versions", "write subject, read subject",
            body=SCHEMA[:-1] + ', "references": [{"name": "n", "subject": "%s", "version": 9}]}' % SUBJECT),
    *routes("GET", "/config /mode", "describe-configs cluster"),
    *routes("GET", "/config/@ /mode/@", "describe-configs subject"),
    *routes("PUT", "/config /mode", "alter-configs cluster", body='{"compatibility": "NONE", "mode": "READWRITE"}'),
    *routes("PUT", "/config/@ /mode/@", "alter-configs subject", body='{"compatibility": "NONE", "mode": "READWRITE"}'),
    *routes("DELETE", "/config /mode /contexts /config/:.: /mode/:.__GLOBAL:", "alter-configs cluster"),
    *routes("DELETE", "/config/@ /mode/@", "alter-configs subject"),
    *routes("DELETE", "/subjects/@ /subjects/@/versions/1", "delete subject"),
    *routes("GET", f"{KEKS} {KEKS}/k", ""),
    *routes("GET", f"{KEKS}/k/deks", "describe subject", SUBJECT),
    *routes("GET", f"{KEKS}/k/deks/@/versions", "describe subject"),
    *routes("GET", f"{KEKS}/k/deks/@ {KEKS}/k/deks/@/versions/1", "read subject"),
    *routes("POST", KEKS, "write subject any | alter-configs cluster", body=KEK),
    *routes("POST", f"{KEKS}/k/deks {KEKS}/k/deks/@", "write subject", body=DEK),
    *routes("POST", f"{KEKS}/k/deks/@", "write subject, alter-configs cluster", body=DEK[:-1] + ', "ts": 1}'),
]

HTTP = [*routes("GET", "/health /ready", "open"), *routes("GET", "/metrics", "describe cluster")]
