#include "node/kafka/kafka_config.h"

#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/topic_config.h"
#include "node/kafka/kafka_error_words.h"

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

const char *kafka_config_broker_name(const char *key)
{
    static const char *const broker_keys[][2] = {
#define X(key, type, value, min, max, words, since, broker_key, target, loss, help) {key, broker_key},
#include "proto/base/topic_config.def"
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

bool kafka_config_has_cluster_default(const char *key)
{
    return default_of(key) < CLUSTER_CONFIGS;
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
        out[i].broker_name = kafka_config_broker_name(key);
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

/* ---- errors ------------------------------------------------------------------------------------------------------ */

/* What Kafka says of a value that does not have the config's type. */
static const char *const type_errors[TOPIC_CONFIG_LIST + 1] = {
    [TOPIC_CONFIG_BOOLEAN] = " Expected value to be either true or false",
    [TOPIC_CONFIG_INT] = " Not a number of type INT",
    [TOPIC_CONFIG_LONG] = " Not a number of type LONG",
    [TOPIC_CONFIG_DOUBLE] = " Not a number of type DOUBLE"};

/* @rule has refused @value with @text. */
static const char *range_error(struct kafka_request *r, const struct topic_config_key *rule, const char *value,
                               const char *text)
{
    const char *name = strchr(rule->key, '*') != NULL ? strchr(rule->key, '*') + strlen("*.") : rule->key;
    const char *invalid = kafka_format(r, "Invalid value %.64s for configuration %s:", value, name).data;
    char *end;
    double number = strtod(value, &end);
    bool is_high = number > (double)rule->max;
    long long limit = is_high ? rule->max : rule->min;

    if (invalid != NULL && rule->type == TOPIC_CONFIG_STRING && rule->words != NULL) {
        text = kafka_format(r, "%s String must be one of:", invalid).data;
        for (const char *at = rule->words; text != NULL && *at != '\0'; at += strspn(at, "|")) {
            int size = (int)strcspn(at, "|");
            text = kafka_format(r, "%s%s %.*s", text, at != rule->words ? "," : "", size, at).data;
            at += size;
        }
        return text;
    }
    bool is_number = rule->min < rule->max && rule->type != TOPIC_CONFIG_BOOLEAN && *end == '\0';
    if (invalid == NULL) {
        return text;
    }
    if (!is_number || !(is_high || number < (double)rule->min)) {
        const char *why = rule->words == NULL && type_errors[rule->type] != NULL ? type_errors[rule->type] : " not allowed";
        return kafka_with_words(r, kafka_string(text), kafka_format(r, "%s%s", invalid, why).data).data;
    }
    if (strncmp(rule->key, "group.*", strlen("group.*")) == 0) {
        return kafka_format(r, "%s must be %s than or equal to %lld", name, is_high ? "less" : "greater", limit).data;
    }
    return kafka_format(r, "%s Value must be %s %lld", invalid, is_high ? "no more than" : "at least", limit).data;
}

const char *kafka_config_error(struct kafka_request *r, const struct metadata_setting *configs, uint32_t n,
                               bool of_topic, const char *text)
{
    for (uint32_t i = 0; i < n; i++) {
        const struct metadata_setting *c = &configs[i];
        enum cluster_config id = of_topic ? CLUSTER_CONFIGS : cluster_config_find(c->key, NULL);
        const struct topic_config_key *rule =
            id < CLUSTER_CONFIGS ? &cluster_config_rows[id].rule : topic_config_find(c->key);
        char own[ERRMSG_SIZE];

        if (rule != NULL &&
            topic_config_check_value(rule, of_topic ? "topic config" : "config", c->key, c->value, own) != 0 &&
            strcmp(own, text) == 0) {
            return range_error(r, rule, c->value, text);
        }
    }
    return text;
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
