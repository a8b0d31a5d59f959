/* The byte limits of a fetch response (KIP-74). The partitions read at the same time, on several shards, and each reads
 * at least one batch. So only the hub can decide what the response has. */
#ifndef CAIRN_SERVICE_FETCH_LIMITS_H
#define CAIRN_SERVICE_FETCH_LIMITS_H

#include "node/service/service_fetch.h"

/* Drop the batches that exceed the limit of their partition or of the response. Only the first batch of the response
 * may exceed them, so that a consumer with small limits still makes progress. Returns the bytes that are left. */
uint64_t service_fetch_apply_limits(struct service_fetch *f);

#endif
