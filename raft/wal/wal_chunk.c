/* Chunks of index items, and their packed form. */
#include <stdlib.h>
#include <string.h>

#include "raft/wal/wal_internal.h"

/* Each item is a byte of flags, then what is not as in the item before it: file, term, kind, run; then the distance from the
 * record before it, and the length. Holes at the end are left out. */
enum { PACKED_HOLE = 1, PACKED_FILE = 2, PACKED_TERM = 4, PACKED_KIND = 8, PACKED_RUN = 16 };
enum { RUN_ENTRIES_BITS = 10 };

static const struct wal_item hole = {.file = WAL_AT_NONE};

static uint32_t chunk_items(const struct wal *wal)
{
    return 1u << wal->paging.chunk_shift;
}

static size_t packed_size(const uint8_t *packed)
{
    uint16_t size;

    memcpy(&size, packed, sizeof(size));
    return sizeof(size) + size;
}

bool wal_item_is_closed(const struct wal *wal, const struct wal_item *item)
{
    return item->file < WAL_AT_PAGE && wal->slots[item->file]->state != WAL_FILE_CURRENT &&
           item->position % WAL_RECORD_ALIGN == 0;
}

static uint32_t run_of(const struct wal_item *item)
{
    return ((uint32_t)item->run_units << RUN_ENTRIES_BITS) | item->run_entries;
}

static void pack_item(struct writer *w, const struct wal_item *item, const struct wal_item *before)
{
    bool new_file = item->file != before->file || item->position < before->position;
    uint8_t flags = (uint8_t)((new_file ? PACKED_FILE : 0) | (item->term != before->term ? PACKED_TERM : 0) |
                              (item->kind != before->kind ? PACKED_KIND : 0) |
                              (run_of(item) != run_of(before) ? PACKED_RUN : 0));

    writer_u8(w, flags);
    if (flags & PACKED_FILE) {
        writer_uvarint32(w, item->file);
    }
    if (flags & PACKED_TERM) {
        writer_u64(w, item->term);
    }
    if (flags & PACKED_KIND) {
        writer_u8(w, item->kind);
    }
    if (flags & PACKED_RUN) {
        writer_uvarint32(w, run_of(item));
    }
    writer_uvarint32(w, (item->position - (new_file ? 0 : before->position)) / WAL_RECORD_ALIGN);
    writer_uvarint32(w, item->length);
}

/* False: these bytes are no packed chunk. */
static bool unpack(const uint8_t *packed, struct wal_item *items, uint32_t n)
{
    struct wal_item item = hole;
    struct cursor c;

    cursor_init(&c, packed + sizeof(uint16_t), packed_size(packed) - sizeof(uint16_t));
    for (uint32_t i = 0; i < n; i++) {
        uint8_t flags = cursor_left(&c) > 0 ? cursor_u8(&c) : PACKED_HOLE;
        if (flags & PACKED_HOLE) {
            items[i] = hole;
            continue;
        }
        if (flags & PACKED_FILE) {
            item.file = cursor_uvarint32(&c);
            item.position = 0;
        }
        if (flags & PACKED_TERM) {
            item.term = cursor_u64(&c);
        }
        if (flags & PACKED_KIND) {
            item.kind = cursor_u8(&c);
        }
        if (flags & PACKED_RUN) {
            uint32_t run = cursor_uvarint32(&c);
            item.run_units = run >> RUN_ENTRIES_BITS;
            item.run_entries = run & ((1u << RUN_ENTRIES_BITS) - 1);
        }
        item.position += cursor_uvarint32(&c) * WAL_RECORD_ALIGN;
        item.length = cursor_uvarint32(&c);
        items[i] = item;
    }
    return !cursor_failed(&c) && cursor_left(&c) == 0;
}

void wal_chunk_write(struct writer *w, const struct wal_index *index, const struct wal_chunk *chunk, uint64_t begin)
{
    const struct wal_item *before = &hole;
    size_t start = w->position;
    uint8_t *size_at;
    uint16_t size;

    if (chunk->packed != NULL) {
        writer_bytes(w, chunk->packed, packed_size(chunk->packed));
        return;
    }
    size_at = writer_reserve(w, sizeof(size));
    for (uint32_t i = 0; chunk->items != NULL && i < chunk_items(index->wal) && begin + i <= index->last; i++) {
        if (begin + i < index->first || !wal_item_is_closed(index->wal, &chunk->items[i])) {
            writer_u8(w, PACKED_HOLE);
            continue;
        }
        pack_item(w, &chunk->items[i], before);
        before = &chunk->items[i];
    }
    assert(size_at != NULL && !writer_failed(w));
    size = (uint16_t)(w->position - start - sizeof(size));
    memcpy(size_at, &size, sizeof(size));
}

static uint8_t *packed_copy(const uint8_t *packed)
{
    uint8_t *copy = malloc(packed_size(packed));

    return copy == NULL ? NULL : memcpy(copy, packed, packed_size(packed));
}

int wal_chunk_read(struct wal *wal, struct cursor *c, struct wal_chunk *out)
{
    const uint8_t *packed = cursor_bytes(c, sizeof(uint16_t));
    struct wal_item items[WAL_CHUNK_ITEMS];

    if (packed == NULL || cursor_bytes(c, packed_size(packed) - sizeof(uint16_t)) == NULL ||
        !unpack(packed, items, chunk_items(wal))) {
        return ERR_CORRUPT;
    }
    out->packed = packed_copy(packed);
    return out->packed == NULL ? ERR_NOMEM : 0;
}

void wal_chunk_pack(const struct wal_index *index, struct wal_chunk *chunk, uint64_t begin)
{
    uint32_t n = chunk_items(index->wal);
    uint8_t bytes[WAL_PACKED_CHUNK_MAX];
    struct writer w;

    if (chunk->items == NULL || begin + n - 1 > index->last) {
        return;
    }
    for (uint32_t i = n; i-- > 0 && begin + i >= index->first;) {
        if (!wal_item_is_closed(index->wal, &chunk->items[i])) {
            return;
        }
    }
    writer_init(&w, bytes, sizeof(bytes));
    wal_chunk_write(&w, index, chunk, begin);
    chunk->packed = packed_copy(bytes);
    if (chunk->packed != NULL) { /* else it stays as it is */
        free(chunk->items);
        chunk->items = NULL;
    }
}

int wal_chunk_open(struct wal *wal, struct wal_chunk *chunk)
{
    static const uint8_t holes[sizeof(uint16_t)];
    struct wal_item *items;

    if (chunk->items != NULL) {
        return 0;
    }
    items = malloc(chunk_items(wal) * sizeof(*items));
    if (items == NULL) {
        return ERR_NOMEM;
    }
    (void)unpack(chunk->packed != NULL ? chunk->packed : holes, items, chunk_items(wal));
    wal_chunk_clear(wal, chunk);
    chunk->items = items;
    return 0;
}

void wal_chunk_clear(struct wal *wal, struct wal_chunk *chunk)
{
    if (wal->paging.unpacked_from == chunk->packed) {
        wal->paging.unpacked_from = NULL;
    }
    free(chunk->packed);
    free(chunk->items);
    *chunk = (struct wal_chunk){0};
}

const struct wal_item *wal_chunks_at(struct wal *wal, const struct wal_chunk *chunks, uint64_t i)
{
    struct wal_paging *paging = &wal->paging;
    const struct wal_chunk *chunk = &chunks[(i >> paging->chunk_shift) % WAL_PAGE_CHUNKS];
    uint64_t at = i & (chunk_items(wal) - 1);

    if (chunk->items != NULL) {
        return &chunk->items[at];
    }
    if (chunk->packed == NULL) {
        return &hole;
    }
    if (paging->unpacked_from != chunk->packed) {
        (void)unpack(chunk->packed, paging->unpacked, chunk_items(wal));
        paging->unpacked_from = chunk->packed;
        paging->unpacks++;
    }
    return &paging->unpacked[at];
}

void wal_chunks_free(struct wal *wal, struct wal_chunk *chunks)
{
    for (uint32_t i = 0; chunks != NULL && i < WAL_PAGE_CHUNKS; i++) {
        wal_chunk_clear(wal, &chunks[i]);
    }
    free(chunks);
}
