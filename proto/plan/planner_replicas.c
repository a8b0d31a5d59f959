/* The steps that go by the ranking of nodes: required changes, racks, and the numbers of replicas. */
#include <stdlib.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "proto/plan/planner_internal.h"

#define VARIETY_WEIGHT 256 /* in eighths of the size that a moved replica should have */

/* Some nodes, in the form that the ranking takes. */
struct candidates {
    struct placement_node nodes[PLAN_NODES_MAX];
    uint32_t positions[PLAN_NODES_MAX];
    uint32_t n;
};

/* Lists the nodes of @first, and then those of @then. */
static void list(const struct plan *plan, const struct plan_partition *p, set128 first, set128 then,
                 struct candidates *c)
{
    const set128 sets[] = {first, then & ~first};

    c->n = 0;
    for (size_t k = 0; k < 2; k++) {
        set128_for_each (i, sets[k]) {
            c->nodes[c->n] = plan_candidate(plan, p, i);
            c->positions[c->n] = c->n;
            c->n++;
        }
    }
}

/* Of @candidates, to join @nodes. */
static uint32_t best_node(const struct plan *plan, const struct plan_partition *p, set128 nodes, set128 candidates)
{
    struct candidates c;

    list(plan, p, nodes, candidates, &c);
    uint32_t best = placement_best(c.nodes, c.n, c.positions, (uint32_t)set128_count(nodes), 0);
    return best < c.n ? c.nodes[best].node : PLAN_NO_NODE;
}

/* Of @candidates, to leave @nodes. */
static uint32_t worst_node(const struct plan *plan, const struct plan_partition *p, set128 nodes, set128 candidates)
{
    struct candidates c;
    uint32_t leader = 0;

    list(plan, p, candidates, nodes, &c);
    while (leader < c.n && c.nodes[leader].node != p->leader) {
        leader++;
    }
    return c.nodes[placement_worst(c.nodes, c.positions, c.n, (uint32_t)set128_count(candidates), leader)].node;
}

/* ---- required changes -------------------------------------------------------------------------------------------- */

/* A copy to a node without room would never begin, and a replica in a shared rack is better than none. Nodes reserve no
 * space for coordinators and empty partitions. PLAN_NO_NODE: the replica is left out. */
static uint32_t node_to_add(const struct plan *plan, struct plan_partition *p, set128 nodes, set128 candidates)
{
    set128 running = 0;
    set128 fitting = 0;

    set128_for_each (i, candidates) {
        const struct plan_node *n = &plan->nodes[i];
        bool fits =
            !n->usable || plan_log_bytes(p) <= plan_room_for(n, plan_max_percent(plan, i, p->nodes & ~nodes), p);
        running |= (set128)!n->down << i;
        fitting |= (set128)(!n->down && fits) << i;
    }
    if (fitting != 0) {
        return best_node(plan, p, nodes, fitting);
    }
    if (!plan->only_fitting) {
        return best_node(plan, p, nodes, candidates);
    }
    p->lacks_room = running != 0 && !p->coordinator && plan_log_bytes(p) > 0;
    return p->lacks_room ? PLAN_NO_NODE : best_node(plan, p, nodes, running);
}

static void require(struct plan *plan, struct plan_partition *p, int replication, set128 staying, set128 open)
{
    set128 nodes = p->nodes & staying;

    while (set128_count(nodes) < replication) {
        uint32_t node = node_to_add(plan, p, nodes, open & ~nodes);
        if (node == PLAN_NO_NODE) {
            break;
        }
        nodes |= set128_of(node);
    }
    if (set128_count(nodes) < replication) {
        nodes |= p->nodes; /* too few nodes stay, and no replica is given up for that */
    }
    while (set128_count(nodes) > replication) {
        nodes &= ~set128_of(worst_node(plan, p, nodes, nodes));
    }
    int64_t copy_bytes = set128_count(nodes & ~p->nodes) * plan_copy_bytes(p);
    if (plan->limits_copies && plan->copy_bytes + copy_bytes > plan->copy_bytes_max) {
        plan->unfinished = true;
    } else if (nodes != p->nodes) {
        plan->work->goal = (p->nodes & ~staying) != 0 ? PLAN_REMOVAL : PLAN_REPLICATION;
        plan_reassign(plan, p, nodes, set128_has(nodes, p->leader) ? p->leader : plan_best_leader(plan, p, nodes));
    }
}

bool plan_must_change(const struct plan *plan, const struct plan_partition *p)
{
    bool must = p->replication != 0 && (int)p->replication != set128_count(p->nodes);

    set128_for_each (i, p->nodes) {
        must |= plan->nodes[i].leaving;
    }
    return must && !p->excluded;
}

/* How many more nodes @p can lose before it goes offline. */
static int spare_replicas(const struct plan_partition *p, set128 down)
{
    int majority = set128_count(p->had) / 2 + 1;

    return MUTANT(HEAL_IGNORES_RISK) ? 0 : MAX(set128_count(p->had & ~down) - majority, 0);
}

/* If the room is not enough for all, those most at risk get it. Among equals, large partitions go first, because small
 * ones still fit into the room that is left. */
void plan_make_required(struct plan *plan)
{
    set128 staying = 0;
    set128 closed = 0;
    set128 down = 0;
    int spare_max = 0;

    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        staying |= (set128)!plan->nodes[i].leaving << i;
        closed |= (set128)plan->nodes[i].closed << i;
        down |= (set128)plan->nodes[i].down << i;
    }
    for (int spare = 0; spare <= spare_max; spare++) {
        for (uint32_t i = 0; i < plan->n_partitions; i++) {
            struct plan_partition *p = plan->work->by_size[i];
            int replication = p->replication != 0 ? (int)p->replication : set128_count(p->nodes);
            int turn = plan->only_fitting ? spare_replicas(p, down) : 0;
            spare_max = MAX(spare_max, turn);
            if (!p->excluded && turn == spare) {
                require(plan, p, replication, staying, staying & ~closed);
            }
        }
    }
}

/* ---- racks ------------------------------------------------------------------------------------------------------- */

static bool step_racks(struct plan *plan, struct plan_partition *p)
{
    set128 crowded = 0;

    set128_for_each (i, p->nodes) {
        crowded |= p->nodes & plan->nodes[i].rack & ~set128_of(i);
    }
    while (crowded != 0) {
        uint32_t from = worst_node(plan, p, p->nodes, crowded);
        set128 allowed = 0;
        set128_for_each (to, plan_better_racks(plan, p, from) & plan_targets(plan, p, from)) {
            allowed |= (set128)plan_allows(plan, &(struct plan_step){p, from, to, NULL}) << to;
        }
        if (allowed != 0) {
            uint32_t to = best_node(plan, p, p->nodes & ~set128_of(from), allowed);
            plan_take(plan, &(struct plan_step){p, from, to, NULL});
            return true;
        }
        crowded &= ~set128_of(from);
    }
    return false;
}

void plan_spread_racks(struct plan *plan)
{
    for_each_partition (p, plan) {
        while (step_racks(plan, p)) {
        }
    }
}

/* ---- numbers of replicas ----------------------------------------------------------------------------------------- */

/* The replicas that are being spread: those of one topic, or those of all topics except the coordinators. */
struct spread {
    struct plan_range range;
    bool is_topic;
    int64_t counts[PLAN_NODES_MAX];
    int64_t weights[PLAN_NODES_MAX]; /* as in the ranking: the count, and among equals the node's total */
    int64_t bytes;                   /* the size that a moved replica should have */
};

static void weigh(const struct plan *plan, struct spread *s, uint32_t node)
{
    const struct plan_node *n = &plan->nodes[node];
    const struct plan_partition *first = &plan->partitions[s->range.begin];

    s->counts[node] = s->is_topic ? plan->work->replicas[node].of_topic[first->topic] : n->replicas[0];
    s->weights[node] = (s->counts[node] << 40) + ((int64_t)n->replicas[0] << 16) + n->replicas[1];
}

/* The size that the next replicas for @to should have: just enough that its bytes end within the margin. */
static int64_t wanted_bytes(const struct plan *plan, uint32_t to)
{
    int64_t surplus[PLAN_NODES_MAX] = {0};
    int64_t lack = -plan_surpluses(plan, surplus) / 4;
    int64_t replicas = 0;

    lack -= surplus[to];
    set128_for_each (i, plan->work->usable) {
        replicas += plan->nodes[i].replicas[0];
    }
    replicas = replicas / set128_count(plan->work->usable) - plan->nodes[to].replicas[0];
    return MAX(lack, 0) / MAX(replicas, 1);
}

/* From -VARIETY_WEIGHT, if the partition's other nodes share nothing with step.to yet, to VARIETY_WEIGHT. Nodes that
 * went by size alone would all give away the same partitions. After a loss, only few nodes could then take over the
 * leaderships, and only the others the replicas. */
static int64_t sameness(const struct plan *plan, const struct plan_step *step)
{
    int64_t with_from = 0;
    int64_t with_to = 0;

    set128_for_each (i, step->p->nodes & ~set128_of(step->from)) {
        with_from += plan->work->shared[step->from][i];
        with_to += plan->work->shared[step->to][i];
    }
    return (with_to - with_from) / ((with_to + with_from) / VARIETY_WEIGHT + 1);
}

/* The best replica to move needs no further copy. Then comes one of about the wanted size whose new set of nodes is
 * rare, and then its topic. */
static int64_t cost_of(const struct plan *plan, const struct spread *s, const struct plan_step *step)
{
    int64_t unlike = llabs(step->p->bytes - s->bytes) / (s->bytes / 8 + (1 << 20));
    int64_t cost = plan_added_copies(step) * (INT64_C(1) << 40) + unlike + sameness(plan, step);

    return cost * (1 << 16) - plan_topic_gain(plan, step);
}

/* Sets best.p, if a replica can move. */
static void choose(const struct plan *plan, const struct spread *s, struct plan_step *best)
{
    struct plan_work *w = plan->work;
    struct plan_scan scan = plan_sample(plan, s->range, best->from);
    int64_t least = INT64_MAX;
    uint32_t seen = 0;

    for_each_indexed (p, plan, &w->replicas[best->from], &scan) {
        struct plan_step step = {p, best->from, best->to, NULL};
        if (best->p != NULL && seen >= w->breadth) {
            return;
        }
        seen++;
        if ((p->coordinator && !s->is_topic) || ((w->goals & PLAN_TOPICS) && plan_topic_gain(plan, &step) < 0)) {
            continue;
        }
        int64_t cost = cost_of(plan, s, &step);
        if (cost < least && plan_allows(plan, &step)) {
            least = cost;
            best->p = p;
        }
    }
    if (best->p == NULL) {
        w->tries_left -= seen;
    }
}

/* A node that can take no more load or bytes may still exchange a replica for one of another topic. */
static void choose_swap(const struct plan *plan, const struct spread *s, struct plan_step *best)
{
    struct plan_work *w = plan->work;
    struct plan_scan topic = {.now = s->range};

    for_each_indexed (p, plan, &w->replicas[best->from], &topic) {
        struct plan_scan all = {.now = plan->work->all};
        if (w->tries_left <= 0 || !set128_has(plan_targets(plan, p, best->from), best->to)) {
            continue;
        }
        for_each_indexed (back, plan, &w->replicas[best->to], &all) {
            struct plan_step step = {p, best->from, best->to, back};
            w->tries_left--;
            if (back->coordinator == p->coordinator && plan_topic_gain(plan, &step) > 0 && plan_allows(plan, &step) &&
                (best->p == NULL || plan_added_bytes(&step) < plan_added_bytes(best))) {
                *best = step;
            }
        }
    }
}

/* The emptiest of @takers. If a giver always chose the same one, these two would never share a partition. So among
 * equal counts, it is the one with which @from shares most, unless this may be the last replica that it gives. */
static uint32_t taker_for(const struct plan *plan, const struct spread *s, uint32_t from, set128 takers)
{
    uint32_t emptiest = plan_lowest(takers | set128_of(from), s->weights);
    set128 equals = 0;

    if (s->counts[from] <= s->counts[emptiest] + 2) {
        return emptiest;
    }
    set128_for_each (i, takers) {
        equals |= (set128)(s->counts[i] == s->counts[emptiest]) << i;
    }
    return plan_highest(equals, plan->work->shared[from]);
}

/* Always from the fullest node to the emptiest one, so that no more replicas move than needed. */
static void spread(struct plan *plan, struct spread *s)
{
    const struct plan_work *w = plan->work;
    set128 targets[PLAN_NODES_MAX]; /* of each giver, without those that were tried in vain */
    set128 takers = w->takers;
    set128 givers = 0;

    set128_for_each (i, w->usable) {
        weigh(plan, s, i);
    }
    int64_t fewest = s->counts[plan_lowest(w->takers, s->counts)];
    set128_for_each (i, w->usable) {
        if (s->counts[i] > fewest + 1) {
            givers |= set128_of(i);
            targets[i] = plan_all_targets(plan, i, s->range);
        }
    }
    while (givers != 0) {
        struct plan_step step = {.from = plan_highest(givers, s->weights)};
        step.to = taker_for(plan, s, step.from, targets[step.from] & takers);
        if (s->counts[step.from] <= s->counts[step.to] + 1) {
            givers &= ~set128_of(step.from);
            continue;
        }
        if (!s->is_topic && (w->goals & PLAN_BYTES)) {
            s->bytes = wanted_bytes(plan, step.to);
        }
        choose(plan, s, &step);
        if (step.p == NULL && w->goal == PLAN_TOPICS && w->tries_left > 0) {
            choose_swap(plan, s, &step);
        }
        if (step.p == NULL) {
            targets[step.from] &= ~set128_of(step.to);
            if (w->tries_left <= 0) { /* it is probably at a limit, and would refuse the other givers too */
                takers &= ~set128_of(step.to);
            }
            continue;
        }
        plan_take(plan, &step);
        weigh(plan, s, step.from);
        weigh(plan, s, step.to);
    }
}

/* Replicas of the topic's mean size spread its bytes along with their number. */
static void spread_topic(struct plan *plan, struct plan_range range)
{
    struct spread s = {.range = range, .is_topic = true};

    for (uint32_t i = range.begin; i < range.end && (plan->work->goals & PLAN_BYTES); i++) {
        s.bytes += plan->partitions[i].bytes / (range.end - range.begin);
    }
    spread(plan, &s);
}

void plan_spread_topics(struct plan *plan)
{
    for (uint32_t i = 0; i < plan->n_partitions; i++) { /* topics with large partitions first */
        const struct plan_partition *p = plan->work->by_size[i];
        struct plan_range range = plan->work->topics[p->topic];
        if (p == &plan->partitions[range.begin] && range.end - range.begin > 1 && !p->coordinator) {
            spread_topic(plan, range);
        }
    }
}

void plan_even_replicas(struct plan *plan)
{
    spread(plan, &(struct spread){.range = plan->work->all});
    for_each_partition (p, plan) {
        if (p->coordinator) {
            spread_topic(plan, plan->work->topics[p->topic]);
            return;
        }
    }
}
