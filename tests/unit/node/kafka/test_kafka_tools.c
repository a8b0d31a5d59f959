/* What Kafka's tools rely on: rollback plans, the broker's release, its configs, and the epochs of offsets. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "node/service/service_view.h"
#include "proto/kafka/messages/alter_replica_log_dirs.h"
#include "proto/kafka/messages/api_versions.h"
#include "proto/kafka/messages/describe_configs.h"
#include "proto/kafka/messages/describe_delegation_token.h"
#include "proto/kafka/messages/incremental_alter_configs.h"
#include "proto/kafka/messages/offset_for_leader_epoch.h"
#include "proto/record/record_batch.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/kafka_calls.h"

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
#define BROKER 4

static int16_t move_to(const char *path, const char *name, int32_t partition)
{
    struct kafka_alter_replica_log_dirs_request_topic t = {kafka_string(name), &partition, 1};
    struct kafka_alter_replica_log_dirs_request_dir dir = {kafka_string(path), &t, 1};
    struct kafka_alter_replica_log_dirs_request m = {.dirs = &dir, .dirs_count = 1};
    struct kafka_alter_replica_log_dirs_response r;

    kafka_door_ask(&k, KAFKA_API_ALTER_REPLICA_LOG_DIRS, 2, &m, &r);
    assert_true(kafka_string_equal(r.results[0].topic_name, t.name));
    assert_int_equal(r.results[0].partitions[0].partition_index, partition);
    return r.results[0].partitions[0].error_code;
}

static void a_replica_can_be_assigned_to_its_own_directory(void **state)
{
    const char *dir = service_log_dir(k.session.service, 0);

    assert_int_equal(set_config_of(BROKER, "1", "replica.alter.log.dirs.io.max.bytes.per.second", "1000", SET), 0);
    assert_int_equal(move_to(dir, "t", 0), 0);
    assert_int_equal(move_to(dir, "t", 1), 0);
    assert_int_equal(move_to("/absent", "t", 0), KAFKA_ERROR_LOG_DIR_NOT_FOUND);
    assert_int_equal(move_to(dir, "t", 2), KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(move_to(dir, "absent", 0), KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
}

static void the_release_shows_in_features_and_apis(void **state)
{
    struct kafka_describe_delegation_token_request describe = {0};
    struct kafka_describe_delegation_token_response tokens;
    struct kafka_api_versions_request m;
    struct kafka_api_versions_response r;

    kafka_api_versions_request_init(&m);
    kafka_door_ask(&k, KAFKA_API_API_VERSIONS, 3, &m, &r);
    assert_true(kafka_string_equal(r.supported_features[0].name, kafka_string("metadata.version")));
    assert_true(kafka_string_equal(r.finalized_features[1].name, kafka_string("metadata.version")));
    assert_int_equal(r.finalized_features[1].max_version_level, 25);
    for (int16_t key = 8; key <= 51; key++) { /* franz-go takes the first gap for the broker's release */
        assert_non_null(kafka_api_find(key));
    }
    kafka_door_ask(&k, KAFKA_API_DESCRIBE_DELEGATION_TOKEN, 3, &describe, &tokens);
    assert_int_equal(tokens.error_code, KAFKA_ERROR_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
}

static const char *broker_config(const char *name)
{
    static char value[256];
    struct kafka_string key = kafka_string(name);
    struct kafka_describe_configs_request_resource resource = {BROKER, kafka_string("1"), &key, 1};
    struct kafka_describe_configs_request m = {.resources = &resource, .resources_count = 1};
    struct kafka_describe_configs_response r;

    m.include_documentation = true;
    kafka_door_ask(&k, KAFKA_API_DESCRIBE_CONFIGS, 4, &m, &r);
    assert_int_equal(r.results[0].configs_count, 1);
    const struct kafka_describe_configs_response_config *config = &r.results[0].configs[0];
    assert_true(config->read_only && config->documentation.length > 0);
    snprintf(value, sizeof value, "%.*s", config->value.length, config->value.length > 0 ? config->value.data : "");
    return value;
}

static void broker_configs_follow_the_node(void **state)
{
    struct door_conn *admin = door_connect_admin(&d, 1);

    assert_string_equal(broker_config("log.dirs"), service_log_dir(k.session.service, 0));
    assert_string_equal(broker_config("log.cleaner.threads"), "2");
    assert_string_equal(broker_config("process.roles"), "broker,controller");
    assert_string_equal(broker_config("inter.broker.protocol.version"), "4.0-IV3");
    assert_string_equal(broker_config("remote.log.storage.system.enable"), "false");
    assert_string_equal(broker_config("authorizer.class.name"), "");
    assert_string_equal(broker_config("sasl.enabled.mechanisms"), "");
    assert_int_equal(access_wait(admin, access_send_config(admin, "group.consumer.session.timeout.ms", "50000")), 0);
    assert_string_equal(broker_config("group.consumer.session.timeout.ms"), "50000");
    assert_int_equal(access_wait(admin, access_send_config(admin, "fetch.max.bytes", "1024")), 0);
    assert_string_equal(broker_config("fetch.max.bytes"), "1024");
    produce_one(0, 2000, 1000);
    produce_one(0, 2000, 1000);
    assert_in_range(fetch(&(struct fetch){.leader_epoch = -1}).records.length, 2000, 2999);
    assert_int_equal(set_config_of(32, "g", "streams.assignor.name", "", SET), 0);
    assert_int_not_equal(set_config_of(BROKER, "1", "log.dirs", "/other", SET), 0);
}

static void values_out_of_range_are_refused_in_kafkas_words(void **state)
{
    static const struct {
        int8_t type;
        const char *resource, *key, *value, *says;
    } cases[] = {
        {2, "t", "min.cleanable.dirty.ratio", "1.1", "dirty.ratio: Value must be no more than 1"},
        {2, "t", "retention.ms", "-2", "Invalid value -2 for configuration retention.ms: Value must be at least -1"},
        {2, "t", "retention.ms", "soon", "retention.ms=soon: allowed is -1 to"},
        {2, "t", "once.repeat", "7", "once.repeat: String must be one of: drop, refuse"},
        {32, "g", "streams.num.standby.replicas", "3", "streams.num.standby.replicas must be less than or equal to 2"},
        {BROKER, "", "min.insync.replicas", "3", "min.insync.replicas: Value must be no more than 2"},
        {BROKER, "1", "num.io.threads", "3", "Cannot update these configs dynamically: [num.io.threads]"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct kafka_incremental_alter_configs_request_config config = {kafka_string(cases[i].key), SET,
                                                                        kafka_string(cases[i].value)};
        struct kafka_incremental_alter_configs_request_resource resource = {
            cases[i].type, kafka_string(cases[i].resource), &config, 1};
        struct kafka_incremental_alter_configs_request m = {.resources = &resource, .resources_count = 1};
        struct kafka_incremental_alter_configs_response r;

        kafka_door_ask(&k, KAFKA_API_INCREMENTAL_ALTER_CONFIGS, 1, &m, &r);
        struct kafka_string said = r.responses[0].error_message;
        assert_true(said.length > 0);
        assert_non_null(memmem(said.data, (size_t)said.length, cases[i].says, strlen(cases[i].says)));
    }
}

static void begin_epoch(void)
{
    kafka_door_close(&k);
    door_kill(&d, 1);
    door_start(&d, 1);
    assert_int_equal(door_leader(&d, &topic, 0), 1);
    door_run(&d, 5000);
    kafka_door_open(&k, &d, 1);
}

static int32_t fetched_epoch(int64_t offset)
{
    struct kafka_fetch_response_partition got = fetch(&(struct fetch){.offset = offset, .leader_epoch = -1});
    struct record_batch_header batch;

    assert_int_equal(record_batch_peek(got.records.data, (size_t)got.records.length, &batch), 0);
    return batch.leader_epoch;
}

static int64_t end_of_epoch(int32_t epoch)
{
    struct kafka_offset_for_leader_epoch_request_partition p = {.current_leader_epoch = -1, .leader_epoch = epoch};
    struct kafka_offset_for_leader_epoch_request_topic t = {kafka_string("t"), &p, 1};
    struct kafka_offset_for_leader_epoch_request m = {.replica_id = -1, .topics = &t, .topics_count = 1};
    struct kafka_offset_for_leader_epoch_response r;

    kafka_door_ask(&k, KAFKA_API_OFFSET_FOR_LEADER_EPOCH, 4, &m, &r);
    assert_int_equal(r.topics[0].partitions[0].leader_epoch, epoch);
    return r.topics[0].partitions[0].end_offset;
}

static void expect_lookup(int64_t time_ms, int64_t offset)
{
    struct kafka_list_offsets_response_partition found = list_offset(NEWEST, 0, time_ms);

    assert_int_equal(found.offset, offset);
    assert_int_equal(found.leader_epoch, fetched_epoch(offset));
    assert_int_equal(end_of_epoch(found.leader_epoch), offset + 1);
}

static void an_offset_has_the_epoch_of_its_record(void **state)
{
    static const int64_t times_ms[] = {1000, 3000, 2000};

    for (int64_t i = 0; i < 3; i++) {
        assert_int_equal(produce_one(0, 100, times_ms[i]), i);
        begin_epoch();
    }
    expect_lookup(TIME_LOG_START, 0);
    expect_lookup(TIME_LOCAL_START, 0);
    expect_lookup(1001, 1);
    expect_lookup(TIME_NEWEST, 1);
    assert_int_equal(list_offset(NEWEST, 0, 3001).leader_epoch, -1);
    assert_int_equal(list_offset(NEWEST, 0, TIME_LAST_TIERED).leader_epoch, -1);
    assert_int_equal(delete_records(2).error_code, 0);
    expect_lookup(TIME_LOG_START, 2);
    expect_lookup(TIME_NEWEST, 2);

    int32_t current = metadata(NEWEST, "t", false).partitions[0].leader_epoch;
    assert_true(current > fetched_epoch(2));
    assert_int_equal(list_offset(NEWEST, 0, TIME_HIGH_WATERMARK).leader_epoch, current);
    assert_int_equal(delete_records(3).error_code, 0);
    assert_int_equal(list_offset(NEWEST, 0, TIME_LOG_START).leader_epoch, current);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_replica_can_be_assigned_to_its_own_directory),
        TEST(the_release_shows_in_features_and_apis),
        TEST(broker_configs_follow_the_node),
        TEST(values_out_of_range_are_refused_in_kafkas_words),
        TEST(an_offset_has_the_epoch_of_its_record),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
