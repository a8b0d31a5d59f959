#include "raft/wal/wal_purge.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
#include "raft/wal/wal_internal.h"

#define MARK_MAGIC UINT64_C(0x3145475255504143) /* "CAPURGE1" */

/* The file "purge". If it is lost or damaged, the round begins again with a higher mark. */
struct disk_mark {
    uint64_t magic;
    uint64_t round;
    uint64_t mark;
    uint64_t done;
    uint64_t crc;
};

struct purge_job {
    struct wal_job job;
    struct disk_mark mark;
    int status;
};

static struct purge_job *job_of(struct env_work *work)
{
    return container_of(work, struct purge_job, job.work);
}

static void job_destroy(struct wal_job *job)
{
    free(job_of(&job->work));
}

static void job_start(struct wal *wal, void (*run)(struct env_work *work), void (*complete)(struct wal_job *job))
{
    struct purge_job *job = calloc(1, sizeof(*job));

    if (job != NULL) {
        job->mark = (struct disk_mark){MARK_MAGIC, wal->purge.round, wal->purge.mark, wal->purge.done, 0};
        wal->purge.working = true;
        wal_job_start(wal, &job->job, run, complete, job_destroy);
    }
}

/* Returns whether it has succeeded. */
static bool job_ends(struct wal_job *job)
{
    struct wal *wal = job->wal;
    int status = job_of(&job->work)->status;

    if (status != 0 && !wal->purge.failed) {
        log_event(wal->env->logger, LOG_WARN, "wal_purge_failed", "shard=%u name=%s error=%s", wal->params.shard,
                  wal->dir, err_name(status));
    }
    wal->purge.working = false;
    return status == 0;
}

/* ---- the mark ---------------------------------------------------------------------------------------------------- */

static const char *mark_path(const struct wal *wal, char path[ENV_PATH_MAX])
{
    (void)snprintf(path, ENV_PATH_MAX, "%s/purge", wal->dir);
    return path;
}

static uint64_t crc_of(const struct disk_mark *mark)
{
    return crc32c(0, mark, offsetof(struct disk_mark, crc));
}

static void store_run(struct env_work *work)
{
    struct purge_job *job = job_of(work);
    char path[ENV_PATH_MAX];

    job->mark.crc = crc_of(&job->mark);
    job->status = wal_write_whole(job->job.wal, mark_path(job->job.wal, path), &job->mark, sizeof(job->mark), 0);
}

static void store_complete(struct wal_job *job)
{
    (void)job_ends(job); /* the mark is needed on disk only to go on after a restart */
}

void wal_purge_load(struct wal *wal)
{
    struct disk_mark mark = {0};
    char path[ENV_PATH_MAX];
    struct env_file *file;
    size_t n;

    if (env_file_open(wal->env, mark_path(wal, path), ENV_OPEN_READ, &file) != 0) {
        return;
    }
    if (env_file_read(wal->env, file, &mark, sizeof(mark), 0, &n) == 0 && mark.magic == MARK_MAGIC &&
        mark.crc == crc_of(&mark)) {
        wal->purge.round = mark.round;
        wal->purge.mark = mark.mark;
        wal->purge.done = mark.done;
        wal->file_sequence_last = mark.mark; /* even if all files up to it are gone */
    }
    env_file_close(wal->env, file);
}

int wal_purge_forget(struct wal *wal)
{
    char path[ENV_PATH_MAX];
    int rv = env_path_unlink(wal->env, mark_path(wal, path));

    if (rv == 0) {
        rv = env_dir_sync(wal->env, wal->dir);
    }
    if (rv == 0) {
        wal->purge.round = wal->purge.done;
        wal->purge.mark = 0;
    }
    return rv;
}

/* ---- the files --------------------------------------------------------------------------------------------------- */

static bool is_active(const struct wal *wal)
{
    return wal->purge.round > wal->purge.done && wal->purge.end_ms != 0;
}

struct old_files {
    uint32_t n;
    uint64_t live_bytes;
    struct wal_file *next; /* the oldest one that the cleaner can take */
    bool unreadable;
};

static struct old_files find_old(const struct wal *wal)
{
    uint64_t now_ms = env_now_ms(wal->env);
    struct old_files old = {0};

    for (uint32_t s = 0; s < wal->n_slots; s++) {
        struct wal_file *file = wal->slots[s];
        if (file == NULL || !wal_is_purged(wal, file->sequence)) {
            continue;
        }
        bool has_entries = file->state == WAL_FILE_SEALED && file->live_entries > 0 && !file->carrying;
        bool is_unreadable = has_entries && now_ms < file->carry_after_ms;
        old.n += !(is_unreadable && MUTANT(PURGE_SKIPS_UNREADABLE));
        old.live_bytes += file->live_bytes;
        old.unreadable = old.unreadable || is_unreadable;
        if (has_entries && !is_unreadable && (old.next == NULL || file->sequence < old.next->sequence)) {
            old.next = file;
        }
    }
    return old;
}

/* The oldest go first, at even intervals, so retention frees most of the others before their turn comes. A pack
 * ranks before the current file, so that must be above the mark. */
struct wal_file *wal_purge_next(struct wal *wal)
{
    if (!is_active(wal) || wal_room_bytes(wal, WAL_FOR_RECORDS) < 0 ||
        (wal->current->allows_packs && wal_is_purged(wal, wal->current->sequence))) {
        return NULL;
    }
    struct old_files old = find_old(wal);
    uint64_t now_ms = env_now_ms(wal->env);
    uint64_t left_ms = wal->purge.end_ms > now_ms ? wal->purge.end_ms - now_ms : 0;
    if (old.next == NULL || now_ms < wal->purge.file_ms + (left_ms / (old.n + 1))) {
        return NULL;
    }
    wal->purge.file_ms = now_ms;
    return old.next;
}

static void sweep_name(void *data, const char *name)
{
    struct purge_job *job = data;
    const struct wal *wal = job->job.wal;
    char path[ENV_PATH_MAX];
    uint64_t sequence;
    bool has_entries = wal_parse_name(name, "wal", &sequence) || wal_parse_name(name, "ready", &sequence) ||
                       wal_parse_name(name, "pack", &sequence) || wal_parse_name(name, "packing", &sequence);

    if (has_entries && sequence <= job->mark.mark) {
        (void)snprintf(path, sizeof(path), "%s/%s", wal->dir, name);
        int rv = env_path_unlink(wal->env, path);
        job->status = rv == 0 || rv == ERR_NOT_FOUND ? job->status : rv;
    }
}

/* The proof is the directory, not memory: a deletion may have failed. */
static void sweep_run(struct env_work *work)
{
    struct purge_job *job = job_of(work);
    const struct wal *wal = job->job.wal;
    int rv = env_dir_list(wal->env, wal->dir, sweep_name, job);

    if (rv == 0) {
        rv = env_dir_sync(wal->env, wal->dir);
    }
    job->status = rv != 0 ? rv : job->status;
}

static void sweep_complete(struct wal_job *job)
{
    struct wal *wal = job->wal;

    wal->purge.failed = !job_ends(job);
    if (!wal->purge.failed) {
        wal->purge.done = wal->purge.round;
    }
}

void wal_purge_tick(struct wal *wal)
{
    if (!is_active(wal) || wal->purge.working) {
        return;
    }
    wal_release_ready(wal);
    if (wal_is_purged(wal, wal->current->sequence)) {
        wal_file_end_early(wal);
    } else if (wal->ready_coming == 0 && find_old(wal).n == 0) {
        job_start(wal, sweep_run, sweep_complete);
    }
}

/* ---- for the owner ----------------------------------------------------------------------------------------------- */

void wal_purge_watch(struct wal *wal)
{
    wal->purge.watch++;
    wal_purge_taint(wal, wal->current->sequence); /* the next file gets entries only when it is the current one */
}

void wal_purge_note_clean(struct wal *wal, uint64_t group, bool is_clean)
{
    struct wal_group *g = wal_group_find(wal, group);

    if (g != NULL && is_clean) {
        g->clean_watch = wal->purge.watch;
    } else if (g != NULL && g->clean_watch == wal->purge.watch) {
        g->clean_watch = 0;
        wal_purge_taint(wal, wal->current->sequence);
    }
}

void wal_purge_expect(struct wal *wal, bool defers_cleaning, bool avoids_reuse)
{
    wal->purge.defers_cleaning = defers_cleaning;
    wal->purge.avoids_reuse = avoids_reuse;
}

void wal_purge(struct wal *wal, uint64_t round, uint64_t within_ms, struct wal_purge_status *status)
{
    struct wal_purging *purge = &wal->purge;
    bool is_full = wal_is_full(wal);

    /* On a full disk, the spare file must stay. */
    if (round > purge->done && purge->round <= purge->done && !purge->working && !is_full && !wal->closing) {
        purge->round = round;
        purge->mark = purge->watch == 0 ? wal->file_sequence_last : purge->tainted;
        purge->file_ms = env_now_ms(wal->env);
        job_start(wal, store_run, store_complete);
    }
    *status = (struct wal_purge_status){.done = purge->done};
    if (round <= purge->done) {
        return;
    }
    purge->end_ms = env_now_ms(wal->env) + within_ms + 1;
    struct old_files old = find_old(wal);
    status->left_bytes = old.live_bytes;
    if (is_full) {
        status->state = WAL_PURGE_FULL;
    } else if (old.unreadable) {
        status->state = WAL_PURGE_UNREADABLE;
    } else {
        status->state = purge->failed ? WAL_PURGE_FAILED : WAL_PURGE_BUSY;
    }
}

static bool drops_entries(const struct list *writes)
{
    list_for_each (node, writes) {
        uint8_t op = wal_write_impl(list_entry(node, struct wal_write, link))->op;
        if (op == WAL_OP_TRIM || op == WAL_OP_INSTALL || op == WAL_OP_DELETE) {
            return true;
        }
    }
    return false;
}

bool wal_is_settled(const struct wal *wal)
{
    return !drops_entries(&wal->queue) && !drops_entries(&wal->flush.done);
}
