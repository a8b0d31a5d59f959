/* The last steps of a run: commit PointTaken, have the shards upload their packs, and write the point's object. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_erasure.h"
#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/backup/backup_internal.h"
#include "node/service/backup/backup_rules.h"
#include "node/service/backup/backup_verify_job.h"
#include "proto/base/mutant.h"

#define PROPOSE_TIMEOUT_MS 10000
#define UPLOAD_LEAST_MS 5000 /* packs get an interval, or this time */
#define RETRY_MS 200         /* after a request that got no response */
#define SPREAD_PART 3        /* a busy shard reads its packs in this part of an interval */
#define HOLD_MS 60000        /* segments wait no longer for the next order */

/* ---- the object -------------------------------------------------------------------------------------------------- */

static void point_not_written(struct task *t)
{
    struct backup_leader *l = job_state(t);
    const struct backup_run *run = t->state;

    if (run->put_error == ERR_NO_SPACE) {
        backup_expire_unwritten(l);
    }
    backup_space_note_run(l, run->put_error == ERR_NO_SPACE);
    backup_run_failed(t, BACKUP_STATE(FAILING), "%s", run->put_errmsg);
    backup_start_maintenance(l);
}

/* Each failed run would otherwise take some of the space that deletion has freed. */
static void delete_next_pack(struct task *t, struct bucket_request *request, int status)
{
    const struct backup_leader *l = job_state(t);
    struct backup_run *run = t->state;
    char name[OBJECT_NAME_SIZE];

    if (status != 0 || run->draft->n_packs == 0) {
        point_not_written(t);
        return;
    }
    run->draft->n_packs--;
    object_name_format(&run->cluster, &run->draft->packs[run->draft->n_packs].name, name);
    bucket_delete(l->source.bucket, request, name, task_bucket_cb(t, &run->put, delete_next_pack));
}

static void point_written(struct task *t, struct bucket_request *request, int status)
{
    const struct backup_leader *l = job_state(t);
    struct backup_run *run = t->state;

    if (status == 0) {
        backup_run_succeeded(t);
        return;
    }
    run->put_error = status;
    memcpy(run->put_errmsg, request->errmsg, sizeof run->put_errmsg);
    if (bucket_request_was_refused(request, status) && run->draft->n_packs > 0) {
        /* A directory may have failed only to sync the point's file. */
        bucket_delete(l->source.bucket, request, request->name, task_bucket_cb(t, &run->put, delete_next_pack));
    } else {
        point_not_written(t);
    }
}

/* On a worker, because it converts and hashes a row for each partition. */
static void encode_point(void *data)
{
    struct backup_run *run = data;

    run->encode_error = point_encode(&run->cluster, run->draft, &run->cipher, &run->object);
}

static void point_encoded(struct task *t, void *data)
{
    const struct backup_leader *l = job_state(t);
    struct backup_run *run = data;
    char name[OBJECT_NAME_SIZE];

    if (run->encode_error != 0) {
        backup_run_failed(t, BACKUP_STATE(FAILING), "cannot encode the restore point: %s", err_text(run->encode_error));
        return;
    }
    bucket_put(l->source.bucket, &run->put.request, object_name_format(&run->cluster, &run->draft->self.name, name),
               run->object, run->object->data, object_size(&run->draft->self),
               task_bucket_cb(t, &run->put, point_written));
}

/* After a reset, the first point is written only when the earlier ones are gone. So a new leader knows that a backup
 * with a point has nothing left to delete. */
static void delete_earlier_points(struct task *t)
{
    struct backup_leader *l = job_state(t);

    point_free(l->unwritten.draft);
    l->unwritten.draft = l->run->draft;
    l->run->draft = NULL;
    backup_space_note_run(l, l->space.is_full);
    backup_run_failed(t, BACKUP_STATE(FAILING), "the backup was reset, and its objects are being deleted");
    backup_start_maintenance(l);
}

void backup_write_point(struct task *t)
{
    struct backup_leader *l = job_state(t);
    struct point *point = l->run->draft;

    point->complete = true;
    for (size_t i = 0; i < point->n_rows; i++) {
        point->complete = point->complete && !point->rows[i].stale;
    }
    backup_space_estimate(l);
    backup_tiers_finish(l);
    if (l->run->deletes_all) {
        delete_earlier_points(t);
        return;
    }
    backup_point_expire(point, l->base, backup_config(l, CLUSTER_CONFIG_BACKUP_RETENTION_MS),
                        backup_config(l, CLUSTER_CONFIG_BACKUP_DELETE_DELAY_MS));
    backup_keys_finish(l);
    if (l->missing.n == 0 && l->checked_age_ms > point->expiry.checked_age_ms) {
        point->expiry.checked_age_ms = l->checked_age_ms;
    }
    backup_verify_save(l->service, &point->expiry.verification);
    task_on_worker(t, encode_point, point_encoded, l->run);
}

/* ---- results ----------------------------------------------------------------------------------------------------- */

static size_t row_number(const struct point *point, uint64_t group)
{
    const struct point_row *row = point_row(point, group);

    return row == NULL ? SIZE_MAX : (size_t)(row - point->rows);
}

static bool rows_fit(const struct backup_run *run, uint32_t member, const BackupResponse *response)
{
    for (size_t i = 0; i < response->n_rows; i++) {
        size_t at = row_number(run->draft, response->rows[i]->group);
        struct point_row row;
        if (at == SIZE_MAX || run->owners[at] != member + 1) {
            return false;
        }
        row = run->draft->rows[at];
        if (!backup_row_advance(run->draft, &row, response->rows[i])) {
            return false;
        }
    }
    return true;
}

/* A point has all of a shard's result or none of it, because rows must agree with the packs. */
static void take_result(struct backup_run *run, uint32_t member, const BackupResponse *response)
{
    struct point *point = run->draft;
    struct object_ref *packs = realloc(point->packs, (point->n_packs + response->n_packs + 1) * sizeof *packs);

    if (packs == NULL) {
        return;
    }
    point->packs = packs;
    for (size_t i = 0; i < response->n_packs; i++) {
        struct object_ref *pack = &packs[point->n_packs + i];
        if (!object_ref_decode(response->packs[i], OBJECT_PACK, pack) || pack->name.point != point->self.name.point) {
            return;
        }
    }
    if (!rows_fit(run, member, response)) {
        return;
    }
    point->n_packs += response->n_packs;
    for (size_t i = 0; i < response->n_rows; i++) {
        (void)backup_row_advance(point, &point->rows[row_number(point, response->rows[i]->group)], response->rows[i]);
    }
}

static task_cb request_upload;

/* A shard responds within BACKUP_POLL_MS, and is polled until it has stored its packs. */
static void upload_responded(struct task *t, struct peer_response *r)
{
    struct backup_leader *l = job_state(t);
    struct backup_member *member = r->data;
    const BackupResponse *response = r->message;

    backup_member_note_stats(member, response);
    if (response == NULL) {
        if (env_now_ms(l->service->env) < l->run->upload_until_ms &&
            (member->node == service_self(l->service) || service_node_alive(l->service, member->node))) {
            task_sleep(t, RETRY_MS, request_upload, member);
        }
    } else if (response->error != 0) {
        snprintf(member->error, sizeof member->error, "%s", backup_error_text(response));
        member->stats.last_error_ms = service_wall_ms(l->service);
    } else if (response->done) {
        take_result(l->run, (uint32_t)(member - l->members), response);
    } else {
        member->has_order = true;
        request_upload(t, member);
    }
}

/* ---- orders ------------------------------------------------------------------------------------------------------ */

static Cairn__Backup__OrderRow *order_row(const struct backup_leader *l, const struct point_row *row,
                                          Cairn__Backup__OrderRow *out)
{
    const ErasureRound *erasure = metadata_erasure_renewing(service_metadata(l->service), true);
    const struct point *point = l->run->draft;

    cairn__backup__order_row__init(out);
    out->group = row->group;
    out->index = row->index;
    out->term = row->term;
    out->copy_min = backup_row_copy_min(row);
    out->wants_copy = backup_row_wants_copy(point, row, backup_config(l, CLUSTER_CONFIG_BACKUP_FULL_INTERVAL_MS),
                                            (uint64_t)backup_config(l, CLUSTER_CONFIG_BACKUP_FULL_AFTER_BYTES));
    out->wants_copy = out->wants_copy || (l->too_large[0] != '\0' && backup_row_shrinks_by_copy(row));
    for (size_t i = 0; i < BACKUP_EARLY_COPIES; i++) {
        out->wants_copy = out->wants_copy || l->run->early_copies[i] == row;
    }
    out->wants_copy = out->wants_copy || (row->first_pack != 0 && row->first_pack < l->reserve.copies_before);
    out->wants_copy = out->wants_copy || backup_row_has_old_key(l->run, row);
    out->wants_copy = out->wants_copy || (erasure != NULL && backup_row_first_copy(row) < erasure->first_point);
    out->is_new = row->since > point->rows[0].since;
    return out;
}

/* @rows, @order->rows and @order->excluded have room for the member's groups, and one more. */
static void fill_order(struct backup_leader *l, uint32_t member, Cairn__Backup__Order *order,
                       Cairn__Backup__OrderRow *rows)
{
    const BackupResponse *reported = l->members[member].reported;
    const struct backup_run *run = l->run;

    order->location = &l->location;
    order->cluster = (ProtobufCBinaryData){sizeof(struct uuid), (uint8_t *)(uintptr_t)backup_cluster(l)->bytes};
    order->point = run->draft->self.name.point;
    order->metadata_index = run->metadata_index;
    order->key_name = (char *)(uintptr_t)run->cipher.encryption.key.name;
    order->key_fingerprint = run->cipher.encryption.key.fingerprint;
    order->object_bytes = (uint32_t)backup_config(l, CLUSTER_CONFIG_BACKUP_OBJECT_BYTES);
    order->full_after_bytes = (uint64_t)backup_config(l, CLUSTER_CONFIG_BACKUP_FULL_AFTER_BYTES);
    order->full_bytes_per_s = (uint64_t)backup_config(l, CLUSTER_CONFIG_BACKUP_FULL_RATE);
    order->hold_segments_ms = run->holds_segments ? HOLD_MS : 0;
    order->spread_ms = run->is_awaited || run->holds_segments
                           ? 0
                           : (uint32_t)backup_config(l, CLUSTER_CONFIG_BACKUP_INTERVAL_MS) / SPREAD_PART;
    for (size_t i = 0; i <= reported->n_groups; i++) {
        uint64_t group = i < reported->n_groups ? reported->groups[i] : METADATA_GROUP;
        size_t at = row_number(run->draft, group);
        if (at == SIZE_MAX || run->deletes_all) {
            order->excluded[order->n_excluded++] = group;
        } else if (run->owners[at] == member + 1) {
            order->rows[order->n_rows] = order_row(l, &run->draft->rows[at], &rows[order->n_rows]);
            order->n_rows++;
        }
    }
}

static void request_upload(struct task *t, void *data)
{
    struct backup_leader *l = job_state(t);
    struct backup_member *member = data;
    size_t room = member->has_order ? 1 : member->reported->n_groups + 1;
    Cairn__Backup__OrderRow *rows = calloc(room, sizeof *rows);
    Cairn__Backup__Order order = CAIRN__BACKUP__ORDER__INIT;
    BackupRequest request = CAIRN__BACKUP__ASK__INIT;

    order.rows = (Cairn__Backup__OrderRow **)calloc(room, sizeof(void *));
    order.excluded = calloc(room, sizeof *order.excluded);
    if (!member->has_order && rows != NULL && order.rows != NULL && order.excluded != NULL) {
        fill_order(l, (uint32_t)(member - l->members), &order, rows);
        request.order = &order; /* without it, the shard responds with an error */
    }
    request.step = BACKUP_STEP(UPLOAD);
    request.shard = member->shard;
    request.attempt = l->run->attempt;
    request.stop = env_now_ms(l->service->env) >= l->run->upload_until_ms;
    backup_call(t, member->node, &request, upload_responded, member);
    free((void *)order.rows);
    free(order.excluded);
    free(rows);
}

void backup_upload_packs(struct task *t)
{
    struct backup_leader *l = job_state(t);
    uint64_t interval_ms = (uint64_t)backup_config(l, CLUSTER_CONFIG_BACKUP_INTERVAL_MS);

    l->run->upload_until_ms = env_now_ms(l->service->env) + MAX(interval_ms, UPLOAD_LEAST_MS);
    l->run->holds_segments = backup_space_holds_segments(l);
    l->run->deletes_all = backup_is_resetting(l);
    for (uint32_t i = 0; i < l->n_members; i++) {
        if (l->members[i].active) {
            assert(l->members[i].reported != NULL);
            request_upload(t, &l->members[i]);
        }
    }
}

/* ---- the draft --------------------------------------------------------------------------------------------------- */

static int by_group(const void *a, const void *b)
{
    uint64_t x = ((const struct point_row *)a)->group;
    uint64_t y = ((const struct point_row *)b)->group;

    return (x > y) - (x < y);
}

static void add_rows(struct backup_leader *l, struct point *point)
{
    const struct point *base = l->run->claimed == 0 ? l->base : NULL; /* another cluster's groups are not ours */

    point->rows[point->n_rows++] = backup_row_inherit(point, base, METADATA_GROUP, false);
    metadata_for_each_partition (p, service_metadata(l->service)) {
        bool coordinator = metadata_is_coordinator(p->group);
        if (coordinator || !p->topic->rules.without_backup) {
            bool empty = coordinator ? l->run->new_coordinators : p->group >= l->run->new_groups;
            point->rows[point->n_rows++] = backup_row_inherit(point, base, p->group, empty);
        }
    }
    qsort(point->rows, point->n_rows, sizeof *point->rows, by_group);
}

/* If the leader changed during round 3, two shards may have reported a group. Either index is right. A partition that
 * is being restored stays stale, because the bucket may not have its segments yet. */
static void assign_rows(struct backup_leader *l)
{
    for (uint32_t i = 0; i < l->n_members; i++) {
        const struct backup_member *member = &l->members[i];
        for (size_t k = 0; member->active && k < member->reported->n_groups; k++) {
            size_t at = row_number(l->run->draft, member->reported->groups[k]);
            if (at != SIZE_MAX && !restore_job_imports(service_metadata(l->service), member->reported->groups[k])) {
                l->run->owners[at] = i + 1;
            }
        }
        if (member->node == service_self(l->service) && member->shard == 0) {
            l->run->owners[0] = i + 1;
        }
    }
}

/* The metadata's index is chosen last, so that it has every topic and schema that the other groups use. */
static int draft_point(struct task *t, uint64_t number)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    size_t room = 1 + METADATA_COORDINATORS_MAX + (size_t)metadata_fsm_partition_count(m);
    struct backup_leader *l = job_state(t);
    struct backup_run *run = t->state;
    struct point *point = run->draft;

    point->rows = calloc(room, sizeof *point->rows);
    run->owners = task_alloc(t, room, sizeof *run->owners);
    if (point->rows == NULL || run->owners == NULL) {
        return ERR_NOMEM;
    }
    point->self.name.point = number;
    point->time_ms = service_wall_ms(l->service);
    point->cluster_version = metadata_fsm_version(m);
    point->port_guard = run->has_guarded_port ? POINT_GUARD(SOME) : POINT_GUARD(NONE);
    point->commits = run->commits;
    point->n_commits = run->n_commits;
    run->commits = NULL;
    backup_point_follow(point, l->base);
    /* Points may have expired by this age while the bucket was full, and the clock may have been set back since. */
    point->age_ms = MAX(point->age_ms, l->unwritten.age.ms);
    if (l->base != NULL && !MUTANT(FULL_BUCKET_FORGETS_FLOOR)) {
        backup_point_raise_floor(point, backup_floor(l));
    }
    add_rows(l, point);
    assign_rows(l);
    backup_choose_early_copies(point, run->owners, run->early_copies);
    assert(point->rows[0].group == METADATA_GROUP && point->n_rows <= room);
    run->metadata_index = metadata_fsm_index(m);
    int rv = backup_keys_draft(l);
    return rv != 0 ? rv : backup_tiers_draft(l);
}

static void point_committed(struct task *t, int error, const struct metadata_reply *reply)
{
    struct backup_leader *l = job_state(t);
    char errmsg[ERRMSG_SIZE];
    struct bucket_key key;

    if (error == 0 && l->run->resets && l->base == NULL && l->run->begin != 0) {
        l->resets++;
        log_event(t->service->env->logger, LOG_WARN, "backup_reset", "first_point=%" PRIu64, l->run->begin);
    }
    if (error != 0) {
        backup_run_failed(t, BACKUP_STATE(FAILING), "the metadata group has not committed the restore point: %s",
                          reply->text[0] != '\0' ? reply->text : err_text(error));
    } else if (service_bucket_key(t->service, &key, errmsg) != 0) {
        backup_run_failed(t, BACKUP_STATE(FAILING), "on node %" PRIu32 ", %s", service_self(t->service), errmsg);
    } else if (shard_draw_cipher(t->service->env, &key, &l->run->cipher) != 0 ||
               draft_point(t, (uint64_t)reply->value) != 0) {
        backup_run_failed(t, BACKUP_STATE(FAILING), "%s", err_text(ERR_NOMEM));
    }
}

void backup_commit_point(struct task *t)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__PointTaken body = CAIRN__COMMAND__POINT_TAKEN__INIT;
    const struct point *base = ((const struct backup_leader *)job_state(t))->base;
    struct backup_release release = backup_release_next(job_state(t));
    struct backup_run *run = t->state;

    run->draft = calloc(1, sizeof *run->draft);
    if (run->draft == NULL) {
        backup_run_failed(t, BACKUP_STATE(FAILING), "%s", err_text(ERR_NOMEM));
        return;
    }
    run->draft->self.name = (struct object_name){.kind = OBJECT_POINT, .id = env_random(t->service->env)};
    body.id = run->draft->self.name.id;
    body.after = metadata_backup_newest(&run->known).number;
    body.claimed = run->claimed;
    body.floor = release.floor;
    body.begin = release.begin;
    body.bucket = release.bucket;
    if (base != NULL) {
        body.base_point = base->self.name.point;
        body.base_id = base->self.name.id;
        body.complete = base->complete ? body.base_point : base->expiry.complete.name.point;
        body.complete_ms = base->complete ? base->time_ms : base->expiry.complete_ms;
    }
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_POINT_TAKEN;
    command.point_taken = &body;
    task_propose(t, &command, PROPOSE_TIMEOUT_MS, point_committed);
}
