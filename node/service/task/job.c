/* The scheduler of background jobs. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "node/service/task/task_internal.h"
#include "proto/base/url_secrets.h"

const struct job_kind *const job_kinds[] = {
#define X(kind) &(kind),
#include "node/service/task/jobs.def"
#undef X
    NULL,
};

/* 0: no job of @kind may run on this node. Otherwise the metadata group's term, or 1 if that does not matter. */
static uint64_t term_for(const struct service *s, const struct job_kind *kind)
{
    struct group_info info;

    if (kind->where == JOB_ON_EVERY_NODE) {
        return service_is_formed(s);
    }
    if (!cluster_leads_metadata(service_cluster(s)) || !service_is_current(s) || cluster_refused(service_cluster(s))) {
        return 0;
    }
    group_info(cluster_metadata_group(service_cluster(s)), &info);
    return info.term;
}

static uint64_t generation_for(struct service *s, const struct job_kind *kind, uint64_t key)
{
    if (term_for(s, kind) == 0) {
        return 0;
    }
    return kind->generation != NULL ? kind->generation(s, key) : 1;
}

static bool is_current(const struct job *job)
{
    struct service *s = job->task->service;

    return job->term == term_for(s, job->kind) && job->generation == generation_for(s, job->kind, job->key);
}

static void start_instance(struct task *t);

static void forget_instance(struct job *job)
{
    env_timer_stop(job->task->service->env, &job->pause);
    job->instance = job->round = NULL;
    job->status.step = NULL;
}

static void replace_instance(struct job *job)
{
    task_cancel(job->instance);
    forget_instance(job);
    task_when_idle(job->task, start_instance);
}

void job_restart(struct job *job)
{
    if (job != NULL) {
        replace_instance(job);
    }
}

/* ---- rounds ---- */

static void round_freed(struct task *instance, void *state)
{
    struct job *job = job_of(instance);

    job->round = NULL;
    job_schedule(job, job->pause_ms);
}

static void finish_round(struct job *job)
{
    job->status.step = NULL;
    job->status.rounds++;
    if (job->failed) {
        job->status.failures++;
    } else {
        job->status.failures = 0;
        job->status.failing_since_ms = 0;
        job->status.last_success_ms = service_wall_ms(job->task->service);
    }
    task_finish(job->round);
}

static void run_step(struct task *t)
{
    struct task_feature *f = t->service->tasks;
    struct job *job = job_of(t);
    uint32_t step = job->next_step;

    assert(job->round == t);
    if (job->ended || job->kind->steps[step].run == NULL) {
        finish_round(job);
        return;
    }
    if (!is_current(job)) {
        replace_instance(job);
        return;
    }
    task_when_idle(t, run_step);
    if (job->delay_ms > 0) {
        task_sleep(t, job->delay_ms, NULL, NULL);
        job->delay_ms = 0;
        return;
    }
    job->next_step++;
    job->status.step = job->kind->steps[step].name;
    job->kind->steps[step].run(t);
    if (f->cancel_kind == job->kind && f->cancel_step == step) {
        f->cancel_kind = NULL;
        replace_instance(job);
    }
}

static void start_round(struct timer *timer)
{
    struct job *job = container_of(timer, struct job, pause);

    assert(job->instance != NULL && job->round == NULL);
    job->round_id = job->term << 32 | ++job->task->service->tasks->rounds;
    job->failed = job->ended = false;
    job->next_step = job->delay_ms = 0;
    job->pause_ms = job->kind->pause_ms;
    job->round = task_spawn(job->instance, &job->kind->round, round_freed);
    env_timer_stop(job->task->service->env, timer); /* if the round's `init` has called job_schedule() */
    if (job->round != NULL) {
        task_when_idle(job->round, run_step);
    }
}

void job_schedule(struct job *job, uint32_t delay_ms)
{
    struct env *env = job->task->service->env;

    job->pause_ms = delay_ms;
    env_timer_stop(env, &job->pause);
    if (job->instance != NULL && job->round == NULL && delay_ms != JOB_NEVER) {
        env_timer_start(env, &job->pause, delay_ms);
    }
}

void job_restart_round(struct job *job)
{
    job->status.step = NULL;
    if (job->round != NULL) {
        task_finish(job->round);
    }
    job_schedule(job, 0);
}

void job_repeat(struct task *t, uint32_t back, uint32_t delay_ms)
{
    struct job *job = job_of(t);

    assert(job->round != NULL && back < job->next_step);
    job->next_step -= back + 1;
    job->delay_ms = delay_ms;
}

void job_end_round(struct task *t)
{
    job_of(t)->ended = true;
}

void job_fail(struct task *t, const char *format, ...)
{
    struct job *job = job_of(t);
    va_list args;

    if (job->failed) {
        return;
    }
    job->failed = true;
    job->status.last_error_ms = service_wall_ms(t->service);
    if (job->status.failing_since_ms == 0) {
        job->status.failing_since_ms = job->status.last_error_ms;
    }
    va_start(args, format);
    (void)vsnprintf(job->status.last_error, sizeof job->status.last_error, format, args);
    va_end(args);
    url_secrets_hide(job->status.last_error, strlen(job->status.last_error));
}

void job_set_error(struct job *job, const char *error)
{
    job->failed = false;
    if (error[0] != '\0') {
        job_fail(job->task, "%s", error);
    } else {
        job->status.failing_since_ms = 0;
    }
}

/* ---- instances ---- */

static void start_instance(struct task *t)
{
    struct job *job = t->state;

    assert(job->instance == NULL && list_empty(&t->children));
    job->term = term_for(t->service, job->kind);
    job->generation = generation_for(t->service, job->kind, job->key);
    if (job->generation == 0) {
        task_finish(t);
        return;
    }
    job->pause_ms = 0;
    job->instance = task_spawn(t, &job->kind->instance, NULL);
    job_schedule(job, job->pause_ms);
}

static void job_stop(struct task *t)
{
    forget_instance(t->state);
}

static void job_free(struct task *t)
{
    list_remove(&((struct job *)t->state)->link);
}

static void job_check(const struct task *t)
{
    const struct job *job = t->state;

    assert(job->instance != NULL ? job->instance->status == TASK_RUNNING : t->when_idle == start_instance);
    assert(t->children.next == t->children.prev); /* at most one instance, also while an old one waits to be freed */
    assert(job->round == NULL || (job->round->parent == job->instance && !timer_active(&job->pause)));
    assert(job->round == NULL || job->round->status == TASK_FINISHED || job->round->when_idle == run_step);
    assert(job->status.step == NULL || job->round != NULL);
    assert(job->status.failures <= job->status.rounds);
}

static const struct task_kind job_task_kind = {
    .size = sizeof(struct job), .stop = job_stop, .free = job_free, .check = job_check};

struct job *job_of(const struct task *t)
{
    while (t->parent != NULL) {
        t = t->parent;
    }
    assert(t->kind == &job_task_kind);
    return t->state;
}

void *job_state(const struct task *t)
{
    while (t->parent->parent != NULL) {
        t = t->parent;
    }
    assert(t->parent->kind == &job_task_kind);
    return t->state;
}

/* ---- the table ---- */

static struct job *find(const struct service *s, const struct job_kind *kind, uint64_t key)
{
    list_for_each (pos, &s->tasks->jobs) {
        struct job *job = list_entry(pos, struct job, link);
        if (job->kind == kind && job->key == key) {
            return job;
        }
    }
    return NULL;
}

struct job *job_find(const struct service *s, const struct job_kind *kind, uint64_t key)
{
    struct job *job = find(s, kind, key);

    return job != NULL && job->instance != NULL ? job : NULL;
}

const struct job *job_next(const struct service *s, const struct job *previous)
{
    struct list *next = previous != NULL ? previous->link.next : s->tasks->jobs.next;

    return next != &s->tasks->jobs ? list_entry(next, struct job, link) : NULL;
}

static void add_if_wanted(struct service *s, const struct job_kind *kind, uint64_t key, const char *key_name)
{
    bool wanted = find(s, kind, key) == NULL && generation_for(s, kind, key) != 0;
    struct task *t = wanted ? task_new(s, &job_task_kind) : NULL;

    if (t != NULL) {
        struct job *job = t->state;
        *job = (struct job){.kind = kind, .key = key, .task = t, .status.name = kind->name};
        (void)snprintf(job->status.key, sizeof job->status.key, "%s", key_name);
        timer_init(&job->pause, start_round);
        list_push_back(&s->tasks->jobs, &job->link);
        start_instance(t);
    }
}

void service_jobs_tick(struct service *s)
{
    for (const struct job_kind *const *kind = job_kinds; *kind != NULL; kind++) {
        uint64_t key = 0;
        const char *name = (*kind)->key_at != NULL && service_is_formed(s) ? (*kind)->key_at(s, 0, &key) : NULL;
        if ((*kind)->key_at == NULL) {
            add_if_wanted(s, *kind, 0, "");
        }
        for (uint32_t i = 1; name != NULL; i++) {
            add_if_wanted(s, *kind, key, name);
            name = (*kind)->key_at(s, i, &key);
        }
    }
    list_for_each (pos, &s->tasks->jobs) {
        struct job *job = list_entry(pos, struct job, link);
        if (job->instance != NULL && !is_current(job)) {
            replace_instance(job);
        } else if (job->instance != NULL && job->kind->tick != NULL) {
            job->kind->tick(job);
        }
    }
}

static void update_now(struct timer *timer)
{
    service_jobs_tick(container_of(timer, struct task_feature, update)->service);
}

void jobs_update_soon(struct service *s)
{
    if (!s->ending) {
        env_timer_start(s->env, &s->tasks->update, 0);
    }
}

void jobs_cancel_at(struct service *s, const struct job_kind *kind, uint32_t step)
{
    s->tasks->cancel_kind = kind;
    s->tasks->cancel_step = step;
}

bool jobs_cancel_is_pending(const struct service *s)
{
    return s->tasks->cancel_kind != NULL;
}

void jobs_init(struct service *s)
{
    list_init(&s->tasks->jobs);
    timer_init(&s->tasks->update, update_now);
}
