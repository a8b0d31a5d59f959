#include "node/service/admin/service_drain.h"

#include <stdio.h>
#include <stdlib.h>

#include "node/service/service_internal.h"
#include "node/service/task/peer.h"
#include "proto/base/mutant.h"
#include "proto/native/cluster.pb-c.h"

#define PEERS_POLL_MS 20

static void finish(struct service_drain *d, int error, const char *text)
{
    d->error = error;
    snprintf(d->text, sizeof d->text, "%s", text != NULL ? text : "");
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
    if (w->done != NULL) {
        w->done(w->data, 0);
    }
}

void service_await_peers_in(struct task *t, task_cb *done)
{
    static const struct task_kind kind = {.size = sizeof(struct peer_wait)};
    struct task *child = task_spawn(t, &kind, done);

    if (child != NULL) {
        ((struct peer_wait *)child->state)->began_ms = env_now_ms(t->service->env);
        task_sleep(child, 0, poll_peers, NULL);
    }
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

static void ask_cancelled(struct task *t)
{
    finish(*(struct service_drain **)t->state, task_new_error(t->service), NULL);
}

static bool is_retriable(int error)
{
    return error != ERR_TIMEOUT && err_retriable(error);
}

/* Nodes differ in what they can reach, so one node judges for all (drain_judge.c). */
static void ask(struct service_drain *d, peer_response_cb *cb)
{
    static const struct task_kind kind = {.size = sizeof(struct service_drain *), .cancelled = ask_cancelled};
    Cairn__Cluster__DrainQuestion question = CAIRN__CLUSTER__DRAIN_QUESTION__INIT;
    struct peer_call call = {.name = PEER_DRAIN,
                             .request = &question,
                             .group = METADATA_GROUP,
                             .deadline_ms = d->deadline_ms,
                             .retriable = is_retriable,
                             .data = d};
    struct task *t = task_new(d->service, &kind);

    if (t == NULL) {
        finish(d, task_new_error(d->service), NULL);
        return;
    }
    *(struct service_drain **)t->state = d;
    question.node = d->node;
    question.tests_links = d->tests_links;
    if (!d->tests_links || MUTANT(DRAIN_JUDGED_LOCALLY)) {
        call.node = service_self(d->service);
    }
    task_call(t, &call, cb);
}

/* If the metadata leader is alive but does not answer, this node judges. By now it knows which nodes hang. */
static bool ask_again(struct task *t, const struct peer_response *response, peer_response_cb *cb)
{
    struct service_drain *d = response->data;

    if (response->error != ERR_TIMEOUT || env_now_ms(d->service->env) >= d->deadline_ms) {
        return false;
    }
    d->tests_links = d->tests_links && !service_node_alive(d->service, response->node);
    task_finish(t);
    ask(d, cb);
    return true;
}

static void tell(struct task *t, struct peer_response *response)
{
    struct service_drain *d = response->data;
    /* The judging node has closed, or had no memory. */
    int error = response->error == ERR_MALFORMED ? ERR_LEADER_NOT_READY : response->error;

    task_finish(t);
    d->state = response->message;
    finish(d, error, NULL);
}

static void tell_or_ask_again(struct task *t, struct peer_response *response)
{
    if (!ask_again(t, response, tell_or_ask_again)) {
        tell(t, response);
    }
}

/* ---- the change ------------------------------------------------------------------------------------------------ */

static void changed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct service_drain *d = container_of(proposal, struct service_drain, proposal);
    if (error != 0) {
        finish(d, error, reply == NULL ? NULL : reply->text);
        return;
    }
    ask(d, tell_or_ask_again);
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

static void begin_unless_harmful(struct task *t, struct peer_response *response)
{
    const Cairn__Native__DrainNodeResponse *state = response->message;
    struct service_drain *d = response->data;

    if (ask_again(t, response, begin_unless_harmful)) {
        return;
    }
    if (response->error != 0 || (d->unless_blocked && (state->blocked || state->obstacle[0] != '\0'))) {
        tell(t, response);
        return;
    }
    task_finish(t);
    if (state->obstacle[0] != '\0') {
        finish(d, ERR_REFUSED, state->obstacle);
    } else {
        propose(d);
    }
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
        ask(d, tell_or_ask_again);
    } else if (d->change == SERVICE_DRAIN_BEGIN) {
        ask(d, begin_unless_harmful);
    } else {
        propose(d);
    }
}

void service_drain(struct service *s, const struct service_context *ctx, struct service_drain *d)
{
    service_enter(ctx);
    d->service = s;
    d->deadline_ms = env_now_ms(s->env) + d->timeout_ms;
    d->proposal.user = ctx->who->principal;
    d->barrier.done = current;
    d->barrier.timeout_ms = d->timeout_ms;
    cluster_barrier(service_cluster(s), &d->barrier);
}
