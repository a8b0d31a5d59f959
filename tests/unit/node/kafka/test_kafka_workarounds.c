/* The rows of kafka_workarounds.def that the tests of the APIs do not cover. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "proto/record/record_builder.h"
#include "tests/unit/node/fixture/kafka_calls.h"

#define WAIT_MS 2000 /* of simulated time */

static void write_a(void)
{
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    struct record_builder b;
    uint8_t batch[BATCH_ROOM];
    uint8_t *bytes = NULL;
    size_t size = 0;

    record_builder_init(&b, batch, sizeof batch);
    assert_int_equal(record_builder_append(&b, "a", 1, "v", 1, NULL, 0, 1), 0);
    assert_int_equal(record_builder_finish(&b, &stamp, NULL, &bytes, &size), 0);
    assert_int_equal(produce(NEWEST, "t", 0, -1, bytes, size).error_code, 0);
}

/* Offset 0 gets a record, and each of the next @n an empty batch. */
static void write_duplicates(int n)
{
    assert_int_equal(set_config("once.by", "key", SET), 0);
    door_run(&d, 1000);
    for (int i = 0; i <= n; i++) {
        write_a();
    }
}

/* Fetches from offset 1, and expects @n batches like the first one. */
static void expect_batches(int16_t version, uint32_t n, bool control, int64_t base_offset)
{
    struct fetch f = {.offset = 1, .leader_epoch = -1, .max_wait_ms = WAIT_MS, .min_bytes = 1};
    struct kafka_fetch_response_partition got = fetch_as(version, &f, "t", &topic);
    struct record_batch_header h;

    assert_int_equal(record_batch_peek(got.records.data, (size_t)got.records.length, &h), 0);
    assert_int_equal(got.records.length, n * h.size);
    assert_int_equal(record_batch_is_control(&h), control);
    assert_int_equal(h.base_offset, base_offset);
}

static void empty_batches_are_hidden(void **state)
{
    write_duplicates(2);
    expect_batches(10, 2, true, 0);
    expect_batches(11, 1, true, 2);
    expect_batches(12, 2, false, 1);
    snprintf(k.session.client, sizeof k.session.client, "librdkafka/2.16.0");
    expect_batches(NEWEST, 1, true, 2);
}

static void fetch_4_waits_after_a_lone_empty_batch(void **state)
{
    write_duplicates(1);
    for (int16_t version = 4; version <= 5; version++) {
        uint64_t begin_ms = sim_world_wall_ms(d.world);
        expect_batches(version, 1, true, 0);
        assert_int_equal(sim_world_wall_ms(d.world) - begin_ms > WAIT_MS / 2, version == 4);
    }
}

static void rskafka_gets_no_control_batch_for_empty_ones(void **state)
{
    struct fetch f = {.offset = 1, .leader_epoch = -1, .max_wait_ms = WAIT_MS, .min_bytes = 1, .part_max_bytes = 1};
    uint64_t begin_ms = 0;

    write_duplicates(3);
    snprintf(k.session.client, sizeof k.session.client, "rskafka/0.6.0/billing");
    for (int i = 0; i < 4; i++) { /* each fetch has room for one batch, and the last one waits at the end */
        begin_ms = sim_world_wall_ms(d.world);
        struct kafka_fetch_response_partition got = fetch_as(4, &f, "t", &topic);
        assert_int_equal(got.error_code, 0);
        assert_int_equal(got.records.length, 0);
    }
    assert_true(sim_world_wall_ms(d.world) - begin_ms > WAIT_MS / 2);
    assert_int_equal(set_config("once.by", "none", SET), 0);
    door_run(&d, 1000);
    write_a();
    expect_batches(4, 1, false, 4);

    assert_int_equal(door_delete_topic(&d, "t"), 0); /* the same offsets of another topic are not skipped */
    assert_int_equal(door_create_topic(&d, "t", 2, 1, &topic), 0);
    write_a();
    write_a();
    expect_batches(4, 1, false, 1);
}

static void librdkafka_gets_no_epoch_of_a_recreated_topic(void **state)
{
    snprintf(k.session.client, sizeof k.session.client, "rdkafka");
    assert_true(metadata(12, "t", false).partitions[0].leader_epoch > 0);
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    assert_int_equal(door_create_topic(&d, "t", 2, 1, &topic), 0);
    assert_int_equal(metadata(12, "t", false).partitions[0].leader_epoch, -1);
    snprintf(k.session.client, sizeof k.session.client, "kgo/1.18/not-rdkafka");
    assert_true(metadata(12, "t", false).partitions[0].leader_epoch > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(empty_batches_are_hidden, setup, teardown),
        cmocka_unit_test_setup_teardown(fetch_4_waits_after_a_lone_empty_batch, setup, teardown),
        cmocka_unit_test_setup_teardown(rskafka_gets_no_control_batch_for_empty_ones, setup, teardown),
        cmocka_unit_test_setup_teardown(librdkafka_gets_no_epoch_of_a_recreated_topic, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
