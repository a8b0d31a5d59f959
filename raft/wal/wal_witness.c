/* A log that has lost its end looks like one that never got further. So a small file beside it says how far it has
 * come: once a second, and at a stop. No acknowledgement waits for it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/crc32c.h"
#include "raft/wal/wal_internal.h"

struct witness_job {
    struct wal_job job;
    struct wal_disk_witness witness;
    int status;
};

static uint32_t crc_of(const struct wal_disk_witness *w)
{
    return crc32c(0, w, offsetof(struct wal_disk_witness, crc));
}

static int open_file(const struct wal *wal, unsigned flags, struct env_file **file)
{
    char path[ENV_PATH_MAX];

    snprintf(path, sizeof(path), "%s/witness", wal->dir);
    return env_file_open(wal->env, path, flags, file);
}

/* In place, so that it works on a full disk, and a crash does not leave an empty file. */
static void write_run(struct env_work *work)
{
    struct witness_job *job = container_of(work, struct witness_job, job.work);
    struct iovec iov = {&job->witness, sizeof(job->witness)};
    struct env *env = job->job.wal->env;
    struct env_file *file;

    job->status = open_file(job->job.wal, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &file);
    if (job->status == 0) {
        job->status = env_file_write(env, file, &iov, 1, 0, ENV_SYNC_DATA);
        env_file_close(env, file);
    }
}

static void write_complete(struct wal_job *job)
{
    int status = container_of(job, struct witness_job, job)->status;

    job->wal->witness.writing = false;
    if (status != 0) {
        log_event(job->wal->env->logger, LOG_WARN, "wal_witness_failed", "shard=%u error=%s", job->wal->params.shard,
                  err_name(status));
    }
}

static void write_destroy(struct wal_job *job)
{
    free(container_of(job, struct witness_job, job));
}

bool wal_witness_write(struct wal *wal)
{
    struct witness_job *job =
        wal->witness.writing || wal->witness.told == wal->witness.flush ? NULL : calloc(1, sizeof(*job));

    if (job == NULL) {
        return false;
    }
    /* The last flush of an idle log is empty. Its loss must not cost all replicas. */
    job->witness = (struct wal_disk_witness){
        .magic = WAL_WITNESS_MAGIC, .uuid = wal->uuid, .file = wal->current->sequence, .flush = wal->witness.flush - 1};
    job->witness.crc = crc_of(&job->witness);
    wal->witness.told = wal->witness.flush;
    wal->witness.writing = true;
    wal_job_start(wal, &job->job, write_run, write_complete, write_destroy);
    return true;
}

/* Errors: ERR_NOT_FOUND none was written yet; ERR_CORRUPT; those of the file. */
static int read_witness(struct wal *wal, struct wal_disk_witness *w)
{
    static const struct wal_disk_witness unwritten;
    struct env_file *file;
    size_t n;
    int rv = open_file(wal, ENV_OPEN_READ, &file);

    *w = unwritten;
    if (rv == 0) {
        rv = env_file_read(wal->env, file, w, sizeof(*w), 0, &n);
        env_file_close(wal->env, file);
    }
    if (rv == 0 && (w->magic != WAL_WITNESS_MAGIC || w->crc != crc_of(w))) {
        rv = memcmp(w, &unwritten, sizeof(*w)) == 0 ? ERR_NOT_FOUND : ERR_CORRUPT;
    }
    return rv;
}

bool wal_witness_is_damaged(struct wal *wal)
{
    struct wal_disk_witness w;
    int rv = read_witness(wal, &w);

    return rv != 0 && rv != ERR_NOT_FOUND;
}

bool wal_witness_saw_more(struct wal *wal, const struct uuid *uuid, uint64_t file_sequence, uint64_t flush)
{
    struct wal_disk_witness w;

    return read_witness(wal, &w) == 0 && uuid_equal(&w.uuid, uuid) &&
           (w.file > file_sequence || (w.file == file_sequence && w.flush > flush));
}
