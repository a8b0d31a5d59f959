/* How an attempt ends. The member is answered when that is committed, and only then the key's next record is ready. */
#include <assert.h>

#include "node/shard/queue/queue_office.h"
#include "proto/base/mutant.h"

static void fail(struct queue_desk *d, uint32_t i, bool final, uint32_t delay_ms, const char *reason,
                 struct queue_change *change)
{
    const struct queue_item *before = &d->queue->items[i];
    struct queue_item item = {.offset = before->offset, .attempts = before->attempts + 1};

    assert(d->queue->states[i] == QUEUE_LOCKED);
    item.last_ms = office_wall_ms(d->office);
    item.first_ms = before->attempts > 0 ? before->first_ms : item.last_ms;
    if (!final && item.attempts < d->rules->attempts) {
        item.delay_ms = delay_ms < QUEUE_DELAY_MAX_MS ? delay_ms : QUEUE_DELAY_MAX_MS;
        queue_change_add(change, &item, QUEUE_READY);
    } else if (d->rules->dead.name[0] != '\0') {
        item.reason = (char *)(uintptr_t)reason;
        queue_change_add(change, &item, QUEUE_LEAVING);
    } else {
        queue_change_mark(change, item.offset, QUEUE_DONE);
        queue_count_drop(d, final || MUTANT(FAILURE_COUNTS_AS_REJECTED), change);
    }
}

void queue_lapse(struct queue_desk *d, uint32_t i, const char *reason, struct queue_change *change)
{
    fail(d, i, false, 0, reason, change);
}

static bool holds(const struct queue *q, uint32_t i, const struct queue_op *op)
{
    return q->states[i] == QUEUE_LOCKED && q->items[i].holder == op->holder;
}

int queue_let_go(struct queue_desk *d, struct queue_op *op)
{
    struct queue_change change;

    queue_change_init(&change, d->queue->group, QUEUE_SHARE);
    queue_for_each (i, d->queue, QUEUE_LOCKED) {
        if (holds(d->queue, i, op)) {
            queue_lapse(d, i, "the member went away while it had the record", &change);
        }
    }
    return desk_write(d, &change, JOB_ANY, op);
}

static int check(const struct queue_desk *d, const struct queue_op *op)
{
    const struct queue *q = d->queue;
    int64_t last = -1;
    int rv = 0;

    for (const struct queue_ack *a = op->acks; a < op->acks + op->n_acks; a++) {
        int64_t held = 0;
        if (a->first <= last || a->last < a->first || a->type > ACK_RENEW) {
            return ERR_INVALID;
        }
        last = a->last;
        for (uint32_t i = queue_seek(q, a->first); i < q->n && q->items[i].offset <= last; i++) {
            held += holds(q, i, op);
        }
        if ((held <= last - a->first && a->type != ACK_GAP) || (a->type == ACK_RENEW && !d->rules->renews)) {
            rv = ERR_RECORD_NOT_HELD;
        }
    }
    return rv;
}

static void acknowledge(struct queue_desk *d, uint32_t i, const struct queue_ack *a, struct queue_change *change)
{
    uint32_t delay_ms = queue_backoff_ms(d->rules, d->queue->items[i].attempts + 1);
    bool explained = a->reason != NULL && a->reason[0] != '\0';

    if (a->type == ACK_RELEASE) {
        fail(d, i, false, a->delay_ms > delay_ms ? a->delay_ms : delay_ms,
             explained ? a->reason : "the member released the record at its last attempt", change);
    } else if (a->type == ACK_REJECT) {
        fail(d, i, true, 0, explained ? a->reason : "the member rejected the record", change);
    } else if (a->type != ACK_RENEW) {
        queue_change_mark(change, d->queue->items[i].offset, QUEUE_DONE);
    } else if (d->rules->renews) {
        queue_time(d, i, QUEUE_LOCKED, d->rules->lock_ms);
    }
}

int queue_ack(struct queue_desk *d, struct queue_op *op)
{
    const struct queue *q = d->queue;
    struct queue_change change;

    op->error = check(d, op);
    if (op->error == ERR_INVALID || (op->error != 0 && !op->lenient)) {
        return op->error;
    }
    queue_change_init(&change, q->group, QUEUE_SHARE);
    for (const struct queue_ack *a = op->acks; a < op->acks + op->n_acks; a++) {
        for (uint32_t i = queue_seek(q, a->first); i < q->n && q->items[i].offset <= a->last; i++) {
            if (holds(q, i, op)) {
                acknowledge(d, i, a, &change);
            }
        }
    }
    return desk_write(d, &change, JOB_ANY, op);
}
