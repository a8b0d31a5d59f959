/* Writes entries again that the log has already: for the cleaner, for repair, and at a start. Until the
 * copy is durable, reads use the old place. */
#include <stdlib.h>

#include "proto/base/prefetch.h"
#include "raft/wal/wal_internal.h"

void wal_copy_free(struct wal_copy *copy)
{
    for (uint32_t i = 0; i < copy->write.n_entries; i++) {
        entry_release(copy->write.entries[i]);
    }
    assert(copy->wal->n_copies > 0);
    copy->wal->n_copies--;
    free(copy->write.entries);
    free(copy);
}

bool wal_copy_counts(const struct wal_copy *copy, uint32_t i)
{
    const struct wal_item *item = wal_index_at(&copy->write.group->index, copy->write.entries[i]->index);

    return item != NULL && item->file == copy->moves[i].from.file && item->position == copy->moves[i].from.position;
}

void wal_copy_settle(struct wal_copy *copy, uint32_t i)
{
    struct wal_move *move = &copy->moves[i];

    if (move->to.file == WAL_AT_NONE) {
        return;
    }
    /* The copy is durable. Only recovery syncs later, but before anybody reads. */
    assert(!copy->wal->started || move->to.position < copy->wal->slots[move->to.file]->synced_end);
    if (!wal_copy_counts(copy, i)) {
        wal_purge_taint(copy->wal, copy->wal->slots[move->to.file]->sequence);
        wal_item_dead(copy->wal, &move->to);
    } else if (wal_index_move(&copy->write.group->index, copy->write.entries[i]->index, &move->to) == 0) {
        wal_item_dead(copy->wal, &move->from);
    } else {
        wal_fatal_nomem(copy->wal);
    }
    move->to.file = WAL_AT_NONE;
}

static void copy_written(struct wal_write *write)
{
    struct wal_copy *copy = container_of(write, struct wal_copy, write);
    void (*done)(void *data) = copy->done;
    void *data = copy->data;

    for (uint32_t i = 0; i < write->n_entries; i++) {
        wal_copy_settle(copy, i);
    }
    wal_copy_free(copy);
    if (done != NULL) {
        done(data);
    }
}

/* The page of entry @i stays in memory until the index is saved, which waits for all copies. */
static int hold_page(struct wal_group *g, uint64_t i)
{
    struct wal_page *page = wal_index_at(&g->index, i) == NULL ? NULL : *wal_index_page(&g->index, i);
    int rv = page == NULL ? 0 : wal_page_need(g->index.wal, page);

    if (page != NULL && rv == 0) {
        wal_page_unplace(g->index.wal, page);
    }
    return rv;
}

int wal_copy_start(struct wal_group *g, struct entry *const *entries, const struct wal_item *from, uint32_t n,
                   void (*done)(void *data), void *data)
{
    struct wal_copy *copy = calloc(1, sizeof(*copy) + n * sizeof(copy->moves[0]));
    struct entry **own = malloc(n * sizeof(*own));

    if (copy == NULL || own == NULL || hold_page(g, entries[n - 1]->index) != 0) {
        free(own);
        free(copy);
        return ERR_NOMEM;
    }
    for (uint32_t i = 0; i < n; i++) { /* an atomic operation would wait for each entry alone */
        prefetch_object(entries[i], sizeof(struct entry));
    }
    for (uint32_t i = 0; i < n; i++) {
        own[i] = entry_acquire(entries[i]);
        copy->moves[i] = (struct wal_move){.from = from[i], .to.file = WAL_AT_NONE};
    }
    copy->write = (struct wal_write){.group = g, .entries = own, .n_entries = n, .done = copy_written};
    copy->wal = g->index.wal;
    copy->done = done;
    copy->data = data;
    copy->wal->n_copies++;
    wal_enqueue(copy->wal, &copy->write, WAL_OP_COPY);
    return 0;
}

int wal_rewrite(struct wal *wal, struct wal_group *g, struct entry *entry, void (*done)(void *data), void *data)
{
    const struct wal_item *kept = hold_page(g, entry->index) == 0 ? wal_index_at(&g->index, entry->index) : NULL;
    struct wal_item item;

    if (kept == NULL || kept->term != entry->term || kept->length != entry->length || kept->kind != entry->kind ||
        entry->group != g->group) {
        return ERR_NOT_FOUND;
    }
    item = *kept;
    /* Of two copies under way, the index would take the first and a replay the second. */
    if (wal->closing || item.file == WAL_AT_QUEUE || wal->slots[item.file]->carrying) {
        return ERR_BUSY;
    }
    wal_file_rotten(wal, wal->slots[item.file], "an entry", item.position);
    return wal_copy_start(g, &entry, &item, 1, done, data);
}
