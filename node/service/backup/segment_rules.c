#include "node/service/backup/segment_rules.h"

#include "proto/base/mutant.h"

static bool has_same_list(const struct point_tier *a, const struct point_tier *b)
{
    return a->epoch == b->epoch && a->last_id == b->last_id;
}

struct point_tier segments_row_follow(uint64_t number, const struct point_tier *old, const struct point_tier *reported,
                                      const struct point_row *row)
{
    bool is_behind = row != NULL && row->stale && row->index > 0 && !MUTANT(STALE_ROW_FREES_SEGMENTS);
    struct point_tier tier = reported == NULL || is_behind ? *old : *reported;

    tier.changed = reported == NULL || is_behind || !has_same_list(old, reported) ? number : old->changed;
    tier.rewound = old->rewound;
    tier.keys |= reported != NULL ? reported->keys : 0; /* a stale index can move on */
    if (reported != NULL && reported->log_start < tier.log_start) {
        tier.log_start = reported->log_start;
    }
    if (tier.log_start < old->log_start) {
        tier.rewound = number;
    }
    /* A stale index can move on too, to a state that has dropped segments. */
    if (is_behind && reported != NULL && (reported->epoch != old->epoch || reported->stored_end < old->stored_end)) {
        tier.restore_from = 0;
    }
    return tier;
}

bool segments_are_purged(const struct point *floor, uint64_t group)
{
    return point_row(floor, group) == NULL &&
           (point_tier(floor, group) == NULL || MUTANT(DELETE_SEGMENTS_WITHOUT_BACKUP)) &&
           (group < floor->next_group || MUTANT(DELETE_SEGMENTS_OF_NEW_GROUPS));
}

static struct point_tier tier_at(const struct point *point, uint64_t group)
{
    const struct point_tier *tier = point_tier(point, group);

    return tier != NULL ? *tier : (struct point_tier){.group = group};
}

static bool is_listed(const struct segment_inventory *now, int64_t end, uint64_t id)
{
    const struct segment_name *listed = segment_inventory_ending_at(now, end);

    return listed != NULL && listed->id == id;
}

bool segment_may_be_deleted(const struct point *floor, const struct point *newest, const struct segment_inventory *now,
                            const struct segment_name *name)
{
    struct point_tier then = tier_at(floor, now->group);
    struct point_tier since = tier_at(newest, now->group);
    uint64_t number = floor->self.name.point;
    bool is_unchanged = since.changed <= number && has_same_list(&then, &now->state) &&
                        (!now->may_store || MUTANT(DELETE_SEGMENT_IN_FLIGHT));
    bool was_recovered = since.rewound > number || now->state.log_start < then.log_start;

    if (is_listed(now, name->end, name->id) || (was_recovered && !MUTANT(DELETE_SEGMENTS_AFTER_RECOVERY))) {
        return false;
    }
    /* Retention had passed it at the floor, or the partition has not been tiered since. */
    if (name->end <= then.log_start || (is_unchanged && then.epoch % 2 == 0)) {
        return true;
    }
    /* It may have been in the list since the floor. */
    if (name->end <= now->state.log_start && !MUTANT(DELETE_SEGMENTS_BY_PRESENT_START)) {
        return false;
    }
    /* The list has had other segments for these offsets ever since the floor, or it has not grown. */
    if (then.last_id != 0 && name->begin < then.stored_end) {
        return is_listed(now, then.stored_end, then.last_id) || MUTANT(DELETE_SEGMENTS_OF_OLD_LIST);
    }
    return is_unchanged;
}

bool segment_has_deleted_records(const struct point *floor, const struct segment_inventory *now,
                                 const struct segment_name *name)
{
    struct point_tier then = tier_at(floor, now->group);
    /* Keys can be erased while tiering is off, which drops all segments. Otherwise, a segment is missing from the list
     * because retention has passed it, or because it is being uploaded. */
    bool may_be_dropped =
        then.epoch != now->state.epoch || (name->end > now->state.log_start && name->begin != now->state.stored_end);

    return (name->begin < then.log_start || may_be_dropped) && !is_listed(now, name->end, name->id);
}
