#include "raft/wal/wal_invariants.h"

#include <stdlib.h>

#include "raft/wal/wal_internal.h"

/* The log's counters, counted again. */
struct recount {
    uint64_t *live_bytes; /* by slot */
    uint64_t cache_bytes;
    uint64_t waiting_bytes;
    int64_t other_refs; /* to the groups in the table, beyond those whose holders were found */
    bool has_pages_on_disk;
};

/* Coalescing leaves an entry to the cleaner while that empties its file. Of two copies under way, the index would take
 * the first and a replay the second, whose file may be dropped by then. */
static void check_coalescing(const struct wal *wal, const struct list *writes)
{
    list_for_each (node, writes) {
        struct wal_write *write = list_entry(node, struct wal_write, link);
        for (uint32_t i = 0; wal_write_impl(write)->op == WAL_OP_COPY && i < write->n_entries; i++) {
            const struct wal_copy *copy = container_of(write, struct wal_copy, write);
            if (copy->reason == WAL_COPY_COALESCES && wal_copy_counts(copy, i)) {
                assert(!wal->slots[copy->moves[i].from.file]->carrying);
            }
        }
    }
}

void wal_writer_check(struct wal *wal)
{
    const struct wal_flush *flush = &wal->flush;
    const struct wal_file *file = flush->running ? flush->file : wal->current;
    uint32_t n_eager = 0;

    /* I6: only the last flush can be torn, and peers are promised only a flush that a later one proves. */
    assert(file->synced_end == (flush->running ? flush->offset : file->end));
    assert(file->last.sequence == wal->chain.sequence && file->last.crc == wal->chain.crc);
    assert(wal_proven_flush(wal) + flush->running < wal->chain.sequence);
    assert(list_empty(&wal->completing) && (flush->running || list_empty(&flush->done)));
    assert(wal->next == NULL || (!wal->stalled && !wal->preparing && wal->next->sequence > file->sequence));
    list_for_each (node, &wal->queue) {
        const struct wal_write_impl *impl = wal_write_impl(list_entry(node, struct wal_write, link));
        assert(node == wal->queue.next || !impl->head_done); /* writes are encoded in order */
        n_eager += !wal_op_lazy(impl->op);
    }
    assert(n_eager == wal->n_eager);
    check_coalescing(wal, &wal->queue);
    check_coalescing(wal, &flush->done);
    /* A queue that waits for the next round of its disk is flushed then, even if nothing else happens. */
    assert(!wal->pace.is_delayed || wal->stalled || timer_active(&wal->pace.timer));
    /* Something is certain to write the records that nobody waits for, and the closing flush. */
    assert((wal->closed_off && list_empty(&wal->queue)) || n_eager > 0 || flush->running || wal->stalled ||
           timer_active(&wal->closing_timer));
}

/* Each entry is readable: from the cache until it is durable, and then from a file that is not being dropped (I9). */
static void check_entry(const struct wal *wal, const struct wal_group *g, uint64_t index, struct recount *sum)
{
    const struct wal_item *item = wal_index_at(&g->index, index);
    const struct wal_page *page = *wal_index_page(&g->index, index);
    const struct entry *cached = wal_cached(g, index);

    assert(page->index == &g->index);
    assert(page->last == wal_page_last(wal, index));
    assert(list_empty(&page->link) == (page->chunks == NULL)); /* or the saved index would have an old row of it */
    if (cached != NULL) {
        assert(cached->group == g->group && cached->index == index && cached->term == item->term);
        sum->cache_bytes += cached->length + WAL_CACHE_ENTRY_OVERHEAD;
    }
    if (item->file == WAL_AT_PAGE) {
        assert(page->place.file != NULL && page->place.file->durable);
        sum->has_pages_on_disk = true;
    } else if (item->file == WAL_AT_QUEUE) {
        assert(cached != NULL && wal->n_eager > 0);
    } else {
        assert(item->file < wal->n_slots && wal->slots[item->file] != NULL);
        const struct wal_file *file = wal->slots[item->file];
        assert(cached != NULL || item->position < file->synced_end);
        assert(page->file_min <= file->sequence && file->sequence <= page->file_max); /* or the cleaner misses it */
        sum->live_bytes[item->file] += wal_entry_size(item->length);
    }
}

/* The cache keeps what waits to be coalesced, and nothing else that has left its eviction queues. */
static void check_waiting(const struct wal_group *g, struct recount *sum)
{
    uint64_t bytes = 0;

    assert((g->waiting.first == 0) == list_empty(&g->waiting.link));
    assert(g->recent.first >= g->recent.evicted_end || g->recent.first == g->waiting.first);
    for (uint64_t index = g->waiting.first; index != 0 && index <= g->index.last; index++) {
        assert(wal_cached(g, index) != NULL);
        bytes += wal_cache_cost(wal_cached(g, index));
    }
    assert(bytes == g->waiting.bytes);
    sum->waiting_bytes += bytes;
}

static void check_group(const struct wal *wal, const struct wal_group *g, struct recount *sum)
{
    assert(g->index.first > 0 && g->index.first <= g->index.last + 1 && g->recent.first >= g->index.first);
    assert((g->now.flags & WAL_STATE_TOMBSTONE) == 0 || g->index.first > g->index.last);
    /* When nothing is queued, the next checkpoint says exactly what callers see. */
    if (list_empty(&wal->queue)) {
        assert(g->n_unsynced == 0 || wal->flush.running); /* or its entries never leave the cache */
        assert(!list_empty(&g->link) && g->logged.incarnation == g->now.incarnation);
        assert(g->logged.term == g->now.term && g->logged.vote == g->now.vote && g->logged.flags == g->now.flags);
        assert(g->logged.first == g->index.first && g->logged.last == g->index.last);
    }
    for (uint64_t index = g->index.first; index <= g->index.last; index++) {
        check_entry(wal, g, index, sum);
    }
    check_waiting(g, sum);
    sum->other_refs += (int64_t)g->refs - 1 - !list_empty(&g->link);
}

static void count_writes(struct wal *wal, const struct list *writes, struct recount *sum)
{
    list_for_each (node, writes) {
        struct wal_write *write = list_entry(node, struct wal_write, link);
        sum->other_refs -= write->group != NULL && wal_group_find(wal, write->group->group) == write->group;
        for (uint32_t i = 0; wal_write_impl(write)->op == WAL_OP_COPY && i < write->n_entries; i++) {
            const struct wal_item *to = &container_of(write, struct wal_copy, write)->moves[i].to;
            if (to->file != WAL_AT_NONE) { /* both places are live until the copy is durable */
                sum->live_bytes[to->file] += wal_entry_size(to->length);
            }
        }
    }
}

static void count_fifo(struct wal *wal, const struct wal_fifo *fifo, struct recount *sum)
{
    for (size_t i = 0; i < fifo->count; i++) {
        const struct wal_group *g = fifo->items[(fifo->begin + i) & (fifo->capacity - 1)].group;
        sum->other_refs -= wal_group_find(wal, g->group) == g;
    }
}

/* If a file counts too little as live, it is dropped with its entries; if too much, it is never freed (I8). */
static void check_files(const struct wal *wal, const struct recount *sum)
{
    bool is_exact = !sum->has_pages_on_disk && wal->paging.n_dying == 0;
    uint64_t total_bytes = wal->n_ready * wal->params.file_size_bytes + (wal->next != NULL ? wal->next->size : 0);
    uint64_t live_bytes = 0;

    for (uint32_t slot = 0; slot < wal->n_slots; slot++) {
        const struct wal_file *file = wal->slots[slot];
        if (file == NULL) {
            continue;
        }
        assert(is_exact ? file->live_bytes == sum->live_bytes[slot] : file->live_bytes >= sum->live_bytes[slot]);
        assert((file->live_bytes == 0) == (file->live_entries == 0));
        assert(file->live_entries == 0 || file->state == WAL_FILE_CURRENT || file->state == WAL_FILE_SEALED);
        assert((file->state == WAL_FILE_CURRENT) == (file->sequence >= wal->current->sequence));
        assert(!file->carrying || (wal->carry.active && file->state == WAL_FILE_SEALED));
        total_bytes += file->size;
        live_bytes += file->live_bytes;
    }
    assert(live_bytes == wal->stats.bytes_live);
    /* A job may still have a file that it retires. */
    assert(list_empty(&wal->job_list) ? total_bytes == wal->stats.bytes_total : total_bytes <= wal->stats.bytes_total);
}

void wal_check(struct wal *wal)
{
    struct recount sum = {.live_bytes = calloc(wal->n_slots, sizeof(uint64_t))};

    assert(sum.live_bytes != NULL);
    wal_writer_check(wal);
    for (const struct wal_group *g = wal->groups; g != NULL; g = g->hh.next) {
        check_group(wal, g, &sum);
    }
    count_writes(wal, &wal->queue, &sum);
    count_writes(wal, &wal->flush.done, &sum);
    count_fifo(wal, &wal->followed, &sum);
    count_fifo(wal, &wal->served, &sum);
    check_files(wal, &sum);
    wal_read_cache_check(wal);
    assert(sum.waiting_bytes == wal->coalescing.bytes);
    assert(sum.cache_bytes == wal->stats.cache_bytes);
    assert(sum.other_refs >= 0 && sum.other_refs <= wal->jobs); /* a job that reads a page holds one */
    free(sum.live_bytes);
}
