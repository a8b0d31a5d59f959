/* Where the partitions of schedule topics deliver. The hub derives the routes from the metadata, as part of the book of
 * queue rules. They never change, so any thread may read them. */
#ifndef CAIRN_FSM_SCHEDULE_ROUTES_H
#define CAIRN_FSM_SCHEDULE_ROUTES_H

#include "node/fsm/metadata/metadata_fsm.h"

struct schedule_topic {
    struct schedule_topic *next;
    char name[METADATA_NAME_MAX + 1];
    bool paused;
    uint32_t target_max_bytes; /* its max.message.bytes */
    uint32_t n_targets;        /* 0: the target does not exist */
    uint64_t targets[];        /* the Raft group of each of its partitions */
};

struct schedule_route {
    uint64_t raft_group;
    uint32_t partition;
    const struct schedule_topic *topic;
};

struct schedule_routes {
    struct schedule_topic *topics;
    size_t n;
    struct schedule_route items[]; /* by Raft group */
};

size_t schedule_count_partitions(const struct metadata_fsm *m); /* of all schedule topics */
/* The target of the schedule topic @t. NULL: it does not exist, or is a schedule topic itself. */
const struct metadata_topic *schedule_target_of(const struct metadata_fsm *m, const struct metadata_topic *t);
/* The topic whose rules new records of @t must meet: its target, even while that is deleted but restorable. */
const struct metadata_topic *schedule_rules_of_target(const struct metadata_fsm *m, const struct metadata_topic *t);
/* The next schedule topic after @after (NULL: the first) whose target has the name @target. NULL: there is none. */
const struct metadata_topic *schedule_source_after(const struct metadata_fsm *m, const char *target,
                                                   const struct metadata_topic *after);
/* The hash by which Cairn's own producers place a key in @t (enum once_partitioner). It is once.partitioner. Before
 * SAFE_DEFAULTS_VERSION, some nodes use that only with once.by, in a schedule topic and in a target, so all do. */
uint8_t schedule_partitioner_of(const struct metadata_fsm *m, const struct metadata_topic *t);

struct schedule_routes *schedule_routes_new(const struct metadata_fsm *m) MUST_USE; /* NULL: out of memory */
void schedule_routes_free(struct schedule_routes *routes);                          /* NULL is allowed */
/* NULL: @raft_group is no partition of a schedule topic. */
const struct schedule_route *schedule_routes_find(const struct schedule_routes *routes, uint64_t raft_group);

#endif
