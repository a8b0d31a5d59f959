#include "node/fsm/partition/retention.h"

#include "node/fsm/partition/partition_tier.h"
#include "proto/base/mutant.h"

/* A timestamp that was in the future, and is not now, may have been right: then the clock of the leader was wrong, and
 * it appended the records too early. */
static bool is_older(const struct batch_part *part, int64_t now_ms, int64_t limit_ms)
{
    int64_t newest_ms = part->time_max > part->newest_ms && part->time_max <= now_ms ? part->time_max : part->newest_ms;

    return limit_ms >= 0 && now_ms - newest_ms > limit_ms;
}

/* The time of entries does not go back. So if an earlier leader's clock was ahead, new appends are in the future. One
 * that is far in the future is not new either: that clock was wrong. */
static bool is_new(const struct batch_part *part, int64_t now_ms, int64_t limit_ms)
{
    int64_t stay_ms = limit_ms < RETENTION_STAY_MS ? limit_ms : RETENTION_STAY_MS;
    int64_t age_ms = now_ms - part->last_ms;
    return age_ms <= stay_ms && age_ms >= -RETENTION_AHEAD_MS && !MUTANT(DELETE_OLD_AT_ONCE);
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
        bool is_old = is_older(&b->parts[i], now_ms, limits->ms) && !is_new(&b->parts[i], now_ms, limits->ms);
        bool is_too_much = limits->bytes >= 0 && bytes_after >= limits->bytes;
        if (!is_old && !is_too_much && !is_mutant(b, i, limits)) {
            break;
        }
        start = is_last ? partition_fsm_high_watermark(p) : b->parts[i + 1].base_offset;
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
        bool is_old = is_older(&part, now_ms, limits->ms) && !is_new(&part, now_ms, limits->ms);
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
