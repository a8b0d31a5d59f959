/* The job that copies a mirror's records on every node. Its one round connects; from then on the copier works by
 * itself. Other connection settings get a new instance. */
#include "node/service/mirror/mirror_run.h"

#include "node/mirror/mirror_copier.h"
#include "node/service/mirror/mirror_job.h"
#include "node/service/service_internal.h"

struct mirror_run {
    struct mirror_client *client; /* NULL if the settings are unusable; the copier then reports why */
    struct mirror_copier *copier;
    struct task_op copying; /* until the shards have returned the copier's last batch */
};

static void mirror_run_check(const struct task *t)
{
    const struct mirror_run *run = t->state;

    assert(run->copier != NULL ? run->copying.task == t : run->client == NULL);
}

static void copier_stopped(void *data)
{
    task_op_complete(data, NULL, NULL);
}

static void mirror_run_stop(struct task *t)
{
    struct mirror_run *run = t->state;

    if (run->copier != NULL) {
        mirror_copier_stop(run->copier, copier_stopped, &run->copying);
    }
    mirror_source_disconnect(t, &run->client);
}

static void mirror_run_free(struct task *t)
{
    mirror_copier_free(((struct mirror_run *)t->state)->copier);
}

static void mirror_run_tick(struct job *job)
{
    const struct mirror_run *run = job->instance->state;

    if (run->copier != NULL) {
        mirror_copier_tick(run->copier, metadata_fsm_mirror(service_metadata(job->instance->service), job->key));
    }
}

static void start_copier(struct task *t)
{
    struct service *s = t->service;
    struct job *job = job_of(t);
    struct mirror_run *run = job_state(t);
    char problem[ERRMSG_SIZE] = "";
    int rv = mirror_source_connect(s, metadata_fsm_mirror(service_metadata(s), job->key)->spec, NULL,
                                   shards_pool(cluster_shards(service_cluster(s))), &run->client, problem);

    assert(run->copier == NULL);
    if (rv != 0) {
        job_fail(t, "%s", problem);
    }
    run->copier = rv != ERR_NOMEM ? mirror_copier_new(s->env, service_cluster(s), run->client, problem) : NULL;
    if (run->copier == NULL) {
        mirror_source_disconnect(t, &run->client);
        job_schedule(job, SERVICE_TICK_MS);
        return;
    }
    task_op_begin(job->instance, &run->copying, NULL);
    mirror_run_tick(job);
}

static uint64_t connection_version(struct service *s, uint64_t key)
{
    const struct metadata_mirror *mirror = metadata_fsm_mirror(service_metadata(s), key);

    if (mirror == NULL || !service_is_current(s) || cluster_refused(service_cluster(s))) {
        return 0;
    }
    return mirror_source_connection_version(s, mirror->spec);
}

const struct job_kind mirror_records_job = {
    .name = "mirror_records",
    .has_own_finding = true,
    .key_at = mirror_job_key_at,
    .generation = connection_version,
    .tick = mirror_run_tick,
    .steps = (const struct job_step[]){{"start_copier", start_copier}, {0}},
    .pause_ms = JOB_NEVER,
    .instance = {.size = sizeof(struct mirror_run),
                 .stop = mirror_run_stop,
                 .free = mirror_run_free,
                 .check = mirror_run_check},
};

void service_mirror_partitions(const struct service *s, const char *mirror_name,
                               void (*each)(void *data, const struct mirror_partition_status *), void *data)
{
    const struct metadata_mirror *mirror = metadata_fsm_mirror_named(service_metadata(s), mirror_name);
    const struct mirror_run *run = mirror_job_state(s, &mirror_records_job, mirror);

    if (run != NULL && run->copier != NULL) {
        mirror_copier_report(run->copier, each, data);
    }
}
