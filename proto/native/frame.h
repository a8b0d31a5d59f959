/* The native protocol's frame: a fixed header, a protobuf message, and a raw payload, so that record bytes never pass
 * through protobuf. No I/O here: the connections of nodes and clients both use this code. */
#ifndef CAIRN_NATIVE_FRAME_H
#define CAIRN_NATIVE_FRAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/buf.h"
#include "proto/base/err.h"

#define FRAME_MAGIC 0x314E5243u /* "CRN1" */
#define FRAME_VERSION 1
#define FRAME_HEADER_SIZE 32
#define FRAME_MESSAGE_MAX (1u << 20)           /* bytes */
#define FRAME_PAYLOAD_MAX (64u << 20)          /* bytes */
#define FRAME_READ_BUFFER_SIZE (128u << 10)    /* bytes of a reader's ordinary buffer */
#define FRAME_READ_BUFFER_SIZE_MIN (16u << 10) /* smallest ordinary buffer */
#define FRAME_READ_ROOM_MIN (4u << 10) /* no read into a buffer that has less room than this after its last frame */

enum frame_kind { FRAME_REQUEST = 1, FRAME_RESPONSE = 2 };

/* The encoded header, little-endian. Magic, version and checksum are at the same place in every version:
 *   0 u32 magic | 4 u8 frame version | 5 u8 kind | 6 u16 call | 8 u16 call version | 10 u16 status (0 in a request)
 *   12 u32 correlation | 16 u32 message length | 20 u32 payload length | 24 u32 reserved (0) | 28 u32 crc32c of 0..27
 */
struct frame_header {
    uint8_t kind;            /* enum frame_kind */
    uint16_t call;           /* enum call (calls.h) */
    uint16_t call_version;   /* of message and payload */
    uint16_t status;         /* response: a code of err.h, 0 = ok; request: 0 */
    uint32_t correlation;    /* chosen by the requester; the response repeats it */
    uint32_t message_length; /* bytes of protobuf after the header */
    uint32_t payload_length; /* raw bytes after the message */
};

/* The largest sizes that one side accepts; at most FRAME_MESSAGE_MAX and FRAME_PAYLOAD_MAX. */
struct frame_limits {
    uint32_t message_max; /* bytes */
    uint32_t payload_max; /* bytes */
};

void frame_encode_header(const struct frame_header *h, uint8_t out[FRAME_HEADER_SIZE]);

/* Errors: ERR_MALFORMED (wrong magic, checksum, kind or reserved fields), ERR_VERSION (unsupported frame version),
 * ERR_TOO_BIG (a length above @limits). */
int frame_decode_header(const uint8_t in[FRAME_HEADER_SIZE], const struct frame_limits *limits,
                        struct frame_header *out) MUST_USE;

/* Bytes of the whole frame. */
static inline size_t frame_size(const struct frame_header *h)
{
    return (size_t)FRAME_HEADER_SIZE + h->message_length + h->payload_length;
}

/* A received frame. @message and @payload point into @buf (unaligned); the receiver owns one reference on it. */
struct frame {
    struct frame_header header;
    const uint8_t *message;
    const uint8_t *payload;
    struct buf *buf;
};

/* Turns a stream of bytes into frames without copying payloads: the socket is read directly into reference-counted
 * buffers, and frames point into them. Only a partial frame at the end of a buffer is moved. A frame larger than an
 * ordinary buffer gets memory as its bytes arrive, twice as much each time, so that an announced length alone takes
 * none.
 *
 *     rv = frame_reader_alloc(&r, &base, &length);      then read up to @length bytes to @base, n arrived:
 *     frame_reader_commit(&r, n);
 *     while (frame_reader_next(&r, &frame)) { ...; buf_release(frame.buf); }
 *     rv = frame_reader_error(&r);                      invalid data: close this connection
 *
 * One thread at a time. Holds at most one ordinary buffer, or twice the received bytes of a larger frame. */
struct frame_reader {
    struct buf_pool *pool; /* borrowed */
    struct frame_limits limits;
    size_t buffer_size; /* of an ordinary buffer */
    struct buf *buf;    /* being filled; NULL while nothing arrives */
    size_t begin;       /* first byte of @buf that was not returned in a frame yet */
    size_t end;         /* end of the bytes read */
    size_t frame_bytes; /* size of the frame at @begin if its header was decoded, else 0 */
    size_t first_bytes; /* memory that a frame larger than an ordinary buffer gets at once */
    bool trusts;        /* the owner has asked for the frames, so each gets all its memory at once and is never moved */
    struct frame_header header;
    int err; /* sticky */
};

/* @pool may be NULL (plain memory). @buffer_size 0: FRAME_READ_BUFFER_SIZE. */
void frame_reader_init(struct frame_reader *r, struct buf_pool *pool, const struct frame_limits *limits,
                       size_t buffer_size);
/* Release the buffer; frames that were returned keep their own references. */
void frame_reader_close(struct frame_reader *r);

/* Get memory for the next read, at least one byte. Call it only after frame_reader_next() returned false; otherwise
 * memory would grow without a limit. The memory is valid until the next call on @r. It may be called again without a
 * commit in between. Errors: ERR_NOMEM (not sticky), or the sticky error. */
int frame_reader_alloc(struct frame_reader *r, uint8_t **base, size_t *length) MUST_USE;
/* True if frame_reader_alloc() needs no new memory, so reading may continue even if memory is short. */
bool frame_reader_has_room(const struct frame_reader *r);
/* @n bytes were read into the memory of frame_reader_alloc(); 0 is allowed. */
void frame_reader_commit(struct frame_reader *r, size_t n);
/* Get the next complete frame. False: more bytes are needed, or frame_reader_error() is set; @frame is unchanged. */
bool frame_reader_next(struct frame_reader *r, struct frame *frame) MUST_USE;
/* 0, or the reason why the stream cannot be used any more: ERR_MALFORMED, ERR_VERSION, ERR_TOO_BIG. */
int frame_reader_error(const struct frame_reader *r);
/* True if a frame is incomplete. If the connection ends now, the frame was cut off. */
bool frame_reader_partial(const struct frame_reader *r);
size_t frame_reader_held(const struct frame_reader *r); /* bytes of memory that a partial frame holds */
/* How many bytes of the current frame have not arrived; 0 if its size is not known. While this is not 0, only the next
 * alloc or close invalidates the memory from alloc. */
size_t frame_reader_missing(const struct frame_reader *r);
/* Release the buffer if nothing uses it any more. Idle connections call this again and again. */
void frame_reader_trim(struct frame_reader *r);

#endif
