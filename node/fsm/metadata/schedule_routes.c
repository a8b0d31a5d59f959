#include "node/fsm/metadata/schedule_routes.h"

#include <stdlib.h>
#include <string.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/topic_config.h"

/* @after NULL begins, and NULL ends. */
static const struct metadata_topic *next_schedule(const struct metadata_fsm *m, const struct metadata_topic *after)
{
    const struct list *all = metadata_fsm_topics(m);

    for (struct list *pos = after == NULL ? all->next : after->link.next; pos != all; pos = pos->next) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (t->rules.schedule.enabled) {
            return t;
        }
    }
    return NULL;
}

size_t schedule_count_partitions(const struct metadata_fsm *m)
{
    size_t n = 0;

    for (const struct metadata_topic *t = next_schedule(m, NULL); t != NULL; t = next_schedule(m, t)) {
        n += t->n_partitions;
    }
    return n;
}

const struct metadata_topic *schedule_target_of(const struct metadata_fsm *m, const struct metadata_topic *t)
{
    const struct metadata_topic *target = metadata_fsm_topic_named(m, metadata_topic_config(t, "schedule.target"));

    return target != NULL && !target->rules.schedule.enabled ? target : NULL;
}

const struct metadata_topic *schedule_rules_of_target(const struct metadata_fsm *m, const struct metadata_topic *t)
{
    const char *name = metadata_topic_config(t, "schedule.target");
    const struct metadata_topic *newest = NULL;

    if (metadata_fsm_topic_named(m, name) != NULL) {
        return schedule_target_of(m, t);
    }
    list_for_each (pos, metadata_fsm_restorable_topics(m)) {
        const struct metadata_topic *deleted = list_entry(pos, struct metadata_topic, link);
        if (strcmp(deleted->name, name) == 0 && !deleted->rules.schedule.enabled) {
            newest = deleted;
        }
    }
    return newest;
}

const struct metadata_topic *schedule_source_after(const struct metadata_fsm *m, const char *target,
                                                   const struct metadata_topic *after)
{
    const struct metadata_topic *t = next_schedule(m, after);

    while (t != NULL && strcmp(metadata_topic_config(t, "schedule.target"), target) != 0) {
        t = next_schedule(m, t);
    }
    return t;
}

uint8_t schedule_partitioner_of(const struct metadata_fsm *m, const struct metadata_topic *t)
{
    const char *name = metadata_topic_config(t, "once.partitioner");
    bool applies =
        metadata_fsm_version(m) >= SAFE_DEFAULTS_VERSION || t->rules.schedule.enabled || t->rules.once.window_ms != 0;

    for (int i = ONCE_MURMUR2 + 1; i < ONCE_PARTITIONERS; i++) {
        if (strcmp(name, once_partitioner_names[i]) == 0) {
            return applies || schedule_source_after(m, t->name, NULL) != NULL ? (uint8_t)i : ONCE_MURMUR2;
        }
    }
    return ONCE_MURMUR2;
}

static bool add_topic(struct schedule_routes *routes, const struct metadata_fsm *m, const struct metadata_topic *t)
{
    const struct metadata_topic *target = schedule_target_of(m, t);
    uint32_t n = target == NULL ? 0 : target->n_partitions;
    struct schedule_topic *topic = calloc(1, sizeof *topic + n * sizeof *topic->targets);

    if (topic == NULL) {
        return false;
    }
    topic->next = routes->topics;
    routes->topics = topic;
    memcpy(topic->name, t->name, sizeof topic->name);
    topic->paused = t->rules.schedule.paused;
    if (target != NULL) {
        topic->target_max_bytes = topic_batch_max_bytes(target);
    }
    for (; topic->n_targets < n; topic->n_targets++) {
        topic->targets[topic->n_targets] = target->partitions[topic->n_targets].group;
    }
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        routes->items[routes->n++] = (struct schedule_route){t->partitions[i].group, i, topic};
    }
    return true;
}

static int compare_routes(const void *left, const void *right)
{
    const struct schedule_route *a = left;
    const struct schedule_route *b = right;

    return (a->raft_group > b->raft_group) - (a->raft_group < b->raft_group);
}

struct schedule_routes *schedule_routes_new(const struct metadata_fsm *m)
{
    struct schedule_routes *routes = calloc(1, sizeof *routes + schedule_count_partitions(m) * sizeof *routes->items);

    if (routes == NULL) {
        return NULL;
    }
    for (const struct metadata_topic *t = next_schedule(m, NULL); t != NULL; t = next_schedule(m, t)) {
        if (!add_topic(routes, m, t)) {
            schedule_routes_free(routes);
            return NULL;
        }
    }
    qsort(routes->items, routes->n, sizeof *routes->items, compare_routes);
    return routes;
}

void schedule_routes_free(struct schedule_routes *routes)
{
    while (routes != NULL && routes->topics != NULL) {
        struct schedule_topic *topic = routes->topics;
        routes->topics = topic->next;
        free(topic);
    }
    free(routes);
}

const struct schedule_route *schedule_routes_find(const struct schedule_routes *routes, uint64_t raft_group)
{
    const struct schedule_route key = {.raft_group = raft_group};

    return bsearch(&key, routes->items, routes->n, sizeof key, compare_routes);
}
