#include "node/service/queue/share_window.h"

#include <sys/param.h>

#define WINDOW_MAX 1e9
#define FAST_FACTOR 8 /* the window grows by this factor, as long as the member could be this much slower */

void share_window_init(struct share_window *w, uint32_t nodes)
{
    uint32_t share = SHARE_WINDOW_FIRST / MAX(nodes, 1);

    *w = (struct share_window){.records = MAX(share, 1)};
}

uint32_t share_window_size(const struct share_window *w)
{
    return (uint32_t)(w->records + 0.5);
}

uint32_t share_window_backlog(const struct share_window *w, uint32_t lock_ms, uint32_t partitions)
{
    uint32_t records = MAX(lock_ms / SHARE_BACKLOG_MS_PER_RECORD / MAX(partitions, 1), SHARE_BACKLOG_MIN);

    return w->speed > 0 && w->speed < records ? (uint32_t)w->speed : records;
}

void share_window_delivered(struct share_window *w, uint64_t now_ms, uint32_t records, uint32_t size)
{
    if (records == 0) {
        return;
    }
    if (w->held == 0) {
        w->since_ms = now_ms; /* the time that it has waited for records says nothing of its speed */
    }
    w->held += records;
    w->full = records >= size;
}

/* A moving sum of what was finished in the last half of a lock's duration. It is the same whether a member acknowledges
 * each record or all of them together. */
void share_window_finished(struct share_window *w, uint64_t now_ms, uint64_t records, uint32_t lock_ms)
{
    double periods = (double)(now_ms - w->since_ms) / (lock_ms / 2.0);
    uint64_t finished = MIN(records, w->held);
    double speed = periods > 0 ? (double)finished / periods : WINDOW_MAX;
    double sum;

    if (finished == 0) {
        return;
    }
    sum = periods < 1 ? w->records * (1 - periods) + (double)finished : speed;
    sum = MAX(sum, MIN((double)finished * FAST_FACTOR, speed / FAST_FACTOR));
    sum = MIN(sum, w->full ? WINDOW_MAX : w->records);
    w->records = MAX(sum, 1);
    w->speed = speed;
    w->held -= finished;
    w->since_ms = now_ms;
}

void share_window_renewed(struct share_window *w, uint64_t now_ms)
{
    w->since_ms = now_ms;
}
