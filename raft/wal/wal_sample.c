/* Compresses a few pieces of each closed log file, to learn what packing would save. So files of data that does not
 * shrink are never read again, and stay where they are. */
#include <stdlib.h>
#include <sys/param.h>
#include <zstd.h>

#include "raft/wal/wal_internal.h"

struct sample {
    struct wal_job job;
    struct wal_file *file; /* pinned */
    uint64_t begin;        /* of its records */
    uint64_t end;
    uint64_t bytes; /* that all of them would take; 0: not known */
};

static struct sample *sample_of(struct env_work *work)
{
    return container_of(work, struct sample, job.work);
}

static void sample_run(struct env_work *work)
{
    struct sample *s = sample_of(work);
    uint64_t span = s->end - s->begin;
    size_t size = MIN(WAL_SAMPLE_PIECE_BYTES, span);
    uint64_t n = MIN(WAL_SAMPLE_PIECES, span / size);
    uint8_t *plain = aligned_alloc(ENV_DIRECT_ALIGN, 2 * size);
    uint64_t compressed_bytes = 0;

    for (uint64_t i = 0; i < n && plain != nullptr; i++) {
        uint64_t offset = (s->begin + ((span - size) * ((2 * i) + 1) / (2 * n))) / WAL_BLOCK_SIZE * WAL_BLOCK_SIZE;
        size_t result = size;

        if (wal_file_read_blocks(s->job.wal, s->file, plain, size, offset) == 0) {
            result = ZSTD_compress(plain + size, size, plain, size, 1);
        }
        compressed_bytes += ZSTD_isError(result) != 0 ? size : result;
    }
    s->bytes = span * compressed_bytes / MAX(n * size, 1);
    free(plain);
}

static void sample_complete(struct wal_job *job)
{
    struct sample *s = sample_of(&job->work);

    job->wal->carry.is_sampling = false;
    job->wal->carry_due = true;
    s->file->sampled_bytes = s->bytes;
    wal_file_decide_packing(job->wal, s->file);
    wal_file_unpin(job->wal, s->file);
    wal_sample_step(job->wal);
}

static void sample_destroy(struct wal_job *job)
{
    free(sample_of(&job->work));
}

/* The newest first: producers may be waiting for what they free. */
static struct wal_file *next_file(const struct wal *wal)
{
    struct wal_file *newest = nullptr;

    for (uint32_t s = 0; s < wal->n_slots; s++) {
        struct wal_file *file = wal->slots[s];
        if (file != nullptr && file->state == WAL_FILE_SEALED && !file->is_pack && !file->is_sampled &&
            file->live_entries > 0 && (newest == nullptr || file->sequence > newest->sequence)) {
            newest = file;
        }
    }
    return newest;
}

void wal_sample_step(struct wal *wal)
{
    struct wal_file *file =
        wal->current->allows_packs && !wal->carry.is_sampling && !wal->closing ? next_file(wal) : nullptr;

    if (file == nullptr ||
        (file->sequence < wal->file_sequence_first && wal->carry.samples++ >= WAL_SAMPLES_PER_TICK)) {
        return;
    }
    uint64_t begin = MAX(file->fresh_end, WAL_BLOCK_SIZE);

    if (wal->params.tuning.plain_runs || file->end <= begin) {
        wal_file_decide_packing(wal, file);
        wal->reclaim_due = true; /* for the next one */
        env_wake(wal->env);
        return;
    }
    struct sample *s = calloc(1, sizeof *s);

    if (s != nullptr) {
        *s = (struct sample){.file = file, .begin = begin, .end = file->end};
        file->pins++;
        wal->carry.is_sampling = true;
        wal_job_start(wal, &s->job, sample_run, sample_complete, sample_destroy);
    }
}
