/* Plans, starts, describes and ends the restore of a backup. */
#include <stdlib.h>

#include "node/native/native_internal.h"
#include "node/service/restore/service_restore.h"

struct restore_request {
    struct native_request request;
    struct service_restore restore;
};

static void request_free(struct native_request *request)
{
    struct restore_request *r = container_of(request, struct restore_request, request);

    service_restore_release(&r->restore);
    free(r);
}

static void answer(struct service_restore *restore, int error, const char *text,
                   const Cairn__Native__RestoreResponse *response)
{
    struct restore_request *r = container_of(restore, struct restore_request, restore);

    if (error != 0) {
        native_fail(&r->request, error, text);
        return;
    }
    if (response->pending) { /* only the request that ends it is audited */
        free(r->request.audit);
        r->request.audit = NULL;
    }
    native_answer(&r->request, 0, &response->base, NULL);
}

int native_restore(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__RestoreRequest *m = native_message(call);
    struct restore_request *r = native_request_new(session, call, sizeof *r);

    if (r == NULL) {
        return ERR_NOMEM;
    }
    native_request_keep(&r->request, call);
    r->request.free = request_free;
    r->request.long_answer = true;
    r->restore = (struct service_restore){.request = m, .done = answer};
    service_restore(session->service, &r->request.ctx, &r->restore);
    return 0;
}
