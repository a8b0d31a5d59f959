/* Opens a bucket for the loop of a shard. Backups, restores and tiered storage each open their own. */
#ifndef CAIRN_SHARD_BUCKET_H
#define CAIRN_SHARD_BUCKET_H

#include "node/shard/shard.h"
#include "proto/bucket/point.h"
#include "proto/native/backup_peer.pb-c.h"
#include "raft/bucket/bucket.h"

/* With this node's credentials and the cluster's clock. @params may have limits. Errors: those of bucket_open(). */
int shard_bucket_open(struct shard *shard, const Cairn__Backup__Location *location, struct bucket_params params,
                      struct bucket **out, char *errmsg) MUST_USE;
/* For a new object, with a new salt. Errors: ERR_NOMEM. */
int shard_draw_cipher(struct env *env, const struct bucket_key *key, struct cipher *out) MUST_USE;
int64_t shard_bucket_time_ms(const struct shard *shard);                    /* by that clock */
Cairn__Backup__Location shard_origin_location(struct point_origin *origin); /* it points into @origin */

#endif
