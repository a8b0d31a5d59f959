/* Reads the footers and blocks of segments (proto/bucket/segment.h) for one loop, verifies them on workers, and keeps
 * them within a fixed amount of memory. README.md has the rules.
 *
 * A reader asks for what it needs. If that is not there, a GET begins, the reader may wait, and then it asks again.
 * Results are valid until the reader returns to the loop: nothing is evicted inside a call. */
#ifndef CAIRN_BUCKET_SEGMENT_CACHE_H
#define CAIRN_BUCKET_SEGMENT_CACHE_H

#include "proto/bucket/segment.h"
#include "raft/bucket/bucket.h"
#include "raft/bucket/tier/segment_waiter.h"

#define SEGMENT_CACHE_BYTES_DEFAULT (64u << 20)
#define SEGMENT_CACHE_GETS 32u   /* under way at once */
#define SEGMENT_CACHE_QUEUE 4096 /* footers, and as many blocks, may wait for a GET */

enum { SEGMENT_PENDING = -1 };

struct segment_cache;

/* A verified block. Take references on the entries to keep them. */
struct segment_batches {
    struct segment_footer *footer; /* segment_footer_part() */
    struct entry **entries;
    uint32_t n;
    uint32_t ahead_bytes; /* the value of segment_cache_prefetch(), or 0 if a reader asked for the block first */
};

#define SEGMENT_ORIGINS_MAX 5

/* A partition's Raft group here, and in each origin. 0: it has no segments there. */
struct segment_borrower {
    uint64_t group;
    uint64_t origin_groups[SEGMENT_ORIGINS_MAX];
};

/* The folders of other clusters that have the segments which a restore has not copied yet. They are only read, and the
 * hashes in a segment's reference prove that they have the right records. */
struct segment_origins {
    struct bucket *buckets[SEGMENT_ORIGINS_MAX]; /* NULL: there is no such origin */
    struct uuid clusters[SEGMENT_ORIGINS_MAX];
    struct segment_borrower *borrowers; /* sorted by group; from malloc() */
    size_t n_borrowers;
};

struct segment_cache_stats {
    uint64_t gets;       /* attempts, which is what S3 charges for */
    uint64_t errors;     /* failed attempts, and results that failed their check */
    uint64_t bytes_read; /* from the bucket */
    uint64_t hits;       /* requests for a block that was in the cache, ... */
    uint64_t misses;     /* ... and for one that was not. A reader that has waited counts in both */
    uint64_t bytes;      /* in the cache, with the GETs under way */
    uint64_t capacity_bytes;
};

struct segment_cache_params {
    struct env *env;
    struct buf_pool *pool;
    uint64_t capacity_bytes; /* 0: SEGMENT_CACHE_BYTES_DEFAULT */
    uint64_t pressure_bytes; /* while the pool has given out more than this, the cache shrinks; 0: never */
};

struct segment_cache *segment_cache_new(const struct segment_cache_params *params) MUST_USE; /* NULL: out of memory */
/* How to open the bucket for segment_cache_use(), apart from its location and clock. */
struct bucket_params segment_cache_bucket_params(const struct segment_cache *c);
/* Read the segments of @cluster from @bucket, which the cache takes over. NULL: there is none, and reads fail. */
void segment_cache_use(struct segment_cache *c, struct bucket *bucket, const struct uuid *cluster);
/* After that: look in @origins for the segments that the bucket lacks. The cache takes over what they point to. */
void segment_cache_borrow(struct segment_cache *c, const struct segment_origins *origins);
/* Decrypt blocks with @keyring, which is borrowed until the stop, and may change. Call it before the first read. */
void segment_cache_use_keys(struct segment_cache *c, const struct keyring *keyring);
/* End all GETs and waits. With @crashed (simulation), the waiters are not touched. */
void segment_cache_stop(struct segment_cache *c, bool crashed);
/* After the stop: run @idle when no worker is busy for the cache, perhaps at once. */
void segment_cache_when_idle(struct segment_cache *c, void (*idle)(void *data), void *data);
void segment_cache_free(struct segment_cache *c); /* NULL is allowed */

/* Both return 0 with the result, or SEGMENT_PENDING; then @waiter waits, unless it is NULL. The block is the one
 * with @offset, which the segment holds.
 * Errors: ERR_BUSY too many reads wait, or memory is short; ERR_SHUTDOWN. */
int segment_cache_footer(struct segment_cache *c, uint64_t group, const struct segment_ref *ref,
                         struct segment_waiter *waiter, const struct segment_footer **out) MUST_USE;
int segment_cache_block(struct segment_cache *c, uint64_t group, const struct segment_ref *ref, int64_t offset,
                        struct segment_waiter *waiter, struct segment_batches **out) MUST_USE;
/* The reader needs no more of this block, so it may be evicted. */
void segment_cache_done(struct segment_cache *c, struct segment_batches *batches);
/* False: @waiter was not waiting. Its callback will not run. */
bool segment_cache_cancel(struct segment_waiter *waiter);

/* Read a block ahead, if that takes nothing from other readers. False: there is no room. */
bool segment_cache_prefetch(struct segment_cache *c, uint64_t group, const struct segment_ref *ref,
                            const struct segment_footer *footer, const struct segment_block *block,
                            uint32_t ahead_bytes);
/* The same for a footer. Returns it if it is there. */
const struct segment_footer *segment_cache_prefetch_footer(struct segment_cache *c, uint64_t group,
                                                           const struct segment_ref *ref);

struct segment_cache_stats segment_cache_stats(const struct segment_cache *c);
/* The name of a segment of @group that a recent reader found missing or damaged several times in a row, or could
 * not read for half a minute, with the cause. NULL: there is none. */
const char *segment_cache_damage(const struct segment_cache *c, uint64_t group);

#endif
