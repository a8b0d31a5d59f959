/* The steps that go by size: they relieve logs that are nearly full, and give each node its share of the bytes. */
#include <stdlib.h>
#include <sys/param.h>

#include "proto/plan/planner_internal.h"

/* Evenly spread topics can still fill the disks unevenly, if a partition is huge or a disk is small. So a node that has
 * this much of its share is relieved even at the cost of the topics and of the numbers of replicas, ... */
#define SHARE_MAX_PERCENT 120
#define SHARE_NOISE_PERCENT 5
#define EMPTY_LOG_PERCENT 25 /* ... unless its log is emptier than this */
#define SMALL_LOG_PERCENT 50 /* a small log takes as much as the others until it is this full */
#define TOPIC_LOSS_MAX 512
#define SKIPS_PER_VISIT 16 /* partitions of other nodes, which are skipped in the time of one visit */
#define TRIES_PER_STEP 16  /* a search goes on while it finds a step for one in so many replicas */

/* ---- room -------------------------------------------------------------------------------------------------------- */

/* Moves the replica whose size is nearest to @wanted, of the topic that @to lacks most. */
static bool relieve(struct plan *plan, uint32_t from, uint32_t to, int64_t wanted)
{
    const struct plan_node *n = &plan->nodes[from];
    int64_t useless = (plan_noise_bytes(plan, n) - plan_live_room(n)) / plan->n_partitions;
    struct plan_scan scan = plan_sample(plan, plan->work->all, from);
    uint32_t seen = 0;
    struct plan_step best = {0};
    int64_t least = INT64_MAX;

    for_each_indexed (p, plan, &plan->work->replicas[from], &scan) {
        struct plan_step step = {p, from, to, NULL};
        int64_t cost = llabs(plan_log_bytes(p) - wanted);
        if (plan->work->goals & PLAN_TOPICS) {
            cost -= plan_topic_gain(plan, &step) * MIN(wanted, INT64_MAX >> 20);
        }
        if (cost < least && !p->coordinator && plan_log_bytes(p) > useless && plan_allows(plan, &step)) {
            least = cost;
            best = step;
        }
        seen++;
        if (best.p != NULL && seen >= plan->work->breadth) {
            break;
        }
    }
    if (best.p != NULL) {
        plan_take(plan, &best);
    }
    return best.p != NULL;
}

/* The room may not be enough for all nodes that need some, as when one node is added to a full cluster. So the fullest
 * one always goes first, and takes only its part of the room at a time. */
static bool step_room(struct plan *plan, set128 targets[PLAN_NODES_MAX])
{
    int64_t used_ppm[PLAN_NODES_MAX];
    int64_t all_room = 0;
    set128 overfull = 0;
    set128 givers = 0;

    set128_for_each (i, plan->work->usable) {
        const struct plan_node *n = &plan->nodes[i];
        used_ppm[i] = (int64_t)(1e6 * (double)n->log_bytes / ((double)n->log_bytes_max + 1e6));
        all_room += MAX(plan_live_room(n), 0);
        overfull |= (set128)(plan_live_room(n) < 0) << i;
    }
    set128_for_each (i, overfull) {
        givers |= (set128)((targets[i] & ~overfull) != 0) << i;
    }
    if (givers == 0) {
        return false;
    }
    uint32_t from = plan_highest(givers, used_ppm);
    uint32_t to = plan_lowest(targets[from] & ~overfull, used_ppm);
    int64_t excess = -plan_live_room(&plan->nodes[from]);
    if (!relieve(plan, from, to, MIN(2 * excess, all_room / set128_count(overfull)))) {
        targets[from] &= ~set128_of(to);
    }
    return true;
}

void plan_make_room(struct plan *plan)
{
    set128 targets[PLAN_NODES_MAX] = {0};

    set128_for_each (i, plan->work->usable) {
        if (plan_live_room(&plan->nodes[i]) < -plan_noise_bytes(plan, &plan->nodes[i])) {
            targets[i] = plan_all_targets(plan, i, plan->work->all);
        }
    }
    while (step_room(plan, targets)) {
    }
}

/* ---- shares ------------------------------------------------------------------------------------------------------ */

struct mean {
    double fill; /* bytes, as a part of the logs */
    int64_t bytes;
};

/* Of the usable ones of @nodes. */
static struct mean mean_of(const struct plan *plan, set128 nodes)
{
    int64_t bytes = 0;
    int64_t size = 1;
    int64_t count = 0;

    for (uint32_t i = 0; i < plan->n_nodes; i++, nodes >>= 1) {
        if (plan->nodes[i].usable && set128_has(nodes, 0)) {
            bytes += plan->nodes[i].bytes;
            size += plan->nodes[i].log_bytes_max;
            count++;
        }
    }
    return (struct mean){(double)bytes / (double)size, bytes / MAX(count, 1)};
}

/* A node that is not usable is not in the mean, so its log may be far larger than all the others together. */
static int64_t share_of(const struct plan_node *n, struct mean mean)
{
    return (int64_t)MIN(mean.fill * (double)n->log_bytes_max, (double)(INT64_MAX / PLAN_NODES_MAX));
}

int64_t plan_surpluses(const struct plan *plan, int64_t out[PLAN_NODES_MAX])
{
    struct mean mean = mean_of(plan, ~(set128)0);

    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        out[i] = plan->nodes[i].bytes - share_of(&plan->nodes[i], mean);
    }
    return MAX(mean.bytes / 100 * PLAN_MARGIN_PERCENT, PLAN_MARGIN_BYTES);
}

static int64_t share_among(const struct plan *plan, const struct plan_node *n, set128 nodes)
{
    struct mean mean = mean_of(plan, nodes);
    int64_t equal = MIN(mean.bytes, n->log_bytes_max / SHARE_MAX_PERCENT * SMALL_LOG_PERCENT);

    return MAX(share_of(n, mean), equal);
}

/* @noise: -1, 0 or 1. A small rack may have to hold more than its share, and its nodes then share that. */
static int64_t bytes_limit(const struct plan *plan, uint32_t node, int noise)
{
    const struct plan_node *n = &plan->nodes[node];
    int64_t share = share_among(plan, n, plan->work->usable);

    if ((plan->work->goals & PLAN_TOPICS) == 0 || (plan->work->goals & PLAN_BYTES) == 0) {
        return INT64_MAX;
    }
    if ((n->rack & plan->work->usable) != set128_of(node)) {
        share = MAX(share, share_among(plan, n, n->rack));
    }
    share = MAX(share, n->log_bytes_max / SHARE_MAX_PERCENT * EMPTY_LOG_PERCENT);
    return MAX(share / 100 * (SHARE_MAX_PERCENT + noise * SHARE_NOISE_PERCENT), share + PLAN_MARGIN_BYTES);
}

void plan_limit_bytes(struct plan *plan)
{
    set128_for_each (i, plan->work->usable) {
        plan->work->bytes_max[i] = bytes_limit(plan, i, plan->work->strict ? -1 : 0);
    }
}

/* One attempt to even out the bytes. */
struct shift {
    int64_t surplus[PLAN_NODES_MAX];
    int64_t margin;
    bool adds_copies;   /* otherwise it only revises which replicas the plan copies */
    int32_t topic_loss; /* that a step may cause. Above 0, the numbers of replicas may become uneven too, ... */
    int64_t keep[PLAN_NODES_MAX]; /* ... but a node gives only what it has beyond this */
};

static int64_t net_bytes(const struct plan_step *step)
{
    return step->p->bytes - (step->back != NULL ? step->back->bytes : 0);
}

/* Steps that move no more than this could not close the gap, even if there were one for each replica. */
static int64_t too_small(const struct plan *plan, const struct shift *s, uint32_t from, uint32_t to)
{
    const struct plan_node *n = &plan->nodes[from];

    return MIN(s->surplus[from] - s->surplus[to], n->bytes) / (n->replicas[0] + 1) / 2;
}

/* The best step halves the gap. One that copies must gain a third of what it copies. */
static void consider(const struct plan *plan, const struct shift *s, const struct plan_step *step,
                     struct plan_step *best)
{
    int64_t gap = s->surplus[step->from] - s->surplus[step->to];
    int64_t net = net_bytes(step);

    if (net <= too_small(plan, s, step->from, step->to) || net >= gap / 4 * 3 ||
        (best->p != NULL && llabs(net - gap / 2) >= llabs(net_bytes(best) - gap / 2))) {
        return;
    }
    if (plan_added_copies(step) > 0 && (!s->adds_copies || 3 * net < plan_added_bytes(step))) {
        return;
    }
    if ((plan->work->goals & PLAN_TOPICS) && plan_topic_gain(plan, step) < -s->topic_loss) {
        return;
    }
    if (plan_allows(plan, step)) {
        *best = *step;
    }
}

/* A smaller replica goes the other way if the numbers need that. Those of the same topic are tried first. */
static struct plan_step best_step(const struct plan *plan, const struct shift *s, struct plan_step step)
{
    struct plan_work *w = plan->work;
    struct plan_scan scan = plan_scan_from(w->all, w->topics[step.p->topic].begin);
    struct plan_step best = {0};
    uint32_t seen = 0;

    if ((s->topic_loss > 0 && !plan->only_keeps_topics) ||
        plan->nodes[step.from].replicas[0] > plan->nodes[step.to].replicas[0]) {
        consider(plan, s, &step, &best);
    }
    for_each_indexed (back, plan, &w->replicas[step.to], &scan) {
        step.back = back;
        if (!back->coordinator) {
            consider(plan, s, &step, &best);
        }
        w->tries_left--;
        seen++;
        if (seen == w->breadth) {
            break;
        }
    }
    return best;
}

static bool is_uneven(const struct plan *plan, const struct shift *s, uint32_t from, uint32_t to)
{
    return s->surplus[from] - s->surplus[to] > s->margin && plan->nodes[from].bytes > s->keep[from];
}

/* Takes steps, with the largest replicas first, until one of the two nodes has reached its share. */
static bool shift_between(struct plan *plan, struct shift *s, uint32_t from, uint32_t to)
{
    struct plan_work *w = plan->work;
    bool shifted = false;

    for (uint32_t i = 0; i < plan->n_partitions; i++) {
        struct plan_partition *p = w->by_size[i];
        w->visits_left -= i % SKIPS_PER_VISIT == 0;
        if (!plan_index_has(plan, &w->replicas[from], p) || p->coordinator ||
            !set128_has(plan_targets(plan, p, from), to)) {
            continue;
        }
        if (p->bytes <= too_small(plan, s, from, to)) {
            break;
        }
        struct plan_step step = best_step(plan, s, (struct plan_step){p, from, to, NULL});
        if (step.p == NULL) {
            continue;
        }
        plan_take(plan, &step);
        s->surplus[from] -= net_bytes(&step);
        s->surplus[to] += net_bytes(&step);
        w->tries_left += TRIES_PER_STEP * (int64_t)w->breadth;
        shifted = true;
        if (!is_uneven(plan, s, from, to) || s->surplus[from] < 0 || s->surplus[to] > 0) {
            break;
        }
    }
    return shifted;
}

static void shift(struct plan *plan, struct shift *s)
{
    const struct plan_work *w = plan->work;
    uint32_t emptiest = plan_lowest(w->takers, s->surplus);
    set128 targets[PLAN_NODES_MAX]; /* of each giver, without those that were tried in vain */
    set128 givers = 0;

    set128_for_each (i, w->usable) {
        if (is_uneven(plan, s, i, emptiest)) {
            givers |= set128_of(i);
            targets[i] = plan_all_targets(plan, i, plan->work->all);
        }
    }
    plan->work->tries_left = w->tries_max;
    while (givers != 0 && w->tries_left > 0 && w->visits_left > 0) {
        uint32_t from = plan_highest(givers, s->surplus);
        uint32_t to = plan_lowest(targets[from] | set128_of(from), s->surplus);
        if (!is_uneven(plan, s, from, to)) {
            givers &= ~set128_of(from);
        } else if (!shift_between(plan, s, from, to)) {
            targets[from] &= ~set128_of(to);
        }
    }
}

/* The cheapest means come first. */
void plan_even_bytes(struct plan *plan)
{
    struct shift s = {0};
    int64_t margin = plan_surpluses(plan, s.surplus);

    s.margin = margin / 2; /* so that a little growth does not start the next plan */
    if (plan->copy_bytes > 0) {
        shift(plan, &s);
    }
    s.margin = margin;
    s.adds_copies = true;
    shift(plan, &s);
    set128_for_each (i, plan->work->usable) {
        s.keep[i] = bytes_limit(plan, i, plan->work->strict ? 1 : 0);
    }
    s.margin = PLAN_MARGIN_BYTES;
    int64_t load_max = plan->work->load_max;
    if (load_max != INT64_MAX) { /* such a node is also worth half of what is left of the load's margin */
        plan->work->load_max += (plan_load_limit(plan, 3) - load_max) / 2;
    }
    for (s.topic_loss = 1; s.topic_loss <= TOPIC_LOSS_MAX; s.topic_loss *= 8) {
        shift(plan, &s);
    }
    plan->work->load_max = load_max;
}
