/* What a worker tells its program: reports about single jobs, statistics, and why it takes no jobs. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "client/src/engine/events.h"
#include "client/src/engine/queue_internal.h"

#define QUEUE_REPORTS_MAX 500            /* that the program has not got yet */
#define REFUSAL_RECENT_NS (3 * NS_PER_S) /* a call that is refused is repeated within this time */

struct queue_report {
    struct list link;
    struct cairn_error error;
};

/* ---- reports ----------------------------------------------------------------------------------------------------- */

static struct queue_report *report_new(struct engine_queue *q, int error)
{
    struct queue_report *report = q->reports.count < QUEUE_REPORTS_MAX ? malloc(sizeof *report) : NULL;

    if (report != NULL) {
        report->error.code = error;
        list_push_back(&q->reports.fresh, &report->link);
        q->reports.count++;
        q->due = true;
    }
    return report;
}

void queue_report(const struct job *job, int error, const char *format, ...)
{
    struct engine_queue *q = job->queue;
    va_list args;

    if (q->concurrency == 0) {
        return;
    }
    struct queue_report *report = report_new(q, error);
    if (report == NULL) {
        q->reports.omitted++;
        return;
    }
    char *text = report->error.text;
    size_t n = (size_t)snprintf(text, CAIRN_ERROR_TEXT_SIZE, "the job at topic %.80s partition %d offset %" PRId64 ": ",
                                job->shown.topic, job->shown.partition, job->place.offset);
    va_start(args, format);
    (void)vsnprintf(text + n, CAIRN_ERROR_TEXT_SIZE - n, format, args);
    va_end(args);
    for (char *at = text; *at != '\0'; at++) { /* the name of a result's topic may come from a record */
        if ((unsigned char)*at < ' ' || *at == '\x7f') {
            *at = '?';
        }
    }
}

static bool take_report(struct engine_queue *q, struct list *reports, struct cairn_error *error)
{
    if (list_empty(reports)) {
        return false;
    }
    struct queue_report *report = list_entry(list_pop_front(reports), struct queue_report, link);
    *error = report->error;
    q->reports.count--;
    free(report);
    return true;
}

void queue_reports_post(struct engine_queue *q)
{
    struct queue_report *summary = q->reports.omitted > 0 ? report_new(q, ERR_BUSY) : NULL;
    struct cairn_error error;

    if (summary != NULL) {
        (void)snprintf(summary->error.text, sizeof summary->error.text,
                       "%" PRIu64 " more reports about jobs were omitted, because they came too fast",
                       q->reports.omitted);
        q->reports.omitted = 0;
    }
    if (!q->engine->watched) {
        list_splice_back(&q->reports.unheard, &q->reports.fresh);
    }
    while (take_report(q, &q->reports.fresh, &error)) {
        engine_event_post(q->engine, ENGINE_JOB_TROUBLE, error.code, NULL, q->group, error.text);
    }
}

bool engine_queue_take_report(struct engine_queue *q, struct cairn_error *error)
{
    return take_report(q, &q->reports.unheard, error);
}

void queue_reports_drop(struct engine_queue *q)
{
    struct cairn_error error;

    list_splice_back(&q->reports.unheard, &q->reports.fresh);
    while (engine_queue_take_report(q, &error)) {
    }
}

/* ---- statistics -------------------------------------------------------------------------------------------------- */

static uint64_t oldest_job_ms(const struct engine_queue *q)
{
    uint64_t begun_ns = q->now_ns;

    for (int state = JOB_RUNNING; state <= JOB_WRITING; state++) {
        list_for_each (pos, &q->lists[state]) {
            begun_ns = MIN(begun_ns, list_entry(pos, struct job, link)->begun_ns);
        }
    }
    return (q->now_ns - begun_ns) / NS_PER_MS;
}

int64_t engine_queue_stat(const struct engine_queue *q, enum cairn_worker_stat stat)
{
    switch (stat) {
    case CAIRN_WORKER_RUNNING_JOBS:
        return q->counts[JOB_RUNNING];
    case CAIRN_WORKER_WAITING_JOBS:
        return q->counts[JOB_SUSPECT] + q->counts[JOB_ANNOUNCED] + q->counts[JOB_READY];
    case CAIRN_WORKER_WRITING_JOBS:
        return q->counts[JOB_WRITING];
    case CAIRN_WORKER_OVERDUE_JOBS:
        return queue_overdue_jobs(q);
    case CAIRN_WORKER_OLDEST_JOB_MS:
        return (int64_t)oldest_job_ms(q);
    case CAIRN_WORKER_ACCEPTED_TOTAL:
        return q->totals.outcomes[JOB_ACCEPT];
    case CAIRN_WORKER_RELEASED_TOTAL:
        return q->totals.outcomes[JOB_RELEASE];
    case CAIRN_WORKER_REJECTED_TOTAL:
        return q->totals.outcomes[JOB_REJECT];
    case CAIRN_WORKER_RETURNED_TOTAL:
        return q->totals.outcomes[JOB_RETURN];
    case CAIRN_WORKER_FAILED_RESULTS_TOTAL:
        return q->totals.failed_results;
    case CAIRN_WORKER_LOST_LOCKS_TOTAL:
        return q->totals.lost_locks;
    }
    return -1;
}

static enum cairn_worker_state explain(struct cairn_error *why, enum cairn_worker_state state, int error,
                                       const char *text)
{
    why->code = error;
    (void)snprintf(why->text, sizeof why->text, "%s", text);
    return state;
}

enum cairn_worker_state engine_queue_state(const struct engine_queue *q, struct cairn_error *why)
{
    if (q->stopping) {
        return explain(why, CAIRN_WORKER_STOPPING, 0, "the worker was told to stop");
    }
    if (q->results.failing > 0 || q->results.refused_jobs > 0) {
        return explain(why, CAIRN_WORKER_RESULTS_FAILING, q->results.cause.code, q->results.cause.text);
    }
    if (queue_is_hung(q)) {
        return explain(why, CAIRN_WORKER_HUNG, ERR_TIMEOUT,
                       "the handler has not ended a job after max_hold_ms, and makes no progress with others");
    }
    if (q->now_ns < q->paused_until_ns) {
        return explain(why, CAIRN_WORKER_PAUSED, 0, "the program has paused the worker");
    }
    if (q->refusal.code != 0 && q->now_ns - q->refused_ns < REFUSAL_RECENT_NS) {
        return explain(why, CAIRN_WORKER_UNAVAILABLE, q->refusal.code, q->refusal.text);
    }
    if (!q->reaches_leader) {
        return explain(why, CAIRN_WORKER_UNAVAILABLE, ERR_LEADER_NOT_READY,
                       q->parts.count == 0 ? "the group has assigned no partition to the worker"
                                           : "no leader of the worker's partitions can be reached");
    }
    if (q->counts[JOB_SUSPENDED] > 0) {
        const char *reason = list_entry(q->lists[JOB_SUSPENDED].prev, struct job, link)->ack.reason;
        return explain(why, CAIRN_WORKER_BACKING_OFF, 0, reason != NULL ? reason : "the program has suspended a job");
    }
    if (q->isolated > 0) {
        return explain(why, CAIRN_WORKER_ISOLATING, 0, "jobs that may have crashed a worker run apart from others");
    }
    if (queue_free_slots(q) == 0) {
        return explain(why, CAIRN_WORKER_BUSY, 0, "the worker has as many jobs as its concurrency allows");
    }
    return explain(why, CAIRN_WORKER_TAKING, 0, "the worker is taking jobs");
}
