/* The index on disk: starts that read little, pages that leave the memory, damage to both, and the cleaner's sorting. */
#include <stdio.h>
#include <string.h>

#include "raft/wal/wal_internal.h"
#include "tests/unit/raft/wal/fixture.h"

#define GROUPS 4
#define ROUNDS 100
#define LAST (4 * ROUNDS)

/* The groups' entries lie mixed in some 30 files. */
static void fill(struct fx *fx, uint64_t seed)
{
    fx_init(fx, seed);
    fx->params.file_size_bytes = 128u << 10;
    fx->params.cache_max_bytes = 0;
    fx->params.tuning.small_pages = true;
    fx_open(fx);
    for (uint64_t group = 1; group <= GROUPS; group++) {
        fx_create(fx, group, 10 + group, true);
    }
    for (uint64_t i = 0; i < ROUNDS * GROUPS; i++) {
        fx_append(fx, 1 + i % GROUPS, 1 + i / GROUPS * 4, 4, 1 + i / 50, 1850);
    }
    fx_settle(fx);
}

static void assert_all(struct fx *fx, uint64_t first)
{
    assert_int_equal(fx->recovery.groups_damaged, 0);
    for (uint64_t group = 1; group <= GROUPS; group++) {
        fx_assert_log(fx, group, first, LAST);
    }
}

static struct wal_page *page_of(struct fx *fx, uint64_t group, uint64_t i)
{
    return *wal_index_page(&wal_group_find(fx->wal, group)->index, i);
}

static void a_start_reads_the_index_and_leaves_old_pages_on_disk(void **state)
{
    struct fx fx;
    uint64_t live;

    fill(&fx, 1);
    live = fx_stats(&fx).bytes_live;
    assert_null(page_of(&fx, 1, 100)->chunks);
    fx_spoil_tocs(&fx, 20);
    fx_reopen(&fx);
    assert_true(fx.recovery.by_index);
    assert_true(fx.recovery.bytes_read < 6 * fx.params.file_size_bytes);
    assert_int_equal(fx_stats(&fx).bytes_live, live);
    assert_int_equal(fx_stats(&fx).pages_read, 0);
    assert_all(&fx, 1);
    assert_null(page_of(&fx, 1, 100)->chunks);
    fx_free(&fx);
}

static void entries_that_die_in_pages_on_disk_free_their_files(void **state)
{
    for (int restart = 0; restart < 2; restart++) {
        struct fx fx;
        fill(&fx, 2);
        for (uint64_t group = 1; group <= GROUPS; group++) {
            fx_trim(&fx, group, LAST - 50);
        }
        fx_hard_state(&fx, 1, 20, 0);
        if (restart) {
            fx_reopen(&fx);
            assert_true(fx.recovery.by_index);
        }
        fx_settle(&fx);
        assert_int_equal(fx_stats(&fx).bytes_live, GROUPS * 51 * wal_entry_size(1850));
        assert_true(fx_stats(&fx).files <= 7);
        assert_all(&fx, LAST - 50);
        fx_free(&fx);
    }
}

static void a_flipped_bit_anywhere_in_the_index_costs_only_time(void **state)
{
    struct fx fx;

    fill(&fx, 3);
    for (uint64_t part = 0; part <= 40; part++) {
        uint64_t size = sim_node_file_size(fx.node, FX_DIR "/" WAL_INDEX_NAME);
        fx_flip(&fx, FX_DIR "/" WAL_INDEX_NAME, (size - 1) * part / 40);
        fx_reopen(&fx);
        assert_false(fx.recovery.by_index);
        assert_int_equal(fx.recovery.entries, GROUPS * LAST);
        fx_settle(&fx); /* it is saved again */
    }
    assert_all(&fx, 1);
    fx_free(&fx);
}

static void a_start_without_the_index_keeps_few_pages_in_memory_unless_the_disk_is_full(void **state)
{
    for (int is_full = 0; is_full < 2; is_full++) {
        struct fx fx;
        fill(&fx, 8);
        uint64_t live = fx_stats(&fx).bytes_live;
        fx_crash(&fx, SIM_END_POWER);
        fx_flip(&fx, FX_DIR "/" WAL_INDEX_NAME, 0);
        if (is_full) {
            sim_node_set_disk_size(fx.node, sim_node_disk_used(fx.node));
        }
        fx_open(&fx);
        assert_false(fx.recovery.by_index);
        assert_int_equal(fx.wal->paging.n_unplaced + fx.wal->paging.n_loaded > 5 * GROUPS, is_full);
        assert_int_equal(fx_stats(&fx).bytes_live, live);
        assert_all(&fx, 1);
        fx_free(&fx);
    }
}

static void save_and_trim(struct fx *fx, void *arg)
{
    fx->wal->paging.is_placed_for_save = true;
    wal_save_start(fx->wal);
    assert_true(fx->wal->paging.saving);
    for (uint64_t group = 1; group <= GROUPS; group++) {
        wal_group_trim(fx->wal, wal_group_find(fx->wal, group), LAST - 50);
    }
}

static void pages_may_be_freed_while_the_index_is_saved(void **state)
{
    struct fx fx;

    fill(&fx, 9);
    assert_true(fx_call(&fx, save_and_trim, NULL));
    fx_settle(&fx);
    fx_reopen(&fx);
    assert_true(fx.recovery.by_index);
    assert_int_equal(fx_stats(&fx).bytes_live, GROUPS * 51 * wal_entry_size(1850));
    assert_all(&fx, LAST - 50);
    fx_free(&fx);
}

static unsigned count_open_files(const struct wal *wal)
{
    unsigned n = 0;

    for (uint32_t s = 0; s < wal->n_slots; s++) {
        n += wal->slots[s] != NULL && wal->slots[s]->file != NULL;
    }
    return n;
}

static void old_files_are_read_and_recycled_without_staying_open(void **state)
{
    struct fx fx;

    fill(&fx, 10);
    fx.params.tuning.open_files_max = 3;
    fx_reopen(&fx);
    assert_in_range(count_open_files(fx.wal), 1, 3);
    assert_all(&fx, 1);
    fx.consumer = true;
    assert_all(&fx, 1);
    for (uint64_t group = 1; group <= GROUPS; group++) {
        fx_trim(&fx, group, LAST / 2);
    }
    fx_settle(&fx);
    assert_true(fx.wal->n_ready > WAL_READY_FILES_MIN);
    for (uint64_t i = 0; i < 10; i++) {
        fx_append(&fx, 1, LAST + 1 + 20 * i, 20, 9, 5000);
    }
    fx_settle(&fx);
    assert_in_range(count_open_files(fx.wal), 1, 3);
    fx_free(&fx);
}

static void load_page(struct fx *fx, void *arg)
{
    assert_int_equal(wal_page_load(wal_group_find(fx->wal, 2), 100, NULL, NULL), 0);
}

static void a_rotten_page_is_read_from_its_copy_or_made_again(void **state)
{
    for (int both = 0; both < 2; both++) {
        char path[ENV_PATH_MAX];
        struct wal_page_place place;
        struct fx fx;
        fill(&fx, 4);
        place = page_of(&fx, 2, 100)->place;
        wal_path(fx.wal, "pages", place.file->sequence, path);
        fx_flip(&fx, path, place.row.position + 5);
        if (both) {
            fx_flip(&fx, path, place.file->copy_at + place.row.position + 5);
            (void)fx_call(&fx, load_page, NULL);
            sim_world_run_for(fx.world, SIM_S);
            assert_int_equal(fx.ended, SIM_END_FATAL);
            fx_open(&fx);
        }
        assert_all(&fx, 1);
        fx_create(&fx, 9, 19, true);
        for (uint64_t i = 0; i < 20; i++) {
            fx_append(&fx, 9, 1 + 20 * i, 20, 1, 5000);
        }
        assert_int_equal(sim_node_file_size(fx.node, path), UINT64_MAX);
        fx_free(&fx);
    }
}

static uint64_t bytes_to_read_all(struct fx *fx)
{
    uint64_t before = fx_stats(fx).disk_read_bytes;

    assert_all(fx, 1);
    return fx_stats(fx).disk_read_bytes - before;
}

static void old_scattered_files_are_sorted_once(void **state)
{
    uint64_t scattered;
    struct fx fx;

    fill(&fx, 5);
    scattered = bytes_to_read_all(&fx);
    fx.params.tuning.sort_after_ms = 60000;
    fx.params.tuning.plain_runs = true;
    fx.packs = true;
    fx_reopen(&fx);
    sim_world_run_for(fx.world, 350 * SIM_S);
    assert_true(fx_stats(&fx).files_sorted >= 25);
    assert_true(fx_stats(&fx).bytes_packed < fx_stats(&fx).bytes_live * 3);
    assert_true(bytes_to_read_all(&fx) < scattered / 2);
    fx_reopen(&fx);
    sim_world_run_for(fx.world, 300 * SIM_S);
    assert_int_equal(fx_stats(&fx).files_sorted, 0);
    fx_free(&fx);
}

static void assert_owned(void *data, const char *name)
{
    const struct wal *wal = data;
    bool owned = strcmp(name, WAL_INDEX_NAME) == 0 || strcmp(name, "witness") == 0 || strncmp(name, "pages-", 6) == 0 ||
                 (wal->toc_running && strcmp(name, WAL_TOC_TEMPORARY) == 0);
    char path[ENV_PATH_MAX];

    for (uint32_t i = 0; i < wal->n_slots + wal->n_ready + wal->preparing; i++) { /* a ready one may be taken just now */
        const char *kind = i >= wal->n_slots ? "ready" : name[0] == 't' ? "toc" : "wal";
        uint64_t sequence = i >= wal->n_slots       ? wal->ready[i - wal->n_slots]
                            : wal->slots[i] != NULL ? wal->slots[i]->sequence
                                                    : 0;
        wal_path(wal, kind, sequence, path);
        if (i < wal->n_slots && wal->slots[i] != NULL && wal->slots[i]->is_pack) {
            wal_file_path(wal, wal->slots[i], path);
        }
        owned |= strcmp(path + sizeof(FX_DIR), name) == 0;
    }
    wal_path(wal, "wal", wal->file_sequence_last, path); /* it is being prepared */
    if (!owned && strcmp(path + sizeof(FX_DIR), name) != 0) {
        fail_msg("nobody owns %s", name);
    }
}

static unsigned side_files_damaged;
static unsigned side_files_unfinished;

static void count_damage(void *data, const struct wal_damage *damage)
{
    *(unsigned *)data += damage->derived && !damage->unfinished;
    side_files_unfinished += damage->unfinished;
}

static void run_fsck(struct env *env, void *data)
{
    struct fx *fx = data;
    struct wal_params params = fx->params;
    struct wal *wal;
    uint64_t bytes_read;

    params.env = env;
    params.read_only = true;
    assert_int_equal(wal_open(&params, &wal, &fx->recovery, fx->errmsg), 0);
    assert_int_equal(wal_fsck(wal, count_damage, &side_files_damaged, &bytes_read), 0);
    wal_abandon(wal);
}

/* The node must be down. */
static unsigned count_damaged_side_files(struct fx *fx)
{
    side_files_damaged = side_files_unfinished = 0;
    sim_node_start(fx->node, &(struct sim_program){.start = run_fsck, .data = fx});
    sim_world_run_for(fx->world, SIM_S);
    fx_crash(fx, SIM_END_KILL);
    return side_files_damaged;
}

static void overwrite(struct fx *fx, const char *path, const void *bytes, size_t size)
{
    uint8_t old[512];

    size = sim_node_file_peek(fx->node, path, 0, old, size);
    for (size_t bit = 0; bit < 8 * size; bit++) {
        if (((old[bit / 8] ^ ((const uint8_t *)bytes)[bit / 8]) >> bit % 8 & 1) != 0) {
            assert_true(sim_node_flip_bit(fx->node, path, bit / 8, bit % 8));
        }
    }
}

static void fsck_tells_a_damaged_side_file_from_an_unfinished_one(void **state)
{
    char path[ENV_PATH_MAX];
    char newest[ENV_PATH_MAX];
    static const uint8_t zeros[512];
    struct wal_disk_file header;
    struct fx fx;

    fill(&fx, 4);
    wal_path(fx.wal, "pages", page_of(&fx, 2, 100)->place.file->sequence, path);
    wal_path(fx.wal, "wal", fx.wal->current->sequence, newest);
    fx_crash(&fx, SIM_END_POWER);
    assert_int_equal(count_damaged_side_files(&fx), 0);
    fx_flip(&fx, path, 5);
    assert_int_equal(count_damaged_side_files(&fx), 1);
    assert_true(fx_toc(&fx, 0, path));
    fx_flip(&fx, path, 5);
    assert_int_equal(count_damaged_side_files(&fx), 2);
    overwrite(&fx, path, zeros, sizeof zeros);
    assert_int_equal(count_damaged_side_files(&fx), 2);
    assert_int_equal(sim_node_file_peek(fx.node, newest, 0, &header, sizeof header), sizeof header);
    header.renames_tocs = 0; /* an older program has run last */
    wal_file_seal_header(&header);
    overwrite(&fx, newest, &header, sizeof header);
    assert_int_equal(count_damaged_side_files(&fx), 1);
    assert_int_equal(side_files_unfinished, 1);
    fx_free(&fx);
}

/* Packing, dropping files, writing tables of contents and saving the index all run here. */
static void power_may_fail_at_any_step_of_the_cleaner(void **state)
{
    struct fx fx;

    fill(&fx, 6);
    fx_crash(&fx, SIM_END_POWER);
    fx.params.tuning.sort_after_ms = 1;
    fx.packs = true;
    for (uint64_t ops = 1; ops < 60; ops++) {
        fx_open(&fx);
        assert_int_equal(fx.recovery.entries, GROUPS * LAST);
        assert_true(sim_node_list(fx.node, FX_DIR, assert_owned, fx.wal));
        sim_node_kill_at_op(fx.node, ops, SIM_END_POWER);
        sim_world_run_for(fx.world, 3 * SIM_S);
        fx_crash(&fx, SIM_END_POWER);
        assert_int_equal(count_damaged_side_files(&fx), 0);
        assert_int_equal(side_files_unfinished, 0);
    }
    fx_open(&fx);
    assert_all(&fx, 1);
    fx_free(&fx);
}

static void recovery_reads_a_large_file_through_a_window(void **state)
{
    struct fx fx;

    fx_init(&fx, 7);
    fx.params.file_size_bytes = 16u << 20;
    fx_open(&fx);
    fx_create(&fx, 1, 11, true);
    for (uint64_t i = 1; i <= 14; i++) {
        fx_append(&fx, 1, i, 1, 1, 999999); /* some cross the window's end */
    }
    fx_reopen(&fx);
    fx_assert_log(&fx, 1, 1, 14);
    fx_free(&fx);
}

static void eviction_unpacks_nothing_and_keeps_what_is_not_durable(void **state)
{
    const uint64_t last = (uint64_t)3 * WAL_CHUNK_ITEMS;
    struct fx fx;

    fx_init(&fx, 1);
    fx.params.file_size_bytes = 128U << 10;
    fx.params.cache_max_bytes = 4U << 20;
    fx_open(&fx);
    for (uint64_t group = 1; group <= GROUPS; group++) {
        fx_create(&fx, group, 10 + group, true);
    }
    for (uint64_t i = 0; i < last / 8 * GROUPS; i++) {
        fx_append(&fx, 1 + i % GROUPS, 1 + i / GROUPS * 8, 8, 1, 300);
    }
    fx_settle(&fx);
    struct fx_write *replacing = fx_append_start(&fx, GROUPS, last, 2, 2, 300);
    uint64_t unpacks = fx.wal->paging.unpacks;

    assert_non_null(page_of(&fx, 1, 1)->chunks[0].packed);
    assert_int_equal(wal_cached_first(wal_group_find(fx.wal, 1)), 1);
    wal_cache_shrink(fx.wal, 0);
    assert_int_equal(fx.wal->paging.unpacks, unpacks);
    assert_int_equal(wal_cached_first(wal_group_find(fx.wal, 1)), last + 1);
    assert_int_equal(wal_cached_first(wal_group_find(fx.wal, GROUPS)), last);
    assert_true(fx_wait(&fx, replacing));
    wal_cache_shrink(fx.wal, 0);
    assert_int_equal(fx_stats(&fx).cache_bytes, 0);
    fx_write_free(replacing);
    fx_free(&fx);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_start_reads_the_index_and_leaves_old_pages_on_disk),
        cmocka_unit_test(entries_that_die_in_pages_on_disk_free_their_files),
        cmocka_unit_test(a_flipped_bit_anywhere_in_the_index_costs_only_time),
        cmocka_unit_test(a_start_without_the_index_keeps_few_pages_in_memory_unless_the_disk_is_full),
        cmocka_unit_test(pages_may_be_freed_while_the_index_is_saved),
        cmocka_unit_test(old_files_are_read_and_recycled_without_staying_open),
        cmocka_unit_test(a_rotten_page_is_read_from_its_copy_or_made_again),
        cmocka_unit_test(old_scattered_files_are_sorted_once),
        cmocka_unit_test(fsck_tells_a_damaged_side_file_from_an_unfinished_one),
        cmocka_unit_test(power_may_fail_at_any_step_of_the_cleaner),
        cmocka_unit_test(eviction_unpacks_nothing_and_keeps_what_is_not_durable),
        cmocka_unit_test(recovery_reads_a_large_file_through_a_window),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
