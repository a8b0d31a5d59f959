/* Gives proto/plan/placement.h the nodes as the metadata knows them, without sizes. */
#ifndef CAIRN_CONTROL_PLACEMENT_H
#define CAIRN_CONTROL_PLACEMENT_H

#include <stdint.h>

#include "node/fsm/metadata/metadata_fsm.h"
#include "proto/plan/placement.h"

struct control;
/* Count what the cluster's nodes have. Returns how many nodes there are. */
uint32_t placement_gather(const struct control *c, struct placement_node nodes[METADATA_NODES_MAX]);
/* Call it before the partitions of each topic. It counts those that @t has; NULL: the topic is new. */
void placement_begin_topic(struct placement_node *nodes, uint32_t n, const struct metadata_topic *t);

#endif
