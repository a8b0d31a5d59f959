#include "node/service/admin/service_drain.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/service_internal.h"
#include "node/service/task/task.h"

#define PEERS_POLL_MS 20

static void finish(struct service_drain *d, int error, const char *text)
{
    d->error = error;
    snprintf(d->text, sizeof d->text, "%s", text != NULL ? text : "");
    free(d->ends.ends);
    d->done(d);
}

/* ---- which nodes respond --------------------------------------------------------------------------------------- */

struct peer_wait {
    uint64_t began_ms;
    void (*done)(void *data, int error);
    void *data;
};

static void peer_wait_cancelled(struct task *t)
{
    const struct peer_wait *w = t->state;

    w->done(w->data, task_new_error(t->service));
}

static void poll_peers(struct task *t, void *data)
{
    const struct peer_wait *w = t->state;
    struct service *s = t->service;
    uint64_t waited_ms = env_now_ms(s->env) - w->began_ms;

    for (uint32_t i = 0; i < metadata_fsm_nodes(service_metadata(s)); i++) {
        uint32_t node = metadata_fsm_node_at(service_metadata(s), i)->node;

        if (node != service_self(s) && service_node_alive(s, node) &&
            transport_peer_silent_ms(cluster_transport(service_cluster(s)), node) > waited_ms) {
            task_sleep(t, PEERS_POLL_MS, poll_peers, NULL);
            return;
        }
    }
    task_finish(t);
    w->done(w->data, 0);
}

void service_await_peers(struct service *s, void (*done)(void *data, int error), void *data)
{
    static const struct task_kind kind = {.size = sizeof(struct peer_wait), .cancelled = peer_wait_cancelled};
    struct task *t = task_new(s, &kind);

    if (t == NULL) {
        done(data, task_new_error(s));
        return;
    }
    *(struct peer_wait *)t->state = (struct peer_wait){env_now_ms(s->env), done, data};
    task_sleep(t, 0, poll_peers, NULL);
}

/* ---- what would happen if it stopped --------------------------------------------------------------------------- */

int service_ends_on(const struct metadata_fsm *m, uint32_t node, struct cluster_log_ends *out)
{
    out->n = 0;
    out->ends = calloc(metadata_fsm_partition_count(m) + METADATA_COORDINATORS_MAX, sizeof out->ends[0]);
    if (out->ends == NULL) {
        return ERR_NOMEM;
    }
    metadata_for_each_partition (p, m) {
        if (metadata_replica_on(p, node) != NULL) {
            out->ends[out->n++] = (struct cluster_log_end){.group = p->group, .offset = INT64_MAX};
        }
    }
    return 0;
}

static void would_stop(struct service_drain *d, const char *topic, uint32_t partition)
{
    d->stopping++;
    if (d->n_names < SERVICE_DRAIN_NAMES_MAX) {
        snprintf(d->names[d->n_names], sizeof d->names[0], "%s/%u", topic, partition);
        d->n_names++;
    }
}

static void is_single(struct service_drain *d, const struct metadata_partition *p)
{
    size_t at = strlen(d->single_names);
    if (d->single < SERVICE_DRAIN_NAMES_MAX) {
        snprintf(d->single_names + at, sizeof d->single_names - at, " %s/%u", p->topic->name, p->partition);
    } else if (d->single == SERVICE_DRAIN_NAMES_MAX) {
        snprintf(d->single_names + at, sizeof d->single_names - at, " ...");
    }
    d->single++;
}

/* Another drained node may have been told already that it can stop. */
static bool stays(const struct service_drain *d, uint32_t node)
{
    const struct metadata_node *n = metadata_fsm_node(service_metadata(d->service), node);

    return node != d->node && n != NULL && !n->drained && service_node_alive(d->service, node);
}

/* A replica that a move adds has no vote while it copies. Once it is level, it may get one at any time. */
static void judge(struct service_drain *d, const struct metadata_partition *p, const struct cluster_log_end *end)
{
    const struct metadata_replica *own = metadata_replica_on(p, d->node);
    struct cluster *c = service_cluster(d->service);
    bool added = own == NULL || own->adding;
    uint32_t voters = 0;
    uint32_t others = 0;
    bool level = false;

    for (uint32_t i = 0; i < end->n_level; i++) {
        const struct metadata_replica *r = metadata_replica_on(p, end->level[i]);
        level |= end->level[i] == d->node;
        others += r != NULL && !r->adding && stays(d, r->node);
    }
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        voters += !p->replicas[i].adding || (level && &p->replicas[i] == own);
    }
    d->leading += voters > 1 && cluster_leader_of(c, p->group, NULL) == d->node;
    d->behind += (!level && !(added && p->moves)) || !cluster_node_alive(c, d->node);
    if (voters == 1 && !added) {
        is_single(d, p);
    } else if (others < voters / 2 + 1) {
        would_stop(d, p->topic->name, p->partition);
    }
}

static void judge_metadata(struct service_drain *d)
{
    const struct group *g = cluster_metadata_group(service_cluster(d->service));
    const struct core_config *config = g != NULL ? group_config(g) : NULL;
    uint32_t n = config != NULL ? core_config_voters(config) : 0;
    uint32_t others = 0;
    bool votes = false;

    for (uint32_t i = 0; config != NULL && i < config->n; i++) {
        const struct core_member *m = &config->members[i];
        const struct metadata_node *node =
            metadata_fsm_node(service_metadata(d->service), group_address_node(m->address));
        if (m->role == CORE_VOTER && node != NULL && node->metadata_replica == m->id) { /* else its disk is gone */
            votes |= node->node == d->node;
            others += stays(d, node->node);
        }
    }
    d->leading += n > 1 && cluster_leader_of(service_cluster(d->service), METADATA_GROUP, NULL) == d->node;
    if (votes && n > 1 && others < n / 2 + 1) {
        would_stop(d, "__cluster_metadata", 0);
    }
}

static void judge_all(void *data, int error)
{
    struct service_drain *d = data;
    const struct cluster_log_ends *ends = &d->ends;

    if (error != 0) {
        finish(d, error, NULL);
        return;
    }
    const struct metadata_fsm *m = service_metadata(d->service);
    for (uint32_t i = 0; i < ends->n; i++) {
        const struct metadata_partition *p = metadata_fsm_partition_of_group(m, ends->ends[i].group);
        if (p != NULL) {
            judge(d, p, &ends->ends[i]);
        }
    }
    judge_metadata(d);
    finish(d, 0, NULL);
}

static void told(struct cluster_log_ends *ends)
{
    struct service_drain *d = container_of(ends, struct service_drain, ends);

    if (d->awaits_peers) {
        service_await_peers(d->service, judge_all, d);
    } else {
        judge_all(d, 0);
    }
}

static void ask(struct service_drain *d)
{
    const struct metadata_fsm *m = service_metadata(d->service);
    const struct metadata_node *n = metadata_fsm_node(m, d->node); /* NULL: it has just been removed */

    d->drained = n != NULL && n->drained;
    if (service_ends_on(m, d->node, &d->ends) != 0) {
        finish(d, ERR_NOMEM, NULL);
        return;
    }
    d->replicas = d->ends.n;
    d->ends.done = told;
    cluster_log_ends(service_cluster(d->service), &d->ends);
}

/* ---- the change ------------------------------------------------------------------------------------------------ */

static void changed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct service_drain *d = container_of(proposal, struct service_drain, proposal);
    if (error != 0) {
        finish(d, error, reply == NULL ? NULL : reply->text);
        return;
    }
    ask(d);
}

static void propose(struct service_drain *d)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__DrainNode body = CAIRN__COMMAND__DRAIN_NODE__INIT;
    body.node = d->node;
    body.drained = d->change == SERVICE_DRAIN_BEGIN;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_DRAIN_NODE;
    command.drain_node = &body;
    d->proposal.done = changed;
    d->proposal.timeout_ms = d->timeout_ms;
    cluster_propose(service_cluster(d->service), &command, &d->proposal);
}

static void current(struct cluster_barrier *barrier, int error)
{
    struct service_drain *d = container_of(barrier, struct service_drain, barrier);
    const struct metadata_fsm *m = service_metadata(d->service);
    const struct metadata_node *n = metadata_fsm_node(m, d->node);
    char text[ERRMSG_SIZE];

    if (error != 0) {
        finish(d, error, NULL);
    } else if (n == NULL) {
        snprintf(text, sizeof text, "node %u is not part of the cluster", d->node);
        finish(d, ERR_NOT_FOUND, text);
    } else if (d->change == SERVICE_DRAIN_TELL || n->drained == (d->change == SERVICE_DRAIN_BEGIN)) {
        ask(d);
    } else if ((error = metadata_fsm_require(m, METADATA_MOVES_VERSION, "draining of nodes", text)) != 0) {
        finish(d, error, text);
    } else {
        propose(d);
    }
}

void service_drain(struct service *s, const struct service_context *ctx, struct service_drain *d)
{
    service_enter(ctx);
    d->service = s;
    d->proposal.user = ctx->who->principal;
    d->barrier.done = current;
    d->barrier.timeout_ms = d->timeout_ms;
    cluster_barrier(service_cluster(s), &d->barrier);
}
