/* The rounds that choose the indexes of a restore point, on the metadata leader. Each ends on all shards that take part
 * before the next begins. The indexes themselves stay on the shards. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/service/backup/backup_internal.h"
#include "proto/base/mutant.h"

#define ATTEMPTS_MAX 3
#define ATTEMPT_STEPS 6   /* from backup_prepare() to backup_review_attempt() */
#define AGAIN_MAX_MS 1000 /* between two attempts, or a quarter of the interval */

void backup_members_clear(struct backup_leader *l)
{
    while (l->n_members > 0) {
        message_free(l->members[--l->n_members].reported);
    }
}

void backup_member_note_stats(struct backup_member *member, const BackupResponse *response)
{
    if (response != NULL && response->stats != NULL) {
        member->stats = *response->stats;
        member->stats.last_error = member->error;
        snprintf(member->error, sizeof member->error, "%s", response->stats->last_error);
    }
}

/* ---- responses --------------------------------------------------------------------------------------------------- */

static void make_void(struct backup_run *run, const struct backup_member *member, const char *why)
{
    if (run->void_text[0] == '\0') {
        snprintf(run->void_text, sizeof run->void_text, "node %" PRIu32 ": %s", member->node, why);
    }
}

static bool add_commits(struct backup_run *run, const BackupResponse *response)
{
    struct point_commit *commits = realloc(run->commits, (run->n_commits + response->n_commits + 1) * sizeof *commits);

    if (commits == NULL) {
        return false;
    }
    run->commits = commits;
    for (size_t i = 0; i < response->n_commits; i++) {
        commits[run->n_commits++] =
            (struct point_commit){response->commits[i]->producer_id, response->commits[i]->number};
    }
    return true;
}

static void round_responded(struct task *t, struct peer_response *r)
{
    struct backup_leader *l = job_state(t);
    struct backup_run *run = t->state;
    struct backup_member *member = r->data;
    BackupResponse *response = r->message;

    if (response == NULL) {
        make_void(run, member, "it has not answered");
        return;
    }
    if (response->error != 0) {
        make_void(run, member, backup_error_text(response));
    } else if (!add_commits(run, response)) {
        make_void(run, member, err_text(ERR_NOMEM));
    }
    run->unconfirmed = run->unconfirmed || response->unconfirmed;
    if (run->step == BACKUP_STEP(RESUME)) {
        assert(member->reported == NULL);
        member->reported = response;
        r->message = NULL;
        l->pause_last_ms = MAX(l->pause_last_ms, response->paused_ms);
        l->pause_max_ms = MAX(l->pause_max_ms, response->paused_ms);
    }
}

static void add_member(struct task *t, uint32_t node, uint32_t shard);

/* A shard that does not respond before the pause is left out, so it cannot make the pause run out. */
static void prepare_responded(struct task *t, struct peer_response *r)
{
    struct backup_run *run = t->state;
    struct backup_member *member = r->data;
    const BackupResponse *response = r->message;

    member->active = r->error == 0;
    if (response != NULL && response->has_guarded_port) {
        run->has_guarded_port = true;
    }
    backup_member_note_stats(member, response);
    for (uint32_t i = 1; response != NULL && member->shard == 0 && i < response->shards && i < SHARDS_MAX; i++) {
        add_member(t, member->node, i);
    }
}

/* ---- rounds ------------------------------------------------------------------------------------------------------ */

static void call_member(struct task *t, struct backup_member *member, peer_response_cb *cb)
{
    const struct backup_leader *l = job_state(t);
    BackupRequest request = CAIRN__BACKUP__ASK__INIT;

    request.step = l->run->step;
    request.shard = member->shard;
    request.attempt = l->run->attempt;
    request.pause_ms = (uint32_t)backup_config(l, CLUSTER_CONFIG_BACKUP_PAUSE_MAX_MS);
    backup_call(t, member->node, &request, cb, member);
}

static void add_member(struct task *t, uint32_t node, uint32_t shard)
{
    struct backup_leader *l = job_state(t);

    if (l->n_members < BACKUP_MEMBERS_MAX) {
        l->members[l->n_members] = (struct backup_member){.node = node, .shard = shard};
        call_member(t, &l->members[l->n_members++], prepare_responded);
    }
}

/* A void attempt only resumes the shards. */
static void run_round(struct task *t, Cairn__Backup__Step step)
{
    struct backup_leader *l = job_state(t);

    l->run->step = step;
    for (uint32_t i = 0; i < l->n_members; i++) {
        if (l->members[i].active && (l->run->void_text[0] == '\0' || step == BACKUP_STEP(RESUME))) {
            call_member(t, &l->members[i], round_responded);
        }
    }
}

void backup_prepare(struct task *t)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    struct backup_run *run = t->state;

    assert(run->attempts < ATTEMPTS_MAX);
    backup_members_clear(job_state(t));
    run->attempts++;
    run->attempt = env_random(t->service->env) | 1;
    run->step = BACKUP_STEP(PREPARE);
    run->unconfirmed = false;
    run->void_text[0] = '\0';
    run->n_commits = 0;
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        if (node == service_self(t->service) || service_node_alive(t->service, node)) {
            add_member(t, node, 0);
        }
    }
}

void backup_pause(struct task *t)
{
    struct backup_leader *l = job_state(t);

    assert(l->run->step == BACKUP_STEP(PREPARE));
    l->pause_last_ms = 0;
    run_round(t, BACKUP_STEP(PAUSE));
}

/* Coordinators come first, so that no offset is ahead of the records. */
void backup_index_coordinators(struct task *t)
{
    run_round(t, MUTANT(POINT_PARTITIONS_FIRST) ? BACKUP_STEP(PARTITIONS) : BACKUP_STEP(COORDINATORS));
}

/* No offset and no commit in the point can refer to a group that is created after round 2, so it may be restored empty.
 * Without this, a topic that is created during a point would make it incomplete. */
static void note_new_groups(struct backup_leader *l)
{
    const struct metadata_fsm *m = service_metadata(l->service);
    struct group *g = cluster_metadata_group(service_cluster(l->service));
    struct group_info info = {0};
    bool is_current;

    if (g != NULL) {
        group_info(g, &info);
    }
    is_current = g != NULL && info.applied == info.commit && group_confirmed(g);
    l->run->new_groups = is_current ? metadata_fsm_group_next(m) : UINT64_MAX;
    l->run->new_coordinators = is_current && metadata_fsm_coordinators(m) == NULL;
}

void backup_index_partitions(struct task *t)
{
    note_new_groups(job_state(t));
    run_round(t, MUTANT(POINT_PARTITIONS_FIRST) ? BACKUP_STEP(COORDINATORS) : BACKUP_STEP(PARTITIONS));
}

void backup_resume(struct task *t)
{
    run_round(t, BACKUP_STEP(RESUME));
}

void backup_review_attempt(struct task *t)
{
    struct backup_leader *l = job_state(t);
    struct backup_run *run = t->state;
    int64_t again_ms = MIN(backup_config(l, CLUSTER_CONFIG_BACKUP_INTERVAL_MS) / 4, AGAIN_MAX_MS);
    bool is_void = run->void_text[0] != '\0';

    l->attempts_void += is_void;
    if ((is_void || run->unconfirmed) && run->attempts < ATTEMPTS_MAX) {
        job_repeat(t, ATTEMPT_STEPS - 1, (uint32_t)again_ms);
    } else if (is_void) {
        backup_run_failed(t, BACKUP_STATE(FAILING), "no restore point after %d attempts, the last because of %s",
                          ATTEMPTS_MAX, run->void_text);
    }
}
