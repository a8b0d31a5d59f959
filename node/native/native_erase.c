/* The status of the erasure, a hurried round, and the erasure of keys. */
#include "node/native/native_internal.h"
#include "node/service/erase/service_erase.h"

struct erase_request {
    struct native_request request;
    struct service_erase call;
};

static void erase_done(struct service_erase *call, int error, const char *text,
                       const Cairn__Native__EraseResponse *response)
{
    struct erase_request *r = container_of(call, struct erase_request, call);

    if (error != 0) {
        native_fail(&r->request, error, text);
    } else {
        native_answer(&r->request, 0, &response->base, NULL);
    }
}

int native_erase(struct native_session *session, struct native_call *call)
{
    struct erase_request *r = native_request_new(session, call, sizeof *r);

    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->call = (struct service_erase){.request = native_message(call), .done = erase_done};
    native_request_keep(&r->request, call);
    service_erase(session->service, &r->request.ctx, &r->call);
    return 0;
}
