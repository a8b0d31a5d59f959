/* Search, trace, activity and history. Their verbs work on the messages themselves. */
#include <stdlib.h>

#include "node/native/native_internal.h"
#include "node/service/console/service_console.h"
#include "proto/native/merge.h"

struct console_request {
    struct native_request request;
    struct service_question question;
};

static void answered(struct service_question *q, int error)
{
    struct console_request *r = container_of(q, struct console_request, question);
    void *answer = q->answer;

    if (r->request.session->closed) { /* perhaps with the whole node */
        native_request_end(&r->request);
    } else if (error != 0) {
        native_fail(&r->request, error, q->text);
    } else {
        native_answer(&r->request, 0, answer, NULL);
    }
    message_free(answer);
}

static int ask(struct native_session *session, struct native_call *call, void (*verb)(struct service_question *q))
{
    void *answer = message_new(call_row(call->frame->header.call)->response);
    struct console_request *r = answer != NULL ? native_request_new(session, call, sizeof *r) : NULL;

    if (r == NULL) {
        free(answer);
        return ERR_NOMEM;
    }
    native_request_keep(&r->request, call);
    r->request.long_answer = true;
    r->question = (struct service_question){.service = session->service,
                                            .ctx = &r->request.ctx,
                                            .request = r->request.message,
                                            .answer = answer,
                                            .done = answered};
    verb(&r->question);
    return 0;
}

int native_search(struct native_session *session, struct native_call *call)
{
    return ask(session, call, service_search);
}

int native_scan(struct native_session *session, struct native_call *call)
{
    return ask(session, call, service_scan);
}

int native_trace(struct native_session *session, struct native_call *call)
{
    return ask(session, call, service_trace);
}

int native_activity(struct native_session *session, struct native_call *call)
{
    return ask(session, call, service_activity);
}

int native_history(struct native_session *session, struct native_call *call)
{
    return ask(session, call, service_history);
}
