/* Counts the live entries of each file, and keeps the cache of recent entries. */
#include <assert.h>
#include <stdlib.h>

#include "proto/base/mutant.h"
#include "proto/base/prefetch.h"
#include "raft/wal/wal_internal.h"

#define PREFETCH_VICTIMS ((size_t)12) /* how far eviction looks ahead in its queue */

/* ---- live and dead entries --------------------------------------------------------------------------------------- */

void wal_item_dead(struct wal *wal, const struct wal_item *item)
{
    struct wal_file *file;
    uint64_t size = wal_item_bytes(item);

    if (item->file >= WAL_AT_QUEUE) {
        return;
    }
    file = wal->slots[item->file];
    assert(file->live_bytes >= size && file->live_entries > 0);
    file->live_bytes -= size;
    file->live_entries--;
    wal->stats.bytes_live -= size;
    if (file->live_entries == 0) {
        wal->reclaim_due = true;
    }
    /* The account follows in steps of a block, and exactly at each tick. */
    if (wal->started && (file->live_entries == 0 || file->live_bytes % WAL_BLOCK_SIZE + size >= WAL_BLOCK_SIZE)) {
        wal_file_recount(wal, file);
    }
}

void wal_item_alive(struct wal *wal, const struct wal_item *item)
{
    struct wal_file *file = wal->slots[item->file];
    uint64_t size = wal_item_bytes(item);

    assert(file->state == WAL_FILE_CURRENT || file->state == WAL_FILE_SEALED);
    file->live_bytes += size;
    file->live_entries++;
    wal->stats.bytes_live += size;
}

static void recent_release(struct wal *wal, struct wal_group *g, uint64_t i)
{
    struct entry *entry = wal_recent_at(&g->recent, g->index.last, i);

    if (entry != NULL) {
        assert(wal->stats.cache_bytes >= wal_cache_cost(entry));
        wal->stats.cache_bytes -= wal_cache_cost(entry);
        entry_release(entry);
    }
}

/* Earlier copies of the entry are in older files, and a pack that is being written is older than the current one.
 * Changes of members and the labels of extracts have no user's data. */
static void taint_file(struct wal *wal, const struct wal_group *g, uint64_t i, const struct wal_item *item)
{
    if (item->file == WAL_AT_PAGE) {
        wal_purge_taint(wal, (*wal_index_page(&g->index, i))->file_max);
    } else if (item->file < WAL_AT_PAGE && item->kind != ENTRY_CHANGE) {
        const struct wal_file *file = wal->slots[item->file];
        bool may_be_packed = file->carrying && wal->carry.packing != NULL && !MUTANT(PURGE_MISSES_OPEN_PACK);
        wal_purge_taint(wal, may_be_packed ? wal->current->sequence : file->sequence);
    }
}

/* The kept ones of the entries [first, last] are about to leave the index. */
static void entries_die(struct wal *wal, struct wal_group *g, uint64_t first, uint64_t last)
{
    first = first > g->index.first ? first : g->index.first;
    last = last < g->index.last ? last : g->index.last;
    for (uint64_t i = first; i <= last; i++) {
        const struct wal_item *item = wal_index_at(&g->index, i);
        if (g->clean_watch != wal->purge.watch && !MUTANT(PURGE_MISSES_LATE_ENTRIES)) {
            taint_file(wal, g, i, item);
        }
        if (item->file == WAL_AT_PAGE) {
            uint64_t end = wal_page_last(wal, i) < last ? wal_page_last(wal, i) : last;
            const struct wal_page *page = *wal_index_page(&g->index, i);
            wal_page_dies(wal, page, i, end);
            wal_index_count_saved(&g->index, i, -(int64_t)((end - i + 1) * page->place.row.saved));
            i = end;
        } else {
            if (item->run_entries > 0) {
                wal_index_count_saved(&g->index, i, -wal_item_saved_bytes(item));
            }
            wal_item_dead(wal, item);
        }
    }
    for (uint64_t i = first > g->recent.first ? first : g->recent.first; i <= last; i++) {
        recent_release(wal, g, i);
    }
}

/* Drop the entries above @last. */
void wal_group_drop_above(struct wal *wal, struct wal_group *g, uint64_t last)
{
    if (last < g->index.last && !MUTANT(PREFETCH_KEEPS_REPLACED)) {
        wal_read_cache_forget(g);
    }
    entries_die(wal, g, last + 1, UINT64_MAX);
    wal_index_truncate(&g->index, last);
}

/* Drop the entries below @first. */
void wal_group_drop_below(struct wal *wal, struct wal_group *g, uint64_t first)
{
    entries_die(wal, g, 0, first - 1);
    if (g->recent.first < first) {
        g->recent.first = first;
    }
    wal_index_trim(&g->index, first);
}

/* Drop all entries; the next index is @next. */
void wal_group_drop_all(struct wal *wal, struct wal_group *g, uint64_t next)
{
    wal_read_cache_forget(g); /* also those below the first index */
    wal_group_drop_above(wal, g, g->index.first - 1);
    wal_index_reset(&g->index, next);
    free(g->recent.ring);
    g->recent = (struct wal_recent){.first = UINT64_MAX};
}

/* ---- the cache of recent entries --------------------------------------------------------------------------------- */

static struct wal_fifo_item *fifo_at(const struct wal_fifo *fifo, size_t i)
{
    return &fifo->items[(fifo->begin + i) & (fifo->capacity - 1)];
}

static void fifo_push(struct wal *wal, struct wal_fifo *fifo, struct wal_fifo_item item)
{
    if (fifo->count == fifo->capacity) {
        size_t capacity = fifo->capacity == 0 ? 1024 : fifo->capacity * 2;
        struct wal_fifo_item *items = malloc(capacity * sizeof(items[0]));
        if (items == NULL) {
            wal_fatal_nomem(wal);
        }
        for (size_t i = 0; i < fifo->count; i++) {
            items[i] = *fifo_at(fifo, i);
        }
        free(fifo->items);
        fifo->items = items;
        fifo->capacity = capacity;
        fifo->begin = 0;
    }
    *fifo_at(fifo, fifo->count++) = item;
    fifo->cost += item.cost;
    wal_group_ref(item.group);
}

static void fifo_pop(struct wal_fifo *fifo)
{
    const struct wal_fifo_item *oldest = fifo_at(fifo, 0);

    assert(fifo->count > 0 && fifo->cost >= oldest->cost);
    fifo->cost -= oldest->cost;
    wal_group_unref(oldest->group);
    fifo->begin = (fifo->begin + 1) & (fifo->capacity - 1);
    fifo->count--;
}

static void fifo_free(struct wal_fifo *fifo)
{
    while (fifo->count > 0) {
        fifo_pop(fifo);
    }
    free(fifo->items);
}

void wal_cache_free(struct wal *wal)
{
    fifo_free(&wal->followed);
    fifo_free(&wal->served);
}

void wal_cache_applied(struct wal_group *g, uint64_t index, bool leading)
{
    g->applied = index;
    g->follows = !leading;
}

void wal_cache_push(struct wal *wal, struct wal_group *g, const struct entry *entry)
{
    if (g->follows && g->read_until_ms != 0 && env_now_ms(wal->env) >= g->read_until_ms) {
        g->read_until_ms = 0;
    }
    fifo_push(wal, g->follows && g->read_until_ms == 0 ? &wal->followed : &wal->served,
              (struct wal_fifo_item){g, entry->index, wal_cache_cost(entry)});
    wal->stats.cache_bytes += wal_cache_cost(entry);
}

/* The oldest entries have long left the CPU's cache, and so have their places in the rings. */
static void prefetch_victims(const struct wal_fifo *fifo)
{
    if (fifo->count > 2 * PREFETCH_VICTIMS) {
        const struct wal_fifo_item *near = fifo_at(fifo, PREFETCH_VICTIMS);
        const struct wal_fifo_item *far = fifo_at(fifo, 2 * PREFETCH_VICTIMS);
        const struct wal_recent *recent = &far->group->recent;
        prefetch_object(wal_cached(near->group, near->index), sizeof(struct entry));
        if (recent->ring != NULL) {
            prefetch(&recent->ring[far->index & (recent->capacity - 1)], 1);
        }
    }
}

/* The oldest item whose entry is still cached, if that entry is durable; else NULL. Replaced and trimmed entries have
 * left the cache already. It must not look into the index, which would unpack a whole chunk for each entry. */
static const struct wal_fifo_item *evictable(struct wal_fifo *fifo)
{
    while (fifo->count > 0) {
        const struct wal_fifo_item *oldest = fifo_at(fifo, 0);
        const struct wal_group *g = oldest->group;
        if (oldest->index >= g->recent.first && oldest->index <= g->index.last) {
            return oldest->index + g->n_unsynced > g->index.last ? NULL : oldest;
        }
        prefetch_victims(fifo);
        fifo_pop(fifo);
    }
    return NULL;
}

/* The entry that should leave a cache of @max_bytes next. NULL: none can. */
static const struct wal_fifo_item *next_victim(struct wal *wal, uint64_t max_bytes)
{
    const struct wal_fifo_item *followed = evictable(&wal->followed);
    const struct wal_fifo_item *served = evictable(&wal->served);

    if (followed == NULL || served == NULL) {
        return followed != NULL ? followed : served;
    }
    bool applied = followed->index <= followed->group->applied;
    uint64_t percent = applied ? WAL_CACHE_FOLLOWERS_PERCENT : WAL_CACHE_UNAPPLIED_PERCENT;
    return wal->followed.cost > max_bytes / 100 * percent ? followed : served;
}

/* A group's cached entries have no holes. So a victim takes the earlier ones with it, which may be in the other queue. */
static void evict(struct wal *wal, uint64_t max_bytes)
{
    const struct wal_fifo_item *victim;

    while ((victim = next_victim(wal, max_bytes)) != NULL && wal->stats.cache_bytes > max_bytes) {
        struct wal_group *g = victim->group;
        for (; g->recent.first <= victim->index; g->recent.first++) {
            recent_release(wal, g, g->recent.first);
        }
    }
}

void wal_cache_evict(struct wal *wal)
{
    evict(wal, wal->params.cache_max_bytes);
    wal_read_cache_evict(wal); /* new entries may have taken the spare memory */
}

void wal_cache_shrink(struct wal *wal, uint64_t max_bytes)
{
    wal_read_cache_expire(wal, 0);
    evict(wal, max_bytes < wal->params.cache_max_bytes ? max_bytes : wal->params.cache_max_bytes);
}

void wal_cache_forget(struct wal *wal, struct wal_group *g)
{
    for (uint64_t i = g->recent.first; i <= g->index.last; i++) {
        recent_release(wal, g, i);
    }
    g->recent.first = UINT64_MAX;
}

uint64_t wal_cached_first(const struct wal_group *g)
{
    return g->recent.first;
}

struct entry *wal_cached(const struct wal_group *g, uint64_t index)
{
    return wal_recent_at(&g->recent, g->index.last, index);
}
