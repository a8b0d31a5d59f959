/* Small batches are written again in long runs. test_wal_model does the same amid crashes, trims and replacements. */
#include <stdlib.h>
#include <string.h>

#include "raft/wal/wal_internal.h"
#include "tests/unit/raft/wal/fixture.h"

#define PAYMENTS 1
#define BUSY 2
#define EVENT 1000
#define KIB UINT64_C(1024)

static int setup(void **state)
{
    struct fx *fx = malloc(sizeof *fx);

    assert_non_null(fx);
    fx_init(fx, 5);
    fx->params.file_size_bytes = 1024 * KIB;
    fx->params.cache_max_bytes = 1024 * KIB;
    fx->params.tuning.sort_after_ms = UINT64_C(6) * 3600 * 1000;
    fx->consumer = true;
    fx_open(fx);
    fx_create(fx, PAYMENTS, 11, true);
    fx_create(fx, BUSY, 12, true);
    *state = fx;
    return 0;
}

static int teardown(void **state)
{
    fx_free(*state);
    free(*state);
    return 0;
}

static void append(struct fx *fx, uint64_t group, uint32_t n, uint32_t size)
{
    fx_append(fx, group, fx_info(fx, group).last_index + 1, n, 1, size);
}

/* Each event has a flush of its own, and is followed by a batch of the other group. */
static void append_events(struct fx *fx, unsigned n, uint32_t busy_size)
{
    for (unsigned i = 0; i < n; i++) {
        append(fx, PAYMENTS, 1, EVENT);
        append(fx, BUSY, 1, busy_size);
    }
}

/* How many requests the disk gets for the first @n events. */
static uint64_t replay(struct fx *fx, uint32_t n)
{
    uint32_t found;

    fx_reopen(fx);
    assert_int_equal(fx_read(fx, PAYMENTS, 1, n, UINT32_MAX, &found), 0);
    assert_int_equal(found, n);
    return fx_stats(fx).disk_reads;
}

static void events_beside_a_busy_group_get_long_runs(void **state)
{
    struct fx *fx = *state;

    wal_cache_applied(wal_group_find(fx->wal, PAYMENTS), UINT64_MAX, false); /* a follower has the least cache */
    append_events(fx, 700, 40 * KIB);
    assert_int_equal(fx_stats(fx).disk_reads, 0);
    assert_in_range(fx_stats(fx).bytes_coalesced, 600 * wal_entry_size(EVENT), 700 * wal_entry_size(EVENT));
    assert_true(fx_stats(fx).cache_bytes <= fx->params.cache_max_bytes);
    assert_in_range(replay(fx, 600), 5, 12);
    assert_true(fx_stats(fx).disk_read_bytes < 600 * wal_entry_size(EVENT) * 21 / 20);
}

static void nothing_is_coalesced_without_sorting(void **state)
{
    struct fx *fx = *state;

    fx->params.tuning.sort_after_ms = 0;
    fx_reopen(fx);
    append_events(fx, 200, 40 * KIB);
    assert_int_equal(replay(fx, 200), 200);
}

static void large_batches_and_long_appends_stay_where_they_are(void **state)
{
    struct fx *fx = *state;

    for (unsigned i = 0; i < 100; i++) {
        append(fx, PAYMENTS, 40, EVENT);
        append(fx, BUSY, 1, i % 4 == 0 ? EVENT : 16 * KIB);
    }
    sim_world_run_for(fx->world, 200 * SIM_S);
    assert_int_equal(fx_stats(fx).bytes_coalesced, 0);
}

static void a_slow_group_is_coalesced_after_a_minute(void **state)
{
    struct fx *fx = *state;

    append_events(fx, WAL_COALESCE_AGED_ENTRIES - 1, 100 * KIB);
    sim_world_run_for(fx->world, 100 * SIM_S);
    assert_int_equal(fx_stats(fx).bytes_coalesced, 0);
    assert_int_equal(wal_cached_first(wal_group_find(fx->wal, PAYMENTS)), 1);
    append_events(fx, 1, 100 * KIB);
    sim_world_run_for(fx->world, 62 * SIM_S);
    assert_int_equal(replay(fx, WAL_COALESCE_AGED_ENTRIES), 1);
}

static void many_groups_get_shorter_runs(void **state)
{
    struct fx *fx = *state;

    for (uint64_t group = 100; group < 120; group++) {
        fx_create(fx, group, group, true);
    }
    for (unsigned i = 0; i < 60 * 20; i++) {
        append(fx, 100 + i % 20, 1, EVENT);
        assert_true(fx->wal->coalescing.bytes < fx->params.cache_max_bytes / 3);
    }
    assert_true(fx_stats(fx).bytes_coalesced > wal_entry_size(EVENT) * 40 * 20);
}

static void queue_write(struct fx *fx, void *arg)
{
    struct fx_write *w = arg;

    w->write.group = wal_group_find(fx->wal, PAYMENTS);
    wal_append(fx->wal, &w->write);
}

static void a_waiting_entry_does_not_keep_its_receive_buffer(void **state)
{
    struct fx *fx = *state;
    struct fx_write *w = fx_write_new(fx);
    struct buf *received = buf_new(fx->pool, 128 * KIB);
    struct entry *entry = w->entries[0] = fx_entry(fx, PAYMENTS, 1, 1, EVENT);

    entry->data = memcpy(received->data, entry->data, EVENT);
    buf_release(entry->buf);
    entry->buf = buf_acquire(received);
    w->write.n_entries = 1;
    assert_true(fx_call(fx, queue_write, w));
    assert_true(fx_wait(fx, w));
    fx_write_free(w);
    append(fx, BUSY, 20, 100 * KIB);
    assert_int_equal(received->refs, 1);
    buf_release(received);
    assert_true(fx_entry_right(wal_cached(wal_group_find(fx->wal, PAYMENTS), 1), PAYMENTS, 1, 1));
    wal_cache_shrink(fx->wal, 0);
    assert_int_equal(fx_stats(fx).cache_bytes, 0);
}

/* I8 */
static void a_nearly_full_log_is_not_coalesced(void **state)
{
    struct fx *fx = *state;
    struct wal_space space;

    fx->params.size_max_bytes = 20 * KIB * KIB;
    fx_reopen(fx);
    do {
        append(fx, BUSY, 1, 200 * KIB);
        wal_space(fx->wal, &space);
    } while (space.used_bytes < space.limit_bytes / 100 * 80);
    append_events(fx, 150, 7 * KIB);
    assert_int_equal(fx_stats(fx).bytes_coalesced, 0);
}

static void a_slow_disk_under_load_coalesces_only_a_share(void **state)
{
    struct fx *fx = *state;
    struct sim_disk_knobs *disk = sim_node_disk_knobs(fx->node);
    uint64_t bytes = 0;
    uint64_t before = 0;

    disk->sync_min_ns = disk->sync_max_ns = SIM_MS;
    disk->bytes_per_s = 500 * KIB * KIB;
    fx->params.file_size_bytes = 16 * KIB * KIB;
    fx->params.size_max_bytes = 0;
    fx_reopen(fx);
    while (bytes < 8 * KIB * KIB) { /* counted from the tick that notices the load */
        struct fx_write *w[8];
        for (unsigned i = 0; i < 8; i++) {
            uint64_t group = i % 2 == 0 ? PAYMENTS : BUSY;
            w[i] = fx_append_start(fx, group, fx_info(fx, group).last_index + 1, 3, 1, 5 * KIB);
        }
        for (unsigned i = 0; i < 8; i++) {
            assert_true(fx_wait(fx, w[i]));
            fx_write_free(w[i]);
        }
        bytes += fx->wal->pace.is_busy ? 5 * KIB * 8 * 3 : 0;
        before = fx->wal->pace.is_busy ? before : fx_stats(fx).bytes_coalesced;
        assert_true(fx_stats(fx).flush_bytes < 200 * KIB * KIB);
    }
    assert_in_range(fx_stats(fx).bytes_coalesced - before, KIB * KIB, 7 * KIB * KIB);
}

/* The fixture's checks fail if both copy an entry. */
static void entries_that_the_cleaner_carries_are_left_to_it(void **state)
{
    struct fx *fx = *state;

    append_events(fx, 100, 100 * KIB);
    fx_trim(fx, BUSY, 101);
    while (!fx->wal->carry.active) {
        assert_true(sim_world_step(fx->world));
    }
    append(fx, PAYMENTS, 20, EVENT);
    fx_settle(fx);
    assert_true(fx_stats(fx).bytes_carried > 0);
    fx_reopen(fx);
    fx_assert_log(fx, PAYMENTS, 1, 120);
}

static void rewrite_first(struct fx *fx, void *arg)
{
    struct entry *entry = fx_entry(fx, PAYMENTS, 1, 1, EVENT);

    *(int *)arg = wal_rewrite(fx->wal, wal_group_find(fx->wal, PAYMENTS), entry, NULL, NULL);
    entry_release(entry);
}

static void a_repair_waits_for_the_copy_of_its_entry(void **state)
{
    struct fx *fx = *state;
    int rv = 0;

    append_events(fx, 50, 7 * KIB);
    while (fx->wal->coalescing.copies == 0) {
        assert_true(sim_world_step(fx->world));
    }
    assert_true(fx_call(fx, rewrite_first, &rv));
    assert_int_equal(rv, ERR_BUSY);
    fx_settle(fx);
    assert_true(fx_call(fx, rewrite_first, &rv));
    assert_int_equal(rv, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(events_beside_a_busy_group_get_long_runs),
        TEST(nothing_is_coalesced_without_sorting),
        TEST(large_batches_and_long_appends_stay_where_they_are),
        TEST(a_slow_group_is_coalesced_after_a_minute),
        TEST(many_groups_get_shorter_runs),
        TEST(a_waiting_entry_does_not_keep_its_receive_buffer),
        TEST(a_nearly_full_log_is_not_coalesced),
        TEST(a_slow_disk_under_load_coalesces_only_a_share),
        TEST(entries_that_the_cleaner_carries_are_left_to_it),
        TEST(a_repair_waits_for_the_copy_of_its_entry),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
