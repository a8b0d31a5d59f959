/* The settings for control_open(). They have their own header so that a new one rebuilds few files. */
#ifndef CAIRN_CONTROL_PARAMS_H
#define CAIRN_CONTROL_PARAMS_H

#include "node/cluster/cluster_params.h"

struct control_params {
    struct cluster_params cluster; /* control_open() fills in @ops and @data */
    uint32_t default_partitions;   /* for topics created without a number of partitions; 0 means 1 */
    uint32_t default_replication;  /* 0 means 3, or the number of nodes if there are fewer */
    uint64_t memory_bytes;         /* that the process may use, which limits the partitions; 0: not known */
    bool plans_evacuations;        /* somebody calls control_set_targets() */
};

#endif
