/* Proposals of a partition's leader that no request waits for: the applied state shows their outcome.
 * Errors: ERR_NOMEM, and those of group_propose(). */
#ifndef CAIRN_SHARD_PARTITION_TRANSACTION_H
#define CAIRN_SHARD_PARTITION_TRANSACTION_H

#include "node/shard/partition/partition.h"

/* Propose a command. Takes over @entry, also after an error; NULL counts as ERR_NOMEM. */
int partition_propose(struct partition *p, struct entry *entry) MUST_USE;

/* Write the marker of an open transaction. Unlike struct partition_marker, it also works in a partition that follows.
 */
int partition_end_transaction(struct partition *p, const struct transaction *open, bool commit) MUST_USE;

#endif
