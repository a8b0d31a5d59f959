#include "node/service/health/check_disk_move.h"

#include <stdio.h>
#include <string.h>

#include "node/service/admin/disk_plan.h"
#include "node/service/service_view.h"

void check_advise_disk_move(const struct check *c, uint32_t shards, struct check_finding *f)
{
    struct disk_plan_shard measured[SHARDS_MAX];
    struct disk_plan plan;
    char command[sizeof f->fix];
    char fix[sizeof f->fix];

    for (uint32_t i = 0; i < c->survey->n_shards; i++) {
        const struct survey_shard *shard = &c->survey->shards[i];

        measured[i] = (struct disk_plan_shard){&shard->stats.stats, shard->replicas, shard->n_replicas};
    }
    if (c->survey->n_shards != service_shards(c->service) || disk_plan_open(&plan, c->service, measured) != 0) {
        return;
    }
    if (disk_plan_advise(&plan, shards, command, sizeof command) &&
        (size_t)snprintf(fix, sizeof fix, "another disk has room: %s; or: %s", command, f->fix) < sizeof fix) {
        memcpy(f->fix, fix, sizeof fix);
    }
    disk_plan_close(&plan);
}
