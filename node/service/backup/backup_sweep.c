/* Deletes the objects that no point from the floor on needs. No later point can need them either, so it does no harm if
 * this node was deposed, or if a DELETE arrives late. The listing of the full copies also finds the groups that have
 * segments, and these are then visited one by one. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/backup/backup_internal.h"
#include "node/service/backup/backup_rules.h"
#include "node/service/backup/segment_rules.h"
#include "proto/base/mutant.h"

_Static_assert(SEGMENT_NAME_SIZE <= OBJECT_NAME_SIZE, "one array holds the names of both");

#define DELETES_AT_ONCE 4 /* fewer than the bucket's limit, so that the next point does not queue behind them */

/* Points go last: they lead to the other objects. */
static const enum object_kind kinds[] = {OBJECT_PACK, OBJECT_FULL, OBJECT_POINT};

struct sweep {
    struct backup_leader *leader;
    struct object_ref floor;
    uint64_t first_needed;
    struct backup_read read;     /* reads the floor, and lists */
    size_t kind;                 /* in kinds[] */
    char after[BUCKET_NAME_MAX]; /* "": the kind's listing has ended, or not begun */
    char unused[BUCKET_PAGE_MAX][OBJECT_NAME_SIZE];
    size_t n_unused;
    size_t next_unused;
    uint64_t *groups; /* that have segments, and were not purged before the floor */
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
    bool continues = l->base != NULL && (l->run == NULL || l->run->claimed == 0) &&
                     (l->base->rows[0].since <= l->floor->self.name.point || MUTANT(DELETE_SEGMENTS_ACROSS_CLAIM));

    return continues ? l->base : NULL;
}

/* Errors: ERR_NOMEM. */
static int note_segment(struct sweep *w, const char *name, uint64_t group)
{
    if (newest_after_floor(w->leader) == NULL || (w->n_groups > 0 && w->groups[w->n_groups - 1] == group)) {
        return 0;
    }
    if (segments_are_purged(w->leader->floor, group)) {
        snprintf(w->unused[w->n_unused++], sizeof w->unused[0], "%s", name);
        return 0;
    }
    if ((w->n_groups & (w->n_groups - 1)) == 0) { /* the array grows in powers of two */
        uint64_t *groups = realloc(w->groups, (2 * w->n_groups + 1) * sizeof *groups);
        if (groups == NULL) {
            return ERR_NOMEM;
        }
        w->groups = groups;
    }
    w->groups[w->n_groups++] = group;
    return 0;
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
    w->next_object = status == 0 ? 0 : inventory->n_objects;
    sweep_segments(t);
}

static void sweep_segments(struct task *t)
{
    struct sweep *w = t->state;
    const struct segment_inventory *inventory = &w->inventory;
    struct backup_leader *l = w->leader;
    const struct point *newest = newest_after_floor(l);

    w->n_unused = 0;
    while (newest != NULL && w->next_object < inventory->n_objects && w->n_unused < BUCKET_PAGE_MAX) {
        const struct segment_name *name = &inventory->objects[w->next_object++].name;
        if (segment_may_be_deleted(l->floor, newest, inventory, name)) {
            segment_name_format(backup_cluster(l), inventory->group, name, w->unused[w->n_unused++]);
        }
    }
    if (w->n_unused > 0) {
        delete_unused(t, sweep_segments);
    } else if (w->next_group < w->n_groups) {
        segment_inventory_take(t, &w->inventory, l->source.bucket, w->groups[w->next_group++], INVENTORY_FINDS_UNUSED,
                               inventory_taken);
    } else {
        l->swept = w->floor.name.point;
        task_finish(t);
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
    w->kind += !more;
    delete_unused(t, w->kind < sizeof kinds / sizeof *kinds ? list_page : sweep_segments);
}

static void list_page(struct task *t)
{
    struct sweep *w = t->state;
    char folder[OBJECT_NAME_SIZE];

    source_list(&w->leader->source, backup_read(t, &w->read, page_listed),
                object_folder_format(backup_cluster(w->leader), kinds[w->kind], folder), w->after, false);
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
    point_free(w->leader->floor);
    w->leader->floor = read->point;
    read->point = NULL;
    w->first_needed = backup_first_needed(w->leader->floor);
    list_page(t);
}

/* ---- the task ---------------------------------------------------------------------------------------------------- */

static void sweep_init(struct task *t)
{
    struct sweep *w = t->state;

    w->leader = backup_leader_find(t->service);
    w->floor = w->leader->base->expiry.floor;
    source_read_point(&w->leader->source, backup_read(t, &w->read, floor_read), &w->floor.name, object_size(&w->floor));
}

static void sweep_stop(struct task *t)
{
    struct sweep *w = t->state;

    source_cancel(&w->read.read);
    segment_inventory_free(&w->inventory);
    free(w->groups);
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
bool backup_sweep_is_due(const struct backup_leader *l)
{
    const struct restore_job *job = metadata_fsm_restore_job(service_metadata(l->service));
    bool is_being_restored = job != NULL && job->phase < RESTORE_READY &&
                             memcmp(job->spec->cluster.data, backup_cluster(l)->bytes, sizeof(struct uuid)) == 0;

    return l->base != NULL && l->base->expiry.floor.name.point > l->swept && !is_being_restored;
}

void backup_sweep(struct task *t)
{
    static const struct task_kind kind = {sizeof(struct sweep), sweep_init, sweep_stop, .check = sweep_check};

    if (backup_sweep_is_due(backup_leader_find(t->service))) {
        (void)task_spawn(t, &kind, NULL);
    }
}
