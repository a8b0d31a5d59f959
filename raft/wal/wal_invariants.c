#include "raft/wal/wal_invariants.h"

#include <stdlib.h>

#include "raft/wal/wal_packing.h"

/* The log's counters, counted again. */
struct recount {
    uint64_t *live_bytes; /* by slot */
    uint64_t cache_bytes;
    int64_t other_refs; /* to the groups in the table, beyond those whose holders were found */
    bool has_pages_on_disk;
};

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
        assert((item->run_entries > 0) == file->is_pack);
        sum->live_bytes[item->file] += wal_item_bytes(item);
    }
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
    int64_t saved_bytes = 0;
    for (size_t p = 0; p < g->index.count; p++) {
        saved_bytes += g->index.pages[p]->saved_bytes;
    }
    assert(saved_bytes == g->index.saved_bytes);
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

    total_bytes += wal->account.leaving_bytes + wal_packing_unlisted_bytes(wal->carry.packing);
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
    assert(total_bytes == wal->stats.bytes_total);
}

/* No file promises more than its dead entries, its padding and what its sample has shown. */
static void check_account(const struct wal *wal)
{
    const struct wal_account *a = &wal->account;
    uint64_t dead_bytes = 0;
    uint64_t packable_bytes = 0;
    uint64_t queue_bytes = 0;
    uint64_t files = 0;
    uint64_t packs = 0;

    for (uint32_t slot = 0; slot < wal->n_slots; slot++) {
        const struct wal_file *file = wal->slots[slot];
        if (file == NULL) {
            continue;
        }
        assert(file->packable_bytes <= file->dead_bytes);
        assert(file->dead_bytes <= file->size);
        assert(file->dead_bytes == 0 || file->sampled_bytes > 0 || file->dead_bytes + file->live_bytes <= file->size);
        dead_bytes += file->dead_bytes;
        packable_bytes += file->packable_bytes;
        files++;
        packs += file->is_pack;
    }
    list_for_each (node, &wal->queue) {
        struct wal_write *write = list_entry(node, struct wal_write, link);
        queue_bytes += wal_record_size(sizeof(struct wal_disk_state));
        for (uint32_t i = wal_write_impl(write)->cursor; i < write->n_entries; i++) {
            queue_bytes += wal_entry_size(write->entries[i]->length);
        }
    }
    assert(dead_bytes == a->dead_bytes);
    assert(packable_bytes == a->packable_bytes);
    assert(files == wal->stats.files);
    assert(packs == wal->stats.packs);
    assert(queue_bytes == wal->queue_bytes);
    assert(queue_bytes <= wal_own_usage(wal).reserved_bytes); /* a queued write has its space */
    assert(wal->carry.packing != NULL || a->moving_bytes + a->moved_bytes == 0);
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
    for (uint32_t i = 0; i < wal->carry.n_pieces; i++) {
        const struct wal_group *g = wal->carry.pieces[i].group;
        sum.other_refs -= wal_group_find(wal, g->group) == g;
    }
    check_files(wal, &sum);
    check_account(wal);
    wal_read_cache_check(wal);
    assert(sum.cache_bytes == wal->stats.cache_bytes);
    assert(sum.other_refs >= 0 && sum.other_refs <= wal->jobs); /* a job that reads a page holds one */
    free(sum.live_bytes);
}
