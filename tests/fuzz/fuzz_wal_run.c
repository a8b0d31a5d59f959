/* The runs of a pack. The input gives some entries, which must come back from their run as they were. Its rest changes
 * bytes of that run, whose checksums are then made right again. The decoder may refuse the result, but returns only
 * entries with their leader's checksum. */
#include <stdlib.h>
#include <string.h>

#include "proto/base/crc32c.h"
#include "raft/wal/wal_run.h"

enum { ENTRIES_MAX = 16, SEED = 7, FIRST = 1000 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct entry *take_entry(struct cursor *in, uint64_t index)
{
    uint8_t kind = ENTRY_BARRIER + (cursor_u8(in) % ENTRY_COMMAND);
    uint32_t length = cursor_u16(in) % 2000;
    uint8_t period = cursor_u8(in) | 1;
    struct buf *buf = buf_new(nullptr, length + 1);

    for (uint32_t i = 0; i < length; i++) {
        buf->data[i] = (uint8_t)((i * i) % period);
    }
    struct entry *entry = entry_new(kind, buf, buf->data, length);

    entry->index = index;
    entry->term = cursor_u8(in) % 3;
    entry->time_ms = cursor_i64(in) >> (cursor_u8(in) % 64);
    entry->base_offset = cursor_i64(in) >> (cursor_u8(in) % 64);
    buf_release(buf);
    return entry;
}

static void seal(uint8_t *bytes, size_t size)
{
    struct wal_disk_record *record = (struct wal_disk_record *)(void *)bytes;
    struct wal_disk_run *run = (struct wal_disk_run *)(void *)(record + 1);
    uint64_t head_bytes = wal_run_head_bytes(run);

    if (record->kind == WAL_RUN && head_bytes <= record->length && sizeof *record + record->length <= size) {
        run->body_crc = crc32c(0, bytes + sizeof *record + head_bytes, record->length - head_bytes);
        wal_record_seal(record, SEED, head_bytes);
    }
}

/* @expected: nullptr if the run was changed. */
static void decode(struct wal_codec *codec, const struct wal_bytes *run, uint32_t n, struct entry *const *expected)
{
    struct entry *found[ENTRIES_MAX] = {};
    int rv = wal_run_decode(codec, run->data, run->size, SEED, nullptr, FIRST, n, found);

    assert(rv == 0 || expected == nullptr);
    for (uint32_t i = 0; i < n; i++) {
        uint8_t headers[2][ENTRY_HEADER_SIZE];

        assert(rv != 0 || entry_intact(found[i]));
        if (expected != nullptr) {
            entry_encode_header(expected[i], headers[0]);
            entry_encode_header(found[i], headers[1]);
            assert(memcmp(headers[0], headers[1], ENTRY_HEADER_SIZE) == 0);
        }
        entry_release(found[i]);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct entry *entries[ENTRIES_MAX];
    struct wal_codec codec = {};
    struct wal_bytes run = {};
    struct cursor in;

    cursor_init(&in, data, size);
    uint8_t first = cursor_u8(&in);
    struct wal_run_source source = {.entries = entries, .n = 1 + (first % ENTRIES_MAX), .compresses = first < 192};

    for (uint32_t i = 0; i < source.n; i++) {
        entries[i] = take_entry(&in, FIRST + i);
    }
    int rv = wal_run_encode(&codec, &source, &run);

    assert(rv == 0);
    seal(run.data, run.size);
    decode(&codec, &run, source.n, entries);
    while (!cursor_failed(&in) && cursor_left(&in) >= 3) {
        size_t at = cursor_u16(&in) % run.size;

        run.data[at] = cursor_u8(&in);
    }
    seal(run.data, run.size);
    decode(&codec, &run, source.n, nullptr);
    for (uint32_t i = 0; i < source.n; i++) {
        entry_release(entries[i]);
    }
    wal_codec_close(&codec);
    free(run.data);
    return 0;
}
