/* The layout of an object in a bucket, and how to read it: blocks, a protobuf footer that describes them, and a
 * trailer. The trailer is, little-endian:
 *
 *   0 SHA-256 of the footer | 32 u32 size of the footer | 36 u32 version | 40 the magic "CAIRNOBJ"
 *
 * A reference has the footer's hash, and the footer has the hash of each block. Pure; any thread. */
#ifndef CAIRN_BUCKET_OBJECT_H
#define CAIRN_BUCKET_OBJECT_H

#include "proto/base/entry.h"
#include "proto/bucket/cipher.h"
#include "proto/bucket/object_name.h"

#define OBJECT_VERSION 2           /* of encrypted objects */
#define OBJECT_VERSION_PLAINTEXT 1 /* of objects that are not encrypted */
#define OBJECT_MAGIC "CAIRNOBJ"
#define OBJECT_TRAILER_SIZE 48
#define OBJECT_SIZE_MAX (64u << 20)   /* so that no multipart upload is needed */
#define OBJECT_BLOCK_BYTES (1u << 20) /* a block ends with the entry that reaches this size */

/* Stored: the numbers never change. All but BLOCK_POINT are entries (a 64-byte header, then the payload) of one log of
 * one group, exactly as the source replica had them. */
enum block_kind {
    BLOCK_ENTRIES = 1, /* the Raft log */
    BLOCK_STATE = 2,   /* the state log: parts of a snapshot, and last its head */
    BLOCK_EXTRACT = 3, /* the extract log: compacted batches, and last their head */
    BLOCK_SEALED = 4,  /* parts of one sealed file */
    BLOCK_POINT = 5    /* a PointBody message (point.h) */
};

bool object_has_hash(const uint8_t *bytes, size_t size, const uint8_t expected[SHA256_SIZE]);

/* Sign the @footer if @cipher is on, hash it into @footer_sha256, and write the trailer after it. Errors: ERR_NOMEM. */
int object_trailer_write(const struct cipher *cipher, uint8_t *footer, uint32_t footer_size,
                         uint8_t footer_sha256[SHA256_SIZE]) MUST_USE;
/* The reference to the object @name of @object_size bytes, which ends with @trailer.
 * Errors: ERR_MALFORMED, ERR_VERSION. */
int object_trailer_read(const uint8_t trailer[OBJECT_TRAILER_SIZE], uint64_t object_size,
                        const struct object_name *name, struct object_ref *out) MUST_USE;
static inline uint64_t object_size(const struct object_ref *ref)
{
    return (uint64_t)ref->footer_offset + ref->footer_size + OBJECT_TRAILER_SIZE;
}

/* Decode the @ref->footer_size bytes at @ref->footer_offset. In the result, the name and cluster are the expected ones,
 * the blocks fill the object up to the footer and are of kinds that such an object has, and object_ref_decode() accepts
 * all references. Errors: ERR_CORRUPT another hash; ERR_MALFORMED (also if memory is short). */
int object_footer_read(const struct uuid *cluster, const struct object_ref *ref, const uint8_t *bytes,
                       Cairn__Bucket__Footer **out) MUST_USE;
void object_footer_free(Cairn__Bucket__Footer *footer); /* NULL is allowed */
struct encryption object_encryption(const Cairn__Bucket__Footer *footer);

/* Write @n entries as the block at @offset in @object. With a @cipher that is on, @tag is a result. Errors: ERR_NOMEM.
 */
int object_block_write(const struct cipher *cipher, struct entry *const *entries, size_t n, uint8_t *object,
                       uint32_t offset, uint8_t tag[CIPHER_TAG_SIZE]) MUST_USE;
/* Compare the @block->size @bytes with the block's hash. Errors: ERR_CORRUPT. */
int object_block_check(const Cairn__Bucket__Block *block, const uint8_t *bytes) MUST_USE;
/* Decode a block of entries whose @bytes lie in @buf, after object_block_check() and any decryption. @out has room for
 * @block->entries references, which the caller releases; after an error there are none.
 * Errors: ERR_MALFORMED, ERR_VERSION, ERR_CORRUPT, ERR_TOO_BIG, ERR_NOMEM. */
int object_block_entries(const Cairn__Bucket__Block *block, struct buf *buf, const uint8_t *bytes,
                         struct entry **out) MUST_USE;

#endif
