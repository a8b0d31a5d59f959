/* Spreads the preferred leaders: those of each topic, and then all together. This copies nothing. */
#include <sys/param.h>

#include "proto/plan/planner_internal.h"

#define TOPIC_WEIGHT (INT64_C(1) << 24) /* more than any difference between the nodes' totals */

uint32_t plan_best_leader(const struct plan *plan, const struct plan_partition *p, set128 candidates)
{
    struct placement_node best = {.node = PLAN_NO_NODE};

    set128_for_each (i, candidates) {
        struct placement_node candidate = plan_candidate(plan, p, i);
        if (best.node == PLAN_NO_NODE || placement_leads_better(&candidate, &best)) {
            best = candidate;
        }
    }
    return best.node;
}

set128 plan_successors(const struct plan *plan, const struct plan_partition *p)
{
    bool stays = plan->work->only_required ? p->leader == p->had_leader : p->fixed;

    return stays ? 0 : p->nodes & plan->work->takers & ~set128_of(p->leader);
}

static int64_t topic_gain(const struct plan *plan, const struct plan_partition *p, uint32_t to)
{
    const struct plan_work *w = plan->work;

    if ((w->goals & PLAN_TOPICS) == 0) {
        return 0;
    }
    return w->leaders[p->leader].of_topic[p->topic] - w->leaders[to].of_topic[p->topic] - 1;
}

/* As in plan_topic_gain(), gains lower a sum of squares. */
static int64_t gain_of(const struct plan *plan, const struct plan_partition *p, uint32_t to)
{
    int64_t gain = topic_gain(plan, p, to) * plan->work->weights[p->topic] * TOPIC_WEIGHT;

    if (plan->work->goals & PLAN_LEADERS) {
        gain += plan->nodes[p->leader].leaders[p->coordinator] - plan->nodes[to].leaders[p->coordinator] - 1;
    }
    return gain;
}

static void set_goal(const struct plan *plan, int64_t gain)
{
    plan->work->goal = gain > TOPIC_WEIGHT / 2 ? PLAN_TOPICS : PLAN_LEADERS;
}

static bool hand_over(struct plan *plan, struct plan_partition *p)
{
    set128 better = 0;

    set128_for_each (i, plan_successors(plan, p)) {
        if (gain_of(plan, p, i) > 0 && plan_bears(plan, i, p->leader_load, 0)) {
            better |= set128_of(i);
        }
    }
    if (better != 0) {
        uint32_t to = plan_best_leader(plan, p, better);
        set_goal(plan, gain_of(plan, p, to));
        plan_set_leader(plan, p, to);
    }
    return better != 0;
}

/* @via takes the leadership of @p, and passes another one on or back. So a node that bears no more load can still
 * exchange leaderships, and one of a topic can reach a node of the same rack. */
static bool hand_over_twice(struct plan *plan, struct plan_partition *p, uint32_t via)
{
    struct plan_scan all = {.now = plan->work->all};
    int64_t first_gain = gain_of(plan, p, via);
    struct plan_step best = {.from = p->leader};
    int64_t most = 0;

    plan_assign(plan, p, p->nodes, via);
    plan->nodes[via].load -= p->leader_load; /* plan_bears() compares with the loads before both transfers */
    plan->nodes[best.from].load += p->leader_load;
    for_each_indexed (next, plan, &plan->work->leaders[via], &all) {
        plan->work->tries_left--;
        if (next == p || !plan_bears(plan, via, p->leader_load, next->leader_load)) {
            continue;
        }
        set128_for_each (to, plan_successors(plan, next)) {
            int64_t gain = first_gain + gain_of(plan, next, to);
            if (gain > most && plan_bears(plan, to, next->leader_load, to == best.from ? p->leader_load : 0)) {
                most = gain;
                best.p = next;
                best.to = to;
            }
        }
    }
    plan->nodes[via].load += p->leader_load;
    plan->nodes[best.from].load -= p->leader_load;
    plan_assign(plan, p, p->nodes, best.from);
    if (best.p != NULL) {
        set_goal(plan, most);
        plan_set_leader(plan, p, via);
        plan_set_leader(plan, best.p, best.to);
    }
    return best.p != NULL;
}

/* The leaderships that are being spread: those of one topic, or those of all topics except the coordinators. */
struct spread {
    struct plan_range range;
    bool is_topic;
    int64_t counts[PLAN_NODES_MAX];
};

/* Returns the nodes that lead at least two more than another. */
static set128 count_leaders(const struct plan *plan, struct spread *s)
{
    uint32_t topic = plan->partitions[s->range.begin].topic;
    set128 givers = 0;

    set128_for_each (i, plan->work->usable) {
        s->counts[i] = s->is_topic ? plan->work->leaders[i].of_topic[topic] : plan->nodes[i].leaders[0];
    }
    int64_t fewest = s->counts[plan_lowest(plan->work->takers, s->counts)];
    set128_for_each (i, plan->work->usable) {
        givers |= (set128)(s->counts[i] > fewest + 1) << i;
    }
    return givers;
}

/* Passes one leadership from @from to a node that has two fewer, through other nodes if they share no partition. If
 * there is no such node, all that it has reached join @dead_ends. */
static void pass_along(struct plan *plan, const struct spread *s, uint32_t from, set128 *dead_ends)
{
    struct plan_partition *by[PLAN_NODES_MAX]; /* the partition whose leadership a node would get */
    uint32_t queue[PLAN_NODES_MAX] = {from};
    set128 reached = set128_of(from);
    uint32_t to = from;

    for (uint32_t at = 0, n = 1; at < n && to == from; at++) {
        struct plan_scan scan = {.now = s->range};
        for_each_indexed (p, plan, &plan->work->leaders[queue[at]], &scan) {
            set128_for_each (i, plan_successors(plan, p) & ~reached & ~*dead_ends) {
                bool harms = !s->is_topic && (p->coordinator || topic_gain(plan, p, i) < 0);
                if (!harms && plan_bears(plan, i, p->leader_load, 0)) {
                    by[i] = p;
                    queue[n++] = i;
                    reached |= set128_of(i);
                    to = s->counts[i] + 1 < s->counts[from] ? i : to;
                }
            }
            if (to != from) {
                break;
            }
        }
    }
    if (to == from) {
        *dead_ends |= reached;
        return;
    }
    while (to != from) {
        uint32_t giver = by[to]->leader;
        plan_set_leader(plan, by[to], to);
        to = giver;
    }
}

static void spread(struct plan *plan, struct plan_range range, bool is_topic, enum plan_goal goal)
{
    struct spread s = {.range = range, .is_topic = is_topic};
    set128 givers = count_leaders(plan, &s);
    set128 dead_ends = 0;

    plan->work->goal = goal;
    while ((givers & ~dead_ends) != 0) {
        pass_along(plan, &s, plan_highest(givers & ~dead_ends, s.counts), &dead_ends);
        givers = count_leaders(plan, &s);
    }
    for (uint32_t i = range.begin; i < range.end && plan->work->tries_left > 0; i++) {
        struct plan_partition *p = &plan->partitions[i];
        set128_for_each (via, set128_has(givers, p->leader) ? plan_successors(plan, p) : 0) {
            if (hand_over_twice(plan, p, via)) {
                givers = count_leaders(plan, &s);
                break;
            }
        }
    }
}

/* If the load leaves no way to spread all topics, the busy ones matter most. The weights are coarse, against noise. */
static void weigh_topics(const struct plan *plan)
{
    int64_t unit = MAX(plan_mean_load(plan), PLAN_LOAD_MIN) / 4;

    for (uint32_t t = 0; t < plan->n_topics; t++) {
        int64_t load = 0;
        for (uint32_t i = plan->work->topics[t].begin; i < plan->work->topics[t].end; i++) {
            load += plan->partitions[i].leader_load;
        }
        plan->work->weights[t] = 1 + MIN(load / unit, PLAN_NODES_MAX);
    }
}

void plan_even_leaders(struct plan *plan)
{
    const struct plan_work *w = plan->work;

    weigh_topics(plan);
    for (bool changed = true; changed;) {
        changed = false;
        for_each_partition (p, plan) {
            changed |= hand_over(plan, p);
        }
    }
    for (const struct plan_range *t = w->topics; t < w->topics + plan->n_topics; t++) {
        enum plan_goal goal = plan->partitions[t->begin].coordinator ? PLAN_LEADERS : PLAN_TOPICS;
        if (t->end - t->begin > 1 && (w->goals & goal)) {
            spread(plan, *t, true, goal);
        }
    }
    if (w->goals & PLAN_LEADERS) {
        spread(plan, plan->work->all, false, PLAN_LEADERS);
    }
}
