/* Changes to the configs of groups and brokers, which are stored as configs of the cluster. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "node/kafka/kafka_alter.h"

/* Kafka has another error for the configs of brokers than for all others. */
static int16_t invalid_config(const struct kafka_alteration *a)
{
    return a->type == KAFKA_RESOURCE_BROKER ? KAFKA_ERROR_INVALID_REQUEST : KAFKA_ERROR_INVALID_CONFIG;
}

static void cluster_altered(struct service_config *cluster)
{
    struct kafka_alteration *a = container_of(cluster, struct kafka_alteration, cluster);
    if (cluster->error == ERR_INVALID_CONFIG) {
        kafka_alter_refuse(a, invalid_config(a),
                           kafka_config_error(a->r, cluster->changes, cluster->n_changes, false, cluster->text));
    } else if (cluster->error != 0) {
        kafka_alter_refuse(a, kafka_error_from_err(cluster->error, KAFKA_CONTROLLER), cluster->text);
    }
    kafka_batch_item_done(a->batch);
}

/* The configs of a resource that are stored as configs of the cluster, under @prefix followed by their name. */
struct stored_configs {
    const char *prefix;
    const struct kafka_config *configs;
    uint32_t n;
    enum kafka_config_source source; /* of those that are set */
    const char *hint;                /* for a request that names another config */
    bool retries;                    /* it is a group with retries, which always has a topic for dead letters */
};

/* Kafka takes booleans in any case. */
static const char *in_lower_case(const char *boolean)
{
    if (strcasecmp(boolean, "true") == 0) {
        return "true";
    }
    return strcasecmp(boolean, "false") == 0 ? "false" : boolean;
}

/* An empty value cannot be stored. Where the config is empty by default, a reset has the same result. An empty
 * assignor also means the default one. */
static const char *empty_value(struct kafka_alteration *a, const struct stored_configs *stored,
                               const struct kafka_config *config, const char *reset)
{
    if (a->type != KAFKA_RESOURCE_GROUP ||
        (config->value_default[0] != '\0' && strcmp(config->name, "streams.assignor.name") != 0)) {
        kafka_alter_refuse(a, invalid_config(a),
                           "an empty value is not supported; to go back to the default, delete the config");
    } else if (stored->retries && strcmp(config->name, "errors.deadletterqueue.topic.name") == 0) {
        kafka_alter_refuse(a, invalid_config(a),
                           "errors.deadletterqueue.topic.name cannot be empty while the group has retries.enable=true. "
                           "Switch retries off first, or delete the config to use the default topic");
    }
    return reset;
}

/* The value that the request gives to @config; "" resets it. NULL: it stays, or the request is refused. Sets *@failed
 * if there is no memory. */
static const char *stored_value(struct kafka_alteration *a, const struct stored_configs *stored,
                                const struct kafka_config *config, bool *failed)
{
    const char *reset = config->source == (int8_t)stored->source ? "" : NULL;
    enum cluster_config id = cluster_config_find(config->name, NULL);
    const char *topic_key = id < CLUSTER_CONFIGS ? cluster_config_rows[id].topic_key : NULL;

    for (const struct kafka_change *c = a->changes; c < a->changes + a->n_changes; c++) {
        const char *value;
        if (!kafka_string_equal(c->name, kafka_string(config->name))) {
            continue;
        }
        if (c->operation == KAFKA_CONFIG_DELETE) {
            return reset;
        }
        value = kafka_alter_value(a, topic_key != NULL ? topic_key : config->name, config->value, c);
        *failed = value == NULL && a->error_code == 0;
        if (value != NULL && value[0] == '\0') {
            return empty_value(a, stored, config, reset);
        }
        return value != NULL && config->type == TOPIC_CONFIG_BOOLEAN ? in_lower_case(value) : value;
    }
    /* Switching retries on has set the isolation level, so the tool cannot know about that either. */
    bool is_implied = stored->retries && strcmp(config->name, "share.isolation.level") == 0;
    return a->whole && !is_implied && !kafka_alter_keeps(config->name) ? reset : NULL;
}

static void refuse_unknown(struct kafka_alteration *a, const struct stored_configs *stored)
{
    for (const struct kafka_change *c = a->changes; c < a->changes + a->n_changes && a->error_code == 0; c++) {
        bool known = c->operation == KAFKA_CONFIG_DELETE;
        for (uint32_t i = 0; i < stored->n && !known; i++) {
            known = kafka_string_equal(c->name, kafka_string(stored->configs[i].name));
        }
        if (!known) {
            a->error_code = invalid_config(a);
            a->error_message = kafka_format(a->r, "Cannot update these configs dynamically: [%.*s]. %s",
                                            c->name.length > 100 ? 100 : c->name.length, c->name.data, stored->hint);
        }
    }
}

/* False: out of memory. */
static bool prepare_cluster(struct kafka_alteration *a, const struct stored_configs *stored)
{
    struct kafka_request *r = a->r;
    struct metadata_setting *settings = kafka_alloc(r, stored->n, sizeof *settings);
    bool failed = stored->prefix == NULL || stored->configs == NULL || settings == NULL;

    a->cluster = (struct service_config){.changes = settings,
                                         .validate_only = a->validate_only,
                                         .timeout_ms = KAFKA_ALTER_TIMEOUT_MS,
                                         .done = cluster_altered};
    if (!failed) {
        refuse_unknown(a, stored);
    }
    for (uint32_t i = 0; i < stored->n && !failed && a->error_code == 0; i++) {
        const char *value = stored_value(a, stored, &stored->configs[i], &failed);
        if (value != NULL) {
            struct metadata_setting *s = &settings[a->cluster.n_changes++];
            s->key = kafka_text(r, kafka_format(r, "%s%s", stored->prefix, stored->configs[i].name));
            s->value = kafka_text(r, kafka_string(value));
            failed = s->key == NULL || s->value == NULL;
        }
    }
    return !failed;
}

bool kafka_alter_group(struct kafka_alteration *a)
{
    struct kafka_request *r = a->r;
    struct stored_configs stored = {.source = KAFKA_SOURCE_GROUP,
                                    .hint = "\"cairn config get group.\" lists the configs of groups"};
    const char *name = kafka_text(r, a->name);

    if (a->name.length == 0 || a->name.length > METADATA_NAME_MAX) {
        kafka_alter_refuse(a, KAFKA_ERROR_INVALID_REQUEST, "the name of a group with configs has 1 to 249 bytes");
        return true;
    }
    stored.prefix = name != NULL ? kafka_format(r, "group.%s.", name).data : NULL;
    stored.configs = kafka_group_configs(r, a->name, true, &stored.n);
    stored.retries =
        name != NULL &&
        strcmp(cluster_config_for(service_metadata(r->service), CLUSTER_CONFIG_QUEUE_RETRIES, name), "true") == 0;
    return prepare_cluster(a, &stored);
}

bool kafka_alter_all_brokers(struct kafka_alteration *a)
{
    struct stored_configs stored = {
        .prefix = "",
        .source = KAFKA_SOURCE_CLUSTER,
        .hint = "Only the defaults of topics can be set here; \"cairnd explain KEY\" names what to use instead"};

    a->whole = false; /* the other defaults are in a Kafka broker's server.properties, which no request resets */
    stored.configs = kafka_cluster_configs(a->r, &stored.n);
    return prepare_cluster(a, &stored);
}

bool kafka_alter_broker(struct kafka_alteration *a)
{
    const struct metadata_fsm *m = service_metadata(a->r->service);
    struct kafka_config throttles[KAFKA_THROTTLES];
    struct stored_configs stored = {
        .configs = throttles,
        .n = KAFKA_THROTTLES,
        .source = KAFKA_SOURCE_BROKER,
        .hint = "A single broker has only its throttles. Set the defaults of topics for all brokers "
                "(--entity-default); for other keys, run \"cairnd explain KEY\""};
    char name[16] = "";
    bool known = false;

    for (uint32_t i = 0; !known && i < metadata_fsm_nodes(m); i++) {
        snprintf(name, sizeof name, "%u", metadata_fsm_node_at(m, i)->node);
        known = kafka_string_equal(a->name, kafka_string(name));
    }
    if (!known) {
        kafka_alter_refuse(a, KAFKA_ERROR_INVALID_REQUEST, "no broker has this id");
        return true;
    }
    kafka_broker_throttles(m, name, throttles);
    stored.prefix = kafka_format(a->r, "node.%s.", name).data;
    return prepare_cluster(a, &stored);
}
