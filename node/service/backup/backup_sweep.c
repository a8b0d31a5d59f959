/* Deletes the objects that no point from the floor on needs. No later point can need them either, so it does no harm if
 * this node was deposed, or if a DELETE arrives late. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/backup/backup_internal.h"
#include "node/service/backup/backup_rules.h"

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
    struct object_name doomed[BUCKET_PAGE_MAX];
    size_t n_doomed;
    size_t next;
    struct deletion deletions[DELETES_AT_ONCE];
};

void backup_sweep_free(struct backup_leader *l)
{
    if (l->sweep != NULL) {
        bucket_cancel(&l->sweep->request);
        for (size_t i = 0; i < DELETES_AT_ONCE; i++) {
            bucket_cancel(&l->sweep->deletions[i].request);
        }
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
static void deleted(struct bucket_request *request, int status);

static void delete_more(struct backup_sweep *w)
{
    struct backup_leader *l = w->leader;
    char name[OBJECT_NAME_SIZE];
    bool waits = false;

    for (size_t i = 0; i < DELETES_AT_ONCE; i++) {
        struct bucket_request *request = &w->deletions[i].request;
        if (!bucket_request_active(request) && w->next < w->n_doomed) {
            w->deletions[i].sweep = w;
            bucket_delete(l->bucket, request, object_name_format(backup_cluster(l), &w->doomed[w->next++], name),
                          deleted);
        }
        waits = waits || bucket_request_active(request);
    }
    if (waits) {
        return;
    }
    w->kind += w->after[0] == '\0';
    if (w->kind < sizeof kinds / sizeof *kinds) {
        list_page(w);
        return;
    }
    l->swept = w->floor.name.point;
    backup_sweep_free(l);
    backup_check_begin(l);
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
        struct object_name *name = &w->doomed[w->n_doomed];
        struct uuid cluster;
        if (!object_name_parse(request->objects[i].name, &cluster, name)) {
            continue;
        }
        if (backup_may_delete(w->leader->floor, w->first_needed, name)) {
            w->n_doomed++;
        } else if (name->kind != OBJECT_FULL) {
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

bool backup_sweep_begin(struct backup_leader *l)
{
    const struct object_ref *floor = &l->base->expiry.floor;

    l->sweep = floor->name.point > l->swept ? calloc(1, sizeof *l->sweep) : NULL;
    if (l->sweep == NULL) {
        return false;
    }
    l->sweep->leader = l;
    l->sweep->floor = *floor;
    read_floor(l->sweep);
    return true;
}
