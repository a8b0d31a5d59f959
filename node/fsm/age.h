/* How old something is, as a replicated state machine counts it.
 *
 * Entry times come from the leaders' clocks and never go back. One leader whose clock is days ahead makes them jump once,
 * and everything older would seem to be days old at that moment. So the time that things are forgotten by is the sum of
 * the steps from entry to entry, and no step counts for more than AGE_STEP_MAX_MS. After a pause of the whole group
 * things are forgotten later, never earlier. */
#ifndef CAIRN_FSM_AGE_H
#define CAIRN_FSM_AGE_H

#include <stdint.h>

#include "proto/base/mutant.h"

#define AGE_STEP_MAX_MS 3600000

struct age {
    int64_t entry_ms; /* newest entry time */
    int64_t ms;       /* counted so far; only differences mean something */
};

static inline void age_advance_at_most(struct age *a, int64_t entry_ms, int64_t step_max_ms)
{
    if (entry_ms > a->entry_ms) {
        int64_t step = entry_ms - a->entry_ms;
        a->ms += step <= step_max_ms || MUTANT(EXPIRE_BY_A_JUMP) ? step : step_max_ms;
        a->entry_ms = entry_ms;
    }
}

static inline void age_advance(struct age *a, int64_t entry_ms)
{
    age_advance_at_most(a, entry_ms, AGE_STEP_MAX_MS);
}

#endif
