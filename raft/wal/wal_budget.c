#include "raft/wal/wal_budget.h"

#include <stdatomic.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/wal/wal_internal.h"

uint64_t wal_budget_max_bytes(const struct wal *wal)
{
    uint64_t bytes = atomic_load_explicit(&wal->params.budget->max_bytes, memory_order_relaxed);

    return bytes != 0 ? bytes : wal->params.size_max_bytes;
}

uint64_t wal_unwritten_bytes(const struct wal *wal)
{
    bool switching = wal->flush.running && wal->flush.is_switch;
    const struct wal_file *file = switching ? wal->flush.file : wal->current;

    return (file->size > file->end ? file->size - file->end : 0) + (wal->next != NULL ? wal->next->size : 0);
}

struct wal_usage wal_own_usage(const struct wal *wal)
{
    uint64_t used = wal->stats.bytes_total - wal->n_ready * wal->params.file_size_bytes - wal_unwritten_bytes(wal);

    return (struct wal_usage){.used_bytes = used,
                              .live_bytes = wal->stats.bytes_live < used ? wal->stats.bytes_live : used,
                              .total_bytes = wal->stats.bytes_total,
                              .kept_bytes = wal->kept_bytes,
                              .queued_bytes = wal_queue_disk_bytes(wal),
                              .wasted_bytes = wal->carry.wasted_bytes};
}

/* Each sum contains what this log has published, so the difference is what the others have. */
static uint64_t of_others(const _Atomic uint64_t *sum, uint64_t published)
{
    return MUTANT(SPACE_IGNORES_OTHER_LOGS) ? 0 : atomic_load_explicit(sum, memory_order_relaxed) - published;
}

struct wal_usage wal_budget_usage(const struct wal *wal)
{
    const struct wal_budget *budget = wal->params.budget;
    struct wal_usage all = wal_own_usage(wal);

    all.used_bytes += of_others(&budget->used_bytes, wal->published.used_bytes);
    all.live_bytes += of_others(&budget->live_bytes, wal->published.live_bytes);
    all.total_bytes += of_others(&budget->total_bytes, wal->published.total_bytes);
    all.kept_bytes += of_others(&budget->kept_bytes, wal->published.kept_bytes);
    all.queued_bytes += of_others(&budget->queued_bytes, wal->published.queued_bytes);
    all.wasted_bytes += of_others(&budget->wasted_bytes, wal->published.wasted_bytes);
    if (all.live_bytes > all.used_bytes) { /* another log is between the two updates */
        all.live_bytes = all.used_bytes;
    }
    return all;
}

/* Every log reads the sums for each batch. They change rarely, so that they stay in the caches of all cores. */
static void publish(_Atomic uint64_t *sum, uint64_t *published, uint64_t now, uint64_t step)
{
    if (now >= *published + step || *published >= now + step) {
        atomic_fetch_add_explicit(sum, now - *published, memory_order_relaxed); /* a decrease wraps around */
        *published = now;
    }
}

void wal_budget_publish(struct wal *wal, bool exactly)
{
    struct wal_budget *budget = wal->params.budget;
    struct wal_usage own = wal_own_usage(wal);
    uint64_t step = exactly ? 1 : wal->params.file_size_bytes / WAL_BUDGET_STEP_SHARE;

    publish(&budget->used_bytes, &wal->published.used_bytes, own.used_bytes, step);
    publish(&budget->live_bytes, &wal->published.live_bytes, own.live_bytes, step);
    publish(&budget->total_bytes, &wal->published.total_bytes, own.total_bytes, step);
    publish(&budget->kept_bytes, &wal->published.kept_bytes, own.kept_bytes, step);
    publish(&budget->queued_bytes, &wal->published.queued_bytes, own.queued_bytes, step);
    publish(&budget->wasted_bytes, &wal->published.wasted_bytes, own.wasted_bytes, step);
}

void wal_set_disk_free(struct wal *wal, uint64_t bytes)
{
    wal->disk_free = bytes;
    wal->others_total_bytes = of_others(&wal->params.budget->total_bytes, wal->published.total_bytes);
}

uint64_t wal_disk_free(const struct wal *wal)
{
    uint64_t others = of_others(&wal->params.budget->total_bytes, wal->published.total_bytes);
    uint64_t allocated = others - MIN(others, wal->others_total_bytes);

    return wal->disk_free == UINT64_MAX ? UINT64_MAX : wal->disk_free - MIN(wal->disk_free, allocated);
}

bool wal_budget_is_allocated(const struct wal *wal, uint64_t more_bytes)
{
    uint64_t reserves = wal->params.budget->n_logs * wal->params.reserve_bytes;
    uint64_t max_bytes = wal_budget_max_bytes(wal);

    return max_bytes > 0 && wal_budget_usage(wal).total_bytes + more_bytes + reserves > max_bytes;
}
