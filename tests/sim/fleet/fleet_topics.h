/* The topics of a run, whichever client has created them. In a mix, each of them draws its retention, compaction,
 * once.by and tiering from the seed, and faults and operators pick any of them. */
#ifndef CAIRN_SIM_FLEET_TOPICS_H
#define CAIRN_SIM_FLEET_TOPICS_H

#include "tests/sim/fleet/fleet_internal.h"

#define FLEET_FULL_TOPIC "full" /* its configs are the script of fleet_full.c */

struct partition;

/* That of a running node which has applied all that is committed. NULL: there is none. */
const struct metadata_fsm *fleet_metadata(const struct fleet *c);
/* These two let time pass until there is one. */
const struct metadata_fsm *fleet_await_metadata(struct fleet *c);
const struct metadata_topic *fleet_await_topic(struct fleet *c, const char *name);
uint64_t fleet_coordinator(const struct metadata_fsm *m, const char *group); /* its Raft group, which must exist */
uint64_t fleet_group(const struct fleet *c, const char *topic, uint32_t partition); /* 0: no running node knows it */
/* NULL: node @i (from 0) is down, or has no such replica yet. */
struct partition *fleet_partition_on(const struct fleet *c, unsigned i, uint64_t group);
unsigned fleet_leader_of(const struct fleet *c, uint64_t group);           /* from 1; 0: none */
bool fleet_has_deposed_leader(const struct fleet *c);                      /* that still serves */
bool fleet_has_replica(const struct fleet *c, unsigned i, uint64_t group); /* also true if no node can tell */

/* A partition of any topic, or a coordinator. NULL: none is known now. */
const struct metadata_partition *fleet_pick_partition(const struct fleet *c, uint64_t random);
/* The same for an operator who moves replicas. */
const struct metadata_partition *fleet_pick_movable(const struct fleet *c, uint64_t random);
bool fleet_topic_may_tier(const struct fleet *c, const struct metadata_topic *t); /* now */

/* Mends the network, and returns when all nodes run. */
void fleet_end_faults(struct fleet *c);

#endif
