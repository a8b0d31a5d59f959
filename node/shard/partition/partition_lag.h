/* How far a reader at some offset is behind the end of a partition. Coordinators of consumer groups ask the partition's
 * leader for this. Not linearizable: it is for people and dashboards. */
#ifndef CAIRN_SHARD_PARTITION_LAG_H
#define CAIRN_SHARD_PARTITION_LAG_H

#include "node/fsm/once/once_rule.h"
#include "node/fsm/partition/follow.h"
#include "node/fsm/partition/retention.h"
#include "node/fsm/tier/tier_figures.h"
#include "node/shard/inspect.h"
#include "node/shard/partition/partition_seek.h"
#include "node/shard/partition/partition_unread.h"
#include "node/shard/partition/sustained.h"
#include "node/shard/partition/traffic.h"
#include "node/shard/shard.h"
#include "raft/bucket/tier/segment_waiter.h"

/* Asks what retention would delete with other limits than those in force. Zeroed: it is not asked. */
struct retention_preview {
    struct retention_limits limits; /* only ms, bytes and by_timestamp, which the topic's own value can set too */
    int64_t at_ms; /* wall clock */
};

/* Errors: ERR_UNKNOWN_TOPIC no such replica here, ERR_NOT_LEADER, ERR_LEADER_NOT_READY, ERR_IO, ERR_CORRUPT. */
struct partition_lag {
    struct shard_op op;
    uint64_t group;
    int64_t offset;
    bool rough; /* @time_ms may be estimated, to spare the disk */
    struct retention_preview preview;
    struct unread_question question;
    /* results */
    int error;
    int64_t expired_records; /* the answer to @preview */
    struct unread_answer unread; /* the answer to @question */
    int64_t log_start;
    int64_t tombstones_start; /* compaction may have removed those before this offset */
    int64_t unstable_records; /* the high watermark minus the last stable offset */
    int64_t high_watermark;
    int64_t bytes;   /* of the record batches that are kept */
    int64_t disk_bytes; /* these two: struct replica_size */
    int64_t spare_bytes;
    int64_t time_ms; /* when the batch with the first record at or after @offset was appended; -1: there is none */
    struct once_figures once;
    struct tier_figures tier;
    struct traffic_rates traffic;
    struct heavy_key keys[HEAVY_KEYS];
    uint32_t n_keys;
    /* Nodes whose replica is a voter and level. Also for the coordinators' groups, which have no offsets and so an error. */
    uint32_t level[GROUP_VOTERS_MAX];
    uint64_t level_replicas[GROUP_VOTERS_MAX]; /* their ids */
    uint32_t n_level;
    uint32_t scans; /* reads that have found no readable record */
    struct partition_seek seek;
    struct wal_read read;
    struct segment_waiter waiter;
};
void partition_lag_run(struct shard *shard, struct shard_op *op);

/* What retention would have deleted, and keeps for retention.hold.groups. */
struct hold_figures {
    int64_t bytes;
    int32_t place; /* in that list, of the group that is furthest behind; -1: their coordinators do not answer */
};

/* What a change of configs will delete when its delay ends. Zeroed: nothing. */
struct delay_figures {
    int64_t records; /* at most, by retention */
    bool compacts;   /* compaction may remove more */
};

/* What a partition keeps that this shard leads, and how its replicas are doing. Coordinators have only @health. */
struct partition_size {
    uint64_t group;
    int64_t bytes; /* of the record batches */
    int64_t log_start;
    int64_t oldest_ms; /* when the oldest batch was appended; -1: there is none */
    int64_t blocked_ms; /* by an open transaction */
    int64_t high_watermark;
    struct once_figures once;
    struct tier_figures tier;
    struct traffic_rates traffic; /* zero until the leader is ready */
    struct sustained_rates sustained;
    int64_t disk_bytes; /* these three: struct replica_size */
    int64_t saved_bytes;
    int64_t spare_bytes;
    struct heavy_key *keys;       /* in: room for HEAVY_KEYS, or NULL */
    uint32_t n_keys;
    float top_key_share;
    struct hold_figures hold;
    struct delay_figures delay;
    struct follow_state follow;
    /* The source's transactions that the promotion has aborted, until retention deletes their markers. They are in the
     * memory of the array. */
    const struct aborted_transaction *aborted;
    uint32_t n_aborted;
    struct group_health health;
};
/* All partitions that the shard leads. The caller frees the array. NULL: there are none, or no memory. */
struct partition_size *partition_sizes(struct shard *shard, uint32_t *n);
/* The size of each replica of a partition on the shard, whether it leads or not. The result is like that above. */
struct replica_size {
    uint64_t group;
    int64_t bytes;       /* of the record batches */
    int64_t disk_bytes;  /* of all that it has in the log, as that is stored */
    int64_t spare_bytes; /* that its log keeps free, to compact it */
    int64_t required_bytes; /* of @disk_bytes: a log that is short of space gives up deleted and tiered records */
    int64_t saved_bytes;    /* by which packing has lowered @disk_bytes */
    int64_t plain_bytes;    /* @required_bytes before packing, which is how a copy gets them */
};
struct replica_size *replica_sizes(struct shard *shard, uint32_t *n);
struct replica_size replica_size_of(struct shard *shard, uint64_t group); /* zeroed: it is no partition of @shard */

#endif
