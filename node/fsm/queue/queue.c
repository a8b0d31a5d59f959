#include "node/fsm/queue/queue.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/mutant.h"

#define CAPACITY_MIN 16u

bool queue_is_retry_topic(const char *group, const char *topic)
{
    size_t length = strlen(group);

    return strncmp(topic, group, length) == 0 && strcmp(topic + length, QUEUE_RETRY_SUFFIX) == 0;
}

void queue_free(struct queue *q)
{
    for (uint32_t i = 0; i < q->n; i++) {
        free(q->items[i].reason);
    }
    free(q->items);
    free(q->reservations);
    free(q);
}

uint32_t queue_seek(const struct queue *q, int64_t offset)
{
    uint32_t begin = 0;
    uint32_t end = q->n;

    while (begin < end) {
        uint32_t middle = begin + (end - begin) / 2;
        if (q->items[middle].offset < offset) {
            begin = middle + 1;
        } else {
            end = middle;
        }
    }
    return begin;
}

uint32_t queue_next(const struct queue *q, enum queue_state state, uint32_t from)
{
    const uint8_t *found =
        q->counts[state] == 0 || from >= q->n ? NULL : memchr(q->states + from, (int)state, q->n - from);
    return found == NULL ? q->n : (uint32_t)(found - q->states);
}

void queue_set(struct queue *q, uint32_t i, enum queue_state state)
{
    assert(i < q->n && state < QUEUE_STATES && state != QUEUE_LOST);
    assert(q->counts[q->states[i]] > 0);
    q->counts[q->states[i]]--;
    q->counts[state]++;
    q->states[i] = (uint8_t)state;
}

void queue_set_all(struct queue *q, enum queue_state from, enum queue_state to)
{
    queue_for_each (i, q, from) {
        queue_set(q, i, to);
    }
}

uint32_t queue_unfinished(const struct queue *q)
{
    return q->n - q->counts[QUEUE_DONE] - q->counts[QUEUE_REMEMBERED];
}

int64_t queue_start(const struct queue *q)
{
    return q->first < q->n ? q->items[q->first].offset : q->next;
}

uint32_t queue_find_reservation(const struct queue *q, const struct queue_reservation *r)
{
    for (uint32_t i = 0; i < q->n_reservations; i++) {
        const struct queue_reservation *known = &q->reservations[i];
        if (known->offset == r->offset && known->source == r->source && known->epoch == r->epoch) {
            return i;
        }
    }
    return q->n_reservations;
}

/* ---- the arrays -------------------------------------------------------------------------------------------------- */

static uint32_t *slot_of(const struct queue *q, uint64_t key)
{
    uint32_t slots = 2 * q->capacity;
    uint32_t at = (uint32_t)key % slots;

    while (q->keys[at] != 0 && q->items[q->keys[at] - 1].key != key) {
        at = (at + 1) % slots;
    }
    return &q->keys[at];
}

uint32_t queue_find_key(const struct queue *q, uint64_t key)
{
    uint32_t found = key == 0 || q->capacity == 0 ? 0 : *slot_of(q, key);

    return found != 0 && q->states[found - 1] != QUEUE_DONE ? found - 1 : q->n;
}

/* Records of a key are finished in order. So if the newest one is not open, none is. */
static void append(struct queue *q, const struct queue_item *item, enum queue_state state)
{
    uint32_t i = q->n++;

    assert(i < q->capacity);
    q->items[i] = *item;
    q->items[i].follower = 0;
    if (item->key != 0) {
        uint32_t *slot = slot_of(q, item->key);
        if (q->kind == QUEUE_SHARE && *slot != 0 && queue_is_open(q->states[*slot - 1]) && queue_is_open(state)) {
            q->items[*slot - 1].follower = i;
            q->items[i].lock = 0;
            state = QUEUE_BEHIND;
        }
        *slot = i + 1;
    }
    q->states[i] = (uint8_t)state;
    q->counts[state]++;
}

/* Drop the finished items, and make room for half as many as are left. */
static int rebuild(struct queue *q)
{
    uint32_t capacity = (q->n - q->counts[QUEUE_DONE]) / 2 * 3 + CAPACITY_MIN;
    struct queue_item *memory = calloc(capacity, sizeof *q->items + 2 * sizeof *q->keys + sizeof *q->states);
    struct queue_item *items = q->items;
    const uint8_t *states = q->states;
    uint32_t n = q->n;

    if (memory == NULL) {
        return ERR_NOMEM;
    }
    q->items = memory;
    q->keys = (uint32_t *)(memory + capacity);
    q->states = (uint8_t *)(q->keys + 2 * (size_t)capacity);
    q->capacity = capacity;
    q->n = q->first = 0;
    memset(q->counts, 0, sizeof q->counts);
    for (uint32_t i = 0; i < n; i++) {
        if (states[i] != QUEUE_DONE) {
            append(q, &items[i], states[i]);
        }
    }
    assert(q->counts[QUEUE_DONE] == 0 && q->n < q->capacity);
    free(items);
    return 0;
}

/* ---- commands ---------------------------------------------------------------------------------------------------- */

static enum queue_state state_of(const Cairn__Command__QueueRun *run)
{
    if (run->state == QUEUE_READY && run->delay_ms > 0) {
        return QUEUE_RELEASED;
    }
    return run->state == QUEUE_LOST ? QUEUE_DONE : (enum queue_state)run->state;
}

static int take_failure(struct queue_item *item, const Cairn__Command__QueueRun *run, int64_t base_ms)
{
    if (run->attempts == 0) {
        return 0;
    }
    item->attempts = run->attempts;
    item->crashes = run->crashes;
    item->delay_ms = run->delay_ms;
    item->last_ms = (int64_t)((uint64_t)base_ms + (uint64_t)run->last_ms);
    item->first_ms = (int64_t)((uint64_t)item->last_ms - (uint64_t)run->failing_ms);
    free(item->reason);
    item->reason = run->reason.len == 0 ? NULL : calloc(1, run->reason.len + 1);
    if (item->reason != NULL) {
        memcpy(item->reason, run->reason.data, run->reason.len);
    }
    return item->reason == NULL && run->reason.len > 0 ? ERR_NOMEM : 0;
}

static void enter(struct queue *q, uint32_t i, enum queue_state state)
{
    struct queue_item *item = &q->items[i];

    if (!queue_is_open(state) && item->follower != 0) {
        assert(item->follower > i);
        queue_set(q, item->follower, QUEUE_READY);
        item->follower = 0;
    }
    item->lock = 0;
    if (state == QUEUE_DONE) {
        free(item->reason);
        item->reason = NULL;
    }
    queue_set(q, i, state);
}

static int add(struct queue *q, int64_t offset, const Cairn__Command__QueueRun *run, int64_t base_ms)
{
    struct queue_item item = {
        .offset = offset, .key = run->key, .lock = run->lock, .inherited_s = (uint16_t)run->inherited_s};
    int rv = q->n == q->capacity ? rebuild(q) : 0;

    if (rv != 0 || state_of(run) == QUEUE_DONE) {
        return rv;
    }
    if (q->kind == QUEUE_FAILED && queue_find_key(q, item.key) < q->n && !MUTANT(FAILURE_RETRIED_TWICE)) {
        return 0;
    }
    rv = queue_unfinished(q) >= QUEUE_ITEMS_MAX ? ERR_MALFORMED : take_failure(&item, run, base_ms);
    if (rv == 0) {
        append(q, &item, state_of(run));
    }
    return rv;
}

/* A record never goes back: open, leaving, moving, done. */
static bool may_become(enum queue_state from, enum queue_state to)
{
    if (queue_is_open(from)) {
        return from != QUEUE_BEHIND;
    }
    return from == QUEUE_LEAVING && (to == QUEUE_MOVING || to == QUEUE_DONE);
}

static int apply_run(struct queue *q, int64_t begin, const Cairn__Command__QueueRun *run, int64_t base_ms)
{
    int64_t end = begin + run->more + 1;
    int rv = 0;

    for (uint32_t i = queue_seek(q, begin); rv == 0 && i < q->n && q->items[i].offset < end; i++) {
        if (!may_become(q->states[i], state_of(run))) {
            continue;
        }
        if (run->lock != 0) {
            q->items[i].lock = run->lock; /* the state is the leader's, which may have proposed the next change */
            q->items[i].inherited_s = (uint16_t)run->inherited_s;
        } else {
            rv = take_failure(&q->items[i], run, base_ms);
            q->lost += run->state == QUEUE_LOST && !(q->kind == QUEUE_DEAD && MUTANT(LETTER_LOSS_NOT_COUNTED));
            enter(q, i, state_of(run));
        }
    }
    for (int64_t offset = begin > q->next ? begin : q->next; rv == 0 && offset < end; offset++) {
        rv = add(q, offset, run, base_ms);
    }
    return rv;
}

static void end_move(struct queue *q, int64_t time_ms)
{
    queue_for_each (i, q, QUEUE_MOVING) {
        q->dead += q->buries;
        enter(q, i, q->kind == QUEUE_FAILED && q->items[i].key != 0 ? QUEUE_REMEMBERED : QUEUE_DONE);
        if (q->buries && MUTANT(DEAD_LETTER_NOT_DONE)) {
            q->items[i].key = 0;
            queue_set(q, i, QUEUE_READY);
        }
    }
    assert(q->counts[QUEUE_MOVING] == 0);
    q->move = q->target = q->move_source = 0;
    q->buries = false;
    queue_for_each (i, q, QUEUE_REMEMBERED) {
        if (q->counts[QUEUE_REMEMBERED] <= QUEUE_REMEMBERED_MAX &&
            q->items[i].last_ms > time_ms - QUEUE_REMEMBERED_MS) {
            break;
        }
        enter(q, i, QUEUE_DONE);
    }
}

static int apply_reservation(struct queue *q, const Cairn__Command__QueueReservation *m)
{
    const struct queue_reservation r = {.key = m->key, .source = m->source, .epoch = m->epoch, .offset = m->offset};
    uint32_t i = queue_find_reservation(q, &r);

    if (m->ends && i < q->n_reservations) {
        q->n_reservations--;
        memmove(&q->reservations[i], &q->reservations[i + 1], (q->n_reservations - i) * sizeof r);
    } else if (!m->ends && i == q->n_reservations && i < QUEUE_RESERVATIONS_MAX) {
        struct queue_reservation *grown = realloc(q->reservations, (i + 1) * sizeof r);
        if (grown == NULL) {
            return ERR_NOMEM;
        }
        q->reservations = grown;
        q->reservations[q->n_reservations++] = r;
    }
    return 0;
}

int queue_apply(struct queue *q, const Cairn__Command__QueueCommand *c, int64_t time_ms)
{
    int64_t next = c->next > q->next ? c->next : q->next;
    int64_t at = 0;
    int rv = 0;

    for (size_t i = 0; rv == 0 && i < c->n_runs; i++) {
        const Cairn__Command__QueueRun *run = c->runs[i];
        if (run->state > QUEUE_REMEMBERED || run->more >= QUEUE_ITEMS_MAX || run->skip < 0 ||
            run->skip >= next - at - run->more || (run->lock != 0 && run->state != QUEUE_READY)) {
            return ERR_MALFORMED;
        }
        rv = apply_run(q, at + run->skip, run, c->base_ms);
        at += run->skip + run->more + 1;
    }
    for (size_t i = 0; rv == 0 && i < c->n_reservations; i++) {
        rv = apply_reservation(q, c->reservations[i]);
    }
    q->next = next;
    q->lost += c->lost;
    q->dropped += c->dropped;
    q->acknowledged_lost = MAX(q->acknowledged_lost, c->acknowledged_lost);
    if (c->acknowledged_dropped > q->acknowledged_dropped) { /* a drop that came meanwhile may be a failure */
        q->rejected -= MIN(q->rejected, c->acknowledged_dropped - q->acknowledged_dropped);
        q->acknowledged_dropped = c->acknowledged_dropped;
    }
    q->rejected = MIN(q->rejected + c->rejected, q->dropped - q->acknowledged_dropped);
    if (c->moved != 0 && c->moved == q->move) {
        end_move(q, time_ms);
    }
    if (rv == 0 && q->counts[QUEUE_DONE] > q->n / 2 + CAPACITY_MIN) {
        rv = rebuild(q);
    }
    assert(q->first <= q->n);
    while (q->first < q->n && (q->states[q->first] == QUEUE_DONE || q->states[q->first] == QUEUE_REMEMBERED)) {
        q->first++;
    }
    return rv;
}
