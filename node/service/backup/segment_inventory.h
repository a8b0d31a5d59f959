/* Compares one partition's segments in this cluster's bucket with the list that its leader has. Deletion, the check for
 * missing objects and a restore all begin with this. Hub thread. */
#ifndef CAIRN_SERVICE_SEGMENT_INVENTORY_H
#define CAIRN_SERVICE_SEGMENT_INVENTORY_H

#include "node/fsm/tier/tier_state.h"
#include "node/service/task/task.h"
#include "proto/bucket/point.h"
#include "proto/bucket/segment.h"

/* Uploads go on meanwhile, so the order decides which differences are real. */
enum inventory_purpose {
    INVENTORY_FINDS_UNUSED,  /* first the bucket, then the leader */
    INVENTORY_FINDS_MISSING, /* first the leader, then the bucket from the first segment on, unless the list is empty */
    INVENTORY_LIST_ONLY      /* only the leader */
};

struct inventory_object {
    struct segment_name name;
    uint64_t size;
};

struct segment_inventory;
/* Errors: ERR_NOT_LEADER the partition has no leader that responds; any other with listing.request.errmsg. */
typedef void segment_inventory_cb(struct task *t, struct segment_inventory *inventory, int status);

/* It is in the memory of a task, zeroed, and may be used again. */
struct segment_inventory {
    int64_t from; /* set before INVENTORY_FINDS_UNUSED: objects that begin before this offset are left out */
    uint64_t group;
    struct inventory_object *objects; /* in the bucket, in the order of their names */
    size_t n_objects;
    struct tier_segment *segments; /* in the partition's list, oldest first */
    size_t n_segments;
    struct point_tier state; /* when the list was complete */
    bool may_store;          /* one of @objects may still be added to the list */
    struct task_bucket_request listing;

    /* private */
    struct bucket *bucket;
    enum inventory_purpose purpose;
    segment_inventory_cb *done;
};

/* An operation of @t. @bucket is borrowed until @done. */
void segment_inventory_take(struct task *t, struct segment_inventory *inventory, struct bucket *bucket, uint64_t group,
                            enum inventory_purpose purpose, segment_inventory_cb *done);
void segment_inventory_free(struct segment_inventory *inventory); /* when the task has stopped */

/* Whether the bucket has the segment, with the right size. */
bool segment_inventory_has_object(const struct segment_inventory *inventory, const struct segment_ref *ref);
/* The object with this name, whatever its size. NULL: there is none. */
const struct inventory_object *segment_inventory_object(const struct segment_inventory *inventory,
                                                        const struct segment_name *name);
/* The segment of the list that ends at @end. NULL: there is none. */
const struct segment_name *segment_inventory_ending_at(const struct segment_inventory *inventory, int64_t end);

#endif
