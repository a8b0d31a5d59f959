/* Watches whether the disk of each shard's log is slow or hangs, and lets a shard resign while its log stands still or
 * its node is degraded. Times count only while the shard's loop runs, so that a pause of the process accuses no disk.
 */
#ifndef CAIRN_SHARD_DISK_WATCH_H
#define CAIRN_SHARD_DISK_WATCH_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct shard;
struct shards;

#define LOG_STILL_MS 2000      /* a write that takes this long: the log stands still, and gives its leaderships away */
#define LOG_READ_STILL_MS 5000 /* the same for a read */
#define DISK_HANGS_MS 10000    /* a log that stands still, or a loop that does not run, for so long is reported */
#define DISK_WINDOW_MS 10000   /* flushes are averaged over this time */
#define DISK_BUSY_BYTES_PER_S (32u << 20) /* a disk that takes so much is not slow, however long its flushes are */

/* The shard's thread writes the atomic members, and the hub reads them. */
struct disk_watch {
    uint64_t ticked_ms;  /* when disk_watch_tick() ran last, ... */
    uint64_t watched_ms; /* ... and since when it has run without a pause */
    uint32_t still_ticks;
    uint64_t flushes; /* the log's totals at the last tick */
    uint64_t flush_ns;
    uint32_t window_ticks;
    uint64_t window_flushes;
    uint64_t window_ns;
    uint64_t disk_bytes;                 /* what all logs of the disk had flushed when the window began */
    _Atomic uint32_t average_ms[2];      /* of the last two windows, the newest first */
    _Atomic uint32_t recent_still_ticks; /* until the averages are free of the last standstill */
    _Atomic uint32_t busy_windows;       /* until the averages are free of a window with DISK_BUSY_BYTES_PER_S */
    _Atomic bool is_still;
    _Atomic bool hangs;
    _Atomic bool commits_late;
    _Atomic uint32_t blocked_ticks; /* the hub counts its ticks here, and each step of the shard's loop resets them */
};

/* Call it every 100 ms on the shard's thread. */
void disk_watch_tick(struct shard *shard);

/* ---- hub thread ---- */

struct shard_condition {
    bool is_still;
    bool hangs;
    bool is_blocked;        /* its loop does not run, as when it has begun a write itself that does not end */
    bool commits_late;      /* group_host_commits_late() */
    uint32_t flush_low_ms;  /* the lower ... */
    uint32_t flush_high_ms; /* ... and the higher of the last two averages; UINT32_MAX after a recent standstill */
};
struct shard_condition shards_condition(const struct shards *set, uint32_t shard);

/* While this is set, all shards resign (raft/group/election/resign.h). */
void shards_set_degraded(struct shards *set, bool degraded);

#endif
