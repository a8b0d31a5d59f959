#include "tests/sim/fleet/fleet_disks.h"

#include <stdio.h>

#include "tests/sim/fleet/fleet_internal.h"

#define EMPTY_MOUNT_POINT "/mnt/empty"
#define MISSING_EVERY 2 /* starts */

/* In two of five seeds, every other node. */
static bool has_log_dirs(const struct fleet_node *n)
{
    uint64_t seed = n->cluster->params->seed;

    return seed % 5 >= 3 && (seed / 5 + n->i) % 2 == 0;
}

void fleet_disks_prepare(struct fleet_node *n, struct cluster_params *params)
{
    struct fleet_disks *d = &n->disks;

    if (!has_log_dirs(n)) {
        return;
    }
    d->starts++;
    for (uint32_t i = 0; i < params->shards; i++) {
        snprintf(d->dirs[i].path, sizeof d->dirs[i].path, "/mnt/disk%u", (i + d->starts) % params->shards);
        sim_node_make_dirs(n->machine, d->dirs[i].path);
    }
    /* A node that has lost its identity file would be a new one. The scenes after healing count on each start. */
    d->missing = d->has_logs && d->starts % MISSING_EVERY == 0 && !n->wiped && !n->replaced && !n->cluster->healed;
    if (d->missing) {
        snprintf(d->dirs[0].path, sizeof d->dirs[0].path, EMPTY_MOUNT_POINT);
        sim_node_make_dirs(n->machine, EMPTY_MOUNT_POINT);
    }
    d->used_bytes = sim_node_disk_used(n->machine);
    params->log_dirs = d->dirs;
    params->n_log_dirs = params->shards;
}

bool fleet_disks_refused(struct fleet_node *n, int rv)
{
    struct fleet_disks *d = &n->disks;
    struct oracle *o = n->cluster->oracle;

    d->has_logs |= rv == 0;
    if (!d->missing) {
        return false;
    }
    if (rv == 0) {
        oracle_violation(o, "node %u starts although one of its disks is missing", n->i + 1);
    } else if (rv == ERR_CONFIG && !n->rotten && sim_node_disk_used(n->machine) != d->used_bytes) {
        oracle_violation(o, "node %u has written to its disks although one of them is missing", n->i + 1);
    }
    oracle_counts(o)->disks_missing += rv == ERR_CONFIG;
    return rv == ERR_CONFIG;
}
