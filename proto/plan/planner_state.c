/* The planner's account of what each node has, and the limits that every step must keep to. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/copy_limit.h"
#include "proto/plan/planner_internal.h"

#define BASE_BYTES_MIN (1 << 20)

static size_t index_words(const struct plan *plan)
{
    return plan->n_partitions / 64 + 1;
}

static struct plan_partition *next_in(const struct plan *plan, const struct plan_index *index, struct plan_range *range)
{
    for (uint32_t at = range->begin; at < range->end; at = (at / 64 + 1) * 64) {
        uint64_t bits = index->partitions[at / 64] >> at % 64;
        if (bits != 0) {
            at += (uint32_t)__builtin_ctzll(bits);
            range->begin = at + 1;
            return at < range->end ? &plan->partitions[at] : NULL;
        }
    }
    return NULL;
}

static void count_in_index(const struct plan *plan, const struct plan_index *index, const struct plan_partition *p,
                           int sign)
{
    size_t at = (size_t)(p - plan->partitions);

    index->partitions[at / 64] ^= UINT64_C(1) << at % 64;
    index->of_topic[p->topic] += sign;
}

static void count_in_nodes(struct plan *plan, const struct plan_partition *p, int sign)
{
    set128_for_each (i, p->nodes) {
        plan->nodes[i].replicas[p->coordinator] += sign;
        plan->nodes[i].bytes += sign * p->bytes;
        plan->nodes[i].load += sign * p->load;
        if (!set128_has(p->had, i)) {
            plan->copy_bytes += sign * plan_copy_bytes(p);
            plan->nodes[i].spare_bytes = MAX(plan->nodes[i].spare_bytes, p->spare_bytes); /* see recount_spare() */
        }
    }
    set128_for_each (i, p->had & ~p->nodes) {
        plan->nodes[i].outgoing_bytes += sign * plan_log_bytes(p);
    }
    plan->nodes[p->leader].leaders[p->coordinator] += sign;
    plan->nodes[p->leader].load += sign * p->leader_load;
}

static void count(struct plan *plan, const struct plan_partition *p, int sign)
{
    struct plan_work *w = plan->work;

    count_in_nodes(plan, p, sign);
    if (w == NULL) {
        return;
    }
    set128_for_each (i, p->nodes) {
        count_in_index(plan, &w->replicas[i], p, sign);
        set128_for_each (k, p->nodes) {
            w->shared[i][k] += sign * (w->base_bytes + p->bytes);
        }
    }
    count_in_index(plan, &w->leaders[p->leader], p, sign);
}

void plan_count_other(struct plan *plan, const struct plan_partition *p, uint32_t topic)
{
    count_in_nodes(plan, p, 1);
    if (topic < plan->n_topics) {
        set128_for_each (i, p->nodes) {
            plan->work->replicas[i].of_topic[topic]++;
        }
        plan->work->leaders[p->leader].of_topic[topic]++;
    }
}

static void index_clear(const struct plan *plan, const struct plan_index *index)
{
    memset(index->partitions, 0, index_words(plan) * sizeof *index->partitions);
    memset(index->of_topic, 0, plan->n_topics * sizeof *index->of_topic);
}

void plan_count(struct plan *plan)
{
    plan->copy_bytes = 0;
    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        struct plan_node *n = &plan->nodes[i];
        n->load = n->bytes = n->outgoing_bytes = 0;
        n->spare_bytes = 0;
        n->replicas[0] = n->replicas[1] = n->leaders[0] = n->leaders[1] = 0;
        if (plan->work != NULL) {
            index_clear(plan, &plan->work->replicas[i]);
            index_clear(plan, &plan->work->leaders[i]);
            memset(plan->work->shared[i], 0, sizeof plan->work->shared[i]);
        }
    }
    for_each_partition (p, plan) {
        count(plan, p, 1);
    }
}

/* After the plan has taken back a copy to @node that needed the most room for compaction. */
static void recount_spare(struct plan *plan, uint32_t node)
{
    struct plan_node *n = &plan->nodes[node];
    struct plan_range left = plan->work->all;
    uint64_t most = 0;

    while (most < n->spare_bytes) {
        const struct plan_partition *p = next_in(plan, &plan->work->replicas[node], &left);
        if (p == NULL) {
            break;
        }
        if (!set128_has(p->had, node)) {
            most = MAX(most, p->spare_bytes);
        }
    }
    n->spare_bytes = most;
}

void plan_assign(struct plan *plan, struct plan_partition *p, set128 nodes, uint32_t leader)
{
    set128 taken_back = p->nodes & ~p->had & ~nodes;

    assert(set128_has(nodes, leader));
    set128_for_each (i, p->nodes ^ nodes) {
        plan->nodes[i].log_bytes += set128_has(nodes, i) ? plan_log_bytes(p) : -plan_log_bytes(p);
    }
    count(plan, p, -1);
    p->nodes = nodes;
    p->leader = leader;
    count(plan, p, 1);
    set128_for_each (i, taken_back) {
        if (p->spare_bytes > 0 && p->spare_bytes == plan->nodes[i].spare_bytes) {
            recount_spare(plan, i);
        }
    }
}

void plan_reassign(struct plan *plan, struct plan_partition *p, set128 nodes, uint32_t leader)
{
    if (p->nodes == p->had) {
        p->reason = plan->work->goal;
    }
    plan->served |= plan->work->goal;
    plan_assign(plan, p, nodes, leader);
}

static void move(struct plan *plan, struct plan_partition *p, uint32_t from, uint32_t to)
{
    assert(set128_has(p->nodes, from));
    assert(!set128_has(p->nodes, to));
    plan_reassign(plan, p, p->nodes ^ set128_of(from) ^ set128_of(to), p->leader == from ? to : p->leader);
}

void plan_take(struct plan *plan, const struct plan_step *step)
{
    move(plan, step->p, step->from, step->to);
    if (step->back != NULL) {
        move(plan, step->back, step->to, step->from);
    }
}

void plan_set_leader(struct plan *plan, struct plan_partition *p, uint32_t to)
{
    plan_reassign(plan, p, p->nodes, to);
}

/* ---- indexes ----------------------------------------------------------------------------------------------------- */

static bool index_open(const struct plan *plan, struct plan_index *index)
{
    index->partitions = malloc(index_words(plan) * sizeof *index->partitions);
    index->of_topic = malloc((plan->n_topics + 1) * sizeof *index->of_topic);
    return index->partitions != NULL && index->of_topic != NULL;
}

static int larger_first(const void *a, const void *b)
{
    const struct plan_partition *x = *(struct plan_partition *const *)a;
    const struct plan_partition *y = *(struct plan_partition *const *)b;

    if (x->bytes != y->bytes) {
        return x->bytes > y->bytes ? -1 : 1;
    }
    return (x > y) - (x < y);
}

bool plan_work_open(struct plan *plan)
{
    struct plan_work *w = calloc(1, sizeof *w);
    int64_t bytes = 0;

    plan->work = w;
    if (w == NULL) {
        return false;
    }
    assert(plan->max_fill_percent > 0);
    w->all.end = plan->n_partitions;
    w->topics = calloc(plan->n_topics + 1, sizeof *w->topics);
    w->weights = calloc(plan->n_topics + 1, sizeof *w->weights);
    w->by_size = (struct plan_partition **)calloc(plan->n_partitions + 1, sizeof *w->by_size);
    w->saved = calloc(plan->n_partitions + 1, sizeof *w->saved);
    if (w->topics == NULL || w->weights == NULL || w->by_size == NULL || w->saved == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        if (!index_open(plan, &w->replicas[i]) || !index_open(plan, &w->leaders[i])) {
            return false;
        }
        w->usable |= (set128)plan->nodes[i].usable << i;
        w->takers |= (set128)(plan->nodes[i].usable && !plan->nodes[i].drained) << i;
    }
    for (uint32_t i = 0; i < plan->n_partitions; i++) {
        struct plan_range *topic = &w->topics[plan->partitions[i].topic];
        if (topic->end == 0) {
            topic->begin = topic->end = i;
        }
        assert(topic->end == i);
        topic->end++;
        w->by_size[i] = &plan->partitions[i];
        bytes += plan->partitions[i].bytes;
    }
    w->base_bytes = MAX(bytes / MAX(plan->n_partitions, 1), BASE_BYTES_MIN);
    qsort((void *)w->by_size, plan->n_partitions, sizeof *w->by_size, larger_first);
    plan_count(plan);
    return true;
}

void plan_work_close(struct plan *plan)
{
    struct plan_work *w = plan->work;

    if (w == NULL) {
        return;
    }
    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        free(w->replicas[i].partitions);
        free(w->replicas[i].of_topic);
        free(w->leaders[i].partitions);
        free(w->leaders[i].of_topic);
    }
    free(w->topics);
    free(w->weights);
    free((void *)w->by_size);
    free(w->saved);
    free(w);
    plan->work = NULL;
}

struct plan_scan plan_scan_from(struct plan_range range, uint32_t first)
{
    first = MIN(MAX(first, range.begin), range.end);
    return (struct plan_scan){{first, range.end}, {range.begin, first}};
}

/* Of a short range, each node gives away consecutive partitions, which are on different shards. In a long one, each
 * search looks at other partitions. Steps of the golden ratio scatter the beginnings. */
struct plan_scan plan_sample(const struct plan *plan, struct plan_range range, uint32_t node)
{
    uint64_t length = range.end - range.begin;
    uint32_t turn = node;

    if (length > plan->work->breadth) {
        turn = plan->work->samples++;
    }
    uint32_t fraction = turn * UINT32_C(0x9e3779b9);
    return plan_scan_from(range, range.begin + (uint32_t)(length * fraction >> 32));
}

struct plan_partition *plan_next(const struct plan *plan, const struct plan_index *index, struct plan_scan *scan)
{
    if (plan->work->visits_left <= 0) {
        return NULL;
    }
    plan->work->visits_left--;
    struct plan_partition *p = next_in(plan, index, &scan->now);
    if (p == NULL) {
        *scan = (struct plan_scan){.now = scan->then};
        p = next_in(plan, index, &scan->now);
    }
    return p;
}

static uint32_t extreme(set128 set, const int64_t values[PLAN_NODES_MAX], int sign)
{
    uint32_t best = set128_first(set);
    int64_t most = sign * values[best];

    set128_for_each (i, set) {
        if (sign * values[i] > most) {
            most = sign * values[i];
            best = i;
        }
    }
    return best;
}

uint32_t plan_highest(set128 set, const int64_t values[PLAN_NODES_MAX])
{
    return extreme(set, values, 1);
}

uint32_t plan_lowest(set128 set, const int64_t values[PLAN_NODES_MAX])
{
    return extreme(set, values, -1);
}

/* ---- what a step may do ------------------------------------------------------------------------------------------ */

static int64_t room_with(const struct plan_node *n, int percent, uint64_t spare_bytes)
{
    return (int64_t)copy_max_bytes((uint64_t)n->log_bytes_max, n->kept_bytes, spare_bytes, (uint32_t)percent) -
           n->log_bytes;
}

int64_t plan_room(const struct plan_node *n, int percent)
{
    return room_with(n, percent, n->spare_bytes);
}

int64_t plan_room_for(const struct plan_node *n, int percent, const struct plan_partition *p)
{
    return room_with(n, percent, MAX(n->spare_bytes, p->spare_bytes));
}

int plan_max_percent(const struct plan *plan, uint32_t node, set128 gone)
{
    struct copy_facts copy = {.to_substitute = plan->nodes[node].substitute};

    set128_for_each (i, gone) {
        copy.replaces_dead |= plan->nodes[i].down;
    }
    return copy_max_percent(plan->max_fill_percent, copy);
}

int64_t plan_live_room(const struct plan_node *n)
{
    return plan_room(n, ROOM_TIGHT_PERCENT);
}

int64_t plan_noise_bytes(const struct plan *plan, const struct plan_node *n)
{
    if (!plan->work->strict || plan->work->only_required) {
        return 0;
    }
    return n->log_bytes_max / 100 * PLAN_NOISE_PERCENT;
}

static enum rank_room rate_room(const struct plan *plan, const struct plan_node *n, const struct plan_partition *p,
                                bool holds)
{
    if (!n->usable) {
        return RANK_ROOM_TIGHT; /* it is not known */
    }
    int64_t live_bytes = n->log_bytes + n->deleted_bytes;
    if (holds) {
        return node_rank_room(plan_room(n, plan->max_fill_percent) >= 0, live_bytes, n->log_bytes_max);
    }
    int64_t bytes = plan_log_bytes(p);
    return node_rank_room(bytes <= plan_room_for(n, plan->max_fill_percent, p), live_bytes + bytes, n->log_bytes_max);
}

struct placement_node plan_candidate(const struct plan *plan, const struct plan_partition *p, uint32_t node)
{
    const struct plan_node *n = &plan->nodes[node];
    const struct plan_work *w = plan->work;
    bool holds = set128_has(p->nodes, node);
    bool leads = p->leader == node;

    return (struct placement_node){.node = node,
                                   .rack = set128_first(n->rack) + 1,
                                   .alive = !n->down,
                                   .drained = n->drained,
                                   .leaving = n->leaving || n->closed,
                                   .room = rate_room(plan, n, p, holds),
                                   .replicas = (uint32_t)(n->replicas[0] + n->replicas[1]) - holds,
                                   .leaders = (uint32_t)(n->leaders[0] + n->leaders[1]) - leads,
                                   .topic_replicas = (uint32_t)w->replicas[node].of_topic[p->topic] - holds,
                                   .topic_leaders = (uint32_t)w->leaders[node].of_topic[p->topic] - leads};
}

set128 plan_better_racks(const struct plan *plan, const struct plan_partition *p, uint32_t from)
{
    set128 others = p->nodes & ~set128_of(from);
    int own = set128_count(others & plan->nodes[from].rack);
    set128 better = 0;

    for (uint32_t i = 0; own > 0 && i < plan->n_nodes; i++) {
        if (plan->nodes[i].usable && set128_count(others & plan->nodes[i].rack) < own) {
            better |= set128_of(i);
        }
    }
    return better & ~p->nodes;
}

set128 plan_targets(const struct plan *plan, const struct plan_partition *p, uint32_t from)
{
    set128 others = p->nodes & ~set128_of(from);
    set128 neighbours = others & plan->nodes[from].rack;
    set128 targets = plan->work->takers & ~p->nodes;

    if (plan->work->only_required) {
        if (from == p->had_leader) {
            return 0;
        }
        if (set128_has(p->had, from)) {
            targets &= p->had;
        }
    } else if (!plan->nodes[from].usable || (p->fixed && !set128_has(p->stuck, from))) {
        return 0;
    }
    set128_for_each (i, others) {
        if (neighbours == 0 || set128_count(others & plan->nodes[i].rack) > set128_count(neighbours)) {
            targets &= ~plan->nodes[i].rack;
        }
    }
    return targets;
}

set128 plan_all_targets(const struct plan *plan, uint32_t from, struct plan_range range)
{
    struct plan_scan scan = {.now = range};
    set128 targets = 0;

    for_each_indexed (p, plan, &plan->work->replicas[from], &scan) {
        targets |= plan_targets(plan, p, from);
    }
    return targets;
}

int64_t plan_replica_load(const struct plan_partition *p, uint32_t from)
{
    return p->load + (p->leader == from ? p->leader_load : 0);
}

bool plan_bears(const struct plan *plan, uint32_t node, int64_t in, int64_t out)
{
    if (in == 0 || (in <= out && !plan->work->strict)) {
        return true;
    }
    return plan->nodes[node].load + in - out <= plan->work->load_max;
}

/* What step.to may get. */
static int64_t target_room(const struct plan *plan, const struct plan_step *step)
{
    const struct plan_node *from = &plan->nodes[step->from];
    const struct plan_node *to = &plan->nodes[step->to];
    int64_t room = plan_room_for(to, ROOM_TIGHT_PERCENT, step->p) - to->deleted_bytes;

    if (!plan->work->only_required) {
        return room - plan_noise_bytes(plan, to);
    }
    /* Unless the replica moves on, the required change shares a rack or does not fit. */
    if (plan->work->goal == PLAN_RACKS || plan_room(from, plan->max_fill_percent) < 0) {
        return plan_room_for(to, plan->max_fill_percent, step->p);
    }
    /* The copy is made anyway, so a node may take it if that leaves it no fuller than the other one is. */
    int percent = (int)MIN(from->log_bytes / (from->log_bytes_max / 100 + 1), plan->max_fill_percent);
    return MAX(room, plan_room_for(to, MAX(percent, 0), step->p) - to->deleted_bytes);
}

/* Whether step.to can hold what it has after the step. */
static bool target_takes(const struct plan *plan, const struct plan_step *step)
{
    static const struct plan_partition nothing;
    const struct plan_partition *back = step->back != NULL ? step->back : &nothing;
    const struct plan_node *n = &plan->nodes[step->to];
    int64_t log_bytes = plan_log_bytes(step->p) - plan_log_bytes(back);
    int64_t bytes = step->p->bytes - back->bytes;

    if (log_bytes >= 0 && log_bytes > target_room(plan, step)) {
        return false;
    }
    if (bytes > 0 && n->bytes + bytes > plan->work->bytes_max[step->to]) {
        return false;
    }
    return plan_bears(plan, step->to, plan_replica_load(step->p, step->from), plan_replica_load(back, step->to)) &&
           set128_has(plan_targets(plan, step->p, step->from), step->to);
}

/* Moves run in any order, so a node may get all its new replicas before it loses any. */
static bool fits_at_peak(const struct plan *plan, const struct plan_step *step)
{
    const struct plan_node *n = &plan->nodes[step->to];
    int64_t bytes = n->outgoing_bytes + plan_log_bytes(step->p);

    if (step->back != NULL && !set128_has(step->back->had, step->to)) {
        bytes -= plan_log_bytes(step->back);
    }
    return set128_has(step->p->had, step->to) || bytes <= plan_room_for(n, plan->max_fill_percent, step->p);
}

static int added_copies(const struct plan_partition *p, uint32_t from, uint32_t to)
{
    return p == NULL ? 0 : set128_has(p->had, from) - set128_has(p->had, to);
}

/* As plan_added_bytes(), but what the copies send instead of what they store. */
static int64_t added_copy_bytes(const struct plan_step *step)
{
    int64_t bytes = added_copies(step->p, step->from, step->to) * plan_copy_bytes(step->p);

    if (step->back != NULL) {
        bytes += added_copies(step->back, step->to, step->from) * plan_copy_bytes(step->back);
    }
    return bytes;
}

bool plan_allows(const struct plan *plan, const struct plan_step *step)
{
    const struct plan_step reverse = {step->back, step->to, step->from, step->p};

    if (!target_takes(plan, step) || (step->back != NULL && !target_takes(plan, &reverse))) {
        return false;
    }
    int64_t added = plan->limits_copies ? added_copy_bytes(step) : 0;
    if ((added > 0 && plan->copy_bytes + added > plan->copy_bytes_max) || !fits_at_peak(plan, step) ||
        (step->back != NULL && !fits_at_peak(plan, &reverse))) {
        plan->work->was_limited = true;
        return false;
    }
    return true;
}

/* A replica that the plan has added moves on for nothing, and one that returns saves a copy. */
int plan_added_copies(const struct plan_step *step)
{
    return added_copies(step->p, step->from, step->to) + added_copies(step->back, step->to, step->from);
}

int64_t plan_added_bytes(const struct plan_step *step)
{
    int64_t bytes = added_copies(step->p, step->from, step->to) * step->p->bytes;

    if (step->back != NULL) {
        bytes += added_copies(step->back, step->to, step->from) * step->back->bytes;
    }
    return bytes;
}

/* It is half of what the step takes off the sum of the squares of all counts, so gains cannot go in circles. */
int32_t plan_topic_gain(const struct plan *plan, const struct plan_step *step)
{
    const int32_t *from = plan->work->replicas[step->from].of_topic;
    const int32_t *to = plan->work->replicas[step->to].of_topic;
    int32_t gain = from[step->p->topic] - to[step->p->topic] - 1;

    if (step->back == NULL) {
        return gain;
    }
    if (step->back->topic == step->p->topic) {
        return 0;
    }
    return gain + to[step->back->topic] - from[step->back->topic] - 1;
}
