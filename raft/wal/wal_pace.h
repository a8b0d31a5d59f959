/* Decides when a flush begins, whether the loop does it itself, and whether zeros follow it. These decisions change
 * what a flush costs, never what it makes durable: each log writes and syncs its own file. Private to raft/wal. */
#ifndef CAIRN_WAL_PACE_H
#define CAIRN_WAL_PACE_H

#include <stdbool.h>
#include <stdint.h>

#include "raft/env/timers.h"

struct wal;

struct wal_pace {
    struct timer timer;          /* runs while the queue waits for the next round */
    bool is_delayed;             /* it has had to wait for that since the last flush */
    bool shares_round;           /* another log began the round of the last flush */
    bool has_bandwidth;          /* the logs of the disk wrote little between the last two ticks */
    uint32_t contention;         /* rises when writes arrive during a flush, and falls when none do */
    uint32_t small_flushes;      /* rises with each small flush, and falls quickly with large ones */
    uint64_t small_ns;           /* the average time of a small flush; 0: not known yet */
    uint64_t begun_ns;           /* when the last flush began */
    uint64_t disk_bytes;         /* wal_budget.flushed_bytes at the last tick */
    uint64_t may_stall_until_ns; /* the disk has stalled, so the loop does no flush itself until then */
};

void wal_pace_init(struct wal *wal); /* after recovery */
void wal_pace_tick(struct wal *wal);
/* How long wal->flush has taken so far, once that is a second or more. Otherwise 0. */
uint64_t wal_pace_hanging_ns(const struct wal *wal);
/* Whether the queue may be flushed now. If not, wal_flush_start() is called again when the round ends. */
bool wal_pace_admits(struct wal *wal);
/* Whether the loop itself should do wal->flush, which has @n_writes. */
bool wal_pace_inline_pays(const struct wal *wal, uint64_t n_writes);
/* Whether files may be filled with zeros before they are used. */
bool wal_pace_fills_files(const struct wal *wal);
/* Before wal->flush is written. It sets wants_zeros. */
void wal_pace_begun(struct wal *wal);
/* When it is durable, before its completions run. */
void wal_pace_ended(struct wal *wal, uint64_t took_ns);

#endif
