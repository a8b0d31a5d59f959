/* How many records one fetch may give a member of a share group. Kafka's clients ask for 500, acknowledge them when
 * all are processed, and do not renew their locks by themselves. So a member gets what it has been finishing in half of
 * a lock's duration. Like TCP's congestion window, the size begins small, and grows with each full delivery.
 *
 * A small backlog is delivered whole, as in Kafka, because tests of applications write a few records and poll once. It
 * can cost a slow worker those records' locks, but only before its first acknowledgement has shown its speed. */
#ifndef CAIRN_SERVICE_SHARE_WINDOW_H
#define CAIRN_SERVICE_SHARE_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

#define SHARE_WINDOW_FIRST 5            /* from all nodes together, but at least 1 from each */
#define SHARE_BACKLOG_MS_PER_RECORD 300 /* a backlog is small if it takes one lock's duration at this speed, ... */
#define SHARE_BACKLOG_MIN 10            /* ... or has at most this many records */

struct share_window {
    double records;
    double speed;      /* records in half of a lock's duration, by the last acknowledgement. 0: not known yet */
    uint64_t held;     /* delivered, and not acknowledged yet */
    uint64_t since_ms; /* the work that the next acknowledgement reports began then */
    bool full;         /* the last delivery was as large as the window, so a larger one would be of use */
};

/* A member has a window at each of the cluster's @nodes, and its client merges their records into one poll. */
void share_window_init(struct share_window *w, uint32_t nodes);
uint32_t share_window_size(const struct share_window *w); /* at least 1 */
/* A partition's backlog is small up to this many records, if the member fetches from @partitions on this node. */
uint32_t share_window_backlog(const struct share_window *w, uint32_t lock_ms, uint32_t partitions);
/* @size: that of the window when the fetch began. */
void share_window_delivered(struct share_window *w, uint64_t now_ms, uint32_t records, uint32_t size);
/* The member has accepted, released or rejected @records, in time or too late. */
void share_window_finished(struct share_window *w, uint64_t now_ms, uint64_t records, uint32_t lock_ms);
/* The member has renewed its locks, so the time until now has done no harm. */
void share_window_renewed(struct share_window *w, uint64_t now_ms);

#endif
