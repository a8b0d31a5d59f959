/* Refuses new partitions that the cluster could not hold. Only the proposing node checks this, so the metadata's
 * commands do not depend on it. */
#include <inttypes.h>
#include <stdio.h>

#include "node/cluster/cluster_limits.h"
#include "node/control/control_internal.h"
#include "node/fsm/metadata/metadata_changes.h"

static_assert(CONTROL_PARTITIONS_MAX + CONTROL_RESTORABLE_PARTITIONS_MAX + METADATA_PARTITIONS_MAX <
                  CLUSTER_LEADERS_MAX,
              "each partition's leader is remembered");

static uint64_t replicas_per_node(const struct metadata_fsm *m, uint64_t added)
{
    uint32_t nodes = metadata_fsm_nodes_staying(m);

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        added += metadata_node_load(m, metadata_fsm_node_at(m, i)->node).replicas;
    }
    return added / (nodes > 0 ? nodes : 1);
}

uint64_t control_partition_memory(const struct control *c, uint64_t *max_bytes)
{
    *max_bytes = c->memory_bytes / 4 * 3;
    return replicas_per_node(c->metadata, 0) * CONTROL_REPLICA_BYTES +
           (uint64_t)metadata_fsm_partition_count(c->metadata) * CONTROL_PARTITION_BYTES;
}

/* Replicas are spread evenly, so this node judges by its own memory. */
int control_check_capacity(const struct control *c, uint64_t partitions, uint64_t replicas, char *text)
{
    const struct metadata_fsm *m = c->metadata;
    uint64_t total = (uint64_t)metadata_fsm_partition_count(m) + partitions;
    uint64_t bytes;

    if (total > CONTROL_PARTITIONS_MAX) {
        snprintf(text, ERRMSG_SIZE, "the cluster would have %" PRIu64 " partitions, and its limit is %u", total,
                 CONTROL_PARTITIONS_MAX);
        return ERR_REFUSED;
    }
    replicas = replicas_per_node(m, replicas);
    bytes = replicas * CONTROL_REPLICA_BYTES + total * CONTROL_PARTITION_BYTES;
    if (c->memory_bytes != 0 && bytes > c->memory_bytes / 4 * 3) {
        snprintf(text, ERRMSG_SIZE,
                 "each node would have %" PRIu64 " replicas, which need %" PRIu64
                 " MiB, more than three quarters of the "
                 "%" PRIu64 " MiB of node %u: add nodes or memory, or create fewer partitions",
                 replicas, bytes >> 20, c->memory_bytes >> 20, c->node);
        return ERR_REFUSED;
    }
    return 0;
}
