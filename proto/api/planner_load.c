/* Evens out the measured load: by moving leadership, which copies nothing, and then by moving replicas.
 *
 * Measurements are noisy, so the margin is split in thirds. Only a node above the whole margin starts the search. The
 * search goes on until all nodes are within one third, and the other goals may fill a node up to two thirds. A result
 * that gains less than one third is dropped, or a partition that is too hot for any node would cause moves for ever. */
#include <stdlib.h>
#include <string.h>

#include "proto/api/planner_internal.h"

#define STEPS_MAX 2000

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
static void consider(const struct plan *plan, struct step step, int64_t load, struct step *best)
{
    step.gain = (double)load * (double)(plan->nodes[step.from].load - plan->nodes[step.to].load - load);
    if (step.gain > best->gain) {
        *best = step;
    }
}

static bool step_leader(struct plan *plan, int64_t above)
{
    struct step best = {0};

    for_each_partition (p, plan) {
        for (set128 set = p->fixed || plan->nodes[p->leader].load <= above ? 0 : p->nodes; set != 0; set &= set - 1) {
            consider(plan, (struct step){p, p->leader, set128_first(set), 0}, p->leader_load, &best);
        }
    }
    if (best.partition != NULL) {
        plan_set_leader(plan, best.partition, best.to);
    }
    return best.partition != NULL;
}

static bool step_replica(struct plan *plan, int64_t above)
{
    struct step best = {0};

    for_each_partition (p, plan) {
        for (set128 set = p->nodes; set != 0; set &= set - 1) {
            uint32_t from = set128_first(set);
            for (uint32_t to = 0; to < plan->n_nodes && plan->nodes[from].load > above; to++) {
                if (plan_may_move(plan, p, from, to)) {
                    consider(plan, (struct step){p, from, to, 0}, plan_replica_load(p, from), &best);
                }
            }
        }
    }
    if (best.partition != NULL) {
        plan_move(plan, best.partition, best.from, best.to);
    }
    return best.partition != NULL;
}

/* Takes the busiest node's heaviest leadership away, even if that overloads its successor for the moment. */
static struct plan_partition *displace_heaviest(struct plan *plan)
{
    uint32_t from = plan_busiest(plan);
    struct step best = {0};

    for_each_partition (p, plan) {
        for (set128 set = p->fixed ? 0 : p->nodes & ~set128_of(p->leader); set != 0; set &= set - 1) {
            struct step step = {p, p->leader, set128_first(set), 0};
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
    for (int i = 0; stepped && i < STEPS_MAX && excess(plan, target) > 0; i++) {
        /* Relieving a node that is only a little above the mean can make room for a busier one. */
        stepped = step_leader(plan, target) || step_leader(plan, mean) ||
                  ((method & COPY) != 0 && step_replica(plan, target));
    }
    if (displaced != NULL) {
        displaced->fixed = false;
    }
}

/* Gains count only above the load up to which the other goals fill nodes, so those cannot take them back. */
static void search_or_undo(struct plan *plan, unsigned method, struct plan_partition *saved)
{
    const struct plan before = *plan;
    int64_t fill = plan_load_limit(plan, 2);

    memcpy(saved, plan->partitions, plan->n_partitions * sizeof *saved);
    search(plan, method);
    if (excess(&before, fill) - excess(plan, fill) >= fill - plan_load_limit(plan, 1)) {
        plan->served |= PLAN_LOAD;
        return;
    }
    memcpy(plan->partitions, saved, plan->n_partitions * sizeof *saved);
    *plan = before;
    plan_count(plan);
}

bool plan_even_load(struct plan *plan)
{
    struct plan_partition *saved = malloc((plan->n_partitions + 1) * sizeof *saved);

    if (saved == NULL) {
        return false;
    }
    for (unsigned method = 0; method <= DISPLACE + COPY && excess(plan, plan_load_limit(plan, 3)) > 0; method++) {
        search_or_undo(plan, method, saved);
    }
    free(saved);
    return true;
}
