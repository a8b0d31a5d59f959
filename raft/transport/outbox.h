/* The send queue of one connection. It has two batches: one is filled while the other is written. Small data is copied
 * into a staging buffer; large payloads are sent from the entries' own buffers. */
#ifndef CAIRN_TRANSPORT_OUTBOX_H
#define CAIRN_TRANSPORT_OUTBOX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include "proto/base/entry.h"

#define OUTBOX_COPY_MAX 1024              /* bytes; smaller payloads are copied */
#define OUTBOX_STAGE_IDLE_BYTES (64u << 10) /* staging memory that outbox_trim() leaves to a batch */
#define OUTBOX_STAGE_KEEP_BYTES (1u << 20) /* staging memory that a batch keeps for its next use */

struct outbox_segment {
    const uint8_t *data; /* NULL: @size staged bytes from @offset */
    size_t offset;
    size_t size;
};

struct outbox_batch {
    uint8_t *stage;
    size_t stage_size;
    size_t stage_capacity;
    size_t stage_peak; /* since outbox_trim() */
    struct outbox_segment *segments;
    size_t n_segments;
    size_t segments_capacity;
    struct entry **entries; /* references that hold payloads of segments */
    size_t n_entries;
    size_t entries_capacity;
    size_t bytes;       /* of all segments */
    size_t frame_at;    /* stage offset of the open RAFT frame's header; SIZE_MAX: none open */
    size_t frame_bytes; /* payload of the open frame */
    uint64_t frames;
    uint64_t messages;
};

struct outbox {
    size_t limit_bytes; /* with more bytes waiting, messages are refused */
    size_t frame_max_bytes;
    struct outbox_batch batches[2];
    struct outbox_batch *filling;
    struct outbox_batch *flying; /* the batch that is being written; NULL: none */
    size_t sent;                 /* segments of @flying already given to the connection */
};

void outbox_init(struct outbox *o, size_t limit_bytes, size_t frame_max_bytes);
void outbox_close(struct outbox *o);
/* Free staging memory that was mostly unused since the last call. Otherwise one burst to each of a hundred peers would
 * keep hundreds of megabytes. */
void outbox_trim(struct outbox *o);

/* Bytes not yet written. */
size_t outbox_bytes(const struct outbox *o);
bool outbox_ready(const struct outbox *o); /* data is waiting and no write is running */

/* Errors (nothing queued): ERR_BUSY, ERR_TOO_BIG, ERR_NOMEM. */
int outbox_message(struct outbox *o, uint64_t group, const uint8_t *header, size_t size, struct entry *const *entries,
                   size_t n) MUST_USE;
/* A frame with a protobuf message and no payload. Errors: as above. */
int outbox_frame(struct outbox *o, uint8_t kind, uint16_t call, uint32_t correlation, const uint8_t *message,
                 size_t size) MUST_USE;

/* Fill @iov with the next pieces, at most @n_max, of the batch that is being written. If there is none, start the
 * filled one. Returns how many; 0: nothing is waiting. */
size_t outbox_take(struct outbox *o, struct iovec *iov, size_t n_max);
/* Everything that outbox_take() returned is written. True: the batch is complete, and its memory can be reused. */
bool outbox_written(struct outbox *o);

#endif
