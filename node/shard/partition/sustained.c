#include "node/shard/partition/sustained.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define PERIOD_LEAST_MS 10000 /* the rate of a younger period is noise, so it counts only if there is no other */
#define REQUESTS_PER_READ 2   /* as in traffic.h: a consumer that keeps up first waits, and then reads */

static void advance(struct sustained *s, int64_t time_ms)
{
    int64_t periods = MAX(time_ms - s->begin_ms, 0) / SUSTAINED_PERIOD_MS;

    s->begin_ms += periods * SUSTAINED_PERIOD_MS;
    for (int64_t i = 0; i < periods && i < SUSTAINED_PERIODS; i++) {
        memmove(s->past + 1, s->past, sizeof s->past - sizeof s->past[0]);
        s->past[0] = (float)s->bytes * 1000 / SUSTAINED_PERIOD_MS;
        s->n_past = MIN(s->n_past + 1, SUSTAINED_PERIODS - 1);
        s->bytes = 0;
        s->served.bytes_in /= 2;
        s->served.bytes_out /= 2;
        s->served.requests /= 2;
    }
}

void sustained_write(struct sustained *s, int64_t time_ms, uint64_t bytes)
{
    if (s->bytes == 0 && time_ms < s->begin_ms) {
        s->begin_ms = time_ms;
    }
    advance(s, time_ms);
    s->bytes += bytes;
    s->served.bytes_in += (double)bytes;
    s->served.requests++;
}

void sustained_read(struct sustained *s, int64_t age_ms, uint64_t bytes)
{
    if (age_ms <= SUSTAINED_RECENT_MS) {
        s->served.bytes_out += (double)bytes;
        s->served.requests += REQUESTS_PER_READ;
    }
}

void sustained_lead(struct sustained *s)
{
    s->served = (struct sustained_served){0};
}

static int ascending(const void *left, const void *right)
{
    const float *a = left;
    const float *b = right;

    return (*a > *b) - (*a < *b);
}

struct sustained_rates sustained_rates(struct sustained s, int64_t now_ms)
{
    float rates[SUSTAINED_PERIODS];

    advance(&s, now_ms);
    int64_t present_ms = MAX(now_ms - s.begin_ms, 1000);
    uint32_t n = s.n_past;
    memcpy(rates, s.past, sizeof s.past);
    if (n == 0 || present_ms >= PERIOD_LEAST_MS) {
        rates[n++] = (float)s.bytes * 1000 / (float)present_ms;
    }
    qsort(rates, n, sizeof rates[0], ascending);

    double median = rates[(n - 1) / 2];
    struct sustained_rates out = {.bytes_in_per_s = (uint64_t)median};
    if (s.served.bytes_in >= 1) {
        out.bytes_out_per_s = (uint64_t)(median * s.served.bytes_out / s.served.bytes_in);
        out.requests_per_s = (float)(median * s.served.requests / s.served.bytes_in);
    }
    return out;
}
