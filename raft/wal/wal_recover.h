/* The state of a recovery, shared by wal_recover.c and wal_fresh.c. */
#ifndef CAIRN_WAL_RECOVER_H
#define CAIRN_WAL_RECOVER_H

#include "raft/wal/wal_replay.h"

#define RECOVERY_NAME "recovery.tmp"

struct found {
    uint64_t sequence;
    bool ready;    /* ready-*.log */
    bool is_pack;  /* pack-*.log */
    bool taken;    /* a ready file that was used as the fresh file */
    bool examined; /* @identity was read from the file */
    struct wal_identity identity;
    uint64_t used_bytes; /* if it was read: where its last flush ends */
    const struct wal_disk_live *live; /* set if the checkpoint lists it, and for each pack */
    struct wal_disk_live unlisted;    /* @live of a pack that is newer than the checkpoint */
    struct wal_file *file; /* set if the file counts; it has a slot */
};

enum side_kind { SIDE_TOC, SIDE_PAGES, SIDE_PACKING, SIDE_KINDS };
static const char *const side_names[SIDE_KINDS] = {"toc", "pages", "packing"};

/* A table of contents, a file with pages of the index, or an unfinished pack. */
struct side_file {
    uint64_t sequence;
    enum side_kind kind;
};

struct recover {
    struct wal *wal;
    struct wal_recovery *recovery;
    char *errmsg;
    enum wal_start start;
    struct found *found;
    size_t n_found;
    size_t found_capacity;
    int status; /* of listing */
    struct wal_image image;
    uint64_t image_sequence; /* the file that it holds; 0: none */
    struct wal_image toc;
    struct side_file *sides;
    size_t n_sides;
    size_t sides_capacity;
    uint64_t indexed_end; /* the saved index covers the files with lower sequences */
    struct wal_replay replay;
    size_t base; /* index in found: the newest file with a complete checkpoint */
    /* The last complete flush: everything before it was synced, but maybe not the flush itself. */
    size_t tail;
    uint64_t tail_position; /* 0: a damaged flush follows it, which proves that it was synced as well */
    struct wal_name tail_prev;
};

/* Write the error to errmsg and return @rv. */
int wal_recover_fail(struct recover *r, int rv, const char *what, uint64_t sequence);
/* Load the file into r->image and find out its identity. */
int wal_recover_examine(struct recover *r, struct found *f) MUST_USE;

struct found *wal_recover_find(const struct recover *r, uint64_t sequence); /* NULL: there is no such file */
int wal_recover_size(const struct recover *r, const char *kind, uint64_t sequence, uint64_t *size) MUST_USE;
void wal_recover_count(struct recover *r, struct found *f, struct wal_file *file, uint64_t salt); /* @f counts */
void wal_recover_unread(struct found *f); /* its entries are known without reading it */

/* wal_restore.c. After an error of these two, recovery must begin again: see enum wal_start. */
int wal_restore(struct recover *r) MUST_USE;        /* does nothing if there is no index that fits */
int wal_restore_finish(struct recover *r) MUST_USE; /* everything is replayed */
int wal_saved_check(struct wal_image *image, struct wal_disk_index *out) MUST_USE; /* Errors: ERR_CORRUPT */

/* wal_fresh.c */
int wal_fresh_begin(struct recover *r, bool is_new) MUST_USE;
void wal_fresh_measure(struct recover *r); /* instead of that, for a read-only log: sets wal->start_needs */
int wal_fresh_open_files(struct recover *r) MUST_USE; /* open the files that count, for reading */
void wal_fresh_tidy_up(struct recover *r);

#endif
