/* Which encryption keys the segments of a shard's partitions have. Shard thread. */
#ifndef CAIRN_SHARD_TIER_KEYS_H
#define CAIRN_SHARD_TIER_KEYS_H

#include "node/shard/partition/partition_feature.h"
#include "proto/bucket/keyring.h"

/* Adds the segments of all replicas to @uses. The hub zeroes it, and frees uses.items. */
struct tier_keys_op {
    struct shard_op op;
    struct key_uses uses;
    int error; /* ERR_NOMEM */
};
void tier_keys_run(struct shard *shard, struct shard_op *op);

/* Appends to @text, which has room for @size bytes, the offsets whose segments have a key that this node lacks. */
void tier_keys_append_offsets(const struct partition *p, char *text, size_t size);

#endif
