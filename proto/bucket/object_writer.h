/* Builds an object. Adding entries only takes references, so an event loop can do it. object_writer_finish() copies,
 * encrypts and hashes, and belongs on a worker. Pure; one thread at a time. */
#ifndef CAIRN_BUCKET_OBJECT_WRITER_H
#define CAIRN_BUCKET_OBJECT_WRITER_H

#include "proto/bucket/object.h"

/* The log that entries come from. */
struct block_source {
    enum block_kind kind;
    uint64_t group;
    uint64_t sealed_begin; /* BLOCK_SEALED: the file's range */
    uint64_t sealed_end;
};

/* Zeroed: empty. */
struct object_writer {
    uint64_t size_bytes; /* of the blocks */
    size_t n_blocks;
    size_t n_entries;
    /* private */
    struct writer_block *blocks;
    struct entry **entries;
};

/* What the footer has besides the blocks. */
struct object_footer_fields {
    struct uuid cluster;
    struct object_name name;
    const struct object_ref *references;
    size_t n_references;
    Cairn__Bucket__PointHead *point;
    const struct cipher *cipher; /* NULL is allowed. A point is only signed */
};

/* Add @entry to the last block if it continues that one, else to a new block. Takes its own reference.
 * Errors: ERR_NOMEM, nothing was added. */
int object_writer_add_entry(struct object_writer *w, const struct block_source *source, struct entry *entry) MUST_USE;
/* Add a BLOCK_POINT. Errors: ERR_NOMEM. */
int object_writer_add_body(struct object_writer *w, const Cairn__Bucket__PointBody *body) MUST_USE;
/* The object, which has object_size(@ref) bytes in a buffer of no pool. @w is empty afterwards, also after an error.
 * Errors: ERR_TOO_BIG above OBJECT_SIZE_MAX; ERR_CORRUPT an entry was damaged in memory; ERR_NOMEM. */
int object_writer_finish(struct object_writer *w, const struct object_footer_fields *fields, struct buf **out,
                         struct object_ref *ref) MUST_USE;
void object_writer_clear(struct object_writer *w);

#endif
