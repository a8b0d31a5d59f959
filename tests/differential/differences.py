"""The deliberate differences from Kafka. Each key is a statement under "What differs" in
deploy/site/reference/kafka-compatibility.md or in node/kafka/DIFFERENCES.md, and its patterns (with * and ?) match the
lines that run.py would print."""

UNSERVED_APIS = 64, 80, 81, 83, 84, 85, 86, 87, 93, 94
UNSERVED_FEATURES = "kraft", "eligible.leader.replicas"
FURTHER_CONFIGS = (
    "audit.reads",
    "backup.enable",
    "confluent.*",
    "schema.validation.*",
    "once.*",
    "schedule.*",
    "retention.hold.*",
    "retention.by.timestamp",
    "deletion.protection",
    "managed.by",
    "message.downconversion.*",
    "*.difference.max.ms",
)
VALUE = "values_of_topics: IncrementalAlterConfigs "
DEFAULT = "cluster_defaults: IncrementalAlterConfigs "

DELIBERATE = {
    "KRaft quorum, share coordinator and topology descriptions are not supported": [
        *(f"handshakes: ApiVersions the list/api_keys/{key}: present -> absent" for key in UNSERVED_APIS),
        *(
            f"handshakes: ApiVersions the list/*_features/{name}.version: present -> absent"
            for name in UNSERVED_FEATURES
        ),
    ],
    "`metadata.version` is 4.0-IV3": ["handshakes: ApiVersions the list/*_features/metadata.version/*: * -> 25"],
    "and level 0 of an unknown feature": [
        "cluster: UpdateFeatures absent to 0 v?/error_code: 95 -> 0",
        "cluster: UpdateFeatures absent to 0 v1/results/absent: absent -> present",
    ],
    "Kafka's other internal topics do not exist, and their names are not reserved": [
        "creating_topics: CreateTopics name '__cluster_metadata' *",
    ],
    "`__consumer_offsets` cannot be altered or deleted": ["changing_the_offsets_topic: * validates: ? -> 17"],
    "A topic that a Metadata request auto-creates is already in the response": [
        "metadata: Metadata creates/topics/automatic/*"
    ],
    "Creating a topic with more than 10,000 partitions fails with `INVALID_PARTITIONS`": [
        "creating_topics: CreateTopics 10,001 *: 44 -> 37"
    ],
    "for schema validation, scheduled delivery and deduplication (`once.by`), and two that Kafka 4 removed": [
        *(f"describing_configs: */configs/{key}: absent -> present" for key in FURTHER_CONFIGS),
        VALUE + "message.timestamp.difference.max.ms=5/*: 40 -> 0",
    ],
    "A batch above 16 MiB gets `MESSAGE_TOO_LARGE`": ["large_batches: Produce 16777217 bytes/error_code: 0 -> 10"],
    "Values that Cairn cannot enforce are rejected": [
        VALUE + "max.message.bytes=0/*: 0 -> 40",
        VALUE + "retention.bytes=-2/*: 0 -> 40",
        VALUE + "min.cleanable.dirty.ratio=NaN/*: 0 -> 40",
        DEFAULT + "log.retention.ms=-2/*: 0 -> 42",
        DEFAULT + "lags that contradict/*: 0 -> 42",
    ],
    "`unclean.leader.election.enable=true` can elect an out-of-sync replica as leader": [
        VALUE + "unclean.leader.election.enable=true/*: 0 -> 40",
        DEFAULT + "unclean.leader.election.enable=true/*: 0 -> 42",
    ],
    "It has no effect: every write requires a majority": [DEFAULT + "min.insync.replicas=3/*: 0 -> 42"],
    "Other broker configs and client metrics cannot be changed": [
        DEFAULT + "log.flush.interval.ms=1/*: 0 -> 42",
        DEFAULT + "num.io.threads=9/*: 0 -> 42",
        DEFAULT + "retention.ms=1/*: 0 -> 42",
        "other_resources: IncrementalAlterConfigs topic default of one broker/*: 0 -> 42",
        "other_resources: IncrementalAlterConfigs client metrics/*: 0 -> 40",
    ],
    "Kafka reads them only at startup": [
        DEFAULT + "partitions/*: 42 -> 0",
        DEFAULT + "default.replication.factor=1/*: 42 -> 0",
        DEFAULT + "auto.create.topics.enable=false/*: 42 -> 0",
        "cluster_defaults: CreateTopics gets 3: 1 -> 3",
        "cluster_defaults: DescribeConfigs partitions/results//configs/num.partitions: absent -> present",
    ],
    "It keeps the defaults of all brokers": ["cluster_defaults: * when reset/*"],
    "Kafka starts from its built-in default": [
        "cluster_defaults: DescribeConfigs of overrides when */cleanup.policy/value:  -> compact",
        "cluster_defaults: DescribeConfigs of overrides when */cleanup.policy/synonyms: *=compact from 1*",
    ],
    "It begins at the earliest offset": [
        "describing_configs: */share.auto.offset.reset/value: latest -> earliest",
        "describing_configs: */share.auto.offset.reset/synonyms: *=latest from 5* -> *=earliest from 5*",
    ],
    "Kafka reports null until it is set": ["describing_configs: */log.retention.ms/value: null -> 604800000"],
    "`remote.storage.enable` has a default for all topics": [
        "describing_configs: DescribeConfigs all of a topic/*/remote.storage.enable/synonyms: *"
    ],
    "can be used and closed only by the user who opened it": [
        "fetch_sessions: Fetch session of another user */error_code: 0 -> 70"
    ],
    "The Fetch request fields that Kafka uses for replication are ignored": [
        "fetching: Fetch last epoch ends earlier/*",
        "fetching: Fetch last epoch is unknown/*",
        "fetching: Fetch as a replica/*",
    ],
    "is rejected with a non-retriable error": [
        "batches: Produce magic 3/error_code: 2 -> 87",
        "batches: Produce append time/error_code: 0 -> 32",
    ],
    "identifies the record that exceeds `max.decompressed.message.bytes`": [
        "sizes: Produce 6000 bytes in gzip/*/record_errors/0: absent -> present"
    ],
    "The response to a duplicate batch has no log append time": [
        "idempotence: Produce repeat/*/log_append_time_ms: set -> -1"
    ],
    "DescribeProducers reports when a producer last wrote": [
        "*: DescribeProducers */last_timestamp: 1700000000000 -> *"
    ],
    "keeps its id and gets the next epoch": ["idempotence: InitProducerId again/producer_epoch: 0 -> 2"],
    "The empty group id, which Kafka has deprecated, is rejected": [
        "coordinators: FindCoordinator odd keys/coordinators//*",
        "committed_offsets: OffsetCommit empty group id/*: 0 -> 24",
    ],
    "the topic's empty partitions get an offset too": [
        "*: OffsetFetch an empty partition/*/partitions/1/committed_offset: -1 -> 0"
    ],
    "A heartbeat for a group that does not exist fails with `UNKNOWN_MEMBER_ID`": [
        "consumer_groups: ConsumerGroupHeartbeat unknown group/error_code: 69 -> 25"
    ],
    "removes the members that read it, and their group starts at the beginning of the new topic": [
        "recreated_topics: Heartbeat */error_code: 0 -> 25",
        "recreated_topics: OffsetFetch */partitions/0/committed_offset: -1 -> 0",
    ],
    "acknowledging a finished record again fails with `INVALID_RECORD_STATE`": [
        "share_groups: ShareAcknowledge accepts again/*/error_code: 0 -> 121"
    ],
    "an unknown leader or leader epoch is -1 instead of 0": [
        "share_groups: Share*/current_leader/leader_id: 0 -> -1",
        "share_groups: */leader_epoch: set -> -1",
    ],
    "DeleteTopics fails with an authorization error even if the topic does not exist": [
        "deleting_topics: DeleteTopics unknown name as viewer/*: 3 -> 29"
    ],
    "ACLs and credentials that could never take effect are rejected": [
        *(
            f"access_rules: CreateAcls {case}/*: 0 -> 42"
            for case in ("resource_type '6'", "resource_type '7'", "host 'somewhere'")
        ),
        "access_rules: CreateAcls operation '13'/*: 0 -> 42",
        "users: AlterUserScramCredentials salt*: 0 -> 93",
    ],
    "A cluster authorization failure is reported only as the top-level error": [
        "leaders_and_moves: ElectLeaders unclean as */replica_election_results/*: present -> absent",
        "leaders_and_moves: AlterPartitionReassignments stays as */responses/placed: present -> absent",
        "users: DescribeUserScramCredentials known and unknown as nobody/results/*: present -> absent",
    ],
    "reauthenticate with SASL on an open connection at any time": ["handshakes: SaslHandshake when logged in: 34 -> 0"],
    "are rejected, as is a quota entity that lists the same entity type twice": [
        "quotas: AlterClientQuotas processor time: [0] -> [42]",
        "quotas: AlterClientQuotas two users: [0] -> [42]",
    ],
    "Byte-rate quotas can also be set for an IP address": [
        "quotas: AlterClientQuotas bytes of an address: [42] -> [0]"
    ],
    "Where Kafka closes the connection or returns `UNKNOWN_SERVER_ERROR`": [
        "access_rules: *'0': the connection was closed -> present",
        "access_rules: *Acls unknown type: the connection was closed -> present",
        "access_rules: CreateAcls */error_code: -1 -> 42",
        "altering_topics: IncrementalAlterConfigs unknown operation/*: -1 -> 42",
        "batches: Produce unknown codec/error_code: -1 -> 76",
        "batches: Produce snappy that is not compressed/error_code: -1 -> 87",
        "fetching: Fetch partition limit -1/*",
        "fetching: Fetch isolation level 2/*",
        "listing_offsets: ListOffsets isolation level 2/*/error_code: -1 -> 42",
        "metadata: Metadata neither name nor id/*",
        "share_groups: ShareAcknowledge unknown topic/*",
    ],
    "Cairn accepts some unambiguous requests that Kafka rejects": [
        "adding_partitions: CreatePartitions on []/*: 39 -> 0",
        "batches: Produce base offset 5/error_code: 87 -> 0",
        "classic_groups: SyncGroup no protocol: 23 -> 0",
        "consumer_groups: ConsumerGroupHeartbeat empty rack/*",
        "handshakes: ApiVersions invalid software name: [42, false] -> [0, true]",
        "listing_offsets: ListOffsets newest time in version 6/*",
        "listing_offsets: ListOffsets partition named twice/*",
        "quotas: AlterClientQuotas value 1.5: [42] -> [0]",
        "quotas: AlterClientQuotas value 1e+19: [42] -> [0]",
        VALUE + "cleanup.policy=none/*: 40 -> 0",
        VALUE + "compression.gzip.level=0/*: 40 -> 0",
        VALUE + "leader.replication.throttled.replicas=nonsense/*: 40 -> 0",
        VALUE + "segment.bytes=1048575/*: 40 -> 0",
    ],
}
