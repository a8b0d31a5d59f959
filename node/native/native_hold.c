/* Add held partitions to a topic, and release them. */
#include <stdlib.h>

#include "node/native/native_internal.h"
#include "node/service/hold/held_partitions.h"

struct hold_request {
    struct native_request request;
    struct service_hold_change change;
};

static void hold_request_free(struct native_request *request)
{
    struct hold_request *r = container_of(request, struct hold_request, request);

    service_hold_change_close(&r->change);
    free(r);
}

static void changed(struct service_hold_change *change)
{
    struct hold_request *r = container_of(change, struct hold_request, change);

    if (change->topic.error != 0) {
        native_fail(&r->request, change->topic.error, change->topic.text);
    } else {
        native_answer(&r->request, 0, change->response, NULL);
    }
}

/* NULL: out of memory. */
static struct hold_request *hold_request_new(struct native_session *session, struct native_call *call,
                                             uint32_t timeout_ms)
{
    struct hold_request *r = native_request_new(session, call, sizeof *r);

    if (r != NULL) {
        r->request.free = hold_request_free;
        r->change.done = changed;
        native_request_keep(&r->request, call);
        native_limit(&r->request, timeout_ms);
    }
    return r;
}

int native_add_held_partitions(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__AddHeldPartitionsRequest *m = native_message(call);
    struct hold_request *r = hold_request_new(session, call, m->timeout_ms);

    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->change.topic.name = m->name;
    r->change.addition = m;
    service_add_held_partitions(session->service, &r->request.ctx, &r->change);
    return 0;
}

int native_release_partitions(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__ReleasePartitionsRequest *m = native_message(call);
    struct hold_request *r = hold_request_new(session, call, m->timeout_ms);

    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->change.topic.name = m->name;
    r->change.topic.validate_only = m->validate_only;
    service_release_partitions(session->service, &r->request.ctx, &r->change);
    return 0;
}
