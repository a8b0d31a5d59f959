/* Reads one object of the backup in each round, as fast as its budget allows, and checks it against its hashes. A pass
 * follows the chain from the newest point backwards, and then reads the segments that the partitions list. Each point
 * records how far the pass has got, so a new leader continues it. */
#include "node/service/backup/backup_verify_job.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/backup/backup_internal.h"
#include "node/service/backup/backup_rules.h"
#include "node/service/backup/segment_inventory.h"

#define HOUR_MS 3600000.0
#define BURST_MS 600000.0  /* an unused budget is saved up for this long */
#define PAUSE_INTERVALS 10 /* passes begin at most so many backup.interval.ms apart, if the budget allows */
#define OUTAGE_PAUSE_MS 5000
#define ALL_GROUPS UINT64_MAX /* as a position: the point is done */

/* An object of the backup, or else a segment. */
struct target {
    struct object_ref object;
    uint64_t group;
    struct segment_ref segment;
};

struct unreadable {
    struct target target;
    char text[BUCKET_ERRMSG_SIZE];
};

struct verification {
    struct service *service;
    struct source source; /* its own, so that points never wait for it */
    struct backup_read read;
    bool has_resumed; /* @at is from the base */
    struct point_verification at;
    struct point_verification saved; /* stays at the first problem, so that a new leader finds that again at once */
    bool has_skipped;                /* the pass has left something out */
    int64_t began_ms;                /* the last pass */
    struct point *point;             /* the last one read; NULL: @at.point is next */
    struct object_ref *queue;        /* its objects that are left; the last one is next */
    size_t n_queue;
    struct segment_inventory list; /* of the partition @at.group, ... */
    bool has_list;
    size_t next_segment;             /* ... and the position in it */
    struct segment_inventory recent; /* taken after a failure */

    struct unreadable unreadable[BACKUP_UNREADABLE_NAMED];
    size_t n_unreadable;
    size_t n_retries;    /* so many of the first ones are to be read again */
    uint64_t unnamed[2]; /* those for which there was no room, in the last pass and in this one */
    uint64_t retried_ms;
    uint64_t paused_until_ms;

    double requests; /* that the budget allows now; the last object may have overdrawn both */
    double bytes;
    uint64_t refilled_ms;
    uint64_t charged_requests;
    uint64_t charged_bytes;
    uint64_t verified_objects;
    uint64_t verified_bytes;
};

struct round {
    struct target target;
    bool is_retry;
    int status;
    bool is_needed; /* after a failure */
    Cairn__Bucket__Footer *footer;
    struct point *point;
    char text[BUCKET_ERRMSG_SIZE];
};

static struct verification *verification_find(const struct service *s)
{
    const struct job *job = job_find(s, &backup_verify_job, 0);

    return job != NULL ? job->instance->state : NULL;
}

static bool is_segment(const struct target *target)
{
    return target->object.name.kind == OBJECT_NONE;
}

static bool is_damage(int status)
{
    return status == ERR_NOT_FOUND || status == ERR_CORRUPT || status == ERR_VERSION;
}

/* Whether no leader may have deleted the object yet. Until the floor has been read, that is not known of all. */
static bool object_is_needed(const struct backup_leader *l, const struct object_name *name)
{
    uint64_t floor = backup_floor(l)->name.point;
    const struct point_row *row = name->kind == OBJECT_FULL ? point_row(l->base, name->group) : NULL;

    if (l->floor != NULL && l->floor->self.name.point == floor) {
        return !backup_may_delete(l->floor, backup_first_needed(l->floor), name);
    }
    return name->point >= floor || (row != NULL && row->copy.last_part.name.point == name->point);
}

/* Its segments may not have been copied to this cluster's folder yet. */
static bool is_pending(const struct service *s, uint64_t group)
{
    return restore_job_lacks_segments(service_metadata(s), group);
}

/* ---- when a round begins ---- */

static void refill_budget(struct verification *v, const struct backup_leader *l)
{
    double request_rate = (double)backup_config(l, CLUSTER_CONFIG_BACKUP_VERIFY_REQUESTS) / HOUR_MS;
    double byte_rate = (double)backup_config(l, CLUSTER_CONFIG_BACKUP_VERIFY_BYTES) / HOUR_MS;
    uint64_t now_ms = env_now_ms(v->service->env);
    double past_ms = v->has_resumed ? (double)(now_ms - v->refilled_ms) : BURST_MS;
    Cairn__Native__BackupNode used = CAIRN__NATIVE__BACKUP_NODE__INIT;
    uint64_t read_bytes = v->source.bucket != NULL ? bucket_stats(v->source.bucket)->bytes_read : 0;

    backup_count_requests(v->source.bucket, &used);
    v->requests -= (double)(used.other_requests - v->charged_requests);
    v->bytes -= (double)(read_bytes - v->charged_bytes);
    v->requests = MIN(v->requests + past_ms * request_rate, BURST_MS * request_rate);
    v->bytes = MIN(v->bytes + past_ms * byte_rate, BURST_MS * byte_rate);
    v->charged_requests = used.other_requests;
    v->charged_bytes = read_bytes;
    v->refilled_ms = now_ms;
}

static bool is_due(struct verification *v, const struct backup_leader *l)
{
    int64_t pause_ms = MIN(backup_config(l, CLUSTER_CONFIG_BACKUP_CHECK_INTERVAL_MS),
                           PAUSE_INTERVALS * backup_config(l, CLUSTER_CONFIG_BACKUP_INTERVAL_MS));
    uint64_t now_ms = env_now_ms(v->service->env);

    refill_budget(v, l);
    if (!v->has_resumed) {
        v->has_resumed = true;
        v->saved = v->at = l->base->expiry.verification;
        v->began_ms = v->at.verified_ms != 0 ? v->at.verified_ms : l->base->time_ms - l->base->age_ms;
    }
    /* Retries take at most half of the budget: each makes up to six requests. */
    int64_t retries_ms = (int64_t)(12 * (double)v->n_unreadable * HOUR_MS) /
                         MAX(backup_config(l, CLUSTER_CONFIG_BACKUP_VERIFY_REQUESTS), 1);
    if (v->n_retries == 0 && (int64_t)(now_ms - v->retried_ms) >= MAX(pause_ms, retries_ms)) {
        backup_verify_retry(v->service);
    }
    return v->requests > 0 && v->bytes > 0 && now_ms >= v->paused_until_ms &&
           (v->n_retries > 0 || v->at.began_ms != 0 || llabs(service_wall_ms(v->service) - v->began_ms) >= pause_ms);
}

static void schedule_round(struct job *job)
{
    const struct backup_leader *l = backup_leader_find(job->instance->service);
    bool may_run = l != NULL && l->base != NULL && l->state != BACKUP_STATE(UNCLAIMED);
    bool due = may_run && is_due(job->instance->state, l);

    job_schedule(job, due ? 0 : JOB_NEVER);
}

static void end_round(struct task *t)
{
    struct verification *v = job_state(t);

    if (v->n_unreadable == 0 && !v->has_skipped) {
        v->saved = v->at;
    }
    job_end_round(t);
    schedule_round(job_of(t));
}

/* ---- 1. the next object ---- */

static void go_to_point(struct verification *v, const struct object_ref *ref)
{
    point_free(v->point);
    v->point = NULL;
    v->n_queue = 0;
    v->at.point = *ref;
    v->at.group = 0;
    v->at.offset = 0;
    v->has_list = false;
}

static void begin_pass(struct verification *v, const struct point *base)
{
    go_to_point(v, &base->self);
    v->began_ms = v->at.began_ms = MAX(service_wall_ms(v->service), 1);
    v->has_skipped = false;
}

static void end_pass(struct verification *v)
{
    if (v->n_unreadable == 0 && !v->has_skipped) {
        v->at.verified_ms = v->at.began_ms;
    }
    v->at = (struct point_verification){.verified_ms = v->at.verified_ms};
    v->unnamed[0] = v->unnamed[1];
    v->unnamed[1] = 0;
}

static void list_taken(struct task *t, struct segment_inventory *list, int status)
{
    struct verification *v = job_state(t);

    v->has_list = true;
    v->has_skipped = v->has_skipped || status != 0;
    v->next_segment = status == 0 ? 0 : list->n_segments;
    while (v->next_segment < list->n_segments && list->segments[v->next_segment].ref.name.end <= v->at.offset) {
        v->next_segment++;
    }
    end_round(t);
}

static void choose_segment(struct task *t, const struct point *base)
{
    struct verification *v = job_state(t);
    struct round *r = t->state;

    if (v->has_list && v->next_segment < v->list.n_segments) {
        r->target = (struct target){.group = v->at.group, .segment = v->list.segments[v->next_segment].ref};
        return;
    }
    if (v->has_list) {
        v->at.group++;
        v->at.offset = 0;
        v->has_list = false;
    }
    for (size_t i = 0; i < base->n_tiers; i++) {
        const struct point_tier *tier = &base->tiers[i];
        if (tier->group < v->at.group || tier->last_id == 0) {
            continue;
        }
        if (is_pending(v->service, tier->group)) {
            v->has_skipped = true;
            continue;
        }
        v->at.offset = tier->group == v->at.group ? v->at.offset : 0;
        v->at.group = tier->group;
        segment_inventory_take(t, &v->list, NULL, tier->group, INVENTORY_LIST_ONLY, list_taken);
        return;
    }
    end_pass(v);
    end_round(t);
}

static void choose_object(struct task *t)
{
    const struct backup_leader *l = backup_leader_find(t->service);
    struct verification *v = job_state(t);
    struct round *r = t->state;

    if (v->n_retries > 0) {
        r->is_retry = true;
        r->target = v->unreadable[v->n_retries - 1].target;
        return;
    }
    if (v->at.began_ms == 0) {
        begin_pass(v, l->base);
    }
    if (v->n_queue > 0) {
        r->target.object = v->queue[v->n_queue - 1];
        return;
    }
    if (v->point != NULL) {
        v->at.point = v->point->self;
        v->at.group = ALL_GROUPS;
    }
    r->target.object = v->point != NULL ? v->point->previous : v->at.point;
    if (!is_segment(&r->target) && object_is_needed(l, &r->target.object.name)) {
        return;
    }
    if (v->at.point.name.kind != OBJECT_NONE) {
        go_to_point(v, &(struct object_ref){0});
    }
    choose_segment(t, l->base);
}

/* ---- 2. reading it ---- */

static void read_ended(struct task *t, struct source_read *read, int status)
{
    struct verification *v = job_state(t);
    struct round *r = t->state;

    if (status == 0 && read->point != NULL &&
        memcmp(read->point->self.footer_sha256, r->target.object.footer_sha256, SHA256_SIZE) != 0) {
        status = ERR_CORRUPT;
        source_describe(&v->source, &r->target.object.name, "was replaced by another one", read->req.errmsg);
    }
    r->status = status;
    r->point = read->point;
    r->footer = read->footer;
    read->point = NULL;
    read->footer = NULL;
    memcpy(r->text, read->req.errmsg, sizeof r->text);
    source_cancel(read);
}

static void read_object(struct task *t)
{
    const struct backup_leader *l = backup_leader_find(t->service);
    const struct target *target = &((struct round *)t->state)->target;
    struct verification *v = job_state(t);
    char errmsg[ERRMSG_SIZE];

    if (v->source.bucket == NULL &&
        backup_source_open(t->parent, &l->location, (struct bucket_params){0}, &v->source, errmsg) != 0) {
        job_fail(t, "%s", errmsg);
        v->paused_until_ms = env_now_ms(t->service->env) + OUTAGE_PAUSE_MS;
        end_round(t);
        return;
    }
    v->source.cluster = *backup_cluster(l);
    if (is_segment(target)) {
        source_read_segment(&v->source, backup_read(t, &v->read, read_ended), target->group, &target->segment,
                            segment_size(&target->segment));
    } else if (target->object.name.kind == OBJECT_POINT) {
        source_read_point(&v->source, backup_read(t, &v->read, read_ended), &target->object.name,
                          object_size(&target->object));
    } else {
        source_read_object(&v->source, backup_read(t, &v->read, read_ended), &target->object);
    }
}

/* ---- 3. whether a failure is the object's ---- */

static void recent_list_taken(struct task *t, struct segment_inventory *list, int status)
{
    struct verification *v = job_state(t);
    struct round *r = t->state;
    const struct segment_name *listed = segment_inventory_ending_at(list, r->target.segment.name.end);

    if (status != 0) { /* what is known stays as it is */
        r->is_needed = r->is_retry && metadata_fsm_stored_partition(service_metadata(t->service), list->group) != NULL;
        v->has_skipped = v->has_skipped || !r->is_retry;
    } else {
        r->is_needed =
            listed != NULL && listed->id == r->target.segment.name.id && !is_pending(t->service, list->group);
    }
}

/* It may have been deleted for a good reason since it was chosen. */
static void ask_if_needed(struct task *t)
{
    struct verification *v = job_state(t);
    struct round *r = t->state;

    if (is_segment(&r->target)) {
        segment_inventory_take(t, &v->recent, NULL, r->target.group, INVENTORY_LIST_ONLY, recent_list_taken);
    } else {
        r->is_needed = object_is_needed(backup_leader_find(t->service), &r->target.object.name);
    }
}

/* An outage of the whole bucket is the finding backup_failing, and says nothing about this object. */
static void bucket_probed(struct task *t, struct source_read *read, int status)
{
    struct verification *v = job_state(t);

    if (status == 0) {
        ask_if_needed(t);
        return;
    }
    job_fail(t, "%s", read->req.errmsg);
    v->paused_until_ms = env_now_ms(t->service->env) + OUTAGE_PAUSE_MS;
    end_round(t);
}

static void examine_failure(struct task *t)
{
    const struct point *base = backup_leader_find(t->service)->base;
    const struct round *r = t->state;
    struct verification *v = job_state(t);
    char name[OBJECT_NAME_SIZE];

    if (is_damage(r->status)) {
        ask_if_needed(t);
    } else if (r->status != 0) {
        source_list(&v->source, backup_read(t, &v->read, bucket_probed),
                    object_name_format(&v->source.cluster, &base->self.name, name), "", false);
    }
}

/* ---- 4. the result ---- */

static bool is_same(const struct target *a, const struct target *b)
{
    return a->object.name.kind == b->object.name.kind && a->group == b->group &&
           a->segment.name.id == b->segment.name.id && object_name_compare(&a->object.name, &b->object.name) == 0;
}

static void note_result(struct verification *v, struct backup_leader *l, const struct round *r)
{
    char quoted[2 * BUCKET_ERRMSG_SIZE];
    size_t at = 0;

    while (at < v->n_unreadable && !is_same(&v->unreadable[at].target, &r->target)) {
        at++;
    }
    if (!r->is_needed && at < v->n_unreadable) {
        v->n_unreadable--;
        v->n_retries = MIN(v->n_retries, v->n_unreadable);
        memmove(&v->unreadable[at], &v->unreadable[at + 1], (v->n_unreadable - at) * sizeof v->unreadable[0]);
    }
    if (!r->is_needed) {
        return;
    }
    if (is_damage(r->status) && !is_segment(&r->target)) {
        backup_renew_rows(l->base, &r->target.object.name);
    }
    if (at == BACKUP_UNREADABLE_NAMED) {
        v->unnamed[1]++;
        v->has_skipped = true;
        return;
    }
    if (at == v->n_unreadable) {
        v->n_unreadable++;
        l->check_wanted = l->check_wanted || (r->status == ERR_NOT_FOUND && l->missing.n == 0);
        log_event(v->service->env->logger, LOG_ERROR, "backup_object_unreadable", "text=%s",
                  log_quote(quoted, sizeof quoted, r->text));
    }
    v->unreadable[at].target = r->target;
    memcpy(v->unreadable[at].text, r->text, sizeof r->text);
}

/* False: out of memory, so the pass leaves out these objects. */
static bool make_room(struct verification *v, size_t n)
{
    struct object_ref *queue = realloc(v->queue, (v->n_queue + n + 1) * sizeof *queue);

    v->queue = queue != NULL ? queue : v->queue;
    v->has_skipped = v->has_skipped || queue == NULL;
    return queue != NULL;
}

/* A row never returns to an older copy, so a copy is new here unless the newer point has it too. */
static void take_point(struct verification *v, const struct backup_leader *l, struct point *point)
{
    struct point *newer = v->point;
    uint64_t first_group = newer != NULL ? 0 : v->at.group;
    bool has_room = make_room(v, point->n_rows + point->n_packs);

    for (size_t n = point->n_rows; has_room && n > 0 && point->rows[n - 1].group >= first_group; n--) {
        const struct object_ref *copy = &point->rows[n - 1].copy.last_part;
        const struct point_row *row = newer != NULL ? point_row(newer, point->rows[n - 1].group) : NULL;
        if (copy->name.kind != OBJECT_NONE && point->self.name.point >= backup_floor(l)->name.point &&
            (row == NULL || object_name_compare(&copy->name, &row->copy.last_part.name) != 0)) {
            v->queue[v->n_queue++] = *copy;
        }
    }
    for (size_t i = 0; has_room && first_group == 0 && i < point->n_packs; i++) {
        v->queue[v->n_queue++] = point->packs[i];
    }
    point_free(newer);
    v->point = point;
}

/* Only the last part of a full copy names others. */
static void take_parts(struct verification *v, const struct object_name *name, const Cairn__Bucket__Footer *footer)
{
    if (v->point->self.name.point == v->at.point.name.point) {
        v->at.group = name->group;
    }
    if (footer == NULL || !make_room(v, footer->n_references)) {
        return;
    }
    for (size_t i = 0; i < footer->n_references; i++) {
        v->n_queue += object_ref_decode(footer->references[i], OBJECT_FULL, &v->queue[v->n_queue]);
    }
}

static void advance(struct verification *v, const struct backup_leader *l, struct round *r)
{
    const struct object_name *name = &r->target.object.name;

    if (is_segment(&r->target)) {
        v->next_segment++;
        v->at.offset = r->target.segment.name.end;
    } else if (name->kind == OBJECT_POINT && r->status == 0) {
        take_point(v, l, r->point);
        r->point = NULL;
    } else if (name->kind == OBJECT_POINT) { /* the chain is broken, but the base knows some older points */
        v->has_skipped = v->has_skipped || r->is_needed;
        go_to_point(v, backup_point_mark_before(l->base, name->point));
    } else {
        v->n_queue--;
        v->has_skipped = v->has_skipped || (r->is_needed && r->footer == NULL && name->part > 0);
        if (name->kind == OBJECT_FULL) {
            take_parts(v, name, r->footer);
        }
    }
}

static void record_result(struct task *t)
{
    struct backup_leader *l = backup_leader_find(t->service);
    struct verification *v = job_state(t);
    struct round *r = t->state;

    if (r->status == 0) {
        v->verified_objects++;
        v->verified_bytes += is_segment(&r->target) ? segment_size(&r->target.segment) : object_size(&r->target.object);
    }
    if (r->is_retry) {
        v->n_retries -= v->n_retries > 0;
    } else {
        advance(v, l, r);
    }
    note_result(v, l, r);
    end_round(t);
}

/* ---- the job ---- */

static void verification_init(struct task *t)
{
    ((struct verification *)t->state)->service = t->service;
    job_schedule(job_of(t), JOB_NEVER);
}

static void verification_stop(struct task *t)
{
    struct verification *v = t->state;

    source_cancel(&v->read.read);
    source_close(&v->source);
}

static void verification_free(struct task *t)
{
    struct verification *v = t->state;

    source_release(&v->source);
    segment_inventory_free(&v->list);
    segment_inventory_free(&v->recent);
    point_free(v->point);
    free(v->queue);
}

static void verification_check(const struct task *t)
{
    const struct verification *v = t->state;

    assert(v->n_retries <= v->n_unreadable && v->n_unreadable <= BACKUP_UNREADABLE_NAMED);
    assert(v->n_queue == 0 || v->point != NULL);
    assert(!v->has_list || (v->at.point.name.kind == OBJECT_NONE && v->next_segment <= v->list.n_segments));
}

static void round_free(struct task *t)
{
    struct round *r = t->state;

    object_footer_free(r->footer);
    point_free(r->point);
}

/* The leader cancels this job before it drops its base. */
static void round_check(const struct task *t)
{
    const struct backup_leader *l = backup_leader_find(t->service);
    const struct round *r = t->state;

    assert(l != NULL && l->base != NULL);
    assert(!r->is_needed || r->status != 0);
}

const struct job_kind backup_verify_job = {
    .name = "backup_verify",
    .has_own_finding = true,
    .where = JOB_ON_METADATA_LEADER,
    .generation = backup_leader_generation,
    .tick = schedule_round,
    .steps = (const struct job_step[]){{"choose an object", choose_object},
                                       {"read the object", read_object},
                                       {"examine a failure", examine_failure},
                                       {"record the result", record_result},
                                       {0}},
    .pause_ms = JOB_NEVER,
    .instance = {sizeof(struct verification), verification_init, verification_stop, .free = verification_free,
                 .check = verification_check},
    .round = {sizeof(struct round), .free = round_free, .check = round_check},
};

/* ---- results ---- */

void backup_verify_save(const struct service *s, struct point_verification *progress)
{
    const struct verification *v = verification_find(s);

    if (v != NULL && v->has_resumed) {
        *progress = v->saved;
    }
}

void backup_verify_describe(const struct service *s, const struct point *base, Cairn__Native__BackupResponse *status,
                            char *texts[BACKUP_UNREADABLE_NAMED])
{
    struct verification *v = verification_find(s);

    if (v == NULL || !v->has_resumed) {
        status->verified_ms = base != NULL ? base->expiry.verification.verified_ms : 0;
        return;
    }
    status->verified_ms = v->at.verified_ms;
    status->verifying_since_ms = v->at.began_ms;
    status->verified_objects = v->verified_objects;
    status->verified_bytes = v->verified_bytes;
    status->unreadable_objects = v->n_unreadable + (v->n_unreadable > 0 ? MAX(v->unnamed[0], v->unnamed[1]) : 0);
    status->unreadable = texts;
    for (size_t i = 0; i < v->n_unreadable; i++) {
        texts[status->n_unreadable++] = v->unreadable[i].text;
    }
    for (size_t i = 0; i < status->n_nodes; i++) {
        backup_count_requests(status->nodes[i]->node == status->leader ? v->source.bucket : NULL, status->nodes[i]);
    }
}

void backup_verify_retry(const struct service *s)
{
    struct verification *v = verification_find(s);

    if (v != NULL && v->n_retries == 0) {
        v->n_retries = v->n_unreadable;
        v->retried_ms = env_now_ms(s->env);
    }
}
