/* How full a copy may make the disk that receives it. Plans (proto/plan) and the reservations of node/control both
 * ask here, whatever the reason for the copy is.
 *
 * A copy never takes the space that producers need, so it ends below copy.max.fill.percent. Only a copy that puts back
 * what a fault has taken may use the whole disk: that space was never the producers'. */
#ifndef CAIRN_BASE_COPY_LIMIT_H
#define CAIRN_BASE_COPY_LIMIT_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/mutant.h"

struct copy_facts {
    bool is_in_place;   /* the replica is rebuilt on its own node */
    bool replaces_dead; /* the partition gives up a replica on a node that is down */
    bool to_substitute; /* the target was empty when that node was lost, or has joined since */
};

/* @limit_percent is copy.max.fill.percent. */
static inline int copy_max_percent(int limit_percent, struct copy_facts copy)
{
    if (copy.is_in_place && !MUTANT(REBUILD_OBEYS_LIMIT)) {
        return 100;
    }
    if (copy.replaces_dead && (copy.to_substitute || MUTANT(HEAL_FILLS_SURVIVORS))) {
        return 100;
    }
    return limit_percent;
}

/* How many bytes the disk may hold after a copy. A compacted replica needs @spare_bytes for its passes. They lower the
 * disk's limit, except for the @kept_bytes by which other replicas have lowered it already. On a small disk that can be
 * all that the percentage leaves. A copy that may use the whole disk is not held back for it. */
static inline uint64_t copy_max_bytes(uint64_t limit_bytes, uint64_t kept_bytes, uint64_t spare_bytes, uint32_t percent)
{
    if (percent < 100 && spare_bytes > kept_bytes && !MUTANT(COPY_IGNORES_COMPACTION)) {
        uint64_t lowered_bytes = spare_bytes - kept_bytes;
        limit_bytes = limit_bytes > lowered_bytes ? limit_bytes - lowered_bytes : 0;
    }
    return limit_bytes / 100 * percent;
}

#endif
