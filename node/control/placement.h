/* Chooses nodes for replicas by proto/base/node_rank.h, without knowing sizes. Pure, so tests can pass in any cluster. */
#ifndef CAIRN_CONTROL_PLACEMENT_H
#define CAIRN_CONTROL_PLACEMENT_H

#include <stdbool.h>
#include <stdint.h>

#include "node/fsm/metadata/metadata_fsm.h"
#include "proto/base/node_rank.h"

struct placement_node {
    uint32_t node;
    const char *rack; /* "": the node counts as a rack of its own */
    bool alive;
    bool drained; /* it should lead nothing */
    uint32_t replicas; /* replicas on the node; raised by each placement */
    uint32_t leaders;  /* partitions that prefer the node as leader */
    bool leaving;      /* it is chosen last, even after dead nodes */
    enum rank_room room;
    /* Of the topic that is being placed. */
    uint32_t topic_replicas;
    uint32_t topic_leaders;
};

/* Call it before the partitions of each topic. It counts those that @t has; NULL: the topic is new. */
void placement_begin_topic(struct placement_node *nodes, uint32_t n, const struct metadata_topic *t);
/* Counts one more replica of that topic, which these functions have not placed. */
void placement_count_in_topic(struct placement_node *nodes, uint32_t n, uint32_t node, bool leads);
/* Choose @replication of @nodes for one partition, the preferred leader first. Nodes that are not alive are chosen only
 * if there are no others. @salt spreads the choice among equal nodes. Returns false if there are not enough nodes, or if
 * no majority of the chosen ones would be alive. */
bool placement_choose(struct placement_node *nodes, uint32_t n, uint32_t replication, uint64_t salt,
                      uint32_t out[METADATA_REPLICAS_MAX]);
/* The same, if the first @kept nodes are already in @out. */
bool placement_extend(struct placement_node *nodes, uint32_t n, uint32_t kept, uint32_t replication, uint64_t salt,
                      uint32_t out[METADATA_REPLICAS_MAX]);
/* For each of several partitions, after all were placed: moves a follower to a node with a better rank.
 * Such nodes remain because the last leaders are chosen without regard to their replicas. Returns whether it has
 * moved one, which may allow a move in another partition. */
bool placement_improve(struct placement_node *nodes, uint32_t n, uint32_t *replicas, uint32_t replication);
/* The partition has no preferred leader: puts the best of @replicas first. */
void placement_prefer(struct placement_node *nodes, uint32_t n, uint32_t *replicas, uint32_t replication);
/* Drop the worst nodes until @replication are left. Returns how many are left. */
uint32_t placement_shrink(struct placement_node *nodes, uint32_t n, uint32_t replicas[METADATA_REPLICAS_MAX],
                          uint32_t n_replicas, uint32_t replication);

struct control;
/* Count what the cluster's nodes have. Returns how many nodes there are. */
uint32_t placement_gather(const struct control *c, struct placement_node nodes[METADATA_NODES_MAX]);

#endif
