/* A throttle outlasts the rebalance that it was set for, and then also slows repairs. So it is named whenever a replica
 * is being copied. The commands that wait for copies show this finding too. */
#include <stdio.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/health/service_check.h"
#include "node/service/service_internal.h"

static bool is_throttle(const char *key)
{
    if (strncmp(key, "node.", strlen("node.")) != 0 && strncmp(key, "copy.", strlen("copy.")) != 0) {
        return false; /* consumer groups may have set very many configs */
    }
    enum cluster_config id = cluster_config_find(key, NULL);
    return id == CLUSTER_CONFIG_COPY_RATE || id == CLUSTER_CONFIG_LEADER_RATE || id == CLUSTER_CONFIG_FOLLOWER_RATE ||
           id == CLUSTER_CONFIG_LOG_DIRS_RATE;
}

bool check_throttle_fix(const struct check *c, char *fix, size_t size)
{
    size_t at = (size_t)snprintf(fix, size, "cairn config alter");
    bool any = false;

    if (shards_throttle(cluster_shards(service_cluster(c->service)))->spares_repairs) {
        return false; /* if a throttle is set, it is that of another node */
    }
    cluster_config_for_each (set, service_metadata(c->service)) {
        if (is_throttle(set->key) && at + strlen(set->key) + strlen(" =") < size) {
            at += (size_t)snprintf(fix + at, size - at, " %s=", set->key);
            any = true;
        }
    }
    return any;
}

/* @part is led here. Without a move, a running replica that is not in sync catches up, or is being rebuilt. */
static bool is_being_copied(const struct service *s, const struct survey_partition *part)
{
    uint32_t alive = 0;

    if (part->move != SURVEY_MOVE_NONE) {
        return part->move == SURVEY_MOVE_QUEUED || part->move == SURVEY_MOVE_COPYING ||
               part->move == SURVEY_MOVE_THROTTLED;
    }
    for (uint32_t i = 0; i < part->p->n_replicas; i++) {
        alive += service_node_presumed_alive(s, part->p->replicas[i].node);
    }
    return part->under_replicated && alive > part->n_level;
}

void check_throttle(struct check *c)
{
    static const char *const units[] = {"B", "kB", "MB", "GB", "TB"};
    double rate = (double)c->survey->throttle_bytes_per_s;
    struct survey_partition part;
    char fix[2 * ERRMSG_SIZE];
    size_t unit = 0;

    if (rate == 0 || !check_throttle_fix(c, fix, sizeof fix)) {
        return;
    }
    while (rate >= 999.5 && unit + 1 < sizeof units / sizeof units[0]) {
        rate /= 1000;
        unit++;
    }
    metadata_for_each_partition (p, service_metadata(c->service)) {
        survey_partition(c->survey, p, &part);
        if (part.size != NULL && is_being_copied(c->service, &part)) {
            check_concerns(check_add(c, CHECK_NOTE, "copy_throttled", fix,
                                     "A throttle limits copies, including repairs, to %.3g %s/s per node", rate,
                                     units[unit]),
                           p);
        }
    }
}
