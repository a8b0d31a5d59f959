/* Part of cairn-sim --backup. Some restore points are restored into a second cluster after the first one is destroyed,
 * while nodes die and the bucket has faults, and are then checked (oracle_restore.h).
 *
 * Points expire long before the run ends. So a chosen point keeps a copy of the bucket, from which the source's
 * deletions are removed too, for as long as the point is promised. It is restored from what was left in its last
 * moment. With --erase, the copy is renewed now and then, so that it has later requests to erase keys. */
#ifndef CAIRN_SIM_DRILL_H
#define CAIRN_SIM_DRILL_H

#include "tests/sim/fleet/fleet_internal.h"
#include "tests/sim/oracle/oracle_backup.h"
#include "tests/sim/world/bucket.h"

/* Of points: without decided commits, with some, with some whose markers are missing in a partition, and in a group. */
#define DRILL_KINDS 4
#define DRILL_POINTS_OF_KIND 2
#define DRILL_POINTS ((size_t)DRILL_KINDS * DRILL_POINTS_OF_KIND)

struct drill_point {
    const struct point *point; /* the oracle's; NULL: none */
    uint64_t known_index;      /* of the metadata, in the newest point among the objects */
    struct sim_bucket_object *objects;
    size_t n_objects;
};

/* Zeroed: none are chosen yet. */
struct drill_points {
    struct drill_point chosen[DRILL_POINTS];
    uint64_t newest;            /* the number of the last point that was considered */
    uint64_t seen[DRILL_KINDS]; /* how many were */
    bool follows_erasures;
    struct teller *teller; /* a copy, of which only the group and the transfers are used; NULL: there is no bank */
};

/* Call it after each oracle_backup_look(). */
void drill_choose(struct drill_points *points, const struct oracle_backup *backup, struct sim_world *world,
                  struct sim_rng *rng);
/* After the last point, while the clients still run. */
void drill_copy_teller(struct drill_points *points, const struct fleet *c);
/* When the source's nodes are down. Frees what @points holds. */
void drill_run(struct drill_points *points, struct fleet *source);

#endif
