/* Space is used again. A file without live data is recycled, and a file with little live data is emptied. Writes are
 * refused before the disk is full. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "raft/wal/wal_limits.h"
#include "raft/wal/wal_internal.h"
#include "tests/unit/raft/wal/fixture.h"

#define NOISE 9

/* As a producer, which waits for the cleaner. */
static int accepts(struct fx *fx)
{
    for (unsigned waited_ms = 0; wal_room(fx->wal, WAL_FOR_RECORDS, 0) == ERR_BUSY; waited_ms += 10) {
        assert_true(waited_ms < 10000);
        sim_world_run_for(fx->world, 10 * SIM_MS);
    }
    return wal_room(fx->wal, WAL_FOR_RECORDS, 0);
}

/* Fill @n files or so with entries of group NOISE that are trimmed at once. */
static void churn(struct fx *fx, unsigned n)
{
    uint64_t next = fx_info(fx, NOISE).last_index + 1;

    for (unsigned i = 0; i < n * 5; i++) {
        fx_append(fx, NOISE, next, 10, 1, 5000);
        next += 10;
        fx_trim(fx, NOISE, next);
    }
}

static void recycling_keeps_hard_state_created_records_and_tombstones(void **state)
{
    struct fx fx;

    fx_init(&fx, 31);
    fx_open(&fx);
    fx_create(&fx, NOISE, 1, true);
    fx_create(&fx, 1, 11, true);
    fx_create(&fx, 2, 12, false);
    fx_create(&fx, 3, 13, false);
    fx_hard_state(&fx, 1, 8, 4);
    fx_append(&fx, 2, 1, 3, 1, 100);
    fx_install(&fx, 2, 500);
    fx_delete(&fx, 3);
    churn(&fx, 8);
    fx_settle(&fx);
    assert_true(fx_stats(&fx).files_recycled >= 3);
    assert_true(fx_stats(&fx).files <= 2);
    for (int i = 0; i < 2; i++) {
        fx_reopen(&fx);
        assert_int_equal(fx.recovery.groups_damaged, 0);
        assert_int_equal(fx_info(&fx, 1).term, 8);
        assert_int_equal(fx_info(&fx, 1).vote, 4);
        assert_true(fx_info(&fx, 1).founder);
        assert_int_equal(fx_info(&fx, 2).incarnation, 2);
        assert_int_equal(fx_info(&fx, 2).first_index, 500);
        assert_true(fx_info(&fx, 3).tombstone);
    }
    fx_free(&fx);
}

/* Retention deletes much at a time. The files are kept for the next records, as far as they are few beside the others.
 */
static void files_that_become_free_together_are_used_again(void **state)
{
    struct fx fx;
    uint64_t before;

    fx_init(&fx, 39);
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    fx_append(&fx, 1, 1, 2500, 1, 5000); /* 50 files */
    fx_settle(&fx);
    before = fx_stats(&fx).files_recycled;
    fx_trim(&fx, 1, 400); /* 8 of them */
    fx_settle(&fx);
    fx_append(&fx, 1, 2501, 380, 1, 5000);
    assert_in_range(fx_stats(&fx).files_recycled - before, 6, 9);
    fx_settle(&fx);
    fx_reopen(&fx);
    fx_assert_log(&fx, 1, 400, 2880);
    fx_free(&fx);
}

static void live_entries_are_carried_out_of_mostly_dead_files(void **state)
{
    struct fx fx;

    fx_init(&fx, 32);
    fx_open(&fx);
    fx_create(&fx, NOISE, 1, true);
    fx_create(&fx, 1, 11, true);
    for (uint64_t i = 1; i <= 12; i++) {
        fx_append(&fx, 1, i, 1, 1, 700);
        churn(&fx, 1);
    }
    fx_settle(&fx);
    assert_true(fx_stats(&fx).bytes_carried > 0);
    assert_true(fx_stats(&fx).files <= 3);
    fx_assert_log(&fx, 1, 1, 12);
    fx_reopen(&fx);
    assert_int_equal(fx.recovery.groups_damaged, 0);
    fx_assert_log(&fx, 1, 1, 12);
    /* If carried entries are replaced, they stay replaced. */
    fx_append(&fx, 1, 5, 2, 2, 700);
    churn(&fx, 4);
    fx_settle(&fx);
    fx_reopen(&fx);
    fx_assert_log(&fx, 1, 1, 6);
    assert_int_equal(wal_group_term(wal_group_find(fx.wal, 1), 5), 2);
    fx_free(&fx);
}

/* Four groups append in the order of @turns. Each keeps @keep entries, and trims an eighth at a time. Returns
 * the bytes that the cleaner has carried, per 100 that were appended. */
static uint64_t carried_percent(const char *turns, uint64_t keep)
{
    enum { APPENDS = 6000, ENTRIES = 2, BYTES = 3800 };
    uint64_t carried;
    struct fx fx;

    fx_init(&fx, 41);
    fx.params.file_size_bytes = 128u << 10;
    fx.params.size_max_bytes = 17u << 20;
    fx_open(&fx);
    for (uint64_t g = 1; g <= 4; g++) {
        fx_create(&fx, g, g, true);
    }
    for (unsigned i = 0; i < APPENDS; i++) {
        struct wal_group_info g = fx_info(&fx, (uint64_t)(turns[i % strlen(turns)] - '0'));
        assert_int_equal(accepts(&fx), 0);
        fx_append(&fx, g.group, g.last_index + 1, ENTRIES, 1, BYTES);
        if (g.last_index >= g.first_index + keep + keep / 8) {
            fx_trim(&fx, g.group, g.last_index - keep);
        }
    }
    carried = fx_stats(&fx).bytes_carried;
    fx_free(&fx);
    return carried * 100 / (APPENDS * ENTRIES * BYTES);
}

static void the_cleaner_waits_while_there_is_room(void **state)
{
    assert_int_equal(carried_percent("1234", 400), 0);
    assert_in_range(carried_percent("1121131141", 480), 1, 40);
}

/* A log after healing: one group after the other has arrived, and retention then trims the beginning of each. The
 * producer waits only when it is told to. */
static void write_with_thinly_spread_dead_entries(uint64_t disk_call_ns)
{
    enum { GROUPS = 60, ENTRIES = 200, BYTES = 4000, TURNS = 30 };
    struct wal_space space;
    struct fx fx;

    fx_init(&fx, 47);
    fx.params.file_size_bytes = 1U << 20;
    fx_open(&fx);
    for (uint64_t g = 1; g <= GROUPS; g++) {
        fx_create(&fx, g, g, true);
        fx_append(&fx, g, 1, ENTRIES, 1, BYTES);
    }
    fx_settle(&fx);
    wal_space(fx.wal, &space);
    fx.params.size_max_bytes = fx.params.reserve_bytes + (space.used_bytes / 92 * 100);
    fx_reopen(&fx);
    sim_node_disk_knobs(fx.node)->call_ns = disk_call_ns;
    for (uint64_t turn = 0; turn < TURNS; turn++) {
        for (uint64_t g = 1; g <= GROUPS; g++) {
            assert_int_equal(accepts(&fx), 0);
            fx_append(&fx, g, ENTRIES + (2 * turn) + 1, 2, 1, BYTES);
            fx_trim(&fx, g, (2 * turn) + 3);
        }
    }
    fx_settle(&fx);
    fx_reopen(&fx);
    fx_assert_log(&fx, GROUPS, (2 * TURNS) + 1, ENTRIES + (2 * TURNS));
    fx_free(&fx);
}

static void a_log_that_copies_have_filled_never_refuses_entries(void **state)
{
    write_with_thinly_spread_dead_entries(0);
    write_with_thinly_spread_dead_entries(2 * SIM_MS);
}

static void producers_wait_while_the_copies_of_the_cleaner_exceed_the_limit(void **state)
{
    enum { TURNS = 200 };
    unsigned exceeded_ms = 0;
    struct wal_space space;
    struct fx fx;

    fx_init(&fx, 48);
    fx_open(&fx);
    fx_create(&fx, NOISE, 1, true);
    fx_create(&fx, 1, 11, true);
    for (uint64_t i = 0; i < TURNS; i++) {
        fx_append(&fx, 1, 1 + (4 * i), 4, 1, 4000);
        fx_append(&fx, NOISE, 1 + i, 1, 1, 4000);
    }
    fx_settle(&fx);
    wal_space(fx.wal, &space);
    fx.params.size_max_bytes = fx.params.reserve_bytes + space.used_bytes + (fx.params.file_size_bytes / 2);
    fx_trim(&fx, NOISE, TURNS + 1);
    fx_settle(&fx);
    fx_reopen(&fx);
    sim_node_disk_knobs(fx.node)->call_ns = 2 * SIM_MS;
    for (unsigned ms = 0; ms < 3000; ms++) {
        sim_world_run_for(fx.world, SIM_MS);
        exceeded_ms += wal_room(fx.wal, WAL_FOR_RECORDS, 0) != 0;
        assert_false(wal_is_full(fx.wal));
    }
    assert_true(exceeded_ms > 0);
    assert_int_equal(accepts(&fx), 0);
    fx_free(&fx);
}

enum { THIN_LIVE_ENTRIES = 1500 };

/* Every eleventh entry is dead, and the log is at @used_percent of its limit. */
static void open_with_thinly_spread_dead_entries(struct fx *fx, uint64_t used_percent)
{
    enum { LIVE_PER_TURN = 10, TURNS = THIN_LIVE_ENTRIES / LIVE_PER_TURN, BYTES = 20000 };
    struct wal_space space;

    fx_init(fx, 49);
    fx->params.file_size_bytes = 2U << 20;
    fx->params.reserve_bytes = 8U << 20;
    fx_open(fx);
    fx_create(fx, NOISE, 1, true);
    fx_create(fx, 1, 11, true);
    for (uint64_t i = 0; i < TURNS; i++) {
        fx_append(fx, 1, 1 + (LIVE_PER_TURN * i), LIVE_PER_TURN, 1, BYTES);
        fx_append(fx, NOISE, 1 + i, 1, 1, BYTES);
    }
    fx_trim(fx, NOISE, TURNS + 1);
    fx_settle(fx);
    wal_space(fx->wal, &space);
    fx->params.size_max_bytes = fx->params.reserve_bytes + (space.used_bytes / used_percent * 100);
    fx_reopen(fx);
}

/* A follower cannot make producers wait, so its log can pass the limit before the cleaner has freed anything. */
static void a_full_log_frees_thinly_spread_dead_entries(void **state)
{
    struct wal_space space;
    struct fx fx;

    open_with_thinly_spread_dead_entries(&fx, 102);
    sim_world_run_for(fx.world, 60000 * SIM_MS);
    wal_space(fx.wal, &space);
    assert_in_range(space.used_bytes * 100 / space.limit_bytes, 0, 100 - WAL_LEVEL_MARGIN - 1);
    fx_assert_log(&fx, 1, 1, THIN_LIVE_ENTRIES);
    fx_free(&fx);
}

/* Nobody else makes the cleaner work at this level. */
static void a_writer_that_waits_makes_the_cleaner_work(void **state)
{
    struct wal_space space;
    struct fx fx;

    open_with_thinly_spread_dead_entries(&fx, 85);
    sim_world_run_for(fx.world, 20 * SIM_S);
    assert_int_equal(fx_stats(&fx).bytes_carried, 0);
    wal_space(fx.wal, &space);
    uint64_t free_bytes = space.limit_bytes - space.used_bytes;

    assert_int_equal(wal_room(fx.wal, WAL_FOR_RECORDS, free_bytes + (2 * space.dead_bytes)), ERR_NO_SPACE);
    sim_world_run_for(fx.world, 5 * SIM_S);
    assert_int_equal(fx_stats(&fx).bytes_carried, 0);
    for (unsigned s = 0; wal_room(fx.wal, WAL_FOR_RECORDS, free_bytes + (space.dead_bytes / 2)) != 0; s++) {
        assert_true(s < 5);
        sim_world_run_for(fx.world, SIM_S);
    }
    fx_assert_log(&fx, 1, 1, THIN_LIVE_ENTRIES);
    fx_free(&fx);
}

static void reserve_twice(struct fx *fx, void *arg)
{
    uint64_t bytes = (uint64_t)wal_room_bytes(fx->wal, WAL_FOR_RECORDS) / 3 * 2;

    assert_int_equal(wal_reserve(fx->wal, WAL_FOR_RECORDS, bytes), 0);
    assert_int_equal(wal_reserve(fx->wal, WAL_FOR_RECORDS, bytes), ERR_NO_SPACE);
}

static void bytes_are_granted_once_and_come_back_if_nothing_is_written(void **state)
{
    struct fx fx;

    fx_init(&fx, 49);
    fx_open(&fx);
    for (int i = 0; i < 2; i++) {
        assert_true(fx_call(&fx, reserve_twice, NULL));
        fx_settle(&fx);
    }
    fx_free(&fx);
}

/* Small entries fill the gaps that the large ones leave. The cleaner copies group by group, so its files keep the gaps. */
static void a_full_log_stops_copying_files_that_are_fuller_than_their_copies(void **state)
{
    enum { FILES = 60 };
    struct wal_space space;
    struct fx fx;

    fx_init(&fx, 42);
    fx.params.file_size_bytes = 1U << 20;
    fx.params.reserve_bytes = 32U << 20;
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    fx_create(&fx, 2, 12, true);
    fx_create(&fx, NOISE, 1, true);
    uint32_t percent_bytes = (uint32_t)(fx.params.file_size_bytes / 100);
    for (uint64_t i = 0; i < FILES; i++) {
        fx_append(&fx, 1, 1 + i, 1, 1, 60 * percent_bytes);
        fx_append(&fx, 2, 1 + i, 1, 1, 26 * percent_bytes);
        fx_append(&fx, NOISE, 1 + i, 1, 1, 7 * percent_bytes);
    }
    fx_trim(&fx, NOISE, FILES + 1);
    fx_settle(&fx);
    wal_space(fx.wal, &space);
    uint64_t before_bytes = space.used_bytes;
    fx.params.size_max_bytes = fx.params.reserve_bytes + (before_bytes / 90 * 100);
    fx_reopen(&fx);
    fx.wal->params.budget->wanted_until_ms = UINT64_MAX;
    sim_world_run_for(fx.world, 60 * SIM_S);
    assert_in_range(fx_stats(&fx).bytes_carried, 0, before_bytes / 3);
    fx_free(&fx);
}

static void the_cleaner_begins_no_copy_that_the_disk_cannot_take(void **state)
{
    enum { TURNS = 40, BYTES = 20000 };
    struct fx fx;

    fx_init(&fx, 39);
    fx_open(&fx);
    fx_create(&fx, NOISE, 1, true);
    fx_create(&fx, 1, 11, true);
    for (uint64_t i = 1; i <= TURNS; i++) {
        fx_append(&fx, 1, i, 1, 1, 2 * BYTES);
        fx_append(&fx, NOISE, i, 1, 1, BYTES);
    }
    fx_settle(&fx);
    sim_node_set_disk_size(fx.node, 1);
    fx_settle(&fx);
    for (uint64_t i = TURNS + 1; wal_room_bytes(fx.wal, WAL_FOR_STEPS) >= 3 * BYTES; i++) {
        fx_append(&fx, 1, i, 1, 1, BYTES / 2);
    }
    fx_trim(&fx, NOISE, TURNS + 1);
    fx_settle(&fx);
    assert_false(fx.wal->stalled);
    fx_hard_state(&fx, 1, 3, 1);
    fx_free(&fx);
}

/* The node's check for a disk that hangs goes by wal_flush_ms(). */
static void a_wait_for_the_next_file_counts_as_a_slow_flush(void **state)
{
    enum { WRITES = 40 };
    struct fx_write *writes[WRITES];
    unsigned waited_ms = 0;
    unsigned longest_ms = 0;
    struct fx fx;

    fx_init(&fx, 36);
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    fx_settle(&fx);
    sim_node_disk_knobs(fx.node)->call_ns = 50 * SIM_MS;
    for (uint64_t i = 0; i < WRITES; i++) {
        writes[i] = fx_append_start(&fx, 1, 1 + i, 1, 1, (uint32_t)(fx.params.file_size_bytes / 3));
    }
    for (unsigned ms = 0; !writes[WRITES - 1]->done; ms++) {
        assert_true(ms < 60000);
        sim_world_run_for(fx.world, SIM_MS);
        waited_ms = fx.wal->stalled && fx.wal->preparing ? waited_ms + 1 : 0;
        longest_ms = MAX(longest_ms, waited_ms);
        assert_true(wal_flush_ms(fx.wal) >= waited_ms / 4);
    }
    assert_true(longest_ms >= 20);
    for (size_t i = 0; i < WRITES; i++) {
        fx_write_free(writes[i]);
    }
    fx_free(&fx);
}

/* In a log of few files, the end of the current file or the next tick would be too late. */
static void the_cleaner_begins_as_soon_as_the_log_is_nearly_full(void **state)
{
    struct wal_space space;
    uint64_t i = 1;
    struct fx fx;

    fx_init(&fx, 42);
    fx.params.file_size_bytes = 1u << 20;
    fx.params.size_max_bytes = fx.params.reserve_bytes + (11u << 19);
    fx_open(&fx);
    fx_create(&fx, NOISE, 1, true);
    fx_create(&fx, 1, 11, true);
    do {
        assert_int_equal(fx_stats(&fx).bytes_carried, 0);
        fx_append(&fx, 1, i, 1, 1, 20000);
        fx_append(&fx, NOISE, i++, 1, 1, 20000);
        fx_trim(&fx, NOISE, i);
        wal_space(fx.wal, &space);
    } while (space.used_bytes <= space.limit_bytes / 100 * WAL_LEVEL_HIGH);
    for (uint64_t end = i + 30; i < end; i++) {
        fx_append(&fx, 1, i, 1, 1, 100);
    }
    assert_true(fx_stats(&fx).bytes_carried > 0);
    fx_free(&fx);
}

/* Each group's entry is a step of its own, and a flush takes at least a block. */
static void small_steps_share_flushes_in_a_nearly_full_log(void **state)
{
    enum { GROUPS = 4 * WAL_CARRY_READS_MAX };
    struct wal_space space;
    uint64_t flushes;
    uint64_t i = 1;
    struct fx fx;

    fx_init(&fx, 42);
    fx.params.file_size_bytes = 4u << 20;
    fx.params.size_max_bytes = fx.params.reserve_bytes + 4 * fx.params.file_size_bytes;
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    for (uint64_t group = 100; group < 100 + GROUPS; group++) {
        fx_create(&fx, group, 1, true);
        fx_append(&fx, group, 1, 1, 1, 100);
    }
    do {
        assert_int_equal(fx_stats(&fx).bytes_carried, 0);
        flushes = fx_stats(&fx).flushes;
        fx_append(&fx, 1, i++, 1, 1, 100000);
        wal_space(fx.wal, &space);
    } while (space.used_bytes <= space.limit_bytes / 100 * WAL_LEVEL_HIGH);
    fx_settle(&fx);
    assert_true(fx_stats(&fx).bytes_carried >= 100 * GROUPS);
    assert_in_range(fx_stats(&fx).flushes - flushes, 1, 3 * GROUPS / WAL_CARRY_READS_MAX);
    fx_reopen(&fx);
    for (uint64_t group = 100; group < 100 + GROUPS; group++) {
        fx_assert_log(&fx, group, 1, 1);
    }
    fx_free(&fx);
}

/* Two of these entries fit into a file, so a quarter of each stays unused however often they are copied. */
static void the_cleaner_rests_if_copying_frees_nothing(void **state)
{
    struct wal_space space;
    uint64_t i = 1;
    struct fx fx;

    fx_init(&fx, 42);
    fx.params.size_max_bytes = fx.params.reserve_bytes + 30 * fx.params.file_size_bytes;
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    do {
        fx_append(&fx, 1, i++, 1, 1, (uint32_t)(fx.params.file_size_bytes / 100 * 36));
        fx_append(&fx, 1, i, 9, 1, 10);
        i += 9;
        wal_space(fx.wal, &space);
    } while (space.used_bytes <= space.limit_bytes / 100 * 92);
    fx_settle(&fx);
    uint64_t carried_bytes = fx_stats(&fx).bytes_carried;
    fx_settle(&fx);
    assert_true(carried_bytes > 0);
    assert_int_equal(fx_stats(&fx).bytes_carried, carried_bytes);

    /* In a full log, writers are refused and do not wait for it. */
    while (accepts(&fx) == 0) {
        fx_append(&fx, 1, i++, 1, 1, (uint32_t)(fx.params.file_size_bytes / 100 * 36));
    }
    fx_settle(&fx);
    carried_bytes = fx_stats(&fx).bytes_carried;
    sim_world_run_for(fx.world, 200 * SIM_S);
    assert_int_equal(fx_stats(&fx).bytes_carried, carried_bytes);
    fx_free(&fx);
}

/* Checkpoints take a quarter of each file. One entry fits beside them, and fills less than half of the file. */
static void the_cleaner_rests_if_large_checkpoints_leave_its_copies_half_empty(void **state)
{
    struct wal_space space;
    uint64_t i = 1;
    struct fx fx;

    fx_init(&fx, 42);
    fx.params.size_max_bytes = fx.params.reserve_bytes + 30 * fx.params.file_size_bytes;
    fx_open(&fx);
    for (uint64_t group = 1; !wal_has_large_checkpoint(fx.wal); group++) {
        fx_create(&fx, group, 11, true);
    }
    do {
        fx_append(&fx, 1, i++, 1, 1, (uint32_t)(wal_file_size_due(fx.wal) / 100 * 45));
        fx_append(&fx, 1, i, 9, 1, 10);
        i += 9;
        wal_space(fx.wal, &space);
    } while (space.used_bytes <= space.limit_bytes / 100 * 92);
    fx_settle(&fx);
    uint64_t carried_bytes = fx_stats(&fx).bytes_carried;
    fx_settle(&fx);
    assert_true(carried_bytes > 0);
    assert_int_equal(fx_stats(&fx).bytes_carried, carried_bytes);
    fx_free(&fx);
}

static void a_file_grows_for_a_larger_entry_and_is_counted(void **state)
{
    struct fx fx;

    fx_init(&fx, 42);
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    fx_append(&fx, 1, 1, 4, 1, 1u << 20);
    assert_true(fx_stats(&fx).bytes_total > 4u << 20);
    fx_reopen(&fx);
    fx_assert_log(&fx, 1, 1, 4);
    fx_append(&fx, 1, 5, 4, 1, 1u << 20);
    fx_trim(&fx, 1, 9);
    fx_settle(&fx);
    assert_true(fx_stats(&fx).bytes_total < 2u << 20);
    fx_free(&fx);
}

/* The file with the record that replaced entries may be recycled before the file with the old entries. These must not
 * come back. */
static void replaced_entries_do_not_come_back_when_their_replacement_moves(void **state)
{
    struct fx fx;

    fx_init(&fx, 33);
    fx.params.file_size_bytes = 128u << 10;
    fx_open(&fx);
    fx_create(&fx, NOISE, 1, true);
    fx_create(&fx, 1, 11, true);
    fx_create(&fx, 2, 12, true);
    fx_append(&fx, 2, 1, 20, 1, 3500); /* keeps its file alive, and most of it */
    fx_append(&fx, 1, 1, 40, 1, 500);
    fx_settle(&fx);
    churn(&fx, 1);
    fx_append(&fx, 1, 10, 2, 2, 500);
    churn(&fx, 3);
    fx_settle(&fx);
    fx_reopen(&fx);
    churn(&fx, 3);
    fx_settle(&fx);
    fx_reopen(&fx);
    fx_assert_log(&fx, 1, 1, 11);
    fx_assert_log(&fx, 2, 1, 20);
    fx_free(&fx);
}

static void deleted_groups_give_their_space_back(void **state)
{
    struct fx fx;

    fx_init(&fx, 34);
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    fx_append(&fx, 1, 1, 200, 1, 5000);
    assert_true(fx_stats(&fx).files >= 4);
    fx_delete(&fx, 1);
    fx_settle(&fx);
    assert_int_equal(fx_stats(&fx).bytes_live, 0);
    assert_true(fx_stats(&fx).files <= 2);
    fx_forget(&fx, 1);
    fx_settle(&fx);
    fx_reopen(&fx);
    assert_int_equal(fx_info(&fx, 1).group, 0);
    fx_free(&fx);
}

static void the_bound_refuses_before_the_reserve_and_trimming_lifts_it(void **state)
{
    struct fx fx;
    uint64_t next = 1;

    fx_init(&fx, 35);
    fx.params.size_max_bytes = 4u << 20;
    fx.params.reserve_bytes = 1u << 20;
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    while (accepts(&fx) == 0) {
        fx_append(&fx, 1, next, 10, 1, 5000);
        next += 10;
        assert_true(next < 2000);
    }
    assert_int_equal(accepts(&fx), ERR_NO_SPACE);
    assert_true(fx_stats(&fx).bytes_total <= 4u << 20);
    for (uint64_t t = 1; t < 50; t++) {
        fx_hard_state(&fx, 1, t, 1); /* never refused */
    }
    fx_settle(&fx);
    assert_true(fx_stats(&fx).bytes_total <= 4u << 20);
    fx_assert_log(&fx, 1, 1, next - 1);
    fx_trim(&fx, 1, next - 100);
    fx_settle(&fx);
    assert_int_equal(accepts(&fx), 0);
    fx_reopen(&fx);
    fx_assert_log(&fx, 1, next - 100, next - 1);
    assert_int_equal(fx_info(&fx, 1).term, 49);
    fx_free(&fx);
}

/* Each start makes a fresh file, and keeps an empty one for reuse. */
static void restarts_of_a_full_log_do_not_exceed_its_limit(void **state)
{
    struct fx fx;
    uint64_t next = 1;

    fx_init(&fx, 43);
    fx.params.size_max_bytes = 80 * fx.params.file_size_bytes;
    fx.params.reserve_bytes = 6 * fx.params.file_size_bytes;
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    while (accepts(&fx) == 0) {
        fx_append(&fx, 1, next, 10, 1, 5000);
        next += 10;
    }
    for (unsigned i = 0; i < 8; i++) {
        fx_reopen(&fx);
        fx_settle(&fx);
        assert_in_range(fx_stats(&fx).bytes_total, 0, fx.params.size_max_bytes);
    }
    fx_free(&fx);
}

static void a_full_disk_refuses_and_recovers(void **state)
{
    struct fx fx;
    uint64_t next = 1;

    fx_init(&fx, 36);
    sim_node_set_disk_size(fx.node, 4u << 20);
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    while (accepts(&fx) == 0) {
        fx_append(&fx, 1, next, 10, 1, 5000);
        next += 10;
        assert_true(next < 2000);
    }
    fx_hard_state(&fx, 1, 3, 1);
    fx_settle(&fx);
    fx_trim(&fx, 1, next);
    fx_settle(&fx);
    assert_true(sim_node_running(fx.node));
    assert_int_equal(accepts(&fx), 0);
    fx_append(&fx, 1, next, 10, 1, 5000);
    fx_reopen(&fx);
    fx_assert_log(&fx, 1, next, next + 9);
    fx_free(&fx);
}

/* Followers that catch up on several shards can fill a disk between two looks at its free space. */
static void what_another_log_takes_of_the_disk_counts_at_once(void **state)
{
    struct wal_budget budget = {.n_logs = 2};
    struct fx fx;

    fx_init(&fx, 36);
    fx.params.budget = &budget;
    sim_node_set_disk_size(fx.node, 4u << 20);
    fx_open(&fx);
    fx_settle(&fx);
    assert_int_equal(wal_room(fx.wal, WAL_FOR_REPLICAS, 0), 0);
    budget.reserved_bytes += 4u << 20;
    assert_int_equal(wal_room(fx.wal, WAL_FOR_REPLICAS, 0), ERR_NO_SPACE);
    budget.reserved_bytes -= 4u << 20;
    budget.total_bytes += 4u << 20;
    assert_int_equal(wal_room(fx.wal, WAL_FOR_REPLICAS, 0), ERR_NO_SPACE);
    assert_int_equal(accepts(&fx), ERR_NO_SPACE);
    fx_settle(&fx); /* the next look finds that the disk has room after all */
    assert_int_equal(accepts(&fx), 0);
    fx_free(&fx);
}

static void a_small_log_is_cleaned_when_another_one_has_nearly_filled_the_directory(void **state)
{
    struct wal_budget budget = {.n_logs = 2};
    struct wal_space space;
    struct fx fx;

    fx_init(&fx, 36);
    fx.params.budget = &budget;
    fx.params.size_max_bytes = 64u << 20;
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    fx_create(&fx, 2, 12, true);
    for (uint64_t i = 1; i <= 200; i += 5) {
        fx_append(&fx, 1, i, 5, 1, 5000);
        fx_append(&fx, 2, i, 5, 1, 5000);
    }
    fx_trim(&fx, 2, 201);
    fx_settle(&fx);
    wal_space(fx.wal, &space);
    uint64_t own_bytes = space.own_bytes;
    assert_true(space.own_dead_bytes > own_bytes / 3); /* half of each file is live, so cleaning can wait */

    uint64_t other_bytes = space.limit_bytes - own_bytes;
    budget.used_bytes += other_bytes;
    fx_settle(&fx);
    wal_space(fx.wal, &space);
    assert_true(space.own_bytes < own_bytes / 5 * 4); /* until as much is free as is dead */
    fx_assert_log(&fx, 1, 1, 200);
    fx_free(&fx);
}

static void a_log_gives_up_its_recycled_files_for_one_that_waits_for_space(void **state)
{
    struct wal_budget budget = {.n_logs = 2};
    struct fx fx;

    fx_init(&fx, 36);
    fx.params.budget = &budget;
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    fx_append(&fx, 1, 1, 300, 1, 5000);
    fx_trim(&fx, 1, 301);
    fx_settle(&fx);
    sim_node_set_disk_size(fx.node, 1);
    fx_settle(&fx);
    assert_int_equal(fx.wal->n_ready, WAL_READY_FILES_MIN);
    budget.stalled_until_ms = UINT64_MAX;
    fx_settle(&fx);
    assert_int_equal(fx.wal->n_ready, WAL_SPARE_FILES);
    fx_free(&fx);
}

/* The compaction of several partitions can queue many files' worth of entries before the first is written. */
static void a_long_queue_that_was_accepted_fits_on_the_disk(void **state)
{
    enum { WRITES_MAX = 1000, ENTRIES = 2, BYTES = 22000 };
    struct fx_write *writes[WRITES_MAX];
    uint32_t n = 0;
    struct fx fx;

    fx_init(&fx, 36);
    sim_node_set_disk_size(fx.node, 24u << 20);
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    fx_settle(&fx);
    for (; wal_room(fx.wal, WAL_FOR_COMMANDS, 0) == 0; n++) {
        assert_true(n < WRITES_MAX);
        writes[n] = fx_append_start(&fx, 1, 1 + n * ENTRIES, ENTRIES, 1, BYTES);
    }
    assert_in_range(fx_stats(&fx).queue_bytes, 18u << 20, 24u << 20);
    fx_settle(&fx);
    for (uint32_t i = 0; i < n; i++) {
        assert_true(writes[i]->done);
        fx_write_free(writes[i]);
    }
    fx_free(&fx);
}

/* The frame of a flush is no part of the queue, so what waits behind it keeps all of its reserved space. */
static void a_flush_takes_only_its_own_entries_from_the_queue(void **state)
{
    enum { ENTRIES = FX_ENTRIES_MAX, BYTES = 22000 };
    struct fx fx;

    fx_init(&fx, 36);
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    fx_settle(&fx);
    struct fx_write *write = fx_append_start(&fx, 1, 1, ENTRIES, 1, BYTES);
    uint64_t queued = fx_stats(&fx).queue_bytes;
    while (fx_stats(&fx).queue_bytes > queued / 2) {
        assert_true(sim_world_step(fx.world));
    }
    assert_true(fx_stats(&fx).queue_bytes > 0);
    assert_int_equal((queued - fx_stats(&fx).queue_bytes) % wal_entry_size(BYTES), 0);
    fx_settle(&fx);
    assert_int_equal(fx_stats(&fx).queue_bytes, 0);
    fx_write_free(write);
    fx_free(&fx);
}

/* Files of other programs may fill the disk. The node can still start, vote and free space. */
static void neither_starting_nor_freeing_needs_new_space(void **state)
{
    struct fx fx;

    fx_init(&fx, 37);
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    fx_create(&fx, 2, 12, true);
    fx_append(&fx, 1, 1, 100, 1, 5000);
    fx_append(&fx, 2, 1, 10, 1, 500);
    fx_settle(&fx);
    sim_node_set_disk_size(fx.node, sim_node_disk_used(fx.node));
    for (uint64_t term = 2; term < 12; term++) {
        fx_hard_state(&fx, 1, term, 11);
        fx_reopen(&fx);
        assert_int_equal(fx.recovery.groups_damaged, 0);
        fx_settle(&fx);
        assert_int_equal(accepts(&fx), ERR_NO_SPACE);
    }
    fx_delete(&fx, 1);
    fx_settle(&fx);
    fx_reopen(&fx);
    assert_true(fx_info(&fx, 1).tombstone);
    fx_assert_log(&fx, 2, 1, 10);
    sim_node_set_disk_size(fx.node, 1u << 30);
    fx_settle(&fx);
    assert_int_equal(accepts(&fx), 0);
    fx_append(&fx, 2, 11, 10, 1, 5000);
    fx_free(&fx);
}

/* Free space that is too small for a file does not help. The owner goes on writing until a write waits for space. */
static void a_log_that_has_used_up_its_files_still_starts(void **state)
{
    char path[ENV_PATH_MAX];
    struct fx_write *w;
    uint64_t next = 1;
    struct fx fx;

    fx_init(&fx, 44);
    fx.params.file_size_bytes = fx.params.reserve_bytes = 2u << 20;
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    fx_settle(&fx);
    sim_node_set_disk_size(fx.node, sim_node_disk_used(fx.node));
    fx_settle(&fx);
    for (; accepts(&fx) == 0; next += 10) {
        fx_append(&fx, 1, next, 10, 1, 5000);
    }
    for (unsigned i = 0; fx_toc(&fx, i, path); i++) {
        assert_true(sim_node_file_size(fx.node, path) > 0);
    }
    sim_node_set_disk_size(fx.node, sim_node_disk_used(fx.node) + (15u << 17));
    fx_settle(&fx);
    assert_int_equal(accepts(&fx), ERR_NO_SPACE);
    sim_node_set_disk_size(fx.node, sim_node_disk_used(fx.node));
    while ((w = fx_append_start(&fx, 1, next, 10, 1, 5000), fx_settle(&fx), w->done)) {
        fx_write_free(w);
        next += 10;
    }
    fx_reopen(&fx);
    fx_write_free(w);
    fx_reopen(&fx);
    assert_true(fx_info(&fx, 1).last_index >= next - 1);
    fx_assert_log(&fx, 1, 1, fx_info(&fx, 1).last_index);
    fx_free(&fx);
}

static void a_file_is_freed_when_only_the_kept_end_is_left(void **state)
{
    uint64_t next = 1;
    struct fx fx;

    fx_init(&fx, 47);
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    fx_create(&fx, 2, 12, true);
    fx_append(&fx, 1, 1, 150, 1, 5000);
    fx_settle(&fx);
    sim_node_set_disk_size(fx.node, sim_node_disk_used(fx.node));
    fx_settle(&fx);
    while (fx.wal->next != NULL || fx.wal->preparing || fx.wal->n_ready > 0 ||
           fx.wal->current->end + wal_end_for_starts(fx.wal) + WAL_BLOCK_SIZE < fx.wal->current->size) {
        fx_append(&fx, 2, next++, 1, 1, 3800);
    }
    fx_trim(&fx, 1, 151);
    fx_settle(&fx);

    struct fx_write *w = fx_append_start(&fx, 2, next, 10, 1, 5000);
    fx_settle(&fx);
    assert_true(w->done);
    fx_write_free(w);
    fx_reopen(&fx);
    assert_int_equal(fx.recovery.groups_damaged, 0);
    fx_assert_log(&fx, 2, 1, next + 9);
    fx_free(&fx);
}

static void a_log_that_waits_for_space_closes_without_its_queue(void **state)
{
    struct fx_write *w;
    uint64_t next = 1;
    struct fx fx;

    fx_init(&fx, 45);
    fx.params.file_size_bytes = fx.params.reserve_bytes = 2u << 20;
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    fx_settle(&fx);
    sim_node_set_disk_size(fx.node, sim_node_disk_used(fx.node));
    while ((w = fx_append_start(&fx, 1, next, 50, 1, 5000), fx_settle(&fx), w->done)) {
        fx_write_free(w);
        next += 50;
    }
    assert_true(fx.wal->stalled);
    uint64_t begin_ns = sim_world_now(fx.world);
    fx_close(&fx);
    assert_true(sim_world_now(fx.world) - begin_ns < SIM_S);
    assert_true(w->done); /* so its owner can free it */
    fx_write_free(w);

    fx_reopen(&fx);
    assert_int_equal(fx.recovery.groups_damaged, 0);
    assert_in_range(fx_info(&fx, 1).last_index, next - 1, next + 48);
    fx_assert_log(&fx, 1, 1, fx_info(&fx, 1).last_index);
    fx_free(&fx);
}

static void a_full_disk_uses_the_spare_file_although_many_groups_ask_for_a_larger_one(void **state)
{
    struct fx fx;

    fx_init(&fx, 39);
    fx_open(&fx);
    fx_settle(&fx);
    for (uint64_t group = 1; wal_file_size_due(fx.wal) == fx.params.file_size_bytes; group++) {
        fx_create(&fx, group, 11, true);
    }
    sim_node_set_disk_size(fx.node, sim_node_disk_used(fx.node));
    uint64_t recycled = fx_stats(&fx).files_recycled;
    uint64_t next = 1;
    for (; fx_stats(&fx).files_recycled < recycled + 1 || fx.wal->next != NULL; next++) {
        fx_append(&fx, 1, next, 1, 1, 3000);
    }
    fx_assert_log(&fx, 1, 1, next - 1);
    fx_free(&fx);
}

/* Checkpoints take almost half of the recycled files, which are all that a full disk has. */
static void a_full_disk_copies_no_file_that_its_copy_would_outgrow(void **state)
{
    enum { TURNS = 30, LIVE_PER_TURN = 7, DEAD_PER_TURN = 3, BYTES = 5000 };
    struct fx fx;

    fx_init(&fx, 39);
    fx_open(&fx);
    fx_create(&fx, NOISE, 1, true);
    fx_create(&fx, 1, 11, true);
    for (uint64_t i = 0; i < TURNS; i++) {
        fx_append(&fx, 1, 1 + (LIVE_PER_TURN * i), LIVE_PER_TURN, 1, BYTES);
        fx_append(&fx, NOISE, 1 + (DEAD_PER_TURN * i), DEAD_PER_TURN, 1, BYTES);
    }
    for (uint64_t group = NOISE + 1; wal_file_size_due(fx.wal) < fx.params.file_size_bytes / 4 * 7; group++) {
        fx_create(&fx, group, 11, true);
    }
    fx_settle(&fx);
    sim_node_set_disk_size(fx.node, 1);
    fx_settle(&fx);
    uint64_t carried_bytes = fx_stats(&fx).bytes_carried;

    fx_trim(&fx, NOISE, 1 + (DEAD_PER_TURN * TURNS));
    fx_settle(&fx);
    assert_in_range(fx_stats(&fx).bytes_carried - carried_bytes, 0, fx.params.file_size_bytes / 2);
    fx_assert_log(&fx, 1, 1, (uint64_t)LIVE_PER_TURN * TURNS);
    fx_free(&fx);
}

/* The checkpoint needs files of four times the usual size. The log waits for one, and then all its entries die. */
static void free_dead_files_with(uint64_t free_bytes)
{
    struct fx_write *w;
    uint64_t next = 1;
    struct fx fx;

    fx_init(&fx, 46);
    fx.params.file_size_bytes = WAL_FILE_SIZE_MIN;
    fx_open(&fx);
    fx_settle(&fx);
    for (uint64_t group = 1; wal_file_size_due(fx.wal) < 4 * fx.params.file_size_bytes; group++) {
        fx_create(&fx, group, 11, true);
    }
    for (; next < 200; next += 10) {
        fx_append(&fx, 1, next, 10, 1, 5000);
    }
    fx_settle(&fx);
    sim_node_set_disk_size(fx.node, 1); /* whatever the log frees is taken by another program */
    while ((w = fx_append_start(&fx, 1, next, 1, 1, 20000), fx_settle(&fx), w->done)) {
        fx_write_free(w);
        next++;
    }
    assert_true(fx.wal->stalled);
    assert_int_equal(fx.wal->n_ready, WAL_SPARE_FILES);
    fx_trim(&fx, 1, next);
    fx_settle(&fx);
    assert_true(fx.wal->params.budget->stalled_until_ms > 0); /* other logs would give it their recycled files */

    uint64_t full_bytes = fx_stats(&fx).bytes_total;

    assert_true(free_bytes < wal_file_size_due(fx.wal));
    sim_node_set_disk_size(fx.node, sim_node_disk_used(fx.node) + free_bytes);
    fx_settle(&fx);
    assert_true(w->done);
    fx_write_free(w);
    fx_settle(&fx);
    assert_true(fx_stats(&fx).bytes_total < full_bytes / 2);
    fx_reopen(&fx);
    assert_int_equal(fx.recovery.groups_damaged, 0);
    fx_assert_log(&fx, 1, next, next);
    fx_free(&fx);
}

static void dead_files_are_freed_although_no_file_of_the_due_size_fits(void **state)
{
    free_dead_files_with(250U << 10); /* with the spare file, it is enough for the due size */
    free_dead_files_with(60U << 10);  /* neither alone holds the checkpoint */
}

static void a_start_on_a_full_disk_needs_little_more_than_its_checkpoints(void **state)
{
    struct fx_write *w;
    uint64_t next = 1;
    struct fx fx;

    fx_init(&fx, 48);
    fx.params.file_size_bytes = WAL_FILE_SIZE_MIN;
    fx_open(&fx);
    for (uint64_t group = 1; wal_file_size_due(fx.wal) < 16 * fx.params.file_size_bytes; group++) {
        fx_create(&fx, group, 11, true);
    }
    sim_node_set_disk_size(fx.node, 1);
    while ((w = fx_append_start(&fx, 1, next, 1, 1, 20000), fx_settle(&fx), w->done)) {
        fx_write_free(w);
        next++;
    }
    uint64_t free_bytes = wal_file_size_due(fx.wal) / 2;

    fx_close(&fx);
    fx_write_free(w);
    sim_node_set_disk_size(fx.node, sim_node_disk_used(fx.node) + free_bytes);
    fx_reopen(&fx);
    assert_int_equal(fx.recovery.groups_damaged, 0);
    fx_assert_log(&fx, 1, 1, next - 1);
    fx_free(&fx);
}

static void what_a_recycled_file_held_before_is_refused(void **state)
{
    struct fx fx;
    uint64_t stale = 0;

    /* Always the same sizes, so that old records are exactly at the positions of new ones. */
    for (uint64_t seed = 0; seed < 20; seed++) {
        fx_init(&fx, 3700 + seed);
        fx_open(&fx);
        fx_create(&fx, NOISE, 1, true);
        churn(&fx, 4);
        for (uint64_t i = 0; i < seed; i++) {
            churn(&fx, 1);
        }
        uint64_t last = fx_info(&fx, NOISE).last_index;
        struct fx_write *w = fx_append_start(&fx, NOISE, last + 1, 10, 1, 5000);
        fx_reopen(&fx);
        fx_write_free(w);
        assert_int_equal(fx.recovery.groups_damaged, 0);
        /* If a write did not fit into one flush and was not reported as done, only its first part may be there. */
        assert_true(fx_info(&fx, NOISE).last_index >= last && fx_info(&fx, NOISE).last_index <= last + 10);
        fx_assert_log(&fx, NOISE, fx_info(&fx, NOISE).first_index, fx_info(&fx, NOISE).last_index);
        stale += fx.recovery.stale_records;
        fx_free(&fx);
    }
    assert_true(stale > 0);
}

static void the_cache_is_bounded_and_misses_are_counted(void **state)
{
    struct fx fx;
    uint32_t n;

    fx_init(&fx, 38);
    fx.params.cache_max_bytes = 20000;
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    fx_create(&fx, 2, 12, true);
    fx_append(&fx, 1, 1, 60, 1, 1000);
    fx_append(&fx, 2, 1, 60, 1, 1000);
    assert_true(fx_stats(&fx).cache_bytes <= 20000);
    assert_true(fx_stats(&fx).cache_bytes > 10000);
    assert_null(wal_cached(wal_group_find(fx.wal, 1), 60));
    assert_non_null(wal_cached(wal_group_find(fx.wal, 2), 60));
    assert_int_equal(fx_read(&fx, 2, 60, 1, 100, &n), 0);
    assert_int_equal(fx_stats(&fx).cache_misses, 0);
    assert_int_equal(fx_read(&fx, 1, 1, 60, 1u << 20, &n), 0);
    assert_int_equal(n, 60);
    assert_int_equal(fx_stats(&fx).cache_misses, 1);
    fx_free(&fx);
}

struct pinned {
    struct wal_read read;
    bool done;
    int status;
};

static void pinned_done(struct wal_read *read, int status)
{
    struct pinned *p = (struct pinned *)(void *)read;
    p->done = true;
    p->status = status;
}

static void read_then_delete(struct fx *fx, void *arg)
{
    struct pinned *p = arg;
    p->read = (struct wal_read){.group = 1, .first = 1, .n_max = 100, .bytes_max = 1u << 20, .done = pinned_done};
    assert_false(wal_read(fx->wal, &p->read));
    wal_group_trim(fx->wal, wal_group_find(fx->wal, 1), 101);
}

static bool pinned_is_done(void *data)
{
    return ((struct pinned *)data)->done;
}

/* A read returns what was there when it was called, even if the file is recycled meanwhile. */
static void a_file_is_not_recycled_under_a_reader(void **state)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct fx fx;
        struct pinned p = {.done = false};
        fx_init(&fx, 3900 + seed);
        sim_world_knobs(fx.world)->loop.work_max_ns = 30 * SIM_MS; /* slow workers */
        fx.params.cache_max_bytes = 0;
        fx_open(&fx);
        fx_create(&fx, 1, 11, true);
        fx_create(&fx, NOISE, 1, true);
        fx_append(&fx, 1, 1, 100, 1, 2000);
        churn(&fx, 1);
        sim_world_knobs(fx.world)->loop.work_max_ns = 20 * SIM_S; /* the read is slower than all that follows */
        assert_true(fx_call(&fx, read_then_delete, &p));
        sim_world_knobs(fx.world)->loop.work_max_ns = 30 * SIM_MS;
        churn(&fx, 1);
        assert_true(sim_world_run_until_true(fx.world, pinned_is_done, &p, 60 * SIM_S));
        assert_int_equal(p.status, 0);
        assert_int_equal(p.read.n, 100);
        for (uint32_t i = 0; i < p.read.n; i++) {
            assert_true(fx_entry_right(p.read.entries[i], 1, 1 + i, 1));
            entry_release(p.read.entries[i]);
        }
        free(p.read.entries);
        fx_free(&fx);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(recycling_keeps_hard_state_created_records_and_tombstones),
        cmocka_unit_test(files_that_become_free_together_are_used_again),
        cmocka_unit_test(live_entries_are_carried_out_of_mostly_dead_files),
        cmocka_unit_test(the_cleaner_waits_while_there_is_room),
        cmocka_unit_test(a_log_that_copies_have_filled_never_refuses_entries),
        cmocka_unit_test(producers_wait_while_the_copies_of_the_cleaner_exceed_the_limit),
        cmocka_unit_test(a_full_log_frees_thinly_spread_dead_entries),
        cmocka_unit_test(a_writer_that_waits_makes_the_cleaner_work),
        cmocka_unit_test(bytes_are_granted_once_and_come_back_if_nothing_is_written),
        cmocka_unit_test(a_full_log_stops_copying_files_that_are_fuller_than_their_copies),
        cmocka_unit_test(the_cleaner_begins_no_copy_that_the_disk_cannot_take),
        cmocka_unit_test(a_wait_for_the_next_file_counts_as_a_slow_flush),
        cmocka_unit_test(the_cleaner_begins_as_soon_as_the_log_is_nearly_full),
        cmocka_unit_test(a_file_grows_for_a_larger_entry_and_is_counted),
        cmocka_unit_test(replaced_entries_do_not_come_back_when_their_replacement_moves),
        cmocka_unit_test(deleted_groups_give_their_space_back),
        cmocka_unit_test(the_bound_refuses_before_the_reserve_and_trimming_lifts_it),
        cmocka_unit_test(small_steps_share_flushes_in_a_nearly_full_log),
        cmocka_unit_test(the_cleaner_rests_if_copying_frees_nothing),
        cmocka_unit_test(the_cleaner_rests_if_large_checkpoints_leave_its_copies_half_empty),
        cmocka_unit_test(restarts_of_a_full_log_do_not_exceed_its_limit),
        cmocka_unit_test(a_full_disk_refuses_and_recovers),
        cmocka_unit_test(a_log_that_has_used_up_its_files_still_starts),
        cmocka_unit_test(what_another_log_takes_of_the_disk_counts_at_once),
        cmocka_unit_test(a_log_gives_up_its_recycled_files_for_one_that_waits_for_space),
        cmocka_unit_test(a_small_log_is_cleaned_when_another_one_has_nearly_filled_the_directory),
        cmocka_unit_test(a_long_queue_that_was_accepted_fits_on_the_disk),
        cmocka_unit_test(a_flush_takes_only_its_own_entries_from_the_queue),
        cmocka_unit_test(neither_starting_nor_freeing_needs_new_space),
        cmocka_unit_test(a_file_is_freed_when_only_the_kept_end_is_left),
        cmocka_unit_test(a_log_that_waits_for_space_closes_without_its_queue),
        cmocka_unit_test(a_full_disk_uses_the_spare_file_although_many_groups_ask_for_a_larger_one),
        cmocka_unit_test(a_full_disk_copies_no_file_that_its_copy_would_outgrow),
        cmocka_unit_test(dead_files_are_freed_although_no_file_of_the_due_size_fits),
        cmocka_unit_test(a_start_on_a_full_disk_needs_little_more_than_its_checkpoints),
        cmocka_unit_test(what_a_recycled_file_held_before_is_refused),
        cmocka_unit_test(the_cache_is_bounded_and_misses_are_counted),
        cmocka_unit_test(a_file_is_not_recycled_under_a_reader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
