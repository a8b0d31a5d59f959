#include "proto/base/buf.h"

#include <pthread.h>
#include <string.h>
#include <sys/prctl.h>

#include "tests/unit/proto/base/check.h"
#include "tests/unit/proto/base/fail_alloc.h"

#define MIB ((size_t)1 << 20)

static void capacity_covers_every_size(void **state)
{
    static const size_t sizes[] = {0,    1,       255,         256,           257,     4095,
                                   4096, 4097,    65536 + 61,  MIB,           MIB + 1, 16 * MIB,
                                   16 * MIB + 64, 32 * MIB,    32 * MIB + 1};
    struct buf_pool *pool = buf_pool_new(MIB);

    assert_non_null(pool);
    for (size_t i = 0; i < ARRAY_SIZE(sizes); i++) {
        struct buf *plain = buf_new(NULL, sizes[i]);
        struct buf *pooled = buf_new(pool, sizes[i]);
        assert_non_null(plain);
        assert_non_null(pooled);
        assert_true(plain->capacity >= sizes[i]);
        assert_true(pooled->capacity >= sizes[i]);
        assert_int_equal((uintptr_t)pooled->data % 16, 0);
        if (sizes[i] > 0) {
            /* the first and the last byte may be used; otherwise a sanitizer reports an error */
            pooled->data[0] = plain->data[0] = 1;
            pooled->data[pooled->capacity - 1] = 2;
            plain->data[plain->capacity - 1] = 2;
        }
        buf_release(plain);
        buf_release(pooled);
    }
    assert_int_equal(buf_pool_bytes_out(pool), 0);
    buf_pool_free(pool);
}

static void a_released_buffer_serves_the_next_of_its_class_without_allocating(void **state)
{
    /* the limit is one buffer: after it is taken out, there must be room again */
    struct buf_pool *pool = buf_pool_new(65536);
    struct buf *a = buf_new(pool, 60000);
    struct buf *b;
    unsigned calls;

    buf_release(a);
    calls = fail_alloc_calls;
    for (int i = 0; i < 100; i++) {
        b = buf_new(pool, 40000 + (size_t)i);
        assert_ptr_equal(b, a);
        assert_int_equal(atomic_load(&b->refs), 1);
        buf_release(b);
    }
    assert_int_equal(fail_alloc_calls, calls);
    b = buf_new(pool, 70000); /* a buffer of another size class */
    assert_ptr_not_equal(b, a);
    buf_release(b);
    buf_pool_free(pool);
}

static void bytes_out_counts_capacity_until_the_last_reference_goes(void **state)
{
    struct buf_pool *pool = buf_pool_new(MIB);
    struct buf *a = buf_new(pool, 1000);
    struct buf *b = buf_new(pool, 40 * MIB);

    assert_int_equal(buf_pool_bytes_out(pool), a->capacity + b->capacity);
    assert_ptr_equal(buf_acquire(a), a);
    buf_release(a);
    assert_int_equal(buf_pool_bytes_out(pool), a->capacity + b->capacity);
    buf_release(b);
    assert_int_equal(buf_pool_bytes_out(pool), a->capacity);
    buf_release(a);
    assert_int_equal(buf_pool_bytes_out(pool), 0);
    buf_release(NULL);
    buf_pool_free(pool);
}

/* Buffers that the pool kept are used again without malloc. Those above its limit were freed. */
static void no_more_than_the_limit_is_kept(void **state)
{
    struct buf_pool *pool = buf_pool_new(2 * 4096);
    struct buf *bufs[4];
    unsigned calls;

    for (size_t i = 0; i < 4; i++) {
        bufs[i] = buf_new(pool, 4096);
        assert_int_equal(bufs[i]->capacity, 4096);
    }
    for (size_t i = 0; i < 4; i++) {
        buf_release(bufs[i]);
    }
    calls = fail_alloc_calls;
    for (size_t i = 0; i < 4; i++) {
        bufs[i] = buf_new(pool, 4096);
    }
    assert_int_equal(fail_alloc_calls - calls, 2);
    for (size_t i = 0; i < 4; i++) {
        buf_release(bufs[i]);
    }
    buf_pool_free(pool);
}

static void buffers_in_use_displace_kept_ones(void **state)
{
    struct buf_pool *pool = buf_pool_new(MIB);
    struct buf *bufs[8];
    struct buf *large;

    buf_pool_set_short(pool, 6 * 65536);
    for (int i = 0; i < 8; i++) {
        bufs[i] = buf_new(pool, 65536);
    }
    for (int i = 0; i < 8; i++) {
        buf_release(bufs[i]);
    }
    large = buf_new(pool, 4 * 65536);
    assert_int_equal(buf_pool_trim(pool), 0);
    assert_int_equal(buf_pool_trim(pool), 2 * 65536);
    buf_release(large);
    buf_pool_free(pool);
}

static void what_was_not_needed_since_the_last_trim_is_freed(void **state)
{
    struct buf_pool *pool = buf_pool_new(MIB);
    struct buf *bufs[8];

    for (int i = 0; i < 8; i++) {
        bufs[i] = buf_new(pool, 65536);
    }
    for (int i = 0; i < 8; i++) {
        buf_release(bufs[i]);
    }
    assert_int_equal(buf_pool_trim(pool), 0); /* they were in use a moment ago */
    bufs[0] = buf_new(pool, 65536);
    bufs[1] = buf_new(pool, 65536);
    buf_release(bufs[0]);
    buf_release(bufs[1]);
    assert_int_equal(buf_pool_trim(pool), 6 * 65536);
    assert_int_equal(buf_pool_trim(pool), 2 * 65536);
    assert_int_equal(buf_pool_trim(pool), 0);
    buf_pool_free(pool);
}

static void a_buffer_may_outlive_its_pool(void **state)
{
    struct buf_pool *pool = buf_pool_new(MIB);
    struct buf *kept = buf_new(pool, 500);
    struct buf *a = buf_new(pool, 5000);
    struct buf *b = buf_new(pool, 40 * MIB);

    buf_release(kept);
    buf_pool_free(pool);
    memset(a->data, 1, a->capacity);
    buf_release(a);
    b->data[b->capacity - 1] = 1;
    buf_release(b); /* the last buffer also frees the pool; LeakSanitizer checks this */
    buf_pool_free(NULL);
}

static void allocation_failure_leaves_the_counts_right(void **state)
{
    struct buf_pool *pool = buf_pool_new(MIB);
    struct buf *warm = buf_new(pool, 4096);

    buf_release(warm);
    fail_alloc_armed = true;
    assert_null(buf_pool_new(MIB));
    assert_null(buf_new(NULL, 10));
    assert_null(buf_new(pool, 100000));
    assert_int_equal(buf_pool_bytes_out(pool), 0);
    warm = buf_new(pool, 4000); /* from the free list: needs no memory */
    fail_alloc_armed = false;
    assert_non_null(warm);
    buf_release(warm);
    assert_null(buf_new(pool, SIZE_MAX));
    assert_null(buf_new(NULL, SIZE_MAX - 8));
    buf_pool_free(pool);
}

#define THREADS 4
#define ROUNDS 4000

struct lane {
    struct buf_pool *pool;
    struct buf *shared;
    _Atomic(struct buf *) *exchange; /* buffers change threads here */
};

static void *hammer(void *arg)
{
    struct lane *lane = arg;

    for (unsigned i = 0; i < ROUNDS; i++) {
        struct buf *b = buf_new(lane->pool, 200u << (i % 6));
        struct buf *other;
        if (b == NULL) {
            return arg;
        }
        b->data[0] = (uint8_t)i;
        buf_acquire(lane->shared);
        other = atomic_exchange(lane->exchange, b);
        if (other != NULL) {
            other->data[0]++;
            buf_release(other);
        }
        buf_release(lane->shared);
    }
    return NULL;
}

static void threads_may_take_pass_and_release_at_once(void **state)
{
    struct buf_pool *pool = buf_pool_new(16384);
    struct buf *shared = buf_new(pool, 1000);
    _Atomic(struct buf *) exchange = NULL;
    struct lane lane = {.pool = pool, .shared = shared, .exchange = &exchange};
    pthread_t threads[THREADS];

    for (unsigned i = 0; i < THREADS; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, hammer, &lane), 0);
    }
    for (unsigned i = 0; i < THREADS; i++) {
        void *failed;
        pthread_join(threads[i], &failed);
        assert_null(failed);
    }
    buf_release(atomic_load(&exchange));
    assert_int_equal(atomic_load(&shared->refs), 1);
    assert_int_equal(buf_pool_bytes_out(pool), shared->capacity);
    buf_pool_free(pool);
    buf_release(shared);
}

static void direct_buffers_are_aligned_separate_and_counted(void **state)
{
    static const size_t sizes[] = {1, 4096, 100000, MIB / 8, MIB / 8, MIB / 4 + 1, MIB, MIB, 2 * MIB, 3 * MIB};
    struct buf_pool *pools[] = {buf_pool_new(64 * MIB), buf_pool_new(MIB), NULL};
    struct buf *bufs[ARRAY_SIZE(sizes)];

    for (size_t p = 0; p < ARRAY_SIZE(pools); p++) {
        size_t out = 0;
        for (size_t i = 0; i < ARRAY_SIZE(sizes); i++) {
            struct buf *ordinary = buf_new(pools[p], sizes[i]);
            bufs[i] = buf_new_direct(pools[p], sizes[i]);
            assert_int_equal(bufs[i]->capacity, ordinary->capacity);
            assert_int_equal((uintptr_t)bufs[i]->data % BUF_DIRECT_ALIGN, 0);
            buf_release(ordinary); /* which must not serve the next direct one */
            memset(bufs[i]->data, (int)i, bufs[i]->capacity);
            out += bufs[i]->capacity;
            assert_true(pools[p] == NULL || buf_pool_bytes_out(pools[p]) == out);
        }
        for (size_t i = 0; i < ARRAY_SIZE(sizes); i++) { /* each is freed while its neighbours are in use */
            assert_int_equal(bufs[i]->data[0], i);
            assert_int_equal(bufs[i]->data[bufs[i]->capacity - 1], i);
            buf_release(bufs[i]);
        }
        assert_true(pools[p] == NULL || buf_pool_bytes_out(pools[p]) == 0);
        buf_pool_free(pools[p]);
    }
}

/* Frees all that the pool keeps, and returns its bytes. */
static size_t trim_all(struct buf_pool *pool)
{
    size_t bytes = buf_pool_trim(pool);

    return bytes + buf_pool_trim(pool);
}

static void the_rest_of_a_huge_page_is_kept_until_it_is_trimmed(void **state)
{
    struct buf_pool *pool = buf_pool_new(8 * MIB);
    struct buf *buf = buf_new_direct(pool, MIB / 4);

    assert_int_equal(trim_all(pool), 2 * MIB - MIB / 4);
    memset(buf->data, 1, buf->capacity);
    buf_release(buf);
    assert_ptr_equal(buf_new_direct(pool, MIB / 4), buf);
    buf_release(buf);
    assert_int_equal(trim_all(pool), MIB / 4);
    buf_pool_free(pool);
}

static void direct_buffers_stay_within_a_tight_limit(void **state)
{
    for (size_t limit = MIB; limit <= 8 * MIB; limit += MIB) {
        struct buf_pool *pool = buf_pool_new(64 * MIB);
        struct buf *bufs[4];

        buf_pool_set_short(pool, limit);
        for (size_t i = 0; i < ARRAY_SIZE(bufs); i++) { /* each size would cut a huge page of its own */
            bufs[i] = buf_new_direct(pool, (MIB / 8) << i);
        }
        size_t room = buf_pool_room(pool);
        assert_true(trim_all(pool) <= room);
        for (size_t i = 0; i < ARRAY_SIZE(bufs); i++) {
            buf_release(bufs[i]);
        }
        assert_true(trim_all(pool) <= limit);
        buf_pool_free(pool);
    }
}

static void direct_buffers_are_the_same_without_huge_pages(void **state)
{
    assert_int_equal(prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0), 0);
    direct_buffers_are_aligned_separate_and_counted(state);
    the_rest_of_a_huge_page_is_kept_until_it_is_trimmed(state);
    direct_buffers_stay_within_a_tight_limit(state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(capacity_covers_every_size),
        cmocka_unit_test(a_released_buffer_serves_the_next_of_its_class_without_allocating),
        cmocka_unit_test(bytes_out_counts_capacity_until_the_last_reference_goes),
        cmocka_unit_test(no_more_than_the_limit_is_kept),
        cmocka_unit_test(buffers_in_use_displace_kept_ones),
        cmocka_unit_test(what_was_not_needed_since_the_last_trim_is_freed),
        cmocka_unit_test(a_buffer_may_outlive_its_pool),
        cmocka_unit_test(allocation_failure_leaves_the_counts_right),
        cmocka_unit_test(threads_may_take_pass_and_release_at_once),
        cmocka_unit_test(direct_buffers_are_aligned_separate_and_counted),
        cmocka_unit_test(the_rest_of_a_huge_page_is_kept_until_it_is_trimmed),
        cmocka_unit_test(direct_buffers_stay_within_a_tight_limit),
        cmocka_unit_test(direct_buffers_are_the_same_without_huge_pages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
