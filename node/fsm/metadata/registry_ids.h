/* The ids of new schemas.
 *
 * A mirrored record names its schema by an id of the source, and the source goes on assigning ids that this cluster
 * learns late, or after a forced failover never. So a cluster that has had a mirror takes its ids from a range of its
 * own. That range is far above the ids of other registries, and differs from the one that a Cairn source would take. */
#ifndef CAIRN_FSM_REGISTRY_IDS_H
#define CAIRN_FSM_REGISTRY_IDS_H

#include "node/fsm/schema/registry.h"

#define REGISTRY_OWN_IDS_BEGIN 1000000000u
#define REGISTRY_OWN_RANGE_IDS 1000000u
#define REGISTRY_OWN_RANGES 1000u

struct metadata_fsm;

void registry_ids_reserve(struct metadata_fsm *m); /* chooses the range, once, if the cluster has a mirror */
/* The same for a restore whose highest id is @last. If that is in a range, the source of the saved cluster may still
 * assign the ids below it, and the saved cluster those after it. */
void registry_ids_restore(struct metadata_fsm *m, uint32_t last);
uint32_t registry_ids_next(const struct registry *r);
void registry_ids_use(struct registry *r, uint32_t id); /* it is never assigned again, even after a deletion */

#endif
