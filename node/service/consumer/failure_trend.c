#include "node/service/consumer/failure_trend.h"

#include <sys/param.h>

#define GAPS_ALLOWED 3 /* on a quiet topic, the failures have ended after so many of their usual gaps */

/* If all failures of an outage counted, it would take as many successes to end the warning. Failures that the group
 * has not committed yet stay, or their commit would look like successes. */
static void forget_failures(struct failure_counts *c, int64_t kept)
{
    int64_t failed = MIN(c->failed, c->unresolved);
    int64_t excess = MIN(failed, c->read) - kept;

    if (excess > 0) {
        c->read = c->read > failed ? (int64_t)((double)c->read / (double)failed * (double)kept) : kept;
        c->failed -= excess;
        c->unresolved -= excess;
    }
}

int64_t failure_trend_follow(struct failure_trend *t, const struct failure_counts *now, uint32_t empty_percent,
                             const struct lag_group_sample *gs)
{
    int64_t least = MAX(MIN(now->read, FAILING_RECORDS), FAILING_RECORDS_MIN);
    struct failure_counts *c = &t->streak;

    if (!t->begun && t->failing) { /* the previous coordinator has counted */
        t->last = *now;
    }
    int64_t new_failures = MAX(now->failed - t->last.failed, 0);
    c->read += MAX(now->read - t->last.read, 0);
    c->failed += new_failures;
    c->unresolved += now->unresolved - t->last.unresolved;
    c->retrying = MIN(c->retrying + now->retrying - t->last.retrying, now->retrying);
    t->last = *now;
    t->begun = true;
    if (new_failures > 0 || c->retrying >= least) {
        t->gap_ms = c->failed > new_failures ? (3 * t->gap_ms + gs->now_ms - t->failed_ms) / 4 : 0;
        t->failed_ms = gs->now_ms;
    }

    int64_t quiet_ms = LAG_ALARM_FACTOR * gs->tolerance_ms + MIN(GAPS_ALLOWED * t->gap_ms, LAG_RETRY_GAP_MAX_MS);
    int64_t failed = MIN(c->failed, c->unresolved);
    double weight = gs->failed_max >= 0 ? 1 / FAILING_OUTAGE : FAILING_SHARE;
    bool enough_succeed = (double)failed * weight * 100 < (double)c->read * (100.0 - empty_percent);
    if (failed <= 0 || enough_succeed || (t->failing && gs->now_ms - t->failed_ms > quiet_ms)) {
        *c = (struct failure_counts){0};
    }
    forget_failures(c, MAX(MAX(c->retrying, new_failures), FAILING_RECORDS));
    if (!t->failing) {
        t->since_ms = gs->now_ms;
    }
    t->failing = MIN(MIN(c->failed, c->unresolved), c->read) >= least;
    return t->failing ? MAX(t->failed_ms - t->since_ms, 0) : -1;
}
