/* The restore points after the one that is restored. The newest one lists the later requests to erase keys, and they
 * all may have the hashes of these keys. Reads wait while the bucket is down, but skip a point that is damaged,
 * or that fails repeatedly while the restored point can be read. */
#ifndef CAIRN_SERVICE_LATER_POINTS_H
#define CAIRN_SERVICE_LATER_POINTS_H

#include "node/service/restore/topic_requests.h"
#include "raft/bucket/read/point_chain.h"

/* It is in the memory of a task, zeroed except for the first three fields. The task's `stop` hook closes it. */
struct later_points {
    struct source *source;
    const struct object_ref *restored; /* borrowed */
    uint64_t after;                    /* the number of the newest point whose metadata is of no interest */
    struct task_op listing;
    struct point_chain chain;
    struct restore_saved newest; /* its metadata is NULL if no later point can be read */
    unsigned n_damaged;          /* of the points that are newer still */
};

/* Both are operations of @t, and @done runs with @t. The first lists the points and reads the newest metadata. The
 * second then adds the hashes that @requests lacks, as far as the points have them. */
void later_points_open(struct task *t, struct later_points *points, task_cb *done);
void later_points_find_keys(struct task *t, struct later_points *points, struct topic_requests *requests,
                            task_cb *done);
void later_points_close(struct later_points *points);

#endif
