/* The first step of a run: find the point to continue from, and make sure that no other cluster writes under this id.
 * It comes before the pause, so nothing is paused while the bucket is down. */
#include <stdlib.h>

#include "node/service/backup/backup_internal.h"
#include "proto/base/mutant.h"

#define FAILING CAIRN__NATIVE__BACKUP_STATE__BACKUP_FAILING
#define UNCLAIMED CAIRN__NATIVE__BACKUP_STATE__BACKUP_UNCLAIMED

static bool is_found(const struct found_point *listed)
{
    return listed->name.point != 0;
}

static bool is_point(const struct object_name *name, struct backup_point_id id)
{
    return name->point == id.number && name->id == id.id;
}

/* ---- reading the base -------------------------------------------------------------------------------------------- */

static void continue_from(struct backup_leader *l, struct point *base)
{
    if (base != l->base) {
        point_free(l->base);
        l->base = base;
    }
    backup_rounds_begin(l);
}

static void read_chosen(struct backup_leader *l);

static void chosen_read(struct bucket_request *request, int status)
{
    struct backup_leader *l = container_of(request, struct backup_leader, request);
    struct backup_run *run = &l->run;
    struct point *point = NULL;

    if (status != 0) {
        backup_run_failed(l, FAILING, "%s", request->errmsg);
        return;
    }
    status = point_decode(backup_cluster(l), &run->chosen.name, request->result->data, run->chosen.size, &point);
    buf_release(request->result);
    if (status == 0) {
        continue_from(l, point);
    } else if (++run->read_tries < BACKUP_READ_TRIES) {
        read_chosen(l);
    } else if (run->claims && status != ERR_NOMEM) {
        run->claimed = run->newest.name.point;
        continue_from(l, NULL);
    } else {
        backup_run_failed(l, FAILING,
                          "the newest restore point %s cannot be read: %s. \"cairn bucket claim\" begins a new backup",
                          request->name, err_text(status));
    }
}

static void read_chosen(struct backup_leader *l)
{
    struct found_point *chosen = &l->run.chosen;
    char name[OBJECT_NAME_SIZE];

    if (!is_found(chosen)) {
        continue_from(l, NULL);
    } else if (l->base != NULL && object_name_compare(&l->base->self.name, &chosen->name) == 0) {
        continue_from(l, l->base);
    } else if (chosen->size < OBJECT_TRAILER_SIZE || chosen->size > OBJECT_SIZE_MAX) {
        l->request.result = buf_new(NULL, 1);
        object_name_format(backup_cluster(l), &chosen->name, l->request.name);
        chosen->size = 0; /* which is refused like any damaged point */
        chosen_read(&l->request, l->request.result == NULL ? ERR_NOMEM : 0);
    } else {
        bucket_get(l->bucket, &l->request, object_name_format(backup_cluster(l), &chosen->name, name), 0, chosen->size,
                   chosen_read);
    }
}

/* Only the newest point that was taken, or its base, can be continued. So a point that a later one has named as its
 * base stays on the chain, and one that arrives after its successor was taken never gets there. */
static void choose(struct backup_leader *l)
{
    struct backup_run *run = &l->run;
    char name[OBJECT_NAME_SIZE];

    if (is_found(&run->foreign) && !run->claims && !MUTANT(CLONE_IS_NOT_NOTICED)) {
        backup_run_failed(l, UNCLAIMED,
                          "%s/%s is not a restore point of this cluster. A clone writes to the bucket, or the metadata "
                          "was recovered. If no other cluster uses it, run \"cairn bucket claim\"",
                          bucket_url(l->bucket), object_name_format(backup_cluster(l), &run->foreign.name, name));
        return;
    }
    if (is_found(&run->foreign) && run->claims) {
        run->chosen = run->newest;
        run->claimed = run->newest.name.point;
    } else if (is_found(&run->own)) {
        run->chosen = run->own;
    } else if (!is_found(&run->base) && run->known.base.number != 0 && is_found(&run->newest)) {
        run->chosen = run->newest; /* a copy of the bucket that lacks the last points: the earlier ones stay usable */
        run->claimed = run->newest.name.point;
    } else {
        run->chosen = run->base;
        run->claimed = run->known.claimed;
    }
    read_chosen(l);
}

/* ---- the listing ------------------------------------------------------------------------------------------------- */

static void classify(struct backup_run *run, const struct found_point *listed)
{
    const struct metadata_backup *known = &run->known;
    bool is_known = listed->name.point <= known->claimed;

    for (uint32_t i = 0; i < known->n_taken; i++) {
        is_known = is_known || is_point(&listed->name, known->taken[i]);
    }
    if (is_point(&listed->name, known->base)) {
        run->base = *listed;
    } else if (is_point(&listed->name, metadata_backup_newest(known))) {
        run->own = *listed;
    } else if (!is_known) {
        run->foreign = *listed;
    }
    run->newest = *listed;
}

static void list_after(struct backup_leader *l, const char *after);

static void listed(struct bucket_request *request, int status)
{
    struct backup_leader *l = container_of(request, struct backup_leader, request);
    struct backup_run *run = &l->run;

    if (status != 0) {
        backup_run_failed(l, FAILING, "%s", request->errmsg);
        return;
    }
    for (size_t i = 0; i < request->n_objects; i++) {
        struct found_point point = {.size = request->objects[i].size};
        struct uuid cluster;
        if (object_name_parse(request->objects[i].name, &cluster, &point.name)) {
            classify(run, &point);
        }
    }
    if (request->more && request->n_objects > 0) {
        list_after(l, request->objects[request->n_objects - 1].name);
    } else if (!run->lists_all && !is_found(&run->base) && !is_found(&run->own)) {
        run->lists_all = true; /* it is another bucket, whose older points may be anybody's */
        run->known.claimed = 0;
        list_after(l, "");
    } else {
        choose(l);
    }
}

static void list_after(struct backup_leader *l, const char *after)
{
    char folder[OBJECT_NAME_SIZE];

    bucket_list(l->bucket, &l->request, object_folder_format(backup_cluster(l), OBJECT_POINT, folder), after, false,
                listed);
}

void backup_chain_begin(struct backup_leader *l)
{
    struct backup_run *run = &l->run;
    struct object_name before = {.kind = OBJECT_POINT, .id = UINT64_MAX};
    char name[OBJECT_NAME_SIZE];

    run->known = *metadata_fsm_backup(service_metadata(l->service));
    run->lists_all = run->known.base.number == 0;
    before.point = run->known.base.number - 1;
    list_after(l, run->lists_all ? "" : object_name_format(backup_cluster(l), &before, name));
}
