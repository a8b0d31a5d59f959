/* The file position of each entry of a group, and references to the recent entries. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "raft/wal/wal_internal.h"

bool wal_grow(void **items, size_t n, size_t *capacity, size_t size)
{
    size_t want = *capacity == 0 ? 16 : *capacity * 2;
    void *p;

    if (n < *capacity) {
        return true;
    }
    p = realloc(*items, want * size);
    if (p != NULL) {
        *items = p;
        *capacity = want;
    }
    return p != NULL;
}

bool wal_bytes_reserve(struct wal_bytes *to, size_t size)
{
    while (!to->has_failed && to->size + size > to->capacity) {
        to->has_failed = !wal_grow((void **)&to->data, to->capacity, &to->capacity, 1);
    }
    return !to->has_failed;
}

void wal_bytes_put(struct wal_bytes *to, const void *data, size_t size)
{
    if (wal_bytes_reserve(to, size) && size > 0) {
        memcpy(to->data + to->size, data, size);
        to->size += size;
    }
}

/* ---- the index --------------------------------------------------------------------------------------------------- */

uint64_t wal_page_last(const struct wal *wal, uint64_t i)
{
    return i | ((UINT64_C(1) << wal->paging.page_shift) - 1);
}

/* The position of the page of entry @i. */
static size_t page_at(const struct wal_index *index, uint64_t i)
{
    unsigned shift = index->wal->paging.page_shift;

    return (size_t)((i >> shift) - (index->first >> shift));
}

struct wal_page **wal_index_page(const struct wal_index *index, uint64_t i)
{
    assert(page_at(index, i) < index->count);
    return &index->pages[page_at(index, i)];
}

static size_t chunk_at(const struct wal_index *index, uint64_t i)
{
    return (size_t)(i >> index->wal->paging.chunk_shift) % WAL_PAGE_CHUNKS;
}

static void pages_free(struct wal_index *index, size_t begin, size_t end)
{
    for (size_t p = begin; p < end; p++) {
        wal_page_free(index->wal, index->pages[p]);
    }
}

void wal_index_reset(struct wal_index *index, uint64_t first)
{
    pages_free(index, 0, index->count);
    free(index->pages);
    *index = (struct wal_index){.wal = index->wal, .first = first, .last = first - 1};
}

static const struct wal_term_run *term_run(const struct wal_page *page, uint64_t i)
{
    const struct wal_term_run *run = page->terms;

    while (run->last < i) {
        run++;
    }
    return run;
}

const struct wal_item *wal_index_at(const struct wal_index *index, uint64_t i)
{
    struct wal_item *estimate = &index->wal->paging.estimate;
    const struct wal_page *page;

    if (i < index->first || i > index->last) {
        return NULL;
    }
    page = *wal_index_page(index, i);
    if (page == NULL) {
        *estimate = (struct wal_item){.file = WAL_AT_NONE};
    } else if (page->chunks == NULL) {
        *estimate = (struct wal_item){
            .term = term_run(page, i)->term, .length = page->place.row.length, .file = WAL_AT_PAGE};
    } else {
        return wal_chunks_at(index->wal, page->chunks, i);
    }
    return estimate;
}

void wal_group_run(const struct wal_group *g, uint64_t index, struct wal_run *run)
{
    const struct wal_page *page = *wal_index_page(&g->index, index);
    const struct wal_item *item;

    if (page->chunks == NULL && !page->place.row.has_change) {
        const struct wal_term_run *terms = term_run(page, index);
        *run = (struct wal_run){terms->last, terms->term, page->place.row.length, false};
        return;
    }
    run->is_change = wal_group_kind(g, index) == ENTRY_CHANGE;
    item = wal_index_at(&g->index, index);
    *run = (struct wal_run){index, item->term, item->length, run->is_change};
}

/* Make the page of entry @i ready for a change. */
static int page_open(struct wal_index *index, uint64_t i, struct wal_page **out)
{
    struct wal_page **page = wal_index_page(index, i);
    int rv;

    if (*page == NULL) {
        struct wal_chunk *chunks = calloc(WAL_PAGE_CHUNKS, sizeof(*chunks));
        *page = chunks == NULL ? NULL : wal_page_new();
        if (*page == NULL) {
            free(chunks);
            return ERR_NOMEM;
        }
        (*page)->chunks = chunks;
        wal_page_add(index, i, *page);
    }
    rv = wal_page_need(index->wal, *page);
    if (rv == 0) {
        wal_page_unplace(index->wal, *page);
        *out = *page;
    }
    return rv;
}

int wal_index_put(struct wal_index *index, uint64_t i, const struct wal_item *item)
{
    struct wal *wal = index->wal;
    struct wal_page *page = NULL;
    int rv = page_open(index, i, &page);

    rv = rv != 0 ? rv : wal_chunk_open(wal, &page->chunks[chunk_at(index, i)]);
    if (rv != 0) {
        return rv;
    }
    page->chunks[chunk_at(index, i)].items[i & ((1u << wal->paging.chunk_shift) - 1)] = *item;
    if (item->file < WAL_AT_PAGE) {
        uint64_t file = wal->slots[item->file]->sequence;
        page->file_min = file < page->file_min ? file : page->file_min;
        page->file_max = file > page->file_max ? file : page->file_max;
    }
    return 0;
}

void wal_index_count_saved(struct wal_index *index, uint64_t i, int64_t bytes)
{
    (*wal_index_page(index, i))->saved_bytes += bytes;
    index->saved_bytes += bytes;
}

int wal_index_move(struct wal_index *index, uint64_t i, const struct wal_item *item)
{
    int64_t saved_before = wal_item_saved_bytes(wal_index_at(index, i));
    int rv = wal_index_put(index, i, item);

    if (rv == 0) {
        wal_index_count_saved(index, i, wal_item_saved_bytes(item) - saved_before);
    }
    return rv;
}

static int add_pages(struct wal_index *index, uint64_t last)
{
    while (index->count <= page_at(index, last)) {
        if (!wal_grow((void **)&index->pages, index->count, &index->capacity, sizeof(*index->pages))) {
            return ERR_NOMEM;
        }
        index->pages[index->count++] = NULL;
    }
    index->last = last;
    return 0;
}

int wal_index_append(struct wal_index *index, struct entry *const *entries, uint32_t n)
{
    uint64_t mask = (UINT64_C(1) << index->wal->paging.chunk_shift) - 1;
    uint64_t first = index->last + 1;
    struct wal_item *place = NULL;
    int rv = add_pages(index, index->last + n);

    for (uint64_t i = first; i < first + n && rv == 0; i++) {
        const struct entry *entry = entries[i - first];
        struct wal_item item = {
            .term = entry->term, .length = entry->length, .file = WAL_AT_QUEUE, .kind = entry->kind};

        assert(entry->index == i);
        if (place != NULL && (i & mask) != 0) {
            *++place = item;
            continue;
        }
        rv = wal_index_put(index, i, &item); /* opens the chunk */
        if (rv == 0) {
            place = &(*wal_index_page(index, i))->chunks[chunk_at(index, i)].items[i & mask];
        }
    }
    return rv;
}

int wal_index_extend(struct wal_index *index, uint64_t last)
{
    uint64_t i = index->last + 1;

    assert(last >= i);
    /* The last page may still have items that were cut off. */
    for (; i <= last && page_at(index, i) < index->count; i++) {
        int rv = wal_index_put(index, i, &(struct wal_item){.file = WAL_AT_NONE});
        if (rv != 0) {
            return rv;
        }
    }
    return add_pages(index, last);
}

void wal_index_truncate(struct wal_index *index, uint64_t last)
{
    struct wal_page *page;

    if (last >= index->last) {
        return;
    }
    if (last < index->first) {
        wal_index_reset(index, index->first);
        return;
    }
    pages_free(index, page_at(index, last) + 1, index->count);
    index->count = page_at(index, last) + 1;
    index->last = last;
    page = *wal_index_page(index, last);
    if (page != NULL && wal_page_need(index->wal, page) == 0) {
        wal_page_unplace(index->wal, page); /* only full pages have a place */
    }
}

void wal_index_trim(struct wal_index *index, uint64_t first)
{
    struct wal_page *page;
    size_t gone;

    if (first <= index->first) {
        return;
    }
    if (first > index->last) {
        wal_index_reset(index, first);
        return;
    }
    gone = page_at(index, first);
    pages_free(index, 0, gone);
    index->count -= gone;
    memmove(index->pages, index->pages + gone, index->count * sizeof(*index->pages));
    index->first = first;
    page = index->pages[0];
    for (size_t c = 0; page != NULL && page->chunks != NULL && c < chunk_at(index, first); c++) {
        wal_chunk_clear(index->wal, &page->chunks[c]);
    }
}

void wal_index_pack(struct wal_index *index, uint64_t first, uint64_t last)
{
    uint64_t n = UINT64_C(1) << index->wal->paging.chunk_shift;

    first = first > index->first ? first : index->first;
    last = last < index->last ? last : index->last;
    for (uint64_t i = first; i <= last; i = (i / n + 1) * n) {
        struct wal_page *page = *wal_index_page(index, i);
        if (page != NULL && page->chunks != NULL) {
            wal_chunk_pack(index, &page->chunks[chunk_at(index, i)], i / n * n);
        }
    }
}

/* ---- recent entries ---------------------------------------------------------------------------------------------- */

struct entry *wal_recent_at(const struct wal_recent *recent, uint64_t last, uint64_t i)
{
    if (i < recent->first || i > last) {
        return NULL;
    }
    return recent->ring[i & (recent->capacity - 1)];
}

/* Store @entry at index @last. The entries [recent->first, last) are already there. */
int wal_recent_push(struct wal_recent *recent, uint64_t last, struct entry *entry)
{
    if (recent->first >= last) {
        recent->first = last;
    }
    if (last - recent->first + 1 > recent->capacity) {
        size_t capacity = recent->capacity == 0 ? 8 : recent->capacity * 2;
        struct entry **ring = calloc(capacity, sizeof(ring[0]));
        if (ring == NULL) {
            return ERR_NOMEM;
        }
        for (uint64_t i = recent->first; i < last; i++) {
            ring[i & (capacity - 1)] = recent->ring[i & (recent->capacity - 1)];
        }
        free(recent->ring);
        recent->ring = ring;
        recent->capacity = capacity;
    }
    recent->ring[last & (recent->capacity - 1)] = entry_acquire(entry);
    return 0;
}
