/* The part of a move that writes packs. The cleaner (wal_carry.c) hands it the entries step by step.
 *
 * The order is: sync the packs, name them, switch the index, and only then drop the sources. The packs get sequences
 * just below that of the log file which was current when the move began. So they rank above their sources, and below
 * whatever replaces their entries meanwhile. Private to raft/wal. */
#ifndef CAIRN_WAL_PACKING_H
#define CAIRN_WAL_PACKING_H

#include "raft/wal/wal_internal.h"

enum wal_packing_stage {
    WAL_PACKING_LOADS,    /* it reads a scattered source into memory */
    WAL_PACKING_TAKES,    /* the entries */
    WAL_PACKING_SWITCHES, /* the packs are durable, and the index gets their places */
    WAL_PACKING_DONE,
    WAL_PACKING_FAILED, /* nothing has changed, and its files are deleted */
};

struct wal_packing *wal_packing_new(struct wal *wal); /* for wal->carry.choice; nullptr: out of memory */
void wal_packing_free(struct wal_packing *packing);   /* no job of it runs; nullptr is allowed */

enum wal_packing_stage wal_packing_stage(const struct wal_packing *packing);
bool wal_packing_is_working(const struct wal_packing *packing);   /* then it takes no other call */
struct buf *wal_packing_image(const struct wal_packing *packing); /* the source's bytes; nullptr: they are not loaded */
uint64_t wal_packing_unlisted_bytes(const struct wal_packing *packing); /* written, but in no file with a slot */

/* Compress and write wal->carry.pieces, which stay as they are until that has ended. */
void wal_packing_take(struct wal_packing *packing);
/* Do the next piece of work. In WAL_PACKING_TAKES, it means that no more entries come. */
void wal_packing_step(struct wal_packing *packing);

#endif
