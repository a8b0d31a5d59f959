/* The call Backup: any node passes it to the metadata leader, which answers from its memory. */
#include <stdlib.h>
#include <string.h>

#include "node/service/backup/backup_internal.h"

#define STALE_NAMED 100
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
    st->response.oldest = base->oldest;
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
            backup_count_requests(l->bucket, node);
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
    r->now_ms = service_wall_ms(l->service);
    r->leader = service_self(l->service);
    r->leader_term = l->term;
    r->runs_ended = l->runs_ended;
    r->ticket = l->runs_ended + l->running + 1;
    r->last_error = l->error;
    r->last_error_ms = l->error_ms;
    r->pause_last_ms = l->pause_last_ms;
    r->pause_max_ms = l->pause_max_ms;
    r->attempts_void = l->attempts_void;
    r->objects_deleted = l->deleted;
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
}

Cairn__Native__BackupResponse *service_backup_status(struct service *s)
{
    struct status *st = s->backup->leader != NULL ? malloc(sizeof *st) : NULL;

    if (st == NULL) {
        return NULL;
    }
    describe(s->backup->leader, st);
    return &st->response;
}

void backup_status_serve(struct backup_feature *f, uint32_t node, uint64_t id, Cairn__Native__BackupAction action)
{
    BackupAnswer answer = CAIRN__BACKUP__ANSWER__INIT;
    struct status *st;

    backup_leader_follow(f);
    st = f->leader != NULL ? malloc(sizeof *st) : NULL;
    if (st != NULL) {
        if (action != CAIRN__NATIVE__BACKUP_ACTION__BACKUP_STATUS) {
            backup_leader_want(f->leader, action == CAIRN__NATIVE__BACKUP_ACTION__BACKUP_CLAIM);
        }
        describe(f->leader, st);
        answer.response = &st->response;
    }
    backup_reply(f, node, id, &answer);
    free(st);
}

/* ---- on the client's node ---------------------------------------------------------------------------------------- */

static void answered(void *owner, uint32_t tag, BackupAnswer *answer)
{
    struct service_backup *call = owner;

    if (answer == NULL || answer->response == NULL) {
        call->done(call, ERR_LEADER_NOT_READY, NO_LEADER, NULL);
    } else {
        call->done(call, 0, "", answer->response);
    }
    message_free(answer);
}

void service_backup(struct service *s, const struct service_context *ctx, struct service_backup *call)
{
    Cairn__Native__BackupResponse off = CAIRN__NATIVE__BACKUP_RESPONSE__INIT;
    uint32_t leader = service_controller(s, NULL);
    BackupAsk ask = CAIRN__BACKUP__ASK__INIT;

    service_enter(ctx);
    off.now_ms = service_wall_ms(s);
    ask.step = BACKUP_STEP(CALL);
    ask.action = call->action;
    if (cluster_config_text(service_metadata(s), CLUSTER_CONFIG_BUCKET_URL)[0] != '\0') {
        if (leader == 0) {
            answered(call, 0, NULL);
        } else {
            backup_ask(s->backup, leader, &ask, answered, call, 0);
        }
    } else if (call->action == CAIRN__NATIVE__BACKUP_ACTION__BACKUP_STATUS) {
        call->done(call, 0, "", &off);
    } else {
        call->done(call, ERR_INVALID_CONFIG,
                   "backups are off: choose a bucket with \"cairn config set bucket.url=URL\"", NULL);
    }
}
