/* The job that tells each shard where the bucket for tiered storage is, its keys, and during a restore its origins.
 * It has one round for each change of these. */
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/keyring/service_keyring.h"
#include "node/service/service_internal.h"
#include "node/service/task/job.h"
#include "node/shard/tier/tier.h"

static void read_address(const struct service *s, struct tier_address *a)
{
    const struct metadata_fsm *m = service_metadata(s);

    memset(a, 0, sizeof *a);
    (void)snprintf(a->url, sizeof a->url, "%s", cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL));
    (void)snprintf(a->endpoint, sizeof a->endpoint, "%s", cluster_config_text(m, CLUSTER_CONFIG_BUCKET_ENDPOINT));
    (void)snprintf(a->region, sizeof a->region, "%s", cluster_config_text(m, CLUSTER_CONFIG_BUCKET_REGION));
    (void)snprintf(a->storage_class, sizeof a->storage_class, "%s",
                   cluster_config_text(m, CLUSTER_CONFIG_BUCKET_STORAGE_CLASS));
    (void)snprintf(a->sse, sizeof a->sse, "%s", cluster_config_text(m, CLUSTER_CONFIG_BUCKET_SSE));
    (void)snprintf(a->kms_key_id, sizeof a->kms_key_id, "%s", cluster_config_text(m, CLUSTER_CONFIG_BUCKET_KMS_KEY_ID));
    a->cluster = service_cluster_id(s);
    a->key = service_upload_key(s);
    a->is_confirmed = cluster_metadata_confirmed(service_cluster(s));
}

/* NULL: no restore has segments that are only in its origins. */
static const struct restore_job *borrowing_job(const struct service *s)
{
    const struct restore_job *job = metadata_fsm_restore_job(service_metadata(s));

    return restore_job_needs_origin(job) ? job : NULL;
}

static uint64_t hash_address(struct service *s, uint64_t key)
{
    const struct restore_job *job = borrowing_job(s);
    struct tier_address address;

    read_address(s, &address);
    uint64_t seed = (service_keyring(s)->revision << 32) + (job != NULL ? job->id + job->n_accepted : 0);
    return XXH3_64bits_withSeed(&address, sizeof address, seed) | 1;
}

/* False: out of memory. */
static bool read_origins(struct task *t, const struct restore_job *job, struct tier_locate *locate)
{
    struct segment_borrower *borrowers = task_alloc(t, job->n_groups + 1, sizeof *borrowers);

    _Static_assert(RESTORE_ORIGINS_MAX == SEGMENT_ORIGINS_MAX, "a shard can read from all origins");
    if (borrowers == NULL) {
        return false;
    }
    locate->n_origins = restore_job_origins(job, locate->origins);
    for (size_t i = 0; i < job->n_groups; i++) {
        borrowers[i].group = job->groups[i];
        restore_job_origin_groups(job, job->groups[i], borrowers[i].origin_groups);
    }
    locate->borrowers = borrowers;
    locate->n_borrowers = job->n_groups;
    return true;
}

static void shards_updated(struct task *t, void *op)
{
    if (((const struct tier_locate *)t->state)->error != 0) {
        job_fail(t, "%s", err_text(ERR_NOMEM));
        job_schedule(job_of(t), SERVICE_TICK_MS);
    }
}

static void update_shards(struct task *t)
{
    const struct restore_job *job = borrowing_job(t->service);
    struct tier_locate *locate = t->state;

    read_address(t->service, &locate->address);
    locate->keyring = *service_keyring(t->service);
    locate->op.run = tier_locate_run;
    if (job == NULL || read_origins(t, job, locate)) {
        task_on_each_shard(t, &locate->op, NULL, shards_updated);
    }
}

const struct job_kind tier_location_job = {
    .name = "tier_location",
    .generation = hash_address,
    .steps = (const struct job_step[]){{"update_shards", update_shards}, {0}},
    .pause_ms = JOB_NEVER,
    .round.size = sizeof(struct tier_locate),
};
