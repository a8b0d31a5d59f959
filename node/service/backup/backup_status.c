/* The call Backup: any node passes it to the metadata leader, which responds from its memory. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/backup/backup_internal.h"
#include "node/service/backup/backup_verify_job.h"
#include "node/service/backup/key_survey.h"

#define STALE_NAMED 100
#define SETTLE_MS 10
#define NO_LEADER "the metadata group has no leader that answers: run \"cairn cluster check\""

/* ---- on the metadata leader -------------------------------------------------------------------------------------- */

struct status {
    Cairn__Native__BackupResponse response; /* first */
    struct named_point {
        Cairn__Native__BackupPoint point;
        char name[OBJECT_NAME_SIZE];
    } newest, complete;
    Cairn__Native__BackupStaleGroup stale[STALE_NAMED];
    Cairn__Native__BackupStaleGroup *stale_list[STALE_NAMED];
    Cairn__Native__BackupNode nodes[METADATA_NODES_MAX];
    Cairn__Native__BackupNode *node_list[METADATA_NODES_MAX];
    char missing[BACKUP_MISSING_NAMED][OBJECT_NAME_SIZE];
    char *missing_list[BACKUP_MISSING_NAMED];
    char *unreadable_list[BACKUP_UNREADABLE_NAMED];
};

static Cairn__Native__BackupPoint *describe_point(const struct backup_leader *l, const struct object_name *name,
                                                  int64_t time_ms, bool complete, struct named_point *out)
{
    cairn__native__backup_point__init(&out->point);
    out->point.number = name->point;
    out->point.time_ms = time_ms;
    out->point.complete = complete;
    if (name->kind == OBJECT_POINT) {
        object_name_format(backup_cluster(l), name, out->name);
        out->point.name = out->name;
    }
    return name->point != 0 ? &out->point : NULL;
}

static void describe_points(const struct backup_leader *l, struct status *st)
{
    const struct metadata_backup *known = metadata_fsm_backup(service_metadata(l->service));
    const struct point *base = l->base;

    if (base == NULL) { /* this leader has not read the bucket */
        st->response.newest_complete =
            describe_point(l, &(struct object_name){.point = known->complete}, known->complete_ms, true, &st->complete);
        return;
    }
    st->response.newest = describe_point(l, &base->self.name, base->time_ms, base->complete, &st->newest);
    st->response.newest_complete =
        base->complete ? st->response.newest
                       : describe_point(l, &base->expiry.complete.name, base->expiry.complete_ms, true, &st->complete);
    st->response.oldest = MAX(base->oldest, backup_floor(l)->name.point);
    st->response.groups = (uint32_t)base->n_rows;
}

static void describe_stale(const struct backup_leader *l, struct status *st)
{
    Cairn__Native__BackupResponse *r = &st->response;

    r->stale = st->stale_list;
    for (size_t i = 0; l->base != NULL && i < l->base->n_rows; i++) {
        const struct point_row *row = &l->base->rows[i];
        const struct metadata_partition *p;
        Cairn__Native__BackupStaleGroup *out;
        r->stale_groups += row->stale;
        if (!row->stale || r->n_stale == STALE_NAMED) {
            continue;
        }
        out = r->stale[r->n_stale] = &st->stale[r->n_stale];
        r->n_stale++;
        cairn__native__backup_stale_group__init(out);
        out->group = row->group;
        out->fresh_ms = row->fresh_ms;
        out->has_data = row->index > 0;
        p = metadata_fsm_partition_of_group(service_metadata(l->service), row->group);
        if (p != NULL && !metadata_is_coordinator(row->group)) {
            out->topic = p->topic->name;
            out->partition = p->partition;
        }
    }
}

static void add_member(Cairn__Native__BackupNode *node, struct backup_member *member)
{
    const Cairn__Native__BackupNode *shard = &member->stats;

    node->puts += shard->puts;
    node->other_requests += shard->other_requests;
    node->errors += shard->errors;
    node->bytes_written += shard->bytes_written;
    node->bytes_waiting += shard->bytes_waiting;
    node->copies_waiting += shard->copies_waiting;
    node->bucket_full = node->bucket_full || shard->bucket_full;
    node->copies_needed += shard->copies_needed;
    if (shard->last_error_ms > node->last_error_ms) {
        node->last_error = member->error;
        node->last_error_ms = shard->last_error_ms;
    }
}

static void describe_nodes(struct backup_leader *l, struct status *st)
{
    const struct metadata_fsm *m = service_metadata(l->service);
    Cairn__Native__BackupResponse *r = &st->response;

    r->nodes = st->node_list;
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        Cairn__Native__BackupNode *node = r->nodes[r->n_nodes++] = &st->nodes[i];
        cairn__native__backup_node__init(node);
        node->node = metadata_fsm_node_at(m, i)->node;
        if (node->node == r->leader) {
            backup_count_requests(l->source.bucket, node);
        }
        for (uint32_t k = 0; k < l->n_members; k++) {
            if (l->members[k].node == node->node) {
                add_member(node, &l->members[k]);
            }
        }
    }
}

static void describe(struct backup_leader *l, struct status *st)
{
    Cairn__Native__BackupResponse *r = &st->response;

    cairn__native__backup_response__init(r);
    r->state = l->state;
    r->url = l->location.url;
    r->key = (char *)(uintptr_t)cluster_config_text(service_metadata(l->service), CLUSTER_CONFIG_BUCKET_KEY);
    r->now_ms = service_wall_ms(l->service);
    r->leader = service_self(l->service);
    r->leader_term = l->job->term;
    r->runs_ended = l->runs_ended;
    r->ticket = l->runs_ended + (l->run != NULL) + 1;
    r->last_error = l->error;
    r->too_large = l->too_large;
    r->origin_needed_until_ms = backup_origin_needed_until_ms(l);
    r->last_error_ms = l->error_ms;
    r->pause_last_ms = l->pause_last_ms;
    r->pause_max_ms = l->pause_max_ms;
    r->attempts_void = l->attempts_void;
    list_for_each (pos, metadata_fsm_topics(service_metadata(l->service))) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        r->mirrored_topics += topic_follows(&t->mirroring) && !t->rules.without_backup;
    }
    r->objects_deleted = l->deleted;
    r->bucket_full = l->space.is_full;
    r->cannot_free_space = backup_space_cannot_be_freed(l);
    r->reserve_bytes = l->reserve.objects * BACKUP_RESERVE_OBJECT_BYTES;
    r->resets = l->resets;
    r->checked_ms = l->checked_ms;
    r->missing_objects = l->missing.n;
    r->missing = st->missing_list;
    for (size_t i = 0; i < l->missing.n && i < BACKUP_MISSING_NAMED; i++) {
        memcpy(st->missing[i], l->missing.names[i], sizeof st->missing[i]);
        r->missing[r->n_missing++] = st->missing[i];
    }
    describe_points(l, st);
    describe_stale(l, st);
    describe_nodes(l, st);
    backup_verify_describe(l->service, l->base, r, st->unreadable_list);
}

Cairn__Native__BackupResponse *service_backup_status(struct service *s)
{
    struct backup_leader *l = backup_leader_find(s);
    struct status *st = l != NULL ? malloc(sizeof *st) : NULL;

    if (st == NULL) {
        return NULL;
    }
    describe(l, st);
    return &st->response;
}

struct backup_progress service_backup_progress(struct service *s)
{
    const struct backup_leader *l = backup_leader_find(s);
    const struct job *maintenance = job_find(s, &backup_maintenance_job, 0);

    if (l == NULL || !backup_leader_is_settled(s)) {
        return (struct backup_progress){0};
    }
    struct backup_progress progress = {.swept_point = l->swept_whole};
    /* After a claim, the base has another cluster's rows. */
    if (l->state == BACKUP_STATE(RUNNING) && (l->run == NULL || l->run->claimed == 0)) {
        progress.newest = l->base;
    }
    if (backup_is_being_restored(l)) {
        progress.problem = "nothing is deleted while the cluster restores from it";
    } else if (l->job->status.failures > 0 || (maintenance != NULL && maintenance->status.failures > 0)) {
        progress.problem = l->error;
    }
    return progress;
}

/* NULL: it may be reset. */
static const char *reset_refusal(const struct backup_leader *l)
{
    if (backup_is_being_restored(l)) {
        return metadata_fsm_restore_job(service_metadata(l->service))->phase == RESTORE_FILLING
                   ? "restored topics still read their segments from this backup: enlarge the bucket so that they can "
                     "be copied, or delete and purge these topics"
                   : "this cluster is restoring from its backup: wait for that, or run \"cairn restore cancel\"";
    }
    if (l->state == BACKUP_STATE(UNCLAIMED) || !l->space.is_full) {
        return "only a backup whose bucket is full can be reset, and the last restore point did not fail for that "
               "reason: see \"cairn backup describe\"";
    }
    return NULL;
}

static void keys_surveyed(struct task *t, struct key_survey *survey)
{
    Cairn__Native__BackupResponse off = CAIRN__NATIVE__BACKUP_RESPONSE__INIT;
    Cairn__Native__BackupResponse *status = service_backup_status(t->service);
    BackupResponse response = CAIRN__BACKUP__ANSWER__INIT;

    response.response = status != NULL ? status : &off;
    backup_keys_describe(t, backup_leader_find(t->service), survey, response.response);
    if (response.response->keys == NULL) {
        response.response = NULL;
    }
    peer_respond(t, &response);
    free(status);
}

/* A request may directly follow the change of bucket.url, so it waits for the leader of the new bucket. */
void backup_handle_status(struct task *t, void *data)
{
    Cairn__Native__BackupAction action = ((const BackupRequest *)data)->action;
    struct backup_leader *l = backup_leader_find(t->service);
    BackupResponse response = CAIRN__BACKUP__ANSWER__INIT;

    if (!backup_leader_is_settled(t->service)) {
        jobs_update_soon(t->service);
        task_sleep(t, SETTLE_MS, backup_handle_status, data);
        return;
    }
    if (action == CAIRN__NATIVE__BACKUP_ACTION__BACKUP_KEYS) {
        key_survey_start(t, keys_surveyed);
        return;
    }
    if (l != NULL && action == CAIRN__NATIVE__BACKUP_ACTION__BACKUP_RESET && reset_refusal(l) != NULL) {
        response.error = ERR_REFUSED;
        response.text = (char *)(uintptr_t)reset_refusal(l);
        peer_respond(t, &response);
        return;
    }
    if (l != NULL && action != CAIRN__NATIVE__BACKUP_ACTION__BACKUP_STATUS) {
        backup_leader_want(l, action);
        backup_verify_retry(t->service);
    }
    response.response = service_backup_status(t->service);
    peer_respond(t, &response);
    free(response.response);
}

/* ---- on the client's node ---------------------------------------------------------------------------------------- */

static void forward_cancelled(struct task *t)
{
    struct service_backup *call = *(struct service_backup **)t->state;

    call->done(call, ERR_LEADER_NOT_READY, NO_LEADER, NULL);
}

static void leader_responded(struct task *t, struct peer_response *r)
{
    struct service_backup *call = *(struct service_backup **)t->state;
    const BackupResponse *response = r->message;

    if (response != NULL && response->error == ERR_REFUSED) {
        task_finish(t);
        call->done(call, ERR_REFUSED, response->text, NULL);
        return;
    }
    if (response == NULL || response->response == NULL) {
        task_cancel(t);
        return;
    }
    task_finish(t);
    call->done(call, 0, "", response->response);
}

static void forward_to_leader(struct service *s, struct service_backup *call)
{
    static const struct task_kind kind = {.size = sizeof(struct service_backup *), .cancelled = forward_cancelled};
    uint32_t leader = service_controller(s, NULL);
    struct task *t = leader != 0 ? task_new(s, &kind) : NULL;
    BackupRequest request = CAIRN__BACKUP__ASK__INIT;

    if (t == NULL) {
        call->done(call, ERR_LEADER_NOT_READY, NO_LEADER, NULL);
        return;
    }
    *(struct service_backup **)t->state = call;
    request.step = BACKUP_STEP(CALL);
    request.action = call->action;
    backup_call(t, leader, &request, leader_responded, NULL);
}

void service_backup(struct service *s, const struct service_context *ctx, struct service_backup *call)
{
    Cairn__Native__BackupResponse off = CAIRN__NATIVE__BACKUP_RESPONSE__INIT;

    service_enter(ctx);
    off.now_ms = service_wall_ms(s);
    if (backup_location(s).url[0] != '\0' || call->action == CAIRN__NATIVE__BACKUP_ACTION__BACKUP_KEYS) {
        forward_to_leader(s, call);
    } else if (call->action == CAIRN__NATIVE__BACKUP_ACTION__BACKUP_STATUS) {
        call->done(call, 0, "", &off);
    } else {
        call->done(call, ERR_INVALID_CONFIG,
                   "backups are off: choose a bucket with \"cairn config alter bucket.url=URL\"", NULL);
    }
}
