/* Rebuilds a scratch state machine from the blocks of one group in a backup. */
#ifndef CAIRN_SHARD_BLOCK_REPLAY_H
#define CAIRN_SHARD_BLOCK_REPLAY_H

#include "node/fsm/snapshot.h"
#include "proto/bucket/object.h"

/* The caller sets the first field, and zeroes the rest. */
struct block_replay {
    const struct fsm_kind *kind;
    void *fsm; /* after block_replay_open() */
    struct restore restore;
};

/* The entries of a block. */
struct block_entries {
    struct entry **items;
    uint32_t n;
};
/* Errors: those of object_block_entries(); there is nothing to free. */
int block_entries_decode(const Cairn__Bucket__Block *block, struct buf *buf, const uint8_t *bytes,
                         struct block_entries *out) MUST_USE;
void block_entries_free(struct block_entries *entries);

int block_replay_open(struct block_replay *r) MUST_USE; /* Errors: ERR_NOMEM */
void block_replay_close(struct block_replay *r);        /* also if it is not open */
/* Errors: ERR_MALFORMED, ERR_CORRUPT, ERR_VERSION, ERR_NOMEM. */
int block_replay_add(struct block_replay *r, enum block_kind kind, const struct block_entries *entries) MUST_USE;

#endif
