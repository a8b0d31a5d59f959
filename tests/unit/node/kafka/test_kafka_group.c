/* The group APIs in every supported version: the fields of each answer and Kafka's error codes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/kafka_group_calls.h"

static void the_coordinator_is_found_in_every_version(void **state)
{
    for (int16_t version = 0; version <= 5; version++) {
        struct kafka_find_coordinator_response_coordinator c = ask_find(&k, version, "g", 0);
        assert_int_equal(c.error_code, 0);
        assert_int_equal(c.node_id, 1);
        assert_text(c.host, "n1");
        assert_int_equal(c.port, 9092);
        if (version >= 1) {
            c = ask_find(&k, version, "g", 1); /* of a transactional id */
            assert_int_equal(c.error_code, 0);
            assert_int_equal(c.node_id, 1);
            assert_int_equal(ask_find(&k, version, "g", 2).error_code, KAFKA_ERROR_INVALID_REQUEST);
        }
        c = ask_find(&k, version, "", 0);
        assert_int_equal(c.error_code, KAFKA_ERROR_INVALID_GROUP_ID);
    }
}

/* All requests from the first join to the deletion of the group, in each version. */
static void write_record(uint32_t partition)
{
    struct door_conn *c = door_connect(&d, door_leader(&d, &topic, partition));

    assert_int_equal(door_produce(c, &topic, partition, 10), 0);
    door_disconnect(c);
}

static void a_members_life_in_every_version(void **state)
{
    write_record(1); /* an empty partition would get an offset */
    for (int16_t version = 0; version <= 9; version++) {
        char group[8];
        char member[CONSUMER_MEMBER_ID_MAX + 1];
        struct kafka_offset_fetch_response_group_partition part;
        struct kafka_describe_groups_response_group described;
        int16_t codes[3];
        int16_t top;
        int32_t generation;
        snprintf(group, sizeof group, "g%d", version);
        generation = ask_join(version, group, member);
        assert_int_equal(ask_sync(version, group, member, generation + 1), KAFKA_ERROR_ILLEGAL_GENERATION);
        assert_int_equal(ask_sync(version, group, member, generation), 0);
        assert_int_equal(ask_heartbeat(&k, version, group, member, generation), 0);
        assert_int_equal(ask_heartbeat(&k, version, group, member, generation + 1), KAFKA_ERROR_ILLEGAL_GENERATION);
        assert_int_equal(ask_heartbeat(&k, version, group, "stranger", generation), KAFKA_ERROR_UNKNOWN_MEMBER_ID);

        ask_commit(&k, version, group, member, generation, kafka_string("grüß dich"), codes);
        assert_int_equal(codes[0], 0);
        assert_int_equal(codes[1], 0);
        assert_int_equal(codes[2], KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
        part = ask_fetch(&k, version, group, 3, &top);
        assert_int_equal(top, 0);
        assert_int_equal(part.error_code, 0);
        assert_int_equal(part.committed_offset, 40);
        assert_text(part.metadata, "grüß dich");
        if (version >= 6) {
            assert_int_equal(part.committed_leader_epoch, 5);
        }
        part = ask_fetch(&k, version, group, 2, &top);
        assert_int_equal(part.committed_offset, 41);
        assert_text(part.metadata, "");
        part = ask_fetch(&k, version, group, 1, &top);
        assert_int_equal(part.committed_offset, -1);
        assert_int_equal(part.error_code, 0);

        described = ask_describe(version, group);
        assert_int_equal(described.error_code, 0);
        assert_text(described.group_state, "Stable");
        assert_text(described.protocol_type, "consumer");
        assert_text(described.protocol_data, "range");
        assert_int_equal(described.members_count, 1);
        assert_text(described.members[0].member_id, member);
        assert_text(described.members[0].client_id, "tester");
        assert_text(described.members[0].client_host, "/10.1.2.3");
        assert_int_equal(described.members[0].member_metadata.length, strlen("subscription"));
        assert_int_equal(described.members[0].member_assignment.length, strlen("everything"));
        assert_true(version < 3 || described.authorized_operations > 0);

        assert_int_equal(ask_list(version, NULL, NULL), 1);
        assert_int_equal(ask_delete_group(version, group), KAFKA_ERROR_NON_EMPTY_GROUP);
        assert_int_equal(ask_leave(version, group, "stranger"), KAFKA_ERROR_UNKNOWN_MEMBER_ID);
        assert_int_equal(ask_leave(version, group, member), 0);
        assert_int_equal(ask_heartbeat(&k, version, group, member, generation), KAFKA_ERROR_UNKNOWN_MEMBER_ID);
        assert_int_equal(ask_delete_group(version, group), 0);
        assert_int_equal(ask_delete_group(version, group), KAFKA_ERROR_GROUP_ID_NOT_FOUND);
        assert_int_equal(ask_list(version, NULL, NULL), 0);
    }
}

static void a_group_that_is_not_there_is_dead(void **state)
{
    for (int16_t version = 0; version <= 6; version++) {
        struct kafka_describe_groups_response_group g = ask_describe(version, "nobody");
        assert_text(g.group_state, "Dead");
        assert_int_equal(g.members_count, 0);
        assert_int_equal(g.error_code, version < 6 ? 0 : KAFKA_ERROR_GROUP_ID_NOT_FOUND); /* KIP-1043 */
        assert_true(version < 6 || g.error_message.length > 0);
    }
}

static void lists_are_filtered_by_state_and_type(void **state)
{
    char member[CONSUMER_MEMBER_ID_MAX + 1];
    int16_t codes[3];
    int32_t generation = ask_join(9, "with a member", member);
    assert_int_equal(ask_sync(5, "with a member", member, generation), 0);
    ask_commit(&k, 9, "offsets alone", "", -1, kafka_string(NULL), codes);
    assert_int_equal(codes[0], 0);
    assert_int_equal(ask_list(4, "Stable", NULL), 1);
    assert_int_equal(ask_list(4, "stable", NULL), 1);
    assert_int_equal(ask_list(4, "Empty", NULL), 1);
    assert_int_equal(ask_list(4, "PreparingRebalance", NULL), 0);
    assert_int_equal(ask_list(4, "Assigning", NULL), 0); /* of the other protocol's groups */
    assert_int_equal(ask_list(5, NULL, "classic"), 2);
    assert_int_equal(ask_list(5, NULL, "consumer"), 0);
    assert_int_equal(ask_list(5, "Empty", "Classic"), 1);
}

static void metadata_above_the_limit_is_refused_beside_the_others(void **state)
{
    char big[CONSUMER_COMMIT_METADATA_MAX + 1];
    int16_t codes[3];
    memset(big, 'm', sizeof big);
    ask_commit(&k, 8, "g", "", -1, (struct kafka_string){big, sizeof big}, codes);
    assert_int_equal(codes[0], KAFKA_ERROR_OFFSET_METADATA_TOO_LARGE);
    assert_int_equal(codes[1], 0);
    ask_commit(&k, 8, "g", "", -1, (struct kafka_string){big, sizeof big - 1}, codes);
    assert_int_equal(codes[0], 0);
}

static void an_error_of_a_whole_commit_is_told_of_each_partition(void **state)
{
    char member[CONSUMER_MEMBER_ID_MAX + 1];
    int16_t codes[3];
    int32_t generation = ask_join(9, "g", member);
    assert_int_equal(ask_sync(5, "g", member, generation), 0);
    ask_commit(&k, 7, "g", member, generation + 1, kafka_string(NULL), codes);
    assert_int_equal(codes[0], KAFKA_ERROR_ILLEGAL_GENERATION);
    assert_int_equal(codes[1], KAFKA_ERROR_ILLEGAL_GENERATION);
    assert_int_equal(codes[2], KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION); /* as in Kafka, this comes first */
    ask_commit(&k, 7, "g", "", -1, kafka_string(NULL), codes);
    assert_int_equal(codes[0], KAFKA_ERROR_UNKNOWN_MEMBER_ID);
}

/* Topics that are null mean all topics of the group. One request names several groups, and one of them is unknown. */
static void offsets_of_several_groups_and_of_all_topics(void **state)
{
    struct kafka_offset_fetch_request m;
    struct kafka_offset_fetch_response r;
    struct kafka_offset_fetch_request_group groups[3];
    int16_t codes[3];
    ask_commit(&k, 8, "a", "", -1, kafka_string(NULL), codes);
    ask_commit(&k, 8, "b", "", -1, kafka_string("of b"), codes);
    kafka_offset_fetch_request_init(&m);
    for (int i = 0; i < 3; i++) {
        static const char *const names[] = {"a", "nobody", "b"};
        kafka_offset_fetch_request_group_init(&groups[i]);
        groups[i].group_id = kafka_string(names[i]);
        groups[i].topics_count = -1;
    }
    m.groups = groups;
    m.groups_count = 3;
    for (int16_t version = 8; version <= 9; version++) {
        kafka_door_ask(&k, KAFKA_API_OFFSET_FETCH, version, &m, &r);
        assert_int_equal(r.groups_count, 3);
        assert_text(r.groups[1].group_id, "nobody");
        assert_int_equal(r.groups[1].error_code, 0);
        assert_int_equal(r.groups[1].topics_count, 0);
        for (int i = 0; i < 3; i += 2) {
            assert_int_equal(r.groups[i].topics_count, 1);
            assert_text(r.groups[i].topics[0].name, "t");
            assert_int_equal(r.groups[i].topics[0].partitions_count, 2);
            assert_int_equal(r.groups[i].topics[0].partitions[0].partition_index, 2);
            assert_int_equal(r.groups[i].topics[0].partitions[1].partition_index, 3);
            assert_text(r.groups[i].topics[0].partitions[1].metadata, i == 0 ? "" : "of b");
        }
    }
    kafka_door_ask(&k, KAFKA_API_OFFSET_FETCH, 10, &m, &r);
    int32_t partition = 2;
    struct kafka_offset_fetch_request_group_topic by_id[2] = {{.topic_id = {{1}}, &partition, 1},
                                                              {.topic_id = r.groups[0].topics[0].topic_id, &partition, 1}};
    groups[0].topics = by_id;
    groups[0].topics_count = 2;
    kafka_door_ask(&k, KAFKA_API_OFFSET_FETCH, 10, &m, &r);
    assert_int_equal(r.groups[0].topics[0].partitions[0].error_code, 0);
    assert_int_equal(r.groups[0].topics[1].partitions[0].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_ID); /* it comes last */
    kafka_offset_fetch_request_init(&m);
    m.group_id = kafka_string("b");
    m.topics_count = -1;
    for (int16_t version = 2; version <= 7; version++) {
        kafka_door_ask(&k, KAFKA_API_OFFSET_FETCH, version, &m, &r);
        assert_int_equal(r.error_code, 0);
        assert_int_equal(r.topics_count, 1);
        assert_int_equal(r.topics[0].partitions_count, 2);
        assert_int_equal(r.topics[0].partitions[1].committed_offset, 40);
    }
}

static void offsets_are_deleted(void **state)
{
    struct kafka_offset_delete_request m;
    struct kafka_offset_delete_response r;
    struct kafka_offset_delete_request_partition partition = {3};
    struct kafka_offset_delete_request_topic topics[] = {{kafka_string("t"), &partition, 1},
                                                         {kafka_string("no such"), &partition, 1}};
    int16_t codes[3];
    int16_t top;
    kafka_offset_delete_request_init(&m);
    m.group_id = kafka_string("g");
    m.topics = topics;
    m.topics_count = 2;
    kafka_door_ask(&k, KAFKA_API_OFFSET_DELETE, 0, &m, &r);
    assert_int_equal(r.error_code, KAFKA_ERROR_GROUP_ID_NOT_FOUND);
    ask_commit(&k, 8, "g", "", -1, kafka_string(NULL), codes);
    kafka_door_ask(&k, KAFKA_API_OFFSET_DELETE, 0, &m, &r);
    assert_int_equal(r.error_code, 0);
    assert_int_equal(r.topics_count, 2);
    assert_int_equal(r.topics[0].partitions[0].partition_index, 3);
    assert_int_equal(r.topics[0].partitions[0].error_code, 0);
    assert_int_equal(r.topics[1].partitions[0].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(ask_fetch(&k, 8, "g", 3, &top).committed_offset, -1);
    assert_int_equal(ask_fetch(&k, 8, "g", 2, &top).committed_offset, 41);
}

static void another_node_is_not_the_coordinator(void **state)
{
    unsigned coordinator = (unsigned)ask_find(&k, 5, "g", 0).node_id;
    for (unsigned at = 1; at <= 3; at++) {
        struct kafka_door other;
        struct kafka_join_group_response joined;
        int16_t codes[3];
        int16_t top;
        if (at == coordinator) {
            continue;
        }
        kafka_door_open(&other, &d, at);
        assert_int_equal(ask_find(&other, 0, "g", 0).node_id, coordinator); /* all say the same */
        ask_join_send(&other, 9, "g", "", NULL);
        ask_join_wait(&other, 9, &joined);
        assert_int_equal(joined.error_code, KAFKA_ERROR_NOT_COORDINATOR);
        assert_int_equal(ask_heartbeat(&other, 4, "g", "m", 1), KAFKA_ERROR_NOT_COORDINATOR);
        ask_commit(&other, 8, "g", "", -1, kafka_string(NULL), codes);
        assert_int_equal(codes[0], KAFKA_ERROR_NOT_COORDINATOR);
        for (int16_t version = 1; version <= 9; version++) {
            struct kafka_offset_fetch_response_group_partition part = ask_fetch(&other, version, "g", 0, &top);
            assert_int_equal(version == 1 ? part.error_code : top, KAFKA_ERROR_NOT_COORDINATOR);
        }
        kafka_door_close(&other);
    }
}

/* Another node may be the coordinator by now, and have newer offsets. */
static void a_coordinator_that_is_cut_off_returns_no_offsets(void **state)
{
    unsigned coordinator = (unsigned)ask_find(&k, 5, "g", 0).node_id;
    struct kafka_door at;
    int16_t codes[3];
    int16_t top;

    kafka_door_open(&at, &d, coordinator);
    ask_commit(&at, 8, "g", "", -1, kafka_string(NULL), codes);
    assert_int_equal(codes[0], 0);
    sim_net_partition(d.world, 1ull << sim_node_id(d.nodes[coordinator - 1].machine));
    ask_fetch(&at, 8, "g", 0, &top);
    assert_int_equal(top, KAFKA_ERROR_NOT_COORDINATOR);
    sim_net_heal(d.world);
    kafka_door_close(&at);
}

static void connect_to_coordinator(void)
{
    unsigned coordinator = (unsigned)ask_find(&k, 5, "g", 0).node_id;

    kafka_door_close(&k);
    kafka_door_open(&k, &d, coordinator);
}

/* kafkajs restarts without leaving its group when its coordinator is killed. */
static void a_coordinator_moves_back_after_the_session_of_a_lost_member(void **state)
{
    int32_t preferred = ask_find(&k, 5, "g", 0).node_id;
    struct kafka_join_group_request_protocol protocol = {kafka_string("range"), BYTES("subscription")};
    struct kafka_join_group_request m = {.group_id = kafka_string("g"),
                                         .session_timeout_ms = 40000,
                                         .rebalance_timeout_ms = 60000,
                                         .member_id = kafka_string(""),
                                         .group_instance_id = kafka_string(NULL),
                                         .protocol_type = kafka_string("consumer"),
                                         .protocols = &protocol,
                                         .protocols_count = 1};
    struct kafka_join_group_response r;
    char member[CONSUMER_MEMBER_ID_MAX + 1];

    connect_to_coordinator();
    kafka_door_ask(&k, KAFKA_API_JOIN_GROUP, 3, &m, &r);
    copy_text(r.member_id, member);
    assert_int_equal(ask_sync(3, "g", member, r.generation_id), 0);
    kafka_door_close(&k);
    door_kill(&d, (unsigned)preferred);
    door_run(&d, 5000);
    door_start(&d, (unsigned)preferred);

    kafka_door_open(&k, &d, (unsigned)preferred % 3 + 1);
    connect_to_coordinator();
    kafka_door_send(&k, KAFKA_API_JOIN_GROUP, 3, &m);
    assert_true(kafka_door_wait(&k, KAFKA_API_JOIN_GROUP, 3, &r, 40000));
    assert_int_equal(r.error_code, 0);
    assert_int_equal(r.members_count, 1);
    door_run(&d, 15000);
    assert_int_equal(ask_find(&k, 5, "g", 0).node_id, preferred);
}

/* If a consumer is closed while its join waits for other members, it sends its leave after the join on the same
 * connection. */
static void a_leave_gets_through_behind_a_parked_join(void **state)
{
    struct kafka_leave_group_request m;
    struct kafka_leave_group_response left;
    struct kafka_leave_group_request_member one;
    struct kafka_join_group_response r;
    struct kafka_door second;
    char first[CONSUMER_MEMBER_ID_MAX + 1];
    char member[CONSUMER_MEMBER_ID_MAX + 1];
    int32_t generation = ask_join(9, "g", first);
    assert_int_equal(ask_sync(5, "g", first, generation), 0);
    kafka_door_open(&second, &d, 1);
    ask_join_send(&second, 9, "g", "", NULL);
    ask_join_wait(&second, 9, &r);
    assert_int_equal(r.error_code, KAFKA_ERROR_MEMBER_ID_REQUIRED);
    copy_text(r.member_id, member);
    ask_join_send(&second, 9, "g", member, NULL); /* parks: the first one has not joined again */
    door_run(&d, 500);
    assert_int_equal(ask_heartbeat(&k, 4, "g", first, generation), KAFKA_ERROR_REBALANCE_IN_PROGRESS);
    kafka_leave_group_request_init(&m);
    one = (struct kafka_leave_group_request_member){kafka_string(member), kafka_string(NULL), kafka_string("closed")};
    m.group_id = kafka_string("g");
    m.members = &one;
    m.members_count = 1;
    kafka_door_send(&second, KAFKA_API_LEAVE_GROUP, 5, &m);
    assert_true(kafka_door_wait(&second, KAFKA_API_JOIN_GROUP, 9, &r, 1000));
    assert_int_equal(r.error_code, KAFKA_ERROR_UNKNOWN_MEMBER_ID);
    assert_true(kafka_door_wait(&second, KAFKA_API_LEAVE_GROUP, 5, &left, 1000));
    assert_int_equal(left.members[0].error_code, 0);
    kafka_door_close(&second);
}

static void a_static_member_comes_back_under_its_instance(void **state)
{
    struct kafka_join_group_response r;
    char member[CONSUMER_MEMBER_ID_MAX + 1];
    int32_t generation;
    ask_join_send(&k, 9, "g", "", "instance-1");
    ask_join_wait(&k, 9, &r);
    assert_int_equal(r.error_code, 0); /* no id is asked for first */
    assert_text(r.members[0].group_instance_id, "instance-1");
    copy_text(r.member_id, member);
    generation = r.generation_id;
    assert_int_equal(ask_sync(5, "g", member, generation), 0);
    ask_join_send(&k, 9, "g", "", "instance-1");
    ask_join_wait(&k, 9, &r);
    assert_int_equal(r.error_code, 0);
    assert_int_equal(r.generation_id, generation); /* no rebalance */
    assert_true(r.skip_assignment);
    assert_int_equal(ask_heartbeat(&k, 4, "g", member, generation), KAFKA_ERROR_UNKNOWN_MEMBER_ID);
}

/* The connection ends while a join waits. No answer is sent, and all memory is freed. */
static void a_client_may_hang_up_while_it_waits(void **state)
{
    struct kafka_door going;
    struct kafka_join_group_response r;
    kafka_door_open(&going, &d, 1);
    ask_join_send(&going, 3, "g", "", NULL);
    door_run(&d, 100);
    kafka_door_hang_up(&going);
    assert_false(going.idle);
    kafka_door_close(&going); /* waits until it has ended */
    assert_true(list_empty(&going.answers));
    ask_join_send(&k, 3, "g", "", NULL);
    ask_join_wait(&k, 3, &r);
    assert_int_equal(r.error_code, 0);
}

/* As kafkajs does after it was removed from its group. */
static void a_member_that_its_connection_has_abandoned_is_removed(void **state)
{
    char abandoned[CONSUMER_MEMBER_ID_MAX + 1];
    char member[CONSUMER_MEMBER_ID_MAX + 1];
    int32_t generation;
    struct kafka_join_group_response refused;
    uint64_t begin_ms;

    ask_join_send(&k, 5, "g", "removed", NULL);
    ask_join_wait(&k, 5, &refused);
    assert_int_equal(refused.error_code, KAFKA_ERROR_UNKNOWN_MEMBER_ID);
    generation = ask_join(5, "g", abandoned);
    assert_int_equal(ask_sync(3, "g", abandoned, generation), 0);
    begin_ms = sim_world_wall_ms(d.world);
    generation = ask_join(5, "g", member);
    assert_true(sim_world_wall_ms(d.world) - begin_ms < 5000); /* of simulated time; less than a session */
    assert_int_equal(ask_sync(3, "g", member, generation), 0);
    assert_int_equal(ask_heartbeat(&k, 3, "g", abandoned, generation), KAFKA_ERROR_UNKNOWN_MEMBER_ID);
}

static void wait_for_member_id(char member[CONSUMER_MEMBER_ID_MAX + 1])
{
    struct kafka_join_group_response r;

    ask_join_wait(&k, 5, &r);
    assert_int_equal(r.error_code, KAFKA_ERROR_MEMBER_ID_REQUIRED);
    snprintf(member, CONSUMER_MEMBER_ID_MAX + 1, "%.*s", (int)r.member_id.length, r.member_id.data);
}

/* The second id is asked for together with the first one, or while the join with the first one waits. */
static void join_twice(const char *group, bool together)
{
    char first[CONSUMER_MEMBER_ID_MAX + 1];
    char second[CONSUMER_MEMBER_ID_MAX + 1];
    struct kafka_join_group_response r;
    uint64_t begin_ms = sim_world_wall_ms(d.world);

    ask_join_send(&k, 5, group, "removed", NULL);
    ask_join_wait(&k, 5, &r);
    assert_int_equal(r.error_code, KAFKA_ERROR_UNKNOWN_MEMBER_ID);
    ask_join_send(&k, 5, group, "", NULL);
    if (together) {
        ask_join_send(&k, 5, group, "", NULL);
        wait_for_member_id(first);
        wait_for_member_id(second);
        ask_join_send(&k, 5, group, first, NULL);
        ask_join_wait(&k, 5, &r);
    } else {
        wait_for_member_id(first);
        ask_join_send(&k, 5, group, first, NULL);
        ask_join_send(&k, 5, group, "", NULL);
        ask_join_wait(&k, 5, &r);
        wait_for_member_id(second);
    }
    assert_int_equal(r.error_code, 0);
    ask_join_send(&k, 5, group, second, NULL);
    ask_join_wait(&k, 5, &r);
    assert_int_equal(r.error_code, 0);
    assert_int_equal(ask_sync(3, group, first, r.generation_id), 0);
    assert_string_equal(first, second);

    /* A rebalance does not wait for an id that the client has never seen. */
    ask_join_send(&k, 5, group, first, NULL);
    ask_join_wait(&k, 5, &r);
    assert_int_equal(r.error_code, 0);
    assert_true(sim_world_wall_ms(d.world) - begin_ms < 5000); /* of simulated time; less than a session */
}

/* kafkajs has a fetcher for each node, and each of them joins the group when a topic has been replaced. */
static void two_joins_at_once_become_one_member(void **state)
{
    char first[CONSUMER_MEMBER_ID_MAX + 1];
    char second[CONSUMER_MEMBER_ID_MAX + 1];

    ask_join_send(&k, 5, "other", "", NULL);
    wait_for_member_id(first);
    ask_join_send(&k, 5, "other", "", NULL);
    wait_for_member_id(second);
    assert_string_not_equal(first, second); /* before UNKNOWN_MEMBER_ID, as in Kafka */
    join_twice("g", false);
    join_twice("h", true);
}

/* A new member of @group gets partition 0 of "t" and of "u". Returns the generation. */
static int32_t hold_both_topics(const char *group, char member[CONSUMER_MEMBER_ID_MAX + 1])
{
    static const char held[] = "\0\0\0\0\0\2\0\1t\0\0\0\1\0\0\0\0\0\1u\0\0\0\1\0\0\0\0\0\0\0\0";
    struct kafka_sync_group_request m;
    struct kafka_sync_group_response r;

    assert_int_equal(ask_find(&k, 3, group, 0).error_code, 0);
    kafka_sync_group_request_init(&m);
    m.generation_id = ask_join(5, group, member);
    m.group_id = kafka_string(group);
    m.member_id = kafka_string(member);
    m.assignments = &(struct kafka_sync_group_request_assignment){m.member_id, {(const uint8_t *)held, sizeof held - 1}};
    m.assignments_count = 1;
    kafka_door_ask(&k, KAFKA_API_SYNC_GROUP, 3, &m, &r);
    assert_int_equal(r.error_code, 0);
    return m.generation_id;
}

/* The member is removed for "u", and has not joined again when "t" is replaced. */
static void a_group_starts_at_the_beginning_of_each_recreated_topic(void **state)
{
    char member[CONSUMER_MEMBER_ID_MAX + 1];
    struct uuid id;
    int16_t error;

    assert_int_equal(door_create_topic(&d, "u", 1, 1, &id), 0);
    int32_t generation = hold_both_topics("g", member);

    assert_int_equal(door_delete_topic(&d, "u"), 0);
    assert_int_equal(door_create_topic(&d, "u", 1, 1, &id), 0);
    assert_int_equal(ask_heartbeat(&k, 3, "g", member, generation), KAFKA_ERROR_UNKNOWN_MEMBER_ID);
    assert_int_equal(ask_fetch(&k, 7, "g", 0, &error).committed_offset, -1);
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    assert_int_equal(door_create_topic(&d, "t", 1, 1, &id), 0);
    ask_join(5, "g", member);
    assert_int_equal(ask_fetch(&k, 7, "g", 0, &error).committed_offset, 0);
    assert_int_equal(error, 0);
}

static void grow_topic(uint32_t partitions)
{
    Cairn__Native__CreatePartitionsRequest m = CAIRN__NATIVE__CREATE_PARTITIONS_REQUEST__INIT;
    char name[] = "t";

    m.name = name;
    m.partitions = partitions;
    m.timeout_ms = 10000;
    assert_int_equal(access_call(door_connect_admin(&d, 1), CALL_CREATE_PARTITIONS, &m.base), 0);
}

/* @member, or a new one if it is "", joins for the topic whose name is @letter. Returns the generation. */
static int32_t join_for(const char *group, char letter, char member[CONSUMER_MEMBER_ID_MAX + 1])
{
    const uint8_t subscription[] = {0, 0, 0, 0, 0, 1, 0, 1, (uint8_t)letter, 0, 0, 0, 0};
    struct kafka_join_group_request_protocol protocol = {kafka_string("range"), {subscription, sizeof subscription}};
    struct kafka_join_group_request m;
    struct kafka_join_group_response r;

    kafka_join_group_request_init(&m);
    m.group_id = kafka_string(group);
    m.member_id = kafka_string(member);
    m.session_timeout_ms = m.rebalance_timeout_ms = 120000;
    m.protocol_type = kafka_string("consumer");
    m.protocols = &protocol;
    m.protocols_count = 1;
    kafka_door_send(&k, KAFKA_API_JOIN_GROUP, 3, &m);
    ask_join_wait(&k, 3, &r);
    copy_text(r.member_id, member);
    return r.generation_id;
}

/* A new member subscribes to the topic whose name is @letter. Returns the generation. */
static int32_t subscribe(const char *group, char letter, char member[CONSUMER_MEMBER_ID_MAX + 1])
{
    member[0] = '\0';
    int32_t generation = join_for(group, letter, member);

    assert_int_equal(ask_sync(3, group, member, generation), 0);
    return generation;
}

static int64_t committed(const char *group, int32_t partition)
{
    int16_t error;
    int64_t offset = ask_fetch(&k, 7, group, partition, &error).committed_offset;

    assert_int_equal(error, 0);
    return offset;
}

static void commit_as_member(const char *group, const char *member, int32_t generation)
{
    int16_t codes[3];

    ask_commit(&k, 7, group, member, generation, kafka_string(NULL), codes);
    assert_int_equal(codes[0], 0);
}

/* The partitions of "t" in the list of all offsets of @group. */
static struct kafka_offset_fetch_response_topic list_offsets(const char *group)
{
    struct kafka_offset_fetch_request m;
    struct kafka_offset_fetch_response r;

    kafka_offset_fetch_request_init(&m);
    m.group_id = kafka_string(group);
    m.topics_count = -1;
    kafka_door_ask(&k, KAFKA_API_OFFSET_FETCH, 7, &m, &r);
    assert_int_equal(r.error_code, 0);
    return r.topics_count == 0 ? (struct kafka_offset_fetch_response_topic){0} : r.topics[0];
}

static void only_a_group_that_commits_keeps_its_start_in_a_recreated_topic(void **state)
{
    char member[CONSUMER_MEMBER_ID_MAX + 1];
    struct uuid id;

    commit_as_member("service", member, hold_both_topics("service", member));
    hold_both_topics("listener", member);
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    assert_int_equal(door_create_topic(&d, "t", 2, 1, &id), 0);

    for (int run = 0; run < 2; run++) {
        hold_both_topics("service", member);
        assert_int_equal(committed("service", 1), 0);
        assert_int_equal(ask_leave(3, "service", member), 0);
        hold_both_topics("listener", member);
        assert_int_equal(list_offsets("listener").partitions_count, 0);
        assert_int_equal(committed("listener", 1), run == 0 ? 0 : -1);
        assert_int_equal(ask_leave(3, "listener", member), 0);
    }
}

static void reset_offset(const char *group, int32_t partition, int64_t offset)
{
    struct kafka_offset_commit_request_partition part;
    struct kafka_offset_commit_request m;
    struct kafka_offset_commit_response r;

    kafka_offset_commit_request_partition_init(&part);
    part.partition_index = partition;
    part.committed_offset = offset;
    kafka_offset_commit_request_init(&m);
    m.group_id = kafka_string(group);
    m.topics = &(struct kafka_offset_commit_request_topic){
        .name = kafka_string("t"), .partitions = &part, .partitions_count = 1};
    m.topics_count = 1;
    kafka_door_ask(&k, KAFKA_API_OFFSET_COMMIT, 7, &m, &r);
    assert_int_equal(r.topics[0].partitions[0].error_code, 0);
}

/* Kafka's tools take the partitions of a reset from that list. */
static void a_stopped_group_lists_added_partitions_but_stores_nothing(void **state)
{
    char member[CONSUMER_MEMBER_ID_MAX + 1];

    write_record(0); /* empty partitions would get offsets */
    write_record(1);
    commit_as_member("g", member, subscribe("g", 't', member));
    assert_int_equal(ask_leave(3, "g", member), 0);
    assert_int_equal(list_offsets("g").partitions_count, 2);
    grow_topic(5);
    grow_topic(7);
    struct kafka_offset_fetch_response_topic listed = list_offsets("g");
    assert_int_equal(listed.partitions_count, 5);
    for (int32_t i = 2; i < listed.partitions_count; i++) {
        assert_int_equal(listed.partitions[i].partition_index, i + 2);
        assert_int_equal(listed.partitions[i].committed_offset, 0);
    }
    assert_int_equal(committed("g", 4), -1);

    reset_offset("g", 5, 9);
    listed = list_offsets("g");
    assert_int_equal(listed.partitions_count, 5);
    assert_int_equal(listed.partitions[3].committed_offset, 9);
    subscribe("g", 't', member);
    assert_int_equal(committed("g", 4), 0);
    assert_int_equal(committed("g", 5), 9);
    assert_int_equal(committed("g", 6), 0);
}

static void only_groups_that_commit_in_a_topic_start_added_partitions_at_the_beginning(void **state)
{
    char member[CONSUMER_MEMBER_ID_MAX + 1];

    write_record(1); /* an empty partition would get an offset */
    commit_as_member("running", member, subscribe("running", 't', member));
    commit_as_member("other", member, subscribe("other", 'u', member));
    subscribe("listener", 't', member);
    commit_as_member("stopped", member, subscribe("stopped", 't', member));
    assert_int_equal(ask_leave(3, "stopped", member), 0);
    grow_topic(5);
    assert_int_equal(committed("running", 4), 0);
    write_record(4);
    commit_as_member("late", member, subscribe("late", 't', member));
    grow_topic(6);
    grow_topic(8);

    kafka_door_close(&k);
    door_kill(&d, 1);
    door_start(&d, 1);
    door_run(&d, 5000);
    kafka_door_open(&k, &d, 1);
    subscribe("stopped", 't', member);
    for (int32_t partition = 4; partition < 8; partition++) {
        assert_int_equal(committed("running", partition), 0);
        assert_int_equal(committed("stopped", partition), 0);
        assert_int_equal(committed("late", partition), partition == 4 ? -1 : 0);
        assert_int_equal(committed("other", partition), -1);
        assert_int_equal(committed("listener", partition), -1);
    }
    assert_int_equal(committed("running", 1), -1);
    assert_int_equal(committed("stopped", 3), 40);
}

/* A rebalance gives @member of "g" this partition of "t". Returns the generation. */
static int32_t hold_partition(char member[CONSUMER_MEMBER_ID_MAX + 1], uint8_t partition)
{
    const uint8_t held[] = {0, 0, 0, 0, 0, 1, 0, 1, 't', 0, 0, 0, 1, 0, 0, 0, partition, 0, 0, 0, 0};
    struct kafka_sync_group_request m;
    struct kafka_sync_group_response r;

    kafka_sync_group_request_init(&m);
    m.generation_id = join_for("g", 't', member);
    m.group_id = kafka_string("g");
    m.member_id = kafka_string(member);
    m.assignments = &(struct kafka_sync_group_request_assignment){m.member_id, {held, sizeof held}};
    m.assignments_count = 1;
    kafka_door_ask(&k, KAFKA_API_SYNC_GROUP, 3, &m, &r);
    assert_int_equal(r.error_code, 0);
    return m.generation_id;
}

/* As another client on the member's host sees it. */
static int64_t monitored(int32_t partition)
{
    struct kafka_door monitor;
    int16_t error;

    kafka_door_open(&monitor, &d, 1);
    snprintf(monitor.session.peer, sizeof monitor.session.peer, "10.1.2.3:9999");
    int64_t offset = ask_fetch(&monitor, 7, "g", partition, &error).committed_offset;
    assert_int_equal(error, 0);
    kafka_door_close(&monitor);
    return offset;
}

static void a_running_group_without_commits_starts_an_added_partition_at_the_beginning_once(void **state)
{
    char member[CONSUMER_MEMBER_ID_MAX + 1];

    subscribe("g", 't', member);
    grow_topic(6);
    assert_int_equal(committed("g", 4), -1); /* it does not hold it yet */
    hold_partition(member, 4);
    assert_int_equal(monitored(4), -1);
    assert_int_equal(committed("g", 4), 0);
    assert_int_equal(list_offsets("g").partitions_count, 0);
    hold_partition(member, 4);
    assert_int_equal(committed("g", 4), -1);

    assert_int_equal(ask_leave(3, "g", member), 0);
    member[0] = '\0';
    hold_partition(member, 5);
    assert_int_equal(committed("g", 5), -1);
}

static void a_member_that_has_long_held_an_added_partition_does_not_go_back(void **state)
{
    char member[CONSUMER_MEMBER_ID_MAX + 1];

    subscribe("g", 't', member);
    grow_topic(6);
    int32_t generation = hold_partition(member, 4);
    for (int i = 0; i < 3; i++) {
        door_run(&d, 50000);
        assert_int_equal(ask_heartbeat(&k, 3, "g", member, generation), 0);
    }
    hold_partition(member, 4);
    assert_int_equal(committed("g", 4), -1);
    hold_partition(member, 5);
    assert_int_equal(committed("g", 5), 0);
}

int main(void)
{
#define ONE(test) cmocka_unit_test_setup_teardown(test, open_one_node, close_nodes)
    const struct CMUnitTest tests[] = {
        ONE(the_coordinator_is_found_in_every_version),
        ONE(a_members_life_in_every_version),
        ONE(a_group_that_is_not_there_is_dead),
        ONE(lists_are_filtered_by_state_and_type),
        ONE(metadata_above_the_limit_is_refused_beside_the_others),
        ONE(an_error_of_a_whole_commit_is_told_of_each_partition),
        ONE(offsets_of_several_groups_and_of_all_topics),
        ONE(offsets_are_deleted),
        cmocka_unit_test_setup_teardown(another_node_is_not_the_coordinator, open_three_nodes, close_nodes),
        cmocka_unit_test_setup_teardown(a_coordinator_that_is_cut_off_returns_no_offsets, open_three_nodes,
                                        close_nodes),
        cmocka_unit_test_setup_teardown(a_coordinator_moves_back_after_the_session_of_a_lost_member, open_three_nodes,
                                        close_nodes),
        ONE(a_leave_gets_through_behind_a_parked_join),
        ONE(a_static_member_comes_back_under_its_instance),
        ONE(a_member_that_its_connection_has_abandoned_is_removed),
        ONE(two_joins_at_once_become_one_member),
        ONE(a_client_may_hang_up_while_it_waits),
        ONE(a_group_starts_at_the_beginning_of_each_recreated_topic),
        ONE(only_a_group_that_commits_keeps_its_start_in_a_recreated_topic),
        ONE(a_stopped_group_lists_added_partitions_but_stores_nothing),
        ONE(a_running_group_without_commits_starts_an_added_partition_at_the_beginning_once),
        ONE(a_member_that_has_long_held_an_added_partition_does_not_go_back),
        ONE(only_groups_that_commit_in_a_topic_start_added_partitions_at_the_beginning),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
