/* Pages of the index that are on disk: reads them when they are needed, and lets them leave the memory again.
 * wal_place.c writes them. */
#include <stdlib.h>

#include "proto/base/crc32c.h"
#include "raft/wal/wal_internal.h"

/* The read of a page: for the index of @group, or else because the entries [first, last] have died. */
struct page_read {
    struct wal_job job; /* while it waits, job.link is in wal_paging.dying */
    struct wal_page_place place;
    struct wal_group *group;
    uint64_t first;
    uint64_t last;
    void (*done)(void *data, int status);
    void *data;
    uint8_t *bytes;
    bool damaged; /* the first copy */
    int status;
};

/* ---- in and out of memory ---------------------------------------------------------------------------------------- */

static void loaded_add(struct wal *wal, struct wal_page *page)
{
    list_push_back(&wal->paging.loaded, &page->link);
    wal->paging.n_loaded++;
}

static void loaded_remove(struct wal *wal, struct wal_page *page)
{
    assert(wal->paging.n_loaded > 0 && !list_empty(&page->link));
    list_remove(&page->link);
    wal->paging.n_loaded--;
}

static void unplaced_add(struct wal *wal, struct wal_page *page)
{
    list_push_back(&wal->paging.unplaced, &page->link);
    wal->paging.n_unplaced++;
}

static void unplaced_remove(struct wal *wal, struct wal_page *page)
{
    if (!list_empty(&page->link)) {
        list_remove(&page->link);
        wal->paging.n_unplaced--;
    }
}

struct wal_page *wal_page_new(void)
{
    struct wal_page *page = calloc(1, sizeof(*page));

    if (page != NULL) {
        page->file_min = UINT64_MAX;
        list_init(&page->link);
    }
    return page;
}

void wal_page_add(struct wal_index *index, uint64_t i, struct wal_page *page)
{
    *wal_index_page(index, i) = page;
    page->index = index;
    page->last = wal_page_last(index->wal, i);
    if (page->place.file == NULL) {
        unplaced_add(index->wal, page);
    }
}

void wal_page_placed(struct wal *wal, struct wal_page *page)
{
    assert(!wal->paging.saving);
    page->place.file->refs++;
    unplaced_remove(wal, page);
    if (page->chunks != NULL) {
        loaded_add(wal, page);
    }
}

void wal_page_unplace(struct wal *wal, struct wal_page *page)
{
    if (page->place.file == NULL) {
        return;
    }
    if (page->chunks != NULL) {
        loaded_remove(wal, page);
        unplaced_add(wal, page);
    }
    assert(page->place.file->refs > 0);
    page->place.file->refs--;
    page->place.file = NULL;
    page->loading = false;
}

void wal_page_free(struct wal *wal, struct wal_page *page)
{
    if (page == NULL) {
        return;
    }
    wal_page_unplace(wal, page);
    unplaced_remove(wal, page);
    wal_chunks_free(wal, page->chunks);
    if (page->index != NULL) {
        page->index->saved_bytes -= page->saved_bytes;
    }
    page->index = NULL;
    if (wal->paging.saving) {
        list_push_back(&wal->paging.freed, &page->link);
    } else {
        free(page->terms);
        free(page);
    }
}

int wal_page_unpack(struct wal *wal, const uint8_t *bytes, size_t size, struct wal_chunk **out)
{
    struct wal_chunk *chunks = calloc(WAL_PAGE_CHUNKS, sizeof(*chunks));
    int rv = chunks == NULL ? ERR_NOMEM : 0;
    struct cursor c;

    cursor_init(&c, bytes, size);
    for (uint32_t i = 0; i < WAL_PAGE_CHUNKS && rv == 0; i++) {
        rv = wal_chunk_read(wal, &c, &chunks[i]);
    }
    if (rv != 0) {
        wal_chunks_free(wal, chunks);
        return rv;
    }
    *out = chunks;
    return 0;
}

void wal_pages_evict(struct wal *wal, uint32_t n_kept)
{
    while (wal->paging.n_loaded > n_kept) {
        struct wal_page *page = list_entry(wal->paging.loaded.next, struct wal_page, link);
        if (page->place.file->stale) {
            wal_page_unplace(wal, page);
            continue;
        }
        if (!page->place.file->durable) {
            return;
        }
        loaded_remove(wal, page);
        wal_chunks_free(wal, page->chunks);
        page->chunks = NULL;
    }
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static int read_copy(struct env *env, struct env_file *file, const struct page_read *read, uint64_t at)
{
    size_t n;
    int rv = env_file_read(env, file, read->bytes, read->place.row.size, at + read->place.row.position, &n);

    return rv == 0 && (n != read->place.row.size || crc32c(0, read->bytes, n) != read->place.row.crc) ? ERR_CORRUPT : rv;
}

static void read_run(struct env_work *work)
{
    struct page_read *read = container_of(work, struct page_read, job.work);
    struct env *env = read->job.wal->env;
    char path[ENV_PATH_MAX];
    struct env_file *file;

    wal_path(read->job.wal, "pages", read->place.file->sequence, path);
    read->bytes = malloc(read->place.row.size);
    read->status = read->bytes == NULL ? ERR_NOMEM : env_file_open(env, path, ENV_OPEN_READ, &file);
    if (read->status != 0) {
        read->status = read->status == ERR_NOT_FOUND ? ERR_CORRUPT : ERR_NOMEM; /* also: no file descriptor */
        return;
    }
    read->status = ERR_IO;
    for (uint32_t i = 0; i < WAL_PAGE_TRIES && read->status != 0; i++) {
        read->status = read_copy(env, file, read, i % 2 == 0 ? 0 : read->place.file->copy_at);
        read->damaged = i > 0;
    }
    env_file_close(env, file);
}

/* Nothing is lost with a page, because the files of the log say the same. But only a start reads those. */
static int unreadable(struct wal *wal, int status)
{
    if (wal->current == NULL) {
        wal->paging.unreadable = true; /* recovery begins again, without the saved index */
        return status;
    }
    if (status == ERR_NOMEM) {
        wal_fatal_nomem(wal);
    }
    wal_save_delete(wal);
    env_fatal(wal->env, "shard log: both copies of a page of the index are unreadable; the next start makes it again");
}

/* Errors: ERR_NOMEM; in recovery also others. */
static int take_chunks(struct page_read *read, struct wal_chunk **out)
{
    struct wal *wal = read->job.wal;
    int rv = read->status != 0 ? read->status : wal_page_unpack(wal, read->bytes, read->place.row.size, out);

    free(read->bytes);
    read->bytes = NULL;
    wal->stats.pages_read++;
    if (read->damaged && !read->place.file->stale) {
        log_event(wal->env->logger, LOG_WARN, "wal_page_damaged", "shard=%u file=%llu", wal->params.shard,
                  (unsigned long long)read->place.file->sequence);
        read->place.file->stale = true;
    }
    return rv == 0 || rv == ERR_NOMEM ? rv : unreadable(wal, rv);
}

static int take_page(struct page_read *read, struct wal_page *page)
{
    int rv = take_chunks(read, &page->chunks);

    if (rv == 0) {
        loaded_add(read->job.wal, page);
    }
    return rv;
}

int wal_page_need(struct wal *wal, struct wal_page *page)
{
    struct page_read read;
    int rv;

    if (page->chunks != NULL) {
        return 0;
    }
    read = (struct page_read){.job.wal = wal, .place = page->place};
    read_run(&read.job.work);
    rv = take_page(&read, page);
    return rv == 0 ? 0 : unreadable(wal, rv);
}

static struct page_read *read_new(struct wal *wal, const struct wal_page *page, uint64_t first, uint64_t last)
{
    struct page_read *read = malloc(sizeof(*read));

    if (read != NULL) {
        *read = (struct page_read){.job.wal = wal, .place = page->place, .first = first, .last = last};
        read->place.file->refs++;
    }
    return read;
}

static void read_destroy(struct wal_job *job)
{
    struct page_read *read = container_of(job, struct page_read, job);

    assert(read->place.file->refs > 0);
    read->place.file->refs--;
    if (read->group != NULL) {
        wal_group_unref(read->group);
    }
    free(read->bytes);
    free(read);
}

/* The page may be gone by now, or be another one. */
static void load_complete(struct wal_job *job)
{
    struct page_read *read = container_of(job, struct page_read, job);
    const struct wal_index *index = &read->group->index;
    struct wal_page *page = wal_index_at(index, read->last) == NULL ? NULL : *wal_index_page(index, read->last);
    int rv = 0;

    if (page != NULL && page->place.file == read->place.file && page->place.row.position == read->place.row.position) {
        page->loading = false;
        rv = page->chunks == NULL ? take_page(read, page) : 0;
    }
    if (read->done != NULL) {
        read->done(read->data, rv);
    }
}

int wal_page_load(struct wal_group *g, uint64_t i, void (*done)(void *data, int status), void *data)
{
    struct wal *wal = g->index.wal;
    struct wal_page *page = *wal_index_page(&g->index, i);
    struct page_read *read;

    if (page->loading && done == NULL) {
        return 0;
    }
    read = read_new(wal, page, i, wal_page_last(wal, i));
    if (read == NULL) {
        return ERR_NOMEM;
    }
    read->group = g;
    read->done = done;
    read->data = data;
    page->loading = true;
    wal_group_ref(g);
    wal_job_start(wal, &read->job, read_run, load_complete, read_destroy);
    return 0;
}

/* ---- entries that die while their page is on disk ---------------------------------------------------------------- */

void wal_page_dies(struct wal *wal, const struct wal_page *page, uint64_t first, uint64_t last)
{
    struct page_read *read = read_new(wal, page, first, last);

    if (read == NULL) {
        (void)unreadable(wal, ERR_NOMEM);
        return;
    }
    list_push_back(&wal->paging.dying, &read->job.link);
    wal->paging.n_dying++;
}

static int bury(struct page_read *read)
{
    struct wal *wal = read->job.wal;
    struct wal_chunk *chunks = NULL;
    int rv = take_chunks(read, &chunks);

    assert(wal->paging.n_dying > 0);
    wal->paging.n_dying--;
    for (uint64_t i = read->first; rv == 0 && i <= read->last; i++) {
        wal_item_dead(wal, wal_chunks_at(wal, chunks, i));
    }
    wal_chunks_free(wal, chunks);
    return rv;
}

static void bury_complete(struct wal_job *job)
{
    struct page_read *read = container_of(job, struct page_read, job);

    job->wal->paging.n_burying--;
    if (bury(read) != 0) { /* try again */
        wal_page_dies(job->wal, &(struct wal_page){.place = read->place}, read->first, read->last);
    }
}

static struct page_read *next_dying(struct wal *wal)
{
    struct list *node = list_pop_front(&wal->paging.dying);

    return node == NULL ? NULL : list_entry(node, struct page_read, job.link);
}

void wal_pages_bury(struct wal *wal)
{
    struct page_read *read;

    while ((read = next_dying(wal)) != NULL) {
        read_run(&read->job.work);
        if (bury(read) != 0) {
            wal->paging.unreadable = true;
        }
        read_destroy(&read->job);
    }
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

void wal_paging_turn(struct wal *wal)
{
    struct page_read *read;

    while (!wal->closing && wal->paging.n_burying < WAL_PAGE_READS_MAX && (read = next_dying(wal)) != NULL) {
        wal->paging.n_burying++;
        wal_job_start(wal, &read->job, read_run, bury_complete, read_destroy);
    }
    wal_pages_evict(wal, wal->params.tuning.small_pages ? WAL_SMALL_PAGES_LOADED : WAL_PAGES_LOADED_MAX);
}

void wal_paging_init(struct wal *wal)
{
    struct wal_paging *paging = &wal->paging;

    paging->chunk_shift = wal->params.tuning.small_pages ? 1 : (unsigned)__builtin_ctz(WAL_CHUNK_ITEMS);
    paging->page_shift = paging->chunk_shift + (unsigned)__builtin_ctz(WAL_PAGE_CHUNKS);
    list_init(&paging->files);
    list_init(&paging->loaded);
    list_init(&paging->unplaced);
    list_init(&paging->freed);
    list_init(&paging->dying);
}

void wal_paging_close(struct wal *wal)
{
    struct page_read *read;
    struct list *node;

    wal_place_close(wal);
    while ((read = next_dying(wal)) != NULL) {
        read_destroy(&read->job);
    }
    while ((node = list_pop_front(&wal->paging.files)) != NULL) {
        free(list_entry(node, struct wal_page_file, link));
    }
}
