/* Retention waits for the groups in retention.hold.groups, up to retention.hold.max.bytes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/service/consumer/service_group.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/queue_calls.h"

#define ROUNDS_MS 12000 /* the leader has asked the coordinators twice */

static int64_t log_start(void)
{
    return partition_fsm_log_start(partition_state(leader_partition(&topic)));
}

static int64_t log_start_later(void)
{
    door_run(&d, ROUNDS_MS);
    return log_start();
}

/* Each is a batch of a little more than 10,000 bytes. */
static void write_large(uint32_t records)
{
    struct door_conn *c = door_connect(&d, door_leader(&d, &topic, 0));

    for (uint32_t i = 0; i < records; i++) {
        assert_int_equal(door_produce(c, &topic, 0, 10000), 0);
    }
    door_disconnect(c);
}

static void commit_at(unsigned node, const char *group, int64_t offset)
{
    Cairn__Native__CommitOffsetsRequest m = CAIRN__NATIVE__COMMIT_OFFSETS_REQUEST__INIT;
    Cairn__Native__CommitOffset part = CAIRN__NATIVE__COMMIT_OFFSET__INIT;
    Cairn__Native__CommitOffset *parts = &part;
    struct door_conn *c = door_connect(&d, node);

    part.topic_id = (ProtobufCBinaryData){sizeof topic.bytes, topic.bytes};
    part.offset = offset;
    m.group = TEXT(group);
    m.generation = -1;
    m.offsets = &parts;
    m.n_offsets = 1;
    assert_int_equal(access_call(c, CALL_COMMIT_OFFSETS, &m.base), 0);
    door_disconnect(c);
}

static void commit(const char *group, int64_t offset)
{
    commit_at(coordinator_of(group), group, offset);
}

static bool loss_is_due(const char *group)
{
    Cairn__Native__GroupLagRequest m = CAIRN__NATIVE__GROUP_LAG_REQUEST__INIT;
    Cairn__Native__GroupLagResponse *r;
    char *name = TEXT(group);
    bool due;

    m.groups = &name;
    m.n_groups = 1;
    r = ask_node(coordinator_of(group), CALL_GROUP_LAG, &m, &cairn__native__group_lag_response__descriptor);
    due = r->groups[0]->partitions[0]->status->loss_in_ms == 0;
    cairn__native__group_lag_response__free_unpacked(r, NULL);
    return due;
}

static void old_records_wait_for_the_slowest_group(void **state)
{
    set_topic_config("t", "retention.hold.groups", ",a, b,");
    set_topic_config("t", "retention.ms", "1");
    write_large(20);
    commit("a", 15);
    commit("other", 1);
    assert_int_equal(log_start_later(), 0); /* b has not begun */
    assert_false(loss_is_due("a"));
    assert_true(loss_is_due("other"));
    commit("b", 7);
    assert_int_equal(log_start_later(), 7);
    commit("a", 9); /* a reset */
    commit("b", 20);
    assert_int_equal(log_start_later(), 9);
    assert_false(has_finding("retention_hold_nearly_full", "", ""));
    set_topic_config("t", "retention.hold.groups", "");
    assert_int_equal(log_start(), 20);
}

static void the_bound_is_announced_and_then_enforced(void **state)
{
    set_topic_config("t", "retention.hold.groups", "a,slow");
    set_topic_config("t", "retention.hold.max.bytes", "100000");
    set_topic_config("t", "retention.bytes", "50000");
    write_large(14); /* retention keeps 5 */
    commit("a", 14);
    commit("slow", 0);
    assert_int_equal(log_start_later(), 0);
    assert_true(has_finding("retention_hold_nearly_full", "group \"slow\"", "retention.hold.max.bytes=200000"));
    assert_false(has_finding("retention_hold_full", "", ""));
    write_large(16);
    commit("a", 30);
    assert_int_equal(log_start_later(), 15);
    assert_true(has_finding("retention_hold_full", "group \"slow\"", ""));
    commit("slow", 30);
    assert_int_equal(log_start_later(), 25); /* no more than retention deletes */
    assert_false(has_finding("retention_hold_full", "", ""));
}

/* Each node dies once, so the leader does and the coordinator does. Then all do. */
static void no_failover_deletes_unread_records(void **state)
{
    int64_t committed = 3;

    set_topic_config("t", "retention.hold.groups", "g");
    set_topic_config("t", "retention.ms", "1");
    write_large(20);
    commit("g", committed);
    for (unsigned id = 1; id <= d.n; id++) {
        struct service *survivor = node_service(d.nodes[id % d.n].node);
        door_kill(&d, id);
        assert_int_equal(log_start_later(), committed);
        committed += 2;
        commit_at(service_coordinator_of(survivor, "g"), "g", committed);
        door_start(&d, id);
        assert_int_equal(log_start_later(), committed);
    }
    for (unsigned id = 1; id <= d.n; id++) {
        door_kill(&d, id);
    }
    for (unsigned id = 1; id <= d.n; id++) {
        door_start(&d, id);
    }
    assert_int_equal(log_start_later(), committed);
}

/* The partition has one replica, so it goes on while the coordinators have no majority. */
static void without_a_coordinator_only_the_bound_deletes(void **state)
{
    struct partition *p;
    unsigned leader;

    assert_int_equal(door_create_topic(&d, "alone", 1, 1, &topic), 0);
    set_topic_config("alone", "retention.hold.groups", "g");
    set_topic_config("alone", "retention.hold.max.bytes", "2000000");
    set_topic_config("alone", "retention.bytes", "0");
    commit("g", 0);
    leader = door_leader(&d, &topic, 0);
    p = leader_partition(&topic);
    door_kill(&d, leader % 3 + 1);
    door_kill(&d, (leader + 1) % 3 + 1);
    door_run(&d, ROUNDS_MS);
    write_large(190); /* growth makes retention check at once */
    assert_int_equal(partition_fsm_log_start(partition_state(p)), 0);
    write_large(150);
    assert_in_range(partition_fsm_log_start(partition_state(p)), 1, 340 - 198);

    assert_false(has_finding("job_failing", "", ""));
    door_run(&d, 90000);
    assert_true(has_finding("job_failing", "retention_hold", ""));
    assert_true(has_finding("job_failing", "group \"g\"", ""));
}

static void a_share_group_holds_what_it_has_not_acknowledged(void **state)
{
    static struct member m;

    set_config("group.g.share.auto.offset.reset", "earliest");
    set_topic_config("t", "retention.hold.groups", "g");
    set_topic_config("t", "retention.ms", "1");
    write_large(120); /* a small backlog would come in one poll */
    assert_int_equal(log_start_later(), 0);
    assert_int_not_equal(coordinator_of("g"), 0); /* as a real member does first */
    member_open(&m, "g", 0);
    assert_int_not_equal(member_poll(&m), 0);
    assert_int_not_equal(member_poll(&m), 0);
    assert_int_not_equal(m.held[0], 0);
    assert_int_equal(log_start_later(), m.held[0]);
    member_close(&m);
}

static int setup_small_log(void **state)
{
    door_defaults(&d);
    d.log_max_bytes = 8 << 20;
    door_open(&d, 1);
    assert_int_equal(door_create_topic(&d, "t", 1, 1, &topic), 0);
    admin = door_connect_admin(&d, 1);
    return 0;
}

/* I8 */
static void a_group_can_free_the_log_that_it_has_filled(void **state)
{
    struct door_conn *c = door_connect(&d, door_leader(&d, &topic, 0));
    int64_t written = 0;
    int error = 0;

    set_topic_config("t", "retention.hold.groups", "g");
    set_topic_config("t", "retention.ms", "1");
    commit("g", 0);
    while (error == 0 && written < 1000) {
        error = door_produce(c, &topic, 0, 50000);
        written += error == 0;
    }
    assert_int_equal(error, ERR_NO_SPACE);
    assert_int_equal(log_start_later(), 0);
    commit("g", written);
    assert_int_equal(log_start_later(), written);
    door_run(&d, ROUNDS_MS);
    assert_int_equal(door_produce(c, &topic, 0, 50000), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(old_records_wait_for_the_slowest_group),
        TEST(the_bound_is_announced_and_then_enforced),
        TEST(no_failover_deletes_unread_records),
        TEST(without_a_coordinator_only_the_bound_deletes),
        TEST(a_share_group_holds_what_it_has_not_acknowledged),
        cmocka_unit_test_setup_teardown(a_group_can_free_the_log_that_it_has_filled, setup_small_log, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
