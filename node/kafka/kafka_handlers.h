/* Every Kafka API that this node handles. */
#ifndef CAIRN_NODE_KAFKA_HANDLERS_H
#define CAIRN_NODE_KAFKA_HANDLERS_H

/* X(NAME, name, effect), in the order of the APIs' keys.
 *
 * The name is that of the API in proto/kafka/schema, and kafka_<name>() handles its requests. @effect is a KAFKA_EFFECT.
 * ApiVersions reports the APIs of this table and no others. */
#define KAFKA_HANDLERS(X)                                                                                              \
    X(PRODUCE, produce, APPENDS)                                                                                       \
    X(FETCH, fetch, READS)                                                                                             \
    X(LIST_OFFSETS, list_offsets, READS)                                                                               \
    X(METADATA, metadata, DESCRIBES)                                                                                   \
    X(OFFSET_COMMIT, offset_commit, CHANGES)                                                                           \
    X(OFFSET_FETCH, offset_fetch, DESCRIBES)                                                                           \
    X(FIND_COORDINATOR, find_coordinator, READS)                                                                       \
    /* A join may wait long, and a later leave must not wait for it. So a join counts as a read. */                    \
    X(JOIN_GROUP, join_group, READS)                                                                                   \
    X(HEARTBEAT, heartbeat, READS)                                                                                     \
    X(LEAVE_GROUP, leave_group, CHANGES)                                                                               \
    X(SYNC_GROUP, sync_group, READS)                                                                                   \
    X(DESCRIBE_GROUPS, describe_groups, DESCRIBES)                                                                     \
    X(LIST_GROUPS, list_groups, DESCRIBES)                                                                             \
    X(SASL_HANDSHAKE, sasl_handshake, CHANGES)                                                                         \
    X(API_VERSIONS, api_versions, READS)                                                                               \
    X(CREATE_TOPICS, create_topics, CHANGES)                                                                           \
    X(DELETE_TOPICS, delete_topics, CHANGES)                                                                           \
    X(DELETE_RECORDS, delete_records, CHANGES)                                                                         \
    X(INIT_PRODUCER_ID, init_producer_id, READS)                                                                       \
    X(OFFSET_FOR_LEADER_EPOCH, offset_for_leader_epoch, READS)                                                         \
    X(ADD_PARTITIONS_TO_TXN, add_partitions_to_txn, CHANGES)                                                           \
    X(ADD_OFFSETS_TO_TXN, add_offsets_to_txn, CHANGES)                                                                 \
    X(END_TXN, end_txn, CHANGES)                                                                                       \
    X(WRITE_TXN_MARKERS, write_txn_markers, READS)                                                                     \
    X(TXN_OFFSET_COMMIT, txn_offset_commit, CHANGES)                                                                   \
    X(DESCRIBE_ACLS, describe_acls, READS)                                                                             \
    X(CREATE_ACLS, create_acls, READS)                                                                                 \
    X(DELETE_ACLS, delete_acls, READS)                                                                                 \
    X(DESCRIBE_CONFIGS, describe_configs, DESCRIBES)                                                                   \
    X(ALTER_CONFIGS, alter_configs, CHANGES)                                                                           \
    X(ALTER_REPLICA_LOG_DIRS, alter_replica_log_dirs, CHANGES)                                                         \
    X(DESCRIBE_LOG_DIRS, describe_log_dirs, DESCRIBES)                                                                 \
    X(SASL_AUTHENTICATE, sasl_authenticate, CHANGES)                                                                   \
    X(CREATE_PARTITIONS, create_partitions, CHANGES)                                                                   \
    X(CREATE_DELEGATION_TOKEN, create_delegation_token, READS)                                                         \
    X(RENEW_DELEGATION_TOKEN, renew_delegation_token, READS)                                                           \
    X(EXPIRE_DELEGATION_TOKEN, expire_delegation_token, READS)                                                         \
    X(DESCRIBE_DELEGATION_TOKEN, describe_delegation_token, READS)                                                     \
    X(DELETE_GROUPS, delete_groups, CHANGES)                                                                           \
    X(ELECT_LEADERS, elect_leaders, READS)                                                                             \
    X(INCREMENTAL_ALTER_CONFIGS, incremental_alter_configs, CHANGES)                                                   \
    X(ALTER_PARTITION_REASSIGNMENTS, alter_partition_reassignments, READS)                                             \
    X(LIST_PARTITION_REASSIGNMENTS, list_partition_reassignments, READS)                                               \
    X(OFFSET_DELETE, offset_delete, CHANGES)                                                                           \
    X(DESCRIBE_CLIENT_QUOTAS, describe_client_quotas, READS)                                                           \
    X(ALTER_CLIENT_QUOTAS, alter_client_quotas, READS)                                                                 \
    X(DESCRIBE_USER_SCRAM_CREDENTIALS, describe_user_scram_credentials, READS)                                         \
    X(ALTER_USER_SCRAM_CREDENTIALS, alter_user_scram_credentials, READS)                                               \
    X(DESCRIBE_QUORUM, describe_quorum, READS)                                                                         \
    X(UPDATE_FEATURES, update_features, READS)                                                                         \
    X(DESCRIBE_CLUSTER, describe_cluster, READS)                                                                       \
    X(DESCRIBE_PRODUCERS, describe_producers, DESCRIBES)                                                               \
    X(DESCRIBE_TRANSACTIONS, describe_transactions, READS)                                                             \
    X(LIST_TRANSACTIONS, list_transactions, READS)                                                                     \
    X(CONSUMER_GROUP_HEARTBEAT, consumer_group_heartbeat, CHANGES)                                                     \
    X(CONSUMER_GROUP_DESCRIBE, consumer_group_describe, DESCRIBES)                                                     \
    X(LIST_CONFIG_RESOURCES, list_config_resources, READS)                                                             \
    X(DESCRIBE_TOPIC_PARTITIONS, describe_topic_partitions, DESCRIBES)                                                 \
    X(SHARE_GROUP_HEARTBEAT, share_group_heartbeat, CHANGES)                                                           \
    X(SHARE_GROUP_DESCRIBE, share_group_describe, DESCRIBES)                                                           \
    X(SHARE_FETCH, share_fetch, CHANGES)                                                                               \
    X(SHARE_ACKNOWLEDGE, share_acknowledge, CHANGES)                                                                   \
    X(STREAMS_GROUP_HEARTBEAT, streams_group_heartbeat, CHANGES)                                                       \
    X(STREAMS_GROUP_DESCRIBE, streams_group_describe, DESCRIBES)                                                       \
    X(DESCRIBE_SHARE_GROUP_OFFSETS, describe_share_group_offsets, DESCRIBES)                                           \
    X(ALTER_SHARE_GROUP_OFFSETS, alter_share_group_offsets, CHANGES)                                                   \
    X(DELETE_SHARE_GROUP_OFFSETS, delete_share_group_offsets, CHANGES)

#endif
