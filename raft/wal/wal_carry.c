/* The cleaner: it carries the live entries out of some files, so that these can be dropped. It takes the files of which
 * least is live; and with spare bandwidth, files in which the groups' entries lie scattered. It goes group by
 * group through all of them, so what it writes is sorted. A step is one read, and a part of one flush. */
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/wal/wal_internal.h"
#include "raft/wal/wal_purge.h"

#define RECOPIES_MAX 4
#define RECOPY_DOUBLINGS_MAX 16U /* of the pause before each further copy */
#define WANTED_MS 5000
#define SAMPLE_COPIES_MIN 4 /* files that show how full the cleaner's copies get */

/* ---- choosing files ---------------------------------------------------------------------------------------------- */

static bool nearly_full(const struct wal_space *space)
{
    uint64_t used = MUTANT(SPACE_HELD_BY_DEAD_ENTRIES) ? space->own_bytes : space->used_bytes;

    return used > space->limit_bytes / 100 * WAL_LEVEL_CLEAN;
}

/* The largest live part of a file, in percent, for which carrying is worth the work. While there is room, waiting is
 * cheaper: what dies meanwhile need not be carried. */
static unsigned percent_worth(const struct wal_space *space)
{
    if (nearly_full(space)) {
        return WAL_CLEAN_LIVE_FULL;
    }
    return space->own_dead_bytes > space->own_bytes / 100 * WAL_CLEAN_DEAD ? WAL_CLEAN_LIVE : 0;
}

/* The cleaner has written most of @file, and too little of that has died for the limit @live_percent. */
static bool is_fresh_copy(const struct wal_file *file, unsigned live_percent)
{
    uint64_t least_gain_bytes = file->size / 100 * (100 - live_percent);
    uint64_t checkpoint_bytes = MUTANT(CLEANER_COPIES_CHECKPOINTS) ? 0 : file->fresh_end;

    return file->carried_bytes > (file->size - checkpoint_bytes) / 2 &&
           file->carried_bytes + file->other_bytes < file->live_bytes + least_gain_bytes;
}

/* Copying a copy helps while its runs get longer. What is unused after that is padding, or too small for the next
 * entry. The cleaner would copy such a file for ever, while producers wait for it. */
static bool cannot_shrink(const struct wal_file *file)
{
    return file->recopies >= RECOPIES_MAX && is_fresh_copy(file, WAL_CLEAN_LIVE_FULL);
}

/* The padding differs from copy to copy, so a full log keeps trying. Its producers are refused, and do not wait. */
static bool may_shrink(const struct wal_file *file, const struct wal_space *space, uint64_t now_ms)
{
    if (!cannot_shrink(file)) {
        return true;
    }
    uint64_t pause_ms = (uint64_t)WAL_CARRY_GAP_MS << MIN(file->recopies - RECOPIES_MAX, RECOPY_DOUBLINGS_MAX);

    return space->used_bytes > space->limit_bytes && now_ms >= file->closed_ms + pause_ms;
}

static bool is_costly_to_clean(const struct wal_file *file)
{
    return file->live_bytes * 100 > file->size * WAL_CLEAN_LIVE_FULL || cannot_shrink(file);
}

static bool is_never_cleaned(const struct wal_file *file)
{
    return file->live_bytes * 100 > file->size * WAL_CLEAN_LIVE_MOST || is_fresh_copy(file, WAL_CLEAN_LIVE_MOST);
}

static uint64_t dead_bytes_where(const struct wal *wal, bool (*matches)(const struct wal_file *file))
{
    uint64_t bytes = 0;

    for (uint32_t s = 0; s < wal->n_slots; s++) {
        const struct wal_file *file = wal->slots[s];
        if (file != NULL && file->state == WAL_FILE_SEALED && matches(file)) {
            bytes += file->size - MIN(file->size, file->live_bytes);
        }
    }
    return bytes;
}

uint64_t wal_freeable_bytes(const struct wal *wal)
{
    struct wal_usage own = wal_own_usage(wal);
    uint64_t dead_bytes = own.used_bytes - own.live_bytes;
    uint64_t staying_bytes = dead_bytes_where(wal, is_costly_to_clean);

    return dead_bytes - MIN(dead_bytes, staying_bytes);
}

uint64_t wal_staying_bytes(const struct wal *wal)
{
    return dead_bytes_where(wal, is_never_cleaned);
}

/* How many live bytes are carried together. If they fill whole files, they do not mix with new entries that die much
 * sooner. But the old files are free only when the last group is done, and all logs of the budget may carry at
 * the same time. */
static uint64_t batch_bytes(const struct wal *wal, const struct wal_space *space)
{
    uint64_t room = space->limit_bytes > space->used_bytes ? space->limit_bytes - space->used_bytes : 0;
    uint64_t share = room / WAL_CARRY_ROOM_SHARE / wal->params.budget->n_logs;
    uint64_t least = wal->params.file_size_bytes / 2;

    return share > least ? share : least;
}

static bool may_carry(const struct wal_file *file, uint64_t now_ms)
{
    return file != NULL && file->state == WAL_FILE_SEALED && file->live_entries > 0 && !file->carrying &&
           now_ms >= file->carry_after_ms;
}

static void take(struct wal *wal, struct wal_file *file)
{
    file->carrying = true;
    file->recopies = is_fresh_copy(file, WAL_CLEAN_LIVE_FULL) ? file->recopies + 1 : 0;
    wal->carry.file_min = !wal->carry.active || file->sequence < wal->carry.file_min ? file->sequence
                                                                                     : wal->carry.file_min;
    wal->carry.file_max = !wal->carry.active || file->sequence > wal->carry.file_max ? file->sequence
                                                                                     : wal->carry.file_max;
    wal->carry.active = true;
}

/* A full disk reuses files of the usual size, even if the checkpoint has outgrown them. They then hold little, and the
 * copy of a fuller file would take more space than it frees. */
static unsigned percent_that_shrinks(const struct wal *wal)
{
    uint64_t size = wal_file_size_due(wal);

    if (wal_disk_free(wal) < size && !MUTANT(CLEANER_IGNORES_CHECKPOINTS)) {
        size = wal->params.file_size_bytes;
    }
    return (unsigned)((size - MIN(size, wal_file_head_bytes(wal))) * WAL_CLEAN_LIVE_COPY / size);
}

/* Other writes come between its steps, and each flush is padded. */
static bool copy_fits_on_disk(const struct wal *wal, uint64_t bytes)
{
    return wal_fits_on_disk(wal, 2 * bytes) || MUTANT(CLEANER_FILLS_DISK);
}

static void choose_emptiest(struct wal *wal, const struct wal_space *space, uint64_t now_ms)
{
    unsigned percent = MIN(percent_worth(space), percent_that_shrinks(wal));
    uint64_t bytes = 0;

    for (uint32_t n = 0; n < WAL_CARRY_FILES_MAX; n++) {
        struct wal_file *best = NULL;
        for (uint32_t s = 0; s < wal->n_slots; s++) {
            struct wal_file *file = wal->slots[s];
            if (may_carry(file, now_ms) && file->live_bytes * 100 <= file->size * percent &&
                may_shrink(file, space, now_ms) && (best == NULL || file->live_bytes < best->live_bytes)) {
                best = file;
            }
        }
        if (best == NULL || (n > 0 && bytes + best->live_bytes > batch_bytes(wal, space)) ||
            !copy_fits_on_disk(wal, bytes + best->live_bytes)) {
            return;
        }
        bytes += best->live_bytes;
        take(wal, best);
    }
}

void wal_make_room(struct wal *wal, uint64_t used_bytes)
{
    uint64_t now_ms = env_now_ms(wal->env);

    if (now_ms >= wal->purge.wanted_until_ms) {
        wal->carry_due = true;
        env_wake(wal->env);
    }
    wal->purge.wanted_used_bytes = used_bytes;
    wal->purge.wanted_until_ms = now_ms + WANTED_MS;
}

/* Each carries one file while the one before is not dropped yet. */
uint64_t wal_cleaners_room_bytes(const struct wal *wal)
{
    return 2 * wal->params.file_size_bytes * wal->params.budget->n_logs;
}

static bool has_dead_percent(const struct wal *wal, const struct wal_space *space, uint64_t percent)
{
    return space->dead_bytes >= (space->limit_bytes / 100 * percent) + wal_budget_usage(wal).wasted_bytes;
}

void wal_set_full(struct wal *wal, bool is_full)
{
    wal->carry.is_full = is_full;
}

/* A full log has no room below its limit, and would stay full. */
static bool copy_may_use_reserve(const struct wal *wal, const struct wal_space *space, uint64_t bytes)
{
    return wal->carry.is_full && has_dead_percent(wal, space, 100 - WAL_CLEAN_LIVE_MOST) &&
           wal_fits_in_reserve(wal, WAL_SHARE_CLEAN_MORE, bytes) && !MUTANT(FULL_LOG_KEEPS_FULLER_FILES);
}

/* Padding and large entries leave a part of each copy unused. Copying a file that is fuller than that takes space. */
static bool is_fuller_than_copies(const struct wal *wal, const struct wal_file *file)
{
    uint64_t live_bytes = 0;
    uint64_t size_bytes = 0;
    uint32_t n = 0;

    for (uint32_t s = 0; s < wal->n_slots; s++) {
        const struct wal_file *copy = wal->slots[s];
        if (copy != NULL && copy->state == WAL_FILE_SEALED && is_fresh_copy(copy, WAL_CLEAN_LIVE_MOST)) {
            live_bytes += copy->live_bytes;
            size_bytes += copy->size;
            n++;
        }
    }
    return n >= SAMPLE_COPIES_MIN && file->live_bytes * 1000 / file->size >= live_bytes * 1000 / size_bytes &&
           !MUTANT(CLEANER_GROWS_FULL_LOG);
}

/* These files free little, so their copies must not make the log full. */
static void choose_for_room(struct wal *wal, const struct wal_space *space, uint64_t now_ms)
{
    bool is_wanted = now_ms < wal->purge.wanted_until_ms && space->used_bytes > wal->purge.wanted_used_bytes;
    uint64_t bytes = 0;

    if (!is_wanted &&
        (space->used_bytes <= space->limit_bytes / 100 * WAL_LEVEL_CLEAN_MORE || MUTANT(CLEANER_LEAVES_FULLER_FILES))) {
        return;
    }
    for (uint32_t n = 0; n < WAL_CARRY_FILES_MAX; n++) {
        struct wal_file *best = NULL;
        for (uint32_t s = 0; s < wal->n_slots; s++) {
            struct wal_file *file = wal->slots[s];
            if (may_carry(file, now_ms) && !is_never_cleaned(file) && (best == NULL || file->live_bytes < best->live_bytes)) {
                best = file;
            }
        }
        if (best == NULL || is_fuller_than_copies(wal, best)) {
            return;
        }
        bytes += best->live_bytes;
        uint64_t all_bytes = bytes * wal->params.budget->n_logs;
        bool fits = space->used_bytes + all_bytes <= space->limit_bytes;

        if (n == 0 ? !fits && !copy_may_use_reserve(wal, space, all_bytes) : !fits || bytes > batch_bytes(wal, space)) {
            return;
        }
        take(wal, best);
        best->recopies = 0; /* enough of it has died for this copy to gain something */
        if (is_wanted) {
            wal->purge.wanted_until_ms = now_ms + WANTED_MS;
        }
    }
}

/* The age at which @file is sorted. UINT64_MAX: not under the present load. */
static uint64_t sort_age_ms(const struct wal *wal, const struct wal_file *file)
{
    uint64_t age_ms = wal->params.tuning.sort_after_ms;

    if (file->skipped_runs * wal_long_run_bytes(wal) >= file->size / WAL_SORT_SKIPPED_SHARE) {
        return MIN(age_ms, WAL_SORT_SKIPPED_MS);
    }
    return wal->quiet ? age_ms : UINT64_MAX;
}

/* The more files are sorted together, the longer each group's runs become. So when one is due, all go with it that
 * have reached half of their age. */
static struct wal_file *next_to_sort(const struct wal *wal, uint64_t now_ms)
{
    unsigned divisor = wal->carry.sorting ? 2 : 1;
    struct wal_file *best = NULL;

    for (uint32_t s = 0; s < wal->n_slots; s++) {
        struct wal_file *file = wal->slots[s];
        if (may_carry(file, now_ms) && file->scattered && (best == NULL || file->sequence < best->sequence) &&
            now_ms - file->closed_ms >= sort_age_ms(wal, file) / divisor) {
            best = file;
        }
    }
    return best;
}

/* I8: the copies take space until their files are dropped. That must neither cause the warning nor, in a log that has
 * it already, make producers wait. */
static uint64_t sort_room_bytes(const struct wal_space *space)
{
    uint64_t end = space->limit_bytes / 100 * WAL_LEVEL_WARN;

    if (space->used_bytes > end) {
        end = space->limit_bytes / 100 * WAL_LEVEL_BEHIND;
    }
    return (end - MIN(end, space->used_bytes)) / 4 * 3;
}

/* This log's part of the spare bandwidth, after coalescing, which needs no reads. */
static uint64_t sort_bytes_per_s(const struct wal *wal)
{
    uint64_t part = wal->spare.bytes_per_s / wal->params.budget->n_logs;

    return part - MIN(part * 3 / 4, wal->coalescing.bytes_per_s);
}

/* A purge has a deadline, so it must not wait for the pace of sorting. */
static bool may_sort(const struct wal *wal)
{
    return wal->params.tuning.sort_after_ms != 0 && !wal_is_saturated(wal) && wal->purge.done >= wal->purge.round;
}

static void choose_scattered(struct wal *wal, const struct wal_space *space, uint64_t now_ms)
{
    uint64_t room = sort_room_bytes(space) / (wal->params.budget->n_logs + 1); /* one part is for new entries */

    wal->carry.sort_end_bytes = space->used_bytes + sort_room_bytes(space);
    for (uint32_t n = 0; n < WAL_CARRY_FILES_MAX; n++) {
        struct wal_file *file = next_to_sort(wal, now_ms);
        if (file == NULL || file->live_bytes > room) {
            return;
        }
        room -= file->live_bytes;
        take(wal, file);
        wal->carry.sorting = true;
    }
}

static void choose_rotten(struct wal *wal, const struct wal_space *space, uint64_t now_ms)
{
    for (uint32_t s = 0; s < wal->n_slots && !wal->carry.active; s++) {
        struct wal_file *file = wal->slots[s];
        if (may_carry(file, now_ms) && file->rotten && space->used_bytes <= space->limit_bytes) {
            take(wal, file);
        }
    }
}

static void choose_purged(struct wal *wal)
{
    struct wal_file *file = wal_purge_next(wal);

    if (file != NULL) {
        take(wal, file);
        wal->carry.purging = true;
    }
}

/* Files are chosen when one was closed or freed, and at each tick. A log that has just become nearly full cannot wait
 * for that: the rest of the current file may be the room that the copies need. */
static void choose(struct wal *wal, const struct wal_space *space)
{
    bool has_purged = wal->carry.purging;
    uint64_t now_ms;

    if (!wal->carry_due && (wal->carry.nearly_full || !nearly_full(space))) {
        return;
    }
    now_ms = env_now_ms(wal->env);
    wal->carry_due = false;
    wal->carry.nearly_full = nearly_full(space);
    wal->carry.wasted_bytes = dead_bytes_where(wal, cannot_shrink);
    wal->carry.walk = (struct wal_walk){0};
    wal->carry.sorting = false;
    wal->carry.purging = false;
    choose_rotten(wal, space, now_ms);
    /* A purge gets every other turn, because a busy log can have nearly empty files all the time. */
    if (!wal->carry.active && !has_purged) {
        choose_purged(wal);
    }
    if (!wal->carry.active && (!wal->purge.defers_cleaning || wal->carry.nearly_full)) {
        choose_emptiest(wal, space, now_ms);
    }
    if (!wal->carry.active) {
        choose_purged(wal);
    }
    if (!wal->carry.active) {
        choose_for_room(wal, space, now_ms);
    }
    if (!wal->carry.active && !wal->purge.defers_cleaning && may_sort(wal)) {
        choose_scattered(wal, space, now_ms);
    }
}

/* ---- carrying ---------------------------------------------------------------------------------------------------- */

static void step_ends(void *data)
{
    struct wal *wal = data;

    assert(wal->carry.active && wal->carry.steps > 0);
    wal->carry.steps--;
    env_wake(wal->env);
}

/* Entries that are still in memory need no repair. Returns how many come before them. */
static uint32_t report_unreadable(struct wal_read_job *job, const struct wal_group *g)
{
    struct wal *wal = job->job.wal;
    struct wal_read read = {.group = job->group, .first = job->first, .n_max = job->n};
    struct entry *cached;

    while (read.n_max > 0 && (cached = wal_cached(g, read.first + read.n_max - 1)) != NULL) {
        read.n_max--;
        entry_release(job->entries[read.n_max]);
        job->entries[read.n_max] = entry_acquire(cached);
    }
    if (read.n_max > 0 && wal->check.corrupt != NULL) {
        wal->check.corrupt(wal->check.data, &read);
    }
    return read.n_max;
}

/* The group may have changed during the read: wal_copy_counts() checks each entry again. */
static void carry_read(struct wal_read_job *job)
{
    struct wal *wal = job->job.wal;
    struct wal_group *g = wal_group_find(wal, job->group);
    uint32_t skip = job->status != 0 && g != NULL ? report_unreadable(job, g) : 0;

    assert(wal->carry.reads > 0);
    wal->carry.reads--;
    if (job->status != 0) {
        log_event(wal->env->logger, LOG_WARN, "wal_carry_failed", "shard=%u group=%llu index=%llu error=%s",
                  wal->params.shard, (unsigned long long)job->group, (unsigned long long)job->first,
                  err_name(job->status));
    }
    if (skip == job->n || g == NULL || wal->closing ||
        wal_copy_start(g, job->entries + skip, job->items + skip, job->n - skip, WAL_COPY_CARRIES, step_ends, wal) != 0) {
        step_ends(wal);
    }
}

/* When space runs out, the cleaner must get more of each flush than the producers. */
static uint64_t round_bytes(const struct wal *wal)
{
    struct wal_space space;

    if (wal->carry.sorting) {
        return wal->appended_bytes == 0 && wal->quiet ? WAL_CARRY_ROUND_BYTES : 1;
    }
    wal_space(wal, &space);
    return space.used_bytes > space.limit_bytes / 100 * WAL_LEVEL_WARN ? WAL_CARRY_HURRY_BYTES : WAL_CARRY_ROUND_BYTES;
}

/* Old files are replaced in single small steps with pauses, so that appends rarely share a flush with one, and then not
 * a much larger flush. */
static bool yields(const struct wal *wal)
{
    struct wal_space space;

    if (!wal->carry.purging || (wal->appended_bytes == 0 && env_now_ms(wal->env) >= wal->purge.append_ms + WAL_TICK_MS)) {
        return false;
    }
    wal_space(wal, &space);
    return !nearly_full(&space);
}

/* The next steps begin when the spare bandwidth has paid for reading and writing these. */
static void pace_sorting(struct wal *wal, uint64_t bytes, uint64_t runs)
{
    uint64_t cost_bytes = MAX(2 * bytes, runs * wal_long_run_bytes(wal));
    uint64_t bytes_per_s = sort_bytes_per_s(wal);

    assert(bytes_per_s > 0);
    wal_spare_note_rewrite(wal, bytes);
    env_timer_start(wal->env, &wal->carry.pause, cost_bytes * 1000 / bytes_per_s);
}

/* Start the next few steps. They share flushes, which is what lets the cleaner keep up with producers. */
static void start_steps(struct wal *wal)
{
    bool is_slow = yields(wal);
    uint64_t bytes_max = is_slow ? WAL_PURGE_STEP_BYTES / 2 : round_bytes(wal);
    uint64_t bytes = 0;
    uint64_t runs = 0;
    struct wal_read_job *job;
    struct wal_group *g;
    uint64_t first;
    uint32_t n;

    if (is_slow && wal->purge.step_ms != 0) {
        env_timer_start(wal->env, &wal->carry.pause, env_now_ms(wal->env) - wal->purge.step_ms + 1);
    }
    wal->purge.step_ms = 0;
    if ((is_slow || wal->carry.sorting) && timer_active(&wal->carry.pause)) {
        return;
    }
    wal->carry.walk.step_bytes = is_slow ? WAL_PURGE_STEP_BYTES : 0;
    while (bytes < bytes_max && wal->carry.steps < WAL_CARRY_STEPS_MAX &&
           wal_walk_next(wal, &wal->carry.walk, &g, &first, &n) && wal_read_job_new(wal, g, first, n, &job) == 0) {
        for (uint32_t i = 0; i < n; i++) {
            bytes += wal_entry_size(job->items[i].length);
        }
        runs += wal_read_job_runs(job);
        wal_page_unplace(wal, *wal_index_page(&g->index, first));
        job->done = carry_read;
        wal->carry.steps++;
        wal->carry.reads++;
        wal->purge.step_ms = is_slow ? env_now_ms(wal->env) : 0;
        wal_read_job_start(job);
    }
    wal->carry.round_bytes += bytes;
    if (wal->carry.sorting && bytes > 0) {
        pace_sorting(wal, bytes, runs);
    }
}

/* Entries that are left could not be read. They may be repaired later. */
static void carry_end(struct wal *wal)
{
    for (uint32_t s = 0; s < wal->n_slots; s++) {
        struct wal_file *file = wal->slots[s];
        if (file != NULL && file->carrying) {
            file->carrying = false;
            file->carry_after_ms = wal->carry.walk.done ? env_now_ms(wal->env) + WAL_CARRY_RETRY_MS : 0;
            wal->stats.files_sorted += wal->carry.sorting && file->live_entries == 0;
        }
    }
    wal->carry.active = false;
    wal->purge.step_ms = 0; /* the time until the next file is not that of a step */
    wal->reclaim_due = true;
    env_wake(wal->env);
}

/* What is left of its files is sorted later. */
static bool sorting_must_end(const struct wal *wal)
{
    struct wal_space space;

    wal_space(wal, &space);
    return space.used_bytes > MIN(wal->carry.sort_end_bytes, space.limit_bytes / 100 * WAL_LEVEL_BEHIND) ||
           !may_sort(wal);
}

static bool is_above(const struct wal *wal, const struct wal_space *space, enum wal_level level)
{
    return space->used_bytes + wal->queue_bytes > space->limit_bytes / 100 * level;
}

/* A cleaner that has little to free may never catch up. Producers are then better off with an error, or another leader. */
static bool may_wait_for_last_room(const struct wal *wal)
{
    return env_now_ms(wal->env) < wal->carry.wait_until_ms || MUTANT(PRODUCERS_WAIT_FOR_EVER);
}

/* After a wait has run out, one recycled file must not begin the next: the producers would get one write each time. */
static bool has_waited_in_vain(const struct wal *wal)
{
    return wal->carry.wait_until_ms != 0 && !may_wait_for_last_room(wal) &&
           env_now_ms(wal->env) < wal->carry.wait_until_ms + WAL_LAST_ROOM_WAIT_MS &&
           !MUTANT(PRODUCERS_WAIT_AGAIN_AT_ONCE);
}

/* The cleaner's own copies can exceed the limit until their originals are dropped. */
static bool frees_last_room(const struct wal *wal, const struct wal_space *space)
{
    uint64_t copies_bytes = MUTANT(CLEANER_MAKES_LOG_FULL) ? 0 : wal_cleaners_room_bytes(wal) / 2;

    return is_above(wal, space, WAL_LEVEL_THROTTLE) && space->used_bytes <= space->limit_bytes + copies_bytes &&
           has_dead_percent(wal, space, 100 - WAL_CLEAN_LIVE_MOST) && wal_cleaner_is_busy(wal) &&
           !MUTANT(PRODUCERS_OUTRUN_CLEANER);
}

bool wal_cleaner_is_behind(const struct wal *wal)
{
    struct wal_space space;

    wal_space(wal, &space);
    if (frees_last_room(wal, &space) && may_wait_for_last_room(wal)) {
        return true;
    }
    return is_above(wal, &space, WAL_LEVEL_BEHIND) && space.used_bytes <= space.limit_bytes &&
           has_dead_percent(wal, &space, WAL_CLEAN_DEAD_BEHIND) && wal_cleaner_is_busy(wal);
}

bool wal_cleaner_is_busy(const struct wal *wal)
{
    return wal->carry.active ||
           env_now_ms(wal->env) < atomic_load_explicit(&wal->params.budget->cleaning_until_ms, memory_order_relaxed);
}

bool wal_clean_now(struct wal *wal)
{
    struct wal_space space;

    if (!wal->carry.active && wal->n_copies == 0 && !wal->closing) {
        wal_space(wal, &space);
        wal->carry_due = true;
        choose(wal, &space);
        if (wal->carry.active) {
            env_wake(wal->env);
        }
    }
    for (uint32_t s = 0; s < wal->n_slots && !wal->carry.active; s++) {
        if (wal->slots[s] != NULL && wal->slots[s]->state != WAL_FILE_CURRENT && wal->slots[s]->live_entries == 0) {
            return true;
        }
    }
    return wal->carry.active;
}

/* Each flush is padded to whole blocks, so small steps that are flushed one by one can take more space than they free. */
static bool collects_steps(const struct wal *wal)
{
    return wal->carry.steps > 0 && wal->carry.nearly_full && wal->carry.round_bytes < WAL_CARRY_BYTES &&
           !MUTANT(CLEANER_FLUSHES_EACH_STEP);
}

/* The walk has only paused, usually for a page of the index. One that began again would copy entries twice. */
static bool round_continues(struct wal *wal)
{
    bool is_paced = wal->carry.sorting || wal->carry.walk.step_bytes != 0;

    return collects_steps(wal) && wal->carry.steps < WAL_CARRY_STEPS_MAX && !is_paced &&
           wal_walk_group(wal, &wal->carry.walk) != NULL && !wal_save_is_due(wal) && !wal->closing;
}

bool wal_carry_delays_flush(struct wal *wal)
{
    bool only_steps_wait = wal->n_eager <= wal->carry.steps - wal->carry.reads;

    return collects_steps(wal) && only_steps_wait && (wal->carry.reads > 0 || round_continues(wal));
}

void wal_carry_step(struct wal *wal)
{
    struct wal_space space;

    wal_space(wal, &space);
    if (!frees_last_room(wal, &space) && !has_waited_in_vain(wal)) {
        wal->carry.wait_until_ms = env_now_ms(wal->env) + WAL_LAST_ROOM_WAIT_MS;
    }
    if (round_continues(wal)) {
        start_steps(wal);
    }
    if (wal->carry.steps > 0 || wal->closing) {
        return;
    }
    wal->carry.round_bytes = 0;
    if (!wal->carry.active && wal->n_copies == 0) {
        choose(wal, &space);
    }
    if (!wal->carry.active) {
        return;
    }
    /* A deadline instead of a flag, so that a loop that hangs does not hold up the producers of the others. */
    atomic_store_explicit(&wal->params.budget->cleaning_until_ms, env_now_ms(wal->env) + WAL_CARRY_GAP_MS,
                          memory_order_relaxed);
    if (wal->carry.walk.done || (wal->carry.sorting && sorting_must_end(wal))) {
        carry_end(wal);
    } else {
        start_steps(wal);
    }
}
