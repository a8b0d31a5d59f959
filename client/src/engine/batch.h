/* A batch of a producer: the memory into which records are copied, and the batch's progress. */
#ifndef CAIRN_CLIENT_BATCH_H
#define CAIRN_CLIENT_BATCH_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/buf.h"
#include "proto/base/list.h"
#include "proto/record/record_builder.h"

struct producer_partition;

enum batch_state {
    BATCH_OPEN,   /* takes records (accum) */
    BATCH_SEALED, /* full or due (accum) */
    BATCH_QUEUED, /* the sender has it, and sends it for the first time or again */
    BATCH_SENT,   /* on the wire, unanswered */
    BATCH_DONE    /* its status is known */
};

struct batch {
    struct list all_link; /* accum->all: batches without a reported result, oldest first */
    struct list link;     /* partition->sealed, then partition->queue, then done lists */
    struct producer_partition *partition;
    struct buf *memory;
    struct record_builder builder;
    void **tags; /* one for each record; this memory stays with the struct when the batch is reused */
    uint64_t owner;   /* of all records (outcomes.h), unless ... */
    uint64_t *owners; /* ... this is not NULL: then it has one for each */
    uint32_t tags_capacity;
    uint64_t number;     /* in order of creation */
    uint64_t created_ns; /* by its first record */

    /* The sender's. */
    enum batch_state state;
    uint8_t *bytes; /* finished, in @memory */
    size_t size;
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t sequence;
    uint32_t attempt;  /* counts how often it was sent; an answer to an older attempt does not count */
    unsigned requests; /* requests that contain it; its memory stays until they are gone */
    bool stamped;      /* has producer id, epoch and sequence number, for the partition's present epoch */
    bool ever_sent;
    uint64_t first_sent_ns;
    bool ambiguous;  /* an attempt may have been written, and nobody knows */
    bool sent_first; /* when this attempt was sent, no earlier request was without an answer */
    bool told;       /* its result was reported; only requests still need it */
    bool is_extra;   /* it has taken no room: a further piece of a split batch (producer_split.c), or an expired one */
    bool is_suspect; /* a piece that may be refused again: nothing is sent behind it */
    int status;
    int64_t base_offset;
    char *text; /* the error text of the node, or NULL */
};

/* Creates a batch with @capacity bytes of memory. NULL: out of memory. */
struct batch *batch_new(struct buf_pool *pool, size_t capacity);
void batch_free(struct batch *b);
/* Makes a used batch as fresh as one of batch_new(). False: out of memory; then the batch is unchanged. */
bool batch_renew(struct batch *b, struct buf_pool *pool, size_t capacity);
/* Give the arena back. */
void batch_drop_memory(struct batch *b);
/* Moves the records to a larger piece of memory, of @capacity bytes. Errors: ERR_NOMEM. */
int batch_grow(struct batch *b, struct buf_pool *pool, size_t capacity) MUST_USE;
/* Sets the tag and the owner of the record that is appended next. Errors: ERR_NOMEM. */
int batch_label_next(struct batch *b, void *tag, uint64_t owner) MUST_USE;

static inline uint64_t batch_owner(const struct batch *b, int32_t record)
{
    return b->owners != NULL ? b->owners[record] : b->owner;
}

/* Finishes the batch: compresses it, and writes producer id, epoch and sequence number. If it was finished before,
 * it gets new ones; then no request may still use it. Errors: ERR_NOMEM. */
int batch_stamp(struct batch *b, const struct record_batch_stamp *stamp, struct codec_scratch *scratch) MUST_USE;

#endif
