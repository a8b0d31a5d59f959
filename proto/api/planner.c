#include "proto/api/planner_internal.h"

#include <stdlib.h>
#include <string.h>

#define CANDIDATES_MAX 512 /* partitions that are compared for one move */
#define PASSES_MAX 8
#define NONE PLAN_NODES_MAX

static void count(struct plan *plan, const struct plan_partition *p, int sign)
{
    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        if (set128_has(p->nodes, i)) {
            plan->nodes[i].replicas[p->coordinator] += sign;
            plan->nodes[i].bytes += sign * p->bytes;
            plan->nodes[i].load += sign * p->load;
        }
        if (set128_has(p->nodes, i) && plan->of_topic != NULL) {
            plan->of_topic[p->topic][i] += sign;
        }
    }
    plan->nodes[p->leader].leaders[p->coordinator] += sign;
    plan->nodes[p->leader].load += sign * p->leader_load;
}

void plan_count(struct plan *plan)
{
    for (struct plan_node *n = plan->nodes; n < plan->nodes + plan->n_nodes; n++) {
        n->load = n->bytes = n->replicas[0] = n->replicas[1] = n->leaders[0] = n->leaders[1] = 0;
    }
    if (plan->of_topic != NULL) {
        memset(plan->of_topic, 0, plan->n_topics * sizeof *plan->of_topic);
    }
    for_each_partition (p, plan) {
        count(plan, p, 1);
    }
}

void plan_move(struct plan *plan, struct plan_partition *p, uint32_t from, uint32_t to)
{
    count(plan, p, -1);
    p->nodes ^= set128_of(from) | set128_of(to);
    p->leader = p->leader == from ? to : p->leader;
    count(plan, p, 1);
    plan->nodes[from].log_bytes -= p->bytes;
    plan->nodes[to].log_bytes += p->bytes;
}

void plan_set_leader(struct plan *plan, struct plan_partition *p, uint32_t to)
{
    count(plan, p, -1);
    p->leader = to;
    count(plan, p, 1);
}

static int64_t room(const struct plan_node *n)
{
    return n->log_bytes_max / 100 * PLAN_ROOM_PERCENT - n->log_bytes;
}

/* Above 0: after the move the replicas of @p are spread better over the racks. Below 0: worse. */
static int rack_gain(const struct plan *plan, const struct plan_partition *p, uint32_t from, uint32_t to)
{
    set128 others = p->nodes & ~set128_of(from);
    return set128_count(others & plan->nodes[from].rack) - set128_count(others & plan->nodes[to].rack);
}

int64_t plan_replica_load(const struct plan_partition *p, uint32_t from)
{
    return p->load + (p->leader == from ? p->leader_load : 0);
}

static bool bears(const struct plan *plan, uint32_t node, int64_t load)
{
    return load == 0 || plan->nodes[node].load + load <= plan->load_max;
}

bool plan_may_move(const struct plan *plan, const struct plan_partition *p, uint32_t from, uint32_t to)
{
    bool may_leave = !p->fixed || set128_has(p->stuck, from);

    return set128_has(p->nodes, from) && !set128_has(p->nodes, to) && may_leave && plan->nodes[from].usable &&
           plan->nodes[to].usable && p->bytes <= room(&plan->nodes[to]) && rack_gain(plan, p, from, to) >= 0 &&
           bears(plan, to, plan_replica_load(p, from));
}

/* Lists the usable nodes, the one with the highest weight first. Returns how many there are. */
static uint32_t rank(const struct plan *plan, const int64_t weights[PLAN_NODES_MAX], uint32_t order[PLAN_NODES_MAX])
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        uint32_t at = n;
        if (!plan->nodes[i].usable) {
            continue;
        }
        for (n++; at > 0 && weights[order[at - 1]] < weights[i]; at--) {
            order[at] = order[at - 1];
        }
        order[at] = i;
    }
    return n;
}

/* The count of one kind decides, and among equals that of the other kind. */
static int64_t weight(const int32_t counts[2], bool kind)
{
    return ((int64_t)counts[kind] << 32) + counts[!kind];
}

static uint32_t rank_by_replicas(const struct plan *plan, bool kind, uint32_t order[PLAN_NODES_MAX])
{
    int64_t weights[PLAN_NODES_MAX] = {0};

    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        weights[i] = weight(plan->nodes[i].replicas, kind);
    }
    return rank(plan, weights, order);
}

/* How many bytes each node has beyond its share, which goes by the size of its log. Returns the margin. */
static int64_t surpluses(const struct plan *plan, int64_t out[PLAN_NODES_MAX])
{
    double bytes = 0;
    double size = 1;
    int64_t margin;

    for (const struct plan_node *n = plan->nodes; n < plan->nodes + plan->n_nodes; n++) {
        bytes += n->usable ? (double)n->bytes : 0;
        size += n->usable ? (double)n->log_bytes_max : 0;
    }
    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        out[i] = plan->nodes[i].bytes - (int64_t)(bytes * (double)plan->nodes[i].log_bytes_max / size);
    }
    margin = (int64_t)(bytes / plan->n_nodes * PLAN_MARGIN_PERCENT / 100);
    return margin > PLAN_MARGIN_BYTES ? margin : PLAN_MARGIN_BYTES;
}

/* The partition that may move, whose size is nearest to @bytes and within (@above, @below). NULL: there is none. */
static struct plan_partition *nearest(struct plan *plan, uint32_t from, uint32_t to, int64_t bytes, int64_t above,
                                      int64_t below)
{
    struct plan_partition *best = NULL;

    for_each_partition (p, plan) {
        if (!p->coordinator && p->bytes > above && p->bytes < below && plan_may_move(plan, p, from, to) &&
            (best == NULL || llabs(p->bytes - bytes) < llabs(best->bytes - bytes))) {
            best = p;
        }
    }
    return best;
}

/* ---- The steps. Each makes its goal better, or returns false. ---------------------------------------------------- */

/* @share: of the other nodes' room. */
static bool relieve(struct plan *plan, uint32_t from, int64_t share)
{
    uint32_t order[PLAN_NODES_MAX];
    int64_t excess = -room(&plan->nodes[from]);
    int64_t wanted = 2 * excess < share ? 2 * excess : share;

    for (uint32_t i = rank_by_replicas(plan, false, order); i-- > 0;) {
        struct plan_partition *p = nearest(plan, from, order[i], wanted, excess / plan->n_partitions, INT64_MAX);
        if (p != NULL) {
            plan_move(plan, p, from, order[i]);
            return true;
        }
    }
    return false;
}

/* The room may not be enough for all nodes that need some, as when one node is added to a full cluster. So the fullest
 * one always goes first. */
static bool step_room(struct plan *plan)
{
    int64_t used_ppm[PLAN_NODES_MAX] = {0};
    uint32_t order[PLAN_NODES_MAX];
    int64_t all_room = 0;
    uint32_t n_overfull = 0;

    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        const struct plan_node *n = &plan->nodes[i];
        if (n->usable && room(n) < 0) {
            used_ppm[i] = (int64_t)(1e6 * (double)n->log_bytes / ((double)n->log_bytes_max + 1e6)) + 1;
            n_overfull++;
        } else if (n->usable) {
            all_room += room(n);
        }
    }
    rank(plan, used_ppm, order);
    for (uint32_t i = 0; i < n_overfull; i++) {
        if (relieve(plan, order[i], all_room / n_overfull)) {
            return true;
        }
    }
    return false;
}

static bool step_racks(struct plan *plan, struct plan_partition *p)
{
    uint32_t order[PLAN_NODES_MAX];
    uint32_t n = rank_by_replicas(plan, p->coordinator, order);

    for (uint32_t i = 0; i < n; i++) {
        for (uint32_t k = n; k-- > 0;) {
            if (plan_may_move(plan, p, order[i], order[k]) && rack_gain(plan, p, order[i], order[k]) > 0) {
                plan_move(plan, p, order[i], order[k]);
                return true;
            }
        }
    }
    return false;
}

/* The size that the next replicas for @to should have: just enough that its bytes end within the margin. */
static int64_t wanted_bytes(const struct plan *plan, uint32_t to, const uint32_t *order, uint32_t n)
{
    int64_t surplus[PLAN_NODES_MAX] = {0};
    int64_t lack = -surpluses(plan, surplus) / 4;
    int64_t replicas = 0;

    lack -= surplus[to];
    for (uint32_t i = 0; i < n; i++) {
        replicas += plan->nodes[order[i]].replicas[0];
    }
    replicas = replicas / n - plan->nodes[to].replicas[0];
    return lack > 0 ? lack / (replicas > 0 ? replicas : 1) : 0;
}

/* The best replica to move: one that needs no further copy, then one of about @bytes, then one that spreads its topic.
 */
static struct plan_partition *choose(struct plan *plan, bool kind, uint32_t from, uint32_t to, int64_t bytes)
{
    int64_t alike_bytes = bytes / 8 + (1 << 20);
    struct plan_partition *best = NULL;
    int64_t least = INT64_MAX;

    for (uint32_t i = 0, seen = 0; i < plan->n_partitions && seen < CANDIDATES_MAX; i++) {
        struct plan_partition *p = &plan->partitions[plan->cursor];
        plan->cursor = (plan->cursor + 1) % plan->n_partitions;
        if (p->coordinator == kind && plan_may_move(plan, p, from, to)) {
            int64_t cost = set128_has(p->had, from) && !set128_has(p->had, to) ? 1 + llabs(p->bytes - bytes) / alike_bytes : 0;
            cost = (cost << 16) + plan->of_topic[p->topic][to] - plan->of_topic[p->topic][from];
            best = cost < least ? p : best;
            least = cost < least ? cost : least;
            seen++;
        }
    }
    return best;
}

/* Always from the fullest node to the emptiest one, so that no more replicas move than needed. */
static bool step_replicas(struct plan *plan, bool kind, bool by_bytes)
{
    uint32_t order[PLAN_NODES_MAX];
    uint32_t n = rank_by_replicas(plan, kind, order);

    for (uint32_t k = n; k-- > 0;) {
        uint32_t to = order[k];
        for (uint32_t i = 0; plan->nodes[order[i]].replicas[kind] > plan->nodes[to].replicas[kind] + 1; i++) {
            struct plan_partition *p =
                choose(plan, kind, order[i], to, by_bytes ? wanted_bytes(plan, to, order, n) : 0);
            if (p != NULL) {
                plan_move(plan, p, order[i], to);
                return true;
            }
        }
    }
    return false;
}

/* Moves a large replica. A small one goes the other way if the numbers need that. It must gain half of what it copies.
 */
static bool exchange(struct plan *plan, uint32_t from, uint32_t to, int64_t gap)
{
    bool back = plan->nodes[from].replicas[0] <= plan->nodes[to].replicas[0];
    struct plan_partition *small = back ? nearest(plan, to, from, 0, -1, INT64_MAX) : NULL;
    int64_t bytes = small != NULL ? small->bytes : 0;
    struct plan_partition *large =
        nearest(plan, from, to, bytes + gap / 2, 2 * bytes + gap / plan->n_partitions, bytes + gap / 4 * 3);

    if (large == NULL || (back && small == NULL)) {
        return false;
    }
    plan_move(plan, large, from, to);
    if (back) {
        plan_move(plan, small, to, from);
    }
    return true;
}

static bool step_bytes(struct plan *plan)
{
    int64_t surplus[PLAN_NODES_MAX] = {0};
    int64_t margin = surpluses(plan, surplus);
    uint32_t order[PLAN_NODES_MAX];
    uint32_t n = rank(plan, surplus, order);

    for (uint32_t i = 0; i < n; i++) {
        for (uint32_t k = n - 1; surplus[order[i]] - surplus[order[k]] > margin; k--) {
            if (exchange(plan, order[i], order[k], surplus[order[i]] - surplus[order[k]])) {
                return true;
            }
        }
    }
    return false;
}

/* Passes one leadership from @from to a node that has two fewer, through other nodes if they share no partition. */
static bool pass_leader(struct plan *plan, bool kind, uint32_t from)
{
    struct plan_partition *by[PLAN_NODES_MAX] = {NULL}; /* the partition whose leadership a node would get */
    set128 reached = set128_of(from);
    uint32_t to = NONE;

    for (set128 before = 0; reached != before && to == NONE;) {
        before = reached;
        for_each_partition (p, plan) {
            set128 fresh = p->coordinator == kind && !p->fixed && set128_has(before, p->leader) ? p->nodes & ~reached : 0;
            for (; fresh != 0; fresh &= fresh - 1) {
                uint32_t i = set128_first(fresh);
                const struct plan_node *n = &plan->nodes[i];
                if (!bears(plan, i, p->leader_load)) {
                    continue;
                }
                by[i] = p;
                reached |= (set128)n->usable << i;
                if (n->usable && n->leaders[kind] + 1 < plan->nodes[from].leaders[kind] &&
                    (to == NONE || weight(n->leaders, kind) < weight(plan->nodes[to].leaders, kind))) {
                    to = i;
                }
            }
        }
    }
    for (uint32_t at = to; at != NONE && at != from;) {
        uint32_t giver = by[at]->leader;
        plan_set_leader(plan, by[at], at);
        at = giver;
    }
    return to != NONE;
}

static bool step_leaders(struct plan *plan, bool kind)
{
    int64_t weights[PLAN_NODES_MAX] = {0};
    uint32_t order[PLAN_NODES_MAX];

    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        weights[i] = weight(plan->nodes[i].leaders, kind);
    }
    for (uint32_t i = 0, n = rank(plan, weights, order); i < n; i++) {
        if (pass_leader(plan, kind, order[i])) {
            return true;
        }
    }
    return false;
}

/* Returns the goals that it took steps for. */
static unsigned place_replicas(struct plan *plan, unsigned goals, int load_thirds)
{
    unsigned served = 0;

    plan->load_max = INT64_MAX;
    while ((goals & PLAN_BYTES) && step_room(plan)) {
        served |= PLAN_BYTES;
    }
    for_each_partition (p, plan) {
        while ((goals & PLAN_RACKS) && step_racks(plan, p)) {
            served |= PLAN_RACKS;
        }
    }
    plan->load_max = (goals & PLAN_LOAD) ? plan_load_limit(plan, load_thirds) : INT64_MAX;
    while ((goals & PLAN_REPLICAS) &&
           (step_replicas(plan, false, goals & PLAN_BYTES) || step_replicas(plan, true, false))) {
        served |= PLAN_REPLICAS;
    }
    while ((goals & PLAN_BYTES) && step_bytes(plan)) {
        served |= PLAN_BYTES;
    }
    return served;
}

bool plan_make(struct plan *plan, unsigned goals)
{
    unsigned served = 0;
    bool ok = true;

    plan->of_topic = calloc(plan->n_topics + 1, sizeof *plan->of_topic);
    if (plan->of_topic == NULL) {
        return false;
    }
    plan_count(plan);
    /* A step for a lower goal may open a way for a higher one. */
    for (int pass = 0; ok && pass < PASSES_MAX && plan->n_partitions > 0; pass++) {
        /* The first pass is stricter, so that noise in the load does not start a plan for a node that is nearly full. */
        plan->served = place_replicas(plan, goals, pass == 0 ? 1 : 2);
        while ((goals & PLAN_LEADERS) && (step_leaders(plan, false) || step_leaders(plan, true))) {
            plan->served |= PLAN_LEADERS;
        }
        plan->load_max = INT64_MAX;
        ok = (goals & PLAN_LOAD) == 0 || plan_even_load(plan);
        served |= plan->served;
        if (plan->served == 0) {
            break;
        }
    }
    plan->served = served;
    free(plan->of_topic);
    plan->of_topic = NULL;
    return ok;
}
