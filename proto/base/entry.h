/* An entry of the replicated log: its header, which is the same on peer links and in the shard log, and a
 * reference-counted object that points to the payload. The leader computes the payload's checksum, and nobody
 * recomputes it: that would hide damage that happened in memory. */
#ifndef CAIRN_BASE_ENTRY_H
#define CAIRN_BASE_ENTRY_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/buf.h"
#include "proto/base/err.h"

#define ENTRY_VERSION 1
#define ENTRY_HEADER_SIZE 64 /* bytes on wire and disk, little-endian */
#define ENTRY_PAYLOAD_MAX (16u << 20)
/* No Raft log gets this far. Indexes from here on are those of compacted entries (raft/group/snapshot/extract.h). */
#define ENTRY_EXTRACT_INDEX (UINT64_C(1) << 61)

/* The numbers never change. New kinds may be proposed only after the cluster version was raised to one that knows
 * them. */
enum entry_kind {
    ENTRY_BARRIER = 1, /* Raft's own: empty, uses an index but no offset */
    ENTRY_CHANGE = 2,  /* Raft's own: an encoded configuration */
    ENTRY_BATCH = 3,   /* one record batch; uses the offsets [base_offset, base_offset + records) */
    ENTRY_COMMAND = 4  /* a versioned protobuf command of a state machine */
};

/* Header on wire and disk:
 *   0 u8 version | 1 u8 kind | 2 u16 flags (0) | 4 u32 length | 8 u64 group | 16 u64 index | 24 u64 term
 *   32 i64 time_ms | 40 i64 base_offset | 48 u32 payload crc32c | 52 u32 reserved (0) | 56 u32 reserved (0)
 *   60 u32 crc32c of bytes 0..59 */
struct entry {
    _Atomic uint32_t refs;
    uint8_t kind;        /* enum entry_kind */
    bool is_in_buf;      /* this struct lies in @buf too, and is freed with it */
    uint32_t length;     /* payload bytes */
    uint32_t crc;        /* crc32c of the payload, set once by the leader */
    uint64_t group;      /* group id */
    uint64_t index;      /* 0 until the core has set it */
    uint64_t term;
    int64_t time_ms;     /* leader's wall clock, never decreasing within a group */
    int64_t base_offset; /* Kafka offset of the first record; -1 if this kind uses no offsets */
    struct buf *buf;     /* holds one reference; may be NULL when length is 0 */
    const uint8_t *data; /* @length bytes inside @buf */
};

/* A new entry with one reference that takes its own reference on @buf. Computes the payload's checksum. NULL: out of
 * memory. @data must lie inside @buf (NULL with length 0). */
struct entry *entry_new(uint8_t kind, struct buf *buf, const uint8_t *data, uint32_t length) MUST_USE;
/* A new entry with the same header, which shares the payload. NULL: out of memory. */
struct entry *entry_copy(const struct entry *entry) MUST_USE;
/* The same with a copy of the payload, in a buffer of its own. */
struct entry *entry_clone(const struct entry *entry, struct buf_pool *pool) MUST_USE;
struct entry *entry_acquire(struct entry *entry);
void entry_release(struct entry *entry); /* NULL is allowed */

void entry_encode_header(const struct entry *entry, uint8_t out[ENTRY_HEADER_SIZE]);

/* Parse and check a header (version, kind, length limit, header checksum); fills everything but refs, buf and data.
 * Errors: ERR_VERSION, ERR_MALFORMED, ERR_TOO_BIG. */
int entry_decode_header(const uint8_t in[ENTRY_HEADER_SIZE], struct entry *out) MUST_USE;

/* An entry from a header and the payload that follows it at @data inside @buf; checks the payload's crc.
 * Errors: those of entry_decode_header, ERR_CORRUPT, ERR_NOMEM. */
int entry_decode(const uint8_t header[ENTRY_HEADER_SIZE], struct buf *buf, const uint8_t *data, struct entry **out) MUST_USE;
/* The same without an allocation, for many entries of one buffer: @place is unused memory in @buf. */
int entry_decode_in_buf(const uint8_t header[ENTRY_HEADER_SIZE], struct buf *buf, const uint8_t *data,
                        struct entry *place) MUST_USE;

/* True if the payload still has the checksum that the leader computed. */
bool entry_intact(const struct entry *entry);

#endif
