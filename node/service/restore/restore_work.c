/* What the jobs of the phases share: when they run, the backup that they read, and how they report. */
#include <stdio.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/keyring/service_keyring.h"
#include "node/service/restore/restore_internal.h"

uint64_t restore_attempt(const struct restore_job *job)
{
    return job->id + ((uint64_t)job->attempt << 48);
}

uint64_t restore_in_phase(const struct service *s, enum restore_phase phase)
{
    const struct restore_job *job = restore_job_of(s);

    return job != NULL && job->phase == phase && cluster_is_current(service_cluster(s)) ? restore_attempt(job) : 0;
}

uint64_t restore_in_background(const struct service *s)
{
    uint64_t attempt = restore_in_phase(s, RESTORE_READY) | restore_in_phase(s, RESTORE_FILLING);

    return restore_job_needs_origin(restore_job_of(s)) ? attempt : 0;
}

bool restore_work_is_current(const struct task *t)
{
    const struct restore_job *job = restore_job_of(t->service);

    return job != NULL && restore_attempt(job) == ((const struct restore_work *)job_state(t))->attempt;
}

int restore_source_open(struct task *t, const Cairn__Native__RestoreSpec *spec, struct bucket_params limits,
                        struct source *source, char *errmsg)
{
    Cairn__Backup__Location own = backup_location(t->service);
    Cairn__Backup__Location location = CAIRN__BACKUP__LOCATION__INIT; /* without the settings for uploads */

    location.url = spec->url;
    location.endpoint = spec->endpoint[0] != '\0' || spec->resumable ? spec->endpoint : own.endpoint;
    location.region = spec->region[0] != '\0' || spec->resumable ? spec->region : own.region;
    limits.pool = shards_pool(cluster_shards(service_cluster(t->service)));
    limits.concurrency = limits.concurrency != 0 ? limits.concurrency : SOURCE_CONCURRENCY;
    int rv = backup_source_open(t, &location, limits, source, errmsg);
    source->keyring = service_keyring(t->service);
    source->refuses_plaintext = spec->refuses_plaintext;
    return rv;
}

void restore_open_backup(struct task *t)
{
    const Cairn__Native__RestoreSpec *spec = restore_job_of(t->service)->spec;
    struct restore_work *w = job_state(t);
    char errmsg[ERRMSG_SIZE];

    assert(w->source.bucket == NULL && w->attempt == restore_attempt(restore_job_of(t->service)));
    if (!object_ref_decode(spec->point, OBJECT_POINT, &w->point)) {
        restore_work_failed(t, "the job names no valid restore point");
    } else if (restore_source_open(t->parent, spec, (struct bucket_params){0}, &w->source, errmsg) != 0) {
        restore_work_failed(t, errmsg);
    }
    memcpy(w->source.cluster.bytes, spec->cluster.data, sizeof w->source.cluster.bytes);
    w->source.patient = true;
}

const char *restore_work_problem(const struct restore_work *w)
{
    return w->problem[0] != '\0' ? w->problem : w->source.problem;
}

void restore_work_note(struct task *t, const char *problem)
{
    struct restore_work *w = job_state(t);

    if (w->state == RESTORE_RUNNING) {
        (void)snprintf(w->problem, sizeof w->problem, "%s", problem);
    }
}

static void end_work(struct task *t, enum restore_work_state state, const char *problem)
{
    struct job *progress = job_find(t->service, &restore_progress_job, 0);
    struct restore_work *w = job_state(t);

    if (w->state != RESTORE_RUNNING) {
        return;
    }
    restore_work_note(t, problem);
    w->state = state;
    job_set_error(job_of(t), problem);
    job_end_round(t);
    if (progress != NULL) {
        job_schedule(progress, 0);
    }
}

void restore_work_failed(struct task *t, const char *problem)
{
    end_work(t, RESTORE_GAVE_UP, problem);
}

void restore_work_done(struct task *t)
{
    end_work(t, RESTORE_DONE, "");
}

void restore_work_tick(struct job *job)
{
    job_set_error(job, restore_work_problem(job->instance->state));
}

void restore_work_init(struct task *t)
{
    ((struct restore_work *)t->state)->attempt = restore_attempt(restore_job_of(t->service));
}

void restore_work_stop(struct task *t)
{
    source_close(&((struct restore_work *)t->state)->source);
}

void restore_work_free(struct task *t)
{
    source_release(&((struct restore_work *)t->state)->source);
}

void restore_work_check(const struct task *t)
{
    const struct restore_work *w = t->state;

    assert(w->state != RESTORE_GAVE_UP || w->problem[0] != '\0');
    assert(w->state != RESTORE_DONE || restore_work_problem(w)[0] == '\0');
    assert(w->state == RESTORE_RUNNING || job_of(t)->ended); /* no step follows the result */
}
