/* Runs each mirror's jobs (job.h) while this node leads the metadata group, and reports their notes. */
#include "node/service/mirror/mirror_progress.h"

#include <stdlib.h>
#include <sys/param.h>

#include "node/service/mirror/job.h"
#include "node/service/mirror/mirror_secrets.h"
#include "node/service/service_internal.h"

static const struct job_kind *const kinds[] = {&job_copy_offsets, &job_promote, &job_watch, &job_copy_acls};

struct mirror_jobs {
    struct list all;     /* struct job */
    struct list retired; /* those of an earlier leadership or a deleted mirror, until their operations have ended */
    uint64_t term;       /* of the metadata group, while this node leads it; else 0 */
    uint32_t rounds;     /* that have begun */
};

static struct job *find_job(const struct service *s, uint64_t mirror, const struct job_kind *kind)
{
    list_for_each (pos, &s->mirror_jobs->all) {
        struct job *job = list_entry(pos, struct job, link);
        if (job->mirror == mirror && job->kind == kind) {
            return job;
        }
    }
    return NULL;
}

static void retire_jobs(struct mirror_jobs *jobs, uint64_t term)
{
    list_for_each_safe (pos, &jobs->all) {
        struct job *job = list_entry(pos, struct job, link);
        if (term != jobs->term || job_mirror(job) == NULL) {
            job_stop(job, false);
            list_remove(pos);
            list_push_back(&jobs->retired, pos);
        }
    }
    list_for_each_safe (pos, &jobs->retired) {
        struct job *job = list_entry(pos, struct job, link);
        if (!job->running) {
            job_free(job);
        }
    }
    jobs->term = term;
}

static void tend(struct service *s, const struct metadata_mirror *mirror, const struct job_kind *kind)
{
    struct mirror_jobs *jobs = s->mirror_jobs;
    struct job *job = find_job(s, mirror->id, kind);
    uint64_t revision = MAX(mirror->spec_revision, mirror->topics_revision);

    if (job == NULL) {
        job = job_new(s, kind, mirror->id);
        if (job == NULL) {
            return;
        }
        list_push_back(&jobs->all, &job->link);
    }
    if (job->client != NULL && job->client_version != service_mirror_connection_version(s, mirror->spec)) {
        job_stop(job, false);
    }
    if (!job->running && (job->revision != revision || env_now_ms(s->env) >= job->next_ms)) {
        job->revision = revision;
        job_start(job, mirror, jobs->term << 32 | ++jobs->rounds);
    }
}

void service_mirror_jobs_tick(struct service *s)
{
    const struct metadata_fsm *m = service_metadata(s);
    uint64_t term = 0;

    if (cluster_leads_metadata(s->cluster) && service_is_current(s)) {
        (void)service_controller(s, &term);
    }
    retire_jobs(s->mirror_jobs, term);
    for (uint32_t i = 0; term != 0 && i < metadata_fsm_mirrors(m); i++) {
        for (size_t k = 0; k < sizeof kinds / sizeof kinds[0]; k++) {
            tend(s, metadata_fsm_mirror_at(m, i), kinds[k]);
        }
    }
}

/* ---- reports ---- */

int64_t service_mirror_offsets_age_ms(const struct service *s, const struct metadata_mirror *mirror)
{
    const struct job *job = find_job(s, mirror->id, &job_copy_offsets);
    uint64_t copied_ms = job == NULL ? 0 : job_offsets_copied_ms(job);
    bool is_idle = job != NULL && !job->running && job->next_ms == UINT64_MAX && !mirror->spec->paused;

    return copied_ms == 0 || is_idle ? -1 : (int64_t)(env_now_ms(s->env) - copied_ms);
}

static bool is_promoting(const struct service *s, const struct metadata_mirror *mirror)
{
    list_for_each (pos, metadata_fsm_topics(service_metadata(s))) {
        const struct topic_mirroring *t = &list_entry(pos, struct metadata_topic, link)->mirroring;
        if (t->mirror == mirror && t->state == MIRROR_PROMOTING) {
            return true;
        }
    }
    return mirror->state == MIRROR_PROMOTING;
}

void service_mirror_job_notes(const struct service *s, const struct metadata_mirror *mirror, mirror_note_cb each,
                              void *data)
{
    bool promoting = cluster_leads_metadata(s->cluster) && is_promoting(s, mirror);
    bool explained = false;

    list_for_each (pos, &s->mirror_jobs->all) {
        const struct job *job = list_entry(pos, struct job, link);
        bool counts = job->mirror == mirror->id && (promoting || job->kind != &job_promote);
        for (uint32_t i = 0; counts && i < job->notes.n; i++) {
            const struct job_note *note = &job->notes.items[i];
            each(data, note->code, note->topic, note->partition, note->text);
            explained = explained || note->code == job_promote.code;
        }
    }
    if (promoting && !explained) {
        each(data, job_promote.code, "", -1, "the promotion is comparing the topics with the source");
    }
}

/* ---- life ---- */

int service_init_mirror_jobs(struct service *s)
{
    s->mirror_jobs = calloc(1, sizeof *s->mirror_jobs);
    if (s->mirror_jobs == NULL) {
        return ERR_NOMEM;
    }
    list_init(&s->mirror_jobs->all);
    list_init(&s->mirror_jobs->retired);
    return 0;
}

static void stop_jobs(struct mirror_jobs *jobs, bool abandon)
{
    list_splice_back(&jobs->retired, &jobs->all);
    list_for_each (pos, &jobs->retired) {
        job_stop(list_entry(pos, struct job, link), abandon);
    }
}

void service_end_mirror_jobs(struct service *s)
{
    stop_jobs(s->mirror_jobs, false);
}

void service_abandon_mirror_jobs(struct service *s)
{
    stop_jobs(s->mirror_jobs, true);
}

void service_free_mirror_jobs(struct service *s)
{
    list_splice_back(&s->mirror_jobs->retired, &s->mirror_jobs->all);
    list_for_each_safe (pos, &s->mirror_jobs->retired) {
        job_free(list_entry(pos, struct job, link));
    }
}
