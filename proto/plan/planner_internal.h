/* Shared by the planner's files. */
#ifndef CAIRN_PLAN_PLANNER_INTERNAL_H
#define CAIRN_PLAN_PLANNER_INTERNAL_H

#include <stddef.h>

#include "proto/plan/placement.h"
#include "proto/plan/planner.h"

#define PLAN_NO_NODE PLAN_NODES_MAX

/* Of plan.partitions. */
struct plan_range {
    uint32_t begin;
    uint32_t end;
};

/* Visits the partitions of an index in one range, and then in another. */
struct plan_scan {
    struct plan_range now;
    struct plan_range then;
};

/* The replicas, or the leaderships, of one node. */
struct plan_index {
    uint64_t *partitions; /* a bit for each */
    int32_t *of_topic;
};

struct plan_work {
    struct plan_index replicas[PLAN_NODES_MAX];
    struct plan_index leaders[PLAN_NODES_MAX];
    struct plan_range all;
    struct plan_range *topics;
    int64_t *weights;                               /* of the topics, for their leaders */
    struct plan_partition **by_size;                /* the largest first */
    struct plan_partition *saved;                   /* to undo a search */
    int64_t shared[PLAN_NODES_MAX][PLAN_NODES_MAX]; /* the bytes of the partitions that both nodes have, ... */
    int64_t base_bytes; /* ... and for each the mean size, because small partitions have leaders too */
    set128 usable;
    set128 takers; /* the usable nodes that are not drained */
    unsigned goals;
    bool only_required; /* steps may only revise the choices that the required changes have made */
    bool was_limited;   /* a step was refused that a second plan might take */
    uint32_t breadth;   /* how many partitions are compared for one step */
    int64_t tries_max;  /* how many steps one search may examine in vain */
    int passes_max;
    int64_t visits_left;      /* of partitions, by all searches together. Then they find nothing more */
    int64_t load_visits_left; /* the part of them that the searches for the load may use */
    /* of the present pass */
    bool strict;                       /* see settle() */
    enum plan_goal goal;               /* for which steps are taken */
    int64_t load_max;                  /* no step takes a node beyond it, ... */
    int64_t bytes_max[PLAN_NODES_MAX]; /* ... or beyond this */
    int64_t tries_left;
    uint32_t samples; /* see plan_sample() */
};

/* A replica of @p moves, with its leadership. One of @back moves the other way, unless that is NULL. */
struct plan_step {
    struct plan_partition *p;
    uint32_t from;
    uint32_t to;
    struct plan_partition *back;
};

static inline bool plan_index_has(const struct plan *plan, const struct plan_index *index,
                                  const struct plan_partition *p)
{
    size_t at = (size_t)(p - plan->partitions);

    return (index->partitions[at / 64] >> at % 64 & 1) != 0;
}

/* ---- planner_state.c ---- */

bool plan_work_open(struct plan *plan); /* False: out of memory */
void plan_work_close(struct plan *plan);
/* Adds a partition that is not in plan.partitions to the nodes' figures. @topic: its topic here, or plan.n_topics. */
void plan_count_other(struct plan *plan, const struct plan_partition *p, uint32_t topic);
/* All of @range, beginning at @first if that is in it. */
struct plan_scan plan_scan_from(struct plan_range range, uint32_t first);
/* The same for a search among the replicas of @node that compares only the first work.breadth. */
struct plan_scan plan_sample(const struct plan *plan, struct plan_range range, uint32_t node);
/* NULL at the end, and when work.visits_left is used up. */
struct plan_partition *plan_next(const struct plan *plan, const struct plan_index *index, struct plan_scan *scan);
#define for_each_indexed(p, plan, index, scan)                                                                         \
    for (struct plan_partition *p = plan_next(plan, index, scan); (p) != NULL; (p) = plan_next(plan, index, scan))
/* What the goals may add to a node. Negative: they should relieve it. */
int64_t plan_live_room(const struct plan_node *n);
int64_t plan_noise_bytes(const struct plan *plan, const struct plan_node *n); /* by which a strict pass doubts that */
/* @node as a candidate for @p, without what it has of @p. Its id is its place in the plan. */
struct placement_node plan_candidate(const struct plan *plan, const struct plan_partition *p, uint32_t node);
/* Where the replica of @p on @from may go, if there is room. */
set128 plan_targets(const struct plan *plan, const struct plan_partition *p, uint32_t from);
set128 plan_all_targets(const struct plan *plan, uint32_t from, struct plan_range range); /* of any of its replicas */
/* Whether @node may get the load @in, if it loses @out. */
bool plan_bears(const struct plan *plan, uint32_t node, int64_t in, int64_t out);
/* Whether the step keeps to the racks and to all limits. */
bool plan_allows(const struct plan *plan, const struct plan_step *step);
int plan_added_copies(const struct plan_step *step);
int64_t plan_added_bytes(const struct plan_step *step);
/* Above 0: the step spreads its topics better. Below 0: worse. */
int32_t plan_topic_gain(const struct plan *plan, const struct plan_step *step);
/* The load that leaves @from together with its replica of @p. */
int64_t plan_replica_load(const struct plan_partition *p, uint32_t from);
/* These three note the goal as served. */
void plan_reassign(struct plan *plan, struct plan_partition *p, set128 nodes, uint32_t leader);
void plan_take(struct plan *plan, const struct plan_step *step);
void plan_set_leader(struct plan *plan, struct plan_partition *p, uint32_t to);
/* The node of @set, which must not be empty, with the highest or the lowest value. */
uint32_t plan_highest(set128 set, const int64_t values[PLAN_NODES_MAX]);
uint32_t plan_lowest(set128 set, const int64_t values[PLAN_NODES_MAX]);

/* ---- the steps ---- */

bool plan_must_change(const struct plan *plan, const struct plan_partition *p);
void plan_make_required(struct plan *plan);
void plan_spread_racks(struct plan *plan);
void plan_spread_topics(struct plan *plan);
void plan_even_replicas(struct plan *plan);
void plan_make_room(struct plan *plan);
void plan_limit_bytes(struct plan *plan); /* sets work.bytes_max */
void plan_even_bytes(struct plan *plan);
uint32_t plan_best_leader(const struct plan *plan, const struct plan_partition *p, set128 candidates);
set128 plan_successors(const struct plan *plan, const struct plan_partition *p); /* who may take over its leadership */
void plan_even_leaders(struct plan *plan);
/* Relieves the nodes whose load is beyond the margin. */
void plan_even_load(struct plan *plan, bool may_copy);

#endif
