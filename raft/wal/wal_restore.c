/* Reads the saved index back at a start. It stands for the tables of contents of all files that were closed when it was
 * saved. The checkpoint is newer, and decides which groups, entries and files count. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/crc32c.h"
#include "raft/wal/wal_recover.h"

struct restore {
    struct recover *r;
    struct wal *wal;
    struct cursor c;
    struct wal_page_file **page_files; /* by sequence */
    uint32_t n_page_files;
};

static bool take(struct cursor *c, void *to, size_t size)
{
    const uint8_t *bytes = cursor_bytes(c, size);

    if (bytes != NULL) {
        memcpy(to, bytes, size);
    }
    return bytes != NULL;
}

/* ---- files ------------------------------------------------------------------------------------------------------- */

/* Items name files by their slots, so each gets its slot again. That includes files that were dropped since: they leave
 * when the replay has shown that their entries are dead. */
static int take_file(struct restore *s)
{
    struct wal_disk_closed disk;
    struct wal_file *file;
    struct found *f;

    if (!take(&s->c, &disk, sizeof(disk)) || (disk.slot < s->wal->n_slots && s->wal->slots[disk.slot] != NULL)) {
        return ERR_CORRUPT;
    }
    f = wal_recover_find(s->r, disk.sequence);
    file = wal_file_new(disk.sequence, disk.size);
    if (file != NULL) {
        file->is_pack = f != NULL && f->is_pack;
    }
    if (file == NULL || wal_file_add_at(s->wal, file, disk.slot) != 0) {
        free(file);
        return ERR_NOMEM;
    }
    file->state = WAL_FILE_DROPPED;
    file->live_bytes = disk.live_bytes;
    file->live_entries = disk.live_entries;
    file->scattered = disk.scattered != 0;
    file->is_sampled = disk.is_sampled != 0;
    file->awaits_packing = disk.awaits_packing != 0;
    file->sampled_bytes = (uint64_t)disk.sampled_blocks * WAL_BLOCK_SIZE;
    s->wal->stats.bytes_live += disk.live_bytes;
    if (f == NULL || f->live == NULL) {
        return 0;
    }
    wal_recover_count(s->r, f, file, disk.salt);
    wal_recover_unread(f);
    return f->live->end_sequence == disk.end_sequence ? 0 : ERR_CORRUPT;
}

static int take_page_file(struct restore *s, struct cursor *c)
{
    struct wal_disk_page_file disk;
    struct wal_page_file *file;
    uint64_t size;

    if (!take(c, &disk, sizeof(disk)) || wal_recover_size(s->r, "pages", disk.sequence, &size) != 0 ||
        size <= disk.copy_at) {
        return ERR_CORRUPT;
    }
    file = malloc(sizeof(*file));
    if (file == NULL) {
        return ERR_NOMEM;
    }
    *file = (struct wal_page_file){
        .sequence = disk.sequence, .copy_at = disk.copy_at, .pages = disk.pages, .durable = true};
    list_push_back(&s->wal->paging.files, &file->link);
    s->page_files[s->n_page_files++] = file;
    return 0;
}

static int page_file_compare(const void *key, const void *item)
{
    uint64_t wanted = *(const uint64_t *)key;
    uint64_t sequence = (*(struct wal_page_file *const *)item)->sequence;

    return (wanted > sequence) - (wanted < sequence);
}

/* ---- pages ------------------------------------------------------------------------------------------------------- */

/* The page that ends with entry @last: its place, or its items. */
static int read_page(struct restore *s, struct wal_page *page, uint64_t last)
{
    struct wal_page_file **file;
    struct wal_disk_page disk;

    if (!take(&s->c, &disk, sizeof(disk)) || disk.size > WAL_PACKED_PAGE_MAX) {
        return ERR_CORRUPT;
    }
    if (disk.file == 0) {
        const uint8_t *packed = cursor_bytes(&s->c, disk.size);
        return packed == NULL ? ERR_CORRUPT : wal_page_unpack(s->wal, packed, disk.size, &page->chunks);
    }
    file = bsearch(&disk.file, s->page_files, s->n_page_files, sizeof(*file), page_file_compare);
    if (file == NULL || disk.n_terms == 0 || disk.n_terms > UINT16_MAX) {
        return ERR_CORRUPT;
    }
    page->file_min = disk.file_min;
    page->file_max = disk.file_max;
    page->place = (struct wal_page_place){*file, disk};
    page->terms = malloc(disk.n_terms * sizeof(*page->terms));
    wal_page_placed(s->wal, page);
    if (page->terms == NULL) {
        return ERR_NOMEM;
    }
    return take(&s->c, page->terms, disk.n_terms * sizeof(*page->terms)) && page->terms[disk.n_terms - 1].last == last
               ? 0
               : ERR_CORRUPT;
}

/* Give @index those of the items [first, last] that it keeps. The others are dead. @index may be NULL. */
static int take_items(struct wal *wal, struct wal_index *index, struct wal_page *page, uint64_t first, uint64_t last)
{
    int rv = wal_page_need(wal, page);

    for (uint64_t i = first; i <= last && rv == 0; i++) {
        struct wal_item item = *wal_chunks_at(wal, page->chunks, i);
        if (item.file == WAL_AT_NONE) {
            continue;
        }
        if (item.file >= wal->n_slots || wal->slots[item.file] == NULL) {
            return ERR_CORRUPT;
        }
        if (index != NULL && i >= index->first && i <= index->last) {
            rv = wal_index_move(index, i, &item);
        } else {
            wal_item_dead(wal, &item);
        }
    }
    if (rv == 0 && index != NULL) {
        wal_index_pack(index, first, last);
    }
    return rv;
}

/* Whether @index keeps the entries [first, last], and no others of their page. */
static bool keeps_exactly(const struct wal_index *index, uint64_t first, uint64_t last)
{
    return index != NULL && last <= index->last &&
           (first == index->first || (first > index->first && wal_page_last(index->wal, first - 1) < first));
}

static int take_page(struct restore *s, struct wal_index *index, uint64_t first, uint64_t last)
{
    struct wal_page *page = wal_page_new();
    int rv = page == NULL ? ERR_NOMEM : read_page(s, page, last);

    if (rv == 0 && page->chunks == NULL && keeps_exactly(index, first, last)) {
        wal_page_add(index, first, page);
        wal_index_count_saved(index, first, (int64_t)((last - first + 1) * page->place.row.saved));
        return 0;
    }
    rv = rv != 0 ? rv : take_items(s->wal, index, page, first, last);
    wal_page_free(s->wal, page);
    return rv;
}

static int take_group(struct restore *s)
{
    struct wal_disk_indexed disk;
    struct wal_group *g;
    int rv = 0;

    if (!take(&s->c, &disk, sizeof(disk))) {
        return ERR_CORRUPT;
    }
    g = wal_replay_group(s->wal, disk.group, disk.replica, disk.incarnation);
    for (uint64_t i = disk.first; i <= disk.last && rv == 0; i = wal_page_last(s->wal, i) + 1) {
        uint64_t last = wal_page_last(s->wal, i);
        rv = take_page(s, g == NULL ? NULL : &g->index, i, last < disk.last ? last : disk.last);
    }
    return rv;
}

/* ---- all together ------------------------------------------------------------------------------------------------ */

int wal_saved_check(struct wal_image *image, struct wal_disk_index *out)
{
    const uint8_t *bytes = wal_image_at(image, 0, image->size);

    memcpy(out, bytes, sizeof(*out));
    if (out->magic != WAL_INDEX_MAGIC || out->crc != crc32c(0, out, offsetof(struct wal_disk_index, crc)) ||
        out->size > image->size || out->size < sizeof(*out) + out->n_page_files * sizeof(struct wal_disk_page_file)) {
        return ERR_CORRUPT;
    }
    return out->body_crc == crc32c(0, bytes + sizeof(*out), out->size - sizeof(*out)) ? 0 : ERR_CORRUPT;
}

static int take_all(struct recover *r, const struct wal_disk_index *header, const uint8_t *bytes)
{
    struct restore s = {.r = r, .wal = r->wal, .page_files = calloc(header->n_page_files + 1u, sizeof(*s.page_files))};
    size_t list_at = header->size - header->n_page_files * sizeof(struct wal_disk_page_file);
    int rv = s.page_files == NULL ? ERR_NOMEM : 0;
    struct cursor list;

    cursor_init(&list, bytes + list_at, header->size - list_at);
    cursor_init(&s.c, bytes + sizeof(*header), list_at - sizeof(*header));
    while (cursor_left(&list) > 0 && rv == 0) {
        rv = take_page_file(&s, &list);
    }
    for (uint32_t i = 0; i < header->n_files && rv == 0; i++) {
        rv = take_file(&s);
    }
    for (uint32_t i = 0; i < header->n_groups && rv == 0; i++) {
        rv = take_group(&s);
    }
    free(s.page_files);
    return rv;
}

int wal_restore(struct recover *r)
{
    struct wal *wal = r->wal;
    struct wal_disk_index header;
    char path[ENV_PATH_MAX];

    snprintf(path, sizeof(path), "%s/" WAL_INDEX_NAME, wal->dir);
    if (wal_image_open(&r->toc, wal->env, path, &r->recovery->bytes_read) != 0 ||
        wal_saved_check(&r->toc, &header) != 0 || !uuid_equal(&header.uuid, &r->replay.uuid) ||
        header.file_end > r->found[r->base].sequence || header.page_shift != wal->paging.page_shift) {
        return 0;
    }
    assert(wal->n_slots == 0 && list_empty(&wal->paging.files));
    r->recovery->by_index = true;
    r->indexed_end = header.file_end;
    wal->paging.placed_sequence = header.file_end;
    wal->paging.saved_bytes = header.size;
    return take_all(r, &header, wal_image_at(&r->toc, 0, header.size));
}

int wal_restore_finish(struct recover *r)
{
    struct wal *wal = r->wal;

    wal_pages_bury(wal);
    assert(wal->paging.n_dying == 0);
    for (uint32_t s = 0; s < wal->n_slots; s++) {
        struct wal_file *file = wal->slots[s];
        const struct found *f;
        if (file == NULL || file->state != WAL_FILE_DROPPED) {
            continue;
        }
        if (file->live_entries > 0) {
            return ERR_CORRUPT;
        }
        f = wal_recover_find(r, file->sequence);
        if (f == NULL || f->file != file) {
            wal_file_remove(wal, file);
            wal_file_free(wal, file);
        }
    }
    return wal->paging.unreadable ? ERR_CORRUPT : 0;
}
