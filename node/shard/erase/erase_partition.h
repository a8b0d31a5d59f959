/* A partition's part in the first step of a round. The shard's thread only. */
#ifndef CAIRN_SHARD_ERASE_PARTITION_H
#define CAIRN_SHARD_ERASE_PARTITION_H

#include "node/shard/erase/erase.h"

struct partition;

/* The command that this replica should propose as the leader, or NULL. */
struct entry *erase_partition_command(struct partition *p, const struct erase_rounds *rounds);
/* Begins whatever the replica needs to become clean for @rounds->newest, and returns what it waits for. */
enum erase_reason erase_partition_step(struct partition *p, const struct erase_rounds *rounds);
/* For a clean replica: see erase_poll.once_ms. */
int64_t erase_partition_once_ms(const struct partition *p);

#endif
