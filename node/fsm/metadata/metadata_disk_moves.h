/* A replica has no vote while it moves to another disk of its node. Only its group knows exactly when that begins and
 * ends; this is what follows from the metadata. Implemented in metadata_moves.c. */
#ifndef CAIRN_METADATA_DISK_MOVES_H
#define CAIRN_METADATA_DISK_MOVES_H

#include "node/fsm/metadata/metadata_fsm.h"

/* The replica that has left its disk, and is being copied or has just been. NULL: there is none. */
const struct metadata_replica *metadata_refilled_replica(const struct metadata_partition *p);

/* Whether a move between disks has left @p with two voters, of which one is on @node. With @count_marked, also if a
 * replica is only marked for such a move, because its group may have removed it already. */
bool metadata_disk_move_needs(const struct metadata_partition *p, uint32_t node, bool count_marked);

#endif
