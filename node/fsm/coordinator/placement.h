/* Puts items into bins at the lowest cost: tasks into processes, or into threads. Pure. The goals, in their order:
 *   1. Balance. The next item belongs in the bin with the fewest items per thread.
 *   2. Room for the standbys. A bin holds each store once at most, so only stateless items can raise its load further.
 *   3. The lowest sum of the caller's prices.
 *   4. The items of each group are spread over the bins, and few items move.
 * The search has a budget. If a large problem exceeds it, the result is still balanced, but may not be the cheapest. */
#ifndef CAIRN_FSM_PLACEMENT_H
#define CAIRN_FSM_PLACEMENT_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/err.h"

#define PLACEMENT_NONE UINT32_MAX
#define PLACEMENT_FORBIDDEN INT64_MAX
#define PLACEMENT_PRICE_MAX ((int64_t)1 << 43) /* of either sign, so that no sum overflows */
#define PLACEMENT_SHARE_DISCOUNT ((int64_t)1 << 41)

struct placement_bin {
    uint32_t threads;
    uint32_t load;  /* in: the items that it has already; out: with the new ones */
    uint32_t share; /* so many stateless items get PLACEMENT_SHARE_DISCOUNT here */
};

struct placement_item {
    uint32_t begin; /* the bins that it may go to */
    uint32_t end;
    uint32_t group;
    uint32_t bin; /* in: PLACEMENT_NONE */
    bool stateless;
};

struct placement_price {
    int64_t amount; /* or PLACEMENT_FORBIDDEN */
    bool stays;     /* the item was in this bin before */
};

struct placement {
    struct placement_bin *bins;
    uint32_t n_bins;
    struct placement_item *items;
    uint32_t n_items;
    uint32_t n_groups;
    uint32_t n_standbys; /* that a later call will add */
    bool spread_first;   /* spreading a group matters more than that an item stays */
    /* Sets @prices[begin, end) of the item. It may forbid the bins that other items are in, but not all. */
    void (*price)(const void *data, uint32_t item, struct placement_price *prices);
    const void *data;
};

/* Adds the number of prices that it has compared to *@work. Errors: ERR_NOMEM. */
int placement_solve(const struct placement *p, uint64_t *work) MUST_USE;

#endif
