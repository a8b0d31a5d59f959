#include "node/service/service_upgrade.h"

#include <stdio.h>

#include "node/service/service_internal.h"

static void finish(struct service_upgrade *u, int error, const char *text)
{
    const struct metadata_fsm *m = service_metadata(u->service);
    u->error = error;
    snprintf(u->text, sizeof u->text, "%s", text);
    u->version = metadata_fsm_version(m);
    u->possible = metadata_fsm_version_possible(m);
    u->done(u);
}

static void raised(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct service_upgrade *u = container_of(proposal, struct service_upgrade, proposal);
    finish(u, error, reply != NULL ? reply->text : "");
}

static void current(struct cluster_barrier *barrier, int error)
{
    struct service_upgrade *u = container_of(barrier, struct service_upgrade, barrier);
    const struct metadata_fsm *m = service_metadata(u->service);
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetClusterVersion body = CAIRN__COMMAND__SET_CLUSTER_VERSION__INIT;

    if (error != 0 || !u->finalize || metadata_fsm_version(m) >= metadata_fsm_version_possible(m)) {
        finish(u, error, "");
        return;
    }
    body.version = metadata_fsm_version_possible(m);
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CLUSTER_VERSION;
    command.set_cluster_version = &body;
    u->proposal.done = raised;
    u->proposal.timeout_ms = u->timeout_ms;
    cluster_propose(u->service->cluster, &command, &u->proposal);
}

void service_upgrade(struct service *s, const struct service_context *ctx, struct service_upgrade *u)
{
    service_enter(ctx);
    u->service = s;
    u->proposal.user = ctx->who->principal;
    u->barrier.done = current;
    u->barrier.timeout_ms = u->timeout_ms;
    cluster_barrier(s->cluster, &u->barrier);
}
