/* Chooses where replicas and preferred leaders should be. Pure: the same cluster gives the same plan.
 *
 * It first makes the changes that are required: it empties the nodes that leave, and adds or removes replicas. Then it
 * takes steps towards its goals, which have ranks: room on the disks, racks, load, the spread of each topic, numbers of
 * replicas, bytes, leaders. No step makes a higher goal worse, and load and bytes count only beyond a margin. It ends when
 * it finds no further step, so a cluster that has followed a plan needs no second one, or when it has examined as many
 * steps as it may. */
#ifndef CAIRN_PLAN_PLANNER_H
#define CAIRN_PLAN_PLANNER_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/node_rank.h"
#include "proto/base/set128.h"

#define PLAN_NODES_MAX SET128_SIZE
#define PLAN_NOISE_PERCENT 3 /* of a log: so near to ROOM_TIGHT_PERCENT, neither its room nor its excess starts a plan */
#define PLAN_MARGIN_PERCENT 20        /* of the mean: nodes whose bytes differ by less are even, ... */
#define PLAN_MARGIN_BYTES (256 << 20) /* ... and so are those that differ by less than this */
#define PLAN_REQUEST_BYTES 4096       /* load is in bytes per second, and a request counts as so many */
#define PLAN_LOAD_MIN (128 << 10)     /* a lower mean load is not worth a move */

enum plan_goal {
    PLAN_RACKS = 1,
    PLAN_REPLICAS = 2,
    PLAN_BYTES = 4,
    PLAN_LEADERS = 8,
    PLAN_LOAD = 16,
    PLAN_TOPICS = 32,
    PLAN_ALL = 63,
    /* Further reasons for a move. */
    PLAN_ROOM = 64, /* a part of PLAN_BYTES, and a goal by itself */
    PLAN_REMOVAL = 128,
    PLAN_REPLICATION = 256,
};

/* Nodes are named by their place in plan.nodes, and a set of nodes has one bit for each. */
struct plan_node {
    set128 rack;  /* the set of the nodes in its rack, with itself */
    bool usable;  /* its figures are known, and it stays */
    bool down;
    bool drained; /* it takes nothing, unless a required change has no better node */
    bool closed;  /* it is being decommissioned, and takes nothing at all */
    bool leaving; /* the plan empties it */
    bool substitute; /* see struct copy_facts */
    int64_t log_bytes; /* that it cannot free by itself; then the result */
    int64_t log_bytes_max;
    int64_t deleted_bytes; /* of restorable topics, in addition. Only a required change may have them purged */
    uint64_t kept_bytes;      /* by which compaction has lowered @log_bytes_max */
    /* plan_count() sets the rest. Coordinators are spread by themselves: [1] counts them, and [0] all others. */
    int32_t replicas[2];
    int32_t leaders[2];
    int64_t bytes;
    int64_t load;
    int64_t outgoing_bytes; /* in its log, of the replicas that leave. They may be there until all others have arrived */
    uint64_t spare_bytes;   /* the most that one of the replicas that arrive needs */
};

/* Those of a topic follow each other. */
struct plan_partition {
    set128 had;      /* the set of its nodes */
    set128 nodes;    /* the same at first; then the result */
    uint32_t leader; /* the preferred one; then the result */
    uint32_t topic;  /* below plan.n_topics */
    int64_t bytes;           /* of a replica, as it is stored */
    int64_t saved_bytes;     /* that a copy sends beyond @bytes, because it gets plain entries */
    int64_t extra_log_bytes; /* that a replica needs beyond @bytes. Negative if it can leave some to the bucket */
    uint64_t spare_bytes;    /* that a log must keep free to compact a replica */
    int64_t load;            /* on each of its nodes */
    int64_t leader_load;     /* on its leader, in addition */
    uint32_t replication;    /* required; 0: as many replicas as it has */
    bool coordinator;
    bool excluded; /* even from required changes; it is also @fixed */
    bool fixed;         /* it counts, but no goal moves it, ... */
    set128 stuck;       /* ... except for these replicas, which lag because their logs are full */
    int64_t burst_load; /* the parts of the two loads that are not sustained; negative during a lull */
    int64_t burst_leader_load;
    /* results */
    uint32_t had_leader;
    bool lacks_room;       /* with plan.only_fitting: it keeps a replica that should leave, because no copy fits */
    enum plan_goal reason; /* of its first copy, or else of its change of leader */
};

struct plan {
    struct plan_node nodes[PLAN_NODES_MAX];
    uint32_t n_nodes;
    struct plan_partition *partitions;
    uint32_t n_partitions;
    uint32_t n_topics;
    uint32_t margin_percent; /* how far a node's load may be above the mean */
    int max_fill_percent;    /* copy.max.fill.percent */
    bool only_fitting;       /* required changes that do not fit are left out */
    bool only_keeps_topics;  /* PLAN_TOPICS restricts the other goals, and copies nothing itself */
    bool limits_copies;      /* to @copy_bytes_max */
    int64_t copy_bytes_max;
    /* results */
    int64_t copy_bytes;
    unsigned served; /* the goals for which something moves */
    bool unfinished; /* @copy_bytes_max, the room at the peak, or the bound on work leaves moves to a second plan */
    struct plan_work *work; /* during plan_make() */
};

#define for_each_partition(p, plan)                                                                                    \
    for (struct plan_partition *p = (plan)->partitions; (p) < (plan)->partitions + (plan)->n_partitions; (p)++)

void plan_count(struct plan *plan);
/* Changes a partition, and the figures of its nodes. Needs plan_count(). */
void plan_assign(struct plan *plan, struct plan_partition *p, set128 nodes, uint32_t leader);
/* What the node can take until its log is @percent full. Negative: it is fuller. */
int64_t plan_room(const struct plan_node *n, int percent);
/* The same, if it must also be able to compact @p. The bytes of @p are not subtracted. */
int64_t plan_room_for(const struct plan_node *n, int percent, const struct plan_partition *p);
/* How full @node may become if it gets a replica in place of those on the nodes @gone. */
int plan_max_percent(const struct plan *plan, uint32_t node, set128 gone);
/* The usable nodes that would spread @p over more racks, in place of its replica on @from. */
set128 plan_better_racks(const struct plan *plan, const struct plan_partition *p, uint32_t from);
/* Of the usable nodes. */
uint32_t plan_busiest(const struct plan *plan);
int64_t plan_mean_load(const struct plan *plan);
/* The mean load plus so many thirds of the margin. INT64_MAX: the cluster is nearly idle. */
int64_t plan_load_limit(const struct plan *plan, int thirds);
/* How many bytes each node has beyond its share, which goes by the size of its log. Returns the margin. */
int64_t plan_surpluses(const struct plan *plan, int64_t out[PLAN_NODES_MAX]);
/* @goals: a sum of enum plan_goal; 0: only the required changes. These are made as far as there are nodes, and
 * unless plan.only_fitting is set, even if they do not fit. False: out of memory. */
bool plan_make(struct plan *plan, unsigned goals);
/* Asserts the invariants of a finished plan. plan_make() calls it, so it runs in every test and simulation. */
void plan_check(const struct plan *plan);

static inline int64_t plan_log_bytes(const struct plan_partition *p)
{
    return p->bytes + p->extra_log_bytes;
}

static inline int64_t plan_copy_bytes(const struct plan_partition *p)
{
    return p->bytes + p->saved_bytes;
}

#endif
