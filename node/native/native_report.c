/* This node's metrics, log, configuration and background jobs, for "cairn cluster report". */
#include <stdlib.h>
#include <string.h>

#include "node/native/native_internal.h"
#include "node/service/health/service_report.h"
#include "node/service/task/job.h"
#include "proto/native/operate.pb-c.h"

struct report_request {
    struct native_request request;
    struct service *service;
    struct service_report report;
};

/* The messages borrow from the jobs. The caller frees @response->jobs, which holds them too. False: out of memory. */
static bool add_jobs(const struct service *s, Cairn__Native__ReportResponse *response)
{
    size_t n = 0;

    for (const struct job *job = job_next(s, NULL); job != NULL; job = job_next(s, job)) {
        n++;
    }
    response->jobs = calloc(n + 1, sizeof *response->jobs + sizeof **response->jobs);
    if (response->jobs == NULL) {
        return false;
    }
    Cairn__Native__JobStatus *m = (void *)(response->jobs + n);
    for (const struct job *job = job_next(s, NULL); job != NULL; job = job_next(s, job), m++) {
        const struct job_status *status = &job->status;
        cairn__native__job_status__init(m);
        m->name = (char *)(uintptr_t)status->name;
        m->key = (char *)(uintptr_t)status->key;
        m->step = (char *)(uintptr_t)(status->step != NULL ? status->step : "");
        m->rounds = status->rounds;
        m->consecutive_failures = status->failures;
        m->last_success_ms = status->last_success_ms;
        m->last_error_ms = status->last_error_ms;
        m->last_error = (char *)(uintptr_t)status->last_error;
        response->jobs[response->n_jobs++] = m;
    }
    return true;
}

static void reported(struct service_report *report)
{
    struct report_request *r = container_of(report, struct report_request, report);
    Cairn__Native__ReportResponse response = CAIRN__NATIVE__REPORT_RESPONSE__INIT;

    if (report->error != 0 || !add_jobs(r->service, &response)) {
        native_fail(&r->request, report->error != 0 ? report->error : ERR_NOMEM, NULL);
        return;
    }
    response.metrics = (ProtobufCBinaryData){report->metrics_size, (uint8_t *)(uintptr_t)report->metrics};
    response.log = (ProtobufCBinaryData){strlen(report->log), (uint8_t *)(uintptr_t)report->log};
    response.config = (ProtobufCBinaryData){strlen(report->config), (uint8_t *)(uintptr_t)report->config};
    native_answer(&r->request, 0, &response.base, NULL);
    free(response.jobs);
}

int native_report(struct native_session *session, struct native_call *call)
{
    struct report_request *r = native_request_new(session, call, sizeof *r);

    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->request.long_answer = true;
    r->service = session->service;
    r->report.done = reported;
    service_report(session->service, &r->request.ctx, &r->report);
    return 0;
}
