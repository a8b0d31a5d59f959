/* Guards what cannot be undone, such as deleting or delivering records, against a clock that is set far ahead. Such a
 * jump counts only after a day. Until then an operator can correct the clock, and nothing is lost. */
#ifndef CAIRN_SHARD_CLOCK_GUARD_H
#define CAIRN_SHARD_CLOCK_GUARD_H

#include <stdbool.h>
#include <stdint.h>

#define CLOCK_JUMP_MAX_MS 3600000   /* a clock that goes ahead by more between two checks has jumped */
#define CLOCK_JUMP_WAIT_MS 86400000 /* after this time the jump counts */

/* It begins zeroed. */
struct clock_guard {
    bool known;
    int64_t ahead_ms; /* the wall clock is ahead of the monotonic one by this, without a jump that does not count yet */
    uint64_t jumped_ms;    /* when the jump was seen; 0: there is none */
    int64_t jump_ahead_ms; /* @ahead_ms as it was then */
};

/* Update g->ahead_ms with a reading of the clock. True: it shows a new jump. */
static inline bool clock_guard_observe(struct clock_guard *g, int64_t ahead_ms, uint64_t now_ms)
{
    if (g->known && ahead_ms - g->ahead_ms > CLOCK_JUMP_MAX_MS) {
        if (g->jumped_ms == 0 || ahead_ms - g->jump_ahead_ms > CLOCK_JUMP_MAX_MS) {
            g->jumped_ms = now_ms; /* a further jump waits for a day of its own */
            g->jump_ahead_ms = ahead_ms;
            return true;
        }
        if (now_ms - g->jumped_ms < CLOCK_JUMP_WAIT_MS) {
            return false;
        }
    }
    *g = (struct clock_guard){.known = true, .ahead_ms = ahead_ms};
    return false;
}

#endif
