/* Saves the index of all closed files (wal_format.h), so that a start need not read every table of contents.
 * wal_restore.c reads it back.
 *
 * The files' counts of live entries must fit the pages, so both are taken in one turn. But there may be millions of
 * pages. So the full ones are placed before (wal_place.c), the turn copies only their addresses, and a worker encodes
 * their rows. No page gets a place meanwhile, which keeps the rows as they are. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/crc32c.h"
#include "raft/wal/wal_internal.h"

struct saved_group {
    struct wal_disk_indexed disk;
    size_t n_pages;
};

struct save {
    struct wal_job job;
    struct wal_disk_index header;
    struct wal_bytes index;
    struct saved_group *groups;
    struct wal_page **pages;     /* of all groups, in order */
    struct wal_bytes unplaced;   /* the packed pages that stand in the index itself */
    struct wal_bytes page_files; /* struct wal_disk_page_file */
    struct wal_bytes stale;      /* the sequences of the stale ones, ascending */
    struct list unused;          /* page files to delete */
    struct wal_page *moves[WAL_PAGE_MOVES_MAX]; /* pages that the worker has found in stale files */
    uint32_t n_moves;
    int status;
};

/* ---- on the loop ------------------------------------------------------------------------------------------------- */

static void take_files(struct save *save, const struct wal *wal)
{
    for (uint32_t s = 0; s < wal->n_slots; s++) {
        const struct wal_file *f = wal->slots[s];
        if (f != NULL && f->state == WAL_FILE_SEALED) {
            struct wal_disk_closed disk = {.sequence = f->sequence,
                                           .salt = f->salt,
                                           .size = f->size,
                                           .end_sequence = f->last.sequence,
                                           .live_bytes = f->live_bytes,
                                           .live_entries = f->live_entries,
                                           .slot = s,
                                           .scattered = f->scattered,
                                           .is_sampled = f->is_sampled,
                                           .awaits_packing = f->awaits_packing,
                                           .sampled_blocks = (uint32_t)howmany(f->sampled_bytes, WAL_BLOCK_SIZE)};
            wal_bytes_put(&save->index, &disk, sizeof(disk));
            save->header.n_files++;
        }
    }
}

static void take_page_files(struct save *save, struct wal *wal)
{
    list_for_each_safe (node, &wal->paging.files) {
        struct wal_page_file *file = list_entry(node, struct wal_page_file, link);
        struct wal_disk_page_file disk = {file->sequence, file->copy_at, file->pages};
        if (file->refs == 0) {
            list_remove(node);
            list_push_back(&save->unused, node);
            continue;
        }
        assert(file->durable);
        file->stale = file->stale || file->refs * 4 < file->pages;
        if (file->stale) {
            wal_bytes_put(&save->stale, &file->sequence, sizeof(file->sequence));
        }
        wal_bytes_put(&save->page_files, &disk, sizeof(disk));
        save->header.n_page_files++;
    }
}

static void take_unplaced(struct save *save, struct wal *wal)
{
    uint8_t packed[WAL_PACKED_PAGE_MAX];

    list_for_each (node, &wal->paging.unplaced) {
        struct wal_page *page = list_entry(node, struct wal_page, link);
        uint32_t size = wal_page_pack(page, packed);
        page->place.row = (struct wal_disk_page){.position = (uint32_t)save->unplaced.size, .size = size};
        wal_bytes_put(&save->unplaced, packed, size);
    }
}

static int take_groups(struct save *save, const struct wal *wal)
{
    size_t n = 0;

    for (const struct wal_group *g = wal->groups; g != NULL; g = g->hh.next) {
        n += g->index.count;
    }
    save->groups = calloc(HASH_COUNT(wal->groups) + 1, sizeof(*save->groups));
    save->pages = malloc((n + 1) * sizeof(*save->pages));
    if (save->groups == NULL || save->pages == NULL) {
        return ERR_NOMEM;
    }
    n = 0;
    for (const struct wal_group *g = wal->groups; g != NULL; g = g->hh.next) {
        const struct wal_index *index = &g->index;
        struct saved_group *saved = &save->groups[save->header.n_groups++];
        saved->disk = (struct wal_disk_indexed){g->group, g->replica, g->now.incarnation, index->first, index->last};
        if (index->first <= index->last) {
            saved->n_pages = (size_t)(wal_index_page(index, index->last) - index->pages) + 1;
            memcpy(save->pages + n, index->pages, saved->n_pages * sizeof(*save->pages));
            n += saved->n_pages;
        }
    }
    return 0;
}

/* ---- on a worker ------------------------------------------------------------------------------------------------- */

static int compare_sequences(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left;
    uint64_t b = *(const uint64_t *)right;

    return (a > b) - (a < b);
}

static void put_page(struct save *save, struct wal_page *page)
{
    const struct wal_disk_page *row = &page->place.row;
    size_t n_stale = save->stale.size / sizeof(row->file);

    if (row->file == 0) {
        wal_bytes_put(&save->index, &(struct wal_disk_page){.size = row->size}, sizeof(*row));
        wal_bytes_put(&save->index, save->unplaced.data + row->position, row->size);
        return;
    }
    wal_bytes_put(&save->index, row, sizeof(*row));
    wal_bytes_put(&save->index, page->terms, row->n_terms * sizeof(*page->terms));
    if (n_stale > 0 && save->n_moves < WAL_PAGE_MOVES_MAX &&
        bsearch(&row->file, save->stale.data, n_stale, sizeof(row->file), compare_sequences) != NULL) {
        save->moves[save->n_moves++] = page;
    }
}

static int encode(struct save *save)
{
    struct wal_disk_index *header = &save->header;
    struct wal_page **page = save->pages;

    if (save->unplaced.has_failed || save->unplaced.size > UINT32_MAX || save->page_files.has_failed) {
        return ERR_NOMEM;
    }
    for (const struct saved_group *g = save->groups; g < save->groups + header->n_groups; g++) {
        wal_bytes_put(&save->index, &g->disk, sizeof(g->disk));
        for (size_t i = 0; i < g->n_pages; i++) {
            put_page(save, *page++);
        }
    }
    wal_bytes_put(&save->index, save->page_files.data, save->page_files.size);
    if (save->index.has_failed) {
        return ERR_NOMEM;
    }
    header->size = save->index.size;
    header->body_crc = crc32c(0, save->index.data + sizeof(*header), save->index.size - sizeof(*header));
    header->crc = crc32c(0, header, offsetof(struct wal_disk_index, crc));
    memcpy(save->index.data, header, sizeof(*header));
    return 0;
}

static void save_run(struct env_work *work)
{
    struct save *save = container_of(work, struct save, job.work);
    const struct wal *wal = save->job.wal;
    char from[ENV_PATH_MAX];
    char to[ENV_PATH_MAX];
    int rv = save->status != 0 ? save->status : encode(save);

    snprintf(from, sizeof(from), "%s/" WAL_INDEX_NAME ".tmp", wal->dir);
    snprintf(to, sizeof(to), "%s/" WAL_INDEX_NAME, wal->dir);
    rv = rv != 0 ? rv : wal_write_whole(wal, from, save->index.data, save->index.size, 0);
    rv = rv != 0 ? rv : env_path_rename(wal->env, from, to);
    save->status = rv != 0 ? rv : env_dir_sync(wal->env, wal->dir);
    list_for_each (node, &save->unused) {
        wal_path(wal, "pages", list_entry(node, struct wal_page_file, link)->sequence, to);
        (void)env_path_unlink(wal->env, to); /* the next start deletes it if this fails */
    }
    free(save->index.data); /* even that would delay the loop */
    save->index.data = NULL;
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

/* A page leaves its stale file once it is in memory. */
static void save_complete(struct wal_job *job)
{
    struct save *save = container_of(job, struct save, job);
    struct wal *wal = job->wal;

    wal->paging.saved_bytes = save->index.size;
    if (save->status != 0) {
        log_event(wal->env->logger, LOG_WARN, "wal_index_failed", "shard=%u error=%s", wal->params.shard,
                  err_name(save->status));
    }
    for (uint32_t i = 0; i < save->n_moves && !wal->closing; i++) {
        const struct wal_page *page = save->moves[i];
        if (page->index != NULL && page->chunks == NULL &&
            wal_page_load(container_of(page->index, struct wal_group, index), page->last, NULL, NULL) != 0) {
            return; /* the next save finds it again */
        }
    }
}

static void save_destroy(struct wal_job *job)
{
    struct save *save = container_of(job, struct save, job);
    struct list *node;

    job->wal->paging.saving = false;
    while ((node = list_pop_front(&job->wal->paging.freed)) != NULL) {
        struct wal_page *page = list_entry(node, struct wal_page, link);
        free(page->terms);
        free(page);
    }
    while ((node = list_pop_front(&save->unused)) != NULL) {
        free(list_entry(node, struct wal_page_file, link));
    }
    free(save->index.data);
    free(save->groups);
    free(save->pages);
    free(save->unplaced.data);
    free(save->page_files.data);
    free(save->stale.data);
    free(save);
}

static void save_index(struct wal *wal)
{
    struct save *save = calloc(1, sizeof(*save));

    wal->paging.files_unsaved = 0;
    wal->paging.is_placed_for_save = false;
    if (save == NULL) {
        return;
    }
    save->header = (struct wal_disk_index){.magic = WAL_INDEX_MAGIC,
                                           .uuid = wal->uuid,
                                           .file_end = wal->current->sequence,
                                           .page_shift = wal->paging.page_shift};
    list_init(&save->unused);
    wal_bytes_put(&save->index, &save->header, sizeof(save->header));
    take_files(save, wal);
    take_page_files(save, wal);
    take_unplaced(save, wal);
    save->status = take_groups(save, wal);
    wal->paging.saving = true;
    wal_job_start(wal, &save->job, save_run, save_complete, save_destroy);
}

static bool index_is_due(const struct wal *wal)
{
    const struct wal_paging *paging = &wal->paging;

    if (wal->params.tuning.small_pages) {
        return paging->files_unsaved >= 2;
    }
    return paging->files_unsaved >= WAL_SAVE_FILES &&
           paging->files_unsaved * wal->params.file_size_bytes >= paging->saved_bytes * WAL_SAVE_SHARE;
}

bool wal_save_is_due(const struct wal *wal)
{
    if (wal->paging.placing != NULL) {
        return !wal->closing; /* also in a full log: until its file is written, no later page can leave the memory */
    }
    return (index_is_due(wal) || wal_place_is_due(wal, wal->current->sequence)) && !wal->paging.saving &&
           !wal->paging.writes_pages && !wal->closing && wal_room_bytes(wal, WAL_FOR_RECORDS) >= 0;
}

void wal_save_start(struct wal *wal)
{
    struct wal_paging *paging = &wal->paging;

    assert(!paging->saving);
    assert(!wal->carry.active);
    if (wal->n_copies > 0) {
        return; /* their pages must stay in memory, and their entries count twice */
    }
    if (paging->placing != NULL || (!paging->is_placed_for_save && wal->current->sequence > paging->placed_sequence)) {
        paging->is_placed_for_save = index_is_due(wal);
        wal_place_step(wal);
    } else if (paging->n_dying == 0 && !wal->toc_running) { /* the files' counts of live entries must be exact */
        save_index(wal);
    }
}

void wal_save_delete(const struct wal *wal)
{
    char path[ENV_PATH_MAX];

    snprintf(path, sizeof(path), "%s/" WAL_INDEX_NAME, wal->dir);
    if (env_path_unlink(wal->env, path) == 0) {
        (void)env_dir_sync(wal->env, wal->dir);
    }
}
