/* The first step of a run: find the point to continue from, and make sure that no other cluster writes under this id.
 * It comes before the pause, so nothing is paused while the bucket is down. */
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "node/service/backup/backup_internal.h"
#include "proto/base/mutant.h"

static bool is_found(const struct found_point *listed)
{
    return listed->name.point != 0;
}

static bool is_point(const struct object_name *name, struct backup_point_id id)
{
    return name->point == id.number && name->id == id.id;
}

/* ---- reading the base -------------------------------------------------------------------------------------------- */

static void set_base(struct backup_leader *l, struct point *base)
{
    if (l->base != NULL && (base == NULL || l->run->claimed != 0)) { /* they work on the previous chain */
        job_restart(job_find(l->service, &backup_maintenance_job, 0));
        job_restart(job_find(l->service, &backup_verify_job, 0));
        l->missing.n = 0;
    }
    if (l->base != NULL || base != NULL) {
        backup_release_clear(l);
    }
    point_free(l->base);
    l->base = base;
    l->distrusts_base = false;
}

/* Errors, with @errmsg: those of cipher_find() and cipher_authenticate(); ERR_REFUSED it is plaintext. */
static int authenticate(const struct backup_leader *l, const struct source_read *read, char *errmsg)
{
    const struct point *point = read->point;
    struct cipher cipher;

    if (cluster_config_bucket_key(service_metadata(l->service)).fingerprint == 0) {
        return 0;
    }
    if (!encryption_is_on(&point->encryption)) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "it is not encrypted");
        return MUTANT(PLAINTEXT_BASE_TRUSTED) ? 0 : ERR_REFUSED;
    }
    (void)snprintf(errmsg, ERRMSG_SIZE, "it is forged: its HMAC does not match");
    int rv = cipher_find(service_keyring(l->service), &point->encryption, &cipher, errmsg);
    return rv != 0
               ? rv
               : cipher_authenticate(&cipher, read->bytes->data + point->self.footer_offset, point->self.footer_size);
}

/* The next point's HMAC would vouch for all rows that it inherits. A plaintext base may be the last point from before
 * bucket.key was set, or a forgery. Either way it stays on the chain, but nothing is taken from its rows. */
static void take_base(struct task *t, struct source_read *read)
{
    struct backup_leader *l = job_state(t);
    char quoted[2 * ERRMSG_SIZE];
    char why[ERRMSG_SIZE];
    int rv = authenticate(l, read, why);

    if (rv != 0 && rv != ERR_REFUSED && !l->run->claims) {
        backup_run_failed(t, BACKUP_STATE(FAILING),
                          "node %" PRIu32 " cannot authenticate the newest restore point %s: %s. To go on without it "
                          "and upload everything again, run \"cairn bucket claim\"",
                          service_self(t->service), read->req.name, why);
        return;
    }
    if (rv != 0) {
        l->run->claimed = l->run->newest.name.point;
        log_event(t->service->env->logger, LOG_WARN, "backup_base_distrusted", "point=%s text=%s", read->req.name,
                  log_quote(quoted, sizeof quoted, why));
    }
    set_base(l, read->point);
    read->point = NULL;
    l->distrusts_base = rv != 0;
}

static void base_read(struct task *t, struct source_read *read, int status)
{
    struct backup_leader *l = job_state(t);

    if (status == 0) {
        take_base(t, read);
    } else if (status != ERR_CORRUPT && status != ERR_VERSION) {
        backup_run_failed(t, BACKUP_STATE(FAILING), "%s", read->req.errmsg);
    } else if (l->run->claims) {
        l->run->claimed = l->run->newest.name.point;
        set_base(l, NULL);
    } else {
        backup_run_failed(t, BACKUP_STATE(FAILING),
                          "the newest restore point %s cannot be read: %s. \"cairn bucket claim\" begins a new backup",
                          read->req.name, err_text(status));
    }
}

/* Only the newest point that was taken, or its base, can be continued. So a point that a later one has named as its
 * base stays on the chain, and one that arrives after its successor was taken never gets there. */
static void choose_base(struct task *t)
{
    struct backup_leader *l = job_state(t);
    struct backup_run *run = t->state;
    struct found_point chosen;
    char name[OBJECT_NAME_SIZE];

    if (is_found(&run->foreign) && !run->claims && !MUTANT(CLONE_IS_NOT_NOTICED)) {
        backup_run_failed(t, BACKUP_STATE(UNCLAIMED),
                          "%s/%s is not a restore point of this cluster. A clone writes to the bucket, or the metadata "
                          "was recovered. If no other cluster uses it, run \"cairn bucket claim\"",
                          bucket_url(l->source.bucket),
                          object_name_format(backup_cluster(l), &run->foreign.name, name));
        return;
    }
    if (is_found(&run->foreign) && run->claims) {
        chosen = run->newest;
        run->claimed = run->newest.name.point;
    } else if (is_found(&run->own)) {
        chosen = run->own;
    } else if (!is_found(&run->base) && run->known.base.number != 0 && is_found(&run->newest)) {
        chosen = run->newest; /* a copy of the bucket that lacks the last points: the earlier ones stay usable */
        run->claimed = run->newest.name.point;
    } else {
        chosen = run->base;
        run->claimed = run->known.claimed;
    }
    if (run->resets && !backup_is_being_restored(l)) {
        run->begin = MAX(run->newest.name.point, metadata_backup_newest(&run->known).number) + 1;
        set_base(l, NULL);
    } else if (!is_found(&chosen)) {
        set_base(l, NULL);
    } else if (l->base == NULL || object_name_compare(&l->base->self.name, &chosen.name) != 0) {
        source_read_point(&l->source, backup_read(t, &run->read, base_read), &chosen.name, chosen.size);
    } else if (l->distrusts_base) {
        run->claimed = run->newest.name.point;
    }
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

static void list_points(struct task *t, const char *after);

static void points_listed(struct task *t, struct source_read *read, int status)
{
    const struct bucket_request *request = &read->req;
    struct backup_run *run = t->state;

    if (status != 0) {
        backup_run_failed(t, BACKUP_STATE(FAILING), "%s", request->errmsg);
        return;
    }
    for (size_t i = 0; i < request->n_objects; i++) {
        struct found_point point = {.size = request->objects[i].size};
        struct uuid cluster;
        if (object_name_parse(request->objects[i].name, &cluster, &point.name) && point.name.point >= run->begin) {
            classify(run, &point);
        }
    }
    if (request->more && request->n_objects > 0) {
        list_points(t, request->objects[request->n_objects - 1].name);
    } else if (!run->lists_all && !is_found(&run->base) && !is_found(&run->own)) {
        run->lists_all = true; /* it is another bucket, whose older points may be anybody's */
        run->known.claimed = 0;
        list_points(t, "");
    } else {
        choose_base(t);
    }
}

static void list_points(struct task *t, const char *after)
{
    struct backup_leader *l = job_state(t);
    char folder[OBJECT_NAME_SIZE];

    source_list(&l->source, backup_read(t, &l->run->read, points_listed),
                object_folder_format(backup_cluster(l), OBJECT_POINT, folder), after, false);
}

void backup_find_base(struct task *t)
{
    struct backup_leader *l = job_state(t);
    struct backup_run *run = t->state;
    struct object_name before = {.kind = OBJECT_POINT, .id = UINT64_MAX};
    char name[OBJECT_NAME_SIZE];
    char errmsg[ERRMSG_SIZE];

    if (service_bucket_key(t->service, NULL, errmsg) != 0) {
        backup_run_failed(t, BACKUP_STATE(FAILING), "on node %" PRIu32 ", %s", service_self(t->service), errmsg);
        return;
    }
    if (l->source.bucket == NULL &&
        backup_source_open(t->parent, &l->location, (struct bucket_params){0}, &l->source, errmsg) != 0) {
        backup_run_failed(t, BACKUP_STATE(FAILING), "%s", errmsg);
        return;
    }
    l->source.cluster = run->cluster = *backup_cluster(l);
    run->known = *metadata_fsm_backup(service_metadata(l->service));
    run->begin = backup_begin(l);
    run->lists_all = run->known.base.number == 0;
    before.point = run->known.base.number - 1;
    list_points(t, run->lists_all ? "" : object_name_format(backup_cluster(l), &before, name));
}
