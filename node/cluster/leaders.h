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

/* How many leaderships this node has gained since its start. */
uint64_t cluster_led_gains(const struct cluster *c);
/* The position from which cluster_led_next() returns the leaderships after the first @gains. */
const struct leader *cluster_led_since(const struct cluster *c, uint64_t gains);

#endif
