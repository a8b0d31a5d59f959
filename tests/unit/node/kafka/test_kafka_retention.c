/* Old records are deleted by the rules of their topic, and nothing else is. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/shard/partition/partition_internal.h"
#include "raft/wal/wal.h"
#include "tests/unit/node/fixture/kafka_calls.h"

#define HOUR_MS 3600000
#define CHECKED_MS (2 * SHARD_RETENTION_CHECK_MS) /* by then each partition was checked */
#define DELAYED_MS (SHARD_RETENTION_CHECK_MS + SHARD_RETENTION_CHECK_MS / 8) /* by then a lower limit applies */

static int64_t now_ms(void)
{
    return sim_world_wall_ms(d.world);
}

static int64_t log_start(void)
{
    return list_offset(NEWEST, 0, -2).offset;
}

/* How many entries the partition's log has. */
static uint64_t log_last(void)
{
    struct shards *shards = cluster_shards(node_cluster(d.nodes[0].node));
    const struct metadata_topic *t = metadata_fsm_topic(cluster_metadata(node_cluster(d.nodes[0].node)), &topic);
    struct group_info info;

    group_info(partition_group(partition_find(shards_of_group(shards, t->partitions[0].group), t->partitions[0].group)),
               &info);
    return info.last;
}

static void records_go_by_age_and_the_limit_can_change(void **state)
{
    assert_int_equal(set_config("retention.ms", "7200000", SET), 0);
    for (int64_t i = 0; i < 4; i++) {
        assert_int_equal(produce_one(0, 100, now_ms()), i);
        door_run(&d, HOUR_MS);
    }
    assert_int_equal(log_start(), 2);
    assert_int_equal(fetch(&(struct fetch){.offset = 1, .leader_epoch = -1}).error_code,
                     KAFKA_ERROR_OFFSET_OUT_OF_RANGE);
    assert_int_equal(fetch(&(struct fetch){.offset = 2, .leader_epoch = -1}).error_code, 0);
    assert_int_equal(set_config("retention.ms", "-1", SET), 0);
    door_run(&d, 3 * HOUR_MS);
    assert_int_equal(log_start(), 2);
    assert_int_equal(set_config("retention.ms", "7200000", SET), 0);
    door_run(&d, DELAYED_MS);
    assert_int_equal(log_start(), 4);
    assert_int_equal(produce_one(0, 100, now_ms()), 4);
}

static void the_oldest_records_go_by_size(void **state)
{
    assert_int_equal(set_config("retention.ms", "-1", SET), 0);
    for (int i = 0; i < 20; i++) {
        produce_one(0, 1000, 1000);
    }
    door_run(&d, CHECKED_MS);
    assert_int_equal(log_start(), 0);
    assert_int_equal(set_config("retention.bytes", "5000", SET), 0);
    door_run(&d, DELAYED_MS);
    assert_int_equal(log_start(), 15); /* five have 5,000 bytes and their headers */
    assert_int_equal(set_config("cleanup.policy", "compact", SET), 0);
    assert_int_equal(set_config("retention.bytes", "0", SET), 0);
    door_run(&d, CHECKED_MS);
    assert_int_equal(log_start(), 15); /* such a topic keeps its records */
    assert_int_equal(set_config("cleanup.policy", "", SET), 0);
    door_run(&d, CHECKED_MS);
    assert_int_equal(log_start(), 15); /* ... and so does one without a policy */
}

/* A partition that grows quickly is not left alone until the next check. */
static void a_partition_that_outgrows_its_size_is_cut_at_once(void **state)
{
    assert_int_equal(set_config("retention.bytes", "100000", SET), 0);
    door_run(&d, DELAYED_MS);
    for (int i = 0; i < 1500; i++) {
        produce_one(0, 3000, now_ms());
    }
    assert_in_range(log_start(), 1500 - (100000 + 1100000) / 3000, 1500 - 100000 / 3100);
}

static void a_partition_that_grows_quickly_loses_its_old_records_at_once(void **state)
{
    assert_int_equal(set_config("retention.ms", "1", SET), 0);
    door_run(&d, DELAYED_MS);
    for (int i = 0; i < 1500; i++) {
        produce_one(0, 3000, now_ms());
    }
    assert_in_range(log_start(), 1500 - 1200000 / 3000, 1500);
}

static void an_idle_partition_writes_nothing(void **state)
{
    uint64_t last;

    assert_int_equal(set_config("retention.ms", "60000", SET), 0);
    produce_one(0, 100, now_ms());
    door_run(&d, CHECKED_MS);
    assert_int_equal(log_start(), 1);
    last = log_last();
    door_run(&d, 10 * HOUR_MS);
    assert_int_equal(log_last(), last);
}

/* Somebody sets the clock wrong: there is a day to notice it. */
static void a_clock_that_jumps_deletes_nothing_for_a_day(void **state)
{
    assert_int_equal(set_config("retention.ms", "172800000", SET), 0); /* two days */
    produce_one(0, 100, now_ms());
    door_run(&d, CHECKED_MS);
    sim_node_set_clock(d.nodes[0].machine, 24 * HOUR_MS, 0);
    door_run(&d, 12 * HOUR_MS);
    sim_node_set_clock(d.nodes[0].machine, 30ll * 24 * HOUR_MS, 0); /* even further */
    door_run(&d, 23 * HOUR_MS);
    assert_int_equal(log_start(), 0);
    sim_node_set_clock(d.nodes[0].machine, 0, 0);
    door_run(&d, 11 * HOUR_MS);
    assert_int_equal(log_start(), 0);
    door_run(&d, 3 * HOUR_MS);
    assert_int_equal(log_start(), 1);
    produce_one(0, 100, now_ms()); /* it arrives at the time of the earlier jump, as entries never go back in time */
    sim_node_set_clock(d.nodes[0].machine, 60ll * 24 * HOUR_MS, 0);
    door_run(&d, 25 * HOUR_MS);
    assert_int_equal(log_start(), 2); /* nobody has corrected it, so it is right */
}

/* The two shards share 2 GiB, and their files have 4 MiB. */
static void a_log_that_grows_is_full_at_some_time(void **state)
{
    struct shards *shards = cluster_shards(node_cluster(d.nodes[0].node));
    const struct metadata_topic *t = metadata_fsm_topic(cluster_metadata(node_cluster(d.nodes[0].node)), &topic);
    struct shard *shard = shards_of_group(shards, t->partitions[0].group);
    struct wal_space space;

    door_run(&d, HOUR_MS);
    wal_space(shard->wal, &space);
    assert_int_equal(log_space_full_in_s(shard, &space), LOG_FULL_IN_MAX_S);
    for (int i = 0; i < 8000; i++) { /* each takes two pages of the log: 64 MB in two hours */
        produce_one(0, 3000, now_ms());
    }
    door_run(&d, HOUR_MS);
    wal_space(shard->wal, &space);
    assert_in_range(log_space_full_in_s(shard, &space), 2 * 3600 * (2000 / 90), 2 * 3600 * (2000 / 30));
}

static void a_log_that_retention_keeps_level_is_never_full(void **state)
{
    struct shards *shards = cluster_shards(node_cluster(d.nodes[0].node));
    const struct metadata_topic *t = metadata_fsm_topic(cluster_metadata(node_cluster(d.nodes[0].node)), &topic);
    struct shard *shard = shards_of_group(shards, t->partitions[0].group);
    struct wal_space space;

    assert_int_equal(set_config("retention.bytes", "20000000", SET), 0);
    door_run(&d, DELAYED_MS);
    for (int minute = 0; minute < 20; minute++) {
        for (int i = 0; i < 2500; i++) {
            produce_one(0, 3000, now_ms());
        }
        door_run(&d, 60000);
    }
    wal_space(shard->wal, &space);
    assert_true(space.used_bytes > space.limit_bytes / 50);
    assert_int_equal(log_space_full_in_s(shard, &space), LOG_FULL_IN_MAX_S);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(records_go_by_age_and_the_limit_can_change, setup, teardown),
        cmocka_unit_test_setup_teardown(the_oldest_records_go_by_size, setup, teardown),
        cmocka_unit_test_setup_teardown(a_partition_that_outgrows_its_size_is_cut_at_once, setup, teardown),
        cmocka_unit_test_setup_teardown(a_partition_that_grows_quickly_loses_its_old_records_at_once, setup, teardown),
        cmocka_unit_test_setup_teardown(a_log_that_grows_is_full_at_some_time, setup, teardown),
        cmocka_unit_test_setup_teardown(a_log_that_retention_keeps_level_is_never_full, setup, teardown),
    };
    const struct CMUnitTest days[] = {
        cmocka_unit_test_setup_teardown(an_idle_partition_writes_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(a_clock_that_jumps_deletes_nothing_for_a_day, setup, teardown),
    };

    if (argc > 1 && strcmp(argv[1], "days") == 0) { /* long simulations */
        return cmocka_run_group_tests(days, NULL, NULL);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
