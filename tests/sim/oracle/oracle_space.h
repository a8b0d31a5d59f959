/* Liveness of the account of space: a writer for which there is room beside the live data does not wait for long, and
 * no producer waits for the cleaner for longer than the manual says. */
#ifndef CAIRN_SIM_ORACLE_SPACE_H
#define CAIRN_SIM_ORACLE_SPACE_H

#include "raft/wal/wal_account.h"

struct oracle;
struct shard;

struct seen_writer {
    uint64_t bytes;     /* the least that was refused */
    uint64_t asked_ms;  /* when that last happened; 0: nobody waits */
    uint64_t waited_ms; /* while the live data left room for it */
};

/* Of one shard. Times are those of its own clock. */
struct seen_space {
    uint64_t start;     /* tells the starts of its log apart */
    uint64_t looked_ms; /* when the waits were last counted */
    struct seen_writer writers[WAL_FOR_METADATA];
    uint64_t held_group; /* this partition's first waiting batch is watched; 0: none */
    uint64_t held_batch; /* what tells that from the next one */
    uint64_t held_ms;
    uint64_t packs;
};

void oracle_check_space(struct oracle *o, unsigned i, struct shard *shard); /* in each turn of node @i */

#endif
