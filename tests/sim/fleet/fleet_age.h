/* An old cluster: offsets, Raft indexes and uptimes begin just below 2^31 or 2^32, so that the run passes them. */
#ifndef CAIRN_SIM_FLEET_AGE_H
#define CAIRN_SIM_FLEET_AGE_H

#include "tests/sim/fleet/fleet_internal.h"

/* Whether this ordinary seed is old without --old. */
bool fleet_age_is_drawn(uint64_t seed);
/* Counts the limits that have been passed so far. */
void fleet_age_count(struct fleet *c);

#endif
