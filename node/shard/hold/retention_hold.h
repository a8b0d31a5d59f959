/* Retention waits for the consumer groups in a topic's retention.hold.groups, and in GROUP.retry for that group.
 *
 * The leader deletes overdue records only directly after an answer from every one of the groups'
 * coordinators (node/service/hold). At all other times, it deletes only what exceeds retention.hold.max.bytes, and no
 * retries. So no offset is stored here, and a failover of either side can only delay a deletion. */
#ifndef CAIRN_SHARD_RETENTION_HOLD_H
#define CAIRN_SHARD_RETENTION_HOLD_H

#include "node/shard/partition/partition_feature.h"

/* The committed offsets of one of the groups. Submit it to each shard, for one group after the other. */
struct hold_offsets {
    struct shard_op op;
    uint64_t list_id; /* struct retention_hold: the list of groups that this is part of */
    uint32_t place;   /* of @group in that list */
    bool last;
    bool of_retries; /* the topic is the retry topic of @group. The list has only this group then */
    const char *group;
    struct hold_offset {
        uint64_t raft_group;
        int64_t committed; /* -1: none */
    } *items;
    uint32_t n;
};
void hold_offsets_run(struct shard *shard, struct shard_op *op);

extern const struct partition_feature hold_feature;

#endif
