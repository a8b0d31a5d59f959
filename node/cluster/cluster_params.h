/* The settings for cluster_open(). They have their own header so that a new one rebuilds few files. */
#ifndef CAIRN_CLUSTER_PARAMS_H
#define CAIRN_CLUSTER_PARAMS_H

#include "node/cluster/cluster.h"
#include "raft/wal/wal_tuning.h"

struct cluster_params {
    struct env *env;
    struct buf_pool *pool;
    const struct cluster_ops *ops;
    void *data;
    const char *data_dir;                   /* created if its parent exists */
    const struct cluster_log_dir *log_dirs; /* must exist */
    uint32_t n_log_dirs;                    /* 0: the logs are in @data_dir */
    env_parallel_fn *parallel;              /* recovers the logs of several directories; NULL: one after another */
    uint32_t node;
    const char *rack;
    const char *peer_listen;     /* "host:port" */
    const char *peer_advertised; /* NULL: the bound address */
    struct cluster_seed seeds[CLUSTER_SEEDS_MAX];
    uint32_t n_seeds;
    struct cluster_listener listeners[METADATA_LISTENERS_MAX];
    uint32_t n_listeners;
    char http_address[ENV_ADDRESS_MAX]; /* empty: the node serves no HTTP */
    struct cluster_tls_params tls;
    uint32_t shards; /* for a new data directory; an existing one must have the same count */
    uint64_t log_file_bytes;
    uint64_t log_max_bytes; /* for all shards together */
    bool log_max_is_auto;   /* instead, each directory gets a part of its file system (log_limits.h) */
    uint64_t log_reserve_bytes;
    struct wal_tuning log_tuning;
    uint64_t cache_max_bytes;
    uint64_t bucket_cache_bytes; /* of all shards; 0: a default */
    uint64_t schedule_max_bytes; /* these three: see struct shards_params */
    uint64_t producer_max_bytes;
    uint64_t compaction_max_bytes;
    uint64_t peer_receive_max_bytes;
    struct io_threads *io;        /* for the peer links; NULL: none */
    uint32_t election_timeout_ms; /* 0: the default */
    uint32_t heartbeat_ms;
    uint32_t failure_detection_ms; /* 0: the default */
    uint32_t crowd_groups;         /* see struct group_host_params */
    struct group_snapshot_limits snapshots;
    const struct coordinator_config *groups; /* settings of consumer groups; NULL: the defaults */
    uint64_t replay_bytes_per_s;             /* see node/shard/partition/replay.h; 0: no limit */
    uint32_t inspect_workers;                /* that check batches, for all shards; each shard gets at least one */
    uint32_t retention_check_ms;             /* how often partitions are checked for old records; 0: the default */
    uint32_t version_max; /* the newest cluster version that this node says it knows; 0: the true one (simulation) */
    /* gives up this disk's pledge, for the case that a seed never comes up; refused once the cluster is formed */
    bool forget_pledge;
};

#endif
