/* Lets a node get more shards, and so more disks, at a start.
 *
 * A start with more shards first stores their number (identity.c), then creates their logs, and records the uuids of
 * these before any replica runs. So a log that is not recorded has never held a replica. Hub thread. */
#ifndef CAIRN_CLUSTER_GROWTH_H
#define CAIRN_CLUSTER_GROWTH_H

#include "node/cluster/identity.h"

struct shards;

/* After recovery, before identity_check_wals(): make the logs that this start adds ready to be recorded.
 * Errors, with @errmsg (ERRMSG_SIZE): ERR_CONFIG one of them holds replicas, so the identity is an old copy. */
int growth_prepare_logs(const struct identity *id, struct shards *set, char *errmsg) MUST_USE;

#endif
