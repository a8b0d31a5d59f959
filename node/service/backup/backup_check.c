/* The periodic check for missing objects. It follows the chain back to the first point that is needed and lists each
 * one's packs, then lists the full copies of the newest point and of the floor, and last the segments of each tiered
 * partition. A group that has lost a pack or a copy gets a new full copy, so later points can be restored again. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/backup/backup_internal.h"
#include "node/service/backup/backup_rules.h"
#include "node/service/backup/segment_inventory.h"

struct check {
    struct backup_leader *leader;
    struct backup_read read;
    int64_t age_ms;
    uint64_t first_needed;
    struct object_ref next; /* the point to read */
    bool in_floor;          /* the copies of the newest point are checked */
    uint64_t group;         /* the next one whose copy or segments are checked */
    /* What the present listing must find: the packs of @point, or the parts up to @copy. */
    struct point *point;
    struct object_name copy;
    uint32_t next_part;
    char prefix[OBJECT_NAME_SIZE];
    struct segment_inventory inventory;
    struct backup_missing missing;
};

static void check_failed(struct task *t, const char *text)
{
    backup_report_error(t, "backup_check_failed", text);
    task_finish(t);
}

static void publish_result(struct task *t)
{
    const struct check *c = t->state;
    struct backup_leader *l = c->leader;

    l->missing = c->missing;
    l->checked_age_ms = c->age_ms;
    l->checked_ms = service_wall_ms(l->service);
    if (c->missing.n > 0) {
        log_event(l->service->env->logger, LOG_ERROR, "backup_objects_missing", "count=%" PRIu64 " first=%s",
                  c->missing.n, c->missing.names[0]);
    }
    task_finish(t);
}

/* ---- what is missing --------------------------------------------------------------------------------------------- */

static void count_missing(struct check *c, const char *name)
{
    if (c->missing.n < BACKUP_MISSING_NAMED) {
        snprintf(c->missing.names[c->missing.n], sizeof c->missing.names[0], "%s", name);
    }
    c->missing.n++;
}

static void note_missing(struct check *c, const struct object_name *name)
{
    char text[OBJECT_NAME_SIZE];

    count_missing(c, object_name_format(backup_cluster(c->leader), name, text));
    backup_renew_rows(c->leader->base, name);
}

/* Lists the objects whose names begin like that of @name, without its last number. */
static void list_like(struct task *t, const struct object_name *name, backup_read_cb *cb)
{
    struct check *c = t->state;

    object_name_format(backup_cluster(c->leader), name, c->prefix);
    strrchr(c->prefix, '-')[1] = '\0';
    source_list(&c->leader->source, backup_read(t, &c->read, cb), c->prefix, "", false);
}

/* False: the listing has ended. */
static bool list_more(struct task *t, const struct bucket_request *page, backup_read_cb *cb)
{
    struct check *c = t->state;

    if (!page->more || page->n_objects == 0) {
        return false;
    }
    source_list(&c->leader->source, backup_read(t, &c->read, cb), c->prefix, page->objects[page->n_objects - 1].name,
                false);
    return true;
}

/* ---- segments ---------------------------------------------------------------------------------------------------- */

static task_hook next_partition;

/* A partition without a leader is left for the next check. */
static void inventory_taken(struct task *t, struct segment_inventory *inventory, int status)
{
    struct check *c = t->state;
    char name[SEGMENT_NAME_SIZE];

    if (status != 0 && status != ERR_NOT_LEADER) {
        check_failed(t, inventory->listing.request.errmsg);
        return;
    }
    for (size_t i = 0; status == 0 && i < inventory->n_segments; i++) {
        const struct segment_ref *ref = &inventory->segments[i].ref;
        if (!segment_inventory_has_object(inventory, ref)) {
            count_missing(c, segment_name_format(backup_cluster(c->leader), inventory->group, &ref->name, name));
        }
    }
    next_partition(t);
}

static void next_partition(struct task *t)
{
    struct check *c = t->state;
    struct backup_leader *l = c->leader;

    for (size_t i = 0; l->base != NULL && i < l->base->n_tiers; i++) {
        const struct point_tier *tier = &l->base->tiers[i];
        if (tier->group >= c->group && tier->last_id != 0 &&
            !restore_job_lacks_segments(service_metadata(l->service), tier->group)) {
            c->group = tier->group + 1;
            segment_inventory_take(t, &c->inventory, l->source.bucket, tier->group, INVENTORY_FINDS_MISSING,
                                   inventory_taken);
            return;
        }
    }
    publish_result(t);
}

/* ---- full copies ------------------------------------------------------------------------------------------------- */

static task_hook next_copy;

static void expect_parts_below(struct check *c, uint32_t end)
{
    struct object_name part = c->copy;

    for (part.part = c->next_part; part.part < end; part.part++) {
        note_missing(c, &part);
    }
    c->next_part = end;
}

static void parts_listed(struct task *t, struct source_read *read, int status)
{
    const struct bucket_request *request = &read->req;
    struct check *c = t->state;

    if (status != 0) {
        check_failed(t, request->errmsg);
        return;
    }
    for (size_t i = 0; i < request->n_objects; i++) {
        struct object_name name;
        struct uuid cluster;
        if (object_name_parse(request->objects[i].name, &cluster, &name) && name.part <= c->copy.part) {
            expect_parts_below(c, name.part);
            c->next_part++;
        }
    }
    if (!list_more(t, request, parts_listed)) {
        expect_parts_below(c, c->copy.part + 1);
        next_copy(t);
    }
}

/* The newest point changes meanwhile, so the position is a group id. NULL: there is no further copy. */
static const struct point_row *row_with_copy(const struct check *c, const struct point *point)
{
    for (size_t i = 0; point != NULL && i < point->n_rows; i++) {
        const struct point_row *row = &point->rows[i];
        const struct point_row *newest;
        if (row->group < c->group || row->copy.index == 0) {
            continue;
        }
        newest = c->in_floor && c->leader->base != NULL ? point_row(c->leader->base, row->group) : NULL;
        if (newest == NULL || object_name_compare(&newest->copy.last_part.name, &row->copy.last_part.name) != 0) {
            return row;
        }
    }
    return NULL;
}

static void next_copy(struct task *t)
{
    struct check *c = t->state;
    const struct point_row *row = c->in_floor ? NULL : row_with_copy(c, c->leader->base);

    if (row == NULL) {
        c->group = c->in_floor ? c->group : 0;
        c->in_floor = true;
        row = row_with_copy(c, c->leader->floor);
    }
    if (row == NULL) {
        c->group = 0;
        next_partition(t);
        return;
    }
    c->group = row->group + 1;
    c->copy = row->copy.last_part.name;
    c->next_part = 0;
    list_like(t, &c->copy, parts_listed);
}

/* ---- points and packs -------------------------------------------------------------------------------------------- */

static task_hook next_point;

static void cross_off(struct point *point, const struct bucket_object *object)
{
    struct object_name name;
    struct uuid cluster;

    if (!object_name_parse(object->name, &cluster, &name)) {
        return;
    }
    for (size_t i = 0; i < point->n_packs; i++) {
        if (point->packs[i].name.id == name.id && object_size(&point->packs[i]) == object->size) {
            point->packs[i] = point->packs[--point->n_packs];
            return;
        }
    }
}

static void packs_listed(struct task *t, struct source_read *read, int status)
{
    const struct bucket_request *request = &read->req;
    struct check *c = t->state;

    if (status != 0) {
        check_failed(t, request->errmsg);
        return;
    }
    for (size_t i = 0; i < request->n_objects; i++) {
        cross_off(c->point, &request->objects[i]);
    }
    if (list_more(t, request, packs_listed)) {
        return;
    }
    for (size_t i = 0; i < c->point->n_packs; i++) {
        note_missing(c, &c->point->packs[i].name);
    }
    next_point(t);
}

static void footer_read(struct task *t, struct source_read *read, int status)
{
    struct check *c = t->state;

    if (status == ERR_NOT_FOUND || status == ERR_CORRUPT || status == ERR_VERSION) {
        note_missing(c, &c->next.name); /* nothing leads to the older ones */
        next_copy(t);
    } else if (status != 0) {
        check_failed(t, read->req.errmsg);
    } else if (point_from_footer(&c->next, read->footer, &c->point) != 0) {
        check_failed(t, err_text(ERR_NOMEM));
    } else {
        c->next = c->point->previous;
        list_like(t, &(struct object_name){.kind = OBJECT_PACK, .point = c->point->self.name.point}, packs_listed);
    }
}

static void next_point(struct task *t)
{
    struct check *c = t->state;

    point_free(c->point);
    c->point = NULL;
    if (c->next.name.point == 0 || c->next.name.point < c->first_needed) {
        next_copy(t);
        return;
    }
    source_read_footer(&c->leader->source, backup_read(t, &c->read, footer_read), &c->next);
}

/* ---- the task ---------------------------------------------------------------------------------------------------- */

static void check_init(struct task *t)
{
    struct backup_leader *l = backup_leader_find(t->service);
    uint64_t floor = backup_floor(l)->name.point;
    struct check *c = t->state;

    if (l->floor != NULL && l->floor->self.name.point != floor) {
        point_free(l->floor); /* the new one could not be read, and an earlier leader may have deleted by it */
        l->floor = NULL;
    }
    c->leader = l;
    l->check_wanted = false;
    c->age_ms = l->base->age_ms;
    c->first_needed = l->floor != NULL ? backup_first_needed(l->floor) : floor;
    c->next = l->base->self;
    source_read_footer(&l->source, backup_read(t, &c->read, footer_read), &c->next);
}

static void check_stop(struct task *t)
{
    struct check *c = t->state;

    source_cancel(&c->read.read);
    segment_inventory_free(&c->inventory);
    point_free(c->point);
}

static void progress_check(const struct task *t)
{
    const struct check *c = t->state;

    assert(c->leader == backup_leader_find(t->service));
    assert(c->point == NULL || !c->in_floor); /* packs come before copies */
}

/* While objects are missing, the check is repeated as often as deletion runs, and by each new leader. */
bool backup_check_is_due(const struct backup_leader *l)
{
    int64_t wait_ms = backup_config(l, CLUSTER_CONFIG_BACKUP_CHECK_INTERVAL_MS);

    if (l->missing.n > 0) {
        wait_ms = MIN(wait_ms, backup_config(l, CLUSTER_CONFIG_BACKUP_DELETE_DELAY_MS));
    }
    return l->base != NULL &&
           (l->check_wanted || l->base->age_ms - MAX(l->checked_age_ms, l->base->expiry.checked_age_ms) >= wait_ms);
}

void backup_check(struct task *t)
{
    static const struct task_kind kind = {sizeof(struct check), check_init, check_stop, .check = progress_check};

    if (backup_check_is_due(backup_leader_find(t->service))) {
        (void)task_spawn(t, &kind, NULL);
    }
}
