#include <pthread.h>
#include <string.h>

#include "proto/base/block.h"
#include "tests/unit/proto/base/check.h"

#define MANY 2000

static int start(void **state)
{
    block_cache_start();
    return 0;
}

static int stop(void **state)
{
    block_cache_stop();
    return block_cache_bytes() == 0 ? 0 : -1;
}

static void skip_without_cache(void)
{
    block_free(block_new(1), 1);
    if (block_cache_bytes() == 0) {
        skip(); /* built with AddressSanitizer */
    }
}

static void a_reused_block_is_zeroed_and_large_enough(void **state)
{
    static const uint8_t zeros[2 * BLOCK_SIZE_MAX_BYTES];

    for (size_t size = 1; size <= sizeof zeros; size++) {
        uint8_t *block = block_new_zeroed(size);
        assert_memory_equal(block, zeros, size);
        memset(block, 0xff, size);
        block_free(block, size);
    }
}

static void the_last_freed_block_is_used_first(void **state)
{
    skip_without_cache();
    void *first = block_new(100);
    void *second = block_new(100);

    block_free(first, 100);
    block_free(second, 100);
    assert_ptr_equal(block_new(100), second);
    assert_ptr_equal(block_new(100), first);
    block_free(first, 100);
    block_free(second, 100);
}

static void the_cache_is_limited(void **state)
{
    static void *blocks[MANY];

    for (size_t size = BLOCK_SIZE_MAX_BYTES; size <= BLOCK_SIZE_MAX_BYTES + 1; size++) {
        for (int i = 0; i < MANY; i++) {
            blocks[i] = block_new(size);
        }
        for (int i = 0; i < MANY; i++) {
            block_free(blocks[i], size);
        }
        assert_true(block_cache_bytes() <= BLOCK_KEPT_MAX_BYTES);
    }
}

static void *free_elsewhere(void *block)
{
    block_free(block, 100);
    return block_cache_bytes() == 0 ? block_new(97) : NULL;
}

static void blocks_pass_between_threads_with_and_without_a_cache(void **state)
{
    pthread_t thread;
    void *block;

    assert_int_equal(pthread_create(&thread, NULL, free_elsewhere, block_new(100)), 0);
    assert_int_equal(pthread_join(thread, &block), 0);
    assert_non_null(block);
    block_free(block, 97);
    block_free(block_new_zeroed(112), 112);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_reused_block_is_zeroed_and_large_enough, start, stop),
        cmocka_unit_test_setup_teardown(the_last_freed_block_is_used_first, start, stop),
        cmocka_unit_test_setup_teardown(the_cache_is_limited, start, stop),
        cmocka_unit_test_setup_teardown(blocks_pass_between_threads_with_and_without_a_cache, start, stop),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
