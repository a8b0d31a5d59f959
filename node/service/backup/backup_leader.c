/* The two jobs of the metadata leader, and when their rounds begin. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/backup/backup_internal.h"
#include "node/service/service_audit.h"

#define FIRST_RUN_MS 3000 /* after an election, so that the partitions have their leaders too */
#define SOONER_MS 1000    /* after a point that lacks full copies; it doubles with each such point */
#define HELD_MS 2000      /* between runs while segments wait for them */

/* A new term or another bucket needs a new leader. The low half is a checksum of the bucket's location. */
uint64_t backup_leader_generation(struct service *s, uint64_t key)
{
    Cairn__Backup__Location at = backup_location(s);
    struct group_info info;

    if (at.url[0] == '\0' || !cluster_leads_metadata(service_cluster(s)) || cluster_refused(service_cluster(s))) {
        return 0;
    }
    group_info(cluster_metadata_group(service_cluster(s)), &info);
    return info.term << 32 | backup_location_checksum(&at);
}

struct backup_leader *backup_leader_find(const struct service *s)
{
    const struct job *job = job_find(s, &backup_job, 0);

    return job != NULL ? job->instance->state : NULL;
}

bool backup_leader_is_settled(struct service *s)
{
    const struct backup_leader *l = backup_leader_find(s);

    return backup_leader_generation(s, 0) == (l != NULL ? l->generation : 0);
}

void backup_report_error(struct task *t, const char *event, const char *text)
{
    struct backup_leader *l = backup_leader_find(t->service);
    char quoted[2 * ERRMSG_SIZE];

    snprintf(l->error, sizeof l->error, "%s", text);
    l->error_ms = service_wall_ms(l->service);
    log_event(l->service->env->logger, LOG_WARN, event, "text=%s", log_quote(quoted, sizeof quoted, text));
    job_fail(t, "%s", text);
}

/* ---- maintenance ---- */

static void maintenance_init(struct task *t)
{
    job_schedule(job_of(t), JOB_NEVER);
}

static void maintenance_check(const struct task *t)
{
    assert(backup_leader_find(t->service) != NULL);
}

void backup_start_maintenance(struct backup_leader *l)
{
    struct job *job = job_find(l->service, &backup_maintenance_job, 0);

    if (job != NULL && job->round == NULL &&
        (backup_sweep_is_due(l) || backup_reserve_is_due(l) || backup_check_is_due(l))) {
        job_schedule(job, 0);
    }
}

static void cancel_maintenance(struct backup_leader *l)
{
    job_restart(job_find(l->service, &backup_maintenance_job, 0));
}

const struct job_kind backup_maintenance_job = {
    .name = "backup_maintenance",
    .where = JOB_ON_METADATA_LEADER,
    .generation = backup_leader_generation,
    .steps = (const struct job_step[]){{"delete old objects", backup_sweep},
                                       {"update the reserve", backup_update_reserve},
                                       {"check for missing objects", backup_check},
                                       {0}},
    .pause_ms = JOB_NEVER,
    .instance = {.init = maintenance_init},
    .round = {.check = maintenance_check},
};

/* ---- runs ---- */

/* Each tick calls it too, because the interval may change. */
static void schedule_run(struct job *job)
{
    const struct backup_leader *l = job->instance->state;
    uint64_t wait_ms = (uint64_t)backup_config(l, CLUSTER_CONFIG_BACKUP_INTERVAL_MS);
    uint64_t past_ms = env_now_ms(l->service->env) - l->due_from_ms;

    if (l->sooner_ms != 0 && l->sooner_ms < wait_ms) {
        wait_ms = l->sooner_ms;
    }
    if (l->space.holds_segments) {
        wait_ms = MIN(wait_ms, HELD_MS);
    }
    if (cluster_config_bucket_key(service_metadata(l->service)).fingerprint != l->tried_key) {
        wait_ms = MIN(wait_ms, SOONER_MS);
    }
    job_schedule(job, l->wanted || past_ms >= wait_ms ? 0 : (uint32_t)MIN(wait_ms - past_ms, JOB_NEVER));
}

void backup_leader_want(struct backup_leader *l, Cairn__Native__BackupAction action)
{
    l->wanted = true;
    l->claim_wanted = l->claim_wanted || action == CAIRN__NATIVE__BACKUP_ACTION__BACKUP_CLAIM;
    l->reset_wanted = l->reset_wanted || action == CAIRN__NATIVE__BACKUP_ACTION__BACKUP_RESET;
    schedule_run(l->job);
}

static void run_init(struct task *t)
{
    struct backup_leader *l = job_state(t);

    assert(l->run == NULL);
    l->run = t->state;
    l->run->claims = l->claim_wanted;
    l->run->is_awaited = l->wanted;
    l->run->resets = l->reset_wanted;
    l->wanted = l->claim_wanted = l->reset_wanted = false;
    l->tried_key = cluster_config_bucket_key(service_metadata(l->service)).fingerprint;
    l->due_from_ms = env_now_ms(l->service->env);
}

static void run_end(struct task *t, Cairn__Native__BackupState state)
{
    struct backup_leader *l = job_state(t);

    assert(l->run == t->state);
    l->run = NULL;
    l->state = state;
    l->runs_ended++;
    job_end_round(t);
    schedule_run(l->job);
}

void backup_run_failed(struct task *t, Cairn__Native__BackupState state, const char *format, ...)
{
    struct backup_leader *l = job_state(t);
    char text[sizeof l->error];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    backup_report_error(t, "backup_failed", text);
    if (state == BACKUP_STATE(UNCLAIMED)) {
        cancel_maintenance(l);
    }
    l->sooner_ms = 0;
    l->space.holds_segments = l->space.holds_segments && l->run->holds_segments;
    run_end(t, state);
}

/* With this hash, the whole backup can be verified against a record outside the bucket. */
static void audit(struct backup_leader *l)
{
    static const struct service_call call = {.name = "backup", .flags = SERVICE_AUDITED};
    const struct service_context own = {
        .who = &service_identity_node, .call = &call, .listener = "", .client = "", .address = ""};
    char detail[SERVICE_AUDIT_DETAIL_SIZE];
    char name[OBJECT_NAME_SIZE];
    int n = snprintf(detail, sizeof detail,
                     "point=%s complete=%s sha256=", object_name_format(backup_cluster(l), &l->base->self.name, name),
                     l->base->complete ? "true" : "false");

    for (size_t i = 0; i < SHA256_SIZE; i++) {
        n += snprintf(detail + n, sizeof detail - (size_t)n, "%02x", l->base->self.footer_sha256[i]);
    }
    service_audit(l->service, &own, detail, NULL, true);
}

/* The check marks damaged rows in the base, perhaps after the run has copied them. Only a new full copy repairs one. */
static void keep_lost_rows(const struct point *base, struct point *point)
{
    for (size_t i = 0; base != NULL && i < base->n_rows; i++) {
        const struct point_row *old = &base->rows[i];
        const struct point_row *row = old->changed_age_ms == POINT_ROW_LOST ? point_row(point, old->group) : NULL;
        if (row != NULL && row->since == old->since &&
            object_name_compare(&row->copy.last_part.name, &old->copy.last_part.name) == 0) {
            point->rows[row - point->rows].changed_age_ms = POINT_ROW_LOST;
        }
    }
}

void backup_run_succeeded(struct task *t)
{
    struct backup_leader *l = job_state(t);
    bool lacks_copies = false;
    bool was_refused = false;

    keep_lost_rows(l->base, l->run->draft);
    point_free(l->base);
    l->base = l->run->draft;
    l->distrusts_base = false;
    l->run->draft = NULL;
    backup_release_clear(l);
    audit(l);
    for (uint32_t i = 0; i < l->n_members; i++) {
        lacks_copies = lacks_copies || l->members[i].stats.copies_needed > 0;
        was_refused = was_refused || l->members[i].stats.bucket_full;
    }
    backup_space_note_run(l, was_refused && !l->base->complete);
    if (!lacks_copies) {
        l->sooner_ms = 0;
    } else if (l->sooner_ms < (uint64_t)backup_config(l, CLUSTER_CONFIG_BACKUP_INTERVAL_MS)) {
        l->sooner_ms = l->sooner_ms == 0 || l->runs_ended == 0 ? SOONER_MS : 2 * l->sooner_ms;
    }
    run_end(t, BACKUP_STATE(RUNNING));
    backup_start_maintenance(l);
}

static void run_stop(struct task *t)
{
    source_cancel(&((struct backup_run *)t->state)->read.read);
}

static void run_free(struct task *t)
{
    struct backup_run *run = t->state;

    free(run->commits);
    point_free(run->draft);
    buf_release(run->object);
}

static void run_check(const struct task *t)
{
    const struct backup_run *run = t->state;

    assert(run->draft == NULL || run->void_text[0] == '\0');
    assert(run->draft == NULL || run->step == BACKUP_STEP(RESUME)); /* no shard was left paused */
    assert(run->object == NULL || run->encode_error == 0);
}

/* ---- the leader ---- */

static void leader_init(struct task *t)
{
    struct backup_leader *l = t->state;

    l->service = t->service;
    l->job = job_of(t);
    l->generation = backup_leader_generation(t->service, 0);
    l->location = backup_location(t->service);
    (void)backup_location_keep(t, &l->location);
    l->state = BACKUP_STATE(STARTING);
    l->tried_key = cluster_config_bucket_key(service_metadata(t->service)).fingerprint;
    l->due_from_ms = env_now_ms(t->service->env);
    l->sooner_ms = metadata_fsm_backup(service_metadata(t->service))->n_taken > 0 ? FIRST_RUN_MS : 1;
    job_schedule(l->job, (uint32_t)MIN(l->sooner_ms, (uint64_t)backup_config(l, CLUSTER_CONFIG_BACKUP_INTERVAL_MS)));
}

static void leader_stop(struct task *t)
{
    struct backup_leader *l = t->state;

    cancel_maintenance(l);
    job_restart(job_find(l->service, &backup_verify_job, 0));
    source_close(&l->source);
}

static void leader_free(struct task *t)
{
    struct backup_leader *l = t->state;

    backup_members_clear(l);
    source_release(&l->source);
    point_free(l->base);
    point_free(l->floor);
    backup_release_clear(l);
    free(l->starts);
}

static void leader_check(const struct task *t)
{
    const struct backup_leader *l = t->state;

    assert(l->run == NULL || (l->job->round != NULL && l->run == l->job->round->state));
    assert(l->wanted || (!l->claim_wanted && !l->reset_wanted));
    assert((l->runs_ended == 0) == (l->state == BACKUP_STATE(STARTING)));
    assert(l->source.bucket != NULL || (l->base == NULL && l->floor == NULL));
    assert(l->pause_last_ms <= l->pause_max_ms);
}

const struct job_kind backup_job = {
    .name = "backup",
    .has_own_finding = true,
    .where = JOB_ON_METADATA_LEADER,
    .generation = backup_leader_generation,
    .tick = schedule_run,
    .steps = (const struct job_step[]){{"find the previous point", backup_find_base},
                                       {"prepare the shards", backup_prepare},
                                       {"pause commits", backup_pause},
                                       {"choose the indexes of coordinators", backup_index_coordinators},
                                       {"choose the indexes of partitions", backup_index_partitions},
                                       {"resume commits", backup_resume},
                                       {"review the attempt", backup_review_attempt},
                                       {"commit the point", backup_commit_point},
                                       {"upload packs", backup_upload_packs},
                                       {"write the point", backup_write_point},
                                       {0}},
    .pause_ms = JOB_NEVER,
    .instance = {sizeof(struct backup_leader), leader_init, leader_stop, .free = leader_free, .check = leader_check},
    .round = {sizeof(struct backup_run), run_init, run_stop, .free = run_free, .check = run_check},
};
