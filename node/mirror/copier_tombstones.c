/* Reads how long the source keeps a topic's tombstones and transaction markers (I14). Discovery copies these configs
 * too, but after an outage its round may end later than the first fetch, and the configs may have changed meanwhile. */
#include <stdio.h>
#include <stdlib.h>

#include "node/fsm/metadata/topic_config.h"
#include "node/mirror/copier_internal.h"
#include "proto/base/mutant.h"

#define RESOURCE_TOPIC 2
#define VALUE_SIZE 64

enum { POLICY, RETENTION, KEYS };
static const char *const keys[KEYS] = {"cleanup.policy", "delete.retention.ms"};

void copier_choose_tombstone_ms(struct copy_topic *t)
{
    if (t->own_tombstone_ms >= 0 && t->own_tombstone_ms <= t->source_tombstone_ms) {
        t->source_tombstone_ms = -1;
    }
    t->tombstone_ms = t->source_tombstone_ms >= 0 ? t->source_tombstone_ms : t->own_tombstone_ms;
}

/* A partition without records cannot miss their tombstones. A value that discovery has not copied may change again. */
static bool needs_configs(const struct copy_topic *t)
{
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        const struct copy_partition *p = t->partitions[i];
        if (p != NULL && p->phase == PHASE_FIND_LEADER && p->log_start < p->next) {
            return !MUTANT(MIRROR_TRUSTS_OLD_CONFIGS);
        }
    }
    return t->source_tombstone_ms >= 0;
}

int copier_list_configs(struct mirror_copier *c)
{
    const struct kafka_metadata_request *listed = &c->metadata_body;
    struct kafka_describe_configs_request *m = &c->configs_body;
    void *resources;
    void *memory;

    kafka_describe_configs_request_init(m);
    if (arena_alloc(&c->metadata_arena, (size_t)listed->topics_count, sizeof *m->resources, &resources) != 0 ||
        arena_alloc(&c->metadata_arena, KEYS, sizeof(struct kafka_string), &memory) != 0) {
        return ERR_NOMEM;
    }
    struct kafka_string *names = memory;

    names[POLICY] = kafka_string(keys[POLICY]);
    names[RETENTION] = kafka_string(keys[RETENTION]);
    m->resources = resources;
    for (int32_t i = 0; i < listed->topics_count; i++) {
        if (needs_configs(copier_topic_named(c, listed->topics[i].name))) {
            m->resources[m->resources_count++] =
                (struct kafka_describe_configs_request_resource){.resource_type = RESOURCE_TOPIC,
                                                                 .resource_name = listed->topics[i].name,
                                                                 .configuration_keys = names,
                                                                 .configuration_keys_count = KEYS};
        }
    }
    return 0;
}

/* -1: the topic is not compacted, or the source does not say so. */
static int64_t tombstone_ms_of(const struct kafka_describe_configs_response_result *in)
{
    char values[KEYS][VALUE_SIZE] = {""};
    char *end;

    for (int32_t i = 0; i < in->configs_count; i++) {
        const struct kafka_describe_configs_response_config *config = &in->configs[i];
        for (size_t k = 0; k < KEYS; k++) {
            if (config->value.length > 0 && kafka_string_equal(config->name, kafka_string(keys[k]))) {
                (void)snprintf(values[k], VALUE_SIZE, "%.*s", (int)config->value.length, config->value.data);
            }
        }
    }
    int64_t ms = strtoll(values[RETENTION], &end, 10);
    bool is_valid = end != values[RETENTION] && *end == '\0' && ms >= 0;

    return is_valid && topic_config_list_has(values[POLICY], "compact") ? ms : -1;
}

/* Discovery reports a topic whose configs cannot be read. Its partitions go on with the copied ones. */
void copier_take_configs(struct mirror_copier *c, const struct kafka_describe_configs_response *m)
{
    for (int32_t i = 0; i < m->results_count; i++) {
        struct copy_topic *t = copier_topic_named(c, m->results[i].resource_name);
        if (t != NULL && m->results[i].error_code == 0) {
            t->source_tombstone_ms = tombstone_ms_of(&m->results[i]);
            copier_choose_tombstone_ms(t);
        }
    }
}
