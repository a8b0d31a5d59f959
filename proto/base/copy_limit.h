/* How full a copy may make the disk that receives it. Plans (proto/plan) and the reservations of node/control both
 * ask here, whatever the reason for the copy is.
 *
 * A copy never takes the space that producers need, so it ends below copy.max.fill.percent. Only a copy that puts back
 * what a fault has taken may use the whole disk: that space was never the producers'. */
#ifndef CAIRN_BASE_COPY_LIMIT_H
#define CAIRN_BASE_COPY_LIMIT_H

#include <stdbool.h>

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

#endif
