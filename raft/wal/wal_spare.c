/* A disk does not tell its limits, and a volume serves short bursts above them. So the log assumes those of the
 * smallest common disk of its kind, and a higher bandwidth once it has seen one. If the disk is slower, or the CPU is
 * the limit, late flushes show it. */
#include "raft/wal/wal_spare.h"

#include <stdatomic.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/wal/wal_internal.h"

#define LOAD_MAX_PERCENT 40U /* of the bandwidth: up to this load, everything can be written twice ... */
#define USABLE_PERCENT 80U   /* ... within this part of it */
#define LATE_NS 5000000U     /* a flush is late if it takes so much longer than twice the fastest one */
#define LATE_MAX_PERCENT 25U /* of the time may pass in late flushes */

struct disk_limits {
    uint64_t bytes_per_s;
    uint64_t requests_per_s;
};

static const struct disk_limits cloud_volume = {.bytes_per_s = 125000000, .requests_per_s = 3000};
static const struct disk_limits local_ssd = {.bytes_per_s = 500000000, .requests_per_s = 40000};

static const struct disk_limits *limits_of(const struct wal *wal)
{
    return wal->rereads.flush_min_ns >= WAL_SLOW_SYNC_NS ? &cloud_volume : &local_ssd;
}

uint64_t wal_long_run_bytes(const struct wal *wal)
{
    return limits_of(wal)->bytes_per_s / limits_of(wal)->requests_per_s;
}

bool wal_is_saturated(const struct wal *wal)
{
    return wal->spare.bytes_per_s == 0;
}

static struct wal_traffic traffic_of(const struct wal_budget *budget)
{
    return (struct wal_traffic){
        .flushed_bytes = atomic_load_explicit(&budget->flushed_bytes, memory_order_relaxed),
        .rewritten_bytes = atomic_load_explicit(&budget->rewritten_bytes, memory_order_relaxed),
        .replayed_bytes = atomic_load_explicit(&budget->replayed_bytes, memory_order_relaxed),
    };
}

void wal_spare_init(struct wal *wal)
{
    wal->spare = (struct wal_spare){.bytes_per_s = cloud_volume.bytes_per_s / 100 * USABLE_PERCENT,
                                    .tick_ms = env_now_ms(wal->env),
                                    .traffic = traffic_of(wal->params.budget)};
}

/* A flush ends when the loop learns of it, so a loop without time makes it late too. */
void wal_spare_note_flush(struct wal *wal, uint64_t took_ns)
{
    if (took_ns > 2 * wal->rereads.flush_min_ns + LATE_NS) {
        wal->spare.late_ns += took_ns;
    }
}

void wal_spare_note_rewrite(struct wal *wal, uint64_t bytes)
{
    atomic_fetch_add_explicit(&wal->params.budget->rewritten_bytes, bytes, memory_order_relaxed);
}

/* Replays count as load, because reads and writes share the limits of a cloud volume. */
void wal_spare_tick(struct wal *wal)
{
    struct wal_spare *spare = &wal->spare;
    struct wal_traffic now = traffic_of(wal->params.budget);
    uint64_t now_ms = env_now_ms(wal->env);
    uint64_t elapsed_ms = MAX(now_ms - spare->tick_ms, WAL_TICK_MS);
    uint64_t flushed = now.flushed_bytes - spare->traffic.flushed_bytes;
    uint64_t rewritten = MIN(flushed, now.rewritten_bytes - spare->traffic.rewritten_bytes); /* some are still queued */
    uint64_t replayed = now.replayed_bytes - spare->traffic.replayed_bytes;
    uint64_t load = (flushed - rewritten + replayed) * 1000 / elapsed_ms;

    spare->peak_bytes_per_s = MAX(spare->peak_bytes_per_s, flushed * 1000 / elapsed_ms);

    uint64_t bandwidth = MAX(limits_of(wal)->bytes_per_s, spare->peak_bytes_per_s);
    bool is_late = !wal->quiet && spare->late_ns / 1000000 > elapsed_ms * LATE_MAX_PERCENT / 100;

    if (MUTANT(PACKS_AT_SATURATION)) {
        spare->bytes_per_s = bandwidth;
    } else if (is_late || load > bandwidth / 100 * LOAD_MAX_PERCENT) {
        spare->bytes_per_s = 0;
    } else {
        spare->bytes_per_s = bandwidth / 100 * USABLE_PERCENT - load;
    }
    spare->late_ns = 0;
    spare->tick_ms = now_ms;
    spare->traffic = now;
}
