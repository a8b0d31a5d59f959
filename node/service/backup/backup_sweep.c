/* Deletes the objects that no point from the floor on needs. No later point can need them either, so it does no harm if
 * this node was deposed, or if a DELETE arrives late. The groups that have segments are visited last, one by one.
 *
 * In a versioned bucket each DELETE leaves a marker that later listings must step over. So a sweep lists only where the
 * new floor differs from the previous one. A leader's first sweep, and then one now and then, lists everything, to find
 * uploads that have arrived late or that no point has used. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_erasure.h"
#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/backup/backup_internal.h"
#include "node/service/backup/backup_rules.h"
#include "node/service/backup/segment_rules.h"
#include "proto/base/mutant.h"

_Static_assert(SEGMENT_NAME_SIZE <= OBJECT_NAME_SIZE, "one array holds the names of both");

#define DELETES_AT_ONCE 4 /* fewer than the bucket's limit, so that the next point does not queue behind them */
#define PARTIAL_SWEEPS_MAX 64
#define WHOLE_SWEEP_MS 604800000
#define NEW_GROUPS_MAX 1000000
#define ALL_GROUPS UINT64_MAX

/* The objects of a kind from the number @name.point on. Of OBJECT_FULL: those of one group, or of ALL_GROUPS. */
struct listing {
    struct object_name name;
    bool with_segments;
};

struct sweep {
    struct backup_leader *leader;
    struct object_ref floor;
    struct point *previous; /* the floor before it; may be NULL */
    uint64_t first_needed;
    uint64_t deleted_before;
    struct backup_read read; /* reads the floor, and lists */
    bool is_whole;
    bool has_skipped; /* a segment with deleted records may be left */
    struct listing *listings;
    size_t n_listings;
    size_t next_listing;
    char after[BUCKET_NAME_MAX]; /* "": the listing has not begun */
    char unused[BUCKET_PAGE_MAX][OBJECT_NAME_SIZE];
    size_t n_unused;
    size_t next_unused;
    struct segments_start *groups; /* that have segments, and were not purged before the floor */
    size_t n_groups;
    size_t next_group;
    struct segment_inventory inventory;
    size_t next_object; /* in it */
    struct task_bucket_request deletes[DELETES_AT_ONCE];
};

/* It begins again after the next point. */
static void sweep_failed(struct task *t, const char *text)
{
    backup_report_error(t, "backup_deletion_failed", text);
    task_finish(t);
}

static task_bucket_done object_deleted;

static void delete_next(struct task *t, struct task_bucket_request *r)
{
    struct sweep *w = t->state;

    if (w->next_unused < w->n_unused) {
        bucket_delete(w->leader->source.bucket, &r->request, w->unused[w->next_unused++],
                      task_bucket_cb(t, r, object_deleted));
    }
}

static void object_deleted(struct task *t, struct bucket_request *request, int status)
{
    struct sweep *w = t->state;

    if (status != 0) {
        sweep_failed(t, request->errmsg);
        return;
    }
    w->leader->deleted++;
    delete_next(t, container_of(request, struct task_bucket_request, request));
}

static void delete_unused(struct task *t, task_hook *then)
{
    struct sweep *w = t->state;

    w->next_unused = 0;
    for (size_t i = 0; i < DELETES_AT_ONCE; i++) {
        delete_next(t, &w->deletes[i]);
    }
    task_when_idle(t, then);
}

/* ---- segments ---------------------------------------------------------------------------------------------------- */

/* NULL: the bucket is being claimed, or was after the floor. Its group ids may then mean other partitions. */
static const struct point *newest_after_floor(const struct backup_leader *l)
{
    if (l->base == NULL) { /* the backup was reset, and the floor is a draft */
        return l->run == NULL || l->run->claimed == 0 ? l->floor : NULL;
    }
    bool continues = (l->run == NULL || l->run->claimed == 0) &&
                     (l->base->rows[0].since <= l->floor->self.name.point || MUTANT(DELETE_SEGMENTS_ACROSS_CLAIM));

    return continues ? l->base : NULL;
}

/* Errors: ERR_NOMEM. */
static int add_group(struct sweep *w, uint64_t group, int64_t offset)
{
    if ((w->n_groups & (w->n_groups - 1)) == 0) { /* the array grows in powers of two */
        struct segments_start *groups = realloc(w->groups, (2 * w->n_groups + 1) * sizeof *groups);
        if (groups == NULL) {
            return ERR_NOMEM;
        }
        w->groups = groups;
    }
    w->groups[w->n_groups++] = (struct segments_start){group, offset};
    return 0;
}

/* Errors: ERR_NOMEM. */
static int note_segment(struct sweep *w, const char *name, uint64_t group)
{
    w->has_skipped = w->has_skipped || newest_after_floor(w->leader) == NULL;
    if (newest_after_floor(w->leader) == NULL || (w->n_groups > 0 && w->groups[w->n_groups - 1].group == group)) {
        return 0;
    }
    if (segments_are_purged(w->leader->floor, group)) {
        snprintf(w->unused[w->n_unused++], sizeof w->unused[0], "%s", name);
        return 0;
    }
    return w->is_whole ? add_group(w, group, 0) : 0;
}

static task_hook sweep_segments;

/* A partition without a leader keeps its segments until the next floor. */
static void inventory_taken(struct task *t, struct segment_inventory *inventory, int status)
{
    struct sweep *w = t->state;

    if (status != 0 && status != ERR_NOT_LEADER) {
        sweep_failed(t, inventory->listing.request.errmsg);
        return;
    }
    w->has_skipped = w->has_skipped || status != 0;
    w->next_object = status == 0 ? 0 : inventory->n_objects;
    if (status == 0 && newest_after_floor(w->leader) != NULL) {
        w->groups[w->next_group - 1].offset = MAX(inventory->state.stored_end, 0); /* or the first object that stays */
    }
    sweep_segments(t);
}

static void sweep_ended(struct task *t)
{
    struct sweep *w = t->state;
    struct backup_leader *l = w->leader;

    l->swept = w->floor.name.point;
    l->swept_whole = w->is_whole && !w->has_skipped ? l->swept : l->swept_whole;
    l->partial_sweeps = w->is_whole ? 0 : l->partial_sweeps + 1;
    l->whole_sweep_ms = w->is_whole ? env_now_ms(l->service->env) : l->whole_sweep_ms;
    free(l->starts);
    l->starts = w->groups;
    l->n_starts = w->n_groups;
    w->groups = NULL;
    if (l->deleted > w->deleted_before || l->base == NULL) {
        backup_space_note_freed(l);
    }
    task_finish(t);
}

static void sweep_segments(struct task *t)
{
    struct sweep *w = t->state;
    const struct segment_inventory *inventory = &w->inventory;
    struct backup_leader *l = w->leader;
    const struct point *newest = newest_after_floor(l);

    w->has_skipped = w->has_skipped || newest == NULL;
    w->n_unused = 0;
    while (newest != NULL && w->next_object < inventory->n_objects && w->n_unused < BUCKET_PAGE_MAX) {
        const struct segment_name *name = &inventory->objects[w->next_object++].name;
        if (segment_may_be_deleted(l->floor, newest, inventory, name)) {
            segment_name_format(backup_cluster(l), inventory->group, name, w->unused[w->n_unused++]);
        } else {
            w->has_skipped = w->has_skipped || segment_has_deleted_records(l->floor, inventory, name);
            w->groups[w->next_group - 1].offset = MIN(w->groups[w->next_group - 1].offset, name->begin);
        }
    }
    if (w->n_unused > 0) {
        delete_unused(t, sweep_segments);
    } else if (w->next_group < w->n_groups) {
        const struct segments_start *next = &w->groups[w->next_group++];
        w->inventory.from = next->offset;
        segment_inventory_take(t, &w->inventory, l->source.bucket, next->group, INVENTORY_FINDS_UNUSED,
                               inventory_taken);
    } else {
        sweep_ended(t);
    }
}

/* ---- the listing ------------------------------------------------------------------------------------------------- */

static task_hook list_page;

static void page_listed(struct task *t, struct source_read *read, int status)
{
    const struct bucket_request *request = &read->req;
    struct sweep *w = t->state;
    bool more = request->more && request->n_objects > 0;

    if (status != 0) {
        sweep_failed(t, request->errmsg);
        return;
    }
    w->n_unused = 0;
    for (size_t i = 0; i < request->n_objects && i < BUCKET_PAGE_MAX; i++) {
        const char *text = request->objects[i].name;
        struct segment_name segment;
        struct object_name name;
        struct uuid cluster;
        uint64_t group;
        if (segment_name_parse(text, &cluster, &group, &segment) && note_segment(w, text, group) != 0) {
            sweep_failed(t, err_text(ERR_NOMEM));
            return;
        }
        if (!object_name_parse(text, &cluster, &name)) {
            continue;
        }
        if (backup_may_delete(w->leader->floor, w->first_needed, &name)) {
            object_name_format(backup_cluster(w->leader), &name, w->unused[w->n_unused++]);
        } else if (name.kind != OBJECT_FULL) {
            more = false; /* the rest is newer */
        }
    }
    snprintf(w->after, sizeof w->after, "%s", more ? request->objects[request->n_objects - 1].name : "");
    w->next_listing += !more;
    delete_unused(t, w->next_listing < w->n_listings ? list_page : sweep_segments);
}

static void list_page(struct task *t)
{
    struct sweep *w = t->state;
    const struct listing *listing = &w->listings[w->next_listing];
    char prefix[OBJECT_NAME_SIZE];
    char first[OBJECT_NAME_SIZE];

    object_name_format(backup_cluster(w->leader), &listing->name, first);
    if (listing->name.kind != OBJECT_FULL || listing->name.group == ALL_GROUPS) {
        object_folder_format(backup_cluster(w->leader), listing->name.kind, prefix);
    } else {
        int length = (int)(strrchr(first, '/') + 1 - first);
        snprintf(prefix, sizeof prefix, "%.*s%s", length, first, listing->with_segments ? "" : "full-");
    }
    *strrchr(first, '-') = '\0';
    source_list(&w->leader->source, backup_read(t, &w->read, page_listed), prefix,
                w->after[0] == '\0' && listing->name.point != 0 ? first : w->after, false);
}

/* ---- what to list ------------------------------------------------------------------------------------------------ */

static void add_listing(struct sweep *w, enum object_kind kind, uint64_t group, uint64_t point, bool with_segments)
{
    w->listings[w->n_listings++] = (struct listing){{.kind = kind, .group = group, .point = point}, with_segments};
}

static void add_changed_groups(struct sweep *w, const struct point *old, const struct point *floor)
{
    for (size_t i = 0; i < floor->n_rows; i++) {
        const struct point_row *row = &floor->rows[i];
        uint64_t before = backup_row_first_copy(point_row(old, row->group));
        if (backup_row_first_copy(row) != before && (before != 0 || row->copy.index != 0)) {
            add_listing(w, OBJECT_FULL, row->group, before, false);
        }
    }
    for (size_t i = 0; i < old->n_rows; i++) {
        uint64_t group = old->rows[i].group;
        if (point_row(floor, group) == NULL) {
            add_listing(w, OBJECT_FULL, group, 0, segments_are_purged(floor, group));
        }
    }
    for (size_t i = 0; i < old->n_tiers; i++) {
        uint64_t group = old->tiers[i].group;
        if (point_row(old, group) == NULL && segments_are_purged(floor, group)) {
            add_listing(w, OBJECT_FULL, group, 0, true);
        }
    }
    for (uint64_t group = old->next_group; group < floor->next_group; group++) {
        if (point_row(floor, group) == NULL) {
            add_listing(w, OBJECT_FULL, group, 0, segments_are_purged(floor, group));
        }
    }
}

/* Errors: ERR_NOMEM. */
static int add_tiered_groups(struct sweep *w, const struct point *floor)
{
    const struct backup_leader *l = w->leader;
    size_t at = 0;
    int rv = 0;

    for (size_t i = 0; i < floor->n_tiers && rv == 0; i++) {
        uint64_t group = floor->tiers[i].group;
        while (at < l->n_starts && l->starts[at].group < group) {
            at++;
        }
        bool is_known = at < l->n_starts && l->starts[at].group == group;
        if (is_known || floor->tiers[i].epoch != 0) {
            rv = add_group(w, group, is_known ? l->starts[at].offset : 0);
        }
    }
    return rv;
}

static bool may_be_partial(const struct backup_leader *l, const struct point *old, const struct point *floor)
{
    const struct metadata_erasure *e = metadata_fsm_erasure(service_metadata(l->service));

    for (const ErasureRound *r = e->rounds; r < e->rounds + e->n_rounds; r++) {
        if (r->id > e->bucket.id && r->renewed_point != 0 && r->renewed_point <= floor->self.name.point) {
            return false; /* an erasure waits for this deletion */
        }
    }
    return old != NULL && l->base != NULL && old->self.name.point == l->swept && floor->rows[0].since <= l->swept &&
           floor->next_group - old->next_group <= NEW_GROUPS_MAX && l->partial_sweeps < PARTIAL_SWEEPS_MAX &&
           env_now_ms(l->service->env) - l->whole_sweep_ms < WHOLE_SWEEP_MS;
}

/* Takes @floor. Points are listed last, because they lead to the other objects. */
static void begin_listings(struct task *t, struct point *floor, uint64_t first_needed)
{
    struct sweep *w = t->state;
    const struct point *old = w->leader->floor;

    w->previous = w->leader->floor;
    w->is_whole = !may_be_partial(w->leader, old, floor);
    w->leader->floor = floor;
    w->first_needed = first_needed;
    size_t groups = w->is_whole ? 1 : floor->n_rows + old->n_rows + old->n_tiers + floor->next_group - old->next_group;
    uint64_t first = w->is_whole ? 0 : backup_first_needed(old);

    w->listings = task_alloc(t, groups + 2, sizeof *w->listings);
    if (w->listings == NULL) {
        return;
    }
    add_listing(w, OBJECT_PACK, 0, first, false);
    if (w->is_whole) {
        add_listing(w, OBJECT_FULL, ALL_GROUPS, 0, true);
    } else {
        add_changed_groups(w, old, floor);
    }
    add_listing(w, OBJECT_POINT, 0, first, false);
    if (!w->is_whole && add_tiered_groups(w, floor) != 0) {
        sweep_failed(t, err_text(ERR_NOMEM));
        return;
    }
    list_page(t);
}

static void floor_read(struct task *t, struct source_read *read, int status)
{
    struct sweep *w = t->state;

    if (status == 0 && memcmp(read->point->self.footer_sha256, w->floor.footer_sha256, SHA256_SIZE) != 0) {
        status = ERR_CORRUPT;
        source_describe(&w->leader->source, &w->floor.name, "was replaced by another one", read->req.errmsg);
    }
    if (status != 0) {
        sweep_failed(t, read->req.errmsg);
        return;
    }
    struct point *floor = read->point;
    read->point = NULL;
    begin_listings(t, floor, backup_first_needed(floor));
}

/* ---- the task ---------------------------------------------------------------------------------------------------- */

static void sweep_init(struct task *t)
{
    struct sweep *w = t->state;

    w->leader = backup_leader_find(t->service);
    w->deleted_before = w->leader->deleted;
    if (w->leader->base == NULL) {
        struct point *draft = w->leader->unwritten.draft;
        w->leader->unwritten.draft = NULL;
        w->floor = draft->self;
        begin_listings(t, draft, backup_begin(w->leader));
        return;
    }
    w->floor = *backup_floor(w->leader);
    source_read_point(&w->leader->source, backup_read(t, &w->read, floor_read), &w->floor.name, object_size(&w->floor));
}

static void sweep_stop(struct task *t)
{
    struct sweep *w = t->state;

    source_cancel(&w->read.read);
    segment_inventory_free(&w->inventory);
    free(w->groups);
    point_free(w->previous);
}

static void sweep_check(const struct task *t)
{
    const struct sweep *w = t->state;
    const struct point *floor = w->leader->floor;

    assert(w->leader == backup_leader_find(t->service) && w->floor.name.point > w->leader->swept);
    assert(w->n_unused == 0 || (floor != NULL && floor->self.name.point == w->floor.name.point));
    assert(w->n_unused <= BUCKET_PAGE_MAX && w->next_group <= w->n_groups);
}

/* Copying years of segments may take longer than backup.delete.delay.ms, so a restore from this backup stops it. */
bool backup_is_being_restored(const struct backup_leader *l)
{
    return restore_job_reads(metadata_fsm_restore_job(service_metadata(l->service)), backup_cluster(l));
}

bool backup_sweep_is_due(const struct backup_leader *l)
{
    bool has_work =
        l->base != NULL ? backup_floor(l)->name.point > l->swept : l->unwritten.draft != NULL && backup_is_resetting(l);

    return has_work && !backup_is_being_restored(l);
}

void backup_sweep(struct task *t)
{
    static const struct task_kind kind = {sizeof(struct sweep), sweep_init, sweep_stop, .check = sweep_check};

    if (backup_sweep_is_due(backup_leader_find(t->service))) {
        (void)task_spawn(t, &kind, NULL);
    }
}
