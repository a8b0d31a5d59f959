/* The order of the planner's steps, and when it ends. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/plan/planner_internal.h"

#define PASSES_MAX 40
#define BURST_ROUNDS_MAX 4
/* The more partitions there are, the less one of them matters, so fewer are compared for a step. */
#define BREADTH_PARTITIONS 2000000
#define BREADTH_MIN 16
#define BREADTH_MAX 512
#define TRIES_PER_BREADTH 2000
#define TRIES_MIN 150000
/* The time of a plan is bounded by how many partitions it may visit, so that its result does not depend on a clock. */
#define VISITS_MAX 60000000
#define LOAD_VISITS_MAX 20000000 /* a load that cannot be evened out must not use up the visits of the other goals */
#define PASS_VISITS 10           /* for each partition: what a pass costs besides its searches */
#define REVISION_VISITS 100      /* for each partition that must change, in a plan without goals, ... */
#define REVISION_SEARCHES 16     /* ... and so many times work.tries_max */

/* Whether one of @goals is wanted. The next steps are then taken for @reason. */
static bool begin(const struct plan *plan, unsigned goals, enum plan_goal reason)
{
    plan->work->goal = reason;
    plan->work->tries_left = plan->work->tries_max;
    return (plan->work->goals & goals) != 0 && plan->work->visits_left > 0;
}

static void lift_limits(const struct plan *plan)
{
    plan->work->load_max = INT64_MAX;
    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        plan->work->bytes_max[i] = INT64_MAX;
    }
}

/* Takes the steps of each goal once. Returns whether there were any. */
static bool pass(struct plan *plan, bool may_copy, bool strict)
{
    struct plan_work *w = plan->work;
    unsigned served = plan->served;

    plan->served = 0;
    w->strict = strict;
    w->visits_left -= PASS_VISITS * (int64_t)plan->n_partitions;
    lift_limits(plan);
    if (may_copy && begin(plan, PLAN_BYTES | PLAN_ROOM, PLAN_ROOM)) {
        plan_make_room(plan);
    }
    if (may_copy && begin(plan, PLAN_RACKS, PLAN_RACKS)) {
        plan_spread_racks(plan);
    }
    if (w->goals & PLAN_LOAD) {
        w->load_max = plan_load_limit(plan, strict ? 1 : 2);
    }
    plan_limit_bytes(plan);
    if (may_copy && !plan->only_keeps_topics && begin(plan, PLAN_TOPICS, PLAN_TOPICS)) {
        plan_spread_topics(plan);
    }
    if (may_copy && begin(plan, PLAN_REPLICAS, PLAN_REPLICAS)) {
        plan_even_replicas(plan);
    }
    if (may_copy && begin(plan, PLAN_BYTES, PLAN_BYTES)) {
        plan_even_bytes(plan);
    }
    if (begin(plan, PLAN_TOPICS | PLAN_LEADERS, PLAN_LEADERS)) {
        plan_even_leaders(plan);
    }
    lift_limits(plan);
    if (begin(plan, PLAN_LOAD, PLAN_LOAD)) {
        plan_even_load(plan, may_copy);
    }
    bool stepped = plan->served != 0;
    plan->served |= served;
    return stepped;
}

/* A step for a lower goal may open a way for a higher one, so the passes are repeated. The first one has stricter limits,
 * and if it finds nothing, nothing moves. So noise in the figures of a node that is at a limit starts no second plan.
 * A large cluster always has another tiny step at the wider limits, and soon returns to the strict ones. */
static void settle(struct plan *plan, bool may_copy)
{
    bool stepped = pass(plan, may_copy, true);

    for (int i = 1; stepped && i < plan->work->passes_max; i++) {
        stepped = pass(plan, may_copy, i > (int)plan->work->breadth / 8);
    }
}

static void add_bursts(struct plan *plan, int sign)
{
    for_each_partition (p, plan) {
        p->load += sign * p->burst_load;
        p->leader_load += sign * p->burst_leader_load;
    }
    plan_count(plan);
}

/* Replicas follow the sustained load, because a burst would be over before its copies. If none has to move, this leaves
 * the leaders where they are, and returns false. @before has room for all partitions. */
static bool settle_without_bursts(struct plan *plan, struct plan_partition *before)
{
    unsigned served = plan->served;
    bool moved = false;

    memcpy(before, plan->partitions, plan->n_partitions * sizeof *before);
    add_bursts(plan, -1);
    settle(plan, true);
    for (uint32_t i = 0; i < plan->n_partitions; i++) {
        moved |= plan->partitions[i].nodes != before[i].nodes;
    }
    if (moved) {
        add_bursts(plan, 1);
    } else {
        memcpy(plan->partitions, before, plan->n_partitions * sizeof *before);
        plan->served = served;
        plan_count(plan);
    }
    return moved;
}

static bool pursue_goals(struct plan *plan)
{
    bool has_bursts = false;

    for_each_partition (p, plan) {
        has_bursts |= p->burst_load != 0 || p->burst_leader_load != 0;
    }
    if (!has_bursts || (plan->work->goals & PLAN_LOAD) == 0) {
        settle(plan, true);
        return true;
    }
    struct plan_partition *before = calloc(plan->n_partitions + 1, sizeof *before);
    if (before == NULL) {
        return false;
    }
    for (int round = 0; round < BURST_ROUNDS_MAX; round++) {
        if (!settle_without_bursts(plan, before) && round > 0) {
            break;
        }
        settle(plan, false);
    }
    free(before);
    return true;
}

/* @plan has its work. @n_partitions: of the whole cluster. Sets plan.unfinished if that may be so. */
static bool take_steps(struct plan *plan, unsigned goals, int passes_max, uint32_t n_partitions)
{
    struct plan_work *w = plan->work;

    plan_make_required(plan);
    if (plan->n_partitions == 0 || w->takers == 0) {
        return true;
    }
    w->only_required = goals == 0;
    w->goals = w->only_required ? PLAN_ALL & ~PLAN_LOAD : goals;
    w->passes_max = passes_max;
    w->breadth = MIN(MAX(BREADTH_PARTITIONS / n_partitions, BREADTH_MIN), BREADTH_MAX);
    w->tries_max = MAX((int64_t)w->breadth * TRIES_PER_BREADTH, TRIES_MIN);
    w->visits_left = VISITS_MAX;
    if (w->only_required) {
        w->visits_left = REVISION_VISITS * (int64_t)plan->n_partitions + REVISION_SEARCHES * w->tries_max;
    }
    w->load_visits_left = LOAD_VISITS_MAX;
    bool ok = pursue_goals(plan);
    plan->unfinished |= (w->was_limited || w->visits_left <= 0) && !w->only_required;
    return ok;
}

/* Fills @part with the partitions that must change, and counts the others in its nodes. @topics has room for those of
 * @plan, and gets their numbers in @part, plus one. */
static bool open_part(const struct plan *plan, struct plan *part, uint32_t *topics)
{
    part->n_partitions = part->n_topics = 0;
    for_each_partition (p, plan) {
        if (!plan_must_change(plan, p)) {
            continue;
        }
        if (topics[p->topic] == 0) {
            topics[p->topic] = ++part->n_topics;
        }
        part->partitions[part->n_partitions] = *p;
        part->partitions[part->n_partitions++].topic = topics[p->topic] - 1;
    }
    if (!plan_work_open(part)) {
        return false;
    }
    for_each_partition (p, plan) {
        if (!plan_must_change(plan, p)) {
            plan_count_other(part, p, topics[p->topic] != 0 ? topics[p->topic] - 1 : part->n_topics);
        }
    }
    return true;
}

static void merge_part(struct plan *plan, struct plan *part)
{
    const struct plan_partition *changed = part->partitions;

    for_each_partition (p, plan) {
        if (plan_must_change(plan, p)) {
            uint32_t topic = p->topic;
            *p = *changed++;
            p->topic = topic;
        }
    }
    memcpy(plan->nodes, part->nodes, sizeof plan->nodes);
    plan->copy_bytes = part->copy_bytes;
    plan->served = part->served;
    plan->unfinished = part->unfinished;
}

/* Without goals, no other partitions move than those that must change. They get a plan of their own, so that the steps
 * for one node of a large cluster do not search all partitions. */
static bool make_only_required(struct plan *plan, int passes_max)
{
    struct plan part = *plan;
    uint32_t *topics = calloc(plan->n_topics + 1, sizeof *topics);

    part.partitions = malloc((plan->n_partitions + 1) * sizeof *part.partitions);
    bool ok = topics != NULL && part.partitions != NULL && open_part(plan, &part, topics) &&
              take_steps(&part, 0, passes_max, plan->n_partitions);
    if (ok) {
        merge_part(plan, &part);
    }
    plan_work_close(&part);
    free(part.partitions);
    free(topics);
    return ok;
}

static bool make(struct plan *plan, unsigned goals, int passes_max)
{
    plan->served = 0;
    plan->unfinished = false;
    for_each_partition (p, plan) {
        p->had_leader = p->leader;
    }
    if (goals == 0) {
        return make_only_required(plan, passes_max);
    }
    bool ok = plan_work_open(plan) && take_steps(plan, goals, passes_max, plan->n_partitions);
    plan_work_close(plan);
    return ok;
}

bool plan_make(struct plan *plan, unsigned goals)
{
    if (!make(plan, goals, PASSES_MAX)) {
        return false;
    }
    plan_check(plan);
    if (!plan->unfinished) {
        return true;
    }
    /* Other steps may have made up for those that were refused. Only the second plan can tell. */
    struct plan second = *plan;
    second.limits_copies = false;
    second.partitions = calloc(plan->n_partitions + 1, sizeof *second.partitions);
    if (second.partitions == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < plan->n_partitions; i++) {
        second.partitions[i] = plan->partitions[i];
        second.partitions[i].had = plan->partitions[i].nodes;
    }
    bool ok = make(&second, goals, 1);
    plan->unfinished = second.served != 0;
    free(second.partitions);
    return ok;
}
