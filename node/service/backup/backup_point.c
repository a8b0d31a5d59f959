/* The last steps of a run: commit PointTaken, have the shards upload their packs, and write the point's object. */
#include <stdio.h>
#include <stdlib.h>

#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/backup/backup_internal.h"
#include "node/service/backup/backup_rules.h"

#define FAILING CAIRN__NATIVE__BACKUP_STATE__BACKUP_FAILING
#define PROPOSE_TIMEOUT_MS 10000
#define UPLOAD_LEAST_MS 5000 /* packs get an interval, or this time */
#define ASK_AGAIN_MS 200     /* after a question that got no answer */

static void out_of_memory(struct backup_leader *l)
{
    backup_run_failed(l, FAILING, "%s", err_text(ERR_NOMEM));
}

/* ---- the object -------------------------------------------------------------------------------------------------- */

static void written(struct bucket_request *request, int status)
{
    struct backup_leader *l = container_of(request, struct backup_leader, request);

    if (status != 0) {
        backup_run_failed(l, FAILING, "%s", request->errmsg);
    } else {
        backup_run_succeeded(l);
    }
}

static void write_point(struct backup_leader *l)
{
    struct point *point = l->run.draft;
    char name[OBJECT_NAME_SIZE];
    struct buf *buf;
    int rv;

    point->complete = true;
    for (size_t i = 0; i < point->n_rows; i++) {
        point->complete = point->complete && !point->rows[i].stale;
    }
    backup_tiers_finish(l);
    backup_point_expire(point, l->base, backup_config(l, CLUSTER_CONFIG_BACKUP_RETENTION_MS),
                        backup_config(l, CLUSTER_CONFIG_BACKUP_DELETE_DELAY_MS));
    if (l->missing.n == 0 && l->checked_age_ms > point->expiry.checked_age_ms) {
        point->expiry.checked_age_ms = l->checked_age_ms;
    }
    rv = point_encode(backup_cluster(l), point, &buf);
    if (rv != 0) {
        backup_run_failed(l, FAILING, "cannot encode the restore point: %s", err_text(rv));
        return;
    }
    bucket_put(l->bucket, &l->request, object_name_format(backup_cluster(l), &point->self.name, name), buf, buf->data,
               object_size(&point->self), written);
    buf_release(buf);
}

/* ---- results ----------------------------------------------------------------------------------------------------- */

static size_t row_number(const struct point *point, uint64_t group)
{
    const struct point_row *row = point_row(point, group);

    return row == NULL ? SIZE_MAX : (size_t)(row - point->rows);
}

static bool rows_fit(const struct backup_run *run, uint32_t member, const BackupAnswer *answer)
{
    for (size_t i = 0; i < answer->n_rows; i++) {
        size_t at = row_number(run->draft, answer->rows[i]->group);
        struct point_row row;
        if (at == SIZE_MAX || run->owners[at] != member + 1) {
            return false;
        }
        row = run->draft->rows[at];
        if (!backup_row_advance(run->draft, &row, answer->rows[i])) {
            return false;
        }
    }
    return true;
}

/* A point has all of a shard's result or none of it, because rows must agree with the packs. */
static void take_result(struct backup_run *run, uint32_t member, const BackupAnswer *answer)
{
    struct point *point = run->draft;
    struct object_ref *packs = realloc(point->packs, (point->n_packs + answer->n_packs + 1) * sizeof *packs);

    if (packs == NULL) {
        return;
    }
    point->packs = packs;
    for (size_t i = 0; i < answer->n_packs; i++) {
        struct object_ref *pack = &packs[point->n_packs + i];
        if (!object_ref_decode(answer->packs[i], OBJECT_PACK, pack) || pack->name.point != point->self.name.point) {
            return;
        }
    }
    if (!rows_fit(run, member, answer)) {
        return;
    }
    point->n_packs += answer->n_packs;
    for (size_t i = 0; i < answer->n_rows; i++) {
        (void)backup_row_advance(point, &point->rows[row_number(point, answer->rows[i]->group)], answer->rows[i]);
    }
}

static void poll_members(struct timer *timer);

static void upload_answered(void *owner, uint32_t tag, BackupAnswer *answer)
{
    struct backup_leader *l = owner;
    struct backup_member *member = &l->members[tag];

    member->asked = false;
    backup_member_note_stats(member, answer);
    if (answer == NULL) {
        member->active = env_now_ms(l->service->env) < l->run.upload_until_ms &&
                         (member->node == service_self(l->service) || service_node_alive(l->service, member->node));
    } else {
        member->has_order = true;
        member->active = answer->error == 0 && !answer->done;
    }
    if (answer != NULL && answer->error != 0) {
        snprintf(member->error, sizeof member->error, "%s", answer->text);
        member->stats.last_error_ms = service_wall_ms(l->service);
    } else if (answer != NULL && answer->done) {
        take_result(&l->run, tag, answer);
    }
    backup_continue(l, poll_members, answer == NULL ? ASK_AGAIN_MS : 0);
    message_free(answer);
}

/* ---- orders ------------------------------------------------------------------------------------------------------ */

static Cairn__Backup__OrderRow *order_row(const struct backup_leader *l, const struct point_row *row,
                                          Cairn__Backup__OrderRow *out)
{
    const struct point *point = l->run.draft;

    cairn__backup__order_row__init(out);
    out->group = row->group;
    out->index = row->index;
    out->term = row->term;
    out->copy_min = backup_row_copy_min(row);
    out->wants_copy = backup_row_wants_copy(point, row, backup_config(l, CLUSTER_CONFIG_BACKUP_FULL_INTERVAL_MS),
                                            (uint64_t)backup_config(l, CLUSTER_CONFIG_BACKUP_FULL_AFTER_BYTES));
    out->is_new = row->since > point->rows[0].since;
    return out;
}

/* @rows, @order->rows and @order->excluded have room for the member's groups, and one more. */
static void fill_order(struct backup_leader *l, uint32_t member, Cairn__Backup__Order *order,
                       Cairn__Backup__OrderRow *rows)
{
    const BackupAnswer *reported = l->members[member].reported;
    const struct backup_run *run = &l->run;

    order->location = &l->location;
    order->cluster = (ProtobufCBinaryData){sizeof(struct uuid), (uint8_t *)(uintptr_t)backup_cluster(l)->bytes};
    order->point = run->draft->self.name.point;
    order->metadata_index = run->metadata_index;
    order->object_bytes = (uint32_t)backup_config(l, CLUSTER_CONFIG_BACKUP_OBJECT_BYTES);
    order->full_after_bytes = (uint64_t)backup_config(l, CLUSTER_CONFIG_BACKUP_FULL_AFTER_BYTES);
    order->full_bytes_per_s = (uint64_t)backup_config(l, CLUSTER_CONFIG_BACKUP_FULL_RATE);
    for (size_t i = 0; i <= reported->n_groups; i++) {
        uint64_t group = i < reported->n_groups ? reported->groups[i] : METADATA_GROUP;
        size_t at = row_number(run->draft, group);
        if (at == SIZE_MAX) {
            order->excluded[order->n_excluded++] = group;
        } else if (run->owners[at] == member + 1) {
            order->rows[order->n_rows] = order_row(l, &run->draft->rows[at], &rows[order->n_rows]);
            order->n_rows++;
        }
    }
}

static void ask_to_upload(struct backup_leader *l, uint32_t i)
{
    struct backup_member *member = &l->members[i];
    size_t room = member->has_order ? 1 : member->reported->n_groups + 1;
    Cairn__Backup__OrderRow *rows = calloc(room, sizeof *rows);
    Cairn__Backup__Order order = CAIRN__BACKUP__ORDER__INIT;
    BackupAsk ask = CAIRN__BACKUP__ASK__INIT;

    order.rows = (Cairn__Backup__OrderRow **)calloc(room, sizeof(void *));
    order.excluded = calloc(room, sizeof *order.excluded);
    if (!member->has_order && rows != NULL && order.rows != NULL && order.excluded != NULL) {
        fill_order(l, i, &order, rows);
        ask.order = &order; /* without it, the shard answers with an error */
    }
    ask.step = BACKUP_STEP(UPLOAD);
    ask.shard = member->shard;
    ask.attempt = l->run.attempt;
    ask.stop = env_now_ms(l->service->env) >= l->run.upload_until_ms;
    member->asked = true;
    backup_ask(l->feature, member->node, &ask, upload_answered, l, i);
    free((void *)order.rows);
    free(order.excluded);
    free(rows);
}

static void poll_members(struct timer *timer)
{
    struct backup_leader *l = container_of(timer, struct backup_leader, timer);
    bool waits = false;

    for (uint32_t i = 0; i < l->n_members; i++) {
        waits = waits || l->members[i].active;
        if (l->members[i].active && !l->members[i].asked) {
            ask_to_upload(l, i);
        }
    }
    if (!waits) {
        write_point(l);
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
    const struct point *base = l->run.claimed == 0 ? l->base : NULL; /* another cluster's groups are not ours */

    point->rows[point->n_rows++] = backup_row_inherit(point, base, METADATA_GROUP, false);
    metadata_for_each_partition (p, service_metadata(l->service)) {
        bool coordinator = metadata_is_coordinator(p->group);
        if (coordinator || !p->topic->rules.without_backup) {
            bool empty = coordinator ? l->run.new_coordinators : p->group >= l->run.new_groups;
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
            size_t at = row_number(l->run.draft, member->reported->groups[k]);
            if (at != SIZE_MAX && !restore_job_imports(service_metadata(l->service), member->reported->groups[k])) {
                l->run.owners[at] = i + 1;
            }
        }
        if (member->node == service_self(l->service) && member->shard == 0) {
            l->run.owners[0] = i + 1;
        }
    }
}

/* The metadata's index is chosen last, so that it has every topic and schema that the other groups use. */
static void draft_point(struct backup_leader *l, uint64_t number)
{
    const struct metadata_fsm *m = service_metadata(l->service);
    size_t room = 1 + METADATA_COORDINATORS_MAX + (size_t)metadata_fsm_partition_count(m);
    uint64_t interval_ms = (uint64_t)backup_config(l, CLUSTER_CONFIG_BACKUP_INTERVAL_MS);
    struct backup_run *run = &l->run;
    struct point *point = run->draft;

    point->rows = calloc(room, sizeof *point->rows);
    run->owners = calloc(room, sizeof *run->owners);
    if (point->rows == NULL || run->owners == NULL) {
        out_of_memory(l);
        return;
    }
    point->self.name.point = number;
    point->time_ms = service_wall_ms(l->service);
    point->cluster_version = metadata_fsm_version(m);
    point->commits = run->commits;
    point->n_commits = run->n_commits;
    run->commits = NULL;
    backup_point_follow(point, l->base);
    add_rows(l, point);
    assign_rows(l);
    if (backup_tiers_draft(l) != 0) {
        out_of_memory(l);
        return;
    }
    run->metadata_index = metadata_fsm_index(m);
    run->upload_until_ms =
        env_now_ms(l->service->env) + (interval_ms > UPLOAD_LEAST_MS ? interval_ms : UPLOAD_LEAST_MS);
    backup_continue(l, poll_members, 0);
}

static void taken(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct backup_feature *f = container_of(proposal, struct backup_feature, proposal);
    struct backup_leader *l = f->leader;

    f->proposing = false;
    if (l == NULL || !l->running) {
        return; /* its leadership has ended */
    }
    if (error != 0) {
        backup_run_failed(l, FAILING, "the metadata group has not committed the restore point: %s",
                          reply != NULL && reply->text[0] != '\0' ? reply->text : err_text(error));
        return;
    }
    draft_point(l, (uint64_t)reply->value);
}

void backup_point_begin(struct backup_leader *l)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__PointTaken body = CAIRN__COMMAND__POINT_TAKEN__INIT;
    const struct point *base = l->base;
    struct backup_run *run = &l->run;

    run->draft = calloc(1, sizeof *run->draft);
    if (run->draft == NULL) {
        out_of_memory(l);
        return;
    }
    run->draft->self.name = (struct object_name){.kind = OBJECT_POINT, .id = env_random(l->service->env)};
    body.id = run->draft->self.name.id;
    body.after = metadata_backup_newest(&run->known).number;
    body.claimed = run->claimed;
    if (base != NULL) {
        body.base_point = base->self.name.point;
        body.base_id = base->self.name.id;
        body.complete = base->complete ? body.base_point : base->expiry.complete.name.point;
        body.complete_ms = base->complete ? base->time_ms : base->expiry.complete_ms;
    }
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_POINT_TAKEN;
    command.point_taken = &body;
    l->feature->proposal = (struct cluster_proposal){.done = taken, .timeout_ms = PROPOSE_TIMEOUT_MS};
    l->feature->proposing = true;
    cluster_propose(l->service->cluster, &command, &l->feature->proposal);
}
