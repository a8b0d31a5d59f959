/* Drains a node, or tells what would happen if it stopped. */
#include <stdlib.h>

#include "node/native/native_internal.h"
#include "node/service/admin/service_drain.h"

#define TIMEOUT_MS 10000u /* if the client names none */

struct drain_request {
    struct native_request request;
    struct service_drain drain;
};

static void drained(struct service_drain *d)
{
    struct drain_request *r = container_of(d, struct drain_request, drain);

    if (d->error != 0) {
        native_fail(&r->request, d->error, d->text[0] != '\0' ? d->text : NULL);
    } else {
        native_answer(&r->request, 0, &d->state->base, NULL);
    }
}

int native_drain_node(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__DrainNodeRequest *m = native_message(call);
    struct drain_request *r = native_request_new(session, call, sizeof *r);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    if (m->change >= SERVICE_DRAIN_CHANGES) {
        native_fail(&r->request, ERR_INVALID, "drain node: no such change");
        return 0;
    }
    r->drain.node = m->node;
    r->drain.change = (enum service_drain_change)m->change;
    r->drain.timeout_ms = m->timeout_ms != 0 ? m->timeout_ms : TIMEOUT_MS;
    r->drain.unless_blocked = m->unless_blocked;
    r->drain.tests_links = m->change != SERVICE_DRAIN_END;
    r->drain.done = drained;
    service_drain(session->service, &r->request.ctx, &r->drain);
    return 0;
}
