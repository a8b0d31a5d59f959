/* Tells when one disk of a node with log.dirs was exchanged between two starts.
 *
 * The identity's history records where the logs ended after each start, and peers compare that with what they saw
 * (raft/transport/history.h). The first recovery fixes the value, because a log grows at each start, and an old copy
 * must not catch up by being restarted. But if that recovery read an old copy of one disk, the value is wrong for the
 * right disk. So each log also keeps its own value, in the file `start`.
 *
 * Uses synchronous file calls, twice for each start. */
#ifndef CAIRN_CLUSTER_LOG_STARTS_H
#define CAIRN_CLUSTER_LOG_STARTS_H

#include "node/cluster/identity.h"

struct log_starts {
    bool changed;     /* the history must be written */
    bool extended;    /* a log ends later than the one that an earlier start found in its place */
    uint32_t older;   /* one bit for each log that is known to have missed the newest start of the history */
    uint32_t unknown; /* ... and for each one that has no file: it is new, or an older release wrote it */
};

/* Note in each log that it takes part in the start @tag, which has just entered the history. */
void log_starts_begin(const struct identity *id, uint64_t tag);
/* Let the logs that are not recorded yet count as part of the newest start. Otherwise they would look like logs that
 * cannot prove their age. */
void log_starts_add_logs(const struct identity *id);
/* Correct the newest start in id->history, in memory, for the logs that were @recovered. Call it before
 * start_history_end(). */
struct log_starts log_starts_end(struct identity *id, const struct log_progress *recovered);

#endif
