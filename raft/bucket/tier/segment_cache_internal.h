/* The inside of the segment cache. segment_cache.c decides what gets memory, and segment_load.c reads it. */
#ifndef CAIRN_BUCKET_SEGMENT_CACHE_INTERNAL_H
#define CAIRN_BUCKET_SEGMENT_CACHE_INTERNAL_H

#include "raft/bucket/tier/segment_cache.h"

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

/* Each state has a list, in the order in which the items entered it. */
enum item_state {
    ITEM_QUEUED,  /* waits for memory, or for its turn to GET */
    ITEM_LOADING, /* its GET or its check is under way */
    ITEM_HELD,    /* loaded, and kept for a reader that has not finished it */
    ITEM_SPARE,   /* loaded, and may be evicted */
    ITEM_FAILED,  /* has no memory. It is queued again after a pause, if a reader still wants it */
    ITEM_STATES
};

/* Footers and blocks each have their own memory, so that a reader never waits for one behind the other. */
struct cache_area {
    uint64_t capacity_bytes;
    uint64_t bytes[ITEM_STATES];
    uint32_t n[ITEM_STATES];
    struct list items[ITEM_STATES];
};

struct segment_key {
    uint64_t group;
    struct segment_name name;
};

/* A segment of which the cache has items. */
struct cached_segment {
    struct segment_key key;
    UT_hash_handle hh;
    struct segment_ref ref;
    struct list items; /* by cache_item.sibling */
    size_t place;      /* where it was last found: 0 is the cache's own bucket, and 1 its first origin */
};

/* A footer or a block. A block has its own part of the footer, so it is found and served without the whole one. */
struct cache_item {
    struct cached_segment *segment;
    struct list sibling;
    struct segment_cache *cache;
    struct cache_area *area;
    enum item_state state;
    struct list link;
    struct list waiters;
    uint64_t bytes;                 /* that it takes while it is loading or loaded */
    uint64_t entered_ms;            /* its state */
    uint64_t wanted_ms;             /* when a reader last asked or waited for it */
    uint64_t used_ms;               /* when a reader first got it; 0: none has */
    uint32_t failures;              /* in a row */
    uint32_t damaged;               /* how many of the last ones say that the object is missing or damaged */
    uint64_t failing_ms;            /* when the first of them failed */
    char *damage;                   /* the text of segment_cache_damage(), or NULL */
    struct item_load *load;         /* while it is loading */
    struct segment_footer *footer;  /* of a footer, once it is loaded */
    struct segment_batches batches; /* of a block; its footer is always set */
};

struct segment_cache {
    struct segment_cache_params params;
    struct bucket *bucket;
    struct uuid cluster;
    struct segment_origins origins;
    const struct keyring *keyring;
    uint64_t borrowed_misses;        /* GETs that found no object and went on to another place, which are no errors */
    size_t first_place;              /* for segments that were not found yet: an origin, while the own bucket fails */
    struct cached_segment *segments; /* by key */
    uint64_t part_bytes;             /* of the footer parts of the blocks that wait for memory */
    struct cache_area footers;
    struct cache_area blocks;
    struct timer timer;
    bool due; /* the timer fires in the next turn */
    bool stopped;
    uint32_t checking; /* items that workers have */
    void (*idle)(void *data);
    void *idle_data;
    uint64_t warn_after_ms;           /* no failed read is logged before this time */
    struct segment_cache_stats stats; /* without the requests to the present buckets */
};

static inline bool item_is_footer(const struct cache_item *item)
{
    return item->area == &item->cache->footers;
}

/* NULL for a footer. */
static inline const struct segment_block *item_block(const struct cache_item *item)
{
    return item_is_footer(item) ? NULL : item->batches.footer->blocks;
}

/* The memory that loading the @block, or with NULL the footer, takes at most. */
uint64_t item_load_bytes(const struct segment_ref *ref, const struct segment_block *block);
/* Begin the GET. item_loaded() follows, never inside the call. False: there is no bucket, or no memory. */
bool item_load(struct cache_item *item);
/* Cancel the GET. False: a worker has the item, and item_loaded() still follows. */
bool item_load_cancel(struct cache_item *item);
void item_unload(struct cache_item *item); /* free what was loaded, or is loading and with no worker */
void item_loaded(struct cache_item *item, bool succeeded);

#endif
