/* A partition's follower as a source for consumers (KIP-392). It serves its applied state, so the high watermark, the
 * last stable offset, the aborted transactions and the log start belong together as they do on the leader. */
#ifndef CAIRN_SHARD_FOLLOWER_READS_H
#define CAIRN_SHARD_FOLLOWER_READS_H

#include "raft/env/env.h"

#define FOLLOWER_AHEAD_MS 3000   /* a reader waits so long for an offset beyond the follower's end */
#define FOLLOWER_UNREAD_MS 10000 /* after so long without a reader, the leader need not announce commits any more */

struct partition;
struct shard;

/* Part of each partition. */
struct follower_reads {
    struct list link; /* in shard_followers.read while it has readers */
    uint64_t read_ms;
    uint64_t term;        /* at the last check */
    int64_t ahead_offset; /* the lowest offset beyond the end that a reader has asked for, ... */
    uint64_t ahead_ms;    /* ... and when */
    bool ahead_waits;     /* such a reader has come since the last check */
};

/* Nothing wakes the readers of a follower that gets no entries, so these partitions are checked regularly. */
struct shard_followers {
    struct list read;
    struct timer timer;
    bool stopped;
};

void follower_reads_open(struct shard *shard);
void follower_reads_stop(struct shard *shard);

/* Whether @p, which does not lead, may serve a reader at @offset, or let it wait there. If not, the reader must get
 * ERR_NOT_LEADER: only the leader may say that an offset is out of range, because consumers then reset their position.
 */
bool follower_may_serve(struct partition *p, int64_t offset);

#endif
