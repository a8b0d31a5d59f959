/* Works on many records at once, but on one at a time for each key. Jobs end in any order. libcairn commits only below
 * the lowest offset that is not done, and lets jobs finish before a rebalance. A program has one set of jobs. */
#ifndef EXAMPLES_JOBS_H
#define EXAMPLES_JOBS_H

#include "client/examples/common/http.h"
#include "client/examples/common/writer.h"

struct job {
    struct event *event;
    int failures;
    int step, key_number, key_failures; /* for the worker; 0 at first */
    /* private */
    unsigned epoch;
    struct lane *lane;
    struct job *prev, *next;
};

struct worker {
    const char *group, *topic;
    bool (*wants)(const struct event *event);
    bool (*has_room)(void);
    /* Must lead to one of job_done, job_written, job_again, job_retry and job_dead, at once or later. */
    void (*run)(struct job *job);
};

/* ---- jobs.c */

void jobs_start(const struct worker *worker);
/* Runs jobs while the worker has room. Call it when there is more room. */
void jobs_run(void);
/* Pauses or resumes all partitions. */
void jobs_pause(bool paused);
/* How many jobs only wait for room. */
size_t jobs_ready(void);
const char *jobs_group(void);
void job_done(struct job *job);
/* A written_fn: the job is done when the record with its result is durable. */
void job_written(void *job, int code);
/* Runs the job again after a pause. Later jobs with its key wait, and others go on. */
void job_again(struct job *job, int64_t delay_ms);

/* ---- retry.c */

/* Counts a failure, and runs the job again after a growing pause. Returns false instead if it has failed too often. */
bool job_retry(struct job *job, const struct reply *reply);

/* ---- dead_letters.c */

/* Copies the job's record to the dead letters. Then the job is done. */
void job_dead(struct job *job, const char *reason);

#endif
