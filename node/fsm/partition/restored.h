/* A partition that was restored from a backup has the source's state, which names things of the source cluster. The
 * command PartitionRestored follows the source's last entry, and translates them. */
#ifndef CAIRN_FSM_RESTORED_H
#define CAIRN_FSM_RESTORED_H

#include "node/fsm/partition/partition_fsm.h"
#include "node/fsm/tier/tier_state.h"
#include "proto/native/restore.pb-c.h"

struct entry *restored_entry(Cairn__Native__PartitionRestored *command); /* NULL: out of memory */
/* Errors: ERR_MALFORMED, ERR_NOMEM. */
int restored_apply(struct partition_fsm *p, const Cairn__Native__PartitionRestored *command) MUST_USE;

/* Like partition_fsm_apply(), but it forgets the values of once.by. For a scratch state, which has no sealed files to
 * move them to. */
int restored_apply_without_once(struct partition_fsm *p, const struct entry *entry) MUST_USE;
bool restored_needs_once(const struct partition_fsm *p, const struct entry *entry); /* that would forget something */

/* The source's replicas went on compacting after the full copy was made, and then forgot their aborted transactions.
 * But the backup still has those records. So if *@entry says that the replicas have cleaned further than in @p, it is
 * replaced by one that does not. Errors: ERR_NOMEM. */
int restored_hold_marks(const struct partition_fsm *p, struct entry **entry) MUST_USE;

/* The segments of a tiered partition whose later entries are lost (node/service/restore/restore_history.c). */
struct restored_history {
    uint64_t epoch;
    uint64_t term; /* no batch in them has a higher leader epoch */
    int64_t log_start;
    struct tier_segment *segments; /* they continue the state's list, or begin at @log_start. Without bytes_end */
    size_t n;
    const struct segment_footer *last_footer; /* NULL: the last segment is damaged */
};
/* Moves a scratch state to the end of @history, and all its records to the bucket. It forgets its producers and the
 * values of once.by, which are out of date. An aborted transaction whose marker is beyond the end stays open, so that
 * it gets a new one. Errors: ERR_MALFORMED, ERR_NOMEM. */
int restored_add_history(struct partition_fsm *p, const struct restored_history *history) MUST_USE;

#endif
