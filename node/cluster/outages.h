/* Notices when clients may be waiting for a node that cannot tell them about its successors. Hub thread. */
#ifndef CAIRN_CLUSTER_OUTAGES_H
#define CAIRN_CLUSTER_OUTAGES_H

#include <stdbool.h>
#include <stdint.h>

struct cluster;

#define OUTAGE_GAP_MS 10000 /* between two reports, whichever nodes they are about */
/* Between two reports about one node. It doubles each time, until the node has had none for OUTAGE_MEMORY_MS. */
#define OUTAGE_BACKOFF_MIN_MS 60000
#define OUTAGE_BACKOFF_MAX_MS 960000
#define OUTAGE_MEMORY_MS 1800000

/* Returns a node that is silent or has an unreachable listener, and whose leaderships have just moved; or 0. Each such
 * outage is reported at most once, and one report stands for all nodes that fail together. A node that was stopped or
 * has crashed does not count, because its connections have ended. */
uint32_t cluster_take_outage(struct cluster *c);

/* When @node lost its last leadership, if it is in such an outage now; otherwise 0. */
uint64_t cluster_outage_since_ms(const struct cluster *c, uint32_t node);

/* Whether @node has an unreachable listener, and has lost its last leadership within the past 30 s. */
bool cluster_node_just_resigned(const struct cluster *c, uint32_t node);

/* @node has led @group, and no longer does. */
void outages_note_deposed(struct cluster *c, uint64_t group, uint32_t node);

#endif
