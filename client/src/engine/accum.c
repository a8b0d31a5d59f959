#include "client/src/engine/accum.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/src/engine/outcomes.h"
#include "proto/record/partitioner.h"

#define CACHE_LINE_BYTES 64
#define PREFETCH_BYTES 256

void accum_init(struct accum *a, struct producer_host *host, struct buf_pool *pool, const struct accum_config *config,
                uint64_t seed)
{
    memset(a, 0, sizeof *a);
    a->host = host;
    a->pool = pool;
    a->config = *config;
    list_init(&a->ready);
    list_init(&a->all);
    list_init(&a->expired);
    list_init(&a->topics_wanted);
    a->wake_ns = UINT64_MAX;
    rng_init(&a->rng, seed);
}

void accum_close(struct accum *a)
{
    struct accum_topic *t;
    struct accum_topic *next;

    assert(list_empty(&a->all));
    HASH_ITER (hh, a->topics, t, next) {
        HASH_DEL(a->topics, t);
        for (uint32_t i = 0; i < t->allocated; i++) {
            free(t->partitions[i]->last_text);
            free(t->partitions[i]);
        }
        free(t->partitions);
        free(t);
    }
    while (a->free_batches != NULL) {
        struct batch *b = a->free_batches;
        a->free_batches = (struct batch *)(void *)b->link.next;
        batch_free(b);
    }
}

/* Finds the topic, or adds it if it is new. Errors: ERR_INVALID, ERR_NOMEM. */
static int accum_topic_get(struct accum *a, const char *name, struct accum_topic **out)
{
    struct accum_topic *t = a->topic_last;
    size_t length;

    if (t != NULL && strcmp(t->name, name) == 0) {
        *out = t;
        return 0;
    }
    length = strlen(name);
    if (length == 0 || length > CLIENT_TOPIC_NAME_MAX) {
        return ERR_INVALID;
    }
    HASH_FIND(hh, a->topics, name, length, t);
    if (t == NULL) {
        t = calloc(1, sizeof *t);
        if (t == NULL) {
            return ERR_NOMEM;
        }
        memcpy(t->name, name, length);
        t->error = ERR_LEADER_NOT_READY;
        list_init(&t->want_link);
        HASH_ADD_KEYPTR(hh, a->topics, t->name, length, t);
    }
    a->topic_last = t;
    *out = t;
    return 0;
}

int accum_topic_update(struct accum *a, struct accum_topic *t, uint32_t count, int error)
{
    struct producer_partition **partitions;

    t->error = error;
    if (count > t->allocated) {
        partitions = realloc(t->partitions, count * sizeof *partitions);
        if (partitions == NULL) {
            return ERR_NOMEM;
        }
        t->partitions = partitions;
        while (t->allocated < count) {
            struct producer_partition *p = calloc(1, sizeof *p);
            if (p == NULL) {
                return ERR_NOMEM;
            }
            p->topic = t;
            p->partition = t->allocated;
            list_init(&p->ready_link);
            list_init(&p->sealed);
            list_init(&p->active_link);
            list_init(&p->room_link);
            list_init(&p->queue);
            p->room = a->config.in_flight_max;
            p->producer_id = -1;
            t->partitions[t->allocated++] = p;
        }
    }
    if (count > 0 && count != t->partition_count) {
        t->partition_count = count;
        t->sticky = (uint32_t)rng_below(&a->rng, count);
    }
    if (a->host->changed != NULL) {
        a->host->changed(a->host);
    }
    return 0;
}

static uint32_t key_partition(const struct accum_topic *t, const struct accum_record *r)
{
    return once_partitioner_hash(t->partitioner, r->key, (size_t)r->key_length) % t->partition_count;
}

bool accum_is_misplaced(const struct accum *a, const struct accum_topic *t, const struct accum_record *r)
{
    return r->partition == 0 && r->key_length >= 0 && !a->config.chooses_partitions && t->partition_count > 1 &&
           key_partition(t, r) != 0;
}

/* A single record may be larger. */
static size_t batch_limit(const struct accum *a, const struct accum_topic *t)
{
    if (t->batch_max_bytes != 0 && t->batch_max_bytes < a->config.batch_size_bytes) {
        return t->batch_max_bytes;
    }
    return a->config.batch_size_bytes;
}

static int accum_pick(struct accum *a, struct accum_topic *t, const struct accum_record *r,
                      struct producer_partition **out)
{
    uint32_t i;

    if (t->gone) {
        return ERR_UNKNOWN_TOPIC;
    }
    if (t->partition_count == 0) {
        return t->error != 0 ? t->error : ERR_LEADER_NOT_READY;
    }
    if (r->scheduled && !t->is_schedule) {
        return ERR_REFUSED;
    }
    if (r->partition >= 0) {
        if ((uint32_t)r->partition >= t->partition_count || accum_is_misplaced(a, t, r)) {
            return ERR_INVALID;
        }
        i = (uint32_t)r->partition;
    } else if (r->key_length >= 0) {
        i = key_partition(t, r);
    } else {
        if (t->sticky_bytes >= batch_limit(a, t)) { /* a batch's worth each */
            t->sticky_bytes = 0;
            t->sticky_before = t->sticky;
            t->sticky = (t->sticky + 1 + (uint32_t)rng_below(&a->rng, t->partition_count - 1)) % t->partition_count;
        }
        t->sticky_bytes += (size_t)(r->value_length > 0 ? r->value_length : 0) + RECORD_SIZE_MIN;
        i = t->sticky;
    }
    *out = t->partitions[i];
    return 0;
}

/* Make sure that the sender looks at this by @when_ns. */
static void accum_want(struct accum *a, uint64_t when_ns, bool *wake)
{
    if (when_ns < a->wake_ns) {
        a->wake_ns = when_ns;
        *wake = true;
    }
}

static bool accum_idle(const struct accum *a, const struct producer_partition *p)
{
    return p->room == a->config.in_flight_max;
}

/* When the open batch of @p must be sent. At once if no request of the partition is under way: waiting even 1 ms
 * longer cost exactly this time at 5,000 to 200,000 records a second, and saved the nodes nothing (measured).
 * Records without a key go to another partition after each batch. So a request of the partition before counts, too:
 * otherwise each record under load would be sent in a batch of its own. */
static uint64_t accum_due(const struct accum *a, const struct producer_partition *p)
{
    const struct accum_topic *t = p->topic;
    bool follows = p->partition == t->sticky && !accum_idle(a, t->partitions[t->sticky_before]);

    if ((accum_idle(a, p) && !follows) || a->flushing > 0 || a->waiters > 0) {
        return 0;
    }
    return p->open->created_ns + a->config.linger_ms * NS_PER_MS;
}

/* @p has something new for the sender: a batch that was just opened, or one that was closed. */
static void accum_ready(struct accum *a, struct producer_partition *p, bool *wake)
{
    if (p->room == 0) {
        return;
    }
    if (list_empty(&p->ready_link)) {
        list_push_back(&a->ready, &p->ready_link);
    }
    if (a->under_way >= PRODUCER_WINDOW_BATCHES) {
        return; /* an answer or the tick wakes the sender */
    }
    if (!list_empty(&p->sealed)) {
        accum_want(a, 0, wake);
    } else if (p->open != NULL) {
        accum_want(a, accum_due(a, p), wake);
    }
}

/* A batch of @p leaves. If the records without a key went to @p, the next ones go to a partition that has nothing under
 * way. If there is none, they stay for a batch's worth of bytes: under load, batches become large. */
static void accum_turn(struct accum *a, const struct producer_partition *p)
{
    struct accum_topic *t = p->topic;
    uint32_t begin;

    if (p->partition != t->sticky || t->sticky_bytes == 0 || t->partition_count < 2) {
        return;
    }
    begin = t->sticky + 1 + (uint32_t)rng_below(&a->rng, t->partition_count - 1);
    for (uint32_t i = 0; i < t->partition_count && i < PRODUCER_TURN_PARTITIONS_MAX; i++) {
        uint32_t candidate = (begin + i) % t->partition_count;
        if (candidate != p->partition && accum_idle(a, t->partitions[candidate])) {
            t->sticky_before = t->sticky;
            t->sticky = candidate;
            t->sticky_bytes = 0;
            return;
        }
    }
}

static void accum_seal(struct producer_partition *p)
{
    struct batch *b = p->open;

    p->open = NULL;
    p->arena_hint = b->builder.position;
    b->state = BATCH_SEALED;
    list_push_back(&p->sealed, &b->link);
}

/* Opens a batch with room for a record of @need bytes. Errors: ERR_BUFFER_FULL, ERR_TOO_BIG, ERR_NOMEM. */
static int accum_open(struct accum *a, struct producer_partition *p, size_t need)
{
    size_t capacity = PRODUCER_ARENA_MIN_BYTES;
    struct batch *b = a->free_batches;

    need += RECORD_BATCH_HEADER_SIZE;
    if ((need > RECORD_BATCH_SIZE_MAX && need > a->config.batch_size_bytes) || need > a->config.buffer_max_bytes) {
        return ERR_TOO_BIG;
    }
    while (capacity < p->arena_hint && p->arena_hint > PRODUCER_ARENA_GUESS_BYTES) {
        capacity *= 2;
    }
    if (capacity > batch_limit(a, p->topic)) {
        capacity = batch_limit(a, p->topic);
    }
    capacity = capacity < need ? need : capacity;
    if (a->used_bytes + capacity > a->config.buffer_max_bytes) {
        return ERR_BUFFER_FULL;
    }
    if (b != NULL) {
        struct batch *next = (struct batch *)(void *)b->link.next;
        if (!batch_renew(b, a->pool, capacity)) {
            return ERR_NOMEM;
        }
        a->free_batches = next;
        a->free_count--;
    } else {
        b = batch_new(a->pool, capacity);
        if (b == NULL) {
            return ERR_NOMEM;
        }
    }
    a->used_bytes += capacity;
    b->partition = p;
    b->number = a->number_next++;
    b->created_ns = a->host->now_ns(a->host);
    list_push_back(&a->all, &b->all_link);
    p->open = b;
    return 0;
}

/* The open batch has no room for @need more bytes: get more memory for it if the limits allow this. */
static bool accum_grow(struct accum *a, struct batch *b, size_t need)
{
    size_t capacity = b->builder.capacity;
    size_t limit = batch_limit(a, b->partition->topic);

    need += b->builder.position;
    if (need > limit) {
        return false;
    }
    while (capacity < need) {
        capacity *= 2;
    }
    capacity = capacity > limit ? limit : capacity;
    if (a->used_bytes + (capacity - b->builder.capacity) > a->config.buffer_max_bytes) {
        return false;
    }
    a->used_bytes += capacity - b->builder.capacity;
    if (batch_grow(b, a->pool, capacity) != 0) {
        a->used_bytes -= capacity - b->builder.capacity;
        return false;
    }
    return true;
}

/* Releasing the mutex waits for all stores, so a cache miss while a record is copied cannot overlap with other work.
 * This was a third of a producer's time with small records in many partitions. */
static inline void prefetch_next(const struct batch *b)
{
    size_t end = MIN(b->builder.position + PREFETCH_BYTES, b->builder.capacity);

    for (size_t at = b->builder.position; at < end; at += CACHE_LINE_BYTES) {
        __builtin_prefetch(b->builder.data + at, 1);
    }
    __builtin_prefetch((const void *)(b->tags + b->builder.count), 1);
}

static inline int accum_copy(struct batch *b, const struct accum_record *r)
{
    int rv = batch_label_next(b, r->tag, r->owner);

    if (rv == 0) {
        rv = record_builder_append(&b->builder, r->key, r->key_length, r->value, r->value_length, r->headers,
                                   r->header_count, r->timestamp_ms);
    }
    if (rv == 0) {
        prefetch_next(b);
    }
    return rv;
}

/* The batch was opened for a record that was then refused: remove it. */
static void accum_unopen(struct accum *a, struct producer_partition *p)
{
    struct batch *b = p->open;

    p->open = NULL;
    list_remove(&b->all_link);
    a->used_bytes -= b->builder.capacity;
    accum_recycle(a, b);
}

/* The slow path: there is no open batch, or it has no room. */
static int accum_make_room(struct accum *a, struct producer_partition *p, const struct accum_record *r, bool *wake)
{
    size_t need = record_size_max(r->key_length, r->value_length, r->headers, r->header_count);
    int rv;

    if (p->open != NULL && !accum_grow(a, p->open, need)) {
        if (a->under_way >= PRODUCER_WINDOW_BATCHES && p->open->builder.position + need <= batch_limit(a, p->topic)) {
            return ERR_BUFFER_FULL; /* rather wait for memory than begin one more small batch */
        }
        accum_seal(p);
        accum_ready(a, p, wake);
    }
    if (p->open == NULL) {
        rv = accum_open(a, p, need);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* A thread waits for the answer. */
static void accum_ask_about(struct accum *a, struct accum_topic *t, bool *wake)
{
    list_remove(&t->want_link);
    list_push_back(&a->topics_wanted, &t->want_link);
    accum_want(a, 0, wake);
}

int accum_check_topic(struct accum *a, const char *name, bool *wake)
{
    struct accum_topic *t;
    int rv = accum_topic_get(a, name, &t);

    if (rv != 0 || (!t->gone && t->partition_count > 0)) {
        return rv;
    }
    accum_ask_about(a, t, wake);
    return t->error != 0 ? t->error : ERR_UNKNOWN_TOPIC;
}

int accum_append(struct accum *a, const struct accum_record *r, bool *wake)
{
    struct producer_partition *p = NULL;
    struct accum_topic *t = NULL;
    int rv;

    if (a->closed) {
        return ERR_INVALID;
    }
    rv = accum_topic_get(a, r->topic, &t);
    if (rv == 0) {
        rv = accum_pick(a, t, r, &p);
    }
    if (rv != 0) {
        if (t != NULL && (t->gone || t->partition_count == 0)) {
            accum_ask_about(a, t, wake);
        }
        return rv;
    }
    rv = p->open != NULL ? accum_copy(p->open, r) : ERR_BUFFER_FULL;
    if (rv == ERR_BUFFER_FULL || rv == ERR_TOO_BIG) {
        rv = accum_make_room(a, p, r, wake);
        if (rv == 0) {
            rv = accum_copy(p->open, r);
        }
    }
    if (rv != 0) {
        if (p->open != NULL && p->open->builder.count == 0) {
            accum_unopen(a, p);
        }
        return rv;
    }
    if (p->open->builder.count == 1) {
        accum_ready(a, p, wake);
    }
    a->records_sent++;
    return 0;
}

uint64_t accum_flush(struct accum *a, bool *wake)
{
    list_for_each (pos, &a->all) {
        struct batch *b = list_entry(pos, struct batch, all_link);
        if (b->partition->open == b) {
            accum_turn(a, b->partition);
            accum_seal(b->partition);
            accum_ready(a, b->partition, wake);
        }
    }
    return a->number_next;
}

bool accum_flushed(const struct accum *a, uint64_t number)
{
    return list_empty(&a->all) || list_entry(a->all.next, struct batch, all_link)->number >= number;
}

bool accum_flushed_for(const struct accum *a, uint64_t number, uint64_t owner)
{
    list_for_each (pos, &a->all) {
        const struct batch *b = list_entry(pos, struct batch, all_link);
        if (b->number >= number) {
            break;
        }
        for (int32_t i = 0; i < b->builder.count; i++) {
            if (owner == OWNER_ANY || batch_owner(b, i) == OWNER_ANY || batch_owner(b, i) == owner) {
                return false;
            }
        }
    }
    return true;
}

static void accum_take(struct accum *a, struct producer_partition *p, struct list *out)
{
    struct batch *b = list_entry(list_pop_front(&p->sealed), struct batch, link);

    b->state = BATCH_QUEUED;
    list_push_back(out, &b->link);
    p->room--;
    a->under_way++;
}

uint64_t accum_drain(struct accum *a, uint64_t now_ns, struct list *out)
{
    uint64_t wake_ns = UINT64_MAX;

    list_for_each_safe (pos, &a->ready) {
        struct producer_partition *p = list_entry(pos, struct producer_partition, ready_link);
        uint64_t due_ns;

        if (a->under_way >= PRODUCER_WINDOW_BATCHES) {
            break; /* the nodes have enough to do, so let the other batches grow */
        }
        while (p->room > 0 && !list_empty(&p->sealed)) {
            accum_take(a, p, out);
        }
        if (p->room > 0 && p->open != NULL) {
            due_ns = accum_due(a, p);
            if (due_ns <= now_ns) {
                accum_turn(a, p);
                accum_seal(p);
                accum_take(a, p, out);
            } else {
                wake_ns = due_ns < wake_ns ? due_ns : wake_ns;
            }
        }
        if (p->room == 0 || (p->open == NULL && list_empty(&p->sealed))) {
            list_remove(&p->ready_link);
        }
    }
    a->wake_ns = wake_ns;
    return wake_ns;
}

void accum_unstick(struct accum *a, unsigned under_way)
{
    struct accum_topic *t;
    struct accum_topic *next;

    a->under_way = under_way;
    HASH_ITER (hh, a->topics, t, next) {
        bool full = t->partition_count > 1 && t->partitions[t->sticky]->room == 0;
        uint32_t begin = (uint32_t)rng_below(&a->rng, t->partition_count);

        for (uint32_t i = 0; full && t->sticky_stuck && i < t->partition_count; i++) {
            uint32_t candidate = (begin + i) % t->partition_count;
            if (t->partitions[candidate]->room > 0) {
                t->sticky = candidate;
                t->sticky_bytes = 0;
                full = false;
            }
        }
        t->sticky_stuck = full;
    }
}

static void accum_end_unsent(struct accum *a, struct batch *b, int status)
{
    list_remove(&b->link);
    b->state = BATCH_DONE;
    b->status = status;
    list_push_back(&a->expired, &b->link);
}

static void accum_end_if(struct accum *a, const struct accum_topic *t, uint64_t created_before_ns, int status)
{
    list_for_each_safe (pos, &a->all) {
        struct batch *b = list_entry(pos, struct batch, all_link);
        if (b->created_ns > created_before_ns) {
            break; /* in order of creation */
        }
        if (t != NULL && b->partition->topic != t) {
            continue;
        }
        if (b->partition->open == b) {
            accum_seal(b->partition);
        }
        if (b->state == BATCH_SEALED) {
            accum_end_unsent(a, b, status);
        }
    }
}

void accum_expire(struct accum *a, uint64_t now_ns)
{
    uint64_t timeout_ns = a->config.delivery_timeout_ms * NS_PER_MS;

    if (now_ns >= timeout_ns) {
        accum_end_if(a, NULL, now_ns - timeout_ns, ERR_TIMEOUT);
    }
}

void accum_abort(struct accum *a, const struct accum_topic *t, int status)
{
    accum_end_if(a, t, UINT64_MAX, status);
}

void accum_give_room(struct accum *a, struct producer_partition *p, unsigned batches)
{
    a->under_way -= batches < a->under_way ? batches : a->under_way;
    p->room += batches;
    assert(p->room <= a->config.in_flight_max);
    if (list_empty(&p->ready_link) && (p->open != NULL || !list_empty(&p->sealed))) {
        list_push_back(&a->ready, &p->ready_link);
    }
}

void accum_settle(struct accum *a, struct batch *b)
{
    list_remove(&b->all_link);
    a->used_bytes -= b->builder.capacity;
    b->told = true;
    if (b->requests == 0) {
        accum_recycle(a, b);
    }
}

void accum_recycle(struct accum *a, struct batch *b)
{
    batch_drop_memory(b);
    if (a->free_count >= PRODUCER_FREE_BATCHES_MAX) {
        batch_free(b);
        return;
    }
    b->link.next = (struct list *)(void *)a->free_batches;
    a->free_batches = b;
    a->free_count++;
}
