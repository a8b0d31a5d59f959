/* Kafka's feature levels (KIP-584). Here they follow the cluster's version. */
#ifndef CAIRN_NODE_KAFKA_FEATURES_H
#define CAIRN_NODE_KAFKA_FEATURES_H

#include "node/kafka/kafka_internal.h"

/* Tools take metadata.version for the broker's release. Cairn reports Kafka 4.0, whose levels bring the consumer
 * protocol and version 2 of transactions. Later levels also imply eligible leader replicas, which it lacks. */
#define KAFKA_METADATA_LEVEL 25
#define KAFKA_METADATA_LEVEL_NAME "4.0-IV3"

/* The finalized level of the feature @name. 0: it is unknown. */
int16_t kafka_feature_level(struct kafka_string name);

#endif
