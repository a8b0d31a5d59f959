/* When a segment is due, and what may leave the disks. README.md has the reasons. */
#include <sys/param.h>

#include "node/shard/tier/tier_internal.h"
#include "proto/base/mutant.h"
#include "raft/wal/wal.h"

#define EARLY_SEGMENT_MS 60000       /* local retention makes no segment due before its first batch has this age */
#define TINY_SEGMENT_BYTES (1 << 20) /* while the logs have room, a smaller one ... */
#define TINY_SEGMENT_MS 3600000      /* ... waits for this age */
#define LAG_LOG_PART 8               /* all partitions together may leave this part of a nearly full log unstored */
#define LAG_LEAST_BYTES (128 << 10)
#define LAG_MOST_BYTES (INT64_C(4) * TIER_SEGMENT_MAX_BYTES)
#define SHRINK_MS 1000 /* while a log is short of space, the local part shrinks so often ... */
#define SHRINK_PART 8  /* ... by this part */

int64_t tier_lag_allowed(const struct tiered *t)
{
    struct wal_space space;

    wal_space(t->shard->shard->wal, &space);
    int64_t share = (int64_t)(space.limit_bytes / LAG_LOG_PART / t->shard->shard->directory->tiered_replicas);
    return MIN(MAX(share, LAG_LEAST_BYTES), LAG_MOST_BYTES);
}

static int64_t bytes_until(const struct partition *p, struct tier_cursor from, int64_t end)
{
    const struct batch_part *part = batch_index_part(&p->index, p->fsm, end);
    int64_t bytes_end = part == NULL ? partition_fsm_bytes(p->fsm) : part->bytes_before;

    return end <= from.offset ? 0 : MAX(bytes_end - from.bytes, 0);
}

int64_t tier_stable_bytes(const struct partition *p, struct tier_cursor from)
{
    return bytes_until(p, from, partition_fsm_last_stable(p->fsm));
}

/* The end of what is beyond either limit. */
static int64_t beyond(const struct partition *p, int64_t ms, int64_t bytes)
{
    struct retention_limits limits = p->settings.retention;

    limits.ms = ms;
    limits.bytes = bytes;
    limits.ahead_ms = 0; /* the records stay in the bucket */
    return retention_find_local_start(&p->index, p->fsm, &limits, group_entry_time(p->replica.group));
}

int64_t tier_plan_segment(const struct tiered *t, struct tier_cursor from, enum group_space space)
{
    const struct partition *p = t->partition;
    const struct tier_rules *rules = &p->settings.tier;
    const struct batch_part *first = batch_index_part(&p->index, p->fsm, from.offset);
    /* So that its footer can list every aborted transaction that overlaps it. */
    int64_t end = MUTANT(TIER_PASSES_STABLE) ? partition_fsm_high_watermark(p->fsm) : partition_fsm_last_stable(p->fsm);

    if (first == NULL || end <= from.offset) {
        return 0;
    }
    if (from.offset < p->overdue_end) {
        return end;
    }
    int64_t age_ms = group_entry_time(p->replica.group) - first->appended_ms;
    int64_t small_bytes = tier_lag_allowed(t) / 2;
    if (space != GROUP_SPACE_ENOUGH && bytes_until(p, from, end) >= MIN(small_bytes, tier_segment_bytes(t))) {
        return end;
    }
    /* A lower segment.bytes asks for tiny segments. */
    bool is_tiny = space == GROUP_SPACE_ENOUGH && rules->segment_bytes >= TINY_SEGMENT_BYTES &&
                   bytes_until(p, from, end) < MIN(TINY_SEGMENT_BYTES, small_bytes);
    if (age_ms >= (is_tiny ? TINY_SEGMENT_MS : EARLY_SEGMENT_MS) &&
        beyond(p, rules->local_ms, rules->local_bytes) > from.offset) {
        return end;
    }
    if (rules->delay_ms >= 0 || rules->delay_bytes >= 0) {
        int64_t delayed_end = beyond(p, rules->delay_ms, rules->delay_bytes);
        end = MIN(end, delayed_end);
    }
    bool due = bytes_until(p, from, end) >= tier_segment_bytes(t) || age_ms >= rules->segment_ms;
    return due && end > from.offset ? end : 0;
}

int64_t tier_plan_local_start(struct tiered *t, enum group_space space)
{
    const struct partition *p = t->partition;
    const struct tier_rules *rules = &p->settings.tier;
    uint64_t now_ms = env_now_ms(t->shard->shard->env);
    int64_t bytes = rules->local_bytes;

    if (space == GROUP_SPACE_NEARLY_FULL) {
        return partition_fsm_high_watermark(p->fsm);
    }
    if (space == GROUP_SPACE_ENOUGH) {
        t->keep_bytes = -1;
        return beyond(p, rules->local_ms, bytes);
    }
    if (t->keep_bytes < 0 || now_ms - t->keep_ms >= SHRINK_MS) {
        int64_t kept = batch_index_bytes(&p->index);
        kept = t->keep_bytes < 0 ? kept : MIN(kept, t->keep_bytes);
        t->keep_bytes = kept - kept / SHRINK_PART;
        t->keep_ms = now_ms;
    }
    return beyond(p, rules->local_ms, bytes < 0 ? t->keep_bytes : MIN(bytes, t->keep_bytes));
}
