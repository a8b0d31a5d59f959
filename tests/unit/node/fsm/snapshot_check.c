#include "tests/unit/node/fsm/snapshot_check.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/fsm/consumer/consumer_check.h"
#include "node/fsm/metadata/metadata_check.h"

/* The tests of partitions call their check themselves, because some build only a part of the state. */
void check_invariants(const struct fsm_kind *kind, const void *fsm)
{
    const char *broken = NULL;

    if (kind == &metadata_fsm_kind) {
        broken = metadata_fsm_check(fsm);
    } else if (kind == &consumer_groups_kind) {
        broken = consumer_groups_check(fsm);
    }
    if (broken != NULL) {
        fail_msg("%s: %s", kind->name, broken);
    }
}

void expect_broken(const char *broken, const char *words)
{
    if (broken == NULL || strstr(broken, words) == NULL) {
        fail_msg("expected \"%s\", got \"%s\"", words, broken == NULL ? "nothing" : broken);
    }
}

static void encode(const struct fsm_kind *kind, const void *fsm, size_t slice, struct snapshot *whole)
{
    struct snapshot s;
    snapshot_init(&s);
    snapshot_init(whole);
    do {
        assert_int_equal(snapshot_encode(&s, kind, fsm, slice), 0);
        whole->data = realloc(whole->data, whole->size + s.size + 1);
        assert_non_null(whole->data);
        memcpy(whole->data + whole->size, s.data, s.size);
        whole->size += s.size;
        s.size = 0;
    } while (!s.done);
    snapshot_close(&s);
}

/* Each piece is a copy of exactly its size, so that the address sanitizer reports a read past the end. */
static int restore(const struct fsm_kind *kind, const uint8_t *bytes, size_t size, size_t slice, bool *done, void **out)
{
    struct restore r;
    int rv = 0;
    restore_init(&r);
    *out = kind->new();
    assert_non_null(*out);
    for (size_t at = 0; at < size && rv == 0; at += slice) {
        size_t n = size - at < slice ? size - at : slice;
        uint8_t *exact = malloc(n);
        assert_non_null(exact);
        memcpy(exact, bytes + at, n);
        rv = restore_feed(&r, kind, *out, exact, n);
        free(exact);
    }
    *done = r.done;
    restore_close(&r);
    return rv;
}

static void refuses(const struct fsm_kind *kind, const uint8_t *bytes, size_t size)
{
    bool done;
    void *fsm;
    int rv = restore(kind, bytes, size, SIZE_MAX / 2, &done, &fsm);
    assert_true(rv != 0 || !done);
    kind->free(fsm);
}

/* The checksum comes only at the end. So each changed item must be accepted or refused, without a crash. */
static void survives_changed_items(const struct fsm_kind *kind, const uint8_t *bytes, size_t size, size_t changed)
{
    void *fsm = kind->new();
    struct restore r;
    size_t at = 0;
    restore_init(&r);
    while (at + 4 <= size) {
        size_t length = bytes[at] | (size_t)bytes[at + 1] << 8 | (size_t)bytes[at + 2] << 16;
        if (length == 0 || (changed >= at && changed < at + 4)) {
            break;
        }
        if (kind->restore_item(fsm, &r, bytes + at + 4, length) != 0) {
            break;
        }
        r.items++;
        at += 4 + length;
    }
    kind->free(fsm);
}

void *check_snapshot(const struct fsm_kind *kind, const void *fsm)
{
    static const size_t slices[] = {1, 100, 1u << 20};
    struct snapshot whole;
    struct snapshot again;
    size_t step;
    bool done;
    void *restored;

    check_invariants(kind, fsm);
    encode(kind, fsm, SIZE_MAX, &whole);
    for (size_t i = 0; i < sizeof slices / sizeof slices[0]; i++) {
        encode(kind, fsm, slices[i], &again);
        assert_int_equal(again.size, whole.size);
        assert_memory_equal(again.data, whole.data, whole.size);
        snapshot_close(&again);
    }
    step = 1 + whole.size / (whole.size > 50000 ? 4 : 300);
    for (size_t i = 0; i < whole.size; i += step) {
        uint8_t byte = whole.data[i];
        refuses(kind, whole.data, i);
        for (unsigned bit = 0; bit < 8; bit++) {
            whole.data[i] = byte ^ (uint8_t)(1u << bit);
            refuses(kind, whole.data, whole.size);
            survives_changed_items(kind, whole.data, whole.size, i);
        }
        whole.data[i] = byte;
    }
    assert_int_equal(restore(kind, whole.data, whole.size, 7, &done, &restored), 0); /* cut anywhere */
    assert_true(done);
    assert_int_equal(kind->digest(restored), kind->digest(fsm));
    kind->free(restored);
    assert_int_equal(restore(kind, whole.data, whole.size, SIZE_MAX / 2, &done, &restored), 0);
    assert_true(done);
    assert_int_equal(kind->digest(restored), kind->digest(fsm));
    check_invariants(kind, restored);
    encode(kind, restored, SIZE_MAX, &again);
    assert_int_equal(again.size, whole.size);
    assert_memory_equal(again.data, whole.data, whole.size);
    snapshot_close(&again);
    snapshot_close(&whole);
    return restored;
}
