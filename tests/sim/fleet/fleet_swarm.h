/* For some seconds, a mix has the faults of a random run, except those of clocks. Other runs have none of this, and
 * neither has a mix with a partial failure. */
#ifndef CAIRN_SIM_FLEET_SWARM_H
#define CAIRN_SIM_FLEET_SWARM_H

struct fleet;

void fleet_swarm_configure(struct fleet *c);
void fleet_swarm_begin(struct fleet *c); /* once in a run */
void fleet_swarm_await_end(struct fleet *c);

#endif
