/* __consumer_offsets as Kafka's clients see it, on nodes in the simulated world. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/offsets_topic.h"
#include "node/service/consumer/service_group.h"
#include "node/service/service_view.h"
#include "proto/base/crc32c.h"
#include "proto/base/cursor.h"
#include "proto/kafka/messages/create_partitions.h"
#include "proto/kafka/messages/delete_groups.h"
#include "proto/kafka/messages/describe_configs.h"
#include "proto/kafka/messages/describe_producers.h"
#include "proto/kafka/messages/find_coordinator.h"
#include "proto/kafka/messages/join_group.h"
#include "proto/kafka/messages/offset_commit.h"
#include "proto/kafka/messages/offset_for_leader_epoch.h"
#include "proto/record/record_iter.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/kafka_calls.h"

#define NAME OFFSETS_TOPIC_NAME
#define COORDINATORS 16
#define TOPIC_RESOURCE 2
#define TEXT_SIZE 512

/* ---- the cluster ------------------------------------------------------------------------------------------------- */

/* All tests use the group "g". */
static int32_t partition_of(const char *group)
{
    return (int32_t)(crc32c(0, group, strlen(group)) % COORDINATORS);
}

static void connect_to(unsigned node)
{
    kafka_door_close(&k);
    kafka_door_open(&k, &d, node);
}

static void connect_to_coordinator(void)
{
    struct kafka_find_coordinator_response r;

    door_run(&d, 5000);
    kafka_door_ask(&k, KAFKA_API_FIND_COORDINATOR, 2,
                   &(struct kafka_find_coordinator_request){.key = kafka_string("g")}, &r);
    assert_int_equal(r.error_code, 0);
    connect_to((unsigned)r.node_id);
}

static void open_cluster(unsigned nodes, uint32_t version)
{
    door_defaults(&d);
    d.shards = 2;
    d.version_max = version;
    d.snapshots.min_bytes = 1024;
    door_open(&d, nodes);
    assert_int_equal(door_create_topic(&d, "t", 2, nodes, &topic), 0);
    kafka_door_open(&k, &d, 1);
}

static int one_node(void **state)
{
    open_cluster(1, 0);
    connect_to_coordinator();
    return 0;
}

static int three_nodes(void **state)
{
    open_cluster(3, 0);
    connect_to_coordinator();
    connect_to_coordinator(); /* by now the preferred node leads */
    return 0;
}

static void send_commit(struct kafka_door *at, const char *group, const char *name, int32_t partition, int64_t offset)
{
    struct kafka_offset_commit_request_partition p = {.partition_index = partition,
                                                      .committed_offset = offset,
                                                      .committed_leader_epoch = 5,
                                                      .committed_metadata = kafka_string("note")};
    struct kafka_offset_commit_request_topic t = {.name = kafka_string(name), .partitions = &p, .partitions_count = 1};
    struct kafka_offset_commit_request m;
    struct kafka_offset_commit_response r;

    kafka_offset_commit_request_init(&m);
    m.group_id = kafka_string(group);
    m.topics = &t;
    m.topics_count = 1;
    kafka_door_ask(at, KAFKA_API_OFFSET_COMMIT, 8, &m, &r);
    assert_int_equal(r.topics[0].partitions[0].error_code, 0);
}

static void commit(const char *name, int32_t partition, int64_t offset)
{
    send_commit(&k, "g", name, partition, offset);
}

static void delete_group(void)
{
    struct kafka_string group = kafka_string("g");
    struct kafka_delete_groups_response r;

    kafka_door_ask(&k, KAFKA_API_DELETE_GROUPS, 2,
                   &(struct kafka_delete_groups_request){.groups_names = &group, .groups_names_count = 1}, &r);
    assert_int_equal(r.results[0].error_code, 0);
}

/* ---- a reader ---------------------------------------------------------------------------------------------------- */

static const char *take_string(struct cursor *c, char out[TEXT_SIZE])
{
    int16_t size = cursor_i16_be(c);

    assert_in_range(size + 1, 0, TEXT_SIZE);
    snprintf(out, TEXT_SIZE, "%.*s", size < 0 ? 0 : size, size < 0 ? "" : (const char *)cursor_bytes(c, (size_t)size));
    return out;
}

static void print_commit(FILE *out, struct cursor *value, int64_t timestamp)
{
    char text[TEXT_SIZE];

    fprintf(out, "%lld", (long long)cursor_i64_be(value));
    assert_int_equal(cursor_i32_be(value), 5);
    assert_string_equal(take_string(value, text), "note");
    assert_int_equal(cursor_i64_be(value), timestamp);
    assert_in_range(service_wall_ms(k.session.service) - timestamp, 0, 600000);
}

static void print_group(FILE *out, struct cursor *value, int64_t timestamp)
{
    char leader[TEXT_SIZE];
    char text[TEXT_SIZE];

    fprintf(out, "%s,", take_string(value, text));
    fprintf(out, "%d,", cursor_i32_be(value));
    fprintf(out, "%s,", take_string(value, text));
    (void)take_string(value, leader);
    assert_int_equal(cursor_i64_be(value), timestamp);
    assert_int_equal(cursor_i32_be(value), 1);
    assert_string_equal(take_string(value, text), leader);
    assert_int_equal(cursor_i16_be(value), -1); /* no instance id */
    fprintf(out, "%s,", take_string(value, text));
    (void)take_string(value, text); /* the host */
    fprintf(out, "%d,", cursor_i32_be(value));
    fprintf(out, "%d,", cursor_i32_be(value));
    assert_int_equal(cursor_i32_be(value), 3);
    fprintf(out, "%.3s", (const char *)cursor_bytes(value, 3));
    assert_int_equal(cursor_i32_be(value), 0); /* no assignment yet */
}

/* "offset:group/topic/partition=committed offset " or "offset:group=metadata ". A tombstone has no value. */
static void print_record(FILE *out, const struct record *record)
{
    char text[TEXT_SIZE];
    struct cursor key;
    struct cursor value;
    int16_t type;

    cursor_init(&key, record->key, (size_t)record->key_length);
    type = cursor_i16_be(&key);
    assert_in_range(type, 1, 2);
    fprintf(out, "%lld:%s", (long long)record->offset, take_string(&key, text));
    if (type == 1) {
        fprintf(out, "/%s", take_string(&key, text));
        fprintf(out, "/%d", cursor_i32_be(&key));
    }
    assert_true(!cursor_failed(&key) && cursor_left(&key) == 0);
    fputc('=', out);
    if (record->value_length >= 0) {
        cursor_init(&value, record->value, (size_t)record->value_length);
        assert_int_equal(cursor_i16_be(&value), 3);
        (type == 1 ? print_commit : print_group)(out, &value, record->timestamp);
        assert_true(!cursor_failed(&value) && cursor_left(&value) == 0);
    }
    fputc(' ', out);
}

static void expect_records(struct kafka_bytes records, const char *expected)
{
    char text[TEXT_SIZE] = "";
    FILE *out = fmemopen(text, sizeof text, "w");
    struct record_iter it;
    struct record record;

    for (size_t at = 0; at < (size_t)records.length; at += it.batch.size) {
        assert_int_equal(record_iter_init(&it, records.data + at, (size_t)records.length - at, NULL), 0);
        assert_true(record_batch_intact(records.data + at, it.batch.size));
        while (record_iter_next(&it, &record)) {
            print_record(out, &record);
        }
        assert_int_equal(record_iter_error(&it), 0);
    }
    fclose(out);
    assert_string_equal(text, expected);
}

static struct kafka_metadata_response_topic describe(void)
{
    struct kafka_metadata_request_topic t = {.name = kafka_string(NAME)};
    struct kafka_metadata_response r;

    kafka_door_ask(&k, KAFKA_API_METADATA, 12, &(struct kafka_metadata_request){.topics = &t, .topics_count = 1}, &r);
    return r.topics[0];
}

static struct kafka_fetch_response_partition fetch_from(int16_t version, int64_t offset, int32_t max_bytes)
{
    struct uuid id = describe().topic_id;
    struct fetch f = {.partition = partition_of("g"), .offset = offset, .leader_epoch = -1, .max_bytes = max_bytes};

    return fetch_as(version, &f, NAME, &id);
}

static void expect_from(int64_t offset, const char *expected)
{
    struct kafka_fetch_response_partition p = fetch_from(NEWEST, offset, 0);

    assert_int_equal(p.error_code, 0);
    assert_int_equal(p.last_stable_offset, p.high_watermark);
    expect_records(p.records, expected);
}

static int64_t offset_at(int64_t timestamp)
{
    struct kafka_list_offsets_request_partition p = {partition_of("g"), -1, timestamp};
    struct kafka_list_offsets_request_topic t = {.name = kafka_string(NAME), .partitions = &p, .partitions_count = 1};
    struct kafka_list_offsets_response r;

    kafka_door_ask(&k, KAFKA_API_LIST_OFFSETS, 7, &(struct kafka_list_offsets_request){.topics = &t, .topics_count = 1},
                   &r);
    assert_int_equal(r.topics[0].partitions[0].error_code, 0);
    return r.topics[0].partitions[0].offset;
}

static int64_t end_of_epoch(int32_t epoch)
{
    struct kafka_offset_for_leader_epoch_request_partition p = {partition_of("g"), -1, epoch};
    struct kafka_offset_for_leader_epoch_request_topic t = {kafka_string(NAME), &p, 1};
    struct kafka_offset_for_leader_epoch_response r;

    kafka_door_ask(&k, KAFKA_API_OFFSET_FOR_LEADER_EPOCH, 4,
                   &(struct kafka_offset_for_leader_epoch_request){.topics = &t, .topics_count = 1}, &r);
    assert_int_equal(r.topics[0].partitions[0].error_code, 0);
    return r.topics[0].partitions[0].end_offset;
}

static void send_waiting_fetch(struct kafka_door *at, int64_t offset, int32_t wait_ms)
{
    struct kafka_fetch_request_partition p;
    struct kafka_fetch_request_topic t = {.topic = kafka_string(NAME), .partitions = &p, .partitions_count = 1};
    struct kafka_fetch_request m;

    kafka_fetch_request_partition_init(&p);
    p.partition = partition_of("g");
    p.fetch_offset = offset;
    p.partition_max_bytes = 1 << 20;
    kafka_fetch_request_init(&m);
    m.max_wait_ms = wait_ms;
    m.min_bytes = 1;
    m.topics = &t;
    m.topics_count = 1;
    kafka_door_send(at, KAFKA_API_FETCH, 11, &m);
}

/* ---- tests ------------------------------------------------------------------------------------------------------- */

static void it_has_the_newest_commit_of_each_partition(void **state)
{
    int64_t between_ms;

    commit("t", 0, 10);
    commit("t", 1, 20);
    assert_int_equal(offset_at(-1), 2);
    door_run(&d, 10);
    between_ms = service_wall_ms(k.session.service);
    commit("t", 1, 21);
    expect_from(0, "0:g/t/0=10 2:g/t/1=21 ");
    expect_from(1, "2:g/t/1=21 ");
    expect_from(3, "");
    expect_records(fetch_from(4, 0, 1).records, "0:g/t/0=10 ");
    assert_int_equal(fetch_from(NEWEST, 4, 0).error_code, KAFKA_ERROR_OFFSET_OUT_OF_RANGE);
    assert_int_equal(offset_at(-2), 0);
    assert_int_equal(offset_at(-3), 2);
    assert_int_equal(offset_at(between_ms), 2);
    assert_int_equal(offset_at(INT64_MAX), -1);
    commit(NAME, 15, 3); /* a consumer of this topic may commit too */
    delete_group();
    expect_from(3, "4:g/t/0= 5:g/t/1= 6:g/__consumer_offsets/15= 7:g= ");
}

static void it_has_the_members_of_classic_groups(void **state)
{
    struct kafka_join_group_request_protocol protocol = {kafka_string("range"), {(const uint8_t *)"sub", 3}};
    struct kafka_join_group_request m;
    struct kafka_join_group_response r;

    kafka_join_group_request_init(&m);
    m.group_id = kafka_string("g");
    m.session_timeout_ms = 30000;
    m.rebalance_timeout_ms = 20000;
    m.protocol_type = kafka_string("consumer");
    m.protocols = &protocol;
    m.protocols_count = 1;
    kafka_door_ask(&k, KAFKA_API_JOIN_GROUP, 3, &m, &r);
    assert_int_equal(r.error_code, 0);
    expect_from(0, "0:g=consumer,1,range,tester,20000,30000,sub ");
}

static void a_fetch_waits_for_the_next_commit(void **state)
{
    struct kafka_fetch_response r;
    struct kafka_door other;

    send_waiting_fetch(&k, 0, 500);
    assert_false(kafka_door_wait(&k, KAFKA_API_FETCH, 11, &r, 400));
    assert_true(kafka_door_wait(&k, KAFKA_API_FETCH, 11, &r, 400));
    expect_records(r.responses[0].partitions[0].records, "");
    send_waiting_fetch(&k, 0, 30000);
    door_run(&d, 100);
    kafka_door_open(&other, &d, 1);
    send_commit(&other, "g", "t", 0, 10);
    assert_true(kafka_door_wait(&k, KAFKA_API_FETCH, 11, &r, 100));
    expect_records(r.responses[0].partitions[0].records, "0:g/t/0=10 ");
    send_waiting_fetch(&other, 1, 30000); /* its client leaves while it waits */
    door_run(&d, 100);
    kafka_door_close(&other);
}

static void a_fetch_reads_each_partition_once(void **state)
{
    struct kafka_fetch_request_partition p[2];
    struct kafka_fetch_request_topic t = {.topic = kafka_string(NAME), .partitions = p, .partitions_count = 2};
    const struct kafka_fetch_response_partition *out;
    struct kafka_fetch_request m;
    struct kafka_fetch_response r;

    commit("t", 0, 10);
    kafka_fetch_request_partition_init(&p[0]);
    p[0].partition = partition_of("g");
    p[1] = p[0];
    kafka_fetch_request_init(&m);
    m.topics = &t;
    m.topics_count = 1;
    kafka_door_ask(&k, KAFKA_API_FETCH, 11, &m, &r);
    out = r.responses[0].partitions;
    assert_int_equal(out[0].error_code + out[1].error_code, KAFKA_ERROR_INVALID_REQUEST);
    expect_records(out[out[0].error_code != 0].records, "0:g/t/0=10 ");
}

static void a_topic_that_is_created_again_keeps_its_commits(void **state)
{
    commit("t", 0, 10);
    commit("t", 1, 20);
    expect_from(0, "0:g/t/0=10 1:g/t/1=20 ");
    assert_int_equal(door_purge_topic(&d, "t"), 0);
    assert_int_equal(door_create_topic(&d, "t", 2, 1, &topic), 0);
    commit("t", 1, 1);
    door_run(&d, 20000);
    /* The old offsets get tombstones when their topic loses its name, and when they are purged. The commit is last. */
    expect_from(2, "3:g/t/0= 4:g/t/1= 8:g/t/0= 9:g/t/1= 10:g/t/1=1 ");
}

static void a_reader_continues_after_a_failover_and_a_restart(void **state)
{
    int32_t epoch = describe().partitions[partition_of("g")].leader_epoch;
    unsigned first = k.at;
    struct uuid id;

    assert_int_equal(door_create_topic(&d, "gone", 1, 3, &id), 0);
    commit("gone", 0, 7);
    commit("t", 0, 10);
    expect_from(0, "0:g/gone/0=7 1:g/t/0=10 ");
    assert_int_equal(door_purge_topic(&d, "gone"), 0);
    door_run(&d, 20000);
    connect_to(first % 3 + 1);
    assert_int_equal(fetch_from(NEWEST, 2, 0).error_code, KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER);
    door_kill(&d, first);
    connect_to_coordinator();
    assert_int_equal(end_of_epoch(epoch), 7);
    expect_from(2, "2:g/gone/0= 5:g/gone/0= 6:g/t/0=10 ");
    for (int64_t offset = 1; offset <= 50; offset++) { /* enough for snapshots */
        commit("t", 1, offset);
    }
    kafka_door_close(&k);
    door_kill(&d, first % 3 + 1);
    door_kill(&d, (first + 1) % 3 + 1);
    door_run(&d, 1000);
    for (unsigned node = 1; node <= 3; node++) {
        door_start(&d, node);
    }
    door_run(&d, 60000);
    kafka_door_open(&k, &d, 1);
    connect_to_coordinator();
    expect_from(2, "2:g/gone/0= 5:g/gone/0= 6:g/t/0=10 56:g/t/1=50 ");
}

static void a_waiting_fetch_ends_with_the_leadership(void **state)
{
    struct kafka_fetch_response r;

    send_waiting_fetch(&k, 0, 30000);
    door_run(&d, 100);
    door_kill(&d, k.at % 3 + 1);
    door_kill(&d, (k.at + 1) % 3 + 1);
    assert_true(kafka_door_wait(&k, KAFKA_API_FETCH, 11, &r, 20000));
    assert_int_equal(r.responses[0].partitions[0].error_code, KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER);
}

static void allow(struct door_conn *admin, enum acl_operation operation, enum acl_resource resource, const char *name)
{
    Acl rule = acl_make(ACCESS_ANONYMOUS, operation, resource, name, "*");

    assert_int_equal(access_wait(admin, access_send_item(admin, ACCESS_ACLS, &rule.base, true)), 0);
}

static void a_reader_sees_only_the_groups_and_topics_that_it_may_describe(void **state)
{
    struct door_conn *admin = door_connect_admin(&d, 1);
    struct fetch f = {.partition = partition_of("g"), .leader_epoch = -1};
    struct uuid id;

    assert_int_equal(door_create_topic(&d, "secret", 1, 1, &id), 0);
    commit("t", 0, 10);
    commit("secret", 0, 20);
    id = describe().topic_id;
    allow(admin, ACL_DESCRIBE, ACL_TOPIC, "t");
    assert_int_equal(access_wait(admin, access_send_config(admin, "authorization", "enforce")), 0);
    connect_to(1);
    assert_int_equal(describe().error_code, KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(fetch_as(NEWEST, &f, NAME, &id).error_code, KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
    allow(admin, ACL_DESCRIBE, ACL_TOPIC, NAME);
    assert_int_equal(fetch_as(11, &f, NAME, &id).error_code, KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
    allow(admin, ACL_READ, ACL_TOPIC, NAME);
    expect_from(0, "1:= "); /* the placeholder takes it to the end */
    allow(admin, ACL_DESCRIBE, ACL_GROUP, "g");
    expect_from(0, "0:g/t/0=10 1:= ");
    allow(admin, ACL_READ, ACL_TOPIC, "secret");
    expect_from(0, "0:g/t/0=10 1:g/secret/0=20 ");
}

static void it_is_listed_as_internal_and_compacted(void **state)
{
    struct kafka_string key = kafka_string("cleanup.policy");
    struct kafka_describe_configs_request_resource resource = {TOPIC_RESOURCE, kafka_string(NAME), &key, 1};
    struct kafka_describe_producers_request_topic asked = {kafka_string(NAME), &(int32_t){0}, 1};
    struct kafka_describe_producers_response producers;
    struct kafka_describe_configs_response configs;
    struct kafka_metadata_response all;

    kafka_door_ask(&k, KAFKA_API_METADATA, 12, &(struct kafka_metadata_request){.topics_count = -1}, &all);
    assert_int_equal(all.topics_count, 2);
    assert_false(all.topics[0].is_internal);
    assert_true(all.topics[1].is_internal && kafka_string_equal(all.topics[1].name, kafka_string(NAME)));
    assert_int_equal(all.topics[1].partitions_count, COORDINATORS);
    kafka_door_ask(&k, KAFKA_API_DESCRIBE_CONFIGS, 4,
                   &(struct kafka_describe_configs_request){.resources = &resource, .resources_count = 1}, &configs);
    assert_true(kafka_string_equal(configs.results[0].configs[0].value, kafka_string("compact")));
    kafka_door_ask(&k, KAFKA_API_DESCRIBE_PRODUCERS, 0,
                   &(struct kafka_describe_producers_request){.topics = &asked, .topics_count = 1}, &producers);
    assert_int_equal(producers.topics[0].partitions[0].error_code, 0);
}

static void it_cannot_be_changed(void **state)
{
    struct kafka_delete_records_request_partition p = {0};
    struct kafka_delete_records_request_topic t = {kafka_string(NAME), &p, 1};
    struct kafka_create_partitions_request_topic more = {kafka_string(NAME), COORDINATORS + 1, NULL, -1};
    struct kafka_create_partitions_response grown;
    struct kafka_delete_records_response deleted;
    uint8_t batch[BATCH_ROOM];
    size_t size = door_batch(batch, sizeof batch, -1, 0, 0, 10, 0);
    struct uuid id;

    assert_int_equal(produce(NEWEST, NAME, 0, -1, batch, size).error_code, KAFKA_ERROR_INVALID_TOPIC);
    assert_int_equal(set_config_of(TOPIC_RESOURCE, NAME, "retention.ms", "1000", SET), KAFKA_ERROR_INVALID_TOPIC);
    kafka_door_ask(&k, KAFKA_API_DELETE_RECORDS, 2,
                   &(struct kafka_delete_records_request){.topics = &t, .topics_count = 1}, &deleted);
    assert_int_equal(deleted.topics[0].partitions[0].error_code, KAFKA_ERROR_INVALID_TOPIC);
    kafka_door_ask(&k, KAFKA_API_CREATE_PARTITIONS, 3,
                   &(struct kafka_create_partitions_request){.topics = &more, .topics_count = 1}, &grown);
    assert_int_equal(grown.results[0].error_code, KAFKA_ERROR_INVALID_TOPIC);
    assert_int_equal(door_delete_topic(&d, NAME), ERR_INVALID_TOPIC);
    assert_int_equal(door_create_topic(&d, NAME, 1, 1, &id), ERR_TOPIC_EXISTS);
}

static void asking_for_it_creates_the_coordinators(void **state)
{
    open_cluster(1, 0);
    k.settings.auto_create_topics = true;
    (void)metadata(NEWEST, NAME, true);
    door_run(&d, 5000);
    assert_int_equal(describe().partitions_count, COORDINATORS);
}

static void a_users_topic_of_that_name_keeps_working_after_the_upgrade(void **state)
{
    uint8_t batch[BATCH_ROOM];
    size_t size = door_batch(batch, sizeof batch, -1, 0, 0, 10, 0);
    struct uuid id;

    open_cluster(1, OFFSETS_TOPIC_VERSION - 1);
    connect_to_coordinator();
    commit("t", 0, 10);
    assert_int_equal(describe().error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(door_create_topic(&d, NAME, 1, 1, &id), 0);
    kafka_door_close(&k);
    door_stop(&d, 1);
    door_run(&d, 5000);
    d.version_max = 0;
    door_start(&d, 1);
    door_run(&d, 5000);
    kafka_door_open(&k, &d, 1);
    assert_false(describe().is_internal);
    assert_int_equal(produce(NEWEST, NAME, 0, -1, batch, size).error_code, 0);
    assert_int_equal(fetch_as(NEWEST, &(struct fetch){.leader_epoch = -1}, NAME, &id).records.length, size);
    assert_int_equal(door_delete_topic(&d, NAME), 0);
    expect_from(0, "0:g/t/0=10 ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(it_has_the_newest_commit_of_each_partition, one_node, teardown),
        cmocka_unit_test_setup_teardown(it_has_the_members_of_classic_groups, one_node, teardown),
        cmocka_unit_test_setup_teardown(a_fetch_waits_for_the_next_commit, one_node, teardown),
        cmocka_unit_test_setup_teardown(a_fetch_reads_each_partition_once, one_node, teardown),
        cmocka_unit_test_setup_teardown(a_topic_that_is_created_again_keeps_its_commits, one_node, teardown),
        cmocka_unit_test_setup_teardown(a_reader_continues_after_a_failover_and_a_restart, three_nodes, teardown),
        cmocka_unit_test_setup_teardown(a_waiting_fetch_ends_with_the_leadership, three_nodes, teardown),
        cmocka_unit_test_setup_teardown(a_reader_sees_only_the_groups_and_topics_that_it_may_describe, one_node,
                                        teardown),
        cmocka_unit_test_setup_teardown(it_is_listed_as_internal_and_compacted, one_node, teardown),
        cmocka_unit_test_setup_teardown(it_cannot_be_changed, one_node, teardown),
        cmocka_unit_test_teardown(asking_for_it_creates_the_coordinators, teardown),
        cmocka_unit_test_teardown(a_users_topic_of_that_name_keeps_working_after_the_upgrade, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
