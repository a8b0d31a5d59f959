/* Deletes the objects that no point from the floor on needs. No later point can need them either, so it does no harm if
 * this node was deposed, or if a DELETE arrives late. The listing of the full copies also finds the groups that have
 * segments, and these are then visited one by one. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/backup/backup_internal.h"
#include "node/service/backup/backup_rules.h"
#include "node/service/backup/segment_inventory.h"
#include "node/service/backup/segment_rules.h"
#include "proto/base/mutant.h"

_Static_assert(SEGMENT_NAME_SIZE <= OBJECT_NAME_SIZE, "one array holds the names of both");

#define DELETES_AT_ONCE 4 /* fewer than the bucket's limit, so that the next point does not queue behind them */

/* Points go last: they lead to the other objects. */
static const enum object_kind kinds[] = {OBJECT_PACK, OBJECT_FULL, OBJECT_POINT};

struct deletion {
    struct bucket_request request;
    struct backup_sweep *sweep;
};

struct backup_sweep {
    struct backup_leader *leader;
    struct object_ref floor;
    uint32_t read_tries;
    uint64_t first_needed;
    struct bucket_request request; /* reads the floor, and lists */
    size_t kind;                   /* in kinds[] */
    char after[BUCKET_NAME_MAX];   /* "": the kind's listing has ended, or not begun */
    char doomed[BUCKET_PAGE_MAX][OBJECT_NAME_SIZE];
    size_t n_doomed;
    size_t next;
    uint64_t *groups; /* that have segments, and were not purged before the floor */
    size_t n_groups;
    size_t next_group;
    struct segment_inventory inventory;
    size_t next_object; /* in it */
    struct deletion deletions[DELETES_AT_ONCE];
};

void backup_sweep_free(struct backup_leader *l)
{
    if (l->sweep != NULL) {
        bucket_cancel(&l->sweep->request);
        for (size_t i = 0; i < DELETES_AT_ONCE; i++) {
            bucket_cancel(&l->sweep->deletions[i].request);
        }
        segment_inventory_close(&l->sweep->inventory);
        free(l->sweep->groups);
        free(l->sweep);
        l->sweep = NULL;
    }
}

/* It begins again after the next point. */
static void fail(struct backup_sweep *w, const char *text)
{
    struct backup_leader *l = w->leader;

    backup_note(l, "backup_deletion_failed", text);
    backup_sweep_free(l);
    backup_check_begin(l);
}

static void list_page(struct backup_sweep *w);
static void sweep_segments(struct backup_sweep *w);
static void deleted(struct bucket_request *request, int status);

static void delete_more(struct backup_sweep *w)
{
    struct backup_leader *l = w->leader;
    bool waits = false;

    for (size_t i = 0; i < DELETES_AT_ONCE; i++) {
        struct bucket_request *request = &w->deletions[i].request;
        if (!bucket_request_active(request) && w->next < w->n_doomed) {
            w->deletions[i].sweep = w;
            bucket_delete(l->bucket, request, w->doomed[w->next++], deleted);
        }
        waits = waits || bucket_request_active(request);
    }
    if (waits) {
        return;
    }
    w->kind += w->after[0] == '\0';
    if (w->kind < sizeof kinds / sizeof *kinds) {
        list_page(w);
    } else {
        sweep_segments(w);
    }
}

static void deleted(struct bucket_request *request, int status)
{
    struct backup_sweep *w = container_of(request, struct deletion, request)->sweep;

    if (status != 0) {
        fail(w, request->errmsg);
        return;
    }
    w->leader->deleted++;
    delete_more(w);
}

/* ---- segments ---------------------------------------------------------------------------------------------------- */

/* NULL: the bucket is being claimed, or was after the floor. Its group ids may then mean other partitions. */
static const struct point *newest_after_floor(const struct backup_leader *l)
{
    bool continues = l->base != NULL && l->run.claimed == 0 &&
                     (l->base->rows[0].since <= l->floor->self.name.point || MUTANT(DELETE_SEGMENTS_ACROSS_CLAIM));

    return continues ? l->base : NULL;
}

/* Errors: ERR_NOMEM. */
static int note_segment(struct backup_sweep *w, const char *name, uint64_t group)
{
    if (newest_after_floor(w->leader) == NULL || (w->n_groups > 0 && w->groups[w->n_groups - 1] == group)) {
        return 0;
    }
    if (segments_are_purged(w->leader->floor, group)) {
        snprintf(w->doomed[w->n_doomed++], sizeof w->doomed[0], "%s", name);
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

/* A partition without a leader keeps its segments until the next floor. */
static void inventory_taken(struct segment_inventory *inventory, int status)
{
    struct backup_sweep *w = container_of(inventory, struct backup_sweep, inventory);

    if (status != 0 && status != ERR_NOT_LEADER) {
        fail(w, inventory->request.errmsg);
        return;
    }
    w->next_object = status == 0 ? 0 : inventory->n_objects;
    sweep_segments(w);
}

static void sweep_segments(struct backup_sweep *w)
{
    const struct segment_inventory *inventory = &w->inventory;
    struct backup_leader *l = w->leader;
    const struct point *newest = newest_after_floor(l);

    w->n_doomed = w->next = 0;
    while (newest != NULL && w->next_object < inventory->n_objects && w->n_doomed < BUCKET_PAGE_MAX) {
        const struct segment_name *name = &inventory->objects[w->next_object++].name;
        if (segment_may_be_deleted(l->floor, newest, inventory, name)) {
            segment_name_format(backup_cluster(l), inventory->group, name, w->doomed[w->n_doomed++]);
        }
    }
    if (w->n_doomed > 0) {
        delete_more(w);
    } else if (w->next_group < w->n_groups) {
        segment_inventory_take(&w->inventory, l->service, l->bucket, w->groups[w->next_group++], INVENTORY_FINDS_UNUSED,
                               inventory_taken);
    } else {
        l->swept = w->floor.name.point;
        backup_sweep_free(l);
        backup_check_begin(l);
    }
}

/* ---- the listing ------------------------------------------------------------------------------------------------- */

static void listed(struct bucket_request *request, int status)
{
    struct backup_sweep *w = container_of(request, struct backup_sweep, request);
    bool more = request->more && request->n_objects > 0;

    if (status != 0) {
        fail(w, request->errmsg);
        return;
    }
    w->n_doomed = w->next = 0;
    for (size_t i = 0; i < request->n_objects && i < BUCKET_PAGE_MAX; i++) {
        const char *text = request->objects[i].name;
        struct segment_name segment;
        struct object_name name;
        struct uuid cluster;
        uint64_t group;
        if (segment_name_parse(text, &cluster, &group, &segment) && note_segment(w, text, group) != 0) {
            fail(w, err_text(ERR_NOMEM));
            return;
        }
        if (!object_name_parse(text, &cluster, &name)) {
            continue;
        }
        if (backup_may_delete(w->leader->floor, w->first_needed, &name)) {
            object_name_format(backup_cluster(w->leader), &name, w->doomed[w->n_doomed++]);
        } else if (name.kind != OBJECT_FULL) {
            more = false; /* the rest is newer */
        }
    }
    snprintf(w->after, sizeof w->after, "%s", more ? request->objects[request->n_objects - 1].name : "");
    delete_more(w);
}

static void list_page(struct backup_sweep *w)
{
    char folder[OBJECT_NAME_SIZE];

    bucket_list(w->leader->bucket, &w->request, object_folder_format(backup_cluster(w->leader), kinds[w->kind], folder),
                w->after, false, listed);
}

static void read_floor(struct backup_sweep *w);

static void floor_read(struct bucket_request *request, int status)
{
    struct backup_sweep *w = container_of(request, struct backup_sweep, request);
    struct backup_leader *l = w->leader;
    char text[BUCKET_ERRMSG_SIZE];
    struct point *floor;

    if (status != 0) {
        fail(w, request->errmsg);
        return;
    }
    status = point_decode(backup_cluster(l), &w->floor.name, request->result->data, object_size(&w->floor), &floor);
    buf_release(request->result);
    if (status == 0 && memcmp(floor->self.footer_sha256, w->floor.footer_sha256, SHA256_SIZE) == 0) {
        point_free(l->floor);
        l->floor = floor;
        w->first_needed = backup_first_needed(floor);
        list_page(w);
        return;
    }
    point_free(floor);
    if (++w->read_tries < BACKUP_READ_TRIES) {
        read_floor(w);
        return;
    }
    snprintf(text, sizeof text, "%s cannot be read: %s", request->name, err_text(status != 0 ? status : ERR_CORRUPT));
    fail(w, text);
}

static void read_floor(struct backup_sweep *w)
{
    char name[OBJECT_NAME_SIZE];

    bucket_get(w->leader->bucket, &w->request, object_name_format(backup_cluster(w->leader), &w->floor.name, name), 0,
               object_size(&w->floor), floor_read);
}

/* Copying years of segments may take longer than backup.delete.delay.ms. */
static bool restores_own_backup(const struct backup_leader *l)
{
    const struct restore_job *job = metadata_fsm_restore_job(service_metadata(l->service));

    return job != NULL && job->phase < RESTORE_READY &&
           memcmp(job->spec->cluster.data, backup_cluster(l)->bytes, sizeof(struct uuid)) == 0;
}

bool backup_sweep_begin(struct backup_leader *l)
{
    const struct object_ref *floor = &l->base->expiry.floor;

    l->sweep = floor->name.point > l->swept && !restores_own_backup(l) ? calloc(1, sizeof *l->sweep) : NULL;
    if (l->sweep == NULL) {
        return false;
    }
    l->sweep->leader = l;
    l->sweep->floor = *floor;
    read_floor(l->sweep);
    return true;
}
