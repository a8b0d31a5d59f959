/* Prepares files before they are needed, so that an acknowledgement never waits for the file system, and recycles old
 * files where possible, because rewriting a file is twice as fast as filling a new one. */
#include <assert.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/wal/wal_encode.h"

struct pool_job {
    struct wal_job job;
    char from[ENV_PATH_MAX]; /* a file to rename, or "" */
    char to[ENV_PATH_MAX];   /* its new name, or the file to create; "": delete @from */
    uint64_t size;
    bool make;               /* prepare: allocate @size, in a new file or by extending @from */
    bool is_last_resort;     /* prepare: a file of the due size could not be made */
    bool zero_fill;
    struct wal_file *file;   /* prepare: the file to open; retire: the file to close */
    bool keeps;              /* retire: it has a place among the ready files */
    uint64_t sequence;
    int status;
    uint64_t disk_free;
};

static struct pool_job *pool_job_of(struct wal_job *job)
{
    return container_of(job, struct pool_job, job);
}

static void pool_job_destroy(struct wal_job *base)
{
    struct pool_job *job = pool_job_of(base);

    if (job->file != NULL) {
        wal_file_free(base->wal, job->file);
    }
    free(job);
}

/* ---- on a worker ------------------------------------------------------------------------------------------------- */

uint64_t wal_measure_disk(const struct wal *wal)
{
    uint64_t bytes;

    return env_disk_free(wal->env, wal->dir, &bytes) == 0 ? bytes : UINT64_MAX;
}

static int make_file(struct env *env, const struct pool_job *job)
{
    unsigned create = job->from[0] == 0 ? ENV_OPEN_CREATE | ENV_OPEN_TRUNCATE : 0;
    struct env_file *file;
    int rv;

    rv = env_file_open(env, job->to, ENV_OPEN_READ | ENV_OPEN_WRITE | create, &file);
    if (rv != 0) {
        return rv;
    }
    rv = env_file_allocate(env, file, job->size, job->zero_fill);
    if (rv == 0) {
        rv = env_file_sync(env, file);
    }
    env_file_close(env, file);
    return rv;
}

static void prepare_run(struct env_work *work)
{
    struct pool_job *job = pool_job_of(container_of(work, struct wal_job, work));
    struct env *env = job->job.wal->env;
    int rv;

    rv = job->from[0] != 0 ? env_path_rename(env, job->from, job->to) : 0;
    if (rv == 0 && job->make) {
        rv = make_file(env, job);
    }
    if (rv == 0 && !MUTANT(FILE_NAME_NOT_SYNCED)) {
        rv = env_dir_sync(env, job->job.wal->dir);
    }
    if (rv == 0 && job->file != NULL) {
        rv = env_file_open(env, job->to, ENV_OPEN_READ | ENV_OPEN_WRITE, &job->file->file);
    }
    if (rv != 0 && job->make) {
        (void)env_path_unlink(env, job->to);
    }
    job->status = rv;
    job->disk_free = wal_measure_disk(job->job.wal);
}

/* On a file system that discards free blocks, all writes would wait while a whole file is freed. So a deleted file
 * shrinks in steps, once its name is gone for good. If that fails, closing it frees the rest. */
static int delete_file(const struct wal *wal, const char *path, uint64_t size)
{
    struct env *env = wal->env;
    struct env_file *file = NULL;
    bool is_open = size > WAL_FREE_STEP_BYTES && env_file_open(env, path, ENV_OPEN_WRITE, &file) == 0;
    int rv = env_path_unlink(env, path);

    if (rv == 0) {
        rv = env_dir_sync(env, wal->dir);
    }
    while (rv == 0 && is_open && size > WAL_FREE_STEP_BYTES) {
        size -= WAL_FREE_STEP_BYTES;
        if (env_file_truncate(env, file, size) != 0) {
            break;
        }
    }
    if (is_open) {
        env_file_close(env, file);
    }
    return rv;
}

static bool is_reusable(const struct wal *wal, const struct wal_file *file)
{
    struct env_file *handle;

    if (wal_file_borrow(wal, file, &handle) != 0) {
        return false;
    }
    bool result = env_file_is_reusable(wal->env, handle);
    wal_file_return(wal, file, handle);
    return result;
}

static void retire_run(struct env_work *work)
{
    struct pool_job *job = pool_job_of(container_of(work, struct wal_job, work));
    struct env *env = job->job.wal->env;
    char toc[ENV_PATH_MAX];

    if (job->file->has_toc) {
        wal_path(job->job.wal, "toc", job->sequence, toc);
        (void)env_path_unlink(env, toc); /* the next start deletes it if this fails */
    }
    if (job->keeps && !is_reusable(job->job.wal, job->file)) {
        job->to[0] = 0;
    }
    wal_file_free(job->job.wal, job->file);
    job->file = NULL;
    if (job->to[0] == 0) {
        job->status = delete_file(job->job.wal, job->from, job->size);
        job->disk_free = wal_measure_disk(job->job.wal);
        return;
    }
    job->status = env_path_rename(env, job->from, job->to);
    if (job->status == 0) {
        job->status = env_dir_sync(env, job->job.wal->dir);
    }
}

static void release_run(struct env_work *work)
{
    struct pool_job *job = pool_job_of(container_of(work, struct wal_job, work));

    job->status = delete_file(job->job.wal, job->from, job->size);
    job->disk_free = wal_measure_disk(job->job.wal);
}

static void sample_run(struct env_work *work)
{
    struct pool_job *job = pool_job_of(container_of(work, struct wal_job, work));
    struct env *env = job->job.wal->env;
    struct env_file_system fs;

    if (env_file_system_of(env, job->job.wal->dir, &fs) == 0) {
        job->size = fs.size_bytes;
    }
    job->disk_free = wal_measure_disk(job->job.wal);
}

/* ---- preparing --------------------------------------------------------------------------------------------------- */

static void failed(struct wal *wal, const struct pool_job *job)
{
    log_event(wal->env->logger, LOG_WARN, "wal_file_failed", "shard=%u name=%s error=%s", wal->params.shard,
              job->make ? job->to : job->from, err_name(job->status));
    if (job->status == ERR_NO_SPACE) {
        wal->disk_free = 0;
    }
}

static void release_complete(struct wal_job *base)
{
    wal_set_disk_free(base->wal, pool_job_of(base)->disk_free);
    if (pool_job_of(base)->status != 0) {
        failed(base->wal, pool_job_of(base)); /* the next recovery finds the file */
    }
}

/* Delete the ready file at position @i. False: out of memory; the next turn tries again. */
static bool release(struct wal *wal, uint32_t i)
{
    struct pool_job *job = calloc(1, sizeof(*job));

    if (job == NULL) {
        return false;
    }
    job->size = wal->params.file_size_bytes;
    wal_path(wal, "ready", wal->ready[i], job->from);
    wal->ready[i] = wal->ready[--wal->n_ready];
    wal->stats.bytes_total -= job->size;
    wal_job_start(wal, &job->job, release_run, release_complete, pool_job_destroy);
    return true;
}

static bool may_reuse(const struct wal *wal, uint64_t sequence)
{
    return !wal_is_purged(wal, sequence) || MUTANT(PURGE_REUSES_FILES);
}

/* Returns whether all ready files may be used now. */
static bool release_purged(struct wal *wal)
{
    for (uint32_t i = wal->n_ready; i > 0 && wal->purge.mark > 0; i--) {
        if (!may_reuse(wal, wal->ready[i - 1]) && !release(wal, i - 1)) {
            return false;
        }
    }
    return true;
}

/* The spare file is taken only when the disk has no room for a new one. Then it may also be smaller than is due. */
static bool may_take_ready(const struct wal *wal)
{
    uint64_t size = wal_file_size_due(wal);

    if (wal->disk_free < size) {
        return wal->n_ready > 0 && wal->params.file_size_bytes > size / 2;
    }
    return wal->n_ready > WAL_SPARE_FILES && wal->params.file_size_bytes == size && !wal->purge.avoids_reuse;
}

static void prepare(struct wal *wal, uint64_t size, bool reuses, bool is_last_resort);

/* I8: the checkpoint has outgrown the spare file, and the disk has no room for a file of the due size. Only flushes can
 * free space, so the log goes on in a smaller file, made of the spare one and most of the free space. The file system
 * needs the rest for itself. */
static void prepare_smaller(struct wal *wal, uint64_t free_bytes)
{
    uint64_t usual = wal->params.file_size_bytes;
    uint64_t least = wal_file_head_bytes(wal) + usual / 2;

    if (!release_purged(wal)) {
        return;
    }
    uint64_t available = free_bytes / 8 * 7 / WAL_BLOCK_SIZE * WAL_BLOCK_SIZE + (wal->n_ready > 0 ? usual : 0);

    if (available >= MAX(least, usual) && wal_file_size_due(wal) > usual) {
        prepare(wal, MIN(available, wal_file_size_due(wal)), wal->n_ready > 0, true);
    }
}

static void prepare_complete(struct wal_job *base)
{
    struct pool_job *job = pool_job_of(base);
    struct wal *wal = base->wal;

    assert(wal->preparing && wal->next == NULL);
    wal->preparing = false;
    wal_set_disk_free(wal, job->disk_free);
    if (job->status != 0) {
        failed(wal, job);
        if (!job->make) {
            wal_prepare_next(wal); /* create a new file instead */
        } else if (job->status == ERR_NO_SPACE && may_take_ready(wal)) {
            wal_prepare_next(wal); /* use the spare file */
        } else if (job->status == ERR_NO_SPACE && wal->stalled && !job->is_last_resort) {
            prepare_smaller(wal, job->disk_free);
        }
        return; /* the tick tries again */
    }
    wal->stats.bytes_total += job->size;
    wal->stats.files_recycled += !job->make;
    wal->next = job->file;
    wal->carry_due = true; /* a copy may have waited for this file */
    job->file = NULL;
    if (wal->stalled) {
        wal->stalled = false;
        wal_flush_start(wal, false);
        if (!wal->flush.running) { /* only records that nobody waits for needed the file */
            env_timer_start(wal->env, &wal->closing_timer, WAL_CLOSING_DELAY_MS);
        }
    }
}

/* A file must be large enough for its checkpoint and for records. */
uint64_t wal_file_size_due(const struct wal *wal)
{
    uint64_t least = WAL_BLOCK_SIZE + 8 * (uint64_t)wal_checkpoint_size(wal->n_slots, wal->n_streamed);

    return least > wal->params.file_size_bytes ? least : wal->params.file_size_bytes;
}

bool wal_has_large_checkpoint(const struct wal *wal)
{
    return wal_file_size_due(wal) > wal->params.file_size_bytes;
}

uint64_t wal_file_head_bytes(const struct wal *wal)
{
    return WAL_BLOCK_SIZE + (2 * (uint64_t)wal_checkpoint_size(wal->n_slots, wal->n_streamed));
}

uint64_t wal_tail_bytes(uint64_t file_bytes)
{
    return MIN(file_bytes / 8, WAL_FLUSH_TAIL_MIN);
}

/* If checkpoints grow too large, so do files. */
uint64_t wal_usable_bytes(const struct wal *wal, uint64_t file_bytes)
{
    return file_bytes - MIN(wal_file_head_bytes(wal) + wal_tail_bytes(file_bytes), file_bytes / 4 * 3);
}

uint64_t wal_end_for_starts(const struct wal *wal)
{
    return MIN(4 * wal_start_bytes(wal), wal->params.file_size_bytes / 8);
}

uint64_t wal_start_bytes(const struct wal *wal)
{
    return WAL_FILE_SIZE_MIN + wal_file_head_bytes(wal);
}

static void prepare(struct wal *wal, uint64_t size, bool reuses, bool is_last_resort)
{
    struct pool_job *job = calloc(1, sizeof(*job));

    if (job == NULL) {
        return; /* the tick tries again */
    }
    job->sequence = wal_next_sequence(wal);
    job->make = !reuses || size > wal->params.file_size_bytes;
    job->is_last_resort = is_last_resort;
    job->size = size;
    job->file = wal_file_new(job->sequence, job->size);
    if (job->file == NULL) {
        free(job);
        return;
    }
    job->file->generation = env_random(wal->env);
    wal_file_set_salt(job->file, wal_salt(&wal->uuid, job->sequence, job->file->generation));
    wal_path(wal, "wal", job->sequence, job->to);
    if (reuses && !MUTANT(PURGE_MISSES_REUSED_FILES)) {
        wal_purge_taint(wal, job->sequence); /* it keeps its old bytes until they are overwritten */
    }
    if (reuses) {
        wal_path(wal, "ready", wal->ready[--wal->n_ready], job->from);
        wal->stats.bytes_total -= wal->params.file_size_bytes; /* until it is renamed */
    }
    /* Zero-filled files make small flushes twice as fast, but filling them costs disk and CPU time. So this is not done
     * while files fill quickly: flushes are then large, and gain little from it (measured: 155 MB/s with, 285 MB/s
     * without). */
    job->zero_fill = !wal->stalled && wal->file_took_ns > WAL_ZERO_FILL_MIN_NS && wal_pace_fills_files(wal);
    job->file->was_written = job->zero_fill || !job->make;
    wal->preparing = true;
    wal->waiting_ms = env_now_ms(wal->env);
    wal_job_start(wal, &job->job, prepare_run, prepare_complete, pool_job_destroy);
}

void wal_prepare_next(struct wal *wal)
{
    if (wal->next != NULL || wal->preparing || (wal->closing && !wal->stalled) || !release_purged(wal)) {
        return;
    }
    bool reuses = may_take_ready(wal);

    prepare(wal, reuses ? wal->params.file_size_bytes : wal_file_size_due(wal), reuses, false);
}

/* ---- retiring ---------------------------------------------------------------------------------------------------- */

static void retire_complete(struct wal_job *base)
{
    struct pool_job *job = pool_job_of(base);
    struct wal *wal = base->wal;

    wal->account.leaving_bytes -= job->size;
    wal->carry_due = true;
    if (job->to[0] == 0) {
        wal_set_disk_free(wal, job->disk_free);
    }
    if (job->keeps) {
        assert(wal->ready_coming > 0 && wal->n_ready < WAL_READY_FILES_MAX);
        wal->ready_coming--;
    }
    if (job->status != 0) {
        failed(wal, job); /* the next recovery deletes the leftover file */
    } else if (job->to[0] != 0) {
        wal->ready[wal->n_ready++] = job->sequence;
        return;
    }
    wal->stats.bytes_total -= job->size;
}

/* Retention frees several files at a time. The more of them are kept, the fewer have to be made again. */
uint32_t wal_ready_max(const struct wal *wal)
{
    uint64_t log_files = wal->stats.files - wal->stats.packs;

    return (uint32_t)MIN(WAL_READY_FILES_MIN + (log_files / WAL_READY_FILES_SHARE), WAL_READY_FILES_MAX);
}

/* The cleaner needs a file before it frees any. Only the recycled files of other logs can give it one (I8). */
static void ask_others_for_space(struct wal *wal)
{
    uint64_t used_bytes = wal_own_usage(wal).used_bytes;

    if (wal->stalled && wal->disk_free < wal_file_size_due(wal) &&
        wal->stats.bytes_live < used_bytes / 100 * (100 - WAL_GAIN_LEAST)) {
        atomic_store_explicit(&wal->params.budget->stalled_until_ms, env_now_ms(wal->env) + (2 * (uint64_t)WAL_TICK_MS),
                              memory_order_relaxed);
    }
}

static bool another_log_needs_space(const struct wal *wal)
{
    uint64_t until_ms = atomic_load_explicit(&wal->params.budget->stalled_until_ms, memory_order_relaxed);

    return !wal->stalled && env_now_ms(wal->env) < until_ms && !MUTANT(STALLED_LOG_GETS_NO_FILES);
}

/* Whether the log keeps too many files for reuse. Their space may soon be needed by another log of the directory, or by
 * packs, or by the file that each start makes. The reserves give time until they are deleted. If only the disk is short, the first
 * few stay, as the room for a full disk, until that needs a larger file than they are, or another log stalls. */
static bool has_too_many_ready(const struct wal *wal)
{
    if (wal->n_ready <= WAL_SPARE_FILES || MUTANT(SPACE_HELD_BY_READY_FILES)) {
        return false;
    }
    bool shares_disk = wal->params.budget->n_logs > 1 || wal->current->allows_packs;

    return wal_is_allocated(wal, 0) || another_log_needs_space(wal) ||
           (wal->disk_free < wal_file_size_due(wal) && !may_take_ready(wal)) ||
           (wal->current->allows_packs && wal->n_ready > wal_ready_max(wal)) ||
           (shares_disk && wal->n_ready > WAL_READY_FILES_MIN &&
            wal->disk_free < 2 * wal->params.reserve_bytes + wal->params.budget->kept_bytes);
}

void wal_release_ready(struct wal *wal)
{
    bool goes_on = !wal->closing && release_purged(wal);

    while (goes_on && has_too_many_ready(wal)) {
        goes_on = release(wal, wal->n_ready - 1);
    }
}

void wal_retire(struct wal *wal, struct wal_file *file)
{
    struct pool_job *job = calloc(1, sizeof(*job));

    /* I9: the DROP record is durable, and nobody reads the file. */
    assert(file->state == WAL_FILE_DROPPED && file->slot == UINT32_MAX && file->pins == 0);
    if (job == NULL) {
        wal_fatal_nomem(wal);
    }
    job->sequence = file->sequence;
    job->size = file->size;
    job->file = file;
    wal->account.leaving_bytes += job->size;
    wal_file_path(wal, file, job->from);
    if (!file->is_pack && file->size == wal->params.file_size_bytes &&
        wal->n_ready + wal->ready_coming < wal_ready_max(wal) &&
        may_reuse(wal, file->sequence)) {
        wal_path(wal, "ready", file->sequence, job->to);
        job->keeps = true;
        wal->ready_coming++;
    }
    wal_job_start(wal, &job->job, retire_run, retire_complete, pool_job_destroy);
}

/* ---- housekeeping ------------------------------------------------------------------------------------------------ */

static void sample_complete(struct wal_job *base)
{
    base->wal->sampling = false;
    wal_set_disk_free(base->wal, pool_job_of(base)->disk_free);
    base->wal->params.budget->disk_bytes = pool_job_of(base)->size;
}

static void sample_start(struct wal *wal)
{
    struct pool_job *job = wal->sampling ? NULL : calloc(1, sizeof(*job));

    if (job != NULL) {
        wal->sampling = true;
        wal_job_start(wal, &job->job, sample_run, sample_complete, pool_job_destroy);
    }
}

static void top_up_complete(struct wal_job *base)
{
    struct pool_job *job = pool_job_of(base);
    struct wal *wal = base->wal;

    assert(wal->ready_coming > 0 && wal->n_ready < WAL_READY_FILES_MAX);
    wal->ready_coming--;
    wal_set_disk_free(wal, job->disk_free);
    if (job->status != 0) {
        failed(wal, job);
        return;
    }
    wal->stats.bytes_total += job->size;
    wal->ready[wal->n_ready++] = job->sequence;
}

/* Create the spare file at once, and a zero-filled one for later when the log is idle. */
static void top_up(struct wal *wal)
{
    bool idle = env_now_ns(wal->env) - wal->flushed_last_ns > WAL_TICK_MS * 1000000ull / 2;
    bool zero_fill = idle && wal_pace_fills_files(wal);
    uint32_t enough = zero_fill ? WAL_SPARE_FILES + 1 : WAL_SPARE_FILES;
    struct pool_job *job;

    if (wal->next == NULL || wal->n_ready + wal->ready_coming >= enough || wal_room_bytes(wal, WAL_FOR_RECORDS) < 0 ||
        wal_is_allocated(wal, wal->params.file_size_bytes)) {
        return;
    }
    job = calloc(1, sizeof(*job));
    if (job == NULL) {
        return;
    }
    job->sequence = wal_next_sequence(wal);
    job->size = wal->params.file_size_bytes;
    job->make = true;
    job->zero_fill = zero_fill;
    wal_path(wal, "ready", job->sequence, job->to);
    wal->ready_coming++;
    wal_job_start(wal, &job->job, prepare_run, top_up_complete, pool_job_destroy);
}

void wal_tick_fire(struct timer *timer)
{
    struct wal *wal = container_of(timer, struct wal, tick);

    env_timer_start(wal->env, timer, WAL_TICK_MS);
    if (wal->closing) {
        return;
    }
    wal->quiet = wal->appended_bytes < WAL_QUIET_BYTES;
    wal->append_ms = wal->appended_bytes > 0 ? env_now_ms(wal->env) : wal->append_ms;
    wal_pace_tick(wal);
    wal_spare_tick(wal);
    wal_choose_tick(wal);
    wal->appended_bytes = 0;
    wal_read_cache_expire(wal, WAL_PREFETCH_KEEP_MS);
    wal_account_publish(wal, true);
    ask_others_for_space(wal);
    sample_start(wal);
    (void)wal_witness_write(wal);
    wal_prepare_next(wal);
    wal_purge_tick(wal);
    top_up(wal);
    wal->reclaim_due = true;
    env_wake(wal->env);
}
