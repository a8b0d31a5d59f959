#include "raft/wal/wal_read_cache.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/wal/wal_internal.h"

struct wal_extent {
    struct list link;               /* in @queue */
    struct wal_extent_queue *queue; /* of the log's read cache */
    struct wal_group *group;        /* NULL: its entries were replaced while the worker read them */
    uint64_t first;
    uint32_t n;
    bool is_read_ahead;
    struct entry **entries; /* NULL: the worker is still reading */
    struct list waiters;    /* struct waiter, meanwhile */
    uint64_t bytes;         /* its share of queue->bytes */
    uint64_t used_ms;
};

/* Stored in wal_read.impl. */
struct waiter {
    struct list link;
    struct wal_read *read;
};
static_assert(sizeof(struct waiter) <= sizeof(((struct wal_read *)0)->impl), "wal_read.impl is too small");

/* ---- extents ----------------------------------------------------------------------------------------------------- */

static uint64_t end_of(const struct wal_extent *extent)
{
    return extent->first + extent->n;
}

/* The place of the first extent that ends after @index. It may also begin after it. */
static size_t place_of(const struct wal_consumers *c, uint64_t index)
{
    size_t begin = 0;
    size_t end = c->n_extents;

    while (begin < end) {
        size_t middle = begin + (end - begin) / 2;
        if (end_of(c->extents[middle]) <= index) {
            begin = middle + 1;
        } else {
            end = middle;
        }
    }
    return begin;
}

static struct wal_extent *extent_with(const struct wal_consumers *c, uint64_t index)
{
    size_t place = place_of(c, index);

    return place < c->n_extents && c->extents[place]->first <= index ? c->extents[place] : NULL;
}

static void enqueue(struct wal *wal, struct wal_extent_queue *queue, struct wal_extent *extent)
{
    extent->queue = queue;
    extent->used_ms = env_now_ms(wal->env);
    list_push_back(&queue->extents, &extent->link);
    queue->n++;
    queue->bytes += extent->bytes;
}

static void dequeue(struct wal_extent *extent)
{
    assert(extent->queue->n > 0);
    assert(extent->queue->bytes >= extent->bytes);
    list_remove(&extent->link);
    extent->queue->n--;
    extent->queue->bytes -= extent->bytes;
}

static void leave_group(struct wal_extent *extent)
{
    struct wal_consumers *c = &extent->group->consumers;
    size_t place = place_of(c, extent->first);

    assert(c->extents[place] == extent);
    c->n_extents--;
    memmove((void *)(c->extents + place), (void *)(c->extents + place + 1),
            (c->n_extents - place) * sizeof(struct wal_extent *));
    extent->group = NULL;
}

static void extent_free(struct wal_extent *extent)
{
    for (uint32_t i = 0; extent->entries != NULL && i < extent->n; i++) {
        entry_release(extent->entries[i]);
    }
    if (extent->group != NULL) {
        leave_group(extent);
    }
    dequeue(extent);
    free((void *)extent->entries);
    free(extent);
}

/* ---- what is kept ------------------------------------------------------------------------------------------------ */

/* A lone consumer only moves forward. So a read that does not shows a second one, and earns memory for a multiple of
 * its size. That bridges the time for which the first consumer reads alone, while a consumer that merely seeks gets
 * little. */
void wal_read_cache_note(struct wal *wal, struct wal_group *g, const struct wal_read *read)
{
    struct wal_consumers *c = &g->consumers;
    uint64_t now_ms = env_now_ms(wal->env);

    if (now_ms >= c->read_ms + WAL_SHARED_READ_FORGET_MS) {
        c->keep_bytes = 0;
    } else if (read->first <= c->read_first) {
        c->keep_bytes = MIN(c->keep_bytes + (uint64_t)read->bytes_max * WAL_SHARED_READ_FACTOR, WAL_SHARED_READ_MAX);
    }
    c->read_ms = now_ms;
    c->read_first = read->first;
    if (c->n_reads == 0) {
        c->lowest[1] = c->lowest[0];
        c->lowest[0] = read->first;
    }
    c->lowest[0] = MIN(c->lowest[0], read->first);
    c->n_reads = (c->n_reads + 1) % WAL_SLOWEST_READS;
}

/* At most two for each new extent, so little is lost if a slow consumer was overlooked for a moment. */
static void free_passed(struct wal *wal, const struct wal_consumers *c)
{
    uint64_t slowest = MIN(c->lowest[0], c->lowest[1]);
    size_t place = 0;

    for (int freed = 0; freed < 2 && place < c->n_extents && end_of(c->extents[place]) <= slowest;) {
        if (c->extents[place]->queue == &wal->read_cache.kept) {
            extent_free(c->extents[place]);
            freed++;
        } else {
            place++;
        }
    }
}

static bool has_spare_memory(const struct wal *wal)
{
    struct buf_pool *pool = wal->params.pool;

    return buf_pool_room(pool) >= buf_pool_limit(pool) / 100 * WAL_KEPT_LEAVES_PERCENT ||
           MUTANT(READ_CACHE_TAKES_ALL_MEMORY);
}

void wal_read_cache_evict(struct wal *wal)
{
    struct wal_extent_queue *kept = &wal->read_cache.kept;

    while (kept->n > 0 &&
           (kept->n > WAL_KEPT_EXTENTS_MAX || kept->bytes > wal->params.cache_max_bytes || !has_spare_memory(wal))) {
        extent_free(list_entry(kept->extents.next, struct wal_extent, link));
    }
}

/* Entries that share a buffer follow each other, apart from those without a payload. */
static uint64_t memory_of(const struct wal_extent *extent)
{
    uint64_t bytes = (uint64_t)extent->n * WAL_CACHE_ENTRY_OVERHEAD;
    const struct buf *counted = NULL;

    for (uint32_t i = 0; i < extent->n; i++) {
        if (extent->entries[i]->buf != NULL && extent->entries[i]->buf != counted) {
            counted = extent->entries[i]->buf;
            bytes += counted->capacity;
        }
    }
    return bytes;
}

/* A consumer has got the last entry of @extent. */
static void keep_or_free(struct wal *wal, struct wal_extent *extent)
{
    struct wal_consumers *c = &extent->group->consumers;

    if (extent->queue == &wal->read_cache.unserved && c->keep_bytes == 0) {
        extent_free(extent);
        return;
    }
    dequeue(extent);
    if (extent->queue == &wal->read_cache.unserved) {
        c->keep_bytes -= MIN(c->keep_bytes, extent->bytes);
        extent->bytes = memory_of(extent);
    }
    enqueue(wal, &wal->read_cache.kept, extent);
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static void extent_read_done(struct wal_read_job *job)
{
    struct wal *wal = job->job.wal;
    struct wal_extent *extent = job->data;
    bool is_replaced = extent->group == NULL;
    struct list waiters;
    struct list *node;

    list_init(&waiters);
    list_splice_back(&waiters, &extent->waiters);
    if (job->status == 0 && !is_replaced) {
        extent->entries = job->entries;
        job->entries = NULL;
    } else {
        extent_free(extent);
    }
    /* An error may concern an entry that a waiter did not ask for, so then each one reads for itself. */
    while ((node = list_pop_front(&waiters)) != NULL) {
        struct wal_read *read = list_entry(node, struct waiter, link)->read;
        if (is_replaced) {
            read->done(read, ERR_NOT_FOUND);
        } else if (wal_read_again(wal, read, job->status == 0 ? WAL_READ_SHARED : WAL_READ_ALONE)) {
            read->done(read, 0);
        }
    }
}

/* How many entries a new extent at @first gets for @read, and their payload. It ends before the next extent, and
 * otherwise with a whole run, so that the next read need not decode that again. */
static uint32_t size_extent(const struct wal_group *g, uint64_t first, const struct wal_read *read, uint64_t *bytes)
{
    const struct wal_consumers *c = &g->consumers;
    size_t place = place_of(c, first);
    uint64_t room = UINT32_MAX;

    if (place < c->n_extents) {
        assert(c->extents[place]->first > first);
        room = c->extents[place]->first - first;
    }
    uint32_t n = wal_read_extent(g, first, (uint32_t)MIN(read->n_max, room), read->bytes_max, bytes);
    uint32_t rest = n == 0 || MUTANT(RUN_DECODED_AGAIN) ? 0 : wal_read_rest_of_run(g, first, n);

    return rest == 0 ? n : wal_read_extent(g, first, (uint32_t)MIN(n + rest, room), UINT32_MAX, bytes);
}

/* NULL: out of memory. */
static struct wal_extent *extent_start(struct wal *wal, struct wal_group *g, uint64_t first, uint32_t n, uint64_t bytes,
                                       const struct wal_read *read)
{
    struct wal_consumers *c = &g->consumers;

    free_passed(wal, c);

    size_t place = place_of(c, first);
    struct wal_extent *extent = malloc(sizeof *extent);
    struct wal_read_job *job;

    if (extent == NULL || !wal_grow((void **)&c->extents, c->n_extents, &c->capacity, sizeof(struct wal_extent *)) ||
        wal_read_job_new(wal, g, first, n, &job) != 0) {
        free(extent);
        return NULL;
    }
    *extent =
        (struct wal_extent){.group = g, .first = first, .n = n, .is_read_ahead = first > read->first, .bytes = bytes};
    list_init(&extent->waiters);
    enqueue(wal, &wal->read_cache.unserved, extent);
    memmove((void *)(c->extents + place + 1), (void *)(c->extents + place),
            (c->n_extents - place) * sizeof(struct wal_extent *));
    c->extents[place] = extent;
    c->n_extents++;
    job->data = extent;
    job->done = extent_read_done;
    wal_read_job_start_for(job, g, read);
    return extent;
}

/* Read-ahead only uses memory that nobody else needs. */
static bool may_read_ahead(const struct wal *wal, uint64_t bytes)
{
    const struct wal_extent_queue *unserved = &wal->read_cache.unserved;
    uint64_t total = unserved->bytes + bytes;

    return unserved->n < WAL_PREFETCHES_MAX && total <= WAL_PREFETCH_BYTES_MAX &&
           total <= wal->params.cache_max_bytes && total <= buf_pool_room(wal->params.pool) / 4;
}

/* With small batches, each read needs another page of the index. Errors: ERR_NOMEM. */
static int load_page(struct wal_group *g, uint64_t index)
{
    const struct wal_item *item = wal_index_at(&g->index, index);

    return item != NULL && item->file == WAL_AT_PAGE ? wal_page_load(g, index, NULL, NULL) : 0;
}

void wal_read_ahead(struct wal *wal, struct wal_group *g, uint64_t first, const struct wal_read *read)
{
    uint64_t bytes;

    if (!read->read_ahead || wal->closing || first < g->index.first || extent_with(&g->consumers, first) != NULL) {
        return;
    }
    uint32_t n = size_extent(g, first, read, &bytes);
    int rv = load_page(g, first + n);
    if (rv == 0 && n > 0 && may_read_ahead(wal, bytes)) {
        (void)extent_start(wal, g, first, n, bytes, read);
    }
}

/* ---- serving ----------------------------------------------------------------------------------------------------- */

/* How many entries @read can get at once. Consumers may ask for different sizes, so it continues with the extents that
 * follow. */
static uint32_t count_available(const struct wal_consumers *c, const struct wal_read *read)
{
    uint64_t index = read->first;
    uint64_t bytes = 0;

    for (size_t place = place_of(c, index); place < c->n_extents; place++) {
        const struct wal_extent *extent = c->extents[place];
        if (extent->first > index || extent->entries == NULL) {
            break;
        }
        for (; index < end_of(extent); index++) {
            uint32_t n = (uint32_t)(index - read->first);
            bytes += extent->entries[index - extent->first]->length;
            if (n == read->n_max || (n > 0 && bytes > read->bytes_max)) {
                return n;
            }
        }
    }
    return (uint32_t)(index - read->first);
}

/* False: out of memory. */
static bool serve(struct wal *wal, struct wal_group *g, struct wal_read *read)
{
    uint32_t n = count_available(&g->consumers, read);
    uint64_t next = 0;

    assert(n > 0);
    read->entries = (struct entry **)malloc(n * sizeof(struct entry *));
    if (read->entries == NULL) {
        return false;
    }
    while (read->n < n) {
        struct wal_extent *extent = extent_with(&g->consumers, read->first + read->n);
        next = end_of(extent);
        for (; read->n < n && read->first + read->n < next; read->n++) {
            read->entries[read->n] = entry_acquire(extent->entries[read->first + read->n - extent->first]);
        }
        if (read->first + read->n == next) {
            keep_or_free(wal, extent);
        }
    }
    wal_read_cache_evict(wal);
    wal_read_ahead(wal, g, next, read);
    return true;
}

enum wal_lookup wal_read_cache_lookup(struct wal *wal, struct wal_group *g, struct wal_read *read)
{
    struct wal_extent *extent = extent_with(&g->consumers, read->first);
    bool is_shared = g->consumers.keep_bytes > 0 && has_spare_memory(wal);

    if (extent == NULL && (is_shared || wal_index_at(&g->index, read->first)->run_entries > 0)) {
        uint64_t bytes;
        uint32_t n = size_extent(g, read->first, read, &bytes);
        if (n > 0 && (is_shared || may_read_ahead(wal, bytes))) {
            extent = extent_start(wal, g, read->first, n, bytes, read);
        }
    }
    if (extent == NULL) {
        return WAL_LOOKUP_MISS;
    }
    if (extent->entries == NULL) {
        struct waiter *waiter = (struct waiter *)(void *)read->impl;
        waiter->read = read;
        list_push_back(&extent->waiters, &waiter->link);
        wal_read_ahead(wal, g, end_of(extent), read);
        return WAL_LOOKUP_WAIT;
    }
    if (extent->queue == &wal->read_cache.kept) {
        wal->stats.shared_hits++;
    } else if (extent->is_read_ahead) {
        wal->stats.prefetch_hits++;
    }
    return serve(wal, g, read) ? WAL_LOOKUP_HIT : WAL_LOOKUP_MISS;
}

/* ---- the whole cache --------------------------------------------------------------------------------------------- */

void wal_read_cache_init(struct wal_read_cache *cache)
{
    list_init(&cache->unserved.extents);
    list_init(&cache->kept.extents);
}

void wal_read_cache_free(struct wal *wal)
{
    wal_read_cache_expire(wal, 0);
    list_for_each_safe (at, &wal->read_cache.unserved.extents) {
        extent_free(list_entry(at, struct wal_extent, link));
    }
}

void wal_read_cache_forget(struct wal_group *g)
{
    while (g->consumers.n_extents > 0) {
        struct wal_extent *extent = g->consumers.extents[g->consumers.n_extents - 1];
        if (extent->entries == NULL) {
            leave_group(extent);
        } else {
            extent_free(extent);
        }
    }
}

static void expire(struct wal_extent_queue *queue, uint64_t now_ms, uint64_t age_ms)
{
    list_for_each_safe (at, &queue->extents) {
        struct wal_extent *extent = list_entry(at, struct wal_extent, link);
        if (now_ms - extent->used_ms < age_ms) {
            return;
        }
        if (extent->entries != NULL) {
            extent_free(extent);
        }
    }
}

void wal_read_cache_expire(struct wal *wal, uint64_t age_ms)
{
    expire(&wal->read_cache.unserved, env_now_ms(wal->env), age_ms);
    expire(&wal->read_cache.kept, env_now_ms(wal->env), age_ms);
}

/* Trimmed entries may stay until they expire, since no read gets here for them. All others are what the log has. */
static void check_extent(const struct wal_extent *extent)
{
    const struct wal_group *g = extent->group;

    if (g == NULL) {
        assert(extent->entries == NULL);
        return;
    }
    assert(extent_with(&g->consumers, extent->first) == extent);
    assert(extent_with(&g->consumers, end_of(extent) - 1) == extent);
    assert(end_of(extent) <= g->index.last + 1);
    if (extent->entries != NULL && end_of(extent) > g->index.first) {
        assert(list_empty(&extent->waiters));
        assert(extent->entries[extent->n - 1]->term == wal_group_term(g, end_of(extent) - 1));
    }
}

static void check_queue(const struct wal_extent_queue *queue)
{
    uint64_t bytes = 0;
    uint32_t n = 0;

    list_for_each (at, &queue->extents) {
        const struct wal_extent *extent = list_entry(at, struct wal_extent, link);
        assert(extent->queue == queue);
        check_extent(extent);
        bytes += extent->bytes;
        n++;
    }
    assert(n == queue->n);
    assert(bytes == queue->bytes);
}

void wal_read_cache_check(const struct wal *wal)
{
    check_queue(&wal->read_cache.unserved);
    check_queue(&wal->read_cache.kept);
    assert(wal->read_cache.kept.bytes <= wal->params.cache_max_bytes);
}
