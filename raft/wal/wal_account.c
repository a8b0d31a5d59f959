#include "raft/wal/wal_account.h"

#include <stdatomic.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/wal/wal_encode.h"

static constexpr uint64_t UNLIMITED_BYTES = UINT64_C(1) << 60; /* so that sums and differences fit into 63 bits */

/* ---- the sums of a directory ------------------------------------------------------------------------------------- */

static uint64_t max_bytes(const struct wal *wal)
{
    uint64_t bytes = atomic_load_explicit(&wal->params.budget->max_bytes, memory_order_relaxed);

    if (bytes == 0) {
        bytes = wal->params.size_max_bytes;
    }
    return bytes == 0 ? UNLIMITED_BYTES : MIN(bytes, UNLIMITED_BYTES);
}

/* What is free in the current file. */
static uint64_t rest_bytes(const struct wal *wal)
{
    const struct wal_file *file = wal->flush.running && wal->flush.is_switch ? wal->flush.file : wal->current;

    return file->size - MIN(file->size, file->end);
}

static uint64_t unwritten_bytes(const struct wal *wal)
{
    return rest_bytes(wal) + (wal->next != nullptr ? wal->next->size : 0);
}

/* With the padding of its flush. The headers of small files can exceed the rest of the reserve, so they count too. */
static uint64_t queued_bytes(const struct wal *wal)
{
    uint64_t size = wal->params.file_size_bytes;

    if (wal->queue_bytes < size || MUTANT(QUEUE_HAS_NO_OVERHEAD)) {
        return wal_round_up(wal->queue_bytes, WAL_BLOCK_SIZE);
    }
    uint64_t usable = wal_usable_bytes(wal, size);

    return wal->queue_bytes + (wal->queue_bytes / usable * (size - usable)) + WAL_BLOCK_SIZE;
}

struct wal_usage wal_own_usage(const struct wal *wal)
{
    const struct wal_account *a = &wal->account;
    uint64_t used = wal->stats.bytes_total - (wal->n_ready * wal->params.file_size_bytes) - unwritten_bytes(wal);
    uint64_t queued = queued_bytes(wal);
    uint64_t queued_files = wal_compresses(wal) && queued >= wal->params.file_size_bytes ? queued : 0;

    return (struct wal_usage){.used_bytes = used,
                              .dead_bytes = MIN(a->dead_bytes + a->leaving_bytes + a->moved_bytes, used),
                              .packable_bytes = a->packable_bytes,
                              .reserved_bytes = queued + a->granted_bytes + a->moving_bytes,
                              .kept_bytes = a->kept_bytes,
                              .undecided_bytes = a->moving_bytes + a->unsampled_bytes + queued_files,
                              .total_bytes = wal->stats.bytes_total};
}

/* Each sum contains what this log has published, so the difference is what the others have. */
static uint64_t of_others(const _Atomic uint64_t *sum, uint64_t published)
{
    return MUTANT(SPACE_IGNORES_OTHER_LOGS) ? 0 : atomic_load_explicit(sum, memory_order_relaxed) - published;
}

/* The own part is exact; that of another log may be off by one step. */
static struct wal_usage with_others(const struct wal *wal, struct wal_usage all)
{
#define X(name) all.name += of_others(&wal->params.budget->name, wal->account.published.name);
    WAL_USAGE(X)
#undef X
    all.dead_bytes = MIN(all.dead_bytes, all.used_bytes); /* another log may be between the two updates */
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

void wal_account_publish(struct wal *wal, bool exactly)
{
    struct wal_usage own = wal_own_usage(wal);
    uint64_t step = exactly ? 1 : wal->params.file_size_bytes / WAL_BUDGET_STEP_SHARE;

#define X(name) publish(&wal->params.budget->name, &wal->account.published.name, own.name, step);
    WAL_USAGE(X)
#undef X
}

bool wal_is_allocated(const struct wal *wal, uint64_t more_bytes)
{
    uint64_t reserves = wal->params.budget->n_logs * wal->params.reserve_bytes;

    return with_others(wal, wal_own_usage(wal)).total_bytes + more_bytes + reserves > max_bytes(wal);
}

/* ---- the disk ---------------------------------------------------------------------------------------------------- */

void wal_set_disk_free(struct wal *wal, uint64_t bytes)
{
    wal->disk_free = bytes;
    wal->account.others_total_bytes = of_others(&wal->params.budget->total_bytes, wal->account.published.total_bytes);
}

uint64_t wal_disk_free(const struct wal *wal)
{
    uint64_t others = of_others(&wal->params.budget->total_bytes, wal->account.published.total_bytes);
    uint64_t allocated = others - MIN(others, wal->account.others_total_bytes);

    return MIN(wal->disk_free - MIN(wal->disk_free, allocated), 2 * UNLIMITED_BYTES);
}

/* The disk's free space if a file fits into it, and what this log has allocated but not written. */
static uint64_t writable_bytes(const struct wal *wal)
{
    uint64_t ready = wal->n_ready - MIN(wal->n_ready, WAL_READY_FILES_MIN);
    uint64_t disk_free = wal_disk_free(wal);

    return unwritten_bytes(wal) + (ready * wal->params.file_size_bytes) +
           (disk_free < wal->params.file_size_bytes ? 0 : disk_free);
}

/* What whole files can still take after the queue. A write that does not fit blocks the queue, and with it the DROP
 * records that would free space (I8). */
static int64_t room_in_files(const struct wal *wal)
{
    uint64_t size = wal->params.file_size_bytes;
    uint64_t files = (wal->next != nullptr ? 1 : 0) + wal->n_ready + wal->ready_coming + (wal_disk_free(wal) / size);

    return (int64_t)(rest_bytes(wal) + (files * wal_usable_bytes(wal, size))) -
           (int64_t)(wal->queue_bytes + wal->account.granted_bytes + wal_end_for_starts(wal));
}

/* ---- room -------------------------------------------------------------------------------------------------------- */

struct limit {
    int64_t bytes;
    bool by_disk;
};

/* Up to how many bytes may be used and reserved, if a write may take @share percent of the reserves and must leave
 * @own_bytes and @others_bytes free. Of the disk's free space, only this log's need counts. */
static struct limit limit_of(const struct wal *wal, const struct wal_usage *all, unsigned share, uint64_t own_bytes,
                             uint64_t others_bytes)
{
    uint64_t left_bytes = wal->params.reserve_bytes * (100 - share) / 100;
    uint32_t n_logs = wal->params.budget->n_logs;
    int64_t by_max = (int64_t)max_bytes(wal) - (int64_t)((n_logs * left_bytes) + own_bytes + others_bytes);
    int64_t by_disk = (int64_t)(all->used_bytes + writable_bytes(wal)) - (int64_t)(left_bytes + own_bytes);

    if (MUTANT(SPACE_HAS_FIXED_PARTS)) {
        by_max = (by_max / n_logs) + (int64_t)(all->used_bytes - wal_own_usage(wal).used_bytes);
    }
    return (struct limit){MIN(by_max, by_disk), by_disk < by_max};
}

static struct limit limit_for_records(const struct wal *wal, const struct wal_usage *all)
{
    return limit_of(wal, all, 0, wal->account.kept_bytes, all->kept_bytes - wal->account.kept_bytes);
}

void wal_space(const struct wal *wal, struct wal_space *space)
{
    struct wal_usage own = wal_own_usage(wal);
    struct wal_usage all = with_others(wal, own);
    struct limit limit = limit_for_records(wal, &all);

    *space = (struct wal_space){.limit_bytes = (uint64_t)MAX(limit.bytes, 0),
                                .used_bytes = all.used_bytes,
                                .dead_bytes = all.dead_bytes,
                                .packable_bytes = all.packable_bytes,
                                .reserved_bytes = all.reserved_bytes,
                                .kept_bytes = limit.by_disk ? own.kept_bytes : all.kept_bytes,
                                .own_bytes = own.used_bytes,
                                .own_dead_bytes = own.dead_bytes,
                                .by_disk = limit.by_disk};
}

/* Another program may take the whole reserve. The log's own files then still have room for small writes. */
static int64_t with_last_room(const struct wal *wal, int64_t room)
{
    int64_t last_room = (int64_t)unwritten_bytes(wal) - (int64_t)(wal->params.file_size_bytes / 4);

    return wal->disk_free < wal->params.reserve_bytes ? MAX(room, last_room) : room;
}

/* Small writes go on, and fill one more file. The cleaner can take that one only when another follows it. */
static int64_t without_cleaners_files(const struct wal *wal, int64_t room)
{
    int64_t files_bytes = 2 * (int64_t)wal_usable_bytes(wal, wal->params.file_size_bytes);

    return MUTANT(EXTRACT_FILLS_DISK) ? room : MIN(room, room_in_files(wal) - files_bytes);
}

static int64_t room_for(const struct wal *wal, const struct wal_usage *all, enum wal_writer writer)
{
    const struct wal_account *a = &wal->account;
    int64_t taken = (int64_t)(all->used_bytes + all->reserved_bytes);

    switch (writer) {
    case WAL_FOR_BULK:
        return (limit_for_records(wal, all).bytes / 100 * WAL_LEVEL_FILL) - taken;
    case WAL_FOR_RECORDS:
        return limit_for_records(wal, all).bytes - taken;
    case WAL_FOR_REPLICAS: {
        uint64_t extract_bytes = MUTANT(FULL_TAKES_COPY_ROOM) ? 0 : a->extract_bytes;
        struct limit beside = limit_of(wal, all, WAL_SHARE_COMMANDS, extract_bytes, all->kept_bytes - a->kept_bytes);
        return MIN(limit_of(wal, all, WAL_SHARE_REPLICAS, 0, 0).bytes, beside.bytes) - taken;
    }
    case WAL_FOR_COMMITS:
        return limit_of(wal, all, WAL_SHARE_REPLICAS, 0, 0).bytes - taken;
    case WAL_FOR_BLOCKING:
        return with_last_room(wal, limit_of(wal, all, WAL_SHARE_BLOCKING, 0, 0).bytes - taken);
    case WAL_FOR_COMMANDS:
        return with_last_room(wal, limit_of(wal, all, WAL_SHARE_COMMANDS, 0, 0).bytes - taken);
    case WAL_FOR_EXTRACTS:
        return without_cleaners_files(wal, limit_of(wal, all, WAL_SHARE_COMMANDS, 0, 0).bytes - taken);
    case WAL_FOR_MERGES:
        return without_cleaners_files(wal, limit_of(wal, all, WAL_SHARE_INSTALLS, 0, 0).bytes - taken);
    case WAL_FOR_INSTALLS:
        return limit_of(wal, all, WAL_SHARE_INSTALLS, 0, 0).bytes - taken;
    case WAL_FOR_STEPS:
        return room_in_files(wal);
    case WAL_FOR_METADATA:
        break;
    }
    return (int64_t)UNLIMITED_BYTES;
}

int64_t wal_room_bytes(const struct wal *wal, enum wal_writer writer)
{
    struct wal_usage all = with_others(wal, wal_own_usage(wal));

    return room_for(wal, &all, writer);
}

static int decide(const struct wal *wal, enum wal_writer writer, uint64_t bytes)
{
    struct wal_usage all = with_others(wal, wal_own_usage(wal));
    int64_t missing = (int64_t)MIN(bytes, UNLIMITED_BYTES) - room_for(wal, &all, writer);

    if (missing <= 0) {
        return 0;
    }
    return missing <= (int64_t)(all.dead_bytes + all.undecided_bytes) ? ERR_BUSY : ERR_NO_SPACE;
}

bool wal_is_full(const struct wal *wal)
{
    return decide(wal, WAL_FOR_RECORDS, 0) == ERR_NO_SPACE;
}

/* Deadlines instead of flags, so that a writer may stop asking. The other logs notice them at their next tick. */
int wal_room(struct wal *wal, enum wal_writer writer, uint64_t bytes)
{
    struct wal_budget *budget = wal->params.budget;
    int rv = decide(wal, writer, bytes);

    if (rv != ERR_BUSY || MUTANT(CLEANER_IGNORES_WAITERS)) {
        return rv;
    }
    uint64_t now_ms = env_now_ms(wal->env);

    if (now_ms >= atomic_load_explicit(&budget->wanted_until_ms, memory_order_relaxed)) {
        wal->carry_due = true;
        env_wake(wal->env);
    }
    atomic_store_explicit(&budget->wanted_until_ms, now_ms + WAL_WANTED_MS, memory_order_relaxed);
    if (writer != WAL_FOR_BULK) {
        atomic_store_explicit(&budget->hurry_until_ms, now_ms + WAL_HURRY_MS, memory_order_relaxed);
    }
    return rv;
}

void wal_take_room(struct wal *wal, uint64_t bytes)
{
    wal->account.granted_bytes += bytes;
}

int wal_reserve(struct wal *wal, enum wal_writer writer, uint64_t bytes)
{
    int rv = wal_room(wal, writer, bytes);

    if (rv == 0) {
        wal_take_room(wal, bytes);
    }
    return rv;
}

void wal_keep_room(struct wal *wal, uint64_t bytes, uint64_t doubtful_bytes)
{
    wal->account.extract_bytes = MAX(bytes, doubtful_bytes);
    wal->account.kept_bytes = bytes - MIN(bytes, wal->params.reserve_bytes / 2);
}
