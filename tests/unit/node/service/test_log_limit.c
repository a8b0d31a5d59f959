/* What may take a log close to log.max.bytes, or beyond it. */
#include "raft/group/internal.h"
#include "tests/unit/node/fixture/leader_change.h"
#include "tests/unit/node/fixture/steady_load.h"

static int setup_small(void **state)
{
    small_logs(1);
    d.shards = 1;
    start_nodes(3);
    create_loaded_topic(4);
    return 0;
}

/* Otherwise the follower could never copy the extract that would free its log. The disk has plenty of room. */
static void a_large_message_leaves_a_follower_the_room_for_an_extract(void **state)
{
    const struct wal *wal = shard_wal(shard_of_node(1, 0));
    struct wal_space space;

    fill_to(70);
    wal_space(wal, &space);
    uint64_t free_bytes = space.limit_bytes - space.used_bytes;
    assert_true(free_bytes / 2 > d.log_reserve_bytes);
    assert_in_range(wal_room_bytes(wal, WAL_FOR_REPLICAS), free_bytes / 2, free_bytes + d.log_reserve_bytes - 1);
    assert_true(wal_room_bytes(wal, WAL_FOR_STEPS) >= (int64_t)(free_bytes + d.log_reserve_bytes));
}

static void a_follower_takes_only_the_part_of_a_message_that_fits(void **state)
{
    enum { ENTRIES = 16 };
    struct entry entries[ENTRIES];
    struct entry *message[ENTRIES];

    fill_to(70);
    unsigned follower = (door_leader(&d, &topic, 0) % d.n) + 1;
    uint64_t group = metadata_fsm_topic(metadata(), &topic)->partitions[0].group;
    struct group *g = partition_find(shard_of_node(follower, 0), group)->replica.group;
    uint64_t last = core_last(group_core(g));

    for (unsigned i = 0; i < ENTRIES; i++) {
        entries[i] = (struct entry){.index = last + 1 + i, .kind = ENTRY_BATCH, .length = LOG_BYTES / ENTRIES};
        message[i] = &entries[i];
    }
    assert_in_range(space_takes(g, last, message, ENTRIES), 1, ENTRIES / 2);
}

static void a_follower_takes_no_batch_into_the_room_that_is_kept_for_compaction(void **state)
{
    fill_to(70);
    unsigned follower = (door_leader(&d, &topic, 0) % d.n) + 1;
    uint64_t group = metadata_fsm_topic(metadata(), &topic)->partitions[0].group;
    struct group *g = partition_find(shard_of_node(follower, 0), group)->replica.group;
    uint64_t last = core_last(group_core(g));
    struct entry *batch = &(struct entry){.index = last + 1, .kind = ENTRY_BATCH, .length = 100};

    assert_int_equal(space_takes(g, last, &batch, 1), 1);
    wal_keep_room(shard_wal(shard_of_node(follower, 0)), LOG_BYTES / 2, 0);
    assert_int_equal(space_takes(g, last, &batch, 1), 0);
}

/* One node without room gets heal.after.ms, but not again under each leader of the metadata. */
static void a_full_node_is_relieved_although_the_leader_keeps_changing(void **state)
{
    set_config("heal.after.ms", "30000");
    fill_to(60);
    (void)add_node(LOG_BYTES);
    log_space_budget(shard_of_node(1, 0))->max_bytes = LOG_BYTES / 100 * 64;
    for (unsigned waited_s = 0; replicas_on(d.n) == 0; waited_s += 5) {
        assert_in_range(waited_s, 0, 60);
        hand_over(METADATA_GROUP);
        door_run(&d, 5000);
        assert_true(waited_s >= 20 || replicas_on(d.n) == 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_large_message_leaves_a_follower_the_room_for_an_extract, setup_small,
                                        teardown_backup),
        cmocka_unit_test_setup_teardown(a_follower_takes_only_the_part_of_a_message_that_fits, setup_small,
                                        teardown_backup),
        cmocka_unit_test_setup_teardown(a_follower_takes_no_batch_into_the_room_that_is_kept_for_compaction,
                                        setup_small, teardown_backup),
        cmocka_unit_test_setup_teardown(a_full_node_is_relieved_although_the_leader_keeps_changing, setup_small,
                                        teardown_backup),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
