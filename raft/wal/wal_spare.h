/* Decides which runs of entries are too short for the disk, and how much bandwidth is spare for rewriting them.
 * The cleaner uses only that while there is room, so clients come first. Private to raft/wal. */
#ifndef CAIRN_WAL_SPARE_H
#define CAIRN_WAL_SPARE_H

#include <stdbool.h>
#include <stdint.h>

struct wal;

/* The counters of struct wal_budget, which cover all logs of the disk. */
struct wal_traffic {
    uint64_t flushed_bytes;
    uint64_t rewritten_bytes;
    uint64_t replayed_bytes;
};

struct wal_spare {
    uint64_t bytes_per_s;       /* for the rewriting of all logs of the disk; 0: the log is saturated */
    uint64_t peak_bytes_per_s;  /* the most that they have flushed */
    uint64_t late_ns;           /* spent in late flushes since the last tick */
    uint64_t tick_ms;           /* the time of that tick, ... */
    struct wal_traffic traffic; /* ... and the counters then */
};

void wal_spare_init(struct wal *wal); /* after recovery */
void wal_spare_tick(struct wal *wal);
void wal_spare_note_flush(struct wal *wal, uint64_t took_ns);
void wal_spare_note_rewrite(struct wal *wal, uint64_t bytes);
/* Reading runs of this size is limited by the disk's bandwidth, and reading shorter ones by its requests. */
uint64_t wal_long_run_bytes(const struct wal *wal);
bool wal_is_saturated(const struct wal *wal);

#endif
