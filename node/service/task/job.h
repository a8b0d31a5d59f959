/* A background job repeats a list of steps while some condition holds, for example while this node leads the metadata
 * group. One pass through the steps is a round. A step starts operations, and the next step begins when all of them
 * have returned. jobs.def lists the jobs, and the scheduler starts and cancels them.
 *
 * A running job is two tasks. The instance holds what is kept from round to round, such as a connection. Its child, the
 * round, is the task that the steps get. Both may be cancelled between any two callbacks, so whatever must survive
 * belongs in the metadata. A new instance starts only after the previous one has been freed.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_TASK_JOB_H
#define CAIRN_SERVICE_TASK_JOB_H

#include "node/service/task/task.h"

#define JOB_NEVER UINT32_MAX /* as a pause: until job_schedule() */

struct job;

struct job_step {
    const char *name;
    task_hook *run;
};

struct job_kind {
    const char *name;
    enum { JOB_ON_EVERY_NODE, JOB_ON_METADATA_LEADER } where; /* a new term gets a new instance */
    /* Optional: there is one job for each key. Sets the @i-th key and returns its name, or NULL after the last. */
    const char *(*key_at)(const struct service *s, uint32_t i, uint64_t *key);
    /* 0: the job must not run, as for a key that is gone. When the value changes, the instance is cancelled and a new
     * one starts. It is called on each tick and before each step. NULL: always 1. */
    uint64_t (*generation)(struct service *s, uint64_t key);
    void (*tick)(struct job *job); /* optional: every SERVICE_TICK_MS while the instance runs */
    const struct job_step *steps;  /* ends with {0} */
    uint32_t pause_ms;             /* between two rounds. The first begins at once, unless `init` schedules it */
    bool has_own_finding;          /* otherwise a job that keeps failing is reported as job_failing */
    struct task_kind instance;
    struct task_kind round;
};

/* It is kept when the instance is replaced. Times are wall clock times, and 0 means never. */
struct job_status {
    const char *name;
    char key[METADATA_NAME_MAX + 1]; /* the key's name; empty: the job has no keys */
    const char *step;                /* NULL: between rounds */
    uint64_t rounds;                 /* that have ended */
    uint32_t failures;               /* consecutive rounds that have failed */
    int64_t failing_since_ms;        /* the first error after the last success */
    int64_t last_success_ms;
    int64_t last_error_ms;
    char last_error[2 * ERRMSG_SIZE];
};

struct job {
    const struct job_kind *kind;
    uint64_t key;
    uint64_t term;         /* of the metadata group, with JOB_ON_METADATA_LEADER */
    uint64_t round_id;     /* there: higher than that of every earlier round of any job in the cluster */
    struct task *instance; /* NULL: it is being replaced */
    struct task *round;    /* NULL: between rounds */
    bool failed;           /* job_fail() was called in this round */
    bool ended;            /* job_end_round() was */
    struct job_status status;
    /* private */
    struct task *task; /* the parent of its instances */
    struct list link;
    uint64_t generation;
    uint32_t next_step;
    uint32_t delay_ms; /* before the next step */
    uint32_t pause_ms; /* before the next round */
    struct timer pause;
};

#define X(kind) extern const struct job_kind kind;
#include "node/service/task/jobs.def"
#undef X
extern const struct job_kind *const job_kinds[]; /* ends with NULL */

/* ---- for steps and their callbacks. @t is the round, or a descendant ---- */

struct job *job_of(const struct task *t); /* also for the instance and its other descendants */
void *job_state(const struct task *t);    /* the instance's state; likewise */
/* When the step's operations have returned, wait for @delay_ms and go on @back steps before it (0: repeat it). */
void job_repeat(struct task *t, uint32_t back, uint32_t delay_ms);
void job_end_round(struct task *t); /* skip the remaining steps */
/* The round counts as failed, but goes on. Its first error is kept for the status. */
void job_fail(struct task *t, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* ---- for features ---- */

struct job *job_find(const struct service *s, const struct job_kind *kind, uint64_t key); /* NULL: no instance runs */
/* Begin the next round after @delay_ms, counted from now or from the end of the present round. */
void job_schedule(struct job *job, uint32_t delay_ms);
void job_restart_round(struct job *job); /* give up the present round, if any, and begin a new one */
void job_restart(struct job *job);       /* cancel its instance now; a new one follows as usual. NULL is allowed */
/* For a long round that retries by itself: sets its current error. An empty one means that it has recovered. */
void job_set_error(struct job *job, const char *error);
void jobs_update_soon(struct service *s); /* a generation may have changed: do not wait for the next tick */

/* ---- for reports and tests ---- */

/* This node's jobs: begin with @previous NULL. NULL: there are no more. */
const struct job *job_next(const struct service *s, const struct job *previous);
/* Cancel the next instance of @kind that runs the step with index @step, while the step's operations are under way. A
 * new instance follows as usual. jobs_cancel_is_pending() is true until then. */
void jobs_cancel_at(struct service *s, const struct job_kind *kind, uint32_t step);
bool jobs_cancel_is_pending(const struct service *s);

#endif
