/* cairn-sim --tier, beside any other kind of run: every topic that is not compacted gets tiered storage, with small
 * segments and little or no local retention. It uses the bucket of fleet_backup.h, with its faults and its backups. */
#ifndef CAIRN_SIM_FLEET_TIER_H
#define CAIRN_SIM_FLEET_TIER_H

#include "tests/sim/fleet/fleet_internal.h"

#define FLEET_TIER_CONFIGS 5 /* that it adds to a topic */

struct fleet_tier {
    struct fleet *fleet;
    struct sim_rng rng;
    struct fleet_tier_proposer {
        struct cluster_proposal proposal;
        struct fleet_tier *tier;
        const struct fleet_node *node;
        uint64_t life_ns; /* begun_ns of the node's life in which the proposal is under way; UINT64_MAX: none is */
    } proposers[ORACLE_NODES_MAX];
};

void fleet_tier_open(struct fleet_tier *t, struct fleet *c);
/* Node @i leads the metadata @m: have it tier another topic, if there is one. */
void fleet_tier_configure(struct fleet_tier *t, unsigned i, const struct metadata_fsm *m);
/* Whether no leader has left a batch unstored for long. */
bool fleet_tier_has_caught_up(const struct fleet_tier *t);

#endif
