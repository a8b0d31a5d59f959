/* Closed files move into compressed packs. test_wal_model does the same amid crashes, trims and replacements. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "raft/wal/wal_packing.h"
#include "raft/wal/wal_purge.h"
#include "tests/sim/world/search.h"
#include "tests/unit/raft/wal/fixture.h"

enum {
    PAYMENTS = FX_TEXT + 1,
    ORDERS = FX_TEXT + 2,
    BUSY = FX_RANDOM + 1,
    IMAGES = FX_RANDOM + 2,
    EVENT = 1000,
    VOLUME_BYTES_PER_S = 125'000'000,
};
static constexpr uint64_t KIB = 1024;
static constexpr uint64_t MIB = KIB * KIB;

static int setup(void **state)
{
    struct fx *fx = malloc(sizeof *fx);

    assert_non_null(fx);
    fx_init(fx, 5);
    fx->packs = true;
    fx->params.file_size_bytes = MIB;
    fx->params.reserve_bytes = 4 * MIB;
    fx->params.tuning.sort_after_ms = UINT64_C(6) * 3600 * 1000;
    fx->consumer = true;
    fx_open(fx);
    fx_create(fx, PAYMENTS, 11, true);
    fx_create(fx, ORDERS, 12, true);
    fx_create(fx, BUSY, 13, true);
    fx_create(fx, IMAGES, 14, true);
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

/* Each event has a flush of its own, and is followed by a batch of @other. */
static void append_events(struct fx *fx, unsigned n, uint64_t other, uint32_t other_size)
{
    for (unsigned i = 0; i < n; i++) {
        append(fx, PAYMENTS, 1, EVENT);
        append(fx, other, 1, other_size);
    }
}

/* A start closes the current file, and empties the cache. */
static void pack_all(struct fx *fx)
{
    fx_reopen(fx);
    fx_settle(fx);
}

static void assert_whole(struct fx *fx, uint64_t group, uint64_t first, uint64_t last)
{
    assert_int_equal(fx->recovery.groups_damaged, 0);
    assert_false(fx_info(fx, group).damaged);
    fx_assert_log(fx, group, first, last);
}

static struct wal_space space_of(struct fx *fx)
{
    struct wal_space space;

    wal_space(fx->wal, &space);
    return space;
}

static uint64_t moved_bytes(struct fx *fx)
{
    return fx_stats(fx).bytes_carried + fx_stats(fx).bytes_coalesced;
}

/* How many requests the disk gets for these entries. */
static uint64_t requests_for(struct fx *fx, uint64_t group, uint64_t first, uint32_t n)
{
    uint64_t before = fx_stats(fx).disk_reads;
    uint32_t found;

    assert_int_equal(fx_read(fx, group, first, n, UINT32_MAX, &found), 0);
    assert_true(found >= n);
    return fx_stats(fx).disk_reads - before;
}

static bool is_taking(void *data)
{
    const struct wal_carry *carry = &((struct fx *)data)->wal->carry;

    return carry->packing != nullptr && carry->is_writing && carry->n_pieces > 0;
}

/* Until the cleaner has read the first entries of a move. Its next step comes two seconds later. */
static void run_into_move(struct fx *fx)
{
    assert_true(sim_world_run_until_true(fx->world, is_taking, fx, 10 * SIM_S));
    env_timer_start(fx->wal->env, &fx->wal->carry.pause, 2000);
}

/* ---- what is packed ---------------------------------------------------------------------------------------------- */

static void small_batches_take_a_third_of_their_size(void **state)
{
    struct fx *fx = *state;

    append_events(fx, 2000, ORDERS, EVENT);
    pack_all(fx);
    assert_in_range(space_of(fx).used_bytes, 4000 * EVENT / 4, 4000 * EVENT * 36 / 100);
    for (int start = 0; start < 2; start++) {
        assert_in_range(wal_group_saved_bytes(wal_group_find(fx->wal, PAYMENTS)), 2000 * EVENT * 7 / 10,
                        2000 * EVENT * 82 / 100);
        assert_whole(fx, PAYMENTS, 1, 2000);
        fx_reopen(fx);
    }
    fx_trim(fx, PAYMENTS, 1501);
    assert_in_range(wal_group_saved_bytes(wal_group_find(fx->wal, PAYMENTS)), 500 * EVENT * 7 / 10,
                    500 * EVENT * 82 / 100);
}

static void batches_that_do_not_shrink_save_nothing_between_markers(void **state)
{
    struct fx *fx = *state;

    for (unsigned i = 0; i < 1000; i++) {
        append(fx, IMAGES, 1, 1000);
        append(fx, IMAGES, 1, 8);
    }
    pack_all(fx);
    assert_in_range(space_of(fx).used_bytes, 1000 * KIB, 1300 * KIB);
    assert_in_range(wal_group_saved_bytes(wal_group_find(fx->wal, IMAGES)), 0, 100 * KIB);
}

static void large_batches_that_do_not_shrink_stay_where_they_are(void **state)
{
    struct fx *fx = *state;

    for (unsigned i = 0; i < 200; i++) {
        append(fx, BUSY, 1, 30 * KIB);
        append(fx, IMAGES, 1, 30 * KIB);
    }
    sim_world_run_for(fx->world, 200 * SIM_S);
    assert_int_equal(moved_bytes(fx), 0);
    assert_in_range(fx_stats(fx).disk_read_bytes, 0, MIB);
}

static void nothing_is_compressed_if_that_is_switched_off(void **state)
{
    struct fx *fx = *state;

    fx->params.tuning.plain_runs = true;
    fx_reopen(fx);
    append_events(fx, 1000, ORDERS, EVENT);
    pack_all(fx);
    assert_in_range(space_of(fx).used_bytes, 2000 * EVENT, 2000 * EVENT * 12 / 10);
    assert_in_range(requests_for(fx, PAYMENTS, 1, 1000), 1, 16);
}

static void a_run_that_does_not_shrink_stops_no_compression(void **state)
{
    struct fx *fx = *state;

    fx_append(fx, PAYMENTS, 1, 1, FX_RANDOM_TERM, 130 * KIB);
    fx_append(fx, PAYMENTS, 2, 20, FX_RANDOM_TERM + 1, 200 * KIB);
    pack_all(fx);
    assert_in_range(space_of(fx).used_bytes, 1, 20 * 200 * KIB * 4 / 10);
}

static void older_files_are_packed_once_that_is_allowed(void **state)
{
    struct fx *fx = *state;
    char path[ENV_PATH_MAX];

    fx_free(fx);
    fx_init(fx, 6);
    fx->params.budget = &fx->budget;
    fx->budget.n_logs = 1;
    fx_open(fx);
    fx_create(fx, PAYMENTS, 11, true);
    append(fx, PAYMENTS, 3000, EVENT);
    fx_settle(fx);
    assert_false(fx_pack(fx, 0, path));
    assert_false(fx->wal->current->allows_packs); /* so the last release opens it */
    uint64_t before = space_of(fx).used_bytes;

    fx->budget.allows_packs = true;
    fx_settle(fx);
    assert_in_range(space_of(fx).used_bytes, 1, before / 2);
    fx->params.budget = nullptr;
    fx_reopen(fx);
    assert_true(fx->wal->current->allows_packs);
    assert_whole(fx, PAYMENTS, 1, 3000);
}

static void an_idle_log_packs_its_current_file(void **state)
{
    struct fx *fx = *state;

    fx->params.file_size_bytes = 4 * MIB;
    fx_reopen(fx);
    append(fx, PAYMENTS, 2000, EVENT);
    fx_settle(fx);
    assert_in_range(space_of(fx).used_bytes, 1, 2000 * EVENT * 4 / 10);
}

static void entries_that_die_together_share_a_pack(void **state)
{
    struct fx *fx = *state;

    fx->params.file_size_bytes = 4 * MIB;
    fx_reopen(fx);
    wal_group_set_lifetime(wal_group_find(fx->wal, ORDERS), 1000);
    for (unsigned i = 0; i < 200; i++) {
        append(fx, PAYMENTS, 1, 30 * KIB);
        append(fx, ORDERS, 1, 30 * KIB);
    }
    fx_settle(fx);
    uint64_t used_bytes = space_of(fx).used_bytes;
    uint64_t before = moved_bytes(fx);

    fx_trim(fx, ORDERS, 201);
    fx_settle(fx);
    assert_in_range(space_of(fx).used_bytes, 1, used_bytes * 6 / 10);
    assert_int_equal(moved_bytes(fx), before);
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

static void one_old_entry_takes_one_request(void **state)
{
    struct fx *fx = *state;

    append_events(fx, 1000, ORDERS, EVENT);
    pack_all(fx);
    assert_int_equal(requests_for(fx, PAYMENTS, 333, 1), 1);
    assert_in_range(fx_stats(fx).decoded_bytes, 1, 2 * MIB + WAL_RUN_BYTES);
}

static void small_reads_decode_each_run_once(void **state)
{
    struct fx *fx = *state;
    uint32_t n;

    fx->params.cache_max_bytes = MIB;
    append(fx, PAYMENTS, 2000, EVENT);
    pack_all(fx);
    uint64_t before = fx_stats(fx).decoded_bytes;

    for (uint64_t index = 1; index <= 2000; index += n) {
        assert_int_equal(fx_read(fx, PAYMENTS, index, 100, 10 * EVENT, &n), 0);
    }
    assert_in_range(fx_stats(fx).decoded_bytes - before, 1900 * EVENT, 2000 * EVENT * 11 / 10);
}

/* The busy group's batches are not written again. */
static void a_slow_group_beside_a_busy_one_gets_long_runs(void **state)
{
    struct fx *fx = *state;

    fx->params.file_size_bytes = 2 * MIB;
    fx_reopen(fx);
    append_events(fx, 900, BUSY, 40 * KIB);
    fx_settle(fx);
    assert_in_range(moved_bytes(fx), 1, 900 * EVENT * 3 / 2);
    pack_all(fx);
    assert_in_range(requests_for(fx, PAYMENTS, 1, 800), 1, 16);
    assert_whole(fx, BUSY, 1, 900);
}

static void short_runs_stay_if_sorting_is_switched_off(void **state)
{
    struct fx *fx = *state;

    fx->params.file_size_bytes = 2 * MIB;
    fx->params.tuning.sort_after_ms = 0;
    fx_reopen(fx);
    append_events(fx, 200, BUSY, 40 * KIB);
    assert_int_equal(moved_bytes(fx), 0);
}

static void many_groups_get_longer_runs_by_a_second_move(void **state)
{
    enum { GROUPS = 200, TURNS = 40 };
    struct fx *fx = *state;
    struct fx_write *writes[GROUPS];

    fx->params.tuning.sort_after_ms = 60000;
    fx_reopen(fx);
    for (uint64_t i = 0; i < GROUPS; i++) {
        fx_create(fx, FX_TEXT + 100 + i, 1, true);
    }
    for (uint64_t turn = 1; turn <= TURNS; turn++) {
        for (uint64_t i = 0; i < GROUPS; i++) {
            writes[i] = fx_append_start(fx, FX_TEXT + 100 + i, turn, 1, 1, EVENT);
        }
        for (uint64_t i = 0; i < GROUPS; i++) {
            assert_true(fx_wait(fx, writes[i]));
            fx_write_free(writes[i]);
        }
    }
    pack_all(fx);
    assert_in_range(requests_for(fx, FX_TEXT + 150, 1, TURNS), 5, 12);
    sim_world_run_for(fx->world, 70 * SIM_S);
    assert_in_range(requests_for(fx, FX_TEXT + 151, 1, TURNS), 1, 2);
    uint64_t before = moved_bytes(fx);

    sim_world_run_for(fx->world, 200 * SIM_S);
    assert_int_equal(moved_bytes(fx), before);
}

/* ---- recovery ---------------------------------------------------------------------------------------------------- */

/* The pack is written later than the entries that replace its own, and still ranks below them. */
static void entries_that_are_replaced_during_a_move_do_not_come_back(void **state)
{
    struct fx *fx = *state;

    append(fx, PAYMENTS, 200, EVENT);
    fx_reopen(fx);
    run_into_move(fx);
    fx_append(fx, PAYMENTS, 101, 100, 2, EVENT);
    fx->params.tuning.plain_runs = true; /* so that the file with these stays */
    append(fx, BUSY, 40, 30 * KIB);
    fx_settle(fx);
    for (int start = 0; start < 2; start++) {
        fx_reopen(fx);
        assert_whole(fx, PAYMENTS, 1, 200);
        assert_int_equal(wal_group_term(wal_group_find(fx->wal, PAYMENTS), 100), 1);
        assert_int_equal(wal_group_term(wal_group_find(fx->wal, PAYMENTS), 150), 2);
    }
}

static void power_may_fail_at_any_step_of_a_move(void **state)
{
    for (uint64_t ops = 0; ops < 80; ops++) {
        struct fx fx;

        fx_init(&fx, 100 + ops);
        fx.params.tuning.direct = ops % 4 != 0;
        fx_open(&fx);
        fx_create(&fx, PAYMENTS, 11, true);
        append(&fx, PAYMENTS, 400, EVENT);
        fx.packs = true;
        fx_reopen(&fx);
        sim_node_kill_at_op(fx.node, ops, SIM_END_POWER);
        fx_settle(&fx);
        fx_reopen(&fx);
        assert_whole(&fx, PAYMENTS, 1, 400);
        fx_settle(&fx);
        assert_in_range(space_of(&fx).used_bytes, 1, 400 * EVENT / 2);
        fx_free(&fx);
    }
}

static void unlink_file(struct fx *fx, void *path)
{
    assert_int_equal(env_path_unlink(fx->wal->env, path), 0);
}

/* No checkpoint lists it yet. */
static void the_loss_of_a_new_pack_is_noticed(void **state)
{
    struct fx *fx = *state;
    char path[ENV_PATH_MAX];

    append(fx, PAYMENTS, 500, EVENT);
    pack_all(fx);
    assert_true(fx_pack(fx, 0, path));
    assert_true(fx_call(fx, unlink_file, path));
    fx_crash(fx, SIM_END_KILL);
    fx_open(fx);
    assert_true(fx->recovery.all_damaged);
}

/* ---- damage ------------------------------------------------------------------------------------------------------ */

/* As an owner that gets the entries from a peer, a few at a time. */
static void repair_some(struct fx *fx, void *arg)
{
    uint64_t *next = arg;

    for (unsigned i = 0; i < 32 && *next <= 500; i++) {
        struct entry *entry = fx_entry(fx, PAYMENTS, *next, 1, EVENT);
        int rv = wal_rewrite(fx->wal, wal_group_find(fx->wal, PAYMENTS), entry, nullptr, nullptr);

        assert_true(rv == 0 || rv == ERR_BUSY);
        *next += rv == 0;
        entry_release(entry);
    }
}

static void note_corrupt(void *data, const struct wal_read *read)
{
    (*(unsigned *)data)++;
}

static unsigned damaged_packs;

static void count_damage(void *data, const struct wal_damage *damage)
{
    damaged_packs += strstr(damage->path, "/pack-") != nullptr;
}

static void run_fsck(struct env *env, void *data)
{
    struct fx *fx = data;
    struct wal_params params = fx->params;
    struct wal *wal;
    uint64_t bytes;

    params.env = env;
    params.read_only = true;
    assert_int_equal(wal_open(&params, &wal, &fx->recovery, fx->errmsg), 0);
    assert_int_equal(wal_fsck(wal, count_damage, nullptr, &bytes), 0);
    wal_abandon(wal);
}

static unsigned damages_for_fsck(struct fx *fx)
{
    damaged_packs = 0;
    fx_crash(fx, SIM_END_POWER);
    sim_node_start(fx->node, &(struct sim_program){.start = run_fsck, .data = fx});
    sim_world_run_for(fx->world, SIM_S);
    fx_crash(fx, SIM_END_KILL);
    return damaged_packs;
}

/* One bit in the pack's header, in a flush's header, in a run's head, in its body, and in the contents. */
static void damage_to_a_pack_stops_no_group_and_is_repaired(void **state)
{
    for (unsigned place = 0; place < 5; place++) {
        teardown(state);
        setup(state);
        struct fx *fx = *state;
        char path[ENV_PATH_MAX];
        unsigned reports = 0;
        uint64_t next = 1;

        append(fx, PAYMENTS, 500, EVENT);
        pack_all(fx);
        const struct wal_item item = *wal_index_at(&wal_group_find(fx->wal, PAYMENTS)->index, 200);
        const struct wal_file *pack = fx->wal->slots[item.file];
        uint64_t offsets[] = {40, WAL_BLOCK_SIZE + 20, item.position + 44, item.position + 2000,
                              pack->size - WAL_BLOCK_SIZE + 20};

        wal_file_path(fx->wal, pack, path);
        fx_reopen(fx); /* a checkpoint lists it */
        fx_flip(fx, path, offsets[place]);
        assert_int_equal(damages_for_fsck(fx), 1);
        fx_open(fx);
        wal_check_start(fx->wal, note_corrupt, &reports);
        fx_settle(fx);
        assert_int_equal(fx_stats(fx).files_damaged, 1);
        assert_int_equal(reports > 0, place == 2 || place == 3);
        while (reports > 0 && next <= 500) {
            assert_true(fx_call(fx, repair_some, &next));
            sim_world_run_for(fx->world, 100 * SIM_MS);
        }
        fx_settle(fx);
        assert_int_equal(sim_node_file_size(fx->node, path), UINT64_MAX);
        fx_reopen(fx);
        assert_whole(fx, PAYMENTS, 1, 500);
    }
}

static void the_last_entry_survives_damage_to_those_before_it(void **state)
{
    struct fx *fx = *state;
    char path[ENV_PATH_MAX];
    uint32_t n;

    append(fx, PAYMENTS, 100, EVENT);
    fx_settle(fx); /* or the start would copy the last flush */
    pack_all(fx);
    const struct wal_item *item = wal_index_at(&wal_group_find(fx->wal, PAYMENTS)->index, 99);

    wal_file_path(fx->wal, fx->wal->slots[item->file], path);
    fx_flip(fx, path, item->position + 2000);
    assert_int_equal(fx_read(fx, PAYMENTS, 99, 1, EVENT, &n), ERR_CORRUPT);
    assert_int_equal(fx_read(fx, PAYMENTS, 100, 1, EVENT, &n), 0);
}

static void rewrite_first(struct fx *fx, void *arg)
{
    struct entry *entry = fx_entry(fx, PAYMENTS, 1, 1, EVENT);

    *(int *)arg = wal_rewrite(fx->wal, wal_group_find(fx->wal, PAYMENTS), entry, nullptr, nullptr);
    entry_release(entry);
}

static void a_repair_waits_for_the_move_of_its_entry(void **state)
{
    struct fx *fx = *state;
    int rv = 0;

    append(fx, PAYMENTS, 200, EVENT);
    fx_reopen(fx);
    run_into_move(fx);
    assert_true(fx_call(fx, rewrite_first, &rv));
    assert_int_equal(rv, ERR_BUSY);
    fx_settle(fx);
    assert_true(fx_call(fx, rewrite_first, &rv));
    assert_int_equal(rv, 0);
}

/* ---- purging ----------------------------------------------------------------------------------------------------- */

struct search {
    struct entry *entry;
    unsigned found;
};

static void search_content(void *data, const struct sim_content *content)
{
    struct search *s = data;

    s->found += memmem(content->bytes, content->size, s->entry->data, s->entry->length) != nullptr;
}

static bool is_on_disk(struct fx *fx, uint64_t index)
{
    struct search s = {.entry = fx_entry(fx, PAYMENTS, index, 1, EVENT)};

    sim_search_files(fx->node, FX_DIR, search_content, &s);
    entry_release(s.entry);
    return s.found > 0;
}

static void ask_for_purge(struct fx *fx, void *status)
{
    wal_purge(fx->wal, 1, 0, status);
}

static void purge(struct fx *fx)
{
    struct wal_purge_status status = {};

    for (unsigned s = 0; fx_call(fx, ask_for_purge, &status) && status.done != 1; s++) {
        assert_true(s < 30);
        sim_world_run_for(fx->world, SIM_S);
    }
}

static void a_purge_encodes_a_partly_dead_run_again(void **state)
{
    struct fx *fx = *state;

    append(fx, PAYMENTS, 500, EVENT);
    pack_all(fx);
    fx_trim(fx, PAYMENTS, 3);
    fx_settle(fx);
    assert_true(is_on_disk(fx, 2));
    purge(fx);
    assert_false(is_on_disk(fx, 2));
    assert_true(is_on_disk(fx, 3));
    assert_whole(fx, PAYMENTS, 3, 500);
}

/* The pack is newer than every file that the purge would otherwise replace. */
static void compressed_runs_stay_so_if_compression_is_switched_off(void **state)
{
    struct fx *fx = *state;

    append(fx, PAYMENTS, 4000, EVENT);
    pack_all(fx);
    uint64_t used_bytes = space_of(fx).used_bytes;

    fx->params.tuning.plain_runs = true;
    fx_reopen(fx);
    fx_trim(fx, PAYMENTS, 10);
    purge(fx);
    assert_true(fx_stats(fx).bytes_packed > 100 * EVENT);
    assert_in_range(space_of(fx).used_bytes, 1, used_bytes + (64 * KIB));
    assert_whole(fx, PAYMENTS, 10, 4000);
}

static void a_purge_finds_entries_that_died_while_their_pack_was_written(void **state)
{
    struct fx *fx = *state;

    wal_purge_watch(fx->wal);
    wal_purge_expect(fx->wal, false, true);
    append(fx, PAYMENTS, 1000, EVENT);
    run_into_move(fx);
    fx_trim(fx, PAYMENTS, 3);
    purge(fx);
    assert_false(is_on_disk(fx, 2));
    assert_whole(fx, PAYMENTS, 3, 1000);
}

/* ---- space and bandwidth ----------------------------------------------------------------------------------------- */

/* Appends until the log refuses, and returns how much. A writer that waits gets its room within a second. */
static uint64_t fill(struct fx *fx, uint64_t group)
{
    uint64_t bytes = 0;

    for (unsigned waited_ms = 0;; waited_ms += 10) {
        int rv = wal_room(fx->wal, WAL_FOR_RECORDS, 60 * KIB);

        assert_true(waited_ms <= 1000);
        assert_true(fx_stats(fx).bytes_total <= fx->params.size_max_bytes + fx->params.file_size_bytes);
        if (rv == ERR_NO_SPACE) {
            return bytes;
        }
        if (rv == 0) {
            append(fx, group, 2, 30 * KIB);
            bytes += 60 * KIB;
            waited_ms = 0;
        } else {
            sim_world_run_for(fx->world, 10 * SIM_MS);
        }
    }
}

static void a_log_takes_three_times_its_limit_of_text(void **state)
{
    struct fx *fx = *state;

    fx->params.size_max_bytes = fx->params.reserve_bytes + (10 * MIB);
    fx_reopen(fx);
    assert_in_range(fill(fx, PAYMENTS), 28 * MIB, 40 * MIB);
}

static void a_burst_waits_until_it_is_known_whether_it_shrinks(void **state)
{
    enum { WRITES = 20 };
    struct fx *fx = *state;
    struct fx_write *writes[WRITES];

    fx->params.size_max_bytes = fx->params.reserve_bytes + (10 * MIB);
    fx_reopen(fx);
    for (uint64_t i = 0; i < WRITES; i++) {
        writes[i] = fx_append_start(fx, PAYMENTS, 1 + (10 * i), 10, 1, 50 * KIB);
    }
    while (wal_room(fx->wal, WAL_FOR_RECORDS, MIB) != 0) {
        assert_int_equal(wal_room(fx->wal, WAL_FOR_RECORDS, MIB), ERR_BUSY);
        assert_true(sim_world_step(fx->world));
    }
    for (uint64_t i = 0; i < WRITES; i++) {
        assert_true(fx_wait(fx, writes[i]));
        fx_write_free(writes[i]);
    }
}

/* I8 */
static void data_that_stops_shrinking_is_refused_cleanly(void **state)
{
    struct fx *fx = *state;

    fx->params.size_max_bytes = fx->params.reserve_bytes + (12 * MIB);
    fx_reopen(fx);
    append(fx, PAYMENTS, 400, 30 * KIB);
    fx_settle(fx);
    assert_in_range(fill(fx, BUSY), 7 * MIB, 9 * MIB);
    fx_hard_state(fx, BUSY, 2, 13);
    fx_delete(fx, BUSY);
    fx_settle(fx);
    assert_int_equal(wal_room(fx->wal, WAL_FOR_RECORDS, 6 * MIB), 0);
    assert_whole(fx, PAYMENTS, 1, 400);
}

/* The last release has filled the log. Another program may also have filled the disk; then the cleaner stops. */
static void a_log_that_was_full_before_packing_began_gets_room(void **state)
{
    for (int is_disk_full = 0; is_disk_full < 2; is_disk_full++) {
        struct fx fx;

        fx_init(&fx, 7);
        fx.params.size_max_bytes = 6 * MIB;
        fx_open(&fx);
        fx_create(&fx, PAYMENTS, 11, true);
        (void)fill(&fx, PAYMENTS);
        uint64_t last = fx_info(&fx, PAYMENTS).last_index;

        sim_node_set_disk_size(fx.node, is_disk_full ? sim_node_disk_used(fx.node) : 1000 * MIB);
        fx.packs = true;
        fx_reopen(&fx);
        sim_world_run_for(fx.world, 30 * SIM_S);
        assert_int_equal(wal_room(fx.wal, WAL_FOR_RECORDS, 0), is_disk_full ? ERR_NO_SPACE : 0);
        fx_hard_state(&fx, PAYMENTS, 2, 11);
        sim_node_set_disk_size(fx.node, 1000 * MIB);
        fx_settle(&fx);
        assert_int_equal(wal_room(fx.wal, WAL_FOR_RECORDS, 2 * MIB), 0);
        assert_whole(&fx, PAYMENTS, 1, last);
        fx_free(&fx);
    }
}

static void a_full_log_gets_room_when_packs_are_allowed_without_a_restart(void **state)
{
    struct fx fx;

    fx_init(&fx, 7);
    fx.params.size_max_bytes = 6 * MIB;
    fx.params.budget = &fx.budget;
    fx.budget.n_logs = 1;
    fx_open(&fx);
    fx_create(&fx, PAYMENTS, 11, true);
    (void)fill(&fx, PAYMENTS);
    fx_settle(&fx);
    fx.budget.allows_packs = true;
    fx_settle(&fx);
    assert_int_equal(wal_room(fx.wal, WAL_FOR_RECORDS, 2 * MIB), 0);
    fx_free(&fx);
}

static void a_pack_that_the_disk_cannot_take_is_given_up(void **state)
{
    struct fx *fx = *state;
    char path[ENV_PATH_MAX];

    append(fx, PAYMENTS, 500, EVENT);
    fx_reopen(fx);
    run_into_move(fx);
    sim_node_set_disk_size(fx->node, sim_node_disk_used(fx->node));
    fx_settle(fx);
    assert_false(fx_pack(fx, 0, path));
    assert_whole(fx, PAYMENTS, 1, 500);
    sim_node_set_disk_size(fx->node, 1000 * MIB);
    sim_world_run_for(fx->world, 15 * SIM_S);
    assert_true(fx_pack(fx, 0, path));
}

/* Sorting frees nothing, so it must not take the last room. */
static void a_full_log_is_not_sorted(void **state)
{
    struct fx *fx = *state;

    fx->params.file_size_bytes = 8 * MIB;
    fx->params.tuning.sort_after_ms = 0;
    fx_reopen(fx);
    append_events(fx, 70, BUSY, 127 * KIB);
    fx_settle(fx);
    fx->params.tuning.sort_after_ms = 60000;
    fx->params.size_max_bytes = fx->params.reserve_bytes + (space_of(fx).used_bytes / 2);
    fx_reopen(fx);
    sim_world_run_for(fx->world, 30 * SIM_S);
    assert_int_equal(fx_stats(fx).bytes_coalesced, 0);
}

static void a_full_log_merges_its_tiny_packs(void **state)
{
    struct fx *fx = *state;

    for (unsigned i = 0; i < 12; i++) {
        append(fx, PAYMENTS, 3, EVENT);
        pack_all(fx);
    }
    uint64_t used_bytes = space_of(fx).used_bytes;

    assert_true(used_bytes >= 12 * WAL_PACK_FIXED_BYTES);
    fx->params.size_max_bytes = fx->params.reserve_bytes + (used_bytes * 3 / 4);
    fx_reopen(fx);
    sim_world_run_for(fx->world, 30 * SIM_S);
    assert_int_equal(wal_room(fx->wal, WAL_FOR_RECORDS, 0), 0);
    assert_whole(fx, PAYMENTS, 1, 36);
}

static void use_volume(struct fx *fx)
{
    struct sim_disk_knobs *disk = sim_node_disk_knobs(fx->node);

    disk->sync_min_ns = disk->sync_max_ns = SIM_MS / 2;
    disk->bytes_per_s = VOLUME_BYTES_PER_S;
    fx->params.file_size_bytes = 4 * MIB;
    fx->params.size_max_bytes = 0;
    fx_reopen(fx);
}

static void append_for(struct fx *fx, uint64_t ms)
{
    for (uint64_t end_ns = sim_world_now(fx->world) + (ms * SIM_MS); sim_world_now(fx->world) < end_ns;) {
        append(fx, 1, 2, 32 * KIB);
    }
}

static void packing_yields_to_a_saturated_disk_and_catches_up(void **state)
{
    struct fx *fx = *state;

    use_volume(fx);
    fx_create(fx, 1, 1, true);
    append_for(fx, 1300);
    uint64_t before = fx_stats(fx).bytes_packed;

    append_for(fx, 600);
    assert_in_range(fx_stats(fx).bytes_packed - before, 0, fx->params.file_size_bytes);
    assert_true(fx_stats(fx).bytes_packable > 20 * MIB);
    fx_settle(fx);
    assert_int_equal(fx_stats(fx).bytes_packable, 0);
}

static void the_cleaner_stays_within_the_spare_bandwidth(void **state)
{
    struct fx *fx = *state;

    use_volume(fx);
    wal_purge_expect(fx->wal, true, false);
    fx_create(fx, 1, 1, true);
    append_for(fx, 700);
    fx_settle(fx);
    wal_purge_expect(fx->wal, false, false);
    run_into_move(fx);
    env_timer_start(fx->wal->env, &fx->wal->carry.pause, 0);
    uint64_t before = fx_stats(fx).disk_read_bytes;

    sim_world_run_for(fx->world, 200 * SIM_MS);
    assert_in_range(fx_stats(fx).disk_read_bytes - before, VOLUME_BYTES_PER_S / 20, VOLUME_BYTES_PER_S / 5);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(small_batches_take_a_third_of_their_size),
        TEST(batches_that_do_not_shrink_save_nothing_between_markers),
        TEST(large_batches_that_do_not_shrink_stay_where_they_are),
        TEST(nothing_is_compressed_if_that_is_switched_off),
        TEST(a_run_that_does_not_shrink_stops_no_compression),
        TEST(older_files_are_packed_once_that_is_allowed),
        TEST(an_idle_log_packs_its_current_file),
        TEST(entries_that_die_together_share_a_pack),
        TEST(one_old_entry_takes_one_request),
        TEST(small_reads_decode_each_run_once),
        TEST(a_slow_group_beside_a_busy_one_gets_long_runs),
        TEST(short_runs_stay_if_sorting_is_switched_off),
        TEST(many_groups_get_longer_runs_by_a_second_move),
        TEST(entries_that_are_replaced_during_a_move_do_not_come_back),
        TEST(power_may_fail_at_any_step_of_a_move),
        TEST(the_loss_of_a_new_pack_is_noticed),
        TEST(damage_to_a_pack_stops_no_group_and_is_repaired),
        TEST(the_last_entry_survives_damage_to_those_before_it),
        TEST(a_repair_waits_for_the_move_of_its_entry),
        TEST(a_purge_encodes_a_partly_dead_run_again),
        TEST(compressed_runs_stay_so_if_compression_is_switched_off),
        TEST(a_purge_finds_entries_that_died_while_their_pack_was_written),
        TEST(a_log_takes_three_times_its_limit_of_text),
        TEST(a_burst_waits_until_it_is_known_whether_it_shrinks),
        TEST(data_that_stops_shrinking_is_refused_cleanly),
        TEST(a_log_that_was_full_before_packing_began_gets_room),
        TEST(a_full_log_gets_room_when_packs_are_allowed_without_a_restart),
        TEST(a_pack_that_the_disk_cannot_take_is_given_up),
        TEST(a_full_log_is_not_sorted),
        TEST(a_full_log_merges_its_tiny_packs),
        TEST(packing_yields_to_a_saturated_disk_and_catches_up),
        TEST(the_cleaner_stays_within_the_spare_bandwidth),
    };

    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
