#include "raft/wal/wal_pace.h"

#include <stdatomic.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/wal/wal_internal.h"

#define LONG_FLUSH_NS 10000000U      /* ten syncs of a cloud volume: such a flush has waited for the volume's limits */
#define HANGING_FLUSH_NS 1000000000U /* from then on, its time counts before it has ended */
#define STALLED_FLUSH_NS 50000000U   /* a small flush that takes so long shows a disk that stalls, ... */
#define STALL_MEMORY_NS UINT64_C(3600000000000) /* ... and for an hour, it is expected to do so again */

/* The other logs' threads change these values at any time. A lost update only changes the length of one round. */
#define LOAD(value) atomic_load_explicit(&(value), memory_order_relaxed)
#define STORE(value, to) atomic_store_explicit(&(value), to, memory_order_relaxed)

static bool is_disk_slow(const struct wal *wal)
{
    return wal->pace.small_ns >= WAL_SLOW_DISK_NS;
}

/* ---- rounds ------------------------------------------------------------------------------------------------------ */

static void round_ended(struct timer *timer)
{
    struct wal *wal = container_of(timer, struct wal, pace.timer);

    wal_flush_start(wal, false);
}

/* Waiting pays only if more writes will join the queue, and if the disk's time goes to requests instead of bytes. */
static bool waiting_pays(const struct wal *wal)
{
    return is_disk_slow(wal) && wal->pace.contention >= WAL_CONTENTION_MAX / 2 &&
           wal->queue_bytes < WAL_SMALL_FLUSH_BYTES;
}

bool wal_pace_admits(struct wal *wal)
{
    struct wal_pace *pace = &wal->pace;
    const struct wal_budget *budget = wal->params.budget;

    if (!waiting_pays(wal) || pace->begun_ns < LOAD(budget->round_begin_ns)) {
        return true;
    }
    uint64_t end_ns = LOAD(budget->round_end_ns);
    uint64_t now_ns = env_now_ns(wal->env);
    if (now_ns >= end_ns || MUTANT(FLUSH_IGNORES_OTHER_LOGS)) {
        return true;
    }
    if (!timer_active(&pace->timer) && !MUTANT(FLUSH_DELAYED_WITHOUT_TIMER)) {
        env_timer_start(wal->env, &pace->timer, howmany(end_ns - now_ns, 1000000));
    }
    pace->is_delayed = true;
    return false;
}

/* The first flush of a round is free, so a log that has the disk to itself never waits. Each further log makes the
 * round longer. The steps do not grow when a volume throttles: then flushes outlast their round, and grow by
 * themselves. */
static void join_round(struct wal *wal, uint64_t now_ns)
{
    struct wal_pace *pace = &wal->pace;
    struct wal_budget *budget = wal->params.budget;
    uint64_t begin_ns = LOAD(budget->round_begin_ns);
    uint64_t end_ns = LOAD(budget->round_end_ns);

    pace->shares_round = pace->begun_ns < begin_ns;
    if (pace->shares_round) {
        uint64_t step_ns = MIN(pace->small_ns * 3 / 2, WAL_ROUND_STEP_NS);
        STORE(budget->round_end_ns, MIN(end_ns + step_ns, begin_ns + WAL_ROUND_STEPS_MAX * step_ns));
    } else if (now_ns >= end_ns) {
        STORE(budget->round_begin_ns, now_ns);
        STORE(budget->round_end_ns, now_ns);
    }
}

/* ---- the loop or the writer thread ------------------------------------------------------------------------------- */

/* On a local SSD, passing a few small writes to another thread and back takes as long as the disk does. But if the disk
 * stalls, the loop stops with it, and cannot count the followers' acknowledgements. So a disk that has stalled lately
 * is left to the writer thread, however fast it is otherwise. */
bool wal_pace_inline_pays(const struct wal *wal, uint64_t n_writes)
{
    if (n_writes > WAL_INLINE_WRITES_MAX || wal->flush.size > wal->inline_max_bytes) {
        return false;
    }
    if (env_now_ns(wal->env) < wal->pace.may_stall_until_ns && !MUTANT(FLUSH_FORGETS_STALL)) {
        return false;
    }
    return wal->flush_ns_average <= WAL_INLINE_SYNC_MAX_NS || MUTANT(FLUSH_BLOCKS_LOOP_ON_VOLUME);
}

/* ---- zeros ------------------------------------------------------------------------------------------------------- */

/* Zeros double the bytes that the disk gets. That pays for many small flushes, while the disk has bandwidth to spare.
 * Flushes of one block cannot use up the bandwidth, because the disk runs out of requests first. */
static bool zeros_pay(const struct wal *wal)
{
    return wal->pace.small_flushes >= WAL_AHEAD_AFTER &&
           (wal->pace.has_bandwidth || wal->flush.size == WAL_BLOCK_SIZE || MUTANT(ZEROS_IGNORE_BANDWIDTH));
}

/* A whole file of zeros takes a cloud volume half a second, and flushes would wait behind it. Direct flushes can write
 * their zeros in small pieces instead. */
bool wal_pace_fills_files(const struct wal *wal)
{
    return !wal->params.tuning.direct || (wal->pace.small_ns != 0 && !is_disk_slow(wal));
}

/* ---- measuring --------------------------------------------------------------------------------------------------- */

void wal_pace_init(struct wal *wal)
{
    wal->pace = (struct wal_pace){.has_bandwidth = true, .disk_bytes = LOAD(wal->params.budget->flushed_bytes)};
    timer_init(&wal->pace.timer, round_ended);
}

void wal_pace_tick(struct wal *wal)
{
    uint64_t bytes = LOAD(wal->params.budget->flushed_bytes);

    wal->pace.has_bandwidth = bytes - wal->pace.disk_bytes <= WAL_AHEAD_TICK_BYTES;
    wal->pace.disk_bytes = bytes;
}

uint64_t wal_pace_hanging_ns(const struct wal *wal)
{
    uint64_t ns = env_now_ns(wal->env) - wal->flush.started_ns;

    return ns >= HANGING_FLUSH_NS ? ns : 0;
}

void wal_pace_begun(struct wal *wal)
{
    struct wal_pace *pace = &wal->pace;
    uint64_t now_ns = wal->flush.started_ns;

    wal->stats.delayed_flushes += pace->is_delayed;
    pace->is_delayed = false;
    env_timer_stop(wal->env, &pace->timer);
    pace->shares_round = false;
    if (is_disk_slow(wal)) {
        join_round(wal, now_ns);
    }
    pace->begun_ns = now_ns;
    wal->flush.wants_zeros = zeros_pay(wal);
}

void wal_pace_ended(struct wal *wal, uint64_t took_ns)
{
    struct wal_pace *pace = &wal->pace;

    wal->stats.disk_wait_ns += MAX(wal_pace_hanging_ns(wal), took_ns > LONG_FLUSH_NS ? took_ns : 0);
    atomic_fetch_add_explicit(&wal->params.budget->flushed_bytes, wal->flush.size, memory_order_relaxed);
    if (wal->flush.size > WAL_SMALL_FLUSH_BYTES) {
        pace->small_flushes = pace->small_flushes * 3 / 4;
    } else {
        pace->small_flushes = MIN(pace->small_flushes + 1, 2 * WAL_AHEAD_AFTER);
        pace->small_ns = pace->small_ns == 0 ? took_ns : (pace->small_ns * 7 + took_ns) / 8;
        if (took_ns >= STALLED_FLUSH_NS) {
            pace->may_stall_until_ns = env_now_ns(wal->env) + STALL_MEMORY_NS;
        }
    }
    if (wal->n_eager > 0) {
        pace->contention = MIN(pace->contention + WAL_CONTENTION_STEP, WAL_CONTENTION_MAX);
    } else if (pace->contention > 0) {
        pace->contention--;
    }
}
