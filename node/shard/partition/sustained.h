/* The traffic that a partition has most of the time. Only that is worth a copy of a replica: a burst, or a consumer
 * that reads old records, may be over before the copy ends.
 *
 * The rate of writes is the median of the last few periods, and every replica measures it. Only the leader sees the
 * requests, and it may have led for just a moment. So it measures them, and the reads, in proportion to the writes.
 * The shard's thread only. Times are those of the monotonic clock. */
#ifndef CAIRN_SHARD_SUSTAINED_H
#define CAIRN_SHARD_SUSTAINED_H

#include <stdint.h>

#define SUSTAINED_PERIODS 7
#define SUSTAINED_PERIOD_MS 120000
#define SUSTAINED_RECENT_MS 5000 /* a batch that was appended longer ago is old */

/* Under this leadership. All three are halved after each period. */
struct sustained_served {
    double bytes_in;
    double bytes_out;
    double requests;
};

struct sustained {
    int64_t begin_ms;                  /* of the present period */
    uint64_t bytes;                    /* written in it */
    float past[SUSTAINED_PERIODS - 1]; /* bytes per second, newest first */
    uint32_t n_past;
    struct sustained_served served;
};

struct sustained_rates {
    uint64_t bytes_in_per_s;
    uint64_t bytes_out_per_s;
    float requests_per_s;
};

/* A batch was appended at @time_ms. The first ones may precede @s->begin_ms, if the replica catches up. */
void sustained_write(struct sustained *s, int64_t time_ms, uint64_t bytes);
/* A fetch has read batches, the first of which was appended @age_ms ago. */
void sustained_read(struct sustained *s, int64_t age_ms, uint64_t bytes);
void sustained_lead(struct sustained *s);
struct sustained_rates sustained_rates(struct sustained s, int64_t now_ms);

#endif
