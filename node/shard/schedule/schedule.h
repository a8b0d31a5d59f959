/* Scheduled delivery, as a feature of a partition. README.md explains it. */
#ifndef CAIRN_SHARD_SCHEDULE_H
#define CAIRN_SHARD_SCHEDULE_H

#include "node/shard/partition/partition_feature.h"

extern const struct partition_feature schedule_feature;

#endif
