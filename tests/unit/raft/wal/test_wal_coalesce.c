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
    fx_settle(fx); /* the cleaner may read the file that the restart has ended */
    uint64_t before = fx_stats(fx).disk_reads;

    assert_int_equal(fx_read(fx, PAYMENTS, 1, n, UINT32_MAX, &found), 0);
    assert_int_equal(found, n);
    return fx_stats(fx).disk_reads - before;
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

/* ---- bandwidth --------------------------------------------------------------------------------------------------- */

#define WRITERS 8 /* the groups from PAYMENTS on */
#define DEFAULT_BATCH 16000
#define VOLUME_BYTES_PER_S 125000000
#define VOLUME_RUN_BYTES (VOLUME_BYTES_PER_S / 3000)

static void use_disk(struct fx *fx, uint64_t sync_ns, uint64_t bytes_per_s)
{
    struct sim_disk_knobs *disk = sim_node_disk_knobs(fx->node);

    disk->sync_min_ns = disk->sync_max_ns = sync_ns;
    disk->bytes_per_s = bytes_per_s;
    fx->params.file_size_bytes = 4 * KIB * KIB;
    fx->params.cache_max_bytes = 8 * KIB * KIB;
    fx->params.size_max_bytes = 0;
    fx_reopen(fx);
    for (uint64_t group = BUSY + 1; group <= WRITERS; group++) {
        fx_create(fx, group, group, true);
    }
}

struct load {
    uint32_t payment_bytes; /* of a batch; the other groups write DEFAULT_BATCH */
    uint32_t period_us;     /* each group writes one batch in this time; 0: as fast as it can */
    uint32_t ms;
};

/* Returns how many batches each group has written. */
static uint32_t produce(struct fx *fx, struct load load)
{
    uint64_t begin_ns = sim_world_now(fx->world);
    uint32_t n = 0;

    while (sim_world_now(fx->world) < begin_ns + load.ms * SIM_MS) {
        struct fx_write *w[WRITERS];
        for (uint64_t group = PAYMENTS; group <= WRITERS; group++) {
            uint32_t size = group == PAYMENTS ? load.payment_bytes : DEFAULT_BATCH;
            w[group - PAYMENTS] = fx_append_start(fx, group, fx_info(fx, group).last_index + 1, 1, 1, size);
        }
        for (unsigned i = 0; i < WRITERS; i++) {
            assert_true(fx_wait(fx, w[i]));
            fx_write_free(w[i]);
        }
        n++;
        uint64_t next_ns = begin_ns + SIM_US * n * load.period_us;
        if (next_ns > sim_world_now(fx->world)) {
            sim_world_run_for(fx->world, next_ns - sim_world_now(fx->world));
        }
    }
    return n;
}

static void a_volume_gets_long_runs_at_every_batch_size(void **state)
{
    static const uint32_t sizes[] = {2000, 8000, DEFAULT_BATCH, 36000};

    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        teardown(state);
        setup(state);
        use_disk(*state, SIM_MS, VOLUME_BYTES_PER_S);
        produce(*state, (struct load){.payment_bytes = sizes[i], .period_us = 50000, .ms = 3500});
        assert_in_range(replay(*state, 60), 1, 60 * sizes[i] / VOLUME_RUN_BYTES);
    }
}

static void a_local_disk_writes_default_batches_once(void **state)
{
    use_disk(*state, 100 * SIM_US, 0);
    produce(*state, (struct load){.payment_bytes = DEFAULT_BATCH, .period_us = 50000, .ms = 2000});
    assert_int_equal(fx_stats(*state).bytes_coalesced, 0);
}

static void batches_of_consecutive_flushes_are_a_run_already(void **state)
{
    use_disk(*state, SIM_MS, VOLUME_BYTES_PER_S);
    for (unsigned i = 0; i < 40; i++) {
        append(*state, PAYMENTS, 1, DEFAULT_BATCH);
    }
    assert_int_equal(fx_stats(*state).bytes_coalesced, 0);
}

static void coalescing_keeps_up_with_a_quarter_of_the_bandwidth(void **state)
{
    struct fx *fx = *state;

    use_disk(fx, SIM_MS / 2, VOLUME_BYTES_PER_S);
    produce(fx, (struct load){.payment_bytes = DEFAULT_BATCH, .period_us = 4000, .ms = 3100});
    uint64_t before = fx_stats(fx).bytes_coalesced;
    uint64_t n = produce(fx, (struct load){.payment_bytes = DEFAULT_BATCH, .period_us = 4000, .ms = 500});

    assert_true(n >= 120);
    assert_true(fx_stats(fx).bytes_coalesced - before > n * WRITERS * DEFAULT_BATCH * 9 / 10);
}

static void assert_only_tiny_runs_are_coalesced(struct fx *fx)
{
    produce(fx, (struct load){.payment_bytes = 3000, .ms = 1100});
    uint64_t before = fx_stats(fx).bytes_coalesced;
    uint64_t n = produce(fx, (struct load){.payment_bytes = 3000, .ms = 700});

    assert_in_range(fx_stats(fx).bytes_coalesced - before, 1, n * wal_entry_size(3000) + WAL_COALESCE_RUN_BYTES);
}

static void a_saturated_volume_coalesces_only_tiny_runs(void **state)
{
    use_disk(*state, SIM_MS / 2, VOLUME_BYTES_PER_S);
    assert_only_tiny_runs_are_coalesced(*state);
}

static void late_flushes_show_that_a_slower_disk_is_saturated(void **state)
{
    use_disk(*state, SIM_MS / 2, VOLUME_BYTES_PER_S / 10);
    assert_only_tiny_runs_are_coalesced(*state);
}

static void skipped_runs_are_sorted_once_with_spare_bandwidth(void **state)
{
    struct fx *fx = *state;
    struct load light = {.payment_bytes = DEFAULT_BATCH, .period_us = 25000, .ms = 500}; /* but never quiet */

    use_disk(fx, SIM_MS / 2, VOLUME_BYTES_PER_S);
    uint32_t n = produce(fx, (struct load){.payment_bytes = DEFAULT_BATCH, .ms = 800});
    sim_world_run_for(fx->world, 8 * SIM_S);
    for (unsigned i = 0; i < 14; i++) {
        uint64_t before = fx_stats(fx).disk_reads;
        produce(fx, light);
        assert_in_range(fx_stats(fx).disk_reads - before, 0, 1300); /* of the volume's 1,500 in that time */
    }
    /* The light load may itself have had runs skipped, in the one or two files during which sorting took the disk. */
    uint64_t carried = fx_stats(fx).bytes_carried;
    sim_world_run_for(fx->world, WAL_SORT_SKIPPED_MS * SIM_MS);
    assert_in_range(fx_stats(fx).bytes_carried - carried, 0, 2 * fx->params.file_size_bytes);
    carried = fx_stats(fx).bytes_carried;
    sim_world_run_for(fx->world, 30 * SIM_S);
    assert_int_equal(fx_stats(fx).bytes_carried, carried);
    assert_in_range(replay(fx, n), 1, n * DEFAULT_BATCH / VOLUME_RUN_BYTES);
}

/* I8 */
static void a_nearly_full_log_is_sorted_below_the_next_level(void **state)
{
    static const struct {
        unsigned percent, percent_max;
    } rows[] = {{73, WAL_LEVEL_WARN}, {80, WAL_LEVEL_BEHIND}};

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct wal_space space;
        teardown(state);
        setup(state);
        struct fx *fx = *state;
        fx->params.size_max_bytes = 80 * KIB * KIB;
        fx_reopen(fx);
        do {
            append(fx, BUSY, 1, 63 * KIB); /* so the files are too full for the cleaner to free any space */
            wal_space(fx->wal, &space);
        } while (space.used_bytes < space.limit_bytes / 100 * rows[i].percent);
        for (unsigned k = 0; k < 120; k++) {
            append(fx, PAYMENTS, 1, 7800);
            append(fx, BUSY, 1, 7800);
        }
        for (unsigned ms = 0; ms < 15000; ms++) {
            sim_world_run_for(fx->world, SIM_MS);
            wal_space(fx->wal, &space);
            assert_true(space.used_bytes < space.limit_bytes / 100 * rows[i].percent_max);
        }
        assert_int_equal(fx_stats(fx).bytes_coalesced, 0);
        assert_true(fx_stats(fx).files_sorted > 0);
    }
}

/* ---- other copies ------------------------------------------------------------------------------------------------ */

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
        TEST(a_volume_gets_long_runs_at_every_batch_size),
        TEST(a_local_disk_writes_default_batches_once),
        TEST(batches_of_consecutive_flushes_are_a_run_already),
        TEST(coalescing_keeps_up_with_a_quarter_of_the_bandwidth),
        TEST(a_saturated_volume_coalesces_only_tiny_runs),
        TEST(late_flushes_show_that_a_slower_disk_is_saturated),
        TEST(skipped_runs_are_sorted_once_with_spare_bandwidth),
        TEST(a_nearly_full_log_is_sorted_below_the_next_level),
        TEST(entries_that_the_cleaner_carries_are_left_to_it),
        TEST(a_repair_waits_for_the_copy_of_its_entry),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
