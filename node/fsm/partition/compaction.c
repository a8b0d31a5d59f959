#include "node/fsm/partition/compaction.h"

#include <string.h>

#include "node/fsm/partition/batch_index.h"
#include "node/fsm/partition/partition_tier.h"
#include "proto/base/mutant.h"

#define HURRY_DIRTY_PPM 100000

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* ---- on each replica --------------------------------------------------------------------------------------------- */

bool compaction_log_follows(const struct batch_index *b, const struct partition_fsm *p)
{
    size_t i = batch_index_log_begin(b);

    return i < b->n && (b->parts[i].base_offset <= partition_fsm_local_start(p) ||
                        b->parts[i].base_offset <= b->extract.end || MUTANT(HOLE_IS_COMPACTION));
}

/* A hole is never compaction. */
int64_t compaction_reach(const struct batch_index *b, const struct partition_fsm *p)
{
    int64_t end = partition_fsm_marks(p)->end;

    if (compaction_log_follows(b, p)) {
        return end;
    }
    return batch_index_log_begin(b) > 0 ? least(end, b->extract.end) : 0;
}

bool compaction_has_dirty(const struct batch_index *b, const struct partition_fsm *p)
{
    int64_t start = partition_fsm_local_start(p);
    int64_t begin = start > b->extract.compacted ? start : b->extract.compacted;

    return begin < partition_fsm_marks(p)->end && begin < compaction_reach(b, p);
}

bool compaction_is_due(const struct batch_index *b, const struct partition_fsm *p)
{
    return compaction_has_dirty(b, p) || b->extract.front.end != 0 ||
           (b->extract.passing_end > 0 && b->extract.passing_begin < partition_fsm_marks(p)->expired);
}

/* ---- on the leader ----------------------------------------------------------------------------------------------- */

bool compaction_awaits_replicas(const struct batch_index *b, const struct partition_fsm *p)
{
    const struct compaction_marks *marks = partition_fsm_marks(p);

    return marks->expired == marks->cleaned && b->extract.passing_end > marks->cleaned;
}

/* One past the last part from @i on that is old enough, or has enough records after it. */
static size_t cleanable_end(const struct batch_index *b, size_t i, const struct compaction_rules *rules,
                            const struct compaction_facts *facts)
{
    int64_t now_ms = facts->now_ms;

    for (; i < b->n; i++) {
        const struct batch_part *part = &b->parts[i];
        int64_t bytes_after = i + 1 == b->n ? 0 : b->bytes - part[1].bytes_before;
        bool is_overdue = part->base_offset < facts->overdue_end;
        bool is_newest = !is_overdue && bytes_after < rules->segment_bytes &&
                         now_ms - part->appended_ms < least(rules->segment_ms, rules->lag_max_ms);
        if (is_newest || (rules->lag_min_ms > 0 && now_ms - part->last_ms < rules->lag_min_ms &&
                          !(is_overdue && MUTANT(ERASE_IGNORES_MIN_LAG)))) {
            break;
        }
    }
    return i;
}

/* The first part with records that were never compacted: plain passes have put such records into the extract. */
static size_t dirty_begin(const struct batch_index *b)
{
    size_t i = batch_index_log_begin(b);

    for (int64_t end = b->extract.end; i > 0 && end > b->extract.compacted; end = b->parts[i].base_offset) {
        i--;
    }
    return i;
}

static int64_t next_end(const struct batch_index *b, const struct partition_fsm *p,
                        const struct compaction_rules *rules, const struct compaction_facts *facts)
{
    size_t begin = dirty_begin(b);
    size_t end = cleanable_end(b, begin, rules, facts);
    int64_t ppm = facts->hurry ? least(rules->dirty_ppm, HURRY_DIRTY_PPM) : rules->dirty_ppm;
    int64_t offset = end == b->n ? partition_fsm_high_watermark(p) : b->parts[end].base_offset;
    int64_t dirty;
    bool is_late;

    if (end == begin || compaction_has_dirty(b, p)) {
        return 0;
    }
    dirty = (end == b->n ? b->bytes : b->parts[end].bytes_before) - b->parts[begin].bytes_before;
    /* The last few records of a quiet partition would keep its log from being cut, and so its tombstones for ever. A
     * follower may have missed the snapshot at which the leader has cut its own. */
    bool asks_all = compaction_awaits_replicas(b, p) && !MUTANT(TOMBSTONES_WAIT_FOR_QUIET_FOLLOWER);
    int64_t cleaned = asks_all ? least(facts->cleaned_by_all, facts->cleaned_here) : facts->cleaned_here;

    is_late = facts->now_ms - b->parts[begin].appended_ms >= rules->lag_max_ms ||
              (offset >= facts->overdue_end && partition_fsm_marks(p)->end < facts->overdue_end) ||
              (end == b->n && b->extract.passing_end > cleaned &&
               facts->now_ms - b->parts[end - 1].last_ms >= rules->tombstone_ms);
    int64_t clean = b->parts[begin].bytes_before - b->parts[0].bytes_before;
    if (!is_late && (double)dirty * 1e6 < (double)(dirty + clean) * (double)ppm) {
        return 0;
    }
    return offset > partition_fsm_last_stable(p) && !MUTANT(COMPACT_ABOVE_STABLE) ? partition_fsm_last_stable(p)
                                                                                  : offset;
}

bool compaction_plan(const struct batch_index *b, const struct partition_fsm *p, const struct compaction_rules *rules,
                     const struct compaction_facts *facts, struct compaction_marks *next)
{
    const struct compaction_marks *marks = partition_fsm_marks(p);
    int64_t end = next_end(b, p, rules, facts);
    /* A recovery may cut off the command that allowed the extract, which is then ahead of the marks. No replica could
     * apply cleaned > end. */
    int64_t cleaned = least(facts->cleaned_by_all, marks->end);

    *next = *marks;
    next->end = end > marks->end && end > partition_fsm_log_start(p) ? end : marks->end;
    if (compaction_awaits_replicas(b, p) && cleaned > marks->cleaned) {
        next->cleaned = cleaned;
        next->cleaned_ms = facts->now_ms;
    } else if (facts->now_ms - marks->cleaned_ms >= rules->tombstone_ms) {
        next->expired = marks->cleaned;
    }
    return memcmp(next, marks, sizeof *next) != 0;
}
