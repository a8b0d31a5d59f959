/* Turn the queue into bytes: plan and encode one flush at a time, in wal.flush. */
#ifndef CAIRN_WAL_ENCODE_H
#define CAIRN_WAL_ENCODE_H

#include "raft/wal/wal_internal.h"

/* The part of the queue that the next flush writes. */
struct wal_plan {
    uint64_t bytes;   /* in the file, before padding to a block */
    uint64_t staging; /* how many of them go through the staging buffer */
    uint32_t directs; /* payloads written without copying */
    uint32_t records;
    uint32_t whole;  /* writes that the flush completes */
    uint32_t heads;  /* writes that it at least begins: whole or whole + 1 */
    uint32_t cursor; /* in a write that it begins but does not complete: entries up to here */
};

/* Plan a flush of at most @limit bytes, but at least one record. Reserves all memory, so that encoding cannot fail.
 * Errors: ERR_NOMEM, nothing has changed. */
int wal_plan(struct wal *wal, struct wal_plan *plan, uint64_t limit) MUST_USE;
/* Encode the planned flush into wal.flush. Its entries get their file positions. Writes that it completes move to
 * wal.flush.done. */
void wal_encode_flush(struct wal *wal, const struct wal_plan *plan, uint16_t flags);
size_t wal_checkpoint_size(size_t n_files, size_t n_groups); /* in whole blocks */
/* Encode the header and checkpoint of @file into wal.flush. @prev is the last flush of the previous file. The
 * checkpoint is written twice, as flushes @sequence and @sequence + 1, because after older files are recycled nothing
 * else knows the groups.
 * Errors: ERR_NOMEM. */
int wal_encode_begin(struct wal *wal, struct wal_file *file, uint64_t sequence, struct wal_name prev) MUST_USE;

/* What the header of a flush says. */
struct wal_frame {
    uint64_t offset;
    uint64_t sequence;
    struct wal_name prev;
    struct wal_name file_prev; /* only in the copy of a checkpoint */
    const struct wal_disk_group *groups;
    uint32_t n_groups;
    uint32_t n_records;
    uint16_t flags;
    uint64_t length;
};
/* Write the header of a flush and its list of groups to @to, and return its name. These two work on any thread. */
struct wal_name wal_encode_frame(uint8_t *to, const struct wal_file *file, const struct wal_frame *frame);
struct wal_disk_file wal_file_header(const struct wal *wal, const struct wal_file *file, struct wal_name prev); /* unsealed */

/* Write the record's header and the entry's header; returns their size. */
size_t wal_put_entry_header(uint8_t *to, uint32_t seed, uint8_t kind, const struct wal_group *g,
                            const struct entry *entry);
int wal_staging_reserve(struct wal_flush *flush, size_t size) MUST_USE; /* its content is lost */

#endif
