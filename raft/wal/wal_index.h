/* Private to raft/wal: the file position of each kept entry of a group.
 *
 * An index is a row of pages, a page a row of chunks, a chunk a row of items. The older an item, the less memory it
 * takes: 24 bytes in an open chunk, 6 in a packed one, and nothing in a page that is only on disk (wal_page.c). */
#ifndef CAIRN_WAL_INDEX_H
#define CAIRN_WAL_INDEX_H

#include "proto/base/varint.h"
#include "raft/wal/wal.h"
#include "raft/wal/wal_format.h"

#define WAL_AT_NONE UINT32_MAX         /* recovery has not found it (yet) */
#define WAL_AT_QUEUE (UINT32_MAX - 1u) /* only in memory */
#define WAL_AT_PAGE (UINT32_MAX - 2u)  /* in a closed file, but its page is not in memory: the length is an average */

struct wal_item {
    uint64_t term;
    uint32_t length : 25;
    uint32_t kind : 7;
    uint32_t file;             /* slot, or WAL_AT_* */
    uint32_t position;         /* of the local header of its record, or of its run */
    uint32_t run_units : 22;   /* the size of that run, in WAL_RECORD_ALIGN bytes */
    uint32_t run_entries : 10; /* 0: the entry has a record of its own */
};
static_assert(sizeof(struct wal_item) == 24, "each group has an open chunk of them");

/* The bytes that have to be read for the entry. */
static inline uint64_t wal_item_read_bytes(const struct wal_item *item)
{
    return item->run_entries > 0 ? (uint64_t)item->run_units * WAL_RECORD_ALIGN : WAL_ENTRY_OVERHEAD + item->length;
}

/* What the entry takes in its file. Those of a run share it equally, and its head in the pack's contents too. */
static inline uint64_t wal_item_bytes(const struct wal_item *item)
{
    static constexpr uint64_t head_bytes = sizeof(struct wal_disk_record) + sizeof(struct wal_disk_run) + 8;
    static constexpr uint64_t row_bytes = 2;

    if (item->run_entries == 0) {
        return wal_entry_size(item->length);
    }
    return row_bytes + ((wal_item_read_bytes(item) + head_bytes + item->run_entries - 1) / item->run_entries);
}

/* See wal_group_saved_bytes(). It is negative for a small entry among large ones, so only sums mean something. */
static inline int64_t wal_item_saved_bytes(const struct wal_item *item)
{
    return item->run_entries > 0 ? (int64_t)(ENTRY_HEADER_SIZE + item->length) - (int64_t)wal_item_bytes(item) : 0;
}

static inline bool wal_items_share_run(const struct wal_item *a, const struct wal_item *b)
{
    return a->run_entries > 0 && a->file == b->file && a->position == b->position;
}

/* Items that are in closed files are packed. One of the two is set; if neither is, the chunk has only holes. */
struct wal_chunk {
    struct wal_item *items;
    uint8_t *packed; /* u16: size of the rest */
};

#define WAL_PACKED_CHUNK_MAX (2 + WAL_CHUNK_ITEMS * (1 + 4 + 8 + 1 + 3 * UVARINT32_SIZE_MAX))
#define WAL_PACKED_PAGE_MAX (WAL_PAGE_CHUNKS * WAL_PACKED_CHUNK_MAX)

/* A file pages-<sequence>.log: packed pages, and from @copy_at on the same again. */
struct wal_page_file {
    struct list link; /* in wal_paging.files */
    uint64_t sequence;
    uint32_t copy_at;
    uint32_t pages; /* that were written to it */
    uint32_t refs;  /* pages that are still there, and reads */
    bool durable;
    bool stale; /* damaged or nearly empty: its pages move to another one */
};

struct wal_page_place {
    struct wal_page_file *file; /* NULL: the page is only in memory */
    struct wal_disk_page row;   /* as in the saved index */
};

/* The entries up to @last have this term. */
struct wal_term_run {
    uint64_t term;
    uint64_t last;
};

/* While the index is being saved, a worker reads @place.row and @terms. So they outlast the place, and a page that is
 * freed meanwhile waits in wal_paging.freed. */
struct wal_page {
    struct wal_index *index;  /* NULL: it belongs to none */
    uint64_t last;            /* the last entry that it has room for */
    struct wal_chunk *chunks; /* WAL_PAGE_CHUNKS; NULL: the page is only on disk */
    uint64_t file_min;        /* the files with its entries have sequences from here ... */
    uint64_t file_max;        /* ... to here */
    int64_t saved_bytes;      /* by packing its entries; an estimate once some have died while it was only on disk */
    struct wal_page_place place;
    struct list link; /* while it is in memory: in wal_paging.loaded if it has a place, else in wal_paging.unplaced */
    struct wal_term_run *terms;
    bool loading;
};

/* The items of the entries [first, last]. */
struct wal_index {
    struct wal *wal;
    struct wal_page **pages; /* from the one with @first on; NULL: a page of holes */
    size_t count;
    size_t capacity;
    uint64_t first;
    uint64_t last;        /* first - 1: empty */
    int64_t saved_bytes; /* of its pages */
};

/* What all indexes of a log share. */
struct wal_paging {
    unsigned chunk_shift; /* a chunk has 1 << this many items */
    unsigned page_shift;
    const uint8_t *unpacked_from; /* the packed chunk that was looked at last */
    struct wal_item unpacked[WAL_CHUNK_ITEMS];
    uint64_t unpacks;         /* how often @unpacked was filled */
    struct wal_item estimate; /* the item of a page on disk that was looked at last */
    struct list files;
    struct list loaded; /* pages that may leave the memory, the least recently loaded first */
    uint32_t n_loaded;
    struct list unplaced;
    uint32_t n_unplaced;
    uint32_t n_left;             /* of these, so many could not be placed the last time */
    struct wal_placing *placing; /* the file of pages that is being filled; NULL: none */
    uint64_t placed_sequence;    /* of the newest file of pages */
    bool writes_pages;           /* a worker does */
    bool is_placed_for_save;     /* the full pages were placed after the index became due */
    struct list freed;
    struct list dying; /* entries of pages on disk that were dropped. Their files still count them as live */
    uint32_t n_dying;  /* including those whose pages are being read */
    uint32_t n_burying;
    uint32_t files_unsaved; /* files closed since the index was saved */
    uint64_t saved_bytes;   /* its size then */
    bool saving;
    bool unreadable; /* recovery could not read a page */
};

/* wal_chunk.c */
/* Write the packed form of @chunk, whose first item is entry @begin. Items that @index does not keep, or that are not in
 * a closed file, may become holes. */
void wal_chunk_write(struct writer *w, const struct wal_index *index, const struct wal_chunk *chunk, uint64_t begin);
/* Read such bytes, which come from a disk. Errors: ERR_CORRUPT, ERR_NOMEM. */
int wal_chunk_read(struct wal *wal, struct cursor *c, struct wal_chunk *out) MUST_USE;
void wal_chunk_pack(const struct wal_index *index, struct wal_chunk *chunk, uint64_t begin); /* if it can be */
int wal_chunk_open(struct wal *wal, struct wal_chunk *chunk) MUST_USE;                       /* Errors: ERR_NOMEM */
void wal_chunk_clear(struct wal *wal, struct wal_chunk *chunk);
/* Entry @i in the @chunks of its page. Valid until the next call. */
const struct wal_item *wal_chunks_at(struct wal *wal, const struct wal_chunk *chunks, uint64_t i);
void wal_chunks_free(struct wal *wal, struct wal_chunk *chunks);
bool wal_item_is_closed(const struct wal *wal, const struct wal_item *item); /* only the cleaner moves it any more */

/* wal_index.c */
void wal_index_reset(struct wal_index *index, uint64_t first); /* empty, without memory; the next entry is @first */
/* Valid until the next call for any group. NULL: not kept. */
const struct wal_item *wal_index_at(const struct wal_index *index, uint64_t i);
struct wal_page **wal_index_page(const struct wal_index *index, uint64_t i); /* of a kept entry */
uint64_t wal_page_last(const struct wal *wal, uint64_t i); /* the last entry that the page of entry @i has room for */
/* Replace the item of a kept entry. Errors: ERR_NOMEM, which cannot happen unless it is in a closed file. */
int wal_index_put(struct wal_index *index, uint64_t i, const struct wal_item *item) MUST_USE;
/* The same for an entry that gets another place, or its first one in recovery. It keeps saved_bytes right. */
int wal_index_move(struct wal_index *index, uint64_t i, const struct wal_item *item) MUST_USE;
/* The saved_bytes of the page of entry @i, and so of @index, change by @bytes. */
void wal_index_count_saved(struct wal_index *index, uint64_t i, int64_t bytes);
int wal_index_extend(struct wal_index *index, uint64_t last) MUST_USE; /* adds holes. Errors: ERR_NOMEM */
/* Add @n entries that are only in memory, after the last one. Errors: ERR_NOMEM */
int wal_index_append(struct wal_index *index, struct entry *const *entries, uint32_t n) MUST_USE;
void wal_index_truncate(struct wal_index *index, uint64_t last);
void wal_index_trim(struct wal_index *index, uint64_t first); /* above the last: it becomes empty */
void wal_index_pack(struct wal_index *index, uint64_t first, uint64_t last);

/* wal_page.c */
void wal_paging_init(struct wal *wal);
void wal_paging_close(struct wal *wal);
void wal_paging_turn(struct wal *wal);
struct wal_page *wal_page_new(void); /* without chunks, place or index. NULL: out of memory */
void wal_page_add(struct wal_index *index, uint64_t i, struct wal_page *page); /* as the page of entry @i */
void wal_pages_evict(struct wal *wal, uint32_t n_kept);
void wal_page_free(struct wal *wal, struct wal_page *page);
void wal_page_placed(struct wal *wal, struct wal_page *page);  /* it has got a place */
void wal_page_unplace(struct wal *wal, struct wal_page *page); /* it stays in memory, because it is about to change */
/* The chunks in @size packed bytes. Errors: ERR_CORRUPT, ERR_NOMEM. */
int wal_page_unpack(struct wal *wal, const uint8_t *bytes, size_t size, struct wal_chunk **out) MUST_USE;
/* Have a worker read the page with entry @i. @done may be NULL. Errors, also through @done: ERR_NOMEM. */
int wal_page_load(struct wal_group *g, uint64_t i, void (*done)(void *data, int status), void *data) MUST_USE;
/* Read the page now, if it is not in memory: for a start, and for rare cases. Errors, in recovery only: any. */
int wal_page_need(struct wal *wal, struct wal_page *page) MUST_USE;
/* The entries [first, last] of a page that is only on disk are dead. Their files learn of it a little later. */
void wal_page_dies(struct wal *wal, const struct wal_page *page, uint64_t first, uint64_t last);
void wal_pages_bury(struct wal *wal); /* ... or now: in recovery */

/* wal_place.c */
uint32_t wal_page_pack(const struct wal_page *page, uint8_t out[WAL_PACKED_PAGE_MAX]); /* returns the size */
bool wal_place_is_due(const struct wal *wal, uint64_t sequence); /* in a file of pages with this sequence */
void wal_place_step(struct wal *wal);                            /* only while no entry is being copied */
void wal_place_now(struct wal *wal, uint64_t sequence);          /* in recovery: all full pages leave the memory */
void wal_place_close(struct wal *wal);

/* wal_save.c */
#define WAL_INDEX_NAME "index"
bool wal_save_is_due(const struct wal *wal); /* the index, or a step for its full pages */
void wal_save_start(struct wal *wal);
void wal_save_delete(const struct wal *wal); /* the next start reads all tables of contents */

#endif
