/* Works on many records at once, with libcairn's worker. The cluster hands out one record of a key at a time,
 * counts the attempts, waits between them and keeps the dead letters: see README.md for the group's settings. A program
 * has one set of jobs. */
#ifndef EXAMPLES_JOBS_H
#define EXAMPLES_JOBS_H

#include "client/examples/common/http.h"
#include "client/examples/common/writer.h"

/* One attempt at a record. */
struct job {
    struct event *event;
    int attempt; /* from 1 */
    bool last;
    int step, key_number, key_failures; /* for the worker; 0 at first */
    /* private */
    struct cairn_job *held;
};

struct worker {
    const char *group, *topic;
    bool (*wants)(const struct event *event);
    const char *concurrency;
    /* Must lead to one of the functions job_...(), at once or later. */
    void (*run)(struct job *job);
};

void jobs_start(const struct worker *worker);
/* Pauses or resumes the worker, for a limit below its concurrency. */
void jobs_allow(bool allowed);
/* How many jobs it has prefetched. */
int64_t jobs_ready(void);
bool jobs_back_off(void);

void job_done(struct job *job);
/* A written_fn: the job is done when the record with its result is durable. */
void job_written(void *job, int code);
/* The cluster tries again later, and not before @delay_ms. After the last attempt, the record is a dead letter. */
void job_failed(struct job *job, const char *reason, int64_t delay_ms);
void job_dead(struct job *job, const char *reason);
/* The gateway is down. That uses up an attempt only if other jobs succeed meanwhile. */
void job_suspend(struct job *job, const char *reason);
/* Nothing has failed: the same attempt begins again after @delay_ms. */
void job_return(struct job *job, int64_t delay_ms);

#endif
