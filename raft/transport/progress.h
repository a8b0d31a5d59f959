/* How far the write-ahead logs of a node have durably got. Nodes tell each other in their pings, and remember it. A
 * node that comes back with less runs on an old copy of its disk, and has forgotten votes and acknowledged records. */
#ifndef CAIRN_TRANSPORT_PROGRESS_H
#define CAIRN_TRANSPORT_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

#define PROGRESS_LOGS_MAX 16

struct log_progress {
    uint32_t n;                          /* one log for each shard; 0: not known */
    uint64_t ids[PROGRESS_LOGS_MAX];     /* a log gets a new id when it gives up all its replicas */
    uint64_t flushes[PROGRESS_LOGS_MAX]; /* the number of a durable flush */
};

#define START_HISTORY_MAX 6 /* a hello has at most HELLO_MESSAGE_MAX bytes */

struct past_start {
    uint64_t tag;
    uint64_t boot;
    uint32_t n_logs;                     /* 0: no later start has read the logs yet */
    uint64_t flushes[PROGRESS_LOGS_MAX]; /* where they ended */
};

/* See history.h. */
struct start_history {
    uint64_t complete_from; /* no start with this or a higher boot counter is missing; 0: the history is not known */
    uint32_t n;
    struct past_start starts[START_HISTORY_MAX]; /* oldest first */
};

/* The first log in which @now lacks a flush that @seen has; -1: none. Logs with different ids are not compared. */
int log_progress_behind(const struct log_progress *now, const struct log_progress *seen);

struct Cairn__Cluster__LogProgress;
/* Fill @storage, which then points into @progress, and return it. NULL: the progress is not known. */
struct Cairn__Cluster__LogProgress *log_progress_encode(const struct log_progress *progress,
                                                        struct Cairn__Cluster__LogProgress *storage);
/* A message that is NULL or inconsistent gives an unknown progress. */
void log_progress_decode(const struct Cairn__Cluster__LogProgress *m, struct log_progress *out);

#endif
