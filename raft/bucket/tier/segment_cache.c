#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/bucket/tier/segment_cache_internal.h"

#define FOOTER_SHARE 16 /* footers get this fraction of the memory */
#define AHEAD_GETS 24   /* read-ahead leaves the other GETs to readers that wait */
#define WANTED_MS 4000  /* a queued item is dropped if no reader has asked for it for this long */
#define HOLD_MS                                                                                                        \
    5000                  /* an item is held so long after its last use. Longer than WANTED_MS, so that requests that  \
                             nobody repeats never evict it */
#define HOLD_MAX_MS 10000 /* ... and at most so long after its first use */
#define IDLE_MS 60000     /* then an unused item gives its memory back */
#define DAMAGE_MS 600000  /* a damaged segment is remembered so long after the last attempt */
#define RETRY_FIRST_MS 100
#define RETRY_DOUBLINGS 4
#define PART_BYTES_MAX (1u << 20) /* of the aborted transactions of queued blocks */
#define THE_FOOTER (-1)           /* in place of an offset */
#define TICK_MS 100
#define GET_TIMEOUT_MS 30000
#define GET_ATTEMPTS 3

static void tick(struct timer *timer);

static uint64_t now_ms(const struct segment_cache *c)
{
    return env_now_ms(c->params.env);
}

/* Memory or a GET may have become free, or an item was queued. */
static void wake(struct segment_cache *c)
{
    if (!c->due && !c->stopped) {
        c->due = true;
        env_timer_start(c->params.env, &c->timer, 0);
    }
}

static bool is_pressed(const struct segment_cache *c)
{
    return c->params.pressure_bytes != 0 && buf_pool_bytes_out(c->params.pool) > c->params.pressure_bytes;
}

/* ---- items ------------------------------------------------------------------------------------------------------- */

static uint64_t used_bytes(const struct cache_area *a)
{
    return a->bytes[ITEM_LOADING] + a->bytes[ITEM_HELD] + a->bytes[ITEM_SPARE];
}

static struct cache_item *first_in(const struct cache_area *a, enum item_state state)
{
    return a->n[state] == 0 ? NULL : list_entry(a->items[state].next, struct cache_item, link);
}

static uint64_t waiting_part_bytes(const struct cache_item *item)
{
    bool waits = item->state == ITEM_QUEUED || item->state == ITEM_FAILED;

    return waits && !item_is_footer(item) ? item->batches.footer->n_aborted * sizeof(struct segment_aborted) : 0;
}

static void leave(struct cache_item *item)
{
    item->cache->part_bytes -= waiting_part_bytes(item);
    item->area->bytes[item->state] -= item->bytes;
    item->area->n[item->state]--;
    list_remove(&item->link);
}

static void enter(struct cache_item *item, enum item_state state)
{
    item->state = state;
    item->entered_ms = now_ms(item->cache);
    item->area->bytes[state] += item->bytes;
    item->area->n[state]++;
    item->cache->part_bytes += waiting_part_bytes(item);
    list_push_back(&item->area->items[state], &item->link);
}

static void move(struct cache_item *item, enum item_state state)
{
    leave(item);
    enter(item, state);
}

static void item_free(struct cache_item *item)
{
    leave(item);
    item_unload(item);
    list_remove(&item->sibling);
    if (list_empty(&item->segment->items)) {
        HASH_DEL(item->cache->segments, item->segment);
        free(item->segment);
    }
    free(item->batches.footer);
    free(item->damage);
    free(item);
}

static struct cached_segment *find_segment(const struct segment_cache *c, uint64_t group, const struct segment_ref *ref)
{
    struct cached_segment *segment;
    struct segment_key key;

    memset(&key, 0, sizeof key); /* it is hashed byte by byte */
    key.group = group;
    key.name = ref->name;
    HASH_FIND(hh, c->segments, &key, sizeof key, segment);
    return segment;
}

/* The block with @offset, or with THE_FOOTER the footer. */
static struct cache_item *find(const struct segment_cache *c, uint64_t group, const struct segment_ref *ref,
                               int64_t offset)
{
    struct cached_segment *segment = find_segment(c, group, ref);

    if (segment == NULL) {
        return NULL;
    }
    list_for_each (pos, &segment->items) {
        struct cache_item *item = list_entry(pos, struct cache_item, sibling);
        const struct segment_block *block = item_block(item);
        if (block == NULL ? offset == THE_FOOTER : offset >= block->begin && offset < block->end) {
            return item;
        }
    }
    return NULL;
}

/* NULL: out of memory. */
static struct cached_segment *open_segment(struct segment_cache *c, uint64_t group, const struct segment_ref *ref)
{
    struct cached_segment *segment = find_segment(c, group, ref);

    if (segment != NULL) {
        return segment;
    }
    segment = malloc(sizeof *segment);
    if (segment == NULL) {
        return NULL;
    }
    *segment = (struct cached_segment){.key = {group, ref->name}, .ref = *ref};
    list_init(&segment->items);
    HASH_ADD(hh, c->segments, key, sizeof segment->key, segment);
    if (segment->hh.tbl == NULL) {
        free(segment);
        return NULL;
    }
    return segment;
}

/* Queue the @block of @footer, or with NULL the footer. NULL: too much is queued, or out of memory. */
static struct cache_item *item_new(struct segment_cache *c, uint64_t group, const struct segment_ref *ref,
                                   const struct segment_footer *footer, const struct segment_block *block)
{
    struct cache_area *a = block == NULL ? &c->footers : &c->blocks;
    struct segment_footer *part;
    struct cached_segment *segment;
    struct cache_item *item;

    if (a->n[ITEM_QUEUED] + a->n[ITEM_FAILED] >= SEGMENT_CACHE_QUEUE || c->part_bytes > PART_BYTES_MAX) {
        return NULL;
    }
    item = malloc(sizeof *item);
    part = block == NULL ? NULL : segment_footer_part(footer, block);
    segment = item == NULL || (block != NULL && part == NULL) ? NULL : open_segment(c, group, ref);
    if (segment == NULL) {
        free(item);
        free(part);
        return NULL;
    }
    *item = (struct cache_item){
        .segment = segment,
        .cache = c,
        .area = a,
        .bytes = item_load_bytes(ref, block) + (part == NULL ? 0 : part->memory_bytes),
        .wanted_ms = now_ms(c),
        .batches.footer = part,
    };
    list_push_back(&segment->items, &item->sibling);
    list_init(&item->waiters);
    enter(item, ITEM_QUEUED);
    wake(c);
    return item;
}

/* ---- waiters ----------------------------------------------------------------------------------------------------- */

bool segment_cache_cancel(struct segment_waiter *waiter)
{
    if (!waiter->waiting) {
        return false;
    }
    waiter->waiting = false;
    list_remove(&waiter->link);
    return true;
}

/* A callback may wait again, and may cancel other waiters. */
static void tell(struct list *waiters, int status)
{
    struct list told;

    list_init(&told);
    list_splice_back(&told, waiters);
    while (!list_empty(&told)) {
        struct segment_waiter *waiter = list_entry(told.next, struct segment_waiter, link);
        segment_cache_cancel(waiter);
        waiter->done(waiter, status);
    }
}

static void collect_overdue(struct cache_area *a, enum item_state state, uint64_t now, struct list *overdue)
{
    list_for_each (at, &a->items[state]) {
        struct cache_item *item = list_entry(at, struct cache_item, link);
        list_for_each_safe (pos, &item->waiters) {
            const struct segment_waiter *waiter = list_entry(pos, struct segment_waiter, link);
            item->wanted_ms = now;
            if (waiter->wait_ms != 0 && now - waiter->since_ms >= waiter->wait_ms) {
                list_remove(pos);
                list_push_back(overdue, pos);
            }
        }
    }
}

void item_loaded(struct cache_item *item, bool succeeded)
{
    leave(item);
    item->failures = succeeded ? 0 : item->failures + 1;
    if (succeeded) {
        free(item->damage);
        item->damage = NULL;
        item->bytes = item->footer != NULL ? sizeof *item + item->footer->memory_bytes : item->bytes;
    }
    enter(item, succeeded ? ITEM_HELD : ITEM_FAILED);
    wake(item->cache);
    tell(&item->waiters, succeeded ? 0 : ERR_IO);
}

/* ---- memory ------------------------------------------------------------------------------------------------------ */

static uint32_t count(const struct segment_cache *c, enum item_state state)
{
    return c->footers.n[state] + c->blocks.n[state];
}

/* An item that is larger than the whole area is loaded when the area is empty. */
static bool make_room(struct cache_area *a, uint64_t bytes)
{
    while (used_bytes(a) > 0 && used_bytes(a) + bytes > a->capacity_bytes) {
        struct cache_item *item = first_in(a, ITEM_SPARE);
        if (item == NULL && MUTANT(TIER_CACHE_EVICTS_UNREAD)) {
            item = first_in(a, ITEM_HELD);
        }
        if (item == NULL) {
            return false;
        }
        item_free(item);
    }
    return true;
}

/* In the order of the queue, so that every reader gets its turn. */
static void start_loads(struct segment_cache *c, struct cache_area *a)
{
    while (a->n[ITEM_QUEUED] > 0) {
        struct cache_item *item = first_in(a, ITEM_QUEUED);
        if (list_empty(&item->waiters) && now_ms(c) - item->wanted_ms >= WANTED_MS) {
            item_free(item);
            continue;
        }
        if (count(c, ITEM_LOADING) >= SEGMENT_CACHE_GETS || !make_room(a, item->bytes) ||
            buf_pool_is_short(c->params.pool)) {
            return;
        }
        move(item, ITEM_LOADING);
        if (!item_load(item)) {
            item_loaded(item, false);
        }
    }
}

static void retry_failed(struct cache_area *a, uint64_t now)
{
    list_for_each_safe (pos, &a->items[ITEM_FAILED]) {
        struct cache_item *item = list_entry(pos, struct cache_item, link);
        uint64_t pause_ms = (uint64_t)RETRY_FIRST_MS << MIN(item->failures - 1, RETRY_DOUBLINGS);
        bool wanted = !list_empty(&item->waiters) || item->wanted_ms > item->entered_ms;
        if (wanted && now - item->entered_ms >= pause_ms) {
            move(item, ITEM_QUEUED);
        } else if (!wanted &&
                   now - item->entered_ms >= (item->damage != NULL && item->damaged > 0 ? DAMAGE_MS : IDLE_MS)) {
            item_free(item);
        }
    }
}

static void tick_area(struct segment_cache *c, struct cache_area *a, struct list *overdue)
{
    uint64_t now = now_ms(c);

    collect_overdue(a, ITEM_QUEUED, now, overdue);
    collect_overdue(a, ITEM_LOADING, now, overdue);
    collect_overdue(a, ITEM_FAILED, now, overdue);
    retry_failed(a, now);
    while (a->n[ITEM_HELD] > 0 && now - first_in(a, ITEM_HELD)->entered_ms >= HOLD_MS) {
        move(first_in(a, ITEM_HELD), ITEM_SPARE);
    }
    while (a->n[ITEM_SPARE] > 0 &&
           (now - first_in(a, ITEM_SPARE)->entered_ms >= IDLE_MS || (a == &c->blocks && is_pressed(c)))) {
        item_free(first_in(a, ITEM_SPARE));
    }
    start_loads(c, a);
}

static void tick(struct timer *timer)
{
    struct segment_cache *c = container_of(timer, struct segment_cache, timer);
    struct list overdue;

    c->due = false;
    list_init(&overdue);
    tick_area(c, &c->footers, &overdue);
    tick_area(c, &c->blocks, &overdue);
    tell(&overdue, ERR_TIMEOUT);
    if (!c->due && c->segments != NULL) {
        env_timer_start(c->params.env, timer, TICK_MS);
    }
}

/* ---- readers ----------------------------------------------------------------------------------------------------- */

/* A reader asks for @item, which is NULL if it could not be queued. Results as segment_cache_block(). */
static int want(struct segment_cache *c, struct cache_item *item, struct segment_waiter *waiter)
{
    if (c->stopped || item == NULL) {
        return c->stopped ? ERR_SHUTDOWN : ERR_BUSY;
    }
    item->wanted_ms = now_ms(c);
    if (item->state == ITEM_HELD || item->state == ITEM_SPARE) {
        return 0;
    }
    if (waiter != NULL) {
        assert(!waiter->waiting);
        waiter->waiting = true;
        waiter->since_ms = now_ms(c);
        list_push_back(&item->waiters, &waiter->link);
    }
    return SEGMENT_PENDING;
}

static void release(struct cache_item *item)
{
    if (item->state == ITEM_HELD && item->area->n[ITEM_QUEUED] > 0) {
        wake(item->cache);
    }
    move(item, ITEM_SPARE);
}

int segment_cache_footer(struct segment_cache *c, uint64_t group, const struct segment_ref *ref,
                         struct segment_waiter *waiter, const struct segment_footer **out)
{
    struct cache_item *item = find(c, group, ref, THE_FOOTER);
    int rv;

    item = item != NULL ? item : item_new(c, group, ref, NULL, NULL);
    rv = want(c, item, waiter);
    if (rv == 0) {
        release(item);
        *out = item->footer;
    }
    return rv;
}

int segment_cache_block(struct segment_cache *c, uint64_t group, const struct segment_ref *ref, int64_t offset,
                        struct segment_waiter *waiter, struct segment_batches **out)
{
    struct cache_item *item = find(c, group, ref, offset);
    const struct segment_footer *footer;
    int rv = 0;

    if (item == NULL) {
        rv = segment_cache_footer(c, group, ref, waiter, &footer);
        item = rv != 0 ? NULL : item_new(c, group, ref, footer, &footer->blocks[segment_block_find(footer, offset)]);
    }
    if (rv == 0) {
        rv = want(c, item, waiter);
    }
    if (rv != 0) {
        c->stats.misses++;
        return rv;
    }
    c->stats.hits++;
    item->used_ms = item->used_ms == 0 ? now_ms(c) : item->used_ms;
    move(item, now_ms(c) - item->used_ms < HOLD_MAX_MS ? ITEM_HELD : ITEM_SPARE);
    *out = &item->batches;
    return 0;
}

void segment_cache_done(struct segment_cache *c, struct segment_batches *batches)
{
    release(container_of(batches, struct cache_item, batches));
}

/* Read-ahead leaves a quarter of the memory to readers that have nothing yet. */
static bool has_room_ahead(const struct segment_cache *c, const struct cache_area *a, uint64_t bytes)
{
    uint64_t claimed = a->bytes[ITEM_QUEUED] + a->bytes[ITEM_LOADING] + a->bytes[ITEM_HELD];

    return claimed + bytes <= a->capacity_bytes / 4 * 3 && !is_pressed(c);
}

/* NULL: there is no room. */
static struct cache_item *prefetch(struct segment_cache *c, uint64_t group, const struct segment_ref *ref,
                                   const struct segment_footer *footer, const struct segment_block *block)
{
    struct cache_item *item = find(c, group, ref, block == NULL ? THE_FOOTER : block->begin);

    if (item != NULL || c->stopped || count(c, ITEM_QUEUED) + count(c, ITEM_LOADING) >= AHEAD_GETS ||
        !has_room_ahead(c, block == NULL ? &c->footers : &c->blocks, item_load_bytes(ref, block))) {
        return item;
    }
    return item_new(c, group, ref, footer, block);
}

bool segment_cache_prefetch(struct segment_cache *c, uint64_t group, const struct segment_ref *ref,
                            const struct segment_footer *footer, const struct segment_block *block,
                            uint32_t ahead_bytes)
{
    struct cache_item *item = prefetch(c, group, ref, footer, block);

    if (item == NULL || (item->state == ITEM_SPARE && !has_room_ahead(c, item->area, item->bytes))) {
        return false;
    }
    item->batches.ahead_bytes = MAX(item->batches.ahead_bytes, ahead_bytes);
    if (item->state == ITEM_HELD || item->state == ITEM_SPARE) {
        move(item, ITEM_HELD);
    }
    return true;
}

const struct segment_footer *segment_cache_prefetch_footer(struct segment_cache *c, uint64_t group,
                                                           const struct segment_ref *ref)
{
    struct cache_item *item = prefetch(c, group, ref, NULL, NULL);

    if (item == NULL || (item->state != ITEM_HELD && item->state != ITEM_SPARE)) {
        return NULL;
    }
    release(item);
    return item->footer;
}

/* ---- for operators ----------------------------------------------------------------------------------------------- */

static void add_requests(struct segment_cache_stats *stats, const struct bucket *bucket)
{
    if (bucket != NULL) {
        stats->gets += bucket_stats(bucket)->requests[BUCKET_GET];
        stats->errors += bucket_stats(bucket)->errors[BUCKET_GET];
        stats->bytes_read += bucket_stats(bucket)->bytes_read;
    }
}

struct segment_cache_stats segment_cache_stats(const struct segment_cache *c)
{
    struct segment_cache_stats stats = c->stats;

    add_requests(&stats, c->bucket);
    for (size_t i = 0; i < SEGMENT_ORIGINS_MAX; i++) {
        add_requests(&stats, c->origins.buckets[i]);
    }
    stats.errors -= c->borrowed_misses;
    stats.bytes = used_bytes(&c->footers) + used_bytes(&c->blocks);
    stats.capacity_bytes = c->params.capacity_bytes;
    return stats;
}

const char *segment_cache_damage(const struct segment_cache *c, uint64_t group)
{
    static const enum item_state states[] = {ITEM_FAILED, ITEM_QUEUED, ITEM_LOADING};

    for (size_t i = 0; i < 2 * sizeof states / sizeof *states; i++) {
        const struct cache_area *a = i % 2 == 0 ? &c->footers : &c->blocks;
        list_for_each (pos, &a->items[states[i / 2]]) {
            const struct cache_item *item = list_entry(pos, struct cache_item, link);
            if (item->damage != NULL && item->segment->key.group == group) {
                return item->damage;
            }
        }
    }
    return NULL;
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

static void area_init(struct cache_area *a, uint64_t capacity_bytes)
{
    a->capacity_bytes = capacity_bytes;
    for (size_t i = 0; i < ITEM_STATES; i++) {
        list_init(&a->items[i]);
    }
}

struct segment_cache *segment_cache_new(const struct segment_cache_params *params)
{
    struct segment_cache *c = calloc(1, sizeof *c);
    uint64_t bytes = params->capacity_bytes != 0 ? params->capacity_bytes : SEGMENT_CACHE_BYTES_DEFAULT;

    if (c != NULL) {
        c->params = *params;
        c->params.capacity_bytes = bytes;
        area_init(&c->footers, bytes / FOOTER_SHARE);
        area_init(&c->blocks, bytes - bytes / FOOTER_SHARE);
        timer_init(&c->timer, tick);
    }
    return c;
}

struct bucket_params segment_cache_bucket_params(const struct segment_cache *c)
{
    return (struct bucket_params){.pool = c->params.pool,
                                  .concurrency = SEGMENT_CACHE_GETS,
                                  .attempts = GET_ATTEMPTS,
                                  .timeout_ms = GET_TIMEOUT_MS};
}

static void requeue_loads(struct cache_area *a)
{
    list_for_each_safe (pos, &a->items[ITEM_LOADING]) {
        struct cache_item *item = list_entry(pos, struct cache_item, link);
        if (item_load_cancel(item)) {
            move(item, ITEM_QUEUED);
        }
    }
}

static void close_buckets(struct segment_cache *c)
{
    bucket_close(c->bucket);
    for (size_t i = 0; i < SEGMENT_ORIGINS_MAX; i++) {
        bucket_close(c->origins.buckets[i]);
    }
    free(c->origins.borrowers);
    c->origins = (struct segment_origins){0};
}

/* What was found out about the old buckets says nothing about the new ones. */
static void forget_places(struct segment_cache *c)
{
    for (struct cached_segment *segment = c->segments; segment != NULL; segment = segment->hh.next) {
        segment->place = 0;
        list_for_each (pos, &segment->items) {
            struct cache_item *item = list_entry(pos, struct cache_item, sibling);
            free(item->damage);
            item->damage = NULL;
            item->damaged = 0;
        }
    }
}

void segment_cache_use(struct segment_cache *c, struct bucket *bucket, const struct uuid *cluster)
{
    requeue_loads(&c->footers);
    requeue_loads(&c->blocks);
    forget_places(c);
    c->stats = segment_cache_stats(c);
    c->borrowed_misses = 0;
    c->first_place = 0;
    close_buckets(c);
    c->bucket = bucket;
    c->cluster = *cluster;
    if (c->segments != NULL) {
        wake(c);
    }
}

void segment_cache_borrow(struct segment_cache *c, const struct segment_origins *origins)
{
    assert(c->origins.borrowers == NULL);
    c->origins = *origins;
}

void segment_cache_stop(struct segment_cache *c, bool crashed)
{
    c->stopped = true;
    env_timer_stop(c->params.env, &c->timer);
    segment_cache_use(c, NULL, &c->cluster);
    for (struct cached_segment *segment = c->segments; segment != NULL && !crashed; segment = segment->hh.next) {
        list_for_each (pos, &segment->items) {
            tell(&list_entry(pos, struct cache_item, sibling)->waiters, ERR_SHUTDOWN);
        }
    }
}

void segment_cache_when_idle(struct segment_cache *c, void (*idle)(void *data), void *data)
{
    if (c->checking == 0) {
        idle(data);
        return;
    }
    c->idle = idle;
    c->idle_data = data;
}

void segment_cache_free(struct segment_cache *c)
{
    if (c != NULL) {
        while (c->segments != NULL) {
            item_free(list_entry(c->segments->items.next, struct cache_item, sibling));
        }
        close_buckets(c);
        free(c);
    }
}
