/* Builds the index from the committed records, in order, and keeps the indexes of a node within their memory.
 *
 * Producers may fill two thirds of shards.schedule_max_bytes. The rest is for the partitions that the node takes over
 * from a failed one. If an index still does not fit, it holds one slice of the keys at a time: the leader scans the
 * log, delivers what is due in that slice, and scans again for the next. Each slice sees all records of its keys, so
 * every promise holds, and only the deliveries are late. */
#include <inttypes.h>
#include <sys/param.h>

#include "node/shard/schedule/schedule_internal.h"

#define GUARANTEED_SHARE 8 /* the indexes may together exceed the limit by this part of it, so that none starves */
#define SLICE_BITS_MAX 24
#define SLICE_MIN_MS 200u

/* ---- memory ------------------------------------------------------------------------------------------------------ */

void schedule_count_memory(struct schedule *s)
{
    uint64_t bytes = schedule_index_bytes(&s->index);

    atomic_fetch_add_explicit(&s->shard->set->schedule_bytes, bytes - s->counted_bytes, memory_order_relaxed);
    s->counted_bytes = bytes;
}

uint64_t schedule_memory_limit(const struct shard *shard)
{
    return shard->set->schedule_max_bytes / 3 * 2;
}

bool schedule_memory_is_full(const struct partition *p)
{
    const struct schedule *s = schedule_of(p);
    uint64_t limit = schedule_memory_limit(p->replica.shard);
    uint64_t used = atomic_load_explicit(&p->replica.shard->set->schedule_bytes, memory_order_relaxed);

    return limit != 0 && used + (s == NULL ? 0 : s->unscanned) * SCHEDULE_INDEX_RECORD_BYTES >= limit;
}

/* Whether the index may keep the chunk that it has just got. */
static bool may_grow(struct schedule *s)
{
    const struct shards *set = s->shard->set;
    uint32_t indexes = atomic_load_explicit(&set->schedule_indexes, memory_order_relaxed);

    schedule_count_memory(s);
    return set->schedule_max_bytes == 0 || s->index.n_chunks == 1 ||
           atomic_load_explicit(&set->schedule_bytes, memory_order_relaxed) <= set->schedule_max_bytes ||
           s->counted_bytes <= set->schedule_max_bytes / GUARANTEED_SHARE / indexes;
}

/* ---- slices ------------------------------------------------------------------------------------------------------ */

bool schedule_is_in_slice(const struct schedule *s, struct schedule_key key)
{
    return s->slice_bits == 0 || key.words[3] >> (32 - s->slice_bits) == s->slice;
}

static void halve_slice(struct schedule *s)
{
    if (s->slice_bits == 0 && !s->lacks_memory) {
        log_event(s->shard->env->logger, LOG_WARN, "schedule_index_full",
                  "group=%" PRIu64 " records=%" PRIu32 " text=\"%s: raise memory.max.bytes, or add nodes\"",
                  s->partition->replica.id, s->index.n, schedule_wait_text(SCHEDULE_WAIT_MEMORY));
    }
    if (s->slice_bits < SLICE_BITS_MAX) {
        s->slice_bits++;
        s->slice *= 2;
    }
    s->lacks_memory = true;
    s->must_reload = true;
}

/* After the last slice it tries larger ones, because memory may have become free. */
static void next_slice_if_due(struct schedule *s)
{
    const struct schedule_entry *first = schedule_index_first(&s->index);

    if (s->now_ms < s->slice_until_ms) {
        schedule_wake_at(s, s->slice_until_ms);
        return;
    }
    if (first != NULL && (int64_t)first->due_ms <= s->slice_due_ms) {
        return;
    }
    s->slice++;
    if (s->slice == 1u << s->slice_bits) {
        s->slice = 0;
        s->slice_bits--;
    }
    s->must_reload = true;
}

/* ---- scanning ---------------------------------------------------------------------------------------------------- */

static void reload(struct schedule *s)
{
    schedule_index_clear(&s->index);
    schedule_count_memory(s);
    s->position = partition_fsm_log_start(s->partition->fsm);
    s->load_end = partition_fsm_last_stable(s->partition->fsm);
    s->load_began_ms = s->now_ms;
    s->erasure_mark = s->partition->index.extract.erasure;
    s->is_loaded = s->must_reload = s->move.left_index = false;
}

/* False: they do not fit. */
static bool apply_events(struct schedule *s)
{
    for (uint32_t i = 0; i < s->reader.n_events; i++) {
        const struct schedule_event *e = &s->reader.events[i];
        uint32_t n_chunks = s->index.n_chunks;
        if (!schedule_is_in_slice(s, e->entry.key)) {
            continue;
        }
        if (!e->is_pending) {
            schedule_index_remove(&s->index, e->entry.key);
        } else if (schedule_index_put(&s->index, &e->entry) != 0 || (s->index.n_chunks > n_chunks && !may_grow(s))) {
            return false;
        }
    }
    return true;
}

static void take_results(struct schedule *s)
{
    if (!apply_events(s)) {
        halve_slice(s);
    }
    s->position = s->reader.end;
    s->unscanned = MIN(s->unscanned, (uint64_t)(partition_fsm_offset_next(s->partition->fsm) - s->position));
    schedule_count_memory(s);
    schedule_reader_release(&s->reader);
}

static void note_loaded(struct schedule *s)
{
    s->is_loaded = true;
    s->lacks_memory = s->slice_bits > 0;
    s->slice_due_ms = schedule_time_ms(s->shard);
    s->slice_until_ms = s->now_ms + MAX(s->now_ms - s->load_began_ms, SLICE_MIN_MS); /* it scans half of the time */
}

void schedule_scan(struct schedule *s)
{
    int64_t stable = partition_fsm_last_stable(s->partition->fsm);

    s->must_reload |= s->erasure_mark != s->partition->index.extract.erasure; /* erased records have no tombstones */
    if (s->reader.state == READER_DONE) {
        take_results(s);
    }
    if (s->reader.state == READER_BUSY) {
        return;
    }
    if (s->is_loaded && s->slice_bits > 0 && !s->must_reload) {
        next_slice_if_due(s);
    }
    if (s->must_reload) {
        reload(s);
    }
    if (!s->is_loaded && s->position >= s->load_end) {
        note_loaded(s);
        replica_mark_dirty(&s->partition->replica);
    }
    if (s->position < stable) {
        s->blocked_ms = 0;
        schedule_read(&s->reader, s->position, SCHEDULE_READ_BYTES);
    } else if (s->blocked_ms == 0 && stable < partition_fsm_high_watermark(s->partition->fsm)) {
        s->blocked_ms = s->now_ms;
    }
}
