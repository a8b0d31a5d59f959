/* What the logs of one directory share. Each adds its own part of the account (wal_account.h) to the sums here, and
 * reads what the others have added. The logs run on different threads. */
#ifndef CAIRN_WAL_BUDGET_H
#define CAIRN_WAL_BUDGET_H

#include <stdint.h>

#define WAL_USAGE(X)                                                                                                   \
    X(used_bytes) /* these five are as in struct wal_space */                                                          \
    X(dead_bytes)                                                                                                      \
    X(packable_bytes)                                                                                                  \
    X(reserved_bytes)                                                                                                  \
    X(kept_bytes)                                                                                                      \
    X(undecided_bytes) /* not dead, but may soon be: the cleaner's reservation, and data that may be packable */       \
    X(total_bytes)     /* all files, including those that are kept for reuse */

struct wal_usage {
#define X(name) uint64_t name;
    WAL_USAGE(X)
#undef X
};

/* The owner zeroes it and sets @n_logs before the first log opens, and keeps it until the last one is freed. */
struct wal_budget {
    uint32_t n_logs;
    _Atomic bool allows_packs;   /* the owner sets it once no node can go back to a release that cannot read them */
    _Atomic uint64_t max_bytes;  /* the owner may change it at any time. 0: wal_params.size_max_bytes */
    _Atomic uint64_t disk_bytes; /* the size of the file system when a log last looked; 0: not known */
#define X(name) _Atomic uint64_t name;
    WAL_USAGE(X)
#undef X
    _Atomic uint64_t wanted_until_ms;  /* until then, some writer counts as waiting for the cleaners, ... */
    _Atomic uint64_t hurry_until_ms;   /* ... and an acknowledgement as waiting for that writer */
    _Atomic uint64_t stalled_until_ms; /* until then, some log waits for a file with which it could free space */
    _Atomic uint64_t flushed_bytes;    /* by all logs, since the start */
    _Atomic uint64_t rewritten_bytes;  /* of these, the cleaner's copies */
    _Atomic uint64_t replayed_bytes;   /* that consumers have read from the disk */
    _Atomic uint64_t round_begin_ns;   /* each log flushes once in a round (wal_pace.c) */
    _Atomic uint64_t round_end_ns;
};

#endif
