/* Faults that are aimed at the leader of one group, for short runs and mixes. */
#ifndef CAIRN_SIM_FLEET_BANK_H
#define CAIRN_SIM_FLEET_BANK_H

#include "tests/sim/fleet/fleet_features.h"
#include "tests/sim/fleet/fleet_topics.h"

void bank_create_coordinators(struct fleet *c);      /* only two, which saves elections */
void bank_strike(struct fleet *c, enum strike kind); /* as @group, @from and @to of c->bank say */
/* Strikes the leader of c->bank.group, or takes one or all nodes down, and lets some time pass. @special, if not NULL,
 * is one more kind of fault. */
void bank_fault(struct fleet *c, fleet_phase special);

#endif
