/* A node that was frozen or cut off may have missed an addition of partitions. A producer that gets the old count from
 * it goes back to that count, which reorders its keys. So such a node confirms its metadata with a barrier. Hub
 * thread. */
#ifndef CAIRN_SERVICE_STALE_COUNTS_H
#define CAIRN_SERVICE_STALE_COUNTS_H

#include <stdbool.h>
#include <stdint.h>

#include "node/cluster/cluster.h"

#define STALE_COUNTS_WAIT_MS 3000 /* after a node is back, Metadata responses wait at most so long for the barrier */

struct service;

struct stale_counts {
    struct service *service;
    uint64_t running_ms;    /* when the loop was last seen to run; 0: the node is starting */
    uint64_t wait_until_ms; /* responses do not wait for the barrier after this time */
    bool was_cut_off;
    bool is_unconfirmed;
    bool is_asking;     /* @barrier is under way, ... */
    bool is_superseded; /* ... but began before the last absence ended */
    struct cluster_barrier barrier;
};

struct stale_counts *service_stale_counts(const struct service *s);
void stale_counts_tick(struct stale_counts *c);
/* The node has just come back, and a response with partition counts should wait. */
bool stale_counts_must_wait(struct stale_counts *c);
/* No barrier has succeeded since the node's absence, and the other nodes may be able to add partitions. */
bool stale_counts_are_possible(const struct stale_counts *c);

#endif
