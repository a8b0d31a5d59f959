/* When a job that has failed is tried again, and how often. The count is in memory, so a restart begins it anew. */
#include "client/examples/common/program.h"
#include "client/examples/payments/jobs.h"

#define FAILURES_MAX 10
#define DOUBLINGS_MAX 6

bool job_retry(struct job *job, const struct reply *reply)
{
    int64_t pause_ms = setting_number("retry-ms") << (job->failures < DOUBLINGS_MAX ? job->failures : DOUBLINGS_MAX);

    if (++job->failures >= FAILURES_MAX) {
        return false;
    }
    /* Jobs that have failed together must not all come back together. */
    pause_ms += (int64_t)(random_bits() % (uint64_t)(pause_ms / 2 + 1));
    job_again(job, pause_ms > reply->retry_after_ms ? pause_ms : reply->retry_after_ms);
    return true;
}
