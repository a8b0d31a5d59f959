#include "raft/wal/wal_run.h"

#include <stdalign.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/crc32c.h"

static constexpr int ZSTD_LEVEL = 1;            /* higher ones cost more time, and save nothing at this size */
static constexpr size_t ROW_BYTES_MAX = 13;     /* of an entry in the table, ... */
static constexpr size_t DETAILS_BYTES_MAX = 22; /* ... and after the payloads */
static constexpr size_t HEAD_FIXED_BYTES = sizeof(struct wal_disk_record) + sizeof(struct wal_disk_run);

/* A row of the table is a varint with these fields, followed by the term if that is new. */
enum { ROW_NEW_TERM = 1, ROW_KIND_SHIFT = 1, ROW_KIND_MASK = 7, ROW_LENGTH_SHIFT = 4 };

/* What the details of an entry are differences to. Only batches have offsets, so they have a base of their own. */
struct bases {
    uint64_t time_ms;
    uint64_t offsets[2];
};

void wal_codec_close(struct wal_codec *codec)
{
    (void)ZSTD_freeCCtx(codec->compressor);
    (void)ZSTD_freeDCtx(codec->decompressor);
    free(codec->plain.data);
    free(codec->check.data);
    *codec = (struct wal_codec){};
}

/* Errors: ERR_CORRUPT, ERR_NOMEM. */
static int decompress(struct wal_codec *codec, const uint8_t *frame, size_t size, uint8_t *to, size_t plain_bytes)
{
    if (codec->decompressor == nullptr) {
        codec->decompressor = ZSTD_createDCtx();
    }
    if (codec->decompressor == nullptr) {
        return ERR_NOMEM;
    }
    return ZSTD_decompressDCtx(codec->decompressor, to, plain_bytes, frame, size) == plain_bytes ? 0 : ERR_CORRUPT;
}

/* ---- the head ---------------------------------------------------------------------------------------------------- */

const struct wal_item *wal_run_head_next(struct wal_run_head *head)
{
    uint32_t row = cursor_uvarint32(&head->table);

    if ((row & ROW_NEW_TERM) != 0) {
        head->item.term = cursor_u64(&head->table);
    }
    head->item.kind = (row >> ROW_KIND_SHIFT) & ROW_KIND_MASK;
    head->item.length = row >> ROW_LENGTH_SHIFT;
    return &head->item;
}

/* Whether the table has one valid row for each entry, and the body can hold them. */
static bool has_valid_table(struct wal_run_head head)
{
    uint64_t payload_bytes = 0;

    for (uint32_t i = 0; i < head.run.n; i++) {
        const struct wal_item *item = wal_run_head_next(&head);
        if (item->kind < ENTRY_BARRIER || item->kind > ENTRY_COMMAND || item->length > ENTRY_PAYLOAD_MAX) {
            return false;
        }
        payload_bytes += item->length;
    }
    return !cursor_failed(&head.table) && cursor_left(&head.table) == 0 && payload_bytes <= head.run.plain_bytes &&
           head.run.plain_bytes <= MIN(payload_bytes, ENTRY_PAYLOAD_MAX) + (head.run.n * DETAILS_BYTES_MAX);
}

int wal_run_head_parse(const uint8_t *bytes, size_t size, struct wal_run_head *head)
{
    if (size < HEAD_FIXED_BYTES) {
        return ERR_CORRUPT;
    }
    memcpy(&head->record, bytes, sizeof head->record);
    memcpy(&head->run, bytes + sizeof head->record, sizeof head->run);
    uint64_t head_bytes = sizeof head->record + wal_run_head_bytes(&head->run);
    uint64_t record_bytes = wal_record_size(head->record.length);

    if (head->record.kind != WAL_RUN || head_bytes > size || head_bytes > sizeof head->record + head->record.length ||
        head->record.length > WAL_RUN_RECORD_MAX || head->run.n == 0 || head->run.n > WAL_RUN_ENTRIES_MAX ||
        head->run.first == 0 || head->run.first > WAL_SEQUENCE_MAX || head->run.position % WAL_RECORD_ALIGN != 0) {
        return ERR_CORRUPT;
    }
    head->size = (uint32_t)head_bytes;
    head->item = (struct wal_item){.position = head->run.position,
                                   .run_units = (uint32_t)(record_bytes / WAL_RECORD_ALIGN),
                                   .run_entries = head->run.n};
    cursor_init(&head->table, bytes + HEAD_FIXED_BYTES, head->run.table_bytes);
    return has_valid_table(*head) ? 0 : ERR_CORRUPT;
}

/* ---- encoding ---------------------------------------------------------------------------------------------------- */

/* The memory that an entry takes when its run is decoded. */
static uint64_t decoded_bytes(const struct entry *entry)
{
    return entry->length + DETAILS_BYTES_MAX + sizeof(struct entry);
}

/* A replica cannot start without these entries, so damage to a batch must not take them along. */
static bool is_read_at_start(const struct entry *entry, uint64_t last_index)
{
    return entry->kind == ENTRY_CHANGE || entry->index == last_index ||
           (entry->index >= ENTRY_EXTRACT_INDEX && entry->kind != ENTRY_BATCH);
}

uint32_t wal_run_entries(struct entry *const *entries, uint32_t n, uint64_t last_index)
{
    uint64_t all_bytes = 0;

    for (uint32_t i = 0; i < n; i++) {
        if (is_read_at_start(entries[i], last_index)) {
            n = i;
            break;
        }
        all_bytes += decoded_bytes(entries[i]);
    }
    if (n == 0) {
        return 1;
    }
    uint64_t wanted_bytes = all_bytes / howmany(all_bytes, WAL_RUN_BYTES);
    uint64_t bytes = decoded_bytes(entries[0]);
    uint32_t taken = 1;

    while (taken < MIN(n, WAL_RUN_ENTRIES_MAX) && bytes < wanted_bytes &&
           bytes + decoded_bytes(entries[taken]) <= WAL_RUN_BYTES) {
        bytes += decoded_bytes(entries[taken++]);
    }
    return taken;
}

/* A small increase as a varint, anything else as 0 and the whole value. */
static void put_difference(struct writer *w, int64_t value, uint64_t *base)
{
    uint64_t increase = (uint64_t)value - *base;

    writer_uvarint32(w, increase < UINT32_MAX ? (uint32_t)increase + 1 : 0);
    if (increase >= UINT32_MAX) {
        writer_i64(w, value);
    }
    *base = (uint64_t)value;
}

/* The payloads, and then each entry's time, offset and checksum. Errors: ERR_NOMEM. */
static int put_plain(struct wal_bytes *plain, const struct wal_run_source *source)
{
    size_t max_bytes = source->n * DETAILS_BYTES_MAX;
    struct bases bases = {};
    struct writer w;

    for (uint32_t i = 0; i < source->n; i++) {
        max_bytes += source->entries[i]->length;
    }
    plain->size = 0;
    if (!wal_bytes_reserve(plain, max_bytes)) {
        return ERR_NOMEM;
    }
    writer_init(&w, plain->data, max_bytes);
    for (uint32_t i = 0; i < source->n; i++) {
        writer_bytes(&w, source->entries[i]->data, source->entries[i]->length);
    }
    for (uint32_t i = 0; i < source->n; i++) {
        const struct entry *entry = source->entries[i];
        put_difference(&w, entry->time_ms, &bases.time_ms);
        put_difference(&w, entry->base_offset, &bases.offsets[entry->kind == ENTRY_BATCH]);
        writer_u32(&w, entry->crc);
    }
    assert(!writer_failed(&w));
    plain->size = w.position;
    return 0;
}

/* Returns its size. */
static uint32_t put_table(uint8_t *to, const struct wal_run_source *source)
{
    struct writer w;

    writer_init(&w, to, source->n * ROW_BYTES_MAX);
    for (uint32_t i = 0; i < source->n; i++) {
        const struct entry *entry = source->entries[i];
        bool is_new_term = i == 0 || entry->term != source->entries[i - 1]->term;

        assert(entry->index == source->entries[0]->index + i);
        writer_uvarint32(&w, (entry->length << ROW_LENGTH_SHIFT) | ((uint32_t)entry->kind << ROW_KIND_SHIFT) |
                                 (is_new_term ? ROW_NEW_TERM : 0));
        if (is_new_term) {
            writer_u64(&w, entry->term);
        }
    }
    assert(!writer_failed(&w));
    return (uint32_t)w.position;
}

/* Compress codec->plain into @body. The originals will be dropped, so the result is decoded once and compared.
 * *@size is 0 if it would save less than an eighth, for which no reader should have to decode it. */
static int compress(struct wal_codec *codec, uint8_t *body, size_t *size)
{
    const struct wal_bytes *plain = &codec->plain;

    if (codec->compressor == nullptr) {
        codec->compressor = ZSTD_createCCtx();
    }
    if (codec->compressor == nullptr || !wal_bytes_reserve(&codec->check, plain->size)) {
        return ERR_NOMEM;
    }
    *size = ZSTD_compressCCtx(codec->compressor, body, plain->size / 8 * 7, plain->data, plain->size, ZSTD_LEVEL);
    if (ZSTD_isError(*size) != 0) {
        *size = 0;
        return 0;
    }
    int rv = decompress(codec, body, *size, codec->check.data, plain->size);

    return rv == 0 && memcmp(codec->check.data, plain->data, plain->size) != 0 ? ERR_CORRUPT : rv;
}

int wal_run_encode(struct wal_codec *codec, const struct wal_run_source *source, struct wal_bytes *to)
{
    size_t head_max = HEAD_FIXED_BYTES + wal_round_up(source->n * ROW_BYTES_MAX, WAL_RECORD_ALIGN);
    size_t body_bytes = 0;

    assert(to->size % WAL_RECORD_ALIGN == 0);
    if (put_plain(&codec->plain, source) != 0 ||
        !wal_bytes_reserve(to, head_max + codec->plain.size + WAL_RECORD_ALIGN)) {
        return ERR_NOMEM;
    }
    uint8_t *start = memset(to->data + to->size, 0, head_max);
    uint32_t table_bytes = put_table(start + HEAD_FIXED_BYTES, source);
    uint8_t *body = start + HEAD_FIXED_BYTES + wal_round_up(table_bytes, WAL_RECORD_ALIGN);
    int rv = source->compresses ? compress(codec, body, &body_bytes) : 0;

    if (rv != 0) {
        return rv;
    }
    bool is_compressed = body_bytes > 0;

    if (!is_compressed) {
        body_bytes = codec->plain.size;
        memcpy(body, codec->plain.data, body_bytes);
    }
    memset(body + body_bytes, 0, WAL_RECORD_ALIGN);
    struct wal_disk_record *record = (struct wal_disk_record *)(void *)start;
    struct wal_disk_run *run = (struct wal_disk_run *)(void *)(record + 1);

    *record = (struct wal_disk_record){.kind = WAL_RUN,
                                       .length = (uint32_t)((size_t)(body - (uint8_t *)run) + body_bytes),
                                       .group = source->owner.group,
                                       .replica = source->owner.replica,
                                       .incarnation = source->owner.incarnation};
    *run = (struct wal_disk_run){.first = source->entries[0]->index,
                                 .n = source->n,
                                 .table_bytes = table_bytes,
                                 .plain_bytes = (uint32_t)codec->plain.size,
                                 .body_crc = crc32c(0, body, body_bytes),
                                 .codec = is_compressed ? WAL_CODEC_ZSTD : WAL_CODEC_NONE};
    to->size += wal_record_size(record->length);
    return 0;
}

/* ---- decoding ---------------------------------------------------------------------------------------------------- */

static int64_t take_difference(struct cursor *c, uint64_t *base)
{
    uint32_t increase = cursor_uvarint32(c);

    *base = increase == 0 ? cursor_u64(c) : *base + increase - 1;
    return (int64_t)*base;
}

/* Errors: ERR_CORRUPT, ERR_NOMEM. */
static int take_body(struct wal_codec *codec, const struct wal_run_head *head, const uint8_t *bytes, uint8_t *to)
{
    size_t size = sizeof head->record + head->record.length - head->size;

    if (head->run.codec == WAL_CODEC_ZSTD) {
        return decompress(codec, bytes + head->size, size, to, head->run.plain_bytes);
    }
    if (head->run.codec != WAL_CODEC_NONE || size != head->run.plain_bytes) {
        return ERR_CORRUPT;
    }
    memcpy(to, bytes + head->size, size);
    return 0;
}

static int take_entries(struct wal_run_head *head, struct buf *buf, struct entry *places, uint64_t first, uint32_t n,
                        struct entry **out)
{
    struct wal_run_head rows = *head;
    struct bases bases = {};
    size_t payload_bytes = 0;
    const uint8_t *payload = buf->data;
    struct cursor details;

    for (uint32_t i = 0; i < head->run.n; i++) {
        payload_bytes += wal_run_head_next(&rows)->length;
    }
    cursor_init(&details, buf->data + payload_bytes, head->run.plain_bytes - payload_bytes);
    for (uint64_t index = head->run.first; index < first + n; index++) {
        const struct wal_item *item = wal_run_head_next(head);
        struct entry entry = {.kind = item->kind,
                              .is_in_buf = true,
                              .length = item->length,
                              .group = head->record.group,
                              .index = index,
                              .term = item->term,
                              .data = item->length > 0 ? payload : nullptr};

        entry.time_ms = take_difference(&details, &bases.time_ms);
        entry.base_offset = take_difference(&details, &bases.offsets[entry.kind == ENTRY_BATCH]);
        entry.crc = cursor_u32(&details);
        payload += entry.length;
        if (index < first) {
            continue;
        }
        if (cursor_failed(&details) || !entry_intact(&entry)) {
            return ERR_CORRUPT;
        }
        struct entry *place = memcpy(&places[index - first], &entry, sizeof entry);

        atomic_init(&place->refs, 1);
        place->buf = buf_acquire(buf);
        out[index - first] = place;
    }
    return 0;
}

int wal_run_decode(struct wal_codec *codec, const uint8_t *bytes, size_t size, uint32_t seed, struct buf_pool *pool,
                   uint64_t first, uint32_t n, struct entry **out)
{
    struct wal_disk_record record;
    struct wal_run_head head;

    if (wal_record_check(bytes, size, seed, &record) != 0 || wal_run_head_parse(bytes, size, &head) != 0 ||
        first < head.run.first || first + n > head.run.first + head.run.n || !wal_run_is_intact(bytes)) {
        return ERR_CORRUPT;
    }
    size_t places_at = wal_round_up(head.run.plain_bytes, alignof(struct entry));
    struct buf *buf = buf_new(pool, places_at + (n * sizeof(struct entry)));

    if (buf == nullptr) {
        return ERR_NOMEM;
    }
    int rv = take_body(codec, &head, bytes, buf->data);

    if (rv == 0) {
        rv = take_entries(&head, buf, (struct entry *)(void *)(buf->data + places_at), first, n, out);
    }
    buf_release(buf);
    return rv;
}
