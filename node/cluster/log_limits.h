/* How much each log may hold: its part of log.max.bytes, which depends on the sizes of the file systems. The limits
 * follow a file system that is enlarged while the node runs. Hub thread. */
#ifndef CAIRN_CLUSTER_LOG_LIMITS_H
#define CAIRN_CLUSTER_LOG_LIMITS_H

#include "node/cluster/identity.h"

/* Of a file system, for log.max.bytes=auto. The rest is for its own blocks and for the node's small files. */
#define LOG_AUTO_PERCENT 95

struct cluster;

struct log_limits {
    uint64_t max_bytes; /* log.max.bytes */
    uint64_t reserve_bytes;
    bool is_auto;
    bool compresses; /* log.compression */
    uint32_t n;
    struct {
        uint32_t disk;             /* log_dirs_disk() */
        struct env_file_system fs; /* zeroed: not known */
    } logs[SHARDS_MAX];
};

/* Fills @l->n and @l->logs, with synchronous file calls. */
void log_limits_measure(struct log_limits *l, const struct identity *id);
/* What the log of @shard adds to the limit that the logs of its directory share. */
uint64_t log_limits_bytes(const struct log_limits *l, uint32_t shard);
/* The same, but no more than its part of its file system. */
uint64_t log_limits_usable_bytes(const struct log_limits *l, uint32_t shard);

void log_limits_tick(struct cluster *c);
bool cluster_log_max_is_auto(const struct cluster *c);
/* Whether records that arrive now will be packed and compressed. */
bool cluster_log_compresses(const struct cluster *c);

#endif
