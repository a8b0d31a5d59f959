/* The counters of a shard, for the metrics and the status of a node. */
#ifndef CAIRN_SHARD_STATS_H
#define CAIRN_SHARD_STATS_H

#include "node/shard/shard.h"
#include "raft/wal/wal_stats.h"

#define SHARD_ROTTEN_NAMED 8

struct shard_stats {
    uint32_t groups;
    uint32_t leading;
    uint32_t ready;  /* leading and serving */
    uint32_t asleep; /* without work, so that they send nothing */
    uint32_t failed;
    uint32_t rotten; /* entries that wait for their repair */
    uint32_t n_rotten_groups;
    uint64_t rotten_groups[SHARD_ROTTEN_NAMED]; /* the first of those that have them */
    uint64_t uncommitted_bytes;
    uint64_t log_bytes;
    uint64_t log_bytes_max;   /* while log_bytes is above this, new records are refused: shard_stats_divide_limits() */
    uint32_t log_disk;        /* the same for all logs of a directory */
    bool log_max_by_disk;     /* the free space of the disk, which shards may share, sets log_bytes_max */
    uint32_t log_full;        /* 1: it is full now */
    uint64_t log_full_in_s;   /* at the rate of the last day; ten years: it does not grow */
    uint64_t log_dead_bytes;  /* of log_bytes: they wait for the cleaner */
    bool log_holds_producers; /* they have had to wait for the cleaner lately, ... */
    uint64_t cleaner_holds;   /* ... and so often in all */
    struct wal_stats wal;
    uint64_t refused_full; /* record batches */
    uint64_t compactions;  /* passes */
    uint64_t compactions_failed;
    uint64_t compaction_holds; /* times that producers had to wait for it */
    uint64_t orphans_ended;    /* txn_orphans.h */
    uint64_t replay_pauses;
    uint64_t produced_batches;
    uint64_t produced_bytes;
    uint64_t fetched_bytes;
    uint64_t duplicates;
    uint64_t once_refused; /* batches */
    uint64_t once_invalid;
    uint64_t once_reads; /* blocks */
    uint64_t once_merges;
    uint64_t schedule_delivered; /* records */
    uint64_t schedule_refused;   /* batches, because of schedule.max.pending or memory */
    uint64_t produces_waited;    /* batches that had to wait, for any reason */
    uint32_t consumer_groups;    /* groups whose coordinator is here, and that have members or joins under way */
    uint32_t consumer_group_members;
    uint64_t group_rebalances;
    uint64_t group_sessions_expired;
    uint64_t group_commits;
};

/* Fill @stats (by @done on the hub). Embeds the op. */
struct shard_stats_op {
    struct shard_op op;
    struct shard_stats stats;
};
void shard_stats_run(struct shard *shard, struct shard_op *op);
/* shard_stats_run() reports the limit of the whole directory. This divides it, and the dead bytes, among the
 * directory's logs in proportion to their sizes, so that they can be added up and each log is as full as its directory.
 * Call it once, with the statistics of all @n shards. */
void shard_stats_divide_limits(struct shard_stats *const *stats, uint32_t n);

#endif
