/* The kinds of replicas, and the features of a partition. The rest of the shard reaches them only through these. */
#include "node/shard/backup/backup.h"
#include "node/shard/coordinator/coordinator_replica.h"
#include "node/shard/erase/erase.h"
#include "node/shard/hold/retention_hold.h"
#include "node/shard/keys/key_sketch.h"
#include "node/shard/mirror/promotion.h"
#include "node/shard/once/once.h"
#include "node/shard/queue/queue_op.h"
#include "node/shard/schedule/schedule.h"
#include "node/shard/tier/tier.h"

const struct replica_kind *const replica_kinds[REPLICA_KINDS] = {
    [REPLICA_PARTITION] = &partition_kind, [REPLICA_COORDINATOR] = &coordinator_kind,
    [REPLICA_BACKUP] = &backup_kind,       [REPLICA_TIER] = &tier_kind,
    [REPLICA_ERASE] = &erase_kind,
};

const struct partition_feature *const partition_features[PARTITION_FEATURES] = {
    [FEATURE_ONCE] = &once_feature,         [FEATURE_QUEUES] = &queue_feature,        [FEATURE_KEYS] = &keys_feature,
    [FEATURE_HOLD] = &hold_feature,         [FEATURE_PROMOTION] = &promotion_feature, [FEATURE_TIER] = &tier_feature,
    [FEATURE_SCHEDULE] = &schedule_feature, [FEATURE_ERASE] = &erase_feature,
};
