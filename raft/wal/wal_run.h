/* Encodes and decodes the runs of a pack (wal_format.h). It does no I/O, and runs on any thread. */
#ifndef CAIRN_WAL_RUN_H
#define CAIRN_WAL_RUN_H

#include <zstd.h>

#include "raft/wal/wal_internal.h"

/* The uncompressed beginning of a run, which has all that the index needs. */
struct wal_run_head {
    struct wal_disk_record record;
    struct wal_disk_run run;
    uint32_t size;        /* with its table and padding; the body follows */
    struct cursor table;  /* at the entry after ... */
    struct wal_item item; /* ... this one */
};

/* Parse the head in @size bytes, whose checksum the caller has checked. Errors: ERR_CORRUPT. */
int wal_run_head_parse(const uint8_t *bytes, size_t size, struct wal_run_head *head) MUST_USE;
/* The item of the next of the head->run.n entries, without its file. Valid until the next call. */
const struct wal_item *wal_run_head_next(struct wal_run_head *head);

/* Contexts and memory that one thread uses again for each run. It begins zeroed. */
struct wal_codec {
    ZSTD_CCtx *compressor;
    ZSTD_DCtx *decompressor;
    struct wal_bytes plain;
    struct wal_bytes check;
};
void wal_codec_close(struct wal_codec *codec);

/* How many of @n consecutive entries make the next run, so that all runs are about equally long. @last_index is that
 * of their group. */
uint32_t wal_run_entries(struct entry *const *entries, uint32_t n, uint64_t last_index);

struct wal_run_source {
    struct wal_owner owner;
    struct entry *const *entries;
    uint32_t n;
    bool compresses; /* if that saves enough */
};

/* Append the run's record to @to. The caller sets its position, and seals it.
 * Errors: ERR_NOMEM; ERR_CORRUPT the compressed body does not decode to the same bytes. */
int wal_run_encode(struct wal_codec *codec, const struct wal_run_source *source, struct wal_bytes *to) MUST_USE;

/* Decode the entries [first, first + n) of the run whose record is at @bytes, and check them by their leader's
 * checksums. They share one buffer of @pool. After an error, the caller releases those of @out that are set.
 * Errors: ERR_CORRUPT, ERR_NOMEM. */
int wal_run_decode(struct wal_codec *codec, const uint8_t *bytes, size_t size, uint32_t seed, struct buf_pool *pool,
                   uint64_t first, uint32_t n, struct entry **out) MUST_USE;

#endif
