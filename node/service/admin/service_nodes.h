/* Decommissions nodes, lets them come with a new disk, and tells the state of each. */
#ifndef CAIRN_SERVICE_NODES_H
#define CAIRN_SERVICE_NODES_H

#include "node/service/service.h"

#define SERVICE_NODES_OBSTACLES_MAX 20u
#define SERVICE_NODES_LOST_MAX 200u

/* The caller embeds it, zeroed, and owns it again at @done. */
struct service_nodes {
    uint32_t node;
    enum metadata_node_change change; /* one of an operator's; 0: only wait until the metadata is new, if it can be */
    bool dry_run;
    uint32_t timeout_ms;
    void (*done)(struct service_nodes *n);
    /* results */
    int error;
    char text[ERRMSG_SIZE];
    bool stale;           /* the metadata group has not answered */
    uint32_t n_obstacles; /* if there are any, nothing was changed */
    char obstacles[SERVICE_NODES_OBSTACLES_MAX][3 * ERRMSG_SIZE];
    uint32_t n_lost; /* partitions that cannot go on without the node's old disk; the first ones are in @lost */
    char lost[SERVICE_NODES_LOST_MAX][METADATA_NAME_MAX + 16];
    uint64_t bytes; /* of records that a decommission copies */
    char largest_topic[METADATA_NAME_MAX + 1]; /* among these */
    /* used by the service */
    struct service *service;
    struct cluster_barrier barrier;
    struct cluster_proposal proposal;
    struct cluster_log_ends ends;
};

/* @done runs exactly once, never inside the call. Errors of a change: those of cluster_barrier() and cluster_propose(),
 * ERR_NOT_FOUND no such node, ERR_NOMEM. */
void service_nodes(struct service *s, const struct service_context *ctx, struct service_nodes *n);

struct service_node_state {
    bool voter;        /* of the metadata group */
    uint32_t replicas; /* with those of the coordinators */
    uint32_t leaders;
    char waits[ERRMSG_SIZE]; /* why it cannot be emptied now; "": nothing is in the way */
    char help[ERRMSG_SIZE];  /* the command that helps then */
};
void service_node_state(struct service *s, const struct metadata_node *node, struct service_node_state *out);

#endif
