#include "node/service/admin/service_upgrade.h"

#include <stdio.h>

#include "node/service/admin/service_census.h"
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

/* Only a node knows which of its ports are guarded, so all are asked. */
static void census_done(void *data, int error, Cairn__Native__NodeCensus **nodes, uint32_t n)
{
    struct service_upgrade *u = data;

    for (uint32_t i = 0; i < n; i++) {
        if (nodes[i]->undecided[0] != '\0') {
            finish(u, ERR_REFUSED,
                   "the cluster requires logins, but has never set authorization. Grant what \"cairn acl missing\" "
                   "lists, and run \"cairn config alter authorization=enforce\". Or set authorization=off: then every "
                   "user is an administrator");
            return;
        }
    }
    if (error != 0 || !u->finalize) {
        finish(u, error, "");
        return;
    }
    u->proposal.done = raised;
    u->proposal.timeout_ms = u->timeout_ms;
    control_finalize(service_cluster(u->service), &u->proposal);
}

static void current(struct cluster_barrier *barrier, int error)
{
    struct service_upgrade *u = container_of(barrier, struct service_upgrade, barrier);
    const struct metadata_fsm *m = service_metadata(u->service);

    if (error != 0 || !(u->finalize || u->preview) || metadata_fsm_version(m) >= metadata_fsm_version_possible(m)) {
        finish(u, error, "");
        return;
    }
    service_census(u->service, 0, NULL, 0, census_done, u);
}

void service_upgrade(struct service *s, const struct service_context *ctx, struct service_upgrade *u)
{
    service_enter(ctx);
    u->service = s;
    u->proposal.user = ctx->who->principal;
    u->barrier.done = current;
    u->barrier.timeout_ms = u->timeout_ms;
    cluster_barrier(service_cluster(s), &u->barrier);
}
