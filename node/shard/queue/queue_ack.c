/* How an attempt ends. The member is answered when that is committed, and only then the key's next record is ready. */
#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/shard/queue/queue_office.h"
#include "proto/base/mutant.h"

#define WENT_AWAY "the member went away while it had the record"
#define CRASHED_ALONE "the member crashed or lost its connection while this record was its only job"

#define CRASHES_UNTIL_ALONE 4U /* after so many, a record runs alone */
#define CRASHES_ALONE_MAX 3U   /* after so many more, it is a dead letter */

struct failure {
    const char *reason;
    bool final;
    uint32_t delay_ms;
    uint32_t crashes; /* the record's new count */
};

static void fail(struct queue_desk *d, uint32_t i, struct failure f, struct queue_change *change)
{
    const struct queue_item *before = &d->queue->items[i];
    struct queue_item item = {.offset = before->offset, .attempts = before->attempts + 1, .crashes = f.crashes};

    assert(d->queue->states[i] == QUEUE_LOCKED);
    item.last_ms = office_wall_ms(d->office);
    item.first_ms = before->attempts > 0 ? before->first_ms : item.last_ms;
    if (!f.final && item.attempts < d->rules->attempts) {
        item.delay_ms = f.delay_ms < QUEUE_DELAY_MAX_MS ? f.delay_ms : QUEUE_DELAY_MAX_MS;
        queue_change_add(change, &item, QUEUE_READY);
    } else if (d->rules->dead.name[0] != '\0') {
        item.reason = (char *)(uintptr_t)f.reason;
        queue_change_add(change, &item, QUEUE_LEAVING);
    } else if (!f.final && d->rules->keeps_failures && !MUTANT(DEFAULT_LIMIT_DROPS)) {
        item.attempts = d->rules->attempts; /* Kafka's delivery count has only 16 bits */
        item.delay_ms = MIN(MAX(f.delay_ms, d->rules->backoff_max_ms), QUEUE_DELAY_MAX_MS);
        queue_change_add(change, &item, QUEUE_READY);
    } else {
        queue_change_mark(change, item.offset, QUEUE_DONE);
        queue_count_drop(f.final || MUTANT(FAILURE_COUNTS_AS_REJECTED), change);
    }
}

/* ---- locks that end without an acknowledgement ------------------------------------------------------------------- */

static bool is_last_attempt(const struct queue_desk *d, const struct queue_item *item)
{
    return item->attempts + 1 >= d->rules->attempts;
}

/* One crash says nothing about a record, and must not slow the group down. Each further one narrows the search. */
uint32_t queue_isolation(const struct queue_desk *d, const struct queue_item *item)
{
    static const uint32_t by_crashes[CRASHES_UNTIL_ALONE] = {0, 0, 64, 8};

    if (item->crashes >= CRASHES_UNTIL_ALONE || (item->crashes > 0 && is_last_attempt(d, item))) {
        return 1;
    }
    return by_crashes[item->crashes];
}

/* The member may only have prefetched the record, or another one may have crashed it. So a last attempt that was not
 * isolated is repeated in isolation, unless the group allows no retries. Isolating every last attempt instead would
 * make a member run one job at a time after an outage. */
static void fail_unanswered(struct queue_desk *d, uint32_t i, struct failure f, struct queue_change *change)
{
    const struct queue_item *item = &d->queue->items[i];

    if (item->lock != 0 && item->attempts > 0 && is_last_attempt(d, item) && queue_isolation(d, item) == 0 &&
        !MUTANT(CRASH_ENDS_LAST_ATTEMPT)) {
        struct queue_item suspect = {.offset = item->offset,
                                     .attempts = item->attempts,
                                     .crashes = 1,
                                     .first_ms = item->first_ms,
                                     .last_ms = office_wall_ms(d->office)};
        assert(queue_isolation(d, &suspect) == 1); /* so it is repeated only once */
        queue_change_add(change, &suspect, QUEUE_READY);
    } else {
        fail(d, i, f, change);
    }
}

void queue_expire_lock(struct queue_desk *d, uint32_t i, struct queue_change *change)
{
    const struct queue_item *item = &d->queue->items[i];
    const struct failure f = {.reason = "the member did not answer before its lock ended", .crashes = item->crashes};

    if (item->begun) {
        fail_unanswered(d, i, f, change);
    } else {
        queue_change_mark(change, item->offset, QUEUE_READY);
    }
}

/* The group's backoff may be hours, so only a record that ran alone waits for it. Without a dead-letter topic, even
 * that one keeps its attempts, because it would be dropped. */
static struct failure crash_of(const struct queue_desk *d, const struct queue_item *item)
{
    struct failure f = {.reason = WENT_AWAY, .crashes = item->crashes};

    if (item->lock == 0) {
        return f; /* Kafka's clients cannot isolate a record */
    }
    f.crashes++;
    if (queue_isolation(d, item) == 1) {
        f.reason = CRASHED_ALONE;
        f.delay_ms = MUTANT(CRASH_WITHOUT_BACKOFF) ? 0 : queue_backoff_ms(d->rules, item->attempts + 1);
        f.final = f.crashes >= CRASHES_UNTIL_ALONE + CRASHES_ALONE_MAX && d->rules->dead.name[0] != '\0' &&
                  !MUTANT(CRASH_USES_ALL_ATTEMPTS);
    }
    return f;
}

int queue_let_go(struct queue_desk *d, struct queue_op *op)
{
    bool is_orderly = op->stored_locks; /* the member's own request, not the end of its connection */
    struct queue_change change;

    queue_change_init(&change, d->queue->group, QUEUE_SHARE);
    queue_for_each (i, d->queue, QUEUE_LOCKED) {
        const struct queue_item *item = &d->queue->items[i];
        if (item->holder != op->holder) {
            continue;
        }
        if (is_orderly || (!item->begun && !MUTANT(CRASH_COSTS_ISOLATED_JOBS))) {
            queue_change_mark(&change, item->offset, QUEUE_READY);
        } else {
            fail_unanswered(d, i, crash_of(d, item), &change);
        }
    }
    return desk_write(d, &change, JOB_ANY, op);
}

/* ---- acknowledgements -------------------------------------------------------------------------------------------- */

static bool needs_no_lock(const struct queue *q, const struct queue_ack *a)
{
    return a->type == ACK_ACCEPT && a->lock != 0 && (a->epoch == q->epoch || MUTANT(ACCEPT_IGNORES_RESET));
}

/* Work that is done stays done although its lock has ended. But if another member has the record by now, the next one
 * of its key must wait for that member. */
static bool counts(const struct queue *q, uint32_t i, const struct queue_op *op, const struct queue_ack *a)
{
    if (q->states[i] == QUEUE_LOCKED) {
        return a->lock != 0 ? q->items[i].lock == a->lock : q->items[i].holder == op->holder;
    }
    return (q->states[i] == QUEUE_READY || q->states[i] == QUEUE_DELAYED) && needs_no_lock(q, a);
}

static int note_not_held(struct queue_op *op, const struct queue_ack *a)
{
    if (op->not_held == NULL) {
        op->not_held = malloc(op->n_acks * sizeof *op->not_held);
    }
    if (op->not_held == NULL) {
        return ERR_NOMEM;
    }
    op->not_held[op->n_not_held++] = a->first;
    return 0;
}

static int check(const struct queue_desk *d, struct queue_op *op)
{
    const struct queue *q = d->queue;
    int64_t last = -1;
    int rv = 0;

    for (const struct queue_ack *a = op->acks; a < op->acks + op->n_acks; a++) {
        int64_t held = 0;
        if (a->first <= last || a->last < a->first || a->type > (a->lock != 0 ? ACK_ABANDON : ACK_RENEW)) {
            return ERR_INVALID;
        }
        last = a->last;
        for (uint32_t i = queue_seek(q, a->first); i < q->n && q->items[i].offset <= last; i++) {
            if (q->states[i] == QUEUE_CHANGING && needs_no_lock(q, a)) {
                return QUEUE_LATER;
            }
            held += counts(q, i, op, a);
        }
        if (a->lock != 0 && held == 0 && note_not_held(op, a) != 0) {
            return ERR_NOMEM;
        }
        if ((held <= last - a->first && a->type != ACK_GAP) ||
            (a->type == ACK_RENEW && a->lock == 0 && !d->rules->renews)) {
            rv = ERR_RECORD_NOT_HELD;
        }
    }
    return rv;
}

/* An inherited lock becomes the session's, also in a group that allows no renewals. */
static void renew(struct queue_desk *d, uint32_t i, const struct queue_op *op, const struct queue_ack *a,
                  struct queue_change *change)
{
    struct queue_item *item = &d->queue->items[i];

    queue_extend_lock(d, i, change);
    item->holder = op->holder;
    item->begun = item->begun || a->type == ACK_BEGIN || queue_isolation(d, item) == 0;
}

static void acknowledge(struct queue_desk *d, uint32_t i, const struct queue_op *op, const struct queue_ack *a,
                        struct queue_change *change)
{
    const struct queue_item *item = &d->queue->items[i];
    bool explained = a->reason != NULL && a->reason[0] != '\0';
    struct failure f = {.reason = WENT_AWAY};

    switch (a->type) {
    case ACK_RELEASE:
        f.reason = explained ? a->reason : "the member released the record at its last attempt";
        f.delay_ms = MAX(a->delay_ms, queue_backoff_ms(d->rules, item->attempts + 1));
        fail(d, i, f, change);
        break;
    case ACK_REJECT:
        f.reason = explained ? a->reason : "the member rejected the record";
        f.final = true;
        fail(d, i, f, change);
        break;
    case ACK_ABANDON:
        f.crashes = item->crashes + 1;
        fail(d, i, f, change);
        break;
    case ACK_RETURN:
        queue_change_mark(change, item->offset, QUEUE_READY);
        break;
    case ACK_RENEW:
    case ACK_BEGIN:
        renew(d, i, op, a, change);
        break;
    default:
        queue_change_mark(change, item->offset, QUEUE_DONE);
    }
}

int queue_ack(struct queue_desk *d, struct queue_op *op)
{
    const struct queue *q = d->queue;
    struct queue_change change;
    int rv = check(d, op);

    if (rv != 0 && !(rv == ERR_RECORD_NOT_HELD && op->lenient)) {
        return rv;
    }
    op->error = rv;
    queue_change_init(&change, q->group, QUEUE_SHARE);
    for (const struct queue_ack *a = op->acks; a < op->acks + op->n_acks; a++) {
        for (uint32_t i = queue_seek(q, a->first); i < q->n && q->items[i].offset <= a->last; i++) {
            if (counts(q, i, op, a)) {
                acknowledge(d, i, op, a, &change);
            }
        }
    }
    return desk_write(d, &change, JOB_ANY, op);
}
