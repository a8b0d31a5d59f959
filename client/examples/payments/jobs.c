#include "client/examples/payments/jobs.h"

#include <stdlib.h>
#include <utlist.h>

#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"
#include "client/examples/payments/payment.h"

static struct worker worker;
static struct cairn_worker *member;
static int member_fd;
static struct job *ready;
static size_t ready_count;

void jobs_run(void)
{
    while (ready != NULL && (worker.has_room == NULL || worker.has_room())) {
        struct job *job = ready;

        DL_DELETE(ready, job);
        ready_count--;
        worker.run(job);
    }
}

size_t jobs_ready(void)
{
    return ready_count;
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

static void go_on(void *arg)
{
    struct job *job = arg;

    DL_PREPEND(ready, job);
    ready_count++;
    jobs_run();
}

void job_wait(struct job *job, int64_t delay_ms)
{
    loop_after(delay_ms, go_on, job);
}

static void add(void *arg, struct cairn_job *held)
{
    struct job *job = must(malloc(sizeof *job));

    *job = (struct job){.attempt = (int)held->attempt, .last = held->last, .held = held};
    job->event = event_new(held->topic, held->partition, &held->record);
    if (!worker.wants(job->event)) {
        job_done(job);
        return;
    }
    if (broken("commit")) { /* the mistake: a crash now loses the record */
        cairn_job_accept(held);
        job->held = NULL;
    }
    DL_APPEND(ready, job);
    ready_count++;
}

static void dispatch(void *arg)
{
    int rv = cairn_worker_dispatch(member);

    if (rv != 0) {
        die("take the jobs of group %s: %s", worker.group, cairn_error_text(rv));
    }
    jobs_run();
}

void jobs_start(const struct worker *w)
{
    /* Jobs wait here while a gateway is away, so their locks are renewed for up to a week. */
    struct cairn_options *options =
        options_of((const char *[]){"threads", "0", "concurrency", w->concurrency, "max_hold_ms", "604800000", NULL});
    struct cairn_error error;

    worker = *w;
    cluster_check(cairn_worker_open(cluster(), w->group, &w->topic, 1, options, add, NULL, &member, &error), &error);
    cairn_options_free(options);
    member_fd = cairn_worker_fd(member);
    loop_watch(&member_fd, dispatch, NULL);
}
