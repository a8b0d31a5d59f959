#include "node/service/health/check_disk_move.h"

#include <stdio.h>
#include <string.h>

#include "node/service/admin/disk_plan.h"
#include "node/service/service_view.h"
#include "node/shard/log_space.h"

/* Moves help if they free what is beyond the limit, and the margin that a full log needs to have room again. */
static int64_t helpful_bytes(const struct check *c, uint32_t shards)
{
    uint64_t live = 0;
    uint64_t limit = 0;

    for (uint32_t i = 0; i < c->survey->n_shards; i++) {
        const struct shard_stats *s = &c->survey->shards[i].stats.stats;

        if ((shards >> i & 1) != 0) {
            live += s->log_bytes - s->log_dead_bytes;
            limit += s->log_bytes_max;
        }
    }
    return (int64_t)((live > limit ? live - limit : 0) + (limit / 100 * (100 - WAL_LEVEL_FILL)));
}

void check_advise_disk_move(const struct check *c, uint32_t shards, uint32_t crowded, struct check_finding *f)
{
    struct disk_plan_shard measured[SHARDS_MAX];
    struct disk_plan plan;
    char command[sizeof f->fix];
    char fix[sizeof f->fix];

    for (uint32_t i = 0; i < c->survey->n_shards; i++) {
        const struct survey_shard *shard = &c->survey->shards[i];

        measured[i] = (struct disk_plan_shard){&shard->stats.stats, shard->replicas, shard->n_replicas};
    }
    if (c->survey->n_shards != service_shards(c->service) || disk_plan_open(&plan, c->service, measured, NULL) != 0) {
        return;
    }
    for (uint32_t i = 0; i < c->survey->n_shards; i++) {
        if ((crowded >> i & 1) != 0 || measured[i].stats->log_full) {
            plan.room_bytes[plan.disk[i]] = 0;
        }
    }
    if (disk_plan_advise(&plan, shards, helpful_bytes(c, shards), command, sizeof command) &&
        (size_t)snprintf(fix, sizeof fix, "another disk has room: %s; or: %s", command, f->fix) < sizeof fix) {
        memcpy(f->fix, fix, sizeof fix);
    }
    disk_plan_close(&plan);
}
