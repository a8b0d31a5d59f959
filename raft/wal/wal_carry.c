/* The cleaner: it moves the live entries out of some files, so that these can be dropped. wal_choose.c picks the files.
 * It goes through them group by group, so what it writes is sorted. Each step reads some pieces and then writes them:
 * into packs (wal_packing.h), or else as copies into the log. A pause follows. */
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/wal/wal_packing.h"

static constexpr uint64_t NS_PER_MS = 1'000'000;

static bool has_appends(const struct wal *wal)
{
    return wal->appended_bytes > 0 || env_now_ms(wal->env) < wal->append_ms + WAL_TICK_MS;
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

/* Entries that are still in memory need no repair. Returns how many come before them. */
static uint32_t report_unreadable(struct wal_read_job *job, const struct wal_group *g)
{
    struct wal *wal = job->job.wal;
    struct wal_read read = {.group = job->group, .first = job->first, .n_max = job->n};
    struct entry *cached;

    log_event(wal->env->logger, LOG_WARN, "wal_carry_failed", "shard=%u group=%llu index=%llu error=%s",
              wal->params.shard, (unsigned long long)job->group, (unsigned long long)job->first, err_name(job->status));
    while (read.n_max > 0 && (cached = wal_cached(g, read.first + read.n_max - 1)) != nullptr) {
        read.n_max--;
        entry_release(job->entries[read.n_max]);
        job->entries[read.n_max] = entry_acquire(cached);
    }
    if (read.n_max > 0 && wal->check.corrupt != nullptr && wal_group_find(wal, job->group) == g) {
        wal->check.corrupt(wal->check.data, &read);
    }
    return read.n_max;
}

/* The group may change at any time. So each entry is checked again when it gets its new place. */
static void piece_read(struct wal_read_job *job)
{
    struct wal_piece *piece = job->data;

    assert(piece->wal->carry.reads > 0);
    piece->wal->carry.reads--;
    piece->begin = job->status != 0 ? report_unreadable(job, piece->group) : 0;
    piece->n = job->n;
    piece->entries = job->entries;
    piece->items = job->items;
    job->entries = nullptr;
    job->items = nullptr;
}

/* The piece's page of the index stays in memory until the index is saved, which waits for the end of the move. */
static void read_piece(struct wal *wal, uint64_t first, uint32_t n)
{
    struct wal_carry *c = &wal->carry;
    struct wal_group *g = c->walk.group;
    struct wal_read_job *job;
    uint64_t bytes = 0;

    if (wal_read_job_new(wal, g, first, n, &job) != 0) {
        return; /* the entries stay, and their files are tried again */
    }
    for (uint32_t i = 0; i < n; i++) {
        bytes += job->items[i].length;
    }
    bool is_whole = !c->walk.has_found && !wal_walk_has_more(wal, &c->walk);
    struct wal_piece *piece = &c->pieces[c->n_pieces++];

    *piece = (struct wal_piece){.wal = wal,
                                .group = g,
                                .owner = {g->group, g->replica, g->now.incarnation},
                                .last_index = g->index.last,
                                .lifetime_ms = g->lifetime_ms,
                                .is_short = is_whole && bytes < WAL_RUN_SHORT_BYTES && c->choice.reason != WAL_MOVE_MERGES};
    wal_group_ref(g);
    wal_page_unplace(wal, *wal_index_page(&g->index, first));
    job->image = c->packing != nullptr ? wal_packing_image(c->packing) : nullptr;
    job->consumer = !job->files[0]->scattered || job->files[0]->is_pack; /* long runs bypass the page cache */
    job->direct = wal->params.tuning.direct;
    job->done = piece_read;
    job->data = piece;
    c->walk.has_found = true;
    c->step_bytes += bytes;
    c->cost_bytes += wal_read_job_cost(job);
    c->reads++;
    wal_read_job_start(job);
}

/* Returns whether the step has all its pieces. The copies of a purge are small, so that appends rarely share a flush with
 * one, and then not a much larger flush. */
static bool read_pieces(struct wal *wal)
{
    struct wal_carry *c = &wal->carry;
    bool is_small = c->choice.reason == WAL_MOVE_PURGES && c->packing == nullptr && has_appends(wal);
    uint64_t bytes_max = is_small ? WAL_PURGE_STEP_BYTES : WAL_CARRY_BYTES;
    uint32_t n_max = MUTANT(CLEANER_FLUSHES_EACH_STEP) ? 1 : WAL_CARRY_READS_MAX;
    uint64_t first;
    uint32_t n;

    while (c->step_bytes < bytes_max / 2 && c->n_pieces < n_max) {
        if (!wal_walk_next(wal, &c->walk, bytes_max, &first, &n)) {
            return c->walk.group == nullptr;
        }
        read_piece(wal, first, n);
    }
    return true;
}

static void free_pieces(struct wal *wal)
{
    struct wal_carry *c = &wal->carry;

    for (struct wal_piece *piece = c->pieces; piece < c->pieces + c->n_pieces; piece++) {
        for (uint32_t i = 0; i < piece->n; i++) {
            entry_release(piece->entries[i]);
        }
        wal_group_unref(piece->group);
        free((void *)piece->entries);
        free(piece->items);
    }
    c->n_pieces = 0;
    c->step_bytes = 0;
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

static void copy_done(void *data)
{
    struct wal *wal = data;

    assert(wal->carry.copies > 0);
    wal->carry.copies--;
    env_wake(wal->env);
}

/* All in one turn, so that they share a flush: the padding of many small ones could take more than the move frees. */
static void copy_pieces(struct wal *wal)
{
    struct wal_carry *c = &wal->carry;

    for (const struct wal_piece *p = c->pieces; p < c->pieces + c->n_pieces; p++) {
        if (p->begin < p->n && wal_group_find(wal, p->owner.group) == p->group &&
            wal_copy_start(p->group, p->entries + p->begin, p->items + p->begin, p->n - p->begin, copy_done, wal) == 0) {
            c->copies++;
        }
    }
    c->cost_bytes += c->step_bytes;
    wal_spare_note_rewrite(wal, c->step_bytes);
    env_wake(wal->env);
}

/* ---- pausing ----------------------------------------------------------------------------------------------------- */

/* With room, the spare bandwidth must pay for the step. A move that cannot wait for that still leaves the disk to appends
 * for half of the time. Only writers that wait for the cleaner gain nothing from its pauses. */
static uint64_t pause_ns(const struct wal *wal, uint64_t took_ns)
{
    const struct wal_carry *c = &wal->carry;
    uint64_t bytes_per_s = MAX(wal->spare.bytes_per_s / wal->params.budget->n_logs, WAL_CARRY_LEAST_RATE);
    uint64_t due_ns = c->cost_bytes * 1000 * NS_PER_MS / bytes_per_s;
    uint64_t spare_ns = due_ns - MIN(due_ns, took_ns);
    uint64_t half_ns = has_appends(wal) ? took_ns : 0;

    if (env_now_ms(wal->env) < atomic_load_explicit(&wal->params.budget->hurry_until_ms, memory_order_relaxed) ||
        MUTANT(CLEANER_NEVER_PAUSES)) {
        return 0;
    }
    if (c->choice.reason == WAL_MOVE_PURGES || c->choice.reason == WAL_MOVE_REPAIRS) {
        return half_ns;
    }
    return wal_space_is_short(wal) ? MIN(half_ns, spare_ns) : spare_ns;
}

/* Returns whether a pause has begun. */
static bool end_step(struct wal *wal)
{
    struct wal_carry *c = &wal->carry;

    c->owed_ns += MIN(pause_ns(wal, env_now_ns(wal->env) - c->step_ns), WAL_TICK_MS * NS_PER_MS / 4);
    c->step_ns = 0;
    c->cost_bytes = 0;
    c->is_writing = false;
    free_pieces(wal);
    if (c->owed_ns < NS_PER_MS) {
        return false;
    }
    env_timer_start(wal->env, &c->pause, c->owed_ns / NS_PER_MS);
    c->owed_ns %= NS_PER_MS;
    return true;
}

static void pause_ends(struct timer *timer)
{
    env_wake(container_of(timer, struct wal, carry.pause)->env);
}

/* ---- a move ------------------------------------------------------------------------------------------------------ */

static void begin_move(struct wal *wal)
{
    struct wal_carry *c = &wal->carry;

    wal->carry_due = false;
    if (!wal_choose(wal, &c->choice)) {
        return;
    }
    c->packing = c->choice.packs_max > 0 ? wal_packing_new(wal) : nullptr;
    if (c->choice.packs_max > 0 && c->packing == nullptr) {
        return; /* the tick tries again */
    }
    c->active = true;
    c->walk = (struct wal_walk){.group = wal->groups, .only_small = c->choice.reason == WAL_MOVE_SORTS};
    c->file_min = UINT64_MAX;
    c->file_max = 0;
    for (uint32_t i = 0; i < c->choice.n; i++) {
        c->choice.files[i]->carrying = true;
        c->file_min = MIN(c->file_min, c->choice.files[i]->sequence);
        c->file_max = MAX(c->file_max, c->choice.files[i]->sequence);
    }
}

/* Entries that are left could not be read or written. They may be repaired later. */
static void end_move(struct wal *wal)
{
    struct wal_carry *c = &wal->carry;
    bool has_failed = c->packing != nullptr && wal_packing_stage(c->packing) == WAL_PACKING_FAILED;
    bool has_sorted = c->choice.reason == WAL_MOVE_SORTS && !has_failed;

    wal_packing_free(c->packing);
    c->packing = nullptr;
    for (uint32_t i = 0; i < c->choice.n; i++) {
        struct wal_file *file = c->choice.files[i];

        file->carrying = false;
        file->scattered &= !has_sorted;
        if (has_failed) {
            file->sampled_bytes = 0; /* its live entries may shrink less than the sample did */
        }
        file->carry_after_ms = has_sorted ? 0 : env_now_ms(wal->env) + WAL_CARRY_RETRY_MS;
    }
    wal_recount_files(wal); /* the new packs too: their entries may have died during the move */
    c->active = false;
    c->walk.group = nullptr;
    c->step_ns = 0;
    wal->reclaim_due = true;
    env_wake(wal->env);
}

static void go_on(struct wal *wal)
{
    struct wal_carry *c = &wal->carry;
    enum wal_packing_stage stage = c->packing != nullptr ? wal_packing_stage(c->packing) : WAL_PACKING_TAKES;

    if (c->step_ns == 0) {
        c->step_ns = env_now_ns(wal->env);
    }
    if (stage == WAL_PACKING_TAKES && (!read_pieces(wal) || c->reads > 0)) {
        return;
    }
    c->is_writing = c->n_pieces > 0 || stage == WAL_PACKING_LOADS;
    if (c->n_pieces > 0 && c->packing != nullptr) {
        wal_packing_take(c->packing);
    } else if (c->n_pieces > 0) {
        copy_pieces(wal);
    } else if (c->packing != nullptr && stage != WAL_PACKING_DONE && stage != WAL_PACKING_FAILED) {
        wal_packing_step(c->packing);
    } else {
        end_move(wal);
    }
}

void wal_carry_step(struct wal *wal)
{
    struct wal_carry *c = &wal->carry;

    if (wal->closing || c->copies > 0 || (c->packing != nullptr && wal_packing_is_working(c->packing))) {
        return;
    }
    if ((c->is_writing && end_step(wal)) || timer_active(&c->pause)) {
        return;
    }
    /* An entry has at most one copy under way. Of two, the index would take the first and a replay the second. Files
     * are chosen when one was closed or freed, and at each tick; a log that has just become short cannot wait for that. */
    if (!c->active && wal->n_copies == 0) {
        bool is_short = wal_space_is_short(wal);

        if (wal->carry_due || (is_short && !c->was_short)) {
            begin_move(wal);
        }
        c->was_short = is_short;
    }
    if (c->active) {
        go_on(wal);
    }
}

void wal_carry_init(struct wal *wal)
{
    timer_init(&wal->carry.pause, pause_ends);
}

void wal_carry_free(struct wal *wal)
{
    free_pieces(wal);
    wal_packing_free(wal->carry.packing);
}
