/* Reads of old entries: read-ahead, sharing between consumers, the choice of the page cache, and which entries the
 * cache keeps. */
#include <stdlib.h>
#include <sys/param.h>

#include "raft/wal/wal_internal.h"
#include "tests/unit/raft/wal/fixture.h"

#define BATCH 16000
#define READ_ENTRIES 4
#define OLD_ENTRIES 64

/* Group 1 has OLD_ENTRIES batches that are not cached, between those of group 2. */
static int setup(void **state)
{
    struct fx *fx = malloc(sizeof *fx);

    assert_non_null(fx);
    fx_init(fx, 5);
    fx->params.cache_max_bytes = 256U << 10;
    fx->params.tuning.direct = true;
    fx_open(fx);
    fx_create(fx, 1, 11, true);
    fx_create(fx, 2, 12, true);
    for (uint64_t i = 0; i < OLD_ENTRIES / 2; i++) {
        fx_append(fx, 1, 1 + 2 * i, 2, 1, BATCH);
        fx_append(fx, 2, 1 + 3 * i, 3, 1, BATCH);
    }
    fx_reopen(fx);
    fx->consumer = true;
    *state = fx;
    return 0;
}

static int teardown(void **state)
{
    fx_free(*state);
    free(*state);
    return 0;
}

static void consume(struct fx *fx, uint64_t first)
{
    uint32_t n;

    assert_int_equal(fx_read(fx, 1, first, WAL_READ_ENTRIES_MAX, READ_ENTRIES * BATCH, &n), 0);
    assert_int_equal(n, READ_ENTRIES);
}

static void a_consumer_in_order_gets_what_was_read_ahead(void **state)
{
    struct fx *fx = *state;

    fx->read_ahead = true;
    for (uint64_t first = 1; first <= OLD_ENTRIES; first += READ_ENTRIES) {
        consume(fx, first);
        if (first % 3 == 0) {
            fx_settle(fx); /* otherwise it may arrive while the worker still reads */
        }
    }
    assert_int_equal(fx_stats(fx).prefetch_hits, OLD_ENTRIES / READ_ENTRIES - 1);
    assert_int_equal(fx_stats(fx).cache_misses, OLD_ENTRIES / READ_ENTRIES);
    assert_int_equal(buf_pool_bytes_out(fx->pool), 0);
}

static void a_smaller_read_leaves_the_rest_for_the_next(void **state)
{
    struct fx *fx = *state;
    uint32_t n;

    fx->read_ahead = true;
    consume(fx, 1);
    assert_int_equal(fx_read(fx, 1, 5, 1, 1U << 20, &n), 0);
    assert_int_equal(fx_read(fx, 1, 6, WAL_READ_ENTRIES_MAX, 1, &n), 0);
    assert_int_equal(fx_read(fx, 1, 7, WAL_READ_ENTRIES_MAX, 1U << 20, &n), 0);
    assert_int_equal(n, 2);
    assert_int_equal(fx_stats(fx).prefetch_hits, 3);
}

static void replaced_entries_are_not_served_from_read_ahead(void **state)
{
    struct fx *fx = *state;

    fx->read_ahead = true;
    consume(fx, 1);
    fx_settle(fx);
    fx_append(fx, 1, 5, READ_ENTRIES, 2, BATCH);
    fx_append(fx, 2, fx_info(fx, 2).last_index + 1, 20, 1, BATCH);
    assert_null(wal_cached(wal_group_find(fx->wal, 1), 5));
    consume(fx, 5);
    assert_int_equal(fx_stats(fx).prefetch_hits, 0);
}

static void shrink_call(struct fx *fx, void *arg)
{
    wal_cache_shrink(fx->wal, 0);
}

static void unused_read_ahead_gives_its_memory_back(void **state)
{
    struct fx *fx = *state;

    fx->read_ahead = true;
    consume(fx, 1);
    fx_settle(fx);
    assert_true(buf_pool_bytes_out(fx->pool) > 0);
    sim_world_run_for(fx->world, WAL_PREFETCH_KEEP_MS * SIM_MS);
    assert_int_equal(buf_pool_bytes_out(fx->pool), 0);

    consume(fx, 1);
    fx_settle(fx);
    assert_true(fx_call(fx, shrink_call, NULL));
    assert_int_equal(buf_pool_bytes_out(fx->pool), 0);

    consume(fx, 1);
    fx_delete(fx, 1);
    fx_settle(fx);
    assert_int_equal(buf_pool_bytes_out(fx->pool), 0);
}

static void use_read_cache_of(struct fx *fx, uint64_t bytes)
{
    fx->params.cache_max_bytes = bytes;
    fx_reopen(fx);
}

static void a_lone_consumer_keeps_nothing(void **state)
{
    struct fx *fx = *state;

    for (uint64_t first = 1; first <= OLD_ENTRIES; first += READ_ENTRIES) {
        consume(fx, first);
        assert_int_equal(buf_pool_bytes_out(fx->pool), 0);
    }
}

static void consumers_that_follow_each_other_share_the_reads(void **state)
{
    struct fx *fx = *state;
    const uint64_t reads = OLD_ENTRIES / READ_ENTRIES;
    const uint64_t distance = 3;

    use_read_cache_of(fx, 8U << 20);
    fx->read_ahead = true;
    for (uint64_t step = 0; step < reads + 2 * distance; step++) {
        for (uint64_t behind = 0; behind <= 2 * distance; behind += distance) {
            if (step >= behind && step - behind < reads) {
                consume(fx, 1 + (step - behind) * READ_ENTRIES);
            }
        }
    }
    /* What the first had read before the second appeared is read twice. */
    assert_int_equal(fx_stats(fx).cache_misses, reads + distance + 1);
    assert_int_equal(fx_stats(fx).shared_hits, 2 * reads - distance - 1);
    sim_world_run_for(fx->world, (WAL_PREFETCH_KEEP_MS + 1000) * SIM_MS);
    assert_int_equal(buf_pool_bytes_out(fx->pool), 0);
}

static void what_all_consumers_have_passed_gives_its_memory_to_the_next_reads(void **state)
{
    enum { FOLLOWERS = 3, DISTANCE = 2 };
    struct fx *fx = *state;
    uint32_t most = 0;
    uint32_t n;

    use_read_cache_of(fx, 8U << 20);
    for (uint64_t step = 0; step < OLD_ENTRIES; step++) {
        for (uint64_t behind = 0; behind <= MIN(step, FOLLOWERS * DISTANCE); behind += DISTANCE) {
            assert_int_equal(fx_read(fx, 1, 1 + step - behind, 1, BATCH, &n), 0);
        }
        most = MAX(most, fx->wal->read_cache.kept.n);
    }
    assert_int_equal(fx_stats(fx).cache_misses, OLD_ENTRIES + DISTANCE + 1);
    assert_in_range(most, FOLLOWERS * DISTANCE, WAL_SLOWEST_READS);
}

static void a_large_read_gets_what_many_small_ones_have_left(void **state)
{
    struct fx *fx = *state;
    uint32_t n;

    use_read_cache_of(fx, 8U << 20);
    consume(fx, OLD_ENTRIES / 2);
    consume(fx, 1);
    for (uint64_t first = 5; first <= 10; first++) {
        assert_int_equal(fx_read(fx, 1, first, 1, BATCH, &n), 0);
    }
    uint64_t misses = fx_stats(fx).cache_misses;
    assert_int_equal(fx_read(fx, 1, 3, WAL_READ_ENTRIES_MAX, 7 * BATCH, &n), 0);
    assert_int_equal(n, 7);
    assert_int_equal(fx_read(fx, 1, 2, 5, 1U << 20, &n), 0);
    assert_int_equal(n, 5);
    assert_int_equal(fx_stats(fx).cache_misses, misses);
}

enum { CONSUMERS = 5 };

struct together {
    struct wal_read read;
    int status;
};

static void together_done(struct wal_read *read, int status)
{
    container_of(read, struct together, read)->status = status;
}

static void together_call(struct fx *fx, void *arg)
{
    for (struct together *t = arg; t < (struct together *)arg + CONSUMERS; t++) {
        assert_false(wal_read(fx->wal, &t->read));
    }
}

/* All consumers ask for the first entries at once. The last one wants only @last_n of them. */
static void read_together(struct fx *fx, struct together all[CONSUMERS], uint32_t last_n)
{
    for (int i = 0; i < CONSUMERS; i++) {
        all[i].status = -1;
        all[i].read = (struct wal_read){.group = 1,
                                        .first = 1,
                                        .n_max = i == CONSUMERS - 1 ? last_n : READ_ENTRIES,
                                        .bytes_max = 1U << 20,
                                        .consumer = true,
                                        .done = together_done};
    }
    assert_true(fx_call(fx, together_call, all));
    fx_settle(fx);
}

static void release_together(struct together all[CONSUMERS])
{
    for (int i = 0; i < CONSUMERS; i++) {
        for (uint32_t k = 0; k < all[i].read.n; k++) {
            assert_true(fx_entry_right(all[i].read.entries[k], 1, 1 + k, 1));
            entry_release(all[i].read.entries[k]);
        }
        free((void *)all[i].read.entries);
    }
}

static void consumers_wait_for_one_read_and_get_the_same_buffer(void **state)
{
    struct fx *fx = *state;
    struct together all[CONSUMERS];

    read_together(fx, all, READ_ENTRIES);
    assert_int_equal(fx_stats(fx).cache_misses, 2); /* the first was still alone */
    for (int i = 1; i < CONSUMERS; i++) {
        assert_int_equal(all[i].status, 0);
        assert_int_equal(all[i].read.n, READ_ENTRIES);
        assert_ptr_equal(all[i].read.entries[0], all[1].read.entries[0]);
    }
    release_together(all);
}

static void a_corrupt_entry_fails_only_the_consumers_that_want_it(void **state)
{
    struct fx *fx = *state;
    const struct wal_item *item = wal_index_at(&wal_group_find(fx->wal, 1)->index, READ_ENTRIES);
    struct together all[CONSUMERS];
    char path[ENV_PATH_MAX];

    wal_path(fx->wal, "wal", fx->wal->slots[item->file]->sequence, path);
    fx_flip(fx, path, item->position + WAL_ENTRY_OVERHEAD + 5);
    read_together(fx, all, READ_ENTRIES - 1);
    for (int i = 0; i < CONSUMERS - 1; i++) {
        assert_int_equal(all[i].status, ERR_CORRUPT);
        assert_int_equal(all[i].read.n, 0);
    }
    assert_int_equal(all[CONSUMERS - 1].status, 0);
    assert_int_equal(all[CONSUMERS - 1].read.n, READ_ENTRIES - 1);
    release_together(all);
}

static void replaced_entries_are_not_served_to_the_next_consumer(void **state)
{
    struct fx *fx = *state;

    consume(fx, 5);
    consume(fx, 5);
    assert_true(buf_pool_bytes_out(fx->pool) > 0);
    fx_append(fx, 1, 7, READ_ENTRIES, 2, BATCH);
    fx_append(fx, 2, fx_info(fx, 2).last_index + 1, 20, 1, BATCH);
    consume(fx, 5);
    assert_int_equal(fx_stats(fx).shared_hits, 0);
}

/* Two consumers read everything side by side. Returns the most memory that was in use. */
static uint64_t consume_in_pairs(struct fx *fx)
{
    uint64_t most = 0;

    for (uint64_t first = 1; first <= OLD_ENTRIES; first += READ_ENTRIES) {
        consume(fx, first);
        consume(fx, first);
        most = MAX(most, buf_pool_bytes_out(fx->pool));
    }
    return most;
}

static void kept_entries_take_only_spare_memory(void **state)
{
    struct fx *fx = *state;
    const size_t limit = 1U << 20;

    assert_in_range(consume_in_pairs(fx), 1, fx->params.cache_max_bytes);
    use_read_cache_of(fx, 8U << 20);
    buf_pool_set_short(fx->pool, limit);
    assert_in_range(consume_in_pairs(fx), limit / 4, limit / 100 * (101 - WAL_KEPT_LEAVES_PERCENT));

    /* They also give way to what is appended. */
    fx_append(fx, 2, fx_info(fx, 2).last_index + 1, limit * 3 / 4 / BATCH, 1, BATCH);
    assert_int_equal(fx->wal->read_cache.kept.n, 0);
}

static void consumers_bypass_the_page_cache_of_a_fast_disk(void **state)
{
    struct fx *fx = *state;

    (void)consume_in_pairs(fx);
    assert_int_equal(fx_stats(fx).direct_reads, fx_stats(fx).cache_misses);

    fx->params.tuning.direct = false;
    fx_reopen(fx);
    consume(fx, 1);
    assert_int_equal(fx_stats(fx).direct_reads, 0);
}

/* Returns how many of the reads have bypassed the page cache. */
static uint64_t consume_all(struct fx *fx)
{
    uint64_t before = fx_stats(fx).direct_reads;

    for (uint64_t first = 1; first <= OLD_ENTRIES; first += READ_ENTRIES) {
        consume(fx, first);
    }
    return fx_stats(fx).direct_reads - before;
}

static void consumers_are_forgotten_after_a_pause(void **state)
{
    struct fx *fx = *state;

    (void)consume_in_pairs(fx);
    sim_world_run_for(fx->world, (WAL_SHARED_READ_FORGET_MS + 1000) * SIM_MS);
    consume(fx, 1);
    assert_int_equal(buf_pool_bytes_out(fx->pool), 0);
}

static void use_disk(struct fx *fx, uint64_t sync_ns, uint64_t first_read_bytes)
{
    struct sim_disk_knobs *knobs = sim_node_disk_knobs(fx->node);

    knobs->sync_min_ns = knobs->sync_max_ns = sync_ns;
    fx->params.tuning.first_read_bytes = first_read_bytes;
    fx_reopen(fx);
    fx_append(fx, 2, fx_info(fx, 2).last_index + 1, 1, 1, 10);
}

static void only_a_slow_disk_has_first_reads_cached(void **state)
{
    struct fx *fx = *state;

    use_disk(fx, 100 * SIM_US, UINT64_MAX);
    assert_int_equal(consume_all(fx), OLD_ENTRIES / READ_ENTRIES);
    use_disk(fx, SIM_MS, UINT64_MAX);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(consume_all(fx), 0);
        sim_world_run_for(fx->world, WAL_SHARED_READ_FORGET_MS * SIM_MS);
    }
}

static void a_single_replay_fills_only_its_share_of_the_page_cache(void **state)
{
    struct fx *fx = *state;

    use_disk(fx, SIM_MS, 2ULL * READ_ENTRIES * BATCH);
    consume(fx, OLD_ENTRIES - READ_ENTRIES + 1); /* this does not make the entries before it count as read */
    sim_world_run_for(fx->world, WAL_SHARED_READ_FORGET_MS * SIM_MS);
    assert_int_equal(consume_all(fx), OLD_ENTRIES / READ_ENTRIES - 3);
    sim_world_run_for(fx->world, WAL_SHARED_READ_FORGET_MS * SIM_MS);
    assert_int_equal(consume_all(fx), 0);
}

static void several_consumers_of_a_slow_disk_always_fill_the_page_cache(void **state)
{
    struct fx *fx = *state;

    use_disk(fx, SIM_MS, 0);
    (void)consume_in_pairs(fx);
    assert_int_equal(fx_stats(fx).direct_reads, 1); /* the first was still alone */
}

static void a_fast_disk_stays_fast_while_the_machine_is_busy(void **state)
{
    struct fx *fx = *state;

    use_disk(fx, 100 * SIM_US, UINT64_MAX);
    for (uint64_t bytes = 0; bytes < 2ULL * WAL_TIMED_BYTES_MAX; bytes += (uint64_t)OLD_ENTRIES * BATCH) {
        sim_node_disk_knobs(fx->node)->call_ns = bytes < 3ULL * WAL_TIMED_BYTES_MAX / 2 ? SIM_US : 10 * SIM_MS;
        assert_int_equal(consume_all(fx), OLD_ENTRIES / READ_ENTRIES);
        sim_world_run_for(fx->world, WAL_SHARED_READ_FORGET_MS * SIM_MS);
    }
}

static void a_disk_with_fast_syncs_is_slow_if_its_reads_are(void **state)
{
    struct fx *fx = *state;
    uint64_t direct = 1;

    use_disk(fx, 100 * SIM_US, UINT64_MAX);
    sim_node_disk_knobs(fx->node)->call_ns = SIM_MS;
    for (uint64_t bytes = 0; direct > 0; bytes += (uint64_t)OLD_ENTRIES * BATCH) {
        assert_true(bytes < 2ULL * WAL_TIMED_BYTES_MIN);
        direct = consume_all(fx);
        sim_world_run_for(fx->world, WAL_SHARED_READ_FORGET_MS * SIM_MS);
    }
}

static void read_done(struct wal_read *read, int status)
{
    assert_int_equal(status, 0);
}

static void read_call(struct fx *fx, void *read)
{
    assert_false(wal_read(fx->wal, read));
}

static void small_entries_do_not_keep_the_gaps_between_them_in_memory(void **state)
{
    struct fx *fx = *state;
    struct wal_read read = {.group = 3, .first = 1, .n_max = 40, .bytes_max = 1U << 20, .done = read_done};

    fx_create(fx, 3, 13, true);
    for (uint64_t i = 1; i <= read.n_max; i++) {
        fx_append(fx, 3, i, 1, 1, 101);
        fx_append(fx, 2, fx_info(fx, 2).last_index + 1, 1, 1, BATCH);
    }
    fx_reopen(fx);
    assert_true(fx_call(fx, read_call, &read));
    fx_settle(fx);
    assert_int_equal(read.n, read.n_max);
    assert_in_range(buf_pool_bytes_out(fx->pool), 1, BATCH * 2);
    for (uint32_t i = 0; i < read.n; i++) {
        assert_true(fx_entry_right(read.entries[i], 3, 1 + i, 1));
        entry_release(read.entries[i]);
    }
    free((void *)read.entries);
}

/* Append to the leader 1 and twice as much to the follower 2. Returns how many of the leader's entries are cached. */
static uint64_t cached_of_leader(struct fx *fx, bool follower_applies)
{
    struct wal_group *leader = wal_group_find(fx->wal, 1);
    struct wal_group *follower = wal_group_find(fx->wal, 2);

    wal_cache_applied(follower, 0, false);
    for (int i = 0; i < 24; i++) {
        fx_append(fx, 1, fx_info(fx, 1).last_index + 1, 1, 1, BATCH);
        fx_append(fx, 2, fx_info(fx, 2).last_index + 1, 2, 1, BATCH);
        wal_cache_applied(leader, fx_info(fx, 1).last_index, true);
        wal_cache_applied(follower, follower_applies ? fx_info(fx, 2).last_index : 0, false);
    }
    assert_true(fx_stats(fx).cache_bytes <= fx->params.cache_max_bytes);
    assert_non_null(wal_cached(follower, fx_info(fx, 2).last_index));
    return fx_info(fx, 1).last_index + 1 - wal_cached_first(leader);
}

static void applied_entries_of_followers_leave_the_cache_first(void **state)
{
    struct fx *fx = *state;

    assert_in_range(cached_of_leader(fx, true), 14, 16); /* of 16 that fit */
    assert_in_range(cached_of_leader(fx, false), 3, 6);
    assert_in_range(cached_of_leader(fx, true), 14, 16);
}

static void a_follower_with_readers_keeps_its_share_of_the_cache(void **state)
{
    struct fx *fx = *state;
    uint32_t n;

    wal_cache_applied(wal_group_find(fx->wal, 2), 0, false);
    assert_int_equal(fx_read(fx, 2, 1, 1, 1, &n), 0);
    assert_in_range(cached_of_leader(fx, true), 5, 6);
    sim_world_run_for(fx->world, WAL_CACHE_READER_MS * SIM_MS);
    assert_in_range(cached_of_leader(fx, true), 14, 16);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_consumer_in_order_gets_what_was_read_ahead),
        TEST(a_smaller_read_leaves_the_rest_for_the_next),
        TEST(replaced_entries_are_not_served_from_read_ahead),
        TEST(unused_read_ahead_gives_its_memory_back),
        TEST(a_lone_consumer_keeps_nothing),
        TEST(consumers_that_follow_each_other_share_the_reads),
        TEST(what_all_consumers_have_passed_gives_its_memory_to_the_next_reads),
        TEST(a_large_read_gets_what_many_small_ones_have_left),
        TEST(consumers_wait_for_one_read_and_get_the_same_buffer),
        TEST(a_corrupt_entry_fails_only_the_consumers_that_want_it),
        TEST(replaced_entries_are_not_served_to_the_next_consumer),
        TEST(kept_entries_take_only_spare_memory),
        TEST(consumers_bypass_the_page_cache_of_a_fast_disk),
        TEST(consumers_are_forgotten_after_a_pause),
        TEST(only_a_slow_disk_has_first_reads_cached),
        TEST(a_single_replay_fills_only_its_share_of_the_page_cache),
        TEST(several_consumers_of_a_slow_disk_always_fill_the_page_cache),
        TEST(a_fast_disk_stays_fast_while_the_machine_is_busy),
        TEST(a_disk_with_fast_syncs_is_slow_if_its_reads_are),
        TEST(small_entries_do_not_keep_the_gaps_between_them_in_memory),
        TEST(applied_entries_of_followers_leave_the_cache_first),
        TEST(a_follower_with_readers_keeps_its_share_of_the_cache),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
