/* The texts that DescribeConfigs returns when a client asks for documentation. */
#include <stdio.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/kafka/kafka_config.h"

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
#define NUMBER(field)
#define FLAG(field)
#define BY_NAME
#define UNUSED " It has no meaning in Cairn, which stores and reports the value but does nothing with it."
#define X(key, type, value, min, max, words, since, broker_key, target, loss, help) {key, broker_key, help target},
#include "proto/base/topic_config.def"
#undef X
    /* brokers */
    {"advertised.listeners", NULL, "The addresses that clients use to connect to this node. Set in cairnd.conf."},
    {"allow.everyone.if.no.acl.found", NULL, "Whether a resource without ACLs is open to everyone. It never is."},
    {"authorizer.class.name", NULL,
     "Kafka's authorizer with the same rules, if this listener enforces ACLs. Otherwise empty."},
    {"auto.create.topics.enable", NULL, "Whether a topic is created when a client asks for it."},
    {"auto.leader.rebalance.enable", NULL,
     "Whether leadership returns to the preferred replicas automatically. Always on."},
    {"broker.id", NULL, "The number of this node. Set in cairnd.conf."},
    {"broker.rack", NULL, "The rack of this node. Replicas are placed on different racks. Set in cairnd.conf."},
    {"connections.max.idle.ms", NULL,
     "After what time an idle connection is closed, in milliseconds. Set in cairnd.conf."},
    {"controlled.shutdown.enable", NULL,
     "Whether a node hands its leadership to other nodes before it stops. Always on."},
    {"controller.quorum.voters", NULL, "The voters of the metadata group, with their peer addresses."},
    {"default.replication.factor", NULL,
     "How many replicas a new topic gets if the client does not say it."},
    {"group.initial.rebalance.delay.ms", NULL,
     "How long an empty group waits for more members before it assigns partitions, in milliseconds. Set in "
     "cairnd.conf."},
    {"group.max.session.timeout.ms", NULL,
     "The longest session timeout that a member may ask for. Set in cairnd.conf."},
    {"group.max.size", NULL, "How many members a consumer group can have. Set in cairnd.conf."},
    {"group.min.session.timeout.ms", NULL,
     "The shortest session timeout that a member may ask for. Set in cairnd.conf."},
    {"inter.broker.protocol.version", NULL, "The name of the feature level metadata.version."},
    {"listener.security.protocol.map", NULL, "The security protocol of each listener."},
    {"listeners", NULL, "The addresses on which this node accepts Kafka clients: kafka.listeners in cairnd.conf."},
    {"log.cleaner.backoff.ms", NULL, "How often each partition is checked for compaction, in milliseconds."},
    {"log.cleaner.enable", NULL, "Whether topics are compacted."},
    {"log.cleaner.io.buffer.size", NULL, "How many bytes compaction reads at a time."},
    {"log.cleaner.threads", NULL, "How many partitions this node can compact at a time: one for each shard."},
    {"log.dir", NULL, "The first of log.dirs."},
    {"log.dirs", NULL, "The directories with this node's logs: log.dirs or data.dir in cairnd.conf."},
    {"log.retention.check.interval.ms", NULL, "How often each partition is checked for old records, in milliseconds."},
    {"log.retention.hours", NULL, "How long records are kept, in hours, if log.retention.ms is not set."},
    {"max.connections", NULL, "How many clients can be connected to this node at the same time. Set in cairnd.conf."},
    {"node.id", NULL, "The number of this node. Set in cairnd.conf."},
    {"num.partitions", NULL, "How many partitions a new topic gets if the client does not say it."},
    {"offset.metadata.max.bytes", NULL, "The largest metadata of a committed offset, in bytes."},
    {"offsets.retention.check.interval.ms", NULL, "How often expired offsets are removed, in milliseconds."},
    {"offsets.retention.minutes", NULL,
     "How many minutes a group without members keeps its offsets. Set in cairnd.conf."},
    {"offsets.topic.num.partitions", NULL, "How many coordinators the cluster has."},
    {"offsets.topic.replication.factor", NULL, "How many replicas a coordinator has."},
    {"process.roles", NULL, "A node is also a controller while it is a voter of the metadata group."},
    {"quota.window.num", NULL, "One more than the seconds of its quota that a client may use at once."},
    {"quota.window.size.seconds", NULL, "The unit of quota.window.num."},
    {"remote.log.storage.system.enable", NULL, "Whether the cluster has a bucket.url, which tiered topics need."},
    {"replica.selector.class", NULL,
     "How the replica for a consumer is chosen. It follows the cluster config follower.fetch.enable."},
    {"sasl.enabled.mechanisms", NULL,
     "The ways in which clients can authenticate. Empty: clients do not authenticate."},
    {"socket.request.max.bytes", NULL, "The largest request that is accepted, in bytes."},
    {"transaction.state.log.min.isr", NULL, "The majority of a coordinator's replicas."},
    {"transaction.state.log.num.partitions", NULL, "The same as offsets.topic.num.partitions."},
    {"transaction.state.log.replication.factor", NULL, "The same as offsets.topic.replication.factor."},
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
    /* The other configs of the cluster and of a group have their text in cluster_config.def. */
    id = cluster_config_find(name, NULL);
    if (id < CLUSTER_CONFIGS) {
        return cluster_config_rows[id].help;
    }
    snprintf(key, sizeof key, "group.g.%s", name);
    id = cluster_config_find(key, group);
    return id < CLUSTER_CONFIGS && strcmp(group, "g") == 0 ? cluster_config_rows[id].help : NULL;
}
