/* The settings of this node under the names of Kafka's broker configs. Only keys with a counterpart are reported. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/topic_config.h"
#include "node/fsm/txn/txns.h"
#include "node/kafka/kafka_config.h"
#include "node/kafka/kafka_features.h"
#include "node/service/service_listeners.h"
#include "node/service/service_quota.h"
#include "node/service/service_read_replica.h"
#include "node/shard/partition/compactor.h"

struct builder {
    struct kafka_request *r;
    struct kafka_config *items;
    uint32_t n;
    uint32_t n_max;
    bool failed;
};

static void add(struct builder *l, const char *name, enum topic_config_type type, enum kafka_config_source source,
                const char *value)
{
    if (l->n == l->n_max) {
        l->failed = true;
        return;
    }
    l->items[l->n++] = (struct kafka_config){.name = name,
                                             .value = value,
                                             .value_default = source == KAFKA_SOURCE_DEFAULT ? value : NULL,
                                             .value_static = source == KAFKA_SOURCE_STATIC_BROKER ? value : NULL,
                                             .source = (int8_t)source,
                                             .type = (int8_t)type,
                                             .read_only = true};
}

static void add_number(struct builder *l, const char *name, enum topic_config_type type,
                       enum kafka_config_source source, long long value)
{
    struct kafka_string text = kafka_format(l->r, "%lld", value);
    char *copy = kafka_text(l->r, text);
    if (copy == NULL) {
        l->failed = true;
        return;
    }
    add(l, name, type, source, copy);
}

static void add_defaults(struct builder *l)
{
    static const struct {
        const char *name;
        const char *value;
        enum topic_config_type type;
    } fixed[] = {
        {"allow.everyone.if.no.acl.found", "false", TOPIC_CONFIG_BOOLEAN},
        {"auto.leader.rebalance.enable", "true", TOPIC_CONFIG_BOOLEAN},
        {"controlled.shutdown.enable", "true", TOPIC_CONFIG_BOOLEAN},
        {"log.cleaner.enable", "true", TOPIC_CONFIG_BOOLEAN},
        {"log.retention.hours", "168", TOPIC_CONFIG_INT},
        {"quota.window.size.seconds", "1", TOPIC_CONFIG_INT},
    };
    for (size_t i = 0; i < sizeof fixed / sizeof fixed[0]; i++) {
        add(l, fixed[i].name, fixed[i].type, KAFKA_SOURCE_DEFAULT, fixed[i].value);
    }
}

static void add_topic_defaults(struct builder *l)
{
    uint32_t n;
    const struct kafka_config *settable = kafka_cluster_configs(l->r, &n);
    const struct topic_config_key *keys;

    if (settable == NULL || l->n + n > l->n_max) {
        l->failed = true;
        return;
    }
    memcpy(&l->items[l->n], settable, n * sizeof *settable);
    l->n += n;
    keys = topic_config_keys(&n);
    for (uint32_t i = 0; i < n; i++) {
        const char *name = kafka_config_broker_name(keys[i].key);
        if (name != NULL && !kafka_config_has_cluster_default(keys[i].key)) {
            add(l, name, keys[i].type, KAFKA_SOURCE_DEFAULT, keys[i].value_default);
        }
    }
}

/* Appends @item to the comma-separated *@list, which starts as "". */
static void append(struct builder *l, const char **list, struct kafka_string item)
{
    size_t size = strlen(*list) + (size_t)item.length + 2;
    char *longer = item.length >= 0 ? kafka_alloc(l->r, size, 1) : NULL;

    if (longer == NULL) {
        l->failed = true;
        return;
    }
    snprintf(longer, size, "%s%s%.*s", *list, **list != '\0' ? "," : "", item.length, item.data);
    *list = longer;
}

static void add_cluster_setting(struct builder *l, enum cluster_config id, enum topic_config_type type)
{
    const struct metadata_fsm *m = service_metadata(l->r->service);
    const char *value = kafka_text(l->r, kafka_string(cluster_config_text(m, id)));

    l->failed = l->failed || value == NULL;
    add(l, cluster_config_rows[id].rule.key, type,
        cluster_config_if_set(m, id) != NULL ? KAFKA_SOURCE_STATIC_BROKER : KAFKA_SOURCE_DEFAULT, value);
}

/* Cluster configs that Kafka has under the same name. They are read-only here; "cairn config set" changes them. */
static void add_cluster_settings(struct builder *l)
{
    static const struct {
        enum cluster_config id;
        enum topic_config_type type;
    } settings[] = {
        {CLUSTER_CONFIG_TRANSACTION_TIMEOUT_MAX_MS, TOPIC_CONFIG_INT},
        {CLUSTER_CONFIG_TRANSACTIONAL_ID_EXPIRY_MS, TOPIC_CONFIG_INT},
        {CLUSTER_CONFIG_PRODUCER_ID_EXPIRY_MS, TOPIC_CONFIG_INT},
        {CLUSTER_CONFIG_GROUPS_SESSION_MS, TOPIC_CONFIG_INT},
        {CLUSTER_CONFIG_GROUPS_HEARTBEAT_MS, TOPIC_CONFIG_INT},
        {CLUSTER_CONFIG_GROUPS_MIGRATION, TOPIC_CONFIG_STRING},
        {CLUSTER_CONFIG_REAUTH_MS, TOPIC_CONFIG_LONG},
        {CLUSTER_CONFIG_DELETE_TOPICS, TOPIC_CONFIG_BOOLEAN},
        {CLUSTER_CONFIG_FETCH_BYTES, TOPIC_CONFIG_INT},
        {CLUSTER_CONFIG_SHARE_SESSIONS, TOPIC_CONFIG_INT},
    };

    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        add_cluster_setting(l, settings[i].id, settings[i].type);
    }
    for (enum cluster_config id = CLUSTER_CONFIG_ALL_STREAMS_SESSION_MS; id <= CLUSTER_CONFIG_ALL_QUEUE_LOCK_MS; id++) {
        add_cluster_setting(l, id, TOPIC_CONFIG_INT);
    }
}

/* The same internal partitions hold the groups and the transactions. */
static void add_coordinators(struct builder *l)
{
    const struct metadata_topic *t = metadata_fsm_coordinators(service_metadata(l->r->service));
    const struct metadata_partition *first = metadata_topic_partition(t, 0);

    add_number(l, "offset.metadata.max.bytes", TOPIC_CONFIG_INT, KAFKA_SOURCE_DEFAULT, CONSUMER_COMMIT_METADATA_MAX);
    if (first == NULL) {
        return;
    }
    uint32_t replicas = metadata_partition_wanted(first);
    add_number(l, "offsets.topic.num.partitions", TOPIC_CONFIG_INT, KAFKA_SOURCE_STATIC_BROKER, t->n_partitions);
    add_number(l, "offsets.topic.replication.factor", TOPIC_CONFIG_INT, KAFKA_SOURCE_STATIC_BROKER, replicas);
    add_number(l, "transaction.state.log.num.partitions", TOPIC_CONFIG_INT, KAFKA_SOURCE_STATIC_BROKER,
               t->n_partitions);
    add_number(l, "transaction.state.log.replication.factor", TOPIC_CONFIG_INT, KAFKA_SOURCE_STATIC_BROKER, replicas);
    add_number(l, "transaction.state.log.min.isr", TOPIC_CONFIG_INT, KAFKA_SOURCE_STATIC_BROKER, replicas / 2 + 1);
}

/* Each shard compacts one partition at a time, and looks for work when it checks retention. */
static void add_storage(struct builder *l)
{
    const struct service *s = l->r->service;
    uint32_t check_ms = l->r->session->settings->retention_check_ms;
    bool has_bucket = cluster_config_text(service_metadata(s), CLUSTER_CONFIG_BUCKET_URL)[0] != '\0';
    const char *dirs = "";

    for (uint32_t shard = 0; shard < service_shards(s); shard++) {
        if (service_log_dir_shards(s, shard) != 0) {
            append(l, &dirs, kafka_string(service_log_dir(s, shard)));
        }
    }
    check_ms = check_ms != 0 ? check_ms : SHARD_RETENTION_CHECK_MS;
    add(l, "log.dirs", TOPIC_CONFIG_LIST, KAFKA_SOURCE_STATIC_BROKER, dirs);
    add(l, "log.dir", TOPIC_CONFIG_STRING, KAFKA_SOURCE_STATIC_BROKER, service_log_dir(s, 0));
    add_number(l, "log.cleaner.threads", TOPIC_CONFIG_INT, KAFKA_SOURCE_STATIC_BROKER, service_shards(s));
    add_number(l, "log.cleaner.backoff.ms", TOPIC_CONFIG_LONG, KAFKA_SOURCE_STATIC_BROKER, check_ms);
    add_number(l, "log.cleaner.io.buffer.size", TOPIC_CONFIG_INT, KAFKA_SOURCE_DEFAULT, COMPACTOR_STEP_BYTES);
    add_number(l, "log.retention.check.interval.ms", TOPIC_CONFIG_LONG, KAFKA_SOURCE_STATIC_BROKER, check_ms);
    add(l, "remote.log.storage.system.enable", TOPIC_CONFIG_BOOLEAN, KAFKA_SOURCE_STATIC_BROKER,
        has_bucket ? "true" : "false");
}

/* The voters of the metadata group are what Kafka calls controllers. */
static void add_roles(struct builder *l)
{
    const struct service *s = l->r->service;
    uint32_t nodes[CORE_MEMBERS_MAX];
    const char *roles = "broker";
    const char *voters = "";

    for (uint32_t i = 0, n = service_metadata_voters(s, nodes); i < n; i++) {
        const struct metadata_node *node = metadata_fsm_node(service_metadata(s), nodes[i]);
        if (node != NULL) {
            append(l, &voters, kafka_format(l->r, "%u@%s", node->node, node->peer_address));
        }
        if (nodes[i] == service_self(s)) {
            roles = "broker,controller";
        }
    }
    add(l, "process.roles", TOPIC_CONFIG_LIST, KAFKA_SOURCE_STATIC_BROKER, roles);
    add(l, "controller.quorum.voters", TOPIC_CONFIG_LIST, KAFKA_SOURCE_STATIC_BROKER, voters);
    /* Kafka 4 dropped this key, but many tools take the broker's release from it. */
    add(l, "inter.broker.protocol.version", TOPIC_CONFIG_STRING, KAFKA_SOURCE_DEFAULT, KAFKA_METADATA_LEVEL_NAME);
}

/* Tools look here to tell whether consumers can fetch from followers. */
static void add_replica_selector(struct builder *l)
{
    bool enabled = read_replica_enabled(service_metadata(l->r->service));

    add(l, "replica.selector.class", TOPIC_CONFIG_STRING, KAFKA_SOURCE_DEFAULT,
        enabled ? "org.apache.kafka.common.replica.RackAwareReplicaSelector" : NULL);
}

static void add_listeners(struct builder *l)
{
    static const char *const protocols[2][2] = {{"PLAINTEXT", "SSL"}, {"SASL_PLAINTEXT", "SASL_SSL"}};
    struct service_listener all[METADATA_LISTENERS_MAX];
    const char *bound = "";
    const char *advertised = "";
    const char *map = "";

    for (uint32_t i = 0, n = service_kafka_listeners(l->r->service, all); i < n; i++) {
        append(l, &bound, kafka_format(l->r, "%s://%s", all[i].name, all[i].bound));
        append(l, &advertised, kafka_format(l->r, "%s://%s", all[i].name, all[i].advertised));
        append(l, &map,
               kafka_format(l->r, "%s:%s", all[i].name, protocols[all[i].requires_login][all[i].requires_tls]));
    }
    add(l, "listeners", TOPIC_CONFIG_LIST, KAFKA_SOURCE_STATIC_BROKER, bound);
    add(l, "advertised.listeners", TOPIC_CONFIG_STRING, KAFKA_SOURCE_STATIC_BROKER, advertised);
    add(l, "listener.security.protocol.map", TOPIC_CONFIG_STRING, KAFKA_SOURCE_STATIC_BROKER, map);
}

/* For the listener of the request. Tools show their pages for ACLs only if there is an authorizer. */
static void add_security(struct builder *l)
{
    const char *names[SERVICE_MECHANISMS_MAX];
    const char *mechanisms = "";
    bool enforced = service_enforces_acls(l->r->service, l->r->ctx.listener);

    for (unsigned i = 0, n = service_mechanisms(l->r->service, &l->r->ctx, names); i < n; i++) {
        append(l, &mechanisms, kafka_string(names[i]));
    }
    add(l, "sasl.enabled.mechanisms", TOPIC_CONFIG_LIST,
        mechanisms[0] != '\0' ? KAFKA_SOURCE_STATIC_BROKER : KAFKA_SOURCE_DEFAULT, mechanisms);
    add(l, "authorizer.class.name", TOPIC_CONFIG_STRING, enforced ? KAFKA_SOURCE_STATIC_BROKER : KAFKA_SOURCE_DEFAULT,
        enforced ? "org.apache.kafka.metadata.authorizer.StandardAuthorizer" : "");
    add_number(l, "quota.window.num", TOPIC_CONFIG_INT, KAFKA_SOURCE_DEFAULT, SERVICE_QUOTA_BURST_MS / 1000 + 1);
}

void kafka_broker_throttles(const struct metadata_fsm *m, const char *node, struct kafka_config out[KAFKA_THROTTLES])
{
    static const enum cluster_config ids[KAFKA_THROTTLES] = {CLUSTER_CONFIG_FOLLOWER_RATE, CLUSTER_CONFIG_LEADER_RATE,
                                                             CLUSTER_CONFIG_LOG_DIRS_RATE};

    for (unsigned i = 0; i < KAFKA_THROTTLES; i++) {
        const char *value = cluster_config_named(m, ids[i], node);
        out[i] = (struct kafka_config){.name = cluster_config_rows[ids[i]].rule.key + strlen("node.*."),
                                       .value = value,
                                       .source = value != NULL ? KAFKA_SOURCE_BROKER : KAFKA_SOURCE_DEFAULT,
                                       .type = TOPIC_CONFIG_LONG};
    }
}

/* Like Kafka, only while they are set. */
static void add_throttles(struct builder *l, uint32_t node)
{
    struct kafka_config throttles[KAFKA_THROTTLES];
    char name[16];

    snprintf(name, sizeof name, "%u", node);
    kafka_broker_throttles(service_metadata(l->r->service), name, throttles);
    for (unsigned i = 0; i < KAFKA_THROTTLES && l->n < l->n_max; i++) {
        if (throttles[i].value != NULL) {
            l->items[l->n++] = throttles[i];
        }
    }
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct kafka_config *)a)->name, ((const struct kafka_config *)b)->name);
}

struct kafka_config *kafka_broker_configs(struct kafka_request *r, uint32_t *n)
{
    const struct kafka_settings *settings = r->session->settings;
    uint32_t node = service_self(r->service);
    const struct metadata_node *self = metadata_fsm_node(service_metadata(r->service), node);
    struct builder l = {.r = r, .n_max = 160};
    char *rack = self == NULL || self->rack[0] == '\0' ? NULL : kafka_text(r, kafka_string(self->rack));

    l.items = kafka_alloc(r, l.n_max, sizeof *l.items);
    if (l.items == NULL) {
        return NULL;
    }
    add_number(&l, "broker.id", TOPIC_CONFIG_INT, KAFKA_SOURCE_STATIC_BROKER, node);
    add(&l, "broker.rack", TOPIC_CONFIG_STRING, rack == NULL ? KAFKA_SOURCE_DEFAULT : KAFKA_SOURCE_STATIC_BROKER, rack);
    add_number(&l, "connections.max.idle.ms", TOPIC_CONFIG_LONG, KAFKA_SOURCE_STATIC_BROKER, settings->idle_timeout_ms);
    add_number(&l, "group.initial.rebalance.delay.ms", TOPIC_CONFIG_INT, KAFKA_SOURCE_STATIC_BROKER,
               settings->groups.initial_delay_ms);
    add_number(&l, "group.max.session.timeout.ms", TOPIC_CONFIG_INT, KAFKA_SOURCE_STATIC_BROKER,
               settings->groups.session_timeout_max_ms);
    add_number(&l, "group.max.size", TOPIC_CONFIG_INT, KAFKA_SOURCE_STATIC_BROKER, settings->groups.members_max);
    add_number(&l, "group.min.session.timeout.ms", TOPIC_CONFIG_INT, KAFKA_SOURCE_STATIC_BROKER,
               settings->groups.session_timeout_min_ms);
    add_number(&l, "max.connections", TOPIC_CONFIG_INT, KAFKA_SOURCE_STATIC_BROKER, settings->connections_max);
    add_number(&l, "node.id", TOPIC_CONFIG_INT, KAFKA_SOURCE_STATIC_BROKER, node);
    add_number(&l, "socket.request.max.bytes", TOPIC_CONFIG_INT, KAFKA_SOURCE_DEFAULT, KAFKA_REQUEST_MAX_BYTES);
    add_number(&l, "offsets.retention.minutes", TOPIC_CONFIG_INT, KAFKA_SOURCE_STATIC_BROKER,
               MIN(settings->groups.offset_retention_ms / 60000, INT32_MAX));
    add_number(&l, "offsets.retention.check.interval.ms", TOPIC_CONFIG_LONG, KAFKA_SOURCE_DEFAULT,
               settings->groups.expire_every_ms);
    add_cluster_settings(&l);
    add_coordinators(&l);
    add_storage(&l);
    add_roles(&l);
    add_replica_selector(&l);
    add_listeners(&l);
    add_security(&l);
    add_defaults(&l);
    add_topic_defaults(&l);
    add_throttles(&l, node);
    if (l.failed) {
        return NULL;
    }
    qsort(l.items, l.n, sizeof *l.items, by_name);
    *n = l.n;
    return l.items;
}
