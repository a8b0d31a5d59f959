#include "node/fsm/partition/producers.h"

#include <assert.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/block.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
#include "proto/base/prefetch.h"

#define SLOTS_MIN 8
#define EXPIRY_STEPS_MIN 24 /* so many jumps of the clock would be needed to make a producer expire */

struct slot {
    int64_t id;
    struct producer *producer; /* NULL: the slot is free */
};

/* A hash table with linear probing. Each batch is looked up several times, and the producers have usually left the CPU
 * cache by then. So the ids are in the slots, and a search touches no other producer. */
struct producers {
    struct slot *slots; /* NULL while there are no producers */
    uint32_t n_slots;   /* 0 or a power of two; at most three quarters are used */
    uint32_t count;
    struct producer *oldest;
    struct producer *newest;
    struct age age;
    int64_t expiry_ms; /* 0: the default */
};

static uint32_t first_slot(const struct producers *t, int64_t id)
{
    uint64_t hash = (uint64_t)id * UINT64_C(0x9e3779b97f4a7c15);

    return (uint32_t)((hash ^ hash >> 29) * UINT64_C(0xbf58476d1ce4e5b9) >> 32) & (t->n_slots - 1);
}

/* The slot of @id, or the free one where it belongs. */
static uint32_t find_slot(const struct producers *t, int64_t id)
{
    uint32_t i = first_slot(t, id);

    while (t->slots[i].producer != NULL && t->slots[i].id != id) {
        i = (i + 1) & (t->n_slots - 1);
    }
    return i;
}

/* False: out of memory, and nothing has changed. */
static bool resize(struct producers *t, uint32_t n_slots)
{
    struct slot *old = t->slots;
    uint32_t n_old = t->n_slots;
    struct slot *slots = block_new_zeroed(n_slots * sizeof *slots);

    assert(t->count < n_slots && (n_slots & (n_slots - 1)) == 0);
    if (slots == NULL) {
        return false;
    }
    t->slots = slots;
    t->n_slots = n_slots;
    for (uint32_t i = 0; i < n_old; i++) {
        if (old[i].producer != NULL) {
            slots[find_slot(t, old[i].id)] = old[i];
        }
    }
    block_free(old, n_old * sizeof *old);
    return true;
}

/* The following producers move up, so that no search stops at the gap. */
static void free_slot(struct producers *t, uint32_t gap)
{
    uint32_t mask = t->n_slots - 1;

    assert(t->slots[gap].producer != NULL);
    for (uint32_t i = (gap + 1) & mask; t->slots[i].producer != NULL; i = (i + 1) & mask) {
        if (((i - first_slot(t, t->slots[i].id)) & mask) >= ((i - gap) & mask)) {
            t->slots[gap] = t->slots[i];
            gap = i;
        }
    }
    t->slots[gap].producer = NULL;
}

struct producers *producers_new(void)
{
    return calloc(1, sizeof(struct producers));
}

void producers_clear(struct producers *t)
{
    struct producer *p = t->oldest;
    while (p != NULL) {
        struct producer *newer = p->newer;
        block_free(p, sizeof *p);
        p = newer;
    }
    block_free(t->slots, t->n_slots * sizeof *t->slots);
    *t = (struct producers){.age = t->age, .expiry_ms = t->expiry_ms};
}

const struct producer *producers_oldest(const struct producers *t)
{
    return t->oldest;
}

void producers_free(struct producers *t)
{
    if (t == NULL) {
        return;
    }
    producers_clear(t);
    free(t);
}

struct producer *producers_find(const struct producers *t, int64_t id)
{
    struct producer *p = t->count == 0 ? NULL : t->slots[find_slot(t, id)].producer;

    if (p != NULL) {
        prefetch_object(p, sizeof *p);
    }
    return p;
}

static void unlink_time(struct producers *t, struct producer *p)
{
    assert((p->older == NULL) == (t->oldest == p) && (p->newer == NULL) == (t->newest == p));
    *(p->older != NULL ? &p->older->newer : &t->oldest) = p->newer;
    *(p->newer != NULL ? &p->newer->older : &t->newest) = p->older;
    p->older = NULL;
    p->newer = NULL;
}

static void link_newest(struct producers *t, struct producer *p)
{
    assert((t->oldest == NULL) == (t->newest == NULL));
    p->older = t->newest;
    p->newer = NULL;
    *(t->newest != NULL ? &t->newest->newer : &t->oldest) = p;
    t->newest = p;
}

static struct producer *add(struct producers *t, int64_t id)
{
    if (t->count >= t->n_slots / 4 * 3 && !resize(t, t->n_slots == 0 ? SLOTS_MIN : 2 * t->n_slots)) {
        return NULL;
    }
    struct producer *p = block_new_zeroed(sizeof *p);
    if (p == NULL) {
        return NULL;
    }
    p->id = id;
    t->slots[find_slot(t, id)] = (struct slot){id, p};
    t->count++;
    assert(t->count < t->n_slots); /* or a search would never end */
    link_newest(t, p);
    return p;
}

int producers_copy(struct producers *t, const struct producer *from)
{
    struct producer *p = add(t, from->id);
    if (p == NULL) {
        return ERR_NOMEM;
    }
    assert(from->n > 0 && from->n <= PARTITION_PRODUCER_BATCHES);
    p->epoch = from->epoch;
    p->n = from->n;
    p->began = from->began;
    p->marker_epoch = from->marker_epoch;
    p->time_ms = from->time_ms;
    p->heard_ms = from->heard_ms;
    memcpy(p->batches, from->batches, sizeof p->batches);
    return 0;
}

#define SEQUENCE_MASK 0x7fffffffu
#define SEQUENCE_HALF 0x40000000u

static int32_t sequence_add(int32_t sequence, int32_t n)
{
    return (int32_t)(((uint32_t)sequence + (uint32_t)n) & SEQUENCE_MASK);
}

bool sequence_is_before(int32_t a, int32_t b)
{
    return a != b && (((uint32_t)b - (uint32_t)a) & SEQUENCE_MASK) < SEQUENCE_HALF;
}

int producers_note(struct producers *t, const struct record_batch_header *batch, int64_t base_offset, int64_t time_ms)
{
    struct producer *p = producers_find(t, batch->producer_id);
    struct producer_batch *slot;
    if (p == NULL) {
        p = add(t, batch->producer_id);
        if (p == NULL) {
            return ERR_NOMEM;
        }
        p->epoch = batch->producer_epoch;
        p->began = batch->base_sequence;
    } else {
        unlink_time(t, p);
        link_newest(t, p);
    }
    /* The remembered batches must be consecutive. Compaction at a mirror's source leaves gaps, and so does an undelete. */
    if (batch->producer_epoch != p->epoch ||
        (p->n > 0 && batch->base_sequence != sequence_add(p->batches[p->n - 1].last, 1))) {
        p->epoch = batch->producer_epoch;
        p->began = batch->base_sequence;
        p->n = 0;
    }
    if (p->n == PARTITION_PRODUCER_BATCHES) {
        memmove(&p->batches[0], &p->batches[1], (PARTITION_PRODUCER_BATCHES - 1) * sizeof p->batches[0]);
        p->n--;
    }
    assert(p->n < PARTITION_PRODUCER_BATCHES);
    slot = &p->batches[p->n++];
    slot->first = batch->base_sequence;
    slot->last = sequence_add(batch->base_sequence, batch->last_offset_delta);
    slot->base_offset = base_offset;
    if (p->began != slot->last && !sequence_is_before(p->began, slot->last)) {
        /* older sequence numbers cannot be compared */
        p->began = sequence_add(slot->last, -(int32_t)(SEQUENCE_HALF - 1));
    }
    p->time_ms = time_ms;
    p->heard_ms = t->age.ms;
    return 0;
}

void producers_remove(struct producers *t, struct producer *p)
{
    free_slot(t, find_slot(t, p->id));
    unlink_time(t, p);
    block_free(p, sizeof *p);
    t->count--;
    assert((t->count == 0) == (t->oldest == NULL));
    if (t->count == 0) {
        producers_clear(t);
    }
}

struct age *producers_age(struct producers *t)
{
    return &t->age;
}

int64_t producers_expiry_ms(const struct producers *t)
{
    return t->expiry_ms != 0 ? t->expiry_ms : PARTITION_PRODUCER_EXPIRY_MS;
}

int64_t producers_step_max_ms(const struct producers *t)
{
    int64_t step_ms = producers_expiry_ms(t) / EXPIRY_STEPS_MIN;

    return step_ms < AGE_STEP_MAX_MS && !MUTANT(SHORT_EXPIRY_BY_A_JUMP) ? step_ms : AGE_STEP_MAX_MS;
}

void producers_set_expiry(struct producers *t, int64_t expiry_ms)
{
    /* The age so far may include a jump of the clock that is longer than the new value. */
    for (struct producer *p = t->oldest; p != NULL && expiry_ms < producers_expiry_ms(t); p = p->newer) {
        p->heard_ms = t->age.ms;
    }
    t->expiry_ms = expiry_ms;
}

void producers_advance(struct producers *t, int64_t entry_ms)
{
    age_advance_at_most(&t->age, entry_ms, producers_step_max_ms(t));
}

void producers_expire(struct producers *t, uint32_t count_max, const struct transactions *open)
{
    struct producer *p = t->oldest;

    while (p != NULL && (t->age.ms - p->heard_ms > producers_expiry_ms(t) || producers_count(t) > count_max)) {
        struct producer *newer = p->newer;
        if (transactions_offset(open, p->id) < 0) {
            producers_remove(t, p);
        }
        p = newer;
    }
    if (t->n_slots > SLOTS_MIN * 8 && t->count < t->n_slots / 16) {
        (void)resize(t, t->n_slots / 8); /* without memory, it stays as it is */
    }
}

uint32_t producers_count(const struct producers *t)
{
    return t->count;
}

uint32_t producers_digest(const struct producers *t, uint32_t crc)
{
    if (producers_expiry_ms(t) != PARTITION_PRODUCER_EXPIRY_MS) { /* otherwise, the digest of older programs */
        crc = crc32c(crc, &t->expiry_ms, sizeof t->expiry_ms);
    }
    for (const struct producer *p = t->oldest; p != NULL; p = p->newer) {
        int64_t words[6] = {p->id, p->epoch, p->n, p->began, p->time_ms, p->heard_ms};
        crc = crc32c(crc, words, sizeof words);
        for (uint8_t i = 0; i < p->n; i++) {
            int64_t batch[3] = {p->batches[i].first, p->batches[i].last, p->batches[i].base_offset};
            crc = crc32c(crc, batch, sizeof batch);
        }
    }
    return crc;
}

enum producer_verdict producer_judge(const struct producer *p, const struct record_batch_header *batch,
                                     int64_t *base_offset)
{
    const struct producer_batch *last;
    int32_t batch_last = sequence_add(batch->base_sequence, batch->last_offset_delta);

    if (batch->producer_epoch < p->epoch) {
        if (MUTANT(EPOCH_FENCE_IGNORED)) {
            return PRODUCER_NEXT;
        }
        return PRODUCER_FENCED;
    }
    if (batch->producer_epoch > p->epoch) {
        return batch->base_sequence == 0 ? PRODUCER_NEXT : PRODUCER_GAP;
    }
    assert(p->n > 0);
    for (uint8_t i = 0; i < p->n; i++) {
        if (p->batches[i].first == batch->base_sequence && p->batches[i].last == batch_last) {
            *base_offset = p->batches[i].base_offset;
            return MUTANT(SKIP_DEDUP) ? PRODUCER_NEXT : PRODUCER_DUPLICATE;
        }
    }
    last = &p->batches[p->n - 1];
    if (batch->base_sequence == sequence_add(last->last, 1)) {
        return PRODUCER_NEXT;
    }
    if (batch_last == last->last || sequence_is_before(batch_last, last->last)) {
        return PRODUCER_SEQUENCE_USED;
    }
    return MUTANT(ACCEPT_SEQUENCE_GAP) ? PRODUCER_NEXT : PRODUCER_GAP;
}
