#include "client/examples/payments/jobs.h"

#include <stdlib.h>

#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"
#include "client/examples/payments/payment.h"

static struct worker worker;
static struct cairn_worker *member;
static int member_fd;

void jobs_allow(bool allowed)
{
    if (allowed) {
        cairn_worker_resume(member);
    } else {
        cairn_worker_pause(member, CAIRN_UNTIL_RESUMED);
    }
}

int64_t jobs_ready(void)
{
    return cairn_worker_stat(member, CAIRN_WORKER_WAITING_JOBS);
}

bool jobs_back_off(void)
{
    return cairn_worker_state(member, NULL) == CAIRN_WORKER_BACKING_OFF;
}

static void job_free(struct job *job)
{
    event_free(job->event);
    free(job);
}

void job_done(struct job *job)
{
    cairn_job_accept(job->held);
    job_free(job);
}

void job_written(void *job, int code)
{
    if (code != 0) {
        die("write the result of a job: %s", cairn_error_text(code));
    }
    job_done(job);
}

void job_failed(struct job *job, const char *reason, int64_t delay_ms)
{
    cairn_job_release(job->held, reason, delay_ms > 0 ? (uint32_t)delay_ms : 0);
    job_free(job);
}

void job_dead(struct job *job, const char *reason)
{
    cairn_job_reject(job->held, reason);
    job_free(job);
}

void job_suspend(struct job *job, const char *reason)
{
    cairn_job_suspend(job->held, reason);
    job_free(job);
}

void job_return(struct job *job, int64_t delay_ms)
{
    cairn_job_return(job->held, (uint32_t)delay_ms);
    job_free(job);
}

static void add(void *arg, struct cairn_job *held)
{
    struct job *job = must(malloc(sizeof *job));

    *job = (struct job){.attempt = (int)held->attempt, .last = held->last, .held = held};
    job->event = event_new(held->topic, held->partition, &held->record);
    if (!worker.wants(job->event)) {
        cairn_job_ignore(held); /* an acceptance would say that the gateway works */
        job_free(job);
        return;
    }
    if (broken("commit")) { /* the mistake: a crash now loses the record */
        cairn_job_accept(held);
        job->held = NULL;
    }
    worker.run(job);
}

static void dispatch(void *arg)
{
    int rv = cairn_worker_dispatch(member);

    if (rv != 0) {
        die("take the jobs of group %s: %s", worker.group, cairn_error_text(rv));
    }
}

void jobs_start(const struct worker *w)
{
    struct cairn_options *options = options_of((const char *[]){"threads", "0", "concurrency", w->concurrency, NULL});
    struct cairn_error error;

    worker = *w;
    cluster_check(cairn_worker_open(cluster(), w->group, &w->topic, 1, options, add, NULL, &member, &error), &error);
    cairn_options_free(options);
    member_fd = cairn_worker_fd(member);
    loop_watch(&member_fd, dispatch, NULL);
}
