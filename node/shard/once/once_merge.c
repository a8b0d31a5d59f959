/* Writes the sealed files of a window: each unit of values from memory, and neighbouring files into a larger one. A job
 * does a slice on the loop, and waits until that is durable. So no flush becomes large, and producers hardly notice. */
#include <stdlib.h>
#include <string.h>

#include "node/shard/once/once_internal.h"
#include "proto/base/mutant.h"
#include "raft/wal/wal.h"

/* Which ranges there are must be the same on all replicas, and so in all versions of the program. */
#define INPUTS_MAX 8            /* files that are merged at once, ... */
#define INPUTS_LARGE 4          /* ... and if each has ... */
#define LARGE_VALUES (4u << 20) /* ... so many values */
#define FILE_VALUES_MAX (64u << 20)

#define WINDOW_SHARE 8 /* a file leaves as a whole, so it spans at most this part of the window */
#define SEALS_MAX 8    /* units that are written at the same time */
#define SPARE_FILES 32 /* of SEALED_FILES_MAX, only for merges and copies */
#define READ_BLOCKS 8
#define READ_VALUES (READ_BLOCKS * ONCE_BLOCK_VALUES)
#define SLICE_MAX (32 * ONCE_SLICE)

struct input {
    uint64_t serial; /* of its file, if it has one */
    uint32_t block;  /* the next to read */
    uint32_t blocks;
    bool reading;
    struct once_value *values;
    uint32_t at;
    uint32_t n;
};

struct job {
    struct list link;
    struct group *group;
    uint64_t serial; /* of the file that it writes */
    uint64_t paced;  /* the number of the partition's next value, at the last slice */
    int error;
    bool ended;
    struct once_writer writer;
    uint32_t n;
    struct input inputs[INPUTS_MAX];
};

static void job_free(struct job *job)
{
    for (uint32_t i = 0; i < job->n; i++) {
        free(job->inputs[i].values);
    }
    list_remove(&job->link);
    free(job->writer.summary);
    free(job);
}

void once_jobs_free(struct once *o)
{
    list_for_each_safe (pos, &o->jobs) {
        job_free(list_entry(pos, struct job, link));
    }
}

/* ---- a job's work ------------------------------------------------------------------------------------------------ */

static int put_part(struct once_writer *w, const uint8_t *part, size_t size, bool last)
{
    struct job *job = container_of(w, struct job, writer);

    job->ended = last;
    return sealed_add(job->group, sealed_find(job->group, job->serial), part, size, last);
}

static int take_blocks(struct input *in, struct entry *const *parts, uint32_t n)
{
    in->reading = false;
    in->n -= in->at;
    memmove(in->values, in->values + in->at, in->n * sizeof *in->values);
    in->at = 0;
    for (uint32_t i = 0; i < n && in->block < in->blocks; i++, in->block++) {
        uint32_t count = once_block_read(parts[i]->data, parts[i]->length, in->values + in->n);
        if (count == 0) {
            return ERR_MALFORMED;
        }
        in->n += count;
    }
    return 0;
}

static void blocks_read(void *data, const struct sealed_read *read, struct entry *const *parts, int status)
{
    struct partition *p = once_partition(data);

    list_for_each (pos, &once_of(p)->jobs) {
        struct job *job = list_entry(pos, struct job, link);
        if (job->serial == read->cookie / INPUTS_MAX && job->error == 0) {
            job->error = status != 0 ? status : take_blocks(&job->inputs[read->cookie % INPUTS_MAX], parts, read->n);
        }
    }
    replica_mark_dirty(&p->replica);
}

static void read_ahead(struct job *job)
{
    for (uint32_t i = 0; i < job->n && job->error == 0; i++) {
        struct input *in = &job->inputs[i];
        if (!in->reading && in->block < in->blocks && in->n - in->at <= READ_VALUES) {
            struct sealed_read read = {in->serial, in->block, READ_BLOCKS, job->serial * INPUTS_MAX + i, blocks_read};
            job->error = sealed_read(job->group, &read);
            in->reading = true;
        }
    }
}

/* Find the input with the least hash; NULL: all are at their end. False: one has to be read first. */
static bool choose(struct job *job, struct input **least)
{
    *least = NULL;
    for (struct input *in = job->inputs; in < job->inputs + job->n; in++) {
        if (in->at == in->n && in->block < in->blocks) {
            return false;
        }
        if (in->at < in->n &&
            (*least == NULL || once_value_compare(&in->values[in->at], &(*least)->values[(*least)->at]) < 0)) {
            *least = in;
        }
    }
    return true;
}

/* A slice grows with what has arrived since the last one, so that files keep up with producers. It ends with a write or
 * a read, and these wake the partition. */
static void run_slice(struct job *job, const struct sealed_file *file, uint64_t arrived)
{
    uint64_t slice = ONCE_SLICE + (2 * arrived < SLICE_MAX ? 2 * arrived : SLICE_MAX);
    struct input *in;

    for (uint64_t done = 0;
         (done < slice || file->writes == 0) && job->error == 0 && !job->ended && choose(job, &in);) {
        job->error = in == NULL ? once_writer_end(&job->writer) : once_writer_add(&job->writer, &in->values[in->at++]);
        done += in == NULL ? ONCE_BLOCK_VALUES : 1;
    }
    read_ahead(job);
}

static void run(struct partition *p, struct job *job)
{
    struct sealed_file *file = sealed_find(job->group, job->serial);
    uint64_t end = once_state_of(p->fsm)->recent.end;

    if (file != NULL && file->writes == 0) {
        run_slice(job, file, end - job->paced);
        job->paced = end;
    }
    if (file != NULL && job->error != 0) {
        sealed_delete(job->group, file);
        env_timer_start(p->replica.shard->env, &once_of(p)->write_pause, ONCE_RETRY_MS);
    } else if (file != NULL && job->ended) {
        file->note = job->writer.summary;
        job->writer.summary = NULL;
        p->replica.shard->stats.once_merges += job->n > 1;
    } else if (file != NULL) {
        return;
    }
    job_free(job);
}

/* ---- which jobs there are ---------------------------------------------------------------------------------------- */

/* A job with @n inputs that have room for @values each. NULL: not now. */
static struct job *job_new(struct partition *p, uint64_t begin, uint64_t end, uint32_t n, size_t values)
{
    struct job *job = calloc(1, sizeof *job);
    struct sealed_file *file;

    if (job == NULL) {
        return NULL;
    }
    list_push_back(&once_of(p)->jobs, &job->link);
    while (job->n < n && (job->inputs[job->n].values = malloc(values * sizeof(struct once_value))) != NULL) {
        job->n++;
    }
    if (job->n < n || sealed_create(p->replica.group, begin, end, &file) != 0) {
        job_free(job);
        return NULL;
    }
    job->group = p->replica.group;
    job->serial = file->serial;
    job->paced = once_state_of(p->fsm)->recent.end;
    job->writer.put = put_part;
    return job;
}

/* Once the log's checkpoint is large, new files must not outrun their first merge. */
static bool may_seal(const struct partition *p, uint64_t begin, uint64_t end)
{
    const struct group *g = p->replica.group;
    bool awaits_merge = wal_has_large_checkpoint(p->replica.shard->wal);
    uint32_t n = 0;

    for (const struct sealed_file *f = sealed_files(g); f != NULL; f = f->next, n++) {
        if (!f->whole && ((f->begin == begin && f->end == end) ||
                          (awaits_merge && f->end - f->begin == INPUTS_MAX * (end - begin)))) {
            return false;
        }
    }
    return n < SEALED_FILES_MAX - SPARE_FILES && sealed_gap(g, begin, false) == begin;
}

static void begin_seal(struct partition *p, const struct once_state *s, uint64_t begin)
{
    struct job *job = job_new(p, begin, begin + s->unit, 1, s->unit);

    if (job != NULL) {
        struct input *in = job->inputs;
        for (; in->n < s->unit; in->n++) {
            in->values[in->n] = *once_set_at(&s->recent, begin + in->n);
        }
        qsort(in->values, in->n, sizeof *in->values, once_value_compare);
    }
}

/* One file of each size is written at a time, and only if it leaves room for records. But each file is also a row in
 * the log's checkpoint. Once that makes the log's own files grow, merges free space, and may use the reserve (I8). */
static bool may_merge(const struct partition *p, uint64_t values, uint64_t bytes)
{
    struct wal *wal = p->replica.shard->wal;

    for (const struct sealed_file *f = sealed_files(p->replica.group); f != NULL; f = f->next) {
        if (!f->whole && f->end - f->begin == values) {
            return false;
        }
    }
    bool frees_space = wal_has_large_checkpoint(wal) && !MUTANT(SEALED_FILES_FILL_CHECKPOINT);

    return wal_room(wal, frees_space ? WAL_FOR_EXTRACTS : WAL_FOR_RECORDS, 2 * bytes) == 0;
}

/* Merge @first with the files after it, if together they make a file of the next size. */
static void try_merge(struct partition *p, const struct once_state *s, const struct sealed_file *first)
{
    uint64_t size = first->end - first->begin;
    uint32_t n = size < LARGE_VALUES ? INPUTS_MAX : INPUTS_LARGE;
    const struct sealed_file *files[INPUTS_MAX];
    const struct sealed_file *f = first;
    uint64_t bytes = 0;
    struct job *job;

    if (size > FILE_VALUES_MAX / n || first->begin % (size * n) != 0 || first->begin < s->floor) {
        return;
    }
    for (uint32_t i = 0; i < n; i++, f = f->next) {
        const struct once_summary *summary = f == NULL || f->rotten ? NULL : once_summary_of(f);
        if (summary == NULL || f->begin != first->begin + i * size || f->end != f->begin + size ||
            summary->newest_ms - once_summary_of(first)->oldest_ms > s->rule.window_ms / WINDOW_SHARE) {
            return;
        }
        files[i] = f;
        bytes += summary->bytes;
    }
    job = may_merge(p, size * n, bytes) ? job_new(p, first->begin, first->begin + size * n, n, 2 * READ_VALUES) : NULL;
    for (uint32_t i = 0; job != NULL && i < n; i++) {
        job->inputs[i].serial = files[i]->serial;
        job->inputs[i].blocks = once_summary_of(files[i])->blocks;
    }
}

static void plan(struct partition *p, const struct once_state *s)
{
    uint64_t begin = s->recent.first;

    for (uint32_t i = 0; i < SEALS_MAX && begin + s->unit <= s->recent.end; i++, begin += s->unit) {
        if (may_seal(p, begin, begin + s->unit)) {
            begin_seal(p, s, begin);
        }
    }
    for (const struct sealed_file *f = sealed_files(p->replica.group); f != NULL; f = f->next) {
        try_merge(p, s, f);
    }
}

void once_write_files(struct partition *p)
{
    if (!timer_active(&once_of(p)->write_pause)) {
        plan(p, once_state_of(p->fsm));
    }
    list_for_each_safe (pos, &once_of(p)->jobs) {
        run(p, list_entry(pos, struct job, link));
    }
}
