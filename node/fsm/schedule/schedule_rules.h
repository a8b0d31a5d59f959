/* What the configs of a schedule topic mean (node/shard/schedule/README.md), and what it demands of new records. */
#ifndef CAIRN_FSM_SCHEDULE_RULES_H
#define CAIRN_FSM_SCHEDULE_RULES_H

#include "node/fsm/once/once_rule.h"

#define SCHEDULE_DELAY_MAX_MS (36600 * INT64_C(86400000)) /* the highest schedule.max.delay.ms */
#define SCHEDULE_PENDING_MAX 1000000000                   /* the highest schedule.max.pending */

/* Zeroed: it is not a schedule topic. */
struct schedule_rules {
    bool enabled;
    bool paused;
    bool restoring;      /* a restore fills the topic. Only from metadata_fsm_rules() */
    uint8_t partitioner; /* enum once_partitioner */
    uint32_t partitions;
    uint32_t pending_max;
    int64_t delay_max_ms;
};

static inline bool schedule_rules_equal(const struct schedule_rules *a, const struct schedule_rules *b)
{
    return a->enabled == b->enabled && a->paused == b->paused && a->restoring == b->restoring &&
           a->partitioner == b->partitioner && a->partitions == b->partitions && a->pending_max == b->pending_max &&
           a->delay_max_ms == b->delay_max_ms;
}

/* The check of one producer's batch (schedule_record.h). */
struct schedule_check {
    const struct schedule_rules *rules;
    uint32_t partition;
    int64_t now_ms;               /* 0: the time is not certain, so no delay is too long */
    uint32_t target_max_bytes;    /* of a record, so that it fits the target's max.message.bytes */
    struct once_rule target_once; /* the target's once.by */
    uint32_t n_values;            /* result: the records that are not tombstones */
};

#endif
