/* The memory that all replicas of a node need for idempotent producers. At its limit, leaders refuse producers that
 * are new to their partition. None is forgotten for it (I3), and followers apply what was committed, so the replicas'
 * states stay equal. The shard's thread only. */
#ifndef CAIRN_SHARD_PRODUCER_MEMORY_H
#define CAIRN_SHARD_PRODUCER_MEMORY_H

#include <stdint.h>

#include "proto/base/err.h"

#define PRODUCER_STATE_BYTES 200 /* of one producer in one partition, with its part of the hash table */

struct partition;

void producer_memory_count(struct partition *p, uint32_t n_producers); /* that it has now */
/* Errors: ERR_NO_SPACE, with @text. */
int producer_memory_admits(const struct partition *p, int64_t producer_id, char *text) MUST_USE;

#endif
