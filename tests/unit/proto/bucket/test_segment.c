#include <stdlib.h>
#include <string.h>

#include "proto/base/crc32c.h"
#include "proto/bucket/segment.h"
#include "proto/record/record_builder.h"
#include "tests/unit/proto/base/check.h"

#define CLUSTER_TEXT "01020304-0506-0708-090a-0b0c0d0e0ff0"
#define BATCHES 10

static const struct uuid cluster = {{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 0xf0}};
static const struct segment_aborted aborted[] = {{7, 90, 103}, {8, 110, 500}};

static void names_have_a_fixed_width(void **state)
{
    struct segment_name name = {.begin = 0, .end = INT64_MAX, .id = 0xabc};
    struct segment_name parsed;
    struct object_name other;
    char text[SEGMENT_NAME_SIZE];
    uint64_t group;
    struct uuid id;

    assert_string_equal(segment_name_format(&cluster, 1024, &name, text), CLUSTER_TEXT
                        "/groups/00000000000000001024/seg-0000000000000000000-9223372036854775806-0000000000000abc");
    assert_true(segment_name_parse(text, &id, &group, &parsed));
    assert_true(uuid_equal(&id, &cluster) && group == 1024);
    assert_memory_equal(&parsed, &name, sizeof name);
    assert_false(object_name_parse(text, &id, &other));
    for (size_t n = strlen(text); n-- > 0;) {
        text[n] = '\0';
        assert_false(segment_name_parse(text, &id, &group, &parsed));
    }
}

/* Two records with the timestamp @time_ms, appended at 1000 + @offset. */
static struct entry *batch_at(int64_t offset, int64_t time_ms)
{
    struct buf *buf = buf_new(NULL, 256);
    struct record_builder b;
    struct entry *entry;
    uint8_t *bytes;
    size_t size;

    record_builder_init(&b, buf->data, 256);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(record_builder_append(&b, NULL, -1, "value", 5, NULL, 0, time_ms), 0);
    }
    assert_int_equal(record_builder_finish(&b, &RECORD_BATCH_PLAIN, NULL, &bytes, &size), 0);
    record_batch_set_base_offset(bytes, offset);
    entry = entry_new(ENTRY_BATCH, buf, bytes, (uint32_t)size);
    entry->base_offset = offset;
    entry->time_ms = 1000 + offset;
    buf_release(buf);
    return entry;
}

/* The offsets 100 to 119, three batches to a block. The fifth batch is from the future. */
static int build(int64_t begin, struct buf **buf, struct segment_ref *ref, struct segment_summary *summary)
{
    struct entry *batches[BATCHES];
    struct segment_input in = {5, begin, batches, BATCHES, aborted, ARRAY_SIZE(aborted), 500, NULL, 0};
    int rv;

    for (int i = 0; i < BATCHES; i++) {
        batches[i] = batch_at(100 + 2 * i, i == 4 ? 9000 : 500 + i);
    }
    rv = segment_build(&in, buf, ref, summary);
    for (int i = 0; i < BATCHES; i++) {
        entry_release(batches[i]);
    }
    return rv;
}

static struct cipher cipher_with(uint8_t salt)
{
    struct bucket_key key;
    struct cipher cipher;

    assert_int_equal(key_make("k", (uint8_t[BUCKET_KEY_BYTES]){1}, &key), 0);
    assert_int_equal(cipher_make(&key, (uint8_t[BUCKET_KEY_BYTES]){salt}, &cipher), 0);
    return cipher;
}

static int decrypt_as(struct segment_block block, uint32_t offset, const struct cipher *cipher,
                      const struct buf *object)
{
    uint8_t bytes[500];

    memcpy(bytes, object->data + block.offset, block.size);
    block.offset = offset;
    return segment_block_decrypt(&block, cipher, bytes);
}

static void an_encrypted_block_fails_in_any_other_place_or_object(void **state)
{
    struct cipher cipher = cipher_with(1);
    struct cipher other = cipher_with(2);
    struct entry *batches[] = {batch_at(100, 500), batch_at(102, 500)};
    struct segment_input in = {5, 100, batches, 2, NULL, 0, 1, &cipher, 9};
    struct segment_summary sum;
    struct segment_footer *footer;
    struct segment_ref ref;
    struct buf *buf;

    assert_int_equal(segment_build(&in, &buf, &ref, &sum), 0);
    uint8_t *encoded = buf->data + ref.footer_offset;
    assert_null(memmem(buf->data, segment_size(&ref), "value", 5));
    assert_int_equal(segment_check(&ref, buf->data), 0);
    assert_int_equal(segment_footer_read(&ref, encoded, &footer), 0);
    assert_true(footer->n_blocks == 2 && footer->home == 9 && strcmp(footer->encryption.key.name, "k") == 0);
    struct segment_block second = footer->blocks[1];
    assert_int_equal(decrypt_as(second, second.offset, &cipher, buf), 0);
    assert_int_equal(decrypt_as(second, 0, &cipher, buf), ERR_CORRUPT);
    assert_int_equal(decrypt_as(second, second.offset, &other, buf), ERR_CORRUPT);
    assert_int_equal(cipher_authenticate(&cipher, encoded, ref.footer_size), 0);
    for (uint32_t i = 0; i < ref.footer_size; i++) {
        encoded[i] ^= 1;
        assert_int_equal(cipher_authenticate(&cipher, encoded, ref.footer_size), ERR_AUTHENTICATION);
        encoded[i] ^= 1;
    }
    free(footer);
    buf_release(buf);
    entry_release(batches[0]);
    entry_release(batches[1]);
}

static void footer_describes_blocks_and_aborted_transactions(void **state)
{
    struct segment_summary sum;
    struct segment_footer *footer;
    struct segment_ref ref;
    struct segment_ref again;
    uint32_t position = 0;
    struct entry entry;
    struct buf *buf;

    assert_int_equal(build(101, &buf, &ref, &sum), ERR_MALFORMED);
    assert_int_equal(build(100, &buf, &ref, &sum), 0);
    assert_true(ref.name.begin == 100 && ref.name.end == 120 && ref.name.id == 5);
    assert_true(sum.appended_ms == 1100 && sum.last_ms == 1118 && sum.newest_ms == 1108 && sum.time_max == 9000);
    assert_int_equal(sum.bytes, ref.footer_offset - BATCHES * ENTRY_HEADER_SIZE);
    assert_int_equal(segment_trailer_read(buf->data + segment_size(&ref) - OBJECT_TRAILER_SIZE, segment_size(&ref),
                                          &ref.name, &again),
                     0);
    assert_memory_equal(&again, &ref, sizeof ref);
    assert_int_equal(segment_footer_read(&ref, buf->data + ref.footer_offset, &footer), 0);
    assert_true(footer->n_blocks == 4 && footer->n_aborted == ARRAY_SIZE(aborted));
    assert_memory_equal(footer->aborted, aborted, sizeof aborted);
    assert_true(footer->blocks[0].summary.time_max == 502 && footer->blocks[1].summary.time_max == 9000);
    assert_true(segment_block_find(footer, 105) == 0 && segment_block_find(footer, 106) == 1);
    assert_int_equal(segment_block_find(footer, 120), 4);
    for (int64_t offset = 106; offset < 112; offset += 2) {
        assert_true(segment_block_next(&footer->blocks[1], buf->data + footer->blocks[1].offset, &position, &entry));
        assert_true(entry.base_offset == offset && entry.time_ms == 1000 + offset && entry_intact(&entry));
    }
    assert_false(segment_block_next(&footer->blocks[1], buf->data + footer->blocks[1].offset, &position, &entry));
    free(footer);
    buf_release(buf);
}

static void damage_and_a_wrong_name_are_noticed(void **state)
{
    struct segment_summary sum;
    struct segment_ref ref;
    struct buf *buf;

    assert_int_equal(build(100, &buf, &ref, &sum), 0);
    for (size_t i = 0; i < ref.footer_offset + ref.footer_size; i++) {
        buf->data[i] ^= 1;
        assert_int_equal(segment_check(&ref, buf->data), ERR_CORRUPT);
        buf->data[i] ^= 1;
    }
    assert_int_equal(segment_check(&ref, buf->data), 0);
    ref.name.end++;
    assert_int_equal(segment_check(&ref, buf->data), ERR_MALFORMED);
    buf_release(buf);
}

/* A partition lists a placeholder by its hash, and a later release may have to build the object again. */
static void a_placeholder_covers_any_range_and_never_changes(void **state)
{
    const struct segment_name name = {5, INT64_C(5000000000), 7};
    struct segment_ref ref;
    struct buf *buf;

    assert_int_equal(segment_build_placeholder(&name, 1000, &buf, &ref), 0);
    assert_memory_equal(&ref.name, &name, sizeof name);
    assert_int_equal(segment_check(&ref, buf->data), 0);
    assert_int_equal(crc32c(0, buf->data, segment_size(&ref)), 0x1b5a23ed);
    buf_release(buf);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_have_a_fixed_width),
        cmocka_unit_test(an_encrypted_block_fails_in_any_other_place_or_object),
        cmocka_unit_test(footer_describes_blocks_and_aborted_transactions),
        cmocka_unit_test(damage_and_a_wrong_name_are_noticed),
        cmocka_unit_test(a_placeholder_covers_any_range_and_never_changes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
