/* The partitions of one fetch that are on one shard. They are one operation with one cancellation, however many they
 * are, and only those with records or an error get the state of a read (struct partition_fetch).
 *
 * A cursor that has reached the end of its partition *watches* it. The partition makes the cursor *ready* when its high
 * watermark, last stable offset, log start or leadership changes, or a follower must stop serving. The set visits only
 * ready cursors. A fetch session keeps its sets from one fetch to the next, so its idle partitions cost nothing.
 *
 * The hub owns the inputs and results while no operation is under way. The other fields always belong to the shard. */
#ifndef CAIRN_SHARD_FETCH_SET_H
#define CAIRN_SHARD_FETCH_SET_H

#include <stdatomic.h>

#include "node/shard/partition/partition.h"

#define FETCH_BATCHES_MAX 4096u /* per partition; with this many, the fetch waits no longer */
#define FETCH_NEAR_MAX 2        /* followers in the client's rack that the leader considers */

/* A consumer's position in one partition. */
struct fetch_cursor {
    /* inputs */
    uint64_t group;
    int64_t offset;
    uint32_t max_bytes;   /* 0: SHARD_FETCH_BYTES_MAX */
    int32_t leader_epoch; /* that the client knows, or -1. In another epoch, nothing is read and the fetch ends */
    bool removed;         /* take it out of the set */
    bool from_follower;   /* this node may serve it as a follower (follower_reads.h) */
    bool held;            /* in the metadata: see partition_assume_held() */
    uint32_t near_nodes[FETCH_NEAR_MAX]; /* a leader names the first of these that keeps up; 0: no more */
    /* results */
    bool visited;       /* it is in set->visited. The hub clears this */
    int error;          /* those of struct partition_fetch */
    uint32_t read_node; /* not 0: nothing was read, and the client should fetch from this follower */
    struct partition_where where;
    struct partition_fetch *read; /* the batches, or NULL. Free it with fetch_cursor_release() */
    struct fetch_cursor *next;    /* in set->changed, then in set->visited */
    /* the shard's */
    struct fetch_set *set; /* NULL until the shard has seen the cursor */
    struct list link;      /* in partition.watchers or set->ready; in neither while it reads, or can read no more */
};

/* What all sets of one fetch share. Only @found_bytes changes while they run. */
struct fetch_limits {
    uint32_t min_bytes;        /* the wait ends when all sets together have found so much. At least 1 */
    uint32_t max_bytes;        /* of the whole response */
    uint32_t share_bytes;      /* of one partition */
    uint32_t disk_bytes;       /* that each set may read from disk, and ... */
    uint32_t disk_share_bytes; /* ... one partition, in place of @share_bytes. 0: the disk has no limits of its own */
    bool stable;               /* see struct partition_fetch */
    bool drop_aborted;
    uint32_t reader;
    _Atomic uint64_t found_bytes;
};

struct fetch_set {
    struct shard_op op;
    struct shard_op cancel;
    /* inputs */
    struct fetch_limits *limits;
    struct fetch_cursor *changed; /* new, changed and removed cursors. They are visited after those that were ready */
    bool wait; /* until @limits are met, a partition has an error or has used up its share, or the set is cancelled */
    bool keep; /* the cursors stay in the set after the operation, until they are removed */
    /* result: the cursors that were looked at. Nothing has changed for the others since their last visit */
    struct fetch_cursor *visited;
    /* the shard's */
    enum {
        FETCH_SET_IDLE,     /* no operation is under way */
        FETCH_SET_WAITING,  /* for enough records */
        FETCH_SET_STOPPING, /* the wait has just ended; reads that wait for memory have not been ended yet */
        FETCH_SET_ENDING    /* the operation ends with its last read */
    } state;
    bool visiting;
    uint32_t reads; /* under way */
    int64_t disk_room;
    bool oversized_read; /* see struct partition_fetch */
    struct fetch_cursor **visited_end;
    struct list ready;
    struct list link; /* in shard_partitions.woken_sets */
};

/* Hub thread. @done runs when an operation has ended, and @cancelled when a cancellation has. */
void fetch_set_init(struct fetch_set *set, void (*done)(struct shard_op *op), void (*cancelled)(struct shard_op *op));
void fetch_cursor_release(struct fetch_cursor *cursor); /* frees its batches */

static inline uint32_t fetch_cursor_bytes(const struct fetch_cursor *cursor)
{
    return cursor->read == NULL ? 0 : cursor->read->bytes;
}

#endif
