#include "proto/base/entry.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/block.h"
#include "proto/base/crc32c.h"
#include "proto/base/cursor.h"

#define HEADER_CRC_OFFSET 60

static_assert(HEADER_CRC_OFFSET + sizeof(uint32_t) == ENTRY_HEADER_SIZE, "the header ends with its checksum");

/* Whether length and pointers fit together, and the payload is inside its buffer. */
static bool payload_in_buf(const struct buf *buf, const uint8_t *data, uint32_t length)
{
    if (length == 0) {
        return true;
    }
    return buf != NULL && data >= buf->data && length <= buf->capacity &&
           (size_t)(data - buf->data) <= buf->capacity - length;
}

struct entry *entry_new(uint8_t kind, struct buf *buf, const uint8_t *data, uint32_t length)
{
    struct entry *entry;

    assert(kind >= ENTRY_BARRIER && kind <= ENTRY_COMMAND);
    assert(length <= ENTRY_PAYLOAD_MAX);
    assert(payload_in_buf(buf, data, length));
    entry = block_new_zeroed(sizeof(*entry));
    if (entry == NULL) {
        return NULL;
    }
    atomic_init(&entry->refs, 1);
    entry->kind = kind;
    entry->length = length;
    entry->crc = crc32c(0, data, length);
    entry->base_offset = -1;
    entry->buf = buf != NULL ? buf_acquire(buf) : NULL;
    entry->data = data;
    return entry;
}

struct entry *entry_acquire(struct entry *entry)
{
    uint32_t before = atomic_fetch_add_explicit(&entry->refs, 1, memory_order_relaxed);

    assert(before > 0 && before < UINT32_MAX);
    (void)before;
    return entry;
}

void entry_release(struct entry *entry)
{
    uint32_t before;

    if (entry == NULL) {
        return;
    }
    before = atomic_fetch_sub_explicit(&entry->refs, 1, memory_order_acq_rel);
    assert(before > 0);
    if (before != 1) {
        return;
    }
    struct buf *buf = entry->buf;
    if (!entry->is_in_buf) {
        block_free(entry, sizeof(*entry));
    }
    buf_release(buf);
}

void entry_encode_header(const struct entry *entry, uint8_t out[ENTRY_HEADER_SIZE])
{
    struct writer w;

    assert(entry->length <= ENTRY_PAYLOAD_MAX);
    writer_init(&w, out, ENTRY_HEADER_SIZE);
    writer_u8(&w, ENTRY_VERSION);
    writer_u8(&w, entry->kind);
    writer_u16(&w, 0);
    writer_u32(&w, entry->length);
    writer_u64(&w, entry->group);
    writer_u64(&w, entry->index);
    writer_u64(&w, entry->term);
    writer_i64(&w, entry->time_ms);
    writer_i64(&w, entry->base_offset);
    writer_u32(&w, entry->crc);
    writer_u64(&w, 0);
    writer_u32(&w, crc32c(0, out, HEADER_CRC_OFFSET));
    assert(!writer_failed(&w) && w.position == ENTRY_HEADER_SIZE);
}

int entry_decode_header(const uint8_t in[ENTRY_HEADER_SIZE], struct entry *out)
{
    struct cursor c;
    uint8_t kind;
    uint16_t flags;
    uint32_t length;
    struct cursor tail;

    cursor_init(&c, in, ENTRY_HEADER_SIZE);
    /* Check the version first: other versions may have their checksum in another place. */
    if (cursor_u8(&c) != ENTRY_VERSION) {
        return ERR_VERSION;
    }
    cursor_init(&tail, in + HEADER_CRC_OFFSET, sizeof(uint32_t));
    if (cursor_u32(&tail) != crc32c(0, in, HEADER_CRC_OFFSET)) {
        return ERR_MALFORMED;
    }
    cursor_init(&tail, in + HEADER_CRC_OFFSET - sizeof(uint64_t), sizeof(uint64_t));
    kind = cursor_u8(&c);
    flags = cursor_u16(&c);
    if (kind < ENTRY_BARRIER || kind > ENTRY_COMMAND || flags != 0 || cursor_u64(&tail) != 0) {
        return ERR_MALFORMED;
    }
    length = cursor_u32(&c);
    if (length > ENTRY_PAYLOAD_MAX) {
        return ERR_TOO_BIG;
    }
    out->kind = kind;
    out->length = length;
    out->group = cursor_u64(&c);
    out->index = cursor_u64(&c);
    out->term = cursor_u64(&c);
    out->time_ms = cursor_i64(&c);
    out->base_offset = cursor_i64(&c);
    out->crc = cursor_u32(&c);
    assert(!cursor_failed(&c));
    return 0;
}

/* Fills everything but @buf and @is_in_buf. */
static int decode(const uint8_t header[ENTRY_HEADER_SIZE], const struct buf *buf, const uint8_t *data, struct entry *entry)
{
    int rv = entry_decode_header(header, entry);

    if (rv != 0) {
        return rv;
    }
    /* The length came from the network. If it is larger than the received data, that is an error, not a bug of ours. */
    if (!payload_in_buf(buf, data, entry->length)) {
        return ERR_MALFORMED;
    }
    entry->data = entry->length > 0 ? data : NULL;
    atomic_init(&entry->refs, 1);
    return entry_intact(entry) ? 0 : ERR_CORRUPT;
}

int entry_decode(const uint8_t header[ENTRY_HEADER_SIZE], struct buf *buf, const uint8_t *data, struct entry **out)
{
    struct entry *entry = block_new_zeroed(sizeof(*entry));
    int rv = entry == NULL ? ERR_NOMEM : decode(header, buf, data, entry);

    if (rv != 0) {
        block_free(entry, sizeof(*entry));
        return rv;
    }
    entry->buf = entry->length > 0 ? buf_acquire(buf) : NULL;
    *out = entry;
    return 0;
}

int entry_decode_in_buf(const uint8_t header[ENTRY_HEADER_SIZE], struct buf *buf, const uint8_t *data,
                        struct entry *place)
{
    int rv = decode(header, buf, data, place);

    assert(payload_in_buf(buf, (const uint8_t *)place, sizeof(*place)));
    if (rv == 0) {
        place->is_in_buf = true;
        place->buf = buf_acquire(buf);
    }
    return rv;
}

bool entry_intact(const struct entry *entry)
{
    return crc32c(0, entry->data, entry->length) == entry->crc;
}

struct entry *entry_copy(const struct entry *entry)
{
    uint8_t header[ENTRY_HEADER_SIZE];
    struct entry *copy = NULL;

    entry_encode_header(entry, header);
    return entry_decode(header, entry->buf, entry->data, &copy) == 0 ? copy : NULL;
}

struct entry *entry_clone(const struct entry *entry, struct buf_pool *pool)
{
    struct buf *buf = buf_new(pool, entry->length);
    uint8_t header[ENTRY_HEADER_SIZE];
    struct entry *clone = NULL;

    if (buf == NULL) {
        return NULL;
    }
    if (entry->length > 0) {
        memcpy(buf->data, entry->data, entry->length);
    }
    entry_encode_header(entry, header);
    int rv = entry_decode(header, buf, buf->data, &clone);
    buf_release(buf);
    return rv == 0 ? clone : NULL;
}
