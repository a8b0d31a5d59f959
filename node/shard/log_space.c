#include "node/shard/log_space.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "node/shard/shard_internal.h"
#include "proto/base/mutant.h"
#include "raft/wal/wal.h"

#define MIB(bytes) ((bytes) >> 20)

/* ---- reports ----------------------------------------------------------------------------------------------------- */

/* @limit_bytes * @part / @whole, rounded down. */
static uint64_t scale(uint64_t limit_bytes, uint64_t part, uint64_t whole)
{
    __extension__ typedef unsigned __int128 wide;

    return whole == 0 ? 0 : (uint64_t)((wide)limit_bytes * part / whole);
}

void shard_stats_divide_limits(struct shard_stats *const *stats, uint32_t n)
{
    uint64_t dead_bytes[SHARDS_MAX + 1] = {0}; /* of each directory */

    for (uint32_t i = 0; i < n; i++) {
        dead_bytes[stats[i]->log_disk] += stats[i]->log_dead_bytes;
    }
    for (uint32_t i = 0; i < n; i++) {
        struct shard_stats *s = stats[i];
        uint64_t dead = dead_bytes[s->log_disk];
        uint64_t before = 0;
        uint64_t all = 0;

        for (uint32_t k = 0; k < n; k++) {
            uint64_t bytes = stats[k]->log_disk == s->log_disk ? stats[k]->log_bytes : 0;
            before += k < i ? bytes : 0;
            all += bytes;
        }
        /* As a difference, so that rounding does not change the sum. */
        uint64_t share = scale(s->log_bytes_max, before + s->log_bytes, all) - scale(s->log_bytes_max, before, all);
        s->log_dead_bytes = scale(dead, before + s->log_bytes, all) - scale(dead, before, all);
        /* The shards were measured one after another. What each has found about itself decides whether it is full. */
        s->log_bytes_max = s->log_full ? MIN(share, MAX(s->log_bytes, 1) - 1) : MAX(share, s->log_bytes);
    }
}

/* ---- how fast it grows ------------------------------------------------------------------------------------------- */

static void take_sample(struct shard *shard, const struct wal_space *space)
{
    struct log_growth *g = &shard->log_growth;
    uint64_t now_ms = env_now_ms(shard->env);
    if (g->n == 0 || now_ms - g->time_ms[(g->n - 1) % LOG_GROWTH_SAMPLES] >= LOG_GROWTH_STEP_MS) {
        g->time_ms[g->n % LOG_GROWTH_SAMPLES] = now_ms;
        g->bytes[g->n % LOG_GROWTH_SAMPLES] = wal_live_bytes(space);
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
    uint64_t live = wal_live_bytes(space);
    double seconds;

    if (live >= space->limit_bytes || shard->log_space == LOG_SPACE_FULL) {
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

/* The one decision about new records: it stops them, and lets them go on. A batch that is large beside the limit could
 * wait for ever, so its rest comes from the reserve. Errors: ERR_BUSY it waits; ERR_NO_SPACE. */
static int admit(struct shard *shard, uint64_t bytes)
{
    struct log_wait *w = &shard->log_wait;
    struct wal_space space;

    bytes = MAX(bytes, w->bytes);
    if ((int64_t)bytes <= wal_room_bytes(shard->wal, WAL_FOR_RECORDS)) {
        w->bytes = 0;
        w->since_ms = 0;
        return 0;
    }
    wal_space(shard->wal, &space);
    bytes = MIN(bytes, wal_level_bytes(&space, WAL_LEVEL_MARGIN));

    int rv = wal_room(shard->wal, WAL_FOR_RECORDS, bytes);
    uint64_t now_ms = env_now_ms(shard->env);

    if (rv != ERR_BUSY) {
        w->since_ms = 0;
    } else if (w->since_ms == 0) {
        w->since_ms = now_ms;
    } else if (now_ms >= w->since_ms + LOG_WAIT_MAX_MS && !MUTANT(PRODUCERS_WAIT_FOR_EVER)) {
        rv = ERR_NO_SPACE;
    }
    w->bytes = rv == 0 ? 0 : bytes;
    w->full_ms = rv == ERR_NO_SPACE ? now_ms : w->full_ms;
    return rv;
}

static enum log_space_state state_of(struct shard *shard, const struct wal_space *space)
{
    uint64_t live = wal_live_bytes(space);
    bool stays_full = shard->log_space == LOG_SPACE_FULL && live >= wal_level_bytes(space, 100 - WAL_LEVEL_MARGIN) &&
                      env_now_ms(shard->env) < shard->log_wait.full_ms + LOG_FULL_LEAST_MS;

    if (admit(shard, 0) == ERR_NO_SPACE || stays_full) {
        return LOG_SPACE_FULL;
    }
    unsigned level = shard->log_space == LOG_SPACE_ENOUGH ? WAL_LEVEL_WARN : WAL_LEVEL_WARN - WAL_LEVEL_MARGIN;

    return live >= wal_level_bytes(space, level) ? LOG_SPACE_LOW : LOG_SPACE_ENOUGH;
}

/* Leaders keep their uncommitted bytes few if a follower's room may soon run out, also if that is only for a moment. */
static enum group_space space_for_groups(const struct wal_space *space, enum log_space_state state)
{
    if (state != LOG_SPACE_ENOUGH || space->used_bytes >= wal_level_bytes(space, WAL_LEVEL_FILL)) {
        return GROUP_SPACE_NEARLY_FULL;
    }
    return wal_live_bytes(space) >= wal_level_bytes(space, WAL_LEVEL_TIER) ? GROUP_SPACE_SHORT : GROUP_SPACE_ENOUGH;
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
    uint64_t live_percent = wal_live_bytes(&space) * 100 / MAX(space.limit_bytes, 1);
    atomic_store_explicit(&shard->live_percent, (uint32_t)MIN(live_percent, 100), memory_order_relaxed);
    enum log_space_state state = state_of(shard, &space);
    group_host_space(shard->host, space_for_groups(&space, state));
    if (state == shard->log_space) {
        return;
    }
    shard->log_space = state;
    log_space_tell(shard);
    log_event(shard->env->logger, lines[state].level, lines[state].event,
              "shard=%" PRIu32 " used_bytes=%" PRIu64 " limit_bytes=%" PRIu64 " limited_by=%s hint=%s", shard->id,
              space.used_bytes, space.limit_bytes, space.by_disk ? "disk" : "log.max.bytes", lines[state].hint);
}

bool log_space_awaits_cleaner(struct shard *shard, uint32_t bytes)
{
    return admit(shard, bytes) == ERR_BUSY;
}

bool log_space_refuses(struct shard *shard)
{
    return admit(shard, 0) == ERR_NO_SPACE;
}

int log_space_reserve(struct shard *shard, uint32_t bytes, char *text)
{
    struct wal_space space;

    if (admit(shard, bytes) == 0) {
        wal_take_room(shard->wal, bytes);
        return 0;
    }
    shard->stats.refused_full++;
    wal_space(shard->wal, &space);
    if (shard->log_wait.since_ms != 0) {
        snprintf(text, ERRMSG_SIZE,
                 "the log of node %" PRIu32 " is full, and its cleaner frees space too slowly: see cairn cluster check",
                 shard->set->node);
        return ERR_NO_SPACE;
    }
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

bool log_space_is_below(const struct shard *shard, unsigned level)
{
    struct wal_space space;

    wal_space(shard->wal, &space);
    return wal_live_bytes(&space) < wal_level_bytes(&space, level);
}

/* While the bucket is down, tiered topics fill the log up to the warning. That must not stop other topics (I10). */
bool log_space_accepts_copies(const struct shard *shard)
{
    bool is_low = shard->log_space == LOG_SPACE_LOW && shard->directory->tiered_replicas > 0;
    bool is_below = shard->log_space == LOG_SPACE_ENOUGH || (is_low && log_space_is_below(shard, WAL_LEVEL_HIGH));

    return is_below && wal_room(shard->wal, WAL_FOR_BULK, 0) == 0;
}
