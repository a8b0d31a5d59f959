/* What may take a log close to log.max.bytes, or beyond it. */
#include "raft/group/internal.h"
#include "raft/wal/wal_internal.h"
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

static void pause_cleaner(struct env *env, void *ms)
{
    env_timer_start(env, &shard_wal(shard_of_node(1, 0))->carry.pause, *(uint64_t *)ms);
}

/* One node, in whose files half of the records are dead. */
static int setup_half_dead(void **state)
{
    struct uuid dying;

    small_logs(1);
    d.shards = 1;
    start_nodes(1);
    assert_int_equal(door_create_topic(&d, "t", 1, 1, &topic), 0);
    assert_int_equal(door_create_topic(&d, "dying", 1, 1, &dying), 0);
    struct door_conn *c = door_connect(&d, door_leader(&d, &dying, 0));
    while (fill_percent(1) < 70) {
        assert_int_equal(try_batch(0), 0);
        assert_int_equal(door_produce(c, &dying, 0, VALUE_BYTES), 0);
    }
    assert_int_equal(door_purge_topic(&d, "dying"), 0);
    door_run(&d, 5000);
    return 0;
}

static void a_producer_waits_ten_seconds_for_a_cleaner_that_frees_nothing(void **state)
{
    struct door_conn *c = door_connect(&d, 1);
    uint8_t batch[VALUE_BYTES + 200];
    uint64_t sent_ns = 0;
    int error = 0;

    assert_true(sim_node_call(d.nodes[0].machine, pause_cleaner, &(uint64_t){LIMIT_MS}));
    while (error == 0) {
        size_t size = door_batch(batch, sizeof batch, -1, 0, 0, VALUE_BYTES, sim_world_wall_ms(d.world));
        sent_ns = sim_world_now(d.world);
        error = door_wait_produce(c, door_send_produce(c, &topic, 0, batch, size, 30000), 30000, NULL);
    }
    assert_int_equal(error, ERR_NO_SPACE);
    assert_in_range((sim_world_now(d.world) - sent_ns) / SIM_MS, 9900, 11100);
    assert_true(sim_node_call(d.nodes[0].machine, pause_cleaner, &(uint64_t){0}));
    door_run(&d, 2000);
    assert_int_equal(try_batch(0), 0);
}

static void ask_for_much_room(struct env *env, void *error)
{
    *(int *)error = wal_room(shard_wal(shard_of_node(1, 0)), WAL_FOR_BULK, LOG_BYTES / 3);
}

/* The log is not short of space, so only the writer gives the cleaner a reason. oracle_space.c limits the wait. */
static void a_large_writer_makes_the_cleaner_work(void **state)
{
    int error = ERR_BUSY;
    unsigned asked = 0;

    for (; error == ERR_BUSY; asked++) {
        assert_true(asked < 100);
        assert_true(sim_node_call(d.nodes[0].machine, ask_for_much_room, &error));
        door_run(&d, 500);
    }
    assert_int_equal(error, 0);
    assert_true(asked > 1);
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
        cmocka_unit_test_setup_teardown(a_producer_waits_ten_seconds_for_a_cleaner_that_frees_nothing, setup_half_dead,
                                        teardown_backup),
        cmocka_unit_test_setup_teardown(a_large_writer_makes_the_cleaner_work, setup_half_dead, teardown_backup),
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
