#include "tests/sim/fleet/fleet_jobs.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "node/service/task/job.h"

#define FINDINGS_MAX 256
#define CODE_SIZE 64

enum {
#define X(kind) INDEX_OF_##kind,
#include "node/service/task/jobs.def"
#undef X
    JOB_KINDS
};

static bool has_worked[JOB_KINDS];
static char findings[FINDINGS_MAX][CODE_SIZE];
static size_t n_findings;

static size_t index_of(const struct job_kind *kind)
{
    size_t i = 0;

    while (job_kinds[i] != kind) {
        i++;
    }
    return i;
}

/* A job that finds nothing to do mostly ends its round early. */
static bool begins_last_step(const struct job *job)
{
    const struct job_step *next = &job->kind->steps[job->next_step];

    return !job->failed && job->delay_ms == 0 && next[0].run != NULL && next[1].run == NULL;
}

void __real_task_when_idle(struct task *t, task_hook *hook);
void __wrap_task_when_idle(struct task *t, task_hook *hook);

/* The scheduler calls this just before each step. */
void __wrap_task_when_idle(struct task *t, task_hook *hook)
{
    for (const struct job *job = job_next(t->service, NULL); job != NULL; job = job_next(t->service, job)) {
        if (job->round == t && begins_last_step(job)) {
            has_worked[index_of(job->kind)] = true;
        }
    }
    __real_task_when_idle(t, hook);
}

bool fleet_job_has_worked(const struct job_kind *kind)
{
    return has_worked[index_of(kind)];
}

void fleet_note_finding(const char *code)
{
    for (size_t i = 0; i < n_findings; i++) {
        if (strcmp(findings[i], code) == 0) {
            return;
        }
    }
    assert(n_findings < FINDINGS_MAX);
    (void)snprintf(findings[n_findings++], CODE_SIZE, "%s", code);
}

void fleet_jobs_print(void)
{
    for (size_t i = 0; i < JOB_KINDS; i++) {
        printf("job_%s=%d ", job_kinds[i]->name, has_worked[i]);
    }
    for (size_t i = 0; i < n_findings; i++) {
        printf("finding_%s=1 ", findings[i]);
    }
    printf("\n");
}
