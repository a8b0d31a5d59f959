/* The assignors of the coordinator (KIP-848): which member should have which partition. Pure. Both are sticky: they
 * begin with the targets of before, and move as few partitions as they can. */
#ifndef CAIRN_FSM_CONSUMER_TARGETS_H
#define CAIRN_FSM_CONSUMER_TARGETS_H

#include "node/fsm/coordinator/part_set.h"

/* Balances over all topics. Members with equal subscriptions differ by one partition at most. */
#define TARGETS_UNIFORM "uniform"
/* Balances each topic by itself. If topics have as many partitions and the same subscribers, one member gets the same
 * numbers of all of them. Joins of streams need that. */
#define TARGETS_RANGE "range"
/* For share groups. Up to TARGETS_SHARERS members get all partitions of a topic, so the others go on at once when one
 * dies. More members divide them, and each partition has about so many. If that would leave a partition only to
 * disconnected members, the connected ones divide all partitions. Otherwise a closed connection changes no target. */
#define TARGETS_SIMPLE "simple"
#define TARGETS_SHARERS 8u
/* For streams groups: streams_targets.c. */
#define TARGETS_STICKY "sticky"

struct target {
    const struct topic_table *topics;
    const struct blob *before; /* a set of partitions */
    struct blob *after;        /* out; the caller releases it, also after an error */
    bool disconnected;         /* share groups only */
};

/* Errors: ERR_NOMEM; ERR_TOO_BIG more than CONSUMER_PARTITIONS_MAX partitions. */
int targets_compute(bool range, struct target *members, uint32_t n) MUST_USE;
int targets_share(struct target *members, uint32_t n) MUST_USE; /* a partition counts for each member that gets it */

#endif
