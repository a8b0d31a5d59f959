/* Chooses where replicas and preferred leaders should be. Pure: the same cluster gives the same plan.
 *
 * The goals have ranks: room on the disks, racks, load, numbers of replicas, bytes, leaders. No step makes a higher
 * goal worse, and load and bytes count only beyond a margin. So a cluster that has followed a plan needs no second one. */
#ifndef CAIRN_API_PLANNER_H
#define CAIRN_API_PLANNER_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/set128.h"

#define PLAN_NODES_MAX SET128_SIZE
#define PLAN_ROOM_PERCENT 75          /* no log is filled beyond this, and fuller ones are relieved */
#define PLAN_MARGIN_PERCENT 20        /* of the mean: nodes whose bytes differ by less are even, ... */
#define PLAN_MARGIN_BYTES (256 << 20) /* ... and so are those that differ by less than this */
#define PLAN_REQUEST_BYTES 4096       /* load is in bytes per second, and a request counts as so many */
#define PLAN_LOAD_MIN (128 << 10)     /* a lower mean load is not worth a move */

enum plan_goal { PLAN_RACKS = 1, PLAN_REPLICAS = 2, PLAN_BYTES = 4, PLAN_LEADERS = 8, PLAN_LOAD = 16, PLAN_ALL = 31 };

/* Nodes are named by their place in plan.nodes, and a set of nodes has one bit for each. */
struct plan_node {
    set128 rack;   /* the set of the nodes in its rack, with itself */
    bool usable;   /* it may give and take */
    int64_t log_bytes;
    int64_t log_bytes_max;
    /* plan_count() sets the rest. Coordinators are spread by themselves: [1] counts them, and [0] all others. */
    int32_t replicas[2];
    int32_t leaders[2];
    int64_t bytes;
    int64_t load;
};

struct plan_partition {
    uint32_t topic; /* below plan.n_topics */
    bool coordinator;
    bool fixed;   /* it counts, but stays as it is, ... */
    set128 stuck; /* ... except for these replicas, which lag because their logs are full */
    int64_t bytes;
    int64_t load;        /* on each of its nodes */
    int64_t leader_load; /* on its leader, in addition */
    set128 had;      /* the set of its nodes */
    set128 nodes;    /* the same at first; then the result */
    uint32_t leader; /* the preferred one; then the result */
};

struct plan {
    struct plan_node nodes[PLAN_NODES_MAX];
    uint32_t n_nodes;
    struct plan_partition *partitions;
    uint32_t n_partitions;
    uint32_t n_topics;
    uint32_t margin_percent; /* how far a node's load may be above the mean */
    unsigned served;         /* a result: the goals for which something moves */
    /* used by the planner */
    int64_t load_max; /* no step takes a node beyond it */
    int32_t (*of_topic)[PLAN_NODES_MAX]; /* replicas */
    uint32_t cursor;
};

void plan_count(struct plan *plan);
/* Of the usable nodes. */
uint32_t plan_busiest(const struct plan *plan);
int64_t plan_mean_load(const struct plan *plan);
/* The mean load plus so many thirds of the margin. INT64_MAX: the cluster is nearly idle. */
int64_t plan_load_limit(const struct plan *plan, int thirds);
/* @goals: a sum of enum plan_goal. False: out of memory. */
bool plan_make(struct plan *plan, unsigned goals);

#endif
