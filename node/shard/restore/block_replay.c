#include "node/shard/restore/block_replay.h"

#include <stdlib.h>

int block_entries_decode(const Cairn__Bucket__Block *block, struct buf *buf, const uint8_t *bytes,
                         struct block_entries *out)
{
    struct entry **items = (struct entry **)calloc((size_t)block->entries + 1, sizeof *items);
    int rv = items == NULL ? ERR_NOMEM : object_block_entries(block, buf, bytes, items);

    if (rv != 0) {
        free((void *)items);
        return rv;
    }
    *out = (struct block_entries){items, block->entries};
    return 0;
}

void block_entries_free(struct block_entries *entries)
{
    for (uint32_t i = 0; i < entries->n; i++) {
        entry_release(entries->items[i]);
    }
    free((void *)entries->items);
    *entries = (struct block_entries){0};
}

int block_replay_open(struct block_replay *r)
{
    restore_init(&r->restore);
    r->fsm = r->kind->new();
    return r->fsm == NULL ? ERR_NOMEM : 0;
}

void block_replay_close(struct block_replay *r)
{
    if (r->fsm != NULL) {
        restore_close(&r->restore);
        r->kind->free(r->fsm);
        r->fsm = NULL;
    }
}

int block_replay_add(struct block_replay *r, enum block_kind kind, const struct block_entries *entries)
{
    int rv = 0;

    for (uint32_t i = 0; i < entries->n && rv == 0; i++) {
        const struct entry *entry = entries->items[i];
        if (kind == BLOCK_ENTRIES) {
            rv = r->kind->apply(r->fsm, entry);
        } else if (kind == BLOCK_STATE && entry->kind == ENTRY_BATCH) {
            rv = restore_feed(&r->restore, r->kind, r->fsm, entry->data, entry->length);
        } else if (kind == BLOCK_STATE && !r->restore.done) {
            rv = ERR_MALFORMED; /* the snapshot's head, but parts are missing */
        }
    }
    return rv;
}
