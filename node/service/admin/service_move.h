/* Gives partitions new sets of nodes, and cancels this. The partitions then move by themselves. */
#ifndef CAIRN_SERVICE_MOVE_H
#define CAIRN_SERVICE_MOVE_H

#include "node/control/control.h"
#include "node/service/service.h"

#define SERVICE_MOVES_MAX 10000u /* partitions in one request */

/* The caller embeds it and owns it again at @done. */
struct service_move {
    struct control_move *moves; /* the caller's; each gets its own result */
    uint32_t n;
    bool validate_only;
    uint32_t timeout_ms;
    /* May be NULL. Runs once when the metadata is as current as it gets, and may change @moves and @n. */
    void (*prepare)(struct service_move *m);
    void (*done)(struct service_move *m);
    /* used by the service */
    struct service *service;
    struct cluster_barrier barrier;
    struct cluster_proposal proposal;
};

/* @done runs exactly once, never inside the call. Errors of a move: those of control_move(), cluster_barrier() and
 * cluster_propose(); ERR_TOO_BIG too many moves; ERR_BUSY somebody else has just changed the partition's replicas. */
void service_move(struct service *s, const struct service_context *ctx, struct service_move *m);

#endif
