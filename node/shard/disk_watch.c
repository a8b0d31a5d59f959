#include "node/shard/disk_watch.h"

#include <inttypes.h>
#include <sys/param.h>

#include "node/shard/shard_internal.h"
#include "proto/base/mutant.h"
#include "raft/group/election/resign.h"
#include "raft/wal/wal.h"

#define TICKS(ms) ((ms) / TRANSPORT_SIGNAL_MS)
#define LATE_TICK_MS 200

/* If this loop has stood still, the write or read may have ended long ago. */
static bool lasts(const struct disk_watch *w, uint64_t running_ms, uint64_t limit_ms)
{
    return running_ms >= limit_ms && (w->is_still || w->ticked_ms - w->watched_ms >= limit_ms);
}

static void watch_still(struct shard *shard)
{
    struct disk_watch *w = &shard->disk;
    uint64_t write_ms = wal_flush_ms(shard->wal);
    uint64_t read_ms = wal_read_ms(shard->wal);
    bool is_still = lasts(w, write_ms, LOG_STILL_MS) || lasts(w, read_ms, LOG_READ_STILL_MS);

    w->still_ticks = is_still ? w->still_ticks + 1 : 0;
    w->recent_still_ticks = is_still ? TICKS(3 * DISK_WINDOW_MS) : MAX(w->recent_still_ticks, 1) - 1;
    w->hangs = w->still_ticks >= TICKS(DISK_HANGS_MS);
    if (is_still == w->is_still) {
        return;
    }
    w->is_still = is_still;
    log_event(shard->env->logger, is_still ? LOG_ERROR : LOG_INFO, is_still ? "log_stands_still" : "log_writes_again",
              "shard=%" PRIu32 " write_ms=%" PRIu64 " read_ms=%" PRIu64, shard->id, write_ms, read_ms);
    log_space_tell(shard);
}

/* A volume at its limit of bandwidth gets larger flushes, which take longer. That is no fault of the disk. */
static void watch_bandwidth(struct shard *shard)
{
    struct disk_watch *w = &shard->disk;
    uint64_t bytes = shard->directory->budget.flushed_bytes;
    bool is_busy = bytes - w->disk_bytes >= (uint64_t)DISK_BUSY_BYTES_PER_S * (DISK_WINDOW_MS / 1000);

    w->busy_windows = is_busy ? 2 : MAX(w->busy_windows, 1) - 1;
    w->disk_bytes = bytes;
}

/* A flush's time ends when the loop handles its completion. So those that end around a late tick do not count. */
static void average_flushes(struct shard *shard, bool is_punctual)
{
    struct disk_watch *w = &shard->disk;
    uint64_t flush_ns;
    uint64_t flushes = wal_flush_totals(shard->wal, &flush_ns);

    if (is_punctual) {
        w->window_flushes += flushes - w->flushes;
        w->window_ns += flush_ns - w->flush_ns;
    }
    w->flushes = flushes;
    w->flush_ns = flush_ns;
    w->window_ticks++;
    if (w->window_ticks < TICKS(DISK_WINDOW_MS)) {
        return;
    }
    watch_bandwidth(shard);
    w->average_ms[1] = w->average_ms[0];
    /* 0 is kept for a window without flushes. */
    w->average_ms[0] = w->window_flushes == 0 ? 0 : (uint32_t)MAX(w->window_ns / 1000000 / w->window_flushes, 1);
    w->window_ticks = 0;
    w->window_flushes = 0;
    w->window_ns = 0;
}

void disk_watch_tick(struct shard *shard)
{
    struct disk_watch *w = &shard->disk;
    uint64_t now_ms = env_now_ms(shard->env);
    uint64_t gap_ms = now_ms - w->ticked_ms;

    if (gap_ms >= SHARD_STILL_MS) {
        w->watched_ms = now_ms;
    }
    w->ticked_ms = now_ms;
    w->blocked_ticks = 0;
    watch_still(shard);
    average_flushes(shard, gap_ms < LATE_TICK_MS && now_ms - w->watched_ms >= LATE_TICK_MS);
    group_host_degraded(shard->host, w->is_still || shard->set->degraded);
    w->commits_late = group_host_commits_late(shard->host);
}

struct shard_condition shards_condition(const struct shards *set, uint32_t shard)
{
    const struct disk_watch *w = &set->shards[shard]->disk;
    uint32_t newer_ms = w->average_ms[0];
    uint32_t older_ms = w->average_ms[1];
    /* A pause of shared storage raises the average of a log with few flushes most. The others must not seem faster. */
    bool was_still = w->recent_still_ticks > 0 && !MUTANT(SHARED_PAUSE_IS_SLOW_DISK);
    bool was_busy = w->busy_windows > 0 && !MUTANT(THROTTLED_DISK_IS_SLOW);

    return (struct shard_condition){.is_still = w->is_still,
                                    .hangs = w->hangs,
                                    .is_blocked = w->blocked_ticks >= TICKS(DISK_HANGS_MS),
                                    .commits_late = w->commits_late,
                                    .flush_low_ms = was_busy ? 0 : MIN(newer_ms, older_ms),
                                    .flush_high_ms = was_still ? UINT32_MAX : MAX(newer_ms, older_ms)};
}

void shards_set_degraded(struct shards *set, bool degraded)
{
    set->degraded = degraded;
}
