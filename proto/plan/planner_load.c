/* Evens out the measured load: by moving leadership, which copies nothing, and then by moving replicas.
 *
 * Measurements are noisy, so the margin is split in thirds. Only a node above the whole margin starts the search. The
 * search goes on until all nodes are within one third, and the other goals may fill a node up to two thirds. A result
 * that gains less than one third is dropped, or a partition that is too hot for any node would cause moves for ever. */
#include <string.h>
#include <sys/param.h>

#include "proto/plan/planner_internal.h"

#define TRIES_MAX 5000000 /* partitions that one search examines */

/* What a search may do besides moving leadership to a less busy replica. Sums of these are tried, the lowest first. */
#define DISPLACE 1U /* begin with one transfer that is too large to be a gain by itself */
#define COPY 2U     /* move replicas */

struct step {
    struct plan_partition *partition;
    uint32_t from;
    uint32_t to;
    double gain;
};

uint32_t plan_busiest(const struct plan *plan)
{
    uint32_t at = 0;

    for (uint32_t i = 1; i < plan->n_nodes; i++) {
        if (plan->nodes[i].usable && (!plan->nodes[at].usable || plan->nodes[i].load > plan->nodes[at].load)) {
            at = i;
        }
    }
    return at;
}

int64_t plan_mean_load(const struct plan *plan)
{
    int64_t sum = 0;
    int64_t usable = 0;

    for (const struct plan_node *n = plan->nodes; n < plan->nodes + plan->n_nodes; n++) {
        sum += n->usable ? n->load : 0;
        usable += n->usable;
    }
    return usable > 0 ? sum / usable : 0;
}

int64_t plan_load_limit(const struct plan *plan, int thirds)
{
    int64_t mean = plan_mean_load(plan);

    return mean < PLAN_LOAD_MIN ? INT64_MAX : mean + (mean * plan->margin_percent * thirds / 300);
}

static int64_t excess(const struct plan *plan, int64_t limit)
{
    int64_t sum = 0;

    for (const struct plan_node *n = plan->nodes; n < plan->nodes + plan->n_nodes; n++) {
        sum += n->usable && n->load > limit ? n->load - limit : 0;
    }
    return sum;
}

/* The gain is how much the step lowers the sum of the squares of the nodes' loads, so steps cannot go in circles. */
static double gain_of(const struct plan *plan, uint32_t from, uint32_t to, int64_t load)
{
    return (double)load * (double)(plan->nodes[from].load - plan->nodes[to].load - load);
}

static void consider_leaders(const struct plan *plan, uint32_t from, struct step *best)
{
    struct plan_scan all = {.now = plan->work->all};

    for_each_indexed (p, plan, &plan->work->leaders[from], &all) {
        plan->work->tries_left--;
        set128_for_each (to, plan_successors(plan, p)) {
            double gain = gain_of(plan, from, to, p->leader_load);
            if (gain > best->gain) {
                *best = (struct step){p, from, to, gain};
            }
        }
    }
}

static void consider_replicas(const struct plan *plan, uint32_t from, uint32_t idlest, struct step *best)
{
    struct plan_scan all = {.now = plan->work->all};

    for_each_indexed (p, plan, &plan->work->replicas[from], &all) {
        int64_t load = plan_replica_load(p, from);
        plan->work->tries_left--;
        if (gain_of(plan, from, idlest, load) <= best->gain) {
            continue;
        }
        set128_for_each (to, plan_targets(plan, p, from)) {
            double gain = gain_of(plan, from, to, load);
            if (gain > best->gain && plan_allows(plan, &(struct plan_step){p, from, to, NULL})) {
                *best = (struct step){p, from, to, gain};
            }
        }
    }
}

/* Relieves the busiest node that it can, of those with a load @above this. */
static bool relieve(struct plan *plan, int64_t above, bool copies)
{
    int64_t loads[PLAN_NODES_MAX];
    struct step best = {0};
    set128 busy = 0;

    set128_for_each (i, plan->work->usable) {
        loads[i] = plan->nodes[i].load;
        busy |= (set128)(loads[i] > above) << i;
    }
    while (busy != 0 && best.partition == NULL) {
        uint32_t from = plan_highest(busy, loads);
        if (copies) {
            consider_replicas(plan, from, plan_lowest(plan->work->takers, loads), &best);
        } else {
            consider_leaders(plan, from, &best);
        }
        busy &= ~set128_of(from);
    }
    if (best.partition != NULL && copies) {
        plan_take(plan, &(struct plan_step){best.partition, best.from, best.to, NULL});
    } else if (best.partition != NULL) {
        plan_set_leader(plan, best.partition, best.to);
    }
    return best.partition != NULL;
}

/* Takes the busiest node's heaviest leadership away, even if that overloads its successor for the moment. */
static struct plan_partition *displace_heaviest(struct plan *plan)
{
    uint32_t from = plan_busiest(plan);
    struct step best = {0};

    for_each_partition (p, plan) {
        set128_for_each (to, plan_successors(plan, p)) {
            struct step step = {p, p->leader, to, 0};
            step.gain = (double)p->leader_load * (double)(plan->nodes[step.from].load - plan->nodes[step.to].load);
            if (step.from == from && step.gain > best.gain) {
                best = step;
            }
        }
    }
    if (best.partition != NULL) {
        plan_set_leader(plan, best.partition, best.to);
    }
    return best.partition;
}

static void search(struct plan *plan, unsigned method)
{
    struct plan_partition *displaced = (method & DISPLACE) != 0 ? displace_heaviest(plan) : NULL;
    int64_t mean = plan_mean_load(plan);
    int64_t target = plan_load_limit(plan, 1);
    bool stepped = true;

    if (displaced != NULL) {
        displaced->fixed = true;
    }
    int64_t tries = MIN(TRIES_MAX, plan->work->load_visits_left);
    plan->work->tries_left = tries;
    while (stepped && plan->work->tries_left > 0 && excess(plan, target) > 0) {
        /* Relieving a node that is only a little above the mean can make room for a busier one. */
        stepped = relieve(plan, mean, false) || ((method & COPY) != 0 && relieve(plan, target, true));
    }
    plan->work->load_visits_left -= tries - plan->work->tries_left;
    if (displaced != NULL) {
        displaced->fixed = false;
    }
}

/* Gains count only above the load up to which the other goals fill nodes, so those cannot take them back. */
static void search_or_undo(struct plan *plan, unsigned method)
{
    struct plan_partition *saved = plan->work->saved;
    const struct plan before = *plan;
    int64_t fill = plan_load_limit(plan, 2);

    memcpy(saved, plan->partitions, plan->n_partitions * sizeof *saved);
    search(plan, method);
    if (excess(&before, fill) - excess(plan, fill) >= fill - plan_load_limit(plan, 1)) {
        return;
    }
    memcpy(plan->partitions, saved, plan->n_partitions * sizeof *saved);
    *plan = before;
    plan_count(plan);
}

void plan_even_load(struct plan *plan, bool may_copy)
{
    unsigned last = may_copy ? DISPLACE + COPY : DISPLACE;

    for (unsigned method = 0; method <= last && excess(plan, plan_load_limit(plan, 3)) > 0; method++) {
        if (plan->work->load_visits_left <= 0 || plan->work->visits_left <= 0) {
            return;
        }
        search_or_undo(plan, method);
    }
}
