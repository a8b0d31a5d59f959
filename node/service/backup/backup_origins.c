/* The origins of a point (struct point_origin): where the segments are that a restore has not copied yet. */
#include <string.h>

#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/backup/backup_internal.h"
#include "proto/base/mutant.h"

/* A restore opens early only if its origins fit. So there is room, unless a stale row has those of an earlier one. */
static void borrow(struct point *point, struct point_tier *tier, const struct point_origin *origins,
                   const uint64_t *groups, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        size_t at = 0;
        while (at < point->n_origins && memcmp(&point->origins[at], &origins[i], sizeof origins[i]) != 0) {
            at++;
        }
        if (groups[i] == 0 || at == POINT_ORIGINS_MAX) {
            continue;
        }
        if (at == point->n_origins) {
            point->origins[point->n_origins++] = origins[i];
        }
        tier->origin_groups[at] = groups[i];
    }
}

void backup_origins_draft(struct backup_leader *l)
{
    const struct restore_job *job = metadata_fsm_restore_job(service_metadata(l->service));
    struct point_origin origins[RESTORE_ORIGINS_MAX];
    uint64_t groups[RESTORE_ORIGINS_MAX];
    struct point *point = l->run->draft;

    if (!restore_job_needs_origin(job) || job->phase == RESTORE_COPYING || MUTANT(POINT_FORGETS_ORIGIN)) {
        return;
    }
    size_t n = restore_job_origins(job, origins);
    for (struct point_tier *tier = point->tiers; tier < point->tiers + point->n_tiers; tier++) {
        bool may_have_segments = tier->last_id != 0 || tier->changed != 0;
        if (may_have_segments && restore_job_origin_groups(job, tier->group, groups)) {
            borrow(point, tier, origins, groups, n);
        }
    }
}

void backup_origins_follow(struct point *point, const struct point *base, const struct point_tier *drafted,
                           struct point_tier *tier)
{
    const struct point_tier *old = base == NULL ? NULL : point_tier(base, tier->group);
    const struct point_row *row = point_row(point, tier->group);

    memcpy(tier->origin_groups, drafted->origin_groups, sizeof tier->origin_groups);
    if (old != NULL && row != NULL && row->stale) {
        borrow(point, tier, base->origins, old->origin_groups, base->n_origins);
    }
    if (point->n_origins > 0) {
        point->expiry.borrowing = point->self.name.point;
        point->expiry.borrowing_ms = point->time_ms;
    }
}

int64_t backup_origin_needed_until_ms(const struct backup_leader *l)
{
    if (l->base == NULL || l->base->expiry.borrowing == 0 || l->base->expiry.borrowing < l->base->oldest ||
        l->base->expiry.borrowing < backup_floor(l)->name.point) {
        return 0;
    }
    return l->base->expiry.borrowing_ms + backup_config(l, CLUSTER_CONFIG_BACKUP_RETENTION_MS);
}

bool service_backup_is_drafting(const struct service *s)
{
    const struct backup_leader *l = backup_leader_find(s);

    return l != NULL && l->run != NULL && l->run->owners == NULL;
}
