/* The state of the write side of tiered storage, shared by its files. */
#ifndef CAIRN_SHARD_TIER_INTERNAL_H
#define CAIRN_SHARD_TIER_INTERNAL_H

#include "node/shard/partition/partition_internal.h"
#include "node/shard/tier/tier.h"

/* A replica of a tiered topic. */
struct tiered {
    struct partition *partition;
    struct tier_shard *shard;
    struct list link;       /* in tier_shard.replicas */
    struct list queue_link; /* in tier_shard.queue */
    bool check_due;         /* at the end of the turn */

    /* The rest is used on the leader. */
    struct list uploads; /* struct tier_upload, in the order of their offsets */
    int64_t check_bytes; /* the next check is due when the partition has had this many */
    uint64_t waiting_ms; /* since when a segment has been due without one being stored; 0: none is due */
    int64_t keep_bytes;  /* while a log is short of space, it takes the place of local.retention.bytes; else -1 */
    uint64_t keep_ms;    /* when @keep_bytes was lowered last */
    bool proposing;
    struct group_proposal proposal;
};

struct tier_shard {
    struct shard *shard;
    bool stopped;
    struct tier_address address;
    uint32_t bucket_id;
    struct keyring keyring; /* also for reads */
    struct bucket_key key;  /* for uploads, after tier_has_bucket() */
    struct bucket *bucket;  /* opened by the first upload */

    struct list replicas; /* struct tiered; the next to be checked comes first */
    struct timer tick;
    struct list queue; /* struct tiered: a segment is due. Each gets one upload, then goes to the back */

    struct list uploads; /* struct tier_upload, also dropped ones that a read or a worker still has */
    uint32_t n_uploads;
    uint32_t building;        /* on workers */
    void (*idle)(void *data); /* waits until that is 0 */
    void *idle_data;
    char error[BUCKET_ERRMSG_SIZE]; /* of the last upload; empty after a success */
    uint64_t error_logged_ms;
};

static inline struct tier_shard *tier_shard_of(const struct shard *shard)
{
    return shard->of_kind[REPLICA_TIER];
}

/* ---- tier_shard.c ---- */

int64_t tier_segment_bytes(const struct tiered *t); /* by the topic's config and the shard's memory */
/* Whether the shard knows the topic's bucket, has its key, and it is open. */
bool tier_has_bucket(const struct tiered *t);
void tier_note_error(struct tier_shard *s, const char *text);
void tier_add_replica(struct tier_shard *s, struct tiered *t);

/* ---- tier_leader.c ---- */

void tier_check_soon(struct tiered *t);
/* It is the turn of @t: begin an upload, if one is still due. */
void tier_begin_upload(struct tiered *t);

/* ---- tier_plan.c ---- */

/* Where the next upload begins. */
struct tier_cursor {
    int64_t offset;
    int64_t bytes; /* of all batches before it; may be a little low */
};
/* The most that a partition may leave unstored while a log is nearly full. */
int64_t tier_lag_allowed(const struct tiered *t);
/* Bytes from @from to the last stable offset. */
int64_t tier_stable_bytes(const struct partition *p, struct tier_cursor from);
/* If a segment is due at @from, the offset at which it must end at the latest. Otherwise 0. */
int64_t tier_plan_segment(const struct tiered *t, struct tier_cursor from, enum group_space space);
/* Where the local start should be, if everything were stored. */
int64_t tier_plan_local_start(struct tiered *t, enum group_space space);

/* ---- tier_upload.c ---- */

enum tier_upload_state {
    TIER_READING,  /* its batches, from the log */
    TIER_BUILDING, /* a worker copies and hashes them */
    TIER_SENDING,  /* the PUT, and the GET of its footer, are repeated until both succeed */
    TIER_UPLOADED  /* it waits to be proposed and applied */
};

/* One segment on its way to the bucket. Its partition is checked when it has been read, and when it is uploaded. */
struct tier_upload {
    struct tiered *owner; /* NULL: it was dropped */
    struct list owner_link;
    enum tier_upload_state state;
    struct tier_segment segment; /* its offsets and bytes_end grow while it is read; complete once it is built */
    int64_t size_bytes;          /* of the object, about */

    /* private */
    struct tier_shard *shard;
    struct list link;
    int64_t limit; /* no batch ends after it */
    struct wal_read read;
    struct entry **batches;
    size_t n_batches;
    struct segment_aborted *aborted;
    struct segment_input input;
    struct bucket_key key;
    struct cipher cipher;
    struct env_work work;
    struct segment_ref built;
    int error;
    struct buf *object;
    struct bucket_request request;
    struct timer retry;
    uint32_t retry_ms;
};

/* Upload whole batches, from the one with the offset @begin up to @limit at most. */
void tier_upload_start(struct tiered *t, int64_t begin, int64_t limit);
void tier_upload_drop(struct tier_upload *u); /* in any state */
void tier_uploads_drop(struct tiered *t);
void tier_uploads_free(struct tier_shard *s); /* no read or worker runs any more */

#endif
