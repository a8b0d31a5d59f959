/* Corrects what other nodes believe about a group's leader, and finds this node's new leaderships. Hub thread. */
#ifndef CAIRN_CLUSTER_LEADERS_H
#define CAIRN_CLUSTER_LEADERS_H

#include "node/cluster/cluster.h"

/* Tell all nodes that this one does not lead @group. They may still believe it from before its start. Does nothing if
 * this node knows a leader. */
void cluster_leader_deny(struct cluster *c, uint64_t group);

/* @node has started again, perhaps on another disk, so it leads nothing of what it announced before. Returns whether
 * there was any such group. */
bool cluster_leaders_restarted(struct cluster *c, uint32_t node);

/* The listed replicas of @group with lower ids have finished their first copy. Only a leader knows this, and tells all
 * nodes. The value never falls. 0: nobody has told. */
uint64_t cluster_copied_below(const struct cluster *c, uint64_t group);
void cluster_note_copied(struct cluster *c, uint64_t group, uint64_t below);

/* Why cluster_log_full() is true: a write or read of @node does not end, and its logs may have room. */
bool cluster_node_has_still_log(const struct cluster *c, uint32_t node);
bool cluster_node_has_log_with_room(const struct cluster *c, uint32_t node);

/* How many leaderships this node has gained since its start. */
uint64_t cluster_led_gains(const struct cluster *c);
/* The position from which cluster_led_next() returns the leaderships after the first @gains. */
const struct leader *cluster_led_since(const struct cluster *c, uint64_t gains);

#endif
