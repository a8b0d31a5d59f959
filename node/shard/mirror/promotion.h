/* A feature of partitions: when the metadata says that a mirrored topic is promoted, the leader stops copying, aborts
 * the transactions that the source has left open, and admits writers (node/fsm/partition/follow.h). Each step follows
 * from the replicated state, so a new leader goes on where the old one was. */
#ifndef CAIRN_SHARD_PROMOTION_H
#define CAIRN_SHARD_PROMOTION_H

#include "node/shard/partition/partition_feature.h"

extern const struct partition_feature promotion_feature;

#endif
