/* Partitions that are added with --keep-order serve no records until the groups have finished the old ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "node/fsm/cluster_features.h"
#include "node/service/consumer/service_group.h"
#include "node/service/hold/held_partitions.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/native/merge.h"
#include "tests/sim/world/kill.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/queue_calls.h"

#define WAIT_MS 5000
#define MANY_GROUPS 1010
#define SETTLE_MS 20000 /* the wait is over, and a hold that could end has ended */

static unsigned live_node(void)
{
    return d.nodes[0].node != NULL ? 1 : 2;
}

static struct service *live_service(void)
{
    return node_service(d.nodes[live_node() - 1].node);
}

static const struct metadata_topic *known_topic(void)
{
    return metadata_fsm_topic(service_metadata(live_service()), &topic);
}

static bool is_held(void)
{
    return known_topic()->hold != NULL;
}

static bool is_held_later(void)
{
    door_run(&d, SETTLE_MS);
    return is_held();
}

static int call_at(unsigned node, uint16_t call, const void *request)
{
    struct door_conn *c = door_connect(&d, node);
    int status = access_call(c, call, request);

    door_disconnect(c);
    return status;
}

static void commit(const char *group, uint32_t partition, int64_t offset)
{
    Cairn__Native__CommitOffsetsRequest m = CAIRN__NATIVE__COMMIT_OFFSETS_REQUEST__INIT;
    Cairn__Native__CommitOffset part = CAIRN__NATIVE__COMMIT_OFFSET__INIT;
    unsigned node = service_coordinator_of(live_service(), group);

    part.topic_id = (ProtobufCBinaryData){sizeof topic.bytes, topic.bytes};
    part.partition = partition;
    part.offset = offset;
    m.group = TEXT(group);
    m.generation = -1;
    m.offsets = &(Cairn__Native__CommitOffset *){&part};
    m.n_offsets = 1;
    assert_int_equal(call_at(node != 0 ? node : coordinator_of(group), CALL_COMMIT_OFFSETS, &m), 0);
}

static void join(const char *group, const char *name, bool share)
{
    Cairn__Native__ConsumerHeartbeatRequest m = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;

    m.group = TEXT(group);
    m.member = TEXT("m");
    m.topics = &(char *){TEXT(name)};
    m.n_topics = 1;
    m.rebalance_timeout_ms = 1000;
    m.share = share;
    assert_int_equal(call_at(coordinator_of(group), CALL_CONSUMER_HEARTBEAT, &m), 0);
}

/* @group NULL: the default ones. Valid until the next call. */
static Cairn__Native__AddHeldPartitionsRequest *addition(uint32_t partitions, const char *group)
{
    static Cairn__Native__AddHeldPartitionsRequest m;
    static char *name;

    cairn__native__add_held_partitions_request__init(&m);
    name = TEXT(group);
    m.name = TEXT("t");
    m.partitions = partitions;
    m.producer_wait_ms = WAIT_MS;
    m.groups = &name;
    m.n_groups = group != NULL;
    return &m;
}

static void add(uint32_t partitions, const char *group)
{
    assert_int_equal(call_at(live_node(), CALL_ADD_HELD_PARTITIONS, addition(partitions, group)), 0);
}

static void expect_refusal(const Cairn__Native__AddHeldPartitionsRequest *m, int error, const char *text)
{
    struct door_answer *a = door_wait(admin, door_send(admin, CALL_ADD_HELD_PARTITIONS, &m->base, NULL, 0), SETTLE_MS);

    assert_non_null(a);
    assert_int_equal(a->header.status, error);
    assert_non_null(memmem(a->message, a->header.message_length, text, strlen(text)));
    door_answer_free(a);
}

static void release(void)
{
    Cairn__Native__ReleasePartitionsRequest m = CAIRN__NATIVE__RELEASE_PARTITIONS_REQUEST__INIT;

    m.name = TEXT("t");
    assert_int_equal(call_at(live_node(), CALL_RELEASE_PARTITIONS, &m), 0);
}

static bool serves(uint32_t partition)
{
    struct door_conn *c = door_connect(&d, door_leader(&d, &topic, partition));
    uint32_t fetch = door_send_fetch(c, &topic, &(struct door_fetch){.partition = partition, .max_wait_ms = 100});
    int64_t end;
    size_t bytes;

    assert_int_equal(door_wait_fetch(c, fetch, SETTLE_MS, &bytes, &end), 0);
    assert_true(end > 0); /* the lag is reported truthfully */
    door_disconnect(c);
    return bytes > 0;
}

static void expect_described(unsigned node, const char *waits_for)
{
    Cairn__Native__DescribeTopicRequest m = CAIRN__NATIVE__DESCRIBE_TOPIC_REQUEST__INIT;

    m.name = TEXT("t");
    Cairn__Native__DescribeTopicResponse *r =
        ask_node(node, CALL_DESCRIBE_TOPIC, &m, &cairn__native__describe_topic_response__descriptor);
    assert_non_null(r->topic->hold);
    assert_non_null(strstr(r->topic->hold->waits_for, waits_for));
    message_free(r);
}

/* It never asks for the new count, so a hold takes its whole wait. */
static void connect_idle_producer(void)
{
    struct door_conn *c = door_connect(&d, door_leader(&d, &topic, 0));
    Cairn__Native__MetadataRequest m = CAIRN__NATIVE__METADATA_REQUEST__INIT;

    m.topics = &(char *){TEXT("t")};
    m.n_topics = 1;
    m.written_topics = m.topics;
    m.n_written_topics = 1;
    assert_int_equal(access_call(c, CALL_METADATA, &m.base), 0);
}

/* The group "g" has 3 of 10 records left, and the new partition 1 has 5. */
static void begin_hold(void)
{
    connect_idle_producer();
    write_records(&topic, 0, 10);
    commit("g", 0, 7);
    add(2, "g");
    write_records(&topic, 1, 5);
}

static void the_hold_ends_when_the_group_has_what_came_during_the_wait(void **state)
{
    begin_hold();
    commit("g", 0, 10);
    door_run(&d, WAIT_MS - 1000);
    expect_described(2, "the producers to switch");
    write_records(&topic, 0, 2);
    assert_true(is_held_later());
    assert_true(serves(0));
    assert_false(serves(1));
    for (unsigned id = 1; id <= d.n; id++) {
        expect_described(id, "group \"g\" to finish 2 records");
    }
    write_records(&topic, 0, 50); /* some of these keys have moved */
    assert_true(is_held_later());
    expect_described(1, "group \"g\" to finish 52 records");

    struct door_conn *c = door_connect(&d, door_leader(&d, &topic, 0));
    uint8_t keyless[256];
    size_t size = door_batch(keyless, sizeof keyless, -1, 0, 0, 10, 1);
    assert_int_equal(door_wait_produce(c, door_send_produce(c, &topic, 0, keyless, size, 10000), 2000, NULL), 0);
    door_run(&d, 2000); /* that one came too late to count */

    c = door_connect(&d, door_leader(&d, &topic, 1));
    uint32_t poll =
        door_send_fetch(c, &topic, &(struct door_fetch){.partition = 1, .max_wait_ms = 25000, .min_bytes = 1});
    int64_t end;
    size_t bytes;
    commit("g", 0, 62);
    assert_int_equal(door_wait_fetch(c, poll, 2000, &bytes, &end), 0);
    assert_true(bytes > 0);
    assert_false(is_held_later());
    assert_false(has_finding("partitions_held", "", ""));
}

static void impossible_additions_are_refused(void **state)
{
    Cairn__Native__CreatePartitionsRequest plain = CAIRN__NATIVE__CREATE_PARTITIONS_REQUEST__INIT;

    plain.name = TEXT("t");
    plain.partitions = 3;
    assert_int_equal(call_at(1, CALL_CREATE_PARTITIONS, &plain), 0);
    assert_false(is_held());
    expect_refusal(addition(4, NULL), ERR_INVALID_PARTITIONS, "a multiple of 3, such as 6");
    expect_refusal(addition(8, NULL), ERR_INVALID_PARTITIONS, "such as 6 or 9");
    expect_refusal(addition(6, "typo"), ERR_GROUP_NOT_FOUND, "\"typo\"");
    Cairn__Native__AddHeldPartitionsRequest *m = addition(6, NULL);
    m->producer_wait_ms = 0;
    expect_refusal(m, ERR_INVALID, "producer wait");
    set_topic_config("t", "retention.ms", "5000");
    expect_refusal(addition(6, NULL), ERR_INVALID_PARTITIONS, "retention.ms");
    set_topic_config("t", "cleanup.policy", "compact");
    expect_refusal(addition(6, NULL), ERR_INVALID_PARTITIONS, "compacted");
    set_topic_config("t", "cleanup.policy", "");
    set_topic_config("t", "retention.ms", "");
    assert_int_equal(known_topic()->n_partitions, 3);

    add(6, NULL);
    expect_refusal(addition(12, NULL), ERR_INVALID_PARTITIONS, "still held");
    plain.partitions = 7;
    assert_int_equal(call_at(1, CALL_CREATE_PARTITIONS, &plain), ERR_INVALID_PARTITIONS);
    assert_false(is_held_later());
    assert_int_equal(call_at(1, CALL_CREATE_PARTITIONS, &plain), 0);
}

static void the_default_groups_are_all_readers(void **state)
{
    Cairn__Native__AddHeldPartitionsRequest *m = addition(2, NULL);
    struct uuid other;

    assert_int_equal(door_create_topic(&d, "other", 1, 3, &other), 0);
    write_records(&topic, 0, 10);
    commit("stopped", 0, 4);
    commit("running", 0, 10);
    join("running", "t", false);
    join("sharing", "t", true);
    join("elsewhere", "other", false);
    m->validate_only = true;
    Cairn__Native__AddHeldPartitionsResponse *r =
        ask_node(2, CALL_ADD_HELD_PARTITIONS, m, &cairn__native__add_held_partitions_response__descriptor);
    assert_int_equal(r->n_groups, 3);
    assert_string_equal(r->groups[2]->group, "stopped");
    assert_int_equal(r->groups[2]->lag, 6);
    assert_true(r->groups[2]->awaited);
    message_free(r);
    assert_int_equal(known_topic()->n_partitions, 1);

    add(2, NULL);
    assert_int_equal(known_topic()->hold->n_groups, 3);
    assert_string_equal(known_topic()->hold->groups[0], "running");
    assert_string_equal(known_topic()->hold->groups[1], "sharing");
    assert_string_equal(known_topic()->hold->groups[2], "stopped");
}

static void a_group_without_commits_must_be_named_or_excluded(void **state)
{
    write_records(&topic, 0, 10);
    commit("billing", 0, 10);
    join("dashboard", "t", false);
    expect_refusal(addition(2, NULL), ERR_REFUSED, "\"dashboard\" has not committed");

    Cairn__Native__AddHeldPartitionsRequest *m = addition(2, "dashboard");
    m->validate_only = true;
    assert_int_equal(call_at(1, CALL_ADD_HELD_PARTITIONS, m), 0);

    m = addition(2, NULL);
    m->excluded_groups = &(char *){TEXT("dashbord")};
    m->n_excluded_groups = 1;
    expect_refusal(m, ERR_GROUP_NOT_FOUND, "\"dashbord\"");
    m->excluded_groups[0] = TEXT("dashboard");
    assert_int_equal(call_at(1, CALL_ADD_HELD_PARTITIONS, m), 0);
    assert_false(is_held_later());
}

static void without_a_hold_a_compacted_topic_with_records_does_not_grow(void **state)
{
    Cairn__Native__CreatePartitionsRequest plain = CAIRN__NATIVE__CREATE_PARTITIONS_REQUEST__INIT;

    plain.name = TEXT("t");
    plain.partitions = 2;
    set_topic_config("t", "cleanup.policy", "compact");
    assert_int_equal(call_at(1, CALL_CREATE_PARTITIONS, &plain), 0);
    set_topic_config("t", "cleanup.policy", "delete");
    write_records(&topic, 1, 1);
    set_topic_config("t", "cleanup.policy", "compact");
    assert_int_equal(call_at(1, CALL_CREATE_PARTITIONS, &plain), ERR_INVALID_PARTITIONS);
    plain.partitions = 3;
    assert_int_equal(call_at(1, CALL_CREATE_PARTITIONS, &plain), ERR_REFUSED);
    plain.give_up_order = true;
    assert_int_equal(call_at(1, CALL_CREATE_PARTITIONS, &plain), 0);
}

/* More share groups on one node than a request for their lag looks up. */
static void join_many_groups(void)
{
    unsigned node = coordinator_of("g");
    char name[16];

    for (unsigned i = 0, n = 0; n < MANY_GROUPS; i++) {
        (void)snprintf(name, sizeof name, "many-%u", i);
        if (service_coordinator_of(live_service(), name) == node) {
            join(name, "t", true);
            n++;
        }
    }
}

static void all_of_many_share_groups_are_awaited(void **state)
{
    join_many_groups();
    add(2, NULL);
    assert_int_equal(known_topic()->hold->n_groups, MANY_GROUPS);
}

static void a_share_group_without_members_is_found_by_its_queue(void **state)
{
    static struct member m;

    set_config("group.s.share.auto.offset.reset", "earliest");
    write_records(&topic, 0, 10);
    join("s", "t", true);
    member_open(&m, "s", 0);
    assert_true(member_poll(&m) > 0);
    member_close(&m);
    door_run(&d, 70000);
    expect_refusal(addition(2, "unknown"), ERR_GROUP_NOT_FOUND, "neither members nor offsets");
    add(2, "s");
    assert_true(is_held_later());
}

static void readers_are_unknown_while_a_partition_has_no_leader(void **state)
{
    do {
        assert_int_equal(door_delete_topic(&d, "t"), 0);
        assert_int_equal(door_create_topic(&d, "t", 1, 1, &topic), 0);
    } while (door_leader(&d, &topic, 0) == 1);
    unsigned leader = door_leader(&d, &topic, 0);
    door_kill(&d, leader);
    door_run(&d, SETTLE_MS);
    expect_refusal(addition(2, NULL), ERR_LEADER_NOT_READY, "readers are not known");
    door_start(&d, leader);
    door_run(&d, SETTLE_MS);
    add(2, NULL);
}

static void a_group_that_does_not_advance_is_named_until_the_release(void **state)
{
    begin_hold();
    assert_true(is_held_later());
    assert_true(has_finding("partitions_held", "are held, waiting for group \"g\"", "wait"));
    door_run(&d, 60000);
    assert_true(has_finding("partitions_held", "without progress, waiting for group \"g\"", "alter t --release"));
    commit("g", 0, 8);
    door_run(&d, 2000);
    assert_false(has_finding("partitions_held", "without progress", ""));
    release();
    assert_true(serves(1));
    assert_false(has_finding("partitions_held", "", ""));
}

static void deleting_the_group_ends_the_hold(void **state)
{
    Cairn__Native__DeleteGroupsRequest m = CAIRN__NATIVE__DELETE_GROUPS_REQUEST__INIT;

    begin_hold();
    assert_true(is_held_later());
    m.groups = &(char *){TEXT("g")};
    m.n_groups = 1;
    assert_int_equal(call_at(coordinator_of("g"), CALL_DELETE_GROUPS, &m), 0);
    assert_false(is_held_later());
}

static void a_held_partition_makes_no_group_look_stalled(void **state)
{
    Cairn__Native__GroupLagRequest m = CAIRN__NATIVE__GROUP_LAG_REQUEST__INIT;

    set_config("group.fast.lag.objective.seconds", "10");
    begin_hold();
    commit("fast", 0, 10);
    m.groups = &(char *){TEXT("fast")};
    m.n_groups = 1;
    for (int i = 0; i < 10; i++) {
        commit("fast", 1, 0);
        door_run(&d, 5000);
        Cairn__Native__GroupLagResponse *r =
            ask_node(coordinator_of("fast"), CALL_GROUP_LAG, &m, &cairn__native__group_lag_response__descriptor);
        assert_string_equal(r->groups[0]->status->status, "keeping_up");
        assert_int_equal(r->groups[0]->n_alarms, 0);
        assert_int_equal(r->groups[0]->partitions[0]->lag + r->groups[0]->partitions[1]->lag, 5);
        message_free(r);
    }
}

/* The lag monitor does not run in simulations, so a request must evaluate the group. */
static void evaluate(const char *group)
{
    Cairn__Native__GroupLagRequest m = CAIRN__NATIVE__GROUP_LAG_REQUEST__INIT;

    m.groups = &(char *){TEXT(group)};
    m.n_groups = 1;
    assert_int_equal(call_at(coordinator_of(group), CALL_GROUP_LAG, &m), 0);
}

static void a_hold_without_progress_is_an_error_for_watched_groups(void **state)
{
    const char *error = "The watched group \"fast\" cannot read";

    set_config("group.fast.lag.objective.seconds", "10");
    set_config("group.g.lag.objective.seconds", "10");
    begin_hold();
    commit("fast", 0, 10);
    commit("unwatched", 0, 10);
    assert_true(is_held_later());
    evaluate("fast");
    assert_false(has_finding("partitions_held", "The watched group", ""));
    door_run(&d, 60000);
    evaluate("fast");
    evaluate("unwatched");
    evaluate("g");
    assert_true(has_finding("partitions_held", error, "alter t --release"));

    /* "g" stops the hold, and its own objective pages for that. */
    set_config("group.fast.lag.muted", "true");
    assert_true(has_finding("group_lag_objective", "\"g\"", ""));
    assert_false(has_finding("partitions_held", "The watched group", ""));
    set_config("group.fast.lag.muted", "false");
    assert_true(has_finding("partitions_held", error, ""));

    commit("g", 0, 8);
    door_run(&d, 2000);
    assert_false(has_finding("partitions_held", "The watched group", ""));
}

static void retention_is_announced_before_it_deletes_held_records(void **state)
{
    begin_hold();
    door_run(&d, 2000);
    assert_false(has_finding("partitions_held", "retention", ""));
    set_topic_config("t", "retention.ms", "600000");
    assert_true(has_finding("partitions_held", "retention may delete held records in", "raise the topic's retention"));
    set_topic_config("t", "retention.ms", "1");
    assert_true(has_finding("partitions_held", "5 held records have been deleted", ""));
}

/* Each node dies once, so the metadata leader does. A hold that began again each time would not have noted its ends. */
static void the_hold_goes_on_through_the_loss_of_each_node(void **state)
{
    Cairn__Native__AddHeldPartitionsRequest *m = addition(2, "g");

    write_records(&topic, 0, 10);
    commit("g", 0, 7);
    m->producer_wait_ms = 60000;
    assert_int_equal(call_at(1, CALL_ADD_HELD_PARTITIONS, m), 0);
    write_records(&topic, 1, 5);
    for (unsigned id = 1; id <= d.n; id++) {
        door_run(&d, 10000);
        sim_node_kill_without_resets(d.nodes[id - 1].machine); /* with resets, it may count as gone silent */
        door_run(&d, 10000);
        assert_false(serves(1));
        door_start(&d, id);
    }
    assert_true(is_held_later());
    expect_described(1, "group \"g\" to finish 3 records");

    for (unsigned id = 1; id <= d.n; id++) {
        door_kill(&d, id);
    }
    door_start(&d, 1);
    door_start(&d, 2);
    assert_true(is_held_later());
    assert_false(serves(1));
    commit("g", 0, 10);
    door_run(&d, 60000);
    assert_true(serves(1));
}

/* Its producers may have batches for it, which they send again when it has a leader. */
static void the_ends_are_not_noted_directly_after_an_election(void **state)
{
    unsigned leader = door_leader(&d, &topic, 0);

    begin_hold();
    commit("g", 0, 10);
    door_run(&d, WAIT_MS - 1000);
    sim_node_kill_without_resets(d.nodes[leader - 1].machine);
    door_run(&d, WAIT_MS - 1000);
    write_records(&topic, 0, 1);
    assert_true(is_held_later());
    expect_described(live_node(), "to finish 1 record in");
}

/* Nothing ends its connections, even if it starts again. So librdkafka repeats its last batches only after a minute. */
static void the_ends_wait_for_the_producers_of_a_leader_without_power(void **state)
{
    unsigned leader = door_leader(&d, &topic, 0);

    begin_hold();
    commit("g", 0, 10);
    sim_node_kill(d.nodes[leader - 1].machine, SIM_END_POWER);
    door_run(&d, 30000);
    door_start(&d, leader);
    door_run(&d, 31000);
    assert_true(is_held());
    write_records(&topic, 0, 1);
    door_run(&d, 10000);
    assert_true(is_held_later());
    expect_described(live_node(), "to finish 1 record in");
}

static void the_wait_after_a_power_loss_is_no_lack_of_progress(void **state)
{
    unsigned leader = door_leader(&d, &topic, 0);

    begin_hold();
    commit("g", 0, 10);
    door_run(&d, WAIT_MS - 1000);
    sim_node_kill(d.nodes[leader - 1].machine, SIM_END_POWER);
    door_run(&d, 30000);
    door_start(&d, leader);
    door_run(&d, 25000);
    assert_true(has_finding("partitions_held", "are held, waiting for", "wait"));
    for (unsigned waited_s = 0; is_held(); waited_s++) {
        assert_true(waited_s < 60);
        assert_false(has_finding("partitions_held", "without progress", ""));
        door_run(&d, 1000);
    }
}

/* The settings of a replica arrive shortly after it was opened. */
static void forget_settings(uint32_t partition)
{
    struct shards *shards = cluster_shards(node_cluster(d.nodes[door_leader(&d, &topic, partition) - 1].node));
    uint64_t group = known_topic()->partitions[partition].group;

    partition_find(shards_of_group(shards, group), group)->settings = (struct partition_settings){0};
}

static void a_replica_without_settings_serves_only_if_it_is_not_held(void **state)
{
    static struct member m;

    set_config("group.s.share.auto.offset.reset", "earliest");
    begin_hold();
    forget_settings(0);
    forget_settings(1);
    assert_true(serves(0));
    assert_false(serves(1));
    forget_settings(1);
    member_open(&m, "s", 1);
    assert_int_equal(member_poll(&m) + member_poll(&m), 0);
    release();
    assert_int_equal(member_poll(&m), 5);
    member_close(&m);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_hold_ends_when_the_group_has_what_came_during_the_wait),
        TEST(impossible_additions_are_refused),
        TEST(the_default_groups_are_all_readers),
        TEST(a_group_without_commits_must_be_named_or_excluded),
        TEST(without_a_hold_a_compacted_topic_with_records_does_not_grow),
        TEST(all_of_many_share_groups_are_awaited),
        TEST(a_share_group_without_members_is_found_by_its_queue),
        TEST(readers_are_unknown_while_a_partition_has_no_leader),
        TEST(a_group_that_does_not_advance_is_named_until_the_release),
        TEST(deleting_the_group_ends_the_hold),
        TEST(a_held_partition_makes_no_group_look_stalled),
        TEST(a_hold_without_progress_is_an_error_for_watched_groups),
        TEST(retention_is_announced_before_it_deletes_held_records),
        TEST(the_hold_goes_on_through_the_loss_of_each_node),
        TEST(the_ends_are_not_noted_directly_after_an_election),
        TEST(the_ends_wait_for_the_producers_of_a_leader_without_power),
        TEST(the_wait_after_a_power_loss_is_no_lack_of_progress),
        TEST(a_replica_without_settings_serves_only_if_it_is_not_held),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
