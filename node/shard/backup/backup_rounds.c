/* A shard's answers to the rounds that choose the indexes of a restore point. A group that has nothing under way and
 * whose leader is confirmed is only looked at, so it goes on sleeping. */
#include <stdlib.h>

#include "node/fsm/consumer/consumer_groups.h"
#include "node/fsm/metadata/metadata_fsm.h"
#include "node/fsm/partition/partition_fsm.h"
#include "node/fsm/queue/queue.h"
#include "node/fsm/txn/txns.h"
#include "node/shard/backup/backup_internal.h"
#include "proto/base/mutant.h"

#define STEP(name) CAIRN__BACKUP__STEP__STEP_##name
/* How much of the pause may pass while a round waits for barriers. Leaders that are not confirmed by then are left out,
 * so that one group cannot make every attempt void. */
#define ROUND_1_PERCENT 40
#define ROUND_3_PERCENT 80
/* Under way in a round. Many more would stall the loop, after which all leaders need a barrier again. */
#define BARRIERS_MAX 512
#define LEADER_CHANGED "the leader of a coordinator or of a partition with queues has changed"

struct round_barrier {
    struct group_barrier barrier;
    struct list link;
    struct backup_shard *backup;
    uint64_t group;
    uint64_t serial;
};

static void make_void(struct backup_rounds *r, int error, const char *why)
{
    if (r->error == 0) {
        r->error = error;
        r->why = why;
    }
}

/* ---- reports ----------------------------------------------------------------------------------------------------- */

static void add_report(struct backup_rounds *r, struct reports *to, const struct replica *replica, uint64_t index)
{
    if (to->n == to->capacity) {
        size_t capacity = to->capacity == 0 ? 64 : 2 * to->capacity;
        struct report *items = realloc(to->items, capacity * sizeof *items);
        if (items == NULL) {
            make_void(r, ERR_NOMEM, err_text(ERR_NOMEM));
            return;
        }
        to->items = items;
        to->capacity = capacity;
    }
    to->items[to->n++] = (struct report){.group = replica->id, .lead_term = replica->term, .index = index};
}

static int by_group(const void *a, const void *b)
{
    uint64_t x = ((const struct report *)a)->group;
    uint64_t y = ((const struct report *)b)->group;

    return (x > y) - (x < y);
}

static void sort_reports(struct reports *reports)
{
    if (reports->n > 0) {
        qsort(reports->items, reports->n, sizeof *reports->items, by_group);
    }
}

static const struct report *find_report(const struct reports *reports, uint64_t group)
{
    struct report key = {.group = group};

    return reports->n == 0 ? NULL : bsearch(&key, reports->items, reports->n, sizeof key, by_group);
}

const struct report *rounds_report(const struct backup_shard *b, uint64_t group)
{
    return find_report(&b->rounds.reported, group);
}

static bool is_coordinator(const struct replica *replica)
{
    return replica->kind->id == REPLICA_COORDINATOR;
}

static bool has_queues(const struct replica *replica)
{
    return replica->kind->id == REPLICA_PARTITION && partition_fsm_queues(replica->fsm)->n > 0;
}

static void list_commit(struct backup_rounds *r, int64_t producer_id, int64_t number)
{
    struct point_commit *commits = realloc(r->commits, (r->n_commits + 1) * sizeof *commits);

    if (commits == NULL) {
        make_void(r, ERR_NOMEM, err_text(ERR_NOMEM));
        return;
    }
    r->commits = commits;
    commits[r->n_commits++] = (struct point_commit){producer_id, number};
}

/* The transactions that are committed, and may lack markers. */
static void list_commits(struct backup_rounds *r, const struct replica *replica)
{
    const struct txns *txns = consumer_groups_txns(replica->fsm);

    if (txns_open(txns) == 0 || MUTANT(POINT_WITHOUT_DECIDED_COMMITS)) {
        return;
    }
    for (const struct txn *txn = txns_next_open(txns, NULL); txn != NULL; txn = txns_next_open(txns, txn)) {
        if (txn->state == TXN_PREPARE_COMMIT) {
            list_commit(r, txn_marker(txn, 0).producer_id, txn->number);
        }
        for (uint32_t i = 0; i < txn->n_deferred; i++) {
            const struct txn_deferred *d = &txn->deferred[i];
            if (d->commit != 0 && (i == 0 || d[-1].number != d->number)) {
                list_commit(r, d->producer_id, d->number);
            }
        }
    }
}

static void report_tier(struct backup_rounds *r, const struct replica *replica)
{
    struct point_tier tier = backup_tier_of(replica);

    if (tier.epoch == 0) {
        return;
    }
    if (backup_note_keys(replica, &tier, &r->keys) != 0) {
        make_void(r, ERR_NOMEM, err_text(ERR_NOMEM));
        return;
    }
    if (r->n_tiers == r->tiers_capacity) {
        size_t capacity = r->tiers_capacity == 0 ? 64 : 2 * r->tiers_capacity;
        struct point_tier *tiers = realloc(r->tiers, capacity * sizeof *tiers);
        if (tiers == NULL) {
            make_void(r, ERR_NOMEM, err_text(ERR_NOMEM));
            return;
        }
        r->tiers = tiers;
        r->tiers_capacity = capacity;
    }
    r->tiers[r->n_tiers++] = tier;
}

static void report_partition(struct backup_rounds *r, const struct replica *replica)
{
    const struct report *guarded = has_queues(replica) ? find_report(&r->guarded, replica->id) : NULL;
    struct group_info info;

    if (has_queues(replica) && (guarded == NULL || guarded->lead_term != replica->term)) {
        make_void(r, ERR_NOT_LEADER, LEADER_CHANGED);
    }
    group_info(replica->group, &info);
    /* Not the applied index: a follower may have served a consumer with all that is committed. */
    add_report(r, &r->reported, replica, info.commit);
    if (r->error == 0) {
        backup_note_live_range(replica, &r->reported.items[r->reported.n - 1]);
    }
    report_tier(r, replica);
}

/* ---- barriers ---------------------------------------------------------------------------------------------------- */

/* @replica is the leader, and has applied what it had proposed before this round. */
static void confirmed(struct backup_rounds *r, const struct replica *replica)
{
    if (r->step == STEP(PAUSE)) {
        add_report(r, &r->guarded, replica, 0);
        list_commits(r, replica);
    } else if (r->step == STEP(PARTITIONS)) {
        report_partition(r, replica);
    }
}

static void prepare_more(struct backup_shard *b);

static void barrier_ended(struct group_barrier *barrier, int status)
{
    struct round_barrier *rb = container_of(barrier, struct round_barrier, barrier);
    struct backup_shard *b = rb->backup;
    const struct replica *replica = replica_find(b->shard, rb->group, NULL);
    bool awaited = rb->serial == b->rounds.serial && b->op != NULL;

    list_remove(&rb->link);
    free(rb);
    if (!awaited) {
        return;
    }
    if (status == 0 && replica != NULL && replica->ready) {
        confirmed(&b->rounds, replica);
    } else {
        b->rounds.unconfirmed = true;
    }
    b->rounds.awaited--;
    prepare_more(b);
    if (b->rounds.awaited == 0) {
        env_timer_start(b->shard->env, &b->op_timer, 0);
    }
}

static void confirm(struct backup_shard *b, const struct replica *replica, bool needs_barrier)
{
    struct backup_rounds *r = &b->rounds;
    struct round_barrier *rb;

    if (!needs_barrier || MUTANT(POINT_WITHOUT_BARRIERS)) {
        confirmed(r, replica);
        return;
    }
    rb = r->awaited < BARRIERS_MAX ? malloc(sizeof *rb) : NULL;
    if (rb != NULL) {
        *rb = (struct round_barrier){
            .barrier.done = barrier_ended, .backup = b, .group = replica->id, .serial = r->serial};
    }
    if (rb == NULL || group_barrier(replica->group, &rb->barrier) != 0) {
        free(rb);
        r->unconfirmed = true;
        return;
    }
    list_push_back(&r->barriers, &rb->link);
    r->awaited++;
}

/* ---- the pause --------------------------------------------------------------------------------------------------- */

static void end_pause(struct backup_shard *b)
{
    struct shard *shard = b->shard;

    if (!shard->paused) {
        return;
    }
    shard->paused = false;
    b->rounds.paused_ms = (uint32_t)(env_now_ms(shard->env) - b->rounds.pause_began_ms);
    env_timer_stop(shard->env, &b->rounds.pause_timer);
    for (struct replica *replica = shard->replicas; replica != NULL; replica = replica->hh.next) {
        if (replica->awaits_resume) {
            replica->awaits_resume = false;
            replica_mark_dirty(replica);
        }
    }
}

static void pause_ran_out(struct timer *timer)
{
    struct backup_shard *b = container_of(timer, struct backup_shard, rounds.pause_timer);

    make_void(&b->rounds, ERR_TIMEOUT, "the pause ran out (backup.pause.max.ms)");
    end_pause(b);
}

static uint64_t pause_left_ms(const struct backup_shard *b, uint32_t percent)
{
    uint64_t until_ms = b->rounds.pause_began_ms + (uint64_t)b->rounds.pause_max_ms * percent / 100;
    uint64_t now_ms = env_now_ms(b->shard->env);

    return until_ms > now_ms ? until_ms - now_ms : 0;
}

/* ---- the rounds -------------------------------------------------------------------------------------------------- */

static void prepare_more(struct backup_shard *b)
{
    struct backup_rounds *r = &b->rounds;

    while (r->step == STEP(PREPARE) && r->unprepared.n > 0 && r->awaited < BARRIERS_MAX) {
        const struct replica *replica = replica_find(b->shard, r->unprepared.items[--r->unprepared.n].group, NULL);
        if (replica != NULL && replica->ready) {
            confirm(b, replica, !group_confirmed(replica->group));
        }
    }
}

/* After a stall, all leaders of a shard need a barrier. They get it before the pause. */
static void prepare(struct backup_shard *b)
{
    b->rounds.unprepared.n = 0;
    for (struct replica *replica = b->shard->replicas; replica != NULL; replica = replica->hh.next) {
        if (replica->ready && !group_confirmed(replica->group)) {
            add_report(&b->rounds, &b->rounds.unprepared, replica, 0);
        }
    }
    prepare_more(b);
}

static void pause_shard(struct backup_shard *b, const Cairn__Backup__Ask *ask)
{
    struct backup_rounds *r = &b->rounds;

    r->attempt = ask->attempt;
    r->error = 0;
    r->unconfirmed = false;
    r->guarded.n = r->reported.n = r->n_tiers = r->keys.n = r->n_commits = 0;
    r->pause_began_ms = env_now_ms(b->shard->env);
    r->pause_max_ms = ask->pause_ms;
    b->shard->paused = true;
    env_timer_start(b->shard->env, &r->pause_timer, ask->pause_ms);
    for (struct replica *replica = b->shard->replicas; replica != NULL; replica = replica->hh.next) {
        struct group_info info;
        if (replica->ready && is_coordinator(replica)) {
            group_info(replica->group, &info);
            confirm(b, replica, info.uncommitted_bytes > 0 || !group_confirmed(replica->group));
        } else if (replica->ready && has_queues(replica)) {
            add_report(r, &r->guarded, replica, 0);
        }
    }
}

static void report_coordinators(struct backup_shard *b)
{
    for (uint64_t i = 0; i < METADATA_COORDINATORS_MAX; i++) {
        const struct replica *replica = replica_find(b->shard, METADATA_COORDINATOR_GROUP_FIRST + i, NULL);
        struct group_info info;
        if (replica == NULL || !replica->ready) {
            continue;
        }
        if (find_report(&b->rounds.guarded, replica->id) == NULL) {
            b->rounds.unconfirmed = true; /* its commits are not listed */
            continue;
        }
        group_info(replica->group, &info);
        add_report(&b->rounds, &b->rounds.reported, replica, info.applied);
    }
}

static void report_partitions(struct backup_shard *b)
{
    for (struct replica *replica = b->shard->replicas; replica != NULL; replica = replica->hh.next) {
        if (replica->ready && !is_coordinator(replica)) {
            confirm(b, replica, !group_confirmed(replica->group));
        }
    }
}

/* Another leader may be on a node that has not paused. */
static void resume(struct backup_shard *b)
{
    struct backup_rounds *r = &b->rounds;

    end_pause(b);
    sort_reports(&r->reported);
    for (size_t i = 0; i < r->guarded.n; i++) {
        const struct report *guarded = &r->guarded.items[i];
        const struct replica *replica = replica_find(b->shard, guarded->group, NULL);
        if (rounds_report(b, guarded->group) == NULL) {
            r->unconfirmed = true;
        } else if (replica == NULL || replica->term != guarded->lead_term || !group_confirmed(replica->group)) {
            make_void(r, ERR_NOT_LEADER, LEADER_CHANGED);
        }
    }
}

void rounds_ask(struct backup_shard *b, const Cairn__Backup__Ask *ask)
{
    struct backup_rounds *r = &b->rounds;
    uint64_t wait_ms = 0;

    if (ask->step > STEP(PAUSE) && (ask->attempt != r->attempt || r->step == STEP(RESUME))) {
        backup_answer_error(b, ERR_NOT_FOUND, "it has restarted, or another node has begun a restore point");
        return;
    }
    r->step = ask->step;
    r->serial++;
    r->awaited = 0;
    switch (ask->step) {
    case STEP(PREPARE):
        end_pause(b);
        r->attempt = 0;
        r->error = 0;
        prepare(b);
        wait_ms = BACKUP_PREPARE_MS;
        break;
    case STEP(PAUSE):
        pause_shard(b, ask);
        wait_ms = pause_left_ms(b, ROUND_1_PERCENT);
        break;
    case STEP(COORDINATORS):
        report_coordinators(b);
        break;
    case STEP(PARTITIONS):
        report_partitions(b);
        wait_ms = pause_left_ms(b, ROUND_3_PERCENT);
        break;
    default:
        resume(b);
    }
    if (r->awaited == 0) {
        rounds_answer(b);
    } else {
        env_timer_start(b->shard->env, &b->op_timer, wait_ms);
    }
}

/* ---- answers ----------------------------------------------------------------------------------------------------- */

static void answer_with_commits(struct backup_shard *b, Cairn__Backup__Answer *answer)
{
    const struct backup_rounds *r = &b->rounds;
    Cairn__Bucket__Commit *commits = calloc(r->n_commits + 1, sizeof *commits);

    answer->commits = (Cairn__Bucket__Commit **)calloc(r->n_commits + 1, sizeof(void *));
    for (size_t i = 0; commits != NULL && answer->commits != NULL && i < r->n_commits; i++) {
        cairn__bucket__commit__init(&commits[i]);
        commits[i].producer_id = r->commits[i].producer_id;
        commits[i].number = r->commits[i].number;
        answer->commits[answer->n_commits++] = &commits[i];
    }
    backup_answer(b, answer->n_commits == r->n_commits ? answer : NULL);
    free((void *)answer->commits);
    free(commits);
}

static void answer_with_groups(struct backup_shard *b, Cairn__Backup__Answer *answer)
{
    const struct reports *reported = &b->rounds.reported;
    Cairn__Bucket__TierRow *tiers = calloc(b->rounds.n_tiers + 1, sizeof *tiers);

    answer->paused_ms = b->rounds.paused_ms;
    answer->groups = calloc(reported->n + 1, sizeof *answer->groups);
    for (size_t i = 0; answer->groups != NULL && i < reported->n; i++) {
        answer->groups[answer->n_groups++] = reported->items[i].group;
    }
    answer->tiers = (Cairn__Bucket__TierRow **)calloc(b->rounds.n_tiers + 1, sizeof(void *));
    for (size_t i = 0; tiers != NULL && answer->tiers != NULL && i < b->rounds.n_tiers; i++) {
        answer->tiers[answer->n_tiers++] = point_tier_encode(&b->rounds.tiers[i], &tiers[i]);
    }
    answer->keys = key_uses_encode(&b->rounds.keys);
    answer->n_keys = b->rounds.keys.n;
    bool is_whole = answer->groups != NULL && answer->keys != NULL && answer->n_tiers == b->rounds.n_tiers;
    backup_answer(b, is_whole ? answer : NULL);
    free((void *)answer->keys);
    free((void *)answer->tiers);
    free(tiers);
    free(answer->groups);
}

void rounds_answer(struct backup_shard *b)
{
    Cairn__Backup__Answer answer = CAIRN__BACKUP__ANSWER__INIT;
    struct backup_rounds *r = &b->rounds;

    r->serial++;
    r->unconfirmed = r->unconfirmed || r->awaited > 0;
    answer.unconfirmed = r->unconfirmed;
    if (r->error != 0 && !MUTANT(VOID_ATTEMPT_COUNTS)) {
        answer.error = (uint32_t)r->error;
        answer.text = (char *)(uintptr_t)r->why;
    }
    if (r->step == STEP(PAUSE)) {
        sort_reports(&r->guarded);
        answer_with_commits(b, &answer);
    } else if (r->step == STEP(RESUME)) {
        answer_with_groups(b, &answer);
    } else {
        backup_answer(b, &answer);
    }
}

void rounds_init(struct backup_shard *b)
{
    list_init(&b->rounds.barriers);
    timer_init(&b->rounds.pause_timer, pause_ran_out);
}

void rounds_free(struct backup_shard *b)
{
    struct list *pos;

    while ((pos = list_pop_front(&b->rounds.barriers)) != NULL) { /* after a crash (simulation) */
        free(list_entry(pos, struct round_barrier, link));
    }
    free(b->rounds.unprepared.items);
    free(b->rounds.guarded.items);
    free(b->rounds.reported.items);
    free(b->rounds.tiers);
    free(b->rounds.keys.items);
    free(b->rounds.commits);
}
