/* Drains a node before it is stopped, and tells what would happen if it stopped now. */
#ifndef CAIRN_SERVICE_DRAIN_H
#define CAIRN_SERVICE_DRAIN_H

#include "node/service/service.h"
#include "node/service/task/task.h"
#include "proto/native/native.pb-c.h"

enum service_drain_change { SERVICE_DRAIN_TELL, SERVICE_DRAIN_BEGIN, SERVICE_DRAIN_END, SERVICE_DRAIN_CHANGES };

/* The caller embeds it and owns it again at @done. */
struct service_drain {
    uint32_t node;
    enum service_drain_change change;
    bool unless_blocked; /* see DrainNodeRequest */
    uint32_t timeout_ms;
    /* The metadata leader judges, after a test of all links. Otherwise this node does, and may count on a node that has
     * just hung. */
    bool tests_links;
    void (*done)(struct service_drain *d);
    /* results */
    int error;
    char text[ERRMSG_SIZE];
    const Cairn__Native__DrainNodeResponse *state; /* without an error; valid inside @done */
    /* used by the service */
    struct service *service;
    uint64_t deadline_ms;
    struct cluster_barrier barrier;
    struct cluster_proposal proposal;
};

/* @done runs exactly once, never inside the call. Errors: those of cluster_barrier() and cluster_propose(),
 * ERR_NOT_FOUND no such node, ERR_REFUSED a link is broken, ERR_NOMEM. */
void service_drain(struct service *s, const struct service_context *ctx, struct service_drain *d);

/* A node that hangs counts as alive for CLUSTER_ALIVE_MS. This waits until every other node has been heard from since
 * the call, which usually takes one ping, or counts as down. @done runs once. Errors: ERR_NOMEM, ERR_SHUTDOWN. */
void service_await_peers(struct service *s, void (*done)(void *data, int error), void *data);
void service_await_peers_in(struct task *t, task_cb *done); /* the same as an operation of @t */

/* Prepare @out to ask for all partitions with a replica on @node. The caller frees out->ends. Errors: ERR_NOMEM. */
int service_ends_on(const struct metadata_fsm *m, uint32_t node, struct cluster_log_ends *out) MUST_USE;

#endif
