/* The advice to move a replica, for findings about a disk that fills up. */
#ifndef CAIRN_SERVICE_CHECK_DISK_MOVE_H
#define CAIRN_SERVICE_CHECK_DISK_MOVE_H

#include "node/service/health/service_check.h"

/* If another disk of this node has room for a replica on @shards (one bit for each), begins the fix of @f with the
 * command that moves it there. */
void check_advise_disk_move(const struct check *c, uint32_t shards, uint32_t crowded, /* these are no targets */
                            struct check_finding *f);

#endif
