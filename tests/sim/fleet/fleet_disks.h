/* Nodes with log.dirs: their directories, and starts at which a disk is missing. */
#ifndef CAIRN_SIM_FLEET_DISKS_H
#define CAIRN_SIM_FLEET_DISKS_H

#include "node/cluster/cluster.h"

struct fleet_node;

struct fleet_disks {
    struct cluster_log_dir dirs[SHARDS_MAX]; /* of this start */
    unsigned starts;
    uint32_t added;      /* shards, beyond those that every node begins with */
    bool may_grow;       /* its identity allows more */
    bool has_logs;       /* a start has succeeded */
    bool missing;        /* at this start, an empty mount point stands in for one disk */
    uint64_t used_bytes; /* before this start */
};

/* Before node_open(): gives some nodes log.dirs, in another order at each start. */
void fleet_disks_prepare(struct fleet_node *n, struct cluster_params *params);
/* After it, with its result. True: a disk was missing and the node has refused, so it is to be started again. */
bool fleet_disks_refused(struct fleet_node *n, int rv);

#endif
