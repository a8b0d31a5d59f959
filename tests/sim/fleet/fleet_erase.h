/* cairn-sim --erase, beside any other kind of run: a client writes markers to topics of its own, deletes them in every
 * way, and begins one round of erasure after the other. The rounds also cover the topics of all other clients. */
#ifndef CAIRN_SIM_FLEET_ERASE_H
#define CAIRN_SIM_FLEET_ERASE_H

#include "tests/sim/fleet/fleet_internal.h"

bool fleet_erase_is_held(const struct fleet *c); /* the last round could not complete, so keys stay pending */
/* Whether --tier must leave this topic alone for now, so that keys can be erased from it first. */
bool fleet_erase_keeps_local(const struct fleet *c, const char *topic);

#endif
