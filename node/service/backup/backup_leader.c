/* The metadata leader's state for backups, and when it takes a point. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/backup/backup_internal.h"
#include "node/service/service_audit.h"

#define FIRST_RUN_MS 3000 /* after an election, so that the partitions have their leaders too */
#define SOONER_MS 1000    /* after a point that lacks full copies; it doubles with each such point */

/* ---- runs -------------------------------------------------------------------------------------------------------- */

static void run_clear(struct backup_leader *l)
{
    backup_asks_disown(l->feature, l);
    bucket_cancel(&l->request);
    free(l->run.commits);
    free(l->run.owners);
    point_free(l->run.draft);
    l->run = (struct backup_run){0};
    l->running = false;
}

static void run_begin(struct timer *timer);

static void schedule(struct backup_leader *l)
{
    uint64_t wait_ms = (uint64_t)backup_config(l, CLUSTER_CONFIG_BACKUP_INTERVAL_MS);
    uint64_t past_ms = env_now_ms(l->service->env) - l->due_from_ms;

    if (l->sooner_ms != 0 && l->sooner_ms < wait_ms) {
        wait_ms = l->sooner_ms;
    }
    if (!l->running) {
        backup_continue(l, run_begin, l->wanted || past_ms >= wait_ms ? 0 : wait_ms - past_ms);
    }
}

static void run_begin(struct timer *timer)
{
    struct backup_leader *l = container_of(timer, struct backup_leader, timer);
    struct shard *hub = shards_at(cluster_shards(l->service->cluster), 0);
    char errmsg[ERRMSG_SIZE];

    if (l->feature->proposing || !cluster_leads_metadata(l->service->cluster)) {
        return; /* the next tick looks again */
    }
    l->running = true;
    l->run.claims = l->claim_wanted;
    l->wanted = l->claim_wanted = false;
    l->due_from_ms = env_now_ms(l->service->env);
    if (l->bucket == NULL && shard_bucket_open(hub, &l->location, (struct bucket_params){0}, &l->bucket, errmsg) != 0) {
        backup_run_failed(l, CAIRN__NATIVE__BACKUP_STATE__BACKUP_FAILING, "%s", errmsg);
        return;
    }
    backup_chain_begin(l);
}

static void run_end(struct backup_leader *l, Cairn__Native__BackupState state)
{
    run_clear(l);
    l->state = state;
    l->runs_ended++;
    schedule(l);
}

void backup_note(struct backup_leader *l, const char *event, const char *text)
{
    char quoted[2 * ERRMSG_SIZE];

    snprintf(l->error, sizeof l->error, "%s", text);
    l->error_ms = service_wall_ms(l->service);
    log_event(l->service->env->logger, LOG_WARN, event, "text=%s", log_quote(quoted, sizeof quoted, text));
}

void backup_run_failed(struct backup_leader *l, Cairn__Native__BackupState state, const char *format, ...)
{
    char text[sizeof l->error];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    backup_note(l, "backup_failed", text);
    if (state == CAIRN__NATIVE__BACKUP_STATE__BACKUP_UNCLAIMED) {
        backup_sweep_free(l);
        backup_check_free(l);
    }
    l->sooner_ms = 0;
    run_end(l, state);
}

/* With this hash, the whole backup can be verified against a record outside the bucket. */
static void audit(struct backup_leader *l)
{
    const struct service_context own = {
        .who = &service_identity_node, .call = &service_call_backup, .listener = "", .client = "", .address = ""};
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

void backup_run_succeeded(struct backup_leader *l)
{
    bool lacks_copies = false;

    point_free(l->base);
    l->base = l->run.draft;
    l->run.draft = NULL;
    audit(l);
    for (uint32_t i = 0; i < l->n_members; i++) {
        lacks_copies = lacks_copies || l->members[i].stats.copies_needed > 0;
    }
    if (!lacks_copies) {
        l->sooner_ms = 0;
    } else if (l->sooner_ms < (uint64_t)backup_config(l, CLUSTER_CONFIG_BACKUP_INTERVAL_MS)) {
        l->sooner_ms = l->sooner_ms == 0 || l->runs_ended == 0 ? SOONER_MS : 2 * l->sooner_ms;
    }
    run_end(l, CAIRN__NATIVE__BACKUP_STATE__BACKUP_RUNNING);
    if (l->sweep == NULL && l->check == NULL && !backup_sweep_begin(l)) {
        backup_check_begin(l);
    }
}

void backup_leader_want(struct backup_leader *l, bool claim)
{
    l->wanted = true;
    l->claim_wanted = l->claim_wanted || claim;
    schedule(l);
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

void backup_leader_free(struct backup_feature *f)
{
    struct backup_leader *l = f->leader;

    if (l == NULL) {
        return;
    }
    run_clear(l);
    backup_members_clear(l);
    backup_sweep_free(l);
    backup_check_free(l);
    env_timer_stop(f->service->env, &l->timer);
    bucket_close(l->bucket);
    point_free(l->base);
    point_free(l->floor);
    free(l->location.url);
    free(l->location.endpoint);
    free(l->location.region);
    free(l);
    f->leader = NULL;
}

static void leader_new(struct backup_feature *f, uint64_t term)
{
    const struct metadata_fsm *m = service_metadata(f->service);
    struct backup_leader *l = calloc(1, sizeof *l);

    if (l == NULL) {
        return;
    }
    f->leader = l;
    l->feature = f;
    l->service = f->service;
    l->term = term;
    l->state = CAIRN__NATIVE__BACKUP_STATE__BACKUP_STARTING;
    l->due_from_ms = env_now_ms(f->service->env);
    l->sooner_ms = metadata_fsm_backup(m)->n_taken > 0 ? FIRST_RUN_MS : 1;
    timer_init(&l->timer, run_begin);
    cairn__backup__location__init(&l->location);
    l->location.url = strdup(cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL));
    l->location.endpoint = strdup(cluster_config_text(m, CLUSTER_CONFIG_BUCKET_ENDPOINT));
    l->location.region = strdup(cluster_config_text(m, CLUSTER_CONFIG_BUCKET_REGION));
    if (l->location.url == NULL || l->location.endpoint == NULL || l->location.region == NULL) {
        backup_leader_free(f);
    }
}

static bool is_current(const struct backup_leader *l, const struct metadata_fsm *m, uint64_t term)
{
    return l->term == term && strcmp(l->location.url, cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL)) == 0 &&
           strcmp(l->location.endpoint, cluster_config_text(m, CLUSTER_CONFIG_BUCKET_ENDPOINT)) == 0 &&
           strcmp(l->location.region, cluster_config_text(m, CLUSTER_CONFIG_BUCKET_REGION)) == 0;
}

void backup_leader_follow(struct backup_feature *f)
{
    const struct metadata_fsm *m = service_metadata(f->service);
    struct group_info info;

    if (cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL)[0] == '\0' || !cluster_leads_metadata(f->service->cluster) ||
        cluster_refused(f->service->cluster)) {
        backup_leader_free(f);
        return;
    }
    group_info(cluster_metadata_group(f->service->cluster), &info);
    if (f->leader != NULL && !is_current(f->leader, m, info.term)) {
        backup_leader_free(f);
    }
    if (f->leader == NULL) {
        leader_new(f, info.term);
    }
    if (f->leader != NULL) {
        schedule(f->leader);
    }
}
