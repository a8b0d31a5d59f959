/* For tests that depend on how a program's death looks to its peers. */
#ifndef CAIRN_SIM_KILL_H
#define CAIRN_SIM_KILL_H

struct sim_node;

/* Like sim_node_kill() with SIM_END_KILL, which resets each connection with a chance of one half. This resets none, so
 * the peers can always tell the death from a firewall. Not in a callback of the node. */
void sim_node_kill_without_resets(struct sim_node *node);

#endif
