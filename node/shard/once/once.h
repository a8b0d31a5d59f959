/* Topics with once.by: of records with the same value only the first is written. See README.md.
 * A partition that never had a rule has no struct once. */
#ifndef CAIRN_SHARD_ONCE_H
#define CAIRN_SHARD_ONCE_H

#include "node/shard/partition/partition_feature.h"

extern const struct partition_feature once_feature;

/* No value with a number below @end that this replica holds in memory or in files is older. INT64_MAX: it has none. */
int64_t once_oldest_ms(const struct partition *p, uint64_t end);

/* The request has ended. A single repeat gets the offset of the first record. Frees produce->once; any thread. */
void once_finish(struct partition_produce *produce);

#endif
