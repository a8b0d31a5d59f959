/* The periodic check for missing objects. It follows the chain back to the first point that is needed and lists each
 * one's packs, then lists the full copies of the newest point and of the floor, and last the segments of each tiered
 * partition. A group that has lost a pack or a copy gets a new full copy, so later points can be restored again. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/backup/backup_internal.h"
#include "node/service/backup/backup_rules.h"
#include "node/service/backup/segment_inventory.h"

struct backup_check {
    struct backup_leader *leader;
    struct bucket_request request;
    int64_t age_ms;
    uint64_t first_needed;
    struct object_ref next; /* the point to read */
    uint32_t read_tries;
    bool in_floor;  /* the copies of the newest point are checked */
    uint64_t group; /* the next one whose copy or segments are checked */
    /* What the present listing must find: the packs of @point, or the parts up to @copy. */
    struct point *point;
    struct object_name copy;
    uint32_t next_part;
    char prefix[OBJECT_NAME_SIZE];
    struct segment_inventory inventory;
    struct backup_missing missing;
};

void backup_check_free(struct backup_leader *l)
{
    if (l->check != NULL) {
        bucket_cancel(&l->check->request);
        segment_inventory_close(&l->check->inventory);
        point_free(l->check->point);
        free(l->check);
        l->check = NULL;
    }
}

static void fail(struct backup_check *c, const char *text)
{
    backup_note(c->leader, "backup_check_failed", text);
    backup_check_free(c->leader);
}

static void finish(struct backup_check *c)
{
    struct backup_leader *l = c->leader;

    l->missing = c->missing;
    l->checked_age_ms = c->age_ms;
    l->checked_ms = service_wall_ms(l->service);
    if (c->missing.n > 0) {
        log_event(l->service->env->logger, LOG_ERROR, "backup_objects_missing", "count=%" PRIu64 " first=%s",
                  c->missing.n, c->missing.names[0]);
    }
    backup_check_free(l);
}

/* ---- what is missing --------------------------------------------------------------------------------------------- */

static void renew_rows(struct point *point, const struct object_name *lost)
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

static void count_missing(struct backup_check *c, const char *name)
{
    if (c->missing.n < BACKUP_MISSING_NAMED) {
        snprintf(c->missing.names[c->missing.n], sizeof c->missing.names[0], "%s", name);
    }
    c->missing.n++;
}

static void note_missing(struct backup_check *c, const struct object_name *name)
{
    char text[OBJECT_NAME_SIZE];

    count_missing(c, object_name_format(backup_cluster(c->leader), name, text));
    renew_rows(c->leader->base, name);
    renew_rows(c->leader->run.draft, name);
}

/* Lists the objects whose names begin like that of @name, without its last number. */
static void list_like(struct backup_check *c, const struct object_name *name, bucket_cb cb)
{
    object_name_format(backup_cluster(c->leader), name, c->prefix);
    strrchr(c->prefix, '-')[1] = '\0';
    bucket_list(c->leader->bucket, &c->request, c->prefix, "", false, cb);
}

/* False: the listing has ended. */
static bool list_more(struct backup_check *c, bucket_cb cb)
{
    const struct bucket_request *request = &c->request;

    if (!request->more || request->n_objects == 0) {
        return false;
    }
    bucket_list(c->leader->bucket, &c->request, c->prefix, request->objects[request->n_objects - 1].name, false, cb);
    return true;
}

/* ---- segments ---------------------------------------------------------------------------------------------------- */

static void next_partition(struct backup_check *c);

/* A partition without a leader is left for the next check. */
static void inventory_taken(struct segment_inventory *inventory, int status)
{
    struct backup_check *c = container_of(inventory, struct backup_check, inventory);
    char name[SEGMENT_NAME_SIZE];

    if (status != 0 && status != ERR_NOT_LEADER) {
        fail(c, inventory->request.errmsg);
        return;
    }
    for (size_t i = 0; status == 0 && i < inventory->n_segments; i++) {
        const struct segment_ref *ref = &inventory->segments[i].ref;
        if (!segment_inventory_has_object(inventory, ref)) {
            count_missing(c, segment_name_format(backup_cluster(c->leader), inventory->group, &ref->name, name));
        }
    }
    next_partition(c);
}

static void next_partition(struct backup_check *c)
{
    struct backup_leader *l = c->leader;

    for (size_t i = 0; l->base != NULL && i < l->base->n_tiers; i++) {
        const struct point_tier *tier = &l->base->tiers[i];
        if (tier->group >= c->group && tier->last_id != 0 &&
            !restore_job_imports(service_metadata(l->service), tier->group)) {
            c->group = tier->group + 1;
            segment_inventory_take(&c->inventory, l->service, l->bucket, tier->group, INVENTORY_FINDS_MISSING,
                                   inventory_taken);
            return;
        }
    }
    finish(c);
}

/* ---- full copies ------------------------------------------------------------------------------------------------- */

static void next_copy(struct backup_check *c);

static void expect_parts_below(struct backup_check *c, uint32_t end)
{
    struct object_name part = c->copy;

    for (part.part = c->next_part; part.part < end; part.part++) {
        note_missing(c, &part);
    }
    c->next_part = end;
}

static void parts_listed(struct bucket_request *request, int status)
{
    struct backup_check *c = container_of(request, struct backup_check, request);

    if (status != 0) {
        fail(c, request->errmsg);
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
    if (!list_more(c, parts_listed)) {
        expect_parts_below(c, c->copy.part + 1);
        next_copy(c);
    }
}

/* The newest point changes meanwhile, so the position is a group id. NULL: there is no further copy. */
static const struct point_row *row_with_copy(const struct backup_check *c, const struct point *point)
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

static void next_copy(struct backup_check *c)
{
    const struct point_row *row = c->in_floor ? NULL : row_with_copy(c, c->leader->base);

    if (row == NULL) {
        c->group = c->in_floor ? c->group : 0;
        c->in_floor = true;
        row = row_with_copy(c, c->leader->floor);
    }
    if (row == NULL) {
        c->group = 0;
        next_partition(c);
        return;
    }
    c->group = row->group + 1;
    c->copy = row->copy.last_part.name;
    c->next_part = 0;
    list_like(c, &c->copy, parts_listed);
}

/* ---- points and packs -------------------------------------------------------------------------------------------- */

static void next_point(struct backup_check *c);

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

static void packs_listed(struct bucket_request *request, int status)
{
    struct backup_check *c = container_of(request, struct backup_check, request);

    if (status != 0) {
        fail(c, request->errmsg);
        return;
    }
    for (size_t i = 0; i < request->n_objects; i++) {
        cross_off(c->point, &request->objects[i]);
    }
    if (list_more(c, packs_listed)) {
        return;
    }
    for (size_t i = 0; i < c->point->n_packs; i++) {
        note_missing(c, &c->point->packs[i].name);
    }
    next_point(c);
}

static int decode_footer(struct backup_check *c, struct buf *bytes)
{
    Cairn__Bucket__Footer *footer;
    int rv = object_footer_read(backup_cluster(c->leader), &c->next, bytes->data, &footer);

    if (rv == 0) {
        rv = point_from_footer(&c->next, footer, &c->point);
    }
    object_footer_free(footer);
    buf_release(bytes);
    return rv;
}

static void footer_read(struct bucket_request *request, int status)
{
    struct backup_check *c = container_of(request, struct backup_check, request);

    if (status != 0 && status != ERR_NOT_FOUND && status != ERR_TORN) {
        fail(c, request->errmsg);
        return;
    }
    if (status == 0 && decode_footer(c, request->result) == 0) {
        c->next = c->point->previous;
        c->read_tries = 0;
        list_like(c, &(struct object_name){.kind = OBJECT_PACK, .point = c->point->self.name.point}, packs_listed);
    } else if (++c->read_tries < BACKUP_READ_TRIES) {
        next_point(c);
    } else {
        note_missing(c, &c->next.name); /* nothing leads to the older ones */
        next_copy(c);
    }
}

static void next_point(struct backup_check *c)
{
    char name[OBJECT_NAME_SIZE];

    point_free(c->point);
    c->point = NULL;
    if (c->next.name.point == 0 || c->next.name.point < c->first_needed) {
        next_copy(c);
        return;
    }
    bucket_get(c->leader->bucket, &c->request, object_name_format(backup_cluster(c->leader), &c->next.name, name),
               c->next.footer_offset, c->next.footer_size, footer_read);
}

/* While objects are missing, the check is repeated as often as deletion runs, and by each new leader. */
static bool is_due(const struct backup_leader *l)
{
    int64_t wait_ms = backup_config(l, CLUSTER_CONFIG_BACKUP_CHECK_INTERVAL_MS);
    int64_t delay_ms = backup_config(l, CLUSTER_CONFIG_BACKUP_DELETE_DELAY_MS);
    int64_t last_ms = l->base->expiry.checked_age_ms;

    if (l->missing.n > 0 && delay_ms < wait_ms) {
        wait_ms = delay_ms;
    }
    return l->base->age_ms - (l->checked_age_ms > last_ms ? l->checked_age_ms : last_ms) >= wait_ms;
}

void backup_check_begin(struct backup_leader *l)
{
    const struct point *base = l->base;
    uint64_t floor = base == NULL ? 0 : base->expiry.floor.name.point;

    l->check = base != NULL && is_due(l) ? calloc(1, sizeof *l->check) : NULL;
    if (l->check == NULL) {
        return;
    }
    if (l->floor != NULL && l->floor->self.name.point != floor) {
        point_free(l->floor); /* the new one could not be read, and an earlier leader may have deleted by it */
        l->floor = NULL;
    }
    l->check->leader = l;
    l->check->age_ms = base->age_ms;
    l->check->first_needed = l->floor != NULL ? backup_first_needed(l->floor) : floor;
    l->check->next = base->self;
    next_point(l->check);
}
