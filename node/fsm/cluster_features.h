/* The cluster version from which each feature may be used, as constants. cluster_features.def lists them. */
#ifndef CAIRN_FSM_CLUSTER_FEATURES_H
#define CAIRN_FSM_CLUSTER_FEATURES_H

#define METADATA_COMMAND_VERSION 15 /* newest command version that this program knows */
#define METADATA_OLDEST_VERSION 14  /* the oldest cluster version in which it works, and which every peer knows */

enum cluster_feature_version {
#define X(NAME, version, description) NAME = (version),
#include "node/fsm/cluster_features.def"
#undef X
};

#endif
