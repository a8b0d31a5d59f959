/* The administrator's requests about restoring a backup: plan, start, status, finish, cancel, resume and accept-loss.
 * Hub thread. */
#ifndef CAIRN_SERVICE_RESTORE_H
#define CAIRN_SERVICE_RESTORE_H

#include "node/service/service.h"
#include "proto/native/restore.pb-c.h"

/* The caller fills in the first part, zeroes the rest, and keeps it, the request and the context until @done. */
struct service_restore {
    const Cairn__Native__RestoreRequest *request;
    /* Runs once, perhaps inside the call. Either @text says what failed, or there is a @response; both are borrowed. */
    void (*done)(struct service_restore *r, int error, const char *text,
                 const Cairn__Native__RestoreResponse *response);

    /* used by the service */
    struct service *service;
    const struct service_context *ctx;
    bool settings_removed;
    uint32_t timeout_ms;
    struct cluster_barrier barrier;
    struct cluster_proposal proposal;
    struct service_wait wait;
    struct cluster_log_ends ends;
};
void service_restore(struct service *s, const struct service_context *ctx, struct service_restore *r);
/* Call it before @r is freed, also if the node is gone (simulation). */
void service_restore_release(struct service_restore *r);

#endif
