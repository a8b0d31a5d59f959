/* Looks for damage in the files that the start has not read, so that it is found before somebody needs the data: one
 * small read after the other, and each file once. */
#include "raft/wal/wal_internal.h"

static struct wal_file *choose(const struct wal *wal)
{
    for (uint32_t s = 0; s < wal->n_slots; s++) {
        if (wal->slots[s] != NULL && wal->slots[s]->unchecked && wal->slots[s]->state == WAL_FILE_SEALED) {
            return wal->slots[s];
        }
    }
    return NULL;
}

static void file_ends(struct wal *wal)
{
    struct wal_file *file = wal->check.walk.file;

    file->unchecked = false;
    wal->check.walk.file = NULL;
    wal_file_unpin(wal, file);
}

/* A read that failed for another reason proves nothing. Whoever needs the entries will try again. */
static void check_read(struct wal_read_job *job)
{
    struct wal *wal = job->job.wal;

    wal->check.waiting = false;
    if (job->status == ERR_CORRUPT && timer_active(&wal->check.timer)) {
        wal->check.walk.index = UINT64_MAX; /* one is enough to judge the group */
        wal->check.corrupt(wal->check.data, job->group);
    }
}

static void check_next(struct wal *wal)
{
    struct wal_walk *walk = &wal->check.walk;
    struct wal_read_job *job;
    struct wal_group *g;
    uint64_t first;
    uint32_t n;

    if (!wal_walk_next(wal, walk, &g, &first, &n)) {
        if (walk->done) {
            file_ends(wal);
        }
        return;
    }
    if (wal_read_job_new(wal, g, first, n, &job) == 0) {
        job->done = check_read;
        wal->check.waiting = true;
        wal_read_job_start(job);
    }
}

void wal_check_fire(struct timer *timer)
{
    struct wal *wal = container_of(timer, struct wal, check.timer);
    struct wal_walk *walk = &wal->check.walk;

    if (!wal->check.waiting && walk->file != NULL && walk->file->state != WAL_FILE_SEALED) {
        file_ends(wal);
    }
    if (walk->file == NULL) {
        *walk = (struct wal_walk){.file = choose(wal)};
        if (walk->file == NULL) {
            return; /* all are checked */
        }
        walk->file->pins++;
    }
    if (!wal->check.waiting) {
        check_next(wal);
    }
    env_timer_start(wal->env, timer, WAL_CHECK_DELAY_MS);
}

void wal_check_start(struct wal *wal, void (*corrupt)(void *data, uint64_t group), void *data)
{
    wal->check.corrupt = corrupt;
    wal->check.data = data;
    env_timer_start(wal->env, &wal->check.timer, WAL_CHECK_DELAY_MS);
}

void wal_check_stop(struct wal *wal)
{
    env_timer_stop(wal->env, &wal->check.timer);
}
