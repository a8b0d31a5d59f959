/* How the room on a node is rated, for the ranking of proto/plan/placement.h. Each node also announces its own rating.
 */
#ifndef CAIRN_BASE_NODE_RANK_H
#define CAIRN_BASE_NODE_RANK_H

#include <stdbool.h>
#include <stdint.h>

#define ROOM_TIGHT_PERCENT 75 /* a log with more live data gets only the replicas that have no better place */
#define ROOM_FIT_PERCENT 90   /* ... and with more than this, it has no room. The default of copy.max.fill.percent */

/* Nodes send these numbers to each other. */
enum rank_room {
    RANK_ROOM_ENOUGH,
    RANK_ROOM_TIGHT, /* the replica fits, but a rebalance would not put it there */
    RANK_ROOM_NONE,
};

/* @live_bytes include the replica. Whether it @fits depends on how it arrives: a restore has other limits than a copy.
 */
static inline enum rank_room node_rank_room(bool fits, int64_t live_bytes, int64_t limit_bytes)
{
    if (!fits) {
        return RANK_ROOM_NONE;
    }
    return live_bytes > limit_bytes / 100 * ROOM_TIGHT_PERCENT ? RANK_ROOM_TIGHT : RANK_ROOM_ENOUGH;
}

#endif
