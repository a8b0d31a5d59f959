/* A segment: consecutive record batches of a tiered partition, as an object (object.h) with the name
 *
 *   CLUSTER/groups/GROUP/seg-FIRST-LAST-ID
 *
 * FIRST and LAST are its first and last offset. Its footer has the offsets and times of each block, and every aborted
 * transaction that overlaps it, so a reader needs no other object. Nothing that is checked depends on the cluster or
 * the group, so a restore can copy the object unchanged. object_name_parse() does not accept these names.
 * Pure; any thread. Hashing belongs on a worker. */
#ifndef CAIRN_BUCKET_SEGMENT_H
#define CAIRN_BUCKET_SEGMENT_H

#include "proto/bucket/object.h"

#define SEGMENT_NAME_SIZE 128 /* with the NUL */

struct segment_name {
    int64_t begin; /* it stands for the offsets [begin, end) */
    int64_t end;
    uint64_t id; /* random, so that a late PUT replaces nothing */
};

/* Everything in a segment can be verified from this. */
struct segment_ref {
    struct segment_name name;
    uint32_t footer_offset;
    uint32_t footer_size;
    uint8_t footer_sha256[SHA256_SIZE];
};

/* Of the batches of a segment or a block. The times are those of struct batch_part. */
struct segment_summary {
    int64_t bytes;       /* without the entry headers, as retention.bytes counts them */
    int64_t appended_ms; /* entry time of the first batch */
    int64_t last_ms;     /* ... and of the last one */
    int64_t newest_ms;   /* record_batch_newest_ms() */
    int64_t time_max;    /* record_batch_time_max() */
};

struct segment_block {
    int64_t begin; /* it stands for the offsets [begin, end); its last batch ends at @end */
    int64_t end;
    struct segment_summary summary;
    uint32_t offset; /* its place in the object */
    uint32_t size;
    uint32_t batches;
    uint8_t sha256[SHA256_SIZE];
    uint8_t tag[CIPHER_TAG_SIZE];
};

struct segment_aborted {
    int64_t producer_id;
    int64_t first_offset;  /* may be before the segment */
    int64_t marker_offset; /* may be after it */
};

/* One allocation of @memory_bytes: free() it. */
struct segment_footer {
    size_t memory_bytes;
    struct encryption encryption;
    uint64_t home;   /* if it is encrypted: segment_home() of the partition that has uploaded it */
    size_t n_blocks; /* at least 1; they cover the segment's offsets without gaps */
    size_t n_aborted;
    struct segment_block *blocks;
    struct segment_aborted *aborted; /* ordered by first offset */
};

/* Both return @out. The prefix is what the names of all segments of the group begin with. */
const char *segment_name_format(const struct uuid *cluster, uint64_t group, const struct segment_name *name,
                                char out[SEGMENT_NAME_SIZE]);
const char *segment_prefix_format(const struct uuid *cluster, uint64_t group, char out[SEGMENT_NAME_SIZE]);
/* False: segment_name_format() gives no such text. */
bool segment_name_parse(const char *text, struct uuid *cluster, uint64_t *group, struct segment_name *name);

static inline uint64_t segment_size(const struct segment_ref *ref)
{
    return (uint64_t)ref->footer_offset + ref->footer_size + OBJECT_TRAILER_SIZE;
}
/* Stands for a partition of one cluster. It is never 0. */
uint64_t segment_home(const struct uuid *cluster, uint64_t group);
/* Check a reference that was stored or received before using it. */
bool segment_ref_is_valid(const struct segment_ref *ref);

struct segment_input {
    uint64_t id;
    int64_t begin;                /* at most the base offset of the first batch */
    struct entry *const *batches; /* committed ENTRY_BATCH entries in order; at least one */
    size_t n_batches;
    const struct segment_aborted *aborted; /* all that overlap the batches, ordered by first offset */
    size_t n_aborted;
    uint32_t block_bytes;        /* only a block of one batch is larger; 0: OBJECT_BLOCK_BYTES */
    const struct cipher *cipher; /* NULL is allowed */
    uint64_t home;               /* if that is on */
};

/* Build the object: segment_size(@ref) bytes in a buffer of no pool. It ends with the last batch.
 * Errors: ERR_TOO_BIG above OBJECT_SIZE_MAX; ERR_CORRUPT an entry was damaged in memory; ERR_MALFORMED @in is not as
 * described; ERR_NOMEM. */
int segment_build(const struct segment_input *in, struct buf **out, struct segment_ref *ref,
                  struct segment_summary *summary) MUST_USE;

/* Build the object that stands for the offsets of a lost segment: empty batches, as compaction leaves them. The same
 * @name and @time_ms always give the same bytes. Errors: ERR_TOO_BIG, ERR_NOMEM. */
int segment_build_placeholder(const struct segment_name *name, int64_t time_ms, struct buf **out,
                              struct segment_ref *ref) MUST_USE;

/* The reference to the segment @name of @object_size bytes, which ends with @trailer.
 * Errors: ERR_MALFORMED, ERR_VERSION. */
int segment_trailer_read(const uint8_t trailer[OBJECT_TRAILER_SIZE], uint64_t object_size,
                         const struct segment_name *name, struct segment_ref *out) MUST_USE;
/* Verify and decode the @ref->footer_size bytes at @ref->footer_offset.
 * Errors: ERR_CORRUPT another hash; ERR_MALFORMED; ERR_NOMEM. */
int segment_footer_read(const struct segment_ref *ref, const uint8_t *bytes, struct segment_footer **out) MUST_USE;
/* A footer of only the @block of @footer, with the aborted transactions that overlap it. NULL: out of memory. */
struct segment_footer *segment_footer_part(const struct segment_footer *footer,
                                           const struct segment_block *block) MUST_USE;
/* The position of the first block that ends after @offset. n_blocks: there is none. */
size_t segment_block_find(const struct segment_footer *footer, int64_t offset);
/* Verify the @block->size @bytes: their hash, and that they are the batches that the footer describes.
 * Errors: ERR_CORRUPT another hash; ERR_MALFORMED. */
int segment_block_check(const struct segment_block *block, const uint8_t *bytes) MUST_USE;
/* The same for an encrypted block, which is decrypted in place. Its tag replaces the hash.
 * Errors: ERR_CORRUPT another tag; ERR_MALFORMED; ERR_NOMEM. */
int segment_block_decrypt(const struct segment_block *block, const struct cipher *cipher, uint8_t *bytes) MUST_USE;
/* Step through a block that was checked: decode the header of the entry at *@position (0 at first) into @entry, point
 * its data at the batch, and advance. @entry has no buffer and no references. Its group, index and term are those of
 * the replica that uploaded it, and mean nothing after a restore. False: the block has ended. */
bool segment_block_next(const struct segment_block *block, const uint8_t *bytes, uint32_t *position,
                        struct entry *entry);
/* Verify a whole object of segment_size(@ref) bytes; of an encrypted one, only the hashes.
 * Errors: ERR_CORRUPT, ERR_MALFORMED, ERR_NOMEM. */
int segment_check(const struct segment_ref *ref, const uint8_t *bytes) MUST_USE;

#endif
