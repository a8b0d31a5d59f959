#include "node/fsm/partition/retention.h"

#include <stdckdint.h>
#include <sys/param.h>

#include "node/fsm/partition/follow.h"
#include "node/fsm/partition/partition_tier.h"
#include "proto/base/mutant.h"

/* For how long its append may keep a record after its timestamp has become too old. */
static int64_t grace_ms(int64_t end, const struct partition_fsm *p, const struct retention_limits *limits)
{
    bool is_copy = follow_is_following(p) || end <= follow_state_of(p)->copied_end;

    if (limits->by_timestamp || (is_copy ? MUTANT(COPIES_AGE_BY_TIMESTAMP) : MUTANT(AGE_IGNORES_ARRIVAL))) {
        return 0;
    }
    /* Kafka keeps a segment for its newest timestamp, and that is at most segment.ms after its first one. */
    if (is_copy && limits->kafka_segment_ms > 0) {
        return limits->kafka_segment_ms;
    }
    return INT64_MAX;
}

/* INT64_MAX: never. */
static int64_t time_after(int64_t time_ms, int64_t duration_ms)
{
    int64_t sum_ms;

    return ckd_add(&sum_ms, time_ms, duration_ms) ? INT64_MAX : sum_ms;
}

/* A timestamp far in the future is ignored until then, or one wrong clock of a producer would keep the log for ever. */
static int64_t timestamp_of(const struct batch_part *part, const struct retention_limits *limits, int64_t now_ms)
{
    if (part->time_max <= now_ms || part->time_max - part->last_ms <= limits->ahead_ms) {
        return MAX(part->time_max, part->newest_ms);
    }
    return part->newest_ms;
}

int64_t retention_expiry_ms(const struct batch_part *part, int64_t end, const struct partition_fsm *p,
                            const struct retention_limits *limits, int64_t now_ms)
{
    if (limits->ms < 0) {
        return INT64_MAX;
    }
    int64_t by_timestamp_ms = time_after(timestamp_of(part, limits, now_ms), limits->ms);

    /* The time of entries does not go back. So if an earlier leader's clock was ahead, new appends are in the future.
     * One that is far in the future does not count: that clock was wrong. */
    if (part->last_ms - now_ms > RETENTION_AHEAD_MS || MUTANT(DELETE_OLD_AT_ONCE)) {
        return by_timestamp_ms;
    }
    int64_t by_append_ms = time_after(part->last_ms, limits->ms);
    int64_t grace_end_ms = time_after(MAX(by_timestamp_ms, 0), grace_ms(end, p, limits));
    int64_t stay_end_ms = limits->is_preview ? 0 : time_after(part->last_ms, RETENTION_STAY_MS);

    return MAX(by_timestamp_ms, MIN(by_append_ms, MAX(grace_end_ms, stay_end_ms)));
}

/* A known bug for the simulator to find. */
static bool is_mutant(const struct batch_index *b, size_t i, const struct retention_limits *limits)
{
    return limits->bytes >= 0 && b->bytes - b->parts[i].bytes_before > limits->bytes && MUTANT(DELETE_TOO_MUCH);
}

int64_t retention_find_local_start(const struct batch_index *b, const struct partition_fsm *p,
                                   const struct retention_limits *limits, int64_t now_ms)
{
    int64_t start = partition_fsm_local_start(p);

    for (size_t i = 0; i < b->n; i++) {
        bool is_last = i + 1 == b->n;
        int64_t bytes_after = is_last ? 0 : b->bytes - b->parts[i + 1].bytes_before;
        int64_t end = is_last ? partition_fsm_high_watermark(p) : b->parts[i + 1].base_offset;
        bool is_old = now_ms > retention_expiry_ms(&b->parts[i], end, p, limits, now_ms);
        bool is_too_much = limits->bytes >= 0 && bytes_after >= limits->bytes;
        if (!is_old && !is_too_much && !is_mutant(b, i, limits)) {
            break;
        }
        start = end;
    }
    return start;
}

/* The same rules for the records that are only in the bucket, by whole segments. */
static int64_t find_remote_start(const struct partition_fsm *p, const struct retention_limits *limits, int64_t now_ms)
{
    const struct tier_state *t = partition_fsm_tier(p);
    int64_t start = partition_fsm_log_start(p);

    for (size_t i = 0; i < t->n && start < partition_fsm_local_start(p); i++) {
        const struct tier_segment *s = &t->segments[i];
        struct batch_part part = {
            .last_ms = s->summary.last_ms, .newest_ms = s->summary.newest_ms, .time_max = s->summary.time_max};
        bool is_old = now_ms > retention_expiry_ms(&part, s->ref.name.end, p, limits, now_ms);
        bool is_too_much = limits->bytes >= 0 && partition_fsm_bytes(p) - s->bytes_end >= limits->bytes;
        if (!is_old && !is_too_much) {
            break;
        }
        start = s->ref.name.end;
    }
    return start;
}

int64_t retention_find_start(const struct batch_index *b, const struct partition_fsm *p,
                             const struct retention_limits *limits, int64_t now_ms)
{
    int64_t start = find_remote_start(p, limits, now_ms);
    int64_t local;

    if (start < partition_fsm_local_start(p)) {
        return start;
    }
    local = retention_find_local_start(b, p, limits, now_ms);
    return local > start ? local : start;
}

bool retention_has_grown(struct batch_index *b)
{
    int64_t enough =
        batch_index_bytes(b) / (b->extract.end > 0 ? RETENTION_GROWTH_PART_COMPACTED : RETENTION_GROWTH_PART);
    enough = enough > RETENTION_GROWTH_MIN_BYTES ? enough : RETENTION_GROWTH_MIN_BYTES;
    if (b->bytes - b->bytes_checked < enough) {
        return false;
    }
    b->bytes_checked = b->bytes;
    return true;
}
