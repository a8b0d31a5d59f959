/* Three nodes with a large and a small disk each: a disk is enlarged, and replicas move between the two. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/control/control_internal.h"
#include "node/service/service_internal.h"
#include "node/shard/log_space.h"
#include "proto/kafka/messages/describe_log_dirs.h"
#include "proto/kafka/messages/metadata.h"
#include "proto/native/operate.pb-c.h"
#include "tests/unit/node/fixture/queue_calls.h"

#define MIB (UINT64_C(1) << 20)
#define LARGE "/mnt/large"
#define SMALL "/mnt/small" /* it takes 14.5 MiB, and moves up to 11.6 MiB */
#define BATCH_RECORDS 1000 /* a ninth of a MiB */
#define MOVER 2
#define ALL_NODES (1U << 1 | 1U << 2 | 1U << 3)
#define LIMIT_MS 120000
#define SECOND_NS UINT64_C(1000000000)

static int setup_disks(void **state)
{
    door_defaults(&d);
    d.shards = d.n_log_dirs = 2;
    d.log_max_is_auto = true;
    d.log_file_bytes = MIB / 4;
    d.plain_runs = true;
    d.log_reserve_bytes = 3 * MIB / 2;
    d.log_dirs[0] = (struct cluster_log_dir){.path = LARGE};
    d.log_dirs[1] = (struct cluster_log_dir){.path = SMALL};
    d.log_dir_sizes_bytes[0] = 100 * MIB;
    d.log_dir_sizes_bytes[1] = 17 * MIB; /* its limit is 16 MiB */
    door_open(&d, 3);
    admin = door_connect_admin(&d, 1);
    return 0;
}

static struct control *control_of(unsigned id)
{
    return service_control(node_service(d.nodes[id - 1].node));
}

static const struct metadata_partition *partition_of(unsigned id, const char *name)
{
    return control_partition(control_of(id), name, 0);
}

static bool has_arrived(void *name)
{
    return !partition_of(1, name)->moves && !partition_of(2, name)->moves && !partition_of(3, name)->moves;
}

static int ask_for_move(Cairn__Native__MoveReplicasRequest m, const char *name, const char *dir)
{
    m.topic = TEXT(name);
    m.dir = TEXT(dir);
    Cairn__Native__MoveReplicasResponse *r =
        ask_node(m.node, CALL_MOVE_REPLICAS, &m, &cairn__native__move_replicas_response__descriptor);
    int error = (int)r->moves[0]->error;
    cairn__native__move_replicas_response__free_unpacked(r, NULL);
    return error;
}

static int move(unsigned id, const char *name, const char *dir)
{
    Cairn__Native__MoveReplicasRequest m = CAIRN__NATIVE__MOVE_REPLICAS_REQUEST__INIT;

    m.node = id;
    return ask_for_move(m, name, dir);
}

/* A dry run that also gives the partition all three nodes. */
static int plan(const char *name)
{
    Cairn__Native__MoveReplicasRequest m = CAIRN__NATIVE__MOVE_REPLICAS_REQUEST__INIT;
    uint32_t nodes[] = {1, 2, 3};

    m.node = MOVER;
    m.nodes = nodes;
    m.n_nodes = 3;
    m.dry_run = true;
    return ask_for_move(m, name, SMALL);
}

static void create(const char *name, const char *dir, uint32_t batches)
{
    assert_int_equal(door_create_topic(&d, name, 1, 3, &topic), 0);
    for (unsigned id = 1; id <= d.n; id++) {
        assert_int_equal(move(id, name, dir), 0);
    }
    door_run(&d, 1000);
    assert_true(door_until(&d, has_arrived, TEXT(name), LIMIT_MS));
    door_run(&d, 20000); /* the preferred leader returns */
    for (uint32_t i = 0; i < batches; i++) {
        write_records(&topic, 0, BATCH_RECORDS);
    }
    door_run(&d, 1000);
}

static void throttle(const char *bytes_per_s)
{
    set_config("copy.unthrottled.bytes", "1024");
    set_config("copy.max.bytes.per.second", bytes_per_s);
}

static void begin_slow_move(const char *name)
{
    throttle("100000");
    assert_int_equal(move(MOVER, name, SMALL), 0);
    door_run(&d, 15000);
}

/* @nodes has a bit for each id. */
static void assert_in_sync(uint32_t nodes)
{
    Cairn__Native__DescribeTopicRequest describe = CAIRN__NATIVE__DESCRIBE_TOPIC_REQUEST__INIT;
    Cairn__Native__DrainNodeRequest drain = CAIRN__NATIVE__DRAIN_NODE_REQUEST__INIT;
    struct kafka_metadata_request_topic t = {.name = kafka_string("t")};
    struct kafka_metadata_request m = {.topics = &t, .topics_count = 1};
    struct kafka_metadata_response r;
    struct kafka_door k;

    describe.name = TEXT("t");
    for (unsigned id = 1; id <= d.n; id++) {
        uint32_t isr = 0;
        uint32_t in_sync = 0;

        kafka_door_open(&k, &d, id);
        kafka_door_ask(&k, KAFKA_API_METADATA, 9, &m, &r);
        for (int32_t i = 0; i < r.topics[0].partitions[0].isr_nodes_count; i++) {
            isr |= 1U << r.topics[0].partitions[0].isr_nodes[i];
        }
        kafka_door_close(&k);
        assert_int_equal(isr, nodes);
        Cairn__Native__DescribeTopicResponse *described =
            ask_node(id, CALL_DESCRIBE_TOPIC, &describe, &cairn__native__describe_topic_response__descriptor);
        for (size_t i = 0; i < described->topic->partitions[0]->kept->n_in_sync; i++) {
            in_sync |= 1U << described->topic->partitions[0]->kept->in_sync[i];
        }
        cairn__native__describe_topic_response__free_unpacked(described, NULL);
        assert_int_equal(in_sync, nodes);
    }
    drain.node = 1;
    Cairn__Native__DrainNodeResponse *drained =
        ask_node(1, CALL_DRAIN_NODE, &drain, &cairn__native__drain_node_response__descriptor);
    assert_int_equal(drained->stopping, nodes != ALL_NODES);
    cairn__native__drain_node_response__free_unpacked(drained, NULL);
}

/* What DescribeLogDirs has for t/0 in the directory of @shard. Its size is -1 if it is not listed. */
static struct kafka_describe_log_dirs_response_partition listed_in(unsigned shard)
{
    struct kafka_describe_log_dirs_response_partition found = {.partition_size = -1};
    struct kafka_describe_log_dirs_request_topic t = {kafka_string("t"), &(int32_t){0}, 1};
    struct kafka_describe_log_dirs_request m = {.topics = &t, .topics_count = 1};
    struct kafka_describe_log_dirs_response r;
    struct kafka_door k;

    kafka_door_open(&k, &d, MOVER);
    kafka_door_ask(&k, KAFKA_API_DESCRIBE_LOG_DIRS, 4, &m, &r);
    if (r.results[shard].topics_count > 0) {
        found = r.results[shard].topics[0].partitions[0];
    }
    kafka_door_close(&k);
    return found;
}

static void an_enlarged_disk_takes_records_without_a_restart(void **state)
{
    create("t", SMALL, 0);
    while (try_records(&topic, 0, BATCH_RECORDS) == 0) {
        door_run(&d, 50);
    }
    assert_true(has_finding("log_full", SMALL, "enlarge its file system, which needs no restart"));
    for (unsigned id = 1; id <= d.n; id++) {
        sim_node_set_dir_size(d.nodes[id - 1].machine, SMALL, 60 * MIB);
    }
    door_run(&d, 20000);
    for (unsigned i = 0; i < 150; i++) {
        write_records(&topic, 0, BATCH_RECORDS);
    }
    assert_false(has_finding("log_full", "", ""));
    door_run(&d, LOG_WAIT_REPORT_MS); /* producers have waited for the cleaner while the log filled up */
    assert_false(has_finding("log_filling", "", ""));
}

static uint64_t limit_of(unsigned shard)
{
    return log_space_budget(shards_at(control_of(MOVER)->shards, shard))->max_bytes;
}

static void an_enlarged_disk_gets_its_part_of_a_size_back_without_filling_the_other(void **state)
{
    create("t", LARGE, 190);
    door_kill(&d, MOVER);
    d.log_max_is_auto = false;
    d.log_max_bytes = 60 * MIB;
    door_start(&d, MOVER);
    door_run(&d, 5000);
    assert_int_equal(limit_of(0), 43 * MIB);
    sim_node_set_dir_size(d.nodes[MOVER - 1].machine, SMALL, 100 * MIB);
    door_run(&d, 5000);
    assert_in_range(limit_of(0), 32 * MIB, 39 * MIB);
    assert_int_equal(limit_of(1), 30 * MIB);
}

static void a_copy_is_a_future_replica_and_not_in_sync(void **state)
{
    const int64_t records = 45 * BATCH_RECORDS;

    create("t", LARGE, 45);
    int64_t bytes = listed_in(0).partition_size;
    set_config("moves.paused", "true");
    begin_slow_move("t");
    assert_true(!listed_in(0).is_future_key && listed_in(0).offset_lag == 0 && listed_in(0).partition_size == bytes);
    assert_true(listed_in(1).is_future_key && listed_in(1).offset_lag == records && listed_in(1).partition_size == 0);
    assert_in_sync(ALL_NODES);

    set_config("moves.paused", "false");
    door_run(&d, 15000);
    assert_true(!listed_in(0).is_future_key && listed_in(0).offset_lag == records && listed_in(0).partition_size == 0);
    assert_true(listed_in(1).is_future_key);
    assert_in_range(listed_in(1).offset_lag, 1, records - 1);
    assert_in_range(listed_in(1).partition_size, 1, bytes - 1);
    assert_in_sync(ALL_NODES & ~(1U << MOVER));

    throttle("100000000");
    assert_true(door_until(&d, has_arrived, TEXT("t"), LIMIT_MS));
    assert_int_equal(listed_in(0).partition_size, -1);
    assert_true(!listed_in(1).is_future_key && listed_in(1).offset_lag == 0 && listed_in(1).partition_size == bytes);
    assert_in_sync(ALL_NODES);
}

static void replaced(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    assert_int_equal(error, 0);
}

/* The metadata shows no move for it, so a node that starts meanwhile must hear of it from the leader. */
static void the_successor_of_a_damaged_replica_is_not_in_sync(void **state)
{
    static struct cluster_proposal proposal = {.done = replaced};

    create("t", LARGE, 45);
    throttle("100000");
    unsigned leader = door_leader(&d, &topic, 0);
    unsigned damaged = leader == MOVER ? 3 : MOVER;
    const struct metadata_partition *p = partition_of(1, "t");
    replace_propose(control_of(1), p->group, metadata_replica_on(p, damaged)->replica,
                    metadata_fsm_node(control_of(1)->metadata, damaged), &proposal);
    door_run(&d, 3000);
    door_kill(&d, damaged);
    door_start(&d, damaged);
    door_run(&d, 10000);
    assert_in_sync(ALL_NODES & ~(1U << damaged));
    door_run(&d, LIMIT_MS);
    assert_in_sync(ALL_NODES);
}

static void a_move_counts_the_room_for_compaction(void **state)
{
    set_config("log.cleaner.min.compaction.lag.ms", "3600000");
    create("t", LARGE, 86);
    assert_int_equal(plan("t"), 0);
    set_topic_config("t", "cleanup.policy", "compact");
    door_run(&d, 1000);
    assert_int_equal(plan("t"), ERR_NO_SPACE);
}

static void a_move_counts_copies_under_way_and_replicas_from_other_nodes(void **state)
{
    Cairn__Native__MoveReplicasRequest away = CAIRN__NATIVE__MOVE_REPLICAS_REQUEST__INIT;

    create("t", LARGE, 63);
    create("u", LARGE, 63);
    create("v", LARGE, 63);
    away.node = 1;
    away.nodes = &(uint32_t){1};
    away.n_nodes = 1;
    assert_int_equal(ask_for_move(away, "v", LARGE), 0);
    door_run(&d, 20000);
    assert_null(metadata_replica_on(partition_of(MOVER, "v"), MOVER));
    assert_true(plan("u") == 0 && plan("v") == 0);
    begin_slow_move("t");
    assert_int_equal(plan("u"), ERR_NO_SPACE);
    assert_int_equal(plan("v"), ERR_NO_SPACE);
}

/* The write may block the shard's loop, so its node is not asked. */
static void a_move_from_a_disk_that_hangs_names_that_cause(void **state)
{
    Cairn__Native__SurveyRequest m = CAIRN__NATIVE__SURVEY_REQUEST__INIT;

    create("t", SMALL, 9);
    assert_int_equal(move(MOVER, "t", LARGE), 0);
    sim_loop_stall_files(shard_env(shards_at(control_of(MOVER)->shards, 1)), sim_world_now(d.world) + (60 * SECOND_NS));
    door_run(&d, 20000);
    m.moving = true;
    Cairn__Native__SurveyResponse *r =
        ask_node(door_leader(&d, &topic, 0), CALL_SURVEY, &m, &cairn__native__survey_response__descriptor);
    assert_string_equal(r->partitions[0]->move, "disk_hangs");
    assert_string_equal(r->partitions[0]->why, "a disk of node 2 hangs: a write or read does not end");
    cairn__native__survey_response__free_unpacked(r, NULL);
    assert_true(door_until(&d, has_arrived, TEXT("t"), LIMIT_MS));
}

static void a_disk_that_hangs_is_no_target_and_is_not_called_full(void **state)
{
    Cairn__Native__MoveReplicasRequest two = CAIRN__NATIVE__MOVE_REPLICAS_REQUEST__INIT;

    create("u", LARGE, 0);
    create("t", SMALL, 0);
    two.node = 1;
    two.nodes = (uint32_t[]){1, MOVER};
    two.n_nodes = 2;
    assert_int_equal(ask_for_move(two, "t", SMALL), 0);
    create("v", SMALL, 0);
    sim_loop_stall_files(shard_env(shards_at(control_of(MOVER)->shards, 1)), sim_world_now(d.world) + (60 * SECOND_NS));
    write_records(&topic, 0, BATCH_RECORDS); /* a small write would block the shard's loop */
    door_run(&d, 3000);
    assert_int_equal(plan("u"), ERR_IO);
    assert_true(has_finding("at_risk", "a disk of node 2 hangs", "check the disk that hangs on node 2"));
    assert_false(has_finding("at_risk", "have room", ""));
}

static void a_full_follower_shows_its_lag_and_is_told_to_move_only_if_it_can(void **state)
{
    create("t", LARGE, 0);
    assert_int_equal(move(MOVER, "t", SMALL), 0);
    door_run(&d, 20000);
    for (unsigned i = 0; i < 250; i++) {
        write_records(&topic, 0, BATCH_RECORDS);
        door_run(&d, 50);
    }
    door_run(&d, 20000);
    int64_t lag = listed_in(1).offset_lag;
    assert_in_range(lag, BATCH_RECORDS, 200 * BATCH_RECORDS);
    write_records(&topic, 0, BATCH_RECORDS);
    door_run(&d, 1000);
    assert_int_equal(listed_in(1).offset_lag, lag + BATCH_RECORDS);
    assert_true(has_finding("at_risk", "", "free space on node 2"));
    assert_true(has_finding("log_full", SMALL, "cairn partition move t/0"));
    door_kill(&d, 3);
    door_run(&d, 10000);
    assert_true(has_finding("log_full", SMALL, "enlarge"));
    assert_false(has_finding("log_full", SMALL, "cairn partition move"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup_disks, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_enlarged_disk_takes_records_without_a_restart),
        TEST(an_enlarged_disk_gets_its_part_of_a_size_back_without_filling_the_other),
        TEST(a_copy_is_a_future_replica_and_not_in_sync),
        TEST(the_successor_of_a_damaged_replica_is_not_in_sync),
        TEST(a_move_counts_the_room_for_compaction),
        TEST(a_move_counts_copies_under_way_and_replicas_from_other_nodes),
        TEST(a_move_from_a_disk_that_hangs_names_that_cause),
        TEST(a_disk_that_hangs_is_no_target_and_is_not_called_full),
        TEST(a_full_follower_shows_its_lag_and_is_told_to_move_only_if_it_can),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
