/* The one ranking of nodes, by which every replica and preferred leader is chosen. The planner uses it with its own
 * account of the nodes. Callers that know no sizes, as for a new topic, use the functions for whole partitions.
 *
 * Racks come first, then room, then the spread of the partition's own topic, and last the nodes' totals. The topic goes
 * before the totals because topics differ in size and traffic: an empty node must not get all of the next one. */
#ifndef CAIRN_PLAN_PLACEMENT_H
#define CAIRN_PLAN_PLACEMENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/node_rank.h"

#define PLACEMENT_REPLICAS_MAX 7

struct placement_node {
    uint32_t node;
    uint32_t rack; /* the same number for all nodes of a rack. 0: the node counts as a rack of its own */
    bool alive;
    bool drained; /* it should lead nothing */
    bool leaving; /* it is chosen last, even after dead nodes */
    enum rank_room room;
    uint32_t replicas;
    uint32_t leaders; /* partitions that prefer the node as leader */
    /* Of the topic that is being placed. */
    uint32_t topic_replicas;
    uint32_t topic_leaders;
};

static inline bool placement_has_node(const uint32_t *nodes, size_t n, uint32_t node)
{
    for (size_t i = 0; i < n; i++) {
        if (nodes[i] == node) {
            return true;
        }
    }
    return false;
}

/* ---- Single choices. They name a node by its position in @nodes, and count nothing. ---- */

/* The node that should join @others, or lead if there are none. @salt decides among equal nodes. UINT32_MAX: none. */
uint32_t placement_best(const struct placement_node *nodes, uint32_t n, const uint32_t *others, uint32_t n_others,
                        uint64_t salt);
/* Which of the first @n_candidates @replicas should leave. @leader stays if another one can go instead. Returns a
 * position in @replicas. */
uint32_t placement_worst(const struct placement_node *nodes, const uint32_t *replicas, uint32_t n_replicas,
                         uint32_t n_candidates, uint32_t leader);
bool placement_leads_better(const struct placement_node *a, const struct placement_node *b);

/* ---- Whole partitions. They are lists of node ids, the preferred leader first, and are counted in @nodes. ---- */

/* Counts one more replica of the topic, which these functions have not placed. */
void placement_count_in_topic(struct placement_node *nodes, uint32_t n, uint32_t node, bool leads);
/* Chooses @replication of @nodes for one partition. Nodes that are not alive are chosen only if there are no others.
 * Returns false if there are not enough nodes, or if no majority of the chosen ones would be alive. */
bool placement_choose(struct placement_node *nodes, uint32_t n, uint32_t replication, uint64_t salt,
                      uint32_t out[PLACEMENT_REPLICAS_MAX]);
/* The same, if the first @kept nodes are already in @out. */
bool placement_extend(struct placement_node *nodes, uint32_t n, uint32_t kept, uint32_t replication, uint64_t salt,
                      uint32_t out[PLACEMENT_REPLICAS_MAX]);
/* The same for @count new partitions of one topic. Their nodes are more even and more varied than if they were chosen
 * one by one. */
bool placement_choose_many(struct placement_node *nodes, uint32_t n, uint32_t replication, uint64_t salt,
                           uint32_t (*out)[PLACEMENT_REPLICAS_MAX], uint32_t count);
/* The partition has no preferred leader: puts the best of @replicas first. */
void placement_prefer(struct placement_node *nodes, uint32_t n, uint32_t *replicas, uint32_t replication);
/* Drops the worst nodes until @replication are left. Returns how many are left. */
uint32_t placement_shrink(struct placement_node *nodes, uint32_t n, uint32_t replicas[PLACEMENT_REPLICAS_MAX],
                          uint32_t n_replicas, uint32_t replication);

#endif
