/* Which hashes explain the partitions of a topic's newest keys (proto/api/key_sample.h). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include "proto/api/key_sample.h"

#include <cmocka.h>

/* Adds @count keys that are older than those so far. */
static void add_keys(struct key_sample *sample, unsigned count, uint8_t hash, uint32_t partitions)
{
    for (unsigned i = 0; i < count; i++) {
        char key[32];
        size_t size = (size_t)snprintf(key, sizeof key, "order-%u", sample->n_keys);

        key_sample_add(sample, once_partitioner_hash(hash, (const uint8_t *)key, size) % partitions, key, size);
    }
}

static void each_hash_is_found_for_any_count(void **state)
{
    static const uint32_t counts[] = {2, 3, 6, 64, 1000, 10000};

    for (size_t i = 0; i < sizeof counts / sizeof *counts; i++) {
        for (uint8_t hash = 0; hash < (uint8_t)ONCE_PARTITIONERS; hash++) {
            struct key_sample sample = {0};

            add_keys(&sample, 30, hash, counts[i]);
            assert_int_equal(key_sample_fits(&sample, counts[i]), 1U << hash);
        }
    }
}

static void the_hash_is_found_after_several_increases(void **state)
{
    struct key_sample sample = {0};

    add_keys(&sample, 20, ONCE_CRC32, 12);
    add_keys(&sample, 20, ONCE_CRC32, 5);
    add_keys(&sample, 20, ONCE_CRC32, 2);
    assert_int_equal(key_sample_fits(&sample, 12), 1U << ONCE_CRC32);
    assert_int_equal(key_sample_fits(&sample, 100), 1U << ONCE_CRC32);
}

static void a_stray_is_ignored_but_two_kinds_of_producers_are_not(void **state)
{
    struct key_sample sample = {0};

    add_keys(&sample, 3, ONCE_MURMUR2, 6);
    add_keys(&sample, 60, ONCE_CRC32, 6);
    assert_int_equal(key_sample_fits(&sample, 6), 1U << ONCE_CRC32);
    add_keys(&sample, 60, ONCE_MURMUR2, 6);
    assert_int_equal(key_sample_fits(&sample, 6), 0);
}

static void without_evidence_the_hash_is_murmur2(void **state)
{
    struct key_sample sample = {0};

    key_sample_add(&sample, 4, "", 0);
    assert_int_equal(key_sample_fits(&sample, 6), KEY_HASHES_ALL);
    add_keys(&sample, 30, ONCE_CRC32, 1);
    assert_int_equal(key_sample_fits(&sample, 6), KEY_HASHES_ALL);
    assert_int_equal(key_hash_choose(KEY_HASHES_ALL), ONCE_MURMUR2);
}

static void a_few_keys_from_before_an_increase_keep_the_default(void **state)
{
    for (uint32_t before = 1; before <= 3; before++) {
        for (unsigned keys = 1; keys <= 40; keys++) {
            struct key_sample sample = {0};

            add_keys(&sample, keys, ONCE_MURMUR2, before);
            assert_int_equal(key_hash_choose(key_sample_fits(&sample, before + 1)), ONCE_MURMUR2);
        }
    }
}

static void a_few_keys_that_were_placed_by_hand_stop_only_themselves(void **state)
{
    struct key_sample sample = {0};

    key_sample_add(&sample, 1, "probe", 5);
    assert_true(key_sample_is_unrelated(&sample, "other", 5));
    assert_false(key_sample_is_unrelated(&sample, "probe", 5));
    add_keys(&sample, 30, ONCE_CRC32, 6);
    assert_false(key_sample_is_unrelated(&sample, "other", 5));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_hash_is_found_for_any_count),
        cmocka_unit_test(the_hash_is_found_after_several_increases),
        cmocka_unit_test(a_stray_is_ignored_but_two_kinds_of_producers_are_not),
        cmocka_unit_test(a_few_keys_from_before_an_increase_keep_the_default),
        cmocka_unit_test(a_few_keys_that_were_placed_by_hand_stop_only_themselves),
        cmocka_unit_test(without_evidence_the_hash_is_murmur2),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
