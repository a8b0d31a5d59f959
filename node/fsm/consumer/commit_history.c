#include "node/fsm/consumer/commit_history.h"

#include <sys/param.h>

#define HORIZON_MS 600000 /* reports rarely wait longer to be compared, so one older commit is enough */

static double age_ms(const struct commit_history *h, unsigned i, int64_t now_ms)
{
    return MAX((double)now_ms - (double)h->times_ms[i], 1);
}

/* The commit that leaves the smallest gap, relative to its age. */
static unsigned least_needed(const struct commit_history *h, int64_t now_ms)
{
    unsigned oldest = COMMITS_KEPT - 1;
    unsigned found = oldest;
    double smallest = 0;

    if (h->times_ms[oldest] == 0 || age_ms(h, oldest - 1, now_ms) > HORIZON_MS) {
        return oldest;
    }
    for (unsigned i = COMMIT_NEWEST + 1; i < oldest; i++) {
        double gap = age_ms(h, i + 1, now_ms) / age_ms(h, i - 1, now_ms);
        if (found == oldest || gap < smallest) {
            found = i;
            smallest = gap;
        }
    }
    return found;
}

void commit_history_add(struct commit_history *h, int64_t offset, int64_t time_ms)
{
    if (offset < h->offsets[COMMIT_NEWEST]) {
        h->offsets[COMMIT_UNDONE] = MAX(h->offsets[COMMIT_UNDONE], h->offsets[COMMIT_NEWEST]);
        h->times_ms[COMMIT_UNDONE] = h->times_ms[COMMIT_NEWEST];
    }
    for (unsigned i = least_needed(h, time_ms); i > COMMIT_NEWEST; i--) {
        h->offsets[i] = h->offsets[i - 1];
        h->times_ms[i] = h->times_ms[i - 1];
    }
    h->offsets[COMMIT_NEWEST] = offset;
    h->times_ms[COMMIT_NEWEST] = time_ms;
}

bool commit_history_passed(const struct commit_history *h, int64_t offset, int64_t begin_ms, int64_t end_ms)
{
    for (unsigned i = 0; i < COMMITS_KEPT; i++) {
        if (h->offsets[i] > offset && h->times_ms[i] >= begin_ms && h->times_ms[i] < end_ms) {
            return true;
        }
    }
    return false;
}
