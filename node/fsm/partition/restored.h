/* A partition that was restored from a backup has the source's state, which names things of the source cluster. The
 * command PartitionRestored follows the source's last entry, and translates them. */
#ifndef CAIRN_FSM_RESTORED_H
#define CAIRN_FSM_RESTORED_H

#include "node/fsm/partition/partition_fsm.h"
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

#endif
