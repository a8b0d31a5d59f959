/* A group's first small batch, and all entries after it, wait in the cache. They are due when they fill a run, when
 * they are old, or when all groups together hold too much of the cache. The next flush then takes their copies along,
 * so this needs no read, and under load no sync of its own.
 *
 * It is only an optimization. Whenever memory, space or bandwidth is short, entries stop waiting and stay where they
 * are, and the cleaner sorts them later. */
#include "raft/wal/wal_coalesce.h"

#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/wal/wal_internal.h"

/* Consecutive entries of one page of the index, with their places. */
struct stretch {
    struct entry *entries[WAL_PAGE_CHUNKS * WAL_CHUNK_ITEMS];
    struct wal_item items[WAL_PAGE_CHUNKS * WAL_CHUNK_ITEMS];
    uint32_t n;
    uint32_t runs;  /* in which they lie on disk */
    uint64_t bytes; /* of their records */
    uint64_t cache_bytes;
};

static uint64_t run_bytes(const struct wal *wal)
{
    return wal->params.tuning.small_pages ? WAL_COALESCE_SMALL_RUN_BYTES : WAL_COALESCE_RUN_BYTES;
}

static struct wal_group *first_of(const struct list *groups)
{
    return list_empty(groups) ? NULL : list_entry(groups->next, struct wal_group, waiting.link);
}

void wal_coalesce_init(struct wal *wal)
{
    list_init(&wal->coalescing.filling);
    list_init(&wal->coalescing.due);
    wal->coalescing.allowed_bytes = WAL_COALESCE_STEP_BYTES;
}

/* ---- waiting ----------------------------------------------------------------------------------------------------- */

static void wait_for_more(struct wal *wal, struct wal_group *g)
{
    g->waiting.due_index = 0;
    g->waiting.since_ms = env_now_ms(wal->env);
    list_remove(&g->waiting.link);
    list_push_back(&wal->coalescing.filling, &g->waiting.link);
}

static void make_due(struct wal *wal, struct wal_group *g)
{
    g->waiting.due_index = g->index.last;
    list_remove(&g->waiting.link);
    list_push_back(&wal->coalescing.due, &g->waiting.link);
}

void wal_coalesce_add(struct wal *wal, struct wal_group *g, const struct entry *entry)
{
    if (g->waiting.first == 0) {
        /* Only batches are read again by consumers. */
        if (entry->length >= wal_long_run_bytes(wal) || entry->kind != ENTRY_BATCH ||
            wal->params.tuning.sort_after_ms == 0) {
            return;
        }
        g->waiting.first = entry->index;
        wait_for_more(wal, g);
    }
    g->waiting.bytes += wal_cache_cost(entry);
    wal->coalescing.bytes += wal_cache_cost(entry);
    if (g->waiting.due_index == 0 && g->waiting.bytes >= run_bytes(wal)) {
        make_due(wal, g);
    }
}

/* Entries of @cache_bytes stop waiting. @n of them were the first that waited. */
static void subtract(struct wal *wal, struct wal_group *g, uint32_t n, uint64_t cache_bytes)
{
    assert(g->waiting.bytes >= cache_bytes);
    g->waiting.bytes -= cache_bytes;
    wal->coalescing.bytes -= cache_bytes;
    g->waiting.first += n;
    if (g->waiting.bytes == 0) {
        g->waiting.first = 0;
        list_remove(&g->waiting.link);
    }
}

void wal_coalesce_remove(struct wal *wal, struct wal_group *g, const struct entry *entry)
{
    if (g->waiting.first == 0 || entry->index < g->waiting.first) {
        return;
    }
    subtract(wal, g, entry->index == g->waiting.first, wal_cache_cost(entry));
}

/* For the entries before @end. */
static void stop_waiting(struct wal *wal, struct wal_group *g, uint64_t end)
{
    while (g->waiting.first != 0 && g->waiting.first < end) {
        wal_coalesce_remove(wal, g, wal_cached(g, g->waiting.first));
    }
    wal_cache_release_evicted(wal, g);
}

void wal_coalesce_limit(struct wal *wal, uint64_t cache_bytes)
{
    const struct wal_coalescing *c = &wal->coalescing;

    while (c->bytes > cache_bytes / 2) {
        stop_waiting(wal, first_of(list_empty(&c->due) ? &c->filling : &c->due), UINT64_MAX);
    }
}

/* The rate rises in steps. Producers that send as fast as they can must first reach the load that shows it, and
 * would not if each of their bytes were written twice from the start. A saturated log keeps a small share for tiny
 * runs, so that a slow topic stays readable beside a busy one. */
static uint64_t next_allowed_bytes(const struct wal *wal)
{
    if (wal_is_saturated(wal)) {
        return wal->appended_bytes / WAL_COALESCE_BUSY_SHARE;
    }
    return 2 * wal->coalescing.written_bytes + WAL_COALESCE_STEP_BYTES;
}

/* A group with only a few entries waits on: they are served from the cache, and later ones make their run longer. */
void wal_coalesce_tick(struct wal *wal)
{
    struct wal_coalescing *c = &wal->coalescing;
    uint64_t age_ms = MIN(WAL_COALESCE_AGE_MS, wal->params.tuning.sort_after_ms);
    struct wal_group *g;

    c->allowed_bytes = next_allowed_bytes(wal);
    c->bytes_per_s = c->written_bytes * 1000 / WAL_TICK_MS;
    c->written_bytes = 0;
    while ((g = first_of(&c->filling)) != NULL && env_now_ms(wal->env) >= g->waiting.since_ms + age_ms) {
        if (g->index.last + 1 - g->waiting.first >= WAL_COALESCE_AGED_ENTRIES) {
            make_due(wal, g);
        } else {
            wait_for_more(wal, g);
        }
    }
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

static bool is_durable(const struct wal *wal, const struct wal_item *item)
{
    return item->file == WAL_AT_PAGE ||
           (item->file < WAL_AT_PAGE && item->position < wal->slots[item->file]->synced_end);
}

/* The cleaner and repairs copy the entries of such files. Of two copies under way, the index would take the first and
 * a replay the second. */
static bool is_copied_by_others(const struct wal_file *file)
{
    return (file->carrying || file->rotten) && !MUTANT(COALESCE_BESIDE_CLEANER);
}

static bool may_copy(const struct wal *wal, const struct wal_item *item)
{
    return item->file != WAL_AT_PAGE && item->length < wal_long_run_bytes(wal) &&
           !is_copied_by_others(wal->slots[item->file]);
}

/* A gap that is small beside the entry, such as the padding of a flush, costs a reader little. */
static bool begins_run(const struct stretch *s, uint32_t i)
{
    if (i == 0 || s->items[i].file != s->items[i - 1].file) {
        return true;
    }
    uint64_t end = s->items[i - 1].position + wal_entry_size(s->items[i - 1].length);

    return s->items[i].position < end || s->items[i].position > end + s->items[i].length / 2;
}

/* From the first entry that waits, as far as they can be copied. */
static void find_stretch(const struct wal *wal, const struct wal_group *g, struct stretch *s)
{
    uint64_t last = MIN(g->index.last, wal_page_last(wal, g->waiting.first));

    s->n = 0;
    s->runs = 0;
    s->bytes = 0;
    s->cache_bytes = 0;
    for (uint64_t i = g->waiting.first; i <= last && s->bytes < WAL_READ_RUN_MAX; i++) {
        const struct wal_item *item = wal_index_at(&g->index, i);
        if (!is_durable(wal, item) || !may_copy(wal, item)) {
            break;
        }
        s->bytes += wal_entry_size(item->length);
        s->cache_bytes += item->length + WAL_CACHE_ENTRY_OVERHEAD;
        s->entries[s->n] = wal_cached(g, i);
        s->items[s->n] = *item;
        s->runs += begins_run(s, s->n);
        s->n++;
    }
}

static bool is_worth_copying(const struct wal *wal, const struct stretch *s)
{
    return s->runs >= WAL_COALESCE_RUNS_MIN && s->bytes / s->runs < wal_long_run_bytes(wal);
}

/* I8: each copy leaves as many dead bytes behind. They must never be the reason for a warning, or for a full log. */
static bool has_room(const struct wal *wal, uint64_t bytes, enum wal_level level)
{
    struct wal_space space;

    wal_space(wal, &space);
    return space.used_bytes + wal->queue_bytes + bytes <= space.limit_bytes / 100 * level || MUTANT(COALESCE_FILLS_LOG);
}

/* Tiny runs save the most requests for each byte that is written, so they are the last to be skipped. */
static bool can_afford(const struct wal *wal, const struct stretch *s)
{
    if (wal->coalescing.written_bytes + s->bytes > wal->coalescing.allowed_bytes) {
        return false;
    }
    if (s->bytes / s->runs < wal_long_run_bytes(wal) / WAL_COALESCE_TINY_SHARE) {
        return has_room(wal, s->bytes, WAL_LEVEL_COALESCE);
    }
    return !wal_is_saturated(wal) && has_room(wal, s->bytes, WAL_LEVEL_TINY_RUNS);
}

static void leave_to_cleaner(struct wal *wal, const struct stretch *s)
{
    for (uint32_t i = 0; i < s->n && !MUTANT(COALESCE_FORGETS_SKIPPED); i++) {
        wal->slots[s->items[i].file]->skipped_runs += begins_run(s, i);
    }
}

static void copy_done(void *data)
{
    struct wal_group *g = data; /* the copy has a reference */
    struct wal_coalescing *c = &g->index.wal->coalescing;

    assert(g->waiting.copies > 0 && c->copies >= g->waiting.copies);
    g->waiting.copies--;
    c->copies--;
}

/* Returns the bytes that it has queued. */
static uint64_t copy_stretch(struct wal *wal, struct wal_group *g, const struct stretch *s)
{
    struct wal_coalescing *c = &wal->coalescing;

    if (!is_worth_copying(wal, s)) {
        return 0;
    }
    if (!can_afford(wal, s) || wal_copy_start(g, s->entries, s->items, s->n, WAL_COPY_COALESCES, copy_done, g) != 0) {
        leave_to_cleaner(wal, s);
        return 0;
    }
    wal_spare_note_rewrite(wal, s->bytes);
    c->written_bytes += s->bytes;
    c->is_paused = true;
    c->copies++;
    g->waiting.copies++;
    return s->bytes;
}

/* Deals with the durable entries that wait. Returns the bytes that it has queued. */
static uint64_t coalesce_group(struct wal *wal, struct wal_group *g)
{
    uint64_t bytes = 0;
    struct stretch s;

    while (g->waiting.first != 0 && bytes < WAL_READ_RUN_MAX &&
           is_durable(wal, wal_index_at(&g->index, g->waiting.first))) {
        find_stretch(wal, g, &s);
        if (s.n == 0) {
            stop_waiting(wal, g, g->waiting.first + 1);
            continue;
        }
        bytes += copy_stretch(wal, g, &s);
        subtract(wal, g, s.n, s.cache_bytes); /* as a whole, because the entries have left the CPU's cache */
        wal_cache_release_evicted(wal, g);
    }
    if (g->waiting.bytes >= run_bytes(wal)) {
        make_due(wal, g);
    } else if (g->waiting.first != 0) {
        wait_for_more(wal, g);
    }
    return bytes;
}

/* NULL: there is none, or its entries are not durable yet. */
static struct wal_group *next_due(struct wal *wal)
{
    struct wal_coalescing *c = &wal->coalescing;

    if (list_empty(&c->due) && c->bytes > wal->params.cache_max_bytes / WAL_COALESCE_CACHE_SHARE) {
        make_due(wal, first_of(&c->filling));
    }
    struct wal_group *g = first_of(&c->due);
    if (g == NULL) {
        return NULL;
    }
    /* Entries may have been trimmed or replaced since. */
    uint64_t index = MIN(MAX(g->waiting.due_index, g->waiting.first), g->index.last);
    return is_durable(wal, wal_index_at(&g->index, index)) ? g : NULL;
}

/* One run or so at a time, so that no append waits for a much larger flush; more only if that does not keep up. Copies
 * get a flush of their own only when the log is idle, because a producer that waits for each acknowledgement would run
 * into it. */
void wal_coalesce_start(struct wal *wal)
{
    uint64_t bytes = 0;
    struct wal_group *g;

    if (wal->coalescing.bytes == 0 || wal->coalescing.is_paused || (wal->n_eager == 0 && !wal->closed_off) ||
        wal->closing) {
        return;
    }
    uint64_t bytes_max = run_bytes(wal) / 2;

    if (wal->coalescing.bytes > wal->params.cache_max_bytes / WAL_COALESCE_CACHE_SHARE) {
        bytes_max = MAX(bytes_max, 4 * wal->queue_bytes);
    }
    while (bytes < bytes_max && (g = next_due(wal)) != NULL) {
        bytes += coalesce_group(wal, g);
    }
}

/* The cleaner chooses files, and the index is saved, only while no copy is under way. Both have had their turn. */
void wal_coalesce_turn_end(struct wal *wal)
{
    if (wal->coalescing.copies == 0) {
        wal->coalescing.is_paused = false;
    }
}
