/* Gives the full pages of the index a place in a file of pages, so that they can leave the memory. The file counts at a
 * start only once the saved index names it (wal_save.c). A page that changes loses its place, also between two steps.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/crc32c.h"
#include "raft/wal/wal_internal.h"

struct wal_placing {
    struct wal_job job;
    struct wal_page_file *file;
    struct wal_bytes bytes;
    uint32_t n_unseen; /* pages at the front of wal_paging.unplaced */
    int status;
};

uint32_t wal_page_pack(const struct wal_page *page, uint8_t out[WAL_PACKED_PAGE_MAX])
{
    const struct wal_paging *paging = &page->index->wal->paging;
    uint64_t begin = page->last >> paging->page_shift << paging->page_shift;
    struct writer w;

    writer_init(&w, out, (size_t)WAL_PACKED_PAGE_MAX);
    for (uint32_t i = 0; i < WAL_PAGE_CHUNKS; i++) {
        wal_chunk_write(&w, page->index, &page->chunks[i], begin + (i << paging->chunk_shift));
    }
    return (uint32_t)w.position;
}

/* Find what is known of a full page without reading it. False: its entries are not all in closed files. */
static bool describe(const struct wal *wal, struct wal_page *page)
{
    uint64_t first = MAX(page->index->first, page->last >> wal->paging.page_shift << wal->paging.page_shift);
    struct wal_disk_page row = {.file_min = UINT64_MAX, .file_max = page->file_max};
    struct wal_term_run terms[WAL_PAGE_CHUNKS * WAL_CHUNK_ITEMS];
    uint64_t bytes = 0;

    assert(first <= page->last);
    for (uint64_t i = first; i <= page->last; i++) {
        const struct wal_item *item = wal_index_at(page->index, i);
        if (!wal_item_is_closed(wal, item)) {
            return false;
        }
        row.file_min = MIN(row.file_min, wal->slots[item->file]->sequence);
        row.n_terms += row.n_terms == 0 || terms[row.n_terms - 1].term != item->term;
        terms[row.n_terms - 1] = (struct wal_term_run){item->term, i};
        row.has_change |= item->kind == ENTRY_CHANGE;
        bytes += item->length;
    }
    free(page->terms);
    page->terms = malloc(row.n_terms * sizeof(*terms));
    if (page->terms == NULL) {
        return false;
    }
    memcpy(page->terms, terms, row.n_terms * sizeof(*terms));
    row.length = (uint32_t)(bytes / (page->last - first + 1));
    row.saved = (uint32_t)((uint64_t)MAX(page->saved_bytes, 0) / (page->last - first + 1));
    page->file_min = row.file_min;
    page->place.row = row;
    return true;
}

static void place(struct wal *wal, struct wal_placing *placing, struct wal_page *page)
{
    struct wal_disk_page *row = &page->place.row;
    uint8_t packed[WAL_PACKED_PAGE_MAX];

    if (placing->bytes.size > WAL_PAGE_FILE_MAX || !describe(wal, page)) {
        return;
    }
    row->file = placing->file->sequence;
    row->position = (uint32_t)placing->bytes.size;
    row->size = wal_page_pack(page, packed);
    row->crc = crc32c(0, packed, row->size);
    wal_bytes_put(&placing->bytes, packed, row->size);
    if (!placing->bytes.has_failed) {
        page->place.file = placing->file;
        placing->file->pages++;
        wal_page_placed(wal, page);
    }
}

/* Returns whether it has seen all pages. */
static bool place_some(struct wal *wal, struct wal_placing *placing, uint32_t n_max)
{
    struct wal_paging *paging = &wal->paging;

    placing->n_unseen = MIN(placing->n_unseen, paging->n_unplaced);
    for (uint32_t n = 0; n < n_max && placing->n_unseen > 0; placing->n_unseen--) {
        struct wal_page *page = list_entry(list_pop_front(&paging->unplaced), struct wal_page, link);
        list_push_back(&paging->unplaced, &page->link);
        if (page->last <= page->index->last) {
            place(wal, placing, page);
            n++;
        }
    }
    placing->file->copy_at = (uint32_t)wal_round_up(placing->bytes.size, WAL_BLOCK_SIZE);
    paging->n_left = paging->n_unplaced;
    return placing->n_unseen == 0;
}

static void leave_stale_files(struct wal *wal)
{
    list_for_each_safe (node, &wal->paging.loaded) {
        struct wal_page *page = list_entry(node, struct wal_page, link);
        if (page->place.file->stale) {
            wal_page_unplace(wal, page);
        }
    }
}

/* NULL: out of memory. */
static struct wal_placing *placing_new(struct wal *wal, uint64_t sequence)
{
    struct wal_placing *placing = malloc(sizeof(*placing));
    struct wal_page_file *file = calloc(1, sizeof(*file));

    assert(sequence > wal->paging.placed_sequence);
    wal->paging.placed_sequence = sequence;
    if (placing == NULL || file == NULL) {
        free(placing);
        free(file);
        return NULL;
    }
    leave_stale_files(wal);
    file->sequence = sequence;
    list_push_back(&wal->paging.files, &file->link);
    *placing = (struct wal_placing){.job.wal = wal, .file = file, .n_unseen = wal->paging.n_unplaced};
    return placing;
}

static void write_run(struct env_work *work)
{
    struct wal_placing *p = container_of(work, struct wal_placing, job.work);
    char path[ENV_PATH_MAX];

    wal_path(p->job.wal, "pages", p->file->sequence, path);
    if (p->bytes.size > 0) {
        p->status = wal_write_whole(p->job.wal, path, p->bytes.data, p->bytes.size, p->file->copy_at);
    }
}

static void write_complete(struct wal_job *job)
{
    const struct wal_placing *placing = container_of(job, struct wal_placing, job);
    struct wal *wal = job->wal;

    wal->paging.writes_pages = false;
    placing->file->durable = placing->status == 0;
    if (placing->status != 0) {
        log_event(wal->env->logger, LOG_WARN, "wal_index_failed", "shard=%u error=%s", wal->params.shard,
                  err_name(placing->status));
        placing->file->stale = true;
        leave_stale_files(wal);
        wal->paging.n_left = wal->paging.n_unplaced;
        wal->paging.files_unsaved = 0; /* the index itself would have to take all these pages */
        wal->paging.is_placed_for_save = false;
    }
}

static void placing_destroy(struct wal_job *job)
{
    struct wal_placing *placing = container_of(job, struct wal_placing, job);

    free(placing->bytes.data);
    free(placing);
}

bool wal_place_is_due(const struct wal *wal, uint64_t sequence)
{
    uint32_t enough = wal->params.tuning.small_pages ? WAL_SMALL_PLACE_PAGES : WAL_PLACE_PAGES;

    return sequence > wal->paging.placed_sequence && wal->paging.n_unplaced >= wal->paging.n_left + enough;
}

void wal_place_step(struct wal *wal)
{
    uint32_t n_max = wal->params.tuning.small_pages ? WAL_SMALL_PLACE_PAGES : WAL_PLACE_STEP_PAGES;
    struct wal_paging *paging = &wal->paging;

    assert(wal->n_copies == 0);
    assert(!wal->carry.active);
    assert(!paging->writes_pages);
    if (paging->placing == NULL) {
        paging->placing = placing_new(wal, wal->current->sequence);
    }
    if (paging->placing != NULL && place_some(wal, paging->placing, n_max)) {
        paging->writes_pages = true;
        wal_job_start(wal, &paging->placing->job, write_run, write_complete, placing_destroy);
        paging->placing = NULL;
    }
    env_wake(wal->env);
}

void wal_place_now(struct wal *wal, uint64_t sequence)
{
    struct wal_placing *placing = placing_new(wal, sequence);

    if (placing != NULL) {
        (void)place_some(wal, placing, UINT32_MAX);
        write_run(&placing->job.work);
        write_complete(&placing->job);
        placing_destroy(&placing->job);
        wal_pages_evict(wal, 0);
    }
}

void wal_place_close(struct wal *wal)
{
    if (wal->paging.placing != NULL) {
        placing_destroy(&wal->paging.placing->job);
    }
}
