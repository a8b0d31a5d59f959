/* Mirrors: their status, changes, and the check of a source. */
#include <stdlib.h>

#include "node/native/native_internal.h"
#include "node/service/health/service_check.h"
#include "node/service/mirror/mirror_admin.h"
#include "proto/native/merge.h"

struct describe_request {
    struct native_request request;
    struct service_survey survey;
};

static void free_describe(struct native_request *request)
{
    struct describe_request *r = container_of(request, struct describe_request, request);

    service_survey_close(&r->survey);
    free(r);
}

static void surveyed(struct service_survey *survey)
{
    struct describe_request *r = container_of(survey, struct describe_request, survey);
    const Cairn__Native__DescribeMirrorsRequest *m = (const void *)r->request.message;
    Cairn__Native__DescribeMirrorsResponse *response;

    if (r->request.session->closed) { /* perhaps with the whole node */
        native_request_end(&r->request);
        return;
    }
    response = survey_mirrors(survey, m->name);
    if (response == NULL) {
        native_fail(&r->request, ERR_NOMEM, NULL);
        return;
    }
    native_answer(&r->request, 0, &response->base, NULL);
    message_free(response);
}

int native_describe_mirrors(struct native_session *session, struct native_call *call)
{
    struct describe_request *r = native_request_new(session, call, sizeof *r);

    if (r == NULL) {
        return ERR_NOMEM;
    }
    native_request_keep(&r->request, call);
    r->request.free = free_describe;
    r->request.long_answer = true;
    r->survey.done = surveyed;
    service_survey(session->service, &r->request.ctx, &r->survey);
    return 0;
}

struct change_request {
    struct native_request request;
    struct service_mirror_change change;
};

static void free_change(struct native_request *request)
{
    struct change_request *r = container_of(request, struct change_request, request);

    message_free(r->change.response);
    free(r);
}

static void changed(struct service_mirror_change *c)
{
    struct change_request *r = container_of(c, struct change_request, change);

    if (c->error != 0) {
        native_fail(&r->request, c->error, c->text);
    } else {
        native_answer(&r->request, 0, &c->response->base, NULL);
    }
}

int native_change_mirror(struct native_session *session, struct native_call *call)
{
    struct change_request *r = native_request_new(session, call, sizeof *r);

    if (r == NULL) {
        return ERR_NOMEM;
    }
    native_request_keep(&r->request, call);
    r->request.free = free_change;
    r->request.long_answer = true;
    r->change.request = (void *)r->request.message;
    r->change.done = changed;
    service_mirror_change(session->service, &r->request.ctx, &r->change);
    return 0;
}

static void checked(void *request, int error, const char *text, const Cairn__Native__CheckMirrorResponse *response)
{
    if (error != 0) {
        native_fail(request, error, text);
    } else {
        native_answer(request, 0, &response->base, NULL);
    }
}

int native_check_mirror(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__CheckMirrorRequest *m = native_message(call);
    struct native_request *r;

    if (m->change == NULL) {
        return ERR_MALFORMED;
    }
    r = native_request_new(session, call, sizeof *r);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    native_request_keep(r, call);
    r->long_answer = true;
    service_mirror_check(session->service, &r->ctx, m->change, checked, r);
    return 0;
}
