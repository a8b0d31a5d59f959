/* The settings for shards_open(). They have their own header so that a new one rebuilds few files. */
#ifndef CAIRN_SHARDS_PARAMS_H
#define CAIRN_SHARDS_PARAMS_H

#include "node/shard/shard.h"
#include "raft/wal/wal_tuning.h"

struct shard_log_params {
    const char *path;   /* the log's own directory; created if its parent exists */
    uint64_t max_bytes; /* what it adds to the limit that all logs with the same @disk share */
    uint32_t disk;      /* see struct wal_params; at most SHARDS_MAX */
};

struct shards_params {
    struct env *env; /* the hub's */
    struct shard_log_params logs[SHARDS_MAX];
    env_parallel_fn *parallel; /* recovers the logs at the same time; NULL: one after another */
    uint32_t count;
    uint32_t node;
    struct buf_pool *pool;
    uint64_t log_file_bytes;
    bool log_max_is_auto;
    uint64_t log_reserve_bytes;
    struct wal_tuning log_tuning;
    uint64_t cache_max_bytes;       /* for each shard */
    uint64_t bucket_cache_bytes;    /* for each shard; 0: SEGMENT_CACHE_BYTES_DEFAULT */
    uint64_t schedule_max_bytes;    /* for the indexes of schedule topics, on all shards together; 0: no limit */
    uint64_t producer_max_bytes;    /* the same for the state of idempotent producers */
    uint64_t compaction_max_bytes;  /* for the keys of the passes of all shards: see compaction_keys_max() */
    uint64_t memory_pressure_bytes; /* if the pool has given out more than this, caches shrink; 0: never */
    uint32_t election_timeout_ms;
    uint32_t heartbeat_ms;
    uint32_t crowd_groups;           /* see struct group_host_params */
    const struct group_clock *clock; /* gives entries their time; the caller keeps it until the shards are closed */
    struct group_snapshot_limits snapshots;
    const struct coordinator_config *groups; /* settings of consumer groups; copied; NULL: the defaults */
    uint64_t replay_bytes_per_s;             /* see replay.h; 0: no limit */
    uint32_t inspect_workers;                /* for each shard, see inspect.h; 0: one */
    uint32_t retention_check_ms; /* how often each partition is checked for old records; 0: SHARD_RETENTION_CHECK_MS */
    const struct shards_ops *ops;
    void *data;
};

#endif
