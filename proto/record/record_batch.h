/* The record batch, in Kafka's v2 layout. Producers send it, Raft groups replicate it, disks store it and consumers
 * read it, always with the same encoding. All functions here work directly on its bytes.
 *
 * Layout, big-endian:
 *    0 i64 base offset | 8 i32 length (of what follows: size - 12) | 12 i32 leader epoch | 16 i8 magic (2) | 17 u32 crc
 *   21 i16 attributes | 23 i32 last offset delta | 27 i64 base timestamp | 35 i64 max timestamp | 43 i64 producer id
 *   51 i16 producer epoch | 53 i32 base sequence | 57 i32 records count | 61 records
 * crc is the crc32c from byte 21 to the end. It does not cover base offset and leader epoch, so they can be changed
 * freely. */
#ifndef CAIRN_RECORD_BATCH_H
#define CAIRN_RECORD_BATCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"
#include "proto/record/codec.h"

#define RECORD_BATCH_HEADER_SIZE 61
#define RECORD_BATCH_LENGTH_END 12 /* bytes that the length field does not count */
#define RECORD_BATCH_CRC_BEGIN 21  /* first byte that the crc covers */
#define RECORD_BATCH_MAGIC 2
#define RECORD_BATCH_SIZE_MAX (16u << 20)      /* bytes of a whole batch: the limit of a log entry */
#define RECORD_SIZE_MIN 7                      /* bytes of the smallest record */
#define RECORD_TIMESTAMP_NONE (-1)             /* ms */
#define RECORD_TIMESTAMP_MIN (-62135596800000ll) /* ms: the start of the year 1 */
#define RECORD_TIMESTAMP_MAX 253402300799999ll /* ms: the end of the year 9999 */
#define RECORD_BATCH_COUNT_MAX ((int32_t)(CODEC_DECOMPRESSED_MAX / RECORD_SIZE_MIN))

#define RECORD_ATTRIBUTE_CODEC 0x07u
#define RECORD_ATTRIBUTE_APPEND_TIME 0x08u
#define RECORD_ATTRIBUTE_TRANSACTIONAL 0x10u
#define RECORD_ATTRIBUTE_CONTROL 0x20u
#define RECORD_ATTRIBUTE_KNOWN 0x3fu

struct record_batch_header {
    int64_t base_offset;
    uint32_t size; /* bytes of the whole batch, header included */
    int32_t leader_epoch;
    uint32_t crc;
    uint16_t attributes;
    int32_t last_offset_delta;
    int64_t base_timestamp; /* ms */
    int64_t max_timestamp;  /* ms; may be wrong until the leader has corrected it (record_inspect.h) */
    int64_t producer_id;    /* -1: none */
    int16_t producer_epoch;
    int32_t base_sequence;
    int32_t count; /* records */
};

static inline uint8_t record_batch_codec(const struct record_batch_header *h)
{
    return h->attributes & RECORD_ATTRIBUTE_CODEC;
}

static inline bool record_batch_is_control(const struct record_batch_header *h)
{
    return (h->attributes & RECORD_ATTRIBUTE_CONTROL) != 0;
}

static inline bool record_batch_is_transactional(const struct record_batch_header *h)
{
    return (h->attributes & RECORD_ATTRIBUTE_TRANSACTIONAL) != 0;
}

/* One past the offset of the last record. */
static inline int64_t record_batch_offset_next(const struct record_batch_header *h)
{
    return (int64_t)((uint64_t)h->base_offset + (uint64_t)h->last_offset_delta + 1); /* may wrap in an unchecked batch */
}

/* Read the header of the batch at @bytes; @size bytes are available. Checks only what is needed to step over batches:
 * the magic, and that 61 <= out->size <= min(@size, RECORD_BATCH_SIZE_MAX). To visit several batches in a row, step by
 * out->size; ERR_TORN at the end means that the last batch is incomplete.
 * Errors: ERR_TORN (the batch is longer than @size), ERR_VERSION (magic), ERR_MALFORMED (length). */
int record_batch_peek(const uint8_t *bytes, size_t size, struct record_batch_header *out) MUST_USE;

/* True if the crc of the batch at @bytes is right. Call record_batch_peek() first. */
bool record_batch_intact(const uint8_t *bytes, size_t size);

struct record_batch_limits {
    uint32_t size_max; /* bytes of the whole batch: max.message.bytes */
};

/* Check a produced batch without decompressing it: @bytes must be exactly one batch with a valid header and crc. Use
 * record_inspect() for the records. Fills @out on success; on error writes the reason to @errmsg (ERRMSG_SIZE bytes,
 * NULL allowed). Allocates nothing.
 * Errors: ERR_MALFORMED (lengths), ERR_VERSION (magic), ERR_BATCH_TOO_BIG, ERR_CORRUPT (crc), ERR_UNSUPPORTED_CODEC
 * (not in the codec table), ERR_INVALID_TIMESTAMP, ERR_INVALID_RECORD (all else). */
int record_batch_validate_header(const uint8_t *bytes, size_t size, const struct record_batch_limits *limits,
                                 struct record_batch_header *out, char *errmsg) MUST_USE;

/* The same, but also checks the records if they are not compressed. Errors: also those of record_inspect(). */
int record_batch_validate(const uint8_t *bytes, size_t size, const struct record_batch_limits *limits,
                          struct record_batch_header *out, char *errmsg) MUST_USE;

/* Set fields that the crc does not cover; @bytes has at least a header. */
void record_batch_set_base_offset(uint8_t *bytes, int64_t base_offset);
void record_batch_set_leader_epoch(uint8_t *bytes, int32_t leader_epoch);

/* Make a finished batch stand for the offsets from @begin to @end, and recompute its crc. Only for batches whose
 * records nobody reads. */
void record_batch_set_range(uint8_t *bytes, size_t size, int64_t begin, int64_t end);

/* Correct the newest timestamp (ms) of a finished batch of @size bytes and recompute its crc. */
void record_batch_set_max_timestamp(uint8_t *bytes, size_t size, int64_t max_timestamp);

/* The records of a finished batch of @size bytes get the time (ms) at which the leader appends them, instead of their
 * producer's. Recomputes the crc. */
void record_batch_set_append_time(uint8_t *bytes, size_t size, int64_t append_time);

/* Take a finished batch of @size bytes out of its transaction, and recompute its crc. It keeps its producer. */
void record_batch_clear_transactional(uint8_t *bytes, size_t size);

/* Change the producer's fields in a finished batch of @size bytes (after the producer got a new epoch) and recompute
 * its crc. */
void record_batch_set_producer(uint8_t *bytes, size_t size, int64_t producer_id, int16_t producer_epoch,
                               int32_t base_sequence);

#endif
