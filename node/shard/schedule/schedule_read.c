/* How a schedule reads its partition: a fetch like a client's, and then a worker that decompresses and parses. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/shard/schedule/schedule_internal.h"
#include "proto/base/mutant.h"

#define INLINE_BYTES (32u << 10) /* so much is parsed on the loop, if it is not compressed */
#define READ_EVENTS 16384u       /* a read ends with the batch that reaches this many records */

void schedule_reader_release(struct schedule_reader *r)
{
    partition_fetch_release(&r->fetch);
    erasure_close(&r->erasure);
    r->erasure = (struct partition_erasure){0};
    free(r->events);
    r->events = NULL;
    r->n_events = 0;
    r->state = READER_IDLE;
}

void schedule_batch_free(struct schedule_batch *b)
{
    free(b->parcel);
    b->parcel = NULL;
}

/* ---- on the worker ----------------------------------------------------------------------------------------------- */

static int make_room(struct schedule_batch *b, size_t bytes)
{
    size_t needed = (b->parcel == NULL ? RECORD_BATCH_HEADER_SIZE : b->builder.position) + bytes;
    size_t size = MIN(needed + MIN(needed, SCHEDULE_MOVE_BYTES), RECORD_BATCH_SIZE_MAX);

    if (b->parcel != NULL && needed <= b->builder.capacity) {
        return 0;
    }
    struct queue_parcel *grown = realloc(b->parcel, sizeof *grown + size);
    if (grown == NULL) {
        return ERR_NOMEM;
    }
    if (b->parcel == NULL) {
        record_builder_init(&b->builder, grown->batch, size);
    }
    b->parcel = grown;
    b->builder.data = grown->batch;
    b->builder.capacity = size;
    return 0;
}

static int pack_record(struct schedule_move *m, const struct record *record, int64_t time_ms)
{
    int rv = make_room(&m->records, schedule_record_bytes(record) + sizeof m->origin + SCHEDULE_OVERHEAD_BYTES);

    if (rv == 0) {
        rv = make_room(&m->tombstones, record_size_max(record->key_length, -1, NULL, 0));
    }
    if (rv == 0) {
        rv = schedule_record_deliver(record, m->origin, time_ms, &m->records.builder);
    }
    if (rv == 0) {
        rv = record_builder_append(&m->tombstones.builder, record->key, record->key_length, NULL, -1, NULL, 0, time_ms);
    }
    return rv;
}

/* Whether the move's next record is before @end. Those before @begin are skipped: compaction has removed them, so they
 * were replaced. */
static bool moves_within(struct schedule_move *m, int64_t begin, int64_t end)
{
    while (m->packed < m->n && m->offsets[m->packed] < begin) {
        m->packed++;
    }
    return m->packed < m->n && m->offsets[m->packed] < end;
}

/* A time in the past means now, so lateness counts from @appended_ms. */
static struct schedule_event event_of(const struct schedule *s, const struct record *record, int64_t appended_ms)
{
    size_t units = (schedule_record_bytes(record) + SCHEDULE_SIZE_UNIT - 1) / SCHEDULE_SIZE_UNIT;
    struct schedule_event e = {.entry.offset = record->offset};
    char text[ERRMSG_SIZE];
    int64_t due_ms = 0;

    e.entry.key = schedule_key_of(record->key, (size_t)record->key_length, s->seed);
    e.is_pending = record->value_length >= 0 && schedule_record_due(record, &due_ms, text) == 0;
    if (e.is_pending) {
        e.entry.due_ms = (uint64_t)MAX(due_ms, appended_ms) & SCHEDULE_DUE_MAX_MS;
        e.entry.size_units = MIN(units, SCHEDULE_SIZE_MAX_UNITS) & SCHEDULE_SIZE_MAX_UNITS;
        e.entry.route = once_partitioner_hash(s->partitioner, record->key, (size_t)record->key_length);
    }
    return e;
}

static int read_records(struct schedule_reader *r, struct record_iter *it, int64_t appended_ms)
{
    struct schedule_move *m = &r->schedule->move;
    bool is_undecided = !r->fetch.stable && record_batch_is_transactional(&it->batch);
    struct record record;
    int rv = 0;

    while (rv == 0 && record_iter_next(it, &record)) {
        if (r->packs && !moves_within(m, record.offset, record_batch_offset_next(&it->batch))) {
            break;
        }
        if (record.offset < r->fetch.offset || record.key_length < 0 ||
            (r->packs && record.offset != m->offsets[m->packed])) {
            continue;
        }
        if (erasure_covers(&r->erasure, &record) && !MUTANT(ERASE_MOVES_TIMERS)) {
            continue;
        }
        struct schedule_event *e = &r->events[r->n_events++];
        *e = event_of(r->schedule, &record, appended_ms);
        e->is_undecided = is_undecided;
        if (r->packs) {
            rv = pack_record(m, &record, MAX(r->time_ms, (int64_t)e->entry.due_ms));
        }
    }
    return rv != 0 ? rv : record_iter_error(it);
}

static int read_batch(struct schedule_reader *r, const struct entry *entry, struct codec_scratch *scratch)
{
    struct schedule_move *m = &r->schedule->move;
    struct record_batch_header h;
    struct record_iter it;
    int rv = record_batch_peek(entry->data, entry->length, &h);

    if (rv != 0) {
        return rv;
    }
    r->end = record_batch_offset_next(&h);
    if (record_batch_is_control(&h) || h.count <= 0 || (r->packs && !moves_within(m, h.base_offset, r->end))) {
        return 0;
    }
    rv = record_iter_init(&it, entry->data, entry->length, scratch);
    if (rv != 0) {
        return rv;
    }
    r->work.facts.size += (size_t)(it.end - it.next);
    size_t most = r->packs ? MIN((size_t)h.count, m->n - m->packed) : (size_t)h.count;
    struct schedule_event *grown = realloc(r->events, (r->n_events + most) * sizeof *grown);
    if (grown == NULL) {
        return ERR_NOMEM;
    }
    r->events = grown;
    return read_records(r, &it, MIN(entry->time_ms, r->time_ms));
}

static void read_batches(struct inspection *work, struct codec_scratch *scratch)
{
    struct schedule_reader *r = container_of(work, struct schedule_reader, work);

    for (uint32_t i = 0; i < r->fetch.n; i++) {
        if (r->n_events >= READ_EVENTS || work->facts.size >= INSPECT_JOB_MAX_BYTES) {
            return;
        }
        work->error = read_batch(r, r->fetch.entries[i], scratch);
        if (work->error != 0) {
            return;
        }
    }
    r->end = r->fetch.position; /* batches of aborted transactions may have followed */
}

/* ---- on the loop ------------------------------------------------------------------------------------------------- */

static void read_ended(struct schedule_reader *r, int error)
{
    r->error = error;
    r->state = READER_DONE;
    if (error != 0) {
        schedule_reader_release(r);
        r->again_ms = env_now_ms(r->schedule->shard->env) + SCHEDULE_RETRY_MS;
    }
    schedule_called_back(r->schedule);
}

static void worker_done(struct inspection *work)
{
    read_ended(container_of(work, struct schedule_reader, work), work->error);
}

static bool is_quick(const struct partition_fetch *fetch)
{
    struct record_batch_header h;
    bool quick = fetch->bytes <= INLINE_BYTES;

    for (uint32_t i = 0; quick && i < fetch->n; i++) {
        quick = record_batch_peek(fetch->entries[i]->data, fetch->entries[i]->length, &h) == 0 &&
                record_batch_codec(&h) == CODEC_NONE;
    }
    return quick;
}

static void fetch_done(struct shard_op *op)
{
    struct schedule_reader *r = container_of(op, struct schedule_reader, fetch.op);

    op->shard->stats.fetched_bytes -= r->fetch.bytes; /* only what clients get counts */
    if (r->fetch.error != 0 || r->fetch.n == 0 || r->schedule->partition == NULL) {
        read_ended(r, r->fetch.error != 0 ? r->fetch.error : ERR_BUSY);
        return;
    }
    if (r->packs && erasure_copy(&r->erasure, partition_fsm_erasure(r->schedule->partition->fsm)) != 0) {
        read_ended(r, ERR_NOMEM);
        return;
    }
    r->work = (struct inspection){.read = read_batches, .done = worker_done, .client = r->fetch.group, .codec = -1};
    if (is_quick(&r->fetch)) {
        read_batches(&r->work, NULL);
        worker_done(&r->work);
    } else {
        inspect_submit(&op->shard->inspect, &r->work);
    }
}

void schedule_read(struct schedule_reader *r, int64_t offset, uint32_t bytes)
{
    struct schedule *s = r->schedule;

    if (r->state != READER_IDLE) {
        return;
    }
    if (s->now_ms < r->again_ms) {
        schedule_wake_at(s, r->again_ms);
        return;
    }
    assert(offset < partition_fsm_high_watermark(s->partition->fsm));
    bool stable = !r->packs && offset < partition_fsm_last_stable(s->partition->fsm);
    r->state = READER_BUSY;
    r->time_ms = r->packs ? group_entry_time(s->partition->replica.group) : schedule_time_ms(s->shard);
    r->fetch = (struct partition_fetch){.op.done = fetch_done,
                                        .group = s->partition->replica.id,
                                        .offset = offset,
                                        .max_bytes = bytes,
                                        .stable = stable,
                                        .drop_aborted = stable};
    shard_run_own(s->shard, &r->fetch.op, partition_fetch_run);
}
