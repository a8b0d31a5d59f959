#include "node/service/backup/backup_rules.h"

#include <string.h>
#include <sys/param.h>

#include "node/fsm/age.h"
#include "node/fsm/metadata/metadata_fsm.h"

#define MARKS_PER_RETENTION 128 /* so a point may expire this part of the retention late */
#define SPREAD_STEPS 1024u
#define WORTH_A_COPY_BYTES (64u << 10)
#define EARLY_COPY_POINTS 64                      /* an early copy saves a restore at least so many points, ... */
#define EARLY_COPY_BYTES_PER_POINT 16384u         /* ... and has at most so much for each of them */
#define EARLY_COPY_MAX_BYTES (1u << 20)           /* of a partition */
#define EARLY_COPY_INTERNAL_MAX_BYTES (16u << 20) /* of a group that every restore reads */

/* ---- rows -------------------------------------------------------------------------------------------------------- */

struct point_row backup_row_inherit(const struct point *point, const struct point *base, uint64_t group, bool empty)
{
    const struct point_row *old = base == NULL ? NULL : point_row(base, group);
    struct point_row row;

    if (old == NULL) {
        return (struct point_row){.group = group, .stale = !empty, .since = point->self.name.point};
    }
    row = *old;
    row.stale = true;
    row.fresh_ms = old->stale ? old->fresh_ms : base->time_ms;
    return row;
}

bool backup_row_wants_copy(const struct point *point, const struct point_row *row, int64_t full_interval_ms,
                           uint64_t full_after_bytes)
{
    /* Groups that began together get their copies during the second half of the interval. */
    int64_t spread = (int64_t)((row->group * UINT64_C(0x9e3779b97f4a7c15) >> 32) % SPREAD_STEPS);
    int64_t due_ms = full_interval_ms - full_interval_ms / 2 * spread / SPREAD_STEPS;

    if (row->changed_age_ms == POINT_ROW_LOST) {
        return true;
    }
    return row->first_pack != 0 && (point->age_ms - row->changed_age_ms >= due_ms ||
                                    (row->pack_bytes > row->copy.bytes && row->pack_bytes > full_after_bytes));
}

bool backup_row_shrinks_by_copy(const struct point_row *row)
{
    return row->log_start == 0 && row->live_bytes != 0 && row->first_pack != 0 &&
           row->copy.bytes + row->pack_bytes > 2 * row->live_bytes + WORTH_A_COPY_BYTES &&
           row->pack_bytes > row->copy.bytes / 2;
}

/* Each point's number is at least one above that of its base, so the difference may overstate the points in between. */
static bool deserves_early_copy(const struct point *point, const struct point_row *row)
{
    uint64_t points = point->self.name.point - row->first_pack;
    uint64_t bytes = row->copy.bytes + row->pack_bytes;

    return row->first_pack != 0 && points >= EARLY_COPY_POINTS &&
           bytes <= (row->group < METADATA_ID_FIRST ? EARLY_COPY_INTERNAL_MAX_BYTES : EARLY_COPY_MAX_BYTES) &&
           bytes / EARLY_COPY_BYTES_PER_POINT <= points;
}

/* Every restore reads the metadata, which is the first row. It gets its first copy at once, so that no restore depends
 * on the first pack alone. Of the others, those with the oldest packs go first. */
void backup_choose_early_copies(const struct point *point, const uint32_t *owners,
                                const struct point_row *out[BACKUP_EARLY_COPIES])
{
    const struct point_row *metadata = &point->rows[0];
    bool has_only_packs = metadata->first_pack != 0 && metadata->copy.last_part.name.kind == OBJECT_NONE;

    memset((void *)out, 0, BACKUP_EARLY_COPIES * sizeof *out);
    out[0] = has_only_packs || deserves_early_copy(point, metadata) ? metadata : NULL;
    for (size_t i = 1; i < point->n_rows; i++) {
        const struct point_row *row =
            owners[i] != 0 && deserves_early_copy(point, &point->rows[i]) ? &point->rows[i] : NULL;
        for (size_t k = 1; k < BACKUP_EARLY_COPIES && row != NULL; k++) {
            if (out[k] == NULL || row->first_pack < out[k]->first_pack) {
                const struct point_row *displaced = out[k];
                out[k] = row;
                row = displaced;
            }
        }
    }
}

void backup_renew_rows(struct point *point, const struct object_name *lost)
{
    for (size_t i = 0; point != NULL && i < point->n_rows; i++) {
        struct point_row *row = &point->rows[i];
        const struct object_name *copy = &row->copy.last_part.name;
        if (lost->kind == OBJECT_FULL ? copy->group == lost->group && copy->point == lost->point
                                      : row->first_pack != 0 && row->first_pack <= lost->point) {
            row->changed_age_ms = POINT_ROW_LOST;
        }
    }
}

uint64_t backup_row_copy_min(const struct point_row *row)
{
    uint64_t used = row->copy.last_part.name.point;

    return used >= row->since ? used + 1 : row->since;
}

uint64_t backup_row_first_copy(const struct point_row *row)
{
    return row == NULL ? 0 : MAX(row->copy.last_part.name.point, row->since);
}

uint64_t backup_first_copy(const struct point *point)
{
    uint64_t first = point->self.name.point;

    for (size_t i = 0; i < point->n_rows; i++) {
        first = MIN(first, backup_row_first_copy(&point->rows[i]));
    }
    return first;
}

bool backup_row_advance(const struct point *point, struct point_row *row, const Cairn__Backup__ResultRow *result)
{
    struct point_row next = *row;

    if (result->copy != NULL) {
        next = (struct point_row){.group = row->group, .fresh_ms = row->fresh_ms, .since = row->since};
        if (!full_copy_decode(result->copy, row->group, &next.copy) ||
            next.copy.last_part.name.point < backup_row_copy_min(row) ||
            next.copy.last_part.name.point > point->self.name.point) {
            return false;
        }
        next.index = next.copy.index;
    }
    if (result->index < next.index || (result->index > next.index) != (result->bytes > 0) || result->log_start < 0) {
        return false;
    }
    if (result->bytes > 0 && next.first_pack == 0) {
        next.first_pack = point->self.name.point;
        next.changed_age_ms = next.changed_age_ms == POINT_ROW_LOST ? POINT_ROW_LOST : point->age_ms;
    }
    next.pack_bytes += result->bytes;
    if (result->fresh) {
        next.log_start = result->log_start;
        next.live_bytes = result->live_bytes;
        next.saved_bytes = result->saved_bytes;
    } else if (next.live_bytes != 0) { /* the reported log start may come from an entry that is not uploaded */
        next.live_bytes += result->bytes;
    }
    next.index = result->index;
    next.term = result->term;
    next.stale = !result->fresh && (row->stale || next.index > 0);
    next.fresh_ms = next.stale ? next.fresh_ms : 0;
    *row = next;
    return true;
}

/* ---- expiry ------------------------------------------------------------------------------------------------------ */

void backup_point_follow(struct point *point, const struct point *base)
{
    struct age age;

    if (base == NULL) {
        return;
    }
    age = (struct age){base->time_ms, base->age_ms};
    age_advance(&age, point->time_ms);
    point->age_ms = age.ms;
    point->previous = base->self;
    point->expiry = base->expiry;
    if (base->complete) {
        point->expiry.complete = base->self;
        point->expiry.complete_ms = base->time_ms;
    }
}

static void add_mark(struct point_expiry *e, const struct point *base, int64_t retention_ms)
{
    if (e->n_marks > 0 && base->age_ms - e->marks[e->n_marks - 1].age_ms < retention_ms / MARKS_PER_RETENTION) {
        return;
    }
    if (e->n_marks == POINT_MARKS_MAX) { /* the retention was raised, or no point has been complete for long */
        e->n_marks /= 2;
        for (size_t i = 0; i < e->n_marks; i++) {
            e->marks[i] = e->marks[2 * i];
        }
    }
    e->marks[e->n_marks++] = (struct point_mark){base->self, base->age_ms};
}

/* The oldest point is the newest mark that has reached the retention, so that every time since then has a point. */
void backup_point_expire(struct point *point, const struct point *base, int64_t retention_ms, int64_t delay_ms)
{
    struct point_expiry *e = &point->expiry;
    bool keeps_complete = !point->complete && e->complete.name.point != 0 && !MUTANT(LAST_COMPLETE_POINT_EXPIRES);
    uint32_t n = 0;

    if (base != NULL) {
        add_mark(e, base, retention_ms);
    }
    while (n < e->n_marks && point->age_ms - e->marks[n].age_ms >= retention_ms &&
           (!keeps_complete || e->marks[n].point.name.point <= e->complete.name.point)) {
        e->oldest = e->marks[n++].point;
    }
    e->n_marks -= n;
    memmove(e->marks, e->marks + n, e->n_marks * sizeof *e->marks);
    point->oldest = e->oldest.name.point;
    if (point->age_ms - e->next_floor.age_ms >= delay_ms) {
        e->floor = MUTANT(DELETE_WITHOUT_DELAY) ? e->oldest : e->next_floor.point;
        e->next_floor = (struct point_mark){e->oldest, point->age_ms};
    }
}

uint64_t backup_last_kept(const struct point *base)
{
    bool is_older = !base->complete && base->expiry.complete.name.point != 0 && !MUTANT(FULL_BUCKET_EXPIRES_COMPLETE);

    return is_older ? base->expiry.complete.name.point : base->self.name.point;
}

uint64_t backup_oldest_kept(const struct point *base, int64_t age_ms, int64_t retention_ms)
{
    const struct point_expiry *e = &base->expiry;
    uint64_t oldest = age_ms - base->age_ms >= retention_ms ? base->self.name.point : e->oldest.name.point;

    for (uint32_t i = 0; i < e->n_marks && age_ms - e->marks[i].age_ms >= retention_ms; i++) {
        oldest = MAX(oldest, e->marks[i].point.name.point);
    }
    return MIN(oldest, backup_last_kept(base));
}

const struct object_ref *backup_point_mark_before(const struct point *base, uint64_t number)
{
    static const struct object_ref none;
    const struct point_expiry *e = &base->expiry;
    const struct object_ref *others[] = {&base->self, &e->complete, &e->oldest, &e->next_floor.point, &e->floor};
    const struct object_ref *best = &none;

    for (size_t i = 0; i < e->n_marks + sizeof others / sizeof others[0]; i++) {
        const struct object_ref *ref = i < e->n_marks ? &e->marks[i].point : others[i - e->n_marks];
        if (ref->name.point < number && ref->name.point > best->name.point) {
            best = ref;
        }
    }
    return best;
}

const struct object_ref *backup_point_mark(const struct point *base, uint64_t number)
{
    const struct object_ref *ref = backup_point_mark_before(base, number + 1);

    return ref->name.point == number ? ref : NULL;
}

void backup_point_raise_floor(struct point *point, const struct object_ref *floor)
{
    struct point_expiry *e = &point->expiry;
    struct object_ref *raised[] = {&e->oldest, &e->next_floor.point, &e->floor};
    uint32_t n = 0;

    for (size_t i = 0; i < sizeof raised / sizeof raised[0]; i++) {
        if (raised[i]->name.point < floor->name.point) {
            *raised[i] = *floor;
        }
    }
    while (n < e->n_marks && e->marks[n].point.name.point <= floor->name.point) {
        n++;
    }
    e->n_marks -= n;
    memmove(e->marks, e->marks + n, e->n_marks * sizeof *e->marks);
}

/* ---- deletion ---------------------------------------------------------------------------------------------------- */

uint64_t backup_first_needed(const struct point *floor)
{
    uint64_t first = floor->self.name.point;

    for (size_t i = 0; i < floor->n_rows && !MUTANT(DELETE_NEEDED_PACKS); i++) {
        if (floor->rows[i].first_pack != 0 && floor->rows[i].first_pack < first) {
            first = floor->rows[i].first_pack;
        }
    }
    return first;
}

bool backup_may_delete(const struct point *floor, uint64_t first_needed, const struct object_name *name)
{
    const struct point_row *row;
    uint64_t used;

    if (name->kind != OBJECT_FULL) {
        return name->point < first_needed;
    }
    row = point_row(floor, name->group);
    if (row == NULL) { /* it was deleted or left out then, or did not exist yet. A later row begins anew */
        return name->point < floor->self.name.point || MUTANT(DELETE_COPIES_OF_NEW_GROUPS);
    }
    used = MUTANT(DELETE_USED_COPY) ? floor->self.name.point : row->copy.last_part.name.point;
    return name->point < used || name->point < row->since;
}
