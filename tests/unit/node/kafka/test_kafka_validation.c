/* Topics that take only records with one of their schemas. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "node/service/schema/service_schema.h"
#include "proto/record/record_builder.h"
#include "tests/unit/node/fixture/kafka_calls.h"

#define STRING "{\"schema\":\"\\\"string\\\"\"}"
#define VALUE(text)                                                                                                    \
    {                                                                                                                  \
        (const uint8_t *)text, sizeof text - 1                                                                         \
    }

static const struct kafka_bytes good = VALUE("\0\0\0\0\1\2x");
static uint8_t memory[BATCH_ROOM];
static struct record_batch_stamp stamp;
static struct record_header headers[2];
static uint16_t n_headers;

static void registry(unsigned node, const char *method, const char *target, const char *body)
{
    Cairn__Native__RegistryRequest m = CAIRN__NATIVE__REGISTRY_REQUEST__INIT;
    Cairn__Native__RegistryResponse *r;
    struct door_conn *c = door_connect(&d, node);
    struct door_answer *a;

    m.method = (char *)(uintptr_t)method;
    m.target = (char *)(uintptr_t)target;
    m.body = (ProtobufCBinaryData){strlen(body), (uint8_t *)(uintptr_t)body};
    a = door_wait(c, door_send(c, CALL_REGISTRY, &m.base, NULL, 0), 60000);
    r = cairn__native__registry_response__unpack(NULL, a->header.message_length, a->message);
    assert_int_equal(r->status, 200);
    cairn__native__registry_response__free_unpacked(r, NULL);
    door_answer_free(a);
}

static size_t batch_of(const struct kafka_bytes *values, int n)
{
    static const char key[200] = "so long that the batch gets smaller by compression";
    struct codec_scratch scratch;
    struct record_builder b;
    uint8_t *bytes;
    size_t size;

    codec_scratch_init(&scratch, 0);
    record_builder_init(&b, memory, sizeof memory);
    for (int i = 0; i < n; i++) {
        assert_int_equal(
            record_builder_append(&b, key, sizeof key, values[i].data, values[i].length, headers, n_headers, 1), 0);
    }
    assert_int_equal(record_builder_finish(&b, &stamp, &scratch, &bytes, &size), 0);
    codec_scratch_close(&scratch);
    return size;
}

static struct kafka_produce_response_partition send_values(const struct kafka_bytes *values, int n)
{
    return produce(11, "t", 0, -1, memory, batch_of(values, n));
}

static void assert_fault(struct kafka_produce_response_partition r, int at, int record, const char *part)
{
    assert_int_equal(r.error_code, KAFKA_ERROR_INVALID_RECORD);
    assert_true(at < r.record_errors_count);
    assert_int_equal(r.record_errors[at].batch_index, record);
    assert_non_null(memmem(r.record_errors[at].batch_index_error_message.data,
                           (size_t)r.record_errors[at].batch_index_error_message.length, part, strlen(part)));
}

static int with_schemas(void **state)
{
    setup(state);
    stamp = RECORD_BATCH_PLAIN;
    n_headers = 0;
    registry(1, "POST", "/subjects/t-value/versions", STRING);
    registry(1, "POST", "/subjects/other-value/versions", "{\"schema\":\"\\\"int\\\"\"}");
    return 0;
}

static void each_bad_record_is_named(void **state)
{
    const struct kafka_bytes values[] = {good,      VALUE("text"),         {NULL, -1}, VALUE("\0\0\0\0\2\2"),
                                         VALUE(""), VALUE("\0\0\0\0\1\6x")};

    assert_int_equal(send_values(values, 6).error_code, 0);
    assert_int_equal(set_config("confluent.value.schema.validation", "true", SET), 0);
    for (int full = 0; full < 2; full++) {
        for (stamp.codec = CODEC_NONE; stamp.codec <= CODEC_ZSTD; stamp.codec++) {
            struct kafka_produce_response_partition r = send_values(values, 6);
            assert_int_equal(r.record_errors_count, 3 + full);
            assert_fault(r, 0, 1, "names no schema");
            assert_fault(r, 1, 3, "schema 2, which is not registered under the subject t-value");
            assert_fault(r, 2 + full, 4 + full, full ? "does not fit schema 1" : "names no schema");
        }
        assert_int_equal(set_config("schema.validation.value", "full", SET), 0);
    }
    stamp.codec = CODEC_LZ4;
    assert_int_equal(send_values(&good, 1).base_offset, 6);
    registry(1, "DELETE", "/subjects/t-value", "");
    assert_fault(send_values(&good, 1), 0, 0, "not registered");
    assert_int_equal(set_config("schema.validation.key", "id", SET), 0);
    assert_fault(send_values(&good, 1), 0, 0, "the key names no schema");
}

/* Clients either use the sequence number again, or begin a new epoch. */
static void an_idempotent_producer_goes_on(void **state)
{
    const struct kafka_bytes bad = VALUE("text");
    assert_int_equal(set_config("schema.validation.value", "full", SET), 0);
    stamp = (struct record_batch_stamp){.producer_id = 1};
    for (; stamp.base_sequence < 2; stamp.base_sequence++) {
        assert_int_equal(send_values(&bad, 1).error_code, KAFKA_ERROR_INVALID_RECORD);
        assert_int_equal(send_values(&good, 1).base_offset, stamp.base_sequence);
    }
    assert_int_equal(send_values(&bad, 1).error_code, KAFKA_ERROR_INVALID_RECORD);
    stamp = (struct record_batch_stamp){.producer_id = 1, .producer_epoch = 1};
    assert_int_equal(send_values(&good, 1).base_offset, 2);
}

static void a_header_can_name_the_schema(void **state)
{
    const struct kafka_bytes bare = VALUE("\2x");
    static uint8_t guid[17] = {1};
    static const struct record_header named = {(const uint8_t *)"__value_schema_id", guid, 17, sizeof guid};

    assert_int_equal(set_config("schema.validation.value", "full", SET), 0);
    headers[n_headers++] = named;
    assert_fault(send_values(&bare, 1), 0, 0, "not registered");
    memcpy(guid + 1, registry_schema_of(service_registry(k.session.service), 1, NULL)->identity, 16);
    assert_int_equal(send_values(&bare, 1).error_code, 0);
    headers[n_headers++] = named;
    assert_int_equal(send_values(&bare, 1).error_code, 0);
    headers[0].value = (const uint8_t *)"seventeen of junk";
    assert_fault(send_values(&bare, 1), 0, 0, "different headers");
    headers[0].value = NULL;
    headers[0].value_length = -1;
    assert_fault(send_values(&bare, 1), 0, 0, "different headers");
}

static void validation_ends_with_the_timeout_of_its_request(void **state)
{
    uint64_t *work_max_ns = &sim_world_knobs(d.world)->loop.work_max_ns;
    uint64_t usual_ns = *work_max_ns;

    assert_int_equal(set_config("schema.validation.value", "full", SET), 0);
    stamp = (struct record_batch_stamp){.producer_id = 1};
    *work_max_ns = 200 * SIM_S;
    assert_int_equal(send_values(&good, 1).error_code, KAFKA_ERROR_REQUEST_TIMED_OUT);
    *work_max_ns = usual_ns;
    door_run(&d, 400000);
    assert_int_equal(list_offset(NEWEST, 0, -1).offset, 0);
    assert_int_equal(send_values(&good, 1).base_offset, 0);
}

static void hear_late(unsigned node, uint64_t ms)
{
    for (unsigned i = 0; i < 2; i++) {
        sim_net_slow(d.world, d.nodes[(node + i) % 3].machine, d.nodes[node - 1].machine, ms * 1000000);
    }
}

/* The leader of the partition is a follower of the metadata, and has not heard of the schema. */
static void a_schema_of_a_moment_ago_is_no_reason_to_refuse(void **state)
{
    unsigned unknown = 0;
    stamp = RECORD_BATCH_PLAIN;
    n_headers = 0;
    door_defaults(&d);
    door_open(&d, 3);
    assert_int_equal(door_create_topic(&d, "t", 3, 1, &topic), 0);
    registry(1, "PUT", "/config", "{\"compatibility\":\"NONE\"}");
    for (uint8_t id = 1; id <= 9; id++) {
        const struct kafka_bytes value = {(const uint8_t[]){0, 0, 0, 0, id}, 5};
        char body[200];
        kafka_door_open(&k, &d, door_leader(&d, &topic, id % 3));
        assert_int_equal(set_config("schema.validation.value", "full", SET), 0);
        snprintf(body, sizeof body, "{\"schema\":\"{\\\"type\\\":\\\"null\\\",\\\"n\\\":%u}\"}", id);
        hear_late(k.at, 50);
        registry((id - 1u) / 3 + 1, "POST", "/subjects/t-value/versions", body);
        unknown += registry_schema_of(service_registry(k.session.service), id, NULL) == NULL;
        assert_int_equal(produce(11, "t", id % 3, -1, memory, batch_of(&value, 1)).error_code, 0);
        hear_late(k.at, 0);
        kafka_door_close(&k);
    }
    kafka_door_open(&k, &d, door_leader(&d, &topic, 0));
    assert_true(unknown > 0);
    door_kill(&d, k.at % 3 + 1);
    door_kill(&d, (k.at + 1) % 3 + 1);
    /* Without a majority the node cannot know. */
    assert_true(kafka_error_retriable(send_values(&(struct kafka_bytes)VALUE("\0\0\0\1\0"), 1).error_code));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_bad_record_is_named, with_schemas, teardown),
        cmocka_unit_test_setup_teardown(an_idempotent_producer_goes_on, with_schemas, teardown),
        cmocka_unit_test_setup_teardown(a_header_can_name_the_schema, with_schemas, teardown),
        cmocka_unit_test_setup_teardown(validation_ends_with_the_timeout_of_its_request, with_schemas, teardown),
        cmocka_unit_test_teardown(a_schema_of_a_moment_ago_is_no_reason_to_refuse, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
