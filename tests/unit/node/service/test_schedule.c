/* The schedule topic "s" and its target "t" on three simulated nodes. tests/sim has the races and the faults. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/service/service_view.h"
#include "node/shard/partition/partition_internal.h"
#include "node/shard/schedule/schedule_report.h"
#include "proto/native/operate.pb-c.h"
#include "proto/record/record_builder.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/queue_calls.h"

#define SETTLE_MS 10000
#define MINUTE_MS INT64_C(60000)

static struct uuid timers;

static const struct metadata_topic *named(const char *name)
{
    return metadata_fsm_topic_named(service_metadata(node_service(d.nodes[0].node)), name);
}

/* Creates a topic with one partition and at most two configs, or alters it if it exists. */
static int configure(const char *name, const char *key, const char *value, const char *key2, const char *value2)
{
    Cairn__Native__CreateTopicRequest create = CAIRN__NATIVE__CREATE_TOPIC_REQUEST__INIT;
    Cairn__Native__AlterTopicRequest alter = CAIRN__NATIVE__ALTER_TOPIC_REQUEST__INIT;
    Cairn__Native__KeyValue items[] = {CAIRN__NATIVE__KEY_VALUE__INIT, CAIRN__NATIVE__KEY_VALUE__INIT};
    Cairn__Native__KeyValue *configs[] = {&items[0], &items[1]};

    items[0].key = TEXT(key);
    items[0].value = TEXT(value);
    items[1].key = TEXT(key2);
    items[1].value = TEXT(value2);
    create.name = alter.name = TEXT(name);
    create.configs = alter.configs = configs;
    create.n_configs = alter.n_configs = key2 != NULL ? 2 : 1;
    create.partitions = 1;
    create.replication = 3;
    int rv = named(name) == NULL ? access_call(admin, CALL_CREATE_TOPIC, &create.base)
                                 : access_call(admin, CALL_ALTER_TOPIC, &alter.base);
    door_run(&d, 1000);
    return rv;
}

static int set_up(void **state)
{
    setup(state);
    assert_int_equal(configure("s", "schedule.target", "t", NULL, NULL), 0);
    timers = named("s")->id;
    return 0;
}

/* One batch with the keys [@first, @first + @n). @at NULL: they have no header. @value_size -1: tombstones. */
static int write_at(uint32_t first, uint32_t n, const char *at, int32_t value_size)
{
    static const uint8_t value[1 << 20];
    static uint8_t memory[2 << 20];
    struct record_header header = {(const uint8_t *)"deliver_at", (const uint8_t *)at, 10,
                                   at == NULL ? 0 : (int32_t)strlen(at)};
    struct door_conn *c = door_connect(&d, door_leader(&d, &timers, 0));
    struct record_builder b;
    uint8_t *batch;
    size_t size;

    record_builder_init(&b, memory, sizeof memory);
    for (uint32_t key = first; key < first + n; key++) {
        assert_int_equal(record_builder_append(&b, &key, sizeof key, value_size < 0 ? NULL : value, value_size, &header,
                                               at != NULL, sim_world_wall_ms(d.world)),
                         0);
    }
    assert_int_equal(record_builder_finish(&b, &RECORD_BATCH_PLAIN, NULL, &batch, &size), 0);
    int error = door_wait_produce(c, door_send_produce(c, &timers, 0, batch, size, 10000), 60000, NULL);
    door_disconnect(c);
    return error;
}

static int schedule(uint32_t first, uint32_t n, int64_t delay_ms)
{
    char at[32];

    (void)snprintf(at, sizeof at, "%lld", (long long)sim_world_wall_ms(d.world) + delay_ms);
    return write_at(first, n, at, 8);
}

static struct schedule_status status(void)
{
    struct schedule_status s;

    assert_int_equal(schedule_status(leader_partition(&timers), &s), 0);
    return s;
}

static void expect_after(int64_t ms, int64_t arrived, enum schedule_wait wait)
{
    door_run(&d, (uint64_t)ms);
    assert_int_equal(partition_fsm_high_watermark(leader_partition(&named("t")->id)->fsm), arrived);
    assert_int_equal(status().wait, wait);
}

static void undelete(const char *name)
{
    Cairn__Native__DeletedTopicsRequest m = CAIRN__NATIVE__DELETED_TOPICS_REQUEST__INIT;

    m.action = DELETED_TOPICS_UNDELETE;
    m.name = TEXT(name);
    assert_int_equal(access_call(admin, CALL_DELETED_TOPICS, &m.base), 0);
}

static void configs_that_would_break_a_schedule_are_refused(void **state)
{
    static const char *const refused[][5] = {
        {"new", "schedule.target", "missing"},
        {"new", "schedule.target", "s"},
        {"new", "schedule.target", "t", "cleanup.policy", "compact,delete"},
        {"new", "schedule.target", "t", "remote.storage.enable", "true"},
        {"s", "schedule.target", ""},
        {"s", "once.by", "key"},
        {"s", "once.partitioner", "crc32"},
        {"s", "errors.deadletterqueue.group.enable", "true"},
        {"t", "schedule.target", "s"},
        {"t", "schedule.paused", "true"},
        {"t", "once.by", "key", "once.partitioner", "crc32"},
    };

    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        const char *const *r = refused[i];
        assert_int_equal(configure(r[0], r[1], r[2], r[3], r[4]), ERR_INVALID_CONFIG);
    }
    assert_int_equal(configure("s", "schedule.target", "t", "cleanup.policy", ""), 0);
    assert_true(named("s")->rules.compacts && !named("s")->rules.deletes);
}

static void records_are_checked_when_they_are_scheduled(void **state)
{
    static const char *const refused[] = {
        NULL, "", "soon", "-5", "1700000000", "2024-01-01T00:00:00", "2100-01-01T00:00:00Z", "1700000000000000"};

    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        assert_int_equal(write_at(0, 1, refused[i], 8), ERR_INVALID_RECORD);
    }
    assert_int_equal(write_at(0, 1, "2020-01-01T00:00:00.5+02:00", 1000000), 0);
    expect_after(SETTLE_MS, 1, SCHEDULE_WAIT_NONE);

    assert_int_equal(configure("s", "schedule.paused", "true", NULL, NULL), 0);
    assert_int_equal(write_at(1, 1, "1000000000000", 5000), 0);
    assert_int_equal(configure("t", "max.message.bytes", "2000", NULL, NULL), 0);
    assert_int_equal(write_at(2, 1, "1000000000000", 5000), ERR_INVALID_RECORD);
    assert_int_equal(configure("t", "once.by", "header:id", "once.repeat", "refuse"), 0);
    assert_int_equal(schedule(2, 1, 0), ERR_INVALID_RECORD);
    expect_after(SETTLE_MS, 1, SCHEDULE_WAIT_PAUSED);
    assert_int_equal(configure("s", "schedule.paused", "false", NULL, NULL), 0);
    expect_after(SETTLE_MS, 2, SCHEDULE_WAIT_NONE); /* later rules do not reject an accepted record */
}

static void limit_memory(uint64_t bytes)
{
    for (unsigned i = 0; i < d.n; i++) {
        cluster_shards(node_cluster(d.nodes[i].node))->schedule_max_bytes = bytes;
    }
}

static void a_full_index_refuses_only_new_schedules(void **state)
{
    assert_int_equal(configure("s", "schedule.max.pending", "3000", NULL, NULL), 0);
    assert_int_equal(schedule(0, 3000, MINUTE_MS), 0);
    assert_int_equal(schedule(3000, 1, MINUTE_MS), ERR_QUEUE_FULL);
    assert_int_equal(write_at(0, 500, NULL, -1), 0);
    expect_after(SETTLE_MS, 0, SCHEDULE_WAIT_NONE);
    assert_int_equal(status().pending, 2500);

    limit_memory(50000);
    assert_int_equal(schedule(3000, 1, MINUTE_MS), ERR_QUEUE_FULL);
    unsigned leader = door_leader(&d, &timers, 0);
    door_kill(&d, leader);
    door_start(&d, leader);
    door_run(&d, 100);
    admin = door_connect_admin(&d, 1);
    limit_memory(50000);
    expect_after(SETTLE_MS, 0, SCHEDULE_WAIT_MEMORY); /* the successor has room for only a part of the index */
    assert_true(status().memory_full && status().index_bytes <= 50000);
    assert_int_equal(write_at(500, 500, NULL, -1), 0);
    expect_after(MINUTE_MS, 2000, SCHEDULE_WAIT_MEMORY);
    assert_int_equal(configure("s", "segment.ms", "1000", NULL, NULL), 0); /* a scan also meets the delivered records */
    expect_after(2 * MINUTE_MS, 2000, SCHEDULE_WAIT_NONE);
    assert_int_equal(schedule(3000, 1, MINUTE_MS), 0);
}

static void the_reported_memory_limit_is_the_one_that_refuses(void **state)
{
    struct schedule_report report;
    uint32_t n = 0;

    limit_memory(600000);
    for (; !status().memory_full; n += 1000) {
        assert_int_equal(schedule(n, 1000, 60 * MINUTE_MS), 0);
        door_run(&d, 1000);
    }
    assert_int_equal(schedule(n, 1, MINUTE_MS), ERR_QUEUE_FULL);
    schedule_report(leader_partition(&timers)->replica.shard, &report);
    schedule_report_free(&report);
    assert_int_equal(report.node_max_bytes, 400000);
    assert_true(report.node_bytes >= report.node_max_bytes);
}

static void deleted_topics_hold_deliveries_back(void **state)
{
    assert_int_equal(schedule(0, 3, SETTLE_MS), 0);
    assert_int_equal(door_delete_topic(&d, "s"), 0);
    door_run(&d, MINUTE_MS);
    assert_int_equal(partition_fsm_high_watermark(leader_partition(&topic)->fsm), 0);
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    undelete("s");
    door_run(&d, SETTLE_MS);
    assert_int_equal(status().wait, SCHEDULE_WAIT_TARGET_MISSING);
    undelete("t");
    expect_after(SETTLE_MS, 3, SCHEDULE_WAIT_NONE);
    assert_int_equal(status().delivered, 3);
}

static void delivered_records_and_their_tombstones_get_the_compression_of_their_topics(void **state)
{
    const uint32_t records = 200;

    assert_int_equal(configure("s", "compression.type", "zstd", NULL, NULL), 0);
    assert_int_equal(configure("t", "compression.type", "gzip", NULL, NULL), 0);
    assert_int_equal(schedule(0, records, 1000), 0);
    expect_after(SETTLE_MS, records, SCHEDULE_WAIT_NONE);
    assert_int_equal(codec_at(&topic, 0), CODEC_GZIP);
    assert_int_equal(partition_fsm_high_watermark(leader_partition(&timers)->fsm), 2 * records);
    assert_int_equal(codec_at(&timers, records), CODEC_ZSTD);
}

static void a_delivery_under_way_goes_to_a_new_target(void **state)
{
    for (int purges = 0; purges <= 1; purges++) {
        leader_partition(&named("t")->id)->settings.follow_goal = FOLLOW_GOAL_FENCE; /* it refuses the records */
        assert_int_equal(schedule(0, 3, 0), 0);
        door_run(&d, 1000);
        assert_true(status().moving && status().wait == SCHEDULE_WAIT_TARGET_REFUSES);
        assert_int_equal((purges ? door_purge_topic : door_delete_topic)(&d, "t"), 0);
        door_run(&d, SETTLE_MS);
        assert_int_equal(status().wait, SCHEDULE_WAIT_TARGET_MISSING);
        assert_int_equal(door_create_topic(&d, "t", 1, 3, &topic), 0);
        expect_after(SETTLE_MS, 3, SCHEDULE_WAIT_NONE);
    }
}

static void clocks_that_jump_ahead_deliver_nothing(void **state)
{
    assert_int_equal(schedule(0, 1, MINUTE_MS), 0);
    for (unsigned i = 0; i < d.n; i++) {
        sim_node_set_clock(d.nodes[i].machine, 120 * MINUTE_MS, 0);
    }
    expect_after(SETTLE_MS, 0, SCHEDULE_WAIT_CLOCKS);
    expect_after(MINUTE_MS, 1, SCHEDULE_WAIT_CLOCKS);
}

/* A batch for "t", in which only one record in the middle has a header of this @name, between two others. */
static void write_with_header(const char *name)
{
    const struct record_header headers[] = {{(const uint8_t *)"a", NULL, 1, -1},
                                            {(const uint8_t *)name, (const uint8_t *)"1", (int32_t)strlen(name), 1},
                                            {(const uint8_t *)"b", NULL, 1, -1}};
    struct door_conn *c = door_connect(&d, door_leader(&d, &topic, 0));
    struct record_builder b;
    uint8_t memory[1024];
    uint8_t *batch;
    size_t size;

    record_builder_init(&b, memory, sizeof memory);
    for (int i = 0; i < 5; i++) {
        assert_int_equal(record_builder_append(&b, "k", 1, "v", 1, headers, i == 2 ? 3 : 1, sim_world_wall_ms(d.world)),
                         0);
    }
    assert_int_equal(record_builder_finish(&b, &RECORD_BATCH_PLAIN, NULL, &batch, &size), 0);
    assert_int_equal(door_wait_produce(c, door_send_produce(c, &topic, 0, batch, size, 10000), 60000, NULL), 0);
    door_disconnect(c);
}

static void a_timer_in_an_ordinary_topic_is_reported(void **state)
{
    assert_int_equal(schedule(0, 1, 0), 0);
    expect_after(SETTLE_MS, 1, SCHEDULE_WAIT_NONE); /* neither a timer in its place nor its delivery counts */
    write_with_header("deliver_as");
    write_with_header("deliver_at_least");
    assert_false(has_finding("schedule_topic_missing", "", ""));
    write_with_header("deliver_at");
    assert_true(has_finding("schedule_topic_missing", "Topic \"t\"", ""));
    door_run(&d, 10 * MINUTE_MS);
    assert_true(has_finding("schedule_topic_missing", "Topic \"t\"", ""));
    assert_int_equal(door_purge_topic(&d, "t"), 0);
    door_run(&d, 1000);
    assert_false(has_finding("schedule_topic_missing", "", ""));
}

static void the_reason_for_a_refusal_is_reported(void **state)
{
    assert_int_equal(configure("s", "schedule.max.pending", "2", NULL, NULL), 0);
    assert_int_equal(schedule(0, 1, 60 * MINUTE_MS), 0);
    assert_false(has_finding("schedule_records_refused", "", ""));
    assert_int_equal(write_at(0, 1, "1700000000", 8), ERR_INVALID_RECORD);
    assert_true(has_finding("schedule_records_refused", "not seconds", ""));
    assert_false(has_finding("schedule_records_refused", "1700000000", "")); /* each node would report its own value */
    assert_int_equal(schedule(1, 2, MINUTE_MS), ERR_QUEUE_FULL);
    assert_true(has_finding("schedule_records_refused", "schedule.max.pending is 2", ""));
    door_run(&d, 6 * MINUTE_MS);
    assert_false(has_finding("schedule_records_refused", "", ""));
}

static void a_target_with_another_partitioner_is_reported(void **state)
{
    assert_false(has_finding("schedule_partitioner_differs", "", ""));
    assert_int_equal(configure("t", "once.partitioner", "crc32", NULL, NULL), 0);
    assert_true(has_finding("schedule_partitioner_differs", "\"s\"", "alter t --config once.partitioner=murmur2"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(configs_that_would_break_a_schedule_are_refused, set_up, teardown),
        cmocka_unit_test_setup_teardown(records_are_checked_when_they_are_scheduled, set_up, teardown),
        cmocka_unit_test_setup_teardown(a_full_index_refuses_only_new_schedules, set_up, teardown),
        cmocka_unit_test_setup_teardown(the_reported_memory_limit_is_the_one_that_refuses, set_up, teardown),
        cmocka_unit_test_setup_teardown(deleted_topics_hold_deliveries_back, set_up, teardown),
        cmocka_unit_test_setup_teardown(delivered_records_and_their_tombstones_get_the_compression_of_their_topics,
                                        set_up, teardown),
        cmocka_unit_test_setup_teardown(a_delivery_under_way_goes_to_a_new_target, set_up, teardown),
        cmocka_unit_test_setup_teardown(clocks_that_jump_ahead_deliver_nothing, set_up, teardown),
        cmocka_unit_test_setup_teardown(a_timer_in_an_ordinary_topic_is_reported, set_up, teardown),
        cmocka_unit_test_setup_teardown(the_reason_for_a_refusal_is_reported, set_up, teardown),
        cmocka_unit_test_setup_teardown(a_target_with_another_partitioner_is_reported, set_up, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
