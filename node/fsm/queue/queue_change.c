/* Makes the command that changes a queue. Neighbours with the same fate share a run. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/queue/queue.h"

void queue_change_init(struct queue_change *c, const char *group, enum queue_kind kind)
{
    *c = (struct queue_change){.command = CAIRN__COMMAND__QUEUE_COMMAND__INIT};
    c->command.group = (char *)(uintptr_t)group;
    c->command.kind = kind;
}

void queue_change_close(struct queue_change *c)
{
    for (size_t i = 0; i < c->command.n_runs; i++) {
        free(c->command.runs[i]);
    }
    free(c->command.runs);
    for (size_t i = 0; i < c->command.n_reservations; i++) {
        free(c->command.reservations[i]);
    }
    free((void *)c->command.reservations);
}

static bool continues(const Cairn__Command__QueueRun *a, const Cairn__Command__QueueRun *b)
{
    return b->skip == 0 && a->state == b->state && a->key == b->key && a->attempts == b->attempts &&
           a->delay_ms == b->delay_ms && a->last_ms == b->last_ms && a->failing_ms == b->failing_ms &&
           a->reason.data == b->reason.data && a->lock == b->lock && a->crashes == b->crashes &&
           a->inherited_s == b->inherited_s;
}

static bool push(struct queue_change *c, const Cairn__Command__QueueRun *run)
{
    Cairn__Command__QueueCommand *m = &c->command;

    if (m->n_runs == c->capacity) {
        void *grown = realloc(m->runs, (2 * c->capacity + 8) * sizeof *m->runs);
        if (grown == NULL) {
            return false;
        }
        m->runs = grown;
        c->capacity = 2 * c->capacity + 8;
    }
    m->runs[m->n_runs] = malloc(sizeof *run);
    if (m->runs[m->n_runs] == NULL) {
        return false;
    }
    *m->runs[m->n_runs++] = *run;
    return true;
}

void queue_change_add(struct queue_change *c, const struct queue_item *item, enum queue_state state)
{
    Cairn__Command__QueueRun run = CAIRN__COMMAND__QUEUE_RUN__INIT;
    Cairn__Command__QueueCommand *m = &c->command;

    assert(item->offset >= c->end);
    run.skip = item->offset - c->end;
    run.state = queue_is_open(state) ? QUEUE_READY : state;
    run.key = item->key;
    run.lock = item->lock;
    run.inherited_s = item->lock != 0 ? item->inherited_s : 0;
    if (item->attempts > 0) {
        m->base_ms = m->base_ms != 0 ? m->base_ms : item->last_ms | 1;
        run.attempts = item->attempts;
        run.crashes = item->crashes;
        run.delay_ms = item->delay_ms;
        run.last_ms = (int64_t)((uint64_t)item->last_ms - (uint64_t)m->base_ms);
        run.failing_ms = (int64_t)((uint64_t)item->last_ms - (uint64_t)item->first_ms);
        run.reason.data = (uint8_t *)item->reason;
        run.reason.len = item->reason == NULL ? 0 : strnlen(item->reason, QUEUE_REASON_MAX);
    }
    c->end = item->offset + 1;
    if (m->n_runs > 0 && continues(m->runs[m->n_runs - 1], &run)) {
        m->runs[m->n_runs - 1]->more++;
    } else if (!push(c, &run)) {
        c->failed = true;
    }
}

void queue_change_mark(struct queue_change *c, int64_t offset, enum queue_state state)
{
    queue_change_add(c, &(struct queue_item){.offset = offset}, state);
}

void queue_change_reserve(struct queue_change *c, const struct queue_reservation *r, bool ends)
{
    Cairn__Command__QueueCommand *m = &c->command;
    void *grown = realloc((void *)m->reservations, (m->n_reservations + 1) * sizeof *m->reservations);

    if (grown == NULL) {
        c->failed = true;
        return;
    }
    m->reservations = (Cairn__Command__QueueReservation **)grown;
    Cairn__Command__QueueReservation *added = malloc(sizeof *added);
    if (added == NULL) {
        c->failed = true;
        return;
    }
    cairn__command__queue_reservation__init(added);
    added->key = r->key;
    added->source = r->source;
    added->epoch = r->epoch;
    added->offset = r->offset;
    added->ends = ends;
    m->reservations[m->n_reservations++] = added;
}

void queue_change_proposed(const struct queue_change *c, struct queue *q)
{
    int64_t end = 0;

    for (size_t k = 0; k < c->command.n_runs; k++) {
        int64_t begin = end + c->command.runs[k]->skip;
        end = begin + c->command.runs[k]->more + 1;
        for (uint32_t i = queue_seek(q, begin); i < q->n && q->items[i].offset < end; i++) {
            if (queue_is_open(q->states[i]) && q->states[i] != QUEUE_BEHIND && c->command.runs[k]->lock == 0) {
                queue_set(q, i, QUEUE_CHANGING);
            }
        }
    }
}
