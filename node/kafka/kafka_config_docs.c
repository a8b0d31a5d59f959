/* The texts that DescribeConfigs returns when a client asks for documentation. */
#include <stdio.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/kafka/kafka_config.h"

#define NO_EFFECT " It has no meaning in Cairn, which stores and reports the value but does nothing with it."

struct doc {
    const char *name;
    const char *broker_name; /* the broker's key with the same meaning for all topics; NULL: none */
    const char *text;
};

static const struct doc docs[] = {
    /* groups */
    {"consumer.heartbeat.interval.ms", NULL, "How often members with group.protocol=consumer send heartbeats."},
    {"consumer.session.timeout.ms", NULL,
     "A member with group.protocol=consumer that sends nothing for this long is removed from the group."},
    /* topics */
    {"backup.enable", NULL, "Whether the topic is part of the cluster's backup, if the cluster has a bucket.url."},
    {"cleanup.policy", "log.cleanup.policy",
     "What happens to old records: \"delete\" removes them by age and size, \"compact\" keeps the newest of each "
     "key. An empty list keeps all records."},
    {"compression.gzip.level", NULL, "The compression level for gzip, if the node compresses records."},
    {"compression.lz4.level", NULL,
     "The compression level for lz4, if the node compresses records. Unless it is set, Cairn uses lz4's fast mode."},
    {"compression.zstd.level", NULL,
     "The compression level for zstd, if the node compresses records. Unless it is set, Cairn uses level 1."},
    {"compression.type", NULL,
     "How stored records are compressed. \"producer\" keeps the compression that the producer used."},
    {"delete.retention.ms", "log.cleaner.delete.retention.ms",
     "How long the marker of a deleted key is kept in a compacted topic, in milliseconds."},
    {"deletion.protection", NULL, "Whether requests to delete the topic or its records are refused."},
    {"errors.deadletterqueue.group.enable", NULL,
     "Whether nodes may use this topic for the dead letters or the retries of a group."},
    {"file.delete.delay.ms", "log.segment.delete.delay.ms",
     "How long a deleted file stays on the disk, in milliseconds." NO_EFFECT},
    {"flush.messages", "log.flush.interval.messages",
     "After how many records the log is synced to disk. Cairn always syncs a record on a majority of its replicas "
     "before it acknowledges it." NO_EFFECT},
    {"flush.ms", "log.flush.interval.ms",
     "After what time the log is synced to disk, in milliseconds. Cairn always syncs a record on a majority of its "
     "replicas before it acknowledges it." NO_EFFECT},
    {"follower.replication.throttled.replicas", NULL,
     "The replicas for which followers limit the speed of replication." NO_EFFECT},
    {"index.interval.bytes", "log.index.interval.bytes",
     "How many bytes of records lie between two entries of the index." NO_EFFECT},
    {"leader.replication.throttled.replicas", NULL,
     "The replicas for which leaders limit the speed of replication." NO_EFFECT},
    {"local.retention.bytes", "log.local.retention.bytes",
     "How many bytes of a tiered partition stay on the nodes' disks; -2: as retention.bytes, -1: no limit."},
    {"local.retention.ms", "log.local.retention.ms",
     "How long records of a tiered topic stay on the nodes' disks; -2: as retention.ms, -1: no limit."},
    {"max.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms",
     "The longest time that a record is kept from compaction, in milliseconds."},
    {"max.decompressed.message.bytes", NULL,
     "The largest record after decompression, in bytes. Batches with larger ones are refused."},
    {"max.message.bytes", "message.max.bytes",
     "The largest batch of records that a producer may send, in bytes after compression. Larger ones are refused."},
    {"message.downconversion.enable", NULL,
     "Whether records are converted for clients older than Kafka 0.11." NO_EFFECT},
    {"message.timestamp.after.max.ms", "log.message.timestamp.after.max.ms",
     "How far a record's timestamp may lie in the future, in milliseconds."},
    {"message.timestamp.before.max.ms", "log.message.timestamp.before.max.ms",
     "How far a record's timestamp may lie in the past, in milliseconds."},
    {"message.timestamp.difference.max.ms", NULL,
     "How far a record's timestamp may be from the node's clock, in milliseconds."},
    {"message.timestamp.type", "log.message.timestamp.type",
     "Where the timestamps of records come from. \"CreateTime\": from the producer. \"LogAppendTime\": from the node "
     "that appends them."},
    {"min.cleanable.dirty.ratio", "log.cleaner.min.cleanable.ratio",
     "How much of a log must be new since the last compaction before the next one begins, from 0 to 1."},
    {"min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms",
     "The shortest time that a record is kept from compaction, in milliseconds."},
    {"min.insync.replicas", NULL,
     "How many replicas must have a record before it is acknowledged. Cairn ignores this value and always needs a "
     "majority."},
    {"once.by", NULL,
     "With \"key\" or \"header:NAME\", only the first of the records that have the same value there is written."},
    {"once.partitioner", NULL,
     "With once.by: the hash that gives a key its partition. Records in other partitions are refused."},
    {"once.repeat", NULL, "With once.by: \"drop\" answers a repeat with success, \"refuse\" with an error."},
    {"once.window.ms", NULL, "With once.by: for how long a value is remembered."},
    {"preallocate", "log.preallocate", "Whether a new file gets its full size at once." NO_EFFECT},
    {"remote.copy.lag.bytes", "log.remote.copy.lag.bytes",
     "Uploads wait until so many newer bytes follow, or for remote.copy.lag.ms; -1: as local.retention.bytes."},
    {"remote.copy.lag.ms", "log.remote.copy.lag.ms",
     "Uploads wait until records have this age, or for remote.copy.lag.bytes; -1: as local.retention.ms."},
    {"remote.log.copy.disable", NULL, "Whether a tiered topic stops uploading records to the bucket."},
    {"remote.log.delete.on.disable", NULL,
     "Allows tiering to be switched off, which deletes the records that are only in the bucket."},
    {"remote.storage.enable", NULL, "Whether old records move to the cluster's bucket (tiered storage)."},
    {"retention.bytes", "log.retention.bytes", "How many bytes of records a partition keeps; -1: no limit."},
    {"retention.hold.groups", NULL, "Retention keeps the records that these consumer or share groups have not read."},
    {"retention.hold.max.bytes", NULL,
     "How many bytes a partition keeps for retention.hold.groups, in addition to what retention keeps."},
    {"retention.ms", "log.retention.ms", "How long records are kept, in milliseconds; -1: forever."},
    {"schema.validation.key", NULL,
     "With \"id\", each key must name a schema of the subject TOPIC-key. With \"full\", it must also fit that schema."},
    {"confluent.key.schema.validation", NULL, "\"true\" is the same as schema.validation.key=id."},
    {"schema.validation.value", NULL,
     "With \"id\", each value must name a schema of the subject TOPIC-value. With \"full\", it must also fit that "
     "schema."},
    {"confluent.value.schema.validation", NULL, "\"true\" is the same as schema.validation.value=id."},
    {"segment.bytes", "log.segment.bytes",
     "How many bytes of the newest records are not compacted. Unless the topic sets it, Cairn takes 1 MiB. "
     "For a tiered topic: the size of its objects, up to 32 MiB."},
    {"segment.index.bytes", "log.index.size.max.bytes", "The largest size of a file's index, in bytes." NO_EFFECT},
    {"segment.jitter.ms", "log.roll.jitter.ms",
     "The largest random time by which segment.ms is shortened, in milliseconds." NO_EFFECT},
    {"segment.ms", "log.roll.ms", "After this time even the newest records are compacted or uploaded, in milliseconds."},
    {"unclean.leader.election.enable", NULL,
     "Whether a replica that lacks acknowledged records may become leader. Cairn never allows this, so the value is "
     "always \"false\"."},
    /* brokers */
    {"advertised.listeners", NULL, "The addresses that clients use to connect to this node. Set in cairnd.conf."},
    {"auto.create.topics.enable", NULL, "Whether a topic is created when a client asks for it."},
    {"auto.leader.rebalance.enable", NULL,
     "Whether leadership returns to the preferred replicas automatically. Always on."},
    {"broker.id", NULL, "The number of this node. Set in cairnd.conf."},
    {"broker.rack", NULL, "The rack of this node. Replicas are placed on different racks. Set in cairnd.conf."},
    {"connections.max.idle.ms", NULL,
     "After what time an idle connection is closed, in milliseconds. Set in cairnd.conf."},
    {"controlled.shutdown.enable", NULL,
     "Whether a node hands its leadership to other nodes before it stops. Always on."},
    {"default.replication.factor", NULL,
     "How many replicas a new topic gets if the client does not say it."},
    {"delete.topic.enable", NULL, "Whether topics can be deleted. Always on."},
    {"fetch.max.bytes", NULL, "The largest answer to a fetch, in bytes."},
    {"group.initial.rebalance.delay.ms", NULL,
     "How long an empty group waits for more members before it assigns partitions, in milliseconds. Set in "
     "cairnd.conf."},
    {"group.max.session.timeout.ms", NULL,
     "The longest session timeout that a member may ask for. Set in cairnd.conf."},
    {"group.max.size", NULL, "How many members a consumer group can have. Set in cairnd.conf."},
    {"group.min.session.timeout.ms", NULL,
     "The shortest session timeout that a member may ask for. Set in cairnd.conf."},
    {"listener.security.protocol.map", NULL, "The security protocol of each listener."},
    {"log.cleaner.enable", NULL, "Whether topics are compacted."},
    {"log.retention.hours", NULL, "How long records are kept, in hours, if log.retention.ms is not set."},
    {"max.connections", NULL, "How many clients can be connected to this node at the same time. Set in cairnd.conf."},
    {"node.id", NULL, "The number of this node. Set in cairnd.conf."},
    {"num.partitions", NULL, "How many partitions a new topic gets if the client does not say it."},
    {"offsets.retention.minutes", NULL,
     "How many minutes a group without members keeps its offsets. Set in cairnd.conf."},
    {"replica.selector.class", NULL,
     "How the replica for a consumer is chosen. It follows the cluster config follower.fetch.enable."},
    {"sasl.enabled.mechanisms", NULL,
     "The ways in which clients can authenticate. Empty: clients do not authenticate."},
    {"socket.request.max.bytes", NULL, "The largest request that is accepted, in bytes."},
    {"transaction.max.timeout.ms", NULL,
     "The longest transaction timeout that a producer may ask for. Set with \"cairn config set\"."},
};

const char *kafka_config_documentation(const char *name)
{
    char key[CLUSTER_CONFIG_KEY_SIZE];
    char group[CLUSTER_CONFIG_KEY_SIZE];
    enum cluster_config id;

    for (size_t i = 0; i < sizeof docs / sizeof docs[0]; i++) {
        if (strcmp(docs[i].name, name) == 0 ||
            (docs[i].broker_name != NULL && strcmp(docs[i].broker_name, name) == 0)) {
            return docs[i].text;
        }
    }
    /* The other configs of a group have their text in cluster_config.def. */
    snprintf(key, sizeof key, "group.g.%s", name);
    id = cluster_config_find(key, group);
    return id < CLUSTER_CONFIGS && strcmp(group, "g") == 0 ? cluster_config_rows[id].help : NULL;
}
