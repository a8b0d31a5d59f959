/* Moves replicas of this node to another of its disks or shards. It only stores the goals; each partition's leader then
 * renews the replica (node/control/move_plan.h). Sets of shards have one bit for each. */
#ifndef CAIRN_SERVICE_DISKS_H
#define CAIRN_SERVICE_DISKS_H

#include "node/service/admin/service_move.h"
#include "node/shard/shard_stats.h"

struct replica_size;

/* The caller embeds it, zeroed. After @move.done it calls service_disks_close(). */
struct service_disks {
    /* Each move names a partition by its topic, and may have nodes. Errors of a move: those of service_move() and of
     * disk_plan_place(). So ERR_EXISTS says that the replica is where it should be. */
    struct service_move move;
    const uint32_t *targets; /* for each move: the shards of which one is to get the replica */
    uint32_t sources;        /* not 0: the service makes a move for each replica on these shards, to @targets[0] */
    bool remembers;          /* if this node lacks a replica, the move fails, but its targets count for the next one */
    /* results */
    int error;        /* no move was looked at */
    uint32_t omitted; /* replicas on @sources beyond SERVICE_MOVES_MAX */
    /* used by the service */
    const struct service_context *ctx;
    struct disks_shard {
        struct shard_stats_op stats;
        struct replica_size *replicas;
        uint32_t n_replicas;
        struct service_disks *disks;
    } shards[SHARDS_MAX];
    uint32_t n_shards;
    struct cluster_log_ends leaders;
    uint32_t pending;
    char (*names)[METADATA_NAME_MAX + 1];
};

/* @d->move.done runs exactly once, never inside the call. */
void service_disks_move(struct service *s, const struct service_context *ctx, struct service_disks *d);
void service_disks_close(struct service_disks *d);

/* The shards in the directory @path, which has @size bytes. 0: this node has no log there. */
uint32_t service_disks_shards(const struct service *s, const char *path, size_t size);
uint32_t service_disks_shards_with_room(const struct service *s);

/* See control_replica_is_copying(). */
bool service_replica_is_copying(const struct service *s, const struct metadata_partition *p,
                                const struct metadata_replica *r);

/* Where this node's replica of a partition is. Each member is a bit for one shard, or 0. */
struct service_replica_place {
    uint32_t shard;  /* now */
    uint32_t source; /* of a move between disks. 0 also if the node has restarted during the copy */
    uint32_t target;
};
struct service_replica_place service_replica_place(const struct service *s, const struct metadata_partition *p);

/* cluster_log_ends() for @ask, of whose ends only the groups are set. It sorts them with service_ends_compare(), and
 * drops duplicates. */
void service_ask_leaders(struct service *s, struct cluster_log_ends *ask);
int service_ends_compare(const void *left, const void *right);

#endif
