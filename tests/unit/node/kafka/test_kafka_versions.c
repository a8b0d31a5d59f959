/* What the newest versions of Kafka's APIs add, and DescribeTopicPartitions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "node/fsm/cluster_features.h"
#include "node/service/service_view.h"
#include "proto/kafka/messages/api_versions.h"
#include "proto/kafka/messages/delete_groups.h"
#include "proto/kafka/messages/describe_log_dirs.h"
#include "proto/kafka/messages/describe_topic_partitions.h"
#include "proto/kafka/messages/streams_group_heartbeat.h"
#include "tests/unit/node/fixture/kafka_calls.h"

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

static void produce_names_topics_by_id(void **state)
{
    uint8_t batch[BATCH_ROOM];
    size_t length = door_batch(batch, sizeof batch, -1, 0, 0, 100, 1000);

    assert_int_equal(produce(13, "t", 0, -1, batch, length).error_code, 0);
    assert_int_equal(produce(13, "t", 9, -1, batch, length).error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(produce(13, "absent", 0, -1, batch, length).error_code, KAFKA_ERROR_UNKNOWN_TOPIC_ID);
}

static int16_t greet(const char *cluster_id, int32_t node)
{
    struct kafka_api_versions_request m;
    struct kafka_api_versions_response r;

    kafka_api_versions_request_init(&m);
    m.cluster_id = kafka_string(cluster_id);
    m.node_id = node;
    kafka_door_ask(&k, KAFKA_API_API_VERSIONS, 5, &m, &r);
    assert_int_equal(r.api_keys_count > 0, r.error_code == 0);
    return r.error_code;
}

static void a_client_that_reached_another_node_must_bootstrap_again(void **state)
{
    struct uuid id = service_cluster_id(k.session.service);
    char text[UUID_TEXT_SIZE];

    uuid_format(&id, text);
    assert_int_equal(greet(NULL, -1), 0);
    assert_int_equal(greet(text, 1), 0);
    assert_int_equal(greet(text, 2), KAFKA_ERROR_REBOOTSTRAP_REQUIRED);
    assert_int_equal(greet("another", 1), KAFKA_ERROR_REBOOTSTRAP_REQUIRED);
    assert_int_equal(greet(text, -1), KAFKA_ERROR_INVALID_REQUEST);
    assert_int_equal(greet(NULL, 1), KAFKA_ERROR_INVALID_REQUEST);
}

static void the_log_directory_reports_its_room(void **state)
{
    struct kafka_describe_log_dirs_request m;
    struct kafka_describe_log_dirs_response r;

    kafka_describe_log_dirs_request_init(&m);
    kafka_door_ask(&k, KAFKA_API_DESCRIBE_LOG_DIRS, 5, &m, &r);
    assert_int_equal(r.results_count, 1);
    assert_in_range(r.results[0].usable_bytes, 1, r.results[0].total_bytes);
    assert_false(r.results[0].is_cordoned);
}

static void a_group_that_is_not_deleted_has_a_reason(void **state)
{
    struct kafka_string name = kafka_string("absent");
    struct kafka_delete_groups_request m = {.groups_names = &name, .groups_names_count = 1};
    struct kafka_delete_groups_response r;

    kafka_door_ask(&k, KAFKA_API_DELETE_GROUPS, 3, &m, &r);
    assert_int_not_equal(r.results[0].error_code, 0);
    assert_true(r.results[0].error_message.length > 0);
}

/* Follows the cursor through all topics. Returns "topic/partition " for each partition, and "| " after each page. */
static const char *pages_of(int32_t limit)
{
    static char listing[256];
    char name[METADATA_NAME_MAX + 1];
    struct kafka_describe_topic_partitions_request_cursor cursor;
    struct kafka_describe_topic_partitions_request m = {.response_partition_limit = limit};
    struct kafka_describe_topic_partitions_response r;
    FILE *out = fmemopen(listing, sizeof listing, "w");

    assert_non_null(out);
    for (int page = 0; page < 10; page++) {
        kafka_door_ask(&k, KAFKA_API_DESCRIBE_TOPIC_PARTITIONS, 0, &m, &r);
        for (int32_t i = 0; i < r.topics_count; i++) {
            for (int32_t p = 0; p < r.topics[i].partitions_count; p++) {
                assert_int_equal(r.topics[i].partitions[p].leader_id, 1);
                fprintf(out, "%.*s/%d ", r.topics[i].name.length, r.topics[i].name.data,
                        r.topics[i].partitions[p].partition_index);
            }
        }
        if (r.next_cursor == NULL) {
            break;
        }
        fputs("| ", out);
        snprintf(name, sizeof name, "%.*s", r.next_cursor->topic_name.length, r.next_cursor->topic_name.data);
        cursor.topic_name = kafka_string(name);
        cursor.partition_index = r.next_cursor->partition_index;
        m.cursor = &cursor;
    }
    fclose(out);
    return listing;
}

static void partitions_are_described_page_by_page(void **state)
{
    struct uuid id;

    assert_int_equal(door_create_topic(&d, "a", 3, 1, &id), 0);
    assert_string_equal(pages_of(2000), "a/0 a/1 a/2 t/0 t/1 ");
    assert_string_equal(pages_of(3), "a/0 a/1 a/2 | t/0 t/1 ");
    assert_string_equal(pages_of(2), "a/0 a/1 | a/2 t/0 | t/1 ");
    assert_string_equal(pages_of(0), "a/0 | a/1 | a/2 | t/0 | t/1 ");
}

static void described_topics_are_never_created(void **state)
{
    struct kafka_describe_topic_partitions_request_topic topics[] = {
        {kafka_string("t")}, {kafka_string("absent")}, {kafka_string("a b")}, {kafka_string("t")}};
    struct kafka_describe_topic_partitions_request_cursor elsewhere = {kafka_string("b"), 0};
    struct kafka_describe_topic_partitions_request m = {
        .topics = topics, .topics_count = 4, .response_partition_limit = 10};
    struct kafka_describe_topic_partitions_response r;

    k.settings.auto_create_topics = true;
    kafka_door_ask(&k, KAFKA_API_DESCRIBE_TOPIC_PARTITIONS, 0, &m, &r);
    assert_int_equal(r.topics_count, 3);
    assert_int_equal(r.topics[0].error_code, KAFKA_ERROR_INVALID_TOPIC);
    assert_int_equal(r.topics[1].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    assert_true(uuid_equal(&r.topics[2].topic_id, &topic));
    m.cursor = &elsewhere;
    kafka_door_ask(&k, KAFKA_API_DESCRIBE_TOPIC_PARTITIONS, 0, &m, &r);
    assert_int_equal(r.topics[0].error_code, KAFKA_ERROR_INVALID_REQUEST);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(produce_names_topics_by_id),
        TEST(a_client_that_reached_another_node_must_bootstrap_again),
        TEST(the_log_directory_reports_its_room),
        TEST(a_group_that_is_not_deleted_has_a_reason),
        TEST(partitions_are_described_page_by_page),
        TEST(described_topics_are_never_created),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
