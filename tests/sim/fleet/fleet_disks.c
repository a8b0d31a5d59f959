#include "tests/sim/fleet/fleet_disks.h"

#include <stdio.h>

#include "tests/sim/fleet/fleet_internal.h"

#define EMPTY_MOUNT_POINT "/mnt/empty"
#define MISSING_EVERY 2 /* starts */
#define ADDED_MAX 4     /* shards; a node that has so many more gets no further ones by chance */

/* In two of five seeds, every other node. */
static bool has_log_dirs(const struct fleet_node *n)
{
    const struct fleet *c = n->cluster;

    return !c->config.one_directory && fleet_choice(c, "log dirs", 5) >= 3 &&
           (fleet_choice(c, "nodes with log dirs", 2) + n->i) % 2 == 0;
}

void fleet_disks_add(struct fleet_node *n)
{
    struct fleet_disks *d = &n->disks;
    uint32_t shards = (uint32_t)fleet_draw(n->cluster, 1, 2);

    d->added += shards;
    d->added_dirs += (uint32_t)fleet_draw(n->cluster, 0, !n->cluster->config.one_directory);
    n->log_max_bytes += n->log_max_bytes != 0 ? shards * n->cluster->config.log_reserve_bytes : 0;
    d->growing = true;
    oracle_trace(n->cluster->oracle, "operator: n%u has %u more shards and %u more disks than at first", n->i + 1,
                 d->added, d->added_dirs);
}

static void empty_lost_log(struct fleet_node *n)
{
    char *path = n->disks.lost_log;

    if (env_path_rename(n->env, path, "/var/lost") != 0 || env_dir_sync(n->env, "/var") != 0) {
        oracle_violation(n->cluster->oracle, "%s of node %u cannot be removed", path, n->i + 1);
    }
    sim_node_make_dirs(n->machine, path);
    path[0] = '\0';
}

/* A node that began without log.dirs lists its data directory. */
static uint32_t list_dirs(struct fleet_node *n, const struct cluster_params *params)
{
    struct fleet_disks *d = &n->disks;
    uint32_t count = (has_log_dirs(n) ? n->cluster->config.shards : 1) + d->added_dirs;

    for (uint32_t i = 0; i < count; i++) {
        uint32_t disk = (i + d->starts) % count;

        if (disk == 0 && !has_log_dirs(n)) {
            snprintf(d->dirs[i].path, sizeof d->dirs[i].path, "%s", params->data_dir);
        } else {
            snprintf(d->dirs[i].path, sizeof d->dirs[i].path, "/mnt/disk%u", disk);
        }
        sim_node_make_dirs(n->machine, d->dirs[i].path);
    }
    return count;
}

void fleet_disks_prepare(struct fleet_node *n, struct cluster_params *params)
{
    struct fleet *c = n->cluster;
    struct fleet_disks *d = &n->disks;

    if (c->config.grows && d->may_grow && !c->over && d->added < ADDED_MAX && fleet_draw(c, 0, 1) == 0) {
        fleet_disks_add(n);
        params->log_max_bytes = n->log_max_bytes != 0 ? n->log_max_bytes : params->log_max_bytes;
    }
    d->may_grow = false; /* this start may find an empty disk */
    params->shards += d->added;
    if (d->lost_log[0] != '\0') {
        empty_lost_log(n);
    }
    if (!has_log_dirs(n) && d->added_dirs == 0) {
        return;
    }
    d->starts++;
    params->n_log_dirs = list_dirs(n, params);
    params->log_dirs = d->dirs;
    /* A node that has lost its identity file would be a new one. The scenes after healing count on each start. */
    d->missing =
        d->has_logs && !d->growing && d->starts % MISSING_EVERY == 0 && !n->wiped && !n->replaced && !c->healed;
    if (d->missing) {
        snprintf(d->dirs[0].path, sizeof d->dirs[0].path, EMPTY_MOUNT_POINT);
        sim_node_make_dirs(n->machine, EMPTY_MOUNT_POINT);
    }
    d->used_bytes = sim_node_disk_used(n->machine);
}

bool fleet_disks_refused(struct fleet_node *n, int rv)
{
    struct fleet_disks *d = &n->disks;
    struct oracle *o = n->cluster->oracle;

    d->has_logs |= rv == 0;
    oracle_counts(o)->shards_added += d->growing && rv == 0;
    d->growing &= rv != 0;
    if (!d->missing) {
        return d->growing && rv == ERR_NO_SPACE;
    }
    if (rv == 0) {
        oracle_violation(o, "node %u starts although one of its disks is missing", n->i + 1);
    } else if (rv == ERR_CONFIG && !n->rotten && sim_node_disk_used(n->machine) != d->used_bytes) {
        oracle_violation(o, "node %u has written to its disks although one of them is missing", n->i + 1);
    }
    oracle_counts(o)->disks_missing += rv == ERR_CONFIG;
    return rv == ERR_CONFIG;
}
