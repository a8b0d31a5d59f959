/* Decides whether, and to which shard, replicas of this node can move. It works on one measurement of the shards, and
 * deducts the room of each replica that it has placed. Sets of shards have one bit for each. Hub thread. */
#ifndef CAIRN_SERVICE_DISK_PLAN_H
#define CAIRN_SERVICE_DISK_PLAN_H

#include "node/control/control.h"
#include "node/service/service.h"
#include "node/shard/partition/partition_lag.h"

/* What one shard has reported. */
struct disk_plan_shard {
    const struct shard_stats *stats; /* after shard_stats_divide_limits() */
    const struct replica_size *replicas;
    uint32_t n_replicas;
};

struct disk_plan_replica {
    struct replica_size size; /* when it is complete */
    int64_t held_bytes;       /* of size.disk_bytes, on @shard now */
    uint32_t shard;           /* SHARDS_MAX: it is not on this node yet */
};

struct disk_plan {
    struct service *service;
    uint32_t n_shards;
    uint32_t disk[SHARDS_MAX];          /* of each shard */
    uint32_t load[SHARDS_MAX];          /* replicas of each shard */
    int64_t room_bytes[SHARDS_MAX + 1]; /* of each disk, until it is nearly full */
    int64_t spare_bytes[SHARDS_MAX];    /* that each log keeps free: the most that one of its replicas needs */
    struct disk_plan_replica *largest;  /* all replicas, the largest first */
    struct disk_plan_replica *by_group;
    size_t n_replicas;
};

/* @shards has an item for each shard of the node. @leaders has the sizes of the partitions whose replicas here may be
 * incomplete or absent. Without it, a disk that is getting a copy has no room. Errors: ERR_NOMEM. */
int disk_plan_open(struct disk_plan *plan, struct service *s, const struct disk_plan_shard *shards,
                   const struct cluster_log_ends *leaders) MUST_USE;
void disk_plan_close(struct disk_plan *plan);

/* Sets @m->disk so that this node's replica of @p gets to one of @targets. @m->nodes may name new nodes for @p.
 * Errors, with @m->text: ERR_EXISTS it is there already, and @m->disk says where; ERR_NOT_FOUND this node has no such
 * replica; ERR_NO_SPACE; ERR_REFUSED it cannot be renewed. */
int disk_plan_place(struct disk_plan *plan, const struct metadata_partition *p, uint32_t targets,
                    struct control_move *m) MUST_USE;

/* Writes the command that moves the largest possible replica from @shards to another disk. False: all that can move
 * have less than @least_bytes together. */
bool disk_plan_advise(struct disk_plan *plan, uint32_t shards, int64_t least_bytes, char *command, size_t size);

#endif
