/* Background jobs of this node that keep failing. */
#include "node/service/health/service_check.h"
#include "node/service/service_internal.h"
#include "node/service/task/job.h"

/* An election or a restart makes jobs fail for some seconds, which needs nobody's attention. */
#define FAILURES_MIN 3
#define FAILING_MIN_MS 60000

void check_jobs(struct check *c)
{
    struct service *s = c->service;

    for (const struct job *job = job_next(s, NULL); job != NULL; job = job_next(s, job)) {
        const struct job_status *status = &job->status;
        if (job->kind->has_own_finding || status->failures < FAILURES_MIN ||
            status->last_error_ms - status->failing_since_ms < FAILING_MIN_MS) {
            continue;
        }
        bool keyed = status->key[0] != '\0';
        check_add(c, CHECK_WARNING, "job_failing", "remove the cause; the job retries by itself",
                  "The background job %s%s%s%s keeps failing on node %u: %s", status->name, keyed ? " (" : "",
                  status->key, keyed ? ")" : "", service_self(s), status->last_error);
    }
}
