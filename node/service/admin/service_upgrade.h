/* Reads the cluster's version, and raises it after an upgrade. */
#ifndef CAIRN_SERVICE_UPGRADE_H
#define CAIRN_SERVICE_UPGRADE_H

#include "node/service/service.h"

/* The caller embeds it and owns it again at @done. */
struct service_upgrade {
    bool finalize; /* raise the version to the newest one that all nodes know; otherwise only read it */
    bool preview;  /* without @finalize: fail if that would be refused */
    uint32_t timeout_ms;
    void (*done)(struct service_upgrade *u);
    /* results */
    int error;
    char text[ERRMSG_SIZE];
    uint32_t version;  /* the cluster's */
    uint32_t possible; /* the newest that all registered nodes know */
    /* used by the service */
    struct service *service;
    struct cluster_barrier barrier;
    struct cluster_proposal proposal;
};

/* @done runs exactly once, never inside the call. Errors: ERR_REFUSED the operator must set authorization first; those
 * of cluster_barrier() and cluster_propose(). */
void service_upgrade(struct service *s, const struct service_context *ctx, struct service_upgrade *u);

#endif
