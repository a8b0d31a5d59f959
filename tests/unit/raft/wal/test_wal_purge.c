/* A purge leaves no byte of a dead entry in any file, and every live entry. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raft/wal/wal_internal.h"
#include "raft/wal/wal_purge.h"
#include "tests/unit/raft/wal/fixture.h"

#define LIVE 1
#define DEAD 2
#define OTHER 3
#define ENTRIES 100
#define ENTRY_BYTES 5000
#define ROUND 7

struct purging {
    struct fx fx;
    uint64_t round; /* for ask_for_next() */
    uint64_t within_ms;
    struct wal_purge_status status;
    uint8_t dead[ENTRIES][ENTRY_HEADER_SIZE];
    unsigned found;
};

/* Files with both kinds of entries, and ready ones that had only dead ones. */
static int setup(void **state)
{
    struct purging *p = calloc(1, sizeof *p);

    fx_init(&p->fx, 84);
    fx_open(&p->fx);
    fx_create(&p->fx, LIVE, 11, true);
    fx_create(&p->fx, DEAD, 12, true);
    for (uint64_t i = 1; i <= ENTRIES; i++) {
        struct entry *dead = fx_entry(&p->fx, DEAD, i, 1, ENTRY_BYTES);
        entry_encode_header(dead, p->dead[i - 1]);
        entry_release(dead);
        fx_append(&p->fx, DEAD, i, 1, 1, ENTRY_BYTES);
        if (i > ENTRIES - 20) {
            fx_append(&p->fx, LIVE, fx_info(&p->fx, LIVE).last_index + 1, 10, 1, ENTRY_BYTES);
        }
    }
    fx_trim(&p->fx, DEAD, ENTRIES + 1);
    fx_settle(&p->fx);
    *state = p;
    return 0;
}

static int teardown(void **state)
{
    struct purging *p = *state;

    fx_free(&p->fx);
    free(p);
    return 0;
}

static void search_file(void *data, const char *name)
{
    static uint8_t bytes[1 << 20];
    struct purging *p = data;
    char path[ENV_PATH_MAX];

    (void)snprintf(path, sizeof path, FX_DIR "/%s", name);
    size_t size = sim_node_file_peek(p->fx.node, path, 0, bytes, sizeof bytes);
    for (size_t i = 0; i < ENTRIES; i++) {
        p->found += memmem(bytes, size, p->dead[i], sizeof p->dead[i]) != NULL;
    }
}

static unsigned count_dead(struct purging *p)
{
    p->found = 0;
    assert_true(sim_node_list(p->fx.node, FX_DIR, search_file, p));
    return p->found;
}

static void ask(struct fx *fx, void *arg)
{
    struct purging *p = arg;

    wal_purge(fx->wal, ROUND, p->within_ms, &p->status);
}

/* Returns the seconds until the round was done, or @limit_s. */
static unsigned purge_for(struct purging *p, unsigned limit_s)
{
    unsigned s = 0;

    for (; fx_call(&p->fx, ask, p) && p->status.done != ROUND && s < limit_s; s++) {
        sim_world_run_for(p->fx.world, SIM_S);
        p->within_ms -= p->within_ms > 0 ? 1000 : 0;
    }
    return s;
}

static void assert_purged(struct purging *p)
{
    assert_int_equal(p->status.done, ROUND);
    assert_int_equal(count_dead(p), 0);
    fx_assert_log(&p->fx, LIVE, 1, 200);
}

static void it_takes_its_time_and_goes_on_after_a_start(void **state)
{
    struct purging *p = *state;

    assert_true(count_dead(p) > 20);
    p->within_ms = 100000;
    assert_int_equal(purge_for(p, 50), 50);
    uint64_t mark = p->fx.wal->purge.mark;
    fx_reopen(&p->fx);
    assert_in_range(purge_for(p, 100), 1, 55);
    assert_int_equal(p->fx.wal->purge.mark, mark);
    assert_purged(p);
}

static void ask_for_next(struct fx *fx, void *arg)
{
    struct purging *p = arg;

    wal_purge(fx->wal, p->round, 0, &p->status);
}

static void appends_do_not_make_it_pause_for_the_time_since_the_last_round(void **state)
{
    struct purging *p = *state;

    for (p->round = 1; p->round <= 3; p->round++) {
        for (unsigned i = 0; i < 3000 && fx_call(&p->fx, ask_for_next, p) && p->status.done < p->round; i++) {
            fx_append(&p->fx, LIVE, fx_info(&p->fx, LIVE).last_index + 1, 1, 1, 10);
            sim_world_run_for(p->fx.world, SIM_S / 100);
            assert_true(p->fx.wal->carry.active || p->fx.wal->carry.step_ns == 0);
        }
        assert_int_equal(p->status.done, p->round);
    }
}

static bool is_purging(void *data)
{
    const struct wal_carry *carry = &((struct purging *)data)->fx.wal->carry;

    return carry->active && carry->choice.reason == WAL_MOVE_PURGES;
}

/* In a busy log, there are always more of them. */
static void it_does_not_wait_for_the_cleaning_of_nearly_empty_files(void **state)
{
    struct purging *p = *state;
    const struct wal *wal = p->fx.wal;
    unsigned nearly_empty = 0;

    p->within_ms = 100000000;
    assert_true(fx_call(&p->fx, ask, p));
    for (unsigned i = 0; i < 2 * WAL_CARRY_FILES_MAX; i++) {
        fx_append(&p->fx, DEAD, fx_info(&p->fx, DEAD).last_index + 1, 50, 1, ENTRY_BYTES);
        fx_append(&p->fx, LIVE, fx_info(&p->fx, LIVE).last_index + 1, 1, 1, 10);
    }
    fx_trim(&p->fx, DEAD, fx_info(&p->fx, DEAD).last_index + 1);
    p->within_ms = 0;
    assert_true(fx_call(&p->fx, ask, p));
    assert_true(sim_world_run_until_true(p->fx.world, is_purging, p, 10 * SIM_S));
    for (uint32_t s = 0; s < wal->n_slots; s++) {
        nearly_empty += wal->slots[s] != NULL && wal->slots[s]->live_entries == 1;
    }
    assert_in_range(nearly_empty, WAL_CARRY_FILES_MAX / 2, 2 * WAL_CARRY_FILES_MAX);
    assert_in_range(purge_for(p, 25), 1, 24);
    assert_int_equal(count_dead(p), 0);
}

static void an_unreadable_entry_holds_it_up(void **state)
{
    struct purging *p = *state;
    const struct wal_item *item = wal_index_at(&wal_group_find(p->fx.wal, LIVE)->index, 1);
    char path[ENV_PATH_MAX];

    wal_path(p->fx.wal, "wal", p->fx.wal->slots[item->file]->sequence, path);
    fx_flip(&p->fx, path, item->position + 1000);
    wal_cache_shrink(p->fx.wal, 0);
    assert_int_equal(purge_for(p, 25), 25);
    assert_int_equal(p->status.state, WAL_PURGE_UNREADABLE);
    fx_trim(&p->fx, LIVE, 2);
    assert_in_range(purge_for(p, 25), 1, 24);
    assert_int_equal(count_dead(p), 0);
}

static bool is_stored(void *data)
{
    return !((struct purging *)data)->fx.wal->purge.working;
}

static void a_start_on_a_full_disk_that_reuses_an_old_file_begins_again(void **state)
{
    struct purging *p = *state;

    p->fx.wal->n_ready = 0; /* as if the node died before it could delete them */
    assert_true(fx_call(&p->fx, ask, p));
    assert_true(sim_world_run_until_true(p->fx.world, is_stored, p, SIM_S));
    fx_crash(&p->fx, SIM_END_KILL);
    sim_node_set_disk_size(p->fx.node, sim_node_disk_used(p->fx.node));
    fx_open(&p->fx);
    assert_int_equal(purge_for(p, 3), 3);
    assert_int_equal(p->status.state, WAL_PURGE_FULL);
    sim_node_set_disk_size(p->fx.node, 1U << 30);
    assert_in_range(purge_for(p, 25), 1, 24);
    assert_purged(p);
}

static void fill_files(struct purging *p, uint64_t n)
{
    uint64_t end = p->fx.wal->current->sequence + (n * WAL_SEQUENCE_STEP);

    while (p->fx.wal->current->sequence < end) {
        fx_append(&p->fx, OTHER, fx_info(&p->fx, OTHER).last_index + 1, 1, 1, ENTRY_BYTES);
    }
}

static void watch(struct purging *p, bool avoids_reuse)
{
    fx_create(&p->fx, OTHER, 13, true);
    wal_purge_watch(p->fx.wal);
    wal_purge_expect(p->fx.wal, false, avoids_reuse);
    wal_purge_note_clean(p->fx.wal, OTHER, true);
}

static void new_files_are_spared_after_the_last_one_with_deleted_entries(void **state)
{
    struct purging *p = *state;
    struct entry *late = fx_entry(&p->fx, DEAD, ENTRIES + 1, 1, ENTRY_BYTES);

    entry_encode_header(late, p->dead[0]);
    entry_release(late);
    watch(p, true);
    fill_files(p, 4);
    fx_append(&p->fx, DEAD, ENTRIES + 1, 1, 1, ENTRY_BYTES);
    fx_append(&p->fx, LIVE, 200, 1, 1, ENTRY_BYTES);
    uint64_t last_tainted = p->fx.wal->current->sequence;
    fill_files(p, 4);
    fx_trim(&p->fx, DEAD, ENTRIES + 2);
    fx_trim(&p->fx, OTHER, fx_info(&p->fx, OTHER).last_index);
    assert_in_range(purge_for(p, 25), 1, 24);
    assert_purged(p);
    assert_int_equal(p->fx.wal->purge.mark, last_tainted);
}

static void a_new_file_is_not_spared_if_it_was_made_of_an_old_one(void **state)
{
    struct purging *p = *state;
    uint64_t recycled = fx_stats(&p->fx).files_recycled;

    watch(p, false);
    fill_files(p, 1);
    fx_settle(&p->fx);
    assert_int_equal(fx_stats(&p->fx).files_recycled, recycled + 1);
    uint64_t next = p->fx.wal->next->sequence;
    assert_in_range(purge_for(p, 25), 1, 24);
    assert_purged(p);
    assert_int_equal(p->fx.wal->purge.mark, next);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(it_takes_its_time_and_goes_on_after_a_start),
        TEST(appends_do_not_make_it_pause_for_the_time_since_the_last_round),
        TEST(it_does_not_wait_for_the_cleaning_of_nearly_empty_files),
        TEST(new_files_are_spared_after_the_last_one_with_deleted_entries),
        TEST(a_new_file_is_not_spared_if_it_was_made_of_an_old_one),
        TEST(an_unreadable_entry_holds_it_up),
        TEST(a_start_on_a_full_disk_that_reuses_an_old_file_begins_again),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
