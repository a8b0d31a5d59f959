/* This is a minimum-cost flow problem. Each item begins in its cheapest bin, single moves restore the balance, and then
 * cycles of moves are applied until none lowers the cost (Klein's cycle cancelling, with Bellman-Ford). */
#include "node/fsm/coordinator/placement.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "proto/base/mutant.h"

#define COST_TERMS 4
#define SEARCH_BUDGET (1u << 21) /* prices that the search for cycles may compare */
#define FRACTION_BITS 22         /* enough to tell apart any two loads per thread */
#define THREADS_BITS 12
#define SPREAD_UNIT (1 << 16)
#define ABOVE_SPREAD ((int64_t)1 << 40)

/* An earlier term outweighs all later ones. */
struct cost {
    int64_t terms[COST_TERMS];
};

/* A bin in the search. One more node stands for the change of load: a path from it takes an item out of its first bin,
 * and a path to it leaves an item in its last bin. Stateless items move between further nodes, one for each bin, so
 * that a step between such a node and its bin changes how many of them the bin has. */
struct node {
    int64_t next_load; /* load_cost() of one more item */
    int64_t spread_unit;
    uint32_t n_stateless;
    bool excused; /* the last standbys fit as well into other bins, so this one need not make room for them */
    struct cost distance;
    uint32_t parent;
    uint32_t item;  /* that moves here from the parent */
    uint32_t round; /* in which the distance fell last */
    uint32_t walk;  /* of cancel_cycles() that has passed it */
};

struct solver {
    const struct placement *p;
    struct node *nodes;
    uint32_t n_stores;
    struct placement_price *prices; /* of the item that is lifted */
    uint16_t *counts;               /* for each group, its items in each bin */
    int64_t level; /* load_cost() of the last standby, if all stateless items are where they make room */
    uint64_t work;
};

static bool is_less(const struct cost *a, const struct cost *b)
{
    for (unsigned i = 0; i < COST_TERMS; i++) {
        if (a->terms[i] != b->terms[i]) {
            return a->terms[i] < b->terms[i];
        }
    }
    return false;
}

/* Of adding an item to the bin when it has @load. Of two bins with equal loads per thread, the larger is cheaper. */
static int64_t load_cost(const struct placement_bin *bin, uint32_t load)
{
    if (MUTANT(STREAMS_UNEVEN_PROCESSES)) {
        return load / bin->threads;
    }
    return ((((int64_t)load << FRACTION_BITS) / bin->threads) << THREADS_BITS) - bin->threads;
}

/* How many items the bin can have before load_cost() exceeds @level. */
static int64_t load_at(const struct placement_bin *bin, int64_t level)
{
    return howmany((((level + bin->threads) >> THREADS_BITS) + 1) * bin->threads, 1 << FRACTION_BITS);
}

static uint16_t *count_of(const struct solver *s, uint32_t item, uint32_t bin)
{
    return &s->counts[((size_t)s->p->items[item].group * s->p->n_bins) + bin];
}

/* @bin may be PLACEMENT_NONE. */
static void put(struct solver *s, uint32_t item, uint32_t bin)
{
    const uint32_t bins[] = {s->p->items[item].bin, bin};

    for (int i = 0; i < 2; i++) {
        if (bins[i] != PLACEMENT_NONE) {
            struct placement_bin *b = &s->p->bins[bins[i]];
            b->load += i == 0 ? -1 : 1;
            *count_of(s, item, bins[i]) += i == 0 ? -1 : 1;
            s->nodes[bins[i]].n_stateless += s->p->items[item].stateless * (i == 0 ? -1 : 1);
            s->nodes[bins[i]].next_load = load_cost(b, b->load);
        }
    }
    s->p->items[item].bin = bin;
}

/* Takes the item out of its bin, so that the costs of all its bins can be compared. Returns that bin. */
static uint32_t lift(struct solver *s, uint32_t item)
{
    uint32_t bin = s->p->items[item].bin;

    put(s, item, PLACEMENT_NONE);
    s->p->price(s->p->data, item, s->prices);
    s->work += s->p->items[item].end - s->p->items[item].begin;
    return bin;
}

static int64_t spread_cost(const struct solver *s, uint32_t item, uint32_t bin)
{
    return ((2 * *count_of(s, item, bin)) + 1) * s->nodes[bin].spread_unit;
}

static struct cost cost_in(const struct solver *s, uint32_t item, uint32_t bin)
{
    int64_t move = s->p->spread_first ? 1 : ABOVE_SPREAD;

    return (struct cost){{s->nodes[bin].next_load, s->prices[bin].amount,
                          spread_cost(s, item, bin) + (s->prices[bin].stays ? 0 : move)}};
}

/* Balance only breaks ties here, so a placement that needs no change is reproduced at once. */
static void put_in_cheapest(struct solver *s, uint32_t item)
{
    struct cost lowest = {{PLACEMENT_PRICE_MAX + 1}};
    uint32_t best = lift(s, item);

    for (uint32_t bin = s->p->items[item].begin; bin < s->p->items[item].end; bin++) {
        if (s->prices[bin].amount > lowest.terms[0]) {
            continue;
        }
        struct cost cost = {
            {s->prices[bin].amount, !s->prices[bin].stays, s->nodes[bin].next_load, spread_cost(s, item, bin)}};
        if (is_less(&cost, &lowest)) {
            lowest = cost;
            best = bin;
        }
    }
    assert(best != PLACEMENT_NONE);
    put(s, item, best);
}

/* Moves items to emptier bins whose price is higher by @surcharge at most. Returns whether one has moved. */
static bool balance(struct solver *s, int64_t surcharge)
{
    int64_t emptiest = INT64_MAX;
    bool moved = false;

    for (uint32_t bin = 0; bin < s->p->n_bins; bin++) {
        emptiest = MIN(emptiest, s->nodes[bin].next_load);
    }
    for (uint32_t item = 0; item < s->p->n_items; item++) {
        uint32_t from = s->p->items[item].bin;
        uint32_t best = from;
        if (load_cost(&s->p->bins[from], s->p->bins[from].load - 1) <= emptiest) {
            continue;
        }
        lift(s, item);
        struct cost lowest = cost_in(s, item, from);
        for (uint32_t bin = s->p->items[item].begin; bin < s->p->items[item].end; bin++) {
            if (s->prices[bin].amount > s->prices[from].amount + surcharge ||
                s->nodes[bin].next_load >= s->nodes[from].next_load) {
                continue;
            }
            struct cost cost = cost_in(s, item, bin);
            if (is_less(&cost, &lowest)) {
                lowest = cost;
                best = bin;
            }
        }
        put(s, item, best);
        moved |= best != from;
    }
    return moved;
}

static bool relax(struct solver *s, uint32_t from, uint32_t to, struct cost step, uint32_t item, uint32_t round)
{
    struct node *node = &s->nodes[to];

    for (unsigned i = 0; i < COST_TERMS; i++) {
        step.terms[i] += s->nodes[from].distance.terms[i];
    }
    if (!is_less(&step, &node->distance)) {
        return false;
    }
    node->distance = step;
    node->parent = from;
    node->item = item;
    node->round = round;
    return true;
}

/* Of adding (@sign 1) or removing (-1) a stateless item. Room that no standby needs is worth nothing. */
static struct cost stateless_cost(const struct solver *s, uint32_t bin, int64_t sign)
{
    uint32_t others = s->nodes[bin].n_stateless - (sign < 0);
    int64_t room = load_cost(&s->p->bins[bin], s->n_stores + others);

    if (room > s->level - s->nodes[bin].excused) {
        room = s->level + 1;
    }
    return (struct cost){
        {0, s->level > 0 ? sign * room : 0, others < s->p->bins[bin].share ? -sign * PLACEMENT_SHARE_DISCOUNT : 0}};
}

/* One round of Bellman-Ford. Returns whether a distance has fallen. */
static bool relax_all(struct solver *s, uint32_t round)
{
    const struct placement *p = s->p;
    bool fallen = false;

    for (uint32_t item = 0; item < p->n_items && s->work < SEARCH_BUDGET; item++) {
        uint32_t first = p->items[item].stateless ? p->n_bins + 1 : 0;
        if (s->nodes[first + p->items[item].bin].round + 1 < round) {
            continue;
        }
        uint32_t from = lift(s, item);
        struct cost here = cost_in(s, item, from);
        for (uint32_t bin = p->items[item].begin; bin < p->items[item].end; bin++) {
            if (s->prices[bin].amount != PLACEMENT_FORBIDDEN) {
                struct cost there = cost_in(s, item, bin);
                struct cost step = {{0, 0, there.terms[1] - here.terms[1], there.terms[2] - here.terms[2]}};
                fallen |= relax(s, first + from, first + bin, step, item, round);
            }
        }
        put(s, item, from);
    }
    for (uint32_t bin = 0; bin < p->n_bins; bin++) {
        const struct placement_bin *b = &p->bins[bin];
        fallen |= relax(s, bin, p->n_bins, (struct cost){{s->nodes[bin].next_load}}, PLACEMENT_NONE, round);
        fallen |= relax(s, p->n_bins + 1 + bin, bin, stateless_cost(s, bin, 1), PLACEMENT_NONE, round);
        if (s->nodes[bin].n_stateless > 0) {
            fallen |= relax(s, bin, p->n_bins + 1 + bin, stateless_cost(s, bin, -1), PLACEMENT_NONE, round);
        }
        if (b->load > 0) {
            fallen |= relax(s, p->n_bins, bin, (struct cost){{-load_cost(b, b->load - 1)}}, PLACEMENT_NONE, round);
        }
    }
    s->work += p->n_bins + p->n_items;
    return fallen;
}

/* A cycle of parents has a negative cost. Applies the moves of each, and returns whether there was one. */
static bool cancel_cycles(struct solver *s)
{
    bool found = false;

    for (uint32_t i = 0; i <= 2 * s->p->n_bins; i++) {
        s->nodes[i].walk = PLACEMENT_NONE;
    }
    for (uint32_t walk = 0; walk <= 2 * s->p->n_bins; walk++) {
        uint32_t at = walk;
        for (; at != PLACEMENT_NONE && s->nodes[at].walk == PLACEMENT_NONE; at = s->nodes[at].parent) {
            s->nodes[at].walk = walk;
        }
        for (; at != PLACEMENT_NONE && s->nodes[at].walk == walk; at = s->nodes[at].parent) {
            s->nodes[at].walk = PLACEMENT_NONE - 1;
            found = true;
            if (s->nodes[at].item != PLACEMENT_NONE) {
                put(s, s->nodes[at].item, at % (s->p->n_bins + 1));
            }
        }
    }
    return found;
}

static void search(struct solver *s)
{
    for (uint32_t round = 1; s->work < SEARCH_BUDGET; round++) {
        for (uint32_t i = 0; round == 1 && i <= 2 * s->p->n_bins; i++) {
            s->nodes[i].distance = (struct cost){{0}};
            s->nodes[i].parent = PLACEMENT_NONE;
            s->nodes[i].round = 0;
        }
        if (!relax_all(s, round)) {
            return;
        }
        if (cancel_cycles(s)) {
            round = 0;
        }
    }
}

/* The highest load_cost() that a balanced placement of the items and the standbys reaches. */
static int64_t find_level(const struct placement *p, uint32_t n_stores)
{
    int64_t threads = 0;
    int64_t level = 0;

    for (uint32_t bin = 0; bin < p->n_bins; bin++) {
        threads += p->bins[bin].threads;
    }
    for (int64_t step = (int64_t)1 << (FRACTION_BITS + THREADS_BITS + 16); step > 0; step /= 2) {
        int64_t copies = 0;
        int64_t stateless = 0;
        for (const struct placement_bin *b = p->bins; b < p->bins + p->n_bins; b++) {
            int64_t load = load_at(b, level + step);
            copies += MIN(load, n_stores);
            stateless += MIN(MAX(load - n_stores, 0), howmany((int64_t)p->n_items * b->threads, threads));
        }
        level += copies + MIN(stateless, p->n_items - n_stores) < p->n_items + p->n_standbys ? step : 0;
    }
    return level + 1;
}

/* Several bins may have made room at the highest level, although only some of them get a standby there. */
static void release_spare_room(struct solver *s)
{
    const struct placement *p = s->p;

    for (uint32_t bin = 0; bin < p->n_bins && s->work < SEARCH_BUDGET; bin++) {
        struct node *node = &s->nodes[bin];
        int64_t load = load_at(&p->bins[bin], s->level);
        int64_t room = 0;
        if (load <= s->n_stores || load == load_at(&p->bins[bin], s->level - 1)) {
            continue;
        }
        for (uint32_t i = 0; i < p->n_bins; i++) {
            room += MIN(load_at(&p->bins[i], s->level), s->n_stores + s->nodes[i].n_stateless);
        }
        if (room > p->n_items + p->n_standbys) {
            node->excused = true;
            search(s);
            node->excused = s->n_stores + node->n_stateless < load;
        }
    }
}

int placement_solve(const struct placement *p, uint64_t *work)
{
    static const int64_t surcharges[] = {0, 1 << 12, 1 << 24, 2 * PLACEMENT_PRICE_MAX};
    struct solver s = {.p = p,
                       .nodes = calloc((2 * p->n_bins) + 1, sizeof *s.nodes),
                       .prices = calloc(p->n_bins, sizeof *s.prices),
                       .counts = calloc(((size_t)p->n_groups * p->n_bins) + 1, sizeof *s.counts)};
    int rv = s.nodes == NULL || s.prices == NULL || s.counts == NULL ? ERR_NOMEM : 0;

    for (uint32_t item = 0; item < p->n_items; item++) {
        s.n_stores += !p->items[item].stateless;
    }
    s.level = p->n_standbys > 0 ? find_level(p, s.n_stores) : 0;
    for (uint32_t bin = 0; rv == 0 && bin < p->n_bins; bin++) {
        assert(p->bins[bin].threads < 1u << THREADS_BITS);
        s.nodes[bin].next_load = load_cost(&p->bins[bin], p->bins[bin].load);
        s.nodes[bin].spread_unit = SPREAD_UNIT / p->bins[bin].threads;
    }
    if (rv == 0) {
        for (uint32_t item = 0; item < p->n_items; item++) {
            put_in_cheapest(&s, item);
        }
        for (size_t i = 0; i < sizeof surcharges / sizeof surcharges[0]; i++) {
            while (balance(&s, surcharges[i])) { /* each move lowers the sum of load_cost() */
            }
        }
        *work += s.work;
        s.work = 0;
        search(&s);
        if (p->n_standbys > 0) {
            release_spare_room(&s);
        }
        *work += s.work;
    }
    free(s.nodes);
    free(s.prices);
    free(s.counts);
    return rv;
}
