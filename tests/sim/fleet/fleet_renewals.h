/* With --renewals: an operator moves replicas between the shards of their nodes until shortly after the faults, and
 * cancels some of these moves. */
#ifndef CAIRN_SIM_FLEET_RENEWALS_H
#define CAIRN_SIM_FLEET_RENEWALS_H

struct fleet;

/* The node, counted from 0, whose disk is to be wiped. Without renewals it is @drawn. */
unsigned fleet_renewals_node_to_wipe(const struct fleet *c, unsigned drawn);

#endif
