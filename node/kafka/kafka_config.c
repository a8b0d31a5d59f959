#include "node/kafka/kafka_config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/topic_config.h"
#include "node/service/service_read_replica.h"

/* The row of the cluster's default for a topic's key. CLUSTER_CONFIGS: there is none. */
static enum cluster_config default_of(const char *key)
{
    enum cluster_config id = CLUSTER_CONFIG_FOR_TOPICS;

    while (id < CLUSTER_CONFIGS &&
           (cluster_config_rows[id].topic_key == NULL || strcmp(cluster_config_rows[id].topic_key, key) != 0)) {
        id++;
    }
    return id;
}

/* The broker's name for a topic's key, if Kafka has one. */
static const char *broker_name_of(const char *key)
{
    static const char *const broker_keys[][2] = {
#define X(key, type, value, min, max, words, since, broker_key, target, help) {key, broker_key},
#include "node/fsm/metadata/topic_config.def"
#undef X
    };
    enum cluster_config id = default_of(key);

    if (id < CLUSTER_CONFIGS) {
        return cluster_config_rows[id].rule.key;
    }
    for (size_t i = 0; i < sizeof broker_keys / sizeof broker_keys[0]; i++) {
        if (strcmp(broker_keys[i][0], key) == 0) {
            return broker_keys[i][1];
        }
    }
    return NULL;
}

/* For a few keys Kafka has the built-in default under another key, which it lists only below a broker's own value. A
 * NULL name: nothing is listed. */
static struct kafka_synonym built_in(const char *name, const struct kafka_config *config)
{
    static const char *const others[][3] = {
        {"log.flush.interval.ms", NULL, NULL},
        {"log.retention.ms", "log.retention.hours", "168"},
        {"log.roll.jitter.ms", NULL, NULL},
        {"log.roll.ms", "log.roll.hours", "168"},
    };
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        if (strcmp(others[i][0], name) == 0) {
            return (struct kafka_synonym){config->value_cluster != NULL ? others[i][1] : NULL, others[i][2],
                                          KAFKA_SOURCE_DEFAULT};
        }
    }
    return (struct kafka_synonym){name, config->value_default, KAFKA_SOURCE_DEFAULT};
}

uint32_t kafka_config_synonyms(const struct kafka_config *config, struct kafka_synonym out[KAFKA_SYNONYMS_MAX])
{
    const char *shared = config->broker_name != NULL ? config->broker_name : config->name;
    uint32_t n = 0;

    if (config->source == KAFKA_SOURCE_TOPIC || config->source == KAFKA_SOURCE_BROKER ||
        config->source == KAFKA_SOURCE_GROUP) {
        out[n++] = (struct kafka_synonym){config->name, config->value, config->source};
    }
    if (config->value_cluster != NULL) {
        out[n++] = (struct kafka_synonym){shared, config->value_cluster, KAFKA_SOURCE_CLUSTER};
    }
    if (config->value_static != NULL) {
        out[n++] = (struct kafka_synonym){shared, config->value_static, KAFKA_SOURCE_STATIC_BROKER};
    }
    if (config->value_default != NULL) {
        out[n] = built_in(shared, config);
        n += out[n].name != NULL;
    }
    return n;
}

/* Replaces the value by that of a stronger source, unless @value is NULL. It is copied, because it is valid only until
 * the next apply and the answer may be sent later. @topic_key may be NULL. False: out of memory. */
static bool override(struct kafka_request *r, struct kafka_config *config, const char *topic_key, const char *value,
                     enum kafka_config_source source)
{
    if (value == NULL) {
        return true;
    }
    config->value = kafka_text(r, kafka_string(topic_key != NULL ? topic_config_to_kafka(topic_key, value) : value));
    config->source = (int8_t)source;
    if (source == KAFKA_SOURCE_CLUSTER) {
        config->value_cluster = config->value;
    }
    return config->value != NULL;
}

static struct kafka_config unset(const struct topic_config_key *rule)
{
    return (struct kafka_config){.name = rule->key,
                                 .value = rule->value_default,
                                 .value_default = rule->value_default,
                                 .source = KAFKA_SOURCE_DEFAULT,
                                 .type = (int8_t)rule->type};
}

struct kafka_config *kafka_topic_configs(struct kafka_request *r, const struct metadata_topic *t, uint32_t *n)
{
    const struct topic_config_key *keys = topic_config_keys(n);
    struct kafka_config *out = kafka_alloc(r, *n, sizeof *out);

    for (uint32_t i = 0; out != NULL && i < *n; i++) {
        const char *key = keys[i].key;
        const char *own = t != NULL ? metadata_topic_config_set(t, key) : NULL;
        const char *inherited = t != NULL ? metadata_topic_config_inherited(t, key)
                                          : cluster_config_topic_default(service_metadata(r->service), key);
        out[i] = unset(&keys[i]);
        out[i].broker_name = broker_name_of(key);
        if (out[i].broker_name == NULL) {
            out[i].value_default = NULL; /* Kafka lists only the defaults that a broker has */
        }
        if (!override(r, &out[i], key, inherited, KAFKA_SOURCE_CLUSTER) ||
            !override(r, &out[i], key, own, KAFKA_SOURCE_TOPIC)) {
            return NULL;
        }
    }
    return out;
}

/* ---- all brokers ------------------------------------------------------------------------------------------------- */

uint32_t kafka_default_partitions(const struct kafka_request *r)
{
    int64_t set = cluster_config_number(service_metadata(r->service), CLUSTER_CONFIG_NUM_PARTITIONS);
    return set > 0 ? (uint32_t)set : r->session->settings->default_partitions;
}

bool kafka_auto_creates(const struct kafka_request *r)
{
    const char *set = cluster_config_if_set(service_metadata(r->service), CLUSTER_CONFIG_AUTO_CREATE);
    return set != NULL ? strcmp(set, "true") == 0 : r->session->settings->auto_create_topics;
}

/* For the rows that are no default of a topic config. NULL: out of memory. */
static const char *static_value(struct kafka_request *r, enum cluster_config id)
{
    const struct kafka_settings *settings = r->session->settings;

    if (id == CLUSTER_CONFIG_AUTO_CREATE) {
        return settings->auto_create_topics ? "true" : "false";
    }
    return kafka_format(r, "%u",
                        id == CLUSTER_CONFIG_NUM_PARTITIONS ? settings->default_partitions
                                                            : settings->default_replication)
        .data;
}

struct kafka_config *kafka_cluster_configs(struct kafka_request *r, uint32_t *n)
{
    *n = CLUSTER_CONFIGS - CLUSTER_CONFIG_FOR_TOPICS;
    struct kafka_config *configs = kafka_alloc(r, *n, sizeof *configs);

    for (uint32_t i = 0; configs != NULL && i < *n; i++) {
        enum cluster_config id = CLUSTER_CONFIG_FOR_TOPICS + i;
        const struct cluster_config_row *row = &cluster_config_rows[id];
        struct kafka_config *out = &configs[i];

        *out = unset(&row->rule);
        if (row->topic_key == NULL) {
            out->value_default = NULL;
            out->value_static = static_value(r, id);
            out->value = out->value_static;
            out->source = KAFKA_SOURCE_STATIC_BROKER;
        }
        if (out->value == NULL || !override(r, out, row->topic_key,
                                            cluster_config_if_set(service_metadata(r->service), id),
                                            KAFKA_SOURCE_CLUSTER)) {
            return NULL;
        }
    }
    return configs;
}

/* ---- a broker ---------------------------------------------------------------------------------------------------- */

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
        {"auto.leader.rebalance.enable", "true", TOPIC_CONFIG_BOOLEAN},
        {"controlled.shutdown.enable", "true", TOPIC_CONFIG_BOOLEAN},
        {"delete.topic.enable", "true", TOPIC_CONFIG_BOOLEAN},
        {"log.cleaner.enable", "true", TOPIC_CONFIG_BOOLEAN},
        {"log.retention.hours", "168", TOPIC_CONFIG_INT},
        {"sasl.enabled.mechanisms", "", TOPIC_CONFIG_LIST},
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
        const char *name = broker_name_of(keys[i].key);
        if (name != NULL && default_of(keys[i].key) == CLUSTER_CONFIGS) {
            add(l, name, keys[i].type, KAFKA_SOURCE_DEFAULT, keys[i].value_default);
        }
    }
}

/* Read-only here, as in Kafka. "cairn config set" changes it. */
static void add_transaction_timeout(struct builder *l)
{
    const struct metadata_fsm *m = service_metadata(l->r->service);
    enum cluster_config id = CLUSTER_CONFIG_TRANSACTION_TIMEOUT_MAX_MS;

    add_number(l, cluster_config_rows[id].rule.key, TOPIC_CONFIG_INT,
               cluster_config_if_set(m, id) != NULL ? KAFKA_SOURCE_STATIC_BROKER : KAFKA_SOURCE_DEFAULT,
               cluster_config_number(m, id));
}

/* Tools look here to tell whether consumers can fetch from followers. */
static void add_replica_selector(struct builder *l)
{
    bool enabled = read_replica_enabled(service_metadata(l->r->service));

    add(l, "replica.selector.class", TOPIC_CONFIG_STRING, KAFKA_SOURCE_DEFAULT,
        enabled ? "org.apache.kafka.common.replica.RackAwareReplicaSelector" : NULL);
}

static void add_endpoints(struct builder *l, uint32_t node)
{
    const char *name = l->r->ctx.listener;
    const char *address = service_address(l->r->service, &l->r->ctx, node);
    char *text = kafka_text(l->r, kafka_format(l->r, "%s://%s", name, address));
    char *map = kafka_text(l->r, kafka_format(l->r, "%s:PLAINTEXT", name));
    if (text == NULL || map == NULL) {
        l->failed = true;
        return;
    }
    add(l, "advertised.listeners", TOPIC_CONFIG_STRING, KAFKA_SOURCE_STATIC_BROKER, text);
    add(l, "listener.security.protocol.map", TOPIC_CONFIG_STRING, KAFKA_SOURCE_STATIC_BROKER, map);
}

void kafka_broker_throttles(const struct metadata_fsm *m, const char *node, struct kafka_config out[KAFKA_THROTTLES])
{
    static const enum cluster_config ids[KAFKA_THROTTLES] = {CLUSTER_CONFIG_FOLLOWER_RATE, CLUSTER_CONFIG_LEADER_RATE};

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
    struct builder l = {.r = r, .n_max = 96};
    char *rack = self == NULL || self->rack[0] == '\0' ? NULL : kafka_text(r, kafka_string(self->rack));

    l.items = kafka_alloc(r, l.n_max, sizeof *l.items);
    if (l.items == NULL) {
        return NULL;
    }
    add_number(&l, "broker.id", TOPIC_CONFIG_INT, KAFKA_SOURCE_STATIC_BROKER, node);
    add(&l, "broker.rack", TOPIC_CONFIG_STRING, rack == NULL ? KAFKA_SOURCE_DEFAULT : KAFKA_SOURCE_STATIC_BROKER, rack);
    add_number(&l, "connections.max.idle.ms", TOPIC_CONFIG_LONG, KAFKA_SOURCE_STATIC_BROKER, settings->idle_timeout_ms);
    add_number(&l, "fetch.max.bytes", TOPIC_CONFIG_INT, KAFKA_SOURCE_DEFAULT, SERVICE_FETCH_MAX_BYTES);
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
               settings->groups.offset_retention_ms / 60000);
    add_transaction_timeout(&l);
    add_replica_selector(&l);
    add_endpoints(&l, node);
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
