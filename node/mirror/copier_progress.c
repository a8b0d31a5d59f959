#include "node/mirror/copier_progress.h"

#include <string.h>

static void drop(struct progress *p, uint32_t i)
{
    p->n--;
    memmove(&p->ahead[i], &p->ahead[i + 1], (p->n - i) * sizeof p->ahead[0]);
}

/* Drops the point whose neighbours are closest in time. Without it, the lag seems a little larger. */
static void make_room(struct progress *p)
{
    uint32_t best = 1;

    for (uint32_t i = 2; i + 1 < p->n; i++) {
        if (p->ahead[i + 1].at_ms - p->ahead[i - 1].at_ms < p->ahead[best + 1].at_ms - p->ahead[best - 1].at_ms) {
            best = i;
        }
    }
    drop(p, best);
}

void progress_source_end(struct progress *p, int64_t offset, uint64_t at_ms)
{
    if (p->n > 0 && offset <= p->ahead[p->n - 1].offset) {
        p->ahead[p->n - 1].at_ms = at_ms;
        return;
    }
    if (p->n == PROGRESS_POINTS) {
        make_room(p);
    }
    p->ahead[p->n++] = (struct progress_point){offset, at_ms};
}

void progress_own_end(struct progress *p, int64_t offset)
{
    while (p->n > 0 && p->ahead[0].offset <= offset) {
        p->caught_up = true;
        p->caught_up_ms = p->ahead[0].at_ms;
        drop(p, 0);
    }
}
