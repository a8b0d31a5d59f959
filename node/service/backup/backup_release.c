/* How a full bucket frees space. Points normally expire when a later one says so, but a full bucket takes no point.
 * The leader then lets them expire by its own count, and commits the result with the next PointTaken, so that no later
 * point offers what was deleted. README.md has the rules. */
#include <sys/param.h>

#include "node/service/backup/backup_internal.h"
#include "node/service/backup/backup_rules.h"
#include "proto/base/mutant.h"

#define HELD_RUNS 4 /* enough to upload the backlog, then the full copies, and to use these */

/* ---- what is committed ---- */

static uint32_t bucket_id(const struct backup_leader *l)
{
    return (uint32_t)l->generation;
}

static struct backup_release committed_release(const struct backup_leader *l)
{
    struct backup_release release = metadata_fsm_backup(service_metadata(l->service))->release;

    return release.bucket == bucket_id(l) ? release : (struct backup_release){0};
}

struct backup_release backup_release_next(const struct backup_leader *l)
{
    struct backup_release release = committed_release(l);

    if (l->base == NULL) {
        release = (struct backup_release){.begin = MAX(release.begin, l->run->begin)};
    } else { /* a base that knows the floor makes it unnecessary */
        release = (struct backup_release){.floor = MAX(release.floor, l->unwritten.floor)};
        release.floor = release.floor > l->base->expiry.floor.name.point ? release.floor : 0;
    }
    release.bucket = release.floor != 0 || release.begin != 0 ? bucket_id(l) : 0;
    return release;
}

const struct object_ref *backup_floor(const struct backup_leader *l)
{
    uint64_t number = committed_release(l).floor;
    const struct object_ref *ref =
        number > l->base->expiry.floor.name.point ? backup_point_mark(l->base, number) : NULL;

    return ref != NULL ? ref : &l->base->expiry.floor;
}

uint64_t backup_begin(const struct backup_leader *l)
{
    return committed_release(l).begin;
}

bool backup_is_resetting(const struct backup_leader *l)
{
    return l->base == NULL && backup_begin(l) > l->swept;
}

/* ---- expiry ---- */

/* The time that this node has seen pass, also under other leaders, is no jump of the clock. It counts for the ages of
 * the points, and for the delay before they are deleted. */
static void continue_count(struct backup_leader *l)
{
    struct backup_unwritten *u = &l->unwritten;
    int64_t seen_ms = (int64_t)backup_unchanged_for_ms(l->service, l->base->self.name.point);

    if (MUTANT(DEADLINE_RESTARTS_POINT_EXPIRY)) {
        seen_ms = 0;
    }
    u->age = (struct age){l->base->time_ms, l->base->age_ms};
    age_advance_at_most(&u->age, l->run->draft->time_ms, AGE_STEP_MAX_MS + seen_ms);
    int64_t delay_ms = backup_config(l, CLUSTER_CONFIG_BACKUP_DELETE_DELAY_MS);
    if (seen_ms >= delay_ms) {
        u->floor =
            backup_oldest_kept(l->base, u->age.ms - delay_ms, backup_config(l, CLUSTER_CONFIG_BACKUP_RETENTION_MS));
    }
}

void backup_expire_unwritten(struct backup_leader *l)
{
    struct backup_unwritten *u = &l->unwritten;

    if (l->base == NULL) {
        return;
    }
    if (u->age.entry_ms == 0) {
        continue_count(l);
    }
    age_advance(&u->age, l->run->draft->time_ms);
    if (u->expired != 0 && u->age.ms - u->expired_age_ms < backup_config(l, CLUSTER_CONFIG_BACKUP_DELETE_DELAY_MS)) {
        return;
    }
    u->floor = MAX(u->floor, u->expired);
    u->expired = backup_oldest_kept(l->base, u->age.ms, backup_config(l, CLUSTER_CONFIG_BACKUP_RETENTION_MS));
    u->expired_age_ms = u->age.ms;
    assert(u->expired == 0 || backup_point_mark(l->base, u->expired) != NULL);
}

void backup_release_clear(struct backup_leader *l)
{
    point_free(l->unwritten.draft);
    l->unwritten = (struct backup_unwritten){0};
}

/* ---- what the next complete point would take and free ---- */

/* Until backup_tiers_finish(), @draft has a tier row for each partition that is not purged. */
static uint64_t released_bytes(const struct point *kept, const struct point *draft)
{
    uint64_t bytes = 0;

    for (size_t i = 0; kept != NULL && i < kept->n_rows; i++) {
        bytes += point_row(draft, kept->rows[i].group) == NULL ? kept->rows[i].copy.bytes : 0;
    }
    for (size_t i = 0; kept != NULL && i < kept->n_tiers; i++) {
        const struct point_tier *then = &kept->tiers[i];
        const struct point_tier *now = point_tier(draft, then->group);
        if (now == NULL) {
            bytes += then->remote_bytes;
        } else if (now->changed == 0 && now->remote_bytes < then->remote_bytes) {
            bytes += then->remote_bytes - now->remote_bytes;
        }
    }
    return bytes;
}

void backup_space_estimate(struct backup_leader *l)
{
    const struct point *draft = l->run->draft;
    struct backup_space *space = &l->space;

    space->released_bytes = MAX(released_bytes(l->base, draft), released_bytes(l->floor, draft));
    space->waiting_bytes = space->copies_bytes = 0;
    for (uint32_t i = 0; i < l->n_members; i++) {
        space->waiting_bytes += l->members[i].stats.bytes_waiting;
    }
    for (size_t i = 0; i < draft->n_rows; i++) {
        const struct point_row *row = &draft->rows[i];
        if (row->first_pack != 0) {
            space->copies_bytes += row->live_bytes != 0 ? row->live_bytes : row->copy.bytes + row->pack_bytes;
        }
    }
}

/* ---- who gets the space that is freed ---- */

bool backup_space_holds_segments(const struct backup_leader *l)
{
    return l->space.held_runs > 0 || backup_is_resetting(l) ||
           (l->space.is_full && (backup_sweep_is_due(l) || l->reserve.state == RESERVE_WANTED));
}

static bool needs_packs_before(const struct point *point, uint64_t number)
{
    for (size_t i = 0; point != NULL && i < point->n_rows; i++) {
        if (point->rows[i].first_pack != 0 && point->rows[i].first_pack < number) {
            return true;
        }
    }
    return false;
}

void backup_space_note_run(struct backup_leader *l, bool is_full)
{
    struct backup_space *space = &l->space;

    space->is_full = is_full;
    space->holds_segments = l->run->holds_segments;
    space->held_runs -= space->held_runs > 0;
    if (!is_full && !needs_packs_before(l->base, l->reserve.copies_before)) {
        l->reserve.copies_before = 0;
        space->held_runs = l->base != NULL && l->base->complete ? 0 : space->held_runs;
    }
}

void backup_space_note_freed(struct backup_leader *l)
{
    if (l->space.is_full) {
        l->space.held_runs = HELD_RUNS;
        backup_leader_want(l, CAIRN__NATIVE__BACKUP_ACTION__BACKUP_NOW);
    }
}

bool backup_space_cannot_be_freed(const struct backup_leader *l)
{
    if (!l->space.is_full || backup_space_holds_segments(l)) {
        return false;
    }
    if (l->base == NULL) {
        return true;
    }
    bool has_only_one = l->base->previous.name.point == 0;
    return has_only_one || backup_floor(l)->name.point >= backup_last_kept(l->base);
}
