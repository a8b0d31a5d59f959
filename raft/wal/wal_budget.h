/* The logs of one directory share one limit. Each adds its own sizes to the sums here, and reads what the others have
 * added. The logs run on different threads. */
#ifndef CAIRN_WAL_BUDGET_H
#define CAIRN_WAL_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

struct wal;

/* The owner zeroes it and sets @n_logs before the first log opens, and keeps it until the last one is freed. */
struct wal_budget {
    uint32_t n_logs;
    _Atomic uint64_t max_bytes;  /* the owner may change it at any time. 0: wal_params.size_max_bytes */
    _Atomic uint64_t disk_bytes; /* the size of the file system when a log last looked; 0: not known */
    _Atomic uint64_t used_bytes; /* these six are the sums of struct wal_usage */
    _Atomic uint64_t live_bytes;
    _Atomic uint64_t total_bytes;
    _Atomic uint64_t kept_bytes;
    _Atomic uint64_t queued_bytes;
    _Atomic uint64_t wasted_bytes;
    _Atomic uint64_t cleaning_until_ms; /* until then, the cleaner of some log counts as busy */
    _Atomic uint64_t stalled_until_ms;  /* until then, some log waits for a file with which it could free space */
    _Atomic uint64_t flushed_bytes;     /* by all logs, since the start */
    _Atomic uint64_t rewritten_bytes;   /* of these, only to make runs longer */
    _Atomic uint64_t replayed_bytes;    /* that consumers have read from the disk */
    _Atomic uint64_t round_begin_ns;    /* each log flushes once in a round (wal_pace.c) */
    _Atomic uint64_t round_end_ns;
};

/* The rest is private to raft/wal. */

struct wal_usage {
    uint64_t used_bytes;   /* of the files, without what is not written yet */
    uint64_t live_bytes;   /* of these: still needed */
    uint64_t total_bytes;  /* all files, including those that are kept for reuse */
    uint64_t kept_bytes;   /* wal_keep_room() */
    uint64_t queued_bytes; /* the space for what is accepted, but in no file yet */
    uint64_t wasted_bytes; /* dead, but in files that the cleaner has failed to shrink */
};

uint64_t wal_budget_max_bytes(const struct wal *wal); /* 0: no limit */
uint64_t wal_unwritten_bytes(const struct wal *wal);  /* what is free in the current file and the next */
struct wal_usage wal_own_usage(const struct wal *wal);
/* Of all logs of the directory. The own part is exact; that of another log may be off by one step. */
struct wal_usage wal_budget_usage(const struct wal *wal);
/* Add the log's changes to the sums. Unless @exactly, only if they amount to a step: see WAL_BUDGET_STEP_SHARE. */
void wal_budget_publish(struct wal *wal, bool exactly);
/* The disk's free space, less what the other logs have allocated since it was set. UINT64_MAX: unknown. */
void wal_set_disk_free(struct wal *wal, uint64_t bytes);
uint64_t wal_disk_free(const struct wal *wal);
/* Whether the files of all logs, with @more_bytes, reach into the reserves. */
bool wal_budget_is_allocated(const struct wal *wal, uint64_t more_bytes);

#endif
