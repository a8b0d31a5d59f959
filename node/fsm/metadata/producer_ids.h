/* The producer ids that a cluster issues. Kafka counts from 0, and Cairn counted from 1 before cluster version 8. If
 * two clusters issue the same id, a producer that moves from one to the other shares it with another producer, and
 * records are dropped as duplicates. So each cluster now counts from a base of its own. The base follows from the
 * cluster id, which is random, so it needs no command. */
#ifndef CAIRN_FSM_PRODUCER_IDS_H
#define CAIRN_FSM_PRODUCER_IDS_H

#include "node/fsm/metadata/metadata_fsm.h"
#include "node/fsm/partition/follow.h"

/* Above all ids of older clusters, and low enough for JSON numbers to be exact. */
#define PRODUCER_ID_BASE_MIN (INT64_C(1) << 48)
#define PRODUCER_ID_BASE_MAX (INT64_C(1) << 52)

/* Issue @count ids, and return the first. For the state machine. */
int64_t producer_ids_issue(struct metadata_fsm *m, uint32_t count);

/* Whether @id was issued before the cluster had its base. A node gives up what is left of such a block. */
bool producer_ids_outdated(const struct metadata_fsm *m, int64_t id);

struct producer_id_ranges producer_ids_issued(const struct metadata_fsm *m);

#endif
