/* Stores the offsets of a consumer group that come from a mirror's source or from a backup (ImportOffsets in
 * proto/native/command.proto). */
#ifndef CAIRN_SHARD_COORDINATOR_IMPORT_H
#define CAIRN_SHARD_COORDINATOR_IMPORT_H

#include "node/shard/coordinator/coordinator_replica.h"

/* Errors: ERR_NOT_COORDINATOR, ERR_LEADER_NOT_READY, ERR_NOMEM, ERR_TOO_BIG; ERR_BUSY also if there are too many groups
 * or offsets; ERR_GROUP_NOT_FOUND a share group has this name; ERR_INVALID, ERR_INVALID_GROUP. The op may be repeated
 * after any of them. */
struct coordinator_import {
    struct shard_op op;
    uint64_t group;                         /* internal group */
    Cairn__Command__ImportOffsets *offsets; /* borrowed until op.done */
    int error;
    struct group_proposal proposal;
};
void coordinator_import_run(struct shard *shard, struct shard_op *op);

/* For the replica: its own proposal @own was applied with @reply. Does nothing unless that is an import. */
void coordinator_import_applied(struct group_proposal *own, const struct consumer_groups_reply *reply);

#endif
