/* The job that tells each shard where the bucket for tiered storage is. It has one round for each location. */
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/service_view.h"
#include "node/service/task/job.h"
#include "node/shard/tier/tier.h"

static void read_address(const struct service *s, struct tier_address *a)
{
    const struct metadata_fsm *m = service_metadata(s);

    memset(a, 0, sizeof *a);
    (void)snprintf(a->url, sizeof a->url, "%s", cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL));
    (void)snprintf(a->endpoint, sizeof a->endpoint, "%s", cluster_config_text(m, CLUSTER_CONFIG_BUCKET_ENDPOINT));
    (void)snprintf(a->region, sizeof a->region, "%s", cluster_config_text(m, CLUSTER_CONFIG_BUCKET_REGION));
    a->cluster = service_cluster_id(s);
}

static uint64_t hash_address(struct service *s, uint64_t key)
{
    struct tier_address address;

    read_address(s, &address);
    return XXH3_64bits(&address, sizeof address) | 1;
}

static void update_shards(struct task *t)
{
    struct tier_locate *locate = t->state;

    read_address(t->service, &locate->address);
    locate->op.run = tier_locate_run;
    task_on_each_shard(t, &locate->op, NULL, NULL);
}

const struct job_kind tier_location_job = {
    .name = "tier_location",
    .generation = hash_address,
    .steps = (const struct job_step[]){{"update_shards", update_shards}, {0}},
    .pause_ms = JOB_NEVER,
    .round.size = sizeof(struct tier_locate),
};
