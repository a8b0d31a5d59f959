/* Decides which reads of consumers use the page cache, so that others need not go to the disk for the same entries.
 * The kernel gives it only spare memory, and evicts pages that were read once before those that were read again. */
#include <sys/param.h>

#include "raft/wal/wal_internal.h"

#define NS_PER_S 1000000000U

static uint64_t payload_bytes(const struct wal_read_job *job)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < job->n; i++) {
        bytes += job->items[i].length;
    }
    return bytes;
}

/* Add @span to what was read. True: most of it was read before. If there is no room, the shortest span is forgotten. */
static bool note_span(struct wal_span *spans, struct wal_span span)
{
    struct wal_span merged = span;
    struct wal_span *shortest = spans;
    uint64_t again = 0;

    for (struct wal_span *s = spans; s < spans + WAL_READ_SPANS; s++) {
        if (s->begin <= span.end && span.begin <= s->end) {
            again += MIN(s->end, span.end) - MAX(s->begin, span.begin);
            merged = (struct wal_span){MIN(s->begin, merged.begin), MAX(s->end, merged.end)};
            *s = (struct wal_span){0};
        }
        shortest = s->end - s->begin < shortest->end - shortest->begin ? s : shortest;
    }
    *shortest = merged;
    return again * 2 > span.end - span.begin;
}

static bool reads_are_slow(const struct wal_rereads *r)
{
    return r->timed_bytes >= WAL_TIMED_BYTES_MIN && r->timed_ns > r->timed_bytes * NS_PER_S / WAL_SLOW_READ_RATE;
}

/* Network volumes and hard disks have slow syncs. They may serve a burst of reads fast, but limit their rate. A disk is
 * judged by its best times: a busy CPU slows reads too, and filling the page cache would then keep them slow. */
static bool disk_is_slow(const struct wal_rereads *r)
{
    return r->flush_min_ns >= WAL_SLOW_SYNC_NS || (!r->has_read_fast && reads_are_slow(r));
}

/* Nobody knows yet whether these bytes will be read again. A replay gets a limited share, so that it leaves room for
 * what others have read again. */
static bool admits_first_read(struct wal *wal, uint64_t bytes)
{
    struct wal_rereads *r = &wal->rereads;
    uint64_t now_ms = env_now_ms(wal->env);

    if (now_ms >= r->first_read_ms + WAL_SHARED_READ_FORGET_MS) {
        r->first_read_bytes = 0;
    }
    r->first_read_ms = now_ms;
    r->first_read_bytes += bytes;
    return r->first_read_bytes <= wal->params.tuning.first_read_bytes;
}

/* A fast disk delivers a block with less CPU time than the page cache does. A slow one is worth sparing, also for the
 * consumers that are too far behind for the read cache. */
void wal_reread_plan(struct wal_group *g, struct wal_read_job *job)
{
    struct wal *wal = job->job.wal;
    bool again = note_span(g->read_spans, (struct wal_span){job->first, job->first + job->n});
    bool admitted = again || admits_first_read(wal, payload_bytes(job)) || g->consumers.keep_bytes > 0;

    job->direct = wal->params.tuning.direct && !(admitted && disk_is_slow(&wal->rereads));
    job->from_disk = job->direct || !again;
}

void wal_reread_note_read(const struct wal_read_job *job)
{
    struct wal_rereads *r = &job->job.wal->rereads;

    if (job->from_disk) {
        atomic_fetch_add_explicit(&job->job.wal->params.budget->replayed_bytes, payload_bytes(job),
                                  memory_order_relaxed);
    }
    if (job->from_disk && job->long_ns > 0) {
        r->timed_bytes += payload_bytes(job);
        r->timed_ns += job->long_ns;
    }
    if (r->timed_bytes > WAL_TIMED_BYTES_MAX) {
        r->has_read_fast |= job->direct && !reads_are_slow(r);
        r->timed_bytes /= 2;
        r->timed_ns /= 2;
    }
}

void wal_reread_note_flush(struct wal *wal, uint64_t took_ns)
{
    if (wal->rereads.flush_min_ns == 0 || took_ns < wal->rereads.flush_min_ns) {
        wal->rereads.flush_min_ns = MAX(took_ns, 1);
    }
}
