/* Reads entries from the files on a worker thread. Neighbouring entries are read in one piece. Those of log files point
 * into one buffer, which also holds the structs of small ones. Each run of a pack is decoded into a buffer of its own. */
#include <assert.h>
#include <stdalign.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/prefetch.h"
#include "raft/wal/wal_run.h"

#define PREFETCH_ENTRIES 16 /* how far a read of cached entries looks ahead */
#define SMALL_ENTRY_BYTES (6U << 10) /* see buffer_new() */

static_assert(BUF_DIRECT_ALIGN % ENV_DIRECT_ALIGN == 0, "buffers fit direct I/O");

/* ---- the job ----------------------------------------------------------------------------------------------------- */

/* Items [begin, end) of a job, read with one pread. */
struct run {
    uint32_t begin;
    uint32_t end;
    uint64_t from; /* in the file */
    uint64_t to;
};

static uint64_t item_end(const struct wal_item *item)
{
    return item->position + wal_item_read_bytes(item);
}

static struct run next_run(const struct wal_read_job *job, uint32_t begin)
{
    struct run run = {begin, begin + 1, job->items[begin].position, item_end(&job->items[begin])};

    while (run.end < job->n) {
        const struct wal_item *item = &job->items[run.end];
        bool follows = item->file == job->items[begin].file && item->position >= run.to &&
                       item->position - run.to <= WAL_READ_GAP_MAX && item_end(item) - run.from <= WAL_READ_RUN_MAX;
        if (!follows && !wal_items_share_run(item, item - 1)) {
            break;
        }
        run.to = MAX(run.to, item_end(item));
        run.end++;
    }
    return run;
}

/* Take entry @i, and those of the job that follow it in its run. */
static int take_packed(struct wal_read_job *job, uint32_t i, const uint8_t *at)
{
    const struct wal_item *item = &job->items[i];
    struct wal_disk_run run;
    uint32_t end = i + 1;

    while (end < job->n && wal_items_share_run(item, &job->items[end])) {
        end++;
    }
    int rv = wal_run_decode(job->codec, at, wal_item_read_bytes(item), job->files[i]->seed, job->job.wal->params.pool,
                            job->first + i, end - i, job->entries + i);
    if (rv != 0) {
        return rv;
    }
    memcpy(&run, at + sizeof(struct wal_disk_record), sizeof(run));
    job->decoded_bytes += run.plain_bytes;
    for (; i < end; i++) {
        const struct entry *entry = job->entries[i];
        uint32_t length = job->items[i].length;
        if (entry->group != job->group || entry->term != job->items[i].term || entry->length != length) {
            return ERR_CORRUPT;
        }
    }
    return 0;
}

/* Take one entry from the bytes read. If a checksum fails, or it is not the entry that the index names, it is
 * corrupt. */
static int take_entry(struct wal_read_job *job, uint32_t i, struct buf *buf, const uint8_t *at)
{
    const struct wal_item *item = &job->items[i];
    struct wal_disk_record record;
    struct entry *entry;
    int rv;

    if (item->run_entries > 0) {
        return job->entries[i] != NULL ? 0 : take_packed(job, i, at);
    }
    rv = wal_record_check(at, WAL_ENTRY_OVERHEAD + item->length, job->files[i]->seed, &record);
    if (rv != 0 || !wal_kind_has_entry(record.kind) || record.group != job->group ||
        record.length != ENTRY_HEADER_SIZE + (uint32_t)item->length) {
        return ERR_CORRUPT;
    }
    if (job->structs != NULL) {
        entry = &job->structs[i];
        rv = entry_decode_in_buf(at + sizeof(record), buf, at + WAL_ENTRY_OVERHEAD, entry);
    } else {
        rv = entry_decode(at + sizeof(record), buf, at + WAL_ENTRY_OVERHEAD, &entry);
    }
    if (rv != 0) {
        return rv == ERR_NOMEM ? rv : ERR_CORRUPT;
    }
    if (entry->group != job->group || entry->index != job->first + i || entry->term != item->term ||
        entry->length != (uint32_t)item->length) {
        entry_release(entry);
        return ERR_CORRUPT;
    }
    job->entries[i] = entry;
    return 0;
}

static uint64_t block_start(uint64_t position)
{
    return position / ENV_DIRECT_ALIGN * ENV_DIRECT_ALIGN;
}

/* How the entries of a job lie in the files. */
struct layout {
    uint32_t runs;
    size_t longest;     /* run */
    size_t entry_bytes; /* of the records that are wanted */
    size_t run_bytes;   /* ... with the gaps inside runs */
    size_t block_bytes; /* ... and with each run extended to whole blocks */
};

static struct layout layout_of(const struct wal_read_job *job)
{
    struct layout layout = {0};

    for (uint32_t i = 0; i < job->n; layout.runs++) {
        struct run run = next_run(job, i);
        size_t size = (size_t)wal_round_up(run.to - run.from, WAL_RECORD_ALIGN);
        layout.longest = size > layout.longest ? size : layout.longest;
        layout.run_bytes += size;
        layout.block_bytes += (size_t)(wal_round_up(run.to, ENV_DIRECT_ALIGN) - block_start(run.from));
        for (; i < run.end; i++) {
            layout.entry_bytes += (size_t)wal_round_up(wal_item_bytes(&job->items[i]), WAL_RECORD_ALIGN);
        }
    }
    return layout;
}

uint64_t wal_read_job_cost(const struct wal_read_job *job)
{
    struct layout layout = layout_of(job);

    return job->image != NULL ? 0 : MAX(layout.run_bytes, layout.runs * wal_long_run_bytes(job->job.wal));
}

/* A buffer for @bytes of the files. Allocating and freeing many small entries one by one would cost as much as checking
 * them, so their structs follow these bytes. Those of large ones do not, since they could double the buffer's size. */
static struct buf *buffer_new(struct wal_read_job *job, const struct layout *layout, size_t bytes, bool is_direct)
{
    struct buf_pool *pool = job->job.wal->params.pool;
    bool has_structs = job->items[job->n - 1].run_entries == 0 && layout->entry_bytes / job->n < SMALL_ENTRY_BYTES;
    size_t size = bytes + (has_structs ? job->n * sizeof(struct entry) : 0);
    struct buf *buf = is_direct ? buf_new_direct(pool, size) : buf_new(pool, size);

    assert(bytes % alignof(struct entry) == 0);
    job->structs = buf != NULL && has_structs ? (struct entry *)(void *)(buf->data + bytes) : NULL;
    return buf;
}

/* Read a run to @at. With @scratch it is read there, and only its entries are copied to @at. Moves @at on. */
static int read_short_run(struct wal_read_job *job, const struct run *run, struct buf *buf, uint8_t **at,
                          const struct buf *scratch)
{
    uint8_t *to = scratch != NULL ? scratch->data : *at;
    size_t size = (size_t)(run->to - run->from);
    size_t n = 0;
    struct env_file *handle;
    int rv = wal_file_borrow(job->job.wal, job->files[run->begin], &handle);

    if (rv == 0) {
        rv = env_file_read(job->job.wal->env, handle, to, size, run->from, &n);
        wal_file_return(job->job.wal, job->files[run->begin], handle);
    }
    if (rv == 0 && n < size) {
        rv = ERR_CORRUPT;
    }
    for (uint32_t i = run->begin; i < run->end && rv == 0; i++) {
        const struct wal_item *item = &job->items[i];
        const uint8_t *record = to + (item->position - run->from);
        if (scratch != NULL && item->run_entries == 0) {
            record = memcpy(*at, record, WAL_ENTRY_OVERHEAD + item->length);
            *at += wal_entry_size(item->length);
        }
        rv = take_entry(job, i, buf, record);
    }
    if (scratch == NULL) {
        *at += wal_round_up(size, WAL_RECORD_ALIGN);
    }
    return rv;
}

/* One run after the other through the page cache, where the readers of other groups find what lies in between. If that
 * is most of the bytes, the entries must not keep it in memory. */
static int read_one_by_one(struct wal_read_job *job, const struct layout *layout)
{
    struct buf_pool *pool = job->job.wal->params.pool;
    bool sparse = layout->run_bytes / 2 > layout->entry_bytes;
    struct buf *buf = buffer_new(job, layout, sparse ? layout->entry_bytes : layout->run_bytes, false);
    struct buf *scratch = sparse ? buf_new(pool, layout->longest) : NULL;
    uint8_t *at = buf == NULL ? NULL : buf->data;
    int rv = buf == NULL || (sparse && scratch == NULL) ? ERR_NOMEM : 0;

    for (uint32_t i = 0; i < job->n && rv == 0;) {
        struct run run = next_run(job, i);
        rv = read_short_run(job, &run, buf, &at, scratch);
        i = run.end;
    }
    buf_release(scratch);
    buf_release(buf);
    return rv;
}

/* Without a second handle, for example when descriptors are short, the page cache does the job too. */
static int read_pieces(struct wal_read_job *job, const struct wal_file *file, struct env_piece *pieces, size_t n)
{
    struct wal *wal = job->job.wal;
    struct env_file *handle;
    char path[ENV_PATH_MAX];
    int rv = 0;

    wal_file_path(wal, file, path);
    if (!job->direct || env_file_open(wal->env, path, ENV_OPEN_READ | ENV_OPEN_DIRECT, &handle) != 0) {
        rv = wal_file_borrow(wal, file, &handle);
    }
    if (rv == 0) {
        rv = env_file_read_pieces(wal->env, handle, pieces, n);
        wal_file_return(wal, file, handle);
    }
    return rv;
}

/* Read runs of one file together, from item *next on, to the aligned address @at. Moves both on. */
static int read_file_runs(struct wal_read_job *job, uint32_t *next, struct buf *buf, uint8_t **at)
{
    const struct wal_file *file = job->files[*next];
    struct env_piece pieces[ENV_PIECES_MAX];
    struct run runs[ENV_PIECES_MAX];
    size_t n = 0;

    do {
        runs[n] = next_run(job, *next);
        uint64_t from = block_start(runs[n].from);
        pieces[n] = (struct env_piece){
            .data = *at, .size = (size_t)(wal_round_up(runs[n].to, ENV_DIRECT_ALIGN) - from), .offset = from};
        *at += pieces[n].size;
        *next = runs[n++].end;
    } while (n < ENV_PIECES_MAX && *next < job->n && job->files[*next] == file);
    uint64_t begun_ns = env_now_ns(job->job.wal->env);
    int rv = read_pieces(job, file, pieces, n);
    job->long_ns += env_now_ns(job->job.wal->env) - begun_ns;
    for (size_t k = 0; k < n && rv == 0; k++) {
        if (pieces[k].offset + pieces[k].n < runs[k].to) {
            return ERR_CORRUPT;
        }
        for (uint32_t i = runs[k].begin; i < runs[k].end && rv == 0; i++) {
            rv = take_entry(job, i, buf, (uint8_t *)pieces[k].data + (job->items[i].position - pieces[k].offset));
        }
    }
    return rv;
}

/* The disk gets many requests at once, and reads nothing but these. */
static int read_together(struct wal_read_job *job, const struct layout *layout)
{
    struct buf *buf = buffer_new(job, layout, layout->block_bytes, true);
    int rv = 0;

    if (buf == NULL) {
        return ERR_NOMEM;
    }
    uint8_t *at = buf->data;
    for (uint32_t i = 0; i < job->n && rv == 0;) {
        rv = read_file_runs(job, &i, buf, &at);
    }
    buf_release(buf);
    return rv;
}

static int read_from_image(struct wal_read_job *job)
{
    int rv = 0;

    for (uint32_t i = 0; i < job->n && rv == 0; i++) {
        assert(item_end(&job->items[i]) <= job->image->capacity);
        rv = take_entry(job, i, job->image, job->image->data + job->items[i].position);
    }
    return rv;
}

static void read_run_all(struct env_work *work)
{
    struct wal_read_job *job = container_of(container_of(work, struct wal_job, work), struct wal_read_job, job);
    struct layout layout = layout_of(job);
    bool fills_blocks = layout.block_bytes / 2 <= layout.entry_bytes || job->items[0].run_entries > 0;
    struct wal_codec codec = {0};

    job->codec = &codec;
    atomic_store_explicit(&job->begun_ms, env_now_ms(job->job.wal->env), memory_order_relaxed);
    if (job->image != NULL) {
        job->status = read_from_image(job);
    } else if (job->consumer && (fills_blocks || job->job.wal->params.tuning.small_pages)) {
        job->status = read_together(job, &layout);
    } else {
        job->direct = false;
        job->status = read_one_by_one(job, &layout);
    }
    job->codec = NULL;
    wal_codec_close(&codec);
}

static void read_complete(struct wal_job *base)
{
    struct wal_read_job *job = container_of(base, struct wal_read_job, job);

    for (uint32_t i = 0; i < job->n; i++) {
        wal_file_unpin(base->wal, job->files[i]);
    }
    for (uint32_t i = 0; i < job->n && job->image == NULL;) {
        struct run run = next_run(job, i);
        base->wal->stats.disk_reads++;
        base->wal->stats.disk_read_bytes += run.to - run.from;
        i = run.end;
    }
    base->wal->stats.direct_reads += job->direct;
    base->wal->stats.decoded_bytes += job->decoded_bytes;
    wal_reread_note_read(job);
    job->done(job);
}

static void read_destroy(struct wal_job *base)
{
    struct wal_read_job *job = container_of(base, struct wal_read_job, job);

    if (job->entries != NULL) {
        for (uint32_t i = 0; i < job->n; i++) {
            entry_release(job->entries[i]);
        }
    }
    free(job->entries);
    free(job->items);
    free(job->files);
    free(job);
}

int wal_read_job_new(struct wal *wal, const struct wal_group *g, uint64_t first, uint32_t n, struct wal_read_job **out)
{
    struct wal_read_job *job = calloc(1, sizeof(*job));

    if (job == NULL) {
        return ERR_NOMEM;
    }
    job->items = calloc(n, sizeof(job->items[0]));
    job->files = calloc(n, sizeof(struct wal_file *));
    job->entries = calloc(n, sizeof(struct entry *));
    if (job->items == NULL || job->files == NULL || job->entries == NULL) {
        read_destroy(&job->job);
        return ERR_NOMEM;
    }
    job->job.wal = wal;
    job->group = g->group;
    job->first = first;
    job->n = n;
    for (uint32_t i = 0; i < n; i++) {
        job->items[i] = *wal_index_at(&g->index, first + i);
        assert(job->items[i].file < WAL_AT_PAGE);
        job->files[i] = wal->slots[job->items[i].file];
        job->files[i]->pins++;
    }
    *out = job;
    return 0;
}

void wal_read_job_start(struct wal_read_job *job)
{
    wal_job_start(job->job.wal, &job->job, read_run_all, read_complete, read_destroy);
}

uint64_t wal_read_ms(const struct wal *wal)
{
    uint64_t oldest_ms = UINT64_MAX;

    list_for_each (pos, &wal->job_list) {
        struct wal_job *base = list_entry(pos, struct wal_job, link);
        if (base->complete == read_complete) {
            uint64_t begun_ms = container_of(base, struct wal_read_job, job)->begun_ms;
            oldest_ms = begun_ms != 0 && begun_ms < oldest_ms ? begun_ms : oldest_ms;
        }
    }
    uint64_t now_ms = env_now_ms(wal->env);

    return now_ms > oldest_ms ? now_ms - oldest_ms : 0;
}

void wal_read_job_start_for(struct wal_read_job *job, struct wal_group *g, const struct wal_read *read)
{
    struct wal *wal = job->job.wal;

    job->consumer = read->consumer;
    if (read->consumer) {
        wal_reread_plan(g, job);
    }
    wal->stats.cache_misses++;
    wal_read_job_start(job);
}

/* ---- wal_read ---------------------------------------------------------------------------------------------------- */

/* Stored in wal_read.impl while a failed read waits for the end of the turn, or a read for a page of the index. */
struct read_impl {
    struct list link;
    struct wal_read *read;
    int status;
    struct wal_group *group;
    uint64_t term; /* of the first entry */
};
static_assert(sizeof(struct read_impl) <= sizeof(((struct wal_read *)0)->impl), "wal_read.impl is too small");

static bool answer_later(struct wal *wal, struct wal_read *read, int status)
{
    struct read_impl *impl = (struct read_impl *)(void *)read->impl;

    impl->read = read;
    impl->status = status;
    list_push_back(&wal->unfounded, &impl->link);
    env_wake(wal->env);
    return false;
}

void wal_read_answer_unfounded(struct wal *wal)
{
    struct list now;
    struct list *node;

    list_init(&now);
    list_splice_back(&now, &wal->unfounded);
    while ((node = list_pop_front(&now)) != NULL) {
        struct read_impl *impl = list_entry(node, struct read_impl, link);
        impl->read->done(impl->read, impl->status);
    }
}

static void read_answered(struct wal_read_job *job)
{
    struct wal_read *read = job->data;

    if (job->status == 0) {
        read->entries = job->entries;
        read->n = job->n;
        job->entries = NULL;
    }
    read->done(read, job->status);
}

static bool read_cached(struct wal_group *g, struct wal_read *read)
{
    uint64_t bytes = 0;
    uint32_t n = 0;

    while (n < read->n_max && read->first + n <= g->index.last) {
        prefetch(wal_cached(g, read->first + n + PREFETCH_ENTRIES), sizeof(struct entry));
        bytes += wal_cached(g, read->first + n)->length;
        if (n > 0 && bytes > read->bytes_max) {
            break;
        }
        n++;
    }
    read->entries = malloc(n * sizeof(struct entry *));
    if (read->entries == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < n; i++) {
        read->entries[i] = entry_acquire(wal_recent_at(&g->recent, g->index.last, read->first + i));
    }
    read->n = n;
    return true;
}

static void page_loaded(void *data, int status)
{
    struct read_impl *impl = data;
    struct wal_read *read = impl->read;

    if (status == 0 && wal_group_term(impl->group, read->first) != impl->term) {
        status = ERR_NOT_FOUND;
    }
    if (status != 0 || wal_read_again(impl->group->index.wal, read, WAL_READ_SHARED)) {
        read->done(read, status);
    }
}

static bool read_page_first(struct wal *wal, struct wal_group *g, struct wal_read *read)
{
    struct read_impl *impl = (struct read_impl *)(void *)read->impl;

    *impl = (struct read_impl){.read = read, .group = g, .term = wal_group_term(g, read->first)};
    return wal_page_load(g, read->first, page_loaded, impl) == 0 ? false : answer_later(wal, read, ERR_NOMEM);
}

uint32_t wal_read_extent(const struct wal_group *g, uint64_t first, uint32_t n_max, uint32_t bytes_max, uint64_t *bytes)
{
    uint32_t n = 0;

    *bytes = 0;
    while (n < n_max && first + n <= g->index.last && first + n < g->recent.first) {
        const struct wal_item *item = wal_index_at(&g->index, first + n);
        if (item->file == WAL_AT_PAGE || (n > 0 && *bytes + item->length > bytes_max)) {
            break;
        }
        *bytes += item->length;
        n++;
    }
    return n;
}

uint32_t wal_read_rest_of_run(const struct wal_group *g, uint64_t first, uint32_t n)
{
    struct wal_item last = *wal_index_at(&g->index, first + n - 1);
    uint64_t end = first + n;

    while (end <= g->index.last && end < g->recent.first && wal_items_share_run(&last, wal_index_at(&g->index, end))) {
        end++;
    }
    return (uint32_t)(end - first - n);
}

static bool read_group(struct wal *wal, struct wal_group *g, struct wal_read *read, enum wal_read_mode mode)
{
    struct wal_read_job *job;
    uint64_t bytes;

    read->entries = NULL;
    read->n = 0;
    if (g == NULL || wal_index_at(&g->index, read->first) == NULL) {
        return answer_later(wal, read, ERR_NOT_FOUND);
    }
    if (g->follows) {
        g->read_until_ms = env_now_ms(wal->env) + WAL_CACHE_READER_MS;
    }
    if (wal_recent_at(&g->recent, g->index.last, read->first) != NULL) {
        return read_cached(g, read) ? true : answer_later(wal, read, ERR_NOMEM);
    }
    if (read->consumer && mode == WAL_READ_SHARED) {
        enum wal_lookup found = wal_read_cache_lookup(wal, g, read);
        if (found != WAL_LOOKUP_MISS) {
            return found == WAL_LOOKUP_HIT;
        }
    }
    uint32_t n = wal_read_extent(g, read->first, read->n_max, read->bytes_max, &bytes);
    if (n == 0) {
        return read_page_first(wal, g, read);
    }
    if (wal_read_job_new(wal, g, read->first, n, &job) != 0) {
        return answer_later(wal, read, ERR_NOMEM);
    }
    job->data = read;
    job->done = read_answered;
    wal_read_job_start_for(job, g, read);
    wal_read_ahead(wal, g, read->first + n, read);
    return false;
}

bool wal_read_again(struct wal *wal, struct wal_read *read, enum wal_read_mode mode)
{
    return read_group(wal, wal_group_find(wal, read->group), read, mode);
}

bool wal_read(struct wal *wal, struct wal_read *read)
{
    struct wal_group *g = wal_group_find(wal, read->group);

    assert(read->n_max > 0 && read->n_max <= (read->consumer ? WAL_CONSUMER_ENTRIES_MAX : WAL_READ_ENTRIES_MAX));
    if (g != NULL && read->consumer && read->first < g->recent.first) {
        wal_read_cache_note(wal, g, read);
    }
    return read_group(wal, g, read, WAL_READ_SHARED);
}
