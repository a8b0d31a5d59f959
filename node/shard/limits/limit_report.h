/* How full the tables with a fixed limit are. node/service/health/check_limits.c turns this into a gauge, a finding and
 * a log line, and has the texts. */
#ifndef CAIRN_SHARD_LIMIT_REPORT_H
#define CAIRN_SHARD_LIMIT_REPORT_H

#include <stdint.h>

enum limit_kind {
    /* of the cluster, or of this node */
    LIMIT_NODES,
    LIMIT_REMOVED_NODES,
    LIMIT_TOPICS,
    LIMIT_PARTITIONS,
    LIMIT_PARTITION_MEMORY,
    LIMIT_DELETED_PARTITIONS,
    LIMIT_GROUP_CONFIGS,
    LIMIT_GROUP_CONFIG_BYTES,
    LIMIT_SCHEMA_BYTES,
    LIMIT_SUBJECT_VERSIONS,
    LIMIT_DEK_KEYS,
    LIMIT_DEK_BYTES,
    LIMIT_ACCESS_ITEMS,
    LIMIT_MIRRORS,
    LIMIT_ERASURE_REQUESTS,
    LIMIT_ERASURE_KEYS,
    LIMIT_ERASURE_SPELLINGS,
    LIMIT_CONNECTIONS,
    LIMIT_HTTP_CONNECTIONS,
    LIMIT_SHARE_SESSIONS,
    LIMIT_PRODUCER_MEMORY,
    /* of the fullest partition, coordinator or group that this node leads */
    LIMIT_PRODUCERS,
    LIMIT_SHARE_GROUPS,
    LIMIT_UNFINISHED_RECORDS,
    LIMIT_TRANSACTIONAL_IDS,
    LIMIT_GROUPS,
    LIMIT_NEW_GROUPS,
    LIMIT_GROUP_MEMBERS,
    LIMIT_GROUP_OFFSETS,
    LIMIT_STREAMS_TOPOLOGY_BYTES,
    LIMIT_KINDS
};

#define LIMIT_NAME_SIZE 256

struct limit_use {
    uint64_t used;
    uint64_t max;               /* 0: nothing was measured */
    uint64_t partition;         /* the Raft group of the partition or coordinator, or the counter of a host */
    char name[LIMIT_NAME_SIZE]; /* the beginning of the name of the group or subject; empty: none */
};

struct limit_report {
    struct limit_use uses[LIMIT_KINDS];
};

struct shard;

/* Keep this measurement if it is the fullest of its kind so far. @name may be NULL. */
void limit_note(struct limit_report *report, enum limit_kind kind, uint64_t used, uint64_t max, uint64_t partition,
                const char *name);
/* Note the tables of the partitions and coordinators that @shard leads. Shard's thread. */
void limit_report_shard(struct shard *shard, struct limit_report *report);

#endif
