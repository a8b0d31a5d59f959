/* Tells each shard where the bucket for tiered storage is. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/service_internal.h"
#include "node/shard/tier/tier.h"

/* One request goes from shard to shard. */
struct tier_feature {
    struct service *service;
    struct tier_locate locate;
    uint32_t shard; /* that has it */
    bool busy;
};

static void located(struct shard_op *op);

static void tell_shard(struct tier_feature *f)
{
    f->busy = f->shard < service_shards(f->service) && !f->service->ending;
    if (f->busy) {
        f->locate.op = (struct shard_op){.run = tier_locate_run, .done = located};
        service_ask_shard(f->service, f->shard, &f->locate.op);
    }
}

static void located(struct shard_op *op)
{
    struct tier_feature *f = container_of(op, struct tier_feature, locate.op);

    f->shard++;
    tell_shard(f);
}

void service_tier_tick(struct service *s)
{
    struct tier_feature *f = s->tier;
    struct tier_address *a = &f->locate.address;

    if (f->busy || !service_is_formed(s)) {
        return;
    }
    const char *url = cluster_config_text(service_metadata(s), CLUSTER_CONFIG_BUCKET_URL);
    const char *endpoint = cluster_config_text(service_metadata(s), CLUSTER_CONFIG_BUCKET_ENDPOINT);
    const char *region = cluster_config_text(service_metadata(s), CLUSTER_CONFIG_BUCKET_REGION);
    if (strcmp(a->url, url) == 0 && strcmp(a->endpoint, endpoint) == 0 && strcmp(a->region, region) == 0) {
        return;
    }
    snprintf(a->url, sizeof a->url, "%s", url);
    snprintf(a->endpoint, sizeof a->endpoint, "%s", endpoint);
    snprintf(a->region, sizeof a->region, "%s", region);
    a->cluster = service_cluster_id(s);
    f->shard = 0;
    tell_shard(f);
}

int service_init_tier(struct service *s)
{
    s->tier = calloc(1, sizeof *s->tier);
    if (s->tier == NULL) {
        return ERR_NOMEM;
    }
    s->tier->service = s;
    return 0;
}
