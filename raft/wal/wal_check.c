/* The scrub: it reads all files of the log once in each interval, so that damage is found while the other replicas are
 * still whole. The cleaner empties a damaged file, whatever was hit. It reports the entries that it cannot read. */
#include <inttypes.h>
#include <stdlib.h>

#include "raft/wal/wal_verify.h"

struct wal_scrub {
    struct wal_job job;
    struct wal_file *file; /* pinned */
    struct wal_verify verify;
    uint64_t counted; /* of the file's bytes */
    bool running;
};

void wal_file_rotten(struct wal *wal, struct wal_file *file, const char *what, uint64_t position)
{
    char path[ENV_PATH_MAX];

    file->carry_after_ms = 0;
    wal->carry_due = true;
    env_wake(wal->env);
    if (file->rotten) {
        return;
    }
    file->rotten = true;
    wal->stats.files_damaged++;
    wal_file_path(wal, file, path);
    log_event(wal->env->logger, LOG_WARN, "file_damaged",
              "file=%s position=%" PRIu64 " text=\"%s is damaged; what the file holds is written again\"", path,
              position, what);
    if (file == wal->current && !wal->closing) {
        wal_file_end_early(wal);
    }
}

static bool counts(const struct wal_file *file)
{
    return file != NULL && file->synced_end > 0 && (file->state == WAL_FILE_SEALED || file->state == WAL_FILE_CURRENT);
}

/* ---- one file ---------------------------------------------------------------------------------------------------- */

void wal_check_free(struct wal *wal)
{
    if (wal->check.scrub != NULL) {
        wal_image_close(&wal->check.scrub->verify.image);
        free(wal->check.scrub);
        wal->check.scrub = NULL;
    }
}

static void file_ends(struct wal *wal)
{
    struct wal_scrub *s = wal->check.scrub;

    s->file->unchecked = s->verify.status != 0 && s->verify.damage == NULL; /* no descriptor: later again */
    wal_file_unpin(wal, s->file);
    wal_check_free(wal);
}

static void step_run(struct env_work *work)
{
    wal_verify_step(&container_of(work, struct wal_scrub, job.work)->verify);
}

static void step_complete(struct wal_job *job)
{
    struct wal_scrub *s = container_of(job, struct wal_scrub, job);

    s->running = false;
    job->wal->stats.scrub_bytes += s->verify.bytes_read - s->counted;
    job->wal->check.bytes += s->verify.bytes_read - s->counted;
    s->counted = s->verify.bytes_read;
    if (s->verify.damage != NULL) {
        wal_file_rotten(job->wal, s->file, s->verify.damage, s->verify.scan.position);
    }
}

static void step_destroy(struct wal_job *job)
{
    /* The job is part of the scrub. */
}

/* ---- a pass over all files --------------------------------------------------------------------------------------- */

/* The wall clock chooses the first file. So a node that restarts often still gets to all of them. */
static void pass_begins(struct wal *wal, uint64_t now_ms)
{
    uint64_t interval_ms = wal->params.tuning.scrub_ms;
    uint32_t end = 0;

    wal->check.total = 0;
    for (uint32_t s = 0; s < wal->n_slots; s++) {
        if (counts(wal->slots[s])) {
            wal->slots[s]->unchecked = true;
            wal->check.total += wal->slots[s]->end;
            end = s + 1;
        }
    }
    wal->check.slot = (uint32_t)((uint64_t)env_wall_ms(wal->env) % interval_ms * end / interval_ms);
    wal->check.bytes = 0;
    wal->check.began_ms = now_ms;
    wal->check.passing = true;
}

static void next_file(struct wal *wal, uint64_t now_ms)
{
    for (uint32_t i = 0; i < wal->n_slots; i++) {
        struct wal_file *file = wal->slots[wal->check.slot];
        wal->check.slot = (wal->check.slot + 1) % wal->n_slots;
        if (counts(file) && file->unchecked) {
            wal->check.scrub = calloc(1, sizeof(*wal->check.scrub));
            if (wal->check.scrub != NULL) {
                wal->check.scrub->file = file;
                wal_verify_init(&wal->check.scrub->verify, wal, file);
                file->pins++;
            }
            return;
        }
    }
    wal->check.passing = false;
    wal->check.ended_ms = now_ms;
    wal->stats.scrub_passes++;
    log_event(wal->env->logger, LOG_DEBUG, "scrub_done", "shard=%u bytes=%" PRIu64 " took_ms=%" PRIu64, wal->params.shard,
              wal->check.bytes, now_ms - wal->check.began_ms);
}

/* When the next read is due: the pass is spread over nine tenths of the interval, unless that is very slow. */
static uint64_t due_ms(const struct wal *wal)
{
    uint64_t interval_ms = wal->params.tuning.scrub_ms;
    uint64_t bytes_per_ms = wal->check.total / (interval_ms - interval_ms / 10) + 1;

    if (!wal->check.passing) {
        return wal->stats.scrub_passes == 0 ? 0 : wal->check.began_ms + interval_ms;
    }
    return wal->check.began_ms +
           wal->check.bytes / (bytes_per_ms > WAL_CHECK_BYTES_PER_MS ? bytes_per_ms : WAL_CHECK_BYTES_PER_MS);
}

void wal_check_fire(struct timer *timer)
{
    struct wal *wal = container_of(timer, struct wal, check.timer);
    struct wal_scrub *s = wal->check.scrub;
    uint64_t now_ms = env_now_ms(wal->env);

    if (s != NULL && !s->running && (s->verify.done || s->file->rotten || !counts(s->file))) {
        file_ends(wal);
    }
    if (now_ms < due_ms(wal)) {
        env_timer_start(wal->env, timer, due_ms(wal) - now_ms < WAL_TICK_MS ? due_ms(wal) - now_ms : WAL_TICK_MS);
        return;
    }
    if (!wal->check.passing) {
        pass_begins(wal, now_ms);
    }
    if (wal->check.scrub == NULL) {
        next_file(wal, now_ms);
    }
    s = wal->check.scrub;
    if (s != NULL && !s->running) {
        s->running = true;
        wal_job_start(wal, &s->job, step_run, step_complete, step_destroy);
    }
    env_timer_start(wal->env, timer, WAL_CHECK_DELAY_MS);
}

void wal_check_start(struct wal *wal, void (*corrupt)(void *data, const struct wal_read *read), void *data)
{
    wal->check.corrupt = corrupt;
    wal->check.data = data;
    wal->check.ended_ms = env_now_ms(wal->env);
    for (uint32_t s = 0; s < wal->n_slots; s++) {
        if (counts(wal->slots[s]) && wal->slots[s]->damages > 0) {
            wal_file_rotten(wal, wal->slots[s], "a part that the start has read", 0);
            wal->slots[s]->carry_after_ms = wal->check.ended_ms + WAL_TICK_MS; /* its groups are open by then */
        }
    }
    if (wal->params.tuning.scrub_ms != 0) {
        env_timer_start(wal->env, &wal->check.timer, WAL_CHECK_DELAY_MS);
    }
}

void wal_check_stop(struct wal *wal)
{
    wal->check.corrupt = NULL;
    env_timer_stop(wal->env, &wal->check.timer);
}

void wal_check_stats(const struct wal *wal, struct wal_stats *stats)
{
    stats->scrub_pass_bytes = wal->check.total;
    stats->scrub_left_bytes =
        wal->check.passing && wal->check.total > wal->check.bytes ? wal->check.total - wal->check.bytes : 0;
    stats->scrub_age_s = (env_now_ms(wal->env) - wal->check.ended_ms) / 1000;
    stats->scrub_interval_s = (wal->params.tuning.scrub_ms + 999) / 1000;
}
