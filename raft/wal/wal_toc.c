/* The table of contents of a closed file: which entries are in it, and where (wal_format.h). It is collected while the
 * file is written, or while a start reads the file, and then written to a small file of its own. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
#include "raft/wal/wal_scan.h"

void wal_toc_close(struct wal_toc *toc)
{
    free(toc->rows);
    free(toc->owners);
    memset(toc, 0, sizeof(*toc));
}

/* ---- collecting -------------------------------------------------------------------------------------------------- */

static bool find_owner(struct wal_file *file, struct wal_group *g, uint64_t incarnation)
{
    struct wal_toc *toc = &file->toc;

    if (g->toc_file == file->sequence && toc->owners[g->toc_owner].incarnation == incarnation) {
        return true;
    }
    if (!wal_grow((void **)&toc->owners, toc->n_owners, &toc->owners_capacity, sizeof(toc->owners[0]))) {
        return false;
    }
    g->toc_file = file->sequence;
    g->toc_owner = (uint32_t)toc->n_owners;
    toc->owners[toc->n_owners++] = (struct wal_owner){g->group, g->replica, incarnation};
    return true;
}

static void count_runs(struct wal_file *file, const struct wal_group *g, uint32_t length)
{
    struct wal_toc *toc = &file->toc;

    if (toc->run_owner != g->toc_owner) {
        toc->short_runs += toc->run_bytes < wal_long_run_bytes(g->index.wal);
        toc->run_owner = g->toc_owner;
        toc->run_bytes = 0;
    }
    toc->run_bytes += wal_entry_size(length);
    file->scattered = toc->short_runs >= MIN(WAL_SCATTERED_RUNS, file->size / WAL_RUN_SHORT_BYTES);
}

void wal_toc_add(struct wal_file *file, struct wal_group *g, uint64_t incarnation, const struct entry *entry,
                 uint64_t position)
{
    struct wal_toc *toc = &file->toc;

    if (toc->incomplete) {
        return;
    }
    if (!find_owner(file, g, incarnation) || !wal_grow((void **)&toc->rows, toc->n, &toc->capacity, sizeof(toc->rows[0]))) {
        wal_toc_close(toc);
        toc->incomplete = true;
        return;
    }
    if (entry->kind == ENTRY_BATCH) { /* only these are read again by consumers */
        count_runs(file, g, entry->length);
    }
    toc->rows[toc->n++] = (struct wal_row){.index = entry->index,
                                           .term = entry->term,
                                           .owner = g->toc_owner,
                                           .position = (uint32_t)position,
                                           .length = entry->length,
                                           .kind = entry->kind};
}

void wal_toc_cut(struct wal_toc *toc, uint64_t position)
{
    while (toc->n > 0 && toc->rows[toc->n - 1].position >= position) {
        toc->n--;
    }
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

struct toc_job {
    struct wal_job job;
    struct wal_file *file; /* pinned */
    struct wal_toc toc;
    int status;
};

static int row_compare(const void *a, const void *b)
{
    const struct wal_row *x = a;
    const struct wal_row *y = b;

    if (x->owner != y->owner) {
        return x->owner < y->owner ? -1 : 1;
    }
    if (x->index != y->index) {
        return x->index < y->index ? -1 : 1;
    }
    return x->position < y->position ? -1 : 1;
}

struct owner_rows {
    uint64_t first; /* indexes */
    uint64_t last;
    size_t at; /* where its rows begin in the result */
    bool has_rows;
};

/* Does the work of sort_rows() without comparing: usually a group's indexes in a file have few gaps, so each index says
 * where its row belongs. False: there are too many gaps, or there is no memory. */
static bool place_rows(struct wal_toc *toc)
{
    struct owner_rows *owners = calloc(toc->n_owners, sizeof *owners);
    size_t n = 0;

    if (owners == NULL) {
        return false;
    }
    for (const struct wal_row *row = toc->rows; row < toc->rows + toc->n; row++) {
        struct owner_rows *owner = &owners[row->owner];
        owner->first = owner->has_rows ? MIN(owner->first, row->index) : row->index;
        owner->last = MAX(owner->last, row->index);
        owner->has_rows = true;
    }
    for (size_t i = 0; i < toc->n_owners; i++) {
        owners[i].at = n;
        n += MIN(owners[i].last - owners[i].first, 2 * toc->n) + 1;
    }
    struct wal_row *placed = n > 0 && n <= 2 * toc->n ? calloc(n, sizeof *placed) : NULL;
    if (placed == NULL) {
        free(owners);
        return false;
    }
    for (const struct wal_row *row = toc->rows; row < toc->rows + toc->n; row++) {
        struct wal_row *place = &placed[owners[row->owner].at + (row->index - owners[row->owner].first)];
        if (place->position == 0 || (row->position > place->position && !MUTANT(TOC_HAS_REPLACED))) {
            *place = *row;
        }
    }
    toc->n = 0;
    for (size_t i = 0; i < n; i++) {
        if (placed[i].position != 0) { /* no record is at the start of a file */
            toc->rows[toc->n++] = placed[i];
        }
    }
    free(placed);
    free(owners);
    return true;
}

/* Sort the entries by group and index. Of several with the same index, the last one counts. */
static void sort_rows(struct wal_toc *toc)
{
    size_t n = 0;

    if (toc->n == 0 || place_rows(toc)) {
        return;
    }
    qsort(toc->rows, toc->n, sizeof(toc->rows[0]), row_compare);
    for (size_t i = 0; i < toc->n; i++) {
        const struct wal_row *before = n == 0 ? NULL : &toc->rows[n - 1];
        bool replaces = before != NULL && before->owner == toc->rows[i].owner && before->index == toc->rows[i].index;
        if (replaces && MUTANT(TOC_HAS_REPLACED)) {
            continue;
        }
        toc->rows[replaces ? n - 1 : n++] = toc->rows[i];
    }
    toc->n = n;
}

static bool continues(const struct wal_row *before, const struct wal_row *row)
{
    return before->owner == row->owner && before->index + 1 == row->index && before->term == row->term &&
           before->kind == row->kind;
}

/* The file's bytes. NULL: out of memory. */
static uint8_t *encode(const struct toc_job *job, size_t *size)
{
    const struct wal_toc *toc = &job->toc;
    const struct wal_file *file = job->file;
    struct wal_disk_toc *header;
    struct wal_disk_span *span;
    struct wal_disk_place *places;
    uint32_t n_spans = 0;
    uint8_t *data;

    for (size_t i = 0; i < toc->n; i++) {
        n_spans += i == 0 || !continues(&toc->rows[i - 1], &toc->rows[i]);
    }
    *size = sizeof(*header) + n_spans * sizeof(*span) + toc->n * sizeof(*places);
    data = calloc(1, *size);
    if (data == NULL) {
        return NULL;
    }
    header = (struct wal_disk_toc *)(void *)data;
    span = (struct wal_disk_span *)(void *)(header + 1) - 1;
    places = (struct wal_disk_place *)(void *)(span + 1 + n_spans);
    for (size_t i = 0; i < toc->n; i++) {
        const struct wal_row *row = &toc->rows[i];
        const struct wal_owner *owner = &toc->owners[row->owner];
        if (i == 0 || !continues(row - 1, row)) {
            *++span = (struct wal_disk_span){.group = owner->group,
                                             .replica = owner->replica,
                                             .incarnation = owner->incarnation,
                                             .term = row->term,
                                             .first = row->index,
                                             .kind = row->kind};
        }
        span->n++;
        places[i] = (struct wal_disk_place){row->position, row->length};
    }
    *header = (struct wal_disk_toc){.magic = WAL_TOC_MAGIC,
                                    .salt = file->salt,
                                    .size = file->end > file->size ? file->end : file->size,
                                    .end_sequence = file->last.sequence,
                                    .end_crc = file->last.crc,
                                    .n_spans = n_spans,
                                    .scattered = file->scattered,
                                    .n_entries = (uint32_t)toc->n,
                                    .body_crc = crc32c(0, header + 1, *size - sizeof(*header))};
    header->crc = crc32c(0, header, offsetof(struct wal_disk_toc, crc));
    return data;
}

static void save_run(struct env_work *work)
{
    struct toc_job *job = container_of(container_of(work, struct wal_job, work), struct toc_job, job);
    const struct wal *wal = job->job.wal;
    char from[ENV_PATH_MAX];
    char to[ENV_PATH_MAX];
    struct iovec iov;

    sort_rows(&job->toc);
    iov.iov_base = encode(job, &iov.iov_len);
    if (iov.iov_base == NULL) {
        job->status = ERR_NOMEM;
        return;
    }
    (void)snprintf(from, sizeof(from), "%s/" WAL_TOC_TEMPORARY, wal->dir);
    wal_path(wal, "toc", job->file->sequence, to);
    job->status = wal_write_whole(wal, from, iov.iov_base, iov.iov_len, 0);
    free(iov.iov_base);
    if (job->status == 0) {
        job->status = env_path_rename(wal->env, from, to);
    }
    if (job->status == 0) {
        job->status = env_dir_sync(wal->env, wal->dir);
    }
}

static void save_complete(struct wal_job *base)
{
    struct toc_job *job = container_of(base, struct toc_job, job);
    struct wal *wal = base->wal;

    wal->toc_running = false;
    wal->reclaim_due = true;   /* there may be more to write */
    job->file->has_toc = true; /* also what is left of a failed attempt has to be deleted with the file */
    wal_file_unpin(wal, job->file);
    if (job->status != 0) {
        log_event(wal->env->logger, LOG_WARN, "wal_toc_failed", "shard=%u file=%llu error=%s", wal->params.shard,
                  (unsigned long long)job->file->sequence, err_name(job->status));
    }
}

static void save_destroy(struct wal_job *base)
{
    struct toc_job *job = container_of(base, struct toc_job, job);

    wal_toc_close(&job->toc);
    free(job);
}

void wal_toc_save(struct wal *wal, struct wal_file *file)
{
    struct toc_job *job;

    if (file->damages > 0) {
        wal_toc_close(&file->toc); /* each start reads it, to find the groups that the damage touches */
    }
    if (file->toc.n == 0 || wal->toc_running || wal_room_bytes(wal, WAL_FOR_RECORDS) < 0) {
        return;
    }
    job = calloc(1, sizeof(*job));
    if (job == NULL) {
        return; /* the tick tries again */
    }
    job->file = file;
    job->toc = file->toc;
    memset(&file->toc, 0, sizeof(file->toc));
    file->pins++;
    wal->toc_running = true;
    wal_job_start(wal, &job->job, save_run, save_complete, save_destroy);
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static bool span_allowed(const struct wal_disk_toc *header, const struct wal_disk_span *span,
                         const struct wal_disk_place *places)
{
    if (span->first == 0 || span->n > WAL_SEQUENCE_MAX - span->first || span->kind > UINT8_MAX) {
        return false;
    }
    for (uint32_t i = 0; i < span->n; i++) {
        if (places[i].length > ENTRY_PAYLOAD_MAX ||
            places[i].position + WAL_ENTRY_OVERHEAD + places[i].length > header->size) {
            return false;
        }
    }
    return true;
}

int wal_toc_check(struct wal_image *image, struct wal_toc_view *out)
{
    const uint8_t *data = wal_image_at(image, 0, image->size);
    struct wal_disk_toc *h = &out->header;
    uint64_t room = image->size - sizeof(*h);
    uint64_t n = 0;
    uint64_t size;

    memcpy(h, data, sizeof(*h));
    if (h->magic != WAL_TOC_MAGIC || h->crc != crc32c(0, h, offsetof(struct wal_disk_toc, crc))) {
        return ERR_CORRUPT;
    }
    size = (uint64_t)h->n_spans * sizeof(struct wal_disk_span) + (uint64_t)h->n_entries * sizeof(struct wal_disk_place);
    if (size > room || h->body_crc != crc32c(0, data + sizeof(*h), (size_t)size)) {
        return ERR_CORRUPT;
    }
    out->spans = (const struct wal_disk_span *)(const void *)(data + sizeof(*h));
    out->places = (const struct wal_disk_place *)(const void *)(out->spans + h->n_spans);
    for (uint32_t i = 0; i < h->n_spans; i++) {
        if (out->spans[i].n > h->n_entries - n || !span_allowed(h, &out->spans[i], out->places + n)) {
            return ERR_CORRUPT;
        }
        n += out->spans[i].n;
    }
    return n == h->n_entries ? 0 : ERR_CORRUPT;
}
