#include "node/shard/log_space.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "node/shard/shard_internal.h"
#include "raft/wal/wal.h"
#include "raft/wal/wal_purge.h"

#define MIB(bytes) ((bytes) >> 20)

/* A log that its cleaner is about to bring below the limit does not become full. Its producers wait instead. */
static enum log_space_state state_of(const struct shard *shard, const struct wal_space *space)
{
    enum log_space_state before = shard->log_space;
    uint64_t percent = space->limit_bytes == 0 ? 100 : space->used_bytes * 100 / space->limit_bytes;
    if (before == LOG_SPACE_FULL ? percent >= WAL_LEVEL_AGAIN
                                 : space->used_bytes > space->limit_bytes && !wal_cleaner_is_behind(shard->wal)) {
        return LOG_SPACE_FULL;
    }
    return percent >= (before == LOG_SPACE_ENOUGH ? WAL_LEVEL_WARN : WAL_LEVEL_CALM) ? LOG_SPACE_LOW
                                                                                                   : LOG_SPACE_ENOUGH;
}

/* ---- reports ----------------------------------------------------------------------------------------------------- */

/* @limit_bytes * @part / @whole, rounded down. */
static uint64_t scale(uint64_t limit_bytes, uint64_t part, uint64_t whole)
{
    __extension__ typedef unsigned __int128 wide;

    return whole == 0 ? 0 : (uint64_t)((wide)limit_bytes * part / whole);
}

void shard_stats_divide_limits(struct shard_stats *const *stats, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        struct shard_stats *s = stats[i];
        uint64_t before = 0;
        uint64_t all = 0;

        for (uint32_t k = 0; k < n; k++) {
            uint64_t bytes = stats[k]->log_disk == s->log_disk ? stats[k]->log_bytes : 0;
            before += k < i ? bytes : 0;
            all += bytes;
        }
        /* As a difference, so that rounding does not change the sum. */
        uint64_t share = scale(s->log_bytes_max, before + s->log_bytes, all) - scale(s->log_bytes_max, before, all);
        /* The shards were measured one after another. What each has found about itself decides whether it is full. */
        s->log_bytes_max = s->log_full ? MIN(share, MAX(s->log_bytes, 1) - 1) : MAX(share, s->log_bytes);
    }
}

/* ---- how fast it grows ------------------------------------------------------------------------------------------- */

/* The cleaner frees the other bytes when their space is needed. */
static uint64_t live_bytes(const struct wal_space *space)
{
    return space->used_bytes - space->dead_bytes;
}

static void take_sample(struct shard *shard, const struct wal_space *space)
{
    struct log_growth *g = &shard->log_growth;
    uint64_t now_ms = env_now_ms(shard->env);
    if (g->n == 0 || now_ms - g->time_ms[(g->n - 1) % LOG_GROWTH_SAMPLES] >= LOG_GROWTH_STEP_MS) {
        g->time_ms[g->n % LOG_GROWTH_SAMPLES] = now_ms;
        g->bytes[g->n % LOG_GROWTH_SAMPLES] = live_bytes(space);
        g->n++;
    }
}

/* The largest sample from number @first until @until_ms. */
static uint64_t peak_bytes(const struct log_growth *g, uint32_t first, uint64_t until_ms)
{
    uint64_t peak = 0;

    for (uint32_t i = first; i < g->n && g->time_ms[i % LOG_GROWTH_SAMPLES] <= until_ms; i++) {
        peak = MAX(peak, g->bytes[i % LOG_GROWTH_SAMPLES]);
    }
    return peak;
}

uint64_t log_space_full_in_s(const struct shard *shard, const struct wal_space *space)
{
    const struct log_growth *g = &shard->log_growth;
    uint32_t first = g->n > LOG_GROWTH_SAMPLES ? g->n - LOG_GROWTH_SAMPLES : 0;
    uint64_t first_ms = g->time_ms[first % LOG_GROWTH_SAMPLES];
    uint64_t past_ms = env_now_ms(shard->env) - first_ms;
    uint64_t live = live_bytes(space);
    double seconds;

    if (space->used_bytes >= space->limit_bytes) {
        return 0;
    }
    /* Under retention or compaction a log levels off, and then only moves up and down. So it counts as growing only if
     * it is larger than at any time in the first third of the samples. */
    if (g->n == 0 || past_ms < LOG_GROWTH_LEAST_MS ||
        live <= peak_bytes(g, first, first_ms + past_ms / 3) + space->limit_bytes / LOG_GROWTH_LEAST_PART) {
        return LOG_FULL_IN_MAX_S;
    }
    seconds = (double)(space->limit_bytes - live) * (double)past_ms / 1000 /
              (double)(live - g->bytes[first % LOG_GROWTH_SAMPLES]);
    return seconds < LOG_FULL_IN_MAX_S ? (uint64_t)seconds : LOG_FULL_IN_MAX_S;
}

/* ---- is there room? ---------------------------------------------------------------------------------------------- */

struct wal_budget *log_space_budget(struct shard *shard)
{
    return &shard->directory->budget;
}

/* A log that is full or stands still gets no leadership, and gives away what it has (node/control/balance.c). */
void log_space_tell(struct shard *shard)
{
    bool full = shard->log_space == LOG_SPACE_FULL || shard->disk.is_still;
    if (full != shard->told_full) {
        shard->told_full = full;
        shard_tell_full(shard, full);
    }
}

/* Dead bytes do not make it short: the cleaner frees them. */
static enum group_space space_for_groups(const struct wal_space *space, enum log_space_state state)
{
    if (state != LOG_SPACE_ENOUGH) {
        return GROUP_SPACE_NEARLY_FULL;
    }
    return live_bytes(space) >= space->limit_bytes / 100 * WAL_LEVEL_SHORT
               ? GROUP_SPACE_SHORT
               : GROUP_SPACE_ENOUGH;
}

void log_space_turn(struct shard *shard)
{
    static const struct {
        enum log_level level;
        const char *event;
        const char *hint;
    } lines[] = {
        [LOG_SPACE_ENOUGH] = {LOG_INFO, "log_has_room", "none"},
        [LOG_SPACE_LOW] = {LOG_WARN, "log_nearly_full", "records_are_refused_when_it_is_full"},
        [LOG_SPACE_FULL] = {LOG_ERROR, "log_full", "records_are_refused_until_space_is_freed"},
    };
    struct wal_space space;
    wal_space(shard->wal, &space);
    take_sample(shard, &space);
    uint64_t live_percent = live_bytes(&space) * 100 / MAX(space.limit_bytes, 1);
    atomic_store_explicit(&shard->live_percent, (uint32_t)MIN(live_percent, 100), memory_order_relaxed);
    enum log_space_state state = state_of(shard, &space);
    group_host_space(shard->host, space_for_groups(&space, state));
    if (state == shard->log_space) {
        return;
    }
    shard->log_space = state;
    wal_set_full(shard->wal, state == LOG_SPACE_FULL);
    log_space_tell(shard);
    log_event(shard->env->logger, lines[state].level, lines[state].event,
              "shard=%" PRIu32 " used_bytes=%" PRIu64 " limit_bytes=%" PRIu64 " limited_by=%s hint=%s", shard->id,
              space.used_bytes, space.limit_bytes, space.by_disk ? "disk" : "log.max.bytes", lines[state].hint);
}

bool log_space_awaits_cleaner(const struct shard *shard)
{
    return shard->log_space != LOG_SPACE_ENOUGH && wal_cleaner_is_behind(shard->wal) &&
           (shard->log_space != LOG_SPACE_FULL || wal_accepts(shard->wal) == 0);
}

int log_space_accepts(struct shard *shard, char *text)
{
    struct wal_space space;
    if (wal_accepts(shard->wal) == 0) {
        return 0;
    }
    shard->stats.refused_full++;
    wal_space(shard->wal, &space);
    const char *until = shard->directory->is_auto
                            ? "old ones are deleted; enlarge its volume, shorten retention or delete topics"
                            : "old ones are deleted; shorten retention, delete topics or raise log.max.bytes";
    const char *kept = space.kept_bytes > 0 ? "; compaction needs the rest" : "";
    snprintf(text, ERRMSG_SIZE,
             "the %s of node %" PRIu32 " is full (%" PRIu64 " of %" PRIu64
             " MiB used%s): it takes no records until %s",
             space.by_disk ? "disk" : "log", shard->set->node, MIB(space.used_bytes), MIB(space.limit_bytes), kept,
             space.by_disk ? "its file system has free space; see cairn cluster check" : until);
    return ERR_NO_SPACE;
}

bool log_space_is_below(const struct shard *shard, enum wal_level level)
{
    struct wal_space space;

    wal_space(shard->wal, &space);
    return space.used_bytes < space.limit_bytes / 100 * level;
}

/* While the bucket is down, tiered topics fill the log up to the warning. That must not stop other topics (I10). */
bool log_space_accepts_copies(const struct shard *shard)
{
    if (shard->log_space != LOG_SPACE_LOW || shard->directory->tiered_replicas == 0) {
        return shard->log_space == LOG_SPACE_ENOUGH;
    }
    return log_space_is_below(shard, WAL_LEVEL_COPY);
}
