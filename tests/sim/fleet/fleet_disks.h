/* The directories and shards of nodes: more of them at some starts, and starts at which a disk is missing. */
#ifndef CAIRN_SIM_FLEET_DISKS_H
#define CAIRN_SIM_FLEET_DISKS_H

#include "node/cluster/cluster.h"

struct fleet_node;

struct fleet_disks {
    struct cluster_log_dir dirs[SHARDS_MAX]; /* of this start */
    unsigned starts;
    uint32_t added; /* shards, beyond those that every node begins with */
    uint32_t added_dirs;
    bool may_grow;               /* the last start was that of a member */
    bool growing;                /* no start has succeeded since the last ones were added */
    char lost_log[ENV_PATH_MAX]; /* the next start finds this folder empty; "": none */
    bool has_logs;               /* a start has succeeded */
    bool missing;                /* at this start, an empty mount point stands in for one disk */
    uint64_t used_bytes;         /* before this start */
};

/* From the next start on, the node has one or two more shards, and perhaps another disk. */
void fleet_disks_add(struct fleet_node *n);
/* Before node_open(): gives some nodes log.dirs, in another order at each start, and lets some grow. */
void fleet_disks_prepare(struct fleet_node *n, struct cluster_params *params);
/* After it, with its result. True: a disk was missing, or too full for a new log, so the node must start again. */
bool fleet_disks_refused(struct fleet_node *n, int rv);

#endif
