/* Automatic rebalancing (rebalance.auto.enable). The leader of the metadata group does what an operator would do with
 * `cairn rebalance apply`: it reads the status of all nodes, makes the same plan, and begins ordinary, throttled moves.
 * Hub thread. */
#ifndef CAIRN_SERVICE_BALANCE_H
#define CAIRN_SERVICE_BALANCE_H

#include "node/service/service.h"

#define BALANCE_DECISIONS_MAX 32 /* that a node remembers */

struct balance_decision {
    int64_t time_ms;
    uint32_t partitions;
    uint32_t copies;
    uint64_t bytes;
    char reason[ERRMSG_SIZE];
};

struct balance_status {
    /* "off", "paused", "moving", "cooling_down" or "watching". Empty: it is on, and another node decides. */
    const char *state;
    char why[ERRMSG_SIZE];
    struct balance_decision decisions[BALANCE_DECISIONS_MAX]; /* of this node since its start, oldest first */
    uint32_t n_decisions;
};

const struct balance_status *service_balance_status(const struct service *s);

/* The room that self-healing would lack after the loss of one node. All zero except on the metadata leader. */
struct balance_headroom {
    uint32_t nodes; /* how many could not be healed away */
    uint32_t worst_node;
    int64_t missing_bytes; /* after the loss of that one */
};

struct balance_headroom service_balance_headroom(const struct service *s);

/* Whether a request for this node's status comes from a job of release 0.8.0, and must be refused. That release crashes
 * when it predicts the loss of a node while a replica of a compacted topic lags, as in every rolling upgrade. It
 * predicts only if all running nodes have answered. Its jobs are known by leaving SurveyRequest.moving (@lists_moving)
 * unset. */
bool service_balance_is_unsafe_request(const struct service_context *ctx, bool lists_moving);

#endif
