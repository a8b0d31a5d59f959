/* Partitions that were added with --keep-order are held: they take records, but serve none until a command releases
 * them. node/service/hold/README.md explains when that happens. */
#ifndef CAIRN_FSM_PARTITION_HOLD_H
#define CAIRN_FSM_PARTITION_HOLD_H

#include "node/fsm/metadata/metadata_fsm.h"

#define HOLD_GROUP_NAMES_MAX_BYTES 16384
#define HOLD_WAIT_MIN_MS 1000
#define HOLD_WAIT_MAX_MS 86400000

static inline bool metadata_is_held(const struct metadata_topic *t, uint32_t partition)
{
    return t->hold != NULL && partition >= t->hold->first;
}

/* Whether @t may grow to @total partitions with @hold. Errors, with @text (ERRMSG_SIZE): ERR_INVALID_PARTITIONS,
 * ERR_INVALID, and those of metadata_fsm_require(). */
int partition_hold_check(const struct metadata_fsm *m, const struct metadata_topic *t, uint32_t total,
                         const Cairn__Native__PartitionHold *hold, char *text) MUST_USE;

/* ---- for the state machine ---- */

/* Holds the partitions that the command at @index is about to add. Errors: ERR_NOMEM. */
int partition_hold_begin(struct metadata_topic *t, const Cairn__Native__PartitionHold *hold, uint64_t index) MUST_USE;
uint32_t partition_hold_digest(const struct metadata_topic *t, uint32_t crc);

#endif
