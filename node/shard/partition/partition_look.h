/* What the indexes of many partitions say, for searches and dashboards. It reads nothing, and is not linearizable. */
#ifndef CAIRN_SHARD_PARTITION_LOOK_H
#define CAIRN_SHARD_PARTITION_LOOK_H

#include "node/shard/shard.h"

struct partition_look {
    uint64_t group;         /* in */
    uint64_t written_bytes; /* through this replica, between the last two looks with @sample */
    uint64_t written_records;
    uint64_t recent_bytes; /* the same since the last one */
    uint64_t recent_records;
    bool leads;             /* only then the rest is set */
    int64_t bytes;
    int64_t stored_bytes; /* replica_size.disk_bytes */
    int64_t remote_bytes;
    int64_t newest_ms; /* when the newest batch was appended; -1: there is none */
    int64_t begin;     /* the offsets that were asked for, as far as the partition has them */
    int64_t end;
    int64_t unstable;     /* with @stable: how many more it has from the last stable offset on */
    int64_t late;         /* from here on, only records that came late are as old as @until_ms */
    int64_t time_ms;      /* no record just before @late is newer */
    int64_t window_begin; /* from here to @end are about @window_bytes, ... */
    int64_t window_end;   /* ... and so from @begin to here */
};

struct partition_looks {
    int64_t begin;
    int64_t end;      /* at first INT64_MAX */
    int64_t since_ms; /* not 0: leave out the beginning, as far as all of it is older */
    int64_t until_ms;
    int64_t window_bytes;
    bool stable; /* end at the last stable offset */
    bool sample;
    void (*done)(struct partition_looks *l);
    void *data;
    /* private */
    uint32_t pending;
    struct partition_looks_op {
        struct shard_op op;
        struct partition_looks *looks;
    } ops[SHARDS_MAX];
    uint32_t n; /* at first 0 */
    struct partition_look items[];
};

struct partition_looks *partition_looks_new(size_t capacity) MUST_USE; /* free() it. NULL: out of memory */
/* On the hub. @done runs once, perhaps inside the call. */
void partition_looks(struct shards *set, struct partition_looks *l);

#endif
