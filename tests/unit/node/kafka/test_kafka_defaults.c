/* Defaults for all topics, set as Kafka's dynamic broker configs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "node/kafka/kafka_config.h"
#include "proto/kafka/messages/describe_configs.h"
#include "proto/record/record_builder.h"
#include "tests/unit/node/fixture/kafka_calls.h"

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

static int16_t set_default(const char *key, const char *value)
{
    return set_config_of(KAFKA_RESOURCE_BROKER, "", key, value, value != NULL ? SET : DELETE);
}

static const struct metadata_topic *topic_named(const char *name)
{
    return metadata_fsm_topic_named(service_metadata(k.session.service), name);
}

/* "name=value/source " for each synonym of the config. "": it is not listed. */
static const char *sources_of(int8_t type, const char *name, const char *key)
{
    static char text[512];
    struct kafka_string keys = kafka_string(key);
    struct kafka_describe_configs_request_resource resource = {.resource_type = type,
                                                               .resource_name = kafka_string(name),
                                                               .configuration_keys = &keys,
                                                               .configuration_keys_count = 1};
    struct kafka_describe_configs_request m = {.resources = &resource, .resources_count = 1, .include_synonyms = true};
    struct kafka_describe_configs_response r;
    size_t n = 0;

    kafka_door_ask(&k, KAFKA_API_DESCRIBE_CONFIGS, 4, &m, &r);
    assert_int_equal(r.results[0].error_code, 0);
    text[0] = '\0';
    for (int32_t i = 0; r.results[0].configs_count > 0 && i < r.results[0].configs[0].synonyms_count; i++) {
        const struct kafka_describe_configs_response_synonym *s = &r.results[0].configs[0].synonyms[i];
        assert_true(i > 0 || s->source == r.results[0].configs[0].config_source);
        n += (size_t)snprintf(text + n, sizeof text - n, "%.*s=%.*s/%d ", s->name.length, s->name.data, s->value.length,
                              s->value.data, s->source);
    }
    return text;
}

static int16_t write_bytes(const char *name, size_t size)
{
    uint8_t batch[BATCH_ROOM];
    size_t length = door_batch(batch, sizeof batch, -1, 0, 0, size, sim_world_wall_ms(d.world));

    door_run(&d, 100); /* the replicas learn their settings */
    return produce(NEWEST, name, 0, -1, batch, length).error_code;
}

static void a_default_applies_to_old_and_new_topics_without_their_own_value(void **state)
{
    struct uuid id;

    assert_int_equal(set_default("message.max.bytes", " 2000 "), 0);
    assert_int_equal(door_create_topic(&d, "new", 1, 1, &id), 0);
    assert_int_equal(write_bytes("t", 3000), KAFKA_ERROR_MESSAGE_TOO_LARGE);
    assert_int_equal(write_bytes("new", 3000), KAFKA_ERROR_MESSAGE_TOO_LARGE);
    assert_int_equal(set_config("max.message.bytes", "4000", SET), 0);
    assert_int_equal(write_bytes("t", 3000), 0);
    assert_string_equal(sources_of(KAFKA_RESOURCE_TOPIC, "t", "max.message.bytes"),
                        "max.message.bytes=4000/1 message.max.bytes=2000/3 message.max.bytes=1048588/5 ");
    assert_string_equal(sources_of(KAFKA_RESOURCE_BROKER, "1", "message.max.bytes"),
                        "message.max.bytes=2000/3 message.max.bytes=1048588/5 ");
    assert_string_equal(sources_of(KAFKA_RESOURCE_BROKER, "", "message.max.bytes"), "message.max.bytes=2000/3 ");
    assert_int_equal(set_default("message.max.bytes", NULL), 0);
    assert_int_equal(write_bytes("new", 3000), 0);
    assert_string_equal(sources_of(KAFKA_RESOURCE_BROKER, "", "message.max.bytes"), "");
}

static void default_retention_deletes_records(void **state)
{
    assert_int_equal(write_bytes("t", 100), 0);
    door_run(&d, 5000);
    assert_int_equal(set_default("log.retention.ms", "1000"), 0);
    door_run(&d, SHARD_RETENTION_CHECK_MS - 1000);
    assert_int_equal(list_offset(NEWEST, 0, -2).offset, 0);
    door_run(&d, SHARD_RETENTION_CHECK_MS / 8);
    assert_int_equal(list_offset(NEWEST, 0, -2).offset, 1);
}

static void defaults_survive_a_restart_from_a_snapshot(void **state)
{
    door_defaults(&d);
    d.snapshots = (struct group_snapshot_limits){.min_bytes = 1, .state_percent = 1};
    door_open(&d, 1);
    kafka_door_open(&k, &d, 1);
    assert_int_equal(door_create_topic(&d, "t", 1, 1, &topic), 0);
    assert_int_equal(set_default("log.retention.ms", "123456"), 0);
    for (int i = 0; i < 20; i++) {
        assert_int_equal(set_config("segment.ms", i % 2 == 0 ? "1000" : "2000", SET), 0);
        door_run(&d, 500);
    }
    kafka_door_close(&k);
    door_kill(&d, 1);
    door_run(&d, 1000);
    door_start(&d, 1);
    assert_int_equal(door_leader(&d, &topic, 0), 1);
    kafka_door_open(&k, &d, 1);
    assert_int_equal(topic_named("t")->rules.retention_ms, 123456);
}

static void topics_for_failures_inherit_no_compaction(void **state)
{
    struct uuid id;

    assert_int_equal(door_create_topic(&d, "table", 1, 1, &id), 0);
    assert_int_equal(set_config("errors.deadletterqueue.group.enable", "true", SET), 0);
    assert_int_equal(set_config_of(KAFKA_RESOURCE_BROKER, "", "log.cleanup.policy", "compact", APPEND), 0);
    assert_true(topic_named("table")->rules.compacts && topic_named("table")->rules.deletes);
    assert_false(topic_named("t")->rules.compacts);
    assert_int_equal(set_config_of(KAFKA_RESOURCE_TOPIC, "table", "errors.deadletterqueue.group.enable", "true", SET),
                     KAFKA_ERROR_INVALID_CONFIG);
    assert_int_equal(set_default("log.cleanup.policy", ""), 0);
    assert_false(topic_named("t")->rules.deletes);
}

static void new_topics_follow_the_cluster_instead_of_the_file(void **state)
{
    assert_int_equal(metadata(12, "wanted", true).error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(set_default("auto.create.topics.enable", "TRUE"), 0);
    assert_int_equal(set_default("num.partitions", "3"), 0);
    assert_int_equal(metadata(12, "wanted", true).partitions_count, 3);
}

static void a_deleted_topic_is_created_again_at_once(void **state)
{
    assert_int_equal(set_default("auto.create.topics.enable", "true"), 0);
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    assert_int_equal(metadata(12, "t", true).error_code, 0);
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    assert_int_equal(metadata(12, "t", true).error_code, 0);
}

static void what_would_have_no_effect_is_refused(void **state)
{
    assert_int_not_equal(set_default("log.flush.interval.ms", "1"), 0);
    assert_int_not_equal(set_default("min.insync.replicas", "3"), 0);
    assert_int_not_equal(set_default("unclean.leader.election.enable", "true"), 0);
    assert_int_not_equal(set_default("log.retention.ms", ""), 0);
    assert_int_not_equal(set_config_of(KAFKA_RESOURCE_BROKER, "1", "log.retention.ms", "1", SET), 0);
    assert_int_equal(set_default("log.cleaner.max.compaction.lag.ms", "8"), 0);
    assert_int_not_equal(set_default("log.cleaner.min.compaction.lag.ms", "9"), 0);
    assert_int_equal(set_config("min.compaction.lag.ms", "9", SET), KAFKA_ERROR_INVALID_CONFIG);
}

/* The size of a batch of text, as the node stores it. */
static int32_t stored_size(void)
{
    static uint8_t memory[1 << 17];
    static char text[1 << 16];
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    struct record_builder b;
    uint8_t *bytes;
    size_t size;
    size_t n = 0;

    for (unsigned i = 0; n < sizeof text - 64; i++) {
        n += (size_t)snprintf(text + n, 64, "order %u of customer %u; ", i * i % 977, i * 7919 % 131);
    }
    record_builder_init(&b, memory, sizeof memory);
    assert_int_equal(record_builder_append(&b, NULL, -1, text, (int32_t)n, NULL, 0, 1000), 0);
    assert_int_equal(record_builder_finish(&b, &stamp, NULL, &bytes, &size), 0);
    int64_t offset = produce(NEWEST, "t", 0, -1, bytes, size).base_offset;
    return fetch(&(struct fetch){.offset = offset, .leader_epoch = -1}).records.length;
}

static void a_higher_compression_level_stores_less(void **state)
{
    static const char *const cases[][3] = {{"gzip", "compression.gzip.level", "9"},
                                           {"lz4", "compression.lz4.level", "12"},
                                           {"zstd", "compression.zstd.level", "15"}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(set_default("compression.type", cases[i][0]), 0);
        assert_int_equal(set_default(cases[i][1], "1"), 0);
        int32_t fast = stored_size();
        assert_int_equal(set_config(cases[i][1], cases[i][2], SET), 0);
        assert_in_range(stored_size(), 1, fast - 1);
    }
}

static void each_default_allows_only_what_its_topic_config_does(void **state)
{
    uint32_t n;
    const struct topic_config_key *keys = topic_config_keys(&n);

    for (uint32_t i = 0; i < n; i++) {
        assert_ptr_equal(topic_config_find(keys[i].key), &keys[i]); /* the table is sorted */
    }
    for (enum cluster_config id = 0; id < CLUSTER_CONFIGS; id++) {
        const struct cluster_config_row *row = &cluster_config_rows[id];
        if (row->topic_key == NULL) {
            continue;
        }
        const struct topic_config_key *key = topic_config_find(row->topic_key);
        assert_non_null(key);
        assert_int_equal(row->rule.type, key->type);
        assert_string_equal(row->rule.value_default, key->value_default);
        assert_true(row->rule.min >= key->min && row->rule.max <= key->max);
        assert_string_equal(row->rule.words != NULL ? row->rule.words : "", key->words != NULL ? key->words : "");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_default_applies_to_old_and_new_topics_without_their_own_value),
        TEST(default_retention_deletes_records),
        cmocka_unit_test_teardown(defaults_survive_a_restart_from_a_snapshot, teardown),
        TEST(topics_for_failures_inherit_no_compaction),
        TEST(new_topics_follow_the_cluster_instead_of_the_file),
        TEST(a_deleted_topic_is_created_again_at_once),
        TEST(what_would_have_no_effect_is_refused),
        TEST(a_higher_compression_level_stores_less),
        cmocka_unit_test(each_default_allows_only_what_its_topic_config_does),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
