/* The write side of tiered storage on a shard: leaders upload segments, and move the local start. See README.md.
 * Shard thread, unless a comment says otherwise. */
#ifndef CAIRN_SHARD_TIER_H
#define CAIRN_SHARD_TIER_H

#include "node/fsm/metadata/topic_config.h"
#include "node/fsm/partition/partition_tier.h"
#include "node/shard/partition/partition_feature.h"
#include "proto/bucket/point.h"
#include "raft/bucket/tier/segment_cache.h"

/* Where the segments are. The hub tells each shard with this request. */
struct tier_address {
    char url[TOPIC_CONFIG_VALUE_MAX_BYTES + 1];
    char endpoint[TOPIC_CONFIG_VALUE_MAX_BYTES + 1];
    char region[TOPIC_CONFIG_VALUE_MAX_BYTES + 1];
    char storage_class[32];
    char sse[16];
    char kms_key_id[TOPIC_CONFIG_VALUE_MAX_BYTES + 1];
    struct uuid cluster;
    struct key_id key; /* for new segments */
    bool is_confirmed; /* otherwise the node may be replaying metadata from before bucket.key was set */
};
struct tier_locate {
    struct shard_op op;
    struct tier_address address;
    struct keyring keyring;
    /* During a restore: where the segments are that it has not copied yet. */
    struct point_origin origins[SEGMENT_ORIGINS_MAX];
    size_t n_origins;
    const struct segment_borrower *borrowers; /* sorted by group */
    size_t n_borrowers;
    int error; /* ERR_NOMEM: the origins are not used */
};
void tier_locate_run(struct shard *shard, struct shard_op *op);

/* Only a leader has more than the usage. */
struct tier_status {
    struct tier_usage usage;
    bool overdue;       /* uploads do not keep up, or do not work */
    int64_t overdue_ms; /* then: the age of the oldest batch that is not stored */
    bool refuses;       /* new records, because a replica's log is nearly full too */
    const char *error;  /* why uploads fail; "": they do not. Valid during this turn */
};
void tier_status(const struct partition *p, struct tier_status *out);
/* Whether this leader may still propose a segment that it has begun to upload. */
bool tier_is_uploading(const struct partition *p);
/* Whether this node lacks the key of one of the partition's segments. Then @errmsg (ERRMSG_SIZE) names it. */
bool tier_lacks_key(const struct partition *p, char *errmsg);
const struct bucket_stats *tier_upload_stats(const struct shard *shard); /* NULL: it has not uploaded yet */

extern const struct replica_kind tier_kind; /* it has no replicas, only the hooks of a shard */
extern const struct partition_feature tier_feature;

#endif
