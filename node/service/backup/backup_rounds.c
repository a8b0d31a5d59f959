/* The rounds that choose the indexes of a restore point, on the metadata leader. Each ends on all shards that take part
 * before the next begins. The indexes themselves stay on the shards. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/service/backup/backup_internal.h"
#include "proto/base/mutant.h"

#define ATTEMPTS_MAX 3
#define AGAIN_MAX_MS 1000 /* between two attempts, or a quarter of the interval */

void backup_members_clear(struct backup_leader *l)
{
    while (l->n_members > 0) {
        message_free(l->members[--l->n_members].reported);
    }
}

void backup_member_note_stats(struct backup_member *member, const BackupAnswer *answer)
{
    if (answer != NULL && answer->stats != NULL) {
        member->stats = *answer->stats;
        member->stats.last_error = member->error;
        snprintf(member->error, sizeof member->error, "%s", answer->stats->last_error);
    }
}

/* ---- answers ----------------------------------------------------------------------------------------------------- */

static void make_void(struct backup_run *run, const struct backup_member *member, const char *why)
{
    if (run->void_text[0] == '\0') {
        snprintf(run->void_text, sizeof run->void_text, "node %" PRIu32 ": %s", member->node, why);
    }
}

static bool add_commits(struct backup_run *run, const BackupAnswer *answer)
{
    struct point_commit *commits = realloc(run->commits, (run->n_commits + answer->n_commits + 1) * sizeof *commits);

    if (commits == NULL) {
        return false;
    }
    run->commits = commits;
    for (size_t i = 0; i < answer->n_commits; i++) {
        commits[run->n_commits++] = (struct point_commit){answer->commits[i]->producer_id, answer->commits[i]->number};
    }
    return true;
}

static void take_answer(struct backup_leader *l, struct backup_member *member, BackupAnswer *answer)
{
    struct backup_run *run = &l->run;

    if (answer == NULL) {
        make_void(run, member, "it has not answered");
        return;
    }
    if (answer->error != 0) {
        make_void(run, member, answer->text);
    } else if (!add_commits(run, answer)) {
        make_void(run, member, err_text(ERR_NOMEM));
    }
    run->unconfirmed = run->unconfirmed || answer->unconfirmed;
    if (run->step != BACKUP_STEP(RESUME)) {
        message_free(answer);
        return;
    }
    member->reported = answer;
    l->pause_last_ms = answer->paused_ms > l->pause_last_ms ? answer->paused_ms : l->pause_last_ms;
    l->pause_max_ms = answer->paused_ms > l->pause_max_ms ? answer->paused_ms : l->pause_max_ms;
}

static void round_ended(struct timer *timer);
static void add_member(struct backup_leader *l, uint32_t node, uint32_t shard);

static void one_less(struct backup_leader *l)
{
    if (--l->run.awaited == 0) {
        backup_continue(l, round_ended, 0);
    }
}

static void answered(void *owner, uint32_t tag, BackupAnswer *answer)
{
    struct backup_leader *l = owner;
    struct backup_member *member = &l->members[tag];

    if (l->run.step != BACKUP_STEP(PREPARE)) {
        take_answer(l, member, answer);
        one_less(l);
        return;
    }
    /* Who does not answer before the pause is left out, and cannot make it run out. */
    member->active = answer != NULL && answer->error == 0;
    backup_member_note_stats(member, answer);
    for (uint32_t i = 1; answer != NULL && member->shard == 0 && i < answer->shards && i < SHARDS_MAX; i++) {
        add_member(l, member->node, i);
    }
    message_free(answer);
    one_less(l);
}

/* ---- rounds ------------------------------------------------------------------------------------------------------ */

static void ask_member(struct backup_leader *l, uint32_t i)
{
    BackupAsk ask = CAIRN__BACKUP__ASK__INIT;

    ask.step = l->run.step;
    ask.shard = l->members[i].shard;
    ask.attempt = l->run.attempt;
    ask.pause_ms = (uint32_t)backup_config(l, CLUSTER_CONFIG_BACKUP_PAUSE_MAX_MS);
    l->run.awaited++;
    backup_ask(l->feature, l->members[i].node, &ask, answered, l, i);
}

static void add_member(struct backup_leader *l, uint32_t node, uint32_t shard)
{
    if (l->n_members < BACKUP_MEMBERS_MAX) {
        l->members[l->n_members++] = (struct backup_member){.node = node, .shard = shard};
        ask_member(l, l->n_members - 1);
    }
}

static void round_begin(struct backup_leader *l, Cairn__Backup__Step step)
{
    l->run.step = step;
    l->run.awaited = 1; /* for this function: answers may come inside the calls */
    for (uint32_t i = 0; i < l->n_members; i++) {
        if (l->members[i].active) {
            ask_member(l, i);
        }
    }
    one_less(l);
}

static void attempt_begin(struct timer *timer)
{
    struct backup_leader *l = container_of(timer, struct backup_leader, timer);
    const struct metadata_fsm *m = service_metadata(l->service);
    struct backup_run *run = &l->run;

    backup_members_clear(l);
    run->attempts++;
    run->attempt = env_random(l->service->env) | 1;
    run->step = BACKUP_STEP(PREPARE);
    run->unconfirmed = false;
    run->void_text[0] = '\0';
    run->n_commits = 0;
    run->awaited = 1;
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        if (node == service_self(l->service) || service_node_alive(l->service, node)) {
            add_member(l, node, 0);
        }
    }
    one_less(l);
}

/* No offset and no commit in the point can refer to a group that is created after round 2, so it may be restored empty.
 * Without this, a topic that is created during a point would make it incomplete. */
static void note_new_groups(struct backup_leader *l)
{
    const struct metadata_fsm *m = service_metadata(l->service);
    struct group *g = cluster_metadata_group(l->service->cluster);
    struct group_info info = {0};
    bool is_current;

    if (g != NULL) {
        group_info(g, &info);
    }
    is_current = g != NULL && info.applied == info.commit && group_confirmed(g);
    l->run.new_groups = is_current ? metadata_fsm_group_next(m) : UINT64_MAX;
    l->run.new_coordinators = is_current && metadata_fsm_coordinators(m) == NULL;
}

static void attempt_ended(struct backup_leader *l)
{
    struct backup_run *run = &l->run;
    uint64_t again_ms = (uint64_t)backup_config(l, CLUSTER_CONFIG_BACKUP_INTERVAL_MS) / 4;
    bool is_void = run->void_text[0] != '\0';

    l->attempts_void += is_void;
    if ((is_void || run->unconfirmed) && run->attempts < ATTEMPTS_MAX) {
        backup_continue(l, attempt_begin, again_ms < AGAIN_MAX_MS ? again_ms : AGAIN_MAX_MS);
    } else if (is_void) {
        backup_run_failed(l, CAIRN__NATIVE__BACKUP_STATE__BACKUP_FAILING,
                          "no restore point after %d attempts, the last because of %s", ATTEMPTS_MAX, run->void_text);
    } else {
        backup_point_begin(l);
    }
}

static void round_ended(struct timer *timer)
{
    struct backup_leader *l = container_of(timer, struct backup_leader, timer);
    /* Coordinators come first, so that no offset is ahead of the records. */
    Cairn__Backup__Step second = MUTANT(POINT_PARTITIONS_FIRST) ? BACKUP_STEP(PARTITIONS) : BACKUP_STEP(COORDINATORS);
    Cairn__Backup__Step third = second == BACKUP_STEP(PARTITIONS) ? BACKUP_STEP(COORDINATORS) : BACKUP_STEP(PARTITIONS);
    Cairn__Backup__Step step = l->run.step;

    if (step == BACKUP_STEP(PREPARE)) {
        l->pause_last_ms = 0;
        round_begin(l, BACKUP_STEP(PAUSE));
    } else if (step == BACKUP_STEP(RESUME)) {
        attempt_ended(l);
    } else if (step == third || l->run.void_text[0] != '\0') {
        round_begin(l, BACKUP_STEP(RESUME));
    } else if (step == second) {
        note_new_groups(l);
        round_begin(l, third);
    } else {
        round_begin(l, second);
    }
}

void backup_rounds_begin(struct backup_leader *l)
{
    backup_continue(l, attempt_begin, 0);
}
