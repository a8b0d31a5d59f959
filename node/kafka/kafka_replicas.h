/* The replica lists that Metadata and DescribeTopicPartitions report for a partition. */
#ifndef CAIRN_NODE_KAFKA_REPLICAS_H
#define CAIRN_NODE_KAFKA_REPLICAS_H

#include "node/kafka/kafka_internal.h"

/* Node ids, in the request's memory. */
struct kafka_replicas {
    int32_t *all;
    int32_t *in_sync; /* those on live nodes that are not being copied */
    int32_t *offline;
    int32_t n_all;
    int32_t n_in_sync;
    int32_t n_offline;
};

/* False: out of memory. */
bool kafka_replicas(struct kafka_request *r, const struct metadata_partition *p, struct kafka_replicas *out) MUST_USE;
bool kafka_has_local_replica(const struct service *s, const struct metadata_partition *p);

#endif
