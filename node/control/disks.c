/* Chooses the disk, and so the shard, for a new replica on a node with log.dirs. */
#include <string.h>

#include "node/control/control_internal.h"
#include "node/shard/log_space.h"
#include "node/shard/shard_map.h"

/* A new replica is empty, but will grow. So one replica weighs as much as this percentage of a disk's space. */
#define REPLICA_WEIGHT_PERCENT 5

/* The fields are compared in order; smaller is better. */
struct disk_rank {
    uint32_t nearly_full;
    uint32_t disk_weight;
    uint32_t shard_partitions; /* several shards may share a disk */
    uint32_t live_percent;
};

static bool is_emptier(const struct disk_rank *a, const struct disk_rank *b)
{
    if (a->nearly_full != b->nearly_full) {
        return a->nearly_full < b->nearly_full;
    }
    if (a->disk_weight != b->disk_weight) {
        return a->disk_weight < b->disk_weight;
    }
    if (a->shard_partitions != b->shard_partitions) {
        return a->shard_partitions < b->shard_partitions;
    }
    return a->live_percent < b->live_percent;
}

static struct disk_rank rank_shard(const struct control *c, uint32_t shard)
{
    struct shard_load own = shard_map_load(c->shards, shard);
    struct disk_rank rank = {
        .nearly_full = own.live_percent >= LOG_SPACE_WARN_PERCENT || cluster_shard_full(c->cluster, shard),
        .disk_weight = own.live_percent / REPLICA_WEIGHT_PERCENT,
        .shard_partitions = own.partitions,
        .live_percent = own.live_percent,
    };

    for (uint32_t i = 0; i < shards_count(c->shards); i++) {
        if (strcmp(cluster_log_dir(c->cluster, i), cluster_log_dir(c->cluster, shard)) == 0) {
            rank.disk_weight += shard_map_load(c->shards, i).partitions;
        }
    }
    return rank;
}

void disks_remember_shard(struct control *c, uint64_t group)
{
    if (cluster_chooses_shard(c->cluster, group) && !metadata_fsm_group_deleted(c->metadata, group)) {
        c->former_shards[group % FORMER_SHARDS] = (struct former_shard){group, shard_map_find(c->shards, group)};
    }
}

uint32_t disks_choose_shard(const struct control *c, uint64_t group)
{
    uint32_t best = shard_map_default(c->shards, group);

    if (!cluster_chooses_shard(c->cluster, group)) {
        return best;
    }
    const struct former_shard *former = &c->former_shards[group % FORMER_SHARDS];
    if (former->group == group && !rank_shard(c, former->shard).nearly_full) {
        return former->shard;
    }
    struct disk_rank best_rank = rank_shard(c, best);
    for (uint32_t shard = 0; shard < shards_count(c->shards); shard++) {
        struct disk_rank rank = rank_shard(c, shard);

        if (is_emptier(&rank, &best_rank)) {
            best = shard;
            best_rank = rank;
        }
    }
    return best;
}
