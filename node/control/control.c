#include "node/control/control.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/control/control_internal.h"
#include "node/control/control_params.h"
#include "node/control/reserve.h"

/* ---- callbacks of the cluster ---------------------------------------------------------------------------------- */

static void on_changed(void *data)
{
    struct control *c = data;
    bool replaced = c->metadata != cluster_metadata(c->cluster); /* a snapshot was restored */

    c->metadata = cluster_metadata(c->cluster);
    c->moves.settled_gains = 0;
    reconcile_metadata_changed(c, replaced);
}

static void on_replica_failed(void *data, uint64_t group, uint64_t replica, int err)
{
    reconcile_failed(data, group, replica, err);
}

static void on_turn(void *data)
{
    reconcile_turn(data);
}

static void on_tick(void *data, uint64_t now_ms)
{
    struct control *c = data;
    if (!cluster_refused(c->cluster)) {
        members_tick(c);
        missing_tick(c, now_ms);
        evacuate_tick(c, now_ms);
        default_replicas_tick(c, now_ms);
        reconcile_tick(c, now_ms);
        replace_tick(c, now_ms);
        moves_tick(c, now_ms);
        reserve_leader_tick(c, now_ms);
        reserve_target_tick(c, now_ms);
        forget_tick(c, now_ms);
        purge_tick(c, now_ms);
    }
    balance_tick(c, now_ms); /* must be last: when it has finished, the owner may close this node */
}

static const struct cluster_ops cluster_ops = {
    .changed = on_changed,
    .replica_failed = on_replica_failed,
    .turn = on_turn,
    .tick = on_tick,
};

/* ---- opening and closing ------------------------------------------------------------------------------------- */

static void control_free(struct control *c)
{
    reconcile_free(c);
    disks_free(c);
    copies_free(c);
    moves_free(c);
    reserve_leader_free(c);
    reserve_target_free(c);
    balance_free(c);
    forget_free(c);
    free(c->evacuate.targets);
    free(c);
}

int control_open(const struct control_params *params, struct control **out, char *errmsg)
{
    struct cluster_params *cluster = malloc(sizeof *cluster);
    struct control *c = calloc(1, sizeof *c);
    int rv = ERR_NOMEM;

    snprintf(errmsg, ERRMSG_SIZE, "out of memory");
    if (c == NULL || cluster == NULL) {
        free(c);
        goto out;
    }
    c->env = params->cluster.env;
    c->node = params->cluster.node;
    c->default_partitions = params->default_partitions;
    c->default_replication = params->default_replication;
    c->memory_bytes = params->memory_bytes;
    c->evacuate.is_planned = params->plans_evacuations;
    list_init(&c->reconcile.operations);
    list_init(&c->reconcile.failed);
    list_init(&c->copies);
    moves_init(c);
    balance_init(c);
    forget_init(c);
    *cluster = params->cluster;
    cluster->ops = &cluster_ops;
    cluster->data = c;
    rv = cluster_open(cluster, &c->cluster, errmsg);
    if (rv != 0) {
        control_free(c);
        goto out;
    }
    c->shards = cluster_shards(c->cluster);
    c->metadata = cluster_metadata(c->cluster);
    reconcile_open(c);
    cluster_on_ask(c->cluster, CLUSTER_ASK_COPIES, copies_serve, c);
    cluster_on_ask(c->cluster, CLUSTER_ASK_ROOM, reserve_serve, c);
    *out = c;
out:
    free(cluster);
    return rv;
}

static void cluster_closed(void *data)
{
    struct control *c = data;
    void (*closed)(void *data) = c->closed;
    void *closed_data = c->closed_data;

    control_free(c);
    if (closed != NULL) {
        closed(closed_data);
    }
}

void control_close(struct control *c, void (*closed)(void *data), void *data)
{
    assert(!c->closing);
    c->closing = true;
    c->closed = closed;
    c->closed_data = data;
    cluster_close(c->cluster, cluster_closed, c);
}

void control_abandon(struct control *c)
{
    cluster_abandon(c->cluster);
    control_free(c);
}

struct cluster *control_cluster(struct control *c)
{
    return c->cluster;
}
