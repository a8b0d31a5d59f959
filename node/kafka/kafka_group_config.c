/* The configs of a consumer group. Config KEY of group NAME is the cluster's config group.NAME.KEY. */
#include <string.h>

#include "node/kafka/kafka_config.h"

static const struct {
    enum cluster_config own;
    enum cluster_config fallback;
} keys[] = {
    {CLUSTER_CONFIG_GROUP_HEARTBEAT_MS, CLUSTER_CONFIG_GROUPS_HEARTBEAT_MS},
    {CLUSTER_CONFIG_GROUP_SESSION_MS, CLUSTER_CONFIG_GROUPS_SESSION_MS},
};
#define KEYS (sizeof keys / sizeof keys[0])

struct kafka_config *kafka_group_configs(struct kafka_request *r, struct kafka_string group, uint32_t *n)
{
    const struct metadata_fsm *m = service_metadata(r->service);
    struct kafka_config *configs = kafka_alloc(r, KEYS, sizeof *configs);
    const char *name = kafka_text(r, group);

    if (configs == NULL || name == NULL) {
        return NULL;
    }
    for (*n = 0; *n < KEYS; ++*n) {
        const char *own = cluster_config_named(m, keys[*n].own, name);
        const char *fallback = cluster_config_text(m, keys[*n].fallback);
        configs[*n] = (struct kafka_config){
            .name = cluster_config_rows[keys[*n].own].rule.key + strlen("group.*."),
            .value = own != NULL ? own : fallback,
            .value_default = fallback,
            .broker_name = cluster_config_rows[keys[*n].fallback].rule.key,
            .source = own != NULL ? KAFKA_SOURCE_GROUP : KAFKA_SOURCE_DEFAULT,
            .type = TOPIC_CONFIG_INT,
        };
    }
    return configs;
}

bool kafka_group_of_config(const struct metadata_fsm *m, const char *key, char group[CLUSTER_CONFIG_KEY_SIZE])
{
    enum cluster_config id = cluster_config_find(key, group);
    for (size_t i = 0; i < KEYS; i++) {
        if (cluster_config_named(m, keys[i].own, group) != NULL) {
            return keys[i].own == id;
        }
    }
    return false;
}
