/* Corrects what other nodes believe about a group's leader. Hub thread. */
#ifndef CAIRN_CLUSTER_LEADERS_H
#define CAIRN_CLUSTER_LEADERS_H

#include "node/cluster/cluster.h"

/* Tell all nodes that this one does not lead @group. They may still believe it from before its start. Does nothing if
 * this node knows a leader. */
void cluster_leader_deny(struct cluster *c, uint64_t group);

#endif
