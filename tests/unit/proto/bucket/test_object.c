#include <stdlib.h>
#include <string.h>

#include "proto/bucket/object_writer.h"
#include "proto/bucket/point.h"
#include "tests/unit/proto/base/check.h"

#define CLUSTER_TEXT "01020304-0506-0708-090a-0b0c0d0e0ff0"

static const struct uuid cluster = {{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 0xf0}};

static void names_have_a_fixed_width(void **state)
{
    const struct {
        struct object_name name;
        const char *text;
    } cases[] = {
        {{OBJECT_POINT, 0, 0, 12, 0xabc}, CLUSTER_TEXT "/points/00000000000000000012-0000000000000abc"},
        {{OBJECT_PACK, 0, 0, UINT64_MAX, UINT64_MAX}, CLUSTER_TEXT "/packs/18446744073709551615-ffffffffffffffff"},
        {{OBJECT_FULL, 3, 1024, 7, 1},
         CLUSTER_TEXT "/groups/00000000000000001024/full-00000000000000000007-0000000000000001-0000000003"},
    };
    char text[OBJECT_NAME_SIZE];
    struct object_name name;
    struct uuid id;

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        assert_string_equal(object_name_format(&cluster, &cases[i].name, text), cases[i].text);
        assert_true(object_name_parse(text, &id, &name));
        assert_true(uuid_equal(&id, &cluster));
        assert_int_equal(object_name_compare(&name, &cases[i].name), 0);
        for (size_t n = strlen(text); n-- > 0;) {
            text[n] = '\0';
            assert_false(object_name_parse(text, &id, &name));
        }
    }
    assert_false(object_name_parse(CLUSTER_TEXT "/points/00000000000000000012-0000000000000abc.tmp", &id, &name));
    assert_false(object_name_parse(CLUSTER_TEXT "/points/00000000000000000012-0000000000000ABC", &id, &name));
    assert_false(object_name_parse(CLUSTER_TEXT "/points/99999999999999999999-0000000000000abc", &id, &name));
}

static void add(struct object_writer *w, uint64_t group, uint64_t index, uint32_t length)
{
    struct buf *buf = buf_new(NULL, length + 1);
    struct entry *entry;

    memset(buf->data, (int)index, length);
    entry = entry_new(ENTRY_BATCH, buf, buf->data, length);
    entry->group = group;
    entry->index = index;
    entry->term = 1;
    assert_int_equal(object_writer_add_entry(w, &(struct block_source){.kind = BLOCK_ENTRIES, .group = group}, entry),
                     0);
    entry_release(entry);
    buf_release(buf);
}

static void large_and_small_entries_are_encrypted_as_one_block(void **state)
{
    const uint32_t lengths[] = {5001, 0, 7, 4096, 4095, 9000, 33};
    struct object_footer_fields fields = {.cluster = cluster, .name = {.kind = OBJECT_PACK, .point = 5, .id = 9}};
    Cairn__Bucket__Footer *footer;
    struct bucket_key key;
    struct cipher cipher;
    struct object_ref ref;
    struct buf *bufs[2];

    assert_int_equal(key_make("k", (uint8_t[BUCKET_KEY_BYTES]){1}, &key), 0);
    assert_int_equal(cipher_make(&key, (uint8_t[BUCKET_KEY_BYTES]){2}, &cipher), 0);
    for (int encrypts = 0; encrypts < 2; encrypts++) {
        struct object_writer w = {0};
        for (size_t i = 0; i < ARRAY_SIZE(lengths); i++) {
            add(&w, 1024, i + 1, lengths[i]);
        }
        fields.cipher = encrypts ? &cipher : NULL;
        assert_int_equal(object_writer_finish(&w, &fields, &bufs[encrypts], &ref), 0);
    }
    uint8_t *bytes = bufs[1]->data;
    assert_int_equal(object_footer_read(&cluster, &ref, bytes + ref.footer_offset, &footer), 0);
    assert_true(footer->n_blocks == 1 && object_block_check(footer->blocks[0], bytes) == 0);
    assert_int_equal(cipher_decrypt(&cipher, 0, bytes, ref.footer_offset, footer->blocks[0]->tag.data), 0);
    assert_memory_equal(bytes, bufs[0]->data, ref.footer_offset);
    object_footer_free(footer);
    buf_release(bufs[0]);
    buf_release(bufs[1]);
}

/* Reads all of a pack. Returns the first error, and counts the blocks and entries. */
static int read_pack(const struct object_name *name, struct buf *buf, size_t size, size_t *blocks, size_t *entries)
{
    Cairn__Bucket__Footer *footer = NULL;
    struct object_ref ref;
    int rv = object_trailer_read(buf->data + size - OBJECT_TRAILER_SIZE, size, name, &ref);

    *blocks = *entries = 0;
    if (rv == 0) {
        rv = object_footer_read(&cluster, &ref, buf->data + ref.footer_offset, &footer);
    }
    while (rv == 0 && *blocks < footer->n_blocks) {
        const Cairn__Bucket__Block *block = footer->blocks[(*blocks)++];
        struct entry *got[8];
        rv = object_block_check(block, buf->data + block->offset);
        if (rv != 0) {
            break;
        }
        assert_int_equal(object_block_entries(block, buf, buf->data + block->offset, got), 0);
        for (uint32_t i = 0; i < block->entries; i++) {
            assert_int_equal(got[i]->group, block->group);
            assert_true(got[i]->length == 0 || got[i]->data[0] == (uint8_t)(block->first + i));
            entry_release(got[i]);
            (*entries)++;
        }
    }
    object_footer_free(footer);
    return rv;
}

static void a_block_has_consecutive_entries_of_one_group(void **state)
{
    struct object_footer_fields fields = {.cluster = cluster, .name = {.kind = OBJECT_PACK, .point = 5, .id = 9}};
    struct object_writer w = {0};
    struct object_ref ref;
    struct buf *buf;
    size_t blocks;
    size_t entries;

    add(&w, 1024, 1, 0);
    add(&w, 1024, 2, OBJECT_BLOCK_BYTES);
    add(&w, 1024, 3, 10); /* the first block is full */
    add(&w, 1025, 4, 10);
    add(&w, 1025, 5, 10);
    add(&w, 1025, 7, 10);
    assert_int_equal(object_writer_finish(&w, &fields, &buf, &ref), 0);
    assert_int_equal(read_pack(&fields.name, buf, object_size(&ref), &blocks, &entries), 0);
    assert_int_equal(blocks, 4);
    assert_int_equal(entries, 6);
    fields.name.id++;
    assert_int_equal(read_pack(&fields.name, buf, object_size(&ref), &blocks, &entries), ERR_MALFORMED);
    buf_release(buf);
}

static void every_changed_byte_is_noticed(void **state)
{
    struct object_footer_fields fields = {.cluster = cluster, .name = {.kind = OBJECT_PACK, .point = 5, .id = 9}};
    struct object_writer w = {0};
    struct object_ref ref;
    struct buf *buf;
    size_t blocks;
    size_t entries;

    add(&w, 1024, 1, 20);
    add(&w, 1025, 1, 20);
    assert_int_equal(object_writer_finish(&w, &fields, &buf, &ref), 0);
    for (size_t i = 0; i < object_size(&ref); i++) {
        buf->data[i] ^= 1;
        assert_int_not_equal(read_pack(&fields.name, buf, object_size(&ref), &blocks, &entries), 0);
        buf->data[i] ^= 1;
    }
    buf->data[ref.footer_offset + ref.footer_size + SHA256_SIZE + 4] = OBJECT_VERSION + 1;
    assert_int_equal(read_pack(&fields.name, buf, object_size(&ref), &blocks, &entries), ERR_VERSION);
    buf_release(buf);
}

static struct object_ref some_ref(enum object_kind kind, uint64_t group, uint64_t number)
{
    return (struct object_ref){{kind, 0, group, number, 77}, 100, 50, {1, 2, 3}};
}

static struct point *some_point(size_t n_rows)
{
    struct point *point = calloc(1, sizeof *point);

    point->self.name = (struct object_name){.kind = OBJECT_POINT, .point = 90, .id = 1};
    point->time_ms = 1234;
    point->oldest = 40;
    point->previous = some_ref(OBJECT_POINT, 0, 80);
    point->packs = calloc(1, sizeof *point->packs);
    point->packs[point->n_packs++] = some_ref(OBJECT_PACK, 0, 90);
    point->commits = calloc(1, sizeof *point->commits);
    point->commits[point->n_commits++] = (struct point_commit){17, 3};
    point->rows = calloc(n_rows, sizeof *point->rows);
    for (point->n_rows = 0; point->n_rows < n_rows; point->n_rows++) {
        uint64_t group = 2 * point->n_rows;
        point->rows[point->n_rows] = (struct point_row){
            .group = group,
            .index = 9,
            .term = 2,
            .stale = group == 4,
            .first_pack = 70,
            .copy = {some_ref(OBJECT_FULL, group, 60), 5, 1, 1000},
        };
    }
    point->expiry.marks[point->expiry.n_marks++] = (struct point_mark){some_ref(OBJECT_POINT, 0, 50), 5000};
    point->expiry.floor = some_ref(OBJECT_POINT, 0, 30);
    return point;
}

static int round_trip(struct point *point, struct point **out)
{
    struct buf *buf;
    int rv;

    assert_int_equal(point_encode(&cluster, point, NULL, &buf), 0);
    rv = point_decode(&cluster, &point->self.name, buf->data, object_size(&point->self), out);
    buf_release(buf);
    return rv;
}

static void a_point_with_many_rows_is_decoded(void **state)
{
    struct point *point = some_point(10000);
    struct point *got;

    assert_int_equal(round_trip(point, &got), 0);
    assert_memory_equal(&got->self, &point->self, sizeof got->self);
    assert_memory_equal(&got->previous, &point->previous, sizeof got->previous);
    assert_memory_equal(got->packs, point->packs, sizeof *got->packs);
    assert_memory_equal(&got->expiry, &point->expiry, sizeof got->expiry);
    assert_true(got->time_ms == 1234 && got->oldest == 40 && got->n_rows == 10000);
    assert_true(got->n_commits == 1 && got->commits[0].producer_id == 17 && got->commits[0].number == 3);
    assert_true(point_row(got, 4)->stale);
    assert_null(point_row(got, 5));
    assert_memory_equal(&point_row(got, 19998)->copy, &point->rows[9999].copy, sizeof(struct full_copy));
    point_free(got);
    point_free(point);
}

static void a_point_that_contradicts_itself_is_refused(void **state)
{
    for (int fault = 0; fault < 5; fault++) {
        struct point *point = some_point(3);
        struct point *got;
        point->complete = fault == 0;
        point->previous.name.point = fault == 1 ? 90 : 80;
        point->rows[0].first_pack = fault == 2 ? 0 : 70;
        point->rows[0].copy.last_part.name.group = fault == 3 ? 1 : 0;
        point->rows[1] = fault == 4 ? point->rows[0] : point->rows[1];
        assert_int_equal(round_trip(point, &got), ERR_MALFORMED);
        point_free(point);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_have_a_fixed_width),
        cmocka_unit_test(large_and_small_entries_are_encrypted_as_one_block),
        cmocka_unit_test(a_block_has_consecutive_entries_of_one_group),
        cmocka_unit_test(every_changed_byte_is_noticed),
        cmocka_unit_test(a_point_with_many_rows_is_decoded),
        cmocka_unit_test(a_point_that_contradicts_itself_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
