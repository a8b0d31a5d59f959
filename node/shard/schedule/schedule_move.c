/* Carries out the move that is in the partition's state: reads its records, sends them until the target has them, and
 * writes their tombstones. It needs no index, so a new leader finishes its predecessor's move at once. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/shard/schedule/schedule_internal.h"
#include "proto/base/mutant.h"

#define PAUSE_MIN_MS 10u /* after the target has failed; it doubles, ... */
#define PAUSE_MAX_MS 500u
#define SKIP_MAX_BYTES (128u << 10) /* reading so much between two records is cheaper than another read */

void schedule_move_reset(struct schedule_move *m)
{
    schedule_reader_release(&m->reader);
    schedule_index_clear(&m->keys);
    schedule_batch_free(&m->records);
    schedule_batch_free(&m->tombstones);
    free(m->offsets);
    *m = (struct schedule_move){.keys = m->keys, .reader.schedule = m->reader.schedule};
}

static void end_move(struct schedule *s, uint32_t delivered)
{
    struct queue_change change;

    queue_change_init(&change, "", QUEUE_SCHEDULED);
    if (schedule_write(s, &change, delivered)) {
        s->shard->stats.schedule_delivered += delivered;
        s->must_reload |= s->move.step == SCHEDULE_ABANDONED; /* its records are still pending */
        schedule_move_reset(&s->move);
    }
}

/* ---- sending ----------------------------------------------------------------------------------------------------- */

static void begin_packing(struct schedule_move *m)
{
    schedule_batch_free(&m->records);
    schedule_batch_free(&m->tombstones);
    m->step = SCHEDULE_PACKING;
    m->packed = 0;
    m->reader.packs = true;
}

static void begin(struct schedule *s, const struct queue *q)
{
    const struct schedule_route *route = schedule_route(s->partition);
    struct schedule_move *m = &s->move;

    if (q->move <= follow_state_of(s->partition->fsm)->queue_serial) {
        m->step = SCHEDULE_ABANDONED; /* the topic has followed a mirror since, whose source has delivered instead */
        return;
    }
    m->offsets = route == NULL ? NULL : calloc((size_t)q->n + 1, sizeof *m->offsets);
    if (m->offsets == NULL) {
        schedule_wake_at(s, s->now_ms + SCHEDULE_RETRY_MS);
        return;
    }
    queue_for_each (i, q, QUEUE_MOVING) {
        m->offsets[m->n++] = q->items[i].offset;
    }
    m->number = q->move;
    m->searched = q->next;
    (void)snprintf(m->origin, sizeof m->origin, "%s/%u/", route->topic->name, route->partition);
    begin_packing(m);
}

static void carried(struct schedule *s, int error)
{
    struct schedule_move *m = &s->move;

    m->error = error;
    if (error == 0) {
        m->step = SCHEDULE_SETTLING;
        m->reader.packs = false;
        m->hold_from = partition_fsm_high_watermark(s->partition->fsm);
    } else if (error == ERR_NOT_FOUND) {
        m->step = SCHEDULE_ABANDONED; /* the target is gone, with whatever it had got */
    } else {
        m->pause_ms = MIN(MAX(2 * m->pause_ms, PAUSE_MIN_MS), PAUSE_MAX_MS);
        s->again_ms = env_now_ms(s->shard->env) + m->pause_ms;
        begin_packing(m);
    }
    replica_mark_dirty(&s->partition->replica);
}

static void parcel_returned(struct shard *shard, struct shard_op *op)
{
    const struct queue_parcel *parcel = container_of(op, struct queue_parcel, op);
    struct partition *p = partition_find(shard, parcel->from);
    struct schedule *s = p == NULL ? NULL : schedule_of(p);

    if (s != NULL && s->move.number == parcel->number && s->move.step == SCHEDULE_SENT) {
        carried(s, parcel->error);
    }
    shard_op_complete(op);
}

static void send_records(struct schedule *s, const struct queue *q)
{
    struct schedule_move *m = &s->move;
    bool is_empty = m->records.parcel == NULL; /* all of them were replaced or erased */
    uint8_t *batch;
    size_t size = 0;
    int rv;

    if (is_empty) {
        m->records.parcel = malloc(sizeof *m->records.parcel);
        rv = m->records.parcel != NULL ? 0 : ERR_NOMEM;
    } else {
        rv = record_builder_finish(&m->records.builder, &RECORD_BATCH_PLAIN, NULL, &batch, &size);
    }
    if (rv == 0 && !is_empty) {
        rv = record_builder_finish(&m->tombstones.builder, &RECORD_BATCH_PLAIN, NULL, &batch, &m->tombstones_size);
    }
    if (rv != 0) {
        carried(s, rv);
        return;
    }
    m->step = SCHEDULE_SENT;
    queue_send_parcel(s->partition, q, m->records.parcel, size, parcel_returned);
    m->records.parcel = NULL;
}

/* How much to read for the next records: one read takes those that lie close together. */
static uint32_t stretch_bytes(const struct schedule *s)
{
    const struct schedule_move *m = &s->move;
    const struct partition_fsm *fsm = s->partition->fsm;
    int64_t average = partition_fsm_bytes(fsm) / partition_fsm_high_watermark(fsm) + 1;
    uint32_t last = m->packed;

    while (last + 1 < m->n && (m->offsets[last + 1] - m->offsets[last]) * average <= SKIP_MAX_BYTES) {
        last++;
    }
    return (uint32_t)MIN(2 * (m->offsets[last] - m->offsets[m->packed]) * average + 1, SCHEDULE_READ_BYTES);
}

static void pack(struct schedule *s, const struct queue *q)
{
    struct schedule_move *m = &s->move;
    int64_t read_end = partition_fsm_log_start(s->partition->fsm);
    int error = m->reader.error;

    if (m->reader.state == READER_DONE) {
        for (uint32_t i = 0; i < m->reader.n_events && error == 0 && !m->left_index; i++) {
            error = schedule_index_put(&m->keys, &m->reader.events[i].entry);
        }
        read_end = m->reader.end;
        schedule_reader_release(&m->reader);
    }
    if (error != 0) { /* the batches may have a part of what was read */
        begin_packing(m);
        read_end = partition_fsm_log_start(s->partition->fsm);
    }
    while (m->packed < m->n && m->offsets[m->packed] < read_end) {
        m->packed++;
    }
    if (m->packed < m->n) {
        schedule_read(&m->reader, m->offsets[m->packed], stretch_bytes(s));
    } else {
        send_records(s, q);
    }
}

/* ---- settling ---------------------------------------------------------------------------------------------------- */

/* A tombstone would erase a later record of its key, so such keys get none. */
static void take_later_records(struct schedule_move *m)
{
    m->searched = m->reader.end;
    for (uint32_t i = 0; i < m->reader.n_events && !m->awaits_transaction; i++) {
        const struct schedule_event *e = &m->reader.events[i];
        if (!e->is_undecided) {
            schedule_index_remove(&m->keys, e->entry.key);
        } else if (schedule_index_find(&m->keys, e->entry.key) != NULL && !MUTANT(SCHEDULE_IGNORES_OPEN)) {
            m->searched = e->entry.offset;
            m->awaits_transaction = true;
        }
    }
    schedule_reader_release(&m->reader);
}

/* Builds the tombstones for the keys that are left, in @buf. *@size 0: there are none. */
static int build_tombstones(const struct schedule *s, struct buf *buf, size_t *size)
{
    const struct schedule_move *m = &s->move;
    int64_t time_ms = group_entry_time(s->partition->replica.group);
    struct record_builder builder;
    struct record_iter it;
    struct record record;
    uint8_t *batch;
    int rv = record_iter_init(&it, m->tombstones.parcel->batch, m->tombstones_size, NULL);

    record_builder_init(&builder, buf->data, m->tombstones_size);
    while (rv == 0 && record_iter_next(&it, &record)) {
        if (schedule_index_find(&m->keys, schedule_key_of(record.key, (size_t)record.key_length, s->seed)) != NULL) {
            rv = record_builder_append(&builder, record.key, record.key_length, NULL, -1, NULL, 0, time_ms);
        }
    }
    *size = 0;
    if (rv != 0 || record_builder_empty(&builder)) {
        return rv;
    }
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    struct codec_scratch scratch;

    stamp.codec = s->partition->settings.codec;
    codec_scratch_init(&scratch, 0);
    rv = record_builder_finish(&builder, &stamp, &scratch, &batch, size);
    codec_scratch_close(&scratch);
    return rv;
}

/* The limits for producers do not apply, not even that of a nearly full log (I8): tombstones free space. */
static bool propose_tombstones(struct schedule *s, struct buf *buf, uint32_t size)
{
    struct partition *p = s->partition;
    int64_t offset = partition_fsm_offset_next(p->fsm);
    struct record_batch_header batch;

    record_batch_set_base_offset(buf->data, offset);
    record_batch_set_leader_epoch(buf->data, (int32_t)p->replica.term);
    int rv = record_batch_peek(buf->data, size, &batch);
    assert(rv == 0);
    struct entry *entry = entry_new(ENTRY_BATCH, buf, buf->data, size);
    if (entry != NULL) {
        entry->base_offset = offset;
    }
    if (!schedule_propose(s, &s->tombstones, entry)) {
        return false;
    }
    if (partition_fsm_inflight(p->fsm, &batch, offset) != 0) {
        group_fail(p->replica.group, ERR_NOMEM, "out of memory for a batch in flight");
        return false;
    }
    return true;
}

/* The end never goes without the tombstones. If only they are accepted, the next search finds them as later records. */
static void write_tombstones_and_end(struct schedule *s)
{
    struct schedule_move *m = &s->move;
    size_t size = 0;

    if (m->tombstones.parcel == NULL) {
        end_move(s, 0);
        return;
    }
    struct buf *buf = buf_new(s->shard->set->pool, m->tombstones_size);
    if (buf == NULL || build_tombstones(s, buf, &size) != 0) {
        schedule_wake_at(s, s->now_ms + SCHEDULE_RETRY_MS);
    } else if (size == 0 || propose_tombstones(s, buf, (uint32_t)size)) {
        end_move(s, (uint32_t)m->tombstones.builder.count);
    }
    buf_release(buf);
}

/* The search must cover everything that precedes the tombstones in the log. So it ends only when no batch is in flight.
 * Producers are held for its last stretch, or that might never happen. */
static void settle(struct schedule *s)
{
    const struct partition_fsm *fsm = s->partition->fsm;
    struct schedule_move *m = &s->move;

    if (m->reader.state == READER_DONE) {
        take_later_records(m);
    }
    if (m->awaits_transaction && m->searched >= partition_fsm_last_stable(fsm)) {
        return;
    }
    if (m->awaits_transaction || m->reader.error != 0) {
        m->hold_from = partition_fsm_high_watermark(fsm);
        m->awaits_transaction = false;
    }
    s->holds_producers = m->searched >= m->hold_from;
    if (m->searched < partition_fsm_high_watermark(fsm)) {
        schedule_read(&m->reader, m->searched, SCHEDULE_READ_BYTES);
    } else if (m->searched == partition_fsm_offset_next(fsm) || MUTANT(SCHEDULE_IGNORES_IN_FLIGHT)) {
        s->holds_producers = false;
        write_tombstones_and_end(s);
    }
}

void schedule_move(struct schedule *s, const struct queue *q)
{
    struct schedule_move *m = &s->move;

    if (m->step == SCHEDULE_PLANNED) {
        begin(s, q);
    }
    if (m->step == SCHEDULE_PACKING && m->reader.state != READER_BUSY) {
        pack(s, q);
    } else if (m->step == SCHEDULE_SETTLING) {
        settle(s);
    } else if (m->step == SCHEDULE_ABANDONED) {
        end_move(s, 0);
    }
}
