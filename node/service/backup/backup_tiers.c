/* The rows of a point that describe the segments of tiered partitions (struct point_tier). */
#include <stdlib.h>

#include "node/service/backup/backup_internal.h"
#include "node/service/backup/segment_rules.h"
#include "proto/base/mutant.h"

static int by_group(const void *a, const void *b)
{
    uint64_t x = ((const struct point_tier *)a)->group;
    uint64_t y = ((const struct point_tier *)b)->group;

    return (x > y) - (x < y);
}

/* Until the uploads have ended, each partition has a row with what its leader has reported. @changed marks those that
 * are not reported. */
static void take_reports(struct backup_leader *l, uint32_t member)
{
    const BackupResponse *reported = l->members[member].reported;
    struct point *point = l->run->draft;

    for (size_t i = 0; i < reported->n_groups + reported->n_tiers; i++) {
        struct point_tier tier = {.group = i < reported->n_groups ? reported->groups[i] : 0};
        if (i >= reported->n_groups && !point_tier_decode(reported->tiers[i - reported->n_groups], &tier)) {
            tier = (struct point_tier){.group = tier.group, .changed = point->self.name.point};
        }
        const struct point_tier *place = point_tier(point, tier.group);
        if (place != NULL) {
            point->tiers[place - point->tiers] = tier;
        }
    }
}

int backup_tiers_draft(struct backup_leader *l)
{
    const struct metadata_fsm *m = service_metadata(l->service);
    size_t room = 1 + (size_t)metadata_fsm_partition_count(m) + metadata_fsm_restorable_partitions(m);
    struct point *point = l->run->draft;

    point->next_group = metadata_fsm_group_next(m);
    point->tiers = calloc(room, sizeof *point->tiers);
    if (point->tiers == NULL) {
        return ERR_NOMEM;
    }
    metadata_for_each_stored_partition (p, m) {
        if (!metadata_is_coordinator(p->group) &&
            !(p->topic->deleted_ms != 0 && MUTANT(DELETE_SEGMENTS_BEFORE_PURGE))) {
            point->tiers[point->n_tiers++] = (struct point_tier){.group = p->group, .changed = point->self.name.point};
        }
    }
    qsort(point->tiers, point->n_tiers, sizeof *point->tiers, by_group);
    /* If two shards have reported a group, the later member counts, as for the group's other row. */
    for (uint32_t i = 0; i < l->n_members; i++) {
        if (l->members[i].active) {
            take_reports(l, i);
        }
    }
    backup_origins_draft(l);
    return 0;
}

void backup_tiers_finish(struct backup_leader *l)
{
    const struct point *base = l->run->claimed == 0 ? l->base : NULL;
    struct point *point = l->run->draft;
    size_t n = 0;

    for (size_t i = 0; i < point->n_tiers; i++) {
        struct point_tier reported = point->tiers[i];
        const struct point_tier none = {.group = reported.group};
        const struct point_tier *old = base == NULL ? NULL : point_tier(base, reported.group);
        const struct point_row *row = point_row(point, reported.group);
        if (old != NULL || reported.epoch != 0 || row == NULL) {
            point->tiers[n] = segments_row_follow(point->self.name.point, old != NULL ? old : &none,
                                                  reported.changed == 0 ? &reported : NULL, row);
            backup_origins_follow(point, base, &reported, &point->tiers[n]);
            if (reported.changed != 0 || (row != NULL && row->stale)) {
                l->run->carried_keys |= point->tiers[n].keys;
            }
            n++;
        }
    }
    point->n_tiers = n;
}
