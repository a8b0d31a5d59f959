/* Some of a group's commits in one partition, with their times. They tell a record that is replayed from one that is
 * delivered again because it was never committed (node/shard/queue/queue_repeat.c).
 *
 * No command depends on this history, so digests leave it out, and older releases skip it in a snapshot. */
#ifndef CAIRN_FSM_COMMIT_HISTORY_H
#define CAIRN_FSM_COMMIT_HISTORY_H

#include <stdbool.h>
#include <stdint.h>

enum {
    COMMIT_UNDONE,      /* the highest offset that was lowered again, with the time of the last such commit */
    COMMIT_NEWEST,      /* earlier commits follow, with growing gaps */
    COMMITS_STORED = 3, /* in a snapshot */
    COMMITS_KEPT = 8
};

struct commit_history {
    int64_t offsets[COMMITS_KEPT];
    int64_t times_ms[COMMITS_KEPT]; /* of the entries; 0: this place is unused */
};

void commit_history_add(struct commit_history *h, int64_t offset, int64_t time_ms);
/* Whether it has a commit past the record at @offset whose time is in [@begin_ms, @end_ms). */
bool commit_history_passed(const struct commit_history *h, int64_t offset, int64_t begin_ms, int64_t end_ms);

#endif
