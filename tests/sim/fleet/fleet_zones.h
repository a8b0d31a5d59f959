/* Runs with --zones: a large cluster in three racks, through the events of its operation (fleet_zones.c). */
#ifndef CAIRN_SIM_FLEET_ZONES_H
#define CAIRN_SIM_FLEET_ZONES_H

#include "tests/sim/fleet/fleet_internal.h"

/* The rack of node @i (from 0); "" if it has none. */
const char *fleet_zones_rack(const struct fleet *c, unsigned i);
/* Replaces what was drawn from the seed and does not fit such a run. */
void fleet_zones_configure(struct fleet *c, struct sim_params *sim);
/* Starts the nodes and the clients, and returns when all faults are over. */
void fleet_zones_run(struct fleet *c);

#endif
