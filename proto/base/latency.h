/* Counts durations in a few fixed buckets, for metrics. It is small enough to be copied with other statistics;
 * histogram.h is finer. */
#ifndef CAIRN_BASE_LATENCY_H
#define CAIRN_BASE_LATENCY_H

#include <stdint.h>

#define LATENCY_BOUNDS 16

struct latency {
    uint64_t counts[LATENCY_BOUNDS + 1]; /* the last bucket has no bound */
    uint64_t sum_ns;
};

/* The longest duration in bucket @i. */
static inline uint64_t latency_bound_us(unsigned i)
{
    static const uint32_t bounds[LATENCY_BOUNDS] = {100,   250,    500,    1000,   2500,    5000,    10000,   25000,
                                                    50000, 100000, 250000, 500000, 1000000, 2500000, 5000000, 10000000};
    return bounds[i];
}

static inline void latency_add(struct latency *l, uint64_t ns)
{
    unsigned i = 0;

    while (i < LATENCY_BOUNDS && ns > latency_bound_us(i) * 1000) {
        i++;
    }
    l->counts[i]++;
    l->sum_ns += ns;
}

#endif
