/* Hands records to a member, oldest first. It gets only those that are locked for it, not the rest of their batches. */
#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/partition/erasure.h"
#include "node/shard/queue/queue_office.h"
#include "proto/base/mutant.h"

#define ADMISSION_GRACE_MS 250 /* how long a slow partition may delay the records of the others */

struct taking {
    struct queue_desk *desk;
    struct queue_op *op;
    uint32_t most;             /* records */
    const struct entry *entry; /* the batch of op->taken[sent] and those after it */
    struct record_batch_header batch;
    uint32_t sent;
    bool full; /* a batch did not fit into the response */
};

static bool is_taken(void *data, const struct record *record)
{
    struct taking *t = data;
    bool taken = t->sent < t->op->n_taken && t->op->taken[t->sent].offset == record->offset;

    t->sent += taken;
    return taken;
}

static bool reserve_bytes(struct queue_allowance *a, uint32_t size)
{
    uint64_t taken = a->taken_bytes;

    while (taken == 0 || taken + size <= a->max_bytes) {
        if (atomic_compare_exchange_weak(&a->taken_bytes, &taken, taken + size)) {
            return true;
        }
    }
    return false;
}

/* The size of a part of a batch is known only now. If it does not fit, its records are not taken after all. */
static int send_batch(struct taking *t)
{
    struct buf *part = NULL;
    uint32_t sent = t->sent;
    uint32_t size;
    uint8_t *room;

    assert(t->sent <= t->op->n_taken && t->op->n_taken <= t->most);
    if (t->sent == t->op->n_taken) {
        return 0;
    }
    size = t->entry->length;
    if (t->op->n_taken - t->sent < (uint32_t)t->batch.count) {
        int rv = record_filter_batch(&shard_queues(t->desk->office->shard)->filter, t->entry->data, size, is_taken, t,
                                     &part, &size);
        if (rv != 0) {
            return rv;
        }
    }
    if (!reserve_bytes(t->op->allowance, size)) {
        t->op->n_taken = t->sent = sent;
        t->full = true;
        buf_release(part);
        return 0;
    }
    t->sent = t->op->n_taken;
    room = queue_op_extend(t->op, size);
    if (room != NULL) {
        memcpy(room, part != NULL ? part->data : t->entry->data, size);
    }
    buf_release(part);
    return room != NULL ? 0 : ERR_NOMEM;
}

static bool completes_batch(const struct taking *t, int64_t offset)
{
    return t->op->allowance->whole_batches && t->entry != NULL && offset < record_batch_offset_next(&t->batch);
}

static bool has_place(struct queue_party party, uint32_t company)
{
    return party.taken < company && (party.most == 0 || party.taken < party.most);
}

static bool join_party(struct queue_allowance *a, uint32_t company)
{
    struct queue_party now = a->party;

    while (has_place(now, company)) {
        struct queue_party next = {now.taken + 1, now.most != 0 && now.most < company ? now.most : company};
        if (atomic_compare_exchange_weak(&a->party, &now, next)) {
            return true;
        }
    }
    return false;
}

static bool is_spent(const struct queue_allowance *a)
{
    return a->records <= 0 || a->taken_bytes >= a->max_bytes || !has_place(a->party, UINT32_MAX);
}

/* How many records the fetch may have if it takes some of this queue. */
static uint32_t window_for(const struct queue_desk *d, const struct queue_allowance *a)
{
    const struct queue *q = d->queue;
    int64_t backlog = q->counts[QUEUE_READY] + partition_fsm_high_watermark(d->office->partition->fsm) - q->next;

    return a->window != 0 && backlog > a->backlog_max ? a->window : UINT32_MAX;
}

/* A first delivery is a read like any consumer's, and does not pay for the search of all requests. */
static bool is_erased_retry(const struct queue_desk *d, const struct queue_item *item, const struct record *record)
{
    const struct partition_erasure *e = partition_fsm_erasure(d->office->partition->fsm);

    return item->attempts > 0 && erasure_covers(e, record) &&
           !MUTANT(ERASE_MOVES_RETRIES);
}

/* Records that were admitted before the group became read_committed may be of open or aborted transactions. */
static int choose(struct taking *t, struct queue_change *skipped, struct list *exchanges)
{
    struct queue_reader reader = {.office = t->desk->office};
    const struct queue *q = t->desk->queue;
    struct queue_op *op = t->op;
    uint32_t window = window_for(t->desk, op->allowance);
    int64_t end = queue_readable_end(t->desk);
    uint32_t passed = 0;
    int rv = 0;

    queue_for_each (i, q, QUEUE_READY) {
        const struct queue_item *item = &q->items[i];
        uint32_t company = queue_company(t->desk->rules, item->attempts, op->allowance->records_max);
        bool extra = completes_batch(t, item->offset);
        uint32_t isolation = 0;
        if (op->stored_locks) { /* this member isolates records itself, across all nodes */
            isolation = queue_isolation(t->desk, item);
            company = UINT32_MAX;
        }
        company = MIN(company, window);
        if (item->offset >= end || op->n_taken >= t->most || passed == QUEUE_STEP_RECORDS ||
            (is_spent(op->allowance) && !extra)) {
            break;
        }
        if (!has_place(op->allowance->party, company)) {
            passed++; /* it comes first in a later fetch */
            continue;
        }
        if (!queue_read(&reader, item->offset)) {
            break;
        }
        if (!reader.found || (reader.aborted && t->desk->rules->committed) ||
            is_erased_retry(t->desk, item, &reader.record)) {
            queue_change_mark(skipped, item->offset,
                              reader.found ? QUEUE_DONE : queue_missing_state(&reader, item->offset));
            passed++;
            continue;
        }
        if (queue_waits_for_key(t->desk, i, &reader.record, exchanges)) {
            passed++;
            continue;
        }
        if (reader.entry != t->entry) {
            rv = send_batch(t);
            t->entry = reader.entry;
            t->batch = reader.iter.batch;
        }
        if (rv != 0 || t->full) {
            return rv;
        }
        if ((op->allowance->records-- <= 0 && !extra) || !join_party(op->allowance, company)) {
            break; /* another shard was faster */
        }
        op->taken[op->n_taken++] = (struct queue_taken){item->offset, item->attempts + 1, isolation};
    }
    return send_batch(t);
}

/* The member gets its records when this is committed, so every later leader knows that it has them. */
static int store_lock(struct queue_desk *d, struct queue_op *op)
{
    struct queue_change change;

    op->lock = env_random(d->office->shard->env) | 1;
    op->epoch = d->queue->epoch;
    queue_change_init(&change, d->queue->group, QUEUE_SHARE);
    for (uint32_t k = 0; k < op->n_taken; k++) {
        queue_change_add(&change, &(struct queue_item){.offset = op->taken[k].offset, .lock = op->lock}, QUEUE_READY);
    }
    return desk_write(d, &change, JOB_ANY, op);
}

static int take(struct queue_desk *d, struct queue_op *op, uint32_t most)
{
    struct queue *q = d->queue;
    struct taking taking = {.desk = d, .op = op, .most = most};
    struct queue_change skipped;
    struct list exchanges;
    int rv;

    list_init(&exchanges);
    queue_change_init(&skipped, q->group, q->kind);
    op->taken = malloc(most * sizeof *op->taken);
    rv = op->taken == NULL ? ERR_NOMEM : choose(&taking, &skipped, &exchanges);
    queue_send_exchanges(d, &exchanges);
    desk_write(d, &skipped, JOB_ANY, NULL);
    if (rv == 0 && op->n_taken > 0 && op->stored_locks) {
        rv = store_lock(d, op);
    }
    if (rv > 0 || op->n_taken == 0) {
        queue_op_drop_records(op);
        return rv;
    }
    for (uint32_t k = 0; k < op->n_taken; k++) {
        uint32_t i = queue_seek(q, op->taken[k].offset);
        assert(i < q->n && q->states[i] == QUEUE_READY); /* no other member has it */
        q->items[i].holder = op->holder;
        q->items[i].begun = !op->stored_locks; /* see mark_delivered() */
        queue_time(d, i, QUEUE_LOCKED, d->rules->lock_ms);
    }
    d->office->shard->stats.fetched_bytes += op->size;
    return rv;
}

/* Whether the partitions of the fetch have its minimum of bytes ready, or waiting would not bring more. Nothing is
 * locked before that, so the wait costs no time of a lock. */
static bool has_minimum(struct queue_desk *d, struct queue_op *op, uint32_t room)
{
    struct queue_allowance *a = op->allowance;
    struct queue_party party = a->party;
    struct queue_reader reader = {.office = d->office};
    const struct queue *q = d->queue;
    uint32_t ready = q->counts[QUEUE_READY];
    int64_t wanted = a->missing_bytes + op->offered_bytes;
    int64_t bytes = 0;

    if (op->hurried || a->missing_bytes <= 0 || ready >= room || ready >= a->records_max ||
        ready >= window_for(d, a) || (party.most != 0 && ready >= party.most)) {
        return true;
    }
    for (uint32_t i = queue_next(q, QUEUE_READY, 0); i < q->n && bytes < wanted; i = queue_next(q, QUEUE_READY, i + 1)) {
        if (!queue_read(&reader, q->items[i].offset)) {
            return true; /* a backlog on disk, or more than a step reads */
        }
        bytes += reader.found ? (int64_t)letter_record_bytes(&reader.record) : 0;
    }
    a->missing_bytes -= bytes - op->offered_bytes;
    op->offered_bytes = bytes;
    return a->missing_bytes <= 0;
}

/* The queue admits records only while members ask for more. So after a pause, a fetch may find few records ready and
 * many more in the log. It then waits for those that were there when it arrived, for a short time even if another
 * partition has already given it records. */
static bool awaits_admission(const struct queue_desk *d, struct queue_op *op, uint32_t room)
{
    uint32_t ready = d->queue->counts[QUEUE_READY];

    if (op->awaited_end == 0) {
        op->awaited_end = d->busy[JOB_ADMIT] ? -1 : queue_readable_end(d);
        op->grace_end_ms = d->office->now_ms + ADMISSION_GRACE_MS;
    }
    if (d->queue->next >= op->awaited_end || !queue_can_admit(d) || is_spent(op->allowance) ||
        ready >= MIN(room, MIN(op->allowance->records_max, window_for(d, op->allowance)))) {
        op->grace_end_ms = 0;
        return false;
    }
    return !op->hurried || d->office->now_ms < op->grace_end_ms;
}

static bool has_readable(const struct queue_desk *d)
{
    const struct queue *q = d->queue;

    return q->counts[QUEUE_READY] > 0 && q->items[queue_next(q, QUEUE_READY, 0)].offset < queue_readable_end(d);
}

int queue_take(struct queue_desk *d, struct queue_op *op)
{
    const uint32_t *counts = d->queue->counts;
    uint32_t room = counts[QUEUE_LOCKED] < d->rules->locks_max ? d->rules->locks_max - counts[QUEUE_LOCKED] : 0;
    uint32_t most = has_readable(d) ? MIN(room, counts[QUEUE_READY]) : 0;
    int rv;

    if (awaits_admission(d, op, room) || (most > 0 && !has_minimum(d, op, room))) {
        d->hungry = true;
        return op->wait || queue_can_admit(d) ? QUEUE_LATER : 0;
    }
    rv = most > 0 ? take(d, op, most) : 0;
    d->hungry = d->hungry || (counts[QUEUE_READY] < op->allowance->records_max && counts[QUEUE_READY] < room);
    if (rv != 0 || op->n_taken > 0 || is_spent(op->allowance)) {
        return rv;
    }
    /* Even a fetch that does not wait for new records waits for those that the log has. */
    return op->wait || most > 0 || (room > 0 && queue_can_admit(d)) ? QUEUE_LATER : 0;
}
