#include "node/shard/partition/partition_unread.h"

#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/partition/partition_tier.h"
#include "node/fsm/partition/retention.h"
#include "node/fsm/partition/transactions.h"
#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/partition_tiered.h"
#include "proto/base/mutant.h"
#include "proto/record/record_iter.h"
#include "proto/record/record_marker.h"

#define FORECAST_MAX_MS (INT64_C(3650) * 86400000) /* anything later counts as never */
#define RECENT_OFFSETS 1000

/* ---- where the readable records end ------------------------------------------------------------------------------ */

/* Batches that came with a snapshot were not seen here. Any of them may be readable. */
static struct partition_unread *state_at(struct partition *p, int64_t offset)
{
    struct partition_unread *u = &p->unread;

    if (u->next != offset) {
        u->next = u->data_end = u->readable_end_max = offset;
        u->data_end_min = 0;
    }
    return u;
}

void partition_unread_applied(struct partition *p, const struct entry *entry)
{
    struct record_batch_header h;
    struct record_marker marker;
    struct partition_unread *u;
    bool readable = false;

    if (entry->kind != ENTRY_BATCH || record_batch_peek(entry->data, entry->length, &h) != 0) {
        return;
    }
    u = state_at(p, h.base_offset);
    u->next = record_batch_offset_next(&h);
    if (u->recent_offsets > RECENT_OFFSETS) {
        u->recent_offsets /= 2;
        u->recent_records /= 2;
    }
    u->recent_offsets += u->next - h.base_offset;
    if (record_batch_is_control(&h)) {
        readable = record_marker_read(entry->data, entry->length, &marker) == 0 && marker.commit;
        if (!readable && h.producer_id == u->data_producer) {
            u->data_end_min = 0;
        }
    } else if (h.count > 0) {
        u->data_end = u->next;
        u->data_end_min = h.base_offset + h.count; /* less than its end if duplicates were dropped from it */
        u->data_producer = h.producer_id;
        u->recent_records += h.count;
        readable = !record_batch_is_transactional(&h);
    }
    if (readable) {
        u->readable_end_max = u->data_end;
    }
    if (readable && h.producer_id == u->data_producer) {
        u->readable_end_min = MAX(u->readable_end_min, u->data_end_min);
    }
}

void partition_unread_compacted(struct partition *p)
{
    p->unread.readable_end_min = 0;
    p->unread.data_end_min = 0;
}

static int64_t readable_end(struct partition *p)
{
    int64_t end = state_at(p, partition_fsm_high_watermark(p->fsm))->readable_end_max;
    return MIN(end, partition_fsm_last_stable(p->fsm));
}

bool partition_unread_in_doubt(struct partition *p, int64_t offset)
{
    return offset < readable_end(p) && offset >= p->unread.readable_end_min;
}

static bool is_readable(const struct partition *p, const struct record_batch_header *h,
                        const struct segment_footer *footer)
{
    struct aborted_transaction *aborted = NULL;
    bool readable = !record_batch_is_control(h) && h->count > 0;
    uint32_t n = 0;

    for (size_t i = 0; readable && record_batch_is_transactional(h) && footer != NULL && i < footer->n_aborted; i++) {
        const struct segment_aborted *a = &footer->aborted[i];
        readable =
            a->producer_id != h->producer_id || h->base_offset < a->first_offset || h->base_offset > a->marker_offset;
    }
    if (readable && record_batch_is_transactional(h) &&
        partition_fsm_aborted(p->fsm, h->base_offset, h->base_offset + 1, &aborted, &n) == 0) {
        readable = !transactions_include(aborted, n, h);
        free(aborted);
    }
    return readable;
}

/* The offset after the last record of a batch. A batch keeps its range of offsets when records are removed from it. */
static int64_t records_end(struct partition *p, const struct entry *entry, const struct record_batch_header *h)
{
    int64_t end = record_batch_offset_next(h);
    int64_t last_end = end;
    struct record_iter records;
    struct record record;

    if (h->base_offset + h->count == end ||
        record_iter_init(&records, entry->data, entry->length, &p->replica.shard->scratch) != 0) {
        return end;
    }
    while (record_iter_next(&records, &record)) {
        last_end = record.offset + 1;
    }
    return record_iter_error(&records) == 0 ? last_end : end;
}

int64_t partition_unread_scan_from(const struct partition *p, int64_t offset)
{
    const struct partition_unread *u = &p->unread;

    return offset >= u->scanned_begin && offset < u->scanned_end ? u->scanned_end : offset;
}

static void note_unreadable(struct partition *p, int64_t begin, int64_t end)
{
    struct partition_unread *u = &p->unread;

    if (partition_unread_scan_from(p, begin) == begin) {
        u->scanned_begin = begin;
        u->scanned_end = end;
    }
    u->scanned_end = MAX(u->scanned_end, end);
}

bool partition_unread_scan(struct partition *p, int64_t offset, struct entry *const *entries, uint32_t n,
                           const struct segment_footer *footer)
{
    int64_t end = readable_end(p);

    for (uint32_t i = 0; i < n; i++) {
        struct record_batch_header h;

        if (entries[i]->kind != ENTRY_BATCH || record_batch_peek(entries[i]->data, entries[i]->length, &h) != 0 ||
            record_batch_offset_next(&h) <= offset) {
            continue;
        }
        int64_t found_end = is_readable(p, &h, footer) ? records_end(p, entries[i], &h) : 0;
        if (found_end > offset) {
            partition_unread_assume(p, found_end - 1);
            return true;
        }
        if (record_batch_offset_next(&h) >= end) {
            /* Records behind an open transaction become readable without a further batch of their own. */
            if (end == p->unread.readable_end_max) {
                p->unread.readable_end_max = MIN(offset, end);
            }
            return true;
        }
        note_unreadable(p, offset, record_batch_offset_next(&h));
    }
    return false;
}

void partition_unread_assume(struct partition *p, int64_t offset)
{
    p->unread.readable_end_min = MAX(p->unread.readable_end_min, offset + 1);
}

/* ---- fetches of deleted records ---------------------------------------------------------------------------------- */

void partition_unread_missed(struct partition *p, int64_t offset, uint32_t reader)
{
    struct unread_miss *place = p->unread.misses;
    int64_t now_ms = env_wall_ms(p->replica.shard->env);
    int64_t end = MIN(partition_fsm_log_start(p->fsm), readable_end(p));

    if (offset < 0 || offset >= end) {
        return;
    }
    p->unread.has_open_miss = true;
    for (struct unread_miss *m = p->unread.misses; m < p->unread.misses + UNREAD_MISSES; m++) {
        /* The first time counts, because it must come before the commit. */
        if (m->offset == offset && m->log_start == end && now_ms - m->at_ms < UNREAD_MISS_MS / 2) {
            if (m->reader != 0 && m->reader != reader) {
                m->resumed = end; /* nobody will know where that reader goes on */
            }
            m->reader = reader;
            return;
        }
        place = m->at_ms < place->at_ms ? m : place;
    }
    *place = (struct unread_miss){offset, end, now_ms, INT64_MAX, reader};
}

/* With auto.offset.reset=latest, a consumer goes on at the end, and so also misses the records that are still there. */
void partition_unread_resumed(struct partition *p, int64_t offset, uint32_t reader)
{
    p->unread.has_open_miss = false;
    for (struct unread_miss *m = p->unread.misses; m < p->unread.misses + UNREAD_MISSES; m++) {
        if (m->reader != 0 && m->reader == reader && offset >= m->log_start) {
            m->resumed = MIN(m->resumed, MAX(MIN(offset, readable_end(p)), m->log_start));
            m->reader = 0;
        }
        p->unread.has_open_miss |= m->reader != 0;
    }
}

/* On a quiet partition, the commit after a miss may come hours later. */
static bool may_be_miss_of(const struct unread_miss *m, const struct offset_jump *jump, int64_t now_ms)
{
    return m->at_ms != 0 && (now_ms - m->at_ms < UNREAD_MISS_MS || m->offset == jump->from) &&
           m->at_ms <= jump->at_ms && jump->from <= m->offset && m->log_start <= jump->to;
}

/* A fetch names no group. But a group whose committed offset was still below the miss at that time has lost those
 * records too. If several misses may be its own, it has gone on at least as late as the earliest of their readers. */
static void find_miss(const struct partition *p, const struct offset_jump *jump, int64_t now_ms,
                      struct unread_answer *a)
{
    int64_t resumed = INT64_MAX;

    for (const struct unread_miss *m = p->unread.misses; m < p->unread.misses + UNREAD_MISSES; m++) {
        if (!may_be_miss_of(m, jump, now_ms)) {
            continue;
        }
        if (m->log_start - m->offset > a->missed_end - a->missed_begin) {
            a->missed_begin = m->offset;
            a->missed_end = m->log_start;
        }
        resumed = MIN(resumed, m->reader != 0 ? m->log_start : m->resumed);
    }
    if (resumed > a->missed_end && resumed <= jump->to && !MUTANT(ABSENT_SKIP_NOT_COUNTED)) {
        a->missed_end = resumed;
    }
}

static struct unread_lost count_lost(const struct partition *p, int64_t begin, int64_t end)
{
    const struct tier_state *tier = partition_fsm_tier(p->fsm);
    struct unread_lost lost = {0};

    for (size_t n = tier->n; n > 0 && tier->segments[n - 1].ref.name.end > begin && begin < end; n--) {
        const struct segment_name *name = &tier->segments[n - 1].ref.name;
        if (tier->segments[n - 1].lost && name->begin < end) {
            lost.records += MIN(name->end, end) - MAX(name->begin, begin);
            lost.end = MAX(lost.end, MIN(name->end, end));
        }
    }
    return lost;
}

/* ---- the forecast, by the rules of retention_find_start() -------------------------------------------------------- */

static int64_t expires_by_age(const struct partition *p, const struct partition_span *span, int64_t now_ms)
{
    const struct retention_limits *limits = &p->settings.retention;
    const struct batch_part part = {
        .last_ms = span->summary.last_ms, .newest_ms = span->summary.newest_ms, .time_max = span->summary.time_max};

    if (limits->ms < 0 || limits->ms > FORECAST_MAX_MS) {
        return INT64_MAX;
    }
    return retention_expiry_ms(&part, span->end, p->fsm, limits, now_ms) - now_ms;
}

/* Assumes that the partition keeps growing as it has since the newest quarter of its index began. */
static int64_t expires_by_size(const struct batch_index *b, const struct partition_span *span, int64_t limit_bytes,
                               int64_t now_ms)
{
    if (b->n == 0) {
        return INT64_MAX; /* all records are in the bucket */
    }
    const struct batch_part *recent = &b->parts[b->n - 1 - (b->n - 1) / 4];
    int64_t bytes_after = b->bytes - span->bytes_before - span->summary.bytes;
    double bytes_per_ms = (double)(b->bytes - recent->bytes_before) / (double)MAX(now_ms - recent->appended_ms, 1);
    double ms;

    if (limit_bytes < 0 || bytes_per_ms <= 0) {
        return INT64_MAX;
    }
    ms = (double)(limit_bytes - bytes_after) / bytes_per_ms;
    return ms < (double)FORECAST_MAX_MS ? (int64_t)MAX(ms, 0) : INT64_MAX;
}

/* Retention waits for the group until the partition has retention.hold.max.bytes more than it would otherwise keep. */
static int64_t hold_ends_in_ms(const struct partition *p, const struct partition_span *span, int64_t now_ms)
{
    int64_t start = retention_find_start(&p->index, p->fsm, &p->settings.retention, now_ms);
    struct partition_span kept;
    int64_t kept_bytes = partition_span_at(p, start, &kept) ? p->index.bytes - kept.bytes_before : 0;

    return expires_by_size(&p->index, span, kept_bytes + p->settings.hold.max_bytes, now_ms);
}

static int64_t expires_in_ms(const struct partition *p, int64_t offset, bool held, int64_t now_ms)
{
    struct partition_span span;
    const struct retention_limits *limits = &p->settings.retention;
    int64_t by_age_ms;
    int64_t by_size_ms;
    int64_t ms;

    if (p->settings.unfinished != UNFINISHED_EXPIRE || !partition_span_at(p, offset, &span) ||
        p->settings.message_max_bytes == 0) { /* or the settings are not known yet */
        return -1;
    }
    by_age_ms = expires_by_age(p, &span, now_ms);
    by_size_ms = expires_by_size(&p->index, &span, limits->bytes, now_ms);
    ms = MIN(by_age_ms, by_size_ms);
    if (held && ms < INT64_MAX) {
        int64_t hold_ms = hold_ends_in_ms(p, &span, now_ms);
        ms = MAX(ms, hold_ms);
    }
    return ms == INT64_MAX ? -1 : MAX(ms, 0);
}

int64_t partition_unread_blocked_ms(struct partition *p)
{
    struct partition_unread *u = &p->unread;
    int64_t now_ms = env_wall_ms(p->replica.shard->env);
    int64_t stable = partition_fsm_last_stable(p->fsm);
    struct partition_span span;

    if (stable >= partition_fsm_high_watermark(p->fsm)) {
        return 0;
    }
    if (u->open_since_ms == 0 || u->open_offset != stable) {
        u->open_offset = stable;
        u->open_since_ms = partition_span_at(p, stable, &span) ? span.summary.last_ms : now_ms;
    }
    return MAX(now_ms - u->open_since_ms, 0);
}

struct unread_answer partition_unread_answer(struct partition *p, int64_t offset, const struct unread_question *q)
{
    int64_t now_ms = env_wall_ms(p->replica.shard->env);
    int64_t from = MAX(offset, partition_fsm_log_start(p->fsm));
    struct unread_answer a = {.known = true, .readable_end = readable_end(p)};

    a.stable_end = partition_fsm_last_stable(p->fsm);
    a.expires_in_ms = from < a.readable_end ? expires_in_ms(p, from, q->held, now_ms) : -1;
    find_miss(p, &q->jump, now_ms, &a);
    a.passed = count_lost(p, q->lost_from, offset);
    a.ahead = count_lost(p, MAX(q->lost_from, from), INT64_MAX);
    if (p->unread.recent_offsets > p->unread.recent_records) {
        a.empty_percent = (uint32_t)(100 - 100 * p->unread.recent_records / p->unread.recent_offsets);
    }
    return a;
}
