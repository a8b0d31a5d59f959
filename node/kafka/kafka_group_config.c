/* The configs of a group. Config KEY of group NAME is the cluster's config group.NAME.KEY. */
#include <string.h>

#include "node/fsm/metadata/queue_rules.h"
#include "node/kafka/kafka_config.h"

#define PREFIX "group.*."

static bool is_of_groups(enum cluster_config id)
{
    return strncmp(cluster_config_rows[id].rule.key, PREFIX, strlen(PREFIX)) == 0;
}

/* Kafka lists these only where they are set. */
static bool is_internal(enum cluster_config id)
{
    return id == CLUSTER_CONFIG_GROUP_OFFLOAD || id == CLUSTER_CONFIG_SHARE_OFFLOAD ||
           id == CLUSTER_CONFIG_STREAMS_OFFLOAD || id == CLUSTER_CONFIG_STREAMS_OFFSETS_MS ||
           id == CLUSTER_CONFIG_STREAMS_WARMUPS || id == CLUSTER_CONFIG_STREAMS_RECOVERY_LAG;
}

static bool describe(struct kafka_request *r, enum cluster_config id, const char *group, struct kafka_config *out)
{
    const struct metadata_fsm *m = service_metadata(r->service);
    const struct topic_config_key *rule = &cluster_config_rows[id].rule;
    enum cluster_config general = cluster_config_general(id);
    char room[CLUSTER_CONFIG_KEY_SIZE];
    const char *value = queue_is_config(id) ? queue_config(m, id, group, room) : cluster_config_for(m, id, group);

    *out = (struct kafka_config){.name = rule->key + strlen(PREFIX)};
    out->source = cluster_config_named(m, id, group) != NULL ? KAFKA_SOURCE_GROUP : KAFKA_SOURCE_DEFAULT;
    out->type = rule->type == TOPIC_CONFIG_LONG && rule->max <= INT32_MAX ? TOPIC_CONFIG_INT : rule->type;
    out->broker_name = general != CLUSTER_CONFIGS ? cluster_config_rows[general].rule.key : NULL;
    out->value_default = cluster_config_rows[general != CLUSTER_CONFIGS ? general : id].rule.value_default;
    out->value = kafka_text(r, kafka_string(value));
    const char *for_all = general != CLUSTER_CONFIGS ? cluster_config_if_set(m, general) : NULL;
    if (for_all != NULL) { /* the same source as among the broker's configs */
        out->value_static = kafka_text(r, kafka_string(for_all));
        if (out->source == KAFKA_SOURCE_DEFAULT && strcmp(value, for_all) == 0) {
            out->source = KAFKA_SOURCE_STATIC_BROKER;
        }
    }
    return out->value != NULL && (for_all == NULL || out->value_static != NULL);
}

static size_t count_group_configs(void)
{
    size_t n = 0;

    for (enum cluster_config id = 0; id < CLUSTER_CONFIGS; id++) {
        n += is_of_groups(id);
    }
    return n;
}

struct kafka_config *kafka_group_configs(struct kafka_request *r, struct kafka_string group, bool all, uint32_t *n)
{
    struct kafka_config *configs = kafka_alloc(r, count_group_configs(), sizeof *configs);
    const char *name = kafka_text(r, group);
    uint32_t version = metadata_fsm_version(service_metadata(r->service));
    bool ok = configs != NULL && name != NULL;

    *n = 0;
    for (enum cluster_config id = 0; ok && id < CLUSTER_CONFIGS; id++) {
        if (is_of_groups(id) && version >= cluster_config_rows[id].rule.since) {
            ok = describe(r, id, name, &configs[*n]);
            *n += all || !is_internal(id) || configs[*n].source != KAFKA_SOURCE_DEFAULT;
        }
    }
    return ok ? configs : NULL;
}

bool kafka_group_of_config(const struct metadata_fsm *m, const char *key, char group[CLUSTER_CONFIG_KEY_SIZE])
{
    enum cluster_config id = cluster_config_find(key, group);

    for (enum cluster_config first = 0; first < CLUSTER_CONFIGS; first++) {
        if (is_of_groups(first) && cluster_config_named(m, first, group) != NULL) {
            return first == id;
        }
    }
    return false;
}
