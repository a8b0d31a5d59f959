/* Turns a stream of bytes into Kafka's frames without copying them. The socket is read straight into reference-counted
 * buffers, and frames point into these, so record batches stay where they arrived until they are on disk. */
#ifndef CAIRN_NODE_KAFKA_READER_H
#define CAIRN_NODE_KAFKA_READER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/buf.h"
#include "proto/base/err.h"

#define KAFKA_READ_BUFFER_SIZE (128u << 10) /* bytes of an ordinary buffer */
#define KAFKA_READ_SHORT_SIZE (8u << 10)    /* the same when memory is short: many clients may have begun a request */
#define KAFKA_READ_ROOM_MIN (4u << 10)      /* a buffer with less room than this is not used for reading any more */

/* A frame inside @buf, after its size field. Its receiver owns one reference to @buf. */
struct kafka_frame {
    const uint8_t *data;
    uint32_t size;
    struct buf *buf;
};

/* Call alloc, commit, next (while it returns true) and error in this order, as in proto/native/frame.h. One thread at a
 * time. Holds at most one ordinary buffer, or, for a larger frame, twice the bytes that have arrived. */
struct kafka_reader {
    struct buf_pool *pool; /* borrowed; may be NULL */
    uint32_t size_max;
    struct buf *buf;    /* the buffer that is being filled; NULL between bursts */
    size_t begin;       /* first byte that was not returned yet */
    size_t end;         /* end of the bytes read */
    size_t frame_bytes; /* size of the frame at @begin, with its size field; 0: not known yet */
    size_t first_bytes; /* first allocation for a frame that is larger than an ordinary buffer */
    int err;            /* sticky */
    uint8_t first[4];   /* with @err: the bytes that should have been a size */
};

void kafka_reader_init(struct kafka_reader *r, struct buf_pool *pool, uint32_t size_max);
void kafka_reader_close(struct kafka_reader *r);
/* Returns where to read next. Call it only after kafka_reader_next() has returned false. Errors: ERR_NOMEM, or the
 * sticky error. */
int kafka_reader_alloc(struct kafka_reader *r, uint8_t **base, size_t *length) MUST_USE;
bool kafka_reader_has_room(const struct kafka_reader *r); /* alloc would need no new memory */
void kafka_reader_commit(struct kafka_reader *r, size_t n);
bool kafka_reader_next(struct kafka_reader *r, struct kafka_frame *frame) MUST_USE;
/* Returns 0, or why the stream cannot be read further, with a text for the log. The peer may speak another protocol
 * (TLS, HTTP, Cairn's own). */
int kafka_reader_error(const struct kafka_reader *r, char reason[ERRMSG_SIZE]);
bool kafka_reader_partial(const struct kafka_reader *r);
size_t kafka_reader_held(const struct kafka_reader *r); /* memory held by a partial frame */
/* How many bytes of the current frame have not arrived; 0 if its size is not known. While this is not 0, only the next
 * alloc or close invalidates the memory from alloc. */
size_t kafka_reader_missing(const struct kafka_reader *r);
void kafka_reader_trim(struct kafka_reader *r);

#endif
