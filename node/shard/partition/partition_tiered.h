/* How readers reach the records of a partition that are only in the bucket: those from its log start to its local start
 * (node/fsm/tier/tier_state.h). Any replica may read them. The shard's thread only. */
#ifndef CAIRN_SHARD_PARTITION_TIERED_H
#define CAIRN_SHARD_PARTITION_TIERED_H

#include "node/fsm/partition/partition_tier.h"
#include "raft/bucket/tier/segment_cache.h"

#define TIERED_AHEAD_BYTES_MAX (16u << 20) /* of read-ahead for one reader */

struct partition;
struct shard;

/* A block in the cache. Valid until the reader returns to the loop. */
struct tiered_block {
    const struct tier_segment *segment;
    const struct segment_footer *footer;
    const struct segment_block *block;
    struct segment_batches *batches;
};

struct segment_cache *shard_segment_cache(const struct shard *shard);

/* Whether @offset is only in the bucket. */
bool partition_is_tiered_at(const struct partition *p, int64_t offset);
/* The block that holds such an @offset. Results as segment_cache_block(). */
int partition_tiered_block(struct partition *p, int64_t offset, struct segment_waiter *waiter,
                           struct tiered_block *out) MUST_USE;
/* The position in @b of the first batch that ends after @offset, which the block holds. */
uint32_t tiered_block_find(const struct tiered_block *b, int64_t offset);
/* A consumer reads @b. Load the blocks after it: one at first, and twice as many with each block that it reaches. */
void partition_tiered_read_ahead(struct partition *p, const struct tiered_block *b);

/* Consecutive batches, as far as they are known without a read: a part of the batch index, or a segment. */
struct partition_span {
    int64_t begin; /* may be before the log start */
    int64_t end;
    int64_t bytes_before; /* of all earlier batches, also of deleted ones */
    struct segment_summary summary;
};
/* The span that holds @offset. False: it is out of range. */
bool partition_span_at(const struct partition *p, int64_t offset, struct partition_span *out);
/* The first span, from the one with @offset on, that may have a record at or after @time_ms. False: there is none. */
bool partition_span_from_time(const struct partition *p, int64_t offset, int64_t time_ms, struct partition_span *out);
/* When the oldest batch that is kept was appended, on the disks or in the bucket. -1: there is none. */
int64_t partition_oldest_ms(const struct partition *p);

#endif
